//! `portcullis watchlist`: manages watch lists, checks names against them and handles hits.

mod import;
mod offline;
mod text;

use std::path::PathBuf;

use clap::Subcommand;
use portcullis_proto::v1;
use portcullis_watchlist::DEFAULT_THRESHOLD;
use serde_json::json;

pub(crate) use self::offline::EvaluateNamesArgs;
pub(crate) use self::offline::evaluate;
use self::text::HitView;
use super::inspection;
use crate::cli::GlobalOptions;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// Quorum reads ensure that a preceding import or dismissal is visible on any node.
const CONSISTENCY: i32 = v1::Consistency::Quorum as i32;

/// Subcommands of `portcullis watchlist`.
#[derive(Debug, Clone, Subcommand)]
pub enum WatchlistCommand {
    /// Add a list to the cluster or replace its version. Every container that has not left is screened against it.
    #[command(after_help = "\
Examples:
  portcullis watchlist import ofac sdn.xml consolidated.xml --max-age-days 7
  portcullis watchlist import local tips.xlsx --allow-shrink --threshold 60")]
    Import(import::ImportArgs),
    /// List the cluster's watch lists, with version, age and threshold.
    #[command(after_help = "\
Example:
  portcullis watchlist ls")]
    Ls,
    /// Stop screening against a list. Hits are kept.
    #[command(after_help = "\
Example:
  portcullis watchlist remove local --reason \"the operation has ended\"")]
    Remove {
        /// Name of the list.
        name: String,
        /// Reason, kept as an erasable note.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Check names and identifiers against the cluster's lists or against files, and give the reason for each hit.
    #[command(after_help = "\
Examples:
  portcullis watchlist check \"Zarvenko Shipping LLC\" --id \"IMO 9000003\"
  portcullis watchlist check --list sdn.xml --list local.xlsx \"Zarvenko Shipping LLC\"")]
    Check {
        /// Check against this file, without a cluster: an OFAC, UN, EU or OpenSanctions file, or your own CSV or xlsx. Repeatable.
        #[arg(long, value_name = "FILE")]
        list: Vec<PathBuf>,
        /// Names of companies, persons or vessels, each in quotes.
        #[arg(value_name = "NAME", required_unless_present = "id")]
        names: Vec<String>,
        /// An identifier, such as a container, IMO or EORI number. Repeatable.
        #[arg(long)]
        id: Vec<String>,
        /// Minimum score for a name hit. 0 uses each list's own threshold, which is 70 for a file.
        #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100))]
        threshold: u8,
    },
    /// Show all open hits, or the hits of one inspection: list, entry, score and the reason for the match.
    #[command(after_help = "\
Examples:
  portcullis watchlist hits
  portcullis watchlist hits MSKU1234565")]
    Hits {
        /// Inspection number or container ID; by default every inspection with an open hit.
        #[arg(default_value = "", hide_default_value = true)]
        inspection: String,
    },
    /// Dismiss a false positive, also for later visits and list versions. A second officer has to run the same command.
    #[command(after_help = "\
