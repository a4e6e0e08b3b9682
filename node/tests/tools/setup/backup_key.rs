//! Tests that an office's backups are encrypted by default, and that it is asked for its recovery key.

use serde_json::Value;

use super::restore::files_in;
use super::{CA_DIR, Installation, stop};

const REASON: &str = "informant-Marker7Reason";
const NOTE: &str = "Marker7Note";
const TRADER: &str = "Marker7 Trading";

fn has_key_alarm(listed: &Value) -> bool {
    let mut alarms = listed["alarms"].as_array().into_iter().flatten();
    alarms.any(|alarm| alarm["name"] == "backup:key:1" && alarm["returned_at_ms"].is_null())
}

/// Returns the markers that are in a file below `folder`.
fn markers_in(office: &Installation, folder: &str) -> Vec<&'static str> {
    let files = files_in(&office.path(folder));
    let is_found = |marker: &&str| {
        let mut contents = files.iter().map(|(_, content)| content);
        contents.any(|content| content.windows(marker.len()).any(|bytes| bytes == marker.as_bytes()))
    };
    [REASON, NOTE, TRADER, "CSQU3054383"]
        .into_iter()
        .filter(is_found)
        .collect()
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn a_backup_reveals_nothing_and_restores_only_with_the_key_that_setup_asks_back() {
    let mut office = Installation::new();
    let setup = office.setup("--address 127.0.0.1").await;
    let key = office.summary["recovery_key"].as_str().unwrap().to_owned();
    let list = format!("Container,Goods,Consignee\nCSQU3054383,Tiles,{TRADER}\n");
    std::fs::write(office.path("list.csv"), list).unwrap();
    office.run("announce --declaration list.csv --terminal T1").await;
    office.run(&format!("pki issue --dir {CA_DIR} person ben")).await;
    office.run("access grant person/ben senior-officer --reason test").await;
    let as_ben = |line: &str| format!("--identity person-ben.pem {line}");
    office
        .run(&as_ben(&format!("hold place CSQU3054383 --reason {REASON}")))
        .await;
    office
        .run(&as_ben(&format!("inspection note CSQU3054383 {NOTE}")))
        .await;
    office.exchange().await;
    // The first call may join an earlier backup.
    for _ in 0..2 {
        office.wait_for("backup", |_| true).await;
    }
    office.run("cluster backup --data-dir site/data --to plain").await;
    assert_eq!(markers_in(&office, "plain").len(), 4, "the search finds the markers");
    assert_eq!(markers_in(&office, "site/backups"), [""; 0]);

    let store = format!("file://{}", office.path("site/backups").display());
    office.run(&format!("cluster check-backup --from {store}")).await;
    office.wait_for("backup test", |_| true).await;

    office.wait_for("alarm ls", has_key_alarm).await;
    std::fs::write(office.path("key.txt"), key.to_lowercase()).unwrap();
    std::fs::copy(office.path("site/config/log-wrapping.key"), office.path("other.txt")).unwrap();
    for (option, cause) in [
        ("", "give your copy"),
        ("--recovery-key other.txt", "another recovery key"),
        ("--recovery-key site/config/recovery.key", "lost with this machine"),
    ] {
        let refusal = office
            .try_run(&format!("cluster backup-key {option}"))
            .await
            .unwrap_err();
        assert!(refusal.contains(cause), "{refusal}");
    }
    office.run("cluster backup-key --recovery-key key.txt").await;
    office.wait_for("alarm ls", |listed| !has_key_alarm(listed)).await;
    stop(setup).await;

    let mut rebuilt = Installation::new();
    let restore = format!("--address 127.0.0.1 --restore {store}");
    let line = format!("setup --dir site --port {} {restore}", rebuilt.port);
    let refusal = rebuilt.try_run(&line).await.unwrap_err();
    assert!(refusal.contains("give the recovery key"), "{refusal}");
    assert!(!rebuilt.path("site/data").exists());

    std::fs::write(rebuilt.path("key.txt"), key).unwrap();
    std::fs::copy(office.path("person-ben.pem"), rebuilt.path("person-ben.pem")).unwrap();
    let setup = rebuilt.setup(&format!("{restore} --recovery-key key.txt")).await;
    assert!(rebuilt.run(&as_ben("hold ls")).await.to_string().contains(REASON));
    rebuilt.wait_for("backup", |_| true).await;
    assert_eq!(markers_in(&rebuilt, "site/backups"), [""; 0]);
    stop(setup).await;
}
