//! Tracks inspections by following the decision log, and checks invariants on each event. The demo's results are
//! derived only from the log, never from state reported by the actors.

use std::collections::{BTreeMap, BTreeSet};

use crate::simulated_port::Happened;

/// Inspection state and statistics accumulated from log events.
#[derive(Debug, Default)]
pub(super) struct Course {
    /// The next expected log entry.
    next: u64,
    announced: BTreeMap<u64, String>,
    concluded: BTreeSet<u64>,
    /// Inspections decided at selection, which never reach a lane and so have no conclusion.
    on_documents: BTreeSet<u64>,
    double_concluded: u64,
    double_assigned: u64,
    on_lane: BTreeMap<u64, u32>,
    scanning: BTreeMap<u32, u64>,
    complete_at: BTreeMap<u64, u64>,
    latencies_ms: Vec<u64>,
    second_looks: u64,
}

impl Course {
    /// Creates a tracker that starts at the given log entry.
    pub(super) fn from_entry(next: u64) -> Self {
        Self {
            next,
            ..Self::default()
        }
    }

    /// Applies an event, ignoring duplicates.
    ///
    /// # Errors
    /// Fails if the stream skipped log entries.
    pub(super) fn take_in(&mut self, event: &Happened) -> Result<(), String> {
        if event.entry < self.next {
            return Ok(());
        }
        if event.entry > self.next {
            return Err(format!(
                "the event stream jumped from entry {} to {}",
                self.next, event.entry
            ));
        }
        self.next += 1;
        let first = event.inspections.first().copied();
        match (event.kind.as_str(), first, event.lane) {
            ("announced", Some(no), _) => {
                self.announced.insert(no, event.equipment.clone());
            }
            ("assigned", Some(no), Some(lane)) => {
                // A lane may claim a container that was called up to another lane, unless its pass has already started.
                if event.claimed && !self.scanning.values().any(|scanned| *scanned == no) {
                    self.on_lane.remove(&no);
                }
                self.double_assigned += u64::from(self.on_lane.insert(no, lane).is_some());
            }
            ("pass_started", Some(no), Some(lane)) => {
                let elsewhere = self.on_lane.get(&no) != Some(&lane);
                let occupied = self.scanning.insert(lane, no).is_some();
                if elsewhere || occupied {
                    self.double_assigned += 1;
                }
            }
            ("evidence_recorded", Some(no), _) => {
                self.complete_at.insert(no, event.at_ms);
            }
            ("selected", Some(no), _) => {
                if event.decided.is_some() && !self.concluded.contains(&no) {
                    self.on_documents.insert(no);
                } else {
                    self.on_documents.remove(&no);
                }
            }
            ("concluded" | "observed", Some(no), _) => {
                self.on_documents.remove(&no);
                self.double_concluded += u64::from(!self.concluded.insert(no));
                if let Some(complete) = self.complete_at.remove(&no) {
                    self.latencies_ms.push(event.at_ms.saturating_sub(complete));
                }
                self.leave(no);
            }
            ("second_look_granted", Some(no), _) => {
                self.second_looks += 1;
                self.complete_at.remove(&no);
                self.leave(no);
            }
            ("aborted" | "node_up" | "node_down" | "placed", ..) => {
                for no in &event.inspections {
                    self.leave(*no);
                    self.complete_at.remove(no);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn leave(&mut self, no: u64) {
        if let Some(lane) = self.on_lane.remove(&no)
            && self.scanning.get(&lane) == Some(&no)
        {
            self.scanning.remove(&lane);
        }
    }

    /// Returns the number of announced containers.
    pub(super) fn announced(&self) -> usize {
        self.announced.len()
    }

    /// Returns the number of concluded inspections.
    pub(super) fn concluded(&self) -> usize {
        self.concluded.len()
    }

    /// Returns the number of inspections that are concluded or were decided on documents.
    pub(super) fn decided(&self) -> usize {
        self.concluded.len() + self.on_documents.len()
    }

    /// Returns the number of announced inspections that are still undecided.
    pub(super) fn open(&self) -> usize {
        self.announced().saturating_sub(self.decided())
    }

    /// Returns the number of rescans granted before a decision.
    pub(super) fn second_looks(&self) -> u64 {
        self.second_looks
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
    pub(super) fn is_complete(&self, no: u64) -> bool {
        self.complete_at.contains_key(&no)
    }

    /// Returns the current assignments as `(inspection, lane)` pairs.
    pub(super) fn on_lanes(&self) -> impl Iterator<Item = (u64, u32)> {
        self.on_lane.iter().map(|(no, lane)| (*no, *lane))
    }

    /// Returns the lanes with a pass in progress.
    pub(super) fn scanning(&self) -> impl Iterator<Item = u32> {
        self.scanning.keys().copied()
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

    fn run(script: &[(&str, &[u64], Option<u32>)]) -> Course {
        let mut course = Course::default();
        for (entry, (kind, inspections, lane)) in script.iter().enumerate() {
            let happened = Happened {
                entry: entry as u64,
                at_ms: entry as u64 * 10,
                kind: (*kind).to_owned(),
                inspections: inspections.to_vec(),
                equipment: "X".to_owned(),
                lane: *lane,
                ..Happened::default()
            };
            course.take_in(&happened).unwrap();
        }
        course
    }

    #[test]
    fn the_happy_way_counts_one_of_everything_and_no_harm() {
        let course = run(&[
            ("announced", &[1], None),
            ("assigned", &[1], Some(1)),
            ("pass_started", &[1], Some(1)),
            ("evidence_recorded", &[1], None),
            ("concluded", &[1], None),
        ]);
        assert_eq!((course.announced(), course.concluded(), course.open()), (1, 1, 0));
        assert_eq!((course.double_assigned(), course.double_concluded()), (0, 0));
        assert_eq!(course.latency_ms(0.5), Some(10));
    }

    #[test]
    fn a_broken_pass_may_be_repeated_elsewhere() {
        let course = run(&[
            ("announced", &[1], None),
            ("assigned", &[1], Some(1)),
            ("pass_started", &[1], Some(1)),
            ("node_down", &[1], None),
            ("assigned", &[1], Some(2)),
            ("pass_started", &[1], Some(2)),
        ]);
        assert_eq!(course.double_assigned(), 0);
    }

    #[test]
    fn two_lanes_for_one_container_two_containers_on_one_lane_and_second_conclusions_are_seen() {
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
    fn a_gap_in_the_stream_is_noticed_and_a_repetition_is_passed_over() {
        let mut course = run(&[("announced", &[1], None)]);
        let mut again = Happened {
            entry: 0,
            at_ms: 0,
            kind: "announced".to_owned(),
            inspections: vec![1],
            equipment: "X".to_owned(),
            ..Happened::default()
        };
        assert!(course.take_in(&again).is_ok());
        assert_eq!(course.announced(), 1);
        again.entry = 7;
        assert!(course.take_in(&again).is_err());
    }
}
