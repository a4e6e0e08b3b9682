//! `portcullis evaluate selection`: replays past declarations to measure how much fraud a scan budget would find.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use portcullis_config::percent_to_ppm;
use portcullis_learning::Estimate;
use portcullis_learning::risk::Record;
use portcullis_learning::selection::{
    BudgetReport, Pattern, Period, Scenario, SelectionError, SelectionReport, Settings, StrategyResult,
};
use serde_json::json;

use super::display::{Progress, format_metric, percent};
use super::risk::load_declarations;
use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// `portcullis evaluate selection`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateSelectionArgs {
    /// Declarations with outcomes (CSV or xlsx), as for `evaluate risk`. Several files are merged by date.
    #[arg(required = true, value_name = "CSV")]
    pub files: Vec<PathBuf>,
    /// Scan budget, in percent. Repeatable.
    #[arg(long = "budget", value_name = "PERCENT", default_values = ["2", "5", "10"], value_parser = parse_budget)]
    pub budgets_ppm: Vec<u32>,
    /// Length of the initial period, whose outcomes are all known, in days with declarations.
    #[arg(long, value_name = "DAYS", default_value_t = 60, value_parser = clap::value_parser!(u16).range(1..))]
    pub initial_days: u16,
    /// Interval between retrainings, in days with declarations.
    #[arg(long, value_name = "DAYS", default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..))]
    pub retrain_days: u16,
    /// Retrain without inverse-probability weights.
    #[arg(long)]
    pub unweighted: bool,
    /// Weight of a trader's history, as `history` in a policy; 0 ignores it.
    #[arg(long, value_name = "PERMILLE", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(0..=2000))]
    pub history: u32,
    /// Synthetic fraud pattern that starts halfway in the second scenario.
    #[arg(long, value_enum, default_value_t)]
    pub pattern: NewPattern,
    /// Number of further replays, without retraining, that measure the coverage of the intervals.
    #[arg(long, value_name = "COUNT", default_value_t = 20, value_parser = clap::value_parser!(u32).range(0..=1000))]
    pub repeats: u32,
    /// Random seed.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
}

/// The fraud pattern that is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum NewPattern {
    /// Five new importers declare one rare commodity, in 2 % of all declarations.
    #[default]
    Ring,
    /// All declarations of the common HS chapter with the least fraud become fraud.
    Chapter,
}

fn parse_budget(text: &str) -> Result<u32, String> {
    let ppm = text
        .trim()
        .parse()
        .ok()
        .and_then(percent_to_ppm)
        .filter(|ppm| *ppm >= 10);
    ppm.ok_or_else(|| "expected a percentage from 0.001 to 100 with at most four decimals, such as 5".to_owned())
}

pub(super) fn evaluate(output: &mut Output, args: &EvaluateSelectionArgs) -> Result<Exit, Failure> {
    let settings = Settings {
        budgets_ppm: args.budgets_ppm.clone(),
        initial_days: args.initial_days.into(),
        retrain_days: args.retrain_days.into(),
        weighted: !args.unweighted,
        history_permille: args.history,
        pattern: match args.pattern {
            NewPattern::Ring => Pattern::Ring,
            NewPattern::Chapter => Pattern::Chapter,
        },
        repeats: args.repeats,
        seed: args.seed,
    };
    let declarations = read_and_merge(&args.files)?;
    let progress = Progress::new("Replaying");
    let report =
        portcullis_learning::selection::evaluate(&declarations, &settings, &|done, total| progress.update(done, total));
    drop(progress);
    let report = report.map_err(|error| match error {
        // The argument parsers have already validated every setting except the budget.
        SelectionError::Setting(reason) => Failure::usage("--budget", reason),
        _ => Failure::new(Exit::Error, error.to_string()).with_field("--initial-days"),
    })?;
    output.print_document(|| json!(report), |layout| render(&report, layout))?;
    Ok(Exit::Ok)
}

/// Reads the declarations of all files. Rejects a declaration that appears in two files, because it would be replayed
/// with its outcome already known.
fn read_and_merge(paths: &[PathBuf]) -> Result<Vec<Record>, Failure> {
    let mut all = Vec::new();
    let mut first_file_index = BTreeMap::new();
    for (index, path) in paths.iter().enumerate() {
        for record in load_declarations(path)? {
            let first = *first_file_index
                .entry((record.date.clone(), record.id.clone()))
                .or_insert(index);
            if first != index && !record.id.is_empty() {
                let (id, other) = (&record.id, paths[first].display());
                let message = format!("declaration {id:?} is also in {other}; give files that do not overlap");
                return Err(files::failure(path, message));
            }
            all.push(record);
        }
    }
    Ok(all)
}

