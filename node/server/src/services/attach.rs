//! Device attachment. Any node accepts a device's stream and relays it to the lane actor, locally or over the
//! inter-node link.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::Stream;
use portcullis_actors::{Attachment, DeviceConnection};
use portcullis_domain::id::BootId;
use portcullis_domain::id::{DeviceId, LaneId};
use portcullis_domain::message::{DeviceReason, FromDevice, ToDevice};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::placement::{ActorKey, Placement};
use portcullis_proto::v1 as pb;
use portcullis_wire::InvalidField;
use portcullis_wire::device::{DeviceFrame, Hello, LaneFrame, decode_device_message, encode_lane_message};
use portcullis_wire::status::LaneHome;
use tokio::sync::Semaphore;
use tokio::sync::{OwnedSemaphorePermit, mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::Core;
use super::lane_routing::LanePlacements;
use crate::access::Caller;
use crate::link::HostSlot;
use crate::link::Links;
use crate::link::RemotePort;

/// Timeout for a device's first message.
const HELLO_WITHIN: Duration = Duration::from_secs(5);
/// A device that is silent for this long is detached and its lane notified, as the API specifies.
const PONG_WITHIN: Duration = Duration::from_secs(5);
/// A longer gap between ping ticks means that this task was stalled, so the gap does not count as device silence.
const NAP: Duration = Duration::from_millis(1500);
/// Pings let both sides detect a dead connection within seconds.
const PING_EVERY: Duration = Duration::from_millis(750);
/// Capacity of each channel from the lane to the device, in messages.
const TO_DEVICE: usize = 64;
/// A device that does not accept a message within this time is treated as disconnected.
const SEND_WITHIN: Duration = Duration::from_secs(2);

/// The connection from a device to its lane actor.
enum Route {
    Here(Box<DeviceConnection>),
    There(RemotePort),
}

impl Route {
    async fn deliver(&self, message: FromDevice) -> bool {
        match self {
            Self::Here(port) => port.deliver(message, String::new()).await.is_ok(),
            Self::There(port) => port.deliver(message).await.is_ok(),
        }
    }

    /// Resolves with the reason once the lane's node drops the device.
    async fn gone(&self) -> DeviceReason {
        match self {
            // The lane closes the channel to the device instead.
            Self::Here(_) => std::future::pending().await,
            Self::There(port) => port.gone().await,
        }
    }
}

/// The streams of devices that are attached to this node.
pub(super) struct Devices {
    pub(super) core: Arc<Core>,
    pub(super) boot: BootId,
    pub(super) host: HostSlot,
    pub(super) links: Links,
    pub(super) homes: tokio::sync::watch::Receiver<LanePlacements>,
    pub(super) slots: Arc<Semaphore>,
    pub(super) attached: Arc<AtomicU32>,
    pub(super) nonce: AtomicU64,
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
            super::full(DeviceReason::TooManyDevices.as_str(), &detail)
        })?;
        let first = tokio::time::timeout(HELLO_WITHIN, incoming.message())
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
        caller.attaches_as(&hello.device)?;
        self.core.access.attaches_to(caller, hello.lane)?;
        let (to_device, from_lane) = mpsc::channel(TO_DEVICE);
        let (route, placement) = self.route(&hello, to_device)?;
        let (out, answers) = mpsc::channel(TO_DEVICE);
        let serving = Serving {
            devices: Arc::clone(self),
            hello,
            route,
            placement,
            out,
            _counted: Counted::new(permit, self.attached.clone()),
        };
        tokio::spawn(serving.run(incoming, from_lane));
        Ok(ReceiverStream::new(answers))
    }

    /// Finds the lane actor and registers the device with it.
    fn route(&self, hello: &Hello, to_device: mpsc::Sender<ToDevice>) -> Result<(Route, Placement), Status> {
        let view = self.core.consensus.view();
        let lane = view.ledger.lane(hello.lane).ok_or_else(|| {
            super::absent(
                RefusalReason::UnknownLane,
                "hello.lane",
                format!("there is no {}", hello.lane),
            )
        })?;
        if lane.spec.device(&hello.device).is_none() {
            let detail = format!("{} is not a device of {}; see `lane ls`", hello.device, hello.lane);
            return Err(super::absent(RefusalReason::InvalidArgument, "hello.device", detail));
        }
        let retry = |detail: String| {
            portcullis_wire::status::unavailable(
                DeviceReason::LaneNotRunning.as_str(),
                &detail,
                Duration::from_millis(250),
            )
        };
        if !*self.core.heartbeats.in_touch().borrow() {
            return Err(retry(format!(
                "this node is cut off and cannot determine where {} runs; try another node",
                hello.lane
            )));
        }
        let placement = *view
            .ledger
            .placement(&ActorKey::Lane(hello.lane))
            .filter(|placement| placement.live)
            .ok_or_else(|| retry(format!("{} is not running on any node right now", hello.lane)))?;
        if placement.node == self.core.config.node.id && placement.boot == self.boot {
            let host = self
                .host
                .load_full()
                .ok_or_else(|| retry("this node is starting".to_owned()))?;
            let port = attach_here(&host, hello.lane, hello.device.clone(), hello.boot, to_device)?;
            return Ok((Route::Here(Box::new(port)), placement));
        }
        if hello.home_only && placement.node != self.core.config.node.id {
            let mut members = self.core.consensus.members();
            let home = members
                .remove(&placement.node.0)
                .ok_or_else(|| retry(format!("{} runs on {}, which is leaving", hello.lane, placement.node)))?;
            let home = LaneHome {
                node: placement.node,
                address: home.address,
            };
            return Err(portcullis_wire::status::lane_elsewhere(hello.lane, &home));
        }
        let port = self
            .links
            .open_device(
                placement.node,
                hello.lane,
                placement.epoch,
                hello.device.clone(),
                hello.boot,
                to_device,
            )
            .map_err(|error| retry(format!("{} runs on {}: {error}", hello.lane, placement.node)))?;
        Ok((Route::There(port), placement))
    }
}

