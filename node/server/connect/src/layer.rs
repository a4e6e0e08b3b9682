//! A tower layer that handles HTTP API requests and passes all others through unchanged.

use std::convert::Infallible;
use std::sync::{Arc, LazyLock, Once};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::http::header::{ALLOW, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue, Method, Request, Response};
use bytes::Bytes;
use futures::future::{BoxFuture, Either};
use portcullis_transfer::{Activity, watch_body};
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;
use tower::{Layer, Service};

use crate::error::{self, Rejection, invalid_argument};
use crate::format::{self, Format};
use crate::grpc::{self, Services};
use crate::node::Node;
use crate::{blocking, events, json, methods, openapi, origin, response, streaming, unary};

const OPENAPI_PATH: &str = "/openapi.json";
const TERMINAL_OPENAPI_PATH: &str = "/openapi/terminal.json";
/// The fraction of the call's timeout after which this layer gives up. It must time out before the server does, because
/// the server's timeout produces a gRPC response, which an HTTP client would mistake for an empty success.
const TIMEOUT_FRACTION: f64 = 0.95;

/// Adds the HTTP API to gRPC services by turning each request into one gRPC call. Apply it outside the access-control
/// layers, so that they check those calls.
#[derive(Clone)]
pub struct ConnectLayer(Arc<dyn Node>);

impl ConnectLayer {
    /// Creates the layer for `node`.
    pub fn new(node: impl Node) -> Self {
        Self(Arc::new(node))
    }
}

impl<S> Layer<S> for ConnectLayer {
    type Service = Connect<S>;

    fn layer(&self, services: S) -> Connect<S> {
        Connect {
            node: Arc::clone(&self.0),
            services,
        }
    }
}

/// Wraps gRPC services to also serve JSON over HTTP.
#[derive(Clone)]
pub struct Connect<S> {
    node: Arc<dyn Node>,
    services: S,
}

impl<S: Services> Service<Request<Body>> for Connect<S> {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.services.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let path = request.uri().path();
        let is_grpc = |kind: &HeaderValue| kind.as_bytes().starts_with(b"application/grpc");
        let is_http_api = !request.headers().get(CONTENT_TYPE).is_some_and(is_grpc)
            && (path.starts_with("/portcullis.")
                || [events::PATH, OPENAPI_PATH, TERMINAL_OPENAPI_PATH].contains(&path));
        if !is_http_api {
            return Either::Left(self.services.call(request));
        }
        let (node, services, received) = (Arc::clone(&self.node), self.services.clone(), Instant::now());
        Either::Right(Box::pin(async move {
            let response = respond(node, services, request, received).await;
            Ok(response.unwrap_or_else(|status| error::respond(&status, false)))
        }))
    }
}

