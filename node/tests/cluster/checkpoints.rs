//! Tests signed checkpoints from an auditor's point of view, across log growth, key rotation and a restore.
//! Cross-checks them with Go's `sumdb` packages and a third-party witness.

use std::path::Path;
use std::process::Stdio;

use futures::{StreamExt as _, stream};
use portcullis_domain::merkle::leaf_hash;
use portcullis_proto::v1 as pb;
use portcullis_test_support::Missing;
use portcullis_tlog::proof::{prove_consistency, prove_inclusion};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Command;

use crate::support::{Cluster, CommandOutput, DEADLINE, announce_request, eventually, free_port, portcullis_process};
use crate::tls_cluster::{TestSeaport, assert_denied};

const MANUAL: &str = concat!(
    include_str!("../../../docs/audit.md"),
    include_str!("../../../docs/reference/log.md")
);
const GO_PATH: &str = "/usr/share/gocode";

/// An auditor's working directory and the endpoint that their commands use.
struct Auditor {
    directory: TempDir,
    endpoint: String,
}

impl Auditor {
    /// Runs a command line, which may end in `> FILE`.
    async fn run(&self, line: &str) -> CommandOutput {
        let (args, file) = line
            .split_once(" > ")
            .map_or((line, None), |(args, file)| (args, Some(file)));
        let mut command = portcullis_process();
        command.args(args.split_whitespace()).current_dir(&self.directory);
        command
            .env("PORTCULLIS_ENDPOINT", &self.endpoint)
            .env("PORTCULLIS_TIMEOUT", "30s");
        let output = tokio::time::timeout(DEADLINE, command.output()).await.unwrap().unwrap();
        if let Some(file) = file {
            std::fs::write(self.directory.path().join(file), &output.stdout).unwrap();
        }
        CommandOutput {
            code: output.status.code(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
            elapsed: std::time::Duration::ZERO,
        }
    }

    async fn run_ok(&self, line: &str) -> CommandOutput {
        let output = self.run(line).await;
        assert_eq!(output.code, Some(0), "{line}: {output:?}");
        output
    }

    /// Like `run_ok`, but also asserts that the command appears in the manual.
    async fn run_documented(&self, line: &str) -> CommandOutput {
        assert!(
            MANUAL.contains(&format!("portcullis {line}")),
            "the manual lacks {line:?}"
        );
        self.run_ok(line).await
    }

    /// Asserts that the command exits with code 12 (verification failed) and reports `message`.
    async fn assert_fails(&self, line: &str, message: &str) {
        let output = self.run(line).await;
        let as_expected = output.code == Some(12) && output.stderr.contains(message) && output.stdout.is_empty();
        assert!(as_expected, "{line}: {output:?}");
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.directory.path().join(file)).unwrap()
    }

    fn write(&self, file: &str, text: &str) {
        std::fs::write(self.directory.path().join(file), text).unwrap();
    }
}

