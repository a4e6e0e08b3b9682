//! Evaluates the reports on simulated months: confidence interval coverage, and true and false positive rates of bias
//! detection.

use std::collections::BTreeSet;

use portcullis_domain::codec;
use portcullis_domain::event::Leaf;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::ClusterId;

use super::{BIASED_ORIGIN, Bias, GroundTruth, Scenario, simulate, write_log};
use crate::document::{Cell, Column, Document, Measure, Row, Section, Unit};
use crate::facts::Country;
use crate::fairness::{Group, lasting_disparities};
use crate::kpi::{self, Comparison};
use crate::source::{Error, MemorySource};
use crate::stats::Rate;

/// The size and seed of an evaluation run.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    /// The number of months to simulate per scenario.
    pub months: u64,
    /// The number of containers per month.
    pub containers: u64,
    /// The seed of the first month.
    pub seed: u64,
}

/// A KPI to check: `(section id, row id, true value)`. The function takes the month's ground truth and the ground truth
/// pooled over all months.
type Metric = (&'static str, &'static str, fn(&GroundTruth, &GroundTruth) -> f64);

const METRICS: [Metric; 8] = [
    ("rates", "scan_rate", |_, pooled| pooled.scanned.value()),
    ("rates", "hit_rate", |_, pooled| pooled.hits.value()),
    ("rates", "false_hold_rate", |_, pooled| pooled.false_holds.value()),
    // `holding` lists the seconds from stop to release of each container that was stopped and then released.
    ("times", "holding_mean", |_, pooled| {
        pooled.holding.iter().map(|seconds| f64::from(*seconds)).sum::<f64>() / pooled.holding.len() as f64
    }),
    ("times", "holding_p90", |_, pooled| {
        pooled
            .holding
            .get(pooled.holding.len() * 9 / 10)
            .map_or(0.0, |seconds| f64::from(*seconds))
    }),
    ("misses", "missed", |month, _| month.missed.events as f64),
    ("misses", "threat_rate", |month, _| {
        month.missed.total as f64 / month.scanned.total as f64
    }),
    ("misses", "detection_rate", |month, _| 1.0 - month.missed.value()),
];
const BIASES: [(Option<Bias>, &str, &str); 5] = [
    (None, "none", "No bias"),
    (Some(Bias::Selection), "selection", "10 % referred for a scan"),
    (Some(Bias::FalseHolds), "false_holds", "Five times the reviews"),
    (Some(Bias::Delay), "delay", "Four hours more to a lane"),
    (Some(Bias::Score), "score", "Risk score 8 points too high"),
];

/// Runs the simulations. Calls `progress` with the number of completed months and the total.
///
/// # Errors
/// Fails if the ledger refuses a step, which indicates a bug.
pub fn evaluate(settings: Settings, progress: &dyn Fn(u64, u64)) -> Result<Document, Error> {
    let (done, total) = (std::cell::Cell::new(0), (2 + BIASES.len() as u64) * settings.months + 2);
    let advance_progress = || progress(done.replace(done.get() + 1) + 1, total);
    let (mut document, pooled) = evaluate_without_ledger(settings, &advance_progress)?;
    document.sections.push(evaluate_with_ledger(
        settings.first_month(),
        &pooled,
        &advance_progress,
    )?);
    Ok(document)
}

impl Settings {
    fn first_month(self) -> Scenario {
        Scenario {
            containers: self.containers,
            ..Scenario::month(self.seed)
        }
    }
}

