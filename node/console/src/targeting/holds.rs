//! Holds and tip-offs. Their page also has the pending approvals and the scan budget.

use axum::extract::{Form, Query};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::{HOLDS, approvals, budget, client, tab};
use crate::asking::Asking;
use crate::controls::{Draft, FRESH, address, case_link, done, forbidden, form_page};
use crate::frame::{Frame, View, failed};
use crate::language::say;
use crate::words::{person, stage, time};

/// The API's limit for the reason of a hold, in bytes.
const NOTE_MAX: usize = 4096;
const PLACE: &str = "TargetingService/PlaceHold";

/// `?container=` fills in the form, so that other pages can link to it.
pub(super) async fn page(asking: Asking, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    show(&asking, &frame, &Draft::new(query)).await
}

pub(super) async fn place(asking: Asking, frame: Frame, Form(sent): Form<Vec<(String, String)>>) -> Response {
    if !frame.may(PLACE) {
        return forbidden(&frame, View::Targeting, &say!("targeting-title"));
    }
    let mut draft = Draft::new(sent);
    let request = pb::PlaceHoldRequest {
        context: draft.context(&frame),
        equipment_id: draft.get("container").to_owned(),
        reason: draft.lines("reason"),
    };
    match client(&asking).place_hold(request).await {
        Ok(placed) if placed.get_ref().inspection.is_some() => done(HOLDS, "held"),
        Ok(_) => done(HOLDS, "tip-off"),
        Err(status) => {
            draft.problem = Some(status.into());
            draft.respond(show(&asking, &frame, &draft).await)
        }
    }
}

async fn show(asking: &Asking, frame: &Frame, draft: &Draft) -> Response {
    if !frame.may("TargetingService/ListHolds") {
        return forbidden(frame, View::Targeting, &say!("targeting-title"));
    }
    if draft.is_interrupted() {
        return form_page(frame, View::Targeting, &say!("targeting-title"), &form(frame, draft));
    }
    let found = async {
        let mut client = client(asking);
        let after = draft.get("after").to_owned();
        let holds = client
            .list_holds(pb::ListHoldsRequest {
                after,
                consistency: FRESH,
            })
            .await?;
        let pending = client
            .list_approvals(pb::ListApprovalsRequest { consistency: FRESH })
            .await?;
        let budget = client
            .get_selection_status(pb::GetSelectionStatusRequest::default())
            .await?;
        Ok::<_, Status>((holds.into_inner(), pending.into_inner().approvals, budget.into_inner()))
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
                    ul.entries { @for hold in &listed.holds { (entry(frame, hold, &pending)) } }
                    @if let Some(last) = listed.holds.last().filter(|_| listed.more) {
                        p.gap { a.btn href=(address(HOLDS, &[("after", &last.equipment_id)])) { (say!("input-next-page")) } }
                    }
                }
            }
            div {
                @if frame.may(PLACE) { (form(frame, draft)) }
                (budget::panel(&budget))
            }
        }
    };
    tab(frame, HOLDS, draft.get("done"), &content)
}

fn form(frame: &Frame, draft: &Draft) -> Markup {
    html! {
        form.panel.stacked #hold method="post" action=(format!("{HOLDS}#hold")) {
            h2 { (say!("holds-new")) }
            (draft.head())
            (draft.text("container", &say!("holds-container"), 32, true))
            (draft.area("reason", &say!("holds-reason"), NOTE_MAX, true))
            (frame.name_field())
            button.go { (say!("holds-place")) }
            p.s.m { (say!("holds-means")) }
        }
    }
}

fn entry(frame: &Frame, hold: &pb::ContainerHold, pending: &[pb::PendingApproval]) -> Markup {
    let is_lifting =
        |one: &&pb::PendingApproval| one.action == approvals::LIFT && one.equipment_id == hold.equipment_id;
    html! {
        li {
            header {
                h3 { (case_link(&hold.equipment_id, hold.inspection)) }
                span { @if hold.inspection.is_some() { (stage(hold.stage())) } @else { (say!("holds-not-announced")) } }
                span.m { (person(&hold.placed_by)) ", " (time(hold.placed_at_ms, frame.now())) }
            }
            p.typed { (hold.reason) }
            @if let Some(request) = pending.iter().find(is_lifting) {
                p.m { (say!("holds-lifting-requested", who = person(&request.requested_by))) }
            } @else if frame.may("TargetingService/LiftHold") {
                details.more {
                    summary { (say!("holds-lift")) }
                    (approvals::form(frame, approvals::LIFT, &hold.equipment_id, 0, &say!("holds-request-lifting")))
                }
            }
        }
    }
}
