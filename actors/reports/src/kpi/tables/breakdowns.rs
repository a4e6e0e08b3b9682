//! The sections that break one scope down by day, lane, source or sensor.

use portcullis_domain::id::Timestamp;

use super::{AVAILABILITY, FALSE_ALARMS, HIT_RATE, chart, section};
use crate::document::{Cell, ChartKind, Column, Measure, Row, Section, Unit};
use crate::kpi::lanes::availability;
use crate::kpi::tally::{LaneWork, Tally, Volume};
use crate::period::{DAY_MS, Date, HOUR_MS};
use crate::stats::Rate;

/// Days without a container get a row, unless there would be more rows than this.
const DAYS_FILLED_MAX: u64 = 1000;

pub(super) fn daily(tally: &Tally) -> Section {
    let days: Vec<u64> = match tally.days.keys().next().zip(tally.days.keys().next_back()) {
        Some((first, last)) if last - first < DAYS_FILLED_MAX => (*first..=*last).collect(),
        _ => tally.days.keys().copied().collect(),
    };
    let rows = days.into_iter().map(|day| {
        let Volume {
            containers,
            scanned,
            examined,
            found,
        } = tally.days.get(&day).copied().unwrap_or_default();
        let date = Date::of(Timestamp(day * DAY_MS)).to_string();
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
        ..section("daily", "By day", "Announced (UTC)", &[])
    }
}

pub(super) fn lanes(tally: &Tally) -> Section {
    let (idle, hours) = (LaneWork::default(), |ms: u64| {
        Cell::Measure(Measure::new(ms as f64 / HOUR_MS as f64, Unit::Number))
    });
    let rows = tally.scope.lanes.iter().map(|(id, lane)| {
        let work = tally.lanes.get(id).unwrap_or(&idle);
        let cells = vec![
            Cell::Count(work.volume.containers),
            availability([lane]),
            hours(lane.open_ms.values().sum()),
            hours(work.busy_ms),
            work.false_alarms.cell(),
            work.volume.hits().cell(),
        ];
        Row::new(id.to_string(), format!("Lane {}", id.0), cells)
    });
    Section {
        columns: vec![
            Column::new("containers", "Containers", "Their latest pass was on this lane."),
            Column::new("availability", "Availability", AVAILABILITY),
            Column::new("open_hours", "Hours open", ""),
            Column::new("busy_hours", "Hours in passes", ""),
            Column::new("false_alarm_rate", "False alarms", FALSE_ALARMS),
            Column::new("hit_rate", "Hit rate", HIT_RATE),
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
    let note = "Each share is of the containers that the source announced first, after all amendments. A container that is \
                declared empty needs no goods.";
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
    let rows = tally.sensors.iter().map(|(sensor, [clear, degraded, shielded])| {
        let total = clear + degraded + shielded;
        let share = |events: &u64| Rate { events: *events, total }.cell();
        Row::new(
            sensor.name(),
            sensor.name(),
            vec![Cell::Count(total), share(degraded), share(shielded)],
        )
    });
    Section {
        columns: vec![
            Column::new(
                "measurements",
                "Measurements",
                "Pieces of evidence that conclusions rest on.",
            ),
            Column::new(
                "degraded",
                "Degraded",
                "Those with reservations about their quality, of all measurements.",
            ),
            Column::new(
                "shielded",
                "Could not see",
                "Those that were shielded or unusable, of all measurements.",
            ),
        ],
        rows: rows.collect(),
        ..section("sensors", "Data quality by sensor", "Sensor", &[])
    }
}
