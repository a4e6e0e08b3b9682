//! The command line as it is typed: commands, options, and their help.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::ArgPredicate;
use clap::{Args, Parser, Subcommand, ValueEnum};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{InspectionNo, LaneId, NodeId};

use super::access::AccessCommand;
use super::alarm::AlarmCommand;
use super::amend::AmendArgs;
use super::backup::{BackupArgs, CheckBackupArgs};
use super::bench::BenchCommand;
use super::debug::DebugCommand;
use super::doctor::DoctorArgs;
use super::drill::DrillCommand;
use super::fault_spec::FaultSpec;
use super::lane::LaneCommand;
use super::learning::{Cargo, EvaluateCommand, Sensors};
use super::login::LoginArgs;
use super::pki::PkiCommand;
use super::policy::PolicyCommand;
use super::restore::{RecoverArgs, RestoreArgs};
use super::retention::RetentionCommand;
use super::risk::RiskCommand;
use super::screening::ScreenArgs;
use super::shell::ShellCommand;
use super::span::parse_span;
use super::wait::WaitArgs;
use crate::output::Format;

const EXAMPLES: &str = "\
Examples:
  portcullis demo                                start a port on this machine
  portcullis screen --image scan.png             judge your own files
  portcullis cluster status                      show health, leader and nodes
  portcullis inspection ls --stage under_review  list what waits for an officer
  portcullis inspection show MSKU1234565         explain a decision
  portcullis events tail -o json | jq .kind      follow events in a script
  portcullis errors WRONG_STAGE                  look up a reason

Times are in UTC. Data goes to standard output, messages to standard error.

Exit codes:
    0  success
    1  error
    2  invalid command line
    3  no answer in time, or the outcome of a write is unknown
    4  permission denied
    5  not found
    6  precondition failed
   10  no quorum
   11  degraded: a node is down or not ready, or readings are lost
   12  verification failed
   13  drill failed (14 inconclusive, 15 aborted, 16 refused)
  130  interrupted";

/// Run and operate the container screening lanes of a sea port.
#[derive(Debug, Clone, Parser)]
#[command(name = "portcullis", version, about, after_help = EXAMPLES)]
pub struct Cli {
    /// Options of every command.
    #[command(flatten)]
    pub global: GlobalOptions,
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// Options that every command takes.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalOptions {
    /// Nodes to connect to, as HOST:PORT or URL; the first that answers is used. Repeat or separate with commas.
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
    /// Endpoints stand on the command line, not only in the environment or among the defaults.
    #[arg(skip)]
    pub endpoints_given: bool,
    /// Who you are: a certificate of `pki issue`, or what `login` has written; by default connections are not encrypted.
    #[arg(
        long,
        value_name = "FILE",
        env = "PORTCULLIS_IDENTITY",
        hide_env_values = true,
        global = true
    )]
    pub identity: Option<PathBuf>,
    /// What the nodes' certificates name if they come from another CA and not the host that you dial: a URI, or dns:NAME, with one *.
    #[arg(
        long,
        value_name = "PATTERN",
        env = "PORTCULLIS_SERVER_NAME",
        hide_env_values = true,
        global = true
    )]
    pub server_name: Option<String>,
    /// Maximum time to wait for an answer, such as 500ms, 10s or 1m.
    #[arg(
        long,
        value_name = "TIME",
        env = "PORTCULLIS_TIMEOUT",
        hide_env_values = true,
        default_value = "10s",
        value_parser = parse_span,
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

