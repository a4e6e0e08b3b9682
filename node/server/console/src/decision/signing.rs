//! Handles a submitted decision form: validation, the confirmation page and the API calls.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::actions::{Action, OTHER_REASON, has_find, standard_reason};
use super::{reason_contradiction, translate_reason};
use crate::api_client::ApiClient;
use crate::controls::outcome_with_warning;
use crate::form::Fields;
use crate::frame::{Frame, View};
use crate::gate;
use crate::handover::set_reservation;
use crate::inspection::load;
use crate::language::say;

/// The API's length limit for a reason.
const MAX_REASON_BYTES: usize = 512;

struct Decision {
    action: Action,
    reason: String,
    /// The version of the case that the officer saw. The node refuses the ruling if the case has changed since.
    facts_version: u64,
    /// The officer overrides the need for a second officer. The form and the API call this flag `alone`.
    emergency: bool,
}

impl Decision {
    /// Parses and validates the form. The error is a user-facing message.
    fn from_form(fields: &Fields) -> Result<Self, String> {
        let action = Action::parse(fields.get("ruling")).ok_or_else(|| say!("choose-a-decision"))?;
        let (code, remark) = (fields.get("code"), fields.get("reason"));
        let emergency = action == Action::EmergencyRelease || !fields.get("alone").is_empty();
        let reason = match standard_reason(code).filter(|preset| preset.applies_to.contains(&action)) {
            None if !code.is_empty() => return Err(say!("reason-does-not-fit", decision = action.label())),
            Some(preset) if remark.is_empty() && preset.code != OTHER_REASON && !emergency => preset.code.to_owned(),
            _ if remark.is_empty() => return Err(say!("reason-is-missing")),
            Some(preset) => format!("{}: {remark}", preset.code),
            None => remark.to_owned(),
        };
        if reason.len() > MAX_REASON_BYTES {
            return Err(say!("reason-is-too-long", count = reason.len() - MAX_REASON_BYTES));
        }
        if emergency && action.ruling().is_none() {
            return Err(say!("emergency-does-not-apply", decision = action.label()));
        }
        Ok(Self {
            action,
            reason,
            facts_version: fields.get("facts").parse().unwrap_or(0),
            emergency,
        })
    }
}

/// Shows the confirmation page, or executes the decision if it is already confirmed.
pub(crate) async fn decide(
    api: &ApiClient,
    frame: &Frame,
    inspection: u64,
    fields: &Fields,
) -> Result<Response, Status> {
    let case_url = format!("/case/{inspection}");
    let decision = Decision::from_form(fields).map_err(Status::invalid_argument)?;
    let overridden = check_against_case(api, inspection, &decision).await?;
    if fields.get("signed").is_empty() {
        let summary = confirmation_page(frame, &case_url, &decision, overridden.as_deref(), fields);
        return Ok(frame.page(View::Queue, &say!("sign"), "", &summary));
    }
    // Each call needs its own request id, which must stay the same if the form is resubmitted.
    let context =
        |step: &str| frame.request_context(&format!("{}{step}", fields.get("request")), fields.get("officer"));
    let response = record_ruling(api, context(""), inspection, &decision).await?;
    let mut applied = response.applied;
    let awaits_officer = match response.awaits_officer {
        true => Ok(true),
        false => apply_non_ruling_action(api, context("-control"), inspection, &decision, &mut applied).await,
    };
    let outcome = match awaits_officer {
        Ok(true) => "awaits",
        Ok(false) => "done",
        // Only the referral failed. The hold ruling was recorded, and the case page offers the referral again.
        Err(_) if decision.action == Action::HoldAndRefer => "held",
        Err(status) => return Err(status),
    };
    if decision.action.ruling().is_none()
        && (outcome == "awaits" || matches!(decision.action, Action::Refer | Action::Scan))
    {
        // Release the reservation, because another officer continues the case. If this call fails, the reservation
        // expires by itself.
        let _ = set_reservation(api, context("-back"), inspection, 0).await;
    }
    Ok(Redirect::to(&format!("{case_url}?signed={}", outcome_with_warning(outcome, applied))).into_response())
}

