//! Tests loading, validating and sampling scenarios (`World`).

use std::path::{Path, PathBuf};

use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_learning::world::{StratifiedSample, World};

fn scenario_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../cluster-config/worlds")
}

fn calm_toml() -> String {
    std::fs::read_to_string(scenario_dir().join("calm.toml")).unwrap()
}

#[test]
fn shipped_scenarios_load_and_match_their_file_names() {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(scenario_dir()).unwrap() {
        let path = entry.unwrap().path();
        let world = World::load(&path).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(path.file_stem().unwrap().to_str(), Some(world.name.as_str()));
        names.push(world.name);
    }
    names.sort();
    assert_eq!(names, ["adversary", "calm", "correlated", "drifting", "hidden", "rush"]);
}

#[test]
fn load_handles_text_encodings_and_size_limit() {
    let expected = World::parse("calm", &calm_toml()).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("calm.toml");
    let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    for bytes in [
        format!("\u{feff}{}", calm_toml()).into_bytes(),
        calm_toml().replace('\n', "\r\n").into_bytes(),
        utf16(&format!("\u{feff}{}", calm_toml().replace('\n', "\r\n"))),
    ] {
        std::fs::write(&path, bytes).unwrap();
        assert_eq!(World::load(&path).unwrap(), expected);
    }
    std::fs::write(&path, b"name = \"caf\xe9\"\n").unwrap();
    assert!(
        World::load(&path)
            .unwrap_err()
            .to_string()
            .contains("calm.toml: line 1: byte 0xe9")
    );
    std::fs::write(&path, vec![b'#'; (1 << 20) + 1]).unwrap();
    assert!(
        World::load(&path)
            .unwrap_err()
            .to_string()
            .contains("limit of 1048576 bytes")
    );
}

#[test]
fn calm_scenario_has_reference_joint_d_prime() {
    let world = World::parse("calm", &calm_toml()).unwrap();
    let sensor_d_primes: Vec<f64> = world.sensors.iter().map(|sensor| sensor.d_prime[0]).collect();
    assert_eq!(
        format!("{:.2}", world.dependence.joint_d_prime(&sensor_d_primes)),
        "3.08"
    );
}

#[test]
fn validation_error_names_invalid_key() {
    for (from, to, key) in [
        (
            "narcotics = 0.004",
            "narcotics = 1.4",
            "containers.threat_share.narcotics",
        ),
        (
            "narcotics = 0.004",
            "narcotic = 0.004",
            "containers.threat_share.narcotic",
        ),
        ("undeclared = 0.02", "undeclared = 0.6", "containers.threat_share"),
        (
            "shielded_share = 0.01",
            "shielded_share = -0.1",
            "sensor[1].shielded_share",
        ),
        ("shielded_share = 0.01", "failed_share = nan", "sensor[1].failed_share"),
        (
            "shielded_share = 0.01",
            "drift_per_hour = inf",
            "sensor[1].drift_per_hour",
        ),
        ("seconds = 25.0", "seconds = -1.0", "sensor[1].seconds"),
        ("narcotics = 2.84", "narcotics = -1.0", "sensor[1].d_prime.narcotics"),
        ("modality = \"trace\"", "modality = \"smell\"", "sensor[3].modality"),
        (
            "modality = \"trace\"",
            "modality = \"radiography\"",
            "sensor[3].modality",
        ),
        ("rho = 0.1", "rho = 1.0", "dependence[0].rho"),
        ("rho = 0.1", "rho = -0.9", "dependence.rho"),
        (
            "sensors = [\"manifest\", \"radiography\"]",
            "sensors = [\"ocr\", \"trace\"]",
            "dependence[0].sensors",
        ),
        (
            "sensors = [\"manifest\", \"radiography\"]",
            "sensors = [\"trace\"]",
            "dependence[0].sensors",
        ),
        (
            "sensors = [\"manifest\", \"radiography\"]",
            "sensors = [\"weighbridge\", \"trace\"]",
            "dependence[5].sensors",
        ),
        ("shielded_share", "shelded_share", "shelded_share"),
        ("name = \"calm\"", "name = \"\"", "name"),
        ("[containers]", "[containers]\nper_hour = 0.0", "containers.per_hour"),
    ] {
        let text = calm_toml();
        assert!(text.contains(from), "{from}");
        // Making the correlation matrix inconsistent requires changing more than one pair.
        let changed = if key == "dependence.rho" {
            text.replace(from, to)
        } else {
            text.replacen(from, to, 1)
        };
        let error = World::parse("my.toml", &changed).unwrap_err().to_string();
        assert!(error.starts_with("my.toml: ") && error.contains(key), "{key}: {error}");
    }
    let adversary = calm_toml() + "\n[adversary]\nshields = { ocr = 0.1 }\n";
    let error = World::parse("my.toml", &adversary).unwrap_err().to_string();
    assert!(error.contains("adversary.shields.ocr"), "{error}");
}

#[test]
fn stratified_sample_covers_all_families_with_correct_weights() {
    let world = World::parse("calm", &calm_toml()).unwrap();
    let sample = StratifiedSample::new(&world, 10_000, 24.0, 7);
    let total_weight: f64 = sample.iter().map(|sampled| sampled.weight).sum();
    assert!((total_weight - 10_000.0).abs() < 1e-6);
    for family in ThreatFamily::ALL {
        let has_family =
            |sampled: &portcullis_learning::world::WeightedContainer| sampled.container.content == Some(family);
        let count = sample.iter().filter(has_family).count();
        let weight: f64 = sample.iter().filter(has_family).map(|sampled| sampled.weight).sum();
        assert!(count >= 400, "{family}: {count}");
        assert!((weight / total_weight - world.threat_share[family.index()]).abs() < 1e-9);
    }
    assert_eq!(
        sample.get(4_321),
        StratifiedSample::new(&world, 10_000, 24.0, 7).get(4_321)
    );
    assert_ne!(
        sample.get(4_321),
        StratifiedSample::new(&world, 10_000, 24.0, 8).get(4_321)
    );
}

#[test]
fn simulated_evidence_passes_ledger_validation() {
    let world = World::load(&scenario_dir().join("rush.toml")).unwrap();
    let mut without_image = 0;
    for container in world.arrivals(3).take(2_000) {
        let evidence = container.evidence(&world);
        for item in &evidence {
            item.check().unwrap();
        }
        without_image += usize::from(!evidence.iter().any(|item| item.modality == Modality::Radiography));
    }
    assert!((1..40).contains(&without_image), "{without_image}");
}
