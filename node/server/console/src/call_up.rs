//! A waiting container's call-up: its window, its missed call-ups, and the form that changes its priority and deadline.

use axum::extract::{Form, Path};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden, form_page, redirect_with_outcome};
use crate::formatting::{time, zone_name};
use crate::frame::{Frame, View};
use crate::input_format::{format_datetime_field, parse_datetime_ms};
use crate::language::{phrase, say};

const AMEND_METHOD: &str = "InspectionService/AmendAnnouncement";
/// The value of the query parameter `done` after a change.
const DONE: &str = "call-up";

/// Renders a window in the port's time zone, with the day unless it starts on that of `now`.
pub(crate) fn window(from_ms: u64, until_ms: u64, now: u64) -> Markup {
    html! { (phrase!("call-up-between", from = time(from_ms, now), until = time(until_ms, from_ms))) " " (zone_name(until_ms)) }
}

/// Renders the entries for the list of facts at the top of the case page.
pub(crate) fn facts(case: &pb::Inspection, now: u64) -> Markup {
    html! {
        @if let Some((from_ms, until_ms)) = case.call_up_from_ms.zip(case.call_up_until_ms) {
            div.noprint #call-up-window { dt { (say!("call-up-window")) } dd { (window(from_ms, until_ms, now)) } }
        }
        @if case.missed_call_ups > 0 {
            div.noprint { dt { (say!("call-up-missed")) } dd { (case.missed_call_ups) } }
            @if case.stage() == pb::Stage::Profiled && case.ready_at_ms > now {
                div.noprint { dt { (say!("call-up-paused")) } dd { (time(case.ready_at_ms, now)) } }
            }
        }
        @if case.priority > 0 && is_waiting(case) {
            div.noprint { dt { (say!("changes-priority")) } dd { (case.priority) } }
        }
    }
}

