//! Counters for the workload's activity during a run.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::write::CallOutcome;

/// Counts of API calls and of device and watcher events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Keyed by request kind, then by outcome: `applied`, `unknown`, or the refusal reason.
    pub calls: BTreeMap<String, BTreeMap<String, u64>>,
    /// Other events: scans (counted separately for each injected sensor fault), device attachments, barrier orders and
    /// watched events.
    pub events: BTreeMap<String, u64>,
}

impl Counts {
    /// Returns the number of calls of `kind`.
    pub fn calls_of_kind(&self, kind: &str) -> u64 {
        self.calls.get(kind).map_or(0, |outcomes| outcomes.values().sum())
    }

    /// Returns the number of calls of `kind` that were applied.
    pub fn applied(&self, kind: &str) -> u64 {
        self.calls_with_outcome(kind, "applied")
    }

    /// Returns the number of calls of `kind` that ended with `outcome`.
    pub fn calls_with_outcome(&self, kind: &str, outcome: &str) -> u64 {
        let outcomes = self.calls.get(kind);
        outcomes
            .and_then(|outcomes| outcomes.get(outcome))
            .copied()
            .unwrap_or(0)
    }

    /// Returns how often the named event occurred.
    pub fn event(&self, name: &str) -> u64 {
        self.events.get(name).copied().unwrap_or(0)
    }

    /// Returns the total number of calls, and the number with a known outcome.
    pub fn total(&self) -> (u64, u64) {
        let all = self.calls.values().flat_map(BTreeMap::iter);
        all.fold((0, 0), |(all, known), (outcome, count)| {
            (all + count, known + if outcome == "unknown" { 0 } else { *count })
        })
    }

    pub(super) fn record_call(&mut self, kind: &str, response: &CallOutcome) {
        let outcome = match response {
            CallOutcome::Applied(_) => "applied",
            CallOutcome::Refused(reason) => reason,
            CallOutcome::Unknown => "unknown",
        };
        let outcomes = self.calls.entry(kind.to_owned()).or_default();
        *outcomes.entry(outcome.to_owned()).or_default() += 1;
    }

    pub(super) fn record_event(&mut self, name: &str) {
        *self.events.entry(name.to_owned()).or_default() += 1;
    }
}
