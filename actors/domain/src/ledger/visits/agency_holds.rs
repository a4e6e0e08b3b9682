//! Agency holds (`Stop`) on containers and bills of lading, and finds, which block the other containers on the same
//! bill.
//!
//! A command first updates the registry in this module. Before the next command, the ledger logs an entry for each
//! affected container, so that an inspection can be rebuilt from its own entries alone.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};

use crate::auth::access::{Name, Role};
use crate::base::codec::canonical;
use crate::base::id::{Digest, EntryNo, InspectionNo, Principal, Timestamp};
use crate::base::refusal::{Refusal, RefusalReason};
use crate::base::version::Rule;
use crate::freight::equipment::EquipmentId;
use crate::freight::routing::{Bill, BillNo, Routing};
use crate::ledger::validation::{check_reason, refuse};
use crate::ledger::{CARRIED_MS, Decision, HOLDS_MAX, Ledger};
use crate::log::event::{Actor, Amendment, Event, events_outside};
use crate::log::outcome::Answer;
use crate::log::transitions::Spot;
use crate::screening::gate::Blocker;
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::ruling::WAITS_MS;
use crate::screening::visit::{Agency, Cause, Stop, StopKey, StopTarget};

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
pub struct StopRecord {
    /// The hold.
    pub stop: Arc<Stop>,
    /// The latest request to lift it, which may have expired.
    pub lift: Option<LiftRequest>,
}

canonical!(struct StopRecord { stop, lift });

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
    records: OrdMap<StopKey, StopRecord>,
    /// The holds on each container. A bill's hold stays attached even if the container is re-announced without that
    /// bill.
    by_container: OrdMap<EquipmentId, Vec<StopKey>>,
    finds: OrdMap<BillNo, BillFind>,
    /// Finds superseded by a later find on the same bill, oldest first. Used from cluster version 5, and stored in a
    /// separate snapshot section.
    pub(in crate::ledger) earlier_finds: Vector<(BillNo, BillFind)>,
    /// Held bills with a carrier code prefix, keyed by the number without the prefix. Derived from `records`.
    stems: OrdMap<BillNo, OrdSet<BillNo>>,
    /// Inspections that may need a log entry to match the registry. Empty between commands.
    unsettled: OrdSet<InspectionNo>,
}

canonical!(struct AgencyHolds { records, by_container, finds } besides { earlier_finds, stems, unsettled });

impl AgencyHolds {
    pub(in crate::ledger) fn index_stems(&mut self) {
        self.stems.clear();
        for key in self.records.clone().keys() {
            self.index_stem(key);
        }
    }

    fn index_stem(&mut self, key: &StopKey) {
        if let StopTarget::Bill(number) = &key.target
            && let Some(stem) = number.stem()
        {
            self.stems.entry(stem).or_default().insert(number.clone());
        }
    }

    pub(in crate::ledger) fn has_find_of(&self, no: InspectionNo) -> bool {
        let earlier = self.earlier_finds.iter().map(|(_, find)| find);
        self.finds.values().chain(earlier).any(|find| find.inspection == no)
    }

