//! A simulated lane device. It attaches to a random node, disconnects and reattaches, and sometimes attaches twice at
//! once.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ed25519_dalek::SigningKey;
use portcullis_client::device::{Attachment, LaneSender};
use portcullis_domain::barrier::BarrierGuard;
use portcullis_domain::id::{DeviceId, LaneId};
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::message::ToDevice;
use portcullis_domain::reading::SignedReading;
use portcullis_wire::device::Hello;
use portcullis_wire::status::LaneOwner;
use rand::RngExt as _;
use tokio::time::timeout;
use tonic::Status;
use tonic::transport::Channel;

use super::client::Client;
use super::shared::Shared;
use super::{controller, sensor};

const ATTACH_TIMEOUT: Duration = Duration::from_millis(2500);
/// Maximum number of messages queued for the socket.
const OUTBOX_CAPACITY: usize = 64;
const RECONNECT_DELAY: Duration = Duration::from_millis(150);

/// A lane controller or sensor.
pub(super) struct Device {
    pub(super) shared: Arc<Shared>,
    pub(super) id: DeviceId,
    pub(super) lane: LaneId,
    pub(super) kind: DeviceKind,
    pub(super) key: SigningKey,
    state: Mutex<DeviceState>,
}

/// Device state that persists across attachments.
#[derive(Default)]
pub(super) struct DeviceState {
    /// Boot id, incremented on each simulated restart.
    pub(super) boot: u64,
    /// Sequence number of the last reading in this boot.
    pub(super) sequence: u64,
    /// Decides whether to obey a barrier order.
    pub(super) barrier: BarrierGuard,
    /// Recent readings, retained for replay faults.
    pub(super) past_readings: VecDeque<SignedReading>,
    attachments: u64,
}

impl Device {
    pub(super) fn new(shared: &Arc<Shared>, lane: LaneId, id: DeviceId, kind: DeviceKind, key: SigningKey) -> Self {
        Self {
            shared: shared.clone(),
            id,
            lane,
            kind,
            key,
            state: Mutex::default(),
        }
    }

    /// Attaches to the cluster and reattaches after every disconnect. Never returns.
    pub(super) async fn run(self: Arc<Self>) {
        let mut client = Client::new(&self.shared, self.id.as_str());
        // Use the current time as the boot id. It exceeds every earlier boot id, including those from a previous run
        // against this cluster.
        self.state().boot = self.shared.port_clock().await.now().0;
        loop {
            // Every connection is dropped eventually, and some after a few seconds.
            let lifetime_ms = match client.misbehaves(|rates| rates.drop) {
                true => client.rng.random_range(300..10_000),
                false => client.rng.random_range(20_000..120_000),
            };
            let attached = async {
                if client.misbehaves(|rates| rates.twice) {
                    self.shared.counts().record_event("attached_twice");
                    let (first, second) = (self.run_attachment(), self.run_attachment());
                    tokio::join!(first, second);
                } else {
                    self.run_attachment().await;
                }
            };
            let dropped = timeout(Duration::from_millis(lifetime_ms), attached).await.is_err();
            if dropped {
                self.shared.counts().record_event("dropped");
            }
            if dropped && client.rng.random_range(0..3) == 0 && !self.shared.is_winding_down() {
                let mut state = self.state();
                state.boot += 1;
                state.sequence = 0;
                self.shared.counts().record_event("device_restart");
            }
            client.pause(RECONNECT_DELAY).await;
        }
    }

    /// Attaches to a random node and handles its messages until the stream ends.
    async fn run_attachment(self: &Arc<Self>) {
        let (boot, attachment_number) = {
            let mut state = self.state();
            state.attachments += 1;
            (state.boot, state.attachments)
        };
        let mut client = Client::new(&self.shared, format!("{}/{attachment_number}", self.id));
        let Some((mut node, channel)) = self.shared.nodes.choose_random(&mut client.rng) else {
            return;
        };
        // Every second attachment must go directly to the node that runs the lane (its home node). The remaining
        // attachments allow any node to relay their messages.
        let home_only = attachment_number % 2 == 0;
        let mut result = self.attach(channel, boot, home_only).await;
        if let Err(status) = &result
            && let Some(home) = LaneOwner::from_status(status)
            && let Some(channel) = self.shared.nodes.channel(home.node.0)
        {
            self.shared.counts().record_event("sent_home");
            node = home.node.0;
            result = self.attach(channel, boot, home_only).await;
        }
        let Ok(mut attachment) = result else {
            self.shared.counts().record_event("attach_failed");
            return;
        };
        let mut handler = MessageHandler::new(self, client, node, attachment.sender());
        while let Ok(message) = attachment.next().await {
            handler.handle(message);
        }
        self.shared.counts().record_event("detached");
    }

    /// Opens an attachment by sending `Hello`. Fails if the node refuses or does not respond.
    async fn attach(&self, channel: Channel, boot: u64, home_only: bool) -> Result<Attachment, Status> {
        let hello = Hello {
            lane: self.lane,
            device: self.id.clone(),
            boot,
            home_only,
            pass_reports: true,
        };
        Attachment::open(channel, hello, OUTBOX_CAPACITY, ATTACH_TIMEOUT).await
    }

    pub(super) fn state(&self) -> MutexGuard<'_, DeviceState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Handles the messages of one attachment. Dropping it aborts the tasks it spawned.
struct MessageHandler {
    device: Arc<Device>,
    client: Client,
    node: u64,
    to_lane: LaneSender,
    truck: controller::Truck,
    sensor: sensor::Sensor,
}

impl MessageHandler {
    fn new(device: &Arc<Device>, client: Client, node: u64, to_lane: LaneSender) -> Self {
        Self {
            device: device.clone(),
            client,
            node,
            to_lane,
            truck: controller::Truck::default(),
            sensor: sensor::Sensor::default(),
        }
    }

    fn handle(&mut self, message: ToDevice) {
        let count_event = |name| self.device.shared.counts().record_event(name);
        match (self.device.kind, message) {
            (_, ToDevice::Welcome { .. }) => count_event("attached"),
            (_, ToDevice::Refused { reason, .. }) => count_event(&format!("device_refused {reason}")),
            (DeviceKind::Controller, ToDevice::CallUp { equipment, .. }) => {
                self.truck
                    .call_up(&self.device, &mut self.client, equipment, self.to_lane.clone());
            }
            (DeviceKind::Controller, order @ ToDevice::Barrier { .. }) => {
                controller::handle_barrier_order(&self.device, self.node, order);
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
                let target = sensor::ScanTarget {
                    modality,
                    inspection,
                    equipment,
                    pass,
                };
                self.sensor
                    .start(&self.device, &mut self.client, target, self.to_lane.clone());
            }
            (DeviceKind::Sensor(_), ToDevice::Stop { inspection, .. }) => {
                self.sensor.stop(inspection, &self.to_lane);
            }
            _ => {}
        }
    }
}
