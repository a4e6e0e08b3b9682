//! Mutual TLS for Portcullis: loads and verifies certificates, maps them to cluster identities, and provides a built-in
//! CA.
//!
//! Start with `Identity` in the `tls` module, which accepts and opens authenticated connections.
//!
//! | module | purpose |
//! |---|---|
//! | [`files`] | loading keys, certificates and revocation lists |
//! | [`names`] | mapping certificates to cluster identities |
//! | `revoked` | certificate revocation lists |
//! | `verify` | verification of local and peer certificate chains |
//! | [`validity`] | validity periods of certificate chains |
//! | [`tls`] | client and server connections, with certificate reloading |
//! | [`anonymous_client`] | TLS clients that do not know their own cluster identity |
//! | [`web`] | TLS connections to external servers |
//! | [`authority`] | the built-in CA, for seaports without their own PKI |
//! | `constraints` | the hosts for which a CA can issue certificates |
//! | `recovery_key` | the key that encrypts an installation's secrets |
//! | `public_half` | the half of that key which machines keep |
//! | `backup_key` | the keys that encrypt backups |
//! | `register` | the certificates that count after a member has left with the CA's key |
//! | [`pkcs12`] | client certificates for import into browsers |
//! | [`web_certificate`] | a node's second certificate, for browsers |
#![allow(clippy::missing_errors_doc)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod anonymous_client;
pub mod authority;
#[doc(hidden)]
pub mod backup_key;
mod constraints;
pub mod files;
pub mod names;
pub mod pkcs12;
#[doc(hidden)]
pub mod public_half;
#[doc(hidden)]
pub mod recovery_key;
#[doc(hidden)]
pub mod register;
mod revoked;
pub mod tls;
pub mod validity;
mod verify;
pub mod web;
pub mod web_certificate;

pub use anonymous_client::AnonymousClient;
pub use files::{FileError, IdentityFiles};
pub use names::{NameRule, read_name_and_expiry};
pub use tls::{ExpectedPeer, Identity};
pub use validity::Validity;
