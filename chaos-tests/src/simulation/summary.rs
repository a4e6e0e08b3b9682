//! Aggregates the totals and fault coverage of a sweep over many seeds.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use serde::Serialize;

use super::outcome::Outcome;
use super::process::FaultKind;

/// One row of the fault coverage table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Coverage {
    /// Name of the fault kind.
    pub name: String,
    /// The fault's category.
    pub family: String,
    /// Number of times the fault was planned.
    pub planned: u64,
    /// Number of times the fault verifiably took effect.
    pub proven: u64,
}

/// The aggregated results of a sweep.
#[derive(Debug, Clone, Serialize)]
pub struct Summary {
    /// Number of seeds run.
    pub seeds: u64,
    /// The seeds that violated an invariant.
    pub failed: Vec<u64>,
    /// Simulated seconds.
    pub simulated_s: f64,
    /// Real seconds.
    pub real_s: f64,
    /// Simulated seconds per real second, per core.
    pub speed: f64,
    /// Per-seed speed of three-node clusters: the median, the 10th and the 90th percentile.
    pub speed_of_three: [f64; 3],
    /// Number of parallel simulator processes.
    pub processes: usize,
    /// Number of client calls.
    pub operations: u64,
    /// Number of calls with a known outcome.
    pub answered: u64,
    /// Total number of decision log entries.
    pub entries: u64,
    /// Number of faults that verifiably took effect.
    pub faults: u64,
    /// Number of distinct pairs of fault kinds that took effect in the same seed.
    pub pairs: u64,
    /// Number of times the state of all nodes was sampled at once.
    pub looks: u64,
    /// Number of node process starts.
    pub starts: u64,
    /// Longest time from the end of the faults to the first applied write, in milliseconds.
    pub served_max_ms: u64,
    /// Coverage of each fault kind.
    pub coverage: Vec<Coverage>,
    /// Hit count of each coverage point in the node's code.
    pub reached: BTreeMap<String, u64>,
    #[serde(skip)]
    three_node_speeds: Vec<f64>,
    #[serde(skip)]
    seen_fault_pairs: std::collections::BTreeSet<(String, String)>,
}

/// Faults caused by the workload's clients and devices, reported as the `application` family. Each pair is a fault name
/// and the event or call kind that counts it.
const APPLICATION_FAULTS: [(&str, &str); 19] = [
    ("reading-replayed", "pass replay"),
    ("reading-forged", "pass forge"),
    ("reading-late", "pass late"),
    ("reading-twice", "pass duplicate"),
    ("reading-gap", "pass gap"),
    ("device-clock", "pass wrong_clock"),
    ("device-old-boot", "pass old_boot"),
    ("device-silent", "pass silence"),
    ("device-floods", "pass flood"),
    ("device-dropped", "dropped"),
    ("device-twice", "attached_twice"),
    ("device-restart", "device_restart"),
    ("truck-no-show", "no_show"),
    ("watch-resumed", "watch"),
    ("lane-closed", "close_lane"),
    ("operator-drains", "drain_node"),
    ("operator-hands-over", "transfer_leader"),
    ("officer-decides", "adjudicate"),
    ("policy-changes", "activate_policy"),
];

impl Summary {
    pub(super) fn new(kinds: Vec<FaultKind>, coverage_points: Vec<String>, processes: usize) -> Self {
        let kinds = kinds.into_iter().map(|kind| (kind.name, kind.family));
        let application = APPLICATION_FAULTS.map(|(name, _)| (name.to_owned(), "application".to_owned()));
        let coverage = kinds.chain(application).map(|(name, family)| Coverage {
            name,
            family,
            planned: 0,
            proven: 0,
        });
        Self {
            seeds: 0,
            failed: Vec::new(),
            simulated_s: 0.0,
            real_s: 0.0,
            speed: 0.0,
            speed_of_three: [0.0; 3],
            processes,
            operations: 0,
            answered: 0,
            entries: 0,
            faults: 0,
            pairs: 0,
            looks: 0,
            starts: 0,
            served_max_ms: 0,
            coverage: coverage.collect(),
            reached: coverage_points.into_iter().map(|point| (point, 0)).collect(),
            three_node_speeds: Vec::new(),
            seen_fault_pairs: std::collections::BTreeSet::new(),
        }
    }

    pub(super) fn add(&mut self, outcome: Outcome) {
        self.seeds += 1;
        if !outcome.violations.is_empty() {
            self.failed.push(outcome.seed);
        }
        self.simulated_s += outcome.simulated_s;
        if outcome.nodes == 3 && outcome.real_s > 0.0 {
            self.three_node_speeds.push(outcome.simulated_s / outcome.real_s);
        }
        self.operations += outcome.operations;
        self.answered += outcome.answered;
        self.entries += outcome.entries;
        self.looks += outcome.looks;
        self.starts += outcome.starts;
        self.served_max_ms = self.served_max_ms.max(outcome.served_ms.unwrap_or(0));
        for fault in &outcome.faults {
            self.add_fault_counts(&fault.kind, 1, u64::from(fault.proof.is_some()));
        }
        for (name, event) in APPLICATION_FAULTS {
            let calls = outcome
                .calls
                .get(event)
                .map_or(0, |by_outcome| by_outcome.values().sum());
            let occurrences = outcome.events.get(event).copied().unwrap_or(0) + calls;
            self.add_fault_counts(name, occurrences, occurrences);
        }
        let proven: Vec<&str> = outcome
            .faults
            .iter()
            .filter(|fault| fault.proof.is_some())
            .map(|fault| fault.kind.as_str())
            .collect();
        for (index, first) in proven.iter().enumerate() {
            for second in &proven[index + 1..] {
                self.seen_fault_pairs
                    .insert((first.min(second).to_string(), first.max(second).to_string()));
            }
        }
        self.pairs = self.seen_fault_pairs.len() as u64;
        for (point, times) in outcome.reached {
            *self.reached.entry(point).or_default() += times;
        }
    }

