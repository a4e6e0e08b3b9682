//! Tests the web console in a real browser by working through an officer's shift in the demo, with and without TLS. The
//! steps are in `support/console.py`.

use std::ffi::OsString;
use std::process::Stdio;
use std::time::Duration;

use portcullis_test_support::{Missing, take_cluster_slot};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use crate::monitoring::kill_demo_nodes;
use crate::python_client::python_with_modules;
use crate::support::{CommandOutput, DEADLINE, Demo, eventually, portcullis, test_data};

/// Arguments for the smallest demo that includes the scripted example cases and the tip-off. The tip-off is a line in
/// the demo's output that names a container with hidden narcotics.
const SMALL_DEMO: [&str; 4] = ["--lanes", "3", "--containers", "20"];

/// Python with Playwright, and Chromium.
struct BrowserTools {
    python: OsString,
    browser: String,
}

/// A running browser script, synchronised with the test through its standard input and output.
struct BrowserScript {
    script: Child,
    stdout: Lines<BufReader<ChildStdout>>,
}

fn find_on_path(name: &str) -> Option<String> {
    let directories = std::env::var_os("PATH")?;
    let found = std::env::split_paths(&directories)
        .map(|directory| directory.join(name))
        .find(|path| path.is_file())?;
    Some(found.display().to_string())
}

/// The path of an executable. Reports a skip if it is missing.
pub(crate) fn find_program_or_skip(name: &str) -> Option<String> {
    let found = find_on_path(name);
    if found.is_none() {
        Missing::Program(name).skip("not installed");
    }
    found
}

impl BrowserTools {
    async fn find() -> Option<Self> {
        let python = python_with_modules("axe_playwright_python").await?;
        // The headless shell has the same engine, and needs less than half the CPU time.
        let browser = find_on_path("chromium-headless-shell").or_else(|| find_program_or_skip("chromium"))?;
        Some(Self { python, browser })
    }

    async fn start(self, script: &str, demo: &Demo, addresses: &[&str]) -> BrowserScript {
        let tip_off_line = demo.wait_for_line("tip-off ").await;
        let script = format!("{}/tests/support/{script}", env!("CARGO_MANIFEST_DIR"));
        let mut script = Command::new(self.python)
            .args([
                "-B",
                &script,
                &self.browser,
                tip_off_line.split_whitespace().nth(1).unwrap(),
            ])
            .args(addresses)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let stdout = BufReader::new(script.stdout.take().unwrap()).lines();
        BrowserScript { script, stdout }
    }
}

impl BrowserScript {
    async fn wait_for_step(&mut self, step: &str) {
        // This timeout is a backstop. Each step of the script has its own deadline and reports what it was waiting for.
        let line = tokio::time::timeout(Duration::from_secs(600), self.stdout.next_line()).await;
        assert_eq!(
            line.expect("the browser script timed out").unwrap().as_deref(),
            Some(step)
        );
    }

    async fn send_line(&mut self, line: &str) {
        let input = self.script.stdin.as_mut().unwrap();
        input.write_all(format!("{line}\n").as_bytes()).await.unwrap();
    }

