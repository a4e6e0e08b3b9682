//! One node's process: opens what is on disk, wires consensus, actors, link and services, and stops in order.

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

/// How long a process that was declared down stays for answers to what it has sent.
const ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// A process that is declared down sooner after its start waits before it starts again.
const SHORT_LIFE: Duration = Duration::from_secs(5);
/// How long a leader that stops tries to hand over.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(1);
/// How long open calls may take to finish when the node stops. Streams are ended before; what is left are short calls and
/// the streams of other nodes' consensus, which end only from the other side.
const STOP_WITHIN: Duration = Duration::from_secs(1);

/// How a node's run ended in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// It was asked to.
    Asked,
    /// The cluster declared the process down while it was away, so that it must start again under a new boot id.
    DeclaredDown,
    /// It belongs to no cluster yet, and is to be founded with others as a member of this one.
    Told(ClusterId),
    /// It is a standby, and `cluster promote` needs its data directory.
    Promoting,
}

/// A node that runs.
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
    /// Starts a node on this machine and returns once it serves. `told`: the cluster that it is to be founded in, if it was told.
    ///
    /// A simulation seed reproduces a run only while tasks are spawned and random numbers drawn in the same order.
    ///
    /// # Errors
    /// Everything that keeps it from starting, each with what to do.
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

    /// The replicated core.
    pub fn consensus(&self) -> &Consensus {
        &self.consensus
    }

    /// Whether it can serve, as that changes. Ends with the process.
    pub fn readiness(&self) -> watch::Receiver<Result<(), NotReady>> {
        self.readiness.clone()
    }

    /// Whether it belongs to no cluster and waits for `cluster init`.
    pub fn awaits_bootstrap(&self) -> bool {
        let cluster = &self.config.cluster;
        !cluster.bootstrap && cluster.join.is_empty() && self.consensus.members().is_empty()
    }

    /// Runs until `asked` resolves, or until the node must not or cannot go on; then stops in order.
    ///
    /// # Errors
    /// The reason why the node could not go on.
    pub async fn run_until(mut self, asked: impl Future<Output = ()>) -> anyhow::Result<Ended> {
        let told = told(self.told.clone());
        let is_standby = || self.consensus.peek(|ledger| ledger.is_standby(self.config.node.id));
        let result = tokio::select! {
            () = asked => Ok(Ended::Asked),
            cluster = told => Ok(Ended::Told(cluster)),
            () = self.succession.promotion_requested(is_standby) => Ok(Ended::Promoting),
            () = self.declared_down() => {
                // What its actors had in hand gets its answer, which is that they are fenced.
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

    /// Resolves when the cluster declared this process down: it must not go on under this boot id.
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
        // Leadership goes first, while everything still works: commands that come meanwhile go on to the next leader.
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
        // From here on no connection is taken, and those that are open are told to go elsewhere. Calls in flight end.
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

/// Resolves with the cluster that this node is told to be founded in.
async fn told(mut told: watch::Receiver<Option<ClusterId>>) -> ClusterId {
    let cluster = told.wait_for(Option::is_some).await.ok().and_then(|cluster| *cluster);
    match cluster {
        Some(cluster) => cluster,
        None => std::future::pending().await,
    }
}

/// Runs a node on a machine until it is asked to stop. A process that the cluster declared down while it was away starts again
/// in place, as a new process would, with a new boot id. Of a configuration that changes meanwhile its lanes are taken over; whoever
/// calls keeps the sender. `started` is shown each process once it serves.
///
/// # Errors
/// What kept it from starting, or from going on.
pub fn run_on<'a>(
    platform: &'a Platform,
    config: watch::Receiver<NodeConfig>,
    asked: CancellationToken,
    started: &'a (dyn Fn(&Process) + Sync),
) -> BoxFuture<'a, anyhow::Result<()>> {
    // In a box: else everything that a node does would be compiled again with whoever awaits it.
    Box::pin(async move {
        let advise = |error| certificate::with_replacement_advice(error, &config.borrow());
        let mut since;
        let mut told = None;
        loop {
            since = tokio::time::Instant::now();
            let process = tokio::select! {
                process = Tasks::of_new_process(Process::start(config.clone(), told, platform)) => process.map_err(advise)?,
                // It may wait for a cluster to take it in.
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
                        // Something keeps it from being heard; starting over and over would not help.
                        let _ = tokio::time::timeout(SHORT_LIFE, asked.cancelled()).await;
                    }
                }
            }
        }
    })
}
