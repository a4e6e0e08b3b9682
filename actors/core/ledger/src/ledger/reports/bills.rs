//! The register of bills of lading: their visits, and the [cargo](portcullis_domain::bill_cargo) that was declared for
//! them without a container. Empty before cluster version 7.

use std::collections::BTreeSet;

use imbl::{OrdMap, Vector};
use portcullis_domain::codec::{canonical, to_bytes};
use portcullis_domain::consignments::has_house_bill;
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::Finding;
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{Announcement, Personal};
use portcullis_domain::routing::{BILL_WAIT_DAYS, BillNo};
use portcullis_domain::text::Text;

use super::bill_masses::{Load, shared_masses};
use crate::ledger::Ledger;
use crate::ledger::announcements::document_reference;

const DAY_MS: u64 = 24 * 3600 * 1000;
/// As long as the documents of an ended visit are kept.
pub(super) const ENDED_VISIT_MS: u64 = 30 * DAY_MS;
/// The time between tests of whether stored cargo is still needed.
const RENEWAL_MS: u64 = 10 * DAY_MS;
const CARGO_BYTES_MAX: u64 = 64 << 20;
const DOCUMENTS_PER_BILL_MAX: usize = 1000;
/// Limits the work for each container of a very large bill.
pub(super) const COMPARED_VISITS_MAX: usize = 500;
const ORIGINALS_MAX: usize = 64;

/// The current version of one document's cargo for one bill.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct BillCargo {
    /// The entry that recorded the first version.
    pub(super) id: EntryNo,
    pub(super) bill: BillNo,
    pub(super) announcement: Announcement,
    /// Identifies the joined copies. It differs from the document's reference, because the same document may also name
    /// the container.
    pub(super) copy_reference: Text,
    /// The files that the cargo was read from, each with the record of its names.
    pub(super) originals: Vec<(Digest, Option<Digest>)>,
    received_at: Timestamp,
    /// Whether a container of the bill has left. Such a visit may be forgotten before the cargo.
    has_left: bool,
}

canonical!(struct BillCargo { id, bill, announcement, copy_reference, originals, received_at, has_left });

#[derive(Debug, Clone, PartialEq)]
pub(super) struct BillVisit {
    pub(super) equipment: EquipmentId,
    /// The [stems](stem) of all bills that the visit has had.
    stems: Vec<BillNo>,
    pub(super) loads: Vec<Load>,
}

canonical!(struct BillVisit { equipment, stems, loads });

/// Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Bills {
    pub(super) visits: OrdMap<InspectionNo, BillVisit>,
    /// Derived from `visits`.
    visits_by_stem: OrdMap<(BillNo, InspectionNo), ()>,
    ended: Vector<(Timestamp, InspectionNo)>,
    cargo: OrdMap<EntryNo, BillCargo>,
    cargo_by_stem: OrdMap<(BillNo, EntryNo), ()>,
    cargo_by_placeholder: OrdMap<(EquipmentId, EntryNo), ()>,
    cargo_bytes: u64,
    renewals: Vector<(Timestamp, EntryNo)>,
    /// Findings that still have to be logged. Empty between commands.
    pub(super) overloads: Vector<(InspectionNo, Vec<Finding>)>,
}

canonical!(struct Bills {
    visits, ended, cargo, cargo_by_stem, cargo_by_placeholder, cargo_bytes, renewals
} besides { visits_by_stem, overloads });

/// Returns what all spellings of a bill number have in common. Different bills can share a stem.
fn stem(bill: &BillNo) -> BillNo {
    bill.without_carrier_code()
        .map_or_else(|| bill.clone(), |rest| stem(&rest))
}

fn encoded_len(announcement: &Announcement) -> u64 {
    to_bytes(announcement).len() as u64
}

/// A timestamp far in the future came from a wrong clock. It also counts as old, so that it cannot block the queue.
pub(super) fn pop_older<T: Clone>(queue: &mut Vector<(Timestamp, T)>, now: Timestamp, age_ms: u64) -> Option<T> {
    queue.front().filter(|(at, _)| now.0.abs_diff(at.0) >= age_ms)?;
    queue.pop_front().map(|(_, item)| item)
}

impl Bills {
    pub(in crate::ledger) fn rebuild_visit_index(&mut self) {
        for (no, visit) in &self.visits {
            self.visits_by_stem
                .extend(visit.stems.iter().map(|stem| ((stem.clone(), *no), ())));
        }
    }

    pub(in crate::ledger) fn entry_count(&self) -> usize {
        self.visits.len() + self.cargo.len()
    }

