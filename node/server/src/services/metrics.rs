//! Collects the metrics of this node, the cluster and the port, and reports readiness.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use portcullis_consensus::Disk;
use portcullis_domain::access::NameKind;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::id::{InspectionNo, NodeId, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::readiness::NotReady;
use portcullis_domain::store_fault::StoreKind;
use portcullis_identity::Identity;
use portcullis_identity::Validity;
use portcullis_ledger::Ledger;

use super::Core;
use crate::archive::Archive;
use crate::backup;
use crate::inference::Inference;
use crate::planning::{AbsentDevices, Outlooks};
use crate::telemetry::calls::RpcDurations;
use crate::telemetry::labels::SiteLabels;
use crate::telemetry::lane_gauges::LaneGauges;
use crate::telemetry::memory::MemoryMetrics;
use crate::telemetry::metric::MetricFamily;
use crate::telemetry::port::PortMetrics;

/// The sources of this node's metrics.
pub(super) struct MetricSources {
    pub(super) core: Arc<Core>,
    pub(super) call_durations: RpcDurations,
    pub(super) port: PortMetrics,
    pub(super) outlooks: Outlooks,
    pub(super) memory: MemoryMetrics,
    pub(super) webhooks: crate::webhooks::Webhooks,
    pub(super) inference: Inference,
    pub(super) archive: Option<Archive>,
    pub(super) identity: Option<Identity>,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) started: tokio::time::Instant,
}

impl MetricSources {
    /// Returns the current value of every metric.
    pub(super) fn collect(&self) -> Vec<MetricFamily> {
        let mut metrics = self.node_metrics();
        metrics.extend(self.memory.metrics(&self.core.consensus));
        metrics.extend(self.certificate_metrics());
        metrics.extend(self.backup_metrics());
        metrics.extend(self.task_metrics());
        metrics.push(self.core.access.monitor().metric());
        metrics.extend(self.peer_metrics());
        metrics.extend(self.standby_metrics());
        metrics.extend(self.core.consensus.with_ledger(|ledger| self.port_metrics(ledger)));
        metrics.extend(self.core.consensus.with_ledger(rollout_metrics));
        metrics.extend(
            self.core
                .consensus
                .with_ledger(|ledger| reading_room_metrics(ledger, self.core.now(ledger))),
        );
        metrics.extend(self.lane_metrics());
        metrics.extend(self.inference.metrics());
        metrics.extend(self.webhooks.metrics());
        metrics.push(self.call_durations.metric());
        metrics
    }

    /// Checks whether clients and load balancers should use this node. The error gives the reason if not.
    pub(super) fn check_ready(&self) -> Result<(), String> {
        if let Some(reason) = self.core.consensus.status().fatal {
            return Err(format!("the node has to stop: {reason}"));
        }
        self.core
            .heartbeats
            .readiness()
            .map_err(|reason| match (reason, self.core.quorum_loss_message()) {
                (NotReady::NoQuorum, Some(detail)) => detail,
                _ => reason.to_string(),
            })
    }

