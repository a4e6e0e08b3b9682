//! Checks of the whole: a cluster of real processes is hurt, and what its clients were told is compared with what it holds.
//! `README.md` says how to run them and how to read a failure.
//!
//! `tests/repository` checks the dependencies between the packages.

pub mod account;
pub mod campaign;
mod checker;
pub mod cluster;
pub mod damage;
pub mod disk;
mod evidence;
pub mod history;
pub mod linearizability;
pub mod load;
pub mod nemesis;
pub mod oracle;
pub mod passes;
pub mod port;
pub mod program;
pub mod promises;
pub mod simulation;
pub mod trace;
pub mod wait;
pub mod write;

pub use campaign::report;

/// Checks the clients' history against the log.
pub mod court {
    pub use crate::checker::Checker as Court;
}
