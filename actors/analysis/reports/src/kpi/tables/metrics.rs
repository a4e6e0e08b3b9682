//! The KPI sections with a row for each metric. They have a column for each scope, which is the period and set of lanes
//! being reported on or compared.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::examination::Subcategory;
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::Channel;

use super::chart;
use crate::document::{Cell, ChartKind, Column, Measure, Row, Section, Unit};
use crate::kpi::costs::CostRates;
use crate::kpi::lanes::availability;
use crate::kpi::tally::{Durations, Tally};
use crate::period::DAY_MS;
use crate::stats::{Rate, difference, measure_if_enough, poisson_interval};
use crate::texts::keyword;

struct MetricTable<'a> {
    tallies: &'a [Tally],
    section: Section,
}

impl<'a> MetricTable<'a> {
    fn new(tallies: &'a [Tally], id: &str, title: Detail, note: Option<Detail>) -> Self {
        let scopes = ["value", "compared"].into_iter().zip(tallies);
        let mut columns = Vec::from_iter(scopes.map(|(id, tally)| Column::typed(id, tally.scope.title.clone(), None)));
        if tallies.len() > 1 {
            let definition = detail!("report-difference-definition");
            columns.push(Column::typed("difference", detail!("report-difference"), definition));
        }
        let section = Section {
            columns,
            ..Section::typed(id, title, detail!("report-metric"), note)
        };
        Self { tallies, section }
    }

    fn add_row(&mut self, id: &str, title: Detail, definition: Detail, cell: &dyn Fn(&Tally) -> Cell) {
        let mut cells = Vec::from_iter(self.tallies.iter().map(cell));
        if let [first, second] = cells.as_slice() {
            cells.push(difference(first, second));
        }
        self.section
            .rows
            .push(Row::typed(id, title, cells).with_definition(definition));
    }

    fn add_count(&mut self, id: &str, title: Detail, definition: Detail, count: &dyn Fn(&Tally) -> u64) {
        self.add_row(id, title, definition, &|tally| Cell::Count(count(tally)));
    }

    fn add_rate(&mut self, id: &str, title: Detail, definition: Detail, rate: &dyn Fn(&Tally) -> Rate) {
        self.add_row(id, title, definition, &|tally| rate(tally).cell());
    }
}

pub(super) fn outcomes(tallies: &[Tally]) -> Section {
    let note = detail!("report-held-for-cause-note");
    let mut table = MetricTable::new(
        tallies,
        "rates",
        detail!("report-controls-and-their-results"),
        Some(note),
    );
    let share_of_all = |tally: &Tally, events| Rate {
        events,
        total: tally.volume.containers,
    };
    table.add_rate(
        "scan_rate",
        detail!("report-scanned"),
        detail!("report-scan-rate-definition"),
        &|t| share_of_all(t, t.volume.scanned),
    );
    table.add_rate(
        "hold_rate",
        detail!("report-held-for-cause"),
        detail!("report-hold-rate-definition"),
        &|t| share_of_all(t, t.counts.held),
    );
    table.add_rate(
        "examination_rate",
        detail!("report-examined"),
        detail!("report-examination-rate-definition"),
        &|t| share_of_all(t, t.volume.examined),
    );
    table.add_rate(
        "hit_rate",
        detail!("report-hit-rate"),
        detail!("report-hit-rate-definition"),
        &|t| t.volume.hit_rate(),
    );
    table.add_rate(
        "targeted_hit_rate",
        detail!("report-hit-rate-of-targeting"),
        detail!("report-kpi-hit-rate-of-targeting-definition"),
        &|t| t.volume.hit_rate().without(t.random_hits),
    );
    table.add_rate(
        "random_hit_rate",
        detail!("report-hit-rate-of-the-random-sample"),
        detail!("report-kpi-hit-rate-of-the-random-sample-definition"),
        &|t| t.random_hits,
    );
    table.add_rate(
        "false_hold_rate",
        detail!("report-false-holds"),
        detail!("report-false-hold-rate-definition"),
        &|t| t.false_hold_rate,
    );
    table.add_rate(
        "false_alarm_rate",
        detail!("report-false-alarms-of-scans"),
        detail!("report-false-alarms-definition"),
        &|t| t.false_alarms,
    );
    table.add_rate(
        "false_hold_share",
        detail!("report-holds-that-found-nothing"),
        detail!("report-kpi-holds-that-found-nothing-definition"),
        &|t| t.holds_without_find,
    );
    table.section.chart = chart(ChartKind::Bars, &["value", "compared"][..tallies.len()]);
    table.section
}

