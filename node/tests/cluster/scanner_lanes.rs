//! Installed scanners as devices of lanes, from the command line, on three nodes with TLS.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::certified::{Port, refused, run};
use crate::scanners::{Site, by, case_when};
use crate::support::eventually;

const ANA: &str = "person-ana";
const OFFICER: &str = "person-ben";
const CONTAINER: &str = "MSKU1234565";

fn repository_file(path: &str) -> String {
    format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"))
}

/// A port whose X-ray scanner `north` is on lane 3, and whose policy is the shipped one for a single X-ray.
async fn port_with_scanner() -> (Port, Site) {
    let port = Port::found_with_short_timeouts().await;
    for (name, role) in [
        ("system/tos-1", "system"),
        ("person/ben", "officer"),
        ("person/ana", "auditor"),
    ] {
        port.grant(name, role, &[]).await;
    }
    let site = Site::register(&port, "north", "T1").await;
    let added = by(
        &port,
        ANA,
        "scanner add north --terminal T1 --lane 3 --kind radiography",
    )
    .await;
    assert_eq!(added.good()["lane"], 3);
    let policy = repository_file("cluster-config/policies/x-ray-only.toml");
    by(&port, ANA, &format!("policy activate {policy} --reason test"))
        .await
        .good();
    (port, site)
}

async fn only_lane(port: &Port) -> Value {
    let mut lanes = by(port, ANA, "lane ls").await.good()["lanes"].take();
    assert!(lanes[1].is_null(), "{lanes}");
    lanes[0].take()
}

async fn wait_for_state(port: &Port, state: &str) {
    eventually(&format!("the scanner is {state}"), async || {
        let scanner = by(port, ANA, "scanner ls").await.good()["scanners"][0].take();
        (scanner["state"] == state).then_some(()).ok_or(scanner.to_string())
    })
    .await;
}

