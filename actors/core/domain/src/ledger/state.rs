//! The `Ledger` struct and its read-only accessors.

use std::sync::Arc;

use imbl::{OrdMap, Vector};

use super::SequenceWindow;
use super::cases::Cases;
use super::exits::Departures;
use super::four_eyes::Origins;
use super::idempotency::{IdempotencyKey, ResponseCache, Tombstones};
use super::log_keys::LogKey;
use super::policies::Activation;
use super::rollout::Rollout;
use super::targeting::{Sharing, TargetingState};
use super::visits::{AgencyHolds, History};
use crate::auth::access::{Grant, Name};
use crate::auth::session::Sessions;
use crate::auth::webhook::Webhooks;
use crate::base::id::{
    ClusterId, CommandNo, DeviceId, Digest, EntryNo, InspectionNo, LaneId, NodeId, TerminalId, Timestamp,
};
use crate::base::merkle::Frontier;
use crate::cluster::alarm::Alarms;
use crate::cluster::drill::Drills;
use crate::cluster::job::Jobs;
use crate::cluster::placement::{ActorKey, NodeRecord, Placement};
use crate::cluster::roster::Enrolment;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::Party;
use crate::screening::drift::Charts;
use crate::screening::inspection::Inspection;
use crate::screening::policy::Policy;
use crate::screening::retention::{Retention, SweepCursors};
use crate::screening::ruling::FirstRuling;
use crate::sensing::device_mark::DeviceMark;
use crate::sensing::lane::Lane;
use crate::sensing::model::Model;

/// The cluster's replicated state. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Ledger {
    pub(super) cluster: Option<ClusterId>,
    pub(super) version: u32,
    pub(super) command_no: CommandNo,
    pub(super) now: Timestamp,
    /// The right edge of the decision log's Merkle tree. The entries themselves are stored elsewhere.
    pub(super) log: Frontier,
    pub(super) fenced_command_count: u64,
    pub(super) policies: OrdMap<Digest, Arc<Policy>>,
    pub(super) policy: Option<Digest>,
    pub(super) models: OrdMap<Digest, Model>,
    // The latest activation of each policy that was ever active.
    pub(super) activations: OrdMap<Digest, Activation>,
    // Open inspections only. Closed ones are counted in `closed_count` and stored in the decision log.
    pub(super) cases: Cases,
    pub(super) closed_count: u64,
    pub(super) legacy_parties: OrdMap<InspectionNo, Vec<Party>>,
    pub(super) lanes: OrdMap<LaneId, Lane>,
    pub(super) nodes: OrdMap<NodeId, NodeRecord>,
    pub(super) placements: OrdMap<ActorKey, Placement>,
    /// The outcomes of each actor's recent commands, used to deduplicate retries.
    pub(super) sequences: OrdMap<ActorKey, SequenceWindow>,
    /// The position of the last reading consumed from each device.
    pub(super) device_marks: OrdMap<DeviceId, DeviceMark>,
    pub(super) response_cache: ResponseCache,
    // Idempotency keys in expiry order, each with the start of its retention period.
    pub(super) response_expiry_queue: Vector<(Timestamp, IdempotencyKey)>,
    /// Remembers the requests whose cached response has expired.
    pub(super) tombstones: Tombstones,
    pub(super) roster: OrdMap<NodeId, Enrolment>,
    /// The cluster that this ledger is being restored from. Cleared once the restore is logged.
    pub(super) former_cluster: Option<ClusterId>,
    pub(super) drift_charts: Charts,
    /// When `version` was activated, if recorded; see [`Rule::VersionOnRecord`](crate::version::Rule).
    pub(super) version_activation: Option<Activation>,
    /// Empty until [`Rule::AlarmsStand`](crate::version::Rule) is active.
    pub(super) alarms: Alarms,
    pub(super) departures: Departures,
    /// `None` until configured. Requires [`Rule::ReadingsHaveRules`](crate::version::Rule).
    pub(super) retention: Option<(Retention, Activation)>,
    pub(super) deletion_cursors: SweepCursors,
    /// Empty until [`Rule::AccessIsGranted`](crate::version::Rule) is active.
    pub(super) grants: OrdMap<Grant, Activation>,
    /// Empty until [`Rule::PeopleLogIn`](crate::version::Rule) is active.
    pub(super) sessions: Sessions,
    /// First rulings that await a second officer, and are hidden until that officer has ruled. Empty until
    /// [`Rule::OfficersConfirm`](crate::version::Rule) is active.
    pub(super) sealed_rulings: OrdMap<InspectionNo, FirstRuling>,
    /// The log entry with the reason each lane was last opened or closed. Empty until
    /// [`Rule::LanesChange`](crate::version::Rule) is active.
    pub(super) lane_switch_entries: OrdMap<LaneId, EntryNo>,
    /// Empty until [`Rule::PortsPractise`](crate::version::Rule) is active.
    pub(super) drills: Drills,
    /// The identity provider account bound to each person. This and all following fields are empty before cluster
    /// version 3.
    pub(super) accounts: OrdMap<Name, Digest>,
    /// Who else could have acted under each person's name. Used to check that two approvers are different people.
    pub(super) origins: Origins,
    /// Empty before cluster version 6.
    pub(super) users: super::users::Users,
    /// Seized containers that are authorized to leave, each with the authorizing entry.
    pub(super) authorized_removals: OrdMap<InspectionNo, EntryNo>,
    pub(super) zones: OrdMap<NodeId, String>,
    /// Standby nodes, including removed ones, each with the entry that enrolled it as a standby.
    pub(super) standbys: OrdMap<NodeId, EntryNo>,
    /// The replication factor for readings. `None` until configured.
    pub(super) replication_factor: Option<u8>,
    pub(super) targeting: TargetingState,
    /// Shown to officers with a radiation alarm. Empty until configured.
    pub(super) safety_instruction: String,
    pub(super) office_name: String,
    pub(super) manifest_setting: super::manifests::ManifestSetting,
    /// Watch list sharing with other agencies.
    pub(super) sharing: Sharing,
    pub(super) rollout: Rollout,
    pub(super) log_keys: Vector<LogKey>,
    pub(super) jobs: Jobs,
    pub(super) webhooks: Webhooks,
    pub(super) mail: Option<crate::cluster::mail::Outbox>,
    /// Empty before cluster version 7.
    pub(super) installation: super::installation::Installation,
    /// Empty before cluster version 4.
    pub(super) agency_holds: AgencyHolds,
    /// Recently ended visits and retracted documents.
    pub(super) history: History,
    /// Empty before cluster version 5.
    pub(super) scans: super::scans::Registry,
    pub(super) image_reviews: super::image_review::ImageReviewState,
    pub(super) reconciliation: super::reports::Reconciliation,
    pub(super) recovery: Option<Arc<crate::cluster::recovery::Recovery>>,
    /// The inspections that still need a log entry to record that the freeze after a restore has suspended or resumed
    /// their release. Empty between commands.
    pub(super) unlogged_release_changes: imbl::OrdSet<InspectionNo>,
    /// The devices that have recently missed a check.
    pub(super) missed_checks: OrdMap<DeviceId, super::checks::MissedChecks>,
    /// The chosen meaning of list headers, by the header's digest. Empty before cluster version 7.
    pub(super) column_choices: OrdMap<Digest, String>,
    pub(super) scan_waivers: super::scan_waivers::ScanWaivers,
    /// Empty before cluster version 7.
    pub(super) scan_orders: super::targeting::ScanOrders,
    pub(super) undeclared_exits: super::rollout::UndeclaredExits,
    /// A device without an entry is due. Empty before cluster version 8.
    pub(super) device_duties: OrdMap<DeviceId, crate::sensing::device_duty::DeviceDuty>,
    pub(super) planning: super::planning::Planning,
}

