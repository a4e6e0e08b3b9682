//! Serves the gRPC API over plain HTTP as JSON or protobuf (Connect protocol), along with an OpenAPI description and a
//! server-sent event stream.
//!
//! Start with [`ConnectLayer`], which turns each HTTP request into one gRPC call on the same connection. Roles, rate
//! limits and idempotency therefore work as in gRPC, and a new method needs no code here.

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
mod texts;
mod unary;

pub use self::grpc::Services;
pub use self::json::{JsonError, event_json, to_json};
pub use self::layer::{Connect, ConnectLayer};
pub use self::node::Node;
pub use self::texts::AnyMessage;
