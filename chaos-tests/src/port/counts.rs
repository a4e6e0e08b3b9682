//! Counters for the workload's activity during a run.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::write::Told;

/// Counts of API calls and of device and watcher events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Keyed by request kind, then by outcome: `applied`, `unknown`, or the refusal reason.
    pub calls: BTreeMap<String, BTreeMap<String, u64>>,
    /// Other events: passes by sensor fault, device attachments, barrier orders and watched events.
    pub events: BTreeMap<String, u64>,
}

impl Counts {
    /// Returns the number of calls of `kind`.
    pub fn of(&self, kind: &str) -> u64 {
        self.calls.get(kind).map_or(0, |answers| answers.values().sum())
    }

    /// Returns the number of calls of `kind` that were applied.
    pub fn applied(&self, kind: &str) -> u64 {
        self.answers(kind, "applied")
    }

    /// Returns the number of calls of `kind` that ended with `outcome`.
    pub fn answers(&self, kind: &str, answer: &str) -> u64 {
        let answers = self.calls.get(kind);
        answers.and_then(|answers| answers.get(answer)).copied().unwrap_or(0)
    }

    /// Returns how often the named event occurred.
    pub fn event(&self, what: &str) -> u64 {
        self.events.get(what).copied().unwrap_or(0)
    }

    /// Returns the total number of calls, and the number with a known outcome.
    pub fn total(&self) -> (u64, u64) {
        let all = self.calls.values().flat_map(BTreeMap::iter);
        all.fold((0, 0), |(all, known), (answer, count)| {
            (all + count, known + if answer == "unknown" { 0 } else { *count })
        })
    }

    pub(super) fn answered(&mut self, kind: &str, told: &Told) {
        let answer = match told {
            Told::Applied(_) => "applied",
            Told::Refused(reason) => reason,
            Told::Unknown => "unknown",
        };
        let answers = self.calls.entry(kind.to_owned()).or_default();
        *answers.entry(answer.to_owned()).or_default() += 1;
    }

    pub(super) fn happened(&mut self, what: &str) {
        *self.events.entry(what.to_owned()).or_default() += 1;
    }
}