/// Evaluates the fast simulation, which bypasses the ledger. Also returns the pooled ground truth of the unbiased
/// months.
pub(super) fn evaluate_without_ledger(
    settings: Settings,
    advance_progress: &dyn Fn(),
) -> Result<(Document, GroundTruth), Error> {
    let first = settings.first_month();
    let months = |scenario: Scenario| {
        let scenarios = (0..settings.months).map(move |month| Scenario {
            seed: settings.seed.wrapping_add(month),
            ..scenario
        });
        scenarios.inspect(|_| advance_progress())
    };
    let (baseline, pooled) = evaluate_coverage("coverage", "Coverage with 2 % threats", &mut months(first))?;
    let rare = Scenario {
        threat_odds: first.threat_odds / 10.0,
        ..first
    };
    let (rare, _) = evaluate_coverage("coverage_rare", "Coverage with 0.2 % threats", &mut months(rare))?;
    let mut rows = Vec::new();
    for (bias, id, title) in BIASES {
        let mut alarms = [Rate::default(); 2];
        for month in months(Scenario { bias, ..first }) {
            let found = detected_disparities(&simulate(month).0, month)?;
            alarms
                .iter_mut()
                .zip(found)
                .for_each(|(alarms, found)| alarms.add(found));
        }
        rows.push(Row::new(id, title, alarms.map(share_cell).to_vec()));
    }
    let columns = vec![
        Column::new(
            "found",
            "Alarm about it",
            "Months with a lasting disparity for the origin that the bias targets.",
        ),
        Column::new(
            "other",
            "Alarm about another group",
            "Months with a lasting disparity of any other group.",
        ),
    ];
    let biases = table(
        "biases",
        "Injected biases against an origin with 8 % of the containers",
        "Bias",
        columns,
        rows,
    );
    let document = Document {
        title: "Reports on simulated months".to_owned(),
        from: first.period.from,
        until: first.period.until,
        notes: vec![format!(
            "{} months of {} containers for each scenario. A tenth is scanned, and 2 % are examined at random. True rates and times \
             are those of all months together; true misses are those of each month.",
            settings.months, settings.containers
        )],
        sections: vec![baseline, rare, biases],
        ..Document::default()
    };
    Ok((document, pooled))
}

fn table(id: &str, title: &str, label: &str, columns: Vec<Column>, rows: Vec<Row>) -> Section {
    Section {
        id: id.to_owned(),
        title: title.to_owned(),
        label: label.to_owned(),
        columns,
        rows,
        ..Section::default()
    }
}

/// Converts a rate whose trials are simulated months to a cell, without requiring a minimum sample size.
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

fn kpi_report(source: &MemorySource, month: Scenario, comparison: Option<Comparison>) -> Result<Document, Error> {
    let request = kpi::Request {
        period: month.period,
        lanes: BTreeSet::new(),
        comparison,
    };
    kpi::report(source, &request, None, month.end())
}

/// Returns whether a lasting disparity was detected, as `[for the biased origin, for any other group]`.
fn detected_disparities(source: &MemorySource, month: Scenario) -> Result<[bool; 2], Error> {
    let (biased_group, found) = (
        Group::Origin(Country::new(BIASED_ORIGIN)),
        lasting_disparities(source, month.period, month.end())?,
    );
    Ok([true, false].map(|is_biased_group| {
        found
            .iter()
            .any(|disparity| (disparity.group == biased_group) == is_biased_group)
    }))
}

fn interval_contains(measure: &Measure, truth: f64) -> bool {
    measure
        .interval
        .is_some_and(|(low, high)| (low..=high).contains(&truth))
}

