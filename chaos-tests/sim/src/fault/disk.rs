//! Disk faults: I/O errors, a full disk, slow syncs, and lost or corrupted files.

use std::path::PathBuf;
use std::time::Duration;

use portcullis_consensus::Disk as _;
use portcullis_consensus::simulated_storage::{DiskCall, Latency};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;

use super::membership::Replacement;
use super::{ActiveFault, Kind, can_lose_node_data, random_node};
use crate::machine::{ProcessExit, healthy_disk_latency};
use crate::world::World;

const EIO: i32 = 5;
/// How long to watch for a startup failure. A node that detects corruption fails immediately.
const STARTUP_FAILURE_WINDOW: Duration = Duration::from_secs(3);

pub(super) fn begin(world: &mut World, kind: Kind, rng: &mut ChaCha8Rng, _: Duration) -> Option<Box<dyn ActiveFault>> {
    let victim = random_node(world, rng)?;
    let calls_before_failure = rng.random_range(0..30);
    let disk = world.slot(victim).machine.disk.clone();
    match kind {
        Kind::WriteFails => disk.fail_in(None, DiskCall::Write, calls_before_failure, 1, EIO),
        Kind::SyncFails => disk.fail(DiskCall::Sync, calls_before_failure, EIO),
        Kind::SyncFailsOnce => disk.fail_in(Some("raft"), DiskCall::Sync, calls_before_failure, 1, EIO),
        // Restart the node, because startup does many reads and syncs directories.
        Kind::FolderSyncFails | Kind::ReadFails => {
            let call = match kind {
                Kind::ReadFails => DiskCall::Read,
                _ => DiskCall::SyncDir,
            };
            disk.fail_in(None, call, calls_before_failure / 6, 1, EIO);
            world.kill(victim);
            world.start(victim);
        }
        Kind::DiskFull => disk.set_capacity(Some(disk.used_bytes() + rng.random_range(0..4_000))),
        Kind::SlowDisk => return Some(SlowSyncs::begin(world, victim, 20, 330)),
        Kind::StalledDisk => return Some(SlowSyncs::begin(world, victim, 1_000, 4_000)),
        Kind::IndexLost | Kind::Leftovers => return begin_offline_change(world, kind, victim),
        Kind::StoreLost => return super::store::begin(world, victim),
        Kind::LogDamaged => return BitFlip::begin(world, victim, "raft", rng),
        Kind::SnapshotDamaged => return BitFlip::begin(world, victim, "snap", rng),
        _ => return None,
    }
    Some(Box::new(IoErrors {
        victim,
        failures_at_start: disk.failure_count(),
    }))
}

/// Makes disk calls fail.
struct IoErrors {
    victim: u64,
    failures_at_start: u64,
}

impl ActiveFault for IoErrors {
    fn end(&mut self, world: &mut World) {
        world.slot(self.victim).machine.disk.heal();
    }

    fn observed_effect(&mut self, world: &mut World) -> Option<String> {
        let failed = world.slot(self.victim).machine.disk.failure_count() - self.failures_at_start;
        (failed > 0).then(|| format!("{failed} calls failed on node {}", self.victim))
    }
}

/// Adds latency to syncs.
struct SlowSyncs {
    victim: u64,
    syncs_at_start: u64,
    syncs_at_end: Option<u64>,
}

impl SlowSyncs {
    fn begin(world: &mut World, victim: u64, min_ms: u64, max_ms: u64) -> Box<dyn ActiveFault> {
        let disk = &world.slot(victim).machine.disk;
        disk.set_latency(Latency {
            least: Duration::from_millis(min_ms),
            most: Duration::from_millis(max_ms),
        });
        let syncs_at_start = disk.call_count(DiskCall::Sync);
        Box::new(Self {
            victim,
            syncs_at_start,
            syncs_at_end: None,
        })
    }
}

impl ActiveFault for SlowSyncs {
    fn end(&mut self, world: &mut World) {
        let disk = &world.slot(self.victim).machine.disk;
        disk.set_latency(healthy_disk_latency());
        self.syncs_at_end = Some(disk.call_count(DiskCall::Sync));
    }

    fn observed_effect(&mut self, world: &mut World) -> Option<String> {
        let syncs_now = world.slot(self.victim).machine.disk.call_count(DiskCall::Sync);
        let slow_syncs = self.syncs_at_end.unwrap_or(syncs_now) - self.syncs_at_start;
        (slow_syncs > 0).then(|| format!("{slow_syncs} slow syncs on node {}", self.victim))
    }
}

