//! Runs the port workload against three node processes and checks all invariants, with and without killing the leader.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use portcullis_chaos::cluster::{Blueprint, Cluster};
use portcullis_chaos::invariants::{Evidence, Recovery, check};
use portcullis_chaos::port::{Counts, Nodes, Port, PortOptions};
use portcullis_chaos::program::program;
use portcullis_chaos::wait::eventually;
use portcullis_config::PortClock;
use portcullis_domain::id::Timestamp;
use portcullis_domain::placement::FUSION_SHARDS;
use portcullis_test_support::take_cluster_slot;

const WITHIN: Duration = Duration::from_secs(40);
/// The minimum duration of the load. On a slow machine it continues until the required counts are reached.
const BUSY: Duration = Duration::from_secs(8);
/// Seconds of port time per real second.
const SPEED: f64 = 240.0;

/// A cluster and the port workload that runs against it.
struct Bed {
    cluster: Cluster,
    nodes: Nodes,
    port: Port,
}

impl Bed {
    async fn start(seed: u64, place: &Path) -> Self {
        take_cluster_slot();
        let nodes = Nodes::default();
        let options = PortOptions {
            seed,
            // Few enough that containers return during the test.
            containers: 60,
            operator_pause: Duration::from_millis(700),
            ..PortOptions::default()
        };
        let mut port = Port::new(options, nodes.clone()).unwrap();
        let epoch_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
        let blueprint = Blueprint {
            lanes: port.lanes(),
            clock: PortClock {
                origin: Timestamp(1_767_592_800_000),
                epoch_ms: u64::try_from(epoch_ms).unwrap(),
                speed: SPEED,
            },
            ..Blueprint::new(program().unwrap(), place)
        };
        let cluster = Cluster::start(&blueprint, WITHIN).await.unwrap();
        for node in cluster.nodes.values() {
            nodes.add(node.id, node.channel.clone());
        }
        port.start();
        Self { cluster, nodes, port }
    }

    /// Runs the load for at least `duration`, and then until `enough` accepts the counts.
    async fn run_load(&self, duration: Duration, enough: impl Fn(&Counts) -> Result<(), String>) {
        tokio::time::sleep(duration).await;
        let probe = async || enough(&self.port.counts());
        eventually("the load reaches its counts", WITHIN * 3, probe)
            .await
            .unwrap();
    }

    /// Succeeds once the history is long enough for the invariant checks to mean something.
    fn enough_history(&self) -> Result<(), String> {
        let recorder = self.port.recorder();
        match recorder.look(|history| (history.operations.len(), history.orders.len())) {
            (301.., 21..) => Ok(()),
            (operations, orders) => Err(format!("only {operations} operations and {orders} barrier orders")),
        }
    }

    /// Waits until everything that was announced is concluded.
    async fn concluded(&self) {
        self.port.calm();
        let open = async || match self.port.is_settled() {
            true => Ok(()),
            false => Err(format!("inspections {:?} are open", self.port.open())),
        };
        if let Err(why) = eventually("everything is concluded", WITHIN, open).await {
            let (cases, counts) = (self.port.open_cases().await, self.port.counts());
            panic!("{why:#}: {cases:#?}, {counts:#?}");
        }
    }

    async fn stop(mut self) -> (Counts, Evidence) {
        let counts = self.port.counts();
        let history = self.port.stop().await;
        let mut evidence = Evidence::gather(history, &self.nodes, WITHIN).await.unwrap();
        evidence.slack = Duration::from_secs(1);
        // Worst case for one node: every device attaches to it twice, and every actor runs on it.
        let lanes = u64::from(PortOptions::default().lanes);
        evidence.count_loads(lanes * 5 * 2, lanes + u64::from(FUSION_SHARDS) + 1);
        self.cluster.stop().await;
        (counts, evidence)
    }
}

fn judge(counts: &Counts, evidence: &Evidence) {
    let began = Instant::now();
    assert_eq!(check(evidence), [], "{counts:#?}");
    let history = &evidence.history;
    let (operations, orders) = (history.operations.len(), history.orders.len());
    eprintln!(
        "{operations} operations and {orders} orders were checked in {:?}",
        began.elapsed()
    );
    assert!(operations > 300 && orders > 20, "the history is too short to be meaningful");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn a_port_that_nobody_hurts_keeps_every_promise_and_every_client_does_something() {
    let place = tempfile::tempdir().unwrap();
    let bed = Bed::start(1, place.path()).await;
    bed.run_load(BUSY, |counts| bed.enough_history().and(every_client_acted(counts)))
        .await;
    bed.concluded().await;
    let (counts, evidence) = bed.stop().await;
    judge(&counts, &evidence);
}

/// Fails with the first kind of client activity that has not occurred yet.
fn every_client_acted(counts: &Counts) -> Result<(), String> {
    let calls = [
        "announce",
        "adjudicate",
        "depart",
        "get_inspection",
        "get_head",
        "list_lanes",
    ];
    let operator = [
        "define_lane",
        "open_lane",
        "close_lane",
        "drain_node",
        "undrain_node",
        "transfer_leader",
    ];
    let events = [
        "batch",
        "attached",
        "dropped",
        "arrived",
        "pass honest",
        "barrier_open",
        "event",
    ];
    let operator_calls: u64 = operator.iter().map(|kind| counts.of(kind)).sum();
    let mut activities = vec![
        ("three operator calls", operator_calls > 2),
        (
            "a reused request id",
            counts.answers("announce", "REQUEST_ID_REUSED") > 0,
        ),
    ];
    activities.extend(calls.map(|kind| (kind, counts.applied(kind) > 0)));
    activities.extend(events.map(|kind| (kind, counts.event(kind) > 0)));
    match activities.iter().find(|(_, happened)| !happened) {
        Some((activity, _)) => Err(format!("missing {activity}: {counts:#?}")),
        None => Ok(()),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn a_leader_that_is_killed_under_a_whole_port_breaks_no_promise() {
    let place = tempfile::tempdir().unwrap();
    let mut bed = Bed::start(2, place.path()).await;
    bed.run_load(BUSY / 2, |counts| match counts.event("barrier_open") {
        0 => Err(format!("no barrier has opened: {counts:#?}")),
        _ => Ok(()),
    })
    .await;
    let leader = bed.cluster.leader(WITHIN).await.unwrap();
    bed.cluster.kill(&[leader]).await.unwrap();
    bed.run_load(BUSY / 2, |counts| match counts.total() {
        (all, known) if known < all => Ok(()),
        _ => Err(format!("no client noticed the loss of the leader: {counts:#?}")),
    })
    .await;
    bed.cluster.node(leader).start().unwrap();
    let recorder = bed.port.recorder();
    let healed = recorder.elapsed();
    bed.cluster.agree(WITHIN).await.unwrap();
    bed.run_load(BUSY / 2, |_| bed.enough_history()).await;
    bed.concluded().await;
    let concluded = Some(recorder.elapsed());
    let served = recorder.look(|history| history.applied_after(healed));
    let (counts, mut evidence) = bed.stop().await;
    evidence.recoveries.push(Recovery {
        healed,
        served,
        serve_within: Duration::from_secs(5),
        concluded,
        conclude_within: Some(WITHIN * 2),
    });
    judge(&counts, &evidence);
    eprintln!("{counts:#?}");
}
