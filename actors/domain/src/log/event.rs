//! The events of the decision log.

mod clearance;
mod contents;
mod leaf;
mod personal;
mod subjects;
mod table;

use std::sync::Arc;

use self::personal::PersonalRecords;
use self::subjects::Subject;
use self::table::{area_patterns, events};
use crate::auth::access::{Grant, Name};
use crate::auth::user::UserChange;
use crate::auth::webhook::WebhookChange;
use crate::base::codec::canonical;
use crate::base::finding::Finding;
use crate::base::id::{
    BootId, ClusterId, DeviceId, Digest, EntryNo, Epoch, Incarnation, InspectionNo, LaneId, ListName, NodeId, PassNo,
    Principal, RuleNo, TerminalId, Timestamp, WebhookName,
};
use crate::cluster::alarm::AlarmKey;
use crate::cluster::drill::DrillVerdict;
use crate::cluster::job::JobChange;
use crate::cluster::placement::ActorKey;
use crate::cluster::recovery::Lost;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::Announcement;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::{ArrivalMode, BillNo, Routing};
use crate::log::command::{AbortCause, StoredDocument};
use crate::screening::air::AirCheck;
use crate::screening::approval::RequestKey;
use crate::screening::casework::ImageMark;
use crate::screening::drift::{ChartKey, DriftAlarm};
use crate::screening::examination::Examination;
use crate::screening::fusion::Verdict;
use crate::screening::image_review::{DutyEnd, ImageReading, ImageVerdict, ReviewTask};
use crate::screening::inspection::{Ruling, Stage};
use crate::screening::policy::Policy;
use crate::screening::privacy::{PrivacyRetention, Record};
use crate::screening::report::Report;
use crate::screening::retention::{DeletionRule, Fate, Retention};
use crate::screening::rollout::{Canary, Comparison, Evaluation, FairnessCheck, ReferenceOutcome, Requirements, Side};
use crate::screening::ruling::FirstRuling;
use crate::screening::scans::ScanResult;
use crate::screening::selection::draw::PublicKey;
use crate::screening::selection::{Controls, Hold, Selection};
use crate::screening::sharing;
use crate::screening::targeting::{Action, ListVersion, RuleSpec};
use crate::screening::visit::{Cause, Closure, Collector, NqrStatus, Stop, StopKey};
use crate::sensing::evidence::{Evidence, Modality};
use crate::sensing::lane::LaneSpec;
use crate::sensing::scan::{Analysis, PassTiming, Scan, ScannerSpec};

pub use crate::auth::actor::Actor;
pub use crate::freight::amendment::Amendment;
pub use leaf::{LEAF_MAX, LEAF_VERSION, Leaf};
pub use subjects::Subjects;

