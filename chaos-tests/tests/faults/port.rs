//! Runs a simulated seaport's workload against three node processes and checks all invariants, with and without killing
//! the leader.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use portcullis_chaos::cluster::{Cluster, ClusterSpec};
use portcullis_chaos::invariants::{Evidence, Recovery, check};
use portcullis_chaos::port::{Counts, Nodes, Port, PortOptions};
use portcullis_chaos::program::node_binary;
use portcullis_chaos::wait::eventually;
use portcullis_config::PortClock;
use portcullis_domain::id::Timestamp;
use portcullis_domain::placement::FUSION_SHARDS;
use portcullis_test_support::take_cluster_slot;

const TIMEOUT: Duration = Duration::from_secs(40);
/// The minimum duration of the load. On a slow machine it continues until the required counts are reached.
const MIN_LOAD_DURATION: Duration = Duration::from_secs(8);
/// Simulated seconds per real second.
const CLOCK_SPEED: f64 = 240.0;

/// A cluster and the port workload that runs against it.
struct Fixture {
    cluster: Cluster,
    nodes: Nodes,
    port: Port,
}

impl Fixture {
    async fn start(seed: u64, dir: &Path) -> Self {
        take_cluster_slot();
        let nodes = Nodes::default();
        let options = PortOptions {
            seed,
            // Keep the pool small, so that the same container visits the port more than once during the test.
            containers: 60,
            operator_pause: Duration::from_millis(700),
            ..PortOptions::default()
        };
        let mut port = Port::new(options, nodes.clone()).unwrap();
        let epoch_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
        let spec = ClusterSpec {
            lanes: port.lanes(),
            clock: PortClock {
                origin: Timestamp(1_767_592_800_000),
                epoch_ms: u64::try_from(epoch_ms).unwrap(),
                speed: CLOCK_SPEED,
            },
            ..ClusterSpec::new(node_binary().unwrap(), dir)
        };
        let cluster = Cluster::start(&spec, TIMEOUT).await.unwrap();
        for node in cluster.nodes.values() {
            nodes.add(node.id, node.channel.clone());
        }
        port.start();
        Self { cluster, nodes, port }
    }

    /// Runs the load for at least `duration`, and then until `check_counts` accepts the counts.
    async fn run_load(&self, duration: Duration, check_counts: impl Fn(&Counts) -> Result<(), String>) {
        tokio::time::sleep(duration).await;
        let probe = async || check_counts(&self.port.counts());
        eventually("the load reaches its counts", TIMEOUT * 3, probe)
            .await
            .unwrap();
    }

    /// Succeeds once the history is long enough for the invariant checks to mean something.
    fn enough_history(&self) -> Result<(), String> {
        let recorder = self.port.recorder();
        match recorder.with_history(|history| (history.operations.len(), history.orders.len())) {
            (301.., 21..) => Ok(()),
            (operations, orders) => Err(format!("only {operations} operations and {orders} barrier orders")),
        }
    }

    /// Waits until everything that was announced is concluded.
    async fn wait_until_concluded(&self) {
        self.port.wind_down();
        let probe = async || match self.port.is_settled() {
            true => Ok(()),
            false => Err(format!("inspections {:?} are open", self.port.open_inspections())),
        };
        if let Err(error) = eventually("everything is concluded", TIMEOUT, probe).await {
            let (cases, counts) = (self.port.describe_open_inspections().await, self.port.counts());
            panic!("{error:#}: {cases:#?}, {counts:#?}");
        }
    }

    async fn stop(mut self) -> (Counts, Evidence) {
        let counts = self.port.counts();
        let history = self.port.stop().await;
        let mut evidence = Evidence::gather(history, &self.nodes, TIMEOUT).await.unwrap();
        // A call may overrun its deadline by this much.
        evidence.slack = Duration::from_secs(1);
        // Worst case for one node: every device attaches to it twice, and every actor runs on it.
        let lanes = u64::from(PortOptions::default().lanes);
        evidence.record_load_metrics(lanes * 5 * 2, lanes + u64::from(FUSION_SHARDS) + 1);
        self.cluster.stop().await;
        (counts, evidence)
    }
}

fn assert_invariants(counts: &Counts, evidence: &Evidence) {
    let started = Instant::now();
    assert_eq!(check(evidence), [], "{counts:#?}");
    let history = &evidence.history;
    let (operations, orders) = (history.operations.len(), history.orders.len());
    eprintln!(
        "{operations} operations and {orders} orders were checked in {:?}",
        started.elapsed()
    );
    assert!(
        operations > 300 && orders > 20,
        "the history is too short to be meaningful"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn healthy_cluster_preserves_invariants_with_all_clients_active() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = Fixture::start(1, dir.path()).await;
    fixture
        .run_load(MIN_LOAD_DURATION, |counts| {
            fixture.enough_history().and(every_client_acted(counts))
        })
        .await;
    fixture.wait_until_concluded().await;
    let (counts, evidence) = fixture.stop().await;
    assert_invariants(&counts, &evidence);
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
    let operator_call_kinds = [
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
    let operator_calls: u64 = operator_call_kinds.iter().map(|kind| counts.calls_of_kind(kind)).sum();
    let mut activities = vec![
        ("three operator calls", operator_calls > 2),
        (
            "a reused request id",
            counts.calls_with_outcome("announce", "REQUEST_ID_REUSED") > 0,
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
async fn killing_leader_under_port_workload_preserves_invariants() {
    let dir = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::start(2, dir.path()).await;
    fixture
        .run_load(MIN_LOAD_DURATION / 2, |counts| match counts.event("barrier_open") {
            0 => Err(format!("no barrier has opened: {counts:#?}")),
            _ => Ok(()),
        })
        .await;
    let leader = fixture.cluster.leader(TIMEOUT).await.unwrap();
    fixture.cluster.kill(&[leader]).await.unwrap();
    fixture
        .run_load(MIN_LOAD_DURATION / 2, |counts| match counts.total() {
            (calls, calls_with_known_outcome) if calls_with_known_outcome < calls => Ok(()),
            _ => Err(format!("no client noticed the loss of the leader: {counts:#?}")),
        })
        .await;
    fixture.cluster.node(leader).start().unwrap();
    let recorder = fixture.port.recorder();
    let healed = recorder.elapsed();
    fixture.cluster.wait_for_convergence(TIMEOUT).await.unwrap();
    fixture
        .run_load(MIN_LOAD_DURATION / 2, |_| fixture.enough_history())
        .await;
    fixture.wait_until_concluded().await;
    let concluded = Some(recorder.elapsed());
    let served = recorder.with_history(|history| history.first_write_applied_after(healed));
    let (counts, mut evidence) = fixture.stop().await;
    evidence.recoveries.push(Recovery {
        healed,
        served,
        serve_within: Duration::from_secs(5),
        concluded,
        conclude_within: Some(TIMEOUT * 2),
    });
    assert_invariants(&counts, &evidence);
    eprintln!("{counts:#?}");
}
