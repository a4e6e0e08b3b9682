//! Recovers facts from the sentences that the ledger wrote before cluster version 7.

use super::text;
use crate::base::detail::Detail;

/// Maximum length of the earlier causes in an alarm's text.
const EARLIER_CAUSES_MAX_BYTES: usize = 1000;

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
