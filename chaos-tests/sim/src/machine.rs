//! The machine that hosts a simulated node: its disk, index store, clock and process state.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_config::NodeConfig;
use portcullis_consensus::simulated_storage::{Latency, ModelDisk, ModelStore};
use portcullis_consensus::{Blocking, Consensus, LogSettings, Status};
use portcullis_domain::readiness::NotReady;
use portcullis_server::archive::OpenArchive;
use portcullis_server::platform::faults::Faults;
use portcullis_server::platform::{Platform, Space, no_pages};
use portcullis_server::process::{self, Process};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::network::{self, Meters};

/// Wall-clock time at the start of the simulation, in milliseconds since 1970: 2026-03-01T12:00:00Z.
pub(crate) const EPOCH_MS: u64 = 1_772_366_400_000;
/// The port on which every node listens.
pub(crate) const PORT: u16 = 7401;

/// Returns the time since the start of the simulation, as seen by the current host.
pub(crate) fn elapsed() -> Duration {
    turmoil::sim_elapsed().unwrap_or_default()
}

/// Why a node's process exited, if it was not killed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Ended {
    /// The process shut down on request.
    Asked,
    /// The process failed with this error, during or after startup.
    Failed(String),
}

/// A shared handle to a simulated machine.
#[derive(Clone)]
pub(crate) struct Machine {
    pub(crate) disk: ModelDisk,
    /// The index store.
    pub(crate) store: ModelStore,
    inner: Arc<Inner>,
}

struct Inner {
    name: String,
    config: Mutex<NodeConfig>,
    meters: Meters,
    open_archive: OpenArchive,
    /// Offset of the wall clock from the true time.
    skew: AtomicI64,
    process: Mutex<Life>,
}

#[derive(Default)]
struct Life {
    stop: CancellationToken,
    ended: Option<Ended>,
    starts: u64,
    lives: u64,
    consensus: Option<Consensus>,
    readiness: Option<watch::Receiver<Result<(), NotReady>>>,
}

impl Machine {
    /// Creates a machine with an empty disk.
    pub(crate) fn new(name: &str, config: NodeConfig, meters: &Meters, archive: OpenArchive, seed: u64) -> Self {
        let disk = ModelDisk::default();
        disk.slow(fast(), elapsed, seed);
        Self {
            disk,
            store: ModelStore::default(),
            inner: Arc::new(Inner {
                name: name.to_owned(),
                config: Mutex::new(config),
                meters: meters.clone(),
                open_archive: archive,
                skew: AtomicI64::new(0),
                process: Mutex::default(),
            }),
        }
    }

    /// Runs the node's process until it ends.
    pub(crate) async fn run(self) {
        let stop = {
            let mut life = self.life();
            life.ended = None;
            life.consensus = None;
            life.starts += 1;
            life.stop = CancellationToken::new();
            life.stop.clone()
        };
        let (_keeps, config) = watch::channel(self.config());
        let started = |process: &Process| {
            let mut life = self.life();
            life.lives += 1;
            life.consensus = Some(process.consensus().clone());
            life.readiness = Some(process.readiness());
        };
        let result = process::run_on(&self.platform(), config, stop, &started).await;
        let mut life = self.life();
        life.consensus = None;
        life.ended = Some(match result {
            Ok(()) => Ended::Asked,
            Err(error) => Ended::Failed(format!("{error:#}")),
        });
    }

    /// Returns whether the node's readiness check passes.
    pub(crate) fn says_ready(&self) -> bool {
        let life = self.life();
        life.readiness
            .as_ref()
            .is_some_and(|ready| ready.has_changed().is_ok() && ready.borrow().is_ok())
    }

    /// Requests a graceful shutdown.
    pub(crate) fn ask_to_stop(&self) {
        self.life().stop.cancel();
    }

    /// Returns why the process exited, or `None` if it is running or was killed.
    pub(crate) fn ended(&self) -> Option<Ended> {
        self.life().ended.clone()
    }

    /// Kills the process. Its disk writes survive.
    pub(crate) fn kill(&self, seed: u64) {
        self.life().consensus = None;
        self.disk.kill();
        self.store.crash(seed);
    }

    /// Cuts the power at `now`. Unsynced writes may be lost.
    pub(crate) fn lose_power(&self, seed: u64, now: Duration) {
        self.life().consensus = None;
        self.disk.crash_at(seed, now);
        self.store.crash(seed);
    }

    /// Returns the consensus handle, if the node is serving.
    pub(crate) fn consensus(&self) -> Option<Consensus> {
        self.life().consensus.clone()
    }

    /// Returns the consensus status, if the node is serving.
    pub(crate) fn status(&self) -> Option<Status> {
        self.consensus().map(|consensus| consensus.status())
    }

    /// Returns how many times the node began serving. This includes in-process restarts after being declared down.
    pub(crate) fn lives(&self) -> u64 {
        self.life().lives
    }

    /// Returns how many times the process was started.
    pub(crate) fn starts(&self) -> u64 {
        self.life().starts
    }

    pub(crate) fn config(&self) -> NodeConfig {
        self.inner.config.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Changes the configuration. Takes effect at the next start.
    pub(crate) fn configure(&self, change: impl FnOnce(&mut NodeConfig)) {
        change(&mut self.inner.config.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Sets the wall-clock skew in milliseconds.
    pub(crate) fn set_skew(&self, ms: i64) {
        self.inner.skew.store(ms, Ordering::Relaxed);
    }

    /// Returns the wall-clock skew in milliseconds.
    pub(crate) fn skew(&self) -> i64 {
        self.inner.skew.load(Ordering::Relaxed)
    }

    fn life(&self) -> std::sync::MutexGuard<'_, Life> {
        self.inner.process.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn platform(&self) -> Platform {
        let store = self.store.clone();
        let inner = Arc::clone(&self.inner);
        Platform {
            listen: network::listen(&self.inner.name, &self.inner.meters),
            connector: network::connector(&self.inner.name, &self.inner.meters),
            disk: Arc::new(self.disk.process()),
            // Small, so that segments are created, rotated and deleted often.
            log: LogSettings {
                segment_bytes: 64 << 10,
                cache_bytes: 16 << 10,
            },
            open_store: Arc::new(move |_| Ok(Arc::new(store.clone()))),
            blocking: Blocking::Inline,
            wall: Arc::new(move || {
                let now = EPOCH_MS + elapsed().as_millis() as u64;
                now.saturating_add_signed(inner.skew.load(Ordering::Relaxed))
            }),
            memory: || 0,
            // Less free space than the operator's target, but far from full.
            space: Arc::new(|_| Space {
                free: 40 << 30,
                total: 100 << 30,
            }),
            faults: Faults::default(),
            open_archive: Arc::clone(&self.inner.open_archive),
            pages: no_pages(),
        }
    }
}

/// Returns the sync latency of a healthy disk: 0.2 to 2 milliseconds.
pub(crate) fn fast() -> Latency {
    Latency {
        least: Duration::from_micros(200),
        most: Duration::from_millis(2),
    }
}
