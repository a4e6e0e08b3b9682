//! Tests that a backup that reports success can be restored, regardless of damage to the node or the backup store.

mod destinations;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_simulator::{PortOptions, PortPlan};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::monitoring::get;
use crate::support::{Cluster, Finished, PROGRAM, announce, concluded, eventually, full_lane, portcullis};
use crate::upgrade::release;

const NAME: &str = "Quillfeather";
const DAY: &str = "looks/1970-01-01.jsonl";

#[derive(Debug, Clone, Copy)]
enum Fault {
    Delete,
    Truncate,
    FlipBit,
}

impl Fault {
    const ALL: [Self; 3] = [Self::Delete, Self::Truncate, Self::FlipBit];

    fn inject(self, file: &Path) {
        let (mut content, modified) = (
            std::fs::read(file).unwrap(),
            file.metadata().unwrap().modified().unwrap(),
        );
        // Preallocated files end with zeros.
        let middle = content.iter().rposition(|byte| *byte != 0).unwrap_or(0) / 2;
        let at = position_of_name(&content).unwrap_or(middle);
        match self {
            Self::Delete => return std::fs::remove_file(file).unwrap(),
            Self::Truncate => content.truncate(at),
            Self::FlipBit => content[at] ^= 1,
        }
        std::fs::write(file, content).unwrap();
        std::fs::File::open(file).unwrap().set_modified(modified).unwrap();
    }
}

fn position_of_name(content: &[u8]) -> Option<usize> {
    content
        .windows(NAME.len())
        .rposition(|window| window == NAME.as_bytes())
}