/// Resolves once this node has been partitioned from the cluster for `duration`. By then other nodes have taken over
/// its lanes and are waiting for the devices, but cannot notify this node.
async fn cut_off(mut in_touch: watch::Receiver<bool>, lasting: Duration) {
    while in_touch.wait_for(|is| !is).await.is_ok() {
        if tokio::time::timeout(lasting, in_touch.wait_for(|is| *is))
            .await
            .is_err()
        {
            return;
        }
        if in_touch.has_changed().is_err() {
            break;
        }
    }
    // The node is shutting down, which the caller reports with a different reason.
    std::future::pending().await
}

fn attach_here(
    host: &portcullis_actors::Host,
    lane: LaneId,
    device: DeviceId,
    boot: u64,
    outgoing: mpsc::Sender<ToDevice>,
) -> Result<DeviceConnection, Status> {
    host.attach(Attachment {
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
struct Counted {
    _permit: OwnedSemaphorePermit,
    attached: Arc<AtomicU32>,
}

impl Counted {
    fn new(permit: OwnedSemaphorePermit, attached: Arc<AtomicU32>) -> Self {
        attached.fetch_add(1, Ordering::Relaxed);
        Self {
            _permit: permit,
            attached,
        }
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.attached.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Relays messages between one attached device and its lane.
struct Serving {
    devices: Arc<Devices>,
    hello: Hello,
    route: Route,
    placement: Placement,
    out: mpsc::Sender<Result<pb::LaneMessage, Status>>,
    _counted: Counted,
}

impl Serving {
    async fn run(self, mut incoming: Streaming<pb::DeviceMessage>, mut from_lane: mpsc::Receiver<ToDevice>) {
        let idle = self.devices.core.config.limits.stream_idle;
        let mut pings = tokio::time::interval(PING_EVERY);
        pings.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut heard = tokio::time::Instant::now();
        let mut looked = heard;
        let mut homes = self.devices.homes.clone();
        // The lane may have moved since the route was resolved.
        homes.mark_changed();
        let stop = self.devices.core.stop.clone();
        let core = &self.devices.core;
        let mut cut_off = std::pin::pin!(cut_off(core.heartbeats.in_touch(), core.config.liveness.down));
        let why = loop {
            tokio::select! {
                // Flush the lane's pending messages before handling any event that ends the attachment.
                biased;
                message = from_lane.recv() => {
                    let Some(message) = message else { break DeviceReason::LaneGaveUp };
                    if let ToDevice::Refused { reason, .. } = &message
                        && matches!(reason, DeviceReason::SignatureInvalid | DeviceReason::ReadingOfAnotherDevice | DeviceReason::ReadingReplayed)
                    {
                        core.access.monitor().forged(self.hello.device.as_str(), reason.as_str());
                    }
                    if matches!(message, ToDevice::PassReport(_)) && !self.hello.pass_reports {
                        continue;
                    }
                    if let ToDevice::Barrier { open, inspection, entry, .. } = &message {
                        self.devices.core.trace_barrier(*inspection, *entry, *open);
                    }
                    let last = matches!(message, ToDevice::Detached { .. });
                    if !self.send(LaneFrame::Message(message)).await || last {
                        return;
                    }
                }
                () = stop.cancelled() => break DeviceReason::NodeStopping,
                () = &mut cut_off => break DeviceReason::LaneNotRunning,
                reason = self.route.gone() => {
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
                            if let Err(why) = self.deliver(message, idle).await {
                                break why;
                            }
                        }
                        Ok(DeviceFrame::Pong(_)) => {}
                        Ok(DeviceFrame::Hello(_)) => {
                            self.refuse(&InvalidField::new("hello", "it must be sent first and only once")).await;
                            return;
                        }
                        Err(invalid) => {
                            self.refuse(&invalid).await;
                            return;
                        }
                    }
                    // Reset after delivery, so that time spent waiting for the lane does not count as device silence.
                    heard = tokio::time::Instant::now();
                }
                _ = pings.tick() => {
                    if looked.elapsed() > NAP {
                        heard = tokio::time::Instant::now();
                    }
                    looked = tokio::time::Instant::now();
                    if heard.elapsed() > PONG_WITHIN {
                        let text = format!("no message or pong received from the device for {} s", PONG_WITHIN.as_secs());
                        let _ = self.out.send_timeout(Err(Status::deadline_exceeded(text)), SEND_WITHIN).await;
                        return;
                    }
                    if !self.send(LaneFrame::Ping(self.devices.nonce.fetch_add(1, Ordering::Relaxed))).await {
                        return;
                    }
                }
                changed = homes.changed() => {
                    if changed.is_err() || self.moved(&homes) {
                        break DeviceReason::LaneMoved;
                    }
                }
            }
        };
        tracing::debug!(lane = %self.hello.lane, device = %self.hello.device, reason = %why, "device detached");
        let _ = self.send(LaneFrame::Message(ToDevice::Detached { reason: why })).await;
    }

    /// Delivers a message to the lane, waiting for capacity until the attachment ends or `idle` elapses.
    async fn deliver(&self, message: FromDevice, idle: Duration) -> Result<(), DeviceReason> {
        tokio::select! {
            taken = self.route.deliver(message) => if taken { Ok(()) } else { Err(DeviceReason::LaneGaveUp) },
            reason = self.route.gone() => Err(reason),
            () = self.devices.core.stop.cancelled() => Err(DeviceReason::NodeStopping),
            () = self.out.closed() => Err(DeviceReason::DeviceGone),
            () = tokio::time::sleep(idle) => Err(DeviceReason::LaneOverloaded),
        }
    }

    /// Reports a protocol violation to the device.
    async fn refuse(&self, invalid: &InvalidField) {
        let _ = self
            .out
            .send_timeout(Err(portcullis_wire::status::invalid(invalid)), SEND_WITHIN)
            .await;
    }

    /// Returns whether the lane actor has moved or restarted since the device attached.
    fn moved(&self, homes: &watch::Receiver<LanePlacements>) -> bool {
        // The watched placements may be older than the placement used to resolve the route.
        homes
            .borrow()
            .get(&self.hello.lane)
            .is_some_and(|home| *home != self.placement && home.epoch >= self.placement.epoch)
    }

    /// Sends a frame to the device. Returns `false` if the stream is closed or the send times out.
    async fn send(&self, frame: LaneFrame) -> bool {
        self.out
            .send_timeout(Ok(encode_lane_message(&frame)), SEND_WITHIN)
            .await
            .is_ok()
    }
}
