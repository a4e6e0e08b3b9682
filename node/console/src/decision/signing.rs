//! Handles a submitted decision form: validation, the confirmation page and the API calls.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::actions::{Action, OTHER, has_find, standard};
use super::{reason, reason_contradiction};
use crate::api_client::ApiClient;
use crate::controls::warned;
use crate::form::Fields;
use crate::frame::{Frame, View};
use crate::gate;
use crate::handover::set_reservation;
use crate::inspection::load;
use crate::language::say;

/// The API's length limit for a reason.
const REASON_MAX: usize = 512;

struct Decision {
    action: Action,
    reason: String,
    facts: u64,
    alone: bool,
}

impl Decision {
    /// Parses and validates the form. The error is a user-facing message.
    fn of(sent: &Fields) -> Result<Self, String> {
        let action = Action::of(sent.get("ruling")).ok_or_else(|| say!("choose-a-decision"))?;
        let (code, words) = (sent.get("code"), sent.get("reason"));
        let alone = action == Action::EmergencyRelease || !sent.get("alone").is_empty();
        let reason = match standard(code).filter(|one| one.fits.contains(&action)) {
            None if !code.is_empty() => return Err(say!("reason-does-not-fit", decision = action.label())),
            Some(one) if words.is_empty() && one.code != OTHER && !alone => one.code.to_owned(),
            _ if words.is_empty() => return Err(say!("reason-is-missing")),
            Some(one) => format!("{}: {words}", one.code),
            None => words.to_owned(),
        };
        if reason.len() > REASON_MAX {
            return Err(say!("reason-is-too-long", count = reason.len() - REASON_MAX));
        }
        if alone && action.ruling().is_none() {
            return Err(say!("emergency-does-not-apply", decision = action.label()));
        }
        Ok(Self {
            action,
            reason,
            facts: sent.get("facts").parse().unwrap_or(0),
            alone,
        })
    }
}

/// Shows the confirmation page, or executes the decision if it is already confirmed.
pub(crate) async fn decide(api: &ApiClient, frame: &Frame, inspection: u64, sent: &Fields) -> Result<Response, Status> {
    let back = format!("/case/{inspection}");
    let decision = Decision::of(sent).map_err(Status::invalid_argument)?;
    let overridden = check(api, inspection, &decision).await?;
    if sent.get("signed").is_empty() {
        let summary = summary(&back, &decision, overridden.as_deref(), sent);
        return Ok(frame.page(View::Queue, &say!("sign"), "", &summary));
    }
    // Each call needs its own request id, which must stay the same if the form is resubmitted.
    let context = |step: &str| frame.context(&format!("{}{step}", sent.get("request")), sent.get("officer"));
    let ruled = rule(api, context(""), inspection, &decision).await?;
    let mut applied = ruled.applied;
    let outcome = match ruled.awaits_officer {
        true => Ok(true),
        false => control(api, context("-control"), inspection, &decision, &mut applied).await,
    };
    let signed = match outcome {
        Ok(true) => "awaits",
        Ok(false) => "done",
        // The ruling was recorded, and the case page offers the referral again.
        Err(_) if decision.action == Action::HoldAndRefer => "held",
        Err(status) => return Err(status),
    };
    if decision.action.ruling().is_none()
        && (signed == "awaits" || matches!(decision.action, Action::Refer | Action::Scan))
    {
        // Release the reservation, because another officer continues the case. On failure it expires anyway.
        let _ = set_reservation(api, context("-back"), inspection, 0).await;
    }
    Ok(Redirect::to(&format!("{back}?signed={}", warned(signed, applied))).into_response())
}

/// Rejects a reason that contradicts the ruling or the case. For an emergency release, returns a description of the
/// overridden conditions.
async fn check(api: &ApiClient, inspection: u64, decision: &Decision) -> Result<Option<String>, Status> {
    let Some(ruling) = decision.action.ruling() else {
        return Ok(None);
    };
    let case = match ruling {
        pb::Ruling::Release => load(api, inspection, pb::InspectionView::Basic).await?.inspection,
        _ => None,
    };
    let case = case.unwrap_or_default();
    match reason_contradiction(ruling, &decision.reason, has_find(&case)) {
        Some(why) => Err(Status::invalid_argument(why)),
        None => Ok(gate::overridden(&case).filter(|_| decision.alone)),
    }
}

