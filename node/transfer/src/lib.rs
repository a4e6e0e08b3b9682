//! gRPC transfers that work on a slow link: they time out on silence, not on their length.
//!
//! A sender cannot see how much has arrived, because socket buffers take megabytes at once. HTTP/2 keepalive pings wait behind
//! that data, so a busy connection looks dead. A [`PacedChannel`] therefore sends *probes*, small requests on the same connection:
//!
//! - During an upload, the response to a probe confirms the data before it. That shows progress, and limits the data in flight.
//! - During a download, probes show the server that the client is alive, so it sends no ping.
//!
//! Any response counts, so this works with servers of every release. Small calls send no probe.
#![warn(clippy::disallowed_methods)]

mod activity;
mod channel;
mod incoming;
mod outgoing;

pub use activity::{Activity, IdleTimeout, Stalled};
pub use channel::PacedChannel;
pub use incoming::watch_body;

/// Has the format of `grpc-timeout`, but counts from the end of the upload.
pub const RESPONSE_TIMEOUT_HEADER: &str = "portcullis-response-timeout";
