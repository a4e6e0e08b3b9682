//! Exercises on a running port: they appear in the officers' queue, and their contents are revealed after the ruling.

use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::{Demo, eventually, portcullis, program};

const CALL: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn a_test_case_looks_like_any_other_until_an_officer_has_decided_and_leaves_nothing_behind() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--lanes", "1", "--sensors", "basic", "--speed", "60"]).await;
    let ask = async |words: &[&str]| -> Value {
        let all = [words, &["--endpoint", &demo.endpoints[0], "-o", "json"]].concat();
        portcullis(&all, CALL).await.good()
    };
    let exercise = [
        "exercise",
        "--containers",
        "40",
        "--every",
        "30s",
        "--threats",
        "90",
        "--seed",
        "1",
    ];
    let exercise = program()
        .args(exercise)
        .args(["--unmarked", "-o", "json", "--endpoint", &demo.endpoints[1]])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();

    let case = eventually("a case is queued", async || {
        let queue = ask(&["inspection", "queue", "--terminal", "exercise"]).await;
        match queue["cases"][0]["inspection"].clone() {
            Value::Null => Err(queue.to_string()),
            case => Ok(case),
        }
    })
    .await;
    let number = case["number"].to_string();
    let told = ask(&["inspection", "show", &number]).await;
    let told = &told["inspection"];
    assert!(
        told["exercise"].is_null() && !told["findings"].to_string().contains("EXERCISE"),
        "{told}"
    );
    let keep = if told["stage"] == "held" { "seize" } else { "hold" };
    ask(&[
        "inspection",
        "adjudicate",
        &number,
        keep,
        "--reason",
        "opened",
        "--alone",
    ])
    .await;
    let told = ask(&["inspection", "show", &number]).await;
    let truth = &told["inspection"]["exercise"];
    assert!(
        truth["threat"] == true && truth["truth"].as_str().is_some_and(|truth| !truth.is_empty()),
        "{truth}"
    );

    let pid = exercise
        .id()
        .and_then(|id| Pid::from_raw(i32::try_from(id).ok()?))
        .unwrap();
    kill_process(pid, Signal::INT).unwrap();
    let ended = tokio::time::timeout(Duration::from_secs(60), exercise.wait_with_output()).await;
    let ended = ended.expect("the exercise cleans up and exits").unwrap();
    let report: Value = serde_json::from_slice(&ended.stdout).unwrap();
    assert!(
        ended.status.success() && report["right"].as_u64() >= Some(1),
        "{report}"
    );
    let left = ask(&["inspection", "ls", "--terminal", "exercise"]).await;
    assert_eq!(left["inspections"], serde_json::json!([]));
    let lanes = ask(&["lane", "ls", "--terminal", "exercise"]).await;
    assert_eq!(lanes["lanes"], serde_json::json!([]));
    demo.interrupt().await;
}
