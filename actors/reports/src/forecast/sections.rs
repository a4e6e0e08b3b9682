//! The tables of the forecast report.

use libm::{ceil, floor, round};
use portcullis_domain::id::Timestamp;

use super::arrivals::ShiftForecast;
use super::smoothing::ERRORS_MIN;
use super::trends::{FAMILYWISE_ERROR_RATE, FIND_DAYS_MIN, Rise, WINDOW_DAYS};
use super::{Settings, Workload};
use crate::document::{Cell, Chart, ChartKind, Column, Measure, Row, Section, Unit};
use crate::period::format_time;
use crate::stats::{MIN_OBSERVATIONS, Rate};

fn section(id: &str, title: &str, label: &str, columns: Vec<Column>) -> Section {
    Section {
        id: id.to_owned(),
        title: title.to_owned(),
        label: label.to_owned(),
        columns,
        ..Section::default()
    }
}

fn line_chart(columns: &[&str]) -> Option<Chart> {
    Some(Chart {
        kind: ChartKind::Lines,
        columns: columns.iter().map(|id| (*id).to_owned()).collect(),
    })
}

fn shift_row(start: Timestamp, cells: Vec<Cell>) -> Row {
    let time = format_time(start);
    Row::new(format!("{}Z", time.replace(' ', "T")), time, cells)
}

/// Multiplies the forecast by `factor`. The three functions round the lower bound, point value and upper bound.
fn scaled_forecast_cell(
    forecast: &ShiftForecast,
    factor: f64,
    [round_low, round_value, round_high]: [fn(f64) -> f64; 3],
) -> Cell {
    match forecast.arrivals {
        Ok(prediction) => Cell::Measure(Measure {
            interval: Some((
                round_low(prediction.interval.0 * factor),
                round_high(prediction.interval.1 * factor),
            )),
            ..Measure::new(round_value(prediction.value * factor), Unit::Number)
        }),
        Err(have) => Cell::TooFew {
            have: have as u64,
            need: ERRORS_MIN as u64,
        },
    }
}

pub(super) fn arrivals(forecasts: &[ShiftForecast]) -> Section {
    let columns = vec![
        Column::new(
            "announced",
            "Notified",
            "Containers that are already notified with a ready time in this shift.",
        ),
        Column::new(
            "arrivals",
            "Expected arrivals",
            "Those, plus a seasonal forecast of later pre-arrival notices. The 95 % prediction interval comes from \
             the errors of the same forecast for past shifts.",
        ),
    ];
    let mut notes = vec![
        "The first shift is the one in progress. A container arrives at its notified ready time, or else when it is notified."
            .to_owned(),
    ];
    if forecasts.iter().any(|forecast| forecast.arrivals.is_err()) {
        notes.push(format!(
            "A forecast needs a week of history to start from, and then {ERRORS_MIN} past shifts to measure its error on."
        ));
    }
    let rows = forecasts.iter().map(|forecast| {
        let cells = vec![
            Cell::Count(forecast.announced),
            scaled_forecast_cell(forecast, 1.0, [floor, round, ceil]),
        ];
        shift_row(forecast.start, cells)
    });
    Section {
        notes,
        rows: rows.collect(),
        chart: line_chart(&["arrivals"]),
        ..section("arrivals", "Arrivals", "Shift from", columns)
    }
}

pub(super) fn resources(forecasts: &[ShiftForecast], workload: &Workload, settings: &Settings) -> Section {
    let percent = 100.0 * settings.utilisation;
    let definition = |resource_time: &str| {
        format!(
            "Expected arrivals times the {resource_time} per arrival, over {percent:.0} % of the shift, rounded up. The interval is that \
             of the arrivals; plan for its upper bound to cover nearly every shift."
        )
    };
    let columns = vec![
        Column::new("lanes", "Lanes", definition("lane time")),
        Column::new("officers", "Officers", definition("officers' time")),
    ];
    let available_minutes = f64::from(settings.shift_hours) * 60.0 * settings.utilisation;
    let minutes_per_arrival =
        [workload.lane_minutes, workload.officer_minutes].map(|sum| sum / workload.containers.max(1) as f64);
    let cell = |forecast: &ShiftForecast, minutes: f64| match workload.containers {
        have if have < MIN_OBSERVATIONS => Cell::TooFew {
            have,
            need: MIN_OBSERVATIONS,
        },
        _ => scaled_forecast_cell(forecast, minutes / available_minutes, [ceil; 3]),
    };
    let mut notes = vec![format!(
        "Officers' time is {} minutes for each container under review or held, plus each examination's recorded duration, or \
         else {} minutes. Containers that already wait, and peaks within a shift, are not included.",
        settings.review_minutes, settings.examination_minutes
    )];
    if workload.untimed_passes > 0 {
        notes.push("A pass that is known only from a scanner's files counts as one minute of lane time.".to_owned());
    }
    if workload.containers >= MIN_OBSERVATIONS {
        notes.push(format!(
            "Over {} decided containers, an arrival took {:.2} lane minutes and {:.2} officer minutes on average.",
            workload.containers, minutes_per_arrival[0], minutes_per_arrival[1]
        ));
    }
    let rows = forecasts.iter();
    let rows = rows.map(|shift| {
        shift_row(
            shift.start,
            minutes_per_arrival.map(|minutes| cell(shift, minutes)).to_vec(),
        )
    });
    Section {
        notes,
        rows: rows.collect(),
        chart: line_chart(&["lanes", "officers"]),
        ..section("resources", "Lanes and officers needed", "Shift from", columns)
    }
}

