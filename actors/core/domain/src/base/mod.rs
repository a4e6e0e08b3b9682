//! Identifiers, the canonical encoding, hashing, cluster versions, refusals and findings.

pub(crate) mod accents;
pub mod backoff;
pub mod codec;
#[macro_use]
pub mod detail;
pub mod finding;
pub mod hashing;
pub mod id;
pub mod merkle;
pub(crate) mod refusal;
pub mod text;
pub mod text_file;
pub mod version;
