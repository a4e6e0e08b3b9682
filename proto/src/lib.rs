//! The contract of Portcullis: the `.proto` files and the types generated from them, nothing else.
//!
//! `v1` is what terminal systems, devices, auditors and operators call; `internal::v1` is spoken between the nodes of
//! one cluster. Meaning is documented in the `.proto` files, which are what a client of another language reads.
#![allow(missing_docs, unreachable_pub, clippy::all)]

/// The public contract, package `portcullis.v1`.
pub mod v1 {
    tonic::include_proto!("portcullis.v1");
}

/// Between the nodes of one cluster, package `portcullis.internal.v1`.
pub mod internal {
    /// First version.
    pub mod v1 {
        tonic::include_proto!("portcullis.internal.v1");
    }
}

/// A request of the public contract that gets one answer.
pub trait Call: prost::Message {
    /// What comes back.
    type Answer: prost::Message + Default;
    /// The method, as it stands in the path of a gRPC call.
    const METHOD: &'static str;

    /// The id that makes a write safe to repeat; none if the request changes nothing.
    fn request_id(&self) -> Option<&str>;
}

include!(concat!(env!("OUT_DIR"), "/calls.rs"));

/// Every kind of event, by the name that the contract gives it.
pub const EVENT_KINDS: &[&str] = include!(concat!(env!("OUT_DIR"), "/event_kinds.rs"));

/// The descriptors of everything above, for gRPC reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/portcullis.bin"));

/// The descriptors of the messages of [`v1`], without comments: a quarter of [`FILE_DESCRIPTOR_SET`], for short-lived processes.
#[doc(hidden)]
pub const MESSAGE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/messages.bin"));
