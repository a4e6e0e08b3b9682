//! The records file of a period pack, which holds the names, notes and hits that would otherwise take two files each.
//!
//! A record is a 32-byte digest, a state byte, a 16-bit length and a body. The body is the salt and the content, or the
//! reason for their absence.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write};
use std::sync::{Mutex, PoisonError};

use portcullis_domain::id::Digest;

use crate::attachment::{OmissionReason, SALT_BYTES};
use crate::layout::RECORDS_FILE;

/// Limits the reader's index to 400 MB. Further records are written as separate files.
pub(crate) const MAX_RECORDS: usize = 1 << 23;
/// Larger records, such as scanners' files, are written as separate files.
pub(crate) const MAX_BODY_BYTES: usize = 4096;

const HEADER_BYTES: u64 = 35;
const STORED: u8 = 0;
const OMITTED: u8 = 1;

/// The salt followed by the content, or the reason for their absence.
pub(crate) type Record = Result<Vec<u8>, OmissionReason>;

pub(crate) fn write_record(file: &mut impl Write, digest: Digest, record: &Record) -> io::Result<()> {
    let (state, body) = match record {
        Ok(salted) => (STORED, &salted[..]),
        Err(reason) => (OMITTED, reason.describe().as_bytes()),
    };
    let [high, low] = u16::try_from(body.len()).map_err(io::Error::other)?.to_be_bytes();
    [&digest.0[..], &[state, high, low], body]
        .iter()
        .try_for_each(|part| file.write_all(part))
}

#[derive(Debug)]
struct Location {
    digest: Digest,
    body_offset: u64,
    body_bytes: u16,
    is_omitted: bool,
}

/// An untrusted records file. Only its index is in memory.
#[derive(Debug)]
pub(crate) struct RecordFile {
    file: Mutex<File>,
    /// Sorted by digest.
    index: Vec<Location>,
}

impl RecordFile {
    /// Reads the records' headers. Fails at the first record that is malformed, cut off or repeated.
    pub(crate) fn index(file: File) -> Result<Self, String> {
        let (mut reader, mut index, mut offset) = (BufReader::with_capacity(1 << 16, file), Vec::new(), 0);
        while !reader.fill_buf().is_ok_and(<[u8]>::is_empty) {
            let location = match index.len() < MAX_RECORDS {
                true => read_location(&mut reader, offset),
                false => Err(io::Error::other(format!("the limit is {MAX_RECORDS} records"))),
            };
            let number = index.len() + 1;
            let location = location
                .map_err(|error| format!("{RECORDS_FILE}: record {number}, at byte {offset}, is damaged: {error}"))?;
            offset = location.body_offset + u64::from(location.body_bytes);
            index.push(location);
        }
        index.sort_unstable_by_key(|location| location.digest);
        if let Some(pair) = index.windows(2).find(|pair| pair[0].digest == pair[1].digest) {
            return Err(format!("{RECORDS_FILE} has the record {} twice", pair[0].digest));
        }
        let file = Mutex::new(reader.into_inner());
        Ok(Self { file, index })
    }

    /// Returns the record of `digest`, if the file has one. Fails if it does not match the digest.
    pub(crate) fn get(&self, digest: Digest) -> Result<Option<Record>, String> {
        let Ok(position) = self.index.binary_search_by_key(&digest, |location| location.digest) else {
            return Ok(None);
        };
        let location = &self.index[position];
        let mut body = vec![0; usize::from(location.body_bytes)];
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        file.seek(SeekFrom::Start(location.body_offset))
            .and_then(|_| file.read_exact(&mut body))
            .map_err(|error| format!("{RECORDS_FILE} cannot be read: {error}"))?;
        let record = match location.is_omitted {
            true => OmissionReason::parse(&body).map(Err),
            false => (Digest::of(&body) == digest).then_some(Ok(body)),
        };
        let mismatch = || format!("the record {digest} in {RECORDS_FILE} is not the one that the entry names");
        record.map(Some).ok_or_else(mismatch)
    }
}

/// Reads the header of the record at `offset`, and skips its body.
fn read_location(reader: &mut BufReader<File>, offset: u64) -> io::Result<Location> {
    let (mut digest, mut fields) = ([0; 32], [0; 3]);
    let mut read = |bytes: &mut [u8]| match reader.read_exact(bytes) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(io::Error::other("it is cut off")),
        result => result,
    };
    read(&mut digest)?;
    read(&mut fields)?;
    let [state, high, low] = fields;
    let body_bytes = u16::from_be_bytes([high, low]);
    if ![STORED, OMITTED].contains(&state) || !(SALT_BYTES..=MAX_BODY_BYTES).contains(&usize::from(body_bytes)) {
        return Err(io::Error::other("its state or length is invalid"));
    }
    read(&mut vec![0; usize::from(body_bytes)])?;
    Ok(Location {
        digest: Digest(digest),
        body_offset: offset + HEADER_BYTES,
        body_bytes,
        is_omitted: state == OMITTED,
    })
}
