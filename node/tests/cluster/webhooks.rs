//! Webhook delivery across leader and receiver failures, verified by the Python libraries that
//! `docs/webhook_receiver.py` uses.

pub(crate) mod scripted;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use portcullis_wire::webhook::decode_secret;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::python_client::python_with_modules;
use crate::support::{eventually, free_port};
use crate::tls_cluster::{TestSeaport, assert_denied};

const ADMIN: &str = "person-ana";
const OFFICER: &str = "person-ben";
const TERMINAL: &str = "system-tos-1";
/// A container that is put on hold after the leader is killed.
const FIRST: &str = "MSKU1234565";
/// A container that is put on hold while the receiver is down.
const SECOND: &str = "CSQU3054383";

/// The example receiver, with HTTPS under the port's own CA.
struct Receiver {
    python: OsString,
    address: SocketAddr,
    process: Option<Child>,
}

impl Receiver {
    fn start(&mut self, port: &TestSeaport) {
        let printed = File::options().create(true).append(true).open(port.path("received"));
        let process = Command::new(&self.python)
            .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/webhook_receiver.py"))
            .args(["--port", &self.address.port().to_string()])
            .args([
                "--secret-file",
                &port.path("secret"),
                "--database",
                &port.path("gate.db"),
            ])
            .args(["--certificate", &port.path("node-9.pem")])
            .stdout(printed.unwrap())
            .stderr(File::create(port.path("receiver.log")).unwrap())
            .kill_on_drop(true)
            .spawn();
        self.process = Some(process.unwrap());
    }

    async fn kill(&mut self) {
        self.process.take().unwrap().kill().await.unwrap();
    }
}

/// Returns the received events in arrival order, deduplicated by ID as a minimal receiver would do.
fn deduplicated_events(port: &TestSeaport) -> Vec<Value> {
    let (printed, mut seen) = (std::fs::read_to_string(port.path("received")).unwrap(), BTreeSet::new());
    // A line may be unfinished.
    let lines = printed
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let events = lines.map(|mut line| line["event"].take());
    let is_new = |event: &Value| event["sequence"].is_string() && seen.insert(event["id"].to_string());
    events.filter(is_new).collect()
}

fn entry_number(event: &Value) -> u64 {
    event["data"]["entry"].as_str().unwrap().parse().unwrap()
}

/// Waits until the sequence of `mayLeave` values received for a container equals `expected`. A release that was revoked
/// before its delivery is marked `superseded`, and appears in the sequence as `null`.
async fn wait_for_clearances(port: &TestSeaport, container: &str, expected: Value) {
    eventually("the clearances arrive", async || {
        let events = deduplicated_events(port)
            .into_iter()
            .filter(|event| event["subject"] == container);
        let clearance_events =
            events.filter(|event| event["data"]["mayLeave"].is_boolean() || event["superseded"] == true);
        let mut arrived = Vec::from_iter(clearance_events.map(|event| event["data"]["mayLeave"].clone()));
        // A hold triggers a new selection event with the same `mayLeave` value.
        arrived.dedup();
        let arrived = Value::from(arrived);
        let errors = std::fs::read_to_string(port.path("receiver.log")).unwrap();
        (arrived == expected).then_some(()).ok_or(format!("{arrived} {errors}"))
    })
    .await;
}

/// Waits until `field` of the named webhook contains `text` in `webhook ls`.
async fn wait_for_webhook_field(port: &TestSeaport, name: &str, field: &str, text: &str) -> Value {
    eventually(text, async || {
        let listing = port.run_as(ADMIN, &["webhook", "ls"]).await;
        let json = serde_json::from_str(&listing.stdout).unwrap_or(Value::Null);
        let found = json["webhooks"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|webhook| webhook["name"] == name);
        match found.is_some_and(|webhook| webhook[field].as_str().unwrap().contains(text)) {
            true => Ok(json),
            false => Err(format!("{listing:?}")),
        }
    })
    .await
}

/// Runs a write command, retrying with the same request ID in case an election is in progress.
pub(crate) async fn write_with_retry(port: &TestSeaport, user: &str, args: &[&str]) {
    let id = format!("r{}", rand::random::<u64>());
    eventually("the write is applied", async || {
        let output = port.run_as(user, &[args, &["--request-id", &id]].concat()).await;
        (output.code == Some(0)).then_some(()).ok_or(output.stderr)
    })
    .await;
}

pub(crate) async fn announce_and_await_release(port: &TestSeaport, container: &str) {
    write_with_retry(
        port,
        TERMINAL,
        &[
            "announce",
            "--equipment",
            container,
            "--goods",
            "tea",
            "--terminal",
            "T1",
        ],
    )
    .await;
    eventually("the container is released", async || {
        let shown = port.run_as(TERMINAL, &["inspection", "show", container]).await.stdout;
        let stage = serde_json::from_str(&shown).unwrap_or(Value::Null)["inspection"]["stage"].take();
        (stage == "released").then_some(()).ok_or(shown)
    })
    .await;
}

pub(crate) async fn hold(port: &TestSeaport, container: &str) {
    write_with_retry(port, OFFICER, &["hold", "place", container, "--reason", "tip-off"]).await;
}

