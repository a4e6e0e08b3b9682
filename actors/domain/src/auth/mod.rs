//! Identities, roles, accounts and sessions.

pub mod access;
pub mod account;
pub(crate) mod actor;
pub mod session;
