//! Compares a policy with published customs detection rates, at the same false positive rate.

use serde::Serialize;

use super::metrics::ScoredContainer;
use super::ranking::{miss_rate_at, roc_steps};

/// A published miss rate and the policy's miss rate at the same false positive rate.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct PublishedComparison {
    /// The agency, period and source of the published rates.
    pub what: &'static str,
    /// The fraction of compliant containers that are held.
    pub needless: f64,
    /// The published miss rate.
    pub missed: f64,
    /// The policy's miss rate at the same false positive rate, if containers are held by their highest score alone.
    pub missed_here: f64,
}

/// Each entry is `(source, false positive rate, miss rate)`.
///
/// From summer 2011 to spring 2012, US customs targeting rules rated as high risk 6.3 % of the shipments later found to
/// carry a threat, and 3.6 % of the others. Source: U.S. Government Accountability Office, GAO-13-9 (2012), as reported
/// by FierceGovernmentIT on 28 November 2012.
const PUBLISHED_RATES: [(&str, f64, f64); 1] = [("US customs, targeting rules, 2011-12 (GAO-13-9)", 0.036, 0.937)];

pub(super) fn compare(results: &[ScoredContainer]) -> Vec<PublishedComparison> {
    let steps = roc_steps(
        results
            .iter()
            .map(|result| (f64::from(result.score), result.threat.is_some(), result.weight)),
    );
    PUBLISHED_RATES
        .into_iter()
        .map(|(source, false_positive_rate, missed)| PublishedComparison {
            what: source,
            needless: false_positive_rate,
            missed,
            missed_here: miss_rate_at(&steps, false_positive_rate),
        })
        .collect()
}
