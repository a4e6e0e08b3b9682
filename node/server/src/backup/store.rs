//! Incremental backups in an object store or a directory. `docs/adr/backups.md` explains the design.
//!
//! | under the cluster's id | content |
//! |---|---|
//! | `backups/ID.json` | the record of one backup. Written last |
//! | `state/NODE/DIGEST` | parts of the deltas that make up snapshots; in format 1, `state/ID` is a whole snapshot |
//! | `tlog/NUMBER.bundle` | the decision log, the same for all backups and nodes |
//! | `readings/INSPECTION/DIGEST` | raw readings, until every retained backup's log records their deletion |
//! | `personal/NODE/DIGEST` | segments of personal records; in format 1, parts of the store's files |
//! | `looks/NODE/DAY/MEMBER-NUMBER-LENGTH-DIGEST` | pieces of each member's access log |
//!
//! With a key, all but the records are encrypted, in the folder `key-ID`.
//!
//! Several nodes can share a store: they write the same content under the same names, and nothing that a later backup needs is pruned.

mod access_log;
mod backup_record;
mod baseline;
mod download;
mod encryption;
#[cfg(test)]
mod encryption_tests;
#[cfg(test)]
mod incremental_tests;
mod inventory;
mod leftovers;
mod personal_index;
#[cfg(test)]
mod protected_tests;
mod prune;
mod readings;
mod records;
mod restore_test;
mod retire;
mod scrub;
mod segments;
mod spool;
mod state;
mod upload;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, bail};
use bytes::Bytes;
use futures::TryStreamExt as _;
use object_store::path::Path as Key;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};
use portcullis_config::ArchiveSection;
use portcullis_domain::id::{ClusterId, Digest};
use portcullis_identity::backup_key::BackupKeys;

pub use self::backup_record::BackupRecord;
use self::backup_record::{FORMAT_FILES, RecordError};
pub use self::upload::UploadReport;
use super::{CACHE_DIR, create_private_dir, list_dir};
use crate::archive::transfer::{self, is_cold, with_default_timeout};

const DAY_MS: u64 = 24 * 3600 * 1000;
const CONCURRENT_TRANSFERS: usize = 8;

/// The backups in a store.
#[derive(Debug, Default)]
pub struct Catalog {
    /// The readable backups. The last element is the most complete backup of the most recently backed-up cluster.
    pub backups: Vec<BackupRecord>,
    /// The keys of the records that cannot be read.
    pub damaged: Vec<String>,
}

impl Catalog {
    /// Fails if a backup with a damaged record may be the newest backup, so that an older one is never restored
    /// silently.
    fn check_newest(&self, url: &str) -> anyhow::Result<()> {
        let superseded = |key: &str| {
            self.backups
                .iter()
                .any(|backup| key.starts_with(&backup.cluster) && key < backup.key().as_str())
        };
        if let Some(key) = self.damaged.iter().find(|key| !superseded(key)) {
            bail!(
                "{key}, the newest backup in {url}, is damaged or in an archive tier; make a new one, or restore an older one with --backup (`portcullis cluster list-backups`)"
            );
        }
        Ok(())
    }
}

/// A store's deletion protection, as detected during backups.
#[derive(Debug, Clone, Default)]
pub struct Protection {
    /// Whether the store retains deleted objects as noncurrent versions.
    pub versioned: bool,
    /// The error of the first delete that failed.
    pub delete_error: Option<String>,
    /// Whether objects that were due for pruning remain.
    unpruned: bool,
    /// Whether the cluster has erased personal data or deleted readings.
    has_erasures: bool,
}

impl Protection {
    /// Returns whether the store may retain erased data after the last backup that contains it has expired.
    pub fn blocks_erasure(&self) -> bool {
        self.has_erasures && (self.versioned || self.unpruned)
    }
}

/// A store of backups.
pub struct Store {
    url: String,
    remote: bool,
    objects: Arc<dyn ObjectStore>,
    keys: Mutex<Option<BackupKeys>>,
    protection: Mutex<Protection>,
}

impl Store {
    /// Opens `file:///`, `s3://`, `az://` or `gs://`. Credentials and `AWS_ENDPOINT_URL` come from the environment.
    ///
    /// # Errors
    /// Fails if the URL or the environment's settings are invalid.
    pub fn open(url: &str) -> anyhow::Result<Self> {
        let section = ArchiveSection {
            url: url.to_owned(),
            endpoint: None,
            region: None,
        };
        let objects = crate::archive::open(&section).map_err(|error| anyhow::anyhow!("{url}: {error}"))?;
        Ok(Self {
            url: url.to_owned(),
            remote: crate::archive::is_remote(&section, std::env::vars()),
            objects,
            keys: Mutex::default(),
            protection: Mutex::default(),
        })
    }

