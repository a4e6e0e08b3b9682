//! Invariant P1: durability. An acknowledged command is never lost or changed. It is in every node's log, at the entry
//! named in the response, and matches the request. A refused attempt never takes effect, although a later retry of the
//! same request may. The log contains no request that was never sent.

mod targeting;
mod visits;

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::Digest;
use portcullis_domain::inspection::Ruling;
use portcullis_domain::sealed_reason;
use portcullis_proto::v1 as pb;
use portcullis_wire::announcement::encode_declaration;
use prost::Message as _;

use super::{DecodedLog, Evidence, Violations};
use crate::history::{Operation, Request};
use crate::write::CallOutcome;

/// The text that a node logs in place of an officer's reason if it cannot redact the personal data in that reason.
const WITHHELD_REASON: &str = "[withheld: the personal data store was unavailable]";

/// Returns whether an erasable reason is logged as sent, or sealed. A commitment cannot be checked without its salt.
fn is_logged_as(sent: &str, logged: &str) -> bool {
    sent == logged || (!sent.is_empty() && sealed_reason::record_of(logged).is_some())
}

pub(super) fn check(evidence: &Evidence, decoded_log: &DecodedLog) -> Violations {
    let mut violations = Violations::new("P1");
    let mut requests: BTreeMap<(String, String), Vec<&Operation>> = BTreeMap::new();
    let (mut sources, mut derived) = (BTreeSet::new(), BTreeSet::new());
    let seen_commands = seen_command_at_invocation(evidence);
    for operation in &evidence.history.operations {
        let Some(context) = operation.request.context() else {
            continue;
        };
        sources.insert(context.source.clone());
        let id = (context.source.clone(), context.request_id.clone());
        requests.entry(id).or_default().push(operation);
        derived.extend(ids_of_similar_holds(&operation.request, context));
        let outcome = &operation.told;
        if let CallOutcome::Applied(bytes) = outcome {
            check_acknowledged(evidence, decoded_log, operation, context, bytes, &mut violations);
        }
    }
    for (id, entries) in &decoded_log.by_request {
        if !sources.contains(&id.0) {
            continue;
        }
        let (source, request) = id;
        if !visits::is_applied_once(decoded_log, entries) {
            violations.add(format!(
                "request {request} of {source} took effect at all of {entries:?}"
            ));
        }
        match requests.get(id) {
            None if derived.contains(id) => {}
            None => violations.add(format!(
                "entries {entries:?} contain request {request} of {source}, which was never sent"
            )),
            Some(calls) if calls.iter().all(|call| matches!(call.told, CallOutcome::Refused(_))) => {
                violations.add(format!(
                    "entries {entries:?} contain request {request} of {source}, which was refused"
                ));
            }
            Some(calls) => {
                check_refused_not_applied(calls, evidence, decoded_log, entries, &seen_commands, &mut violations)
            }
        }
    }
    violations
}

/// A hold on a mistyped number also holds its near matches. Returns the source and request id that each of those gets.
fn ids_of_similar_holds(request: &Request, context: &pb::RequestContext) -> Vec<(String, String)> {
    let Request::PlaceHold(hold) = request else {
        return Vec::new();
    };
    let Ok(typed) = EquipmentId::new(&hold.equipment_id) else {
        return Vec::new();
    };
    let numbers = typed.corrections().into_iter().chain(typed.completed());
    let ids = numbers.map(|number| Digest::of(format!("{}/{number}", context.request_id).as_bytes()));
    ids.map(|id| (context.source.clone(), id.to_string())).collect()
}

/// The highest command number that any client had seen when each call was made, keyed by invocation order.
fn seen_command_at_invocation(evidence: &Evidence) -> BTreeMap<u64, u64> {
    let mut seen_at_return: BTreeMap<u64, u64> = BTreeMap::new();
    for operation in &evidence.history.operations {
        let (Some(returned), CallOutcome::Applied(bytes)) = (operation.returned, &operation.told) else {
            continue;
        };
        let written = operation
            .request
            .decode_applied(bytes)
            .map(|applied| applied.command_number);
        let read = operation.request.read_point(bytes).map(|point| point.command_number);
        if let Some(number) = written.max(read) {
            seen_at_return.insert(returned.order, number);
        }
    }
    let mut newest = 0;
    for number in seen_at_return.values_mut() {
        newest = newest.max(*number);
        *number = newest;
    }
    let at_call = |operation: &Operation| {
        let before = seen_at_return.range(..operation.invoked.order).next_back();
        (operation.invoked.order, before.map_or(0, |(_, number)| *number))
    };
    evidence.history.operations.iter().map(at_call).collect()
}

