//! `portcullis risk train`, `train-images` and `train-exports`: train manifest and image models. Also loads model
//! files.

use std::path::{Path, PathBuf};
use std::time::Instant;

use clap::{ArgGroup, Args, ValueEnum};
use portcullis_detectors::radiography::{ImageModel, ImageScoring};
use portcullis_detectors::risk::SIMULATED_CURRENCY;
use portcullis_detectors::{LearnedModel, LearnedModels};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::model::MODEL_BYTES_MAX;
use portcullis_domain::policy::{ManifestModel, Policy};
use portcullis_learning::lanes::SampleSpec;
use portcullis_learning::risk::{Record, TrainError, TrainOptions, TrainingSet, read_records, train_weighted};
use portcullis_proto::v1;
use portcullis_simulator::CargoModel;
use portcullis_wire::policy::decode_policy;
use serde_json::json;

use super::display::Progress;
use crate::cli::GlobalOptions;
use crate::cli::files;
use crate::cli::officers::examination::outcomes;
use crate::cli::officers::search::Period;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// `portcullis risk train`.
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("source").required(true).args(["train", "simulated", "from_cluster"]))]
pub struct RiskTrainArgs {
    /// Declarations to train on, with outcomes, in time order (CSV or xlsx).
    #[arg(long, value_name = "CSV")]
    pub train: Option<PathBuf>,
    /// Train on the cluster's manifests and examination records, weighted by the inverse probability of examination.
    #[arg(long, conflicts_with = "containers")]
    pub from_cluster: bool,
    /// The period, with --from-cluster.
    #[command(flatten)]
    pub period: Period,
    /// Count only finds of this threat family, with --from-cluster; by default any find counts.
    #[arg(long, value_name = "FAMILY", value_parser = parse_family, conflicts_with_all = ["train", "simulated"])]
    pub family: Option<ThreatFamily>,
    /// Currency of the prices in --train, or to convert the cluster's prices to (ISO 4217); by default the base currency of the
    /// policy's exchange rates.
    #[arg(long, value_name = "CODE", conflicts_with = "simulated", value_parser = parse_currency)]
    pub currency: Option<String>,
    /// Train on declarations of a simulated port instead, for threats of this family.
    #[arg(long, value_name = "FAMILY", value_parser = parse_family)]
    pub simulated: Option<ThreatFamily>,
    /// Number of simulated containers, with --simulated.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub containers: u32,
    /// Fields of a declaration that the model may use.
    #[arg(long, value_enum, default_value_t)]
    pub fields: Fields,
    /// File to write the model to.
    #[arg(long, value_name = "FILE")]
    pub to: PathBuf,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
}

/// `portcullis risk train-images`.
#[derive(Debug, Clone, Args)]
pub struct ImagesTrainArgs {
    /// Number of simulated containers. Each takes a fraction of a second of CPU time.
    #[arg(long, default_value_t = 12_000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub containers: u32,
    /// File to write the model to.
    #[arg(long, value_name = "FILE")]
    pub to: PathBuf,
    /// Random seed. Keep it different from that of `policy learn` and `evaluate`.
    #[arg(long, default_value_t = 11)]
    pub seed: u64,
    /// Percentage of the containers that carry block cargo instead of realistic cargo.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100))]
    pub blocks: u8,
}

/// `portcullis risk train-exports`.
#[derive(Debug, Clone, Args)]
pub struct ExportsTrainArgs {
    /// Model from `risk train-images` to extend. It is still used to score raw images.
    #[arg(long, value_name = "FILE")]
    base: PathBuf,
    /// Number of simulated scans. Each takes about half a second of CPU time and 150 KB of memory.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(10..=20_000))]
    scans: u32,
    /// File to write the model to.
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
    /// Random seed.
    #[arg(long, default_value_t = 21)]
    seed: u64,
}

/// Fields of a declaration that a model may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Fields {
    /// All fields: for ranking declarations outside the cluster.
    #[default]
    All,
    /// Goods code, countries, mass and price: for scoring manifests in the cluster.
    Manifest,
}

