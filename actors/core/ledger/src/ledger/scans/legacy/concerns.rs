//! Derives the possible owners of each nearby concern again whenever a lane's traffic changes.

use std::collections::BTreeMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{InspectionNo, LaneId, Timestamp};
use portcullis_domain::scan::PassTiming;
use portcullis_domain::transitions::LogPosition;

use super::matching::{Interval, QUEUE_LENGTH_MAX, QUEUE_WAIT_MS, Sighting, Vehicle};
use super::vehicles::LaneView;
use crate::ledger::Ledger;
use crate::ledger::scans::concerns::Concern;
use crate::ledger::scans::traffic::{LaneTraffic, RecordKey};

/// A change of traffic affects at most this many alarms and this many images, the nearest first.
const AFFECTED_CONCERNS_MAX: usize = 32;

impl Ledger {
    /// Updates the notices of the concerns that a change of traffic at lane time `at` may affect. `visit` has the record
    /// that changed.
    pub(in crate::ledger::scans) fn legacy_reassess_concerns(
        &mut self,
        position: LogPosition,
        (lane, at): (LaneId, Timestamp),
        visit: Option<InspectionNo>,
    ) {
        let Some(traffic) = self.scans.traffic.lanes.get(&lane).cloned() else {
            return;
        };
        let has_other_sources = self.has_several_sources(lane);
        let mut affected = Vec::from_iter(traffic.concerns.iter().filter(|(key, concern)| {
            let is_near =
                key.0.0.abs_diff(at.0) <= PassTiming::MAX_MS || concern.received_at.0.abs_diff(at.0) <= QUEUE_WAIT_MS;
            // The time of the changed record may be wrong, and so may that of a concern from a backlog.
            let may_be_near = (key.0..=concern.received_at).contains(&at)
                || [key.0, concern.received_at]
                    .iter()
                    .any(|time| time.0.abs_diff(position.at.0) <= QUEUE_WAIT_MS);
            let is_unclaimed = || !concern.is_assigned && self.scans.joined_slots(concern.record.id).next().is_none();
            match concern.is_from_portal {
                true => {
                    is_near || (may_be_near && is_unclaimed()) || visit.is_some_and(|no| concern.notified.contains(&no))
                }
                false => (is_near || (may_be_near && is_unclaimed())) && has_other_sources,
            }
        }));
        affected.sort_by_key(|(key, concern)| (!concern.is_from_portal, key.0.0.abs_diff(at.0)));
        let by_kind = affected.chunk_by(|(_, one), (_, other)| one.is_from_portal == other.is_from_portal);
        for &(key, concern) in by_kind.flat_map(|kind| kind.iter().take(AFFECTED_CONCERNS_MAX)) {
            self.reassess_concern(position, (lane, &traffic), *key, concern.clone());
        }
    }

    fn reassess_concern(
        &mut self,
        position: LogPosition,
        (lane, traffic): (LaneId, &LaneTraffic),
        key: RecordKey,
        mut concern: Concern,
    ) {
        let mut containers = self.assess_containers(traffic, key.0, &concern);
        for (no, equipment) in self.holders_of(&concern) {
            containers.insert(no, (equipment, None));
        }
        let about_to_get_record = Vec::from_iter(self.scans.traffic.inbox.visits_of(concern.record.id));
        for (no, (equipment, apart_ms)) in containers {
            match (apart_ms, concern.notified.contains(&no)) {
                (Some(apart_ms), false) if !about_to_get_record.contains(&no) => {
                    concern.notified.push(no);
                    self.notify(position, (no, &equipment), (key.1, &concern), apart_ms);
                }
                // A withdrawal cannot restore a release while a record awaits interpretation, so it waits too.
                (None, true) if !self.has_record_in_inbox(no) => {
                    concern.notified.retain(|other| *other != no);
                    self.queue_withdrawal(no, key.1);
                }
                _ => {}
            }
        }
        self.scans
            .traffic
            .lanes
            .entry(lane)
            .or_default()
            .concerns
            .insert(key, concern);
    }

