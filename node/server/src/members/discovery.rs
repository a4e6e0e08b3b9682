//! Looks for members that do not answer where the cluster has them: they may have moved, or were founded under a wrong address.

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

/// How often silent members are looked for.
const LOOK: Duration = Duration::from_secs(1);
/// How long an address may take to say who is there.
const ANSWER: Duration = Duration::from_millis(800);

/// Looks where the configuration names nodes, and where they say themselves that they are, until `stop`.
pub async fn find(
    cluster: ClusterId,
    configured: BTreeSet<String>,
    consensus: Consensus,
    heartbeats: Heartbeats,
    connector: Connector,
    stop: CancellationToken,
) {
    let mut looks = tokio::time::interval(LOOK);
    looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = looks.tick() => {}
        }
        return_to_recorded_addresses(cluster, &consensus, &connector).await;
        let members = consensus.membership().borrow().clone();
        let silent: BTreeMap<u64, &str> = members
            .all()
            .filter(|(node, _)| !heartbeats.answers(NodeId(*node)))
            .map(|(node, member)| (node, member.address.as_str()))
            .collect();
        if silent.is_empty() {
            continue;
        }
        let mut places = configured.clone();
        for (node, address) in &silent {
            places.insert((*address).to_owned());
            if let Some(heard) = heartbeats.heard(NodeId(*node)) {
                places.extend([heard.heartbeat.address, heard.heartbeat.listens_on]);
            }
        }
        // Who answers is there, and each silent one is dialled where it was seen last in any case.
        let now = |node: u64, address: &str| consensus.address_now(node, address.to_owned());
        for (node, member) in members.all().filter(|(node, _)| !silent.contains_key(node)) {
            places.remove(&now(node, &member.address));
        }
        places.retain(|place| {
            let elsewhere = silent.iter().any(|(node, address)| now(*node, address) != *place);
            elsewhere && !place.is_empty()
        });
        let asked = places.into_iter().map(|place| async {
            let node = who_is_at(&place, cluster, &connector).await?;
            Some((node, place))
        });
        for (node, place) in join_all(asked).await.into_iter().flatten() {
            let Some(expected) = silent.get(&node) else {
                continue;
            };
            if *expected != place {
                tracing::warn!(
                    node = %NodeId(node), expected, found = place,
                    "a member is not at its recorded address; if this persists, correct the address in its \
                     configuration"
                );
            }
            consensus.found_at(node, (*expected).to_owned(), place);
        }
    }
}

/// Forgets where a member was found once it answers at its recorded address, as it does when DNS has caught up with a new pod.
async fn return_to_recorded_addresses(cluster: ClusterId, consensus: &Consensus, connector: &Connector) {
    let members = consensus.membership().borrow().clone();
    let mut found = consensus.found().borrow().clone();
    found.retain(|node, (recorded, _)| members.get(*node).is_some_and(|member| member.address == *recorded));
    let checks = found.into_iter().map(|(node, (recorded, _))| async move {
        if who_is_at(&recorded, cluster, connector).await == Some(node) {
            consensus.found_at(node, recorded.clone(), recorded);
        }
    });
    join_all(checks).await;
}

/// The node of this cluster that answers at an address.
async fn who_is_at(place: &str, cluster: ClusterId, connector: &Connector) -> Option<u64> {
    let mut client = ClusterServiceClient::new(connector(place, None));
    let answer = timeout(ANSWER, client.get_node_status(pb::GetNodeStatusRequest {})).await;
    let found = answer.ok()?.ok()?.into_inner();
    (found.cluster_id == cluster.to_string()).then_some(found.node?.id)
}
