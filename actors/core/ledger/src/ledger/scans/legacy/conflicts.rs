//! Stops the containers of a vehicle on which the lane's devices read different valid numbers. One of them may never
//! have passed, and another may lack its evidence.

use std::collections::BTreeMap;

use portcullis_domain::codec::to_bytes;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, LaneId, Timestamp};
use portcullis_domain::scan::{PassTiming, Scan};

use super::matching::{Interval, QUEUE_WAIT_MS, Sighting};
use crate::ledger::Ledger;
use crate::ledger::scans::notices::{build_notice, conflict_findings};

/// The number of vehicles on each side whose conflicts a record can change.
const NEIGHBOURS: usize = 8;

impl Ledger {
    /// Gives a notice to the containers near lane time `at` whose numbers conflict, and withdraws those of the others.
    /// `scan` is the record that changed.
    pub(in crate::ledger::scans) fn reassess_conflicts(&mut self, lane: LaneId, at: Timestamp, scan: &Scan) {
        let Some(traffic) = self
            .scans
            .traffic
            .lanes
            .get(&lane)
            .filter(|_| self.has_several_sources(lane) && !self.is_trial_lane(lane))
            .cloned()
        else {
            return;
        };
        let notice_id = |sighting: &Sighting<'_>| Digest::of(&to_bytes(&(lane, sighting.at)));
        let view = self.wide_view(&traffic, at, None, self.widest_window_ms(lane));
        // Only the changed vehicle, its neighbours and earlier conflicts are affected. A partial view may lack records of
        // distant vehicles.
        let changed = view.vehicles.iter().position(|vehicle| vehicle.has_record(scan.id));
        let changed = changed.unwrap_or_else(|| view.vehicles.partition_point(|vehicle| vehicle.first_seen() < at));
        let is_stopped = |item: &Sighting<'_>| {
            let mut scans = self.cases.get(item.visit).into_iter().flat_map(|case| &case.scans);
            scans.any(|item| item.scan.has_finding(FindingCode::NumberConflict))
        };
        let inner = NEIGHBOURS..view.vehicles.len().saturating_sub(NEIGHBOURS);
        let affected = Vec::from_iter(view.vehicles.into_iter().enumerate().filter(|(index, vehicle)| {
            index.abs_diff(changed) <= NEIGHBOURS
                || ((!view.is_partial || inner.contains(index)) && vehicle.0.iter().any(is_stopped))
        }));
        let neighbours = affected.into_iter().map(|(_, vehicle)| vehicle);
        for vehicle in
            neighbours.filter(|vehicle| vehicle.is_near(Interval::instant(at), PassTiming::MAX_MS - QUEUE_WAIT_MS))
        {
            let conflicting = match self.has_conflict(&traffic, &vehicle) {
                true => self.containers_on(&traffic, &vehicle),
                false => BTreeMap::new(),
            };

            let mut stopped = Vec::new();
            for sighting in &vehicle.0 {
                let Some(case) = self.cases.get(sighting.visit) else {
                    continue;
                };
                let has_any_notice = case.scans.iter().any(|item| item.scan.is_notice());
                let (no, has_notice) = (case.no, |item: &Sighting<'_>| {
                    has_any_notice && case.scan(notice_id(item)).is_some()
                });
                if !conflicting.contains_key(&no) {
                    // The conflict has kept the vehicle's other records from being joined, and they may object.
                    if has_notice(sighting)
                        && !self.has_record_in_inbox(no)
                        && !self.legacy_has_pending_join(lane, sighting.at, no)
                    {
                        self.queue_withdrawal(no, notice_id(sighting));
                    }
                } else if !stopped.contains(&no) && !vehicle.0.iter().any(has_notice) {
                    stopped.push(no);
                    let findings = conflict_findings(lane, conflicting.values());
                    self.queue_notice(no, build_notice(scan, notice_id(sighting), findings));
                }
            }
        }
    }
}