pub(super) fn parse_family(name: &str) -> Result<ThreatFamily, String> {
    let found = ThreatFamily::ALL.into_iter().find(|family| family.as_str() == name);
    found.ok_or_else(|| {
        let known = ThreatFamily::ALL.map(ThreatFamily::as_str).join(", ");
        format!("{name:?} is not a threat family: {known}")
    })
}

/// Parses an ISO 4217 currency code and converts it to upper case.
fn parse_currency(code: &str) -> Result<String, String> {
    match code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        true => Ok(code.to_ascii_uppercase()),
        false => Err(format!("{code:?} is not an ISO 4217 code, such as EUR")),
    }
}

/// Parses `FAMILY=FILE`.
pub(super) fn parse_family_and_file(text: &str) -> Result<(ThreatFamily, PathBuf), String> {
    let (name, file) = text
        .split_once('=')
        .ok_or_else(|| format!("{text:?} is not FAMILY=FILE, such as narcotics=seizures.model"))?;
    Ok((parse_family(name)?, PathBuf::from(file)))
}

/// Reads declarations with outcomes.
pub(super) fn load_declarations(file: &Path) -> Result<Vec<Record>, Failure> {
    read_records(file).map_err(|error| Failure::new(Exit::Error, error.to_string()))
}

/// Reads a model from its file.
pub(crate) fn read_model(file: &Path) -> Result<LearnedModel, Failure> {
    LearnedModel::read(&files::read(file)?).map_err(|error| files::failure(file, error.to_string()))
}

/// Loads the given manifest and image models, and replaces the model references in `policy` with their digests.
pub(super) fn load_models_into_policy(
    policy: &mut Policy,
    manifest_model_files: &[(ThreatFamily, PathBuf)],
    image_model_file: Option<&Path>,
) -> Result<LearnedModels, Failure> {
    let mut models = LearnedModels::none();
    models.manifests = models.manifests.with_rates(policy.exchange_rates.clone());
    policy.manifest_models = Vec::new();
    for (family, file) in manifest_model_files {
        let LearnedModel::Manifest(loaded) = read_model(file)? else {
            return Err(files::failure(
                file,
                "this is an image model, not a manifest model; pass it with --image-model",
            ));
        };
        policy.manifest_models.retain(|entry| entry.family != *family);
        policy.manifest_models.push(ManifestModel {
            family: *family,
            model: loaded.digest(),
        });
        models.manifests = models.manifests.with_model(*family, Some(loaded));
    }
    policy.image_model = None;
    if let Some(file) = image_model_file {
        let LearnedModel::Image(loaded) = read_model(file)? else {
            return Err(files::failure(
                file,
                "this is a manifest model, not an image model; pass it with --model",
            ));
        };
        policy.image_model = Some(loaded.digest());
        models.images = ImageScoring::Learned(loaded);
    }
    Ok(models)
}

/// Trains an X-ray image model and writes it to `--to`.
pub(crate) fn train_images(output: &mut Output, args: &ImagesTrainArgs) -> Result<Exit, Failure> {
    let to_failure = |error: String| Failure::new(Exit::Error, error);
    let block_cargo_count =
        u32::try_from(u64::from(args.containers) * u64::from(args.blocks) / 100).unwrap_or(args.containers);
    // Block cargo is a simplified load of flat rectangles. Give it a different seed, so that no container appears
    // twice.
    let scenarios = [
        SampleSpec::new(args.containers - block_cargo_count, args.seed).with_cargo(CargoModel::Realistic),
        SampleSpec::new(block_cargo_count, !args.seed).with_cargo(CargoModel::Blocks),
    ];
    let mut images = Vec::new();
    for scenario in scenarios {
        let progress = Progress::new("Scanning");
        let scanned = portcullis_learning::lanes::images(scenario, &|done, total| progress.update(done, total));
        images.extend(scanned.map_err(|error| to_failure(error.to_string()))?);
    }
    let progress = Progress::new("Training");
    let model = portcullis_learning::images::train(&images, args.seed, &|done, total| progress.update(done, total))
        .map_err(|error| to_failure(error.to_string()))?;
    drop(progress);
    let bytes = to_bytes(&model);
    files::write(&args.to, &bytes)?;
    let (to, digest) = (&args.to, model.digest().to_string());
    let concealment_methods: Vec<&str> = model
        .parts()
        .side
        .ways
        .iter()
        .map(|detector| detector.name.as_str())
        .collect();
    output.print_document(
        || json!({ "model": to, "digest": digest, "bytes": bytes.len(), "images": images.len(), "finds": concealment_methods }),
        |layout| {
            let facts = layout.key_values(&[
                ("model", to.display().to_string()),
                ("digest", digest.clone()),
                ("size", format!("{} bytes", bytes.len())),
                ("images", images.len().to_string()),
            ]);
            [facts, layout.section("What it looks for", |_| concealment_methods.join("\n"))].concat()
        },
    )?;
    Ok(Exit::Ok)
}