/// Waits until the cause of an alarm contains `cause`, or until it is not active.
async fn wait_for_alarm(port: &Port, name: &str, cause: Option<&str>) {
    eventually(&format!("the alarm {name} is {cause:?}"), async || {
        let listed = by(port, ANA, "alarm ls").await.good();
        let mut alarms = listed["alarms"].as_array().into_iter().flatten();
        let active = alarms.find(|one| one["name"] == name && one["returned_at_ms"].is_null());
        let matches = match (active, cause) {
            (Some(alarm), Some(cause)) => alarm["detail"].as_str().is_some_and(|detail| detail.contains(cause)),
            (alarm, cause) => alarm.is_none() && cause.is_none(),
        };
        matches.then_some(()).ok_or(listed.to_string())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn a_scan_from_a_folder_follows_the_mode_and_the_canary_of_its_lane_and_counts_in_its_reports() {
    let (port, site) = port_with_scanner().await;
    let _gateway = site.start(&port, &port.addresses);
    refused(
        &by(&port, ANA, "scanner add south --terminal T2 --lane 3").await,
        "lane-3 is at terminal T1",
    );
    by(&port, ANA, "lane observe 3 --reason trial").await.good();

    // The candidate has the built-in image analysis instead of the shipped model, so the image is interpreted again.
    let shipped = fs::read_to_string(repository_file("cluster-config/policies/x-ray-only.toml")).unwrap();
    let lines = shipped.lines().filter(|line| !line.starts_with("image_model"));
    let candidate = port.path("candidate.toml");
    fs::write(
        &candidate,
        Vec::from_iter(lines)
            .join("\n")
            .replace("\"x-ray-only\"", "\"candidate\""),
    )
    .unwrap();
    by(
        &port,
        ANA,
        &format!("policy canary {candidate} --lane 3 --hold-rate 0..50"),
    )
    .await
    .good();

    let declaration = repository_file("docs/samples/declaration.xml");
    by(
        &port,
        "system-tos-1",
        &format!("announce --declaration {declaration} --terminal T1"),
    )
    .await
    .good();
    let image = repository_file("docs/samples/honest.png");
    fs::copy(image, site.folder.join(format!("{CONTAINER}.png"))).unwrap();
    let case = case_when(&port, CONTAINER, |case| case["conclusion"].is_object()).await;
    assert_eq!(
        (&case["stage"], &case["scans"][0]["scanner_lane"]),
        (&json!("observed"), &json!(3))
    );
    let rollout = by(&port, ANA, "policy rollout").await.good()["rollout"].take();
    assert_eq!(
        (&rollout["containers"], &rollout["skipped"]),
        (&json!(1), &json!(0)),
        "{rollout}"
    );
    assert_eq!(case["conclusion"]["policy"], rollout["policy"]);

    let lane = only_lane(&port).await;
    let scanners = json!([{ "name": "north", "sensors": ["radiography"], "state": "ok", "adrift": false }]);
    assert_eq!((&lane["scanners"], &lane["scanned"]), (&scanners, &json!(1)));
    eventually("the lane's report has the container", async || {
        let report = by(&port, OFFICER, "report kpi --since 1h --lane 3 -o csv").await.stdout;
        report.contains("scanned").then_some(()).ok_or(report)
    })
    .await;

    let [key, log, pack] = ["key", "log-pack", "case-pack"].map(|name| port.path(name));
    fs::write(&key, by(&port, ANA, "log key").await.stdout).unwrap();
    for (scope, pack) in [(String::new(), &log), (format!(" --case {CONTAINER}"), &pack)] {
        by(&port, ANA, &format!("audit export{scope} --to {pack}")).await.good();
        assert_eq!(
            run(&["audit", "verify", pack, "--key", &key]).await.good()["verified"],
            true
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn a_vanished_folder_and_a_dead_gateway_raise_an_alarm_unless_the_lane_is_closed() {
    let (port, site) = port_with_scanner().await;
    let mut gateway = site.start(&port, &port.addresses);
    let away = port.path("away");
    fs::rename(&site.folder, &away).unwrap();
    wait_for_alarm(&port, "scanner:north", Some("cannot read the scanner's folder")).await;
    assert_eq!(only_lane(&port).await["scanners"][0]["state"], "folder_unreadable");
    fs::rename(Path::new(&away), &site.folder).unwrap();
    wait_for_state(&port, "ok").await;

    gateway.kill().await.unwrap();
    let killed = std::time::Instant::now();
    wait_for_alarm(&port, "scanner:north", None).await;
    // The heartbeat stays valid for longer than one wait may take.
    let is_due = async || (killed.elapsed().as_secs() >= 30).then_some(()).ok_or(String::new());
    eventually("half of the heartbeat's validity has passed", is_due).await;
    wait_for_state(&port, "gateway_silent").await;
    wait_for_alarm(&port, "scanner:north", Some("has stopped reporting")).await;

    by(&port, ANA, "lane close 3 --reason maintenance").await.good();
    wait_for_state(&port, "closed").await;
    wait_for_alarm(&port, "scanner:north", None).await;
    refused(
        &by(&port, ANA, "lane remove 3").await,
        "the scanner north belongs to lane-3",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn a_portals_daily_file_is_reported_by_the_dry_run_and_by_the_gateway() {
    let (port, site) = port_with_scanner().await;
    fs::write(
        site.folder.join("2026-03-01.txt"),
        "GA,000112,000074,000137,000078,15-05-05.173\n",
    )
    .unwrap();
    let dry_run = run(&["scanner", "submit", site.folder.to_str().unwrap(), "--dry-run"]).await;
    assert!(
        dry_run.stderr.contains("no reader takes them: 2026-03-01.txt"),
        "{dry_run:?}"
    );

    let config = fs::read_to_string(&site.config).unwrap();
    fs::write(&site.config, format!("incomplete_timeout_s = 1\n{config}")).unwrap();
    let _gateway = site.start(&port, &port.addresses);
    wait_for_alarm(&port, "record:north", Some("data files that are not screened")).await;
}