/// Kills the leader, which delivers the webhooks, and returns its node ID.
pub(crate) async fn kill_leader(port: &mut TestSeaport) -> usize {
    let leader = eventually("the leader responds", async || {
        let listing = port.run_as(ADMIN, &["webhook", "ls"]).await.stdout;
        let json = serde_json::from_str(&listing).unwrap_or(Value::Null);
        // `live` is true if the response comes from the leader.
        json["read_point"]["node"]
            .as_u64()
            .filter(|_| json["live"] == true)
            .ok_or(listing)
    });
    let leader = usize::try_from(leader.await).unwrap();
    port.nodes[leader - 1].kill().await.unwrap();
    leader
}

/// A cluster with TLS that releases every container at once.
pub(crate) async fn launch_without_scanning(allowed: &[&str]) -> TestSeaport {
    let mut port = TestSeaport::prepare_with_short_timeouts().await;
    port.issue_certificate(&port.path("pki"), "node", "9").await;
    let authorities = port.path("authorities.pem");
    port.extra_config = format!(
        "[webhooks]\nallow = {allowed:?}\nauthorities = {authorities:?}\ntimeout_ms = 3000\nalarm_after_ms = 1000\n"
    );
    port.start(true);
    port.init(&["--identity", &port.path("person-ana.pem")]).await;
    port.wait_for_administrator().await;
    port.grant("person/ben", "officer", &[]).await;
    port.grant("system/tos-1", "system", &[]).await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = port.path("policy.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    write_with_retry(&port, ADMIN, &["policy", "activate", &file, "--reason", "test"]).await;
    port
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn delivery_is_complete_and_ordered_across_leader_and_receiver_crashes() {
    let Some(python) = python_with_modules("standardwebhooks, cloudevents").await else {
        return;
    };
    let (address, process) = (free_port().unwrap(), None);
    let mut receiver = Receiver {
        python,
        address,
        process,
    };
    // A receiver that accepts connections but never responds.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let (url, silent_url) = (
        format!("https://{address}/hooks"),
        format!("http://{}/", silent.local_addr().unwrap()),
    );
    let mut port = launch_without_scanning(&[&url, &silent_url]).await;

    let add = [
        "webhook",
        "add",
        "tos",
        &url,
        "--from",
        "0",
        "--subscriber",
        "system/tos-1",
    ];
    assert_denied(&port.run_as(TERMINAL, &add).await, "administrator");
    assert!(
        port.run_as(ADMIN, &add[..6])
            .await
            .stderr
            .contains("needs a subscriber")
    );
    let disallowed = port
        .run_as(ADMIN, &["webhook", "add", "tos", &format!("https://{address}/other")])
        .await;
    assert!(disallowed.stderr.contains("not on the allow list"), "{disallowed:?}");
    let secret = port.run_as(ADMIN, &add).await.ok_json()["secret"]
        .as_str()
        .unwrap()
        .to_owned();
    std::fs::write(port.path("secret"), &secret).unwrap();
    let add_silent = ["webhook", "add", "silent", &silent_url, "--subscriber", "system/tos-1"];
    port.run_as(ADMIN, &add_silent).await.ok_json();
    receiver.start(&port);

    announce_and_await_release(&port, FIRST).await;
    wait_for_clearances(&port, FIRST, json!([false, true])).await;
    wait_for_webhook_field(&port, "silent", "state", "stalled").await;
    assert!(
        port.run_as(ADMIN, &["alarm", "ls"])
            .await
            .stdout
            .contains("webhook:silent")
    );

    let killed = kill_leader(&mut port).await;
    hold(&port, FIRST).await;
    port.nodes[killed - 1] = port.spawn_node(killed, true);
    wait_for_clearances(&port, FIRST, json!([false, true, false])).await;

    receiver.kill().await;
    announce_and_await_release(&port, SECOND).await;
    hold(&port, SECOND).await;
    kill_leader(&mut port).await;
    receiver.start(&port);
    wait_for_clearances(&port, SECOND, json!([false, null, false])).await;
    wait_for_clearances(&port, FIRST, json!([false, true, false])).await;

    delivered_events_match_the_watch_stream(&port).await;
    old_secret_is_valid_only_during_the_overlap(&port).await;
    the_secret_is_only_in_the_personal_store(&port, &secret).await;
    grants_apply_to_the_next_delivery(&port).await;

    write_with_retry(&port, ADMIN, &["webhook", "remove", "silent"]).await;
    eventually("the webhook's alarm clears", async || {
        let alarms = port.run_as(ADMIN, &["alarm", "ls"]).await.stdout;
        (!alarms.contains("webhook:silent")).then_some(()).ok_or(alarms)
    })
    .await;
}

async fn delivered_events_match_the_watch_stream(port: &TestSeaport) {
    let watched = port.run_as(TERMINAL, &["events", "tail", "--no-follow"]).await.stdout;
    let watched = Vec::from_iter(watched.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()));
    let shown = watched.iter().filter(|event| event["kind"] != "withheld");
    let expected = Vec::from_iter(shown.map(|event| (event["entry"].as_u64().unwrap(), event["kind"].clone())));
    assert!(expected.len() > 64 && expected.len() < watched.len(), "{watched:?}");
    let arrived = eventually("every event arrives", async || {
        let arrived = deduplicated_events(port);
        let count = arrived.len();
        (count >= expected.len()).then_some(arrived).ok_or(count.to_string())
    })
    .await;
    assert!(arrived.is_sorted_by(|a, b| entry_number(a) < entry_number(b)));
    let entries_and_kinds = arrived
        .iter()
        .map(|event| (entry_number(event), event["data"]["kind"].clone()));
    assert_eq!(Vec::from_iter(entries_and_kinds.take(expected.len())), expected);
    let leave_instructions = Vec::from_iter(
        arrived
            .iter()
            .filter(|event| event["data"]["instruction"]["action"] == "ACTION_LEAVE"),
    );
    assert!(!leave_instructions.is_empty() && leave_instructions.iter().all(|event| event["data"]["mayLeave"] == true));
    for selected in arrived
        .iter()
        .filter(|event| event["type"] == "portcullis.event.selected")
    {
        assert_eq!(
            (&selected["data"]["redacted"], selected["data"].get("actor")),
            (&json!(true), None)
        );
    }
}

