//! Tests that secrets and personal data stay on the nodes, and that stolen secrets can be replaced.

mod office;
mod reasons;
mod replacement;
mod search;

use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use self::office::{ANA, Office};
use self::search::{Marker, find};
use crate::accounts::files_under;
use crate::security::curl;
use crate::support::free_port;

/// Reads a file, or those in a directory, and decompresses gzip.
fn read(office: &Office, name: &str) -> Vec<Vec<u8>> {
    let read_file = |file: &Path| {
        // A running node may have just replaced the file.
        let bytes = std::fs::read(file).unwrap_or_default();
        let mut unpacked = Vec::new();
        match flate2::read::GzDecoder::new(&bytes[..]).read_to_end(&mut unpacked) {
            Ok(_) => unpacked,
            Err(_) => bytes,
        }
    };
    let files = files_under(Path::new(&office.port.path(name)));
    assert!(!files.is_empty(), "{name} is empty");
    let names = Vec::from_iter(files.iter().map(|file| file.display().to_string()));
    let mut contents = Vec::from_iter(files.iter().map(|file| read_file(file)));
    contents.push(names.join("\n").into_bytes());
    contents
}

/// Asserts that the files have no marker, and that the search reads them: it finds `control`.
fn assert_clean(place: &str, files: &[Vec<u8>], markers: &[Marker], control: &str) {
    let markers = [markers, &[("control", control.as_bytes().to_vec())]].concat();
    assert_eq!(find(&markers, files), BTreeSet::from(["control"]), "{place}");
}

async fn back_up(office: &Office, store: &str) -> serde_json::Value {
    std::fs::create_dir_all(office.port.path(store)).unwrap();
    let line = format!("cluster backup --data-dir DIR/data-1 --to file://DIR/{store}");
    office.run(ANA, &line).await
}

/// Makes a full and an incremental encrypted backup, and adds their keys to the markers.
async fn back_up_encrypted(office: &mut Office) {
    let created = office.run(ANA, "cluster backup-key --data-dir DIR/data-1").await;
    for _ in 0..2 {
        assert!(back_up(office, "store").await["key_id"].is_string());
    }
    let keys = std::fs::read_to_string(office.port.path("data-1/backup.key")).unwrap();
    for (name, key) in [
        ("recovery key", created["recovery_key"].as_str()),
        ("backup key", keys.lines().nth(1).unwrap().split(' ').nth(1)),
    ] {
        office.transient.push((name, key.unwrap().as_bytes().to_vec()));
    }
}

/// Returns the token of a new node, and its decoded content.
async fn join_token(office: &Office) -> Vec<Vec<u8>> {
    let (address, join) = (free_port().unwrap(), &office.port.addresses[0]);
    let invite = format!("pki invite --dir DIR/pki 4 --address {address} --join {join} --to DIR/node-4.token");
    office.run(ANA, &invite).await;
    let token = std::fs::read_to_string(office.port.path("node-4.token")).unwrap();
    let content = URL_SAFE_NO_PAD.decode(token.trim().split_once('.').unwrap().1).unwrap();
    vec![token.into_bytes(), content]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: accounts"]
async fn no_secret_or_personal_field_is_in_a_backup_token_bundle_log_or_metric() {
    let mut office = Box::pin(Office::start()).await;
    back_up(&office, "plain").await;
    let planted = [&office.stored[..], &office.staff[..]].concat();
    let names = BTreeSet::from_iter(planted.iter().map(|marker| marker.0));
    assert_eq!(find(&planted, &read(&office, "plain")), names, "a backup without a key");
    assert_eq!(find(&office.transient, &read(&office, "plain")), BTreeSet::new());

    back_up_encrypted(&mut office).await;
    let confidential = [&office.stored[..], &office.transient[..]].concat();
    let all = [&confidential[..], &office.staff[..]].concat();
    assert_eq!(find(&all, &read(&office, "store")), BTreeSet::new(), "backup");

    assert_clean("token", &join_token(&office).await, &all, &office.port.addresses[0]);

    office.run(ANA, "debug bundle --to DIR/bundle.tar.gz").await;
    assert_clean("bundle", &read(&office, "bundle.tar.gz"), &all, "person/...");

    let certificate = office.port.path("person-ana.pem");
    for (node, address) in (1..).zip(&office.port.addresses) {
        let page = curl(
            &office.port,
            &["--cert", &certificate, &format!("https://{address}/metrics")],
        )
        .await;
        assert_clean(
            "metrics",
            &[page.into_bytes()],
            &all,
            "portcullis_certificate_end_seconds",
        );
        let log = read(&office, &format!("log-{node}"));
        assert_clean("a node's log", &log, &confidential, address);
    }
    assert_clean(
        "decision log",
        &office.decision_log().await,
        &confidential,
        office::DECLARED,
    );
}
