//! Simulates the network link to a standby, using loopback TCP proxies that add latency, limit bandwidth, count bytes
//! and inject outages.

mod socket_owner;

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// Maximum number of chunks in flight in each direction of a connection.
const CHUNKS_MAX: usize = 1024;
const CHUNK_BYTES: usize = 4 << 10;
/// A connection reads its next chunk this long before the previous chunk finishes transmitting, so that a late timer
/// does not leave the link idle.
const READ_AHEAD: Duration = Duration::from_millis(20);

/// A link between the main site and a standby.
pub struct Link {
    /// The address that the standby has to advertise.
    pub address: SocketAddr,
    shared: Arc<Shared>,
    accept_tasks: JoinSet<()>,
}

struct Shared {
    delay: Duration,
    up: watch::Sender<bool>,
    /// 0 is unlimited.
    bits_per_second: AtomicU64,
    standby_pid: AtomicU32,
    to_standby: Direction,
    to_main: Direction,
}

#[derive(Default)]
struct Direction {
    bytes: AtomicU64,
    busy_until: Mutex<Option<Instant>>,
}

#[derive(Clone, Copy)]
enum Site {
    Main,
    Standby,
}

/// Parses a bandwidth in Mbit/s, for a command-line option.
pub fn parse_bandwidth(text: &str) -> Result<f64, String> {
    let mbit = text.parse::<f64>().ok().filter(|mbit| (0.5..=10_000.0).contains(mbit));
    mbit.ok_or_else(|| "expected a number of Mbit/s from 0.5 to 10000, such as 2".to_owned())
}

impl Link {
    /// Starts a proxy in front of the standby, with `delay` in each direction and no bandwidth limit.
    pub async fn start(standby: SocketAddr, delay: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind((standby.ip(), 0)).await?;
        let shared = Arc::new(Shared {
            delay,
            up: watch::channel(true).0,
            bits_per_second: AtomicU64::new(0),
            standby_pid: AtomicU32::new(0),
            to_standby: Direction::default(),
            to_main: Direction::default(),
        });
        let (address, mut accept_tasks) = (listener.local_addr()?, JoinSet::new());
        accept_tasks.spawn(accept(listener, standby, Site::Standby, Arc::clone(&shared)));
        Ok(Self {
            address,
            shared,
            accept_tasks,
        })
    }

    /// Starts a proxy in front of a node of the main site, and returns the address that the node has to advertise.
    /// Without such a proxy, the standby's downloads from the node bypass the link. The delay, bandwidth limit and
    /// outages apply only to connections opened by [the standby's process](Self::set_standby_pid).
    pub async fn add_main_node(&mut self, node: SocketAddr) -> io::Result<SocketAddr> {
        let listener = TcpListener::bind((node.ip(), 0)).await?;
        let address = listener.local_addr()?;
        self.accept_tasks
            .spawn(accept(listener, node, Site::Main, Arc::clone(&self.shared)));
        Ok(address)
    }

    /// Sets the standby's process ID. Must be called each time the standby starts.
    pub fn set_standby_pid(&self, pid: Option<u32>) {
        self.shared.standby_pid.store(pid.unwrap_or(0), Ordering::Relaxed);
    }

    /// Limits each direction to `mbit` Mbit/s, shared by all connections. `None` removes the limit.
    pub fn set_bandwidth(&self, mbit: Option<f64>) {
        let bits = mbit.map_or(0, |mbit| (mbit * 1e6) as u64);
        self.shared.bits_per_second.store(bits, Ordering::Relaxed);
    }

    /// Brings the link up or down. Data in flight is lost when it goes down.
    pub fn set_connected(&self, up: bool) {
        self.shared.up.send_replace(up);
    }

    /// The bytes sent to the standby so far.
    pub fn bytes_to_standby(&self) -> u64 {
        self.shared.to_standby.bytes.load(Ordering::Relaxed)
    }

    /// The bytes sent to the main site so far.
    pub fn bytes_to_main(&self) -> u64 {
        self.shared.to_main.bytes.load(Ordering::Relaxed)
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.set_connected(false);
    }
}

impl Direction {
    /// Queues `bytes`, and returns the time at which their transmission will finish.
    fn transmit(&self, bytes: u64, bits_per_second: u64) -> Instant {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        let nanos = (bytes * 8_000_000_000).checked_div(bits_per_second).unwrap_or(0);
        let mut busy_until = self.busy_until.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let finishes_at = busy_until.unwrap_or(now).max(now) + Duration::from_nanos(nanos);
        *busy_until = Some(finishes_at);
        finishes_at
    }
}

