//! The segment file format: a sync mark, a header and contiguous records, followed by zeros or by stale data in a
//! recycled file.
//!
//! Each field below is preceded by its size in bytes. The header is listed in two columns, the left one first.
//! `0 | 1` is a byte that tells whether an optional value is present.
//!
//! ```text
//! header, 256 bytes at offset 24, big-endian
//!   8  magic "PCRAFTLG"          25  vote: 0 | 1, term, node, and (1 byte) whether it is committed
//!   4  format                    25  purged: 0 | 1, term, node, index
//!   2  group, 2 zero             25  id of the last entry before this segment, same encoding
//!   8  number of the segment     25  committed, same encoding
//!   8  capacity, bytes            .  zero
//!   4  end of previous segment    4  CRC-32 of the preceding header bytes
//!   4  checksum of its last record
//!
//! record, a multiple of 8 bytes, big-endian
//!   4  checksum: CRC-32 of segment number, offset, and the next 20 bytes
//!   4  length of the body
//!   4  durable: everything before this offset of the segment was on disk when the record was written
//!   4  CRC-32 of the body
//!   1  kind, 1 zero, 2 group, 4 zero
//!   .. body, zeros up to a multiple of 8
//! ```
//! The checksum covers the segment number and offset, so stale records in a recycled file are invalid. Header and body
//! have separate checksums, so `durable` can be read even if the body is torn.
//!
//! The sync mark is a record without a body at offset 0, overwritten in place. It stores the durable offset when there
//! is no later record to carry it, and is all zeros until first written.

use std::io;
use std::ops::Range;

use bytes::{Buf, BufMut};

use crate::raft_log::record::{Record, get_log_id, put_log_id};
use crate::raft_log::types::{GROUP, GroupId, LogId, RaftLeaderId, Vote};
use crate::storage::encoding::invalid;

/// Version of the layout of segments.
pub(super) const SEGMENT_FORMAT: u32 = 1;
/// Byte range of the segment header, which follows the sync mark.
pub(super) const HEADER_RANGE: Range<u32> = RECORD_HEADER_BYTES..RECORD_HEADER_BYTES + 256;
pub(super) const FIRST_RECORD_OFFSET: u32 = HEADER_RANGE.end;
pub(super) const RECORD_HEADER_BYTES: u32 = 24;
/// Offset of the body checksum within a record header.
pub(super) const BODY_CHECKSUM_OFFSET: usize = 12;
/// Record alignment in bytes.
pub(super) const RECORD_ALIGN: u32 = 8;
/// The body size is limited because offsets within a segment are 32 bits wide.
pub(super) const MAX_BODY_BYTES: u32 = 1 << 30;
/// Sentinel for a sync mark's `durable` field, written once the next segment is durable.
pub(super) const HAS_SUCCESSOR: u32 = u32::MAX;

const MAGIC: &[u8; 8] = b"PCRAFTLG";
/// Encoded size of an optional log id or vote.
const OPTIONAL_FIELD_BYTES: usize = 25;
const SYNC_MARK_KIND: u8 = 6;

/// The log's state at the start of a segment, which allows recovery without the earlier segments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SegmentHeader {
    pub(super) number: u64,
    /// File length in bytes.
    pub(super) capacity: u64,
    /// The previous segment's end offset and last record checksum. Both are zero in the first segment.
    pub(super) previous_end: (u32, u32),
    pub(super) vote: Option<Vote>,
    pub(super) purged: Option<LogId>,
    /// Id of the last entry before this segment.
    pub(super) last: Option<LogId>,
    pub(super) committed: Option<LogId>,
}

