//! The response of a server-streaming call in the Connect protocol.

use std::convert::Infallible;

use axum::http::Response;
use futures::stream;
use prost_reflect::MessageDescriptor;
use serde_json::json;
use tonic::Status;
use tonic::body::Body;

use crate::format::Format;
use crate::grpc::{ResponseMessages, frame_header};
use crate::{error, response};

/// Marks the last envelope (length-prefixed frame) of a stream. Its content is JSON even if the messages are protobuf.
const END_OF_STREAM: u8 = 2;

/// Builds the streaming response. The HTTP status is always 200; errors are reported in the last envelope.
pub(crate) fn respond(
    opened: Result<ResponseMessages, Status>,
    format: Format,
    output: MessageDescriptor,
) -> Response<Body> {
    let envelopes = stream::unfold(Some((opened, output)), move |state| async move {
        let (mut opened, output) = state?;
        let next = match &mut opened {
            Ok(messages) => messages.next().await,
            Err(status) => Err(status.clone()),
        };
        let end = match next
            .transpose()
            .map(|message| format.encode_response(output.clone(), message?))
        {
            Some(Ok(message)) => return Some((Ok(envelope(0, &message)), Some((opened, output)))),
            Some(Err(status)) => json!({ "error": error::json_body(&status, false) }),
            None => json!({}),
        };
        Some((
            Ok::<_, Infallible>(envelope(END_OF_STREAM, end.to_string().as_bytes())),
            None,
        ))
    });
    response::unbuffered(format.content_type, axum::body::Body::from_stream(envelopes))
}

fn envelope(flags: u8, message: &[u8]) -> Vec<u8> {
    [frame_header(flags, message).as_slice(), message].concat()
}