// `event/table.rs` explains the syntax. Tags and the order of fields are the stored format: never change or reuse them.
events! {
    Cluster {
        /// The cluster was bootstrapped.
        1 => Founded as "founded" about [] {
            /// Its id.
            cluster: ClusterId,
            /// Its first policy.
            policy: Arc<Policy>,
        },
        /// A node's process started. The actors of its previous process lose their placements, and their passes are aborted.
        2 => NodeUp as "node_up" about [aborted] {
            /// Which node.
            node: NodeId,
            /// Which process.
            boot: BootId,
            /// Relative capacity.
            capacity: u32,
            /// Highest cluster version it speaks.
            version: u32,
            /// Inspections that wait again.
            aborted: Vec<InspectionNo>,
        },
        /// A node's process stopped. Its actors lose their placements, and their passes are aborted.
        3 => NodeDown as "node_down" about [aborted] {
            /// Which node.
            node: NodeId,
            /// Which process.
            boot: BootId,
            /// Inspections that wait again.
            aborted: Vec<InspectionNo>,
        },
        /// An actor was placed on a node.
        4 => Placed as "placed" about [key, aborted] {
            /// Which actor.
            key: ActorKey,
            /// Its new epoch.
            epoch: Epoch,
            /// On which node.
            node: NodeId,
            /// In which process.
            boot: BootId,
            /// Inspections that wait again.
            aborted: Vec<InspectionNo>,
        },
        /// A cluster version was activated: its rules apply, and its commands are accepted.
        5 => VersionActivated as "version_activated" about [] {
            /// The version.
            version: u32,
        },
        /// A node id was bound to a data directory, or the address of the node changed.
        40 => NodeEnrolled as "node_enrolled" about [] {
            /// Which node.
            node: NodeId,
            /// Its folder.
            incarnation: Incarnation,
            /// Where it is reached, `host:port`.
            address: String,
        },
        /// A node joined as a standby, or a member became one.
        170 => StandbyEnrolled as "standby_enrolled" about [] {
            /// Which node.
            node: NodeId,
            /// Its data directory.
            incarnation: Incarnation,
            /// Its address, `host:port`.
            address: String,
        },
        /// A node was drained: its actors move to other nodes, and it gets no new ones.
        41 => NodeDrained as "node_drained" about [] {
            /// Which.
            node: NodeId,
        },
        /// A drained node may run actors again.
        42 => NodeUndrained as "node_undrained" about [] {
            /// Which.
            node: NodeId,
        },
        /// A node was permanently removed from the cluster.
        43 => NodeRemoved as "node_removed" about [] {
            /// Which.
            node: NodeId,
        },
        /// A new cluster was restored from a backup. Its membership starts empty.
        44 => Restored as "restored" about [] {
            /// The new cluster.
            cluster: ClusterId,
            /// The cluster that was backed up.
            former: ClusterId,
            /// How long its decision log was.
            size: u64,
            /// The root over it.
            root: Digest,
        },
        /// The zone of a node was set.
        79 => NodeZoneSet as "node_zone_set" about [] {
            /// The node.
            node: NodeId,
            /// Empty for none.
            zone: String,
        },
    }

    Lane {
        /// A lane was defined or changed.
        10 => LaneDefined as "lane_defined" about [spec] {
            /// How it is configured.
            spec: LaneSpec,
        },
        /// A lane was opened.
        11 => LaneOpened as "lane_opened" about [lane] {
            /// Which.
            lane: LaneId,
        },
        /// A lane was closed.
        12 => LaneClosed as "lane_closed" about [lane] {
            /// Which.
            lane: LaneId,
        },
        /// A lane was opened or closed with a reason.
        69 => LaneSwitched as { if *open { "lane_opened" } else { "lane_closed" } } about [lane] {
            /// Which.
            lane: LaneId,
            /// It takes containers from now on.
            open: bool,
            /// Why.
            reason: String,
        },
        /// A lane and its devices were removed.
        62 => LaneRemoved as "lane_removed" about [lane] {
            /// Which.
            lane: LaneId,
        },
    }

    Policy {
        /// A policy was stored.
        13 => PolicyAdded as "policy_added" about [] {
            /// All of it.
            policy: Arc<Policy>,
        },
        /// A trained model was stored. Its bytes are outside the log, because they do not fit into a leaf.
        16 => ModelAdded as "model_added" about [] {
            /// What policies name it by.
            model: Digest,
            /// How many bytes it has.
            size: u64,
        },
        /// A stored policy was activated.
        14 => PolicyActivated as "policy_activated" about [] {
            /// Which.
            policy: Digest,
        },
        /// A policy was stored, unless it already was, and activated.
        15 => PolicyAdopted as "policy_adopted" about [] {
            /// All of it.
            policy: Arc<Policy>,
            /// Why, for people; may be empty.
            reason: String,
        },
    }

    Visit {
        /// A container was announced.
        20 => Announced as "announced" about [inspection, announcement] personal [announcement] {
            /// The inspection that this opened.
            inspection: InspectionNo,
            /// What was said, personal fields sealed.
            announcement: Announcement,
            /// Everything that is odd: the source's findings and our own.
            findings: Vec<Finding>,
        },
        /// A container with an open inspection was announced again, with new findings.
        21 => AnnouncedAgain as "announced_again" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// What it taught us.
            findings: Vec<Finding>,
        },
        /// What is announced about an open container has changed.
        32 => Amended as "amended" about [inspection, equipment] personal [declaration] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// What is announced otherwise from now on.
            amendment: Amendment,
            /// A declaration that counts from now on, personal fields sealed.
            declaration: Option<PackedManifest>,
            /// The declaration that it replaces: its position among those of the inspection. Without one it counts besides them.
            replaces: Option<u32>,
            /// What is odd about it.
            findings: Vec<Finding>,
            /// The container was released, and is under review or selected again because of it.
            reopened: bool,
        },
        /// A released container was announced again with other goods, and is under review because of it. What it was announced with
        /// first stays.
        34 => Disputed as "disputed" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// What differs.
            findings: Vec<Finding>,
        },
        /// An announcement was taken back: the container does not come.
        33 => Withdrawn as "withdrawn" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// Why.
            reason: String,
        },
        /// A container left the port.
        31 => Departed as "departed" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
        },
        /// A container went through a gate and was not free to leave.
        35 => LeftUnreleased as "left_unreleased" about [inspection, equipment] {
            /// Its inspection, which stays open; none if it was never announced.
            inspection: Option<InspectionNo>,
            /// Which container.
            equipment: EquipmentId,
            /// Through which gate, if that was said.
            gate: String,
        },
        /// The original of a document was stored.
        114 => DocumentStored as "document_stored" about [] personal [document] (document: StoredDocument),
    }

    Movement {
        /// A container arrived or was rolled, or more became known about its way.
        140 => Moved as { if arrived.is_some() { "arrived" } else { "routing_changed" } } about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Its terminal and ready time from now on, if they change.
            amendment: Amendment,
            /// The news about its direction, calls, ports and bills.
            routing: Option<Arc<Routing>>,
            /// How it arrived, if it did.
            arrived: Option<ArrivalMode>,
            /// The gross mass in a plan or report that is not stored, in grams. Later manifests are compared with it.
            planned_mass_g: Option<u64>,
            /// It is released, and stays so.
            released: bool,
        },
        /// An officer issued a permit to move.
        141 => MovePermitted as "move_permitted" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Where to.
            destination: TerminalId,
            /// The transit time that is allowed, in milliseconds.
            within_ms: u64,
            /// It also covers the way back.
            returns: bool,
            /// Why.
            reason: String,
        },
        /// An officer cancelled a permit to move.
        142 => PermitCancelled as "permit_cancelled" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Why.
            reason: String,
        },
        /// A container left its terminal under a permit to move.
        143 => MoveStarted as "move_started" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The gate; may be empty.
            gate: String,
        },
        /// A gate reported who collected a container. The entry for the exit follows, unless that was reported before.
        144 => Collected as "collected" about [inspection, equipment] personal [collector] {
            /// Its inspection, open or just closed; none if it has none at the gate's terminal.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// Who took it, personal fields sealed.
            collector: Arc<Collector>,
        },
        /// An officer ordered an NQR check, or reported the result for one package.
        152 => NqrReported as "nqr_reported" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The order or the result.
            status: NqrStatus,
        },
        /// An officer measured the container's air.
        200 => AirMeasured as "air_measured" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The measurement.
            check: Arc<AirCheck>,
        },
        /// A visit ended without a reported departure.
        145 => VisitClosed as "visit_closed" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Why.
            closure: Closure,
            /// It was free to leave, and counts as departed.
            cleared: bool,
        },
    }

    Stop {
        /// An agency placed a hold on a container or a bill. An entry follows for each open inspection that it stops.
        146 => StopPlaced as "agency_hold_placed" about [key] personal [note] {
            /// Its target and agency.
            key: StopKey,
            /// The commitment to the reason.
            note: Digest,
        },
        /// A first person of an agency asked to lift its hold.
        147 => StopLiftRequested as "agency_hold_lift_requested" about [key] {
            /// Its target and agency.
            key: StopKey,
            /// Why.
            reason: String,
            /// When the request expires.
            ends: Timestamp,
        },
        /// A second person agreed, and the hold was lifted.
        148 => StopLifted as "agency_hold_lifted" about [key] {
            /// Its target and agency.
            key: StopKey,
            /// The person who asked.
            first: Principal,
            /// The second person's reason.
            reason: String,
        },
        /// An agency's hold stops a container.
        149 => StopApplied as "agency_hold_applied" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The hold.
            stop: Arc<Stop>,
        },
        /// An agency's hold no longer stops a container.
        150 => StopRemoved as "agency_hold_removed" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Its target and agency.
            key: StopKey,
            /// Nothing else was open, so the container is released.
            released: bool,
        },
        /// A container was stopped because of a find in another one on its bill.
        151 => RelatedFindNoted as "related_find" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The inspection with the find.
            find: InspectionNo,
            /// The bill that they share.
            bill: BillNo,
        },
    }

    Scan {
        /// The manifest was assessed.
        22 => Profiled as "profiled" about [inspection] {
            /// The inspection.
            inspection: InspectionNo,
            /// What the manifest says.
            evidence: Evidence,
            /// It waits for a lane from now on.
            queued: bool,
        },
        /// A container became due.
        23 => Enqueued as "enqueued" about [inspection] {
            /// The inspection.
            inspection: InspectionNo,
        },
        /// A container was called up.
        24 => Assigned as "assigned" about [inspection, lane] {
            /// The inspection.
            inspection: InspectionNo,
            /// To which lane.
            lane: LaneId,
            /// The lane took it because it stood before it.
            claimed: bool,
        },
        /// Scanning started.
        25 => PassStarted as "pass_started" about [inspection, lane] {
            /// The inspection.
            inspection: InspectionNo,
            /// On which lane.
            lane: LaneId,
            /// Which try.
            pass: PassNo,
        },
        /// Evidence of a pass was recorded.
        26 => EvidenceRecorded as "evidence_recorded" about [inspection] {
            /// The inspection.
            inspection: InspectionNo,
            /// The pass.
            pass: PassNo,
            /// What they say.
            evidence: Vec<Evidence>,
            /// Every source has said everything.
            completes_pass: bool,
        },
        /// A call-up or pass was aborted.
        27 => Aborted as "aborted" about [inspection, lane] {
            /// The inspection.
            inspection: InspectionNo,
            /// On which lane.
            lane: LaneId,
            /// Why.
            cause: AbortCause,
        },
        /// A rescan was granted before the conclusion.
        70 => SecondLookGranted as "second_look_granted" about [inspection, equipment] {
            /// Which inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// With what.
            with: Modality,
            /// What would have followed from the first look.
            verdict: Verdict,
            /// Until when it is waited for.
            ends: Timestamp,
        },
        /// The engine concluded.
        28 => Concluded as "concluded" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// By which policy.
            policy: Digest,
            /// From which evidence, positions in the inspection.
            evidence: Vec<u32>,
            /// What follows.
            verdict: Verdict,
        },
        /// A container was scanned on an observe-only lane. The verdict is a proposal, which neither releases nor holds it.
        95 => Observed as "observed" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The policy that judged it.
            policy: Digest,
            /// The evidence set.
            evidence: Vec<u32>,
            /// The proposal.
            verdict: Verdict,
        },
        /// Evidence came too late; a released container that is still here is under review again.
        29 => EvidenceAfterConclusion as "evidence_after_conclusion" about [inspection] {
            /// The inspection.
            inspection: InspectionNo,
            /// What came.
            evidence: Vec<Evidence>,
            /// The container is under review because of it.
            reopened: bool,
        },
    }

    Scanner {
        /// An installed scanner was registered or changed.
        153 => ScannerDefined as "scanner_defined" about [] {
            /// How it is configured.
            spec: ScannerSpec,
        },
        /// An installed scanner was registered or changed, together with its lane and sensors.
        201 => ScannerInstalled as "scanner_installed" about [lane] {
            /// Its definition.
            spec: ScannerSpec,
            /// Its lane. If that does not exist yet, the next entry defines it.
            lane: LaneId,
            /// Its declared sensors; empty if they are inferred from its scans.
            sensors: Vec<Modality>,
            /// How its records are matched with those of the lane's other devices.
            timing: PassTiming,
        },
        /// An installed scanner was removed.
        154 => ScannerRemoved as "scanner_removed" about [] {
            /// Which.
            scanner: DeviceId,
        },
        /// A scanner's record was stored for one of its containers, and waits for its lane to interpret it.
        215 => RecordReceived as "record_received" about [inspection, equipment] personal [scan] {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The record, whose files are not decoded yet.
            scan: Arc<Scan>,
            /// All container numbers of the record, in order.
            numbers: Vec<EquipmentId>,
            /// The ids of the lane's nearby records that have one of its licence plates.
            same_plate: Vec<Digest>,
        },
        /// A scan was recorded, revised, or analysed again against new documents.
        155 => ScanRecorded as "scan_recorded" about [inspection, equipment] personal [scan] {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The record.
            scan: Arc<Scan>,
            /// What the interpreters make of it.
            analysis: Analysis,
            /// Its verdict, and what follows.
            result: ScanResult,
        },
        /// A scan turned out to show another container.
        156 => ScanDetached as "scan_detached" about [inspection, equipment] {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The id of the scan.
            scan: Digest,
            /// The stage from now on; none if the visit has ended.
            stage: Option<Stage>,
            /// The container could leave until now.
            revokes: bool,
        },
    }

    LaneWork {
        /// The scheduler advised a lane that has no call-ups, or withdrew its advice.
        202 => LaneAdvised as "lane_advised" about [inspection, equipment, lane] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// None withdraws the advice.
            lane: Option<LaneId>,
        },
        /// An officer ordered another scan of a container that has its conclusion.
        203 => RescanOrdered as "rescan_ordered" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The officer's reason.
            reason: String,
        },
        /// Late records or an ordered rescan completed the evidence of a container that has its conclusion.
        204 => EvidenceCompleted as "evidence_completed" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The policy that judged the evidence.
            policy: Digest,
            /// The completed evidence set: positions in the inspection.
            evidence: Vec<u32>,
            /// The verdict on that set.
            verdict: Verdict,
            /// Nothing else is open, so the container is released.
            released: bool,
        },
    }

    Ruling {
        /// A person decided.
        30 => Adjudicated as "adjudicated" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// What.
            ruling: Ruling,
            /// Why.
            reason: String,
        },
        /// An officer reserved a case. A reservation that expires at once ends the previous one.
        36 => Reserved as "reserved" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// Until when.
            ends: Timestamp,
        },
        /// The first of two officers has ruled. The ruling is hidden from the second.
        37 => RulingSealed as "ruling_sealed" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// Salted hash of the ruling.
            seal: Digest,
            /// When it counts for nothing any more.
            ends: Timestamp,
        },
        /// The second officer disagreed with the first, so a third one decides.
        38 => RulingsDiffer as "rulings_differ" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// What the first one has decided.
            first: FirstRuling,
            /// What the second one has.
            ruling: Ruling,
            /// Why.
            reason: String,
            /// When both count for nothing any more.
            ends: Timestamp,
        },
        /// A ruling that needs four-eyes approval took effect: with two officers, or in an emergency with one.
        39 => Ruled as "ruled" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// Which container.
            equipment: EquipmentId,
            /// What.
            ruling: Ruling,
            /// Why.
            reason: String,
            /// The first officer's ruling; none if there was only one.
            first: Option<FirstRuling>,
        },
        /// A seized container may leave the port.
        77 => RemovalAuthorized as "removal_authorized" about [inspection, equipment] {
            /// Its inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The order that it leaves under.
            reason: String,
        },
    }

    Alarm {
        /// A drift chart reached its limit. Follows the conclusion that raised it, under the same command number.
        50 => DriftAlarmed as "drift_alarmed" about [alarm] {
            /// Which, and what it saw.
            alarm: DriftAlarm,
        },
        /// A drift chart was reset, which clears its alarm.
        51 => ChartReset as "chart_reset" about [lane] {
            /// Which.
            chart: ChartKey,
            /// The lane of a device.
            lane: Option<LaneId>,
            /// What was found.
            reason: String,
        },
        /// An alarm was raised for a condition that does not follow from the log.
        52 => AlarmRaised as "alarm_raised" about [alarm] {
            /// About what.
            alarm: AlarmKey,
            /// What, for people.
            detail: String,
        },
        /// The cause of an alarm is gone.
        53 => AlarmCleared as "alarm_cleared" about [alarm] {
            /// Which.
            alarm: AlarmKey,
        },
        /// An alarm was acknowledged.
        54 => AlarmAcknowledged as "alarm_acknowledged" about [alarm] {
            /// Which.
            alarm: AlarmKey,
            /// What was found.
            reason: String,
        },
        /// An alarm was shelved: it is hidden until a given time.
        55 => AlarmShelved as "alarm_shelved" about [alarm] {
            /// Which.
            alarm: AlarmKey,
            /// Until when; in sight again if that is over.
            until: Timestamp,
            /// Why.
            reason: String,
        },
    }

    Retention {
        /// The retention rules for raw readings were set.
        60 => RetentionSet as "retention_set" about [] {
            /// All of them.
            rules: Retention,
            /// Why.
            reason: String,
        },
        /// The raw readings of closed inspections were deleted from the nodes' disks.
        61 => ReadingsDeleted as "readings_deleted" about [inspections] {
            /// What became of their containers.
            fate: Fate,
            /// Why.
            rule: DeletionRule,
            /// No inspection with this fate that was closed before this entry has readings any more.
            until: EntryNo,
            /// Whose.
            inspections: Vec<InspectionNo>,
            /// They are in the port's archive, from where they come back when asked for.
            archived: bool,
        },
        /// The number of copies of raw readings was set.
        78 => CopiesSet as "copies_set" about [] {
            /// On how many nodes each is kept.
            copies: u8,
            /// Why.
            reason: String,
        },
    }

    Access {
        /// A role was granted.
        63 => RoleGranted as "role_granted" about [] {
            /// Who, which, where.
            grant: Grant,
            /// Why.
            reason: String,
        },
        /// A role was revoked.
        64 => RoleRevoked as "role_revoked" about [] {
            /// Who, which, where; everywhere without a terminal.
            grant: Grant,
            /// Why.
            reason: String,
        },
        /// A single-use login link was created.
        65 => LoginLinkMade as "login_link_made" about [] {
            /// Digest of the link's secret.
            link: Digest,
            /// Who.
            name: Name,
            /// Until when.
            ends: Timestamp,
            /// Why.
            reason: String,
        },
        /// A person logged in.
        66 => SessionBegan as "session_began" about [] {
            /// Digest of the session's secret.
            session: Digest,
            /// Who.
            name: Name,
            /// With which link; through the port's identity provider without one.
            link: Option<Digest>,
            /// When it ends in any case.
            ends: Timestamp,
            /// It ends when it is not used for so long, milliseconds.
            idle_ms: u64,
        },
        /// A session was used. Not every use is logged.
        67 => SessionUsed as "session_used" about [] {
            /// Digest of its secret.
            session: Digest,
        },
        /// A person was logged out.
        68 => SessionsEnded as "sessions_ended" about [] {
            /// Who.
            name: Name,
            /// Only there; everywhere without it.
            session: Option<Digest>,
            /// Why.
            reason: String,
        },
        /// A local account was changed or used.
        220 => UserChanged as "user_changed" about [] personal [change] {
            /// Its owner.
            name: Name,
            /// The change.
            change: UserChange,
        },
        /// An account at the identity provider was bound to a person, or unbound.
        76 => AccountBound as "account_bound" about [] {
            /// The person.
            name: Name,
            /// The account's id; none if it was unbound.
            account: Option<Digest>,
            /// Why.
            reason: String,
        },
    }

    Job {
        /// A job was requested, cancelled or reported on, or the backup schedule changed.
        235 => JobChanged as "job_changed" about [] personal [change] {
            /// The change.
            change: JobChange,
        },
    }
    Drill {
        /// A fault-injection drill began.
        71 => DrillBegan as "drill_began" about [] {
            /// What the drill is called.
            name: String,
            /// What is going to happen: the text of its file.
            plan: String,
            /// When it is over at the latest.
            ends: Timestamp,
            /// The second person, if there is one.
            approved_by: Option<Principal>,
        },
        /// A drill is over.
        72 => DrillEnded as "drill_ended" about [] {
            /// Which.
            name: String,
            /// What it has shown.
            verdict: DrillVerdict,
            /// In words.
            reason: String,
        },
        /// A probe write of a drill, which checks that acknowledged writes survive.
        73 => DrillMarked as "drill_marked" about [] {
            /// Its number within the drill.
            mark: u64,
        },
        /// One run of a drill by another person was approved.
        74 => DrillApproved as "drill_approved" about [] {
            /// What it is called.
            name: String,
            /// Which plan exactly.
            plan: Digest,
            /// Until when.
            ends: Timestamp,
        },
        /// The approval rule for drills was set.
        75 => DrillRulesSet as "drill_rules_set" about [] {
            /// Somebody else has to approve it.
            second_person: bool,
            /// Why.
            reason: String,
        },
    }

    LogKey {
        /// The key that signs checkpoints from now on was published.
        132 => LogKeySet as "log_key_set" about [] personal [secret] {
            /// The Ed25519 public key.
            public: [u8; 32],
            /// The commitment to the record that has the secret key.
            secret: Digest,
            /// The previous key's signature over it.
            endorsement: Option<[u8; 64]>,
        },
        /// The key that signs checkpoints is to be replaced.
        133 => LogKeyRetired as "log_key_retired" about [] {
            /// Its successor needs no endorsement.
            lost: bool,
            /// Why.
            reason: String,
        },
    }

    Targeting {
        /// A container was selected, selected again, or referred by an officer.
        80 => Selected as "selected" about [inspection, equipment] personal [selection, hold] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Its selection from now on.
            selection: Arc<Selection>,
            /// The controls that this event requires.
            added: Controls,
            /// Its stage from now on.
            stage: Stage,
            /// A hold that was placed before the container was announced.
            hold: Option<Arc<Hold>>,
            /// The reason of an officer's referral; otherwise empty.
            reason: String,
        },
        /// A targeting rule was added.
        81 => RuleAdded as "rule_added" about [] personal [spec] {
            /// Its number.
            rule: RuleNo,
            /// The rule.
            spec: Arc<RuleSpec>,
        },
        /// A targeting rule was retired.
        82 => RuleRetired as "rule_retired" about [] {
            /// The rule.
            rule: RuleNo,
            /// Why.
            reason: String,
        },
        /// A version of a watch list was imported.
        83 => ListImported as "list_imported" about [] personal [list] {
            /// The version.
            list: ListVersion,
        },
        /// A watch list was removed.
        84 => ListRemoved as "list_removed" about [] {
            /// The list.
            name: ListName,
            /// Why.
            reason: String,
        },
        /// A container was put on hold.
        85 => HoldPlaced as "hold_placed" about [inspection, equipment] personal [note] {
            /// Its inspection; none if it is not announced.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// The commitment to the officer's note.
            note: Digest,
        },
        /// An officer requested an action that takes two.
        86 => ApprovalRequested as "approval_requested" about [inspection, equipment] {
            /// The inspection; none if the container is not announced.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// The action.
            action: Action,
            /// Why.
            reason: String,
            /// When the request expires.
            ends: Timestamp,
        },
        /// A second officer approved an action, and it was carried out.
        87 => Approved as "approved" about [inspection, equipment] {
            /// The inspection; none if the container is not announced.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// The action.
            action: Action,
            /// The officer who requested it.
            first: Principal,
            /// The second officer's reason.
            reason: String,
            /// The stage of the inspection from now on, if it changes.
            stage: Option<Stage>,
        },
        /// The key of the random draw was published.
        90 => DrawKeySet as "draw_key_set" about [] personal [secret] {
            /// The public key.
            public: PublicKey,
            /// The commitment to the record that has the secret key.
            secret: Digest,
        },
    }

    Examination {
        /// An examination was recorded or corrected.
        88 => ExaminationRecorded as "examination_recorded" about [inspection, equipment] personal [examination] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The result.
            examination: Examination,
            /// Why it replaces the record before it.
            correction: Option<String>,
            /// Whether the record before it found something; none if this is the first.
            found_before: Option<bool>,
            /// The rules whose results count it.
            rules: Vec<RuleNo>,
        },
        /// A photo was attached to an examination.
        89 => PhotoAdded as "photo_added" about [inspection, equipment] personal [photo] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The commitment to the photo.
            photo: Digest,
        },
    }

    Casework {
        /// An officer added a note.
        110 => NoteAdded as "note_added" about [inspection, equipment] personal [text] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The commitment to the text.
            text: Option<Digest>,
            /// The place that it is about.
            mark: Option<ImageMark>,
        },
        /// The author of a note retracted it.
        111 => NoteRetracted as "note_retracted" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The entry that added the note.
            note: EntryNo,
        },
        /// A senior officer reassigned a case.
        112 => Reassigned as "reassigned" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The officer who has it now; none if it is back in the queue.
            to: Option<Principal>,
            /// When the reservation expires.
            ends: Timestamp,
        },
        /// A request for four-eyes approval was rejected, or retracted by its author.
        186 => RequestRejected as "request_rejected" about [inspection, equipment] {
            /// The inspection, if it is about one.
            inspection: Option<InspectionNo>,
            /// The container, if it is about one.
            equipment: Option<EquipmentId>,
            /// What was requested.
            request: RequestKey,
            /// By whom.
            first: Principal,
            /// Why it is rejected.
            reason: String,
        },
        /// The radiation safety instruction was set.
        113 => SafetyInstructionSet as "safety_instruction_set" about [] {
            /// The instruction.
            text: String,
        },
    }

    ImageReview {
        /// An image needs an analyst's verdict. This entry's number identifies the review.
        180 => ImageReviewOpened as "image_review_opened" about [inspection, equipment] {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// What is to be read, and why.
            task: Arc<ReviewTask>,
            /// The container was released until now.
            revokes: bool,
        },
        /// An analyst went on duty, or now serves other terminals.
        181 => DutyStarted as "duty_started" about [] {
            /// The analyst.
            analyst: Principal,
            /// The terminals; empty for all.
            terminals: Vec<TerminalId>,
        },
        /// An analyst went off duty.
        182 => DutyEnded as "duty_ended" about [] {
            /// The analyst.
            analyst: Principal,
            /// Why.
            cause: DutyEnd,
            /// The reviews that were taken back, the current one first.
            returned: Vec<EntryNo>,
        },
        /// A review was given to an analyst. The case does not show to whom.
        183 => ImageAllocated as "image_allocated" about [] {
            /// The review.
            review: EntryNo,
            /// The analyst.
            analyst: Principal,
        },
        /// Somebody read an image. That alone changes neither the stage nor the release gate.
        184 => ImageRead as "image_read" about [inspection, equipment] personal [reading] {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The review.
            review: EntryNo,
            /// The reading.
            reading: ImageReading,
            /// The random number that decided on a second reading.
            lot: u32,
        },
        /// A review ended.
        185 => ImageReviewSettled as "image_review_settled" about [inspection, equipment] {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The review.
            review: EntryNo,
            /// The final verdict; none if it was cancelled.
            outcome: Option<ImageVerdict>,
            /// The container's new stage, if that changes.
            stage: Option<Stage>,
        },
    }

    Privacy {
        /// Records of the personal data store are erased on every node.
        91 => PersonalDataErased as "personal_data_erased" about [] {
            /// The records.
            records: Vec<Record>,
            /// Why; empty if their retention period is over.
            reason: String,
        },
        /// A legal hold on the personal data of an inspection began or ended.
        92 => LegalHoldSet as "legal_hold_set" about [] {
            /// The inspection.
            inspection: InspectionNo,
            /// Whether the data is protected from now on.
            held: bool,
            /// Why.
            reason: String,
        },
        /// The retention periods of personal data were set.
        93 => PrivacyRetentionSet as "privacy_retention_set" about [] {
            /// The periods.
            retention: PrivacyRetention,
            /// Why.
            reason: String,
        },
    }

    Sharing {
        /// A share or a partner was changed.
        126 => SharingChanged as "sharing_changed" about [] personal [change] {
            /// The change.
            change: sharing::Change,
        },
        /// A partner queried a shared watch list.
        127 => ShareQueried as "share_queried" about [] {
            /// The share.
            share: ListName,
            /// The partner.
            grantee: Principal,
            /// The size of the query.
            identifiers: u32,
        },
    }

    Pilot {
        /// The result of the port's present process was recorded for a visit, open or ended. It decides nothing.
        240 => ReferenceResultRecorded as "reference_result_recorded" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// `None` retracts the earlier result.
            outcome: Option<ReferenceOutcome>,
        },
        /// An observed container came under review, because its lane starts to enforce or is removed.
        241 => ObservationEnded as "observation_ended" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
        },
    }

    Rollout {
        /// A lane became observe-only, or enforcing.
        94 => LaneModeSet as "lane_mode_set" about [lane] {
            /// The lane.
            lane: LaneId,
            /// It records and proposes, and sends no barrier orders.
            observe_only: bool,
            /// Why.
            reason: String,
        },
        /// A policy became a candidate, or got another evaluation.
        96 => PolicyProposed as "policy_proposed" about [] {
            /// The policy.
            policy: Arc<Policy>,
            /// Its evaluation, if any.
            evaluation: Option<Evaluation>,
        },
        /// A person approved a candidate.
        97 => PolicyApproved as "policy_approved" about [] {
            /// Its digest.
            policy: Digest,
            /// What was checked.
            reason: String,
        },
        /// A candidate began to run in shadow or as a canary.
        98 => RolloutStarted as "rollout_started" about [] {
            /// Its digest.
            policy: Digest,
            /// None for a shadow run.
            canary: Option<Canary>,
            /// Why; may be empty.
            reason: String,
        },
        /// A person ended the run, or the ledger ended a canary that assessed no containers.
        99 => RolloutStopped as "rollout_stopped" about [] {
            /// The candidate.
            policy: Digest,
            /// Why.
            reason: String,
        },
        /// The shadow policy judged containers that were already concluded.
        100 => ShadowCompared as "shadow_compared" about [] {
            /// The candidate.
            policy: Digest,
            /// In the order of the conclusions.
            comparisons: Vec<Comparison>,
        },
        /// The canary judged a container that is about to be concluded.
        101 => CanaryAssessed as "canary_assessed" about [comparison] {
            /// The entry that started the run.
            run: EntryNo,
            /// The candidate.
            policy: Digest,
            /// The evidence that differs under its models.
            evidence: Vec<Evidence>,
            /// The container, and its tiers under both policies.
            comparison: Comparison,
        },
        /// The hold rate of the canary left its band. This follows the assessment that showed it, under the same command number.
        102 => CanaryRolledBack as "canary_rolled_back" about [] {
            /// The candidate.
            policy: Digest,
            /// On which side.
            side: Side,
            /// The containers that it held.
            held: u64,
            /// The containers that it judged.
            containers: u64,
        },
        /// The holds of a candidate in shadow were compared between groups of containers.
        138 => FairnessChecked as "fairness_checked" about [] {
            /// The candidate.
            policy: Digest,
            /// The result.
            check: FairnessCheck,
        },
        /// The checkpoints for new policies were set.
        103 => RolloutRequirementsSet as "rollout_requirements_set" about [] {
            /// All of them.
            requirements: Requirements,
            /// Why.
            reason: String,
        },
    }

    Reconciliation {
        /// A report that changes no declaration was kept.
        157 => Reported as "reported" about [inspection, equipment] personal [report] {
            /// Its visit, open or ended; none for a move outside any visit.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// What it says.
            report: Arc<Report>,
            /// The container is scored and selected again, and must not leave until then.
            selects_again: bool,
        },
        /// A standing permit was issued or cancelled.
        158 => StandingPermitSet as "standing_permit_set" about [] {
            /// The terminal of origin.
            from: TerminalId,
            /// The destination.
            to: TerminalId,
            /// The transit time in milliseconds; none if it was cancelled.
            within_ms: Option<u64>,
            /// Why.
            reason: String,
        },
        /// An officer asked to withdraw a find or a watch list.
        159 => WithdrawalRequested as "withdrawal_requested" about [] {
            /// Which.
            cause: Cause,
            /// Why.
            reason: String,
            /// When the request expires.
            ends: Timestamp,
        },
        /// A second officer agreed. A list is removed with this.
        160 => CauseWithdrawn as "cause_withdrawn" about [] {
            /// Which.
            cause: Cause,
            /// The first officer.
            first: Principal,
            /// The second one's reason.
            reason: String,
        },
        /// A withdrawn find or list was taken from a container that it stopped.
        161 => CauseRemoved as "cause_removed" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Which.
            cause: Cause,
            /// The controls that remain; none if they stay as they are.
            controls: Option<Controls>,
            /// Its new stage, if that changes.
            stage: Option<Stage>,
        },
        /// A terminal's gateway has sent the statuses of its containers.
        162 => DeliveryConfirmed as "delivery_confirmed" about [] {
            /// The terminal.
            terminal: TerminalId,
            /// They reflect this many entries of the log; none if the gateway was retired.
            log_size: Option<u64>,
        },
    }

    Recovery {
        /// A restored cluster froze its releases.
        163 => RecoveryStarted as "recovery_started" about [] {
            /// The cluster that it continues.
            former: ClusterId,
            /// The number of restored entries.
            size: u64,
            /// The time of the last one.
            until: Timestamp,
        },
        /// Somebody reported what the former cluster knew.
        164 => RecoveryReported as "recovery_reported" about [] {
            /// What was not listed yet.
            lost: Vec<Lost>,
            /// The terminal whose report this completes.
            completes: Option<TerminalId>,
        },
        /// A scanner's records from before the restore are all delivered and interpreted.
        243 => ScannerCaughtUp as "scanner_caught_up" about [] {
            /// The scanner.
            scanner: DeviceId,
        },
        /// An officer confirmed that releases may resume.
        165 => RecoveryConfirmed as "recovery_confirmed" about [] {
            /// What the officer checked.
            reason: String,
            /// The numbers of the entries that were open, ascending.
            accepted: Vec<u16>,
            /// The first officer, if this is the second one, who ends the freeze.
            first: Option<Principal>,
        },
        /// The freeze keeps a released or observed container.
        166 => ReleaseSuspended as "release_suspended" about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
        },
        /// The freeze has ended for a released or observed container.
        167 => ReleaseResumed as { if *observed { "observed" } else { "release_resumed" } } about [inspection, equipment] {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// It is only observed, which is no release.
            observed: bool,
        },
    }

    Webhook {
        /// A webhook was added, changed or removed.
        120 => WebhookChanged as "webhook_changed" about [] personal [change] {
            /// Its name.
            name: WebhookName,
            /// What happened.
            change: WebhookChange,
        },
        /// The cursors of webhooks were committed. No webhook delivers this event.
        121 => WebhooksAdvanced as "webhooks_advanced" about [] {
            /// Those that have moved.
            cursors: Vec<(WebhookName, EntryNo)>,
        },
    }
}