    /// Returns whether this is an object store on another machine.
    pub fn is_remote(&self) -> bool {
        self.remote
    }

    /// Returns the deletion protection that [`create_backup`](Self::create_backup) has detected so far.
    pub fn protection(&self) -> Protection {
        self.protection_mut().clone()
    }

    fn protection_mut(&self) -> MutexGuard<'_, Protection> {
        self.protection.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether `data_dir` has been backed up to this store before, according to its backup cache.
    pub fn was_used_by(&self, data_dir: &Path) -> bool {
        self.cache_dir(data_dir).join(state::PREVIOUS_SNAPSHOT).exists()
    }

    fn is_directory(&self) -> bool {
        url::Url::parse(&self.url).is_ok_and(|url| url.scheme() == "file")
    }

    /// Returns the node's cache directory for this store.
    fn cache_dir(&self, data_dir: &Path) -> PathBuf {
        let name = Digest::of(self.url.trim_end_matches('/').as_bytes()).to_string();
        data_dir.join(CACHE_DIR).join(&name[..16])
    }

    /// Uploads an object and returns its ETag.
    async fn put(&self, key: &str, content: Bytes) -> anyhow::Result<Option<String>> {
        let (path, content) = (Key::from(key), self.encrypt(key, content)?);
        let put = retry_once(|| transfer::upload(&*self.objects, &path, content.clone())).await;
        if let Err(error) = &put
            && !matches!(error, object_store::Error::Generic { .. })
            && self.is_cold(key).await
        {
            bail!(
                "{key} in {} is in an archive tier and may not be overwritten; move it back with the store's tools, or back up to a \
                 new path in the bucket: {error}",
                self.url
            );
        }
        let Some(put) = put.with_context(|| format!("writing {key} to {}", self.url))? else {
            return Ok(None);
        };
        // A version in the response shows that the bucket is versioned. The exception is Google Cloud Storage, which
        // always returns one.
        let has_version = put.version.is_some_and(|version| version != "null");
        self.protection_mut().versioned |= has_version && !self.url.starts_with("gs:");
        Ok(put.e_tag)
    }

