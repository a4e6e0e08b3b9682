//! Personal data on a cluster with certificates: roles, legal holds, a backup, and an erasure while one node is down.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{eventually, free_port, portcullis_process};
use crate::tls_cluster::{TestSeaport, assert_denied, run};

const DECLARATION: &str = include_str!("../../../docs/samples/declaration.xml");
const TRADER_NAME: &str = "Quillfeather Trading GmbH";
const TRADER_ID: &str = "DE99887766";
const OTHER_TRADER: &str = "Bluebell Foods";
const SYSTEM: &str = "system-tos-1";
/// An officer and privacy officer.
const BEN: &str = "person-ben";

/// Writes a declaration with the given importer and returns its path.
fn write_declaration(port: &TestSeaport, container: &str, importer: &str) -> String {
    let party = format!("<Importer>{importer}</Importer><ExportCountry>");
    let text = DECLARATION
        .replace("MSKU1234565", container)
        .replace("<ExportCountry>", &party);
    let file = port.path(&format!("{container}.xml"));
    std::fs::write(&file, text).unwrap();
    file
}

async fn announce(port: &TestSeaport, file: &str) -> Value {
    port.run_as(SYSTEM, &["announce", "--declaration", file])
        .await
        .ok_json()["announced"][0]
        .clone()
}

/// Returns the name of each importer entry, or the entry's state if the name is not stored.
fn importer_entries(parties: &Value) -> Vec<&str> {
    let importers = parties["parties"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|party| party["role"] == "importer");
    importers
        .map(|party| {
            party[if party["state"] == "stored" { "name" } else { "state" }]
                .as_str()
                .unwrap()
        })
        .collect()
}

/// Returns the files under `path` that contain `text` verbatim, in lower or upper case, or hex-encoded. Decompresses
/// gzip files.
fn files_containing(path: &Path, text: &str) -> Vec<PathBuf> {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries
            .flat_map(|entry| files_containing(&entry.unwrap().path(), text))
            .collect();
    }
    // Ignore read errors: a running node may have just replaced the file.
    let mut bytes = std::fs::read(path).unwrap_or_default();
    if bytes.starts_with(&[0x1f, 0x8b, 8]) {
        let mut unpacked = Vec::new();
        flate2::read::GzDecoder::new(&bytes[..])
            .read_to_end(&mut unpacked)
            .unwrap();
        bytes = unpacked;
    }
    // Most of a preallocated log file is zeros.
    let nonzero_pages: Vec<&[u8]> = bytes.chunks(4096).filter(|page| *page != [0; 4096]).collect();
    let content = String::from_utf8_lossy(&nonzero_pages.concat()).into_owned();
    // A compressed blob, marked by `PBLS`, could hide the text from this search.
    assert!(
        !content.contains("PBLS"),
        "a node compresses only images, and there is no lane: {path:?}"
    );
    let spellings = [
        text.to_owned(),
        text.to_lowercase(),
        text.to_uppercase(),
        hex::encode(text),
    ];
    Vec::from_iter(
        spellings
            .iter()
            .any(|text| content.contains(text))
            .then(|| path.to_owned()),
    )
}

