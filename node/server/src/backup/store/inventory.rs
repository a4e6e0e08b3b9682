//! Tracks which objects in a store are intact during one backup, and uploads the rest.
//!
//! Downloading everything for every backup would overwhelm a slow link. The cache therefore records the size and ETag
//! of each verified object, and an unchanged object is re-read only when the scrub reaches it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use object_store::path::Path as Key;
use object_store::{ObjectMeta, ObjectStoreExt as _};
use portcullis_consensus::{Disk as _, StdDisk, blob_key};
use portcullis_domain::id::Digest;

use super::backup_record::KEY_PREFIX;
use super::encryption::stored_size;
use super::{Store, retry_once};
use crate::archive::transfer::with_default_timeout;

/// Cache file with the fingerprints of verified objects.
const VERIFIED_FILE: &str = "verified";
/// Cache file written when a test restore finds damage. The next backup then re-reads the readings whose digests it
/// lists, and all objects that are not readings.
pub(super) const SUSPECT_FILE: &str = "suspect";
/// Time limit for verifying stored readings. With an empty cache, verification could otherwise delay the log's backup
/// by days.
const READINGS_TIME_BUDGET: Duration = Duration::from_secs(600);
/// The minimum size of objects that S3 moves to another storage tier by default.
const MIN_TIER_TRANSITION_BYTES: u64 = 128 << 10;

pub(super) struct Inventory<'a> {
    pub(super) store: &'a Store,
    pub(super) cache: PathBuf,
    /// The cluster's objects before this backup, except for readings and backup records.
    listed: BTreeMap<String, ObjectMeta>,
    listed_readings: OnceLock<BTreeMap<String, ObjectMeta>>,
    /// The digests of the readings listed in [`SUSPECT_FILE`], or `None` if that file does not exist.
    pub(super) suspects: Option<BTreeSet<Digest>>,
    readings_deadline: OnceLock<Instant>,
    progress: Mutex<Progress>,
}

#[derive(Default)]
pub(super) struct Progress {
    verified: BTreeSet<Digest>,
    pub(super) uploaded_bytes: u64,
    /// Keys of the objects found to be missing or corrupt.
    pub(super) lost: BTreeSet<String>,
    /// Keys of the stored readings left unverified because time ran out.
    pub(super) unverified: BTreeSet<String>,
    /// Whether all objects but readings must be read again, because the store is known to have damage.
    pub(super) reread_all: bool,
    /// The objects to delete once the backup is committed, oldest first.
    pub(super) superseded: Vec<String>,
    /// Whether any object was found in an archive tier. Archiving leaves the ETag unchanged, so every object must then
    /// be probed.
    has_cold_objects: bool,
}

fn fingerprint(key: &str, size: u64, etag: Option<&str>) -> Option<Digest> {
    Some(Digest::of(
        format!("{key} {size} {}", etag?.trim_matches('"')).as_bytes(),
    ))
}

pub(super) fn fingerprint_of(object: &ObjectMeta) -> Option<Digest> {
    fingerprint(object.location.as_ref(), object.size, object.e_tag.as_deref())
}

fn is_reading(key: &str) -> bool {
    key.contains("/readings/")
}

fn read_digests(file: &Path) -> Option<BTreeSet<Digest>> {
    Some(
        std::fs::read(file)
            .ok()?
            .as_chunks()
            .0
            .iter()
            .copied()
            .map(Digest)
            .collect(),
    )
}

/// Returns the objects that a lifecycle rule would archive first: the oldest small and the oldest large object of each
/// kind.
fn oldest_keys(listed: &BTreeMap<String, ObjectMeta>) -> Vec<String> {
    let mut oldest = BTreeMap::new();
    for (key, object) in listed {
        let kind = key.split('/').skip(1).find(|part| !part.starts_with(KEY_PREFIX));
        let class = (kind, object.size >= MIN_TIER_TRANSITION_BYTES);
        let known = oldest.entry(class).or_insert(object);
        if object.last_modified < known.last_modified {
            *known = object;
        }
    }
    oldest.into_values().map(|object| object.location.to_string()).collect()
}

async fn list_without_readings(store: &Store, root: &str) -> anyhow::Result<BTreeMap<String, ObjectMeta>> {
    let mut listed = BTreeMap::new();
    for kind in ["looks", "personal", "state", "tlog"] {
        listed.append(&mut store.objects_under(&format!("{root}/{kind}")).await?);
    }
    Ok(listed)
}

