//! Starts and ends the waits for [input that is known to be missing](portcullis_domain::awaited). Applies from cluster
//! version 8.
//!
//! A wait suspends a release. The input ends it without an officer, who gets the case only once it is overdue.

use imbl::Vector;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::awaited::AwaitedInput;
use portcullis_domain::comparison::{Coverage, TextReading};
use portcullis_domain::consignments::has_house_bill;
use portcullis_domain::declarations::declares_goods;
use portcullis_domain::document::DocumentKind;
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::policy::{Difference, Response};
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::selection::{Ground, Selection};

use super::Ledger;
use super::announcements::document_reference;

/// What an event may have done to a wait.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Change {
    /// The wait starts if its input is missing.
    MayStart,
    /// The wait ends unless its input is still missing.
    MayEnd,
    Supplied,
}

/// The waits that the current command has yet to update. Empty between commands.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct WaitChanges(Vector<(InspectionNo, AwaitedInput, Change)>);

impl Ledger {
    /// Returns the finding that makes a visit wait for the correction of a refused document. If its content is unknown,
    /// a finding in `document_findings` may have its format as field.
    pub(super) fn refusal_wait_ungated(
        &self,
        case: &Inspection,
        report: &Report,
        document_findings: &[Finding],
    ) -> Option<Finding> {
        let content = &report.content;
        let is_repeat = |known: &PackedManifest| known.same_cargo(content) && known.parties == content.parties;
        let kind = match content.has_document() {
            true if case.individual_declarations().iter().any(is_repeat) => return None,
            true => Some(DocumentKind::of(content)),
            false => document_findings
                .iter()
                .find(|finding| finding.code == FindingCode::DocumentRefused)
                .map(|finding| DocumentKind::from_format(&finding.field)),
        };
        if report.remark == RefusalReason::WrongStage.as_str() && has_reissued_manifest(case) {
            return None;
        }
        // Another terminal must not be able to stop the container with a broken file.
        let applies =
            report.kind == ReportKind::Refused && report.terminal == case.terminal && self.awaits_corrections();
        let input = AwaitedInput::after_refusal_of(kind).filter(|_| applies)?;
        Some(input.finding(FindingCode::InputAwaited, self.now))
    }

    fn awaits_corrections(&self) -> bool {
        self.response_to_difference(Difference::Refused) == Response::SelectAgain
    }

    /// Returns whether a current partner has not answered for this selection.
    pub(super) fn lacks_partner_answer_ungated(&self, selection: &Selection) -> bool {
        let mut partners = self.partners();
        partners.any(|(name, _)| selection.grounds.contains(&Ground::NotChecked(name.clone())))
    }

    /// Queues the waits that `event` may start or end. Must be called before the event is applied.
    pub(super) fn track_waits(&mut self, event: &Event) {
        let mut changes = Vec::new();
        match event {
            Event::Amended {
                inspection,
                declaration,
                ..
            } => {
                changes.extend(self.waits_ended_by(*inspection, declaration.as_ref()));
                changes.push((*inspection, AwaitedInput::OmittedGoods, Change::MayStart));
                let joined_bill = declaration.as_ref().and_then(|copy| copy.joined_bill());
                let similar = joined_bill
                    .into_iter()
                    .flat_map(|bill| self.visits_on_similar_bills(bill));
                changes.extend(similar.map(|no| (no, AwaitedInput::HouseBill, Change::MayEnd)));
            }
            Event::Reported {
                inspection: Some(no),
                report,
                ..
            } if report.kind.is_accepted() && report.kind != ReportKind::Displaced => {
                changes.extend(self.waits_ended_by(*no, Some(&report.content)));
            }
            Event::Selected { inspection, .. } => {
                // A partner's outage delays new releases, but revokes none.
                let is_new = self
                    .cases
                    .get(*inspection)
                    .is_some_and(|case| self.awaits_selection(case));
                changes.extend(self.waits_ended_by(*inspection, None));
                changes.extend(is_new.then_some((*inspection, AwaitedInput::PartnerAnswer, Change::MayStart)));
            }
            Event::BillCargoRecorded { bill, .. } => {
                let (starts, ends) = (self.visits_meant_by(bill), self.visits_on_similar_bills(bill));
                changes.extend(
                    starts
                        .into_iter()
                        .map(|no| (no, AwaitedInput::HouseBill, Change::MayStart)),
                );
                changes.extend(ends.into_iter().map(|no| (no, AwaitedInput::HouseBill, Change::MayEnd)));
            }
            // A house bill that precedes the vessel's manifest counts as mistyped only once its alarm is raised.
            Event::AlarmRaised {
                alarm: AlarmKey::Manifest(placeholder),
                ..
            } => {
                let bill = self.bill_of_placeholder(placeholder);
                let similar = bill.into_iter().flat_map(|bill| self.visits_meant_by(bill));
                changes.extend(similar.map(|no| (no, AwaitedInput::HouseBill, Change::MayStart)));
            }
            Event::SharingChanged { .. } | Event::PolicyAdopted { .. } | Event::PolicyActivated { .. } => {
                let cases = self.cases.iter_from(InspectionNo(0));
                changes.extend(cases.flat_map(|case| self.waits_ended_by(case.no, None)));
            }
            _ => {}
        }
        self.reconciliation.wait_changes.0.extend(changes);
    }

