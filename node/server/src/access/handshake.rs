//! The TLS handshake and mTLS authentication of incoming connections. Handshakes run concurrently and are limited
//! for each address, so slow or silent ones delay no other.

use std::fmt::Display;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use futures::future::select;
use futures::{FutureExt as _, StreamExt as _};
use portcullis_identity::Identity;
use portcullis_identity::tls::is_refused_certificate;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::{Authentication, ConnectionLimiter, DENIAL_LOG_INTERVAL, Monitor, Peer};
use crate::log_throttle::LogThrottle;
use crate::platform::{Connection, Incoming};

/// Covers the handshake and the wait for the first request, because the server's own timeouts start only at the first
/// byte.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of handshakes in progress from one address. Further connections from it are closed at once. The
/// listener limits the total.
const HANDSHAKES_PER_ADDRESS: usize = 512;
/// The first byte that a TLS client sends.
const TLS_HANDSHAKE_RECORD: u8 = 0x16;

/// Authenticates incoming connections with `identity`. If `allow_plaintext` is set, loopback clients may connect
/// without TLS and claim any name.
pub fn accept_tls(
    incoming: Incoming,
    identity: Identity,
    allow_plaintext: bool,
    connection_limiter: ConnectionLimiter,
) -> Incoming {
    authenticate_incoming(
        incoming,
        identity,
        allow_plaintext,
        connection_limiter,
        Monitor::default(),
    )
}

/// Like [`accept_tls`], and reports refused certificates as security events.
pub(crate) fn authenticate_incoming(
    mut incoming: Incoming,
    identity: Identity,
    allow_plaintext: bool,
    connection_limiter: ConnectionLimiter,
    monitor: Monitor,
) -> Incoming {
    let (sender, receiver) = mpsc::channel(16);
    let log_throttle = LogThrottle::every(DENIAL_LOG_INTERVAL);
    let handshake_limiter = ConnectionLimiter::per_address(HANDSHAKES_PER_ADDRESS);
    tokio::spawn(async move {
        loop {
            let connection = tokio::select! {
                connection = incoming.next() => connection,
                // The server has stopped: release the port at once.
                () = sender.closed() => return,
            };
            let Some(connection) = connection else { return };
            let Ok(connection) = connection else { continue };
            let address = connection.peer().address;
            let unauthenticated = Peer {
                address,
                proof: Authentication::Nobody,
                encrypted: false,
                is_stranger: false,
            };
            let Ok(permit) = handshake_limiter.try_acquire(&unauthenticated) else {
                let reason = "its address has too many unfinished handshakes; check the client there";
                log_refusal(&log_throttle, address, &reason);
                continue;
            };
            let (sender, identity, connection_limiter) = (sender.clone(), identity.clone(), connection_limiter.clone());
            let (log_throttle, monitor) = (log_throttle.clone(), monitor.clone());
            tokio::spawn(async move {
                let outcome = tokio::time::timeout(
                    HANDSHAKE_TIMEOUT,
                    handshake(connection, &identity, allow_plaintext, &connection_limiter),
                );
                let connection = tokio::select! {
                    outcome = outcome => match outcome {
                        Ok(Ok(connection)) => connection,
                        // A port probe closes without sending anything.
                        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionAborted => return,
                        Ok(Err(error)) => {
                            if is_refused_certificate(&error) {
                                monitor.authentication_failed(&Peer { address, ..Peer::default() }, &error.to_string());
                            }
                            log_refusal(&log_throttle, address, &error);
                            return;
                        }
                        Err(_) => return,
                    },
                    () = sender.closed() => return,
                };
                drop(permit);
                let _ = sender.send(Ok(connection)).await;
            });
        }
    });
    ReceiverStream::new(receiver).boxed()
}

fn log_refusal(throttle: &LogThrottle, address: Option<SocketAddr>, error: &dyn Display) {
    if let Some(suppressed) = throttle.try_acquire() {
        let from = address.map(|address| address.to_string()).unwrap_or_default();
        tracing::warn!(from, %error, more = suppressed, "a connection was refused");
    }
}

