//! Rolls a cluster between the previous release and the current build, node by node and with scans flowing, and checks
//! that the previous binary is rejected once the upgrade is finished.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_domain::version::Version;
use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortOptions, PortPlan, Visit};

use super::rolling_restart::{LoadGenerator, assert_no_lost_writes};
use crate::support::{
    BINARY_PATH, Cluster, CommandOutput, Node, PREVIOUS_VERSION, ReleasedBinary, announce_and_scan, announce_request,
    clean_env_command, deadline, eventually, full_lane, portcullis, unpack_previous_release,
};

const NEWEST_VERSION: u32 = Version::NEWEST as u32;
const RPC_TIMEOUT: Duration = Duration::from_secs(5);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(40);
/// Keeps the request numbers of successive load generators from overlapping.
const REQUEST_NUMBER_STRIDE: u64 = 1_000_000;
/// The containers that the installed scanner sees, one during each restart.
const SCANNED_CONTAINERS: [&str; 9] = [
    "TSTU0000020",
    "TSTU0000035",
    "TSTU0000040",
    "TSTU0000056",
    "TSTU0000061",
    "TSTU0000077",
    "TSTU0000605",
    "TSTU2000029",
    "TSTU2000034",
];
const IMAGE: &[u8] = include_bytes!("../../../docs/samples/honest.png");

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
    let inspection = announce_and_scan(cluster, &visit, number).await;
    assert!(inspection.conclusion.is_some());
}

/// Registers the scanner `north`, and starts a gateway that watches `folder/incoming` for it. The gateway is killed when
/// dropped.
async fn start_gateway(program: &Path, folder: &Path, cluster: &Cluster) -> tokio::process::Child {
    let endpoints = Vec::from_iter(cluster.ids().into_iter().map(|id| cluster.endpoint(id))).join(",");
    let add = ["scanner", "add", "north", "--terminal", "T2", "--endpoint", &endpoints];
    portcullis(&add, COMMAND_TIMEOUT).await.ok_json();
    std::fs::create_dir(folder.join("incoming")).unwrap();
    let config = "state_dir = 'state'\nsettle_ms = 100\n[scanners.north]\nfolder = 'incoming'\n";
    std::fs::write(folder.join("gateway.toml"), config).unwrap();
    clean_env_command(program)
        .args(["scanner", "run", "--config", "gateway.toml", "--endpoint", &endpoints])
        .current_dir(folder)
        .stdout(Stdio::null())
        .spawn()
        .unwrap()
}

