//! Tests each of the Raft log's guarantees.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::entry::RaftEntry;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};

use super::{append, entry, files, open, read_contents};
use crate::errors::OpenError;
use crate::raft_log::settings::LogSettings;
use crate::raft_log::types::{Vote, log_id};
use crate::raft_log::{LogStore, MAX_READ_BYTES};
use crate::simulated_storage::{DiskCall, SimulatedDisk};
use crate::storage::blocking::Blocking;
use crate::storage::disk::{Disk, StdDisk};

const EIO: i32 = 5;
const ENOSPC: i32 = 28;

fn open_threaded(folder: &Path, settings: &LogSettings) -> LogStore {
    let disk: Arc<dyn Disk> = Arc::new(StdDisk);
    LogStore::open(&disk, folder, settings, false, Blocking::Threads).unwrap()
}

#[tokio::test]
async fn vote_entries_and_committed_index_survive_restart() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open_threaded(folder.path(), &LogSettings::default());
    let vote = Vote::new_committed(1, 1);
    log.save_vote(&vote).await.unwrap();
    log.blocking_append((0..100).map(|index| entry(1, index, 0)))
        .await
        .unwrap();
    log.save_committed(Some(log_id(1, 1, 90))).await.unwrap();
    log.truncate_after(Some(log_id(1, 1, 95))).await.unwrap();
    log.purge(log_id(1, 1, 10)).await.unwrap();
    // The committed index is only a hint, so a value past the end of the log is ignored.
    log.save_committed(Some(log_id(1, 1, 500))).await.unwrap();
    drop(log);

    let mut log = open_threaded(folder.path(), &LogSettings::default());
    assert_eq!(log.read_vote().await.unwrap(), Some(vote));
    assert_eq!(log.read_committed().await.unwrap(), Some(log_id(1, 1, 90)));
    let entries = log.try_get_log_entries(..).await.unwrap();
    let indexes: Vec<u64> = entries.iter().map(|entry| entry.log_id().index).collect();
    assert_eq!(indexes, (11..96).collect::<Vec<_>>());
}

#[tokio::test]
async fn queued_entries_are_readable_immediately_and_share_one_sync() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    let before = disk.call_count(DiskCall::Sync);
    let mut waiting = Vec::new();
    for index in 0..10 {
        waiting.push(append(&mut log, vec![entry(1, index, 20)]).await.unwrap());
    }
    assert_eq!(read_contents(&mut log).await.entries.len(), 10);
    assert_eq!(disk.call_count(DiskCall::Sync), before);
    assert!(waiting.iter_mut().all(|appended| appended.try_result().is_none()));
    for appended in waiting {
        appended.durable().await.unwrap();
    }
    assert_eq!(disk.call_count(DiskCall::Sync), before + 1);
}

#[tokio::test]
async fn hints_need_no_sync_and_idle_log_does_no_io() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    let appended = append(&mut log, (0..10).map(|index| entry(1, index, 20)).collect())
        .await
        .unwrap();
    appended.durable().await.unwrap();
    let (syncs, writes) = (disk.call_count(DiskCall::Sync), disk.call_count(DiskCall::Write));
    log.save_committed(Some(log_id(1, 1, 7))).await.unwrap();
    log.truncate_after(Some(log_id(1, 1, 8))).await.unwrap();
    log.purge(log_id(1, 1, 2)).await.unwrap();
    // Once the log is idle, expect one write for these changes and one for the sync mark, which records how much of the
    // file is durable.
    let deadline = Instant::now() + Duration::from_secs(10);
    while disk.call_count(DiskCall::Write) < writes + 2 {
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    // No further I/O should follow.
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(
        (disk.call_count(DiskCall::Sync), disk.call_count(DiskCall::Write)),
        (syncs, writes + 2)
    );
    // Unsynced writes survive when only the process is killed.
    let copy = disk.copy();
    let mut log = open(&copy).unwrap();
    assert_eq!(log.read_committed().await.unwrap(), Some(log_id(1, 1, 7)));
    assert_eq!(read_contents(&mut log).await.purged, Some(log_id(1, 1, 2)));
}

#[tokio::test]
async fn failed_sync_permanently_fails_the_log() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    append(&mut log, vec![entry(1, 0, 20)])
        .await
        .unwrap()
        .durable()
        .await
        .unwrap();
    disk.fail(DiskCall::Sync, 0, EIO);
    let failed = append(&mut log, vec![entry(1, 1, 20)]).await.unwrap();
    let queued = append(&mut log, vec![entry(1, 2, 20)]).await.unwrap();
    let error = failed.durable().await.unwrap_err().to_string();
    assert!(error.contains("cannot sync /raft/00000000000000000001.log"), "{error}");
    assert!(queued.durable().await.is_err());
    let syncs = disk.call_count(DiskCall::Sync);
    // The log must not sync again, because a second sync could succeed although the data is gone.
    assert!(log.save_vote(&Vote::new(1, 1)).await.is_err());
    assert!(append(&mut log, vec![entry(1, 3, 20)]).await.is_err());
    assert!(log.purge(log_id(1, 1, 0)).await.is_err());
    assert!(log.try_get_log_entries(..).await.is_err());
    log.close().await;
    assert_eq!(disk.call_count(DiskCall::Sync), syncs);
}

