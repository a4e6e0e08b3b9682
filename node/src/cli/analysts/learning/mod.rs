//! Commands that train policies and models on labelled data, and evaluate them.

mod cargo;
mod display;
mod evaluate;
mod forecast;
mod models;
mod nqr;
mod policy;
mod recorded;
mod reports;
mod risk;
mod schedule;
mod selection;
mod sensors;

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use portcullis_domain::evidence::ThreatFamily;
use portcullis_simulator::SensorSet;

use crate::failure::{Exit, Failure};
use crate::output::Output;

pub(crate) use cargo::{Cargo, Condition};
pub(crate) use display::Progress;
pub(crate) use models::{MODELS_DIR, ModelStore, upload_models};
pub(crate) use policy::PolicyArgs;
pub(crate) use policy::{read_policy, shipped_policy, train_policy};
pub(crate) use recorded::EvaluateRecordedArgs;
pub(crate) use risk::{ExportsTrainArgs, ImagesTrainArgs, RiskTrainArgs};
pub(crate) use risk::{read_model, train as train_risk, train_exports, train_images};

/// `portcullis evaluate`.
#[derive(Debug, Clone, Subcommand)]
pub enum EvaluateCommand {
    /// Evaluate a policy on labelled recordings of spectra, portal passes and X-ray images, by detector.
    #[command(after_help = "\
Example:
  portcullis evaluate recorded docs/samples")]
    Recorded(EvaluateRecordedArgs),
    /// Evaluate a policy on a scenario with known statistics: false negatives, false positives and its claimed rates.
    #[command(after_help = "\
Example:
  portcullis evaluate fusion --world cluster-config/worlds/calm.toml")]
    Fusion(EvaluateFusionArgs),
    /// Evaluate a policy on simulated lanes, from raw readings to decisions.
    #[command(after_help = "\
Example:
  portcullis evaluate lanes --containers 500")]
    Lanes(EvaluateLanesArgs),
    /// Train a manifest model on earlier declarations and test it on later ones.
    #[command(after_help = "\
Example:
  portcullis evaluate risk --train 2020.csv --test 2021.csv")]
    Risk(EvaluateRiskArgs),
    /// Replay past declarations under a scan budget, and compare finds with random selection and a fixed model.
    #[command(after_help = "\
Example:
  portcullis evaluate selection 2020.csv 2021.csv --budget 5")]
    Selection(selection::EvaluateSelectionArgs),
    /// Evaluate source detection and identification from gamma spectra of a few seconds.
    #[command(after_help = "\
Example:
  portcullis evaluate radiation --spectra spectra.csv --seconds 5")]
    Radiation(EvaluateRadiationArgs),
    /// Compare the lane planner's waits and missed deadlines with simpler rules and a lower bound.
    #[command(after_help = "\
Examples:
  portcullis evaluate schedule --per-minute 1.2
  portcullis evaluate schedule --arrivals day.csv --lane-file lanes.csv --absent 3")]
    Schedule(EvaluateScheduleArgs),
    /// Evaluate watch-list name matching: F1 on labelled pairs, or hit rate and recall by threshold.
    #[command(after_help = "\
Examples:
  portcullis evaluate names --pairs pairs.csv
  portcullis evaluate names --list sdn.xml --names consignees.txt")]
    Names(crate::cli::EvaluateNamesArgs),
    /// Evaluate the forecast report: arrivals against seasonal naive, and the search for new smuggling routes.
    #[command(after_help = "\
Examples:
  portcullis evaluate forecast
  portcullis evaluate forecast --monthly trucks.csv")]
    Forecast(forecast::EvaluateForecastArgs),
    /// Evaluate the KPI and fairness reports on simulated months: coverage of the intervals, and injected biases.
    #[command(after_help = "\
Example:
  portcullis evaluate reports --months 20")]
    Reports(reports::EvaluateReportsArgs),
    /// Measure what each sensor adds to the detection of narcotics on simulated lanes.
    #[command(after_help = "\
Example:
  portcullis evaluate sensors --containers 100")]
    Sensors(sensors::EvaluateSensorsArgs),
    /// Measure the smallest masses that the NQR check finds in simulated packages, and its false alarms.
    #[command(after_help = "\
Example:
  portcullis evaluate nqr --packages 10")]
    Nqr(nqr::EvaluateNqrArgs),
}

