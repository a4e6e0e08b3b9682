use std::collections::BTreeSet;

use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{BootId, CommandNo, EntryNo, Epoch, LaneId, NodeId};
use portcullis_domain::inspection::Stage;
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::routing::Direction;
use portcullis_domain::scan::{PassTiming, ScannerSpec};
use portcullis_domain::selection::Channel;

use super::*;
use crate::document::{Cell, Measure};
use crate::period::{DAY_MS, HOUR_MS, Period};
use crate::simulation::{Scenario, simulate};
use crate::source::MemorySource;

fn month() -> Scenario {
    Scenario::month(3)
}

fn define_lane(lane: u32, sensor: Modality) -> Event {
    let device = DeviceSpec {
        id: "d".parse().unwrap(),
        kind: DeviceKind::Sensor(sensor),
        public_key: [1; 32],
    };
    let spec = LaneSpec {
        id: LaneId(lane),
        terminal: "T1".parse().unwrap(),
        devices: vec![device],
        nodes: Vec::new(),
        usual_pass_s: 60,
        scheduled: true,
    };
    Event::LaneDefined { spec }
}

fn install_scanner(lane: u32, sensors: &[Modality]) -> Event {
    Event::ScannerInstalled {
        spec: ScannerSpec {
            id: "portal".parse().unwrap(),
            terminal: "T1".parse().unwrap(),
            public_key: None,
            quiet_ms: 0,
        },
        lane: LaneId(lane),
        sensors: sensors.to_vec(),
        timing: PassTiming::default(),
    }
}

fn place_lane(lane: u32, node: u64) -> Event {
    Event::Placed {
        key: ActorKey::Lane(LaneId(lane)),
        epoch: Epoch(1),
        node: NodeId(node),
        boot: BootId(1),
        aborted: Vec::new(),
    }
}

fn log_event(source: &mut MemorySource, day: u64, event: Event) {
    let at = month().period.from.plus_millis(day * DAY_MS);
    source.events.push((
        EntryNo(0),
        Leaf {
            number: CommandNo(1),
            at,
            actor: Actor::Cluster,
            event,
            salt: None,
        },
    ));
}

/// Returns a simulated month with eight lanes, where lane `n` is placed on node `n`.
fn simulated_port() -> MemorySource {
    let mut source = simulate(month()).0;
    for lane in 1..=8 {
        log_event(
            &mut source,
            0,
            define_lane(lane, if lane > 4 { Modality::Nqr } else { Modality::Radiography }),
        );
        log_event(&mut source, 0, place_lane(lane, lane.into()));
    }
    source
}

fn run_report(
    source: &MemorySource,
    lanes: &[u32],
    comparison: Option<Comparison>,
    rates: Option<&CostRates>,
) -> Result<Document, Error> {
    let request = Request {
        period: month().period,
        lanes: lanes.iter().copied().map(LaneId).collect(),
        comparison,
    };
    report(source, &request, rates, month().end())
}

#[track_caller]
fn measure(document: &Document, section: &str, row: &str, column: &str) -> Measure {
    match document.cell(section, row, column) {
        Some(Cell::Measure(measure)) => *measure,
        other => panic!("{other:?}"),
    }
}

#[test]
fn counts_match_simulation_and_every_rate_has_definition_and_interval() {
    let (mut source, truth) = (simulated_port(), simulate(month()).1);
    let document = run_report(&source, &[], None, None).unwrap();
    for (row, rate) in [
        ("scan_rate", truth.scanned),
        ("hit_rate", truth.hits),
        ("false_hold_rate", truth.false_holds),
    ] {
        let reported = measure(&document, "rates", row, "value");
        assert_eq!(
            (reported.events, reported.total),
            (Some(rate.events), Some(rate.total)),
            "{row}"
        );
    }
    for section in &document.sections {
        for row in &section.rows {
            assert_eq!(row.cells.len(), section.columns.len());
            for (cell, column) in row.cells.iter().zip(&section.columns) {
                if let Cell::Measure(
                    share @ Measure {
                        unit: crate::document::Unit::Share,
                        ..
                    },
                ) = cell
                {
                    let defined = !row.definition.is_empty() || !column.definition.is_empty();
                    assert!(
                        defined && share.interval.is_some() && share.events.is_some(),
                        "{} {}",
                        row.id,
                        column.id
                    );
                }
            }
        }
    }
    source
        .rows
        .values_mut()
        .take(7)
        .for_each(|facts| facts.stage = Stage::Withdrawn);
    let after_withdrawal = run_report(&source, &[], None, None).unwrap();
    assert_eq!(
        after_withdrawal.cell("counts", "containers", "value"),
        Some(&Cell::Count(29_993))
    );
    assert_eq!(
        after_withdrawal.cell("daily", "2026-03-01", "containers"),
        Some(&Cell::Count(993))
    );
}

