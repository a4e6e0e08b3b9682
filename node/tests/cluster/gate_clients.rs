//! Tests the consumers of the instruction feed: the Python gate, webhooks, CUSRES and the guide's commands.

mod python_gate;

use std::collections::BTreeMap;
use std::fs;
use std::sync::{Arc, Mutex};

use portcullis_test_support::Missing;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::process::Command;

use self::python_gate::PythonGate;
use crate::edifact::start_gateway;
use crate::python_client::python_with_modules;
use crate::scanner_lanes::{add_scanner, submit_image_verdict};
use crate::scanners::wait_for_case;
use crate::support::{Cluster, eventually, portal_only_lane};
use crate::tls_cluster::TestSeaport;
use crate::webhooks::scripted::PendingDelivery;
use crate::webhooks::{announce_and_await_release, hold, kill_leader, launch_without_scanning, write_with_retry};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const ADMIN: &str = "person-ana";
const OFFICER: &str = "person-ben";
const TERMINAL: &str = "system-tos-1";
const FIRST: &str = "MSKU1234565";
const SECOND: &str = "CSQU3054383";
const OPEN: &str = "OPEN ACTION_LEAVE";
const WAIT: &str = "CLOSED ACTION_WAIT";
/// A hold sends a container that has not been scanned to a lane.
const SCAN: &str = "CLOSED ACTION_GO_TO_LANE";
const UNKNOWN: &str = "CLOSED ACTION_UNKNOWN_CONTAINER";

/// A webhook receiver that follows the documented rules.
#[derive(Default)]
struct Receiver {
    sequence: String,
    instructions: BTreeMap<String, Value>,
}

impl Receiver {
    fn apply(&mut self, event: &Value) {
        assert_eq!(event["type"], "portcullis.instructions");
        let sequence = event["sequence"].as_str().unwrap();
        if sequence <= self.sequence.as_str() {
            return;
        }
        sequence.clone_into(&mut self.sequence);
        if event["data"]["reset"] == true {
            self.instructions.clear();
        }
        for item in event["data"]["instructions"].as_array().unwrap() {
            self.instructions
                .insert(item["equipmentId"].as_str().unwrap().to_owned(), item.clone());
        }
    }

    /// Returns the action and lane as the gate prints them.
    fn instruction(&self, container: &str) -> Option<String> {
        let item = self.instructions.get(container)?;
        let lane = item["lane"].as_u64().map(|lane| format!(" {lane}")).unwrap_or_default();
        Some(format!("{}{lane}", item["action"].as_str()?))
    }
}

async fn write(port: &TestSeaport, user: &str, line: &str) {
    write_with_retry(port, user, &Vec::from_iter(line.split(' '))).await;
}

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    (listener, url)
}

