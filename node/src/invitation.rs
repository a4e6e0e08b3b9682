//! Join tokens. A token is a single line with everything that a new node needs, including its certificate and private
//! key.

use std::io::{Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_identity::authority::replace_secret;
use portcullis_server::backup::init_first_node;
use serde::{Deserialize, Serialize};

/// The configuration directory of the packaged service.
pub(crate) const CONFIG_DIR: &str = "/etc/portcullis";
/// The prefix that makes a token recognisable to people and tools.
const PREFIX: &str = "portcullis-node-1.";
/// The prefix of standby tokens.
const STANDBY_PREFIX: &str = "portcullis-standby-1.";
/// The prefix of tokens for a full member.
const MEMBER_PREFIX: &str = "portcullis-member-2.";
const MAX_TOKEN_BYTES: usize = 64 << 10;

/// Timeout for probing each of the other nodes before bootstrapping a new cluster.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The contents of a join token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Invitation {
    /// The new node's ID.
    pub(crate) node: u64,
    /// The new node's listen address.
    pub(crate) listen: SocketAddr,
    /// Addresses of the nodes to join through.
    pub(crate) join: Vec<String>,
    /// The node's certificate, its private key and the cluster's CA certificate, in PEM format.
    pub(crate) certificate: String,
    /// The certificate revocation list.
    pub(crate) revoked: String,
    #[serde(default)]
    pub(crate) zone: Option<String>,
    /// The first administrator of a new cluster.
    #[serde(default)]
    pub(crate) administrator: Option<String>,
    /// Whether this node bootstraps a new cluster, which the other nodes then join.
    #[serde(default)]
    pub(crate) first: bool,
    /// Whether the node joins as a standby.
    #[serde(default)]
    pub(crate) standby: bool,
    /// Additional sections of the node's configuration, in TOML.
    #[serde(default)]
    pub(crate) shared_config: Option<String>,
    /// Whether the machine becomes a full member of an installation. `certificate` then works only until it has joined.
    #[serde(default)]
    pub(crate) full_member: bool,
}

impl Invitation {
    /// Encodes the invitation as a token.
    pub(crate) fn encode(&self) -> String {
        let json = serde_json::to_vec(self).unwrap_or_default();
        let prefix = match (self.full_member, self.standby) {
            (true, _) => MEMBER_PREFIX,
            (false, true) => STANDBY_PREFIX,
            (false, false) => PREFIX,
        };
        format!("{prefix}{}\n", URL_SAFE_NO_PAD.encode(json))
    }

    /// Reads a token from a file, or from standard input if `file` is `-`.
    pub(crate) fn read(file: &Path) -> anyhow::Result<Self> {
        let limit = MAX_TOKEN_BYTES as u64 + 1;
        let token = match file.as_os_str() == "-" {
            true => std::io::read_to_string(std::io::stdin().take(limit)),
            false => std::fs::File::open(file).and_then(|file| std::io::read_to_string(file.take(limit))),
        };
        Self::decode(&token.with_context(|| format!("reading {}", file.display()))?)
    }

    /// Parses a token. Ignores whitespace, because email clients and terminals wrap long lines.
    pub(crate) fn decode(token: &str) -> anyhow::Result<Self> {
        if token.len() > MAX_TOKEN_BYTES {
            bail!("the input is too long to be a token");
        }
        let token: String = token.chars().filter(|c| !c.is_whitespace()).collect();
        let mut prefixes = [PREFIX, STANDBY_PREFIX, MEMBER_PREFIX].into_iter();
        let Some(encoded) = prefixes.find_map(|prefix| token.strip_prefix(prefix)) else {
            bail!(
                "this is not a token from `portcullis setup --invite` or `pki invite`, which starts with {MEMBER_PREFIX} or {PREFIX}; create another with this release"
            );
        };
        let json = URL_SAFE_NO_PAD.decode(encoded).ok();
        let parsed = json.and_then(|json| serde_json::from_slice(&json).ok());
        parsed.context("the token is incomplete; copy all of it")
    }

    /// Writes the node's configuration and certificate into `dir`, and returns the configuration's path.
    pub(crate) fn unpack(&self, dir: &Path) -> anyhow::Result<PathBuf> {
        let config = dir.join("node.toml");
        if config.exists() {
            bail!(
                "{} already exists: start that node with `portcullis node run --config {}`, or choose another directory with --dir",
                config.display(),
                config.display()
            );
        }
        self.install(dir, &dir.join("data"))?;
        Ok(config)
    }

    /// Returns the address of another node that responds to a probe. An open port is not enough: a node that is waiting
    /// to join accepts connections but does not respond.
    fn find_running_member(&self) -> Option<SocketAddr> {
        let probe = |address: &SocketAddr| {
            let mut stream = TcpStream::connect_timeout(address, PROBE_TIMEOUT)?;
            stream.set_read_timeout(Some(PROBE_TIMEOUT))?;
            stream.write_all(b"GET /readyz HTTP/1.0\r\n\r\n")?;
            stream.read_exact(&mut [0])
        };
        let mut addresses = self.join.iter().filter_map(|address| address.parse().ok());
        addresses.find(|address| *address != self.listen && probe(address).is_ok())
    }

