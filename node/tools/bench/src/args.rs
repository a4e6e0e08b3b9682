//! Command-line arguments of `portcullis bench`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use portcullis_command::duration::parse_duration;
use portcullis_local::link::parse_bandwidth;

pub(crate) const DEFAULT_NODES: u32 = 3;

/// `portcullis bench`.
#[derive(Debug, Clone, Subcommand)]
pub enum BenchCommand {
    /// Measure writes: clients announce containers one at a time, each waiting for its response.
    #[command(after_help = "\
Examples:
  portcullis bench commit --clients 1,64 --seconds 4
  portcullis bench commit --beside etcd")]
    Commit(CommitArgs),
    /// Measure writes over a stream, with several batches in flight.
    Stream(StreamArgs),
    /// Measure the time until a new instruction reaches all watching clients, against the write's acknowledgement.
    Instructions(InstructionsArgs),
    /// Kill the leader under load: measure the time until the next write succeeds, and check that none is lost.
    Failover(FailoverArgs),
    /// Measure whole cases with simulated devices, from complete evidence to the recommendation.
    Inspect(InspectArgs),
    /// Measure vessel document intake, from file to last selection, while lanes keep working.
    Document(DocumentBenchArgs),
    /// Measure intake from an installed scanner: record latency and backlog throughput.
    Scan(ScanBenchArgs),
    /// Simulate four installed lanes near capacity, one failing for an hour, and compare missed deadlines with round robin.
    Schedule(ScheduleBenchArgs),
    /// Measure the speed and memory of `audit verify` on a long log.
    Audit(AuditBenchArgs),
    /// Measure a node as complete visits accumulate: CPU, disk writes, memory, restart, backup and restore.
    Visits(VisitsBenchArgs),
    /// Measure a standby that catches up over a slow link: bytes sent against bytes needed.
    Standby(StandbyBenchArgs),
    /// Run a command that exits when the given process does; started by the benchmark itself.
    #[command(hide = true)]
    Tied {
        /// ID of the process to watch.
        #[arg(long)]
        to: u32,
        /// The command.
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<OsString>,
    },
}

/// A system to compare with, measured in the same run and by the same client code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OtherSystem {
    /// etcd 3.4 or later, if installed (Debian: apt-get install etcd-server).
    Etcd,
}

/// The nodes to measure.
#[derive(Debug, Clone, Args)]
pub struct NodesArgs {
    /// Number of nodes to start, each a process on this machine.
    #[arg(long, default_value_t = DEFAULT_NODES, value_parser = clap::value_parser!(u32).range(1..=9))]
    pub nodes: u32,
    /// Directory for the nodes' data, kept afterwards; by default a temporary one that is removed.
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Override a configuration key of every node, such as raft.heartbeat_ms=40. Repeatable.
    #[arg(long, value_name = "KEY=VALUE")]
    pub set: Vec<String>,
    /// Use mTLS on all connections. Another system cannot be measured in the same run.
    #[arg(long)]
    pub tls: bool,
    /// Measure another portcullis binary.
    #[arg(long, value_name = "FILE")]
    pub program: Option<PathBuf>,
}

/// The system to compare with, if any.
#[derive(Debug, Clone, Args)]
pub struct ComparisonArgs {
    /// Also measure another system, alternating with Portcullis.
    #[arg(long, value_enum, conflicts_with = "tls")]
    pub beside: Option<OtherSystem>,
    /// Path of the etcd binary.
    #[arg(long, value_name = "FILE", default_value = "etcd", requires = "beside")]
    pub etcd: PathBuf,
}

impl ComparisonArgs {
    /// Returns the number of systems to measure.
    pub(crate) fn system_count(&self) -> u64 {
        1 + u64::from(self.beside.is_some())
    }
}

/// How clients reach the nodes.
#[derive(Debug, Clone, Args)]
pub struct ClientArgs {
    /// HTTP/2 connections that the clients share evenly (at most one per client).
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub connections: u32,
    /// Nodes to connect to.
    #[arg(long, value_enum, default_value_t = Target::Leader)]
    pub target: Target,
}

