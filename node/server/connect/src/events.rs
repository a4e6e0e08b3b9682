//! Serves `InspectionService.Watch` as server-sent events.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::http::request::Parts;
use axum::http::{HeaderValue, Response, Version};
use futures::stream;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watch_response::Item;
use prost::Message as _;
use prost_reflect::{DynamicMessage, MessageDescriptor};
use serde_json::{Map, Value, json};
use tonic::body::Body;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::error::{self, invalid_argument};
use crate::grpc::{self, ResponseMessages, Services};
use crate::json::{DESCRIPTOR_POOL, event_json, to_json};
use crate::node::Node;
use crate::response;

/// The HTTP path of the event stream.
pub(crate) const PATH: &str = "/events";
/// The gRPC method behind the event stream.
pub(crate) const WATCH_METHOD: &str = "/portcullis.v1.InspectionService/Watch";
/// `Watch` sends a bookmark (the stream's position, without an event) every second. On an idle stream, one bookmark in
/// this many is forwarded as a keep-alive.
const BOOKMARKS_PER_KEEP_ALIVE: u32 = 5;
/// A browser's `EventSource` is disconnected if the node is unready at this many consecutive bookmarks. That takes
/// longer than a leader election.
const MAX_UNREADY_BOOKMARKS: u32 = 4;
/// The shortest delay before a client reconnects.
const MIN_RETRY_DELAY: Duration = Duration::from_secs(1);
const CONTENT_TYPE: &str = "text/event-stream";

/// Opens the stream. `timeout` applies only to opening it, not to its lifetime.
pub(crate) async fn open(
    services: impl Services,
    request: Parts,
    timeout: Duration,
) -> Result<ResponseMessages, Status> {
    let message = std::future::ready(parse_watch_request(&request).map(|watch| watch.encode_to_vec()));
    grpc::call(services, request, WATCH_METHOD, timeout, message).await
}

/// The client of one stream.
pub(crate) struct Subscriber {
    node: Arc<dyn Node>,
    /// Whether the client is an `EventSource`. Such a client reconnects when a stream ends, but stops permanently on
    /// any status other than 200.
    is_event_source: bool,
    is_http1: bool,
    last_id: Option<String>,
}

impl Subscriber {
    pub(crate) fn new(node: Arc<dyn Node>, request: &Parts) -> Self {
        let header = |name: &str| request.headers.get(name).and_then(|value| value.to_str().ok());
        Self {
            node,
            is_event_source: header("accept").is_some_and(|types| types.to_ascii_lowercase().contains(CONTENT_TYPE)),
            is_http1: request.version < Version::HTTP_2,
            last_id: header("last-event-id").map(str::to_owned),
        }
    }

    pub(crate) fn respond(self, opened: Result<ResponseMessages, Status>) -> Result<Response<Body>, Status> {
        let is_http1 = self.is_http1;
        let body = match opened {
            Ok(messages) => self.stream(messages),
            Err(status) if self.is_event_source && self.is_temporary(&status) => self.error_event(&status).into(),
            Err(status) => return Err(status),
        };
        let mut response = response::unbuffered(CONTENT_TYPE, body);
        if is_http1 {
            // Force a new connection on reconnect, so that a TCP load balancer can pick another node.
            response
                .headers_mut()
                .insert("connection", HeaderValue::from_static("close"));
        }
        Ok(response)
    }

    /// Whether the same request may succeed later, or on another node.
    fn is_temporary(&self, status: &Status) -> bool {
        let reason = status.get_details_error_info().map(|info| info.reason);
        match reason.as_deref() {
            Some("ENTRY_BEYOND_HEAD" | "TOKEN_VERSION_UNKNOWN") => true,
            // A node that is catching up may not yet know about the client's role or login.
            Some("NOT_PERMITTED" | "SESSION_ENDED") => !self.node.is_ready(),
            _ => matches!(
                status.code(),
                Code::Unavailable
                    | Code::ResourceExhausted
                    | Code::DeadlineExceeded
                    | Code::Aborted
                    | Code::Cancelled
                    | Code::Internal
                    | Code::Unknown
            ),
        }
    }

    fn error_event(&self, status: &Status) -> String {
        let delay = status.get_details_retry_info().and_then(|info| info.retry_delay);
        let delay = delay.unwrap_or_default().max(MIN_RETRY_DELAY).as_millis();
        // Repeat the last ID: some clients lose their position if the first event of a stream has no ID.
        let id = self
            .last_id
            .as_ref()
            .map(|id| format!("id: {id}\n"))
            .unwrap_or_default();
        format!(
            "retry: {delay}\nevent: error\n{id}data: {}\n\n",
            error::json_body(status, false)
        )
    }

