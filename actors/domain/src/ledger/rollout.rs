//! The ledger's state for a phased rollout, and how it is read.

mod canary;
mod evolve;
mod observing;
mod promotion_criteria;
mod reference;
mod runs;

use imbl::OrdMap;

use super::{Activation, Decision, Ledger};
use crate::base::codec::canonical;
use crate::base::id::{Digest, EntryNo, LaneId, Principal, Timestamp};
use crate::base::refusal::Refusal;
use crate::log::command::RolloutCommand;
use crate::log::event::Event;
use crate::screening::rollout::{BandTest, Canary, Evaluation, FairnessCheck, Requirements, Side, Tally};

pub use promotion_criteria::Checkpoint;
pub use runs::COMPARISONS_MAX;

/// Observe-only lanes, candidates, checkpoints and the latest run. It is empty before cluster version 3.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Rollout {
    /// The checkpoints.
    pub requirements: Requirements,
    /// Policies that were proposed and not activated since.
    pub candidates: OrdMap<Digest, Candidate>,
    /// The current or latest run.
    pub run: Option<Run>,
    /// The observe-only lanes, with the entry that made each so.
    pub observing: OrdMap<LaneId, EntryNo>,
}

canonical!(struct Rollout { requirements, candidates, run, observing });

/// A proposed policy's progress through the checkpoints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The entry of its latest proposal.
    pub entry: EntryNo,
    /// Its latest evaluation.
    pub evaluation: Option<Evaluation>,
    /// The time of its shadow runs that have ended, milliseconds; see [`Rollout::shadow_ms`].
    shadow_ms: u64,
    /// Containers compared in shadow.
    pub shadow_containers: u64,
    /// Each approval, with everybody who can have acted under the approver's name.
    pub approvals: Vec<(Activation, Vec<String>)>,
    /// Its latest fairness check.
    pub fairness: Option<FairnessCheck>,
}

canonical!(struct Candidate { entry, evaluation, shadow_ms, shadow_containers, approvals, fairness });

/// How a run ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// A person stopped it, or the ledger did because it assessed no containers.
    Stopped,
    /// Its hold rate left the band.
    RolledBack(Side),
    /// The candidate was activated.
    Activated,
    /// Another policy was.
    Superseded,
}

canonical!(enum Ending { 1 => Stopped, 2 => RolledBack(side), 3 => Activated, 4 => Superseded });

/// A shadow or canary run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    /// The candidate.
    pub policy: Digest,
    /// None for a shadow run.
    pub canary: Option<Canary>,
    /// Who started it. The entry identifies the run.
    pub started: Activation,
    /// None while it runs.
    pub ended: Option<(Ending, Activation)>,
    /// A shadow run has compared the conclusions before this entry.
    pub cursor: EntryNo,
    /// Its comparisons.
    pub tally: Tally,
    test: BandTest,
    /// How many of a canary's latest containers were all concluded without an assessment.
    unassessed: u32,
}

canonical!(struct Run { policy, canary, started, ended, cursor, tally, test, unassessed });

impl Rollout {
    /// The run that is under way.
    pub fn running(&self) -> Option<&Run> {
        self.run.as_ref().filter(|run| run.ended.is_none())
    }

    /// How long a candidate has been in shadow by `now`, milliseconds.
    pub fn shadow_ms(&self, policy: &Digest, now: Timestamp) -> u64 {
        let running = self
            .running()
            .filter(|run| run.policy == *policy && run.canary.is_none());
        let ended = self.candidates.get(policy).map_or(0, |one| one.shadow_ms);
        ended.saturating_add(running.map_or(0, |run| now.millis_since(run.started.at)))
    }
}

impl Ledger {
    /// The state of the rollout.
    pub fn rollout(&self) -> &Rollout {
        &self.rollout
    }

    pub(super) fn decide_rollout(&self, by: &Principal, command: RolloutCommand) -> Result<Decision, Refusal> {
        match command {
            RolloutCommand::Propose { policy, evaluation } => self.propose_policy(policy, evaluation),
            RolloutCommand::Approve { policy, reason } => self.approve_policy(by, policy, reason),
            RolloutCommand::Start { policy, canary, reason } => self.start_run(by, policy, canary, reason),
            RolloutCommand::Stop { reason } => self.stop_run(reason),
            RolloutCommand::Require { requirements, reason } => self.require(requirements, reason),
            RolloutCommand::SetLaneMode {
                lane,
                observe_only,
                reason,
            } => self.set_lane_mode(lane, observe_only, reason),
            RolloutCommand::RecordResults(results) => self.record_results(&results),
        }
    }

    /// The events about single inspections that are logged before a command's own event. Empty if the command will be refused.
    pub(super) fn events_before_rollout(&self, command: &RolloutCommand) -> Vec<Event> {
        match command {
            RolloutCommand::RecordResults(results) if self.record_results(results).is_ok() => {
                results[..results.len() - 1].iter().map(reference::event).collect()
            }
            _ => Vec::new(),
        }
    }
}
