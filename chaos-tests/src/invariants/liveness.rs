//! Invariant P10: liveness. After faults end, the cluster recovers without an operator, and every open inspection is
//! concluded.

use std::time::Duration;

use super::{Evidence, Violations};

pub(super) fn check(evidence: &Evidence) -> Violations {
    let mut violations = Violations::new("P10");
    for recovery in &evidence.recoveries {
        let mut check_deadline = |milestone: &str, at: Option<Duration>, limit: Duration| match at {
            Some(at) if at.saturating_sub(recovery.healed) <= limit => {}
            Some(at) => violations.add(format!(
                "{milestone} {:?} after everything was healed at {:?}; {limit:?} were allowed",
                at.saturating_sub(recovery.healed),
                recovery.healed
            )),
            None => violations.add(format!(
                "{milestone} never after everything was healed at {:?}",
                recovery.healed
            )),
        };
        check_deadline("a write was applied", recovery.served, recovery.serve_within);
        if let Some(limit) = recovery.conclude_within {
            check_deadline("the last inspection was concluded", recovery.concluded, limit);
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::super::{Recovery, fixture};
    use super::*;

    fn run_check(change: impl FnOnce(&mut Recovery)) -> Vec<String> {
        let mut run = fixture::clean_run();
        let seconds = Duration::from_secs;
        let mut recovery = Recovery {
            healed: seconds(10),
            served: Some(seconds(12)),
            serve_within: seconds(3),
            concluded: Some(seconds(30)),
            conclude_within: Some(seconds(60)),
        };
        change(&mut recovery);
        run.recoveries.push(recovery);
        fixture::messages(check(&run))
    }

    #[test]
    fn timely_recovery_passes() {
        assert_eq!(run_check(|_| {}), [""; 0]);
        let workload_continues = |recovery: &mut Recovery| {
            recovery.concluded = None;
            recovery.conclude_within = None;
        };
        assert_eq!(run_check(workload_continues), [""; 0]);
    }

    #[test]
    fn detects_late_or_missing_recovery() {
        assert!(run_check(|recovery| recovery.served = Some(Duration::from_secs(14)))[0].contains("4s after"));
        assert!(run_check(|recovery| recovery.served = None)[0].contains("a write was applied never"));
        assert!(run_check(|recovery| recovery.concluded = None)[0].contains("concluded never"));
        assert!(run_check(|recovery| recovery.concluded = Some(Duration::from_secs(71)))[0].contains("61s after"));
    }
}
