//! Tests `portcullis screen`, `evaluate recorded` and `lane replay` on the shipped samples and on external test data.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};

use crate::support::{CommandOutput, Demo, portcullis, test_data};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

fn path_string(path: PathBuf) -> String {
    path.into_os_string().into_string().unwrap()
}

fn sample(name: &str) -> String {
    path_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/samples").join(name))
}

async fn run(arguments: &[&str]) -> CommandOutput {
    portcullis(arguments, COMMAND_TIMEOUT).await
}

async fn screen(arguments: &[&str]) -> Value {
    run(&[&["screen"], arguments].concat()).await.ok_json()
}

fn evidence<'a>(case: &'a Value, modality: &str) -> &'a Value {
    let all = case["evidence"].as_array().unwrap();
    all.iter()
        .find(|item| item["modality"] == modality)
        .unwrap_or_else(|| panic!("no {modality} in {case}"))
}

fn explanation_sentence(case: &Value) -> &str {
    case["explanation"]["sentence"].as_str().unwrap()
}

#[tokio::test]
async fn table_output_fits_one_screen_and_omits_zero_contributions() {
    let (declaration, n42_file) = (sample("declaration.xml"), sample("caesium.n42"));
    let line = [
        "screen",
        "--declaration",
        &declaration,
        "--n42",
        &n42_file,
        "-o",
        "table",
    ];
    let short = run(&line).await.stdout;
    assert!(short.lines().count() <= 24 && short.contains("Cs-137"), "{short}");
    assert!(
        short.contains("; radiation +") && !short.contains("simulated risk"),
        "{short}"
    );
    let full = run(&[&line[..], &["--full"]].concat()).await.stdout;
    assert!(
        full.contains("simulated risk") && !full.contains("past finds"),
        "{full}"
    );
    assert!(short.contains("trained on simulated trade"), "{short}");
}

#[tokio::test]
async fn output_discloses_that_the_image_model_was_trained_on_simulated_scans() {
    let shown = run(&["screen", "--image", &sample("honest.png"), "-o", "table"])
        .await
        .stdout;
    assert!(shown.contains("image model was trained on simulated scans"), "{shown}");
}

#[tokio::test]
async fn compliant_samples_are_released_and_missing_sensors_are_listed() {
    let (declaration, image, n42_file) = (sample("declaration.xml"), sample("honest.png"), sample("quiet.n42"));
    let screened = screen(&["--declaration", &declaration, "--image", &image, "--n42", &n42_file]).await;
    assert_eq!(screened["tier"], "release", "{screened}");
    assert_eq!(
        screened["not_checked"],
        json!(["magnetometer", "nqr", "trace", "weighbridge", "ocr"])
    );
    assert_eq!(screened["size_type_assumed"], Value::Null, "the size type is declared");

    let image_only = screen(&["--declaration", &declaration, "--image", &image]).await;
    for (result, name, state) in [
        (&screened, "image", "passed"),
        (&screened, "radiation", "passed"),
        (&screened, "goods", "passed"),
        (&image_only, "radiation", "not_made"),
    ] {
        let checks = result["inspection"]["checks"].as_array().unwrap();
        assert!(
            checks
                .iter()
                .any(|check| check["name"] == name && check["state"] == state),
            "{name}: {checks:?}"
        );
    }
    let sentence = image_only["sentence"].as_str().unwrap();
    assert!(
        sentence.starts_with("Released. Not checked: ") && sentence.contains("radiation"),
        "{sentence}"
    );
}

#[tokio::test]
async fn a_portals_own_alarm_or_fault_prevents_a_release() {
    let folder = tempfile::tempdir().unwrap();
    let file = path_string(folder.path().join("pass.n42"));
    let quiet = std::fs::read_to_string(sample("quiet.n42")).unwrap();
    let alarm = |kind: &str| format!("<RadAlarm><RadAlarmCategoryCode>{kind}</RadAlarmCategoryCode></RadAlarm>");
    let fault = |kind: &str| format!("<Fault><FaultSeverityCode>{kind}</FaultSeverityCode></Fault>");
    for (xml, tier, state) in [
        (alarm("Gamma"), "review", "failed"),
        (alarm("Neutron"), "review", "failed"),
        (fault("Error"), "review", "not_made"),
        (fault("Warning"), "release", "passed"),
    ] {
        let end = "</RadInstrumentData>";
        std::fs::write(&file, quiet.replace(end, &format!("{xml}{end}"))).unwrap();
        let screened = screen(&["--n42", &file]).await;
        let checks = screened["inspection"]["checks"].as_array().unwrap();
        let check = checks.iter().find(|check| check["name"] == "radiation").unwrap();
        assert_eq!([&screened["tier"], &check["state"]], [tier, state], "{xml}");
    }
}

