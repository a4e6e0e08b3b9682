//! The recovery page. After a restore from a backup, all releases are frozen, and each item that may have been lost
//! becomes an entry on this page. Officers review the entries and place missing holds again. The freeze ends once two
//! officers confirm.

use axum::Router;
use axum::extract::{Form, Query};
use axum::response::Response;
use axum::routing::{get, post};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::recovery_entry::{Check, Kind, State};

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{
    FormDraft, FormError, MAX_REASON_BYTES, READ_AFTER_WRITE, bill_page_url, forbidden, form_page, notice, reason_form,
    redirect_with_outcome, url_with_query,
};
use crate::formatting::{capitalize, container_number, full_timestamp, person_name, stage_description};
use crate::frame::{Frame, RECOVERY_PATH, View, format_sentence, load_error_page, refusal_page, request_id_field};
use crate::language::{phrase, say, translate_code};

const PLACE_HOLDS_METHOD: &str = "RecoveryService/PlaceRecoveryHolds";
const CONFIRM_METHOD: &str = "RecoveryService/ConfirmRecovery";
const HOLDS_PATH: &str = "/recovery/holds";

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route(RECOVERY_PATH, get(page).post(confirm))
        .route(HOLDS_PATH, post(place_holds))
}

async fn page(api: ApiClient, frame: Frame, Query(mut query): Query<Vec<(String, String)>>) -> Response {
    // Drop other parameters, so that a link cannot preselect entries.
    query.retain(|(name, _)| name == "done");
    show(&api, &frame, &FormDraft::new(query)).await
}

async fn place_holds(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    if !frame.may_call(PLACE_HOLDS_METHOD) {
        return forbidden(&frame, View::Other, &say!("recovery-title"));
    }
    let draft = FormDraft::new(fields);
    let placed = async {
        let request = pb::PlaceRecoveryHoldsRequest {
            context: draft.request_context(&frame),
            entries: parse_entry_numbers(&draft, "entry").map_err(tonic::Status::invalid_argument)?,
        };
        api.recovery().place_recovery_holds(request).await
    };
    match placed.await {
        Ok(_) => redirect_with_outcome(RECOVERY_PATH, "held"),
        Err(status) => refusal_page(&status, RECOVERY_PATH),
    }
}

async fn confirm(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    if !frame.may_call(CONFIRM_METHOD) {
        return forbidden(&frame, View::Other, &say!("recovery-title"));
    }
    let mut draft = FormDraft::new(fields);
    if !draft.get("reject").is_empty() {
        let request = pb::RejectApprovalRequest {
            context: draft.request_context(&frame),
            request: Some(pb::reject_approval_request::Request::Recovery(true)),
            reason: draft.get("reason").to_owned(),
        };
        let rejected = api.targeting().reject_approval(request).await;
        return rejected.map_or_else(
            |status| refusal_page(&status, RECOVERY_PATH),
            |_| redirect_with_outcome(RECOVERY_PATH, "rejected"),
        );
    }
    let confirmed = async {
        let request = pb::ConfirmRecoveryRequest {
            context: draft.request_context(&frame),
            reason: draft.get("reason").to_owned(),
            accepted: parse_entry_numbers(&draft, "accept").map_err(FormError::Input)?,
        };
        let response = api.recovery().confirm_recovery(request).await;
        response.map_err(|status| match status.message().starts_with("CONTROL_OUTSTANDING") {
            true => FormError::Input(say!("recovery-entries-open")),
            false => FormError::Node(status),
        })
    };
    match confirmed.await {
        Ok(_) => redirect_with_outcome(RECOVERY_PATH, "confirmed"),
        Err(problem) => {
            draft.error = Some(problem);
            draft.with_error_status(show(&api, &frame, &draft).await)
        }
    }
}

/// Parses the entry numbers in all fields called `name`. Each field may hold a comma-separated list.
fn parse_entry_numbers(draft: &FormDraft, name: &str) -> Result<Vec<u32>, String> {
    let fields = draft.fields.0.iter().filter(|(field, _)| field == name);
    fields
        .flat_map(|(_, list)| list.split(','))
        .map(|text| text.parse().map_err(|_| say!("recovery-bad-entry", text = text)))
        .collect()
}

