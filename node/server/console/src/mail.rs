//! The page on which an administrator sets up, tests and turns off e-mail about urgent alarms.

use axum::extract::Form;
use axum::http::{Extensions, HeaderMap};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::mail_service_client::MailServiceClient;

use crate::api_client::ApiClient;
use crate::browser::{is_encrypted, node_origin};
use crate::controls::{FormDraft, FormError, READ_AFTER_WRITE, forbidden, form_page, notice, redirect_with_outcome};
use crate::formatting::time;
use crate::frame::{Frame, View, format_sentence, load_error_page, request_id_field};
use crate::language::{Language, language, say};

pub(crate) const PAGE_PATH: &str = "/alarms/mail";
const SET_METHOD: &str = "MailService/SetMail";
const TEXT_MAX: usize = 254;
const TEXT_AREA_MAX: usize = 16 << 10;

/// Links to this page, for those who may use it.
pub(crate) fn link(frame: &Frame) -> Markup {
    html! { @if frame.may_call(SET_METHOD) { p { a href=(PAGE_PATH) { (say!("mail-title")) } } } }
}

pub(crate) async fn page(api: ApiClient, frame: Frame, headers: HeaderMap, extensions: Extensions) -> Response {
    show(api, &frame, node_origin(&headers, is_encrypted(&extensions)), None).await
}

pub(crate) async fn submit(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let mut draft = FormDraft::new(fields);
    match apply_form(&api, &frame, &draft).await {
        Ok(outcome) => return redirect_with_outcome(PAGE_PATH, outcome),
        Err(error) => draft.error = Some(error),
    }
    draft.with_error_status(match draft.get("do") {
        "save" => form_page(
            &frame,
            View::Alarms,
            &say!("mail-title"),
            &settings_form(&frame, &draft),
        ),
        _ => show(api, &frame, None, draft.error.as_ref()).await,
    })
}

async fn apply_form(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<&'static str, FormError> {
    let mut client = MailServiceClient::new(api.clone());
    let (settings, outcome) = match draft.get("do") {
        "save" => (Some(parse_settings(draft)), "saved"),
        "off" => (None, "off"),
        "test" => {
            let problems = client.test_mail(pb::TestMailRequest {}).await?.into_inner().problems;
            return match Vec::from_iter(problems.iter().map(describe)).join(" ") {
                causes if causes.is_empty() => Ok("tested"),
                causes => Err(FormError::Input(say!("mail-test-failed", causes = causes))),
            };
        }
        _ => return Err(FormError::Input(say!("job-page-outdated"))),
    };
    let context = draft.request_context(frame);
    client.set_mail(pb::SetMailRequest { context, settings }).await?;
    Ok(outcome)
}

fn parse_settings(draft: &FormDraft) -> pb::MailSettings {
    let text = |name: &str| draft.get(name).to_owned();
    let addresses = draft
        .get("recipients")
        .split([',', ';'])
        .flat_map(str::split_whitespace);
    // `get` would trim the password.
    let password = draft.fields.0.iter().find(|(name, _)| name == "password");
    pb::MailSettings {
        host: text("host"),
        // The node refuses port 0, and states the range.
        port: draft.get("port").parse().unwrap_or(0),
        implicit_tls: draft.get("encryption") == "tls",
        authorities: text("authorities"),
        user: text("user"),
        password: password.map(|(_, value)| value.clone()).unwrap_or_default(),
        sender: text("sender"),
        sender_name: text("sender_name"),
        recipients: addresses.map(str::to_owned).collect(),
        console_url: text("console_url"),
        language: text("language"),
    }
}

fn to_draft(settings: pb::MailSettings) -> FormDraft {
    let encryption = if settings.implicit_tls { "tls" } else { "starttls" };
    let fields = [
        ("host", settings.host),
        ("port", settings.port.to_string()),
        ("encryption", encryption.to_owned()),
        ("authorities", settings.authorities),
        ("user", settings.user),
        ("sender", settings.sender),
        ("sender_name", settings.sender_name),
        ("recipients", settings.recipients.join("\n")),
        ("console_url", settings.console_url),
        (
            "language",
            Language::from_code_or_fallback(&settings.language).code().to_owned(),
        ),
    ];
    FormDraft::new(fields.map(|(name, value)| (name.to_owned(), value)).into())
}

