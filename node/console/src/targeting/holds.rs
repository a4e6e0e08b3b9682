//! Holds and tip-offs. Their page also has the pending approvals and the scan budget.

use axum::extract::{Form, Query};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::{HOLDS, approvals, budget, client, tab};
use crate::api_client::ApiClient;
use crate::controls::{Draft, FRESH, Problem, address, done, forbidden, form_page, warned};
use crate::frame::{Frame, View, failed};
use crate::language::say;
use crate::words::{agency, person, stage, time};

/// The API's length limit for a hold's reason.
const NOTE_MAX: usize = 4096;
const PLACE: &str = "TargetingService/PlaceHold";

/// Shows the holds page. Other pages can prefill its form with `?container=`.
pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    show(&api, &frame, &Draft::new(query)).await
}

pub(super) async fn place(api: ApiClient, frame: Frame, Form(sent): Form<Vec<(String, String)>>) -> Response {
    if !frame.may(PLACE) {
        return forbidden(&frame, View::Targeting, &say!("targeting-title"));
    }
    let mut draft = Draft::new(sent);
    let placed = async {
        let request = request(&frame, &draft)?;
        Ok::<_, Problem>(client(&api).place_hold(request).await?.into_inner())
    };
    match placed.await {
        Ok(placed) if !draft.get("bill").is_empty() => done(
            &approvals::page_of(&frame, draft.get("bill")),
            &warned("bill-held", placed.applied),
        ),
        Ok(placed) if placed.inspection.is_some() => done(HOLDS, &warned("held", placed.applied)),
        Ok(placed) => done(HOLDS, &warned("tip-off", placed.applied)),
        Err(problem) => {
            draft.problem = Some(problem);
            draft.respond(show(&api, &frame, &draft).await)
        }
    }
}

fn request(frame: &Frame, draft: &Draft) -> Result<pb::PlaceHoldRequest, Problem> {
    let (container, bill) = (draft.get("container"), draft.get("bill"));
    if container.is_empty() == bill.is_empty() {
        return Err(Problem::Input(say!("holds-one-target")));
    }
    if let Some(doubt) = doubt(container).filter(|_| draft.get("confirmed") != container) {
        return Err(Problem::Input(doubt));
    }
    Ok(pb::PlaceHoldRequest {
        context: draft.context(frame),
        equipment_id: container.to_owned(),
        reason: draft.lines("reason"),
        agency: approvals::agency_of(draft)?,
        bill: bill.to_owned(),
    })
}

/// Returns a warning if the container number looks mistyped. A hold on the wrong number misses its target, and needs
/// two officers to lift.
fn doubt(container: &str) -> Option<String> {
    let signs = container.bytes().filter(|sign| !b" -/".contains(sign));
    let signs = Vec::from_iter(signs.map(|sign| sign.to_ascii_uppercase()));
    match signs.split_last() {
        None => None,
        Some((check, number))
            if number.len() == 10
                && signs[..4].iter().all(u8::is_ascii_uppercase)
                && signs[4..].iter().all(u8::is_ascii_digit) =>
        {
            (check_digit(number) != u32::from(check - b'0')).then(|| say!("holds-check-digit", text = container))
        }
        Some(_) => Some(say!("holds-no-number", text = container)),
    }
}

/// Computes the ISO 6346 check digit. Letter values start at 10 and skip multiples of 11.
fn check_digit(number: &[u8]) -> u32 {
    let value = |sign: u8| match sign {
        b'0'..=b'9' => u32::from(sign - b'0'),
        _ => u32::from(sign - b'A') + 10 + u32::from(sign - b'A').div_ceil(10),
    };
    let sum: u32 = (0..).zip(number).map(|(place, sign)| value(*sign) << place).sum();
    sum % 11 % 10
}

async fn show(api: &ApiClient, frame: &Frame, draft: &Draft) -> Response {
    if !frame.may("TargetingService/ListHolds") {
        return forbidden(frame, View::Targeting, &say!("targeting-title"));
    }
    if draft.is_interrupted() {
        return form_page(frame, View::Targeting, &say!("targeting-title"), &form(frame, draft));
    }
    let found = async {
        let mut client = client(api);
        let after = draft.get("after").to_owned();
        let holds = client
            .list_holds(pb::ListHoldsRequest {
                after,
                consistency: FRESH,
                ..Default::default()
            })
            .await?;
        let (mut pending, mut budget) = (Vec::new(), None);
        if frame.may("TargetingService/ListApprovals") {
            let request = pb::ListApprovalsRequest { consistency: FRESH };
            pending = client.list_approvals(request).await?.into_inner().approvals;
        }
        if frame.may("TargetingService/GetSelectionStatus") {
            let request = pb::GetSelectionStatusRequest::default();
            budget = Some(client.get_selection_status(request).await?.into_inner());
        }
        Ok::<_, Status>((holds.into_inner(), pending, budget))
    };
    let (listed, pending, budget) = match found.await {
        Ok(found) => found,
        Err(status) => return failed(&status),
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
                        p.gap { a.btn href=(address(HOLDS, &[("after", &listed.next_after)])) { (say!("input-next-page")) } }
                    }
                }
            }
            div {
                @if frame.may(PLACE) { (form(frame, draft)) }
                @if let Some(budget) = &budget { (budget::panel(budget)) }
            }
        }
    };
    tab(frame, HOLDS, draft.get("done"), &content)
}

