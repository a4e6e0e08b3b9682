//! The gRPC services for port operators, terminal systems, devices, auditors and SREs. They contain no screening rules:
//! [`GrpcServices`] decodes each request and delegates it to the component that owns the relevant state.

mod access;
mod access_log;
mod access_log_copies;
mod alarms;
mod attach;
mod audit;
mod backpressure;
mod cases;
mod casework;
mod checkpoints;
mod closed;
mod cluster;
mod compliance;
mod component;
mod copies;
mod documents;
mod drills;
mod examinations;
mod holds;
mod inspections;
mod installation;
mod jobs;
mod lane_routing;
mod lanes;
mod leases;
mod log;
mod login;
mod mail;
mod membership;
mod metrics;
mod officer_statistics;
mod pilot;
mod planning;
mod policies;
mod policy_dry_run;
mod practice;
mod privacy;
mod reading_room;
mod readings;
mod recovery;
mod reports;
mod request;
mod rollout;
mod rules;
mod scans;
mod search;
mod selections;
mod sharing;
mod similar;
mod submit;
mod targeting;
mod terminal;
mod traces;
mod uploads;
mod users;
mod visits;
mod watch;
mod watchlists;
mod webhooks;

use std::sync::atomic::{AtomicU32, AtomicU64};
use std::sync::{Arc, OnceLock};

use portcullis_config::NodeConfig;
use portcullis_consensus::{Connector, Consensus, Disk};
use portcullis_domain::id::{BootId, ClusterId};
use portcullis_identity::Identity;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use self::component::Component;
pub use self::documents::offline::document_commands;
pub use self::readings::AS_STORED_HEADER;
pub(crate) use self::readings::ReadingExpander;
use self::request::{
    Core, LedgerRead, READ_RETRY_DELAY, RpcContext, at_capacity, read_error_status, refusal_status, write_error_status,
};
use crate::access::Access;
use crate::access_log::AccessLogStore;
use crate::archive::Archive;
use crate::clock::PortTime;
use crate::heartbeat::Heartbeats;
use crate::instruction_feed::InstructionFeed;
use crate::last_hour::LastHourStats;
use crate::link::{HostSlot, Links};
use crate::login::LoginSettings;
use crate::personal::PersonalData;
use crate::platform::faults::Faults;
use crate::search::SearchIndex;
use crate::tasks::supervise;
use crate::telemetry::calls::RpcDurations;
use crate::telemetry::collector::Collector;
use crate::telemetry::metric::MetricFamily;
use crate::telemetry::port::PortMetrics;
use crate::telemetry::trace::InspectionTracer;

/// The gRPC adapter of a node: implements every public service. Clones share the components.
#[derive(Clone)]
pub struct GrpcServices {
    core: Component<Core>,
    access_log: Component<access_log::AccessRecorder>,
    authenticator: Component<users::Authenticator>,
    checkpoints: Component<checkpoints::Checkpoints>,
    devices: Component<attach::Devices>,
    documents: Component<documents::DocumentIntake>,
    drills: Component<drills::Drills>,
    /// The versions of watch lists that are published to partner agencies.
    editions: Component<sharing::EditionCache>,
    instructions: Component<InstructionFeed>,
    lane_stats: Component<LastHourStats>,
    leases: Component<leases::Leases>,
    watch_lists: Component<crate::selector::WatchListIndexes>,
    members: Component<membership::MembershipManager>,
    metrics: Component<metrics::MetricSources>,
    node: Component<cluster::LocalNode>,
    outlooks: Component<crate::planning::Outlooks>,
    queries: Component<search::IndexQueries>,
    readings: Component<readings::Readings>,
    scans: Component<scans::Scans>,
    sessions: Component<login::Sessions>,
    watchers: Component<watch::Watchers>,
    webhooks: Component<crate::webhooks::Webhooks>,
}

