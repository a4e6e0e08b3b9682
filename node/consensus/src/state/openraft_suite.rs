//! Runs openraft's storage test suite against the log store and state machine.

use std::sync::Arc;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use tempfile::TempDir;

use crate::raft_log::LogStore;
use crate::raft_log::settings::LogSettings;
use crate::raft_log::types::TypeConfig;
use crate::state::state_machine::StateMachine;
use crate::storage::blocking::Blocking;
use crate::storage::disk::{Disk, StdDisk};

struct DiskStoreBuilder;

impl StoreBuilder<TypeConfig, LogStore, StateMachine, TempDir> for DiskStoreBuilder {
    async fn build(&self) -> Result<(TempDir, LogStore, StateMachine), StorageError<TypeConfig>> {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| {
            let path = folder.path().join(name);
            std::fs::create_dir(&path).unwrap();
            path
        };
        let disk: Arc<dyn Disk> = Arc::new(StdDisk);
        let log = LogStore::open(&disk, &path("raft"), &LogSettings::default(), false, Blocking::Threads).unwrap();
        let mut machine = StateMachine::for_test(&path("state"));
        machine.allow_gaps = true;
        Ok((folder, log, machine))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passes_the_openraft_storage_suite() {
    Box::pin(Suite::test_all(DiskStoreBuilder)).await.unwrap();
}
