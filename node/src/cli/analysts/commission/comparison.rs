//! Builds the rows that compare the new policy's rates with the base policy's, for the terminal and the HTML report.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_learning::commission::report::{LoadRates, Report, keyword, percent_value};
use portcullis_learning::recorded::Rate;

/// One metric under the new policy and the base policy.
pub(super) struct Row {
    pub(super) name: Detail,
    pub(super) rate: Rate,
    /// The rate under the base policy, if it was measured.
    pub(super) base_rate: Option<Rate>,
}

impl Row {
    pub(super) fn new(name: Detail, rate: Rate, base_rate: Option<Rate>) -> Self {
        Self { name, rate, base_rate }
    }
}

/// Returns the detection rate for laden containers and the hold rate.
pub(super) fn headline_rows(report: &Report) -> Vec<Row> {
    let base = report.baseline.as_ref();
    let base_rate = base.and_then(|base| LoadRates::laden_detection(&base.by_load));
    let detection = LoadRates::laden_detection(&report.by_load);
    let mut rows = Vec::from_iter(detection.map(|rate| Row::new(detail!("commission-row-found"), rate, base_rate)));
    let hold_label = detail!(
        "commission-row-held",
        requested = percent_value(report.hold_rate_requested)
    );
    rows.push(Row::new(hold_label, report.hold_rate, base.map(|base| base.hold_rate)));
    rows
}

/// Breaks the hold rate down by kind of scan. Each row's rate is relative to all compliant scans, not just to the scans
/// of its kind.
pub(super) fn hold_rate_breakdown(report: &Report) -> Vec<Row> {
    let rows = report.hold_parts.iter().map(|part| {
        let mut base_parts = report.baseline.iter().flat_map(|base| &base.hold_parts);
        let base_rate = base_parts
            .find(|base_part| base_part.kind == part.kind)
            .map(|base_part| base_part.held);
        Row::new(
            detail!("commission-row-kind", kind = keyword(part.kind), scans = part.scans),
            part.held,
            base_rate,
        )
    });
    rows.collect()
}

/// Returns hold and detection rates separately for laden and empty containers.
pub(super) fn rows_by_load(report: &Report) -> Vec<Row> {
    let mut rows = Vec::new();
    for load in &report.by_load {
        let mut base_loads = report.baseline.iter().flat_map(|base| &base.by_load);
        let base_rates = base_loads.find(|rates| rates.load == load.load);
        let mut add = |measure: Detail, select: fn(&LoadRates) -> Option<Rate>| {
            let name = detail!("commission-labelled", label = keyword(load.load), value = measure);
            rows.extend(select(load).map(|rate| Row::new(name, rate, base_rates.and_then(select))));
        };
        // `honest` has the rates for unmodified compliant scans, and `threats` those for scans with a synthetic threat
        // added.
        add(detail!("commission-row-suspect"), |rates| Some(rates.honest.found));
        add(detail!("commission-row-unseen"), |rates| Some(rates.honest.not_seen));
        add(detail!("commission-row-threats"), |rates| Some(rates.threats?.found));
        add(detail!("commission-row-threats-unseen"), |rates| {
            Some(rates.threats?.not_seen)
        });
    }
    rows
}
