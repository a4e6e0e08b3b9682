//! The case page. The top of the page has everything needed for a decision: status, reason, image, goods, parties and
//! the form. When printed, the page is the complete case record.

use axum::Router;
use axum::extract::{Form, Path};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{get, post};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::headline::{Control, Status as HeadlineStatus};
use tonic::{Code, Status};

use crate::api_client::{ApiClient, is_outcome_unknown};
use crate::controls::notice;
use crate::form::Fields;
use crate::formatting::{container_number, format_duration, format_probability, modality_label, tier_badge, time};
use crate::frame::{Frame, View, load_error_page, refusal_page, status_message};
use crate::inspection::load;
use crate::language::say;
use crate::viewer::{MarkedScan, Tools};
use crate::{
    Backend, bills, call_up, changes, compare, decision, declaration, evidence, examinations, gate, history,
    image_verdicts, notes, score_breakdown, search, selection, targeting, verdict, viewer, visit,
};

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/case/{inspection}", get(page))
        .route("/case/{inspection}/decision", post(decide))
        .route("/case/{inspection}/call-up", post(call_up::submit))
        .route("/case/{inspection}/image", get(viewer::image))
        .route("/originals/{digest}", get(crate::originals::download))
        .route("/case/{inspection}/similar", get(compare::similar_cases_page))
        .route("/case/{inspection}/comparable", get(compare::candidate_thumbnails))
        .route("/case/{inspection}/compare", get(compare::page))
        .route("/case/{inspection}/notes", post(notes::add))
        .route("/case/{inspection}/notes/{note}/retract", post(notes::retract))
}

async fn page(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let fields = Fields(vec![("since".to_owned(), frame.query_param("since").to_owned())]);
    Box::pin(show(api, frame, inspection, &fields, None)).await
}

/// Submits a decision. If it is refused, renders the current case again with the user's input preserved.
async fn decide(
    api: ApiClient,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let fields = Fields(fields);
    let status = match Box::pin(decision::decide(&api, &frame, inspection, &fields)).await {
        Ok(response) => return response,
        Err(status) => status,
    };
    let error_page = refusal_page(&status, &format!("/case/{inspection}"));
    if is_outcome_unknown(&status) || !frame.may_call("InspectionService/Adjudicate") {
        return error_page;
    }
    let mut page = Box::pin(show(api, frame, inspection, &fields, Some(&status))).await;
    match std::mem::replace(page.status_mut(), error_page.status()) {
        StatusCode::OK => page,
        _ => error_page,
    }
}