/// Shows the rate even for small counts, because Fisher's exact test, which detected the rise, is valid for any sample
/// size.
fn rate_cell(rate: Rate) -> Cell {
    Cell::Measure(Measure {
        interval: Some(rate.interval()),
        events: Some(rate.events),
        total: Some(rate.total),
        ..Measure::new(rate.value(), Unit::Share)
    })
}

pub(super) fn rising_find_rates(rises: &[(Rise, u64)], overall: Rate, test_count: usize) -> Section {
    let [short, middle, long] = WINDOW_DAYS;
    let mut notes = vec![format!(
        "The find rate is finds among the containers that were examined, or scanned and released: {} of {} in this period. \
         Each HS chapter and heading on each route is compared over the last {short}, {middle} and {long} days with the time \
         before, by Fisher's exact test.",
        overall.events, overall.total
    )];
    notes.push(match (rises.len(), overall.events) {
        (0, finds) if finds < u64::from(FIND_DAYS_MIN) => "There are too few finds to test for a rise.".to_owned(),
        (0, _) => "No find rate has risen by more than chance explains. A route without earlier inspections cannot be tested."
            .to_owned(),
        _ => format!(
            "The p-values are corrected for {test_count} tests, so that at most {:.0} % of reports show a rise by chance alone. Better \
             targeting or a better scanner also raises a find rate.",
            100.0 * FAMILYWISE_ERROR_RATE
        ),
    });
    let columns = vec![
        Column::new("days", "Days", "The length of the recent window."),
        Column::new(
            "recent",
            "Recent find rate",
            "Of the containers notified in that window. It was picked for being high, so it overstates the future rate.",
        ),
        Column::new("before", "Earlier find rate", "Of the rest of the period."),
        Column::new("p_value", "Corrected p-value", "One-sided, with Tarone's correction."),
    ];
    let rows = rises.iter().map(|(rise, _)| {
        let p = Cell::Text(format!("{:.1e}", rise.p_value));
        let cells = vec![
            Cell::Count(rise.days),
            rate_cell(rise.recent),
            rate_cell(rise.before),
            p,
        ];
        Row::new(rise.pattern.rule_name(), rise.pattern.title(), cells)
    });
    Section {
        notes,
        rows: rows.collect(),
        ..section("rising", "Rising find rates", "Goods and route", columns)
    }
}

pub(super) fn proposed_rules(rises: &[(Rise, u64)]) -> Section {
    let columns = vec![
        Column::new(
            "matches",
            "Matches in 7 days",
            "Containers of the last seven days whose main goods match. The rule also matches minor goods.",
        ),
        Column::new("condition", "Condition", ""),
        Column::new("command", "Command", ""),
    ];
    let rows = rises.iter().map(|(rise, matches)| {
        let (name, condition) = (rise.pattern.rule_name(), rise.pattern.rule_condition());
        let command = format!(
            "portcullis rule add {name} \"{condition}\" --action scan --on-unknown ignore --reason \"forecast report: {} finds \
             in {} inspections in {} days\"",
            rise.recent.events, rise.recent.total, rise.days
        );
        let cells = vec![Cell::Count(*matches), Cell::Text(condition), Cell::Text(command)];
        Row::new(name, rise.pattern.title(), cells)
    });
    let note = match rises.is_empty() {
        true => "There is nothing to propose.",
        false => "No rule is added automatically. Back-test a condition with `portcullis rule test` first.",
    };
    Section {
        notes: vec![note.to_owned()],
        rows: rows.collect(),
        ..section("proposed_rules", "Proposed targeting rules", "Goods and route", columns)
    }
}

pub(super) fn past_arrivals(shifts: impl Iterator<Item = (Timestamp, u64)>) -> Section {
    let definition = "Containers whose ready time was in this shift.";
    let columns = vec![Column::new("arrivals", "Arrivals", definition)];
    let rows = shifts.map(|(start, count)| shift_row(start, vec![Cell::Count(count)]));
    Section {
        rows: rows.collect(),
        chart: line_chart(&["arrivals"]),
        ..section("past_arrivals", "Arrivals in the past week", "Shift from", columns)
    }
}