async fn assert_scanned_once(cluster: &Cluster, node: u64, container: &str) {
    let show = ["scanner", "show", container, "--endpoint", &cluster.endpoint(node)];
    eventually("the gateway has delivered the scan once", async || {
        let shown = portcullis(&show, COMMAND_TIMEOUT).await;
        let is_once = shown.code == Some(0) && shown.json()["scans"].as_array().unwrap().len() == 1;
        is_once.then_some(()).ok_or(format!("{shown:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: upgrade"]
async fn the_previous_release_upgrades_and_rolls_back_with_scans_flowing() {
    let Some(old_release) = unpack_previous_release("upgrading a cluster").await else {
        return;
    };
    let (old_binary, new_binary) = (old_release.program.as_path(), Path::new(BINARY_PATH));
    let mut cluster = Cluster::start_with_binary(old_binary, 3, vec![full_lane()]).await;
    let folder = tempfile::tempdir().unwrap();
    let _gateway = start_gateway(old_binary, folder.path(), &cluster).await;
    // The scanner's lane, and the scheduler of its terminal.
    cluster.added_actors = 2;
    let plan = PortPlan::new(7, 6, PortOptions::for_terminal("T1").unwrap());
    let mut visits = (1..).zip(plan.visits().to_vec());
    screen_next_container(&cluster, &mut visits).await;

    let rolls = [new_binary, old_binary, new_binary].into_iter();
    let restarts = rolls.flat_map(|program| [1, 2, 3].map(|id| (program, id)));
    for (step, ((program, id), container)) in (1..).zip(restarts.zip(SCANNED_CONTAINERS)) {
        let load = LoadGenerator::start_from(step * REQUEST_NUMBER_STRIDE, &cluster, usize::MAX);
        std::fs::write(folder.path().join(format!("incoming/{container}.png")), IMAGE).unwrap();
        restart_with_binary(&mut cluster, id, program).await;
        load.wait_for_responses(40).await;
        let results = load.finish().await;
        assert_scanned_once(&cluster, id, container).await;
        // This also checks that old and new binaries wrote identical logs.
        assert_no_lost_writes(&cluster, &results).await;
        if id == 2 {
            screen_next_container(&cluster, &mut visits).await;
        }
        if step < 3 {
            let premature_finish = upgrade_command(&cluster, id, &["finish"]).await;
            assert_eq!(premature_finish.code, Some(6), "{premature_finish:?}");
            let reason = format!("node-{} supports versions up to {PREVIOUS_VERSION} only", id + 1);
            assert!(premature_finish.stderr.contains(&reason), "{premature_finish:?}");
        }
    }
    downgraded_node_blocks_the_upgrade_even_while_down(&mut cluster, &old_release).await;
    assert_eq!(
        cluster_version(&cluster, 2).await,
        PREVIOUS_VERSION,
        "starting new binaries activates nothing"
    );
    secrets_are_replaced_except_the_draw_key(&cluster).await;

    node_downgraded_while_offline_exits_at_the_version_activation(&mut cluster, &old_release).await;
    new_node_with_an_old_binary_cannot_join(&cluster, &old_release).await;
    screen_next_container(&cluster, &mut visits).await;
    for container in SCANNED_CONTAINERS {
        assert_scanned_once(&cluster, 3, container).await;
    }
    cluster.converged_log_head().await;
}

async fn secrets_are_replaced_except_the_draw_key(cluster: &Cluster) {
    let line = format!(
        "cluster replace-secrets --reason theft --force -o json --endpoint {}",
        cluster.endpoint(1)
    );
    let output = portcullis(&Vec::from_iter(line.split(' ')), COMMAND_TIMEOUT).await;
    assert_eq!(output.code, Some(11), "{output:?}");
    let result = output.json();
    assert_eq!(result["replaced"], serde_json::json!(["the log's signing key"]));
    assert!(
        result["tasks"][0]["what"]
            .as_str()
            .unwrap()
            .starts_with("finish the upgrade"),
        "{result}"
    );
}

async fn downgraded_node_blocks_the_upgrade_even_while_down(cluster: &mut Cluster, old_release: &ReleasedBinary) {
    eventually("the new versions are logged", async || {
        let status = upgrade_command(cluster, 1, &["status"]).await.ok_json();
        (status["progress"] == "ready").then_some(()).ok_or(status.to_string())
    })
    .await;
    restart_with_binary(cluster, 3, &old_release.program).await;
    // A node may report ready before the leader has logged its version, so wait for the entry.
    eventually("the old version is logged", async || {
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
    let finished = finished.ok_json();
    assert_eq!(finished["cluster_version"], NEWEST_VERSION);
    assert!(
        finished["changes"]
            .to_string()
            .contains("A failed check needs an officer"),
        "{finished}"
    );
    let list = [
        "inspection",
        "ls",
        "--unpassed-checks",
        "--endpoint",
        &cluster.endpoint(2),
    ];
    let listed = portcullis(&list, COMMAND_TIMEOUT).await.ok_json();
    let [named, all] = [&finished["unpassed_releases"], &listed["inspections"]]
        .map(|cases| Vec::from_iter(cases.as_array().unwrap().iter().map(|case| &case["equipment_id"])));
    assert_eq!(finished["unpassed_release_count"], all.len());
    assert_eq!(named, all);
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

    // The node learns of the activation from a peer's heartbeat or from the log, whichever comes first.
    cluster.node(3).program.clone_from(&old_release.program);
    for _ in 0..2 {
        let node = cluster.node(3);
        node.start();
        assert!(!node.wait_for_exit().await, "{}", node.stderr());
        let stderr = node.stderr();
        let advice = ["start that version", "install portcullis 0.8.0 or newer"];
        let last_line = stderr.trim_end().lines().last().unwrap();
        assert!(advice.iter().any(|advice| last_line.contains(advice)), "{stderr}");
    }
    cluster.node(3).program = BINARY_PATH.into();
    cluster.node(3).start();
    cluster.wait_until_ready().await;
    let entry = finished["entry"].as_u64().unwrap();
    let activation = cluster.events(3, entry, entry + 1).await.remove(0);
    assert_eq!(activation.kind, "version_activated");
    assert_eq!(activation.actor.unwrap().text, "ana via cli");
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
async fn a_new_cluster_gets_the_newest_version_and_one_of_the_previous_release_keeps_its_own() {
    let new = Cluster::start(1, Vec::new()).await;
    assert_eq!(cluster_version(&new, 1).await, NEWEST_VERSION);

    let Some(old_release) = unpack_previous_release("starting an old cluster with a new program").await else {
        return;
    };
    let mut old = Cluster::start_with_binary(&old_release.program, 1, Vec::new()).await;
    old.announce(&announce_request("r-1", "MSKU1234565", "T9")).await;
    // A single node becomes leader before it has replayed its log. It must not mistake itself for a new cluster and
    // activate the newest version.
    restart_with_binary(&mut old, 1, Path::new(BINARY_PATH)).await;
    old.announce(&announce_request("r-2", "MSKU1234570", "T9")).await;
    assert_eq!(cluster_version(&old, 1).await, PREVIOUS_VERSION);
}
