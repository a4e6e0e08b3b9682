//! Actions that take two officers. Both officers make the same call: the first requests, and the second approves.

use axum::extract::Form;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::examination_service_client::ExaminationServiceClient;
use portcullis_proto::v1::watchlist_service_client::WatchlistServiceClient;
use tonic::Status;

use super::{HOLDS, WATCHLISTS, client};
use crate::api_client::ApiClient;
use crate::controls::{Draft, bill_address, bill_link, case_link, done, reason_form};
use crate::frame::{Frame, refused};
use crate::language::say;
use crate::words::{agency, person, span};

/// The values of `PendingApproval.action`.
pub(super) const LIFT: &str = "lift_hold";
pub(super) const DISMISS: &str = "dismiss_hit";
const WAIVE: &str = "waive";
const REVERSE: &str = "reverse_seizure";

const GET_BILL: &str = "VisitService/GetBill";

/// `subject` is the inspection. `more` are the further fields of a dismissal.
pub(super) fn form(frame: &Frame, action: &str, subject: &str, more: &[(&str, String)], button: &str) -> Markup {
    let hidden = [("what", action.to_owned()), ("subject", subject.to_owned())];
    reason_form(frame, "/targeting/approvals", &[&hidden[..], more].concat(), button)
}

/// Requests or approves the lifting of one agency's hold on a container, or else on a bill.
pub(super) fn lift_form(frame: &Frame, container: &str, bill: &str, agency: pb::Agency, button: &str) -> Markup {
    let hidden = [
        ("what", LIFT.to_owned()),
        ("subject", container.to_owned()),
        ("bill", bill.to_owned()),
        ("agency", agency.as_str_name().to_owned()),
    ];
    reason_form(frame, "/targeting/approvals", &hidden, button)
}

/// The field `agency` of a form. A form without it is about customs' hold.
pub(super) fn agency_of(draft: &Draft) -> Result<i32, Status> {
    match draft.get("agency") {
        "" => Ok(pb::Agency::Customs.into()),
        name => pb::Agency::from_str_name(name)
            .map(i32::from)
            .ok_or_else(|| Status::invalid_argument(say!("approvals-unknown"))),
    }
}

/// The container or the bill that a hold or a request is about. Other agencies may open neither.
pub(super) fn target(frame: &Frame, container: &str, inspection: Option<u64>, bill: &str) -> Markup {
    html! {
        @if bill.is_empty() {
            (case_link(container, inspection.filter(|_| frame.may("InspectionService/GetInspection"))))
        } @else {
            (say!("visit-bill")) " " @if frame.may(GET_BILL) { (bill_link(bill)) } @else { (bill) }
        }
    }
}

/// The page that shows the holds on a bill, or on a container if `bill` is empty.
pub(super) fn page_of(frame: &Frame, bill: &str) -> String {
    match !bill.is_empty() && frame.may(GET_BILL) {
        true => bill_address(bill),
        false => HOLDS.to_owned(),
    }
}

pub(crate) fn section(frame: &Frame, pending: &[pb::PendingApproval]) -> Markup {
    html! {
        @if !pending.is_empty() {
            section.rule #approvals {
                header { h2 { (say!("approvals-title")) } }
                ul.entries { @for request in pending { (entry(frame, request)) } }
            }
        }
    }
}

fn entry(frame: &Frame, request: &pb::PendingApproval) -> Markup {
    let (what, method) = match request.action.as_str() {
        LIFT => (say!("approvals-lift"), "TargetingService/LiftHold"),
        DISMISS => (say!("approvals-dismiss"), "WatchlistService/DismissHit"),
        WAIVE => (say!("approvals-waive"), "TargetingService/WaiveSelection"),
        REVERSE => (say!("approvals-reverse"), "ExaminationService/ReverseSeizure"),
        other => (other.to_owned(), ""),
    };
    let subject = request
        .inspection
        .map_or_else(|| request.equipment_id.clone(), |inspection| inspection.to_string());
    html! {
        li {
            header {
                h3 { (target(frame, &request.equipment_id, request.inspection, &request.bill)) }
                b.tag.warn { (what) }
                @if request.action == LIFT { span.tag { (agency(request.agency())) } }
                span.m { (say!("approvals-expires", time = span(request.expires_at_ms.saturating_sub(frame.now())))) }
            }
            p { b { (person(&request.requested_by)) ": " } (request.reason) }
            // Without TLS a name is only claimed, and the next officer may use the same browser.
            @if !frame.name.is_empty() && frame.name == request.requested_by {
                p.m { (say!("approvals-own")) }
            } @else if request.action == DISMISS {
                // The second officer has to see both names.
                p { a.btn href=(format!("/case/{}#hits", request.inspection.unwrap_or(0))) { (say!("approvals-review-hit")) } }
            } @else if request.action == LIFT {
                @if frame.may(method) && frame.acts_for(request.agency()) {
                    (lift_form(frame, &request.equipment_id, &request.bill, request.agency(), &say!("approvals-approve")))
                }
            } @else if frame.may(method) {
                (form(frame, &request.action, &subject, &[], &say!("approvals-approve")))
            }
        }
    }
}

pub(super) async fn approve(api: ApiClient, frame: Frame, Form(sent): Form<Vec<(String, String)>>) -> Response {
    let draft = Draft::new(sent);
    let back = &match draft.get("what") {
        DISMISS if !draft.get("on-case").is_empty() => {
            format!("/case/{}", draft.get("subject").parse().unwrap_or(0_u64))
        }
        DISMISS => WATCHLISTS.to_owned(),
        _ => page_of(&frame, draft.get("bill")),
    };
    match call(api, &frame, &draft).await {
        Ok(true) => done(back, "requested"),
        Ok(false) => done(back, "approved"),
        Err(status) => refused(&status, back),
    }
}

/// Returns whether the action still waits for a second officer.
async fn call(api: ApiClient, frame: &Frame, draft: &Draft) -> Result<bool, Status> {
    let (context, reason) = (draft.context(frame), draft.get("reason").to_owned());
    let inspection = draft.get("subject").parse().unwrap_or(0);
    Ok(match draft.get("what") {
        LIFT => {
            let equipment_id = draft.get("subject").to_owned();
            let request = pb::LiftHoldRequest {
                context,
                equipment_id,
                reason,
                agency: agency_of(draft)?,
                bill: draft.get("bill").to_owned(),
            };
            client(&api).lift_hold(request).await?.get_ref().awaits_officer
        }
        WAIVE => {
            let request = pb::WaiveSelectionRequest {
                context,
                inspection,
                reason,
            };
            client(&api).waive_selection(request).await?.get_ref().awaits_officer
        }
        REVERSE => {
            let request = pb::ReverseSeizureRequest {
                context,
                inspection,
                reason,
            };
            let mut client = ExaminationServiceClient::new(api);
            client.reverse_seizure(request).await?.get_ref().awaits_officer
        }
        DISMISS => {
            let hit = draft.get("hit").parse().unwrap_or(0);
            let request = pb::DismissHitRequest {
                context,
                inspection,
                hit,
                reason,
            };
            let mut client = WatchlistServiceClient::new(api);
            client.dismiss_hit(request).await?.get_ref().awaits_officer
        }
        _ => return Err(Status::invalid_argument(say!("approvals-unknown"))),
    })
}
