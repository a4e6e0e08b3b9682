//! The steps that start a node, one for each subsystem, in the order in which `Process::start` calls them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use anyhow::Context;
use arc_swap::ArcSwapOption;
use futures::future::BoxFuture;
use portcullis_actors::{Host, HostConfig, HostServices, ProcessIdentity};
use portcullis_config::NodeConfig;
use portcullis_consensus::{Consensus, Member, Settings, Timing, data_folder_owner};
use portcullis_domain::id::{BootId, ClusterId};
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tonic_health::server::HealthReporter;

use super::certificate::{load_identity, tls_connector};
use super::identity::{applicant, cluster_id, configured_neighbours, resolve_identity};
use super::serving::{listen, serve};
use super::space;
use crate::access::{Access, CallRateLimiter, Guard, Monitor};
use crate::access_log::AccessLogStore;
use crate::actor_ports::{ConsensusAdapter, ProtobufReadingDecoder, QuorumWatch};
use crate::archive::Archive;
use crate::clock::PortTime;
use crate::clock_guard::{AgreedClock, GuardedClock};
use crate::heartbeat::{HeartbeatSource, Heartbeats};
use crate::inference::Inference;
use crate::last_hour::LastHourStats;
use crate::link::{HostSlot, LinkIdentity, LinkServer, Links};
use crate::login::LoginSettings;
use crate::members::{self, Joined};
use crate::neighbours;
use crate::platform::{Incoming, Platform};
use crate::promotion::PromotionState;
use crate::services::{GrpcServices, ServiceDependencies};
use crate::tasks::{Tasks, supervise};
use crate::telemetry::calls::RpcDurations;
use crate::telemetry::collector::Collector;
use crate::telemetry::port::PortMetrics;
use crate::telemetry::trace::InspectionTracer;
use crate::telemetry::{logging, trace_export};

/// The lower bound, in real time, on how far a reading's timestamp may differ from the port clock. The port clock can
/// run faster than real time. In that case minutes of port time pass while a lane fails over and a device resends its
/// readings.
const MIN_CAPTURE_TOLERANCE: Duration = Duration::from_secs(30);

pub(super) type ServerTask = JoinHandle<Result<(), tonic::transport::Error>>;
pub(super) type StartActors = BoxFuture<'static, anyhow::Result<Host>>;

/// The state that all subsystems of a starting node share.
pub(super) struct Startup {
    pub(super) config: NodeConfig,
    /// The platform's connector uses TLS if the node has a certificate.
    pub(super) platform: Platform,
    pub(super) identity: Option<portcullis_identity::Identity>,
    pub(super) cluster: ClusterId,
    pub(super) promotion: PromotionState,
    pub(super) boot: BootId,
    /// The address at which other nodes reach this one.
    pub(super) address: String,
    pub(super) consensus: Consensus,
    pub(super) host: HostSlot,
    /// Stops the server and the background tasks.
    pub(super) stop: CancellationToken,
    /// Ends open streams; cancelled before `stop`.
    pub(super) streams: CancellationToken,
    /// Cancelled once the ledger has a version that this binary serves.
    pub(super) serving: CancellationToken,
    monitor: Monitor,
    pub(super) port_time: PortTime,
    pub(super) clock_guard: GuardedClock,
}

/// The connections to other nodes outside Raft, and the local state that heartbeats report.
pub(super) struct Peers {
    pub(super) heartbeats: Heartbeats,
    pub(super) archive: Option<Archive>,
    links: Links,
    attached_devices: Arc<AtomicU32>,
}

/// Metric recorders and trace sampling settings.
pub(super) struct Metrics {
    pub(super) call_durations: RpcDurations,
    pub(super) traces: Option<InspectionTracer>,
    port: PortMetrics,
    lane_stats: LastHourStats,
}

