//! `cluster backup-key` in a cluster with mTLS that `setup` did not create.

use serde_json::Value;

use crate::support::{CommandOutput, eventually};
use crate::tls_cluster::TestSeaport;

async fn administer(port: &TestSeaport, line: &str) -> CommandOutput {
    let line = line.replace("DIR/", &port.path(""));
    port.run_as("person-ana", &Vec::from_iter(line.split_whitespace()))
        .await
}

async fn back_up(port: &TestSeaport, node: usize) -> Value {
    let line = format!("cluster backup --data-dir DIR/data-{node} --to file://DIR/store");
    administer(port, &line).await.ok_json()
}

/// Waits until node 2's key alarm has this text, or has ended. The other nodes make no backups, and so have none.
async fn wait_for_alarm(port: &TestSeaport, text: Option<&str>) {
    eventually("the alarm about the key", async || {
        let listed = administer(port, "alarm ls").await.ok_json();
        let alarms = listed["alarms"].as_array().into_iter().flatten();
        let mut alarms = alarms.filter(|alarm| alarm["name"].as_str().unwrap().starts_with("backup:key:"));
        let alarm = alarms.next().ok_or("no alarm")?;
        assert!(alarm["name"] == "backup:key:2" && alarms.next().is_none(), "{listed}");
        let active_cause = alarm["latest_cause"]
            .as_str()
            .filter(|_| alarm["returned_at_ms"].is_null());
        let is_expected = text.map_or(active_cause.is_none(), |text| {
            active_cause.is_some_and(|cause| cause.contains(text))
        });
        is_expected.then_some(()).ok_or(listed.to_string())
    })
    .await;
}

/// Creates a key on node 1, saves its recovery key as `file`, and waits until node 2 backs up with it.
async fn create_key(port: &TestSeaport, option: &str, file: &str) {
    let line = format!("cluster backup-key --data-dir DIR/data-1 {option}");
    let before = back_up(port, 2).await;
    let created = administer(port, &line).await.ok_json();
    std::fs::write(port.path(file), created["recovery_key"].as_str().unwrap()).unwrap();
    eventually("node 2 has the key", async || {
        let backup = back_up(port, 2).await;
        (backup["key_id"] != before["key_id"])
            .then_some(())
            .ok_or(backup.to_string())
    })
    .await;
}

async fn stored_key_ids(port: &TestSeaport) -> Vec<Value> {
    let listed = administer(port, "cluster list-backups --from file://DIR/store")
        .await
        .ok_json();
    let mut ids = Vec::from_iter(
        listed["backups"]
            .as_array()
            .unwrap()
            .iter()
            .map(|backup| backup["key_id"].clone()),
    );
    ids.dedup();
    ids
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn one_command_gives_every_node_a_key_and_a_lost_one_is_replaced() {
    let port = TestSeaport::launch().await;
    port.grant("person/ana", "operator", &[]).await;
    std::fs::create_dir(port.path("store")).unwrap();
    assert_eq!(back_up(&port, 2).await["key_id"], Value::Null);
    wait_for_alarm(&port, Some("are not encrypted")).await;

    create_key(&port, "", "lost.txt").await;
    wait_for_alarm(&port, Some("nobody has confirmed")).await;
    create_key(&port, "--replace", "key.txt").await;
    assert_eq!(
        stored_key_ids(&port).await.len(),
        3,
        "nothing is deleted before the confirmation"
    );

    let confirm = "cluster backup-key --data-dir DIR/data-3 --recovery-key";
    let refused = administer(&port, &format!("{confirm} DIR/lost.txt")).await;
    assert!(refused.stderr.contains("another recovery key"), "{}", refused.stderr);
    administer(&port, &format!("{confirm} DIR/key.txt")).await.ok_json();
    wait_for_alarm(&port, None).await;
    let confirmed = back_up(&port, 2).await;
    // The plain backups are gone. Those of the lost key stay for two days.
    let ids = stored_key_ids(&port).await;
    assert!(
        ids.len() == 2 && ids[0].is_string() && ids[1] == confirmed["key_id"],
        "{ids:?}"
    );

    let check = "cluster check-backup --from file://DIR/store --recovery-key";
    administer(&port, &format!("{check} DIR/key.txt")).await.ok_json();
    let refused = administer(&port, &format!("{check} DIR/lost.txt")).await;
    assert!(
        refused.code != Some(0) && refused.stderr.contains("another recovery key"),
        "{}",
        refused.stderr
    );
}
