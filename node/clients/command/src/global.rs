//! The options that every command takes.

use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use crate::client::Cluster;
use crate::duration::parse_duration;
use crate::failure::Failure;
use crate::layout::Layout;
use crate::output::{self, Format, Output};

/// Options that every command takes.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalOptions {
    /// Nodes to connect to, as HOST:PORT or URL; the first that responds is used. Repeat or separate with commas.
    #[arg(
        long = "endpoint",
        value_name = "URL",
        env = "PORTCULLIS_ENDPOINT",
        hide_env_values = true,
        value_delimiter = ',',
        global = true,
        default_values = ["http://127.0.0.1:7401", "http://127.0.0.1:7402", "http://127.0.0.1:7403"]
    )]
    pub endpoints: Vec<String>,
    /// Whether the endpoints came from the command line rather than the environment or the defaults.
    #[arg(skip)]
    pub endpoints_given: bool,
    /// Client certificate from `pki issue`, or session file from `login`; without one, connections are not encrypted.
    #[arg(
        long,
        value_name = "FILE",
        env = "PORTCULLIS_IDENTITY",
        hide_env_values = true,
        global = true
    )]
    pub identity: Option<PathBuf>,
    /// Name to expect in node certificates from an external CA that omit the host name: a URI or dns:NAME, with one *
    /// wildcard.
    #[arg(
        long,
        value_name = "PATTERN",
        env = "PORTCULLIS_SERVER_NAME",
        hide_env_values = true,
        global = true
    )]
    pub server_name: Option<String>,
    /// Maximum time to wait for a response, such as 500ms, 10s or 1m.
    #[arg(
        long,
        value_name = "TIME",
        env = "PORTCULLIS_TIMEOUT",
        hide_env_values = true,
        default_value = "10s",
        value_parser = parse_duration,
        global = true
    )]
    pub timeout: Duration,
    /// Output format; by default a table on a terminal and JSON in a pipe or file.
    #[arg(
        short,
        long,
        value_name = "FORMAT",
        env = "PORTCULLIS_OUTPUT",
        hide_env_values = true,
        global = true
    )]
    pub output: Option<Format>,
}

impl GlobalOptions {
    /// Creates a cluster client from `--endpoint` and `--timeout`.
    pub fn cluster(&self) -> Result<Cluster, Failure> {
        Cluster::new(&self.endpoints, self.timeout)
    }

    /// Returns the rule that accepts certificates matching `--server-name` as node certificates. The rule's node ID is
    /// a placeholder, which clients ignore.
    pub fn node_name_rules(&self) -> Vec<portcullis_identity::NameRule> {
        let rule = |pattern: &String| portcullis_identity::NameRule {
            certificate: pattern.clone(),
            name: "node/1".to_owned(),
        };
        self.server_name.iter().map(rule).collect()
    }

    /// Returns the requested output format, defaulting to tables on a terminal and JSON otherwise.
    pub fn format(&self) -> Format {
        self.output
            .unwrap_or_else(|| output::default_format(io::stdout().is_terminal()))
    }
}

/// Prints one document to stdout in the selected output format.
pub fn print_document(
    global: &GlobalOptions,
    json: impl FnOnce() -> serde_json::Value,
    text: impl FnOnce(Layout) -> String,
) -> anyhow::Result<()> {
    Output::stdout(global.output)
        .print_document(json, text)
        .map_err(|failure| anyhow::anyhow!("{failure}"))
}
