//! `portcullis watchlist` and `portcullis evaluate names`. They work on files, without a cluster.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use portcullis_watchlist::{
    DEFAULT_THRESHOLD, Hit, Index, MAX_FILE_BYTES, QueryError, Watchlist, evaluate_pairs, read_lists,
};
use serde_json::{Value, json};

use super::files;
use crate::failure::{Exit, Failure};
use crate::output::{Output, remark};
use crate::screen::Screen;

/// `portcullis watchlist`.
#[derive(Debug, Clone, Subcommand)]
pub enum WatchlistCommand {
    /// Check names and identifiers against list files, and give the reason for each hit.
    #[command(after_help = "\
Example:
  portcullis watchlist check --list sdn.xml --list local.xlsx \"Zarvenko Shipping LLC\" --id \"IMO 9000003\"")]
    Check {
        /// An OFAC, UN, EU or OpenSanctions file, or your own CSV or xlsx. Repeatable.
        #[arg(long, value_name = "FILE", required = true)]
        list: Vec<PathBuf>,
        /// Names of companies, persons or vessels, each in quotes.
        #[arg(value_name = "NAME", required_unless_present = "id")]
        names: Vec<String>,
        /// An identifier, such as a container, IMO or EORI number. Repeatable.
        #[arg(long)]
        id: Vec<String>,
        /// The lowest score of a name hit.
        #[arg(long, default_value_t = DEFAULT_THRESHOLD, value_parser = clap::value_parser!(u8).range(1..=100))]
        threshold: u8,
    },
    /// Show the format, digest, publication date and size of list files.
    Show {
        /// The files. OFAC's alt.csv is merged into its sdn.csv.
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
}

/// `portcullis evaluate names`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateNamesArgs {
    /// CSV file with the columns name1, name2, is_match and, optionally, schema.
    #[arg(long, value_name = "FILE")]
    pairs: PathBuf,
    /// The lowest score of a hit.
    #[arg(long, default_value_t = DEFAULT_THRESHOLD, value_parser = clap::value_parser!(u8).range(1..=100))]
    threshold: u8,
}

pub(super) fn run(output: &mut Output, command: &WatchlistCommand) -> Result<Exit, Failure> {
    match command {
        WatchlistCommand::Show { files } => {
            let lists = load(files)?;
            let each = || lists.iter().map(|(file, list)| (file, list));
            output.document(
                || json!({ "lists": each().map(summary).collect::<Vec<_>>() }),
                |screen| {
                    each()
                        .map(|(file, list)| facts(file, list, screen))
                        .collect::<Vec<_>>()
                        .join("\n\n")
                },
            )?;
        }
        WatchlistCommand::Check {
            list,
            names,
            id,
            threshold,
        } => {
            let (files, lists): (Vec<_>, Vec<_>) = load(list)?.into_iter().unzip();
            let index = Index::new(lists);
            let refused = |field: &str, error: QueryError| Failure::new(Exit::Error, error.to_string()).field(field);
            let mut checks = Vec::new();
            for name in names {
                checks.push((
                    name,
                    index
                        .check_name(name, *threshold)
                        .map_err(|error| refused("NAME", error))?,
                ));
            }
            for id in id {
                checks.push((id, index.check_identifier(id).map_err(|error| refused("--id", error))?));
            }
            output.document(
                || {
                    let lists: Vec<_> = files.iter().zip(index.lists()).map(summary).collect();
                    let checks = checks
                        .iter()
                        .map(|(query, hits)| json!({ "query": query, "hits": hits }));
                    json!({ "lists": lists, "checks": checks.collect::<Vec<_>>() })
                },
                |screen| {
                    let texts = checks
                        .iter()
                        .map(|(query, hits)| hits_text(query, hits, &files, screen));
                    texts.collect::<Vec<_>>().join("\n\n")
                },
            )?;
        }
    }
    Ok(Exit::Ok)
}

pub(super) fn evaluate(output: &mut Output, args: &EvaluateNamesArgs) -> Result<Exit, Failure> {
    let report = evaluate_pairs(&read(&args.pairs)?, args.threshold)
        .map_err(|error| files::failure(&args.pairs, error.to_string()))?;
    output.document(
        || json!(report),
        |screen| {
            screen.facts(&[
                ("Pairs", report.pairs.to_string()),
                (
                    "Precision",
                    format!("{:.3} ({} false positives)", report.precision, report.false_positives),
                ),
                (
                    "Recall",
                    format!("{:.3} ({} false negatives)", report.recall, report.false_negatives),
                ),
                ("F1", format!("{:.3}", report.f1)),
                (
                    "Matcher",
                    format!("version {}, threshold {}", report.matcher_version, report.threshold),
                ),
            ])
        },
    )?;
    Ok(Exit::Ok)
}

/// Reads at most one byte past the limit, which the list reader then refuses.
fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| files::failure(path, format!("cannot read the file: {error}")))?;
    Ok(bytes)
}

/// Reads the lists, and prints their warnings.
fn load(paths: &[PathBuf]) -> Result<Vec<(String, Watchlist)>, Failure> {
    let contents = paths.iter().map(|path| Ok((path.display().to_string(), read(path)?)));
    let contents = contents.collect::<Result<Vec<_>, Failure>>()?;
    let named: Vec<_> = contents
        .iter()
        .map(|(file, bytes)| (file.as_str(), bytes.as_slice()))
        .collect();
    let lists =
        read_lists(&named).map_err(|failed| files::failure(Path::new(&failed.file), failed.error.to_string()))?;
    for (file, list) in &lists {
        for warning in &list.warnings {
            remark(format!("warning: {file}: {warning}"));
        }
    }
    Ok(lists)
}

fn summary((file, list): (&String, &Watchlist)) -> Value {
    json!({
        "file": file, "format": list.format, "sha256": list.sha256, "aliases_sha256": list.aliases_sha256,
        "published": list.published, "entries": list.entries.len(), "names": list.name_count(),
        "identifiers": list.identifier_count(), "warnings": list.warnings,
    })
}

fn facts(file: &str, list: &Watchlist, screen: Screen) -> String {
    screen.facts(&[
        ("File", file.to_owned()),
        ("Format", list.format.to_string()),
        ("SHA-256", list.sha256.clone()),
        ("Alias file", list.aliases_sha256.clone().unwrap_or_default()),
        ("Published", list.published.clone().unwrap_or_default()),
        ("Entries", list.entries.len().to_string()),
        ("Names", list.name_count().to_string()),
        ("Identifiers", list.identifier_count().to_string()),
    ])
}

fn hits_text(query: &str, hits: &[Hit<'_>], files: &[String], screen: Screen) -> String {
    let query = query.escape_debug();
    if hits.is_empty() {
        return format!("{query}: no hit");
    }
    let title = format!(
        "{query}: {} {}",
        hits.len(),
        if hits.len() == 1 { "hit" } else { "hits" }
    );
    let section = screen.section(&title, |screen| {
        let each = hits.iter().map(|hit| {
            screen.facts(&[
                (
                    "Entry",
                    format!(
                        "{} ({}, {} in {})",
                        hit.entry.caption(),
                        hit.entry.kind,
                        hit.entry.id,
                        files[hit.list]
                    ),
                ),
                ("Matched", format!("{}, score {}", hit.matched, hit.score)),
                ("Reason", hit.reason.clone()),
                ("Listed for", hit.entry.programmes.join(", ")),
            ])
        });
        each.collect::<Vec<_>>().join("\n\n")
    });
    section.trim().to_owned()
}
