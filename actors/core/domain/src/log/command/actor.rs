//! Commands from actors. An actor may send them only while it holds a *placement*: its assignment to a node, which has
//! an epoch number.

use super::table::commands;
use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{CommandNo, Digest, Epoch, InspectionNo, LaneId, PassNo, Sequence};
use crate::cluster::placement::ActorKey;
use crate::freight::equipment::EquipmentId;
use crate::screening::alignment::LaneAlignment;
use crate::screening::fusion::Verdict;
use crate::sensing::evidence::Evidence;
use crate::sensing::scan::{Analysis, Scan};

/// A command from an actor. Fenced by epoch and deduplicated by sequence number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActorCommand {
    /// The sending actor.
    pub key: ActorKey,
    /// The epoch of the actor's placement.
    pub epoch: Epoch,
    /// The sequence number within the epoch, starting at 1.
    pub sequence: Sequence,
    /// The requested operation.
    pub body: ActorBody,
}

canonical!(struct ActorCommand { key, epoch, sequence, body });

commands! {
    /// The operations that actors can request. Each variant's description starts with the actor that sends it: a lane,
    /// a terminal's scheduler, or a fusion actor, which combines evidence into verdicts.
    ActorBody {
        /// Fusion: records the risk assessment of a manifest.
        1 => Profile since V1 {
            /// The inspection.
            inspection: InspectionNo,
            /// The evidence derived from the manifest.
            evidence: Evidence,
        },
        /// Scheduler: queues a container once its manifest has been assessed and its ready time has come.
        2 => Enqueue since V1 {
            /// The inspection.
            inspection: InspectionNo,
        },
        /// Scheduler: summons a container to a lane (a *call-up*), provided that neither the inspection nor the lane's
        /// epoch has changed since planning.
        3 => Assign since V1 {
            /// The inspection.
            inspection: InspectionNo,
            /// The inspection's version at planning time.
            expect: CommandNo,
            /// The target lane.
            lane: LaneId,
            /// The lane actor's epoch at planning time.
            lane_epoch: Epoch,
        },
        /// Lane: claims a container that arrived without a call-up to this lane. It may have been called up to another
        /// lane, provided that no pass has started there.
        4 => Claim since V1 {
            /// The inspection.
            inspection: InspectionNo,
        },
        /// Lane: starts scanning the called-up container, which has arrived.
        5 => StartPass since V1 {
            /// The inspection.
            inspection: InspectionNo,
        },
        /// Lane: records evidence from a live pass. From cluster version 7, lanes send [`Self::RecordPass`] instead.
        6 => RecordEvidence since V1 {
            /// The inspection.
            inspection: InspectionNo,
            /// The pass that produced the evidence.
            pass: PassNo,
            /// The evidence to record.
            evidence: Vec<Evidence>,
            /// Whether all sources have now delivered all their evidence.
            completes_pass: bool,
        },
        /// Lane: aborts a call-up or pass, and returns the container to the queue.
        7 => Abort since V1 {
            /// The inspection.
            inspection: InspectionNo,
            /// The cause of the abort.
            cause: AbortCause,
        },
        /// Fusion: requests a rescan to resolve inconclusive evidence.
        9 => LookAgain since V2 {
            /// The inspection.
            inspection: InspectionNo,
            /// The digest of the policy used.
            policy: Digest,
            /// The verdict from the recorded evidence, without the rescan.
            verdict: Verdict,
        },
        /// Fusion: concludes an inspection with the engine's verdict.
        8 => Conclude since V1 {
            /// The inspection.
            inspection: InspectionNo,
            /// The digest of the policy used.
            policy: Digest,
            /// The evidence used, as indices into the inspection's evidence.
            evidence: Vec<u32>,
            /// The resulting verdict.
            verdict: Verdict,
        },
        /// Scheduler: directs a container to a lane that has no call-ups.
        10 => Advise since V6 {
            /// The inspection.
            inspection: InspectionNo,
            /// The advised lane, or `None` to withdraw the advice.
            lane: Option<LaneId>,
        },
        /// Lane: records the evidence from a scanner record. The record either comes from the lane's inbox, or has no
        /// container number and was matched to this visit by the lane. From version 7, it also ends a [live
        /// pass](Self::live_pass).
        11 => RecordPass since V6 {
            /// The visit, open or ended.
            inspection: InspectionNo,
            /// The `RecordTask::scan` as decoded, with the visit's own copies of the
            /// files.
            scan: Arc<Scan>,
            /// The record's evidence, compared with the visit's declarations.
            analysis: Analysis,
        },
        /// Lane: opens a visit for a container that was seen on the lane but has no open visit.
        12 => OpenVisit since V6 {
            /// The container number, or a placeholder if it is unknown.
            equipment: EquipmentId,
        },
        /// Fusion: completes an ordered rescan after the wait for the lane's optional devices has timed out.
        80 => CompleteRescan since V6 {
            /// The inspection.
            inspection: InspectionNo,
        },
        /// Fusion: records a scan's reanalysis against documents that arrived after it.
        13 => ReanalyseScan since V6 {
            /// The inspection.
            inspection: InspectionNo,
            /// The id of the scan.
            scan: Digest,
            /// The new analysis.
            analysis: Analysis,
        },
        /// Lane: records which containers the lane's records count for.
        14 => Align since V8 (alignment: Arc<LaneAlignment>),
    }
}

impl ActorBody {
    /// Returns the command that ends a live pass. `scan` comes from [`Scan::of_live_pass`].
    pub fn live_pass(inspection: InspectionNo, scan: Scan, evidence: Vec<Evidence>) -> Self {
        // A live pass cannot be retried, so the ledger accepts it whichever documents it was compared with.
        let manifest = Digest([0; 32]);
        Self::RecordPass {
            inspection,
            scan: Arc::new(scan),
            analysis: Analysis { evidence, manifest },
        }
    }
}

/// Why a call-up or pass was aborted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum AbortCause {
    /// The node that ran the lane was lost.
    NodeLost,
    /// The lane was moved to another node.
    LaneMoved,
    /// A detector of the lane was lost, or its readings could not be accepted.
    DeviceLost,
    /// The pass never ended, or the container never came.
    TimedOut,
    /// An operator closed the lane.
    LaneClosed,
    /// The container never came, and keeps its waiting time. From cluster version 8, the ledger logs this for a call-up
    /// that timed out. The API has one name for both.
    #[strum(serialize = "timed_out")]
    Absent,
}

canonical!(enum AbortCause {
    1 => NodeLost, 2 => LaneMoved, 3 => DeviceLost, 4 => TimedOut, 5 => LaneClosed, 6 => Absent
});

impl AbortCause {
    /// Returns the name used in the API and in logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}
