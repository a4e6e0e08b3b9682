//! Incremental backups in an object store or a folder. Each uploads the state, and of log and readings only what is new.
//!
//! | under the cluster's id | what |
//! |---|---|
//! | `backups/ID.json` | one backup. Written last |
//! | `state/ID` | its snapshot |
//! | `tlog/NUMBER.bundle` | the decision log, the same for all backups and nodes |
//! | `readings/INSPECTION/DIGEST` | raw readings, until the port's rules have deleted them in every backup that is kept |
//! | `personal/NODE/DIGEST` | parts of a node's personal data store, until no backup that is kept has them |
//!
//! Several nodes can share a store: they write the same bytes under the same names, and nothing that a later backup needs is pruned.

mod later;
mod records;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use object_store::path::Path as Key;
use object_store::{ObjectStore, ObjectStoreExt as _};
use portcullis_config::ArchiveSection;
use portcullis_consensus::{Disk as _, HistoryReader, StdDisk, StoredReadings};
use portcullis_domain::id::{ClusterId, Digest, InspectionNo, NodeId};
use portcullis_domain::replica_placement::Mention;
use portcullis_personal::Parts;
use serde::{Deserialize, Serialize};

use super::{
    BATCH_BYTES, BUNDLES_WITHIN, LOOK, PersonalGap, RunningNodes, make_private, open, owner, personal, write_down,
    write_manifest,
};

/// Version of a backup's record.
const FORMAT: u32 = 1;
/// The newest backups that are kept, whatever their day.
const NEWEST_KEPT: usize = 12;
const DAY_MS: u64 = 24 * 3600 * 1000;
/// Objects that move at the same time.
const AT_ONCE: usize = 8;

/// One backup in a store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    format: u32,
    /// Names it: entries of the decision log, time and node. Later backups of a cluster sort last.
    pub id: String,
    /// The cluster that was backed up.
    pub cluster: String,
    /// The node whose folder it was.
    pub node: u64,
    /// When it was made, milliseconds since 1970.
    pub made_ms: u64,
    /// Entries of the decision log.
    pub log_size: u64,
    /// Merkle root over them.
    pub log_root: String,
    /// The file that says whose folder it is.
    owner: String,
    /// Path of the snapshot in a data folder.
    snapshot: String,
    /// Paths of the full bundles are numbered from 0 up to this.
    bundles: u64,
    /// The readings of so many entries were looked for. Fewer than `log_size` if the backup left readings out.
    pub readings_through: u64,
    /// Those that nobody had, as inspection and digest. The next backup asks again.
    pub missing: Vec<(u64, String)>,
    /// The parts of the personal data store: name and SHA-256.
    #[serde(default)]
    personal: BTreeMap<String, String>,
    /// The personal records that it lacks; none if they were not counted, as in backups of 0.3.0.
    #[serde(default)]
    pub personal_gap: Option<PersonalGap>,
}

/// What one run has done.
#[derive(Debug)]
pub struct Made {
    /// The backup.
    pub stored: Stored,
    /// Bytes that were uploaded.
    pub uploaded: u64,
    /// Older backups that were deleted.
    pub pruned: usize,
}

/// A store of backups.
pub struct Store {
    url: String,
    objects: Arc<dyn ObjectStore>,
}

impl Store {
    /// Opens `file:///`, `s3://`, `az://` or `gs://`. Credentials and `AWS_ENDPOINT_URL` come from the environment.
    ///
    /// # Errors
    /// What is wrong with the address or the environment.
    pub fn open(url: &str) -> anyhow::Result<Self> {
        let section = ArchiveSection {
            url: url.to_owned(),
            endpoint: None,
            region: None,
        };
        let objects = crate::archive::open(&section).map_err(|why| anyhow::anyhow!("{url}: {why}"))?;
        Ok(Self {
            url: url.to_owned(),
            objects,
        })
    }

    async fn put(&self, key: String, content: Bytes) -> anyhow::Result<u64> {
        let bytes = content.len() as u64;
        let put = self.objects.put(&Key::from(key.as_str()), content.into()).await;
        put.map(|_| bytes)
            .with_context(|| format!("writing {key} to {}", self.url))
    }

