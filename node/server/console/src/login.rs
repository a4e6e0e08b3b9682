//! Logging in and out.

use axum::extract::{Form, Query};
use axum::http::{Extensions, HeaderMap, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::begin_login_request::Way;
use portcullis_proto::v1::finish_login_request::Login;
use tonic::{Code, Status};

use crate::api_client::{ApiClient, is_retryable, new_secret};
use crate::browser::{cookie, is_encrypted, node_origin, session_cookie_headers, set_cookie_header};
use crate::frame::{bare_page, language_switcher, load_error_page, quoted, status_message};
use crate::language::{phrase, say};

/// Holds the state of a login in progress at the identity provider.
const PENDING_LOGIN_COOKIE: &str = "portcullis-login";

/// The query or form parameters of a login request.
#[derive(Debug, Default)]
pub(crate) struct LoginParams {
    link: String,
    code: String,
    state: String,
    error: String,
}

impl LoginParams {
    fn parse(query: Vec<(String, String)>) -> Self {
        let mut params = Self::default();
        for (key, value) in query {
            match key.as_str() {
                "link" => params.link = value,
                "code" => params.code = value,
                "state" => params.state = value,
                "error" | "error_description" => params.error = value,
                _ => {}
            }
        }
        params
    }
}

/// Shows the login form. A one-time link is redeemed by a button rather than on page load, because mail scanners also
/// open links.
pub(crate) async fn page(api: ApiClient, Query(query): Query<Vec<(String, String)>>) -> Response {
    match api.login().get_login(pb::GetLoginRequest {}).await {
        Ok(login_info) => form(&login_info.into_inner(), &LoginParams::parse(query).link, None).into_response(),
        Err(status) => load_error_page(&status),
    }
}

fn form(login_info: &pb::GetLoginResponse, link: &str, error: Option<Markup>) -> Markup {
    let back = match link.is_empty() {
        true => "/login".to_owned(),
        false => format!("/login?link={link}"),
    };
    let link_form = html! {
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
        @if let Some(error) = error {
            p.wrong role="alert" { (error) }
        }
        // `claimed` means that authentication is disabled, so the node accepts any name.
        @if login_info.claimed {
            p { (say!("nobody-has-to-log-in")) }
            p.gap { a href="/" { (say!("go-on")) } }
        } @else if !link.is_empty() {
            p.m { (say!("one-login")) }
            form.gap method="post" action="/login" {
                input type="hidden" name="link" value=(link);
                button.go autofocus { (say!("log-in")) }
            }
        } @else {
            @if !login_info.provider.is_empty() {
                form.gap method="post" action="/login/provider" {
                    button.go autofocus { (say!("log-in-at", provider = issuer_host(&login_info.provider))) }
                }
            }
            @if login_info.local_accounts {
                (crate::account::login_form())
                details.gap { summary { (say!("account-use-link")) } (link_form) }
            } @else { (link_form) }
        }
        p.s.m.gap { (say!("under-your-name")) }
        p.gap { (language_switcher(&back)) }
    };
    bare_page(&say!("log-in"), &content)
}

fn issuer_host(issuer: &str) -> &str {
    let address = issuer.split_once("://").map_or(issuer, |(_, rest)| rest);
    address.split('/').next().unwrap_or(address)
}

/// Logs in with a one-time link.
pub(crate) async fn redeem_link(
    api: ApiClient,
    extensions: Extensions,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let input = LoginParams::parse(fields).link;
    // Accept the whole link as well as its code.
    let input = input.trim();
    let code = input.split_once("link=").map_or(input, |(_, code)| code);
    finish_login(&api, &extensions, Login::Link(code.to_owned())).await
}

/// Redirects to the identity provider.
pub(crate) async fn redirect_to_provider(api: ApiClient, extensions: Extensions, headers: HeaderMap) -> Response {
    let encrypted = is_encrypted(&extensions);
    let Some(origin) = node_origin(&headers, encrypted) else {
        return load_error_page(&Status::invalid_argument(say!("problem-bad-address")));
    };
    let login_flow = Some(Way::RedirectUri(format!("{origin}/login/done")));
    match api.login().begin_login(pb::BeginLoginRequest { way: login_flow }).await {
        Ok(response) => {
            let response = response.into_inner();
            (
                [set_cookie_header(PENDING_LOGIN_COOKIE, &response.pending, encrypted)],
                Redirect::to(&response.url),
            )
                .into_response()
        }
        Err(status) => form_with_error(&api, "", status_message(&status)).await,
    }
}

/// Handles the redirect back from the identity provider.
pub(crate) async fn provider_callback(
    api: ApiClient,
    extensions: Extensions,
    headers: HeaderMap,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    let params = LoginParams::parse(query);
    if !params.error.is_empty() {
        let message: String = params.error.chars().take(200).collect();
        return form_with_error(&api, "", phrase!("provider-says", what = quoted(&message))).await;
    }
    let login = pb::ProviderLogin {
        pending: cookie(&headers, PENDING_LOGIN_COOKIE).unwrap_or_default().to_owned(),
        code: params.code,
        state: params.state,
    };
    // Do not retry: the authorization code is single-use.
    finish_login(&api.without_retries(), &extensions, Login::Provider(login)).await
}

async fn finish_login(api: &ApiClient, extensions: &Extensions, login: Login) -> Response {
    let secret = new_secret();
    let request = pb::FinishLoginRequest {
        secret: secret.clone(),
        login: Some(login.clone()),
    };
    match api.login().finish_login(request).await {
        Ok(_) => {
            let encrypted = is_encrypted(extensions);
            (
                session_cookie_headers(&secret, encrypted),
                AppendHeaders([set_cookie_header(PENDING_LOGIN_COOKIE, "", encrypted)]),
                Redirect::to("/"),
            )
                .into_response()
        }
        Err(status) => match login {
            Login::Link(link) if is_retryable(&status) => form_with_error(api, &link, status_message(&status)).await,
            _ => form_with_error(api, "", status_message(&status)).await,
        },
    }
}

/// Shows the form again with an error. Pass `link` only if it may still be valid.
async fn form_with_error(api: &ApiClient, link: &str, error: Markup) -> Response {
    match api.login().get_login(pb::GetLoginRequest {}).await {
        Ok(login_info) => (
            StatusCode::UNAUTHORIZED,
            form(&login_info.into_inner(), link, Some(error)),
        )
            .into_response(),
        Err(status) => load_error_page(&status),
    }
}

/// Ends the session of this browser, on every node.
pub(crate) async fn logout(api: ApiClient, extensions: Extensions) -> Response {
    let end_own_session = async {
        let listed = api.login().list_sessions(pb::ListSessionsRequest::default()).await?;
        let Some(own_session) = listed.into_inner().sessions.into_iter().find(|session| session.own) else {
            return Ok(());
        };
        let context = pb::RequestContext {
            source: "console".to_owned(),
            request_id: URL_SAFE_NO_PAD.encode(rand::random::<[u8; 16]>()),
            principal: own_session.name.clone(),
        };
        let request = pb::EndSessionsRequest {
            context: Some(context),
            name: own_session.name,
            id: own_session.id,
            reason: "logged out".to_owned(),
        };
        api.login().end_sessions(request).await.map(|_| ())
    };
    match end_own_session.await {
        Ok(()) => {}
        Err(status) if status.code() == Code::Unauthenticated => {}
        Err(status) => return load_error_page(&status),
    }
    (
        session_cookie_headers("", is_encrypted(&extensions)),
        Redirect::to("/login"),
    )
        .into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_errors_and_links() {
        let login_info = pb::GetLoginResponse {
            provider: "https://login.port.example/realms/port".to_owned(),
            ..pb::GetLoginResponse::default()
        };
        let rendered = form(&login_info, "", Some(html! { "<script>alert(1)</script>" })).into_string();
        assert!(
            rendered.contains("&lt;script&gt;") && rendered.contains("Log in at login.port.example"),
            "{rendered}"
        );
        let rendered = form(&login_info, "\"><b>", None).into_string();
        assert!(
            rendered.contains("&quot;&gt;&lt;b&gt;") && !rendered.contains("identity"),
            "{rendered}"
        );
    }
}
