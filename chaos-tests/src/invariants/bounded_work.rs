//! Invariant P9: bounded work. No call exceeds its deadline, every refusal has a reason, and no queue exceeds its
//! limit.

use super::{Evidence, Violations};
use crate::history::DEADLINE_GRACE;
use crate::write::CallOutcome;

pub(super) fn check(evidence: &Evidence) -> Violations {
    let mut violations = Violations::new("P9");
    let operations = &evidence.history.operations;
    let times = operations
        .iter()
        .flat_map(|call| [Some(call.invoked.at), call.returned.map(|returned| returned.at)]);
    let history_end = times.flatten().max().unwrap_or_default();
    for operation in operations {
        let description = format!(
            "{} of {} to node {} at {:?}",
            operation.request.kind(),
            operation.client,
            operation.node,
            operation.invoked.at
        );
        let allowed = operation.limit + DEADLINE_GRACE + evidence.slack;
        let elapsed = operation
            .returned
            .map_or(history_end, |returned| returned.at)
            .saturating_sub(operation.invoked.at);
        if elapsed > allowed {
            violations.add(match operation.returned {
                Some(_) => format!("{description} took {elapsed:?}, its deadline is {:?}", operation.limit),
                None => format!(
                    "{description} has had no response for {elapsed:?}, its deadline is {:?}",
                    operation.limit
                ),
            });
        }
        let outcome = &operation.told;
        if matches!(outcome, CallOutcome::Refused(reason) if reason.is_empty()) {
            violations.add(format!("{description} was refused without a reason"));
        }
    }
    for metric in evidence.figures.iter().filter(|metric| metric.value > metric.limit) {
        violations.add(format!(
            "{} of node {} was {}, the limit is {}",
            metric.name, metric.node, metric.value, metric.limit
        ));
    }
    violations
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::{BoundedMetric, fixture};
    use super::*;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        fixture::messages(check(evidence))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(run_check(&fixture::clean_run()), [""; 0]);
    }

    #[test]
    fn detects_late_or_missing_response() {
        let mut run = fixture::clean_run();
        let first = &mut run.history.operations[0];
        let late = first.invoked.at + first.limit + Duration::from_millis(1500);
        first.returned.as_mut().unwrap().at = late;
        assert!(run_check(&run)[0].contains("its deadline is"));
        run.slack = Duration::from_secs(2);
        assert_eq!(run_check(&run), [""; 0]);
        run.slack = Duration::ZERO;
        run.history.operations[0].returned = None;
        run.history.operations[1].returned.as_mut().unwrap().at = late;
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("has had no response"))
        );
    }

    #[test]
    fn detects_refusal_without_reason_and_exceeded_limit() {
        let mut run = fixture::clean_run();
        run.history.operations[0].told = CallOutcome::Refused(String::new());
        assert!(run_check(&run)[0].contains("without a reason"));
        let mut run = fixture::clean_run();
        let metric = |value| BoundedMetric {
            node: 2,
            name: "attached devices".to_owned(),
            value,
            limit: 10,
        };
        run.figures = vec![metric(10), metric(11)];
        assert_eq!(run_check(&run), ["attached devices of node 2 was 11, the limit is 10"]);
    }
}
