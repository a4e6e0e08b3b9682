//! The client side of a link. Maintains one stream to a peer and sends frames within the credits that the peer grants.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use portcullis_actors::LinkError;
use portcullis_domain::id::{DeviceId, Epoch, LaneId, NodeId};
use portcullis_domain::message::{DeviceReason, Envelope, FromDevice, ToDevice};
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::link_service_client::LinkServiceClient;
use portcullis_wire::link::{ActorMessage, DEFAULT_TTL, DeviceOpen, Frame, TrafficClass, decode_frame, encode_frame};
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;

use super::keep_alive::receive;
use super::{
    ACTOR_WINDOW, DEVICE_WINDOW, HELLO_TIMEOUT, IDLE_TIMEOUT, KEEP_ALIVE_INTERVAL, LinkIdentity, RemoteAttachment,
    check_hello, close_frame, hello_frame,
};

/// Reconnect delays. They start short because most outages are brief, such as a restart.
const BACKOFF: [Duration; 4] = [
    Duration::from_millis(50),
    Duration::from_millis(100),
    Duration::from_millis(250),
    Duration::from_millis(500),
];
/// Maximum number of queued outbound frames. Flow control keeps the queue below this.
const OUTBOX_CAPACITY: usize = (ACTOR_WINDOW + DEVICE_WINDOW + 64) as usize;

/// A reconnecting stream to one peer.
#[derive(Clone)]
pub(super) struct Dialer {
    inner: Arc<Inner>,
}

struct Inner {
    peer: NodeId,
    stream: Mutex<Option<Arc<Stream>>>,
    next_id: AtomicU64,
}

/// The state of one connection. Replaced on reconnect.
struct Stream {
    outbox: mpsc::Sender<pb::LinkFrame>,
    actor_credit: Semaphore,
    device_credit: Semaphore,
    attachments: Mutex<BTreeMap<u64, Attachment>>,
}

/// A device that is connected to this node and attached to a lane on the peer.
struct Attachment {
    outgoing: mpsc::Sender<ToDevice>,
    closed: CancellationToken,
    reason: Arc<OnceLock<DeviceReason>>,
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Dialer({})", self.inner.peer)
    }
}

impl Dialer {
    pub(super) fn start(me: LinkIdentity, peer: NodeId, channel: Channel, stop: CancellationToken) -> Self {
        let inner = Arc::new(Inner {
            peer,
            stream: Mutex::new(None),
            next_id: AtomicU64::new(1),
        });
        let dialer = Self { inner: inner.clone() };
        tokio::spawn(async move {
            let mut failures = 0_usize;
            while !stop.is_cancelled() {
                let connection = run_connection(me, &inner, channel.clone());
                let cause = tokio::select! {
                    () = stop.cancelled() => break,
                    cause = connection => cause,
                };
                let was_up = inner.disconnect();
                failures = if was_up { 0 } else { failures + 1 };
                tracing::debug!(peer = %inner.peer, reason = cause, "link is down");
                let delay = BACKOFF[failures.min(BACKOFF.len() - 1)];
                tokio::select! {
                    () = stop.cancelled() => break,
                    () = tokio::time::sleep(delay) => {}
                }
            }
            inner.disconnect();
        });
        dialer
    }

    fn stream(&self) -> Result<Arc<Stream>, LinkError> {
        lock(&self.inner.stream).clone().ok_or(LinkError::Unreachable)
    }

    pub(super) fn send(&self, envelope: Envelope) -> Result<(), LinkError> {
        let stream = self.stream()?;
        let permit = stream.actor_credit.try_acquire().map_err(|_| LinkError::Overloaded)?;
        let actor_message = ActorMessage {
            id: self.inner.next_id.fetch_add(1, Ordering::Relaxed),
            ttl: DEFAULT_TTL,
            envelope,
        };
        stream
            .outbox
            .try_send(encode_frame(&Frame::Tell(actor_message)))
            .map_err(|_| LinkError::Overloaded)?;
        // The peer returns the credit after handling the message.
        permit.forget();
        Ok(())
    }

    pub(super) fn open_device(
        &self,
        lane: LaneId,
        epoch: Epoch,
        device: DeviceId,
        boot: u64,
        outgoing: mpsc::Sender<ToDevice>,
    ) -> Result<RemoteAttachment, LinkError> {
        let stream = self.stream()?;
        let attachment = self.inner.next_id.fetch_add(1, Ordering::Relaxed);
        let closed = CancellationToken::new();
        let reason = Arc::new(OnceLock::new());
        lock(&stream.attachments).insert(
            attachment,
            Attachment {
                outgoing,
                closed: closed.clone(),
                reason: reason.clone(),
            },
        );
        let open = DeviceOpen {
            attachment,
            lane,
            lane_epoch: epoch,
            device,
            boot,
        };
        if stream.outbox.try_send(encode_frame(&Frame::DeviceOpen(open))).is_err() {
            lock(&stream.attachments).remove(&attachment);
            return Err(LinkError::Overloaded);
        }
        Ok(RemoteAttachment {
            attachment,
            dialer: self.clone(),
            closed,
            reason,
        })
    }