impl SegmentHeader {
    /// Appends the start of a segment: a zeroed sync mark and the header.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.resize(out.len() + HEADER_RANGE.start as usize, 0);
        let start = out.len();
        out.put_slice(MAGIC);
        out.put_u32(SEGMENT_FORMAT);
        out.put_u16(GROUP);
        out.put_u16(0);
        out.put_u64(self.number);
        out.put_u64(self.capacity);
        out.put_u32(self.previous_end.0);
        out.put_u32(self.previous_end.1);
        put_padded(out, |out| put_vote(out, self.vote.as_ref()));
        for id in [self.purged, self.last, self.committed] {
            put_padded(out, |out| put_log_id(out, id.as_ref()));
        }
        out.resize(start + HEADER_RANGE.len() - 4, 0);
        let checksum = crc32fast::hash(&out[start..]);
        out.put_u32(checksum);
    }

    /// Decodes the header from the start of a segment. Returns `None` if it is missing or corrupt, and fails if it is
    /// intact but incompatible.
    pub(super) fn decode(bytes: &[u8]) -> io::Result<Option<Self>> {
        let Some(bytes) = bytes.get(HEADER_RANGE.start as usize..HEADER_RANGE.end as usize) else {
            return Ok(None);
        };
        let (content, mut checksum) = bytes.split_at(HEADER_RANGE.len() - 4);
        if !content.starts_with(MAGIC) || checksum.get_u32() != crc32fast::hash(content) {
            return Ok(None);
        }
        let mut input = &content[MAGIC.len()..];
        let format = input.get_u32();
        if format != SEGMENT_FORMAT {
            return Err(unsupported(format!(
                "the segment has format {format}, but this binary supports {SEGMENT_FORMAT}; start the version \
                 that wrote it"
            )));
        }
        check_group(input.get_u16())?;
        input.advance(2);
        let number = input.get_u64();
        let capacity = input.get_u64();
        let previous_end = (input.get_u32(), input.get_u32());
        let mut next_optional_field = || {
            let (field, rest) = input.split_at(OPTIONAL_FIELD_BYTES);
            input = rest;
            field
        };
        let vote = get_vote(&mut next_optional_field())?;
        let purged = get_log_id(&mut next_optional_field())?;
        let last = get_log_id(&mut next_optional_field())?;
        let committed = get_log_id(&mut next_optional_field())?;
        Ok(Some(SegmentHeader {
            number,
            capacity,
            previous_end,
            vote,
            purged,
            last,
            committed,
        }))
    }
}

/// A change to the log, stored as one record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Change {
    Entry(LogId, Record),
    Vote(Vote),
    /// Removes all entries after this id.
    Truncate(Option<LogId>),
    /// Removes all entries up to and including this id.
    Purge(LogId),
    Committed(LogId),
    /// Only stored at offset 0, outside the sequence of records.
    SyncMark,
}

impl Change {
    fn kind(&self) -> u8 {
        match self {
            Change::Entry(..) => 1,
            Change::Vote(_) => 2,
            Change::Truncate(_) => 3,
            Change::Purge(_) => 4,
            Change::Committed(_) => 5,
            Change::SyncMark => SYNC_MARK_KIND,
        }
    }

    fn body_len(&self) -> usize {
        match self {
            Change::Entry(_, record) => OPTIONAL_FIELD_BYTES + 8 + record.len(),
            Change::Truncate(None) => 1,
            Change::Vote(_) | Change::Truncate(Some(_)) | Change::Purge(_) | Change::Committed(_) => {
                OPTIONAL_FIELD_BYTES
            }
            Change::SyncMark => 0,
        }
    }

    /// Returns the encoded size in bytes, including header and padding.
    pub(super) fn len(&self) -> io::Result<u32> {
        let body = u32::try_from(self.body_len())
            .ok()
            .filter(|body| *body <= MAX_BODY_BYTES);
        let body = body.ok_or_else(|| {
            let message = format!("a log entry has {} bytes, more than {MAX_BODY_BYTES}", self.body_len());
            io::Error::new(io::ErrorKind::InvalidInput, message)
        })?;
        Ok(padded_record_bytes(body))
    }

    /// Appends the record and returns its header checksum.
    pub(super) fn encode(&self, out: &mut Vec<u8>, number: u64, offset: u32, durable: u32) -> io::Result<u32> {
        let start = out.len();
        out.resize(start + RECORD_HEADER_BYTES as usize, 0);
        match self {
            Change::Entry(id, record) => {
                put_log_id(out, Some(id));
                record.encode(out)?;
            }
            Change::Vote(vote) => put_vote(out, Some(vote)),
            Change::Truncate(after) => put_log_id(out, after.as_ref()),
            Change::Purge(id) | Change::Committed(id) => put_log_id(out, Some(id)),
            Change::SyncMark => {}
        }
        let body_start = start + RECORD_HEADER_BYTES as usize;
        let length = (out.len() - body_start) as u32;
        let body_checksum = crc32fast::hash(&out[body_start..]);
        let mut header = &mut out[start + 4..body_start];
        header.put_u32(length);
        header.put_u32(durable);
        header.put_u32(body_checksum);
        header.put_u8(self.kind());
        header.put_u8(0);
        header.put_u16(GROUP);
        let checksum = header_checksum(&out[start + 4..body_start], number, offset);
        (&mut out[start..]).put_u32(checksum);
        out.resize(start + padded_record_bytes(length) as usize, 0);
        Ok(checksum)
    }

