//! Tests the ways to submit a scan to the demo: its watched directory, the manual's HTTP request, and a replay on its
//! spare lane.

use portcullis_test_support::Missing;
use serde_json::Value;
use tokio::process::Command;

use crate::support::{DEADLINE, Demo, eventually, portcullis};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const CONTAINER: &str = "MSKU1234565";

async fn run(demo: &Demo, arguments: &[&str]) -> Value {
    let arguments = [arguments, &["--endpoint", &demo.endpoints[0], "-o", "json"]].concat();
    portcullis(&arguments, DEADLINE).await.ok_json()
}

async fn wait_for_stage(demo: &Demo, container: &str, stage: &str, scans: usize) {
    eventually(&format!("{container} is {stage}"), async || {
        let case = run(demo, &["inspection", "show", container]).await["inspection"].take();
        let reached = case["stage"] == stage && case["scans"].as_array().map_or(0, Vec::len) == scans;
        reached
            .then_some(())
            .ok_or_else(|| format!("{} {}", case["stage"], case["scans"]))
    })
    .await;
}

#[tokio::test]
#[ignore = "slow: scanners"]
async fn demo_screens_scans_from_http_lane_replay_and_watched_directory() {
    if Command::new("curl").arg("--version").output().await.is_err() {
        return Missing::Program("curl").skip("the manual's request needs it");
    }
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(
        dir.path(),
        &["--nodes", "1", "--lanes", "1", "--containers", "1", "--speed", "1"],
    )
    .await;
    let [declaration, hidden] = ["declaration.xml", "hidden.png"].map(|name| format!("{ROOT}/docs/samples/{name}"));
    let policy = format!("{ROOT}/cluster-config/policies/x-ray-only.toml");
    run(&demo, &["policy", "activate", &policy, "--reason", "test"]).await;
    run(&demo, &["announce", "--declaration", &declaration, "--ready", "+1d"]).await;

    let mut blocks = include_str!("../../../docs/reference/scanner-records.md").split("```");
    let request = blocks.find(|block| block.contains("curl http")).unwrap();
    let request = request.replace("http://127.0.0.1:7401", &demo.endpoints[0]);
    let response = Command::new("bash")
        .args(["-c", &request])
        .current_dir(ROOT)
        .output()
        .await
        .unwrap();
    assert!(
        String::from_utf8_lossy(&response.stdout).contains(CONTAINER),
        "{response:?}"
    );
    wait_for_stage(&demo, CONTAINER, "under_review", 1).await;
    // Use two analysts, because the policy sends some images for a second reading.
    for analyst in ["ida", "ivo"] {
        run(&demo, &["images", "start", "--principal", analyst]).await;
    }
    eventually("the analysts clear the image", async || {
        for analyst in ["ida", "ivo"] {
            let next = run(&demo, &["images", "next", "--principal", analyst]).await;
            if let Some(review) = next.pointer("/work/tasks/0/review") {
                run(
                    &demo,
                    &[
                        "images",
                        "verdict",
                        &review.to_string(),
                        "clear",
                        "--principal",
                        analyst,
                    ],
                )
                .await;
            }
        }
        let stage = run(&demo, &["show", CONTAINER]).await["inspection"]["stage"].take();
        (stage == "released").then_some(()).ok_or(stage.to_string())
    })
    .await;

    let keys = demo.dir.join("keys");
    let replay = ["lane", "replay", "--lane", "2", "--container", CONTAINER, "--fast"];
    run(
        &demo,
        &[&replay[..], &["--image", &hidden, "--key", keys.to_str().unwrap()]].concat(),
    )
    .await;
    wait_for_stage(&demo, CONTAINER, "held", 2).await;
    eventually("the search has the later scan's tier", async || {
        let found = run(&demo, &["inspection", "search", CONTAINER, "--tier", "exam"])
            .await
            .to_string();
        found.contains(r#""proposed_tier":"exam""#).then_some(()).ok_or(found)
    })
    .await;

    let line = demo.wait_for_line("scanner's record into ").await;
    let (_, folder) = line.split_once(" into ").unwrap();
    std::fs::copy(&hidden, format!("{folder}/CSQU3054383.png")).unwrap();
    demo.wait_for_line("CSQU3054383.png is CSQU3054383: http").await;
    wait_for_stage(&demo, "CSQU3054383", "held", 1).await;
    demo.interrupt().await;
}

#[tokio::test]
#[ignore = "slow: scanners"]
async fn continuous_demo_joins_files_from_three_devices_into_one_case() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--nodes", "1", "--lanes", "1"]).await;
    let line = demo.wait_for_line("that write files into ").await;
    let images = std::path::Path::new(line.split_once(" into ").unwrap().1.trim()).join("x-ray");
    let image = eventually("a truck has been scanned", async || {
        std::fs::read_dir(&images).unwrap().next().ok_or(String::new())
    });
    let name = image.await.unwrap().file_name().into_string().unwrap();
    let case = eventually("its container is decided", async || {
        let case = run(&demo, &["inspection", "show", &name[..CONTAINER.len()]]).await["inspection"].take();
        let is_decided = case["conclusion"].is_object() && case["scans"][2].is_object();
        is_decided.then(|| case.clone()).ok_or(case.to_string())
    })
    .await;
    // `joined` means that a scan had no container number, and the lane matched it to this container.
    let scans = case["scans"].as_array().unwrap().iter();
    assert_eq!(
        Vec::from_iter(scans.map(|scan| scan["joined"] == true)),
        [false, true, true]
    );
}

