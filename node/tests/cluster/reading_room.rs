//! Image review of gateway scans by analysts, on three nodes with TLS.

use std::fs;

use portcullis_config::{policy_from_toml, policy_to_toml};
use serde_json::{Value, json};

use crate::scanners::{ScannerSite, announce_empty_containers, load_images, run_as, wait_for_case};
use crate::security::{curl, has_program};
use crate::support::{eventually, test_data};
use crate::tls_cluster::{TestSeaport, assert_denied, run};

const AUDITOR: &str = "person-ana";
const SENIOR: &str = "person-ben";
/// A user whose only role is image analyst.
const IDA: &str = "person-ida";
/// An image analyst who is an officer too.
const JON: &str = "person-jon";
const TERMINAL: &str = "system-tos-1";
const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/samples");
const SUSPICIOUS_VERDICT: &str = "suspicious --mark 4,55,9,90:slab<b> --remark Stirnwand";

async fn set_up_users(port: &TestSeaport) {
    for name in ["ida", "jon"] {
        port.issue_certificate(&port.path("pki"), "person", name).await;
    }
    for (name, role) in [
        ("system/tos-1", "system"),
        ("person/ana", "auditor"),
        ("person/ben", "senior-officer"),
        ("person/jon", "officer"),
        ("person/jon", "image-analyst"),
    ] {
        port.grant(name, role, &[]).await;
    }
}

async fn activate_review_policy(port: &TestSeaport, second_read_ppm: u32, timeout_s: u32) {
    let mut policy = policy_from_toml(include_str!("../../../cluster-config/policies/x-ray-only.toml")).unwrap();
    let section = policy.image_review.as_mut().unwrap();
    (section.second_read_ppm, section.timeout_s) = (second_read_ppm, timeout_s);
    let file = port.path("policy.toml");
    fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    run_as(port, AUDITOR, &format!("policy activate {file} --reason test"))
        .await
        .ok_json();
}

/// Retries a command until it succeeds and its JSON output satisfies `predicate`.
async fn run_until(port: &TestSeaport, user: &str, line: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(line, async || {
        let output = run_as(port, user, line).await;
        let shown = (output.code == Some(0)).then(|| output.json());
        shown.filter(&predicate).ok_or_else(|| format!("{output:?}"))
    })
    .await
}

async fn current_task(port: &TestSeaport, user: &str) -> Value {
    run_until(port, user, "images next", |shown| shown["work"]["tasks"][0].is_object()).await["work"]["tasks"][0].take()
}

/// Submits verdicts for `count` images, sending each twice to check idempotency.
async fn review_images(port: &TestSeaport, user: &str, count: usize, suspected: &[&String]) {
    for _ in 0..count {
        let task = current_task(port, user).await;
        let is_suspected = suspected
            .iter()
            .any(|number| task["inspection"]["equipment_id"] == **number);
        let (review, verdict) = (&task["review"], if is_suspected { SUSPICIOUS_VERDICT } else { "clear" });
        let line = format!("images verdict {review} {verdict} --request-id {user}-{review}");
        let first = run_until(port, user, &line, |_| true).await;
        let again = run_until(port, user, &line, |shown| shown["work"].is_object()).await;
        assert_eq!(first["entry"], again["entry"]);
        assert_ne!(again["work"]["tasks"][0]["review"], *review);
    }
}

/// Calls a method as JSON over HTTPS.
async fn call_json_api(port: &TestSeaport, user: &str, method: &str, request: Value) -> Value {
    let (identity, body) = (port.path(&format!("{user}.pem")), request.to_string());
    let url = format!("https://{}/portcullis.v1.{method}", port.addresses[0]);
    eventually(method, async || {
        let text = curl(
            port,
            &[
                "--cert",
                &identity,
                "-H",
                "Content-Type: application/json",
                "-d",
                &body,
                &url,
            ],
        )
        .await;
        let response = text
            .split_once("\r\n\r\n")
            .and_then(|(_, body)| serde_json::from_str::<Value>(body).ok());
        response.filter(|value| value["code"] != "unavailable").ok_or(text)
    })
    .await
}

async fn assert_verdict_is_hidden(port: &TestSeaport, user: &str, container: &str) {
    for line in [
        &format!("inspection show {container}"),
        "events tail --no-follow",
        "inspection search",
        "queue",
        "alarm ls",
    ] {
        let shown = run_as(port, user, line).await;
        assert_eq!(shown.code, Some(0), "{shown:?}");
        for secret in ["suspicious", "slab<b>", "Stirnwand", "\"marks\""] {
            assert!(
                !shown.stdout.contains(secret),
                "{user} finds {secret} in `{line}`: {}",
                shown.stdout
            );
        }
    }
}

