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

#[test]
fn passes_the_openraft_storage_suite() {
    // Unoptimised, the suite's one function has a stack slot for each test's future, and each of those holds ledgers.
    const STACK_BYTES: usize = 16 << 20;
    let run = || {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(2).enable_all().build().unwrap();
        runtime.block_on(Box::pin(Suite::test_all(DiskStoreBuilder))).unwrap();
    };
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(run);
    thread.unwrap().join().unwrap();
}
