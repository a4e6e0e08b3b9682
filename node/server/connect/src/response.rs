//! Builds responses with the standard headers. CORS headers are deliberately omitted.

use axum::http::{HeaderValue, Response};
use bytes::Bytes;
use tonic::body::Body;

pub(crate) fn json(text: impl Into<Bytes>) -> Response<Body> {
    build("application/json", axum::body::Body::from(text.into()))
}

pub(crate) fn build(content_type: &'static str, body: axum::body::Body) -> Response<Body> {
    let mut response = Response::new(Body::new(body));
    for (name, value) in [
        ("content-type", content_type),
        ("cache-control", "no-store"),
        ("x-content-type-options", "nosniff"),
        ("cross-origin-resource-policy", "same-origin"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Builds a streaming response that disables nginx's proxy buffering.
pub(crate) fn unbuffered(content_type: &'static str, body: axum::body::Body) -> Response<Body> {
    let mut response = build(content_type, body);
    response
        .headers_mut()
        .insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}