async fn accept(listener: TcpListener, target: SocketAddr, target_site: Site, link: Arc<Shared>) {
    while let Ok((client, _)) = listener.accept().await {
        tokio::spawn(relay(client, target, target_site, Arc::clone(&link)));
    }
}

async fn relay(mut client: TcpStream, target: SocketAddr, target_site: Site, link: Arc<Shared>) -> io::Result<()> {
    let mut server = TcpStream::connect(target).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (requests, responses) = match target_site {
        Site::Standby => (&link.to_standby, &link.to_main),
        Site::Main => {
            let pid = link.standby_pid.load(Ordering::Relaxed);
            let (from, to) = (client.peer_addr()?.port(), client.local_addr()?.port());
            if !tokio::task::spawn_blocking(move || socket_owner::has_connection(pid, from, to)).await?? {
                return copy_bidirectional(&mut client, &mut server).await.map(drop);
            }
            (&link.to_main, &link.to_standby)
        }
    };
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    let requests = forward(from_client, to_server, requests, &link);
    let responses = forward(from_server, to_client, responses, &link);
    let both = Box::pin(async { tokio::try_join!(requests, responses) });
    let mut up = link.up.subscribe();
    tokio::select! {
        biased;
        _ = up.wait_for(|up| !up) => {}
        _ = both => {}
    }
    Ok(())
}

async fn forward(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    direction: &Direction,
    link: &Shared,
) -> io::Result<()> {
    let (queue, mut in_flight) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
    let read = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let count = from.read(&mut buffer).await?;
            let finishes_at = direction.transmit(count as u64, link.bits_per_second.load(Ordering::Relaxed));
            if count == 0
                || queue
                    .send((finishes_at + link.delay, buffer[..count].to_vec()))
                    .await
                    .is_err()
            {
                return io::Result::Ok(());
            }
            if finishes_at > Instant::now() + READ_AHEAD {
                sleep_until(finishes_at - READ_AHEAD).await;
            }
        }
    };
    let write = async move {
        while let Some((due, chunk)) = in_flight.recv().await {
            sleep_until(due).await;
            to.write_all(&chunk).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn round_trip_takes_twice_the_delay_and_outage_drops_data_in_flight() {
        let (listener, delay) = (
            TcpListener::bind("127.0.0.1:0").await.unwrap(),
            Duration::from_millis(30),
        );
        let link = Link::start(listener.local_addr().unwrap(), delay).await.unwrap();
        let mut client = TcpStream::connect(link.address).await.unwrap();
        let (mut server, began) = (listener.accept().await.unwrap().0, Instant::now());
        client.write_u8(7).await.unwrap();
        let byte = server.read_u8().await.unwrap();
        server.write_u8(byte).await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), 7);
        assert!(began.elapsed() >= 2 * delay);
        client.write_u8(8).await.unwrap();
        link.set_connected(false);
        server.read_u8().await.unwrap_err();
    }

    async fn connect(proxy: SocketAddr, listener: &TcpListener) -> (TcpStream, TcpStream) {
        let client = TcpStream::connect(proxy).await.unwrap();
        (client, listener.accept().await.unwrap().0)
    }

    async fn transfer(mut from: TcpStream, mut to: TcpStream) {
        let mut content = vec![7; 10_000];
        from.write_all(&content).await.unwrap();
        to.read_exact(&mut content).await.unwrap();
    }

    #[tokio::test]
    async fn leader_pushes_and_standby_downloads_share_bandwidth() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut link = Link::start(address, Duration::ZERO).await.unwrap();
        let main = link.add_main_node(address).await.unwrap();
        link.set_bandwidth(Some(1.0));
        let (voter, node) = connect(main, &listener).await;
        transfer(node, voter).await;
        assert_eq!(link.bytes_to_standby(), 0, "traffic within the main site");

        link.set_standby_pid(Some(std::process::id()));
        let (leader, standby) = connect(link.address, &listener).await;
        let (downloader, node) = connect(main, &listener).await;
        let start = Instant::now();
        tokio::join!(transfer(leader, standby), transfer(node, downloader));
        assert!(start.elapsed() >= Duration::from_millis(160));
        assert_eq!((link.bytes_to_standby(), link.bytes_to_main()), (20_000, 0));
    }
}
