//! Checks the invariants that can be verified from the decision log alone.
//!
//! The checks are implemented independently of the ledger's rules, so that they expose bugs in the ledger. The
//! simulation, the fault tests and drills all use them.

mod approvals;
mod draws;
mod exits;
mod fencing;
mod freeze;
mod gate;
mod image_review;
mod lanes;
mod selections;

use std::collections::BTreeMap;

use self::approvals::Approvals;
use self::exits::Exits;
use self::fencing::Placements;
use self::freeze::Freeze;
use self::gate::Gate;
use self::image_review::ImageReviews;
use self::lanes::Lanes;
use self::selections::Selections;
use crate::base::id::{CommandNo, InspectionNo};
use crate::freight::equipment::EquipmentId;
use crate::ledger::Proved;
use crate::log::event::{Event, Leaf};
use crate::screening::inspection::Stage;
use crate::screening::policy::Tier;

/// An invariant checked by the audit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Promise {
    /// P2: an inspection has at most one conclusion.
    OneConclusion,
    /// P4: a container is on at most one lane, and a lane scans one container at a time.
    OneLane,
    /// P5: an actor that has lost its placement changes nothing.
    Fenced,
    /// P7: a container leaves only if it was released, seized, or observed on an observe-only lane.
    LeavesFree,
    /// P15: no single person can deselect a container, repeat its draw or lift its hold.
    SelectionStands,
    /// P19: no container is released while a release condition is unmet. This includes the freeze after a restore
    /// (P23).
    ReleaseGate,
}

/// A violation of an invariant by a log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Breach {
    /// The violated invariant.
    pub promise: Promise,
    /// The entry number and a description of the violation.
    pub what: String,
}

/// The range of the log that an audit covers.
#[derive(Debug, Clone, Copy)]
enum Coverage {
    All,
    Since(CommandNo),
}

impl Coverage {
    fn is_all(self) -> bool {
        matches!(self, Self::All)
    }

    /// Returns whether the range includes the inspection's entire history. An inspection's number is that of the
    /// command that opened it.
    fn all_of(self, inspection: InspectionNo) -> bool {
        match self {
            Self::All => true,
            Self::Since(first) => inspection.0 >= first.0,
        }
    }
}

/// Audits consecutive log entries, starting at any entry.
///
/// For activity that began before the first entry, only contradictions among the audited entries are detected. When the
/// audit starts at entry 0, memory use is bounded by the number of open inspections and recent withdrawals.
#[derive(Debug, Default)]
pub struct Audit {
    seen: Option<Coverage>,
    /// The input contains only one case's entries, so it has gaps.
    one_case: bool,
    /// The open inspections, with the entry of their conclusion.
    concluded: BTreeMap<InspectionNo, Option<u64>>,
    newest: Option<InspectionNo>,
    lanes: Lanes,
    placements: Placements,
    exits: Exits,
    gate: Gate,
    image_reviews: ImageReviews,
    freeze: Freeze,
    selections: Selections,
    approvals: Approvals,
    breaches: Vec<Breach>,
}

impl Audit {
    /// Creates an audit for only the entries of one case and its configuration. Lane and placement checks are skipped.
    pub fn of_case(inspection: InspectionNo) -> Self {
        Self {
            seen: Some(Coverage::Since(CommandNo(inspection.0))),
            one_case: true,
            ..Self::default()
        }
    }

    /// Checks the next entry.
    pub fn follow(&mut self, entry: u64, leaf: &Leaf) {
        self.selections.draws.proved = false;
        self.check(entry, leaf);
    }

    /// Like `follow`, but skips the draw proof, which has already been verified.
    pub fn follow_proved(&mut self, entry: u64, leaf: &Proved) {
        self.selections.draws.proved = true;
        self.check(entry, leaf.leaf());
    }

    fn check(&mut self, entry: u64, leaf: &Leaf) {
        let seen = *self.seen.get_or_insert(match entry {
            0 => Coverage::All,
            _ => Coverage::Since(leaf.number),
        });
        let mut found = |promise, what: String| {
            let what = format!("entry {entry}: {what}");
            self.breaches.push(Breach { promise, what });
        };
        match leaf.event {
            Event::Announced { inspection, .. } => {
                self.concluded.insert(inspection, None);
                self.newest = self.newest.max(Some(inspection));
            }
            Event::Departed { inspection, .. }
            | Event::Withdrawn { inspection, .. }
            | Event::VisitClosed { inspection, .. }
                if seen.all_of(inspection) =>
            {
                self.concluded.remove(&inspection);
            }
            Event::Concluded { inspection, .. } | Event::Observed { inspection, .. } => {
                match self.concluded.insert(inspection, Some(entry)) {
                    Some(Some(before)) => found(
                        Promise::OneConclusion,
                        format!("{inspection} is concluded at entry {before} and again at {entry}"),
                    ),
                    None if seen.all_of(inspection) && Some(inspection) <= self.newest => found(
                        Promise::OneConclusion,
                        format!("{inspection} is concluded and is not open"),
                    ),
                    _ => {}
                }
            }
            _ => {}
        }
        if !self.one_case {
            self.lanes.follow(leaf, seen, &mut |what| found(Promise::OneLane, what));
            self.placements
                .follow(leaf, seen, &mut |what| found(Promise::Fenced, what));
        }
        self.exits
            .follow(leaf, seen, &mut |what| found(Promise::LeavesFree, what));
        self.freeze
            .follow(leaf, seen, &mut |what| found(Promise::ReleaseGate, what));
        self.gate.follow(leaf, &mut |what| found(Promise::ReleaseGate, what));
        self.image_reviews
            .follow(entry, leaf, &mut |what| found(Promise::ReleaseGate, what));
        let mut found = |what| found(Promise::SelectionStands, what);
        self.approvals.follow(leaf, seen, &mut found);
        self.selections.follow(leaf, seen, &mut found);
    }

    /// Returns the violations found so far, in log order.
    pub fn breaches(&self) -> &[Breach] {
        &self.breaches
    }
}

/// Returns whether `leaf` authorises opening a barrier for this container (P7).
pub fn releases(leaf: &Leaf, no: InspectionNo, container: &EquipmentId) -> bool {
    let opens = match &leaf.event {
        // A repeat pass of a container that stays released.
        Event::ScanRecorded { result, .. } => {
            result.stage == Some(Stage::Released) && result.suspicion == Tier::Release
        }
        other => other.clearance() == Some(true),
    };
    let subjects = leaf.event.subjects();
    opens && subjects.inspections == [no] && subjects.equipment.as_ref() == Some(container)
}