async fn respond(
    node: Arc<dyn Node>,
    services: impl Services,
    request: Request<Body>,
    received_at: Instant,
) -> Result<Response<Body>, Status> {
    static DESCRIPTOR_POOL_INIT: Once = Once::new();
    static OPENAPI_DOCUMENT: LazyLock<Bytes> = LazyLock::new(|| format!("{:#}\n", openapi::document()).into());
    static TERMINAL_DOCUMENT: LazyLock<Bytes> =
        LazyLock::new(|| format!("{:#}\n", openapi::terminal_document()).into());

    let (request, body) = request.into_parts();
    origin::check(&request, node.is_encrypted(&request))?;
    blocking::run(!DESCRIPTOR_POOL_INIT.is_completed(), || {
        DESCRIPTOR_POOL_INIT.call_once(|| {
            LazyLock::force(&json::DESCRIPTOR_POOL);
        });
    });
    let timeout = effective_timeout(&request.headers, node.call_timeout())?;
    let (activity, idle_timeout) = (Activity::default(), timeout.mul_f64(TIMEOUT_FRACTION));
    // Upload progress extends the default timeout, but not a deadline set by the client.
    let body = match request.headers.contains_key("connect-timeout-ms") {
        true => body,
        false => watch_body(body, &activity),
    };
    let timed_out = |_| {
        let description = format!("no response within {} ms; retry the same request", timeout.as_millis());
        Status::deadline_exceeded(description)
    };
    match request.uri.path() {
        OPENAPI_PATH | TERMINAL_OPENAPI_PATH | events::PATH if request.method != Method::GET => {
            Ok(method_not_allowed("GET", "use GET"))
        }
        OPENAPI_PATH => Ok(response::json(blocking::run(true, || OPENAPI_DOCUMENT.clone()))),
        TERMINAL_OPENAPI_PATH => Ok(response::json(blocking::run(true, || TERMINAL_DOCUMENT.clone()))),
        events::PATH => {
            let subscriber = events::Subscriber::new(node, &request);
            let opened = activity
                .timeout(idle_timeout, events::open(services, request, timeout))
                .since(received_at);
            subscriber.respond(opened.await.map_err(timed_out).flatten())
        }
        path => {
            let unknown_method = |description| Rejection::UnknownMethod.with_message(description);
            let method = match methods::find_by_path(path) {
                Some(method) if methods::is_unary(&method) => method,
                Some(method) if !method.is_client_streaming() && format::is_streaming(&request.headers) => method,
                Some(_) if path == events::WATCH_METHOD => return Err(unknown_method("use GET /events, or gRPC")),
                Some(_) => return Err(unknown_method("this method is a stream, which needs gRPC")),
                None => return Err(unknown_method("there is no such method; /openapi.json lists them")),
            };
            if request.method != Method::POST {
                return Ok(method_not_allowed(
                    "POST",
                    "use POST with a JSON body, such as curl --json '{}'",
                ));
            }
            if request.uri.query().is_some_and(|query| !query.is_empty()) {
                return Err(invalid_argument(
                    "",
                    "methods take no query parameters; put the fields into the JSON body",
                ));
            }
            let max_request_bytes = node.request_limit(method.parent_service().full_name());
            if method.is_server_streaming() {
                let (format, path) = (Format::from_headers(&request.headers, true)?, methods::path(&method));
                let message = format.read_request(method.input(), body, max_request_bytes);
                let call = grpc::call(services, request, &path, timeout, message);
                let opened = activity.timeout(idle_timeout, call).since(received_at).await;
                return Ok(streaming::respond(
                    opened.map_err(timed_out).flatten(),
                    format,
                    method.output(),
                ));
            }
            let call = unary::call(services, &method, (request, body), timeout, max_request_bytes);
            let timed_call = activity.timeout(idle_timeout, call).since(received_at);
            let response = timed_call.await.map_err(timed_out).flatten();
            Ok(response.unwrap_or_else(|status| error::respond(&status, methods::is_write(&method))))
        }
    }
}

/// Returns the client's timeout, capped at `max_timeout`.
fn effective_timeout(headers: &HeaderMap, max_timeout: Duration) -> Result<Duration, Status> {
    if headers.contains_key("grpc-timeout") {
        return Err(invalid_argument("grpc-timeout", "use the header Connect-Timeout-Ms"));
    }
    let Some(requested) = headers.get("connect-timeout-ms") else {
        return Ok(max_timeout);
    };
    match requested.to_str().ok().and_then(|text| text.parse().ok()) {
        Some(millis @ 1..) => Ok(Duration::from_millis(millis).min(max_timeout)),
        _ => Err(invalid_argument(
            "Connect-Timeout-Ms",
            "expected a positive number of milliseconds",
        )),
    }
}

fn method_not_allowed(allowed: &'static str, advice: &str) -> Response<Body> {
    let mut response = error::respond(&Rejection::MethodNotAllowed.with_message(advice), false);
    response.headers_mut().insert(ALLOW, HeaderValue::from_static(allowed));
    response
}
