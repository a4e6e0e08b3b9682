//! Tests the interactive demo's content: generated history, practice images, scans that await review, and screening a
//! user's own scan.

use std::collections::BTreeSet;

use portcullis_client::call;
use portcullis_client::channel::endpoint;
use portcullis_client::identity::{Credentials, connect_as};
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::judge_practice_response::Outcome;
use portcullis_proto::v1::practice_service_client::PracticeServiceClient;
use portcullis_wire::practice::encode_exercise_id;
use serde_json::Value;
use tonic::Code;
use tonic::transport::Channel;

use crate::support::{CommandOutput, DEADLINE, Demo, eventually, portcullis};

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/samples");

/// Runs a command with the certificate of `user`, or without a certificate if `user` is empty.
async fn run(demo: &Demo, user: &str, line: &str) -> CommandOutput {
    let identity = format!("{}/certificates/person-{user}.pem", demo.dir.display());
    let line = line.split(' ').map(|word| {
        word.replace("SAMPLES", SAMPLES)
            .replace("DEMO", demo.dir.to_str().unwrap())
    });
    let line = Vec::from_iter(line);
    let mut args = Vec::from_iter(
        line.iter()
            .map(String::as_str)
            .chain(["--endpoint", &demo.endpoints[0]]),
    );
    if !user.is_empty() {
        args.extend(["--identity", &identity]);
    }
    portcullis(&args, 3 * DEADLINE).await
}

/// Retries a command until its JSON output has a value at `pointer`, and returns that value.
async fn wait_for_value(demo: &Demo, user: &str, line: &str, pointer: &str) -> Value {
    eventually(line, async || {
        let output = run(demo, user, line).await;
        let json: Value = serde_json::from_str(&output.stdout).unwrap_or_default();
        json.pointer(pointer).cloned().ok_or(format!("{output:?}"))
    })
    .await
}

/// Waits until `search` finds a case, and returns its number. The demo announces its containers concurrently, so the
/// case may be anywhere in the queue. The deadline therefore restarts whenever another container is decided.
async fn wait_for_case(demo: &Demo, search: &str) -> Value {
    let is_decided = |case: &&Value| matches!(case["stage"].as_str(), Some("released" | "under_review" | "held"));
    let mut decided_before = 0;
    loop {
        let (number, decided) = eventually(search, async || {
            let found: Value = serde_json::from_str(&run(demo, "", search).await.stdout).unwrap_or_default();
            let number = found.pointer("/results/0/inspection/number").cloned();
            let listing = run(demo, "", "inspection ls").await.ok_json();
            let decided = listing["inspections"]
                .as_array()
                .unwrap()
                .iter()
                .filter(is_decided)
                .count();
            match number.is_some() || decided > decided_before {
                true => Ok((number, decided)),
                false => Err(format!("no further container was decided: {listing}")),
            }
        })
        .await;
        match number {
            Some(number) => return number,
            None => decided_before = decided,
        }
    }
}

async fn connect(demo: &Demo, user: &str) -> Channel {
    let file = demo.dir.join(format!("certificates/person-{user}.pem"));
    let Credentials::Certificate(identity) = Credentials::read(&file).unwrap() else {
        panic!("expected a certificate")
    };
    connect_as(&endpoint(&demo.endpoints[0]).unwrap(), identity)
        .await
        .unwrap()
}

