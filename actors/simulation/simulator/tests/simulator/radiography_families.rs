//! Measures X-ray detection rates for people and weapons in regular simulated traffic, at a fixed false alarm rate.
//!
//! Each family's alarm threshold is set so that one in twenty compliant containers, across all kinds of goods, exceeds
//! it. The tests then count the threats above that threshold. Loads that the beam does not penetrate count as missed.

use std::sync::OnceLock;

use portcullis_detectors::radiography::RadiographyInterpreter;
use portcullis_domain::evidence::{ThreatFamily, Weights};
use portcullis_domain::id::SampleNo;
use portcullis_simulator::{CargoModel, PortOptions, PortPlan, Sensors};

/// Number of compliant containers per false alarm.
const FALSE_ALARMS_ONE_IN: usize = 20;
const COMPLIANT_CONTAINERS: u32 = 60;
const THREAT_CONTAINERS: u32 = 30;

/// Returns the X-ray weights of evidence for containers that all conceal `threat`, or for compliant containers if it is
/// `None`.
fn weights(seed: u64, containers: u32, threat: Option<ThreatFamily>) -> Vec<Weights> {
    let mut options = PortOptions::for_terminal("T1").unwrap();
    options.threat_permille = [0; 6];
    options.swapped_permille = 0;
    if let Some(family) = threat {
        options.threat_permille[family.index()] = 1_000;
    }
    let sensors = Sensors::new(seed).with_cargo(CargoModel::Blocks);
    let plan = PortPlan::new(seed, containers, options);
    let evidence_weights = |visit| {
        let mut interpreter = RadiographyInterpreter::new();
        for sample in 1..=sensors.pass_samples(visit) {
            sensors
                .radiography(visit, SampleNo(sample))
                .iter()
                .for_each(|strip| _ = interpreter.push_strip(strip));
        }
        interpreter.finish();
        interpreter.interpret(&visit.announcement.manifest).weights
    };
    plan.visits().iter().map(evidence_weights).collect()
}

fn compliant_weights() -> &'static [Weights] {
    static WEIGHTS: OnceLock<Vec<Weights>> = OnceLock::new();
    WEIGHTS.get_or_init(|| weights(5_001, COMPLIANT_CONTAINERS, None))
}

/// Returns the share of threats whose weight is both positive and above the alarm threshold.
fn detection_rate(family: ThreatFamily, seed: u64) -> f64 {
    let mut compliant: Vec<i32> = compliant_weights()
        .iter()
        .map(|weights| weights.for_family(family))
        .collect();
    compliant.sort_unstable_by(|a, b| b.cmp(a));
    let threshold = compliant[compliant.len() / FALSE_ALARMS_ONE_IN].max(0);
    let threats = weights(seed, THREAT_CONTAINERS, Some(family));
    let detected = threats
        .iter()
        .filter(|weights| weights.for_family(family) > threshold)
        .count();
    let mean_ratio = compliant
        .iter()
        .map(|weight| 10_f64.powf(f64::from(*weight) / 10_000.0))
        .sum::<f64>()
        / compliant.len() as f64;
    eprintln!(
        "{family}: {detected} of {THREAT_CONTAINERS} above {threshold}; compliant: mean ratio {mean_ratio:.2}, highest {:?}",
        &compliant[..6]
    );
    // With calibrated weights, the mean likelihood ratio of threat-free containers is 1.
    assert!(mean_ratio < 1.5, "{family}: {mean_ratio}");
    detected as f64 / f64::from(THREAT_CONTAINERS)
}

#[test]
fn people_are_found_in_free_space_and_among_goods() {
    let rate = detection_rate(ThreatFamily::People, 5_002);
    assert!(rate >= 0.7, "{rate}");
}

#[test]
fn weapons_are_found_in_goods_of_all_kinds() {
    let rate = detection_rate(ThreatFamily::Weapons, 5_003);
    assert!(rate >= 0.6, "{rate}");
}
