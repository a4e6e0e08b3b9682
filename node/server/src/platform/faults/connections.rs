//! Fault injection for outbound connections to other nodes: partitions, latency and expired certificates.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use futures::future::BoxFuture;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use portcullis_consensus::{Connector, tuned_endpoint};
use portcullis_domain::id::NodeId;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tonic::codegen::http::Uri;
use tower::ServiceExt as _;

use super::{FaultEffect, Faults};
use crate::platform::Stream;

const TCP_KEEPALIVE: Duration = Duration::from_secs(10);
const PARTITION_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Writes block once a connection has this much delayed data.
const MAX_DELAYED_BYTES: usize = 1 << 20;

/// Connects to an address. The second argument is the expected node, if known.
pub(crate) type Dial =
    Arc<dyn Fn(Uri, Option<NodeId>) -> BoxFuture<'static, io::Result<Box<dyn Stream>>> + Send + Sync>;

enum LinkState {
    Healthy,
    Partitioned,
    Slow(Duration),
}

impl Faults {
    /// Connects to other nodes without encryption.
    pub(crate) fn tcp_connector(&self) -> Connector {
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(TCP_KEEPALIVE));
        self.connector(Arc::new(move |uri, _| {
            let dialled = tcp.clone().oneshot(uri);
            Box::pin(async move {
                let stream = dialled.await.map_err(io::Error::other)?;
                Ok(Box::new(stream.into_inner()) as Box<dyn Stream>)
            })
        }))
    }

    /// Wraps `dial` in a connector with fault injection.
    pub(crate) fn connector(&self, dial: Dial) -> Connector {
        let faults = self.clone();
        Arc::new(move |address, node| {
            let (faults, dial, node) = (faults.clone(), Arc::clone(&dial), node.map(NodeId));
            tuned_endpoint(address).connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
                let (faults, dial) = (faults.clone(), Arc::clone(&dial));
                async move {
                    while matches!(faults.link_state(node), LinkState::Partitioned) {
                        sleep(PARTITION_POLL_INTERVAL).await;
                    }
                    let stream = dial(uri, node).await?;
                    io::Result::Ok(TokioIo::new(FaultyStream::new(stream, node, faults)))
                }
            }))
        })
    }

    /// Whether a drill requires treating `node`'s certificate as expired.
    pub(crate) fn is_certificate_expired(&self, node: Option<NodeId>) -> bool {
        self.trigger(|effect| {
            matches!(effect, FaultEffect::CertificateOver(nodes) if is_affected(node, nodes)).then_some(())
        })
        .is_some()
    }

    fn link_state(&self, node: Option<NodeId>) -> LinkState {
        let partitioned = self.trigger(|effect| {
            matches!(effect, FaultEffect::CutOff(blocked_nodes) if is_affected(node, blocked_nodes))
                .then_some(LinkState::Partitioned)
        });
        let slow = || {
            self.trigger(|effect| match effect {
                FaultEffect::SlowLink(delay) => Some(LinkState::Slow(*delay)),
                _ => None,
            })
        };
        partitioned.or_else(slow).unwrap_or(LinkState::Healthy)
    }
}

/// An empty list matches all nodes.
fn is_affected(node: Option<NodeId>, nodes: &[NodeId]) -> bool {
    nodes.is_empty() || node.is_some_and(|node| nodes.contains(&node))
}

/// A connection whose writes can be delayed or blocked by injected faults.
struct FaultyStream {
    stream: Box<dyn Stream>,
    node: Option<NodeId>,
    faults: Faults,
    delayed: VecDeque<(Instant, Bytes)>,
    delayed_bytes: usize,
    timer: Option<Pin<Box<Sleep>>>,
}

impl FaultyStream {
    fn new(stream: Box<dyn Stream>, node: Option<NodeId>, faults: Faults) -> Self {
        Self {
            stream,
            node,
            faults,
            delayed: VecDeque::new(),
            delayed_bytes: 0,
            timer: None,
        }
    }