pub(super) fn files(path: &Path) -> Vec<PathBuf> {
    match path.read_dir() {
        Ok(entries) => entries.flat_map(|entry| files(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

fn files_with_name(directory: &Path) -> Vec<PathBuf> {
    let has_name = |file: &PathBuf| position_of_name(&std::fs::read(file).unwrap()).is_some();
    files(directory).into_iter().filter(has_name).collect()
}

/// Returns the newest non-empty file of each kind. A file's kind is its top-level directory plus its name without
/// numbers and digests.
fn kinds(directory: &Path) -> BTreeMap<String, PathBuf> {
    let mut files = files(directory);
    files.retain(|file| file.metadata().unwrap().len() > 0);
    files.sort_by_key(|file| file.metadata().unwrap().modified().unwrap());
    let kind = |file: &Path| {
        let top = file.strip_prefix(directory).unwrap().iter().next().unwrap().display();
        let words = file.file_name().unwrap().to_str().unwrap().split(['.', '-']);
        format!(
            "{top}/{}",
            Vec::from_iter(words.filter(|word| !word.contains(char::is_numeric))).join(".")
        )
    };
    files.into_iter().map(|file| (kind(&file), file)).collect()
}

fn replace(directory: &Path, by: &Path) {
    let _ = std::fs::remove_dir_all(directory);
    assert!(
        std::process::Command::new("cp")
            .arg("-a")
            .args([by, directory])
            .status()
            .unwrap()
            .success()
    );
}

fn access_log(times: std::ops::Range<u64>) -> String {
    let fields = r#""name":"person/ana","what":"case","inspection":1,"detail":"MSKU1234565""#;
    times.map(|at| format!("{{\"at_ms\":{at},{fields}}}\n")).collect()
}

/// A cluster whose node 1 is backed up to a store.
struct Site {
    cluster: Cluster,
    work: TempDir,
}

impl Site {
    fn of(cluster: Cluster) -> Self {
        let site = Self {
            cluster,
            work: tempfile::tempdir().unwrap(),
        };
        std::fs::create_dir(site.path("store")).unwrap();
        site.write_access_log(1, 1..4);
        site
    }

    /// Starts a cluster with a personal record that contains [`PERSON_NAME`].
    async fn start(nodes: u64) -> Self {
        let site = Self::of(Cluster::start_with_short_timeouts(nodes, vec![full_lane()]).await);
        site.add_note().await;
        site
    }

    async fn add_note(&self) {
        self.run("announce --equipment MSKU1234565 --goods pipes").await.good();
        self.run(&format!("inspection note MSKU1234565 {NAME}")).await.good();
        self.run("cluster wait").await.good();
    }

    /// Starts a single node with a personal record, readings and a full log bundle.
    async fn with_history() -> Self {
        let site = Self::of(Cluster::start(1, vec![full_lane()]).await);
        let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
        concluded(&site.cluster, &plan.visits()[0], 1).await;
        site.add_note().await;
        while site.cluster.head().await.size < 4_200 {
            site.announce(50).await;
        }
        site
    }

    async fn announce(&self, count: u64) {
        let first = self.cluster.head().await.size;
        let requests =
            Vec::from_iter((first..first + count).map(|no| announce(&format!("r{no}"), &format!("MORE{no}"), "T9")));
        futures::future::join_all(requests.iter().map(|one| self.cluster.announce(one))).await;
    }

    /// Writes a fake access log, because a node without certificates records none.
    fn write_access_log(&self, node: u64, times: std::ops::Range<u64>) {
        let data = self.cluster.nodes[&node].data();
        std::fs::create_dir_all(data.join("looks")).unwrap();
        std::fs::write(data.join(DAY), access_log(times)).unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.work.path().join(name)
    }

    fn data(&self) -> PathBuf {
        self.cluster.nodes[&1].data()
    }

    fn objects(&self) -> PathBuf {
        self.path("store").join(self.cluster.id.to_string())
    }

    /// Splits a command line into arguments, adds connection options, and expands `$DATA`, `$STORE` and `$WORK`.
    fn words(&self, line: &str) -> Vec<String> {
        let timeout = if line.contains("--timeout") {
            ""
        } else {
            "--timeout 60s"
        };
        let line = format!("{line} --endpoint {} {timeout}", self.cluster.endpoint(1))
            .replace("$DATA", self.data().to_str().unwrap())
            .replace("$STORE", "file://$WORK/store")
            .replace("$WORK", self.work.path().to_str().unwrap());
        line.split_whitespace().map(str::to_owned).collect()
    }

    async fn run(&self, line: &str) -> Finished {
        portcullis(
            &Vec::from_iter(self.words(line).iter().map(String::as_str)),
            Duration::from_secs(200),
        )
        .await
    }

    async fn back_up(&self) -> Finished {
        self.run("cluster backup --data-dir $DATA --to $STORE").await
    }

    async fn restore(&self, from: &str) -> Value {
        let _ = std::fs::remove_dir_all(self.path("restored"));
        let line =
            format!("cluster restore --from {from} --data-dir $WORK/restored --node-id 9 --address 127.0.0.1:7409");
        self.run(&line).await.good()
    }

    fn restored_access_log(&self) -> String {
        std::fs::read_to_string(self.path("restored").join(DAY)).unwrap()
    }

    async fn assert_restores_whole(&self, from: &str) -> Value {
        let restored = self.restore(from).await;
        let lacks = ["readings_missing", "personal_records_missing", "damage"].map(|field| &restored[field]);
        assert_eq!(json!(lacks), json!([0, 0, []]), "{restored}");
        assert!(!files_with_name(&self.path("restored/personal")).is_empty());
        assert!(
            access_log(1..4)
                .lines()
                .all(|line| self.restored_access_log().contains(line))
        );
        restored
    }

    async fn metric(&self, name: &str) -> f64 {
        let (_, metrics) = get(&self.cluster.nodes[&1].address.to_string(), "/metrics")
            .await
            .unwrap();
        let prefix = format!("portcullis_{name} ");
        metrics
            .lines()
            .find_map(|line| line.strip_prefix(&prefix))
            .unwrap()
            .parse()
            .unwrap()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn with_any_file_of_a_node_damaged_the_next_backup_fails_or_can_be_restored() {
    let mut site = Site::with_history().await;
    let good = site.back_up().await.good();
    site.cluster.node(1).stop().await;
    let kinds = kinds(&site.data());
    for top in [
        "meta",
        "raft",
        "snap",
        "tlog",
        "blobs",
        "personal",
        "looks",
        "backup-cache",
    ] {
        assert!(kinds.keys().any(|kind| kind.starts_with(top)), "{top}: {kinds:?}");
    }
    replace(&site.path("intact-data"), &site.data());
    replace(&site.path("intact-store"), &site.path("store"));
    for (kind, file) in &kinds {
        for fault in Fault::ALL {
            replace(&site.data(), &site.path("intact-data"));
            replace(&site.path("store"), &site.path("intact-store"));
            let _ = std::fs::remove_dir_all(site.path("full"));
            fault.inject(file);
            // A directory backup copies these files as they are.
            let full = (kind.starts_with("blobs") || kind.starts_with("personal")).then_some("$WORK/full");
            for to in full.into_iter().chain(["$STORE"]) {
                let made = site
                    .run(&format!("cluster backup --data-dir $DATA --to {to} --timeout 100ms"))
                    .await;
                println!("{fault:?} {kind} to {to}: {:?} {}", made.code, made.stderr);
                if made.code == Some(0) {
                    let restored = site.assert_restores_whole(to).await;
                    assert_eq!(restored["log_root"], made.json()["log_root"]);
                    assert_eq!(restored["personal_data_sources"], json!([]));
                    assert!(restored["log_size"].as_u64() >= good["log_size"].as_u64());
                } else {
                    assert_eq!(made.code, Some(1));
                    site.assert_restores_whole("$STORE").await;
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn with_any_object_of_a_store_damaged_the_test_restore_fails_and_the_next_backup_repairs_it() {
    let site = Site::with_history().await;
    let test = "cluster test-restore --data-dir $DATA --from $STORE";
    site.back_up().await.good();
    let all = [
        "backups/json",
        "looks/",
        "personal/",
        "readings/",
        "state/",
        "tlog/bundle",
    ];
    assert_eq!(Vec::from_iter(kinds(&site.objects()).into_keys()), all);
    for kind in all {
        for fault in Fault::ALL {
            println!("{fault:?} {kind}");
            fault.inject(&kinds(&site.objects())[kind]);
            // A failed test restore makes the next backup read every object. Skip it for bit flips, which the backup
            // must detect unaided.
            if !matches!(fault, Fault::FlipBit) {
                let tested = site.run(test).await;
                assert_eq!(tested.code, Some(if kind == all[0] { 1 } else { 12 }), "{tested:?}");
                assert_eq!(site.metric("restore_test_failed").await, 1.0);
            }
            let made = site.back_up().await.good();
            if !matches!(fault, Fault::Delete) {
                assert_eq!(made["lost_objects"].as_array().unwrap().len(), 1, "{made}");
            }
            assert_eq!(site.assert_restores_whole("$STORE").await["log_root"], made["log_root"]);
        }
    }
    assert_eq!(site.metric("restore_test_timestamp_seconds").await, 0.0);
    assert_eq!(site.run(test).await.good()["readings_missing"], 0);
    assert_eq!(site.metric("restore_test_failed").await, 0.0);
    assert!(site.metric("restore_test_timestamp_seconds").await > 1e9);

    site.announce(10).await;
    let made = site.back_up().await.good();
    assert!(made["uploaded_bytes"].as_u64().unwrap() < 20_000, "{made}");
    assert_eq!(site.assert_restores_whole("$STORE").await["log_root"], made["log_root"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_damaged_page_neither_prunes_the_good_backup_nor_blocks_a_restore() {
    let mut site = Site::start(1).await;
    let good = site.back_up().await.good();
    site.announce(1).await;
    site.cluster.node(1).stop().await;
    site.run("cluster backup --data-dir $DATA --to $WORK/full").await.good();
    for file in files_with_name(&site.data().join("personal"))
        .into_iter()
        .chain(files_with_name(&site.path("full")))
    {
        let mut content = std::fs::read(&file).unwrap();
        let page = position_of_name(&content).unwrap() / 4096;
        content.chunks_mut(4096).nth(page).unwrap().fill(0);
        std::fs::write(file, content).unwrap();
    }
    for _ in 0..13 {
        let made = site.back_up().await;
        assert_eq!((made.code, &made.json()["pruned"]), (Some(1), &json!(0)), "{made:?}");
    }
    let restored = site.assert_restores_whole("$STORE").await;
    assert!(restored["log_size"].as_u64() > good["log_size"].as_u64());
    assert!(
        restored["personal_data_sources"]
            .to_string()
            .contains(good["id"].as_str().unwrap())
    );

    std::fs::remove_dir_all(site.objects().join("personal")).unwrap();
    for from in [
        "$WORK/full",
        &format!("$STORE --backup {}", good["id"].as_str().unwrap()),
    ] {
        assert_eq!(
            site.run(&format!("cluster check-backup --from {from}")).await.code,
            Some(12)
        );
        let restored = site.restore(from).await;
        assert!(restored["personal_records_missing"].as_u64() > Some(0), "{restored}");
        assert!(restored["damage"].to_string().contains("personal/"), "{restored}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn erased_data_leaves_a_store_with_its_last_backup_and_the_access_log_of_every_member_stays() {
    let site = Site::start(2).await;
    // Write enough access log entries to need pagination.
    site.write_access_log(2, 4..10_100);
    let first = site.back_up().await.good();
    std::fs::write(site.objects().join("personal/1/interrupted"), NAME).unwrap();
    assert_eq!(files_with_name(&site.objects()).len(), 2);
    site.run(&format!("privacy erase {NAME} --force --reason request"))
        .await
        .good();
    site.write_access_log(2, 10_100..10_200);
    std::fs::remove_file(site.data().join(DAY)).unwrap();
    for _ in 0..12 {
        assert!(!files_with_name(&site.objects()).is_empty(), "{first} is kept");
        site.run("cluster backup --data-dir $DATA --to $STORE --keep-days 0")
            .await
            .good();
    }
    assert_eq!(files_with_name(&site.objects()), [] as [PathBuf; 0]);
    assert!(files_with_name(&site.data().join("backup-cache")).is_empty());
    assert_eq!(site.restore("$STORE").await["personal_records_missing"], 0);
    assert!(site.restored_access_log() == access_log(1..10_200));

    assert_eq!(site.metric("backup_off_site_timestamp_seconds").await, 0.0);
    site.run("cluster backup --data-dir $DATA --to $WORK/full --off-site")
        .await
        .good();
    assert!(site.metric("backup_off_site_timestamp_seconds").await > 1e9);
    site.restore("$WORK/full").await;
    assert!(site.restored_access_log() == access_log(4..10_200));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn every_backup_that_two_nodes_keep_in_one_store_can_be_restored() {
    let site = Site::start(2).await;
    let second = format!(
        "cluster backup --data-dir {} --to $STORE",
        site.cluster.nodes[&2].data().display()
    );
    for round in 0..9 {
        site.run(&format!("inspection note MSKU1234565 round-{round}"))
            .await
            .good();
        let made: [Finished; 2] = tokio::join!(site.back_up(), site.run(&second)).into();
        assert_eq!(
            made.map(|made| made.good()["lost_objects"].take()),
            [json!([]), json!([])]
        );
        if round % 4 == 1 {
            std::fs::remove_dir_all(site.data().join("backup-cache")).unwrap();
        }
    }
    // Node 1 cannot repair an object that node 2 uploaded, but its test restores must not keep failing because of that.
    Fault::FlipBit.inject(&files(&site.objects().join("looks/2"))[0]);
    site.restore("$STORE").await;
    assert_eq!(site.restored_access_log(), access_log(1..4));
    let test = "cluster test-restore --data-dir $DATA --from $STORE";
    assert_eq!(site.run(test).await.code, Some(12));
    site.back_up().await.good();
    site.run(test).await.good();
    site.run(&format!("{second} --keep-days 0")).await.good();

    let listed = site.run("cluster list-backups --from $STORE").await.good()["backups"].take();
    assert_eq!(listed.as_array().unwrap().len(), 12);
    for backup in listed.as_array().unwrap() {
        let restored = site
            .assert_restores_whole(&format!("$STORE --backup {}", backup["id"].as_str().unwrap()))
            .await;
        assert_eq!(restored["log_root"], backup["log_root"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: upgrade"]
async fn a_store_of_an_earlier_release_is_shared_with_it_until_the_upgrade_and_continued_after_it() {
    for version in ["0.2.0", "0.3.0", "0.4.0", "0.5.0"] {
        let Some(old) = release("continuing a backup store", &format!("{version}/portcullis.xz")).await else {
            return;
        };
        let mut site = Site::of(Cluster::start_as(&old.program, 1, Vec::new()).await);
        let run_old = async |line: &str| {
            let ended = tokio::process::Command::new(&old.program)
                .args(site.words(line))
                .output()
                .await
                .unwrap();
            assert!(ended.status.success(), "{version} {line}: {ended:?}");
            serde_json::from_slice::<Value>(&ended.stdout).unwrap()
        };
        site.announce(3).await;
        let full = run_old("cluster backup --data-dir $DATA --to $WORK/full").await;
        let mut made = Vec::new();
        // 0.2.0 writes only directories.
        if version != "0.2.0" {
            made.push(run_old("cluster backup --data-dir $DATA --to $STORE").await);
            made.push(site.back_up().await.good());
            assert_eq!(
                run_old("cluster check-backup --from $STORE").await["log_root"],
                made[1]["log_root"]
            );
        }

        let node = site.cluster.node(1);
        node.stop().await;
        node.program = PROGRAM.into();
        node.start();
        eventually("the upgrade is finished", async || {
            let finished = site.run("cluster upgrade finish").await;
            (finished.code == Some(0)).then_some(()).ok_or(finished.stderr)
        })
        .await;
        made.push(site.back_up().await.good());
        assert!(site.objects().join("state/1").is_dir());
        for made in made {
            let restored = site
                .restore(&format!("$STORE --backup {}", made["id"].as_str().unwrap()))
                .await;
            assert_eq!(restored["log_root"], made["log_root"]);
            assert_eq!(
                json!([restored["personal_records_missing"], restored["damage"]]),
                json!([0, []])
            );
        }
        assert_eq!(site.restore("$WORK/full").await["log_root"], full["log_root"]);
    }
}
