//! Finds the vehicles that a record may belong to although they passed outside its time window.
//!
//! Vehicles do not overtake on a lane, so each record without a vehicle means that one may still be on its way to the
//! next device, and that later records may belong to later vehicles than their times suggest. A vehicle without a
//! record suggests the opposite.

use super::{Observation, QUEUE_WAIT_MS, Tolerance, Vehicle};

/// How many vehicles fit between two devices of a lane.
pub(crate) const QUEUE_LENGTH_MAX: usize = 4;

/// The place of a record in the sequence of vehicles.
#[derive(Debug, Clone, Copy)]
struct Place {
    /// The record's vehicle if `is_paired`, and otherwise the next vehicle.
    vehicle: usize,
    is_paired: bool,
    /// The number of vehicles without a record since the previous record.
    skipped: usize,
}

/// Pairs each record with the first vehicle in its window that has none yet.
fn pair_in_order(records: &[Observation], vehicles: &[&Vehicle<'_>], window_ms: u64) -> Vec<Place> {
    let mut next = 0;
    let place = |record: &Observation| {
        let is_near = |vehicle: &&Vehicle<'_>| vehicle.is_near(record.during, window_ms);
        let passed = vehicles[next..]
            .iter()
            .take_while(|item| !is_near(item) && item.first_seen() < record.at);
        let skipped = passed.count();
        let vehicle = next + skipped;
        let is_paired = vehicles.get(vehicle).is_some_and(is_near);
        next = vehicle + usize::from(is_paired);
        Place {
            vehicle,
            is_paired,
            skipped,
        }
    };
    records.iter().map(place).collect()
}

/// Returns the vehicle of `records[index]` if no record is a repeat, and any surplus is of vehicles still on their way.
pub(crate) fn owner_without_repeats(
    records: &[Observation],
    index: usize,
    vehicles: &[&Vehicle<'_>],
    window_ms: u64,
) -> Option<usize> {
    let own = pair_in_order(records, vehicles, window_ms)[index];
    own.is_paired.then_some(own.vehicle)
}

/// Returns the indices of the vehicles that `records[index]` may belong to if a vehicle was delayed, a record was lost
/// or a clock is wrong. `records` are those of one device, and both lists are in order of time.
pub(crate) fn displaced_owners(
    records: &[Observation],
    index: usize,
    vehicles: &[&Vehicle<'_>],
    tolerance: Tolerance,
) -> Vec<usize> {
    let places = pair_in_order(records, vehicles, tolerance.window_ms);
    let is_repeat = |at: usize| {
        at > 0 && places[at - 1].is_paired && records[at].may_repeat(&records[at - 1], tolerance.duplicate_window_ms)
    };
    // Vehicles that the device has seen and the others have not yet, and the reverse.
    let (mut queued, mut unrecorded) = (0_usize, 0_usize);
    for (at, place) in places[..=index]
        .iter()
        .enumerate()
        .skip(index.saturating_sub(QUEUE_LENGTH_MAX))
    {
        queued = queued.saturating_sub(place.skipped);
        unrecorded += if index - at < 2 { place.skipped } else { 0 };
        queued += usize::from(!place.is_paired && (at == index || !is_repeat(at)));
    }
    let own = places[index];
    let following = own.vehicle + usize::from(own.is_paired);
    let record_of = |vehicle: usize| {
        places
            .iter()
            .position(|place| place.is_paired && place.vehicle == vehicle)
    };
    let later = following
        ..vehicles
            .len()
            .min(following + queued.max(usize::from(record_of(following).is_none())));
    let earlier = own.vehicle.saturating_sub(unrecorded.min(QUEUE_LENGTH_MAX))..own.vehicle;
    let fits_nobody = !own.is_paired && !is_repeat(index);
    let is_in_reach = |vehicle: &usize| fits_nobody || vehicles[*vehicle].is_near(records[index].during, QUEUE_WAIT_MS);
    // A record that fits nobody may also have a wrong time, and then its vehicle lacks one.
    let nearby = own.vehicle.saturating_sub(QUEUE_LENGTH_MAX)..vehicles.len().min(following + QUEUE_LENGTH_MAX);
    let mut unmatched: Vec<usize> = Vec::new();
    for vehicle in nearby.rev().filter(|_| !own.is_paired) {
        // The pairing prefers the earlier vehicle, whose record may really be that of a later one.
        let fits_later = |record: usize| {
            unmatched
                .iter()
                .any(|later| vehicles[*later].is_near(records[record].during, tolerance.window_ms))
        };
        if record_of(vehicle).is_none_or(fits_later) {
            unmatched.push(vehicle);
        }
    }
    let mut owners = Vec::from_iter(earlier.chain(later).chain(unmatched).filter(is_in_reach));
    owners.sort_unstable();
    owners.dedup();
    owners
}

#[cfg(test)]
mod tests {
    use super::super::tests::{observation, sighting};
    use super::*;

    /// Returns the times of the trucks that the record at `alarm_s` may belong to, besides those in its window.
    fn owners(trucks_s: &[u64], records_s: &[u64], alarm_s: u64) -> Vec<u64> {
        let trucks = Vec::from_iter(trucks_s.iter().map(|at| Vehicle(vec![sighting(*at, *at)])));
        let records = Vec::from_iter(records_s.iter().copied().map(observation));
        let index = records_s.iter().position(|at| *at == alarm_s).unwrap();
        let tolerance = Tolerance {
            window_ms: 30_000,
            duplicate_window_ms: 20_000,
        };
        let owners = displaced_owners(&records, index, &Vec::from_iter(&trucks), tolerance);
        owners.into_iter().map(|owner| trucks_s[owner]).collect()
    }

    #[test]
    fn complete_traffic_displaces_nothing() {
        assert_eq!(owners(&[100, 160, 220], &[95, 155, 215], 155), [0; 0]);
        assert_eq!(owners(&[100, 160, 220], &[95, 102, 155, 215], 155), [0; 0]);
    }

    #[test]
    fn record_that_fits_nobody_may_be_of_the_next_truck() {
        assert_eq!(owners(&[100, 1100, 1200], &[95, 200, 1195], 200), [1100]);
    }

    #[test]
    fn record_with_a_wrong_time_may_be_of_any_truck_that_can_lack_one() {
        assert_eq!(owners(&[600, 655, 685, 800], &[40, 595, 680, 795], 40), [600, 655, 685]);
    }

    #[test]
    fn queue_shifts_later_records() {
        assert_eq!(owners(&[150, 200, 250], &[100, 150, 200], 150), [200]);
    }

    #[test]
    fn neighbours_without_a_record_are_possible_owners() {
        assert_eq!(owners(&[40, 100, 160, 220], &[105, 215], 105), [40, 160]);
    }
}
