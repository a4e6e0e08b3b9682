//! Finds the vehicles that a record without a reliable number may belong to: by its time, plate and order and, since
//! any clock may be wrong, by the times of delivery.

use std::collections::BTreeMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, Timestamp};
use portcullis_domain::scan::{MISREAD_CHARS_MAX, edit_distance};

use super::matching::{
    HEADWAY_MIN_MS, Interval, QUEUE_LENGTH_MAX, QUEUE_WAIT_MS, Sighting, Vehicle, displaced_owners,
    owner_without_repeats,
};
use super::vehicles::LaneView;
use crate::ledger::Ledger;
use crate::ledger::scans::traffic::{LaneTraffic, RecordKey, UnnumberedRecord, entries_around};

/// A record normally reaches the ledger within this many windows of its vehicle's pass.
pub(super) const DELIVERY_WINDOWS: u64 = 3;
/// After a backlog, hours of traffic are delivered together with an alarm. Only this many sightings count, the nearest
/// by their stated time.
const SIGHTINGS_PER_ALARM_MAX: usize = 32;

impl LaneTraffic {
    /// Returns the time of an unnumbered record's delivery, if that is far from its stated time. A device delivers in
    /// order, so after a backlog the time of its next record counts too, as do the estimates after a step of its clock.
    pub(super) fn delivery_times(&self, key: RecordKey, received_at: Timestamp) -> Vec<Timestamp> {
        let is_distant = |at: &Timestamp| Interval::instant(*at).gap_ms(self.observation(key).during) > QUEUE_WAIT_MS;
        let Some(record) = self.unnumbered.get(&key).filter(|_| is_distant(&received_at)) else {
            return Vec::new();
        };
        let later = self
            .unnumbered
            .iter()
            .filter(|(_, other)| other.scanner == record.scanner && other.source > record.source);
        let next = later.min_by_key(|(_, other)| other.source).map(|((at, _), _)| *at);
        let after_step = self.times_after_clock_step(key, record).into_iter().flatten();
        let in_backlog = next.into_iter().chain(after_step);
        let in_backlog = in_backlog.filter(|at| *at < received_at && is_distant(at));
        Vec::from_iter([received_at].into_iter().chain(in_backlog))
    }

    /// If its device's clock was set far back, returns the latest times at which a record may really have been made. They
    /// take the first record after the step for that of a vehicle that followed within minutes, or of the next after a pause.
    fn times_after_clock_step(&self, key: RecordKey, record: &UnnumberedRecord) -> Option<Vec<Timestamp>> {
        let delivered = || {
            let all = self.unnumbered.iter();
            all.filter(|(_, other)| other.scanner == record.scanner && other.source <= record.source)
        };
        let ((latest_at, _), latest) = delivered().next_back().filter(|((at, _), _)| *at > key.0)?;
        let after_step = delivered()
            .filter(|((at, _), other)| other.source > latest.source && latest_at.millis_since(*at) > QUEUE_WAIT_MS);
        let ((first_at, _), _) = after_step.min_by_key(|(_, other)| other.source)?;
        let soon = latest_at.plus_millis(QUEUE_WAIT_MS);
        let after_pause = self.sightings.range((soon, InspectionNo(0))..).next();
        let times = [soon].into_iter().chain(after_pause.map(|((at, _), _)| *at));
        Some(Vec::from_iter(
            times.map(|at| at.plus_millis(key.0.millis_since(*first_at))),
        ))
    }

    fn first_delivery(&self, vehicle: &Vehicle<'_>) -> Option<Timestamp> {
        let sightings = vehicle
            .0
            .iter()
            .filter_map(|item| self.sightings.get(&(item.at, item.visit)));
        sightings.map(|sighted| sighted.received_at).min()
    }

