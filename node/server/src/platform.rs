//! What a node has of the machine it runs on: where it listens, how it reaches others, its disk and its clock. A simulation
//! gives it another machine, and nothing else of a node differs.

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

/// Connections as they come in.
pub type Incoming = BoxStream<'static, io::Result<Connection>>;
/// Listens on an address. The address is taken when the future resolves.
pub type Listen = Arc<dyn Fn(SocketAddr) -> BoxFuture<'static, io::Result<Incoming>> + Send + Sync>;

/// File descriptors that a node keeps for its files and for connections that it makes itself.
const KEPT: u64 = 256;
/// After a connection could not be taken.
const PAUSE: Duration = Duration::from_millis(100);
/// What is said of connections that could not be taken is said this often.
const SAID_EVERY: Duration = Duration::from_secs(60);

/// A disk: how many bytes are free on it, and how many it has. Both 0 where nobody knows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Space {
    /// Free for this process.
    pub free: u64,
    /// In all.
    pub total: u64,
}

/// Says how full the disk of a folder is.
pub type HowFull = Arc<dyn Fn(&Path) -> Space + Send + Sync>;

/// The machine under a node.
#[derive(Clone)]
pub struct Platform {
    /// Takes connections.
    pub listen: Listen,
    /// Makes connections to other nodes.
    pub connector: Connector,
    /// Holds everything but the indexes.
    pub disk: Arc<dyn Disk>,
    /// How the Raft log is cut into files.
    pub log: LogSettings,
    /// Opens the store of indexes.
    pub open_store: OpenStore,
    /// Where disk work is done.
    pub blocking: Blocking,
    /// The clock on the wall.
    pub wall: WallClock,
    /// Memory that this process has resident, bytes; 0 where nobody knows.
    pub memory: fn() -> u64,
    /// How full the disk of a folder is.
    pub space: HowFull,
    /// What drills do to all that.
    pub faults: Faults,
    /// Opens the port's archive.
    pub open_archive: OpenArchive,
    /// What this node shows in a browser.
    pub pages: Pages,
}

/// Makes pages of the services of this node: they know no more than what everybody can ask for, under the name of whoever looks.
pub type Pages = Arc<dyn Fn(Backend) -> axum::Router + Send + Sync>;
/// For a node that nobody looks at in a browser.
pub fn no_pages() -> Pages {
    Arc::new(|_| axum::Router::new())
}

/// The services of this node, as they are called over the network. A request has the [`Peer`] in it that asks.
pub type Backend = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

impl Platform {
    /// The machine itself.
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

/// Takes connections as long as there are places for them.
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
                        // Without it answers are only later.
                        let _ = stream.set_nodelay(true);
                        let peer = Peer {
                            address: Some(address),
                            ..Peer::default()
                        };
                        return Connection::new(Taken { stream, _place: place }, peer);
                    }
                    // What is dropped is closed: the other side hears at once that it has to go elsewhere.
                    Err(_) => self.say("the file descriptor limit is reached"),
                },
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    self.say(&error.to_string());
                    // Without a pause it would fail again at once, and over and over.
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

/// A connection that has one of the places.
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

/// Lets this process open as many files as it may.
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

/// Memory that this process has resident, as the kernel says; 0 where it does not.
fn resident_bytes() -> u64 {
    let pages = std::fs::read_to_string("/proc/self/statm")
        .ok()
        .and_then(|text| text.split_whitespace().nth(1)?.parse::<u64>().ok());
    pages.unwrap_or(0) * rustix::param::page_size() as u64
}

/// Bytes in both directions.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A connection that was taken, of whatever network, and who is at its other end.
pub struct Connection {
    stream: Box<dyn Stream>,
    peer: Peer,
    /// Free again when the connection ends.
    _place: Option<OwnedSemaphorePermit>,
    /// Ends it when it resolves.
    end: BoxFuture<'static, ()>,
}

impl Connection {
    /// Of a stream of bytes in both directions.
    pub fn new(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static, peer: Peer) -> Self {
        Self {
            stream: Box::new(stream),
            peer,
            _place: None,
            end: std::future::pending().boxed(),
        }
    }

    /// Ended by this node once `end` resolves.
    #[must_use]
    pub fn until(self, end: BoxFuture<'static, ()>) -> Self {
        Self { end, ..self }
    }

    /// With the place that it takes while it is open.
    #[must_use]
    pub fn in_place(self, place: Option<OwnedSemaphorePermit>) -> Self {
        Self { _place: place, ..self }
    }

    /// Who is at its other end.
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
        assert_eq!(second.read(&mut [0]).await.unwrap(), 0, "it is closed");
        drop(held);
        let _third = TcpStream::connect(address).await.unwrap();
        taking.await.unwrap();
    }
}
