//! Browser security: cookies, CSRF and DNS rebinding protection, and security headers.

use axum::extract::Request;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, COOKIE, HOST, ORIGIN, REFERRER_POLICY, SET_COOKIE};
use axum::http::header::{USER_AGENT, X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS};
use axum::http::uri::Scheme;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{AppendHeaders, IntoResponse as _, Response};

/// Holds the session secret. Scripts and nodes before 0.7 may know only this cookie.
const SESSION_COOKIE: &str = "portcullis-session";
/// A copy of the session cookie under TLS. Browsers let no other host of the same domain set a name with this prefix.
const HOST_SESSION_COOKIE: &str = "__Host-portcullis-session";

/// Returns the value of a request cookie, unless it is absent or empty.
pub(crate) fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let cookie_headers = headers
        .get_all(COOKIE)
        .into_iter()
        .filter_map(|value| value.to_str().ok());
    let pairs = cookie_headers
        .flat_map(|value| value.split(';'))
        .filter_map(|pair| pair.trim().split_once('='));
    let found = pairs.into_iter().find(|(key, _)| *key == name);
    found.map(|(_, value)| value).filter(|value| !value.is_empty())
}

/// Returns the session secret of a request. Under TLS, a browser's unprefixed cookie is ignored, because another host
/// of the same domain may have set it.
pub(crate) fn session_secret(headers: &HeaderMap, encrypted: bool) -> Option<&str> {
    let prefixed = cookie(headers, HOST_SESSION_COOKIE);
    match encrypted && is_browser(headers) {
        true => prefixed,
        false => cookie(headers, SESSION_COOKIE).or(prefixed),
    }
}

/// Returns whether a browser sent the request. Pages cannot remove `Sec-Fetch-Site`, and browsers that are too old to
/// send it are recognised by their `User-Agent`.
fn is_browser(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT);
    headers.contains_key("sec-fetch-site") || agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
}

/// Builds the headers that store a session secret in the browser. An empty secret deletes it.
pub(crate) fn session_cookie_headers(secret: &str, encrypted: bool) -> AppendHeaders<Vec<(HeaderName, String)>> {
    let mut headers = vec![set_cookie_header(SESSION_COOKIE, secret, encrypted)];
    if encrypted {
        headers.push(set_cookie_header(HOST_SESSION_COOKIE, secret, true));
    }
    AppendHeaders(headers)
}

/// Builds a `Set-Cookie` header for a cookie that scripts cannot read and cross-site form posts do not carry. An empty
/// value deletes the cookie.
pub(crate) fn set_cookie_header(name: &str, value: &str, encrypted: bool) -> (HeaderName, String) {
    let secure = if encrypted { "; Secure" } else { "" };
    let expiry = if value.is_empty() { "; Max-Age=0" } else { "" };
    (
        SET_COOKIE,
        format!("{name}={value}; Path=/; HttpOnly; SameSite=Lax{secure}{expiry}"),
    )
}

/// Returns whether the request arrived over TLS, according to the `Scheme` extension set by the node.
pub(crate) fn is_encrypted(extensions: &axum::http::Extensions) -> bool {
    extensions.get::<Scheme>() == Some(&Scheme::HTTPS)
}

/// Returns this node's origin as the requesting browser sees it.
pub(crate) fn node_origin(headers: &HeaderMap, encrypted: bool) -> Option<String> {
    let host = headers.get(HOST)?.to_str().ok()?;
    Some(format!("{}://{host}", if encrypted { "https" } else { "http" }))
}

