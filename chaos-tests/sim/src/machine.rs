//! The machine that hosts a simulated node: its disk, index store, clock and process state.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_config::NodeConfig;
use portcullis_consensus::simulated_storage::{Latency, SimulatedDisk, SimulatedStore};
use portcullis_consensus::{Blocking, Consensus, LogSettings, Status};
use portcullis_domain::readiness::NotReady;
use portcullis_server::archive::OpenArchive;
use portcullis_server::platform::faults::Faults;
use portcullis_server::platform::{DiskSpace, Platform, no_console};
use portcullis_server::process::{self, Process};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::network::{self, TrafficMeters};

/// Wall-clock time at the start of the simulation, in milliseconds since 1970: 2026-03-01T12:00:00Z.
pub(crate) const EPOCH_MS: u64 = 1_772_366_400_000;
/// The port on which every node listens.
pub(crate) const LISTEN_PORT: u16 = 7401;

/// Returns the time since the start of the simulation, as seen by the current host.
pub(crate) fn elapsed() -> Duration {
    turmoil::sim_elapsed().unwrap_or_default()
}

/// Why a node's process exited, if it was not killed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ProcessExit {
    /// The process shut down on request.
    Graceful,
    /// The process failed with this error, during or after startup.
    Failed(String),
}

/// A shared handle to a simulated machine.
#[derive(Clone)]
pub(crate) struct Machine {
    pub(crate) disk: SimulatedDisk,
    /// The index store.
    pub(crate) store: SimulatedStore,
    inner: Arc<Inner>,
}

struct Inner {
    name: String,
    config: Mutex<NodeConfig>,
    meters: TrafficMeters,
    open_archive: OpenArchive,
    /// Offset of the wall clock from the true time.
    skew_ms: AtomicI64,
    process: Mutex<ProcessState>,
}

#[derive(Default)]
struct ProcessState {
    stop: CancellationToken,
    exit: Option<ProcessExit>,
    starts: u64,
    incarnations: u64,
    consensus: Option<Consensus>,
    readiness: Option<watch::Receiver<Result<(), NotReady>>>,
}

impl Machine {
    /// Creates a machine with an empty disk.
    pub(crate) fn new(name: &str, config: NodeConfig, meters: &TrafficMeters, archive: OpenArchive, seed: u64) -> Self {
        let disk = SimulatedDisk::default();
        disk.enable_latency(healthy_disk_latency(), elapsed, seed);
        Self {
            disk,
            store: SimulatedStore::default(),
            inner: Arc::new(Inner {
                name: name.to_owned(),
                config: Mutex::new(config),
                meters: meters.clone(),
                open_archive: archive,
                skew_ms: AtomicI64::new(0),
                process: Mutex::default(),
            }),
        }
    }

    /// Runs the node's process until it ends.
    pub(crate) async fn run(self) {
        let stop = {
            let mut state = self.process_state();
            state.exit = None;
            state.consensus = None;
            state.starts += 1;
            state.stop = CancellationToken::new();
            state.stop.clone()
        };
        let (_config_sender, config) = watch::channel(self.config());
        let on_started = |process: &Process| {
            let mut state = self.process_state();
            state.incarnations += 1;
            state.consensus = Some(process.consensus().clone());
            state.readiness = Some(process.readiness());
        };
        let result = process::run_on(&self.platform(), config, stop, &on_started).await;
        let mut state = self.process_state();
        state.consensus = None;
        state.exit = Some(match result {
            Ok(()) => ProcessExit::Graceful,
            Err(error) => ProcessExit::Failed(format!("{error:#}")),
        });
    }

    /// Returns whether the node's readiness check passes.
    pub(crate) fn reports_ready(&self) -> bool {
        let state = self.process_state();
        state
            .readiness
            .as_ref()
            .is_some_and(|ready| ready.has_changed().is_ok() && ready.borrow().is_ok())
    }

    /// Requests a graceful shutdown.
    pub(crate) fn request_shutdown(&self) {
        self.process_state().stop.cancel();
    }

    /// Returns why the process exited, or `None` if it is running or was killed.
    pub(crate) fn exit_status(&self) -> Option<ProcessExit> {
        self.process_state().exit.clone()
    }

    /// Kills the process. Its disk writes survive.
    pub(crate) fn kill(&self, seed: u64) {
        self.process_state().consensus = None;
        self.disk.kill_process();
        self.store.crash(seed);
    }

    /// Cuts the power at `now`. Unsynced writes may be lost.
    pub(crate) fn lose_power(&self, seed: u64, now: Duration) {
        self.process_state().consensus = None;
        self.disk.crash_at(seed, now);
        self.store.crash(seed);
    }

    /// Returns the consensus handle, if the node is serving.
    pub(crate) fn consensus(&self) -> Option<Consensus> {
        self.process_state().consensus.clone()
    }

    /// Returns the consensus status, if the node is serving.
    pub(crate) fn status(&self) -> Option<Status> {
        self.consensus().map(|consensus| consensus.status())
    }

    /// Returns how many times the node began serving. This includes in-process restarts after being declared down.
    pub(crate) fn incarnation_count(&self) -> u64 {
        self.process_state().incarnations
    }

    /// Returns how many times the process was started.
    pub(crate) fn start_count(&self) -> u64 {
        self.process_state().starts
    }

    pub(crate) fn config(&self) -> NodeConfig {
        self.inner.config.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Changes the configuration. Takes effect at the next start.
    pub(crate) fn configure(&self, change: impl FnOnce(&mut NodeConfig)) {
        change(&mut self.inner.config.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Sets the wall-clock skew in milliseconds.
    pub(crate) fn set_skew_ms(&self, ms: i64) {
        self.inner.skew_ms.store(ms, Ordering::Relaxed);
    }

    /// Returns the wall-clock skew in milliseconds.
    pub(crate) fn skew_ms(&self) -> i64 {
        self.inner.skew_ms.load(Ordering::Relaxed)
    }

    fn process_state(&self) -> std::sync::MutexGuard<'_, ProcessState> {
        self.inner.process.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn platform(&self) -> Platform {
        let store = self.store.clone();
        let inner = Arc::clone(&self.inner);
        Platform {
            listen: network::listen(&self.inner.name, &self.inner.meters),
            connector: network::connector(&self.inner.name, &self.inner.meters),
            disk: Arc::new(self.disk.process_handle()),
            // Small, so that segments are created, rotated and deleted often.
            log: LogSettings {
                segment_bytes: 64 << 10,
                cache_bytes: 16 << 10,
            },
            open_store: Arc::new(move |_| Ok(Arc::new(store.clone()))),
            blocking: Blocking::Inline,
            wall: Arc::new(move || {
                let now = EPOCH_MS + elapsed().as_millis() as u64;
                now.saturating_add_signed(inner.skew_ms.load(Ordering::Relaxed))
            }),
            memory: || 0,
            // Less free space than the operator's target, but far from full.
            space: Arc::new(|_| DiskSpace {
                free: 40 << 30,
                total: 100 << 30,
            }),
            faults: Faults::default(),
            open_archive: Arc::clone(&self.inner.open_archive),
            // Simulated nodes serve no web console.
            pages: no_console(),
            translate: |_, _| None,
        }
    }
}

/// Returns the sync latency of a healthy disk: 0.2 to 2 milliseconds.
pub(crate) fn healthy_disk_latency() -> Latency {
    Latency {
        least: Duration::from_micros(200),
        most: Duration::from_millis(2),
    }
}
