//! Estimates when records were made, and learns each device's usual delay and offset from its recent records.

use super::{LaneInput, QUEUE_WAIT_MS};
use crate::base::id::Timestamp;
use crate::sensing::scan::TimeSpan;

/// Records of one device that arrive at most this far apart are one delivery.
const DELIVERY_GAP_MS: u64 = 2_000;
/// A record normally reaches the cluster within this time of being written.
const TRANSIT_MS: u64 = 10_000;
/// A longer lag is a backlog, because the gateway corrects a clock that is so slow.
const SLOW_CLOCK_MAX_MS: u64 = 3 * 60 * 1000;
const DELAY_MAX_MS: u64 = 30 * 60 * 1000;
/// The usual delay is the median of this many deliveries, so one backlog does not change it.
const DELAY_SAMPLES: usize = 7;
const OFFSET_SAMPLES_MIN: usize = 3;
const OFFSET_SAMPLES_MAX: usize = 20;

/// The lane times between which a truck was at a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Interval {
    /// The start.
    pub from: Timestamp,
    /// The end.
    pub until: Timestamp,
}

impl Interval {
    /// Returns the interval that `span` covers around `at`.
    pub fn around(at: Timestamp, span: TimeSpan) -> Self {
        Self {
            from: Timestamp(at.0.saturating_sub(span.before_ms.into())),
            until: at.plus_millis(span.after_ms.into()),
        }
    }

    /// Returns an interval of no length.
    pub fn instant(at: Timestamp) -> Self {
        Self { from: at, until: at }
    }

    /// Returns the time between two intervals, or 0 if they overlap.
    pub fn gap_ms(self, other: Self) -> u64 {
        self.from
            .millis_since(other.until)
            .max(other.from.millis_since(self.until))
    }

    pub(super) fn length_ms(self) -> u64 {
        self.until.millis_since(self.from)
    }

    /// Returns the shortest interval that contains both.
    pub(super) fn hull(self, other: Self) -> Self {
        Self {
            from: self.from.min(other.from),
            until: self.until.max(other.until),
        }
    }

    pub(super) fn shifted(self, by_ms: i64) -> Self {
        Self {
            from: Timestamp(self.from.0.saturating_add_signed(by_ms)),
            until: Timestamp(self.until.0.saturating_add_signed(by_ms)),
        }
    }
}

/// When a record ended by its device's clock, and when it arrived.
pub(crate) type Arrival = (Timestamp, Timestamp);

fn lag_ms(arrival: &Arrival) -> u64 {
    arrival.1.millis_since(arrival.0)
}

fn deliveries(arrivals: &[Arrival]) -> impl DoubleEndedIterator<Item = &[Arrival]> {
    arrivals.chunk_by(|one, next| one.1.0.abs_diff(next.1.0) <= DELIVERY_GAP_MS)
}

/// Returns the indices and arrivals of one device's records.
fn arrivals_of(input: &LaneInput, device: usize) -> (Vec<usize>, Vec<Arrival>) {
    let records = input.records.iter().enumerate();
    let own = records.filter(|(_, record)| record.device == device);
    own.map(|(index, record)| (index, (record.stated.until, record.received_at)))
        .unzip()
}

/// Returns how long a device usually keeps a record, such as the period of its exports. `arrivals` are in the order of
/// delivery.
pub fn usual_delay_ms(arrivals: &[Arrival]) -> u64 {
    let recent = deliveries(arrivals).rev().take(DELAY_SAMPLES);
    let mut delays_ms = Vec::from_iter(recent.filter_map(|delivery| delivery.iter().map(lag_ms).max()));
    delays_ms.sort_unstable();
    match delays_ms[..] {
        [] => 0,
        // A single delivery may be the backlog of a new gateway.
        [only] => only.min(TRANSIT_MS),
        _ => delays_ms[(delays_ms.len() - 1) / 2].min(DELAY_MAX_MS),
    }
}

