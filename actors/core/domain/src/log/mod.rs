//! Commands, their outcomes, and the events of the decision log.

pub mod command;
pub mod event;
pub mod outcome;
pub mod rebuilding;
pub mod sealed_reason;
pub mod transitions;