/// Renders the form for a waiting container, if the user may submit it.
pub(crate) fn control(frame: &Frame, case: &pb::Inspection) -> Markup {
    if !is_waiting(case) || !frame.may_call(AMEND_METHOD) {
        return Markup::default();
    }
    let priority = case.priority.to_string();
    let due = case.due_at_ms.map(format_datetime_field).unwrap_or_default();
    let fields = [
        ("priority", &priority),
        ("shown-priority", &priority),
        ("due", &due),
        ("shown-due", &due),
    ];
    let draft = FormDraft::new(fields.map(|(name, value)| (name.to_owned(), value.clone())).into());
    html! { details.more.noprint #call-up { summary { (say!("call-up-change")) } (form(frame, case.number, &draft)) } }
}

/// Returns the confirmation, if the form redirected to this page.
pub(crate) fn confirmation(frame: &Frame) -> Option<String> {
    (frame.query_param("done") == DONE).then(|| say!("call-up-changed"))
}

pub(crate) async fn submit(
    api: ApiClient,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let (title, case_url) = (say!("call-up-change"), format!("/case/{inspection}"));
    if !frame.may_call(AMEND_METHOD) {
        return forbidden(&frame, View::Queue, &title);
    }
    let mut draft = FormDraft::new(fields);
    match amend(&api, &frame, inspection, &draft).await {
        Ok(()) => return redirect_with_outcome(&case_url, DONE),
        Err(problem) => draft.error = Some(problem),
    }
    let content =
        html! { (form(&frame, inspection, &draft)) p.gap { a href=(case_url) { (say!("exams-open-case")) } } };
    draft.with_error_status(form_page(&frame, View::Queue, &title, &content))
}

async fn amend(api: &ApiClient, frame: &Frame, inspection: u64, draft: &FormDraft) -> Result<(), FormError> {
    let changes = parse_changes(draft)?;
    let response = crate::inspection::load(api, inspection, pb::InspectionView::Basic).await?;
    let case = response.inspection.unwrap_or_default();
    // An amendment names only the container, so an old page could otherwise change its next visit.
    if !is_waiting(&case) {
        return Err(FormError::Input(say!("call-up-too-late")));
    }
    let request = pb::AmendAnnouncementRequest {
        context: draft.request_context(frame),
        equipment_id: case.equipment_id,
        ..changes
    };
    api.inspections().amend_announcement(request).await?;
    Ok(())
}

/// Returns only the values that the user changed, so that the others still follow rules and the terminal.
fn parse_changes(draft: &FormDraft) -> Result<pb::AmendAnnouncementRequest, FormError> {
    let is_changed = |name: &str| draft.get(name) != draft.get(&format!("shown-{name}"));
    let due_at_ms = draft.parse_optional("due", parse_datetime_ms, || say!("call-up-no-time"))?;
    if due_at_ms.is_none() && is_changed("due") {
        return Err(FormError::Input(say!("call-up-deadline-stays")));
    }
    Ok(pb::AmendAnnouncementRequest {
        priority: Some(parse_priority(draft)?).filter(|_| is_changed("priority")),
        due_at_ms: due_at_ms.filter(|_| is_changed("due")),
        ..Default::default()
    })
}

/// Parses the field of [`priority_input`]. An empty one is 0.
pub(crate) fn parse_priority(draft: &FormDraft) -> Result<u32, FormError> {
    let priority = draft.parse_optional(
        "priority",
        |text| text.parse::<u8>().ok(),
        || say!("call-up-no-priority"),
    )?;
    Ok(priority.map_or(0, u32::from))
}

pub(crate) fn priority_input(draft: &FormDraft) -> Markup {
    html! { label { span { (say!("call-up-priority")) } input type="number" name="priority" value=(draft.get("priority")) min="0" max=(u8::MAX); } }
}

fn form(frame: &Frame, inspection: u64, draft: &FormDraft) -> Markup {
    html! {
        form.stacked method="post" action=(format!("/case/{inspection}/call-up")) {
            (draft.error_and_request_id())
            @for name in ["shown-priority", "shown-due"] { input type="hidden" name=(name) value=(draft.get(name)); }
            div.halves {
                (priority_input(draft))
                label { span { (say!("due-to-leave")) " (" (zone_name(frame.now())) ")" } input type="datetime-local" name="due" value=(draft.get("due")); }
            }
            (frame.name_field())
            div { button { (say!("call-up-save")) } }
        }
    }
}

fn is_waiting(case: &pb::Inspection) -> bool {
    matches!(
        case.stage(),
        pb::Stage::Announced | pb::Stage::Profiled | pb::Stage::Queued
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;
    use crate::language::in_german;

    /// 2026-01-05 06:00 UTC.
    const MORNING_MS: u64 = 1_767_592_800_000;
    const HOUR_MS: u64 = 3_600_000;

    fn changes(priority: &str, due: &str) -> Option<(Option<u32>, Option<u64>)> {
        let shown = [("shown-priority", "5"), ("shown-due", "2026-01-05T09:00")];
        let request = parse_changes(&draft(&[shown, [("priority", priority), ("due", due)]].concat())).ok()?;
        Some((request.priority, request.due_at_ms))
    }

    #[test]
    fn the_form_sends_only_what_was_changed_and_refuses_bad_values() {
        assert_eq!(changes("9", "2026-01-05T09:00"), Some((Some(9), None)));
        assert_eq!(changes("", "2026-01-05T09:00"), Some((Some(0), None)));
        assert_eq!(
            in_german(|| changes("5", "2026-01-05T07:00")),
            Some((None, Some(MORNING_MS)))
        );
        for (priority, due) in [
            ("256", "2026-01-05T09:00"),
            ("high", "2026-01-05T09:00"),
            ("5", "soon"),
            ("5", ""),
        ] {
            assert_eq!(changes(priority, due), None, "{priority} {due}");
        }
    }

    #[test]
    fn facts_show_the_window_and_the_pause_in_the_port_time_zone() {
        let case = pb::Inspection {
            stage: pb::Stage::Profiled.into(),
            ready_at_ms: MORNING_MS + HOUR_MS / 4,
            call_up_from_ms: Some(MORNING_MS + HOUR_MS),
            call_up_until_ms: Some(MORNING_MS + 2 * HOUR_MS),
            missed_call_ups: 2,
            ..Default::default()
        };
        let shown = in_german(|| facts(&case, MORNING_MS)).into_string();
        for part in [">08:00<", ">09:00<", "CET", "<dd>2</dd>", ">07:15<"] {
            assert!(shown.contains(part), "{part}: {shown}");
        }
        assert_eq!(facts(&pb::Inspection::default(), MORNING_MS).into_string(), "");
    }
}
