//! Arguments of `portcullis node`, which [`crate::program`] runs.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// `portcullis node`.
#[derive(Debug, Clone, Subcommand)]
pub enum NodeCommand {
    /// Run a node in the foreground until it receives SIGTERM or Ctrl-C.
    #[command(after_help = "\
Example:
  portcullis node run --config node.toml --set node.listen=127.0.0.1:7405")]
    Run(NodeRunArgs),
    /// Configure this machine from a `pki invite` token, start its node and join the cluster.
    #[command(after_help = "\
Examples:
  portcullis node join node-4.token --dir node-4
  portcullis node run --config ./node-4/node.toml  for later starts")]
    Join(NodeJoinArgs),
    /// Configure the system service from a token created by `pki cluster --tokens` or `pki invite`.
    #[command(after_help = "\
Example:
  portcullis node setup node-1.token  then: systemctl restart portcullis")]
    Setup(NodeSetupArgs),
}

/// `portcullis node setup`.
#[derive(Debug, Clone, Args)]
pub struct NodeSetupArgs {
    /// File with the token, or - for standard input.
    #[arg(value_name = "FILE")]
    pub token: PathBuf,
    /// Directory for the configuration, the certificate and the revocation list.
    #[arg(long, value_name = "DIR", default_value = crate::invitation::CONFIG_DIR)]
    pub config_dir: PathBuf,
    /// Data directory.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/portcullis/data")]
    pub data_dir: PathBuf,
}

/// `portcullis node join`.
#[derive(Debug, Clone, Args)]
pub struct NodeJoinArgs {
    /// File with the token, or - for standard input. Can be removed afterwards.
    #[arg(value_name = "FILE")]
    pub token: PathBuf,
    /// Directory for configuration, certificate and data.
    #[arg(long, value_name = "DIR", default_value = "portcullis-node")]
    pub dir: PathBuf,
}

/// `portcullis node run`.
#[derive(Debug, Clone, Args)]
pub struct NodeRunArgs {
    /// Configuration file (TOML).
    #[arg(short, long, value_name = "FILE")]
    pub config: PathBuf,
    /// Override a configuration key, such as raft.heartbeat_ms=100. Repeatable.
    #[arg(long, value_name = "KEY=VALUE")]
    pub set: Vec<String>,
    /// Also stop when standard input closes, so that the node exits if its parent process is killed.
    #[arg(long, hide = true)]
    pub stop_with_stdin: bool,
}
