//! Tests `setup --restore` on a machine that has nothing but the backups.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::{Installation, stop};
use crate::support::{STORED_OFFICE_ADDRESS, eventually, unpack_stored_office};

/// Returns the files below `directory`, with their content.
pub(super) fn files_in(directory: &Path) -> BTreeSet<(PathBuf, Vec<u8>)> {
    let mut files = BTreeSet::new();
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path));
        } else {
            let content = std::fs::read(&path).unwrap();
            files.insert((path, content));
        }
    }
    files
}

/// Returns the ids of the clusters that have backups in the store `name`.
async fn clusters_in(site: &Installation, name: &str) -> BTreeSet<String> {
    let list = format!("cluster list-backups --from file://{}", site.path(name).display());
    let listed = site.run(&list).await;
    let backups = listed["backups"].as_array().unwrap().iter();
    backups.map(|backup| backup["cluster_id"].to_string()).collect()
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn an_office_of_0_6_0_is_moved_over_and_restored_from_its_backup_under_the_same_ca() {
    let mut office = Installation::new();
    let Some(expected) = unpack_stored_office(office.dir.path(), "site").await else {
        return;
    };
    office.port = STORED_OFFICE_ADDRESS.parse::<SocketAddr>().unwrap().port();
    let stored_authority = std::fs::read(office.path("site/config/pki/authority.pem")).unwrap();
    let setup = office.setup("").await;
    let authority = office.summary["authority_sha256"].as_str().unwrap().to_owned();
    let key = office.summary["recovery_key"].as_str().unwrap().to_owned();
    office.exchange().await;
    stop(setup).await;
    let setup = office.setup("").await;
    assert_eq!(office.summary["recovery_key"], Value::Null);
    assert_eq!(office.summary["stored"], true);
    office.wait_for("backup", |_| true).await;
    stop(setup).await;

    let mut rebuilt = Installation::new();
    std::fs::rename(office.path("site/backups"), rebuilt.path("saved")).unwrap();
    std::fs::write(rebuilt.path("key.txt"), key).unwrap();
    std::fs::create_dir(rebuilt.path("browser")).unwrap();
    std::fs::write(rebuilt.path("browser/authority.pem"), stored_authority).unwrap();
    drop(office);

    let setup = rebuilt
        .setup("--address 127.0.0.1 --restore saved --recovery-key key.txt")
        .await;
    assert_eq!(rebuilt.summary["authority_sha256"], authority);
    assert_eq!(rebuilt.summary["recovery_key"], Value::Null);
    rebuilt.browse("browser", "127.0.0.1", "/healthz").await.unwrap();
    let scanner = rebuilt.run("scanner ls").await["scanners"][0].clone();
    assert_eq!(scanner["scans_last_day"], 3);
    assert_eq!(
        scanner["definition"]["public_key"],
        expected["office.scanners[0].public_key"]
    );
    let config = std::fs::read_to_string(rebuilt.path("site/config/node.toml")).unwrap();
    assert!(config.contains("America/Barbados"), "{config}");
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn a_rehearsal_leaves_the_backups_and_documents_of_the_office_alone() {
    let (mut office, mut copy) = (Installation::new(), Installation::new());
    let in_office = office
        .setup("--address 127.0.0.1 --backup-to nas --document-folder in")
        .await;
    office.scan().await;
    office.exchange().await;
    // The first call may join a backup that began before the scan.
    for _ in 0..2 {
        office.wait_for("backup", |_| true).await;
    }
    let own_cluster = clusters_in(&office, "nas").await;
    assert_eq!(own_cluster.len(), 1);

    std::fs::write(copy.path("key.txt"), office.summary["recovery_key"].as_str().unwrap()).unwrap();
    let restore = format!(
        "--address 127.0.0.1 --restore {} --recovery-key key.txt",
        office.path("nas").display()
    );
    let line = format!("setup --dir site --port {} {restore}", copy.port);
    let refusal = copy.try_run(&line).await.unwrap_err();
    assert!(refusal.contains("still responds"), "{refusal}");
    assert!(!copy.path("site/data").exists() && !copy.path("site/config").exists());

    let in_copy = copy.setup(&format!("{restore} --rehearsal")).await;
    assert_eq!(copy.run("scanner ls").await["scanners"][0]["scans_last_day"], 1);
    assert_eq!(copy.summary["document_folder"], Value::Null);
    copy.wait_for("backup", |_| true).await;
    assert_eq!(clusters_in(&office, "nas").await, own_cluster);

    // With the office stopped, only the copy could change its folders.
    stop(in_office).await;
    let list = "Container,Goods\nCSQU3054383,Tiles\n";
    std::fs::write(office.path("in/list.csv"), list).unwrap();
    let folders = || ["nas", "in"].map(|name| files_in(&office.path(name)));
    let before = folders();
    stop(in_copy).await;
    let in_copy = copy.setup("").await;
    copy.wait_for("backup", |_| true).await;
    stop(in_copy).await;
    assert!(folders() == before, "the copy has changed the office's folders");
    assert!(!copy.path("site/edi").exists());
    let copy_cluster = clusters_in(&copy, "site/backups").await;
    assert!(copy_cluster.len() == 1 && copy_cluster != own_cluster);

    let in_office = office.setup("").await;
    Box::pin(eventually("the office reads the document", async || {
        let is_waiting = office.path("in/list.csv").exists();
        (!is_waiting)
            .then_some(())
            .ok_or_else(|| "it is still there".to_owned())
    }))
    .await;
    stop(in_office).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn a_backup_yields_the_signing_key_of_the_log_unless_the_ca_is_replaced() {
    let mut office = Installation::new();
    let setup = office.setup("--address 127.0.0.1").await;
    let trusted = office.log_key().await;
    office.exchange().await;
    // The first call may join an earlier backup.
    for _ in 0..2 {
        office.wait_for("backup", |_| true).await;
    }
    stop(setup).await;
    let restore = format!(
        "--address 127.0.0.1 --restore {}",
        office.path("site/backups").display()
    );
    let follow = format!("log key -o json --follow {trusted}");

    let mut with_key = Installation::new();
    std::fs::write(
        with_key.path("key.txt"),
        office.summary["recovery_key"].as_str().unwrap(),
    )
    .unwrap();
    let setup = with_key.setup(&format!("{restore} --recovery-key key.txt")).await;
    assert_ne!(with_key.run(&follow).await["key"], trusted);
    stop(setup).await;

    let mut with_new_ca = Installation::new();
    std::fs::copy(with_key.path("key.txt"), with_new_ca.path("key.txt")).unwrap();
    let setup = with_new_ca
        .setup(&format!("{restore} --recovery-key key.txt --new-ca"))
        .await;
    assert_ne!(
        with_new_ca.summary["authority_sha256"],
        office.summary["authority_sha256"]
    );
    assert!(with_new_ca.summary["recovery_key"].is_string());
    let refusal = with_new_ca.try_run("log key").await.unwrap_err();
    assert!(refusal.contains("log rotate-key --lost"), "{refusal}");
    with_new_ca.run("log rotate-key --lost --reason restored").await;
    assert_ne!(with_new_ca.log_key().await, trusted);
    with_new_ca.try_run(&follow).await.unwrap_err();
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn setup_creates_no_empty_office_after_an_interrupted_restore() {
    let office = Installation::new();
    std::fs::create_dir_all(office.path("site/restoring/data")).unwrap();
    let setup = format!("setup --dir site --address 127.0.0.1 --port {}", office.port);
    let refusal = office.try_run(&setup).await.unwrap_err();
    assert!(refusal.contains("run it again with --restore"), "{refusal}");
    assert!(!office.path("site/data").exists());
}
