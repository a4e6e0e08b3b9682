//! Tests drills that name lanes and devices: on installed scanners with their gateways, and on the demo's live lanes.

use std::fs;
use std::time::Duration;

use portcullis_client::{call, channel};
use portcullis_proto::v1 as pb;
use serde_json::Value;

use super::{wait_until_drill_can_start, write_custom_drill};
use crate::monitoring::start_collector;
use crate::scanner_lanes::{port_with_scanner, wait_for_alarm};
use crate::scanners::{ScannerSite, run_as, wait_for_case};
use crate::support::{CommandOutput, DEADLINE, Demo, eventually, portcullis};
use crate::tls_cluster::TestSeaport;

const DRILL_TIMEOUT: Duration = Duration::from_secs(240);
const ANA: &str = "person-ana";
const SHIPPED: &str = "x-ray-lost-at-the-peak";
const WORK_MOVED: &str = "The work moved to other lanes";
const NORTH_FAILS: &str = "[[faults]]\ndoes = 'failing-device'\non = 'lane-3'\ndevice = 'radiography'\nlasts_s = 15\n";

/// Asserts the result of one of a report's checks, and returns what it found.
#[track_caller]
fn assert_check<'a>(report: &'a Value, what: &str, passed: bool) -> &'a str {
    let mut checks = report["checks"].as_array().unwrap().iter();
    let check = checks.find(|check| check["what"] == what);
    assert!(check.is_some_and(|it| it["passed"] == passed), "{what}: {report}");
    check.unwrap()["found"].as_str().unwrap()
}

#[track_caller]
fn assert_refused(output: &CommandOutput, reason: &str) {
    let said = format!("{}{}", output.stdout, output.stderr);
    assert!(output.code == Some(16) && said.contains(reason), "{output:?}");
}

/// An engineer who has only the role of an operator.
struct Engineer<'a> {
    port: &'a TestSeaport,
    options: [String; 4],
    dir: tempfile::TempDir,
}

impl<'a> Engineer<'a> {
    async fn new(port: &'a TestSeaport) -> Self {
        port.issue_certificate(&port.path("pki"), "person", "sre").await;
        port.grant("person/sre", "operator", &[]).await;
        let (identity, endpoints) = (port.path("person-sre.pem"), port.addresses.join(","));
        Self {
            port,
            options: ["--identity".into(), identity, "--endpoint".into(), endpoints],
            dir: tempfile::tempdir().unwrap(),
        }
    }

    fn arguments<'b>(&'b self, words: &[&'b str]) -> Vec<&'b str> {
        Vec::from_iter(words.iter().copied().chain(self.options.iter().map(String::as_str)))
    }

    async fn run(&self, words: &[&str]) -> CommandOutput {
        portcullis(&self.arguments(words), DRILL_TIMEOUT).await
    }

    /// Writes a drill with these faults in which the work must move, and waits until it can start.
    async fn prepare(&self, faults: &str) -> String {
        let file = write_custom_drill(self.dir.path(), faults);
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, text + "work_moves = true\noutlook_notices = true\n").unwrap();
        wait_until_drill_can_start(&self.arguments(&[&file])).await;
        file
    }

    async fn announce(&self, container: &str) {
        let line = format!("announce --equipment {container} --goods tea --terminal T1");
        run_as(self.port, "system-tos-1", &line).await.ok_json();
    }

