//! `portcullis privacy`: searches, exports and erases personal data, and manages its retention.

mod documents;
mod text;

use clap::Subcommand;
use portcullis_domain::privacy::RETENTION_DAYS_MAX;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, print_receipt, receipt_json, to_proto_context};
use crate::cli::json::to_json;
use crate::cli::officers::inspection;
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
        /// Reason, kept as an erasable note.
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
        #[arg(long, group = "periods", requires = "reason", value_parser = days_parser())]
        days: Option<u32>,
        /// Days to keep personal data if something was found or seized; at least --days.
        #[arg(long, value_name = "DAYS", group = "periods", requires = "reason", value_parser = days_parser())]
        found_days: Option<u32>,
        /// Reason for a change, recorded in the log.
        #[arg(long, requires = "periods")]
        reason: Option<String>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

fn days_parser() -> clap::builder::RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(..=i64::from(RETENTION_DAYS_MAX))
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: PrivacyCommand) -> Result<Exit, Failure> {
    match command {
        PrivacyCommand::Parties { target } => {
            let inspection = resolve_inspection(cluster, &target).await?;
            let request = |consistency| v1::GetPartiesRequest {
                inspection,
                consistency,
            };
            let response = cluster.read_latest(request).await?;
            output.print_document(
                || to_json("GetPartiesResponse", &response),
                |layout| text::render_parties(&response, layout),
            )?;
        }
        PrivacyCommand::Documents { target, out } => {
            documents::run(
                cluster,
                output,
                resolve_inspection(cluster, &target).await?,
                out.as_deref(),
            )
            .await?;
        }
        PrivacyCommand::Search { text, limit, visits } => {
            let request = v1::SearchPartiesRequest {
                text,
                limit,
                visit_limit: visits,
                ..Default::default()
            };
            let response = cluster.call(&request).await?;
            output.print_document(
                || to_json("SearchPartiesResponse", &response),
                |layout| text::render_traders(&response, layout),
            )?;
        }
        PrivacyCommand::Export { name } => export(cluster, output, name).await?,
        PrivacyCommand::Erase {
            name,
            reason,
            force,
            options,
        } => {
            let context = build_context(&options, None)?;
            let request = v1::ErasePersonalDataRequest {
                context: to_proto_context(&context),
                name,
                reason,
                force,
            };
            let outcome = cluster.call(&request).await?;
            let json = || {
                let (mut json, extra_fields) = (
                    receipt_json(outcome.applied, &context),
                    to_json("ErasePersonalDataResponse", &outcome),
                );
                for (field, value) in extra_fields
                    .as_object()
                    .into_iter()
                    .flatten()
                    .filter(|(field, _)| *field != "applied")
                {
                    json[field] = value.clone();
                }
                json
            };
            output.print_document(json, |layout| text::render_erasure(&outcome, layout))?;
            if !outcome.faulty_nodes.is_empty() {
                return Ok(Exit::Degraded);
            }
            // `legacy` covers names announced before cluster version 3, which cannot be erased. The `spared_*` fields
            // list the open and seized inspections whose records were skipped.
            let name_still_visible = outcome
                .legacy
                .as_ref()
                .is_some_and(|legacy| !legacy.open_inspections.is_empty());
            if name_still_visible || !outcome.spared_open.is_empty() || !outcome.spared_seized.is_empty() {
                return Ok(Exit::Precondition);
            }
        }
        PrivacyCommand::Hold {
            inspection,
            lift,
            reason,
            options,
        } => {
            let (context, inspection) = (
                build_context(&options, None)?,
                inspection::resolve_latest(cluster, inspection::parse_target(&inspection, false)?).await?,
            );
            let request = v1::SetLegalHoldRequest {
                context: to_proto_context(&context),
                inspection,
                held: !lift,
                reason,
            };
            let applied = cluster.call(&request).await?.applied;
            let outcome = format!(
                "insp-{inspection} is {} a legal hold",
                if lift { "not under" } else { "under" }
            );
            return print_receipt(
                output,
                applied,
                &context,
                json!({ "inspection": inspection, "legal_hold": !lift }),
                &outcome,
            );
        }
        PrivacyCommand::Retention {
            days,
            found_days,
            reason,
            options,
        } => {
            // `--reason` means that this is an update. An update writes back the current value of any period that was
            // not specified, so it must read the latest settings.
            let request = |consistency| v1::GetPrivacySettingsRequest { consistency };
            let settings = match reason {
                Some(_) => cluster.call(&request(v1::Consistency::Quorum.into())).await?,
                None => cluster.read_latest(request).await?,
            };
            let Some(reason) = reason else {
                output.print_document(
                    || to_json("GetPrivacySettingsResponse", &settings),
                    |layout| text::render_settings(&settings, layout),
                )?;
                return Ok(Exit::Ok);
            };
            let (context, current) = (build_context(&options, None)?, settings.retention.unwrap_or_default());
            let retention = v1::PrivacyRetention {
                days: days.unwrap_or(current.days),
                found_days: found_days.unwrap_or(current.found_days),
            };
            let request = v1::SetPrivacyRetentionRequest {
                context: to_proto_context(&context),
                retention: Some(retention),
                reason,
            };
            let applied = cluster.call(&request).await?.applied;
            let extra_fields = json!({ "retention": to_json("PrivacyRetention", &retention) });
            return print_receipt(
                output,
                applied,
                &context,
                extra_fields,
                &text::describe_retention(retention),
            );
        }
    }
    Ok(Exit::Ok)
}

/// Resolves an inspection number or container ID, also without a quorum.
async fn resolve_inspection(cluster: &Cluster, text: &str) -> Result<u64, Failure> {
    match inspection::parse_target(text, false)? {
        Target::Inspection(number) => Ok(number),
        container => {
            let response = inspection::fetch_inspection(cluster, container, v1::InspectionView::Basic).await?;
            Ok(response.inspection.unwrap_or_default().number)
        }
    }
}

async fn export(cluster: &Cluster, output: &mut Output, name: String) -> Result<(), Failure> {
    let mut request = v1::ExportPersonalDataRequest {
        name,
        page_token: String::new(),
    };
    let mut merged = v1::ExportPersonalDataResponse::default();
    loop {
        let page = cluster.call(&request).await?;
        merged.records.extend(page.records);
        merged.unavailable_records = merged.unavailable_records.max(page.unavailable_records);
        merged.legacy = page.legacy;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    merged
        .records
        .sort_by_key(|record| (record.inspections.first().copied(), record.kind, record.role));
    let json = || {
        let records: Vec<_> = merged
            .records
            .iter()
            .map(|record| to_json("PersonalRecord", record))
            .collect();
        let legacy = merged.legacy.as_ref().map(|legacy| to_json("LegacyNames", legacy));
        json!({ "name": request.name, "records": records, "unavailable_records": merged.unavailable_records, "legacy": legacy })
    };
    output.print_document(json, |layout| text::render_records(&merged, layout))
}
