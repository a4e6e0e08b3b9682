//! A restored cluster reports no container as released until two officers confirm the recovery.

mod indexing;

use portcullis_config::policy_to_toml;
use portcullis_domain::id::ClusterId;
use portcullis_domain::message::ToDevice;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watch_response::Item;
use portcullis_simulator::{PortOptions, PortPlan};
use serde_json::Value;
use tokio::net::TcpListener;

use crate::support::{
    Cluster, CommandOutput, DEADLINE, TestDevice, announce_and_scan, deadline, eventually, full_lane, portcullis,
};
use crate::webhooks::scripted::PendingDelivery;

const COMPLIANT: &str = "MSKU1234565";
const HELD: &str = "CSQU3054383";
const UNKNOWN: &str = "TCLU1234568";

async fn run(cluster: &Cluster, line: &str) -> CommandOutput {
    let line = format!("{line} --endpoint {} --timeout 30s", cluster.endpoint(1));
    portcullis(&Vec::from_iter(line.split(' ')), DEADLINE).await
}

fn path(cluster: &Cluster, name: &str) -> String {
    cluster.nodes[&1].data_dir().with_extension(name).display().to_string()
}

pub(crate) async fn back_up(cluster: &Cluster) -> String {
    let store = path(cluster, "store");
    std::fs::create_dir_all(&store).unwrap();
    let line = format!(
        "cluster backup --config {} --to file://{store}",
        cluster.nodes[&1].config.display()
    );
    run(cluster, &line).await.ok_json()["id"].as_str().unwrap().to_owned()
}

/// Restores `backup` over the node's data and starts it as a new cluster at the same address.
pub(crate) async fn restore(cluster: &mut Cluster, backup: &str) {
    restore_data_dir(cluster, backup).await;
    cluster.node(1).start();
    run(cluster, "cluster wait").await.ok_json();
}

async fn restore_data_dir(cluster: &mut Cluster, backup: &str) {
    cluster.kill_all().await;
    let (node, id) = (&cluster.nodes[&1], ClusterId(rand::random()));
    std::fs::remove_dir_all(node.data_dir()).unwrap();
    let settings = std::fs::read_to_string(&node.config).unwrap();
    std::fs::write(&node.config, settings.replace(&cluster.id.to_string(), &id.to_string())).unwrap();
    let (config, store) = (node.config.display(), path(cluster, "store"));
    run(
        cluster,
        &format!("cluster restore --config {config} --from file://{store} --backup {backup} --cluster-id {id}"),
    )
    .await
    .ok_json();
    cluster.id = id;
}

async fn confirm(cluster: &Cluster, officer: &str) -> CommandOutput {
    run(
        cluster,
        &format!("recovery confirm --reason compared --principal {officer}"),
    )
    .await
}

async fn announce(cluster: &Cluster, container: &str) -> Value {
    run(
        cluster,
        &format!("announce --equipment {container} --goods tea --terminal T1"),
    )
    .await
    .ok_json()
}

async fn wait_for_field(cluster: &Cluster, line: &str, pointer: &str, expected: Value) {
    eventually(line, async || {
        let shown = run(cluster, line).await.stdout;
        let json = serde_json::from_str(&shown).unwrap_or(Value::Null);
        (json.pointer(pointer) == Some(&expected)).then_some(()).ok_or(shown)
    })
    .await;
}

async fn wait_for_stage(cluster: &Cluster, container: &str, stage: &str) {
    wait_for_field(
        cluster,
        &format!("inspection show {container}"),
        "/inspection/stage",
        stage.into(),
    )
    .await;
}

