//! Who has looked at a case and what was measured of it: a log of its own, a file for each day in the folder of the node that was asked.
//! Nothing is shown before it stands there.

use std::collections::HashMap;
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use chrono::DateTime;
use portcullis_consensus::Blocking;
use portcullis_domain::access::{Name, NameKind};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// Whoever looks again within this time at the same thing is on record already.
const ONCE_IN: Duration = Duration::from_secs(600);
/// So many looks are given at once.
pub const LOOKS_MAX: usize = 10_000;

/// Somebody has looked at something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Look {
    /// Real time, milliseconds since 1970.
    pub at_ms: u64,
    /// Who.
    pub name: String,
    /// At what: `case`, `list` or `readings`.
    pub what: String,
    /// Of which inspection; 0 for a list.
    pub inspection: u64,
    /// Of which container, or which part of it: the device whose readings they are.
    pub detail: String,
}

/// Which looks are wanted.
#[derive(Debug, Clone, Default)]
pub struct Wanted {
    /// Of this name; empty for all.
    pub name: String,
    /// At this inspection; 0 for all.
    pub inspection: u64,
    /// From then on, milliseconds since 1970.
    pub since_ms: u64,
    /// The digests of that inspection's readings, in hex. A download by digest names no inspection.
    pub digests: Vec<String>,
}

/// The looks of one node. Clones are the same.
#[derive(Debug, Clone)]
pub struct Looks(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    folder: PathBuf,
    blocking: Blocking,
    lately: Mutex<HashMap<(String, String, u64, String), Instant>>,
    writing: Mutex<()>,
}

impl Looks {
    /// In a data folder.
    pub fn new(data_dir: &Path, blocking: Blocking) -> Self {
        Self(Arc::new(Inner {
            folder: data_dir.join("looks"),
            blocking,
            lately: Mutex::default(),
            writing: Mutex::default(),
        }))
    }

    /// Puts on record that somebody looks. Nodes do it for nobody.
    ///
    /// # Errors
    /// Why it cannot be written; then nothing must be shown.
    pub async fn record(&self, name: &Name, look: Look) -> Result<(), String> {
        if name.kind == NameKind::Node {
            return Ok(());
        }
        let key = (
            look.name.clone(),
            look.what.clone(),
            look.inspection,
            look.detail.clone(),
        );
        {
            let mut lately = self.0.lately.lock().unwrap_or_else(PoisonError::into_inner);
            if lately.get(&key).is_some_and(|at| at.elapsed() < ONCE_IN) {
                return Ok(());
            }
            lately.retain(|_, at| at.elapsed() < ONCE_IN);
        }
        let inner = Arc::clone(&self.0);
        let written = self.0.blocking.run(move || inner.write(&look)).await;
        written.map_err(|error| format!("{}: {error}", self.0.folder.display()))?;
        let mut lately = self.0.lately.lock().unwrap_or_else(PoisonError::into_inner);
        lately.insert(key, Instant::now());
        Ok(())
    }

    /// The newest that are wanted, the newest first.
    ///
    /// # Errors
    /// Which file cannot be read.
    pub async fn list(&self, wanted: Wanted) -> Result<Vec<Look>, String> {
        let inner = Arc::clone(&self.0);
        let read = self.0.blocking.run(move || inner.read(&wanted)).await;
        read.map_err(|error| format!("{}: {error}", self.0.folder.display()))
    }
}

/// The file of a day.
fn file_of(at_ms: u64) -> String {
    let at = i64::try_from(at_ms).ok().and_then(DateTime::from_timestamp_millis);
    at.unwrap_or_default().format("%Y-%m-%d.jsonl").to_string()
}

impl Inner {
    fn write(&self, look: &Look) -> std::io::Result<()> {
        let mut line = serde_json::to_vec(look)?;
        line.push(b'\n');
        let _one = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        std::fs::create_dir_all(&self.folder)?;
        let path = self.folder.join(file_of(look.at_ms));
        let mut file = std::fs::File::options().create(true).append(true).open(path)?;
        // In one piece, so that a line that a crash cut off is the last one.
        file.write_all(&line)
    }

    fn read(&self, wanted: &Wanted) -> std::io::Result<Vec<Look>> {
        let first = file_of(wanted.since_ms);
        let mut files: Vec<String> = match std::fs::read_dir(&self.folder) {
            Ok(entries) => entries
                .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
                .filter(|name| name.ends_with(".jsonl") && *name >= first)
                .collect(),
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(error),
        };
        files.sort_unstable();
        let mut looks = Vec::new();
        for name in files.iter().rev() {
            let text = std::fs::read_to_string(self.folder.join(name))?;
            let of_day = text
                .lines()
                .rev()
                .filter_map(|line| serde_json::from_str::<Look>(line).ok());
            looks.extend(of_day.filter(|look| {
                (wanted.name.is_empty() || look.name == wanted.name)
                    && (wanted.inspection == 0
                        || look.inspection == wanted.inspection
                        || wanted.digests.contains(&look.detail))
                    && look.at_ms >= wanted.since_ms
            }));
            if looks.len() >= LOOKS_MAX {
                break;
            }
        }
        looks.truncate(LOOKS_MAX);
        Ok(looks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 3600 * 1000;

    fn look(at_ms: u64, name: &str, inspection: u64) -> Look {
        Look {
            at_ms,
            name: name.to_owned(),
            what: "case".to_owned(),
            inspection,
            detail: "MSKU1234565".to_owned(),
        }
    }

    async fn record(looks: &Looks, look: Look) {
        looks.record(&look.name.parse().unwrap(), look.clone()).await.unwrap();
    }

    #[tokio::test]
    async fn looks_are_found_by_name_case_and_time_the_newest_first_and_once() {
        let folder = tempfile::tempdir().unwrap();
        let looks = Looks::new(folder.path(), Blocking::Threads);
        let listed = async |wanted| {
            let listed = looks.list(wanted).await.unwrap();
            listed
                .iter()
                .map(|look| (look.name.clone(), look.inspection))
                .collect::<Vec<_>>()
        };
        assert!(listed(Wanted::default()).await.is_empty());
        for (day, name, inspection) in [
            (1, "person/ana", 7),
            (2, "person/ben", 7),
            (2, "person/ana", 8),
            (3, "person/ana", 7),
        ] {
            record(&looks, look(day * DAY, name, inspection)).await;
        }
        record(&looks, look(3 * DAY, "node/2", 7)).await;
        let (ana, ben) = (|no| ("person/ana".to_owned(), no), ("person/ben".to_owned(), 7));
        assert_eq!(
            listed(Wanted::default()).await,
            [ana(8), ben.clone(), ana(7)],
            "a second look minutes later is no news"
        );
        let of = |name: &str, inspection, since_ms| Wanted {
            name: name.to_owned(),
            inspection,
            digests: Vec::new(),
            since_ms,
        };
        assert_eq!(listed(of("", 7, 0)).await, [ben, ana(7)]);
        assert_eq!(listed(of("person/ana", 0, 2 * DAY)).await, [ana(8)]);
        // What a crash cut off is passed over.
        std::fs::write(folder.path().join("looks/1970-01-05.jsonl"), "{\"at_ms\":3").unwrap();
        assert_eq!(listed(of("person/ana", 7, 0)).await, [ana(7)]);
    }

    #[tokio::test]
    async fn what_cannot_be_written_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("looks"), "a file").unwrap();
        let looks = Looks::new(folder.path(), Blocking::Threads);
        let seen = looks
            .record(&"person/ana".parse().unwrap(), look(1, "person/ana", 7))
            .await;
        assert!(seen.unwrap_err().contains("looks"));
    }
}