    fn decode(kind: u8, body: &[u8]) -> io::Result<Self> {
        let mut rest = body;
        let id = |rest: &mut &[u8]| get_log_id(rest)?.ok_or_else(|| invalid("a record names no log id"));
        let change = match kind {
            1 => {
                let id = id(&mut rest)?;
                Change::Entry(id, Record::decode(&mut rest)?)
            }
            2 => Change::Vote(get_vote(&mut rest)?.ok_or_else(|| invalid("a vote record holds no vote"))?),
            3 => Change::Truncate(get_log_id(&mut rest)?),
            4 => Change::Purge(id(&mut rest)?),
            5 => Change::Committed(id(&mut rest)?),
            SYNC_MARK_KIND => Change::SyncMark,
            other => return Err(invalid(format!("a record has the unknown kind {other}"))),
        };
        match rest.len() {
            0 => Ok(change),
            trailing => Err(invalid(format!("a record has {trailing} bytes too many"))),
        }
    }
}

/// A record header whose checksum is valid for its position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RecordHeader {
    pub(super) checksum: u32,
    /// The offset up to which the segment was on disk when this record was written.
    pub(super) durable: u32,
    length: u32,
    body_checksum: u32,
    kind: u8,
    group: GroupId,
}

impl RecordHeader {
    /// Parses the header at the start of `bytes`, if it is valid for this segment number and offset.
    pub(super) fn parse(bytes: &[u8], number: u64, offset: u32) -> Option<Self> {
        let bytes = bytes.get(..RECORD_HEADER_BYTES as usize)?;
        let mut fields = bytes;
        let checksum = fields.get_u32();
        let length = fields.get_u32();
        let durable = fields.get_u32();
        let body_checksum = fields.get_u32();
        let kind = fields.get_u8();
        fields.advance(1);
        let group = fields.get_u16();
        // The cheap tests reject zeros and most garbage before the checksum is computed.
        if kind == 0 || length > MAX_BODY_BYTES || checksum != header_checksum(&bytes[4..], number, offset) {
            return None;
        }
        Some(RecordHeader {
            checksum,
            durable,
            length,
            body_checksum,
            kind,
            group,
        })
    }

    /// Returns the record's size, including header and padding.
    pub(super) fn record_bytes(&self) -> u32 {
        padded_record_bytes(self.length)
    }

    /// Returns the unverified body and its stored checksum, or `None` if `bytes` is too short.
    pub(super) fn body<'a>(&self, bytes: &'a [u8]) -> Option<(&'a [u8], u32)> {
        let body = bytes.get(RECORD_HEADER_BYTES as usize..)?.get(..self.length as usize)?;
        Some((body, self.body_checksum))
    }

    /// Decodes the record at the start of `bytes`. Returns `None` if the body is truncated or fails its checksum, and
    /// an error if an intact body cannot be decoded.
    pub(super) fn decode_change(&self, bytes: &[u8]) -> io::Result<Option<Change>> {
        let start = RECORD_HEADER_BYTES as usize;
        let body = bytes.get(start..start + self.length as usize);
        match body {
            Some(body) if crc32fast::hash(body) == self.body_checksum => {
                check_group(self.group)?;
                Change::decode(self.kind, body).map(Some)
            }
            _ => Ok(None),
        }
    }
}

fn padded_record_bytes(body: u32) -> u32 {
    (RECORD_HEADER_BYTES + body).next_multiple_of(RECORD_ALIGN)
}

/// Returns the inputs of a record header's checksum (position and fields) and the stored checksum, or `None` if no
/// header was written.
pub(super) fn header_parts(bytes: &[u8], number: u64, offset: u32) -> Option<([u8; 12], &[u8], u32)> {
    let (mut checksum, fields) = bytes.get(..RECORD_HEADER_BYTES as usize)?.split_at(4);
    let written = fields.iter().any(|byte| *byte != 0);
    written.then(|| (encode_position(number, offset), fields, checksum.get_u32()))
}

fn encode_position(number: u64, offset: u32) -> [u8; 12] {
    let mut position = [0; 12];
    (&mut position[..]).put_u64(number);
    (&mut position[8..]).put_u32(offset);
    position
}

fn header_checksum(fields: &[u8], number: u64, offset: u32) -> u32 {
    let position = encode_position(number, offset);
    let mut crc = crc32fast::Hasher::new();
    crc.update(&position);
    crc.update(fields);
    crc.finalize()
}

fn check_group(group: GroupId) -> io::Result<()> {
    match group {
        GROUP => Ok(()),
        other => Err(unsupported(format!(
            "it belongs to group {other}, this log to {GROUP}; move it to where it came from"
        ))),
    }
}

/// Returns the error for data that is intact but incompatible with this binary.
pub(super) fn unsupported(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, message)
}

fn put_padded(out: &mut Vec<u8>, put: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    put(out);
    out.resize(start + OPTIONAL_FIELD_BYTES, 0);
}

fn put_vote(out: &mut Vec<u8>, vote: Option<&Vote>) {
    let start = out.len();
    if let Some(vote) = vote {
        out.put_u8(1);
        out.put_u64(vote.leader_id.term);
        out.put_u64(vote.leader_id.node_id);
        out.put_u8(u8::from(vote.committed));
    }
    out.resize(start + OPTIONAL_FIELD_BYTES, 0);
}

