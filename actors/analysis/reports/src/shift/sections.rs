//! The tables of the shift report.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::{LaneId, TerminalId, Timestamp};

use super::Shift;
use super::period::{format_local, hours};
use super::tally::{Flow, Limit, Miss, Tally};
use crate::document::{Cell, Chart, ChartKind, Column, Measure, Row, Section, Unit};
use crate::kpi::lanes::{Interruption, InterruptionCause, LaneHistory, availability};
use crate::period::format_time;
use crate::stats::{Rate, measure_if_enough};
use crate::texts::{TypedCell, verbatim};

/// The most containers in the list of misses.
const MISSES_MAX: usize = 50;
/// The fewest busy cycles from which a rate is given.
const CYCLES_MIN: u64 = 5;

pub(super) fn all(shift: &Shift<'_>) -> Vec<Section> {
    let terminals = shift.terminals.iter();
    let mut sections = vec![summary(shift)];
    sections.extend(terminals.map(|(terminal, tally)| by_hour(shift, terminal, tally)));
    sections.extend([lanes(shift), closures(shift), misses(shift)]);
    sections
}

fn flow_columns() -> Vec<Column> {
    vec![
        Column::typed("joined", detail!("report-shift-joined"), None),
        Column::typed("scans", detail!("report-scans"), None),
        Column::typed("longest_queue", detail!("report-shift-longest-queue"), None),
        Column::typed("waiting", detail!("report-shift-waiting"), None),
    ]
}

fn flow_cells(flow: &Flow) -> [Cell; 4] {
    [flow.joined, flow.scans, flow.longest_queue, flow.waiting_at_end].map(Cell::Count)
}

fn duration_cell(ms: u64) -> Cell {
    Cell::Measure(Measure::new(ms as f64 / 1000.0, Unit::Seconds))
}

/// A shift is counted whole, not sampled, so its shares have no interval.
fn share_cell(rate: Rate) -> Cell {
    match rate.total {
        0 => Cell::Empty,
        total => Cell::Measure(Measure {
            events: Some(rate.events),
            total: Some(total),
            ..Measure::new(rate.value(), Unit::Share)
        }),
    }
}

fn time_cell(shift: &Shift<'_>, at: Timestamp) -> TypedCell {
    Cell::Text(format_local(at, &shift.settings.time_zone)).into()
}

fn lane_title(lane: LaneId) -> Detail {
    detail!("report-lane-number", lane = lane.0)
}

fn terminal_cell(lane: &LaneHistory) -> Cell {
    lane.terminal
        .as_ref()
        .map_or(Cell::Empty, |name| Cell::Text(name.to_string()))
}

fn summary(shift: &Shift<'_>) -> Section {
    let mut columns = flow_columns();
    columns.extend([
        Column::typed(
            "missed",
            detail!("report-shift-missed"),
            detail!("report-shift-missed-definition"),
        ),
        Column::typed("deadlines", detail!("report-shift-deadlines"), None),
        Column::typed(
            "past_standard",
            detail!("report-shift-past-standard"),
            detail!("report-shift-past-standard-definition"),
        ),
        Column::typed("standard", detail!("report-shift-standard"), None),
        Column::typed(
            "in_window",
            detail!("report-shift-in-window"),
            detail!("report-shift-in-window-definition"),
        ),
    ]);
    let mut rows = Vec::from_iter(shift.terminals.iter().map(|(terminal, tally)| {
        let cells = summary_cells(shift, tally, duration_cell(shift.standard_ms(terminal)));
        Row::typed(format!("terminal:{terminal}"), verbatim(terminal), cells)
    }));
    if rows.len() != 1 {
        let cells = summary_cells(shift, &shift.total, Cell::Empty);
        rows.push(Row::typed("total", detail!("report-total"), cells));
    }
    Section {
        columns,
        rows,
        ..Section::typed("terminals", detail!("report-terminals"), detail!("report-terminal"), [])
    }
}

fn summary_cells(shift: &Shift<'_>, tally: &Tally, standard: Cell) -> Vec<Cell> {
    let mut cells = Vec::from_iter(tally.flows(&[shift.period]).iter().flat_map(flow_cells));
    cells.extend([
        Cell::Count(tally.miss_count(Limit::Deadline)),
        Cell::Count(tally.deadlines),
        Cell::Count(tally.miss_count(Limit::ServiceStandard)),
        standard,
        share_cell(tally.in_first_window),
    ]);
    cells
}

fn by_hour(shift: &Shift<'_>, terminal: &TerminalId, tally: &Tally) -> Section {
    let zone = &shift.settings.time_zone;
    let hours = hours(shift.period, zone);
    let rows = hours.iter().zip(tally.flows(&hours)).map(|(hour, flow)| {
        let id = format!("{}Z", format_time(hour.from).replace(' ', "T"));
        Row::new(id, format_local(hour.from, zone), flow_cells(&flow).into())
    });
    Section {
        columns: flow_columns(),
        rows: rows.collect(),
        chart: Some(Chart {
            kind: ChartKind::Lines,
            columns: ["longest_queue", "scans"].map(str::to_owned).into(),
        }),
        ..Section::typed(
            format!("hours:{terminal}"),
            detail!("report-shift-by-hour", terminal = terminal.as_str()),
            detail!("report-shift-hour"),
            [],
        )
    }
}

