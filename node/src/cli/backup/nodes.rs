//! Implements `RunningNodes` over the API, so that a backup can query the running cluster.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use portcullis_client::nodes::Nodes;
use portcullis_domain::id::{Digest, NodeId};
use portcullis_proto::v1;
use portcullis_server::access_log::{LOOKS_MAX, Look};
use portcullis_server::backup::{RunningNodes, SNAPSHOT_WITHIN};

use crate::cli::readings;
use crate::client::Cluster;
use crate::output::remark;

/// Poll interval while a node is still fetching personal records.
const COUNT_EVERY: Duration = Duration::from_millis(250);

/// The cluster's nodes, reached through the API.
pub(super) struct RemoteNodes<'a>(pub(super) &'a Cluster);

impl RunningNodes for RemoteNodes<'_> {
    fn readings(&self, digest: Digest) -> BoxFuture<'_, anyhow::Result<Option<bytes::Bytes>>> {
        readings::from_elsewhere(self.0, digest, readings::Form::Stored).boxed()
    }

    fn write_state(&self, node: NodeId) -> BoxFuture<'_, anyhow::Result<()>> {
        async move {
            let only = only(self.0, node, SNAPSHOT_WITHIN).await?;
            let until = Instant::now() + SNAPSHOT_WITHIN;
            let mut position = 0;
            while Instant::now() < until {
                let answer = only.ask(&v1::WriteStateRequest { node: node.0, position }).await;
                let answer = answer.map_err(|unanswered| anyhow::anyhow!("{node}: {}", unanswered.status.message()))?;
                if answer.written {
                    return Ok(());
                }
                position = answer.position;
            }
            anyhow::bail!(
                "{node} has not written its state within {} s; check its disk",
                SNAPSHOT_WITHIN.as_secs()
            )
        }
        .boxed()
    }

    fn missing_personal_records(&self, node: NodeId) -> BoxFuture<'_, Option<u64>> {
        async move {
            let (only, until) = (
                only(self.0, node, self.0.timeout()).await.ok()?,
                Instant::now() + self.0.timeout(),
            );
            loop {
                let copies = only.ask(&v1::GetPersonalDataCopiesRequest {}).await.ok()?;
                let counted =
                    |one: &&v1::NodeCopies| one.node == node.0 && one.answered && one.checked >= copies.log_size;
                let missing = copies.nodes.iter().find(counted).map(|own| own.missing);
                if missing == Some(0) || Instant::now() >= until {
                    return missing.map(|missing| missing + copies.lost);
                }
                tokio::time::sleep(COUNT_EVERY).await;
            }
        }
        .boxed()
    }

    fn responding(&self) -> BoxFuture<'_, Vec<NodeId>> {
        async move {
            let probe = v1::ListLooksRequest {
                since_ms: super::now_ms(),
                ..Default::default()
            };
            match futures::future::try_join(self.0.status(), self.0.ask(&probe)).await {
                Ok((status, v1::ListLooksResponse { silent, .. })) => {
                    for node in &silent {
                        lacks_access_log(NodeId(*node), "it did not respond");
                    }
                    let members = status.nodes.iter().map(|node| node.id);
                    members.filter(|node| !silent.contains(node)).map(NodeId).collect()
                }
                Err(failure) => {
                    lacks_access_log("the other nodes", &failure.what);
                    Vec::new()
                }
            }
        }
        .boxed()
    }

    fn access_log(&self, node: NodeId, since_ms: u64) -> BoxFuture<'_, Vec<Look>> {
        async move {
            let read = access_log(self.0, node, since_ms).await;
            read.inspect_err(|error| lacks_access_log(node, &error.to_string()))
                .unwrap_or_default()
        }
        .boxed()
    }
}

fn lacks_access_log(of: impl std::fmt::Display, why: &str) {
    remark(format!(
        "The backup lacks the latest access log entries of {of}: {why}. The next backup retries them."
    ));
}

/// Fetches a node's access log. Pages overlap by a millisecond, so an entry can appear twice.
async fn access_log(cluster: &Cluster, node: NodeId, since_ms: u64) -> anyhow::Result<Vec<Look>> {
    let (member, mut entries) = (only(cluster, node, cluster.timeout()).await?, Vec::new());
    let mut request = v1::ListLooksRequest {
        since_ms,
        here: true,
        ..Default::default()
    };
    loop {
        let page = member.ask(&request).await;
        let page = page
            .map_err(|unanswered| anyhow::anyhow!("{}", unanswered.status.message()))?
            .looks;
        let next = page.get(LOOKS_MAX - 1).map(|oldest| oldest.at_ms);
        entries.extend(page.into_iter().map(|look| Look {
            at_ms: look.at_ms,
            name: look.name,
            what: look.what,
            inspection: look.inspection,
            detail: look.detail,
        }));
        let Some(next) = next else { return Ok(entries) };
        anyhow::ensure!(
            next > 0 && (request.until_ms == 0 || next < request.until_ms),
            "it returns only its newest {LOOKS_MAX} entries; upgrade it"
        );
        request.until_ms = next;
    }
}

/// Returns a client that connects only to `node`.
async fn only(cluster: &Cluster, node: NodeId, timeout: Duration) -> anyhow::Result<Nodes> {
    let status = cluster.status().await;
    let status = status.map_err(|failure| anyhow::anyhow!("{}", failure.what))?;
    let found = status.nodes.iter().find(|known| known.id == node.0);
    let found = found.with_context(|| format!("{node} is not a member of the cluster at this endpoint"))?;
    Ok(Nodes::new([found.address.as_str()], timeout)?)
}

/// Returns whether readings are stored on more than one machine. Returns `false` if unknown, so that the backup
/// includes them.
pub(super) async fn has_several_machines(cluster: &Cluster) -> bool {
    let Ok(status) = cluster.status().await else {
        return false;
    };
    let Some(copies) = readings::copies(cluster).await else {
        return false;
    };
    let keepers = status
        .nodes
        .iter()
        .filter(|node| copies.nodes.iter().any(|keeper| keeper.node == node.id));
    count_hosts(keepers.map(|node| node.address.as_str())) > 1
}

fn count_hosts<'a>(addresses: impl Iterator<Item = &'a str>) -> usize {
    let hosts = addresses.map(|address| match address.parse::<SocketAddr>() {
        Ok(socket) if socket.ip().is_loopback() => "localhost",
        _ => address.rsplit_once(':').map_or(address, |(host, _)| host),
    });
    BTreeSet::from_iter(hosts).len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_on_one_host_are_one_machine() {
        assert_eq!(count_hosts(["127.0.0.2:1", "[::1]:2", "localhost:3"].into_iter()), 1);
        assert_eq!(
            count_hosts(["a.example:1", "a.example:2", "b.example:1"].into_iter()),
            2
        );
    }
}
