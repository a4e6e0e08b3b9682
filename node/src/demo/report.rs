//! The demo's final report: container outcomes, replica consistency and timing.

use std::collections::BTreeMap;

use portcullis_domain::id::Digest;
use portcullis_proto::v1 as pb;
use serde::Serialize;

use super::event_tracker::EventTracker;
use super::peak::{self, PeakReport};
use super::selective::SelectionReport;

/// The final report. Field names are part of the command's JSON interface.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    pub(super) seed: u64,
    pub(super) speed: f64,
    pub(super) lanes: u32,
    pub(super) faults: Vec<String>,
    pub(super) containers: ContainerCounts,
    /// Conclusions by tier.
    pub(super) decisions: BTreeMap<&'static str, u64>,
    /// SHA-256 over the sorted lines "container tier scores".
    pub(super) decisions_sha256: String,
    /// The decisions, compared with what the simulated containers really contain.
    pub(super) truth: ConfusionMatrix,
    /// Present only if the demo has a scan budget.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) selection: Option<SelectionReport>,
    /// Present only for a port file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) peaks: Option<Vec<PeakReport>>,
    pub(super) replicas: Vec<ReplicaState>,
    pub(super) replicas_agree: bool,
    /// Number of commands rejected because the actor that sent them was no longer assigned to its node.
    pub(super) fenced_commands: u64,
    /// Barrier orders that a controller refused because it had seen a later one.
    pub(super) stale_barrier_orders: u64,
    /// Wall-clock time from complete evidence to the conclusion, based on the leader's timestamps.
    pub(super) conclusion_latency_ms: Latency,
    /// Real milliseconds from a fault to the first conclusion of work that the failed node owned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) recovery_ms: Option<u64>,
    pub(super) ready_s: f64,
    pub(super) elapsed_s: f64,
}

/// Counts of containers, from the decision log.
#[derive(Debug, Serialize)]
pub(super) struct ContainerCounts {
    pub(super) announced: usize,
    pub(super) concluded: usize,
    /// Containers decided from their documents alone, without a scan. Present only if the demo has a scan budget.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) on_documents: Option<usize>,
    /// Planned containers that never received a decision. With a port file, those that never entered the log.
    pub(super) lost: usize,
    pub(super) double_concluded: u64,
    pub(super) double_assigned: u64,
    /// Number of rescans.
    pub(super) second_looks: u64,
}

/// Decision counts for compliant containers (`honest`) and for containers that hide a threat (`threats`). Each array
/// has one count per decision tier, and `order` names those tiers.
#[derive(Debug, Serialize)]
pub(super) struct ConfusionMatrix {
    pub(super) honest: [u32; 3],
    pub(super) threats: [u32; 3],
    pub(super) order: [&'static str; 3],
}

/// The final state of a replica.
#[derive(Debug, Serialize, PartialEq, Eq)]
pub(super) struct ReplicaState {
    pub(super) node: u64,
    pub(super) applied: u64,
    pub(super) log_size: u64,
    pub(super) root: String,
}

/// Quantiles in milliseconds.
#[derive(Debug, Serialize)]
pub(super) struct Latency {
    pub(super) p50: f64,
    pub(super) p99: f64,
}

impl Latency {
    /// Converts the measured latencies from port time to wall-clock time.
    pub(super) fn in_real_time(tracker: &EventTracker, speed: f64) -> Self {
        let real_ms = |quantile| {
            let port_ms = tracker.latency_ms(quantile).unwrap_or(0);
            // Round to 0.01 ms, which is finer than the timestamp resolution.
            (port_ms as f64 / speed * 100.0).round() / 100.0
        };
        Self {
            p50: real_ms(0.5),
            p99: real_ms(0.99),
        }
    }
}

/// Returns the number of conclusions per tier, and a digest of all conclusions.
pub(super) fn summarize_decisions(inspections: &[pb::Inspection]) -> (BTreeMap<&'static str, u64>, String) {
    let mut by_tier = BTreeMap::from([("release", 0), ("review", 0), ("exam", 0)]);
    let mut lines = Vec::new();
    for inspection in inspections {
        let Some(conclusion) = &inspection.conclusion else {
            continue;
        };
        let tier = tier_name(conclusion.tier());
        *by_tier.entry(tier).or_default() += 1;
        let scores = conclusion.scores.unwrap_or_default();
        lines.push(format!(
            "{} {tier} {} {} {} {} {} {}\n",
            inspection.equipment_id,
            scores.narcotics,
            scores.explosives,
            scores.nuclear,
            scores.weapons,
            scores.people,
            scores.undeclared
        ));
    }
    lines.sort_unstable();
    (by_tier, Digest::of(lines.concat().as_bytes()).to_string())
}

pub(super) fn tier_name(tier: pb::Tier) -> &'static str {
    match tier {
        pb::Tier::Release => "release",
        pb::Tier::Review => "review",
        pb::Tier::Exam => "exam",
        pb::Tier::Unspecified => "unspecified",
    }
}

