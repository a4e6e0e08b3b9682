//! Device attachment. Any node accepts a device's stream and relays it to the lane actor, locally or over the
//! inter-node link.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::Stream;
use portcullis_actors::{AttachRequest, DeviceConnection};
use portcullis_domain::detail;
use portcullis_domain::id::BootId;
use portcullis_domain::id::{DeviceId, LaneId};
use portcullis_domain::message::{DeviceReason, FromDevice, ToDevice};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::placement::{ActorKey, Placement};
use portcullis_proto::v1 as pb;
use portcullis_wire::InvalidField;
use portcullis_wire::device::{DeviceFrame, Hello, LaneFrame, decode_device_message, encode_lane_message};
use portcullis_wire::status::LaneOwner;
use tokio::sync::Semaphore;
use tokio::sync::{OwnedSemaphorePermit, mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::Core;
use super::lane_routing::LanePlacements;
use crate::access::Caller;
use crate::link::HostSlot;
use crate::link::Links;
use crate::link::RemoteAttachment;
use crate::platform::faults::Faults;

/// Timeout for a device's first message.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
/// A device that is silent for this long is detached and its lane notified, as the API specifies.
const PONG_TIMEOUT: Duration = Duration::from_secs(5);
/// A longer gap between ping ticks means that this task was stalled, so the gap does not count as device silence.
const STALL_THRESHOLD: Duration = Duration::from_millis(1500);
/// Pings let both sides detect a dead connection within seconds.
const PING_INTERVAL: Duration = Duration::from_millis(750);
/// Capacity of each channel from the lane to the device, in messages.
const OUTGOING_CAPACITY: usize = 64;
/// A device that does not accept a message within this time is treated as disconnected.
const SEND_TIMEOUT: Duration = Duration::from_secs(2);

/// The connection from a device to its lane actor.
enum Route {
    Local(Box<DeviceConnection>),
    Remote(RemoteAttachment),
}

impl Route {
    async fn deliver(&self, message: FromDevice) -> bool {
        match self {
            Self::Local(connection) => connection.deliver(message, String::new()).await.is_ok(),
            Self::Remote(connection) => connection.deliver(message).await.is_ok(),
        }
    }

    /// Resolves with the reason once the lane's node drops the device.
    async fn closed(&self) -> DeviceReason {
        match self {
            // A local lane signals this by closing its channel to the device, so there is nothing to wait for here.
            Self::Local(_) => std::future::pending().await,
            Self::Remote(connection) => connection.wait_detached().await,
        }
    }
}

/// The streams of devices that are attached to this node.
pub(super) struct Devices {
    pub(super) core: Arc<Core>,
    pub(super) boot: BootId,
    pub(super) host: HostSlot,
    pub(super) links: Links,
    pub(super) placements: tokio::sync::watch::Receiver<LanePlacements>,
    pub(super) slots: Arc<Semaphore>,
    pub(super) attached_count: Arc<AtomicU32>,
    pub(super) next_ping_nonce: AtomicU64,
    pub(super) faults: Faults,
}

impl Devices {
    pub(super) async fn attach_device(
        self: &Arc<Self>,
        caller: &Caller,
        mut incoming: Streaming<pb::DeviceMessage>,
    ) -> Result<impl Stream<Item = Result<pb::LaneMessage, Status>> + Send + use<>, Status> {
        let permit = self.slots.clone().try_acquire_owned().map_err(|_| {
            let detail = format!(
                "this node accepts at most {} devices",
                self.core.config.limits.attached_devices
            );
            super::at_capacity(DeviceReason::TooManyDevices.as_str(), &detail)
        })?;
        let first = tokio::time::timeout(HELLO_TIMEOUT, incoming.message())
            .await
            .map_err(|_| Status::deadline_exceeded("hello: not received in time"))??
            .ok_or_else(|| Status::invalid_argument("hello: the stream ended before it was received"))?;
        let hello = match decode_device_message(first).map_err(|invalid| portcullis_wire::status::invalid(&invalid))? {
            DeviceFrame::Hello(hello) => hello,
            DeviceFrame::Message(_) | DeviceFrame::Pong(_) => {
                let invalid = InvalidField::new("message", "an attach stream must start with hello");
                return Err(portcullis_wire::status::invalid(&invalid));
            }
        };
        caller.authorize_device(&hello.device)?;
        self.core.access.authorize_lane(caller, hello.lane)?;
        let (to_device, from_lane) = mpsc::channel(OUTGOING_CAPACITY);
        let (route, placement) = self.route(&hello, to_device)?;
        let (out, responses) = mpsc::channel(OUTGOING_CAPACITY);
        let session = DeviceSession {
            devices: Arc::clone(self),
            hello,
            route,
            placement,
            out,
            _slot: DeviceSlot::new(permit, self.attached_count.clone()),
        };
        tokio::spawn(session.run(incoming, from_lane));
        Ok(ReceiverStream::new(responses))
    }

    /// Finds the lane actor and registers the device with it.
    fn route(&self, hello: &Hello, to_device: mpsc::Sender<ToDevice>) -> Result<(Route, Placement), Status> {
        let view = self.core.consensus.view();
        let lane = view.ledger.lane(hello.lane).ok_or_else(|| {
            super::refusal_status(
                RefusalReason::UnknownLane,
                "hello.lane",
                detail!("lane-not-found", lane = hello.lane),
            )
        })?;
        if lane.spec.device(&hello.device).is_none() {
            let detail = detail!("device-not-in-lane", device = hello.device, lane = hello.lane);
            return Err(super::refusal_status(
                RefusalReason::InvalidArgument,
                "hello.device",
                detail,
            ));
        }
        let lane_unavailable = |detail: String| {
            portcullis_wire::status::unavailable(
                DeviceReason::LaneNotRunning.as_str(),
                &detail,
                Duration::from_millis(250),
            )
        };
        if self.faults.has_failed(&hello.device) {
            let detail = format!("a drill has made {} fail; keep retrying", hello.device);
            return Err(lane_unavailable(detail));
        }
        if !*self.core.heartbeats.watch_connected().borrow() {
            return Err(lane_unavailable(format!(
                "this node is partitioned and cannot determine where {} runs; try another node",
                hello.lane
            )));
        }
        let placement = *view
            .ledger
            .placement(&ActorKey::Lane(hello.lane))
            .filter(|placement| placement.live)
            .ok_or_else(|| lane_unavailable(format!("{} is not running on any node right now", hello.lane)))?;
        if placement.node == self.core.config.node.id && placement.boot == self.boot {
            let host = self
                .host
                .load_full()
                .ok_or_else(|| lane_unavailable("this node is starting".to_owned()))?;
            let connection = attach_locally(&host, hello.lane, hello.device.clone(), hello.boot, to_device)?;
            return Ok((Route::Local(Box::new(connection)), placement));
        }
        // With `home_only`, the device asks to be redirected to the lane's node instead of being relayed.
        if hello.home_only && placement.node != self.core.config.node.id {
            let mut members = self.core.consensus.members();
            let owner = members.remove(&placement.node.0).ok_or_else(|| {
                lane_unavailable(format!("{} runs on {}, which is leaving", hello.lane, placement.node))
            })?;
            let owner = LaneOwner {
                node: placement.node,
                address: owner.address,
            };
            return Err(portcullis_wire::status::lane_elsewhere(hello.lane, &owner));
        }
        let connection = self
            .links
            .open_device(
                placement.node,
                hello.lane,
                placement.epoch,
                hello.device.clone(),
                hello.boot,
                to_device,
            )
            .map_err(|error| lane_unavailable(format!("{} runs on {}: {error}", hello.lane, placement.node)))?;
        Ok((Route::Remote(connection), placement))
    }
}

/// Resolves once this node has been partitioned from the cluster for `duration`. By then other nodes have taken over
/// its lanes and are waiting for the devices, but cannot notify this node.
async fn wait_for_partition(mut connected: watch::Receiver<bool>, duration: Duration) {
    while connected.wait_for(|is_connected| !is_connected).await.is_ok() {
        if tokio::time::timeout(duration, connected.wait_for(|is_connected| *is_connected))
            .await
            .is_err()
        {
            return;
        }
        if connected.has_changed().is_err() {
            break;
        }
    }
    // The node is shutting down, which the caller reports with a different reason.
    std::future::pending().await
}

fn attach_locally(
    host: &portcullis_actors::Host,
    lane: LaneId,
    device: DeviceId,
    boot: u64,
    outgoing: mpsc::Sender<ToDevice>,
) -> Result<DeviceConnection, Status> {
    host.attach(AttachRequest {
        lane,
        device,
        boot,
        outgoing,
    })
    .map_err(|refused| {
        portcullis_wire::status::unavailable(refused.reason.as_str(), &refused.detail, Duration::from_millis(250))
    })
}

/// One of this node's limited device slots, released when the device detaches.
struct DeviceSlot {
    _permit: OwnedSemaphorePermit,
    attached_count: Arc<AtomicU32>,
}

impl DeviceSlot {
    fn new(permit: OwnedSemaphorePermit, attached_count: Arc<AtomicU32>) -> Self {
        attached_count.fetch_add(1, Ordering::Relaxed);
        Self {
            _permit: permit,
            attached_count,
        }
    }
}

impl Drop for DeviceSlot {
    fn drop(&mut self) {
        self.attached_count.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Relays messages between one attached device and its lane.
struct DeviceSession {
    devices: Arc<Devices>,
    hello: Hello,
    route: Route,
    placement: Placement,
    out: mpsc::Sender<Result<pb::LaneMessage, Status>>,
    _slot: DeviceSlot,
}

impl DeviceSession {
    async fn run(self, mut incoming: Streaming<pb::DeviceMessage>, mut from_lane: mpsc::Receiver<ToDevice>) {
        let idle_timeout = self.devices.core.config.limits.stream_idle;
        let mut pings = tokio::time::interval(PING_INTERVAL);
        pings.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut last_received = tokio::time::Instant::now();
        let mut last_tick = last_received;
        let mut placements = self.devices.placements.clone();
        // The lane may have moved since the route was resolved.
        placements.mark_changed();
        let stop = self.devices.core.stop.clone();
        let core = &self.devices.core;
        let mut partitioned = std::pin::pin!(wait_for_partition(
            core.heartbeats.watch_connected(),
            core.config.liveness.down
        ));
        let detach_reason = loop {
            tokio::select! {
                // Flush the lane's pending messages before handling any event that ends the attachment.
                biased;
                message = from_lane.recv() => {
                    let Some(message) = message else { break DeviceReason::LaneGaveUp };
                    if let ToDevice::Refused { reason, .. } = &message
                        && matches!(reason, DeviceReason::SignatureInvalid | DeviceReason::ReadingOfAnotherDevice | DeviceReason::ReadingReplayed)
                    {
                        core.access.monitor().record_forgery(self.hello.device.as_str(), reason.as_str());
                    }
                    // Only devices that asked for them receive the reports on a container's pass through the lane.
                    if matches!(message, ToDevice::PassReport(_)) && !self.hello.pass_reports {
                        continue;
                    }
                    if let ToDevice::Barrier { open, inspection, entry, .. } = &message {
                        self.devices.core.trace_barrier(*inspection, *entry, *open);
                    }
                    let is_last = matches!(message, ToDevice::Detached { .. });
                    if !self.send(LaneFrame::Message(message)).await || is_last {
                        return;
                    }
                }
                () = stop.cancelled() => break DeviceReason::NodeStopping,
                () = &mut partitioned => break DeviceReason::LaneNotRunning,
                reason = self.route.closed() => {
                    while let Ok(message) = from_lane.try_recv() {
                        if !self.send(LaneFrame::Message(message)).await {
                            return;
                        }
                    }
                    break reason;
                }
                () = self.out.closed() => return,
                message = incoming.message() => {
                    let message = match message {
                        Ok(Some(message)) => message,
                        Ok(None) | Err(_) => return,
                    };
                    match decode_device_message(message) {
                        Ok(DeviceFrame::Message(message)) => {
                            if let Err(detach_reason) = self.deliver(message, idle_timeout).await {
                                break detach_reason;
                            }
                        }
                        Ok(DeviceFrame::Pong(_)) => {}
                        Ok(DeviceFrame::Hello(_)) => {
                            self.send_protocol_error(&InvalidField::new("hello", "it must be sent first and only once")).await;
                            return;
                        }
                        Err(invalid) => {
                            self.send_protocol_error(&invalid).await;
                            return;
                        }
                    }
                    // Reset after delivery, so that time spent waiting for the lane does not count as device silence.
                    last_received = tokio::time::Instant::now();
                }
                _ = pings.tick() => {
                    if self.devices.faults.has_failed(&self.hello.device) {
                        break DeviceReason::LaneGaveUp;
                    }
                    if last_tick.elapsed() > STALL_THRESHOLD {
                        last_received = tokio::time::Instant::now();
                    }
                    last_tick = tokio::time::Instant::now();
                    if last_received.elapsed() > PONG_TIMEOUT {
                        let text = format!("no message or pong received from the device for {} s", PONG_TIMEOUT.as_secs());
                        let _ = self.out.send_timeout(Err(Status::deadline_exceeded(text)), SEND_TIMEOUT).await;
                        return;
                    }
                    if !self.send(LaneFrame::Ping(self.devices.next_ping_nonce.fetch_add(1, Ordering::Relaxed))).await {
                        return;
                    }
                }
                changed = placements.changed() => {
                    if changed.is_err() || self.has_lane_moved(&placements) {
                        break DeviceReason::LaneMoved;
                    }
                }
            }
        };
        tracing::debug!(lane = %self.hello.lane, device = %self.hello.device, reason = %detach_reason, "device detached");
        let _ = self
            .send(LaneFrame::Message(ToDevice::Detached { reason: detach_reason }))
            .await;
    }

    /// Delivers a message to the lane, waiting for capacity until the attachment ends or `idle_timeout` elapses.
    async fn deliver(&self, message: FromDevice, idle_timeout: Duration) -> Result<(), DeviceReason> {
        tokio::select! {
            delivered = self.route.deliver(message) => if delivered { Ok(()) } else { Err(DeviceReason::LaneGaveUp) },
            reason = self.route.closed() => Err(reason),
            () = self.devices.core.stop.cancelled() => Err(DeviceReason::NodeStopping),
            () = self.out.closed() => Err(DeviceReason::DeviceGone),
            () = tokio::time::sleep(idle_timeout) => Err(DeviceReason::LaneOverloaded),
        }
    }

    /// Reports a protocol violation to the device.
    async fn send_protocol_error(&self, invalid: &InvalidField) {
        let _ = self
            .out
            .send_timeout(Err(portcullis_wire::status::invalid(invalid)), SEND_TIMEOUT)
            .await;
    }

    /// Returns whether the lane actor has moved or restarted since the device attached.
    fn has_lane_moved(&self, placements: &watch::Receiver<LanePlacements>) -> bool {
        // The watched placements may be older than the placement used to resolve the route.
        placements
            .borrow()
            .get(&self.hello.lane)
            .is_some_and(|current| *current != self.placement && current.epoch >= self.placement.epoch)
    }

    /// Sends a frame to the device. Returns `false` if the stream is closed or the send times out.
    async fn send(&self, frame: LaneFrame) -> bool {
        self.out
            .send_timeout(Ok(encode_lane_message(&frame)), SEND_TIMEOUT)
            .await
            .is_ok()
    }
}