#[test]
fn reports_directions_latest_vessel_calls_and_finds_of_closed_visits() {
    let mut source = simulated_port();
    let before = run_report(&source, &[], None, None).unwrap();
    for (index, facts) in source.rows.values_mut().take(303).enumerate() {
        (facts.direction, facts.call) = (Some(Direction::Export), format!("STAR {}", index / 3));
    }
    let found = source
        .rows
        .values_mut()
        .find(|facts| facts.examination_had_find() == Some(true));
    found.unwrap().stage = Stage::Closed;
    let document = run_report(&source, &[], None, None).unwrap();
    for (section, row, column, count) in [
        ("directions", "export", "containers", Some(303)),
        ("directions", "unknown", "containers", Some(29_697)),
        ("calls", "STAR 100", "containers", Some(3)),
        ("calls", "STAR 0", "containers", None),
        ("counts", "closed", "value", Some(1)),
    ] {
        assert_eq!(
            document.cell(section, row, column),
            count.map(Cell::Count).as_ref(),
            "{row}"
        );
    }
    for row in ["containers", "scanned", "found"] {
        assert_eq!(
            document.cell("counts", row, "value"),
            before.cell("counts", row, "value")
        );
    }
}

#[test]
fn empty_port_has_no_rates_and_only_finite_values() {
    let rates = CostRates {
        scan: 1.0,
        ..CostRates::default()
    };
    let document = run_report(&MemorySource::default(), &[], None, Some(&rates)).unwrap();
    assert_eq!(
        document.cell("rates", "hit_rate", "value"),
        Some(&Cell::TooFew { have: 0, need: 20 })
    );
    let cells = document
        .sections
        .iter()
        .flat_map(|section| &section.rows)
        .flat_map(|row| &row.cells);
    assert!(
        cells
            .into_iter()
            .all(|cell| !matches!(cell, Cell::Measure(measure) if measure.value != 0.0))
    );
}

#[test]
fn misses_are_not_estimated_when_examination_probability_is_zero() {
    let mut source = simulated_port();
    source
        .rows
        .values_mut()
        .filter_map(|facts| facts.selection.as_mut())
        .for_each(|selection| selection.examine_ppm = 0);
    let document = run_report(&source, &[], None, None).unwrap();
    assert_eq!(
        document.cell("misses", "missed", "value"),
        Some(&Cell::TooFew { have: 0, need: 20 })
    );
    assert_eq!(
        document.cell("misses", "not_covered", "value"),
        Some(&Cell::Count(30_000))
    );
}

#[test]
fn upper_bound_on_misses_exists_without_finds_and_grows_with_missing_outcomes() {
    let mut source = simulate(Scenario {
        threat_odds: 0.0,
        ..month()
    })
    .0;
    let document = run_report(&source, &[], None, None).unwrap();
    let missed = measure(&document, "misses", "missed", "value");
    // The Poisson upper bound for zero finds is 3.69. One container in 50 is examined at random, so the bound on misses
    // is 3.69 × 50 = 184.
    assert_eq!((missed.value, missed.interval.unwrap().1.round()), (0.0, 184.0));
    assert_eq!(
        document.cell("misses", "detection_rate", "value"),
        Some(&Cell::TooFew { have: 0, need: 5 })
    );
    let random_sample = source
        .rows
        .values_mut()
        .filter(|facts| facts.selection.unwrap().drawn == Some(Channel::Examination));
    random_sample.step_by(2).for_each(|facts| facts.examination = None);
    let (_, high) = measure(
        &run_report(&source, &[], None, None).unwrap(),
        "misses",
        "missed",
        "value",
    )
    .interval
    .unwrap();
    assert!((360.0..380.0).contains(&high), "{high}");
}

