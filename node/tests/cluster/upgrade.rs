//! Upgrades a cluster from the first release to the current build, node by node and under load, and checks that old
//! binaries are rejected afterwards. The released binaries are stored next to the public test data. The tests are
//! skipped if they are missing.

mod office;

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use portcullis_domain::version::Version;
use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortOptions, PortPlan, Visit};
use portcullis_test_support::take_cluster_slot;
use portcullis_wire::announcement::encode_announcement;
use serde_json::Value;

use super::rolling_restart::{LoadGenerator, assert_no_lost_writes};
use crate::support::{
    BINARY_PATH, Cluster, CommandOutput, Node, ReleasedBinary, announce_request, deadline, full_lane, portcullis,
    portcullis_process, released_file, request_context, scan_visit, unpack_release,
};

const NEWEST_VERSION: u32 = Version::NEWEST as u32;
const RPC_TIMEOUT: Duration = Duration::from_secs(5);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(40);
/// Keeps the request numbers of successive load generators from overlapping.
const REQUEST_NUMBER_STRIDE: u64 = 1_000_000;

async fn first_release(test: &str) -> Option<ReleasedBinary> {
    unpack_release(test, "portcullis.xz").await
}

async fn upgrade_command(cluster: &Cluster, node: u64, subcommand: &[&str]) -> CommandOutput {
    let endpoint = cluster.endpoint(node);
    let mut arguments = vec!["cluster", "upgrade"];
    arguments.extend(subcommand);
    arguments.extend(["--endpoint", &endpoint, "-o", "json"]);
    portcullis(&arguments, COMMAND_TIMEOUT).await
}

async fn cluster_version(cluster: &Cluster, node: u64) -> u32 {
    let request = deadline(pb::GetStatusRequest {}, RPC_TIMEOUT);
    let status = cluster.cluster_client(node).get_status(request).await.unwrap();
    status.into_inner().cluster_version
}

async fn restart_with_binary(cluster: &mut Cluster, id: u64, program: &Path) {
    let node = cluster.node(id);
    node.stop().await;
    node.program = program.to_owned();
    node.start();
    cluster.wait_until_ready().await;
}

/// Announces and scans the next container, and asserts that it is concluded.
async fn screen_next_container(cluster: &Cluster, visits: &mut impl Iterator<Item = (u64, Visit)>) {
    let (number, visit) = visits.next().unwrap();
    let mut announcement = encode_announcement(&visit.announcement);
    announcement.ready_at_ms = None;
    announcement.due_at_ms = None;
    let request = pb::AnnounceRequest {
        context: request_context(&format!("visit-{number}")),
        announcement: Some(announcement),
    };
    let announced = cluster.announce(&request).await;
    scan_visit(cluster, announced.inspection, &visit, number).await;
    let inspection = cluster.inspection(1, announced.inspection).await.inspection.unwrap();
    assert!(inspection.conclusion.is_some());
}

