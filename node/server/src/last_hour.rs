//! Lane throughput and queue wait times over the last hour of port time, derived from the decision log.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::finding::is_exercise;
use portcullis_domain::id::{EntryNo, InspectionNo, LaneId, Timestamp};
use portcullis_domain::inspection::Stage;
use tokio_util::sync::CancellationToken;

use crate::projection::{self, Projection};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
/// Far more than any port produces in an hour.
const MAX_WAIT_SAMPLES: usize = 20_000;
/// The delay before retrying the lookup of a log entry by time. At startup, the index for that lookup may not be open
/// yet.
const INDEX_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Lane statistics for the last hour. Clones share state.
#[derive(Debug, Clone, Default)]
pub struct LastHourStats(Arc<Mutex<LaneStats>>);

#[derive(Debug, Default)]
struct LaneStats {
    exercises: HashSet<InspectionNo>,
    queued: HashMap<InspectionNo, Timestamp>,
    assigned: HashMap<InspectionNo, LaneId>,
    /// Scan counts, keyed by the minute of completion and the lane.
    scanned: BTreeMap<(u64, LaneId), u32>,
    /// The containers that each lane's installed scanners have recorded, by the minute of capture.
    recorded: BTreeSet<(u64, LaneId, InspectionNo)>,
    /// Assignment time, lane and queue wait in milliseconds, for each assigned container.
    waits: VecDeque<(Timestamp, LaneId, u64)>,
}

impl Projection for LastHourStats {
    async fn apply(&mut self, _: EntryNo, leaf: &Leaf) {
        self.lock().record(leaf);
    }
}

impl LastHourStats {
    /// Consumes the log, starting one hour before `now`, until `stop` is cancelled.
    pub async fn follow_log(self, consensus: Consensus, now: Timestamp, stop: CancellationToken) {
        let window_start = Timestamp(now.0.saturating_sub(HOUR_MS));
        let from = loop {
            match consensus.first_entry_since(window_start).await {
                Ok(from) => break from,
                Err(_) => tokio::select! {
                    () = stop.cancelled() => return,
                    () = tokio::time::sleep(INDEX_RETRY_INTERVAL) => {}
                },
            }
        };
        let (exercises, queued) = consensus.with_ledger(|ledger| {
            let open = || ledger.inspections_from(InspectionNo(0));
            let exercises = open().filter(|case| case.is_exercise()).map(|case| case.no);
            // Replay covers only the last hour, so take containers that were queued earlier from the ledger.
            let queued_earlier = open().filter(|case| case.ready_at < window_start);
            (
                exercises.collect(),
                queued_earlier.map(|case| (case.no, case.ready_at)).collect(),
            )
        });
        {
            let mut stats = self.lock();
            (stats.exercises, stats.queued) = (exercises, queued);
        }
        projection::run_projection(self, &consensus, from, &stop).await;
    }

    /// Returns the number of containers that `lane` scanned in the last hour, excluding exercises.
    pub(crate) fn scanned_count(&self, lane: LaneId, now: Timestamp) -> u32 {
        let stats = self.lock();
        let in_window = stats.scanned.range((window_start_minute(now), LaneId(0))..);
        let passes: u32 = in_window
            .filter(|((_, id), _)| *id == lane)
            .map(|(_, count)| count)
            .sum();
        // A container has several entries if the lane has several scanners, or if a record was revised.
        let in_window = stats
            .recorded
            .range((window_start_minute(now), LaneId(0), InspectionNo(0))..);
        let recorded: HashSet<_> = in_window.filter(|(_, id, _)| *id == lane).map(|(.., no)| no).collect();
        passes + recorded.len() as u32
    }