#[test]
fn open_lane_incurs_cost_but_is_available_only_while_placed() {
    let mut source = simulated_port();
    log_event(&mut source, 3, Event::LaneClosed { lane: LaneId(5) });
    log_event(&mut source, 9, Event::LaneOpened { lane: LaneId(5) });
    log_event(
        &mut source,
        12,
        Event::NodeDown {
            node: NodeId(5),
            boot: BootId(1),
            aborted: Vec::new(),
        },
    );
    log_event(&mut source, 15, place_lane(5, 1));
    log_event(&mut source, 15, Event::LaneRemoved { lane: LaneId(6) });
    let rates = CostRates {
        lane_hour: 10.0,
        sensor_hours: vec![(Modality::Nqr, 5.0)],
        examination_hour: 2.0,
        ..CostRates::default()
    };
    let document = run_report(&source, &[4, 5, 6], None, Some(&rates)).unwrap();
    let availabilities =
        ["lane-4", "lane-5", "lane-6"].map(|lane| measure(&document, "lanes", lane, "availability").value);
    assert_eq!(availabilities, [1.0, 0.7, 1.0]);
    let cost = |row| measure(&document, "costs", row, "value");
    assert_eq!(cost("lanes").value, 24.0 * (30.0 * 10.0 + (24.0 + 15.0) * 15.0));
    let hits = measure(&document, "rates", "hit_rate", "value");
    assert_eq!(cost("examinations").value, 3.0 * hits.total.unwrap() as f64);
    assert_eq!(
        cost("per_find").value,
        cost("total").value / hits.events.unwrap() as f64
    );
}

#[test]
fn scanner_sensors_count_for_a_lane_only_while_installed_there() {
    let (mut source, scanner) = (simulated_port(), "portal".parse().unwrap());
    log_event(&mut source, 2, install_scanner(1, &[Modality::Radiation]));
    log_event(&mut source, 5, install_scanner(2, &[Modality::Radiation]));
    log_event(&mut source, 15, Event::ScannerRemoved { scanner });
    let rates = CostRates {
        sensor_hours: vec![(Modality::Radiation, 1.0)],
        ..CostRates::default()
    };
    let hours = |lane| {
        measure(
            &run_report(&source, &[lane], None, Some(&rates)).unwrap(),
            "costs",
            "lanes",
            "value",
        )
        .value
    };
    assert_eq!([1, 2, 3].map(hours), [3.0 * 24.0, 10.0 * 24.0, 0.0]);
}

#[test]
fn sensor_comparison_excludes_lanes_with_undeclared_sensors() {
    let mut source = simulated_port();
    log_event(&mut source, 0, install_scanner(1, &[]));
    let document = run_report(&source, &[], Some(Comparison::Sensors(vec![Modality::Nqr])), None).unwrap();
    assert!(
        document
            .notes
            .iter()
            .any(|note| note.ends_with("are not declared: lane 1."))
    );
}

#[test]
fn sensor_comparison_splits_lanes_and_excludes_refitted_lanes() {
    let mut source = simulated_port();
    log_event(&mut source, 10, define_lane(1, Modality::Nqr));
    let document = run_report(&source, &[], Some(Comparison::Sensors(vec![Modality::Nqr])), None).unwrap();
    let titles = Vec::from_iter(document.sections[0].columns.iter().map(|column| column.title.as_str()));
    assert_eq!(
        titles,
        ["With nqr: lanes 5, 6, 7, 8", "Without: lanes 2, 3, 4", "Difference"]
    );
    assert!(
        document
            .notes
            .iter()
            .any(|note| note.ends_with("changed in the period or are not declared: lane 1."))
    );
    // The simulated false alarm rates are 4 % and 8 %.
    let (low, high) = measure(&document, "rates", "false_alarm_rate", "difference")
        .interval
        .unwrap();
    assert!(low < -0.04 && -0.04 < high && high < 0.0, "{low} {high}");
}

