//! Abstracts the machine that a node runs on: network, disk and clock. Simulations replace the platform and run the
//! rest of the node unchanged.

pub mod faults;

use std::convert::Infallible;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt as _, StreamExt as _, stream};
use portcullis_consensus::{Blocking, Connector, Disk, LogSettings, OpenStore, StdDisk, sled_opener};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::transport::server::Connected;
use tower::util::BoxCloneSyncService;

use crate::archive::{self, OpenArchive};
use crate::clock::{WallClock, unix_ms};
use crate::log_throttle::LogThrottle;
use crate::peer::Peer;

use self::faults::Faults;

/// A stream of accepted connections.
pub type Incoming = BoxStream<'static, io::Result<Connection>>;
/// Listens on an address. The address is bound when the future resolves.
pub type Listen = Arc<dyn Fn(SocketAddr) -> BoxFuture<'static, io::Result<Incoming>> + Send + Sync>;

/// File descriptors reserved for files and outbound connections.
const KEPT: u64 = 256;
const PAUSE: Duration = Duration::from_millis(100);
const SAID_EVERY: Duration = Duration::from_secs(60);

/// Disk space in bytes. Both fields are 0 if unknown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Space {
    /// The space available to this process.
    pub free: u64,
    /// The size of the disk.
    pub total: u64,
}

/// Returns the space on the disk that contains a directory.
pub type HowFull = Arc<dyn Fn(&Path) -> Space + Send + Sync>;

/// The machine resources that a node uses.
#[derive(Clone)]
pub struct Platform {
    /// Accepts inbound connections.
    pub listen: Listen,
    /// Makes connections to other nodes.
    pub connector: Connector,
    /// Stores all data except the indexes.
    pub disk: Arc<dyn Disk>,
    /// Segment settings of the Raft log.
    pub log: LogSettings,
    /// Opens the index store.
    pub open_store: OpenStore,
    /// Runs blocking disk I/O.
    pub blocking: Blocking,
    /// The wall clock.
    pub wall: WallClock,
    /// Returns the process's resident memory in bytes, or 0 if unknown.
    pub memory: fn() -> u64,
    /// Reports disk space.
    pub space: HowFull,
    /// The faults that drills inject into these resources.
    pub faults: Faults,
    /// Opens the port's archive.
    pub open_archive: OpenArchive,
    /// Builds the web console.
    pub pages: Pages,
}

/// Builds the web console's routes on top of this node's services. The console only uses the public API, with the
/// viewer's identity.
pub type Pages = Arc<dyn Fn(Backend) -> axum::Router + Send + Sync>;
/// Returns a factory for a node without a web console.
pub fn no_pages() -> Pages {
    Arc::new(|_| axum::Router::new())
}

/// This node's services, exactly as served over the network. Each request carries the calling [`Peer`].
pub type Backend = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

impl Platform {
    /// Returns the platform backed by the operating system.
    pub fn real() -> Self {
        let faults = Faults::default();
        Self {
            listen: Arc::new(|address| listen(address).boxed()),
            connector: faults.tcp(),
            disk: faults.disk(Arc::new(StdDisk)),
            log: LogSettings::default(),
            open_store: sled_opener(),
            blocking: Blocking::Threads,
            wall: faults.wall(Arc::new(unix_ms)),
            memory: resident_bytes,
            space: faults.space(Arc::new(space)),
            faults,
            open_archive: Arc::new(archive::open),
            pages: no_pages(),
        }
    }
}

impl fmt::Debug for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Platform")
            .field("disk", &self.disk)
            .field("blocking", &self.blocking)
            .finish_non_exhaustive()
    }
}

async fn listen(address: SocketAddr) -> io::Result<Incoming> {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let places = limit.saturating_sub(KEPT).max(limit / 2);
    let places = usize::try_from(places)
        .unwrap_or(usize::MAX)
        .min(Semaphore::MAX_PERMITS);
    let door = Door {
        listener: TcpListener::bind(address).await?,
        places: Arc::new(Semaphore::new(places)),
        said: LogThrottle::every(SAID_EVERY),
    };
    let connections = stream::unfold(door, |mut door| async move {
        let connection = door.next().await;
        Some((Ok(connection), door))
    });
    Ok(connections.boxed())
}

/// Accepts connections up to a limit, and closes the excess.
struct Door {
    listener: TcpListener,
    places: Arc<Semaphore>,
    said: LogThrottle,
}