fn lanes(shift: &Shift<'_>) -> Section {
    let columns = vec![
        Column::typed("terminal", detail!("report-terminal"), None),
        Column::typed(
            "availability",
            detail!("report-availability"),
            detail!("report-availability-definition"),
        ),
        Column::typed("scans", detail!("report-scans"), None),
        Column::typed("without_reading", detail!("report-shift-without-reading"), None),
        Column::typed(
            "rate",
            detail!("report-shift-rate"),
            detail!("report-shift-rate-definition"),
        ),
    ];
    let rows = shift.lanes.iter().map(|(id, lane)| {
        let work = shift.passes.work(*id, &lane.interruptions);
        let available = match availability([lane]) {
            Cell::Measure(measure) => Cell::Measure(Measure::new(measure.value, Unit::Share)),
            other => other,
        };
        let rate = measure_if_enough(work.cycles, CYCLES_MIN, || Measure {
            total: Some(work.cycles),
            ..Measure::new(work.per_hour, Unit::Number)
        });
        let [scans, without_reading] = [work.scans, work.passes_without_reading].map(Cell::Count);
        let cells = vec![terminal_cell(lane), available, scans, without_reading, rate];
        Row::typed(id.to_string(), lane_title(*id), cells)
    });
    Section {
        columns,
        rows: rows.collect(),
        ..Section::typed("lanes", detail!("report-by-lane"), detail!("report-lane"), [])
    }
}

fn closures(shift: &Shift<'_>) -> Section {
    let columns = vec![
        Column::typed("from", detail!("report-shift-closed-from"), None),
        Column::typed("until", detail!("report-shift-closed-until"), None),
        Column::typed("duration", detail!("report-shift-closed-duration"), None),
        Column::typed("by", detail!("report-by"), None),
        Column::typed("reason", detail!("report-reason"), None),
    ];
    let mut rows = Vec::new();
    for (id, lane) in &shift.lanes {
        for (number, interruption) in (1..).zip(&lane.interruptions) {
            let cells = closure_cells(shift, interruption);
            rows.push(Row::typed(format!("{id}:{number}"), lane_title(*id), cells));
        }
    }
    Section {
        columns,
        rows,
        ..Section::typed("closures", detail!("report-shift-closures"), detail!("report-lane"), [])
    }
}

fn closure_cells(shift: &Shift<'_>, interruption: &Interruption) -> Vec<TypedCell> {
    let Interruption { from, until, cause } = interruption;
    let (by, reason) = match cause {
        InterruptionCause::Closed { by: Some(by), reason } => (verbatim(by), verbatim(reason)),
        InterruptionCause::Closed { by: None, reason } => (detail!("report-shift-by-calendar"), verbatim(reason)),
        InterruptionCause::Unable(cause) => (
            detail!("report-shift-by-fault"),
            detail!("report-shift-unable", cause = cause.clone()),
        ),
    };
    let duration_ms = until
        .unwrap_or(shift.period.until)
        .millis_since(shift.period.from.max(*from));
    vec![
        time_cell(shift, *from),
        until.map_or_else(|| detail!("report-shift-not-ended").into(), |at| time_cell(shift, at)),
        duration_cell(duration_ms).into(),
        by.into(),
        reason.into(),
    ]
}

fn misses(shift: &Shift<'_>) -> Section {
    let columns = vec![
        Column::typed("terminal", detail!("report-terminal"), None),
        Column::typed("limit", detail!("report-shift-limit"), None),
        Column::typed("due", detail!("report-shift-due"), None),
        Column::typed("late_by", detail!("report-shift-late-by"), None),
    ];
    let mut misses = Vec::from_iter(&shift.total.misses);
    // A container that missed both limits is listed once, with its deadline.
    misses.sort_by_key(|miss| (miss.inspection, miss.limit));
    misses.dedup_by_key(|miss| miss.inspection);
    misses.sort_by_key(|miss| (miss.limit, miss.due_at));
    let note = (misses.len() > MISSES_MAX)
        .then(|| detail!("report-shift-misses-note", shown = MISSES_MAX, all = misses.len()));
    Section {
        columns,
        rows: misses
            .iter()
            .take(MISSES_MAX)
            .map(|miss| miss_row(shift, miss))
            .collect(),
        ..Section::typed("late", detail!("report-shift-late"), detail!("report-shift-case"), note)
    }
}

fn miss_row(shift: &Shift<'_>, miss: &Miss) -> Row {
    let limit = match miss.limit {
        Limit::Deadline => detail!("report-shift-deadline"),
        Limit::ServiceStandard => detail!("report-shift-standard"),
    };
    let late_by: TypedCell = match miss.scanned_at {
        Some(at) => duration_cell(at.millis_since(miss.due_at)).into(),
        None => detail!("report-shift-not-scanned").into(),
    };
    let terminal = Cell::Text(miss.terminal.to_string());
    let cells = vec![terminal.into(), limit.into(), time_cell(shift, miss.due_at), late_by];
    Row::typed(miss.inspection.0.to_string(), verbatim(miss.inspection), cells)
}
