//! The record of one backup, and the keys of its objects.

use std::collections::BTreeMap;

use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_personal::BackupParts;
use serde::{Deserialize, Serialize};

use crate::backup::MissingPersonalRecords;

/// The format with a whole snapshot and the personal data store's files. It is only read.
pub(super) const FORMAT_FILES: u32 = 1;
/// The format with snapshot deltas and segments of personal records.
pub(super) const FORMAT_DELTAS: u32 = 2;
/// Format 2 with encrypted objects.
pub(super) const FORMAT_ENCRYPTED: u32 = 3;
/// Precedes a key's ID in the name of the folder with its objects.
pub(super) const KEY_PREFIX: &str = "key-";
/// A record's first field holds the SHA-256 of the remaining text. Records from 0.4.0 and earlier lack this field.
const CHECKSUM_PREFIX: &str = "{\"sha256\":\"";

/// The metadata of one backup in a store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupRecord {
    pub(super) format: u32,
    /// The backup's ID, made of the log size, time and node. Later backups of a cluster sort last.
    pub id: String,
    /// The cluster that was backed up.
    pub cluster: String,
    /// The node that was backed up.
    pub node: u64,
    /// The creation time, in milliseconds since 1970.
    pub made_ms: u64,
    /// Number of entries in the decision log.
    pub log_size: u64,
    /// Merkle root of the decision log.
    pub log_root: String,
    /// The content of the data directory's `meta/node` file.
    pub(super) owner: String,
    /// Path of the snapshot within the data directory.
    pub(super) snapshot: String,
    /// Number of full bundles (files of consecutive log entries), which are numbered from 0.
    pub(super) bundles: u64,
    /// Number of log entries whose readings the backup covers. Less than `log_size` if the backup omitted readings.
    pub readings_through: u64,
    /// The readings that no node had, as (inspection, digest). The next backup retries them.
    pub missing: Vec<(u64, String)>,
    /// In format 1, the parts of the personal data store: name and SHA-256.
    #[serde(default)]
    pub(super) personal: BTreeMap<String, String>,
    /// The personal records missing from the backup; `None` if they were not counted, as in backups from 0.3.0.
    #[serde(default)]
    pub personal_gap: Option<MissingPersonalRecords>,
    /// In format 2, the SHA-256 of each segment of personal records.
    #[serde(default)]
    pub(super) segments: Vec<String>,
    /// In format 2, the snapshot.
    #[serde(default)]
    pub(super) state: Option<DeltaChain>,
    /// Size of the access log that the node has uploaded.
    #[serde(default)]
    pub(super) access_log_bytes: u64,
    /// In format 3, the ID of the key that encrypts the objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_id: Option<String>,
}

/// A snapshot as a chain of compressed deltas. The first, the base, is against an empty file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DeltaChain {
    /// Each delta is stored as one or more objects. For each delta, this lists the SHA-256 of each object.
    pub(super) deltas: Vec<Vec<String>>,
    /// SHA-256 of the reconstructed snapshot.
    pub(super) sha256: String,
    /// When the base was created, in milliseconds since 1970.
    pub(super) base_ms: u64,
    pub(super) base_bytes: u64,
    /// Total size of the deltas after the base.
    pub(super) delta_bytes: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum RecordError {
    Damaged,
    NewerFormat,
}

impl BackupRecord {
    pub(super) fn to_json(&self) -> serde_json::Result<String> {
        let fields = &serde_json::to_string(self)?[1..];
        Ok(format!("{CHECKSUM_PREFIX}{}\",{fields}", Digest::of(fields.as_bytes())))
    }

    pub(super) fn parse(key: &str, record: &[u8]) -> Result<Self, RecordError> {
        let text = std::str::from_utf8(record).map_err(|_| RecordError::Damaged)?;
        let value: serde_json::Value = serde_json::from_str(text).map_err(|_| RecordError::Damaged)?;
        let intact = match text
            .strip_prefix(CHECKSUM_PREFIX)
            .and_then(|rest| rest.split_once("\","))
        {
            Some((checksum, fields)) => Digest::of(fields.as_bytes()).to_string() == checksum,
            None => value["format"] == FORMAT_FILES,
        };
        if intact && value["format"].as_u64() > Some(FORMAT_ENCRYPTED.into()) {
            return Err(RecordError::NewerFormat);
        }
        let backup = serde_json::from_value::<Self>(value).ok();
        backup
            .filter(|backup| intact && backup.has_safe_paths() && backup.key() == key)
            .ok_or(RecordError::Damaged)
    }

