//! Handles unary Connect calls.

use std::time::Duration;

use axum::http::Response;
use axum::http::request::Parts;
use prost_reflect::MethodDescriptor;
use tonic::Status;
use tonic::body::Body;

use crate::format::Format;
use crate::grpc::{self, Services};
use crate::{methods, response};

/// Forwards a unary request to `method`. `limit` is the maximum encoded request size, in bytes.
pub(crate) async fn call(
    services: impl Services,
    method: &MethodDescriptor,
    (request, body): (Parts, Body),
    timeout: Duration,
    limit: usize,
) -> Result<Response<Body>, Status> {
    let format = Format::from_headers(&request.headers, false)?;
    let message = format.read_request(method.input(), body, limit);
    let mut messages = grpc::call(services, request, &methods::path(method), timeout, message).await?;
    let message = messages.next().await?;
    let message = message.ok_or_else(|| Status::internal("the method returned no response"))?;
    Ok(response::build(
        format.content_type,
        format.encode_response(method.output(), message)?.into(),
    ))
}
