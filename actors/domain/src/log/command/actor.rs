//! Commands from actors that hold a placement.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{CommandNo, Digest, Epoch, InspectionNo, LaneId, PassNo, Sequence};
use crate::cluster::placement::ActorKey;
use crate::freight::equipment::EquipmentId;
use crate::screening::fusion::Verdict;
use crate::sensing::evidence::Evidence;
use crate::sensing::scan::{Analysis, Scan};

/// A command of an actor. Fenced by epoch, deduplicated by sequence number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActorCommand {
    /// Which actor.
    pub key: ActorKey,
    /// Under which placement.
    pub epoch: Epoch,
    /// Its number within the epoch, from 1.
    pub sequence: Sequence,
    /// What is asked.
    pub body: ActorBody,
}

canonical!(struct ActorCommand { key, epoch, sequence, body });

/// What an actor may ask.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ActorBody {
    /// Fusion: the manifest is weighed.
    Profile {
        /// Of which inspection.
        inspection: InspectionNo,
        /// What the manifest says.
        evidence: Evidence,
    },
    /// Scheduler: a profiled container is due.
    Enqueue {
        /// Which inspection.
        inspection: InspectionNo,
    },
    /// Scheduler: call a container up to a lane, if both are still as planned.
    Assign {
        /// Which inspection.
        inspection: InspectionNo,
        /// Its version when it was planned.
        expect: CommandNo,
        /// Which lane.
        lane: LaneId,
        /// The lane actor's epoch when it was planned.
        lane_epoch: Epoch,
    },
    /// Lane: a container stands before the lane without having been called up to it; to another lane it may have been, as
    /// long as no pass has started there.
    Claim {
        /// Which inspection.
        inspection: InspectionNo,
    },
    /// Lane: the called-up container is there, scanning starts.
    StartPass {
        /// Which inspection.
        inspection: InspectionNo,
    },
    /// Lane: what the sources of a pass say.
    RecordEvidence {
        /// Of which inspection.
        inspection: InspectionNo,
        /// Of which pass.
        pass: PassNo,
        /// What they say.
        evidence: Vec<Evidence>,
        /// Every source has said everything.
        completes_pass: bool,
    },
    /// Lane: the call-up or pass broke off, the container waits again.
    Abort {
        /// Which inspection.
        inspection: InspectionNo,
        /// Why.
        cause: AbortCause,
    },
    /// Fusion: what is known leaves too much open, and another look would tell.
    LookAgain {
        /// At which inspection.
        inspection: InspectionNo,
        /// By which policy.
        policy: Digest,
        /// What would follow without it, from the evidence that is recorded.
        verdict: Verdict,
    },
    /// Fusion: the engine's verdict.
    Conclude {
        /// Of which inspection.
        inspection: InspectionNo,
        /// By which policy.
        policy: Digest,
        /// From which evidence, positions in the inspection.
        evidence: Vec<u32>,
        /// What follows.
        verdict: Verdict,
    },
    /// Scheduler: send a container to a lane that has no call-ups. Needs cluster version 6.
    Advise {
        /// The inspection.
        inspection: InspectionNo,
        /// None withdraws the advice.
        lane: Option<LaneId>,
    },
    /// Lane: the evidence of a record from its inbox, or of one that it has joined to this visit. Needs cluster version 6.
    RecordPass {
        /// The visit, open or ended.
        inspection: InspectionNo,
        /// The [`RecordTask::scan`](crate::ledger::RecordTask::scan) as decoded, with the visit's own copies of the files.
        scan: Arc<Scan>,
        /// The record's evidence, compared with the visit's declarations.
        analysis: Analysis,
    },
    /// Lane: it has seen a container that has no visit. Needs cluster version 6.
    OpenVisit {
        /// The container, or a placeholder.
        equipment: EquipmentId,
    },
    /// Fusion: an ordered rescan has waited long enough for its lane's optional devices. Needs cluster version 6.
    CompleteRescan {
        /// The inspection.
        inspection: InspectionNo,
    },
    /// Fusion: a scan was compared with the documents that have come since. Needs cluster version 6.
    ReanalyseScan {
        /// The inspection.
        inspection: InspectionNo,
        /// The id of the scan.
        scan: Digest,
        /// Its new evidence.
        analysis: Analysis,
    },
}

canonical!(enum ActorBody {
    1 => Profile { inspection, evidence }, 2 => Enqueue { inspection }, 3 => Assign { inspection, expect, lane, lane_epoch },
    4 => Claim { inspection }, 5 => StartPass { inspection },
    6 => RecordEvidence { inspection, pass, evidence, completes_pass }, 7 => Abort { inspection, cause },
    8 => Conclude { inspection, policy, evidence, verdict }, 9 => LookAgain { inspection, policy, verdict },
    10 => Advise { inspection, lane }, 11 => RecordPass { inspection, scan, analysis },
    12 => OpenVisit { equipment }, 13 => ReanalyseScan { inspection, scan, analysis },
    80 => CompleteRescan { inspection }
});

/// Why a call-up or pass broke off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AbortCause {
    /// The node that ran the lane was lost.
    NodeLost,
    /// The lane was moved to another node.
    LaneMoved,
    /// A detector of the lane was lost.
    DeviceLost,
    /// The container never came, or the pass never ended.
    TimedOut,
    /// An operator closed the lane.
    LaneClosed,
}

canonical!(enum AbortCause { 1 => NodeLost, 2 => LaneMoved, 3 => DeviceLost, 4 => TimedOut, 5 => LaneClosed });

impl AbortCause {
    /// The word in API and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NodeLost => "node_lost",
            Self::LaneMoved => "lane_moved",
            Self::DeviceLost => "device_lost",
            Self::TimedOut => "timed_out",
            Self::LaneClosed => "lane_closed",
        }
    }
}
