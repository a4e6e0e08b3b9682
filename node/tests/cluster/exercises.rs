//! Tests exercises, which are simulated containers for training officers. They appear in the officers' queue of a
//! running port, and their true contents are revealed after an officer's ruling.

use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::{Demo, eventually, portcullis, portcullis_process};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn unmarked_exercise_is_revealed_after_the_ruling_and_cleaned_up() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--lanes", "1", "--sensors", "basic", "--speed", "60"]).await;
    let run = async |args: &[&str]| -> Value {
        let all_args = [args, &["--endpoint", &demo.endpoints[0], "-o", "json"]].concat();
        portcullis(&all_args, COMMAND_TIMEOUT).await.ok_json()
    };
    let exercise_args = [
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
    let exercise = portcullis_process()
        .args(exercise_args)
        .args(["--unmarked", "-o", "json", "--endpoint", &demo.endpoints[1]])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();

    let case = eventually("a case is queued", async || {
        let queue = run(&["inspection", "queue", "--terminal", "exercise"]).await;
        match queue["cases"][0]["inspection"].clone() {
            Value::Null => Err(queue.to_string()),
            case => Ok(case),
        }
    })
    .await;
    let number = case["number"].to_string();
    let shown = run(&["inspection", "show", &number]).await;
    let shown = &shown["inspection"];
    assert!(
        shown["exercise"].is_null() && !shown["findings"].to_string().contains("EXERCISE"),
        "{shown}"
    );
    let ruling = if shown["stage"] == "held" { "seize" } else { "hold" };
    run(&[
        "inspection",
        "adjudicate",
        &number,
        ruling,
        "--reason",
        "opened",
        "--alone",
    ])
    .await;
    let shown = run(&["inspection", "show", &number]).await;
    let revealed = &shown["inspection"]["exercise"];
    assert!(
        revealed["threat"] == true && revealed["truth"].as_str().is_some_and(|contents| !contents.is_empty()),
        "{revealed}"
    );

    let pid = exercise
        .id()
        .and_then(|id| Pid::from_raw(i32::try_from(id).ok()?))
        .unwrap();
    kill_process(pid, Signal::INT).unwrap();
    let output = tokio::time::timeout(Duration::from_secs(60), exercise.wait_with_output()).await;
    let output = output.expect("the exercise cleans up and exits").unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(
        output.status.success() && report["right"].as_u64() >= Some(1),
        "{report}"
    );
    let remaining = run(&["inspection", "ls", "--terminal", "exercise"]).await;
    assert_eq!(remaining["inspections"], serde_json::json!([]));
    let lanes = run(&["lane", "ls", "--terminal", "exercise"]).await;
    assert_eq!(lanes["lanes"], serde_json::json!([]));
    demo.interrupt().await;
}