async fn force_erase(port: &TestSeaport) -> Value {
    let reason = format!("request by {TRADER_NAME}, {TRADER_ID}");
    port.run_as(
        BEN,
        &[
            "privacy",
            "erase",
            "quillfeather trading gmbh",
            "--force",
            "--reason",
            &reason,
        ],
    )
    .await
    .ok_json()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn erasure_reaches_every_node_despite_downtime_and_proofs_still_verify() {
    let mut port = TestSeaport::launch_with_short_timeouts().await;
    port.grant("system/tos-1", "system", &[]).await;
    port.grant("person/ben", "officer", &[]).await;
    assert_denied(
        &port
            .run_as("person-ana", &["privacy", "erase", TRADER_NAME, "--reason", "x"])
            .await,
        "privacy-officer",
    );
    port.grant("person/ben", "privacy-officer", &[]).await;

    let trader = format!("<ID>{TRADER_ID}</ID><Name>{TRADER_NAME}</Name>");
    let file = write_declaration(&port, "MSKU1234565", &trader);
    let first = announce(&port, &file).await;
    assert_eq!(announce(&port, &file).await["entry"], first["entry"]);
    let unchanged = port
        .run_as(SYSTEM, &["inspection", "amend", "MSKU1234565", "--declaration", &file])
        .await
        .ok_json();
    assert_eq!(
        unchanged["entry"],
        Value::Null,
        "the same parties keep their commitments: {unchanged}"
    );
    announce(&port, &write_declaration(&port, "TEMU3412100", &trader)).await;
    let case_with_tip = announce(
        &port,
        &write_declaration(&port, "CSQU3054383", &format!("<Name>{OTHER_TRADER}</Name>")),
    )
    .await;
    let reason = format!("{} cancelled", TRADER_NAME.to_uppercase());
    port.run_as(SYSTEM, &["inspection", "withdraw", "TEMU3412100", "--reason", &reason])
        .await
        .ok_json();
    let tip = format!("same driver as {TRADER_NAME}");
    port.run_as(BEN, &["hold", "place", "CSQU3054383", "--reason", &tip])
        .await
        .ok_json();
    port.run_as(BEN, &["privacy", "hold", "TEMU3412100", "--reason", &reason])
        .await
        .ok_json();

    assert_denied(
        &port.run_as(SYSTEM, &["privacy", "parties", "MSKU1234565"]).await,
        "NOT_PERMITTED",
    );
    let parties =
        async |port: &TestSeaport, container| port.run_as(BEN, &["privacy", "parties", container]).await.ok_json();
    assert_eq!(
        importer_entries(&parties(&port, "MSKU1234565").await),
        [TRADER_ID, TRADER_NAME]
    );
    let found = port.run_as(BEN, &["privacy", "search", "QUILL"]).await.ok_json();
    let trader = &found["traders"][0];
    assert_eq!(
        (&trader["name"], trader["visits"].as_array().unwrap().len()),
        (&json!(TRADER_NAME), 2),
        "{found}"
    );
    let export = port.run_as(BEN, &["privacy", "export", TRADER_NAME]).await.ok_json();
    let texts = Vec::from_iter(
        export["records"]
            .as_array()
            .unwrap()
            .iter()
            .map(|record| record["text"].as_str().unwrap()),
    );
    assert!(
        texts.len() == 9 && texts.contains(&&*tip) && texts.contains(&TRADER_ID),
        "{export}"
    );
    let access_log = port.access_log("person-ana", &[]).await.to_string();
    assert!(
        ["parties", "party-search", "export"]
            .iter()
            .all(|kind| access_log.contains(kind)),
        "{access_log}"
    );

    let data = [1, 2, 3].map(|node| PathBuf::from(port.path(&format!("data-{node}"))));
    let backup = format!("file://{}", port.path("backups"));
    std::fs::create_dir(port.path("backups")).unwrap();
    port.run_as(
        "node-1",
        &["cluster", "backup", "--data-dir", &port.path("data-1"), "--to", &backup],
    )
    .await
    .ok_json();
    for data in &data {
        let files = files_containing(data, "Quillfeather");
        assert!(
            !files.is_empty() && files.iter().all(|file| file.starts_with(data.join("personal"))),
            "{files:?}"
        );
    }

    let counts = |parties, notes| json!({ "parties": parties, "hits": 0, "notes": notes, "photos": 0, "documents": 1 });
    let open_inspections = json!([first["inspection"], case_with_tip["inspection"]]);
    let unforced = port
        .run_as(BEN, &["privacy", "erase", TRADER_NAME, "--reason", "request"])
        .await;
    assert_eq!(unforced.code, Some(6), "{unforced:?}");
    // `spared` counts the records retained for open cases, and `spared_open` lists those cases. `kept` counts the
    // records retained under a legal hold.
    let unforced = unforced.json();
    assert_eq!(
        (&unforced["spared"], &unforced["spared_open"], &unforced["kept"]),
        (&counts(2, 1), &open_inspections, &counts(2, 2)),
        "{unforced}"
    );
    assert!(unforced["next_step"].as_str().unwrap().contains("--force"));
    assert_eq!(
        importer_entries(&parties(&port, "MSKU1234565").await),
        [TRADER_ID, TRADER_NAME]
    );

    // Force overrides the open inspections, but not the legal hold.
    port.nodes[2].kill().await.unwrap();
    let partial_erasure = force_erase(&port).await;
    assert_eq!(partial_erasure["forced"], open_inspections, "{partial_erasure}");
    assert_eq!(
        (&partial_erasure["erased"], &partial_erasure["kept"]),
        (&counts(2, 1), &counts(2, 2)),
        "{partial_erasure}"
    );
    assert_eq!(
        importer_entries(&parties(&port, "TEMU3412100").await),
        [TRADER_ID, TRADER_NAME]
    );
    port.run_as(
        BEN,
        &["privacy", "hold", "TEMU3412100", "--lift", "--reason", "case closed"],
    )
    .await
    .ok_json();
    let final_erasure = force_erase(&port).await;
    // The notes are the reasons for the withdrawal, the legal hold and its lifting.
    assert_eq!(final_erasure["erased"], counts(2, 3), "{final_erasure}");
    assert!(
        final_erasure["unconfirmed_nodes"]
            .as_array()
            .unwrap()
            .contains(&json!(3)),
        "{final_erasure}"
    );
    // Node 3 is down, so it must fetch this record after it restarts.
    announce(
        &port,
        &write_declaration(&port, "MSCU6639870", "<Name>Latecomer Ltd</Name>"),
    )
    .await;

    port.nodes[2] = port.spawn_node(3, true);
    eventually("every node confirms the erasure, and node 3 catches up", async || {
        let again = force_erase(&port).await;
        let done = again["unconfirmed_nodes"] == json!([])
            && !files_containing(&data[2].join("personal"), "Latecomer").is_empty();
        done.then_some(()).ok_or(again.to_string())
    })
    .await;
    let bundle = port.path("debug.tar.gz");
    port.run_as("person-ana", &["debug", "bundle", "--to", &bundle])
        .await
        .ok_json();
    let diagnostic_files = [bundle, port.path("log-1"), port.path("log-2"), port.path("log-3")].map(PathBuf::from);
    for path in data.iter().chain(&diagnostic_files) {
        for text in ["Quillfeather", TRADER_ID] {
            assert_eq!(files_containing(path, text), Vec::<PathBuf>::new(), "{text}");
        }
    }
    assert_eq!(
        importer_entries(&parties(&port, "MSKU1234565").await),
        ["erased", "erased"]
    );
    assert_eq!(importer_entries(&parties(&port, "CSQU3054383").await), [OTHER_TRADER]);
    let proof = port.run_as(BEN, &["log", "proof", &first["entry"].to_string()]).await;
    std::fs::write(port.path("proof"), proof.stdout).unwrap();
    run(&["log", "verify", &port.path("proof")]).await.ok_json();

    a_restored_cluster_has_the_names_and_they_expire(&port, &backup).await;
}

async fn a_restored_cluster_has_the_names_and_they_expire(port: &TestSeaport, backup: &str) {
    let (address, data, config) = (
        free_port().unwrap().to_string(),
        port.path("restored"),
        port.path("restored.toml"),
    );
    let restore = [
        "cluster",
        "restore",
        "--rehearsal",
        "--from",
        backup,
        "--data-dir",
        &data,
        "--node-id",
        "9",
        "--address",
        &address,
    ];
    run(&restore).await.ok_json();
    std::fs::write(
        &config,
        format!("[node]\nid = 9\ndata_dir = {data:?}\nlisten = {address:?}\n"),
    )
    .unwrap();
    let log = std::fs::File::create(port.path("log-9")).unwrap();
    let _node = portcullis_process()
        .args(["node", "run", "--config", &config])
        .stderr(log)
        .spawn()
        .unwrap();
    let run_restored = async |args: &[&str]| run(&[args, &["--endpoint", &address]].concat()).await;
    let wait_for_importer = async |container, expected: [&str; 2]| {
        eventually("the parties are as expected", async || {
            let shown = run_restored(&["privacy", "parties", container]).await;
            (shown.code == Some(0) && importer_entries(&shown.json()) == expected)
                .then_some(())
                .ok_or(format!("{shown:?}"))
        })
        .await;
    };
    wait_for_importer("TEMU3412100", [TRADER_ID, TRADER_NAME]).await;
    run_restored(&["privacy", "hold", "TEMU3412100", "--lift", "--reason", "case closed"])
        .await
        .ok_json();
    run_restored(&["privacy", "retention", "--days", "0", "--reason", "keep nothing"])
        .await
        .ok_json();
    wait_for_importer("TEMU3412100", ["erased", "erased"]).await;
    // This container's inspection is still open, so its parties are retained.
    wait_for_importer("MSKU1234565", [TRADER_ID, TRADER_NAME]).await;
}