    pub(super) async fn forward_from_device(&self, attachment: u64, message: FromDevice) -> Result<(), LinkError> {
        let stream = self.stream()?;
        if !lock(&stream.attachments).contains_key(&attachment) {
            return Err(LinkError::Unreachable);
        }
        let permit = stream
            .device_credit
            .acquire()
            .await
            .map_err(|_| LinkError::Unreachable)?;
        let frame = encode_frame(&Frame::DeviceIn { attachment, message });
        stream.outbox.send(frame).await.map_err(|_| LinkError::Unreachable)?;
        permit.forget();
        Ok(())
    }

    pub(super) fn close_device(&self, attachment: u64, reason: DeviceReason) {
        if let Ok(stream) = self.stream()
            && lock(&stream.attachments).remove(&attachment).is_some()
        {
            // A full outbox means that the stream is failing, and the attachment closes with the stream.
            let _ = stream.outbox.try_send(close_frame(attachment, reason));
        }
    }
}

impl Inner {
    /// Drops the current stream and detaches its devices. Returns whether there was a stream.
    fn disconnect(&self) -> bool {
        let Some(stream) = lock(&self.stream).take() else {
            return false;
        };
        stream.actor_credit.close();
        stream.device_credit.close();
        for (_, attached) in std::mem::take(&mut *lock(&stream.attachments)) {
            attached.closed.cancel();
        }
        true
    }
}

/// Connects, exchanges hellos and handles incoming frames. Returns the reason for the disconnect.
async fn run_connection(me: LinkIdentity, inner: &Inner, channel: Channel) -> String {
    let (outbox, frames) = mpsc::channel(OUTBOX_CAPACITY);
    if outbox.try_send(hello_frame(me, inner.peer)).is_err() {
        return "no buffer space for the first frame".to_owned();
    }
    let mut client = LinkServiceClient::new(channel);
    let opened = tokio::time::timeout(HELLO_TIMEOUT, client.link(ReceiverStream::new(frames))).await;
    let mut incoming = match opened {
        Err(_) => return "no response to the call".to_owned(),
        Ok(Err(status)) => return status.message().to_owned(),
        Ok(Ok(response)) => response.into_inner(),
    };
    let first = match tokio::time::timeout(HELLO_TIMEOUT, incoming.message()).await {
        Ok(Ok(Some(first))) => decode_frame(first),
        _ => return "no hello was received".to_owned(),
    };
    match first {
        Ok(Frame::Hello(hello)) => {
            if let Err(reason) = check_hello(me, &hello) {
                tracing::warn!(peer = %inner.peer, why = %reason, "link refused");
                return reason;
            }
        }
        other => return format!("the first frame was not a hello: {other:?}"),
    }
    let stream = Arc::new(Stream {
        outbox,
        actor_credit: Semaphore::new(0),
        device_credit: Semaphore::new(0),
        attachments: Mutex::new(BTreeMap::new()),
    });
    *lock(&inner.stream) = Some(stream.clone());
    tracing::debug!(peer = %inner.peer, "link is up");
    let mut keep_alive = tokio::time::interval(KEEP_ALIVE_INTERVAL);
    keep_alive.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        // If the outbox is full, the queued frames make a keep-alive unnecessary.
        let send_keep_alive = || drop(stream.outbox.try_send(hello_frame(me, inner.peer)));
        let next = receive(incoming.message(), IDLE_TIMEOUT, &mut keep_alive, send_keep_alive).await;
        match next {
            Ok(Ok(Some(next))) => match decode_frame(next) {
                Ok(frame) => handle_frame(inner, &stream, frame),
                Err(invalid) => {
                    tracing::warn!(peer = %inner.peer, %invalid, "cannot decode a frame; restarting the link");
                    return format!("unreadable: {invalid}");
                }
            },
            Ok(Ok(None)) => return "the peer closed the link".to_owned(),
            Ok(Err(status)) => return status.message().to_owned(),
            Err(_) => return format!("nothing received for {} s", IDLE_TIMEOUT.as_secs()),
        }
    }
}

