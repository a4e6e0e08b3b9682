//! Identities, roles, accounts, sessions and webhook subscriptions.

pub mod access;
pub mod account;
pub(crate) mod actor;
pub(crate) mod authority;
pub mod session;
pub mod user;
pub mod webhook;
