//! A test restore: the proof that a backup in a store yields a data directory that opens.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Context as _;
use portcullis_domain::id::{ClusterId, Digest, NodeId};

use super::inventory::SUSPECT;
use super::{Store, Stored};
use crate::backup::personal::scratch_in;
use crate::backup::{Backup, bring_to_the_end, make_private, open, owner, restore, settings};

impl Store {
    /// The newest backup of a data directory's node, or else of its cluster.
    ///
    /// # Errors
    /// When there is none, or the record of the newest is damaged.
    pub async fn newest_of(&self, data_dir: &Path) -> anyhow::Result<Stored> {
        let (cluster, node) = owner(data_dir)?;
        let catalog = self.catalog(&cluster.to_string()).await?;
        catalog.check_newest(&self.url)?;
        let newest = catalog.backups.into_iter().max_by_key(|stored| stored.node == node.0);
        newest.with_context(|| {
            format!(
                "--from: {} holds no backup of cluster {cluster}; run `portcullis cluster backup`",
                self.url
            )
        })
    }

    /// Restores a backup within `scratch`, opens the result without a network, and deletes it. Readings are verified but not written.
    ///
    /// # Errors
    /// When the log or the state cannot be restored. Other damage is in the result.
    pub async fn test_restore(&self, stored: &Stored, with_readings: bool, scratch: &Path) -> anyhow::Result<Backup> {
        let work = scratch_in(scratch)?;
        let (backup, data_dir) = (work.path().join("backup"), work.path().join("data"));
        let damage = self.download(stored, &backup, false).await?;
        let (cluster, node) = (ClusterId(rand::random()), NodeId(stored.node));
        let mut restored = restore(&backup, &data_dir, cluster, node, "127.0.0.1:0")?;
        restored.damage.extend(damage);
        Box::pin(bring_to_the_end(settings(&data_dir, cluster, node))).await?;
        if with_readings {
            restored.readings = self.each_reading(stored, &open(&backup)?, |_| Ok(())).await?;
            // The backup itself has reported those that no node had.
            let reported: BTreeSet<&String> = stored.missing.iter().map(|(_, digest)| digest).collect();
            let lost = restored
                .readings
                .missing
                .iter()
                .filter(|digest| !reported.contains(&digest.to_string()))
                .count();
            if lost > 0 {
                restored
                    .damage
                    .push(format!("{lost} raw readings are missing or damaged in {}", self.url));
            }
        }
        Ok(restored)
    }

    /// Makes the next backup of a data directory read these readings, and all other kinds of objects that it relies on.
    ///
    /// # Errors
    /// When the data directory cannot be written.
    pub fn suspect(&self, data_dir: &Path, readings: &[Digest]) -> anyhow::Result<()> {
        let cache = self.cache(data_dir);
        make_private(&cache)?;
        let digests: Vec<u8> = readings.iter().flat_map(|digest| digest.0).collect();
        std::fs::write(cache.join(SUSPECT), digests).with_context(|| format!("writing to {}", cache.display()))
    }
}