async fn grow_log(cluster: &Cluster, containers: std::ops::Range<u32>) {
    let announced = stream::iter(containers).for_each_concurrent(100, async |number| {
        let request = announce_request(&format!("load-{number}"), &format!("LOAD{number}"), "T9");
        cluster.announce(&request).await;
    });
    announced.await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn checkpoints_verify_across_growth_key_rotation_and_restore() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let mut auditor = Auditor {
        directory: tempfile::tempdir().unwrap(),
        endpoint: cluster.endpoint(2),
    };
    grow_log(&cluster, 0..150).await;
    auditor.run_documented("log key > port.vkey").await;
    auditor
        .run_documented("log checkpoint --key port.vkey > monday.checkpoint")
        .await;
    auditor.run_documented("log tiles --to tiles").await;
    let monday = auditor
        .run_ok("log verify monday.checkpoint --key port.vkey")
        .await
        .json();

    // Grow the log past its first bundle file, and switch to another node.
    grow_log(&cluster, 150..2200).await;
    eventually("every container is profiled", async || {
        let size = auditor.run_ok("log head").await.json()["size"].as_u64().unwrap();
        (size > 4200).then_some(()).ok_or(format!("{size} entries"))
    })
    .await;
    auditor.endpoint = cluster.endpoint(3);
    auditor
        .run_documented("log checkpoint --key port.vkey --since monday.checkpoint > tuesday.checkpoint")
        .await;
    auditor
        .run_documented("log proof 42 --receipt > entry-42.tlog-proof")
        .await;
    let verified = auditor
        .run_documented("log verify entry-42.tlog-proof --key port.vkey")
        .await
        .json();
    assert_eq!(
        (&verified["trusted"], &verified["event"]["entry"]),
        (&json!(true), &json!(42))
    );
    auditor
        .run_documented("log consistency --since monday.checkpoint > growth.proof")
        .await;
    auditor
        .run_documented("log verify growth.proof --since monday.checkpoint --key port.vkey")
        .await;
    auditor
        .run_ok("log proof 42 --checkpoint monday.checkpoint > monday.tlog-proof")
        .await;
    auditor.write(
        "mailed",
        &format!(
            "\u{feff}{}",
            auditor.read("monday.tlog-proof").trim().replace('\n', "\r\n")
        ),
    );
    auditor.run_ok("log verify mailed --key port.vkey").await;
    auditor.run_ok("log tiles --to tiles").await;
    verify_with_go(&auditor).await;
    assert_proofs_match_reference(&cluster).await;
    assert_unsigned_proofs_need_a_root(&auditor, &monday).await;

    auditor.write(
        "moved",
        &auditor.read("entry-42.tlog-proof").replace("index 42", "index 43"),
    );
    auditor
        .assert_fails("log verify moved --key port.vkey", "entry 43")
        .await;
    let (monday, tuesday) = (auditor.read("monday.checkpoint"), auditor.read("tuesday.checkpoint"));
    let root = |checkpoint: &str| checkpoint.lines().nth(2).unwrap().to_owned();
    auditor.write("fork", &monday.replace(&root(&monday), &root(&tuesday)));
    auditor
        .assert_fails("log verify fork --key port.vkey", "changed after signing")
        .await;
    auditor
        .assert_fails("log checkpoint --since fork", "does not extend")
        .await;

    let rotated = auditor.run_documented("log rotate-key --reason yearly").await.json();
    assert_eq!(rotated["endorsed"], true);
    let followed = auditor.run_documented("log key --follow port.vkey > new.vkey").await;
    assert_eq!(followed.stdout.trim(), rotated["key"]);
    assert_ne!(followed.stdout, auditor.read("port.vkey"));
    auditor.run_documented("log key --chain > port.chain").await;
    auditor.run_ok("log proof 42 --receipt > entry-42.tlog-proof").await;
    auditor
        .assert_fails("log verify entry-42.tlog-proof --key port.vkey", "key chain")
        .await;
    auditor
        .run_documented("log verify entry-42.tlog-proof --key port.vkey --key-chain port.chain")
        .await;

    // The new signing key is replicated, so the other nodes can sign after the node that generated it stops.
    cluster.converged_log_head().await;
    cluster.node(3).stop().await;
    let data = cluster.node(3).data_dir();
    auditor
        .run_ok(&format!("cluster backup --data-dir {} --to backup", data.display()))
        .await;
    auditor.endpoint = cluster.endpoint(1);
    grow_log(&cluster, 2200..2210).await;
    auditor.run_ok("log checkpoint --key new.vkey > late.checkpoint").await;
    for node in [1, 2] {
        cluster.node(node).kill().await;
    }

    let address = free_port().unwrap();
    let restore = format!("cluster restore --from backup --data-dir restored --node-id 3 --address {address}");
    let id = &auditor.run_ok(&restore).await.json()["cluster_id"];
    let config = format!("[cluster]\nid = {id}\n[node]\nid = 3\ndata_dir = \"restored\"\nlisten = \"{address}\"\n");
    auditor.write("restored.toml", &config);
    let mut node = portcullis_process();
    node.args(["node", "run", "--config", "restored.toml"]);
    let _node = node
        .current_dir(&auditor.directory)
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    auditor.endpoint = address.to_string();
    let restored = eventually("the restored cluster signs", async || {
        let output = auditor
            .run("log checkpoint --key port.vkey --since tuesday.checkpoint")
            .await;
        (output.code == Some(0)).then_some(output.stdout).ok_or(output.stderr)
    })
    .await;
    assert!(restored.starts_with(&format!("portcullis/{}\n", id.as_str().unwrap())));
    auditor
        .assert_fails(
            "log checkpoint --key new.vkey --since late.checkpoint",
            "restore from a backup",
        )
        .await;
}

