//! `portcullis evaluate forecast`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use portcullis_detectors::table::{Table, excerpt};
use portcullis_reports::forecast::evaluation::{
    Accuracy, SHIFTS_AHEAD, monthly_accuracy, shift_accuracy, trend_detection,
};
use serde_json::{Value, json};

use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// The simulation adds smuggling to one trade route at each of these rates, to test whether the route is detected.
const INJECTED_SMUGGLING_RATES: [f64; 4] = [0.0, 0.15, 0.3, 0.5];
/// Limit on both the number of months and the number of series in a file.
const MAX_DIMENSION: usize = 1200;

/// `portcullis evaluate forecast`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateForecastArgs {
    /// Evaluate on recorded counts instead of simulations: a CSV or xlsx table with a column `month` (YYYY-MM), and one column of
    /// counts for each series.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["ports", "runs", "seed"])]
    pub monthly: Option<PathBuf>,
    /// Number of months at the end of the file to forecast, each one month ahead.
    #[arg(long, default_value_t = 36, requires = "monthly", value_parser = clap::value_parser!(u16).range(1..=120))]
    pub months: u16,
    /// Simulated ports with vessel calls, each forecast for four weeks.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=1000))]
    pub ports: u64,
    /// Simulated months for each strength of the injected smuggling route.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub runs: u64,
    /// The first random seed.
    #[arg(long, default_value_t = 1000)]
    pub seed: u32,
}

pub(super) fn evaluate(output: &mut Output, args: &EvaluateForecastArgs) -> Result<Exit, Failure> {
    match &args.monthly {
        Some(file) => evaluate_recorded(output, file, args.months.into()),
        None => evaluate_simulated(output, args),
    }
    .map(|()| Exit::Ok)
}

fn evaluate_recorded(output: &mut Output, file: &Path, months: usize) -> Result<(), Failure> {
    let (names, series) = parse_series(&files::read(file)?).map_err(|reason| files::failure(file, reason))?;
    let accuracy = monthly_accuracy(&series, months).map_err(|index| {
        let reason = format!(
            "column {:?} needs 32 months from its first count above 0 before the last {months}; lower --months",
            names[index]
        );
        files::failure(file, reason)
    })?;
    output.print_document(
        || json!({ "series": names.len(), "months": months, "by_month": accuracy_json(&accuracy) }),
        |layout| accuracy_table(&[("1 month".to_owned(), accuracy)], layout),
    )
}

fn evaluate_simulated(output: &mut Output, args: &EvaluateForecastArgs) -> Result<(), Failure> {
    let seeds = |count| u64::from(args.seed)..u64::from(args.seed) + count;
    let shifts = Vec::from_iter(SHIFTS_AHEAD.into_iter().zip(shift_accuracy(seeds(args.ports))));
    let detections =
        INJECTED_SMUGGLING_RATES.map(|injected_rate| (injected_rate, trend_detection(seeds(args.runs), injected_rate)));
    output.print_document(
        || {
            let shifts = shifts.iter().map(|(ahead, accuracy)| {
                let mut entry = accuracy_json(accuracy);
                entry["shifts_ahead"] = json!(ahead);
                // WAPE is the weighted absolute percentage error. This baseline counts only announced containers.
                entry["announced_only_wape"] = json!(accuracy.announced_wape());
                entry
            });
            let routes = detections.map(|(injected_rate, detection)| {
                json!({
                    "injected": injected_rate, "months": args.runs,
                    "found": detection.found, "false_alarms": detection.false_alarms,
                })
            });
            json!({ "by_shift": shifts.collect::<Vec<_>>(), "routes": routes })
        },
        |layout| {
            const COLUMNS: [Column<'_>; 4] = [
                Column::key("SMUGGLING").numeric(),
                Column::key("MONTHS").numeric(),
                Column::key("ROUTE FOUND").numeric(),
                Column::key("FALSE ALARMS").numeric(),
            ];
            // Shifts last 8 hours, and each forecast is made 1 hour before the next shift starts.
            let labelled = |(ahead, accuracy): &(usize, Accuracy)| (format!("{} h", 8 * ahead - 7), *accuracy);
            let rows = detections.map(|(injected_rate, detection)| {
                let counts = [args.runs, detection.found, detection.false_alarms].map(|count| count.to_string());
                [format!("{:.0} %", 100.0 * injected_rate)]
                    .into_iter()
                    .chain(counts)
                    .collect()
            });
            let shifts = accuracy_table(&Vec::from_iter(shifts.iter().map(labelled)), layout);
            format!("{shifts}\n\n{}", layout.table(&COLUMNS, rows.to_vec()))
        },
    )
}

fn accuracy_json(accuracy: &Accuracy) -> Value {
    json!({
        "forecasts": accuracy.forecasts, "wape": accuracy.wape(), "seasonal_naive_wape": accuracy.naive_wape(),
        "interval_coverage": accuracy.coverage(), "interval_width": accuracy.relative_interval_width(),
    })
}

