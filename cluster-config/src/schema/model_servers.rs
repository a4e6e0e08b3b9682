//! `[[model_servers]]`: the servers that run external algorithms.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use crate::convert::Millis;
use crate::macros::section;

section! {
    pub(super) static MODEL_SERVERS = "[[model_servers]]",
        "A server of external algorithms that speaks the Open Inference Protocol v2 over gRPC. A policy names a model \
         and its version; only this file maps it to a server. Needed on every node that can run a lane.";

    // The raw form of the table, as serde reads and writes it.
    struct ModelServerShape;

    /// Connection settings for one model server.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct ModelServerSection {
        /// The gRPC endpoint, as `http://HOST:PORT` or `https://HOST:PORT`.
        pub url: String {
            Text, Required,
            "The gRPC endpoint, such as `http://127.0.0.1:8081` or `https://models.port.example:443`.",
        }
        /// The models on this server. If empty, this is the default server for all unlisted models.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub models: Vec<String> {
            Texts, Absent("every model that no other server lists"),
            "Names of the models that it serves.",
        }
        /// PEM file with the CA certificates that verify the server.
        pub authorities: Option<PathBuf> {
            Text, Absent("the system trust store"),
            "PEM file with the CA certificates that verify the server.",
        }
        /// File with a bearer token.
        pub token_file: Option<PathBuf> {
            Text, Absent("no token"),
            "File with a bearer token, readable only by its owner. It is read for each request. Needs `https://`, \
             unless the server is on this machine.",
        }
        /// Deadline of one inference.
        pub timeout: Duration as timeout_ms in Millis {
            Integer(10, 120_000), Value("10000"),
            "Deadline of one inference, including the wait for a free slot. A lane waits at most this long.",
        }
        /// Maximum number of requests in flight from this node.
        pub concurrency: usize {
            Integer(1, 256), Value("4"),
            "Requests in flight from this node. Up to 16 times as many wait; further ones fail at once.",
        }
    }
}

/// Validates and converts the tables. On failure, returns the invalid key and the reason.
pub(crate) fn check(shapes: &[ModelServerShape]) -> Result<Vec<ModelServerSection>, (String, String)> {
    let (mut seen_models, mut has_default_server) = (BTreeSet::new(), false);
    for (index, shape) in shapes.iter().enumerate() {
        let reject = |key: &str, reason: &str| Err((format!("model_servers[{index}].{key}"), reason.to_owned()));
        let encrypted = shape.url.starts_with("https://");
        if !encrypted && !shape.url.starts_with("http://") {
            return reject("url", "expected http://HOST:PORT or https://HOST:PORT");
        }
        if !encrypted && shape.authorities.is_some() {
            return reject("authorities", "needs an https:// url");
        }
        if let Some(duplicate) = shape.models.iter().find(|model| !seen_models.insert(*model)) {
            return reject(
                "models",
                &format!("{duplicate} is listed twice; a model has one server"),
            );
        }
        if shape.models.is_empty() && std::mem::replace(&mut has_default_server, true) {
            return reject("url", "only one server may omit `models`; list the models of this one");
        }
    }
    Ok(shapes.iter().map(ModelServerShape::to_section).collect())
}

#[cfg(test)]
mod tests {
    use crate::{NodeConfig, to_toml};

    fn load(servers: &str) -> Result<NodeConfig, String> {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        std::fs::write(&file, servers).unwrap();
        NodeConfig::load(Some(&file), std::iter::empty(), &[]).map_err(|error| error.to_string())
    }

    const NODE: &str = "[node]\nid = 1\ndata_dir = \"data\"\n";
    const SERVER: &str = "[[model_servers]]\nurl = \"http://127.0.0.1:8081\"\n";

    #[test]
    fn servers_get_defaults_and_round_trip() {
        let config = load(&format!("{NODE}{SERVER}{SERVER}models = [\"a\"]\ntimeout_ms = 500")).unwrap();
        let timeouts = Vec::from_iter(config.model_servers.iter().map(|server| server.timeout.as_millis()));
        assert_eq!(timeouts, [10_000, 500]);
        assert_eq!(load(&to_toml(&config)).unwrap().model_servers, config.model_servers);
    }

    #[test]
    fn rejects_ambiguous_routes_and_ca_without_tls() {
        for (servers, expected) in [
            (format!("{SERVER}{SERVER}"), "only one server may omit"),
            (format!("{SERVER}models = [\"a\"]\n").repeat(2), "a is listed twice"),
            (format!("{SERVER}authorities = \"ca.pem\""), "needs an https:// url"),
            (SERVER.replace("http://", ""), "expected http://HOST:PORT"),
        ] {
            let error = load(&format!("{NODE}{servers}")).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
