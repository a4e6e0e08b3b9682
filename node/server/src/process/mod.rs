//! The node lifecycle: opens storage, wires up consensus, actors, links and services, and shuts down gracefully.

mod background;
mod body_budget;
mod certificate;
mod certificate_alarm;
mod http_api;
mod identity;
mod reasons;
mod register;
mod request_timeout;
mod serving;
mod settings_alarm;
mod space;
mod startup;
mod state_log;

use std::time::Duration;

use futures::future::BoxFuture;
use portcullis_config::NodeConfig;
use portcullis_consensus::Consensus;
use portcullis_domain::id::ClusterId;
use portcullis_domain::readiness::NotReady;
use portcullis_ledger::Ledger;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub use self::certificate::{load_identity, warnings as certificate_warnings};
pub use self::settings_alarm::INVALID_SETTINGS_MARKER;
use self::startup::{ServerTask, StartActors, Startup};
use crate::heartbeat::Heartbeats;
use crate::link::HostSlot;
use crate::platform::Platform;
use crate::promotion::PromotionState;
use crate::tasks::Tasks;
use crate::telemetry::collector::Collector;

/// How long a process that was declared down waits for responses to its in-flight commands.
const FENCED_DRAIN_DELAY: Duration = Duration::from_secs(1);
/// A process that is declared down within this time of starting waits this long before it restarts.
const RESTART_BACKOFF: Duration = Duration::from_secs(5);
const LEADER_TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long open calls may take to finish during shutdown. This node closes its long-lived streams first. What remains
/// are short calls, and consensus streams that only the peer can close.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a requested shutdown waits for its snapshot. Without one, the next start replays the Raft log.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason for a graceful shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExitReason {
    /// Shutdown was requested.
    Asked,
    /// The cluster declared the process down while it was unreachable. It must restart with a new boot id.
    DeclaredDown,
    /// The node has no cluster yet and received a request to bootstrap with this cluster id.
    Told(ClusterId),
    /// The node is a standby, and `cluster promote` needs its data directory.
    Promoting,
}

/// A running node.
pub struct Process {
    config: NodeConfig,
    bootstrap_id: watch::Receiver<Option<ClusterId>>,
    consensus: Consensus,
    heartbeats: Heartbeats,
    promotion: PromotionState,
    host: HostSlot,
    stop: CancellationToken,
    stop_streams: CancellationToken,
    server: ServerTask,
    exporter: Option<Collector>,
    readiness: watch::Receiver<Result<(), NotReady>>,
}

impl Process {
    /// Starts a node and returns once it answers requests, with the future that starts its actors. `bootstrap_id` is
    /// the cluster id from an earlier bootstrap request, if any.
    ///
    /// A simulation seed reproduces a run only while tasks are spawned and random numbers drawn in the same order.
    ///
    /// # Errors
    /// Fails if any startup step fails. The error explains how to fix the problem.
    async fn start(
        configs: watch::Receiver<NodeConfig>,
        bootstrap_id: Option<ClusterId>,
        platform: &Platform,
        serving: CancellationToken,
    ) -> anyhow::Result<(Self, StartActors)> {
        let config = configs.borrow().clone();
        let (node, incoming, admission) = Startup::open(config, bootstrap_id, platform, serving).await?;
        let Startup {
            config,
            consensus,
            cluster,
            boot,
            ..
        } = &node;
        tracing::info!(cluster = %cluster, node = %config.node.id, %boot, listen = %config.node.listen, "node is starting");

        let peers = node.connect_peers(admission).await?;
        let tasks = peers.heartbeats.tasks();
        let access = node.start_access_control(&peers.heartbeats);
        let metrics = node.start_metrics(tasks);
        let inference = node.start_inference(tasks)?;
        let (bootstrap_tx, bootstrap_id) = watch::channel(None);
        let services = node.start_services(&peers, &access, &metrics, &inference, bootstrap_tx)?;
        let (expander, clock) = (
            services.reading_expander(),
            crate::clock_guard::AgreedClock(node.clock_guard.clone()),
        );
        crate::rollout::start(tasks, consensus, &inference, &expander, &clock, &node.stop);
        let exporter = node.start_exporter(&services, metrics.traces, tasks)?;
        let (personal, blobs) = (services.personal_data(), services.blobs());
        Box::pin(register::start(&node, &personal, tasks)).await;
        let (health, server) = node.serve(incoming, services, access, metrics.call_durations, &peers.heartbeats)?;

        if config.cluster.bootstrap {
            node.bootstrap().await?;
        } else if config.cluster.join.is_empty() && consensus.members().is_empty() {
            tracing::info!(
                "this node belongs to no cluster yet; waiting to be bootstrapped or to join: `portcullis cluster \
                 init`"
            );
        }

        let actors = node.start_actors(&peers, inference, blobs);
        let readiness = background::start(&node, &peers, &personal, &configs, &health);
        let process = Self {
            config: node.config,
            bootstrap_id,
            consensus: node.consensus,
            heartbeats: peers.heartbeats,
            promotion: node.promotion,
            host: node.host,
            stop: node.stop,
            stop_streams: node.streams,
            server,
            exporter,
            readiness,
        };
        Ok((process, actors))
    }