fn accuracy_table(rows: &[(String, Accuracy)], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("AHEAD"),
        Column::key("FORECASTS").numeric(),
        Column::key("WAPE").numeric(),
        Column::key("SEASONAL NAIVE").numeric(),
        Column::main("COVERAGE").numeric(),
        Column::main("WIDTH").numeric(),
    ];
    let rows = rows.iter().map(|(ahead, accuracy)| {
        let metrics = [
            accuracy.wape(),
            accuracy.naive_wape(),
            accuracy.coverage(),
            accuracy.relative_interval_width(),
        ];
        let metrics = metrics.map(|share| format!("{:.2} %", 100.0 * share));
        let leading_cells = [ahead.clone(), accuracy.forecasts.to_string()];
        leading_cells.into_iter().chain(metrics).collect()
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Parses a table of monthly counts. Returns the series names and each series' counts in chronological order.
fn parse_series(bytes: &[u8]) -> Result<(Vec<String>, Vec<Vec<f64>>), String> {
    let mut table = Table::read(bytes, &["month"]).map_err(|error| error.to_string())?;
    let month_column = table.column("month").unwrap_or_default();
    let headers = table.header().iter().enumerate();
    let headers = headers.filter(|(index, name)| *index != month_column && !name.trim().is_empty());
    let (columns, names): (Vec<usize>, Vec<String>) = headers.map(|(index, name)| (index, name.clone())).unzip();
    if !(1..=MAX_DIMENSION).contains(&columns.len()) || !(1..=MAX_DIMENSION).contains(&table.rows().count()) {
        return Err(format!(
            "expected 1 to {MAX_DIMENSION} months and 1 to {MAX_DIMENSION} columns of counts"
        ));
    }
    let separators = table.infer_decimal_mark(columns.iter().copied());
    separators.map_err(|error| error.to_string())?;
    let mut months = BTreeMap::new();
    for row in table.rows() {
        let cell_error = |column, problem: &str| {
            let (name, text) = (&table.header()[column], excerpt(row.text(column)));
            format!("line {}, column {name:?}: {text:?} {problem}", row.line)
        };
        let number = month_number(row.text(month_column))
            .ok_or_else(|| cell_error(month_column, "is not a month; write YYYY-MM"))?;
        let counts = columns.iter().map(|column| {
            let count = row.number(*column).ok().filter(|count| (0.0..1e15).contains(count));
            count.ok_or_else(|| cell_error(*column, "is not a count; write digits without separators"))
        });
        let counts = counts.collect::<Result<Vec<f64>, String>>()?;
        if months.insert(number, counts).is_some() {
            return Err(cell_error(month_column, "appears twice"));
        }
    }
    let mut pairs = months.keys().zip(months.keys().skip(1));
    if let Some(missing) = pairs.find_map(|(previous, next)| (previous + 1 != *next).then_some(previous + 1)) {
        return Err(format!("the month {}-{:02} is missing", missing / 12, missing % 12 + 1));
    }
    let series = (0..columns.len()).map(|index| months.values().map(|counts| counts[index]).collect());
    Ok((names, series.collect()))
}

/// Parses a month, or the date of its first day, into months since year 0. The year may come first or last.
fn month_number(text: &str) -> Option<u32> {
    let parts = text.split(['-', '/', '.']).map(|part| part.parse::<u32>().ok());
    let (year, month) = match parts.collect::<Option<Vec<_>>>()?[..] {
        [year @ 1000..=9999, month] | [year @ 1000..=9999, month, 1] | [month, year @ 1000..=9999] => (year, month),
        [1, month, year @ 1000..=9999] | [month, 1, year @ 1000..=9999] => (year, month),
        _ => return None,
    };
    (1..=12).contains(&month).then(|| 12 * year + month - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_format_variants_and_reports_invalid_rows() {
        let clean = parse_series(b"month,North\n2019-12,5\n2020-01,7\n").unwrap();
        assert_eq!(clean.1, [[5.0, 7.0]]);
        for variant in [
            "\u{feff}MONTH;North\r\n01.01.2020;7\r\n01.12.2019;5\r\n",
            "North,Month\n5,12/1/2019\n7,1/1/2020",
        ] {
            assert_eq!(parse_series(variant.as_bytes()).unwrap(), clean);
        }
        for (text, expected) in [
            ("month,North\n2019-11,5\n2020-01,7\n", "2019-12 is missing"),
            ("month,North\n2019-13,5\n", "is not a month"),
            ("month,North\n2019-11,5\n2019-11,5\n", "twice"),
            ("month,North\n2019-11,-5\n", "line 2, column \"North\""),
        ] {
            let error = parse_series(text.as_bytes()).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn monthly_forecasts_of_real_border_crossings_beat_seasonal_naive() {
        const FILE: &str = "arrivals/us-border-trucks-monthly.csv";
        let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
        let Some(bytes) = root.and_then(|root| std::fs::read(root.join(FILE)).ok()) else {
            return portcullis_test_support::Missing::OutsideData.skip(FILE);
        };
        let accuracy = monthly_accuracy(&parse_series(&bytes).unwrap().1, 36).unwrap();
        // The expected value comes from the data set's description.
        assert!((accuracy.naive_wape() - 0.0465).abs() < 0.0001, "{accuracy:?}");
        assert!(accuracy.wape() < accuracy.naive_wape(), "{accuracy:?}");
        assert!(accuracy.forecasts == 360 && accuracy.coverage() > 0.9, "{accuracy:?}");
    }
}
