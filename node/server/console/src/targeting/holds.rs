//! The holds page, where users place holds, for example after a tip-off. It also shows the pending approvals and the
//! scan budget.

use axum::extract::{Form, Query};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::{HOLDS_PATH, approvals, budget, client, tab_page};
use crate::api_client::ApiClient;
use crate::controls::{
    FormDraft, FormError, READ_AFTER_WRITE, forbidden, form_page, outcome_with_warning, redirect_with_outcome,
    url_with_query,
};
use crate::formatting::{agency_label, person_name, stage_description, time};
use crate::frame::{Frame, View, load_error_page};
use crate::language::say;

/// The API's length limit for a hold's reason.
const MAX_REASON_BYTES: usize = 4096;
const PLACE_METHOD: &str = "TargetingService/PlaceHold";

/// Shows the holds page. Other pages can prefill its form with `?container=`.
pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    show(&api, &frame, &FormDraft::new(query)).await
}

pub(super) async fn place(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    if !frame.may_call(PLACE_METHOD) {
        return forbidden(&frame, View::Targeting, &say!("targeting-title"));
    }
    let mut draft = FormDraft::new(fields);
    let placed = async {
        let request = build_request(&frame, &draft)?;
        Ok::<_, FormError>(client(&api).place_hold(request).await?.into_inner())
    };
    match placed.await {
        Ok(placed) if !draft.get("bill").is_empty() => redirect_with_outcome(
            &approvals::holds_page_url(&frame, draft.get("bill")),
            &outcome_with_warning("bill-held", placed.applied),
        ),
        Ok(placed) if placed.inspection.is_some() || !placed.similar_equipment_ids.is_empty() => {
            redirect_with_outcome(HOLDS_PATH, &outcome_with_warning("held", placed.applied))
        }
        Ok(placed) => redirect_with_outcome(HOLDS_PATH, &outcome_with_warning("tip-off", placed.applied)),
        Err(problem) => {
            draft.error = Some(problem);
            draft.with_error_status(show(&api, &frame, &draft).await)
        }
    }
}

fn build_request(frame: &Frame, draft: &FormDraft) -> Result<pb::PlaceHoldRequest, FormError> {
    let (container, bill) = (draft.get("container"), draft.get("bill"));
    if container.is_empty() == bill.is_empty() {
        return Err(FormError::Input(say!("holds-one-target")));
    }
    if let Some(warning) = typo_warning(container).filter(|_| draft.get("confirmed") != container) {
        return Err(FormError::Input(warning));
    }
    Ok(pb::PlaceHoldRequest {
        context: draft.request_context(frame),
        equipment_id: container.to_owned(),
        reason: draft.get_multiline("reason"),
        agency: approvals::parse_agency(draft)?,
        bill: bill.to_owned(),
    })
}

/// Returns a warning if the container number looks mistyped. A hold on the wrong number misses its target, and needs
/// two officers to lift.
fn typo_warning(container: &str) -> Option<String> {
    match crate::input_format::has_valid_check_digit(container) {
        Some(is_valid) => (!is_valid).then(|| say!("holds-check-digit", text = container)),
        None => (!container.is_empty()).then(|| say!("holds-no-number", text = container)),
    }
}

async fn show(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Response {
    if !frame.may_call("TargetingService/ListHolds") {
        return forbidden(frame, View::Targeting, &say!("targeting-title"));
    }
    if draft.is_cluster_unavailable() {
        return form_page(frame, View::Targeting, &say!("targeting-title"), &form(frame, draft));
    }
    let loaded = async {
        let mut client = client(api);
        let after = draft.get("after").to_owned();
        let holds = client
            .list_holds(pb::ListHoldsRequest {
                after,
                consistency: READ_AFTER_WRITE,
                ..Default::default()
            })
            .await?;
        let (mut pending, mut budget) = (Vec::new(), None);
        if frame.may_call("TargetingService/ListApprovals") {
            let request = pb::ListApprovalsRequest {
                consistency: READ_AFTER_WRITE,
            };
            pending = client.list_approvals(request).await?.into_inner().approvals;
        }
        if frame.may_call("TargetingService/GetSelectionStatus") {
            let request = pb::GetSelectionStatusRequest::default();
            budget = Some(client.get_selection_status(request).await?.into_inner());
        }
        Ok::<_, Status>((holds.into_inner(), pending, budget))
    };
    let (listed, pending, budget) = match loaded.await {
        Ok(loaded) => loaded,
        Err(status) => return load_error_page(&status),
    };
    let content = html! {
        div.desk {
            div {
                (approvals::section(frame, &pending))
                section.rule #holds {
                    header { h2 { (say!("holds-title")) } }
                    @if listed.holds.is_empty() { p.m { (say!("holds-none")) } }
                    (list(frame, &listed.holds, &pending))
                    @if !listed.next_after.is_empty() {
                        p.gap { a.btn href=(url_with_query(HOLDS_PATH, &[("after", &listed.next_after)])) { (say!("input-next-page")) } }
                    }
                }
            }
            div {
                @if frame.may_call(PLACE_METHOD) { (form(frame, draft)) }
                @if let Some(budget) = &budget { (budget::panel(budget)) }
            }
        }
    };
    tab_page(frame, HOLDS_PATH, draft.get("done"), &content)
}

fn form(frame: &Frame, draft: &FormDraft) -> Markup {
    let target = html! {
        (draft.text_input("container", &say!("holds-container"), 32, false))
        @if draft.error.is_some() && typo_warning(draft.get("container")).is_some() {
            div.ticks { label { input type="checkbox" name="confirmed" value=(draft.get("container")); (say!("holds-confirm")) } }
        }
        (draft.text_input("bill", &say!("holds-or-bill"), 128, false))
    };
    form_for_target(frame, draft, &say!("holds-new"), &target)
}

