//! Runs the manual's SQL queries on a demo's data lake export, and compares the results with the KPI report.

use std::process::Stdio;
use std::time::Duration;

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use serde_json::Value;
use tokio::process::Command;

use crate::python_client::python_with_modules;
use crate::support::{CommandOutput, Demo, announce_request, channel, eventually, portcullis, portcullis_process};

const CONTAINERS: u64 = 30;

/// Runs a command whose arguments have no spaces.
async fn run(demo: &Demo, line: &str) -> CommandOutput {
    let args = line.split(' ').chain(["--endpoint", &demo.endpoints[0], "-o", "json"]);
    portcullis(&Vec::from_iter(args), Duration::from_secs(60)).await
}

async fn run_until_ok(demo: &Demo, line: &str) -> Value {
    eventually(line, async || {
        let output = run(demo, line).await;
        (output.code == Some(0)).then(|| output.json()).ok_or(output.stderr)
    })
    .await
}

fn section_rows<'a>(report: &'a Value, id: &str) -> &'a [Value] {
    let mut sections = report["sections"].as_array().unwrap().iter();
    sections.find(|section| section["id"] == id).unwrap()["rows"]
        .as_array()
        .unwrap()
}

fn count(report: &Value, id: &str) -> u64 {
    let row = section_rows(report, "counts")
        .iter()
        .find(|row| row["id"] == id)
        .unwrap();
    row["cells"]["value"]["value"].as_f64().unwrap() as u64
}

async fn report(demo: &Demo) -> Value {
    run_until_ok(demo, "report kpi --since 2020-01-01 --until 2099-12-31").await
}

/// Adds kinds of cases that the demo does not generate, under a policy that scans nothing.
async fn add_cases(demo: &Demo) {
    eventually("the demo has scanned containers", async || {
        let report = report(demo).await;
        let (containers, scanned) = (count(&report, "containers"), count(&report, "scanned"));
        (containers == CONTAINERS && scanned > 0)
            .then_some(())
            .ok_or(format!("{scanned} of {containers}"))
    })
    .await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = demo.dir.join("no-scans.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    run_until_ok(demo, &format!("policy activate {}", file.display())).await;
    for (container, result, ruling) in [
        ("TEST0000001", "--nothing-found", "release"),
        ("TEST0000002", "--found weapons --goods Wanjiru", "seize"),
        ("TEST0000003", "--nothing-found", "release"),
    ] {
        run_until_ok(
            demo,
            &format!("announce --equipment {container} --goods Wanjiru --terminal T9"),
        )
        .await;
        for line in [
            format!("refer {container} --reason Wanjiru"),
            format!("examine {container} --method full {result}"),
            format!("adjudicate {container} {ruling} --reason Wanjiru"),
        ] {
            run_until_ok(demo, &format!("inspection {line} --principal Wanjiru")).await;
        }
    }
    for line in [
        "inspection depart TEST0000001",
        "announce --equipment TEST0000004 --goods tea --terminal T9",
        "inspection withdraw TEST0000004 --reason Wanjiru",
    ] {
        run_until_ok(demo, line).await;
    }
    let mut exercise = announce_request("exercise-1", "TEST0000005", "T9");
    exercise.announcement.as_mut().unwrap().simulated = true;
    let address = demo.endpoints[0].trim_start_matches("http://");
    let mut client = InspectionServiceClient::new(channel(address));
    eventually("the exercise is announced", async || {
        let announced = client.announce(exercise.clone()).await;
        announced.map(drop).map_err(|status| status.to_string())
    })
    .await;
}

async fn assert_sql_matches_report(engine: &str, module: &str) {
    let Some(python) = python_with_modules(module).await else {
        return;
    };
    let directory = tempfile::tempdir().unwrap();
    let options = format!("--nodes 1 --lanes 2 --sensors basic --speed 200 --scan-budget 50 --containers {CONTAINERS}");
    let demo = Demo::start(&directory.path().join("demo"), &Vec::from_iter(options.split(' '))).await;
    let lake = directory.path().join("lake");
    let export = format!("export --to {} --name north", lake.display());

    let mut continuous_export = portcullis_process();
    continuous_export
        .args(export.split(' '))
        .args(["--follow", "--every", "100ms", "--endpoint", &demo.endpoints[0]]);
    let mut continuous_export = continuous_export.stdout(Stdio::null()).spawn().unwrap();
    add_cases(&demo).await;
    eventually("the export is under way", async || {
        lake.join("outcomes").exists().then_some(()).ok_or(String::new())
    })
    .await;
    continuous_export.kill().await.unwrap();
    run(&demo, &export).await.ok_json();
    let late_correction =
        "inspection examine TEST0000001 --method full --found narcotics --goods Wanjiru --correct Wanjiru";
    run_until_ok(&demo, late_correction).await;

    // The demo is still running, so retry until the log does not grow between the export and the report.
    let report = eventually("the export and the report cover the same entries", async || {
        let exported = run(&demo, &export).await.ok_json();
        let report = report(&demo).await;
        let head = run(&demo, "log head").await.ok_json();
        match head["size"] == exported["entries"] {
            true => Ok(report),
            false => Err(format!("{exported} {head}")),
        }
    })
    .await;
    demo.interrupt().await;

    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/lake_sql.py");
    let mut command = Command::new(python);
    command
        .args([script, engine])
        .current_dir(&directory)
        .env("SPARK_LOCAL_IP", "127.0.0.1");
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let lines = String::from_utf8(output.stdout).unwrap();
    let results: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let [devices, counts, days, corrections] = &results[..] else {
        panic!("{lines}")
    };

    assert_eq!(counts[0]["name"], "north");
    for row in section_rows(&report, "counts") {
        let id = row["id"].as_str().unwrap();
        assert_eq!(counts[0][id], count(&report, id), "{id}: {counts}");
    }
    for id in [
        "withdrawn",
        "concluded",
        "found",
        "seized",
        "released",
        "held",
        "false_holds",
    ] {
        assert!(count(&report, id) > 0, "the scenario has no case of {id}: {counts}");
    }
    assert!(!days.as_array().unwrap().is_empty());
    for day in days.as_array().unwrap() {
        let row = section_rows(&report, "daily")
            .iter()
            .find(|row| row["id"] == day["utc_day"])
            .unwrap();
        for id in ["containers", "scanned", "examined", "found"] {
            assert_eq!(row["cells"][id]["value"].as_f64(), day[id].as_f64(), "{id}: {day}");
        }
    }
    assert!(devices[0]["scans"].as_u64() > Some(0), "{devices}");
    assert_eq!(corrections.as_array().unwrap().len(), 1, "{corrections}");
    assert_eq!(corrections[0]["equipment_id"], "TEST0000001");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn the_documented_sql_gives_the_counts_of_the_kpi_report_in_duckdb() {
    assert_sql_matches_report("duckdb", "duckdb").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "manual: needs Java 17, and PORTCULLIS_TEST_PYTHON set to a Python with pyspark"]
async fn the_documented_sql_gives_the_counts_of_the_kpi_report_in_spark() {
    assert_sql_matches_report("spark", "pyspark").await;
}
