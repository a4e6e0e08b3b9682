//! The events of the decision log.
//!
//! A *commitment* is a salted hash. The log holds it in place of the content, which is in the erasable personal data
//! store. A personal field is *sealed* when it has been replaced by its commitment.

mod clearance;
mod contents;
mod disclosure;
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
use crate::screening::alignment::LaneAlignment;
use crate::screening::approval::RequestKey;
use crate::screening::casework::ImageMark;
use crate::screening::drift::{ChartKey, DriftAlarm};
use crate::screening::examination::Examination;
use crate::screening::fusion::Verdict;
use crate::screening::image_review::{DutyEnd, ImageReading, ImageVerdict, ReviewTask};
use crate::screening::inspection::{PassFingerprints, Ruling, Stage};
use crate::screening::policy::Policy;
use crate::screening::privacy::{PrivacyRetention, Record};
use crate::screening::report::Report;
use crate::screening::retention::{DeletionRule, Fate, Retention};
use crate::screening::rollout::{Canary, Comparison, Evaluation, FairnessCheck, ReferenceOutcome, Requirements, Side};
use crate::screening::ruling::FirstRuling;
use crate::screening::scan_waiver::{WaivedScan, WaiverChange};
use crate::screening::scans::ScanResult;
use crate::screening::schedule::CallUpWindow;
use crate::screening::selection::draw::PublicKey;
use crate::screening::selection::{Controls, Hold, Selection};
use crate::screening::sharing;
use crate::screening::targeting::{Action, ListVersion, RuleSpec};
use crate::screening::visit::{Cause, Closure, Collector, NqrStatus, Stop, StopKey};
use crate::sensing::calendar::{CalendarChange, UtcOffsets};
use crate::sensing::device_duty::DutyChange;
use crate::sensing::evidence::{Evidence, Modality};
use crate::sensing::lane::LaneSpec;
use crate::sensing::scan::{Analysis, PassTiming, Scan, ScannerSpec};

pub use crate::auth::actor::Actor;
pub use crate::freight::amendment::Amendment;
pub use disclosure::Disclosure;
pub use leaf::{LEAF_MAX, Leaf};
pub use subjects::Subjects;

