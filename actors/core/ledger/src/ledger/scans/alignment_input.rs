//! Plans a lane's next alignment: selects the records around a change, and compares the result with the logged one.
//!
//! This reads heartbeats, so only the lane actor may use it, and no decision of the ledger.

use std::collections::BTreeMap;
use std::sync::Arc;

use portcullis_domain::alignment::{
    LaneAlignment, LaneDevice, LaneInput, LaneRecord, Ownership, QUEUE_WAIT_MS, Read, STALL_MS, align, usual_delay_ms,
};
use portcullis_domain::command::ActorBody;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, Digest, LaneId, Timestamp};
use portcullis_domain::scan::{PassTiming, is_container_number, is_joined_placeholder};

use super::alignment::{AlignedLane, TrackedRecord};
use super::joining::GATEWAY_WAIT_MS;
use super::traffic::{LaneTraffic, entries_around};
use super::{Scanner, ScannerState};
use crate::ledger::Ledger;

/// A change can affect the results from this long before it. An alignment also reads as long again before those.
const REACH_MS: u64 = 2 * QUEUE_WAIT_MS;
/// An alignment reads at least and at most this many earlier records. Delays and offsets are learned from them.
const EARLIER_RECORDS: std::ops::RangeInclusive<usize> = 120..=400;
/// The work bound: a backlog is aligned in parts with this many further records.
const LATER_RECORDS_MAX: usize = 400;

/// The part of a lane's records that one alignment reads.
struct Window<'a> {
    records: Vec<(u64, &'a TrackedRecord)>,
    starts_at: Timestamp,
    /// The stated time of the first record that is left out at the end.
    ends_at: Option<Timestamp>,
}

impl AlignedLane {
    fn window_from(&self, from: Timestamp) -> Window<'_> {
        let context_from = Timestamp(from.0.saturating_sub(2 * REACH_MS));
        let (mut records, mut earlier) = (Vec::new(), 0);
        for (key, record) in self.records.iter().rev() {
            earlier += usize::from(record.received_at < from);
            if record.received_at < context_from && earlier > *EARLIER_RECORDS.start() {
                break;
            }
            records.push((*key, record));
        }
        let first_received = records.last().filter(|_| records.len() < self.records.len());
        let mut starts_at = first_received.map_or(Timestamp::ZERO, |(_, record)| record.received_at);
        records.sort_by_key(|(key, record)| (record.at, *key));
        let middle = records.partition_point(|(_, record)| record.at < from);
        let ends_at = records.get(middle + LATER_RECORDS_MAX).map(|(_, record)| record.at);
        records.truncate(middle + LATER_RECORDS_MAX);
        let surplus = middle.saturating_sub(*EARLIER_RECORDS.end());
        starts_at = records
            .drain(..surplus)
            .map(|(_, record)| record.at)
            .fold(starts_at, Timestamp::max);
        records.sort_by_key(|(key, record)| (record.received_at, *key));
        Window {
            records,
            starts_at,
            ends_at,
        }
    }
}

impl Ledger {
    /// Returns the alignment that a lane should propose at `now`, or `None` if the logged one still holds.
    pub fn alignment_due(&self, lane: LaneId, now: Timestamp) -> Option<ActorBody> {
        let traffic = self.scans.traffic.lanes.get(&lane)?;
        let aligned = &traffic.aligned;
        let from = aligned.changed_from.or(aligned.open_from)?;
        let window = aligned.window_from(from);
        let result = align(&self.lane_input((lane, traffic), &window, now));

        // Results near the ends of the window lack their context. The next part repeats those at the end.
        let valid_from = Timestamp(from.0.saturating_sub(REACH_MS));
        let valid_until = window.ends_at.map(|end| match end.millis_since(from) > 2 * REACH_MS {
            true => Timestamp(end.0 - REACH_MS),
            false => end.max(from.plus_millis(1)),
        });
        let stalled_from = Timestamp(valid_from.0.saturating_sub(STALL_MS)).max(window.starts_at.plus_millis(REACH_MS));
        let mut changes = Vec::new();
        for ((_, record), ownership) in window.records.iter().zip(result.ownerships) {
            let ownership = match record.stated().until >= valid_from {
                _ if valid_until.is_some_and(|until| record.at >= until) => continue,
                true => ownership,
                // An older concern can belong to a truck that passed at its delivery, or has stood on the lane since.
                false if record.received_at >= valid_from.min(stalled_from) => {
                    with_further_owners(&record.ownership, ownership)
                }
                false => continue,
            };
            changes.extend((ownership != record.ownership).then_some((record.id, ownership)));
        }
        let still_open = aligned.open_from.filter(|open| *open < valid_from);
        let unread_from = valid_until.filter(|_| aligned.changed_from.is_some());
        let open = [
            still_open,
            result.open_from.map(|open| open.max(valid_from)),
            valid_until,
        ];
        let open_from = open.into_iter().flatten().min();
        let has_moved_on = open_from.is_none_or(|open| open.millis_since(from) > REACH_MS || Some(open) == valid_until);
        let is_due = aligned.changed_from.is_some() || !changes.is_empty() || has_moved_on;
        is_due.then(|| {
            ActorBody::Align(Arc::new(LaneAlignment {
                revision: aligned.revision,
                changes,
                open_from,
                unread_from,
            }))
        })
    }

    /// Whether a lane has a record that no alignment has covered yet.
    pub fn has_unaligned_record(&self, lane: LaneId) -> bool {
        let traffic = self.scans.traffic.lanes.get(&lane);
        traffic.is_some_and(|traffic| traffic.aligned.changed_from.is_some())
    }

