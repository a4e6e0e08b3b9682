//! The expected log entries for acknowledged writes about rules, holds, approvals and examinations.

use portcullis_domain::event::Event;
use portcullis_domain::selection::Ground;
use portcullis_domain::targeting::Action;
use portcullis_proto::v1 as pb;
use portcullis_wire::selection::encode_channel;
use prost::Message as _;

use super::is_logged_as;
use crate::history::Request;

/// Whether an event matches the request and its response.
/// A channel is the kind of customs control that a rule or referral orders, such as a scan.
pub(super) fn matches_request(event: &Event, request: &Request, response_bytes: &[u8]) -> bool {
    match (request, event) {
        (Request::AddRule(sent), Event::RuleAdded { rule, spec }) => {
            let sent = sent.definition.clone().unwrap_or_default();
            pb::AddRuleResponse::decode(response_bytes).is_ok_and(|response| response.rule == rule.0)
                && sent.name == spec.name.as_str()
                && sent.expression == spec.source
                && sent.action() == encode_channel(spec.action)
        }
        (Request::RetireRule(sent), Event::RuleRetired { rule, reason }) => {
            sent.rule == rule.0.to_string() && is_logged_as(&sent.reason, reason)
        }
        (Request::PlaceHold(sent), Event::HoldPlaced { equipment, .. }) => sent.equipment_id == equipment.to_string(),
        (
            Request::Refer(sent),
            Event::Selected {
                inspection,
                selection,
                reason,
                ..
            },
        ) => {
            let is_requested_referral =
                |ground: &Ground| matches!(ground, Ground::Referral(to) if encode_channel(*to) == sent.channel());
            sent.inspection == inspection.0
                && is_logged_as(&sent.reason, reason)
                && selection.grounds.iter().any(is_requested_referral)
        }
        (Request::Refer(sent), Event::RescanOrdered { inspection, reason, .. }) => {
            sent.inspection == inspection.0 && is_logged_as(&sent.reason, reason) && sent.channel() == pb::Channel::Scan
        }
        (
            Request::Examine(sent),
            Event::ExaminationRecorded {
                inspection,
                examination,
                correction,
                ..
            },
        ) => {
            let find_count = sent.result.as_ref().map(|result| result.finds.len());
            let has_correction = match (&sent.correction, correction) {
                (Some(sent), Some(logged)) => is_logged_as(sent, logged),
                (sent, logged) => sent == logged,
            };
            sent.inspection == inspection.0 && has_correction && find_count == Some(examination.finds.len())
        }
        (_, Event::ApprovalRequested { action, .. }) => awaits_officer(action, request, response_bytes) == Some(true),
        (_, Event::Approved { action, .. }) => awaits_officer(action, request, response_bytes) == Some(false),
        _ => false,
    }
}

/// Whether the response awaits a second officer's approval; `None` if the request is not for this action.
fn awaits_officer(action: &Action, request: &Request, response_bytes: &[u8]) -> Option<bool> {
    match (request, action) {
        (Request::Waive(sent), Action::Waive { inspection }) if sent.inspection == inspection.0 => {
            Some(pb::WaiveSelectionResponse::decode(response_bytes).ok()?.awaits_officer)
        }
        (Request::LiftHold(sent), Action::LiftHold { equipment }) if sent.equipment_id == equipment.to_string() => {
            Some(pb::LiftHoldResponse::decode(response_bytes).ok()?.awaits_officer)
        }
        (Request::ReverseSeizure(sent), Action::ReverseSeizure { inspection }) if sent.inspection == inspection.0 => {
            Some(pb::ReverseSeizureResponse::decode(response_bytes).ok()?.awaits_officer)
        }
        _ => None,
    }
}
