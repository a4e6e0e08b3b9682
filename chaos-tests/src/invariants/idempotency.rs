//! P2: idempotency. An inspection has at most one conclusion, and a retried request gets the first response, byte for byte.

use std::collections::BTreeMap;

use portcullis_domain::audit::Promise;

use super::{Evidence, Record, Violations};
use crate::history::{Operation, Request};
use crate::port::is_final;
use crate::write::Told;

pub(super) fn check(evidence: &Evidence, record: &Record) -> Violations {
    let mut found = Violations::by_audit("P2", record, Promise::OneConclusion);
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
        let taken = bodies
            .values()
            .filter(|calls| calls.iter().any(|call| matches!(call.told, Told::Applied(_))));
        if taken.count() > 1 {
            found.add(format!(
                "request {request} of {source} was applied with different bodies"
            ));
        }
        let one_body = bodies.len() == 1;
        for calls in bodies.into_values() {
            check_same_response(source, request, &calls, one_body, &mut found);
        }
    }
    found
}

/// All final responses to one request must be identical.
fn check_same_response(source: &str, request: &str, calls: &[&Operation], one_body: bool, found: &mut Violations) {
    let mut first: Option<&Told> = None;
    for call in calls {
        let is_response = match &call.told {
            Told::Applied(_) => true,
            // The response has expired, or another body used the id first: not a response to this request.
            Told::Refused(reason) if reason == "REQUEST_EXPIRED" => false,
            Told::Refused(reason) if reason == "REQUEST_ID_REUSED" && !one_body => false,
            // The service may refuse to drain a node before the request reaches the ledger.
            Told::Refused(reason) => is_final(reason) && !matches!(*call.request, Request::DrainNode(_)),
            Told::Unknown => false,
        };
        if !is_response {
            continue;
        }
        match first {
            None => first = Some(&call.told),
            Some(first) if cached_part(&call.request, first) == cached_part(&call.request, &call.told) => {}
            Some(first) => found.add(format!(
                "request {request} of {source} returned {}, but its retry returned {}",
                brief(first),
                brief(&call.told)
            )),
        }
    }
}

/// Strips the parts of a response that are not cached: `Applied.warning`, which describes the personal data store
/// during one attempt, and an analyst's next images.
fn cached_part(request: &Request, told: &Told) -> Told {
    use prost::Message as _;
    /// The protobuf tag of field 1, which is `Applied` in the response to a write.
    const KEY: u8 = 0x0a;

    if let Told::Applied(bytes) = told
        && let Some(mut rest) = bytes.strip_prefix(&[KEY])
        && let Ok(mut applied) = portcullis_proto::v1::Applied::decode_length_delimited(&mut rest)
    {
        applied.warning = None;
        if matches!(request, Request::StartDuty(_) | Request::ReadImage(_)) {
            rest = &[];
        }
        return Told::Applied([&[KEY][..], &applied.encode_length_delimited_to_vec(), rest].concat());
    }
    told.clone()
}

fn brief(told: &Told) -> String {
    match told {
        Told::Applied(bytes) => hex::encode(bytes),
        Told::Refused(reason) => reason.clone(),
        Told::Unknown => "unknown".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    fn judge(evidence: &Evidence) -> Vec<String> {
        sample::messages(check(evidence, &Record::of(evidence)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(judge(&sample::run()), [""; 0]);
    }

    #[test]
    fn only_the_warning_is_left_out_of_the_comparison() {
        let told = |bytes| Told::Applied(hex::decode(bytes).unwrap());
        assert_eq!(
            cached_part(
                &Request::Announce(Default::default()),
                &told("0a0808c40110a301180110c401")
            ),
            told("0a0608c40110a30110c401")
        );
    }

    #[test]
    fn a_second_conclusion_is_found() {
        let mut run = sample::run();
        for log in run.logs.values_mut() {
            let again = log[sample::conclusion()].clone();
            log.push(again);
        }
        assert!(judge(&run)[0].contains("is concluded and is not open"));
    }

    #[test]
    fn another_answer_to_a_repeated_request_is_found() {
        for other in [Told::Applied(vec![1]), Told::Refused("WRONG_STAGE".to_owned())] {
            let mut run = sample::run();
            let first = run.history.operations[0].clone();
            sample::add(&mut run, (*first.request).clone(), other);
            assert!(judge(&run)[0].contains("but its retry returned"));
        }
        let mut run = sample::run();
        let first = run.history.operations[0].clone();
        for allowed in [first.told.clone(), Told::Unknown, Told::Refused("NO_LEADER".to_owned())] {
            sample::add(&mut run, (*first.request).clone(), allowed);
        }
        assert_eq!(judge(&run), [""; 0]);
    }

    #[test]
    fn a_request_id_that_served_two_bodies_is_found() {
        let mut run = sample::run();
        let announce = run.history.operations.iter().find_map(|one| match &*one.request {
            Request::Announce(request) => Some(request.clone()),
            _ => None,
        });
        let mut other = announce.unwrap();
        other.announcement.as_mut().unwrap().priority += 1;
        sample::add(
            &mut run,
            Request::Announce(other.clone()),
            Told::Refused("REQUEST_ID_REUSED".to_owned()),
        );
        assert_eq!(judge(&run), [""; 0]);
        sample::add(&mut run, Request::Announce(other), Told::Applied(vec![2]));
        assert!(judge(&run)[0].contains("with different bodies"));
    }
}
