//! State shared by all clients of the port workload.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::LaneId;
use portcullis_proto::v1 as pb;
use portcullis_simulator::{Outfit, PortPlan, ReadingSource};
use prost::Message as _;
use tokio::sync::watch;

use super::clock::PortTime;
use super::counts::Counts;
use super::nodes::Nodes;
use super::options::PortOptions;
use crate::history::{Recorder, Request, submit};
use crate::write::Told;

pub(super) struct Shared {
    pub(super) options: PortOptions,
    pub(super) nodes: Nodes,
    pub(super) recorder: Recorder,
    pub(super) plan: PortPlan,
    pub(super) source: ReadingSource,
    pub(super) clock: watch::Sender<Option<PortTime>>,
    pub(super) calm: watch::Sender<bool>,
    pub(super) operators: AtomicBool,
    asking: AtomicUsize,
    counts: Mutex<Counts>,
    world: Mutex<World>,
}

/// Counts an announcement as in flight until dropped.
pub(super) struct Asking(Arc<Shared>);

impl Drop for Asking {
    fn drop(&mut self) {
        self.0.asking.fetch_sub(1, Ordering::SeqCst);
    }
}

/// The clients' view of the state of each container.
#[derive(Debug, Default)]
pub(super) struct World {
    /// Inspections whose announcement was acknowledged.
    pub(super) announced: BTreeMap<u64, EquipmentId>,
    /// Inspections that watchers saw concluded, withdrawn or closed.
    pub(super) concluded: BTreeSet<u64>,
    /// For each container, the inspections whose visit a watcher saw end.
    pub(super) ended: BTreeMap<String, BTreeSet<u64>>,
    /// For each inspection, the latest known log entry and whether it left the inspection decided without a scan. An
    /// amendment or a rule can undo that decision.
    on_documents: BTreeMap<u64, (u64, bool)>,
    /// The lane at which each arrived container is currently waiting.
    pub(super) standing: BTreeMap<EquipmentId, LaneId>,
}

impl World {
    /// Whether the cluster still has to select an inspection, or to scan and conclude it.
    pub(super) fn is_open(&self, inspection: u64) -> bool {
        let decided = self.on_documents.get(&inspection).is_some_and(|(_, decided)| *decided);
        !decided && !self.concluded.contains(&inspection)
    }

    /// Records an inspection's stage as of log entry `entry`, unless a later entry was already recorded.
    pub(super) fn staged(&mut self, inspection: u64, entry: u64, stage: &str) {
        let decided = matches!(stage, "released" | "under_review" | "held");
        let known = self.on_documents.entry(inspection).or_default();
        *known = (entry, decided).max(*known);
    }

    /// Removes a container from `lane`. Returns false if it was not there.
    pub(super) fn leave(&mut self, equipment: &EquipmentId, lane: LaneId) -> bool {
        let stands = self.standing.get(equipment) == Some(&lane);
        if stands {
            self.standing.remove(equipment);
        }
        stands
    }
}

impl Shared {
    pub(super) fn new(options: PortOptions, nodes: Nodes, plan: PortPlan) -> Self {
        Self {
            source: ReadingSource::new(plan.seed(), Outfit::Basic),
            options,
            nodes,
            recorder: Recorder::new(),
            plan,
            clock: watch::Sender::new(None),
            calm: watch::Sender::new(false),
            operators: AtomicBool::new(true),
            asking: AtomicUsize::new(0),
            counts: Mutex::default(),
            world: Mutex::default(),
        }
    }

    /// Sends a request to `node` without retrying, and records the call in the history.
    pub(super) async fn ask(&self, client: &Arc<str>, node: u64, request: &Arc<Request>) -> Told {
        let Some(channel) = self.nodes.channel(node) else {
            return Told::Unknown;
        };
        let limit = self.options.call;
        let place = self.recorder.invoke(client, node, request, limit);
        let told = request.send(channel, limit).await;
        self.recorder.answer(place, told.clone());
        self.learn(request, &told);
        told
    }

    /// Sends writes to `node` as one batch, and records each in the history.
    pub(super) async fn submit(&self, client: &Arc<str>, node: u64, requests: &[Arc<Request>]) -> Vec<Told> {
        let Some(channel) = self.nodes.channel(node) else {
            return Vec::new();
        };
        let limit = self.options.call;
        let invoke = |request| self.recorder.invoke(client, node, request, limit);
        let places: Vec<usize> = requests.iter().map(invoke).collect();
        let answers = submit(channel, requests, limit).await;
        for ((place, request), told) in places.into_iter().zip(requests).zip(&answers) {
            self.recorder.answer(place, told.clone());
            self.learn(request, told);
        }
        self.counts().happened("batch");
        answers
    }

    /// Counts the outcome, and tracks any inspection that an announcement opened or an amendment reopened.
    fn learn(&self, request: &Request, told: &Told) {
        self.counts().answered(request.kind(), told);
        if let (Request::Announce(asked), Told::Applied(bytes)) = (request, told)
            && let Some(announcement) = &asked.announcement
            && let Ok(equipment) = EquipmentId::new(&announcement.equipment_id)
            && let Ok(answer) = pb::AnnounceResponse::decode(&**bytes)
        {
            self.world().announced.insert(answer.inspection, equipment);
        }
        if let (Request::Amend(_), Told::Applied(bytes)) = (request, told)
            && let Ok(answer) = pb::AmendAnnouncementResponse::decode(&**bytes)
            && let Some(entry) = answer.applied.as_ref().and_then(|applied| applied.entry)
            && answer.stage() == pb::Stage::Announced
        {
            self.world().staged(answer.inspection, entry, "announced");
        }
    }

    /// Returns true once the workload is winding down and clients have stopped misbehaving.
    pub(super) fn is_calm(&self) -> bool {
        *self.calm.borrow()
    }

    /// Waits until `is_calm` is true.
    pub(super) async fn becomes_calm(&self) {
        // Cannot fail, because `self` owns the sender.
        let _ = self.calm.subscribe().wait_for(|calm| *calm).await;
    }

    /// Counts an announcement as in flight until the returned guard is dropped.
    pub(super) fn asking(self: &Arc<Self>) -> Asking {
        self.asking.fetch_add(1, Ordering::SeqCst);
        Asking(self.clone())
    }

    pub(super) fn asked(&self) -> usize {
        self.asking.load(Ordering::SeqCst)
    }

    pub(super) fn operators_act(&self) -> bool {
        self.operators.load(Ordering::Relaxed)
    }

    /// Returns the port clock, waiting for its first synchronisation if necessary.
    pub(super) async fn time(&self) -> PortTime {
        let mut clock = self.clock.subscribe();
        match clock.wait_for(Option::is_some).await.map(|time| *time) {
            Ok(Some(time)) => time,
            // Unreachable: `self` owns the sender, and the wait ends only on `Some`.
            _ => std::future::pending().await,
        }
    }

    pub(super) fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
