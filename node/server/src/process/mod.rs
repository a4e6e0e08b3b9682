//! The node lifecycle: opens storage, wires up consensus, actors, links and services, and shuts down gracefully.

mod background;
mod certificate;
mod http_api;
mod identity;
mod request_timeout;
mod serving;
mod space;
mod startup;
mod state_log;

use std::time::Duration;

use futures::future::BoxFuture;
use portcullis_config::NodeConfig;
use portcullis_consensus::Consensus;
use portcullis_domain::id::ClusterId;
use portcullis_domain::readiness::NotReady;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub use self::certificate::{identify, warnings as certificate_warnings};
use self::startup::{ServerTask, Startup};
use crate::heartbeat::Heartbeats;
use crate::link::HostSlot;
use crate::platform::Platform;
use crate::succession::Succession;
use crate::tasks::Tasks;
use crate::telemetry::collector::Collector;

/// How long a process that was declared down waits for responses to its in-flight commands.
const ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// A process that is declared down within this time of starting waits this long before it restarts.
const SHORT_LIFE: Duration = Duration::from_secs(5);
const HAND_OVER_WITHIN: Duration = Duration::from_secs(1);
/// How long open calls may take to finish during shutdown. Other streams are closed first, which leaves short calls and
/// peers' consensus streams, which only the peer can close.
const STOP_WITHIN: Duration = Duration::from_secs(1);

/// The reason for a graceful shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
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
    told: watch::Receiver<Option<ClusterId>>,
    consensus: Consensus,
    heartbeats: Heartbeats,
    succession: Succession,
    host: HostSlot,
    stop: CancellationToken,
    streams: CancellationToken,
    server: ServerTask,
    exporter: Option<Collector>,
    readiness: watch::Receiver<Result<(), NotReady>>,
}