    /// Whether two close vehicles were delivered in another order than their stated times suggest. If a clock caused
    /// that, matching by order gives each the other's records.
    pub(super) fn is_delivered_out_of_order(&self, one: &Vehicle<'_>, other: &Vehicle<'_>, window_ms: u64) -> bool {
        let (Some(one_at), Some(other_at)) = (self.first_delivery(one), self.first_delivery(other)) else {
            return false;
        };
        let reach_ms = DELIVERY_WINDOWS * window_ms;
        one.first_seen().0.abs_diff(other.first_seen().0) <= reach_ms
            && (HEADWAY_MIN_MS..=reach_ms).contains(&one_at.0.abs_diff(other_at.0))
            && one_at.cmp(&other_at) != one.first_seen().cmp(&other.first_seen())
    }
}

impl LaneView<'_> {
    /// Whether `scanner` has no record that could be of `vehicle`.
    pub(super) fn lacks_record(
        &self,
        traffic: &LaneTraffic,
        vehicle: &Vehicle<'_>,
        scanner: Option<&DeviceId>,
        window_ms: u64,
    ) -> bool {
        let mut unnumbered = self.records.iter().map(|key| traffic.observation(*key).during);
        !vehicle.was_seen_by(scanner) && !unnumbered.any(|during| vehicle.is_near(during, window_ms))
    }
}

/// Adds the vehicles that `known` does not have yet.
pub(super) fn add_vehicles<'v, 'a>(known: &mut Vec<&'v Vehicle<'a>>, more: impl IntoIterator<Item = &'v Vehicle<'a>>) {
    for vehicle in more {
        if known.iter().all(|other| !std::ptr::eq(*other, vehicle)) {
            known.push(vehicle);
        }
    }
}