    fn node_metrics(&self) -> Vec<MetricFamily> {
        let core = &self.core;
        let (status, heartbeat) = (core.consensus.status(), core.heartbeats.local_heartbeat());
        let load = &heartbeat.load;
        // A partitioned node still remembers its last leader.
        let has_leader = status.leader.is_some() && *core.heartbeats.quorum().borrow();
        let (replication, personal) = (
            core.consensus.reading_replication_status(),
            core.personal.missing_counts(),
        );
        let personal_lost = personal.lost.unwrap_or(0);
        let stages = core.consensus.commit_stages();
        let stages = [
            ("queue", stages.queue),
            ("agree", stages.agree),
            ("apply", stages.apply),
            ("answer", stages.answer),
        ];
        let stage = |name: &str| vec![("stage", name.to_owned())];
        let version = vec![("version", env!("CARGO_PKG_VERSION").to_owned())];
        let mut metrics = vec![
            MetricFamily::gauge("portcullis_build_info", "Build information of the running binary.")
                .with_point(version, 1.0),
            MetricFamily::gauge("portcullis_uptime_seconds", "Time since the process started.")
                .with_unit("seconds")
                .with_point(Vec::new(), self.started.elapsed().as_secs_f64()),
            MetricFamily::gauge("portcullis_has_quorum", "1 if this node can reach a quorum.")
                .with_value(u64::from(*core.heartbeats.quorum().borrow())),
            MetricFamily::gauge(
                "portcullis_ready",
                "1 if this node is ready to serve, as reported by /readyz.",
            )
            .with_value(u64::from(heartbeat.health.not_ready.is_empty())),
            MetricFamily::gauge("portcullis_raft_has_leader", "1 if this node knows a leader.")
                .with_value(u64::from(has_leader)),
            MetricFamily::gauge("portcullis_raft_is_leader", "1 if this node is the leader.")
                .with_value(u64::from(core.consensus.is_leader())),
            MetricFamily::gauge(
                "portcullis_raft_term",
                "Current Raft term; increases with each election.",
            )
            .with_value(status.term),
            MetricFamily::gauge("portcullis_raft_last", "Index of the last Raft log entry.")
                .with_value(status.last_index.unwrap_or(0)),
            MetricFamily::gauge("portcullis_raft_applied", "Index of the last applied Raft log entry.")
                .with_value(status.applied.unwrap_or(0)),
            MetricFamily::gauge("portcullis_raft_log_bytes", "Size of the Raft log on disk.")
                .with_unit("bytes")
                .with_value(status.raft_bytes),
            MetricFamily::gauge("portcullis_log_entries", "Number of entries in the decision log.")
                .with_value(status.log_size),
            MetricFamily::gauge(
                "portcullis_index_entries",
                "Number of decision log entries indexed by container and time.",
            )
            .with_value(status.indexed),
            MetricFamily::counter(
                "portcullis_commit_stage_seconds",
                "Total time of the commits that this node led, by stage.",
            )
            .with_unit("seconds")
            .with_points(stages.map(|(name, time)| (stage(name), time.total.as_secs_f64()))),
            MetricFamily::counter(
                "portcullis_commit_stages",
                "Number of times each commit stage completed.",
            )
            .with_points(stages.map(|(name, time)| (stage(name), time.count as f64))),
            MetricFamily::gauge("portcullis_actors", "Number of actors running on this node.")
                .with_value(u64::from(load.actors)),
            MetricFamily::gauge("portcullis_devices", "Number of devices attached to this node.")
                .with_value(u64::from(load.devices)),
            MetricFamily::gauge("portcullis_memory_bytes", "Memory used by the process.")
                .with_unit("bytes")
                .with_value(load.memory_bytes),
            MetricFamily::gauge(
                "portcullis_disk_free_bytes",
                "Free space on the disk of the data directory.",
            )
            .with_unit("bytes")
            .with_value(load.disk_free_bytes),
            MetricFamily::gauge("portcullis_disk_bytes", "Total size of the disk of the data directory.")
                .with_unit("bytes")
                .with_value(load.disk_bytes),
            MetricFamily::gauge(
                "portcullis_readings_missing",
                "Raw readings assigned to this node that it does not hold yet.",
            )
            .with_value(replication.missing),
            MetricFamily::gauge("portcullis_readings_alone", "Raw readings stored only on this node.")
                .with_value(replication.alone),
            MetricFamily::gauge(
                "portcullis_readings_lost",
                "Raw readings that are missing from all nodes. Each is counted by one node, so sum over the nodes.",
            )
            .with_value(replication.lost),
            MetricFamily::gauge(
                "portcullis_personal_records_missing",
                "Personal records that this node still has to fetch from other nodes.",
            )
            .with_value(personal.missing.saturating_sub(personal_lost)),
            MetricFamily::gauge(
                "portcullis_personal_records_lost",
                "Personal records that are missing from all nodes. Every node counts them all.",
            )
            .with_value(personal_lost),
            MetricFamily::gauge(
                "portcullis_store_faulty",
                "1 if this store of the node is damaged, unwritable or almost full.",
            )
            .with_points(StoreKind::ALL.map(|store| {
                let faulty = heartbeat.health.store_faults.iter().any(|fault| fault.store == store);
                (
                    vec![("store", store.directory().to_owned())],
                    f64::from(u8::from(faulty)),
                )
            })),
        ];
        if let Some((_, collector)) = core.trace_export.get() {
            let metric = MetricFamily::counter(
                "portcullis_telemetry_dropped",
                "Trace spans and log lines that were not delivered to a collector.",
            );
            metrics.push(metric.with_value(collector.dropped()));
        }
        metrics
    }

