//! The crate's entry point: [`Host`] runs the actors of one process.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use futures::future::BoxFuture;
use portcullis_domain::id::{BootId, DeviceId, Epoch, NodeId};
use portcullis_domain::message::{DeviceReason, Envelope};
use portcullis_domain::placement::ActorKey;
use thiserror::Error;
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::task::AbortHandle;
use tokio::time::Instant;
use tracing::Instrument as _;

use crate::config::HostConfig;
use crate::device::{AttachRefused, AttachRequest, DeviceConnection, verifying_key};
use crate::directory::{ActorAddress, ActorDirectory, DeliveryError};
use crate::lane::LaneMessage;
use crate::liveness::Liveness;
use crate::mailbox::{MessageClass, SendError};
use crate::reconciler::{Reconciler, ReconcilerArgs, ReconcilerHandle, ReconcilerMessage};
use crate::runner::Signal;
use crate::services::HostServices;
use crate::watcher::run_watcher;

/// The host could not start.
#[derive(Debug, Error)]
#[error("the actor supervisor failed to start: {0}")]
pub struct StartError(String);

/// Runs the actors that the ledger places on this process.
///
/// A host lives for one boot id and must be replaced when [`Self::restart_required`] resolves. Clones are cheap and share the
/// same host. Dropping the last clone stops it; use [`Self::stop`] for an orderly shutdown.
#[derive(Clone)]
pub struct Host {
    inner: Arc<HostInner>,
}

struct HostInner {
    config: Arc<HostConfig>,
    services: HostServices,
    directory: ActorDirectory,
    liveness: Arc<Mutex<Liveness>>,
    reconciler: ReconcilerHandle,
    /// Becomes `true` when the process is declared down or the reconciler terminates.
    restart_required: watch::Receiver<bool>,
    next_connection_id: AtomicU64,
    tasks: Vec<AbortHandle>,
}

impl fmt::Debug for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let identity = self.inner.config.identity;
        write!(f, "Host({} {})", identity.node, identity.boot)
    }
}

impl Drop for HostInner {
    fn drop(&mut self) {
        self.abort_tasks();
        self.reconciler.cell().stop(None);
    }
}