fn report_cell(report: &Value, section: &str, analyst: &str, column: &str) -> Value {
    let find_by_id = |list: &Value, id: &str| {
        list.as_array()
            .unwrap()
            .iter()
            .find(|item| item["id"] == id)
            .unwrap()
            .clone()
    };
    find_by_id(&find_by_id(&report["sections"], section)["rows"], analyst)["cells"][column]["value"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: image-review"]
async fn two_analysts_read_real_scans_blind_through_a_failover_and_a_senior_arbitrates() {
    let Some(data) = test_data("reading_room") else {
        return;
    };
    if !has_program("curl").await {
        return;
    }
    let mut port = TestSeaport::launch().await;
    set_up_users(&port).await;
    port.grant("person/ida", "image-analyst", &[]).await;
    activate_review_policy(&port, 1_000_000, 600).await;
    let container_numbers = [
        "TSTU2000008",
        "TSTU2111110",
        "TSTU2222221",
        "TSTU2333333",
        "TSTU2444445",
    ]
    .map(str::to_owned);
    announce_empty_containers(&port, &container_numbers.each_ref(), "T1").await;
    let site = ScannerSite::register(&port, "north", "T1").await;
    for (number, image) in container_numbers.iter().zip(load_images(&data, "empty")) {
        fs::write(site.folder.join(format!("{number}.jpg")), image).unwrap();
    }
    let _gateway = site.start_gateway(&port, &port.addresses);
    let mut awaiting_only_review = Vec::new();
    for number in &container_numbers {
        let case = wait_for_case(&port, number, |case| case["conclusion"].is_object()).await;
        assert_eq!(case["may_leave"], false);
        // `release_gate` lists the conditions that still block the release of the container.
        awaiting_only_review.extend(case["release_gate"][1].is_null().then_some(number));
    }
    let [compliant, disputed, contraband, ..] = awaiting_only_review[..] else {
        panic!("too few containers are blocked only by image review: {awaiting_only_review:?}")
    };
    assert!(!run_as(&port, SENIOR, "queue").await.stdout.contains(compliant));

    run_as(&port, IDA, "images start").await.ok_json();
    review_images(&port, IDA, container_numbers.len(), &[disputed, contraband]).await;
    assert_verdict_is_hidden(&port, JON, contraband).await;
    let show = format!("images show {contraband}");
    assert_eq!(
        run_as(&port, JON, &show).await.ok_json()["reviews"][0]["readings"],
        json!([])
    );
    let report = run_as(&port, SENIOR, "report analysts").await.ok_json();
    assert_eq!(report_cell(&report, "analyst_volume", "all analysts", "images"), 0);
    let events = run_as(&port, JON, "events tail --no-follow").await.stdout;
    let first: Value =
        serde_json::from_str(events.lines().find(|line| line.contains("\"image_read\"")).unwrap()).unwrap();
    for (method, key, leaf_field) in [
        ("GetEntry", "entry", "leaf"),
        ("GetProof", "entry", "leaf"),
        ("GetEntries", "from", "leaves"),
    ] {
        for (user, is_visible) in [(JON, false), (AUDITOR, true)] {
            let response = call_json_api(
                &port,
                user,
                &format!("LogService/{method}"),
                json!({ key: first["entry"] }),
            )
            .await;
            assert_eq!(
                response.get(leaf_field).is_some_and(|leaf_field| leaf_field != ""),
                is_visible,
                "{user}, {method}: {response}"
            );
        }
    }

    // The second analyst stays on duty, with the same image, across a leader failure.
    run_as(&port, JON, "images start").await.ok_json();
    let before = current_task(&port, JON).await;
    let leader = run_as(&port, AUDITOR, "cluster status").await.json()["leader"]
        .as_u64()
        .unwrap() as usize;
    port.nodes[leader - 1].kill().await.unwrap();
    assert_eq!(current_task(&port, JON).await, before);
    review_images(&port, JON, container_numbers.len(), &[contraband]).await;
    wait_for_case(&port, compliant, |case| case["may_leave"] == true).await;
    wait_for_case(&port, contraband, |case| {
        case["release_gate"][0]["kind"] == "suspicious_image"
    })
    .await;
    assert!(run_as(&port, SENIOR, "queue").await.stdout.contains(contraband));

    // A terminal cannot distinguish a suspicious container from one that is still waiting.
    assert_verdict_is_hidden(&port, TERMINAL, contraband).await;
    let mut terminal_views = Vec::new();
    for number in [disputed, contraband] {
        let shown = run_as(&port, TERMINAL, &format!("inspection show {number}"))
            .await
            .ok_json();
        let fields = [
            "stage",
            "may_leave",
            "headline",
            "release_gate",
            "proposed_tier",
            "findings",
        ];
        terminal_views.push((
            fields.map(|field| shown["inspection"][field].clone()),
            shown["timeline"].as_array().unwrap().len(),
        ));
    }
    assert_eq!(terminal_views[0], terminal_views[1]);
    for line in [
        "queue",
        "inspection search --tier review",
        "inspection search --tier release",
    ] {
        let listed = run_as(&port, TERMINAL, line).await.ok_json().to_string();
        assert_eq!(listed.contains(disputed), listed.contains(contraband), "{line}");
    }

    assert_eq!(
        run_as(&port, IDA, "images status").await.ok_json()["disputes"],
        json!([])
    );
    let review_status = run_as(&port, SENIOR, "images status").await.ok_json();
    assert_eq!([&review_status["waiting"], &review_status["disputed"]], [0, 1]);
    let arbitrate = format!("images arbitrate {} clear", review_status["disputes"][0]["review"]);
    assert_denied(&run_as(&port, JON, &arbitrate).await, "senior-officer");
    run_as(&port, SENIOR, &arbitrate).await.ok_json();
    wait_for_case(&port, disputed, |case| case["may_leave"] == true).await;

    let reading = run_as(&port, JON, &show).await.ok_json()["reviews"][0]["readings"][0].take();
    assert_eq!(
        [&reading["by"], &reading["remark"], &reading["marks"][0]["comment"]],
        ["person/ida", "Stirnwand", "slab<b>"]
    );
    run_as(&port, JON, &format!("inspection refer {contraband} --reason marked"))
        .await
        .ok_json();
    run_as(
        &port,
        JON,
        &format!("inspection examine {contraband} --method full --found narcotics --goods cocaine"),
    )
    .await
    .ok_json();
    assert_denied(&run_as(&port, JON, "report analysts").await, "senior-officer");
    let report = run_until(&port, SENIOR, "report analysts", |report| {
        report_cell(report, "analyst_outcomes", "all analysts", "hits") == 2
    })
    .await;
    for (section, column, expected) in [
        ("analyst_volume", "images", [5, 5]),
        ("analyst_volume", "suspicious", [2, 1]),
        ("analyst_agreement", "agreed", [4, 4]),
        ("analyst_agreement", "overturned", [1, 0]),
    ] {
        assert_eq!(
            ["person/ida", "person/jon"].map(|name| report_cell(&report, section, name, column)),
            expected,
            "{column}"
        );
    }

    port.nodes[leader - 1] = port.spawn_node(leader, true);
    let listed = call_json_api(
        &port,
        AUDITOR,
        "ReadingRoomService/ListImageReviews",
        json!({ "consistency": "CONSISTENCY_QUORUM" }),
    )
    .await;
    let listed = listed["inspections"].as_array().unwrap();
    let found = listed.iter().find(|item| item["equipmentId"] == **contraband).unwrap();
    let review = &found["imageReviews"][0];
    assert_eq!(listed.len(), container_numbers.len());
    assert_eq!(review["readings"][0]["marks"][0]["mark"]["top"], 5500);
    assert_eq!(
        found["evidence"][review["evidence"][0].as_u64().unwrap() as usize]["modality"],
        "MODALITY_RADIOGRAPHY"
    );

    let [key, log, case] = ["key", "log-pack", "case-pack"].map(|name| port.path(name));
    fs::write(&key, run_as(&port, AUDITOR, "log key").await.stdout).unwrap();
    for (scope, pack) in [(String::new(), &log), (format!(" --case {contraband}"), &case)] {
        run_as(&port, AUDITOR, &format!("audit export{scope} --to {pack}"))
            .await
            .ok_json();
        assert_eq!(
            run(&["audit", "verify", pack, "--key", &key]).await.ok_json()["verified"],
            true
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: image-review"]
async fn analyst_sees_only_allocated_images_until_timeout_or_revocation() {
    const CONTAINER: &str = "MSKU1234565";
    if !has_program("curl").await {
        return;
    }
    let port = TestSeaport::launch().await;
    set_up_users(&port).await;
    port.grant("person/ida", "image-analyst", &["--terminal", "T2"]).await;
    activate_review_policy(&port, 0, 600).await;
    let (site, declaration) = (
        ScannerSite::register(&port, "north", "T1").await,
        format!("{SAMPLES}/declaration.xml"),
    );
    port.run_as(
        TERMINAL,
        &["announce", "--declaration", &declaration, "--terminal", "T1"],
    )
    .await
    .ok_json();
    let deliver_scan = |name: &str| {
        fs::copy(
            format!("{SAMPLES}/{name}"),
            site.folder.join(format!("{CONTAINER}_{name}")),
        )
        .unwrap()
    };
    deliver_scan("honest.png");
    let _gateway = site.start_gateway(&port, &port.addresses);
    let case = wait_for_case(&port, CONTAINER, |case| case["conclusion"].is_object()).await;
    let verdict_command = |args: &str| format!("images verdict {} {args}", case["image_reviews"][0]["id"]);
    let get_scan_file = async |decode: bool| {
        let request = json!({ "inspection": case["number"], "pass": case["scans"][0]["pass"], "decode": decode });
        call_json_api(&port, IDA, "ScanService/GetScanFile", request).await
    };
    let reference_images = async |user| {
        let request = json!({ "inspection": case["number"], "consistency": "CONSISTENCY_QUORUM" });
        call_json_api(&port, user, "ReadingRoomService/ListReferenceImages", request).await
    };

    // The image belongs to another terminal.
    assert_eq!(
        run_as(&port, IDA, "images start").await.ok_json()["work"]["tasks"],
        json!([])
    );
    assert!(
        run_as(&port, IDA, &verdict_command("clear"))
            .await
            .stderr
            .contains("a different scope")
    );
    assert_eq!(get_scan_file(true).await["code"], "permission_denied");
    assert_eq!(reference_images(IDA).await["code"], "permission_denied");
    for line in [
        &format!("inspection show {CONTAINER}"),
        "queue",
        "images stop --analyst person/jon",
    ] {
        assert_denied(&run_as(&port, IDA, line).await, "none of the roles");
    }

    port.grant("person/ida", "image-analyst", &["--terminal", "T1"]).await;
    let started = run_until(&port, IDA, "images start", |shown| {
        shown["work"]["tasks"][0].is_object()
    })
    .await;
    let shown = &started["work"]["tasks"][0]["inspection"];
    assert!(shown["manifest"] == case["manifest"] && shown["conclusion"].is_null());
    assert!(get_scan_file(true).await["strips"][0].is_object());
    assert_eq!(get_scan_file(false).await["code"], "permission_denied");
    assert!(
        run_as(&port, IDA, &verdict_command("suspicious"))
            .await
            .stderr
            .contains("mark at least one place")
    );
    let access_log = run_as(&port, AUDITOR, "access looks --name person/ida").await;
    assert!(access_log.stdout.contains(CONTAINER), "{access_log:?}");

    run_as(&port, JON, "images start").await.ok_json();
    run_as(
        &port,
        AUDITOR,
        "access revoke person/ida image-analyst --terminal T1 --reason moved",
    )
    .await
    .ok_json();
    current_task(&port, JON).await;
    activate_review_policy(&port, 0, 1).await;
    run_until(&port, JON, "images next", |shown| shown["work"]["on_duty"] == false).await;
    run_until(&port, SENIOR, "report analysts", |report| {
        report_cell(report, "analyst_volume", "all analysts", "timeouts") == 1
    })
    .await;
    // The image has not been reallocated yet, so the late verdict is still accepted.
    run_as(&port, JON, &verdict_command("clear")).await.ok_json();
    wait_for_case(&port, CONTAINER, |case| case["may_leave"] == true).await;

    deliver_scan("hidden.png");
    wait_for_case(&port, CONTAINER, |case| {
        case["may_leave"] == false && case["image_reviews"][1]["state"] == "waiting"
    })
    .await;
    let earlier = reference_images(JON).await["images"][0].take();
    assert_eq!(earlier["relation"], "RELATION_SAME_CONTAINER");
    assert_eq!(earlier["inspection"]["evidence"][0]["pass"], case["scans"][0]["pass"]);

    // When a scan is reassigned to another container, its verdict and comment move with it.
    activate_review_policy(&port, 0, 600).await;
    run_as(&port, JON, "images start").await.ok_json();
    review_images(&port, JON, 1, &[&CONTAINER.to_owned()]).await;
    run_as(
        &port,
        SENIOR,
        &format!("scanner identify {CONTAINER} CSQU3054383 --scan 2"),
    )
    .await
    .ok_json();
    let moved = run_as(&port, SENIOR, "images show CSQU3054383").await.ok_json()["reviews"][0].take();
    assert_eq!(
        [&moved["outcome"], &moved["readings"][0]["marks"][0]["comment"]],
        ["suspicious", "slab<b>"]
    );

    let page = format!("https://{}/reports/analysts", port.addresses[0]);
    eventually("the console lists an analyst with few readings", async || {
        let page = curl(&port, &["--cert", &port.path("person-ben.pem"), &page]).await;
        page.contains("person/jon").then_some(()).ok_or(page)
    })
    .await;
}
