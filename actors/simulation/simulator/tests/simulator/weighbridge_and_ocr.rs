//! Tests the weighbridge and OCR interpreters against the simulator's independent models of chassis, loads, misreadings
//! and seals.

use portcullis_detectors::{ocr, weighbridge};
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::TerminalId;
use portcullis_simulator::{PortOptions, PortPlan, Sensors, Visit};

const SEED: u64 = 11;

fn plan_with_rates(swapped_permille: u32, threat_permille: [u32; 6]) -> PortPlan {
    let mut options = PortOptions::new(TerminalId::new("T").unwrap());
    options.swapped_permille = swapped_permille;
    options.threat_permille = threat_permille;
    PortPlan::new(SEED, 4_000, options)
}

fn has_finding(findings: &[portcullis_domain::finding::Finding], code: FindingCode) -> bool {
    findings.iter().any(|finding| finding.code == code)
}

fn is_swapped(visit: &Visit) -> bool {
    visit.truth.painted != visit.equipment
}

#[test]
fn ocr_detects_swapped_containers_with_few_false_alarms() {
    let plan = plan_with_rates(50, [0; 6]);
    let sensors = Sensors::new(SEED);
    let (mut swaps, mut found, mut compliant, mut flagged, mut degraded) = (0, 0, 0, 0, 0);
    for visit in plan.visits() {
        let mut recognition = sensors.recognition(visit);
        // Seals are tested separately.
        recognition.seal = None;
        let result = ocr::interpret(&[recognition], &visit.equipment, &visit.announcement.manifest);
        let weight = result.weights.for_family(ThreatFamily::Undeclared);
        let mismatch = has_finding(&result.findings, FindingCode::OcrMismatch);
        if is_swapped(visit) {
            swaps += 1;
            found += u32::from(mismatch);
        } else {
            compliant += 1;
            flagged += u32::from(mismatch || weight > 1_000);
            degraded += u32::from(result.ability != DetectionCapability::Clear);
        }
    }
    eprintln!("swapped: {found} of {swaps} found; compliant: {flagged} of {compliant} flagged, {degraded} degraded");
    assert!(
        swaps > 150 && f64::from(found) > 0.95 * f64::from(swaps),
        "{found} of {swaps}"
    );
    // The camera misreads 2 % of numbers and cannot read 1 %.
    assert!(flagged <= compliant / 500, "{flagged} of {compliant}");
    assert!(
        (compliant / 100..compliant / 20).contains(&degraded),
        "{degraded} of {compliant}"
    );
}

#[test]
fn seal_mismatches_are_evidence_of_narcotics() {
    let plan = plan_with_rates(0, [200, 0, 0, 0, 0, 0]);
    let sensors = Sensors::new(SEED);
    let mean_narcotics_weight = |drugs: bool| {
        let weights: Vec<f64> = plan
            .visits()
            .iter()
            .filter(|visit| visit.truth.is_compliant() != drugs)
            .map(|visit| {
                let result = ocr::interpret(
                    &[sensors.recognition(visit)],
                    &visit.equipment,
                    &visit.announcement.manifest,
                );
                f64::from(result.weights.for_family(ThreatFamily::Narcotics))
            })
            .collect();
        weights.iter().sum::<f64>() / weights.len() as f64
    };
    let (drugs, compliant) = (mean_narcotics_weight(true), mean_narcotics_weight(false));
    eprintln!("mean weight of seals for narcotics: {drugs:.0} with drugs, {compliant:.0} without");
    assert!(drugs > compliant + 1_000.0 && compliant < 0.0, "{drugs} {compliant}");
}

#[test]
fn compliant_loads_rarely_raise_axle_findings() {
    let plan = plan_with_rates(0, [0; 6]);
    let sensors = Sensors::new(SEED);
    let (mut n, mut axle_mismatches, mut dead_axles, mut uneven, mut over_rating) = (0, 0, 0, 0, 0);
    for visit in plan.visits() {
        let result = weighbridge::interpret(&sensors.weighing(visit), &visit.announcement.manifest);
        n += 1;
        axle_mismatches += u32::from(has_finding(&result.findings, FindingCode::AxlesDiffer));
        dead_axles += u32::from(has_finding(&result.findings, FindingCode::AxleSilent));
        uneven += u32::from(has_finding(&result.findings, FindingCode::LoadUneven));
        over_rating += u32::from(has_finding(&result.findings, FindingCode::MassOverRating));
    }
    eprintln!(
        "of {n} compliant: {axle_mismatches} axles differ, {dead_axles} silent, {uneven} uneven, {over_rating} over rating"
    );
    assert!(axle_mismatches <= n / 500, "{axle_mismatches}");
    assert!((1..n / 200).contains(&dead_axles), "{dead_axles}");
    assert!(uneven < n / 25, "{uneven}");
    assert!(over_rating < n / 100, "{over_rating}");
}

#[test]
fn heavy_goods_hidden_behind_the_doors_move_the_centre_of_mass() {
    let mut plan = plan_with_rates(0, [0, 0, 0, 0, 0, 500]);
    let sensors = Sensors::new(SEED);
    // Mean evidence that axle loads contribute: the difference between interpreting a weighing with and without them.
    let axle_evidence = |plan: &PortPlan, compliant: bool| {
        let axle_evidence: Vec<f64> = plan
            .visits()
            .iter()
            .filter(|visit| visit.truth.is_compliant() == compliant && !visit.announcement.manifest.empty)
            .map(|visit| {
                let mut weighing = sensors.weighing(visit);
                weighing.vehicle_mass_kg.get_or_insert(14_500);
                let weight = |weighing: &_| {
                    let result = weighbridge::interpret(weighing, &visit.announcement.manifest);
                    f64::from(result.weights.for_family(ThreatFamily::Undeclared))
                };
                let with_axles = weight(&weighing);
                weighing.axles_kg.clear();
                with_axles - weight(&weighing)
            })
            .collect();
        axle_evidence.iter().sum::<f64>() / axle_evidence.len() as f64
    };
    let (hidden, compliant) = (axle_evidence(&plan, false), axle_evidence(&plan, true));
    eprintln!("axles add {hidden:.0} with hidden goods, {compliant:.0} without");
    assert!(hidden > compliant + 200.0, "{hidden} {compliant}");
    plan = plan_with_rates(0, [0; 6]);
    // Expect a bias of about 0.1 deciban, because the simulated chassis differ from the interpreter's model.
    assert!(axle_evidence(&plan, true).abs() < 300.0);
}