/// Middleware that rejects cross-site writes and unencrypted requests for non-loopback hosts, and adds security headers
/// to responses.
pub(crate) async fn security_middleware(mut request: Request, next: Next) -> Response {
    // HTTP/2 carries the host in `:authority` instead of the `Host` header.
    if !request.headers().contains_key(HOST)
        && let Some(host) = request
            .uri()
            .authority()
            .and_then(|host| HeaderValue::try_from(host.as_str()).ok())
    {
        request.headers_mut().insert(HOST, host);
    }
    let (headers, encrypted) = (request.headers(), is_encrypted(request.extensions()));
    if !encrypted && !is_loopback_host(headers) {
        let message = "Without TLS this page is only available locally: open it at http://127.0.0.1 with its port.\n";
        return (StatusCode::MISDIRECTED_REQUEST, message).into_response();
    }
    if request.method() != Method::GET && !is_same_origin(headers, encrypted) {
        let message = "Cross-site request rejected. Open the page directly and try again.\n";
        return (StatusCode::FORBIDDEN, message).into_response();
    }
    let mut response = next.run(request).await;
    let security_headers = [
        (
            CONTENT_SECURITY_POLICY,
            "default-src 'self'; frame-ancestors 'none'; base-uri 'none'",
        ),
        (X_FRAME_OPTIONS, "DENY"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        // URLs that contain a secret must not leak to other sites. The stricter `no-referrer` is not usable, because
        // our own forms would then send `Origin: null`.
        (REFERRER_POLICY, "same-origin"),
        (CACHE_CONTROL, "no-store"),
    ];
    for (name, value) in security_headers {
        // Sandboxed pages set their own content security policy.
        if name != CONTENT_SECURITY_POLICY || !response.headers().contains_key(&name) {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
    }
    response
}

/// Guards against DNS rebinding: an attacker's host name that resolves to this machine would let their pages read ours.
fn is_loopback_host(headers: &HeaderMap) -> bool {
    let host = headers
        .get(HOST)
        .and_then(|host| host.to_str().ok())
        .unwrap_or_default();
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    matches!(name, "127.0.0.1" | "localhost" | "[::1]")
}

/// Returns whether the request came from one of the console's own pages.
fn is_same_origin(headers: &HeaderMap, encrypted: bool) -> bool {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    match (header("sec-fetch-site"), header(ORIGIN.as_str())) {
        (Some(site), _) => site == "same-origin",
        (None, Some(origin)) => node_origin(headers, encrypted).as_deref() == Some(origin),
        // Not a browser, so no cookies are attached automatically and CSRF does not apply.
        (None, None) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let pairs = pairs
            .iter()
            .map(|(name, value)| (name.parse().unwrap(), HeaderValue::from_static(value)));
        pairs.collect()
    }

    #[test]
    fn finds_non_empty_cookie_by_exact_name() {
        let request_headers = headers(&[("cookie", "theme=dark; portcullis-session=abc; x=")]);
        assert_eq!(cookie(&request_headers, "portcullis-session"), Some("abc"));
        assert_eq!(
            (cookie(&request_headers, "x"), cookie(&request_headers, "session")),
            (None, None)
        );
    }

    #[test]
    fn browser_under_tls_cannot_use_a_planted_session() {
        for browser in [("sec-fetch-site", "none"), ("user-agent", "Mozilla/5.0 (Macintosh)")] {
            let planted = headers(&[browser, ("cookie", "portcullis-session=planted")]);
            assert_eq!(session_secret(&planted, true), None);
            let cookies = "portcullis-session=planted; __Host-portcullis-session=own";
            let both = headers(&[browser, ("cookie", cookies)]);
            assert_eq!(session_secret(&both, true), Some("own"));
        }
    }

    #[test]
    fn scripts_and_local_browsers_can_use_the_unprefixed_session() {
        for cookies in ["portcullis-session=own", "__Host-portcullis-session=own"] {
            let script = headers(&[("user-agent", "curl/8.5.0"), ("cookie", cookies)]);
            assert_eq!(session_secret(&script, true), Some("own"));
        }
        let browser = headers(&[("sec-fetch-site", "none"), ("cookie", "portcullis-session=own")]);
        assert_eq!(session_secret(&browser, false), Some("own"));
    }

    #[test]
    fn prefixed_session_cookie_is_set_and_deleted_only_under_tls() {
        let values = |secret: &str, encrypted: bool| {
            let response = session_cookie_headers(secret, encrypted).into_response();
            let all = response.headers().get_all(SET_COOKIE);
            Vec::from_iter(all.iter().map(|value| value.to_str().unwrap().to_owned()))
        };
        assert_eq!(
            values("s", false),
            ["portcullis-session=s; Path=/; HttpOnly; SameSite=Lax"]
        );
        assert_eq!(
            values("s", true),
            [
                "portcullis-session=s; Path=/; HttpOnly; SameSite=Lax; Secure",
                "__Host-portcullis-session=s; Path=/; HttpOnly; SameSite=Lax; Secure",
            ]
        );
        assert_eq!(values("", true).concat().matches("Max-Age=0").count(), 2);
    }

    #[test]
    fn detects_cross_origin_requests_and_non_loopback_hosts() {
        let same_origin = |pairs: &[_]| is_same_origin(&headers(pairs), true);
        let host = ("host", "node-1.port.example:7401");
        assert!(same_origin(&[host, ("origin", "https://node-1.port.example:7401")]));
        assert!(same_origin(&[host, ("sec-fetch-site", "same-origin")]));
        for other in [
            ("origin", "https://evil.example"),
            ("origin", "http://node-1.port.example:7401"),
            ("origin", "null"),
            ("sec-fetch-site", "cross-site"),
            ("sec-fetch-site", "same-site"),
        ] {
            assert!(!same_origin(&[host, other]), "{other:?}");
        }
        for (host, is_loopback) in [
            ("127.0.0.1:7401", true),
            ("localhost", true),
            ("[::1]:7401", true),
            ("127.0.0.1.evil.example:7401", false),
            ("evil.example:7401", false),
            ("", false),
        ] {
            let mut request_headers = HeaderMap::new();
            request_headers.insert(HOST, HeaderValue::from_static(host));
            assert_eq!(is_loopback_host(&request_headers), is_loopback, "{host}");
        }
    }
}