/// Nodes that clients connect to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Target {
    /// Only the leader.
    Leader,
    /// All nodes in turn; followers forward requests to the leader.
    All,
}

/// Duration and rounds.
#[derive(Debug, Clone, Args)]
pub struct PaceArgs {
    /// Seconds to measure for each row and system, without warm-up.
    #[arg(long, default_value_t = 8.0, value_name = "S", value_parser = parse_seconds)]
    pub seconds: f64,
    /// Rounds to split that time into; results are medians of the rounds.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub rounds: u32,
    /// Warm-up before each round, not measured.
    #[arg(long, default_value = "500ms", value_name = "TIME", value_parser = parse_duration)]
    pub warm_up: Duration,
}

/// `portcullis bench commit`.
#[derive(Debug, Clone, Args)]
pub struct CommitArgs {
    /// Cluster options.
    #[command(flatten)]
    pub bed: NodesArgs,
    /// The system to compare with.
    #[command(flatten)]
    pub other: ComparisonArgs,
    /// Client connection options.
    #[command(flatten)]
    pub client: ClientArgs,
    /// Duration and rounds.
    #[command(flatten)]
    pub pace: PaceArgs,
    /// Numbers of clients; each number gives a row.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 16, 64, 256], value_parser = clap::value_parser!(u32).range(1..=65536))]
    pub clients: Vec<u32>,
    /// Send this many requests per second in total, without waiting for responses (open loop). Latency then counts from
    /// when a request was due. By default each client waits for its response.
    #[arg(long, value_name = "PER_S", value_parser = parse_rate)]
    pub rate: Option<f64>,
    /// Also process each pre-arrival notice, which takes a second commit. By default the nodes only record it.
    #[arg(long)]
    pub actors: bool,
    /// Include two parties in each pre-arrival notice. The nodes write them to the personal data store before the
    /// commit.
    #[arg(long)]
    pub parties: bool,
}

/// `portcullis bench stream`.
#[derive(Debug, Clone, Args)]
pub struct StreamArgs {
    /// Cluster options.
    #[command(flatten)]
    pub bed: NodesArgs,
    /// The system to compare with.
    #[command(flatten)]
    pub other: ComparisonArgs,
    /// Duration and rounds.
    #[command(flatten)]
    pub pace: PaceArgs,
    /// Batches in flight at once.
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..=65536))]
    pub window: u32,
    /// Commands per batch.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub batch: u32,
    /// Streams, each on its own connection; they share the window.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=64))]
    pub streams: u32,
    /// Also process each pre-arrival notice, which takes a second commit.
    #[arg(long)]
    pub actors: bool,
    /// Include two parties in each pre-arrival notice.
    #[arg(long)]
    pub parties: bool,
}

/// `portcullis bench failover`.
///
/// Measures the time from sending SIGKILL to the leader until the first acknowledged write whose successful attempt
/// started after the kill; the request itself may be older. When an attempt fails or times out, the client retries on
/// the next node with the same request ID. The killed node is restarted and must catch up before the next kill.
#[derive(Debug, Clone, Args)]
pub struct FailoverArgs {
    /// Cluster options.
    #[command(flatten)]
    pub bed: NodesArgs,
    /// The system to compare with.
    #[command(flatten)]
    pub other: ComparisonArgs,
    /// Number of times to kill the leader.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub kills: u32,
    /// Clients that write continuously, spread over all nodes.
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub writers: u32,
    /// Pause of each client after a successful write.
    #[arg(long, value_name = "TIME", default_value = "10ms", value_parser = parse_duration)]
    pub pause: Duration,
    /// Try the next node after this long without a response.
    #[arg(long, value_name = "TIME", default_value = "100ms", value_parser = parse_duration)]
    pub try_within: Duration,
    /// Give etcd the same heartbeat and election timeouts as Portcullis, as far as it allows. By default it keeps its own, 100
    /// and 1000 ms.
    #[arg(long, requires = "beside")]
    pub same_timing: bool,
}

