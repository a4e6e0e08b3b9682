//! The test harness: nodes that share one real in-memory ledger, and simulated devices.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ed25519_dalek::{Signer as _, SigningKey};
use portcullis_detectors::algorithm::{Cause, Failure, Input, Model, Output};
use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality, ReadingRange, Step, Weights};
use portcullis_domain::id::{
    BootId, ClusterId, DeviceId, Digest, InspectionNo, LaneId, NodeId, PassNo, Principal, RequestId, SampleNo,
    SourceId, TerminalId, Timestamp,
};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest};
use portcullis_domain::message::{Envelope, FromDevice, ToDevice};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::{
    DetectorCounts, OcrCandidate, RadiationKind, RadiationSample, Reading, ReadingContent, ReadingHeader, Recognition,
    SignedReading, Weighing,
};
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_domain::version::Version;
use portcullis_ledger::{Ledger, LogEntry, RecordTask};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use crate::{
    AlgorithmClient, AttachRequest, BlobError, BoxFuture, Clock, DeviceConnection, Host, HostConfig, HostServices,
    LedgerView, LinkError, NodeLink, ProcessIdentity, ProposeError, Proposer, Quorum, ReadingDecoder, ReadingStore,
};

pub(super) const LANE: LaneId = LaneId(1);
pub(super) const CONTAINER: &str = "CBHU6192031";

/// A fault injected into the next actor command that is proposed.
#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    NotApplied,
    /// The command is applied, but the proposer gets no outcome.
    ResponseLost,
    /// The command is not applied, and the proposer gets no outcome.
    RequestLost,
    Slow(Duration),
}

/// A cluster without consensus: commands are applied directly to one shared ledger.
pub(super) struct TestCluster {
    ledger: Mutex<Arc<Ledger>>,
    pub(super) log: Mutex<Vec<LogEntry>>,
    pub(super) faults: Mutex<VecDeque<Fault>>,
    pub(super) quorum: watch::Sender<bool>,
    pub(super) blobs: Mutex<BTreeMap<Digest, Arc<[u8]>>>,
    /// Makes every write to the blob store fail.
    pub(super) store_full: AtomicBool,
    /// Makes the next clock read panic, which crashes the calling actor.
    pub(super) clock_panics: AtomicBool,
    views: Mutex<Vec<Arc<Replica>>>,
    hosts: Mutex<BTreeMap<NodeId, Host>>,
    /// Decoded readings, keyed by their signed body. In tests, a body is just a unique id instead of a real encoding.
    readings: Mutex<HashMap<Vec<u8>, Reading>>,
    next_id: AtomicU64,
    /// The number of actors' messages that have gone from one node to another.
    pub(super) linked_messages: AtomicU64,
    started: Instant,
}

/// One node's view of the shared ledger.
struct Replica {
    cluster: Arc<TestCluster>,
    /// A fixed snapshot, set while the node simulates a partition or pause.
    frozen: Mutex<Option<Arc<Ledger>>>,
    changes: watch::Sender<u64>,
}

impl LedgerView for Replica {
    fn ledger(&self) -> Arc<Ledger> {
        self.frozen
            .lock()
            .unwrap()
            .clone()
            .unwrap_or_else(|| self.cluster.ledger())
    }
    fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}

/// Fake implementations of all the host's dependencies except the ledger view.
pub(super) struct FakeServices(pub(super) Arc<TestCluster>);

impl Proposer for FakeServices {
    fn propose(&self, body: CommandBody, _: String) -> BoxFuture<'_, Result<Outcome, ProposeError>> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(1)).await;
            let fault = match &body {
                CommandBody::Actor(_) => self.0.faults.lock().unwrap().pop_front(),
                _ => None,
            };
            match fault {
                Some(Fault::NotApplied) => Err(ProposeError::NotApplied {
                    reason: "no leader".to_owned(),
                    retry_after: Duration::from_millis(5),
                }),
                Some(Fault::ResponseLost) => {
                    self.0.apply(body);
                    Err(ProposeError::Unknown)
                }
                Some(Fault::RequestLost) => Err(ProposeError::Unknown),
                Some(Fault::Slow(delay)) => {
                    tokio::time::sleep(delay).await;
                    Ok(self.0.apply(body))
                }
                None => Ok(self.0.apply(body)),
            }
        })
    }
}

