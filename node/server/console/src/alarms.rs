//! The alarms page: lists alarms and lets users acknowledge or shelve them.

use std::collections::BTreeMap;

use axum::extract::Form;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Code;

use crate::api_client::ApiClient;
use crate::form::Fields;
use crate::formatting::{container_number, person_name, time};
use crate::frame::{
    Frame, View, alarm_description, format_sentence, kind_and_subject, lanes_link, priority_badge, refusal_page,
    remedy, request_id_field, status_message,
};
use crate::language::say;

/// How long a shelved alarm stays hidden, in milliseconds.
const SHELVE_DURATION_MS: u64 = 8 * 3_600_000;

pub(crate) async fn page(api: ApiClient, frame: Frame) -> Response {
    let mut instruction = None;
    if frame.may_call("CaseworkService/GetSafetyInstruction") {
        let request = pb::GetSafetyInstructionRequest::default();
        instruction = Some(
            api.casework()
                .get_safety_instruction(request)
                .await
                .map(|response| response.into_inner().text),
        );
    }
    let content = html! {
        h1 { (say!("how-many-alarms", count = frame.alarms().len())) }
        (crate::mail::link(&frame))
        (render_groups(&frame))
        @for alarm in frame.alarms() { (render_alarm(&frame, alarm, instruction.as_ref().and_then(|text| text.as_deref().ok()))) }
        @if let Some(instruction) = &instruction { (render_safety_instruction(&frame, instruction)) }
    };
    frame.page(View::Alarms, &say!("alarms"), "", &content)
}

/// Sets the radiation safety instruction.
pub(crate) async fn set_instruction(
    api: ApiClient,
    frame: Frame,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let fields = Fields(fields);
    let request = pb::SetSafetyInstructionRequest {
        context: frame.request_context(fields.get("request"), fields.get("officer")),
        text: fields.get("text").replace("\r\n", "\n"),
    };
    match api.casework().set_safety_instruction(request).await {
        Ok(_) => Redirect::to("/alarms#instruction").into_response(),
        Err(status) => refusal_page(&status, "/alarms"),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AlarmAction {
    Shelve,
    Acknowledge,
}

impl AlarmAction {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "shelve" => Some(Self::Shelve),
            "" | "acknowledge" => Some(Self::Acknowledge),
            _ => None,
        }
    }
}

pub(crate) async fn acknowledge_or_shelve(
    api: ApiClient,
    frame: Frame,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let fields = Fields(fields);
    let (alarm, reason) = (fields.get("alarm").to_owned(), fields.get("reason").to_owned());
    let context = frame.request_context(fields.get("request"), fields.get("officer"));
    let mut alarms = api.alarms();
    let result = match AlarmAction::parse(fields.get("what")) {
        Some(AlarmAction::Shelve) => {
            let until_ms = frame.now() + SHELVE_DURATION_MS;
            let request = pb::ShelveAlarmRequest {
                context,
                alarm,
                until_ms,
                reason,
            };
            alarms.shelve_alarm(request).await.map(drop)
        }
        Some(AlarmAction::Acknowledge) => alarms
            .acknowledge_alarm(pb::AcknowledgeAlarmRequest {
                context,
                alarm,
                reason,
                seen_entry: fields.get("entry").parse().ok(),
            })
            .await
            .map(drop),
        None => Err(tonic::Status::invalid_argument(say!("job-page-outdated"))),
    };
    match result {
        Ok(()) => Redirect::to("/alarms").into_response(),
        Err(status) => refusal_page(&status, "/alarms"),
    }
}

/// Acknowledges the ticked alarms one by one, so that each is checked and logged as usual. Lists those that remain.
pub(crate) async fn acknowledge_together(
    api: ApiClient,
    frame: Frame,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let fields = Fields(fields);
    let ticked = fields
        .0
        .iter()
        .filter_map(|(key, entry)| Some((key.strip_prefix("alarm.")?, entry.parse().ok()?)));
    let (mut count, mut refused) = (0_usize, Vec::new());
    for (index, (alarm, entry)) in ticked.enumerate() {
        let request = pb::AcknowledgeAlarmRequest {
            context: frame.request_context(
                &format!("{}-{index}-{entry}", fields.get("request")),
                fields.get("officer"),
            ),
            alarm: alarm.to_owned(),
            reason: fields.get("reason").to_owned(),
            seen_entry: Some(entry),
        };
        match api.alarms().acknowledge_alarm(request).await {
            Ok(_) => count += 1,
            Err(status)
                if matches!(
                    status.code(),
                    Code::FailedPrecondition | Code::PermissionDenied | Code::NotFound
                ) =>
            {
                refused.push(status)
            }
            Err(status) => return refusal_page(&status, "/alarms"),
        }
    }
    if refused.is_empty() {
        return Redirect::to("/alarms").into_response();
    }
    let content = html! {
        h1 { (say!("alarms-together-partly", count = count, refused = refused.len())) }
        ul #refused { @for status in &refused { li { (status_message(status)) } } }
        p.gap { a.btn href="/alarms" { (say!("alarms")) } }
    };
    frame.page(View::Alarms, &say!("alarms"), "", &content)
}