    /// Returns the node's consensus handle.
    pub fn consensus(&self) -> &Consensus {
        &self.consensus
    }

    /// Subscribes to the node's readiness. The channel closes when the process stops.
    pub fn readiness(&self) -> watch::Receiver<Result<(), NotReady>> {
        self.readiness.clone()
    }

    /// Whether the node has no cluster and is waiting for `cluster init`.
    pub fn awaits_bootstrap(&self) -> bool {
        let cluster = &self.config.cluster;
        !cluster.bootstrap && cluster.join.is_empty() && self.consensus.members().is_empty()
    }

    /// Runs until `shutdown` resolves or the node has to stop, then shuts down gracefully.
    ///
    /// # Errors
    /// Fails on a fatal consensus error, or if the server stops unexpectedly.
    async fn run_until(
        mut self,
        actors: StartActors,
        shutdown: impl Future<Output = ()>,
    ) -> anyhow::Result<ExitReason> {
        let bootstrap_request = wait_for_bootstrap_id(self.bootstrap_id.clone());
        let is_standby = || {
            self.consensus
                .with_ledger(|ledger| ledger.is_standby(self.config.node.id))
        };
        let result = tokio::select! {
            () = shutdown => Ok(ExitReason::Asked),
            cluster = bootstrap_request => Ok(ExitReason::Told(cluster)),
            () = self.promotion.promotion_requested(is_standby) => Ok(ExitReason::Promoting),
            declared_down = run_actors(actors) => declared_down.map(|()| ExitReason::DeclaredDown),
            reason = self.consensus.wait_for_fatal_error() => Err(anyhow::anyhow!("the node has to stop: {reason}")),
            server_result = &mut self.server => match server_result {
                Ok(Ok(())) => Err(anyhow::anyhow!("the server stopped unexpectedly")),
                Ok(Err(error)) => Err(anyhow::Error::new(error).context("serving")),
                Err(error) => Err(anyhow::Error::new(error).context("serving")),
            },
        };
        self.stop(matches!(result, Ok(ExitReason::Asked))).await;
        result
    }

