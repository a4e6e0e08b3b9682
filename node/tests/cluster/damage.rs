//! Tests a node whose stores are damaged or out of space. The node must report the problem without being asked, must
//! still let officers place holds on containers, and must not confirm that personal data was erased.

use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use portcullis_personal::Store;
use portcullis_test_support::Missing;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::{Cluster, CommandOutput, announce_request, eventually, portcullis};

const CONTAINERS: [&str; 3] = ["MSKU1234565", "CSQU3054383", "CBHU6192031"];
const IMPORTER: &str = "Quillfeather";
const ERASE: &str = "privacy erase Quillfeather --force --reason request";
const PSEUDONYM_KEY: [u8; 32] = [0xa5; 32];

async fn run_on(cluster: &Cluster, node: u64, line: &str) -> CommandOutput {
    let timeout = if line.contains("--timeout") {
        ""
    } else {
        "--timeout 60s"
    };
    let line = format!("{line} {timeout} --endpoint {}", cluster.endpoint(node));
    portcullis(&Vec::from_iter(line.split_whitespace()), Duration::from_secs(120)).await
}

async fn wait_for_output(cluster: &Cluster, line: &str, text: &str) {
    eventually(&format!("`{line}` shows {text}"), async || {
        let output = run_on(cluster, 1, line).await;
        (output.stdout.contains(text) || output.stderr.contains(text))
            .then_some(())
            .ok_or(format!("{output:?}"))
    })
    .await;
}

/// Waits until the alarm is active (or has cleared, if `active` is false), and returns its detail.
async fn wait_for_alarm(cluster: &Cluster, name: &str, active: bool) -> String {
    eventually(&format!("{name} active: {active}"), async || {
        let listed = cluster
            .alarm_client(1)
            .list_alarms(portcullis_proto::v1::ListAlarmsRequest::default())
            .await;
        let alarms = listed.map_err(|status| status.to_string())?.into_inner().alarms;
        // `returned_at_ms` is set once the alarm's cause has cleared.
        let found = alarms
            .iter()
            .find(|alarm| alarm.name == name && alarm.returned_at_ms.is_none() == active);
        found.map(|alarm| alarm.detail.clone()).ok_or(format!("{alarms:?}"))
    })
    .await
}

async fn assert_degraded(cluster: &Cluster, name: &str, expected_texts: &[&str]) {
    let detail = wait_for_alarm(cluster, name, true).await;
    let status = run_on(cluster, 1, "cluster status").await;
    assert_eq!(status.code, Some(11), "{status:?}");
    for text in expected_texts {
        assert!(
            detail.contains(text) && status.stdout.contains(text),
            "{text}: {detail}: {status:?}"
        );
    }
}

async fn wait_until_repaired(cluster: &Cluster, name: &str) {
    wait_for_output(cluster, "cluster status", "\"healthy\"").await;
    wait_for_alarm(cluster, name, false).await;
}

fn write_file(cluster: &Cluster, name: &str, content: &str) -> String {
    let path = cluster.nodes[&1].data_dir().with_file_name(name);
    std::fs::write(&path, content).unwrap();
    path.display().to_string()
}

fn declaration(cluster: &Cluster, container: &str, importer: &str) -> String {
    let party = format!("<Importer><Name>{importer}</Name></Importer><ExportCountry>");
    let text = include_str!("../../../docs/samples/declaration.xml").replace(CONTAINERS[0], container);
    write_file(cluster, "declaration.xml", &text.replace("<ExportCountry>", &party))
}

/// Announces `CONTAINERS` for one importer and waits until they are released based on their documents, without a scan.
async fn announce_and_release_all(cluster: &Cluster) {
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let policy = write_file(cluster, "policy.toml", &policy_to_toml(&policy).unwrap());
    run_on(cluster, 1, &format!("policy activate {policy}")).await.ok_json();
    for container in CONTAINERS {
        let line = format!(
            "announce --terminal T1 --declaration {}",
            declaration(cluster, container, IMPORTER)
        );
        run_on(cluster, 1, &line).await.ok_json();
        wait_for_output(cluster, "inspection ls --stage released", container).await;
    }
    run_on(cluster, 1, "cluster wait").await.ok_json();
}

async fn stage(cluster: &Cluster, container: &str) -> Value {
    run_on(cluster, 1, &format!("inspection show {container}"))
        .await
        .ok_json()["inspection"]["stage"]
        .clone()
}

fn personal_data_dir(cluster: &Cluster, node: u64) -> PathBuf {
    cluster.nodes[&node].data_dir().join("personal")
}