/// Returns when each record may have been made. A slow clock looks like a delay, but it cannot be slower than the least
/// lag within one delivery.
pub(super) fn true_spans(input: &LaneInput) -> Vec<Interval> {
    let mut spans = Vec::from_iter(input.records.iter().map(|record| record.stated));
    for device in 0..input.devices.len() {
        let (indices, arrivals) = arrivals_of(input, device);
        let swap_ms = 2 * input.devices[device].window_ms + TRANSIT_MS;
        let (mut indices, mut latest, mut previous) = (indices.into_iter(), Timestamp::ZERO, Timestamp::ZERO);
        for delivery in deliveries(&arrivals) {
            let least_ms = delivery.iter().map(lag_ms).min();
            let error_ms = least_ms.filter(|lag_ms| *lag_ms <= SLOW_CLOCK_MAX_MS).unwrap_or(0);
            for index in indices.by_ref().take(delivery.len()) {
                let (span, record) = (&mut spans[index], &input.records[index]);
                // A device delivers in order, so this record is late or has a wrong time.
                let is_misplaced = span.until.plus_millis(SLOW_CLOCK_MAX_MS) < latest && record.reads.is_empty();
                // A clock that is set back can swap two weighings that fit each other's trucks.
                let is_weighing = record.content.payload_kg.is_some();
                let set_back_ms = Some(previous.millis_since(span.until)).filter(|ms| is_weighing && *ms <= swap_ms);
                let slow_ms = error_ms.saturating_sub(TRANSIT_MS).max(set_back_ms.unwrap_or(0));
                span.until = match is_misplaced {
                    true => record.received_at,
                    false => record.received_at.min(span.until.plus_millis(slow_ms)),
                };
                (span.from, previous) = (span.from.min(span.until), record.stated.until);
            }
            latest = delivery
                .iter()
                .map(|arrival| arrival.0.min(arrival.1))
                .fold(latest, Timestamp::max);
        }
    }
    spans
}

/// Returns, for each device, the lane time up to which its records have arrived.
pub(super) fn horizons(input: &LaneInput) -> Vec<Timestamp> {
    let horizon = |(device, spec): (usize, &super::LaneDevice)| {
        let (_, arrivals) = arrivals_of(input, device);
        let usual = Timestamp(spec.delivered_until.0.saturating_sub(usual_delay_ms(&arrivals)));
        // A device delivers in order.
        let latest = arrivals.last().map(|arrival| arrival.0.min(spec.delivered_until));
        latest.map_or(usual, |latest| latest.max(usual))
    };
    input.devices.iter().enumerate().map(horizon).collect()
}

/// Returns the time from a truck's other records to this device's, or 0 if most records fit as they are. An offset
/// counts only if it explains four fifths of the recent records, and no other explains as many.
pub(super) fn learn_offset_ms(
    records: &[Interval],
    trucks: &[Interval],
    (window_ms, truck_horizon): (u64, Timestamp),
) -> i64 {
    let settled = records.iter().filter(|record| record.until <= truck_horizon);
    let recent = Vec::from_iter(settled.rev().take(OFFSET_SAMPLES_MAX));
    let support = |offset_ms: i64, reach_ms: u64| {
        let fits = |record: &Interval| {
            let shifted = record.shifted(-offset_ms);
            trucks.iter().any(|truck| truck.gap_ms(shifted) <= reach_ms)
        };
        recent.iter().filter(|record| fits(record)).count()
    };
    let needed = OFFSET_SAMPLES_MIN.max((recent.len() * 4).div_ceil(5));
    if recent.len() < needed || support(0, window_ms) >= needed {
        return 0;
    }
    let differences = recent.iter().flat_map(|record| {
        let near = trucks.iter().filter(|truck| truck.gap_ms(**record) <= QUEUE_WAIT_MS);
        near.filter_map(|truck| i64::try_from(i128::from(record.from.0) - i128::from(truck.from.0)).ok())
    });
    let mut offsets_ms = Vec::from_iter(differences.filter(|offset_ms| support(*offset_ms, window_ms / 2) >= needed));
    offsets_ms.sort_unstable();
    match offsets_ms[..] {
        [first, .., last] if first.abs_diff(last) <= 2 * window_ms => offsets_ms[offsets_ms.len() / 2],
        _ => 0,
    }
}
