//! Self-service pages for local accounts: enrolment, login, recovery and credential changes. No form relies on a
//! session, so an unattended browser cannot be used to change anything.

mod secrets;

use axum::Router;
use axum::extract::{Form, Query};
use axum::http::header::HOST;
use axum::http::{Extensions, HeaderMap};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::Backend;
use crate::api_client::{ApiClient, new_secret};
use crate::browser::{is_encrypted, session_cookie_headers};
use crate::controls::{FormDraft, FormError, url_with_query};
use crate::formatting::{person_name, utc};
use crate::frame::{bare_page, language_switcher, refusal_page};
use crate::language::say;

type FormPairs = Vec<(String, String)>;

/// An entered code of at least this many characters is a recovery code. TOTP codes have six characters.
const RECOVERY_CODE_CHARACTERS: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AccountTask {
    Enrol,
    LogIn,
    ForgottenPassword,
    LostPhone,
    NewPassword,
    NewPhone,
    NewRecoveryCodes,
}

use AccountTask::{Enrol, ForgottenPassword, LogIn, LostPhone, NewPassword, NewPhone, NewRecoveryCodes};

impl AccountTask {
    fn path(self) -> &'static str {
        match self {
            Enrol => "/enrol",
            LogIn => "/login/password",
            ForgottenPassword => "/login/forgotten-password",
            LostPhone => "/login/lost-phone",
            NewPassword => "/me/password",
            NewPhone => "/me/phone",
            NewRecoveryCodes => "/me/recovery-codes",
        }
    }

    fn title(self) -> String {
        match self {
            Enrol => say!("account-enrol"),
            LogIn => say!("log-in"),
            ForgottenPassword => say!("account-forgotten-password"),
            LostPhone => say!("account-lost-phone"),
            NewPassword => say!("account-change-password"),
            NewPhone => say!("account-change-phone"),
            NewRecoveryCodes => say!("account-change-codes"),
        }
    }

    fn sets_password(self) -> bool {
        matches!(self, Enrol | ForgottenPassword | NewPassword)
    }

    fn sets_totp_key(self) -> bool {
        matches!(self, Enrol | LostPhone | NewPhone)
    }
}

pub(crate) fn routes() -> Router<Backend> {
    let tasks = [
        Enrol,
        LogIn,
        ForgottenPassword,
        LostPhone,
        NewPassword,
        NewPhone,
        NewRecoveryCodes,
    ];
    tasks.into_iter().fold(Router::new(), |router, task| {
        let on_get =
            move |api: ApiClient, headers: HeaderMap, Query(query): Query<FormPairs>| show(task, api, headers, query);
        let on_post =
            move |api: ApiClient, extensions: Extensions, headers: HeaderMap, Form(fields): Form<FormPairs>| {
                submit(task, api, extensions, headers, fields)
            };
        router.route(task.path(), get(on_get).post(on_post))
    })
}

/// Renders the form on the login page.
pub(crate) fn login_form() -> Markup {
    form(LogIn, &FormDraft::new(Vec::new()), "")
}

/// Renders the account section of the user's profile page.
pub(crate) fn section(name: &str, recovery_codes_left: u32) -> Markup {
    html! {
        section.rule #account {
            header { h2 { (say!("account-yours")) } }
            p { (say!("account-codes-left", count = recovery_codes_left)) }
            p.tags.gap {
                @for task in [NewPassword, NewPhone, NewRecoveryCodes] {
                    a.btn href=(url_with_query(task.path(), &[("name", person_name(name))])) { (task.title()) }
                }
            }
        }
    }
}

async fn show(task: AccountTask, api: ApiClient, headers: HeaderMap, mut query: FormPairs) -> Response {
    // Drop all other parameters. Otherwise a crafted link could preset the TOTP key.
    query.retain(|(key, _)| key == "name" || key == "invitation");
    let mut draft = FormDraft::new(query);
    if task == Enrol {
        let invitation = draft.get("invitation").to_owned();
        match api
            .users()
            .get_invitation(pb::GetInvitationRequest { invitation })
            .await
        {
            Ok(response) => draft
                .fields
                .0
                .insert(0, ("name".to_owned(), person_name(&response.get_ref().name).to_owned())),
            Err(status) => return refusal_page(&status, "/login"),
        }
    }
    page(task, &draft, &headers)
}

fn page(task: AccountTask, draft: &FormDraft, headers: &HeaderMap) -> Response {
    let host = headers
        .get(HOST)
        .and_then(|host| host.to_str().ok())
        .unwrap_or_default();
    let current_url = url_with_query(
        task.path(),
        &[("invitation", draft.get("invitation")), ("name", draft.get("name"))],
    );
    let content = html! {
        h1 { (task.title()) }
        @if let Some(problem) = &draft.error { (problem.render()) }
        (form(task, draft, host))
        @if matches!(task, ForgottenPassword | LostPhone) { p.m.gap { (say!("account-ask-for-reset")) } }
        p.s.m.gap { (say!("account-server-time", time = utc(jiff::Timestamp::now().as_millisecond().unsigned_abs()))) }
        div.tags.gap { @if task != Enrol { a href="/me" { (say!("back")) } } (language_switcher(&current_url)) }
    };
    draft.with_error_status(bare_page(&task.title(), &content).into_response())
}

