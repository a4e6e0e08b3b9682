//! Tests the nuclear quadrupole resonance (NQR) and magnetometer interpreters against the simulator's independent
//! sensor models.

use portcullis_detectors::{Interpretation, magnetometer, nqr::NqrInterpreter};
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily, Weights};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::SampleNo;
use portcullis_simulator::sensors::{CARRIER_COUNT, CoilAccess};
use portcullis_simulator::{PortOptions, PortPlan, Sensors, Visit};

const SEED: u64 = 11;

/// Creates a plan whose only threat is `family`, at a rate of `permille` per thousand containers.
fn plan(family: ThreatFamily, permille: u32, containers: u32) -> PortPlan {
    let mut options = PortOptions::for_terminal("T1").unwrap();
    options.threat_permille = [0; 6];
    options.threat_permille[family.index()] = permille;
    options.swapped_permille = 0;
    PortPlan::new(SEED, containers, options)
}

fn interpret_nqr(visit: &Visit, access: CoilAccess) -> Interpretation {
    let mut interpreter = NqrInterpreter::new();
    let manifest = &visit.announcement.manifest;
    let mut findings = Vec::new();
    let mut last = None;
    for carrier in 1..=CARRIER_COUNT {
        let reading = Sensors::new(SEED).nqr(visit, access, SampleNo(carrier)).unwrap();
        let result = interpreter.push(&reading, manifest);
        findings.extend(result.findings.clone());
        last = Some(result);
    }
    let last = last.unwrap();
    Interpretation { findings, ..last }
}

fn has_finding(result: &Interpretation, code: FindingCode) -> bool {
    result.findings.iter().any(|finding| finding.code == code)
}

#[test]
fn readings_depend_on_seed_container_and_sample_alone() {
    let plan = plan(ThreatFamily::Explosives, 1_000, 3);
    let (sensors, visit) = (Sensors::new(SEED), &plan.visits()[1]);
    let first = sensors.nqr(visit, CoilAccess::TakenOut, SampleNo(1));
    assert!(first.is_some());
    assert_eq!(first, sensors.nqr(visit, CoilAccess::TakenOut, SampleNo(1)));
    assert_ne!(
        first,
        Sensors::new(SEED + 1).nqr(visit, CoilAccess::TakenOut, SampleNo(1))
    );
    assert_ne!(first, sensors.nqr(&plan.visits()[2], CoilAccess::TakenOut, SampleNo(1)));
    assert_eq!(sensors.nqr(visit, CoilAccess::TakenOut, SampleNo(0)), None);
    assert_eq!(
        sensors.nqr(visit, CoilAccess::TakenOut, SampleNo(CARRIER_COUNT + 1)),
        None
    );
    assert_eq!(sensors.magnetic_profile(visit), sensors.magnetic_profile(visit));
    assert_ne!(
        sensors.magnetic_profile(visit),
        Sensors::new(SEED + 1).magnetic_profile(visit)
    );
}

#[test]
fn closed_container_always_shields_nqr() {
    for visit in plan(ThreatFamily::Explosives, 1_000, 20).visits() {
        let result = interpret_nqr(visit, CoilAccess::Shut);
        assert_eq!(
            (result.ability, result.weights),
            (DetectionCapability::Shielded, Weights::ZERO),
            "{}",
            visit.equipment
        );
    }
}

#[test]
fn nqr_detects_explosives_in_unloaded_packages_with_few_false_alarms() {
    let check_unloaded = |permille: u32, containers: u32| {
        let plan = plan(ThreatFamily::Explosives, permille, containers);
        let visits = plan.visits().iter();
        let results: Vec<_> = visits.map(|visit| interpret_nqr(visit, CoilAccess::TakenOut)).collect();
        let has_line = |result: &&Interpretation| has_finding(result, FindingCode::NqrLineFound);
        let found = results.iter().filter(has_line).count();
        (results, found)
    };
    let (_, found) = check_unloaded(1_000, 40);
    // One load in five is shielded by a tin, and some quantities are too small to detect.
    assert!((24..=36).contains(&found), "{found} of 40");
    // The claimed rate is at most one false line per thousand readings; this run has 300 readings.
    let (results, found) = check_unloaded(0, 100);
    assert!(found <= 2, "{found} of 100");
    let cleared = results
        .iter()
        .filter(|result| result.weights.for_family(ThreatFamily::Explosives) < 0)
        .count();
    assert!(cleared >= 70, "{cleared} of 100");
}

fn has_iron_free_goods(visit: &&Visit) -> bool {
    let goods = &visit.announcement.manifest.goods;
    // The tariff chapters for food, wood, paper and clothing.
    let chapter = |code: &str| {
        code.get(..2)
            .and_then(|digits| digits.parse::<u32>().ok())
            .unwrap_or(99)
    };
    !goods.is_empty()
        && goods
            .iter()
            .all(|item| matches!(chapter(&item.commodity_code), 1..=24 | 44..=63))
}

#[test]
fn magnetometer_detects_weapons_in_iron_free_goods_with_few_false_alarms() {
    let interpret = |visit: &Visit| {
        let profile = Sensors::new(SEED).magnetic_profile(visit);
        magnetometer::interpret(&profile, &visit.announcement.manifest)
    };
    let weight = |result: &Interpretation| result.weights.for_family(ThreatFamily::Weapons);
    // A few containers are too short for the interpreter to tell their middle from their ends. It reports them as
    // `Shielded`, meaning inconclusive.
    let is_conclusive = |result: &Interpretation| result.ability != DetectionCapability::Shielded;
    let weapons_plan = plan(ThreatFamily::Weapons, 1_000, 120);
    let large_weapon_loads = weapons_plan
        .visits()
        .iter()
        .filter(has_iron_free_goods)
        .filter(|visit| visit.truth.concealed[0].mass_g >= 200_000);
    let results: Vec<_> = large_weapon_loads.map(interpret).filter(is_conclusive).collect();
    let detected = results.iter().filter(|result| weight(result) > 1_000).count();
    assert!(
        results.len() >= 12 && detected * 10 >= results.len() * 9,
        "{detected} of {}",
        results.len()
    );
    let compliant_plan = plan(ThreatFamily::Weapons, 0, 120);
    let results: Vec<_> = compliant_plan
        .visits()
        .iter()
        .filter(has_iron_free_goods)
        .map(interpret)
        .filter(is_conclusive)
        .collect();
    let false_alarms = results.iter().filter(|result| weight(result) > 1_000).count();
    let cleared = results.iter().filter(|result| weight(result) < -2_000).count();
    assert!(
        results.len() >= 20 && false_alarms * 10 <= results.len(),
        "{false_alarms} of {}",
        results.len()
    );
    assert!(cleared * 10 >= results.len() * 8, "{cleared} of {}", results.len());
}

#[test]
fn declared_iron_goods_yield_no_magnetic_evidence() {
    let port = plan(ThreatFamily::Weapons, 500, 60);
    let visits_with_iron = port.visits().iter().filter(|visit| {
        let goods = &visit.announcement.manifest.goods;
        goods
            .iter()
            .any(|item| matches!(item.commodity_code.get(..2), Some("72" | "73" | "84" | "85" | "87")))
    });
    let mut checked = 0;
    for visit in visits_with_iron {
        let profile = Sensors::new(SEED).magnetic_profile(visit);
        let result = magnetometer::interpret(&profile, &visit.announcement.manifest);
        assert_eq!(result.weights, Weights::ZERO, "{}", visit.equipment);
        assert!(!has_finding(&result, FindingCode::MagneticDipole));
        checked += 1;
    }
    assert!(checked >= 5, "{checked}");
}