    async fn get(&self, key: &str) -> anyhow::Result<Option<Bytes>> {
        let path = Key::from(key);
        match retry_once(|| transfer::download(&*self.objects, &path)).await {
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) if is_cold(&error) => Err(error).with_context(|| {
                format!(
                    "{key} in {} is in an archive tier; restore it with the store's tools, or make a new backup",
                    self.url
                )
            }),
            result => {
                let stored = result.with_context(|| format!("reading {key} from {}", self.url))?;
                self.decrypt(key, stored).map(Some)
            }
        }
    }

    /// Like [`get`](Self::get), but returns empty content for an object in an archive tier, so that callers treat it as
    /// damaged.
    async fn get_or_empty_if_cold(&self, key: &str) -> anyhow::Result<Option<Bytes>> {
        match self.get(key).await {
            Err(error) if error.downcast_ref::<object_store::Error>().is_some_and(is_cold) => Ok(Some(Bytes::new())),
            result => result,
        }
    }

    /// Returns whether an object is in an archive tier. Listings omit the tier, so this tries to read one byte.
    async fn is_cold(&self, key: &str) -> bool {
        let path = Key::from(key);
        let read = with_default_timeout(self.objects.get_range(&path, 0..1)).await;
        read.is_err_and(|error| is_cold(&error))
    }

    /// Downloads an object that a restore requires, and fails if it is missing.
    async fn get_required(&self, key: &str) -> anyhow::Result<Bytes> {
        self.get(key).await?.with_context(|| {
            format!(
                "{key} is missing in {}; make a new backup if a node survives, or else use an older one",
                self.url
            )
        })
    }

    /// Deletes an object and returns whether it is gone. A failure is only recorded, because protected stores reject
    /// deletes by design, with vendor-specific errors.
    async fn delete(&self, key: &str) -> bool {
        match with_default_timeout(self.objects.delete(&Key::from(key))).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => true,
            Err(error) => {
                self.protection_mut()
                    .delete_error
                    .get_or_insert_with(|| format!("{key}: {error}"));
                false
            }
        }
    }

    async fn objects_under(&self, prefix: &str) -> anyhow::Result<BTreeMap<String, ObjectMeta>> {
        let (mut listing, mut objects) = (self.objects.list(Some(&Key::from(prefix))), BTreeMap::new());
        let context = || format!("listing {prefix} in {}", self.url);
        while let Some(object) = with_default_timeout(listing.try_next()).await.with_context(context)? {
            objects.insert(object.location.to_string(), object);
        }
        Ok(objects)
    }

    /// Lists the backups of one cluster.
    async fn catalog(&self, cluster: &str) -> anyhow::Result<Catalog> {
        self.cached_catalog(cluster, None).await
    }

    /// Like [`catalog`](Self::catalog), but keeps copies of a bucket's records in `cache`, named by their ETags.
    async fn cached_catalog(&self, cluster: &str, cache: Option<&Path>) -> anyhow::Result<Catalog> {
        let cache = cache
            .filter(|_| !self.is_directory())
            .map(|cache| cache.join("records"));
        let mut stale = BTreeSet::new();
        if let Some(cache) = &cache {
            create_private_dir(cache)?;
            stale.extend(list_dir(cache)?.iter().map(|name| cache.join(name)));
        }
        let mut records = self.objects_under(&format!("{cluster}/backups")).await?;
        records.retain(|key, _| key.ends_with(".json"));
        let mut catalog = Catalog::default();
        for (key, object) in records {
            let copy = cache.as_ref().zip(inventory::fingerprint_of(&object));
            let copy = copy.map(|(cache, fingerprint)| cache.join(fingerprint.to_string()));
            // A record in format 1 may lack a checksum, so its copy cannot be trusted.
            if let Some(copy) = &copy
                && stale.remove(copy)
                && let Ok(backup) = BackupRecord::parse(&key, &std::fs::read(copy).unwrap_or_default())
                && backup.format != FORMAT_FILES
            {
                catalog.backups.push(backup);
                continue;
            }
            let record = self.get_or_empty_if_cold(&key).await?;
            if let Some((copy, record)) = copy.zip(record.as_ref()) {
                // Without a valid copy, the record is downloaded again.
                let _ = std::fs::write(copy, record);
            }
            match record.map(|record| BackupRecord::parse(&key, &record)) {
                Some(Ok(backup)) => catalog.backups.push(backup),
                Some(Err(RecordError::Damaged)) => catalog.damaged.push(key),
                Some(Err(RecordError::NewerFormat)) => {
                    bail!("{key} in {} was written by a newer release; use that release", self.url)
                }
                // Another node has just pruned it.
                None => {}
            }
        }
        for copy in stale {
            let _ = std::fs::remove_file(copy);
        }
        Ok(catalog)
    }

    /// Lists the backups of all clusters.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub async fn full_catalog(&self) -> anyhow::Result<Catalog> {
        let top_level = with_default_timeout(self.objects.list_with_delimiter(None)).await;
        let top_level = top_level.with_context(|| format!("listing {}", self.url))?;
        let (mut clusters, mut damaged) = (Vec::new(), Vec::new());
        for name in top_level
            .common_prefixes
            .iter()
            .filter_map(Key::filename)
            .filter(|name| name.parse::<ClusterId>().is_ok())
        {
            let catalog = self.catalog(name).await?;
            clusters.push(catalog.backups);
            damaged.extend(catalog.damaged);
        }
        clusters.sort_by_key(|backups| backups.iter().map(|backup| backup.made_ms).max());
        Ok(Catalog {
            backups: clusters.concat(),
            damaged,
        })
    }

    /// Lists all backups with a readable record. The last element is the most complete backup of the most recently
    /// backed-up cluster.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub async fn list(&self) -> anyhow::Result<Vec<BackupRecord>> {
        Ok(self.full_catalog().await?.backups)
    }

    /// Returns the backup with this ID, or by default the last one in [`list`](Self::list). If other backups of its
    /// cluster have a log of the same length, the default prefers one whose personal records are complete.
    ///
    /// # Errors
    /// Fails if the store cannot be read or has no such backup.
    pub async fn find(&self, id: Option<&str>) -> anyhow::Result<BackupRecord> {
        let catalog = self.full_catalog().await?;
        if id.is_none() {
            catalog.check_newest(&self.url)?;
        }
        let backups = catalog.backups;
        let same_log = |candidate: &&BackupRecord| {
            let last = backups.last();
            last.is_some_and(|last| (&last.cluster, last.log_size) == (&candidate.cluster, candidate.log_size))
        };
        let found = match id {
            Some(id) => backups.iter().rfind(|backup| backup.id == id),
            None => backups
                .iter()
                .filter(same_log)
                .max_by_key(|backup| backup.is_complete()),
        };
        let found = found.cloned();
        found.with_context(|| match id {
            Some(id) => format!(
                "--backup: {} has no backup {id}; see `portcullis cluster list-backups`",
                self.url
            ),
            None => format!("--from: {} holds no backup", self.url),
        })
    }
}

/// Retries a transfer once. The client's own retries end after three minutes, which one attempt can exceed on a slow link.
async fn retry_once<T, F: Future<Output = object_store::Result<T>>>(
    attempt: impl Fn() -> F,
) -> object_store::Result<T> {
    match attempt().await {
        Err(object_store::Error::Generic { .. }) => attempt().await,
        result => result,
    }
}