impl<'a> Inventory<'a> {
    pub(super) async fn load(store: &'a Store, root: &str, cache: &Path) -> anyhow::Result<Self> {
        let suspects = read_digests(&cache.join(SUSPECT_FILE));
        let inventory = Self {
            store,
            cache: cache.to_owned(),
            listed: list_without_readings(store, root).await?,
            listed_readings: OnceLock::new(),
            readings_deadline: OnceLock::new(),
            progress: Mutex::new(Progress {
                verified: read_digests(&cache.join(VERIFIED_FILE)).unwrap_or_default(),
                reread_all: suspects.is_some(),
                ..Progress::default()
            }),
            suspects,
        };
        inventory.detect_cold_objects(&inventory.listed).await;
        Ok(inventory)
    }

    async fn detect_cold_objects(&self, listed: &BTreeMap<String, ObjectMeta>) {
        for key in oldest_keys(listed) {
            if self.store.is_cold(&key).await {
                self.progress().has_cold_objects = true;
            }
        }
    }

    /// Lists all readings, which are otherwise looked up one by one.
    pub(super) async fn list_readings(&self, root: &str) -> anyhow::Result<()> {
        let listed = self.store.objects_under(&format!("{root}/readings")).await?;
        self.detect_cold_objects(self.listed_readings.get_or_init(|| listed))
            .await;
        Ok(())
    }

    /// Lists everything but readings again, and drops all other fingerprints. The baseline covers the readings.
    pub(super) async fn list_after_upload(&self, root: &str) -> anyhow::Result<BTreeMap<String, ObjectMeta>> {
        let listed = list_without_readings(self.store, root).await?;
        let current = BTreeSet::from_iter(listed.values().filter_map(fingerprint_of));
        self.progress().verified.retain(|hash| current.contains(hash));
        Ok(listed)
    }

    fn listed(&self, key: &str) -> Option<&ObjectMeta> {
        self.listed.get(key).or_else(|| self.listed_readings.get()?.get(key))
    }

    async fn metadata(&self, key: &str) -> anyhow::Result<Option<ObjectMeta>> {
        if !is_reading(key) || self.listed_readings.get().is_some() {
            return Ok(self.listed(key).cloned());
        }
        let path = Key::from(key);
        match retry_once(|| with_default_timeout(self.store.objects.head(&path))).await {
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            found => found
                .map(Some)
                .with_context(|| format!("looking for {key} in {}", self.store.url)),
        }
    }

    pub(super) fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Iterates over the objects with this key prefix, as listed before the backup.
    pub(super) fn objects_with_prefix(&self, prefix: String) -> impl Iterator<Item = (&String, &ObjectMeta)> {
        self.listed
            .range(prefix.clone()..)
            .take_while(move |(key, _)| key.starts_with(&prefix))
    }

    /// Marks `key` as lost if the store no longer lists it. Call this for objects that an earlier backup uploaded.
    pub(super) fn mark_lost_if_absent(&self, key: &str) {
        if self.listed(key).is_none() {
            self.progress().lost.insert(key.to_owned());
        }
    }

    /// Trusts a listed reading that an earlier backup verified.
    pub(super) fn assume_verified(&self, key: &str) {
        self.mark_lost_if_absent(key);
        self.progress()
            .verified
            .extend(self.listed(key).and_then(fingerprint_of));
    }

    /// Returns whether an object other than a reading is known to be intact, without any request.
    pub(super) fn is_verified(&self, key: &str) -> bool {
        let (progress, fingerprint) = (self.progress(), self.listed(key).and_then(fingerprint_of));
        !progress.reread_all
            && !progress.has_cold_objects
            && fingerprint.is_some_and(|hash| progress.verified.contains(&hash))
    }

    /// Returns whether the store has this object with this SHA-256. Downloads it only if verification is due.
    pub(super) async fn is_intact(&self, key: &str, sha256: Digest) -> anyhow::Result<bool> {
        let Some(object) = self.metadata(key).await? else {
            return Ok(false);
        };
        let fingerprint = fingerprint_of(&object);
        let verified = fingerprint.is_some_and(|hash| self.progress().verified.contains(&hash));
        let must_read = match is_reading(key) {
            true => {
                self.progress().lost.contains(key)
                    || self
                        .suspects
                        .as_ref()
                        .is_some_and(|suspects| suspects.contains(&sha256))
            }
            false => self.progress().reread_all,
        };
        let out_of_time = is_reading(key)
            && *self
                .readings_deadline
                .get_or_init(|| Instant::now() + READINGS_TIME_BUDGET)
                <= Instant::now();
        let has_cold_objects = self.progress().has_cold_objects;
        let must_read = must_read || (has_cold_objects && self.store.is_cold(key).await);
        if !must_read && (out_of_time || verified) {
            self.progress().unverified.extend((!verified).then(|| key.to_owned()));
            return Ok(true);
        }
        let intact = self.verify(key, sha256).await?.is_some();
        match (fingerprint, intact) {
            (Some(hash), true) => self.progress().verified.insert(hash),
            (Some(hash), false) => self.progress().verified.remove(&hash),
            (None, _) => false,
        };
        Ok(intact)
    }