async fn version_activations(cluster: &Cluster, node: u64) -> Vec<pb::Event> {
    let head = cluster.converged_log_head().await;
    let mut events = cluster.events(node, 0, head.size).await;
    events.retain(|event| event.kind == "version_activated");
    events
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: upgrade"]
async fn first_release_upgrades_under_load_and_then_rejects_old_binaries() {
    let Some(old_release) = first_release("upgrading a cluster").await else {
        return;
    };
    let new_binary = Path::new(BINARY_PATH);
    let mut cluster = Cluster::start_with_binary(&old_release.program, 3, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 6, PortOptions::for_terminal("T1").unwrap());
    let mut visits = (1..).zip(plan.visits().to_vec());
    screen_next_container(&cluster, &mut visits).await;

    for id in cluster.ids() {
        let load = LoadGenerator::start_from(id * REQUEST_NUMBER_STRIDE, &cluster, usize::MAX);
        restart_with_binary(&mut cluster, id, new_binary).await;
        load.wait_for_responses(40).await;
        let results = load.finish().await;
        screen_next_container(&cluster, &mut visits).await;
        // This also checks that old and new binaries wrote identical logs.
        assert_no_lost_writes(&cluster, &results).await;
        if id < 3 {
            let premature_finish = upgrade_command(&cluster, id, &["finish"]).await;
            assert_eq!(premature_finish.code, Some(6), "{premature_finish:?}");
            assert!(
                premature_finish
                    .stderr
                    .contains(&format!("node-{} supports versions up to 1 only", id + 1)),
                "{premature_finish:?}"
            );
        }
    }
    downgraded_node_blocks_the_upgrade_even_while_down(&mut cluster, &old_release).await;
    assert_eq!(
        version_activations(&cluster, 2).await,
        [],
        "starting new binaries activates nothing"
    );

    node_downgraded_while_offline_exits_at_the_version_activation(&mut cluster, &old_release).await;
    new_node_with_an_old_binary_cannot_join(&cluster, &old_release).await;
    screen_next_container(&cluster, &mut visits).await;
    cluster.converged_log_head().await;
}

async fn downgraded_node_blocks_the_upgrade_even_while_down(cluster: &mut Cluster, old_release: &ReleasedBinary) {
    let ready = upgrade_command(cluster, 1, &["status"]).await.ok_json();
    assert_eq!(
        (&ready["progress"], &ready["cluster_version"]),
        (&"ready".into(), &1.into())
    );
    restart_with_binary(cluster, 3, &old_release.program).await;
    // A node of the first release reports ready before the leader has logged that node's version, so wait for the
    // entry.
    crate::support::eventually("the old version is logged", async || {
        let status = upgrade_command(cluster, 1, &["status"]).await.ok_json();
        (status["progress"] == "waiting")
            .then_some(())
            .ok_or(status.to_string())
    })
    .await;
    cluster.node(3).stop().await;
    let waiting = upgrade_command(cluster, 1, &["status"]).await.ok_json();
    assert_eq!(
        (&waiting["progress"], &waiting["behind"][0]["node"]),
        (&"waiting".into(), &3.into())
    );
    let refused = upgrade_command(cluster, 2, &["finish"]).await;
    assert_eq!(refused.code, Some(6), "{refused:?}");
    cluster.node(3).program = BINARY_PATH.into();
    cluster.node(3).start();
    cluster.wait_until_ready().await;
}

async fn node_downgraded_while_offline_exits_at_the_version_activation(
    cluster: &mut Cluster,
    old_release: &ReleasedBinary,
) {
    cluster.node(3).stop().await;
    let finished = upgrade_command(
        cluster,
        2,
        &["finish", "--principal", "ana", "--request-id", "last-step"],
    )
    .await;
    let finished: Value = finished.ok_json();
    assert_eq!(finished["cluster_version"], NEWEST_VERSION);
    let again = upgrade_command(
        cluster,
        1,
        &["finish", "--principal", "ana", "--request-id", "last-step"],
    )
    .await;
    assert_eq!(
        again.ok_json()["entry"],
        finished["entry"],
        "a retry returns the same entry"
    );

    // On its first start the node receives the activation entry through replication. On the second it finds the entry
    // in its own log.
    cluster.node(3).program.clone_from(&old_release.program);
    for _ in 0..2 {
        let node = cluster.node(3);
        node.start();
        assert!(!node.wait_for_exit().await, "{}", node.stderr());
        assert!(node.stderr().contains("start that version"), "{}", node.stderr());
    }
    cluster.node(3).program = BINARY_PATH.into();
    cluster.node(3).start();
    cluster.wait_until_ready().await;
    let activations = version_activations(cluster, 3).await;
    assert_eq!(activations.len(), 1);
    assert_eq!(activations[0].actor.clone().unwrap().text, "ana via cli");
    let status = upgrade_command(cluster, 3, &["status"]).await.ok_json();
    assert_eq!(
        (&status["progress"], &status["finished_by"]),
        (&"finished".into(), &"ana via cli".into())
    );
}

async fn new_node_with_an_old_binary_cannot_join(cluster: &Cluster, old_release: &ReleasedBinary) {
    let mut joining_node = Node::spawn_with_binary(&old_release.program, &cluster.join_config("late", 1));
    assert!(!joining_node.wait_for_exit().await);
    assert!(
        joining_node
            .stderr()
            .contains(concat!("install portcullis ", env!("CARGO_PKG_VERSION"), " or newer")),
        "{}",
        joining_node.stderr()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: upgrade"]
async fn only_new_clusters_get_the_newest_version_automatically() {
    let new = Cluster::start(1, Vec::new()).await;
    assert_eq!(cluster_version(&new, 1).await, NEWEST_VERSION);

    let Some(old_release) = first_release("starting an old cluster with a new program").await else {
        return;
    };
    let mut old = Cluster::start_with_binary(&old_release.program, 1, Vec::new()).await;
    old.announce(&announce_request("r-1", "MSKU1234565", "T9")).await;
    // A single node becomes leader before it has replayed its log. It must not mistake itself for a new cluster and
    // activate the newest version.
    restart_with_binary(&mut old, 1, Path::new(BINARY_PATH)).await;
    old.announce(&announce_request("r-2", "MSKU1234570", "T9")).await;
    assert_eq!(cluster_version(&old, 1).await, 1);
    assert_eq!(version_activations(&old, 1).await, []);

    // The model is refused, because a node rolled back to the old release could not read the shipped models.
    let model = concat!(env!("CARGO_MANIFEST_DIR"), "/../cluster-config/models/narcotics.model");
    let refused = portcullis(&["risk", "add", model, "--endpoint", &old.endpoint(1)], COMMAND_TIMEOUT).await;
    assert!(refused.stderr.contains("needs cluster version 3"), "{refused:?}");
}

/// Starts the nodes of an unpacked cluster. They are killed when dropped.
fn start_stored_nodes(folder: &Path) -> [tokio::process::Child; 3] {
    [1, 2, 3].map(|id| {
        portcullis_process()
            .args(["node", "run", "--stop-with-stdin", "--config", "node.toml"])
            .current_dir(folder.join(format!("node-{id}")))
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(folder.join(format!("node-{id}.log"))).unwrap())
            .kill_on_drop(true)
            .spawn()
            .unwrap()
    })
}

/// Starts a gateway that watches `incoming` in `folder` for the scanner `old-gateway`. It is killed when dropped.
fn start_gateway(program: &Path, folder: &Path, endpoints: &str) -> tokio::process::Child {
    std::fs::create_dir(folder.join("incoming")).unwrap();
    let config = "state_dir = 'old-gateway-state'\nsettle_ms = 100\n[scanners.old-gateway]\nfolder = 'incoming'\n";
    std::fs::write(folder.join("old-gateway.toml"), config).unwrap();
    tokio::process::Command::new(program)
        .args([
            "scanner",
            "run",
            "--config",
            "old-gateway.toml",
            "--endpoint",
            endpoints,
        ])
        .current_dir(folder)
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: upgrade"]
async fn the_stored_cluster_of_0_5_0_activates_the_newest_version_and_keeps_its_scans_and_log() {
    // The nodes must use these addresses, because the stored Raft membership contains them.
    const NODES: [&str; 3] = ["127.0.0.1:29320", "127.0.0.1:29321", "127.0.0.1:29322"];
    let Some(archive) = released_file("opening a stored cluster", "0.5.0/cluster.tar.xz") else {
        return;
    };
    take_cluster_slot();
    for address in NODES {
        std::net::TcpListener::bind(address).unwrap_or_else(|error| panic!("{address} must be free: {error}"));
    }
    let folder = tempfile::tempdir().unwrap();
    let mut tar = tokio::process::Command::new("tar");
    tar.arg("-xJf").arg(&archive).arg("-C").arg(folder.path());
    assert!(tar.status().await.unwrap().success());
    // Resume the port's simulated clock where it stopped, so that nothing expires.
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
    for id in 1..=3 {
        let path = folder.path().join(format!("node-{id}/node.toml"));
        let config = std::fs::read_to_string(&path).unwrap();
        let epoch = config.lines().find(|line| line.starts_with("epoch_ms")).unwrap();
        std::fs::write(&path, config.replace(epoch, &format!("epoch_ms = {now_ms}"))).unwrap();
    }
    let run = async |endpoint: &str, line: &str| {
        let line = line.replace("$DIR", folder.path().to_str().unwrap());
        let args = line.split(' ').chain(["--endpoint", endpoint, "--timeout", "30s"]);
        let output = portcullis(&Vec::from_iter(args), COMMAND_TIMEOUT).await;
        assert_eq!(output.code, Some(0), "{line}: {output:?}");
        output
    };
    let all_endpoints = NODES.join(",");

    let nodes = start_stored_nodes(folder.path());
    run(&all_endpoints, "cluster wait").await;
    assert_eq!(
        run(&all_endpoints, "cluster upgrade status").await.ok_json()["cluster_version"],
        5
    );
    let scans = run(&all_endpoints, "scanner show 244").await.ok_json()["scans"].take();
    assert!(!scans.as_array().unwrap().is_empty());
    run(&all_endpoints, "scanner add old-gateway --terminal T1").await;
    let Some(old) = unpack_release("a gateway of 0.5.0", "0.5.0/portcullis.xz").await else {
        return;
    };
    let _gateway = start_gateway(&old.program, folder.path(), &all_endpoints);
    let deliver = async |sample: &str, container: &str| {
        let sample = format!("{}/../docs/samples/{sample}", env!("CARGO_MANIFEST_DIR"));
        std::fs::copy(sample, folder.path().join(format!("incoming/{container}.png"))).unwrap();
        crate::support::eventually("the old gateway has delivered the scan", async || {
            let shown = portcullis(
                &["scanner", "show", container, "--endpoint", &all_endpoints],
                COMMAND_TIMEOUT,
            )
            .await;
            let scan = (shown.code == Some(0)).then(|| shown.json()["scans"][0].clone());
            scan.filter(|scan| scan.is_object()).ok_or(shown.stderr)
        })
        .await
    };
    assert!(deliver("honest.png", "TSTU2000034").await["scanner_lane"].is_null());
    let decided_cases = async || {
        let listed = run(
            &all_endpoints,
            "inspection ls --stage released,under_review,held --limit 0",
        )
        .await
        .ok_json();
        let cases = listed["inspections"].as_array().unwrap().iter();
        Vec::from_iter(cases.map(|case| (case["number"].clone(), case["stage"].clone())))
    };
    let before = decided_cases().await;
    let output = crate::support::eventually("the upgrade is finished", async || {
        let output = portcullis(
            &["cluster", "upgrade", "finish", "--endpoint", &all_endpoints],
            COMMAND_TIMEOUT,
        )
        .await;
        match output.code {
            Some(0) => Ok(output.ok_json()),
            _ => Err(output.stderr),
        }
    })
    .await;
    assert_eq!(output["cluster_version"], NEWEST_VERSION);
    assert!(!before.is_empty());
    assert_eq!(
        decided_cases().await,
        before,
        "the upgrade opens no review and revokes no release"
    );
    // The upgrade gives each installed scanner a lane of its own, numbered from 9001.
    let lane = deliver("hidden.png", "TSTU2000055").await["scanner_lane"].take();
    assert!(lane.as_u64() > Some(9000), "{lane}");

    for mut node in nodes {
        node.kill().await.unwrap();
    }
    let _nodes = start_stored_nodes(folder.path());
    run(&all_endpoints, "cluster wait").await;
    run(&all_endpoints, "announce --equipment TSTU2000029 --goods pipes").await;
    for node in NODES {
        let status = run(node, "cluster upgrade status").await.ok_json();
        assert_eq!(status["cluster_version"], NEWEST_VERSION, "{node}");
        assert_eq!(run(node, "scanner show 244").await.ok_json()["scans"], scans, "{node}");
    }
    run(
        &all_endpoints,
        "log checkpoint --key $DIR/key.txt --since $DIR/checkpoint.txt",
    )
    .await;
    run(&all_endpoints, "audit export --to $DIR/new-pack --no-readings").await;
    run(&all_endpoints, "audit verify $DIR/new-pack --key $DIR/key.txt").await;
}
