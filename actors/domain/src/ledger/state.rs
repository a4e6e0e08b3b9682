//! What the ledger holds, and how it is read.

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
use super::targeting::{Sharing, Targets};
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
use crate::screening::retention::{Retention, Swept};
use crate::screening::ruling::FirstRuling;
use crate::sensing::device_mark::DeviceMark;
use crate::sensing::lane::Lane;
use crate::sensing::model::Model;

/// The state of the cluster. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Ledger {
    pub(super) cluster: Option<ClusterId>,
    pub(super) version: u32,
    pub(super) number: CommandNo,
    pub(super) now: Timestamp,
    pub(super) log: Frontier,
    pub(super) fenced: u64,
    pub(super) policies: OrdMap<Digest, Arc<Policy>>,
    pub(super) policy: Option<Digest>,
    pub(super) models: OrdMap<Digest, Model>,
    // Of each policy that was ever active, the last one.
    pub(super) activations: OrdMap<Digest, Activation>,
    // Open ones; closed ones are counted, and found in the decision log.
    pub(super) cases: Cases,
    pub(super) closed: u64,
    pub(super) personal: OrdMap<InspectionNo, Vec<Party>>,
    pub(super) lanes: OrdMap<LaneId, Lane>,
    pub(super) nodes: OrdMap<NodeId, NodeRecord>,
    pub(super) placements: OrdMap<ActorKey, Placement>,
    pub(super) sequences: OrdMap<ActorKey, SequenceWindow>,
    pub(super) devices: OrdMap<DeviceId, DeviceMark>,
    pub(super) answers: ResponseCache,
    // In the order in which they are forgotten, each with the time from which it is kept.
    pub(super) expiring: Vector<(Timestamp, IdempotencyKey)>,
    pub(super) spent: Tombstones,
    pub(super) roster: OrdMap<NodeId, Enrolment>,
    /// The cluster that this one goes on from, until it has said so.
    pub(super) former: Option<ClusterId>,
    pub(super) charts: Charts,
    /// Since when `version` is active. Only if that is on record, see [`Rule::VersionOnRecord`](crate::version::Rule).
    pub(super) version_active: Option<Activation>,
    /// Only from the version on that has [`Rule::AlarmsStand`](crate::version::Rule).
    pub(super) alarms: Alarms,
    pub(super) departures: Departures,
    /// Only from the version on that has [`Rule::ReadingsHaveRules`](crate::version::Rule), and once a port has set some.
    pub(super) retention: Option<(Retention, Activation)>,
    pub(super) swept: Swept,
    /// Only from the version on that has [`Rule::AccessIsGranted`](crate::version::Rule).
    pub(super) grants: OrdMap<Grant, Activation>,
    /// Only from the version on that has [`Rule::PeopleLogIn`](crate::version::Rule).
    pub(super) sessions: Sessions,
    /// What first officers have decided, until the second ones have. Only from the version on that has
    /// [`Rule::OfficersConfirm`](crate::version::Rule).
    pub(super) sealed: OrdMap<InspectionNo, FirstRuling>,
    /// Where the log says why a lane is open or closed. Only from the version on that has [`Rule::LanesChange`](crate::version::Rule).
    pub(super) switched: OrdMap<LaneId, EntryNo>,
    /// Only from the version on that has [`Rule::PortsPractise`](crate::version::Rule).
    pub(super) drills: Drills,
    /// The rest only from cluster version 3 on. The account that each person logs in with.
    pub(super) accounts: OrdMap<Name, Digest>,
    pub(super) origins: Origins,
    /// From cluster version 6 on.
    pub(super) users: super::users::Users,
    /// Seized containers that may leave, with the entry that says so.
    pub(super) removals: OrdMap<InspectionNo, EntryNo>,
    pub(super) zones: OrdMap<NodeId, String>,
    /// The standbys, removed ones included, each with the entry that made it one.
    pub(super) standbys: OrdMap<NodeId, EntryNo>,
    /// None until a port has set it.
    pub(super) copies: Option<u8>,
    pub(super) targets: Targets,
    /// Shown to officers with a radiation alarm; empty until a port has set it.
    pub(super) safety_instruction: String,
    pub(super) sharing: Sharing,
    pub(super) rollout: Rollout,
    pub(super) log_keys: Vector<LogKey>,
    pub(super) jobs: Jobs,
    pub(super) webhooks: Webhooks,
    /// Only from cluster version 4 on.
    pub(super) stops: AgencyHolds,
    pub(super) history: History,
    /// Only from cluster version 5 on.
    pub(super) scans: super::scans::Registry,
    pub(super) room: super::image_review::ReadingRoom,
    pub(super) reconciliation: super::reports::Reconciliation,
    pub(super) recovery: Option<Arc<crate::cluster::recovery::Recovery>>,
    /// The inspections whose release has yet to be logged as suspended or resumed. Empty between commands.
    pub(super) untold: imbl::OrdSet<InspectionNo>,
}

impl Ledger {
    /// An empty ledger, before the cluster is founded.
    pub fn new() -> Self {
        Self::default()
    }

    /// The cluster, once founded.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// The cluster that this ledger was backed up from, until the new one has taken over.
    pub fn former(&self) -> Option<ClusterId> {
        self.former
    }

