//! Tests the radiography interpreter against the ground truth of simulated block-cargo images.

use portcullis_detectors::Interpretation;
use portcullis_detectors::radiography::RadiographyInterpreter;
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::SampleNo;
use portcullis_simulator::{CargoModel, ConcealedItem, Sensors, Visit};

use crate::common::plan;

const SEED: u64 = 11;

/// Feeds a visit's image to a new interpreter, stopping after `scanned_fraction` (0 to 1) of its columns.
fn scan(seed: u64, visit: &Visit, scanned_fraction: f64) -> RadiographyInterpreter {
    let sensors = Sensors::new(seed).with_cargo(CargoModel::Blocks);
    let mut interpreter = RadiographyInterpreter::new();
    for strip in (1..=visit.pass_samples()).filter_map(|sample| sensors.radiography(visit, SampleNo(sample))) {
        if f64::from(strip.first_column) < scanned_fraction * f64::from(strip.columns_planned.unwrap()) {
            interpreter.push_strip(&strip);
        }
    }
    interpreter.finish();
    interpreter
}

fn interpret(seed: u64, visit: &Visit) -> Interpretation {
    scan(seed, visit, 1.0).interpret(&visit.announcement.manifest)
}

/// Returns a copy of `visit` with no threats and a single goods item.
fn loaded_with(visit: &Visit, code: &str, kg: u64) -> Visit {
    let mut visit = visit.clone();
    visit.truth.concealed.clear();
    visit.truth.families.clear();
    visit.truth.true_mass_g = kg * 1_000;
    let manifest = &mut visit.announcement.manifest;
    manifest.empty = false;
    manifest.goods.truncate(1);
    manifest.goods[0].commodity_code = code.into();
    manifest.goods[0].gross_mass_g = Some(kg * 1_000);
    manifest.gross_mass_g = Some(kg * 1_000);
    visit
}

fn laden_dry_visits(count: usize) -> Vec<Visit> {
    let plan = plan(SEED, 400);
    let dry = plan.visits().iter().filter(|visit| {
        let manifest = &visit.announcement.manifest;
        !manifest.goods.is_empty() && manifest.size_type.chars().nth(2) != Some('R')
    });
    dry.take(count).cloned().collect()
}

fn with_concealed(visit: &Visit, family: ThreatFamily, kg: u64) -> Visit {
    let mut visit = visit.clone();
    visit.truth.families.insert(family);
    visit.truth.concealed.push(ConcealedItem {
        family,
        mass_g: kg * 1_000,
    });
    visit.truth.true_mass_g += kg * 1_000;
    visit
}

fn declared_empty(visit: &Visit) -> Visit {
    let mut visit = loaded_with(visit, "", 0);
    let manifest = &mut visit.announcement.manifest;
    manifest.goods.clear();
    manifest.empty = true;
    manifest.gross_mass_g = Some(0);
    visit
}

fn codes(result: &Interpretation) -> Vec<FindingCode> {
    result.findings.iter().map(|finding| finding.code).collect()
}

#[test]
fn mass_of_penetrable_goods_is_estimated_within_five_percent() {
    // None of these materials is in the interpreter's tables, which cover water, carbon, aluminium and iron.
    let visits = laden_dry_visits(8);
    let goods = [
        "100630", "090111", "610910", "390120", "080390", "870899", "220421", "440711",
    ];
    let mut errors = Vec::new();
    for (visit, code) in visits.iter().zip(goods) {
        let visit = loaded_with(visit, code, 12_000);
        let interpreter = scan(SEED, &visit, 1.0);
        let (kg, sigma_kg) = interpreter.goods_kg(&visit.announcement.manifest).unwrap();
        let error = kg / 12_000.0 - 1.0;
        let result = interpreter.interpret(&visit.announcement.manifest);
        eprintln!("{code}: {:+.1} %, {:?}", error * 100.0, result.ability);
        // If the beam does not penetrate the load, the estimate is only a lower bound.
        if result.ability != DetectionCapability::Clear {
            assert!(error < 0.05, "{code}: {kg:.0} kg");
            continue;
        }
        assert!(error.abs() < 0.05, "{code}: {kg:.0} kg");
        assert!(
            (kg - 12_000.0).abs() < 3.0 * sigma_kg,
            "{code}: {kg:.0} kg, sigma {sigma_kg:.0} kg"
        );
        assert!(
            result.weights.for_family(ThreatFamily::Undeclared) < 0,
            "{code}: {result:?}"
        );
        errors.push(error);
    }
    assert!(errors.len() >= 6, "{errors:?}");
}