impl NodeLink for FakeServices {
    fn tell(&self, node: NodeId, envelope: Envelope) -> Result<(), LinkError> {
        let host = self
            .0
            .hosts
            .lock()
            .unwrap()
            .get(&node)
            .cloned()
            .ok_or(LinkError::Unreachable)?;
        self.0.linked_messages.fetch_add(1, Ordering::Relaxed);
        host.deliver(envelope).map_err(|_| LinkError::Overloaded)
    }
}

impl ReadingStore for FakeServices {
    /// Returns clean evidence for each sensor of [`fully_equipped_lane`], regardless of the record. Fails if `store_full` is set.
    fn interpret(&self, task: RecordTask) -> BoxFuture<'_, Result<(Scan, Analysis), BlobError>> {
        Box::pin(async move {
            self.put(task.inspection, Vec::new()).await?;
            let case = self.0.case(task.inspection);
            let clean = |modality| Evidence {
                modality,
                readings: Some(ReadingRange {
                    device: task.scan.origin.scanner().unwrap().clone(),
                    boot: 1,
                    first: 1,
                    last: 1,
                }),
                captured_at: task.scan.captured_at,
                findings: Vec::new(),
                steps: vec![Step {
                    sample: SampleNo(1),
                    ability: DetectionCapability::Clear,
                    weights: Weights([-5000; 6]),
                }],
                ..case.manifest_evidence().unwrap().clone()
            };
            let evidence = [Modality::Radiation, Modality::Weighbridge, Modality::Ocr]
                .map(clean)
                .to_vec();
            Ok((
                task.scan,
                Analysis {
                    evidence,
                    manifest: case.manifest_digest(),
                },
            ))
        })
    }

    fn put(&self, _: InspectionNo, blobs: Vec<(Digest, Arc<[u8]>)>) -> BoxFuture<'_, Result<(), BlobError>> {
        Box::pin(async move {
            if self.0.store_full.load(Ordering::SeqCst) {
                return Err(BlobError("the disk is full".to_owned()));
            }
            for (digest, bytes) in &blobs {
                assert_eq!(
                    *digest,
                    Digest::of(bytes),
                    "readings must be stored under the digest of their bytes"
                );
            }
            self.0.blobs.lock().unwrap().extend(blobs);
            Ok(())
        })
    }
}

impl Clock for FakeServices {
    fn now(&self) -> Timestamp {
        assert!(
            !self.0.clock_panics.swap(false, Ordering::SeqCst),
            "injected clock panic"
        );
        self.0.now()
    }
}

impl Quorum for FakeServices {
    fn has_quorum(&self) -> bool {
        *self.0.quorum.borrow()
    }
    fn changes(&self) -> watch::Receiver<bool> {
        self.0.quorum.subscribe()
    }
}

/// The model `length` scores opaque readings by their total length. Any other model times out.
impl AlgorithmClient for FakeServices {
    fn score<'a>(&'a self, model: &'a Model, input: &'a Input) -> BoxFuture<'a, Result<Output, Failure>> {
        Box::pin(async move {
            match (model.name.as_str(), input) {
                ("length", Input::Readings(readings)) => Ok(Output {
                    score: readings.concat().len() as f64,
                    regions: Vec::new(),
                }),
                _ => {
                    tokio::time::sleep(Duration::from_secs(60)).await;
                    Err(Cause::Timeout.with_detail("no response"))
                }
            }
        })
    }
}

impl ReadingDecoder for FakeServices {
    fn decode(&self, body: &[u8]) -> Result<Reading, String> {
        self.0
            .readings
            .lock()
            .unwrap()
            .get(body)
            .cloned()
            .ok_or_else(|| "not a reading".to_owned())
    }
}

/// A node of the test cluster.
pub(super) struct Node {
    pub(super) id: NodeId,
    pub(super) boot: BootId,
    pub(super) host: Host,
    view: Arc<Replica>,
}

