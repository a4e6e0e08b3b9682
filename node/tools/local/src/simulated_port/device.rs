//! Simulated devices. Like real devices, they attach to their lane over gRPC and sign their readings. A pass is one
//! trip of a container through a lane's sensors.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ed25519_dalek::SigningKey;
use portcullis_client::device::{Attachment, Detached, LaneSender, ReadingSigner};
use portcullis_config::DetectorFault;
use portcullis_domain::barrier::{BarrierGuard, OrderRefusal};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, InspectionNo, PassNo, SampleNo, Timestamp};
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_server::clock::unix_ms;
use portcullis_simulator::{ReadingSource, ScanCondition};
use portcullis_wire::device::Hello;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::port::SimulatedPort;
use super::trucks::LaneTraffic;

/// Maximum number of outgoing messages queued per device.
const OUTBOX_CAPACITY: usize = 64;
/// Number of times that a flooding detector repeats each reading.
const FLOOD_REPEATS: u32 = 50;

/// Starts the devices of every lane to which the scheduler sends containers.
pub fn start_devices(lanes: &[LaneSpec], keys: &BTreeMap<DeviceId, SigningKey>, port: &Arc<SimulatedPort>) {
    for lane in lanes.iter().filter(|lane| lane.scheduled) {
        let traffic = Arc::new(LaneTraffic::new(lane, port));
        for spec in &lane.devices {
            let Some(key) = keys.get(&spec.id).cloned() else {
                continue;
            };
            let device = Device {
                traffic: Arc::clone(&traffic),
                kind: spec.kind,
                signer: Arc::new(ReadingSigner::new(spec.id.clone(), unix_ms(), key.clone())),
                key,
                port: port.clone(),
                barrier: BarrierGuard::default(),
                container_at_lane: Arc::default(),
                active_pass: None,
            };
            tokio::spawn(device.run());
        }
    }
}

/// A simulated device. Its state survives reconnects.
struct Device {
    traffic: Arc<LaneTraffic>,
    kind: DeviceKind,
    signer: Arc<ReadingSigner>,
    key: SigningKey,
    port: Arc<SimulatedPort>,
    barrier: BarrierGuard,
    /// The container at the lane, as seen by the controller.
    container_at_lane: Arc<Mutex<Option<EquipmentId>>>,
    active_pass: Option<ActivePass>,
}

/// The pass that a device is currently measuring.
struct ActivePass {
    inspection: InspectionNo,
    pass: PassNo,
    /// When the truck leaves the sensor, if its lane keeps a pace.
    ends_at: Option<Timestamp>,
    task: JoinHandle<()>,
}

