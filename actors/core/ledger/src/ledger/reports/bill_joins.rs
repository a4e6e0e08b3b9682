//! Joins [cargo without a container](portcullis_domain::bill_cargo) to the containers of its bill.
//!
//! The join is part of the command that brings the second of the two, so nothing is released in between. Each joined
//! copy is an ordinary amendment.

use std::collections::BTreeSet;

use portcullis_domain::air::{CarbonDioxideResult, Measurement};
use portcullis_domain::command::{DocumentCommand, Revision, StoredDocument};
use portcullis_domain::consignments::without_consignments;
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::finding::{Finding, FindingCode, is_exercise};
use portcullis_domain::id::{InspectionNo, TerminalId};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{Announcement, FINDINGS_MAX};
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::report::Report;
use portcullis_domain::routing::BillNo;

use super::RequestContext;
use super::bill_copies::is_certain;
use super::bills::{BillCargo, COMPARED_VISITS_MAX};
use super::declarations::apply_revision;
use crate::ledger::announcements::{AnnouncementChange, document_reference, filter_unread_text_findings};
use crate::ledger::documents::{is_copy, is_from_message, is_revision_of};
use crate::ledger::validation::invalid_field;
use crate::ledger::visits::EndedVisit;
use crate::ledger::{Decision, Ledger, Scope};

/// A shorter bill number may be a serial number that is used again on the next voyage.
const UNIQUE_BILL_LEN_MIN: usize = 8;

impl BillCargo {
    pub(super) fn has_unique_bill(&self) -> bool {
        self.bill.as_str().len() >= UNIQUE_BILL_LEN_MIN
    }

    pub(super) fn joined_copy(&self) -> PackedManifest {
        let mut copy = self.announcement.manifest.clone();
        copy.join_by_bill(self.bill.clone());
        if let Some(document) = &mut copy.document {
            document.reference = Some(self.copy_reference.clone());
        }
        copy
    }

    pub(super) fn is_source_of(&self, document: &PackedManifest) -> bool {
        document.joined_bill().is_some() && document_reference(document) == Some(self.copy_reference.as_str())
    }

    /// Returns whether `document` puts its container on this cargo's bill. A joined copy does so for its house bills.
    pub(super) fn is_on_bill(&self, document: &PackedManifest) -> bool {
        let mut bills = document.routing.bills.iter();
        let is_other_voyage =
            !self.has_unique_bill() && document.routing.same_call(&self.announcement.manifest.routing) == Some(false);
        !is_other_voyage
            && bills.any(|bill| {
                bill.number.is_compatible_with(&self.bill)
                    && document
                        .joined_bill()
                        .is_none_or(|joined| bill.house && *joined != bill.number)
            })
    }

    fn only_terminal(&self) -> Option<&TerminalId> {
        let link = self.announcement.manifest.routing.details.link.as_ref()?;
        link.terminal_only.then_some(&self.announcement.terminal)
    }
}

impl Ledger {
    /// Returns the open and ended visits that have received the cargo of `manifest`, which names only a bill.
    pub fn visits_joined_by(&self, manifest: &PackedManifest) -> Vec<(InspectionNo, EquipmentId, Stage)> {
        let Some(cargo) = self.stored_version(manifest) else {
            return Vec::new();
        };
        let open = self
            .open_visits_with(cargo)
            .map(|case| (case.no, case.equipment.clone(), case.stage));
        let ended = self.ended_visits_for(cargo).into_iter();
        Vec::from_iter(open.chain(ended.map(|visit| (visit.inspection, visit.equipment, Stage::Departed))))
    }

    pub(super) fn is_about_bill_cargo(&self, command: &DocumentCommand) -> bool {
        self.legacy_ignore_bills().is_none()
            && match command {
                DocumentCommand::Declare { announcement, .. } => {
                    announcement.equipment.is_for_bill() && announcement.manifest.joined_bill().is_some()
                }
                other => self.cargo_changed_by(other).is_some(),
            }
    }

    /// Returns where a sender needs a role to change the stored cargo that `command` refers to.
    pub(in crate::ledger) fn bill_cargo_scope(&self, command: &DocumentCommand) -> Option<Scope> {
        let terminal = self.cargo_changed_by(command)?.only_terminal();
        Some(terminal.cloned().map_or(Scope::Port, Scope::Terminal))
    }

