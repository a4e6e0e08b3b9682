//! Internals exposed for benchmarks. Not part of the public API.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::TypeConfigExt;
use portcullis_domain::command::Command;
use portcullis_domain::id::Timestamp;

use crate::raft_log::LogStore;
use crate::raft_log::proposal::{EncodedCommand, EntryBuilder};
use crate::raft_log::settings::LogSettings;
use crate::raft_log::types::{Entry, Proposal, TypeConfig, log_id};
use crate::storage::blocking::Blocking;
use crate::storage::disk::{Disk, StdDisk};

/// Encodes `commands` as the payload of a Raft entry.
///
/// # Panics
/// Panics if a command is too large for an entry.
#[allow(clippy::expect_used, reason = "benchmarks may panic")]
pub fn pack(commands: &[Command]) -> Bytes {
    let mut builder = EntryBuilder::default();
    for command in EncodedCommand::encode_all(commands) {
        builder.push(&command).expect("command should fit in an entry");
    }
    builder.finish(Timestamp::ZERO).0
}

/// Decodes the commands of a Raft entry.
///
/// # Panics
/// Panics if `entry` is malformed.
#[allow(clippy::expect_used, reason = "benchmarks may panic")]
pub fn unpack(entry: &Bytes) -> Vec<Command> {
    Proposal(entry.clone()).commands().expect("entry should decode")
}

/// A standalone Raft log store.
pub struct Log {
    store: LogStore,
    next_index: u64,
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log")
            .field("next", &self.next_index)
            .finish_non_exhaustive()
    }
}

impl Log {
    /// Creates a log in an empty directory.
    ///
    /// # Panics
    /// Panics if the log cannot be created.
    #[allow(clippy::expect_used, reason = "benchmarks may panic")]
    pub fn create(folder: &Path) -> Self {
        let disk: Arc<dyn Disk> = Arc::new(StdDisk);
        let store = LogStore::open(&disk, folder, &LogSettings::default(), false, Blocking::Threads);
        Log {
            store: store.expect("failed to create the log"),
            next_index: 0,
        }
    }

    /// Appends `count` entries in one call and waits until they are durable. Periodically purges all but the newest
    /// 20,000 entries.
    ///
    /// # Panics
    /// Panics if the append or purge fails.
    #[allow(clippy::expect_used, reason = "benchmarks may panic")]
    pub async fn append(&mut self, count: u64, payload: &Bytes) {
        let next_index = self.next_index;
        let entries = (next_index..next_index + count).map(|index| {
            let payload = EntryPayload::Normal(Proposal(payload.clone()));
            Entry::new(log_id(1, 1, index), payload)
        });
        let (done, durable) = TypeConfig::oneshot();
        let appended = self.store.append(entries, IOFlushed::signal(done)).await;
        appended.expect("append failed");
        durable
            .await
            .expect("flush callback was dropped")
            .expect("flush failed");
        self.next_index += count;
        if next_index / 256 != self.next_index / 256 && self.next_index > 20_000 {
            let purged = self.store.purge(log_id(1, 1, self.next_index - 20_000)).await;
            purged.expect("purge failed");
        }
    }
}
