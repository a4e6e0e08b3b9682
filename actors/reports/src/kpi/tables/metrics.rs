//! The KPI sections with a row for each metric. They have a column for each scope, which is the period and set of lanes
//! being reported on or compared.

use portcullis_domain::policy::Tier;
use portcullis_domain::selection::Channel;

use super::{AVAILABILITY_DEFINITION, FALSE_ALARMS_DEFINITION, HIT_RATE_DEFINITION, chart, section};
use crate::document::{Cell, ChartKind, Column, Measure, Row, Section, Unit};
use crate::kpi::costs::CostRates;
use crate::kpi::lanes::availability;
use crate::kpi::tally::{Durations, Tally};
use crate::period::DAY_MS;
use crate::stats::{Rate, difference, measure_if_enough, poisson_interval};

struct MetricTable<'a> {
    tallies: &'a [Tally],
    section: Section,
}

impl<'a> MetricTable<'a> {
    fn new(tallies: &'a [Tally], id: &str, title: &str, notes: &[&str]) -> Self {
        let scopes = ["value", "compared"].into_iter().zip(tallies);
        let mut columns = Vec::from_iter(scopes.map(|(id, tally)| Column::new(id, &tally.scope.title, "")));
        if tallies.len() > 1 {
            let definition = "The first column minus the second. If its interval includes zero, chance can explain it.";
            columns.push(Column::new("difference", "Difference", definition));
        }
        let section = Section {
            columns,
            ..section(id, title, "Metric", notes)
        };
        Self { tallies, section }
    }

    fn add_row(&mut self, id: &str, title: &str, definition: &str, cell: &dyn Fn(&Tally) -> Cell) {
        let mut cells = Vec::from_iter(self.tallies.iter().map(cell));
        if let [first, second] = cells.as_slice() {
            cells.push(difference(first, second));
        }
        self.section.rows.push(Row {
            definition: definition.to_owned(),
            ..Row::new(id, title, cells)
        });
    }

    fn add_count(&mut self, id: &str, title: &str, definition: &str, count: &dyn Fn(&Tally) -> u64) {
        self.add_row(id, title, definition, &|tally| Cell::Count(count(tally)));
    }

    fn add_rate(&mut self, id: &str, title: &str, definition: &str, rate: &dyn Fn(&Tally) -> Rate) {
        self.add_row(id, title, definition, &|tally| rate(tally).cell());
    }
}

pub(super) fn outcomes(tallies: &[Tally]) -> Section {
    let note = "A container is held for cause if it came under review or was held, unless only the random draw held it. \
                \"Nothing found\" includes containers that were never opened.";
    let mut table = MetricTable::new(tallies, "rates", "Controls and their results", &[note]);
    let share_of_all = |tally: &Tally, events| Rate {
        events,
        total: tally.volume.containers,
    };
    table.add_rate("scan_rate", "Scanned", "Scanned containers, of all containers.", &|t| {
        share_of_all(t, t.volume.scanned)
    });
    table.add_rate(
        "hold_rate",
        "Held for cause",
        "Containers held for cause, of all containers.",
        &|t| share_of_all(t, t.counts.held),
    );
    table.add_rate(
        "examination_rate",
        "Examined",
        "Containers with an examination record, of all containers.",
        &|t| share_of_all(t, t.volume.examined),
    );
    table.add_rate("hit_rate", "Hit rate", HIT_RATE_DEFINITION, &|t| t.volume.hit_rate());
    table.add_rate(
        "targeted_hit_rate",
        "Hit rate of targeting",
        "The hit rate outside the random sample.",
        &|t| t.volume.hit_rate().without(t.random_hits),
    );
    table.add_rate(
        "random_hit_rate",
        "Hit rate of the random sample",
        "The hit rate of containers that were drawn for an examination.",
        &|t| t.random_hits,
    );
    table.add_rate(
        "false_hold_rate",
        "False holds",
        "Containers held for cause, of all that were released with nothing found.",
        &|t| t.false_hold_rate,
    );
    table.add_rate(
        "false_alarm_rate",
        "False alarms of scans",
        FALSE_ALARMS_DEFINITION,
        &|t| t.false_alarms,
    );
    table.add_rate(
        "false_hold_share",
        "Holds that found nothing",
        "Containers released with nothing found, of all that were held for cause and are released or seized.",
        &|t| t.holds_without_find,
    );
    table.section.chart = chart(ChartKind::Bars, &["value", "compared"][..tallies.len()]);
    table.section
}

