//! The interface to the serving node.

use std::time::Duration;

use axum::http::request::Parts;

/// What the HTTP API needs to know of the node that serves it.
pub trait Node: Send + Sync + 'static {
    /// The server's timeout for a call.
    fn call_timeout(&self) -> Duration;
    /// The size of the largest encoded request to a service, such as `portcullis.v1.LogService`, in bytes.
    fn request_limit(&self, service: &str) -> usize;
    /// Whether the client sent this request over TLS, to the node or to a trusted proxy.
    fn is_encrypted(&self, request: &Parts) -> bool;
    /// Whether the node has a quorum and keeps up with the log.
    fn is_ready(&self) -> bool {
        true
    }
}
