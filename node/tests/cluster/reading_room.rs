//! Image review of gateway scans by analysts, on three nodes with TLS.

use std::fs;

use portcullis_config::{policy_from_toml, policy_to_toml};
use serde_json::{Value, json};

use crate::certified::{Port, refused, run};
use crate::scanners::{Site, announce, by, case_when, images};
use crate::security::{curl, has};
use crate::support::{eventually, test_data};

const AUDITOR: &str = "person-ana";
const SENIOR: &str = "person-ben";
/// An image analyst and nothing else.
const IDA: &str = "person-ida";
/// An image analyst who is an officer too.
const JON: &str = "person-jon";
const TERMINAL: &str = "system-tos-1";
const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/samples");
const SUSPICIOUS: &str = "suspicious --mark 4,55,9,90:slab<b> --remark Stirnwand";

async fn staff(port: &Port) {
    for name in ["ida", "jon"] {
        port.issue(&port.path("pki"), "person", name).await;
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

async fn activate(port: &Port, second_read_ppm: u32, timeout_s: u32) {
    let mut policy = policy_from_toml(include_str!("../../../cluster-config/policies/x-ray-only.toml")).unwrap();
    let section = policy.image_review.as_mut().unwrap();
    (section.second_read_ppm, section.timeout_s) = (second_read_ppm, timeout_s);
    let file = port.path("policy.toml");
    fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    by(port, AUDITOR, &format!("policy activate {file} --reason test"))
        .await
        .good();
}

/// Retries a command until it succeeds and its JSON output satisfies `predicate`.
async fn when(port: &Port, who: &str, line: &str, holds: impl Fn(&Value) -> bool) -> Value {
    eventually(line, async || {
        let done = by(port, who, line).await;
        let shown = (done.code == Some(0)).then(|| done.json());
        shown.filter(&holds).ok_or_else(|| format!("{done:?}"))
    })
    .await
}

async fn current(port: &Port, who: &str) -> Value {
    when(port, who, "images next", |shown| shown["work"]["tasks"][0].is_object()).await["work"]["tasks"][0].take()
}

/// Submits verdicts for `count` images, sending each twice to check idempotency.
async fn read(port: &Port, who: &str, count: usize, suspected: &[&String]) {
    for _ in 0..count {
        let task = current(port, who).await;
        let is_suspected = suspected
            .iter()
            .any(|number| task["inspection"]["equipment_id"] == **number);
        let (review, verdict) = (&task["review"], if is_suspected { SUSPICIOUS } else { "clear" });
        let line = format!("images verdict {review} {verdict} --request-id {who}-{review}");
        let first = when(port, who, &line, |_| true).await;
        let again = when(port, who, &line, |shown| shown["work"].is_object()).await;
        assert_eq!(first["entry"], again["entry"]);
        assert_ne!(again["work"]["tasks"][0]["review"], *review);
    }
}

/// Calls a method as JSON over HTTPS.
async fn call(port: &Port, who: &str, method: &str, request: Value) -> Value {
    let (identity, body) = (port.path(&format!("{who}.pem")), request.to_string());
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
        response.filter(|one| one["code"] != "unavailable").ok_or(text)
    })
    .await
}

async fn assert_no_verdict_is_told(port: &Port, who: &str, container: &str) {
    for line in [
        &format!("inspection show {container}"),
        "events tail --no-follow",
        "inspection search",
        "queue",
        "alarm ls",
    ] {
        let shown = by(port, who, line).await;
        assert_eq!(shown.code, Some(0), "{shown:?}");
        for secret in ["suspicious", "slab<b>", "Stirnwand", "\"marks\""] {
            assert!(
                !shown.stdout.contains(secret),
                "{who} finds {secret} in `{line}`: {}",
                shown.stdout
            );
        }
    }
}

