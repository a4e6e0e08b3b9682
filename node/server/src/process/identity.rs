//! Which node of which cluster this process is: from the configuration, its data folder, or the cluster that takes it in.

use std::collections::BTreeSet;

use anyhow::{Context, bail};
use portcullis_config::{NodeConfig, PeerAddress};
use portcullis_consensus::{incarnation_of, owner_of};
use portcullis_domain::id::{ClusterId, Incarnation, NodeId};

use crate::members::{self, Applicant, Taken};
use crate::neighbours::Neighbours;
use crate::platform::Platform;

/// The cluster's id: from the configuration, as `told` by whoever founds it, or made up at the first start.
pub(super) fn cluster_id(
    config: &NodeConfig,
    told: Option<ClusterId>,
    platform: &Platform,
) -> anyhow::Result<ClusterId> {
    if let Some(id) = config.cluster.id.or(told) {
        return Ok(id);
    }
    if config.cluster.peers.len() > 1 {
        let example = ClusterId(rand::random());
        bail!(
            "cluster.id is missing: with several nodes all of them need the same one, for example id = \"{example}\""
        );
    }
    // What the folder was claimed for at its first start; consensus writes it durably and checks it at each start.
    let owner = owner_of(&*platform.disk, &config.node.data_dir);
    Ok(owner.map_or_else(|| ClusterId(rand::random()), |(cluster, _)| cluster))
}

/// For a node that joins: its id and cluster, from its data folder, or else from the cluster that it asks to be taken in.
pub(super) async fn settle_identity(config: &mut NodeConfig, platform: &Platform) -> anyhow::Result<Option<Taken>> {
    if config.cluster.join.is_empty() {
        return Ok(None);
    }
    let (cluster, node, taken) = match owner_of(&*platform.disk, &config.node.data_dir) {
        Some((cluster, node)) => (cluster, node, None),
        None => {
            let folder = &config.node.data_dir;
            let incarnation = incarnation_of(&platform.disk, folder)
                .with_context(|| format!("node.data_dir: preparing {}", folder.display()))?;
            let applicant = applicant(config, incarnation);
            let taken = members::join(&applicant, &config.cluster.join, &platform.connector).await?;
            (taken.cluster, taken.node, Some(taken))
        }
    };
    // What is configured beside is compared with the folder when that is opened.
    config.cluster.id.get_or_insert(cluster);
    if config.node.id == NodeId::NONE {
        config.node.id = node;
    }
    for peer in &mut config.cluster.peers {
        peer.id = config.node.id;
    }
    Ok(taken)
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

/// The founders as the configuration names them.
pub(super) fn configured(config: &NodeConfig) -> Neighbours {
    let peers = || config.cluster.peers.iter();
    let voters = match config.cluster.join.is_empty() {
        true => peers().map(|peer| peer.id).collect(),
        false => Vec::new(),
    };
    let members = peers().map(|peer| (peer.id, peer.address.to_string()));
    Neighbours::told(config.node.id, members, voters)
}

/// Where other nodes may be, as the configuration says.
pub(super) fn places(config: &NodeConfig) -> BTreeSet<String> {
    let peers = config.others().map(|peer| &peer.address);
    peers.chain(&config.cluster.join).map(ToString::to_string).collect()
}