    fn certificate_metrics(&self) -> Vec<MetricFamily> {
        let Some(identity) = &self.identity else {
            return Vec::new();
        };
        let seconds = |time: SystemTime| time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64();
        let gauge = |name, help| MetricFamily::gauge(name, help).with_unit("seconds");
        let (node_validity, mut clients) = (identity.validity(), identity.client_validities());
        // Metrics and debug bundles leave the office. The certificate alarm names people instead.
        clients.retain(|(name, _)| name.kind != NameKind::Person);
        let per_client = |time: fn(&Validity) -> SystemTime| {
            clients
                .iter()
                .map(move |(name, validity)| (vec![("name", name.to_string())], seconds(time(validity))))
        };
        vec![
            gauge(
                "portcullis_certificate_end_seconds",
                "Earliest expiry in this node's certificate chain, as Unix time.",
            )
            .with_point(Vec::new(), seconds(node_validity.ends)),
            gauge(
                "portcullis_certificate_start_seconds",
                "Start of validity of the earliest-expiring certificate in this node's chain, as Unix time.",
            )
            .with_point(Vec::new(), seconds(node_validity.starts)),
            gauge(
                "portcullis_client_certificate_end_seconds",
                "Expiry of the certificate that a client presented, as Unix time.",
            )
            .with_points(per_client(|validity| validity.ends)),
            gauge(
                "portcullis_client_certificate_start_seconds",
                "Start of validity of the certificate that a client presented, as Unix time.",
            )
            .with_points(per_client(|validity| validity.starts)),
            gauge(
                "portcullis_crl_next_update_seconds",
                "Next scheduled update of the certificate revocation lists, as Unix time.",
            )
            .with_points(identity.crl_next_update().map(|due| (Vec::new(), seconds(due)))),
            gauge(
                "portcullis_crl_this_update_seconds",
                "Issue time of the newest accepted certificate revocation list, as Unix time.",
            )
            .with_points(identity.crl_issued_at().map(|issued| (Vec::new(), seconds(issued)))),
            MetricFamily::gauge(
                "portcullis_crl_rejected",
                "1 if tls.revoked is unreadable, or has a foreign, older or incomplete list.",
            )
            .with_point(Vec::new(), f64::from(u8::from(identity.crl_problem().is_some()))),
        ]
    }

    /// Returns the metrics of background tasks and projections.
    fn task_metrics(&self) -> Vec<MetricFamily> {
        let size = self.core.consensus.with_ledger(|ledger| ledger.log().size());
        let records = self.core.heartbeats.tasks().stats();
        let point = |task: &str, value: u64| (vec![("task", task.to_owned())], value as f64);
        let panics = records.iter().map(|(task, record)| point(task, record.panics));
        let errors = records.iter().map(|(task, record)| point(task, record.errors));
        let lags = records
            .iter()
            .filter_map(|(task, record)| Some(point(task, size.saturating_sub(record.cursor?))));
        vec![
            MetricFamily::counter("portcullis_task_panics", "Panics of a background task.").with_points(panics),
            MetricFamily::counter("portcullis_task_errors", "Errors after which a projection retried.")
                .with_points(errors),
            MetricFamily::gauge(
                "portcullis_projection_lag_entries",
                "Entries of the decision log that a projection has not processed yet.",
            )
            .with_points(lags),
        ]
    }