    /// Downloads an object. Returns its size if it is intact, and otherwise marks it as lost.
    pub(super) async fn verify(&self, key: &str, sha256: Digest) -> anyhow::Result<Option<u64>> {
        let digest_of = if is_reading(key) { blob_key } else { Digest::of };
        let content = self.store.get_or_empty_if_cold(key).await?;
        if let Some(content) = content.filter(|content| digest_of(content) == sha256) {
            return Ok(Some(content.len() as u64));
        }
        let is_cold = self.store.is_cold(key).await;
        let mut progress = self.progress();
        progress.has_cold_objects |= is_cold;
        progress.lost.insert(key.to_owned());
        Ok(None)
    }

    /// Like [`Self::verify`], but reads only the first byte unless that fails. Returns the number of bytes read.
    pub(super) async fn probe(&self, key: &str, sha256: Digest) -> anyhow::Result<Option<u64>> {
        match with_default_timeout(self.store.objects.get_range(&Key::from(key), 0..1)).await {
            Ok(_) => Ok(Some(1)),
            Err(_) => self.verify(key, sha256).await,
        }
    }

    /// Like `is_intact`, for an object from an earlier backup whose key ends with its SHA-256.
    pub(super) async fn is_still_intact(&self, key: &str) -> anyhow::Result<bool> {
        self.mark_lost_if_absent(key);
        match key.rsplit('/').next().and_then(|digest| digest.parse().ok()) {
            Some(sha256) => self.is_intact(key, sha256).await,
            None => Ok(false),
        }
    }

    /// Uploads an object and reads it back.
    pub(super) async fn put(&self, key: &str, content: Bytes) -> anyhow::Result<()> {
        let etag = self.store.put(key, content.clone()).await?;
        ensure!(
            self.store.get(key).await?.as_ref() == Some(&content),
            "{key} in {} differs from what was just written; check the store",
            self.store.url
        );
        let mut progress = self.progress();
        progress.uploaded_bytes += content.len() as u64;
        progress
            .verified
            .extend(fingerprint(key, stored_size(key, content.len()), etag.as_deref()));
        Ok(())
    }

    /// Uploads an object unless the store has it intact.
    pub(super) async fn ensure_uploaded(&self, key: &str, content: Bytes) -> anyhow::Result<()> {
        if self.is_intact(key, Digest::of(&content)).await? {
            Ok(())
        } else {
            self.put(key, content).await
        }
    }
}

/// Saves the verified fingerprints even after a failure, so that the next backup can resume.
impl Drop for Inventory<'_> {
    fn drop(&mut self) {
        let verified: Vec<u8> = self.progress().verified.iter().flat_map(|hash| hash.0).collect();
        let path = self.cache.join(VERIFIED_FILE);
        if StdDisk.publish(&path, &verified).is_err() {
            // Without the file, the next backup reads every object.
            let _ = std::fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn bucket_object_is_reverified_if_its_etag_changes_or_it_is_suspect() {
        let objects = std::sync::Arc::new(object_store::memory::InMemory::new());
        let store = Store {
            url: "memory:///".to_owned(),
            remote: true,
            objects,
            keys: Mutex::default(),
            protection: Mutex::default(),
        };
        let cache = tempfile::tempdir().unwrap();
        let reload = async || Inventory::load(&store, "c", cache.path()).await.unwrap();
        // A check against the wrong digest fails only if the object is actually downloaded.
        let (good, other) = (Digest::of(b"good"), Digest::of(b"other"));
        for key in ["c/tlog/0", "c/readings/1/0"] {
            reload().await.put(key, "good".into()).await.unwrap();
            assert!(reload().await.is_intact(key, other).await.unwrap());
            std::fs::write(cache.path().join(SUSPECT_FILE), other.0).unwrap();
            assert!(!reload().await.is_intact(key, other).await.unwrap());
            std::fs::remove_file(cache.path().join(SUSPECT_FILE)).unwrap();
            assert!(reload().await.is_intact(key, good).await.unwrap());
            store.put(key, "gooe".into()).await.unwrap();
            assert!(!reload().await.is_intact(key, good).await.unwrap());

            let past_deadline = reload().await;
            past_deadline.readings_deadline.set(Instant::now()).unwrap();
            assert_eq!(past_deadline.is_intact(key, good).await.unwrap(), is_reading(key));
            assert_eq!(past_deadline.progress().unverified.contains(key), is_reading(key));
        }
    }
}
