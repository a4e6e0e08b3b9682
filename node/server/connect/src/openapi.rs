//! The OpenAPI 3.1 description, generated from the descriptors and the comments of the `.proto` files.

use std::collections::HashMap;

use prost_reflect::{FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, MethodDescriptor};
use serde_json::{Map, Value, json};

use crate::error::CODES;
use crate::json::DESCRIPTOR_POOL;
use crate::{events, methods};

const CONTEXT_MESSAGE: &str = "portcullis.v1.RequestContext";
const TERMINAL_CONTEXT_MESSAGE: &str = "portcullis.v1.TerminalContext";
/// The dot prevents a collision with the schema names of API messages.
const ERROR_SCHEMA_NAME: &str = "connect.Error";
const API_DESCRIPTION: &str = "The unary methods of the gRPC API as JSON over HTTP (Connect protocol). 64-bit integers are strings and \
    bytes are base64. Requests may also use numbers, the snake_case names of the .proto files, and null for an absent field; \
    unknown fields are refused. A write is idempotent: retry it with the same context and body. Later releases add \
    fields and enum values to responses, so clients must accept unknown ones.";
const TERMINAL_SERVICE: &str = "portcullis.v1.TerminalService";
const TERMINAL_DESCRIPTION: &str = "With TLS, present the system's client certificate with every call. WatchInstructions is a \
    stream, and needs a gRPC or Connect client.";

/// Describes the whole API.
pub(crate) fn document() -> Value {
    let mut schemas = Schemas::new();
    let watch = watch_operation(&mut schemas);
    let mut document = describe_methods(schemas, |_| true);
    document["paths"][events::PATH] = json!({ "get": watch });
    document["security"] = json!([{ "certificate": [] }, { "session": [] }, {}]);
    document["components"]["securitySchemes"] = json!({
        "certificate": { "type": "mutualTLS", "description": "The certificate of a system or person." },
        "session": { "type": "http", "scheme": "bearer", "description": "The secret of a person's session." },
    });
    document
}

/// Describes `TerminalService` alone. It has no security scheme, because openapi-generator rejects `mutualTLS`.
pub(crate) fn terminal_document() -> Value {
    let mut document = describe_methods(Schemas::new(), |method| {
        method.parent_service().full_name() == TERMINAL_SERVICE
    });
    document["info"]["title"] = json!("Portcullis terminal service");
    document["info"]["description"] = json!(format!("{API_DESCRIPTION} {TERMINAL_DESCRIPTION}"));
    document
}

fn describe_methods(mut schemas: Schemas, is_included: fn(&MethodDescriptor) -> bool) -> Value {
    let mut paths = Map::new();
    let mut tags = Vec::new();
    for method in methods::all()
        .iter()
        .filter(|method| methods::is_unary(method) && is_included(method))
    {
        let service = method.parent_service();
        let description = schemas.comment(&service.parent_file(), service.path());
        tags.push(json!({ "name": service.name(), "description": description }));
        paths.insert(
            methods::path(method),
            json!({ "post": operation(method, &mut schemas) }),
        );
    }
    tags.dedup();
    schemas.by_name.insert(ERROR_SCHEMA_NAME.to_owned(), error_schema());
    json!({
        "openapi": "3.1.0",
        "info": { "title": "Portcullis", "version": env!("CARGO_PKG_VERSION"), "description": API_DESCRIPTION },
        "tags": tags,
        "paths": paths,
        "components": {
            "schemas": schemas.by_name,
            "responses": { "Error": { "description": "The call failed.", "content": json_content(schema_ref(ERROR_SCHEMA_NAME)) } },
        },
    })
}

fn operation(method: &MethodDescriptor, schemas: &mut Schemas) -> Value {
    let service = method.parent_service();
    json!({
        "operationId": format!("{}_{}", service.name(), method.name()),
        "tags": [service.name()],
        "description": schemas.comment(&method.parent_file(), method.path()),
        "requestBody": { "required": true, "content": json_content(schemas.message_schema(&method.input())) },
        "responses": {
            "200": { "description": "Success.", "content": json_content(schemas.message_schema(&method.output())) },
            "default": { "$ref": "#/components/responses/Error" },
        },
    })
}

