//! Matches a device's records to vehicles, by licence plate or else by capture time and order.
//!
//! The result depends only on the records and sightings, not on when they arrived. Any record may be lost, and a device
//! may report one vehicle twice, so a record is assigned to a vehicle only if no other assignment is possible.

mod mass;
mod order;

pub(crate) use self::mass::{ExpectedMass, overloaded_vehicles};
pub(crate) use self::order::{QUEUE_LENGTH_MAX, displaced_owners, owner_without_repeats};
pub(crate) use portcullis_domain::alignment::{HEADWAY_MIN_MS, Interval, QUEUE_WAIT_MS};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, Timestamp};

/// Two weighings that differ by more than this are of different vehicles.
const REWEIGHING_TOLERANCE_KG: u32 = 500;

/// A device's record that has no container number.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Observation {
    pub(crate) at: Timestamp,
    pub(crate) during: Interval,
    pub(crate) payload_kg: Option<u32>,
}

impl Observation {
    /// Whether this record may be of the same vehicle as the device's previous one.
    fn may_repeat(&self, previous: &Self, duplicate_window_ms: u64) -> bool {
        match self.payload_kg.zip(previous.payload_kg) {
            // Reversing for a second weighing takes longer than triggering a device twice.
            Some((own, other)) => {
                own.abs_diff(other) <= REWEIGHING_TOLERANCE_KG
                    && self.during.gap_ms(previous.during) < 2 * duplicate_window_ms
            }
            None => self.at.millis_since(previous.at) < duplicate_window_ms,
        }
    }

    /// Whether this record may have been made after `next`: both state the same coarse time, or it outlasts `next`.
    fn has_unknown_order(&self, next: &Self) -> bool {
        let is_simultaneous =
            self.at == next.at && (self.during.from < self.during.until || self.payload_kg != next.payload_kg);
        is_simultaneous || self.during.until > next.during.until
    }
}

/// An observation of a container on a lane, from a scanner record or a live pass.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sighting<'a> {
    pub(crate) at: Timestamp,
    pub(crate) during: Interval,
    pub(crate) visit: InspectionNo,
    /// The scanner and the id of its record; none for a live pass.
    pub(crate) record: Option<(&'a DeviceId, Digest)>,
}

/// The sightings of one drive-through, in order of time. Never empty.
#[derive(Debug, Clone)]
pub(crate) struct Vehicle<'a>(pub(crate) Vec<Sighting<'a>>);

/// The vehicle that a record belongs to, as an index into the vehicle list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VehicleMatch {
    /// There is no candidate, or more than one.
    Unknown,
    /// All possible assignments match the record to this vehicle.
    Certain(usize),
    /// This is the only candidate, but the device has recorded more vehicles than were sighted.
    Contested(usize),
}

/// The timing tolerances of a device.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Tolerance {
    /// The maximum time between a record and a sighting of its vehicle.
    pub(crate) window_ms: u64,
    /// Records less than this far apart may be duplicates for the same vehicle.
    pub(crate) duplicate_window_ms: u64,
}

/// A record with the indices of its first and last candidate vehicles.
#[derive(Debug, Clone, Copy)]
struct Candidates {
    record: usize,
    observation: Observation,
    first: usize,
    last: usize,
}

impl Sighting<'_> {
    pub(crate) fn scanner(&self) -> Option<&DeviceId> {
        self.record.map(|(scanner, _)| scanner)
    }
}