Example:
  portcullis watchlist dismiss MSKU1234565 1 --reason \"different registration number and country\"")]
    Dismiss {
        /// Inspection number or container ID.
        inspection: String,
        /// Number of the hit, as `watchlist hits` shows it.
        hit: u32,
        /// Reason, stored as an erasable note without the names of the parties or of the list entry.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Show the format, digest, publication date and size of list files, without a cluster.
    #[command(after_help = "\
Example:
  portcullis watchlist show sdn.csv alt.csv")]
    Show {
        /// The files. OFAC's alt.csv is merged into its sdn.csv.
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
}

pub(crate) async fn run(
    global: &GlobalOptions,
    output: &mut Output,
    command: &WatchlistCommand,
) -> Result<Exit, Failure> {
    match command {
        WatchlistCommand::Import(args) => import::run(global, output, args).await,
        WatchlistCommand::Ls => {
            let request = v1::ListWatchlistsRequest {
                consistency: CONSISTENCY,
            };
            let response = global.cluster()?.call(&request).await?;
            output.print_document(
                || to_json("ListWatchlistsResponse", &response),
                |layout| text::render_lists(&response.lists, layout),
            )?;
            Ok(Exit::Ok)
        }
        WatchlistCommand::Remove { name, reason, options } => {
            let context = build_context(options, None)?;
            let request = v1::RemoveWatchlistRequest {
                context: to_proto_context(&context),
                name: name.clone(),
                reason: reason.clone(),
            };
            let applied = global.cluster()?.call(&request).await?.applied;
            print_receipt(
                output,
                applied,
                &context,
                json!({ "name": name }),
                &format!("{name} is removed"),
            )
        }
        WatchlistCommand::Check {
            list,
            names,
            id,
            threshold,
        } if list.is_empty() => {
            let request = v1::CheckNameRequest {
                names: names.clone(),
                identifiers: id.clone(),
                threshold: (*threshold).into(),
                consistency: CONSISTENCY,
            };
            check(&global.cluster()?, output, &request).await
        }
        WatchlistCommand::Check {
            list,
            names,
            id,
            threshold,
        } => {
            let threshold = if *threshold == 0 { DEFAULT_THRESHOLD } else { *threshold };
            offline::check(output, list, names, id, threshold)
        }
        WatchlistCommand::Hits { inspection } if inspection.is_empty() => {
            show_open_hits(&global.cluster()?, output).await
        }
        WatchlistCommand::Hits { inspection } => {
            let cluster = &global.cluster()?;
            let request = v1::ListHitsRequest {
                inspection: resolve_inspection(cluster, inspection).await?,
                consistency: CONSISTENCY,
            };
            let response = cluster.call(&request).await?;
            output.print_document(
                || to_json("ListHitsResponse", &response),
                |layout| text::render_inspection_hits(&response, layout),
            )?;
            Ok(Exit::Ok)
        }
        WatchlistCommand::Dismiss {
            inspection,
            hit,
            reason,
            options,
        } => {
            let (cluster, context) = (&global.cluster()?, build_context(options, None)?);
            let inspection = resolve_inspection(cluster, inspection).await?;
            let request = v1::DismissHitRequest {
                context: to_proto_context(&context),
                inspection,
                hit: *hit,
                reason: reason.clone(),
            };
            let response = cluster.call(&request).await?;
            let message = match response.awaits_officer {
                true => format!("hit {hit} of insp-{inspection} stays open until a second officer dismisses it"),
                false => format!("hit {hit} of insp-{inspection} is dismissed; this does not release the container"),
            };
            let extra_fields =
                json!({ "inspection": inspection, "hit": hit, "awaits_officer": response.awaits_officer });
            print_receipt(output, response.applied, &context, extra_fields, &message)
        }
        WatchlistCommand::Show { files } => offline::show(output, files),
    }
}

async fn show_open_hits(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let mut merged = v1::ListOpenHitsResponse::default();
    loop {
        let request = v1::ListOpenHitsRequest {
            after: merged.inspections.last().map_or(0, |last| last.inspection),
            consistency: CONSISTENCY,
        };
        let page = cluster.call(&request).await?;
        let is_last = !page.more || page.inspections.is_empty();
        merged.inspections.extend(page.inspections);
        if is_last {
            break;
        }
    }
    output.print_document(
        || to_json("ListOpenHitsResponse", &merged),
        |layout| {
            if merged.inspections.is_empty() {
                if layout.is_csv() {
                    return text::hit_table(&v1::ListHitsResponse::default(), layout);
                }
                return "No open watch-list hits.".to_owned();
            }
            let texts = merged
                .inspections
                .iter()
                .map(|hits| text::render_inspection_hits(hits, layout));
            texts.collect::<Vec<_>>().join("\n\n")
        },
    )?;
    Ok(Exit::Ok)
}

async fn check(cluster: &Cluster, output: &mut Output, request: &v1::CheckNameRequest) -> Result<Exit, Failure> {
    let response = cluster.call(request).await?;
    for list in response.lists.iter().filter(|list| list.stale) {
        print_stderr(format!(
            "warning: {} is older than its maximum age; import its current version",
            list.name
        ));
    }
    output.print_document(
        || to_json("CheckNameResponse", &response),
        |layout| {
            let texts = response.checks.iter().map(|check| {
                let hits: Vec<_> = check.hits.iter().map(HitView::from_match).collect();
                text::render_query_hits(&check.query, &hits, check.omitted, layout)
            });
            texts.collect::<Vec<_>>().join("\n\n")
        },
    )?;
    Ok(Exit::Ok)
}

/// Resolves an inspection number or container ID to an inspection number. A container ID selects its latest inspection.
async fn resolve_inspection(cluster: &Cluster, inspection: &str) -> Result<u64, Failure> {
    inspection::resolve_latest(cluster, inspection::parse_target(inspection, false)?).await
}
