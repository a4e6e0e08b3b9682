//! Arguments of `portcullis demo`, which [`crate::demo`] runs.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use portcullis_config::PortTime;

use super::fault_spec::FaultSpec;
use crate::cli::analysts::learning::{Cargo, Sensors};

/// The number of identical lanes if only their sensors or containers are given.
const IDENTICAL_LANES: u32 = 8;

/// `portcullis demo`.
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("traffic").args(["file", "containers"]))]
pub struct DemoArgs {
    /// Port file to run instead of the shipped port. Excludes --lanes, --containers, --sensors, --scan-budget and --fault.
    #[arg(value_name = "FILE", conflicts_with_all = ["lanes", "sensors", "scan_budget", "faults"])]
    pub file: Option<PathBuf>,
    /// First day of FILE to run, such as We or 2027-03-01; by default the file's.
    #[arg(long, value_name = "DAY", requires = "file", conflicts_with_all = ["lanes", "containers", "sensors"])]
    pub first_day: Option<PortTime>,
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=9))]
    pub nodes: u32,
    /// Run this many identical lanes under a steady load; 8 with --containers or --sensors basic. One more is left free
    /// for `lane replay`.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=256))]
    pub lanes: Option<u32>,
    /// Number of containers to announce; unlimited by default.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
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
    /// Scan only this share of the containers: the highest risks and a random sample. By default all are scanned.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent)]
    pub scan_budget: Option<f64>,
    /// Days of simulated history to start with [default: 36; 0 with FILE, --sensors basic or under 20 containers].
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(0..=365), conflicts_with = "until_done")]
    pub history: Option<u32>,
    /// Stop once all --containers have a recommendation, or FILE's first peak has cleared, and print a report.
    #[arg(long, requires = "traffic")]
    pub until_done: bool,
    /// Inject a fault once PERCENT of the containers have a recommendation. Kinds: kill-leader, kill-lane-host,
    /// pause-lane-host. Repeatable.
    #[arg(long = "fault", value_name = "KIND@PERCENT")]
    pub faults: Vec<FaultSpec>,
    /// Directory for configuration, keys and data; by default portcullis-demo in the temporary directory.
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Use mTLS on all connections, and issue certificates for nodes, devices and people.
    #[arg(long)]
    pub tls: bool,
    /// Port of the first node; the other nodes use the next ones. 0 picks free ports.
    #[arg(long, default_value_t = 7401)]
    pub port: u16,
}

impl DemoArgs {
    /// Returns the number of identical lanes, if the options ask for those instead of a port file.
    pub(crate) fn identical_lanes(&self) -> Option<u32> {
        let is_implied = self.containers.is_some() || self.sensors == Sensors::Basic;
        self.lanes.or(is_implied.then_some(IDENTICAL_LANES))
    }
}

fn parse_percent(text: &str) -> Result<f64, String> {
    let number = text.trim().trim_end_matches('%').trim_end().replace(',', ".");
    let percent = number.parse().ok().filter(|percent| (0.0001..=100.0).contains(percent));
    percent.ok_or_else(|| "expected a percentage above 0 and up to 100, such as 5".to_owned())
}

fn parse_speed(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(speed) if speed > 0.0 && speed <= 10_000.0 => Ok(speed),
        _ => Err("expected a number above 0 and at most 10000".to_owned()),
    }
}
