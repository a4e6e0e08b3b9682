//! The server side of a link. Delivers messages to local actors and returns credits as they are handled.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::Stream;
use portcullis_actors::{AttachRequest, DeliveryError};
use portcullis_domain::id::{Epoch, NodeId};
use portcullis_domain::message::{DeviceReason, FromDevice};
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::link_service_server::LinkService;
use portcullis_wire::link::{
    ActorMessage, DeviceOpen, Frame, Nack, NackReason, TrafficClass, decode_frame, encode_frame,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::keep_alive::receive;
use super::{
    ACTOR_WINDOW, DEVICE_WINDOW, HELLO_TIMEOUT, HostSlot, KEEP_ALIVE_INTERVAL, LinkIdentity, check_hello, close_frame,
    credit_frame, hello_frame,
};
use crate::access::Caller;

const OUTBOX_CAPACITY: usize = 1024;
/// Maximum number of queued messages from a lane to one device.
const TO_DEVICE_CAPACITY: usize = 64;
/// If a keep-alive is two seconds late, the peer is considered down and its devices are detached.
const IDLE_TIMEOUT: Duration = KEEP_ALIVE_INTERVAL.saturating_add(Duration::from_secs(2));

/// Accepts links from other nodes.
#[derive(Clone)]
pub struct LinkServer {
    me: LinkIdentity,
    host: HostSlot,
    stop: CancellationToken,
}

impl LinkServer {
    /// Creates a server that delivers to the actors in `host` until `stop` is cancelled.
    pub fn new(me: LinkIdentity, host: HostSlot, stop: CancellationToken) -> Self {
        Self { me, host, stop }
    }
}

#[portcullis_macros::grpc_service]
impl LinkService for LinkServer {
    type LinkStream = Pin<Box<dyn Stream<Item = Result<pb::LinkFrame, Status>> + Send>>;

    async fn link(&self, request: Request<Streaming<pb::LinkFrame>>) -> Result<Response<Self::LinkStream>, Status> {
        let caller = Caller::from_request(&request);
        let mut incoming = request.into_inner();
        let first = tokio::time::timeout(HELLO_TIMEOUT, incoming.message())
            .await
            .map_err(|_| Status::deadline_exceeded("hello: not received in time"))??
            .ok_or_else(|| Status::invalid_argument("hello: the stream ended before it was received"))?;
        let peer_hello = match decode_frame(first).map_err(|invalid| portcullis_wire::status::invalid(&invalid))? {
            Frame::Hello(peer_hello) => peer_hello,
            _ => return Err(Status::invalid_argument("frame: a link must start with hello")),
        };
        caller.require_node(peer_hello.node)?;
        check_hello(self.me, &peer_hello).map_err(Status::failed_precondition)?;
        let (outbox, frames) = mpsc::channel(OUTBOX_CAPACITY);
        for first in [
            hello_frame(self.me, peer_hello.node),
            credit_frame(TrafficClass::Actor, ACTOR_WINDOW),
            credit_frame(TrafficClass::Device, DEVICE_WINDOW),
        ] {
            outbox
                .try_send(Ok(first))
                .map_err(|_| Status::internal("no buffer space for the first frames"))?;
        }
        let link = InboundLink {
            me: self.me,
            peer: peer_hello.node,
            host: self.host.clone(),
            outbox,
            devices: BTreeMap::new(),
            pending_credits: 0,
        };
        let stop = self.stop.clone();
        tokio::spawn(async move {
            tokio::select! {
                () = stop.cancelled() => {}
                () = link.run(incoming) => {}
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(frames))))
    }
}

struct InboundLink {
    me: LinkIdentity,
    peer: NodeId,
    host: HostSlot,
    outbox: mpsc::Sender<Result<pb::LinkFrame, Status>>,
    devices: BTreeMap<u64, mpsc::Sender<FromDevice>>,
    pending_credits: u32,
}

impl InboundLink {
    async fn run(mut self, mut incoming: Streaming<pb::LinkFrame>) {
        let mut keep_alive = tokio::time::interval(KEEP_ALIVE_INTERVAL);
        keep_alive.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            // If the outbox is full, the queued frames make a keep-alive unnecessary.
            let send_keep_alive = || drop(self.outbox.try_send(Ok(hello_frame(self.me, self.peer))));
            let next = receive(incoming.message(), IDLE_TIMEOUT, &mut keep_alive, send_keep_alive).await;
            let next = match next {
                Ok(Ok(Some(next))) => next,
                Ok(Ok(None)) => return,
                Ok(Err(status)) => {
                    tracing::debug!(peer = %self.peer, reason = status.message(), "link ended");
                    return;
                }
                Err(_) => {
                    tracing::debug!(peer = %self.peer, "closing the link after an idle timeout");
                    return;
                }
            };
            let link_open = match decode_frame(next) {
                Ok(Frame::Tell(actor_message)) => self.deliver_to_actor(actor_message).await,
                Ok(Frame::DeviceOpen(open)) => self.attach_device(open).await,
                Ok(Frame::DeviceIn { attachment, message }) => self.deliver_from_device(attachment, message).await,
                Ok(Frame::DeviceClose { attachment, .. }) => {
                    self.devices.remove(&attachment);
                    true
                }
                Ok(Frame::Hello(_) | Frame::Credit { .. } | Frame::Nack(_) | Frame::DeviceOut { .. }) => true,
                Err(invalid) => {
                    // The peer spent either an actor credit or a device credit on this frame. We cannot tell which to
                    // return, so close the stream: a new stream resets both counts.
                    tracing::warn!(%invalid, "cannot decode a frame; restarting the link");
                    return;
                }
            };
            if !link_open {
                return;
            }
        }
    }

    /// Returns whether the link is still open, as do the frame handlers below.
    async fn send(&self, frame: pb::LinkFrame) -> bool {
        self.outbox.send(Ok(frame)).await.is_ok()
    }

    async fn deliver_to_actor(&mut self, actor_message: ActorMessage) -> bool {
        // Return credits in batches of half a window.
        self.pending_credits += 1;
        if self.pending_credits >= ACTOR_WINDOW / 2 {
            let count = std::mem::take(&mut self.pending_credits);
            if !self.send(credit_frame(TrafficClass::Actor, count)).await {
                return false;
            }
        }
        let result = match self.host.load_full() {
            Some(host) => host.deliver(actor_message.envelope),
            None => Err(DeliveryError::NotHere),
        };
        let (reason, epoch) = match result {
            Ok(()) => return true,
            Err(DeliveryError::WrongEpoch { current }) => (NackReason::OtherEpoch, current),
            Err(DeliveryError::Overloaded) => (NackReason::Overloaded, Epoch::NONE),
            Err(DeliveryError::NotHere) => (NackReason::NotHere, Epoch::NONE),
        };
        self.send(encode_frame(&Frame::Nack(Nack {
            id: actor_message.id,
            reason,
            epoch,
        })))
        .await
    }

    async fn attach_device(&mut self, open: DeviceOpen) -> bool {
        let attachment = open.attachment;
        let Some(host) = self.host.load_full() else {
            return self.send(close_frame(attachment, DeviceReason::LaneNotRunning)).await;
        };
        let (to_device, mut outgoing) = mpsc::channel(TO_DEVICE_CAPACITY);
        let device_handle = match host.attach(AttachRequest {
            lane: open.lane,
            device: open.device,
            boot: open.boot,
            outgoing: to_device,
        }) {
            Ok(device_handle) => device_handle,
            Err(refused) => {
                return self.send(close_frame(attachment, refused.reason)).await;
            }
        };
        // Credits limit the frames in flight across all devices, so this queue never overflows.
        let (queue, mut queued) = mpsc::channel::<FromDevice>(DEVICE_WINDOW as usize);
        self.devices.insert(attachment, queue);
        let outbox = self.outbox.clone();
        tokio::spawn(async move {
            let device_handle = Arc::new(device_handle);
            let mut pending_credits = 0;
            loop {
                tokio::select! {
                    message = queued.recv() => {
                        let Some(message) = message else { break };
                        let delivered = device_handle.deliver(message, String::new()).await.is_ok();
                        pending_credits += 1;
                        // Return credits in small batches, which is cheap. With batches of half a window, as for actor
                        // messages, a single device could be kept waiting.
                        if (pending_credits >= 16 || queued.is_empty())
                            && outbox.send(Ok(credit_frame(TrafficClass::Device, std::mem::take(&mut pending_credits)))).await.is_err()
                        {
                            break;
                        }
                        if !delivered {
                            break;
                        }
                    }
                    message = outgoing.recv() => {
                        let Some(message) = message else { break };
                        let frame = encode_frame(&Frame::DeviceOut { attachment, message });
                        let sending = outbox.send_timeout(Ok(frame), Duration::from_secs(5));
                        if sending.await.is_err() {
                            break;
                        }
                    }
                }
            }
            // Discard the remaining messages, but still return their credits.
            queued.close();
            while queued.recv().await.is_some() {
                pending_credits += 1;
            }
            if pending_credits > 0 {
                let _ = outbox
                    .send(Ok(credit_frame(TrafficClass::Device, pending_credits)))
                    .await;
            }
            let _ = outbox.send(Ok(close_frame(attachment, DeviceReason::LaneGaveUp))).await;
        });
        true
    }

    async fn deliver_from_device(&mut self, attachment: u64, message: FromDevice) -> bool {
        if self
            .devices
            .get(&attachment)
            .is_some_and(|queue| queue.try_send(message).is_ok())
        {
            return true;
        }
        // The message is undeliverable, so return its credit immediately.
        self.devices.remove(&attachment);
        self.send(credit_frame(TrafficClass::Device, 1)).await
            && self.send(close_frame(attachment, DeviceReason::LaneGaveUp)).await
    }
}