#[tokio::test]
async fn html_report_shows_image_and_spectrum_and_escapes_declared_text() {
    let folder = tempfile::tempdir().unwrap();
    let [declaration, report] = ["declaration.xml", "case.html"].map(|name| path_string(folder.path().join(name)));
    let declared = std::fs::read_to_string(sample("declaration.xml")).unwrap();
    std::fs::write(&declaration, declared.replace("Green coffee", "&lt;script&gt;")).unwrap();
    let (image, n42_file) = (sample("hidden.png"), sample("caesium.n42"));
    let screened = screen(&[
        "--declaration",
        &declaration,
        "--image",
        &image,
        "--n42",
        &n42_file,
        "--report",
        &report,
    ])
    .await;
    assert_ne!(screened["tier"], "release");
    assert!(
        explanation_sentence(&screened["inspection"]).contains("Cs-137"),
        "{screened}"
    );
    let page = std::fs::read_to_string(&report).unwrap();
    for part in [
        "data:image/png;base64,",
        r#"<g id="m1""#,
        "Gamma spectrum",
        "Cs137",
        "&lt;script&gt;",
        "Not checked",
    ] {
        assert!(page.contains(part), "the page lacks {part}");
    }
    assert!(!page.contains("<script"));
}

#[tokio::test]
async fn a_file_of_the_wrong_type_is_named_and_no_report_is_written() {
    let folder = tempfile::tempdir().unwrap();
    let report = folder.path().join("case.html");
    for (option, file, detected_type) in [
        ("--n42", "honest.png", "PNG"),
        ("--declaration", "honest.png", "PNG"),
        ("--image", "quiet.n42", "N42"),
    ] {
        let refused = run(&["screen", option, &sample(file), "--report", report.to_str().unwrap()]).await;
        assert_eq!(refused.code, Some(1), "{refused:?}");
        assert!(
            refused.stderr.contains(file) && refused.stderr.contains(detected_type),
            "{refused:?}"
        );
    }
    assert!(!report.exists());
    for unusable in [
        &["screen"][..],
        &["screen", "--image", "a.png", "--background", "b.n42"],
        &["screen", "--image", "a.png", "--size-type", "40ft HC"],
    ] {
        assert_eq!(run(unusable).await.code, Some(2), "{unusable:?}");
    }
}

#[tokio::test]
async fn a_labelled_folder_is_scored_by_detector_and_an_unreadable_file_fails_the_run() {
    let report = run(&["evaluate", "recorded", &sample("")]).await.ok_json();
    let [spectra, images] = report["by_detector"].as_array().unwrap().as_slice() else {
        panic!("{report}")
    };
    // `held` has the hold rate for each labelled class. The class `none` contains the files without a threat.
    let counts = |rate: &Value| (rate["count"].as_u64().unwrap(), rate["of"].as_u64().unwrap());
    assert_eq!(
        [
            &spectra["held"]["none"],
            &spectra["held"]["industrial"],
            &spectra["identified"]
        ]
        .map(counts),
        [(0, 1), (1, 1), (1, 1)]
    );
    assert_eq!(
        [&images["held"]["none"], &images["held"]["contraband"]].map(counts),
        [(0, 1), (1, 1)]
    );
    assert!(
        images["held"]["none"]["high"].as_f64().unwrap() > 0.7,
        "one file gives a wide confidence interval"
    );

    let folder = tempfile::tempdir().unwrap();
    std::fs::copy(sample("quiet.n42"), folder.path().join("quiet.n42")).unwrap();
    std::fs::write(
        folder.path().join("labels.csv"),
        "file,kind,class\nquiet.n42,spectrum,none\ngone.png,image,none\n",
    )
    .unwrap();
    let partial = run(&["evaluate", "recorded", folder.path().to_str().unwrap()]).await;
    assert_eq!(partial.code, Some(1), "{partial:?}");
    let report = partial.json();
    assert_eq!(
        (&report["files"][0]["tier"], &report["unreadable"][0]["file"]),
        (&json!("release"), &json!("gone.png"))
    );
}