pub(super) fn replica_state(status: &pb::GetNodeStatusResponse) -> Option<ReplicaState> {
    let node = status.node.as_ref()?;
    Some(ReplicaState {
        node: node.id,
        applied: node.applied_command,
        log_size: node.log_size,
        root: hex::encode(&node.root),
    })
}

impl Report {
    /// Returns whether all invariants held.
    pub(super) fn passed(&self) -> bool {
        let containers = &self.containers;
        containers.lost == 0
            && containers.double_concluded == 0
            && containers.double_assigned == 0
            && self.replicas_agree
    }

    /// Renders the report as human-readable text.
    pub(super) fn render_text(&self) -> String {
        let containers = &self.containers;
        let on_documents = containers.on_documents.map(|count| format!(", {count} on documents"));
        let mut text = format!(
            "containers   {} announced, {} concluded{}, {} lost, {} concluded twice, {} assigned twice\n",
            containers.announced,
            containers.concluded,
            on_documents.unwrap_or_default(),
            containers.lost,
            containers.double_concluded,
            containers.double_assigned
        );
        let tiers: Vec<String> = ["release", "review", "exam"]
            .iter()
            .map(|tier| format!("{} {tier}", self.decisions[tier]))
            .collect();
        let rescans = match containers.second_looks {
            0 => String::new(),
            count => format!(", {count} after a rescan"),
        };
        text += &format!(
            "decisions    {}{rescans}; sha256 {}\n",
            tiers.join(", "),
            &self.decisions_sha256[..16]
        );
        text += &format!(
            "truth        with a threat: {} released, {} reviewed, {} examined; without: {}, {}, {}\n",
            self.truth.threats[0],
            self.truth.threats[1],
            self.truth.threats[2],
            self.truth.honest[0],
            self.truth.honest[1],
            self.truth.honest[2]
        );
        text.extend(self.selection.as_ref().map(SelectionReport::render_text));
        text.extend(self.peaks.as_deref().map(peak::render_text));
        for replica in &self.replicas {
            text += &format!(
                "node {}       {} commands, {} log entries, root {}\n",
                replica.node,
                replica.applied,
                replica.log_size,
                &replica.root[..16.min(replica.root.len())]
            );
        }
        text += if self.replicas_agree {
            "replicas     agree\n"
        } else {
            "replicas     DIFFER\n"
        };
        if !self.faults.is_empty() {
            text += &format!(
                "faults       {}; {} commands fenced; recovery {}\n",
                self.faults.join(", "),
                self.fenced_commands,
                self.recovery_ms.map_or("not seen".to_owned(), |ms| format!("{ms} ms"))
            );
        }
        text += &format!(
            "latency      evidence to recommendation p50 {} ms, p99 {} ms\n",
            self.conclusion_latency_ms.p50, self.conclusion_latency_ms.p99
        );
        text += &format!(
            "time         ready after {:.1} s, {:.1} s in all\n",
            self.ready_s, self.elapsed_s
        );
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inspection(equipment_id: &str, nuclear: i32) -> pb::Inspection {
        pb::Inspection {
            equipment_id: equipment_id.to_owned(),
            conclusion: Some(pb::Conclusion {
                tier: pb::Tier::Release.into(),
                scores: Some(pb::MilliDecibans {
                    nuclear,
                    ..pb::MilliDecibans::default()
                }),
                ..pb::Conclusion::default()
            }),
            ..pb::Inspection::default()
        }
    }

    #[test]
    fn digest_depends_on_decisions_but_not_their_order() {
        let (a, b) = (inspection("A", 1), inspection("B", 2));
        assert_eq!(
            summarize_decisions(&[a.clone(), b.clone()]),
            summarize_decisions(&[b.clone(), a.clone()])
        );
        assert_ne!(
            summarize_decisions(&[a.clone(), b]).1,
            summarize_decisions(&[a, inspection("B", 3)]).1
        );
    }
}
