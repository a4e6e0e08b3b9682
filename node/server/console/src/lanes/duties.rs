//! The form of each measuring device, which makes it optional or due, and proposes, confirms or ends its waiver.

use axum::extract::Form;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::DeviceDutyAction as Action;

use crate::api_client::ApiClient;
use crate::controls::MAX_REASON_BYTES;
use crate::form::Fields;
use crate::formatting::{person_name, time};
use crate::frame::{Frame, refusal_page};
use crate::language::say;

pub(super) const DUTY_PATH: &str = "/lanes/duty";

pub(super) async fn change_duty(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let fields = Fields(fields);
    // A request id in the form would change it with every live update. Repeating any of the actions is harmless.
    let request_id = format!("duty-{:032x}", rand::random::<u128>());
    let request = pb::ChangeDeviceDutyRequest {
        context: frame.request_context(&request_id, fields.get("officer")),
        change: Some(parse_change(&fields)),
    };
    match api.lanes().change_device_duty(request).await {
        Ok(_) => Redirect::to("/lanes#device-duties").into_response(),
        Err(status) => refusal_page(&status, "/lanes#device-duties"),
    }
}

/// Reads the form. An unreadable value becomes 0, which the node refuses with an explanation.
fn parse_change(fields: &Fields) -> pb::DeviceDutyChange {
    pb::DeviceDutyChange {
        device: fields.get("device").to_owned(),
        action: Action::from_str_name(fields.get("what")).unwrap_or_default().into(),
        hours: fields.get("hours").parse().unwrap_or(0),
        waiver: fields.get("waiver").parse().unwrap_or(0),
        reason: fields.get("reason").to_owned(),
    }
}

/// Renders the measuring devices of all lanes.
pub(super) fn section(frame: &Frame, lanes: &[pb::Lane]) -> Markup {
    let lanes = lanes.iter().filter(|lane| !lane.duties.is_empty());
    let lanes = Vec::from_iter(lanes.filter_map(|lane| Some((lane.definition.as_ref()?, &lane.duties))));
    html! {
        section.gap #device-duties {
            @if !lanes.is_empty() { h2 { (say!("duty-title")) } p.s.m { (say!("duty-means")) } }
            @for (lane, duties) in lanes {
                div.row {
                    b { (say!("lane")) " " (lane.lane) }
                    @for duty in duties { (device(frame, &lane.terminal, duty)) }
                }
            }
        }
    }
}

/// Returns whether the user may make the devices of `terminal` optional or due.
fn may_set_duty(frame: &Frame, terminal: &str) -> bool {
    let covers = |grant: &pb::Grant| {
        matches!(
            grant.role(),
            pb::Role::Operator | pb::Role::Analyst | pb::Role::Administrator
        ) && (grant.terminal.is_empty() || grant.terminal == terminal)
    };
    frame.authenticated_name.is_empty() || frame.grants.iter().any(covers)
}