    /// Removes an inspection's finds, and reinstates those that they superseded.
    pub(in crate::ledger) fn forget_find(&mut self, no: InspectionNo) {
        let all = std::mem::take(&mut self.earlier_finds)
            .into_iter()
            .chain(std::mem::take(&mut self.finds));
        for (bill, find) in all.filter(|(_, find)| find.inspection != no) {
            let displaced = self.finds.insert(bill.clone(), find);
            self.earlier_finds.extend(displaced.map(|one| (bill, one)));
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
    pub fn stops(&self) -> impl Iterator<Item = &StopRecord> {
        self.stops.records.values()
    }

    /// Returns the holds on a bill. From cluster version 5, numbers match even if one of them omits the carrier code.
    pub fn holds_on_bill<'a>(&'a self, bill: &BillNo) -> impl Iterator<Item = &'a StopKey> + use<'a> {
        let mut numbers = self.spellings(bill);
        numbers.extend(
            self.stops
                .stems
                .get(bill)
                .filter(|_| self.reconciles())
                .into_iter()
                .flatten()
                .cloned(),
        );
        let keys = numbers.into_iter().flat_map(|number| {
            Agency::ALL.map(|agency| StopKey {
                target: StopTarget::Bill(number.clone()),
                agency,
            })
        });
        keys.filter_map(|key| Some(&self.stops.records.get(&key)?.stop.key))
    }

    fn spellings(&self, bill: &BillNo) -> Vec<BillNo> {
        bill.spellings().take(if self.reconciles() { 2 } else { 1 }).collect()
    }

    /// Adds a held bill to a container's routing. The leader finds such bills in personal data fields, which the ledger
    /// cannot read.
    pub(in crate::ledger) fn note_bill(&self, no: InspectionNo, number: &BillNo) -> Result<Decision, Refusal> {
        let case = self.known_inspection(no)?;
        if case.routing().has_bill(number) || self.holds_on_bill(number).next().is_none() {
            return Decision::nothing_new(Answer::Done);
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

    pub(in crate::ledger) fn has_stop(&self, key: &StopKey) -> bool {
        self.stops.records.contains_key(key)
    }

    pub(in crate::ledger) fn is_stopped(&self, equipment: &EquipmentId) -> bool {
        self.stops.by_container.contains_key(equipment)
    }

    /// Refuses a caller from another agency. Callers without any role are accepted, because that means access control
    /// is off.
    pub(in crate::ledger) fn check_agency(&self, by: &Principal, agency: Agency) -> Result<(), Refusal> {
        let Ok(name) = by.as_str().parse::<Name>() else {
            return Ok(());
        };
        let has = |roles: &[Role]| self.grant_for(&name, roles, None).is_some();
        let (own, foreign): (&[Role], &[Role]) = match agency {
            Agency::Customs => (&[Role::Officer, Role::SeniorOfficer], &[Role::FoodSafety, Role::Police]),
            Agency::FoodSafety => (&[Role::FoodSafety], Role::ALL),
            Agency::Police => (&[Role::Police], Role::ALL),
        };
        if has(foreign) && !has(own) {
            let why = format!(
                "a {agency} hold is placed and lifted with the role {}, which {by} does not have",
                own[0]
            );
            return refuse(RefusalReason::OtherAgency, "agency", why);
        }
        Ok(())
    }

    pub(super) fn place_agency_hold(&self, by: &Principal, key: StopKey, note: Digest) -> Result<Decision, Refusal> {
        self.check_agency(by, key.agency)?;
        if let (Agency::Customs, StopTarget::Container(equipment)) = (key.agency, &key.target) {
            return self.place_hold(equipment.clone(), note);
        } else if let Some(known) = self.stops.records.get(&key) {
            let why = format!("{} has already placed the {key}; see `hold ls`", known.stop.by);
            return refuse(RefusalReason::WrongStage, "agency", why);
        } else if self.stops.records.len() >= HOLDS_MAX {
            let why = format!("there are {HOLDS_MAX} holds; lift those that are obsolete");
            return refuse(RefusalReason::TooMany, "", why);
        }
        let answer = match &key.target {
            StopTarget::Container(equipment) => self.hold_answer(equipment),
            StopTarget::Bill(_) => Answer::Done,
        };
        Decision::answered(Event::StopPlaced { key, note }, answer)
    }

    pub(in crate::ledger) fn lift_request(&self, key: &StopKey) -> Option<&LiftRequest> {
        let latest = self.stops.records.get(key)?.lift.as_ref();
        latest.filter(|request| self.now < request.ends)
    }

    pub(in crate::ledger) fn drop_lift_request(&mut self, key: &StopKey) {
        if let Some(record) = self.stops.records.get_mut(key) {
            record.lift = None;
        }
    }

    pub(super) fn lift_agency_hold(&self, by: &Principal, key: StopKey, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.check_agency(by, key.agency)?;
        if !self.has_stop(&key) {
            return refuse(
                RefusalReason::UnknownContainer,
                "agency",
                format!("there is no {key}; see `hold ls`"),
            );
        }
        let Some(request) = self.lift_request(&key) else {
            let ends = self.now.plus_millis(WAITS_MS);
            return Decision::answered(Event::StopLiftRequested { key, reason, ends }, Answer::AwaitsOfficer);
        };
        self.check_two_people(&request.by, by)?;
        if let Some(origin) = self.shared_origin(&request.by, by) {
            let why = format!("{origin} made the request to lift the {key}; a colleague has to approve it");
            return refuse(RefusalReason::OwnRuling, "context.principal", why);
        }
        let first = request.by.clone();
        Decision::event(Event::StopLifted { key, first, reason })
    }

    /// Queues an inspection for a check against the registry before the next command, because its bills may have changed.
    pub(in crate::ledger) fn recheck_agency_holds(&mut self, no: InspectionNo) {
        if !self.stops.records.is_empty() || !self.stops.finds.is_empty() {
            self.stops.unsettled.insert(no);
        }
    }

    /// Queues all open inspections that match `affected`. Uses a full scan, because holds and finds are rare and an
    /// index would slow down every announcement.
    pub(in crate::ledger) fn recheck_agency_holds_where(&mut self, affected: impl Fn(&Inspection) -> bool) {
        let cases = self.cases.from(InspectionNo(0)).filter(|case| affected(case));
        self.stops.unsettled.extend(cases.map(|case| case.no));
    }

    /// Registers an inspection's find or seizure on its bills. Unless `is_new`, skips the bills that already have a
    /// find.
    pub(in crate::ledger) fn note_find(&mut self, spot: Spot, case: &Inspection, is_new: bool) {
        let mut bills = case.routing().bills;
        bills.retain(|bill| is_new || !self.stops.finds.contains_key(&bill.number));
        if self.holds(Rule::VisitsAreTracked) && !case.is_simulated() {
            self.stop_bills(spot, case.no, bills);
        }
    }

    pub(super) fn stop_bills(&mut self, spot: Spot, inspection: InspectionNo, bills: Vec<Bill>) {
        if bills.is_empty() {
            return;
        }
        let find = BillFind {
            inspection,
            entry: spot.entry,
            at: spot.at,
        };
        let numbers = BTreeSet::from_iter(bills.iter().flat_map(|bill| self.spellings(&bill.number)));
        let reconciles = self.reconciles();
        if reconciles {
            self.reinstate(&Cause::Find(inspection));
            let AgencyHolds {
                finds, earlier_finds, ..
            } = &mut self.stops;
            let displaced = numbers
                .iter()
                .filter_map(|bill| Some((bill.clone(), *finds.get(bill)?)));
            let all = std::mem::take(earlier_finds).into_iter().chain(displaced);
            *earlier_finds = all
                .filter(|(_, one)| spot.at.millis_since(one.at) <= CARRIED_MS)
                .collect();
        }
        let current = std::mem::take(&mut self.stops.finds).into_iter();
        let current = current.filter(|(_, one)| spot.at.millis_since(one.at) <= CARRIED_MS);
        self.stops.finds = current.chain(numbers.iter().map(|bill| (bill.clone(), find))).collect();
        self.recheck_agency_holds_where(|other| {
            let mut others = other.routing().bills.into_iter();
            others.any(|one| {
                numbers.contains(&one.number)
                    || (reconciles && one.number.spellings().any(|bill| numbers.contains(&bill)))
            })
        });
    }

    /// Ends the customs and agency holds on a container that has left with a clearance. Holds on its bills remain.
    pub(in crate::ledger) fn end_holds(&mut self, equipment: &EquipmentId) {
        self.end_hold(equipment);
        for key in self.stops.by_container.remove(equipment).unwrap_or_default() {
            if matches!(key.target, StopTarget::Container(_)) {
                self.stops.records.remove(&key);
            }
        }
    }

    /// Returns the next follow-up event of the current command: first for agency holds, then for the other subsystems.
    /// The caller must apply each event before requesting the next.
    pub(in crate::ledger) fn stop_entry_due(&mut self) -> Option<Event> {
        while let Some(no) = self.stops.unsettled.get_min().copied() {
            let case = self.cases.get(no).filter(|case| !case.is_simulated());
            if let due @ Some(_) = case.and_then(|case| self.stop_entry_for(case)) {
                return due;
            }
            self.stops.unsettled.remove(&no);
        }
        self.review_entry_due()
            .or_else(|| self.permit_entry_due())
            .or_else(|| self.freeze_entry_due())
            .or_else(|| self.spent_release_entry_due())
            .or_else(|| self.settled_exit_entry_due())
            .or_else(|| self.lane_entry_due())
            .or_else(|| self.nearby_alarm_entry_due())
            .or_else(|| self.correction_entry_due())
            .or_else(|| self.join_entry_due())
            .or_else(|| self.candidate_entry_due())
            .or_else(|| self.completion_entry_due())
    }

    fn stop_entry_for(&self, case: &Inspection) -> Option<Event> {
        let (inspection, equipment, stops) = (case.no, case.equipment.clone(), &self.stops);
        let bills = match self.reconciles() {
            true => case.possible_bills(),
            false => case.routing().bills.into_iter().map(|bill| bill.number).collect(),
        };
        let of_bills = bills.iter().flat_map(|bill| self.holds_on_bill(bill)).cloned();
        let own = stops.by_container.get(&equipment).into_iter().flatten().cloned();
        let mut wanted = own.chain(of_bills).filter_map(|key| stops.records.get(&key));
        if let Some(record) = wanted.find(|record| !case.visit.stops.contains(&record.stop)) {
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
            .find(|stop| !stops.records.contains_key(&stop.key))
        {
            return Some(Event::StopRemoved {
                inspection,
                equipment,
                key: lifted.key.clone(),
                released: self.is_held_by_one_stop(case),
            });
        }
        self.withdrawal_entry_for(case).or_else(|| self.find_entry_for(case))
    }

    pub(in crate::ledger) fn find_entry_for(&self, case: &Inspection) -> Option<Event> {
        let is_news = |find: &&BillFind| {
            let related = case.visit.related_find.as_ref();
            let unseen = related.is_none_or(|one| one.reviewed.is_some_and(|reviewed| reviewed < find.entry));
            unseen && find.inspection != case.no && self.now.millis_since(find.at) <= CARRIED_MS
        };
        let mut bills = case.routing().bills.into_iter().filter(|_| case.stage != Stage::Seized);
        bills.find_map(|bill| {
            Some(Event::RelatedFindNoted {
                inspection: case.no,
                equipment: case.equipment.clone(),
                find: self
                    .spellings(&bill.number)
                    .iter()
                    .filter_map(|one| self.stops.finds.get(one))
                    .find(is_news)?
                    .inspection,
                bill: bill.number,
            })
        })
    }

    /// Whether a single agency hold is all that blocks the container, so that lifting it releases the container.
    pub(in crate::ledger) fn is_held_by_one_stop(&self, case: &Inspection) -> bool {
        let only = case.visit.stops.len() == 1 && self.release_gate(case) == [Blocker::Stop];
        case.stage == Stage::UnderReview && only && self.was_approved(case)
    }

    /// Whether the last ruling (or, without a ruling, the evidence) supports a release, and no doubt or pending ruling
    /// has arisen since. Release gate blockers are not considered.
    pub(in crate::ledger) fn was_approved(&self, case: &Inspection) -> bool {
        let is_outdated = self.holds(Rule::ImagesAreReviewed) && case.is_doubted_since_ruling();
        case.is_approved() && !is_outdated && case.awaited(self.now).is_none()
    }

    pub(in crate::ledger) fn evolve_agency_hold(&mut self, spot: Spot, actor: &Actor, event: Event) {
        let by = match actor {
            Actor::External { principal, .. } => Some(principal.clone()),
            Actor::Placed { .. } | Actor::Cluster => None,
        };
        match (event, by) {
            (Event::StopPlaced { key, note }, Some(by)) => {
                match &key.target {
                    StopTarget::Container(equipment) => {
                        self.stops.attach(equipment, &key);
                        self.stops
                            .unsettled
                            .extend(self.cases.of(equipment).map(|case| case.no));
                    }
                    StopTarget::Bill(number) if self.reconciles() => {
                        self.recheck_agency_holds_where(|case| {
                            case.possible_bills().iter().any(|one| one.may_be(number))
                        });
                    }
                    StopTarget::Bill(number) => self.recheck_agency_holds_where(|case| case.routing().has_bill(number)),
                }
                let stop = Arc::new(Stop {
                    key: key.clone(),
                    by,
                    at: spot.at,
                    note,
                });
                self.stops.index_stem(&key);
                self.stops.records.insert(key, StopRecord { stop, lift: None });
            }
            (Event::StopLiftRequested { key, reason, ends }, Some(by)) => {
                if let Some(record) = self.stops.records.get_mut(&key) {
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
                self.stops.attach(equipment, &stop.key);
                self.follow(spot, inspection, actor, event.clone());
            }
            (event @ (Event::StopRemoved { inspection, .. } | Event::RelatedFindNoted { inspection, .. }), _) => {
                self.follow(spot, inspection, actor, event);
            }
            // These events come only from external commands, which always have a principal.
            (Event::StopPlaced { .. } | Event::StopLiftRequested { .. }, None) | (events_outside!(Stop), _) => {}
        }
    }

    fn remove_agency_hold(&mut self, key: &StopKey) {
        let stops = &mut self.stops;
        stops.records.remove(key);
        stops.index_stems();
        let stopped = stops.by_container.iter().filter(|(_, keys)| keys.contains(key));
        for (equipment, mut keys) in Vec::from_iter(stopped.map(|(one, keys)| (one.clone(), keys.clone()))) {
            stops.unsettled.extend(self.cases.of(&equipment).map(|case| case.no));
            keys.retain(|one| one != key);
            match keys.is_empty() {
                true => stops.by_container.remove(&equipment),
                false => stops.by_container.insert(equipment, keys),
            };
        }
    }
}
