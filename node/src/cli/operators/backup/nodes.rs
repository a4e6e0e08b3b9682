//! Implements `RunningNodes` over the API, so that a backup can query the running cluster.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use portcullis_client::nodes::FailoverClient;
use portcullis_domain::id::{Digest, NodeId};
use portcullis_proto::v1;
use portcullis_server::access_log::{AccessLogEntry, QUERY_ENTRIES_MAX};
use portcullis_server::backup::{RunningNodes, SNAPSHOT_TIMEOUT};

use crate::cli::officers::readings;
use crate::client::Cluster;
use crate::output::print_stderr;

/// Poll interval while a node is still fetching personal records.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The cluster's nodes, reached through the API.
pub(super) struct RemoteNodes<'a>(pub(super) &'a Cluster);

impl RunningNodes for RemoteNodes<'_> {
    fn readings(&self, digest: Digest) -> BoxFuture<'_, anyhow::Result<Option<bytes::Bytes>>> {
        readings::fetch_blob(self.0, digest, readings::ReadingForm::AsStored).boxed()
    }

    fn write_state(&self, node: NodeId) -> BoxFuture<'_, anyhow::Result<()>> {
        write_state(self.0, node, false).boxed()
    }

    fn write_state_changes(&self, node: NodeId) -> BoxFuture<'_, anyhow::Result<()>> {
        write_state(self.0, node, true).boxed()
    }

    fn missing_personal_records(&self, node: NodeId) -> BoxFuture<'_, Option<u64>> {
        async move {
            let (client, deadline) = (
                node_client(self.0, node, self.0.timeout()).await.ok()?,
                Instant::now() + self.0.timeout(),
            );
            loop {
                let copies = client.call(&v1::GetPersonalDataCopiesRequest {}).await.ok()?;
                let has_checked_whole_log = |node_copies: &&v1::NodeCopies| {
                    node_copies.node == node.0 && node_copies.answered && node_copies.checked >= copies.log_size
                };
                let missing = copies
                    .nodes
                    .iter()
                    .find(has_checked_whole_log)
                    .map(|node_copies| node_copies.missing);
                if missing == Some(0) || Instant::now() >= deadline {
                    return missing.map(|missing| missing + copies.lost);
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
        .boxed()
    }

    fn responding(&self) -> BoxFuture<'_, Vec<NodeId>> {
        async move {
            // `ListLooks` queries the access log of every node. Only its list of unreachable nodes is needed here.
            let probe = v1::ListLooksRequest {
                since_ms: super::now_ms(),
                ..Default::default()
            };
            match futures::future::try_join(self.0.status(), self.0.call(&probe)).await {
                Ok((
                    status,
                    v1::ListLooksResponse {
                        silent: unreachable, ..
                    },
                )) => {
                    for node in &unreachable {
                        warn_missing_access_log(NodeId(*node), "it did not respond");
                    }
                    let members = status.nodes.iter().map(|node| node.id);
                    members.filter(|node| !unreachable.contains(node)).map(NodeId).collect()
                }
                Err(failure) => {
                    warn_missing_access_log("the other nodes", &failure.what);
                    Vec::new()
                }
            }
        }
        .boxed()
    }

    fn access_log(&self, node: NodeId, since_ms: u64) -> BoxFuture<'_, Vec<AccessLogEntry>> {
        async move {
            let result = fetch_access_log(self.0, node, since_ms).await;
            result
                .inspect_err(|error| warn_missing_access_log(node, &error.to_string()))
                .unwrap_or_default()
        }
        .boxed()
    }
}

async fn write_state(cluster: &Cluster, node: NodeId, changes_only: bool) -> anyhow::Result<()> {
    let client = node_client(cluster, node, SNAPSHOT_TIMEOUT).await?;
    let deadline = Instant::now() + SNAPSHOT_TIMEOUT;
    let mut request = v1::WriteStateRequest {
        node: node.0,
        position: 0,
        changes_only,
    };
    while Instant::now() < deadline {
        let response = client.call(&request).await;
        let response = response.map_err(|error| anyhow::anyhow!("{node}: {}", error.status.message()))?;
        if response.written {
            return Ok(());
        }
        request.position = response.position;
    }
    anyhow::bail!(
        "{node} has not written its state within {} s; check its disk",
        SNAPSHOT_TIMEOUT.as_secs()
    )
}

fn warn_missing_access_log(source: impl std::fmt::Display, reason: &str) {
    print_stderr(format!(
        "The backup lacks the latest access log entries of {source}: {reason}. The next backup retries them."
    ));
}

/// Fetches a node's access log. Pages overlap by a millisecond, so an entry can appear twice.
async fn fetch_access_log(cluster: &Cluster, node: NodeId, since_ms: u64) -> anyhow::Result<Vec<AccessLogEntry>> {
    let (client, mut entries) = (node_client(cluster, node, cluster.timeout()).await?, Vec::new());
    let mut request = v1::ListLooksRequest {
        since_ms,
        // Return only this node's own entries.
        here: true,
        ..Default::default()
    };
    loop {
        let page = client.call(&request).await;
        let page = page
            .map_err(|error| anyhow::anyhow!("{}", error.status.message()))?
            .looks;
        let next_until_ms = page.get(QUERY_ENTRIES_MAX - 1).map(|oldest| oldest.at_ms);
        entries.extend(page.into_iter().map(AccessLogEntry::from));
        let Some(next_until_ms) = next_until_ms else {
            return Ok(entries);
        };
        anyhow::ensure!(
            next_until_ms > 0 && (request.until_ms == 0 || next_until_ms < request.until_ms),
            "{QUERY_ENTRIES_MAX} or more entries have the same time"
        );
        request.until_ms = next_until_ms;
    }
}

/// Returns a client that connects only to `node`.
async fn node_client(cluster: &Cluster, node: NodeId, timeout: Duration) -> anyhow::Result<FailoverClient> {
    let status = cluster.status().await;
    let status = status.map_err(|failure| anyhow::anyhow!("{}", failure.what))?;
    let member = status.nodes.iter().find(|candidate| candidate.id == node.0);
    let member = member.with_context(|| format!("{node} is not a member of the cluster at this endpoint"))?;
    Ok(FailoverClient::new([member.address.as_str()], timeout)?)
}

/// Returns whether readings are stored on more than one machine. Returns `false` if unknown, so that the backup
/// includes them.
pub(super) async fn has_replicas_on_several_hosts(cluster: &Cluster) -> bool {
    let Ok(status) = cluster.status().await else {
        return false;
    };
    let Some(copies) = readings::replication_status(cluster).await else {
        return false;
    };
    let replicas = status
        .nodes
        .iter()
        .filter(|node| copies.nodes.iter().any(|replica| replica.node == node.id));
    count_hosts(replicas.map(|node| node.address.as_str())) > 1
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