async fn verify_with_go(auditor: &Auditor) {
    if !Path::new(GO_PATH).join("src/golang.org/x/mod/sumdb").is_dir() {
        return Missing::Program("go").skip("golang-golang-x-mod-dev is not installed");
    }
    if !crate::security::has_program("go").await {
        return;
    }
    let verifier = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/tlog_judge.go");
    let mut go = Command::new("go");
    go.args(["run", verifier, "port.vkey", "tiles", "entry-42.tlog-proof"]);
    go.args(["monday.checkpoint", "growth.proof"])
        .current_dir(&auditor.directory);
    go.env("GO111MODULE", "off").env("GOPATH", GO_PATH);
    let output = go
        .env("GOCACHE", auditor.directory.path().join("go"))
        .output()
        .await
        .unwrap();
    let size = auditor.read("tiles/checkpoint").lines().nth(1).unwrap().to_owned();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert_eq!(stdout, format!("verified {size} entries\n"), "{output:?}");
}

async fn assert_proofs_match_reference(cluster: &Cluster) {
    let (mut log, mut hashes) = (cluster.log_client(1), Vec::new());
    while hashes.len() < 4200 {
        let request = pb::GetEntriesRequest {
            from: hashes.len() as u64,
            max: 3000,
        };
        let leaves = log.get_entries(request).await.unwrap().into_inner().leaves;
        assert!((1..=3000).contains(&leaves.len()));
        hashes.extend(leaves.iter().map(|leaf| leaf_hash(leaf)));
    }
    let sizes = [0, 1, 2, 257, 4095, 4096, 4097, 4200];
    for (old_size, new_size) in sizes.iter().flat_map(|old| sizes.map(|new| (*old, new))) {
        let proof = log.get_consistency_proof(pb::GetConsistencyProofRequest { old_size, new_size });
        let Ok(proof) = proof.await else {
            assert!(old_size > new_size, "{old_size} to {new_size}");
            continue;
        };
        let tree = &hashes[..new_size as usize];
        let expected = prove_consistency(tree, old_size);
        assert_eq!(
            proof.into_inner().hashes.concat(),
            Vec::from_iter(expected.iter().flat_map(|hash| hash.0))
        );
        let (entry, size) = (old_size, Some(new_size));
        let proof = log.get_proof(pb::GetProofRequest { entry, size }).await.ok();
        let path = proof.map(|proof| Vec::from_iter(proof.into_inner().path.into_iter().flat_map(|step| step.hash)));
        let expected = Vec::from_iter(prove_inclusion(tree, entry).iter().flat_map(|hash| hash.0));
        assert_eq!(path, (entry < new_size).then_some(expected));
    }
    let (old_size, new_size) = (1, u64::MAX);
    let beyond_head = log.get_consistency_proof(pb::GetConsistencyProofRequest { old_size, new_size });
    assert_eq!(beyond_head.await.unwrap_err().code(), tonic::Code::OutOfRange);
}

