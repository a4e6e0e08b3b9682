//! Raft log recovery: replays the segments, and distinguishes torn writes from corruption.
//!
//! A segment is only written once its predecessor is durable, so only the newest segment can end in a torn write.
//! Writes since the last sync may have reached the disk partially and in any order, so a valid record after an invalid
//! one does not prove corruption. Instead, each record stores the offset up to which the segment was durable when it
//! was written. Recovery works as follows:
//!
//! - The log ends at its first invalid record, at offset X.
//! - If the sync mark (see below) or a valid record header after X has a durable offset beyond X, synced data is
//!   corrupt and opening fails.
//! - Otherwise, nothing from X onwards was acknowledged. That tail is truncated and zeroed, so that later appends
//!   cannot make its records reachable again.
//!
//! The sync mark at the start of a segment records the durable offset when the log goes idle or is closed, which
//! protects the last batch. Without it, as after a power loss under load, corruption of the last batch looks like a
//! torn write. A single bit flip is still detected, because a torn write loses whole sectors.
//!
//! A segment with an invalid header counts as unused, unless its sync mark or one of its records shows that part of it
//! was durable. An older segment's sync mark records that its successor is durable, so a missing newest segment is
//! detected. Older segments must be intact up to the end offset and last checksum stored in the next segment's header.
//!
//! Once created, a log must have at least one segment with a valid header. Otherwise the node would forget its vote and
//! could vote twice. The log's creation is recorded outside its directory, in `meta/raft`.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::raft_log::bit_flip::{BitFlipLocation, find_bit_flip};
use crate::raft_log::contents::{LogContents, Position};
use crate::raft_log::files::{LogDir, LogFileName, Segment, file_error, segment_capacity};
use crate::raft_log::segment::{
    BODY_CHECKSUM_OFFSET, FIRST_RECORD_OFFSET, HAS_SUCCESSOR, RECORD_ALIGN, RECORD_HEADER_BYTES, RecordHeader,
    SegmentHeader, header_parts, unsupported,
};
use crate::raft_log::settings::LogSettings;
use crate::storage::disk::Disk;
use crate::storage::encoding::invalid;

/// The unit that every disk writes atomically.
const SECTOR_BYTES: usize = 512;

/// A recovered or newly created log.
pub(super) struct OpenedLog {
    pub(super) contents: LogContents,
    pub(super) segments: BTreeMap<u64, Arc<Segment>>,
    pub(super) newest: Arc<Segment>,
    /// Position of the next record.
    pub(super) tail: Position,
    /// Header checksum of the last record.
    pub(super) last_checksum: u32,
}

/// Recovers the log in `folder`. A missing log is created, unless `must_exist` is set.
///
/// # Errors
/// Fails with `InvalidData`, naming the file, offset and fault, if the log is corrupt, and with `Unsupported` if it is
/// incompatible with this binary. Other errors come from the disk.
pub(super) fn open(
    disk: &Arc<dyn Disk>,
    folder: &Arc<LogDir>,
    settings: &LogSettings,
    must_exist: bool,
) -> io::Result<OpenedLog> {
    let path = folder.path();
    let (mut numbers, mut spares) = (Vec::new(), Vec::new());
    for name in disk.list(path)? {
        match LogFileName::parse(&name) {
            Some(LogFileName::Segment(number)) => numbers.push(number),
            Some(LogFileName::Spare(number)) => spares.push((number, disk.len(&path.join(name))?)),
            None => {
                let file = path.join(name);
                return Err(unsupported(format!(
                    "{} does not belong to this log; move it away",
                    file.display()
                )));
            }
        }
    }
    let mut headers = BTreeMap::new();
    let mut unused = Vec::new();
    for number in numbers {
        let path = LogFileName::Segment(number).path(path);
        let bytes = disk.read_at(&path, 0, FIRST_RECORD_OFFSET as usize)?;
        let header = SegmentHeader::decode(&bytes).map_err(|error| with_location(&path, 0, &error))?;
        match header.filter(|header| header.number == number) {
            Some(header) => drop(headers.insert(number, header)),
            None => unused.push(number),
        }
    }
    let Some(newest) = headers.last_key_value().map(|(number, _)| *number) else {
        if must_exist {
            return Err(invalid(format!(
                "no segment with a valid header is in {}, but this node had a log: its entries and the votes that it has cast \
                 are lost",
                path.display()
            )));
        }
        return create(disk, folder, settings, &unused, &spares);
    };

    // The files of some purged segments may not have been deleted, so use only the segments that are numbered
    // consecutively up to the newest. Missing entries are detected after the replay.
    let first = (1..=newest)
        .rev()
        .take_while(|number| headers.contains_key(number))
        .last()
        .unwrap_or(newest);
    let mut contents = LogContents::from_header(&headers[&first]);
    let mut segments = BTreeMap::new();
    let mut end_and_checksum = (0, 0);
    for (&number, header) in headers.range(first..) {
        let path = LogFileName::Segment(number).path(path);
        let bytes = disk.read(&path)?;
        if (bytes.len() as u64) < header.capacity {
            let reason = format!("the file ends here, it was {} bytes long", header.capacity);
            return Err(corruption_at(&path, bytes.len() as u32, &reason));
        }
        end_and_checksum = replay(&path, number, &bytes, &mut contents)?;
        match headers.get(&(number + 1)) {
            Some(next) => {
                check_complete(&path, end_and_checksum, next)?;
                check_state(&LogFileName::Segment(number + 1).path(folder.path()), next, &contents)?;
            }
            None => truncate_torn_tail(disk, &path, number, &bytes, end_and_checksum.0)?,
        }
        let file = disk.open(&path)?;
        let capacity = header.capacity;
        let segment = Segment {
            number,
            path,
            capacity,
            file,
        };
        segments.insert(number, Arc::new(segment));
        let position = Position {
            segment: number + 1,
            offset: 0,
        };
        contents.evict(settings.cache_bytes, position);
    }
    if let Some(missing) = contents.last_missing() {
        let needed = LogFileName::Segment(first.saturating_sub(1)).path(path);
        let reason = match unused.contains(&(first - 1)) {
            true => "the header of the segment is damaged",
            false => "the segment is missing",
        };
        return Err(corruption_at(
            &needed,
            0,
            &format!("{reason}; it holds entries up to {}", missing.index),
        ));
    }

    for number in unused {
        let path = LogFileName::Segment(number).path(path);
        if number > newest {
            check_unused(disk, &path, number)?;
        }
        disk.remove(&path)?;
    }
    for &number in headers.keys().take_while(|number| **number < first) {
        disk.remove(&LogFileName::Segment(number).path(path))?;
    }
    disk.sync_dir(path)?;
    folder.register_existing(segments.values().map(|segment| segment.capacity).sum(), spares);
    let tail = Position {
        segment: newest,
        offset: end_and_checksum.0,
    };
    let segment = Arc::clone(&segments[&newest]);
    // The replay may have read records that were written but not synced before a crash.
    segment
        .file
        .sync_data()
        .map_err(|error| file_error("cannot sync", &segment.path, error))?;
    Ok(OpenedLog {
        contents,
        segments,
        newest: segment,
        tail,
        last_checksum: end_and_checksum.1,
    })
}