/// Renders the case page. The field `since` in `fields` is a log entry number, and the page lists the changes after it.
/// If a decision was refused, `fields` also holds the user's input.
async fn show(api: ApiClient, frame: Frame, inspection: u64, fields: &Fields, refusal: Option<&Status>) -> Response {
    let mut response = match load(&api, inspection, pb::InspectionView::Full).await {
        Ok(response) => response,
        Err(status) if status.code() == Code::NotFound => return refusal_page(&status, "/queue"),
        Err(status) => return load_error_page(&status),
    };
    let (api, case) = (&api, &response.inspection.take().unwrap_or_default());
    let policy = api.policies().get_policy(pb::GetPolicyRequest::default()).await;
    let policy = policy
        .ok()
        .and_then(|response| response.into_inner().policy)
        .unwrap_or_default();
    let examination_records = examinations::load_records(api, &frame, inspection).await;
    let release_conditions = gate::render_conditions(&frame, case, &policy, &examination_records.finds);
    let casework = notes::load(api, &frame, inspection).await;
    let casework_error = casework.as_ref().err().map(status_message);
    let casework = casework.unwrap_or_default();
    let scans = viewer::scans_with_notes(case, &casework.notes);
    let tools = || match notes::may_add(&frame, case) {
        true => Tools::Marking(notes::mark_form(&frame, inspection)),
        false => Tools::Viewing,
    };
    let grounds = targeting::grounds(api, &frame, inspection).await;
    // The grounds for targeting the container include a hold's note or a rule's instruction. Show them at the top of
    // the page if they are the reason that the container is waiting.
    let show_grounds_first = matches!(
        case.headline.as_ref().map(pb::Headline::control),
        Some(Control::Hold | Control::Examination | Control::DocumentCheck)
    );
    let links = html! {
        @if !casework.notes.is_empty() { a href="#notes" { (say!("notes-count", count = casework.notes.len())) } }
        @if !case.scans.is_empty() { a href="#scans" { (say!("scans-title", count = case.scans.len())) } }
        @if case.visit.is_some() { a href="#visit" { (say!("visit-title")) } }
        @if case.explanation.is_some() { a href="#why" { (say!("score-breakdown")) } }
        @if !scans.is_empty() { a href=(format!("/case/{inspection}/compare")) { (say!("compare-title")) } }
        @if case.stage() != pb::Stage::Closed && case.exercise.is_none() { a href=(format!("/case/{inspection}/slip")) { (say!("slip-link")) } }
        button.link #print type="button" hidden { (say!("print-record")) }
    };
    let watchlist_hits = match gate::has_condition(case, "watchlist_hit") {
        true => Box::pin(targeting::hits(api, &frame, inspection)).await,
        false => Markup::default(),
    };
    let originals = Box::pin(crate::originals::section(api, &frame, case)).await;
    let related = Box::pin(bills::related_containers_section(api, &frame, case)).await;
    let verdicts = Box::pin(image_verdicts::section(api, &frame, case)).await;
    let has_adverse_image = image_verdicts::is_adverse(case);
    let has_changed = !changes::relevant_events_since(&response.timeline, fields.get("since")).is_empty();
    let panel = Box::pin(decision::panel(
        api,
        &frame,
        case,
        &policy,
        fields,
        changes::last_timeline_entry(&response.timeline),
    ))
    .await;
    let content = html! {
        (notice(visit::confirmation(&frame).or_else(|| call_up::confirmation(&frame))))
        div.case data-container=(case.equipment_id) {
            div.lead {
                p.paper { b { (say!("record-title")) } }
                (render_header(&frame, case, &links, casework.radiation.is_some()))
                div data-live="call-up" { (call_up::control(&frame, case)) }
                div data-live="radiation" { (notes::radiation_section(&casework)) (crate::air::case_warning(case)) }
                @if let Some(casework_error) = &casework_error { div role="alert" { b { (say!("casework-unreadable")) } (casework_error) } }
                div data-live="controls" { (watchlist_hits) (originals) @if show_grounds_first { (grounds) } }
                @if let Some(scan) = scans.first() { (image_section(api, case, scan, &casework.notes, tools()).await) }
                div.declared data-live="declared" { (declaration::goods(case)) (selection::parties(api, &frame, case, search::trader_url).await) }
            }
            aside.side {
                @if let Some(status) = refusal {
                    p.problem #refusal role="alert" {
                        b { (say!("not-done")) ". " }
                        @if has_changed && status.code() == Code::FailedPrecondition { (say!("changes-refused")) } @else { (status_message(status)) }
                    }
                }
                (changes::notice(&format!("/case/{inspection}"), case, &response.timeline, fields.get("since")))
                div data-live="decision" { (panel) }
                div.conditions data-live="conditions" { (release_conditions) @if has_adverse_image { (verdicts) } }
            }
            div.rest {
                (related)
                div data-live="verdicts" { @if !has_adverse_image { (verdicts) } }
                @if let Some(scan) = scans.first() {
                    section.rule { h2 { (say!("image-findings", source = modality_label(scan.evidence.modality()))) } (image_findings(scan)) }
                }
                @for scan in scans.iter().skip(1) {
                    (image_section(api, case, scan, &casework.notes, tools()).await) (image_findings(scan))
                }
                (Box::pin(crate::scans::section(api, &frame, case)).await)
                div data-live="record" {
                    (visit::section(&frame, case))
                    (crate::documents::section(&case.reports))
                    (history::decisions(case, &response.timeline))
                    (crate::air::section(case))
                    (examination_records.section)
                }
                (crate::pilot::case_section(&frame, case, &response.timeline))
                div data-live="notes" { (notes::section(&frame, case, &casework.notes)) }
                div data-live="grounds" { @if !show_grounds_first { (grounds) } }
                (evidence::detector_sections(api, case).await)
                div data-live="declaration" { (declaration::details(case)) }
                (history::earlier_visits(api, case).await)
                @if case.conclusion.is_some() { (compare::similar_cases_placeholder(inspection)) }
                div data-live="history" { (score_breakdown::breakdown(case, false)) (history::timeline(&response)) }
                (history::provenance(&frame, case))
            }
        }
        @if frame.may_call("InspectionService/Adjudicate") { a.btn.jump href="#decide" { (say!("decide")) } }
        (crate::assets::script("/case.js"))
    };
    let title = format!(
        "{}, {}",
        crate::formatting::container_name(&case.equipment_id),
        verdict::status(case)
    );
    frame.page(View::Queue, &title, "", &content)
}