async fn assert_unsigned_proofs_need_a_root(auditor: &Auditor, head: &Value) {
    let with_root = format!("log verify plain --root {} -o table", head["root"].as_str().unwrap());
    auditor.run_ok("log proof 42 > plain").await;
    auditor.assert_fails(&with_root, "--size").await;
    auditor
        .run_ok(&format!("log proof 42 --size {} > plain", head["size"]))
        .await;
    assert!(
        auditor
            .run_ok(&with_root)
            .await
            .stdout
            .starts_with("In the log, unchanged")
    );

    let with_receipt = with_root.replace("plain", "monday.tlog-proof").replace("table", "json");
    let checked = auditor.run_ok(&with_receipt).await.json();
    assert!(checked["trusted"] == true && checked["size"].is_null(), "{checked}");

    let leaf = auditor.read("plain").lines().next().unwrap().to_owned();
    let root = leaf_hash(&hex::decode(&leaf["leaf ".len()..]).unwrap());
    auditor.write("handmade", &format!("{leaf}\nroot {root}\n"));
    let checked = auditor.run_ok("log verify handmade").await;
    assert_eq!(
        (&checked.json()["verified"], &checked.json()["trusted"]),
        (&json!(true), &json!(false))
    );
    assert!(
        checked.stderr.contains("proves nothing about the port's log"),
        "{checked:?}"
    );
    assert!(
        auditor
            .run_ok("log verify handmade -o table")
            .await
            .stdout
            .starts_with("Not trusted")
    );
    auditor
        .assert_fails("log verify handmade --key port.vkey", "no signature")
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn external_witness_cosigns_and_its_failures_raise_an_alarm() {
    let Some(program) = std::env::var_os("PORTCULLIS_TEST_WITNESS") else {
        return Missing::Program("aics-witness").skip("PORTCULLIS_TEST_WITNESS is not set");
    };
    let directory = tempfile::tempdir().unwrap();
    let witness = |args: &[&str]| {
        let mut command = Command::new(&program);
        command.args(args).current_dir(&directory).kill_on_drop(true);
        command
    };
    let created = witness(&["init", "--name", "audit.example/w"]).output().await.unwrap();
    let stdout = String::from_utf8(created.stdout).unwrap();
    let key = stdout
        .split_whitespace()
        .find(|word| word.starts_with("audit.example/w+"))
        .unwrap();
    let address = free_port().unwrap().to_string();
    let mut server = witness(&["serve", "--listen", &address]);
    let mut server = server.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    eventually("the witness listens", async || {
        let connected = tokio::net::TcpStream::connect(&address).await;
        connected.map_err(|error| error.to_string())
    })
    .await;
    let pid = Pid::from_raw(server.id().unwrap().cast_signed()).unwrap();

    let settings = format!("[[witnesses]]\nurl = \"http://{address}\"\nkey = \"{key}\"\ninterval_s = 1\n");
    let port = TestSeaport::launch_with_config(&settings).await;
    port.grant("person/ben", "auditor", &[]).await;
    port.grant("system/tos-1", "system", &[]).await;
    let run_as =
        async |identity: &str, args: &[&str]| port.run_as(identity, &[args, &["--timeout", "30s"]].concat()).await;
    let run_as_auditor = async |args: &[&str]| run_as("person-ben", args).await;
    let wait_for_alarm = async |expected: Option<&str>| {
        eventually("the alarm reflects the state of the witness", async || {
            let alarms = run_as_auditor(&["alarm", "ls"]).await.json();
            let mut all = alarms["alarms"].as_array().unwrap().iter();
            let active_alarm =
                all.find(|item| item["name"] == "witness:audit.example/w" && item["returned_at_ms"].is_null());
            match (active_alarm.and_then(|item| item["detail"].as_str()), expected) {
                (None, None) => Ok(()),
                (Some(detail), Some(expected)) if detail.contains(expected) => Ok(()),
                _ => Err(alarms.to_string()),
            }
        })
        .await;
    };
    let register_key_with_witness = async || {
        let key = run_as_auditor(&["log", "key"]).await.stdout.trim().to_owned();
        let origin = key.split('+').next().unwrap();
        let added = witness(&["add-log", "--origin", origin, "--vkey", &key]).output().await;
        assert!(added.unwrap().status.success());
        kill_process(pid, Signal::HUP).unwrap();
        key
    };

    wait_for_alarm(Some("does not know this log")).await;
    let first_key = run_as_auditor(&["log", "key"]).await.stdout.trim().to_owned();
    let require_cosignature = ["log", "checkpoint", "--key", &first_key, "--witness", key];
    let unwitnessed = run_as_auditor(&require_cosignature).await;
    assert_eq!(unwitnessed.code, Some(12), "{unwitnessed:?}");
    let wait_for_cosignature = async || {
        wait_for_alarm(None).await;
        eventually("the witness cosigns", async || {
            let output = run_as_auditor(&require_cosignature).await;
            (output.code == Some(0)).then_some(()).ok_or(output.stderr)
        })
        .await;
    };
    assert_eq!(register_key_with_witness().await, first_key);
    wait_for_cosignature().await;

    let (rotate, tiles) = (["log", "rotate-key", "--reason", "yearly"], port.path("tiles"));
    assert_denied(&run_as_auditor(&rotate).await, "administrator");
    assert_denied(
        &run_as("system-tos-1", &["log", "tiles", "--to", &tiles]).await,
        "auditor",
    );
    run_as("person-ana", &rotate).await.ok_json();
    wait_for_alarm(Some("current key")).await;
    register_key_with_witness().await;
    wait_for_cosignature().await;

    server.kill().await.unwrap();
    wait_for_alarm(Some("unavailable")).await;
    let without_witness = run_as_auditor(&["log", "checkpoint", "--key", &first_key]).await;
    assert!(
        without_witness.code == Some(0) && without_witness.stderr.contains("warning: witness"),
        "{without_witness:?}"
    );
}
