//! Reproduces the measurements in `docs/watchlists.md`.
//!
//! - `measure names QUERIES LIST...` checks each line of QUERIES against the lists. It prints the hits on standard output,
//!   and hit rates and timings on standard error.
//! - `measure pairs FILE` scores labelled pairs: all of them, and each half of the split by row hash.

#![allow(clippy::print_stdout, reason = "a command-line tool")]

use std::error::Error;
use std::time::Instant;

use portcullis_watchlist::{DEFAULT_THRESHOLD, Index, evaluate_pairs, read_lists};
use sha2::{Digest as _, Sha256};

/// The number of queries that are also compared with every listed name.
const VERIFIED: usize = 300;

fn main() -> Result<(), Box<dyn Error>> {
    match Vec::from_iter(std::env::args().skip(1)).as_slice() {
        [mode, file] if mode == "pairs" => pairs(file),
        [mode, queries, lists @ ..] if mode == "names" && !lists.is_empty() => names(queries, lists),
        _ => Err("usage: measure names QUERIES LIST... | measure pairs FILE".into()),
    }
}

fn read(path: &str) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| format!("{path}: {error}"))
}

fn pairs(path: &str) -> Result<(), Box<dyn Error>> {
    let text = String::from_utf8(read(path)?)?;
    for (title, parities) in [("development", &[0][..]), ("held out", &[1]), ("all", &[0, 1])] {
        let rows = text
            .lines()
            .skip(1)
            .filter(|row| parities.contains(&(Sha256::digest(row)[0] & 1)));
        let part = Vec::from_iter(text.lines().take(1).chain(rows)).join("\n");
        println!("{title}: {:.3?}", evaluate_pairs(part.as_bytes(), DEFAULT_THRESHOLD));
    }
    Ok(())
}

fn names(queries: &str, paths: &[String]) -> Result<(), Box<dyn Error>> {
    let contents = paths.iter().map(|path| read(path)).collect::<Result<Vec<_>, _>>()?;
    let files = Vec::from_iter(
        paths
            .iter()
            .zip(&contents)
            .map(|(path, bytes)| (path.as_str(), bytes.as_slice())),
    );
    let start = Instant::now();
    let lists = read_lists(&files).map_err(|error| error.to_string())?;
    eprintln!("read in {:.2?}", start.elapsed());
    for (file, list) in &lists {
        let counts = (list.entries.len(), list.name_count(), list.identifier_count());
        eprintln!(
            "{file}: {}, {:?}, (entries, names, identifiers) {counts:?}, {:?}",
            list.format, list.published, list.warnings
        );
    }
    let start = Instant::now();
    let index = Index::new(lists.into_iter().map(|(_, list)| list).collect());
    eprintln!("indexed in {:.2?}", start.elapsed());

    let queries = String::from_utf8(read(queries)?)?;
    let queries = Vec::from_iter(queries.lines().filter(|line| line.contains(char::is_alphanumeric)));
    let (mut times, mut best_scores) = (Vec::new(), Vec::new());
    for query in &queries {
        let start = Instant::now();
        let hits = index.check_name(query, DEFAULT_THRESHOLD)?;
        times.push(start.elapsed());
        if let Some(hit) = hits.first() {
            println!("{}\t{query}\t{}\t{}", hit.score, hit.matched, hit.reason);
            best_scores.push(hit.score);
        }
    }
    times.sort();
    let quantile = |percent: usize| times.get(times.len() * percent / 100).ok_or("the query file is empty");
    eprintln!(
        "{} queries: median {:.2?}, p99 {:.2?}",
        times.len(),
        quantile(50)?,
        quantile(99)?
    );
    for threshold in [DEFAULT_THRESHOLD, 80, 90] {
        let count = best_scores.iter().filter(|score| **score >= threshold).count();
        eprintln!(
            "threshold {threshold}: {count} queries with a hit ({:.2} %)",
            100.0 * count as f64 / times.len() as f64
        );
    }
    let sample = Vec::from_iter(queries.iter().step_by(queries.len().div_ceil(VERIFIED)));
    let start = Instant::now();
    for query in &sample {
        if index.check_name(query, 1)? != index.check_name_exhaustively(query, 1)? {
            return Err(format!("the index and the exhaustive search disagree on {query:?}").into());
        }
    }
    eprintln!(
        "{} queries equal the exhaustive search, which took {:.2?}",
        sample.len(),
        start.elapsed()
    );
    Ok(())
}