#[test]
fn mass_a_third_over_declared_is_evidence_of_undeclared_goods() {
    for visit in &laden_dry_visits(4) {
        let mut visit = loaded_with(visit, "610910", 9_000);
        visit.truth.true_mass_g = 12_000_000;
        let result = interpret(SEED, &visit);
        assert!(codes(&result).contains(&FindingCode::MassOverDeclared), "{result:?}");
        assert!(
            result.weights.for_family(ThreatFamily::Undeclared) > 3_000,
            "{result:?}"
        );
    }
}

/// Scans each load with and without narcotics, and counts detections and false alarms.
#[test]
fn detects_50_kg_of_powder_in_uniform_goods() {
    const LOADS: usize = 30;
    let (mut false_alarms, mut found, mut anomalies) = (0, 0, 0);
    for (number, visit) in laden_dry_visits(LOADS).iter().enumerate() {
        let seed = 1_000 + number as u64;
        let code = ["100630", "090111", "180100"][number % 3];
        let compliant = loaded_with(visit, code, 11_000 + 300 * (number as u64 % 10));
        let result = interpret(seed, &compliant);
        false_alarms += usize::from(result.weights.for_family(ThreatFamily::Narcotics) > 0);
        let result = interpret(seed, &with_concealed(&compliant, ThreatFamily::Narcotics, 50));
        found += usize::from(result.weights.for_family(ThreatFamily::Narcotics) > 3_000);
        anomalies += usize::from(codes(&result).contains(&FindingCode::DensityAnomaly));
    }
    eprintln!("of {LOADS}: {found} found, {false_alarms} false alarms");
    assert!(found * 10 >= LOADS * 7, "{found} of {LOADS} found");
    assert!(anomalies >= found);
    assert!(false_alarms * 10 <= LOADS, "{false_alarms} of {LOADS} false alarms");
}

#[test]
fn declared_mixed_load_is_not_mistaken_for_narcotics() {
    for visit in &laden_dry_visits(3) {
        let mut visit = loaded_with(visit, "870899", 9_000);
        let mut other = visit.announcement.manifest.goods[0].clone();
        other.commodity_code = "610910".into();
        visit.announcement.manifest.goods[0].gross_mass_g = Some(5_000_000);
        other.gross_mass_g = Some(4_000_000);
        visit.announcement.manifest.goods.push(other);
        let result = interpret(SEED, &visit);
        assert!(result.weights.for_family(ThreatFamily::Narcotics) < 5_000, "{result:?}");
    }
}

#[test]
fn declared_empty_container_is_verified_or_flagged_as_loaded() {
    for visit in &laden_dry_visits(4) {
        let empty = declared_empty(visit);
        let result = interpret(SEED, &empty);
        let verified = vec![FindingCode::ContainerLocated, FindingCode::EmptyVerified];
        assert_eq!(
            (result.ability, codes(&result)),
            (DetectionCapability::Clear, verified),
            "{result:?}"
        );
        assert!(result.weights.for_family(ThreatFamily::Undeclared) < 0, "{result:?}");

        let loaded = with_concealed(&empty, ThreatFamily::Undeclared, 1_500);
        let result = interpret(SEED, &loaded);
        assert!(codes(&result).contains(&FindingCode::LoadInEmpty), "{result:?}");
        assert!(
            result.weights.for_family(ThreatFamily::Undeclared) > 6_000,
            "{result:?}"
        );
    }
}

#[test]
fn bags_in_empty_container_indicate_narcotics_and_undeclared_goods() {
    for visit in &laden_dry_visits(4) {
        let result = interpret(
            SEED,
            &with_concealed(&declared_empty(visit), ThreatFamily::Narcotics, 60),
        );
        for family in [ThreatFamily::Narcotics, ThreatFamily::Undeclared] {
            assert!(result.weights.for_family(family) > 6_000, "{result:?}");
        }
    }
}