#[tokio::test]
async fn full_disk_error_names_file_and_remedy() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    // The first large entry needs a new file.
    disk.fail(DiskCall::Write, 0, ENOSPC);
    let appended = append(&mut log, vec![entry(1, 0, 5000)]).await.unwrap();
    let error = appended.durable().await.unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::StorageFull);
    assert!(
        error
            .to_string()
            .contains("cannot create /raft/00000000000000000002.log")
            && error.to_string().contains("free space"),
        "{error}"
    );

    let disk = SimulatedDisk::default();
    disk.fail(DiskCall::Write, 0, ENOSPC);
    let error = OpenError::from_log_error("/raft".into(), open(&disk).err().unwrap());
    assert!(error.to_string().contains("free space"), "{error}");
    // A partially created file must not prevent reopening.
    disk.crash(1);
    open(&disk).unwrap();
}

#[tokio::test]
async fn recycled_segments_never_resurrect_old_records() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    let mut index = 0;
    // All records have the same length, so a stale record starts exactly where the new records end.
    while !files(&disk)
        .iter()
        .any(|file| file.extension().is_some_and(|extension| extension == "spare"))
    {
        assert!(index < 100);
        append(&mut log, vec![entry(1, index, 400)])
            .await
            .unwrap()
            .durable()
            .await
            .unwrap();
        log.purge(log_id(1, 1, index)).await.unwrap();
        index += 1;
    }
    let bytes = log.disk_bytes();
    for seed in 0..200 {
        for _ in 0..3 {
            append(&mut log, vec![entry(seed, index, 400)])
                .await
                .unwrap()
                .durable()
                .await
                .unwrap();
            log.purge(log_id(seed, 1, index - 1)).await.unwrap();
            index += 1;
        }
        // This entry is still unwritten at the crash.
        let lost = append(&mut log, vec![entry(seed, index, 400)]).await.unwrap();
        disk.crash(seed);
        drop((lost, log));
        log = open(&disk).unwrap();
        let state = read_contents(&mut log).await;
        assert_eq!(state.last, Some(log_id(seed, 1, index - 1)));
    }
    assert!(
        log.disk_bytes() <= bytes + 3 * 4096,
        "{bytes} bytes became {}",
        log.disk_bytes()
    );
    let on_disk: u64 = files(&disk).iter().map(|file| disk.len(file).unwrap()).sum();
    assert_eq!(log.disk_bytes(), on_disk);
}

#[tokio::test]
async fn log_rotated_under_load_reopens_intact_after_close() {
    let folder = tempfile::tempdir().unwrap();
    let settings = LogSettings {
        segment_bytes: 32 << 10,
        cache_bytes: 8 << 10,
    };
    let mut log = open_threaded(folder.path(), &settings);
    let mut last_append = None;
    for round in 0..200_u64 {
        let entries = (round * 20..round * 20 + 20)
            .map(|index| entry(1, index, 200))
            .collect();
        last_append = Some(append(&mut log, entries).await.unwrap());
        if round % 10 == 9 {
            log.purge(log_id(1, 1, round * 20 - 100)).await.unwrap();
            let from = round * 20 - 50;
            assert_eq!(log.limited_get_log_entries(from, from + 40).await.unwrap().len(), 40);
        }
    }
    last_append.unwrap().durable().await.unwrap();
    let state = read_contents(&mut log).await;
    let clone = log.clone();
    log.close().await;
    assert!(append(&mut log, vec![entry(1, 4000, 1)]).await.is_err());
    // A surviving clone must not prevent reopening.
    let mut log = open_threaded(folder.path(), &settings);
    drop(clone);
    assert_eq!(read_contents(&mut log).await, state);
    assert_eq!(state.last, Some(log_id(1, 1, 3999)));
    assert!(log.disk_bytes() < 20 * (32 << 10), "{}", log.disk_bytes());
}

#[tokio::test]
async fn a_read_for_replication_is_bounded_in_bytes_but_never_empty() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    let entries = (0..4).map(|index| entry(1, index, MAX_READ_BYTES * 2 / 3)).collect();
    append(&mut log, entries).await.unwrap().durable().await.unwrap();
    assert_eq!(log.limited_get_log_entries(0, 4).await.unwrap().len(), 1);
    assert_eq!(log.try_get_log_entries(0..4).await.unwrap().len(), 4);
}

#[tokio::test]
async fn a_new_log_is_small() {
    let folder = tempfile::tempdir().unwrap();
    let log = open_threaded(folder.path(), &LogSettings::default());
    assert_eq!(log.disk_bytes(), 1 << 20);
}