    pub(super) fn cargo_changed_by(&self, command: &DocumentCommand) -> Option<&BillCargo> {
        match command {
            DocumentCommand::Declare { announcement, .. } if announcement.equipment.is_for_bill() => {
                self.stored_version(&announcement.manifest)
            }
            DocumentCommand::Cancel { equipment, reference }
            | DocumentCommand::CancelBills {
                equipment, reference, ..
            } => {
                let mut stored = self.reconciliation.bills.cargo_under(equipment);
                stored.find(|cargo| is_from_message(&cargo.announcement.manifest, reference))
            }
            _ => None,
        }
    }

    fn stored_version(&self, new: &PackedManifest) -> Option<&BillCargo> {
        let mut stored = self
            .reconciliation
            .bills
            .cargo_under(&EquipmentId::for_bill(new.joined_bill()?));
        stored.find(|cargo| {
            let old = &cargo.announcement.manifest;
            let has_same_reference =
                document_reference(new).is_some() && document_reference(new) == document_reference(old);
            DocumentKind::of(old) == DocumentKind::of(new)
                && (has_same_reference || is_revision_of(old, new) || old.document == new.document)
        })
    }

    fn open_visits_near<'a>(&'a self, bill: &BillNo) -> impl Iterator<Item = &'a Inspection> + use<'a> {
        let visits = self.reconciliation.bills.visits_of(bill);
        visits.filter_map(|(no, _)| self.cases.get(no).map(AsRef::as_ref))
    }

    pub(super) fn open_visits_with<'a>(&'a self, cargo: &'a BillCargo) -> impl Iterator<Item = &'a Inspection> {
        self.open_visits_near(&cargo.bill)
            .filter(|case| cargo.copy_in(case.individual_declarations()).is_some())
    }

    pub(super) fn ended_visits_for(&self, cargo: &BillCargo) -> Vec<EndedVisit> {
        let visits = self.reconciliation.bills.visits_of(&cargo.bill);
        visits
            .filter_map(|(no, visit)| self.ended_visits(&visit.equipment).find(|ended| ended.inspection == no))
            .filter(|visit| {
                visit
                    .declarations
                    .iter()
                    .any(|document| !document.empty && cargo.is_on_bill(document))
            })
            .filter(|visit| cargo.only_terminal().is_none_or(|terminal| visit.may_be_at(terminal)))
            .collect()
    }

    /// Stores, revises or cancels cargo, and updates the containers of its bill.
    pub(super) fn apply_bill_cargo(&mut self, request: &mut RequestContext<'_>, command: &DocumentCommand) -> Outcome {
        let earlier_bill = self.cargo_changed_by(command).map(|cargo| cargo.bill.clone());
        let decision = self.decide_bill_cargo(command);
        let outcome = self.apply_decision(request.by.clone(), decision, request.leaves);
        if !matches!(&outcome, Outcome::Applied(applied) if applied.entry.is_some()) {
            return outcome;
        }
        let cargo = self.cargo_changed_by(command).cloned();
        if let Some(bill) = earlier_bill.as_ref().or(cargo.as_ref().map(|cargo| &cargo.bill)) {
            for no in Vec::from_iter(self.open_visits_near(bill).map(|case| case.no)) {
                self.join_bill_cargo(request, no);
            }
        }
        let Some(cargo) = cargo else { return outcome };
        for visit in self.ended_visits_for(&cargo) {
            let report = Report {
                content: self.copy_for(&cargo, &visit.equipment, &visit.declarations),
                ..Report::from_announcement(&cargo.announcement)
            };
            self.advance_command_number();
            self.store_late_report(
                request,
                &visit,
                report,
                Revision::Replacement,
                &cargo.announcement.findings,
            );
            self.link_originals(request, &cargo, &[(visit.inspection, visit.equipment)]);
        }
        if self.open_visits_with(&cargo).next().is_none() {
            self.link_originals(request, &cargo, &[]);
        }
        outcome
    }

    fn decide_bill_cargo(&self, command: &DocumentCommand) -> Result<Decision, Refusal> {
        let earlier = self.cargo_changed_by(command);
        let old = earlier.map(|cargo| &cargo.announcement);
        let cargo = match command {
            DocumentCommand::Declare { announcement, revision } => Some(revised(old, announcement.clone(), *revision)?),
            DocumentCommand::CancelBills { bills, .. } => earlier.and_then(|cargo| without_bills(cargo, bills)),
            _ => None,
        };
        let is_repeat = old.zip(cargo.as_ref()).is_some_and(|(old, new)| {
            is_copy(&old.manifest, &new.manifest) && (&old.findings, &old.terminal) == (&new.findings, &new.terminal)
        });
        let bill = cargo
            .as_ref()
            .or(old)
            .and_then(|cargo| cargo.manifest.joined_bill().cloned());
        let Some(bill) = bill.filter(|_| !is_repeat) else {
            return Decision::no_change(Answer::Done);
        };
        if cargo
            .as_ref()
            .is_some_and(|new| !self.reconciliation.bills.has_room(new, earlier))
        {
            return Err(Refusal::typed(
                RefusalReason::TooMany,
                "content",
                detail!("bill-cargo-limit"),
            ));
        }
        let replaces = earlier.map(|cargo| cargo.id);
        Decision::event(Event::BillCargoRecorded { bill, cargo, replaces })
    }

    /// Brings a visit's joined copies up to date. A joined house bill can attract further documents.
    pub(super) fn join_bill_cargo(&mut self, request: &mut RequestContext<'_>, no: InspectionNo) {
        if !self.reconciliation.bills.visits.contains_key(&no) {
            return;
        }
        let mut attempted = BTreeSet::new();
        while let Some(case) = self.cases.get(no).cloned() {
            let due = self.reconciliation.bills.cargo_for(no);
            let due = due.filter(|cargo| !attempted.contains(&cargo.id) && self.needs_copy(&case, cargo));
            let due = Vec::from_iter(due.cloned());
            if due.is_empty() && !self.remove_stale_copy(request, &case) {
                return;
            }
            for cargo in due {
                attempted.insert(cargo.id);
                self.add_copy(request, no, &cargo);
            }
        }
    }

    fn needs_copy(&self, case: &Inspection, cargo: &BillCargo) -> bool {
        if let Some(copy) = cargo.copy_in(case.individual_declarations()) {
            return *copy != self.copy_for(cargo, &case.equipment, case.individual_declarations());
        }
        let is_on_bill = |case: &Inspection| case.accepted_documents().any(|document| cargo.is_on_bill(document));
        let others = || self.open_visits_near(&cargo.bill).filter(|other| is_on_bill(other));
        is_on_bill(case)
            && cargo.only_terminal().is_none_or(|terminal| *terminal == case.terminal)
            && (!case.manifest.empty || others().take(COMPARED_VISITS_MAX).all(|other| other.manifest.empty))
            && !self.is_stowed_elsewhere(case, cargo)
    }

    /// Returns whether documents with container numbers put all the cargo's house bills into other containers only.
    fn is_stowed_elsewhere(&self, case: &Inspection, cargo: &BillCargo) -> bool {
        let holds = |case: &Inspection, bill: &BillNo| {
            let own = case
                .accepted_documents()
                .filter(|document| document.joined_bill().is_none());
            own.flat_map(|document| &document.routing.bills)
                .any(|known| known.number.is_compatible_with(bill))
        };
        let bills = cargo.announcement.manifest.routing.bills.iter();
        let mut houses = bills.filter(|bill| bill.house).map(|bill| &bill.number).peekable();
        houses.peek().is_some()
            && houses.all(|house| {
                !holds(case, house)
                    && self
                        .open_visits_near(house)
                        .any(|other| holds(other, house) && holds(other, &cargo.bill))
            })
    }

    fn add_copy(&mut self, request: &mut RequestContext<'_>, no: InspectionNo, cargo: &BillCargo) {
        let Some(case) = self.cases.get(no).cloned() else {
            return;
        };
        let (bill, reference) = (
            &cargo.bill,
            document_reference(&cargo.announcement.manifest).unwrap_or("-"),
        );
        let note = Finding::typed(
            FindingCode::SharedManifest,
            "bill",
            detail!("bill-cargo-joined", reference, bill),
        );
        let documents = case.individual_declarations();
        let copy = self.copy_for(cargo, &case.equipment, documents);
        if cargo.copy_in(documents).is_some_and(is_certain) && !is_certain(&copy) && relies_on_goods(&case) {
            let detail = detail!("bill-cargo-may-be-elsewhere", reference, bill);
            let finding = Finding::typed(FindingCode::GoodsLate, "bill", detail);
            if let Some(event) = self.new_findings_event(&case, vec![finding]) {
                self.log_after(request, event);
            }
        }
        let case = self.cases.get(no).unwrap_or(&case).clone();
        let index = documents.iter().position(|document| cargo.is_source_of(document));
        let findings = [&[note], &cargo.announcement.findings[..]].concat();
        if let Outcome::Refused(refusal) = self.change_copy(request, &case, Some(copy), index, findings) {
            let detail = detail!("bill-cargo-not-joined", reference, bill, cause = refusal.to_detail());
            let finding = Finding::typed(FindingCode::TextUnread, "bill", detail);
            let Some(event) = self.new_findings_event(&case, vec![finding]) else {
                return;
            };
            self.log_after(request, event);
        }
        self.link_originals(request, cargo, &[(no, case.equipment.clone())]);
    }

    /// Removes a copy whose cargo was cancelled, or whose bill the container has lost. Returns whether it did.
    fn remove_stale_copy(&mut self, request: &mut RequestContext<'_>, case: &Inspection) -> bool {
        let is_stale = |copy: &PackedManifest| {
            copy.joined_bill().is_some()
                && !self.reconciliation.bills.cargo_for(case.no).any(|cargo| {
                    cargo.is_source_of(copy) && case.accepted_documents().any(|document| cargo.is_on_bill(document))
                })
        };
        // `declarations` is empty for a single document, which a visit cannot lose.
        let index = case.declarations.iter().position(is_stale);
        index.is_some()
            && matches!(
                self.change_copy(request, case, None, index, Vec::new()),
                Outcome::Applied(_)
            )
    }

    fn change_copy(
        &mut self,
        request: &mut RequestContext<'_>,
        case: &Inspection,
        declaration: Option<PackedManifest>,
        index: Option<usize>,
        document_findings: Vec<Finding>,
    ) -> Outcome {
        let change = AnnouncementChange {
            amendment: Amendment::default(),
            declaration,
            replaces: index.and_then(|index| u32::try_from(index).ok()),
            document_findings,
            unchanged: Vec::new(),
        };
        self.advance_command_number();
        let decision = self.change_announcement(case, change, Vec::new());
        self.apply_decision(request.by.clone(), decision, request.leaves)
    }

    fn link_originals(
        &mut self,
        request: &mut RequestContext<'_>,
        cargo: &BillCargo,
        visits: &[(InspectionNo, EquipmentId)],
    ) {
        for &(digest, names) in &cargo.originals {
            let inspections = visits.to_vec();
            self.log_after(
                request,
                Event::DocumentStored(StoredDocument {
                    digest,
                    names,
                    inspections,
                }),
            );
        }
    }
}

