//! Drives a ledger without a cluster, by sending the commands that clients, actors and the leader would send.
//!
//! Tests, benchmarks and simulated histories share it, so a change to the commands of a pass is made once. Start with
//! [`LedgerDriver`]. [`build`] has the commands and values on their own, for callers that propose them to a real node.
//! [`from_v3!`] and its siblings run one test at several cluster versions; see `versions.rs`.
//!
//! Names are literals of the caller, so an invalid one panics. The crate is internal, and its API may change in any release.
#![doc(hidden)]

pub mod build;
mod driver;
mod versions;

pub use driver::LedgerDriver;
pub use portcullis_domain::version::Version;