fn create(
    disk: &Arc<dyn Disk>,
    folder: &Arc<LogDir>,
    settings: &LogSettings,
    unused: &[u64],
    spares: &[(u64, u64)],
) -> io::Result<OpenedLog> {
    let path = folder.path();
    if let Some((spare, _)) = spares.first() {
        let reason = "this recycled segment shows that the log was used, but no segment has a valid header";
        return Err(corruption_at(&LogFileName::Spare(*spare).path(path), 0, reason));
    }
    for &number in unused {
        let path = LogFileName::Segment(number).path(path);
        check_unused(disk, &path, number)?;
        disk.remove(&path)?;
    }
    let number = 1;
    let segment = folder.prepare(number, segment_capacity(settings, number, 0))?;
    let contents = LogContents::default();
    let mut header = Vec::new();
    contents.header(number, segment.capacity).encode(&mut header);
    let written = segment
        .file
        .write_at(0, &header)
        .and_then(|()| segment.file.sync_data());
    written.map_err(|error| file_error("cannot write", &segment.path, error))?;
    let newest = Arc::new(segment);
    Ok(OpenedLog {
        contents,
        segments: BTreeMap::from([(number, Arc::clone(&newest))]),
        newest,
        tail: Position {
            segment: number,
            offset: FIRST_RECORD_OFFSET,
        },
        last_checksum: 0,
    })
}

/// Applies records up to the first invalid one. Returns its offset and the checksum of the last valid record.
fn replay(path: &Path, number: u64, bytes: &[u8], contents: &mut LogContents) -> io::Result<(u32, u32)> {
    let (mut offset, mut checksum) = (FIRST_RECORD_OFFSET, 0);
    while let Some(record) = bytes.get(offset as usize..)
        && let Some(header) = RecordHeader::parse(record, number, offset)
    {
        let add_location = |error: io::Error| with_location(path, offset, &error);
        match header.decode_change(record).map_err(add_location)? {
            None => break,
            Some(change) => contents
                .apply(
                    &change,
                    Position {
                        segment: number,
                        offset,
                    },
                )
                .map_err(add_location)?,
        }
        checksum = header.checksum;
        offset += header.record_bytes();
    }
    Ok((offset, checksum))
}

/// Checks that a segment ends with the offset and checksum recorded in its successor's header.
fn check_complete(path: &Path, end_and_checksum: (u32, u32), next: &SegmentHeader) -> io::Result<()> {
    if end_and_checksum == next.previous_end {
        return Ok(());
    }
    let reason = match end_and_checksum.0.cmp(&next.previous_end.0) {
        std::cmp::Ordering::Less => format!(
            "this record is invalid, but valid records continue up to {}",
            next.previous_end.0
        ),
        _ => format!(
            "the next segment follows a different segment, which ended at {}",
            next.previous_end.0
        ),
    };
    Err(corruption_at(path, end_and_checksum.0, &reason))
}

