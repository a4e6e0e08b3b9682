//! A document's routine text, which is stored as parties so that later watch lists and holds can match it.

use crate::base::finding::{Finding, FindingCode};
use crate::freight::manifest::{FINDINGS_MAX, Manifest, PARTIES_MAX, Party, PartyRole};
use crate::freight::routing::references_in;

/// Maximum length of a carrier or terminal code, such as a SCAC or a UN/LOCODE.
const CODE_LEN_MAX: usize = 5;

impl PartyRole {
    /// Returns the party role under which to store routine text for matching against later watch lists and holds.
    /// Returns `None` unless the text is a name or contains a reference number. The role is `Carrier` or `Other`, never
    /// that of a trader.
    pub fn for_routine_text(role: Option<Self>, value: &str) -> Option<Self> {
        let is_code = value.len() <= CODE_LEN_MAX && !value.contains(' ');
        let should_store = (role.is_some() && !is_code) || !references_in(value).is_empty();
        should_store.then(|| role.filter(|role| *role == Self::Carrier).unwrap_or(Self::Other))
    }
}

impl Manifest {
    /// Adds routine text as parties. Returns a finding that blocks the release if any text is on a watch list
    /// (`listed`) or exceeds the party limit.
    pub fn add_routine_text(&mut self, listed: Vec<Party>, others: Vec<Party>) -> Option<Finding> {
        let capacity = PARTIES_MAX.saturating_sub(self.parties.len());
        let blocks_release = !listed.is_empty() || others.len() > capacity;
        self.parties.extend(listed.into_iter().chain(others).take(capacity));
        // The sender can read this text, so it must not mention watch lists.
        let detail = detail!("routine-text-unscreened");
        blocks_release.then(|| Finding::typed(FindingCode::TextUnread, "routine text", detail))
    }
}

impl Finding {
    /// Adds this finding to a sender's findings. If the list is full, replaces an informational finding, so that the
    /// sender cannot crowd this one out.
    pub fn add_to(self, findings: &mut Vec<Self>) {
        let protected_codes = [FindingCode::TextUnread, FindingCode::Simulated];
        let replaceable = findings
            .iter()
            .rposition(|finding| !protected_codes.contains(&finding.code));
        match replaceable.filter(|_| findings.len() == FINDINGS_MAX) {
            Some(at) => findings[at] = self,
            None if findings.len() < FINDINGS_MAX => findings.push(self),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::Digest;
    use crate::freight::manifest::Personal;

    #[test]
    fn stores_names_and_references_but_not_codes_or_instructions() {
        use PartyRole::{Agent, Carrier, Other};
        for (role, value, expected) in [
            (Some(Carrier), "EXAMPLE LINE", Some(Carrier)),
            (Some(Agent), "EXAMPLE AGENCIES", Some(Other)),
            (Some(Carrier), "EXLU", None),
            (None, "stow with EXL2600124", Some(Other)),
            (None, "keep away from heat", None),
        ] {
            assert_eq!(PartyRole::for_routine_text(role, value), expected, "{value}");
        }
    }

    #[test]
    fn routine_text_stops_a_release_only_if_it_is_listed_or_does_not_fit() {
        let (role, identity) = (PartyRole::Other, Personal::Sealed(Digest([1; 32])));
        let party = Party { role, identity };
        for (listed, others, stops) in [(0, PARTIES_MAX, false), (0, PARTIES_MAX + 1, true), (1, 0, true)] {
            let mut manifest = Manifest::default();
            let finding = manifest.add_routine_text(vec![party.clone(); listed], vec![party.clone(); others]);
            assert_eq!(
                (finding.is_some(), manifest.parties.len()),
                (stops, PARTIES_MAX.min(listed + others))
            );
        }
    }

    #[test]
    fn a_finding_never_displaces_unread_text() {
        let finding = |code| Finding::new(code, "goods", "");
        let mut findings = vec![finding(FindingCode::TextUnread); FINDINGS_MAX];
        findings[3] = finding(FindingCode::ElementUnused);
        finding(FindingCode::GoodsVague).add_to(&mut findings);
        assert_eq!(
            (findings.len(), findings[3].code),
            (FINDINGS_MAX, FindingCode::GoodsVague)
        );
    }
}
