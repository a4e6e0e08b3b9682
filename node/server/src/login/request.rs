//! Sends HTTP requests to the identity provider and parses the JSON responses. Redirects are not followed.

use std::error::Error;
use std::time::Duration;

use anyhow::Context as _;
use portcullis_config::ProviderSection;
use portcullis_identity::web::WebTlsClient;
use reqwest::header::ACCEPT;
use reqwest::redirect::Policy;
use reqwest::{Client, Proxy, RequestBuilder};
use serde_json::Value;

/// Shorter than the ten-second deadline of the calling RPC.
const TIMEOUT: Duration = Duration::from_secs(8);
const MAX_RESPONSE_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub(super) struct JsonResponse {
    pub(super) status: u16,
    pub(super) json: Value,
}

/// Builds the HTTP client for a provider.
pub(super) fn http_client(section: &ProviderSection) -> anyhow::Result<Client> {
    let tls = WebTlsClient::with_trust_roots(section.authorities.as_deref()).context("login.authorities")?;
    let client = Client::builder()
        .tls_backend_preconfigured(tls.config())
        .redirect(Policy::none())
        .timeout(TIMEOUT);
    let client = match &section.proxy {
        Some(proxy) => client.proxy(Proxy::all(proxy).context("login.proxy")?),
        // A plain HTTP issuer is on this machine. Ignore proxy environment variables, because a proxy would see the
        // secrets.
        None if section.issuer.starts_with("http://") => client.no_proxy(),
        None => client,
    };
    client.build().context("login")
}

/// Sends a request.
///
/// # Errors
/// Fails on a transport error or an oversized or non-JSON response. The error never includes request data.
pub(super) async fn send(request: RequestBuilder) -> Result<JsonResponse, String> {
    let mut response = request
        .header(ACCEPT, "application/json")
        .send()
        .await
        .map_err(error_message)?;
    let status = response.status().as_u16();
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(error_message)? {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_RESPONSE_BYTES {
            return Err(format!("its response exceeds {MAX_RESPONSE_BYTES} bytes"));
        }
    }
    let json = serde_json::from_slice(&body).map_err(|_| format!("it responded with status {status} and no JSON"))?;
    Ok(JsonResponse { status, json })
}

fn error_message(error: reqwest::Error) -> String {
    let origin = error
        .url()
        .map(|url| url.origin().ascii_serialization())
        .unwrap_or_default();
    if error.is_timeout() {
        return format!("{origin} did not respond within {} s", TIMEOUT.as_secs());
    }
    let cause = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source()).last();
    format!("{origin}: {}", cause.map(ToString::to_string).unwrap_or_default())
}