#[tokio::test]
#[ignore = "slow: scanners"]
async fn a_streamed_image_cannot_be_used_again_over_either_transport() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(
        dir.path(),
        &["--nodes", "1", "--lanes", "1", "--containers", "1", "--speed", "1"],
    )
    .await;
    let [declaration, image] = ["declaration.xml", "honest.png"].map(|name| format!("{ROOT}/docs/samples/{name}"));
    let keys = demo.dir.join("keys");
    let replay = async |container: &str| {
        let lane = [
            "lane",
            "replay",
            "--lane",
            "2",
            "--fast",
            "--key",
            keys.to_str().unwrap(),
        ];
        run(
            &demo,
            &[&lane[..], &["--container", container, "--image", &image]].concat(),
        )
        .await["inspection"]
            .take()
    };
    run(&demo, &["announce", "--declaration", &declaration, "--ready", "+1d"]).await;
    let original = replay(CONTAINER).await;
    assert!(original["conclusion"].is_object() && original["scans"][0].is_null());

    run(&demo, &["inspection", "refer", CONTAINER, "--scan", "--reason", "tip"]).await;
    let rescanned = replay(CONTAINER).await;
    assert_eq!(
        [&rescanned["stage"], &rescanned["scans"][0]["flaw"]],
        ["under_review", "before_referral"]
    );

    run(
        &demo,
        &[
            "announce",
            "--equipment",
            "CSQU3054383",
            "--goods",
            "tiles",
            "--ready",
            "+1d",
        ],
    )
    .await;
    let streamed = replay("CSQU3054383").await;
    assert_eq!(
        [&streamed["release_gate"][0]["kind"], &streamed["scans"][0]["flaw"]],
        ["suspicious_scan", "copy"]
    );

    let line = demo.wait_for_line("scanner's record into ").await;
    std::fs::copy(
        &image,
        format!("{}/TCLU7654320.png", line.split_once(" into ").unwrap().1),
    )
    .unwrap();
    demo.wait_for_line("TCLU7654320.png is TCLU7654320: http").await;
    wait_for_stage(&demo, "TCLU7654320", "under_review", 1).await;
    assert_eq!(
        run(&demo, &["show", "TCLU7654320"]).await["inspection"]["scans"][0]["flaw"],
        "copy"
    );
    demo.interrupt().await;
}
