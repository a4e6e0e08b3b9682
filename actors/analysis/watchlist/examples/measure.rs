//! Reproduces the measurements in `docs/measurements.md`.
//!
//! - `measure names QUERIES LIST...` checks each line of QUERIES against the lists. It prints the hits on standard output,
//!   and hit rates and timings on standard error.
//! - `measure goods QUERIES LIST...` does the same for goods descriptions.
//! - `measure verify QUERIES LIST...` also compares a sample of the names with an exhaustive search.
//! - `measure recall LIST` queries several variants of each entry's primary name, and counts how often the entry is
//!   found.
//! - `measure curve QUERIES LIST...` gives the hit rate and the recall by threshold, like `portcullis evaluate names --list`.
//! - `measure pairs FILE` scores labelled pairs: all of them, and separately a development half and a held-out half.

#![allow(clippy::print_stdout, reason = "a command-line tool")]

use std::error::Error;
use std::time::Instant;

use portcullis_watchlist::{
    DEFAULT_THRESHOLD, Index, evaluate_pairs, memory_to_index, memory_to_read, read_list, read_lists, threshold_curve,
};
use sha2::{Digest as _, Sha256};

/// The maximum number of queries checked against an exhaustive search.
const MAX_VERIFIED_QUERIES: usize = 300;
/// The budget of name comparisons for the exhaustive search. Large lists get fewer verified queries to stay within it.
const COMPARISON_BUDGET: usize = 1_000_000;

fn main() -> Result<(), Box<dyn Error>> {
    match Vec::from_iter(std::env::args().skip(1)).as_slice() {
        [mode, file] if mode == "pairs" => measure_pairs(file),
        [mode, queries, lists @ ..] if ["names", "goods", "verify"].contains(&mode.as_str()) && !lists.is_empty() => {
            measure_queries(queries, lists, mode)
        }
        [mode, queries, lists @ ..] if mode == "curve" && !lists.is_empty() => measure_curve(queries, lists),
        [mode, list] if mode == "recall" => measure_recall(list),
        _ => Err(
            "usage: measure names|goods|verify|curve QUERIES LIST... | measure recall LIST | measure pairs FILE".into(),
        ),
    }
}

fn read(path: &str) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| format!("{path}: {error}"))
}

