//! Commands for observe-only lanes, candidate policies and rollout requirements.

use super::table::external_commands;
use std::sync::Arc;

use crate::base::id::{Digest, LaneId};
use crate::screening::policy::Policy;
use crate::screening::rollout::{Canary, Evaluation, ReferenceResult, Requirements};

external_commands! {
    /// A command about a rollout.
    RolloutCommand {
        /// Stores a candidate policy.
        1 => Propose since V3 via "RolloutService/ProposePolicy" {
            /// The policy.
            policy: Arc<Policy>,
            /// Its evaluation, if any.
            evaluation: Option<Evaluation>,
        },
        /// Approves a candidate.
        2 => Approve since V3 via "RolloutService/ApprovePolicy" {
            /// The candidate's digest.
            policy: Digest,
            /// The approver's description of the checks made.
            reason: String,
        },
        /// Starts a trial of a candidate. In a shadow run its verdicts are only compared with the active policy's. In a
        /// canary run it decides some of the containers.
        3 => Start since V3 via "RolloutService/StartRollout" {
            /// The candidate's digest.
            policy: Digest,
            /// The canary settings, or `None` for a shadow run.
            canary: Option<Canary>,
            /// The stated reason; may be empty.
            reason: String,
        },
        /// Stops the current run.
        4 => Stop since V3 via "RolloutService/StopRollout" {
            /// The stated reason.
            reason: String,
        },
        /// Sets the requirements for activating a policy.
        5 => Require since V3 via "RolloutService/SetRolloutRequirements" {
            /// The complete new set of requirements.
            requirements: Requirements,
            /// The stated reason.
            reason: String,
        },
        /// Makes a lane observe-only, or enforcing.
        6 => SetLaneMode since V3 via "RolloutService/SetLaneMode" {
            /// The lane.
            lane: LaneId,
            /// If true, the lane records and recommends but sends no barrier orders.
            observe_only: bool,
            /// The stated reason.
            reason: String,
        },
        /// Atomically records results from the port's existing screening process.
        70 => RecordResults since V6 via "PilotService/RecordReferenceResults" (results: Vec<ReferenceResult>),
    }
}
