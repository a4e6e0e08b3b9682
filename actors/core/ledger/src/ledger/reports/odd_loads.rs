//! Compares the scanned loads of each shipment, and sends one that looks different to an analyst. Empty before cluster
//! version 7.

use std::collections::BTreeMap;

use imbl::{OrdMap, Vector};
use portcullis_domain::appearance::{Appearance, odd_loads};
use portcullis_domain::codec::canonical;
use portcullis_domain::comparison::Discrepancy;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::images::Image;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Difference;
use portcullis_domain::transitions::LogPosition;

use super::bills::{ENDED_VISIT_MS, pop_older};
use crate::ledger::Ledger;

/// Limits the work for a very large shipment: a load is compared with this many visits before and after its own.
const NEIGHBOURS_MAX: usize = 64;

#[derive(Debug, Clone, PartialEq)]
struct ScannedLoad {
    equipment: EquipmentId,
    appearance: Appearance,
    /// See [`Ledger::may_stop_odd_load`]. It is stored because the load outlives its visit.
    may_stop: bool,
    /// A visit is reported as odd only once.
    is_reported: bool,
}

canonical!(struct ScannedLoad { equipment, appearance, may_stop, is_reported });

/// The scanned loads of open and recently ended visits. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct ShipmentLoads {
    /// Keyed by [`Inspection::shipment_goods_key`].
    loads: OrdMap<(Digest, InspectionNo), ScannedLoad>,
    keys: OrdMap<InspectionNo, Digest>,
    ended: Vector<(Timestamp, InspectionNo)>,
    /// Odd loads whose finding still has to be logged. Empty between commands.
    to_report: Vector<(InspectionNo, Detail)>,
}

canonical!(struct ShipmentLoads { loads, keys, ended } besides { to_report });

impl ShipmentLoads {
    pub(in crate::ledger) fn entry_count(&self) -> usize {
        self.loads.len()
    }

    /// A container that has left still shows what its shipment looks like.
    pub(in crate::ledger) fn end_visit(&mut self, no: InspectionNo, now: Timestamp) {
        while let Some(expired) = pop_older(&mut self.ended, now, ENDED_VISIT_MS) {
            self.remove(expired);
        }
        if self.keys.contains_key(&no) {
            self.ended.push_back((now, no));
        }
    }

    fn remove(&mut self, no: InspectionNo) -> Option<(Digest, ScannedLoad)> {
        // Most visits have no load, and a lookup copies no shared nodes.
        let key = *self.keys.get(&no)?;
        self.keys.remove(&no);
        Some((key, self.loads.remove(&(key, no))?))
    }

    /// Returns the loads around a visit. A container that has had several visits counts once, with its latest.
    fn neighbours(&self, key: Digest, no: InspectionNo) -> Vec<(InspectionNo, Appearance)> {
        let earlier = self.loads.range((key, InspectionNo(0))..(key, no));
        let from_own = self.loads.range((key, no)..=(key, InspectionNo(u64::MAX)));
        let mut around = Vec::from_iter(earlier.rev().take(NEIGHBOURS_MAX));
        around.reverse();
        around.extend(from_own.take(NEIGHBOURS_MAX + 1));
        let mut by_container = BTreeMap::new();
        for ((_, other), load) in around {
            by_container.insert(&load.equipment, (*other, load.appearance));
        }
        by_container.into_values().collect()
    }
}

impl Ledger {
    /// Registers the load of a changed visit. If its appearance, goods or shipment are new, compares the shipment.
    pub(in crate::ledger) fn track_appearance(&mut self, position: LogPosition, no: InspectionNo) {
        let Some(case) = self.cases.get(no).filter(|_| self.legacy_ignore_bills().is_none()) else {
            return;
        };
        let mut current = case.image_with_appearance().and_then(|(image, appearance)| {
            let key = case.shipment_goods_key().filter(|_| !case.is_exercise())?;
            let load = ScannedLoad {
                equipment: case.equipment.clone(),
                appearance,
                may_stop: self.may_stop_odd_load(case, &image),
                is_reported: false,
            };
            Some((key, load))
        });
        let register = &mut self.reconciliation.shipment_loads;
        let earlier = register.remove(no);
        let compared = |(key, load): &(Digest, ScannedLoad)| (*key, load.appearance);
        let (before, after) = (earlier.as_ref().map(compared), current.as_ref().map(compared));
        if let Some((key, load)) = &mut current {
            load.is_reported = earlier.is_some_and(|(_, earlier)| earlier.is_reported);
            register.keys.insert(no, *key);
            register.loads.insert((*key, no), load.clone());
        }
        if before != after {
            let left_behind = before.filter(|(old, _)| after.is_none_or(|(new, _)| new != *old));
            for (key, _) in after.into_iter().chain(left_behind) {
                self.compare_shipment(position, key, no);
            }
        }
    }

