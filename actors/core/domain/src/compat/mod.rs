//! Former names of public methods and constants, which forward to the current ones. This workspace does not use them.
//!
//! Former names of types and free functions are aliases at the end of their own modules, because their paths must stay.

mod audit;
mod auth;
mod base;
mod cluster;
mod explanation;
mod freight;
mod ledger;
mod log;
#[cfg(feature = "mutants")]
mod mutant;
mod operations;
mod screening;
mod sensing;
