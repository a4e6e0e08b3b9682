//! The promises that the decision log alone can be held against.
//!
//! They are followed from the leaves by rules of their own and never by the ledger's, so that a mistake of the ledger shows. The
//! simulation, the fault tests and drills all judge by these.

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

/// What an audit looks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Promise {
    /// P2: an inspection has one conclusion at most.
    OneConclusion,
    /// P4: a container is on one lane at most, and a lane scans one at a time.
    OneLane,
    /// P5: an actor that has lost its placement changes nothing.
    Fenced,
    /// P7: nothing leaves that is not released, seized, or observed on an observe-only lane.
    LeavesFree,
    /// P15: nobody alone takes a container out of a selection, redraws it or lifts its hold.
    SelectionStands,
    /// P19: nothing is released while the release gate has an open entry, of which the freeze after a restore is one (P23).
    ReleaseGate,
}

/// An entry that breaks a promise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Breach {
    /// Which promise.
    pub promise: Promise,
    /// The entry, and what is wrong with it.
    pub what: String,
}

/// From where on an audit has seen the log.
#[derive(Debug, Clone, Copy)]
enum Coverage {
    All,
    Since(CommandNo),
}

impl Coverage {
    fn is_all(self) -> bool {
        matches!(self, Self::All)
    }

    /// Whether what was not seen of this inspection has not happened. It has the number of the command that opened it.
    fn all_of(self, inspection: InspectionNo) -> bool {
        match self {
            Self::All => true,
            Self::Since(first) => inspection.0 >= first.0,
        }
    }
}

/// Follows a log without gaps, from whichever entry on. Of what had begun before that entry it finds only contradictions among the
/// entries that it has seen. From entry 0 on, its memory is bounded by the open inspections and the recent withdrawals.
#[derive(Debug, Default)]
pub struct Audit {
    seen: Option<Coverage>,
    /// The entries between those of one case are missing.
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
    /// Follows only the entries of one case and its configuration, and so checks neither lanes nor placements.
    pub fn of_case(inspection: InspectionNo) -> Self {
        Self {
            seen: Some(Coverage::Since(CommandNo(inspection.0))),
            one_case: true,
            ..Self::default()
        }
    }

    /// Takes in the next entry.
    pub fn follow(&mut self, entry: u64, leaf: &Leaf) {
        self.selections.draws.proved = false;
        self.check(entry, leaf);
    }

    /// The same without verifying the proof of a draw again.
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

    /// What was found so far, in the order of the log.
    pub fn breaches(&self) -> &[Breach] {
        &self.breaches
    }
}

/// Whether a barrier may open for a container by this leaf (P7).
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