    fn poll_sleep_until(&mut self, until: Instant, cx: &mut Context<'_>) -> Poll<()> {
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep_until(until)));
        if timer.deadline() != until {
            timer.as_mut().reset(until);
        }
        ready!(timer.as_mut().poll(cx));
        self.timer = None;
        Poll::Ready(())
    }

    /// Writes delayed data as it becomes due. Ready once the queue is empty.
    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let Some((due, _)) = self.delayed.front() {
            let due = *due;
            if due > Instant::now() {
                ready!(self.poll_sleep_until(due, cx));
            }
            while let Some((_, bytes)) = self.delayed.front_mut().filter(|(_, bytes)| bytes.has_remaining()) {
                let written = ready!(Pin::new(&mut self.stream).poll_write(cx, bytes))?;
                if written == 0 {
                    return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
                }
                bytes.advance(written);
                self.delayed_bytes -= written;
            }
            self.delayed.pop_front();
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for FaultyStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for FaultyStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        if self.delayed.is_empty() && !self.faults.any_active() {
            return Pin::new(&mut self.stream).poll_write(cx, buf);
        }
        if self.faults.is_certificate_expired(self.node) {
            // Force a reconnect, because certificates are only checked in the handshake.
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        let delay = loop {
            match self.faults.link_state(self.node) {
                LinkState::Partitioned => {
                    let timer = self
                        .timer
                        .get_or_insert_with(|| Box::pin(sleep(PARTITION_POLL_INTERVAL)));
                    ready!(timer.as_mut().poll(cx));
                    self.timer = None;
                }
                LinkState::Slow(delay) => break delay,
                LinkState::Healthy if self.delayed.is_empty() => return Pin::new(&mut self.stream).poll_write(cx, buf),
                // Queue behind the delayed data to preserve the order.
                LinkState::Healthy => break Duration::ZERO,
            }
        };
        if self.delayed_bytes >= MAX_DELAYED_BYTES {
            ready!(self.poll_drain(cx))?;
        }
        self.delayed_bytes += buf.len();
        self.delayed
            .push_back((Instant::now() + delay, Bytes::copy_from_slice(buf)));
        Poll::Ready(Ok(buf.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_drain(cx))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_drain(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.delayed.is_empty() && !self.faults.any_active() {
            return Pin::new(&mut self.get_mut().stream).poll_write_vectored(cx, bufs);
        }
        let first = bufs.iter().find(|buf| !buf.is_empty()).map_or(&[][..], |buf| buf);
        self.poll_write(cx, first)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::EntryNo;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    const DRILL: EntryNo = EntryNo(7);

    #[tokio::test(start_paused = true)]
    async fn slow_link_delays_writes_and_partition_blocks_them() {
        let faults = Faults::default();
        let (local, mut remote) = duplex(64);
        let mut stream = FaultyStream::new(Box::new(local), Some(NodeId(2)), faults.clone());
        let delay = Duration::from_millis(300);
        let started = Instant::now();
        faults.inject_or_renew(0, DRILL, FaultEffect::SlowLink(delay), delay);
        stream.write_all(b"slow").await.unwrap();
        let mut read = [0; 4];
        let (flushed, arrived) = tokio::join!(stream.flush(), remote.read_exact(&mut read));
        flushed.unwrap();
        arrived.unwrap();
        assert_eq!((&read, started.elapsed() >= delay), (b"slow", true));

        faults.inject_or_renew(0, DRILL, FaultEffect::CutOff(vec![NodeId(3)]), delay);
        let started = Instant::now();
        stream.write_all(b"free").await.unwrap();
        stream.flush().await.unwrap();
        remote.read_exact(&mut read).await.unwrap();
        assert_eq!(
            (&read, started.elapsed()),
            (b"free", Duration::ZERO),
            "the partition affects a different node"
        );

        faults.inject_or_renew(0, DRILL, FaultEffect::CutOff(Vec::new()), delay);
        stream.write_all(b"cut!").await.unwrap();
        stream.flush().await.unwrap();
        remote.read_exact(&mut read).await.unwrap();
        assert_eq!((&read, started.elapsed() >= delay), (b"cut!", true));
        let affected_operations = faults.list().last().unwrap().touched;
        assert!(affected_operations > 0);
    }
}
