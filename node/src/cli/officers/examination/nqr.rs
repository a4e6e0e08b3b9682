//! `portcullis inspection order-nqr` and `record-nqr`: order and record a nuclear quadrupole resonance (NQR) check of
//! unloaded goods. The check's status becomes one of the container's release conditions, and the details are saved in a
//! case note.

mod result;

use std::path::PathBuf;

use clap::Args;
use portcullis_detectors::nqr::{LineTable, PackageCheck, VERSION};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{GoodsItem, Manifest, TEXT_MAX};
use portcullis_domain::visit::NqrStatus;
use portcullis_learning::nqr_file;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_wire::context::Context;
use portcullis_wire::visit::encode_nqr_status;
use serde_json::json;

use super::TargetArg;
use crate::cli::common::request::{
    RequestOptions, build_context, print_receipt, print_receipt_with_details, to_proto_context,
};
use crate::cli::files;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// `portcullis inspection order-nqr`.
#[derive(Debug, Clone, Args)]
pub struct OrderNqrArgs {
    #[command(flatten)]
    target: TargetArg,
    /// Goods to check, and the reason; stored as an erasable note.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    options: RequestOptions,
}

/// `portcullis inspection record-nqr`.
#[derive(Debug, Clone, Args)]
pub struct RecordNqrArgs {
    #[command(flatten)]
    target: TargetArg,
    /// The instrument's readings of one package (JSON Lines); see docs/reference/detectors.md.
    #[arg(value_name = "FILE")]
    readings: PathBuf,
    /// The package that was measured.
    #[arg(long, value_name = "TEXT")]
    package: String,
    /// More resonance lines to search for, besides the built-in ones (CSV or xlsx).
    #[arg(long, value_name = "FILE")]
    lines: Option<PathBuf>,
    #[command(flatten)]
    options: RequestOptions,
}

pub(super) async fn order(cluster: &Cluster, output: &mut Output, args: &OrderNqrArgs) -> Result<Exit, Failure> {
    const NOTE_PREFIX: &str = "NQR check of unloaded goods ordered: ";
    let context = build_context(&args.options, None)?;
    let text = NOTE_PREFIX.to_owned() + validate_single_line("--reason", &args.reason, TEXT_MAX - NOTE_PREFIX.len())?;
    let inspection = args.target.resolve(cluster).await?;
    report_status(cluster, &context, inspection, NqrStatus::Ordered).await?;
    let applied = add_note(cluster, &context, inspection, text).await.map_err(|failure| {
        failure.with_hint("the check is ordered, but its reason is not in the case; add it with `inspection note`")
    })?;
    let message =
        format!("Ordered an NQR check; a release of insp-{inspection} needs its result and an examination record");
    print_receipt(output, applied, &context, json!({ "inspection": inspection }), &message)
}

pub(super) async fn record(cluster: &Cluster, output: &mut Output, args: &RecordNqrArgs) -> Result<Exit, Failure> {
    let context = build_context(&args.options, None)?;
    let package = validate_single_line("--package", &args.package, TEXT_MAX)?;
    let bytes = files::read(&args.readings)?;
    let readings = nqr_file::read(&bytes).map_err(|error| {
        files::failure(&args.readings, error.to_string()).with_hint(
            "export the readings again; `portcullis evaluate nqr --samples-to DIR` writes examples of the format",
        )
    })?;
    let mut provenance = format!("{VERSION}; SHA-256 of the readings {}", Digest::of(&bytes));
    let table = match &args.lines {
        None => LineTable::built_in().clone(),
        Some(file) => {
            let bytes = files::read(file)?;
            provenance += &format!(", of the added lines {}", Digest::of(&bytes));
            LineTable::built_in_extended_with(&bytes).map_err(|error| {
                files::failure(file, error.to_string()).with_hint(
                    "correct the table (docs/reference/detectors.md lists its columns), or leave out --lines",
                )
            })?
        }
    };
    let inspection = args.target.resolve(cluster).await?;
    let request = v1::GetInspectionRequest {
        target: Some(Target::Inspection(inspection)),
        consistency: v1::Consistency::Quorum.into(),
        view: v1::InspectionView::Full.into(),
    };
    let case = cluster.call(&request).await?.inspection.unwrap_or_default();
    let check = PackageCheck::from_readings(&readings, &table, &commodity_code_manifest(&case));
    let headline = result::headline(&check, package);
    let add_unrecorded_hint =
        |failure: Failure| failure.with_hint(format!("this result is not in the case: {headline}"));
    let status = check.verdict();
    let mut message = format!("Recorded in insp-{inspection}");
    // If the command is interrupted, the container must remain held. So a status that stops the container is reported
    // before the note is added, and any other status is reported after it.
    if status.stops_container() {
        report_status(cluster, &context, inspection, status)
            .await
            .map_err(add_unrecorded_hint)?;
        if case.stage() != v1::Stage::Seized {
            message += "; its release needs a new examination record and two officers";
        }
    }
    let note = result::case_note(&check, &headline, &provenance);
    let applied = add_note(cluster, &context, inspection, note)
        .await
        .map_err(add_unrecorded_hint)?;
    if !status.stops_container() {
        let reported = report_status(cluster, &context, inspection, status).await;
        reported.map_err(|failure| {
            failure.with_hint("the result is in the notes, but an order stays open; repeat the command")
        })?;
    }
    let mut extra_fields = result::json(&check);
    extra_fields["inspection"] = json!(inspection);
    print_receipt_with_details(output, applied, &context, extra_fields, &message, |layout| {
        format!(
            "{}\n{}",
            layout.paragraph(&headline),
            layout.bullets(&result::details(&check))
        )
    })
}

fn validate_single_line<'a>(option: &str, text: &'a str, bytes_max: usize) -> Result<&'a str, Failure> {
    let text = text.trim();
    if text.is_empty() || text.len() > bytes_max || text.contains(char::is_control) {
        return Err(Failure::usage(
            option,
            format!("give one line of 1 to {bytes_max} bytes"),
        ));
    }
    Ok(text)
}

/// Returns a manifest with only the commodity codes, which is all that the NQR check needs.
fn commodity_code_manifest(case: &v1::Inspection) -> Manifest {
    let goods = case.manifest.iter().flat_map(|manifest| &manifest.goods);
    let goods = goods.map(|item| GoodsItem {
        commodity_code: item.commodity_code.as_str().into(),
        ..GoodsItem::default()
    });
    Manifest {
        goods: goods.collect(),
        ..Manifest::default()
    }
}

async fn add_note(
    cluster: &Cluster,
    context: &Context,
    inspection: u64,
    text: String,
) -> Result<Option<v1::Applied>, Failure> {
    let request = v1::AddNoteRequest {
        context: to_proto_context(context),
        inspection,
        text,
        mark: None,
    };
    Ok(cluster.call(&request).await?.applied)
}

/// Reports the NQR status. The request ID is derived from the ID in `context`, which the case note uses, so retrying
/// the command is idempotent.
async fn report_status(
    cluster: &Cluster,
    context: &Context,
    inspection: u64,
    status: NqrStatus,
) -> Result<(), Failure> {
    let digest = Digest::of(context.request.as_str().as_bytes());
    let request = v1::ReportNqrRequest {
        context: to_proto_context(context).map(|context| v1::RequestContext {
            request_id: format!("nqr-{}", hex::encode(&digest.0[..16])),
            ..context
        }),
        inspection,
        status: encode_nqr_status(status).into(),
    };
    cluster.call(&request).await.map(drop)
}