    /// Returns whether the personal records were counted and none is missing without acknowledgement.
    pub(super) fn is_complete(&self) -> bool {
        self.personal_gap.is_some_and(MissingPersonalRecords::is_complete)
    }

    /// Returns whether the record's file paths stay within the download directory.
    fn has_safe_paths(&self) -> bool {
        let index = self
            .snapshot
            .strip_prefix("snap/")
            .and_then(|name| name.strip_suffix(".snap"));
        index.is_some_and(|index| index.parse::<u64>().is_ok())
            && self.personal.keys().all(|name| BackupParts::is_valid_name(name))
            && self
                .key_id
                .iter()
                .all(|id| id.bytes().all(|digit| digit.is_ascii_hexdigit()))
    }

    /// Returns the folder of the backup's objects.
    pub fn root(&self) -> String {
        root_of(&self.cluster, self.key_id.as_deref())
    }

    pub(super) fn key(&self) -> String {
        format!("{}/backups/{}.json", self.cluster, self.id)
    }

    pub(super) fn personal_key(&self, digest: &str) -> String {
        format!("{}/personal/{}/{digest}", self.root(), self.node)
    }

    pub(super) fn personal_keys(&self) -> impl Iterator<Item = String> {
        self.personal
            .values()
            .chain(&self.segments)
            .map(|digest| self.personal_key(digest))
    }

    /// Returns the snapshot's key in format 1.
    pub(super) fn state_key(&self) -> String {
        format!("{}/state/{}", self.cluster, self.id)
    }

    pub(super) fn delta_key(&self, digest: &str) -> String {
        format!("{}/state/{}/{digest}", self.root(), self.node)
    }

    /// Returns the keys of the objects that are pruned once no backup refers to them.
    pub(super) fn prunable_keys(&self) -> impl Iterator<Item = String> {
        let deltas = self.state.iter().flat_map(|chain| chain.deltas.iter().flatten());
        let full_snapshot = self.state.is_none().then(|| self.state_key());
        deltas
            .map(|digest| self.delta_key(digest))
            .chain(full_snapshot)
            .chain(self.personal_keys())
    }

    pub(super) fn bundle_key(&self, number: u64) -> String {
        format!("{}/{}", self.root(), bundle_path(number))
    }

    pub(super) fn reading_key(&self, inspection: InspectionNo, digest: Digest) -> String {
        format!("{}/{digest}", self.readings_folder(inspection))
    }

    pub(super) fn readings_folder(&self, inspection: InspectionNo) -> String {
        format!("{}/readings/{}", self.root(), inspection.0)
    }
}

pub(super) fn root_of(cluster: &str, key_id: Option<&str>) -> String {
    key_id.map_or_else(|| cluster.to_owned(), |id| format!("{cluster}/{KEY_PREFIX}{id}"))
}

pub(super) fn bundle_path(number: u64) -> String {
    format!("tlog/{number:020}.bundle")
}

/// Whether an object whose key ends with its SHA-256 is intact.
pub(super) fn matches_digest_in_key(key: &str, content: &[u8]) -> bool {
    key.ends_with(&Digest::of(content).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_legacy_records_and_detects_bit_flips_in_new_ones() {
        let old =
            br#"{"format":1,"id":"7-8-1","cluster":"c","node":1,"made_ms":8,"log_size":7,"log_root":"r","owner":"o",
            "snapshot":"snap/7.snap","bundles":0,"readings_through":7,"missing":[]}"#;
        let decode = |record: &[u8]| BackupRecord::parse("c/backups/7-8-1.json", record);
        let mut backup = decode(old).unwrap();
        backup.format = FORMAT_DELTAS;
        let record = backup.to_json().unwrap().into_bytes();
        assert_eq!(decode(&record).as_ref(), Ok(&backup));
        for bit in 0..record.len() * 8 {
            let mut flipped = record.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode(&flipped), Err(RecordError::Damaged), "{bit}");
        }
        backup.format = FORMAT_ENCRYPTED + 1;
        assert_eq!(
            decode(backup.to_json().unwrap().as_bytes()),
            Err(RecordError::NewerFormat)
        );
    }
}
