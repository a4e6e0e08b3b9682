//! The fairness report. Compares selection, false holds, delays and finds by origin, trader size and goods, as raw and
//! risk-adjusted rates.

mod alarm;
mod calibration;
mod disparity;
mod groups;
mod officers;

use std::cmp::Reverse;

use portcullis_domain::id::{Digest, Timestamp};

use self::disparity::{Analysis, GroupStats, SUBPERIODS};
use self::officers::OfficerStats;
use crate::document::{Cell, Chart, ChartKind, Column, Document, Measure, Row, Section, Unit};
use crate::period::Period;
use crate::source::{Error, Source};
use crate::stats::{MIN_OBSERVATIONS, PooledRatio, Z_95, mean_cell, measure_if_enough};

pub use alarm::alarm_commands;
pub use disparity::{Disparity, ShadowDisparity, Treatment, lasting_disparities, shadow_disparities};
pub use groups::Group;

/// Length in days of the default reporting period, and of the period that the fairness alarm checks.
pub const DEFAULT_DAYS: u64 = 28;
/// Minimum number of observed or expected events for a ratio to be shown.
const RATIO_MIN_EVENTS: u64 = 5;
/// Charts with more groups would be unreadable and are omitted.
const CHART_ROWS_MAX: usize = 40;
const RATIO_DEFINITION: &str = "The rate of the group over that of all other containers with the same risk score, policy and quarter of the \
                     period (Mantel-Haenszel). 1 is equal treatment. The interval has no width where the score \
                     alone decided every case.";
const CALIBRATION_DEFINITION: &str = "Finds among the containers that were scanned or selected for an examination, over those of all other \
                           containers with the same risk score and control. Below 1, the score overrates the group, or scans miss \
                           more in it.";

/// Parameters of a fairness report.
#[derive(Debug, Clone)]
pub struct Request {
    /// The period.
    pub period: Period,
    /// Whether the caller is allowed to see per-officer statistics.
    pub by_officer: bool,
    /// Digests and names of the candidate policies whose shadow results should be checked.
    pub candidates: Vec<(Digest, String)>,
}

/// Computes the report as of `now`.
///
/// # Errors
/// Fails if `source` cannot be read.
pub fn report(source: &dyn Source, request: &Request, now: Timestamp) -> Result<Document, Error> {
    let mut officers = OfficerStats::default();
    let analysis = Analysis::compute(source, request.period, now, &mut |facts| officers.add(facts))?;
    let mut sections = vec![disparities_section(&analysis)];
    for (policy, name) in &request.candidates {
        sections.push(candidate_section(*policy, name, &shadow_disparities(source, *policy)?));
    }
    for (kind, title, label) in [
        ("origin", "By origin", "Origin"),
        ("trader_size", "By trader size", "Trader"),
        ("goods", "By goods", "HS chapter"),
    ] {
        let mut groups = Vec::from_iter(analysis.0.iter().filter(|(group, _)| group.kind() == kind));
        if kind != "trader_size" {
            groups.sort_by_key(|(_, stats)| Reverse(container_count(stats)));
        }
        let chart = |rows: usize| {
            (rows <= CHART_ROWS_MAX).then(|| Chart {
                kind: ChartKind::Bars,
                columns: vec![Treatment::Selected.id().to_owned()],
            })
        };
        let section = |id: String, title: String, (columns, rows): (Vec<Column>, Vec<Row>)| Section {
            id,
            title,
            notes: Vec::new(),
            label: label.to_owned(),
            chart: chart(rows.len()),
            columns,
            rows,
        };
        sections.push(section(kind.to_owned(), title.to_owned(), raw_rates_table(&groups)));
        sections.push(section(
            format!("{kind}_equal_risk"),
            format!("{title}, at equal risk"),
            risk_adjusted_table(&groups),
        ));
    }
    sections.push(officers.section(request.by_officer));
    Ok(Document {
        title: "Fairness".to_owned(),
        from: request.period.from,
        until: request.period.until,
        notes: vec![
            "A container belongs to the period in which it was notified. Exercises and withdrawn pre-arrival notices \
             are left out. Origin and goods are those of the heaviest item. Intervals are 95 % confidence intervals, \
             not adjusted for multiple comparisons."
                .to_owned(),
            "Raw rates differ wherever risk differs. \"At equal risk\" compares containers with the same logged risk score. A \
             bias within that score shows as too few finds per control. A disparity is not proof of discrimination: a \
             targeting rule about a country causes one by design."
                .to_owned(),
        ],
        sections,
    })
}

/// Returns the group's size, which equals the denominator of its selection rate.
fn container_count(stats: &GroupStats) -> u64 {
    stats.contrasts[0].raw_rate.total
}

fn column(treatment: Treatment) -> Column {
    let (title, definition) = match treatment {
        Treatment::Selected => (
            "Selected",
            "Containers selected for a control other than at random, of all containers.",
        ),
        Treatment::FalseHolds => (
            "False holds",
            "Containers held for cause, of all that were released with nothing found.",
        ),
        Treatment::Delayed => (
            "Delayed",
            "Containers not released within 4 hours of being ready, of all without a find that were ready at least 4 hours ago.",
        ),
        Treatment::Finds => ("Finds", "Containers with a find, of those with an examination record."),
    };
    Column::new(treatment.id(), title, definition)
}

fn row(group: Group, cells: impl IntoIterator<Item = Cell>) -> Row {
    let (id, title) = group.id_and_label();
    Row::new(id, title, cells.into_iter().collect())
}