fn device(frame: &Frame, terminal: &str, duty: &pb::DeviceDuty) -> Markup {
    let label = html! {
        (duty.device) ": "
        @if duty.optional { b { (say!("duty-optional")) } } @else if duty.waived_until_ms.is_none() { (say!("duty-due")) }
        @if let Some(until) = duty.waived_until_ms { " " b.tag.warn { (say!("duty-waived")) " " (time(until, frame.now())) } }
        @if let Some(proposal) = &duty.proposal { " " b.tag.warn { (say!("duty-proposed")) " " (time(proposal.until_ms, frame.now())) } }
    };
    let (may_set, may_waive) = (may_set_duty(frame, terminal), frame.is_officer_at(terminal));
    if !frame.may_call("LaneService/ChangeDeviceDuty") || !(may_set || may_waive) {
        return html! { span { (label) } };
    }
    let button = |action: Action, text: String| html! { button name="what" value=(action.as_str_name()) { (text) } };
    let may_confirm = |first: &str| frame.authenticated_name != first && !frame.is_same_person(first);
    html! {
        details.switch {
            summary { (label) }
            form.panel.stacked method="post" action=(DUTY_PATH) {
                input type="hidden" name="device" value=(duty.device);
                @if let Some(proposal) = &duty.proposal {
                    input type="hidden" name="waiver" value=(proposal.waiver);
                    p { b { (person_name(&proposal.proposed_by)) ": " } (proposal.reason) }
                    @if frame.authenticated_name == proposal.proposed_by { p.m { (say!("approvals-own")) } }
                    @else { (frame.same_person_notice(&proposal.proposed_by)) }
                } @else if may_waive {
                    label { span { (say!("duty-hours")) } input type="number" name="hours" value="8" min="1" max="72"; }
                }
                label { span { (say!("reason")) } input name="reason" maxlength=(MAX_REASON_BYTES) required; }
                (frame.name_field())
                @if duty.required_by_policy { p.s.m { (say!("duty-required")) } }
                div.row {
                    // Enter triggers the first button, which must not sign anything.
                    button hidden disabled {}
                    @if may_set && duty.optional { (button(Action::MakeDue, say!("duty-make-due"))) }
                    @else if may_set { (button(Action::MakeOptional, say!("duty-make-optional"))) }
                    @if may_waive {
                        @if let Some(proposal) = &duty.proposal {
                            @if may_confirm(&proposal.proposed_by) { (button(Action::ConfirmWaiver, say!("approvals-approve"))) }
                        } @else { (button(Action::ProposeWaiver, say!("duty-propose"))) }
                        @if duty.waived_until_ms.is_some() { (button(Action::EndWaiver, say!("waivers-end"))) }
                        @else if duty.proposal.is_some() { (button(Action::EndWaiver, say!("approvals-reject"))) }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(name: &str, role: pb::Role, duty: &pb::DeviceDuty) -> String {
        let mut frame = Frame::for_test(name, &["LaneService/ChangeDeviceDuty"]);
        frame.grants.push(pb::Grant {
            role: role.into(),
            ..Default::default()
        });
        device(&frame, "T1", duty).into_string()
    }

    fn offered_actions(name: &str, role: pb::Role, duty: &pb::DeviceDuty) -> Vec<Action> {
        let page = render(name, role, duty);
        Vec::from_iter(page.split('"').filter_map(Action::from_str_name))
    }

    #[test]
    fn the_form_offers_each_role_its_own_actions() {
        let mut duty = pb::DeviceDuty::default();
        assert_eq!(
            offered_actions("olga", pb::Role::Operator, &duty),
            [Action::MakeOptional]
        );
        assert_eq!(
            offered_actions("ana", pb::Role::Officer, &duty),
            [Action::ProposeWaiver]
        );
        assert!(!render("vic", pb::Role::Viewer, &duty).contains("<form"));

        (duty.optional, duty.waived_until_ms) = (true, Some(5_000));
        assert_eq!(offered_actions("olga", pb::Role::Operator, &duty), [Action::MakeDue]);
        let expected = [Action::ProposeWaiver, Action::EndWaiver];
        assert_eq!(offered_actions("ana", pb::Role::Officer, &duty), expected);
    }

    #[test]
    fn only_a_second_officer_is_offered_the_confirmation_of_the_shown_proposal() {
        let duty = pb::DeviceDuty {
            proposal: Some(pb::device_duty::Proposal {
                waiver: 41,
                proposed_by: "ana".to_owned(),
                reason: "load cell broken".to_owned(),
                until_ms: 5_000,
            }),
            ..Default::default()
        };
        assert_eq!(offered_actions("ana", pb::Role::Officer, &duty), [Action::EndWaiver]);
        let expected = [Action::ConfirmWaiver, Action::EndWaiver];
        assert_eq!(offered_actions("ben", pb::Role::Officer, &duty), expected);
        let page = render("ben", pb::Role::Officer, &duty);
        for text in [
            "waiver requested until",
            "load cell broken",
            r#"name="waiver" value="41""#,
        ] {
            assert!(page.contains(text), "{text}: {page}");
        }
    }

    #[test]
    fn an_unknown_button_changes_nothing() {
        let action = |what: &str| parse_change(&Fields(vec![("what".to_owned(), what.to_owned())])).action();
        assert_eq!(action(Action::EndWaiver.as_str_name()), Action::EndWaiver);
        assert_eq!(action("optinal"), Action::Unspecified);
    }
}
