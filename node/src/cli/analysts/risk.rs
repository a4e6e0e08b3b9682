//! `portcullis risk`: trains and manages the models that score manifests and X-ray images.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use portcullis_detectors::LearnedModel;
use portcullis_detectors::radiography::ImageModel;
use portcullis_detectors::risk::RiskModel;
use portcullis_domain::codec::to_bytes;
use portcullis_proto::v1;
use serde_json::json;

use super::learning::{self, ExportsTrainArgs, ImagesTrainArgs, RiskTrainArgs, read_model};
use crate::cli::GlobalOptions;
use crate::cli::common::digest::DigestPrefix;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::common::words;
use crate::cli::files;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, short_digest};
use crate::output::Output;

/// The command that lists the models of the cluster.
const LIST_COMMAND: &str = "portcullis risk ls";

/// Subcommands of `portcullis risk`.
#[derive(Debug, Clone, Subcommand)]
pub enum RiskCommand {
    /// Train a model on declarations whose outcome is known, from a file or from the cluster.
    #[command(after_help = "\
Examples:
  portcullis risk train --from-cluster --since 2026-01-01 --family narcotics --to narcotics.model
  portcullis risk train --train declarations.csv --fields manifest --to fraud.model")]
    Train(RiskTrainArgs),
    /// Train an X-ray image model on images from simulated lanes.
    #[command(after_help = "\
Example:
  portcullis risk train-images --to images.model")]
    TrainImages(ImagesTrainArgs),
    /// Add a detector for 8-bit X-ray exports to an image model, using simulated exports.
    #[command(after_help = "\
Example:
  portcullis risk train-exports --base images.model --to images-with-exports.model")]
    TrainExports(ExportsTrainArgs),
    /// Show a model's training data and features.
    Show {
        /// Model file.
        #[arg(value_name = "FILE")]
        model: PathBuf,
    },
    /// Add a model to the cluster, so that a policy can use it.
    Add {
        /// Model file.
        #[arg(value_name = "FILE")]
        model: PathBuf,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the models of the cluster.
    Ls,
    /// Write a model of the cluster to a file.
    Export {
        /// Digest of the model (8 digits are enough).
        digest: String,
        /// File to write.
        #[arg(long, value_name = "FILE")]
        to: PathBuf,
    },
}

pub(crate) async fn run(global: &GlobalOptions, output: &mut Output, command: &RiskCommand) -> Result<Exit, Failure> {
    match command {
        RiskCommand::Train(args) => learning::train_risk(global, output, args).await,
        RiskCommand::TrainImages(args) => learning::train_images(output, args),
        RiskCommand::TrainExports(args) => show_image_model(output, &learning::train_exports(args)?),
        RiskCommand::Show { model } => match read_model(model)? {
            LearnedModel::Manifest(model) => show_manifest_model(output, &model),
            LearnedModel::Image(model) => show_image_model(output, &model),
        },
        RiskCommand::Add { model, options } => add(&global.cluster()?, output, model, options).await,
        RiskCommand::Ls => ls(&global.cluster()?, output).await,
        RiskCommand::Export { digest, to } => export(&global.cluster()?, output, digest, to).await,
    }
}

fn show_manifest_model(output: &mut Output, model: &RiskModel) -> Result<Exit, Failure> {
    let parts = model.parts();
    let digest = model.digest().to_string();
    let category_value_count: usize = parts.categories.iter().map(|table| table.categories.len()).sum();
    let used_features: Vec<&str> = (0..parts.features.len())
        .filter(|index| uses_feature(model, *index))
        .filter_map(|index| model.feature_names().get(index).map(String::as_str))
        .collect();
    output.print_document(
        || {
            json!({
                "digest": digest, "name": parts.name, "prior_milli_decibans": parts.prior,
                "bias_milli_decibans": parts.bias, "trees": parts.trees.len(), "values": category_value_count,
                "bytes": to_bytes(model).len(), "features": used_features,
            })
        },
        |layout| {
            let facts = layout.key_values(&[
                ("digest", digest.clone()),
                ("trained on", parts.name.clone()),
                ("prior odds", format!("{:.3} points", f64::from(parts.prior) / 1000.0)),
                ("trees", parts.trees.len().to_string()),
                ("known values", category_value_count.to_string()),
                ("size", format!("{} bytes", to_bytes(model).len())),
            ]);
            let used_features = layout.section("Fields that it uses", |_| used_features.join("\n"));
            format!("{facts}\n{used_features}")
        },
    )?;
    Ok(Exit::Ok)
}

fn show_image_model(output: &mut Output, model: &ImageModel) -> Result<Exit, Failure> {
    let (parts, name) = (model.parts(), model.training_description());
    let digest = model.digest().to_string();
    // The model has parameters for each X-ray view (`side` and `above`). For each view, `ways` has one detector per
    // concealment method, and `customary` describes the typical appearance of goods.
    let mut targets: Vec<&str> = parts.side.ways.iter().map(|detector| detector.name.as_str()).collect();
    let headings = model.hs_headings();
    targets.extend(model.site_parts().map(|_| "objects added to the load"));
    targets.extend(
        model
            .export_model()
            .map(|_| "objects added to the load, in 8-bit exports"),
    );
    targets.extend(headings.first().map(|_| "goods that do not look like their HS heading"));
    let classifier_model = model.export_model().unwrap_or(model);
    let trees: usize = parts
        .side
        .ways
        .iter()
        .chain(&parts.above.ways)
        .map(|detector| detector.trees.len())
        .chain(classifier_model.site_parts().map(|site| site.classifier.trees.len()))
        .sum();
    let (bytes, chapters) = (to_bytes(model).len(), parts.side.customary.chapters.len());
    let goods_coverage = match model.site_parts() {
        Some(_) => format!("{} headings of the Harmonised System", headings.len()),
        None => format!("{chapters} chapters of the Harmonised System"),
    };
    output.print_document(
        || {
            json!({
                "digest": digest, "name": name, "trees": trees, "chapters": chapters, "bytes": bytes, "finds": targets,
 "headings": headings.iter().map(|heading| format!("{heading:04}")).collect::<Vec<_>>(),
            })
        },
        |layout| {
            let facts = layout.key_values(&[
                ("digest", digest.clone()),
                ("trained on", name.clone()),
                ("trees", trees.to_string()),
                ("kinds of goods", goods_coverage.clone()),
                ("size", format!("{bytes} bytes")),
            ]);
            let targets = layout.section("What it looks for", |_| targets.join("\n"));
            format!("{facts}\n{targets}")
        },
    )?;
    Ok(Exit::Ok)
}

/// Returns whether any tree splits on `feature`.
fn uses_feature(model: &RiskModel, feature: usize) -> bool {
    let nodes = model.parts().trees.iter().flat_map(|tree| &tree.nodes);
    let mut splits = nodes.filter_map(|node| node.split);
    splits.any(|split| usize::from(split.feature) == feature)
}

async fn add(cluster: &Cluster, output: &mut Output, file: &Path, options: &RequestOptions) -> Result<Exit, Failure> {
    let model = read_model(file)?;
    let context = build_context(options, None)?;
    let request = v1::AddModelRequest {
        context: to_proto_context(&context),
        model: model.bytes().into(),
    };
    let response = cluster.call(&request).await?;
    let digest = hex::encode(&response.sha256);
    // Print the full digest, because policy files require it.
    let policy_key = match model {
        LearnedModel::Manifest(_) => "under [manifest_models]",
        LearnedModel::Image(_) => "as image_model",
    };
    let message = format!("Added the model. To use it, name it {policy_key} in a policy: {digest}");
    print_receipt(
        output,
        response.applied,
        &context,
        json!({ "digest": digest }),
        &message,
    )
}

async fn fetch_models(cluster: &Cluster) -> Result<v1::ListModelsResponse, Failure> {
    let request = v1::ListModelsRequest {
        consistency: v1::Consistency::Quorum.into(),
    };
    cluster.call(&request).await
}

async fn ls(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("DIGEST"),
        Column::key("RATES"),
        Column::main("TRAINED ON").wrapping(),
        Column::extra("BYTES").numeric(),
    ];
    let response = fetch_models(cluster).await?;
    output.print_document(
        || to_json("ListModelsResponse", &response),
        |layout| {
            let rows = response.models.iter().map(|record| {
                let scored_families = &record.weighs;
                let families: Vec<String> = scored_families.iter().map(|family| words::family(*family)).collect();
                vec![
                    short_digest(&record.sha256),
                    families.join(", "),
                    record.name.clone(),
                    record.size.to_string(),
                ]
            });
            match response.models.is_empty() && !layout.is_csv() {
                true => "The cluster has no models.".to_owned(),
                false => layout.table(&COLUMNS, rows.collect()),
            }
        },
    )?;
    Ok(Exit::Ok)
}

async fn export(cluster: &Cluster, output: &mut Output, digest: &str, to: &Path) -> Result<Exit, Failure> {
    let digest = DigestPrefix::parse(digest, LIST_COMMAND)?;
    let sha256 = match digest.full_digest() {
        Some(full_digest) => full_digest,
        None => {
            let digests = fetch_models(cluster)
                .await?
                .models
                .into_iter()
                .map(|record| record.sha256);
            digest.resolve(digests, LIST_COMMAND)?
        }
    };
    let request = v1::GetModelRequest {
        sha256: sha256.clone(),
        consistency: v1::Consistency::Quorum.into(),
    };
    let response = cluster.call(&request).await?;
    let received = LearnedModel::read(&response.model).ok();
    if received.is_none_or(|model| model.digest().0.as_slice() != sha256) {
        let message = "the node returned a model that does not match this digest";
        return Err(Failure::new(Exit::VerificationFailed, message).with_field(digest.as_str()));
    }
    files::write(to, &response.model)?;
    output.print_document(
        || json!({ "model": to, "digest": hex::encode(&sha256) }),
        |_| format!("Wrote model {} to {}", short_digest(&sha256), to.display()),
    )?;
    Ok(Exit::Ok)
}
