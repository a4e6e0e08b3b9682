//! The mishap campaign: searches for mishaps that let a threat leave (invariant P26).
//!
//! A seed draws a `story`. `traffic` derives what each device records, and `files` renders that as bytes. `run` writes
//! them on a virtual clock, and feeds them through the gateway to a `node`. `oracle` compares what the terminal saw with
//! the truth. The seed's second story varies the paperwork, which `documents` renders, and its third changes a load.
//! See `docs/contributing/mishaps.md`. The crate is internal, and has no stable API.

mod campaign;
mod documents;
mod files;
mod images;
mod interpreter;
mod mishap;
mod node;
mod oracle;
mod portal;
mod real_time;
mod run;
mod story;
#[cfg(test)]
mod tests;
mod traffic;
mod transports;
mod workload;

pub use campaign::{Campaign, Report};
pub use files::FileWrite;
pub use real_time::RealTimeStory;
pub use transports::{TransportStory, compare_transports};
pub use workload::{WorkloadRow, measure_workload};