/// The node components that the services depend on.
pub struct ServiceDependencies {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// Publishes the cluster id to adopt when another node bootstraps a cluster that includes this node.
    pub tell: tokio::sync::watch::Sender<Option<ClusterId>>,
    /// This node's advertised address.
    pub address: String,
    /// Opens gRPC channels to other nodes.
    pub connector: Connector,
    /// The boot id of this process.
    pub boot: BootId,
    /// The node's configuration.
    pub config: NodeConfig,
    /// Translates the texts of e-mail.
    pub translate: crate::platform::Translator,
    /// The handle to Raft and the replicated ledger.
    pub consensus: Consensus,
    /// Tracks the liveness and health of the nodes.
    pub heartbeats: Heartbeats,
    /// Links to the other nodes.
    pub links: Links,
    /// The host of this node's actors.
    pub host: HostSlot,
    /// The port's clock.
    pub port_time: PortTime,
    /// Counts attached devices.
    pub attached: Arc<AtomicU32>,
    /// The port's archive, if configured on this node.
    pub archive: Option<Archive>,
    /// Authorizes callers.
    pub access: Access,
    /// Login settings and the identity provider.
    pub logins: LoginSettings,
    /// This node's access log.
    pub looks: AccessLogStore,
    /// The model servers.
    pub inference: crate::inference::Inference,
    /// RPC latency metrics.
    pub calls: RpcDurations,
    /// Metrics on port activity.
    pub counted: PortMetrics,
    /// Lane statistics for the last hour.
    pub last_hour: LastHourStats,
    /// This node's TLS identity, if it has a certificate.
    pub identity: Option<Identity>,
    /// The file system that holds the data directory.
    pub disk: Arc<dyn Disk>,
    /// The faults that drills inject into this node.
    pub faults: Faults,
    /// Cancelled on shutdown, which ends every stream.
    pub stop: CancellationToken,
}