/// `portcullis bench instructions`.
#[derive(Debug, Clone, Args)]
pub struct InstructionsArgs {
    /// Cluster options.
    #[command(flatten)]
    pub bed: NodesArgs,
    /// Watching clients, each with its own connection, spread over all nodes.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub clients: u32,
    /// Duration and rounds.
    #[command(flatten)]
    pub pace: PaceArgs,
}

/// `portcullis bench inspect`.
#[derive(Debug, Clone, Args)]
pub struct InspectArgs {
    /// Cluster options.
    #[command(flatten)]
    pub bed: NodesArgs,
    /// Containers to announce per second.
    #[arg(long, default_value_t = 100.0, value_name = "PER_S", value_parser = parse_rate)]
    pub rate: f64,
    /// Seconds to measure.
    #[arg(long, default_value_t = 30.0, value_name = "S", value_parser = parse_seconds)]
    pub seconds: f64,
    /// Kill a follower halfway, and compare the results before and after, skipping the first 10 s after the kill.
    #[arg(long)]
    pub node_down: bool,
    /// Number of lanes with simulated devices.
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=256))]
    pub lanes: u32,
    /// Simulated seconds per real second; by default chosen to keep the lanes busy two thirds of the time.
    #[arg(long, value_name = "FACTOR", value_parser = parse_rate)]
    pub speed: Option<f64>,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
}

/// `portcullis bench document`.
#[derive(Debug, Clone, Args)]
pub struct DocumentBenchArgs {
    /// Cluster options.
    #[command(flatten)]
    pub bed: NodesArgs,
    /// The document to send; by default a generated vessel, in three runs: as a stowage plan with a list, as CUSCAR, and as ASYCUDA XML.
    #[arg(long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Measure only one of the three generated runs.
    #[arg(long, value_enum, conflicts_with = "file")]
    pub format: Option<DocumentFormat>,
    /// Containers in the generated documents.
    #[arg(long, default_value_t = 10_000, conflicts_with = "file", value_parser = clap::value_parser!(u32).range(1..=250_000))]
    pub containers: u32,
    /// Background lane traffic, in containers per second.
    #[arg(long, default_value_t = 4.0, value_name = "PER_S", value_parser = parse_rate)]
    pub rate: f64,
}

/// The documents of a generated vessel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DocumentFormat {
    /// A stowage plan, then a list with goods and parties.
    PlanAndList,
    /// An EDIFACT manifest.
    Cuscar,
    /// An ASYCUDA XML manifest.
    Asycuda,
}