impl Startup {
    /// Binds the listener, determines the node and cluster ids, and opens the data directory. Also returns the
    /// cluster's response if the node had to join to get its id.
    pub(super) async fn open(
        mut config: NodeConfig,
        bootstrap_id: Option<ClusterId>,
        platform: &Platform,
        serving: CancellationToken,
    ) -> anyhow::Result<(Self, Incoming, Option<Joined>)> {
        let identity = load_identity(&mut config)?;
        let promotion = PromotionState::open(&*platform.disk, &config.node.data_dir).await?;
        // A promoted standby needs no change to its configuration.
        if config
            .cluster
            .id
            .or(bootstrap_id)
            .is_some_and(|id| promotion.supersedes(id))
        {
            config.cluster.id = data_folder_owner(&*platform.disk, &config.node.data_dir).map(|(cluster, _)| cluster);
        }
        let monitor = Monitor::default();
        let incoming = listen(&config, identity.as_ref(), &monitor, platform).await?;
        let connector = match &identity {
            Some(identity) => tls_connector(identity.clone(), &platform.faults),
            None => Arc::clone(&platform.connector),
        };
        let platform = Platform {
            connector,
            ..platform.clone()
        };
        let admission = resolve_identity(&mut config, &platform).await?;
        let cluster = cluster_id(&config, bootstrap_id, &platform)?;
        // Production uses the random id. The fixed id is a deliberate bug for mutation testing.
        let boot = portcullis_domain::mutant!(BootIdKept, BootId(config.node.id.0), BootId(rand::random::<u64>() >> 1));
        let port_time = PortTime::with_wall_clock(config.clock, Arc::clone(&platform.wall));
        let clock_guard = GuardedClock::new(port_time.clone());
        let consensus = open_consensus(&config, cluster, clock_guard.clone(), &platform).await?;
        if consensus.with_ledger(Ledger::is_served) {
            serving.cancel();
        }
        let address = config
            .address_of(config.node.id)
            .map(ToString::to_string)
            .unwrap_or_default();
        let node = Self {
            config,
            platform,
            identity,
            cluster,
            promotion,
            boot,
            address,
            consensus,
            host: Arc::new(ArcSwapOption::empty()),
            stop: CancellationToken::new(),
            streams: CancellationToken::new(),
            serving,
            monitor,
            port_time,
            clock_guard,
        };
        Ok((node, incoming, admission))
    }

    /// Completes an interrupted join, then starts the links and heartbeats.
    pub(super) async fn connect_peers(&self, mut admission: Option<Joined>) -> anyhow::Result<Peers> {
        let Self {
            config,
            platform,
            consensus,
            stop,
            ..
        } = self;
        let connector = &platform.connector;
        if admission.is_none() && !config.cluster.join.is_empty() && consensus.membership().borrow().is_empty() {
            // The node got its id, but stopped before it became a member.
            let applicant = applicant(config, consensus.incarnation());
            admission = Some(members::join(&applicant, &config.cluster.join, connector).await?);
        }
        let initial_neighbours =
            admission.map_or_else(|| configured_neighbours(config), |admission| admission.neighbours);
        let neighbours = neighbours::watch_membership(config.node.id, initial_neighbours, consensus, stop);
        let links = Links::start(self.link_identity(), neighbours.clone(), connector, stop);
        let attached_devices = Arc::new(AtomicU32::new(0));
        let archive = config.archive.clone();
        let archive = archive.map(|section| Archive::new(section, Arc::clone(&platform.open_archive)));
        let source = HeartbeatSource {
            cluster: self.cluster,
            node: config.node.id,
            boot: self.boot,
            address: self.address.clone(),
            listens_on: config.node.listen.to_string(),
            capacity: config.node.capacity,
            timing: config.liveness.clone(),
            port_time: self.port_time.clone(),
            // The clock that timestamps log entries.
            stamps: self.clock_guard.clone(),
            memory: platform.memory,
            space: space::watch(config.node.data_dir.clone(), platform, stop.clone()),
            devices: attached_devices.clone(),
            identity: self.identity.clone(),
            archive: archive.clone(),
            promotion: self.promotion.clone(),
        };
        let heartbeats = Heartbeats::start(
            source,
            neighbours,
            connector,
            consensus.clone(),
            self.host.clone(),
            stop,
        );
        Ok(Peers {
            heartbeats,
            archive,
            links,
            attached_devices,
        })
    }

    /// Starts authorization, rate limiting and the security alarms.
    pub(super) fn start_access_control(&self, heartbeats: &Heartbeats) -> Access {
        let Self {
            config,
            consensus,
            monitor,
            port_time,
            stop,
            ..
        } = self;
        let access = Access::new(
            consensus.clone(),
            config.administrator.clone(),
            CallRateLimiter::new(config.limits.calls_per_second),
            port_time.clone(),
            heartbeats.quorum(),
        )
        .monitored_by(monitor.clone());
        supervise!(
            heartbeats.tasks(),
            "security-alarms",
            stop,
            [monitor, consensus],
            monitor.raise_alarms(consensus, stop)
        );
        access
    }

