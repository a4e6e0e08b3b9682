//! A tonic connector and listener for the simulated network, with traffic counters for each pair of machines.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _};
use hyper_util::rt::TokioIo;
use portcullis_consensus::{Connector, tuned_endpoint};
use portcullis_server::peer::Peer;
use portcullis_server::platform::{Connection, Listen};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};
use tonic::transport::Uri;
use turmoil::net::{TcpListener, TcpStream};

use crate::bandwidth::{BandwidthLimits, Route};

/// Maximum size of one read under a bandwidth limit.
const PACKET_BYTES: usize = 1500;

/// Traffic counters for the connections that one machine opens to another.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Meter {
    /// Bytes written by the connecting machine.
    pub(crate) sent: u64,
    /// Bytes read by the accepting machine.
    pub(crate) received: u64,
    /// Connection attempts that were refused or timed out.
    pub(crate) refused: u64,
}

/// Traffic counters and bandwidth limits for the whole network.
#[derive(Debug, Clone, Default)]
pub(crate) struct TrafficMeters {
    pairs: Arc<Mutex<BTreeMap<(String, String), Meter>>>,
    pub(crate) bandwidth: BandwidthLimits,
}

impl TrafficMeters {
    /// Returns the counters for connections from `from` to `to`.
    pub(crate) fn get(&self, from: &str, to: &str) -> Meter {
        let pairs = self.pairs.lock().unwrap_or_else(PoisonError::into_inner);
        pairs
            .get(&(from.to_owned(), to.to_owned()))
            .copied()
            .unwrap_or_default()
    }

    /// Sum over all pairs.
    pub(crate) fn total(&self) -> Meter {
        let pairs = self.pairs.lock().unwrap_or_else(PoisonError::into_inner);
        pairs.values().fold(Meter::default(), |sum, meter| Meter {
            sent: sum.sent + meter.sent,
            received: sum.received + meter.received,
            refused: sum.refused + meter.refused,
        })
    }

    fn update(&self, from: &str, to: &str, add: impl FnOnce(&mut Meter)) {
        let mut pairs = self.pairs.lock().unwrap_or_else(PoisonError::into_inner);
        // Allocating the key is acceptable: names are few and short, and the only alternative is a linear scan.
        add(pairs.entry((from.to_owned(), to.to_owned())).or_default());
    }
}

/// A simulated TCP stream that counts traffic and applies bandwidth limits.
struct MeteredStream {
    stream: TcpStream,
    /// The host names of the connecting and the accepting machine.
    pair: Arc<(String, String)>,
    meters: TrafficMeters,
    /// Whether this side opened the connection.
    is_client: bool,
    /// The direction that this side reads.
    inbound: Route,
    pause: Option<Pin<Box<Sleep>>>,
}

impl MeteredStream {
    fn poll_read_limited(&mut self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if !self.meters.bandwidth.is_limited(&self.inbound) {
            return Pin::new(&mut self.stream).poll_read(cx, buf);
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(cx));
            self.pause = None;
        }
        let mut packet = [0; PACKET_BYTES];
        let mut packet = ReadBuf::new(&mut packet[..buf.remaining().min(PACKET_BYTES)]);
        ready!(Pin::new(&mut self.stream).poll_read(cx, &mut packet))?;
        buf.put_slice(packet.filled());
        let bytes = packet.filled().len() as u64;
        self.pause = Some(Box::pin(sleep(self.meters.bandwidth.consume(&self.inbound, bytes))));
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for MeteredStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let polled = self.poll_read_limited(cx, buf);
        let read = (buf.filled().len() - before) as u64;
        if read > 0 && !self.is_client {
            self.meters
                .update(&self.pair.0, &self.pair.1, |meter| meter.received += read);
        }
        polled
    }
}

impl AsyncWrite for MeteredStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write(cx, buf);
        if let Poll::Ready(Ok(written)) = polled
            && self.is_client
        {
            self.meters
                .update(&self.pair.0, &self.pair.1, |meter| meter.sent += written as u64);
        }
        polled
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// Returns a connector for the machine `from`.
pub(crate) fn connector(from: &str, meters: &TrafficMeters) -> Connector {
    let (from, meters) = (from.to_owned(), meters.clone());
    Arc::new(move |address, _| {
        let (from, meters) = (from.clone(), meters.clone());
        tuned_endpoint(address).connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
            connect(from.clone(), uri, meters.clone())
        }))
    })
}

async fn connect(from: String, uri: Uri, meters: TrafficMeters) -> io::Result<TokioIo<MeteredStream>> {
    let host = uri.host().unwrap_or_default();
    let port = uri.port_u16().unwrap_or(0);
    let name = host
        .parse()
        .ok()
        .and_then(turmoil::reverse_lookup)
        .unwrap_or_else(|| host.to_owned());
    // The simulated network has no connect timeout of its own.
    let connecting = tokio::time::timeout(Duration::from_millis(500), TcpStream::connect((host, port)));
    let stream = connecting
        .await
        .map_err(|_| io::ErrorKind::TimedOut.into())
        .and_then(|result| result);
    match stream {
        Ok(stream) => Ok(TokioIo::new(MeteredStream {
            stream,
            inbound: (name.clone(), from.clone()),
            pause: None,
            pair: Arc::new((from, name)),
            meters,
            is_client: true,
        })),
        Err(error) => {
            meters.update(&from, &name, |meter| meter.refused += 1);
            Err(error)
        }
    }
}

/// Returns a listener factory for the machine `to`.
pub(crate) fn listen(to: &str, meters: &TrafficMeters) -> Listen {
    let (to, meters) = (to.to_owned(), meters.clone());
    Arc::new(move |address| {
        let (to, meters) = (to.clone(), meters.clone());
        async move {
            // The simulated network binds to all addresses of a host or to loopback only.
            let listener = TcpListener::bind(("0.0.0.0", address.port())).await?;
            let accepting = futures::stream::unfold(listener, move |listener| {
                let (to, meters) = (to.clone(), meters.clone());
                async move {
                    let accepted = listener.accept().await.map(|(stream, origin)| {
                        let from = turmoil::reverse_lookup(origin.ip()).unwrap_or_else(|| origin.ip().to_string());
                        Connection::new(
                            MeteredStream {
                                stream,
                                inbound: (from.clone(), to.clone()),
                                pause: None,
                                pair: Arc::new((from, to)),
                                meters,
                                is_client: false,
                            },
                            Peer::default(),
                        )
                    });
                    Some((accepted, listener))
                }
            });
            Ok(accepting.boxed())
        }
        .boxed()
    })
}
