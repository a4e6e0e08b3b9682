//! State, queries and command dispatch for phased policy rollouts.
//!
//! A candidate policy is tried in a *run*. In a *shadow* run, its verdicts are only compared with those of the active
//! policy. In a *canary* run, it decides a fraction of the containers.

mod canary;
mod evolve;
mod observing;
mod ordinary_exits;
mod promotion_criteria;
mod reference;
mod runs;
mod trial;
mod undeclared_exits;

use imbl::OrdMap;

pub(super) use self::undeclared_exits::UndeclaredExits;
use portcullis_domain::codec::canonical;
use portcullis_domain::command::RolloutCommand;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, EntryNo, LaneId, Principal, Timestamp};
use portcullis_domain::outcome::Refusal;
use portcullis_domain::rollout::{BandTest, Canary, Evaluation, FairnessCheck, Requirements, Side, Tally};

use super::{Activation, Decision, Ledger};

pub use promotion_criteria::UnmetCriterion;
pub use runs::COMPARISONS_MAX;

/// Rollout state: observe-only lanes, candidate policies, promotion criteria and the latest run. Empty before cluster
/// version 3.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Rollout {
    /// The promotion criteria that candidates must meet.
    pub requirements: Requirements,
    /// Policies that were proposed and not activated since.
    pub candidates: OrdMap<Digest, Candidate>,
    /// The current or latest run.
    pub run: Option<Run>,
    /// The observe-only lanes, each with the log entry that set the mode.
    pub observing: OrdMap<LaneId, EntryNo>,
}

canonical!(struct Rollout { requirements, candidates, run, observing });

/// A proposed policy's progress towards the promotion criteria.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The log entry of the latest proposal.
    pub entry: EntryNo,
    /// The latest evaluation.
    pub evaluation: Option<Evaluation>,
    /// Total duration of finished shadow runs, in milliseconds; see [`Rollout::shadow_ms`].
    shadow_ms: u64,
    /// The number of containers compared in shadow runs.
    pub shadow_containers: u64,
    /// Each approval, with all identities that could have acted under the approver's name.
    pub approvals: Vec<(Activation, Vec<String>)>,
    /// The latest fairness check.
    pub fairness: Option<FairnessCheck>,
}

canonical!(struct Candidate { entry, evaluation, shadow_ms, shadow_containers, approvals, fairness });

/// How a run ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// Stopped by a user, or by the ledger because the canary failed to assess containers.
    Stopped,
    /// The canary's hold rate left the allowed band.
    RolledBack(Side),
    /// The candidate was activated.
    Activated,
    /// A different policy was activated.
    Superseded,
}

canonical!(enum Ending { 1 => Stopped, 2 => RolledBack(side), 3 => Activated, 4 => Superseded });

/// A shadow or canary run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    /// The digest of the candidate policy.
    pub policy: Digest,
    /// The canary settings, or `None` for a shadow run.
    pub canary: Option<Canary>,
    /// Who started the run, and when. The log entry serves as the run's id.
    pub started: Activation,
    /// How and when the run ended, or `None` while it is active.
    pub ended: Option<(Ending, Activation)>,
    /// The progress of a shadow run: conclusions before this entry have been compared.
    pub cursor: EntryNo,
    /// Aggregated comparison results.
    pub tally: Tally,
    /// Detects when the canary's hold rate leaves the allowed band.
    hold_rate_test: BandTest,
    /// How many of the canary's most recent containers in a row were concluded without the candidate policy assessing
    /// them.
    consecutive_unassessed: u32,
}

canonical!(struct Run { policy, canary, started, ended, cursor, tally, hold_rate_test, consecutive_unassessed });

impl Rollout {
    /// Returns the active run, if any.
    pub fn running(&self) -> Option<&Run> {
        self.run.as_ref().filter(|run| run.ended.is_none())
    }

    /// Returns a candidate's total time in shadow runs as of `now`, in milliseconds.
    pub fn shadow_ms(&self, policy: &Digest, now: Timestamp) -> u64 {
        let running = self
            .running()
            .filter(|run| run.policy == *policy && run.canary.is_none());
        let finished_ms = self.candidates.get(policy).map_or(0, |candidate| candidate.shadow_ms);
        finished_ms.saturating_add(running.map_or(0, |run| now.millis_since(run.started.at)))
    }
}

impl Ledger {
    /// Returns the rollout state.
    pub fn rollout(&self) -> &Rollout {
        &self.rollout
    }

    pub(super) fn decide_rollout(&self, by: &Principal, command: RolloutCommand) -> Result<Decision, Refusal> {
        match command {
            RolloutCommand::Propose { policy, evaluation } => self.propose_policy(policy, evaluation),
            RolloutCommand::Approve { policy, reason } => self.approve_policy(by, policy, reason),
            RolloutCommand::Start { policy, canary, reason } => self.start_run(by, policy, canary, reason),
            RolloutCommand::Stop { reason } => self.stop_run(reason),
            RolloutCommand::Require { requirements, reason } => self.set_rollout_requirements(requirements, reason),
            RolloutCommand::SetLaneMode {
                lane,
                observe_only,
                reason,
            } => self.set_lane_mode(lane, observe_only, reason),
            RolloutCommand::RecordResults(results) => self.record_reference_results(&results),
        }
    }

    /// Returns the per-inspection events to log before the command's own event. Empty if the command will be refused.
    pub(super) fn events_before_rollout(&self, command: &RolloutCommand) -> Vec<Event> {
        match command {
            RolloutCommand::RecordResults(results) if self.record_reference_results(results).is_ok() => results
                [..results.len() - 1]
                .iter()
                .map(reference::result_event)
                .collect(),
            _ => Vec::new(),
        }
    }
}
