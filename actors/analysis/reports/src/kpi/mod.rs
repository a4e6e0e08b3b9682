//! The KPI report: throughput, times, availability, hit rate, false holds, misses, cost and data quality.

mod costs;
pub(crate) mod lanes;
mod misses;
mod scanners;
mod scope;
mod tables;
mod tally;
mod trend;

use portcullis_domain::detail;
use portcullis_domain::id::Timestamp;

use self::tally::Tally;
use crate::document::Document;
use crate::source::{Error, Source};

pub use costs::CostRates;
pub use scanners::scanner_section;
pub use scope::{Comparison, Request};

/// The length of the default period, which ends now, in days.
pub const DEFAULT_DAYS: u64 = 30;

/// Computes the report as of `now`.
///
/// # Errors
/// Fails if the request names an unknown lane or compares overlapping scopes, or if the source cannot be read.
pub fn report(
    source: &dyn Source,
    request: &Request,
    rates: Option<&CostRates>,
    now: Timestamp,
) -> Result<Document, Error> {
    let (scopes, caveats) = scope::resolve(source, request, now)?;
    let mut trend = trend::Trend::new(&scopes[0], now);
    let mut tallies: Vec<Tally> = scopes.into_iter().map(Tally::new).collect();
    // Each scope selects the containers of one report column. Scopes with the same period share a single read of the
    // source.
    for group in tallies.chunk_by_mut(|a, b| a.scope.period == b.scope.period) {
        let period = group[0].scope.period;
        source.inspections(period, &mut |facts| {
            group.iter_mut().for_each(|tally| tally.add(facts));
            if group[0].covers(facts) {
                trend.add(facts);
            }
        })?;
    }
    tallies.iter_mut().for_each(Tally::finish);
    let mut notes = vec![detail!("report-kpi-scope-note")];
    notes.extend(caveats);
    let mut sections = tables::sections(&tallies, rates);
    sections.push(trend.section());
    Ok(Document::typed(
        detail!("report-key-performance-indicators"),
        request.period,
        notes,
        sections,
    ))
}

#[cfg(test)]
mod tests;
