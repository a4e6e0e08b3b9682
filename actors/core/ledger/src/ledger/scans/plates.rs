//! Links between the records of a lane that have the same licence plate, from cluster version 6.
//!
//! Plates are personal data, so the ledger stores only salted hashes (*commitments*) of them. The node that receives a
//! record compares its plates with those from [`Ledger::nearby_name_commitments`], and logs only which records match.
//!
//! *Lane time* is a record's capture time minus its scanner's configured offset, which makes the times of a lane's
//! devices comparable.

use portcullis_domain::id::Digest;
use portcullis_domain::scan::Scan;

use super::traffic::{ENTRIES_MAX, entries_around, insert_bounded};
use crate::ledger::Ledger;

/// The maximum number of records that a new record is compared with.
pub(super) const SAME_PLATE_MAX: usize = 32;
/// Records that were delivered together are compared if their stated times differ by at most this.
const TIME_ERROR_MAX_MS: u64 = 20 * 60 * 1000;

impl Ledger {
    /// Returns the records that the lane's other devices captured at about the same time as `scan`, nearest first. Each
    /// item is a record id with the commitments to its plates and staff names. Records of ended visits are omitted.
    /// In case a time is wrong, it includes a record that was captured when the other of the two was delivered.
    pub fn nearby_name_commitments(&self, scan: &Scan) -> Vec<(Digest, Vec<Digest>)> {
        let Some(lane) = self.lane_of_scan(scan) else {
            return Vec::new();
        };
        let lane_time = |scan: &Scan| self.timing_of(scan).lane_time(scan.captured_at);
        let (at, span_ms) = (lane_time(scan), self.join_span_ms(lane));
        let (reach_ms, window_ms) = (span_ms.max(TIME_ERROR_MAX_MS), self.widest_window_ms(lane));
        let visits = self.scans.traffic.lanes.get(&lane).into_iter().flat_map(|traffic| {
            let sighted = traffic.sightings_around(at, reach_ms).map(|((_, no), _)| *no);
            sighted.chain(entries_around(&traffic.unnumbered, at, span_ms).map(|(_, record)| record.source))
        });
        let recorded = visits
            .filter_map(|no| self.cases.get(no))
            .flat_map(|case| &case.scans)
            .map(|attached| (&*attached.scan, attached.at));
        let waiting = self.scans.traffic.inbox.records().map(|other| (other, self.now));
        let apart_ms = |other: &Scan| lane_time(other).0.abs_diff(at.0);
        let near = recorded.chain(waiting).filter(|(other, received_at)| {
            let delivery_gap_ms = || {
                received_at
                    .0
                    .abs_diff(at.0)
                    .min(self.now.0.abs_diff(lane_time(other).0))
            };
            !other.names.is_empty()
                && other.origin.lane() == Some(lane)
                && other.origin.scanner() != scan.origin.scanner()
                && (apart_ms(other) <= span_ms || (apart_ms(other) <= reach_ms && delivery_gap_ms() <= window_ms))
        });
        let mut near = Vec::from_iter(near.map(|(other, _)| other));
        near.sort_by_key(|other| (apart_ms(other), other.id));
        near.dedup_by_key(|other| other.id);
        near.into_iter()
            .take(SAME_PLATE_MAX)
            .map(|other| (other.id, other.names.clone()))
            .collect()
    }

    /// Stores the plate links of a newly received record, replacing those of its previous revision.
    pub(super) fn store_plate_links(&mut self, scan: &Scan, same_plate: &[Digest]) {
        let Some(lane) = scan.origin.lane() else { return };
        let key = (self.timing_of(scan).lane_time(scan.captured_at), scan.id);
        let links = &mut self.scans.traffic.lanes.entry(lane).or_default().same_plate;
        if same_plate.is_empty() {
            links.remove(&key);
        } else {
            insert_bounded(links, key, same_plate.to_vec(), ENTRIES_MAX);
        }
    }
}