    /// Returns the backup and archive metrics.
    fn backup_metrics(&self) -> Vec<MetricFamily> {
        let core = &self.core;
        let (disk, data_dir) = (&*self.disk, &core.config.node.data_dir);
        let seconds = |ms: Option<u64>| ms.unwrap_or(0) as f64 / 1000.0;
        let archive_failing = self
            .archive
            .as_ref()
            .map(|archive| (Vec::new(), f64::from(u8::from(archive.is_failing()))));
        vec![
            MetricFamily::gauge(
                "portcullis_backup_timestamp_seconds",
                "Last successful backup of this node, as Unix time; 0 if there is none.",
            )
            .with_unit("seconds")
            .with_point(Vec::new(), seconds(backup::last_success_ms(disk, data_dir))),
            MetricFamily::gauge(
                "portcullis_backup_off_site_timestamp_seconds",
                "Last successful backup of this node to another site, as Unix time; 0 if there is none.",
            )
            .with_unit("seconds")
            .with_point(Vec::new(), seconds(backup::last_off_site_ms(disk, data_dir))),
            MetricFamily::gauge(
                "portcullis_restore_test_timestamp_seconds",
                "Last test restore on this node that passed, as Unix time; 0 if there is none.",
            )
            .with_unit("seconds")
            .with_point(Vec::new(), seconds(backup::last_restore_test_ms(disk, data_dir))),
            MetricFamily::gauge(
                "portcullis_restore_test_failed",
                "1 if the latest test restore on this node failed.",
            )
            .with_point(
                Vec::new(),
                f64::from(u8::from(backup::restore_test_failed(disk, data_dir))),
            ),
            MetricFamily::gauge(
                "portcullis_archive_failing",
                "1 if this node cannot write to the archive.",
            )
            .with_points(archive_failing),
        ]
    }

    /// Every node reports on every standby, so the series remain while a standby is down.
    fn standby_metrics(&self) -> [MetricFamily; 2] {
        let (core, mut lags, mut off_site) = (&self.core, Vec::new(), Vec::new());
        let view = core.consensus.view();
        let members = view.ledger.roster().filter(|(_, enrolment)| !enrolment.removed);
        let (standbys, voters): (Vec<NodeId>, Vec<NodeId>) = members
            .map(|(node, _)| node)
            .partition(|node| view.ledger.is_standby(*node));
        for node in standbys {
            let (label, lag) = (("standby", node.0.to_string()), core.heartbeats.standby_lag(node));
            // If a standby has not reported its lag, use the time since it last came up or went down as a lower bound.
            let min_lag = view.ledger.node(node).map_or(self.started.elapsed(), |record| {
                core.port_time
                    .rate
                    .real_duration(core.now(&view.ledger).millis_since(record.since))
            });
            for (data, ms) in [
                ("log", lag.log_ms),
                ("personal", lag.personal_ms),
                ("readings", lag.readings_ms),
            ] {
                let seconds = ms.map_or(min_lag.as_secs_f64(), |ms| ms as f64 / 1000.0);
                lags.push((vec![label.clone(), ("data", data.to_owned())], seconds));
            }
            let zone = view.ledger.zone(node);
            let is_off_site = !zone.is_empty() && voters.iter().all(|voter| view.ledger.zone(*voter) != zone);
            off_site.push((vec![label], f64::from(u8::from(is_off_site))));
        }
        [
            MetricFamily::gauge(
                "portcullis_standby_lag_seconds",
                "Replication lag of the standby behind the leader.",
            )
            .with_unit("seconds")
            .with_points(lags),
            MetricFamily::gauge(
                "portcullis_standby_off_site",
                "1 if the standby has a zone that no voter is in.",
            )
            .with_points(off_site),
        ]
    }