fn watch_operation(schemas: &mut Schemas) -> Value {
    let mut parameters = vec![json!({
        "name": "Last-Event-ID",
        "in": "header",
        "description": "Resume after the event with this id. Overrides resumeToken, fromEntry and fromTimeMs.",
        "schema": { "type": "string" },
    })];
    for field in events::watch_request_descriptor().fields() {
        parameters.push(json!({ "name": field.json_name(), "in": "query", "schema": schemas.field_schema(&field) }));
    }
    for name in ["portcullis.v1.Event", "portcullis.v1.Bookmark"] {
        if let Some(message) = DESCRIPTOR_POOL.get_message_by_name(name) {
            schemas.message_schema(&message);
        }
    }
    json!({
        "operationId": "InspectionService_Watch",
        "tags": ["InspectionService"],
        "description": "Follows the decision log as server-sent events. The data of an unnamed event is an Event. An idle \
            stream sends `bookmark` events with a Bookmark, and a failed one ends with an `error` event.",
        "parameters": parameters,
        "responses": {
            "200": { "description": "The stream.", "content": { "text/event-stream": { "schema": { "type": "string" } } } },
            "default": { "$ref": "#/components/responses/Error" },
        },
    })
}

fn error_schema() -> Value {
    let string_schema = |description: &str| json!({ "type": "string", "description": description });
    json!({
        "type": "object",
        "additionalProperties": true,
        "required": ["code", "message", "details"],
        "properties": {
            "code": { "type": "string", "enum": CODES.map(|(_, name, _)| name) },
            "message": string_schema("A human-readable description of the error."),
            "reason": string_schema("A stable code, which `portcullis errors` explains."),
            "field": string_schema("The field of the request that is wrong."),
            "outcome": {
                "type": "string",
                "enum": ["refused", "unknown"],
                "description": "refused: the request had no effect. unknown: the write may still take effect; retry it.",
            },
            "details": {
                "type": "array",
                "items": {
                    "type": "object",
                    "additionalProperties": true,
                    "required": ["type", "value"],
                    "properties": {
                        "type": string_schema("A message of google.rpc."),
                        "value": string_schema("The encoded message, in base64 without padding."),
                        "debug": { "type": "object", "description": "The message as JSON." },
                    },
                },
            },
        },
    })
}

fn json_content(schema: Value) -> Value {
    json!({ "application/json": { "schema": schema } })
}

