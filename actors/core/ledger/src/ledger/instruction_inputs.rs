//! States which parts of the ledger an instruction depends on, so that a follower recomputes only what may have changed.
//! Keep this in step with [`Ledger::instruction`].

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{EntryNo, LaneId, TerminalId};
use portcullis_domain::inspection::{Inspection, Stage};

use super::Ledger;

/// What can change a container's instruction, way out or permitted move, besides the events of its own inspection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InstructionDependency {
    /// Only the policy, the cluster version, standing permits and the freeze; see [`Ledger::last_instruction_rule_change`].
    Rules,
    /// Anything in the [`InstructionContext`].
    Lanes,
    /// Also the time and other containers' events.
    Anything,
}

/// The port-wide inputs of instructions. If two values differ, any instruction may differ.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InstructionContext {
    last_rule_change: Option<EntryNo>,
    lanes: Vec<LaneInputs>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct LaneInputs {
    id: LaneId,
    terminal: TerminalId,
    is_scheduled: bool,
    is_trial: bool,
    sensors: Vec<Modality>,
}

impl Ledger {
    /// Returns what an open inspection's instruction depends on. Only the inspection's own events can change the result
    /// from or to [`InstructionDependency::Rules`].
    pub fn instruction_dependency(&self, case: &Inspection) -> InstructionDependency {
        let is_volatile = case.awaits_rescan()
            || case.visit.permit.is_some()
            || (case.is_waiting() && case.is_unannounced())
            || (case.stage == Stage::Queued && (!case.scans.is_empty() || self.has_record_in_inbox(case.no)));
        match case.stage {
            _ if is_volatile => InstructionDependency::Anything,
            Stage::Queued | Stage::Assigned { .. } => InstructionDependency::Lanes,
            _ => InstructionDependency::Rules,
        }
    }

    /// Returns the port-wide inputs of instructions.
    pub fn instruction_context(&self) -> InstructionContext {
        let lanes = self.lanes.values().map(|lane| LaneInputs {
            id: lane.spec.id,
            terminal: lane.spec.terminal.clone(),
            is_scheduled: lane.spec.scheduled,
            is_trial: self.is_trial_lane(lane.spec.id),
            sensors: self.sensors_of(lane),
        });
        InstructionContext {
            last_rule_change: self.last_instruction_rule_change(),
            lanes: lanes.collect(),
        }
    }

    /// Returns the last log entry that activated a policy or cluster version, changed a standing permit, or started or
    /// ended a freeze.
    pub fn last_instruction_rule_change(&self) -> Option<EntryNo> {
        let policy = self
            .policies
            .active()
            .and_then(|digest| self.policies.activations().get(&digest));
        let activations = policy.into_iter().chain(&self.version_activation);
        let freeze = self.recovery().map(|recovery| recovery.ended.unwrap_or(recovery.since));
        let others = freeze
            .into_iter()
            .chain(self.reconciliation.last_standing_permit_change);
        activations.map(|activation| activation.entry).chain(others).max()
    }
}
