//! Tests installed scanners that are assigned to lanes, through the CLI, on three nodes with TLS.

use std::fs;
use std::process::Stdio;

use portcullis_command::time;
use serde_json::{Value, json};

use crate::drills::{wait_until_drill_can_start, write_custom_drill};
use crate::scanners::{ScannerSite, run_as, wait_for_case};
use crate::support::{CommandOutput, eventually, portcullis_process};
use crate::tls_cluster::{TestSeaport, run};

const ANA: &str = "person-ana";
const BEN: &str = "person-ben";
const OFFICER: &str = "person-ben";
const CONTAINER: &str = "MSKU1234565";

fn repository_file(path: &str) -> String {
    format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"))
}

/// Starts a cluster with the X-ray scanner `north` on lane 3 and the shipped `x-ray-only` policy.
pub(crate) async fn port_with_scanner() -> (TestSeaport, ScannerSite) {
    let port = TestSeaport::launch_with_short_timeouts().await;
    for (name, role) in [
        ("system/tos-1", "system"),
        ("person/ben", "officer"),
        ("person/ana", "auditor"),
    ] {
        port.grant(name, role, &[]).await;
    }
    let site = add_scanner(&port).await;
    let policy = repository_file("cluster-config/policies/x-ray-only.toml");
    run_as(&port, ANA, &format!("policy activate {policy} --reason test"))
        .await
        .ok_json();
    (port, site)
}

/// Registers the X-ray scanner `north` on lane 3.
pub(crate) async fn add_scanner(port: &TestSeaport) -> ScannerSite {
    let site = ScannerSite::register(port, "north", "T1").await;
    let added = run_as(port, ANA, "scanner add north --terminal T1 --lane 3 --kind radiography").await;
    assert_eq!(added.ok_json()["lane"], 3);
    site
}

#[track_caller]
fn assert_fails(output: &CommandOutput, message: &str) {
    assert!(output.code == Some(1) && output.stderr.contains(message), "{output:?}");
}

async fn only_lane(port: &TestSeaport) -> Value {
    let mut lanes = run_as(port, ANA, "lane ls").await.ok_json()["lanes"].take();
    assert!(lanes[1].is_null(), "{lanes}");
    lanes[0].take()
}

pub(crate) async fn wait_for_scanner_state(port: &TestSeaport, state: &str) {
    eventually(&format!("the scanner is {state}"), async || {
        let scanner = run_as(port, ANA, "scanner ls").await.ok_json()["scanners"][0].take();
        (scanner["state"] == state).then_some(()).ok_or(scanner.to_string())
    })
    .await;
}

/// Waits until the alarm is active with `cause` in its detail or, if `cause` is `None`, until it is inactive.
pub(crate) async fn wait_for_alarm(port: &TestSeaport, name: &str, cause: Option<&str>) {
    eventually(&format!("the alarm {name} is {cause:?}"), async || {
        let listed = run_as(port, ANA, "alarm ls").await.ok_json();
        let mut alarms = listed["alarms"].as_array().into_iter().flatten();
        // `returned_at_ms` is the time at which the cause of the alarm cleared.
        let active = alarms.find(|entry| entry["name"] == name && entry["returned_at_ms"].is_null());
        let matches = match (active, cause) {
            (Some(alarm), Some(cause)) => alarm["detail"].as_str().is_some_and(|detail| detail.contains(cause)),
            (alarm, cause) => alarm.is_none() && cause.is_none(),
        };
        matches.then_some(()).ok_or(listed.to_string())
    })
    .await;
}

/// Exports audit packs for the whole log and for the container's case, and verifies both.
async fn verify_audit_packs(port: &TestSeaport) {
    let directory = tempfile::tempdir().unwrap();
    let [key, log, pack] =
        ["key", "log-pack", "case-pack"].map(|name| format!("{}/{name}", directory.path().display()));
    fs::write(&key, run_as(port, ANA, "log key").await.stdout).unwrap();
    for (scope, pack) in [(String::new(), &log), (format!(" --case {CONTAINER}"), &pack)] {
        run_as(port, ANA, &format!("audit export{scope} --to {pack}"))
            .await
            .ok_json();
        assert_eq!(
            run(&["audit", "verify", pack, "--key", &key]).await.ok_json()["verified"],
            true
        );
    }
    let summary = fs::read_to_string(format!("{pack}/{}", portcullis_audit::SUMMARY_FILE)).unwrap();
    assert!(summary.contains("<dt>Radiation</dt>"), "the summary lists the checks");
}

