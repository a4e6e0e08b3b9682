//! Matches a device's records to vehicles, by licence plate or else by capture time and order.
//!
//! The result depends only on the records and sightings, not on when they arrived. Any record may be lost, and a device
//! may report one vehicle twice, so a record is assigned to a vehicle only if no other assignment is possible.

use crate::base::id::{DeviceId, Digest, InspectionNo, Timestamp};

/// Two trucks are assumed not to pass one device within this time.
const HEADWAY_MIN_MS: u64 = 4_000;

/// An observation of a container on a lane, from a scanner record or a live pass.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sighting<'a> {
    pub(crate) at: Timestamp,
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
    at: Timestamp,
    first: usize,
    last: usize,
}

impl Sighting<'_> {
    fn scanner(&self) -> Option<&DeviceId> {
        self.record.map(|(scanner, _)| scanner)
    }
}

impl Vehicle<'_> {
    pub(crate) fn last_seen(&self) -> Timestamp {
        self.0.last().map_or(Timestamp::ZERO, |sighting| sighting.at)
    }

    fn is_near(&self, at: Timestamp, window_ms: u64) -> bool {
        self.0.iter().any(|sighting| sighting.at.0.abs_diff(at.0) <= window_ms)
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
            |vehicle: &Vehicle<'_>| vehicle.is_near(read.at, window_ms) && !vehicle.0.iter().any(is_same_camera);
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
    at: Timestamp,
    vehicles: &[Vehicle<'_>],
    has_plate: impl Fn(&Sighting<'_>) -> bool,
    window_ms: u64,
) -> Option<VehicleMatch> {
    let matching = Vec::from_iter((0..vehicles.len()).filter(|index| vehicles[*index].0.iter().any(&has_plate)));
    match matching[..] {
        [only] if vehicles[only].is_near(at, 2 * window_ms) => Some(VehicleMatch::Certain(only)),
        [_] => Some(VehicleMatch::Unknown),
        _ => None,
    }
}

/// Matches each record to a vehicle. `records` has the capture times of one device, in ascending order.
pub(crate) fn match_by_time(
    records: &[Timestamp],
    vehicles: &[Vehicle<'_>],
    tolerance: Tolerance,
) -> Vec<VehicleMatch> {
    let candidates = Vec::from_iter(records.iter().enumerate().filter_map(|(record, &at)| {
        let is_near = |vehicle: &Vehicle<'_>| vehicle.is_near(at, tolerance.window_ms);
        let first = vehicles.iter().position(is_near)?;
        // Production builds use the last argument of `mutant!`. The one before it is a bug for mutation tests.
        let last = mutant!(JoinTakesFirstCandidate, first, vehicles.iter().rposition(is_near)?);
        Some(Candidates {
            record,
            at,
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
/// vehicles than there are.
fn narrow_by_order(group: &[Candidates], duplicate_window_ms: u64) -> Option<Vec<Candidates>> {
    // 0 if a record may duplicate the previous record, and 1 if it must belong to a later vehicle.
    let min_vehicle_gap =
        |later: usize| usize::from(group[later].at.millis_since(group[later - 1].at) >= duplicate_window_ms);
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

    fn sighting(second: u64, visit: u64) -> Sighting<'static> {
        Sighting {
            at: Timestamp(second * 1000),
            visit: InspectionNo(visit),
            record: None,
        }
    }

    fn match_records(trucks_s: &[u64], records_s: &[u64]) -> Vec<VehicleMatch> {
        let (window_ms, duplicate_window_ms) = (30_000, 20_000);
        let trucks = group_into_vehicles(trucks_s.iter().map(|at| sighting(*at, *at)).collect(), window_ms);
        let records = Vec::from_iter(records_s.iter().map(|at| Timestamp(at * 1000)));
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
