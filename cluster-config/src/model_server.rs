//! The model servers that run external algorithms.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// One model server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModelServerSection {
    /// `http://HOST:PORT` or `https://HOST:PORT` of its gRPC port.
    pub url: String,
    /// The models that it serves; empty for all that no other server lists.
    pub models: Vec<String>,
    /// PEM file with the CA certificates that verify it.
    pub authorities: Option<PathBuf>,
    /// File with a bearer token.
    pub token_file: Option<PathBuf>,
    /// Deadline of one inference.
    pub timeout: Duration,
    /// Requests in flight from this node.
    pub concurrency: usize,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ModelServerShape {
    url: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    models: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    authorities: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    token_file: Option<PathBuf>,
    timeout_ms: u64,
    concurrency: usize,
}

/// The servers; or the key that is wrong, and why.
pub(crate) fn check(shapes: Vec<ModelServerShape>) -> Result<Vec<ModelServerSection>, (String, String)> {
    let (mut listed, mut has_default) = (BTreeSet::new(), false);
    for (index, shape) in shapes.iter().enumerate() {
        let refuse = |key: &str, why: &str| Err((format!("model_servers[{index}].{key}"), why.to_owned()));
        let encrypted = shape.url.starts_with("https://");
        if !encrypted && !shape.url.starts_with("http://") {
            return refuse("url", "expected http://HOST:PORT or https://HOST:PORT");
        }
        if !encrypted && shape.authorities.is_some() {
            return refuse("authorities", "needs an https:// url");
        }
        if let Some(twice) = shape.models.iter().find(|model| !listed.insert(*model)) {
            return refuse("models", &format!("{twice} is listed twice; a model has one server"));
        }
        if shape.models.is_empty() && std::mem::replace(&mut has_default, true) {
            return refuse("url", "only one server may omit `models`; list the models of this one");
        }
    }
    let section = |shape: ModelServerShape| ModelServerSection {
        url: shape.url,
        models: shape.models,
        authorities: shape.authorities,
        token_file: shape.token_file,
        timeout: Duration::from_millis(shape.timeout_ms),
        concurrency: shape.concurrency,
    };
    Ok(shapes.into_iter().map(section).collect())
}

impl From<&ModelServerSection> for ModelServerShape {
    fn from(section: &ModelServerSection) -> Self {
        Self {
            url: section.url.clone(),
            models: section.models.clone(),
            authorities: section.authorities.clone(),
            token_file: section.token_file.clone(),
            timeout_ms: u64::try_from(section.timeout.as_millis()).unwrap_or(u64::MAX),
            concurrency: section.concurrency,
        }
    }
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
    fn servers_get_defaults_and_survive_being_written() {
        let config = load(&format!("{NODE}{SERVER}{SERVER}models = [\"a\"]\ntimeout_ms = 500")).unwrap();
        let timeouts = Vec::from_iter(config.model_servers.iter().map(|one| one.timeout.as_millis()));
        assert_eq!(timeouts, [10_000, 500]);
        assert_eq!(load(&to_toml(&config)).unwrap().model_servers, config.model_servers);
    }

    #[test]
    fn an_ambiguous_route_or_a_ca_without_tls_is_refused() {
        for (servers, why) in [
            (format!("{SERVER}{SERVER}"), "only one server may omit"),
            (format!("{SERVER}models = [\"a\"]\n").repeat(2), "a is listed twice"),
            (format!("{SERVER}authorities = \"ca.pem\""), "needs an https:// url"),
            (SERVER.replace("http://", ""), "expected http://HOST:PORT"),
        ] {
            let error = load(&format!("{NODE}{servers}")).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