/// All commands.
#[derive(Debug, Clone, Subcommand)]
pub enum Command {
    /// Start a complete port on this machine: three nodes, eight lanes and simulated trucks.
    #[command(after_help = "\
Examples:
  portcullis demo
  portcullis demo --lanes 2 --sensors basic
  portcullis demo --containers 200 --until-done --fault kill-leader@40")]
    Demo(DemoArgs),
    /// Run a node.
    #[command(subcommand)]
    Node(NodeCommand),
    /// Check the driver of a detector.
    #[command(subcommand)]
    Device(DeviceCommand),
    /// Bring simulated containers to a running cluster, to train and test officers.
    ///
    /// They come to lanes of their own, at a terminal of their own, so that no real container meets a simulated detector. No barrier
    /// moves for them, and no statistic counts them. What the engine does not release waits for officers like any other case; once
    /// they have decided, they read what was in it. With certificates this takes the roles operator and device.
    #[command(after_help = "\
Examples:
  portcullis exercise --containers 20 --every 1m
  portcullis exercise --containers 100 --every 2h --unmarked")]
    Exercise(ExerciseArgs),
    /// Commands that start no node.
    #[command(flatten)]
    Client(ClientCommand),
    /// Measure speed, failover and restarts on clusters started for the purpose.
    #[command(subcommand)]
    Bench(BenchCommand),
}

/// `portcullis demo`.
#[derive(Debug, Clone, Args)]
pub struct DemoArgs {
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=9))]
    pub nodes: u32,
    /// Number of lanes with simulated devices. One more lane is left free for `lane replay`.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=256))]
    pub lanes: u32,
    /// Number of containers to announce; unlimited by default.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..), required_if_eq("until_done", "true"))]
    pub containers: Option<u32>,
    /// Random seed. The same seed gives the same port, cargo and decisions.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Simulated seconds per real second; chosen to suit the other options by default.
    #[arg(long, value_name = "FACTOR", value_parser = parse_speed)]
    pub speed: Option<f64>,
    /// Detectors on each lane.
    #[arg(long, value_enum, default_value_t)]
    pub sensors: Sensors,
    /// Cargo in X-ray images [default: realistic].
    #[arg(long, value_enum)]
    pub cargo: Option<Cargo>,
    /// Stop once every container has a conclusion, and print a report.
    #[arg(long)]
    pub until_done: bool,
    /// Cause a fault once PERCENT of the containers have a conclusion. Kinds: kill-leader, kill-lane-host,
    /// pause-lane-host. Repeatable.
    #[arg(long = "fault", value_name = "KIND@PERCENT")]
    pub faults: Vec<FaultSpec>,
    /// Directory for configuration, keys and data; by default portcullis-demo in the temporary directory.
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Encrypt everything, and give nodes, devices and people certificates.
    #[arg(long)]
    pub tls: bool,
    /// Port of the first node; the other nodes use the next ones. 0 picks free ports.
    #[arg(long, default_value_t = 7401)]
    pub port: u16,
}

/// `portcullis exercise`.
#[derive(Debug, Clone, Args)]
pub struct ExerciseArgs {
    /// Number of containers.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub containers: u32,
    /// Time between them, on the port's clock.
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_span)]
    pub every: Duration,
    /// Do not mark them as exercises until officers have decided: a test within the work.
    #[arg(long)]
    pub unmarked: bool,
    /// System that announces them, as officers read it: for a test, the one that announces real containers.
    #[arg(long, value_name = "NAME", default_value = "exercise")]
    pub source: String,
    /// About how many of a hundred hide something.
    #[arg(long, value_name = "PERCENT", default_value_t = 50, value_parser = clap::value_parser!(u32).range(0..=90))]
    pub threats: u32,
    /// Random seed; by default every exercise is another one.
    #[arg(long)]
    pub seed: Option<u64>,
}

/// `portcullis device`.
#[derive(Debug, Clone, Subcommand)]
pub enum DeviceCommand {
    /// Run a driver against a lane on this machine, and say what is wrong with what it sends.
    ///
    /// Starts a node with one lane, says where the driver has to attach and what it has to measure, and judges its first pass:
    /// signatures, numbering, clock, units and orientation. The exit code is 12 if something is wrong.
    #[command(after_help = "\
Examples:
  portcullis device check --modality radiography
  portcullis device check --modality trace --device ims-7 --public-key 19bf44096984cdfe8541bac167dc3b96c85086aa30b6b6cb0c5c38ad703166e1")]
    Check(DeviceCheckArgs),
}