/// Reports a request that took effect while all its attempts so far had been refused. A refusal guarantees that the
/// attempt had no effect.
fn check_refused_not_applied(
    calls: &[&Operation],
    evidence: &Evidence,
    decoded_log: &DecodedLog,
    entries: &[u64],
    seen_commands: &BTreeMap<u64, u64>,
    violations: &mut Violations,
) {
    let Some((entry, leaf)) = entries
        .first()
        .and_then(|entry| Some((entry, decoded_log.leaf(*entry)?)))
    else {
        return;
    };
    // `evidence.applied` maps each log size to the time at which it was first observed. Take the earliest time over all
    // sizes that include the entry, because a lagging node can reach a smaller size after another node has reached a
    // larger size.
    let entry_seen_at = evidence.applied.range(entry + 1..).map(|(_, at)| *at).min();
    let could_have_caused = |call: &&Operation| {
        let last_seen_command = seen_commands.get(&call.invoked.order).copied().unwrap_or_default();
        !matches!(call.told, CallOutcome::Refused(_))
            && last_seen_command < leaf.number.0
            && entry_seen_at.is_none_or(|entry_seen_at| call.invoked.at <= entry_seen_at)
    };
    if let Some(first) = calls.first().filter(|_| !calls.iter().any(could_have_caused)) {
        violations.add(format!(
            "entry {entry} has {} of {}, which had been refused by then, and was retried successfully only later",
            first.request.kind(),
            first.client
        ));
    }
}

fn check_acknowledged(
    evidence: &Evidence,
    decoded_log: &DecodedLog,
    operation: &Operation,
    context: &pb::RequestContext,
    response_bytes: &[u8],
    violations: &mut Violations,
) {
    let description = format!(
        "{} {} of {}",
        operation.request.kind(),
        context.request_id,
        context.source
    );
    let Some(applied) = operation.request.decode_applied(response_bytes) else {
        return violations.add(format!("{description} was acknowledged with an undecodable response"));
    };
    let id = (context.source.clone(), context.request_id.clone());
    let Some(entry) = applied.entry else {
        // Even a no-op request may log a `Collected` or `Reported` event.
        let is_allowed_for_no_op = |entry: &u64| {
            decoded_log
                .leaf(*entry)
                .is_some_and(|leaf| matches!(leaf.event, Event::Collected { .. } | Event::Reported { .. }))
        };
        if let Some(entries) = decoded_log
            .by_request
            .get(&id)
            .filter(|all| !all.iter().all(is_allowed_for_no_op))
        {
            violations.add(format!(
                "{description} was acknowledged as a no-op, but is logged at {entries:?}"
            ));
        }
        return;
    };
    let reference_leaf = usize::try_from(entry)
        .ok()
        .and_then(|index| decoded_log.bytes.get(index));
    for (node, log) in &evidence.logs {
        let node_leaf = usize::try_from(entry).ok().and_then(|index| log.get(index));
        if node_leaf.is_none() {
            violations.add(format!(
                "{description} was acknowledged at entry {entry}, and node {node} has lost it"
            ));
        } else if node_leaf != reference_leaf {
            violations.add(format!(
                "{description} was acknowledged at entry {entry}, which differs on node {node}"
            ));
        }
    }
    let Some(leaf) = decoded_log.leaf(entry) else {
        if reference_leaf.is_some() {
            violations.add(format!(
                "{description} was acknowledged at entry {entry}, which cannot be read"
            ));
        }
        return;
    };
    let logged_context = match &leaf.actor {
        Actor::External {
            source,
            request,
            principal,
        } => (source.as_str(), request.as_str(), principal.as_str()),
        _ => ("", "", ""),
    };
    let sent_context = (&*context.source, &*context.request_id, &*context.principal);
    // A routing update caused by an announcement is logged under the next command number.
    let is_follow_up = matches!(leaf.event, Event::Moved { .. }) && leaf.number.0 == applied.command_number + 1;
    if logged_context != sent_context || (leaf.number.0 != applied.command_number && !is_follow_up) {
        return violations.add(format!(
            "{description} was acknowledged at entry {entry} as command {}, which is command {} of {logged_context:?}",
            applied.command_number, leaf.number.0
        ));
    }
    if !matches_request(leaf, &operation.request, response_bytes) {
        violations.add(format!(
            "{description} was acknowledged at entry {entry}, which has a mismatched event: {}",
            leaf.event.kind()
        ));
    }
}

