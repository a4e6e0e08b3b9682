//! The KPI sections that break the totals down by day, lane, source, sensor, direction or vessel call.

use std::cmp::Reverse;

use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::id::Timestamp;
use portcullis_domain::routing::Direction;

use super::chart;
use crate::document::{Cell, ChartKind, Column, Measure, Row, Section, Unit};
use crate::kpi::lanes::availability;
use crate::kpi::tally::{LaneTally, Tally, Traffic, Volume};
use crate::period::{DAY_MS, HOUR_MS, utc};
use crate::stats::Rate;
use crate::texts::{keyword, verbatim};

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
        let date = utc(Timestamp(day * DAY_MS)).date().to_string();
        Row::new(
            &date,
            &date,
            [containers, scanned, examined, found].map(Cell::Count).to_vec(),
        )
    });
    let columns = [
        ("containers", detail!("report-containers")),
        ("scanned", detail!("report-scanned")),
        ("examined", detail!("report-examined")),
        ("found", detail!("report-with-a-find")),
    ];
    Section {
        columns: columns.map(|(id, title)| Column::typed(id, title, None)).to_vec(),
        rows: rows.collect(),
        chart: chart(ChartKind::Lines, &["containers", "scanned", "examined"]),
        ..Section::typed("daily", detail!("report-by-day"), detail!("report-notified-utc"), [])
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
        Row::typed(id.to_string(), detail!("report-lane-number", lane = id.0), cells)
    });
    Section {
        columns: vec![
            Column::typed(
                "containers",
                detail!("report-containers"),
                detail!("report-lane-containers-definition"),
            ),
            Column::typed(
                "availability",
                detail!("report-availability"),
                detail!("report-availability-definition"),
            ),
            Column::typed("open_hours", detail!("report-hours-open"), None),
            Column::typed(
                "busy_hours",
                detail!("report-hours-in-passes"),
                detail!("report-hours-in-passes-definition"),
            ),
            Column::typed(
                "false_alarm_rate",
                detail!("report-false-alarms"),
                detail!("report-false-alarms-definition"),
            ),
            Column::typed(
                "hit_rate",
                detail!("report-hit-rate"),
                detail!("report-hit-rate-definition"),
            ),
        ],
        rows: rows.collect(),
        chart: chart(ChartKind::Bars, &["availability"]),
        ..Section::typed("lanes", detail!("report-by-lane"), detail!("report-lane"), [])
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
    let note = detail!("report-sources-note");
    Section {
        columns: vec![
            Column::typed("containers", detail!("report-containers"), None),
            Column::typed(
                "any",
                detail!("report-any-defect"),
                detail!("report-kpi-any-defect-definition"),
            ),
            Column::typed(
                "number",
                detail!("report-bad-number"),
                detail!("report-kpi-bad-number-definition"),
            ),
            Column::typed(
                "hs_code",
                detail!("report-no-hs-code"),
                detail!("report-kpi-no-hs-code-definition"),
            ),
            Column::typed(
                "origin",
                detail!("report-no-origin"),
                detail!("report-kpi-no-origin-definition"),
            ),
            Column::typed(
                "mass",
                detail!("report-no-mass"),
                detail!("report-kpi-no-mass-definition"),
            ),
            Column::typed(
                "contradicted",
                detail!("report-contradicted"),
                detail!("report-kpi-contradicted-definition"),
            ),
        ],
        rows: rows.collect(),
        chart: chart(ChartKind::Bars, &["any"]),
        ..Section::typed(
            "sources",
            detail!("report-data-quality-by-source"),
            detail!("report-source"),
            [note],
        )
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
            Column::typed(
                "measurements",
                detail!("report-measurements"),
                detail!("report-kpi-measurements-definition"),
            ),
            Column::typed(
                "degraded",
                detail!("report-degraded"),
                detail!("report-kpi-degraded-definition"),
            ),
            Column::typed(
                "shielded",
                detail!("report-could-not-see"),
                detail!("report-kpi-could-not-see-definition"),
            ),
        ],
        rows: rows.collect(),
        ..Section::typed(
            "sensors",
            detail!("report-data-quality-by-sensor"),
            detail!("report-sensor"),
            [],
        )
    }
}

pub(super) fn missed_checks(tally: &Tally) -> Section {
    let rows = tally.missed_checks.iter().map(|(check, counts)| {
        let lane = check.lane.map(|lane| lane.0.to_string()).unwrap_or_default();
        let source = check.source.as_ref().map_or("", |source| source.as_str());
        let parts = [
            Some(keyword(check.name.replace('_', " "))),
            check.lane.map(|lane| detail!("report-scope-lane", lane = lane.0)),
            check.source.as_ref().map(verbatim),
        ];
        let title = detail!(
            "report-missed-check",
            parts = Value::list(", ", parts.into_iter().flatten())
        );
        Row::typed(
            format!("{}/{lane}/{source}", check.name),
            title,
            counts.map(Cell::Count).to_vec(),
        )
    });
    Section {
        columns: vec![
            Column::typed(
                "not_made",
                detail!("report-not-made"),
                detail!("report-kpi-not-made-definition"),
            ),
            Column::typed(
                "released",
                detail!("report-released-unchecked"),
                detail!("report-kpi-released-unchecked-definition"),
            ),
        ],
        rows: rows.collect(),
        ..Section::typed(
            "checks",
            detail!("report-checks-not-made"),
            detail!("report-check-lane-device"),
            [],
        )
    }
}

pub(super) fn directions(tally: &Tally) -> Section {
    let rows = tally.directions.iter().map(|(direction, traffic)| {
        let id = direction.map_or("unknown", Direction::as_str);
        Row::typed(id, keyword(id.replace('_', " ")), traffic_cells(traffic))
    });
    Section {
        columns: traffic_columns(),
        rows: rows.collect(),
        ..Section::typed(
            "directions",
            detail!("report-by-direction"),
            detail!("report-direction"),
            [],
        )
    }
}

pub(super) fn vessel_calls(tally: &Tally) -> Section {
    let mut calls = Vec::from_iter(&tally.vessel_calls);
    calls.sort_unstable_by_key(|(_, (latest, _))| Reverse(*latest));
    let mut note = detail!("report-vessel-calls-note");
    if calls.len() > MAX_VESSEL_CALL_ROWS {
        let call_count = calls.len();
        note = detail!(
            "report-vessel-calls-truncated-note",
            note,
            limit = MAX_VESSEL_CALL_ROWS,
            total = call_count
        );
    }
    let rows = calls.into_iter().take(MAX_VESSEL_CALL_ROWS);
    Section {
        columns: traffic_columns(),
        rows: Vec::from_iter(rows.map(|(call, (_, traffic))| Row::new(call, call, traffic_cells(traffic)))),
        ..Section::typed(
            "calls",
            detail!("report-by-vessel-call"),
            detail!("report-vessel-and-voyage"),
            [note],
        )
    }
}

fn traffic_columns() -> Vec<Column> {
    vec![
        Column::typed("containers", detail!("report-containers"), None),
        Column::typed("scanned", detail!("report-scanned"), None),
        Column::typed("held", detail!("report-held"), detail!("report-kpi-held-definition")),
        Column::typed("examined", detail!("report-examined"), None),
        Column::typed("found", detail!("report-with-a-find"), None),
        Column::typed("released", detail!("report-released"), None),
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
