//! The time from which a scan shows a visit's present load (from cluster version 8). It is the stated time of the
//! discharge, or that of a later change of seal, mass or bill.

use crate::base::detail::{Detail, Value};
use crate::base::finding::Finding;
use crate::base::id::Timestamp;
use crate::freight::routing::ArrivalMode;
use crate::screening::fusion::MAX_DEVICE_CLOCK_SKEW_MS;
use crate::screening::inspection::Inspection;
use crate::screening::scans::RecordedScan;

/// Marks the detail of a finding as a change of the load. `moved_at` is the stated time of the move that showed it.
pub fn as_load_change(change: Detail, moved_at: Option<Timestamp>) -> Detail {
    detail!("load-may-differ", change, at_ms = moved_at.map(|at| at.0))
}

impl Inspection {
    /// Outdates the scans before the changes in `findings`, which were received at `now`.
    pub(crate) fn record_load_changes(&mut self, findings: &[Finding], now: Timestamp) {
        let details = findings.iter().filter_map(|finding| finding.facts.as_ref());
        for change in details.filter(|facts| facts.id() == "load-may-differ") {
            let stated_at = change.get("at_ms").and_then(Value::as_number).map(Timestamp);
            let latest = stated_at.map_or(now, |at| at.plus_millis(MAX_DEVICE_CLOCK_SKEW_MS).min(now));
            self.outdate_scans_before(latest);
        }
    }

    /// Records the time that a report states for the latest arrival. No scan can precede a discharge.
    pub(crate) fn record_stated_arrival(&mut self, at: Timestamp) {
        self.visit.lane_work.stated_arrival = Some(at);
        if self
            .visit
            .arrival
            .is_some_and(|arrival| arrival.mode == ArrivalMode::Discharge)
        {
            self.outdate_scans_before(Timestamp(at.0.saturating_sub(MAX_DEVICE_CLOCK_SKEW_MS)));
        }
    }

    fn outdate_scans_before(&mut self, at: Timestamp) {
        self.visit.lane_work.load_since = self.visit.lane_work.load_since.max(Some(at));
    }

    /// Returns whether a scan may show an earlier load.
    pub(crate) fn precedes_load(&self, recorded: &RecordedScan) -> bool {
        self.is_before_load(recorded.scan.captured_at.min(recorded.at))
    }

    fn is_before_load(&self, at: Timestamp) -> bool {
        self.visit.lane_work.load_since.is_some_and(|since| at < since)
    }

    /// Returns whether the conclusion, or the rescan after it, measured an earlier load, and no examination has followed.
    pub fn was_decided_on_earlier_load(&self) -> bool {
        let completed = self.visit.lane_work.completion.as_ref().map(|item| &item.evidence);
        let used = completed.or(self.conclusion.as_ref().map(|item| &item.evidence));
        let used = used.into_iter().flatten();
        let mut measured = used
            .filter_map(|position| self.evidence.get(*position as usize))
            .filter(|item| item.evidence.modality.is_measured());
        let mut examinations = self.targeting.examinations.iter();
        measured.any(|item| match self.scans.iter().find(|scan| scan.pass == item.pass) {
            Some(scan) => self.precedes_load(scan),
            None => self.is_before_load(item.at),
        }) && examinations.all(|record| record.correction.is_some() || self.is_before_load(record.at))
    }
}
