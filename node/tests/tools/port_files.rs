//! Black-box tests of `portcullis lane outlook FILE...`, which needs no cluster.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::support::portcullis;

/// Long enough for any of these commands on a busy machine.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);
const SMALL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../cluster-config/ports/small.toml");
const LARGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../cluster-config/ports/large.toml");
const MINUTE_MS: u64 = 60_000;

async fn results(arguments: &[&str]) -> Vec<Value> {
    let output = portcullis(&[&["lane", "outlook"], arguments].concat(), COMMAND_TIMEOUT).await;
    output.ok_json()["results"].as_array().unwrap().clone()
}

fn likely(result: &Value, figure: &str) -> u64 {
    result[figure]["likely"].as_u64().unwrap()
}

/// Writes a port at which 100 containers come in 50 minutes from 08:00, to a lane that scans 10 an hour.
fn write_overloaded_port(file: &Path) -> &str {
    let text = r#"
        terminals = [{ name = "T1", service_standard_h = 5 }]
        lanes = [{ id = 1, terminal = "T1", usual_pass_s = 360 }]
        vessels = [{ terminal = "T1", arrives = "Mo 08:00", containers = 100, per_hour = 120 }]"#;
    std::fs::write(file, text).unwrap();
    file.to_str().unwrap()
}

#[tokio::test]
async fn the_figures_of_a_simple_port_agree_with_arithmetic() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("port.toml");
    let day = results(&[write_overloaded_port(&file), "--days", "1", "--hours", "1=08:00-14:00"]).await;
    // Container `n` is ready after `n / 2` minutes, and starts after `6 n`.
    for (result, figure, expected, tolerance) in [
        (&day[0], "containers", 100, 0),
        (&day[0], "mean_wait_ms", 272 * MINUTE_MS, 15 * MINUTE_MS),
        (&day[0], "longest_wait_ms", 545 * MINUTE_MS, 30 * MINUTE_MS),
        (&day[0], "missed_deadlines", 46, 4),
        (&day[0], "longest_queue", 90, 2),
        (&day[0], "left_over", 0, 0),
        (&day[0]["lanes"][0], "use_percent", 42, 2),
        (&day[1], "left_over", 40, 4),
        (&day[1]["lanes"][0], "use_percent", 100, 1),
    ] {
        assert!(
            likely(result, figure).abs_diff(expected) <= tolerance,
            "{figure}: {}",
            result[figure]
        );
    }
    let wait = &day[0]["mean_wait_ms"];
    assert!(wait["low"].as_u64() < wait["high"].as_u64(), "{wait}");
}

#[tokio::test]
async fn each_change_moves_the_wait_the_expected_way_on_the_same_containers() {
    let unchanged = results(&[SMALL]).await.remove(0);
    for (option, value, helps) in [
        ("--add-lane", "1", true),
        ("--hours", "1=Mo-Sa 06:00-22:00", true),
        ("--open", "2", true),
        ("--open", "2=We 06:00..08:00", true),
        ("--close", "1", false),
        ("--close", "1=We 09:00..15:00", false),
        ("--scanned", "60", false),
    ] {
        let both = results(&[SMALL, option, value]).await;
        assert_eq!(both[0], unchanged);
        let waits = [&unchanged, &both[1]].map(|result| likely(result, "mean_wait_ms"));
        assert!(
            waits[0] != waits[1] && (waits[1] < waits[0]) == helps,
            "{option} {value}: {waits:?}"
        );
        assert_eq!(both[1]["containers"] == unchanged["containers"], option != "--scanned");
    }
}

#[tokio::test]
async fn files_are_compared_in_a_table_and_on_a_page() {
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("wednesday.html");
    let options = [
        "--first-day",
        "We",
        "--days",
        "1",
        "--to",
        page.to_str().unwrap(),
        "-o",
        "table",
    ];
    let output = portcullis(
        &[&["lane", "outlook", SMALL, LARGE], &options[..]].concat(),
        COMMAND_TIMEOUT,
    )
    .await;
    assert_eq!(output.code, Some(0), "{output:?}");
    assert_eq!(
        Vec::from_iter(output.stdout.split_whitespace().take(3)),
        ["T1", "small", "large"]
    );
    let page = std::fs::read_to_string(page).unwrap();
    for text in [
        "Missed deadlines",
        "Use of lane-7",
        "large, T2: Wed 2027-01-06 00:00 CET",
        "starts empty",
    ] {
        assert!(
            output.stdout.contains(text) && page.contains(text),
            "{text}: {}",
            output.stdout
        );
    }
    assert_eq!(page.matches("<figure").count(), 2);
}

#[tokio::test]
async fn a_mistake_names_its_option_or_line() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("port.toml");
    std::fs::write(&file, "[[terminals]]\nname = \"T1\"\nscanned = 30\n").unwrap();
    for (arguments, expected) in [
        (&[file.to_str().unwrap()][..], "port.toml:3:1"),
        (&[SMALL, "--close", "9"], "its lanes are 1, 2"),
        (&[SMALL, "--close", "1=We 09:00"], "expected two times"),
        (&[SMALL, "--scanned", "0"], "above 0"),
        (&[SMALL, "--terminal", "T9"], "no file has a terminal"),
        (&[SMALL, "--to", "week.pdf"], "does not end in .html"),
        (&[SMALL, SMALL, SMALL, "--add-lane", "1"], "too many files"),
        (&[SMALL, "--open", "1=soon..late"], "expected a local time"),
        (&["--days", "1"], "<FILE>"),
    ] {
        let output = portcullis(&[&["lane", "outlook"], arguments].concat(), COMMAND_TIMEOUT).await;
        let is_refused = output.code != Some(0) && output.stdout.is_empty();
        assert!(
            is_refused && output.stderr.contains(expected),
            "{arguments:?}: {output:?}"
        );
    }
}
