//! Gateways between a cluster and systems that exchange files. Each is a client of the public API. Internal to the
//! `portcullis` binary: not a stable API.

pub mod edi;
mod fence;
mod metrics;
pub mod scanner;
mod state;
