//! The KPI sections that break the totals down by day, lane, source, sensor, direction or vessel call.

use std::cmp::Reverse;

use portcullis_domain::id::Timestamp;
use portcullis_domain::routing::Direction;

use super::{AVAILABILITY_DEFINITION, FALSE_ALARMS_DEFINITION, HIT_RATE_DEFINITION, chart, section};
use crate::document::{Cell, ChartKind, Column, Measure, Row, Section, Unit};
use crate::kpi::lanes::availability;
use crate::kpi::tally::{LaneTally, Tally, Traffic, Volume};
use crate::period::{DAY_MS, Date, HOUR_MS};
use crate::stats::Rate;

/// Days without a container get a row, unless there would be more rows than this.
const MAX_FILLED_DAYS: u64 = 1000;
const MAX_VESSEL_CALL_ROWS: usize = 100;

pub(super) fn daily(tally: &Tally) -> Section {
    let days: Vec<u64> = match tally
        .volume_by_day
        .keys()
        .next()
        .zip(tally.volume_by_day.keys().next_back())
    {
        Some((first, last)) if last - first < MAX_FILLED_DAYS => (*first..=*last).collect(),
        _ => tally.volume_by_day.keys().copied().collect(),
    };
    let rows = days.into_iter().map(|day| {
        let Volume {
            containers,
            scanned,
            examined,
            found,
        } = tally.volume_by_day.get(&day).copied().unwrap_or_default();
        let date = Date::from_timestamp(Timestamp(day * DAY_MS)).to_string();
        Row::new(
            &date,
            &date,
            [containers, scanned, examined, found].map(Cell::Count).to_vec(),
        )
    });
    let columns = [
        ("containers", "Containers"),
        ("scanned", "Scanned"),
        ("examined", "Examined"),
        ("found", "With a find"),
    ];
    Section {
        columns: columns.map(|(id, title)| Column::new(id, title, "")).to_vec(),
        rows: rows.collect(),
        chart: chart(ChartKind::Lines, &["containers", "scanned", "examined"]),
        ..section("daily", "By day", "Notified (UTC)", &[])
    }
}

pub(super) fn lanes(tally: &Tally) -> Section {
    let (empty_tally, hours_cell) = (LaneTally::default(), |ms: u64| {
        Cell::Measure(Measure::new(ms as f64 / HOUR_MS as f64, Unit::Number))
    });
    let rows = tally.scope.lanes.iter().map(|(id, lane)| {
        let lane_tally = tally.lanes.get(id).unwrap_or(&empty_tally);
        let cells = vec![
            Cell::Count(lane_tally.volume.containers),
            availability([lane]),
            hours_cell(lane.open_ms.values().sum()),
            hours_cell(lane_tally.busy_ms),
            lane_tally.false_alarms.cell(),
            lane_tally.volume.hit_rate().cell(),
        ];
        Row::new(id.to_string(), format!("Lane {}", id.0), cells)
    });
    Section {
        columns: vec![
            Column::new("containers", "Containers", "Their latest pass was on this lane."),
            Column::new("availability", "Availability", AVAILABILITY_DEFINITION),
            Column::new("open_hours", "Hours open", ""),
            Column::new("busy_hours", "Hours in passes", ""),
            Column::new("false_alarm_rate", "False alarms", FALSE_ALARMS_DEFINITION),
            Column::new("hit_rate", "Hit rate", HIT_RATE_DEFINITION),
        ],
        rows: rows.collect(),
        chart: chart(ChartKind::Bars, &["availability"]),
        ..section("lanes", "By lane", "Lane", &[])
    }
}

