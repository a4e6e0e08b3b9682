//! The Portcullis gRPC API: the `.proto` files and the Rust types generated from them.
//!
//! `v1` is the public API for terminal systems, devices, auditors and operators. `internal::v1` is the protocol between
//! the nodes of a cluster. Start with the `.proto` files in `proto/portcullis/v1`, which are the API reference for
//! clients in every language.
#![allow(missing_docs, unreachable_pub, clippy::all)]

#[warn(clippy::all)]
mod unary;

/// The public API, package `portcullis.v1`.
pub mod v1 {
    tonic::include_proto!("portcullis.v1");
}

/// The node-to-node protocol, package `portcullis.internal.v1`.
pub mod internal {
    /// Version 1 of the internal protocol.
    pub mod v1 {
        tonic::include_proto!("portcullis.internal.v1");
    }
}

/// The request message of a unary method in the public API.
pub trait Call: prost::Message {
    /// The response message.
    type Answer: prost::Message + Default;
    /// The gRPC method path, such as `/portcullis.v1.LogService/GetHead`.
    const METHOD: &'static str;

    /// Returns the idempotency key of a write, or `None` if the request has no `context`, as with reads.
    fn request_id(&self) -> Option<&str>;
}

include!(concat!(env!("OUT_DIR"), "/calls.rs"));

/// The metadata key under which a refusal carries its encoded [`v1::Detail`], unless that is long.
pub const REFUSAL_DETAIL_KEY: &str = "portcullis-detail-bin";

/// The argument that marks a refusal's detail as a summary. The specifics are then only in the status message.
pub const SUMMARY_ARGUMENT: &str = "is_summary";

/// The API names of all event kinds.
pub const EVENT_KINDS: &[&str] = include!(concat!(env!("OUT_DIR"), "/event_kinds.rs"));

/// The encoded descriptors of both packages, for gRPC reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/portcullis.bin"));

/// The message descriptors of [`v1`], without comments. A quarter of the size of [`FILE_DESCRIPTOR_SET`], for
/// short-lived processes.
#[doc(hidden)]
pub const MESSAGE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/messages.bin"));