/// `portcullis evaluate fusion`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateFusionArgs {
    /// Scenario file (TOML); see cluster-config/worlds.
    #[arg(long, value_name = "FILE")]
    pub world: PathBuf,
    /// Number of containers.
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub containers: u64,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Policy file (TOML); by default a policy trained on other containers of the same scenario.
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
}

/// `portcullis evaluate lanes`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateLanesArgs {
    /// Number of containers. Each takes a fraction of a second of CPU time.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    pub containers: u32,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Policy file (TOML); by default the shipped all-detectors policy, or the initial policy with --sensors basic.
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Trained model that the policy refers to, unless it is built in. Repeatable.
    #[arg(long = "model", value_name = "FILE")]
    pub models: Vec<PathBuf>,
    /// Detectors on each lane.
    #[arg(long, value_enum, default_value_t)]
    pub sensors: Sensors,
    /// Cargo clutter (uneven packing), as a percentage of the level that the models and policy were trained on.
    #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(0..=400))]
    pub clutter: u32,
    /// Cargo in X-ray images [default: realistic].
    #[arg(long, value_enum)]
    pub cargo: Option<Cargo>,
    /// Scan all realistic cargo under one condition; by default conditions are mixed.
    #[arg(long, value_enum)]
    pub condition: Option<Condition>,
}

/// Detectors of simulated lanes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Sensors {
    /// X-ray, radiation spectra, magnetometers, NQR, trace, weighbridge and camera.
    #[default]
    All,
    /// Radiation counts, weighbridge and camera; needs far less CPU time.
    Basic,
}

impl Sensors {
    /// Returns the simulator's equivalent of this detector set.
    pub(crate) fn sensor_set(self) -> SensorSet {
        match self {
            Self::All => SensorSet::Full,
            Self::Basic => SensorSet::Basic,
        }
    }
}

/// `portcullis evaluate risk`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateRiskArgs {
    /// Declarations to train on, with outcomes, in time order (CSV or xlsx).
    #[arg(long, value_name = "CSV")]
    pub train: PathBuf,
    /// Later declarations to test on.
    #[arg(long, value_name = "CSV")]
    pub test: PathBuf,
    /// Validation set, dated between the training and test sets; by default the last part of the training data.
    #[arg(long, value_name = "CSV")]
    pub valid: Option<PathBuf>,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
}

/// `portcullis evaluate radiation`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateRadiationArgs {
    /// Spectra of known sources, with columns name, live_time_s and counts by channel.
    #[arg(long, value_name = "CSV")]
    pub spectra: PathBuf,
    /// Length of each measurement, in seconds.
    #[arg(long, default_value_t = 5.0)]
    pub seconds: f64,
    /// Number of measurements of each source.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub trials: u32,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
}

/// `portcullis evaluate schedule`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateScheduleArgs {
    /// Recorded arrivals (CSV) with columns ready_s, due_s, needs and priority; by default arrivals are generated.
    #[arg(long, value_name = "CSV", conflicts_with_all = ["per_minute", "days"])]
    pub arrivals: Option<PathBuf>,
    /// Arrivals per minute.
    #[arg(long, value_name = "COUNT", default_value_t = 1.2)]
    pub per_minute: f64,
    /// Number of days to simulate.
    #[arg(long, default_value_t = 5.0)]
    pub days: f64,
    /// Number of lanes. Half have only X-ray, a quarter add radiation, and a quarter also add NQR.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub lanes: u32,
    /// Your lanes (CSV) with columns sensors, cycle_s and closed_s.
    #[arg(long, value_name = "CSV", conflicts_with = "lanes")]
    pub lane_file: Option<PathBuf>,
    /// Every pass takes its lane's mean time, no lane fails, and every truck comes.
    #[arg(long, conflicts_with_all = ["breakdown", "absent"])]
    pub steady: bool,
    /// One lane fails once for this long; by default each fails every 8 hours for 20 minutes, on average.
    #[arg(long, value_name = "MINUTES")]
    pub breakdown: Option<u16>,
    /// Share of call-ups to which no truck comes.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=50))]
    pub absent: u8,
    /// Number of runs, each with different random failures and passes; results are pooled.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    pub runs: u64,
    /// Random seed of the first run.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