pub(super) fn sources(tally: &Tally) -> Section {
    let rows = tally.sources.iter().map(|(source, quality)| {
        let total = quality.containers;
        let rates = quality.defects.map(|events| Rate { events, total }.cell());
        Row::new(
            source.as_str(),
            source.as_str(),
            [Cell::Count(total)].into_iter().chain(rates).collect(),
        )
    });
    let note = "Each share is of the containers that the source notified first, after all amendments. A container \
                that is declared empty needs no goods.";
    Section {
        columns: vec![
            Column::new("containers", "Containers", ""),
            Column::new("any", "Any defect", "At least one of the following."),
            Column::new(
                "number",
                "Bad number",
                "The container number is malformed, or its check digit is wrong or missing.",
            ),
            Column::new(
                "hs_code",
                "No HS code",
                "There are no goods, or an item has no code of at least six digits.",
            ),
            Column::new(
                "origin",
                "No origin",
                "There are no goods, or an item has no country of origin.",
            ),
            Column::new("mass", "No mass", "No gross mass is declared."),
            Column::new(
                "contradicted",
                "Contradicted",
                "A later declaration listed other goods, or came after the call-up.",
            ),
        ],
        rows: rows.collect(),
        chart: chart(ChartKind::Bars, &["any"]),
        ..section("sources", "Data quality by source", "Source", &[note])
    }
}

pub(super) fn sensors(tally: &Tally) -> Section {
    let rows = tally.sensors.iter().map(|(sensor, [clear, degraded, inconclusive])| {
        let total = clear + degraded + inconclusive;
        let share = |events: &u64| Rate { events: *events, total }.cell();
        Row::new(
            sensor.name(),
            sensor.name(),
            vec![Cell::Count(total), share(degraded), share(inconclusive)],
        )
    });
    Section {
        columns: vec![
            Column::new(
                "measurements",
                "Measurements",
                "Pieces of evidence used in recommendations.",
            ),
            Column::new(
                "degraded",
                "Degraded",
                "The share of measurements with reduced quality.",
            ),
            Column::new(
                "shielded",
                "Could not see",
                "The share of measurements that were shielded or unusable.",
            ),
        ],
        rows: rows.collect(),
        ..section("sensors", "Data quality by sensor", "Sensor", &[])
    }
}

pub(super) fn directions(tally: &Tally) -> Section {
    let rows = tally.directions.iter().map(|(direction, traffic)| {
        let id = direction.map_or("unknown", Direction::as_str);
        Row::new(id, id.replace('_', " "), traffic_cells(traffic))
    });
    Section {
        columns: traffic_columns(),
        rows: rows.collect(),
        ..section("directions", "By direction", "Direction", &[])
    }
}

pub(super) fn vessel_calls(tally: &Tally) -> Section {
    let mut calls = Vec::from_iter(&tally.vessel_calls);
    calls.sort_unstable_by_key(|(_, (latest, _))| Reverse(*latest));
    let mut note =
        "A container counts for the call that brings it, or else for the one that takes it away. Those without a call are left out."
            .to_owned();
    if calls.len() > MAX_VESSEL_CALL_ROWS {
        let call_count = calls.len();
        note += &format!(
            " These are the latest {MAX_VESSEL_CALL_ROWS} of {call_count} calls; choose a shorter period for the others."
        );
    }
    let rows = calls.into_iter().take(MAX_VESSEL_CALL_ROWS);
    Section {
        columns: traffic_columns(),
        rows: Vec::from_iter(rows.map(|(call, (_, traffic))| Row::new(call, call, traffic_cells(traffic)))),
        ..section("calls", "By vessel call", "Vessel and voyage", &[&note])
    }
}

fn traffic_columns() -> Vec<Column> {
    vec![
        Column::new("containers", "Containers", ""),
        Column::new("scanned", "Scanned", ""),
        Column::new(
            "held",
            "Held",
            "Under review or held, and not only because of the random draw.",
        ),
        Column::new("examined", "Examined", ""),
        Column::new("found", "With a find", ""),
        Column::new("released", "Released", ""),
    ]
}

fn traffic_cells(&Traffic { volume, held, released }: &Traffic) -> Vec<Cell> {
    let counts = [
        volume.containers,
        volume.scanned,
        held,
        volume.examined,
        volume.found,
        released,
    ];
    counts.map(Cell::Count).to_vec()
}