/// Renders a case next to `panel`, omitting everything that officers added to it.
pub(crate) async fn render_evidence_only(
    api: &ApiClient,
    frame: &Frame,
    case: &pb::Inspection,
    panel: &Markup,
) -> Markup {
    let scans = viewer::displayed_scans(case);
    html! {
        div.case {
            div.lead {
                (render_header(frame, case, &Markup::default(), false))
                @for scan in &scans { (image_section(api, case, scan, &[], Tools::Viewing).await) (image_findings(scan)) }
                (declaration::goods(case))
            }
            aside.side { (panel) }
            div.rest { (evidence::detector_sections(api, case).await) (declaration::details(case)) (score_breakdown::breakdown(case, false)) }
        }
    }
}

async fn image_section(
    api: &ApiClient,
    case: &pb::Inspection,
    scan: &MarkedScan<'_>,
    notes: &[pb::CaseNote],
    tools: Tools,
) -> Markup {
    html! {
        section.rule.scan { header { (viewer::heading(case, scan)) } (viewer::figure(api, case, scan, notes, tools).await) }
    }
}

fn image_findings(scan: &MarkedScan<'_>) -> Markup {
    html! { (viewer::marks_table(scan)) (evidence::findings(&scan.evidence.findings)) }
}

/// Renders the page header. It shows the next step only if the release conditions do not already cover it.
fn render_header(frame: &Frame, case: &pb::Inspection, links: &Markup, has_radiation: bool) -> Markup {
    let now = frame.now();
    let concluded = score_breakdown::explained_verdict(case);
    let headline_status = case.headline.as_ref().map(pb::Headline::status);
    let can_examine =
        headline_status == Some(HeadlineStatus::Examination) && frame.may_call("ExaminationService/RecordExamination");
    // The list of release conditions normally warns of radiation. If it does not, the header must.
    let needs_radiation_warning = has_radiation && !gate::has_condition(case, "radiation");
    let left_unreleased = case.headline.as_ref().map(pb::Headline::control) == Some(Control::LeftUnreleased);
    let release_conditions = &case.release_gate;
    let awaits_another_officer = case.awaited.is_some();
    let show_next_step = release_conditions.is_empty()
        || (left_unreleased && case.stage() == pb::Stage::Seized)
        || needs_radiation_warning
        || (awaits_another_officer
            && !gate::has_condition(case, "decision")
            && !matches!(&release_conditions[..], [only] if gate::is_decision(case, &only.kind)));
    let has_find = case.headline.as_ref().is_some_and(|item| !item.finds.is_empty());
    let flagged = !has_find && concluded.is_some_and(|item| selection::recommendation(case, item) != pb::Tier::Release);
    let is_finished = matches!(case.stage(), pb::Stage::Closed | pb::Stage::Seized) || left_unreleased;
    html! {
        header data-live="head" {
            div.title {
                h1 { (container_number(&case.equipment_id)) @if case.exercise.is_some() { " " (exercise_badge()) } }
                span.m { (say!("inspection")) " " (case.number) ", " (case.terminal) }
                nav.noprint aria-label=(say!("case-links")) { (links) }
            }
            p.verdict #headline { (verdict::headline_sentence(case)) }
            @if case.observe_only { p.caution { (say!("case-gate-only-observes")) } }
            (verdict::key_facts(case))
            (crate::checks::section(case, gate::has_condition(case, "unread_value")))
            @if let Some(step) = verdict::next_step(case).filter(|_| show_next_step) {
                p.step.noprint {
                    b { (say!("step-next")) } " " @if needs_radiation_warning { (say!("step-radiation")) } @else { (step) }
                    @if can_examine && !has_radiation && release_conditions.is_empty() { " " a href=(format!("/examinations/{}", case.number)) { (say!("step-open-examination")) } }
                }
            }
            dl.facts {
                (declaration::dangerous_goods(case))
                @if let Some(concluded) = concluded {
                    div { dt { (say!("proposal")) } dd { (tier_badge(selection::recommendation(case, concluded))) } }
                    @if let Some(family) = score_breakdown::headline_family(case).filter(|_| flagged) {
                        div { dt { (say!("likelihood")) } dd { (format_probability(family.probability_ppm)) } }
                    }
                }
                div { (crate::scans::capture_time(case, now)) }
                (selection::facts(case))
                (call_up::facts(case, now))
                @if let Some(due) = case.due_at_ms.filter(|_| case.departed_at_ms.is_none() && !is_finished) {
                    div.noprint { dt { (say!("due-to-leave")) } dd { @if due > now { (say!("in-so-long", time = format_duration(due - now))) } @else { (time(due, now)) } } }
                }
            }
        }
    }
}

/// Renders the badge that marks a case as an exercise.
pub(crate) fn exercise_badge() -> Markup {
    html! { span.sim title=(say!("exercise-means")) { (say!("exercise")) } }
}
