//! Uploads and downloads the access log. The log is shared by all backups in a store: restoring an older backup must
//! not hide later accesses, and pruning must not delete entries that the nodes have lost.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::SystemTime;

use bytes::Bytes;
use portcullis_domain::id::{Digest, NodeId};
use serde::{Deserialize, Serialize};

use super::backup_record::{matches_digest_in_key, root_of};
use super::inventory::Inventory;
use super::segments::digest_prefix;
use super::{BackupRecord, Store};
use crate::backup::access_log::{DIRECTORY, all_day_files, incomplete_warning, is_day_file, merge_lines};
use crate::backup::read_or_empty;

/// Target size of an uploaded piece. Each piece extends to the end of its last line.
const PIECE_BYTES: usize = 64 << 10;

/// The daily files that a backup covers, by day and member.
pub(super) type UploadedFiles = BTreeMap<String, UploadedFile>;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct UploadedFile {
    /// The file's length and modification time before it was read.
    version: Option<(u64, SystemTime)>,
    /// The total size of its pieces.
    bytes: u64,
    key_hashes: BTreeSet<u64>,
}

fn key_hash(key: &str) -> u64 {
    digest_prefix(Digest::of(key.as_bytes()))
}

pub(super) fn prefix(backup: &BackupRecord) -> String {
    format!("{}/{DIRECTORY}/{}/", backup.root(), backup.node)
}

/// Splits a file into pieces of whole lines, omitting an unterminated last line.
fn pieces(file: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = &file[..file.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1)];
    std::iter::from_fn(move || {
        let end = rest.iter().skip(PIECE_BYTES).position(|byte| *byte == b'\n');
        let end = end.map_or(rest.len(), |at| PIECE_BYTES + at + 1);
        rest.split_off(..end).filter(|piece| !piece.is_empty())
    })
}

/// Uploads the pieces that the store lacks, and returns the total size of all pieces in bytes. Adds unreadable files to
/// `damage`. Skips unchanged files whose pieces are intact.
pub(super) async fn upload(
    inventory: &Inventory<'_>,
    backup: &BackupRecord,
    data_dir: &Path,
    files: &mut UploadedFiles,
    damage: &mut Vec<String>,
) -> anyhow::Result<u64> {
    let mut previous = std::mem::take(files);
    let mut record_warning = |error| damage.push(incomplete_warning(error));
    for file in all_day_files(data_dir, NodeId(backup.node))
        .map_err(&mut record_warning)
        .unwrap_or_default()
    {
        let name = format!("{}/{}", file.name, file.node.0);
        let file_prefix = format!("{}{name}-", prefix(backup));
        let version = file
            .path
            .metadata()
            .and_then(|file| Ok((file.len(), file.modified()?)))
            .ok();
        let intact: BTreeSet<u64> = inventory
            .objects_with_prefix(file_prefix.clone())
            .filter(|(key, _)| inventory.is_verified(key))
            .map(|(key, _)| key_hash(key))
            .collect();
        let uploaded = previous.remove(&name).unwrap_or_default();
        if version.is_some() && uploaded.version == version && uploaded.key_hashes.is_subset(&intact) {
            files.insert(name, uploaded);
            continue;
        }
        let Ok(content) = read_or_empty(&file.path).map(Bytes::from).map_err(&mut record_warning) else {
            continue;
        };
        let uploaded = files.entry(name).or_default();
        uploaded.version = version;
        for (number, piece) in Vec::from_iter(pieces(&content).enumerate()) {
            let piece_prefix = format!("{file_prefix}{number}-");
            let key = format!("{piece_prefix}{}-{}", piece.len(), Digest::of(piece));
            inventory.ensure_uploaded(&key, content.slice_ref(piece)).await?;
            uploaded.bytes += piece.len() as u64;
            uploaded.key_hashes.insert(key_hash(&key));
            for (other_key, _) in Vec::from_iter(inventory.objects_with_prefix(piece_prefix)) {
                // Delete an earlier version of the piece only if it is a prefix of this version.
                let leading_bytes = other_key
                    .rsplit('-')
                    .nth(1)
                    .and_then(|length| piece.get(..length.parse::<usize>().ok()?));
                if *other_key != key && leading_bytes.is_some_and(|start| matches_digest_in_key(other_key, start)) {
                    inventory.progress().superseded.push(other_key.clone());
                }
            }
        }
    }
    if inventory.progress().reread_all {
        quarantine(inventory, &backup.root()).await?;
    }
    Ok(files.values().map(|file| file.bytes).sum())
}