/// Renders the hold form for a bill's page. Empty if the user may not place holds.
pub(crate) fn bill_form(frame: &Frame, bill: &str) -> Markup {
    let target = html! { input type="hidden" name="bill" value=(bill); };
    html! { @if frame.may_call(PLACE_METHOD) { (form_for_target(frame, &FormDraft::new(Vec::new()), &say!("holds-new-bill"), &target)) } }
}

fn form_for_target(frame: &Frame, draft: &FormDraft, title: &str, target: &Markup) -> Markup {
    let agencies = [pb::Agency::Customs, pb::Agency::FoodSafety, pb::Agency::Police].into_iter();
    let agencies = Vec::from_iter(
        agencies
            .filter(|candidate| frame.has_agency_role(*candidate))
            .map(|candidate| (candidate.as_str_name(), agency_label(candidate))),
    );
    html! {
        form.panel.stacked #hold method="post" action=(format!("{HOLDS_PATH}#hold")) {
            h2 { (title) }
            (draft.error_and_request_id())
            (target)
            (draft.select("agency", &say!("holds-agency"), &agencies))
            (draft.text_area("reason", &say!("holds-reason"), MAX_REASON_BYTES, true))
            (frame.name_field())
            button.go { (say!("holds-place")) }
            p.s.m { (say!("holds-means")) }
        }
    }
}

/// Renders the holds, each with a form to lift it. Requests in `pending` get no approval form here, because the page
/// shows one elsewhere.
pub(crate) fn list(frame: &Frame, holds: &[pb::ContainerHold], pending: &[pb::PendingApproval]) -> Markup {
    html! { ul.entries { @for hold in holds { (entry(frame, hold, pending)) } } }
}

fn entry(frame: &Frame, hold: &pb::ContainerHold, pending: &[pb::PendingApproval]) -> Markup {
    let default_to_customs = |agency: pb::Agency| agency.max(pb::Agency::Customs);
    let is_lift_request = |approval: &&pb::PendingApproval| {
        let same_target = approval.equipment_id == hold.equipment_id && approval.bill == hold.bill;
        approval.action == approvals::LIFT
            && same_target
            && default_to_customs(approval.agency()) == default_to_customs(hold.agency())
    };
    let pending_lift = pending.iter().find(is_lift_request);
    let may_lift = frame.may_call("TargetingService/LiftHold") && frame.has_agency_role(hold.agency());
    let lift = |button: String| approvals::lift_form(frame, &hold.equipment_id, &hold.bill, hold.agency(), &button);
    html! {
        li {
            header {
                h3 { (approvals::target_link(frame, &hold.equipment_id, hold.inspection, &hold.bill)) }
                span.tag { (agency_label(hold.agency())) }
                @if hold.bill.is_empty() { span { @if hold.inspection.is_some() { (stage_description(hold.stage())) } @else { (say!("holds-not-announced")) } } }
                span.m { (person_name(&hold.placed_by)) ", " (time(hold.placed_at_ms, frame.now())) }
            }
            p.typed { (hold.reason) }
            @if let Some(request) = pending_lift.or(hold.lift_request.as_ref()) {
                p.m { (say!("holds-lifting-requested", who = person_name(&request.requested_by))) }
                @if pending_lift.is_none() {
                    p { b { (person_name(&request.requested_by)) ": " } (request.reason) }
                    @if may_lift { (approvals::response_form(frame, request, &[], Some(say!("approvals-approve")))) }
                }
            } @else if may_lift {
                details.more { summary { (say!("holds-lift")) } (lift(say!("holds-request-lifting"))) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;

    #[test]
    fn only_the_owning_agency_gets_the_lift_form() {
        let hold = pb::ContainerHold {
            bill: "B1".to_owned(),
            agency: pb::Agency::Police.into(),
            ..Default::default()
        };
        let customs_request = pb::PendingApproval {
            action: approvals::LIFT.to_owned(),
            bill: "B1".to_owned(),
            ..Default::default()
        };
        let render = |role: pb::Role| {
            let mut frame = Frame::for_test("person/ana", &["TargetingService/LiftHold", "VisitService/GetBill"]);
            frame.grants.push(pb::Grant {
                role: role.into(),
                ..Default::default()
            });
            entry(&frame, &hold, std::slice::from_ref(&customs_request)).into_string()
        };
        let police = render(pb::Role::Police);
        for part in [
            "/bills/B1",
            "name=\"bill\" value=\"B1\"",
            "AGENCY_POLICE",
            "Request lifting",
        ] {
            assert!(police.contains(part), "{part}: {police}");
        }
        assert!(!render(pb::Role::Officer).contains("<form"));
    }

    #[test]
    fn hold_requires_one_valid_target_and_a_known_agency() {
        let parse = |fields: &[(&str, &str)]| build_request(&Frame::for_test("person/ana", &[]), &draft(fields)).ok();
        assert_eq!(
            parse(&[("container", "msku 123456-5")]).unwrap().agency(),
            pb::Agency::Customs
        );
        for mistyped in ["MSKU1234566", "MSKU123456", "banana"] {
            assert!(parse(&[("container", mistyped), ("confirmed", "other")]).is_none());
            assert!(parse(&[("container", mistyped), ("confirmed", mistyped)]).is_some());
        }
        assert_eq!(
            ["CSQU3054383", "ZLXU8782101", "SIMU0000002"].map(typo_warning),
            [None, None, None]
        );
        assert!(parse(&[]).is_none() && parse(&[("container", "A1"), ("bill", "B1")]).is_none());
        assert!(parse(&[("bill", "B1"), ("agency", "NAVY")]).is_none());
    }
}
