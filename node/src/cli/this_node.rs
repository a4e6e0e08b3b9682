//! The node of this machine, for commands that take its configuration instead of an endpoint and an identity.

use std::path::Path;

use portcullis_client::identity::{Speaker, identify};
use portcullis_config::NodeConfig;
use portcullis_server::process;

use super::GlobalOptions;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};

/// Reads a node's configuration and certificate. Without `--identity`, this process connects with that certificate from then on.
pub(super) fn load(file: &Path) -> Result<NodeConfig, Failure> {
    let failed = |why: String| Failure::new(Exit::Error, why).field("--config");
    let config = NodeConfig::load(Some(file), portcullis_config::environment(), &[]);
    let mut config = config.map_err(|error| failed(error.to_string()))?;
    if let Some(identity) = process::identify(&mut config).map_err(|error| failed(format!("{error:#}")))? {
        identify(Speaker::Certificate(identity));
    }
    Ok(config)
}

/// Where other nodes reach it.
pub(super) fn address(config: &NodeConfig) -> String {
    config
        .address_of(config.node.id)
        .map_or_else(|| config.node.listen.to_string(), ToString::to_string)
}

/// The cluster: through this node and those that it knows, unless there is no configuration or `--endpoint` names others.
pub(super) fn cluster(global: &GlobalOptions, config: Option<&NodeConfig>) -> Result<Cluster, Failure> {
    let Some(config) = config.filter(|_| !global.endpoints_given) else {
        return global.cluster();
    };
    Cluster::new(&endpoints(config), global.timeout)
}

/// The addresses of this node and of those that its configuration names.
pub(super) fn endpoints(config: &NodeConfig) -> Vec<String> {
    let others = config.others().map(|peer| &peer.address).chain(&config.cluster.join);
    std::iter::once(address(config))
        .chain(others.map(ToString::to_string))
        .collect()
}
