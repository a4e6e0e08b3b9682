//! The tables of the forecast report.

use std::collections::BTreeSet;

use libm::{ceil, floor, round};
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::id::Timestamp;

use super::arrivals::ShiftForecast;
use super::lanes::{LaneNeeds, ShiftLanes};
use super::smoothing::ERRORS_MIN;
use super::trends::{FAMILYWISE_ERROR_RATE, FIND_DAYS_MIN, Rise, WINDOW_DAYS};
use super::{Settings, Workload};
use crate::document::{Cell, Chart, ChartKind, Column, Measure, Row, Section, Unit};
use crate::period::format_time;
use crate::stats::{MIN_OBSERVATIONS, Rate};
use crate::texts::TypedCell;

fn section(id: &str, title: Detail, label: Detail, columns: Vec<Column>) -> Section {
    Section {
        columns,
        ..Section::typed(id, title, label, [])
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
        Column::typed(
            "announced",
            detail!("report-notified"),
            detail!("report-forecast-notified-definition"),
        ),
        Column::typed(
            "arrivals",
            detail!("report-expected-arrivals"),
            detail!("report-forecast-expected-arrivals-definition"),
        ),
    ];
    let mut notes = vec![detail!("report-arrivals-note")];
    if forecasts.iter().any(|forecast| forecast.arrivals.is_err()) {
        notes.push(detail!("report-forecast-history-note", shifts = ERRORS_MIN));
    }
    let rows = forecasts.iter().map(|forecast| {
        let cells = vec![
            Cell::Count(forecast.announced),
            scaled_forecast_cell(forecast, 1.0, [floor, round, ceil]),
        ];
        shift_row(forecast.start, cells)
    });
    Section {
        rows: rows.collect(),
        chart: line_chart(&["arrivals"]),
        ..section(
            "arrivals",
            detail!("report-arrivals"),
            detail!("report-shift-from"),
            columns,
        )
        .with_notes(notes)
    }
}

/// Returns `quantity` of the likely needs, with its range.
fn needs_cell(needs: Option<&LaneNeeds>, quantity: impl Fn(&ShiftLanes) -> f64) -> Cell {
    let Some(LaneNeeds { likely, range }) = needs else {
        return Cell::Empty;
    };
    let value = quantity(likely);
    Cell::Measure(Measure {
        interval: (range.as_ref()).map(|[low, high]| (quantity(low).min(value), quantity(high).max(value))),
        ..Measure::new(value, Unit::Number)
    })
}