/// Returns the next event of type `kind`, asserting that no earlier event releases a container.
async fn next_of_kind(events: &mut tonic::Streaming<pb::WatchResponse>, kind: &str) -> pb::Event {
    let next = async {
        loop {
            match events.message().await.unwrap().unwrap().item {
                Some(Item::Event(event)) if event.kind == kind => return event,
                Some(Item::Event(event)) => assert!(
                    !event.may_leave() && !format!("{event:?}").contains("\"released\""),
                    "{event:?}"
                ),
                _ => {}
            }
        }
    };
    tokio::time::timeout(DEADLINE, next).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: recovery"]
async fn releases_resume_only_after_confirmation_and_exclude_held_containers() {
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let receiver = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", receiver.local_addr().unwrap());
    cluster.node(1).stop().await;
    cluster
        .node(1)
        .append_config(&format!("[webhooks]\nallow = [{url:?}]\n"));
    cluster.node(1).start();
    cluster.wait_until_ready().await;
    let (file, selection) = (path(&cluster, "policy.toml"), Some(SelectionPolicy::with_budget(0)));
    std::fs::write(
        &file,
        policy_to_toml(&Policy {
            selection,
            ..Policy::initial()
        })
        .unwrap(),
    )
    .unwrap();
    run(&cluster, &format!("policy activate {file} --reason no-scans"))
        .await
        .ok_json();
    for container in [HELD, COMPLIANT] {
        announce(&cluster, container).await;
        wait_for_stage(&cluster, container, "released").await;
    }
    run(&cluster, &format!("webhook add tos {url} --kind clearance_changed"))
        .await
        .ok_json();
    let backup_before_hold = back_up(&cluster).await;
    run(&cluster, "webhook remove tos").await.ok_json();
    run(&cluster, &format!("hold place {HELD} --reason tip"))
        .await
        .ok_json();
    back_up(&cluster).await;
    restore(&mut cluster, &backup_before_hold).await;

    wait_for_stage(&cluster, COMPLIANT, "under_review").await;
    assert!(!announce(&cluster, COMPLIANT).await.to_string().contains("released"));
    for line in ["inspection ls", "inspection search"] {
        let listed = run(&cluster, line).await.stdout;
        assert!(
            listed.contains(COMPLIANT) && !listed.contains("\"released\""),
            "{listed}"
        );
    }
    let status = run(&cluster, "cluster status").await.json();
    assert!(status["frozen"] == true && status["health"] == "degraded", "{status}");
    let watch = pb::WatchRequest {
        from_entry: Some(0),
        ..Default::default()
    };
    let mut events = cluster
        .inspection_client(1)
        .watch(deadline(watch, DEADLINE))
        .await
        .unwrap()
        .into_inner();
    next_of_kind(&mut events, "release_suspended").await;

    wait_for_field(&cluster, "recovery show", "/entries/2/subject", HELD.into()).await;
    run(&cluster, &format!("recovery report {UNKNOWN} --terminal T1"))
        .await
        .ok_json();
    assert_eq!(
        run(&cluster, "recovery hold").await.ok_json()["open_entries"],
        2,
        "the webhook, and its removal"
    );
    assert!(confirm(&cluster, "ana").await.stderr.contains("CONTROL_OUTSTANDING"));
    assert_eq!(confirm(&cluster, "ana --accept 2,4").await.ok_json()["frozen"], true);
    assert!(
        confirm(&cluster, "ana --accept 2,4")
            .await
            .stderr
            .contains("OWN_RULING")
    );
    assert_eq!(confirm(&cluster, "ben --accept 2,4").await.ok_json()["frozen"], false);

    let resumed = next_of_kind(&mut events, "release_resumed").await;
    assert!(resumed.may_leave() && resumed.equipment_id == COMPLIANT);
    loop {
        let delivered = PendingDelivery::accept(&receiver).await.respond(200).await;
        if delivered["data"]["mayLeave"] == true {
            break assert_eq!(delivered["subject"], COMPLIANT);
        }
    }
    wait_for_stage(&cluster, COMPLIANT, "released").await;
    announce(&cluster, UNKNOWN).await;
    for container in [HELD, UNKNOWN] {
        wait_for_field(
            &cluster,
            &format!("inspection show {container}"),
            "/inspection/on_hold",
            true.into(),
        )
        .await;
    }
    wait_for_field(&cluster, "cluster status", "/health", "healthy".into()).await;
    // The backup would fail if the holds referred to missing notes.
    back_up(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: recovery"]
async fn a_barrier_stays_closed_for_a_clean_scan_and_opens_with_the_confirmation() {
    let mut cluster = Cluster::start_with_short_timeouts(1, vec![full_lane()]).await;
    let backup = back_up(&cluster).await;
    restore(&mut cluster, &backup).await;
    let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
    let case = announce_and_scan(&cluster, &plan.visits()[0], 1).await;
    assert_eq!(
        (case.stage(), case.release_gate[0].kind.as_str()),
        (pb::Stage::UnderReview, "frozen")
    );
    let mut controller = TestDevice::attach(&cluster.nodes[&1].channel, 1, "lane-1-controller", 2).await;
    let barrier_open_flag = |message| match message {
        ToDevice::Barrier { open, .. } => Some(open),
        _ => None,
    };
    assert!(
        !controller
            .expect_message("the order during the freeze", barrier_open_flag)
            .await
    );
    for officer in ["ana", "ben"] {
        confirm(&cluster, officer).await.ok_json();
    }
    assert!(
        controller
            .expect_message("the order after the freeze", barrier_open_flag)
            .await
    );
}
