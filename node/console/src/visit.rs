//! The visit section of a case page: arrival and departure details, and the forms to permit a move or close the visit.

use axum::Router;
use axum::extract::{Form, Path};
use axum::response::Response;
use axum::routing::post;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{
    CALL, Draft, Problem, REASON_MAX, address, bill_link, call_search, done, forbidden, form_page, warned,
};
use crate::frame::{Frame, View};
use crate::language::{phrase, say};
use crate::selection::role;
use crate::words::{agency, call_name, dated, direction, person, span};

const HOUR_MS: u64 = 3_600_000;
/// Matches the API's limit.
const HOURS_MAX: u64 = 72;

/// An officer's action on a visit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Act {
    Permit,
    CancelPermit,
    Close,
}

impl Act {
    const ALL: [Self; 3] = [Self::Permit, Self::CancelPermit, Self::Close];

    /// Returns the last segment of the action's URL, which is also the value of the `done` query parameter.
    fn keyword(self) -> &'static str {
        match self {
            Self::Permit => "permit",
            Self::CancelPermit => "cancel-permit",
            Self::Close => "close",
        }
    }

    fn method(self) -> &'static str {
        match self {
            Self::Permit => "VisitService/PermitMove",
            Self::CancelPermit => "VisitService/CancelPermit",
            Self::Close => "VisitService/CloseVisit",
        }
    }

    fn label(self) -> String {
        match self {
            Self::Permit => say!("permit-issue"),
            Self::CancelPermit => say!("permit-cancel"),
            Self::Close => say!("visit-close"),
        }
    }

    /// Returns whether to offer the action. This only hides actions that the ledger would refuse; the ledger enforces
    /// the rules.
    fn applies(self, case: &pb::Inspection) -> bool {
        let permit = case.visit.as_ref().and_then(|visit| visit.permit.as_ref());
        let in_transit = permit.is_some_and(|permit| permit.left_at_ms.is_some());
        let stage = case.stage();
        match self {
            _ if has_ended(case) => false,
            Self::Permit => {
                !in_transit && case.exercise.is_none() && !matches!(stage, pb::Stage::Seized | pb::Stage::InPass)
            }
            Self::CancelPermit => permit.is_some() && !in_transit,
            Self::Close => !matches!(stage, pb::Stage::Assigned | pb::Stage::InPass),
        }
    }
}

pub(crate) fn routes() -> Router<Backend> {
    Act::ALL.into_iter().fold(Router::new(), |routes, act| {
        let handler = move |api: ApiClient,
                            frame: Frame,
                            Path(inspection): Path<u64>,
                            Form(sent): Form<Vec<(String, String)>>| {
            submit(api, frame, inspection, act, Draft::new(sent))
        };
        routes.route(&format!("/case/{{inspection}}/{}", act.keyword()), post(handler))
    })
}

async fn submit(api: ApiClient, frame: Frame, inspection: u64, act: Act, mut draft: Draft) -> Response {
    if !frame.may(act.method()) {
        return forbidden(&frame, View::Queue, &act.label());
    }
    let case = format!("/case/{inspection}");
    match write(&api, &frame, inspection, act, &draft).await {
        Ok(applied) => return done(&case, &warned(act.keyword(), applied)),
        Err(problem) => draft.problem = Some(problem),
    }
    let content =
        html! { (form(&frame, inspection, act, &draft)) p.gap { a href=(case) { (say!("exams-open-case")) } } };
    draft.respond(form_page(&frame, View::Queue, &act.label(), &content))
}

