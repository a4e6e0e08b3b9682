//! Invariant P2: idempotency. An inspection has at most one conclusion, and a retried request gets the first response,
//! byte for byte.

use std::collections::BTreeMap;

use portcullis_ledger::audit::AuditInvariant;

use super::{DecodedLog, Evidence, Violations};
use crate::history::{Operation, Request};
use crate::port::is_final_refusal;
use crate::write::CallOutcome;

pub(super) fn check(evidence: &Evidence, log: &DecodedLog) -> Violations {
    let mut violations = Violations::from_audit("P2", log, AuditInvariant::OneConclusion);
    let mut requests: BTreeMap<(&str, &str), Vec<&Operation>> = BTreeMap::new();
    for operation in &evidence.history.operations {
        if let Some(context) = operation.request.context() {
            let calls = requests.entry((&context.source, &context.request_id)).or_default();
            calls.push(operation);
        }
    }
    for ((source, request), calls) in requests {
        let mut bodies: BTreeMap<Vec<u8>, Vec<&Operation>> = BTreeMap::new();
        for call in calls {
            bodies.entry(call.request.bytes()).or_default().push(call);
        }
        // `told` is the outcome that the client received.
        let applied_bodies = bodies
            .values()
            .filter(|calls| calls.iter().any(|call| matches!(call.told, CallOutcome::Applied(_))));
        if applied_bodies.count() > 1 {
            violations.add(format!(
                "request {request} of {source} was applied with different bodies"
            ));
        }
        let id_has_single_body = bodies.len() == 1;
        for calls in bodies.into_values() {
            check_same_response(source, request, &calls, id_has_single_body, &mut violations);
        }
    }
    violations
}

/// All final responses to one request must be identical.
fn check_same_response(
    source: &str,
    request: &str,
    calls: &[&Operation],
    id_has_single_body: bool,
    violations: &mut Violations,
) {
    let mut first: Option<&CallOutcome> = None;
    for call in calls {
        let is_final_response = match &call.told {
            CallOutcome::Applied(_) => true,
            // These two refusals are not responses to this request. They mean that the cached response has expired, or
            // that a request with a different body used the id first.
            CallOutcome::Refused(reason) if reason == "REQUEST_EXPIRED" => false,
            CallOutcome::Refused(reason) if reason == "REQUEST_ID_REUSED" && !id_has_single_body => false,
            // The service may refuse to drain a node before the request reaches the ledger.
            CallOutcome::Refused(reason) => is_final_refusal(reason) && !matches!(*call.request, Request::DrainNode(_)),
            CallOutcome::Unknown => false,
        };
        if !is_final_response {
            continue;
        }
        match first {
            None => first = Some(&call.told),
            Some(first) if cached_part(&call.request, first) == cached_part(&call.request, &call.told) => {}
            Some(first) => violations.add(format!(
                "request {request} of {source} returned {}, but its retry returned {}",
                describe(first),
                describe(&call.told)
            )),
        }
    }
}

/// Strips the two parts of a response that are not cached and may differ on a retry. `Applied.warning` describes the
/// state of the personal data store during one attempt. A response to an image analyst also lists the next images to
/// review.
fn cached_part(request: &Request, outcome: &CallOutcome) -> CallOutcome {
    use prost::Message as _;
    /// The protobuf tag of field 1, which is `Applied` in the response to a write.
    const APPLIED_TAG: u8 = 0x0a;

    if let CallOutcome::Applied(bytes) = outcome
        && let Some(mut rest) = bytes.strip_prefix(&[APPLIED_TAG])
        && let Ok(mut applied) = portcullis_proto::v1::Applied::decode_length_delimited(&mut rest)
    {
        applied.warning = None;
        if matches!(request, Request::StartDuty(_) | Request::ReadImage(_)) {
            rest = &[];
        }
        return CallOutcome::Applied([&[APPLIED_TAG][..], &applied.encode_length_delimited_to_vec(), rest].concat());
    }
    outcome.clone()
}

fn describe(outcome: &CallOutcome) -> String {
    match outcome {
        CallOutcome::Applied(bytes) => hex::encode(bytes),
        CallOutcome::Refused(reason) => reason.clone(),
        CallOutcome::Unknown => "unknown".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture;
    use super::*;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        fixture::messages(check(evidence, &DecodedLog::from_evidence(evidence)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(run_check(&fixture::clean_run()), [""; 0]);
    }

    #[test]
    fn only_the_warning_is_left_out_of_the_comparison() {
        let applied = |bytes| CallOutcome::Applied(hex::decode(bytes).unwrap());
        assert_eq!(
            cached_part(
                &Request::Announce(Default::default()),
                &applied("0a0808c40110a301180110c401")
            ),
            applied("0a0608c40110a30110c401")
        );
    }

    #[test]
    fn detects_second_conclusion() {
        let mut run = fixture::clean_run();
        for log in run.logs.values_mut() {
            let duplicate = log[fixture::first_conclusion_entry()].clone();
            log.push(duplicate);
        }
        assert!(run_check(&run)[0].contains("is concluded and is not open"));
    }

    #[test]
    fn detects_different_response_to_a_retry() {
        for other in [
            CallOutcome::Applied(vec![1]),
            CallOutcome::Refused("WRONG_STAGE".to_owned()),
        ] {
            let mut run = fixture::clean_run();
            let first = run.history.operations[0].clone();
            fixture::push_operation(&mut run, (*first.request).clone(), other);
            assert!(run_check(&run)[0].contains("but its retry returned"));
        }
        let mut run = fixture::clean_run();
        let first = run.history.operations[0].clone();
        for allowed in [
            first.told.clone(),
            CallOutcome::Unknown,
            CallOutcome::Refused("NO_LEADER".to_owned()),
        ] {
            fixture::push_operation(&mut run, (*first.request).clone(), allowed);
        }
        assert_eq!(run_check(&run), [""; 0]);
    }

    #[test]
    fn detects_request_id_applied_with_two_bodies() {
        let mut run = fixture::clean_run();
        let announce = run.history.operations.iter().find_map(|call| match &*call.request {
            Request::Announce(request) => Some(request.clone()),
            _ => None,
        });
        let mut other = announce.unwrap();
        other.announcement.as_mut().unwrap().priority += 1;
        fixture::push_operation(
            &mut run,
            Request::Announce(other.clone()),
            CallOutcome::Refused("REQUEST_ID_REUSED".to_owned()),
        );
        assert_eq!(run_check(&run), [""; 0]);
        fixture::push_operation(&mut run, Request::Announce(other), CallOutcome::Applied(vec![2]));
        assert!(run_check(&run)[0].contains("with different bodies"));
    }
}