async fn add_webhook(port: &TestSeaport, url: &str) {
    let secret = port.path("secret");
    fs::write(&secret, format!("whsec_{}", "AQEB".repeat(8))).unwrap();
    let options = format!("--subscriber system/tos-1 --kind instruction_changed --secret-file {secret}");
    write(port, ADMIN, &format!("webhook add tos {url} {options}")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn the_python_gate_resumes_on_other_nodes_and_closes_without_a_quorum() {
    let Some(python) = python_with_modules("grpc, grpc_tools").await else {
        return;
    };
    let mut port = launch_without_scanning(&[]).await;
    announce_and_await_release(&port, FIRST).await;
    let mut gate = PythonGate::start(&python, &port).await;
    gate.wait_for("msku 123456-5", OPEN).await;
    gate.wait_for(SECOND, UNKNOWN).await;
    announce_and_await_release(&port, SECOND).await;
    gate.wait_for(SECOND, OPEN).await;

    port.nodes[0].kill().await.unwrap();
    hold(&port, FIRST).await;
    gate.wait_for(FIRST, SCAN).await;
    gate.wait_for(SECOND, OPEN).await;

    port.nodes[2].kill().await.unwrap();
    gate.wait_for(SECOND, "CLOSED NO_RECENT_HEARTBEAT").await;
    port.nodes[0] = port.spawn_node(1, true);
    port.nodes[2] = port.spawn_node(3, true);
    gate.wait_for(SECOND, OPEN).await;

    // A stopped node keeps its connections open. The gate reports each node that it leaves, which identifies its current one.
    let failures = gate.log().lines().filter(|line| line.starts_with("127.")).count();
    let current = port.nodes[failures % 3].id().unwrap();
    kill_process(Pid::from_raw(current.try_into().unwrap()).unwrap(), Signal::STOP).unwrap();
    port.addresses.remove(failures % 3);
    write(&port, TERMINAL, &format!("inspection exit {SECOND}")).await;
    gate.wait_for(SECOND, UNKNOWN).await;
    gate.wait_for(FIRST, SCAN).await;
    assert_eq!(gate.log().matches("loading a snapshot").count(), 1, "{}", gate.log());
}

#[tokio::test]
#[ignore = "slow: integrations"]
async fn the_python_gate_closes_on_a_partial_snapshot_a_late_heartbeat_and_an_unknown_action() {
    let Some(python) = python_with_modules("grpc, grpc_tools").await else {
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    python_gate::install(&python, folder.path().to_str().unwrap()).await;
    let script = format!("{ROOT}/node/tests/support/gate_rules.py");
    let output = Command::new(python)
        .arg(script)
        .env("PYTHONPATH", folder.path())
        .output()
        .await
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn stream_webhook_and_cusres_agree_through_a_scan_a_failover_and_an_examination() {
    let Some(python) = python_with_modules("grpc, grpc_tools").await else {
        return;
    };
    let (listener, url) = listen().await;
    let mut port = launch_without_scanning(&[&url]).await;
    port.grant("person/ben", "image-analyst", &[]).await;
    let scanner = add_scanner(&port).await;
    let read = |path: &str| fs::read_to_string(format!("{ROOT}/{path}")).unwrap();
    let (policy, partners) = (port.path("policy.toml"), port.path("partners.toml"));
    fs::write(
        &policy,
        read("cluster-config/policies/x-ray-only.toml").replace("second_read = 5.0", "second_read = 0"),
    )
    .unwrap();
    write(&port, ADMIN, &format!("policy activate {policy} --reason test")).await;
    fs::write(
        &partners,
        read("docs/samples/partners.toml").replace("statuses = ", "instructions = true\nstatuses = "),
    )
    .unwrap();
    let _gateways = [
        start_gateway(&port, &partners),
        scanner.start_gateway(&port, &port.addresses),
    ];
    let mut gate = PythonGate::start(&python, &port).await;
    let (receiver, outbox) = (
        Arc::new(Mutex::new(Receiver::default())),
        port.path("north-quay/outbox"),
    );
    let shared = Arc::clone(&receiver);
    tokio::spawn(async move {
        loop {
            let event = PendingDelivery::accept(&listener).await.respond(200).await;
            shared.lock().unwrap().apply(&event);
        }
    });
    add_webhook(&port, &url).await;
    let mut all_show = async |decision: &str, text: &str| {
        gate.wait_for(FIRST, decision).await;
        eventually(text, async || {
            let pushed = receiver.lock().unwrap().instruction(FIRST);
            let files = fs::read_dir(&outbox)
                .into_iter()
                .flatten()
                .map(|file| file.unwrap().path());
            let latest = files.filter(|path| path.is_file()).max();
            let cusres = latest.map(|path| fs::read_to_string(path).unwrap()).unwrap_or_default();
            let agree = pushed.as_deref() == decision.split_once(' ').map(|(_, action)| action)
                && cusres.contains(&format!("FTX+HAN+++{text}'"));
            agree.then_some(()).ok_or(format!("{pushed:?} {cusres}"))
        })
        .await;
    };

    let declaration = format!("{ROOT}/docs/samples/declaration.xml");
    write_with_retry(
        &port,
        TERMINAL,
        &["announce", "--declaration", &declaration, "--terminal", "T1"],
    )
    .await;
    all_show("CLOSED ACTION_GO_TO_LANE 3", "GO TO LANE 3").await;
    fs::copy(
        format!("{ROOT}/docs/samples/honest.png"),
        scanner.folder.join(format!("{FIRST}.png")),
    )
    .unwrap();
    all_show(WAIT, "WAIT").await;
    port.run_as(OFFICER, &["images", "start"]).await.ok_json();
    submit_image_verdict(&port, "clear").await;
    all_show(OPEN, "LEAVE").await;
    kill_leader(&mut port).await;
    hold(&port, FIRST).await;
    all_show(WAIT, "WAIT").await;
    write(&port, OFFICER, &format!("inspection refer {FIRST} --reason tip-off")).await;
    all_show("CLOSED ACTION_GO_TO_EXAMINATION", "GO TO EXAMINATION").await;
    write(
        &port,
        OFFICER,
        &format!("inspection examine {FIRST} --method full --nothing-found"),
    )
    .await;
    all_show(WAIT, "WAIT").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn a_webhook_retries_with_current_instructions_and_follows_its_subscribers_terminals() {
    let (listener, url) = listen().await;
    let port = launch_without_scanning(&[&url]).await;
    announce_and_await_release(&port, FIRST).await;
    add_webhook(&port, &url).await;
    let release = PendingDelivery::accept(&listener).await.respond(503).await;
    assert_eq!(release["data"]["instructions"][0]["action"], "ACTION_LEAVE");
    // While nothing listens, no attempt from before the hold can wait in the socket's queue.
    let address = listener.local_addr().unwrap();
    drop(listener);
    hold(&port, FIRST).await;
    wait_for_case(&port, FIRST, |case| case["instruction"]["action"] == "go_to_lane").await;
    let listener = TcpListener::bind(address).await.unwrap();
    // One attempt may have begun before that change.
    PendingDelivery::accept(&listener).await.respond(503).await;
    let retry = PendingDelivery::accept(&listener).await.respond(200).await;
    assert!(
        retry["id"] != release["id"] && retry["data"]["reset"] == true,
        "{retry}"
    );
    let mut receiver = Receiver::default();
    for event in [&retry, &release] {
        receiver.apply(event);
        assert_eq!(receiver.instruction(FIRST).unwrap(), "ACTION_GO_TO_LANE");
    }

    write(&port, ADMIN, "access revoke system/tos-1 system --reason moved").await;
    port.grant("system/tos-1", "system", &["--terminal", "T2"]).await;
    while receiver.instruction(FIRST).is_some() {
        receiver.apply(&PendingDelivery::accept(&listener).await.respond(200).await);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn the_guides_first_commands_announce_a_container_and_read_its_instruction() {
    for program in ["grpcurl", "curl"] {
        if Command::new(program).arg("--version").output().await.is_err() {
            return Missing::Program(program).skip("not found");
        }
    }
    let cluster = Cluster::start(1, vec![portal_only_lane()]).await;
    let guide = fs::read_to_string(format!("{ROOT}/docs/integrating.md")).unwrap();
    let guide = guide.replace("127.0.0.1:7401", &cluster.nodes[&1].address.to_string());
    let mut responses: Vec<Value> = Vec::new();
    for block in guide.split("```sh\n").skip(1).take(2) {
        let command = block.split("```").next().unwrap();
        let output = Command::new("sh").args(["-c", command]).output().await.unwrap();
        responses.push(serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}")));
    }
    let instruction = &responses[1]["instruction"];
    assert_eq!(
        (&instruction["inspection"], &instruction["terminal"]),
        (&responses[0]["inspection"], &json!("T1"))
    );
}