/// Renders a form for each kind that has several unacknowledged alarms.
fn render_groups(frame: &Frame) -> Markup {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for alarm in frame.alarms().iter().filter(|alarm| alarm.acknowledged.is_none()) {
        groups.entry(kind_and_subject(alarm).0).or_default().push(alarm);
    }
    groups.retain(|_, alarms| alarms.len() > 1 && frame.may_call("AlarmService/AcknowledgeAlarm"));
    html! {
        @for (kind, alarms) in &groups {
            details.panel.gap data-together=(kind) {
                summary { (say!("alarms-together", count = alarms.len(), example = alarm_description(alarms[0]))) }
                form.stacked.gap method="post" action="/alarms/together" {
                    (request_id_field())
                    @for alarm in alarms {
                        div.ticks { label { input type="checkbox" name=(format!("alarm.{}", alarm.name)) value=(alarm.entry) checked; (alarm_description(alarm)) } }
                    }
                    label { span { (say!("input-reason-for-the-log")) } input name="reason" maxlength="512" required; }
                    (frame.name_field())
                    button { (say!("alarms-together-submit")) }
                }
            }
        }
    }
}

fn render_alarm(frame: &Frame, alarm: &pb::Alarm, instruction: Option<&str>) -> Markup {
    let now = frame.now();
    let (kind, subject_id) = kind_and_subject(alarm);
    // A bill without containers has no case.
    let is_for_bill = kind == "manifest" && subject_id.starts_with("BILL");
    let (title, detail) = (
        alarm_description(alarm),
        format_sentence(&crate::detail::all_causes(alarm)),
    );
    html! {
        section.rule.alarm id=(alarm.name) {
            header {
                (priority_badge(alarm)) h2 { (title) }
                span.s.m.nw {
                    (time(alarm.raised_at_ms, now))
                    @if let Some(cleared_at) = alarm.returned_at_ms { " – " (time(cleared_at, now)) }
                }
            }
            @if kind != "node" && !title.contains(&detail) && (alarm.times > 1 || crate::detail::translate_latest_cause(alarm).is_none()) { p.m lang=[alarm.facts.as_ref().and_then(crate::detail::translate).is_none().then_some("en")] { (detail) } }
            p {
                (remedy(alarm))
                @if let Some(address) = lanes_link(frame, alarm) { " " a href=(address) { (say!("outlook-open-page")) } }
                @if !is_for_bill && matches!(kind, "radiation" | "exit" | "late" | "alone" | "transit" | "manifest" | "storage" | "scan") { " " a href=(format!("/log?find={subject_id}")) { (say!("open-the-case")) " " (container_number(subject_id)) } }
                // Link to the search page, because the container's visit has usually ended by the time this alarm is
                // read.
                @if kind == "collector" { " " a href=(format!("/search?in=container&q={subject_id}")) { (say!("open-the-case")) " " (container_number(subject_id)) } }
            }
            @if let Some(text) = instruction.filter(|text| kind == "radiation" && !text.is_empty()) { p.instruction { (text) } }
            @if let Some(acknowledgement) = &alarm.acknowledged {
                p.m { (say!("has-seen-to-it", who = person_name(&acknowledgement.by), reason = &acknowledgement.reason)) }
            } @else if frame.may_call("AlarmService/AcknowledgeAlarm") {
                form.answer.gap method="post" action="/alarms" {
                    (request_id_field())
                    input type="hidden" name="alarm" value=(alarm.name);
                    input type="hidden" name="entry" value=(alarm.entry);
                    label { span { (say!("what-was-done")) } input name="reason" maxlength="512" required; }
                    (frame.name_field())
                    button name="what" value="acknowledge" { (say!("acknowledge")) }
                    @if alarm.returned_at_ms.is_none() { button name="what" value="shelve" { (say!("shelve")) } }
                }
            }
        }
    }
}

/// Renders the port's radiation safety instruction, with an edit form for authorized users.
fn render_safety_instruction(frame: &Frame, instruction: &Result<String, tonic::Status>) -> Markup {
    html! {
        section.rule.out #instruction {
            header { h2 { (say!("port-instruction")) } }
            @match instruction {
                Err(status) => p { (status_message(status)) },
                Ok(text) => {
                    @if text.is_empty() { p.m { (say!("port-instruction-none")) } } @else { p.lines { (text) } }
                    @if frame.may_call("CaseworkService/SetSafetyInstruction") {
                        details.gap {
                            summary { (say!("change")) }
                            form.fields method="post" action="/alarms/instruction" {
                                (request_id_field())
                                label { span { (say!("port-instruction-hint")) } textarea name="text" rows="6" maxlength="4000" required { (text) } }
                                (frame.name_field())
                                button { (say!("port-instruction-save")) }
                            }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_action_does_not_acknowledge_the_alarm() {
        assert_eq!(AlarmAction::parse(""), Some(AlarmAction::Acknowledge));
        assert_eq!(AlarmAction::parse("acknowledge"), Some(AlarmAction::Acknowledge));
        assert_eq!(AlarmAction::parse("unknown"), None);
    }
}
