//! The part of a decision log that a store holds beyond a restored backup.

use std::path::Path;

use anyhow::Context as _;
use portcullis_consensus::HistoryReader;
use portcullis_domain::id::ClusterId;

use super::{Store, bundle_path};
use crate::backup::{make_private, open};

impl Store {
    /// Downloads the state of the cluster's longest backup into `work`, with the bundles that `restored` lacks. Returns its id and
    /// a reader of the entries after `restored`; none if no backup is longer.
    ///
    /// # Errors
    /// When the store cannot be read, or that backup is damaged.
    pub async fn log_after(
        &self,
        cluster: ClusterId,
        restored: &HistoryReader,
        work: &Path,
    ) -> anyhow::Result<Option<(String, HistoryReader)>> {
        let backups = self.backups_of(&cluster.to_string()).await?.into_iter();
        let longer = backups.filter(|stored| stored.log_size > restored.head().0);
        let Some(stored) = longer.max_by_key(|stored| stored.log_size) else {
            return Ok(None);
        };
        for folder in ["meta", "snap", "tlog"] {
            make_private(&work.join(folder))?;
        }
        let write = |path: &str, content: &[u8]| {
            let path = work.join(path);
            std::fs::write(&path, content).with_context(|| format!("writing {}", path.display()))
        };
        write("meta/node", stored.owner.as_bytes())?;
        let bundles =
            (restored.bundles()..stored.bundles).map(|number| (stored.bundle_key(number), bundle_path(number)));
        for (key, path) in bundles.chain([(stored.state_key(), stored.snapshot.clone())]) {
            let content = self.get(&key).await?;
            let content = content.with_context(|| format!("{key} is missing in {}", self.url))?;
            write(&path, &content)?;
        }
        Ok(Some((stored.id.clone(), open(work)?)))
    }
}