    async fn get(&self, key: &str) -> anyhow::Result<Option<Bytes>> {
        match async { self.objects.get(&Key::from(key)).await?.bytes().await }.await {
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            got => got
                .map(Some)
                .with_context(|| format!("reading {key} from {}", self.url)),
        }
    }

    async fn delete(&self, key: &Key) -> anyhow::Result<()> {
        match self.objects.delete(key).await {
            Err(object_store::Error::NotFound { .. }) => Ok(()),
            deleted => deleted.with_context(|| format!("deleting {key} from {}", self.url)),
        }
    }

    async fn keys(&self, prefix: &str) -> anyhow::Result<Vec<Key>> {
        let listed = self
            .objects
            .list(Some(&Key::from(prefix)))
            .map_ok(|object| object.location);
        listed
            .try_collect()
            .await
            .with_context(|| format!("listing {prefix} in {}", self.url))
    }

    /// The backups of one cluster, the most complete last.
    async fn backups_of(&self, cluster: &str) -> anyhow::Result<Vec<Stored>> {
        let mut keys = self.keys(&format!("{cluster}/backups")).await?;
        keys.sort();
        let mut backups = Vec::new();
        for key in keys {
            // Another node may have just pruned it.
            let Some(record) = self.get(key.as_ref()).await? else {
                continue;
            };
            let stored = serde_json::from_slice::<Stored>(&record).ok();
            let stored =
                stored.filter(|stored| stored.format == FORMAT && stored.is_sound() && stored.key() == key.as_ref());
            backups
                .push(stored.with_context(|| {
                    format!("{key} in {} is damaged or of a newer version; move it away", self.url)
                })?);
        }
        Ok(backups)
    }

