//! Tests webhook delivery against a scripted receiver: timeouts, errors, 410 Gone, replays and a restore.

use std::time::Duration;

use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::support::{Cluster, DEADLINE, announce_request, eventually};
use crate::tls_cluster::run;

/// A received webhook request whose response has not been sent yet.
pub(crate) struct PendingDelivery {
    event: Value,
    stream: BufReader<TcpStream>,
}

impl PendingDelivery {
    pub(crate) async fn accept(listener: &TcpListener) -> Self {
        let accepted = timeout(DEADLINE, listener.accept()).await.expect("a delivery comes");
        let (mut stream, mut head) = (BufReader::new(accepted.unwrap().0), String::new());
        while !head.ends_with("\r\n\r\n") {
            assert!(stream.read_line(&mut head).await.unwrap() > 0, "{head}");
        }
        let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name)).unwrap();
        let mut body = vec![0; header("content-length: ").parse().unwrap()];
        stream.read_exact(&mut body).await.unwrap();
        let mut event: Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(event["id"], header("webhook-id: "));
        // The instruction is that at the time of each attempt, so it may differ in a retry.
        event["data"].as_object_mut().unwrap().remove("instruction");
        Self { event, stream }
    }

    pub(crate) async fn respond(mut self, status: u16) -> Value {
        let response = format!("HTTP/1.1 {status} Status\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
        self.stream.write_all(response.as_bytes()).await.unwrap();
        self.event
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn events_keep_their_order_and_ids_across_retries_replays_and_a_restore() {
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let settings = format!("[webhooks]\nallow = [{url:?}]\ntimeout_ms = 4000\nalarm_after_ms = 100\n");
    let endpoint = cluster.endpoint(1);
    let cli = async |args: &[&str]| run(&[args, &["--endpoint", &endpoint]].concat()).await;
    let wait_for_state = async |wanted: &str| {
        eventually(wanted, async || {
            let listed = cli(&["webhook", "ls"]).await;
            let found = listed.code == Some(0) && listed.json()["webhooks"][0]["state"] == wanted;
            found
                .then(|| listed.json()["webhooks"][0].take())
                .ok_or(format!("{listed:?}"))
        })
        .await
    };
    let respond_to_next = async |status| PendingDelivery::accept(&listener).await.respond(status).await;

    let add = ["webhook", "add", "gate", &url, "--kind", "announced"];
    assert!(
        cli(&add).await.stderr.contains("DESTINATION_NOT_ALLOWED"),
        "no destination is allowed by default"
    );
    cluster.node(1).stop().await;
    cluster.node(1).append_config(&settings);
    cluster.node(1).start();
    cluster.wait_until_ready().await;
    let first_entry = cli(&add).await.ok_json()["entry"].as_u64().unwrap() + 1;
    for container in ["MSKU1234565", "CSQU3054383"] {
        cluster.announce(&announce_request(container, container, "T1")).await;
    }

    // After a timeout or an error, the same event is retried before any later event is sent.
    let unanswered = PendingDelivery::accept(&listener).await;
    assert_eq!(respond_to_next(503).await, unanswered.event);
    wait_for_state("stalled").await;
    // Skip further retries of the first event, since attempts may have timed out in the meantime.
    let second_event = loop {
        let pending = PendingDelivery::accept(&listener).await;
        if pending.event != unanswered.event {
            break pending.respond(410).await;
        }
        pending.respond(200).await;
    };
    assert_eq!(
        (&unanswered.event["subject"], &second_event["subject"]),
        (&"MSKU1234565".into(), &"CSQU3054383".into())
    );
    wait_for_state("suspended").await;

    let replay_before_creation = cli(&["webhook", "replay", "gate", "--from", "0"]).await;
    assert!(
        replay_before_creation.stderr.contains("began at entry"),
        "{replay_before_creation:?}"
    );
    let replay = ["webhook", "replay", "gate", "--from", &first_entry.to_string()];
    cli(&replay).await.ok_json();
    assert_eq!(
        [respond_to_next(200).await, respond_to_next(200).await],
        [unanswered.event.clone(), second_event.clone()]
    );
    eventually("the cursor is committed", async || {
        let cursor = wait_for_state("active").await["committed_entry"].as_u64().unwrap();
        (cursor > super::entry_number(&second_event))
            .then_some(())
            .ok_or(cursor.to_string())
    })
    .await;

    restore(&mut cluster, &settings).await;
    assert!(
        wait_for_state("suspended").await["problem"]
            .as_str()
            .unwrap()
            .contains("restored")
    );
    assert!(
        timeout(Duration::ZERO, listener.accept()).await.is_err(),
        "a restored copy sends nothing"
    );
    cli(&replay).await.ok_json();
    assert_eq!(
        [respond_to_next(200).await, respond_to_next(200).await],
        [unanswered.event, second_event.clone()]
    );
    let restored = respond_to_next(200).await;
    assert_eq!(restored["type"], "portcullis.event.restored");
    assert!(
        restored["source"] != second_event["source"]
            && restored["sequence"].as_str() > second_event["sequence"].as_str()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn a_restored_cluster_reports_the_restore_before_its_snapshot_of_instructions() {
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let (settings, endpoint) = (format!("[webhooks]\nallow = [{url:?}]\n"), cluster.endpoint(1));
    let cli = async |args: &[&str]| run(&[args, &["--endpoint", &endpoint]].concat()).await;
    let next = async || PendingDelivery::accept(&listener).await.respond(200).await;
    cluster.node(1).stop().await;
    cluster.node(1).append_config(&settings);
    cluster.node(1).start();
    cluster.wait_until_ready().await;
    let add = [
        "webhook",
        "add",
        "gate",
        &url,
        "--kind",
        "instruction_changed",
        "--from",
        "0",
    ];
    assert!(cli(&add).await.stderr.contains("start with the current state"));
    cli(&add[..6]).await.ok_json();
    let before = next().await;

    restore(&mut cluster, &settings).await;
    eventually("the webhook resumes", async || {
        let replayed = cli(&["webhook", "replay", "gate", "--request-id", "replay"]).await;
        (replayed.code == Some(0)).then_some(()).ok_or(replayed.stderr)
    })
    .await;
    let events = [before, next().await, next().await];
    assert_eq!(events[1]["type"], "portcullis.event.restored");
    assert_eq!(events[2]["data"]["reset"], true);
    assert!(
        events.is_sorted_by(|a, b| a["sequence"].as_str() < b["sequence"].as_str()),
        "{events:?}"
    );
}

/// Backs up the node and restores it as a new cluster at the same address.
async fn restore(cluster: &mut Cluster, settings: &str) {
    let node = cluster.node(1);
    node.stop().await;
    let path = |extension: &str| node.data_dir().with_extension(extension).to_str().unwrap().to_owned();
    let (backup, restored, address) = (path("backup"), path("restored"), node.address.to_string());
    run(&["cluster", "backup", "--data-dir", &path(""), "--to", &backup])
        .await
        .ok_json();
    let args = [
        "cluster",
        "restore",
        "--from",
        &backup,
        "--data-dir",
        &restored,
        "--node-id",
        "1",
    ];
    let args = [&args[..], &["--address", &address, "-o", "table"]].concat();
    let output = crate::support::portcullis(&args, DEADLINE).await;
    let (_, printed) = output
        .stdout
        .split_once("these settings:\n")
        .unwrap_or_else(|| panic!("{output:?}"));
    std::fs::write(&node.config, format!("{printed}\n{settings}")).unwrap();
    node.start();
}
