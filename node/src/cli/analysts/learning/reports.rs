//! `portcullis evaluate reports`: evaluates the KPI and fairness reports on simulated months with known ground truth.

use clap::Args;
use portcullis_console::report_json;
use portcullis_reports::simulation::{self, Settings};
use portcullis_wire::report::encode_report;

use super::display::Progress;
use crate::cli::analysts::report::render_report;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// `portcullis evaluate reports`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateReportsArgs {
    /// Simulated months for each scenario.
    #[arg(long, value_name = "COUNT", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=2000))]
    pub months: u64,
    /// Containers in a month.
    #[arg(long, value_name = "COUNT", default_value_t = 30_000, value_parser = clap::value_parser!(u64).range(1000..=200_000))]
    pub containers: u64,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
}

pub(super) fn evaluate(output: &mut Output, args: &EvaluateReportsArgs) -> Result<Exit, Failure> {
    let &EvaluateReportsArgs {
        months,
        containers,
        seed,
    } = args;
    let progress = Progress::new("Simulating");
    let document = simulation::evaluate(
        Settings {
            months,
            containers,
            seed,
        },
        &|done, total| progress.update(done, total),
    );
    drop(progress);
    let report = encode_report(document.map_err(|error| Failure::new(Exit::Error, error.to_string()))?);
    output.print_document(|| report_json(&report), |layout| render_report(&report, layout))?;
    Ok(Exit::Ok)
}
