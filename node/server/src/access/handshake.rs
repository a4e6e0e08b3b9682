//! Connections as they come in, each with who is at its other end. One that is slow to say so holds up nobody else.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use portcullis_identity::Identity;
use portcullis_identity::tls::is_refused_certificate;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;

use super::{Connections, Monitor, Peer, Proof, SAID_EVERY};
use crate::log_throttle::LogThrottle;
use crate::platform::{Connection, Incoming};

/// How long saying who one is may take.
const GREETING_WITHIN: Duration = Duration::from_secs(5);
/// So many may be about to say it.
const GREETINGS: usize = 256;
/// After that something has to be asked. The server itself counts time only from the first byte on.
const FIRST_REQUEST_WITHIN: Duration = Duration::from_secs(10);
/// The first byte of whoever wants to speak TLS.
const HANDSHAKE: u8 = 0x16;

/// Has everybody say who they are, by `identity`. `plain`: whether this machine may go on speaking without encryption, under
/// whatever name.
pub fn greeted(incoming: Incoming, identity: Identity, plain: bool, connections: Connections) -> Incoming {
    greeted_and_monitored(incoming, identity, plain, connections, Monitor::default())
}

/// The same, and refused certificates are security events.
pub(crate) fn greeted_and_monitored(
    mut incoming: Incoming,
    identity: Identity,
    plain: bool,
    connections: Connections,
    monitor: Monitor,
) -> Incoming {
    let (greeted, taken) = mpsc::channel(16);
    let said = LogThrottle::every(SAID_EVERY);
    let places = Arc::new(Semaphore::new(GREETINGS));
    tokio::spawn(async move {
        loop {
            let Ok(place) = Arc::clone(&places).acquire_owned().await else {
                return;
            };
            let connection = tokio::select! {
                connection = incoming.next() => connection,
                // The server has stopped: the port is free at once.
                () = greeted.closed() => return,
            };
            let Some(connection) = connection else { return };
            let Ok(connection) = connection else { continue };
            let (greeted, identity, connections) = (greeted.clone(), identity.clone(), connections.clone());
            let (said, monitor) = (said.clone(), monitor.clone());
            tokio::spawn(async move {
                let address = connection.peer().address;
                let greeting = tokio::time::timeout(GREETING_WITHIN, greet(connection, &identity, plain, &connections));
                let connection = tokio::select! {
                    greeting = greeting => match greeting {
                        Ok(Ok(connection)) => connection,
                        // Whoever only looks whether the port is open says nothing.
                        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionAborted => return,
                        Ok(Err(error)) => {
                            if is_refused_certificate(&error) {
                                monitor.authentication_failed(&Peer { address, ..Peer::default() }, &error.to_string());
                            }
                            if let Some(more) = said.now() {
                                let from = address.map(|address| address.to_string()).unwrap_or_default();
                                tracing::warn!(from, %error, more, "a connection was refused");
                            }
                            return;
                        }
                        Err(_) => return,
                    },
                    () = greeted.closed() => return,
                };
                drop(place);
                let _ = greeted.send(Ok(connection)).await;
            });
        }
    });
    ReceiverStream::new(taken).boxed()
}

async fn greet(
    connection: Connection,
    identity: &Identity,
    plain: bool,
    connections: &Connections,
) -> std::io::Result<Connection> {
    let address = connection.peer().address;
    // One byte of room: the reader steps aside once that byte is taken.
    let mut stream = BufReader::with_capacity(1, connection);
    let first = stream.fill_buf().await?.first().copied();
    let Some(first) = first else {
        return Err(ErrorKind::ConnectionAborted.into());
    };
    if first != HANDSHAKE {
        // Without encryption nobody has a name, and the answer to each call is what is missing.
        let near = address.is_some_and(|address| address.ip().to_canonical().is_loopback());
        let proof = if near && plain { Proof::Claimed } else { Proof::Nobody };
        let peer = Peer {
            address,
            proof,
            encrypted: false,
        };
        let place = connections.take(&peer).map_err(std::io::Error::other)?;
        return Ok(Connection::new(stream, peer).in_place(place));
    }
    let (stream, name) = identity.accept(stream).await?;
    let revoked = identity.revocation(&stream);
    let mut stream = BufReader::with_capacity(1, stream);
    let spoken = tokio::time::timeout(FIRST_REQUEST_WITHIN, stream.fill_buf()).await;
    if spoken.map_or(true, |spoken| spoken.map_or(true, <[u8]>::is_empty)) {
        return Err(std::io::ErrorKind::TimedOut.into());
    }
    let peer = Peer {
        address,
        proof: name.map_or(Proof::Nobody, Proof::Proved),
        encrypted: true,
    };
    let place = connections.take(&peer).map_err(std::io::Error::other)?;
    Ok(Connection::new(stream, peer).in_place(place).until(revoked))
}
