//! What the port decides: the pure rules of Portcullis.
//!
//! No I/O, no clock, no randomness, no async, no serde, and in replicated state no float. Everything here is a function
//! of its arguments, so that every node, and every auditor, gets the same result from the same log.
//!
//! Start with [`ledger`]: commands go in, outcomes and leaves of the decision log come out. [`fusion`] turns evidence
//! into a verdict under a [`policy`]; [`placement`] and [`schedule`] are the two planners, which propose what the ledger
//! then grants or refuses.
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

#[macro_use]
mod planting;

pub mod access;
pub mod account;
pub mod alarm;
pub mod audit;
pub mod barrier;
pub mod codec;
pub mod command;
pub mod condition;
mod course;
mod declarations;
mod device_reason;
pub mod drift;
pub mod drill;
pub mod equipment;
pub mod event;
pub mod evidence;
pub mod exchange;
pub mod explanation;
pub mod finding;
pub mod fusion;
mod hashing;
pub mod id;
pub mod inspection;
pub mod keeping;
pub mod lane;
pub mod ledger;
pub mod manifest;
pub mod merkle;
pub mod message;
mod modality;
pub mod model;
#[cfg(feature = "mutants")]
pub mod mutant;
pub mod outcome;
pub mod packed;
pub mod placement;
pub mod policy;
pub mod readiness;
pub mod reading;
pub mod rebuilding;
pub mod retention;
pub mod roster;
pub mod ruling;
pub mod schedule;
pub mod second_look;
pub mod session;
pub mod text;
pub mod text_file;
pub mod version;