pub(super) fn misses(tallies: &[Tally]) -> Section {
    let note = "Only examined containers have an outcome, so each find is weighted by the inverse of its logged probability of \
                examination. A threat is anything that an examination would find. The counts beside an estimate are the \
                finds and outcomes of the random sample that it rests on.";
    let mut table = MetricTable::new(tallies, "misses", "Estimated misses", &[note]);
    if !tallies[0].scope.whole_port {
        table
            .section
            .notes
            .push("For lanes, the estimates cover the containers that they scanned.".to_owned());
    }
    if tallies.iter().any(|tally| tally.misses.uncovered > 0) {
        let note = "Some containers had no chance of a random examination, and no estimate covers them. To cover all, set \
                    `random_examination` in the selection section of the policy.";
        table.section.notes.push(note.to_owned());
    }
    table.add_row(
        "missed",
        "Missed threats",
        "Estimated threats in the covered containers, less those found.",
        &|t| t.misses.missed(),
    );
    table.add_row(
        "detection_rate",
        "Detection rate",
        "Threats found, of the estimated threats. Requires five finds in the random sample.",
        &|t| t.misses.detection_rate(),
    );
    table.add_row(
        "threat_rate",
        "Threat rate",
        "Estimated threats, of the covered containers.",
        &|t| t.misses.threat_rate(),
    );
    table.add_count(
        "threats_found",
        "Threats found",
        "Covered containers with a find, or seized without an examination record.",
        &|t| t.misses.found,
    );
    table.add_count(
        "covered",
        "Covered containers",
        "Their probability of an examination was above zero.",
        &|t| t.misses.covered,
    );
    table.add_count("not_covered", "Containers not covered", "All others.", &|t| {
        t.misses.uncovered
    });
    table.add_count("without_outcome", "Due without an outcome", "Due for an examination, and still waiting or released without one. The estimates assume that they resemble those examined.", &|t| t.misses.without_outcome());
    table.section
}

pub(super) fn throughput(tallies: &[Tally]) -> Section {
    let mut table = MetricTable::new(tallies, "throughput", "Throughput", &[]);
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
    table.add_row("containers_per_day", "Containers a day", "Containers, over the part of the period in which the cluster existed. The Poisson interval is too narrow for traffic that comes by the shipload.", &|t| per_day(t, t.volume.containers));
    table.add_row(
        "scans_per_day",
        "Scans a day",
        "The same for scanned containers.",
        &|t| per_day(t, t.volume.scanned),
    );
    table.add_count(
        "peak_hour",
        "Busiest hour",
        "The most containers that entered a lane in one clock hour.",
        &|t| t.passes_by_hour.values().copied().max().unwrap_or(0),
    );
    table.add_row("availability", "Lane availability", AVAILABILITY_DEFINITION, &|t| {
        availability(t.scope.lanes.values())
    });
    table.section
}

pub(super) fn times(tallies: &[Tally]) -> Section {
    let note = "These are components of release time: the log records when a container was ready, not when it arrived. Open cases \
                have no time yet. Intervals treat containers as independent, so they are too narrow when queues are long.";
    let mut table = MetricTable::new(tallies, "times", "Waiting and release times", &[note]);
    let mut add_rows = |id: &str, title: &str, definition: &str, durations: fn(&Tally) -> &Durations| {
        table.add_row(&format!("{id}_mean"), &format!("{title}, mean"), definition, &|t| {
            durations(t).mean()
        });
        for (suffix, label, share) in [("median", "median", 0.5), ("p90", "90th percentile", 0.9)] {
            table.add_row(
                &format!("{id}_{suffix}"),
                &format!("{title}, {label}"),
                definition,
                &|t| durations(t).quantile(share),
            );
        }
    };
    add_rows(
        "waiting",
        "Wait for a lane",
        "From joining the queue to the start of the first pass.",
        |t| &t.wait_times,
    );
    add_rows(
        "in_lane",
        "Time in a lane",
        "All passes, up to the recommendation.",
        |t| &t.lane_times,
    );
    add_rows(
        "holding",
        "Time held",
        "From the first review or hold to the release.",
        |t| &t.hold_times,
    );
    add_rows(
        "release",
        "Release time",
        "From the ready time, or else the pre-arrival notice, to the release.",
        |t| &t.release_times,
    );
    add_rows(
        "controlled_release",
        "Release time if controlled",
        "The release time of containers that were scanned, reviewed or held.",
        |t| &t.controlled_release_times,
    );
    table.add_count(
        "open",
        "Open cases",
        "Containers that still wait for a release or a seizure.",
        &|t| t.counts.open,
    );
    table.section
}

