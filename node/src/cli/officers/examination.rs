//! `portcullis inspection refer`, `examine`, `examination`, `reverse-seizure`, `record-air`, `order-nqr` and `record-nqr`.

mod finds;
mod nqr;
pub(crate) mod outcomes;
mod record;
mod record_air;
mod show;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::json;

use super::{air, inspection};
use crate::cli::common::request::{
    RequestOptions, build_context, print_receipt, print_receipt_with_details, to_proto_context,
};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// The subcommands of `portcullis inspection` about examinations.
#[derive(Debug, Clone, Subcommand)]
pub enum ExaminationCommand {
    /// Refer a container for a physical examination, or for a scan.
    #[command(after_help = "\
Example:
  portcullis inspection refer 126 --reason \"dense area behind the first row\"")]
    Refer {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// Refer it for a scan instead of an examination. If it has been scanned, this orders a rescan.
        #[arg(long)]
        scan: bool,
        /// Reason for the referral, kept as an erasable note.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Record the result of a physical examination, or correct it.
    ///
    /// For several finds, repeat --found: the options after each one describe that find.
    #[command(after_help = "\
Examples:
  portcullis inspection examine 126 --method tailgate --nothing-found --new-seal CU104233
  portcullis inspection examine 126 --method full --found narcotics --goods cocaine --quantity 12.5 --unit kg --photo floor.jpg
  portcullis inspection examine 126 --method full --found weapons --goods pistols --found tobacco --goods cigars --duty 900 EUR
  portcullis inspection examine 126 --method full --nothing-found --correct \"laboratory: it is flour\"")]
    Examine(Box<record::ExamineArgs>),
    /// Show all examination records of an inspection, with corrections and notes, and save its photos.
    #[command(after_help = "\
Example:
  portcullis inspection examination 126 --photos-to photos-126")]
    Examination {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// Directory to save the photos in; created if it does not exist.
        #[arg(long, value_name = "DIR")]
        photos_to: Option<PathBuf>,
    },
    /// Reverse a seizure, also after departure. Two officers must each run this command.
    #[command(after_help = "\
Example:
  portcullis inspection reverse-seizure 126 --reason \"import licence presented\"")]
    ReverseSeizure {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// Reason for the reversal, kept as an erasable note.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Refer a container for an examination with an NQR check of unloaded goods.
    #[command(after_help = "\
Example:
  portcullis inspection order-nqr 126 --reason \"cartons of the third row\"")]
    OrderNqr(nqr::OrderNqrArgs),
    /// Interpret the NQR readings of an unloaded package, and add the result to the case.
    ///
    /// An alarm refers the container for an examination, and its release then requires two officers. An NQR result
    /// never releases a container or replaces the examination record.
    #[command(after_help = "\
Example:
  portcullis inspection record-nqr 126 carton-14.jsonl --package \"carton 14\"")]
    RecordNqr(nqr::RecordNqrArgs),
    /// Record a gas measurement of the container's air, and compare it with the port's exposure limits.
    ///
    /// If the carbon dioxide level suggests that people are inside, the container is referred for an examination.
    #[command(after_help = "\
Examples:
  portcullis inspection record-air 126 --gas \"phosphine 0.4 0.01 ppm\" --gas \"O2 20.9 0.1 %\"
  portcullis inspection record-air 126 --vented --gas \"PH3 nd 0.01 ppm\"")]
    RecordAir(record_air::RecordAirArgs),
}

/// The command-line argument that identifies an inspection.
#[derive(Debug, Clone, Args)]
pub struct TargetArg {
    /// Inspection number, or container ID for the container's latest visit.
    #[arg(value_name = "ID|CONTAINER")]
    target: String,
}