impl HostInner {
    fn abort_tasks(&self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl Host {
    /// Registers this process with the cluster, then keeps running the actors that the ledger places on it.
    ///
    /// # Errors
    /// Fails if the reconciler, which is the supervisor of all other actors, cannot start.
    pub fn start(config: HostConfig, services: HostServices) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let config = Arc::new(config);
            let directory = ActorDirectory::default();
            let liveness = Arc::new(Mutex::new(Liveness::new(
                config.suspect_after,
                config.down_after,
                Instant::now(),
            )));
            let (restart_sender, restart_required) = watch::channel(false);
            let args = ReconcilerArgs {
                config: Arc::clone(&config),
                services: services.clone(),
                directory: directory.clone(),
                liveness: Arc::clone(&liveness),
                restart_required: restart_sender.clone(),
            };
            let reconciler = Reconciler::start(args)
                .await
                .map_err(|error| StartError(error.to_string()))?;
            let watcher = run_watcher(services.clone(), directory.clone(), reconciler.clone());
            let supervisor = reconciler.cell();
            let supervisor_monitor = async move {
                // Without the supervisor no actor is started or stopped, so the host must be replaced.
                let _ = supervisor.wait(None).await;
                restart_sender.send_replace(true);
            };
            let tasks = vec![
                tokio::spawn(watcher.in_current_span()).abort_handle(),
                tokio::spawn(supervisor_monitor).abort_handle(),
            ];
            reconciler.wake();
            let inner = HostInner {
                config,
                services,
                directory,
                liveness,
                reconciler,
                restart_required,
                next_connection_id: AtomicU64::new(0),
                tasks,
            };
            Ok(Self { inner: Arc::new(inner) })
        })
    }

    /// Delivers a message from another node to a local actor without blocking.
    ///
    /// # Errors
    /// Fails if the actor does not run here, runs under a different epoch, or has a full mailbox.
    pub fn deliver(&self, envelope: Envelope) -> Result<(), DeliveryError> {
        self.inner.directory.deliver(envelope)
    }

    /// Attaches a device to a lane whose actor runs on this node.
    ///
    /// # Errors
    /// Fails with `UnknownLane`, `UnknownDevice`, `Overloaded` or `NotHere`. On `NotHere`, the caller should look up
    /// the lane's node in the ledger and relay the device to it.
    pub fn attach(&self, request: AttachRequest) -> Result<DeviceConnection, AttachRefused> {
        let AttachRequest {
            lane: id,
            device,
            boot,
            outgoing,
        } = request;
        let ledger = self.inner.services.ledger.ledger();
        let lane = ledger
            .lane(id)
            .ok_or_else(|| AttachRefused::new(DeviceReason::UnknownLane, format!("{id} does not exist")))?;
        let spec = lane.spec.device(&device).ok_or_else(|| {
            AttachRefused::new(
                DeviceReason::UnknownDevice,
                format!("{device} does not belong to {id}; add it to the lane's definition"),
            )
        })?;
        let not_here = || AttachRefused::new(DeviceReason::NotHere, format!("{id} is not run by this node"));
        let entry = self.inner.directory.get(&ActorKey::Lane(id)).ok_or_else(not_here)?;
        let ActorAddress::Lane(lane) = entry.address else {
            return Err(not_here());
        };
        let connection = DeviceConnection {
            id: self.inner.next_connection_id.fetch_add(1, Ordering::Relaxed),
            device: device.clone(),
            key: verifying_key(spec),
            decoder: Arc::clone(&self.inner.services.decoder),
            lane: lane.clone(),
            permits: Arc::new(Semaphore::new(self.inner.config.device_mailbox)),
        };
        let message = LaneMessage::Attach {
            device,
            connection_id: connection.id,
            boot,
            outgoing,
        };
        match lane.try_send(MessageClass::Control, Signal::Message(message), String::new()) {
            Ok(()) => Ok(connection),
            Err(SendError::Overloaded) => Err(AttachRefused::new(
                DeviceReason::Overloaded,
                format!("{id} is overloaded; try again"),
            )),
            Err(SendError::Stopped) => Err(not_here()),
        }
    }

    /// Reports a leadership change: the Raft term in which this node leads, or `None` if it is not the leader.
    pub fn leader_changed(&self, term: Option<u64>) {
        self.inner.reconciler.send(ReconcilerMessage::LeadershipChanged(term));
    }

    /// Records a heartbeat from another process.
    pub fn record_heartbeat(&self, node: NodeId, boot: BootId) {
        let mut liveness = self.inner.liveness.lock().unwrap_or_else(PoisonError::into_inner);
        liveness.record_heartbeat(node, boot, Instant::now());
    }

    /// Resolves when the cluster has declared this process down for missing heartbeats, or the supervisor has
    /// terminated. The host must then be replaced by one with a new boot id.
    pub fn restart_required(&self) -> impl Future<Output = ()> + Send + 'static {
        let mut restart_required = self.inner.restart_required.clone();
        async move {
            if restart_required.wait_for(|required| *required).await.is_err() {
                // The host was stopped or dropped deliberately, so never resolve.
                std::future::pending().await
            }
        }
    }

    /// Returns the local actors and their epochs.
    pub fn running_actors(&self) -> Vec<(ActorKey, Epoch)> {
        self.inner
            .directory
            .all()
            .into_iter()
            .map(|(key, entry)| (key, entry.epoch))
            .collect()
    }

    /// Returns the unattached devices of the lanes that run on this node.
    pub fn absent_devices(&self) -> Vec<DeviceId> {
        self.inner.directory.absent_devices()
    }

    /// Stops the actors in order: placement, schedulers, lanes, fusion shards. Devices are notified to reattach
    /// elsewhere.
    pub fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (done, stopped) = oneshot::channel();
            self.inner.reconciler.send(ReconcilerMessage::Stop(done));
            // An error means that the supervisor has already terminated, so there is nothing to wait for.
            let _ = stopped.await;
            self.inner.abort_tasks();
            self.inner.reconciler.cell().stop(None);
        })
    }
}
