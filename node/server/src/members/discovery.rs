//! Peer discovery: finds members that are unreachable at their recorded address. They may have moved, or been bootstrapped with a
//! wrong address.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use portcullis_consensus::{Connector, Consensus};
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::heartbeat::Heartbeats;

/// How often unreachable members are searched for.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of a probe of one address.
const PROBE_TIMEOUT: Duration = Duration::from_millis(800);

/// Probes the configured addresses and those that members advertise in their heartbeats, until `stop`.
pub async fn discover_peers(
    cluster: ClusterId,
    configured: BTreeSet<String>,
    consensus: Consensus,
    heartbeats: Heartbeats,
    connector: Connector,
    stop: CancellationToken,
) {
    let mut ticker = tokio::time::interval(DISCOVERY_INTERVAL);
    ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = ticker.tick() => {}
        }
        return_to_recorded_addresses(cluster, &consensus, &connector).await;
        let members = consensus.membership().borrow().clone();
        let unresponsive: BTreeMap<u64, &str> = members
            .all()
            .filter(|(node, _)| !heartbeats.is_responding(NodeId(*node)))
            .map(|(node, member)| (node, member.address.as_str()))
            .collect();
        if unresponsive.is_empty() {
            continue;
        }
        let mut candidates = configured.clone();
        for (node, address) in &unresponsive {
            candidates.insert((*address).to_owned());
            if let Some(received) = heartbeats.last_received(NodeId(*node)) {
                candidates.extend([received.heartbeat.address, received.heartbeat.listens_on]);
            }
        }
        // Skip the addresses of reachable members. Also skip an address if all unreachable members are already being
        // dialled there.
        let current_address = |node: u64, address: &str| consensus.resolve_address(node, address.to_owned());
        for (node, member) in members.all().filter(|(node, _)| !unresponsive.contains_key(node)) {
            candidates.remove(&current_address(node, &member.address));
        }
        candidates.retain(|candidate| {
            let untried = unresponsive
                .iter()
                .any(|(node, address)| current_address(*node, address) != *candidate);
            untried && !candidate.is_empty()
        });
        let probes = candidates.into_iter().map(|candidate| async {
            let node = probe_node_id(&candidate, cluster, &connector).await?;
            Some((node, candidate))
        });
        for (node, candidate) in join_all(probes).await.into_iter().flatten() {
            let Some(expected) = unresponsive.get(&node) else {
                continue;
            };
            if *expected != candidate {
                // Behind a proxy, a member that has only just joined responds at both its recorded address and the
                // candidate address. Keep the recorded address in that case.
                if probe_node_id(expected, cluster, &connector).await == Some(node) {
                    continue;
                }
                tracing::warn!(
                    node = %NodeId(node), expected, found = candidate,
                    "a member is not at its recorded address; if this persists, correct the address in its \
                     configuration"
                );
            }
            consensus.override_address(node, (*expected).to_owned(), candidate);
        }
    }
}

/// Drops a member's discovered address once it responds at its recorded one, as when DNS has caught up with a new pod.
async fn return_to_recorded_addresses(cluster: ClusterId, consensus: &Consensus, connector: &Connector) {
    let members = consensus.membership().borrow().clone();
    let mut overrides = consensus.address_overrides().borrow().clone();
    overrides.retain(|node, (recorded, _)| members.get(*node).is_some_and(|member| member.address == *recorded));
    let checks = overrides.into_iter().map(|(node, (recorded, _))| async move {
        if probe_node_id(&recorded, cluster, connector).await == Some(node) {
            consensus.override_address(node, recorded.clone(), recorded);
        }
    });
    join_all(checks).await;
}

/// The id of the node of this cluster that responds at an address.
async fn probe_node_id(candidate: &str, cluster: ClusterId, connector: &Connector) -> Option<u64> {
    let mut client = ClusterServiceClient::new(connector(candidate, None));
    let response = timeout(PROBE_TIMEOUT, client.get_node_status(pb::GetNodeStatusRequest {})).await;
    let status = response.ok()?.ok()?.into_inner();
    (status.cluster_id == cluster.to_string()).then_some(status.node?.id)
}
