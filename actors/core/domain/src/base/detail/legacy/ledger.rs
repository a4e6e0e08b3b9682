//! Recovers facts from the sentences that the ledger wrote before cluster version 7.

use super::text;
use crate::base::detail::Detail;
use crate::base::finding::{Finding, FindingCode};

/// Maximum length of the earlier causes in an alarm's text.
const EARLIER_CAUSES_MAX_BYTES: usize = 1000;
/// The start of the gate's name, for an exit that was inferred from the container's return.
const INFERRED_GATE_PREFIX: &str = "(not reported;";

/// Returns whether an alarm's cause mentions `part`, or `None` if both are typed.
pub(crate) fn mentions(cause: &Detail, part: &Detail) -> Option<bool> {
    cause.as_verbatim().or(part.as_verbatim())?;
    Some(text(cause).contains(&text(part)))
}

/// Puts a new cause in front of an alarm's text, or returns `None` if either is typed.
pub(crate) fn join_causes(latest: &Detail, earlier: &Detail) -> Option<Detail> {
    let (latest, earlier) = (latest.as_verbatim()?, earlier.as_verbatim()?);
    let mut starts = earlier.char_indices().map(|(start, _)| start);
    let start = starts
        .find(|start| earlier.len() - start <= EARLIER_CAUSES_MAX_BYTES)
        .unwrap_or(0);
    let omission = if start > 0 { "(more in the log) ..." } else { "" };
    Some(Detail::verbatim(format!(
        "{latest}. Earlier: {omission}{}",
        &earlier[start..]
    )))
}

/// Returns the words by which an exit alarm's cause was recognised.
pub fn exit_phrase(has_inspection: bool) -> &'static str {
    if has_inspection {
        "left and is"
    } else {
        "was never announced"
    }
}

/// Whether the gate's text marks an exit that was inferred rather than reported.
pub fn is_inferred_gate(gate: &str) -> bool {
    gate.starts_with(INFERRED_GATE_PREFIX)
}

/// Whether the finding is of an exit without a release that a gate reported.
pub fn is_reported_exit(finding: &Finding) -> bool {
    finding.code == FindingCode::LeftUnreleased && !finding.detail.contains(INFERRED_GATE_PREFIX)
}

impl Finding {
    /// Returns a text argument. If the finding has no facts, its whole detail is that value.
    pub(crate) fn only_argument(&self, name: &str) -> Option<&str> {
        match &self.facts {
            Some(facts) => facts.get(name)?.as_text(),
            None => Some(&self.detail),
        }
    }
}