/// Renders the form for `task`. Passwords and codes are never sent back to the browser.
fn form(task: AccountTask, draft: &FormDraft, host: &str) -> Markup {
    let password_input = |name: &str, text: String, autocomplete_hint: &str| html! { label { span { (text) } input type="password" name=(name) autocomplete=(autocomplete_hint) required; } };
    let code_input = |name: &str, text: String| html! { label { span { (text) } input name=(name) autocomplete="one-time-code" spellcheck="false" required; } };
    html! {
        form.gap method="post" action=(task.path()) {
            label {
                span { (say!("account-name")) }
                input name="name" value=(draft.get("name")) autocomplete="username" autocapitalize="none" spellcheck="false" readonly[task == Enrol] autofocus[task == LogIn] required;
            }
            @if task == Enrol { input type="hidden" name="invitation" value=(draft.get("invitation")); }
            @if !matches!(task, Enrol | ForgottenPassword) { (password_input("password", say!("account-password"), "current-password")) }
            @if matches!(task, ForgottenPassword | LostPhone) {
                (code_input("recovery", say!("account-recovery-code")))
            }
            @if task == ForgottenPassword { (code_input("code", say!("account-app-code"))) }
            @else if !matches!(task, Enrol | LostPhone) { (code_input("code", say!("account-any-code"))) }
            @if task.sets_password() {
                (password_input("new-password", say!("account-new-password"), "new-password"))
                (password_input("repeated", say!("account-repeat-password"), "new-password"))
            }
            @if task.sets_totp_key() {
                (secrets::key_field(draft.get("name"), host, draft.get("key")))
                (code_input("new-code", say!("account-new-code")))
            }
            button.go { @if task == LogIn { (say!("log-in")) } @else { (say!("account-save")) } }
        }
        @if task == LogIn {
            p.tags.gap { @for other in [ForgottenPassword, LostPhone] { a href=(other.path()) { (other.title()) } } }
        }
    }
}

async fn submit(
    task: AccountTask,
    api: ApiClient,
    extensions: Extensions,
    headers: HeaderMap,
    fields: FormPairs,
) -> Response {
    let (mut draft, secret, codes) = (FormDraft::new(fields), new_secret(), secrets::generate_recovery_codes());
    let result = enrol_or_authenticate(task, &api, &draft, &secret, &codes).await;
    if let Err(problem) = result {
        draft.error = Some(problem);
        return page(task, &draft, &headers);
    }
    let cookie = session_cookie_headers(&secret, is_encrypted(&extensions));
    if task == LogIn {
        return (cookie, Redirect::to("/")).into_response();
    }
    let content = html! {
        h1 { (say!("account-codes-title")) }
        p { (say!("account-codes-keep")) }
        @if task != Enrol { p.gap { (say!("account-codes-replaced")) } }
        ul.gap #recovery-codes { @for recovery_code in &codes { li { code { (recovery_code) } } } }
        p.gap { a.btn href="/" { (say!("account-codes-saved")) } }
    };
    (cookie, bare_page(&say!("account-codes-title"), &content)).into_response()
}

/// Returns a field without trimming it, because leading and trailing spaces are part of a password.
fn untrimmed_field(draft: &FormDraft, name: &str) -> String {
    let found = draft.fields.0.iter().find(|(key, _)| key == name);
    found.map(|(_, value)| value.clone()).unwrap_or_default()
}

fn is_recovery_code(entered: &str) -> bool {
    entered.chars().count() >= RECOVERY_CODE_CHARACTERS
}

async fn enrol_or_authenticate(
    task: AccountTask,
    api: &ApiClient,
    draft: &FormDraft,
    secret: &str,
    codes: &[String],
) -> Result<(), FormError> {
    let password = untrimmed_field(draft, "new-password");
    if task.sets_password() && (password.is_empty() || password != untrimmed_field(draft, "repeated")) {
        return Err(FormError::Input(say!("account-passwords-differ")));
    }
    let credentials = (task != LogIn).then(|| pb::NewCredentials {
        password,
        totp_key: draft.get("key").to_owned(),
        code: draft.get("new-code").to_owned(),
        recovery_codes: codes.to_vec(),
    });
    if task == Enrol {
        let request = pb::EnrolUserRequest {
            invitation: draft.get("invitation").to_owned(),
            credentials,
            secret: secret.to_owned(),
        };
        api.users().enrol_user(request).await?;
        return Ok(());
    }
    let (code, recovery_code) = match (draft.get("code"), draft.get("recovery")) {
        (entered, "") if is_recovery_code(entered) => ("", entered),
        both => both,
    };
    let request = pb::AuthenticateUserRequest {
        name: draft.get("name").to_owned(),
        password: untrimmed_field(draft, "password"),
        code: code.to_owned(),
        recovery_code: recovery_code.to_owned(),
        secret: secret.to_owned(),
        replacement: credentials,
    };
    api.users().authenticate_user(request).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn app_code_in_multibyte_digits_is_not_a_recovery_code() {
        assert!(!is_recovery_code("९६९ ४२९"));
        assert!(is_recovery_code("GEZDGNBVGY3TQOJQ"));
    }

    #[test]
    fn forms_require_two_factors_and_never_echo_secrets() {
        let fields = ["password", "code", "recovery", "new-password", "repeated", "new-code"];
        let draft = FormDraft::new(Vec::from(
            fields.map(|name| (name.to_owned(), "confidential".to_owned())),
        ));
        for task in [
            LogIn,
            ForgottenPassword,
            LostPhone,
            NewPassword,
            NewPhone,
            NewRecoveryCodes,
        ] {
            let rendered = form(task, &draft, "localhost").into_string();
            let factors = fields[..3]
                .iter()
                .filter(|name| rendered.contains(&format!(" name=\"{name}\"")));
            assert_eq!(factors.count(), 2, "{task:?}");
            assert!(!rendered.contains("confidential"), "{task:?}");
        }
    }
}