impl Vehicle<'_> {
    pub(crate) fn last_seen(&self) -> Timestamp {
        self.0.last().map_or(Timestamp::ZERO, |sighting| sighting.at)
    }

    pub(crate) fn first_seen(&self) -> Timestamp {
        self.0.first().map_or(Timestamp::ZERO, |sighting| sighting.at)
    }

    /// Returns the time between `during` and the nearest sighting.
    pub(crate) fn gap_ms(&self, during: Interval) -> u64 {
        self.0
            .iter()
            .map(|sighting| sighting.during.gap_ms(during))
            .min()
            .unwrap_or(u64::MAX)
    }

    pub(crate) fn is_near(&self, during: Interval, window_ms: u64) -> bool {
        self.gap_ms(during) <= window_ms
    }

    pub(crate) fn has_record(&self, id: Digest) -> bool {
        self.0
            .iter()
            .any(|sighting| sighting.record.is_some_and(|(_, own)| own == id))
    }

    /// Whether a device saw two vehicles in another order than their first sightings suggest, as after a step of a
    /// clock or with a time that lacks its seconds.
    pub(crate) fn is_swapped_with(&self, other: &Self) -> bool {
        let precedes = |first: &Self, second: &Self| {
            first.0.iter().any(|one| {
                second
                    .0
                    .iter()
                    .any(|item| item.scanner() == one.scanner() && one.during.until < item.during.from)
            })
        };
        let is_listed_too_late =
            |first: &Self, second: &Self| second.first_seen() <= first.first_seen() && precedes(first, second);
        !std::ptr::eq(self, other) && (is_listed_too_late(self, other) || is_listed_too_late(other, self))
    }

    /// Whether one device saw both, which proves that they are two vehicles.
    pub(crate) fn shares_device_with(&self, other: &Self) -> bool {
        self.0.iter().any(|item| other.was_seen_by(item.scanner()))
    }

    /// `None` stands for the lane's live devices.
    pub(crate) fn was_seen_by(&self, scanner: Option<&DeviceId>) -> bool {
        self.0.iter().any(|sighting| sighting.scanner() == scanner)
    }
}

/// Groups sightings into vehicles, in order of passing. Two sightings are of the same vehicle if they come from one
/// record (containers that share a trailer), or if they show the same container at about the same time (seen by several
/// devices).
pub(crate) fn group_into_vehicles(mut sightings: Vec<Sighting<'_>>, window_ms: u64) -> Vec<Vehicle<'_>> {
    sightings.sort_by_key(|sighting| (sighting.at, sighting.visit));
    let mut vehicles: Vec<Vehicle<'_>> = Vec::new();
    for new in sightings {
        let is_same_vehicle = |known: &Sighting<'_>| {
            (known.record.is_some() && known.record == new.record)
                || (known.visit == new.visit && new.at.millis_since(known.at) <= 2 * window_ms)
        };
        let matching_vehicles = vehicles.extract_if(.., |vehicle| vehicle.0.iter().any(is_same_vehicle));
        let mut merged = Vec::from_iter(matching_vehicles.flat_map(|vehicle| vehicle.0).chain([new]));
        merged.sort_by_key(|sighting| (sighting.at, sighting.visit));
        vehicles.push(Vehicle(merged));
    }
    vehicles.sort_by_key(|vehicle| vehicle.0.first().map(|sighting| (sighting.at, sighting.visit)));
    vehicles
}

/// Merges the vehicles that no device saw both of, if `is_link` accepts a sighting of each. The closest pair merges
/// first.
pub(crate) fn merge_vehicles<'a>(
    vehicles: &mut Vec<Vehicle<'a>>,
    is_link: impl Fn(&Sighting<'a>, &Sighting<'a>) -> bool,
) {
    let mut links = Vec::new();
    for (later, second) in vehicles.iter().enumerate() {
        for (earlier, first) in vehicles[..later]
            .iter()
            .enumerate()
            .filter(|(_, first)| !first.shares_device_with(second))
        {
            let pairs = first
                .0
                .iter()
                .flat_map(|one| second.0.iter().map(move |other| (one, other)));
            let linked = pairs.filter(|(one, other)| is_link(one, other) || is_link(other, one));
            let gap_ms = linked.map(|(one, other)| one.during.gap_ms(other.during)).min();
            links.extend(gap_ms.map(|gap_ms| (gap_ms, earlier, later)));
        }
    }
    links.sort_unstable();
    let mut merged_into = Vec::from_iter(0..vehicles.len());
    for (_, one, other) in links {
        let (kept, absorbed) = (
            merged_into[one].min(merged_into[other]),
            merged_into[one].max(merged_into[other]),
        );
        if !vehicles[kept].shares_device_with(&vehicles[absorbed]) {
            let sightings = std::mem::take(&mut vehicles[absorbed].0);
            vehicles[kept].0.extend(sightings);
            vehicles[kept].0.sort_by_key(|sighting| (sighting.at, sighting.visit));
            merged_into
                .iter_mut()
                .filter(|target| **target == absorbed)
                .for_each(|target| *target = kept);
        }
    }
    vehicles.retain(|vehicle| !vehicle.0.is_empty());
}