/// `portcullis device check`.
#[derive(Debug, Clone, Args)]
pub struct DeviceCheckArgs {
    /// What the device measures: radiography, radiation, magnetometer, nqr, trace, weighbridge or ocr.
    #[arg(long, value_parser = parse_modality)]
    pub modality: Modality,
    /// Device ID that the driver attaches with.
    #[arg(long, value_name = "ID", default_value = "device-1")]
    pub device: String,
    /// Public key of the driver (Ed25519, 64 hex digits); by default a key is made for the check.
    #[arg(long, value_name = "HEX")]
    pub public_key: Option<String>,
    /// The driver measures something else than the phantom: its readings are not compared.
    #[arg(long)]
    pub no_phantom: bool,
    /// Directory for the phantom and the key; by default portcullis-device-check in the temporary directory.
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Port on this machine where the driver attaches. 0 picks a free one.
    #[arg(long, default_value_t = 7421)]
    pub port: u16,
    /// Judge after this long, even if the driver is not done.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = parse_span)]
    pub patience: Duration,
}

/// `portcullis node`.
#[derive(Debug, Clone, Subcommand)]
pub enum NodeCommand {
    /// Run a node in the foreground until it receives SIGTERM or Ctrl-C.
    #[command(after_help = "\
Example:
  portcullis node run --config node.toml --set node.listen=127.0.0.1:7405")]
    Run(NodeRunArgs),
    /// Set this machine up with a token of `pki invite`, and run its node. It joins the cluster.
    #[command(after_help = "\
Examples:
  portcullis node join node-4.token --dir node-4
  portcullis node run --config node-4/node.toml  from then on")]
    Join(NodeJoinArgs),
    /// Configure the system's service as the node of a token of `pki cluster --tokens` or `pki invite`.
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
    /// Also stop when standard input ends: for whoever starts nodes and may be killed.
    #[arg(long, hide = true)]
    pub stop_with_stdin: bool,
}