    /// Returns the open and ended visits that may be on a bill.
    pub(super) fn visits_of<'a>(
        &'a self,
        bill: &BillNo,
    ) -> impl Iterator<Item = (InspectionNo, &'a BillVisit)> + use<'a> {
        let keys = (stem(bill), InspectionNo(0))..=(stem(bill), InspectionNo(u64::MAX));
        self.visits_by_stem
            .range(keys)
            .filter_map(|((_, no), ())| Some((*no, self.visits.get(no)?)))
    }

    /// Returns the cargo that may belong to a visit.
    pub(super) fn cargo_for(&self, no: InspectionNo) -> impl Iterator<Item = &BillCargo> {
        let stems = self.visits.get(&no).into_iter().flat_map(|visit| &visit.stems);
        stems.flat_map(|stem| self.cargo_of(stem))
    }

    /// Returns the cargo that may be on a bill.
    pub(super) fn cargo_of<'a>(&'a self, bill: &BillNo) -> impl Iterator<Item = &'a BillCargo> + use<'a> {
        let keys = (stem(bill), EntryNo(0))..=(stem(bill), EntryNo(u64::MAX));
        self.cargo_by_stem
            .range(keys)
            .filter_map(|((_, id), ())| self.cargo.get(id))
    }

    pub(super) fn cargo_under<'a>(
        &'a self,
        placeholder: &EquipmentId,
    ) -> impl Iterator<Item = &'a BillCargo> + use<'a> {
        let keys = (placeholder.clone(), EntryNo(0))..=(placeholder.clone(), EntryNo(u64::MAX));
        self.cargo_by_placeholder
            .range(keys)
            .filter_map(|((_, id), ())| self.cargo.get(id))
    }

    pub(super) fn has_room(&self, new: &Announcement, earlier: Option<&BillCargo>) -> bool {
        let freed = earlier.map_or(0, |cargo| encoded_len(&cargo.announcement));
        self.cargo_bytes + encoded_len(new) <= CARGO_BYTES_MAX + freed
            && (earlier.is_some() || self.cargo_under(&new.equipment).count() < DOCUMENTS_PER_BILL_MAX)
    }

    fn insert_cargo(&mut self, cargo: BillCargo) {
        self.cargo_bytes += encoded_len(&cargo.announcement);
        self.cargo_by_stem.insert((stem(&cargo.bill), cargo.id), ());
        self.cargo_by_placeholder
            .insert((cargo.announcement.equipment.clone(), cargo.id), ());
        self.cargo.insert(cargo.id, cargo);
    }

    fn remove_cargo(&mut self, id: EntryNo) -> Option<BillCargo> {
        let cargo = self.cargo.remove(&id)?;
        self.cargo_bytes = self.cargo_bytes.saturating_sub(encoded_len(&cargo.announcement));
        self.cargo_by_stem.remove(&(stem(&cargo.bill), id));
        self.cargo_by_placeholder
            .remove(&(cargo.announcement.equipment.clone(), id));
        Some(cargo)
    }

    fn add_visit(&mut self, case: &Inspection) {
        let has_routing = |document: &PackedManifest| document.has_details() || !document.routing().bills.is_empty();
        if case.is_exercise() || !case.accepted_documents().any(has_routing) {
            return;
        }
        let bills = case.accepted_documents().flat_map(|document| &document.routing.bills);
        let mut stems = BTreeSet::from_iter(bills.map(|bill| stem(&bill.number)));
        stems.extend(shared_masses(case).map(|(bill, _)| stem(&bill)));
        for stem in stems {
            if self.visits_by_stem.insert((stem.clone(), case.no), ()).is_none() {
                let visit = self.visits.entry(case.no).or_insert_with(|| BillVisit {
                    equipment: case.equipment.clone(),
                    stems: Vec::new(),
                    loads: Vec::new(),
                });
                visit.stems.reserve_exact(1);
                visit.stems.push(stem);
            }
        }
    }

    /// A container that has left still counts towards its bill's mass, and can get late documents.
    pub(in crate::ledger) fn end_visit(&mut self, no: InspectionNo, now: Timestamp) {
        if self.visits.contains_key(&no) {
            self.ended.push_back((now, no));
            let unique = self
                .cargo_for(no)
                .filter(|cargo| cargo.has_unique_bill() && !cargo.has_left);
            for id in Vec::from_iter(unique.map(|cargo| cargo.id)) {
                self.cargo[&id].has_left = true;
            }
        }
    }

    pub(in crate::ledger) fn remove_visit(&mut self, no: InspectionNo) {
        for stem in self.visits.remove(&no).into_iter().flat_map(|visit| visit.stems) {
            self.visits_by_stem.remove(&(stem, no));
        }
    }
}

impl Ledger {
    /// Returns the stored cargo that names a bill instead of a container, whether it has found containers or not.
    pub fn bill_cargo(&self) -> impl Iterator<Item = &Announcement> {
        self.reconciliation
            .bills
            .cargo
            .values()
            .map(|cargo| &cargo.announcement)
    }