fn evaluate_coverage(
    id: &str,
    title: &str,
    months: &mut dyn Iterator<Item = Scenario>,
) -> Result<(Section, GroundTruth), Error> {
    let (mut reports, mut pooled) = (Vec::new(), GroundTruth::default());
    for month in months {
        let (source, mut truth) = simulate(month);
        pooled.scanned.merge(truth.scanned);
        pooled.hits.merge(truth.hits);
        pooled.false_holds.merge(truth.false_holds);
        pooled.holding.extend(std::mem::take(&mut truth.holding));
        reports.push((kpi_report(&source, month, None)?, truth));
    }
    pooled.holding.sort_unstable_by(f32::total_cmp);
    let rows = METRICS.map(|(section, row, true_value)| {
        let (mut covered, mut sums, mut unit) = (Rate::default(), [0.0; 2], Unit::Number);
        for (report, truth) in &reports {
            if let Some(Cell::Measure(measure)) = report.cell(section, row, "value") {
                let truth = true_value(truth, &pooled);
                covered.add(interval_contains(measure, truth));
                (sums, unit) = ([sums[0] + truth, sums[1] + measure.value], measure.unit);
            }
        }
        let mean = |sum: f64| {
            if covered.total > 0 {
                Cell::Measure(Measure::new(sum / covered.total as f64, unit))
            } else {
                Cell::Empty
            }
        };
        let withheld = Cell::Count(reports.len() as u64 - covered.total);
        Row::new(
            row,
            row,
            vec![mean(sums[0]), mean(sums[1]), share_cell(covered), withheld],
        )
    });
    let columns = vec![
        Column::new("truth", "Truth", ""),
        Column::new("estimate", "Mean estimate", ""),
        Column::new(
            "covered",
            "Covered",
            "Months whose 95 % interval contains the true value, of those with an estimate.",
        ),
        Column::new("too_few", "Too few", "Months in which the report gave no number."),
    ];
    Ok((table(id, title, "Figure", columns, rows.to_vec()), pooled))
}

fn evaluate_with_ledger(month: Scenario, pooled: &GroundTruth, advance_progress: &dyn Fn()) -> Result<Section, Error> {
    let run = |bias| {
        advance_progress();
        let mut leaves: Vec<Leaf> = Vec::new();
        let history = write_log(Scenario { bias, ..month }, ClusterId([1; 16]), &mut |bytes| {
            leaves.push(codec::from_bytes(&bytes)?);
            Ok(())
        });
        let truth = history.map_err(|error| Error::Source(error.into()))?.truth;
        Ok::<_, Error>((MemorySource::from_log(leaves), truth))
    };
    let (source, truth) = run(None)?;
    let (report, lane_comparison) = (
        kpi_report(&source, month, None)?,
        kpi_report(&source, month, Some(Comparison::Sensors(vec![Modality::Nqr])))?,
    );
    let yes_no = |correct: bool| Cell::Text(if correct { "yes" } else { "no" }.to_owned());
    let row = |id: &str, cell: Option<&Cell>, truth: f64| {
        let cells = match cell {
            Some(Cell::Measure(measure)) => vec![
                Cell::Measure(Measure::new(truth, measure.unit)),
                Cell::Measure(*measure),
                yes_no(interval_contains(measure, truth)),
            ],
            other => vec![Cell::Empty, other.cloned().unwrap_or(Cell::Empty), Cell::Empty],
        };
        Row::new(id, id, cells)
    };
    // The ledger selects scans by budget, whereas the fast simulation uses a threshold. `pooled` comes from the fast
    // simulation, so its times are valid here but its rates are not.
    let metrics = METRICS.iter().filter(|(section, ..)| *section != "rates");
    let mut rows = Vec::from_iter(
        metrics.map(|(section, id, true_value)| row(id, report.cell(section, id, "value"), true_value(&truth, pooled))),
    );
    for ((id, column), missed) in [("missed_with_nqr", "value"), ("missed_without_nqr", "compared")]
        .into_iter()
        .zip(truth.missed_by_scan)
    {
        rows.push(row(
            id,
            lane_comparison.cell("misses", "missed", column),
            missed.events as f64,
        ));
    }
    let (fair, biased) = (
        detected_disparities(&source, month)?,
        detected_disparities(&run(Some(Bias::Selection))?.0, month)?,
    );
    for (id, truth, found, correct) in [
        ("alarm_without_bias", false, fair != [false; 2], fair == [false; 2]),
        ("alarm_with_bias", true, biased[0], biased == [true, false]),
    ] {
        rows.push(Row::new(id, id, vec![yes_no(truth), yes_no(found), yes_no(correct)]));
    }
    let columns = [("truth", "Truth"), ("estimate", "Report"), ("covered", "Right")]
        .map(|(id, title)| Column::new(id, title, ""));
    Ok(table(
        "ledger",
        "One month through the ledger and its log",
        "Figure",
        columns.to_vec(),
        rows,
    ))
}