/// `portcullis bench scan`.
#[derive(Debug, Clone, Args)]
pub struct ScanBenchArgs {
    #[command(flatten)]
    pub(crate) bed: NodesArgs,
    /// Directory of X-ray images, which are used in turn.
    #[arg(long, value_name = "DIR")]
    pub(crate) images: PathBuf,
    /// Scans in the backlog.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(2..=100_000))]
    pub(crate) scans: u32,
    /// Instead, measure a gateway that watches an archive of old files, on one node: idle polls, a new scan, and outage
    /// alarms.
    #[arg(long, value_enum, value_name = "LAYOUT", conflicts_with_all = ["scans", "nodes", "set"])]
    pub(crate) archive: Option<ArchiveLayout>,
    /// Files in the archive.
    #[arg(long, default_value_t = 200_000, requires = "archive", conflicts_with_all = ["scans", "nodes", "set"], value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
    pub(crate) old_files: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ArchiveLayout {
    /// One directory for each day.
    Daily,
    /// All files in one directory.
    Flat,
}

/// `portcullis bench schedule`.
#[derive(Debug, Clone, Args)]
pub struct ScheduleBenchArgs {
    /// Number of runs, each with four hours of different traffic.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(crate) runs: u32,
    /// Random seed; the same seed gives the same result.
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
}

/// `portcullis bench visits`.
#[derive(Debug, Clone, Args)]
pub struct VisitsBenchArgs {
    /// Numbers of visits at which to measure: ascending multiples of --batch.
    #[arg(long, value_name = "VISITS", value_delimiter = ',', default_values_t = [5_000, 50_000], value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub(crate) at: Vec<u32>,
    /// Containers in each EDIFACT message.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    pub(crate) batch: u32,
    /// Advance the node's clock by a day for this many visits, such as 3000, so that data expires. Needs libfaketime.
    #[arg(long, value_name = "VISITS", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(crate) per_day: Option<u32>,
    /// Days that each container stays in the port.
    #[arg(long, value_name = "DAYS", requires = "per_day", default_value_t = 3, value_parser = clap::value_parser!(u32).range(0..=30))]
    pub(crate) stay_days: u32,
    /// Days to keep personal data and images after a container leaves.
    #[arg(long, value_name = "DAYS", requires = "per_day", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=36_500))]
    pub(crate) keep_days: u32,
    /// Scan a share of the containers, with the X-ray images in this directory.
    #[arg(long, value_name = "DIR")]
    pub(crate) images: Option<PathBuf>,
    /// Percentage of the containers to scan.
    #[arg(long, value_name = "PERCENT", requires = "images", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) scan_percent: u32,
    /// Measure the restore only at these values of --at; by default at all.
    #[arg(long, value_name = "VISITS", value_delimiter = ',')]
    pub(crate) restore_at: Vec<u32>,
    /// Skip the restore.
    #[arg(long, conflicts_with = "restore_at")]
    pub(crate) no_restore: bool,
    /// Measure another portcullis binary.
    #[arg(long, value_name = "FILE")]
    pub(crate) program: Option<PathBuf>,
    /// Directory for the node's data and backups, kept afterwards; by default a temporary one that is removed.
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
}

/// `portcullis bench standby`.
#[derive(Debug, Clone, Args)]
pub struct StandbyBenchArgs {
    /// Bandwidth of the link in each direction, in Mbit/s.
    #[arg(long, value_name = "MBIT", default_value_t = 2.0, value_parser = parse_bandwidth)]
    pub(crate) bandwidth: f64,
    /// Containers announced while the standby is down.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub(crate) containers: u64,
    /// Scans of about 1 MB submitted while the standby is down.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(0..=1_000))]
    pub(crate) scans: u64,
    /// Give up on a catch-up after this time.
    #[arg(long, value_name = "TIME", default_value = "90s", value_parser = parse_duration)]
    pub(crate) within: Duration,
    /// Measure another portcullis binary.
    #[arg(long, value_name = "FILE")]
    pub(crate) program: Option<PathBuf>,
    /// Directory for the nodes' data, kept afterwards; by default a temporary one that is removed.
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
}

/// `portcullis bench audit`.
#[derive(Debug, Clone, Args)]
pub struct AuditBenchArgs {
    /// Number of cases in the log.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..=20_000_000))]
    pub inspections: u64,
    /// How the port selects containers.
    #[arg(long, value_enum, default_value_t = BenchSelection::Portal)]
    pub selection: BenchSelection,
    /// Directory for the pack, kept afterwards; by default a temporary one that is removed.
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
}

/// The policy of `portcullis bench audit`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum BenchSelection {
    /// A scan budget of 5 %, and every container passes a radiation portal.
    Portal,
    /// A scan budget of 5 %, and the rest is released on its documents.
    Documents,
    /// Every container is scanned, so there are no draws.
    None,
}

fn parse_seconds(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(seconds) if (0.1..=3600.0).contains(&seconds) => Ok(seconds),
        _ => Err("expected seconds, from 0.1 to 3600".to_owned()),
    }
}

fn parse_rate(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(rate) if (0.1..=10_000_000.0).contains(&rate) => Ok(rate),
        _ => Err("expected a number per second, from 0.1 to 10000000".to_owned()),
    }
}
