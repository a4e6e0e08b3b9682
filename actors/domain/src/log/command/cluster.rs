//! Commands that the cluster issues about itself.

use std::sync::Arc;

use crate::auth::webhook::Progress;
use crate::base::codec::canonical;
use crate::base::id::{
    BootId, ClusterId, CommandNo, Digest, EntryNo, Epoch, Incarnation, InspectionNo, NodeId, PassNo, WebhookName,
};
use crate::cluster::alarm::AlarmKey;
use crate::cluster::placement::ActorKey;
use crate::screening::policy::Policy;
use crate::screening::privacy::Record;
use crate::screening::retention::{DeletionRule, Fate};
use crate::screening::rollout::{Comparison, FairnessCheck};
use crate::screening::selection::Inputs;
use crate::screening::selection::draw::PublicKey;
use crate::sensing::evidence::Evidence;

/// A command of the cluster about itself: compare-and-set on what the proposer saw.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterCommand {
    /// The first command of a cluster.
    Found {
        /// Its id.
        cluster: ClusterId,
        /// Its first policy.
        policy: Arc<Policy>,
    },
    /// A node's process came up.
    NodeUp {
        /// Which node.
        node: NodeId,
        /// Which process.
        boot: BootId,
        /// The process that the proposer replaces, if it knew one.
        expect: Option<BootId>,
        /// Relative capacity for actors.
        capacity: u32,
        /// Highest cluster version it speaks.
        version: u32,
    },
    /// A node's process is gone.
    NodeDown {
        /// Which node.
        node: NodeId,
        /// Which process: a later one is not meant.
        boot: BootId,
    },
    /// An actor gets a home.
    Place {
        /// Which actor.
        key: ActorKey,
        /// The placement that the proposer saw.
        expect: Epoch,
        /// On which node.
        node: NodeId,
        /// In which process.
        boot: BootId,
    },
    /// An owner gives its actor away at a safe point.
    HandOver {
        /// Which actor.
        key: ActorKey,
        /// The placement that is given up.
        expect: Epoch,
        /// To which node.
        node: NodeId,
        /// To which process.
        boot: BootId,
    },
    /// Another cluster version is active from here on. Nothing asks for it: the first release would read it and go on by its own
    /// rules. See [`ExternalBody::FinishUpgrade`](super::ExternalBody::FinishUpgrade).
    ActivateVersion {
        /// The version.
        version: u32,
    },
    /// A member says which data folder it has, and where it is reached.
    Enrol {
        /// Which node.
        node: NodeId,
        /// Its folder.
        incarnation: Incarnation,
        /// Where it is reached, `host:port`.
        address: String,
    },
    /// The first command of a cluster that goes on from a backup of another.
    Restore {
        /// The new cluster's id.
        cluster: ClusterId,
        /// The cluster that was backed up.
        former: ClusterId,
        /// How long its decision log was.
        size: u64,
        /// The root over it.
        root: Digest,
    },
    /// Something is abnormal that the ledger cannot see by itself.
    RaiseAlarm {
        /// About what.
        alarm: AlarmKey,
        /// What, for people.
        detail: String,
    },
    /// The cause of an alarm is gone.
    ClearAlarm {
        /// Which.
        alarm: AlarmKey,
    },
    /// Raw readings of closed inspections need not be kept any longer.
    DeleteReadings {
        /// What became of their containers.
        fate: Fate,
        /// Why.
        rule: DeletionRule,
        /// Up to which entry the proposer knew that the log had been looked through.
        from: EntryNo,
        /// Up to which entry it has been now.
        until: EntryNo,
        /// Whose.
        inspections: Vec<InspectionNo>,
        /// They are in the port's archive.
        archived: bool,
    },
    /// A node says which zone it is in.
    SetZone {
        /// The node.
        node: NodeId,
        /// Empty for none.
        zone: String,
    },
    /// Selects a container, or selects it again.
    Select {
        /// The inspection.
        inspection: InspectionNo,
        /// Its version when the inputs were computed.
        expect: CommandNo,
        /// The inputs.
        inputs: Inputs,
    },
    /// Publishes the key of the random draw.
    SetDrawKey {
        /// The public key.
        public: PublicKey,
        /// The commitment to the record that has the secret key.
        secret: Digest,
        /// The key that the proposer saw.
        replaces: Option<PublicKey>,
    },
    /// Charges a partner's query to the quota of a share, before the node responds.
    ChargeShare {
        /// The share.
        share: crate::base::id::ListName,
        /// The secret that the node uses.
        secret: Digest,
        /// The number of rotations that the node saw.
        rotations: u32,
        /// The size of the query.
        identifiers: u32,
    },
    /// Publishes the key that signs checkpoints.
    SetLogKey {
        /// The Ed25519 public key.
        public: [u8; 32],
        /// The commitment to the record that has the secret key.
        secret: Digest,
        /// The previous key's signature over it.
        endorsement: Option<[u8; 64]>,
        /// The key that the proposer saw.
        replaces: Option<[u8; 32]>,
    },
    /// Erases personal data whose retention period is over.
    ExpirePersonalData {
        /// The records.
        records: Vec<Record>,
    },
    /// Commits the cursors of webhooks.
    AdvanceWebhooks {
        /// Of those that have moved.
        progress: Vec<Progress>,
    },
    /// Suspends a webhook whose receiver has answered 410.
    SuspendWebhook {
        /// Its name.
        name: WebhookName,
        /// The run that got the response.
        run: EntryNo,
    },
    /// Records how the shadow policy judges the next concluded containers.
    CompareShadow {
        /// The entry that started the run.
        run: EntryNo,
        /// In the order of the conclusions.
        comparisons: Vec<Comparison>,
    },
    /// Records the fairness check of a candidate.
    RecordFairness {
        /// The candidate.
        policy: Digest,
        /// The result.
        check: FairnessCheck,
    },
    /// Records what the canary's models make of a container's readings.
    AssessCanary {
        /// The entry that started the run.
        run: EntryNo,
        /// The inspection.
        inspection: InspectionNo,
        /// Its completed pass.
        pass: PassNo,
        /// The evidence that differs from the recorded evidence.
        evidence: Vec<Evidence>,
    },
    /// Judges a scan again, against the documents that have come since.
    ReanalyseScan {
        /// The inspection.
        inspection: InspectionNo,
        /// The id of the scan.
        scan: Digest,
        /// What the interpreters make of it now.
        analysis: crate::sensing::scan::Analysis,
    },
    /// Ends a visit that only a scan has opened, and for which no document has come.
    LapseVisit {
        /// The inspection.
        inspection: InspectionNo,
    },
    /// Ends a container's wait for its house bills, which are overdue.
    ExpireHouseBills {
        /// The inspection.
        inspection: InspectionNo,
    },
    /// A party or remark of an inspection has the number of a held bill.
    NoteBill {
        /// The inspection.
        inspection: InspectionNo,
        /// The bill.
        bill: crate::freight::routing::BillNo,
    },
    /// Like [`Self::Restore`], which logs before 0.5.0 have, but also freezes releases, for which it activates cluster version 5.
    RestoreFrozen {
        /// The new cluster.
        cluster: ClusterId,
        /// The time of the last restored entry.
        until: crate::base::id::Timestamp,
    },
    /// Allocates an image to an analyst, or takes it back.
    Allocation(super::AllocationCommand),
    /// A scanner's gateway is running. This changes the replicated state, but adds no entry to the decision log.
    ScannerHeartbeat {
        /// The scanner.
        scanner: crate::base::id::DeviceId,
        /// The gateway counts as silent if no further heartbeat arrives within this time, in milliseconds.
        valid_ms: u64,
        /// The gateway can read the scanner's folder.
        folder_readable: bool,
        /// The gateway has delivered every record that the folder had at this time; none if it cannot tell.
        delivered_until: Option<crate::base::id::Timestamp>,
    },
}

