//! A case: the verdict in a sentence, the evidence that it rests on, what became of others like it, and the officer's decision.

use axum::extract::Path;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_inspection_request::Target;
use tonic::Code;

use crate::asking::Asking;
use crate::frame::{Frame, View, failed, refused};
use crate::language::say;
use crate::words::{container, event, family, moment, number, seconds, source, span, stage, tier, time};
use crate::{decision, evidence, selection, sums, verdict};

pub(crate) async fn page(asking: Asking, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let request = |consistency: pb::Consistency| pb::GetInspectionRequest {
        target: Some(Target::Inspection(inspection)),
        consistency: consistency.into(),
        ..pb::GetInspectionRequest::default()
    };
    // Whoever has just decided has to see it, on whichever node. While nobody leads, what this node knows is better than nothing.
    let found = match asking
        .inspections()
        .get_inspection(request(pb::Consistency::Lease))
        .await
    {
        Err(status) if status.code() == Code::Unavailable => {
            asking
                .inspections()
                .get_inspection(request(pb::Consistency::Local))
                .await
        }
        found => found,
    };
    let found = match found {
        Ok(found) => found.into_inner(),
        Err(status) if status.code() == Code::NotFound => return refused(&status, "/queue"),
        Err(status) => return failed(&status),
    };
    let case = found.inspection.clone().unwrap_or_default();
    let policy = asking.policies().get_policy(pb::GetPolicyRequest::default()).await;
    let policy = policy.ok().and_then(|found| found.into_inner().policy);
    let title = format!("{}, {}", case.equipment_id, stage(case.stage()));
    let paper = [
        say!("decision"),
        say!("first-officer"),
        say!("second-officer"),
        say!("date-and-time"),
    ];
    let content = html! {
        div.case {
            div {
                (file(&asking, &frame, &case).await)
                (selection::parties(&asking, &frame, &case).await)
                (earlier(&asking, &frame, &case).await)
                @if case.conclusion.is_some() { (others(case.number)) }
                (course(&found.timeline, &found.trace_id))
                p.paper { @for one in &paper { span { (one) } } }
            }
            aside.side { (decision::panel(&frame, &case, &policy.unwrap_or_default())) }
        }
        @if frame.may("InspectionService/Adjudicate") { a.btn.jump href="#decide" { (say!("decide")) } }
        script type="module" src="/decide.js" {}
    };
    frame.page(View::Queue, &title, "", &content)
}

/// Everything that a decision rests on.
pub(crate) async fn file(asking: &Asking, frame: &Frame, case: &pb::Inspection) -> Markup {
    html! {
        (head(frame, case))
        @if let Some(explanation) = &case.explanation { (why(case, explanation)) }
        (evidence::all(asking, case).await)
        (goods(case))
    }
}

fn head(frame: &Frame, case: &pb::Inspection) -> Markup {
    let now = frame.now();
    let concluded = case.conclusion.as_ref();
    let declared = case.manifest.as_ref().map(|manifest| match manifest.goods.first() {
        _ if manifest.empty => say!("empty"),
        Some(first) if manifest.goods.len() > 1 => {
            let more = manifest.goods.len() - 1;
            say!("goods-and-more", goods = &first.description, count = more)
        }
        Some(first) => first.description.clone(),
        None => say!("nothing"),
    });
    html! {
        header {
            h1 { (container(&case.equipment_id)) @if case.exercise.is_some() { " " (mark()) } }
            p.verdict { (verdict::sentence(case)) }
            @if case.second_look.is_some() { p { (verdict::again(case)) } }
            dl.facts {
                @if let Some(concluded) = concluded { div { dt { (say!("proposal")) } dd { (tier(concluded.tier())) } } }
                div { dt { (say!("now")) } dd { (stage(case.stage())) } }
                (selection::facts(case))
                @if let Some(declared) = declared { div { dt { (say!("declared")) } dd { (declared) } } }
                @if let Some(concluded) = concluded { div { dt { (say!("scanned")) } dd { (time(concluded.concluded_at_ms, now)) } } }
                @if let Some(due) = case.due_at_ms { div { dt { (say!("due-to-leave")) } dd { (time(due, now)) @if due > now { ", " (say!("in-so-long", time = span(due - now))) } } } }
                div { dt { (say!("inspection")) } dd { (case.number) } }
            }
        }
    }
}

/// Beside whatever is an exercise.
pub(crate) fn mark() -> Markup {
    html! { span.sim title=(say!("exercise-means")) { (say!("exercise")) } }
}

pub(crate) fn why(case: &pb::Inspection, explanation: &pb::Explanation) -> Markup {
    let (unseen, would_change) = (verdict::unseen(case), verdict::would_change(case));
    html! {
        section.rule #why {
            header { h2 { (say!("why-it-adds-up")) } span.s.m { (say!("ten-decibels-mean")) } }
            div.two {
                div { (sums::all(explanation)) }
                div {
                    @if !unseen.is_empty() {
                        h3 { (say!("what-was-unseen")) }
                        ul.notes.s { @for one in &unseen { li { (one) } } }
                    }
                    @if !would_change.is_empty() {
                        h3.gap { (say!("what-would-change")) }
                        ul.notes.s { @for one in &would_change { li { (one) } } }
                    }
                }
            }
        }
    }
}

