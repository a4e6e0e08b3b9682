//! The access log: who was shown a case or its readings. It is a separate log, with one file per day in the data directory of the
//! node that served the request, and a copy on each other member. Nothing is shown before the access is recorded.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs::{DirBuilder, File};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_consensus::Blocking;
use portcullis_domain::id::NodeId;
use portcullis_proto::v1 as pb;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// The subdirectory of the data directory with the copies, or mirrors, of the other nodes' logs.
pub(crate) const MIRRORS_DIR: &str = "backup-cache/looks";
/// The file beside a copy that has its [`CopyProgress`].
const PROGRESS_FILE: &str = "progress.json";
/// Repeated access by the same name to the same thing is recorded once within this window.
const DEDUP_WINDOW: Duration = Duration::from_secs(600);
const DAY_MS: u64 = 24 * 3600 * 1000;
/// The maximum number of entries that one query returns.
pub const QUERY_ENTRIES_MAX: usize = 10_000;

/// An access log entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessLogEntry {
    /// Wall-clock time, milliseconds since 1970.
    pub at_ms: u64,
    /// The caller's name.
    pub name: String,
    /// What was accessed, such as `case`, `list`, `readings` or `log`.
    pub what: String,
    /// The inspection; 0 for a list.
    pub inspection: u64,
    /// The container, or for readings the device that took them.
    pub detail: String,
}

impl From<pb::Look> for AccessLogEntry {
    fn from(look: pb::Look) -> Self {
        Self {
            at_ms: look.at_ms,
            name: look.name,
            what: look.what,
            inspection: look.inspection,
            detail: look.detail,
        }
    }
}

/// How far a copy of another node's log reaches. Zero means not at all.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct CopyProgress {
    /// When the copy was last complete.
    pub(crate) until_ms: u64,
    /// The time of its newest entry, by the other node's clock.
    pub(crate) newest_ms: u64,
}

/// A filter for access log queries.
#[derive(Debug, Clone, Default)]
pub struct AccessLogFilter {
    /// Only this name; empty for all.
    pub name: String,
    /// Only this inspection; 0 for all.
    pub inspection: u64,
    /// The earliest time, milliseconds since 1970.
    pub since_ms: u64,
    /// The latest time; 0 for no limit.
    pub until_ms: u64,
    /// The digests of that inspection's readings, in hex. Entries for readings that were downloaded by digest have no
    /// inspection number, so they are matched by these digests.
    pub digests: Vec<String>,
}

/// The access log of one node. Clones share state.
#[derive(Debug, Clone)]
pub struct AccessLogStore(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    data_dir: PathBuf,
    folder: PathBuf,
    blocking: Blocking,
    /// When each access was last recorded, keyed by the entry's `name`, `what`, `inspection` and `detail`.
    recent: Mutex<HashMap<(String, String, u64, String), Instant>>,
    write_lock: Mutex<()>,
}

impl AccessLogStore {
    /// The access log in this data directory.
    pub fn new(data_dir: &Path, blocking: Blocking) -> Self {
        Self(Arc::new(Inner {
            data_dir: data_dir.to_owned(),
            folder: data_dir.join("looks"),
            blocking,
            recent: Mutex::default(),
            write_lock: Mutex::default(),
        }))
    }

    /// Records accesses, with one write for each day that they cover.
    ///
    /// # Errors
    /// Fails if an entry cannot be written. The caller must then withhold the data.
    pub async fn record(&self, mut entries: Vec<AccessLogEntry>) -> Result<(), String> {
        let mut new_keys = HashSet::new();
        {
            let mut recent = self.0.recent.lock().unwrap_or_else(PoisonError::into_inner);
            entries.retain(|entry| {
                let (name, what) = (entry.name.clone(), entry.what.clone());
                let key = (name, what, entry.inspection, entry.detail.clone());
                recent.get(&key).is_none_or(|at| at.elapsed() >= DEDUP_WINDOW) && new_keys.insert(key)
            });
            if entries.is_empty() {
                return Ok(());
            }
            let now = Instant::now();
            recent.retain(|_, at| now.duration_since(*at) < DEDUP_WINDOW);
        }
        let inner = Arc::clone(&self.0);
        let written = self.0.blocking.run(move || inner.write(&entries)).await;
        written.map_err(|error| format!("{}: {error}", self.0.folder.display()))?;
        let mut recent = self.0.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.extend(new_keys.into_iter().map(|key| (key, Instant::now())));
        Ok(())
    }

