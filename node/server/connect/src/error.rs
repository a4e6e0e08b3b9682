//! Errors in the JSON form of the Connect protocol.

use std::collections::HashMap;
use std::sync::LazyLock;

use axum::http::header::{RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, Response, StatusCode};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage};
use serde_json::{Value, json};
use tonic::body::Body;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use crate::response;

/// Error messages can quote arbitrarily long parts of the request, but must fit in a gRPC header inside the node, so
/// they are truncated to this length.
const MAX_MESSAGE_CHARS: usize = 300;

/// The `google.rpc` descriptors, used to render the `debug` field of each error detail.
static DETAIL_DESCRIPTORS: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let mut pool = DescriptorPool::global();
    pool.decode_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
        .expect("tonic-types ships valid descriptors");
    pool
});

/// The reason a request was rejected before reaching a method. Each variant has its own HTTP status.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rejection {
    CrossOrigin,
    UnknownMethod,
    MethodNotAllowed,
    UnsupportedMediaType,
    TooLarge,
}

impl Rejection {
    const ALL: [Self; 5] = [
        Self::CrossOrigin,
        Self::UnknownMethod,
        Self::MethodNotAllowed,
        Self::UnsupportedMediaType,
        Self::TooLarge,
    ];

    fn codes(self) -> (&'static str, Code, StatusCode) {
        match self {
            Self::CrossOrigin => ("CROSS_ORIGIN", Code::PermissionDenied, StatusCode::FORBIDDEN),
            Self::UnknownMethod => ("UNKNOWN_METHOD", Code::Unimplemented, StatusCode::NOT_FOUND),
            Self::MethodNotAllowed => (
                "METHOD_NOT_ALLOWED",
                Code::Unimplemented,
                StatusCode::METHOD_NOT_ALLOWED,
            ),
            Self::UnsupportedMediaType => (
                "UNSUPPORTED_MEDIA_TYPE",
                Code::InvalidArgument,
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
            ),
            Self::TooLarge => (
                "REQUEST_TOO_LARGE",
                Code::ResourceExhausted,
                StatusCode::PAYLOAD_TOO_LARGE,
            ),
        }
    }

    pub(crate) fn with_message(self, message: &str) -> Status {
        let (reason, code, _) = self.codes();
        refusal_status(code, reason, "", message)
    }
}

/// Returns an `INVALID_ARGUMENT` status for a malformed request. `field` may be empty.
pub(crate) fn invalid_argument(field: &str, message: &str) -> Status {
    refusal_status(Code::InvalidArgument, "INVALID_ARGUMENT", field, message)
}

/// Builds a refusal status in the same format as the node's handlers.
fn refusal_status(code: Code, reason: &str, field: &str, description: &str) -> Status {
    let truncate = |text: &str| text.chars().take(MAX_MESSAGE_CHARS).collect::<String>();
    let (field, description) = (truncate(field), truncate(description));
    let mut metadata = HashMap::from([("write".to_owned(), "refused".to_owned())]);
    let message = match field.is_empty() {
        true => format!("{reason}: {description}"),
        false => format!("{reason} ({field}): {description}"),
    };
    metadata.extend((!field.is_empty()).then(|| ("field".to_owned(), field)));
    Status::with_error_details(
        code,
        message,
        ErrorDetails::with_error_info(reason, "portcullis", metadata),
    )
}

/// The name and the HTTP status that the Connect protocol gives to each gRPC code.
pub(crate) const CODES: [(Code, &str, u16); 16] = [
    (Code::Unknown, "unknown", 500),
    (Code::Cancelled, "canceled", 499),
    (Code::InvalidArgument, "invalid_argument", 400),
    (Code::DeadlineExceeded, "deadline_exceeded", 504),
    (Code::NotFound, "not_found", 404),
    (Code::AlreadyExists, "already_exists", 409),
    (Code::PermissionDenied, "permission_denied", 403),
    (Code::ResourceExhausted, "resource_exhausted", 429),
    (Code::FailedPrecondition, "failed_precondition", 400),
    (Code::Aborted, "aborted", 409),
    (Code::OutOfRange, "out_of_range", 400),
    (Code::Unimplemented, "unimplemented", 501),
    (Code::Internal, "internal", 500),
    (Code::Unavailable, "unavailable", 503),
    (Code::DataLoss, "data_loss", 500),
    (Code::Unauthenticated, "unauthenticated", 401),
];

fn connect_code(code: Code) -> (&'static str, StatusCode) {
    let (_, name, http) = CODES.into_iter().find(|(known, ..)| *known == code).unwrap_or(CODES[0]);
    (
        name,
        StatusCode::from_u16(http).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
    )
}

/// Builds the JSON body of an error. Adds `reason`, `field` and `outcome` to the standard Connect fields, so that
/// scripts need not parse the details. A failed write has the outcome `unknown` unless it was definitely refused.
pub(crate) fn json_body(status: &Status, is_write: bool) -> Value {
    let details = tonic_types::Status::decode(status.details())
        .unwrap_or_default()
        .details;
    let details = details.iter().map(|detail| {
        let name = detail.type_url.rsplit('/').next().unwrap_or_default();
        let mut json = json!({ "type": name, "value": STANDARD_NO_PAD.encode(&detail.value) });
        let readable = DETAIL_DESCRIPTORS
            .get_message_by_name(name)
            .and_then(|descriptor| DynamicMessage::decode(descriptor, detail.value.as_slice()).ok())
            .and_then(|message| serde_json::to_value(&message).ok());
        if let Some(readable) = readable {
            json["debug"] = readable;
        }
        json
    });
    let mut json = json!({
        "code": connect_code(status.code()).0,
        "message": status.message(),
        "details": details.collect::<Vec<_>>(),
    });
    let info = status.get_details_error_info();
    let metadata = |key: &str| Some(info.as_ref()?.metadata.get(key)?.as_str());
    let failed_before_handler = matches!(
        status.code(),
        Code::Unimplemented | Code::Unauthenticated | Code::PermissionDenied
    );
    let outcome = metadata("write")
        .or(failed_before_handler.then_some("refused"))
        .or(is_write.then_some("unknown"));
    let reason = info.as_ref().map(|info| info.reason.as_str());
    for (key, value) in [("reason", reason), ("field", metadata("field")), ("outcome", outcome)] {
        if let Some(value) = value {
            json[key] = json!(value);
        }
    }
    json
}

/// Builds the HTTP response for a failed call.
pub(crate) fn respond(status: &Status, is_write: bool) -> Response<Body> {
    let body = json_body(status, is_write);
    let mut rejections = Rejection::ALL.into_iter().map(Rejection::codes);
    let rejection = rejections.find(|(reason, ..)| body["reason"] == *reason);
    let mut response = response::json(format!("{body}\n"));
    *response.status_mut() = rejection.map_or(connect_code(status.code()).1, |(.., http)| http);
    if let Some(delay) = status.get_details_retry_info().and_then(|info| info.retry_delay) {
        let seconds = delay.as_secs() + u64::from(delay.subsec_nanos() > 0);
        response.headers_mut().insert(RETRY_AFTER, seconds.into());
    }
    if status.code() == Code::Unauthenticated {
        let scheme = HeaderValue::from_static("Bearer");
        response.headers_mut().insert(WWW_AUTHENTICATE, scheme);
    }
    response
}
