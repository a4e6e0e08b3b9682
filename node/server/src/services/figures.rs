//! How this node, the cluster and the port are, as figures for whoever watches over them.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::id::{InspectionNo, NodeId};
use portcullis_domain::inspection::Stage;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::readiness::NotReady;
use portcullis_identity::Validity;

use super::Gateway;
use crate::backup;
use crate::telemetry::figure::Figure;

impl Gateway {
    /// Everything that is known now.
    pub fn figures(&self) -> Vec<Figure> {
        let mut figures = self.of_node();
        figures.extend(self.of_certificates());
        figures.extend(self.of_safekeeping());
        figures.extend(self.of_tasks());
        figures.push(self.inner.access.monitor().figure());
        figures.extend(self.of_neighbours());
        figures.extend(self.inner.consensus.peek(|ledger| self.of_port(ledger)));
        figures.extend(self.inner.counted.figures());
        figures.push(self.inner.calls.figure());
        figures
    }

    /// Whether clients and load balancers should come here, and else why not.
    pub fn is_ready(&self) -> Result<(), String> {
        if let Some(why) = self.inner.consensus.status().fatal {
            return Err(format!("the node has to stop: {why}"));
        }
        self.inner
            .heartbeats
            .readiness()
            .map_err(|why| match (why, self.no_majority()) {
                (NotReady::NoQuorum, Some(counted)) => counted,
                _ => why.to_string(),
            })
    }

    fn of_node(&self) -> Vec<Figure> {
        let inner = &self.inner;
        let (status, own) = (inner.consensus.status(), inner.heartbeats.own());
        let load = &own.load;
        // Whoever is cut off still remembers one.
        let has_leader = status.leader.is_some() && *inner.heartbeats.quorum().borrow();
        let copies = inner.consensus.copies();
        let stages = inner.consensus.commit_stages();
        let stages = [
            ("queue", stages.queue),
            ("agree", stages.agree),
            ("apply", stages.apply),
            ("answer", stages.answer),
        ];
        let stage = |name: &str| vec![("stage", name.to_owned())];
        let version = vec![("version", env!("CARGO_PKG_VERSION").to_owned())];
        let mut figures = vec![
            Figure::gauge("portcullis_build_info", "The program that runs.").at(version, 1.0),
            Figure::gauge("portcullis_uptime_seconds", "Time since the process started.")
                .in_unit("seconds")
                .at(Vec::new(), inner.started.elapsed().as_secs_f64()),
            Figure::gauge(
                "portcullis_has_quorum",
                "1 if a majority of the nodes answers this one.",
            )
            .is(u64::from(*inner.heartbeats.quorum().borrow())),
            Figure::gauge("portcullis_ready", "1 if this node can serve, as /readyz says.")
                .is(u64::from(own.health.not_ready.is_empty())),
            Figure::gauge("portcullis_raft_has_leader", "1 if this node knows a leader.").is(u64::from(has_leader)),
            Figure::gauge("portcullis_raft_is_leader", "1 if this node leads.").is(u64::from(inner.consensus.leads())),
            Figure::gauge("portcullis_raft_term", "The newest term: it grows with each election.").is(status.term),
            Figure::gauge("portcullis_raft_last", "Last entry of the Raft log.").is(status.last_index.unwrap_or(0)),
            Figure::gauge("portcullis_raft_applied", "Last entry that is applied.").is(status.applied.unwrap_or(0)),
            Figure::gauge("portcullis_raft_log_bytes", "The Raft log on the disk.")
                .in_unit("bytes")
                .is(status.raft_bytes),
            Figure::gauge("portcullis_log_entries", "Entries of the decision log.").is(status.log_size),
            Figure::gauge(
                "portcullis_index_entries",
                "Of those, how many can be found by container and time.",
            )
            .is(status.indexed),
            Figure::counter(
                "portcullis_commit_stage_seconds",
                "Time of all commits that this node led, by stage.",
            )
            .in_unit("seconds")
            .with(stages.map(|(name, time)| (stage(name), time.total.as_secs_f64()))),
            Figure::counter("portcullis_commit_stages", "How often each stage was passed.")
                .with(stages.map(|(name, time)| (stage(name), time.count as f64))),
            Figure::gauge("portcullis_actors", "Actors that this node runs.").is(u64::from(load.actors)),
            Figure::gauge("portcullis_devices", "Devices that are attached to it.").is(u64::from(load.devices)),
            Figure::gauge("portcullis_memory_bytes", "Memory of the process.")
                .in_unit("bytes")
                .is(load.memory_bytes),
            Figure::gauge("portcullis_disk_free_bytes", "Room on the disk of the data folder.")
                .in_unit("bytes")
                .is(load.disk_free_bytes),
            Figure::gauge("portcullis_disk_bytes", "All of that disk.")
                .in_unit("bytes")
                .is(load.disk_bytes),
            Figure::gauge(
                "portcullis_readings_missing",
                "Raw readings that belong on this node and are not there yet.",
            )
            .is(copies.missing),
            Figure::gauge("portcullis_readings_alone", "Raw readings that are on this node alone.").is(copies.alone),
            Figure::gauge(
                "portcullis_readings_lost",
                "Raw readings that are on no node any more. Each is counted by one node, so sum over the nodes.",
            )
            .is(copies.lost),
        ];
        if let Some((_, collector)) = inner.traced.get() {
            let figure = Figure::counter(
                "portcullis_telemetry_dropped",
                "Steps of traces and log lines that no collector got.",
            );
            figures.push(figure.is(collector.dropped()));
        }
        figures
    }