    /// All backups. The last is the most complete one of the cluster that was backed up last.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn list(&self) -> anyhow::Result<Vec<Stored>> {
        let top = self
            .objects
            .list_with_delimiter(None)
            .await
            .with_context(|| format!("listing {}", self.url))?;
        let mut clusters = Vec::new();
        for name in top
            .common_prefixes
            .iter()
            .filter_map(Key::filename)
            .filter(|name| name.parse::<ClusterId>().is_ok())
        {
            clusters.push(self.backups_of(name).await?);
        }
        clusters.sort_by_key(|backups| backups.iter().map(|stored| stored.made_ms).max());
        Ok(clusters.concat())
    }

    /// The backup with this id, or else the last of [`list`](Self::list). Among several with its log, a complete one is preferred.
    ///
    /// # Errors
    /// When there is none.
    pub async fn find(&self, id: Option<&str>) -> anyhow::Result<Stored> {
        let backups = self.list().await?;
        let same_log = |one: &&Stored| {
            let last = backups.last();
            last.is_some_and(|last| (&last.cluster, last.log_size) == (&one.cluster, one.log_size))
        };
        let found = match id {
            Some(id) => backups.iter().rfind(|stored| stored.id == id),
            None => backups
                .iter()
                .filter(same_log)
                .max_by_key(|stored| stored.is_complete()),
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

    /// Backs a data folder up, and deletes older backups except the twelve newest, the last of each of `keep_days` days, and the last
    /// one with all personal records.
    ///
    /// # Errors
    /// When the node runs and does not answer, something in its folder is damaged, or the store does not take it.
    pub async fn make(
        &self,
        data_dir: &Path,
        with_readings: bool,
        keep_days: u32,
        now_ms: u64,
        nodes: &dyn RunningNodes,
    ) -> anyhow::Result<Made> {
        let (cluster, node) = owner(data_dir)?;
        let mut backups = self.backups_of(&cluster.to_string()).await?;
        let runs = write_down(data_dir, cluster, node, nodes).await?;
        let (reader, snapshot, state) = read_state(data_dir, runs).await?;
        let (log_size, root) = reader.head();
        let before = backups.iter().rfind(|stored| stored.log_size <= log_size);
        let mut stored = Stored {
            format: FORMAT,
            id: format!("{log_size:012}-{now_ms}-{}", node.0),
            cluster: cluster.to_string(),
            node: node.0,
            made_ms: now_ms,
            log_size,
            log_root: root.to_string(),
            owner: std::fs::read_to_string(data_dir.join("meta/node")).context("reading meta/node")?,
            snapshot,
            bundles: reader.bundles(),
            readings_through: before.map_or(0, |before| before.readings_through),
            missing: before.map(|before| before.missing.clone()).unwrap_or_default(),
            personal: BTreeMap::new(),
            personal_gap: personal::gap_of_node(data_dir, &reader, runs.then_some((node, nodes))).await,
        };
        let mut uploaded = self.add_personal(&mut stored, data_dir, &backups).await?;
        for number in before.map_or(0, |before| before.bundles)..stored.bundles {
            let path = reader.verified_bundle(number)?;
            let content = std::fs::read(data_dir.join(&path)).with_context(|| format!("reading {path}"))?;
            uploaded += self.put(stored.bundle_key(number), content.into()).await?;
        }
        if with_readings {
            // The folder of a node that runs is read through the node.
            let here = (!runs)
                .then(|| StoredReadings::open(Arc::new(StdDisk), data_dir))
                .transpose()?;
            uploaded += self.add_readings(&mut stored, &reader, here.as_ref(), nodes).await?;
        }
        uploaded += self.put(stored.state_key(), state).await?;
        uploaded += self.put(stored.key(), serde_json::to_vec(&stored)?.into()).await?;
        backups.retain(|known| known.id != stored.id);
        backups.push(stored.clone());
        backups.sort_by(|one, other| one.id.cmp(&other.id));
        let pruned = self.prune(&backups, &reader, keep_days, now_ms).await;
        let pruned = pruned.with_context(|| {
            format!(
                "backup {} was written, but older backups could not be deleted",
                stored.id
            )
        })?;
        Ok(Made {
            stored,
            uploaded,
            pruned,
        })
    }

    /// Uploads the parts that this node's previous backup lacks.
    async fn add_personal(&self, stored: &mut Stored, data_dir: &Path, backups: &[Stored]) -> anyhow::Result<u64> {
        // An older one could be pruned by another node meanwhile.
        let mut newest = backups.iter().rev().take(NEWEST_KEPT / 2);
        let previous = newest.find(|previous| previous.node == stored.node);
        let known: BTreeSet<String> = previous.into_iter().flat_map(Stored::personal_keys).collect();
        let mut uploaded = 0;
        for part in personal::parts(data_dir)? {
            let (name, part) = part?;
            let digest = Digest::of(&part).to_string();
            let key = stored.personal_key(&digest);
            if !known.contains(&key) {
                uploaded += self.put(key, part.into()).await?;
            }
            stored.personal.insert(name, digest);
        }
        Ok(uploaded)
    }

    async fn add_readings(
        &self,
        stored: &mut Stored,
        reader: &HistoryReader,
        here: Option<&StoredReadings>,
        nodes: &dyn RunningNodes,
    ) -> anyhow::Result<u64> {
        let earlier = std::mem::take(&mut stored.missing).into_iter();
        let earlier = earlier.filter_map(|(no, digest)| Some((InspectionNo(no), digest.parse().ok()?)));
        let wanted = named(reader, stored.readings_through, earlier.collect())?;
        let record = &*stored;
        let upload = |(no, digest): (InspectionNo, Digest)| async move {
            let content = match here.map(|here| here.get(digest)).transpose()?.flatten() {
                Some(content) => Some(content),
                None if here.is_some() => nodes.readings(digest).await.unwrap_or_default(),
                None => nodes.readings(digest).await.context("fetching raw readings")?,
            };
            anyhow::Ok(match content {
                Some(content) => (self.put(record.reading_key(no, digest), content).await?, None),
                None => (0, Some((no.0, digest.to_string()))),
            })
        };
        let done: Vec<_> = stream::iter(wanted).map(upload).buffered(AT_ONCE).try_collect().await?;
        let uploaded = done.iter().map(|(bytes, _)| bytes).sum();
        stored.missing = done.into_iter().filter_map(|(_, missing)| missing).collect();
        stored.readings_through = stored.log_size;
        Ok(uploaded)
    }

    async fn prune(
        &self,
        backups: &[Stored],
        reader: &HistoryReader,
        keep_days: u32,
        now_ms: u64,
    ) -> anyhow::Result<usize> {
        let made: Vec<u64> = backups.iter().map(|stored| stored.made_ms).collect();
        let mut kept = kept(&made, keep_days, now_ms);
        let uncounted = || backups.iter().rposition(|stored| stored.personal_gap.is_none());
        kept.extend(backups.iter().rposition(Stored::is_complete).or_else(uncounted));
        let (Some(oldest), Some(first_kept)) = (backups.first(), kept.first().and_then(|at| backups.get(*at))) else {
            return Ok(0);
        };
        if first_kept.log_size > reader.head().0 {
            // This node is behind the others that write here, and leaves it to them.
            return Ok(0);
        }
        let deleted: Vec<_> = reader
            .mentions_in(oldest.log_size..first_kept.log_size)
            .collect::<Result<_, _>>()?;
        for mention in deleted {
            let Mention::Deleted { inspections, .. } = mention else {
                continue;
            };
            for no in inspections {
                for key in self.keys(&format!("{}/readings/{}", oldest.cluster, no.0)).await? {
                    self.delete(&key).await?;
                }
            }
        }
        let needed: BTreeSet<String> = kept.iter().flat_map(|at| backups[*at].personal_keys()).collect();
        for (_, stored) in backups.iter().enumerate().filter(|(at, _)| !kept.contains(at)) {
            // Before the record that names them: names must not stay behind if this is interrupted.
            for key in stored.personal_keys().filter(|key| !needed.contains(key)) {
                self.delete(&key.into()).await?;
            }
            self.delete(&stored.key().into()).await?;
            self.delete(&stored.state_key().into()).await?;
        }
        Ok(backups.len() - kept.len())
    }

    /// Readings of a backup's cluster, if the store has them whole.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn reading(
        &self,
        stored: &Stored,
        inspection: InspectionNo,
        digest: Digest,
    ) -> anyhow::Result<Option<Bytes>> {
        let content = self.get(&stored.reading_key(inspection, digest)).await?;
        Ok(content.filter(|content| Digest::of(content) == digest))
    }

    /// Downloads a backup into a new folder, in the form that [`make`](super::make) writes.
    ///
    /// # Errors
    /// When a part of the log or the state is missing or damaged. Readings that are missing are counted later.
    pub async fn fetch(&self, stored: &Stored, to: &Path) -> anyhow::Result<()> {
        for folder in ["", "meta", "snap", "tlog"] {
            make_private(&to.join(folder))?;
        }
        let write = |path: &str, content: &[u8]| {
            StdDisk
                .publish(&to.join(path), content)
                .with_context(|| format!("writing {}", to.join(path).display()))
        };
        write("meta/node", stored.owner.as_bytes())?;
        let bundles = (0..stored.bundles).map(|number| (stored.bundle_key(number), bundle_path(number)));
        let files = bundles.chain([(stored.state_key(), stored.snapshot.clone())]);
        let mut files = stream::iter(files)
            .map(|(key, path)| async move { (self.get(&key).await, key, path) })
            .buffered(AT_ONCE);
        while let Some((content, key, path)) = files.next().await {
            let Some(content) = content? else {
                bail!("{key} is missing in {}; use another backup", self.url)
            };
            write(&path, &content)?;
        }
        let add = |name: &str, part: &[u8]| personal::add_part(to, name, part);
        self.each_personal_part(stored, add).await?;
        let reader = open(to)?;
        let (size, root) = reader.head();
        ensure!(
            (size, root.to_string()) == (stored.log_size, stored.log_root.clone()),
            "the state in backup {} belongs to a different backup; use another backup",
            stored.id
        );
        let download = |(no, digest)| async move {
            anyhow::Ok(self.reading(stored, no, digest).await?.map(|content| (digest, content)))
        };
        let mut readings = stream::iter(named(&reader, 0, BTreeSet::new())?)
            .map(download)
            .buffered(AT_ONCE);
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while let Some(found) = readings.try_next().await? {
            bytes += found.as_ref().map_or(0, |(_, content)| content.len());
            batch.extend(found);
            if bytes > BATCH_BYTES {
                bytes = 0;
                reader.add_readings(std::mem::take(&mut batch))?;
            }
        }
        if !batch.is_empty() {
            reader.add_readings(batch)?;
        }
        write_manifest(to, &reader, stored.cluster.parse()?, NodeId(stored.node)).map(drop)
    }
}