async fn old_secret_is_valid_only_during_the_overlap(port: &TestSeaport) {
    let send_test_event = async || {
        eventually("the receiver responds to a test event", async || {
            let tested = port.run_as(ADMIN, &["webhook", "test", "tos"]).await;
            match tested.stdout.contains("http_status") {
                true => Ok(tested),
                false => Err(format!("{tested:?}")),
            }
        })
        .await
    };
    let rotate = async |hours: &str| {
        let rotated = port
            .run_as(ADMIN, &["webhook", "rotate", "tos", "--overlap-hours", hours])
            .await;
        rotated.ok_json()["secret"].as_str().unwrap().to_owned()
    };
    let second_secret = rotate("1").await;
    assert_eq!(
        send_test_event().await.ok_json()["http_status"],
        204,
        "under the old secret"
    );
    std::fs::write(port.path("secret"), second_secret).unwrap();
    send_test_event().await.ok_json();
    let third_secret = rotate("0").await;
    let rejected = send_test_event().await;
    assert_eq!((rejected.code, &rejected.json()["http_status"]), (Some(1), &json!(401)));
    std::fs::write(port.path("secret"), third_secret).unwrap();
    send_test_event().await.ok_json();
}

async fn the_secret_is_only_in_the_personal_store(port: &TestSeaport, secret: &str) {
    let (key, encoded) = (decode_secret(secret).unwrap().0, &secret["whsec_".len()..]);
    for command in [&["webhook", "ls"][..], &["events", "tail", "--no-follow"]] {
        let printed = port.run_as(ADMIN, command).await.stdout;
        assert!(printed.contains("/hooks") && !printed.contains(encoded) && !printed.contains(&hex::encode(&key)));
    }
    let (mut paths, mut files_with_secret) = (
        vec![Path::new(&port.path("data-1")).to_owned(), port.path("log-1").into()],
        Vec::new(),
    );
    while let Some(path) = paths.pop() {
        paths.extend(
            path.read_dir()
                .into_iter()
                .flatten()
                .flatten()
                .map(|entry| entry.path()),
        );
        let bytes = std::fs::read(&path).unwrap_or_default();
        if [&key[..], encoded.as_bytes()]
            .iter()
            .any(|part| bytes.windows(part.len()).any(|window| window == *part))
        {
            files_with_secret.push(path);
        }
    }
    assert!(
        files_with_secret
            .iter()
            .all(|path| path.starts_with(port.path("data-1/personal"))),
        "{files_with_secret:?}"
    );
}

async fn grants_apply_to_the_next_delivery(port: &TestSeaport) {
    write_with_retry(
        port,
        ADMIN,
        &[
            "access",
            "revoke",
            "system/tos-1",
            "system",
            "--reason",
            "contract ended",
        ],
    )
    .await;
    wait_for_webhook_field(port, "tos", "problem", "has no role").await;
    // A hold on an unannounced container is visible only to customs roles.
    hold(port, "TGHU0000008").await;
    assert!(
        deduplicated_events(port)
            .iter()
            .all(|event| event["data"]["kind"] != "role_revoked")
    );
    port.grant("system/tos-1", "viewer", &[]).await;
    eventually("the backlog arrives in full", async || {
        let arrived = deduplicated_events(port);
        let held = arrived.iter().any(|event| event["subject"] == "TGHU0000008");
        held.then_some(()).ok_or(format!("{:?}", arrived.last()))
    })
    .await;
}

#[tokio::test]
#[ignore = "slow: integrations"]
async fn the_example_receiver_refuses_a_former_cluster_and_lists_the_holds_that_a_restore_lost() {
    let Some(python) = python_with_modules("standardwebhooks, cloudevents").await else {
        return;
    };
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/receiver_fencing.py");
    let output = Command::new(python).arg(script).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
