//! `bench inspect`: measures complete inspections through the actors. Containers are announced at a steady rate, called
//! up to lanes with simulated devices, scanned, assessed and concluded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use portcullis_command::global::GlobalOptions;
use portcullis_config::PortClock;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_local::cluster::{Cluster, ClusterSpec};
use portcullis_local::simulated_port::{
    Nodes, SimulatedPort, WatchedEvent, announce, demo_lanes, follow_log, start_devices,
};
use portcullis_server::clock::unix_ms;
use portcullis_simulator::SensorSet;
use tokio::sync::mpsc;
use tokio::time::{Instant, interval, sleep_until};
use tokio_util::sync::CancellationToken;

use super::harness::Harness;
use super::report::{LoadResult, Ratio, Report, Results, Round};
use super::system::{System, SystemKind};
use super::tally::Tally;
use crate::args::InspectArgs;

/// Maximum wait for every actor to be placed on a node.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum wait for outstanding conclusions after the run ends.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Time excluded from the measurement after a node is killed.
const SETTLING_TIME: Duration = Duration::from_secs(10);
/// How long a container occupies its lane, in simulated seconds. Most of it is driving time.
pub(super) const LANE_CYCLE_S: f64 = 80.0;
/// Ratio of lane capacity to offered load.
pub(super) const LANE_HEADROOM: f64 = 1.6;
const WARM_UP: Duration = Duration::from_secs(3);

/// The latency of one conclusion.
struct ConclusionSample {
    /// When the conclusion was observed.
    at: Instant,
    /// Time since the last device finished sending readings for the pass.
    since_devices_done: Duration,
    /// Time since the evidence was observed in the log.
    since_evidence_recorded: Option<Duration>,
}

/// The observed progress of all inspections, by inspection number.
#[derive(Default)]
struct Observations {
    announced: BTreeSet<u64>,
    devices_done: BTreeMap<u64, Instant>,
    evidence_recorded_at: BTreeMap<u64, Instant>,
    samples: Vec<ConclusionSample>,
    duplicate_conclusions: u64,
    concluded: BTreeSet<u64>,
}

impl Observations {
    fn record(&mut self, event: &WatchedEvent, at: Instant) {
        let Some(inspection) = event.inspections.first().copied() else {
            return;
        };
        match event.kind.as_str() {
            "announced" => {
                self.announced.insert(inspection);
            }
            "evidence_recorded" => {
                self.evidence_recorded_at.insert(inspection, at);
            }
            "concluded" => {
                if !self.concluded.insert(inspection) {
                    self.duplicate_conclusions += 1;
                }
                // Without a completed pass, for example if every attempt was aborted, there is no start time.
                if let Some(devices_done_at) = self.devices_done.remove(&inspection) {
                    self.samples.push(ConclusionSample {
                        at,
                        since_devices_done: at.saturating_duration_since(devices_done_at),
                        since_evidence_recorded: self
                            .evidence_recorded_at
                            .remove(&inspection)
                            .map(|recorded| at.saturating_duration_since(recorded)),
                    });
                }
            }
            _ => {}
        }
    }

    fn open_count(&self) -> usize {
        self.announced.len() - self.concluded.intersection(&self.announced).count()
    }
}

