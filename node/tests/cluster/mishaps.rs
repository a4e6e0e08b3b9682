//! Plays one story of the mishap campaign against three nodes and a gateway, in real time.

use std::collections::BTreeMap;
use std::fs;
use std::process::Stdio;
use std::time::{Duration, Instant};

use portcullis_command::time;
use portcullis_mishaps::RealTimeStory;
use serde_json::Value;
use tokio::time::sleep;

use crate::scanners::run_as;
use crate::support::{eventually, portcullis_process};
use crate::tls_cluster::TestSeaport;

const ANA: &str = "person-ana";
/// Exceeds the longest wait for a record.
const DEADLINE: Duration = Duration::from_secs(480);

async fn show(port: &TestSeaport, container: &str) -> Value {
    eventually(&format!("{container} is shown"), async || {
        let shown = run_as(port, "person-ben", &format!("inspection show {container}")).await;
        let case = serde_json::from_str::<Value>(&shown.stdout).unwrap_or_default()["inspection"].take();
        case.is_object().then_some(case).ok_or(shown.stderr)
    })
    .await
}

async fn restart_leader(port: &mut TestSeaport) {
    let leader = eventually("there is a leader", async || {
        let status = run_as(port, ANA, "cluster status").await;
        let leader = serde_json::from_str::<Value>(&status.stdout).unwrap_or_default()["leader"].as_u64();
        leader.filter(|id| *id > 0).ok_or(status.stdout)
    });
    let leader = leader.await as usize;
    port.nodes[leader - 1].kill().await.unwrap();
    port.nodes[leader - 1] = port.spawn_node(leader, true);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: outages"]
async fn a_story_ends_as_in_the_campaign_although_the_leader_is_killed() {
    let root = tempfile::tempdir().unwrap();
    let mut story = RealTimeStory::prepare(0, root.path()).unwrap();
    println!("{story}");
    let mut port = TestSeaport::launch_with_short_timeouts().await;
    port.issue_certificate(&port.path("pki"), "system", "gateway").await;
    for (name, role) in [
        ("system/tos-1", "system"),
        ("person/ben", "officer"),
        ("system/gateway", "device"),
    ] {
        port.grant(name, role, &[]).await;
    }
    let [policy, list, identity] = ["policy.toml", "list.csv", "system-gateway.pem"].map(|name| port.path(name));
    fs::write(&policy, &story.policy).unwrap();
    for (name, kind) in &story.scanners {
        run_as(
            &port,
            ANA,
            &format!("scanner add {name} --terminal T1 --lane 1 --kind {kind}"),
        )
        .await
        .ok_json();
    }
    // The shipped policy brings the image model that the story's policy names.
    let shipped = format!(
        "{}/../cluster-config/policies/x-ray-only.toml",
        env!("CARGO_MANIFEST_DIR")
    );
    for policy in [shipped, policy] {
        run_as(&port, ANA, &format!("policy activate {policy} --reason test"))
            .await
            .ok_json();
    }
    let _gateway = portcullis_process()
        .args([
            "scanner",
            "run",
            "--identity",
            &identity,
            "--endpoint",
            &port.addresses.join(","),
            "--config",
        ])
        .arg(&story.gateway_config)
        .stdout(Stdio::null())
        .spawn()
        .unwrap();

    let (documents, suspect, expected) = (
        story.advance(time::now()).unwrap(),
        story.suspect.clone(),
        story.may_leave.clone(),
    );
    let devices = tokio::spawn(async move {
        while !story.is_finished() {
            story.advance(time::now()).unwrap();
            sleep(Duration::from_millis(100)).await;
        }
    });
    for document in documents {
        fs::write(&list, document).unwrap();
        run_as(
            &port,
            "system-tos-1",
            &format!("announce --declaration {list} --terminal T1"),
        )
        .await
        .ok_json();
    }
    let (started, mut is_leader_killed) = (Instant::now(), false);
    loop {
        let case = show(&port, &suspect).await;
        assert_ne!(case["may_leave"], true, "{case}");
        if !is_leader_killed && case["scans"][0].is_object() {
            restart_leader(&mut port).await;
            is_leader_killed = true;
        }
        let mut may_leave = BTreeMap::new();
        if devices.is_finished() && case["conclusion"].is_object() {
            for container in expected.keys() {
                may_leave.insert(container.clone(), show(&port, container).await["may_leave"] == true);
            }
        }
        if may_leave == expected {
            let mut checks = case["checks"].as_array().unwrap().iter();
            assert!(
                checks.any(|check| check["name"] == "radiation" && check["state"] == "failed"),
                "{case}"
            );
            return devices.await.unwrap();
        }
        assert!(
            started.elapsed() < DEADLINE,
            "{may_leave:?} instead of {expected:?}: {case}"
        );
        sleep(Duration::from_secs(2)).await;
    }
}