    /// Returns the containers that passed around the time of a concern. Each possible owner has its distance from the
    /// record in milliseconds, and the others are ruled out.
    fn assess_containers(
        &self,
        traffic: &LaneTraffic,
        at: Timestamp,
        concern: &Concern,
    ) -> BTreeMap<InspectionNo, (EquipmentId, Option<u64>)> {
        let record = &*concern.record;
        let (scanner, window_ms) = (record.origin.scanner(), self.timing_of(record).window_ms);
        let during = Interval::around(at, record.clues.span);
        let view = self.wide_view(traffic, at, scanner, window_ms);
        let mut owners = self.owners_of_concern(traffic, &view, concern, during);
        let key = traffic.key_of(record);
        let is_matched = owners.iter().any(|vehicle| vehicle.is_near(during, window_ms));
        let at_delivery = key.map_or_else(Vec::new, |key| {
            self.views_at_delivery(traffic, key, concern.received_at)
        });
        if let Some(key) = key.filter(|_| !is_matched) {
            for (delivered_at, later) in &at_delivery {
                let unnumbered = &traffic.unnumbered[&key];
                owners.extend(self.owners_at_delivery(traffic, later, unnumbered, *delivered_at));
                if *delivered_at == concern.received_at {
                    owners.extend(self.passing_at_arrival(traffic, later, unnumbered, *delivered_at));
                }
            }
        }
        let mut containers = BTreeMap::new();
        for vehicle in owners {
            let named = self.containers_on(traffic, vehicle).into_iter();
            containers.extend(named.map(|(no, number)| (no, (number, Some(vehicle.gap_ms(during))))));
        }
        let rule_out_others = |containers: &mut BTreeMap<_, _>, view: &LaneView<'_>| {
            for sighting in view.vehicles.iter().flat_map(|vehicle| &vehicle.0) {
                if let Some(number) = traffic.number_of(sighting) {
                    containers.entry(sighting.visit).or_insert((number.clone(), None));
                }
            }
        };
        rule_out_others(&mut containers, &view);
        // A crowded view may omit containers even within the window.
        if view.is_partial && key.is_some() && concern.is_from_portal {
            for ((seen_at, no), sighted) in traffic.sightings_around(at, window_ms) {
                containers
                    .entry(*no)
                    .or_insert((sighted.equipment.clone(), Some(seen_at.0.abs_diff(at.0))));
            }
        }
        for (_, later) in &at_delivery {
            rule_out_others(&mut containers, later);
        }
        if let Some(key) = key.filter(|_| concern.is_from_portal) {
            let is_orphan = !concern.is_assigned && self.is_orphan(traffic, key);
            if is_orphan || !concern.notified.is_empty() {
                let passes = self.passes_near_alarm(traffic, key, concern.received_at, &concern.notified, is_orphan);
                for (no, (number, apart_ms)) in passes {
                    let (_, known_ms) = containers.entry(no).or_insert((number, None));
                    *known_ms = known_ms.or(apart_ms);
                }
            }
        }
        containers
    }

    fn owners_of_concern<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        concern: &Concern,
        during: Interval,
    ) -> Vec<&'v Vehicle<'a>> {
        let (id, scanner) = (concern.record.id, concern.record.origin.scanner());
        let named = view.vehicles.iter().position(|vehicle| vehicle.has_record(id));
        let mut owners = Vec::from_iter(named.map(|index| &view.vehicles[index]));
        let own = owners
            .iter()
            .flat_map(|vehicle| &vehicle.0)
            .find(|item| item.record.is_some_and(|(_, own)| own == id));
        if let Some(key) = own.map(|sighting| (sighting.at, id)) {
            owners.extend(
                view.vehicles
                    .iter()
                    .filter(|other| !other.was_seen_by(scanner) && traffic.has_plate_of(other, key)),
            );
        }
        // A number is certain if another device saw that vehicle. A device that reports
        // the vehicle twice may be repeating its last number.
        let is_confirmed = owners.first().is_some_and(|vehicle| {
            let mut records = vehicle.0.iter().filter_map(|item| item.record);
            vehicle.0.iter().any(|item| item.scanner() != scanner)
                && records.all(|(device, other)| Some(device) != scanner || other == id)
        });
        let unnumbered = traffic
            .key_of(&concern.record)
            .filter(|key| !traffic.misread.contains_key(key));
        if is_confirmed && (unnumbered.is_none() || concern.is_assigned) {
            return owners;
        }
        let window_ms = self.timing_of(&concern.record).window_ms;
        if let Some(key) = unnumbered.filter(|_| !concern.is_assigned) {
            owners.extend(self.possible_owners(traffic, view, key, &traffic.unnumbered[&key]));
            let swapped = Vec::from_iter(view.vehicles.iter().filter(|other| {
                !other.was_seen_by(scanner)
                    && owners.iter().any(|owner| {
                        traffic.is_delivered_out_of_order(owner, other, window_ms) && !traffic.has_plate_of(owner, key)
                    })
            }));
            owners.extend(swapped);
            let record = (key, &traffic.unnumbered[&key]);
            owners.extend(self.owners_after_clock_step(traffic, view, record));
            if owners.iter().all(|owner| !traffic.has_plate_of(owner, key)) {
                let mistimed = self.delivered_during(traffic, view, record);
                owners.extend(mistimed.filter(|other| !self.has_unambiguous_record(traffic, view, other, window_ms)));
            }
        } else if let Some(index) = named {
            let neighbours = view.vehicles.iter().enumerate().filter(|(other, vehicle)| {
                let reach_ms = if other.abs_diff(index) <= QUEUE_LENGTH_MAX {
                    QUEUE_WAIT_MS
                } else {
                    window_ms
                };
                vehicle.is_near(during, reach_ms) && view.lacks_record(traffic, vehicle, scanner, window_ms)
            });
            owners.extend(neighbours.map(|(_, vehicle)| vehicle));
        }
        // A scanner takes one image of a vehicle, whereas a portal can trigger twice.
        let has_own_image = |sighting: &Sighting<'_>| {
            let own = self
                .cases
                .get(sighting.visit)
                .and_then(|case| Some((case, case.scan(sighting.record?.1)?)));
            sighting.scanner() == scanner
                && own.is_none_or(|(case, scan)| !scan.detached && !case.scan_evidence(scan).is_empty())
        };
        owners
            .retain(|vehicle| concern.is_from_portal || vehicle.has_record(id) || !vehicle.0.iter().any(has_own_image));
        owners
    }
}