pub(super) fn misses(tallies: &[Tally]) -> Section {
    let note = detail!("report-misses-method-note");
    let mut table = MetricTable::new(tallies, "misses", detail!("report-estimated-misses"), Some(note));
    if !tallies[0].scope.whole_port {
        table.section.push_note(detail!("report-misses-lanes-note"));
    }
    if tallies.iter().any(|tally| tally.misses.uncovered > 0) {
        let note = detail!("report-misses-uncovered-note");
        table.section.push_note(note);
    }
    table.add_row(
        "missed",
        detail!("report-missed-threats"),
        detail!("report-kpi-missed-threats-definition"),
        &|t| t.misses.missed(),
    );
    table.add_row(
        "detection_rate",
        detail!("report-detection-rate"),
        detail!("report-kpi-detection-rate-definition"),
        &|t| t.misses.detection_rate(),
    );
    table.add_row(
        "threat_rate",
        detail!("report-threat-rate"),
        detail!("report-kpi-threat-rate-definition"),
        &|t| t.misses.threat_rate(),
    );
    table.add_count(
        "threats_found",
        detail!("report-threats-found"),
        detail!("report-kpi-threats-found-definition"),
        &|t| t.misses.found,
    );
    table.add_count(
        "covered",
        detail!("report-covered-containers"),
        detail!("report-kpi-covered-containers-definition"),
        &|t| t.misses.covered,
    );
    table.add_count(
        "not_covered",
        detail!("report-containers-not-covered"),
        detail!("report-kpi-containers-not-covered-definition"),
        &|t| t.misses.uncovered,
    );
    table.add_count(
        "without_outcome",
        detail!("report-due-without-an-outcome"),
        detail!("report-kpi-due-without-an-outcome-definition"),
        &|t| t.misses.without_outcome(),
    );
    table.section
}

pub(super) fn throughput(tallies: &[Tally]) -> Section {
    let mut table = MetricTable::new(tallies, "throughput", detail!("report-throughput"), None);
    let per_day = |tally: &Tally, count: u64| {
        let days = tally.scope.elapsed_ms.max(1) as f64 / DAY_MS as f64;
        measure_if_enough(count, crate::stats::MIN_OBSERVATIONS, || {
            let (low, high) = poisson_interval(count);
            Measure {
                interval: Some((low / days, high / days)),
                total: Some(count),
                ..Measure::new(count as f64 / days, Unit::Number)
            }
        })
    };
    table.add_row(
        "containers_per_day",
        detail!("report-containers-a-day"),
        detail!("report-kpi-containers-a-day-definition"),
        &|t| per_day(t, t.volume.containers),
    );
    table.add_row(
        "scans_per_day",
        detail!("report-scans-a-day"),
        detail!("report-kpi-scans-a-day-definition"),
        &|t| per_day(t, t.volume.scanned),
    );
    table.add_count(
        "peak_hour",
        detail!("report-busiest-hour"),
        detail!("report-kpi-busiest-hour-definition"),
        &|t| t.passes_by_hour.values().copied().max().unwrap_or(0),
    );
    table.add_row(
        "availability",
        detail!("report-lane-availability"),
        detail!("report-availability-definition"),
        &|t| availability(t.scope.lanes.values()),
    );
    table.section
}

