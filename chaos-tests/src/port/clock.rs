//! The devices' view of the port clock: synchronised from the nodes and extrapolated with tokio's clock.

use std::time::Duration;

use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;
use prost::Message as _;
use tokio::time::Instant;

use super::client::Client;
use crate::history::Request;
use crate::write::CallOutcome;

/// Node clocks drift and are moved by injected faults, so the clock is resynchronised periodically.
const SYNC_INTERVAL: Duration = Duration::from_secs(10);

/// The port time at the last synchronisation, and the clock's speed.
#[derive(Debug, Clone, Copy)]
pub(super) struct PortTime {
    port_ms: u64,
    synced_at: Instant,
    speed: f64,
}

impl PortTime {
    /// Creates a clock that reads `port_ms` now and runs at `speed` times real time.
    pub(super) fn new(port_ms: u64, speed: f64) -> Self {
        Self {
            port_ms,
            synced_at: Instant::now(),
            speed,
        }
    }

    /// Returns the current port time.
    pub(super) fn now(&self) -> Timestamp {
        let elapsed_ms = self.synced_at.elapsed().as_secs_f64() * 1000.0 * self.speed;
        Timestamp(self.port_ms.saturating_add(elapsed_ms as u64))
    }

    /// Converts milliseconds of port time to real time.
    pub(super) fn real_duration(&self, port_ms: u64) -> Duration {
        Duration::try_from_secs_f64(port_ms as f64 / 1000.0 / self.speed).unwrap_or(Duration::MAX)
    }
}

/// Periodically synchronises the port clock with the nodes. Uses the median, so that one skewed node has no effect. If
/// only two nodes respond, uses the time closer to the current clock.
pub(super) async fn run(mut client: Client) {
    loop {
        let mut node_times = Vec::new();
        for node in client.shared.nodes.ids() {
            let request = std::sync::Arc::new(Request::GetStatus(pb::GetStatusRequest {}));
            let CallOutcome::Applied(bytes) = client.shared.send(&client.name, node, &request).await else {
                continue;
            };
            if let Ok(status) = pb::GetStatusResponse::decode(&*bytes) {
                let speed = f64::from(status.port_speed_permille.max(1)) / 1000.0;
                node_times.push(PortTime::new(status.port_time_ms, speed));
            }
        }
        let current = client.shared.clock.borrow().map(|time| time.now());
        match current {
            Some(current) if node_times.len() == 2 => {
                // Sort the closer time last, so that it is at index `len / 2` below.
                node_times.sort_by_key(|time| std::cmp::Reverse(time.now().0.abs_diff(current.0)))
            }
            _ => node_times.sort_by_key(PortTime::now),
        }
        let wait = match node_times.get(node_times.len() / 2) {
            Some(time) => {
                client.shared.clock.send_replace(Some(*time));
                SYNC_INTERVAL
            }
            None => client.shared.options.pause,
        };
        client.pause(wait).await;
    }
}
