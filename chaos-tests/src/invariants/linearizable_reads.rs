//! Invariant P3: linearizable reads see every write acknowledged before them, and are monotonic. For each container, a
//! single order of writes and reads explains all responses.

use portcullis_proto::v1 as pb;
use prost::Message as _;

use super::{DecodedLog, Evidence, LogReplay, Violations};
use crate::history::{Operation, Request};
use crate::linearizability;
use crate::write::CallOutcome;

pub(super) fn check(evidence: &Evidence, log: &DecodedLog, replayed: &LogReplay) -> Violations {
    let mut violations = Violations::new("P3");
    check_monotonic(evidence, &mut violations);
    check_against_log(evidence, replayed, &mut violations);
    match linearizability::registers(&evidence.history, log) {
        Err(error) => violations.add(error),
        Ok(registers) => {
            for (subject, operations) in registers {
                if let Err(error) = linearizability::check(&operations) {
                    violations.add(format!("{subject:?}: {error}"));
                }
            }
        }
    }
    violations
}

/// The lowest command number and log size that a linearizable read may report.
#[derive(Debug, Clone, Copy, Default)]
struct LowerBound {
    command: u64,
    entries: u64,
}

fn check_monotonic(evidence: &Evidence, violations: &mut Violations) {
    let mut events: Vec<(u64, bool, &Operation)> = Vec::new();
    for operation in &evidence.history.operations {
        events.push((operation.invoked.order, false, operation));
        if let Some(returned) = operation.returned {
            events.push((returned.order, true, operation));
        }
    }
    events.sort_by_key(|(order, ..)| *order);
    let mut highest_seen = LowerBound::default();
    let mut bound_at_invocation = std::collections::BTreeMap::new();
    for (_, is_response, operation) in events {
        if !is_response {
            bound_at_invocation.insert(operation.invoked.order, highest_seen);
            continue;
        }
        let outcome = &operation.told;
        let CallOutcome::Applied(bytes) = outcome else {
            continue;
        };
        if let Some(applied) = operation.request.decode_applied(bytes) {
            highest_seen.command = highest_seen.command.max(applied.command_number);
            highest_seen.entries = highest_seen.entries.max(applied.entry.map_or(0, |entry| entry + 1));
        }
        let Some(point) = operation.request.read_point(bytes).filter(|point| point.linearizable) else {
            continue;
        };
        let required = bound_at_invocation
            .get(&operation.invoked.order)
            .copied()
            .unwrap_or_default();
        if point.command_number < required.command || point.log_size < required.entries {
            violations.add(format!(
                "{} read {} at node {} as of command {} and {} entries; command {} and {} entries were acknowledged before",
                operation.client,
                operation.request.kind(),
                operation.node,
                point.command_number,
                point.log_size,
                required.command,
                required.entries
            ));
        }
        highest_seen.command = highest_seen.command.max(point.command_number);
        highest_seen.entries = highest_seen.entries.max(point.log_size);
    }
}