    /// Returns the median queue wait of containers assigned to `lanes`, in milliseconds.
    pub(crate) fn median_wait_ms(&self, lanes: &[LaneId], now: Timestamp) -> Option<u64> {
        let stats = self.lock();
        let recent = stats.waits.iter().filter(|(at, ..)| now.millis_since(*at) < HOUR_MS);
        let mut waits: Vec<u64> = recent
            .filter(|(_, lane, _)| lanes.contains(lane))
            .map(|(_, _, waited)| *waited)
            .collect();
        waits.sort_unstable();
        waits.get(waits.len().saturating_sub(1) / 2).copied()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, LaneStats> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn window_start_minute(now: Timestamp) -> u64 {
    (now.0 / MINUTE_MS).saturating_sub(59)
}

impl LaneStats {
    fn record(&mut self, leaf: &Leaf) {
        match &leaf.event {
            Event::Announced {
                inspection, findings, ..
            } if is_exercise(findings) => {
                self.exercises.insert(*inspection);
            }
            Event::Profiled {
                inspection,
                queued: true,
                ..
            }
            | Event::Enqueued { inspection } => {
                self.queued.insert(*inspection, leaf.at);
            }
            Event::ScanWaived { inspection, .. } => {
                self.queued.remove(inspection);
            }
            Event::Selected { inspection, stage, .. }
            | Event::ScanWaiverRevoked { inspection, stage, .. }
            | Event::CauseRemoved {
                inspection,
                stage: Some(stage),
                ..
            }
            | Event::Approved {
                inspection: Some(inspection),
                stage: Some(stage),
                ..
            } => match stage {
                // Selecting a queued container again does not restart its wait.
                Stage::Queued => {
                    self.queued.entry(*inspection).or_insert(leaf.at);
                }
                _ => {
                    self.queued.remove(inspection);
                }
            },
            // After this report, the container must be scored and selected again, so it leaves the queue.
            Event::Reported {
                inspection: Some(inspection),
                selects_again: true,
                ..
            } => {
                self.queued.remove(inspection);
            }
            Event::Assigned { inspection, lane, .. } => {
                self.assigned.insert(*inspection, *lane);
                if let Some(since) = self.queued.remove(inspection)
                    && !self.exercises.contains(inspection)
                {
                    self.waits.push_back((leaf.at, *lane, leaf.at.millis_since(since)));
                }
            }
            // A scan ends with a rescan order, a conclusion, or the recommendation of an observe-only lane.
            Event::SecondLookGranted { inspection, .. }
            | Event::Concluded { inspection, .. }
            | Event::Observed { inspection, .. } => {
                let needs_rescan = matches!(leaf.event, Event::SecondLookGranted { .. });
                if needs_rescan {
                    self.queued.insert(*inspection, leaf.at);
                }
                if let Some(lane) = self.assigned.remove(inspection)
                    && !self.exercises.contains(inspection)
                {
                    *self.scanned.entry((leaf.at.0 / MINUTE_MS, lane)).or_default() += 1;
                }
            }
            // Skip records without a valid container number: another record usually covers the same truck.
            Event::ScanRecorded {
                inspection,
                equipment,
                scan,
                ..
            } if scan.origin.scanner().is_some() && equipment.findings().is_empty() => {
                let minute = scan.captured_at.min(leaf.at).0 / MINUTE_MS;
                self.recorded
                    .extend(scan.origin.lane().map(|lane| (minute, lane, *inspection)));
            }
            Event::Departed { inspection, .. }
            | Event::Withdrawn { inspection, .. }
            | Event::VisitClosed { inspection, .. } => {
                self.exercises.remove(inspection);
                self.queued.remove(inspection);
                self.assigned.remove(inspection);
            }
            _ => {}
        }
        // Drop the data from before the window. Data dated after this entry is kept, because log time can move
        // backwards.
        self.scanned = self.scanned.split_off(&(window_start_minute(leaf.at), LaneId(0)));
        self.recorded = self
            .recorded
            .split_off(&(window_start_minute(leaf.at), LaneId(0), InspectionNo(0)));
        let is_expired = |wait: &(Timestamp, LaneId, u64)| leaf.at.millis_since(wait.0) >= HOUR_MS;
        while self.waits.front().is_some_and(is_expired) || self.waits.len() > MAX_WAIT_SAMPLES {
            self.waits.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::Actor;
    use portcullis_domain::id::CommandNo;

    use super::*;

    fn record_event(stats: &LastHourStats, minute: u64, event: Event) {
        let leaf = Leaf {
            number: CommandNo(minute),
            at: Timestamp(minute * MINUTE_MS),
            actor: Actor::Cluster,
            event,
            salt: None,
        };
        stats.lock().record(&leaf);
    }

    #[test]
    fn median_wait_covers_only_the_last_hour_and_the_given_lanes() {
        let stats = LastHourStats::default();
        for (no, lane, ready, assigned) in [(1, 1, 0, 5), (2, 1, 10, 40), (3, 2, 40, 50), (4, 1, 40, 59)] {
            let inspection = InspectionNo(no);
            record_event(&stats, ready, Event::Enqueued { inspection });
            let lane = LaneId(lane);
            record_event(
                &stats,
                assigned,
                Event::Assigned {
                    inspection,
                    lane,
                    claimed: false,
                },
            );
        }
        let median = |lanes: &[u32], minute: u64| {
            let lanes: Vec<_> = lanes.iter().copied().map(LaneId).collect();
            let waited = stats.median_wait_ms(&lanes, Timestamp(minute * MINUTE_MS));
            waited.map(|waited| waited / MINUTE_MS)
        };
        assert_eq!((median(&[1], 60), median(&[2], 60)), (Some(19), Some(10)));
        assert_eq!((median(&[1], 101), median(&[1, 2], 119)), (Some(19), None));
        assert_eq!(median(&[3], 60), None);
    }
}
