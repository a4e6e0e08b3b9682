//! Commands about observe-only lanes, candidate policies and their checkpoints.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{Digest, LaneId};
use crate::screening::policy::Policy;
use crate::screening::rollout::{Canary, Evaluation, ReferenceResult, Requirements};

/// A command about a rollout. All need at least cluster version 3.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RolloutCommand {
    /// Stores a candidate.
    Propose {
        /// The policy.
        policy: Arc<Policy>,
        /// Its evaluation, if any.
        evaluation: Option<Evaluation>,
    },
    /// Approves a candidate.
    Approve {
        /// Its digest.
        policy: Digest,
        /// What was checked.
        reason: String,
    },
    /// Runs a candidate.
    Start {
        /// Its digest.
        policy: Digest,
        /// None for a shadow run.
        canary: Option<Canary>,
        /// Why; may be empty.
        reason: String,
    },
    /// Ends the run.
    Stop {
        /// Why.
        reason: String,
    },
    /// Sets the checkpoints.
    Require {
        /// All of them.
        requirements: Requirements,
        /// Why.
        reason: String,
    },
    /// Makes a lane observe-only, or enforcing.
    SetLaneMode {
        /// The lane.
        lane: LaneId,
        /// It records and proposes, and sends no barrier orders.
        observe_only: bool,
        /// Why.
        reason: String,
    },
    /// Records results of the present process: all, or none. Needs cluster version 6.
    RecordResults(Vec<ReferenceResult>),
}

canonical!(enum RolloutCommand {
    1 => Propose { policy, evaluation },
    2 => Approve { policy, reason },
    3 => Start { policy, canary, reason },
    4 => Stop { reason },
    5 => Require { requirements, reason },
    6 => SetLaneMode { lane, observe_only, reason },
    70 => RecordResults(results)
});