/// Every read of a container, including a local (possibly stale) read, must return the stage that the log has for the
/// returned version.
fn check_against_log(evidence: &Evidence, replayed: &LogReplay, violations: &mut Violations) {
    for operation in &evidence.history.operations {
        let (Request::GetInspection(_), CallOutcome::Applied(bytes)) = (&*operation.request, &operation.told) else {
            continue;
        };
        let response = pb::GetInspectionResponse::decode(&**bytes).unwrap_or_default();
        let Some(seen) = response.inspection else {
            violations.add(format!("{} read a container without an inspection", operation.client));
            continue;
        };
        let stage = seen.stage().as_str_name().trim_start_matches("STAGE_").to_lowercase();
        match replayed.stages.get(&(seen.number, seen.version)) {
            Some(logged) if *logged == stage => {}
            Some(logged) => violations.add(format!(
                "{} read inspection {} at version {} as {stage}; the log has {logged}",
                operation.client, seen.number, seen.version
            )),
            None => violations.add(format!(
                "{} read inspection {} at version {}, at which nothing changed it",
                operation.client, seen.number, seen.version
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::Event;
    use portcullis_domain::policy::Policy;

    use super::super::fixture;
    use super::*;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        let log = DecodedLog::from_evidence(evidence);
        fixture::messages(check(evidence, &log, &LogReplay::from_log(&log)))
    }

    /// Changes the response to the last linearizable read of a container.
    fn edit_last_read(run: &mut Evidence, change: impl FnOnce(&mut pb::GetInspectionResponse)) {
        let read = run
            .history
            .operations
            .iter_mut()
            .rfind(|call| call.request.kind() == "get_inspection");
        let read = read.unwrap();
        let CallOutcome::Applied(bytes) = &read.told else {
            panic!("expected a successful read")
        };
        let mut response = pb::GetInspectionResponse::decode(&**bytes).unwrap();
        change(&mut response);
        read.told = CallOutcome::Applied(response.encode_to_vec());
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(run_check(&fixture::clean_run()), [""; 0]);
    }

    #[test]
    fn only_local_reads_may_be_stale() {
        let mut run = fixture::clean_run();
        edit_last_read(&mut run, |response| {
            if let Some(point) = &mut response.read_point {
                point.log_size = 3;
            }
        });
        assert!(run_check(&run)[0].contains("were acknowledged before"));
        edit_last_read(&mut run, |response| {
            if let Some(point) = &mut response.read_point {
                point.linearizable = false;
            }
        });
        assert_eq!(run_check(&run), [""; 0]);
    }

    #[test]
    fn both_checkers_detect_stale_container_state() {
        let mut run = fixture::clean_run();
        let (version, stage) = fixture::state_after_announcement(&run);
        edit_last_read(&mut run, |response| {
            let inspection = response.inspection.as_mut().unwrap();
            inspection.version = version;
            inspection.stage = stage.into();
        });
        let violations = run_check(&run);
        // A message mentions "checker" only if the two checkers disagree. If they agree, only the interval checker's
        // explanation is reported.
        assert!(
            violations.iter().any(|message| message.starts_with("Container(")),
            "{violations:?}"
        );
        assert!(
            !violations.iter().any(|message| message.contains("checker")),
            "{violations:?}"
        );
    }

    #[test]
    fn detects_read_of_a_state_not_in_the_log() {
        let mut run = fixture::clean_run();
        edit_last_read(&mut run, |response| {
            response.inspection.as_mut().unwrap().stage = pb::Stage::Seized.into()
        });
        assert!(run_check(&run)[0].contains("; the log has"));
        edit_last_read(&mut run, |response| response.inspection.as_mut().unwrap().version = 1);
        assert!(run_check(&run)[0].contains("at which nothing changed it"));
    }

    #[test]
    fn detects_stale_read_of_the_active_policy() {
        let policy = Policy {
            name: "another".to_owned(),
            ..Policy::initial()
        }
        .into();
        let reason = String::new();
        let mut run = fixture::run_with_events(vec![Event::PolicyAdopted { policy, reason }]);
        let newest = run.logs[&1].len() as u64 - 1;
        let mut read = |entry: u64| {
            let request = Request::GetPolicy(pb::GetPolicyRequest {
                consistency: pb::Consistency::Quorum.into(),
                ..pb::GetPolicyRequest::default()
            });
            let activation = Some(pb::PolicyActivation {
                entry,
                ..pb::PolicyActivation::default()
            });
            let record = Some(pb::PolicyRecord {
                activation,
                ..pb::PolicyRecord::default()
            });
            let response = pb::GetPolicyResponse {
                record,
                ..pb::GetPolicyResponse::default()
            };
            fixture::push_operation(&mut run, request, CallOutcome::Applied(response.encode_to_vec()));
            run_check(&run)
        };
        assert_eq!(read(0), [""; 0]);
        assert_eq!(read(newest), [""; 0]);
        assert!(read(0)[0].starts_with("Policy: "));
    }
}