async fn handshake(
    connection: Connection,
    identity: &Identity,
    allow_plaintext: bool,
    connection_limiter: &ConnectionLimiter,
) -> std::io::Result<Connection> {
    let address = connection.peer().address;
    // Peek at the first byte to detect TLS. The buffer holds only that byte, so later reads bypass it.
    let mut stream = BufReader::with_capacity(1, connection);
    let first_byte = stream.fill_buf().await?.first().copied();
    let Some(first_byte) = first_byte else {
        return Err(ErrorKind::ConnectionAborted.into());
    };
    if first_byte != TLS_HANDSHAKE_RECORD {
        // A plaintext connection is unauthenticated; the response to each call says which credentials are missing.
        let is_loopback = address.is_some_and(|address| address.ip().to_canonical().is_loopback());
        // `Claimed` trusts the name that the caller states, and `Nobody` is an anonymous caller.
        let authentication = if is_loopback && allow_plaintext {
            Authentication::Claimed
        } else {
            Authentication::Nobody
        };
        let peer = Peer {
            address,
            proof: authentication,
            encrypted: false,
            is_stranger: false,
        };
        let permit = connection_limiter.try_acquire(&peer).map_err(std::io::Error::other)?;
        return Ok(Connection::new(stream, peer).with_permit(permit));
    }
    let (stream, name) = identity.accept(stream).await?;
    let (is_stranger, changed) = identity.watch_standing(&stream);
    let revoked = Box::pin(select(identity.wait_for_revocation(&stream), changed).map(drop));
    let mut stream = BufReader::with_capacity(1, stream);
    if stream.fill_buf().await.map_or(true, <[u8]>::is_empty) {
        return Err(std::io::ErrorKind::TimedOut.into());
    }
    let peer = Peer {
        address,
        proof: name.map_or(Authentication::Nobody, Authentication::Proved),
        encrypted: true,
        is_stranger,
    };
    let permit = connection_limiter.try_acquire(&peer).map_err(std::io::Error::other)?;
    Ok(Connection::new(stream, peer).with_permit(permit).abort_on(revoked))
}

#[cfg(test)]
mod tests {
    use portcullis_identity::authority::{Authority, write_secret};
    use portcullis_identity::{ExpectedPeer, IdentityFiles};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn unfinished_handshakes_delay_nobody_and_are_limited_for_their_address() {
        let folder = tempfile::tempdir().unwrap();
        let (authority, file) = (Authority::init(folder.path(), "port"), folder.path().join("node.pem"));
        let issued = authority
            .unwrap()
            .issue(&"node/1".parse().unwrap(), &[], Duration::from_secs(3600));
        write_secret(&file, &issued.unwrap().pem).unwrap();
        let identity = Identity::read(IdentityFiles::from_bundle(file), Vec::new()).unwrap();
        let (listener, incoming) = futures::channel::mpsc::unbounded();
        let mut accepted = accept_tls(incoming.boxed(), identity.clone(), false, ConnectionLimiter::new(128));
        let open = |host: &str| {
            let (client, server) = duplex(64 << 10);
            let peer = Peer {
                address: Some(SocketAddr::new(host.parse().unwrap(), 50_000)),
                ..Peer::default()
            };
            listener.unbounded_send(Ok(Connection::new(server, peer))).unwrap();
            client
        };
        let mut connect = async |host: &str| {
            let mut stream = identity.connect(open(host), ExpectedPeer::AnyNode).await.unwrap();
            stream.write_all(b"P").await.unwrap();
            accepted.next().await.unwrap().unwrap();
        };

        let (flooding, start) = ("192.0.2.1", Instant::now());
        let mut unfinished = Vec::from_iter((0..300).map(|_| open(flooding)));
        connect(flooding).await;
        for _ in 0..700 {
            let mut stream = open(flooding);
            // This fails for the connections above the limit.
            let _ = stream.write_all(&[TLS_HANDSHAKE_RECORD]).await;
            unfinished.push(stream);
        }
        connect("192.0.2.2").await;
        assert_eq!(unfinished[HANDSHAKES_PER_ADDRESS].read(&mut [0]).await.unwrap(), 0);
        assert_eq!(start.elapsed(), Duration::ZERO);

        for stream in &mut unfinished {
            assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
        }
        connect(flooding).await;
    }
}
