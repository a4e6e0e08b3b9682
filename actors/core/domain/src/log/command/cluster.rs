//! Commands that the cluster issues internally.
//!
//! A *commitment* is a salted hash. The log holds it in place of the content, which is in the erasable personal data
//! store.

use std::sync::Arc;

use crate::auth::webhook::Progress;
use crate::base::codec::canonical;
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

/// An internal cluster command. Guarded by compare-and-set against the state that the proposer observed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterCommand {
    /// Founds (bootstraps) a new cluster. This is its first command.
    Found {
        /// The cluster id.
        cluster: ClusterId,
        /// The initial policy.
        policy: Arc<Policy>,
    },
    /// Registers a newly started node process.
    NodeUp {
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
    NodeDown {
        /// The node.
        node: NodeId,
        /// The boot id of the process. A later process of the same node is unaffected.
        boot: BootId,
    },
    /// Places an actor on a node.
    Place {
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
    HandOver {
        /// The actor.
        key: ActorKey,
        /// The epoch of the placement being given up.
        expect: Epoch,
        /// The target node.
        node: NodeId,
        /// The target node's boot id.
        boot: BootId,
    },
    /// Activates a cluster version. Never proposed: a binary of the first release can decode this command, so it would
    /// carry on under its old rules instead of halting. See
    /// [`ExternalBody::FinishUpgrade`](super::ExternalBody::FinishUpgrade).
    ActivateVersion {
        /// The version.
        version: u32,
    },
    /// Registers a member's data directory and address.
    Enrol {
        /// The node.
        node: NodeId,
        /// The identity of the node's data directory.
        incarnation: Incarnation,
        /// The node's address, as `host:port`.
        address: String,
    },
    /// The first command of a cluster restored from another cluster's backup.
    Restore {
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
    RaiseAlarm {
        /// The alarm.
        alarm: AlarmKey,
        /// A human-readable description.
        detail: String,
        /// The typed form of `detail`, from cluster version 7.
        facts: Option<Detail>,
    },
    /// Clears an alarm whose cause has gone.
    ClearAlarm {
        /// The alarm.
        alarm: AlarmKey,
    },
    /// Authorizes deleting the raw readings of closed inspections.
    DeleteReadings {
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
    SetZone {
        /// The node.
        node: NodeId,
        /// The zone name, or empty for no zone.
        zone: String,
    },
    /// Computes or updates a container's selection.
    Select {
        /// The inspection.
        inspection: InspectionNo,
        /// The inspection's version when the inputs were computed.
        expect: CommandNo,
        /// The inputs.
        inputs: SelectionInputs,
    },
    /// Publishes the key used to select containers at random.
    SetDrawKey {
        /// The public key.
        public: PublicKey,
        /// The commitment to the record that stores the secret key.
        secret: Digest,
        /// The expected current key.
        replaces: Option<PublicKey>,
    },
    /// Charges another agency's query of a shared watch list to that agency's quota, before the node responds.
    ChargeShare {
        /// The name under which the list is shared.
        share: crate::base::id::ListName,
        /// The commitment to the secret from which the node derived its key.
        secret: Digest,
        /// The number of key rotations that the node knew of. The command is refused if the key has been rotated since.
        rotations: u32,
        /// The number of identifiers in the query.
        identifiers: u32,
    },
    /// Publishes the key that signs checkpoints.
    SetLogKey {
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
    ExpirePersonalData {
        /// The records.
        records: Vec<Record>,
    },
    /// Records that the mail server accepted messages about urgent alarms.
    RecordMailSent {
        /// The ids of the recipients.
        recipients: Vec<u64>,
        /// Their new cursor: the number of alarms of each kind since e-mail was turned on.
        totals: Vec<(String, u64)>,
    },
    /// Commits the cursors of webhooks.
    AdvanceWebhooks {
        /// The progress of each webhook whose cursor has advanced.
        progress: Vec<Progress>,
    },
    /// Suspends a webhook whose receiver responded with HTTP 410.
    SuspendWebhook {
        /// The webhook name.
        name: WebhookName,
        /// The delivery run that received the response.
        run: EntryNo,
    },
    /// Records the verdicts of a shadow policy (a candidate policy that runs without effect) for the next batch of
    /// concluded containers.
    CompareShadow {
        /// The entry that started the run.
        run: EntryNo,
        /// The comparisons, in log order of their conclusions.
        comparisons: Vec<Comparison>,
    },
    /// Records the fairness check of a candidate policy.
    RecordFairness {
        /// The candidate.
        policy: Digest,
        /// The result.
        check: FairnessCheck,
    },
    /// Records the evidence that the models of the canary policy (a candidate on trial) derive from a container's
    /// readings.
    AssessCanary {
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
    ReanalyseScan {
        /// The inspection.
        inspection: InspectionNo,
        /// The id of the scan.
        scan: Digest,
        /// The new analysis.
        analysis: crate::sensing::scan::Analysis,
    },
    /// Ends a visit that was opened by a scan and never received a document.
    LapseVisit {
        /// The inspection.
        inspection: InspectionNo,
    },
    /// Marks a container's missing house bills or other input as overdue.
    ExpireWaits {
        /// The inspection.
        inspection: InspectionNo,
    },
    /// Records that a party or remark field of an inspection contains the number of a held bill.
    NoteBill {
        /// The inspection.
        inspection: InspectionNo,
        /// The bill.
        bill: crate::freight::routing::BillNo,
    },
    /// Like [`Self::Restore`], but also freezes container releases. The freeze needs cluster version 5, so the command
    /// activates that version. Replaces `Restore` from Portcullis 0.5.0.
    RestoreFrozen {
        /// The new cluster.
        cluster: ClusterId,
        /// The time of the last restored entry.
        until: crate::base::id::Timestamp,
    },
    /// Freezes the releases of a cluster that has met its successor, which is a cluster that was restored from it.
    FreezeReplaced {
        /// The time of the restore, after which holds may have gone to the successor.
        replaced_at: crate::base::id::Timestamp,
    },
    /// Carries out the plan for the lanes.
    Planning(super::PlanningStep),
    /// Allocates an image to an analyst, or takes it back.
    Allocation(super::AllocationCommand),
    /// Records a heartbeat from a scanner's gateway. Changes the replicated state, but adds no entry to the decision
    /// log.
    ScannerHeartbeat {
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

canonical!(enum ClusterCommand {
    1 => Found { cluster, policy }, 2 => NodeUp { node, boot, expect, capacity, version }, 3 => NodeDown { node, boot },
    4 => Place { key, expect, node, boot }, 5 => HandOver { key, expect, node, boot }, 6 => ActivateVersion { version },
    7 => Enrol { node, incarnation, address }, 8 => Restore { cluster, former, size, root },
    9 => RaiseAlarm { alarm, detail & facts }, 10 => ClearAlarm { alarm },
    11 => DeleteReadings { fate, rule, from, until, inspections, archived }, 12 => SetZone { node, zone },
    13 => Select { inspection, expect, inputs },
    14 => SetDrawKey { public, secret, replaces },
    24 => SetLogKey { public, secret, endorsement, replaces },
    15 => ExpirePersonalData { records },
    48 => ExpireWaits { inspection }, 83 => FreezeReplaced { replaced_at }, 90 => Planning(step),
    26 => RecordFairness { policy, check },
    20 => AdvanceWebhooks { progress }, 21 => SuspendWebhook { name, run },
    75 => RecordMailSent { recipients, totals },
    22 => ChargeShare { share, secret, rotations, identifiers },
    16 => CompareShadow { run, comparisons }, 17 => AssessCanary { run, inspection, pass, evidence },
    27 => ReanalyseScan { inspection, scan, analysis }, 28 => LapseVisit { inspection },
    29 => NoteBill { inspection, bill }, 35 => RestoreFrozen { cluster, until }, 36 => Allocation(command),
    37 => ScannerHeartbeat { scanner, valid_ms, folder_readable, delivered_until }
});

impl ClusterCommand {
    /// Creates a [`Self::RaiseAlarm`] command, shortening an overlong cause.
    pub fn raise_alarm(alarm: AlarmKey, cause: Detail) -> Self {
        let (detail, facts) = shorten_cause(cause).into_fields();
        Self::RaiseAlarm { alarm, detail, facts }
    }
}
