//! Feeds real customs declarations and a recorded radiation portal pass through the CLI, up to a conclusion.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::support::{
    Cluster, CommandOutput, healthy_status, portal_only_lane, portcullis, signing_key_hex, test_data,
};

/// Replaying the recorded pass is CPU-bound, and takes about 20 s on two overloaded cores.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs CLI commands against one node.
struct Cli {
    endpoint: String,
}

impl Cli {
    async fn run(&self, arguments: &[&str]) -> CommandOutput {
        let mut all = arguments.to_vec();
        all.extend(["--endpoint", &self.endpoint, "-o", "json"]);
        portcullis(&all, COMMAND_TIMEOUT).await
    }

    async fn run_ok(&self, arguments: &[&str]) -> Value {
        self.run(arguments).await.ok_json()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn declaration_and_recorded_pass_lead_to_a_review_with_all_findings() {
    let Some(data) = test_data("the recorded pass") else {
        return;
    };
    let cluster = Cluster::start(3, vec![portal_only_lane()]).await;
    let cli = Cli {
        endpoint: cluster.endpoint(cluster.follower().await),
    };
    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("radiation.key");
    std::fs::write(&key, signing_key_hex("lane-1-radiation")).unwrap();

    let declaration = data.join("wco-dm/declarations/TT_IM004a.xml");
    let announced = cli
        .run_ok(&[
            "announce",
            "--declaration",
            path_str(&declaration),
            "--equipment",
            "MSKU1234565",
        ])
        .await;
    let announced = &announced["announced"][0];
    let declaration_findings = announced["findings"].as_array().unwrap();
    let again = cli
        .run_ok(&[
            "announce",
            "--declaration",
            path_str(&declaration),
            "--equipment",
            "MSKU1234565",
        ])
        .await;
    assert_eq!(
        &again["announced"][0]["command_number"], &announced["command_number"],
        "resubmitting a file is idempotent"
    );

    let n42 = data.join("n42/passthrough.n42");
    let replay = [
        "lane",
        "replay",
        "--lane",
        "1",
        "--container",
        "MSKU1234565",
        "--n42",
        path_str(&n42),
        "--fast",
        "--key",
        path_str(&key),
    ];
    let replayed = cli.run_ok(&replay).await;
    assert_eq!(replayed["samples_recorded"], 133, "{replayed}");
    assert_eq!(replayed["passes"], 1, "{replayed}");
    assert_eq!(replayed["refused"], Value::Array(Vec::new()), "{replayed}");

    let shown = cli.run_ok(&["inspection", "show", "MSKU1234565"]).await;
    let case = &shown["inspection"];
    assert_eq!(case["conclusion"]["tier"], "review", "{case}");
    assert_eq!(shown["sums_add_up"], true);
    let families = case["explanation"]["families"].as_array().unwrap();
    assert_eq!(families.len(), 6);
    for family in families {
        let number = |name: &str| family[name].as_i64().unwrap_or_default();
        let contributions = family["contributions"].as_array().unwrap();
        let contribution_sum: i64 = contributions
            .iter()
            .filter_map(|item| item["adds_milli_decibans"].as_i64())
            .sum();
        assert_eq!(
            number("prior_milli_decibans") + contribution_sum,
            number("score_milli_decibans"),
            "{family}"
        );
    }
    // The case shows every finding from both the declaration and the N42 record.
    let case_findings = case["findings"].as_array().unwrap();
    for finding in declaration_findings {
        let is_same_finding = |item: &&Value| item["code"] == finding["code"] && item["detail"] == finding["detail"];
        assert!(
            case_findings.iter().any(|item| is_same_finding(&item)),
            "{finding} is not shown: {case_findings:?}"
        );
    }
    let radiation = case["evidence"]
        .as_array()
        .unwrap()
        .iter()
        .find(|evidence| evidence["modality"] == "radiation")
        .expect("radiation evidence exists");
    let radiation_findings: Vec<&Value> = radiation["findings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| &entry["finding"])
        .collect();
    let record = portcullis_detectors::n42::read(&std::fs::read(&n42).unwrap()).unwrap();
    assert!(!record.findings.is_empty());
    for finding in &record.findings {
        let code = finding.code.as_str();
        let shown = radiation_findings
            .iter()
            .any(|item| item["code"] == code && item["field"] == finding.field.as_str());
        assert!(shown, "{finding:?} is not shown: {radiation_findings:?}");
    }

    read_commands_work_against_a_follower(&cli).await;
}

/// Parses a `u64` from a JSON number, or from the string that protobuf's JSON mapping uses.
fn json_u64(value: &Value) -> u64 {
    value
        .as_u64()
        .or_else(|| value.as_str()?.parse().ok())
        .unwrap_or_else(|| panic!("{value} is not a number"))
}

async fn read_commands_work_against_a_follower(cli: &Cli) {
    let status = healthy_status(async || cli.run(&["cluster", "status"]).await).await;
    assert_eq!(status["health"], "healthy", "{status}");
    assert_ne!(
        json_u64(&status["leader"]),
        json_u64(&status["answering_node"]),
        "the response comes from a follower"
    );
    let lanes = cli.run_ok(&["lane", "ls"]).await;
    assert_eq!(lanes["lanes"].as_array().unwrap().len(), 1, "{lanes}");
    let inspections = cli.run_ok(&["inspection", "ls"]).await;
    let listed = inspections["inspections"].as_array().unwrap();
    assert!(
        listed
            .iter()
            .any(|inspection| inspection["equipment_id"] == "MSKU1234565"),
        "{inspections}"
    );
    let tail = cli.run(&["events", "tail", "--from", "0", "--max", "5"]).await;
    assert_eq!(tail.code, Some(0), "{tail:?}");
    let lines: Vec<Value> = tail
        .stdout
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert_eq!(lines.len(), 5, "{tail:?}");
    let head = cli.run_ok(&["log", "head"]).await;
    assert!(json_u64(&head["size"]) > 5, "{head}");
    let entry = cli.run_ok(&["log", "entry", "0"]).await;
    assert_eq!(
        (&entry["verified"], &entry["event"]["kind"]),
        (&true.into(), &"founded".into()),
        "{entry}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_declaration_is_announced_or_refused_with_the_file_and_the_element() {
    let Some(data) = test_data("announcing the declarations") else {
        return;
    };
    let cluster = Cluster::start(1, vec![portal_only_lane()]).await;
    let cli = Cli {
        endpoint: cluster.endpoint(1),
    };
    let mut announced = 0;
    for file in sorted_files(&data.join("wco-dm/declarations")) {
        let output = cli
            .run(&["announce", "--declaration", path_str(&file), "--terminal", "T9"])
            .await;
        if output.code == Some(0) {
            announced += output.json()["announced"].as_array().unwrap().len();
        } else {
            assert!(output.stderr.contains(path_str(&file)), "{output:?}");
            assert!(
                output.stderr.contains("TransportEquipment"),
                "the element is named: {output:?}"
            );
            assert_eq!(output.stdout, "");
        }
    }
    assert!(announced > 0, "some of the declarations name containers");
    // A malformed declaration is rejected with its file name, and announces nothing.
    let log_size_before = json_u64(&cli.run_ok(&["log", "head"]).await["size"]);
    let valid = std::fs::read(data.join("wco-dm/declarations/TT_IM004a.xml")).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let deeply_nested = "<a>".repeat(100_000);
    let bomb = "<?xml version=\"1.0\"?><!DOCTYPE a [<!ENTITY b \"cccccccccc\"><!ENTITY d \"&b;&b;&b;\">]><a>&d;</a>";
    let hostile: [(&str, &[u8]); 5] = [
        ("truncated.xml", &valid[..valid.len() / 2]),
        ("deep.xml", deeply_nested.as_bytes()),
        ("bomb.xml", bomb.as_bytes()),
        ("empty.xml", b""),
        ("other.xml", b"<html/>"),
    ];
    for (name, bytes) in hostile {
        let file = dir.path().join(name);
        std::fs::write(&file, bytes).unwrap();
        let output = cli
            .run(&["announce", "--declaration", path_str(&file), "--terminal", "T9"])
            .await;
        assert_eq!(output.code, Some(1), "{output:?}");
        assert!(
            output.stderr.contains(path_str(&file)) && output.stderr.contains("nothing was announced"),
            "{output:?}"
        );
        assert!(output.elapsed < Duration::from_secs(10), "{output:?}");
    }
    assert_eq!(json_u64(&cli.run_ok(&["log", "head"]).await["size"]), log_size_before);
}

fn sorted_files(folder: &Path) -> Vec<std::path::PathBuf> {
    let mut files: Vec<_> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    assert!(!files.is_empty());
    files
}

fn path_str(path: &Path) -> &str {
    path.to_str().unwrap()
}
