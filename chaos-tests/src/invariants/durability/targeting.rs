//! The expected log entries for acknowledged writes about rules, holds, approvals and examinations.

use portcullis_domain::event::Event;
use portcullis_domain::selection::Ground;
use portcullis_domain::targeting::Action;
use portcullis_proto::v1 as pb;
use portcullis_wire::selection::encode_channel;
use prost::Message as _;

use crate::history::Request;

/// Whether an event matches the request and its response.
pub(super) fn matches_request(event: &Event, request: &Request, answer: &[u8]) -> bool {
    match (request, event) {
        (Request::AddRule(asked), Event::RuleAdded { rule, spec }) => {
            let asked = asked.definition.clone().unwrap_or_default();
            pb::AddRuleResponse::decode(answer).is_ok_and(|told| told.rule == rule.0)
                && asked.name == spec.name.as_str()
                && asked.expression == spec.source
                && asked.action() == encode_channel(spec.action)
        }
        (Request::RetireRule(asked), Event::RuleRetired { rule, reason }) => {
            asked.rule == rule.0.to_string() && asked.reason == *reason
        }
        (Request::PlaceHold(asked), Event::HoldPlaced { equipment, .. }) => asked.equipment_id == equipment.to_string(),
        (
            Request::Refer(asked),
            Event::Selected {
                inspection,
                selection,
                reason,
                ..
            },
        ) => {
            let referred =
                |ground: &Ground| matches!(ground, Ground::Referral(to) if encode_channel(*to) == asked.channel());
            asked.inspection == inspection.0 && asked.reason == *reason && selection.grounds.iter().any(referred)
        }
        (Request::Refer(asked), Event::RescanOrdered { inspection, reason, .. }) => {
            asked.inspection == inspection.0 && asked.reason == *reason && asked.channel() == pb::Channel::Scan
        }
        (
            Request::Examine(asked),
            Event::ExaminationRecorded {
                inspection,
                examination,
                correction,
                ..
            },
        ) => {
            let finds = asked.result.as_ref().map(|result| result.finds.len());
            asked.inspection == inspection.0
                && asked.correction == *correction
                && finds == Some(examination.finds.len())
        }
        (_, Event::ApprovalRequested { action, .. }) => awaits_officer(action, request, answer) == Some(true),
        (_, Event::Approved { action, .. }) => awaits_officer(action, request, answer) == Some(false),
        _ => false,
    }
}

/// Whether the response awaits a second officer's approval; `None` if the request is not for this action.
fn awaits_officer(action: &Action, request: &Request, answer: &[u8]) -> Option<bool> {
    match (request, action) {
        (Request::Waive(asked), Action::Waive { inspection }) if asked.inspection == inspection.0 => {
            Some(pb::WaiveSelectionResponse::decode(answer).ok()?.awaits_officer)
        }
        (Request::LiftHold(asked), Action::LiftHold { equipment }) if asked.equipment_id == equipment.to_string() => {
            Some(pb::LiftHoldResponse::decode(answer).ok()?.awaits_officer)
        }
        (Request::ReverseSeizure(asked), Action::ReverseSeizure { inspection }) if asked.inspection == inspection.0 => {
            Some(pb::ReverseSeizureResponse::decode(answer).ok()?.awaits_officer)
        }
        _ => None,
    }
}