/// Returns the failed camera reads that must show a vehicle missing from `vehicles`.
///
/// A failed read is explained, and so left out, if it duplicates another read by the same camera, or if a known vehicle
/// passed at about that time and that camera has no read of it yet. `failed_reads` is in ascending order of time.
pub(crate) fn unexplained_reads<'a>(
    failed_reads: &[Sighting<'a>],
    vehicles: &[Vehicle<'a>],
    window_ms: u64,
) -> Vec<Sighting<'a>> {
    let (mut vehicles, mut unexplained) = (vehicles.to_vec(), Vec::new());
    for &read in failed_reads {
        let is_same_camera = |other: &Sighting<'_>| other.scanner() == read.scanner();
        let mut known = vehicles.iter().flat_map(|vehicle| &vehicle.0);
        if known.any(|other| is_same_camera(other) && other.at.0.abs_diff(read.at.0) < HEADWAY_MIN_MS) {
            continue;
        }
        let is_unread =
            |vehicle: &Vehicle<'_>| vehicle.is_near(read.during, window_ms) && !vehicle.0.iter().any(is_same_camera);
        match vehicles.iter().position(is_unread) {
            Some(index) => vehicles[index].0.push(read),
            None => {
                vehicles.push(Vehicle(vec![read]));
                unexplained.push(read);
            }
        }
    }
    unexplained
}