    pub(super) fn finish(&mut self, elapsed: Duration) {
        self.real_s = elapsed.as_secs_f64();
        self.failed.sort_unstable();
        let core_seconds = self.real_s * self.processes.min(usize::try_from(self.seeds).unwrap_or(1)).max(1) as f64;
        self.speed = if core_seconds > 0.0 {
            self.simulated_s / core_seconds
        } else {
            0.0
        };
        self.three_node_speeds.sort_unstable_by(f64::total_cmp);
        let decile = |tenths: usize| {
            self.three_node_speeds
                .get(self.three_node_speeds.len() * tenths / 10)
                .copied()
        };
        self.speed_of_three = [5, 1, 9].map(|tenths| decile(tenths).unwrap_or(0.0));
    }

    fn add_fault_counts(&mut self, name: &str, planned: u64, proven: u64) {
        if let Some(row) = self.coverage.iter_mut().find(|row| row.name == name) {
            row.planned += planned;
            row.proven += proven;
            self.faults += proven;
        }
    }

    /// Returns the fault kinds that never took effect, and so remain untested.
    pub fn untested_faults(&self) -> Vec<&str> {
        let uncovered = self.coverage.iter().filter(|row| row.proven == 0);
        uncovered.map(|row| row.name.as_str()).collect()
    }

    /// Returns the coverage points that no seed reached.
    pub fn unreached_points(&self) -> Vec<&str> {
        let uncovered = self.reached.iter().filter(|(_, times)| **times == 0);
        uncovered.map(|(point, _)| point.as_str()).collect()
    }

    /// Formats the fault coverage table and the totals for display.
    pub fn table(&self) -> String {
        let mut text = String::new();
        let mut line = |args: std::fmt::Arguments<'_>| {
            // Writing to a `String` cannot fail.
            let _ = writeln!(text, "{args}");
        };
        line(format_args!(
            "{:<14} {:<22} {:>8} {:>8}",
            "family", "fault", "planned", "proven"
        ));
        for row in &self.coverage {
            line(format_args!(
                "{:<14} {:<22} {:>8} {:>8}",
                row.family, row.name, row.planned, row.proven
            ));
        }
        line(format_args!(""));
        line(format_args!(
            "{} seeds, {} failed; {:.0} simulated s in {:.0} s: {:.0} a second on each of {} cores; with three nodes {:.0} ({:.0} to {:.0})",
            self.seeds,
            self.failed.len(),
            self.simulated_s,
            self.real_s,
            self.speed,
            self.processes,
            self.speed_of_three[0],
            self.speed_of_three[1],
            self.speed_of_three[2]
        ));
        line(format_args!(
            "{} faults proven, {} different pairs of kinds; {} operations, {} with known outcome; {} entries; {} process starts; {} cluster samples; recovered within {} ms",
            self.faults,
            self.pairs,
            self.operations,
            self.answered,
            self.entries,
            self.starts,
            self.looks,
            self.served_max_ms
        ));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::InjectedFault;

    #[test]
    fn fault_without_effect_counts_only_as_planned() {
        let kind = |name: &str| FaultKind {
            name: name.to_owned(),
            family: "process".to_owned(),
            what: String::new(),
        };
        let mut summary = Summary::new(vec![kind("kill-all"), kind("ring")], vec!["a pass ends".to_owned()], 2);
        let fault = |kind: &str, proof: Option<&str>| InjectedFault {
            number: 0,
            kind: kind.to_owned(),
            proof: proof.map(str::to_owned),
        };
        summary.add(Outcome {
            seed: 4,
            faults: vec![fault("kill-all", Some("ended 3")), fault("ring", None)],
            events: BTreeMap::from([("pass forge".to_owned(), 3)]),
            violations: vec!["P1: lost".to_owned()],
            ..Outcome::default()
        });
        let row = |name: &str| {
            let row = summary.coverage.iter().find(|row| row.name == name);
            row.map(|row| (row.planned, row.proven))
        };
        assert_eq!(
            (row("kill-all"), row("ring"), row("reading-forged")),
            (Some((1, 1)), Some((1, 0)), Some((3, 3)))
        );
        assert!(summary.untested_faults().contains(&"ring") && !summary.untested_faults().contains(&"kill-all"));
        assert_eq!(summary.unreached_points(), ["a pass ends"]);
        for (nodes, real_s) in [(3, 1.0), (3, 2.0), (3, 5.0), (5, 100.0)] {
            summary.add(Outcome {
                nodes,
                real_s,
                simulated_s: 40.0,
                ..Outcome::default()
            });
        }
        summary.finish(Duration::from_secs(54));
        assert_eq!(summary.speed_of_three, [20.0, 8.0, 40.0]);
        assert_eq!(
            (summary.failed.as_slice(), summary.faults, summary.pairs),
            (&[4][..], 4, 0)
        );
    }
}