    async fn wait_until_advised(&self, container: &str, lane: u32) {
        wait_for_case(self.port, container, |case| case["instruction"]["lane"] == lane).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: migration"]
async fn a_failed_scanner_passes_only_if_there_is_work_and_another_lane_takes_it() {
    let (port, north) = port_with_scanner().await;
    let _north_gateway = north.start_gateway(&port, &port.addresses);
    let sre = Engineer::new(&port).await;
    for (mistake, expected) in [
        (("lane-3", "lane-9"), "the port has no lane-9 (its lanes: lane-3)"),
        (("radiography", "south"), "(its devices: north (radiography))"),
        (("", ""), "no other lane could take the work of lane-3 (add --interrupt"),
    ] {
        let file = write_custom_drill(sre.dir.path(), &NORTH_FAILS.replace(mistake.0, mistake.1));
        assert_refused(&sre.run(&["drill", "run", &file]).await, expected);
    }
    let refused = sre.run(&["drill", "run", SHIPPED, "--interrupt"]).await;
    assert_refused(&refused, "no other lane could take the work of lane-3");

    let south = ScannerSite::register(&port, "south", "T1").await;
    let add_south = "scanner add south --terminal T1 --lane 4 --kind radiography";
    run_as(&port, ANA, add_south).await.ok_json();
    let _south_gateway = south.start_gateway(&port, &port.addresses);

    // Nothing waits.
    let slow_node = "[[faults]]\ndoes = 'slow-disk'\non = 'lane-4'\nby_ms = 5\nlasts_s = 5\n";
    let file = sre.prepare(&format!("{NORTH_FAILS}{slow_node}")).await;
    let idle = sre.run(&["drill", "run", &file]).await;
    let report = idle.json();
    assert_eq!(idle.code, Some(14), "{idle:?}");
    assert!(report["reason"].to_string().contains("no work to move"), "{report}");
    let faults = report["faults"].as_array().unwrap();
    let hit_node = |fault: &Value| fault["node"].is_u64() && fault["proof"].is_string();
    assert!(faults.iter().any(hit_node), "{report}");

    // The other lane closes while the drill waits for a queue. Lane 3 is so slow that a second container is one.
    let slow_lane = port.path("lane-3.toml");
    fs::write(&slow_lane, "[[lanes]]\nid = 3\nterminal = 'T1'\nusual_pass_s = 900\n").unwrap();
    let define = format!("lane define --file {slow_lane}");
    run_as(&port, ANA, &define).await.ok_json();
    let file = sre.prepare(&format!("{NORTH_FAILS}during = 'peak'")).await;
    let close_and_announce = async {
        eventually("the drill has begun", async || {
            let status = sre.run(&["drill", "status"]).await;
            status.stdout.contains("mine").then_some(()).ok_or(status.stdout)
        })
        .await;
        run_as(&port, ANA, "lane close 4 --reason test").await.ok_json();
        sre.announce("MSKU1234565").await;
        sre.wait_until_advised("MSKU1234565", 3).await;
        sre.announce("TCLU1234568").await;
    };
    let arguments = ["drill", "run", &file, "--interrupt"];
    let (stranded, ()) = tokio::join!(sre.run(&arguments), close_and_announce);
    assert_eq!(stranded.code, Some(13), "{stranded:?}");
    assert!(assert_check(&stranded.json(), WORK_MOVED, false).contains("no other lane took"));

    // The other lane is open, and the failed scanner still delivers the record of a truck that was already there.
    sre.wait_until_advised("MSKU1234565", 3).await;
    run_as(&port, ANA, "lane open 4 --reason test").await.ok_json();
    let file = sre.prepare(NORTH_FAILS).await;
    let scan_meanwhile = async {
        sre.wait_until_advised("MSKU1234565", 4).await;
        let image = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/samples/honest.png");
        fs::copy(image, north.folder.join("CSQU3054383.png")).unwrap();
    };
    let arguments = ["drill", "run", &file];
    let (moved, ()) = tokio::join!(sre.run(&arguments), scan_meanwhile);
    let report = moved.ok_json();
    assert!(assert_check(&report, WORK_MOVED, true).contains("1 of them from lane-3"));
    assert!(assert_check(&report, "The outlook noticed", true).contains("radiography"));
    wait_for_case(&port, "CSQU3054383", |case| case["scans"][0]["scanner_lane"] == 3).await;
    wait_for_alarm(&port, "scanner:north", None).await;
}

/// Three lanes that scan 36 containers an hour each, and a rush of trucks whose queue lasts over an hour.
const BUSY_PORT: &str = r#"
terminals = [{ name = "T1" }]
lanes = [
    { id = 1, terminal = "T1", usual_pass_s = 100, sensors = ["radiography"] },
    { id = 2, terminal = "T1", usual_pass_s = 100, sensors = ["radiography"] },
    { id = 3, terminal = "T1", usual_pass_s = 100, sensors = ["radiography"] },
]
trucks = [{ terminal = "T1", hours = "06:00-06:30", per_hour = 300 }]
"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: telemetry"]
async fn the_shipped_x_ray_drill_passes_on_live_lanes_while_telemetry_is_exported() {
    let Some((_collector, [address, _], collector_log, _folder)) = start_collector().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let [port_file, drill_file, reports] =
        ["port.toml", "drill.toml", "reports"].map(|name| format!("{}/{name}", dir.path().display()));
    fs::write(&port_file, BUSY_PORT).unwrap();
    let settings = [("PORTCULLIS_TELEMETRY__COLLECTOR", address)];
    let demo = Demo::start_with_env(&dir.path().join("demo"), &[&port_file], &settings).await;
    let endpoint = ["--endpoint", &demo.endpoints[0]];
    let run = async |words: &[&str]| portcullis(&[words, &endpoint].concat(), DRILL_TIMEOUT).await;

    eventually("the demo is past its start, and each lane has scanned", async || {
        let listed = run(&["lane", "ls"]).await;
        let lanes = serde_json::from_str::<Value>(&listed.stdout).map_err(|_| listed.stderr)?["lanes"].take();
        let has_scanned = (0..3).all(|index| lanes[index]["scanned"].as_u64() >= Some(2));
        has_scanned.then_some(()).ok_or(lanes.to_string())
    })
    .await;
    // Only the limits on the cluster's speed differ, so that the test may run on a busy machine.
    let shown = portcullis(&["drill", "show", SHIPPED, "-o", "json"], DEADLINE)
        .await
        .ok_json();
    let limits = "silent_at_most_ms = 15000\nlane_stands_at_most_s = 120";
    let text = shown["toml"]
        .as_str()
        .unwrap()
        .replace("silent_at_most_ms = 5000", limits);
    fs::write(&drill_file, text + "[steady]\nanswers_within_ms = 2000\n").unwrap();
    wait_until_drill_can_start(&[&[drill_file.as_str()], &endpoint[..]].concat()).await;
    let report = run(&["drill", "run", &drill_file, "--to", &reports]).await.ok_json();
    assert_eq!(report["verdict"], "passed", "{report}");
    for what in [WORK_MOVED, "The outlook noticed", "The device is back"] {
        assert_check(&report, what, true);
    }
    assert!(!assert_check(&report, "Nothing was wrongly released", true).ends_with(": 0"));
    for file in fs::read_dir(&reports).unwrap() {
        let text = fs::read_to_string(file.unwrap().path()).unwrap();
        assert!(!text.to_lowercase().contains("held"), "{text}");
    }
    eventually("the collector has the nodes' record of the fault", async || {
        let exported = fs::read_to_string(&collector_log).unwrap();
        exported.contains("FailedDevice").then_some(()).ok_or(String::new())
    })
    .await;

    let add_scanner = Vec::from_iter("scanner add north --terminal T1 --lane 9 --kind radiography".split(' '));
    run(&add_scanner).await.ok_json();
    let mut drill_file = String::new();
    for (lane, device) in [("lane-1", "lane-1-radiography"), ("lane-9", "north")] {
        run(&["lane", "optional", device, "--reason", "test"]).await.ok_json();
        drill_file = write_custom_drill(dir.path(), &NORTH_FAILS.replace("lane-3", lane));
        let refused = run(&["drill", "run", &drill_file]).await;
        assert_refused(&refused, &format!("containers can be released without {device}"));
    }
    assert_node_refuses(&demo.endpoints[0], &drill_file, ["lane-1-radiography", "north"]).await;
    demo.interrupt().await;
}

/// Begins a drill without the command's checks, and asserts that the node itself refuses to fail these devices.
async fn assert_node_refuses(endpoint: &str, drill_file: &str, devices: [&str; 2]) {
    let node = channel(endpoint);
    let begin = pb::BeginDrillRequest {
        context: Some(pb::RequestContext {
            source: "test".to_owned(),
            request_id: "unchecked-drill".to_owned(),
            principal: "sre".to_owned(),
        }),
        name: "mine".to_owned(),
        plan: fs::read_to_string(drill_file).unwrap(),
        lasts_ms: 3_600_000,
    };
    wait_until_drill_can_start(&["slow-disks", "--endpoint", endpoint]).await;
    let applied = call(&node, &begin, DEADLINE).await.unwrap().applied.unwrap();
    for device in devices {
        let fault = pb::SetFaultRequest {
            drill: applied.entry.unwrap(),
            fault: Some(pb::Fault {
                kind: Some(pb::fault::Kind::FailedDevice(device.to_owned())),
            }),
            lasts_ms: 1_000,
            number: 0,
        };
        eventually("the node knows the drill, and refuses the fault", async || {
            let refusal = call(&node, &fault, DEADLINE).await.unwrap_err().message().to_owned();
            refusal.contains("can be released without").then_some(()).ok_or(refusal)
        })
        .await;
    }
}