#[test]
fn compares_periods_and_rejects_invalid_scopes() {
    let source = simulated_port();
    let halves = Vec::from_iter(month().period.split_evenly(2));
    let request = Request {
        period: halves[1],
        lanes: BTreeSet::new(),
        comparison: Some(Comparison::Period(halves[0])),
    };
    let document = report(&source, &request, None, month().end()).unwrap();
    assert_eq!(
        document.cell("counts", "containers", "compared"),
        Some(&Cell::Count(15_000))
    );
    assert_eq!(
        measure(&document, "throughput", "containers_per_day", "value").value,
        1000.0
    );
    let warns = |document: &Document| document.notes.iter().any(|note| note.contains("differ in length"));
    let shorter = Request {
        comparison: Some(Comparison::Period(Period::last_days(5, halves[0].until))),
        ..request
    };
    assert!(!warns(&document) && warns(&report(&source, &shorter, None, month().end()).unwrap()));
    let overlapping = Period::last_days(5, halves[0].from.plus_millis(HOUR_MS));
    let group = |lanes: &[u32]| Some(Comparison::Lanes(lanes.iter().copied().map(LaneId).collect()));
    for (lanes, comparison, expected) in [
        (&[][..], Some(Comparison::Period(overlapping)), "compare_since_ms: "),
        (&[9], None, "lanes: lane-9 did not exist"),
        (&[1, 2], group(&[2]), "compare_lanes: lane-2 is in both"),
        (&[], group(&[1, 2, 3, 4, 5, 6, 7, 8]), "compare_lanes: no other lane"),
        (
            &[],
            Some(Comparison::Sensors(vec![Modality::Trace])),
            "compare_sensors: no lane had trace",
        ),
    ] {
        let error = run_report(&source, lanes, comparison, None).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn trend_rows_sum_to_report_totals() {
    let document = run_report(&simulated_port(), &[1, 2], None, None).unwrap();
    let trend = document.sections.iter().find(|section| section.id == "trend").unwrap();
    assert_eq!(trend.rows.len(), 5);
    for id in ["containers", "held", "found"] {
        let parts = trend.rows.iter().map(|row| match document.cell("trend", &row.id, id) {
            Some(Cell::Count(count)) => *count,
            other => panic!("{other:?}"),
        });
        assert_eq!(
            document.cell("counts", id, "value"),
            Some(&Cell::Count(parts.sum())),
            "{id}"
        );
    }
}

#[test]
fn checks_not_made_are_counted_by_lane_and_source_and_placeholders_nowhere() {
    let mut source = simulated_port();
    let mut rows = source
        .rows
        .values_mut()
        .filter(|row| row.timeline.released_at.is_some());
    for (lane, is_released) in [(1, true), (1, false), (2, true)] {
        let row = rows.next().unwrap();
        row.timeline.released_at = row.timeline.released_at.filter(|_| is_released);
        row.missed_checks = vec![crate::facts::MissedCheck {
            lane: Some(LaneId(lane)),
            source: Some("scale".parse().unwrap()),
            name: "mass".to_owned(),
        }];
    }
    let mut placeholder = rows.next().unwrap().clone();
    let document = run_report(&source, &[], None, None).unwrap();
    let rows = &document
        .sections
        .iter()
        .find(|section| section.id == "checks")
        .unwrap()
        .rows;
    assert_eq!((&*rows[0].id, &*rows[0].title), ("mass/1/scale", "mass, lane 1, scale"));
    assert_eq!(rows[0].cells, [Cell::Count(2), Cell::Count(1)]);
    assert_eq!(rows[1].cells, [Cell::Count(1), Cell::Count(1)]);

    for stage in [Stage::Announced, Stage::UnderReview, Stage::Withdrawn] {
        (placeholder.placeholder, placeholder.stage) = (true, stage);
        placeholder.no.0 += 1 << 40;
        source.extend([placeholder.clone()]);
    }
    assert_eq!(run_report(&source, &[], None, None).unwrap(), document);
}

#[test]
fn adds_up_duty_and_fines_for_each_currency_separately() {
    use portcullis_domain::examination::Subcategory::Tobacco;
    use portcullis_domain::id::InspectionNo;
    use portcullis_domain::manifest::Amount;

    use crate::facts::{Facts, Revenue};
    let mut source = MemorySource::default();
    for (no, hundredths, currency) in [(1, 10_050, "EUR"), (2, 20_000, "EUR"), (3, 500_000, "XOF")] {
        let (terminal, system) = ("T1".parse().unwrap(), "tos".parse().unwrap());
        let mut facts = Facts::new(InspectionNo(no), month().period.from, terminal, system);
        let currency = currency.into();
        facts.revenue = Some(Box::new(Revenue {
            subcategories: vec![Tobacco, Tobacco],
            duty: vec![Amount { hundredths, currency }],
            fines: Vec::new(),
        }));
        source.extend([facts]);
    }
    let document = run_report(&source, &[], None, None).unwrap();
    let sums = ["duty_eur", "duty_xof", "fines_eur"].map(|row| measure(&document, "revenue", row, "value").value);
    assert_eq!(sums, [300.5, 5000.0, 0.0]);
    assert_eq!(document.cell("revenue", "tobacco", "value"), Some(&Cell::Count(3)));
}
