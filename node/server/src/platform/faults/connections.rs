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
use portcullis_consensus::{Connector, tuned};
use portcullis_domain::id::NodeId;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tonic::codegen::http::Uri;
use tower::ServiceExt as _;

use super::{Faults, Harm};
use crate::platform::Stream;

const KEEPALIVE: Duration = Duration::from_secs(10);
const LOOK: Duration = Duration::from_millis(50);
/// Writes block once a connection has this much delayed data.
const ON_ITS_WAY: usize = 1 << 20;

/// Connects to an address. The second argument is the expected node, if known.
pub(crate) type Dial =
    Arc<dyn Fn(Uri, Option<NodeId>) -> BoxFuture<'static, io::Result<Box<dyn Stream>>> + Send + Sync>;

enum Link {
    Clear,
    Cut,
    Slow(Duration),
}

impl Faults {
    /// Connects to other nodes without encryption.
    pub(crate) fn tcp(&self) -> Connector {
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(KEEPALIVE));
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
            tuned(address).connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
                let (faults, dial) = (faults.clone(), Arc::clone(&dial));
                async move {
                    while matches!(faults.link(node), Link::Cut) {
                        sleep(LOOK).await;
                    }
                    let stream = dial(uri, node).await?;
                    io::Result::Ok(TokioIo::new(Held::new(stream, node, faults)))
                }
            }))
        })
    }

    /// Whether a drill requires treating `node`'s certificate as expired.
    pub(crate) fn is_certificate_over(&self, node: Option<NodeId>) -> bool {
        self.now(|harm| matches!(harm, Harm::CertificateOver(of) if is_among(node, of)).then_some(()))
            .is_some()
    }

    fn link(&self, node: Option<NodeId>) -> Link {
        let is_cut = self.now(|harm| matches!(harm, Harm::CutOff(from) if is_among(node, from)).then_some(Link::Cut));
        let slow = || {
            self.now(|harm| match harm {
                Harm::SlowLink(by) => Some(Link::Slow(*by)),
                _ => None,
            })
        };
        is_cut.or_else(slow).unwrap_or(Link::Clear)
    }
}

/// An empty list matches all nodes.
fn is_among(node: Option<NodeId>, nodes: &[NodeId]) -> bool {
    nodes.is_empty() || node.is_some_and(|node| nodes.contains(&node))
}

/// A connection whose writes can be delayed or blocked by injected faults.
struct Held {
    stream: Box<dyn Stream>,
    node: Option<NodeId>,
    faults: Faults,
    late: VecDeque<(Instant, Bytes)>,
    bytes: usize,
    wake: Option<Pin<Box<Sleep>>>,
}

impl Held {
    fn new(stream: Box<dyn Stream>, node: Option<NodeId>, faults: Faults) -> Self {
        Self {
            stream,
            node,
            faults,
            late: VecDeque::new(),
            bytes: 0,
            wake: None,
        }
    }

    fn wait(&mut self, until: Instant, cx: &mut Context<'_>) -> Poll<()> {
        let wake = self.wake.get_or_insert_with(|| Box::pin(sleep_until(until)));
        if wake.deadline() != until {
            wake.as_mut().reset(until);
        }
        ready!(wake.as_mut().poll(cx));
        self.wake = None;
        Poll::Ready(())
    }

    /// Writes delayed data as it becomes due. Ready once the queue is empty.
    fn arrive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let Some((due, _)) = self.late.front() {
            let due = *due;
            if due > Instant::now() {
                ready!(self.wait(due, cx));
            }
            while let Some((_, bytes)) = self.late.front_mut().filter(|(_, bytes)| bytes.has_remaining()) {
                let written = ready!(Pin::new(&mut self.stream).poll_write(cx, bytes))?;
                if written == 0 {
                    return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
                }
                bytes.advance(written);
                self.bytes -= written;
            }
            self.late.pop_front();
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for Held {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Held {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        if self.late.is_empty() && !self.faults.any() {
            return Pin::new(&mut self.stream).poll_write(cx, buf);
        }
        if self.faults.is_certificate_over(self.node) {
            // Force a reconnect, because certificates are only checked in the handshake.
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        let by = loop {
            match self.faults.link(self.node) {
                Link::Cut => {
                    let wake = self.wake.get_or_insert_with(|| Box::pin(sleep(LOOK)));
                    ready!(wake.as_mut().poll(cx));
                    self.wake = None;
                }
                Link::Slow(by) => break by,
                Link::Clear if self.late.is_empty() => return Pin::new(&mut self.stream).poll_write(cx, buf),
                // Queue behind the delayed data to preserve the order.
                Link::Clear => break Duration::ZERO,
            }
        };
        if self.bytes >= ON_ITS_WAY {
            ready!(self.arrive(cx))?;
        }
        self.bytes += buf.len();
        self.late.push_back((Instant::now() + by, Bytes::copy_from_slice(buf)));
        Poll::Ready(Ok(buf.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.arrive(cx))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.arrive(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.late.is_empty() && !self.faults.any() {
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
    async fn what_is_sent_arrives_later_and_in_order_and_nothing_while_the_node_is_cut_off() {
        let faults = Faults::default();
        let (near, mut far) = duplex(64);
        let mut held = Held::new(Box::new(near), Some(NodeId(2)), faults.clone());
        let late = Duration::from_millis(300);
        let begun = Instant::now();
        faults.set(0, DRILL, Harm::SlowLink(late), late);
        held.write_all(b"slow").await.unwrap();
        let mut read = [0; 4];
        let (flushed, arrived) = tokio::join!(held.flush(), far.read_exact(&mut read));
        flushed.unwrap();
        arrived.unwrap();
        assert_eq!((&read, begun.elapsed() >= late), (b"slow", true));

        faults.set(0, DRILL, Harm::CutOff(vec![NodeId(3)]), late);
        let begun = Instant::now();
        held.write_all(b"free").await.unwrap();
        held.flush().await.unwrap();
        far.read_exact(&mut read).await.unwrap();
        assert_eq!(
            (&read, begun.elapsed()),
            (b"free", Duration::ZERO),
            "the partition affects a different node"
        );

        faults.set(0, DRILL, Harm::CutOff(Vec::new()), late);
        held.write_all(b"cut!").await.unwrap();
        held.flush().await.unwrap();
        far.read_exact(&mut read).await.unwrap();
        assert_eq!((&read, begun.elapsed() >= late), (b"cut!", true));
        assert!(faults.list().last().unwrap().touched > 0);
    }
}