async fn show(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Response {
    let title = say!("recovery-title");
    if draft.is_cluster_unavailable() {
        let accepted = parse_entry_numbers(draft, "accept").unwrap_or_default();
        let form = html! {
            (confirm_form(frame, draft, &say!("recovery-confirm")))
            @for number in accepted { input type="hidden" form="confirm" name="accept" value=(number); }
        };
        return form_page(frame, View::Other, &title, &form);
    }
    let request = pb::GetRecoveryRequest {
        consistency: READ_AFTER_WRITE,
        with_entries: true,
    };
    match api.recovery().get_recovery(request).await {
        Ok(response) if response.get_ref().redacted => forbidden(frame, View::Other, &title),
        Ok(response) => frame.page(View::Other, &title, "", &content(frame, response.get_ref(), draft)),
        Err(status) => load_error_page(&status),
    }
}

fn content(frame: &Frame, recovery: &pb::GetRecoveryResponse, draft: &FormDraft) -> Markup {
    if !recovery.frozen && recovery.confirmations.is_empty() {
        return html! { h1 { (say!("recovery-title")) } p.gap { (say!("recovery-never")) } };
    }
    let (open, settled): (Vec<_>, Vec<_>) = recovery.entries.iter().partition(|item| item.state() == State::Open);
    let has_confirmed = recovery
        .confirmations
        .iter()
        .any(|item| frame.is_current_user(&item.by) || frame.is_same_person(&item.by));
    // Without authentication, the second officer may use the same browser.
    let can_confirm =
        recovery.frozen && frame.may_call(CONFIRM_METHOD) && (!has_confirmed || frame.authenticated_name.is_empty());
    let accepted = parse_entry_numbers(draft, "accept").unwrap_or_default();
    let message = match draft.get("done") {
        _ if !recovery.frozen => Some(say!("recovery-ended")),
        "rejected" => Some(say!("approvals-done-rejected")),
        "held" => Some(say!("recovery-held")),
        "confirmed" => Some(say!("recovery-confirmed")),
        _ => None,
    };
    html! {
        h1 { (say!("recovery-title")) }
        (notice(message))
        @if recovery.frozen { @for item in &recovery.confirmations { (frame.same_person_notice(&item.by)) } }
        @if let Some(problem) = draft.error.as_ref().filter(|_| !can_confirm) { (problem.render()) }
        p.gap { (phrase!("recovery-restored", until = full_timestamp(recovery.restored_until_ms))) }
        @if can_confirm && !recovery.confirmations.is_empty() {
            details.more.out {
                summary { (say!("recovery-reject")) }
                (reason_form(frame, RECOVERY_PATH, &[("reject", "1".to_owned())], &say!("approvals-reject")))
            }
        }
        div.desk {
            div {
                section.rule #open {
                    header { h2 { (say!("recovery-open", count = open.len())) } }
                    @if open.is_empty() { p.m { (say!("recovery-none-open")) } }
                    @if can_confirm { (bulk_accept_checkboxes(&open, &accepted)) }
                    ul.entries {
                        @for item in &open {
                            li { (entry_description(item)) (actions(frame, item, can_confirm.then(|| accepted.contains(&item.number)))) }
                        }
                    }
                }
                @if !settled.is_empty() {
                    section.rule #settled {
                        header { h2 { (say!("recovery-settled", count = settled.len())) } }
                        ul.entries {
                            @for item in settled {
                                li {
                                    (entry_description(item))
                                    // `Check::Verdict` means that an analyst's verdict on the image may be lost.
                                    @if recovery.frozen && item.check() == Check::Verdict { (actions(frame, item, None)) }
                                }
                            }
                        }
                    }
                }
            }
            div {
                (holds_form(frame, open.iter().filter(|item| can_be_held(item) && item.check() == Check::Unspecified).count(),
                    recovery.frozen && recovery.entries.iter().any(can_be_held)))
                (confirmations(frame, recovery, can_confirm.then_some(draft)))
            }
        }
    }
}

