//! `portcullis evaluate sensors`: measures each sensor's contribution to narcotics detection on simulated lanes.

use std::path::PathBuf;

use clap::Args;
use portcullis_learning::Estimate;
use portcullis_learning::evaluate::{self, SensorsReport};
use serde_json::json;

use super::Sensors;
use super::display::{Progress, format_metric};
use super::models::ModelStore;
use super::policy::{read_policy, shipped_policy};
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// `portcullis evaluate sensors`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateSensorsArgs {
    /// Containers for each seed. Each takes a fraction of a second of CPU time.
    #[arg(long, default_value_t = 600, value_parser = clap::value_parser!(u32).range(1..))]
    pub containers: u32,
    /// Random seeds, separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "101,102,103")]
    pub seeds: Vec<u64>,
    /// Policy file (TOML); by default the shipped all-detectors policy.
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Trained model that the policy refers to, unless it is built in. Repeatable.
    #[arg(long = "model", value_name = "FILE")]
    pub models: Vec<PathBuf>,
}

pub(super) fn evaluate(output: &mut Output, args: &EvaluateSensorsArgs) -> Result<Exit, Failure> {
    if (1..args.seeds.len()).any(|index| args.seeds[..index].contains(&args.seeds[index])) {
        return Err(Failure::usage(
            "--seeds",
            "a repeated seed would count its containers twice",
        ));
    }
    let policy = match &args.policy {
        Some(file) => read_policy(file)?,
        None => shipped_policy(Sensors::All)?,
    };
    let models = ModelStore::load(&args.models, args.policy.as_deref())?.resolve(&policy)?;
    let progress = Progress::new("Scanning");
    let report = evaluate::sensors(&policy, &models, args.containers, &args.seeds, &|done, total| {
        progress.update(done, total);
    });
    drop(progress);
    let report = report.map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    output.print_document(|| json!(report), |layout| render(&report, layout))?;
    Ok(Exit::Ok)
}

fn render(report: &SensorsReport, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("LEFT OUT"),
        Column::key("NARCOTICS HELD"),
        Column::main("BY SEED"),
        Column::key("COMPLIANT HELD"),
        Column::main("FOUND AT 5 %"),
    ];
    let rate = |rate: Estimate| format_metric(&json!(rate), |share| format!("{:.1} %", 100.0 * share));
    let containers = format!(
        "{}, of them {} with narcotics",
        report.containers, report.with_narcotics
    );
    let facts = layout.key_values(&[("policy", report.policy.clone()), ("containers", containers)]);
    let ablations = &report.without;
    let rows = ablations.iter().map(|ablation| {
        let by_seed = ablation.by_seed.iter().map(|share| format!("{:.0}", 100.0 * share));
        vec![
            ablation.left_out.to_owned(),
            rate(ablation.narcotics_held),
            Vec::from_iter(by_seed).join(", "),
            rate(ablation.innocent_held),
            rate(ablation.found_at_5_percent),
        ]
    });
    let lanes_section = layout.section("Simulated lanes, with 95 % intervals", |layout| {
        layout.table(&COLUMNS, rows.collect())
    });
    let nqr_section = layout.section("NQR alarms for one unloaded package of each held container", |layout| {
        layout.key_values(&[
            ("with narcotics", rate(report.nqr_check_confirms)),
            ("compliant", rate(report.nqr_check_false_alarms)),
        ])
    });
    format!("{facts}\n{lanes_section}{nqr_section}")
}
