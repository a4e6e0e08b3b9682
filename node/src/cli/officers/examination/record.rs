//! `portcullis inspection examine`.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::{ArgAction, ArgGroup, Args, ValueEnum};
use portcullis_domain::examination::PHOTOS_MAX;
use portcullis_domain::id::Digest;
use portcullis_proto::v1;
use portcullis_wire::context::Context;
use portcullis_wire::photo::{PHOTO_BYTES_MAX, photo_format};
use serde_json::json;

use super::TargetArg;
use super::finds::{FindArgs, parse_amount};
use crate::cli::common::request::{
    RequestOptions, build_context, log_entry_label, print_receipt_with_details, to_proto_context,
};
use crate::cli::files;
use crate::cli::officers::bill::RelatedContainers;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;
use crate::time;

/// `portcullis inspection examine`.
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("result").required(true).args(["nothing_found", "found"]))]
pub struct ExamineArgs {
    #[command(flatten)]
    target: TargetArg,
    /// How the container was examined.
    #[arg(long, value_enum, ignore_case = true)]
    method: Method,
    /// The examination found nothing.
    #[arg(long)]
    nothing_found: bool,
    #[command(flatten)]
    finds: FindArgs,
    /// Additional duty and taxes assessed, such as 1250.50 EUR.
    #[arg(long, num_args = 2, value_names = ["AMOUNT", "CODE"], action = ArgAction::Set, conflicts_with = "nothing_found")]
    duty: Vec<String>,
    /// Fines assessed, such as 500 EUR.
    #[arg(long, num_args = 2, value_names = ["AMOUNT", "CODE"], action = ArgAction::Set, conflicts_with = "nothing_found")]
    fines: Vec<String>,
    /// Duration of the examination, in minutes.
    #[arg(long, value_name = "N")]
    minutes: Option<u32>,
    /// Time of the examination, such as 2026-12-01T08:00+01:00; UTC without an offset. By default now.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<u64>,
    /// Number of the new seal.
    #[arg(long, value_name = "SEAL")]
    new_seal: Option<String>,
    /// Notes, saved in the personal data store. Put names of people here, not in the other options.
    #[arg(long, value_name = "TEXT")]
    notes: Option<String>,
    /// Photo to attach: JPEG, PNG or WebP, at most 16 MiB. Repeatable.
    #[arg(long = "photo", value_name = "FILE")]
    photos: Vec<PathBuf>,
    /// Replace the last record, for this reason. Give all finds again; time, minutes, seal, duty and fines are kept unless given.
    #[arg(long, value_name = "REASON")]
    correct: Option<String>,
    #[command(flatten)]
    options: RequestOptions,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Method {
    /// The doors were opened, and nothing was unloaded.
    Tailgate = v1::ExaminationMethod::Tailgate as isize,
    /// Part of the cargo was unloaded.
    Partial = v1::ExaminationMethod::Partial as isize,
    /// All cargo was unloaded.
    Full = v1::ExaminationMethod::Full as isize,
    /// A detection dog searched it.
    Dog = v1::ExaminationMethod::Dog as isize,
    /// Samples were taken for a laboratory.
    Sampling = v1::ExaminationMethod::Sampling as isize,
}

pub(super) fn parse_time(text: &str) -> Result<u64, String> {
    time::parse(text).ok_or_else(|| "expected a time such as 2026-12-01T08:00+01:00".to_owned())
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, args: &ExamineArgs) -> Result<Exit, Failure> {
    let context = build_context(&args.options, None)?;
    let finds = args.finds.parse_finds()?;
    let charge = |option: &str, words: &[String]| match words {
        [value, currency] => parse_amount(option, value, currency).map(Some),
        _ => Ok(None),
    };
    let (duty, fines) = (charge("--duty", &args.duty)?, charge("--fines", &args.fines)?);
    check_photo_limit(args.photos.len())?;
    let photos: Vec<Vec<u8>> = args
        .photos
        .iter()
        .map(|file| read_photo(file))
        .collect::<Result<_, _>>()?;
    let inspection = args.target.resolve(cluster).await?;
    // Skip this check on a retry, where photos that are already attached would be counted twice.
    if !photos.is_empty() && args.options.request_id.is_none() {
        check_photo_limit(photos.len() + super::fetch_examination(cluster, inspection).await?.photos.len())?;
    }
    let (find_count, photo_count) = (finds.len(), photos.len());
    let request = v1::RecordExaminationRequest {
        context: to_proto_context(&context),
        inspection,
        result: Some(v1::ExaminationResult {
            method: args.method as i32,
            examined_at_ms: args.at,
            minutes: args.minutes,
            finds,
            nothing_found: args.nothing_found,
            new_seal: args.new_seal.clone(),
            notes: args.notes.clone().unwrap_or_default(),
            duty,
            fines,
        }),
        correction: args.correct.clone(),
    };
    let applied = cluster.call(&request).await?.applied;
    for (index, (file, photo)) in args.photos.iter().zip(photos).enumerate() {
        let request = v1::AddPhotoRequest {
            context: photo_context(&context, index),
            inspection,
            photo: photo.into(),
        };
        cluster.call(&request).await.map_err(|failure| {
            crate::cli::common::request::warn_of_omission(applied);
            let error_message = format!(
                "the record is saved ({}), with {index} of {photo_count} photos: {}",
                log_entry_label(applied),
                failure.what
            );
            let retry_hint = format!(
                "to attach the rest, repeat the command with --request-id {}",
                context.request
            );
            Failure::new(failure.exit, error_message)
                .with_field(file.display().to_string())
                .with_hint(retry_hint)
        })?;
    }
    let corrected = args.correct.is_some();
    let message = format!(
        "{} the examination of insp-{inspection}: {}{}",
        if corrected { "Corrected" } else { "Recorded" },
        match find_count {
            0 => "nothing found".to_owned(),
            1 => "1 find".to_owned(),
            count => format!("{count} finds"),
        },
        match photo_count {
            0 => String::new(),
            1 => ", 1 photo".to_owned(),
            count => format!(", {count} photos"),
        }
    );
    let mut extra_fields =
        json!({ "inspection": inspection, "finds": find_count, "photos": photo_count, "correction": corrected });
    let mut related = RelatedContainers::default();
    if find_count > 0 {
        related = Box::pin(RelatedContainers::fetch(cluster, inspection)).await;
        extra_fields["same_bill"] = related.json();
    }
    print_receipt_with_details(output, applied, &context, extra_fields, &message, |layout| {
        match corrected && find_count == 0 {
true => layout.paragraph(&format!("If a find had stopped other containers: portcullis selection withdraw --find insp-{inspection} --reason TEXT")),
false => related.text(layout),
}
    })
}

fn check_photo_limit(photos: usize) -> Result<(), Failure> {
    if photos <= PHOTOS_MAX {
        return Ok(());
    }
    let message = format!("the inspection would have {photos} photos; at most {PHOTOS_MAX} are allowed");
    Err(Failure::usage("--photo", message).with_hint("attach fewer photos"))
}

fn read_photo(file: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    std::fs::File::open(file)
        .and_then(|opened| opened.take(PHOTO_BYTES_MAX as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| files::failure(file, format!("cannot read the file: {error}")))?;
    photo_format(&bytes).map_err(|invalid| files::failure(file, invalid.reason))?;
    Ok(bytes)
}

/// Derives a photo's request ID from the request ID of the examination record, so that a retry does not attach the
/// photo twice.
fn photo_context(record_context: &Context, index: usize) -> Option<v1::RequestContext> {
    let digest = Digest::of(record_context.request.as_str().as_bytes());
    to_proto_context(record_context).map(|context| v1::RequestContext {
        request_id: format!("photo-{}-{index}", hex::encode(&digest.0[..16])),
        ..context
    })
}