impl Device {
    /// Attaches to the lane, and reconnects until the port is stopped.
    async fn run(mut self) {
        let stop = self.port.stop.clone();
        // Spread the first connection attempts of a lane's devices across the nodes.
        let mut node_index = self.traffic.lane.0 as usize + self.signer.id().as_str().len();
        while !stop.is_cancelled() {
            let attached = tokio::select! {
                () = stop.cancelled() => break,
                attached = self.attach(node_index) => attached,
            };
            self.abort_pass();
            if !attached {
                node_index += 1;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Runs one attachment until it ends. Returns `true` if the lane accepted the device, in which case the caller
    /// reconnects to the same node.
    async fn attach(&mut self, node_index: usize) -> bool {
        let hello = Hello {
            lane: self.traffic.lane,
            device: self.signer.id().clone(),
            boot: self.signer.boot(),
            // A node that does not run this lane must refuse the attachment and name the node that does.
            home_only: true,
            pass_reports: false,
        };
        let nodes = self.port.nodes.clone();
        let channel = nodes.nth(node_index);
        let Ok(mut attachment) = Attachment::open_at_owner(
            channel,
            |owner| nodes.channel_to(&owner.address),
            hello,
            OUTBOX_CAPACITY,
        )
        .await
        else {
            return false;
        };
        let to_lane = attachment.sender();
        let mut accepted = false;
        loop {
            match attachment.next().await {
                Ok(message) => {
                    accepted |= matches!(message, ToDevice::Welcome { .. });
                    self.handle_message(message, &to_lane);
                }
                Err(Detached::ByLane(reason)) => {
                    tracing::debug!(device = %self.signer.id(), %reason, "detached");
                    return accepted;
                }
                Err(Detached::Lost(_)) => return accepted,
            }
        }
    }

    fn handle_message(&mut self, message: ToDevice, to_lane: &LaneSender) {
        match (self.kind, message) {
            (
                DeviceKind::Controller,
                ToDevice::CallUp {
                    inspection, equipment, ..
                },
            ) => self.drive_up(inspection, equipment, to_lane.clone()),
            (
                DeviceKind::Controller,
                ToDevice::Barrier {
                    equipment,
                    lane_epoch,
                    entry,
                    ..
                },
            ) => {
                if let Some(drill) = &self.port.drill {
                    drill.record_barrier_order(equipment.clone());
                }
                let mut container_at_lane = self.container_at_lane.lock().unwrap_or_else(PoisonError::into_inner);
                let is_at_lane = container_at_lane.as_ref() == Some(&equipment);
                match self.barrier.validate_order(lane_epoch, entry, is_at_lane) {
                    Ok(()) => *container_at_lane = None,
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
                self.abort_pass();
                self.measure(modality, inspection, equipment, pass, to_lane.clone());
            }
            (DeviceKind::Sensor(_), ToDevice::Stop { inspection, .. }) => {
                if let Some(active) = self.active_pass.take_if(|active| active.inspection == inspection) {
                    active.task.abort();
                    let ended = FromDevice::PassEnded {
                        inspection,
                        pass: active.pass,
                    };
                    let (to_lane, port) = (to_lane.clone(), self.port.clone());
                    tokio::spawn(async move {
                        port.sleep_until(active.ends_at.unwrap_or(Timestamp(0))).await;
                        to_lane.send(ended).await;
                        port.notify_pass_ended(inspection);
                    });
                }
            }
            (_, ToDevice::Refused { reason, detail, .. }) => {
                tracing::debug!(device = %self.signer.id(), %reason, detail, "refused");
            }
            _ => {}
        }
    }

    /// Simulates the truck's drive from the waiting area to the lane, then reports its arrival.
    fn drive_up(&self, inspection: InspectionNo, equipment: EquipmentId, to_lane: LaneSender) {
        let (port, traffic) = (self.port.clone(), self.traffic.clone());
        let container_at_lane = self.container_at_lane.clone();
        tokio::spawn(async move {
            match (&port.trucks, port.plan.visit(&equipment)) {
                (Some(trucks), _) if traffic.bring(&port, trucks, inspection).await.is_some() => {}
                (None, Some(visit)) => tokio::time::sleep(port.clock.rate.real_duration(visit.travel_ms())).await,
                _ => return,
            }
            *container_at_lane.lock().unwrap_or_else(PoisonError::into_inner) = Some(equipment.clone());
            to_lane.send(FromDevice::Arrived { equipment }).await;
        });
    }

    fn measure(
        &mut self,
        modality: Modality,
        inspection: InspectionNo,
        equipment: EquipmentId,
        pass: PassNo,
        to_lane: LaneSender,
    ) {
        let (port, lane) = (self.port.clone(), self.traffic.lane);
        let turn = self.traffic.turn(&equipment);
        let ends_at = turn.as_ref().map(|turn| turn.ends_at);
        let fault = port.drill.as_ref().and_then(|drill| drill.fault_for_pass(modality));
        let signer = match fault {
            Some(DetectorFault::Forging) => {
                let forged_key = SigningKey::from_bytes(&rand::random());
                Arc::new(ReadingSigner::new(
                    self.signer.id().clone(),
                    self.signer.boot(),
                    forged_key,
                ))
            }
            // Use a boot ID from before the device started.
            Some(DetectorFault::Replaying) => {
                let earlier_boot = self.signer.boot().saturating_sub(1);
                Arc::new(ReadingSigner::new(
                    self.signer.id().clone(),
                    earlier_boot,
                    self.key.clone(),
                ))
            }
            _ => self.signer.clone(),
        };
        let task = tokio::spawn(async move {
            let started = Instant::now();
            let left_ms = ends_at.map_or(u64::MAX, |ends_at| ends_at.millis_since(port.clock.now()));
            let planned = port.plan.visit(&equipment);
            // A declaration does not mention a second container on the truck, or a scanner's defects.
            let source = planned.map_or(port.source.with_condition(ScanCondition::Plain), |_| port.source);
            let visit = planned.or(turn.as_ref().map(|turn| &*turn.visit));
            if let Some(visit) = visit.filter(|_| fault != Some(DetectorFault::Silent)) {
                for (sample, content) in source.readings(modality, visit) {
                    let after_ms = ReadingSource::captured_after_ms(sample).min(left_ms);
                    let due = started + port.clock.rate.real_duration(after_ms);
                    tokio::time::sleep_until(due).await;
                    let now = port.clock.now();
                    let content_to_repeat = (fault == Some(DetectorFault::Flooding)).then(|| content.clone());
                    let reading = match content.precedes_pass() {
                        true => signer.sign_next_reading(content, now, None, None, SampleNo(0)),
                        false => {
                            signer.sign_next_reading(content, now, Some((inspection, pass)), Some(&equipment), sample)
                        }
                    };
                    if !to_lane.send(FromDevice::Reading(reading)).await {
                        return;
                    }
                    if let Some(drill) = &port.drill {
                        drill.on_reading_sent(lane).await;
                    }
                    if let Some(content) = content_to_repeat {
                        for _ in 0..FLOOD_REPEATS {
                            let current_pass = Some((inspection, pass));
                            let duplicate =
                                signer.sign_next_reading(content.clone(), now, current_pass, Some(&equipment), sample);
                            if !to_lane.send(FromDevice::Reading(duplicate)).await {
                                return;
                            }
                        }
                    }
                }
            }
            port.sleep_until(ends_at.unwrap_or(Timestamp(0))).await;
            to_lane.send(FromDevice::PassEnded { inspection, pass }).await;
            port.notify_pass_ended(inspection);
        });
        self.active_pass = Some(ActivePass {
            inspection,
            pass,
            ends_at,
            task,
        });
    }

    fn abort_pass(&mut self) {
        if let Some(active) = self.active_pass.take() {
            active.task.abort();
        }
    }
}
