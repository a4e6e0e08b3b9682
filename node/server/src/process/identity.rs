//! Determines the node and cluster ids from the configuration, the data directory or a join response.

use std::collections::BTreeSet;

use anyhow::{Context, bail};
use portcullis_config::{NodeConfig, PeerAddress};
use portcullis_consensus::{data_folder_owner, incarnation_of};
use portcullis_domain::id::{ClusterId, Incarnation, NodeId};

use crate::members::{self, Applicant, Joined};
use crate::neighbours::Neighbours;
use crate::platform::Platform;

/// Returns the cluster id from the configuration, the bootstrap request or the data directory, in that order. A single
/// node generates one at its first start.
pub(super) fn cluster_id(
    config: &NodeConfig,
    bootstrap_id: Option<ClusterId>,
    platform: &Platform,
) -> anyhow::Result<ClusterId> {
    if let Some(id) = config.cluster.id.or(bootstrap_id) {
        return Ok(id);
    }
    if config.cluster.peers.len() > 1 {
        let example = ClusterId(rand::random());
        bail!(
            "cluster.id is missing: with several nodes all of them need the same one, for example id = \"{example}\""
        );
    }
    // Consensus persists the owner in the data directory at the first start, and verifies it at every start.
    let owner = data_folder_owner(&*platform.disk, &config.node.data_dir);
    Ok(owner.map_or_else(|| ClusterId(rand::random()), |(cluster, _)| cluster))
}

/// Fills in a joining node's id and cluster id from its data directory. If the directory is new, joins the cluster and
/// returns the response.
pub(super) async fn resolve_identity(config: &mut NodeConfig, platform: &Platform) -> anyhow::Result<Option<Joined>> {
    if config.cluster.join.is_empty() {
        return Ok(None);
    }
    let (cluster, node, joined) = match data_folder_owner(&*platform.disk, &config.node.data_dir) {
        Some((cluster, node)) => (cluster, node, None),
        None => {
            let dir = &config.node.data_dir;
            let incarnation = incarnation_of(&platform.disk, dir)
                .with_context(|| format!("node.data_dir: preparing {}", dir.display()))?;
            let applicant = applicant(config, incarnation);
            let joined = members::join(&applicant, &config.cluster.join, &platform.connector).await?;
            (joined.cluster, joined.node, Some(joined))
        }
    };
    // Explicitly configured ids are checked against the data directory when it is opened.
    config.cluster.id.get_or_insert(cluster);
    if config.node.id == NodeId::NONE {
        config.node.id = node;
    }
    for peer in &mut config.cluster.peers {
        peer.id = config.node.id;
    }
    Ok(joined)
}

pub(super) fn applicant(config: &NodeConfig, incarnation: Incarnation) -> Applicant {
    Applicant {
        cluster: config.cluster.id,
        standby: config.cluster.standby,
        incarnation,
        address: match config.address_of(config.node.id) {
            Some(address) => address.to_string(),
            None => PeerAddress::from(config.node.listen).to_string(),
        },
        node: Some(config.node.id).filter(|node| *node != NodeId::NONE),
    }
}

/// Returns the initial members listed in the configuration.
pub(super) fn configured_neighbours(config: &NodeConfig) -> Neighbours {
    let peers = || config.cluster.peers.iter();
    let voters = match config.cluster.join.is_empty() {
        true => peers().map(|peer| peer.id).collect(),
        false => Vec::new(),
    };
    let members = peers().map(|peer| (peer.id, peer.address.to_string()));
    Neighbours::from_members(config.node.id, members, voters)
}

/// Returns the configured peer and join addresses.
pub(super) fn seed_addresses(config: &NodeConfig) -> BTreeSet<String> {
    let peers = config.other_peers().map(|peer| &peer.address);
    peers.chain(&config.cluster.join).map(ToString::to_string).collect()
}
