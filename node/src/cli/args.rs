//! The top-level commands and their help. The arguments of each command are in that command's module.

use clap::{Args, CommandFactory, Parser, Subcommand};

use super::BenchCommand;
use super::GlobalOptions;
use super::{help, shortcuts};
use crate::cli::analysts::learning::EvaluateCommand;
use crate::cli::analysts::policy::PolicyCommand;
use crate::cli::analysts::risk::RiskCommand;
use crate::cli::auditors::access::AccessCommand;
use crate::cli::auditors::pki::PkiCommand;
use crate::cli::auditors::retention::RetentionCommand;
use crate::cli::common::request::RequestOptions;
use crate::cli::getting_started::demo::DemoArgs;
use crate::cli::getting_started::login::LoginArgs;
use crate::cli::getting_started::reasons::ErrorsArgs;
use crate::cli::getting_started::screen::ScreenArgs;
use crate::cli::getting_started::setup::SetupArgs;
use crate::cli::integrators::announce::AnnounceArgs;
use crate::cli::integrators::device::DeviceCommand;
use crate::cli::integrators::events::EventsCommand;
use crate::cli::officers::exercise::ExerciseArgs;
use crate::cli::officers::inspection_command::InspectionCommand;
use crate::cli::operators::alarm::AlarmCommand;
use crate::cli::operators::cluster::ClusterCommand;
use crate::cli::operators::config::ConfigCommand;
use crate::cli::operators::debug::DebugCommand;
use crate::cli::operators::doctor::DoctorArgs;
use crate::cli::operators::drill::DrillCommand;
use crate::cli::operators::lane::LaneCommand;
use crate::cli::operators::node::NodeCommand;
use crate::cli::operators::shell::ShellCommand;

const EXAMPLES: &str = "\
Examples:
  portcullis demo                                start a port on this machine
  portcullis screen --image scan.png             screen your own files
  portcullis status                              show health, leader and nodes
  portcullis queue                               list cases awaiting an officer
  portcullis show MSKU1234565                    explain a decision
  portcullis events tail -o json | jq .kind      follow events in a script
  portcullis errors WRONG_STAGE                  look up a reason code

Times are in UTC. Data goes to standard output, messages to standard error.

Exit codes:
    0  success
    1  error
    2  invalid command line
    3  timeout, or the outcome of a write is unknown
    4  permission denied
    5  not found
    6  precondition failed
   10  no quorum
   11  degraded: a node is down or not ready, or readings are lost
   12  verification failed
   13  drill failed (14 inconclusive, 15 aborted, 16 refused)
  130  interrupted";

/// Run and operate the container screening lanes of a sea port.
#[derive(Debug, Clone, Args)]
#[command(version, about, after_help = EXAMPLES)]
pub struct Cli {
    /// Options of every command.
    #[command(flatten)]
    pub global: GlobalOptions,
    /// The subcommand to run.
    #[command(subcommand)]
    pub command: Command,
}

impl CommandFactory for Cli {
    fn command() -> clap::Command {
        help::with_grouped_commands(shortcuts::add(Self::augment_args(clap::Command::new("portcullis"))))
    }

    fn command_for_update() -> clap::Command {
        Self::augment_args_for_update(clap::Command::new("portcullis"))
    }
}

impl Parser for Cli {}

/// All commands.
#[derive(Debug, Clone, Subcommand)]
#[allow(clippy::large_enum_variant, reason = "constructed once per process")]
pub enum Command {
    /// Start a complete port on this machine: three nodes, with simulated lanes and trucks.
    #[command(after_help = "\
Examples:
  portcullis demo
  portcullis demo my-port.toml
  portcullis demo --lanes 2 --sensors basic
  portcullis demo --containers 200 --until-done --fault kill-leader@40")]
    Demo(DemoArgs),
    /// Set this machine up for a pilot, start everything, and invite the first administrator.
    ///
    /// Creates a node with TLS, an observe-only lane for the scanner's directory, the X-ray policy and backups.
    /// On a terminal, the first run prompts for missing options. Run it again to change a setting; other settings, the
    /// data, the policy and the lane's mode are preserved.
    #[command(after_help = "\
Examples:
  portcullis setup
  portcullis setup --address 10.0.0.1 --scanner-folder /srv/scans --admin ana --role clerk
  portcullis setup --dir pilot --address localhost
  portcullis setup --invite 10.0.0.2  then there: portcullis setup --join node-2.token
  portcullis setup --restore /mnt/backups --recovery-key key.txt")]
    Setup(SetupArgs),
    /// Run a node.
    #[command(subcommand)]
    Node(NodeCommand),
    /// Test a detector driver.
    #[command(subcommand)]
    Device(DeviceCommand),
    /// Send simulated containers to a running cluster, to train and test officers.
    ///
    /// The containers use separate lanes and a separate terminal, so no real container passes a simulated detector.
    /// They move no barrier and are excluded from statistics. Containers that the engine does not release join the
    /// officers' queue like any other case; their true contents are shown after the decision. With TLS, this requires the
    /// operator and device roles.
    #[command(after_help = "\
Examples:
  portcullis exercise --containers 20 --every 1m
  portcullis exercise --containers 100 --every 2h --unmarked")]
    Exercise(ExerciseArgs),
    /// Commands that start no node.
    #[command(flatten)]
    Client(ClientCommand),
    /// Benchmark throughput, failover and restarts on temporary clusters.
    #[command(subcommand)]
    Bench(BenchCommand),
}

