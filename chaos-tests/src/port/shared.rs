//! State shared by all clients of the port workload.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::LaneId;
use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortPlan, ReadingSource, SensorSet};
use prost::Message as _;
use tokio::sync::watch;

use super::clock::PortTime;
use super::counts::Counts;
use super::nodes::Nodes;
use super::options::PortOptions;
use crate::history::{Recorder, Request, submit};
use crate::write::CallOutcome;

pub(super) struct Shared {
    pub(super) options: PortOptions,
    pub(super) nodes: Nodes,
    pub(super) recorder: Recorder,
    pub(super) plan: PortPlan,
    pub(super) reading_source: ReadingSource,
    pub(super) clock: watch::Sender<Option<PortTime>>,
    pub(super) winding_down: watch::Sender<bool>,
    pub(super) operators_enabled: AtomicBool,
    in_flight_announcements: AtomicUsize,
    counts: Mutex<Counts>,
    containers: Mutex<ContainerTracker>,
}

/// Counts an announcement as in flight until dropped.
pub(super) struct InFlightGuard(Arc<Shared>);

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.in_flight_announcements.fetch_sub(1, Ordering::SeqCst);
    }
}

/// The clients' view of the state of each container.
#[derive(Debug, Default)]
pub(super) struct ContainerTracker {
    /// Inspections whose announcement was acknowledged.
    pub(super) announced: BTreeMap<u64, EquipmentId>,
    /// Inspections that watchers saw concluded, withdrawn or closed.
    pub(super) concluded: BTreeSet<u64>,
    /// For each container, the inspections whose visit a watcher saw end.
    pub(super) ended_visits: BTreeMap<String, BTreeSet<u64>>,
    /// For each inspection: the number of its latest known log entry, and whether the inspection was decided from its
    /// documents alone (without a scan) as of that entry. An amendment or a targeting rule can undo such a decision.
    decided_on_documents: BTreeMap<u64, (u64, bool)>,
    /// The lane at which each arrived container is currently waiting.
    pub(super) at_lane: BTreeMap<EquipmentId, LaneId>,
}

impl ContainerTracker {
    /// Whether the cluster still has to select an inspection, or to scan and conclude it.
    pub(super) fn is_open(&self, inspection: u64) -> bool {
        let decided = self
            .decided_on_documents
            .get(&inspection)
            .is_some_and(|(_, decided)| *decided);
        !decided && !self.concluded.contains(&inspection)
    }

    /// Records an inspection's stage as of log entry `entry`, unless a later entry was already recorded.
    pub(super) fn record_stage(&mut self, inspection: u64, entry: u64, stage: &str) {
        let decided = matches!(stage, "released" | "under_review" | "held");
        let latest = self.decided_on_documents.entry(inspection).or_default();
        *latest = (entry, decided).max(*latest);
    }

    /// Removes a container from `lane`. Returns false if it was not there.
    pub(super) fn leave_lane(&mut self, equipment: &EquipmentId, lane: LaneId) -> bool {
        let is_at_lane = self.at_lane.get(equipment) == Some(&lane);
        if is_at_lane {
            self.at_lane.remove(equipment);
        }
        is_at_lane
    }
}

impl Shared {
    pub(super) fn new(options: PortOptions, nodes: Nodes, plan: PortPlan) -> Self {
        Self {
            reading_source: ReadingSource::new(plan.seed(), SensorSet::Basic),
            options,
            nodes,
            recorder: Recorder::new(),
            plan,
            clock: watch::Sender::new(None),
            winding_down: watch::Sender::new(false),
            operators_enabled: AtomicBool::new(true),
            in_flight_announcements: AtomicUsize::new(0),
            counts: Mutex::default(),
            containers: Mutex::default(),
        }
    }

    /// Sends a request to `node` without retrying, and records the call in the history.
    pub(super) async fn send(&self, client: &Arc<str>, node: u64, request: &Arc<Request>) -> CallOutcome {
        let Some(channel) = self.nodes.channel(node) else {
            return CallOutcome::Unknown;
        };
        let call_timeout = self.options.call;
        let index = self.recorder.invoke(client, node, request, call_timeout);
        let response = request.send(channel, call_timeout).await;
        self.recorder.complete(index, response.clone());
        self.track_outcome(request, &response);
        response
    }

    /// Sends writes to `node` as one batch, and records each in the history.
    pub(super) async fn submit(&self, client: &Arc<str>, node: u64, requests: &[Arc<Request>]) -> Vec<CallOutcome> {
        let Some(channel) = self.nodes.channel(node) else {
            return Vec::new();
        };
        let call_timeout = self.options.call;
        let invoke = |request| self.recorder.invoke(client, node, request, call_timeout);
        let indices: Vec<usize> = requests.iter().map(invoke).collect();
        let responses = submit(channel, requests, call_timeout).await;
        for ((index, request), response) in indices.into_iter().zip(requests).zip(&responses) {
            self.recorder.complete(index, response.clone());
            self.track_outcome(request, response);
        }
        self.counts().record_event("batch");
        responses
    }

    /// Counts the outcome, and tracks any inspection that an announcement opened or an amendment reopened.
    fn track_outcome(&self, request: &Request, outcome: &CallOutcome) {
        self.counts().record_call(request.kind(), outcome);
        if let (Request::Announce(announce), CallOutcome::Applied(bytes)) = (request, outcome)
            && let Some(announcement) = &announce.announcement
            && let Ok(equipment) = EquipmentId::new(&announcement.equipment_id)
            && let Ok(response) = pb::AnnounceResponse::decode(&**bytes)
        {
            self.containers().announced.insert(response.inspection, equipment);
        }
        if let (Request::Amend(_), CallOutcome::Applied(bytes)) = (request, outcome)
            && let Ok(response) = pb::AmendAnnouncementResponse::decode(&**bytes)
            && let Some(entry) = response.applied.as_ref().and_then(|applied| applied.entry)
            && response.stage() == pb::Stage::Announced
        {
            self.containers().record_stage(response.inspection, entry, "announced");
        }
    }

    /// Returns true once the workload is winding down and clients have stopped misbehaving.
    pub(super) fn is_winding_down(&self) -> bool {
        *self.winding_down.borrow()
    }

    pub(super) async fn wait_for_wind_down(&self) {
        // Cannot fail, because `self` owns the sender.
        let _ = self.winding_down.subscribe().wait_for(|value| *value).await;
    }

    /// Counts an announcement as in flight until the returned guard is dropped.
    pub(super) fn begin_announcement(self: &Arc<Self>) -> InFlightGuard {
        self.in_flight_announcements.fetch_add(1, Ordering::SeqCst);
        InFlightGuard(self.clone())
    }

    pub(super) fn in_flight_announcements(&self) -> usize {
        self.in_flight_announcements.load(Ordering::SeqCst)
    }

    pub(super) fn operators_enabled(&self) -> bool {
        self.operators_enabled.load(Ordering::Relaxed)
    }

    /// Returns the port clock, waiting for its first synchronisation if necessary.
    pub(super) async fn port_clock(&self) -> PortTime {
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

    pub(super) fn containers(&self) -> MutexGuard<'_, ContainerTracker> {
        self.containers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