impl Door {
    async fn next(&mut self) -> Connection {
        loop {
            match self.listener.accept().await {
                Ok((stream, address)) => match Arc::clone(&self.places).try_acquire_owned() {
                    Ok(place) => {
                        // A failure only adds latency.
                        let _ = stream.set_nodelay(true);
                        let peer = Peer {
                            address: Some(address),
                            ..Peer::default()
                        };
                        return Connection::new(Taken { stream, _place: place }, peer);
                    }
                    // Dropping the stream closes it, so the client can fail over immediately.
                    Err(_) => self.say("the file descriptor limit is reached"),
                },
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    self.say(&error.to_string());
                    // Back off to avoid spinning on a persistent error.
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    fn say(&self, why: &str) {
        if let Some(more) = self.said.now() {
            tracing::warn!(
                why,
                more,
                "rejecting connections; close some, or raise the open file limit (LimitNOFILE, ulimit -n)"
            );
        }
    }
}

/// A TCP stream that counts against the connection limit until it is dropped.
struct Taken {
    stream: TcpStream,
    _place: OwnedSemaphorePermit,
}

impl AsyncRead for Taken {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Taken {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// Raises the soft limit on open files to the hard limit.
pub fn raise_file_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum {
        let raised = setrlimit(
            Resource::Nofile,
            Rlimit {
                current: maximum,
                maximum,
            },
        );
        if let Err(error) = raised {
            tracing::warn!(%error, ?current, ?maximum, "cannot raise the open file limit to its maximum");
        }
    }
}

fn space(folder: &Path) -> Space {
    let Ok(disk) = rustix::fs::statvfs(folder) else {
        return Space::default();
    };
    Space {
        free: disk.f_bavail.saturating_mul(disk.f_frsize),
        total: disk.f_blocks.saturating_mul(disk.f_frsize),
    }
}

/// Returns the process's resident memory, or 0 if the kernel does not report it.
fn resident_bytes() -> u64 {
    let pages = std::fs::read_to_string("/proc/self/statm")
        .ok()
        .and_then(|text| text.split_whitespace().nth(1)?.parse::<u64>().ok());
    pages.unwrap_or(0) * rustix::param::page_size() as u64
}

/// A bidirectional byte stream.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// An accepted connection on any transport, with its peer.
pub struct Connection {
    stream: Box<dyn Stream>,
    peer: Peer,
    /// Released when the connection is dropped.
    _place: Option<OwnedSemaphorePermit>,
    /// Aborts the connection when it resolves.
    end: BoxFuture<'static, ()>,
}

impl Connection {
    /// Wraps a bidirectional byte stream.
    pub fn new(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static, peer: Peer) -> Self {
        Self {
            stream: Box::new(stream),
            peer,
            _place: None,
            end: std::future::pending().boxed(),
        }
    }

    /// Aborts the connection once `abort` resolves.
    #[must_use]
    pub fn until(self, end: BoxFuture<'static, ()>) -> Self {
        Self { end, ..self }
    }

    /// Holds `permit` for the lifetime of the connection.
    #[must_use]
    pub fn in_place(self, place: Option<OwnedSemaphorePermit>) -> Self {
        Self { _place: place, ..self }
    }

    /// Returns the remote peer.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Connection")
    }
}

impl Connected for Connection {
    type ConnectInfo = Peer;

    fn connect_info(&self) -> Peer {
        self.peer.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.end.as_mut().poll(cx).is_ready() {
            self.end = std::future::ready(()).boxed();
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        Pin::new(&mut *self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;

    use super::*;

    #[tokio::test]
    async fn a_connection_too_many_is_closed_at_once_and_the_place_of_one_that_ended_is_free() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut door = Door {
            listener,
            places: Arc::new(Semaphore::new(1)),
            said: LogThrottle::every(SAID_EVERY),
        };
        let _first = TcpStream::connect(address).await.unwrap();
        let held = door.next().await;
        let mut second = TcpStream::connect(address).await.unwrap();
        let taking = tokio::spawn(async move { door.next().await });
        assert_eq!(second.read(&mut [0]).await.unwrap(), 0, "the excess connection must be closed");
        drop(held);
        let _third = TcpStream::connect(address).await.unwrap();
        taking.await.unwrap();
    }
}
