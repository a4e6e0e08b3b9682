//! Adds custom detectors as described in docs/sensor-kinds.md, with only configuration and a Python driver.

use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use portcullis_proto::v1 as pb;

use crate::python_client::{Script, python_with_modules};
use crate::support::{Cluster, CommandOutput, announce_request, portcullis};

const MANUAL: &str = include_str!("../../../docs/sensor-kinds.md");

async fn run(cluster: &Cluster, line: &str, extra_args: &[&str]) -> CommandOutput {
    let endpoint = cluster.endpoint(1);
    let mut arguments = vec!["--endpoint", &endpoint, "--timeout", "30s"];
    arguments.extend(line.split(' ').chain(extra_args.iter().copied()));
    portcullis(&arguments, Duration::from_secs(60)).await
}

fn assert_documented(line: &str) -> &str {
    assert!(MANUAL.contains(&format!("portcullis {line}")), "the page lacks {line}");
    line
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn a_configured_detector_holds_a_high_score_releases_a_low_one_and_fails_closed() {
    let Some(python) = python_with_modules("grpc, grpc_reflection, grpc_status, cryptography").await else {
        return;
    };
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let dir = tempfile::tempdir().unwrap();
    let keys = ["--keys", dir.path().to_str().unwrap()];
    let add = assert_documented("lane add 20 --terminal T1 --device bio-20=custom:bio_agent --unscheduled");
    run(&cluster, add, &keys).await.ok_json();
    let add = "lane add 21 --terminal T1 --device bio-21=custom:bio_agent --device rpm-21=radiation --unscheduled";
    run(&cluster, add, &keys).await.ok_json();
    let policy = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster-config/policies/bio-agent.toml");
    assert_documented("policy activate cluster-config/policies/bio-agent.toml");
    run(&cluster, "policy activate", &[policy.to_str().unwrap()])
        .await
        .ok_json();

    let address = cluster.nodes[&1].address.to_string();
    let run_driver = async |container: &str, &(script, lane, device, lines): &(&str, u32, &str, &str)| {
        let key = dir.path().join(format!("{device}.key"));
        let line = format!("--endpoint {address} --lane {lane} --device {device} --container {container} --key");
        let arguments: Vec<&str> = line.split(' ').chain(key.to_str()).collect();
        let mut driver = Script::start(&python, script, &arguments);
        driver.write_stdin(lines).await;
        driver.finish().await.pop().unwrap()
    };
    let run_pass = async |container: &str, drivers: &[(&str, u32, &str, &str)]| {
        let number = cluster
            .announce(&announce_request(container, container, "T1"))
            .await
            .inspection;
        let barrier_orders = join_all(drivers.iter().map(|driver| run_driver(container, driver))).await;
        let case = cluster.inspection(1, number).await.inspection.unwrap();
        let conclusion = case.conclusion.as_ref().unwrap();
        assert_eq!(
            barrier_orders[0]["barrier"] == "open",
            conclusion.tier() == pb::Tier::Release
        );
        (conclusion.reasons[0].clone(), case)
    };
    let bio_driver = |lines| [("score_device.py", 20, "bio-20", lines)];

    let (reason, held) = run_pass("CSQU3054383", &bio_driver("0.2\n0.93\n0.1\n")).await;
    assert_eq!(
        (reason.tier(), reason.custom_family.as_str()),
        (pb::Tier::Exam, "biological")
    );
    let evidence = held.evidence.iter().find(|item| item.sensor_kind == "bio_agent");
    assert_eq!(evidence.unwrap().score_millionths, Some(930_000));
    let explanation = held.explanation.as_ref().unwrap();
    let top_threat_family = &explanation.families[0];
    assert_eq!(
        (
            top_threat_family.custom_family.as_str(),
            top_threat_family.score_milli_decibans
        ),
        ("biological", -5_000)
    );
    assert!(explanation.sentence.contains("biological"), "{}", explanation.sentence);

    let (reason, _) = run_pass("MSKU1234565", &bio_driver("0.02\n")).await;
    assert_eq!(reason.tier(), pb::Tier::Release);

    // A detector fault makes the required evidence inconclusive (`NotSeen`).
    let (reason, _) = run_pass("MSKU7654328", &bio_driver("fault\n")).await;
    assert!(
        matches!(reason.reason, Some(pb::reason::Reason::NotSeen(_))),
        "{reason:?}"
    );

    let radiation_counts = format!("{}\n{}", "0.5 400 1\n".repeat(20), "0.2 148 0\n0.2 152 0\n".repeat(5));
    // The bio-agent detector is attached, and ends the pass without a reading.
    let drivers = [
        ("device.py", 21, "rpm-21", radiation_counts.as_str()),
        ("score_device.py", 21, "bio-21", "\n"),
    ];
    let (reason, _) = run_pass("TEMU3412100", &drivers).await;
    assert!(
        matches!(reason.reason, Some(pb::reason::Reason::Missing(_))),
        "{reason:?}"
    );
    assert_eq!(
        (reason.tier(), reason.sensor_kind.as_str()),
        (pb::Tier::Review, "bio_agent")
    );

    let examine = "inspection examine CSQU3054383 --method sampling --found";
    let refused = run(&cluster, examine, &["custom:biologic", "--goods", "cultures"]).await;
    assert!(refused.stderr.contains("no policy defines"), "{refused:?}");
    run(&cluster, examine, &["custom:biological", "--goods", "cultures"])
        .await
        .ok_json();
    for (line, shown) in [
        (assert_documented("inspection show CSQU3054383"), "biological"),
        ("lane ls", "bio_agent"),
        ("lane show", "custom:bio_agent"),
        ("inspection examination CSQU3054383", "biological: cultures"),
    ] {
        let output = run(&cluster, line, &["-o", "table"]).await;
        assert!(output.code == Some(0) && output.stdout.contains(shown), "{output:?}");
    }

    cluster.node(1).kill().await;
    cluster.node(1).start();
    let replayed = cluster.inspection(1, held.number).await.inspection.unwrap();
    assert_eq!(
        replayed.conclusion, held.conclusion,
        "replaying the log reproduces the conclusion"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn gas_analyser_detects_people_and_hazard_persists_until_remeasured_after_venting() {
    let Some(python) = python_with_modules("grpc, grpc_reflection, grpc_status, cryptography").await else {
        return;
    };
    let cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let dir = tempfile::tempdir().unwrap();
    let add = "lane add 20 --terminal T1 --device air-20=custom:air --unscheduled --keys";
    run(&cluster, add, &[dir.path().to_str().unwrap()]).await.ok_json();
    run(
        &cluster,
        "announce --equipment CSQU3054383 --goods pumps --terminal T1",
        &[],
    )
    .await
    .ok_json();
    let (address, key) = (cluster.nodes[&1].address.to_string(), dir.path().join("air-20.key"));
    let line = format!("--endpoint {address} --lane 20 --device air-20 --container CSQU3054383 --key");
    let mut driver = Script::start(
        &python,
        "score_device.py",
        &Vec::from_iter(line.split(' ').chain(key.to_str())),
    );
    driver
        .write_stdin("PH3 400 10 ppb; CO2 0.3 0.001 %; chloropicrin nd 0.5 ppm; methyl benzoate 0.2 0.1 ppm\n")
        .await;
    driver.finish().await;

    let shown = run(&cluster, "inspection show CSQU3054383 -o table", &[]).await.stdout;
    for part in [
        "PEOPLE MAY BE INSIDE",
        "CARBON_DIOXIDE_HIGH",
        "HAZARDOUS",
        "not ruled out",
        "not measured",
        "marker of narcotics",
    ] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    for (vented, expected) in [("", "HAZARDOUS AIR"), (" --vented", "Toxic gas is not ruled out")] {
        let record = format!("inspection record-air CSQU3054383 -o table{vented} --gas");
        let output = run(&cluster, &record, &["phosphine nd 0.01 ppm"]).await;
        assert!(output.stdout.contains(expected), "{output:?}");
    }
}
