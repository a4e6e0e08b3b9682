//! The `Ledger` struct and its read-only accessors.
//!
//! Each submodule but `snapshot` holds one area of the state. Its fields are private to this module, so rules change an
//! area only through its methods, and a function that takes one area can change no other.

mod identities;
mod lanes;
mod membership;
mod policies;
mod reading_storage;
mod responses;
mod snapshot;

use std::sync::Arc;

use imbl::{OrdMap, Vector};
use portcullis_domain::alarm::Alarms;
use portcullis_domain::device_mark::DeviceMark;
use portcullis_domain::drift::Charts;
use portcullis_domain::drill::Drills;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{
    ClusterId, CommandNo, DeviceId, Digest, EntryNo, InspectionNo, LaneId, NodeId, TerminalId, Timestamp,
};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::job::Jobs;
use portcullis_domain::lane::Lane;
use portcullis_domain::manifest::Party;
use portcullis_domain::merkle::Frontier;
use portcullis_domain::model::Model;
use portcullis_domain::placement::{ActorKey, NodeRecord, Placement};
use portcullis_domain::policy::Policy;
use portcullis_domain::ruling::FirstRuling;
use portcullis_domain::session::Sessions;
use portcullis_domain::webhook::Webhooks;

use self::identities::Identities;
use self::lanes::Lanes;
use self::membership::Membership;
use self::policies::Policies;
use self::reading_storage::ReadingStorage;
use self::responses::Responses;
use super::SequenceWindow;
use super::cases::Cases;
use super::exits::Departures;
use super::four_eyes::Origins;
use super::log_keys::LogKey;
use super::policies::Activation;
use super::rollout::Rollout;
use super::targeting::{Sharing, TargetingState};
use super::visits::{AgencyHolds, History};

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
    pub(super) policies: Policies,
    // Open inspections only. Closed ones are counted in `closed_count` and stored in the decision log.
    pub(super) cases: Cases,
    pub(super) closed_count: u64,
    pub(super) legacy_parties: OrdMap<InspectionNo, Vec<Party>>,
    pub(super) lanes: Lanes,
    pub(super) membership: Membership,
    /// The outcomes of each actor's recent commands, used to deduplicate retries.
    pub(super) sequences: OrdMap<ActorKey, SequenceWindow>,
    pub(super) responses: Responses,
    /// The cluster that this ledger is being restored from. Cleared once the restore is logged.
    pub(super) former_cluster: Option<ClusterId>,
    pub(super) drift_charts: Charts,
    /// When `version` was activated, if recorded; see [`Rule::VersionOnRecord`](portcullis_domain::version::Rule).
    pub(super) version_activation: Option<Activation>,
    /// Empty until [`Rule::AlarmsStand`](portcullis_domain::version::Rule) is active.
    pub(super) alarms: Alarms,
    pub(super) departures: Departures,
    pub(super) reading_storage: ReadingStorage,
    pub(super) identities: Identities,
    /// Empty until [`Rule::PeopleLogIn`](portcullis_domain::version::Rule) is active.
    pub(super) sessions: Sessions,
    /// First rulings that await a second officer, and are hidden until that officer has ruled. Empty until
    /// [`Rule::OfficersConfirm`](portcullis_domain::version::Rule) is active.
    pub(super) sealed_rulings: OrdMap<InspectionNo, FirstRuling>,
    /// Empty until [`Rule::PortsPractise`](portcullis_domain::version::Rule) is active.
    pub(super) drills: Drills,
    /// Who else could have acted under each person's name. Used to check that two approvers are different people. This
    /// and all following fields are empty before cluster version 3.
    pub(super) origins: Origins,
    /// Empty before cluster version 6.
    pub(super) users: super::users::Users,
    /// Seized containers that are authorized to leave, each with the authorizing entry.
    pub(super) authorized_removals: OrdMap<InspectionNo, EntryNo>,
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
    pub(super) mail: Option<portcullis_domain::mail::Outbox>,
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
    pub(super) recovery: Option<Arc<portcullis_domain::recovery::Recovery>>,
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
    pub(super) device_duties: OrdMap<DeviceId, portcullis_domain::device_duty::DeviceDuty>,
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
    /// [`Event::Restored`](portcullis_domain::event::Event::Restored) assigns one. Node ids are no longer bound to data
    /// directories.
    pub fn clone_for_restore(&self) -> Self {
        let mut copy = Self {
            former_cluster: self.cluster.or(self.former_cluster),
            cluster: None,
            ..self.clone()
        };
        copy.membership.forget_directories();
        copy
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
        self.policies.by_digest.iter()
    }

    /// Returns the policy with this digest.
    pub fn policy_by_digest(&self, digest: &Digest) -> Option<&Arc<Policy>> {
        self.policies.by_digest.get(digest)
    }

    /// Returns the active policy and its digest, or `None` before bootstrap.
    pub fn policy(&self) -> Option<(Digest, &Arc<Policy>)> {
        let digest = self.policies.active?;
        Some((digest, self.policies.by_digest.get(&digest)?))
    }

    /// Returns every trained model ever added, sorted by digest.
    pub fn models(&self) -> impl Iterator<Item = (&Digest, &Model)> {
        self.policies.models.iter()
    }

    /// Returns the trained model with this digest.
    pub fn model(&self, digest: &Digest) -> Option<&Model> {
        self.policies.models.get(digest)
    }

    /// Returns the drift charts.
    pub fn drift_charts(&self) -> &Charts {
        &self.drift_charts
    }

    /// Returns the alarms.
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// Returns an open inspection. Closed inspections are rebuilt from the decision log; see
    /// [`portcullis_domain::rebuilding`].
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
        (self.responses.cache.len(), self.responses.tombstones.len())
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
        self.lanes.by_id.iter().map(|(id, lane)| (*id, lane))
    }

    /// Returns the lane with this id.
    pub fn lane(&self, id: LaneId) -> Option<&Lane> {
        self.lanes.by_id.get(&id)
    }

    /// Returns the log entry with the reason a lane was opened or closed, if one was given.
    pub fn lane_switch_entry(&self, id: LaneId) -> Option<EntryNo> {
        self.lanes.switch_entries.get(&id).copied()
    }

    /// Returns the terminals that have lanes, sorted and deduplicated.
    pub fn terminals(&self) -> Vec<TerminalId> {
        let mut terminals: Vec<_> = self
            .lanes
            .by_id
            .values()
            .map(|lane| lane.spec.terminal.clone())
            .collect();
        terminals.sort_unstable();
        terminals.dedup();
        terminals
    }

    /// Returns all nodes that were ever up, sorted by id.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &NodeRecord)> {
        self.membership.nodes.iter().map(|(id, node)| (*id, node))
    }

    /// Returns the node with this id.
    pub fn node(&self, id: NodeId) -> Option<&NodeRecord> {
        self.membership.nodes.get(&id)
    }

    /// Returns all actor placements, sorted by key.
    pub fn placements(&self) -> impl Iterator<Item = (&ActorKey, &Placement)> {
        self.membership.placements.iter()
    }

    /// Returns an actor's placement.
    pub fn placement(&self, key: &ActorKey) -> Option<&Placement> {
        self.membership.placements.get(key)
    }

    /// Returns the position up to which a device's readings have been consumed.
    pub fn device_mark(&self, device: &DeviceId) -> Option<DeviceMark> {
        self.lanes.device_marks.get(device).copied()
    }
}
