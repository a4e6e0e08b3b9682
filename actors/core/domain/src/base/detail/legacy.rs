//! The sentences that cluster versions 1 to 6 stored in place of typed details.
//!
//! Only this module and its children write or parse them. Their wording is frozen in `texts/legacy/`.

pub(crate) mod evidence;
pub mod ledger;

use super::catalogue::LEGACY;
use super::{Detail, Value};
use crate::base::codec::{Canonical, Reader, to_bytes};

/// Returns the sentence that cluster versions 1 to 6 store for a detail. Unlike the English sentence it never changes,
/// so it may be hashed or signed.
pub fn text(detail: &Detail) -> String {
    LEGACY.render(detail)
}

pub(super) fn value_text(value: &Value) -> String {
    let mut text = String::new();
    LEGACY.write_value(value, &mut text);
    text
}

/// Replaces every typed detail in `value` by its legacy sentence, so that releases before 0.7.0 can decode it.
///
/// This goes through the canonical encoding, which reaches every nested detail. Use it only on types that encode all
/// their fields, such as commands, events, outcomes and findings.
pub fn downgrade<T: Canonical>(value: &mut T) {
    let bytes = to_bytes(value);
    let mut reader = Reader::new(&bytes);
    reader.downgraded_details = Some(0);
    if let Ok(downgraded) = T::take(&mut reader)
        && reader.downgraded_details != Some(0)
    {
        *value = downgraded;
    }
}

/// Returns a copy of `value` after [`downgrade`].
pub fn downgraded<T: Canonical + Clone>(value: &T) -> T {
    let mut copy = value.clone();
    downgrade(&mut copy);
    copy
}