/// Rejects a reason that contradicts the ruling or the case. For an emergency release, returns a description of the
/// overridden conditions.
async fn check_against_case(api: &ApiClient, inspection: u64, decision: &Decision) -> Result<Option<String>, Status> {
    let Some(ruling) = decision.action.ruling() else {
        return Ok(None);
    };
    let case = match ruling {
        pb::Ruling::Release => load(api, inspection, pb::InspectionView::Basic).await?.inspection,
        _ => None,
    };
    let case = case.unwrap_or_default();
    match reason_contradiction(ruling, &decision.reason, has_find(&case)) {
        Some(message) => Err(Status::invalid_argument(message)),
        None => Ok(gate::emergency_override_summary(&case).filter(|_| decision.emergency)),
    }
}

/// Records the action's ruling, if it has one.
async fn record_ruling(
    api: &ApiClient,
    context: Option<pb::RequestContext>,
    inspection: u64,
    decision: &Decision,
) -> Result<pb::AdjudicateResponse, Status> {
    let Some(ruling) = decision.action.ruling() else {
        return Ok(pb::AdjudicateResponse::default());
    };
    let request = pb::AdjudicateRequest {
        context,
        inspection,
        ruling: ruling.into(),
        reason: decision.reason.clone(),
        facts: decision.facts_version,
        alone: decision.emergency,
    };
    Ok(api.inspections().adjudicate(request).await?.into_inner())
}

/// Carries out the part of the action that is not a ruling, such as a referral, a hold or a waiver. Returns true if it
/// awaits another officer's approval. A referral or a new hold stores the result of its write in `applied`.
async fn apply_non_ruling_action(
    api: &ApiClient,
    context: Option<pb::RequestContext>,
    inspection: u64,
    decision: &Decision,
    applied: &mut Option<pb::Applied>,
) -> Result<bool, Status> {
    let reason = decision.reason.clone();
    match decision.action {
        Action::Release | Action::EmergencyRelease | Action::Hold | Action::Seize => Ok(false),
        Action::Refer | Action::HoldAndRefer | Action::Scan => {
            let channel = match decision.action {
                Action::Scan => pb::Channel::Scan,
                _ => pb::Channel::Examination,
            };
            let request = pb::ReferInspectionRequest {
                context,
                inspection,
                channel: channel.into(),
                reason,
            };
            *applied = api.examinations().refer_inspection(request).await?.into_inner().applied;
            Ok(false)
        }
        Action::PlaceHold => {
            let response = load(api, inspection, pb::InspectionView::Basic).await?;
            let request = pb::PlaceHoldRequest {
                context,
                equipment_id: response.inspection.unwrap_or_default().equipment_id,
                reason,
                ..pb::PlaceHoldRequest::default()
            };
            *applied = api.targeting().place_hold(request).await?.into_inner().applied;
            Ok(false)
        }
        Action::LiftHold => {
            let response = load(api, inspection, pb::InspectionView::Basic).await?;
            let request = pb::LiftHoldRequest {
                context,
                equipment_id: response.inspection.unwrap_or_default().equipment_id,
                reason,
                ..pb::LiftHoldRequest::default()
            };
            Ok(api.targeting().lift_hold(request).await?.into_inner().awaits_officer)
        }
        Action::Waive => {
            let request = pb::WaiveSelectionRequest {
                context,
                inspection,
                reason,
            };
            Ok(api
                .targeting()
                .waive_selection(request)
                .await?
                .into_inner()
                .awaits_officer)
        }
        Action::ReverseSeizure => {
            let request = pb::ReverseSeizureRequest {
                context,
                inspection,
                reason,
            };
            Ok(api
                .examinations()
                .reverse_seizure(request)
                .await?
                .into_inner()
                .awaits_officer)
        }
        Action::AuthorizeRemoval => {
            let request = pb::AuthorizeRemovalRequest {
                context,
                inspection,
                reason,
            };
            api.inspections().authorize_removal(request).await.map(|_| false)
        }
    }
}