fn form(frame: &Frame, draft: &Draft) -> Markup {
    let has_bills = frame.status.cluster_version >= 4;
    let target = html! {
        (draft.text("container", &say!("holds-container"), 32, !has_bills))
        @if draft.problem.is_some() && doubt(draft.get("container")).is_some() {
            div.ticks { label { input type="checkbox" name="confirmed" value=(draft.get("container")); (say!("holds-confirm")) } }
        }
        @if has_bills { (draft.text("bill", &say!("holds-or-bill"), 128, false)) }
    };
    form_for(frame, draft, &say!("holds-new"), &target)
}

/// Renders the hold form for a bill's page. Empty if the user may not place holds.
pub(crate) fn bill_form(frame: &Frame, bill: &str) -> Markup {
    let target = html! { input type="hidden" name="bill" value=(bill); };
    html! { @if frame.may(PLACE) && frame.status.cluster_version >= 4 { (form_for(frame, &Draft::new(Vec::new()), &say!("holds-new-bill"), &target)) } }
}

fn form_for(frame: &Frame, draft: &Draft, title: &str, target: &Markup) -> Markup {
    let agencies = [pb::Agency::Customs, pb::Agency::FoodSafety, pb::Agency::Police].into_iter();
    let agencies = Vec::from_iter(
        agencies
            .filter(|one| frame.acts_for(*one))
            .map(|one| (one.as_str_name(), agency(one))),
    );
    html! {
        form.panel.stacked #hold method="post" action=(format!("{HOLDS}#hold")) {
            h2 { (title) }
            (draft.head())
            (target)
            @if frame.status.cluster_version >= 4 { (draft.select("agency", &say!("holds-agency"), &agencies)) }
            (draft.area("reason", &say!("holds-reason"), NOTE_MAX, true))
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
    let owner = |agency: pb::Agency| agency.max(pb::Agency::Customs);
    let is_lifting = |one: &&pb::PendingApproval| {
        let same_target = one.equipment_id == hold.equipment_id && one.bill == hold.bill;
        one.action == approvals::LIFT && same_target && owner(one.agency()) == owner(hold.agency())
    };
    let listed = pending.iter().find(is_lifting);
    let may_lift = frame.may("TargetingService/LiftHold") && frame.acts_for(hold.agency());
    let lift = |button: String| approvals::lift_form(frame, &hold.equipment_id, &hold.bill, hold.agency(), &button);
    html! {
        li {
            header {
                h3 { (approvals::target(frame, &hold.equipment_id, hold.inspection, &hold.bill)) }
                span.tag { (agency(hold.agency())) }
                @if hold.bill.is_empty() { span { @if hold.inspection.is_some() { (stage(hold.stage())) } @else { (say!("holds-not-announced")) } } }
                span.m { (person(&hold.placed_by)) ", " (time(hold.placed_at_ms, frame.now())) }
            }
            p.typed { (hold.reason) }
            @if let Some(request) = listed.or(hold.lift_request.as_ref()) {
                p.m { (say!("holds-lifting-requested", who = person(&request.requested_by))) }
                @if listed.is_none() {
                    p { b { (person(&request.requested_by)) ": " } (request.reason) }
                    @if may_lift { (approvals::answer(frame, request, &[], Some(say!("approvals-approve")))) }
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
    fn only_its_own_agency_is_offered_to_lift_a_hold_and_the_form_names_both() {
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
        let shown = |role: pb::Role| {
            let mut frame = Frame::of("person/ana", &["TargetingService/LiftHold", "VisitService/GetBill"]);
            frame.grants.push(pb::Grant {
                role: role.into(),
                ..Default::default()
            });
            entry(&frame, &hold, std::slice::from_ref(&customs_request)).into_string()
        };
        let police = shown(pb::Role::Police);
        for part in [
            "/bills/B1",
            "name=\"bill\" value=\"B1\"",
            "AGENCY_POLICE",
            "Request lifting",
        ] {
            assert!(police.contains(part), "{part}: {police}");
        }
        assert!(!shown(pb::Role::Officer).contains("<form"));
    }

    #[test]
    fn a_hold_takes_one_target_and_a_known_agency() {
        let read = |fields: &[(&str, &str)]| request(&Frame::of("person/ana", &[]), &draft(fields)).ok();
        assert_eq!(
            read(&[("container", "msku 123456-5")]).unwrap().agency(),
            pb::Agency::Customs
        );
        for mistyped in ["MSKU1234566", "MSKU123456", "banana"] {
            assert!(read(&[("container", mistyped), ("confirmed", "other")]).is_none());
            assert!(read(&[("container", mistyped), ("confirmed", mistyped)]).is_some());
        }
        assert_eq!(
            [b"CSQU305438", b"ZLXU878210", b"SIMU000000"].map(|one| check_digit(one)),
            [3, 1, 2]
        );
        assert!(read(&[]).is_none() && read(&[("container", "A1"), ("bill", "B1")]).is_none());
        assert!(read(&[("bill", "B1"), ("agency", "NAVY")]).is_none());
    }
}