/// Returns whether the declared goods explained a measurement.
fn relies_on_goods(case: &Inspection) -> bool {
    use FindingCode::{MagneticExplained, NaturalExplained, NqrLineExplained};
    let mut findings = case.evidence.iter().flat_map(|recorded| &recorded.evidence.findings);
    let explains = |air: &Measurement<'_>| {
        CarbonDioxideResult::assess(air.gases, &case.manifest) == CarbonDioxideResult::Explained
    };
    case.air_measurements().iter().any(explains)
        || findings.any(|item| {
            matches!(
                item.finding.code,
                NaturalExplained | NqrLineExplained | MagneticExplained
            )
        })
}

/// Returns the cargo that is in force once `new` has arrived.
fn revised(old: Option<&Announcement>, mut new: Announcement, revision: Revision) -> Result<Announcement, Refusal> {
    if is_exercise(&new.findings) || !new.manifest.has_document() {
        return Err(Refusal::typed(
            RefusalReason::InvalidArgument,
            "simulated",
            detail!("bill-cargo-in-exercise"),
        ));
    }
    new.manifest = new.manifest.sealed();
    new.manifest.spread_over_containers();
    if let Some(old) = old.filter(|_| revision != Revision::Replacement) {
        let (known, stated) = (&old.manifest, &new.manifest);
        let adds_nothing = stated.goods.iter().all(|item| known.goods.contains(item))
            && stated.parties.iter().all(|party| known.parties.contains(party))
            && stated
                .routing
                .bills
                .iter()
                .all(|bill| known.routing.bills.contains(bill));
        // Of two different originals, either could be right, so both count.
        new.manifest = match revision {
            Revision::Original if adds_nothing => known.clone(),
            Revision::Original => apply_revision(known, new.manifest, Revision::Addition),
            _ => apply_revision(known, new.manifest, revision),
        };
        let unread =
            Vec::from_iter(filter_unread_text_findings(&old.findings).filter(|item| !new.findings.contains(item)));
        new.findings = [unread, new.findings].concat();
    }
    new.findings.truncate(FINDINGS_MAX);
    new.manifest
        .check()
        .map_err(|error| invalid_field("announcement.manifest", &error))?;
    Ok(new)
}

/// Returns what is left of the cargo after some bills are cancelled.
fn without_bills(cargo: &BillCargo, bills: &[BillNo]) -> Option<Announcement> {
    let rest = without_consignments(&cargo.announcement.manifest, &BTreeSet::from_iter(bills))?;
    bills
        .iter()
        .all(|bill| !bill.is_compatible_with(&cargo.bill))
        .then(|| Announcement {
            manifest: rest.into(),
            ..cargo.announcement.clone()
        })
}