/// Commands that do not start a node or a demo.
#[derive(Debug, Clone, Subcommand)]
pub enum ClientCommand {
    /// Show and manage the cluster: health, nodes, leadership, backups.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Screen one container from its files, without a cluster.
    ///
    /// Analyses the given files as a lane would, prints the recommendation with its reasons, and lists
    /// what was not checked. The exit code is 0 for every recommendation.
    #[command(after_help = "\
Examples:
  portcullis screen --image scan.png --size-type 45G1 --report case.html
  portcullis screen --declaration declaration.xml --n42 pass.n42")]
    Screen(ScreenArgs),
    /// Train an image model and a policy on a port's own scans, and report their accuracy.
    ///
    /// No seizure data is needed: threats are projected into compliant scans, and radiation sources are injected into
    /// portal passes without an alarm. Works with as few as 30 scans. See docs/commissioning.md.
    #[command(after_help = "\
Examples:
  portcullis commission --from scans --to march
  portcullis commission --from-cluster --since 2026-03-01 --hold-rate 5 --to april")]
    Commission(Box<super::CommissionArgs>),
    /// Generate scans, portal records and declarations of a simulated site, for trying `commission`.
    #[command(after_help = "\
Example:
  portcullis sample-site --to site --containers 40")]
    SampleSite(super::SampleSiteArgs),
    /// Run a backup or restore test on the worker, or show recent ones. With --to, same as `cluster backup`.
    #[command(after_help = "\
Examples:
  portcullis backup
  portcullis backup status")]
    Backup(super::BackupJobArgs),
    /// Back up after changes and every night, and run the jobs requested in the console. Requires the worker role.
    #[command(after_help = "\
Example:
  portcullis worker --identity worker.pem --backup-to /srv/backups --work-dir /var/lib/portcullis-worker")]
    Worker(super::WorkerArgs),
    /// Prepare scans for external algorithms.
    #[command(subcommand)]
    Algorithm(super::AlgorithmCommand),
    /// List, open and close lanes, or replay a recorded scan.
    #[command(subcommand)]
    Lane(LaneCommand),
    /// Announce containers, from a declaration, an EDIFACT file or a list, or manually.
    #[command(after_help = "\
Examples:
  portcullis announce --equipment MSKU1234565 --goods \"cocoa butter\" --due +90m
  portcullis announce --declaration declaration.xml --terminal T1
  portcullis announce --declaration baplie.edi
  portcullis announce --declaration containers.xlsx")]
    Announce(AnnounceArgs),
    /// List, explain and decide cases.
    #[command(subcommand)]
    Inspection(InspectionCommand),
    /// List, approve and reject the requests that wait for a second officer.
    #[command(after_help = "\
Examples:
  portcullis approvals
  portcullis approvals reject MSKU1234565 --reason \"the laboratory has not answered\"")]
    Approvals(super::ApprovalsArgs),
    /// List, acknowledge and shelve alarms.
    #[command(subcommand)]
    Alarm(AlarmCommand),
    /// Inject faults into the running cluster to rehearse crashes, network partitions, slow nodes and other failures.
    #[command(subcommand)]
    Drill(DrillCommand),
    /// Report KPIs, fairness, transparency figures, compliance documentation or a forecast, also as HTML or CSV.
    Report(super::ReportArgs),
    /// Export inspections, evidence, selections, decisions and outcomes as Parquet tables, for DuckDB or Spark.
    Export(super::ExportArgs),
    /// Export a period or a case for an auditor or a court, and verify such an export offline.
    #[command(subcommand)]
    Audit(super::AuditCommand),
    /// Add, list, back-test and retire targeting rules.
    #[command(subcommand)]
    Rule(super::RuleCommand),
    /// Place and lift holds on containers and bills of lading, even before they are announced.
    #[command(subcommand)]
    Hold(super::HoldCommand),
    /// List, move and cancel vessel calls, and show their containers' progress.
    #[command(subcommand)]
    Vessel(super::VesselCommand),
    /// Manage standing permits to move containers between terminals.
    #[command(subcommand)]
    Permit(super::PermitCommand),
    /// After a restore: list possible data loss, reinstate holds, and end the release freeze.
    #[command(subcommand)]
    Recovery(super::RecoveryCommand),
    /// Show the containers and holds of a bill of lading.
    #[command(subcommand)]
    Bill(super::BillCommand),
    /// Show why a container was selected and how the scan budget is used, and waive a selection.
    #[command(subcommand)]
    Selection(super::SelectionCommand),
    /// Show, search, export and erase personal data.
    #[command(subcommand)]
    Privacy(super::PrivacyCommand),
    /// Import sanctions lists and your own lists, check names against them, and dismiss false positives.
    #[command(subcommand)]
    Watchlist(super::WatchlistCommand),
    /// Share a watch list with another agency, or check containers against theirs, without disclosing either side's data.
    #[command(subcommand)]
    Sharing(super::SharingCommand),
    /// Deliver events to other systems over HTTPS: add, list, test, replay and remove webhooks.
    #[command(subcommand)]
    Webhook(super::WebhookCommand),
    /// Exchange EDIFACT files with terminals and carriers through inbox and outbox directories.
    #[command(subcommand)]
    Edi(super::EdiCommand),
    /// Connect installed scanners, submit their scans, and assign scans to containers.
    Scanner(super::ScannerArgs),
    /// Review X-ray images: go on duty as an analyst, give verdicts, and see the backlog.
    Images(super::ImagesArgs),
    /// Show and change how long raw readings are kept.
    #[command(subcommand)]
    Retention(RetentionCommand),
    /// Manage roles and sessions, and read the access log.
    #[command(subcommand)]
    Access(AccessCommand),
    /// Invite people and manage their local accounts.
    #[command(subcommand)]
    User(super::UserCommand),
    /// Log in without a client certificate.
    ///
    /// Uses the port's identity provider, or a login link from an administrator (`access link`). Writes a session file
    /// for --identity or PORTCULLIS_IDENTITY.
    #[command(after_help = "\
