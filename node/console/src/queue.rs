//! What waits for officers, oldest due first.

use axum::extract::{Form, Path};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use crate::asking::Asking;
use crate::case::mark;
use crate::form::Fields;
use crate::frame::{Frame, View, failed, refused};
use crate::language::say;
use crate::words::{container, decibels, family, person, source, span, tier, time};
use crate::{selection, verdict};

/// An officer has a case for so long.
const RESERVED_MS: u64 = 15 * 60_000;
/// From then on a case is about to be late.
const SOON_MS: u64 = 5 * 60_000;

pub(crate) async fn page(asking: Asking, frame: Frame) -> Response {
    match cases(&asking).await {
        Ok(listed) => {
            let hints = [
                ("j k", say!("key-move")),
                ("Enter", say!("key-open")),
                ("c", say!("key-take")),
                ("?", say!("all-keys")),
            ];
            let may_take = frame.may("InspectionService/Adjudicate");
            let content = html! {
                div.queue {
                    section { (list(&frame, &listed)) }
                    aside.side {
                        div.panel #peek {
                            @match listed.cases.first() {
                                Some(first) => (preview(listed.port_time_ms, first)),
                                None => p.m { (say!("nothing-waits")) },
                            }
                        }
                        p.hints.gap {
                            @for (keys, what) in hints.iter().filter(|(key, _)| may_take || *key != "c") {
                                span { @for key in keys.split(' ') { kbd { (key) } " " } (what) }
                            }
                        }
                        p.hints { a href="/practice" { (say!("practise")) } }
                    }
                }
            };
            frame.page(View::Queue, &say!("queue"), "/live/queue", &content)
        }
        Err(status) => failed(&status),
    }
}

pub(crate) async fn live(asking: Asking, frame: Frame) -> Response {
    match cases(&asking).await {
        Ok(listed) => html! { (frame.live()) (list(&frame, &listed)) }.into_response(),
        Err(status) => failed(&status),
    }
}

async fn cases(asking: &Asking) -> Result<pb::ListCasesResponse, Status> {
    let request = pb::ListCasesRequest::default();
    Ok(asking.inspections().list_cases(request).await?.into_inner())
}

/// Takes a case, and opens it.
pub(crate) async fn reserve(
    asking: Asking,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(sent): Form<Vec<(String, String)>>,
) -> Response {
    let sent = Fields(sent);
    let give_back = !sent.get("back").is_empty();
    let request = pb::ReserveInspectionRequest {
        context: frame.context(sent.get("request"), sent.get("officer")),
        inspection,
        lasts_ms: if give_back { 0 } else { RESERVED_MS },
    };
    match asking.inspections().reserve_inspection(request).await {
        Ok(_) if give_back => Redirect::to("/queue").into_response(),
        Ok(_) => Redirect::to(&format!("/case/{inspection}")).into_response(),
        Err(status) => refused(&status, "/queue"),
    }
}

fn list(frame: &Frame, listed: &pb::ListCasesResponse) -> Markup {
    let all: u32 = listed.counts.iter().map(|one| one.count).sum();
    let more = (all as usize).saturating_sub(listed.cases.len());
    html! {
        div #cases {
            h1 { (say!("cases-wait", count = all)) }
            div.facts {
                @if listed.late > 0 { b.late { (say!("so-many-late", count = listed.late)) } }
                @for one in listed.counts.iter().filter(|one| one.count > 0) {
                    span { @if one.tier() == pb::Tier::Unspecified { (say!("without-scan")) } @else { (tier(one.tier())) } " " (one.count) }
                }
                span.m { (say!("decide-by-means")) }
            }
            @if !listed.cases.is_empty() {
                div.wide.gap {
                    table.list aria-label=(say!("cases-in-order")) {
                        thead {
                            tr {
                                th { (say!("decide-in")) } th { (say!("container")) } th { (say!("proposal")) } th { (say!("because")) }
                                th.opt { (say!("declared")) } th { (say!("officer")) }
                            }
                        }
                        tbody { @for case in &listed.cases { (row(frame, listed.port_time_ms, case)) } }
                    }
                }
            }
            @if more > 0 { p.m.gap { (say!("more-due-later", count = more)) } }
        }
    }
}

