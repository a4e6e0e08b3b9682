//! Commands for auditors and administrators: evidence, personal data, accounts and certificates.

pub(super) mod access;
pub(super) mod access_log;
pub(super) mod audit;
pub(super) mod checkpoint;
pub(super) mod log;
pub(super) mod pki;
pub(super) mod privacy;
pub(super) mod proof;
pub(super) mod retention;
pub(super) mod sessions;
pub(super) mod tiles;
pub(super) mod trust;
pub(super) mod user;