/// `portcullis policy learn`.
#[derive(Debug, Clone, Args)]
pub struct PolicyLearnArgs {
    /// Train on a scenario with known statistics (TOML); see cluster-config/worlds.
    #[arg(long, value_name = "FILE", required_unless_present_any = ["outcomes", "lanes"])]
    pub world: Option<PathBuf>,
    /// Train on inspection outcomes (JSON Lines); see docs/reference/training-data.md.
    #[arg(long, value_name = "FILE", conflicts_with = "world")]
    pub outcomes: Option<PathBuf>,
    /// Train on simulated lanes with every detector.
    #[arg(long, conflicts_with_all = ["world", "outcomes"])]
    pub lanes: bool,
    /// Base policy (TOML) for the parts that are not trained: findings, ages, passes, required evidence, and threats
    /// with too few outcomes. By default the initial policy.
    #[arg(long, value_name = "FILE")]
    pub base: Option<PathBuf>,
    /// Manifest model for a threat family, with --lanes. Repeatable.
    #[arg(long = "model", value_name = "FAMILY=FILE", requires = "lanes", value_parser = risk::parse_family_and_file)]
    #[arg(conflicts_with_all = ["world", "outcomes"])]
    pub models: Vec<(ThreatFamily, PathBuf)>,
    /// X-ray image model, with --lanes. `commission` trains one on a port's own scans, with its policy.
    #[arg(long, value_name = "FILE")]
    pub image_model: Option<PathBuf>,
    /// Cargo in X-ray images, with --lanes [default: realistic].
    #[arg(long, value_enum, conflicts_with_all = ["world", "outcomes"])]
    pub cargo: Option<Cargo>,
    /// Number of containers [default: 200000 with --world, 4000 with --lanes].
    #[arg(long, conflicts_with = "outcomes", value_parser = clap::value_parser!(u64).range(1..))]
    pub containers: Option<u64>,
    /// Name of the policy; by default that of the scenario or file.
    #[arg(long)]
    pub name: Option<String>,
    /// Share of compliant containers that may be reviewed, in percent.
    #[arg(long, value_name = "PERCENT", default_value_t = 10.0)]
    pub review: f64,
    /// Share of compliant containers that may be examined, in percent.
    #[arg(long, value_name = "PERCENT", default_value_t = 2.0)]
    pub exam: f64,
    /// Share of all containers that may be rescanned before referral to an officer, in percent; 0 disables rescans.
    /// With --lanes.
    #[arg(long, value_name = "PERCENT", default_value_t = 20.0)]
    pub second_looks: f64,
    /// File to write the policy to; standard output by default.
    #[arg(long, value_name = "FILE")]
    pub to: Option<PathBuf>,
    /// Random seed. Use a different one for `evaluate`, or the policy is tested on its training data.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

pub(crate) fn evaluate(output: &mut Output, command: &EvaluateCommand) -> Result<Exit, Failure> {
    match command {
        EvaluateCommand::Recorded(args) => recorded::evaluate(output, args),
        EvaluateCommand::Fusion(args) => evaluate::fusion(output, args),
        EvaluateCommand::Lanes(args) => evaluate::lanes(output, args),
        EvaluateCommand::Risk(args) => evaluate::risk(output, args),
        EvaluateCommand::Selection(args) => selection::evaluate(output, args),
        EvaluateCommand::Radiation(args) => evaluate::radiation(output, args),
        EvaluateCommand::Schedule(args) => schedule::evaluate(output, args),
        EvaluateCommand::Forecast(args) => forecast::evaluate(output, args),
        EvaluateCommand::Reports(args) => reports::evaluate(output, args),
        EvaluateCommand::Sensors(args) => sensors::evaluate(output, args),
        EvaluateCommand::Nqr(args) => nqr::evaluate(output, args),
        EvaluateCommand::Names(args) => crate::cli::officers::watchlist::evaluate(output, args),
    }
}