fn get_vote(input: &mut &[u8]) -> io::Result<Option<Vote>> {
    if input.len() != OPTIONAL_FIELD_BYTES {
        return Err(invalid(format!(
            "a vote has {} bytes instead of {OPTIONAL_FIELD_BYTES}",
            input.len()
        )));
    }
    let mut field = std::mem::take(input);
    if field.get_u8() == 0 {
        return Ok(None);
    }
    let leader_id = RaftLeaderId {
        term: field.get_u64(),
        node_id: field.get_u64(),
    };
    match field.get_u8() {
        committed @ (0 | 1) => Ok(Some(Vote {
            leader_id,
            committed: committed == 1,
        })),
        other => Err(invalid(format!("a vote has committed byte {other}"))),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use openraft::EntryPayload;

    use super::*;
    use crate::raft_log::types::{Proposal, log_id};

    fn changes() -> Vec<Change> {
        let payload = EntryPayload::Normal(Proposal(Bytes::from_static(b"abc")));
        vec![
            Change::Entry(log_id(3, 2, 9), Record::from_payload(&payload)),
            Change::Vote(Vote::new_committed(3, 2)),
            Change::Truncate(None),
            Change::Truncate(Some(log_id(3, 2, 8))),
            Change::Purge(log_id(1, 1, 4)),
            Change::Committed(log_id(1, 1, 5)),
            Change::SyncMark,
        ]
    }

    #[test]
    fn record_and_header_encodings_are_stable() {
        let mut out = Vec::new();
        changes()[0].encode(&mut out, 7, 256, 256).unwrap();
        assert_eq!(
            hex::encode(&out),
            "691a984c00000024000001007f8bc51a010000000000000001000000000000000300000000000000020000000000000009010000010000000361626300000000"
        );
        let header = SegmentHeader {
            number: 7,
            capacity: 1 << 20,
            previous_end: (512, 0xabcd),
            vote: Some(Vote::new(3, 2)),
            purged: None,
            last: Some(log_id(3, 2, 8)),
            committed: None,
        };
        let mut out = Vec::new();
        header.encode(&mut out);
        assert_eq!(out.len(), FIRST_RECORD_OFFSET as usize);
        let (used, unused) = out[HEADER_RANGE.start as usize..].split_at(140);
        assert_eq!(
            hex::encode(used),
            "5043524146544c470000000100000000\
             00000000000000070000000000100000\
             000002000000abcd\
             01000000000000000300000000000000020000000000000000\
             00000000000000000000000000000000000000000000000000\
             01000000000000000300000000000000020000000000000008\
             00000000000000000000000000000000000000000000000000"
        );
        assert_eq!(hex::encode(&unused[112..]), "983faa2b");
        assert_eq!(SegmentHeader::decode(&out).unwrap(), Some(header));
    }

    #[test]
    fn every_change_round_trips_with_predicted_length() {
        for change in changes() {
            let mut out = vec![0; 64];
            let checksum = change.encode(&mut out, 5, 64, 32).unwrap();
            assert_eq!(out.len() - 64, change.len().unwrap() as usize, "{change:?}");
            let header = RecordHeader::parse(&out[64..], 5, 64).unwrap();
            assert_eq!((header.checksum, header.durable), (checksum, 32));
            assert_eq!(header.record_bytes(), change.len().unwrap());
            assert_eq!(header.decode_change(&out[64..]).unwrap(), Some(change));
        }
    }

    #[test]
    fn record_is_valid_only_at_its_original_position() {
        let mut out = Vec::new();
        changes()[0].encode(&mut out, 5, 0, 0).unwrap();
        assert!(RecordHeader::parse(&out, 5, 0).is_some());
        assert_eq!(RecordHeader::parse(&out, 6, 0), None);
        assert_eq!(RecordHeader::parse(&out, 5, 8), None);
    }

    #[test]
    fn header_with_newer_format_or_other_group_is_rejected() {
        let header = SegmentHeader {
            number: 1,
            capacity: 4096,
            previous_end: (0, 0),
            vote: None,
            purged: None,
            last: None,
            committed: None,
        };
        let error_with_byte = |at: usize, byte: u8| {
            let mut out = Vec::new();
            header.encode(&mut out);
            out[HEADER_RANGE.start as usize + at] = byte;
            let end = out.len() - 4;
            let checksum = crc32fast::hash(&out[HEADER_RANGE.start as usize..end]);
            (&mut out[end..]).put_u32(checksum);
            SegmentHeader::decode(&out).unwrap_err().to_string()
        };
        assert!(error_with_byte(11, 2).contains("format 2"));
        assert!(error_with_byte(13, 3).contains("group 3"));
    }
}
