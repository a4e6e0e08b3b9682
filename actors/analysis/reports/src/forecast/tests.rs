use portcullis_domain::id::{InspectionNo, LaneId, Timestamp};
use portcullis_domain::inspection::Stage;

use super::evaluation::{shift_accuracy, trend_detection};
use super::simulation::{MONTH, START, inspections};
use super::trends::fisher_p_value;
use super::{LaneCycle, Settings, forecast_next, report};
use crate::document::{Cell, Document, Row};
use crate::facts::Facts;
use crate::period::{DAY_MS, HOUR_MS, Period};
use crate::source::MemorySource;
use crate::stats::Rate;

fn forecast(rows: Vec<Facts>, history: Period) -> Document {
    let mut source = MemorySource::default();
    source.extend(rows);
    let lanes = [("north", 200), ("south", 90)].map(|(terminal, cycle_s)| LaneCycle {
        terminal: terminal.parse().unwrap(),
        cycle_s,
    });
    report(&source, history, &Settings::default(), &lanes).unwrap()
}

fn rows<'a>(document: &'a Document, section: &str) -> &'a [Row] {
    &document
        .sections
        .iter()
        .find(|candidate| candidate.id == section)
        .unwrap()
        .rows
}

fn value(cell: &Cell) -> f64 {
    match cell {
        Cell::Measure(measure) => measure.value,
        other => panic!("{other:?}"),
    }
}

fn announced(no: u64, at: Timestamp, ready_at: Timestamp) -> Facts {
    let mut row = Facts::new(InspectionNo(no), at, "north".parse().unwrap(), "tos".parse().unwrap());
    row.timeline.ready_at = ready_at;
    row
}

#[test]
fn announced_vessel_increases_arrivals_and_resources() {
    let mut facts = inspections(1, 0.0);
    let berthing_at = MONTH.until.plus_millis(15 * HOUR_MS);
    let vessel = (100_000..100_900).map(|no| announced(no, Timestamp(MONTH.until.0 - HOUR_MS), berthing_at));
    facts.extend(vessel);
    facts.last_mut().unwrap().stage = Stage::Withdrawn;
    let document = forecast(facts, MONTH);
    let (arrivals, resources) = (rows(&document, "arrivals"), rows(&document, "resources"));
    assert_eq!((arrivals.len(), arrivals[2].title.as_str()), (7, "2026-02-04 14:00"));
    assert_eq!(arrivals[2].cells[0], Cell::Count(899));
    // 400 containers a day arrive by truck, and a lane is planned for 14.4 an hour. The vessel leaves seven hours.
    assert!((value(&arrivals[1].cells[1]) - 133.0).abs() <= 1.0, "{arrivals:?}");
    assert!((value(&arrivals[2].cells[1]) - 1032.0).abs() <= 1.0, "{arrivals:?}");
    assert_eq!(value(&resources[1].cells[0]), 2.0);
    assert!((10.0..=11.0).contains(&value(&resources[2].cells[0])), "{resources:?}");
    assert!(value(&resources[2].cells[1]) > 5.0 * value(&resources[1].cells[1]));
}

#[test]
fn untimed_passes_count_towards_lane_demand() {
    let mut facts = inspections(1, 0.0);
    for row in &mut facts {
        (row.timeline.lane, row.timeline.lane_ms, row.timeline.passes) = (Some(LaneId(3)), 0, 0);
    }
    assert_eq!(value(&rows(&forecast(facts, MONTH), "resources")[1].cells[0]), 2.0);
}

/// Returns 2,000 containers of terminal `south` that are selected for a scan.
fn selected_vessel(announced_at: Timestamp, ready_at: Timestamp) -> Vec<Facts> {
    Vec::from_iter((100_000..102_000).map(|no| {
        let mut row = announced(no, announced_at, ready_at);
        (row.terminal, row.lane_use.selected) = ("south".parse().unwrap(), true);
        row
    }))
}

#[test]
fn selected_containers_count_in_full_whatever_share_was_scanned_before() {
    let mut history = inspections(1, 0.0);
    for row in history.iter_mut().filter(|row| !row.no.0.is_multiple_of(10)) {
        row.timeline.passes = 0;
    }
    let south_lanes = |vessel: Vec<Facts>| {
        let document = forecast([history.clone(), vessel].concat(), MONTH);
        value(document.cell("resources", "2026-02-04T06:00Z", "lanes:south").unwrap())
    };
    // From 08:00 to 14:00, a lane that is planned for 32 an hour scans 192 containers.
    let mut vessel = selected_vessel(Timestamp(MONTH.until.0 - HOUR_MS), MONTH.until.plus_millis(8 * HOUR_MS));
    assert_eq!(south_lanes(vessel.clone()), 11.0);

    let mut urgent = vessel.clone();
    for row in &mut urgent[..1000] {
        row.lane_use.due_at = Some(MONTH.until.plus_millis(10 * HOUR_MS));
    }
    let lanes = south_lanes(urgent);
    assert!((16.0..=18.0).contains(&lanes), "1,000 in two hours: {lanes}");

    vessel.iter_mut().for_each(|row| row.lane_use.selected = false);
    assert_eq!(south_lanes(vessel), 2.0, "a tenth will be selected");
}

