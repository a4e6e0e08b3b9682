//! The mishap campaign: searches for mishaps that turn a stop into a silent release (invariant P26).
//!
//! A seed draws a `story`. `traffic` derives what each device records, and `files` renders that as bytes. `run` writes
//! them on a virtual clock, and feeds them through the gateway to a `node`. `oracle` compares what the terminal saw with
//! the truth. See `docs/contributing/mishaps.md`. The crate is internal, and has no stable API.

mod campaign;
mod files;
mod images;
mod interpreter;
mod mishap;
mod node;
mod oracle;
mod portal;
mod run;
mod story;
#[cfg(test)]
mod tests;
mod traffic;
mod workload;

pub use campaign::{Campaign, Report};
pub use workload::{WorkloadRow, measure_workload};