Examples:
  portcullis login --endpoint 10.0.0.1:7401 --authority north.pem --to ana.session
  portcullis login --with-link")]
    Login(LoginArgs),
    /// Log out on all nodes and delete the session file.
    Logout {
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Issue and manage certificates for nodes, devices, systems and people.
    #[command(subcommand)]
    Pki(PkiCommand),
    /// Follow events of the decision log.
    #[command(subcommand)]
    Events(EventsCommand),
    /// Show the decision log and verify its entries.
    #[command(subcommand)]
    Log(crate::cli::auditors::log::LogCommand),
    /// Train, compare and activate decision policies.
    #[command(subcommand)]
    Policy(PolicyCommand),
    /// Train and manage the models that score manifests and X-ray images.
    #[command(subcommand)]
    Risk(RiskCommand),
    /// Measure decision quality on labelled data.
    #[command(subcommand)]
    Evaluate(EvaluateCommand),
    /// Check the configuration of a node.
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Check that this machine can run a node: configuration, disk, clock, network and certificate.
    ///
    /// Works both before a node starts and while it runs. Each problem is listed with its fix. The exit code is 6 if a
    /// check fails.
    #[command(after_help = "\
Example:
  portcullis doctor --config node.toml")]
    Doctor(DoctorArgs),
    /// Collect diagnostics for troubleshooting.
    #[command(subcommand)]
    Debug(DebugCommand),
    /// Generate shell completions and man pages.
    #[command(subcommand)]
    Shell(ShellCommand),
    /// Explain error reason codes and finding codes.
    Errors(ErrorsArgs),
    /// Show your authenticated name and roles.
    Whoami,
}
