//! Checks that the configured model servers are ready.

use portcullis_config::{ModelServerSection, NodeConfig};
use portcullis_inference::Client;
use portcullis_server::inference::settings;

use super::Finding;

const SUBJECT: &str = "model server";

pub(super) async fn check(config: &NodeConfig) -> Vec<Finding> {
    futures::future::join_all(config.model_servers.iter().map(check_server)).await
}

async fn check_server(section: &ModelServerSection) -> Finding {
    let client = match Client::new(settings(section)) {
        Ok(client) => client,
        Err(error) => return Finding::error(SUBJECT, error.to_string(), "correct this entry of [[model_servers]]"),
    };
    match client.check_server_ready(&section.models).await {
        Ok(()) => Finding::ok(SUBJECT, format!("{} is ready", section.url)),
        Err(failure) => Finding::warning(
            SUBJECT,
            format!("{}: {failure}", section.url),
            "the node starts without it, but holds every container that requires one of its algorithms",
        ),
    }
}