    /// Reads every file, and describes the first damaged line.
    pub(crate) async fn find_corruption(&self) -> Option<String> {
        let inner = Arc::clone(&self.0);
        let found = self.0.blocking.run(move || inner.find_corruption()).await;
        found.unwrap_or_else(|error| Some(format!("a file cannot be read ({error})")))
    }

    /// Returns the most recent matching entries, newest first.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub async fn list(&self, filter: AccessLogFilter) -> Result<Vec<AccessLogEntry>, String> {
        self.list_in(self.0.folder.clone(), filter).await
    }

    /// Like [`Self::list`], for this node's copy of another node's log.
    pub(crate) async fn list_copy(&self, node: NodeId, filter: AccessLogFilter) -> Result<Vec<AccessLogEntry>, String> {
        self.list_in(mirror_directory(&self.0.data_dir, node), filter).await
    }

    async fn list_in(&self, folder: PathBuf, filter: AccessLogFilter) -> Result<Vec<AccessLogEntry>, String> {
        let name = folder.display().to_string();
        let read = self.0.blocking.run(move || read_entries(&folder, &filter)).await;
        read.map_err(|error| format!("{name}: {error}"))
    }

    /// Returns how far this node has copied another node's log.
    pub(crate) async fn copy_progress(&self, node: NodeId) -> CopyProgress {
        let path = mirror_directory(&self.0.data_dir, node).join(PROGRESS_FILE);
        let read = move || Ok(serde_json::from_slice(&std::fs::read(path)?)?);
        self.0.blocking.run(read).await.unwrap_or_default()
    }

    /// Adds entries, given newest first, to the copy of another node's log.
    pub(crate) async fn extend_copy(
        &self,
        node: NodeId,
        entries: Vec<AccessLogEntry>,
        progress: CopyProgress,
    ) -> std::io::Result<()> {
        let directory = mirror_directory(&self.0.data_dir, node);
        let extend = move || {
            extend_mirror(&directory, &entries)?;
            let staged = directory.join(PROGRESS_FILE).with_extension("new");
            std::fs::write(&staged, serde_json::to_vec(&progress)?)?;
            std::fs::rename(staged, directory.join(PROGRESS_FILE))
        };
        self.0.blocking.run(extend).await
    }
}

/// Returns the name of the daily file that covers `at_ms`. Saturates in the year 9999, so names sort chronologically.
pub(crate) fn file_name_for(at_ms: u64) -> String {
    let at = jiff::Timestamp::from_millisecond(at_ms.try_into().unwrap_or(i64::MAX));
    at.unwrap_or(jiff::Timestamp::MAX).strftime("%F.jsonl").to_string()
}

pub(crate) fn mirror_directory(data_dir: &Path, node: NodeId) -> PathBuf {
    data_dir.join(MIRRORS_DIR).join(node.0.to_string())
}

/// Appends the entries, given newest first, that a mirror lacks. The node and a backup may both do so.
pub(crate) fn extend_mirror(directory: &Path, entries: &[AccessLogEntry]) -> std::io::Result<()> {
    let mut by_day = BTreeMap::<String, Vec<String>>::new();
    for entry in entries.iter().rev() {
        by_day
            .entry(file_name_for(entry.at_ms))
            .or_default()
            .push(serde_json::to_string(entry)?);
    }
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let lock = File::open(directory)?;
    lock.lock()?;
    for (day, mut lines) in by_day {
        let path = directory.join(day);
        let before = if path.exists() {
            std::fs::read(&path)?
        } else {
            Vec::new()
        };
        let mut known = HashSet::<_>::from_iter(before.split(|byte| *byte == b'\n').map(<[u8]>::to_vec));
        lines.retain(|line| known.insert(line.clone().into_bytes()));
        if !lines.is_empty() {
            append_lines(&path, lines.join("\n"))?;
        }
    }
    Ok(())
}

