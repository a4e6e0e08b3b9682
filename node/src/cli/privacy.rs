//! `portcullis privacy`: searches, exports and erases personal data, and manages its retention.

mod documents;
mod text;

use clap::Subcommand;
use portcullis_domain::privacy::RETENTION_DAYS_MAX;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::json;

use super::inspection;
use super::json::to_json;
use super::request::{RequestOptions, context, encode, receipt, report};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// Personal data: names of parties, export, erasure, legal holds and retention.
#[derive(Debug, Clone, Subcommand)]
pub enum PrivacyCommand {
    /// Show the names of an inspection's parties. Recorded in the access log.
    #[command(after_help = "\
Example:
  portcullis privacy parties MSKU1234565")]
    Parties {
        /// Inspection number, or container ID for its latest inspection.
        target: String,
    },
    /// List the original documents of an inspection, or save them. Saving is recorded in the access log.
    #[command(after_help = "\
Example:
  portcullis privacy documents MSKU1234565 --out originals")]
    Documents {
        /// Inspection number, or container ID for its latest inspection.
        target: String,
        /// Save each document in this directory, named by its SHA-256.
        #[arg(long, value_name = "DIRECTORY")]
        out: Option<std::path::PathBuf>,
    },
    /// Find traders by a part of their name, with their visits and history. Recorded in the access log.
    #[command(after_help = "\
Example:
  portcullis privacy search \"nordlicht\" --visits 50")]
    Search {
        /// A part of a name. Case, accents, spaces and punctuation are ignored.
        text: String,
        /// Maximum number of traders to show.
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=100))]
        limit: u32,
        /// Maximum number of visits to show for each trader, newest first.
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=200))]
        visits: u32,
    },
    /// List all of a trader's records, as covered by `privacy erase`. Recorded in the access log.
    #[command(after_help = "\
Example:
  portcullis privacy export \"Nordlicht Handel GmbH\" -o json")]
    Export {
        /// Full name, as shown by `privacy search`.
        name: String,
    },
    /// Erase one trader's names, hits, notes, photos and original documents from every node. This cannot be undone.
    ///
    /// Records of open and seized inspections are skipped, and the exit code is then 6. Run the command again to check
    /// whether the remaining nodes have confirmed the erasure.
    #[command(after_help = "\
