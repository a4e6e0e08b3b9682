//! URLs and caching for scripts and styles. URLs include the release version, so an upgrade never pairs a new page with
//! a stale cached script. Scripts import each other by relative URL.

use axum::Router;
use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::CACHE_CONTROL;
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use maud::{Markup, html};

const PREFIX: &str = concat!("/assets/", env!("CARGO_PKG_VERSION"), "/");

/// Returns the versioned URL of an asset.
pub(crate) fn asset_url(path: &str) -> String {
    format!("{PREFIX}{}", path.trim_start_matches('/'))
}

pub(crate) fn script(path: &str) -> Markup {
    html! { script type="module" src=(asset_url(path)) {} }
}

/// Serves `assets` both without a prefix and under the prefix of any version. During a rolling upgrade, the page that
/// requests an asset may come from a node with another release.
pub(crate) fn versioned(assets: Router) -> Router {
    assets
        .clone()
        .nest("/assets/{version}", assets)
        .route_layer(from_fn(set_cache_control))
}

async fn set_cache_control(request: Request, next: Next) -> Response {
    let is_current_version = request.uri().path().starts_with(PREFIX);
    let cache_control = HeaderValue::from_static(if is_current_version { "max-age=3600" } else { "no-store" });
    let mut response = next.run(request).await;
    response.headers_mut().insert(CACHE_CONTROL, cache_control);
    response
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::routing::get;
    use tower::ServiceExt as _;

    use super::*;

    #[tokio::test]
    async fn only_current_version_urls_are_cached() {
        let assets = versioned(Router::new().route("/keys.js", get(|| async { "script" })));
        let current_url = asset_url("/keys.js");
        assert!(script("/keys.js").into_string().contains(&current_url));
        for (path, cache_control) in [
            (current_url.as_str(), "max-age=3600"),
            ("/assets/99.0.0/keys.js", "no-store"),
            ("/keys.js", "no-store"),
        ] {
            let request = axum::http::Request::get(path).body(Body::empty()).unwrap();
            let response = assets.clone().oneshot(request).await.unwrap();
            assert!(response.status().is_success(), "{path}");
            assert_eq!(response.headers()[CACHE_CONTROL], cache_control, "{path}");
        }
    }
}
