//! Tests `ConnectLayer` against a scripted gRPC service.

use std::convert::Infallible;
use std::io::Write as _;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::http::request::{Builder, Parts};
use axum::http::{HeaderMap, Request, Response};
use futures::{StreamExt as _, stream};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watch_response::Item;
use proptest::prelude::*;
use prost::Message;
use serde_json::{Value, json};
use tonic::body::Body;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};
use tower::{Layer as _, ServiceExt as _};

use crate::{ConnectLayer, Node, methods};

const GET_ENTRY: &str = "/portcullis.v1.LogService/GetEntry";
const ANNOUNCE: &str = "/portcullis.v1.InspectionService/Announce";
const REQUEST_LIMIT: usize = 1000;

/// Add this to a request's extensions to override the default node.
#[derive(Clone, Copy, Default)]
struct TestNode {
    unready: bool,
}

impl Node for TestNode {
    fn call_timeout(&self) -> Duration {
        Duration::from_secs(10)
    }

    fn request_limit(&self, _: &str) -> usize {
        REQUEST_LIMIT
    }

    fn is_ready(&self) -> bool {
        !self.unready
    }

    fn is_encrypted(&self, request: &Parts) -> bool {
        request.uri.scheme_str() == Some("https")
    }
}

/// The behaviour of the mock service.
#[derive(Clone)]
enum Script {
    /// Sends these messages, one every second.
    Reply(Vec<Vec<u8>>),
    /// Fails without reading the request.
    Fail(Status),
    Hang,
}

#[derive(Debug)]
struct Exchange {
    status: u16,
    headers: HeaderMap,
    text: String,
    /// The headers and message of each call that the service read.
    calls: Vec<(HeaderMap, Vec<u8>)>,
}

impl Exchange {
    fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap()
    }

    #[track_caller]
    fn assert_refused(&self, status: u16, expected_text: &str) {
        let as_expected = self.status == status && self.text.contains(expected_text) && self.calls.is_empty();
        assert!(as_expected && self.json()["outcome"] == "refused", "{self:?}");
    }
}

async fn exchange(request: Builder, body: impl Into<axum::body::Body>, script: Script) -> Exchange {
    let calls = Arc::new(Mutex::new(Vec::new()));
    let recorded_calls = Arc::clone(&calls);
    let service = tower::service_fn(move |call: Request<Body>| {
        let (script, recorded_calls) = (script.clone(), Arc::clone(&recorded_calls));
        async move {
            let messages = match script {
                Script::Reply(messages) => messages,
                Script::Fail(status) => return Ok::<_, Infallible>(status.into_http()),
                Script::Hang => std::future::pending().await,
            };
            let (call, body) = call.into_parts();
            match axum::body::to_bytes(axum::body::Body::new(body), usize::MAX).await {
                Ok(frame) => recorded_calls.lock().unwrap().push((call.headers, frame[5..].to_vec())),
                Err(error) => return Ok(Status::from_error(error.into()).into_http()),
            }
            let frames = stream::iter(messages).then(|message| async move {
                tokio::time::sleep(Duration::from_secs(1)).await;
                let length = u32::try_from(message.len()).unwrap().to_be_bytes();
                // Send one byte at a time, to check that the layer handles a message that is split anywhere.
                stream::iter([&[0][..], &length, &message].concat()).map(|byte| Ok::<_, Status>(vec![byte]))
            });
            Ok(Response::new(Body::new(axum::body::Body::from_stream(
                frames.flatten(),
            ))))
        }
    });
    let request = request.body(Body::new(body.into())).unwrap();
    let node = request.extensions().get::<TestNode>().copied().unwrap_or_default();
    let Ok(response) = ConnectLayer::new(node).layer(service).oneshot(request).await;
    let (response, body) = response.into_parts();
    let text = axum::body::to_bytes(axum::body::Body::new(body), usize::MAX).await;
    let calls = calls.lock().unwrap().clone();
    Exchange {
        status: response.status.as_u16(),
        headers: response.headers,
        text: String::from_utf8_lossy(&text.unwrap()).into_owned(),
        calls,
    }
}

fn post(path: &str) -> Builder {
    Request::post(path).header("content-type", "application/json")
}

