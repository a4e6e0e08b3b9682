//! The replicated state machine of Portcullis, and the checks of the log that it writes.
//!
//! Like `portcullis-domain`, whose types it holds, this crate uses no I/O, clock, randomness, async or serde, and
//! replicated state contains no floats. So every node and every auditor derives the same state from the same log.
//!
//! | Directory | Subject | Public items |
//! |---|---|---|
//! | `ledger` | Applies commands, and produces outcomes and the leaves of the decision log | [`Ledger`], [`Replay`] |
//! | `operations` | Read-only views of the ledger that nodes act on | [`calls`], [`health_alarms`], [`overdue`], [`replica_placement`] |
//! | `audit` | Invariant checks on the decision log | [`audit`] |
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

// Brings `detail!` and `mutant!` into every module.
#[macro_use(detail, mutant)]
extern crate portcullis_domain;

pub mod audit;
mod ledger;
mod operations;

pub use ledger::*;
pub use operations::{calls, health_alarms, overdue, replica_placement};