impl Process {
    /// Starts a node and returns once it serves requests. `bootstrap_id` is the cluster id from an earlier bootstrap
    /// request, if any.
    ///
    /// A simulation seed reproduces a run only while tasks are spawned and random numbers drawn in the same order.
    ///
    /// # Errors
    /// Fails if any startup step fails. The error explains how to fix the problem.
    async fn start(
        configs: watch::Receiver<NodeConfig>,
        told: Option<ClusterId>,
        platform: &Platform,
    ) -> anyhow::Result<Self> {
        let config = configs.borrow().clone();
        let (node, incoming, admission) = Startup::open(config, told, platform).await?;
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
        let (tell, told) = watch::channel(None);
        let gateway = node.start_gateway(&peers, &access, &metrics, &inference, tell)?;
        let (expander, clock) = (
            gateway.reading_expander(),
            crate::clock_guard::AgreedClock(node.stamps.clone()),
        );
        crate::rollout::start(tasks, consensus, &inference, &expander, &clock, &node.stop);
        let exporter = node.start_exporter(&gateway, metrics.traces, tasks)?;
        let (personal, blobs) = (gateway.personal(), gateway.blobs());
        let (health, server) = node.serve(incoming, gateway, access, metrics.calls, &peers.heartbeats)?;

        if config.cluster.bootstrap {
            node.bootstrap().await?;
        } else if config.cluster.join.is_empty() && consensus.members().is_empty() {
            tracing::info!(
                "this node belongs to no cluster yet; waiting to be bootstrapped or to join: `portcullis cluster \
                 init`"
            );
        }

        node.start_actors(&peers, inference, blobs).await?;
        let readiness = background::start(&node, &peers, &personal, &configs, &health);
        Ok(Self {
            config: node.config,
            told,
            consensus: node.consensus,
            heartbeats: peers.heartbeats,
            succession: node.succession,
            host: node.host,
            stop: node.stop,
            streams: node.streams,
            server,
            exporter,
            readiness,
        })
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
    pub async fn run_until(mut self, asked: impl Future<Output = ()>) -> anyhow::Result<Ended> {
        let told = told(self.told.clone());
        let is_standby = || self.consensus.peek(|ledger| ledger.is_standby(self.config.node.id));
        let result = tokio::select! {
            () = asked => Ok(Ended::Asked),
            cluster = told => Ok(Ended::Told(cluster)),
            () = self.succession.promotion_requested(is_standby) => Ok(Ended::Promoting),
            () = self.declared_down() => {
                // Let the actors' in-flight commands receive their fencing refusals.
                tokio::time::sleep(ANSWERS_WITHIN).await;
                Ok(Ended::DeclaredDown)
            }
            reason = self.consensus.fatal() => Err(anyhow::anyhow!("the node has to stop: {reason}")),
            ended = &mut self.server => match ended {
                Ok(Ok(())) => Err(anyhow::anyhow!("the server stopped unexpectedly")),
                Ok(Err(error)) => Err(anyhow::Error::new(error).context("serving")),
                Err(error) => Err(anyhow::Error::new(error).context("serving")),
            },
        };
        self.stop().await;
        result
    }

    /// Resolves when the cluster declares this process down, which invalidates its boot id.
    fn declared_down(&self) -> impl Future<Output = ()> + use<> {
        let host = self.host.load_full();
        async move {
            match host {
                Some(host) => host.boot_lost().await,
                None => std::future::pending().await,
            }
        }
    }

    async fn stop(mut self) {
        tracing::info!(node = %self.config.node.id, "node is stopping");
        // Transfer leadership first, while the node still works, so that incoming commands are forwarded to the new
        // leader.
        if self.consensus.leads()
            && let Some(to) = self.heartbeats.freshest()
            && let Err(error) = self.consensus.transfer_leader(to.0, HAND_OVER_WITHIN).await
        {
            tracing::info!(%error, "leadership was not handed over");
        }
        let host = self.host.swap(None);
        self.streams.cancel();
        if let Some(host) = host {
            host.stop().await;
        }
        // Stop accepting connections, signal open ones to reconnect elsewhere, and let in-flight calls finish.
        self.stop.cancel();
        if !self.server.is_finished() && tokio::time::timeout(STOP_WITHIN, &mut self.server).await.is_err() {
            self.server.abort();
        }
        self.consensus.shutdown().await;
        tracing::info!("node has stopped");
        if let Some(exporter) = &self.exporter {
            exporter.flush().await;
        }
    }
}

/// Waits for a bootstrap request and returns its cluster id.
async fn told(mut told: watch::Receiver<Option<ClusterId>>) -> ClusterId {
    let cluster = told.wait_for(Option::is_some).await.ok().and_then(|cluster| *cluster);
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
    asked: CancellationToken,
    started: &'a (dyn Fn(&Process) + Sync),
) -> BoxFuture<'a, anyhow::Result<()>> {
    // Boxed so that the node's whole future is not compiled again in every caller.
    Box::pin(async move {
        let advise = |error| certificate::with_replacement_advice(error, &config.borrow());
        let mut since;
        let mut told = None;
        loop {
            since = tokio::time::Instant::now();
            let process = tokio::select! {
                process = Tasks::of_new_process(Process::start(config.clone(), told, platform)) => process.map_err(advise)?,
                // Startup can block while the node waits to join a cluster.
                () = asked.cancelled() => return Ok(()),
            };
            started(&process);
            match process.run_until(asked.cancelled()).await.map_err(advise)? {
                Ended::Asked => return Ok(()),
                Ended::Told(cluster) => {
                    tracing::info!(%cluster, "this node is being bootstrapped with a different cluster id; restarting");
                    told = Some(cluster);
                }
                Ended::Promoting => tracing::warn!("paused for `cluster promote`; the node restarts when that is done"),
                Ended::DeclaredDown => {
                    tracing::warn!("the cluster declared this process down while it was away; starting again");
                    if since.elapsed() < SHORT_LIFE {
                        // The node's heartbeats are not getting through, so avoid a tight restart loop.
                        let _ = tokio::time::timeout(SHORT_LIFE, asked.cancelled()).await;
                    }
                }
            }
        }
    })
}
