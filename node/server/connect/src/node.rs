//! The interface to the serving node.

use std::time::Duration;

use axum::http::request::Parts;

/// The settings and state that the HTTP API needs from its host node.
pub trait Node: Send + Sync + 'static {
    /// Returns the server's timeout for a call.
    fn call_timeout(&self) -> Duration;
    /// Returns the maximum encoded request size, in bytes, for a service such as `portcullis.v1.LogService`.
    fn request_limit(&self, service: &str) -> usize;
    /// Returns whether the client sent this request over TLS, to the node or to a trusted proxy.
    fn is_encrypted(&self, request: &Parts) -> bool;
    /// Returns whether the node has a quorum and is caught up with the log.
    fn is_ready(&self) -> bool {
        true
    }
}
