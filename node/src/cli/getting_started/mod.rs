//! Commands for getting started.

pub(super) mod demo;
pub(super) mod fault_spec;
pub(super) mod login;
pub(super) mod reasons;
pub(super) mod screen;
pub(super) mod setup;
pub(super) mod status;
pub(super) mod whoami;