    /// The ledger as a new cluster starts from it: of no cluster, until [`Event::Restored`](crate::event::Event::Restored)
    /// says which. Until then it takes no other command. Node ids are bound to no data folder.
    pub fn detached(&self) -> Self {
        Self {
            former: self.cluster.or(self.former),
            cluster: None,
            roster: OrdMap::new(),
            standbys: OrdMap::new(),
            ..self.clone()
        }
    }

    /// Number of the active cluster version, 0 before the cluster is founded. What depends on it asks
    /// [`holds`](Self::holds).
    pub fn version(&self) -> u32 {
        self.version
    }

    /// Number of the last applied command.
    pub fn number(&self) -> CommandNo {
        self.number
    }

    /// Log time: the latest time that any command carried.
    pub fn now(&self) -> Timestamp {
        self.now
    }

    /// Size and root of the decision log.
    pub fn log(&self) -> &Frontier {
        &self.log
    }

    /// How many commands of actors that had lost their placement were refused.
    pub fn fenced(&self) -> u64 {
        self.fenced
    }

    /// Every policy that was ever added, by digest.
    pub fn policies(&self) -> impl Iterator<Item = (&Digest, &Arc<Policy>)> {
        self.policies.iter()
    }

    /// A policy by digest.
    pub fn policy_of(&self, digest: &Digest) -> Option<&Arc<Policy>> {
        self.policies.get(digest)
    }

    /// The active policy and its digest, once the cluster is founded.
    pub fn policy(&self) -> Option<(Digest, &Arc<Policy>)> {
        let digest = self.policy?;
        Some((digest, self.policies.get(&digest)?))
    }

    /// Every learned model that was ever added, by digest.
    pub fn models(&self) -> impl Iterator<Item = (&Digest, &Model)> {
        self.models.iter()
    }

    /// A learned model by digest.
    pub fn model(&self, digest: &Digest) -> Option<&Model> {
        self.models.get(digest)
    }

    /// The drift charts, and what is adrift.
    pub fn charts(&self) -> &Charts {
        &self.charts
    }

    /// What is abnormal and wants an answer.
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// An open inspection. Closed ones are in the decision log, see [`crate::rebuilding`].
    pub fn inspection(&self, no: InspectionNo) -> Option<&Arc<Inspection>> {
        self.cases.get(no)
    }

    /// All open inspections from `first` on, by number.
    pub fn inspections_from(&self, first: InspectionNo) -> impl Iterator<Item = &Arc<Inspection>> {
        self.cases.from(first)
    }

    /// How many inspections are open.
    pub fn inspection_count(&self) -> usize {
        self.cases.len()
    }

    /// How many inspections are closed.
    pub fn closed_count(&self) -> u64 {
        self.closed
    }

    /// Of how many requests it is known that they were answered: with their answer, and without it since that was so long
    /// ago.
    pub fn answered_count(&self) -> (usize, usize) {
        (self.answers.len(), self.spent.len())
    }

    /// The inspection of a container that has not left.
    pub fn open_inspection(&self, equipment: &EquipmentId) -> Option<&Arc<Inspection>> {
        self.cases.of(equipment)
    }

    /// Open inspections whose last change was made by a command after `cursor`, in the order of these commands. Reading
    /// with the ledger's [`number`](Self::number) as the next cursor misses nothing but closings: what a reader holds and
    /// [`inspection`](Self::inspection) does not is closed, and never comes back.
    pub fn changed_since(&self, cursor: CommandNo) -> impl Iterator<Item = &Arc<Inspection>> {
        self.cases.changed_since(cursor)
    }

    /// The parties of an open inspection that was announced before cluster version 3. Later ones are in the personal data store.
    pub fn personal(&self, no: InspectionNo) -> &[Party] {
        self.personal.get(&no).map_or(&[], Vec::as_slice)
    }

    /// All lanes, by id.
    pub fn lanes(&self) -> impl Iterator<Item = (LaneId, &Lane)> {
        self.lanes.iter().map(|(id, lane)| (*id, lane))
    }

    /// A lane.
    pub fn lane(&self, id: LaneId) -> Option<&Lane> {
        self.lanes.get(&id)
    }

    /// The entry of the log that says why a lane is open or closed, if anybody said so.
    pub fn lane_switched(&self, id: LaneId) -> Option<EntryNo> {
        self.switched.get(&id).copied()
    }

    /// The terminals that have lanes, each once, in order.
    pub fn terminals(&self) -> Vec<TerminalId> {
        let mut terminals: Vec<_> = self.lanes.values().map(|lane| lane.spec.terminal.clone()).collect();
        terminals.sort_unstable();
        terminals.dedup();
        terminals
    }

    /// All nodes that ever came up, by id.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &NodeRecord)> {
        self.nodes.iter().map(|(id, node)| (*id, node))
    }

    /// A node.
    pub fn node(&self, id: NodeId) -> Option<&NodeRecord> {
        self.nodes.get(&id)
    }

    /// All placements, by key.
    pub fn placements(&self) -> impl Iterator<Item = (&ActorKey, &Placement)> {
        self.placements.iter()
    }

    /// Where an actor runs.
    pub fn placement(&self, key: &ActorKey) -> Option<&Placement> {
        self.placements.get(key)
    }

    /// How far the readings of a device have been used.
    pub fn device_mark(&self, device: &DeviceId) -> Option<DeviceMark> {
        self.devices.get(device).copied()
    }
}