impl Ledger {
    /// Creates an empty ledger for a cluster that is not yet bootstrapped.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the cluster id, or `None` before bootstrap.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// Returns the cluster that this ledger was backed up from, until the restore completes.
    pub fn former_cluster(&self) -> Option<ClusterId> {
        self.former_cluster
    }

    /// Returns a copy of the ledger for restoring into a new cluster.
    ///
    /// The copy has no cluster id, and accepts no other command, until
    /// [`Event::Restored`](crate::event::Event::Restored) assigns one. Node ids are no longer bound to data
    /// directories.
    pub fn clone_for_restore(&self) -> Self {
        Self {
            former_cluster: self.cluster.or(self.former_cluster),
            cluster: None,
            roster: OrdMap::new(),
            standbys: OrdMap::new(),
            ..self.clone()
        }
    }

    /// Returns the active cluster version, or 0 before bootstrap. Use [`is_rule_active`](Self::is_rule_active) to gate
    /// version-dependent behaviour.
    pub fn version(&self) -> u32 {
        self.version
    }

    /// Returns the number of the last applied command.
    pub fn last_command_no(&self) -> CommandNo {
        self.command_no
    }

    /// Returns the log time: the latest timestamp of any applied command.
    pub fn now(&self) -> Timestamp {
        self.now
    }

    /// Returns the decision log's frontier, which gives its size and root hash.
    pub fn log(&self) -> &Frontier {
        &self.log
    }

    /// Returns the number of commands refused because their actor had lost its placement.
    pub fn fenced_command_count(&self) -> u64 {
        self.fenced_command_count
    }

