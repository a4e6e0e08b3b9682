//! Tells a camera's misreading of a container's number from the number of another container. The second needs an
//! officer under every policy, because the other sensors may then have measured the wrong load.

use crate::base::finding::{Finding, FindingCode};
use crate::freight::equipment::EquipmentId;
use crate::screening::inspection::Inspection;
use crate::screening::scans::FIRST_SCAN_PASS;
use crate::sensing::evidence::{Evidence, Step, ThreatFamily};
use crate::sensing::scan::{MISREAD_CHARS_MAX, text_distance};

/// Returns the numbers of other containers that a camera read in place of the announced one. If it read that one too,
/// the others may be on the same trailer.
pub fn other_numbers(evidence: &Evidence) -> impl Iterator<Item = &str> {
    let findings = evidence.findings.iter().map(|item| &item.finding);
    findings.filter(|_| !has_read_own(evidence)).filter_map(other_number)
}

/// Returns whether a mismatch in `evidence` may be another container's number. A read with one or two wrong characters
/// is a misreading, unless it is a valid number itself.
pub(crate) fn shows_other_container(evidence: &Evidence, mismatch: &Finding) -> bool {
    let is_valid = |read: &str| {
        read.parse()
            .is_ok_and(|number: EquipmentId| number.findings().is_empty())
    };
    let is_misread = read_and_announced(mismatch).is_some_and(|(read, _)| !is_valid(read));
    !has_read_own(evidence) && (!is_misread || other_number(mismatch).is_some())
}

fn has_read_own(evidence: &Evidence) -> bool {
    let mut findings = evidence.findings.iter().map(|item| &item.finding);
    // Later reads can outweigh a part of the announced number.
    let is_doubted = |step: &Step| step.weights.for_family(ThreatFamily::Undeclared) > 0;
    findings.any(|finding| finding.states("ocr-reads-disagree") == Some(true))
        && !evidence.final_step().is_some_and(is_doubted)
}

fn read_and_announced(finding: &Finding) -> Option<(&str, &str)> {
    let facts = finding.facts.as_ref()?.find("ocr-number-differs")?;
    Some((facts.get("read")?.as_text()?, facts.get("announced")?.as_text()?))
}

/// Illegible characters do not count as wrong, and nor does a difference in length.
fn other_number(finding: &Finding) -> Option<&str> {
    let (read, own) = read_and_announced(finding)?;
    let is_other = || text_distance(read, own) > MISREAD_CHARS_MAX + read.len().abs_diff(own.len());
    (finding.code == FindingCode::OcrMismatch && is_other()).then_some(read)
}

impl Inspection {
    /// Whether an earlier read of `number` has already needed an officer. One on a trial lane, of a trailer or in an
    /// aborted pass has not.
    pub fn has_read_other_number(&self, number: &str) -> bool {
        let binding = self
            .scans
            .iter()
            .filter(|item| !item.scan.clues.trial && item.scan.containers == 1);
        let concluded = self.conclusion.iter().flat_map(|conclusion| &conclusion.evidence);
        let called_up = concluded
            .filter_map(|index| self.evidence.get(*index as usize))
            .filter(|item| item.pass < FIRST_SCAN_PASS);
        let mut known = binding
            .flat_map(|scan| self.scan_evidence(scan))
            .chain(called_up.map(|item| &*item.evidence));
        known.any(|evidence| other_numbers(evidence).any(|other| other == number))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const OWN: &str = "MSKU1234565";

    fn is_other(code: FindingCode, read: &str) -> bool {
        let detail = detail!("ocr-number-differs", read, announced = OWN, difference = "");
        other_number(&Finding::typed(code, "ocr", detail)).is_some()
    }

    #[test]
    fn only_a_read_with_three_wrong_characters_is_another_number() {
        for read in ["MSKU1284965", "1284565", "MSKU????96522G1", "MSKU128456522G1", "???"] {
            assert!(!is_other(FindingCode::OcrMismatch, read), "{read}");
        }
        for read in ["MSKU7284965", "TCLU1234565", "9870321", "MSKU98?0321"] {
            assert!(is_other(FindingCode::OcrMismatch, read), "{read}");
            assert!(!is_other(FindingCode::OcrUncertain, read), "{read}");
        }
    }

    proptest! {
        #[test]
        fn two_wrong_characters_in_a_dirty_number_beside_other_text_are_a_misreading(
            wrong in prop::collection::vec((0..OWN.len(), "[A-Z0-9]"), 0..=2),
            illegible in prop::collection::vec(0..OWN.len(), 0..6),
            (before, after) in ("[A-Z0-9?]{0,4}", "[A-Z0-9?]{0,6}"),
        ) {
            let mut read = OWN.to_owned();
            for (at, text) in wrong.into_iter().chain(illegible.into_iter().map(|at| (at, "?".to_owned()))) {
                read.replace_range(at..=at, &text);
            }
            let read = before + &read + &after;
            prop_assert!(!is_other(FindingCode::OcrMismatch, &read), "{read}");
        }
    }
}
