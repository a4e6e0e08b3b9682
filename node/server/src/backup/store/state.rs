//! Uploads and downloads snapshots. Each is stored as a delta against the cached snapshot of the node's previous
//! backup, or occasionally in full, as the base of a new chain of deltas.

use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use portcullis_domain::id::Digest;

use super::backup_record::{DeltaChain, matches_digest_in_key};
use super::inventory::Inventory;
use super::{BackupRecord, DAY_MS, Store};
use crate::backup::current_state::State;
use crate::backup::delta;

/// Cache file with the previous backup's snapshot.
pub(super) const PREVIOUS_SNAPSHOT: &str = "snapshot";
/// Cache file with the delta that completes [`PREVIOUS_SNAPSHOT`], if the node had written only its changes.
const PREVIOUS_CHANGES: &str = "changes";
/// The maximum length of a delta chain, which limits the work of a restore. With a backup every five minutes, this is
/// one day.
const DELTAS_MAX: usize = 288;
/// A chain is not extended once its base is this old, which limits how many backups depend on one base.
const BASE_AGE_MAX_MS: u64 = 7 * DAY_MS;
const PART_BYTES: usize = 4 << 20;

/// Returns the previous backup's delta chain and snapshot, if the chain is intact and within its limits.
async fn extendable_chain(
    inventory: &Inventory<'_>,
    previous: Option<&BackupRecord>,
    now_ms: u64,
) -> anyhow::Result<Option<(DeltaChain, Vec<u8>)>> {
    let Some(previous @ BackupRecord { state: Some(chain), .. }) = previous else {
        return Ok(None);
    };
    for digest in chain.deltas.iter().flatten() {
        if !inventory.is_still_intact(&previous.delta_key(digest)).await? {
            return Ok(None);
        }
    }
    if chain.deltas.len() >= DELTAS_MAX
        || chain.delta_bytes > chain.base_bytes
        || now_ms.abs_diff(chain.base_ms) > BASE_AGE_MAX_MS
    {
        return Ok(None);
    }
    let snapshot = read_cached_snapshot(&inventory.cache).unwrap_or_default();
    Ok((Digest::of(&snapshot).to_string() == chain.sha256).then(|| (chain.clone(), snapshot)))
}

fn apply_compressed_delta(old: &[u8], compressed: &[u8]) -> Option<Vec<u8>> {
    let mut steps = Vec::new();
    GzDecoder::new(compressed).read_to_end(&mut steps).ok()?;
    delta::apply(old, &steps)
}

pub(super) async fn upload(
    inventory: &Inventory<'_>,
    backup: &BackupRecord,
    previous: Option<&BackupRecord>,
    snapshot: &[u8],
) -> anyhow::Result<DeltaChain> {
    let (mut chain, old) = extendable_chain(inventory, previous, backup.made_ms)
        .await?
        .unwrap_or_default();
    if old == snapshot {
        return Ok(chain);
    }
    let mut compressed = Vec::new();
    GzEncoder::new(&delta::between(&old, snapshot)[..], Compression::new(3)).read_to_end(&mut compressed)?;
    ensure!(
        apply_compressed_delta(&old, &compressed).as_deref() == Some(snapshot),
        "the delta does not reproduce the snapshot; back up to a directory, and report this as a bug"
    );
    if chain.deltas.is_empty() {
        (chain.base_ms, chain.base_bytes) = (backup.made_ms, compressed.len() as u64);
    } else {
        chain.delta_bytes += compressed.len() as u64;
    }
    let mut parts = Vec::new();
    for part in compressed.chunks(PART_BYTES) {
        let digest = Digest::of(part).to_string();
        inventory
            .ensure_uploaded(&backup.delta_key(&digest), Bytes::copy_from_slice(part))
            .await?;
        parts.push(digest);
    }
    chain.deltas.push(parts);
    chain.sha256 = Digest::of(snapshot).to_string();
    Ok(chain)
}

/// Caches the snapshot of a finished backup. If that fails, the next backup uploads a new base.
pub(super) fn cache_snapshot(cache: &Path, state: &State) {
    let (path, changes_path) = (cache.join(PREVIOUS_SNAPSHOT), cache.join(PREVIOUS_CHANGES));
    let _ = std::fs::remove_file(&changes_path);
    // The cached file may be a hard link to one of the node's snapshots, so never overwrite it in place.
    if std::fs::remove_file(&path).is_err() && path.exists() {
        return;
    }
    let _ = match (std::fs::hard_link(&state.base, &path), &state.changes) {
        (Ok(()), Some(changes)) => std::fs::write(changes_path, changes),
        (Ok(()), None) => Ok(()),
        (Err(_), _) => std::fs::write(path, &state.content),
    };
}

fn read_cached_snapshot(cache: &Path) -> Option<Vec<u8>> {
    let base = std::fs::read(cache.join(PREVIOUS_SNAPSHOT)).ok()?;
    match std::fs::read(cache.join(PREVIOUS_CHANGES)) {
        Ok(changes) => delta::apply(&base, &changes),
        Err(_) => Some(base),
    }
}

impl Store {
    /// Downloads the snapshot of a backup.
    pub(super) async fn download_snapshot(&self, backup: &BackupRecord) -> anyhow::Result<Bytes> {
        self.check_key(backup)?;
        let Some(chain) = &backup.state else {
            return self.get_required(&backup.state_key()).await;
        };
        let mut snapshot = Vec::new();
        for parts in &chain.deltas {
            let mut compressed = Vec::new();
            for key in parts.iter().map(|digest| backup.delta_key(digest)) {
                let part = self.get_required(&key).await?;
                ensure!(
                    matches_digest_in_key(&key, &part),
                    "{key} is damaged in {}; use another backup",
                    self.url
                );
                compressed.extend_from_slice(&part);
            }
            snapshot = apply_compressed_delta(&snapshot, &compressed)
                .with_context(|| format!("the state of backup {} is damaged; use another backup", backup.id))?;
        }
        Ok(snapshot.into())
    }
}