    async fn wait_for_success(mut self) {
        self.wait_for_step("done").await;
        assert!(self.script.wait().await.unwrap().success());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: browser"]
async fn shift_workflow_on_a_phone_without_tls() {
    let Some(tools) = BrowserTools::find().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &[&SMALL_DEMO[..], &["--nodes", "1"]].concat()).await;
    tools
        .start("console.py", &demo, &[&demo.endpoints[0]])
        .await
        .wait_for_success()
        .await;
    demo.interrupt().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: browser"]
async fn shift_workflow_with_tls_and_four_eyes_release_during_failover() {
    let Some(tools) = BrowserTools::find().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    // `Demo::start` uses long election timeouts. They slow the failover down, but prevent an unplanned election before
    // the test kills the leader.
    let demo = Demo::start(dir.path(), &[&SMALL_DEMO[..], &["--tls"]].concat()).await;
    let link = async |role: &str| {
        let line = demo.wait_for_line(&format!(" {role}: ")).await;
        let link = line.split(' ').find(|word| word.contains("/login?link="));
        link.unwrap().to_owned()
    };
    let (officer_link, senior_officer_link) = (link("officer").await, link("senior-officer").await);
    let analyst_link = link("analyst").await;
    let mut shift_script = tools
        .start(
            "console.py",
            &demo,
            &[&officer_link, &senior_officer_link, &analyst_link],
        )
        .await;
    shift_script.wait_for_step("first").await;
    assert_downloads_are_logged(&demo).await;
    let (leader, term) = eventually("all nodes are healthy", async || {
        let status = cluster_status(&demo, 1).await;
        let leader = (status.code == Some(0)).then(|| leader_and_term(&status));
        leader.flatten().ok_or(format!("{status:?}"))
    })
    .await;
    shift_script.send_line(&demo.endpoints[leader as usize - 1]).await;
    shift_script.wait_for_step("watching").await;
    kill_demo_nodes(&demo, &[leader]);
    for node in (1..=3).filter(|node| *node != leader) {
        eventually("the node knows a new leader", async || {
            let status = cluster_status(&demo, node).await;
            let elected = leader_and_term(&status).filter(|(_, new_term)| *new_term > term);
            elected.ok_or(format!("{status:?}"))
        })
        .await;
    }
    shift_script.send_line("elected").await;
    shift_script.wait_for_success().await;
    demo.interrupt().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: browser"]
async fn rules_holds_hits_corrections_and_a_canary_are_handled_in_the_browser() {
    let Some(tools) = BrowserTools::find().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let with_history = ["--nodes", "1", "--history", "36"];
    let demo = Demo::start(dir.path(), &[&SMALL_DEMO[..], &with_history].concat()).await;
    let script = tools.start("console_desk.py", &demo, &[&demo.endpoints[0]]).await;
    script.wait_for_success().await;
    // The node must have every reading and personal record that the simulated history refers to.
    let wait = ["cluster", "wait", "--timeout", "60s", "--endpoint", &demo.endpoints[0]];
    portcullis(&wait, DEADLINE).await.ok_json();
    demo.interrupt().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: browser"]
async fn an_open_case_stays_current_requests_are_rejected_and_supervisors_drill_down() {
    let Some(tools) = BrowserTools::find().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &[&SMALL_DEMO[..], &["--nodes", "1"]].concat()).await;
    let script = tools.start("console_case.py", &demo, &[&demo.endpoints[0]]).await;
    script.wait_for_success().await;
    demo.interrupt().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: demo"]
async fn at_a_peak_with_faults_the_alarm_comes_first_and_the_remedy_saves_what_it_promised() {
    let Some(tools) = BrowserTools::find().await else {
        return;
    };
    take_cluster_slot();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/console_peak.py");
    let mut command = Command::new(tools.python);
    command.args(["-B", script, &tools.browser, env!("CARGO_BIN_EXE_portcullis")]);
    assert!(command.status().await.unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: reading-mode"]
async fn keyboard_review_of_real_scans_passes_marks_to_the_examiner() {
    let Some(tools) = BrowserTools::find().await else {
        return;
    };
    let Some(data) = test_data("reading mode") else { return };
    take_cluster_slot();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/reading_test.py");
    let mut command = Command::new(tools.python);
    command
        .args(["-B", script, &tools.browser, env!("CARGO_BIN_EXE_portcullis")])
        .arg(data.join("scans"));
    assert!(command.status().await.unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: firefox"]
async fn marks_keys_and_thin_objects_work_in_chromium_and_firefox_with_a_private_ca() {
    let (Some(tools), Some(_)) = (BrowserTools::find().await, find_program_or_skip("certutil")) else {
        return;
    };
    let Some(data) = test_data("reading in two browsers") else {
        return;
    };
    take_cluster_slot();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/reading_browsers.py");
    for browser in std::iter::once(tools.browser).chain(find_program_or_skip("firefox-esr")) {
        let mut command = Command::new(&tools.python);
        command
            .args(["-B", script, &browser, env!("CARGO_BIN_EXE_portcullis")])
            .arg(data.join("scans"));
        assert!(command.status().await.unwrap().success(), "{browser}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: pilot"]
async fn one_administrator_and_two_officers_run_a_pilot_from_setup_to_enforcement() {
    play_pilot("month", "fr").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: firefox"]
async fn an_office_scans_one_container_in_ten_with_a_guard_and_a_broken_scanner() {
    if ["zbarimg", "pdftoppm"]
        .into_iter()
        .all(|program| find_program_or_skip(program).is_some())
    {
        play_pilot("listed", "en").await;
    }
}

async fn play_pilot(story: &str, language: &str) {
    let (Some(tools), Some(_)) = (BrowserTools::find().await, find_program_or_skip("certutil")) else {
        return;
    };
    let Some(data) = test_data("the pilot") else { return };
    take_cluster_slot();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/pilot_test.py");
    let mut command = Command::new(tools.python);
    command
        .args(["-B", script, env!("CARGO_BIN_EXE_portcullis")])
        .args(["--story", story, "--language", language])
        .args(["--chromium", &tools.browser, "--scans"])
        .arg(data.join("scans"))
        .args(find_program_or_skip("firefox-esr").map(|path| format!("--firefox={path}")));
    assert!(command.status().await.unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: firefox"]
async fn a_guards_phone_never_shows_a_reason_or_a_stale_go() {
    let programs = ["certutil", "pdftoppm", "zbarimg"].map(find_program_or_skip);
    let (Some(tools), [Some(_), Some(_), Some(_)]) = (BrowserTools::find().await, programs) else {
        return;
    };
    take_cluster_slot();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/pilot_gate_test.py");
    let mut command = Command::new(tools.python);
    command.args(["-B", script, &tools.browser, env!("CARGO_BIN_EXE_portcullis")]);
    assert!(command.status().await.unwrap().success());
}

/// Runs `cluster status` against one node of a demo with TLS.
async fn cluster_status(demo: &Demo, node: u64) -> CommandOutput {
    let identity = format!("{}/certificates/person-operator.pem", demo.dir.display());
    let endpoint = &demo.endpoints[node as usize - 1];
    let arguments = ["cluster", "status", "--endpoint", endpoint, "--identity", &identity];
    portcullis(&arguments, DEADLINE).await
}

fn leader_and_term(status: &CommandOutput) -> Option<(u64, u64)> {
    let status: Value = serde_json::from_str(&status.stdout).ok()?;
    let leader = status["leader"].as_u64()?;
    let node = status["nodes"].as_array()?.iter().find(|node| node["id"] == leader)?;
    Some((leader, node["term"].as_u64()?))
}

/// Downloads the tip-off container's readings as an officer, and asserts that the access log lists the downloads under
/// that inspection.
async fn assert_downloads_are_logged(demo: &Demo) {
    let run_as = async |name: &str, arguments: &[&str]| {
        let identity = format!("{}/certificates/{name}.pem", demo.dir.display());
        let connection = ["--endpoint", &demo.endpoints[0], "--identity", &identity];
        portcullis(&[arguments, &connection].concat(), DEADLINE).await.ok_json()
    };
    let tip_off_line = demo.wait_for_line("tip-off ").await;
    let (container, to) = (
        tip_off_line.split_whitespace().nth(1).unwrap(),
        demo.dir.join("download"),
    );
    let saved = run_as(
        "person-officer-3",
        &["inspection", "readings", container, "--to", to.to_str().unwrap()],
    )
    .await;
    let number = saved["inspection"].to_string();
    let log = run_as("system-admin-of-operator", &["access", "log", "--inspection", &number]).await;
    let accesses = log["looks"].as_array().unwrap().iter();
    let downloads = accesses.filter(|access| access["name"] == "person/officer-3" && access["what"] == "readings");
    assert_eq!(downloads.count(), saved["saved"].as_array().unwrap().len(), "{log}");
}