impl Stored {
    /// Whether it is known to have its personal records.
    fn is_complete(&self) -> bool {
        self.personal_gap.is_some_and(PersonalGap::is_complete)
    }

    /// Whether its files stay within the folder that it is downloaded into.
    fn is_sound(&self) -> bool {
        let index = self
            .snapshot
            .strip_prefix("snap/")
            .and_then(|name| name.strip_suffix(".snap"));
        index.is_some_and(|index| index.parse::<u64>().is_ok()) && self.personal.keys().all(|name| Parts::is_name(name))
    }

    fn personal_key(&self, digest: &str) -> String {
        format!("{}/personal/{}/{digest}", self.cluster, self.node)
    }

    fn personal_keys(&self) -> impl Iterator<Item = String> {
        self.personal.values().map(|digest| self.personal_key(digest))
    }

    fn key(&self) -> String {
        format!("{}/backups/{}.json", self.cluster, self.id)
    }

    fn state_key(&self) -> String {
        format!("{}/state/{}", self.cluster, self.id)
    }

    fn bundle_key(&self, number: u64) -> String {
        format!("{}/{}", self.cluster, bundle_path(number))
    }

    fn reading_key(&self, inspection: InspectionNo, digest: Digest) -> String {
        format!("{}/readings/{}/{digest}", self.cluster, inspection.0)
    }
}