fn handle_frame(inner: &Inner, stream: &Stream, frame: Frame) {
    match frame {
        Frame::Credit {
            class: TrafficClass::Actor,
            count,
        } => add_credits(&stream.actor_credit, count, ACTOR_WINDOW),
        Frame::Credit {
            class: TrafficClass::Device,
            count,
        } => add_credits(&stream.device_credit, count, DEVICE_WINDOW),
        Frame::Nack(nack) => {
            tracing::debug!(peer = %inner.peer, reason = ?nack.reason, epoch = %nack.epoch, "message refused");
        }
        Frame::DeviceOut { attachment, message } => {
            let outgoing = lock(&stream.attachments)
                .get(&attachment)
                .map(|attached| attached.outgoing.clone());
            if outgoing.is_some_and(|outgoing| outgoing.try_send(message).is_err()) {
                detach(stream, attachment, DeviceReason::DeviceSlow);
            }
        }
        Frame::DeviceClose { attachment, reason } => {
            tracing::debug!(peer = %inner.peer, %reason, "the lane released the device");
            detach(stream, attachment, reason);
        }
        // Repeated hellos are keep-alives.
        Frame::Hello(_) => {}
        Frame::Tell(_) | Frame::DeviceOpen(_) | Frame::DeviceIn { .. } => {
            tracing::warn!(peer = %inner.peer, "the accepting side sent a frame that only the dialling side may send");
        }
    }
}

/// Adds `count` credits, capped at the local `window`.
fn add_credits(credit: &Semaphore, count: u32, window: u32) {
    let headroom = (window as usize).saturating_sub(credit.available_permits());
    credit.add_permits((count as usize).min(headroom));
}

fn detach(stream: &Stream, attachment: u64, reason: DeviceReason) {
    if let Some(attached) = lock(&stream.attachments).remove(&attachment) {
        let _ = attached.reason.set(reason);
        attached.closed.cancel();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use futures::stream::{self, BoxStream, StreamExt};
    use hyper_util::rt::TokioIo;
    use portcullis_domain::id::{BootId, ClusterId};
    use portcullis_proto::internal::v1::link_service_server::{LinkService, LinkServiceServer};
    use tokio::time::{Instant, sleep, timeout};
    use tonic::transport::{Endpoint, Server};
    use tonic::{Request, Response, Status, Streaming};

    use super::*;

    const LOCAL: NodeId = NodeId(1);
    const PEER: NodeId = NodeId(2);

    fn identity(node: NodeId) -> LinkIdentity {
        LinkIdentity {
            cluster: ClusterId([1; 16]),
            node,
            boot: BootId(1),
        }
    }

    /// Responds with one hello, and then leaves the stream open without sending keep-alives.
    struct SilentPeer {
        accepted: mpsc::Sender<Streaming<pb::LinkFrame>>,
    }

    #[tonic::async_trait]
    impl LinkService for SilentPeer {
        type LinkStream = BoxStream<'static, Result<pb::LinkFrame, Status>>;

        async fn link(&self, request: Request<Streaming<pb::LinkFrame>>) -> Result<Response<Self::LinkStream>, Status> {
            self.accepted.send(request.into_inner()).await.unwrap();
            let hello = stream::iter([Ok(hello_frame(identity(PEER), LOCAL))]);
            Ok(Response::new(hello.chain(stream::pending()).boxed()))
        }
    }

    fn connect_in_memory(peer: SilentPeer) -> Channel {
        let (client, server) = tokio::io::duplex(64 << 10);
        let incoming = stream::iter([std::io::Result::Ok(server)]).chain(stream::pending());
        tokio::spawn(Server::builder().serve_with_incoming(LinkServiceServer::new(peer), incoming));
        let mut client = Some(TokioIo::new(client));
        let connector = tower::service_fn(move |_| std::future::ready(client.take().ok_or("already connected")));
        Endpoint::from_static("http://localhost").connect_with_connector_lazy(connector)
    }

    #[tokio::test(start_paused = true)]
    async fn idle_timeout_detaches_devices_and_reconnects() {
        let (accepted, mut streams) = mpsc::channel(1);
        let channel = connect_in_memory(SilentPeer { accepted });
        let dialer = Dialer::start(identity(LOCAL), PEER, channel, CancellationToken::new());
        let attach = || dialer.open_device(LaneId(1), Epoch(1), "portal".parse().unwrap(), 1, mpsc::channel(1).0);

        let _first_stream = streams.recv().await.unwrap();
        let connected_at = Instant::now();
        sleep(HELLO_TIMEOUT).await;
        let attachment = attach().unwrap();

        let _second_stream = timeout(IDLE_TIMEOUT, streams.recv()).await.unwrap().unwrap();
        assert!(connected_at.elapsed() >= IDLE_TIMEOUT);
        assert!(attachment.closed.is_cancelled());
        sleep(HELLO_TIMEOUT).await;
        attach().unwrap();
    }
}