canonical!(enum ClusterCommand {
    1 => Found { cluster, policy }, 2 => NodeUp { node, boot, expect, capacity, version }, 3 => NodeDown { node, boot },
    4 => Place { key, expect, node, boot }, 5 => HandOver { key, expect, node, boot }, 6 => ActivateVersion { version },
    7 => Enrol { node, incarnation, address }, 8 => Restore { cluster, former, size, root },
    9 => RaiseAlarm { alarm, detail }, 10 => ClearAlarm { alarm },
    11 => DeleteReadings { fate, rule, from, until, inspections, archived }, 12 => SetZone { node, zone },
    13 => Select { inspection, expect, inputs },
    14 => SetDrawKey { public, secret, replaces },
    24 => SetLogKey { public, secret, endorsement, replaces },
    15 => ExpirePersonalData { records },
    48 => ExpireHouseBills { inspection },
    26 => RecordFairness { policy, check },
    20 => AdvanceWebhooks { progress }, 21 => SuspendWebhook { name, run },
    22 => ChargeShare { share, secret, rotations, identifiers },
    16 => CompareShadow { run, comparisons }, 17 => AssessCanary { run, inspection, pass, evidence },
    27 => ReanalyseScan { inspection, scan, analysis }, 28 => LapseVisit { inspection },
    29 => NoteBill { inspection, bill }, 35 => RestoreFrozen { cluster, until }, 36 => Allocation(command),
    37 => ScannerHeartbeat { scanner, valid_ms, folder_readable, delivered_until }
});
