//! The registry of agency holds (`Stop`) on containers and bills of lading. Also tracks *finds*: contraband found in an
//! examination, or a seizure. A find blocks the other containers on the same bill.
//!
//! A command first updates the registry in this module. Before the next command, the ledger logs an entry for each
//! affected container, so that an inspection can be rebuilt from its own entries alone.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use portcullis_domain::access::{Name, Role};
use portcullis_domain::codec::canonical;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Amendment, Event, events_outside};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, Principal, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::routing::{Bill, BillNo, Routing};
use portcullis_domain::ruling::PENDING_RULING_TTL_MS;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::{Agency, Cause, Stop, StopKey, StopTarget};

use crate::ledger::validation::{check_reason, refuse};
use crate::ledger::{Decision, HOLDS_MAX, Ledger, SELECTION_CARRY_OVER_MS};

/// The first person's request to lift an agency hold, pending four-eyes approval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiftRequest {
    /// The requester.
    pub by: Principal,
    /// The reason given.
    pub reason: String,
    /// When the request expires.
    pub ends: Timestamp,
}

canonical!(struct LiftRequest { by, reason, ends });

/// An agency hold in force.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgencyHoldRecord {
    /// The hold.
    pub stop: Arc<Stop>,
    /// The latest request to lift it, which may have expired.
    pub lift: Option<LiftRequest>,
}

canonical!(struct AgencyHoldRecord { stop, lift });

/// The latest find on a bill.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(in crate::ledger) struct BillFind {
    inspection: InspectionNo,
    entry: EntryNo,
    at: Timestamp,
}

canonical!(struct BillFind { inspection, entry, at });

/// The registry of agency holds and finds. Empty before cluster version 4. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct AgencyHolds {
    records: OrdMap<StopKey, AgencyHoldRecord>,
    /// The holds on each container. A bill's hold stays attached even if the container is re-announced without that
    /// bill.
    by_container: OrdMap<EquipmentId, Vec<StopKey>>,
    finds: OrdMap<BillNo, BillFind>,
    /// Finds superseded by a later find on the same bill, oldest first. Used from cluster version 5, and stored in a
    /// separate snapshot section.
    pub(in crate::ledger) earlier_finds: Vector<(BillNo, BillFind)>,
    /// Held bills with a carrier code prefix, keyed by the number without the prefix. Derived from `records`.
    bills_by_unprefixed_number: OrdMap<BillNo, OrdSet<BillNo>>,
    /// Inspections that may need a log entry to match the registry. Empty between commands.
    pending_checks: OrdSet<InspectionNo>,
}

canonical!(struct AgencyHolds { records, by_container, finds } besides { earlier_finds, bills_by_unprefixed_number, pending_checks });

impl AgencyHolds {
    pub(in crate::ledger) fn rebuild_bill_index(&mut self) {
        self.bills_by_unprefixed_number.clear();
        for key in self.records.clone().keys() {
            self.index_bill(key);
        }
    }

    fn index_bill(&mut self, key: &StopKey) {
        if let StopTarget::Bill(number) = &key.target
            && let Some(unprefixed) = number.without_carrier_code()
        {
            self.bills_by_unprefixed_number
                .entry(unprefixed)
                .or_default()
                .insert(number.clone());
        }
    }

    pub(in crate::ledger) fn has_find_of(&self, no: InspectionNo) -> bool {
        let earlier = self.earlier_finds.iter().map(|(_, find)| find);
        self.finds.values().chain(earlier).any(|find| find.inspection == no)
    }

    /// Removes an inspection's finds, and reinstates those that they superseded.
    pub(in crate::ledger) fn remove_finds_of(&mut self, no: InspectionNo) {
        let all = std::mem::take(&mut self.earlier_finds)
            .into_iter()
            .chain(std::mem::take(&mut self.finds));
        for (bill, find) in all.filter(|(_, find)| find.inspection != no) {
            let displaced = self.finds.insert(bill.clone(), find);
            self.earlier_finds.extend(displaced.map(|earlier| (bill, earlier)));
        }
    }

