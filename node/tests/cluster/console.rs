//! The pages in a real browser: two officers let a container go while a node is killed.

use std::process::Stdio;
use std::time::Duration;

use portcullis_test_support::Missing;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Command;

use crate::monitoring::kill;
use crate::python_client::interpreter;
use crate::support::{DEADLINE, Demo, eventually, portcullis};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_officers_let_a_container_go_in_the_browser_while_the_leader_is_killed() {
    let Some(python) = interpreter("axe_playwright_python").await else {
        return;
    };
    let browser = Command::new("sh")
        .args(["-c", "command -v chromium"])
        .output()
        .await
        .unwrap();
    let browser = String::from_utf8(browser.stdout).unwrap();
    if browser.is_empty() {
        Missing::Program("chromium").skip("not installed");
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--lanes", "3", "--tls"]).await;
    let link = async |who: &str| {
        let line = demo.line(&format!(" {who}: ")).await;
        let link = line.split(' ').find(|word| word.contains("/login?link="));
        link.unwrap().to_owned()
    };
    let (first, second) = (link("officer").await, link("senior-officer").await);
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/console.py");
    let mut officers = Command::new(python)
        .args([script, browser.trim(), &first, &second])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut said = BufReader::new(officers.stdout.take().unwrap()).lines();
    let next = async |said: &mut tokio::io::Lines<BufReader<tokio::process::ChildStdout>>| {
        // Each step of the script has a deadline of its own, and says what it has missed.
        tokio::time::timeout(Duration::from_secs(300), said.next_line())
            .await
            .expect("the browser goes on")
            .unwrap()
    };
    assert_eq!(next(&mut said).await.as_deref(), Some("first"));
    let identity = format!("{}/certificates/person-operator.pem", demo.dir.display());
    let status = [
        "cluster",
        "status",
        "--endpoint",
        &demo.endpoints[0],
        "--identity",
        &identity,
    ];
    let leader = eventually("all nodes are well", async || {
        let status = portcullis(&status, DEADLINE).await;
        let leader = (status.code == Some(0)).then(|| status.json()["leader"].as_u64());
        leader.flatten().ok_or(format!("{status:?}"))
    })
    .await;
    kill(&demo, &[leader]);
    let other = &demo.endpoints[leader as usize % 3];
    let mut go = officers.stdin.take().unwrap();
    go.write_all(format!("{other}\n").as_bytes()).await.unwrap();
    assert_eq!(next(&mut said).await.as_deref(), Some("done"));
    assert!(officers.wait().await.unwrap().success());
    demo.interrupt().await;
}