impl Node {
    /// Stops the node's replica from advancing, as in a pause or network partition.
    pub(super) fn freeze(&self) {
        *self.view.frozen.lock().unwrap() = Some(self.view.cluster.ledger());
    }

    pub(super) fn thaw(&self) {
        *self.view.frozen.lock().unwrap() = None;
        self.view.changes.send_modify(|n| *n += 1);
    }

    pub(super) fn runs(&self, key: &ActorKey) -> bool {
        self.host.running_actors().iter().any(|(running, _)| running == key)
    }
}

impl TestCluster {
    pub(super) fn new() -> Arc<Self> {
        let _ = tracing_subscriber::fmt()
            .with_env_filter(tracing_subscriber::EnvFilter::from_default_env())
            .with_test_writer()
            .try_init();
        let cluster = Arc::new(Self {
            ledger: Mutex::new(Arc::new(Ledger::new())),
            log: Mutex::new(Vec::new()),
            faults: Mutex::new(VecDeque::new()),
            quorum: watch::channel(true).0,
            blobs: Mutex::new(BTreeMap::new()),
            store_full: AtomicBool::new(false),
            clock_panics: AtomicBool::new(false),
            views: Mutex::new(Vec::new()),
            hosts: Mutex::new(BTreeMap::new()),
            readings: Mutex::new(HashMap::new()),
            next_id: AtomicU64::new(1),
            linked_messages: AtomicU64::new(0),
            started: Instant::now(),
        });
        let bootstrap = ClusterCommand::Found {
            cluster: ClusterId([7; 16]),
            policy: Policy::initial().into(),
        };
        cluster.apply_ok(CommandBody::Cluster(bootstrap));
        let version = Version::NEWEST;
        cluster.apply_external(ExternalBody::FinishUpgrade { version });
        cluster
    }

    /// Returns port time, which runs ten times as fast as Tokio's clock.
    pub(super) fn now(&self) -> Timestamp {
        let real = u64::try_from(self.started.elapsed().as_millis()).unwrap();
        Timestamp(1_700_000_000_000 + 10 * real)
    }

    pub(super) fn ledger(&self) -> Arc<Ledger> {
        Arc::clone(&self.ledger.lock().unwrap())
    }

    pub(super) fn apply(&self, body: CommandBody) -> Outcome {
        let command = Command {
            at: self.now(),
            traceparent: String::new(),
            body,
        };
        let outcome = {
            let mut current = self.ledger.lock().unwrap();
            let mut ledger = Ledger::clone(&current);
            let application = ledger.apply(command);
            *current = Arc::new(ledger);
            let outcome = application.outcome.clone();
            self.log.lock().unwrap().extend(application.into_entries());
            outcome
        };
        for view in self.views.lock().unwrap().iter() {
            if view.frozen.lock().unwrap().is_none() {
                view.changes.send_modify(|n| *n += 1);
            }
        }
        outcome
    }

    pub(super) fn apply_ok(&self, body: CommandBody) {
        let outcome = self.apply(body);
        assert_eq!(outcome.refusal(), None);
    }

    pub(super) fn apply_external(&self, body: ExternalBody) {
        let request_no = self.next_id.fetch_add(1, Ordering::Relaxed);
        self.apply_ok(CommandBody::External(ExternalCommand {
            source: SourceId::new("test").unwrap(),
            request: RequestId::new(format!("r{request_no}")).unwrap(),
            principal: Principal::new("tester").unwrap(),
            body,
        }));
    }

    pub(super) async fn start_node(self: &Arc<Self>, id: u64) -> Node {
        self.start_process(id, 1000 + id).await
    }

    pub(super) async fn start_process(self: &Arc<Self>, id: u64, boot: u64) -> Node {
        self.start_process_with(id, boot, None).await
    }

    /// Starts a process whose replica stays at the current state until it is thawed.
    pub(super) async fn start_lagging_process(self: &Arc<Self>, id: u64, boot: u64) -> Node {
        self.start_process_with(id, boot, Some(self.ledger())).await
    }