    /// Writes the certificate, revocation list and configuration into `dir`, and returns their paths. For the first
    /// node, also bootstraps the data directory of a new cluster.
    pub(crate) fn install(&self, dir: &Path, data_dir: &Path) -> anyhow::Result<[PathBuf; 3]> {
        if self.full_member {
            bail!("this token is from `portcullis setup --invite`; use it with `portcullis setup --join`");
        }
        if std::fs::read_dir(data_dir).is_ok_and(|mut entries| entries.next().is_some()) {
            bail!(
                "{} is not empty; a new node needs an empty data directory",
                data_dir.display()
            );
        }
        if let Some(other) = self.first.then(|| self.find_running_member()).flatten() {
            bail!(
                "a node already runs at {other}, and this token of the first node would start a second cluster; to replace node {}, \
                 invite a new one with `portcullis pki invite`",
                self.node
            );
        }
        std::fs::create_dir_all(dir).with_context(|| format!("creating {}", dir.display()))?;
        // Use absolute paths, because the node resolves relative ones against its working directory.
        let (dir, data_dir) = (std::path::absolute(dir)?, std::path::absolute(data_dir)?);
        let [certificate, revoked, config] = ["node.pem", "revoked.pem", "node.toml"].map(|name| dir.join(name));
        // A JSON string literal is also valid TOML.
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        let path = |path: &Path| quoted(&path.to_string_lossy());
        let mut config_text = format!("[node]\ndata_dir = {}\nlisten = \"{}\"\n", path(&data_dir), self.listen);
        config_text.extend(self.zone.iter().map(|zone| format!("zone = {}\n", quoted(zone))));
        config_text += &format!("\n[cluster]\njoin = {}\n", serde_json::Value::from(self.join.clone()));
        config_text.extend(self.standby.then_some("standby = true\n"));
        config_text += &format!(
            "\n[tls]\ncertificate = {}\nrevoked = {}\n",
            path(&certificate),
            path(&revoked)
        );
        config_text.extend(
            self.administrator
                .iter()
                .map(|name| format!("\n[access]\nadministrator = {}\n", quoted(name))),
        );
        config_text.extend(self.shared_config.iter().map(|sections| format!("\n{sections}")));
        replace_secret(&certificate, &self.certificate)?;
        replace_secret(&revoked, &self.revoked)?;
        if self.first {
            init_first_node(
                &data_dir,
                ClusterId(rand::random()),
                NodeId(self.node),
                &self.listen.to_string(),
            )?;
        }
        replace_secret(&config, &config_text)?;
        Ok([certificate, revoked, config])
    }
}

/// Parses a listen address. The port defaults to 7401.
pub(crate) fn parse_listen_address(address: &str) -> anyhow::Result<SocketAddr> {
    let with_port = address.parse::<SocketAddr>().ok();
    let with_default_port = || Some(SocketAddr::new(address.parse::<IpAddr>().ok()?, 7401));
    with_port
        .or_else(with_default_port)
        .context("expected an IP address, with or without a port, such as 10.0.0.4")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invitation() -> Invitation {
        Invitation {
            node: 4,
            listen: "10.0.0.4:7401".parse().unwrap(),
            join: vec!["10.0.0.1:7401".to_owned()],
            certificate: "-----BEGIN CERTIFICATE-----\n".to_owned(),
            revoked: String::new(),
            zone: Some("east".to_owned()),
            administrator: None,
            first: false,
            standby: false,
            shared_config: Some("[clock]\ntime_zone = 'Africa/Accra'\n".to_owned()),
            full_member: false,
        }
    }

    #[test]
    fn decode_accepts_wrapped_tokens_and_rejects_truncated_ones() {
        let token = invitation().encode();
        let wrapped: String = token
            .as_bytes()
            .chunks(76)
            .map(|line| format!("{}\r\n", String::from_utf8_lossy(line)))
            .collect();
        assert_eq!(Invitation::decode(&wrapped).unwrap(), invitation());
        assert!(
            Invitation::decode(&token[..token.len() - 9])
                .unwrap_err()
                .to_string()
                .contains("incomplete")
        );
        assert!(Invitation::decode("hello").unwrap_err().to_string().contains(PREFIX));
    }

    #[test]
    fn unpack_writes_a_valid_config_and_does_not_overwrite_it() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("a \"node\"");
        let config = invitation().unpack(&dir).unwrap();
        let loaded = portcullis_config::NodeConfig::load(Some(&config), std::iter::empty(), &[]).unwrap();
        assert_eq!(loaded.node.listen, invitation().listen);
        assert_eq!(loaded.node.zone.as_deref(), Some("east"));
        assert_eq!(loaded.time_zone, "Africa/Accra");
        assert!(loaded.tls.unwrap().certificate.is_file());
        assert!(invitation().unpack(&dir).unwrap_err().to_string().contains("node run"));
    }

    #[test]
    fn standby_token_has_a_distinct_prefix_and_configures_a_standby() {
        let token = Invitation {
            standby: true,
            ..invitation()
        }
        .encode();
        assert!(!token.starts_with(PREFIX));
        let dir = tempfile::tempdir().unwrap();
        let config = Invitation::decode(&token).unwrap().unpack(dir.path()).unwrap();
        let loaded = portcullis_config::NodeConfig::load(Some(&config), std::iter::empty(), &[]).unwrap();
        assert!(loaded.cluster.standby);
    }

    #[test]
    fn listen_address_uses_default_port_if_omitted() {
        assert_eq!(parse_listen_address("10.0.0.4").unwrap().to_string(), "10.0.0.4:7401");
        assert_eq!(parse_listen_address("[::1]:9000").unwrap().to_string(), "[::1]:9000");
        assert!(parse_listen_address("node-4.port.example").is_err());
    }
}
