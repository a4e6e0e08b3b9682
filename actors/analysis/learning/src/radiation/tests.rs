//! Tests the radiation evaluation on a small synthetic table and on the public data set.

use super::*;

/// Builds a table of two 1,800 s spectra: an exponential background, and the same background with a caesium peak.
fn table() -> String {
    let header: Vec<String> = (0..1_024).map(|channel| format!("c{channel}")).collect();
    let background = |channel: i32| (1_800.0 * 30.0 * (-f64::from(channel) / 95.0).exp()).round();
    let peak = |channel: i32| (1_800.0 * 40.0 * (-0.5 * (f64::from(channel - 220) / 6.6).powi(2)).exp()).round();
    let row = |name: &str, counts: &dyn Fn(i32) -> f64| {
        let counts: Vec<String> = (0..1_024).map(|channel| counts(channel).to_string()).collect();
        format!("{name},1800,{}", counts.join(","))
    };
    [
        format!("name,live_time_s,{}", header.join(",")),
        row("background", &background),
        row("Cs137_Unshielded", &|channel| background(channel) + peak(channel)),
    ]
    .join("\n")
}

fn settings() -> Settings {
    Settings {
        seconds: 2.0,
        trials: 20,
        false_alarm_rate: 0.05,
        ..Settings::default()
    }
}

#[test]
#[ignore = "slow: statistics"]
fn report_is_determined_by_seed() {
    let table = table();
    let run = |seed| evaluate(&table, &Settings { seed, ..settings() }, &|_, _| {}).unwrap();
    assert_eq!(run(1), run(1));
    assert_ne!(run(1).threshold, run(2).threshold);
}

#[test]
fn strong_source_is_detected_identified_and_classified() {
    let report = evaluate(&table(), &settings(), &|_, _| {}).unwrap();
    assert_eq!(report.detection.value, 1.0);
    let predicted_classes = &report.confusion["industrial"].called;
    assert_eq!(predicted_classes["industrial"].value, 1.0);
    let nuclide_identification_rate = report.spectra[1].named.unwrap();
    assert!(nuclide_identification_rate.value > 0.9);
    assert!(
        report.false_alarms.low <= 0.05 && report.false_alarms.high >= 0.02,
        "{report:?}"
    );
    let json = serde_json::to_value(&report).unwrap();
    assert!(
        json["confusion"]["industrial"]["called"]["industrial"]["low"]
            .as_f64()
            .unwrap()
            > 0.8
    );
}

#[test]
fn progress_increases_to_total() {
    let last = std::cell::Cell::new((0, 0));
    evaluate(&table(), &settings(), &|done, total| {
        assert!(done > last.get().0);
        last.set((done, total));
    })
    .unwrap();
    assert_eq!(last.get(), (3, 3));
}

#[test]
fn error_names_out_of_range_setting() {
    let table = table();
    let error_for = |settings: Settings| evaluate(&table, &settings, &|_, _| {}).unwrap_err().to_string();
    let error_with = |change: &dyn Fn(&mut Settings)| {
        let mut settings = settings();
        change(&mut settings);
        error_for(settings)
    };
    assert!(error_with(&|settings| settings.seconds = f64::NAN).contains("seconds"));
    assert!(error_with(&|settings| settings.trials = 0).contains("trials"));
    assert!(error_with(&|settings| settings.false_alarm_rate = 1.0).contains("false_alarm_rate"));
    assert!(error_with(&|settings| settings.background_seconds = 0.0).contains("background_seconds"));
    assert!(error_with(&|settings| settings.kev_per_channel = -3.0).contains("kev_per_channel"));
}

#[test]
fn wilson_interval_matches_published_values() {
    let rate = Estimate::from_counts(10, 100);
    assert!(
        (rate.low - 0.0552).abs() < 2e-4 && (rate.high - 0.1744).abs() < 2e-4,
        "{rate:?}"
    );
    assert_eq!(
        (Estimate::from_counts(0, 0).low, Estimate::from_counts(0, 0).high),
        (0.0, 1.0)
    );
    assert_eq!(
        (Estimate::from_counts(0, 10).low, Estimate::from_counts(10, 10).high),
        (0.0, 1.0)
    );
}

#[test]
fn classifies_public_spectra_better_than_chance() {
    let path = std::env::var_os("PORTCULLIS_TEST_DATA")
        .map(|root| std::path::PathBuf::from(root).join("spectra/spectra_2x4x16_nai.csv"));
    let Some(text) = path.and_then(|path| std::fs::read_to_string(path).ok()) else {
        portcullis_test_support::Missing::OutsideData.skip("spectra/spectra_2x4x16_nai.csv");
        return;
    };
    // A handful of rows is enough here. Use a release build to evaluate the whole table.
    let wanted = [
        "name",
        "background",
        "Cs137_Shielded",
        "K40_Unshielded",
        "Tc99m_Phantom",
        "U235_Unshielded",
    ];
    let rows: Vec<&str> = text
        .lines()
        .filter(|line| wanted.contains(&line.split(',').next().unwrap_or_default()))
        .collect();
    let report = evaluate(&rows.join("\n"), &settings(), &|_, _| {}).unwrap();
    for class in ["industrial", "norm", "medical", "special_nuclear"] {
        let accuracy = report.confusion[class].called.get(class).map_or(0.0, |rate| rate.value);
        assert!(accuracy > 0.8, "{class}: {:?}", report.confusion[class]);
    }
}
