//! Shared helpers for testing the Raft log on a simulated disk with fault injection.

mod behaviour;
mod damage;
mod model;

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::type_config::TypeConfigExt;

use crate::raft_log::LogStore;
use crate::raft_log::record::Record;
use crate::raft_log::settings::LogSettings;
use crate::raft_log::types::{Entry, LogId, Proposal, TypeConfig, Vote, log_id};
use crate::simulated_storage::SimulatedDisk;
use crate::storage::blocking::Blocking;
use crate::storage::disk::Disk;

const FOLDER: &str = "/raft";

/// Returns sizes small enough to force segment rotation and cache eviction.
fn small_settings() -> LogSettings {
    LogSettings {
        segment_bytes: 4096,
        cache_bytes: 1024,
    }
}

fn open(disk: &SimulatedDisk) -> std::io::Result<LogStore> {
    let disk: Arc<dyn Disk> = Arc::new(disk.process_handle());
    LogStore::open(&disk, Path::new(FOLDER), &small_settings(), false, Blocking::Inline)
}

/// Opens a log that must already exist.
fn open_existing(disk: &SimulatedDisk) -> std::io::Result<LogStore> {
    let disk: Arc<dyn Disk> = Arc::new(disk.process_handle());
    LogStore::open(&disk, Path::new(FOLDER), &small_settings(), true, Blocking::Inline)
}

fn entry(term: u64, index: u64, bytes: usize) -> Entry {
    let payload = match bytes {
        0 => EntryPayload::Blank,
        _ => EntryPayload::Normal(Proposal(Bytes::from(vec![(term * 31 + index) as u8; bytes]))),
    };
    Entry::new(log_id(term, 1, index), payload)
}

/// Resolves when an append is durable.
struct PendingAppend(Box<dyn Future<Output = std::io::Result<()>> + Unpin>);

impl PendingAppend {
    async fn durable(self) -> std::io::Result<()> {
        self.0.await
    }

    /// Returns `None` if the append is still pending.
    fn try_result(&mut self) -> Option<std::io::Result<()>> {
        (&mut self.0).now_or_never()
    }
}

/// Appends without waiting for the disk.
async fn append(log: &mut LogStore, entries: Vec<Entry>) -> std::io::Result<PendingAppend> {
    let (done, durable) = TypeConfig::oneshot();
    log.append(entries, IOFlushed::signal(done)).await?;
    Ok(PendingAppend(Box::new(Box::pin(async move {
        durable
            .await
            .unwrap_or_else(|_| panic!("the append callback was dropped"))
    }))))
}

/// The observable state of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct LogContents {
    vote: Option<Vote>,
    purged: Option<LogId>,
    last: Option<LogId>,
    entries: Vec<(LogId, Record)>,
}

async fn read_contents(log: &mut LogStore) -> LogContents {
    let state = log.get_log_state().await.unwrap();
    let entries = log.try_get_log_entries(..).await.unwrap();
    LogContents {
        vote: log.read_vote().await.unwrap(),
        purged: state.last_purged_log_id,
        last: state.last_log_id,
        entries: entries
            .into_iter()
            .map(|entry| (entry.log_id(), Record::from_payload(&entry.payload)))
            .collect(),
    }
}

/// The files of the log, sorted.
fn files(disk: &SimulatedDisk) -> Vec<std::path::PathBuf> {
    let names = disk.list(Path::new(FOLDER)).unwrap();
    names.iter().map(|name| Path::new(FOLDER).join(name)).collect()
}
