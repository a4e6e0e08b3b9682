//! Checks that the configured model servers are ready.

use portcullis_config::{ModelServerSection, NodeConfig};
use portcullis_inference::Client;
use portcullis_server::inference::settings;

use super::Finding;

const ABOUT: &str = "model server";

pub(super) async fn look(config: &NodeConfig) -> Vec<Finding> {
    futures::future::join_all(config.model_servers.iter().map(server)).await
}

async fn server(section: &ModelServerSection) -> Finding {
    let client = match Client::new(settings(section)) {
        Ok(client) => client,
        Err(error) => return Finding::bad(ABOUT, error.to_string(), "correct this entry of [[model_servers]]"),
    };
    match client.serves(&section.models).await {
        Ok(()) => Finding::good(ABOUT, format!("{} is ready", section.url)),
        Err(failure) => Finding::doubtful(
            ABOUT,
            format!("{}: {failure}", section.url),
            "the node starts without it, but holds every container that requires one of its algorithms",
        ),
    }
}
