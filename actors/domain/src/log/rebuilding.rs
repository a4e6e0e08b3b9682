//! Closed inspections: no longer in the ledger, but every event of theirs is in the decision log, and that is enough.

use thiserror::Error;

use crate::base::id::{EntryNo, InspectionNo};
use crate::log::event::{Event, Leaf};
use crate::log::transitions::Spot;
use crate::screening::inspection::Inspection;

/// Why leaves are not the course of an inspection.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RebuildError {
    /// There is no leaf at all.
    #[error("there is no log entry about the inspection")]
    Nothing,
    /// The first leaf does not announce a container.
    #[error("entry {entry}, the first one about the inspection, is {kind}, not an announcement")]
    NotAnnounced {
        /// Which entry.
        entry: EntryNo,
        /// What it is.
        kind: &'static str,
    },
    /// A leaf is not about the inspection that the first one opened.
    #[error("entry {entry} ({kind}) is not about {no}")]
    NotAbout {
        /// Which entry.
        entry: EntryNo,
        /// What it is.
        kind: &'static str,
        /// Which inspection was opened.
        no: InspectionNo,
    },
    /// A leaf does not come after the one before it.
    #[error("entry {entry} is out of order")]
    Disorder {
        /// Which entry.
        entry: EntryNo,
    },
}

/// Rebuilds an inspection from all log entries about it, ascending: what the ledger held after the last of them.
///
/// # Errors
/// When the entries are not the course of one inspection. That one is left out in the middle does not show.
pub fn rebuild(leaves: impl IntoIterator<Item = (EntryNo, Leaf)>) -> Result<Inspection, RebuildError> {
    let mut leaves = leaves.into_iter();
    let (first, leaf) = leaves.next().ok_or(RebuildError::Nothing)?;
    let kind = leaf.event.kind();
    let mut case = open(first, leaf).ok_or(RebuildError::NotAnnounced { entry: first, kind })?;
    let mut last = first;
    for (entry, leaf) in leaves {
        if entry <= last || leaf.number <= case.version {
            return Err(RebuildError::Disorder { entry });
        }
        last = entry;
        let opens_another = matches!(leaf.event, Event::Announced { .. });
        if opens_another || !leaf.event.subjects().inspections.contains(&case.no) {
            return Err(RebuildError::NotAbout {
                entry,
                kind: leaf.event.kind(),
                no: case.no,
            });
        }
        advance(&mut case, entry, leaf);
    }
    Ok(case)
}

/// The inspection that a log entry opens; `None` unless the entry is an announcement.
pub fn open(entry: EntryNo, leaf: Leaf) -> Option<Inspection> {
    let spot = spot(entry, &leaf);
    let Event::Announced {
        inspection,
        announcement,
        findings,
    } = leaf.event
    else {
        return None;
    };
    Some(Inspection::opened(
        spot,
        inspection,
        leaf.actor.into_announcer()?,
        announcement,
        findings,
    ))
}

/// Applies the next log entry that has `case` among its subjects.
pub fn advance(case: &mut Inspection, entry: EntryNo, leaf: Leaf) {
    let spot = spot(entry, &leaf);
    match leaf.event {
        Event::NodeUp { .. } | Event::NodeDown { .. } | Event::Placed { .. } => case.requeue_aborted(spot),
        event => case.follow(spot, &leaf.actor, event),
    }
}

fn spot(entry: EntryNo, leaf: &Leaf) -> Spot {
    Spot {
        entry,
        number: leaf.number,
        at: leaf.at,
    }
}
