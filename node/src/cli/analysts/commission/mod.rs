//! `portcullis commission` trains a policy and its models on a site's recordings. `portcullis sample-site` generates
//! simulated recordings.

mod chart;
mod comparison;
mod ground_truth;
mod output_dir;
mod page;
pub(crate) mod progress;
pub(crate) mod stored;
mod text;

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use portcullis_detectors::LearnedModel;
use portcullis_detectors::algorithm::{self, Model, Scorer};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::Policy;
use portcullis_learning::commission::{
    self, BasePolicy, CommissionError, FolderSource, Options, Source, percent, sample,
};
use portcullis_proto::v1;
use portcullis_wire::policy::decode_policy;
use serde_json::json;

use super::learning::{ModelStore, Sensors, read_policy, shipped_policy};
use crate::cli::GlobalOptions;
use crate::cli::common::model_server::ModelServerArgs;
use crate::cli::files;
use crate::cli::officers::search::Period;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};
use crate::time;
use output_dir::OutputDir;
use progress::StepProgress;

/// Default number of containers to fetch from a cluster.
pub(crate) const DEFAULT_CONTAINER_LIMIT: u32 = 2_000;
/// Maximum number of files or causes listed in an error message.
const MAX_LISTED: usize = 10;

/// `portcullis commission`.
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("input").args(["from", "from_cluster"]).required(true))]
pub struct CommissionArgs {
    /// Directory of X-ray images, portal records (N42.42) and declarations, with an optional labels.csv. With labels, only
    /// the listed files are used; without, all are presumed compliant.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["since", "until", "limit"])]
    pub from: Option<PathBuf>,
    /// Use the cluster's stored readings, with examination results as real finds, and analysts' verdicts and marks.
    #[arg(long)]
    pub from_cluster: bool,
    /// The period, with --from-cluster.
    #[command(flatten)]
    pub period: Period,
    /// Number of containers to take from the cluster, newest first [default: 2000].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub limit: Option<u32>,
    /// Directory for policy.toml, models, report.html and report.json; it must be new or empty.
    #[arg(long, value_name = "DIR")]
    pub to: PathBuf,
    /// Replace an earlier result in that directory.
    #[arg(long)]
    pub replace: bool,
    /// Share of compliant containers that may be held for review or exam, in percent.
    #[arg(long, value_name = "PERCENT", default_value = "10", value_parser = parse_hold_rate)]
    pub hold_rate: f64,
    /// Base policy (TOML) for settings that are not trained. Defaults to the active policy with --from-cluster, and
    /// otherwise to the shipped all-detectors policy, reduced to the sensors in the data. Radiation evidence stays
    /// required even if the data has none.
    #[arg(long, value_name = "FILE")]
    pub base: Option<PathBuf>,
    /// Do not require an X-ray image, so the policy holds no container for lack of a usable one. A cluster still waits
    /// for a due scanner, and needs two people for an opaque load. An external algorithm in the base policy stays required.
    #[arg(long, conflicts_with = "algorithm")]
    pub release_unseen: bool,
    /// External algorithm for X-ray images, to calibrate and add to the policy.
    #[arg(long, value_name = "NAME:VERSION", requires = "model_server")]
    pub algorithm: Option<Model>,
    /// Model server for external algorithms.
    #[command(flatten)]
    pub server: ModelServerArgs,
    /// Name of the policy.
    #[arg(long, default_value = "commissioned")]
    pub name: String,
    /// Use fewer training examples and tests, for a quick trial.
    #[arg(long)]
    pub quick: bool,
    /// Random seed. The same files and seed give the same policy.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

/// `portcullis sample-site`.
#[derive(Debug, Clone, Args)]
pub struct SampleSiteArgs {
    /// Directory to write to; it must be new or empty.
    #[arg(long, value_name = "DIR")]
    pub to: PathBuf,
    /// Number of containers.
    #[arg(long, value_name = "N", default_value_t = 40)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(sample::CONTAINERS_MAX)))]
    pub containers: u32,
    /// Random seed. A different seed generates different containers for the same site.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

/// Parses a percentage into a fraction.
fn parse_hold_rate(text: &str) -> Result<f64, &'static str> {
    match text.trim_end_matches('%').trim().replace(',', ".").parse::<f64>() {
        Ok(percent) if (0.01..=50.0).contains(&percent) => Ok(percent / 100.0),
        _ => Err("expected a percentage from 0.01 to 50, such as 10"),
    }
}

pub(crate) async fn run(global: &GlobalOptions, output: &mut Output, args: &CommissionArgs) -> Result<Exit, Failure> {
    let output_dir = OutputDir::new_checked(&args.to, args.replace)?;
    let cluster = args.from_cluster.then(|| global.cluster()).transpose()?;
    let (base, model_store) = match (&args.base, &cluster) {
        (Some(file), _) => (BasePolicy::Own(read_policy(file)?), ModelStore::load(&[], Some(file))?),
        (None, Some(cluster)) => {
            let active = active_policy(cluster).await?;
            let model_store = ModelStore::from_cluster(cluster, &active).await?;
            (BasePolicy::Own(active), model_store)
        }
        (None, None) => (
            BasePolicy::BuiltIn(shipped_policy(Sensors::All)?),
            ModelStore::load(&[], None)?,
        ),
    };
    let (BasePolicy::BuiltIn(policy) | BasePolicy::Own(policy)) = &base;
    let models = model_store.resolve(policy).map_err(|failure| {
        Failure::usage("--base", failure.what).with_hint("put the model beside the policy file: portcullis risk export")
    })?;
    let server = args
        .server
        .connect_for_models(&side_view_algorithms(policy, args.algorithm.as_ref()))?;
    let options = Options {
        name: args.name.clone(),
        hold_rate: args.hold_rate,
        base,
        algorithm: args.algorithm.clone(),
        // Allows the release of containers that have no usable X-ray image.
        release_unseen: args.release_unseen,
        quick: args.quick,
        seed: args.seed,
        now: Timestamp(time::now()),
    };

    let progress = StepProgress::new();
    let source: Box<dyn Source> = match (&args.from, &cluster) {
        (None, Some(cluster)) => {
            let limit = args.limit.unwrap_or(DEFAULT_CONTAINER_LIMIT) as usize;
            Box::new(stored::fetch(cluster, args.period, limit, output_dir.scratch_file()?, &progress).await?)
        }
        (from, _) => Box::new(open_source(from.as_deref().unwrap_or(Path::new(".")))?),
    };
    let scorer = server.as_ref().map(|server| server as &dyn Scorer);
    let result = commission::commission(&*source, &options, &models, scorer, &|step, done, total| {
        progress.update(step, done, total)
    });
    drop(progress);
    let result = result.map_err(to_failure)?;

    let trained = result.image_model.map(LearnedModel::Image);
    let find_model = |digest: &_| {
        trained
            .clone()
            .filter(|model| model.digest() == *digest)
            .or_else(|| model_store.find(digest))
    };
    let json = serde_json::to_value(&result.report).map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    output_dir.write(&result.policy, &find_model, &json, &page::render_html(&result.report))?;
    output.print_document(|| json, |layout| text::render_summary(&result.report, &args.to, layout))?;
    if let count @ 1.. = result.report.data.unreadable.len() {
        print_stderr(format!(
            "{count} files could not be read and are excluded from all rates; the report lists them."
        ));
    }
    Ok(Exit::Ok)
}

/// Returns the external algorithms that score side views: those in the `base` policy, plus `added`. If `base` has an
/// algorithm with the same name, `added` replaces it.
fn side_view_algorithms(base: &Policy, added: Option<&Model>) -> Vec<Model> {
    let base_algorithms = algorithm::configured_in(base).filter(|item| item.input == Modality::Radiography);
    let retained = base_algorithms
        .map(|item| item.model)
        .filter(|item| added.is_none_or(|added| added.name != item.name));
    retained.chain(added.cloned()).collect()
}

pub(crate) fn open_source(directory: &Path) -> Result<FolderSource, Failure> {
    FolderSource::open(directory).map_err(|error| {
        files::failure(directory, error.to_string())
            .with_hint("docs/reference/training-data.md describes the directory and labels.csv")
    })
}

async fn active_policy(cluster: &Cluster) -> Result<Policy, Failure> {
    let request = v1::GetPolicyRequest {
        consistency: v1::Consistency::Quorum.into(),
        ..Default::default()
    };
    let active = cluster.call(&request).await?.policy.unwrap_or_default();
    // The `differences` section sets the responses to conflicting reports. Like the `selection` section, it is withheld
    // from callers without a customs role.
    if active.differences_redacted() || active.selection.as_ref().is_some_and(|section| section.redacted) {
        let message = "the selection section of the active policy needs a customs role, such as analyst";
        return Err(Failure::new(Exit::Denied, message));
    }
    decode_policy(active).map_err(|invalid| {
        let message = format!(
            "this version of portcullis cannot read the active policy: {}",
            invalid.reason
        );
        Failure::new(Exit::Error, message).with_field(invalid.field)
    })
}

fn to_failure(error: CommissionError) -> Failure {
    let failure = Failure::new(Exit::Error, format!("{error}; nothing was written"));
    match error {
        CommissionError::TooLittle(data) => {
            let unreadable = data
                .unreadable
                .iter()
                .map(|entry| format!("{}: {}", entry.file, entry.error));
            let copies = data
                .duplicates
                .iter()
                .map(|entry| format!("{} is a copy of {}", entry.file, entry.of));
            let near_duplicates = data
                .look_alike
                .iter()
                .map(|entry| format!("{} looks the same as {}", entry.file, entry.of));
            let unused = data
                .unused
                .iter()
                .map(|file| format!("{file} has no row in the labels, or no readings"));
            let listed = unreadable
                .chain(copies)
                .chain(near_duplicates)
                .chain(unused)
                .take(MAX_LISTED);
            listed.fold(
                failure.with_hint("supply 30 or more scans of different shipments; give lists a bill of lading column"),
                Failure::with_hint,
            )
        }
        CommissionError::RateTooFine { scans, .. } => {
            // The requested rate would hold less than one of the compliant scans. Suggest the rate that holds one,
            // rounded up to a multiple of 0.1 %.
            let min_percent = (1_000.0 / scans as f64).ceil() / 10.0;
            failure
                .with_field("--hold-rate")
                .with_hint(format!("add scans, or ask for at least --hold-rate {min_percent}"))
        }
        CommissionError::RateMissed {
            requested,
            reached,
            causes,
        } => {
            let reached_rate = reached.share.value;
            let has_xray_holds = causes.iter().any(|cause| cause.reason.contains("X-ray"));
            let listed = causes.iter().take(MAX_LISTED);
            let listed =
                listed.map(|cause| format!("{} held for: {}, such as {}", cause.count, cause.reason, cause.example));
            let advice = match reached_rate > requested {
                true => {
                    "label containers that are not compliant, or correct their declarations; thresholds never release these holds"
                }
                false => "fewer compliant containers have any evidence against them",
            };
            let accept_hint = format!(
                "to accept this rate: --hold-rate {}",
                percent(reached_rate).trim_end_matches(" %")
            );
            let accept_hint_if_valid = (0.0001..=0.5).contains(&reached_rate).then_some(accept_hint);
            let release_hint = has_xray_holds.then(|| {
                "to release containers without a usable image, even if the scanner fails: --release-unseen".to_owned()
            });
            let lines = listed
                .chain([advice.to_owned()])
                .chain(release_hint)
                .chain(accept_hint_if_valid);
            lines.fold(failure.with_field("--hold-rate"), Failure::with_hint)
        }
        CommissionError::Algorithm(_) => failure
            .with_field("--model-server")
            .with_hint("check the server's log, or raise --model-server-timeout"),
        CommissionError::Training(_) => {
            failure.with_hint("check that the scans are side views: portcullis screen --image FILE")
        }
        CommissionError::Changed(_) => failure.with_hint("retry when the files are no longer being modified"),
        CommissionError::Policy(_) => failure.with_hint("check --name, --algorithm and --base"),
    }
}

pub(crate) fn sample_site(output: &mut Output, args: &SampleSiteArgs) -> Result<Exit, Failure> {
    let write_failure =
        |error: std::io::Error| files::failure(&args.to, format!("cannot write the directory: {error}"));
    std::fs::create_dir_all(&args.to).map_err(write_failure)?;
    if std::fs::read_dir(&args.to).map_err(write_failure)?.next().is_some() {
        return Err(files::failure(&args.to, "the directory is not empty").with_hint("choose a new one"));
    }
    let progress = StepProgress::new();
    sample::write(&args.to, args.containers, args.seed, &|done, total| {
        progress.update("Scanning", done, total)
    })
    .map_err(write_failure)?;
    drop(progress);
    output.print_document(
        || json!({ "directory": args.to, "containers": args.containers }),
        |_| {
            format!(
                "Wrote the scans, portal records and declarations of {} simulated containers to {}",
                args.containers,
                args.to.display()
            )
        },
    )?;
    Ok(Exit::Ok)
}
