//! The API as JSON or protobuf over HTTP (Connect protocol), its OpenAPI description, and events as server-sent events.
//!
//! [`ConnectLayer`] turns each HTTP request into one gRPC call on the same connection. Roles, rate limits and idempotency are
//! therefore those of gRPC, and a new method needs no code here.

mod blocking;
mod error;
mod events;
mod format;
mod grpc;
mod json;
mod layer;
mod methods;
mod node;
mod openapi;
mod origin;
mod response;
mod streaming;
#[cfg(test)]
mod tests;
mod unary;

pub use self::grpc::Services;
pub use self::json::{JsonError, event_json, to_json};
pub use self::layer::{Connect, ConnectLayer};
pub use self::node::Node;
