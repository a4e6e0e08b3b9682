//! Detects standard reasons that contradict a ruling or a recorded find. The CLI uses the same check.

use portcullis_proto::v1 as pb;

use super::actions::{Claim, standard_reason};
use crate::language::say;

/// Returns an error message with a remedy if `reason` cannot be logged with `ruling`, or `None` if it can.
///
/// Only standard reasons are checked. The text up to the first colon, if any, is matched case-insensitively. `has_find`
/// is true if the container has a recorded find.
pub fn reason_contradiction(ruling: pb::Ruling, reason: &str, has_find: bool) -> Option<String> {
    let prefix = reason.split(':').next().unwrap_or_default();
    let prefix = prefix.trim().trim_end_matches('.');
    let standard = standard_reason(prefix)?;
    match (standard.claim, ruling == pb::Ruling::Release) {
        (Claim::Suspect, true) => Some(say!("reason-contradicts-release", reason = standard.label)),
        (Claim::Harmless, false) => Some(say!("reason-contradicts-stop", reason = standard.label)),
        (Claim::Harmless, true) if has_find => Some(say!("reason-contradicts-find", reason = standard.label)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use pb::Ruling::{Hold, Release, Seize};

    use super::*;

    #[test]
    fn rejects_contradictory_standard_reasons_and_accepts_free_text() {
        for (ruling, reason, has_find, expected) in [
            (Release, "prohibited goods found.", false, "why it may leave"),
            (Release, "False alarm", true, "correct the examination record"),
            (Release, "Detector gave a false alarm: tyres", true, "recorded find"),
            (Seize, "Examination found nothing", false, "why it must stay"),
        ] {
            let error = reason_contradiction(ruling, reason, has_find).unwrap_or_default();
            assert!(error.contains(expected), "{reason}: {error}");
        }
        for (ruling, reason, has_find) in [
            (Release, "False alarm", false),
            (Release, "Explained by papers or seal: licence 7", true),
            (Release, "no prohibited goods found", false),
            (Release, "Court or customs order", true),
            (Hold, "Prohibited goods found", true),
        ] {
            assert_eq!(reason_contradiction(ruling, reason, has_find), None, "{reason}");
        }
    }
}