async fn practice_image(channel: &Channel, exercise: &str, original: bool) -> Result<Vec<pb::ImageStrip>, Code> {
    let request = pb::GetPracticeImageRequest {
        exercise: exercise.to_owned(),
        original,
    };
    let opened = PracticeServiceClient::new(channel.clone())
        .get_practice_image(request)
        .await;
    let (mut parts, mut strips) = (opened.map_err(|status| status.code())?.into_inner(), Vec::new());
    while let Some(part) = parts.message().await.unwrap() {
        strips.extend(part.strip);
    }
    Ok(strips)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: demo"]
async fn history_is_populated_and_practice_uses_only_cleared_scans() {
    let dir = tempfile::tempdir().unwrap();
    let options = "--nodes 1 --lanes 1 --containers 1 --history 12 --tls";
    let demo = Demo::start(dir.path(), &Vec::from_iter(options.split(' '))).await;
    demo.wait_for_line("starting   simulating 12 days").await;
    let bananas = wait_for_value(&demo, "officer-2", "search bananas", "/results/0").await;
    assert!(bananas["hs_code"].as_str().unwrap().starts_with("0803"), "{bananas}");
    let finds = wait_for_value(&demo, "officer-2", "search --found", "/results").await;
    let finds = Vec::from_iter(
        finds
            .as_array()
            .unwrap()
            .iter()
            .map(|result| result["inspection"]["number"].as_u64().unwrap()),
    );
    for find in &finds {
        let saved = run(
            &demo,
            "officer-2",
            &format!("inspection readings {find} --to DEMO/{find}"),
        )
        .await
        .ok_json();
        assert_eq!(saved["saved"].as_array().unwrap().len(), 1, "{saved}");
    }
    let report = run(&demo, "officer-2", "report analysts -o csv").await;
    assert!(report.stdout.contains("analyst_volume,image-analyst-3"), "{report:?}");
    run(&demo, "operator", "cluster wait --timeout 60s").await.ok_json();
    let whoami = run(&demo, "image-analyst-1", "whoami -o table").await.stdout;
    assert!(
        whoami.contains("person/image-analyst-1\nroles  image-analyst"),
        "{whoami}"
    );

    let (analyst, mut seen, mut exercise) = (connect(&demo, "image-analyst-1").await, BTreeSet::new(), String::new());
    while seen.len() < 2 {
        exercise = call(&analyst, &pb::DrawPracticeRequest {}, DEADLINE)
            .await
            .unwrap()
            .exercise;
        let judge = async |marks| {
            let request = pb::JudgePracticeRequest {
                exercise: exercise.clone(),
                marks,
            };
            call(&analyst, &request, DEADLINE).await.unwrap()
        };
        let cleared = judge(Vec::new()).await;
        let has_object = practice_image(&analyst, &exercise, false).await.unwrap()
            != practice_image(&analyst, &exercise, true).await.unwrap();
        let corner = pb::ImageMark {
            view: pb::Modality::Radiography.into(),
            left: 0,
            top: 0,
            right: 9,
            bottom: 9,
        };
        let marked = judge(vec![corner, cleared.object.unwrap_or(corner)]).await;
        let expected = match has_object {
            true => [Outcome::Miss, Outcome::Hit],
            false => [Outcome::CorrectRejection, Outcome::FalseAlarm],
        };
        assert_eq!([cleared.outcome(), marked.outcome()], expected);
        assert_eq!(marked.on_object, [false, has_object]);
        seen.insert(has_object);
    }

    let seized = encode_exercise_id(InspectionNo(finds[0]), 1);
    assert_eq!(
        practice_image(&analyst, &seized, true).await.err(),
        Some(Code::NotFound)
    );
    assert_eq!(
        practice_image(&analyst, "7", true).await.err(),
        Some(Code::InvalidArgument)
    );
    let other = connect(&demo, "operator").await;
    assert_eq!(
        practice_image(&other, &exercise, true).await.err(),
        Some(Code::PermissionDenied)
    );
    run(
        &demo,
        "administrator-1",
        "access grant person/operator image-analyst --terminal T2 --reason test",
    )
    .await
    .ok_json();
    assert_eq!(
        practice_image(&other, &exercise, true).await.err(),
        Some(Code::NotFound)
    );
    let drawn = call(&other, &pb::DrawPracticeRequest {}, DEADLINE).await;
    assert_eq!(drawn.unwrap_err().code(), Code::NotFound);
    demo.interrupt().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: demo"]
async fn demo_supports_user_scans_image_review_and_a_detector_drill() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--lanes", "3", "--containers", "20"]).await;
    run(&demo, "", "announce --declaration SAMPLES/declaration.xml --ready +1d")
        .await
        .ok_json();
    let replay = "lane replay --lane 4 --container MSKU1234565 --image SAMPLES/honest.png --fast --key DEMO/keys";
    let replayed = run(&demo, "", replay).await.ok_json()["inspection"].take();
    assert_eq!(replayed["stage"], "released", "{}", replayed["headline"]);

    let hit = wait_for_value(&demo, "", "watchlist hits", "/inspections/0/hits/0").await;
    assert_eq!(hit["declared_address"], "Alkenkade 48, Rotterdam");
    assert_eq!(hit["declared_identifiers"][0], "NL900482716");
    assert!(
        ["Tern Quay", "HE90417733"]
            .iter()
            .all(|part| hit["listed"].to_string().contains(part)),
        "{hit}"
    );

    let radioactive = wait_for_case(&demo, "search Co-60 --outcome held").await;
    let shown = run(&demo, "", &format!("show {radioactive} -o table")).await.stdout;
    assert!(
        shown.contains("To be resolved by: two officers") && shown.lines().count() < 45,
        "{shown}"
    );

    run(&demo, "", &format!("inspection reserve {radioactive}"))
        .await
        .ok_json();
    let mine = run(&demo, "", "queue --mine").await.ok_json()["cases"].take();
    assert!(
        mine[0]["inspection"]["number"] == radioactive && mine[1].is_null(),
        "{mine}"
    );
    let late = run(&demo, "", "queue --overdue").await.ok_json();
    assert_eq!(late["late"], late["cases"].as_array().unwrap().len());

    run(&demo, "", "images start").await.ok_json();
    let review = wait_for_value(&demo, "", "images next", "/work/tasks/0/review").await;
    run(&demo, "", &format!("images verdict {review} clear"))
        .await
        .ok_json();

    run(&demo, "", "drill run detector-silent").await.ok_json();
    demo.wait_for_line("all their sensors are required").await;
    demo.interrupt().await;
}