    fn of_certificates(&self) -> Vec<Figure> {
        let Some(identity) = &self.inner.identity else {
            return Vec::new();
        };
        let seconds = |time: SystemTime| time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64();
        let gauge = |name, help| Figure::gauge(name, help).in_unit("seconds");
        let (own, clients) = (identity.validity(), identity.clients());
        let of_clients = |time: fn(&Validity) -> SystemTime| {
            clients
                .iter()
                .map(move |(name, validity)| (vec![("name", name.to_string())], seconds(time(validity))))
        };
        vec![
            gauge(
                "portcullis_certificate_end_seconds",
                "When the first certificate of this node's chain expires, since 1970.",
            )
            .at(Vec::new(), seconds(own.ends)),
            gauge(
                "portcullis_certificate_start_seconds",
                "When that certificate became valid, since 1970.",
            )
            .at(Vec::new(), seconds(own.starts)),
            gauge(
                "portcullis_client_certificate_end_seconds",
                "When the certificate that a client has shown expires, since 1970.",
            )
            .with(of_clients(|validity| validity.ends)),
            gauge(
                "portcullis_client_certificate_start_seconds",
                "When that certificate became valid, since 1970.",
            )
            .with(of_clients(|validity| validity.starts)),
            gauge(
                "portcullis_crl_next_update_seconds",
                "When the revocation lists are due to be replaced, since 1970.",
            )
            .with(identity.lists_due().map(|due| (Vec::new(), seconds(due)))),
        ]
    }

    /// Background tasks and projections.
    fn of_tasks(&self) -> Vec<Figure> {
        let size = self.inner.consensus.peek(|ledger| ledger.log().size());
        let records = self.inner.heartbeats.tasks().records();
        let point = |task: &str, value: u64| (vec![("task", task.to_owned())], value as f64);
        let panics = records.iter().map(|(task, record)| point(task, record.panics));
        let lags = records
            .iter()
            .filter_map(|(task, record)| Some(point(task, size.saturating_sub(record.cursor?))));
        vec![
            Figure::counter("portcullis_task_panics", "Panics of a background task.").with(panics),
            Figure::gauge(
                "portcullis_projection_lag_entries",
                "Entries of the decision log that a projection has not processed yet.",
            )
            .with(lags),
        ]
    }

    /// Backups and the archive.
    fn of_safekeeping(&self) -> Vec<Figure> {
        let inner = &self.inner;
        let backed_up = backup::last_made_ms(&*inner.disk, &inner.config.node.data_dir).unwrap_or(0);
        let fails = inner
            .archive
            .as_ref()
            .map(|archive| (Vec::new(), f64::from(u8::from(archive.is_failing()))));
        vec![
            Figure::gauge(
                "portcullis_backup_timestamp_seconds",
                "When this node was last backed up without error, since 1970; 0 if never.",
            )
            .in_unit("seconds")
            .at(Vec::new(), backed_up as f64 / 1000.0),
            Figure::gauge(
                "portcullis_archive_failing",
                "1 if this node cannot write to the archive.",
            )
            .with(fails),
        ]
    }