pub(super) fn costs(tallies: &[Tally], rates: Option<&CostRates>) -> Section {
    let Some(rates) = rates else {
        let note = "No cost rates are set. Add them under [costs] in the configuration of the nodes.";
        return section("costs", "Costs", "", &[note]);
    };
    let title = format!("Costs in {}", rates.currency);
    let note = "All periods are priced at the rates that are configured now. Intervals take the cost as given and the count as Poisson.";
    let mut table = MetricTable::new(tallies, "costs", &title, &[note]);
    table.add_row(
        "per_inspection",
        "Cost per inspection",
        "The total, over all containers.",
        &|t| rates.per_inspection(t),
    );
    table.add_row(
        "per_find",
        "Cost per find",
        "The total, over the containers with a find.",
        &|t| rates.per_find(t),
    );
    let mut add_cost_row = |id, title, definition: String, cost: fn(&CostRates, &Tally) -> f64| {
        table.add_row(id, title, &definition, &|t| {
            Cell::Measure(Measure::new(cost(rates, t), Unit::Money))
        });
    };
    let sensors = rates
        .sensor_hours
        .iter()
        .map(|(kind, rate)| format!(", plus {rate} with {kind}"));
    add_cost_row(
        "lanes",
        "Lanes",
        format!(
            "{} for each hour of an open lane{}.",
            rates.lane_hour,
            String::from_iter(sensors)
        ),
        CostRates::lane_cost,
    );
    add_cost_row(
        "scans",
        "Scans",
        format!("{} for each scanned container.", rates.scan),
        CostRates::scan_cost,
    );
    add_cost_row(
        "rulings",
        "Decisions",
        format!("{} for each decision of an officer.", rates.ruling),
        CostRates::ruling_cost,
    );
    add_cost_row(
        "examinations",
        "Examinations",
        format!(
            "{} for each examined container, plus {} for each recorded hour.",
            rates.examination, rates.examination_hour
        ),
        CostRates::examination_cost,
    );
    add_cost_row("total", "Total", "The sum of these.".to_owned(), CostRates::total_cost);
    table.section
}

pub(super) fn counts(tallies: &[Tally]) -> Section {
    let mut table = MetricTable::new(tallies, "counts", "Counts", &[]);
    table.add_count("containers", "Containers", "Notified and not withdrawn.", &|t| {
        t.volume.containers
    });
    table.add_count(
        "withdrawn",
        "Withdrawn",
        "Notified and withdrawn. No other row counts them.",
        &|t| t.counts.withdrawn,
    );
    table.add_count(
        "closed",
        "Closed unreleased",
        "The visit was closed without a release or a departure. Its scans, finds and seizure count in the other rows.",
        &|t| t.counts.closed,
    );
    for channel in Channel::ALL {
        let (id, title) = (
            format!("channel_{}", channel.as_str()),
            format!("Channel: {}", channel.as_str().replace('_', " ")),
        );
        table.add_count(&id, &title, "The strictest control of its selection.", &|t| {
            t.counts.channels.get(&channel).copied().unwrap_or(0)
        });
    }
    table.add_count("random_sample", "Random sample", "Drawn for an examination.", &|t| {
        t.counts.random_sample
    });
    table.add_count(
        "concluded",
        "Through a lane or scanner",
        "Containers with a recommendation.",
        &|t| t.counts.concluded,
    );
    table.add_count(
        "scanned",
        "Scanned",
        "Containers with a recommendation based on more than the passive sensors.",
        &|t| t.volume.scanned,
    );
    table.add_count("observed", "Observed", "Assessed by an observe-only lane.", &|t| {
        t.counts.observed
    });
    for (tier, name) in [
        (Tier::Release, "release"),
        (Tier::Review, "review"),
        (Tier::Exam, "exam"),
    ] {
        let (id, title) = (format!("tier_{name}"), format!("Evidence: {name}"));
        table.add_count(
            &id,
            &title,
            "The recommendation from its evidence alone, without holds and selections.",
            &|t| t.counts.tiers.get(&tier).copied().unwrap_or(0),
        );
    }
    table.add_count(
        "held",
        "Held for cause",
        "Under review or held at some time, and not only by the random draw.",
        &|t| t.counts.held,
    );
    table.add_count(
        "false_holds",
        "False holds",
        "Held for cause, and released with nothing found.",
        &|t| t.false_hold_rate.events,
    );
    table.add_count("examined", "Examined", "Containers with an examination record.", &|t| {
        t.volume.examined
    });
    table.add_count(
        "found",
        "With a find",
        "Containers whose latest examination record has a find.",
        &|t| t.volume.found,
    );
    table.add_count(
        "released",
        "Released",
        "Currently released, or departed after release.",
        &|t| t.counts.released,
    );
    table.add_count(
        "seized",
        "Seized",
        "Currently seized, or departed after seizure.",
        &|t| t.counts.seized,
    );
    table.section
}