#[test]
fn compliant_containers_have_low_mean_likelihood_ratio() {
    // With calibrated weights, the mean likelihood ratio of threat-free containers is 1.
    let plan = plan(78, 60);
    let compliant: Vec<_> = plan
        .visits()
        .iter()
        .filter(|visit| visit.truth.is_compliant())
        .collect();
    let results: Vec<_> = compliant.iter().map(|visit| interpret(78, visit)).collect();
    for family in ThreatFamily::ALL {
        let ratios = results
            .iter()
            .map(|result| 10_f64.powf(f64::from(result.weights.for_family(family)) / 10_000.0));
        let mean = ratios.sum::<f64>() / results.len() as f64;
        eprintln!("{family}: {mean:.2}");
        assert!(mean < 1.5, "{family}: {mean}");
    }
}

#[test]
fn detects_person_in_empty_container() {
    for visit in &laden_dry_visits(4) {
        let result = interpret(SEED, &with_concealed(&declared_empty(visit), ThreatFamily::People, 75));
        assert!(result.weights.for_family(ThreatFamily::People) > 6_000, "{result:?}");
    }
}

#[test]
fn detects_weapons_in_light_goods() {
    for visit in &laden_dry_visits(4) {
        let visit = with_concealed(&loaded_with(visit, "950300", 5_000), ThreatFamily::Weapons, 200);
        let result = interpret(SEED, &visit);
        assert!(result.weights.for_family(ThreatFamily::Weapons) > 3_000, "{result:?}");
    }
}

#[test]
fn partial_image_yields_degraded_evidence_from_received_columns() {
    for visit in &laden_dry_visits(4) {
        // Use uniform goods, so that neither part of the image has anomalies.
        let visit = loaded_with(visit, "090111", 9_000);
        let whole = scan(SEED, &visit, 1.0).interpret(&visit.announcement.manifest);
        let part = scan(SEED, &visit, 0.6);
        let result = part.interpret(&visit.announcement.manifest);
        assert_eq!(result.ability, DetectionCapability::Degraded, "{result:?}");
        assert!(codes(&result).contains(&FindingCode::ColumnsMissing), "{result:?}");
        let weight = |result: &Interpretation| result.weights.for_family(ThreatFamily::Narcotics);
        assert!(
            weight(&whole) < weight(&result) && weight(&result) < 0,
            "{whole:?} {result:?}"
        );
        assert!(
            result.weights.for_family(ThreatFamily::Undeclared).abs() < 5_000,
            "{result:?}"
        );
        let (kg, _) = part.goods_kg(&visit.announcement.manifest).unwrap();
        assert!((2_000.0..8_500.0).contains(&kg), "{kg}");
    }
}

#[test]
fn impenetrable_load_is_shielded_and_lowers_no_risk_score() {
    for visit in &laden_dry_visits(4) {
        let impenetrable = loaded_with(visit, "260800", 120_000);
        let result = interpret(SEED, &impenetrable);
        assert_eq!(result.ability, DetectionCapability::Shielded, "{result:?}");
        assert!(codes(&result).contains(&FindingCode::NotPenetrated), "{result:?}");
        assert!(result.weights.0.iter().all(|weight| *weight >= 0), "{result:?}");
        assert!(result.weights.for_family(ThreatFamily::Undeclared) <= 0, "{result:?}");
    }
}

#[test]
fn strips_are_deterministic_contiguous_and_differ_between_containers() {
    let visits = laden_dry_visits(2);
    let sensors = Sensors::new(SEED).with_cargo(CargoModel::Blocks);
    let middle = |visit: &Visit| SampleNo(visit.pass_samples() / 2);
    let strip = |visit: &Visit| sensors.radiography(visit, middle(visit)).unwrap();
    assert_eq!(strip(&visits[0]), strip(&visits[0]));
    assert_ne!(strip(&visits[0]).energies, strip(&visits[1]).energies);
    assert_eq!(sensors.radiography(&visits[0], SampleNo(0)), None);
    assert_eq!(sensors.radiography(&visits[0], SampleNo(10_000)), None);
    let strips: Vec<_> = (1..=visits[0].pass_samples())
        .filter_map(|sample| sensors.radiography(&visits[0], SampleNo(sample)))
        .collect();
    let mut next_column = 0;
    for strip in &strips {
        assert_eq!(strip.first_column, next_column);
        next_column += strip.width;
    }
    assert_eq!(Some(next_column), strips[0].columns_planned);
}
