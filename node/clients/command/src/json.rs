//! Converts API messages to JSON using protobuf reflection, so new fields are included automatically.
//!
//! Field names match the `.proto` files. Digests and other bytes are hex, enum values are lowercase names, and numbers
//! (including 64-bit integers) are JSON numbers. Unset optional fields are omitted; all other fields are always
//! present.

use std::sync::OnceLock;

use portcullis_proto::MESSAGE_DESCRIPTOR_SET;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, FieldDescriptor, Kind, ReflectMessage as _, Value as Field};
use serde_json::{Map, Value, json};

/// Converts `message` to JSON. `name` is its type name within `portcullis.v1`.
pub fn to_json<M: Message>(name: &str, message: &M) -> Value {
    let descriptor = pool().get_message_by_name(&format!("portcullis.v1.{name}"));
    let dynamic =
        descriptor.and_then(|descriptor| DynamicMessage::decode(descriptor, message.encode_to_vec().as_slice()).ok());
    // The message types are generated from these descriptors, so an unknown name is a programming error.
    debug_assert!(dynamic.is_some(), "{name} is a message of portcullis.v1");
    dynamic.map_or(Value::Null, |dynamic| message_to_json(&dynamic))
}

fn pool() -> &'static DescriptorPool {
    static POOL: OnceLock<DescriptorPool> = OnceLock::new();
    POOL.get_or_init(|| DescriptorPool::decode(MESSAGE_DESCRIPTOR_SET).unwrap_or_default())
}

fn message_to_json(message: &DynamicMessage) -> Value {
    let mut fields = Map::new();
    for field in message.descriptor().fields() {
        if field.supports_presence() && !message.has_field(&field) {
            continue;
        }
        let converted = field_to_json(&message.get_field(&field), &field);
        match (field.name(), &converted) {
            // Inline the embedded JSON instead of printing it as an escaped string.
            ("detail_json", Value::String(text)) => {
                let detail = serde_json::from_str::<Value>(text).unwrap_or_else(|_| json!(text));
                fields.insert("detail".to_owned(), detail);
            }
            // If an event has both `detail_json` and typed details, prefer `detail_json`, which scripts rely on.
            _ if field.containing_oneof().is_some_and(|oneof| oneof.name() == "details") => {
                let detail = fields.entry("detail").or_insert_with(|| json!({}));
                if *detail == json!({}) {
                    *detail = converted;
                }
            }
            (name, _) => {
                fields.insert(name.to_owned(), converted);
            }
        }
    }
    Value::Object(fields)
}

fn field_to_json(field: &Field, descriptor: &FieldDescriptor) -> Value {
    match field {
        Field::Bool(value) => json!(value),
        Field::I32(value) => json!(value),
        Field::I64(value) => json!(value),
        Field::U32(value) => json!(value),
        Field::U64(value) => json!(value),
        Field::F32(value) => json!(value),
        Field::F64(value) => json!(value),
        Field::String(value) => json!(value),
        Field::Bytes(value) => json!(hex::encode(value)),
        Field::EnumNumber(number) => enum_to_json(*number, descriptor),
        Field::Message(message) => message_to_json(message),
        Field::List(values) => values.iter().map(|item| field_to_json(item, descriptor)).collect(),
        Field::Map(entries) => entries
            .iter()
            .map(|(key, item)| (format!("{key:?}"), field_to_json(item, descriptor)))
            .collect(),
    }
}

/// Converts an enum value to its lowercase name without the type prefix: `STAGE_UNDER_REVIEW` becomes `under_review`.
/// Unknown values remain numbers.
fn enum_to_json(number: i32, field: &FieldDescriptor) -> Value {
    let Kind::Enum(descriptor) = field.kind() else {
        return json!(number);
    };
    let Some(name) = descriptor
        .get_value(number)
        .map(|value| value.name().to_ascii_lowercase())
    else {
        return json!(number);
    };
    let prefix: String = descriptor
        .name()
        .chars()
        .enumerate()
        .flat_map(|(index, c)| {
            let separator = (index > 0 && c.is_ascii_uppercase()).then_some('_');
            separator.into_iter().chain([c.to_ascii_lowercase()])
        })
        .chain(['_'])
        .collect();
    json!(name.strip_prefix(&prefix).unwrap_or(&name))
}

#[cfg(test)]
mod tests {
    use portcullis_proto::v1;

    use super::*;

    #[test]
    fn enums_digests_and_details_are_human_readable() {
        let event = v1::Event {
            entry: 41,
            kind: "concluded".to_owned(),
            lane: Some(3),
            detail_json: r#"{"tier":"release"}"#.to_owned(),
            details: Some(v1::event::Details::Concluded(v1::event::Concluded::default())),
            ..Default::default()
        };
        assert_eq!(
            to_json("Event", &event),
            json!({"entry": 41, "command_number": 0, "at_ms": 0, "kind": "concluded", "inspections": [],
                   "equipment_id": "", "lane": 3, "detail": {"tier": "release"}})
        );
        let typed_details_only = v1::Event {
            detail_json: "{}".to_owned(),
            details: Some(v1::event::Details::LaneOpened(v1::event::LaneOpened { lane: 7 })),
            ..event
        };
        assert_eq!(to_json("Event", &typed_details_only)["detail"], json!({"lane": 7}));
        let inspection = to_json(
            "Inspection",
            &v1::Inspection {
                stage: v1::Stage::UnderReview as i32,
                number: u64::MAX,
                ..Default::default()
            },
        );
        assert_eq!(
            (&inspection["stage"], &inspection["number"]),
            (&json!("under_review"), &json!(u64::MAX))
        );
        let head = to_json(
            "GetHeadResponse",
            &v1::GetHeadResponse {
                root: vec![0xab, 1].into(),
                ..Default::default()
            },
        );
        assert_eq!(head["root"], json!("ab01"));
    }

    #[test]
    fn unset_field_is_omitted_and_unknown_enum_value_is_numeric() {
        let node = to_json(
            "Node",
            &v1::Node {
                role: 77,
                ..Default::default()
            },
        );
        assert_eq!(node.get("heartbeat_age_ms"), None);
        assert_eq!(node["role"], json!(77));
    }
}