    async fn stop(mut self, is_requested: bool) {
        tracing::info!(node = %self.config.node.id, "node is stopping");
        // Transfer leadership first, while the node still works, so that incoming commands are forwarded to the new
        // leader.
        if self.consensus.is_leader()
            && let Some(to) = self.heartbeats.best_successor()
            && let Err(error) = self.consensus.transfer_leader(to.0, LEADER_TRANSFER_TIMEOUT).await
        {
            tracing::info!(%error, "leadership was not handed over");
        }
        let host = self.host.swap(None);
        self.stop_streams.cancel();
        if let Some(host) = host {
            host.stop().await;
        }
        // Stop accepting connections, signal open ones to reconnect elsewhere, and let in-flight calls finish.
        self.stop.cancel();
        if !self.server.is_finished() && tokio::time::timeout(SHUTDOWN_TIMEOUT, &mut self.server).await.is_err() {
            self.server.abort();
        }
        if is_requested && self.consensus.with_ledger(Ledger::is_served) {
            let snapshot = tokio::time::timeout(SNAPSHOT_TIMEOUT, self.consensus.take_snapshot()).await;
            if !matches!(snapshot, Ok(Ok(()))) {
                tracing::warn!("the node stops without a snapshot, so its next start takes longer");
            }
        }
        self.consensus.shutdown().await;
        tracing::info!("node has stopped");
        if let Some(exporter) = &self.exporter {
            exporter.flush().await;
        }
    }
}

/// Starts the actors, and resolves when the cluster declares this process down, which invalidates its boot id.
async fn run_actors(actors: StartActors) -> anyhow::Result<()> {
    actors.await?.restart_required().await;
    // The ledger now refuses commands from this process's actors. Give the actors time to receive those refusals for
    // their in-flight commands.
    tokio::time::sleep(FENCED_DRAIN_DELAY).await;
    Ok(())
}

/// Waits for a bootstrap request and returns its cluster id.
async fn wait_for_bootstrap_id(mut bootstrap_id: watch::Receiver<Option<ClusterId>>) -> ClusterId {
    let cluster = bootstrap_id
        .wait_for(Option::is_some)
        .await
        .ok()
        .and_then(|cluster| *cluster);
    match cluster {
        Some(cluster) => cluster,
        None => std::future::pending().await,
    }
}

/// Runs a node on `platform` until `shutdown` is cancelled. If the cluster declares the node down, it restarts
/// in-process with a new boot id.
///
/// Lane changes in `config` are applied while the node runs, so the caller should hold on to the sender. `on_started`
/// is called after each start, once the node serves requests.
///
/// # Errors
/// Fails if the node cannot start or hits a fatal error.
pub fn run_on<'a>(
    platform: &'a Platform,
    config: watch::Receiver<NodeConfig>,
    shutdown: CancellationToken,
    on_started: &'a (dyn Fn(&Process) + Sync),
) -> BoxFuture<'a, anyhow::Result<()>> {
    // Boxed so that the node's whole future is not compiled again in every caller.
    Box::pin(async move {
        let add_advice = |error| certificate::with_replacement_advice(error, &config.borrow());
        let mut started_at;
        let mut bootstrap_id = None;
        loop {
            started_at = tokio::time::Instant::now();
            let serving = CancellationToken::new();
            let start = Process::start(config.clone(), bootstrap_id, platform, serving.clone());
            let (process, actors) = tokio::select! {
                started = Tasks::with_new_registry(serving, start) => started.map_err(add_advice)?,
                // Startup can block while the node waits to join a cluster.
                () = shutdown.cancelled() => return Ok(()),
            };
            on_started(&process);
            match process
                .run_until(actors, shutdown.cancelled())
                .await
                .map_err(add_advice)?
            {
                ExitReason::Asked => return Ok(()),
                ExitReason::Told(cluster) => {
                    tracing::info!(%cluster, "this node is being bootstrapped with a different cluster id; restarting");
                    bootstrap_id = Some(cluster);
                }
                ExitReason::Promoting => {
                    tracing::warn!("paused for `cluster promote`; the node restarts when that is done")
                }
                ExitReason::DeclaredDown => {
                    tracing::warn!("the cluster declared this process down while it was away; starting again");
                    if started_at.elapsed() < RESTART_BACKOFF {
                        // The node's heartbeats are not getting through, so avoid a tight restart loop.
                        let _ = tokio::time::timeout(RESTART_BACKOFF, shutdown.cancelled()).await;
                    }
                }
            }
        }
    })
}
