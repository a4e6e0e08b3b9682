//! Simulated devices. Like real devices, they attach to their lane over gRPC and sign their readings.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ed25519_dalek::SigningKey;
use portcullis_client::device::{Attachment, Author, Detached, ToLane};
use portcullis_config::{PortClock, Wrong};
use portcullis_domain::barrier::{BarrierGuard, OrderRefusal};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, InspectionNo, LaneId, PassNo, SampleNo};
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_server::clock::{PortTime, unix_ms};
use portcullis_simulator::{Arrivals, Cargo, Outfit, PortOptions, PortPlan, ReadingSource};
use portcullis_wire::device::Hello;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::TERMINAL;
use super::cluster_client::Nodes;
use super::scene::Scene;

/// Truck travel time, on the port's clock, for a container that the simulated port did not announce.
const STRANGER_TRAVEL_MS: u64 = 15 * 60 * 1000;
/// Maximum number of outgoing messages queued per device.
const OUTBOX: usize = 64;
/// Number of times that a flooding detector repeats each reading.
const FLOOD: u32 = 50;

/// The state shared by all devices of a simulated port.
pub struct Port {
    /// The visits, with their ground truth.
    pub plan: PortPlan,
    /// Generates the readings.
    pub source: ReadingSource,
    /// The port's clock.
    pub clock: PortTime,
    /// The cluster.
    pub nodes: Nodes,
    /// Number of barrier orders rejected because a newer order had already been seen.
    pub stale_orders: AtomicU64,
    /// Stops all devices.
    pub stop: CancellationToken,
    /// Whether containers announced by other clients also drive up to the lanes.
    strangers: bool,
    /// Set if the lanes take part in a drill.
    scene: Option<Arc<Scene>>,
    /// Notified when a device has sent its last message for a pass.
    pub done: Option<mpsc::UnboundedSender<(InspectionNo, Instant)>>,
}

impl Port {
    /// Creates a port with `containers` generated visits. `lanes` gives the number of lanes and their devices.
    pub fn new(
        seed: u64,
        containers: u32,
        lanes: (u32, Outfit),
        clock: PortClock,
        nodes: Nodes,
        stop: CancellationToken,
    ) -> Self {
        let mut options = PortOptions::for_terminal(TERMINAL).unwrap_or_else(|_| unreachable!("a valid label"));
        // Slightly above the lanes' capacity, so that they stay busy and the scheduler has a queue.
        options.arrivals = Arrivals::Poisson { per_hour: lanes.0 * 56 };
        options.starts_at = clock.origin;
        Self {
            strangers: true,
            ..Self::playing(PortPlan::new(seed, containers, options), lanes.1, clock, nodes, stop)
        }
    }

    /// Creates a port that simulates only the visits in `plan`.
    pub fn playing(plan: PortPlan, outfit: Outfit, clock: PortClock, nodes: Nodes, stop: CancellationToken) -> Self {
        Self {
            source: ReadingSource::new(plan.seed(), outfit),
            plan,
            clock: PortTime::new(clock),
            nodes,
            stale_orders: AtomicU64::new(0),
            stop,
            strangers: false,
            scene: None,
            done: None,
        }
    }

    /// Sets the cargo shown in the X-ray images.
    pub fn with_cargo(self, cargo: Cargo) -> Self {
        Self {
            source: self.source.with_cargo(cargo),
            ..self
        }
    }

    /// Makes the lanes take part in a drill.
    pub fn in_scene(self, scene: Arc<Scene>) -> Self {
        Self {
            scene: Some(scene),
            ..self
        }
    }

    /// Sends the inspection number and the time to `done` whenever a device has sent its last message for a pass.
    pub fn telling(mut self, done: mpsc::UnboundedSender<(InspectionNo, Instant)>) -> Self {
        self.done = Some(done);
        self
    }

    fn said_everything(&self, inspection: InspectionNo) {
        if let Some(done) = &self.done {
            let _ = done.send((inspection, Instant::now()));
        }
    }
}

