//! Each lane's scans, waits and missed deadlines since process start.

use std::collections::BTreeMap;

use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_ledger::Ledger;

use super::labels::{Labels, SiteLabels, summed};
use super::metric::{HistogramData, MetricFamily, MetricKind};

/// From one minute to one day.
const WAIT_BOUNDS_SECS: &[f64] = &[
    60.0, 120.0, 300.0, 600.0, 1_200.0, 1_800.0, 3_600.0, 7_200.0, 14_400.0, 43_200.0, 86_400.0,
];

/// What has been counted for one container.
#[derive(Debug, Clone, Default)]
pub(super) struct LaneVisit {
    /// The deadline for the end of its pass, or else the end of the service standard.
    pub(super) deadline: Option<Timestamp>,
    is_wait_counted: bool,
    /// The lanes that have counted its scan. A lane's sensors report one after the other.
    scanned_on: Vec<LaneId>,
    latest_scan: Option<(Timestamp, LaneId)>,
}

impl LaneVisit {
    /// Lets the next scan count, even on the same lane.
    pub(super) fn expect_rescan(&mut self) {
        self.scanned_on.clear();
    }
}

#[derive(Debug, Default)]
pub(super) struct LaneCounters {
    scans: BTreeMap<LaneId, u64>,
    missed_deadlines: BTreeMap<LaneId, u64>,
    waits: BTreeMap<LaneId, HistogramData>,
}

impl LaneCounters {
    /// Counts the wait until a container's first call-up or advice.
    pub(super) fn record_wait(&mut self, visit: &mut LaneVisit, lane: LaneId, seconds: f64) {
        if !std::mem::replace(&mut visit.is_wait_counted, true) {
            self.waits.entry(lane).or_insert_with(no_waits).add(seconds, None);
        }
    }

    pub(super) fn record_scan(&mut self, visit: &mut LaneVisit, lane: LaneId, at: Timestamp) {
        if !visit.scanned_on.contains(&lane) {
            visit.scanned_on.push(lane);
            visit.latest_scan = visit.latest_scan.max(Some((at, lane)));
            *self.scans.entry(lane).or_default() += 1;
        }
    }

    /// Counts a missed deadline for the lane of the last scan. Only the conclusion shows which scan that is.
    pub(super) fn record_conclusion(&mut self, visit: &mut LaneVisit) {
        if let (Some(deadline), Some((at, lane))) = (visit.deadline.take(), visit.latest_scan) {
            *self.missed_deadlines.entry(lane).or_default() += u64::from(at > deadline);
        }
    }

    /// Returns the series of every defined lane. They start at 0, or Prometheus would miss the first increase.
    pub(super) fn metrics(&self, ledger: &Ledger, labels: &SiteLabels<'_>) -> [MetricFamily; 3] {
        let lanes = || ledger.lanes().map(|(id, _)| id);
        let by_lane = |counts: &BTreeMap<LaneId, u64>| {
            summed(lanes().map(|id| (labels.lane(id), counts.get(&id).copied().unwrap_or(0))))
        };
        let mut waits: BTreeMap<Labels, HistogramData> = BTreeMap::new();
        for id in lanes() {
            let sum = waits.entry(labels.lane(id)).or_insert_with(no_waits);
            if let Some(histogram) = self.waits.get(&id) {
                sum.merge(histogram);
            }
        }
        let mut wait_metric = MetricFamily::new(
            "portcullis_lane_wait_seconds",
            MetricKind::Histogram,
            "Time from a container being ready until its first call-up or advice to a lane, on the port's clock.",
        );
        for (labels, histogram) in waits {
            wait_metric = wait_metric.with_histogram(labels, histogram);
        }
        [
            MetricFamily::counter("portcullis_lane_scans", "Passes through the lane that gave a reading.")
                .with_points(by_lane(&self.scans)),
            MetricFamily::counter(
                "portcullis_lane_deadlines_missed",
                "Concluded containers that the lane scanned after their deadline or, without one, the service standard.",
            )
            .with_points(by_lane(&self.missed_deadlines)),
            wait_metric.with_unit("seconds"),
        ]
    }
}

fn no_waits() -> HistogramData {
    HistogramData::with_bounds(WAIT_BOUNDS_SECS)
}