impl TargetArg {
    pub(crate) async fn resolve(&self, cluster: &Cluster) -> Result<u64, Failure> {
        let container = match inspection::parse_target(&self.target, false)? {
            Target::Inspection(number) => return Ok(number),
            container @ Target::EquipmentId(_) => container,
        };
        // Use a quorum read: a lagging node could return an earlier visit, whose records can still be changed.
        let request = v1::GetInspectionRequest {
            target: Some(container),
            consistency: v1::Consistency::Quorum.into(),
            view: v1::InspectionView::Basic.into(),
        };
        Ok(cluster.call(&request).await?.inspection.unwrap_or_default().number)
    }
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: ExaminationCommand) -> Result<Exit, Failure> {
    match command {
        ExaminationCommand::Refer {
            target,
            scan,
            reason,
            options,
        } => {
            let context = build_context(&options, None)?;
            let inspection = target.resolve(cluster).await?;
            let (channel, channel_name) = match scan {
                true => (v1::Channel::Scan, "scan"),
                false => (v1::Channel::Examination, "examination"),
            };
            let request = v1::ReferInspectionRequest {
                context: to_proto_context(&context),
                inspection,
                channel: channel.into(),
                reason,
            };
            let applied = cluster.call(&request).await?.applied;
            let extra_fields = json!({ "inspection": inspection, "channel": channel_name });
            let message = format!("insp-{inspection} cannot be released before its {channel_name}");
            let case = fetch_inspection_or_default(cluster, inspection).await;
            print_receipt_with_details(output, applied, &context, extra_fields, &message, |layout| {
                air::render_section(&case, layout)
            })
        }
        ExaminationCommand::Examine(args) => record::run(cluster, output, &args).await,
        ExaminationCommand::RecordAir(args) => Box::pin(record_air::run(cluster, output, args)).await,
        ExaminationCommand::OrderNqr(args) => Box::pin(nqr::order(cluster, output, &args)).await,
        ExaminationCommand::RecordNqr(args) => Box::pin(nqr::record(cluster, output, &args)).await,
        ExaminationCommand::Examination { target, photos_to } => {
            let examination = fetch_examination(cluster, target.resolve(cluster).await?).await?;
            show::run(cluster, output, &examination, photos_to.as_deref()).await
        }
        ExaminationCommand::ReverseSeizure {
            target,
            reason,
            options,
        } => {
            let context = build_context(&options, None)?;
            let inspection = target.resolve(cluster).await?;
            let request = v1::ReverseSeizureRequest {
                context: to_proto_context(&context),
                inspection,
                reason,
            };
            let response = cluster.call(&request).await?;
            let message = match response.awaits_officer {
                true => format!("insp-{inspection} stays seized until a second officer runs this command"),
                false => format!("The seizure of insp-{inspection} is reversed; if still in the port, it is held"),
            };
            let extra_fields = json!({ "inspection": inspection, "awaits_officer": response.awaits_officer });
            print_receipt(output, response.applied, &context, extra_fields, &message)
        }
    }
}

/// Fetches the inspection in order to show its gas warnings. On error, prints a warning and returns an empty
/// inspection, so that the preceding write does not appear to have failed.
async fn fetch_inspection_or_default(cluster: &Cluster, inspection: u64) -> v1::Inspection {
    let request = v1::GetInspectionRequest {
        target: Some(Target::Inspection(inspection)),
        consistency: v1::Consistency::Quorum.into(),
        view: v1::InspectionView::Full.into(),
    };
    let found = cluster.call(&request).await.ok().and_then(|found| found.inspection);
    found.unwrap_or_else(|| { print_stderr(format!("The gas warnings could not be read; run `portcullis inspection show {inspection}` before opening the doors."));
v1::Inspection::default() })
}

async fn fetch_examination(cluster: &Cluster, inspection: u64) -> Result<v1::GetExaminationResponse, Failure> {
    let request = v1::GetExaminationRequest {
        inspection,
        consistency: v1::Consistency::Quorum.into(),
    };
    cluster.call(&request).await
}

fn method_name(method: v1::ExaminationMethod) -> String {
    let name = method.as_str_name();
    name.trim_start_matches("EXAMINATION_METHOD_").to_ascii_lowercase()
}
