//! The headers of every response. There are no CORS headers among them, on purpose.

use axum::http::{HeaderValue, Response};
use bytes::Bytes;
use tonic::body::Body;

pub(crate) fn json(text: impl Into<Bytes>) -> Response<Body> {
    of("application/json", axum::body::Body::from(text.into()))
}

pub(crate) fn of(content_type: &'static str, body: axum::body::Body) -> Response<Body> {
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

/// A stream, which nginx would otherwise hold back until its buffer is full.
pub(crate) fn unbuffered(content_type: &'static str, body: axum::body::Body) -> Response<Body> {
    let mut response = of(content_type, body);
    response
        .headers_mut()
        .insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}