    /// The other nodes, as this one hears them.
    fn of_neighbours(&self) -> Vec<Figure> {
        let heartbeats = &self.inner.heartbeats;
        let me = self.inner.config.node.id;
        let members: Vec<NodeId> = self.inner.consensus.members().into_keys().map(NodeId).collect();
        let others = || members.iter().filter(|node| **node != me);
        let label = |node: &NodeId| vec![("peer", node.0.to_string())];
        let ages = others().filter_map(|node| Some((label(node), heartbeats.heard(*node)?.at.elapsed().as_secs_f64())));
        let answers = others().map(|node| (label(node), f64::from(u8::from(heartbeats.answers(*node)))));
        let mut figures = vec![
            Figure::gauge("portcullis_peer_answers", "1 if another node answers this one.").with(answers),
            Figure::gauge("portcullis_peer_heard_seconds", "Time since another node was heard.")
                .in_unit("seconds")
                .with(ages),
        ];
        if let Some(error) = heartbeats.clock_error_ms(me) {
            let figure = Figure::gauge(
                "portcullis_clock_error_seconds",
                "How far this node's clock is ahead of the others.",
            );
            figures.push(figure.in_unit("seconds").at(Vec::new(), error as f64 / 1000.0));
        }
        figures
    }

    fn of_port(&self, ledger: &Ledger) -> Vec<Figure> {
        let now = self.now(ledger);
        let drill = ledger
            .drill(now)
            .map(|drill| (vec![("drill", drill.name.clone())], 1.0));
        let mut stages: BTreeMap<&'static str, u64> = BTreeMap::new();
        let mut oldest = 0;
        let open = ledger.inspections_from(InspectionNo(0));
        for inspection in open.filter(|inspection| !inspection.is_simulated()) {
            *stages.entry(inspection.stage.as_str()).or_default() += 1;
            if inspection.stage == Stage::Queued {
                oldest = oldest.max(now.millis_since(inspection.announced_at));
            }
        }
        let mut lanes = BTreeMap::from([("open", 0), ("closed", 0), ("unserved", 0)]);
        for (id, lane) in ledger.lanes() {
            let served = ledger
                .placement(&ActorKey::Lane(id))
                .is_some_and(|placement| placement.live);
            let state = match (lane.open, served) {
                (false, _) => "closed",
                (true, true) => "open",
                (true, false) => "unserved",
            };
            *lanes.entry(state).or_default() += 1;
        }
        let mut alarms: BTreeMap<&'static str, u64> = BTreeMap::new();
        let wants_answer = |key: &AlarmKey| ledger.alarms().stands(key);
        for (key, _) in ledger.alarms().iter().filter(|(key, _)| wants_answer(key)) {
            *alarms.entry(key.kind()).or_default() += 1;
        }
        let by = |label: &'static str, counts: BTreeMap<&'static str, u64>| {
            counts
                .into_iter()
                .map(move |(value, count)| (vec![(label, value.to_owned())], count as f64))
        };
        vec![
            Figure::gauge("portcullis_cluster_version", "The rules and formats that hold.")
                .is(u64::from(ledger.version())),
            Figure::gauge("portcullis_inspections", "Open inspections, by stage.").with(by("stage", stages)),
            Figure::gauge(
                "portcullis_oldest_queued_seconds",
                "Time of the port's clock since the container was announced that waits longest for a lane.",
            )
            .in_unit("seconds")
            .at(Vec::new(), oldest as f64 / 1000.0),
            Figure::gauge(
                "portcullis_lanes",
                "Lanes, by state; unserved ones are open and no node runs them.",
            )
            .with(by("state", lanes)),
            Figure::gauge(
                "portcullis_alarms",
                "Alarms whose cause still stands, by what they are about.",
            )
            .with(by("about", alarms)),
            Figure::gauge("portcullis_drill", "1 for the drill that is under way.").with(drill),
            Figure::counter("portcullis_fenced", "Commands of actors that had lost their placement.")
                .is(ledger.fenced()),
        ]
    }
}
