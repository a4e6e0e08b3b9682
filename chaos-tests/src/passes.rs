//! Lanes that measure while nodes are killed, and whether the readings of every conclusion are still there in the end.

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use portcullis_config::PortClock;
use portcullis_domain::id::Timestamp;

use crate::cluster::{Blueprint, Cluster};
use crate::invariants::{Evidence, Violation, readings_kept};
use crate::port::{Misbehaviour, Nodes, Port, PortOptions};
use crate::wait::eventually;

/// Port seconds in a real one: a pass takes less than a second then, so that many end while somebody is hurt.
const SPEED: f64 = 120.0;
/// When the port's day begins, milliseconds since 1970: 2026-01-05T06:00:00Z.
const MORNING: Timestamp = Timestamp(1_767_592_800_000);

/// A small and honest port beside the clients that write for the account.
pub struct Passes {
    port: Port,
    nodes: Nodes,
}

impl Passes {
    /// The port of a seed, and the cluster that it needs. A later port of the same cluster is another one with the same lanes.
    ///
    /// # Errors
    /// If it cannot be made.
    pub fn new(seed: u64, blueprint: &Blueprint) -> anyhow::Result<(Self, Blueprint)> {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let epoch_ms = u64::try_from(since.as_millis()).unwrap_or_default();
        let nodes = Nodes::default();
        let options = PortOptions {
            seed,
            lanes: 2,
            per_minute: 0.5,
            pause: Duration::from_secs(1),
            readers: 0,
            officers: 1,
            watchers: 1,
            misbehaviour: Misbehaviour::NONE,
            first_request: epoch_ms,
            ..PortOptions::default()
        };
        let port = Port::new(options, nodes.clone()).context("making the port")?;
        port.operators(false);
        let blueprint = Blueprint {
            lanes: port.lanes(),
            clock: PortClock {
                origin: MORNING,
                epoch_ms,
                speed: SPEED,
            },
            ..blueprint.clone()
        };
        Ok((Self { port, nodes }, blueprint))
    }

    /// Everybody begins.
    pub fn start(&mut self, cluster: &Cluster) {
        for node in cluster.nodes.values() {
            self.nodes.add(node.id, node.channel.clone());
        }
        self.port.start();
    }

    /// Lets what is open come to its end, and returns how many readings the whole log names and what is wrong with them.
    ///
    /// # Errors
    /// If the port does not come to its end in time, or a node does not answer.
    pub async fn judge(self, within: Duration, dir: &Path) -> anyhow::Result<(usize, Vec<Violation>)> {
        self.port.calm();
        let settled = async || match self.port.is_settled() {
            true => Ok(()),
            false => Err(format!("inspections {:?} are open", self.port.open())),
        };
        let settled = eventually("everything is concluded", within * 2, settled).await;
        settled.with_context(|| format!("the lanes of {}", dir.display()))?;
        let evidence = Evidence::gather(self.port.stop().await, &self.nodes, within).await?;
        Ok((evidence.readings.len(), readings_kept(&evidence)))
    }
}
