//! Tracks inspections by following the decision log, and checks invariants on each event. The demo's results are
//! derived only from the log, never from state reported by the actors.

use std::collections::{BTreeMap, BTreeSet};

use crate::simulated_port::WatchedEvent;

/// Inspection state and statistics accumulated from log events.
#[derive(Debug, Default)]
pub(super) struct EventTracker {
    /// The next expected log entry.
    next_entry: u64,
    /// Container numbers, by inspection.
    announced: BTreeMap<u64, String>,
    concluded: BTreeSet<u64>,
    /// Inspections decided from their documents alone. They have not been scanned, so they have no conclusion (the
    /// recommendation that results from a scan).
    decided_on_documents: BTreeSet<u64>,
    double_concluded: u64,
    double_assigned: u64,
    assigned_lanes: BTreeMap<u64, u32>,
    scanning_inspection_by_lane: BTreeMap<u32, u64>,
    evidence_complete_at: BTreeMap<u64, u64>,
    latencies_ms: Vec<u64>,
    rescans: u64,
}

impl EventTracker {
    /// Creates a tracker that starts at the given log entry.
    pub(super) fn from_entry(next_entry: u64) -> Self {
        Self {
            next_entry,
            ..Self::default()
        }
    }

    /// Applies an event, ignoring duplicates.
    ///
    /// # Errors
    /// Fails if the stream skipped log entries.
    pub(super) fn apply(&mut self, event: &WatchedEvent) -> Result<(), String> {
        if event.entry < self.next_entry {
            return Ok(());
        }
        if event.entry > self.next_entry {
            return Err(format!(
                "the event stream jumped from entry {} to {}",
                self.next_entry, event.entry
            ));
        }
        self.next_entry += 1;
        let first_inspection = event.inspections.first().copied();
        match (event.kind.as_str(), first_inspection, event.lane) {
            ("announced", Some(inspection), _) => {
                self.announced.insert(inspection, event.equipment.clone());
            }
            ("assigned", Some(inspection), Some(lane)) => {
                // A container may arrive at a different lane than the scheduler assigned. That lane then claims it,
                // which replaces the earlier assignment, unless the container is already being scanned.
                if event.claimed
                    && !self
                        .scanning_inspection_by_lane
                        .values()
                        .any(|scanned| *scanned == inspection)
                {
                    self.assigned_lanes.remove(&inspection);
                }
                self.double_assigned += u64::from(self.assigned_lanes.insert(inspection, lane).is_some());
            }
            ("pass_started", Some(inspection), Some(lane)) => {
                let wrong_lane = self.assigned_lanes.get(&inspection) != Some(&lane);
                let occupied = self.scanning_inspection_by_lane.insert(lane, inspection).is_some();
                if wrong_lane || occupied {
                    self.double_assigned += 1;
                }
            }
            ("evidence_recorded", Some(inspection), _) => {
                self.evidence_complete_at.insert(inspection, event.at_ms);
            }
            ("selected", Some(inspection), _) => {
                if event.decided.is_some() && !self.concluded.contains(&inspection) {
                    self.decided_on_documents.insert(inspection);
                } else {
                    self.decided_on_documents.remove(&inspection);
                }
            }
            ("concluded" | "observed", Some(inspection), _) => {
                self.decided_on_documents.remove(&inspection);
                self.double_concluded += u64::from(!self.concluded.insert(inspection));
                if let Some(complete) = self.evidence_complete_at.remove(&inspection) {
                    self.latencies_ms.push(event.at_ms.saturating_sub(complete));
                }
                self.remove_from_lane(inspection);
            }
            ("second_look_granted", Some(inspection), _) => {
                self.rescans += 1;
                self.evidence_complete_at.remove(&inspection);
                self.remove_from_lane(inspection);
            }
            ("aborted" | "node_up" | "node_down" | "placed", ..) => {
                for inspection in &event.inspections {
                    self.remove_from_lane(*inspection);
                    self.evidence_complete_at.remove(inspection);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn remove_from_lane(&mut self, inspection: u64) {
        if let Some(lane) = self.assigned_lanes.remove(&inspection)
            && self.scanning_inspection_by_lane.get(&lane) == Some(&inspection)
        {
            self.scanning_inspection_by_lane.remove(&lane);
        }
    }

    /// Returns the number of announced containers.
    pub(super) fn announced_count(&self) -> usize {
        self.announced.len()
    }

    /// Returns the number of concluded inspections.
    pub(super) fn concluded_count(&self) -> usize {
        self.concluded.len()
    }

    /// Returns the number of inspections that are concluded or were decided on documents.
    pub(super) fn decided_count(&self) -> usize {
        self.concluded.len() + self.decided_on_documents.len()
    }

    /// Returns the number of announced inspections that are still undecided.
    pub(super) fn undecided_count(&self) -> usize {
        self.announced_count().saturating_sub(self.decided_count())
    }

    /// Returns the number of rescans granted before a decision.
    pub(super) fn rescans(&self) -> u64 {
        self.rescans
    }

    /// Returns the number of duplicate conclusions. A non-zero value is a violation of a ledger invariant.
    pub(super) fn double_concluded(&self) -> u64 {
        self.double_concluded
    }

    /// Returns how often a container was on two lanes, or a lane scanned two containers at once. A non-zero value is a
    /// violation of a ledger invariant.
    pub(super) fn double_assigned(&self) -> u64 {
        self.double_assigned
    }

    /// Returns whether all evidence of the inspection's current pass is recorded.
    pub(super) fn has_complete_evidence(&self, inspection: u64) -> bool {
        self.evidence_complete_at.contains_key(&inspection)
    }

    /// Returns the current assignments as `(inspection, lane)` pairs.
    pub(super) fn assignments(&self) -> impl Iterator<Item = (u64, u32)> {
        self.assigned_lanes
            .iter()
            .map(|(inspection, lane)| (*inspection, *lane))
    }

    /// Returns the numbers of the undecided containers that no lane has called up.
    pub(super) fn uncalled(&self) -> impl Iterator<Item = &str> {
        let uncalled = self.announced.iter().filter(|(inspection, _)| {
            !self.assigned_lanes.contains_key(inspection)
                && !self.concluded.contains(inspection)
                && !self.decided_on_documents.contains(inspection)
        });
        uncalled.map(|(_, number)| number.as_str())
    }

    /// Returns the lanes with a pass in progress.
    pub(super) fn scanning_lanes(&self) -> impl Iterator<Item = u32> {
        self.scanning_inspection_by_lane.keys().copied()
    }

    /// Returns a quantile (0 to 1) of the time from complete evidence to conclusion, in milliseconds of port time.
    pub(super) fn latency_ms(&self, quantile: f64) -> Option<u64> {
        let mut sorted = self.latencies_ms.clone();
        sorted.sort_unstable();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "an index of a vector in memory"
        )]
        let index = ((sorted.len() as f64 * quantile).ceil() as usize).saturating_sub(1);
        sorted.get(index).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(script: &[(&str, &[u64], Option<u32>)]) -> EventTracker {
        let mut tracker = EventTracker::default();
        for (entry, (kind, inspections, lane)) in script.iter().enumerate() {
            let event = WatchedEvent {
                entry: entry as u64,
                at_ms: entry as u64 * 10,
                kind: (*kind).to_owned(),
                inspections: inspections.to_vec(),
                equipment: "X".to_owned(),
                lane: *lane,
                ..WatchedEvent::default()
            };
            tracker.apply(&event).unwrap();
        }
        tracker
    }

    #[test]
    fn normal_inspection_is_counted_without_violations() {
        let tracker = run(&[
            ("announced", &[1], None),
            ("assigned", &[1], Some(1)),
            ("pass_started", &[1], Some(1)),
            ("evidence_recorded", &[1], None),
            ("concluded", &[1], None),
        ]);
        assert_eq!(
            (
                tracker.announced_count(),
                tracker.concluded_count(),
                tracker.undecided_count()
            ),
            (1, 1, 0)
        );
        assert_eq!((tracker.double_assigned(), tracker.double_concluded()), (0, 0));
        assert_eq!(tracker.latency_ms(0.5), Some(10));
    }

    #[test]
    fn aborted_pass_may_be_repeated_on_another_lane() {
        let tracker = run(&[
            ("announced", &[1], None),
            ("assigned", &[1], Some(1)),
            ("pass_started", &[1], Some(1)),
            ("node_down", &[1], None),
            ("assigned", &[1], Some(2)),
            ("pass_started", &[1], Some(2)),
        ]);
        assert_eq!(tracker.double_assigned(), 0);
    }

    #[test]
    fn detects_double_assignments_and_duplicate_conclusions() {
        assert_eq!(
            run(&[("assigned", &[1], Some(1)), ("assigned", &[1], Some(2))]).double_assigned(),
            1
        );
        let crowded = run(&[
            ("assigned", &[1], Some(1)),
            ("pass_started", &[1], Some(1)),
            ("assigned", &[2], Some(1)),
            ("pass_started", &[2], Some(1)),
        ]);
        assert_eq!(crowded.double_assigned(), 1);
        assert_eq!(
            run(&[("concluded", &[1], None), ("concluded", &[1], None)]).double_concluded(),
            1
        );
    }

    #[test]
    fn rejects_gaps_and_ignores_duplicate_events() {
        let mut tracker = run(&[("announced", &[1], None)]);
        let mut event = WatchedEvent {
            entry: 0,
            at_ms: 0,
            kind: "announced".to_owned(),
            inspections: vec![1],
            equipment: "X".to_owned(),
            ..WatchedEvent::default()
        };
        assert!(tracker.apply(&event).is_ok());
        assert_eq!(tracker.announced_count(), 1);
        event.entry = 7;
        assert!(tracker.apply(&event).is_err());
    }
}