/// Starts the devices of every scheduled lane.
pub fn start_devices(lanes: &[LaneSpec], keys: &BTreeMap<DeviceId, SigningKey>, port: &Arc<Port>) {
    for lane in lanes.iter().filter(|lane| lane.scheduled) {
        for spec in &lane.devices {
            let Some(key) = keys.get(&spec.id).cloned() else {
                continue;
            };
            let device = Device {
                lane: lane.id,
                kind: spec.kind,
                author: Arc::new(Author::new(spec.id.clone(), unix_ms(), key.clone())),
                key,
                port: port.clone(),
                barrier: BarrierGuard::default(),
                standing: Arc::default(),
                measuring: None,
            };
            tokio::spawn(device.run());
        }
    }
}

/// A simulated device. Its state survives reconnects.
struct Device {
    lane: LaneId,
    kind: DeviceKind,
    author: Arc<Author>,
    key: SigningKey,
    port: Arc<Port>,
    barrier: BarrierGuard,
    /// The container at the lane, as seen by the controller.
    standing: Arc<Mutex<Option<EquipmentId>>>,
    measuring: Option<Measuring>,
}

/// The pass that a device is currently measuring.
struct Measuring {
    inspection: InspectionNo,
    pass: PassNo,
    task: JoinHandle<()>,
}

