//! Edits the text fields of an API message of any type.

use bytes::Bytes;
use prost::Message as _;
use prost_reflect::{DynamicMessage, Value};

use crate::json::DESCRIPTOR_POOL;
use crate::methods::find_by_path;

/// A decoded API message.
#[derive(Debug)]
pub struct AnyMessage(DynamicMessage);

impl AnyMessage {
    /// Decodes a message, given its full protobuf name.
    pub fn decode(name: &str, encoded: Bytes) -> Option<Self> {
        let descriptor = DESCRIPTOR_POOL.get_message_by_name(name)?;
        DynamicMessage::decode(descriptor, encoded).ok().map(Self)
    }

    /// Decodes a response of the public method at `path`.
    pub fn decode_response(path: &str, encoded: Bytes) -> Option<Self> {
        Self::decode(find_by_path(path)?.output().full_name(), encoded)
    }

    /// Calls `edit` with the name and the value of each `string` field, at any depth. Skips `bytes` fields.
    pub fn edit_texts(&mut self, edit: &mut dyn FnMut(&str, &mut String)) {
        edit_message(&mut self.0, edit);
    }

    /// Returns the message in protobuf's binary encoding.
    pub fn encode(&self) -> Vec<u8> {
        self.0.encode_to_vec()
    }
}

fn edit_message(message: &mut DynamicMessage, edit: &mut dyn FnMut(&str, &mut String)) {
    for (field, value) in message.fields_mut() {
        edit_value(field.name(), value, edit);
    }
}

fn edit_value(name: &str, value: &mut Value, edit: &mut dyn FnMut(&str, &mut String)) {
    match value {
        Value::String(text) => edit(name, text),
        Value::Message(message) => edit_message(message, edit),
        Value::List(items) => items.iter_mut().for_each(|item| edit_value(name, item, edit)),
        Value::Map(items) => items.values_mut().for_each(|item| edit_value(name, item, edit)),
        _ => {}
    }
}