/// Commands for which no node and no demo has to be started.
#[derive(Debug, Clone, Subcommand)]
pub enum ClientCommand {
    /// Show and manage the cluster: health, nodes, leadership, backups.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Judge one container from its files, without a cluster.
    ///
    /// Runs the interpreters and the fusion rule of a lane on the files given, prints the verdict with its reasons, and lists what was
    /// not checked. The exit code is 0 whatever the verdict is.
    #[command(after_help = "\
Examples:
  portcullis screen --image scan.png --size-type 45G1 --report case.html
  portcullis screen --declaration declaration.xml --n42 pass.n42")]
    Screen(ScreenArgs),
    /// List, open and close lanes, or replay a recorded scan.
    #[command(subcommand)]
    Lane(LaneCommand),
    /// Announce containers, from a customs declaration or by hand.
    #[command(after_help = "\
Examples:
  portcullis announce --equipment MSKU1234565 --goods \"cocoa butter\" --due +90m
  portcullis announce --declaration declaration.xml --terminal T1")]
    Announce(AnnounceArgs),
    /// List, explain and decide inspections.
    #[command(subcommand)]
    Inspection(InspectionCommand),
    /// List alarms, and say what was done about them.
    #[command(subcommand)]
    Alarm(AlarmCommand),
    /// Practise on the running cluster what happens when a node is lost, cut off, slow or wrong.
    #[command(subcommand)]
    Drill(DrillCommand),
    /// Show and change how long raw readings are kept.
    #[command(subcommand)]
    Retention(RetentionCommand),
    /// Show, grant and revoke what people and systems may do.
    #[command(subcommand)]
    Access(AccessCommand),
    /// Log in as a person who has no certificate.
    ///
    /// Through the port's identity provider, or with a link that an administrator has made for you (`access link`). Writes a file for
    /// --identity or PORTCULLIS_IDENTITY.
    #[command(after_help = "\
Examples:
  portcullis login --endpoint 10.0.0.1:7401 --authority north.pem --to ana.session
  portcullis login --with-link")]
    Login(LoginArgs),
    /// Log out, on every node, and remove the file of the session.
    Logout {
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Make certificates for nodes, devices, systems and people.
    #[command(subcommand)]
    Pki(PkiCommand),
    /// Follow events of the decision log.
    #[command(subcommand)]
    Events(EventsCommand),
    /// Show the decision log and verify its entries.
    #[command(subcommand)]
    Log(LogCommand),
    /// Learn, compare and activate the policies that decide.
    #[command(subcommand)]
    Policy(PolicyCommand),
    /// Train and manage the models that rate manifests and X-ray images.
    #[command(subcommand)]
    Risk(RiskCommand),
    /// Measure how good decisions are, on data whose truth is known.
    #[command(subcommand)]
    Evaluate(EvaluateCommand),
    /// Check the configuration of a node.
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Check whether this machine is fit for a node: configuration, disk, clock, network and certificate.
    ///
    /// Before a node starts, and while it runs. Each line says what is wrong and what to do. The exit code is 6 if something is bad.
    #[command(after_help = "\
Example:
  portcullis doctor --config node.toml")]
    Doctor(DoctorArgs),
    /// Collect what is needed to find a fault.
    #[command(subcommand)]
    Debug(DebugCommand),
    /// Write completions for shells, and man pages.
    #[command(subcommand)]
    Shell(ShellCommand),
    /// Explain the reasons of refusals, and findings.
    Errors(ErrorsArgs),
}

/// `portcullis cluster`.
#[derive(Debug, Clone, Subcommand)]
pub enum ClusterCommand {
    /// Show health, leader, nodes and where actors run.
    ///
    /// The exit code tells scripts how the cluster is: 0 healthy, 10 no quorum, 11 degraded.
    Status {
        /// List every fusion shard instead of counting them by node.
        #[arg(long)]
        placements: bool,
    },
    /// Wait until every node is up, ready and has caught up. Gates a rolling upgrade.
    ///
    /// Waits for --timeout at most; the exit code is then 3, with the reasons. Only heartbeats that arrive after the command has started
    /// count, so a node that has just been stopped does not pass.
    #[command(after_help = "\
Examples:
  portcullis cluster wait --timeout 2m
  portcullis cluster wait --node 3 --runs 0.3.0 --timeout 2m")]
    Wait(WaitArgs),
    /// Set on how many nodes each raw reading is kept. Copies go to different zones first.
    SetCopies {
        /// 2 to 9; the default is 2.
        copies: u32,
        /// Reason, kept in the log.
        #[arg(long)]
        reason: String,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Bring lost raw readings back from a backup or from the data directory of a removed node.
    ///
    /// The exit code is 11 if some are still lost afterwards.
    ImportReadings {
        /// A data directory that no node uses, the directory of a backup, or the URL of a store of backups.
        #[arg(long, value_name = "DIR|URL")]
        from: PathBuf,
    },
    /// Found a new cluster from running nodes that belong to none.
    #[command(after_help = "\
Example:
  portcullis cluster init --members 1=127.0.0.1:7401,2=127.0.0.1:7402,3=127.0.0.1:7403")]
    Init {
        /// Members of the cluster; by default only the node that answers. Repeat or separate with commas.
        #[arg(long, value_name = "ID=HOST:PORT", value_delimiter = ',', value_parser = parse_member)]
        members: Vec<(NodeId, String)>,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Run a new node that joins the cluster named under cluster.join in its configuration.
    Join(NodeRunArgs),
    /// Take a node out of service. It hands over its actors and leadership, and keeps its vote.
    Drain {
        /// Node ID, such as 3.
        node: NodeId,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Return a drained node to service.
    Undrain {
        /// Node ID, such as 3.
        node: NodeId,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Remove a node for good. Its ID is never used again.
    Remove {
        /// Node ID, such as 3.
        node: NodeId,
        /// Remove a node that is down even if raw readings may be on no other node.
        #[arg(long)]
        force: bool,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Replace a node: wait until the new one votes, then remove the old one.
    #[command(after_help = "\
Example:
  portcullis cluster replace 3 --with 127.0.0.1:7404")]
    Replace {
        /// ID of the old node, such as 3.
        old: NodeId,
        /// ID or address of the new node, which must be running and joining the cluster.
        #[arg(long, value_name = "ID|HOST:PORT")]
        with: String,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Back up a node of this machine: state, decision log and raw readings.
    ///
    /// The node may run. A directory gets a full backup. A URL names a store: it gets only what is new, and old backups in it are
    /// pruned. The exit code is 1 if readings are missing.
    #[command(after_help = "\
Examples:
  portcullis cluster backup --config /etc/portcullis/node.toml --to s3://backups/north
  portcullis cluster backup --data-dir data-3 --to backup-3")]
    Backup(BackupArgs),
    /// List the backups in a store.
    ListBackups {
        /// URL of the store.
        #[arg(long, value_name = "URL")]
        from: String,
    },
    /// Check a backup to its last byte, without restoring it. The exit code is 12 if readings are missing.
    CheckBackup(CheckBackupArgs),
    /// Start a new cluster from a backup, after checking all of it.
    ///
    /// Writes the data directory of the new cluster's first node. Other nodes join it with empty directories and new IDs. If a node of
    /// the old cluster is left, `cluster recover` loses less.
    #[command(after_help = "\
Examples:
  portcullis cluster restore --config /etc/portcullis/node.toml --from s3://backups/north
  portcullis cluster restore --from backup-3 --data-dir data-11 --node-id 11 --address 127.0.0.1:7411")]
    Restore(RestoreArgs),
    /// Start a new cluster from the last node, after the quorum is lost for good. Keeps everything that this node holds.
    ///
    /// Stop the node first. Its data directory is kept beside the new one. The other nodes of the old cluster must never run again.
    Recover(RecoverArgs),
    /// Hand leadership to another voter.
    TransferLeader {
        /// ID of the new leader; by default a healthy, undrained voter.
        node: Option<NodeId>,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Show or finish an upgrade, once all nodes run a new program.
    #[command(subcommand)]
    Upgrade(UpgradeCommand),
}

/// `portcullis cluster upgrade`.
#[derive(Debug, Clone, Subcommand)]
pub enum UpgradeCommand {
    /// Show the active version of rules and formats, and the nodes that do not support the newest one yet.
    Status,
    /// Activate the newest version of rules and formats. Every node must support it; this cannot be undone.
    Finish {
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
}

/// `portcullis inspection`.
#[derive(Debug, Clone, Subcommand)]
pub enum InspectionCommand {
    /// List open inspections.
    #[command(after_help = "\
Example:
  portcullis inspection ls --stage under_review,held --limit 0")]
    Ls {
        /// Only inspections at this stage, such as queued or under_review. Repeat or separate with commas.
        #[arg(long, value_delimiter = ',')]
        stage: Vec<String>,
        /// Only container IDs with this prefix.
        #[arg(long, value_name = "PREFIX")]
        equipment: Option<String>,
        /// Only inspections at this terminal.
        #[arg(long)]
        terminal: Option<String>,
        /// Maximum results (0 = all).
        #[arg(long, default_value_t = 100)]
        limit: usize,
    },
    /// Show an inspection: why it was decided so, the evidence and the timeline.
    Show {
        /// Inspection number, or the ID of a container in the port.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// Treat the target as a container ID, even if it has only digits.
        #[arg(long)]
        container: bool,
    },
    /// Save the raw readings behind an inspection, as the devices signed them.
    ///
    /// For each device and pass there are two files: NAME.readings, whose SHA-256 is the digest in the decision log, and
    /// NAME.jsonl with one reading per line.
    #[command(after_help = "\
Example:
  portcullis inspection readings 126 --to readings-126")]
    Readings {
        /// Inspection number, or the ID of a container in the port.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// Directory for the files; made if it does not exist.
        #[arg(long, value_name = "DIR")]
        to: PathBuf,
    },
    /// Record an officer's decision about a container that is under review, held or released.
    #[command(after_help = "\
Example:
  portcullis inspection adjudicate 126 release --reason \"seal and papers checked\"")]
    Adjudicate {
        /// Inspection number, or container ID.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// Decision.
        ruling: Ruling,
        /// Reason for the decision, kept in the log.
        #[arg(long)]
        reason: String,
        /// Emergency: decide without the second officer whom the policy wants. It raises an alarm.
        #[arg(long)]
        alone: bool,
        /// Who asks; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List what waits for officers, in the order in which it has to be decided.
    Queue {
        /// Only at this terminal.
        #[arg(long)]
        terminal: Option<String>,
        /// Maximum results.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=500))]
        limit: u32,
    },
    /// Reserve a case, so that no other officer begins with it.
    #[command(after_help = "\
Example:
  portcullis inspection reserve 126 --minutes 15")]
    Reserve {
        /// Inspection number, or container ID.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// For how long; 0 gives it back.
        #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u64).range(0..=60))]
        minutes: u64,
        /// Who asks; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Let a seized container leave the port without an alarm. The officer who seized it cannot.
    AuthorizeRemoval {
        /// Inspection number, or container ID.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// The order that it leaves under, kept in the log.
        #[arg(long)]
        reason: String,
        /// Who asks; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Change what was announced about a container.
    #[command(after_help = "\
Examples:
  portcullis inspection amend MSKU1234565 --terminal T2 --priority 5
  portcullis inspection amend MSKU1234565 --declaration corrected.xml")]
    Amend(AmendArgs),
    /// Withdraw an announcement: the container does not come.
    Withdraw {
        /// Container ID.
        container: String,
        /// Reason, kept in the log.
        #[arg(long)]
        reason: String,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Report that a container has left the port.
    Depart {
        /// Container ID.
        container: String,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Record that a gate saw a container leave, whether it was free to or not.
    Exit {
        /// Container ID.
        container: String,
        /// Name of the gate.
        #[arg(long, default_value = "")]
        gate: String,
        /// Who asks.
        #[command(flatten)]
        options: RequestOptions,
    },
}

/// What an officer decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Ruling {
    /// Let the container go.
    Release,
    /// Keep the container for an exam.
    Hold,
    /// Seize the container.
    Seize,
}

/// `portcullis events`.
#[derive(Debug, Clone, Subcommand)]
pub enum EventsCommand {
    /// Follow decision-log events. If a node fails, another one continues.
    #[command(after_help = "\
Examples:
  portcullis events tail --kind concluded
  portcullis events tail --from 0 --no-follow -o json > events.jsonl")]
    Tail(TailArgs),
}

/// `portcullis events tail`.
#[derive(Debug, Clone, Args)]
pub struct TailArgs {
    /// Start after a resume token, at a log entry, or at a time such as 2026-03-01T12:00Z; now by default.
    #[arg(long, value_name = "TOKEN|ENTRY|TIME")]
    pub from: Option<String>,
    /// Only events of this inspection. Repeatable.
    #[arg(long, value_name = "ID")]
    pub inspection: Vec<InspectionNo>,
    /// Only events of this container. Repeatable.
    #[arg(long, value_name = "ID")]
    pub equipment: Vec<String>,
    /// Only events of this lane. Repeatable.
    #[arg(long, value_name = "ID")]
    pub lane: Vec<LaneId>,
    /// Only events of this kind, such as concluded. Repeatable.
    #[arg(long)]
    pub kind: Vec<String>,
    /// Wait for new events. With false, read the log from its beginning, or from --from, to its present end.
    #[arg(
        long,
        default_value_t = true,
        num_args = 0..=1,
        default_missing_value = "true",
        action = clap::ArgAction::Set,
        default_value_if("no_follow", ArgPredicate::IsPresent, "false")
    )]
    pub follow: bool,
    /// Same as --follow=false.
    #[arg(long, conflicts_with = "follow")]
    pub no_follow: bool,
    /// Stop after N events.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub max: Option<u64>,
}

/// `portcullis log`.
#[derive(Debug, Clone, Subcommand)]
pub enum LogCommand {
    /// Show the size of the log and its Merkle root.
    Head,
    /// Show an entry, and verify its hash on this machine.
    Entry {
        /// Position in the log, counted from 0.
        entry: u64,
    },
    /// Print the proof that an entry is in the log.
    #[command(after_help = "\
Example:
  portcullis log proof 2360 > entry-2360.proof
  portcullis log verify entry-2360.proof")]
    Proof {
        /// Position in the log, counted from 0.
        entry: u64,
    },
    /// Check a proof on this machine, without any node.
    ///
    /// The exit code is 12 if the entry does not lead to the root.
    Verify {
        /// File with the proof.
        file: PathBuf,
        /// Root that it must lead to, from whoever you trust; by default the one in the file.
        #[arg(long, value_name = "HEX")]
        root: Option<String>,
    },
}

/// `portcullis announce`.
#[derive(Debug, Clone, Args)]
pub struct AnnounceArgs {
    /// Customs declaration (WCO Data Model, XML). All its containers are announced.
    #[arg(long, value_name = "FILE", required_unless_present = "equipment")]
    pub declaration: Option<PathBuf>,
    /// Container ID. With a declaration: announce only this container, or name the one that it leaves out.
    #[arg(long, value_name = "ID")]
    pub equipment: Option<String>,
    /// Description of the goods, without a declaration. Repeatable.
    #[arg(long, conflicts_with = "declaration")]
    pub goods: Vec<String>,
    /// Terminal where the container arrives.
    #[arg(long, default_value = "T1")]
    pub terminal: String,
    /// When the container must leave: a time such as 2026-03-01T12:00Z, or +90m for 90 minutes from now.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub due: Option<String>,
    /// Priority; higher goes first (0 = ordinary).
    #[arg(long, default_value_t = 0)]
    pub priority: u8,
    /// Exercise: no barrier opens for this container, and no statistic counts it.
    #[arg(long)]
    pub simulated: bool,
    /// Who asks. Without a request id, the same file and options are the same request.
    #[command(flatten)]
    pub options: RequestOptions,
}

/// Who asks for a write, and as which request.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Request options")]
pub struct RequestOptions {
    /// System that sends the request.
    #[arg(long, env = "PORTCULLIS_SOURCE", hide_env_values = true, default_value = "cli")]
    pub source: String,
    /// Unique ID of the request; random by default. Repeating a request with its ID is safe: it takes effect once.
    #[arg(long, value_name = "ID")]
    pub request_id: Option<String>,
    /// Person or system responsible, kept in the log; by default the user of this machine.
    #[arg(long, env = "PORTCULLIS_PRINCIPAL", hide_env_values = true)]
    pub principal: Option<String>,
}

/// `portcullis config`.
#[derive(Debug, Clone, Subcommand)]
pub enum ConfigCommand {
    /// Check a configuration file, and show every setting with its origin.
    Check {
        /// Configuration file (TOML).
        #[arg(short, long, value_name = "FILE")]
        config: PathBuf,
        /// Override a configuration key, such as raft.heartbeat_ms=100. Repeatable.
        #[arg(long, value_name = "KEY=VALUE")]
        set: Vec<String>,
    },
}

/// `portcullis errors`.
#[derive(Debug, Clone, Args)]
pub struct ErrorsArgs {
    /// Only this reason or finding, such as WRONG_STAGE.
    pub code: Option<String>,
}

fn parse_member(text: &str) -> Result<(NodeId, String), String> {
    let member = text.split_once('=').and_then(|(node, address)| {
        let node: NodeId = node.trim().parse().ok()?;
        (address.contains(':') && node != NodeId::NONE).then(|| (node, address.trim().to_owned()))
    });
    member.ok_or_else(|| "expected a node ID and its address, such as 1=127.0.0.1:7401".to_owned())
}

fn parse_modality(text: &str) -> Result<Modality, String> {
    match text.parse::<Modality>() {
        Ok(modality) if modality.is_measured() => Ok(modality),
        Ok(modality) => Err(format!("no device measures the {modality}")),
        Err(error) => Err(error.to_string()),
    }
}

fn parse_speed(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(speed) if speed > 0.0 && speed <= 10_000.0 => Ok(speed),
        _ => Err("expected a number above 0 and at most 10000".to_owned()),
    }
}