    /// Returns a change for each open wait of a visit that has received `document`.
    fn waits_ended_by<'a>(
        &'a self,
        no: InspectionNo,
        document: Option<&'a PackedManifest>,
    ) -> impl Iterator<Item = (InspectionNo, AwaitedInput, Change)> {
        let waits = self.cases.get(no).into_iter().flat_map(|case| case.open_waits());
        waits.map(
            move |wait| match document.is_some_and(|new| wait.input.is_supplied_by(new)) {
                true => (no, wait.input, Change::Supplied),
                false => (no, wait.input, Change::MayEnd),
            },
        )
    }

    fn is_missing(&self, case: &Inspection, input: AwaitedInput) -> bool {
        match input {
            AwaitedInput::Manifest | AwaitedInput::Declaration | AwaitedInput::File => {
                self.response_to_difference(Difference::Refused) != Response::Note
            }
            AwaitedInput::OmittedGoods => {
                let documents = case.individual_declarations();
                let is_declaration = |item: &PackedManifest| DocumentKind::of(item) == DocumentKind::Declaration;
                documents.iter().any(is_declaration)
                    && self.response_to_difference(Difference::Goods) == Response::Stop
                    && Coverage::of(documents, TextReading::Parsed).has_omitted_item
            }
            AwaitedInput::HouseBill => self.may_lack_mistyped_house_bill(case),
            AwaitedInput::PartnerAnswer => {
                let mut selection = case.targeting.selection.iter();
                selection.any(|selection| self.lacks_partner_answer_ungated(selection))
            }
        }
    }

    pub(super) fn next_wait_event(&mut self) -> Option<Event> {
        while let Some((no, input, change)) = self.reconciliation.wait_changes.0.pop_front() {
            let Some(case) = self.cases.get(no).filter(|case| !case.is_exercise()) else {
                continue;
            };
            let code = match (change, case.open_wait(input)) {
                (Change::MayStart, None) if self.is_missing(case, input) => FindingCode::InputAwaited,
                (Change::MayEnd, Some(_)) if !self.is_missing(case, input) => FindingCode::InputReceived,
                (Change::Supplied, Some(_)) => FindingCode::InputReceived,
                _ => continue,
            };
            let (equipment, findings) = (case.equipment.clone(), vec![input.finding(code, self.now)]);
            return Some(
                match code == FindingCode::InputAwaited && self.is_suspended_by_wait(case) {
                    true => Event::Disputed {
                        inspection: no,
                        equipment,
                        findings,
                    },
                    false => Event::AnnouncedAgain {
                        inspection: no,
                        equipment,
                        findings,
                    },
                },
            );
        }
        None
    }

    /// An observed container has no release that the end of the wait could restore.
    pub(super) fn is_suspended_by_wait(&self, case: &Inspection) -> bool {
        self.is_revocable(case) && (!case.rollout.observed || case.stage == Stage::Released)
    }
}

/// Returns whether a carrier has declared the load under two references, so that the cancellation of one leaves the other.
fn has_reissued_manifest(case: &Inspection) -> bool {
    let is_carriers = |item: &&PackedManifest| {
        DocumentKind::of(item) == DocumentKind::CargoManifest && declares_goods(item) && !has_house_bill(item)
    };
    let mut references = case
        .accepted_documents()
        .filter(is_carriers)
        .filter_map(document_reference);
    references
        .next()
        .is_some_and(|first| references.any(|other| other != first))
}