fn confirmation_page(
    frame: &Frame,
    case_url: &str,
    decision: &Decision,
    overridden: Option<&str>,
    fields: &Fields,
) -> Markup {
    let actions_in_field = |name: &str| {
        Vec::from_iter(
            fields
                .get(name)
                .split(' ')
                .filter_map(Action::parse)
                .filter(|_| !decision.emergency),
        )
    };
    html! {
        div.alone {
            h1 { (say!("sign-this")) }
            dl.kv {
                dt { (say!("decision")) } dd { (decision.action.label()) @if decision.emergency { ", " (say!("without-second")) } }
                dt { (say!("reason")) } dd { (translate_reason(&decision.reason)) }
            }
            p.gap { (decision.action.four_eyes_consequence(&actions_in_field("first"), &actions_in_field("second"))) }
            @if let Some(overridden) = overridden { p.caution.gap { (overridden) } }
            @if !frame.status.observe_only_lanes.is_empty() { p.caution.gap { (say!("signing-while-observing")) } }
            p.s.m.gap { (say!("signing-means")) }
            form.gap method="post" {
                @for (name, value) in &fields.0 { input type="hidden" name=(name) value=(value); }
                input type="hidden" name="signed" value="1";
                button.go { (say!("sign")) }
            }
            p.gap { a href=(case_url) { (say!("back")) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(ruling: &str, code: &str, reason: &str) -> Fields {
        let fields = [("ruling", ruling), ("code", code), ("reason", reason)];
        Fields(fields.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec())
    }

    #[test]
    fn signing_in_a_pilot_says_that_the_present_process_decides() {
        let (mut frame, fields) = (Frame::default(), form("1", "Other, see text", "seen"));
        let decision = Decision::from_form(&fields).unwrap();
        let render = |frame: &Frame| confirmation_page(frame, "/case/1", &decision, None, &fields).into_string();
        assert!(!render(&frame).contains("present process"));
        frame.status.observe_only_lanes = vec![1];
        assert!(render(&frame).contains("present process"));
    }

    #[test]
    fn escapes_user_input() {
        let fields = form("1", "Other, see text", "<script>alert(1)</script>");
        let rendered = confirmation_page(
            &Frame::default(),
            "/case/1",
            &Decision::from_form(&fields).unwrap(),
            None,
            &fields,
        )
        .into_string();
        assert!(
            !rendered.contains("<script>") && rendered.contains("&lt;script&gt;"),
            "{rendered}"
        );
    }

    #[test]
    fn a_reason_that_contradicts_the_decision_is_refused() {
        let error_for = |fields: &Fields| Decision::from_form(fields).err().unwrap_or_default();
        assert!(error_for(&form("1", "Prohibited goods found", "cocaine")).contains("does not fit"));
        assert!(error_for(&form("3", "Detector gave a false alarm", "x")).contains("does not fit"));
        assert_eq!(error_for(&form("3", "Prohibited goods found", "cocaine")), "");
        assert!(error_for(&form("3", "", &"ü".repeat(260))).contains("8 characters"));
        assert!(
            !error_for(&form("9", "", "x")).is_empty() && !error_for(&form("1", "Other, see text", " ")).is_empty()
        );
        let mut emergency = form("waive", "", "x");
        emergency.0.push(("alone".to_owned(), "1".to_owned()));
        assert!(error_for(&emergency).contains("emergency"));
        assert!(
            Decision::from_form(&form("emergency_release", "", "fire on the quay"))
                .unwrap()
                .emergency
        );
    }

    #[test]
    fn a_standard_reason_needs_no_remark_except_in_an_emergency() {
        let logged = |ruling, code| {
            Decision::from_form(&form(ruling, code, ""))
                .ok()
                .map(|decision| decision.reason)
        };
        assert_eq!(logged("1", "False alarm").unwrap(), "False alarm");
        for (ruling, code) in [("1", OTHER_REASON), ("1", ""), ("emergency_release", "False alarm")] {
            assert_eq!(logged(ruling, code), None, "{ruling} {code}");
        }
    }
}
