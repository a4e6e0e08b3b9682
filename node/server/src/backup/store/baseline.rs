//! Caches what a node's previous backup covers, so that the next one reads only what has changed.
//!
//! The default baseline covers nothing. A backup without a valid baseline therefore reads and verifies everything.

use std::path::Path;

use portcullis_consensus::{Disk as _, StdDisk};
use portcullis_domain::id::Digest;
use serde::{Deserialize, Serialize};

use super::BackupRecord;
use super::access_log::UploadedFiles;
use super::personal_index::PersonalIndex;
use super::readings::ReadingsIndex;

/// Cache file with the SHA-256 of the baseline's JSON, followed by that JSON.
const BASELINE_FILE: &str = "baseline";

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Baseline {
    backup_id: String,
    pub(super) personal: PersonalIndex,
    pub(super) readings: ReadingsIndex,
    pub(super) access_log: UploadedFiles,
    /// The key of the last object that was scrubbed.
    pub(super) scrub_cursor: String,
}

impl Baseline {
    /// Returns the cached baseline if it is intact and belongs to `previous`.
    pub(super) fn load(cache: &Path, previous: &BackupRecord) -> Option<Self> {
        let content = std::fs::read(cache.join(BASELINE_FILE)).ok()?;
        let (checksum, json) = content.split_first_chunk()?;
        let baseline: Self = serde_json::from_slice(json).ok()?;
        (Digest::of(json) == Digest(*checksum) && baseline.backup_id == previous.id).then_some(baseline)
    }

    /// Caches the baseline of a committed backup. A failure only slows the next backup down.
    pub(super) fn save(mut self, cache: &Path, backup: &BackupRecord) {
        self.backup_id.clone_from(&backup.id);
        if let Ok(json) = serde_json::to_vec(&self) {
            let _ = StdDisk.publish(&cache.join(BASELINE_FILE), &[&Digest::of(&json).0[..], &json].concat());
        }
    }
}