    /// Starts the tasks that derive metrics from the decision log.
    pub(super) fn start_metrics(&self, tasks: &Tasks) -> Metrics {
        let Self {
            config,
            consensus,
            port_time,
            stop,
            ..
        } = self;
        let traces = config.telemetry.as_ref().map(|section| InspectionTracer {
            cluster: self.cluster,
            clock: config.clock,
            releases_percent: section.releases_percent,
        });
        let (call_durations, port) = (RpcDurations::default(), PortMetrics::new(traces));
        supervise!(
            tasks,
            "port-metrics",
            stop,
            [port, consensus],
            port.follow(consensus, stop)
        );
        let last_hour = LastHourStats::default();
        supervise!(
            tasks,
            "lane-statistics",
            stop,
            [last_hour, consensus, port_time],
            last_hour.follow_log(consensus, port_time.now(), stop)
        );
        Metrics {
            call_durations,
            traces,
            port,
            lane_stats: last_hour,
        }
    }

    /// Starts the client of the model servers and their health checks.
    pub(super) fn start_inference(&self, tasks: &Tasks) -> anyhow::Result<Inference> {
        let Self {
            config,
            consensus,
            stop,
            ..
        } = self;
        let (inference, node) = (Inference::new(&config.model_servers)?, config.node.id);
        supervise!(
            tasks,
            "model-servers",
            stop,
            [inference, consensus],
            inference.watch(node, consensus, stop)
        );
        Ok(inference)
    }

    /// Creates the gRPC services, which start their own background tasks.
    pub(super) fn start_services(
        &self,
        peers: &Peers,
        access: &Access,
        metrics: &Metrics,
        inference: &Inference,
        bootstrap_tx: watch::Sender<Option<ClusterId>>,
    ) -> anyhow::Result<GrpcServices> {
        let Self { config, platform, .. } = self;
        Ok(GrpcServices::new(ServiceDependencies {
            inference: inference.clone(),
            cluster: self.cluster,
            // Publishes the cluster id to adopt when another node bootstraps a cluster that includes this node.
            tell: bootstrap_tx,
            address: self.address.clone(),
            connector: Arc::clone(&platform.connector),
            boot: self.boot,
            config: config.clone(),
            consensus: self.consensus.clone(),
            heartbeats: peers.heartbeats.clone(),
            links: peers.links.clone(),
            host: self.host.clone(),
            port_time: self.port_time.clone(),
            attached: Arc::clone(&peers.attached_devices),
            archive: peers.archive.clone(),
            access: access.clone(),
            logins: LoginSettings::new(&config.login, config.clock)?,
            // Records who has read which data.
            looks: AccessLogStore::new(&config.node.data_dir, platform.blocking),
            calls: metrics.call_durations.clone(),
            // The counters that are derived from the decision log.
            counted: metrics.port.clone(),
            last_hour: metrics.lane_stats.clone(),
            identity: self.identity.clone(),
            disk: Arc::clone(&platform.disk),
            faults: platform.faults.clone(),
            translate: platform.translate,
            stop: self.streams.clone(),
        }))
    }

    /// Starts the export of metrics, traces and logs, if a collector is configured.
    pub(super) fn start_exporter(
        &self,
        services: &GrpcServices,
        traces: Option<InspectionTracer>,
        tasks: &Tasks,
    ) -> anyhow::Result<Option<Collector>> {
        let Self {
            config,
            platform,
            consensus,
            stop,
            ..
        } = self;
        let Some((section, traces)) = config.telemetry.as_ref().zip(traces) else {
            return Ok(None);
        };
        let (source, wall) = (services.clone(), Arc::clone(&platform.wall));
        let collector = Collector::start(
            section,
            config,
            move || source.collect_metrics(),
            wall,
            CancellationToken::new(),
        )?;
        services.export_traces_to(traces, collector.clone());
        logging::export_to(traces, collector.clone());
        supervise!(
            tasks,
            "traces",
            stop,
            [collector, consensus],
            trace_export::follow(traces, collector, consensus, stop)
        );
        Ok(Some(collector))
    }

    /// Starts the server. Returns the reporter for its gRPC health checks, and its task.
    pub(super) fn serve(
        &self,
        incoming: Incoming,
        services: GrpcServices,
        access: Access,
        call_durations: RpcDurations,
        heartbeats: &Heartbeats,
    ) -> anyhow::Result<(HealthReporter, ServerTask)> {
        let (health, health_service) = tonic_health::server::health_reporter();
        let server = serve(
            incoming,
            self.identity.clone(),
            &self.platform.pages,
            &self.config,
            &self.consensus,
            services,
            Guard::new(access, call_durations)
                .with_cluster(self.cluster)
                .with_migration(self.consensus.clone(), self.serving.clone())
                .with_trusted_proxies(&self.config.login.trusted_proxies),
            heartbeats.clone(),
            LinkServer::new(self.link_identity(), self.host.clone(), self.streams.clone()),
            health_service,
            self.stop.clone(),
        )?;
        Ok((health, server))
    }