/// Stops a node, calls `change` with its personal data directory, and starts it again.
async fn restart_with_change(cluster: &mut Cluster, node: u64, change: impl FnOnce(&Path)) {
    cluster.node(node).stop().await;
    change(&personal_data_dir(cluster, node));
    cluster.node(node).start();
    cluster.wait_until_ready().await;
}

/// Applies `change` to the database file at every occurrence of `marker`.
fn corrupt(directory: &Path, marker: &[u8], change: impl Fn(&mut [u8], usize)) {
    assert!(Store::open(directory, PSEUDONYM_KEY).unwrap().checkpoint().unwrap());
    let path = directory.join("records.sqlite");
    let mut bytes = std::fs::read(&path).unwrap();
    let offsets = Vec::from_iter((0..bytes.len()).filter(|at| bytes[*at..].starts_with(marker)));
    assert!(!offsets.is_empty());
    offsets.into_iter().for_each(|offset| change(&mut bytes, offset));
    std::fs::write(path, bytes).unwrap();
}

fn zero_page(bytes: &mut [u8], offset: usize) {
    bytes[offset / 4096 * 4096..][..4096].fill(0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn corrupt_key_is_reported_and_blocks_erasure_confirmation_until_repaired() {
    let mut cluster = Cluster::start(3, Vec::new()).await;
    restart_with_change(&mut cluster, 3, |store| {
        std::fs::remove_dir_all(store).unwrap();
        Store::open(store, PSEUDONYM_KEY).unwrap();
    })
    .await;
    announce_and_release_all(&cluster).await;
    restart_with_change(&mut cluster, 3, |store| {
        corrupt(store, &PSEUDONYM_KEY, |bytes, at| bytes[at] ^= 1)
    })
    .await;
    assert_degraded(
        &cluster,
        "store:3:personal",
        &["node-3", "pseudonym key", "move `personal`"],
    )
    .await;
    // Ignore the result: node 3 leads so briefly that the command may not observe it.
    run_on(&cluster, 1, "cluster transfer-leader 3 --timeout 10s").await;
    eventually("node 3 hands leadership on", async || {
        let log = cluster.nodes[&3].stderr();
        (log.contains("whose personal data store works") && cluster.leader().await != 3)
            .then_some(())
            .ok_or(log)
    })
    .await;
    let erased = run_on(&cluster, 1, ERASE).await;
    assert_eq!(
        (erased.code, &erased.json()["faulty_nodes"]),
        (Some(11), &json!([3])),
        "{erased:?}"
    );
    assert_eq!(erased.json()["erased"]["parties"], 3);

    restart_with_change(&mut cluster, 3, |store| std::fs::remove_dir_all(store).unwrap()).await;
    wait_until_repaired(&cluster, "store:3:personal").await;
    wait_for_output(&cluster, &format!("{ERASE} -o table"), "Every node has confirmed").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn zeroed_name_pages_block_erasure_but_not_casework() {
    let mut cluster = Cluster::start(1, Vec::new()).await;
    announce_and_release_all(&cluster).await;
    restart_with_change(&mut cluster, 1, |store| corrupt(store, IMPORTER.as_bytes(), zero_page)).await;
    assert_degraded(
        &cluster,
        "store:1:personal",
        &["personal data store of node-1 is damaged"],
    )
    .await;
    wait_for_output(&cluster, &format!("{ERASE} --timeout 2s"), "is damaged").await;
    let container = CONTAINERS[0];
    for line in [
        format!("inspection refer {container} --reason {IMPORTER}"),
        format!("inspection examine {container} --method full --found narcotics --goods {IMPORTER}"),
        format!("inspection adjudicate {container} seize --reason {IMPORTER}"),
        format!("privacy hold {container} --reason {IMPORTER}"),
    ] {
        assert_eq!(
            run_on(&cluster, 1, &line).await.ok_json()["warning"],
            "text_withheld",
            "{line}"
        );
    }
    assert_eq!(stage(&cluster, container).await, "seized");
    let output = run_on(&cluster, 1, &format!("inspection show {container}"))
        .await
        .stdout;
    assert!(output.contains("[withheld") && !output.contains(IMPORTER), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn a_trader_whose_history_is_damaged_goes_to_review_until_the_store_is_salvaged() {
    let mut cluster = Cluster::start(1, Vec::new()).await;
    announce_and_release_all(&cluster).await;
    // A visit record contains the container number followed by a timestamp.
    let marker = [CONTAINERS[1].as_bytes(), &[1]].concat();
    restart_with_change(&mut cluster, 1, |store| corrupt(store, &marker, zero_page)).await;
    let announce = format!(
        "announce --terminal T1 --declaration {}",
        declaration(&cluster, "TGHU0000008", IMPORTER)
    );
    run_on(&cluster, 1, &announce).await.ok_json();
    wait_for_output(&cluster, "inspection show TGHU0000008", "unscreened").await;
    assert_eq!(stage(&cluster, "TGHU0000008").await, "under_review");
    wait_for_alarm(&cluster, "store:1:personal", true).await;

    let damaged_store = cluster.nodes[&1].data_dir().with_file_name("aside");
    restart_with_change(&mut cluster, 1, |store| std::fs::rename(store, &damaged_store).unwrap()).await;
    run_on(
        &cluster,
        1,
        &format!("cluster import --from {}", damaged_store.display()),
    )
    .await
    .ok_json();
    wait_until_repaired(&cluster, "store:1:personal").await;
    wait_for_output(&cluster, &format!("privacy search {IMPORTER}"), "TGHU0000008").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn a_pause_during_selection_sends_only_the_listed_vessel_to_review() {
    let cluster = Cluster::start(1, Vec::new()).await;
    announce_and_release_all(&cluster).await;
    let list = write_file(&cluster, "own.csv", "Vessel\nQuillon Star\n");
    run_on(&cluster, 1, &format!("watchlist import own {list}"))
        .await
        .ok_json();
    let mut rows =
        "Container,Goods,Consignee,Vessel\nTGHU0000008,Ceramic tiles,Example BV,M/V QUILLON STAR 042W\n".to_owned();
    rows.extend((0..600).map(|serial| format!("TSTU{serial:07},Ceramic tiles,Example {serial} BV,DAWN\n")));
    let rows = write_file(&cluster, "containers.csv", &rows);
    run_on(&cluster, 1, &format!("announce --terminal T1 --declaration {rows}"))
        .await
        .ok_json();
    cluster.nodes[&1].signal(Signal::STOP);
    // Pause for longer than the timeout of a store call. The pause also outlasts the grace period after which a
    // container whose selection keeps failing goes to review.
    tokio::time::sleep(Duration::from_secs(9)).await;
    cluster.nodes[&1].signal(Signal::CONT);
    eventually("all other containers are released", async || {
        let open = run_on(&cluster, 1, "inspection ls --stage announced,profiled,under_review")
            .await
            .stdout;
        (open.contains("TGHU0000008") && !open.contains("TSTU"))
            .then_some(())
            .ok_or(open)
    })
    .await;
    wait_for_output(&cluster, "inspection ls --stage under_review", "TGHU0000008").await;
}

/// A small tmpfs mount, unmounted on drop.
struct Volume(tempfile::TempDir);

impl Volume {
    fn mount() -> Option<Self> {
        let directory = tempfile::tempdir().unwrap();
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", "size=16m", "tmpfs"])
            .arg(directory.path())
            .output();
        mounted
            .is_ok_and(|output| output.status.success())
            .then(|| Self(directory))
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.0.path()).status();
    }
}

/// Sends a raw HTTP request with a form body to the console, and returns the response.
fn console_request(cluster: &Cluster, request: &str, form: &str) -> String {
    let (address, length, mut response) = (cluster.nodes[&1].address, form.len(), String::new());
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let headers = "connection: close\r\nsec-fetch-site: same-origin\r\ncontent-type: application/x-www-form-urlencoded";
    let message =
        format!("{request} HTTP/1.1\r\nhost: {address}\r\n{headers}\r\ncontent-length: {length}\r\n\r\n{form}");
    stream.write_all(message.as_bytes()).unwrap();
    stream.read_to_string(&mut response).unwrap();
    response
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn on_a_full_volume_holds_take_effect_and_their_notes_are_stored_later() {
    let Some(volume) = Volume::mount() else {
        return Missing::Mount.skip("a full volume needs a tmpfs");
    };
    let mut cluster = Cluster::start(1, Vec::new()).await;
    restart_with_change(&mut cluster, 1, |store| {
        for file in store.read_dir().unwrap().map(Result::unwrap) {
            std::fs::copy(file.path(), volume.0.path().join(file.file_name())).unwrap();
        }
        std::fs::remove_dir_all(store).unwrap();
        std::os::unix::fs::symlink(volume.0.path(), store).unwrap();
    })
    .await;
    announce_and_release_all(&cluster).await;
    let ballast = volume.0.path().join("ballast");
    std::fs::write(&ballast, vec![1; 17 << 20]).unwrap_err();
    assert_degraded(
        &cluster,
        "store:1:personal",
        &["cannot be written", "Enlarge the volume"],
    )
    .await;

    let [first, second, third] = CONTAINERS;
    for target in [first, &format!("{first} --agency police"), "--bill B1"] {
        let held = run_on(&cluster, 1, &format!("hold place {target} --reason informant")).await;
        assert_eq!(held.ok_json()["warning"], "note_not_stored");
        assert!(held.stderr.contains("in effect"), "{held:?}");
    }
    let placed = console_request(
        &cluster,
        "POST /targeting",
        &format!("container={second}&reason=dog&request=r1"),
    );
    let redirect_path = placed
        .lines()
        .find_map(|line| line.strip_prefix("location: "))
        .expect(&placed);
    let page = console_request(&cluster, &format!("GET {}", redirect_path.trim_end_matches("#top")), "");
    assert!(
        page.contains("its note is not stored yet") && page.contains("informant"),
        "{page}"
    );
    for container in [first, second] {
        let case = &run_on(&cluster, 1, &format!("inspection show {container}"))
            .await
            .ok_json()["inspection"];
        assert!(
            case["may_leave"] == false && case["release_gate"][0]["kind"] == "hold",
            "{case}"
        );
    }

    let amend = format!(
        "inspection amend {third} --timeout 3s --declaration {}",
        declaration(&cluster, third, "Other")
    );
    wait_for_output(&cluster, &amend, "PERSONAL_DATA_UNAVAILABLE").await;
    assert!(wait_for_alarm(&cluster, "refused:T1", true).await.contains(third));
    let shown = run_on(&cluster, 1, &format!("inspection show {third}")).await.ok_json();
    assert_eq!(shown["inspection"]["release_gate"][0]["kind"], "doubt", "{shown}");

    // The notes survive a crash before there is room for them.
    cluster.node(1).kill().await;
    std::fs::remove_file(ballast).unwrap();
    cluster.node(1).start();
    wait_until_repaired(&cluster, "store:1:personal").await;
    let spill_file = cluster.nodes[&1].data_dir().join("meta/waiting-notes");
    eventually("the notes have moved into the store", async || {
        let is_empty = std::fs::read(&spill_file).unwrap().iter().all(|byte| *byte == 0);
        is_empty.then_some(()).ok_or_else(|| "they still wait".to_owned())
    })
    .await;
    restart_with_change(&mut cluster, 1, |_| {}).await;
    assert_eq!(
        run_on(&cluster, 1, "hold ls").await.stdout.matches("informant").count(),
        3
    );
    assert!(!cluster.nodes[&1].stderr().contains("panicked"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn damaged_logs_are_reported_and_inspections_stay_readable_during_reindexing() {
    let mut cluster = Cluster::start(1, Vec::new()).await;
    // Write enough entries to fill a log bundle.
    let requests = Vec::from_iter((0..2200).map(|n| announce_request(&format!("r{n}"), &format!("MORE{n}"), "T9")));
    for batch in requests.chunks(100) {
        futures::future::join_all(batch.iter().map(|request| cluster.announce(request))).await;
    }
    let data = cluster.nodes[&1].data_dir();
    let bundle = eventually("a bundle is written", async || {
        let mut files = data.join("tlog").read_dir().unwrap().map(|file| file.unwrap().path());
        files
            .find(|path| path.extension().is_some_and(|extension| extension == "bundle"))
            .ok_or_else(String::new)
    })
    .await;
    // The backup forces a snapshot. Without one, the node would rebuild the bundle from its Raft log.
    run_on(
        &cluster,
        1,
        &format!("cluster backup --data-dir {0} --to {0}.backup", data.display()),
    )
    .await
    .ok_json();
    let (intact_bundle, access_log) = (std::fs::read(&bundle).unwrap(), data.join("looks/2026-01-01.jsonl"));
    restart_with_change(&mut cluster, 1, |_| {
        std::fs::remove_file(&bundle).unwrap();
        std::fs::remove_dir_all(data.join("sled")).unwrap();
        std::fs::create_dir_all(data.join("looks")).unwrap();
        std::fs::write(&access_log, [0; 100]).unwrap();
    })
    .await;
    // Without the bundle, the index is never complete.
    let output = run_on(&cluster, 1, "inspection show MORE7").await.ok_json();
    assert_eq!(
        (&output["inspection"]["equipment_id"], &output["timeline_truncated"]),
        (&json!("MORE7"), &json!(true))
    );
    assert_degraded(&cluster, "store:1:tlog", &[".bundle is missing"]).await;
    assert_degraded(&cluster, "store:1:looks", &["line 1 of 2026-01-01.jsonl"]).await;

    restart_with_change(&mut cluster, 1, |_| {
        std::fs::write(&bundle, intact_bundle).unwrap();
        std::fs::remove_file(&access_log).unwrap();
    })
    .await;
    wait_until_repaired(&cluster, "store:1:tlog").await;
    wait_until_repaired(&cluster, "store:1:looks").await;
    wait_for_output(&cluster, "inspection show MORE7", "\"announced\"").await;
}