fn check_state(path: &Path, header: &SegmentHeader, contents: &LogContents) -> io::Result<()> {
    let found = (header.vote, header.purged, header.last);
    if found == (contents.vote, contents.purged, contents.last_log_id()) {
        return Ok(());
    }
    Err(corruption_at(
        path,
        0,
        "the header does not agree with the segments before it",
    ))
}

/// Zeroes the torn tail of the newest segment. Fails if a torn write cannot explain the damage.
fn truncate_torn_tail(disk: &Arc<dyn Disk>, path: &Path, number: u64, bytes: &[u8], end: u32) -> io::Result<()> {
    let tail = scan_tail(bytes, number, end);
    match tail.durable {
        HAS_SUCCESSOR => {
            let next = path.with_file_name(format!("{:020}.log", number + 1));
            return Err(corruption_at(
                &next,
                0,
                "the segment is missing or its header is damaged",
            ));
        }
        durable if durable > end => {
            let reason = format!("this record is invalid, but everything before {durable} was written and synced");
            return Err(corruption_at(path, end, &reason));
        }
        _ if bytes
            .get(end as usize..)
            .is_some_and(|bytes| has_bit_flip(bytes, number, end)) =>
        {
            return Err(corruption_at(
                path,
                end,
                "this record was written completely, but a bit has flipped since",
            ));
        }
        _ => {}
    }
    if tail.end > end {
        tracing::warn!(file = %path.display(), offset = end, "cut off writes of the Raft log that a crash left unfinished");
        let zeros = vec![0; (tail.end.min(bytes.len() as u32) - end) as usize];
        let file = disk.open(path)?;
        let wiped = file.write_at(u64::from(end), &zeros).and_then(|()| file.sync_data());
        wiped.map_err(|error| file_error("cannot write", path, error))?;
    }
    Ok(())
}

/// Returns whether the record at the start of `bytes` was fully written and is invalid only because of one flipped bit.
fn has_bit_flip(bytes: &[u8], number: u64, offset: u32) -> bool {
    let (content_start, checksum_start, flipped) = match RecordHeader::parse(bytes, number, offset) {
        Some(header) => {
            let body = header.body(bytes);
            let flipped = body.and_then(|(body, checksum)| find_bit_flip(&[], body, checksum));
            (RECORD_HEADER_BYTES as usize, BODY_CHECKSUM_OFFSET, flipped)
        }
        None => {
            let header = header_parts(bytes, number, offset);
            let flipped = header.and_then(|(position, header, checksum)| find_bit_flip(&position, header, checksum));
            (size_of::<u32>(), 0, flipped)
        }
    };
    let at = flipped.map(|flipped| match flipped {
        BitFlipLocation::Content(at) => content_start + at,
        BitFlipLocation::Checksum(at) => checksum_start + at,
    });
    at.is_some_and(|at| is_sector_written(bytes, offset as usize, at))
}

/// Returns whether the sector containing `record[at]` was written. An unwritten sector reads as zeros. If the record
/// has only one set bit in that sector, a torn write would look like a bit flip without this check.
fn is_sector_written(record: &[u8], offset: usize, at: usize) -> bool {
    let sector_start = (offset + at) / SECTOR_BYTES * SECTOR_BYTES;
    let part = sector_start.saturating_sub(offset)..(sector_start + SECTOR_BYTES - offset).min(record.len());
    record[part].iter().any(|byte| *byte != 0)
}

/// Fails if a segment without a valid header shows signs of having held durable records.
fn check_unused(disk: &Arc<dyn Disk>, path: &Path, number: u64) -> io::Result<()> {
    let bytes = disk.read(path)?;
    match scan_tail(&bytes, number, 0).durable {
        0 => Ok(()),
        _ => Err(corruption_at(
            path,
            0,
            "the header is invalid, but synced records follow it",
        )),
    }
}

/// The result of scanning the sync mark and the valid record headers past the end of the log.
struct TailScan {
    /// The highest durable offset recorded.
    durable: u32,
    /// End offset of the last record found.
    end: u32,
}

fn scan_tail(bytes: &[u8], number: u64, end: u32) -> TailScan {
    let mark = RecordHeader::parse(bytes, number, 0);
    let mut tail = TailScan {
        durable: mark.map_or(0, |mark| mark.durable),
        end,
    };
    for offset in (end..bytes.len() as u32).step_by(RECORD_ALIGN as usize) {
        if let Some(header) = RecordHeader::parse(&bytes[offset as usize..], number, offset) {
            tail.durable = tail.durable.max(header.durable);
            tail.end = tail.end.max(offset.saturating_add(header.record_bytes()));
        }
    }
    tail
}

/// Adds the file and offset to an error, preserving its kind.
fn with_location(path: &Path, offset: u32, error: &io::Error) -> io::Error {
    io::Error::new(
        error.kind(),
        corruption_at(path, offset, &error.to_string()).to_string(),
    )
}

/// Returns an `InvalidData` error for a location in a file.
fn corruption_at(path: &Path, offset: u32, reason: &str) -> io::Error {
    invalid(format!("{} at offset {offset}: {reason}", path.display()))
}
