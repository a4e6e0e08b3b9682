//! The link to the standby: a TCP proxy on loopback that delays both directions and can fail.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// Each direction of a connection has at most this many chunks of this size in flight.
const CHUNKS_MAX: usize = 256;
const CHUNK_BYTES: usize = 16 << 10;

pub(super) struct Link {
    pub(super) address: SocketAddr,
    up: watch::Sender<bool>,
    _accepting: JoinSet<()>,
}

impl Link {
    pub(super) async fn to(target: SocketAddr, delay: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind((target.ip(), 0)).await?;
        let (address, (up, state), mut accepting) = (listener.local_addr()?, watch::channel(true), JoinSet::new());
        accepting.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let mut state = state.clone();
                tokio::spawn(async move {
                    tokio::select! {
                        biased;
                        _ = state.wait_for(|up| !up) => {}
                        _ = relay(client, target, delay) => {}
                    }
                });
            }
        });
        Ok(Self {
            address,
            up,
            _accepting: accepting,
        })
    }

    /// A link that goes down loses the data in flight.
    pub(super) fn set_up(&self, up: bool) {
        self.up.send_replace(up);
    }
}

async fn relay(mut client: TcpStream, target: SocketAddr, delay: Duration) -> io::Result<()> {
    let mut server = TcpStream::connect(target).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    tokio::try_join!(
        forward(from_client, to_server, delay),
        forward(from_server, to_client, delay)
    )
    .map(drop)
}

async fn forward(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, delay: Duration) -> io::Result<()> {
    let (sent, mut in_flight) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
    let read = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let count = from.read(&mut buffer).await?;
            if count == 0
                || sent
                    .send((Instant::now() + delay, buffer[..count].to_vec()))
                    .await
                    .is_err()
            {
                return io::Result::Ok(());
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
    async fn a_round_trip_takes_twice_the_delay_and_a_failure_drops_what_is_in_flight() {
        let (listener, delay) = (
            TcpListener::bind("127.0.0.1:0").await.unwrap(),
            Duration::from_millis(30),
        );
        let link = Link::to(listener.local_addr().unwrap(), delay).await.unwrap();
        let mut client = TcpStream::connect(link.address).await.unwrap();
        let (mut server, began) = (listener.accept().await.unwrap().0, Instant::now());
        client.write_u8(7).await.unwrap();
        let byte = server.read_u8().await.unwrap();
        server.write_u8(byte).await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), 7);
        assert!(began.elapsed() >= 2 * delay);
        client.write_u8(8).await.unwrap();
        link.set_up(false);
        server.read_u8().await.unwrap_err();
    }
}
