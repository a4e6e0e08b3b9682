//! The fairness report. Compares selection, false holds, delays and finds by origin, trader size and goods, as raw and
//! risk-adjusted rates.

mod alarm;
mod calibration;
mod disparity;
mod groups;
mod officers;

use std::cmp::Reverse;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::{Digest, Timestamp};

use self::disparity::{Analysis, GroupStats, SUBPERIODS};
use self::officers::OfficerStats;
use crate::document::{Cell, Chart, ChartKind, Column, Document, Measure, Row, Section, Unit};
use crate::period::Period;
use crate::source::{Error, Source};
use crate::stats::{MIN_OBSERVATIONS, PooledRatio, Z_95, mean_cell, measure_if_enough};
use crate::texts::{TypedCell, keyword};

pub use alarm::alarm_commands;
pub use disparity::{Disparity, ShadowDisparity, Treatment, lasting_disparities, shadow_disparities};
pub use groups::Group;

/// Length in days of the default reporting period, and of the period that the fairness alarm checks.
pub const DEFAULT_DAYS: u64 = 28;
/// Minimum number of observed or expected events for a ratio to be shown.
const RATIO_MIN_EVENTS: u64 = 5;
/// Charts with more groups would be unreadable and are omitted.
const CHART_ROWS_MAX: usize = 40;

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
        ("origin", detail!("report-by-origin"), detail!("report-origin")),
        (
            "trader_size",
            detail!("report-by-trader-size"),
            detail!("report-trader"),
        ),
        ("goods", detail!("report-by-goods"), detail!("report-hs-chapter")),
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
        let section = |id: String, title: Detail, (columns, rows): (Vec<Column>, Vec<Row>)| Section {
            chart: chart(rows.len()),
            columns,
            rows,
            ..Section::typed(id, title, label.clone(), [])
        };
        sections.push(section(kind.to_owned(), title.clone(), raw_rates_table(&groups)));
        sections.push(section(
            format!("{kind}_equal_risk"),
            detail!("report-at-equal-risk", title),
            risk_adjusted_table(&groups),
        ));
    }
    sections.push(officers.section(request.by_officer));
    Ok(Document::typed(
        detail!("report-fairness"),
        request.period,
        [
            detail!("report-fairness-scope-note"),
            detail!("report-fairness-method-note"),
        ],
        sections,
    ))
}

/// Returns the group's size, which equals the denominator of its selection rate.
fn container_count(stats: &GroupStats) -> u64 {
    stats.contrasts[0].raw_rate.total
}

fn column(treatment: Treatment) -> Column {
    let (title, definition) = match treatment {
        Treatment::Selected => (
            detail!("report-selected"),
            detail!("report-fairness-selected-definition"),
        ),
        Treatment::FalseHolds => (
            detail!("report-false-holds"),
            detail!("report-false-hold-rate-definition"),
        ),
        Treatment::Delayed => (detail!("report-delayed"), detail!("report-fairness-delayed-definition")),
        Treatment::Finds => (detail!("report-finds"), detail!("report-hit-rate-definition")),
    };
    Column::typed(treatment.id(), title, definition)
}

fn row(group: Group, cells: impl IntoIterator<Item = impl Into<TypedCell>>) -> Row {
    let (id, title) = group.id_and_label();
    Row::typed(id, title, cells.into_iter().collect())
}