fn measure_pairs(path: &str) -> Result<(), Box<dyn Error>> {
    let text = String::from_utf8(read(path)?)?;
    // The parity of a row's hash decides which half it belongs to.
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

fn measure_curve(queries: &str, paths: &[String]) -> Result<(), Box<dyn Error>> {
    let mut lists = Vec::new();
    for path in paths {
        lists.push(read_list(&read(path)?)?);
    }
    for point in threshold_curve(&Index::new(lists), &read(queries)?)? {
        println!("{point:.3?}");
    }
    Ok(())
}

fn measure_recall(path: &str) -> Result<(), Box<dyn Error>> {
    let index = Index::new(vec![read_list(&read(path)?)?]);
    type Transform = fn(&str) -> String;
    let transforms: [(&str, Transform); 7] = [
        ("lines of 35 characters", |name| {
            let letters = Vec::from_iter(name.chars());
            Vec::from_iter(letters.chunks(35).map(String::from_iter)).join("\n")
        }),
        ("one word on each line", |name| name.replace(' ', "\n")),
        ("to the order of", |name| format!("TO THE ORDER OF {name}")),
        ("c/o", |name| {
            format!("Example Forwarding GmbH c/o {name}, 12 Dock Road, Hamburg")
        }),
        ("before an address", |name| format!("{name} 12 Dock Road Hamburg")),
        ("between other words", |name| {
            format!("goods held by {name} until further notice")
        }),
        ("cut at 35 characters", |name| name.chars().take(35).collect()),
    ];
    for (title, transform) in transforms {
        // `[names changed, names found]` for the development half and the held-out half.
        let mut counts = [[0_u32; 2]; 2];
        for entry in &index.lists()[0].entries {
            let (name, declared) = (entry.display_name(), transform(entry.display_name()));
            if declared != name {
                let hits = index.check_name(&declared, DEFAULT_THRESHOLD)?;
                let half = &mut counts[usize::from(Sha256::digest(name)[0] & 1)];
                half[0] += 1;
                half[1] += u32::from(hits.iter().any(|hit| hit.entry.id == entry.id));
            }
        }
        let [development, held_out] =
            counts.map(|[all, found]| format!("{:.1} % of {all}", 100.0 * f64::from(found) / f64::from(all)));
        println!("{title}: development {development}, held out {held_out}");
    }
    Ok(())
}

/// Returns the resident and peak memory usage, if the kernel reports them.
fn memory_usage() -> String {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let lines = status
        .lines()
        .filter(|line| line.starts_with("VmRSS") || line.starts_with("VmHWM"));
    Vec::from_iter(lines.flat_map(str::split_whitespace)).join(" ")
}

fn measure_queries(queries: &str, paths: &[String], mode: &str) -> Result<(), Box<dyn Error>> {
    let contents = paths.iter().map(|path| read(path)).collect::<Result<Vec<_>, _>>()?;
    let files = Vec::from_iter(
        paths
            .iter()
            .zip(&contents)
            .map(|(path, bytes)| (path.as_str(), bytes.as_slice())),
    );
    let start = Instant::now();
    let lists = read_lists(&files).map_err(|error| error.to_string())?;
    let estimate = contents.iter().map(|file| memory_to_read(file)).sum::<u64>() >> 10;
    eprintln!(
        "read in {:.2?}; estimate {estimate} kB; {}",
        start.elapsed(),
        memory_usage()
    );
    for (file, list) in &lists {
        let counts = (list.entries.len(), list.name_count(), list.identifier_count());
        eprintln!(
            "{file}: {}, {:?}, (entries, names, identifiers) {counts:?}, {:?}",
            list.format, list.published, list.warnings
        );
    }
    let start = Instant::now();
    drop(contents);
    let lists = Vec::from_iter(lists.into_iter().map(|(_, list)| list));
    let (estimate, names) = (
        memory_to_index(&lists) >> 10,
        lists.iter().map(|list| list.name_count()).sum::<usize>(),
    );
    let index = Index::new(lists);
    eprintln!(
        "indexed in {:.2?}; estimate {estimate} kB; {}",
        start.elapsed(),
        memory_usage()
    );

    let queries = String::from_utf8(read(queries)?)?;
    let queries = Vec::from_iter(queries.lines().filter(|line| line.contains(char::is_alphanumeric)));
    let (mut times, mut best_scores) = (Vec::new(), Vec::new());
    for query in &queries {
        let start = Instant::now();
        let hits = match mode == "goods" {
            true => index.check_prose(query, DEFAULT_THRESHOLD)?,
            false => index.check_name(query, DEFAULT_THRESHOLD)?,
        };
        times.push(start.elapsed());
        if let Some(hit) = hits.first() {
            println!("{}\t{query}\t{}\t{}", hit.score, hit.matched, hit.reason);
            best_scores.push(hit.score);
        }
    }
    times.sort();
    let quantile = |percent: usize| times.get(times.len() * percent / 100).ok_or("the query file is empty");
    eprintln!(
        "{} queries: mean {:.2?}, median {:.2?}, p99 {:.2?}",
        times.len(),
        times.iter().sum::<std::time::Duration>() / times.len().max(1) as u32,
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
    if mode != "verify" {
        return Ok(());
    }
    let sample = Vec::from_iter(
        queries.iter().step_by(
            queries
                .len()
                .div_ceil((COMPARISON_BUDGET / names.max(1)).clamp(1, MAX_VERIFIED_QUERIES)),
        ),
    );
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