/// Renders two checkboxes that each accept a group of routine entries: containers that left after the backup, and image
/// verdicts that may be lost. A checkbox's value lists the entry numbers, so it cannot accept entries that are added
/// after the page was rendered.
fn bulk_accept_checkboxes(open: &[&pb::RecoveryEntry], accepted: &[u32]) -> Markup {
    let [exits, verdicts] = [Check::Exit, Check::Verdict]
        .map(|check| Vec::from_iter(open.iter().filter(|item| item.check() == check).map(|item| item.number)));
    let groups = [
        (say!("recovery-accept-exits", count = exits.len()), exits),
        (say!("recovery-accept-verdicts", count = verdicts.len()), verdicts),
    ];
    html! {
        @for (text, group) in groups.iter().filter(|(_, group)| group.len() > 1) {
            div.ticks {
                label {
                    input type="checkbox" form="confirm" name="accept"
                        value=(Vec::from_iter(group.iter().map(u32::to_string)).join(","))
                        checked[group.iter().all(|number| accepted.contains(number))];
                    (text)
                }
            }
        }
    }
}

fn can_be_held(entry: &pb::RecoveryEntry) -> bool {
    matches!(entry.kind(), Kind::Container | Kind::Bill)
}

fn entry_description(entry: &pb::RecoveryEntry) -> Markup {
    let subject = &entry.subject;
    let stage_label = match entry.stage.as_str() {
        "frozen" => say!("recovery-would-leave"),
        "" => say!("recovery-unknown"),
        other => pb::Stage::from_str_name(&format!("STAGE_{}", other.to_uppercase()))
            .map_or(other.to_owned(), stage_description),
    };
    html! {
        header {
            h3 {
                (entry.number) ". "
                @match entry.kind() {
                    Kind::Container => a href=(url_with_query("/search", &[("q", subject)])) { (container_number(subject)) },
                    Kind::Bill => a href=(bill_page_url(subject)) { (say!("recovery-bill", number = subject)) },
                    Kind::Gateway if entry.check() == Check::Scanner => (say!("recovery-scanner", name = subject)),
                    Kind::Gateway => (say!("recovery-gateway", terminal = subject)),
                    Kind::Change | Kind::Unspecified => (say!("recovery-change")),
                }
            }
            @if entry.kind() == Kind::Container { span { (capitalize(&stage_label)) } }
            @if entry.state() == State::Resolved { span.tag { (say!("recovery-resolved")) } }
            @if entry.state() == State::Accepted { span.tag { (say!("recovery-accepted")) } }
            span.m { (say!("recovery-source", who = person_name(&entry.source))) }
        }
        @match translate_code("recovery-detail", entry.code(), "") {
            Some(detail) => p { (detail) },
            None => p lang="en" { (format_sentence(&entry.detail)) },
        }
        @if entry.check() == Check::Scanner && entry.state() == State::Open { p.s.m { (say!("recovery-scanner-means")) } }
    }
}

/// Renders an entry's controls. `accepted` is its checkbox state, or `None` for no checkbox.
fn actions(frame: &Frame, entry: &pb::RecoveryEntry, accepted: Option<bool>) -> Markup {
    html! {
        div.ticks {
            @if let Some(accepted) = accepted {
                label {
                    input type="checkbox" form="confirm" name="accept" value=(entry.number) checked[accepted];
                    (say!("recovery-accept", number = entry.number))
                }
            }
            @if can_be_held(entry) && frame.may_call(PLACE_HOLDS_METHOD) {
                button form="holds" name="entry" value=(entry.number) { (say!("recovery-hold")) span.vh { " " (entry.subject) } }
            }
        }
    }
}

/// Renders the form that places holds. `has_holdable_entries` is true if any entry has its own hold button, which also
/// submits this form.
fn holds_form(frame: &Frame, missing_holds: usize, has_holdable_entries: bool) -> Markup {
    html! {
        form.panel.stacked #holds method="post" action=(HOLDS_PATH) {
            h2 { (say!("recovery-holds-title")) }
            p.s.m { @if missing_holds == 0 { (say!("recovery-no-holds")) } @else { (say!("recovery-holds-means")) } }
            @if has_holdable_entries && frame.may_call(PLACE_HOLDS_METHOD) {
                (request_id_field())
                (frame.name_field())
                @if missing_holds > 0 { button.go { (say!("recovery-hold-all", count = missing_holds)) } }
            }
        }
    }
}