    fn attach(&mut self, equipment: &EquipmentId, key: &StopKey) {
        let keys = self.by_container.entry(equipment.clone()).or_default();
        if !keys.contains(key) {
            keys.push(key.clone());
        }
    }
}

impl Ledger {
    /// Returns the active agency holds: first those on containers, sorted by number, then those on bills.
    pub fn agency_holds(&self) -> impl Iterator<Item = &AgencyHoldRecord> {
        self.agency_holds.records.values()
    }

    /// Returns the holds on a bill. From cluster version 5, numbers match even if one of them omits the carrier code.
    pub(crate) fn holds_on_bill<'a>(&'a self, bill: &BillNo) -> impl Iterator<Item = &'a StopKey> + use<'a> {
        let numbers = self.legacy_bill_numbers(bill).unwrap_or_else(|| {
            let prefixed = self.agency_holds.bills_by_unprefixed_number.get(bill);
            bill.spellings()
                .chain(prefixed.into_iter().flatten().cloned())
                .collect()
        });
        let keys = numbers.into_iter().flat_map(|number| {
            Agency::ALL.map(|agency| StopKey {
                target: StopTarget::Bill(number.clone()),
                agency,
            })
        });
        keys.filter_map(|key| Some(&self.agency_holds.records.get(&key)?.stop.key))
    }

    fn bill_number_variants(&self, bill: &BillNo) -> Vec<BillNo> {
        self.legacy_bill_numbers(bill)
            .unwrap_or_else(|| bill.spellings().collect())
    }

    /// Adds a bill that is under a hold to a container's routing. The bill's number appeared in a personal data field
    /// of the container's documents. The ledger cannot read those fields, so the leader searches them and proposes this
    /// change.
    pub(in crate::ledger) fn add_held_bill(&self, no: InspectionNo, number: &BillNo) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        if case.routing().has_bill(number) || self.holds_on_bill(number).next().is_none() {
            return Decision::no_change(Answer::Done);
        }
        let bills = vec![Bill {
            number: number.clone(),
            house: false,
        }];
        Decision::event(Event::Moved {
            inspection: no,
            equipment: case.equipment.clone(),
            amendment: Amendment::default(),
            routing: Some(Arc::new(Routing {
                bills,
                ..Routing::default()
            })),
            arrived: None,
            planned_mass_g: None,
            released: case.stage == Stage::Released,
        })
    }

    /// Whether the agency has this hold in force. Customs' holds on containers are not among them.
    pub fn has_agency_hold(&self, key: &StopKey) -> bool {
        self.agency_holds.records.contains_key(key)
    }

    pub(in crate::ledger) fn is_under_agency_hold(&self, equipment: &EquipmentId) -> bool {
        self.agency_holds.by_container.contains_key(equipment)
    }

    /// Refuses a caller from another agency. Callers without any role are accepted, because that means access control
    /// is off.
    pub(in crate::ledger) fn check_agency(&self, by: &Principal, agency: Agency) -> Result<(), Refusal> {
        let Ok(name) = by.as_str().parse::<Name>() else {
            return Ok(());
        };
        let has_any_role = |roles: &[Role]| self.grant_for(&name, roles, None).is_some();
        let (agency_roles, other_roles): (&[Role], &[Role]) = match agency {
            Agency::Customs => (&[Role::Officer, Role::SeniorOfficer], &[Role::FoodSafety, Role::Police]),
            Agency::FoodSafety => (&[Role::FoodSafety], Role::ALL),
            Agency::Police => (&[Role::Police], Role::ALL),
        };
        if has_any_role(other_roles) && !has_any_role(agency_roles) {
            let detail = detail!("agency-role-missing", agency, role = agency_roles[0], principal = by);
            return refuse(RefusalReason::OtherAgency, "agency", detail);
        }
        Ok(())
    }

    pub(super) fn place_agency_hold(&self, by: &Principal, key: StopKey, note: Digest) -> Result<Decision, Refusal> {
        self.check_agency(by, key.agency)?;
        if let (Agency::Customs, StopTarget::Container(equipment)) = (key.agency, &key.target) {
            return self.place_hold(equipment.clone(), note);
        } else if let Some(existing) = self.agency_holds.records.get(&key) {
            let detail = detail!("agency-hold-exists", principal = existing.stop.by, hold = key);
            return refuse(RefusalReason::WrongStage, "agency", detail);
        } else if self.agency_holds.records.len() >= HOLDS_MAX {
            let detail = detail!("holds-limit", max = HOLDS_MAX);
            return refuse(RefusalReason::TooMany, "", detail);
        }
        let answer = match &key.target {
            StopTarget::Container(equipment) => self.hold_response(equipment),
            StopTarget::Bill(_) => Answer::Done,
        };
        Decision::with_response(Event::StopPlaced { key, note }, answer)
    }

    pub(in crate::ledger) fn lift_request(&self, key: &StopKey) -> Option<&LiftRequest> {
        let latest = self.agency_holds.records.get(key)?.lift.as_ref();
        latest.filter(|request| self.now < request.ends)
    }

    pub(in crate::ledger) fn drop_lift_request(&mut self, key: &StopKey) {
        if let Some(record) = self.agency_holds.records.get_mut(key) {
            record.lift = None;
        }
    }

    pub(super) fn lift_agency_hold(&self, by: &Principal, key: StopKey, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.check_agency(by, key.agency)?;
        if !self.has_agency_hold(&key) {
            return refuse(
                RefusalReason::UnknownContainer,
                "agency",
                detail!("agency-hold-unknown", hold = key),
            );
        }
        let Some(request) = self.lift_request(&key) else {
            let ends = self.now.plus_millis(PENDING_RULING_TTL_MS);
            return Decision::with_response(Event::StopLiftRequested { key, reason, ends }, Answer::AwaitsOfficer);
        };
        self.check_two_people(&request.by, by)?;
        // A shared origin is an identity that could have acted under both people's names.
        if let Some(origin) = self.shared_origin(&request.by, by) {
            let detail = detail!("agency-hold-own-request", origin, hold = key);
            return refuse(RefusalReason::OwnRuling, "context.principal", detail);
        }
        let first = request.by.clone();
        Decision::event(Event::StopLifted { key, first, reason })
    }

    /// Queues an inspection for a check against the registry before the next command, because its bills may have
    /// changed.
    pub(in crate::ledger) fn recheck_agency_holds(&mut self, no: InspectionNo) {
        if !self.agency_holds.records.is_empty() || !self.agency_holds.finds.is_empty() {
            self.agency_holds.pending_checks.insert(no);
        }
    }

    /// Queues all open inspections that match `affected`. Uses a full scan, because holds and finds are rare and an
    /// index would slow down every announcement.
    pub(in crate::ledger) fn recheck_agency_holds_where(&mut self, affected: impl Fn(&Inspection) -> bool) {
        let cases = self.cases.iter_from(InspectionNo(0)).filter(|case| affected(case));
        self.agency_holds.pending_checks.extend(cases.map(|case| case.no));
    }

    /// Registers an inspection's find or seizure on its bills. Unless `is_new`, skips the bills that already have a
    /// find.
    pub(in crate::ledger) fn register_find(&mut self, position: LogPosition, case: &Inspection, is_new: bool) {
        let mut bills = case.routing().bills;
        bills.retain(|bill| is_new || !self.agency_holds.finds.contains_key(&bill.number));
        if !case.is_exercise() {
            self.register_find_on_bills(position, case.no, bills);
        }
    }

    pub(super) fn register_find_on_bills(&mut self, position: LogPosition, inspection: InspectionNo, bills: Vec<Bill>) {
        if bills.is_empty() {
            return;
        }
        let find = BillFind {
            inspection,
            entry: position.entry,
            at: position.at,
        };
        let numbers = BTreeSet::from_iter(bills.iter().flat_map(|bill| self.bill_number_variants(&bill.number)));
        self.keep_earlier_finds(position, inspection, &numbers);
        let current = std::mem::take(&mut self.agency_holds.finds).into_iter();
        let current = current.filter(|(_, old)| position.at.millis_since(old.at) <= SELECTION_CARRY_OVER_MS);
        self.agency_holds.finds = current.chain(numbers.iter().map(|bill| (bill.clone(), find))).collect();
        let has_find = |bill: &Bill| {
            self.bill_number_variants(&bill.number)
                .iter()
                .any(|number| numbers.contains(number))
        };
        let cases = self.cases.iter_from(InspectionNo(0));
        let affected = Vec::from_iter(
            cases
                .filter(|case| case.routing().bills.iter().any(has_find))
                .map(|case| case.no),
        );
        self.agency_holds.pending_checks.extend(affected);
    }

    /// Makes an inspection's new find withdrawable, by keeping the finds that it supersedes on the bills `numbers`.
    pub(in crate::ledger) fn keep_earlier_finds_ungated(
        &mut self,
        position: LogPosition,
        inspection: InspectionNo,
        numbers: &BTreeSet<BillNo>,
    ) {
        self.reinstate_cause(&Cause::Find(inspection));
        let AgencyHolds {
            finds, earlier_finds, ..
        } = &mut self.agency_holds;
        let displaced = numbers
            .iter()
            .filter_map(|bill| Some((bill.clone(), *finds.get(bill)?)));
        let all = std::mem::take(earlier_finds).into_iter().chain(displaced);
        *earlier_finds = all
            .filter(|(_, old)| position.at.millis_since(old.at) <= SELECTION_CARRY_OVER_MS)
            .collect();
    }

    /// Ends the customs and agency holds on a container that has left with a clearance. Holds on its bills remain.
    pub(in crate::ledger) fn end_holds(&mut self, equipment: &EquipmentId) {
        self.end_hold(equipment);
        for key in self.agency_holds.by_container.remove(equipment).unwrap_or_default() {
            if matches!(key.target, StopTarget::Container(_)) {
                self.agency_holds.records.remove(&key);
            }
        }
    }

    /// Returns the next event that brings an inspection in line with the registry.
    pub(in crate::ledger) fn next_agency_hold_event(&mut self) -> Option<Event> {
        while let Some(no) = self.agency_holds.pending_checks.get_min().copied() {
            let case = self.cases.get(no).filter(|case| !case.is_exercise());
            if let event @ Some(_) = case.and_then(|case| self.agency_hold_event_for(case)) {
                return event;
            }
            self.agency_holds.pending_checks.remove(&no);
        }
        None
    }

    fn agency_hold_event_for(&self, case: &Inspection) -> Option<Event> {
        let (inspection, equipment, registry) = (case.no, case.equipment.clone(), &self.agency_holds);
        let bills = self.legacy_bills(case).unwrap_or_else(|| case.possible_bills());
        let bill_holds = bills.iter().flat_map(|bill| self.holds_on_bill(bill)).cloned();
        let container_holds = registry.by_container.get(&equipment).into_iter().flatten().cloned();
        let mut applicable = container_holds
            .chain(bill_holds)
            .filter_map(|key| registry.records.get(&key));
        if let Some(record) = applicable.find(|record| !case.visit.stops.contains(&record.stop)) {
            return Some(Event::StopApplied {
                inspection,
                equipment,
                stop: Arc::clone(&record.stop),
            });
        }
        if let Some(lifted) = case
            .visit
            .stops
            .iter()
            .find(|stop| !registry.records.contains_key(&stop.key))
        {
            return Some(Event::StopRemoved {
                inspection,
                equipment,
                key: lifted.key.clone(),
                released: self.is_blocked_only_by_one_agency_hold(case) && !self.defers_release(inspection),
            });
        }
        self.cause_removal_event(case)
            .or_else(|| self.related_find_event_for(case))
    }

    pub(in crate::ledger) fn related_find_event_for(&self, case: &Inspection) -> Option<Event> {
        let is_unreviewed = |find: &&BillFind| {
            let related = case.visit.related_find.as_ref();
            let is_new = related.is_none_or(|noted| noted.reviewed.is_some_and(|reviewed| reviewed < find.entry));
            is_new && find.inspection != case.no && self.now.millis_since(find.at) <= SELECTION_CARRY_OVER_MS
        };
        let mut bills = case.routing().bills.into_iter().filter(|_| case.stage != Stage::Seized);
        bills.find_map(|bill| {
            Some(Event::RelatedFindNoted {
                inspection: case.no,
                equipment: case.equipment.clone(),
                find: self
                    .bill_number_variants(&bill.number)
                    .iter()
                    .filter_map(|number| self.agency_holds.finds.get(number))
                    .find(is_unreviewed)?
                    .inspection,
                bill: bill.number,
            })
        })
    }

    /// Whether a single agency hold is all that blocks the container, so that lifting it releases the container.
    pub(in crate::ledger) fn is_blocked_only_by_one_agency_hold(&self, case: &Inspection) -> bool {
        let is_sole_blocker = case.visit.stops.len() == 1 && self.release_blockers(case) == [Blocker::Stop];
        case.stage == Stage::UnderReview && is_sole_blocker && self.has_valid_release_approval(case)
    }

    /// Whether the last ruling (or, without a ruling, the evidence) supports a release, and no doubt or pending ruling
    /// has arisen since. Release gate blockers are not considered.
    pub(in crate::ledger) fn has_valid_release_approval(&self, case: &Inspection) -> bool {
        if let Some(is_valid) = self.legacy_has_valid_release_approval(case) {
            return is_valid;
        }
        let is_outdated = case.has_adverse_conclusion_since_ruling() || self.opaque_load_needs_officer(case);
        case.is_approved_for_release() && !is_outdated && case.pending_ruling(self.now).is_none()
    }

    pub(in crate::ledger) fn evolve_agency_hold(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        let by = match actor {
            Actor::External { principal, .. } => Some(principal.clone()),
            Actor::Placed { .. } | Actor::Cluster => None,
        };
        match (event, by) {
            (Event::StopPlaced { key, note }, Some(by)) => {
                match &key.target {
                    StopTarget::Container(equipment) => {
                        self.agency_holds.attach(equipment, &key);
                        self.agency_holds
                            .pending_checks
                            .extend(self.cases.get_by_equipment(equipment).map(|case| case.no));
                    }
                    StopTarget::Bill(number) => {
                        if self.legacy_recheck_bill(number).is_none() {
                            self.recheck_agency_holds_where(|case| {
                                case.possible_bills().iter().any(|bill| bill.is_compatible_with(number))
                            });
                        }
                    }
                }
                let stop = Arc::new(Stop {
                    key: key.clone(),
                    by,
                    at: position.at,
                    note,
                });
                self.agency_holds.index_bill(&key);
                self.agency_holds
                    .records
                    .insert(key, AgencyHoldRecord { stop, lift: None });
            }
            (Event::StopLiftRequested { key, reason, ends }, Some(by)) => {
                if let Some(record) = self.agency_holds.records.get_mut(&key) {
                    record.lift = Some(LiftRequest { by, reason, ends });
                }
            }
            (Event::StopLifted { key, .. }, _) => self.remove_agency_hold(&key),
            (
                ref event @ Event::StopApplied {
                    inspection,
                    ref equipment,
                    ref stop,
                },
                _,
            ) => {
                self.agency_holds.attach(equipment, &stop.key);
                self.apply_to_inspection(position, inspection, actor, event.clone());
            }
            (ref event @ (Event::StopRemoved { inspection, .. } | Event::RelatedFindNoted { inspection, .. }), _) => {
                self.apply_to_inspection(position, inspection, actor, event.clone());
            }
            // These events come only from external commands, which always have a principal.
            (Event::StopPlaced { .. } | Event::StopLiftRequested { .. }, None) | (events_outside!(Stop), _) => {}
        }
    }

    fn remove_agency_hold(&mut self, key: &StopKey) {
        let registry = &mut self.agency_holds;
        registry.records.remove(key);
        registry.rebuild_bill_index();
        let affected = registry.by_container.iter().filter(|(_, keys)| keys.contains(key));
        for (equipment, mut keys) in Vec::from_iter(affected.map(|(container, keys)| (container.clone(), keys.clone())))
        {
            registry
                .pending_checks
                .extend(self.cases.get_by_equipment(&equipment).map(|case| case.no));
            keys.retain(|other| other != key);
            match keys.is_empty() {
                true => registry.by_container.remove(&equipment),
                false => registry.by_container.insert(equipment, keys),
            };
        }
    }
}
