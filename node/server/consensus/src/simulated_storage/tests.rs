//! Crash and fault behaviour of the simulated disk.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;

use super::{DiskCall, Latency, SimulatedDisk};
use crate::storage::blocking::run_inline;
use crate::storage::disk::Disk;

const EIO: i32 = 5;

/// Returns the simulated time. It is thread-local, so each test can set it freely.
fn clock() -> Duration {
    NOW.get()
}

thread_local! {
    static NOW: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

fn content(disk: &SimulatedDisk) -> Vec<u8> {
    Disk::read(disk, Path::new("d/file")).unwrap_or_default()
}

#[test]
fn crash_preserves_completed_syncs_but_may_lose_one_in_progress() {
    let slow = Latency {
        least: Duration::from_millis(10),
        most: Duration::from_millis(10),
    };
    // 1: byte 600 has its old value. 2: it has its new value. 3: the whole second write survived.
    let mut outcomes = BTreeSet::new();
    for seed in 0..40 {
        NOW.set(Duration::ZERO);
        let disk = SimulatedDisk::default();
        disk.enable_latency(slow, clock, 1);
        let file = disk.process_handle().open(Path::new("d/file")).unwrap();
        disk.sync_dir(Path::new("d")).unwrap();
        file.write_at(0, &[1; 700]).unwrap();
        file.sync_data().unwrap();
        NOW.set(Duration::from_millis(11));
        file.write_at(600, &[2; 1000]).unwrap();
        file.sync_data().unwrap();
        disk.crash_at(seed, Duration::from_millis(15));
        let content = content(&disk);
        assert_eq!(content[..600], [1; 600]);
        outcomes.insert(content[600]);
        if content.len() == 1600 && content[600..] == [2; 1000] {
            outcomes.insert(3);
        }
        disk.crash_at(seed, Duration::MAX);
    }
    assert_eq!(outcomes, BTreeSet::from([1, 2, 3]));
}

#[tokio::test(start_paused = true)]
async fn crash_during_a_sync_discards_later_operations_of_the_same_task() {
    let slow = Latency {
        least: Duration::from_millis(10),
        most: Duration::from_millis(10),
    };
    let mut mid_sync_listings = BTreeSet::new();
    for seed in 0..40 {
        for (crash_ms, synced) in [(5, false), (11, true)] {
            NOW.set(Duration::ZERO);
            let disk = SimulatedDisk::default();
            disk.enable_latency(slow, clock, 1);
            let process = disk.process_handle();
            run_inline(|| {
                let mut file = process.create(Path::new("d/file.new")).unwrap();
                file.write(&[1; 700]).unwrap();
                file.sync().unwrap();
                process.rename(Path::new("d/file.new"), Path::new("d/file")).unwrap();
                process.sync_dir(Path::new("d")).unwrap();
            })
            .await;
            disk.crash_at(seed, Duration::from_millis(crash_ms));
            assert_eq!(content(&disk), if synced { vec![1; 700] } else { Vec::new() });
            if !synced {
                mid_sync_listings.insert(disk.list(Path::new("d")).unwrap().concat());
            }
        }
    }
    assert_eq!(mid_sync_listings, ["", "file.new"].map(str::to_owned).into());
}

#[test]
fn crash_loses_a_suffix_of_unsynced_directory_changes() {
    let mut listings = BTreeSet::new();
    for seed in 0..60 {
        let disk = SimulatedDisk::default();
        let process = disk.process_handle();
        for name in ["d/a", "d/b", "d/c"] {
            process.create(Path::new(name)).unwrap();
        }
        process.sync_dir(Path::new("d")).unwrap();
        process.remove(Path::new("d/a")).unwrap();
        process.rename(Path::new("d/b"), Path::new("d/z")).unwrap();
        disk.crash(seed);
        assert!(process.create(Path::new("d/q")).is_err(), "the process is dead");
        listings.insert(disk.list(Path::new("d")).unwrap().concat());
    }
    assert_eq!(listings, ["abc", "bc", "cz"].map(str::to_owned).into());
}

#[test]
fn dead_disk_fails_all_calls_until_a_power_cycle() {
    let disk = SimulatedDisk::default();
    let process = disk.process_handle();
    let mut file = process.create(Path::new("d/file")).unwrap();
    process.sync_dir(Path::new("d")).unwrap();
    disk.die_after(2);
    file.write(b"whole").unwrap();
    assert!(!disk.is_dead());
    file.sync().unwrap();
    assert!(disk.is_dead() && file.write(b"more").is_err() && process.read(Path::new("d/file")).is_err());
    disk.crash(3);
    assert_eq!(content(&disk), b"whole");
}

#[test]
fn faults_are_limited_by_call_directory_and_count() {
    let disk = SimulatedDisk::default();
    let mut raft_file = disk.create(Path::new("d/raft/1")).unwrap();
    let mut snapshot_file = disk.create(Path::new("d/snap/1")).unwrap();
    disk.fail_in(Some("raft"), DiskCall::Sync, 1, 1, EIO);
    raft_file.sync().unwrap();
    snapshot_file.sync().unwrap();
    assert_eq!(raft_file.sync().unwrap_err().raw_os_error(), Some(EIO));
    raft_file.sync().unwrap();
    assert_eq!(disk.failure_count(), 1);
    disk.set_capacity(Some(10));
    snapshot_file.write(&[0; 10]).unwrap();
    assert_eq!(
        snapshot_file.write(&[0]).unwrap_err().kind(),
        io::ErrorKind::StorageFull
    );
    disk.heal();
    snapshot_file.write(&[0]).unwrap();
}

#[test]
fn lock_is_exclusive_until_dropped_or_the_process_dies() {
    let disk = SimulatedDisk::default();
    let lock_path = Path::new("d/LOCK");
    let held = Disk::lock(&disk.process_handle(), lock_path).unwrap();
    assert!(Disk::lock(&disk.process_handle(), lock_path).is_err());
    drop(held);
    let _held = Disk::lock(&disk.process_handle(), lock_path).unwrap();
    disk.kill_process();
    Disk::lock(&disk.process_handle(), lock_path).unwrap();
}