    async fn start_process_with(self: &Arc<Self>, id: u64, boot: u64, frozen: Option<Arc<Ledger>>) -> Node {
        let identity = ProcessIdentity {
            node: NodeId(id),
            boot: BootId(boot),
        };
        let view = Arc::new(Replica {
            cluster: Arc::clone(self),
            frozen: Mutex::new(frozen),
            changes: watch::channel(0).0,
        });
        self.views.lock().unwrap().push(Arc::clone(&view));
        let shared = Arc::new(FakeServices(Arc::clone(self)));
        let services = HostServices {
            proposer: shared.clone(),
            ledger: view.clone(),
            link: shared.clone(),
            blobs: shared.clone(),
            clock: shared.clone(),
            quorum: shared.clone(),
            algorithms: shared.clone(),
            decoder: shared,
        };
        let mut config = HostConfig::new(identity);
        config.version = Version::NEWEST.number();
        let host = Host::start(config, services).await.unwrap();
        self.hosts.lock().unwrap().insert(identity.node, host.clone());
        Node {
            id: identity.node,
            boot: identity.boot,
            host,
            view,
        }
    }

    /// Starts a single node as leader, so that it runs all actors.
    pub(super) async fn start_leader(self: &Arc<Self>) -> Node {
        let node = self.start_node(1).await;
        node.host.leader_changed(Some(1));
        node
    }

    pub(super) fn place(&self, key: ActorKey, node: &Node) {
        let expect = self
            .ledger()
            .placement(&key)
            .map_or(portcullis_domain::id::Epoch::NONE, |p| p.epoch);
        self.apply_ok(CommandBody::Cluster(ClusterCommand::Place {
            key,
            expect,
            node: node.id,
            boot: node.boot,
        }));
    }

    pub(super) fn announce(&self, equipment: &str) -> InspectionNo {
        self.announce_ready_at(equipment, None)
    }

    pub(super) fn announce_ready_at(&self, equipment: &str, ready_at: Option<Timestamp>) -> InspectionNo {
        let equipment = EquipmentId::new(equipment).unwrap();
        let goods = GoodsItem {
            sequence: 1,
            commodity_code: "94036000".into(),
            description: "wooden furniture".into(),
            gross_mass_g: Some(14_000_000),
            origin: "SE".into(),
            ..GoodsItem::default()
        };
        let manifest = Manifest {
            goods: vec![goods],
            gross_mass_g: Some(14_000_000),
            tare_mass_g: Some(3_800_000),
            size_type: "45G1".into(),
            seals: vec!["S1".into()],
            ..Manifest::default()
        };
        self.apply_external(ExternalBody::Announce(Announcement {
            equipment: equipment.clone(),
            terminal: terminal(),
            ready_at,
            due_at: None,
            priority: 0,
            manifest: manifest.into(),
            findings: Vec::new(),
        }));
        self.ledger().open_inspection(&equipment).unwrap().no
    }

    pub(super) fn case(&self, inspection_no: InspectionNo) -> Arc<Inspection> {
        Arc::clone(self.ledger().inspection(inspection_no).unwrap())
    }