pub(crate) fn goods(case: &pb::Inspection) -> Markup {
    let Some(manifest) = &case.manifest else {
        return Markup::default();
    };
    let kilograms = |grams: Option<u64>| {
        grams
            .map(|grams| format!("{} kg", number(grams / 1000)))
            .unwrap_or_default()
    };
    html! {
        section.rule #manifest {
            header { h2 { (source(pb::Modality::Manifest)) } @if !case.source.is_empty() { span.s.m { (say!("from-system", name = &case.source)) } } (evidence::adds(case, pb::Modality::Manifest)) }
            @if manifest.goods.is_empty() { p.m { (say!("no-goods")) } } @else {
                div.wide {
                    table {
                        thead { tr { th { (say!("goods")) } th { (say!("code")) } th { (say!("origin")) } th.r { (say!("packages")) } th.r { (say!("gross")) } } }
                        tbody {
                            @for item in &manifest.goods {
                                tr {
                                    td { (item.description) } td { (item.commodity_code) } td { (item.origin) }
                                    td.r { @if let Some(packages) = item.packages { (number(packages.into())) } } td.r.nw { (kilograms(item.gross_mass_g)) }
                                }
                            }
                        }
                    }
                }
            }
            @if !case.findings.is_empty() {
                ul.notes.s { @for one in &case.findings { li { (verdict::finding(one)) } } }
            }
        }
    }
}

/// What became of this container before.
async fn earlier(asking: &Asking, frame: &Frame, case: &pb::Inspection) -> Markup {
    let request = pb::ListInspectionsRequest {
        stages: vec![pb::Stage::Departed.into()],
        equipment_id: case.equipment_id.clone(),
        page_size: 10,
        view: pb::InspectionView::Basic.into(),
        ..pb::ListInspectionsRequest::default()
    };
    let visits = asking.inspections().list_inspections(request).await;
    let visits = visits.map(|listed| listed.into_inner().inspections).unwrap_or_default();
    html! {
        @if !visits.is_empty() {
            section.rule {
                header { h2 { (say!("earlier-visits")) } }
                table {
                    tbody {
                        @for visit in &visits {
                            tr {
                                td { a href=(format!("/case/{}", visit.number)) { (time(visit.announced_at_ms, frame.now())) } }
                                td { (selection::proposal(visit)) }
                                td { @for one in &visit.adjudications { (decision::decided(one)) " " } }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Where similar cases are. A script brings them onto the page: to look for them takes longer than to make it.
fn others(inspection: u64) -> Markup {
    let address = format!("/case/{inspection}/similar");
    html! {
        section.rule #similar data-from=(address) {
            header { h2 { (say!("similar-cases")) } }
            p { a href=(address) { (say!("look-for-them")) } }
        }
    }
}

pub(crate) async fn similar(asking: Asking, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let request = pb::ListSimilarCasesRequest {
        inspection,
        ..pb::ListSimilarCasesRequest::default()
    };
    let found = match asking.inspections().list_similar_cases(request).await {
        Ok(found) => found.into_inner(),
        Err(status) => return refused(&status, &format!("/case/{inspection}")),
    };
    let content = html! {
        section.rule #similar {
            header { h2 { (say!("similar-cases")) } span.s.m { (say!("among-the-last", count = found.containers)) } }
            @if found.cases.is_empty() { p.m { (say!("none-similar")) } } @else {
                table { tbody { @for one in &found.cases { (like(&frame, one)) } } }
            }
        }
        p.gap { a href=(format!("/case/{inspection}")) { (say!("back")) } }
    };
    frame.page(View::Queue, &say!("similar-cases"), "", &content)
}

fn like(frame: &Frame, one: &pb::SimilarCase) -> Markup {
    let case = one.inspection.clone().unwrap_or_default();
    let shared = [
        (one.family() != pb::ThreatFamily::Unspecified).then(|| family(one.family())),
        (one.source() != pb::Modality::Unspecified).then(|| source(one.source())),
        (!one.chapter.is_empty()).then(|| say!("chapter", number = &one.chapter)),
    ];
    let shared: Vec<_> = shared.into_iter().flatten().collect();
    html! {
        tr {
            td.nw { a href=(format!("/case/{}", case.number)) { (container(&case.equipment_id)) } br; span.s.m { (time(case.announced_at_ms, frame.now())) } }
            td { (one.goods) br; span.s.m { (say!("in-common", what = shared.join(", "))) } }
            td { @for one in &case.adjudications { (decision::decided(one)) " " } }
        }
    }
}

fn course(timeline: &[pb::Event], trace: &str) -> Markup {
    html! {
        section.rule {
            header { h2 { (say!("what-happened")) } @if !trace.is_empty() { span.s.m { (say!("trace")) " " code { (trace) } } } }
            div.wide {
                table {
                    tbody {
                        @for one in timeline {
                            tr {
                                td.nw { (moment(one.at_ms, &seconds(one.at_ms))) }
                                td { (event(one)) }
                                td.m.opt { (one.actor.as_ref().map(|actor| actor.text.clone()).unwrap_or_default()) }
                                td.r { a href=(format!("/log/{}", one.entry)) { (say!("entry-number", number = one.entry)) } }
                            }
                        }
                    }
                }
            }
        }
    }
}
