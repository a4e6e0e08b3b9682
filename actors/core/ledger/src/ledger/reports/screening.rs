//! Screening helpers that nodes run outside the state machine, because the ledger cannot read personal data or watch
//! lists.
//!
//! *Routine text* is a document's incidental text, such as carrier names, contacts and handling instructions.

use std::ops::Range;

use portcullis_domain::command::{DocumentCommand, ExternalBody};
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::Party;
use portcullis_domain::report::Report;
use portcullis_domain::routing::{BillNo, references_in};
use portcullis_domain::visit::StopTarget;

use super::Ledger;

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

#[cfg(test)]
mod tests {
    use super::*;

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
}
