//! Handles weighbridge tickets that name only one of a trailer's two containers. Applies from cluster version 6.

use portcullis_domain::inspection::Inspection;
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_domain::scans::RecordedScan;

use crate::ledger::Ledger;

impl Ledger {
    /// If `scan` names only one container, returns the other container on the trailer, as shown by another record of
    /// the same drive-through.
    pub fn trailer_neighbour(&self, case: &Inspection, scan: &Scan) -> Option<&Inspection> {
        let lane = scan.origin.lane().filter(|_| scan.containers == 1)?;
        let (inbox, timing) = (&self.scans.traffic.inbox, self.timing_of(scan));
        let at = timing.lane_time(scan.captured_at);
        let recorded = case
            .scans
            .iter()
            .filter(|attached| case.flaw_of(attached).is_none())
            .map(|attached| &*attached.scan);
        let two_container_scan = recorded.chain(inbox.records_of(case.no)).find(|other| {
            let apart_ms = self.timing_of(other).lane_time(other.captured_at).0.abs_diff(at.0);
            other.id != scan.id
                && other.containers == 2
                && other.origin.lane() == Some(lane)
                && apart_ms <= 2 * timing.window_ms
        })?;
        let no = self
            .inspections_with_scan(two_container_scan.id)
            .chain(inbox.visits_of(two_container_scan.id))
            .find(|no| *no != case.no)?;
        self.inspection(no).map(AsRef::as_ref)
    }

    /// Whether `analysis` re-evaluates an overweight ticket only because the trailer turned out to carry a second
    /// container. If so, the new verdict replaces the earlier suspicion. A rewritten ticket or an amended declaration
    /// never clears the suspicion.
    pub(super) fn is_trailer_reanalysis(
        &self,
        case: &Inspection,
        existing: &RecordedScan,
        scan: &Scan,
        analysis: &Analysis,
    ) -> bool {
        case.may_be_trailer_excess(existing)
            && case.adjudications.is_empty()
            && *existing.scan == *scan
            && existing.manifest == Some(analysis.manifest)
            && existing.suspicion <= existing.verdict.tier
            && !analysis.evidence.is_empty()
    }
}