pub(super) fn times(tallies: &[Tally]) -> Section {
    let note = detail!("report-times-note");
    let mut table = MetricTable::new(
        tallies,
        "times",
        detail!("report-waiting-and-release-times"),
        Some(note),
    );
    let mut add_rows = |id: &str, title: Detail, definition: Detail, durations: fn(&Tally) -> &Durations| {
        table.add_row(
            &format!("{id}_mean"),
            detail!("report-metric-mean", metric = title),
            definition.clone(),
            &|t| durations(t).mean(),
        );
        for (suffix, title, share) in [
            ("median", detail!("report-metric-median", metric = title), 0.5),
            ("p90", detail!("report-metric-p90", metric = title), 0.9),
        ] {
            table.add_row(&format!("{id}_{suffix}"), title, definition.clone(), &|t| {
                durations(t).quantile(share)
            });
        }
    };
    add_rows(
        "waiting",
        detail!("report-wait-for-a-lane"),
        detail!("report-kpi-wait-for-a-lane-definition"),
        |t| &t.wait_times,
    );
    add_rows(
        "in_lane",
        detail!("report-time-in-a-lane"),
        detail!("report-kpi-time-in-a-lane-definition"),
        |t| &t.lane_times,
    );
    add_rows(
        "holding",
        detail!("report-time-held"),
        detail!("report-kpi-time-held-definition"),
        |t| &t.hold_times,
    );
    add_rows(
        "release",
        detail!("report-release-time"),
        detail!("report-kpi-release-time-definition"),
        |t| &t.release_times,
    );
    add_rows(
        "controlled_release",
        detail!("report-release-time-if-controlled"),
        detail!("report-kpi-release-time-if-controlled-definition"),
        |t| &t.controlled_release_times,
    );
    table.add_count(
        "open",
        detail!("report-open-cases"),
        detail!("report-kpi-open-cases-definition"),
        &|t| t.counts.open,
    );
    table.section
}

pub(super) fn costs(tallies: &[Tally], rates: Option<&CostRates>) -> Section {
    let Some(rates) = rates else {
        let note = detail!("report-no-cost-rates-note");
        return Section::typed("costs", detail!("report-costs"), None, [note]);
    };
    let title = detail!("report-costs-in-currency", currency = rates.currency);
    let note = detail!("report-costs-note");
    let mut table = MetricTable::new(tallies, "costs", title, Some(note));
    table.add_row(
        "per_inspection",
        detail!("report-cost-per-inspection"),
        detail!("report-kpi-cost-per-inspection-definition"),
        &|t| rates.per_inspection(t),
    );
    table.add_row(
        "per_find",
        detail!("report-cost-per-find"),
        detail!("report-kpi-cost-per-find-definition"),
        &|t| rates.per_find(t),
    );
    let mut add_cost_row = |id, title, definition: Detail, cost: fn(&CostRates, &Tally) -> f64| {
        table.add_row(id, title, definition, &|t| {
            Cell::Measure(Measure::new(cost(rates, t), Unit::Money))
        });
    };
    let sensors = rates
        .sensor_hours
        .iter()
        .map(|(sensor, rate)| detail!("report-sensor-surcharge", rate = Value::number(rate), sensor));
    add_cost_row(
        "lanes",
        detail!("report-lanes"),
        detail!(
            "report-lane-cost-definition",
            rate = Value::number(rates.lane_hour),
            surcharges = Value::list("", sensors)
        ),
        CostRates::lane_cost,
    );
    add_cost_row(
        "scans",
        detail!("report-scans"),
        detail!("report-scan-cost-definition", rate = Value::number(rates.scan)),
        CostRates::scan_cost,
    );
    add_cost_row(
        "rulings",
        detail!("report-decisions"),
        detail!("report-decision-cost-definition", rate = Value::number(rates.ruling)),
        CostRates::ruling_cost,
    );
    add_cost_row(
        "examinations",
        detail!("report-examinations"),
        detail!(
            "report-examination-cost-definition",
            rate = Value::number(rates.examination),
            hourly_rate = Value::number(rates.examination_hour)
        ),
        CostRates::examination_cost,
    );
    add_cost_row(
        "total",
        detail!("report-total"),
        detail!("report-total-cost-definition"),
        CostRates::total_cost,
    );
    table.section
}