fn bundle_path(number: u64) -> String {
    format!("tlog/{number:020}.bundle")
}

/// The newest snapshot of a data folder: opened, by its path, and as bytes. A node that runs may replace it meanwhile, or still be
/// writing its last bundle.
async fn read_state(data_dir: &Path, runs: bool) -> anyhow::Result<(HistoryReader, String, Bytes)> {
    let read = || {
        let name = super::newest_snapshot(data_dir)?;
        let state = std::fs::read(data_dir.join("snap").join(&name)).with_context(|| format!("reading snap/{name}"))?;
        let reader = open(data_dir)?;
        ensure!(
            super::newest_snapshot(data_dir)? == name && reader.is_of_newest_snapshot(),
            "snap/{name} is damaged, or was replaced while it was read"
        );
        if let Some(last) = reader.bundles().checked_sub(1) {
            reader.verified_bundle(last)?;
        }
        Ok((reader, format!("snap/{name}"), state.into()))
    };
    let until = Instant::now() + BUNDLES_WITHIN;
    loop {
        match read() {
            Err(_) if runs && Instant::now() < until => tokio::time::sleep(LOOK).await,
            read => return read,
        }
    }
}

/// These readings and those that the log names from an entry on, less those that it has deleted since.
fn named(
    reader: &HistoryReader,
    from: u64,
    mut named: BTreeSet<(InspectionNo, Digest)>,
) -> anyhow::Result<BTreeSet<(InspectionNo, Digest)>> {
    let mut deleted = BTreeSet::new();
    for mention in reader.mentions_in(from..u64::MAX) {
        match mention? {
            Mention::Recorded(no, digests) => named.extend(digests.into_iter().map(|digest| (no, digest))),
            Mention::Deleted { inspections, .. } => deleted.extend(inspections),
            Mention::Closed(..) => {}
        }
    }
    named.retain(|(no, _)| !deleted.contains(no));
    Ok(named)
}

/// Which of the backups that were made at these times are kept, by position.
fn kept(made_ms: &[u64], keep_days: u32, now_ms: u64) -> BTreeSet<usize> {
    let mut kept: BTreeSet<usize> = (made_ms.len().saturating_sub(NEWEST_KEPT)..made_ms.len()).collect();
    let mut days = BTreeSet::new();
    for (at, made) in made_ms.iter().enumerate().rev() {
        let day = made / DAY_MS;
        if day + u64::from(keep_days) > now_ms / DAY_MS && days.insert(day) {
            kept.insert(at);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_backups_and_the_last_of_each_recent_day_are_kept() {
        let hourly: Vec<u64> = (0..10 * 24).map(|hour| hour * DAY_MS / 24).collect();
        let expected: BTreeSet<usize> = [8 * 24 - 1, 9 * 24 - 1].into_iter().chain(228..240).collect();
        assert_eq!(kept(&hourly, 3, hourly[239]), expected);
        assert_eq!(
            kept(&hourly, 3, 1_000 * DAY_MS).len(),
            NEWEST_KEPT,
            "a wrong clock leaves the newest"
        );
        assert!(kept(&[], 3, 0).is_empty());
    }
}