/// Records the action's ruling, if it has one.
async fn rule(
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
        facts: decision.facts,
        alone: decision.alone,
    };
    Ok(api.inspections().adjudicate(request).await?.into_inner())
}

/// Applies the action's change to the case's controls, if any. Returns true if the change awaits another officer. A
/// referral or a new hold overwrites `applied`.
async fn control(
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
            let found = load(api, inspection, pb::InspectionView::Basic).await?;
            let request = pb::PlaceHoldRequest {
                context,
                equipment_id: found.inspection.unwrap_or_default().equipment_id,
                reason,
                ..pb::PlaceHoldRequest::default()
            };
            *applied = api.targeting().place_hold(request).await?.into_inner().applied;
            Ok(false)
        }
        Action::LiftHold => {
            let found = load(api, inspection, pb::InspectionView::Basic).await?;
            let request = pb::LiftHoldRequest {
                context,
                equipment_id: found.inspection.unwrap_or_default().equipment_id,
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

fn summary(back: &str, decision: &Decision, overridden: Option<&str>, sent: &Fields) -> Markup {
    let turn = |name: &str| {
        Vec::from_iter(
            sent.get(name)
                .split(' ')
                .filter_map(Action::of)
                .filter(|_| !decision.alone),
        )
    };
    html! {
        div.alone {
            h1 { (say!("sign-this")) }
            dl.kv {
                dt { (say!("decision")) } dd { (decision.action.label()) @if decision.alone { ", " (say!("without-second")) } }
                dt { (say!("reason")) } dd { (reason(&decision.reason)) }
            }
            p.gap { (decision.action.consequence_among(&turn("first"), &turn("second"))) }
            @if let Some(overridden) = overridden { p.caution.gap { (overridden) } }
            p.s.m.gap { (say!("signing-means")) }
            form.gap method="post" {
                @for (name, value) in &sent.0 { input type="hidden" name=(name) value=(value); }
                input type="hidden" name="signed" value="1";
                button.go { (say!("sign")) }
            }
            p.gap { a href=(back) { (say!("back")) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(ruling: &str, code: &str, reason: &str) -> Fields {
        let sent = [("ruling", ruling), ("code", code), ("reason", reason)];
        Fields(sent.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec())
    }

    #[test]
    fn what_people_type_stays_text() {
        let sent = form("1", "Other, see text", "<script>alert(1)</script>");
        let shown = summary("/case/1", &Decision::of(&sent).unwrap(), None, &sent).into_string();
        assert!(
            !shown.contains("<script>") && shown.contains("&lt;script&gt;"),
            "{shown}"
        );
    }

    #[test]
    fn a_reason_that_contradicts_the_decision_is_refused() {
        let error = |sent: &Fields| Decision::of(sent).err().unwrap_or_default();
        assert!(error(&form("1", "Prohibited goods found", "cocaine")).contains("does not fit"));
        assert!(error(&form("3", "Detector gave a false alarm", "x")).contains("does not fit"));
        assert_eq!(error(&form("3", "Prohibited goods found", "cocaine")), "");
        assert!(error(&form("3", "", &"ü".repeat(260))).contains("8 characters"));
        assert!(!error(&form("9", "", "x")).is_empty() && !error(&form("1", "Other, see text", " ")).is_empty());
        let mut alone = form("waive", "", "x");
        alone.0.push(("alone".to_owned(), "1".to_owned()));
        assert!(error(&alone).contains("emergency"));
        assert!(
            Decision::of(&form("emergency_release", "", "fire on the quay"))
                .unwrap()
                .alone
        );
    }

    #[test]
    fn a_standard_reason_needs_no_remark_except_in_an_emergency() {
        let logged = |ruling, code| Decision::of(&form(ruling, code, "")).ok().map(|one| one.reason);
        assert_eq!(logged("1", "False alarm").unwrap(), "False alarm");
        for (ruling, code) in [("1", OTHER), ("1", ""), ("emergency_release", "False alarm")] {
            assert_eq!(logged(ruling, code), None, "{ruling} {code}");
        }
    }
}