    /// Returns every policy ever added, sorted by digest.
    pub fn policies(&self) -> impl Iterator<Item = (&Digest, &Arc<Policy>)> {
        self.policies.iter()
    }

    /// Returns the policy with this digest.
    pub fn policy_by_digest(&self, digest: &Digest) -> Option<&Arc<Policy>> {
        self.policies.get(digest)
    }

    /// Returns the active policy and its digest, or `None` before bootstrap.
    pub fn policy(&self) -> Option<(Digest, &Arc<Policy>)> {
        let digest = self.policy?;
        Some((digest, self.policies.get(&digest)?))
    }

    /// Returns every trained model ever added, sorted by digest.
    pub fn models(&self) -> impl Iterator<Item = (&Digest, &Model)> {
        self.models.iter()
    }

    /// Returns the trained model with this digest.
    pub fn model(&self, digest: &Digest) -> Option<&Model> {
        self.models.get(digest)
    }

    /// Returns the drift charts.
    pub fn drift_charts(&self) -> &Charts {
        &self.drift_charts
    }

    /// Returns the alarms.
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// Returns an open inspection. Closed inspections are rebuilt from the decision log; see [`crate::rebuilding`].
    pub fn inspection(&self, no: InspectionNo) -> Option<&Arc<Inspection>> {
        self.cases.get(no)
    }

    /// Returns the open inspections numbered `first` or higher, in order.
    pub fn inspections_from(&self, first: InspectionNo) -> impl Iterator<Item = &Arc<Inspection>> {
        self.cases.iter_from(first)
    }

    /// Returns the number of open inspections.
    pub fn inspection_count(&self) -> usize {
        self.cases.len()
    }

    /// Returns the number of closed inspections.
    pub fn closed_count(&self) -> u64 {
        self.closed_count
    }

    /// Returns the size of the idempotency state: the number of cached responses, and of tombstones for requests whose
    /// response has expired.
    pub fn response_and_tombstone_counts(&self) -> (usize, usize) {
        (self.response_cache.len(), self.tombstones.len())
    }

    /// Returns the open inspection of a container.
    pub fn open_inspection(&self, equipment: &EquipmentId) -> Option<&Arc<Inspection>> {
        self.cases.get_by_equipment(equipment)
    }

    /// Returns the open inspections last changed by a command after `cursor`, in command order.
    ///
    /// Polling with [`last_command_no`](Self::last_command_no) as the next cursor yields every change except closures.
    /// If [`inspection`](Self::inspection) no longer returns a previously seen inspection, it is closed permanently.
    pub fn changed_since(&self, cursor: CommandNo) -> impl Iterator<Item = &Arc<Inspection>> {
        self.cases.changed_since(cursor)
    }

    /// Returns the parties of an open inspection announced before cluster version 3. Later inspections use the personal
    /// data store.
    pub fn legacy_parties(&self, no: InspectionNo) -> &[Party] {
        self.legacy_parties.get(&no).map_or(&[], Vec::as_slice)
    }

    /// Returns all lanes, sorted by id.
    pub fn lanes(&self) -> impl Iterator<Item = (LaneId, &Lane)> {
        self.lanes.iter().map(|(id, lane)| (*id, lane))
    }

    /// Returns the lane with this id.
    pub fn lane(&self, id: LaneId) -> Option<&Lane> {
        self.lanes.get(&id)
    }

    /// Returns the log entry with the reason a lane was opened or closed, if one was given.
    pub fn lane_switch_entry(&self, id: LaneId) -> Option<EntryNo> {
        self.lane_switch_entries.get(&id).copied()
    }

    /// Returns the terminals that have lanes, sorted and deduplicated.
    pub fn terminals(&self) -> Vec<TerminalId> {
        let mut terminals: Vec<_> = self.lanes.values().map(|lane| lane.spec.terminal.clone()).collect();
        terminals.sort_unstable();
        terminals.dedup();
        terminals
    }

    /// Returns all nodes that were ever up, sorted by id.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &NodeRecord)> {
        self.nodes.iter().map(|(id, node)| (*id, node))
    }

    /// Returns the node with this id.
    pub fn node(&self, id: NodeId) -> Option<&NodeRecord> {
        self.nodes.get(&id)
    }

    /// Returns all actor placements, sorted by key.
    pub fn placements(&self) -> impl Iterator<Item = (&ActorKey, &Placement)> {
        self.placements.iter()
    }

    /// Returns an actor's placement.
    pub fn placement(&self, key: &ActorKey) -> Option<&Placement> {
        self.placements.get(key)
    }

    /// Returns the position up to which a device's readings have been consumed.
    pub fn device_mark(&self, device: &DeviceId) -> Option<DeviceMark> {
        self.device_marks.get(device).copied()
    }
}
