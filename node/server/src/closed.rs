//! Inspections as their events tell them: closed ones are in the decision log alone, and are rebuilt from it.

use std::sync::Arc;

use bytes::Bytes;
use portcullis_consensus::{Consensus, ReadError};
use portcullis_domain::codec;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::rebuilding::rebuild;
use portcullis_domain::retention::{DeletionRule, Fate};
use portcullis_domain::scan::Scan;

/// The most events of one inspection. With at most 256 pieces of evidence and a few passes an ordinary one has some ten.
const COURSE_MAX: usize = 10_000;

/// All events of an inspection: entry and leaf, ascending.
pub type Course = Vec<(u64, Bytes)>;

/// Why the events of an inspection cannot be told.
#[derive(Debug, thiserror::Error)]
pub enum CourseError {
    /// The log or its index cannot be read now.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// They are not what they should be.
    #[error("{0}")]
    Damaged(String),
}

/// All events of an inspection, open or closed, oldest first; none if there is no such inspection.
pub async fn course(consensus: &Consensus, no: InspectionNo) -> Result<Course, CourseError> {
    let entries = consensus.entries_of_inspection(no, 0, COURSE_MAX + 1).await?;
    if entries.len() > COURSE_MAX {
        let first = entries[0];
        return Err(CourseError::Damaged(format!(
            "{no} has more than {COURSE_MAX} events; watch from entry {first}"
        )));
    }
    let mut course = Vec::with_capacity(entries.len());
    for entry in entries {
        course.extend(consensus.entries(entry, 1).await?);
    }
    Ok(course)
}

/// An inspection that need not be in the ledger any more, with its events; none if there is no such inspection.
pub async fn read(consensus: &Consensus, no: InspectionNo) -> Result<Option<(Inspection, Course)>, CourseError> {
    let course = course(consensus, no).await?;
    if course.is_empty() {
        return Ok(None);
    }
    Ok(Some((replay(no, &course)?, course)))
}

/// An inspection as it was after these events, which start with its first.
pub(crate) fn replay(no: InspectionNo, course: &[(u64, Bytes)]) -> Result<Inspection, CourseError> {
    let damaged = |why: String| CourseError::Damaged(format!("the log about {no}: {why}"));
    let mut leaves = Vec::with_capacity(course.len());
    for (entry, bytes) in course {
        let leaf: Leaf = codec::from_bytes(bytes).map_err(|error| damaged(format!("entry {entry}: {error}")))?;
        leaves.push((EntryNo(*entry), leaf));
    }
    rebuild(leaves).map_err(|error| damaged(error.to_string()))
}

/// Every revision and analysis of an inspection's scans: the position of its event, the scan, and the raw readings that it names.
pub(crate) fn logged_scans(course: &Course) -> Vec<(usize, Arc<Scan>, Vec<Digest>)> {
    let scans = course.iter().enumerate().filter_map(|(at, (_, leaf))| {
        let event = codec::from_bytes::<Leaf>(leaf).ok()?.event;
        match &event {
            Event::RecordReceived { scan, .. } | Event::ScanRecorded { scan, .. } => {
                Some((at, Arc::clone(scan), event.readings()))
            }
            _ => None,
        }
    });
    scans.collect()
}

/// What took the readings of an inspection from the nodes' disks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deletion {
    /// The entry of the log that says so.
    pub entry: u64,
    /// What had become of the container.
    pub fate: Fate,
    /// By which rule.
    pub rule: DeletionRule,
    /// They are in the port's archive.
    pub archived: bool,
}

/// How the readings of an inspection were deleted; none if they are kept.
pub fn deletion(course: &Course) -> Option<Deletion> {
    // Not always the last entry: an examination record can be corrected at any time.
    course
        .iter()
        .rev()
        .find_map(|(entry, leaf)| match codec::from_bytes::<Leaf>(leaf).ok()?.event {
            Event::ReadingsDeleted {
                fate, rule, archived, ..
            } => Some(Deletion {
                entry: *entry,
                fate,
                rule,
                archived,
            }),
            _ => None,
        })
}
