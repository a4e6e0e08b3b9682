//! Commands for observe-only lanes, candidate policies and rollout requirements.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{Digest, LaneId};
use crate::screening::policy::Policy;
use crate::screening::rollout::{Canary, Evaluation, ReferenceResult, Requirements};

/// A command about a rollout. All need at least cluster version 3.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RolloutCommand {
    /// Stores a candidate policy.
    Propose {
        /// The policy.
        policy: Arc<Policy>,
        /// Its evaluation, if any.
        evaluation: Option<Evaluation>,
    },
    /// Approves a candidate.
    Approve {
        /// The candidate's digest.
        policy: Digest,
        /// The approver's description of the checks made.
        reason: String,
    },
    /// Starts a trial of a candidate. In a shadow run its verdicts are only compared with the active policy's. In a
    /// canary run it decides some of the containers.
    Start {
        /// The candidate's digest.
        policy: Digest,
        /// The canary settings, or `None` for a shadow run.
        canary: Option<Canary>,
        /// The stated reason; may be empty.
        reason: String,
    },
    /// Stops the current run.
    Stop {
        /// The stated reason.
        reason: String,
    },
    /// Sets the requirements for activating a policy.
    Require {
        /// The complete new set of requirements.
        requirements: Requirements,
        /// The stated reason.
        reason: String,
    },
    /// Makes a lane observe-only, or enforcing.
    SetLaneMode {
        /// The lane.
        lane: LaneId,
        /// If true, the lane records and recommends but sends no barrier orders.
        observe_only: bool,
        /// The stated reason.
        reason: String,
    },
    /// Atomically records results from the port's existing screening process. Needs cluster version 6.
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