fn append_lines(path: &Path, mut lines: String) -> std::io::Result<()> {
    let mut file = File::options().create(true).read(true).append(true).open(path)?;
    // A crash or a full disk may have left the last line unterminated. If so, start a new line.
    let mut last_byte = *b"\n";
    file.read_at(&mut last_byte, file.metadata()?.len().saturating_sub(1))?;
    if last_byte != *b"\n" {
        lines.insert(0, '\n');
    }
    lines.push('\n');
    // A single write, so that a crash can truncate only the last line.
    file.write_all(lines.as_bytes())
}

impl Inner {
    fn write(&self, entries: &[AccessLogEntry]) -> std::io::Result<()> {
        let _guard = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
        std::fs::create_dir_all(&self.folder)?;
        for day in entries.chunk_by(|one, next| one.at_ms / DAY_MS == next.at_ms / DAY_MS) {
            let lines = day.iter().map(serde_json::to_string).collect::<Result<Vec<_>, _>>()?;
            append_lines(&self.folder.join(file_name_for(day[0].at_ms)), lines.join("\n"))?;
        }
        Ok(())
    }

    fn find_corruption(&self) -> std::io::Result<Option<String>> {
        // A truncated line is not corruption: its write failed, so the data was never shown.
        let is_damaged =
            |line: &[u8]| serde_json::from_slice::<AccessLogEntry>(line).is_err_and(|error| !error.is_eof());
        for name in files(&self.folder, 0)? {
            let bytes = std::fs::read(self.folder.join(&name))?;
            if let Some(line) = bytes.split(|byte| *byte == b'\n').position(is_damaged) {
                return Ok(Some(format!("line {} of {name} is not an entry", line + 1)));
            }
        }
        Ok(None)
    }
}

/// Returns the names of the files from the day of `since_ms` onwards, oldest first.
fn files(folder: &Path, since_ms: u64) -> std::io::Result<Vec<String>> {
    let first_file_name = file_name_for(since_ms);
    let mut files: Vec<String> = match std::fs::read_dir(folder) {
        Ok(entries) => entries
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
            .filter(|name| name.ends_with(".jsonl") && *name >= first_file_name)
            .collect(),
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(error),
    };
    files.sort_unstable();
    Ok(files)
}

