//! The personal records in a store's backups, as a source for those that a restore or a cluster lacks.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context as _;
use portcullis_personal::{DIRECTORY, Parts};
use tempfile::TempDir;

use super::stored::matches_key;
use super::{Store, Stored, segments};
use crate::backup::personal::{Incomplete, PART_BYTES, scratch_in};
use crate::backup::salvage::Builder;
use crate::backup::{Backup, PersonalRecords};

/// The last segments change with every backup, and so are pruned soonest. This much of them is downloaded first.
const TAIL_BYTES: usize = 4 << 20;

impl Store {
    /// Writes a backup's personal data store into a new directory in `scratch`. Also returns which objects are damaged or missing.
    pub(super) async fn download_personal(
        &self,
        stored: &Stored,
        scratch: &Path,
    ) -> anyhow::Result<(TempDir, Vec<String>)> {
        let (copy, mut damaged) = (scratch_in(scratch)?, Vec::new());
        let directory = copy.path().join(DIRECTORY);
        for (name, digest) in &stored.personal {
            let key = stored.personal_key(digest);
            let mut part = Vec::from(self.get(&key).await?.unwrap_or_default());
            if !matches_key(&key, &part) {
                part.resize(PART_BYTES, 0);
                damaged.push(key);
            }
            Parts::restore(&directory, name, &part).with_context(|| format!("writing to {}", directory.display()))?;
        }
        if !stored.segments.is_empty() {
            let mut builder = Builder::create(&directory)?.upgraded()?;
            let (mut tail, mut bytes) = (BTreeMap::new(), 0);
            for digest in stored.segments.iter().rev() {
                let segment = self.get(&stored.personal_key(digest)).await?.unwrap_or_default();
                bytes += segment.len();
                tail.insert(digest, segment);
                if bytes >= TAIL_BYTES {
                    break;
                }
            }
            for digest in &stored.segments {
                let key = stored.personal_key(digest);
                let segment = match tail.remove(digest) {
                    Some(segment) => segment,
                    None => self.get(&key).await?.unwrap_or_default(),
                };
                let intact = matches_key(&key, &segment);
                for (id, record) in segments::unpack(&segment).filter(|(_, record)| intact || record.is_some()) {
                    builder.add(id, record)?;
                }
                damaged.extend((!intact).then_some(key));
            }
            builder.finish()?;
        }
        let damage = damaged
            .iter()
            .map(|key| format!("{key} is missing or damaged in {}", self.url));
        Ok((copy, damage.collect()))
    }

    /// Downloads the readable personal records of a backup into `scratch`.
    ///
    /// # Errors
    /// When they cannot be downloaded.
    pub async fn personal_records(&self, stored: &Stored, scratch: &Path) -> anyhow::Result<PersonalRecords> {
        PersonalRecords::of_copy(self.download_personal(stored, scratch).await?.0)
    }

    /// The backups in which to look for personal records, newest first. Each is reduced to what the newer ones lack, and is only
    /// for [`personal_records`](Self::personal_records).
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn personal_sources(&self) -> anyhow::Result<Vec<Stored>> {
        let mut backups = self.list().await?;
        backups.reverse();
        let mut seen = BTreeSet::new();
        backups.retain_mut(|stored| {
            let new: BTreeSet<String> = stored.personal_keys().filter(|key| seen.insert(key.clone())).collect();
            let segments = std::mem::take(&mut stored.segments).into_iter();
            stored.segments = segments
                .filter(|digest| new.contains(&stored.personal_key(digest)))
                .collect();
            !new.is_empty()
        });
        Ok(backups)
    }

    /// Adds to a restored data directory the personal records that its backup lacked and others of the store have. Returns a
    /// sentence about each backup that supplied some or could not be read.
    ///
    /// # Errors
    /// When the store cannot be listed, or the data directory cannot be read.
    pub async fn complete(
        &self,
        restored: &mut Backup,
        data_dir: &Path,
        scratch: &Path,
    ) -> anyhow::Result<Vec<String>> {
        let Some(gap) = restored.personal.as_mut().filter(|gap| gap.missing > 0) else {
            return Ok(Vec::new());
        };
        let (mut incomplete, mut notes) = (Incomplete::open(data_dir)?, Vec::new());
        for stored in self.personal_sources().await? {
            let records = self.personal_records(&stored, scratch).await;
            let filled = records.and_then(|mut records| incomplete.fill_from(&mut records));
            let before = std::mem::replace(&mut gap.missing, incomplete.missing.len() as u64);
            match (filled, before.saturating_sub(gap.missing)) {
                (Err(error), _) => notes.push(format!("backup {} could not be used: {error:#}", stored.id)),
                (Ok(()), 0) => {}
                (Ok(()), taken) => notes.push(format!("{taken} are from backup {}", stored.id)),
            }
            if gap.missing == 0 {
                break;
            }
        }
        Ok(notes)
    }
}