pub(super) fn resources(
    forecasts: &[ShiftForecast],
    needs: &[Option<LaneNeeds>],
    workload: &Workload,
    passes_per_arrival: f64,
    settings: &Settings,
) -> Section {
    let percent = Value::fixed(100.0 * settings.utilisation, 0);
    let mut columns = vec![
        Column::typed(
            "lanes",
            detail!("report-lanes"),
            detail!(
                "report-forecast-lanes-definition",
                utilisation_percent = percent.clone()
            ),
        ),
        Column::typed(
            "officers",
            detail!("report-officers"),
            detail!("report-forecast-officers-definition", utilisation_percent = percent),
        ),
        Column::typed(
            "scans",
            detail!("report-scans"),
            detail!("report-forecast-scans-definition"),
        ),
    ];
    let mut terminals = BTreeSet::from_iter(needs.iter().flatten().flat_map(|shift| shift.likely.by_terminal.keys()));
    if terminals.len() == 1 {
        terminals.clear();
    }
    columns.extend(terminals.iter().map(|terminal| {
        let title = detail!("report-forecast-terminal-lanes", terminal = terminal.as_str());
        Column::typed(format!("lanes:{terminal}"), title, None)
    }));
    let available_minutes = f64::from(settings.shift_hours) * 60.0 * settings.utilisation;
    let officer_minutes = workload.officer_minutes / workload.containers.max(1) as f64;
    let mut notes = vec![detail!(
        "report-officer-time-note",
        review_minutes = Value::number(settings.review_minutes),
        examination_minutes = Value::number(settings.examination_minutes)
    )];
    if needs.iter().flatten().any(|shift| shift.range.is_none()) {
        notes.push(detail!("report-forecast-notified-only-note"));
    }
    if workload.containers >= MIN_OBSERVATIONS {
        notes.push(detail!(
            "report-workload-note",
            containers = workload.containers,
            passes = Value::fixed(passes_per_arrival, 2),
            officer_minutes = Value::fixed(officer_minutes, 2)
        ));
    }
    let rows = forecasts.iter().zip(needs).map(|(shift, needs)| {
        let officers = match workload.containers {
            have @ ..MIN_OBSERVATIONS => Cell::TooFew {
                have,
                need: MIN_OBSERVATIONS,
            },
            _ => scaled_forecast_cell(shift, officer_minutes / available_minutes, [ceil; 3]),
        };
        let mut cells = vec![
            needs_cell(needs.as_ref(), |lanes| lanes.total().into()),
            officers,
            needs_cell(needs.as_ref(), |lanes| round(lanes.passes)),
        ];
        cells.extend(terminals.iter().map(|terminal| {
            needs_cell(needs.as_ref(), |lanes| {
                lanes.by_terminal.get(*terminal).map_or(0.0, |count| f64::from(*count))
            })
        }));
        shift_row(shift.start, cells)
    });
    Section {
        rows: rows.collect(),
        chart: line_chart(&["lanes", "officers"]),
        ..section(
            "resources",
            detail!("report-lanes-and-officers-needed"),
            detail!("report-shift-from"),
            columns,
        )
        .with_notes(notes)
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
    let mut notes = vec![detail!(
        "report-find-rate-note",
        finds = overall.events,
        total = overall.total,
        short_days = short,
        middle_days = middle,
        long_days = long
    )];
    notes.push(match (rises.len(), overall.events) {
        (0, finds) if finds < u64::from(FIND_DAYS_MIN) => detail!("report-rises-too-few-note"),
        (0, _) => detail!("report-no-rises-note"),
        _ => detail!(
            "report-rises-correction-note",
            tests = test_count,
            error_percent = Value::fixed(100.0 * FAMILYWISE_ERROR_RATE, 0)
        ),
    });
    let columns = vec![
        Column::typed(
            "days",
            detail!("report-days"),
            detail!("report-forecast-days-definition"),
        ),
        Column::typed(
            "recent",
            detail!("report-recent-find-rate"),
            detail!("report-forecast-recent-find-rate-definition"),
        ),
        Column::typed(
            "before",
            detail!("report-earlier-find-rate"),
            detail!("report-forecast-earlier-find-rate-definition"),
        ),
        Column::typed(
            "p_value",
            detail!("report-corrected-p-value"),
            detail!("report-forecast-corrected-p-value-definition"),
        ),
    ];
    let rows = rises.iter().map(|(rise, _)| {
        let p_value = format!("{:.1e}", rise.p_value);
        let (mantissa, exponent) = p_value.split_once('e').unwrap_or((&p_value, "0"));
        let cells = [Cell::Count(rise.days), rate_cell(rise.recent), rate_cell(rise.before)];
        let mut cells = Vec::from(cells.map(TypedCell::from));
        cells.push(detail!("report-scientific", mantissa = Value::number(mantissa), exponent).into());
        Row::typed(rise.pattern.rule_name(), rise.pattern.title(), cells)
    });
    Section {
        rows: rows.collect(),
        ..section(
            "rising",
            detail!("report-rising-find-rates"),
            detail!("report-goods-and-route"),
            columns,
        )
        .with_notes(notes)
    }
}

pub(super) fn proposed_rules(rises: &[(Rise, u64)]) -> Section {
    let columns = vec![
        Column::typed(
            "matches",
            detail!("report-matches-in-7-days"),
            detail!("report-forecast-matches-in-7-days-definition"),
        ),
        Column::typed("condition", detail!("report-condition"), None),
        Column::typed("command", detail!("report-command"), None),
    ];
    let rows = rises.iter().map(|(rise, matches)| {
        let (name, condition) = (rise.pattern.rule_name(), rise.pattern.rule_condition());
        let command = format!(
            "portcullis rule add {name} \"{condition}\" --action scan --on-unknown ignore --reason \"forecast report: {} finds \
             in {} inspections in {} days\"",
            rise.recent.events, rise.recent.total, rise.days
        );
        let cells = vec![Cell::Count(*matches), Cell::Text(condition), Cell::Text(command)];
        Row::typed(name, rise.pattern.title(), cells)
    });
    let note = match rises.is_empty() {
        true => detail!("report-no-proposed-rules-note"),
        false => detail!("report-proposed-rules-note"),
    };
    Section {
        rows: rows.collect(),
        ..section(
            "proposed_rules",
            detail!("report-proposed-targeting-rules"),
            detail!("report-goods-and-route"),
            columns,
        )
        .with_notes([note])
    }
}

pub(super) fn past_arrivals(shifts: impl Iterator<Item = (Timestamp, u64)>) -> Section {
    let definition = detail!("report-past-arrivals-definition");
    let columns = vec![Column::typed("arrivals", detail!("report-arrivals"), definition)];
    let rows = shifts.map(|(start, count)| shift_row(start, vec![Cell::Count(count)]));
    Section {
        rows: rows.collect(),
        chart: line_chart(&["arrivals"]),
        ..section(
            "past_arrivals",
            detail!("report-arrivals-in-the-past-week"),
            detail!("report-shift-from"),
            columns,
        )
    }
}
