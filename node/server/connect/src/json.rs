//! Converts API messages to and from protobuf's JSON mapping: camelCase names, 64-bit integers as strings, bytes as
//! base64.

use std::sync::LazyLock;

use portcullis_proto::v1 as pb;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, SerializeOptions};
use tonic::Status;

use crate::error::invalid_argument;

/// Fields with default values are written too. Otherwise log entry number 0 would have no `entry` field, and clients
/// would have to infer `false` from a missing field.
const SERIALIZE_OPTIONS: SerializeOptions = SerializeOptions::new().skip_default_fields(false);

/// The descriptors of all messages and services, decoded on first use.
pub(crate) static DESCRIPTOR_POOL: LazyLock<DescriptorPool> = LazyLock::new(|| {
    DescriptorPool::decode(portcullis_proto::FILE_DESCRIPTOR_SET).expect("the build has checked the descriptors")
});

/// An error converting a message to JSON. It indicates a bug in the caller or the node, never bad input.
#[derive(Debug, thiserror::Error)]
pub enum JsonError {
    /// The API has no message of this name.
    #[error("the API has no message {0}")]
    UnknownMessage(String),
    /// The bytes do not decode as the named message type.
    #[error("cannot decode the message: {0}")]
    Decode(#[from] prost::DecodeError),
    /// The serializer failed.
    #[error("cannot write the message as JSON: {0}")]
    Write(#[from] serde_json::Error),
}

/// Converts an event to the JSON used by the HTTP API.
///
/// # Errors
/// See [`JsonError`].
pub fn event_json(event: &pb::Event) -> Result<serde_json::Value, JsonError> {
    to_json("portcullis.v1.Event", event)
}

/// Converts a message to the JSON used by the HTTP API. `name` is its full protobuf name, such as
/// `portcullis.v1.Event`.
///
/// # Errors
/// See [`JsonError`].
pub fn to_json(name: &str, message: &impl Message) -> Result<serde_json::Value, JsonError> {
    let descriptor = DESCRIPTOR_POOL
        .get_message_by_name(name)
        .ok_or_else(|| JsonError::UnknownMessage(name.to_owned()))?;
    let message = DynamicMessage::decode(descriptor, message.encode_to_vec().as_slice())?;
    Ok(message.serialize_with_options(serde_json::value::Serializer, &SERIALIZE_OPTIONS)?)
}

/// Parses JSON into an encoded protobuf message. Empty input gives the empty message.
pub(crate) fn to_protobuf(descriptor: MessageDescriptor, text: &[u8]) -> Result<Vec<u8>, Status> {
    // Windows PowerShell writes UTF-8 with a byte order mark, or UTF-16.
    let text = text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text);
    if text.starts_with(b"\xff\xfe") || text.starts_with(b"\xfe\xff") || text.iter().take(2).any(|byte| *byte == 0) {
        return Err(invalid_argument("", "the body is UTF-16 or binary; send JSON in UTF-8"));
    }
    if text.starts_with(b"\x1f\x8b") {
        return Err(invalid_argument(
            "",
            "the body is compressed; add `Content-Encoding: gzip`",
        ));
    }
    let text = std::str::from_utf8(text).map_err(|error| {
        let offset = error.valid_up_to();
        invalid_argument(
            "",
            &format!("the body is not UTF-8 at byte {offset}; convert it to UTF-8"),
        )
    })?;
    if text.trim_ascii().is_empty() {
        return Ok(Vec::new());
    }
    let mut parser = serde_json::Deserializer::from_str(text);
    let mut track = serde_path_to_error::Track::new();
    let tracked = serde_path_to_error::Deserializer::new(&mut parser, &mut track);
    let message = DynamicMessage::deserialize(descriptor, tracked).and_then(|message| parser.end().map(|()| message));
    message.map(|message| message.encode_to_vec()).map_err(|error| {
        let cause = error.to_string();
        if !error.is_data() {
            let advice = match cause.starts_with("control character") {
                true => "; remove the line breaks from base64, and write those in other strings as \\n",
                false => "",
            };
            return invalid_argument("", &format!("the body is not valid JSON: {cause}{advice}"));
        }
        let advice = match cause.starts_with("invalid base64") {
            true => "send plain base64, and remove its line breaks and spaces, for example with `tr -d '\\r\\n '`",
            false => "/openapi.json describes the request",
        };
        let field = track.path().to_string();
        let field = field.trim_end_matches(['.', '?']);
        invalid_argument(field, &format!("{cause}; {advice}"))
    })
}

/// Converts an encoded protobuf message to single-line JSON.
pub(crate) fn from_protobuf(descriptor: MessageDescriptor, encoded: &[u8]) -> Result<Vec<u8>, JsonError> {
    let mut text = Vec::with_capacity(encoded.len() * 2);
    let message = DynamicMessage::decode(descriptor, encoded)?;
    message.serialize_with_options(&mut serde_json::Serializer::new(&mut text), &SERIALIZE_OPTIONS)?;
    Ok(text)
}