/// Runs `bench inspect`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &InspectArgs) -> anyhow::Result<Report> {
    let cluster_args = &args.bed;
    anyhow::ensure!(
        !global.endpoints_given,
        "bench inspect starts its own nodes, lanes and devices: omit --endpoint"
    );
    anyhow::ensure!(!cluster_args.tls, "bench inspect does not support --tls");
    if args.node_down {
        anyhow::ensure!(
            args.seconds >= 25.0,
            "--node-down needs --seconds 25 or more: the node is killed halfway, and the next 10 s are not measured"
        );
        anyhow::ensure!(
            cluster_args.nodes >= 3,
            "--node-down needs --nodes 3 or more, to keep a quorum"
        );
    }
    harness.start_progress(args.seconds.ceil() as u64);
    harness.set_message("starting");
    let speed = args
        .speed
        .unwrap_or_else(|| args.rate * LANE_CYCLE_S * LANE_HEADROOM / f64::from(args.lanes));
    let clock = PortClock {
        origin: Timestamp(unix_ms()),
        epoch_ms: unix_ms(),
        speed,
    };
    let cluster = Cluster::prepare(&ClusterSpec {
        tls: false,
        dir: harness.dir().to_owned(),
        nodes: cluster_args.nodes,
        lanes: demo_lanes(args.lanes, SensorSet::Basic)?,
        port: 0,
        clock,
        // Keep the production timeouts for failure detection.
        hasty: false,
        set: cluster_args.set.clone(),
    })?;
    let Cluster { nodes, lanes, keys, .. } = cluster;
    harness.add_system(System::from_servers(SystemKind::Portcullis, nodes), &args.bed)?;
    let system = &mut harness.systems[0];
    system.start().await?;
    let nodes = Nodes::new(&system.addresses.values().cloned().collect::<Vec<_>>());
    wait_for_actor_placement(&nodes, lanes.len()).await?;

    let stop = CancellationToken::new();
    let _stop_guard = stop.clone().drop_guard();
    let count = (args.rate * (WARM_UP.as_secs_f64() + args.seconds)).ceil() as u32;
    let (done_tx, mut devices_done) = mpsc::unbounded_channel();
    let port = Arc::new(
        SimulatedPort::new(
            args.seed,
            count,
            (args.lanes, SensorSet::Basic),
            clock,
            nodes.clone(),
            stop.clone(),
        )
        .with_pass_end_sender(done_tx),
    );
    start_devices(&lanes, &keys, &port);
    let mut events = follow_log(nodes, 0, stop);

    let started = Instant::now();
    let from = started + WARM_UP;
    let until = from + Duration::from_secs_f64(args.seconds);
    let kill_at = args
        .node_down
        .then(|| from + Duration::from_secs_f64(args.seconds / 2.0));
    let announcing = tokio::task::spawn_local(announce_all(port.clone(), started, args.rate));
    let mut observed = Observations::default();
    let mut killed: Option<(u64, Instant)> = None;
    let mut ticks = interval(Duration::from_secs(1));
    loop {
        tokio::select! {
            event = events.recv() => observed.record(&event.context("the event stream ended")?, Instant::now()),
            Some((InspectionNo(inspection), at)) = devices_done.recv() => {
                // With several devices or passes, the last one to finish overwrites the others.
                observed.devices_done.insert(inspection, at);
            }
            _ = ticks.tick() => {
                harness.set_message(&format!("{} concluded, {} open", observed.concluded.len(), observed.open_count()));
                if Instant::now() > from {
                    harness.advance_progress();
                }
                if announcing.is_finished() && observed.open_count() == 0 && observed.announced.len() >= count as usize {
                    break;
                }
                if Instant::now() > until + DRAIN_TIMEOUT {
                    break;
                }
                if killed.is_none() && kill_at.is_some_and(|at| Instant::now() >= at) {
                    let system = &mut harness.systems[0];
                    let leader = system.wait_for_leader().await?;
                    let node = system.follower(leader)?;
                    system.server(node)?.kill().await?;
                    killed = Some((node, Instant::now()));
                }
            }
        }
    }
    announcing.abort();

    let mut report = Report::new(harness.machine.clone());
    let healthy_until = killed.map_or(until, |(_, at)| at);
    let healthy = latency_rows(&observed.samples, "inspect", args, from, healthy_until);
    let mut all_rows = healthy.clone();
    if let Some((_, at)) = killed {
        let settled = at + SETTLING_TIME;
        if settled >= until {
            bail!("the node was killed too late to measure anything after 10 s of settling: increase --seconds");
        }
        let down = latency_rows(&observed.samples, "inspect node down", args, settled, until);
        report.ratios.extend(
            down.iter()
                .zip(&healthy)
                .map(|(down, healthy)| Ratio::between(down, healthy)),
        );
        all_rows.extend(down);
    }
    let open = observed.open_count() + (count as usize).saturating_sub(observed.announced.len());
    if let Some(first) = all_rows.first_mut() {
        first.failed = open as u64;
    }
    if open > 0 {
        report
            .violations
            .push(format!("{open} containers have no recommendation"));
    }
    if observed.duplicate_conclusions > 0 {
        report.violations.push(format!(
            "{} inspections have a second recommendation",
            observed.duplicate_conclusions
        ));
    }
    report.rows = Results::Load(all_rows);
    Ok(report)
}

/// Returns two rows for the given period. The first has the latency from the last device reading to the conclusion. The
/// second has the latency from the recording of the evidence to the conclusion.
fn latency_rows(
    samples: &[ConclusionSample],
    mode: &str,
    args: &InspectArgs,
    from: Instant,
    until: Instant,
) -> Vec<LoadResult> {
    let mut devices = Tally::new(from, until);
    let mut recorded = Tally::new(from, until);
    for sample in samples.iter().filter(|sample| sample.at >= from && sample.at < until) {
        devices.record_latency(sample.at, sample.since_devices_done);
        if let Some(since) = sample.since_evidence_recorded {
            recorded.record_latency(sample.at, since);
        }
    }
    [(mode.to_owned(), devices), (format!("{mode}, from record"), recorded)]
        .map(|(mode, tally)| LoadResult::from_rounds("portcullis", &mode, args.lanes, 1, &[Round::without_cpu(tally)]))
        .into()
}

pub(super) async fn wait_for_actor_placement(nodes: &Nodes, lanes: usize) -> anyhow::Result<()> {
    // One actor per lane and per fusion shard (which combines evidence into conclusions), plus the scheduler of the
    // single terminal.
    let expected = lanes + usize::from(portcullis_domain::placement::FUSION_SHARDS) + 1;
    let deadline = Instant::now() + PLACEMENT_TIMEOUT;
    loop {
        let placed = nodes.status().await.map_or(0, |status| {
            status.placements.iter().filter(|placed| placed.live).count()
        });
        if placed == expected {
            return Ok(());
        }
        if Instant::now() > deadline {
            bail!(
                "{placed} of {expected} actors are placed after {} s",
                PLACEMENT_TIMEOUT.as_secs()
            );
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Announces containers at a fixed rate, without waiting for earlier responses (open loop).
pub(super) async fn announce_all(port: Arc<SimulatedPort>, started: Instant, rate: f64) {
    let mut tasks = tokio::task::JoinSet::new();
    for (index, visit) in port.plan.visits().iter().enumerate() {
        sleep_until(started + Duration::from_secs_f64(index as f64 / rate)).await;
        // Cancel out the planned delay, so that the container is ready immediately.
        let start = Timestamp(port.clock.now().0.saturating_sub(visit.ready_after_ms));
        let request = portcullis_local::simulated_port::announcement(visit, start);
        let port = port.clone();
        tasks.spawn_local(async move { announce(&port, request, index).await });
    }

    while tasks.join_next().await.is_some() {}
}