/// Renders the confirmations so far. `draft` holds the user's form if they can confirm.
fn confirmations(frame: &Frame, recovery: &pb::GetRecoveryResponse, draft: Option<&FormDraft>) -> Markup {
    let count = recovery.confirmations.len();
    let button = match count {
        0 => say!("recovery-confirm"),
        _ => say!("recovery-confirm-second"),
    };
    html! {
        section.panel.stacked #confirmations {
            h2 { (say!("recovery-confirm-title", count = count)) }
            @for confirmation in &recovery.confirmations { p { b { (person_name(&confirmation.by)) } ", " (full_timestamp(confirmation.at_ms)) ": " (confirmation.reason) } }
            @if recovery.frozen && count > 0 { p { (say!("recovery-awaits-second")) } }
            @if let Some(draft) = draft { (confirm_form(frame, draft, &button)) }
        }
    }
}

fn confirm_form(frame: &Frame, draft: &FormDraft, button: &str) -> Markup {
    html! {
        form.stacked #confirm method="post" action=(format!("{RECOVERY_PATH}#confirm")) {
            (draft.error_and_request_id())
            p.s.m { (say!("recovery-confirm-means")) }
            (draft.text_input("reason", &say!("recovery-reason"), MAX_REASON_BYTES, true))
            (frame.name_field())
            button { (button) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;
    use crate::language::in_german;

    fn render(name: &str, methods: &[&str], fields: &[(&str, &str)]) -> String {
        let entry = |number, kind: Kind, state: State| pb::RecoveryEntry {
            number,
            kind: kind.into(),
            state: state.into(),
            subject: "<i>".to_owned(),
            detail: "<i>".to_owned(),
            ..Default::default()
        };
        let recovery = pb::GetRecoveryResponse {
            frozen: true,
            entries: vec![
                entry(1, Kind::Container, State::Open),
                entry(2, Kind::Bill, State::Open),
                entry(3, Kind::Gateway, State::Open),
                entry(4, Kind::Container, State::Resolved),
            ],
            confirmations: vec![pb::RecoveryConfirmation {
                by: "person/ana".to_owned(),
                accepted: vec![1, 2, 3],
                ..Default::default()
            }],
            ..Default::default()
        };
        content(&Frame::for_test(name, methods), &recovery, &draft(fields)).into_string()
    }

    #[test]
    fn exits_can_be_accepted_in_bulk_but_not_held_in_bulk() {
        let exit = |number| pb::RecoveryEntry {
            number,
            kind: Kind::Container.into(),
            check: Check::Exit.into(),
            state: State::Open.into(),
            ..Default::default()
        };
        let recovery = pb::GetRecoveryResponse {
            frozen: true,
            entries: vec![exit(2), exit(5)],
            ..Default::default()
        };
        let frame = Frame::for_test("person/ana", &[PLACE_HOLDS_METHOD, CONFIRM_METHOD]);
        let page = content(&frame, &recovery, &draft(&[("accept", "2,5")])).into_string();
        assert!(page.contains("value=\"2,5\" checked") && page.contains("No hold is missing"));
    }

    #[test]
    fn second_officer_sees_only_their_own_selections() {
        let page = render("person/ben", &[PLACE_HOLDS_METHOD, CONFIRM_METHOD], &[("accept", "3")]);
        let count = |part| page.matches(part).count();
        assert_eq!(
            [count("name=\"accept\""), count("name=\"entry\""), count("<i>")],
            [3, 2, 0]
        );
        assert_eq!([count("\" checked"), count("value=\"3\" checked")], [1, 1]);
        assert!(page.contains("Place 2 holds") && page.contains("Confirm and resume releases"));
        assert!(in_german(|| render("person/ben", &[PLACE_HOLDS_METHOD], &[])).contains("2 Sperren setzen"));
    }

    #[test]
    fn neither_the_first_officer_nor_an_auditor_is_offered_the_confirmation() {
        for page in [
            render("person/ana", &[CONFIRM_METHOD], &[]),
            render("person/eve", &[], &[]),
        ] {
            assert!(page.contains("A second officer must confirm") && !page.contains("<button"));
        }
    }

    #[test]
    fn rejects_invalid_entry_numbers() {
        assert_eq!(
            parse_entry_numbers(&draft(&[("entry", "2"), ("entry", "7")]), "entry"),
            Ok(vec![2, 7])
        );
        for text in ["", "-1", "x", "4294967296"] {
            assert!(
                parse_entry_numbers(&draft(&[("entry", text)]), "entry").is_err(),
                "{text}"
            );
        }
    }
}
