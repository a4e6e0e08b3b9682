//! Published risk indicators, as a selection records them.

use crate::base::codec::canonical;
use crate::base::detail::Detail;

/// A published risk indicator that applies to a container.
///
/// Its weight is an assumption, so it only ranks the container for the scan budget. It is not evidence, and counts
/// towards no threshold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Indicator {
    /// The observation. It never quotes a name or a description.
    pub reason: Detail,
    /// The publication that names the indicator.
    pub source: Detail,
    /// The added risk, in milli-decibans.
    pub weight: i32,
}

canonical!(struct Indicator { reason, source, weight });

/// Adds the weights of `indicators` to `risk`.
pub fn risk_with_indicators(risk: i32, indicators: &[Indicator]) -> i32 {
    indicators
        .iter()
        .map(|indicator| indicator.weight)
        .fold(risk, i32::saturating_add)
}
