//! `portcullis inspection order-nqr` and `record-nqr`: the NQR check of unloaded goods, as referrals, holds and notes.

mod result;

use std::path::PathBuf;

use clap::Args;
use portcullis_detectors::nqr::{Check, LineTable, VERSION};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{GoodsItem, Manifest, TEXT_MAX};
use portcullis_domain::outcome::RefusalReason;
use portcullis_learning::nqr_file;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_wire::context::Context;
use serde_json::json;

use super::TargetArg;
use crate::cli::files;
use crate::cli::request::{RequestOptions, context, encode, report, report_with};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// `portcullis inspection order-nqr`.
#[derive(Debug, Clone, Args)]
pub struct OrderNqrArgs {
    #[command(flatten)]
    target: TargetArg,
    /// Which goods to check, and why; kept in the log.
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
    /// The instrument's readings of one package (JSON Lines); see docs/nqr.md.
    #[arg(value_name = "FILE")]
    readings: PathBuf,
    /// Which package was in the coil.
    #[arg(long, value_name = "TEXT")]
    package: String,
    /// More resonance lines to search for, besides the built-in ones (CSV or xlsx).
    #[arg(long, value_name = "FILE")]
    lines: Option<PathBuf>,
    #[command(flatten)]
    options: RequestOptions,
}

pub(super) async fn order(cluster: &Cluster, output: &mut Output, args: &OrderNqrArgs) -> Result<Exit, Failure> {
    const ORDER: &str = "NQR check of unloaded goods ordered: ";
    let context = context(&args.options, None)?;
    let text = ORDER.to_owned() + one_line("--reason", &args.reason, TEXT_MAX - ORDER.len())?;
    let case = case(cluster, &args.target).await?;
    let inspection = case.number;
    stop(cluster, &context, &case, &text).await?;
    // That leaves no trace if the container is already referred and on hold.
    let applied = add_note(cluster, &context, inspection, text)
        .await
        .map_err(|failure| failure.next("the container is on hold, but the examiner may not see the order"))?;
    let told = format!("Ordered an NQR check; insp-{inspection} {}", stopped(&case));
    report(output, applied, &context, json!({ "inspection": inspection }), &told)
}

pub(super) async fn record(cluster: &Cluster, output: &mut Output, args: &RecordNqrArgs) -> Result<Exit, Failure> {
    let context = context(&args.options, None)?;
    let package = one_line("--package", &args.package, TEXT_MAX)?;
    let bytes = files::read(&args.readings)?;
    let readings = nqr_file::read(&bytes).map_err(|error| {
        files::failure(&args.readings, error.to_string())
            .next("export the readings again; `portcullis evaluate nqr --samples-to DIR` writes examples of the format")
    })?;
    let mut source = format!("{VERSION}; SHA-256 of the readings {}", Digest::of(&bytes));
    let table = match &args.lines {
        None => LineTable::built_in().clone(),
        Some(file) => {
            let bytes = files::read(file)?;
            source += &format!(", of the added lines {}", Digest::of(&bytes));
            LineTable::extended(&bytes).map_err(|error| {
                files::failure(file, error.to_string())
                    .next("correct the table (docs/nqr.md lists its columns), or leave out --lines")
            })?
        }
    };
    let case = case(cluster, &args.target).await?;
    let inspection = case.number;
    let check = Check::of(&readings, &table, &declared_codes(&case));
    let headline = result::headline(&check, package);
    let unrecorded = |failure: Failure| failure.next(format!("this result is not in the case: {headline}"));
    let mut told = format!("Recorded in insp-{inspection}");
    if check.verdict().stops_container() && case.stage() != v1::Stage::Seized {
        let reason = format!("NQR alarm: {}", result::alarms(&check));
        stop(cluster, &context, &case, &reason).await.map_err(unrecorded)?;
        told = format!("{told}, which {}", stopped(&case));
    }
    let note = result::note(&check, &headline, &source);
    let applied = add_note(cluster, &context, inspection, note)
        .await
        .map_err(unrecorded)?;
    let mut more = result::json(&check);
    more["inspection"] = json!(inspection);
    report_with(output, applied, &context, more, &told, |layout| {
        format!(
            "{}\n{}",
            layout.paragraph(&headline),
            layout.bullets(&result::details(&check))
        )
    })
}

fn one_line<'a>(option: &str, text: &'a str, bytes_max: usize) -> Result<&'a str, Failure> {
    let text = text.trim();
    if text.is_empty() || text.len() > bytes_max || text.contains(char::is_control) {
        return Err(Failure::usage(
            option,
            format!("give one line of 1 to {bytes_max} bytes"),
        ));
    }
    Ok(text)
}

/// What the check needs of the manifest.
fn declared_codes(case: &v1::Inspection) -> Manifest {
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
        context: encode(context),
        inspection,
        text,
        mark: None,
    };
    Ok(cluster.ask(&request).await?.applied)
}

async fn case(cluster: &Cluster, target: &TargetArg) -> Result<v1::Inspection, Failure> {
    let request = v1::GetInspectionRequest {
        target: Some(Target::Inspection(target.number(cluster).await?)),
        consistency: v1::Consistency::Quorum.into(),
        view: v1::InspectionView::Full.into(),
    };
    Ok(cluster.ask(&request).await?.inspection.unwrap_or_default())
}

/// Refers the container and puts it on hold. Any examination record closes a referral, so only the hold keeps one officer from
/// releasing it past the check.
async fn stop(cluster: &Cluster, context: &Context, case: &v1::Inspection, reason: &str) -> Result<(), Failure> {
    // The referral is refused for a closed inspection, whose hold would stop the container's next visit.
    let referral = v1::ReferInspectionRequest {
        context: step_context(context, "refer"),
        inspection: case.number,
        channel: v1::Channel::Examination.into(),
        reason: reason.to_owned(),
    };
    cluster.ask(&referral).await?;
    let hold = v1::PlaceHoldRequest {
        context: step_context(context, "hold"),
        equipment_id: case.equipment_id.clone(),
        reason: format!("{reason}. Before lifting this hold, read the NQR results in the notes."),
        ..v1::PlaceHoldRequest::default()
    };
    let is_on_hold = |failure: &Failure| failure.reason.as_deref() == Some(RefusalReason::WrongStage.as_str());
    match cluster.ask(&hold).await {
        Err(failure) if !is_on_hold(&failure) => {
            Err(failure.next("the container is referred, but may not be on hold; repeat the command"))
        }
        _ => Ok(()),
    }
}

/// What a release takes after [`stop`].
fn stopped(case: &v1::Inspection) -> String {
    let container = &case.equipment_id;
    format!("is on hold: a release needs an examination record, and `hold lift {container}` by two officers")
}

/// Each step has a request id that follows from the note's, so that a repeated command makes it once.
fn step_context(note: &Context, step: &str) -> Option<v1::RequestContext> {
    let digest = Digest::of(note.request.as_str().as_bytes());
    encode(note).map(|context| v1::RequestContext {
        request_id: format!("{step}-{}", hex::encode(&digest.0[..16])),
        ..context
    })
}
