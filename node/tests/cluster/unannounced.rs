//! Tests a container that reaches a lane with live devices before it has been announced.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::SampleNo;
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_domain::reading::{ReadingContent, Weighing};

use crate::support::{Cluster, TestDevice, announce_request, device_spec, eventually, full_lane, sensor_spec};
use crate::tls_cluster::run;

const CONTAINER: &str = "MSKU1234565";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn unannounced_container_is_weighed_and_checked_against_its_late_manifest() {
    let lane = LaneSpec {
        devices: vec![
            device_spec("lane-1-controller", DeviceKind::Controller),
            sensor_spec(1, Modality::Weighbridge),
        ],
        scheduled: false,
        ..full_lane()
    };
    let cluster = Cluster::start(1, vec![lane]).await;
    let channel = cluster.nodes[&1].channel.clone();
    let mut scale = TestDevice::attach(&channel, 1, "lane-1-weighbridge", 5).await;
    let mut controller = TestDevice::attach(&channel, 1, "lane-1-controller", 5).await;
    let equipment = EquipmentId::new(CONTAINER).unwrap();
    controller
        .send(FromDevice::Arrived {
            equipment: equipment.clone(),
        })
        .await;
    let (inspection, pass) = scale.wait_for_pass_start().await;
    let weighing = Weighing {
        gross_mass_kg: 43_000,
        vehicle_mass_kg: Some(14_000),
        sigma_kg: None,
        speed_mm_s: 0,
        axles_kg: Vec::new(),
    };
    let reading = scale.signed_reading(
        ReadingContent::Weighing(weighing),
        Some(((inspection, pass), &equipment)),
        SampleNo(1),
    );
    scale.send(FromDevice::Reading(reading)).await;
    scale.send(FromDevice::PassEnded { inspection, pass }).await;
    let barrier_open_flag = |message| match message {
        ToDevice::Barrier { open, .. } => Some(open),
        _ => None,
    };
    assert!(!controller.expect_message("a barrier order", barrier_open_flag).await);

    assert_eq!(
        cluster
            .announce(&announce_request("late", CONTAINER, "T1"))
            .await
            .inspection,
        inspection.0
    );
    let case = eventually("the case is concluded", async || {
        let case = cluster.inspection(1, inspection.0).await.inspection.unwrap();
        if case.conclusion.is_some() {
            Ok(case)
        } else {
            Err(format!("{case:?}"))
        }
    })
    .await;
    let findings = &case.evidence.last().unwrap().findings;
    assert!(format!("{findings:?}").contains("MASS_OVER_DECLARED"), "{case:?}");

    let radiation = case.checks.iter().find(|check| check.name == "radiation").unwrap();
    assert_eq!(
        (&*radiation.state, &*radiation.reason, case.scanned_at_ms),
        ("not_made", "no_record", None)
    );
    eventually("the missing radiation is counted", async || {
        let (_, page) = crate::monitoring::http_get(&cluster.nodes[&1].address.to_string(), "/metrics").await?;
        let sample = r#"portcullis_checks_not_made_total{check="radiation",lane="",source=""} 1"#;
        page.contains(sample).then_some(()).ok_or(page)
    })
    .await;
    let report = run(&["report", "kpi", "--since", "1h", "--endpoint", &cluster.endpoint(1)])
        .await
        .ok_json();
    let mut sections = report["sections"].as_array().unwrap().iter();
    let rows = &sections.find(|section| section["id"] == "checks").unwrap()["rows"];
    assert!(
        rows.as_array().unwrap().iter().any(|row| row["id"] == "radiation//"),
        "{rows}"
    );

    let (directory, endpoint) = (tempfile::tempdir().unwrap(), cluster.endpoint(1));
    let [key, log, pack] = ["key", "log", "case"].map(|name| format!("{}/{name}", directory.path().display()));
    std::fs::write(&key, run(&["log", "key", "--endpoint", &endpoint]).await.stdout).unwrap();
    run(&["audit", "export", "--to", &log, "--endpoint", &endpoint])
        .await
        .ok_json();
    run(&[
        "audit",
        "export",
        "--case",
        CONTAINER,
        "--to",
        &pack,
        "--endpoint",
        &endpoint,
    ])
    .await
    .ok_json();
    for pack in [log, pack] {
        assert_eq!(
            run(&["audit", "verify", &pack, "--key", &key]).await.ok_json()["verified"],
            true
        );
    }
}