impl Ledger {
    /// Returns the vehicles that an unnumbered record may belong to. If it is joined, that excludes the others in its
    /// window, but not those that a queue or a lost record may have displaced.
    pub(super) fn possible_owners<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        key: RecordKey,
        record: &UnnumberedRecord,
    ) -> Vec<&'v Vehicle<'a>> {
        let (tolerance, during) = (self.tolerance_of(record), traffic.observation(key).during);
        let joined = Vec::from_iter(self.scans.joined_slots(key.1).map(|slot| slot.inspection));
        let mut owners = Vec::from_iter(view.vehicles.iter().filter(|vehicle| {
            let is_excluded = !joined.is_empty() && vehicle.0.iter().all(|item| !joined.contains(&item.visit));
            traffic.has_plate_of(vehicle, key) || (vehicle.is_near(during, tolerance.window_ms) && !is_excluded)
        }));
        // Numbers and plates settle a record and its vehicle, so only the others are matched by their order.
        let mut unsettled = Vec::from_iter(
            view.vehicles
                .iter()
                .filter(|item| !item.was_seen_by(Some(&record.scanner))),
        );
        let mut records = view.records.clone();
        records.retain(|other| {
            let nearby = Interval::instant(other.0);
            let has_plate = |item: &&Vehicle<'_>| {
                item.is_near(nearby, 2 * tolerance.window_ms) && traffic.has_plate_of(item, *other)
            };
            unsettled
                .iter()
                .position(has_plate)
                .map(|at| unsettled.remove(at))
                .is_none()
        });
        if let Some(index) = records.iter().position(|other| *other == key) {
            let records = Vec::from_iter(records.iter().map(|key| traffic.observation(*key)));
            let mut displaced = displaced_owners(&records, index, &unsettled, tolerance);
            // A join may have taken one record for a repeat, only because the vehicle of another had not arrived.
            displaced.extend(owner_without_repeats(&records, index, &unsettled, tolerance.window_ms));
            add_vehicles(&mut owners, displaced.into_iter().map(|vehicle| unsettled[vehicle]));
        }
        let is_swapped = |other: &&Vehicle<'_>| owners.iter().any(|owner| owner.is_swapped_with(other));
        let swapped = Vec::from_iter(view.vehicles.iter().filter(is_swapped));
        add_vehicles(&mut owners, swapped);
        if joined.is_empty() {
            add_vehicles(&mut owners, self.mistimed_owners(traffic, view, key, record));
            add_vehicles(&mut owners, self.owners_of_late_image(traffic, view, (key, record)));
        }
        owners
    }

    /// An image that comes after its record is dated by its arrival. So if an image fits no vehicle, returns the earlier
    /// ones whose records lack theirs.
    pub(super) fn owners_of_late_image<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        (key, record): (RecordKey, &UnnumberedRecord),
    ) -> Vec<&'v Vehicle<'a>> {
        if !record.has_image {
            return Vec::new();
        }
        let lacks_image = |item: &Sighting<'_>| {
            item.scanner() == Some(&record.scanner)
                && (1..=QUEUE_WAIT_MS).contains(&key.0.millis_since(item.at))
                && self.may_have_lost_files(item, item.at)
        };
        let owners = Vec::from_iter(view.vehicles.iter().filter(|vehicle| {
            vehicle.0.iter().any(lacks_image)
                && !self.has_unambiguous_record(traffic, view, vehicle, self.match_window_ms(record))
        }));
        match owners.is_empty() || self.is_orphan(traffic, key) {
            true => owners,
            false => Vec::new(),
        }
    }

    /// Whether one of the view's records can belong to no other vehicle than this one.
    pub(super) fn has_unambiguous_record(
        &self,
        traffic: &LaneTraffic,
        view: &LaneView<'_>,
        vehicle: &Vehicle<'_>,
        window_ms: u64,
    ) -> bool {
        // A plate doubles the window.
        let is_near = |key: &&RecordKey| vehicle.is_near(traffic.observation(**key).during, 2 * window_ms);
        let nearby = view.records.iter().filter(is_near);
        nearby
            .filter_map(|key| self.attribute_to_vehicle(traffic, *key))
            .filter(|attribution| !attribution.is_contested)
            .flat_map(|attribution| attribution.visits)
            .any(|(no, _)| vehicle.0.iter().any(|item| item.visit == no))
    }

    /// Returns the vehicles that lack the record, and that something other than their stated time links to it: a number
    /// like its misread one, or their delivery at a time when the record shows an unknown vehicle. An unidentified
    /// vehicle may also be one that another device identified after a queue.
    fn mistimed_owners<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        key: RecordKey,
        record: &UnnumberedRecord,
    ) -> Vec<&'v Vehicle<'a>> {
        let (window_ms, during) = (self.match_window_ms(record), traffic.observation(key).during);
        let source = traffic.unnumbered.get(&key).and_then(|own| self.cases.get(own.source));
        let misread = source
            .and_then(|case| Some(&case.scan(key.1)?.scan.named))
            .filter(|number| !number.is_placeholder());
        let nearby = Vec::from_iter(view.vehicles.iter().filter(|item| item.is_near(during, window_ms)));
        let unidentified = Vec::from_iter(
            nearby
                .iter()
                .filter(|item| self.containers_on(traffic, item).is_empty()),
        );
        let shows_unknown_vehicle = nearby.is_empty() || !unidentified.is_empty();
        let has_similar_number = |vehicle: &Vehicle<'_>| {
            let mut numbers = vehicle.0.iter().filter_map(|item| traffic.number_of(item));
            misread.is_some_and(|own| numbers.any(|other| edit_distance(own, other) <= MISREAD_CHARS_MAX))
        };
        let is_delivered_then = |vehicle: &Vehicle<'_>| {
            let mut sightings = vehicle
                .0
                .iter()
                .filter_map(|item| traffic.sightings.get(&(item.at, item.visit)));
            shows_unknown_vehicle
                && sightings.any(|sighted| {
                    Interval::instant(sighted.received_at).gap_ms(during) <= DELIVERY_WINDOWS * window_ms
                })
        };
        let may_be_unidentified = |vehicle: &Vehicle<'_>| {
            vehicle.is_near(during, QUEUE_WAIT_MS)
                && unidentified.iter().any(|other| !other.shares_device_with(vehicle))
        };
        let is_owner = |vehicle: &&Vehicle<'_>| match has_similar_number(vehicle) {
            true => !vehicle.was_seen_by(Some(&record.scanner)),
            false => {
                (is_delivered_then(vehicle) || may_be_unidentified(vehicle))
                    && view.lacks_record(traffic, vehicle, Some(&record.scanner), window_ms)
            }
        };
        view.vehicles.iter().filter(is_owner).collect()
    }

    /// Returns the vehicles that were first reported within a record's window, and have no certain record of its device.
    /// If their stated time is outside that window, a wrong clock may have moved it.
    pub(super) fn delivered_during<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        (key, record): (RecordKey, &UnnumberedRecord),
    ) -> impl Iterator<Item = &'v Vehicle<'a>> {
        let (window_ms, during) = (self.match_window_ms(record), traffic.observation(key).during);
        view.vehicles.iter().filter(move |vehicle| {
            let delivery = traffic.first_delivery(vehicle).map(Interval::instant);
            delivery.is_some_and(|delivery| delivery.gap_ms(during) <= window_ms)
                && vehicle.is_near(during, QUEUE_WAIT_MS)
                && !vehicle.is_near(during, window_ms)
                && !self.has_certain_record(view, vehicle, record)
        })
    }

    /// A device delivers in order, so its clock may have been set back if it first delivered a later record that
    /// fits no vehicle. Returns the next vehicles from that record on that have no certain record of the device.
    pub(super) fn owners_after_clock_step<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        (key, record): (RecordKey, &UnnumberedRecord),
    ) -> Vec<&'v Vehicle<'a>> {
        let is_earlier_delivery = |other: &&RecordKey| {
            (HEADWAY_MIN_MS..=QUEUE_WAIT_MS).contains(&other.0.millis_since(key.0))
                && traffic
                    .unnumbered
                    .get(*other)
                    .is_some_and(|item| item.source < record.source)
        };
        let fits_no_vehicle = |other: &&RecordKey| {
            let vehicle = self.attribute_to_vehicle(traffic, **other);
            vehicle.is_none_or(|vehicle| vehicle.is_contested)
        };
        let Some(&(at, _)) = view.records.iter().rfind(is_earlier_delivery).filter(fits_no_vehicle) else {
            return Vec::new();
        };
        let following = view.vehicles.iter().filter(|vehicle| {
            at.millis_since(vehicle.last_seen()) <= self.match_window_ms(record)
                && vehicle.is_near(Interval::instant(at), QUEUE_WAIT_MS)
        });
        let next = following.take(QUEUE_LENGTH_MAX);
        next.filter(|vehicle| !self.has_certain_record(view, vehicle, record))
            .collect()
    }

    /// Whether `records[position]` is usable, but competes with an unusable record for `vehicle`, or a queue may have put
    /// it in that record's place. Joining it would then pass a check that was never made.
    pub(super) fn may_replace_unusable_record(
        &self,
        traffic: &LaneTraffic,
        (records, position): (&[RecordKey], usize),
        (vehicle, is_contested): (&Vehicle<'_>, bool),
        vehicles: &[Vehicle<'_>],
    ) -> bool {
        if let Some(may_replace) = self.legacy_may_replace_unusable_record() {
            return may_replace;
        }
        let Some(record) = traffic.unnumbered.get(&records[position]) else {
            return false;
        };
        let is_unusable = |key: RecordKey| {
            // After a retracted join, only the detached copy is left.
            let former = traffic.unnumbered.get(&key).into_iter().flat_map(|item| &item.joined);
            let holders = self.inspections_with_scan(key.1).chain(former.copied());
            holders.filter_map(|no| self.cases.get(no)).any(|case| {
                case.scan(key.1).is_some_and(|item| {
                    let is_unreadable = item.scan.unreadable_finding().is_some() && case.scan_evidence(item).is_empty();
                    is_unreadable || item.scan.is_damaged() || item.scan.has_finding(FindingCode::DeviceFault)
                })
            })
        };
        let may_be_of_vehicle = |index: usize| {
            let times = Vec::from_iter(records.iter().map(|key| traffic.observation(*key)));
            let unsettled = Vec::from_iter(vehicles.iter().filter(|item| !item.was_seen_by(Some(&record.scanner))));
            let owners = displaced_owners(&times, index, &unsettled, self.tolerance_of(record));
            owners.into_iter().any(|owner| std::ptr::eq(unsettled[owner], vehicle))
        };
        let is_near = |key: &RecordKey| vehicle.is_near(traffic.observation(*key).during, self.match_window_ms(record));
        let named = vehicle.0.iter().filter(|item| item.scanner() == Some(&record.scanner));
        let named = named.filter_map(|item| Some((item.at, item.record?.1)));
        let mut rivals = records.iter().copied().filter(is_near).chain(named);
        // Nothing shows whether a rival was usable once its visit has lapsed. That prevents a join, but retracts none.
        let is_forgotten = |key: RecordKey| {
            traffic.unnumbered.get(&key).is_some_and(|item| item.joined.is_empty())
                && self.inspections_with_scan(key.1).all(|no| self.cases.get(no).is_none())
                && record.joined.is_empty()
        };
        let mut earlier = position.saturating_sub(QUEUE_LENGTH_MAX)..position;
        !is_unusable(records[position])
            && ((is_contested && rivals.any(|key| is_unusable(key) || is_forgotten(key)))
                || earlier.any(|index| is_unusable(records[index]) && may_be_of_vehicle(index)))
    }

    /// Returns the traffic around `at` in which to look for a record's owners. For a misread record, its scanner's
    /// unjoined misreadings count as unnumbered. As sightings, they would rule out the very vehicles that lack them.
    pub(super) fn view_for_record<'a>(
        &self,
        traffic: &'a LaneTraffic,
        (key, record): (RecordKey, &UnnumberedRecord),
        at: Timestamp,
    ) -> LaneView<'a> {
        let mut view = self.wide_view(traffic, at, Some(&record.scanner), self.match_window_ms(record));
        if !traffic.misread.contains_key(&key) {
            return view;
        }
        for vehicle in &mut view.vehicles {
            let unjoined = vehicle.0.extract_if(.., |item| {
                item.scanner() == Some(&record.scanner)
                    && self.is_attached(item)
                    && self.cases.get(item.visit).is_some_and(|case| case.is_unidentified())
            });
            view.records
                .extend(unjoined.filter_map(|item| Some((item.at, item.record?.1))));
        }
        view.records.sort_unstable();
        view.records.dedup();
        view.vehicles.retain(|vehicle| !vehicle.0.is_empty());
        view.vehicles.sort_by_key(Vehicle::first_seen);
        view
    }

    /// Returns the traffic at each of a record's [delivery times](LaneTraffic::delivery_times).
    pub(super) fn views_at_delivery<'a>(
        &self,
        traffic: &'a LaneTraffic,
        key: RecordKey,
        received_at: Timestamp,
    ) -> Vec<(Timestamp, LaneView<'a>)> {
        let times = traffic.delivery_times(key, received_at).into_iter();
        Vec::from_iter(times.map(|at| (at, self.view_for_record(traffic, (key, &traffic.unnumbered[&key]), at))))
    }

    /// Returns the possible owners of a record whose time is wrong: the vehicles that passed shortly before its
    /// delivery, and have no certain record of its device. In case it is late too, so are earlier ones without any.
    pub(super) fn owners_at_delivery<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        record: &UnnumberedRecord,
        received_at: Timestamp,
    ) -> Vec<&'v Vehicle<'a>> {
        let (delivery, window_ms) = (Interval::instant(received_at), self.match_window_ms(record));
        let is_owner = |vehicle: &&Vehicle<'_>| match vehicle.is_near(delivery, DELIVERY_WINDOWS * window_ms) {
            true => !self.has_certain_record(view, vehicle, record),
            false => {
                vehicle.first_seen() < received_at
                    && vehicle.is_near(delivery, QUEUE_WAIT_MS)
                    && view.lacks_record(traffic, vehicle, Some(&record.scanner), window_ms)
            }
        };
        view.vehicles.iter().filter(is_owner).collect()
    }

    /// Returns the vehicles that were passing when a record with a wrong time arrived, unless a number or plate gives them
    /// another record of its device. One that was joined by time may be a neighbour's, which took the vacant place.
    pub(super) fn passing_at_arrival<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        record: &UnnumberedRecord,
        received_at: Timestamp,
    ) -> Vec<&'v Vehicle<'a>> {
        let is_owner = |vehicle: &&Vehicle<'_>| {
            vehicle.is_near(Interval::instant(received_at), self.match_window_ms(record))
                && !vehicle.was_seen_by(Some(&record.scanner))
                && !view.records.iter().any(|key| traffic.has_plate_of(vehicle, *key))
        };
        view.vehicles.iter().filter(is_owner).collect()
    }

    /// Whether an unnumbered record is neither joined, nor certain to be joined.
    pub(super) fn is_orphan(&self, traffic: &LaneTraffic, key: RecordKey) -> bool {
        self.scans.joined_slots(key.1).next().is_none()
            && self
                .attribute_to_vehicle(traffic, key)
                .is_none_or(|vehicle| vehicle.is_contested || vehicle.visits.is_empty())
    }

    /// Returns the containers that passed near an unnumbered alarm, by the stated time or the delivery of either. If the
    /// alarm `is_orphan`, those without a portal record of their own may own it, and have their distance in milliseconds.
    pub(super) fn passes_near_alarm(
        &self,
        traffic: &LaneTraffic,
        key: RecordKey,
        received_at: Timestamp,
        notified: &[InspectionNo],
        is_orphan: bool,
    ) -> BTreeMap<InspectionNo, (EquipmentId, Option<u64>)> {
        let (record, during) = (&traffic.unnumbered[&key], traffic.observation(key).during);
        let reach_ms = QUEUE_WAIT_MS.min(DELIVERY_WINDOWS * self.match_window_ms(record));
        let distance_ms = |at: Timestamp| Interval::instant(at).gap_ms(during).min(at.0.abs_diff(received_at.0));
        let mut nearby = Vec::from_iter(traffic.sightings.iter().filter_map(|(&(at, no), sighted)| {
            let apart_ms = distance_ms(at).min(distance_ms(sighted.received_at));
            (apart_ms <= reach_ms).then_some((at, no, sighted, apart_ms))
        }));
        nearby.sort_by_key(|(at, ..)| at.0.abs_diff(key.0.0));
        if is_orphan && nearby.len() > SIGHTINGS_PER_ALARM_MAX {
            // A backlog must not crowd out a pass that has a notice, which would then be withdrawn.
            let further = nearby.split_off(SIGHTINGS_PER_ALARM_MAX);
            nearby.extend(further.into_iter().filter(|(_, no, ..)| notified.contains(no)));
        }
        let (mut passes, mut measured) = (BTreeMap::new(), Vec::new());
        for (at, no, sighted, apart_ms) in nearby {
            let (_, distance) = passes.entry(no).or_insert_with(|| (sighted.equipment.clone(), None));
            if !is_orphan || measured.contains(&no) {
                continue;
            }
            let mut holders = sighted
                .records
                .iter()
                .flat_map(|(_, id)| self.inspections_with_scan(*id));
            if self.has_own_record(traffic, (at, no), (key, record)) {
                measured.push(no);
                *distance = None;
            } else if sighted.records.is_empty() || holders.any(|holder| holder == no) {
                *distance = Some(apart_ms);
            }
        }
        passes
    }

    /// Whether the device of `record` has another record of visit `no`'s pass at lane time `at`: one that names it, or
    /// is or will be joined to it. A record that is merely near may be a neighbour's.
    fn has_own_record(
        &self,
        traffic: &LaneTraffic,
        (at, no): (Timestamp, InspectionNo),
        (key, record): (RecordKey, &UnnumberedRecord),
    ) -> bool {
        let others_within = |span_ms: u64| {
            let others = entries_around(&traffic.unnumbered, at, span_ms)
                .filter(|(other, item)| **other != key && item.scanner == record.scanner);
            Vec::from_iter(others.map(|(other, _)| *other))
        };
        // A sighting keeps a record that an officer has moved to another visit.
        let is_moved = |id: Digest| {
            self.inspections_with_scan(id).next().is_some() && self.inspections_with_scan(id).all(|holder| holder != no)
        };
        let is_named = traffic
            .sightings_around(at, QUEUE_WAIT_MS)
            .filter(|((_, visit), _)| *visit == no)
            .flat_map(|(_, sighted)| sighted.records.iter())
            .any(|(scanner, id)| *scanner == record.scanner && !is_moved(*id));
        let is_joined = |other: RecordKey| self.scans.joined_slots(other.1).any(|slot| slot.inspection == no);
        let will_be_joined = |other: RecordKey| {
            self.attribute_to_vehicle(traffic, other)
                .is_some_and(|vehicle| vehicle.visits.iter().any(|(visit, _)| *visit == no))
        };
        is_named
            || others_within(QUEUE_WAIT_MS).into_iter().any(is_joined)
            || others_within(self.match_window_ms(record))
                .into_iter()
                .take(QUEUE_LENGTH_MAX)
                .any(will_be_joined)
    }

    /// Whether the device of `record` has a record that names `vehicle`, or is joined to it.
    pub(super) fn has_certain_record(
        &self,
        view: &LaneView<'_>,
        vehicle: &Vehicle<'_>,
        record: &UnnumberedRecord,
    ) -> bool {
        let reach_ms = DELIVERY_WINDOWS * self.match_window_ms(record);
        let nearby = view
            .records
            .iter()
            .filter(|key| vehicle.is_near(Interval::instant(key.0), reach_ms));
        let mut joins = nearby.flat_map(|key| self.scans.joined_slots(key.1));
        vehicle.was_seen_by(Some(&record.scanner))
            || joins.any(|slot| vehicle.0.iter().any(|item| item.visit == slot.inspection))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minute(minutes: u64) -> Timestamp {
        Timestamp(minutes * 60_000)
    }

    fn deliver(traffic: &mut LaneTraffic, scanner: &str, at: Timestamp) -> RecordKey {
        let record = UnnumberedRecord {
            scanner: DeviceId::new(scanner).unwrap(),
            source: InspectionNo(traffic.unnumbered.len() as u64),
            has_image: false,
            is_portal: true,
            joined: Vec::new(),
        };
        let key = (at, Digest::of(scanner.as_bytes()));
        traffic.unnumbered.insert(key, record);
        key
    }

    #[test]
    fn a_backlog_of_any_length_keeps_the_time_of_the_next_record_of_the_device() {
        let mut traffic = LaneTraffic::default();
        let mistimed = deliver(&mut traffic, "portal", minute(1));
        deliver(&mut traffic, "scale", minute(90));
        let next = deliver(&mut traffic, "portal", minute(100));
        for at in 101..1_999 {
            deliver(&mut traffic, "portal", minute(at));
        }
        let last = deliver(&mut traffic, "portal", minute(1_999));

        let now = minute(2_000);
        assert_eq!(traffic.delivery_times(mistimed, now), [now, minute(100)]);
        assert_eq!(traffic.delivery_times(next, now), [now], "its own time is plausible");
        assert_eq!(traffic.delivery_times(last, now), [], "it is not late");
    }

    #[test]
    fn a_clock_that_was_set_back_gives_estimates_but_swapped_records_do_not() {
        let mut traffic = LaneTraffic::default();
        let [_, swapped, first, second] = [100, 99, 42, 45].map(|at| deliver(&mut traffic, "portal", minute(at)));

        let now = minute(200);
        assert_eq!(traffic.delivery_times(swapped, now), [now, minute(42)]);
        assert_eq!(traffic.delivery_times(first, now), [now, minute(105)]);
        assert_eq!(traffic.delivery_times(second, now), [now, minute(108)]);
    }
}