fn read_entries(folder: &Path, query: &AccessLogFilter) -> std::io::Result<Vec<AccessLogEntry>> {
    let mut matching = Vec::new();
    let mut files = files(folder, query.since_ms)?;
    files.retain(|name| query.until_ms == 0 || *name <= file_name_for(query.until_ms));
    for name in files.iter().rev() {
        let bytes = std::fs::read(folder.join(name))?;
        let text = String::from_utf8_lossy(&bytes);
        let entries = text
            .lines()
            .rev()
            .filter_map(|line| serde_json::from_str::<AccessLogEntry>(line).ok());
        matching.extend(entries.filter(|entry| {
            (query.name.is_empty() || entry.name == query.name)
                && (query.inspection == 0
                    || entry.inspection == query.inspection
                    || query.digests.contains(&entry.detail))
                && entry.at_ms >= query.since_ms
                && (query.until_ms == 0 || entry.at_ms <= query.until_ms)
        }));
        if matching.len() >= QUERY_ENTRIES_MAX {
            break;
        }
    }
    matching.truncate(QUERY_ENTRIES_MAX);
    Ok(matching)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn case_entry(at_ms: u64, name: &str, inspection: u64) -> AccessLogEntry {
        AccessLogEntry {
            at_ms,
            name: name.to_owned(),
            what: "case".to_owned(),
            inspection,
            detail: "MSKU1234565".to_owned(),
        }
    }

    async fn record(log: &AccessLogStore, entry: AccessLogEntry) {
        log.record(vec![entry]).await.unwrap();
    }

    #[tokio::test]
    async fn entries_are_filtered_deduplicated_and_listed_newest_first() {
        let folder = tempfile::tempdir().unwrap();
        let log = AccessLogStore::new(folder.path(), Blocking::Threads);
        let listed = async |query| {
            let listed = log.list(query).await.unwrap();
            listed
                .iter()
                .map(|entry| (entry.name.clone(), entry.inspection))
                .collect::<Vec<_>>()
        };
        assert!(listed(AccessLogFilter::default()).await.is_empty());
        for (day, name, inspection) in [
            (1, "person/ana", 7),
            (2, "person/ben", 7),
            (2, "person/ana", 8),
            (3, "person/ana", 7),
        ] {
            record(&log, case_entry(day * DAY_MS, name, inspection)).await;
        }
        let (ana, ben) = (|no| ("person/ana".to_owned(), no), ("person/ben".to_owned(), 7));
        assert_eq!(
            listed(AccessLogFilter::default()).await,
            [ana(8), ben.clone(), ana(7)],
            "repeated access within the window is deduplicated"
        );
        let filter = |name: &str, inspection, since_ms| AccessLogFilter {
            name: name.to_owned(),
            inspection,
            digests: Vec::new(),
            since_ms,
            until_ms: 0,
        };
        let until = |until_ms| AccessLogFilter {
            until_ms,
            ..AccessLogFilter::default()
        };
        assert_eq!(listed(until(DAY_MS)).await, [ana(7)]);
        assert_eq!(listed(until(u64::MAX)).await.len(), 3);
        assert_eq!(listed(filter("", 7, 0)).await, [ben, ana(7)]);
        assert_eq!(listed(filter("person/ana", 0, 2 * DAY_MS)).await, [ana(8)]);
        // A line truncated by a crash is skipped.
        std::fs::write(folder.path().join("looks/1970-01-05.jsonl"), "{\"at_ms\":3").unwrap();
        assert_eq!(listed(filter("person/ana", 7, 0)).await, [ana(7)]);
    }

    #[tokio::test]
    async fn bad_lines_are_skipped_and_truncation_is_not_reported_as_corruption() {
        for (line, damage) in [
            (&b"{\"at_ms\":3"[..], None),
            (b"\xff\0\n", Some("line 1 of 1970-01-01.jsonl is not an entry")),
        ] {
            let folder = tempfile::tempdir().unwrap();
            std::fs::create_dir(folder.path().join("looks")).unwrap();
            std::fs::write(folder.path().join("looks/1970-01-01.jsonl"), line).unwrap();
            let log = AccessLogStore::new(folder.path(), Blocking::Threads);
            record(&log, case_entry(5, "person/ana", 7)).await;
            assert_eq!(
                log.list(AccessLogFilter::default()).await.unwrap(),
                [case_entry(5, "person/ana", 7)]
            );
            assert_eq!(log.find_corruption().await.as_deref(), damage);
        }
    }

    #[tokio::test]
    async fn a_batch_records_each_new_access_once_in_the_file_of_its_day() {
        let folder = tempfile::tempdir().unwrap();
        let log = AccessLogStore::new(folder.path(), Blocking::Threads);
        let entry = |at_ms, inspection| case_entry(at_ms, "person/ana", inspection);
        record(&log, entry(1, 7)).await;
        let batch = vec![entry(2, 7), entry(2, 8), entry(2, 8), entry(2, 9), entry(DAY_MS, 10)];
        log.record(batch).await.unwrap();
        assert_eq!(
            log.list(AccessLogFilter::default()).await.unwrap(),
            [entry(DAY_MS, 10), entry(2, 9), entry(2, 8), entry(1, 7)]
        );
        assert_eq!(files(&folder.path().join("looks"), 0).unwrap().len(), 2);
    }

    #[tokio::test]
    async fn write_failure_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("looks"), "a file").unwrap();
        let log = AccessLogStore::new(folder.path(), Blocking::Threads);
        let result = log.record(vec![case_entry(1, "person/ana", 7)]).await;
        assert!(result.unwrap_err().contains("looks"));
    }
}