fn schema_ref(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn short_name(full_name: &str) -> &str {
    full_name.strip_prefix("portcullis.v1.").unwrap_or(full_name)
}

/// Collects the schemas that operations reference, directly or indirectly.
struct Schemas {
    by_name: Map<String, Value>,
    /// Comments from the `.proto` files, by file name and descriptor path.
    comments: HashMap<(String, Vec<i32>), String>,
}

impl Schemas {
    fn new() -> Self {
        let mut comments = HashMap::new();
        for file in DESCRIPTOR_POOL.file_descriptor_protos() {
            for location in file.source_code_info.iter().flat_map(|info| &info.location) {
                if let Some(comment) = &location.leading_comments {
                    let lines: Vec<_> = comment.trim().lines().map(str::trim).collect();
                    comments.insert((file.name().to_owned(), location.path.clone()), lines.join("\n"));
                }
            }
        }
        Self {
            by_name: Map::new(),
            comments,
        }
    }

    fn comment(&self, file: &FileDescriptor, path: &[i32]) -> String {
        let comment = self.comments.get(&(file.name().to_owned(), path.to_vec()));
        comment.cloned().unwrap_or_default()
    }

    fn message_schema(&mut self, message: &MessageDescriptor) -> Value {
        let name = short_name(message.full_name());
        if !self.by_name.contains_key(name) {
            // Insert a placeholder first, so that recursive messages terminate.
            self.by_name.insert(name.to_owned(), Value::Null);
            let fields = message.fields();
            let properties: Map<_, _> = fields
                .map(|descriptor| (descriptor.json_name().to_owned(), self.field_schema(&descriptor)))
                .collect();
            let description = self.comment(&message.parent_file(), message.path());
            let mut schema = json!({ "type": "object", "description": description, "properties": properties });
            // JSON Schema allows additional properties by default, but generated clients reject unknown fields unless
            // the schema allows them explicitly.
            schema["additionalProperties"] = json!(true);
            if message.full_name() == CONTEXT_MESSAGE {
                schema["required"] = message
                    .fields()
                    .map(|descriptor| descriptor.json_name().to_owned())
                    .collect();
            } else if message.full_name() == TERMINAL_CONTEXT_MESSAGE {
                schema["required"] = json!(["source", "requestId"]);
            } else if message
                .get_field_by_name("context")
                .is_some_and(|field| is_context(&field))
            {
                schema["required"] = json!(["context"]);
            }
            self.by_name.insert(name.to_owned(), schema);
        }
        schema_ref(name)
    }

    fn field_schema(&mut self, field: &FieldDescriptor) -> Value {
        let mut schema = match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                json!({ "type": "object", "additionalProperties": self.value_schema(entry.map_entry_value_field().kind()) })
            }
            kind if field.is_list() => json!({ "type": "array", "items": self.value_schema(kind) }),
            kind => self.value_schema(kind),
        };
        let mut description = self.comment(&field.parent_file(), field.path());
        if let Some(group) = field.containing_oneof().filter(|group| group.fields().len() > 1) {
            description += &format!(" Excludes the other fields of the group `{}`.", group.name());
            schema["x-oneof"] = json!(group.name());
        }
        schema["description"] = json!(description);
        schema
    }

    fn value_schema(&mut self, kind: Kind) -> Value {
        match kind {
            Kind::Bool => json!({ "type": "boolean" }),
            Kind::String => json!({ "type": "string" }),
            Kind::Bytes => json!({ "type": "string", "format": "byte", "contentEncoding": "base64" }),
            Kind::Double | Kind::Float => {
                json!({ "anyOf": [{ "type": "number" }, { "enum": ["NaN", "Infinity", "-Infinity"] }] })
            }
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => {
                json!({ "type": "integer", "format": "int32", "minimum": i32::MIN, "maximum": i32::MAX })
            }
            Kind::Uint32 | Kind::Fixed32 => {
                json!({ "type": "integer", "format": "int64", "minimum": 0, "maximum": u32::MAX })
            }
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => json!({ "type": "string", "pattern": "^-?[0-9]{1,19}$" }),
            Kind::Uint64 | Kind::Fixed64 => json!({ "type": "string", "pattern": "^[0-9]{1,20}$" }),
            Kind::Message(message) => self.message_schema(&message),
            Kind::Enum(enum_type) => {
                let values: Vec<_> = enum_type.values().map(|value| value.name().to_owned()).collect();
                let mut description = self.comment(&enum_type.parent_file(), enum_type.path()) + "\n";
                for value in enum_type.values() {
                    let meaning = self.comment(&enum_type.parent_file(), value.path());
                    description += &format!("\n- `{}`: {meaning}", value.name());
                }
                let name = short_name(enum_type.full_name());
                let schema = json!({ "type": "string", "description": description, "enum": values });
                self.by_name.insert(name.to_owned(), schema);
                schema_ref(name)
            }
        }
    }
}

fn is_context(field: &FieldDescriptor) -> bool {
    field
        .kind()
        .as_message()
        .is_some_and(|message| [CONTEXT_MESSAGE, TERMINAL_CONTEXT_MESSAGE].contains(&message.full_name()))
}