    /// Returns the kinds of the events logged for an inspection, in order.
    pub(super) fn event_kinds(&self, inspection_no: InspectionNo) -> Vec<&'static str> {
        let log = self.log.lock().unwrap();
        log.iter()
            .filter(|entry| entry.leaf().event.subjects().inspections.contains(&inspection_no))
            .map(|entry| entry.leaf().event.kind())
            .collect()
    }

    pub(super) fn count_events(&self, predicate: impl Fn(&Event) -> bool) -> usize {
        self.log
            .lock()
            .unwrap()
            .iter()
            .filter(|entry| predicate(&entry.leaf().event))
            .count()
    }

    /// Polls until `condition` holds. Panics after ten minutes of virtual time.
    pub(super) async fn wait_until(&self, what: &str, condition: impl Fn(&Ledger) -> bool) {
        for _ in 0..60_000 {
            if condition(&self.ledger()) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let event_kinds: Vec<_> = self.log.lock().unwrap().iter().map(|e| e.leaf().event.kind()).collect();
        panic!("timed out waiting for {what}; log: {event_kinds:?}");
    }

    pub(super) async fn wait_for_conclusion(&self, inspection_no: InspectionNo) {
        self.wait_until("the conclusion", |ledger| {
            ledger.inspection(inspection_no).unwrap().conclusion.is_some()
        })
        .await;
    }

    pub(super) async fn wait_until_running(&self, key: &ActorKey) {
        self.wait_until("the placement", |ledger| {
            ledger.placement(key).is_some_and(|placement| placement.live)
        })
        .await;
        let placement = *self.ledger().placement(key).unwrap();
        for _ in 0..1000 {
            let running = self
                .hosts
                .lock()
                .unwrap()
                .get(&placement.node)
                .unwrap()
                .running_actors();
            if running.contains(&(key.clone(), placement.epoch)) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("{key} was placed on {} and does not run there", placement.node);
    }

    fn host_of(&self, lane: LaneId) -> Option<Host> {
        let ledger = self.ledger();
        let placement = ledger
            .placement(&ActorKey::Lane(lane))
            .filter(|placement| placement.live)?;
        self.hosts.lock().unwrap().get(&placement.node).cloned()
    }
}

pub(super) fn terminal() -> TerminalId {
    TerminalId::new("north").unwrap()
}

pub(super) fn signing_key(device: &str) -> SigningKey {
    SigningKey::from_bytes(&Digest::of(device.as_bytes()).0)
}

pub(super) fn device_spec(id: &str, kind: DeviceKind) -> DeviceSpec {
    DeviceSpec {
        id: DeviceId::new(id).unwrap(),
        kind,
        public_key: signing_key(id).verifying_key().to_bytes(),
    }
}

/// Returns a lane with a radiation portal, a weighbridge, an OCR camera and a controller.
pub(super) fn fully_equipped_lane(id: LaneId) -> LaneSpec {
    let device = |name: &str, kind| device_spec(&format!("{name}-{}", id.0), kind);
    LaneSpec {
        id,
        terminal: terminal(),
        devices: vec![
            device("portal", DeviceKind::Sensor(Modality::Radiation)),
            device("scale", DeviceKind::Sensor(Modality::Weighbridge)),
            device("camera", DeviceKind::Sensor(Modality::Ocr)),
            device("controller", DeviceKind::Controller),
        ],
        nodes: Vec::new(),
        usual_pass_s: 60,
        scheduled: true,
    }
}

/// A device driven step by step by a test.
pub(super) struct TestDevice {
    cluster: Arc<TestCluster>,
    pub(super) id: DeviceId,
    lane: LaneId,
    pub(super) boot: u64,
    pub(super) sequence: u64,
    pub(super) key: SigningKey,
    pub(super) incoming: mpsc::Receiver<ToDevice>,
    connection: Option<DeviceConnection>,
}

impl TestDevice {
    pub(super) async fn attach(cluster: &Arc<TestCluster>, lane: LaneId, name: &str) -> Self {
        let mut device = Self {
            cluster: Arc::clone(cluster),
            id: DeviceId::new(name).unwrap(),
            lane,
            boot: 1,
            sequence: 0,
            key: signing_key(name),
            incoming: mpsc::channel(1).1,
            connection: None,
        };
        device.reattach().await;
        device
    }

    pub(super) async fn reattach(&mut self) {
        self.connection = None;
        for _ in 0..60_000 {
            let (outgoing, incoming) = mpsc::channel(64);
            let request = AttachRequest {
                lane: self.lane,
                device: self.id.clone(),
                boot: self.boot,
                outgoing,
            };
            if let Some(host) = self.cluster.host_of(self.lane)
                && let Ok(connection) = host.attach(request)
            {
                self.incoming = incoming;
                self.connection = Some(connection);
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("{} could not attach", self.id);
    }

    pub(super) fn disconnect(&mut self) {
        self.connection = None;
    }

    pub(super) async fn send(&self, message: FromDevice) {
        if let Some(connection) = &self.connection {
            let _ = connection.deliver(message, String::new()).await;
        }
    }

    /// Returns the header of the next reading. It omits the pass number, like a device that does not know that field.
    pub(super) fn next_header(&mut self, inspection: Option<InspectionNo>, sample: u32) -> ReadingHeader {
        self.sequence += 1;
        ReadingHeader {
            device: self.id.clone(),
            boot: self.boot,
            sequence: self.sequence,
            captured_at: self.cluster.now(),
            inspection,
            pass: None,
            equipment: None,
            sample: SampleNo(sample),
        }
    }

    pub(super) fn sign(&self, header: ReadingHeader, content: ReadingContent) -> SignedReading {
        let body = self
            .cluster
            .next_id
            .fetch_add(1, Ordering::Relaxed)
            .to_be_bytes()
            .to_vec();
        self.cluster
            .readings
            .lock()
            .unwrap()
            .insert(body.clone(), Reading { header, content });
        let mut reading = SignedReading {
            body,
            signature: Vec::new(),
        };
        reading.signature = self.key.sign(&reading.digest().0).to_bytes().to_vec();
        reading
    }

    pub(super) async fn send_reading(
        &mut self,
        inspection: Option<InspectionNo>,
        sample: u32,
        content: ReadingContent,
    ) {
        let header = self.next_header(inspection, sample);
        let reading = self.sign(header, content);
        self.send(FromDevice::Reading(reading)).await;
    }

    pub(super) async fn report_arrival(&self, equipment: &EquipmentId) {
        self.send(FromDevice::Arrived {
            equipment: equipment.clone(),
        })
        .await;
    }

    /// Skips messages until `pick` returns `Some`. Panics if the device is detached or the wait times out.
    pub(super) async fn expect_message<T>(&mut self, what: &str, pick: impl Fn(&ToDevice) -> Option<T>) -> T {
        let wait = tokio::time::timeout(Duration::from_secs(600), async {
            loop {
                match self.incoming.recv().await {
                    Some(message) => {
                        if let Some(found) = pick(&message) {
                            return Some(found);
                        }
                    }
                    None => return None,
                }
            }
        });
        match wait.await {
            Ok(Some(found)) => found,
            Ok(None) => panic!("{}: detached before {what}", self.id),
            Err(_) => panic!("{}: timed out waiting for {what}", self.id),
        }
    }

    pub(super) async fn expect_start(&mut self) -> (InspectionNo, PassNo) {
        self.expect_message("start", |message| match message {
            ToDevice::Start { inspection, pass, .. } => Some((*inspection, *pass)),
            _ => None,
        })
        .await
    }

    pub(super) async fn expect_refusal(&mut self) -> String {
        self.expect_message("a refusal", |message| match message {
            ToDevice::Refused { reason, .. } => Some(reason.to_string()),
            _ => None,
        })
        .await
    }

    pub(super) async fn expect_barrier(&mut self) -> ToDevice {
        self.expect_message("a barrier order", |message| match message {
            ToDevice::Barrier { .. } => Some(message.clone()),
            _ => None,
        })
        .await
    }
}

/// Returns a radiation sample with the given gamma count and a background neutron count.
pub(super) fn gamma_sample(gamma: u64) -> RadiationSample {
    portal_sample(gamma, 1)
}

/// Returns sample number `sample` of a pass. Its counts vary, because a portal with constant ones is stuck.
pub(super) fn pass_sample(gamma: u64, sample: u32) -> ReadingContent {
    ReadingContent::Radiation(gamma_sample(gamma + u64::from(sample % 2)))
}

/// Containers with this owner code emit gamma rays and neutrons.
pub(super) const RADIOACTIVE_OWNER_CODE: &str = "HOTU";

pub(super) fn portal_sample(gamma: u64, neutrons: u64) -> RadiationSample {
    let detector = |name: &str, kind, counts| DetectorCounts {
        name: name.to_owned(),
        kind,
        live_time_us: 250_000,
        counts,
        spectrum: None,
        windows: Vec::new(),
        description: Default::default(),
    };
    RadiationSample {
        real_time_us: 250_000,
        detectors: vec![
            detector("g", RadiationKind::Gamma, gamma),
            detector("n", RadiationKind::Neutron, neutrons),
        ],
    }
}

pub(super) fn weighbridge_reading() -> ReadingContent {
    ReadingContent::Weighing(Weighing {
        gross_mass_kg: 14_000 + 3_800 + 15_000,
        vehicle_mass_kg: Some(15_000),
        sigma_kg: Some(50),
        speed_mm_s: 1_000,
        axles_kg: Vec::new(),
    })
}

pub(super) fn ocr_reading(text: &str) -> ReadingContent {
    let candidates = vec![OcrCandidate {
        text: text.to_owned(),
        confidence_permille: 980,
    }];
    ReadingContent::Recognition(Recognition { candidates, seal: None })
}

/// The number of samples that a test portal sends unless it is stopped early.
pub(super) const PORTAL_SAMPLES: u32 = 60;

/// Spawns a sensor that measures every pass and reattaches whenever it is detached.
pub(super) fn spawn_sensor(mut device: TestDevice, modality: Modality) -> tokio::task::JoinHandle<()> {
    tokio::spawn(async move {
        loop {
            match device.incoming.recv().await {
                None => device.reattach().await,
                Some(ToDevice::Start {
                    inspection,
                    pass,
                    equipment,
                    ..
                }) => {
                    measure_pass(&mut device, modality, inspection, pass, &equipment).await;
                }
                Some(_) => {}
            }
        }
    })
}

async fn measure_pass(
    device: &mut TestDevice,
    modality: Modality,
    inspection: InspectionNo,
    pass: PassNo,
    equipment: &EquipmentId,
) {
    match modality {
        Modality::Radiation => {
            for _ in 0..4 {
                device
                    .send_reading(None, 0, ReadingContent::RadiationBackground(gamma_sample(500)))
                    .await;
            }
            for sample in 1..=PORTAL_SAMPLES {
                tokio::time::sleep(Duration::from_millis(25)).await;
                match device.incoming.try_recv() {
                    Ok(ToDevice::Stop { .. }) | Err(mpsc::error::TryRecvError::Disconnected) => break,
                    _ => {}
                }
                let is_radioactive = equipment.as_str().starts_with(RADIOACTIVE_OWNER_CODE);
                let counts = if is_radioactive {
                    portal_sample(5_000 + u64::from(sample % 2), 80)
                } else {
                    // Equal counts for two containers would be a copy.
                    gamma_sample(480 + u64::from(sample * 7 % 13) + (inspection.0 >> (sample - 1)) % 2)
                };
                let content = ReadingContent::Radiation(counts);
                device.send_reading(Some(inspection), sample, content).await;
            }
        }
        Modality::Weighbridge => device.send_reading(Some(inspection), 1, weighbridge_reading()).await,
        _ => {
            device
                .send_reading(Some(inspection), 1, ocr_reading(equipment.as_str()))
                .await
        }
    }
    device.send(FromDevice::PassEnded { inspection, pass }).await;
}

/// Spawns a controller that reports each truck half a second after its call-up. Returns the barrier orders that it
/// receives.
pub(super) fn spawn_controller(mut device: TestDevice) -> mpsc::UnboundedReceiver<ToDevice> {
    let (orders, received) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        loop {
            match device.incoming.recv().await {
                None => device.reattach().await,
                Some(ToDevice::CallUp { equipment, .. }) => {
                    tokio::time::sleep(Duration::from_millis(500)).await;
                    device.report_arrival(&equipment).await;
                }
                Some(order @ ToDevice::Barrier { .. }) => {
                    let _ = orders.send(order);
                }
                Some(_) => {}
            }
        }
    });
    received
}

/// Spawns all devices of a [`fully_equipped_lane`]. Returns the barrier orders.
pub(super) async fn spawn_lane_devices(cluster: &Arc<TestCluster>, lane: LaneId) -> mpsc::UnboundedReceiver<ToDevice> {
    for (name, modality) in [
        ("portal", Modality::Radiation),
        ("scale", Modality::Weighbridge),
        ("camera", Modality::Ocr),
    ] {
        spawn_sensor(
            TestDevice::attach(cluster, lane, &format!("{name}-{}", lane.0)).await,
            modality,
        );
    }
    spawn_controller(TestDevice::attach(cluster, lane, &format!("controller-{}", lane.0)).await)
}