fn raw_rates_table(groups: &[(&Group, &GroupStats)]) -> (Vec<Column>, Vec<Row>) {
    let mut columns = vec![Column::new("containers", "Containers", "")];
    columns.extend(Treatment::ALL.map(column));
    columns.push(Column::new(
        "release_mean",
        "Mean release time",
        "From the ready time to the release.",
    ));
    let rows = groups.iter().map(|(group, stats)| {
        let (count, sum, squares) = stats.release_time_moments;
        let rates = stats.contrasts.map(|contrast| contrast.raw_rate.cell());
        let cells = [Cell::Count(container_count(stats))].into_iter().chain(rates);
        row(**group, cells.chain([mean_cell(count, sum, squares, Unit::Seconds)]))
    });
    (columns, rows.collect())
}

fn risk_adjusted_table(groups: &[(&Group, &GroupStats)]) -> (Vec<Column>, Vec<Row>) {
    let columns = Treatment::ALL.map(column).map(|item| Column {
        definition: RATIO_DEFINITION.to_owned(),
        ..item
    });
    let calibration = Column::new("finds_per_control", "Finds per control", CALIBRATION_DEFINITION);
    let large_groups = groups
        .iter()
        .filter(|(_, stats)| container_count(stats) >= MIN_OBSERVATIONS);
    let rows =
        large_groups.map(|(group, stats)| row(**group, stats.all_contrasts().map(|item| ratio_cell(&item.ratio))));
    (columns.into_iter().chain([calibration]).collect(), rows.collect())
}

fn ratio_cell(ratio: &PooledRatio) -> Cell {
    let compared = ratio.compared;
    if compared.total < MIN_OBSERVATIONS {
        return Cell::TooFew {
            have: compared.total,
            need: MIN_OBSERVATIONS,
        };
    }
    if compared.events >= RATIO_MIN_EVENTS && ratio.value().is_infinite() {
        return Cell::Text(format!(
            "{} of {}; none among the others",
            compared.events, compared.total
        ));
    }
    measure_if_enough(compared.events.max(ratio.expected as u64), RATIO_MIN_EVENTS, || {
        Measure {
            value: ratio.value(),
            unit: Unit::Number,
            interval: Some(ratio.interval(Z_95)),
            events: Some(compared.events),
            total: Some(compared.total),
        }
    })
}

fn disparities_section(analysis: &Analysis) -> Section {
    let disparities = analysis.disparities();
    let rule = "A disparity is a ratio above 1.25, or below 0.8 for finds, by more than chance explains: the probability of any \
                false finding among all groups is at most 1 % (Bonferroni). It is lasting if at least three quarters of the \
                period show it. A lasting disparity over the last 28 days raises the alarm fairness:disparity.";
    let result = match disparities.len() {
        0 if !analysis.has_testable_groups() => {
            "There are too few containers to compare any group with the others.".to_owned()
        }
        0 => "No disparity was found. Groups with few containers can have one that does not show.".to_owned(),
        count => format!("Disparities found: {count}."),
    };
    let rows = disparities.iter().map(|disparity| {
        let adverse_subperiods = disparity.parts;
        let cells = vec![
            ratio_cell(&disparity.ratio),
            Cell::Count(disparity.ratio.compared.events),
            Cell::Measure(Measure::new(disparity.ratio.expected, Unit::Number)),
            Cell::Text(format!("{adverse_subperiods} of {SUBPERIODS}")),
            Cell::Text(if disparity.is_lasting() { "yes" } else { "no" }.to_owned()),
        ];
        Row::new(
            format!(
                "{}:{}:{}",
                disparity.group.kind(),
                disparity.group.id_and_label().0,
                disparity.treatment.id()
            ),
            disparity.to_string(),
            cells,
        )
    });
    let columns = vec![
        Column::new("ratio", "Ratio at equal risk", RATIO_DEFINITION),
        Column::new(
            "observed",
            "Observed",
            "The number of containers in the group with this outcome.",
        ),
        Column::new(
            "expected",
            "Expected",
            "The number expected at the rates of all other containers.",
        ),
        Column::new(
            "quarters",
            "Quarters",
            "The quarters of the period in which the ratio is beyond the limit.",
        ),
        Column::new("lasting", "Lasting", ""),
    ];
    Section {
        id: "disparities".to_owned(),
        title: "Disparities".to_owned(),
        notes: vec![result, rule.to_owned()],
        label: "Group".to_owned(),
        columns: if disparities.is_empty() { Vec::new() } else { columns },
        rows: rows.collect(),
        chart: None,
    }
}

fn candidate_section(policy: Digest, name: &str, disparities: &[ShadowDisparity]) -> Section {
    let note = format!(
        "Groups that the candidate holds disproportionately in shadow, and more so than the active policy: {}. This covers all \
         its shadow runs, whatever the period. Containers with a find do not count.",
        disparities.len()
    );
    let definition = "The hold rate of the group over that of all other containers with the same risk score.";
    let columns =
        [("candidate", "Candidate"), ("active", "Active policy")].map(|(id, title)| Column::new(id, title, definition));
    let rows = disparities.iter().map(|disparity| {
        let id = format!("{}:{}", disparity.group.kind(), disparity.group.id_and_label().0);
        Row::new(
            id,
            disparity.group.to_string(),
            vec![ratio_cell(&disparity.candidate), ratio_cell(&disparity.active)],
        )
    });
    Section {
        id: format!("candidate_{}", &policy.to_string()[..12]),
        title: format!("Candidate policy {name}"),
        notes: vec![note],
        label: "Group".to_owned(),
        columns: if disparities.is_empty() {
            Vec::new()
        } else {
            columns.to_vec()
        },
        rows: rows.collect(),
        chart: None,
    }
}

#[cfg(test)]
mod tests;