async fn write(
    api: &ApiClient,
    frame: &Frame,
    inspection: u64,
    act: Act,
    draft: &Draft,
) -> Result<Option<pb::Applied>, Problem> {
    let (context, reason, mut visits) = (draft.context(frame), draft.get("reason").to_owned(), api.visits());
    Ok(match act {
        Act::Permit => {
            let request = pb::PermitMoveRequest {
                context,
                inspection,
                destination: draft.get("destination").to_owned(),
                within_ms: transit_ms(draft)?,
                returns: !draft.get("returns").is_empty(),
                reason,
            };
            visits.permit_move(request).await?.into_inner().applied
        }
        Act::CancelPermit => {
            let request = pb::CancelPermitRequest {
                context,
                inspection,
                reason,
            };
            visits.cancel_permit(request).await?.into_inner().applied
        }
        Act::Close => {
            let request = pb::CloseVisitRequest {
                context,
                inspection,
                reason,
            };
            visits.close_visit(request).await?.into_inner().applied
        }
    })
}

fn transit_ms(draft: &Draft) -> Result<u64, Problem> {
    let hours = draft
        .get("hours")
        .parse()
        .ok()
        .filter(|hours| (1..=HOURS_MAX).contains(hours));
    let hours: u64 = hours.ok_or_else(|| Problem::Input(say!("permit-no-hours", most = HOURS_MAX)))?;
    Ok(hours * HOUR_MS)
}

fn form(frame: &Frame, inspection: u64, act: Act, draft: &Draft) -> Markup {
    html! {
        form.stacked method="post" action=(format!("/case/{inspection}/{}", act.keyword())) {
            (draft.head())
            @match act {
                Act::Permit => {
                    p.m { (say!("permit-means")) }
                    div.halves {
                        (draft.text("destination", &say!("permit-destination"), 64, true))
                        label { span { (say!("permit-hours")) } input type="number" name="hours" value=(draft.get("hours")) min="1" max=(HOURS_MAX) required; }
                    }
                    div.ticks { label { input type="checkbox" name="returns" value="1" checked[!draft.get("returns").is_empty()]; (say!("permit-returns")) } }
                }
                Act::CancelPermit => {}
                Act::Close => p.caution { (say!("visit-close-means")) },
            }
            (draft.text("reason", &say!("input-reason-for-the-log"), REASON_MAX, true))
            (frame.name_field())
            div { button { (act.label()) } }
        }
    }
}

/// Returns the confirmation message for the action that redirected to this page.
pub(crate) fn confirmation(frame: &Frame) -> Option<String> {
    let done = frame.parameter("done");
    Some(match Act::ALL.into_iter().find(|act| act.keyword() == done) {
        Some(Act::Permit) => say!("permit-done"),
        Some(Act::CancelPermit) => say!("permit-done-cancelled"),
        Some(Act::Close) => say!("visit-done-closed"),
        None if done == "requested" => say!("approvals-done-requested"),
        None if done == "identified" => say!("scan-identified"),
        None if done == "rejected" => say!("approvals-done-rejected"),
        None if done == "approved" => say!("approvals-done"),
        None => return None,
    })
}

fn has_ended(case: &pb::Inspection) -> bool {
    matches!(
        case.stage(),
        pb::Stage::Departed | pb::Stage::Withdrawn | pb::Stage::Closed
    )
}

/// Renders the visit section of the case page.
pub(crate) fn section(frame: &Frame, case: &pb::Inspection) -> Markup {
    let may = frame.status.cluster_version >= 4 && frame.decides_at(&case.terminal);
    let acts = Vec::from_iter(
        Act::ALL
            .into_iter()
            .filter(|act| may && frame.may(act.method()) && act.applies(case)),
    );
    html! {
        @if case.visit.is_some() || !acts.is_empty() {
            section.rule.noprint[case.visit.is_none()] #visit {
                header { h2 { (say!("visit-title")) } }
                (facts(case, true))
                @for act in acts {
                    details.more.noprint { summary { (act.label()) } (form(frame, case.number, act, &Draft::new(Vec::new()))) }
                }
            }
        }
    }
}