fn figure(report: &Value, section: &str, analyst: &str, column: &str) -> Value {
    let with_id = |list: &Value, id: &str| {
        list.as_array()
            .unwrap()
            .iter()
            .find(|one| one["id"] == id)
            .unwrap()
            .clone()
    };
    with_id(&with_id(&report["sections"], section)["rows"], analyst)["cells"][column]["value"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: image-review"]
async fn two_analysts_read_real_scans_blind_through_a_failover_and_a_senior_arbitrates() {
    let Some(data) = test_data("reading_room") else {
        return;
    };
    if !has("curl").await {
        return;
    }
    let mut port = Port::found().await;
    staff(&port).await;
    port.grant("person/ida", "image-analyst", &[]).await;
    activate(&port, 1_000_000, 600).await;
    let numbers = [
        "TSTU2000008",
        "TSTU2111110",
        "TSTU2222221",
        "TSTU2333333",
        "TSTU2444445",
    ]
    .map(str::to_owned);
    announce(&port, &numbers.each_ref(), "T1").await;
    let site = Site::register(&port, "north", "T1").await;
    for (number, image) in numbers.iter().zip(images(&data, "empty")) {
        fs::write(site.folder.join(format!("{number}.jpg")), image).unwrap();
    }
    let _gateway = site.start(&port, &port.addresses);
    let mut ordinary = Vec::new();
    for number in &numbers {
        let case = case_when(&port, number, |case| case["conclusion"].is_object()).await;
        assert_eq!(case["may_leave"], false);
        ordinary.extend(case["release_gate"][1].is_null().then_some(number));
    }
    let [honest, disputed, loaded, ..] = ordinary[..] else {
        panic!("too few containers are blocked only by image review: {ordinary:?}")
    };
    assert!(!by(&port, SENIOR, "queue").await.stdout.contains(honest));

    by(&port, IDA, "images start").await.good();
    read(&port, IDA, numbers.len(), &[disputed, loaded]).await;
    assert_no_verdict_is_told(&port, JON, loaded).await;
    let show = format!("images show {loaded}");
    assert_eq!(by(&port, JON, &show).await.good()["reviews"][0]["readings"], json!([]));
    let report = by(&port, SENIOR, "report analysts").await.good();
    assert_eq!(figure(&report, "analyst_volume", "all analysts", "images"), 0);
    let events = by(&port, JON, "events tail --no-follow").await.stdout;
    let first: Value =
        serde_json::from_str(events.lines().find(|line| line.contains("\"image_read\"")).unwrap()).unwrap();
    for (method, key, bytes) in [
        ("GetEntry", "entry", "leaf"),
        ("GetProof", "entry", "leaf"),
        ("GetEntries", "from", "leaves"),
    ] {
        for (who, gets) in [(JON, false), (AUDITOR, true)] {
            let response = call(
                &port,
                who,
                &format!("LogService/{method}"),
                json!({ key: first["entry"] }),
            )
            .await;
            assert_eq!(
                response.get(bytes).is_some_and(|bytes| bytes != ""),
                gets,
                "{who}, {method}: {response}"
            );
        }
    }

    // The second analyst stays on duty, with the same image, across a leader failure.
    by(&port, JON, "images start").await.good();
    let before = current(&port, JON).await;
    let leader = by(&port, AUDITOR, "cluster status").await.json()["leader"]
        .as_u64()
        .unwrap() as usize;
    port.nodes[leader - 1].kill().await.unwrap();
    assert_eq!(current(&port, JON).await, before);
    read(&port, JON, numbers.len(), &[loaded]).await;
    case_when(&port, honest, |case| case["may_leave"] == true).await;
    case_when(&port, loaded, |case| {
        case["release_gate"][0]["kind"] == "suspicious_image"
    })
    .await;
    assert!(by(&port, SENIOR, "queue").await.stdout.contains(loaded));

    // A terminal cannot distinguish a suspicious container from one that is still waiting.
    assert_no_verdict_is_told(&port, TERMINAL, loaded).await;
    let mut public = Vec::new();
    for number in [disputed, loaded] {
        let shown = by(&port, TERMINAL, &format!("inspection show {number}")).await.good();
        let fields = [
            "stage",
            "may_leave",
            "headline",
            "release_gate",
            "proposed_tier",
            "findings",
        ];
        public.push((
            fields.map(|field| shown["inspection"][field].clone()),
            shown["timeline"].as_array().unwrap().len(),
        ));
    }
    assert_eq!(public[0], public[1]);
    for line in [
        "queue",
        "inspection search --tier review",
        "inspection search --tier release",
    ] {
        let listed = by(&port, TERMINAL, line).await.good().to_string();
        assert_eq!(listed.contains(disputed), listed.contains(loaded), "{line}");
    }

    assert_eq!(by(&port, IDA, "images status").await.good()["disputes"], json!([]));
    let room = by(&port, SENIOR, "images status").await.good();
    assert_eq!([&room["waiting"], &room["disputed"]], [0, 1]);
    let arbitrate = format!("images arbitrate {} clear", room["disputes"][0]["review"]);
    refused(&by(&port, JON, &arbitrate).await, "senior-officer");
    by(&port, SENIOR, &arbitrate).await.good();
    case_when(&port, disputed, |case| case["may_leave"] == true).await;

    let reading = by(&port, JON, &show).await.good()["reviews"][0]["readings"][0].take();
    assert_eq!(
        [&reading["by"], &reading["remark"], &reading["marks"][0]["comment"]],
        ["person/ida", "Stirnwand", "slab<b>"]
    );
    by(&port, JON, &format!("inspection refer {loaded} --reason marked"))
        .await
        .good();
    by(
        &port,
        JON,
        &format!("inspection examine {loaded} --method full --found narcotics --goods cocaine"),
    )
    .await
    .good();
    refused(&by(&port, JON, "report analysts").await, "senior-officer");
    let report = when(&port, SENIOR, "report analysts", |report| {
        figure(report, "analyst_outcomes", "all analysts", "hits") == 2
    })
    .await;
    for (section, column, expected) in [
        ("analyst_volume", "images", [5, 5]),
        ("analyst_volume", "suspicious", [2, 1]),
        ("analyst_agreement", "agreed", [4, 4]),
        ("analyst_agreement", "overturned", [1, 0]),
    ] {
        assert_eq!(
            ["person/ida", "person/jon"].map(|name| figure(&report, section, name, column)),
            expected,
            "{column}"
        );
    }

    port.nodes[leader - 1] = port.node(leader, true);
    let listed = call(
        &port,
        AUDITOR,
        "ReadingRoomService/ListImageReviews",
        json!({ "consistency": "CONSISTENCY_QUORUM" }),
    )
    .await;
    let listed = listed["inspections"].as_array().unwrap();
    let found = listed.iter().find(|one| one["equipmentId"] == **loaded).unwrap();
    let review = &found["imageReviews"][0];
    assert_eq!(listed.len(), numbers.len());
    assert_eq!(review["readings"][0]["marks"][0]["mark"]["top"], 5500);
    assert_eq!(
        found["evidence"][review["evidence"][0].as_u64().unwrap() as usize]["modality"],
        "MODALITY_RADIOGRAPHY"
    );

    let [key, log, case] = ["key", "log-pack", "case-pack"].map(|name| port.path(name));
    fs::write(&key, by(&port, AUDITOR, "log key").await.stdout).unwrap();
    for (scope, pack) in [(String::new(), &log), (format!(" --case {loaded}"), &case)] {
        by(&port, AUDITOR, &format!("audit export{scope} --to {pack}"))
            .await
            .good();
        assert_eq!(
            run(&["audit", "verify", pack, "--key", &key]).await.good()["verified"],
            true
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: image-review"]
async fn an_analyst_sees_only_allocated_images_and_loses_them_by_timeout_or_with_the_role() {
    const CONTAINER: &str = "MSKU1234565";
    if !has("curl").await {
        return;
    }
    let port = Port::found().await;
    staff(&port).await;
    port.grant("person/ida", "image-analyst", &["--terminal", "T2"]).await;
    activate(&port, 0, 600).await;
    let (site, declaration) = (
        Site::register(&port, "north", "T1").await,
        format!("{SAMPLES}/declaration.xml"),
    );
    port.by(
        TERMINAL,
        &["announce", "--declaration", &declaration, "--terminal", "T1"],
    )
    .await
    .good();
    let scan = |name: &str| {
        fs::copy(
            format!("{SAMPLES}/{name}"),
            site.folder.join(format!("{CONTAINER}_{name}")),
        )
        .unwrap()
    };
    scan("honest.png");
    let _gateway = site.start(&port, &port.addresses);
    let case = case_when(&port, CONTAINER, |case| case["conclusion"].is_object()).await;
    let verdict = |words: &str| format!("images verdict {} {words}", case["image_reviews"][0]["id"]);
    let file = async |decode: bool| {
        let request = json!({ "inspection": case["number"], "pass": case["scans"][0]["pass"], "decode": decode });
        call(&port, IDA, "ScanService/GetScanFile", request).await
    };
    let references = async |who| {
        let request = json!({ "inspection": case["number"], "consistency": "CONSISTENCY_QUORUM" });
        call(&port, who, "ReadingRoomService/ListReferenceImages", request).await
    };

    // The image belongs to another terminal.
    assert_eq!(by(&port, IDA, "images start").await.good()["work"]["tasks"], json!([]));
    assert!(by(&port, IDA, &verdict("clear")).await.stderr.contains("another place"));
    assert_eq!(file(true).await["code"], "permission_denied");
    assert_eq!(references(IDA).await["code"], "permission_denied");
    for line in [
        &format!("inspection show {CONTAINER}"),
        "queue",
        "images stop --analyst person/jon",
    ] {
        refused(&by(&port, IDA, line).await, "none of the roles");
    }

    port.grant("person/ida", "image-analyst", &["--terminal", "T1"]).await;
    let started = when(&port, IDA, "images start", |shown| {
        shown["work"]["tasks"][0].is_object()
    })
    .await;
    let shown = &started["work"]["tasks"][0]["inspection"];
    assert!(shown["manifest"] == case["manifest"] && shown["conclusion"].is_null());
    assert!(file(true).await["strips"][0].is_object());
    assert_eq!(file(false).await["code"], "permission_denied");
    assert!(
        by(&port, IDA, &verdict("suspicious"))
            .await
            .stderr
            .contains("mark at least one place")
    );
    let looks = by(&port, AUDITOR, "access looks --name person/ida").await;
    assert!(looks.stdout.contains(CONTAINER), "{looks:?}");

    by(&port, JON, "images start").await.good();
    by(
        &port,
        AUDITOR,
        "access revoke person/ida image-analyst --terminal T1 --reason moved",
    )
    .await
    .good();
    current(&port, JON).await;
    activate(&port, 0, 1).await;
    when(&port, JON, "images next", |shown| shown["work"]["on_duty"] == false).await;
    when(&port, SENIOR, "report analysts", |report| {
        figure(report, "analyst_volume", "all analysts", "timeouts") == 1
    })
    .await;
    // The image has not been reallocated yet, so the late verdict is still accepted.
    by(&port, JON, &verdict("clear")).await.good();
    case_when(&port, CONTAINER, |case| case["may_leave"] == true).await;

    scan("hidden.png");
    case_when(&port, CONTAINER, |case| {
        case["may_leave"] == false && case["image_reviews"][1]["state"] == "waiting"
    })
    .await;
    let earlier = references(JON).await["images"][0].take();
    assert_eq!(earlier["relation"], "RELATION_SAME_CONTAINER");
    assert_eq!(earlier["inspection"]["evidence"][0]["pass"], case["scans"][0]["pass"]);

    // When a scan is reassigned to another container, its verdict and comment move with it.
    activate(&port, 0, 600).await;
    by(&port, JON, "images start").await.good();
    read(&port, JON, 1, &[&CONTAINER.to_owned()]).await;
    by(
        &port,
        SENIOR,
        &format!("scanner identify {CONTAINER} CSQU3054383 --scan 2"),
    )
    .await
    .good();
    let moved = by(&port, SENIOR, "images show CSQU3054383").await.good()["reviews"][0].take();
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
