//! Logging in and out.

use axum::extract::{Form, Query};
use axum::http::{Extensions, HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::begin_login_request::Way;
use portcullis_proto::v1::finish_login_request::Login;
use tonic::{Code, Status};

use crate::api_client::{ApiClient, SESSION, is_retryable, new_secret};
use crate::browser::{cookie, is_encrypted, keep, own_address};
use crate::frame::{alone, failed, languages, said};
use crate::language::say;

/// Holds the state of a login in progress at the identity provider.
const PENDING: &str = "portcullis-login";

/// The query or form parameters of a login request.
#[derive(Debug, Default)]
pub(crate) struct Asked {
    link: String,
    code: String,
    state: String,
    error: String,
}

impl Asked {
    fn of(query: Vec<(String, String)>) -> Self {
        let mut asked = Self::default();
        for (key, value) in query {
            match key.as_str() {
                "link" => asked.link = value,
                "code" => asked.code = value,
                "state" => asked.state = value,
                "error" | "error_description" => asked.error = value,
                _ => {}
            }
        }
        asked
    }
}

/// Shows the login form. A one-time link is redeemed by a button rather than on page load, because mail scanners also
/// open links.
pub(crate) async fn page(api: ApiClient, Query(query): Query<Vec<(String, String)>>) -> Response {
    match api.login().get_login(pb::GetLoginRequest {}).await {
        Ok(about) => form(&about.into_inner(), &Asked::of(query).link, None).into_response(),
        Err(status) => failed(&status),
    }
}

fn form(about: &pb::GetLoginResponse, link: &str, wrong: Option<Markup>) -> Markup {
    let back = match link.is_empty() {
        true => "/login".to_owned(),
        false => format!("/login?link={link}"),
    };
    let with_link = html! {
        form.gap method="post" action="/login" {
            label {
                span { (say!("link-or-code")) }
                input name="link" autocomplete="off" spellcheck="false" required;
            }
            button.go { (say!("log-in")) }
        }
    };
    let content = html! {
        h1 { "Portcullis" }
        @if let Some(wrong) = wrong {
            p.wrong role="alert" { (wrong) }
        }
        @if about.claimed {
            p { (say!("nobody-has-to-log-in")) }
            p.gap { a href="/" { (say!("go-on")) } }
        } @else if !link.is_empty() {
            p.m { (say!("one-login")) }
            form.gap method="post" action="/login" {
                input type="hidden" name="link" value=(link);
                button.go autofocus { (say!("log-in")) }
            }
        } @else {
            @if !about.provider.is_empty() {
                form.gap method="post" action="/login/provider" {
                    button.go autofocus { (say!("log-in-at", provider = host(&about.provider))) }
                }
            }
            @if about.local_accounts {
                (crate::account::login_form())
                details.gap { summary { (say!("account-use-link")) } (with_link) }
            } @else { (with_link) }
        }
        p.s.m.gap { (say!("under-your-name")) }
        p.gap { (languages(&back)) }
    };
    alone(&say!("log-in"), &content)
}

fn host(issuer: &str) -> &str {
    let address = issuer.split_once("://").map_or(issuer, |(_, rest)| rest);
    address.split('/').next().unwrap_or(address)
}

/// Logs in with a one-time link.
pub(crate) async fn with_link(api: ApiClient, about: Extensions, Form(sent): Form<Vec<(String, String)>>) -> Response {
    let typed = Asked::of(sent).link;
    // Accept the whole link as well as its code.
    let typed = typed.trim();
    let code = typed.split_once("link=").map_or(typed, |(_, code)| code);
    finish(&api, &about, Login::Link(code.to_owned())).await
}

/// Redirects to the identity provider.
pub(crate) async fn at_provider(api: ApiClient, about: Extensions, headers: HeaderMap) -> Response {
    let encrypted = is_encrypted(&about);
    let Some(own) = own_address(&headers, encrypted) else {
        return failed(&Status::invalid_argument("the request has no valid Host header"));
    };
    let way = Some(Way::RedirectUri(format!("{own}/login/done")));
    match api.login().begin_login(pb::BeginLoginRequest { way }).await {
        Ok(begun) => {
            let begun = begun.into_inner();
            ([keep(PENDING, &begun.pending, encrypted)], Redirect::to(&begun.url)).into_response()
        }
        Err(status) => again(&api, "", said(&status)).await,
    }
}

/// Handles the redirect back from the identity provider.
pub(crate) async fn from_provider(
    api: ApiClient,
    about: Extensions,
    headers: HeaderMap,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    let asked = Asked::of(query);
    if !asked.error.is_empty() {
        let said: String = asked.error.chars().take(200).collect();
        return again(&api, "", html! { (say!("provider-says", what = said)) }).await;
    }
    let login = pb::ProviderLogin {
        pending: cookie(&headers, PENDING).unwrap_or_default().to_owned(),
        code: asked.code,
        state: asked.state,
    };
    // Do not retry: the authorization code is single-use.
    finish(&api.without_retries(), &about, Login::Provider(login)).await
}

async fn finish(api: &ApiClient, about: &Extensions, login: Login) -> Response {
    let secret = new_secret();
    let request = pb::FinishLoginRequest {
        secret: secret.clone(),
        login: Some(login.clone()),
    };
    match api.login().finish_login(request).await {
        Ok(_) => {
            let encrypted = is_encrypted(about);
            let cookies = [keep(SESSION, &secret, encrypted), keep(PENDING, "", encrypted)];
            let mut response = Redirect::to("/").into_response();
            for (name, value) in cookies {
                if let Ok(value) = value.parse() {
                    response.headers_mut().append(name, value);
                }
            }
            response
        }
        Err(status) => match login {
            Login::Link(link) if is_retryable(&status) => again(api, &link, said(&status)).await,
            _ => again(api, "", said(&status)).await,
        },
    }
}

/// Shows the form again with an error. Pass `link` only if it may still be valid.
async fn again(api: &ApiClient, link: &str, wrong: Markup) -> Response {
    match api.login().get_login(pb::GetLoginRequest {}).await {
        Ok(about) => (StatusCode::UNAUTHORIZED, form(&about.into_inner(), link, Some(wrong))).into_response(),
        Err(status) => failed(&status),
    }
}

/// Ends the session of this browser, on every node.
pub(crate) async fn out(api: ApiClient, about: Extensions) -> Response {
    let own = async {
        let listed = api.login().list_sessions(pb::ListSessionsRequest::default()).await?;
        let Some(own) = listed.into_inner().sessions.into_iter().find(|session| session.own) else {
            return Ok(());
        };
        let context = pb::RequestContext {
            source: "console".to_owned(),
            request_id: URL_SAFE_NO_PAD.encode(rand::random::<[u8; 16]>()),
            principal: own.name.clone(),
        };
        let request = pb::EndSessionsRequest {
            context: Some(context),
            name: own.name,
            id: own.id,
            reason: "logged out".to_owned(),
        };
        api.login().end_sessions(request).await.map(|_| ())
    };
    match own.await {
        Ok(()) => {}
        Err(status) if status.code() == Code::Unauthenticated => {}
        Err(status) => return failed(&status),
    }
    ([keep(SESSION, "", is_encrypted(&about))], Redirect::to("/login")).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_others_wrote_stays_text() {
        let about = pb::GetLoginResponse {
            provider: "https://login.port.example/realms/port".to_owned(),
            ..pb::GetLoginResponse::default()
        };
        let shown = form(&about, "", Some(html! { "<script>alert(1)</script>" })).into_string();
        assert!(
            shown.contains("&lt;script&gt;") && shown.contains("Log in at login.port.example"),
            "{shown}"
        );
        let shown = form(&about, "\"><b>", None).into_string();
        assert!(
            shown.contains("&quot;&gt;&lt;b&gt;") && !shown.contains("identity"),
            "{shown}"
        );
    }
}
