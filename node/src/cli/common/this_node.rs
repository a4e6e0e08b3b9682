//! Connects to the local node, for commands that take its configuration file instead of an endpoint and an identity.

use std::path::Path;

use portcullis_client::identity::{Credentials, set_credentials};
use portcullis_config::NodeConfig;
use portcullis_server::process;

use crate::cli::GlobalOptions;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};

/// Reads a node's configuration and certificate. Without `--identity`, this process connects with that certificate from then on.
pub(crate) fn load_config_and_identity(file: &Path) -> Result<NodeConfig, Failure> {
    let to_failure = |message: String| Failure::new(Exit::Error, message).with_field("--config");
    let config = NodeConfig::load(Some(file), portcullis_config::environment(), &[]);
    let mut config = config.map_err(|error| to_failure(error.to_string()))?;
    if let Some(identity) = process::load_identity(&mut config).map_err(|error| to_failure(format!("{error:#}")))? {
        set_credentials(Credentials::Certificate(identity));
    }
    Ok(config)
}

/// Returns the address at which other nodes reach this node.
pub(crate) fn address(config: &NodeConfig) -> String {
    config
        .address_of(config.node.id)
        .map_or_else(|| config.node.listen.to_string(), ToString::to_string)
}

/// Returns a client for this node and its configured peers. Uses the global options instead if there is no
/// configuration or `--endpoint` is given.
pub(crate) fn cluster_client(global: &GlobalOptions, config: Option<&NodeConfig>) -> Result<Cluster, Failure> {
    let Some(config) = config.filter(|_| !global.endpoints_given) else {
        return global.cluster();
    };
    Cluster::new(&endpoints(config), global.timeout)
}

/// Returns this node's address, followed by the peer and join addresses in its configuration.
pub(crate) fn endpoints(config: &NodeConfig) -> Vec<String> {
    let others = config
        .other_peers()
        .map(|peer| &peer.address)
        .chain(&config.cluster.join);
    std::iter::once(address(config))
        .chain(others.map(ToString::to_string))
        .collect()
}
