//! Screening helpers that nodes run outside the state machine, because the ledger cannot read personal data or watch
//! lists.
//!
//! *Routine text* is a document's incidental text, such as carrier names, contacts and handling instructions.

use std::ops::Range;

use super::Ledger;
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::Timestamp;
use crate::freight::manifest::{FINDINGS_MAX, Manifest, PARTIES_MAX, Party, PartyRole};
use crate::freight::routing::{BillNo, references_in};
use crate::log::command::{DocumentCommand, ExternalBody};
use crate::screening::inspection::Inspection;
use crate::screening::report::Report;
use crate::screening::visit::StopTarget;

/// Maximum length of a carrier or terminal code, such as a SCAC or a UN/LOCODE.
const CODE_LEN_MAX: usize = 5;
/// A new leader does not know how far its predecessor got with screening. It therefore rescreens the departures within
/// this margin of each recent watch-list import, and within this margin before it became leader.
const RESCREEN_MARGIN_MS: u64 = 3600 * 1000;
/// Older watch-list imports do not trigger rescreening.
const IMPORT_AGE_MAX_MS: u64 = 7 * 24 * 3600 * 1000;

impl Ledger {
    /// Returns the periods whose departures a new leader must rescreen, in order. The last period is open-ended.
    pub fn rescreening_periods(&self, now: Timestamp) -> Vec<Range<Timestamp>> {
        periods_around_imports(self.watch_lists().map(|import| import.at).collect(), now)
    }

    /// Returns the held bills that appear in a party's `value` but are not yet linked to the inspection. The spelling
    /// comes from the holds, not from personal data, so the result is safe to log.
    pub fn held_bills_in(&self, case: &Inspection, value: &str) -> Vec<BillNo> {
        let numbers = references_in(value)
            .into_iter()
            .filter_map(|key| BillNo::new(&key).ok());
        let holds = numbers.flat_map(|number| self.holds_on_bill(&number));
        let unlinked = holds.filter(|key| case.visit.stops.iter().all(|stop| stop.key != **key));
        Vec::from_iter(unlinked.filter_map(|key| match &key.target {
            StopTarget::Bill(number) if !case.routing().has_bill(number) => Some(number.clone()),
            _ => None,
        }))
    }

    /// Implements [`Self::parties_of_ended_visit`].
    pub(in crate::ledger) fn parties_of_ended_visit_ungated(&self, body: &ExternalBody) -> Vec<Party> {
        // Cargo without a container has no open visit either.
        if let ExternalBody::Document(command) = body
            && let Some(cargo) = self.cargo_changed_by(command)
        {
            return cargo.announcement.manifest.parties();
        }
        let visit = match body {
            ExternalBody::Announce(announcement)
            | ExternalBody::Document(DocumentCommand::Declare { announcement, .. })
                if self.is_for_ended_visit(announcement) =>
            {
                self.ended_visit_of(&announcement.equipment, &Report::from_announcement(announcement))
            }
            ExternalBody::Document(DocumentCommand::Report(command))
                if self.open_inspection(&command.equipment).is_none() =>
            {
                self.ended_visits(&command.equipment).last()
            }
            _ => None,
        };
        let Some(visit) = visit else { return Vec::new() };
        let reported = visit.reports.iter().map(|document| &document.report.content);
        Vec::from_iter(
            visit
                .declarations
                .iter()
                .chain(reported)
                .flat_map(|document| document.parties.iter().cloned()),
        )
    }
}

fn periods_around_imports(mut imports: Vec<Timestamp>, now: Timestamp) -> Vec<Range<Timestamp>> {
    let period_start = |at: Timestamp| Timestamp(at.0.saturating_sub(RESCREEN_MARGIN_MS));
    imports.retain(|at| *at < now && now.millis_since(*at) <= IMPORT_AGE_MAX_MS);
    imports.sort_unstable();
    let import_periods = imports
        .into_iter()
        .map(|at| period_start(at)..at.plus_millis(RESCREEN_MARGIN_MS));
    import_periods
        .chain(std::iter::once(period_start(now)..Timestamp(u64::MAX)))
        .collect()
}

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
    fn new_leader_rescreens_around_recent_imports_and_before_its_term() {
        let hour = |count: u64| Timestamp(count * RESCREEN_MARGIN_MS);
        assert_eq!(
            periods_around_imports(vec![hour(990), hour(100), hour(900)], hour(1000)),
            [
                hour(899)..hour(901),
                hour(989)..hour(991),
                hour(999)..Timestamp(u64::MAX)
            ]
        );
    }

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