/// Whether a leaf matches the request and its response.
fn matches_request(leaf: &Leaf, request: &Request, response_bytes: &[u8]) -> bool {
    let same_equipment =
        |equipment: &EquipmentId, text: &str| EquipmentId::new(text).is_ok_and(|sent| sent == *equipment);
    match (request, &leaf.event) {
        (
            Request::Announce(sent),
            Event::Announced {
                inspection,
                announcement,
                ..
            },
        ) => {
            let response = pb::AnnounceResponse::decode(response_bytes).unwrap_or_default();
            let sent = sent.announcement.clone().unwrap_or_default();
            response.inspection == inspection.0
                && !response.known
                && same_equipment(&announcement.equipment, &sent.equipment_id)
                && announcement.terminal.as_str() == sent.terminal
                && u32::from(announcement.priority) == sent.priority
        }
        (
            Request::Announce(sent),
            Event::AnnouncedAgain {
                inspection, equipment, ..
            },
        ) => {
            let response = pb::AnnounceResponse::decode(response_bytes).unwrap_or_default();
            let sent = sent.announcement.clone().unwrap_or_default();
            response.inspection == inspection.0 && response.known && same_equipment(equipment, &sent.equipment_id)
        }
        (
            Request::Adjudicate(sent),
            Event::Adjudicated {
                inspection,
                ruling,
                reason,
                ..
            }
            | Event::Ruled {
                inspection,
                ruling,
                reason,
                ..
            }
            | Event::RulingsDiffer {
                inspection,
                ruling,
                reason,
                ..
            },
        ) => {
            let wanted = match sent.ruling() {
                pb::Ruling::Release => Some(Ruling::Release),
                pb::Ruling::Hold => Some(Ruling::Hold),
                pb::Ruling::Seize => Some(Ruling::Seize),
                pb::Ruling::Unspecified => None,
            };
            // A hold or seizure takes effect, with a warning, even if no node can redact its reason. A release never
            // takes effect in that case.
            let warned = request
                .decode_applied(response_bytes)
                .is_some_and(|applied| applied.warning() == pb::WriteWarning::TextWithheld);
            let withheld = *ruling != Ruling::Release && reason == WITHHELD_REASON && warned;
            sent.inspection == inspection.0
                && wanted == Some(*ruling)
                && (is_logged_as(&sent.reason, reason) || withheld)
        }
        // If two officers must rule, the first ruling is secret until the second is made.
        (Request::Adjudicate(sent), Event::RulingSealed { inspection, .. }) => {
            let response = pb::AdjudicateResponse::decode(response_bytes).unwrap_or_default();
            sent.inspection == inspection.0 && response.awaits_officer
        }
        (Request::ReportDeparture(sent), Event::Departed { equipment, .. }) => {
            same_equipment(equipment, &sent.equipment_id)
        }
        (Request::DefineLane(sent), Event::LaneDefined { spec }) => {
            sent.definition.as_ref() == Some(&portcullis_wire::lane::encode_lane_spec(spec))
        }
        (Request::StartDuty(_), Event::DutyStarted { .. }) | (Request::EndDuty(_), Event::DutyEnded { .. }) => true,
        (
            Request::ReadImage(pb::SubmitImageVerdictRequest {
                review: sent,
                report: Some(report),
                ..
            })
            | Request::Arbitrate(pb::ArbitrateImageRequest {
                review: sent,
                report: Some(report),
                ..
            }),
            Event::ImageRead { review, reading, .. },
        ) => {
            let verdict = reading.report.verdict.as_str().to_uppercase();
            *sent == review.0
                && report.verdict().as_str_name().ends_with(&verdict)
                && report.marks.len() == reading.report.marks.len()
        }
        (Request::OpenLane(sent), Event::LaneOpened { lane }) => sent.lane == lane.0,
        (Request::CloseLane(sent), Event::LaneClosed { lane }) => sent.lane == lane.0,
        (
            Request::CloseLane(sent),
            Event::LaneSwitched {
                lane,
                open: false,
                reason,
            },
        ) => sent.lane == lane.0 && sent.reason == *reason,
        (Request::SetRetention(sent), Event::RetentionSet { rules, reason }) => {
            sent.retention == Some(portcullis_wire::retention::encode_retention(rules)) && sent.reason == *reason
        }
        (Request::DrainNode(sent), Event::NodeDrained { node }) => sent.node == node.0,
        (Request::UndrainNode(sent), Event::NodeUndrained { node }) => sent.node == node.0,
        (Request::ProposePolicy(sent), Event::PolicyProposed { policy, .. }) => {
            sent.policy.as_ref() == Some(&portcullis_wire::policy::encode_policy(policy))
        }
        (Request::StartRollout(sent), Event::RolloutStarted { policy, canary, .. }) => {
            *sent.sha256 == policy.0
                && sent.canary.as_ref().map(|config| config.share_ppm) == canary.as_ref().map(|config| config.share_ppm)
        }
        (Request::StopRollout(sent), Event::RolloutStopped { reason, .. }) => sent.reason == *reason,
        (Request::ActivatePolicy(sent), Event::PolicyAdopted { policy, reason }) => {
            let response = pb::ActivatePolicyResponse::decode(response_bytes).unwrap_or_default();
            *response.sha256 == policy.digest().0
                && sent.policy.as_ref() == Some(&portcullis_wire::policy::encode_policy(policy))
                && sent.reason == *reason
        }
        (
            Request::Amend(sent),
            Event::Amended {
                equipment, declaration, ..
            },
        ) => {
            let seals = declaration
                .as_ref()
                .map(|declaration| encode_declaration(declaration).seals);
            same_equipment(equipment, &sent.equipment_id)
                && seals.as_ref() == sent.manifest.as_ref().map(|manifest| &manifest.seals)
        }
        (Request::Withdraw(sent), Event::Withdrawn { equipment, reason, .. }) => {
            same_equipment(equipment, &sent.equipment_id) && is_logged_as(&sent.reason, reason)
        }
        // The announced container already has an open inspection, and its declaration has since been amended.
        (
            Request::Announce(sent),
            Event::Amended {
                inspection, equipment, ..
            }
            | Event::Disputed {
                inspection, equipment, ..
            },
        ) => {
            let response = pb::AnnounceResponse::decode(response_bytes).unwrap_or_default();
            let sent = sent.announcement.clone().unwrap_or_default();
            response.inspection == inspection.0 && response.known && same_equipment(equipment, &sent.equipment_id)
        }
        (request, event) => {
            targeting::matches_request(event, request, response_bytes)
                || visits::matches_request(event, request, response_bytes)
        }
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
    fn detects_acknowledged_write_lost_on_one_node() {
        let mut run = fixture::clean_run();
        let last = fixture::last_write_entry(&run);
        run.logs.get_mut(&2).unwrap().truncate(usize::try_from(last).unwrap());
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("node 2 has lost it"))
        );
    }

    #[test]
    fn detects_acknowledged_write_changed_on_all_nodes() {
        let mut run = fixture::clean_run();
        let (entry, bytes) = fixture::changed_adjudication(&run);
        for log in run.logs.values_mut() {
            log[entry].clone_from(&bytes);
        }
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("mismatched event: adjudicated")),
            "{:?}",
            run_check(&run)
        );
    }

    #[test]
    fn withheld_reason_requires_a_hold_or_seizure_and_a_warning() {
        use pb::WriteWarning::{NoteNotStored, TextWithheld};
        for (requested, logged, warning, accepted) in [
            (pb::Ruling::Hold, Ruling::Hold, Some(TextWithheld), true),
            (pb::Ruling::Seize, Ruling::Seize, Some(TextWithheld), true),
            (pb::Ruling::Hold, Ruling::Hold, None, false),
            (pb::Ruling::Hold, Ruling::Hold, Some(NoteNotStored), false),
            (pb::Ruling::Release, Ruling::Release, Some(TextWithheld), false),
        ] {
            let mut run = fixture::clean_run();
            let (entry, _) = fixture::changed_adjudication(&run);
            fixture::edit_event(&mut run, entry, |event| {
                if let Event::Adjudicated { ruling, reason, .. } = event {
                    (*ruling, *reason) = (logged, WITHHELD_REASON.to_owned());
                }
            });
            for operation in &mut run.history.operations {
                if let Request::Adjudicate(mut request) = (*operation.request).clone()
                    && let CallOutcome::Applied(bytes) = &mut operation.told
                {
                    request.set_ruling(requested);
                    operation.request = Request::Adjudicate(request).into();
                    let mut response = pb::AdjudicateResponse::decode(&bytes[..]).unwrap();
                    response.applied.as_mut().unwrap().warning = warning.map(Into::into);
                    *bytes = response.encode_to_vec();
                }
            }
            let violations = run_check(&run);
            assert_eq!(
                violations.is_empty(),
                accepted,
                "{logged:?}, {warning:?}: {violations:?}"
            );
        }
    }

    #[test]
    fn detects_logged_write_that_was_refused_or_never_sent() {
        let mut run = fixture::clean_run();
        for operation in &mut run.history.operations {
            if operation.request.kind() == "depart" {
                operation.told = CallOutcome::Refused("NOT_RELEASED".to_owned());
            }
        }
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("which was refused"))
        );
        let adjudication_index = run
            .history
            .operations
            .iter()
            .position(|call| call.request.kind() == "adjudicate");
        run.history.operations.remove(adjudication_index.unwrap());
        let context = fixture::context("customs", "another");
        fixture::push_operation(
            &mut run,
            Request::OpenLane(pb::OpenLaneRequest {
                context,
                lane: 9,
                reason: String::new(),
            }),
            CallOutcome::Unknown,
        );
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("which was never sent")),
            "{:?}",
            run_check(&run)
        );
    }

    /// Marks the last departure as refused. Returns its index, request and original response.
    fn refuse_departure(run: &mut Evidence) -> (usize, Request, CallOutcome) {
        let mut operations = run.history.operations.iter_mut().enumerate();
        let last = operations.rfind(|(_, call)| call.request.kind() == "depart");
        let (last, departure) = last.unwrap();
        let outcome = std::mem::replace(&mut departure.told, CallOutcome::Refused("NO_LEADER".to_owned()));
        (last, (*departure.request).clone(), outcome)
    }

    #[test]
    fn a_read_before_the_retry_reveals_that_a_refused_write_took_effect() {
        let mut run = fixture::clean_run();
        let (last, request, outcome) = refuse_departure(&mut run);
        // A read, or another client's write, shows that the departure was applied before the retry.
        let head = pb::GetHeadResponse {
            read_point: Some(pb::ReadPoint {
                command_number: u64::MAX,
                ..pb::ReadPoint::default()
            }),
            ..pb::GetHeadResponse::default()
        };
        let read = Request::GetHead(pb::GetHeadRequest::default());
        fixture::push_operation(&mut run, read, CallOutcome::Applied(head.encode_to_vec()));
        fixture::push_operation(&mut run, request, outcome);
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("had been refused by then")),
            "{:?}",
            run_check(&run)
        );
        run.history.operations[last].told = CallOutcome::Unknown;
        assert_eq!(run_check(&run), [""; 0], "an unknown outcome may have taken effect");
    }

    #[test]
    fn sampled_log_sizes_reveal_that_a_refused_write_took_effect() {
        let mut run = fixture::clean_run();
        let (_, request, outcome) = refuse_departure(&mut run);
        fixture::push_operation(&mut run, request, outcome);
        let retried_at = run.history.operations.last().unwrap().invoked.at;
        let size = run.logs[&1].len() as u64;
        run.applied = BTreeMap::from([(size, retried_at)]);
        assert_eq!(run_check(&run), [""; 0], "the retry may have caused the entry");
        run.applied = BTreeMap::from([(size, retried_at.saturating_sub(std::time::Duration::from_nanos(1)))]);
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("had been refused by then")),
            "{:?}",
            run_check(&run)
        );
    }

    #[test]
    fn detects_write_applied_twice() {
        let mut run = fixture::clean_run();
        for log in run.logs.values_mut() {
            let duplicate = log[usize::try_from(fixture::first_announcement_entry()).unwrap()].clone();
            log.push(duplicate);
        }
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("took effect at all of"))
        );
    }
}
