//! Chooses the page on which a user starts.

use axum::http::{Extensions, HeaderMap};
use axum::response::{IntoResponse, Redirect, Response};

use crate::api_client::ApiClient;
use crate::{first_steps, frame};

/// Redirects to the page that asked for a login, or else to the start page for the user's roles. A visitor of
/// the demo has no role, and starts on the lanes.
pub(crate) async fn redirect(api: ApiClient, extensions: Extensions, headers: HeaderMap) -> Response {
    if let Some(response) = frame::return_after_login(&extensions, &headers) {
        return response;
    }
    let api = api.without_retries();
    let frame = frame::load_for_start_page(&api).await;
    let path = match Box::pin(first_steps::is_start_page(&api, &frame)).await {
        true => first_steps::PAGE_PATH,
        false if frame.is_simulated() && frame.has_several_lanes() && frame.authenticated_name.is_empty() => "/lanes",
        false => frame::home_path(&frame),
    };
    Redirect::to(path).into_response()
}
