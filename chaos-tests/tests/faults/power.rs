//! Tests that acknowledged writes survive power loss unchanged, provided that disks honour fsync.
//! `portcullis-chaos power` runs two hundred such cycles.

use std::path::Path;
use std::time::{Duration, Instant};

use portcullis_chaos::campaign::{Campaign, CrashKind, Plan};
use portcullis_chaos::cluster::{Cluster, ClusterSpec};
use portcullis_chaos::disk::{Loss, missing_prerequisite};
use portcullis_chaos::load::LoadGenerator;
use portcullis_chaos::oracle::{Oracle, Violation};
use portcullis_chaos::program::node_binary;
use portcullis_chaos::write::CallOutcome;
use portcullis_chaos::write_journal::WriteJournal;
use portcullis_test_support::{Missing, take_cluster_slot};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

const TIMEOUT: Duration = Duration::from_secs(30);

fn cluster_spec_or_skip(dir: &Path) -> Option<ClusterSpec> {
    if let Some(reason) = missing_prerequisite() {
        Missing::Fuse.skip(reason);
        return None;
    }
    take_cluster_slot();
    Some(ClusterSpec {
        // Use disks that can simulate power loss.
        power: true,
        ..ClusterSpec::new(node_binary().unwrap(), dir)
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn acknowledged_writes_survive_single_node_and_total_power_loss() {
    let dir = tempfile::tempdir().unwrap();
    let Some(spec) = cluster_spec_or_skip(dir.path()) else {
        return;
    };
    let plan = Plan {
        harm: CrashKind::PowerLoss,
        cycles: 6,
        seed: 11,
        // Timeout for the recovery after each crash.
        within: TIMEOUT,
        // Time limit for the whole campaign.
        at_most: Duration::MAX,
    };
    let campaign = Campaign::start(plan, &spec, false).await.unwrap();
    let mut all_node_outages = 0;
    let report = campaign
        .run(|cycle| {
            eprintln!("{cycle:?}");
            // `harm` names the fault, followed by the nodes that it hit.
            all_node_outages += u32::from(cycle.harm.ends_with(" all"));
        })
        .await
        .unwrap();
    assert_eq!(report.violations, [""; 0]);
    assert!(report.passed, "{report:?}");
    // Guard against a vacuous pass.
    assert!(report.applied > 40 && report.readings > 5, "{report:?}");
    assert!(
        all_node_outages > 0,
        "the seed is chosen so that all nodes lose power at least once"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn disks_that_lie_about_fsync_are_caught_when_all_nodes_lose_power() {
    let dir = tempfile::tempdir().unwrap();
    let Some(spec) = cluster_spec_or_skip(dir.path()) else {
        return;
    };
    let mut cluster = Cluster::start(&spec, TIMEOUT).await.unwrap();
    let journal = WriteJournal::open(&dir.path().join("account.jsonl")).unwrap();
    let load = LoadGenerator::new(
        cluster.nodes.values().map(|node| node.channel.clone()).collect(),
        journal,
    );
    let write = async || {
        load.resume();
        load.wait_for_write_after(Instant::now(), TIMEOUT).await.unwrap();
        load.pause().await.unwrap();
    };
    write().await;
    cluster.wait_for_convergence(TIMEOUT).await.unwrap();
    let first_unsynced_serial = load.journal().next_serial();
    for node in cluster.nodes.values() {
        node.disk().unwrap().set_ignore_syncs(true);
    }
    write().await;
    cluster.wait_for_convergence(TIMEOUT).await.unwrap();

    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let ids = cluster.ids();
    cluster.lose_power(&ids, Loss::Everything, &mut rng).await.unwrap();
    for id in ids {
        cluster.node(id).start().unwrap();
    }
    let head = cluster.wait_for_convergence(TIMEOUT).await.unwrap();
    let mut oracle = Oracle::default();
    oracle.read_up_to(&cluster.nodes[&1].channel, &head).await.unwrap();

    let journal = load.journal();
    let violations = oracle.check(&journal);
    let is_applied = |outcome: &CallOutcome| matches!(outcome, CallOutcome::Applied(_));
    let expected: Vec<Violation> = journal
        .outcomes()
        .range(first_unsynced_serial..)
        .filter(|(_, outcome)| is_applied(outcome))
        .map(|(serial, _)| Violation::Lost { serial: *serial })
        .collect();
    assert!(!expected.is_empty());
    assert_eq!(
        violations, expected,
        "exactly the writes acknowledged while fsync was ignored should be lost"
    );
}