// `event/table.rs` explains the syntax. Tags and the order of fields are the stored format: never change or reuse them.
events! {
    Cluster {
        /// The cluster was bootstrapped.
        1 => Founded as "founded" about [] shows { Disclosure::of_policy(policy) } {
            /// Its id.
            cluster: ClusterId,
            /// The initial policy.
            policy: Arc<Policy>,
        },
        /// A node's process started. The actors of its previous process lose their placements, and their passes are
        /// aborted.
        2 => NodeUp as "node_up" about [aborted] shows Whole {
            /// The node.
            node: NodeId,
            /// The boot id of the node's process.
            boot: BootId,
            /// Relative capacity.
            capacity: u32,
            /// The highest cluster version that the node supports.
            version: u32,
            /// The inspections that were returned to the queue.
            aborted: Vec<InspectionNo>,
        },
        /// A node's process stopped. Its actors lose their placements, and their passes are aborted.
        3 => NodeDown as "node_down" about [aborted] shows Whole {
            /// The node.
            node: NodeId,
            /// The boot id of the node's process.
            boot: BootId,
            /// The inspections that were returned to the queue.
            aborted: Vec<InspectionNo>,
        },
        /// An actor was placed on a node.
        4 => Placed as "placed" about [key, aborted] shows Whole {
            /// The actor.
            key: ActorKey,
            /// Its new epoch.
            epoch: Epoch,
            /// The node that runs the actor.
            node: NodeId,
            /// The boot id of the node's process.
            boot: BootId,
            /// The inspections that were returned to the queue.
            aborted: Vec<InspectionNo>,
        },
        /// A cluster version was activated: its rules apply, and its commands are accepted.
        5 => VersionActivated as "version_activated" about [] shows Whole {
            /// The version.
            version: u32,
        },
        /// A node id was bound to a data directory, or the address of the node changed.
        40 => NodeEnrolled as "node_enrolled" about [] shows Whole {
            /// The node.
            node: NodeId,
            /// The id of the node's data directory.
            incarnation: Incarnation,
            /// Its address, `host:port`.
            address: String,
        },
        /// A node joined as a standby, or an existing member became a standby.
        170 => StandbyEnrolled as "standby_enrolled" about [] shows Whole {
            /// The node.
            node: NodeId,
            /// The id of the node's data directory.
            incarnation: Incarnation,
            /// Its address, `host:port`.
            address: String,
        },
        /// A node was drained: its actors move to other nodes, and it gets no new ones.
        41 => NodeDrained as "node_drained" about [] shows Whole {
            /// The node.
            node: NodeId,
        },
        /// A drained node may run actors again.
        42 => NodeUndrained as "node_undrained" about [] shows Whole {
            /// The node.
            node: NodeId,
        },
        /// A node was permanently removed from the cluster.
        43 => NodeRemoved as "node_removed" about [] shows Whole {
            /// The node.
            node: NodeId,
        },
        /// A new cluster was restored from a backup. Its membership starts empty.
        44 => Restored as "restored" about [] shows Whole {
            /// The new cluster.
            cluster: ClusterId,
            /// The cluster that was backed up.
            former: ClusterId,
            /// The number of entries in the restored decision log.
            size: u64,
            /// The Merkle root of those entries.
            root: Digest,
        },
        /// The zone of a node was set.
        79 => NodeZoneSet as "node_zone_set" about [] shows Whole {
            /// The node.
            node: NodeId,
            /// The zone name; empty if unset.
            zone: String,
        },
        /// The installation that `portcullis setup` shares between machines was replaced.
        190 => InstallationStored as "installation_stored" about [] personal [record] shows Withheld {
            /// Its new version, counted from 1.
            version: u64,
            /// The commitment to its content.
            record: Digest,
        },
        /// A member asked for a certificate.
        191 => CertificateRequested as "certificate_requested" about [] shows Withheld {
            /// The member.
            node: NodeId,
            /// The key to certify, as a DER `SubjectPublicKeyInfo`.
            public_key: Vec<u8>,
        },
    }

    Lane {
        /// A lane was defined or changed.
        10 => LaneDefined as "lane_defined" about [spec] shows Whole {
            /// The lane's configuration.
            spec: LaneSpec,
        },
        /// A lane was opened.
        11 => LaneOpened as "lane_opened" about [lane] shows Whole {
            /// The lane.
            lane: LaneId,
        },
        /// A lane was closed.
        12 => LaneClosed as "lane_closed" about [lane] shows Whole {
            /// The lane.
            lane: LaneId,
        },
        /// A lane was opened or closed with a reason.
        69 => LaneSwitched as { if *open { "lane_opened" } else { "lane_closed" } } about [lane] shows Whole {
            /// The lane.
            lane: LaneId,
            /// Whether the lane now accepts containers.
            open: bool,
            /// The stated reason.
            reason: String,
        },
        /// A lane and its devices were removed.
        62 => LaneRemoved as "lane_removed" about [lane] shows Whole {
            /// The lane.
            lane: LaneId,
        },
        /// A measuring device was made optional or due, or its waiver was proposed, confirmed or ended.
        122 => DeviceDutyChanged as "device_duty_changed" about [lane] shows Withheld {
            /// The device's lane.
            lane: LaneId,
            /// An installed scanner, or a sensor of a live lane.
            device: DeviceId,
            /// The action.
            change: DutyChange,
            /// The stated reason.
            reason: String,
        },
        /// A lane's weekly hours were set, or a closure or an opening was planned or cancelled.
        210 => LaneCalendarChanged as "lane_calendar_changed" about [lane] shows Whole {
            /// The lane.
            lane: LaneId,
            /// The change.
            change: CalendarChange,
        },
        /// The leader recorded the offsets of the port's time zone, for the lanes' weekly hours.
        211 => UtcOffsetsSet as "utc_offsets_set" about [] shows Whole {
            /// The offsets.
            offsets: UtcOffsets,
        },
        /// A terminal's service standard was set.
        212 => ServiceStandardSet as "service_standard_set" about [] shows Whole {
            /// The terminal.
            terminal: TerminalId,
            /// The longest wait for a lane that it accepts, in milliseconds.
            standard_ms: u64,
        },
    }

    Policy {
        /// A policy was stored.
        13 => PolicyAdded as "policy_added" about [] shows { Disclosure::of_policy(policy) } {
            /// The full policy.
            policy: Arc<Policy>,
        },
        /// A trained model was stored. Its bytes are outside the log, because they do not fit into a leaf.
        16 => ModelAdded as "model_added" about [] shows Whole {
            /// The digest by which policies refer to the model.
            model: Digest,
            /// The size in bytes.
            size: u64,
        },
        /// A stored policy was activated.
        14 => PolicyActivated as "policy_activated" about [] shows Whole {
            /// The policy's digest.
            policy: Digest,
        },
        /// A policy was activated, and stored if it was new.
        15 => PolicyAdopted as "policy_adopted" about [] shows { Disclosure::of_policy(policy) } {
            /// The full policy.
            policy: Arc<Policy>,
            /// The stated reason; may be empty.
            reason: String,
        },
        /// A clerk chose what some headers of container lists mean.
        119 => ColumnsRemembered as "columns_remembered" about [] shows Withheld {
            /// Each header's digest with its meaning, or with none if it is recognised automatically again.
            choices: Vec<(Digest, Option<String>)>,
        },
    }

    Visit {
        /// A container was announced.
        20 => Announced as "announced" about [inspection, announcement] personal [announcement] shows Whole {
            /// The newly opened inspection.
            inspection: InspectionNo,
            /// The announcement, with personal fields sealed.
            announcement: Announcement,
            /// All findings, both those submitted with the announcement and those that the ledger added.
            findings: Vec<Finding>,
        },
        /// A container with an open inspection was announced again, with new findings.
        21 => AnnouncedAgain as "announced_again"
            about [inspection, equipment] shows { Disclosure::of_findings(findings) }
        {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The new findings.
            findings: Vec<Finding>,
        },
        /// The announcement of an open inspection was amended.
        32 => Amended as "amended" about [inspection, equipment] personal [declaration] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The changes to the announcement.
            amendment: Amendment,
            /// A newly effective declaration, with personal fields sealed.
            declaration: Option<PackedManifest>,
            /// The index of the replaced declaration within the inspection, or `None` if the new declaration is an
            /// addition.
            replaces: Option<u32>,
            /// The findings about the amendment.
            findings: Vec<Finding>,
            /// Whether the amendment sent a released container back to review or selection.
            reopened: bool,
        },
        /// A released container was announced again with different goods, which puts it under review. The original
        /// announcement remains in effect.
        34 => Disputed as "disputed" about [inspection, equipment] shows { Disclosure::of_findings(findings) } {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The findings that describe the differences.
            findings: Vec<Finding>,
        },
        /// An announcement was withdrawn because the container will not arrive.
        33 => Withdrawn as "withdrawn" about [inspection, equipment] erasable [reason] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The stated reason.
            reason: String,
        },
        /// A container left the port.
        31 => Departed as "departed" about [inspection, equipment] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
        },
        /// A container left through a gate without clearance.
        35 => LeftUnreleased as "left_unreleased" about [inspection, equipment] shows Whole {
            /// Its inspection, which stays open; none if it was never announced.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// The gate; empty if not reported.
            gate & facts: String,
        },
        /// The original of a document was stored.
        114 => DocumentStored as "document_stored" about [] personal [document] shows Whole (document: StoredDocument),
        /// Cargo that names a bill instead of a container was stored, revised or cancelled.
        168 => BillCargoRecorded as "bill_cargo_recorded" about [] personal [cargo] shows Withheld {
            /// The bill.
            bill: BillNo,
            /// The cargo, with personal fields sealed; none if it was cancelled.
            cargo: Option<Announcement>,
            /// The entry of its first version.
            replaces: Option<EntryNo>,
        },
    }

    Movement {
        /// A container arrived or was rebooked on another vessel call, or its routing was updated.
        140 => Moved as { if arrived.is_some() { "arrived" } else { "routing_changed" } }
            about [inspection, equipment] shows Whole
        {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The new terminal and ready time, if changed.
            amendment: Amendment,
            /// The update to its direction, vessel calls, ports and bills.
            routing: Option<Arc<Routing>>,
            /// The mode of arrival, if this is an arrival.
            arrived: Option<ArrivalMode>,
            /// The gross mass in grams, from a plan or report that is not itself stored. Later manifests are compared
            /// with this mass.
            planned_mass_g: Option<u64>,
            /// Whether the container is released and remains so.
            released: bool,
        },
        /// An officer issued a permit to move.
        141 => MovePermitted as "move_permitted" about [inspection, equipment] erasable [reason] shows PublicFields {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The destination.
            destination: TerminalId,
            /// The allowed transit time, in milliseconds.
            within_ms: u64,
            /// Whether the permit also covers the return trip.
            returns: bool,
            /// The stated reason.
            reason: String,
        },
        /// An officer cancelled a permit to move.
        142 => PermitCancelled as "permit_cancelled"
            about [inspection, equipment] erasable [reason] shows PublicFields
        {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The stated reason.
            reason: String,
        },
        /// A container left its terminal under a permit to move.
        143 => MoveStarted as "move_started" about [inspection, equipment] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The gate; may be empty.
            gate: String,
        },
        /// A gate reported who collected a container. The entry for the exit follows, unless the exit was already
        /// reported.
        144 => Collected as "collected" about [inspection, equipment] personal [collector] shows PublicFields {
            /// The inspection, open or just closed. `None` if the container has no inspection at the gate's terminal.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// The collector, with personal fields sealed.
            collector: Arc<Collector>,
        },
        /// An officer ordered a nuclear quadrupole resonance (NQR) check, or reported the result for one package.
        152 => NqrReported as "nqr_reported" about [inspection, equipment] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The order or the result.
            status: NqrStatus,
        },
        /// An officer measured the container's air.
        200 => AirMeasured as "air_measured" about [inspection, equipment] shows Withheld {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The measurement.
            check: Arc<AirCheck>,
        },
        /// A visit ended without a reported departure.
        145 => VisitClosed as "visit_closed" about [inspection, equipment] erasable [closure] shows PublicFields {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The reason for closing the visit.
            closure: Closure,
            /// Whether the container was cleared to leave, and so counts as departed.
            cleared: bool,
        },
        /// An officer retracted an exit that was recorded by mistake. The entries that open a new visit follow.
        246 => ExitRetracted as "exit_retracted" about [inspection, equipment] erasable [reason] shows Whole {
            /// The inspection that the exit ended. It stays closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The stated reason.
            reason: String,
        },
        /// The visit after a retracted exit took over the earlier visit's selection. This releases nothing.
        247 => SelectionCarriedOver as "selection_carried_over" about [inspection, equipment] shows Withheld {
            /// The new inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The inspection that the exit ended.
            earlier: InspectionNo,
            /// The earlier grounds and draw, and the controls that are still due.
            selection: Arc<Selection>,
            /// The watch-list hits that were dismissed.
            dismissed: Vec<Digest>,
            /// Whether a lane or an officer decided the earlier release, so that its controls are complete.
            checked: bool,
        },
    }

    Stop {
        /// An agency placed a hold on a container or a bill. An entry follows for each open inspection that it stops.
        146 => StopPlaced as "agency_hold_placed" about [key] personal [note] shows Withheld {
            /// Its target and agency.
            key: StopKey,
            /// The commitment to the reason.
            note: Digest,
        },
        /// A member of an agency requested that its hold be lifted.
        147 => StopLiftRequested as "agency_hold_lift_requested" about [key] erasable [reason] shows Withheld {
            /// Its target and agency.
            key: StopKey,
            /// The stated reason.
            reason: String,
            /// When the request expires.
            ends: Timestamp,
        },
        /// A second person agreed, and the hold was lifted.
        148 => StopLifted as "agency_hold_lifted" about [key] erasable [reason] shows Withheld {
            /// Its target and agency.
            key: StopKey,
            /// The requester.
            first: Principal,
            /// The second person's reason.
            reason: String,
        },
        /// An agency's hold stops a container.
        149 => StopApplied as "agency_hold_applied" about [inspection, equipment] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The agency's hold.
            stop: Arc<Stop>,
        },
        /// An agency's hold no longer stops a container.
        150 => StopRemoved as "agency_hold_removed" about [inspection, equipment] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Its target and agency.
            key: StopKey,
            /// Whether this releases the container, because nothing else blocks its release.
            released: bool,
        },
        /// A container was stopped because of a find or seizure in another container on the same bill of lading.
        151 => RelatedFindNoted as "related_find" about [inspection, equipment] shows Clearance {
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
        22 => Profiled as "profiled" about [inspection] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The evidence derived from the manifest.
            evidence: Evidence,
            /// Whether the container is now queued for a lane.
            queued: bool,
        },
        /// A container became due and was queued for a lane.
        23 => Enqueued as "enqueued" about [inspection] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
        },
        /// A container was called up: told to drive to a lane.
        24 => Assigned as "assigned" about [inspection, lane] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The lane.
            lane: LaneId,
            /// Whether the lane claimed a container that arrived without a call-up.
            claimed: bool,
        },
        /// Scanning started.
        25 => PassStarted as "pass_started" about [inspection, lane] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The lane.
            lane: LaneId,
            /// The attempt number.
            pass: PassNo,
        },
        /// Evidence of a pass was recorded.
        26 => EvidenceRecorded as "evidence_recorded" about [inspection] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The pass.
            pass: PassNo,
            /// The new evidence.
            evidence: Vec<Evidence>,
            /// Identifies the image and counts, so that later copies are found.
            fingerprints: PassFingerprints,
            /// Whether all sources have now finished reporting.
            completes_pass: bool,
        },
        /// A call-up or pass was aborted.
        27 => Aborted as "aborted" about [inspection, lane] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The lane.
            lane: LaneId,
            /// The cause of the abort.
            cause: AbortCause,
        },
        /// A rescan was granted before the conclusion.
        70 => SecondLookGranted as "second_look_granted" about [inspection, equipment] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The modality to rescan with.
            with: Modality,
            /// The verdict that the first scan alone would have produced.
            verdict: Verdict,
            /// The deadline for the rescan.
            ends: Timestamp,
        },
        /// The engine committed its verdict on an inspection.
        28 => Concluded as "concluded" about [inspection, equipment] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The digest of the policy used.
            policy: Digest,
            /// The evidence used, as indices into the inspection's evidence.
            evidence: Vec<u32>,
            /// The verdict.
            verdict: Verdict,
        },
        /// A container was scanned on an observe-only lane. The verdict is a proposal, which neither releases nor holds
        /// the container.
        95 => Observed as "observed" about [inspection, equipment] shows PublicFields {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The digest of the policy used.
            policy: Digest,
            /// The evidence used, as indices into the inspection's evidence.
            evidence: Vec<u32>,
            /// The proposed verdict.
            verdict: Verdict,
        },
        /// Evidence arrived after the conclusion. A released container that is still in the port goes back under
        /// review.
        29 => EvidenceAfterConclusion as "evidence_after_conclusion" about [inspection] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The late evidence.
            evidence: Vec<Evidence>,
            /// Whether the evidence put the container back under review.
            reopened: bool,
        },
    }

    Scanner {
        /// An installed scanner was registered or changed.
        153 => ScannerDefined as "scanner_defined" about [] shows Whole {
            /// The scanner's configuration.
            spec: ScannerSpec,
        },
        /// An installed scanner was registered or changed, together with its lane and sensors.
        201 => ScannerInstalled as "scanner_installed" about [lane] shows Whole {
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
        154 => ScannerRemoved as "scanner_removed" about [] shows Whole {
            /// The scanner.
            scanner: DeviceId,
        },
        /// A scanner's record was stored for one of its containers, and waits for its lane to interpret it.
        215 => RecordReceived as "record_received" about [inspection, equipment] personal [scan] shows Withheld {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The record, whose files are not decoded yet.
            scan: Arc<Scan>,
            /// All container numbers of the record, in order.
            numbers: Vec<EquipmentId>,
            /// The ids of nearby records on the lane that share a licence plate with this record.
            same_plate: Vec<Digest>,
        },
        /// A scan was recorded, revised, or analysed again against new documents.
        155 => ScanRecorded as "scan_recorded" about [inspection, equipment] personal [scan] shows Clearance {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The record.
            scan: Arc<Scan>,
            /// The evidence derived from the scan's files.
            analysis: Analysis,
            /// The scan's verdict and its effect on the inspection.
            result: ScanResult,
        },
        /// A lane aligned its devices' records with its trucks.
        123 => RecordsAligned as "records_aligned" about [lane] shows Withheld {
            /// The lane.
            lane: LaneId,
            /// What has changed since its previous alignment.
            alignment: Arc<LaneAlignment>,
        },
        /// A scan turned out to show another container.
        156 => ScanDetached as "scan_detached" about [inspection, equipment] shows Clearance {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The id of the scan.
            scan: Digest,
            /// The new stage, or `None` if the visit has ended.
            stage: Option<Stage>,
            /// Whether this revokes the container's clearance.
            revokes: bool,
        },
    }

    LaneWork {
        /// The scheduler recommended a lane that does not use call-ups, or withdrew that advice.
        202 => LaneAdvised as "lane_advised" about [inspection, equipment, lane] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The advised lane, or `None` to withdraw the advice.
            lane: Option<LaneId>,
        },
        /// The leader published, moved or withdrew a container's call-up window.
        213 => CallUpWindowSet as "call_up_window_set" about [inspection, equipment] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The window, or `None` to withdraw it.
            window: Option<CallUpWindow>,
        },
        /// An officer, or the cluster after a change of the load, ordered a rescan for an already concluded inspection.
        203 => RescanOrdered as "rescan_ordered" about [inspection, equipment] erasable [reason] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The officer's reason.
            reason: String,
        },
        /// Late records or an ordered rescan completed the evidence of an already concluded inspection.
        204 => EvidenceCompleted as "evidence_completed" about [inspection, equipment] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The policy that judged the evidence.
            policy: Digest,
            /// The completed evidence set, as indices into the inspection's evidence.
            evidence: Vec<u32>,
            /// The verdict on that set.
            verdict: Verdict,
            /// Whether this releases the container, because nothing else blocks its release.
            released: bool,
        },
        /// A released container was seen on a lane and waits for that lane's devices, or they have now all measured it.
        128 => ChecksChanged as "checks_changed" about [inspection, equipment] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Whether the container is released, as opposed to waiting.
            released: bool,
        },
    }

    Ruling {
        /// An officer ruled on a case.
        30 => Adjudicated as "adjudicated" about [inspection, equipment] erasable [reason] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The ruling.
            ruling: Ruling,
            /// The stated reason.
            reason: String,
        },
        /// An officer reserved a case. Ending a reservation is recorded as a reservation that expires immediately.
        36 => Reserved as "reserved" about [inspection, equipment] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// When the reservation expires.
            ends: Timestamp,
        },
        /// The first of two officers has ruled. The ruling is hidden from the second.
        37 => RulingSealed as "ruling_sealed" about [inspection, equipment] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Salted hash of the ruling.
            seal: Digest,
            /// When the sealed ruling expires.
            ends: Timestamp,
        },
        /// The second officer disagreed with the first, so a third officer decides.
        38 => RulingsDiffer as "rulings_differ" about [inspection, equipment] erasable [first, reason] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The first officer's ruling.
            first: FirstRuling,
            /// The second officer's ruling.
            ruling: Ruling,
            /// The second officer's reason.
            reason: String,
            /// When both rulings expire.
            ends: Timestamp,
        },
        /// A ruling that needs four-eyes approval took effect: with two officers, or in an emergency with one.
        39 => Ruled as "ruled" about [inspection, equipment] erasable [first, reason] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The ruling.
            ruling: Ruling,
            /// The stated reason.
            reason: String,
            /// The first officer's ruling, or `None` if one officer ruled alone.
            first: Option<FirstRuling>,
        },
        /// A seized container may leave the port.
        77 => RemovalAuthorized as "removal_authorized" about [inspection, equipment] erasable [reason] shows Whole {
            /// Its inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The order that authorises the removal.
            reason: String,
        },
    }

    Alarm {
        /// A drift chart reached its limit. This entry follows the conclusion that raised the alarm, and has the same
        /// command number.
        50 => DriftAlarmed as "drift_alarmed" about [alarm] shows Whole {
            /// The chart and its observations.
            alarm: DriftAlarm,
        },
        /// A drift chart was reset, which clears its alarm.
        51 => ChartReset as "chart_reset" about [lane] shows Whole {
            /// The chart.
            chart: ChartKey,
            /// The device's lane, if the chart monitors a device.
            lane: Option<LaneId>,
            /// The result of the investigation.
            reason: String,
        },
        /// An alarm was raised for a condition that cannot be derived from the log.
        52 => AlarmRaised as "alarm_raised" about [alarm] shows { Disclosure::of_alarm(alarm) } {
            /// The alarm.
            alarm: AlarmKey,
            /// A human-readable description.
            detail & facts: String,
        },
        /// The cause of an alarm is gone.
        53 => AlarmCleared as "alarm_cleared" about [alarm] shows Whole {
            /// The alarm.
            alarm: AlarmKey,
        },
        /// An alarm was acknowledged.
        54 => AlarmAcknowledged as "alarm_acknowledged"
            about [alarm] erasable [reason] shows { Disclosure::of_alarm(alarm) }
        {
            /// The alarm.
            alarm: AlarmKey,
            /// The result of the investigation.
            reason: String,
        },
        /// An alarm was shelved: it is hidden until a given time.
        55 => AlarmShelved as "alarm_shelved" about [alarm] erasable [reason] shows { Disclosure::of_alarm(alarm) } {
            /// The alarm.
            alarm: AlarmKey,
            /// When the alarm becomes visible again.
            until: Timestamp,
            /// The stated reason.
            reason: String,
        },
        /// The e-mail settings were changed.
        124 => MailConfigured as "mail_configured" about [] personal [settings] shows Withheld {
            /// The commitment to the settings, or `None` to turn e-mail off.
            settings: Option<Digest>,
            /// The id of each address in the settings.
            recipients: Vec<u64>,
        },
        /// The mail server accepted messages about urgent alarms.
        125 => MailSent as "mail_sent" about [] shows Withheld {
            /// The ids of the recipients.
            recipients: Vec<u64>,
            /// Their new cursor: the number of alarms of each kind since e-mail was turned on.
            totals: Vec<(String, u64)>,
        },
    }

    Retention {
        /// The retention rules for raw readings were set.
        60 => RetentionSet as "retention_set" about [] shows Whole {
            /// The complete new set of rules.
            rules: Retention,
            /// The stated reason.
            reason: String,
        },
        /// The raw readings of closed inspections were deleted from the nodes' disks.
        61 => ReadingsDeleted as "readings_deleted" about [inspections] shows Whole {
            /// The final outcome of those inspections.
            fate: Fate,
            /// The rule that triggered the deletion.
            rule: DeletionRule,
            /// Readings are now deleted for all inspections with this `fate` that closed before this entry.
            until: EntryNo,
            /// The affected inspections.
            inspections: Vec<InspectionNo>,
            /// Whether the readings are in the port's archive, from which they are restored on demand.
            archived: bool,
        },
        /// The number of copies of raw readings was set.
        78 => CopiesSet as "copies_set" about [] shows Whole {
            /// The number of nodes that store each reading.
            copies: u8,
            /// The stated reason.
            reason: String,
        },
    }

    Access {
        /// A role was granted.
        63 => RoleGranted as "role_granted" about [] shows Whole {
            /// The grantee, role and scope.
            grant: Grant,
            /// The stated reason.
            reason: String,
        },
        /// A role was revoked.
        64 => RoleRevoked as "role_revoked" about [] shows Whole {
            /// The grantee, role and scope. Without a terminal, the role is revoked everywhere.
            grant: Grant,
            /// The stated reason.
            reason: String,
        },
        /// A single-use login link was created.
        65 => LoginLinkMade as "login_link_made" about [] shows Whole {
            /// Digest of the link's secret.
            link: Digest,
            /// The person.
            name: Name,
            /// When the link expires.
            ends: Timestamp,
            /// The stated reason.
            reason: String,
        },
        /// A person logged in.
        66 => SessionBegan as "session_began" about [] shows Whole {
            /// Digest of the session's secret.
            session: Digest,
            /// The person.
            name: Name,
            /// The login link used, or `None` for other logins, such as through the port's identity provider.
            link: Option<Digest>,
            /// When the session expires, regardless of activity.
            ends: Timestamp,
            /// The idle timeout, in milliseconds.
            idle_ms: u64,
        },
        /// A session was used. Not every use is logged.
        67 => SessionUsed as "session_used" about [] shows Whole {
            /// Digest of its secret.
            session: Digest,
        },
        /// A person was logged out.
        68 => SessionsEnded as "sessions_ended" about [] shows Whole {
            /// The person.
            name: Name,
            /// The session to end, or `None` for all of the person's sessions.
            session: Option<Digest>,
            /// The stated reason.
            reason: String,
        },
        /// A local account was changed or used.
        220 => UserChanged as "user_changed" about [] personal [change] shows Whole {
            /// Its owner.
            name: Name,
            /// The change.
            change: UserChange,
        },
        /// An account at the identity provider was bound to a person, or unbound.
        76 => AccountBound as "account_bound" about [] shows Whole {
            /// The person.
            name: Name,
            /// The account's id; none if it was unbound.
            account: Option<Digest>,
            /// The stated reason.
            reason: String,
        },
    }

    Job {
        /// A job was requested, cancelled or reported on, or the backup schedule changed.
        235 => JobChanged as "job_changed" about [] personal [change] shows Withheld {
            /// The change.
            change: JobChange,
        },
    }
    Drill {
        /// A fault-injection drill began.
        71 => DrillBegan as "drill_began" about [] shows Whole {
            /// The drill's name.
            name: String,
            /// The text of the drill's plan file.
            plan: String,
            /// The drill's deadline.
            ends: Timestamp,
            /// The approver, if any.
            approved_by: Option<Principal>,
        },
        /// A drill ended.
        72 => DrillEnded as "drill_ended" about [] shows Whole {
            /// The drill's name.
            name: String,
            /// The result.
            verdict: DrillVerdict,
            /// A human-readable explanation of the result.
            reason: String,
        },
        /// A probe write of a drill, which checks that acknowledged writes survive.
        73 => DrillMarked as "drill_marked" about [] shows Whole {
            /// Its number within the drill.
            mark: u64,
        },
        /// A person approved a single run of a drill, to be started by someone else.
        74 => DrillApproved as "drill_approved" about [] shows Whole {
            /// The drill's name.
            name: String,
            /// The digest of the approved plan.
            plan: Digest,
            /// When the approval expires.
            ends: Timestamp,
        },
        /// The approval rule for drills was set.
        75 => DrillRulesSet as "drill_rules_set" about [] shows Whole {
            /// Whether drills need a second person's approval.
            second_person: bool,
            /// The stated reason.
            reason: String,
        },
    }

    LogKey {
        /// A new checkpoint signing key was published.
        132 => LogKeySet as "log_key_set" about [] personal [secret] shows Whole {
            /// The Ed25519 public key.
            public: [u8; 32],
            /// The commitment to the record that has the secret key.
            secret: Digest,
            /// The previous key's signature over the new key.
            endorsement: Option<[u8; 64]>,
        },
        /// The checkpoint signing key was marked for replacement.
        133 => LogKeyRetired as "log_key_retired" about [] shows Whole {
            /// Whether the key was lost, in which case it does not have to sign its successor.
            lost: bool,
            /// The stated reason.
            reason: String,
        },
    }

    Targeting {
        /// A container's controls (document check, scan or examination) were determined or updated, either
        /// automatically or by an officer's referral.
        80 => Selected as "selected"
            about [inspection, equipment] personal [selection, hold] erasable [reason] shows PublicFields
        {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The new selection.
            selection: Arc<Selection>,
            /// The controls that this event requires.
            added: Controls,
            /// The new stage.
            stage: Stage,
            /// A hold that was placed before the container was announced.
            hold: Option<Arc<Hold>>,
            /// The reason of an officer's referral; otherwise empty.
            reason: String,
        },
        /// A targeting rule was added.
        81 => RuleAdded as "rule_added" about [] personal [spec] shows Withheld {
            /// Its number.
            rule: RuleNo,
            /// The rule.
            spec: Arc<RuleSpec>,
        },
        /// A targeting rule was retired.
        82 => RuleRetired as "rule_retired" about [] erasable [reason] shows Withheld {
            /// The rule.
            rule: RuleNo,
            /// The stated reason.
            reason: String,
        },
        /// A version of a watch list was imported.
        83 => ListImported as "list_imported" about [] personal [list] shows Withheld {
            /// The version.
            list: ListVersion,
        },
        /// A watch list was removed.
        84 => ListRemoved as "list_removed" about [] erasable [reason] shows Withheld {
            /// The list.
            name: ListName,
            /// The stated reason.
            reason: String,
        },
        /// A list ordered scans. Each container's selection refers to this entry.
        115 => ScansOrdered as "scans_ordered" about [] shows Withheld {
            /// The containers.
            containers: Vec<EquipmentId>,
        },
        /// A container was put on hold.
        85 => HoldPlaced as "hold_placed"
            about [inspection, equipment] personal [note]
            shows { if inspection.is_some() { PublicFields } else { Withheld } }
        {
            /// Its inspection; none if it is not announced.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// The commitment to the officer's note.
            note: Digest,
        },
        /// An officer requested an action that needs four-eyes approval.
        86 => ApprovalRequested as "approval_requested" about [inspection, equipment] erasable [reason] shows Withheld {
            /// The inspection; none if the container is not announced.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// The action.
            action: Action,
            /// The stated reason.
            reason: String,
            /// When the request expires.
            ends: Timestamp,
        },
        /// A second officer approved an action, and it was carried out.
        87 => Approved as "approved" about [inspection, equipment] erasable [reason] shows Clearance {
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
            /// The inspection's new stage, if changed.
            stage: Option<Stage>,
        },
        /// An officer proposed, confirmed or ended a scan waiver.
        205 => ScanWaiverChanged as "scan_waiver_changed" about [] erasable [reason] shows Withheld {
            /// The action.
            change: WaiverChange,
            /// The officer's reason.
            reason: String,
        },
        /// A waiver released a container that waited only for its scan.
        206 => ScanWaived as "scan_waived" about [inspection, equipment] erasable [waived] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The waiver, and the checks that it replaced.
            waived: Arc<WaivedScan>,
        },
        /// A container that a waiver had released needs its scan again.
        207 => ScanWaiverRevoked as "scan_waiver_revoked" about [inspection, equipment] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The waiver.
            waiver: EntryNo,
            /// The inspection's new stage.
            stage: Stage,
        },
        /// The key used to select containers at random was published.
        90 => DrawKeySet as "draw_key_set" about [] personal [secret] shows Withheld {
            /// The public key.
            public: PublicKey,
            /// The commitment to the record that has the secret key.
            secret: Digest,
        },
    }

    Examination {
        /// An examination was recorded or corrected.
        88 => ExaminationRecorded as "examination_recorded"
            about [inspection, equipment] personal [examination] erasable [correction] shows Clearance
        {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The result.
            examination: Examination,
            /// The reason for replacing the previous record, if this is a correction.
            correction: Option<String>,
            /// Whether the previous record had a find, or `None` if this is the first record.
            found_before: Option<bool>,
            /// The rules whose statistics include this examination.
            rules: Vec<RuleNo>,
        },
        /// A photo was attached to an examination.
        89 => PhotoAdded as "photo_added" about [inspection, equipment] personal [photo] shows Withheld {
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
        110 => NoteAdded as "note_added" about [inspection, equipment] personal [text] shows Withheld {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The commitment to the text.
            text: Option<Digest>,
            /// The image location that the note refers to.
            mark: Option<ImageMark>,
        },
        /// The author of a note retracted it.
        111 => NoteRetracted as "note_retracted" about [inspection, equipment] shows Withheld {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The entry that added the note.
            note: EntryNo,
        },
        /// A senior officer reassigned a case.
        112 => Reassigned as "reassigned" about [inspection, equipment] shows Withheld {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The new assignee, or `None` if the case returns to the queue.
            to: Option<Principal>,
            /// When the reservation expires.
            ends: Timestamp,
        },
        /// A request for four-eyes approval was rejected, or retracted by its author.
        186 => RequestRejected as "request_rejected" about [inspection, equipment] erasable [reason] shows Withheld {
            /// The inspection concerned, if any.
            inspection: Option<InspectionNo>,
            /// The container concerned, if any.
            equipment: Option<EquipmentId>,
            /// The request.
            request: RequestKey,
            /// The requester.
            first: Principal,
            /// The reason for the rejection.
            reason: String,
        },
        /// The radiation safety instruction was set.
        113 => SafetyInstructionSet as "safety_instruction_set" about [] shows Withheld {
            /// The instruction.
            text: String,
        },
        /// It was set whether the office receives manifests.
        117 => ManifestsSet as "manifests_set" about [] shows Withheld {
            /// If false, containers do not wait for their goods.
            received: bool,
        },
        /// The office's name was set.
        118 => OfficeNamed as "office_named" about [] shows Withheld {
            /// The name.
            name: String,
        },
    }

    ImageReview {
        /// An image needs an analyst's verdict. This entry's number identifies the review.
        180 => ImageReviewOpened as "image_review_opened" about [inspection, equipment] shows Clearance {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The images to review and the reason.
            task: Arc<ReviewTask>,
            /// Whether this revokes the container's release.
            revokes: bool,
        },
        /// An analyst went on duty, or now serves other terminals.
        181 => DutyStarted as "duty_started" about [] shows Withheld {
            /// The analyst.
            analyst: Principal,
            /// The terminals; empty for all.
            terminals: Vec<TerminalId>,
        },
        /// An analyst went off duty.
        182 => DutyEnded as "duty_ended" about [] shows Withheld {
            /// The analyst.
            analyst: Principal,
            /// The reason for going off duty.
            cause: DutyEnd,
            /// The reviews that were unassigned, starting with the review in progress.
            returned: Vec<EntryNo>,
        },
        /// A review was assigned to an analyst. The case does not reveal the analyst's name.
        183 => ImageAllocated as "image_allocated" about [] shows Withheld {
            /// The review.
            review: EntryNo,
            /// The analyst.
            analyst: Principal,
        },
        /// A person submitted a verdict on an image. This alone changes neither the stage nor the release gate.
        184 => ImageRead as "image_read" about [inspection, equipment] personal [reading] shows Withheld {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The review.
            review: EntryNo,
            /// The submitted verdict and its details.
            reading: ImageReading,
            /// The random number that determined whether a second analyst must review the image.
            lot: u32,
        },
        /// A review ended.
        185 => ImageReviewSettled as "image_review_settled" about [inspection, equipment] shows Clearance {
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
        91 => PersonalDataErased as "personal_data_erased" about [] shows Withheld {
            /// The records.
            records: Vec<Record>,
            /// The stated reason; empty if the retention period expired.
            reason: String,
        },
        /// A legal hold on the personal data of an inspection began or ended.
        92 => LegalHoldSet as "legal_hold_set" about [] erasable [reason] shows Withheld {
            /// The inspection.
            inspection: InspectionNo,
            /// Whether the data is protected from now on.
            held: bool,
            /// The stated reason.
            reason: String,
        },
        /// The retention periods of personal data were set.
        93 => PrivacyRetentionSet as "privacy_retention_set" about [] shows Withheld {
            /// The periods.
            retention: PrivacyRetention,
            /// The stated reason.
            reason: String,
        },
    }

    Sharing {
        /// A shared watch list or a sharing partner was changed.
        126 => SharingChanged as "sharing_changed" about [] personal [change] shows Withheld {
            /// The change.
            change: sharing::Change,
        },
        /// A partner queried a shared watch list.
        127 => ShareQueried as "share_queried" about [] shows Withheld {
            /// The shared list.
            share: ListName,
            /// The partner.
            grantee: Principal,
            /// The number of identifiers queried.
            identifiers: u32,
        },
    }

    Pilot {
        /// The result of the port's existing screening process was recorded for a visit, open or ended. It affects no
        /// decision.
        240 => ReferenceResultRecorded as "reference_result_recorded" about [inspection, equipment] shows Withheld {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// `None` retracts the earlier result.
            outcome: Option<ReferenceOutcome>,
        },
        /// A container that was scanned on an observe-only lane came under review, because the lane started to enforce
        /// its verdicts or was removed.
        241 => ObservationEnded as "observation_ended" about [inspection, equipment] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
        },
    }

    Rollout {
        /// A lane became observe-only, or enforcing.
        94 => LaneModeSet as "lane_mode_set" about [lane] shows Whole {
            /// The lane.
            lane: LaneId,
            /// If true, the lane records and recommends but sends no barrier orders.
            observe_only: bool,
            /// The stated reason.
            reason: String,
        },
        /// A policy became a candidate, or got another evaluation.
        96 => PolicyProposed as "policy_proposed" about [] shows Withheld {
            /// The policy.
            policy: Arc<Policy>,
            /// Its evaluation, if any.
            evaluation: Option<Evaluation>,
        },
        /// A person approved a candidate.
        97 => PolicyApproved as "policy_approved" about [] shows Withheld {
            /// Its digest.
            policy: Digest,
            /// The approver's description of the checks made.
            reason: String,
        },
        /// A trial of a candidate policy began. In a shadow run its verdicts are only compared with the active
        /// policy's. In a canary run it decides some of the containers.
        98 => RolloutStarted as "rollout_started" about [] shows Withheld {
            /// Its digest.
            policy: Digest,
            /// The canary settings, or `None` for a shadow run.
            canary: Option<Canary>,
            /// The stated reason; may be empty.
            reason: String,
        },
        /// A person ended the run, or the ledger ended a canary that assessed no containers.
        99 => RolloutStopped as "rollout_stopped" about [] shows Withheld {
            /// The candidate.
            policy: Digest,
            /// The stated reason.
            reason: String,
        },
        /// The shadow policy judged containers that were already concluded.
        100 => ShadowCompared as "shadow_compared" about [] shows Withheld {
            /// The candidate.
            policy: Digest,
            /// The comparisons, in conclusion order.
            comparisons: Vec<Comparison>,
        },
        /// The canary judged a container that is about to be concluded.
        101 => CanaryAssessed as "canary_assessed" about [comparison] shows Withheld {
            /// The entry that started the run.
            run: EntryNo,
            /// The candidate.
            policy: Digest,
            /// The evidence that differs under the candidate's models.
            evidence: Vec<Evidence>,
            /// The container, and its tiers under both policies.
            comparison: Comparison,
        },
        /// The canary was stopped, because the fraction of containers that it held left the allowed range. This entry
        /// follows the triggering assessment, and has the same command number.
        102 => CanaryRolledBack as "canary_rolled_back" about [] shows Withheld {
            /// The candidate.
            policy: Digest,
            /// The bound that was crossed.
            side: Side,
            /// The number of containers that the canary held.
            held: u64,
            /// The number of containers that the canary assessed.
            containers: u64,
        },
        /// A shadow candidate's hold rates were compared between groups of containers.
        138 => FairnessChecked as "fairness_checked" about [] shows Withheld {
            /// The candidate.
            policy: Digest,
            /// The result.
            check: FairnessCheck,
        },
        /// The requirements for activating a policy were set.
        103 => RolloutRequirementsSet as "rollout_requirements_set" about [] shows Withheld {
            /// The complete new set of requirements.
            requirements: Requirements,
            /// The stated reason.
            reason: String,
        },
    }

    Reconciliation {
        /// A report that changes no declaration was stored.
        157 => Reported as "reported" about [inspection, equipment] personal [report] shows Clearance {
            /// Its visit, open or ended; none for a move outside any visit.
            inspection: Option<InspectionNo>,
            /// The container.
            equipment: EquipmentId,
            /// The report.
            report: Arc<Report>,
            /// Whether the container must be scored and selected again before it may leave.
            selects_again: bool,
        },
        /// A standing permit, which allows moves from one terminal to another, was issued or cancelled.
        158 => StandingPermitSet as "standing_permit_set" about [] shows PublicFields {
            /// The terminal of origin.
            from: TerminalId,
            /// The destination.
            to: TerminalId,
            /// The transit time in milliseconds; none if it was cancelled.
            within_ms: Option<u64>,
            /// The stated reason.
            reason: String,
        },
        /// An officer requested the withdrawal of a find or a watch list.
        159 => WithdrawalRequested as "withdrawal_requested" about [] erasable [reason] shows Withheld {
            /// The find or watch list.
            cause: Cause,
            /// The stated reason.
            reason: String,
            /// When the request expires.
            ends: Timestamp,
        },
        /// A second officer approved the withdrawal. A withdrawn watch list is also removed.
        160 => CauseWithdrawn as "cause_withdrawn" about [] erasable [reason] shows Withheld {
            /// The find or watch list.
            cause: Cause,
            /// The first officer.
            first: Principal,
            /// The second officer's reason.
            reason: String,
        },
        /// A withdrawn find or watch list no longer stops a container.
        161 => CauseRemoved as "cause_removed" about [inspection, equipment] shows Clearance {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// The find or watch list.
            cause: Cause,
            /// The remaining controls, or `None` if unchanged.
            controls: Option<Controls>,
            /// Its new stage, if that changes.
            stage: Option<Stage>,
        },
        /// A terminal's gateway has sent the statuses of its containers.
        162 => DeliveryConfirmed as "delivery_confirmed" about [] shows Whole {
            /// The terminal.
            terminal: TerminalId,
            /// The number of log entries that the statuses reflect, or `None` if the gateway was retired.
            log_size: Option<u64>,
        },
    }

    Recovery {
        /// A cluster froze all container releases, because it was restored from a backup or has met its successor.
        163 => RecoveryStarted as "recovery_started" about [] shows Whole {
            /// The cluster that was backed up.
            former: ClusterId,
            /// The number of restored entries, or 0 if this cluster is `former` and has met its successor.
            size: u64,
            /// The time after which changes may be missing.
            until: Timestamp,
        },
        /// A report listed state of the former cluster, such as holds, that the restore may have lost.
        164 => RecoveryReported as "recovery_reported" about [] shows Withheld {
            /// The lost items that were not already listed.
            lost: Vec<Lost>,
            /// The terminal that has now reported all of its lost items, if any.
            completes: Option<TerminalId>,
        },
        /// A scanner's records from before the restore are all delivered and interpreted.
        243 => ScannerCaughtUp as "scanner_caught_up" about [] shows Withheld {
            /// The scanner.
            scanner: DeviceId,
        },
        /// An officer confirmed that releases may resume.
        165 => RecoveryConfirmed as "recovery_confirmed" about [] shows Withheld {
            /// The officer's description of the checks made.
            reason: String,
            /// The numbers of the lost items that were still unresolved, in ascending order.
            accepted: Vec<u16>,
            /// The first officer to confirm. Set only on the second confirmation, which ends the freeze.
            first: Option<Principal>,
        },
        /// The release freeze now blocks a released or observed container.
        166 => ReleaseSuspended as "release_suspended" about [inspection, equipment] shows Whole {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
        },
        /// The freeze has ended for a released or observed container.
        167 => ReleaseResumed as { if *observed { "observed" } else { "release_resumed" } }
            about [inspection, equipment] shows Whole
        {
            /// The inspection.
            inspection: InspectionNo,
            /// The container.
            equipment: EquipmentId,
            /// Whether the container is only observed, rather than released.
            observed: bool,
        },
    }

    Webhook {
        /// A webhook was added, changed or removed.
        120 => WebhookChanged as "webhook_changed" about [] personal [change] shows Withheld {
            /// Its name.
            name: WebhookName,
            /// The change.
            change: WebhookChange,
        },
        /// The cursors of webhooks were committed. No webhook delivers this event.
        121 => WebhooksAdvanced as "webhooks_advanced" about [] shows Withheld {
            /// The cursors that advanced.
            cursors: Vec<(WebhookName, EntryNo)>,
        },
    }
}
