//! `portcullis evaluate schedule`: compares waiting times under the cluster's planner with simpler dispatch rules.

use portcullis_planning::{
    Breakdowns, Conditions, LaneModel, ScheduleReport, Traffic, compare_strategies, read_arrivals, read_lanes,
};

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
            let arrivals =
                read_arrivals(&files::read(file)?).map_err(|error| files::failure(file, error.to_string()))?;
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
    let lanes = match &args.lane_file {
        Some(file) => read_lanes(&files::read(file)?).map_err(|error| files::failure(file, error.to_string()))?,
        None => LaneModel::mixed_lanes(args.lanes as usize),
    };
    let progress = Progress::new("Simulating");
    progress.update(0, 1);
    let report = compare_strategies(&runs, &lanes, conditions(args));
    drop(progress);
    let json = serde_json::to_value(&report).map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    output.print_document(|| json, |layout| render(&report, layout))?;
    Ok(Exit::Ok)
}

fn conditions(args: &EvaluateScheduleArgs) -> Conditions {
    if args.steady {
        return Conditions::STEADY;
    }
    Conditions {
        breakdowns: match args.breakdown {
            Some(minutes) => Breakdowns::Once(u64::from(minutes) * 60_000),
            None => Breakdowns::Random,
        },
        absent_share: f64::from(args.absent) / 100.0,
        ..Conditions::default()
    }
}

fn format_share(share: Option<f64>) -> String {
    share.map_or_else(|| "-".to_owned(), |share| format!("{:.1} %", 100.0 * share))
}

fn render(report: &ScheduleReport, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 8] = [
        Column::key("SENT BY"),
        Column::key("MEAN WAIT").numeric(),
        Column::key("95 %").numeric(),
        Column::key("99 %").numeric(),
        Column::main("LONGEST").numeric(),
        Column::main("LATE").numeric(),
        Column::main("IDLE A DAY").numeric(),
        Column::main("MOVES").numeric(),
    ];
    let results_by_strategy = &report.by_sending;
    let rows = results_by_strategy.iter().map(|result| {
        let waits = result.wait_minutes;
        let strategy_name = result.sending;
        // A container is called again if its lane fails or its truck is absent.
        let repeat_calls_per_container = result.moves;
        let mut row = vec![strategy_name.to_owned()];
        row.extend([waits.mean, waits.p95, waits.p99, waits.max].map(|minutes| format!("{minutes:.1}")));
        row.extend([
            format_share(result.late),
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
        (
            "fewest late",
            format!("{} for any plan on steady lanes", format_share(report.late_bound)),
        ),
    ]);
    let table = layout.table(&COLUMNS, rows.collect());
    format!(
        "{facts}\n\nTimes in minutes. Idle: total time that lanes stood empty while a container they could scan was waiting\n{table}\n"
    )
}