/// Matches a record to a vehicle by licence plate. Returns `None` unless exactly one vehicle has the plate.
///
/// A matching plate doubles the time window. Outside that window the truck may have returned with another container, so
/// the match is `Unknown`. A different plate proves nothing: cameras misread plates, and tractor and trailer have
/// different ones.
pub(crate) fn match_by_plate(
    during: Interval,
    vehicles: &[Vehicle<'_>],
    has_plate: impl Fn(&Sighting<'_>) -> bool,
    window_ms: u64,
) -> Option<VehicleMatch> {
    let matching = Vec::from_iter((0..vehicles.len()).filter(|index| vehicles[*index].0.iter().any(&has_plate)));
    match matching[..] {
        [only] if vehicles[only].is_near(during, 2 * window_ms) => Some(VehicleMatch::Certain(only)),
        [_] => Some(VehicleMatch::Unknown),
        _ => None,
    }
}

/// Matches each record to a vehicle. `records` are those of one device, in order of time.
pub(crate) fn match_by_time(
    records: &[Observation],
    vehicles: &[Vehicle<'_>],
    tolerance: Tolerance,
) -> Vec<VehicleMatch> {
    let candidates = Vec::from_iter(records.iter().enumerate().filter_map(|(record, &observation)| {
        let is_near = |vehicle: &Vehicle<'_>| vehicle.is_near(observation.during, tolerance.window_ms);
        let first = vehicles.iter().position(is_near)?;
        let last = vehicles.iter().rposition(is_near)?;
        Some(Candidates {
            record,
            observation,
            first,
            last,
        })
    }));
    let mut results = vec![VehicleMatch::Unknown; records.len()];
    for group in candidates.chunk_by(|earlier, later| later.first <= earlier.last) {
        let narrowed = narrow_by_order(group, tolerance.duplicate_window_ms);
        let make_match = if narrowed.is_some() {
            VehicleMatch::Certain
        } else {
            VehicleMatch::Contested
        };
        for range in narrowed.as_deref().unwrap_or(group) {
            if range.first == range.last {
                results[range.record] = make_match(range.first);
            }
        }
    }
    results
}

/// Removes the candidates that would require vehicles to overtake each other. Returns `None` if the records need more
/// vehicles than there are, or if their own order is unknown.
fn narrow_by_order(group: &[Candidates], duplicate_window_ms: u64) -> Option<Vec<Candidates>> {
    if group
        .windows(2)
        .any(|pair| pair[0].observation.has_unknown_order(&pair[1].observation))
    {
        return None;
    }
    // 0 if a record may duplicate the previous record, and 1 if it must belong to a later vehicle.
    let min_vehicle_gap = |later: usize| {
        usize::from(
            !group[later]
                .observation
                .may_repeat(&group[later - 1].observation, duplicate_window_ms),
        )
    };
    let mut narrowed = group.to_vec();
    for later in 1..group.len() {
        let earliest = narrowed[later - 1].first + min_vehicle_gap(later);
        narrowed[later].first = narrowed[later].first.max(earliest);
    }
    for later in (1..group.len()).rev() {
        let latest = narrowed[later].last.checked_sub(min_vehicle_gap(later))?;
        narrowed[later - 1].last = narrowed[later - 1].last.min(latest);
    }
    narrowed
        .iter()
        .all(|range| range.first <= range.last)
        .then_some(narrowed)
}

#[cfg(test)]
mod tests {
    use super::VehicleMatch::{Certain, Contested, Unknown};
    use super::*;

    pub(super) fn observation(second: u64) -> Observation {
        let at = Timestamp(second * 1000);
        Observation {
            at,
            during: Interval::instant(at),
            payload_kg: None,
        }
    }

    pub(super) fn sighting(second: u64, visit: u64) -> Sighting<'static> {
        Sighting {
            during: observation(second).during,
            at: Timestamp(second * 1000),
            visit: InspectionNo(visit),
            record: None,
        }
    }

    fn match_records(trucks_s: &[u64], records_s: &[u64]) -> Vec<VehicleMatch> {
        let (window_ms, duplicate_window_ms) = (30_000, 20_000);
        let trucks = group_into_vehicles(trucks_s.iter().map(|at| sighting(*at, *at)).collect(), window_ms);
        let records = Vec::from_iter(records_s.iter().copied().map(observation));
        match_by_time(
            &records,
            &trucks,
            Tolerance {
                window_ms,
                duplicate_window_ms,
            },
        )
    }

    #[test]
    fn records_and_duplicates_match_the_only_truck_in_their_window() {
        assert_eq!(
            match_records(&[100, 200], &[95, 103, 150, 230]),
            [Certain(0), Certain(0), Unknown, Certain(1)]
        );
    }

    #[test]
    fn close_trucks_match_by_order_unless_records_may_be_lost_or_duplicated() {
        assert_eq!(match_records(&[100, 125], &[101, 126]), [Certain(0), Certain(1)]);
        assert_eq!(match_records(&[100, 125], &[101]), [Unknown]);
        assert_eq!(match_records(&[100, 115], &[101, 116]), [Unknown, Unknown]);
    }

    #[test]
    fn extra_record_makes_only_the_nearby_match_contested() {
        assert_eq!(
            match_records(&[100, 200], &[75, 101, 201]),
            [Contested(0), Contested(0), Certain(1)]
        );
    }

    #[test]
    fn sightings_merge_across_devices_but_not_across_trips() {
        let scanner = "x-ray".parse().unwrap();
        let in_image = |visit| Sighting {
            record: Some((&scanner, Digest([1; 32]))),
            ..sighting(110, visit)
        };
        let all = vec![
            sighting(400, 1),
            in_image(2),
            sighting(100, 1),
            sighting(102, 2),
            in_image(1),
        ];
        assert_eq!(
            Vec::from_iter(group_into_vehicles(all, 30_000).iter().map(|vehicle| vehicle.0.len())),
            [4, 1]
        );
    }
}