/// A change made to the data while the node is down, which the next startup must handle.
struct OfflineChange {
    victim: u64,
    starts_before: u64,
    leftover_temp_files: Vec<PathBuf>,
}

fn begin_offline_change(world: &mut World, kind: Kind, victim: u64) -> Option<Box<dyn ActiveFault>> {
    world.kill(victim);
    let slot = world.slot(victim);
    let starts_before = slot.machine.start_count();
    let data_dir = slot.machine.config().node.data_dir;
    let mut leftover_temp_files = Vec::new();
    if kind == Kind::Leftovers {
        for file in [
            "tlog/7.bundle.3.tmp",
            "snap/incoming-0.tmp",
            "blobs/1.table.9.tmp",
            "meta/node.2.tmp",
        ] {
            leftover_temp_files.push(data_dir.join(file));
            slot.machine.disk.put(&data_dir.join(file), b"half".to_vec());
        }
    } else {
        slot.machine.store.clear();
    }
    world.start(victim);
    Some(Box::new(OfflineChange {
        victim,
        starts_before,
        leftover_temp_files,
    }))
}

impl ActiveFault for OfflineChange {
    fn end(&mut self, _: &mut World) {}

    fn observed_effect(&mut self, world: &mut World) -> Option<String> {
        let machine = &world.slot(self.victim).machine;
        let cleaned_up = self.leftover_temp_files.iter().all(|file| !machine.disk.exists(file));
        let started = machine.start_count() > self.starts_before && machine.consensus().is_some();
        (cleaned_up && started).then(|| format!("node {} started over it", self.victim))
    }
}

/// Flips a bit in a file. A node that detects the corruption refuses to start and must be replaced.
struct BitFlip {
    victim: u64,
    file: PathBuf,
    starts_before: u64,
    startup_error: Option<String>,
    replacement: Option<Replacement>,
    deadline: Option<Duration>,
}

impl BitFlip {
    fn begin(world: &mut World, victim: u64, dir: &str, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
        if !can_lose_node_data(world) {
            return None;
        }
        world.kill(victim);
        let slot = world.slot(victim);
        let dir = slot.machine.config().node.data_dir.join(dir);
        let files = slot.machine.disk.files();
        let files: Vec<PathBuf> = files.into_iter().filter(|file| file.parent() == Some(&dir)).collect();
        let flipped = files.choose(rng).and_then(|file| {
            let mut content = slot.machine.disk.read(file).ok()?;
            // Skip trailing zeros, which in a log segment are preallocated space.
            let written = content.iter().rposition(|byte| *byte != 0)? + 1;
            content[rng.random_range(0..written)] ^= 1 << rng.random_range(0..8);
            slot.machine.disk.put(file, content);
            Some(file.clone())
        });
        world.start(victim);
        let file = flipped?;
        Some(Box::new(Self {
            victim,
            file,
            starts_before: world.slots[&victim].machine.start_count(),
            startup_error: None,
            replacement: None,
            deadline: None,
        }))
    }

    fn check_startup_failure(&mut self, world: &mut World) {
        if self.startup_error.is_none()
            && let Some(ProcessExit::Failed(error)) = world.slot(self.victim).machine.exit_status()
            && !error.is_empty()
        {
            self.startup_error = Some(error);
            let slot = world.slot(self.victim);
            slot.data_lost = true;
            slot.restart_blockers += 1;
            world.kill(self.victim);
        }
    }
}

impl ActiveFault for BitFlip {
    fn tick(&mut self, world: &mut World, _: Duration) {
        self.check_startup_failure(world);
    }

    fn end(&mut self, world: &mut World) {
        self.deadline = Some(world.now() + STARTUP_FAILURE_WINDOW);
    }

    fn poll_healed(&mut self, world: &mut World) -> bool {
        self.check_startup_failure(world);
        if self.startup_error.is_none() {
            return Some(world.now()) > self.deadline;
        }
        let victim = self.victim;
        let replacement = self.replacement.get_or_insert_with(|| Replacement::new(victim));
        replacement.tick(world)
    }

    fn observed_effect(&mut self, world: &mut World) -> Option<String> {
        let file = self.file.display();
        match &self.startup_error {
            Some(error) => Some(format!("{file}: {error}")),
            // The corrupted data was unused or redundant.
            None => (world.slots[&self.victim].machine.start_count() > self.starts_before)
                .then(|| format!("{file}: started all the same")),
        }
    }
}