/// Quarantines corrupt pieces that this node could not replace. Otherwise, if their source node is gone, every test
/// restore would fail.
async fn quarantine(inventory: &Inventory<'_>, root: &str) -> anyhow::Result<()> {
    for (key, _) in Vec::from_iter(inventory.objects_with_prefix(format!("{root}/{DIRECTORY}/"))) {
        if let Some(piece) = inventory
            .store
            .get_or_empty_if_cold(key)
            .await?
            .filter(|piece| !matches_digest_in_key(key, piece))
        {
            // A piece in cold storage cannot be moved and may be the only copy, so leave it.
            if inventory.store.is_cold(key).await {
                continue;
            }
            inventory
                .put(&key.replacen(root, &format!("{root}/damaged"), 1), piece)
                .await?;
            inventory.store.delete(key).await;
            inventory.progress().lost.insert(key.clone());
        }
    }
    Ok(())
}

impl Store {
    /// Lists the plain pieces, and those that the store's keys open.
    async fn access_log_keys(&self, backup: &BackupRecord) -> anyhow::Result<Vec<String>> {
        let mut keys = Vec::new();
        let mut roots = self.roots(&backup.cluster).await?;
        roots.retain(|id| id.iter().all(|id| self.key_named(id).is_ok()));
        for key_id in roots {
            let folder = format!("{}/{DIRECTORY}", root_of(&backup.cluster, key_id.as_deref()));
            keys.extend(self.objects_under(&folder).await?.into_keys());
        }
        Ok(keys)
    }

    /// Merges the access logs uploaded by all nodes into a backup directory. Returns descriptions of corrupt or missing
    /// data.
    pub(super) async fn download_access_log(&self, backup: &BackupRecord, to: &Path) -> anyhow::Result<Vec<String>> {
        // For each piece that was read, its size and whether it is intact.
        let mut downloaded = BTreeMap::new();
        let (mut needs_listing, mut corrupt) = (true, Vec::new());
        while std::mem::take(&mut needs_listing) {
            for key in self.access_log_keys(backup).await? {
                let day = key
                    .rsplit('/')
                    .nth(1)
                    .filter(|day| is_day_file(day) && !downloaded.contains_key(&key));
                let Some(day) = day else { continue };
                let piece = self.get(&key).await?;
                match &piece {
                    Some(piece) if !matches_digest_in_key(&key, piece) => {
                        corrupt.push((key.clone(), day.to_owned(), piece.clone()))
                    }
                    Some(piece) => merge_lines(&to.join(DIRECTORY), day, piece)?,
                    // A concurrent backup replaced the piece with a longer version, so list again.
                    None => needs_listing = true,
                }
                let found = piece.map_or((0, true), |piece| {
                    (piece.len() as u64, matches_digest_in_key(&key, &piece))
                });
                downloaded.insert(key, found);
            }
        }
        for (key, day, piece) in corrupt {
            // Use a corrupt piece only if no other node uploaded an intact copy.
            let is_same = |other_key: &str| other_key.rsplit('/').next() == key.rsplit('/').next();
            if !downloaded
                .iter()
                .any(|(other_key, (bytes, intact))| *intact && *bytes > 0 && is_same(other_key))
            {
                merge_lines(&to.join(DIRECTORY), &day, &piece)?;
            }
        }
        let damaged = downloaded.iter().filter(|(_, (_, intact))| !intact);
        let mut damage: Vec<_> = damaged
            .map(|(key, _)| format!("{key} is damaged in {}", self.url))
            .collect();
        let pieces_from_backup_node = downloaded.iter().filter(|(key, _)| key.starts_with(&prefix(backup)));
        let missing = backup
            .access_log_bytes
            .saturating_sub(pieces_from_backup_node.map(|(_, (bytes, _))| bytes).sum());
        if missing > 0 {
            damage.push(format!("{missing} bytes of the access log are missing in {}", self.url));
        }
        Ok(damage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_hold_whole_lines_and_only_the_last_grows() {
        let file = "123456789\n".repeat(15_000).into_bytes();
        let lengths = |bytes: usize| Vec::from_iter(pieces(&file[..bytes]).map(<[u8]>::len));
        assert_eq!(lengths(70_005), [65_540, 4_460]);
        assert_eq!(lengths(150_000), [65_540, 65_540, 18_920]);
        assert!(lengths(5).is_empty());
    }
}