/// Builds the section on revenue results. Each currency has its own rows.
pub(super) fn revenue(tallies: &[Tally]) -> Section {
    let note = detail!("report-revenue-note");
    let mut table = MetricTable::new(tallies, "revenue", detail!("report-revenue"), Some(note));
    for subcategory in Subcategory::ALL {
        let title = match subcategory {
            Subcategory::Tobacco => detail!("report-tobacco"),
            Subcategory::Counterfeits => detail!("report-counterfeits"),
            Subcategory::Undervaluation => detail!("report-undervaluation"),
        };
        let definition = detail!("report-subcategory-definition");
        table.add_count(subcategory.as_str(), title, definition, &|t| {
            t.subcategories.get(&subcategory).copied().unwrap_or(0)
        });
    }
    for currency in BTreeSet::from_iter(tallies.iter().flat_map(|tally| tally.charges.keys())) {
        let rows = [
            ("duty", detail!("report-duty-assessed", currency)),
            ("fines", detail!("report-fines-assessed", currency)),
        ];
        for (index, (name, title)) in rows.into_iter().enumerate() {
            let id = format!("{name}_{}", currency.to_ascii_lowercase());
            table.add_row(&id, title, detail!("report-charges-definition"), &|t| {
                let hundredths = t.charges.get(currency).map_or(0, |sums| sums[index]);
                Cell::Measure(Measure::new(hundredths as f64 / 100.0, Unit::Money))
            });
        }
    }
    table.section
}

pub(super) fn counts(tallies: &[Tally]) -> Section {
    let mut table = MetricTable::new(tallies, "counts", detail!("report-counts"), None);
    table.add_count(
        "containers",
        detail!("report-containers"),
        detail!("report-kpi-containers-definition"),
        &|t| t.volume.containers,
    );
    table.add_count(
        "withdrawn",
        detail!("report-withdrawn"),
        detail!("report-kpi-withdrawn-definition"),
        &|t| t.counts.withdrawn,
    );
    table.add_count(
        "closed",
        detail!("report-closed-unreleased"),
        detail!("report-kpi-closed-unreleased-definition"),
        &|t| t.counts.closed,
    );
    for channel in Channel::ALL {
        let (id, title) = (
            format!("channel_{}", channel.as_str()),
            detail!("report-channel", channel = keyword(channel.as_str().replace('_', " "))),
        );
        table.add_count(&id, title, detail!("report-channel-definition"), &|t| {
            t.counts.channels.get(&channel).copied().unwrap_or(0)
        });
    }
    table.add_count(
        "random_sample",
        detail!("report-random-sample"),
        detail!("report-kpi-random-sample-definition"),
        &|t| t.counts.random_sample,
    );
    table.add_count(
        "concluded",
        detail!("report-through-a-lane-or-scanner"),
        detail!("report-kpi-through-a-lane-or-scanner-definition"),
        &|t| t.counts.concluded,
    );
    table.add_count(
        "scanned",
        detail!("report-scanned"),
        detail!("report-kpi-scanned-definition"),
        &|t| t.volume.scanned,
    );
    table.add_count(
        "observed",
        detail!("report-observed"),
        detail!("report-kpi-observed-definition"),
        &|t| t.counts.observed,
    );
    for (tier, name) in [
        (Tier::Release, "release"),
        (Tier::Review, "review"),
        (Tier::Exam, "exam"),
    ] {
        let (id, title) = (
            format!("tier_{name}"),
            detail!("report-evidence-result", result = keyword(name)),
        );
        table.add_count(&id, title, detail!("report-evidence-result-definition"), &|t| {
            t.counts.tiers.get(&tier).copied().unwrap_or(0)
        });
    }
    table.add_count(
        "held",
        detail!("report-held-for-cause"),
        detail!("report-kpi-held-for-cause-definition"),
        &|t| t.counts.held,
    );
    table.add_count(
        "false_holds",
        detail!("report-false-holds"),
        detail!("report-kpi-false-holds-definition"),
        &|t| t.false_hold_rate.events,
    );
    table.add_count(
        "examined",
        detail!("report-examined"),
        detail!("report-kpi-examined-definition"),
        &|t| t.volume.examined,
    );
    table.add_count(
        "found",
        detail!("report-with-a-find"),
        detail!("report-kpi-with-a-find-definition"),
        &|t| t.volume.found,
    );
    table.add_count(
        "released",
        detail!("report-released"),
        detail!("report-kpi-released-definition"),
        &|t| t.counts.released,
    );
    table.add_count(
        "seized",
        detail!("report-seized"),
        detail!("report-kpi-seized-definition"),
        &|t| t.counts.seized,
    );
    table.section
}
