//! Rejects cross-origin browser requests.
//!
//! Any page open in a browser can use that browser's client certificate and reach its loopback interface. Three more
//! defences are enforced elsewhere: calls need a Connect content type, which triggers a CORS preflight; preflights are
//! never granted; and cookies are never credentials.

use std::net::IpAddr;

use axum::http::request::Parts;
use axum::http::uri::Authority;
use tonic::Status;

use crate::error::Rejection;

/// Rejects a browser request from a page of another origin. Non-browser clients send neither `Origin` nor
/// `Sec-Fetch-Site`.
pub(crate) fn check(request: &Parts, encrypted: bool) -> Result<(), Status> {
    let header = |name: &str| Some(request.headers.get(name)?.to_str().unwrap_or("?"));
    let host = request.uri.authority().map(Authority::as_str).or(header("host"));
    // DNS rebinding makes the node look same-origin to the browser. TLS prevents this, because the certificate would
    // not match.
    if !encrypted && host.is_some_and(is_dns_name) {
        return Err(Rejection::CrossOrigin.with_message(
            "without TLS the API is not served under a DNS name; use https://, or http://127.0.0.1 with the node's port",
        ));
    }
    let scheme = if encrypted { "https" } else { "http" };
    let is_same_origin = match (header("sec-fetch-site"), header("origin")) {
        // "none": the user typed the address.
        (Some(site), _) => matches!(site, "same-origin" | "none"),
        (None, Some(origin)) => host.is_some_and(|host| origin.eq_ignore_ascii_case(&format!("{scheme}://{host}"))),
        (None, None) => true,
    };
    match is_same_origin {
        true => Ok(()),
        false => Err(Rejection::CrossOrigin
            .with_message("web pages of other origins may not use this API; call it from your server instead")),
    }
}

/// Returns whether `host` may resolve through third-party DNS, meaning that it is neither `localhost` nor an IP
/// address.
fn is_dns_name(host: &str) -> bool {
    let Ok(authority) = host.parse::<Authority>() else {
        return true;
    };
    let name = authority.host().trim_matches(['[', ']']);
    !name.eq_ignore_ascii_case("localhost") && name.parse::<IpAddr>().is_err()
}
