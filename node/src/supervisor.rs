//! Reports readiness and liveness to the service manager, using systemd's notification protocol.
//!
//! See sd_notify(3) and sd_watchdog_enabled(3). The process must send a datagram to `NOTIFY_SOCKET` at least every
//! `WATCHDOG_USEC` microseconds, or it is killed and restarted.

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use portcullis_server::process::Process;

/// Sends watchdog keep-alives for as long as the runtime is polling tasks. Returns immediately if no watchdog is
/// configured.
pub(crate) async fn watched() {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else {
        return;
    };
    let within = std::env::var("WATCHDOG_USEC").ok().and_then(|text| text.parse().ok());
    let Some(within) = within.map(Duration::from_micros).filter(|within| !within.is_zero()) else {
        return;
    };
    let mut beats = tokio::time::interval(within / 3);
    loop {
        beats.tick().await;
        if let Err(error) = say("WATCHDOG=1", &socket) {
            tracing::warn!(%error, "cannot send the watchdog notification to the supervisor");
        }
    }
}

/// Reports each change in the node's readiness. Sends `READY=1` once the node can serve, or if it is only waiting for
/// `cluster init`, so `systemctl restart` returns when the node has caught up.
pub(crate) fn report_readiness(process: &Process) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else {
        return;
    };
    let (mut readiness, awaits_bootstrap) = (process.readiness(), process.awaits_bootstrap());
    tokio::spawn(async move {
        loop {
            let message = match *readiness.borrow_and_update() {
                Ok(()) => "READY=1\nSTATUS=ready".to_owned(),
                Err(why) if awaits_bootstrap => format!("READY=1\nSTATUS=not ready, or not bootstrapped yet: {why}"),
                Err(why) => format!("STATUS=not ready: {why}"),
            };
            if let Err(error) = say(&message, &socket) {
                tracing::warn!(%error, "cannot report readiness to the supervisor");
            }
            if readiness.changed().await.is_err() {
                return;
            }
        }
    });
}

/// Sends a message to `socket`, which is a path or, with a leading `@`, an abstract socket name.
fn say(what: &str, socket: &OsStr) -> io::Result<()> {
    let address = match socket.as_bytes() {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?
        .send_to_addr(what.as_bytes(), &address)
        .map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_supervisor_hears_by_a_path_and_by_an_abstract_name() {
        let place = tempfile::tempdir().unwrap();
        let path = place.path().join("notify");
        let name = format!("portcullis-test-{}", std::process::id());
        let hears = [
            (UnixDatagram::bind(&path).unwrap(), path.into_os_string()),
            (
                UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap(),
                format!("@{name}").into(),
            ),
        ];
        for (listens, socket) in hears {
            say("WATCHDOG=1", &socket).unwrap();
            let mut heard = [0; 32];
            let length = listens.recv(&mut heard).unwrap();
            assert_eq!(&heard[..length], b"WATCHDOG=1");
        }
    }
}