#[test]
fn a_backlog_needs_lanes_in_the_current_shift_even_without_a_history() {
    let now = START.plus_millis(8 * HOUR_MS);
    let document = forecast(selected_vessel(START, START), Period::last_days(56, now));
    let resources = rows(&document, "resources");
    assert_eq!([0, 2].map(|column| value(&resources[0].cells[column])), [11.0, 2000.0]);
    assert_eq!(resources[1].cells[0], Cell::Empty);
}

#[test]
fn short_history_reports_announcements_without_forecast() {
    let (now, tomorrow) = (START.plus_millis(HOUR_MS), START.plus_millis(DAY_MS));
    for (facts, count) in [(vec![announced(1, START, tomorrow)], 1), (Vec::new(), 0)] {
        let document = forecast(facts, Period::last_days(56, now));
        let too_few = Cell::TooFew { have: 0, need: 20 };
        assert_eq!(
            rows(&document, "arrivals")[3].cells,
            [Cell::Count(count), too_few.clone()]
        );
        let resources = &rows(&document, "resources")[3].cells;
        assert_eq!((resources[0] != Cell::Empty, &resources[1]), (count > 0, &too_few));
    }
}

#[test]
fn rejects_excessive_horizon_or_history() {
    let error_for = |shifts, days| {
        let settings = Settings {
            shifts,
            ..Settings::default()
        };
        let result = report(&MemorySource::default(), Period::last_days(days, START), &settings, &[]);
        result.err().map(|error| error.to_string()).unwrap_or_default()
    };
    assert!(error_for(22, 56).starts_with("shifts") && error_for(0, 732).starts_with("since_ms"));
    assert_eq!(error_for(21, 731), "");
}

#[test]
fn forecasts_periodic_series_containing_zeros() {
    let season = [40.0, 55.0, 0.0];
    let values: Vec<f64> = season.iter().copied().cycle().take(60).collect();
    for (length, next) in [(57, 40.0), (58, 55.0), (59, 0.0)] {
        let prediction = forecast_next(&values[..length], 3).unwrap();
        assert!((prediction.value - next).abs() < 1e-6, "{prediction:?}");
    }
    assert_eq!(
        (forecast_next(&values[..22], 3), forecast_next(&[0.0; 60], 3)),
        (None, None)
    );
}

#[test]
fn shift_forecasts_beat_seasonal_naive_with_adequate_coverage() {
    for accuracy in shift_accuracy(1..3) {
        assert_eq!(accuracy.forecasts, 168);
        assert!(accuracy.wape() < 0.9 * accuracy.naive_wape(), "{accuracy:?}");
        assert!(accuracy.coverage() > 0.88, "{accuracy:?}");
    }
}

#[test]
fn fisher_test_matches_tea_tasting_example() {
    let rate = |events| Rate { events, total: 4 };
    assert!((fisher_p_value(rate(4), rate(0)) - 1.0 / 70.0).abs() < 1e-12);
    assert!((fisher_p_value(rate(3), rate(1)) - 17.0 / 70.0).abs() < 1e-12);
}

#[test]
#[ignore = "slow: statistics"]
fn detects_injected_route_with_few_false_alarms() {
    let injected = trend_detection(0..20, 0.5);
    assert!(injected.found >= 19 && injected.false_alarms <= 1, "{injected:?}");
    // At most 1 % of months should have a false alarm.
    let baseline = trend_detection(0..200, 0.0);
    assert!(baseline.false_alarms <= 2, "{baseline:?}");
}

#[test]
fn single_consignment_is_not_a_trend() {
    let mut facts = inspections(1, 0.0);
    let mut seized = facts.iter().find(|row| row.heading == Some(803)).unwrap().clone();
    (seized.announced_at, seized.examination) = (Timestamp(MONTH.until.0 - DAY_MS / 2), None);
    seized.timeline.seized = true;
    facts.retain(|row| row.heading != Some(803) || row.had_threat() != Some(true));
    facts.extend((100_000..100_030).map(|no| Facts {
        no: InspectionNo(no),
        ..seized.clone()
    }));
    assert_eq!(rows(&forecast(facts, MONTH), "rising"), []);
}

#[test]
fn a_route_is_reported_once_with_a_rule_that_compiles() {
    let mut conditions = std::collections::BTreeSet::new();
    for seed in 0..12 {
        let document = forecast(inspections(seed, 0.8), MONTH);
        let [proposal] = rows(&document, "proposed_rules") else {
            panic!("seed {seed}: {:?}", rows(&document, "rising"))
        };
        let [Cell::Count(1..), Cell::Text(condition), Cell::Text(command)] = &proposal.cells[..] else {
            panic!("{proposal:?}")
        };
        assert!(portcullis_rules::compile(condition).is_ok(), "{condition}");
        assert!(command.contains(&format!("rule add {} \"{condition}\"", proposal.id)));
        conditions.insert(condition.clone());
    }
    assert!(conditions.contains("goods.exists(g, g.hs_code.startsWith('0803') && g.origin == 'EC')"));
}

#[test]
fn transshipment_trend_proposes_dispatch_country_rule() {
    let mut facts = inspections(1, 0.8);
    for row in facts.iter_mut().filter(|row| row.heading == Some(803)) {
        (row.dispatch, row.origin) = (row.origin, None);
    }
    let document = forecast(facts, MONTH);
    let condition = "goods.exists(g, g.hs_code.startsWith('0803')) && container.dispatch_country == 'EC'";
    assert_eq!(
        rows(&document, "proposed_rules")[0].cells[1],
        Cell::Text(condition.to_owned())
    );
    assert!(portcullis_rules::compile(condition).is_ok());
}