/// Extends an image model to score 8-bit X-ray images exported by scanners, writes the model to `--to`, and returns it.
pub(crate) fn train_exports(args: &ExportsTrainArgs) -> Result<ImageModel, Failure> {
    let invalid_base = |reason: &str| {
        Failure::usage(
            "--base",
            format!("{} cannot be extended: {reason}", args.base.display()),
        )
        .with_hint("specify a model from portcullis risk train-images")
    };
    let base = match read_model(&args.base)? {
        LearnedModel::Image(base) if base.site_parts().is_none() => base,
        LearnedModel::Image(_) => return Err(invalid_base("it is a site model")),
        LearnedModel::Manifest(_) => return Err(invalid_base("it rates manifests")),
    };
    let progress = Progress::new("Scanning");
    let export_model =
        portcullis_learning::exports::train(args.scans, args.seed, &|done, total| progress.update(done, total))
            .map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    drop(progress);
    let model = ImageModel::clone(&base)
        .with_export_model(&export_model)
        .map_err(|reason| invalid_base(&reason))?;
    files::write(&args.to, to_bytes(&model))?;
    Ok(model)
}

/// Builds a training set from the cluster's examined containers, converting prices at the active policy's exchange
/// rates.
async fn fetch_training_set(cluster: &Cluster, args: &RiskTrainArgs) -> Result<TrainingSet, Failure> {
    let active = cluster.call(&v1::GetPolicyRequest::default()).await?.policy;
    let policy = decode_policy(active.unwrap_or_default()).map_err(|invalid| {
        let message = format!(
            "this version of portcullis cannot read the active policy: {}",
            invalid.reason
        );
        Failure::new(Exit::Error, message).with_field(invalid.field)
    })?;
    let mut examined = Vec::new();
    outcomes::for_each(cluster, args.period, |outcome| {
        examined.push(outcomes::to_training_example(outcome));
        Ok(())
    })
    .await?;
    let set = TrainingSet::from_examined(
        &examined,
        args.family,
        args.currency.as_deref(),
        policy.exchange_rates.as_ref(),
    );
    if set.prices_left_out > 0 {
        let count = set.prices_left_out;
        print_stderr(format!(
            "{count} prices are left out: the active policy has no exchange rate for them."
        ));
    }
    Ok(set)
}

async fn training_set(global: &GlobalOptions, args: &RiskTrainArgs) -> Result<TrainingSet, Failure> {
    if args.from_cluster {
        return fetch_training_set(&global.cluster()?, args).await;
    }
    if args.period.since.or(args.period.until).is_some() {
        let option = if args.period.since.is_some() {
            "--since"
        } else {
            "--until"
        };
        return Err(Failure::usage(option, "a period applies only to --from-cluster").with_hint("remove the option"));
    }
    let (records, currency) = match (&args.train, args.simulated) {
        (Some(file), _) => (load_declarations(file)?, args.currency.clone()),
        (None, family) => {
            let family = family.unwrap_or(ThreatFamily::Undeclared);
            let records = portcullis_learning::lanes::declarations(family, args.containers, args.seed)
                .map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
            (records, Some(SIMULATED_CURRENCY.to_owned()))
        }
    };
    Ok(TrainingSet {
        probabilities: vec![1.0; records.len()],
        records,
        currency,
        prices_left_out: 0,
    })
}