    /// Returns the house bills and declarations whose bill no carrier has declared, each with the time of its receipt.
    pub(crate) fn cargo_without_bill(&self) -> impl Iterator<Item = (&Announcement, Timestamp)> {
        let bills = &self.reconciliation.bills;
        let is_break_bulk = |cargo: &BillCargo| {
            let manifest = &cargo.announcement.manifest;
            DocumentKind::of(manifest) != DocumentKind::Declaration && !has_house_bill(manifest)
        };
        let waiting = bills.cargo.values().filter(move |cargo| {
            !cargo.has_left
                && self.open_visits_with(cargo).next().is_none()
                && !bills.cargo_under(&cargo.announcement.equipment).any(is_break_bulk)
                && self.ended_visits_for(cargo).is_empty()
        });
        waiting.map(|cargo| (&cargo.announcement, cargo.received_at))
    }

    /// Returns the personal records that [`Self::bill_cargo`] needs for containers that are announced later.
    pub fn bill_cargo_records(&self) -> impl Iterator<Item = Digest> {
        let parties = self.bill_cargo().flat_map(|cargo| cargo.manifest.parties());
        let parties = parties.filter_map(|party| match party.identity {
            Personal::Sealed(id) => Some(id),
            Personal::Open { .. } => None,
        });
        let originals = self
            .reconciliation
            .bills
            .cargo
            .values()
            .flat_map(|cargo| &cargo.originals);
        parties.chain(originals.flat_map(|(file, names)| names.iter().chain([file]).copied()))
    }

    /// Registers the visits that were opened before the register existed.
    pub(in crate::ledger) fn register_all_bills(&mut self) {
        for no in Vec::from_iter(self.cases.iter_from(InspectionNo(0)).map(|case| case.no)) {
            self.register_bills(no);
        }
    }

    /// Registers the bills in a visit's documents.
    pub(in crate::ledger) fn register_bills(&mut self, no: InspectionNo) {
        if self.legacy_ignore_bills().is_none() {
            self.expire_bills();
            if let Some(case) = self.cases.get(no) {
                self.reconciliation.bills.add_visit(case);
            }
        }
    }

    pub(in crate::ledger) fn evolve_bill_cargo(
        &mut self,
        entry: EntryNo,
        bill: BillNo,
        cargo: Option<Announcement>,
        replaces: Option<EntryNo>,
    ) {
        let bills = &mut self.reconciliation.bills;
        let earlier = replaces.and_then(|id| bills.remove_cargo(id));
        let Some(announcement) = cargo else { return };
        let manifest = &announcement.manifest;
        let has_left = earlier.as_ref().is_some_and(|cargo| cargo.has_left);
        let (id, copy_reference, mut originals) = if let Some(earlier) = earlier {
            (earlier.id, earlier.copy_reference, earlier.originals)
        } else {
            bills.renewals.push_back((self.now, entry));
            let reference = document_reference(manifest).unwrap_or_default().replace('>', "_");
            (entry, format!("{}:{reference}", entry.0).into(), Vec::new())
        };
        let names = manifest.routing.details.link.as_ref().and_then(|link| link.names);
        originals.truncate(ORIGINALS_MAX - 1);
        originals.extend(manifest.document.as_ref().map(|document| (document.digest, names)));
        let mut cargo = BillCargo {
            id,
            bill,
            announcement,
            copy_reference,
            originals,
            received_at: self.now,
            has_left,
        };
        cargo.has_left = has_left || !self.ended_visits_for(&cargo).is_empty();
        self.reconciliation.bills.insert_cargo(cargo);
        self.expire_bills();
    }

    fn expire_bills(&mut self) {
        let now = self.now;
        while let Some(id) = pop_older(&mut self.reconciliation.bills.renewals, now, RENEWAL_MS) {
            if self
                .reconciliation
                .bills
                .cargo
                .get(&id)
                .is_some_and(|cargo| self.is_cargo_needed(cargo))
            {
                self.reconciliation.bills.renewals.push_back((now, id));
            } else {
                self.reconciliation.bills.remove_cargo(id);
            }
        }
        while let Some(no) = pop_older(&mut self.reconciliation.bills.ended, now, ENDED_VISIT_MS) {
            self.reconciliation.bills.remove_visit(no);
        }
    }

    fn is_cargo_needed(&self, cargo: &BillCargo) -> bool {
        let age_ms = self.now.millis_since(cargo.received_at);
        // A bill can be shipped in parts, but cargo that has left gives way when space runs short.
        let has_space = self.reconciliation.bills.cargo_bytes < CARGO_BYTES_MAX / 2;
        age_ms < RENEWAL_MS
            || self.open_visits_with(cargo).next().is_some()
            || (age_ms <= BILL_WAIT_DAYS * DAY_MS
                && ((has_space && cargo.has_unique_bill()) || self.ended_visits_for(cargo).is_empty()))
    }
}
