//! Who is at the other end of a connection: certificates, the names that they prove, and the encryption that comes with them.
//!
//! | module | idea |
//! |---|---|
//! | [`files`] | what stands in PEM files |
//! | [`names`] | from a certificate to a name of the cluster |
//! | `revoked` | certificates that do not count any more |
//! | `verify` | the checks of a certificate chain, ours or a peer's |
//! | [`validity`] | from when to when a chain is valid |
//! | [`tls`] | both ends of a connection, by files that may change |
//! | [`anonymous_client`] | TLS clients without a name of their own |
//! | [`web`] | connections to others than nodes |
//! | [`authority`] | an authority for ports that have none |
//! | `constraints` | the hosts for which a CA can issue certificates |
//! | [`pkcs12`] | client certificates for import into browsers |
//! | [`web_certificate`] | a node's second certificate, for browsers |
#![allow(clippy::missing_errors_doc)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod anonymous_client;
pub mod authority;
mod constraints;
pub mod files;
pub mod names;
pub mod pkcs12;
mod revoked;
pub mod tls;
pub mod validity;
mod verify;
pub mod web;
pub mod web_certificate;

pub use anonymous_client::Visitor;
pub use files::{FileError, Files};
pub use names::NameRule;
pub use tls::{Expected, Identity, describe};
pub use validity::Validity;

/// The former path of [`anonymous_client`].
pub mod visitor {
    pub use super::anonymous_client::*;
}