    /// Returns the peer heartbeat and clock skew metrics.
    fn peer_metrics(&self) -> Vec<MetricFamily> {
        let heartbeats = &self.core.heartbeats;
        let local_node = self.core.config.node.id;
        let members: Vec<NodeId> = self.core.consensus.members().into_keys().map(NodeId).collect();
        let others = || members.iter().filter(|node| **node != local_node);
        let label = |node: &NodeId| vec![("peer", node.0.to_string())];
        let ages = others()
            .filter_map(|node| Some((label(node), heartbeats.last_received(*node)?.at.elapsed().as_secs_f64())));
        let responsive = others().map(|node| (label(node), f64::from(u8::from(heartbeats.is_responding(*node)))));
        let mut metrics = vec![
            MetricFamily::gauge("portcullis_peer_answers", "1 if the peer responds to this node.")
                .with_points(responsive),
            MetricFamily::gauge(
                "portcullis_peer_heard_seconds",
                "Time since the last contact with the peer.",
            )
            .with_unit("seconds")
            .with_points(ages),
        ];
        if let Some(error) = heartbeats.clock_error_ms(local_node) {
            let metric = MetricFamily::gauge(
                "portcullis_clock_error_seconds",
                "Clock skew of this node; positive if it is ahead of the others.",
            );
            metrics.push(
                metric
                    .with_unit("seconds")
                    .with_point(Vec::new(), error as f64 / 1000.0),
            );
        }
        metrics
    }

    /// Returns the metrics that name terminals and lanes, and the other counters of the decision log.
    fn lane_metrics(&self) -> Vec<MetricFamily> {
        let core = &self.core;
        let ledger = Arc::clone(&core.consensus.view().ledger);
        let (labels, absent) = (
            SiteLabels::new(&ledger),
            AbsentDevices::reported(&ledger, &core.heartbeats),
        );
        let gauges = LaneGauges {
            ledger: &ledger,
            labels: &labels,
            now: core.now(&ledger),
            is_absent: &|lane, device| absent.contains(lane, device),
        };
        let mut metrics = self.port.metrics(&ledger, &labels);
        metrics.push(gauges.alarms());
        // The stale queues and states of a partitioned node would win a `max` over the nodes.
        let has_quorum = *core.heartbeats.quorum().borrow();
        if has_quorum {
            metrics.extend(gauges.metrics());
        }
        if has_quorum && core.consensus.is_leader() {
            metrics.push(gauges.endangered(self.outlooks.endangered()));
        }
        metrics
    }

