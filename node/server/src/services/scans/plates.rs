//! Matches a new record by licence plate to records that the same lane captured at about the same time. The plates stay
//! in the personal data store.

use portcullis_domain::id::Digest;
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::scan::Scan;
use portcullis_ledger::Ledger;
use portcullis_wire::scan::Submission;

use super::Scans;
use crate::personal::{Kind, Lookup};

/// Anything shorter is treated as a partially read plate.
const MIN_PLATE_CHARS: usize = 4;

impl Scans {
    /// Returns the ids of nearby records with the same plate. A failed lookup counts as no match, so that record is
    /// matched to a container by capture time and order instead.
    pub(super) async fn records_with_same_plate(
        &self,
        ledger: &Ledger,
        submission: &Submission,
        scan: &Scan,
    ) -> Vec<Digest> {
        let plates = submission.names.iter().filter(|(role, _)| *role == PartyRole::Vehicle);
        let plates = Vec::from_iter(plates.filter_map(|(_, plate)| normalise(plate)));
        let mut found = Vec::new();
        if plates.is_empty() {
            return found;
        }
        for (id, names) in ledger.nearby_name_commitments(scan) {
            for name in names {
                if let Ok(Lookup::Found(record)) = self.core.personal.get_record(name).await
                    && matches!(record.kind(), Kind::Party(PartyRole::Vehicle))
                    && normalise(&String::from_utf8_lossy(record.content()))
                        .is_some_and(|plate| plates.contains(&plate))
                {
                    found.push(id);
                    break;
                }
            }
        }
        found
    }
}

/// Returns a plate's letters and digits in upper case, or `None` for a partial read or a placeholder such as `NOREAD`
/// or `XXX-0000`.
fn normalise(plate: &str) -> Option<Vec<char>> {
    let characters = Vec::from_iter(
        plate
            .chars()
            .filter(|c| c.is_alphanumeric())
            .flat_map(char::to_uppercase),
    );
    let is_complete = characters.len() >= MIN_PLATE_CHARS && !plate.contains(['?', '*']);
    let is_real =
        characters.iter().any(|c| c.is_numeric() && *c != '0') && characters.iter().any(|c| *c != characters[0]);
    (is_complete && is_real).then_some(characters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalises_plates_and_rejects_placeholders() {
        assert_eq!(normalise("hh-ab 123"), Some("HHAB123".chars().collect()));
        for text in ["", "NOREAD", "XXX-0000", "999999", "A1", "HH-?B 123"] {
            assert_eq!(normalise(text), None, "{text}");
        }
    }
}