/// Removes the start times from an N42 record, so that the gateway uses the file's timestamp instead.
fn without_dates(record: &str) -> String {
    let lines = record.lines().filter(|line| !line.contains("StartDateTime"));
    Vec::from_iter(lines).join("\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn lane_mode_canary_and_reports_apply_to_file_scans() {
    let (port, site) = port_with_scanner().await;
    let _gateway = site.start_gateway(&port, &port.addresses);
    assert_fails(
        &run_as(&port, ANA, "scanner add south --terminal T2 --lane 3").await,
        "lane-3 is at terminal T1",
    );
    run_as(&port, ANA, "lane observe 3 --reason trial").await.ok_json();

    // The candidate policy uses the built-in image analysis instead of the shipped model, so the image has to be
    // analysed a second time for the candidate.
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
    run_as(
        &port,
        ANA,
        &format!("policy canary {candidate} --lane 3 --hold-rate 0..50"),
    )
    .await
    .ok_json();

    let declaration = repository_file("docs/samples/declaration.xml");
    run_as(
        &port,
        "system-tos-1",
        &format!("announce --declaration {declaration} --terminal T1"),
    )
    .await
    .ok_json();
    let image = repository_file("docs/samples/honest.png");
    fs::copy(image, site.folder.join(format!("{CONTAINER}.png"))).unwrap();
    let case = wait_for_case(&port, CONTAINER, |case| case["conclusion"].is_object()).await;
    assert_eq!(
        (&case["stage"], &case["scans"][0]["scanner_lane"]),
        (&json!("observed"), &json!(3))
    );
    let rollout = run_as(&port, ANA, "policy rollout").await.ok_json()["rollout"].take();
    assert_eq!(
        (&rollout["containers"], &rollout["skipped"]),
        (&json!(1), &json!(0)),
        "{rollout}"
    );
    assert_eq!(case["conclusion"]["policy"], rollout["policy"]);

    let lane = only_lane(&port).await;
    let scanners = json!([{ "name": "north", "sensors": ["radiography"], "state": "ok", "drifting": false }]);
    assert_eq!((&lane["scanners"], &lane["scanned"]), (&scanners, &json!(1)));
    eventually("the lane's report has the container", async || {
        let report = run_as(&port, ANA, "report kpi --since 1h --lanes 3").await.ok_json();
        let lanes = report["sections"]
            .as_array()
            .unwrap()
            .iter()
            .find(|section| section["id"] == "lanes")
            .unwrap();
        (lanes["rows"][0]["cells"]["containers"]["value"] == 1)
            .then_some(())
            .ok_or(lanes.to_string())
    })
    .await;

    verify_audit_packs(&port).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn a_vanished_folder_and_a_dead_gateway_raise_an_alarm_unless_the_lane_is_closed() {
    let (port, site) = port_with_scanner().await;
    let mut gateway = site.start_gateway(&port, &port.addresses);
    let moved_folder = port.path("away");
    fs::rename(&site.folder, &moved_folder).unwrap();
    wait_for_alarm(&port, "scanner:north", Some("cannot read the scanner's folder")).await;
    assert_eq!(only_lane(&port).await["scanners"][0]["state"], "folder_unreadable");
    fs::rename(&moved_folder, &site.folder).unwrap();
    wait_for_scanner_state(&port, "ok").await;

    gateway.kill().await.unwrap();
    let killed_at = std::time::Instant::now();
    wait_for_alarm(&port, "scanner:north", None).await;
    // A heartbeat stays valid for longer than the timeout of `eventually`, so wait in two steps.
    let has_waited_30_s = async || (killed_at.elapsed().as_secs() >= 30).then_some(()).ok_or(String::new());
    eventually("half of the heartbeat's validity has passed", has_waited_30_s).await;
    wait_for_scanner_state(&port, "gateway_silent").await;
    wait_for_alarm(&port, "scanner:north", Some("has stopped reporting")).await;

    run_as(&port, ANA, "lane close 3 --reason maintenance").await.ok_json();
    wait_for_scanner_state(&port, "closed").await;
    wait_for_alarm(&port, "scanner:north", None).await;
    assert_fails(
        &run_as(&port, ANA, "lane remove 3").await,
        "the scanner north belongs to lane-3",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn an_unknown_data_file_is_reported_by_the_dry_run_and_by_the_gateway() {
    let (port, site) = port_with_scanner().await;
    fs::write(site.folder.join("2026-03-01.txt"), "occupancy 17: gamma high\n").unwrap();
    let dry_run = run(&["scanner", "submit", site.folder.to_str().unwrap(), "--dry-run"]).await;
    assert!(
        dry_run
            .stderr
            .contains("their format is not recognised: 2026-03-01.txt"),
        "{dry_run:?}"
    );

    let config = fs::read_to_string(&site.config).unwrap();
    fs::write(&site.config, format!("incomplete_timeout_s = 1\n{config}")).unwrap();
    let _gateway = site.start_gateway(&port, &port.addresses);
    wait_for_alarm(&port, "record:north", Some("data files that are not screened")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn a_portal_alarm_without_a_number_stops_its_truck_and_a_clean_record_opens_no_case() {
    let (port, x_ray) = port_with_scanner().await;
    let portal = ScannerSite::register(&port, "portal", "T1").await;
    run_as(
        &port,
        ANA,
        "scanner add portal --terminal T1 --lane 3 --kind radiation --offset -5s --window 2m",
    )
    .await
    .ok_json();
    let _gateways = [&x_ray, &portal].map(|site| site.start_gateway(&port, &port.addresses));
    let declaration = repository_file("docs/samples/declaration.xml");
    run_as(
        &port,
        "system-tos-1",
        &format!("announce --declaration {declaration} --terminal T1"),
    )
    .await
    .ok_json();
    fs::copy(
        repository_file("docs/samples/honest.png"),
        x_ray.folder.join(format!("{CONTAINER}.png")),
    )
    .unwrap();
    for (sample, name) in [("quiet", "pass-1"), ("caesium", "pass-2")] {
        let record = fs::read_to_string(repository_file(&format!("docs/samples/{sample}.n42"))).unwrap();
        fs::write(portal.folder.join(format!("{name}.n42")), without_dates(&record)).unwrap();
    }

    // `release_gate` lists the conditions that still block the release of the container.
    // The stop comes at once, whereas the conclusion waits for the join.
    let is_stopped = |case: &Value| case["release_gate"][0]["kind"] == "radiation";
    wait_for_case(&port, CONTAINER, is_stopped).await;
    wait_for_alarm(&port, &format!("radiation:{CONTAINER}"), Some("Cs-137")).await;
    for list in ["inspection ls", "alarm ls"] {
        let shown = run_as(&port, "system-tos-1", list).await.stdout;
        assert!(shown.contains(CONTAINER) && !shown.contains("NOID"), "{list}: {shown}");
    }
    let queue = run_as(&port, OFFICER, "inspection queue").await.ok_json();
    let cases = queue["cases"].as_array().unwrap().iter();
    let numbers = Vec::from_iter(cases.map(|case| case["inspection"]["equipment_id"].as_str().unwrap()));
    let [unidentified] = Vec::from_iter(numbers.iter().filter(|number| **number != CONTAINER))[..] else {
        panic!("only the alarm has a case of its own: {numbers:?}");
    };
    let candidate = run_as(&port, OFFICER, &format!("scanner show {unidentified}"))
        .await
        .ok_json()["candidates"][0]
        .take();
    assert_eq!(
        (&candidate["equipment_id"], &candidate["nearby"]),
        (&json!(CONTAINER), &json!(true))
    );
    verify_audit_packs(&port).await;

    run_as(&port, OFFICER, &format!("scanner identify {unidentified} {CONTAINER}"))
        .await
        .ok_json();
    // The record replaces the notice, which had no files.
    let case = wait_for_case(&port, CONTAINER, |case| {
        case["scans"][1]["files"][0].is_object() && case["conclusion"].is_object()
    })
    .await;
    assert!(is_stopped(&case), "{}", case["release_gate"]);
    verify_audit_packs(&port).await;
}

/// Waits until both the API and the latest CUSRES message give the terminal this instruction.
async fn wait_for_instruction(port: &TestSeaport, action: &str, text: &str) {
    eventually(&format!("the instruction is {text}"), async || {
        let shown = run_as(port, "system-tos-1", &format!("inspection show {CONTAINER}"))
            .await
            .ok_json();
        run_as(
            port,
            "system-tos-1",
            &format!("edi run --partners {} --once", port.path("partners.toml")),
        )
        .await;
        let outbox = fs::read_dir(port.path("north-quay/outbox")).unwrap();
        let latest = outbox
            .map(|file| file.unwrap().path())
            .filter(|path| path.is_file())
            .max();
        let cusres = latest.map(|path| fs::read_to_string(path).unwrap()).unwrap_or_default();
        (shown["inspection"]["instruction"]["action"] == action && cusres.contains(&format!("FTX+HAN+++{text}'")))
            .then_some(())
            .ok_or(format!("{shown} {cusres}"))
    })
    .await;
}

pub(crate) async fn submit_image_verdict(port: &TestSeaport, verdict: &str) {
    let review = eventually("an image is allocated", async || {
        let work = run_as(port, OFFICER, "images next").await.ok_json();
        work["work"]["tasks"][0]["review"].as_u64().ok_or(work.to_string())
    });
    run_as(port, OFFICER, &format!("images verdict {} {verdict}", review.await))
        .await
        .ok_json();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn three_scanners_feed_one_decision_and_the_terminal_gets_each_instruction() {
    let (mut port, x_ray) = port_with_scanner().await;
    port.grant("person/ben", "image-analyst", &[]).await;
    let (portal, scale) = (
        ScannerSite::register(&port, "portal", "T1").await,
        ScannerSite::register(&port, "scale", "T1").await,
    );
    for device in ["north", "portal --kind radiation", "scale --kind weighbridge"] {
        run_as(
            &port,
            ANA,
            &format!("scanner add {device} --terminal T1 --lane 3 --window 4s"),
        )
        .await
        .ok_json();
    }
    let read = |path: &str| fs::read_to_string(repository_file(path)).unwrap();
    let mapping = "time = 'Time'\ngross_mass = 'Gross'\nvehicle_mass = 'Vehicle'\nmass_unit = 'kg'\n";
    fs::write(port.path("tickets.toml"), mapping).unwrap();
    fs::write(
        &scale.config,
        fs::read_to_string(&scale.config).unwrap() + "mapping = 'tickets.toml'\n",
    )
    .unwrap();
    let partners = read("docs/samples/partners.toml").replace("statuses = ", "instructions = true\nstatuses = ");
    fs::write(port.path("partners.toml"), partners).unwrap();
    let policy = read("cluster-config/policies/x-ray-only.toml").replace("second_read = 5.0", "second_read = 0")
        + "[[required]]\nmodality = 'radiation'\nscope = 'every'\ndegraded_is_enough = true\notherwise = 'review'\n";
    fs::write(port.path("policy.toml"), policy).unwrap();
    run_as(
        &port,
        ANA,
        &format!("policy activate {} --reason test", port.path("policy.toml")),
    )
    .await
    .ok_json();
    let _gateways = [&x_ray, &portal, &scale].map(|site| site.start_gateway(&port, &port.addresses));
    let declaration = repository_file("docs/samples/declaration.xml");
    run_as(
        &port,
        "system-tos-1",
        &format!("announce --declaration {declaration} --terminal T1"),
    )
    .await
    .ok_json();
    wait_for_instruction(&port, "go_to_lane", "GO TO LANE 3").await;

    let mut image = fs::read(repository_file("docs/samples/honest.png")).unwrap();
    fs::write(x_ray.folder.join(format!("{CONTAINER}_1.png")), &image).unwrap();
    let first_pass = std::time::Instant::now();
    fs::write(
        portal.folder.join("pass-1.n42"),
        without_dates(&read("docs/samples/quiet.n42")),
    )
    .unwrap();
    let ticket = format!(
        "Time;Gross;Vehicle\n{};29900;14000\n",
        time::format_rfc3339(time::now())
    );
    fs::write(scale.folder.join("tickets.csv"), ticket).unwrap();
    port.nodes[1].kill().await.unwrap();
    port.nodes[1] = port.spawn_node(2, true);
    let case = wait_for_case(&port, CONTAINER, |case| case["conclusion"].is_object()).await;
    // `joined` means that a scan had no container number, and the lane matched it to this container.
    let joined = Vec::from_iter(
        case["scans"]
            .as_array()
            .unwrap()
            .iter()
            .map(|scan| scan["joined"] == true),
    );
    assert_eq!(joined, [false, true, true], "{case}");
    wait_for_instruction(&port, "wait", "WAIT").await;

    run_as(&port, OFFICER, "images start").await.ok_json();
    submit_image_verdict(&port, "unreadable --remark blurred").await;
    run_as(
        &port,
        OFFICER,
        &format!("inspection refer {CONTAINER} --scan --reason blurred"),
    )
    .await
    .ok_json();
    wait_for_instruction(&port, "scan_again", "SCAN AGAIN AT LANE 3").await;
    let truck_could_have_returned = async || (first_pass.elapsed().as_secs() > 20).then_some(()).ok_or(String::new());
    eventually("the truck has had time to return", truck_could_have_returned).await;
    // Insert a PNG text chunk after the header, to get a different file with the same pixels.
    image.splice(33..33, *b"\0\0\0\x06tEXtPass\x002\x59\xff\xc9\x66");
    fs::write(x_ray.folder.join(format!("{CONTAINER}_2.png")), &image).unwrap();
    fs::write(
        portal.folder.join("pass-2.n42"),
        without_dates(&read("docs/samples/quiet.n42")) + "\n",
    )
    .unwrap();
    let ticket = format!(
        "Time;Gross;Vehicle\n{};29920;14000\n",
        time::format_rfc3339(time::now())
    );
    fs::write(scale.folder.join("tickets-2.csv"), ticket).unwrap();
    submit_image_verdict(&port, "clear").await;
    wait_for_instruction(&port, "leave", "LEAVE").await;
    let case = wait_for_case(&port, CONTAINER, |case| case["may_leave"] == true).await;
    for (name, source) in [("image", "north"), ("mass", "scale"), ("radiation", "portal")] {
        let mut checks = case["checks"].as_array().unwrap().iter();
        let check = checks.find(|check| check["name"] == name).unwrap();
        assert_eq!(
            json!([check["state"], check["lane"], check["source"]]),
            json!(["passed", 3, source])
        );
    }
    let events = run_as(&port, "system-tos-1", "events tail --no-follow").await.stdout;
    assert!(events.contains(CONTAINER) && !events.contains("NOID"), "{events}");
    assert_eq!(
        run_as(&port, OFFICER, "inspection queue").await.ok_json()["cases"],
        json!([])
    );
    verify_audit_packs(&port).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn licence_plate_matches_a_weighing_to_its_truck_and_is_screened_but_not_logged() {
    let (port, _) = port_with_scanner().await;
    let now = time::now();
    let [first, second] = [now - 9_000, now - 8_000].map(time::format_rfc3339);
    let camera = format!("Time;Plate;Box\n{first};HH-AB 123;CSQU3054383\n{second};HH-CD 456;{CONTAINER}\n");
    let ticket = format!("Time;Plate;Gross\n{first};hhcd456;29900\n");
    let mut gateways = Vec::new();
    for (kind, columns, rows, scans) in [
        ("ocr", "containers = ['Box']\ncamera = true", camera, 1),
        ("weighbridge", "gross_mass = 'Gross'\nmass_unit = 'kg'", ticket, 2),
    ] {
        let site = ScannerSite::register(&port, kind, "T1").await;
        run_as(
            &port,
            ANA,
            &format!("scanner add {kind} --kind {kind} --terminal T1 --lane 3 --window 2s"),
        )
        .await
        .ok_json();
        fs::write(
            port.path(&format!("{kind}-rows.toml")),
            format!("time = 'Time'\nplates = ['Plate']\n{columns}\n"),
        )
        .unwrap();
        let config = fs::read_to_string(&site.config).unwrap();
        fs::write(&site.config, format!("{config}mapping = '{kind}-rows.toml'\n")).unwrap();
        fs::write(site.folder.join("rows.csv"), rows).unwrap();
        gateways.push(site.start_gateway(&port, &port.addresses));
        wait_for_case(&port, CONTAINER, |case| {
            case["scans"].as_array().map(Vec::len) == Some(scans)
        })
        .await;
    }
    wait_for_case(&port, "CSQU3054383", |case| case["scans"][1].is_null()).await;
    let events = run_as(&port, ANA, "events tail --no-follow")
        .await
        .stdout
        .to_uppercase();
    assert!(events.contains("RECORD_RECEIVED") && !events.contains("HHCD") && !events.contains("HH-CD"));
    verify_audit_packs(&port).await;

    port.grant("person/ben", "analyst", &[]).await;
    let announce = format!("announce --equipment {CONTAINER} --goods tea --terminal T1");
    port.grant("person/ben", "operator", &[]).await;
    run_as(&port, BEN, &announce).await.ok_json();
    let list = port.path("plates.csv");
    fs::write(&list, "Name\nHH-CD 456\n").unwrap();
    run_as(&port, BEN, &format!("watchlist import plates {list}"))
        .await
        .ok_json();
    crate::support::eventually("the plate is a hit", async || {
        let hits = run_as(&port, BEN, &format!("watchlist hits {CONTAINER}")).await.stdout;
        hits.contains("vehicle").then_some(()).ok_or(hits)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn identifying_a_misread_pass_moves_all_its_records_and_closes_its_case() {
    const MISREAD: &str = "MSKU1284565";
    let (port, x_ray) = port_with_scanner().await;
    let portal = ScannerSite::register(&port, "portal", "T1").await;
    run_as(&port, ANA, "scanner add portal --terminal T1 --lane 3 --kind radiation")
        .await
        .ok_json();
    let _gateways = [&x_ray, &portal].map(|site| site.start_gateway(&port, &port.addresses));
    let [declaration, image, counts] =
        ["declaration.xml", "honest.png", "quiet.n42"].map(|name| repository_file(&format!("docs/samples/{name}")));
    let announce = format!("announce --declaration {declaration} --terminal T1");
    run_as(&port, "system-tos-1", &announce).await.ok_json();
    fs::copy(image, x_ray.folder.join(format!("{MISREAD}.png"))).unwrap();
    let counts = without_dates(&fs::read_to_string(counts).unwrap());
    fs::write(portal.folder.join(format!("{MISREAD}.n42")), counts).unwrap();
    let misread = wait_for_case(&port, MISREAD, |case| case["scans"][1].is_object()).await["number"].to_string();

    // The second request is a retry.
    for _ in 0..2 {
        run_as(&port, OFFICER, &format!("scanner identify {misread} {CONTAINER}"))
            .await
            .ok_json();
        let case = wait_for_case(&port, CONTAINER, |case| case["conclusion"].is_object()).await;
        assert_eq!(case["scans"].as_array().unwrap().len(), 2);
        wait_for_case(&port, &misread, |case| case["stage"] == "closed").await;
    }
    verify_audit_packs(&port).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn a_scan_that_waits_for_disk_space_raises_an_alarm_and_suspends_a_later_visit() {
    let (port, site) = port_with_scanner().await;
    // The other nodes have room, but the gateway does not know them.
    let _gateway = site.start_gateway(&port, &port.addresses[..1]);
    let directory = tempfile::tempdir().unwrap();
    let fault = "[[faults]]\ndoes = \"full-disk\"\non = \"node-1\"\nlasts_s = 120";
    let plan = write_custom_drill(directory.path(), fault);
    let (identity, endpoints) = (port.path(&format!("{ANA}.pem")), port.addresses.join(","));
    let arguments = [plan.as_str(), "--identity", &identity, "--endpoint", &endpoints];
    wait_until_drill_can_start(&arguments).await;
    let mut drill = portcullis_process()
        .args(["drill", "run"])
        .args(arguments)
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    wait_for_alarm(&port, "disk:1", Some("")).await;

    let image = repository_file("docs/samples/hidden.png");
    fs::copy(image, site.folder.join(format!("{CONTAINER}.png"))).unwrap();
    wait_for_alarm(&port, "refused:T1", Some("the disk of node-1 is almost full")).await;
    let declaration = repository_file("docs/samples/declaration.xml");
    let announce = format!("announce --declaration {declaration} --terminal T1");
    run_as(&port, "system-tos-1", &announce).await.ok_json();
    let is_suspended = |case: &Value| {
        let mut conditions = case["release_gate"].as_array().into_iter().flatten();
        conditions.any(|condition| condition["kind"] == "doubt")
    };
    let case = wait_for_case(&port, CONTAINER, is_suspended).await;
    assert!(case["scans"][0].is_null(), "{case}");

    // The fault ends with the drill.
    drill.kill().await.unwrap();
    wait_for_case(&port, CONTAINER, |case| case["scans"][0].is_object()).await;
}