    /// Returns how long a scanner usually keeps a record before it writes it.
    pub(super) fn usual_delay_ms(&self, lane: LaneId, scanner: &DeviceId) -> u64 {
        let traffic = self.scans.traffic.lanes.get(&lane).into_iter();
        let recent = traffic.flat_map(|traffic| traffic.aligned.records.values().rev().take(*EARLIER_RECORDS.end()));
        let own = recent.filter(|record| record.scanner.as_ref() == Some(scanner));
        let mut arrivals = Vec::from_iter(own.map(|record| (record.stated().until, record.received_at)));
        arrivals.sort_by_key(|arrival| arrival.1);
        usual_delay_ms(&arrivals)
    }

    fn lane_input(&self, (lane, traffic): (LaneId, &LaneTraffic), window: &Window<'_>, now: Timestamp) -> LaneInput {
        // `None` stands for the live devices.
        let installed = self.scanners_of(lane).map(|scanner| Some(&scanner.spec.id));
        let mut names =
            Vec::from_iter(installed.chain(window.records.iter().map(|(_, record)| record.scanner.as_ref())));
        names.sort_unstable();
        names.dedup();
        let devices = names.iter().map(|name| {
            let scanner = name.and_then(|id| self.scanner(id));
            let delivered_until = scanner.map_or(now, |scanner| self.lane_time_delivered(scanner, now));
            LaneDevice {
                window_ms: scanner.map_or(0, |scanner| scanner.timing().window_ms),
                sees_trucks: scanner.is_some_and(|scanner| {
                    scanner.provides(&Modality::Radiography) || scanner.provides(&Modality::Ocr)
                }),
                delivered_until: window.ends_at.map_or(delivered_until, |end| end.min(delivered_until)),
            }
        });
        let first_at = window.records.iter().map(|(_, record)| record.at).min().unwrap_or(now);
        let last_at = window.records.iter().map(|(_, record)| record.at).max().unwrap_or(now);
        let plates = entries_around(&traffic.same_plate, first_at, last_at.millis_since(first_at));
        let plates = BTreeMap::from_iter(plates.map(|((_, id), earlier)| (*id, earlier)));
        let records = window.records.iter().map(|(_, record)| {
            let unnumbered = traffic.unnumbered.get(&(record.at, record.id));
            LaneRecord {
                id: record.id,
                device: names.partition_point(|name| *name < record.scanner.as_ref()),
                stated: record.stated(),
                received_at: record.received_at,
                // A node opens the visit of a record without a number when it arrives.
                sequence: unnumbered.map_or(0, |unnumbered| unnumbered.source.0),
                reads: self.reads_of(traffic, record),
                same_plate: plates
                    .get(&record.id)
                    .map_or_else(Vec::<Digest>::new, |earlier| earlier.to_vec()),
                content: record.content,
                credited: record.ownership.credited.clone(),
            }
        });
        LaneInput {
            devices: devices.collect(),
            records: records.collect(),
            starts_at: window.starts_at,
        }
    }

    /// Returns the lane time before which a scanner's gateway has nothing left, and its lane has interpreted it all.
    fn lane_time_delivered(&self, scanner: &Scanner, now: Timestamp) -> Timestamp {
        let timing = scanner.timing();
        // Waiting for a gateway that has long been down, or for an optional device, would delay every truck.
        let is_awaited =
            self.scanner_state(scanner, now) != ScannerState::GatewaySilent && self.is_device_due(&scanner.spec.id);
        let delivered = match scanner.delivered_until() {
            Some(until) if is_awaited => until.max(Timestamp(now.0.saturating_sub(STALL_MS))),
            Some(until) => until.max(Timestamp(now.0.saturating_sub(GATEWAY_WAIT_MS))),
            None => timing.lane_time(now).min(now),
        };
        let queued = self.scans.traffic.inbox.records();
        let queued = queued.filter(|scan| scan.origin.scanner() == Some(&scanner.spec.id));
        let captured = queued.map(|scan| {
            timing
                .lane_time(scan.captured_at)
                .0
                .saturating_sub(PassTiming::default().window_ms)
        });
        captured.map(Timestamp).fold(delivered, Timestamp::min)
    }

    /// Returns the containers that a record names now. An officer may have moved it.
    fn reads_of(&self, traffic: &LaneTraffic, record: &TrackedRecord) -> Vec<Read> {
        let slots = self.scans.slots_of(record.id);
        let named = slots.filter(|(number, slot)| !is_joined_placeholder(number) && !slot.equipment.is_placeholder());
        let reads = named.filter_map(|(_, slot)| {
            let opened_for_record = || traffic.misread.get(&(record.at, record.id)) == Some(&slot.inspection);
            let case = self.cases.get(slot.inspection);
            let is_misread = case.map_or_else(opened_for_record, |case| case.is_unidentified());
            let visit = (slot.inspection, slot.equipment.clone());
            (!is_misread || is_container_number(&slot.equipment)).then_some(Read { visit, is_misread })
        });
        match &record.live_visit {
            Some(visit) => vec![Read {
                visit: visit.clone(),
                is_misread: false,
            }],
            None => reads.collect(),
        }
    }
}

fn with_further_owners(logged: &Ownership, new: Ownership) -> Ownership {
    let mut ownership = logged.clone();
    ownership.owners.extend(new.owners);
    ownership.owners.sort_unstable();
    ownership.owners.dedup();
    ownership
}