fn training_failure(error: &TrainError, args: &RiskTrainArgs, declarations: &[Record]) -> Failure {
    match (&args.train, error) {
        (Some(file), _) => files::failure(file, error.to_string()),
        (None, TrainError::TooFew { .. }) if args.from_cluster => {
            let finds = declarations.iter().filter(|record| record.fraud).count();
            let message = format!(
                "too few outcomes to train on. Examined goods items in this period: {}, with a find: {finds}. The earlier three \
                 quarters and the latest quarter each need 100 items, among them 10 with a find and 10 without",
                declarations.len()
            );
            Failure::new(Exit::Error, message)
                .with_field("--from-cluster")
                .with_hint("choose a longer period, or record more examinations: portcullis inspection examine")
        }
        (None, _) => Failure::new(Exit::Error, error.to_string()),
    }
}

/// Trains a manifest model and writes it to `--to`.
pub(crate) async fn train(global: &GlobalOptions, output: &mut Output, args: &RiskTrainArgs) -> Result<Exit, Failure> {
    let set = training_set(global, args).await?;
    let mut declarations = set.records;
    if args.fields == Fields::Manifest {
        for record in &mut declarations {
            record.item = record.item.manifest_fields_only();
        }
    }
    let options = TrainOptions {
        seed: args.seed,
        ..TrainOptions::default()
    };
    let started = Instant::now();
    let progress = Progress::new("Training");
    let model = train_weighted(&declarations, &set.probabilities, &options, &|done, total| {
        progress.update(done, total)
    })
    .map_err(|error| training_failure(&error, args, &declarations))?;
    drop(progress);
    let currency = set.currency.as_deref();
    if currency.is_none() && args.fields == Fields::Manifest {
        print_stderr(
            "Without --currency, prices are weighed only under a policy with exchange rates, as in its base currency.",
        );
    }
    let model = match currency {
        Some(code) => model
            .with_currency(code)
            .map_err(|error| Failure::usage("--currency", error.to_string()))?,
        None => model,
    };
    let training_secs = started.elapsed().as_secs_f64();
    let to = &args.to;
    let bytes = to_bytes(&model);
    files::write(to, &bytes)?;
    let (digest, trees, features) = (
        model.digest().to_string(),
        model.parts().trees.len(),
        model.feature_names().len(),
    );
    let within_size_limit = bytes.len() <= MODEL_BYTES_MAX;
    output.print_document(
        || {
            json!({
                "model": to, "digest": digest, "bytes": bytes.len(), "rows": declarations.len(), "trees": trees,
                "features": features, "fit_s": training_secs, "fits_the_log": within_size_limit, "currency": currency,
            })
        },
        |layout| {
            let too_large = format!(", more than the {MODEL_BYTES_MAX} that a cluster accepts");
            layout.key_values(&[
                ("model", to.display().to_string()),
                ("digest", digest.clone()),
                (
                    "size",
                    format!(
                        "{} bytes{}",
                        bytes.len(),
                        if within_size_limit { "" } else { &too_large }
                    ),
                ),
                ("declarations", declarations.len().to_string()),
                ("currency", currency.unwrap_or("not stated").to_owned()),
                ("trees", trees.to_string()),
                ("features", features.to_string()),
                ("training time", format!("{training_secs:.1} s")),
            ])
        },
    )?;
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_family_and_file() {
        let parsed = parse_family_and_file("narcotics=a=b.model").unwrap();
        assert_eq!(parsed, (ThreatFamily::Narcotics, PathBuf::from("a=b.model")));
        assert!(
            parse_family_and_file("narcotics")
                .unwrap_err()
                .contains("not FAMILY=FILE")
        );
        assert!(
            parse_family_and_file("drugs=x")
                .unwrap_err()
                .contains("narcotics, explosives")
        );
    }

    #[test]
    fn a_currency_is_three_letters() {
        assert_eq!(parse_currency("krw").as_deref(), Ok("KRW"));
        assert!(parse_currency("euro").unwrap_err().contains("ISO 4217"));
    }
}