    fn port_metrics(&self, ledger: &Ledger) -> Vec<MetricFamily> {
        let now = self.core.now(ledger);
        let drill = ledger
            .drill(now)
            .map(|drill| (vec![("drill", drill.name.clone())], 1.0));
        let mut stages: BTreeMap<&'static str, u64> = BTreeMap::new();
        let mut longest_wait_ms = 0;
        let open = ledger.inspections_from(InspectionNo(0));
        for inspection in open.filter(|inspection| !inspection.is_exercise() && !inspection.equipment.is_placeholder())
        {
            *stages.entry(inspection.stage.as_str()).or_default() += 1;
            if inspection.stage == Stage::Queued {
                longest_wait_ms =
                    longest_wait_ms.max(now.millis_since(inspection.announced_at.max(inspection.ready_at)));
            }
        }
        let mut lanes = BTreeMap::from([("open", 0), ("closed", 0), ("unserved", 0)]);
        for (id, lane) in ledger.lanes() {
            let is_running = ledger
                .placement(&ActorKey::Lane(id))
                .is_some_and(|placement| placement.live);
            let state = match (lane.open, is_running) {
                (false, _) => "closed",
                (true, true) => "open",
                (true, false) => "unserved",
            };
            *lanes.entry(state).or_default() += 1;
        }
        let mut alarms: BTreeMap<&'static str, u64> = BTreeMap::new();
        let is_active = |key: &AlarmKey| ledger.alarms().is_raised(key);
        for (key, _) in ledger.alarms().iter().filter(|(key, _)| is_active(key)) {
            *alarms.entry(key.kind()).or_default() += 1;
        }
        let labelled = |label: &'static str, counts: BTreeMap<&'static str, u64>| {
            counts
                .into_iter()
                .map(move |(value, count)| (vec![(label, value.to_owned())], count as f64))
        };
        vec![
            MetricFamily::gauge(
                "portcullis_cluster_version",
                "Cluster version, which determines the rules and formats in effect.",
            )
            .with_value(u64::from(ledger.version())),
            MetricFamily::gauge("portcullis_inspections", "Open inspections, by stage.").with_points(labelled("stage", stages)),
            MetricFamily::gauge(
                "portcullis_oldest_queued_seconds",
                "Time since the announcement or later ready time of the container that has waited longest for a lane, on \
                 the port's clock.",
            )
            .with_unit("seconds")
            .with_point(Vec::new(), longest_wait_ms as f64 / 1000.0),
            MetricFamily::gauge(
                "portcullis_lanes",
                "Lanes, by state; unserved lanes are open but not running on any node.",
            )
            .with_points(labelled("state", lanes)),
            MetricFamily::gauge("portcullis_alarms", "Active alarms, by subject.").with_points(labelled("about", alarms)),
MetricFamily::gauge("portcullis_releases_frozen", "1 while releases are frozen after a restore, until two officers confirm.").with_value(u64::from(ledger.is_frozen())),
            MetricFamily::gauge("portcullis_drill", "1 for the running drill.").with_points(drill),
            MetricFamily::counter(
                "portcullis_fenced",
                "Commands rejected because the actor had lost its placement.",
            )
            .with_value(ledger.fenced_command_count()),
        ]
    }
}

fn reading_room_metrics(ledger: &Ledger, now: Timestamp) -> [MetricFamily; 3] {
    let backlog = ledger.review_backlog();
    let longest_wait_ms = backlog.oldest.map_or(0, |at| now.millis_since(at));
    // `first` and `second` count the images that wait for their first or second analyst.
    let open = backlog.first + backlog.second + backlog.allocated + backlog.disputed;
    [
        MetricFamily::gauge(
            "portcullis_image_reviews_open",
            "Images that wait for an analyst or a senior officer.",
        )
        .with_value(open as u64),
        MetricFamily::gauge(
            "portcullis_image_review_oldest_seconds",
            "Age of the oldest open image review, on the port's clock.",
        )
        .with_unit("seconds")
        .with_value(longest_wait_ms / 1000),
        MetricFamily::gauge("portcullis_image_analysts_on_duty", "Image analysts on duty.")
            .with_value(ledger.analysts_on_duty().count() as u64),
    ]
}

/// Returns the metrics of the current or latest rollout run.
fn rollout_metrics(ledger: &Ledger) -> [MetricFamily; 3] {
    let rollout = ledger.rollout();
    let running = [("shadow", false), ("canary", true)].map(|(mode, canary)| {
        let is_running = rollout.running().is_some_and(|run| run.canary.is_some() == canary);
        (vec![("mode", mode.to_owned())], f64::from(u8::from(is_running)))
    });
    let counts = rollout.run.iter().map(|run| &run.tally).flat_map(|tally| {
        [
            ("compared", tally.containers()),
            ("active_held", tally.active_held()),
            ("candidate_held", tally.candidate_held()),
            ("disagreed", tally.disagreement_count()),
            ("nuclear", tally.nuclear),
            ("skipped", tally.skipped),
        ]
    });
    [
        MetricFamily::gauge(
            "portcullis_rollout_running",
            "1 while a candidate policy runs in this mode.",
        )
        .with_points(running),
        MetricFamily::gauge(
            "portcullis_rollout_containers",
            "Containers of the current or latest shadow or canary run, by result.",
        )
        .with_points(counts.map(|(result, count)| (vec![("result", result.to_owned())], count as f64))),
        MetricFamily::gauge("portcullis_observe_only_lanes", "Number of observe-only lanes.")
            .with_value(rollout.observing.len() as u64),
    ]
}