/// Renders the visit section for a case file, without links or forms.
pub(crate) fn record(case: &pb::Inspection) -> Markup {
    html! { @if case.visit.is_some() { section.rule #visit { header { h2 { (say!("visit-title")) } } (facts(case, false)) } } }
}

fn facts(case: &pb::Inspection, linked: bool) -> Markup {
    let Some(visit) = &case.visit else {
        return Markup::default();
    };
    let routing = visit.routing.clone().unwrap_or_default();
    let link = |to: String, text: String| html! { @if linked { a href=(to) { (text) } } @else { (text) } };
    let bill = |number: &str| html! { @if linked { (bill_link(number)) } @else { (number) } };
    let calls = [
        (say!("visit-inbound"), &routing.inbound),
        (say!("visit-outbound"), &routing.outbound),
    ];
    let ports = [
        (say!("visit-loading-port"), &routing.loading_port),
        (say!("visit-discharge-port"), &routing.discharge_port),
    ];
    html! {
        dl.kv {
            @if routing.direction() != pb::Direction::Unspecified { dt { (say!("visit-direction")) } dd { (direction(routing.direction())) } }
            @for (name, call) in calls {
                @if let Some(call) = call {
                    dt { (name) }
                    dd {
                        (link(call_address(case, call), call_name(call)))
                        @if let Some(at) = call.arrives_at_ms { ", " (say!("call-arrives")) " " (dated(at)) }
                        @if let Some(at) = call.departs_at_ms { ", " (say!("call-departs")) " " (dated(at)) }
                    }
                }
            }
            @for (name, port) in ports { @if !port.is_empty() { dt { (name) } dd { (port) } } }
            @for (name, house) in [(say!("visit-master-bills"), false), (say!("visit-house-bills"), true)] {
                @let bills = Vec::from_iter(routing.bills.iter().filter(|one| one.house == house));
                @if !bills.is_empty() { dt { (name) } dd { @for (at, one) in bills.iter().enumerate() { @if at > 0 { ", " } (bill(&one.number)) } } }
            }
            @if let Some(at) = visit.arrived_at_ms {
                dt { (say!("visit-arrival")) }
                dd { @if visit.arrival() == pb::ArrivalMode::Discharge { (say!("visit-discharged")) } @else { (say!("visit-gate-in")) } ", " (dated(at)) }
            }
            @if let Some(one) = &visit.permit { dt { (say!("permit")) } dd { (permit(one)) } }
            @for hold in &visit.holds {
                dt { (say!("visit-hold")) }
                dd {
                    b { (agency(hold.agency())) }
                    @if !hold.bill.is_empty() { ", " (say!("visit-bill")) " " (bill(&hold.bill)) }
                    ", " (person(&hold.placed_by)) ", " (dated(hold.placed_at_ms))
                }
            }
            @if let Some(find) = &visit.related_find {
                dt { (say!("visit-related-find")) }
                dd {
                    (link(format!("/case/{}", find.inspection), format!("{} {}", say!("inspection"), find.inspection)))
                    ", " (say!("visit-bill")) " " (bill(&find.bill))
                    @if find.reviewed { ", " (say!("visit-find-reviewed")) }
                }
            }
            @for one in &visit.collectors { dt { (say!("collector")) } dd { (collector(one)) } }
            @if let Some(closure) = &visit.closure {
                dt { @if case.stage() == pb::Stage::Closed { (say!("status-closed")) } @else { (say!("visit-closed")) } }
                dd { @if closure.later_visit { (say!("visit-closed-later")) } @else if closure.unannounced { (say!("visit-closed-unannounced")) } @else if closure.left_early { (say!("visit-closed-left-early")) } @else if closure.identified { (say!("visit-closed-identified")) } @else { (say!("visit-closed-by-officer")) " " span.typed { (closure.reason) } } }
            }
        }
    }
}

/// Returns the URL for a vessel call. A call only has a page while it has open inspections, so ended visits link to the
/// search.
fn call_address(case: &pb::Inspection, call: &pb::VesselCall) -> String {
    if has_ended(case) {
        return call_search(call);
    }
    let vessel = if call.vessel_id.is_empty() {
        &call.vessel_name
    } else {
        &call.vessel_id
    };
    let text = format!("{vessel} {}", call.voyage);
    address(CALL, &[("vessel", text.trim()), ("terminal", &case.terminal)])
}

fn permit(permit: &pb::Permit) -> Markup {
    html! {
        (say!("permit-to", destination = &permit.destination, time = span(permit.within_ms)))
        @if permit.returns { ", " (say!("permit-and-back")) }
        @if !permit.by.is_empty() { " (" (person(&permit.by)) ")" }
        ". "
        @match permit.left_at_ms.zip(permit.due_at_ms) {
            Some((left, due)) => b { (phrase!("permit-in-transit", left = dated(left), due = dated(due))) },
            None => (phrase!("permit-unused", until = dated(permit.expires_at_ms))),
        }
    }
}

/// Renders a collector's check results. Names are omitted here; authorised users see them in the list of parties.
fn collector(collector: &pb::Collector) -> Markup {
    let roles = Vec::from_iter(collector.parties.iter().map(|party| role(party.role()))).join(", ");
    html! {
        @match collector.identity_check() {
            pb::IdentityCheck::Passed => (say!("collector-passed")),
            pb::IdentityCheck::Failed => span.hazard { (say!("collector-failed")) },
            pb::IdentityCheck::Unspecified => (say!("collector-unchecked")),
        }
        @if !collector.listed_on.is_empty() { " " span.hazard { (say!("collector-listed", lists = collector.listed_on.join(", "))) } }
        @if collector.unscreened { " " span.hazard { (say!("collector-unscreened")) } }
        @if !roles.is_empty() { " " span.m { (say!("collector-reported", roles = roles)) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;
    use crate::language::in_german;

    fn case(stage: pb::Stage, permit: Option<pb::Permit>) -> pb::Inspection {
        let routing = pb::Routing {
            inbound: Some(pb::VesselCall {
                vessel_name: "A&B <Star>".to_owned(),
                voyage: "42".to_owned(),
                ..Default::default()
            }),
            bills: vec![pb::Bill {
                number: "B1".to_owned(),
                house: true,
            }],
            ..Default::default()
        };
        pb::Inspection {
            stage: stage.into(),
            terminal: "T1".to_owned(),
            visit: Some(pb::Visit {
                routing: Some(routing),
                permit,
                closure: (stage == pb::Stage::Closed).then(pb::Closure::default),
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    #[test]
    fn the_page_links_to_call_and_bill_and_a_file_does_not() {
        let shown = section(&Frame::of("person/ana", &[]), &case(pb::Stage::Held, None)).into_string();
        let call = "/vessels/call?vessel=A%26B%20%3CStar%3E%2042&amp;terminal=T1\">A&amp;B &lt;Star&gt; 42<";
        assert!(
            shown.contains(call) && shown.contains("/bills/B1") && !shown.contains("<form"),
            "{shown}"
        );
        let closed = in_german(|| record(&case(pb::Stage::Closed, None))).into_string();
        assert!(
            closed.contains("Ohne Freigabe abgeschlossen") && !closed.contains("href"),
            "{closed}"
        );
    }

    #[test]
    fn only_an_unused_permit_is_cancelled_and_an_ended_visit_takes_nothing() {
        let offered = |stage, permit| {
            let case = case(stage, permit);
            Vec::from_iter(Act::ALL.into_iter().filter(|act| act.applies(&case)))
        };
        let used = pb::Permit {
            left_at_ms: Some(1),
            ..Default::default()
        };
        assert_eq!(offered(pb::Stage::Held, None), [Act::Permit, Act::Close]);
        assert_eq!(offered(pb::Stage::Held, Some(pb::Permit::default())), Act::ALL);
        assert_eq!(offered(pb::Stage::Held, Some(used)), [Act::Close]);
        assert_eq!(offered(pb::Stage::Closed, Some(pb::Permit::default())), []);
    }

    #[test]
    fn a_transit_time_is_whole_hours_up_to_three_days() {
        let read = |hours: &str| transit_ms(&draft(&[("hours", hours)])).ok();
        assert_eq!(read("72"), Some(72 * HOUR_MS));
        assert_eq!(["", "0", "73", "1.5", "18446744073709551615"].map(read), [None; 5]);
    }
}
