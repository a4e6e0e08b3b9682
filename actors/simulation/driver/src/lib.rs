//! Drives a ledger without a cluster, by sending the commands that clients, actors and the leader would send.
//!
//! Tests, benchmarks and simulated histories share this crate, so the command sequence of a pass is defined in one
//! place. Start with [`LedgerDriver`]. [`build`] constructs individual commands and values, for callers that propose
//! them to a real node. [`from_v3!`] and similar macros run one test at several cluster versions; see `versions.rs`.
//!
//! Identifiers are expected to be string literals, so invalid identifiers cause a panic. The crate is internal, and its
//! API may change in any release.
#![doc(hidden)]

pub mod build;
mod driver;
mod instruction_check;
mod versions;

pub use driver::LedgerDriver;
pub use portcullis_domain::version::Version;
