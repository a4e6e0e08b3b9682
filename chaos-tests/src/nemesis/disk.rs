//! Disk faults: no space, failing syncs, slow syncs and power loss.

use std::time::Duration;

use anyhow::Context;
use rand::Rng;

use crate::cluster::{Cluster, Node};
use crate::disk::{Loss, Met, PowerDisk, Trouble};
use crate::wait::eventually;

/// Time allowed for a node to hit a fault. Under load it writes and syncs constantly.
const MET_WITHIN: Duration = Duration::from_secs(15);
/// Time allowed for a node to exit after a failed write.
const ENDS_WITHIN: Duration = Duration::from_secs(30);

fn disk(cluster: &Cluster, id: u64) -> anyhow::Result<&PowerDisk> {
    let disk = cluster.nodes.get(&id).and_then(Node::disk);
    disk.with_context(|| format!("node {id} has no fault-injecting disk"))
}

/// Injects a disk fault and waits until the node hits it. For a full disk or failing syncs, also waits until the node
/// exits.
///
/// # Errors
/// Fails if the node does not hit the fault in time, or continues running after a failed log write or sync.
pub async fn trouble(cluster: &mut Cluster, id: u64, trouble: Trouble) -> anyhow::Result<String> {
    let met = meet(cluster, id, trouble).await?;
    match trouble {
        Trouble::None | Trouble::SyncSlow(_) => Ok(met),
        Trouble::Full | Trouble::SyncFails => {
            let status = cluster.node(id).ends(ENDS_WITHIN).await.with_context(|| met.clone())?;
            Ok(format!("{met}, which then exited ({status})"))
        }
    }
}

async fn meet(cluster: &Cluster, id: u64, trouble: Trouble) -> anyhow::Result<String> {
    let disk = disk(cluster, id)?;
    let before = disk.met();
    disk.trouble(trouble);
    let count = |met: Met| match trouble {
        Trouble::None => 0,
        Trouble::Full => met.no_room,
        Trouble::SyncFails => met.failed_syncs,
        Trouble::SyncSlow(_) => met.slow_syncs,
    };
    eventually("the node hits the disk fault", MET_WITHIN, async || {
        match count(disk.met()) - count(before) {
            0 => Err(format!("{trouble:?} was never hit")),
            times => Ok(format!("{trouble:?} was hit {times} times by node {id}")),
        }
    })
    .await
}

/// Clears the disk fault and restarts the node if it has exited.
///
/// # Errors
/// Fails if the process cannot be started.
pub fn well(cluster: &mut Cluster, id: u64) -> anyhow::Result<()> {
    disk(cluster, id)?.trouble(Trouble::None);
    let node = cluster.node(id);
    if node.pid().is_none() {
        node.start()?;
    }
    Ok(())
}

/// Simulates a simultaneous power loss: kills these nodes and discards their unsynced writes according to `loss`.
///
/// # Errors
/// Fails if a process cannot be killed or a disk cannot be remounted.
pub async fn lose_power(cluster: &mut Cluster, ids: &[u64], loss: Loss, rng: &mut impl Rng) -> anyhow::Result<String> {
    let processes = super::process::processes(cluster, ids)?;
    cluster.lose_power(ids, loss, rng).await?;
    Ok(format!(
        "killed with loss of unsynced writes ({loss:?}), pids by node: {processes:?}"
    ))
}
