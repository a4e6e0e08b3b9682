//! Builds the sections of the KPI report, including the definition of each metric.

mod breakdowns;
mod metrics;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use self::breakdowns::{daily, directions, lanes, missed_checks, sensors, sources, vessel_calls};
use self::metrics::{costs, counts, misses, outcomes, revenue, throughput, times};
use super::costs::CostRates;
use super::tally::Tally;
use crate::document::{Chart, ChartKind, Section};

fn chart(kind: ChartKind, columns: &[&str]) -> Option<Chart> {
    let columns = columns.iter().map(ToString::to_string).collect();
    Some(Chart { kind, columns })
}

pub(super) fn sections(tallies: &[Tally], rates: Option<&CostRates>) -> Vec<Section> {
    let mut sections = vec![
        outcomes(tallies),
        misses(tallies),
        throughput(tallies),
        times(tallies),
        costs(tallies, rates),
        revenue(tallies),
        counts(tallies),
    ];
    for table in [daily, lanes, sources, sensors, directions, vessel_calls, missed_checks] {
        for (tally, suffix) in tallies.iter().zip(["", "_compared"]) {
            let mut section = table(tally);
            section.id.push_str(suffix);
            if tallies.len() > 1 {
                let subject = Detail::from_fields(&section.title, section.title_facts.as_ref());
                section.set_title(detail!("report-qualified", subject, qualifier = tally.scope.title));
            }
            sections.push(section);
        }
    }
    sections
}
