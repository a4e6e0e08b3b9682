//! Commands that the cluster issues internally.
//!
//! A *commitment* is a salted hash. The log holds it in place of the content, which is in the erasable personal data
//! store.

use super::table::commands;
use std::sync::Arc;

use crate::auth::webhook::Progress;
use crate::base::detail::Detail;
use crate::base::id::{
    BootId, ClusterId, CommandNo, Digest, EntryNo, Epoch, Incarnation, InspectionNo, NodeId, PassNo, WebhookName,
};
use crate::cluster::alarm::AlarmKey;
use crate::cluster::alarm_causes::shorten_cause;
use crate::cluster::placement::ActorKey;
use crate::screening::policy::Policy;
use crate::screening::privacy::Record;
use crate::screening::retention::{DeletionRule, Fate};
use crate::screening::rollout::{Comparison, FairnessCheck};
use crate::screening::selection::SelectionInputs;
use crate::screening::selection::draw::PublicKey;
use crate::sensing::evidence::Evidence;

commands! {
    /// An internal cluster command. Guarded by compare-and-set against the state that the proposer observed.
    ClusterCommand {
        /// Founds (bootstraps) a new cluster. This is its first command.
        1 => Found since V1 {
            /// The cluster id.
            cluster: ClusterId,
            /// The initial policy.
            policy: Arc<Policy>,
        },
        /// Registers a newly started node process.
        2 => NodeUp since V1 {
            /// The node.
            node: NodeId,
            /// The boot id of the new process.
            boot: BootId,
            /// The boot id that the proposer expects to replace, if any.
            expect: Option<BootId>,
            /// Relative capacity for actors.
            capacity: u32,
            /// The highest cluster version that the node supports.
            version: u32,
        },
        /// Marks a node process as down.
        3 => NodeDown since V1 {
            /// The node.
            node: NodeId,
            /// The boot id of the process. A later process of the same node is unaffected.
            boot: BootId,
        },
        /// Places an actor on a node.
        4 => Place since V1 {
            /// The actor.
            key: ActorKey,
            /// The expected current placement epoch.
            expect: Epoch,
            /// The target node.
            node: NodeId,
            /// The target node's boot id.
            boot: BootId,
        },
        /// Transfers an actor to another node. Sent by the current owner at a safe point.
        5 => HandOver since V1 {
            /// The actor.
            key: ActorKey,
            /// The epoch of the placement being given up.
            expect: Epoch,
            /// The target node.
            node: NodeId,
            /// The target node's boot id.
            boot: BootId,
        },
        /// Activates a cluster version. Never proposed: a binary of the first release can decode this command, so it
        /// would carry on under its old rules instead of halting. See
        /// [`ExternalBody::FinishUpgrade`](super::ExternalBody::FinishUpgrade).
        6 => ActivateVersion since V1 {
            /// The version.
            version: u32,
        },
        /// Registers a member's data directory and address.
        7 => Enrol since V1 {
            /// The node.
            node: NodeId,
            /// The identity of the node's data directory.
            incarnation: Incarnation,
            /// The node's address, as `host:port`.
            address: String,
        },
        /// The first command of a cluster restored from another cluster's backup.
        8 => Restore since V1 {
            /// The new cluster's id.
            cluster: ClusterId,
            /// The cluster that was backed up.
            former: ClusterId,
            /// The number of entries in the backup's decision log.
            size: u64,
            /// The Merkle root of that log.
            root: Digest,
        },
        /// Raises an alarm for a condition that the ledger cannot detect itself.
        9 => RaiseAlarm since { alarm.min_version() } {
            /// The alarm.
            alarm: AlarmKey,
            /// A human-readable description.
            detail & facts: String,
        },
        /// Clears an alarm whose cause has gone.
        10 => ClearAlarm since { alarm.min_version() } {
            /// The alarm.
            alarm: AlarmKey,
        },
        /// Authorizes deleting the raw readings of closed inspections.
        11 => DeleteReadings since V2 {
            /// The final outcome of these inspections.
            fate: Fate,
            /// The retention rule that applies.
            rule: DeletionRule,
            /// The expected deletion cursor: the entry up to which the log had already been processed.
            from: EntryNo,
            /// The new deletion cursor.
            until: EntryNo,
            /// The inspections whose readings are deleted.
            inspections: Vec<InspectionNo>,
            /// Whether the readings have been copied to the port's archive.
            archived: bool,
        },
        /// Sets a node's zone.
        12 => SetZone since V3 {
            /// The node.
            node: NodeId,
            /// The zone name, or empty for no zone.
            zone: String,
        },
        /// Computes or updates a container's selection.
        13 => Select since { if inputs.indicators.is_empty() { V3 } else { V7 } } {
            /// The inspection.
            inspection: InspectionNo,
            /// The inspection's version when the inputs were computed.
            expect: CommandNo,
            /// The inputs.
            inputs: SelectionInputs,
        },
        /// Publishes the key used to select containers at random.
        14 => SetDrawKey since V3 {
            /// The public key.
            public: PublicKey,
            /// The commitment to the record that stores the secret key.
            secret: Digest,
            /// The expected current key.
            replaces: Option<PublicKey>,
        },
        /// Charges another agency's query of a shared watch list to that agency's quota, before the node responds.
        22 => ChargeShare since V3 {
            /// The name under which the list is shared.
            share: crate::base::id::ListName,
            /// The commitment to the secret from which the node derived its key.
            secret: Digest,
            /// The number of key rotations that the node knew of. The command is refused if the key has been rotated
            /// since.
            rotations: u32,
            /// The number of identifiers in the query.
            identifiers: u32,
        },
        /// Publishes the key that signs checkpoints.
        24 => SetLogKey since V3 {
            /// The Ed25519 public key.
            public: [u8; 32],
            /// The commitment to the record that stores the secret key.
            secret: Digest,
            /// The previous key's signature over the new key.
            endorsement: Option<[u8; 64]>,
            /// The expected current key.
            replaces: Option<[u8; 32]>,
        },
        /// Erases personal data whose retention period is over.
        15 => ExpirePersonalData since V3 {
            /// The records.
            records: Vec<Record>,
        },
        /// Records that the mail server accepted messages about urgent alarms.
        75 => RecordMailSent since V7 {
            /// The ids of the recipients.
            recipients: Vec<u64>,
            /// Their new cursor: the number of alarms of each kind since e-mail was turned on.
            totals: Vec<(String, u64)>,
        },
        /// Commits the cursors of webhooks.
        20 => AdvanceWebhooks since V3 {
            /// The progress of each webhook whose cursor has advanced.
            progress: Vec<Progress>,
        },
        /// Suspends a webhook whose receiver responded with HTTP 410.
        21 => SuspendWebhook since V3 {
            /// The webhook name.
            name: WebhookName,
            /// The delivery run that received the response.
            run: EntryNo,
        },
        /// Records the verdicts of a shadow policy (a candidate policy that runs without effect) for the next batch of
        /// concluded containers.
        16 => CompareShadow since V3 {
            /// The entry that started the run.
            run: EntryNo,
            /// The comparisons, in log order of their conclusions.
            comparisons: Vec<Comparison>,
        },
        /// Records the fairness check of a candidate policy.
        26 => RecordFairness since V3 {
            /// The candidate.
            policy: Digest,
            /// The result.
            check: FairnessCheck,
        },
        /// Records the evidence that the models of the canary policy (a candidate on trial) derive from a container's
        /// readings.
        17 => AssessCanary since V3 {
            /// The entry that started the run.
            run: EntryNo,
            /// The inspection.
            inspection: InspectionNo,
            /// The completed pass.
            pass: PassNo,
            /// The evidence that differs from the recorded evidence.
            evidence: Vec<Evidence>,
        },
        /// Re-evaluates a scan against documents that arrived after it.
        27 => ReanalyseScan since V5 {
            /// The inspection.
            inspection: InspectionNo,
            /// The id of the scan.
            scan: Digest,
            /// The new analysis.
            analysis: crate::sensing::scan::Analysis,
        },
        /// Ends a visit that was opened by a scan and never received a document.
        28 => LapseVisit since V5 {
            /// The inspection.
            inspection: InspectionNo,
        },
        /// Marks a container's missing house bills or other input as overdue.
        48 => ExpireWaits since V6 {
            /// The inspection.
            inspection: InspectionNo,
        },
        /// Records that a party or remark field of an inspection contains the number of a held bill.
        29 => NoteBill since V5 {
            /// The inspection.
            inspection: InspectionNo,
            /// The bill.
            bill: crate::freight::routing::BillNo,
        },
        /// Like [`Self::Restore`], but also freezes container releases. The freeze needs cluster version 5, so the
        /// command activates that version. Replaces `Restore` from Portcullis 0.5.0.
        ///
        /// Allowed at any version, because the node that restores a backup is the new cluster's only member.
        35 => RestoreFrozen since V1 {
            /// The new cluster.
            cluster: ClusterId,
            /// The time of the last restored entry.
            until: crate::base::id::Timestamp,
        },
        /// Freezes the releases of a cluster that has met its successor, which is a cluster that was restored from it.
        83 => FreezeReplaced since V8 {
            /// The time of the restore, after which holds may have gone to the successor.
            replaced_at: crate::base::id::Timestamp,
        },
        /// Carries out the plan for the lanes.
        90 => Planning since { step.first_version() } (step: super::PlanningStep),
        /// Allocates an image to an analyst, or takes it back.
        36 => Allocation since { command.first_version() } (command: super::AllocationCommand),
        /// Records a heartbeat from a scanner's gateway. Changes the replicated state, but adds no entry to the
        /// decision log.
        37 => ScannerHeartbeat since V6 {
            /// The scanner.
            scanner: crate::base::id::DeviceId,
            /// The gateway counts as silent if no further heartbeat arrives within this time, in milliseconds.
            valid_ms: u64,
            /// Whether the gateway can read the scanner's directory.
            folder_readable: bool,
            /// The gateway has delivered every record that was in the directory at this time. `None` if unknown.
            delivered_until: Option<crate::base::id::Timestamp>,
        },
    }
}

impl ClusterCommand {
    /// Creates a [`Self::RaiseAlarm`] command, shortening an overlong cause.
    pub fn raise_alarm(alarm: AlarmKey, cause: Detail) -> Self {
        let (detail, facts) = shorten_cause(cause).into_fields();
        Self::RaiseAlarm { alarm, detail, facts }
    }
}