fn row(frame: &Frame, now: u64, case: &pb::WaitingCase) -> Markup {
    let inspection = case.inspection.clone().unwrap_or_default();
    let address = format!("/case/{}", inspection.number);
    html! {
        tr id=(format!("case-{}", inspection.number)) data-row="" {
            td {
                @match case.decide_by_ms {
                    0 => span.m { (say!("in-exam")) },
                    by if by < now => b.late { (say!("late-by", time = span(now - by))) },
                    by if by - now < SOON_MS => b.soon { (span(by - now)) },
                    by => (span(by - now)),
                }
            }
            td { a href=(address) { (container(&inspection.equipment_id)) } @if inspection.exercise.is_some() { " " (mark()) } }
            td { (selection::proposal(&inspection)) }
            td.why { (verdict::because(case)) template { (preview(now, case)) } }
            td.opt.m { (case.goods) }
            td.s.m { (officer(frame, now, &inspection)) }
        }
    }
}

/// Who works on it, or a button to take it.
fn officer(frame: &Frame, now: u64, inspection: &pb::Inspection) -> Markup {
    let awaited = inspection.awaited.as_ref().filter(|one| one.ends_at_ms > now);
    let reserved = inspection.reservation.as_ref().filter(|one| one.ends_at_ms > now);
    let mine = |by: &str| !frame.name.is_empty() && by == frame.name;
    html! {
        @if let Some(reserved) = reserved {
            @if mine(&reserved.by) { (say!("you")) } @else { (person(&reserved.by)) } ", " (span(reserved.ends_at_ms - now))
        } @else {
            @if let Some(awaited) = awaited {
                @let officers: Vec<_> = awaited.by.iter().map(|by| person(by)).collect();
                (say!("someone-other-than", officers = officers.join(", "))) " "
            }
            @if frame.may("InspectionService/Adjudicate") && !awaited.is_some_and(|awaited| awaited.by.iter().any(|by| mine(by))) {
                form method="post" action=(format!("/case/{}/reserve", inspection.number)) {
                    input type="hidden" name="request" value=(format!("take-{}-{}-{}", inspection.number, inspection.version, person(&frame.name)));
                    button.flat aria-label=(say!("take-container", container = &inspection.equipment_id)) { (say!("take")) }
                }
            }
        }
    }
}

/// The case with the suspicion that its row has been given.
fn inspection_with(case: &pb::WaitingCase) -> pb::Inspection {
    pb::Inspection {
        explanation: case.worst.clone().map(|worst| pb::Explanation {
            families: vec![worst],
            ..pb::Explanation::default()
        }),
        ..case.inspection.clone().unwrap_or_default()
    }
}

fn preview(now: u64, case: &pb::WaitingCase) -> Markup {
    let inspection = case.inspection.clone().unwrap_or_default();
    let address = format!("/case/{}", inspection.number);
    let terms = case.worst.iter().flat_map(|worst| &worst.contributions);
    let mut terms: Vec<_> = terms.filter(|one| one.adds_milli_decibans != 0).collect();
    terms.sort_by_key(|one| -one.adds_milli_decibans);
    html! {
        header { h2 { (container(&inspection.equipment_id)) } span.s.m { (say!("inspection")) " " (inspection.number) } }
        p { (verdict::sentence(&inspection_with(case))) }
        @if let Some(worst) = &case.worst {
            table.s {
                tbody {
                    @for one in &terms { tr { td { (source(one.modality())) } td.r { (decibels(one.adds_milli_decibans, true)) " dB" } } }
                    tr { td { b { (family(worst.family())) ", " (say!("together")) } } td.r { b { (decibels(worst.score_milli_decibans, true)) " dB" } } }
                    tr { td.m { (say!("exam-from")) } td.r.m { (decibels(worst.exam_milli_decibans, false)) " dB" } }
                }
            }
        }
        dl.kv.s {
            @if !case.goods.is_empty() { dt { (say!("declared")) } dd { (case.goods) } }
            @if let Some(concluded) = &inspection.conclusion { dt { (say!("scanned")) } dd { (time(concluded.concluded_at_ms, now)) } }
            @if let Some(due) = inspection.due_at_ms { dt { (say!("due-to-leave")) } dd { (time(due, now)) } }
        }
        a.btn href=(address) { (say!("open-the-case")) " " kbd { "Enter" } }
    }
}