impl Device {
    /// Attaches to the lane, and reconnects until the port is stopped.
    async fn run(mut self) {
        let stop = self.port.stop.clone();
        // Spread the first connection attempts of a lane's devices across the nodes.
        let mut turn = self.lane.0 as usize + self.author.id().as_str().len();
        while !stop.is_cancelled() {
            let attached = tokio::select! {
                () = stop.cancelled() => break,
                attached = self.attach(turn) => attached,
            };
            self.end_measuring();
            if !attached {
                turn += 1;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Runs one attachment until it ends. Returns `true` if the lane accepted the device, in which case the caller
    /// reconnects to the same node.
    async fn attach(&mut self, turn: usize) -> bool {
        let hello = Hello {
            lane: self.lane,
            device: self.author.id().clone(),
            boot: self.author.boot(),
            home_only: true,
            pass_reports: false,
        };
        let nodes = self.port.nodes.clone();
        let asked = nodes.nth(turn);
        let Ok(mut attachment) = Attachment::open_at_home(asked, |home| nodes.at(&home.address), hello, OUTBOX).await
        else {
            return false;
        };
        let to_lane = attachment.to_lane();
        let mut welcome = false;
        loop {
            match attachment.next().await {
                Ok(message) => {
                    welcome |= matches!(message, ToDevice::Welcome { .. });
                    self.hear(message, &to_lane);
                }
                Err(Detached::ByLane(reason)) => {
                    tracing::debug!(device = %self.author.id(), %reason, "detached");
                    return welcome;
                }
                Err(Detached::Lost(_)) => return welcome,
            }
        }
    }

    fn hear(&mut self, message: ToDevice, to_lane: &ToLane) {
        match (self.kind, message) {
            (DeviceKind::Controller, ToDevice::CallUp { equipment, .. }) => self.drive_up(equipment, to_lane.clone()),
            (
                DeviceKind::Controller,
                ToDevice::Barrier {
                    equipment,
                    lane_epoch,
                    entry,
                    ..
                },
            ) => {
                if let Some(scene) = &self.port.scene {
                    scene.barrier_ordered(equipment.clone());
                }
                let mut standing = self.standing.lock().unwrap_or_else(PoisonError::into_inner);
                let stands_here = standing.as_ref() == Some(&equipment);
                match self.barrier.judge(lane_epoch, entry, stands_here) {
                    Ok(()) => *standing = None,
                    Err(OrderRefusal::Stale { .. }) => {
                        self.port.stale_orders.fetch_add(1, Ordering::Relaxed);
                    }
                    // The lane resends its last order on every attachment, even if that container has left.
                    Err(OrderRefusal::NotThere) => {}
                }
            }
            (
                DeviceKind::Sensor(modality),
                ToDevice::Start {
                    inspection,
                    equipment,
                    pass,
                    ..
                },
            ) => {
                self.end_measuring();
                self.measure(modality, inspection, equipment, pass, to_lane.clone());
            }
            (DeviceKind::Sensor(_), ToDevice::Stop { inspection, .. }) => {
                if let Some(measuring) = self.measuring.take_if(|measuring| measuring.inspection == inspection) {
                    measuring.task.abort();
                    let ended = FromDevice::PassEnded {
                        inspection,
                        pass: measuring.pass,
                    };
                    let (to_lane, port) = (to_lane.clone(), self.port.clone());
                    tokio::spawn(async move {
                        to_lane.say(ended).await;
                        port.said_everything(inspection);
                    });
                }
            }
            (_, ToDevice::Refused { reason, detail, .. }) => {
                tracing::debug!(device = %self.author.id(), %reason, detail, "refused");
            }
            _ => {}
        }
    }

    /// Simulates the truck's drive from the waiting area to the lane, then reports its arrival.
    fn drive_up(&self, equipment: EquipmentId, to_lane: ToLane) {
        let (port, standing) = (self.port.clone(), self.standing.clone());
        let known = port.plan.visit(&equipment).map(portcullis_simulator::Visit::travel_ms);
        // An unplanned container may be at another lane, where another client is replaying its pass.
        let Some(travel_ms) = known.or(port.strangers.then_some(STRANGER_TRAVEL_MS)) else {
            return;
        };
        tokio::spawn(async move {
            tokio::time::sleep(port.clock.rate.real_wait(travel_ms)).await;
            *standing.lock().unwrap_or_else(PoisonError::into_inner) = Some(equipment.clone());
            to_lane.say(FromDevice::Arrived { equipment }).await;
        });
    }

    fn measure(
        &mut self,
        modality: Modality,
        inspection: InspectionNo,
        equipment: EquipmentId,
        pass: PassNo,
        to_lane: ToLane,
    ) {
        let (port, lane) = (self.port.clone(), self.lane);
        let wrong = port.scene.as_ref().and_then(|scene| scene.wrong_in_pass(modality));
        let author = match wrong {
            Some(Wrong::Forging) => {
                let somebody = SigningKey::from_bytes(&rand::random());
                Arc::new(Author::new(self.author.id().clone(), self.author.boot(), somebody))
            }
            // Use a boot ID from before the device started.
            Some(Wrong::Replaying) => {
                let before = self.author.boot().saturating_sub(1);
                Arc::new(Author::new(self.author.id().clone(), before, self.key.clone()))
            }
            _ => self.author.clone(),
        };
        let task = tokio::spawn(async move {
            let started = Instant::now();
            if let Some(visit) = port.plan.visit(&equipment).filter(|_| wrong != Some(Wrong::Silent)) {
                for (sample, content) in port.source.readings(modality, visit) {
                    let due = started + port.clock.rate.real_wait(ReadingSource::captured_after_ms(sample));
                    tokio::time::sleep_until(due).await;
                    let now = port.clock.now();
                    let flood = (wrong == Some(Wrong::Flooding)).then(|| content.clone());
                    let reading = match content.precedes_pass() {
                        true => author.reading(content, now, None, None, SampleNo(0)),
                        false => author.reading(content, now, Some((inspection, pass)), Some(&equipment), sample),
                    };
                    if !to_lane.say(FromDevice::Reading(reading)).await {
                        return;
                    }
                    if let Some(scene) = &port.scene {
                        scene.scans(lane).await;
                    }
                    if let Some(content) = flood {
                        for _ in 0..FLOOD {
                            let about = Some((inspection, pass));
                            let again = author.reading(content.clone(), now, about, Some(&equipment), sample);
                            if !to_lane.say(FromDevice::Reading(again)).await {
                                return;
                            }
                        }
                    }
                }
            }
            to_lane.say(FromDevice::PassEnded { inspection, pass }).await;
            port.said_everything(inspection);
        });
        self.measuring = Some(Measuring { inspection, pass, task });
    }

    fn end_measuring(&mut self) {
        if let Some(measuring) = self.measuring.take() {
            measuring.task.abort();
        }
    }
}
