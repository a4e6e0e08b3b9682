//! Detects damaged and full stores in the background, before requests fail on them. The personal data store is checked
//! by a separate task, and erasures wait for that task.

use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_consensus::{Blocking, Consensus, Disk as _, StdDisk};
use portcullis_domain::store_fault::{StoreCondition, StoreKind};
use portcullis_ledger::health_alarms::is_disk_nearly_full;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::access_log::AccessLogStore;
use crate::search::SearchIndex;
use crate::store_health::{FIRST_SCRUB_DELAY, StoreHealth, scrub_interval};

/// How often volumes are probed and known damage is rechecked.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// A store counts as writable again once no write has failed for this long. The period is longer than the retry delay
/// of any task.
const WRITABLE_AFTER: Duration = Duration::from_secs(12);

/// Checks a node's stores. Requires a real file system.
#[derive(Clone)]
pub(crate) struct Scrubber {
    pub(crate) data_dir: PathBuf,
    pub(crate) consensus: Consensus,
    pub(crate) search: SearchIndex,
    pub(crate) access_log: AccessLogStore,
    pub(crate) health: StoreHealth,
}

impl Scrubber {
    pub(crate) async fn run(self, stop: CancellationToken) {
        let checks = async {
            sleep(FIRST_SCRUB_DELAY).await;
            futures::join!(
                self.watch_volumes(),
                self.watch_known_damage(),
                self.repair_readings(),
                run_periodically(|| self.consensus.scrub_log()),
                run_periodically(|| self.consensus.scrub_readings(rand::random::<u32>() as usize)),
                run_periodically(|| self.search.scrub()),
                self.watch_store(StoreKind::Snapshots, || self.replace_damaged_snapshot()),
                self.watch_store(StoreKind::AccessLog, || self.access_log.find_corruption()),
            )
        };
        stop.run_until_cancelled(Box::pin(checks)).await;
    }

    /// Checks a store periodically, and more often while it is damaged so that a repair is noticed quickly.
    async fn watch_store<F: Future<Output = Option<String>>>(&self, store: StoreKind, check: impl Fn() -> F) {
        loop {
            let (started, damage) = (Instant::now(), check().await);
            self.health.set(store, StoreCondition::Damaged, damage.as_deref());
            sleep(scrub_interval(started.elapsed()) / if damage.is_some() { 12 } else { 1 }).await;
        }
    }

    async fn replace_damaged_snapshot(&self) -> Option<String> {
        let damage = self.consensus.snapshot_damage().await?;
        self.health
            .report(StoreKind::Snapshots, StoreCondition::Damaged, &damage);
        if let Err(error) = self.consensus.take_snapshot().await {
            tracing::warn!(%error, "cannot replace the damaged snapshot; will retry");
        }
        self.consensus.snapshot_damage().await
    }

    /// Repairs missing readings periodically, and whenever a damaged reading is detected.
    async fn repair_readings(&self) {
        let (mut last_damaged_count, mut due) = (0, Instant::now());
        loop {
            let (started, damaged_count) = (Instant::now(), self.consensus.damaged_reading_count());
            if damaged_count != last_damaged_count || started >= due {
                self.consensus.repair_readings().await;
                (last_damaged_count, due) = (damaged_count, Instant::now() + scrub_interval(started.elapsed()));
            }
            sleep(PROBE_INTERVAL).await;
        }
    }

    async fn watch_known_damage(&self) {
        loop {
            let readings_damage = self
                .consensus
                .readings_await_repair()
                .then_some("readings fail their checksum or are gone");
            self.health
                .set(StoreKind::Readings, StoreCondition::Damaged, readings_damage);
            let log_damage = self.consensus.log_damage().await;
            self.health
                .set(StoreKind::DecisionLog, StoreCondition::Damaged, log_damage.as_deref());
            sleep(PROBE_INTERVAL).await;
        }
    }

    async fn watch_volumes(&self) {
        loop {
            let scrubber = self.clone();
            let probed = Blocking::Threads.run(move || {
                StoreKind::ALL.into_iter().for_each(|store| scrubber.probe(store));
                Ok(())
            });
            crate::tasks::record_attempt(probed.await.is_ok());
            sleep(PROBE_INTERVAL).await;
        }
    }

    fn probe(&self, store: StoreKind) {
        let directory = self.data_dir.join(store.directory());
        match try_write(&directory) {
            // Some stores create their directory with the first write.
            Err(error) if error.kind() != ErrorKind::NotFound => {
                self.health
                    .report(store, StoreCondition::Unwritable, &error.to_string());
            }
            _ => self.health.clear(store, StoreCondition::Unwritable, WRITABLE_AFTER),
        }
        // Only check separate volumes. The `disk:ID` alarm covers the data directory's volume.
        let volume = |path: &Path| path.metadata().ok().map(|metadata| metadata.dev());
        let space = StdDisk
            .space(&directory)
            .ok()
            .filter(|_| volume(&directory) != volume(&self.data_dir));
        let is_low = space.is_some_and(|(free, total)| is_disk_nearly_full(free, total));
        self.health.set(
            store,
            StoreCondition::AlmostFull,
            is_low.then_some("less than 10 % of its volume is free"),
        );
    }
}

/// Writes a block to an unnamed temporary file, which is deleted before the data reaches the disk.
fn try_write(directory: &Path) -> io::Result<()> {
    tempfile::tempfile_in(directory)?.write_all(&[1; 4096])
}

async fn run_periodically<F: Future<Output = ()>>(scrub: impl Fn() -> F) {
    loop {
        let started = Instant::now();
        scrub().await;
        sleep(scrub_interval(started.elapsed())).await;
    }
}