/// Sends a request to a service that returns one empty message.
async fn send(request: Builder, body: impl Into<axum::body::Body>) -> Exchange {
    exchange(request, body, Script::Reply(vec![Vec::new()])).await
}

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

#[tokio::test(start_paused = true)]
async fn equivalent_encodings_make_the_same_call_and_response_includes_defaults() {
    let utf8 = || Request::post(GET_ENTRY).header("content-type", "Application/JSON; charset=\"UTF-8\"");
    for (request, body) in [
        (post(GET_ENTRY), br#"{"entry": "7"}"#.to_vec()),
        (utf8(), b"\xef\xbb\xbf{\"entry\": 7}\r\n".to_vec()),
        (
            post(GET_ENTRY).header("content-encoding", "gzip"),
            gzip(br#"{"entry":7}"#),
        ),
    ] {
        let result = send(request, body).await;
        assert_eq!(
            (result.status, &result.json()["entry"]),
            (200, &json!("0")),
            "{result:?}"
        );
        let messages: Vec<_> = result.calls.into_iter().map(|(_, message)| message).collect();
        assert_eq!(messages, [pb::GetEntryRequest { entry: 7 }.encode_to_vec()]);
    }
}

#[tokio::test(start_paused = true)]
async fn serves_and_documents_exactly_the_public_unary_methods() {
    let document = send(Request::get("/openapi.json"), "").await;
    let paths = &document.json()["paths"];
    for service in crate::json::DESCRIPTOR_POOL.services() {
        for method in service.methods() {
            let path = methods::path(&method);
            let served = methods::is_unary(&method) && !path.contains(".internal.");
            let result = send(post(&path), "").await;
            assert_eq!(result.status, if served { 200 } else { 404 }, "{path}: {result:?}");
            assert_eq!((result.calls.len() == 1, paths.get(&path).is_some()), (served, served));
        }
    }
    let description = paths[GET_ENTRY]["post"]["description"].as_str().unwrap();
    assert!(description.starts_with("Returns one entry."), "{description}");
    assert!(!document.text.contains("portcullis.internal"));
}

#[tokio::test(start_paused = true)]
async fn a_bad_request_is_refused_with_its_cause() {
    for (body, cause) in [
        (
            &br#"{"announcement":{"priority":"high"}}"#[..],
            "(announcement.priority)",
        ),
        (br#"{"announcement":{"equipmnt":"x"}}"#, "equipmnt"),
        (br#"{"announcement":"#, "not valid JSON"),
        (
            br#"{"announcement":{"manifest":{"document":{"sha256":"AAAA\nAAAA\n"}}}}"#,
            "remove its line breaks",
        ),
        (
            b"{\"announcement\":{\"manifest\":{\"document\":{\"sha256\":\"AAAA\r\nAAAA\"}}}}",
            "remove the line breaks",
        ),
        (b"{} {}", "not valid JSON"),
        (b"\xff\xfe{\0}\0", "UTF-16"),
        (b"{\"a\":\"\xe4\"}", "not UTF-8 at byte 6"),
        (&gzip(b"{}"), "Content-Encoding"),
    ] {
        send(post(ANNOUNCE), body.to_vec()).await.assert_refused(400, cause);
    }
    let send_with_header = |name, value| send(post(GET_ENTRY).header(name, value), "{}");
    let brotli = send_with_header("content-encoding", "br").await;
    brotli.assert_refused(415, "gzip");
    assert_eq!(brotli.json()["code"], "unimplemented");
    send_with_header("content-encoding", "gzip")
        .await
        .assert_refused(400, "not valid gzip");
    send_with_header("connect-timeout-ms", "0")
        .await
        .assert_refused(400, "Timeout");
    send_with_header("grpc-timeout", "1n")
        .await
        .assert_refused(400, "Connect-Timeout-Ms");
    send(post(&format!("{GET_ENTRY}?entry=1")), "")
        .await
        .assert_refused(400, "query");
    send(Request::get(GET_ENTRY), "").await.assert_refused(405, "POST");
}

#[tokio::test(start_paused = true)]
async fn the_size_limit_holds_for_endless_compressed_and_encoded_bodies() {
    let endless = axum::body::Body::from_stream(stream::repeat(" ").map(Ok::<_, Infallible>));
    send(post(GET_ENTRY), endless).await.assert_refused(413, "2000 bytes");
    let bomb = gzip(&vec![b' '; 500 * REQUEST_LIMIT]);
    assert!(bomb.len() < REQUEST_LIMIT);
    let compressed = post(GET_ENTRY).header("content-encoding", "gzip");
    send(compressed, bomb).await.assert_refused(413, "2000 bytes");
    let long = json!({ "announcement": { "terminal": "x".repeat(REQUEST_LIMIT) } });
    send(post(ANNOUNCE), long.to_string())
        .await
        .assert_refused(413, "1000 bytes");
}

#[tokio::test(start_paused = true)]
async fn body_of_rejected_caller_is_not_read() {
    let pending_body = axum::body::Body::from_stream(stream::pending::<Result<String, Infallible>>());
    let result = exchange(
        post(ANNOUNCE),
        pending_body,
        Script::Fail(Status::unauthenticated("who?")),
    )
    .await;
    result.assert_refused(401, "who?");
}

#[tokio::test(start_paused = true)]
async fn failed_write_has_unknown_outcome_unless_refused() {
    let mut details = ErrorDetails::with_error_info("OVERLOADED", "portcullis", [("write".into(), "refused".into())]);
    details.set_retry_info(Some(Duration::from_millis(1500)));
    let overloaded = Status::with_error_details(Code::ResourceExhausted, "wait", details);
    let result = exchange(post(ANNOUNCE), "", Script::Fail(overloaded)).await;
    result.assert_refused(429, "resource_exhausted");
    assert_eq!(result.headers["retry-after"], "2");
    assert_eq!(result.json()["reason"], "OVERLOADED");
    assert_eq!(result.json()["details"][0]["debug"]["retryDelay"], "1.500s");

    for (script, status) in [(Script::Hang, 504), (Script::Fail(Status::unavailable("")), 503)] {
        let started = tokio::time::Instant::now();
        let write = exchange(post(ANNOUNCE), "", script.clone()).await;
        assert!(started.elapsed() < TestNode::default().call_timeout());
        assert_eq!((write.status, &write.json()["outcome"]), (status, &json!("unknown")));
        assert_eq!(exchange(post(GET_ENTRY), "", script).await.json().get("outcome"), None);
    }
}

#[tokio::test(start_paused = true)]
async fn rejects_cross_origin_requests() {
    for base in ["http://127.0.0.1:7401", "https://node.port.example:7401"] {
        let call = || post(&format!("{base}{GET_ENTRY}"));
        for (name, value) in [
            ("origin", "https://other.example"),
            ("origin", "http://127.0.0.1:8080"),
            ("origin", "null"),
            ("sec-fetch-site", "cross-site"),
            ("sec-fetch-site", "same-site"),
        ] {
            let preflight = Request::options(format!("{base}{GET_ENTRY}"));
            for request in [call(), preflight, Request::get(format!("{base}/events"))] {
                let result = send(request.header(name, value), "").await;
                result.assert_refused(403, "CROSS_ORIGIN");
                assert!(
                    !result
                        .headers
                        .keys()
                        .any(|name| name.as_str().starts_with("access-control"))
                );
            }
        }
        // Content types that a form or a no-cors fetch can send must be rejected even without origin headers.
        for content_type in ["text/plain", "text/plain; application/json", "multipart/form-data", ""] {
            let request = Request::post(format!("{base}{GET_ENTRY}")).header("content-type", content_type);
            send(request, "{}").await.assert_refused(415, "--json");
        }
        assert_eq!(send(call().header("origin", base), "").await.status, 200);
    }
}

#[tokio::test(start_paused = true)]
async fn without_tls_a_dns_name_is_refused_because_it_could_be_rebound() {
    for host in [
        "other.example:7401",
        "127.0.0.1.other.example",
        "localhost.other.example",
    ] {
        for request in [post(GET_ENTRY), Request::get("/events")] {
            let request = request.header("host", host).header("sec-fetch-site", "same-origin");
            send(request, "").await.assert_refused(403, "DNS name");
        }
    }
    for host in ["localhost:7401", "127.0.0.2:7401", "[::1]:7401"] {
        assert_eq!(send(post(GET_ENTRY).header("host", host), "").await.status, 200);
    }
}

#[tokio::test(start_paused = true)]
async fn forwards_credentials_and_timeout_but_not_cookies_or_internal_headers() {
    let request = post(GET_ENTRY)
        .header("authorization", "Bearer s")
        .header("connect-timeout-ms", "2500")
        .header("cookie", "portcullis-session=s")
        .header("portcullis-passed-on", "1");
    let (headers, _) = send(request, "").await.calls.remove(0);
    assert!(headers["authorization"] == "Bearer s" && headers["grpc-timeout"] == "2500m");
    assert!(!headers.contains_key("cookie") && !headers.contains_key("portcullis-passed-on"));
}

#[tokio::test(start_paused = true)]
async fn event_stream_outlives_timeout_and_resumes_from_last_event_id() {
    let message = |second: u64| {
        let event = pb::Event {
            kind: "a\n\nid: forged".to_owned(),
            ..Default::default()
        };
        let item = match second {
            12 => Item::Event(event),
            _ => Item::Bookmark(pb::Bookmark::default()),
        };
        let resume_token = format!("t{second}");
        let item = Some(item);
        pb::WatchResponse { resume_token, item }.encode_to_vec()
    };
    let request = Request::get("/events?kinds=a,b&kinds=c&from_entry=0&lanes=2").header("last-event-id", "t");
    let result = exchange(request, "", Script::Reply((0..18).map(message).collect())).await;
    assert_eq!(result.headers["content-type"], "text/event-stream");
    let ids: Vec<_> = result
        .text
        .lines()
        .filter_map(|line| line.strip_prefix("id: "))
        .collect();
    assert_eq!(ids, ["t0", "t5", "t10", "t12", "t17"]);
    assert_eq!(result.text.matches("event: bookmark\n").count(), 4);
    let expected = pb::WatchRequest {
        resume_token: "t".to_owned(),
        kinds: ["a", "b", "c"].map(String::from).to_vec(),
        lanes: vec![2],
        ..Default::default()
    };
    assert_eq!(result.calls[0].1, expected.encode_to_vec());

    let from_start = send(Request::get("/events?fromEntry=0"), "").await;
    let sent = pb::WatchRequest::decode(from_start.calls[0].1.as_slice()).unwrap();
    assert_eq!(sent.from_entry, Some(0));
    for (query, cause) in [
        ("kind=a", "kinds"),
        ("lanes=x", "(lanes)"),
        ("fromEntry=1&from_entry=2", "once"),
    ] {
        send(Request::get(format!("/events?{query}")), "")
            .await
            .assert_refused(400, cause);
    }
}

fn event_source(unready: bool) -> Builder {
    let request = Request::get("/events").extension(TestNode { unready });
    request
        .header("accept", "text/event-stream")
        .header("last-event-id", "t")
}

#[tokio::test(start_paused = true)]
async fn event_source_resumes_after_temporary_errors_but_not_permanent_ones() {
    let failure = |code, reason: &str| {
        let mut details = ErrorDetails::with_error_info(reason, "portcullis", std::collections::HashMap::new());
        details.set_retry_info((reason == "OVERLOADED").then_some(Duration::from_millis(2500)));
        Script::Fail(Status::with_error_details(code, "", details))
    };
    for (script, unready, delay) in [
        (failure(Code::OutOfRange, "ENTRY_BEYOND_HEAD"), false, 1000),
        (failure(Code::Unavailable, "TOO_MANY_WATCHERS"), false, 1000),
        (failure(Code::ResourceExhausted, "OVERLOADED"), false, 2500),
        (failure(Code::Internal, "INTERNAL"), false, 1000),
        (failure(Code::PermissionDenied, "NOT_PERMITTED"), true, 1000),
        (Script::Hang, false, 1000),
    ] {
        let result = exchange(event_source(unready), "", script.clone()).await;
        let event = format!("retry: {delay}\nevent: error\nid: t\ndata: {{");
        assert!(result.status == 200 && result.text.starts_with(&event), "{result:?}");
        assert!(result.headers["content-type"] == "text/event-stream" && result.headers["connection"] == "close");
        assert!(exchange(Request::get("/events"), "", script).await.status >= 400);
    }
    for (script, unready, status) in [
        (failure(Code::PermissionDenied, "NOT_PERMITTED"), false, 403),
        (failure(Code::Unauthenticated, "NO_CERTIFICATE"), true, 401),
        (failure(Code::OutOfRange, "TOKEN_OF_OTHER_CLUSTER"), true, 400),
    ] {
        assert_eq!(exchange(event_source(unready), "", script).await.status, status);
    }
}

#[tokio::test(start_paused = true)]
async fn persistently_unready_node_disconnects_event_source() {
    let bookmark = pb::WatchResponse {
        resume_token: "u".to_owned(),
        item: Some(Item::Bookmark(pb::Bookmark::default())),
    };
    for (unready, seconds, ended) in [(true, 3, false), (true, 4, true), (false, 9, false)] {
        let result = exchange(
            event_source(unready),
            "",
            Script::Reply(vec![bookmark.encode_to_vec(); seconds]),
        )
        .await;
        assert_eq!(result.text.contains("event: error\nid: u\n"), ended, "{result:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn binary_messages_pass_unchanged_within_the_same_limits() {
    let binary = || Request::post(GET_ENTRY).header("content-type", "application/proto");
    let compressed = || binary().header("content-encoding", "gzip");
    for (request, body) in [(binary(), vec![8, 7]), (compressed(), gzip(&[8, 7]))] {
        let result = exchange(request, body, Script::Reply(vec![vec![8, 9]])).await;
        assert_eq!(result.headers["content-type"], "application/proto");
        assert!(result.calls[0].1 == [8, 7] && result.text == "\x08\x09", "{result:?}");
    }
    send(binary(), "\x08")
        .await
        .assert_refused(400, "not a binary GetEntryRequest");
    send(compressed(), gzip(&[8; REQUEST_LIMIT + 2]))
        .await
        .assert_refused(413, "1000 bytes");
}

#[tokio::test(start_paused = true)]
async fn a_server_stream_is_enveloped_and_ends_with_its_outcome() {
    let watch = || Request::post(crate::events::WATCH_METHOD).header("content-type", "application/connect+proto");
    let result = exchange(
        watch(),
        "\0\0\0\0\0",
        Script::Reply(vec![b"a".to_vec(), b"bc".to_vec()]),
    )
    .await;
    assert_eq!(result.text, "\0\0\0\0\x01a\0\0\0\0\x02bc\x02\0\0\0\x02{}");
    for (body, cause) in [
        ("", "exactly one"),
        ("\0\0\0\0\x01", "exactly one"),
        ("\x01\0\0\0\0", "flags"),
    ] {
        let result = send(watch(), body).await;
        assert!(
            result.status == 200 && result.text.starts_with('\x02') && result.text.contains(cause),
            "{result:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_terminal_document_is_complete_and_has_nothing_else() {
    let response = send(Request::get("/openapi/terminal.json"), "").await;
    let document = response.json();
    let paths = document["paths"].as_object().unwrap();
    assert_eq!(paths.len(), 7);
    assert!(
        paths
            .keys()
            .all(|path| path.starts_with("/portcullis.v1.TerminalService/"))
    );
    for reference in response.text.split(r##""$ref": "#"##).skip(1) {
        let target = reference.split('"').next().unwrap();
        assert!(
            document.pointer(target).is_some_and(|schema| schema.is_object()),
            "{target}"
        );
    }
    assert!(document["components"]["schemas"]["Event"].is_null() && !response.text.contains("mutualTLS"));
}

#[test]
fn openapi_schemas_allow_additional_properties() {
    let document = crate::openapi::document();
    for (name, schema) in document["components"]["schemas"].as_object().unwrap() {
        assert!(
            schema["additionalProperties"] == true || schema["enum"].is_array(),
            "{name}"
        );
    }
}

proptest! {
    #[test]
    fn corrupted_request_is_parsed_or_rejected(changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4)) {
        let mut text = br#"{"announcement":{"dueAtMs":"1","manifest":{"document":{"sha256":"AA=="},"goods":[{}]}}}"#.to_vec();
        for (at, byte) in changes {
            *at.get_mut(&mut text) = byte;
        }
        match crate::json::to_protobuf(methods::find_by_path(ANNOUNCE).unwrap().input(), &text) {
            Ok(message) => prop_assert!(pb::AnnounceRequest::decode(message.as_slice()).is_ok()),
            Err(status) => prop_assert_eq!(status.code(), Code::InvalidArgument),
        }
    }
}
