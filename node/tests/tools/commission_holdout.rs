//! Trains on the real scans of one third of the shipments, and measures the hold rate on the rest. `--nocapture` prints
//! the reported and the measured rate.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::support::{portcullis, test_data};

const TIMEOUT: Duration = Duration::from_secs(1_800);
/// File names end in a counter. If two consecutive counters differ by more than this, the second starts a new shipment.
const MAX_COUNTER_GAP: u32 = 16;

/// Copies the scans of the selected shipments to `to`, and adds a shipment column to their labels.
fn copy_subset(scans: &Path, to: &Path, is_selected: impl Fn(u32) -> bool) {
    let labels = fs::read_to_string(scans.join("labels.csv")).unwrap();
    let mut rows = Vec::from_iter(labels.lines());
    let mut selected = format!("{},shipment\n", rows.remove(0));
    rows.sort_unstable();
    let (mut shipment, mut previous_counter) = (0, 0_u32);
    for row in rows {
        let (name, _) = row.split_once(".jpg").unwrap();
        let counter = u32::from_str_radix(&name[name.len() - 6..], 16).unwrap();
        shipment += u32::from(previous_counter.abs_diff(counter) > MAX_COUNTER_GAP);
        previous_counter = counter;
        if is_selected(shipment) {
            let file = format!("{name}.jpg");
            fs::create_dir_all(to.join(&file).parent().unwrap()).unwrap();
            fs::copy(scans.join(&file), to.join(&file)).unwrap();
            selected += &format!("{row},{shipment}\n");
        }
    }
    fs::write(to.join("labels.csv"), selected).unwrap();
}

#[tokio::test]
#[ignore = "manual: trains on real scans for two minutes"]
async fn unseen_shipments_are_held_no_more_often_than_the_report_allows() {
    let Some(data) = test_data("commissioning on real scans") else {
        return;
    };
    let training_fold: u32 = std::env::var("TRAINING_THIRD").map_or(0, |training_fold| training_fold.parse().unwrap());
    let folder = tempfile::tempdir().unwrap();
    let paths = ["training", "unseen", "result", "result/policy.toml"].map(|name| folder.path().join(name));
    copy_subset(&data.join("scans"), &paths[0], |shipment| shipment % 3 == training_fold);
    copy_subset(&data.join("scans"), &paths[1], |shipment| shipment % 3 != training_fold);
    let [training, unseen, result, policy] = paths.each_ref().map(|path| path.to_str().unwrap());

    let report = portcullis(&["commission", "--quick", "--from", training, "--to", result], TIMEOUT)
        .await
        .ok_json();
    let evaluation = portcullis(&["evaluate", "recorded", unseen, "--policy", policy], TIMEOUT)
        .await
        .ok_json();
    let files = evaluation["files"].as_array().unwrap();
    let held = files.iter().filter(|file| file["held"] == true).count();
    let reported_rate = &report["hold_rate"];
    println!(
        "stated: {reported_rate}\nunseen: {held} of {}\nwarnings: {:#}",
        files.len(),
        report["warnings"]
    );
    let parts = report["hold_parts"].as_array().unwrap();
    for part in parts {
        println!("{}: {} of {}", part["kind"], part["held"]["count"], part["scans"]);
    }
    assert!(held as f64 / files.len() as f64 <= reported_rate["high"].as_f64().unwrap());
    let opaque_or_cut_off = Vec::from_iter(
        parts
            .iter()
            .filter(|part| part["kind"] == "opaque" || part["kind"] == "cut-off"),
    );
    assert!(
        !opaque_or_cut_off.is_empty()
            && opaque_or_cut_off
                .iter()
                .all(|part| part["held"]["count"] == part["scans"])
    );
    let warns = report["warnings"].to_string().contains("not the requested 10 %");
    assert_eq!(warns, reported_rate["value"].as_f64().unwrap() > 0.1);
}