fn render(report: &SelectionReport, layout: Layout) -> String {
    let describe_period = |period: &Period| {
        let rate = percent(period.fraud_rate);
        format!(
            "{} to {}: {} declarations, {rate} fraud",
            period.from, period.to, period.declarations
        )
    };
    let facts = layout.key_values(&[
        ("initial period", describe_period(&report.initial)),
        ("replayed", describe_period(&report.evaluated)),
        ("adaptive", "a random share, retraining and trader history".to_owned()),
        (
            "injected fraud",
            format!("{} declarations: {}", report.injected, report.injected_pattern),
        ),
    ]);
    let budgets = &report.budgets;
    [
        format!("{facts}\n"),
        layout.section("Finds, with 95 % intervals", |layout| finds_table(budgets, layout)),
        layout.section("With the injected pattern", |layout| {
            pattern_finds_table(budgets, layout)
        }),
        layout.section("Scanned share of the adaptive strategy", |layout| {
            budget_use_table(budgets, layout)
        }),
        layout.section("Estimated fraud rate, with 95 % intervals", |layout| {
            estimates_table(budgets, layout)
        }),
    ]
    .concat()
}

fn budget_label(report: &BudgetReport) -> String {
    format!("{} %", (report.budget * 1e6).round() / 1e4)
}

fn format_estimate(estimate: Estimate) -> String {
    format_metric(&json!(estimate), percent)
}

/// Builds one row per budget and strategy.
fn strategy_rows(
    budgets: &[BudgetReport],
    scenario: fn(&BudgetReport) -> &Scenario,
    cells: fn(&StrategyResult) -> Vec<String>,
) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    for report in budgets {
        let Scenario {
            random,
            fixed,
            adaptive,
            ..
        } = scenario(report);
        for (name, run) in [("random", random), ("fixed model", fixed), ("adaptive", adaptive)] {
            let name = match run.not_retrained {
                0 => name.to_owned(),
                failed => format!("{name} ({failed} retrainings had too few outcomes)"),
            };
            rows.push([vec![budget_label(report), name], cells(run)].concat());
        }
    }
    rows
}

fn finds_table(budgets: &[BudgetReport], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("BUDGET").numeric(),
        Column::key("STRATEGY"),
        Column::key("SCANNED").numeric(),
        Column::key("FINDS").numeric(),
        Column::main("CRITICAL").numeric(),
        Column::main("HIT RATE"),
    ];
    let cells = |run: &StrategyResult| {
        vec![
            percent(run.scanned_share),
            run.finds.to_string(),
            run.critical_finds.to_string(),
            format_estimate(run.hit_rate),
        ]
    };
    layout.table(&COLUMNS, strategy_rows(budgets, |report| &report.recorded, cells))
}

fn pattern_finds_table(budgets: &[BudgetReport], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("BUDGET").numeric(),
        Column::key("STRATEGY"),
        Column::key("FINDS").numeric(),
        Column::key("INJECTED").numeric(),
        Column::main("FOUND OF ITS LATER HALF"),
    ];
    let cells = |run: &StrategyResult| {
        vec![
            run.finds.to_string(),
            run.pattern_finds.unwrap_or(0).to_string(),
            format_metric(&json!(run.late_pattern_recall), percent),
        ]
    };
    layout.table(&COLUMNS, strategy_rows(budgets, |report| &report.new_pattern, cells))
}

fn budget_use_table(budgets: &[BudgetReport], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("BUDGET").numeric(),
        Column::key("PER"),
        Column::key("WITHIN A TENTH").numeric(),
        Column::main("LOWEST").numeric(),
        Column::main("HIGHEST").numeric(),
    ];
    let rows = budgets.iter().flat_map(|report| {
        report.budget_use.spreads.iter().map(|spread| {
            let period_label = spread.declarations.map(|count| format!("{count} declarations"));
            vec![
                budget_label(report),
                period_label.unwrap_or_else(|| "calendar day".to_owned()),
                format!("{} of {}", spread.within_a_tenth, spread.periods),
                percent(spread.lowest),
                percent(spread.highest),
            ]
        })
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Renders the estimated fraud rates. `COVERED` counts the replays whose confidence interval contains the true rate.
fn estimates_table(budgets: &[BudgetReport], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("BUDGET").numeric(),
        Column::key("METHOD"),
        Column::key("ESTIMATE"),
        Column::key("TRUE").numeric(),
        Column::main("COVERED").numeric(),
    ];
    let rows = budgets.iter().flat_map(|report| {
        let (scenario, coverage) = (&report.recorded, &report.coverage);
        let sample = format!("random sample of {}", scenario.sample);
        [
            (
                "inverse probability".to_owned(),
                scenario.weighted_estimate,
                coverage.weighted,
            ),
            (sample, scenario.sample_estimate, coverage.sample),
        ]
        .map(|(method, estimate, covered)| {
            vec![
                budget_label(report),
                method,
                format_estimate(estimate),
                percent(scenario.fraud_rate),
                format!("{covered} of {}", coverage.repeats),
            ]
        })
    });
    layout.table(&COLUMNS, rows.collect())
}
