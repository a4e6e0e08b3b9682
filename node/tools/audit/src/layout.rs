//! The file layout and manifest of a pack. File names consist only of constants, numbers and digests, never of text
//! from the pack's contents.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// The value of [`PackManifest::format`] for a pack in which each attachment is a file.
pub const FORMAT: &str = "portcullis-audit-pack/1";
/// The format of a pack that has a [`RECORDS_FILE`].
pub(crate) const FORMAT_WITH_RECORDS: &str = "portcullis-audit-pack/2";
/// File name of the human-readable summary, which is not verified.
pub const SUMMARY_FILE: &str = "summary.html";

pub(crate) const MANIFEST_FILE: &str = "pack.json";
pub(crate) const CHECKPOINT_FILE: &str = "checkpoint";
pub(crate) const KEY_CHAIN_FILE: &str = "key-chain";
pub(crate) const ENTRIES_FILE: &str = "log/entries";
pub(crate) const HASHES_FILE: &str = "log/hashes";
pub(crate) const RECORDS_FILE: &str = "personal/records";

pub(crate) fn leaf_file(entry: u64) -> String {
    format!("entries/{entry}.leaf")
}

pub(crate) fn receipt_file(entry: u64) -> String {
    format!("entries/{entry}.tlog-proof")
}

pub(crate) fn consistency_file(size: u64) -> String {
    format!("consistency/{size}")
}

/// The contents of `pack.json`. The file needs no signature, because it only defines the scope to verify, and the
/// verification report states which scope was verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PackManifest {
    /// [`FORMAT`], unless [`Writer::seal`](crate::Writer::seal) finds that the pack needs a later one.
    pub format: String,
    /// The period or case that the pack covers.
    pub scope: Scope,
    /// False if raw readings were left out.
    pub readings: bool,
    /// False if documents, names, notes, photos and watch-list hits were left out.
    pub personal_data: bool,
}

/// The log entries that a pack covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Scope {
    /// A period. The pack contains the log from entry 0, because a decision depends on all earlier entries.
    Period {
        /// The first entry of the period. Files referenced by earlier entries are not included, except for models.
        first_entry: u64,
        /// The number of entries.
        entries: u64,
    },
    /// The entries of one inspection and of its configuration, each with an inclusion proof.
    Case {
        /// The inspection number.
        inspection: u64,
        /// The entry numbers, in ascending order.
        entries: Vec<u64>,
    },
}

/// An error reading or writing a file of a pack.
#[derive(Debug, thiserror::Error)]
#[error("{}: {why}", path.display())]
pub struct FileError {
    /// The path of the file.
    pub path: PathBuf,
    /// The cause of the failure.
    pub why: String,
}

impl FileError {
    pub(crate) fn new(path: &Path, reason: impl ToString) -> Self {
        Self {
            path: path.to_owned(),
            why: reason.to_string(),
        }
    }

    pub(crate) fn for_path(path: &Path) -> impl Fn(io::Error) -> Self {
        move |error| Self::new(path, error)
    }
}
