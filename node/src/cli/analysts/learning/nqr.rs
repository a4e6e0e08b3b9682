//! `portcullis evaluate nqr`: measures the smallest masses that the NQR check detects in simulated packages.

use std::path::{Path, PathBuf};

use clap::Args;
use portcullis_learning::evaluate::{self, NqrTrials};
use portcullis_learning::nqr_file;
use portcullis_simulator::sensors::{Package, Substance};
use serde_json::json;

use super::display::Progress;
use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// `portcullis evaluate nqr`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateNqrArgs {
    /// Packages for each substance and mass.
    #[arg(long, value_name = "COUNT", default_value_t = 50, value_parser = clap::value_parser!(u32).range(10..=10_000))]
    pub packages: u32,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Instead of evaluating, write the readings of three simulated packages to this directory, to try `inspection record-nqr`.
    #[arg(long, value_name = "DIR", conflicts_with = "packages")]
    pub samples_to: Option<PathBuf>,
}

pub(super) fn evaluate(output: &mut Output, args: &EvaluateNqrArgs) -> Result<Exit, Failure> {
    if let Some(directory) = &args.samples_to {
        let saved = write_samples(directory, args.seed)?;
        output.print_document(|| json!({ "files": saved }), |layout| layout.bullets(&saved))?;
        return Ok(Exit::Ok);
    }
    let progress = Progress::new("Checking");
    let report = evaluate::nqr(args.packages, args.seed, &|done, total| progress.update(done, total));
    drop(progress);
    output.print_document(
        || json!(report),
        |layout| {
            let threats = layout.section("Smallest mass found nine times in ten (simulated)", |layout| {
                trials_table(&report.threats, layout)
            });
            threats + &layout.section("Benign packages", |layout| trials_table(&report.benign, layout))
        },
    )?;
    Ok(Exit::Ok)
}

fn trials_table(trials: &[NqrTrials], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("SUBSTANCE"),
        Column::key("KG").numeric(),
        Column::key("PACKAGES").numeric(),
        Column::key("FOUND").numeric(),
        Column::key("FALSE ALARMS").numeric(),
        Column::main("MASKED A THREAT").numeric(),
    ];
    let rows = trials.iter().map(|trial| {
        let counts = [trial.packages, trial.found, trial.false_alarms, trial.masking].map(|count| count.to_string());
        let labels = [trial.substance.to_owned(), trial.kg.to_string()];
        labels.into_iter().chain(counts).collect()
    });
    layout.table(&COLUMNS, rows.collect())
}

fn write_samples(directory: &Path, seed: u64) -> Result<Vec<String>, Failure> {
    std::fs::create_dir_all(directory)
        .map_err(|error| files::failure(directory, format!("cannot create the directory: {error}")))?;
    let mut saved = Vec::new();
    for (name, kg, in_metal) in [
        ("empty", 0.0, false),
        ("cocaine", 1.0, false),
        ("cocaine-in-tin", 1.0, true),
    ] {
        let contents = vec![(Substance::CocaineBase, kg)];
        let readings = Package { contents, in_metal }.readings(seed, name);
        let file = directory.join(format!("{name}.jsonl"));
        files::write(&file, nqr_file::write(&readings))?;
        saved.push(file.display().to_string());
    }
    Ok(saved)
}