    /// Initializes the Raft group with the configured peers.
    pub(super) async fn bootstrap(&self) -> anyhow::Result<()> {
        let members: BTreeMap<u64, Member> = self
            .config
            .cluster
            .peers
            .iter()
            .map(|peer| (peer.id.0, Member::new(peer.address.to_string())))
            .collect();
        self.consensus
            .initialize(members)
            .await
            .context("bootstrapping the cluster")
    }

    /// Returns a future that waits until the node serves. It then starts the actor host, and the task that notifies it of
    /// leader changes.
    pub(super) fn start_actors(
        &self,
        peers: &Peers,
        inference: Inference,
        blobs: Arc<dyn portcullis_actors::ReadingStore>,
    ) -> StartActors {
        let (config, consensus, stop) = (&self.config, self.consensus.clone(), self.stop.clone());
        let adapter = ConsensusAdapter(consensus.clone());
        let host_services = HostServices {
            proposer: Arc::new(adapter.clone()),
            ledger: Arc::new(adapter),
            link: Arc::new(peers.links.clone()),
            blobs,
            clock: Arc::new(AgreedClock(self.clock_guard.clone())),
            quorum: Arc::new(QuorumWatch(peers.heartbeats.quorum())),
            decoder: Arc::new(ProtobufReadingDecoder),
            algorithms: Arc::new(inference),
        };
        let mut host_config = HostConfig::new(ProcessIdentity {
            node: config.node.id,
            boot: self.boot,
        });
        host_config.capacity = config.node.capacity;
        host_config.version = Version::NEWEST.number();
        host_config.down_after = config.liveness.down;
        host_config.suspect_after = config.liveness.suspect;
        host_config.mailbox = config.limits.mailbox;
        host_config.call_up_ms = config.limits.call_up.as_millis() as u64;
        let tolerance_ms = MIN_CAPTURE_TOLERANCE.as_millis() as f64 * config.clock.speed;
        // The maximum clock skew of a reading's capture time, in port time.
        host_config.capture_off_ms = host_config.capture_off_ms.max(tolerance_ms as u64);
        let (serving, slot, tasks) = (
            self.serving.clone(),
            self.host.clone(),
            peers.heartbeats.tasks().clone(),
        );
        Box::pin(async move {
            serving.cancelled().await;
            let host = Host::start(host_config, host_services)
                .await
                .context("starting the actors")?;
            slot.store(Some(Arc::new(host.clone())));
            supervise!(
                tasks,
                "leadership",
                stop,
                [consensus, host],
                follow_leadership(consensus, host, stop)
            );
            Ok(host)
        })
    }

    fn link_identity(&self) -> LinkIdentity {
        LinkIdentity {
            cluster: self.cluster,
            node: self.config.node.id,
            boot: self.boot,
        }
    }
}

async fn open_consensus(
    config: &NodeConfig,
    cluster: ClusterId,
    clock_guard: GuardedClock,
    platform: &Platform,
) -> anyhow::Result<Consensus> {
    let clock = Arc::new(move || clock_guard.now());
    let mut settings = Settings::new(&config.node.data_dir, cluster, config.node.id.0, clock);
    settings.timing = Timing {
        heartbeat: config.raft.heartbeat,
        election_min: config.raft.election_min,
        election_max: config.raft.election_max,
    };
    settings.snapshot_every = config.raft.snapshot_every;
    settings.keep_entries = config.raft.snapshot_every.saturating_mul(5) / 4;
    settings.queue = config.limits.proposals;
    // The default timeout for a proposal's outcome.
    settings.patience = config.limits.call;
    settings.disk = Arc::clone(&platform.disk);
    settings.log = platform.log.clone();
    settings.open_store = Arc::clone(&platform.open_store);
    settings.blocking = platform.blocking;
    Consensus::open(settings, Arc::clone(&platform.connector))
        .await
        .context("opening the data directory")
}

/// Forwards leader changes to the actor host, because the placement actor runs on the leader.
async fn follow_leadership(consensus: Consensus, host: Host, stop: CancellationToken) {
    let mut leadership = consensus.leadership();
    loop {
        let current = *leadership.borrow_and_update();
        host.leader_changed((current.leader == Some(consensus.node())).then_some(current.term));
        tokio::select! {
            () = stop.cancelled() => return,
            changed = leadership.changed() => if changed.is_err() { return },
        }
    }
}