#[tokio::test]
async fn three_of_four_real_scans_are_released_cropped_or_not() {
    let Some(data) = test_data("screening real scans") else {
        return;
    };
    let recorded = data.join("recorded");
    let cropped = run(&[
        "evaluate",
        "recorded",
        recorded.to_str().unwrap(),
        "--set",
        "xray_laden",
    ])
    .await
    .ok_json();
    let held = &cropped["totals"][0]["held"]["none"];
    assert!(held["of"] == 4 && held["count"].as_u64().unwrap() <= 1, "{cropped}");
    let mut held = Vec::new();
    for (name, size_type) in [("00", "22G1"), ("01", "22G1"), ("02", "45G1"), ("03", "22G1")] {
        let image = path_string(recorded.join(format!("xray-original/{name}.jpg")));
        let screened = screen(&["--image", &image, "--size-type", size_type]).await;
        held.extend((screened["tier"] != "release").then(|| screened["sentence"].clone()));
    }
    assert!(held.len() <= 1, "{held:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn live_and_offline_screening_identify_cobalt_with_or_without_a_declared_price() {
    let Some(data) = test_data("the main job on real input") else {
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    // Run in real time. A faster clock shortens the pass timeout, which these large files could exceed on a busy
    // machine.
    let arguments = ["--nodes", "1", "--lanes", "1", "--containers", "1", "--speed", "1"];
    let demo = Demo::start(folder.path(), &arguments).await;
    let run_on_demo = async |arguments: &[&str]| {
        run(&[arguments, &["--endpoint", &demo.endpoints[0]]].concat())
            .await
            .ok_json()
    };
    let n42_file = path_string(data.join("n42/passthrough.n42"));
    let key = path_string(demo.dir.join("keys/lane-2-radiation.key"));
    for (declaration, container, image) in [
        ("wco-dm/declarations/TT_IM004a.xml", "TSTU2000013", "02.jpg"),
        ("faults-0.2/17-no-invoice-line.xml", "TSTU2000179", "01.jpg"),
    ] {
        let image = path_string(data.join("recorded/xray-original").join(image));
        let files = ["--n42", &n42_file, "--image", &image, "--size-type", "45G1"];
        let declaration = path_string(data.join(declaration));
        let declaration_args = ["--declaration", &declaration, "--equipment", container];
        // The demo's trucks leave a container alone until it is ready.
        run_on_demo(&[&["announce", "--ready", "+1d"], &declaration_args[..]].concat()).await;
        let replay = [
            "lane",
            "replay",
            "--lane",
            "2",
            "--container",
            container,
            "--fast",
            "--key",
            &key,
        ];
        let replayed = run_on_demo(&[&replay[..], &files].concat()).await;
        for device in replayed["devices"].as_array().unwrap() {
            assert_eq!(
                (&device["samples_sent"], &device["refused"]),
                (&device["samples_recorded"], &json!([]))
            );
        }
        let screened = screen(&[&declaration_args[..], &files].concat()).await;
        let (on_lane, offline) = (&replayed["inspection"], &screened["inspection"]);
        for case in [on_lane, offline] {
            assert_ne!(case["conclusion"]["tier"], "release");
            assert!(
                explanation_sentence(case).contains("Co-60"),
                "{}",
                explanation_sentence(case)
            );
            // The image must be usable: an `ability` of `shielded` means that the scan was inconclusive.
            assert_ne!(evidence(case, "radiography")["total"]["ability"], "shielded", "{case}");
        }
        let weights = |case| evidence(case, "radiation")["total"]["weights"].clone();
        assert_eq!(weights(on_lane), weights(offline));
    }
    demo.interrupt().await;
}
