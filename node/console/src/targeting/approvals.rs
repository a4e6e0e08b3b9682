//! Actions that take two officers. Both officers make the same call: the first requests, and the second approves.

use axum::extract::Form;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::examination_service_client::ExaminationServiceClient;
use portcullis_proto::v1::watchlist_service_client::WatchlistServiceClient;
use tonic::Status;

use super::{HOLDS, WATCHLISTS, client};
use crate::asking::Asking;
use crate::controls::{Draft, case_link, done, reason_form};
use crate::frame::{Frame, refused};
use crate::language::say;
use crate::words::{person, span};

/// The values of `PendingApproval.action`.
pub(super) const LIFT: &str = "lift_hold";
pub(super) const DISMISS: &str = "dismiss_hit";
const WAIVE: &str = "waive";
const REVERSE: &str = "reverse_seizure";

/// `subject` is the container of a hold, and otherwise the inspection. `hit` counts only for a dismissal.
pub(super) fn form(frame: &Frame, action: &str, subject: &str, hit: u32, button: &str) -> Markup {
    let hidden = [
        ("what", action.to_owned()),
        ("subject", subject.to_owned()),
        ("hit", hit.to_string()),
    ];
    reason_form(frame, "/targeting/approvals", &hidden, button)
}

pub(super) fn section(frame: &Frame, pending: &[pb::PendingApproval]) -> Markup {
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
    let subject = match request.inspection {
        Some(inspection) if request.action != LIFT => inspection.to_string(),
        _ => request.equipment_id.clone(),
    };
    html! {
        li {
            header {
                h3 { (case_link(&request.equipment_id, request.inspection)) }
                b.tag.warn { (what) }
                span.m { (say!("approvals-expires", time = span(request.expires_at_ms.saturating_sub(frame.now())))) }
            }
            p { b { (person(&request.requested_by)) ": " } (request.reason) }
            // Without TLS a name is only claimed, and the next officer may use the same browser.
            @if !frame.name.is_empty() && frame.name == request.requested_by {
                p.m { (say!("approvals-own")) }
            } @else if request.action == DISMISS {
                // The second officer has to see both names.
                @let after = request.inspection.unwrap_or(0).saturating_sub(1);
                p { a.btn href=(format!("{WATCHLISTS}?after={after}")) { (say!("approvals-review-hit")) } }
            } @else if frame.may(method) {
                (form(frame, &request.action, &subject, 0, &say!("approvals-approve")))
            }
        }
    }
}

pub(super) async fn approve(asking: Asking, frame: Frame, Form(sent): Form<Vec<(String, String)>>) -> Response {
    let draft = Draft::new(sent);
    let back = if draft.get("what") == DISMISS {
        WATCHLISTS
    } else {
        HOLDS
    };
    match call(asking, &frame, &draft).await {
        Ok(true) => done(back, "requested"),
        Ok(false) => done(back, "approved"),
        Err(status) => refused(&status, back),
    }
}

/// Returns whether the action still waits for a second officer.
async fn call(asking: Asking, frame: &Frame, draft: &Draft) -> Result<bool, Status> {
    let (context, reason) = (draft.context(frame), draft.get("reason").to_owned());
    let inspection = draft.get("subject").parse().unwrap_or(0);
    Ok(match draft.get("what") {
        LIFT => {
            let equipment_id = draft.get("subject").to_owned();
            let request = pb::LiftHoldRequest {
                context,
                equipment_id,
                reason,
            };
            client(&asking).lift_hold(request).await?.get_ref().awaits_officer
        }
        WAIVE => {
            let request = pb::WaiveSelectionRequest {
                context,
                inspection,
                reason,
            };
            client(&asking).waive_selection(request).await?.get_ref().awaits_officer
        }
        REVERSE => {
            let request = pb::ReverseSeizureRequest {
                context,
                inspection,
                reason,
            };
            let mut client = ExaminationServiceClient::new(asking);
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
            let mut client = WatchlistServiceClient::new(asking);
            client.dismiss_hit(request).await?.get_ref().awaits_officer
        }
        _ => return Err(Status::invalid_argument(say!("approvals-unknown"))),
    })
}
