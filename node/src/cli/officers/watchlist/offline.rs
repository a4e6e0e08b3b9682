//! `portcullis watchlist show`, `watchlist check --list` and `evaluate names`. They work on files, without a cluster.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::Args;
use portcullis_watchlist::{
    DEFAULT_THRESHOLD, Hit, Index, MATCHER_VERSION, MAX_FILE_BYTES, QueryError, Watchlist, evaluate_pairs, read_lists,
    threshold_curve,
};
use serde_json::{Value, json};

use super::text::{self, HitView};
use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::{Output, print_stderr};

/// Arguments of `portcullis evaluate names`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateNamesArgs {
    /// CSV file with the columns name1, name2, is_match and, optionally, schema.
    #[arg(long, value_name = "FILE", required_unless_present_any = ["list", "names"])]
    pairs: Option<PathBuf>,
    /// Print hit rate and recall by threshold for this watch-list file. Repeatable.
    #[arg(long, value_name = "FILE", requires = "names", conflicts_with_all = ["pairs", "threshold"])]
    list: Vec<PathBuf>,
    /// Text file of party names from your own declarations, one on each line.
    #[arg(long, value_name = "FILE", requires = "list", conflicts_with_all = ["pairs", "threshold"])]
    names: Option<PathBuf>,
    /// Minimum score for a hit.
    #[arg(long, default_value_t = DEFAULT_THRESHOLD, value_parser = clap::value_parser!(u8).range(1..=100))]
    threshold: u8,
}

pub(super) fn show(output: &mut Output, files: &[PathBuf]) -> Result<Exit, Failure> {
    let lists = load_lists(files)?;
    let iter_lists = || lists.iter().map(|(file, list)| (file, list));
    output.print_document(
        || json!({ "lists": iter_lists().map(summary_json).collect::<Vec<_>>() }),
        |layout| {
            let texts = iter_lists().map(|(file, list)| render_summary(file, list, layout));
            texts.collect::<Vec<_>>().join("\n\n")
        },
    )?;
    Ok(Exit::Ok)
}

pub(super) fn check(
    output: &mut Output,
    files: &[PathBuf],
    names: &[String],
    ids: &[String],
    threshold: u8,
) -> Result<Exit, Failure> {
    let (files, lists): (Vec<_>, Vec<_>) = load_lists(files)?.into_iter().unzip();
    let index = Index::new(lists);
    let to_failure = |field: &str, error: QueryError| Failure::new(Exit::Error, error.to_string()).with_field(field);
    let mut checks = Vec::new();
    for name in names {
        let hits = index.check_name(name, threshold);
        checks.push((name, hits.map_err(|error| to_failure("NAME", error))?));
    }
    for id in ids {
        checks.push((
            id,
            index.check_identifier(id).map_err(|error| to_failure("--id", error))?,
        ));
    }
    output.print_document(
        || {
            let lists: Vec<_> = files.iter().zip(index.lists()).map(summary_json).collect();
            let checks = checks
                .iter()
                .map(|(query, hits)| json!({ "query": query, "hits": hits }));
            json!({ "lists": lists, "checks": checks.collect::<Vec<_>>() })
        },
        |layout| {
            let texts = checks.iter().map(|(query, hits)| {
                let hits: Vec<_> = hits.iter().map(|hit| hit_view(hit, &files[hit.list])).collect();
                text::render_query_hits(query, &hits, 0, layout)
            });
            texts.collect::<Vec<_>>().join("\n\n")
        },
    )?;
    Ok(Exit::Ok)
}

pub(crate) fn evaluate(output: &mut Output, args: &EvaluateNamesArgs) -> Result<Exit, Failure> {
    match (&args.pairs, &args.names) {
        (Some(pairs), _) => score_pairs(output, pairs, args.threshold),
        (None, Some(names)) => print_threshold_curve(output, &args.list, names),
        (None, None) => Err(Failure::new(Exit::Error, "give --pairs, or --list with --names")),
    }
}

fn print_threshold_curve(output: &mut Output, lists: &[PathBuf], names: &Path) -> Result<Exit, Failure> {
    let declared_names = read_size_limited(names)?;
    let index = Index::new(load_lists(lists)?.into_iter().map(|(_, list)| list).collect());
    let points = threshold_curve(&index, &declared_names).map_err(|error| files::failure(names, error.to_string()))?;
    output.print_document(
        || json!({ "curve": points, "matcher_version": MATCHER_VERSION }),
        |layout| text::render_threshold_curve(&points, layout),
    )?;
    Ok(Exit::Ok)
}

fn score_pairs(output: &mut Output, pairs: &Path, threshold: u8) -> Result<Exit, Failure> {
    let report = evaluate_pairs(&read_size_limited(pairs)?, threshold)
        .map_err(|error| files::failure(pairs, error.to_string()))?;
    output.print_document(
        || json!(report),
        |layout| {
            layout.key_values(&[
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

/// Reads a file, up to one byte more than the size limit, so that the list parser can reject oversized files.
pub(super) fn read_size_limited(path: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| files::failure(path, format!("cannot read the file: {error}")))?;
    Ok(bytes)
}

/// Reads the lists, and prints their warnings.
fn load_lists(paths: &[PathBuf]) -> Result<Vec<(String, Watchlist)>, Failure> {
    let contents = paths
        .iter()
        .map(|path| Ok((path.display().to_string(), read_size_limited(path)?)));
    let contents = contents.collect::<Result<Vec<_>, Failure>>()?;
    let named: Vec<_> = contents
        .iter()
        .map(|(file, bytes)| (file.as_str(), bytes.as_slice()))
        .collect();
    let lists =
        read_lists(&named).map_err(|failed| files::failure(Path::new(&failed.file), failed.error.to_string()))?;
    for (file, list) in &lists {
        for warning in &list.warnings {
            print_stderr(format!("warning: {file}: {warning}"));
        }
    }
    Ok(lists)
}

fn summary_json((file, list): (&String, &Watchlist)) -> Value {
    json!({
        "file": file, "format": list.format, "sha256": list.sha256, "aliases_sha256": list.aliases_sha256,
        "published": list.published, "entries": list.entries.len(), "names": list.name_count(),
        "identifiers": list.identifier_count(), "warnings": list.warnings,
    })
}

fn render_summary(file: &str, list: &Watchlist, layout: Layout) -> String {
    layout.key_values(&[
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

fn hit_view<'a>(hit: &'a Hit<'_>, file: &'a str) -> HitView<'a> {
    HitView {
        list: file,
        id: &hit.entry.id,
        name: hit.entry.display_name(),
        kind: hit.entry.kind.to_string(),
        programmes: &hit.entry.programmes,
        matched: hit.matched,
        score: hit.score.into(),
        reason: &hit.reason,
        addresses: &hit.entry.addresses,
        countries: &hit.entry.countries,
        identifiers: hit.entry.identifiers.iter().map(ToString::to_string).collect(),
    }
}