fn describe(problem: &pb::MailProblem) -> String {
    let translated = problem.facts.as_ref().and_then(crate::detail::translate);
    format_sentence(translated.as_ref().unwrap_or(&problem.detail))
}

async fn show(api: ApiClient, frame: &Frame, origin: Option<String>, error: Option<&FormError>) -> Response {
    let title = say!("mail-title");
    if !frame.may_call(SET_METHOD) {
        return forbidden(frame, View::Alarms, &title);
    }
    let request = pb::GetMailRequest {
        consistency: READ_AFTER_WRITE,
    };
    let state = match MailServiceClient::new(api).get_mail(request).await {
        Ok(response) => response.into_inner(),
        Err(status) => return load_error_page(&status),
    };
    let settings = state.settings.unwrap_or_else(|| pb::MailSettings {
        port: 587,
        console_url: origin.unwrap_or_default(),
        language: language().code().to_owned(),
        ..Default::default()
    });
    let outcome = match frame.query_param("done") {
        "saved" => Some(say!("mail-saved")),
        "tested" => Some(say!("mail-tested")),
        _ => None,
    };
    let content = html! {
        (notice(outcome))
        h1 { (title) }
        p.m { (say!("mail-about")) }
        section.rule.out {
            header { h2 { @if state.progress.is_empty() { (say!("mail-is-off")) } @else { (say!("mail-is-on")) } } }
            form.stacked method="post" action=(PAGE_PATH) {
                @if let Some(error) = error { (error.render()) }
                @else if let Some(problem) = &state.problem { div.problem #mail-problem role="alert" { (describe(problem)) } }
                @if !state.progress.is_empty() {
                    table.stack.hitlist {
                        thead { tr { th { (say!("mail-recipient")) } th { (say!("mail-pending")) } th { (say!("mail-last-sent")) } } }
                        tbody {
                            @for (index, (address, progress)) in settings.recipients.iter().zip(&state.progress).enumerate() {
                                tr {
                                    td { (index + 1) ". " (address) }
                                    td data-label=(say!("mail-pending")) { (progress.pending_alarms) }
                                    td data-label=(say!("mail-last-sent")) { @if let Some(at) = progress.sent_at_ms { (time(at, frame.now())) } @else { "–" } }
                                }
                            }
                        }
                    }
                    (request_id_field())
                    div { button name="do" value="test" { (say!("mail-test")) } }
                    details {
                        summary { (say!("mail-turn-off")) }
                        p.gap { (say!("mail-turn-off-means")) }
                        div.gap { button name="do" value="off" { (say!("mail-turn-off-confirm")) } }
                    }
                }
            }
        }
        section.rule.out { header { h2 { (say!("mail-settings")) } } (settings_form(frame, &to_draft(settings))) }
    };
    frame.page(View::Alarms, &title, "", &content)
}

fn settings_form(frame: &Frame, draft: &FormDraft) -> Markup {
    let encryptions = [("starttls", say!("mail-starttls")), ("tls", say!("mail-tls"))];
    let languages = Vec::from_iter(Language::all().map(|language| (language.code(), language.name())));
    html! {
        form.stacked method="post" action=(PAGE_PATH) {
            (draft.error_and_request_id())
            (draft.text_area("recipients", &say!("mail-recipients"), TEXT_AREA_MAX, true))
            (draft.select("language", &say!("mail-language"), &languages))
            div.halves {
                (draft.text_input("sender", &say!("mail-sender"), TEXT_MAX, true))
                (draft.text_input("sender_name", &say!("mail-sender-name"), TEXT_MAX, false))
                (draft.text_input("host", &say!("mail-host"), TEXT_MAX, true))
                (draft.number_input("port", &say!("mail-port"), "1"))
            }
            (draft.select("encryption", &say!("mail-encryption"), &encryptions))
            div.halves {
                (draft.text_input("user", &say!("mail-user"), TEXT_MAX, false))
                // The password is never sent back, so a refused form must ask for it again.
                label { span { (say!("mail-password")) } input type="password" name="password" autocomplete="new-password" required[!draft.get("password").is_empty() && !draft.get("user").is_empty()]; }
            }
            p.s.m { (say!("mail-password-kept")) }
            (draft.text_area("authorities", &say!("mail-authorities"), TEXT_AREA_MAX, false))
            (draft.text_input("console_url", &say!("mail-console-url"), TEXT_MAX, true))
            (frame.name_field())
            div { button name="do" value="save" { (say!("mail-save")) } }
        }
    }
}
