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

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{CommandNo, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::policy::Tier;

use self::approvals::ApprovalAudit;
use self::exits::ExitAudit;
use self::fencing::FencingAudit;
use self::freeze::FreezeAudit;
use self::gate::GateAudit;
use self::image_review::ImageReviewAudit;
use self::lanes::LaneAudit;
use self::selections::SelectionAudit;
use crate::ledger::DrawVerifiedLeaf;

/// An invariant checked by the audit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditInvariant {
    /// Invariant P2: an inspection has at most one conclusion.
    OneConclusion,
    /// Invariant P4: a container is on at most one lane, and a lane scans one container at a time.
    OneLane,
    /// Invariant P5: an actor that is no longer assigned to its node changes nothing.
    Fenced,
    /// Invariant P7: a container leaves only if it was released, seized, or observed on an observe-only lane.
    LeavesFree,
    /// Invariant P15: no single person can cancel the checks that a container was selected for, repeat its random
    /// sampling or lift its hold.
    SelectionStands,
    /// Invariant P19: no container is released while a release condition is unmet. This includes the freeze after a
    /// restore.
    ReleaseGate,
}

/// A violation of an invariant by a log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditViolation {
    /// The violated invariant.
    pub promise: AuditInvariant,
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
    fn is_complete(self) -> bool {
        matches!(self, Self::All)
    }

    /// Returns whether the range includes the inspection's entire history. An inspection's number is that of the
    /// command that opened it.
    fn covers(self, inspection: InspectionNo) -> bool {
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
    coverage: Option<Coverage>,
    /// The input contains only one case's entries, so it has gaps.
    single_case: bool,
    /// Maps each open inspection to the log entry that concluded it, or to `None` if it has no conclusion yet.
    conclusion_entries: BTreeMap<InspectionNo, Option<u64>>,
    newest_inspection: Option<InspectionNo>,
    lanes: LaneAudit,
    placements: FencingAudit,
    exits: ExitAudit,
    gate: GateAudit,
    image_reviews: ImageReviewAudit,
    freeze: FreezeAudit,
    selections: SelectionAudit,
    approvals: ApprovalAudit,
    violations: Vec<AuditViolation>,
}

impl Audit {
    /// Creates an audit for only the entries of one case and its configuration. Lane and placement checks are skipped.
    pub fn for_case(inspection: InspectionNo) -> Self {
        Self {
            coverage: Some(Coverage::Since(CommandNo(inspection.0))),
            single_case: true,
            ..Self::default()
        }
    }

    /// Checks the next entry.
    pub fn check_entry(&mut self, entry: u64, leaf: &Leaf) {
        self.selections.draws.proof_verified = false;
        self.check(entry, leaf);
    }

    /// Like `check_entry`, but skips the proof of the entry's random draw, which has already been verified.
    pub fn check_verified_entry(&mut self, entry: u64, leaf: &DrawVerifiedLeaf) {
        self.selections.draws.proof_verified = true;
        self.check(entry, leaf.leaf());
    }

    fn check(&mut self, entry: u64, leaf: &Leaf) {
        let coverage = *self.coverage.get_or_insert(match entry {
            0 => Coverage::All,
            _ => Coverage::Since(leaf.number),
        });
        let mut report = |invariant, detail: String| {
            let detail = format!("entry {entry}: {detail}");
            self.violations.push(AuditViolation {
                promise: invariant,
                what: detail,
            });
        };
        match leaf.event {
            Event::Announced { inspection, .. } => {
                self.conclusion_entries.insert(inspection, None);
                self.newest_inspection = self.newest_inspection.max(Some(inspection));
            }
            Event::Departed { inspection, .. }
            | Event::Withdrawn { inspection, .. }
            | Event::VisitClosed { inspection, .. }
                if coverage.covers(inspection) =>
            {
                self.conclusion_entries.remove(&inspection);
            }
            Event::Concluded { inspection, .. } | Event::Observed { inspection, .. } => {
                match self.conclusion_entries.insert(inspection, Some(entry)) {
                    Some(Some(earlier_entry)) => report(
                        AuditInvariant::OneConclusion,
                        format!("{inspection} is concluded at entry {earlier_entry} and again at {entry}"),
                    ),
                    None if coverage.covers(inspection) && Some(inspection) <= self.newest_inspection => report(
                        AuditInvariant::OneConclusion,
                        format!("{inspection} is concluded and is not open"),
                    ),
                    _ => {}
                }
            }
            _ => {}
        }
        if !self.single_case {
            self.lanes
                .apply(leaf, coverage, &mut |detail| report(AuditInvariant::OneLane, detail));
            self.placements
                .apply(leaf, coverage, &mut |detail| report(AuditInvariant::Fenced, detail));
        }
        self.exits
            .apply(leaf, coverage, &mut |detail| report(AuditInvariant::LeavesFree, detail));
        self.freeze.apply(leaf, coverage, &mut |detail| {
            report(AuditInvariant::ReleaseGate, detail)
        });
        self.gate
            .apply(leaf, &mut |detail| report(AuditInvariant::ReleaseGate, detail));
        let is_whole_log = coverage.is_complete() && !self.single_case;
        self.image_reviews.apply(entry, leaf, is_whole_log, &mut |detail| {
            report(AuditInvariant::ReleaseGate, detail)
        });
        let mut report = |detail| report(AuditInvariant::SelectionStands, detail);
        self.approvals.apply(leaf, coverage, &mut report);
        self.selections.apply(leaf, coverage, &mut report);
    }

    /// Returns the violations found so far, in log order.
    pub fn violations(&self) -> &[AuditViolation] {
        &self.violations
    }
}

/// Returns whether `leaf` authorises opening a barrier for this container.
pub fn authorizes_release(leaf: &Leaf, inspection: InspectionNo, container: &EquipmentId) -> bool {
    let opens_barrier = match &leaf.event {
        // A released container was scanned again and stays released.
        Event::ScanRecorded { result, .. } => {
            result.stage == Some(Stage::Released) && result.suspicion == Tier::Release
        }
        other => other.clearance_change() == Some(true),
    };
    let subjects = leaf.event.subjects();
    opens_barrier && subjects.inspections == [inspection] && subjects.equipment.as_ref() == Some(container)
}
