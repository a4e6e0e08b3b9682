//! Black-box tests of the offline commands `portcullis policy`, `evaluate` and `risk`.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::support::portcullis;

/// Long enough for any of these commands on a busy machine.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

async fn run_json(arguments: &[&str]) -> Value {
    portcullis(arguments, COMMAND_TIMEOUT).await.ok_json()
}

async fn run_failing(arguments: &[&str]) -> String {
    let output = portcullis(arguments, COMMAND_TIMEOUT).await;
    assert_eq!((output.code, output.stdout.as_str()), (Some(1), ""), "{arguments:?}");
    output.stderr
}

fn scenario_path(name: &str) -> String {
    let worlds = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster-config/worlds");
    worlds.join(name).to_str().unwrap().to_owned()
}

fn rate_value(report: &Value, key: &str) -> f64 {
    report[key]["value"]
        .as_f64()
        .unwrap_or_else(|| panic!("{key} in {report}"))
}

#[tokio::test]
#[ignore = "slow: models"]
async fn trained_policy_meets_its_error_rates_in_its_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("calm.toml");
    let file = file.to_str().unwrap();
    let calm_scenario = scenario_path("calm.toml");
    let trained = run_json(&[
        "policy",
        "learn",
        "--world",
        &calm_scenario,
        "--containers",
        "30000",
        "--to",
        file,
    ])
    .await;
    let shown = run_json(&["policy", "show", file]).await;
    assert_eq!(shown["digest"], trained["report"]["digest"]);

    let evaluate = [
        "evaluate",
        "fusion",
        "--world",
        &calm_scenario,
        "--containers",
        "20000",
        "--policy",
        file,
    ];
    let report = run_json(&evaluate).await;
    assert_eq!(report, run_json(&evaluate).await, "the same seed gives the same report");
    let false_positive_rate = rate_value(&report, "needless_review") + rate_value(&report, "needless_exam");
    assert!(false_positive_rate < 0.135, "{false_positive_rate}");
    assert!(rate_value(&report, "missed") < 0.05, "{report}");
    assert!(report["missed"]["low"].as_f64() >= report["bayes_limit_missed"]["low"].as_f64());
    // `claimed_needless` is the false positive rate that the fusion method predicts for itself.
    let naive = &report["naive"];
    let naive_false_positive_rate = rate_value(naive, "needless_review") + rate_value(naive, "needless_exam");
    assert!(
        naive_false_positive_rate > rate_value(naive, "claimed_needless") + 0.01,
        "naive fusion should understate its false positives: {naive}"
    );

    // The same report as a table.
    let table = portcullis(&[&evaluate[..], &["-o", "table"]].concat(), COMMAND_TIMEOUT)
        .await
        .stdout;
    assert!(
        table.contains("threats released") && table.contains("PLAIN SUM"),
        "{table}"
    );

    let text = std::fs::read_to_string(file).unwrap();
    let other = folder.path().join("other.toml");
    std::fs::write(&other, text.replacen("passes_max = 8", "passes_max = 9", 1)).unwrap();
    let difference = run_json(&["policy", "diff", file, other.to_str().unwrap()]).await;
    assert_eq!(difference["changed"][0]["key"], "passes_max");
    assert_eq!(difference["changed"].as_array().unwrap().len(), 1);
}

#[tokio::test]
#[ignore = "slow: models"]
async fn errors_identify_the_invalid_input() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    let text = "name = \"x\"\n[containers]\nthreat_share = { ghosts = 0.1 }\n[[sensor]]\nmodality = \"manifest\"\n\
                d_prime = { narcotics = 1.0 }\nseconds = 0.0\n";
    std::fs::write(&file, text).unwrap();
    let file = file.to_str().unwrap();
    let missing_file_error = run_failing(&["evaluate", "fusion", "--world", "no-such-world.toml"]).await;
    assert!(
        missing_file_error.contains("no-such-world.toml"),
        "{missing_file_error}"
    );
    let unknown_threat_error = run_failing(&["policy", "learn", "--world", file]).await;
    assert!(unknown_threat_error.contains("ghosts"), "{unknown_threat_error}");
    let policy_error = run_failing(&["policy", "show", file]).await;
    assert!(
        policy_error.contains("containers") && policy_error.contains("file"),
        "{policy_error}"
    );
    let spectra_error = run_failing(&["evaluate", "radiation", "--spectra", file]).await;
    assert!(spectra_error.contains("file"), "{spectra_error}");
    let records_error = run_failing(&["risk", "train", "--train", file, "--to", "never-written.risk"]).await;
    assert!(records_error.contains("Declaration ID"), "{records_error}");
    assert!(!Path::new("never-written.risk").exists());
}

#[tokio::test]
#[ignore = "slow: models"]
async fn schedule_plays_own_lanes_and_reports_the_bound() {
    let folder = tempfile::tempdir().unwrap();
    let [arrivals, lanes] = ["day.csv", "lanes.csv"].map(|name| folder.path().join(name).to_str().unwrap().to_owned());
    // The lane opens after an hour: too late for the first deadline, and just in time for the second.
    let day = "0,,radiography,0\n".repeat(20) + "10,600,radiography,0\n20,3700,radiography,0\n";
    std::fs::write(&arrivals, format!("ready_s,due_s,needs,priority\n{day}")).unwrap();
    std::fs::write(&lanes, "sensors,cycle_s,closed_s\nradiography,60,0-3600\n").unwrap();
    let report = run_json(&[
        "evaluate",
        "schedule",
        "--arrivals",
        &arrivals,
        "--lane-file",
        &lanes,
        "--steady",
    ])
    .await;
    assert_eq!(report["late_bound"], 0.5, "{report}");
    for (index, name, late) in [
        (0, "planner", 0.5),
        (1, "first come", 1.0),
        (2, "earliest deadline", 1.0),
    ] {
        let result = &report["by_sending"][index];
        assert_eq!(
            (result["sending"].as_str(), result["late"].as_f64()),
            (Some(name), Some(late)),
            "{report}"
        );
    }
}
