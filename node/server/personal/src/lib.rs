//! One node's replica of the personal data store: names, notes, photos, watch lists and the secret key used to select
//! containers at random.
//!
//! A [`Record`] is identified by its cryptographic commitment (the hash of its content and any salt), and the decision
//! log stores only that commitment. [`Change`]s from the log link records to inspections and erase them. After an
//! erasure and a [checkpoint](Store::checkpoint), no byte of the record remains in any file.
//!
//! Start at `Store` in `store.rs`. Replication is in `portcullis-server`; `docs/adr/personal-data.md` explains the
//! design.
#![allow(clippy::missing_errors_doc)]

mod cells;
mod documents;
mod error;
mod files;
mod history;
mod key;
mod mentions;
mod name;
mod postings;
mod queries;
mod record;
mod statements;
mod store;
mod traders;

pub use error::Error;
pub use files::{BackupParts, DIRECTORY};
pub use history::PartyHistory;
pub use name::{normalize, redact, to_nfc};
pub use queries::{Cutoffs, HitStatus, LinkedRecord, Trader, Visit};
pub use record::{CONTENT_MAX, Kind, Lookup, Record, SALT_BYTES};
pub use store::{Change, Cursor, Store};