    fn stream(self, messages: ResponseMessages) -> axum::body::Body {
        let events = Events {
            subscriber: self,
            messages,
            // Forward the first bookmark, so that the client gets a resume position immediately.
            skipped_bookmarks: BOOKMARKS_PER_KEEP_ALIVE,
            unready_bookmarks: 0,
        };
        axum::body::Body::from_stream(stream::unfold(Some(events), |events| async move {
            let mut events = events?;
            let (text, rest) = match events.next().await {
                Ok(text) => (text?, Some(events)),
                Err(status) => (events.subscriber.error_event(&status), None),
            };
            Some((Ok::<_, Infallible>(text), rest))
        }))
    }
}

struct Events {
    subscriber: Subscriber,
    messages: ResponseMessages,
    /// Bookmarks skipped since the last message was sent.
    skipped_bookmarks: u32,
    /// Bookmarks since the node was last ready.
    unready_bookmarks: u32,
}

impl Events {
    /// Fails if the node has been unready for too long. Otherwise, keep-alives from a partitioned node would hide that
    /// the client is missing events.
    fn check_readiness(&mut self) -> Result<(), Status> {
        self.unready_bookmarks = if self.subscriber.node.is_ready() {
            0
        } else {
            self.unready_bookmarks + 1
        };
        match self.unready_bookmarks < MAX_UNREADY_BOOKMARKS {
            true => Ok(()),
            false => Err(Status::unavailable(
                "this node is not ready and may lack events; resume on another node",
            )),
        }
    }

    /// Returns the text of the next server-sent event.
    async fn next(&mut self) -> Result<Option<String>, Status> {
        let internal = |error: &dyn std::error::Error| Status::internal(error.to_string());
        while let Some(message) = self.messages.next().await? {
            let response = pb::WatchResponse::decode(message).map_err(|error| internal(&error))?;
            if self.subscriber.is_event_source && matches!(response.item, Some(Item::Bookmark(_))) {
                self.check_readiness()?;
            }
            let (name, data) = match &response.item {
                Some(Item::Event(event)) => ("", event_json(event)),
                Some(Item::Bookmark(bookmark)) if self.skipped_bookmarks + 1 >= BOOKMARKS_PER_KEEP_ALIVE => {
                    ("event: bookmark\n", to_json("portcullis.v1.Bookmark", bookmark))
                }
                _ => {
                    self.skipped_bookmarks += 1;
                    continue;
                }
            };
            self.skipped_bookmarks = 0;
            let data = data.map_err(|error| internal(&error))?;
            let id = self.subscriber.last_id.insert(response.resume_token);
            return Ok(Some(format!("{name}id: {id}\ndata: {data}\n\n")));
        }
        Ok(None)
    }
}

/// Returns the descriptor of `WatchRequest`, whose fields are the query parameters.
pub(crate) fn watch_request_descriptor() -> MessageDescriptor {
    DESCRIPTOR_POOL
        .get_message_by_name("portcullis.v1.WatchRequest")
        .expect("WatchRequest is part of the API")
}

fn parse_watch_request(request: &Parts) -> Result<pb::WatchRequest, Status> {
    let descriptor = watch_request_descriptor();
    let mut fields = Map::new();
    for (name, value) in url::form_urlencoded::parse(request.uri.query().unwrap_or_default().as_bytes()) {
        let field = descriptor.get_field_by_json_name(&name);
        let Some(field) = field.or_else(|| descriptor.get_field_by_name(&name)) else {
            let known: Vec<_> = descriptor.fields().map(|item| item.json_name().to_owned()).collect();
            let description = format!("unknown query parameter; expected one of {}", known.join(", "));
            return Err(invalid_argument(&name, &description));
        };
        let empty = if field.is_list() { json!([]) } else { Value::Null };
        match fields.entry(field.json_name()).or_insert(empty) {
            Value::Array(values) => values.extend(value.split(',').map(Value::from)),
            single @ Value::Null => *single = json!(value),
            _ => return Err(invalid_argument(&name, "it is given more than once")),
        }
    }
    let mut message = DynamicMessage::new(descriptor.clone());
    // Parse the parameters separately, so that an error identifies the invalid one.
    for (name, value) in fields {
        let item = DynamicMessage::deserialize(descriptor.clone(), json!({ name.as_str(): value }));
        let item =
            item.map_err(|error| invalid_argument(&name, &format!("expected a number of 0 or more: {error}")))?;
        message
            .transcode_from(&item)
            .map_err(|error| Status::internal(error.to_string()))?;
    }
    let mut watch: pb::WatchRequest = message
        .transcode_to()
        .map_err(|error| Status::internal(error.to_string()))?;
    // A reconnecting client reuses its original URL, so `Last-Event-ID` must override the stale start position.
    if let Some(token) = request.headers.get("last-event-id").filter(|token| !token.is_empty()) {
        watch.resume_token = String::from_utf8_lossy(token.as_bytes()).into_owned();
        (watch.from_entry, watch.from_time_ms) = (None, None);
    }
    Ok(watch)
}
