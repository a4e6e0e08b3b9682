//! `portcullis evaluate schedule`: compares waiting times under the cluster's planner with simpler dispatch rules.

use portcullis_learning::schedule::{LaneModel, ScheduleReport, Traffic, compare_strategies, read};

use super::EvaluateScheduleArgs;
use super::display::Progress;
use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Maximum number of containers per run. Larger runs take hours.
const CONTAINERS_MAX: f64 = 1_000_000.0;

pub(super) fn evaluate(output: &mut Output, args: &EvaluateScheduleArgs) -> Result<Exit, Failure> {
    let seeds = (0..args.runs).map(|run| args.seed.wrapping_add(run));
    let runs: Vec<_> = match &args.arrivals {
        Some(file) => {
            let arrivals = read(&files::read(file)?).map_err(|error| files::failure(file, error.to_string()))?;
            seeds.map(|seed| (seed, arrivals.clone())).collect()
        }
        None => {
            let traffic = Traffic {
                per_minute: args.per_minute,
                days: args.days,
            };
            let expected = args.per_minute * args.days * 24.0 * 60.0;
            if !(args.per_minute > 0.0 && args.days > 0.0 && expected <= CONTAINERS_MAX) {
                let message = format!(
                    "this would generate {expected:.0} containers; the number must be above 0 and at most {CONTAINERS_MAX:.0}"
                );
                return Err(Failure::usage("--per-minute", message));
            }
            seeds.map(|seed| (seed, traffic.arrivals(seed))).collect()
        }
    };
    let progress = Progress::new("Simulating");
    progress.update(0, 1);
    let report = compare_strategies(&runs, &LaneModel::mixed_lanes(args.lanes as usize));
    drop(progress);
    let json = serde_json::to_value(&report).map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    output.print_document(|| json, |layout| render(&report, layout))?;
    Ok(Exit::Ok)
}

fn render(report: &ScheduleReport, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 7] = [
        Column::key("SENT BY"),
        Column::key("MEAN WAIT").numeric(),
        Column::key("95 %").numeric(),
        Column::key("99 %").numeric(),
        Column::main("LATE").numeric(),
        Column::main("IDLE A DAY").numeric(),
        Column::main("MOVES").numeric(),
    ];
    let results_by_strategy = &report.by_sending;
    let rows = results_by_strategy.iter().map(|result| {
        let waits = result.wait_minutes;
        let late = result.late.map(|late| format!("{:.1} %", 100.0 * late));
        let strategy_name = result.sending;
        // A container is called to a lane again if the lane that it was first called to fails.
        let repeat_calls_per_container = result.moves;
        let mut row = vec![strategy_name.to_owned()];
        row.extend([waits.mean, waits.p95, waits.p99].map(|minutes| format!("{minutes:.1}")));
        row.extend([
            late.unwrap_or_else(|| "-".to_owned()),
            format!("{:.0}", result.idle_minutes_a_day),
            format!("{repeat_calls_per_container:.2}"),
        ]);
        row
    });
    let facts = layout.key_values(&[
        (
            "containers",
            format!("{} in each of {} runs", report.containers, report.runs),
        ),
        ("lanes", report.lanes.to_string()),
    ]);
    let table = layout.table(&COLUMNS, rows.collect());
    format!(
        "{facts}\n\nTimes in minutes. Idle: total time that lanes stood empty while a container they could scan was waiting\n{table}\n"
    )
}
