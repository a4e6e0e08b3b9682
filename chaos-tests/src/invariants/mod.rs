//! Checks the system's invariants after a run, against the clients' history and the nodes' state. Each checking
//! submodule states one invariant and the number under which it is reported: P1 to P10, P13, P15, P19 or P22.
//!
//! A check only reads evidence and makes no requests. The runner collects a [`crate::history::History`] from its workload, the
//! logs from the nodes, and facts that only it knows, such as when all faults were healed.

mod bounded_work;
mod durability;
mod fail_closed;
mod fencing;
#[cfg(test)]
mod fixture;
mod idempotency;
mod lane_exclusivity;
mod linearizable_reads;
mod liveness;
mod nothing_discarded;
mod reading_retention;
mod release_gate;
mod replica_agreement;
mod reproducibility;
mod selection;

use std::fmt;

use portcullis_ledger::audit::AuditInvariant;

pub use crate::evidence::{BoundedMetric, DecodedLog, Evidence, Head, LogReplay, QuorumOutage, Recovery};

/// An invariant violation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Violation {
    /// The invariant, such as `P4`.
    pub promise: &'static str,
    /// A description of the violation and its location.
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.promise, self.what)
    }
}

/// Collects the violations of one invariant.
struct Violations {
    invariant: &'static str,
    violations: Vec<Violation>,
}

impl Violations {
    fn new(invariant: &'static str) -> Self {
        Self {
            invariant,
            violations: Vec::new(),
        }
    }

    /// Starts with the violations that the audit of the log found.
    fn from_audit(invariant: &'static str, log: &DecodedLog, audited: AuditInvariant) -> Self {
        let mut violations = Self::new(invariant);
        for breach in log.breaches.iter().filter(|breach| breach.promise == audited) {
            violations.add(&breach.what);
        }
        violations
    }

    fn add(&mut self, message: impl Into<String>) {
        self.violations.push(Violation {
            promise: self.invariant,
            what: message.into(),
        });
    }
}

/// Checks all invariants in order. The result is empty if all hold.
pub fn check(evidence: &Evidence) -> Vec<Violation> {
    let log = DecodedLog::from_evidence(evidence);
    let replayed = LogReplay::from_log(&log);
    let results = [
        durability::check(evidence, &log),
        idempotency::check(evidence, &log),
        linearizable_reads::check(evidence, &log, &replayed),
        lane_exclusivity::check(&log),
        fencing::check(evidence, &log),
        replica_agreement::check(evidence, &replayed),
        fail_closed::check(evidence, &log, &replayed),
        reproducibility::check(&log, &replayed),
        bounded_work::check(evidence),
        liveness::check(evidence),
        reading_retention::check(evidence, &log),
        selection::check(&log),
        release_gate::check(&log, &replayed),
        nothing_discarded::check(evidence, &log),
    ];
    results.into_iter().flat_map(|results| results.violations).collect()
}

/// Checks only invariant P13: the readings of every conclusion are still stored.
pub fn check_reading_retention(evidence: &Evidence) -> Vec<Violation> {
    reading_retention::check(evidence, &DecodedLog::from_evidence(evidence)).violations
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clean_run_violates_no_invariant() {
        assert_eq!(check(&fixture::clean_run()), []);
    }
}
