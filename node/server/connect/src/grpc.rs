//! Makes the in-process gRPC call for an HTTP request.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use axum::body::HttpBody as _;
use axum::http::request::Parts;
use axum::http::{Request, Response, Version};
use bytes::{Buf as _, Bytes, BytesMut};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tonic::body::Body;
use tonic::{Code, Status};
use tower::{Service, ServiceExt as _};

/// The only headers forwarded to the services. Cookies are excluded because browsers send them automatically.
const FORWARDED_HEADERS: [&str; 6] = [
    "authorization",
    "portcullis-background",
    "portcullis-cluster",
    "traceparent",
    "x-forwarded-for",
    "x-forwarded-proto",
];
/// A compression flag and a length precede each message.
pub(crate) const FRAME_HEADER_BYTES: usize = 5;

/// The node's gRPC services, behind their access checks.
pub trait Services:
    Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future: Send> + Clone + Send + 'static
{
}

impl<S> Services for S where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future: Send> + Clone + Send + 'static
{
}

/// Calls the method at `path` with the connection details of `request`. `message` is awaited only when a handler reads
/// it, so the body of a rejected caller is never read or parsed.
pub(crate) async fn call(
    services: impl Services,
    request: Parts,
    path: &str,
    timeout: Duration,
    message: impl Future<Output = Result<Vec<u8>, Status>> + Send + 'static,
) -> Result<ResponseMessages, Status> {
    let mut call = Request::post(path)
        .version(Version::HTTP_2)
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .header("grpc-timeout", format!("{}m", timeout.as_millis()));
    for name in FORWARDED_HEADERS {
        for value in request.headers.get_all(name) {
            call = call.header(name, value);
        }
    }
    let frames =
        stream::once(message).map_ok(|message| stream::iter([frame_header(0, &message), message]).map(Ok::<_, Status>));
    let mut call = call
        .body(Body::new(axum::body::Body::from_stream(frames.try_flatten())))
        .map_err(|error| Status::internal(format!("cannot build the call: {error}")))?;
    *call.extensions_mut() = request.extensions;
    let Ok(response) = services.oneshot(call).await;
    check_status(Status::from_header_map(response.headers()))?;
    Ok(ResponseMessages {
        body: response.into_body(),
        buffer: BytesMut::new(),
    })
}

/// Returns the frame header for a message. gRPC and Connect streams use the same framing.
pub(crate) fn frame_header(flags: u8, message: &[u8]) -> Vec<u8> {
    [
        &[flags][..],
        &u32::try_from(message.len()).unwrap_or(u32::MAX).to_be_bytes(),
    ]
    .concat()
}

fn check_status(status: Option<Status>) -> Result<(), Status> {
    status.filter(|status| status.code() != Code::Ok).map_or(Ok(()), Err)
}

/// The encoded messages of a response.
pub(crate) struct ResponseMessages {
    body: Body,
    buffer: BytesMut,
}

impl ResponseMessages {
    /// Returns the next message, or `None` at the end of the stream.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            if let Some(mut length) = self.buffer.get(1..FRAME_HEADER_BYTES) {
                let end = FRAME_HEADER_BYTES + length.get_u32() as usize;
                if self.buffer.len() >= end {
                    return Ok(Some(self.buffer.split_to(end).freeze().slice(FRAME_HEADER_BYTES..)));
                }
            }
            let Some(frame) = poll_fn(|cx| Pin::new(&mut self.body).poll_frame(cx)).await else {
                return Ok(None);
            };
            let frame = frame?;
            if let Some(data) = frame.data_ref() {
                self.buffer.extend_from_slice(data);
            }
            check_status(frame.trailers_ref().and_then(Status::from_header_map))?;
        }
    }
}