impl GrpcServices {
    /// Creates the services and starts the personal data store and the selector. Also starts the search index if the
    /// data directory is on a real file system.
    pub fn new(deps: ServiceDependencies) -> Self {
        let started = tokio::time::Instant::now();
        let personal = PersonalData::start(
            deps.cluster,
            &deps.config,
            Arc::clone(&deps.disk),
            &deps.consensus,
            &deps.connector,
            &deps.heartbeats,
            &deps.stop,
        );
        let index = SearchIndex::new(&deps.config.node.data_dir, deps.heartbeats.store_health().clone());
        let watch_lists = crate::selector::start(
            &deps.consensus,
            &personal,
            &deps.heartbeats,
            &deps.port_time,
            &deps.config,
            deps.disk.is_real().then(|| index.clone()),
            &deps.stop,
        );
        let lists = watch_lists.clone();
        // Collectors are the hauliers, drivers and vehicles that pick up containers.
        personal.screen_collectors_with(Box::new(move |ledger, names| lists.screen_names(ledger, names)));
        let (time_zone, tasks) = (&deps.config.time_zone, deps.heartbeats.tasks());
        crate::mail::start(&deps.consensus, &personal, time_zone, deps.translate, tasks, &deps.stop);
        let outlooks = crate::planning::start(
            &deps.consensus,
            &deps.heartbeats,
            &deps.port_time,
            time_zone,
            &deps.stop,
        );
        let feed = InstructionFeed::start(&deps.consensus, &deps.port_time, deps.heartbeats.tasks(), &deps.stop);
        let webhooks = crate::webhooks::Webhooks::start(
            deps.cluster,
            &deps.config,
            (&deps.consensus, &feed),
            &personal,
            &deps.port_time,
            deps.heartbeats.tasks(),
            &deps.stop,
        );
        let shared = Arc::new(Core {
            cluster: deps.cluster,
            config: deps.config,
            consensus: deps.consensus,
            connector: deps.connector,
            heartbeats: deps.heartbeats,
            access: deps.access,
            port_time: deps.port_time,
            personal,
            translate: deps.translate,
            trace_export: OnceLock::new(),
            stop: deps.stop,
        });
        let Core {
            config,
            consensus,
            heartbeats,
            port_time,
            stop,
            ..
        } = &*shared;
        if deps.disk.is_real() {
            supervise!(
                heartbeats.tasks(),
                "search-index",
                stop,
                [index, consensus],
                index.follow(consensus, stop)
            );
            let scrubber = crate::scrub::Scrubber {
                data_dir: config.node.data_dir.clone(),
                consensus: consensus.clone(),
                search: index.clone(),
                access_log: deps.looks.clone(),
                health: heartbeats.store_health().clone(),
            };
            supervise!(heartbeats.tasks(), "scrub", stop, [scrubber], scrubber.run(stop));
            supervise!(
                heartbeats.tasks(),
                "fairness",
                stop,
                [index, consensus, port_time],
                crate::fairness::watch(consensus, index, port_time, stop)
            );
        }
        supervise!(
            heartbeats.tasks(),
            "image-allocator",
            stop,
            [consensus, port_time],
            crate::image_allocator::watch(consensus, port_time, stop)
        );
        let core = || Arc::clone(&shared);
        let readings = Arc::new(readings::Readings {
            core: core(),
            archive: deps.archive.clone(),
            reader_permits: Arc::new(Semaphore::new(readings::MAX_READERS)),
        });
        let recorder = Arc::new(access_log::AccessRecorder {
            core: core(),
            store: deps.looks,
        });
        // Only callers with a certificate or a session are recorded.
        if deps.identity.is_some() && deps.disk.is_real() {
            supervise!(
                heartbeats.tasks(),
                "access-log-copies",
                stop,
                [recorder],
                recorder.copy_until_stopped(stop)
            );
        }
        Self {
            access_log: Component::new(recorder),
            authenticator: Component::new(users::Authenticator::new(core(), deps.logins.clone())),
            checkpoints: Component::new(checkpoints::Checkpoints::start(core())),
            devices: Component::new(attach::Devices {
                core: core(),
                boot: deps.boot,
                host: deps.host.clone(),
                links: deps.links,
                placements: lane_routing::follow(consensus.clone(), stop.clone()),
                slots: Arc::new(Semaphore::new(config.limits.attached_devices)),
                attached_count: deps.attached,
                next_ping_nonce: AtomicU64::new(1),
                faults: deps.faults.clone(),
            }),
            documents: Component::new(documents::DocumentIntake::new()),
            drills: Component::new(drills::Drills {
                core: core(),
                faults: deps.faults,
                has_certificate: deps.identity.is_some(),
            }),
            editions: Component::new(sharing::EditionCache::default()),
            instructions: Component::new(feed),
            lane_stats: Component::new(deps.last_hour),
            outlooks: Component::new(outlooks.clone()),
            leases: Component::new(leases::Leases::default()),
            watch_lists: Component::new(watch_lists),
            members: Component::new(membership::MembershipManager {
                core: core(),
                address: deps.address.clone(),
                cluster_id_tx: deps.tell,
            }),
            metrics: Component::new(metrics::MetricSources {
                core: core(),
                call_durations: deps.calls,
                port: deps.counted,
                outlooks,
                memory: Default::default(),
                webhooks: webhooks.clone(),
                inference: deps.inference.clone(),
                archive: deps.archive.clone(),
                identity: deps.identity,
                disk: deps.disk,
                started,
            }),
            node: Component::new(cluster::LocalNode {
                core: core(),
                address: deps.address,
                host: deps.host,
                started,
            }),
            queries: Component::new(search::IndexQueries { core: core(), index }),
            scans: Component::new(scans::Scans::new(core(), Arc::clone(&readings), deps.inference)),
            readings: Component::new(readings),
            sessions: Component::new(login::Sessions {
                core: core(),
                logins: deps.logins,
            }),
            webhooks: Component::new(webhooks),
            watchers: Component::new(watch::Watchers {
                core: core(),
                slots: Arc::new(Semaphore::new(config.limits.watchers)),
            }),
            core: Component::new(core()),
        }
    }

    /// Exports this node's trace spans to `collector`. Only the first call has an effect.
    pub(crate) fn export_traces_to(&self, traces: InspectionTracer, collector: Collector) {
        let _ = self.core.trace_export.set((traces, collector));
    }

    /// Returns this node's personal data store.
    pub(crate) fn personal_data(&self) -> PersonalData {
        self.core.personal.clone()
    }

    /// Returns all metrics of this node.
    pub(crate) fn collect_metrics(&self) -> Vec<MetricFamily> {
        self.metrics.collect()
    }

    /// Checks whether clients and load balancers should use this node. The error gives the reason if not.
    pub fn is_ready(&self) -> Result<(), String> {
        self.metrics.check_ready()
    }
}
