//! Tells a camera's misreading of a container's number from the number of another container. The second needs an
//! officer under every policy, because the other sensors may then have measured the wrong load.

use crate::base::finding::{Finding, FindingCode};
use crate::freight::equipment::EquipmentId;
use crate::sensing::evidence::Evidence;
use crate::sensing::scan::{MISREAD_CHARS_MAX, edit_distance};

pub(crate) fn shows_other_number(evidence: &Evidence) -> bool {
    evidence.findings.iter().any(|item| reports_other_number(&item.finding))
}

/// Missing, surplus and illegible characters do not count as wrong.
fn reports_other_number(finding: &Finding) -> bool {
    let number = |name| {
        let facts = finding.facts.as_ref()?.find("ocr-number-differs")?;
        let legible = facts.get(name)?.as_text()?.matches(char::is_alphanumeric);
        EquipmentId::new(&String::from_iter(legible)).ok()
    };
    finding.code == FindingCode::OcrMismatch
        && number("read").zip(number("announced")).is_some_and(|(read, own)| {
            edit_distance(&read, &own) > MISREAD_CHARS_MAX + read.as_str().len().abs_diff(own.as_str().len())
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_read_with_three_wrong_characters_is_another_number() {
        let is_other = |code, read: &str| {
            let detail = detail!("ocr-number-differs", read, announced = "MSKU1234565", difference = "");
            reports_other_number(&Finding::typed(code, "ocr", detail))
        };
        for read in [
            "MSKU1284565",
            "MSKU1284965",
            "1284565",
            "MSKU????965",
            "MSKU128456522G1",
            "???",
        ] {
            assert!(!is_other(FindingCode::OcrMismatch, read), "{read}");
        }
        for read in ["MSKU7284965", "TCLU1234565", "9870321", "MSKU98?0321"] {
            assert!(is_other(FindingCode::OcrMismatch, read), "{read}");
            assert!(!is_other(FindingCode::OcrUncertain, read), "{read}");
        }
    }
}
