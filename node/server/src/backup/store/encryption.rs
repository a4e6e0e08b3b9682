//! Encrypts a store's objects.
//!
//! The objects of each key have their own *root*, `CLUSTER/key-ID`. The root of plain objects is `CLUSTER`. A new key
//! therefore overwrites nothing, and an object's name says which key it needs.

use std::path::Path;
use std::sync::{MutexGuard, PoisonError};

use anyhow::{Context as _, bail};
use bytes::Bytes;
use object_store::path::Path as Key;
use portcullis_domain::version::Rule;
use portcullis_identity::backup_key::{BackupKeys, Era};
use portcullis_identity::recovery_key::{OVERHEAD_BYTES, RecoveryKey};
use portcullis_ledger::Ledger;

use super::backup_record::KEY_PREFIX;
use super::{BackupRecord, Store};
use crate::archive::transfer::with_default_timeout;

/// Returns the ID of the key that an object needs.
fn key_id_in(name: &str) -> Option<&str> {
    name.split('/').nth(1)?.strip_prefix(KEY_PREFIX)
}

/// Returns the size in the store of an object with `length` bytes of content.
pub(super) fn stored_size(name: &str, length: usize) -> u64 {
    (length + key_id_in(name).map_or(0, |_| OVERHEAD_BYTES)) as u64
}

impl Store {
    /// Sets the keys with which backups are encrypted and read.
    #[must_use]
    pub fn with_key(self, keys: Option<BackupKeys>) -> Self {
        *self.keys() = keys;
        self
    }

    /// Uses the keys of the node in `data_dir`.
    ///
    /// # Errors
    /// Fails if the node has keys that cannot be read.
    pub fn with_key_of(self, data_dir: &Path) -> anyhow::Result<Self> {
        Ok(self.with_key(BackupKeys::load(data_dir)?))
    }

    pub(super) fn keys(&self) -> MutexGuard<'_, Option<BackupKeys>> {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the ID of the key for a backup of `ledger`, or `None` for a plain one. The first backup after a member's
    /// removal creates the key, so none can have a key that this member knows.
    pub(super) fn choose_key(&self, data_dir: &Path, ledger: &Ledger, now_ms: u64) -> anyhow::Result<Option<String>> {
        let (mut keys, era) = (self.keys(), Era::of(ledger));
        // Until the upgrade is finished, the previous release must be able to read the store.
        let Some(keys) = keys
            .as_mut()
            .filter(|_| ledger.is_rule_active(Rule::BackupsAreEncrypted))
        else {
            return Ok(None);
        };
        if let Some(id) = keys.current(era) {
            return Ok(Some(id.to_owned()));
        }
        let id = keys.create(era, now_ms);
        let id =
            id.context("the recovery key's public half is invalid; run `portcullis cluster backup-key --replace`")?;
        keys.add_to(data_dir).context("storing a new backup key")?;
        Ok(Some(id))
    }

    /// Returns whether deleting older backups could leave only ones that nobody can open.
    pub(super) fn has_unconfirmed_key(&self) -> bool {
        self.keys().as_ref().is_some_and(|keys| !keys.is_confirmed)
    }

    pub(super) fn key_named(&self, id: &str) -> anyhow::Result<RecoveryKey> {
        let found = self.keys().as_ref().map(|keys| keys.get(id));
        match found {
            Some(Some(key)) => Ok(key),
            Some(None) => bail!(
                "the backup in {} is encrypted for another recovery key; give the one from its time with --recovery-key FILE",
                self.url
            ),
            None => bail!(
                "the backup in {} is encrypted; give the recovery key with --recovery-key FILE",
                self.url
            ),
        }
    }

    /// Fails if the backup needs another key.
    pub(super) fn check_key(&self, backup: &BackupRecord) -> anyhow::Result<()> {
        backup.key_id.iter().try_for_each(|id| self.key_named(id).map(drop))
    }

    /// Like [`list`](Self::list), but omits the backups that need another key.
    ///
    /// # Errors
    /// Fails if the store cannot be read, or its newest backup needs another key and no other encrypted one is readable.
    pub async fn list_readable(&self) -> anyhow::Result<Vec<BackupRecord>> {
        let mut backups = self.list().await?;
        let mut ids = backups.iter().filter_map(|backup| backup.key_id.as_deref());
        if ids.all(|id| self.key_named(id).is_err()) {
            backups.last().map_or(Ok(()), |newest| self.check_key(newest))?;
        }
        backups.retain(|backup| self.check_key(backup).is_ok());
        Ok(backups)
    }

    pub(super) fn encrypt(&self, name: &str, content: Bytes) -> anyhow::Result<Bytes> {
        let Some(id) = key_id_in(name) else {
            return Ok(content);
        };
        let encrypted = self.key_named(id)?.encrypt(&content, name.as_bytes());
        Ok(encrypted.with_context(|| format!("encrypting {name}"))?.into())
    }

    /// Returns empty content for an object that has been changed, so that callers treat it as damaged.
    pub(super) fn decrypt(&self, name: &str, stored: Bytes) -> anyhow::Result<Bytes> {
        let Some(id) = key_id_in(name) else {
            return Ok(stored);
        };
        Ok(self
            .key_named(id)?
            .decrypt(&stored, name.as_bytes())
            .unwrap_or_default()
            .into())
    }

    /// Returns the key IDs of a cluster's roots. `None` is the plain root.
    pub(super) async fn roots(&self, cluster: &str) -> anyhow::Result<Vec<Option<String>>> {
        let listing = with_default_timeout(self.objects.list_with_delimiter(Some(&Key::from(cluster)))).await;
        let folders = listing.with_context(|| format!("listing {cluster} in {}", self.url))?;
        let ids = folders
            .common_prefixes
            .iter()
            .filter_map(|folder| key_id_in(folder.as_ref()));
        let has_plain = (folders.common_prefixes.iter())
            .any(|folder| key_id_in(folder.as_ref()).is_none() && folder.filename() != Some("backups"));
        Ok(ids
            .map(|id| Some(id.to_owned()))
            .chain(has_plain.then_some(None))
            .collect())
    }
}