    /// False if officers have already opened the container, or if its lane only observes.
    fn may_stop_odd_load(&self, case: &Inspection, image: &Image) -> bool {
        let is_advisory =
            case.rollout.observed || case.is_trial_image(image.source) || self.is_conclusion_advisory(case);
        !is_advisory && !self.is_load_verified(case)
    }

    fn is_load_verified(&self, case: &Inspection) -> bool {
        case.stage == Stage::Seized || self.examination_stands(case)
    }

    fn compare_shipment(&mut self, position: LogPosition, key: Digest, changed: InspectionNo) {
        let neighbours = self.reconciliation.shipment_loads.neighbours(key, changed);
        let odd = odd_loads(&Vec::from_iter(neighbours.iter().map(|(_, appearance)| *appearance)));
        let (others, total) = (neighbours.len() - odd.len(), neighbours.len());
        for no in odd.into_iter().map(|index| neighbours[index].0) {
            let register = &mut self.reconciliation.shipment_loads;
            let Some(load) = register.loads.get_mut(&(key, no)).filter(|load| !load.is_reported) else {
                continue;
            };
            load.is_reported = true;
            let (equipment, may_stop) = (load.equipment.clone(), load.may_stop);
            let detail = detail!("shipment-odd-load", others, total);
            register.to_report.push_back((no, detail));
            if may_stop && self.has_left(no, &equipment) {
                self.raise_late_alarm(position, no, &equipment, detail!("late-odd-load"));
            }
        }
    }

    /// Returns the next finding about an odd load, and queues the review of its image. An officer decides instead if
    /// the policy has no image review.
    pub(in crate::ledger) fn next_odd_load_event(&mut self) -> Option<Event> {
        loop {
            let (no, detail) = self.reconciliation.shipment_loads.to_report.pop_front()?;
            let Some(case) = self.cases.get(no).cloned() else {
                continue;
            };
            let Some((image, _)) = case.image_with_appearance() else {
                continue;
            };
            let has_analysts = self.policy().is_some_and(|(_, policy)| policy.image_review.is_some());
            let findings = match !has_analysts && self.may_stop_odd_load(&case, &image) {
                true => self.findings_for_differences(vec![Discrepancy::observed(Difference::Goods, detail)], false),
                false => vec![Finding::typed(FindingCode::GoodsMismatch, "image", detail)],
            };
            if has_analysts && !self.is_load_verified(&case) {
                self.queue_odd_load_review(&case, image);
            }
            if let Some(event) = self.new_findings_event(&case, findings) {
                return Some(event);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::appearance::COMPONENTS;

    use super::*;

    #[test]
    fn a_load_is_compared_only_with_the_nearest_visits_of_its_shipment() {
        let mut register = ShipmentLoads::default();
        for shipment in 1..=3 {
            for number in 1..=300_u64 {
                let load = ScannedLoad {
                    equipment: EquipmentId::new(&format!("TSTU{number:07}")).unwrap(),
                    appearance: Appearance([shipment; COMPONENTS]),
                    may_stop: true,
                    is_reported: false,
                };
                register
                    .loads
                    .insert((Digest([shipment; 32]), InspectionNo(number)), load);
            }
        }
        for (own, first, last) in [(1, 1, 65), (150, 86, 214), (300, 236, 300)] {
            let expected = (first..=last).map(|number| (InspectionNo(number), Appearance([2; COMPONENTS])));
            assert_eq!(
                register.neighbours(Digest([2; 32]), InspectionNo(own)),
                Vec::from_iter(expected)
            );
        }
    }
}