Example:
  portcullis privacy erase \"Nordlicht Handel GmbH\" --reason \"request 2026-114\"")]
    Erase {
        /// Full name, as shown by `privacy search`.
        name: String,
        /// Reason, recorded in the log without the name.
        #[arg(long)]
        reason: String,
        /// Also erase the records of open and seized inspections. It does not override a legal hold.
        #[arg(long)]
        force: bool,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Place or lift a legal hold, which protects an inspection's personal data from erasure and expiry.
    #[command(after_help = "\
Example:
  portcullis privacy hold 1234 --reason \"court case 7 K 12/26\"")]
    Hold {
        /// Inspection number, or container ID for its latest inspection.
        inspection: String,
        /// Lift the legal hold.
        #[arg(long)]
        lift: bool,
        /// Reason, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Show the retention periods and legal holds, or change the periods. A shorter period also erases data that is already stored.
    #[command(after_help = "\
Example:
  portcullis privacy retention --days 1096 --found-days 3653 --reason \"retention schedule 4.2\"")]
    #[command(group = clap::ArgGroup::new("periods").multiple(true))]
    Retention {
        /// Days to keep personal data after an inspection is closed.
        #[arg(long, group = "periods", requires = "reason", value_parser = days())]
        days: Option<u32>,
        /// Days to keep personal data if something was found or seized; at least --days.
        #[arg(long, value_name = "DAYS", group = "periods", requires = "reason", value_parser = days())]
        found_days: Option<u32>,
        /// Reason for a change, recorded in the log.
        #[arg(long, requires = "periods")]
        reason: Option<String>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

fn days() -> clap::builder::RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(..=i64::from(RETENTION_DAYS_MAX))
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, command: PrivacyCommand) -> Result<Exit, Failure> {
    match command {
        PrivacyCommand::Parties { target } => {
            let request = v1::GetPartiesRequest {
                inspection: number(cluster, &target).await?,
                ..Default::default()
            };
            let found = cluster.ask(&request).await?;
            output.document(
                || to_json("GetPartiesResponse", &found),
                |layout| text::parties(&found, layout),
            )?;
        }
        PrivacyCommand::Documents { target, out } => {
            documents::run(cluster, output, number(cluster, &target).await?, out.as_deref()).await?;
        }
        PrivacyCommand::Search { text, limit, visits } => {
            let request = v1::SearchPartiesRequest {
                text,
                limit,
                visit_limit: visits,
                ..Default::default()
            };
            let found = cluster.ask(&request).await?;
            output.document(
                || to_json("SearchPartiesResponse", &found),
                |layout| text::traders(&found, layout),
            )?;
        }
        PrivacyCommand::Export { name } => export(cluster, output, name).await?,
        PrivacyCommand::Erase {
            name,
            reason,
            force,
            options,
        } => {
            let context = context(&options, None)?;
            let request = v1::ErasePersonalDataRequest {
                context: encode(&context),
                name,
                reason,
                force,
            };
            let done = cluster.ask(&request).await?;
            let json = || {
                let (mut json, more) = (
                    receipt(done.applied, &context),
                    to_json("ErasePersonalDataResponse", &done),
                );
                for (field, value) in more
                    .as_object()
                    .into_iter()
                    .flatten()
                    .filter(|(field, _)| *field != "applied")
                {
                    json[field] = value.clone();
                }
                json
            };
            output.document(json, |layout| text::erasure(&done, layout))?;
            if !done.faulty_nodes.is_empty() {
                return Ok(Exit::Degraded);
            }
            let still_shown = done
                .legacy
                .as_ref()
                .is_some_and(|legacy| !legacy.open_inspections.is_empty());
            if still_shown || !done.spared_open.is_empty() || !done.spared_seized.is_empty() {
                return Ok(Exit::Precondition);
            }
        }
        PrivacyCommand::Hold {
            inspection,
            lift,
            reason,
            options,
        } => {
            let (context, inspection) = (context(&options, None)?, number(cluster, &inspection).await?);
            let request = v1::SetLegalHoldRequest {
                context: encode(&context),
                inspection,
                held: !lift,
                reason,
            };
            let applied = cluster.ask(&request).await?.applied;
            let done = format!(
                "insp-{inspection} is {} a legal hold",
                if lift { "not under" } else { "under" }
            );
            return report(
                output,
                applied,
                &context,
                json!({ "inspection": inspection, "legal_hold": !lift }),
                &done,
            );
        }
        PrivacyCommand::Retention {
            days,
            found_days,
            reason,
            options,
        } => {
            // An update writes back any period that was not specified, so it must read the latest value.
            let consistency = if reason.is_some() {
                v1::Consistency::Quorum
            } else {
                v1::Consistency::Local
            };
            let settings = cluster
                .ask(&v1::GetPrivacySettingsRequest {
                    consistency: consistency.into(),
                })
                .await?;
            let Some(reason) = reason else {
                output.document(
                    || to_json("GetPrivacySettingsResponse", &settings),
                    |layout| text::settings(&settings, layout),
                )?;
                return Ok(Exit::Ok);
            };
            let (context, before) = (context(&options, None)?, settings.retention.unwrap_or_default());
            let retention = v1::PrivacyRetention {
                days: days.unwrap_or(before.days),
                found_days: found_days.unwrap_or(before.found_days),
            };
            let request = v1::SetPrivacyRetentionRequest {
                context: encode(&context),
                retention: Some(retention),
                reason,
            };
            let applied = cluster.ask(&request).await?.applied;
            let more = json!({ "retention": to_json("PrivacyRetention", &retention) });
            return report(output, applied, &context, more, &text::periods(retention));
        }
    }
    Ok(Exit::Ok)
}

/// Resolves an inspection number or container ID to an inspection number.
async fn number(cluster: &Cluster, text: &str) -> Result<u64, Failure> {
    match inspection::target(text, false)? {
        Target::Inspection(number) => Ok(number),
        container => {
            let found = inspection::get(cluster, container, v1::InspectionView::Basic).await?;
            Ok(found.inspection.unwrap_or_default().number)
        }
    }
}

async fn export(cluster: &Cluster, output: &mut Output, name: String) -> Result<(), Failure> {
    let mut request = v1::ExportPersonalDataRequest {
        name,
        page_token: String::new(),
    };
    let mut all = v1::ExportPersonalDataResponse::default();
    loop {
        let page = cluster.ask(&request).await?;
        all.records.extend(page.records);
        all.unavailable_records = all.unavailable_records.max(page.unavailable_records);
        all.legacy = page.legacy;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    all.records
        .sort_by_key(|record| (record.inspections.first().copied(), record.kind, record.role));
    let json = || {
        let records: Vec<_> = all
            .records
            .iter()
            .map(|record| to_json("PersonalRecord", record))
            .collect();
        let legacy = all.legacy.as_ref().map(|legacy| to_json("LegacyNames", legacy));
        json!({ "name": request.name, "records": records, "unavailable_records": all.unavailable_records, "legacy": legacy })
    };
    output.document(json, |layout| text::records(&all, layout))
}