fn raw_rates_table(groups: &[(&Group, &GroupStats)]) -> (Vec<Column>, Vec<Row>) {
    let mut columns = vec![Column::typed("containers", detail!("report-containers"), None)];
    columns.extend(Treatment::ALL.map(column));
    columns.push(Column::typed(
        "release_mean",
        detail!("report-mean-release-time"),
        detail!("report-ready-to-release-definition"),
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
    let columns = Treatment::ALL
        .map(column)
        .map(|item| item.with_definition(detail!("report-risk-ratio-definition")));
    let calibration = Column::typed(
        "finds_per_control",
        detail!("report-finds-per-control"),
        detail!("report-fairness-finds-per-control-definition"),
    );
    let large_groups = groups
        .iter()
        .filter(|(_, stats)| container_count(stats) >= MIN_OBSERVATIONS);
    let rows =
        large_groups.map(|(group, stats)| row(**group, stats.all_contrasts().map(|item| ratio_cell(&item.ratio))));
    (columns.into_iter().chain([calibration]).collect(), rows.collect())
}

fn ratio_cell(ratio: &PooledRatio) -> TypedCell {
    let compared = ratio.compared;
    if compared.total < MIN_OBSERVATIONS {
        return Cell::TooFew {
            have: compared.total,
            need: MIN_OBSERVATIONS,
        }
        .into();
    }
    if compared.events >= RATIO_MIN_EVENTS && ratio.value().is_infinite() {
        return TypedCell::from(detail!(
            "report-none-among-others",
            events = compared.events,
            total = compared.total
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
    .into()
}

fn disparities_section(analysis: &Analysis) -> Section {
    let disparities = analysis.disparities();
    let rule = detail!("report-disparity-rule-note");
    let result = match disparities.len() {
        0 if !analysis.has_testable_groups() => {
            detail!("report-disparities-too-few-note")
        }
        0 => detail!("report-no-disparities-note"),
        count => detail!("report-disparities-found-note", count),
    };
    let rows = disparities.iter().map(|disparity| {
        let adverse_subperiods = disparity.parts;
        let cells = vec![
            ratio_cell(&disparity.ratio),
            Cell::Count(disparity.ratio.compared.events).into(),
            Cell::Measure(Measure::new(disparity.ratio.expected, Unit::Number)).into(),
            TypedCell::from(detail!(
                "report-count-of-total",
                count = adverse_subperiods,
                total = SUBPERIODS
            )),
            TypedCell::from(if disparity.is_lasting() {
                detail!("report-value-yes")
            } else {
                detail!("report-value-no")
            }),
        ];
        Row::typed(
            format!(
                "{}:{}:{}",
                disparity.group.kind(),
                disparity.group.id_and_label().0,
                disparity.treatment.id()
            ),
            detail!(
                "report-qualified",
                subject = disparity.group.title(),
                qualifier = keyword(disparity.treatment.id().replace('_', " "))
            ),
            cells,
        )
    });
    let columns = vec![
        Column::typed(
            "ratio",
            detail!("report-ratio-at-equal-risk"),
            detail!("report-risk-ratio-definition"),
        ),
        Column::typed(
            "observed",
            detail!("report-observed"),
            detail!("report-fairness-observed-definition"),
        ),
        Column::typed(
            "expected",
            detail!("report-expected"),
            detail!("report-fairness-expected-definition"),
        ),
        Column::typed(
            "quarters",
            detail!("report-quarters"),
            detail!("report-fairness-quarters-definition"),
        ),
        Column::typed("lasting", detail!("report-lasting"), None),
    ];
    Section {
        columns: if disparities.is_empty() { Vec::new() } else { columns },
        rows: rows.collect(),
        ..Section::typed(
            "disparities",
            detail!("report-disparities"),
            detail!("report-group"),
            [result, rule],
        )
    }
}

fn candidate_section(policy: Digest, name: &str, disparities: &[ShadowDisparity]) -> Section {
    let note = detail!("report-candidate-note", groups = disparities.len());
    let definition = detail!("report-candidate-ratio-definition");
    let columns = [
        ("candidate", detail!("report-candidate")),
        ("active", detail!("report-active-policy")),
    ]
    .map(|(id, title)| Column::typed(id, title, definition.clone()));
    let rows = disparities.iter().map(|disparity| {
        let id = format!("{}:{}", disparity.group.kind(), disparity.group.id_and_label().0);
        Row::typed(
            id,
            disparity.group.title(),
            vec![ratio_cell(&disparity.candidate), ratio_cell(&disparity.active)],
        )
    });
    Section {
        columns: if disparities.is_empty() {
            Vec::new()
        } else {
            columns.to_vec()
        },
        rows: rows.collect(),
        ..Section::typed(
            format!("candidate_{}", &policy.to_string()[..12]),
            detail!("report-candidate-policy", name),
            detail!("report-group"),
            [note],
        )
    }
}

#[cfg(test)]
mod tests;
