//! Tests the trace interpreter's detection and false alarm rates on simulated swabs.

use portcullis_detectors::Interpretation;
use portcullis_detectors::trace::TraceInterpreter;
use portcullis_domain::evidence::{DetectionCapability, Modality, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::SampleNo;
use portcullis_simulator::{ReadingSource, SensorSet, Sensors, Visit};

use crate::common::plan;

const SEED: u64 = 23;
const SAMPLES: [SampleNo; 2] = [SampleNo(1), SampleNo(2)];

fn interpret(visit: &Visit) -> Interpretation {
    let sensors = Sensors::new(SEED);
    let mut interpreter = TraceInterpreter::new();
    for sample in SAMPLES {
        interpreter.push(&sensors.trace_blank(visit, sample).unwrap());
    }
    for sample in SAMPLES {
        interpreter.push(&sensors.trace(visit, sample).unwrap());
    }
    interpreter.interpret()
}

/// Returns a copy of `visit` with exactly these threats.
fn with_threats(visit: &Visit, families: &[ThreatFamily]) -> Visit {
    let mut visit = visit.clone();
    visit.truth.families = families.iter().copied().collect();
    visit
}

#[test]
fn calibration_succeeds_across_temperature_and_pressure() {
    for visit in plan(SEED, 300).visits() {
        let result = interpret(&with_threats(visit, &[]));
        let failure = result
            .findings
            .iter()
            .find(|finding| matches!(finding.code, FindingCode::CalibrantMissing | FindingCode::TraceUnusable));
        assert_eq!(failure, None);
        assert_ne!(result.ability, DetectionCapability::Shielded);
    }
}

#[test]
fn detects_at_least_half_of_threats_with_few_false_alarms() {
    const FAMILIES: [ThreatFamily; 2] = [ThreatFamily::Narcotics, ThreatFamily::Explosives];
    let (mut found, mut false_alarms, mut visits) = ([0; 2], [0; 2], 0);
    for visit in plan(SEED, 400).visits() {
        let compliant = interpret(&with_threats(visit, &[]));
        let threat = interpret(&with_threats(visit, &FAMILIES));
        visits += 1;
        for (index, family) in FAMILIES.into_iter().enumerate() {
            found[index] += usize::from(threat.weights.for_family(family) > 8_000);
            false_alarms[index] += usize::from(compliant.weights.for_family(family) > 8_000);
        }
    }
    eprintln!("of {visits}: {found:?} found, {false_alarms:?} false alarms");
    for index in 0..2 {
        // Only 60 % of threats leave a trace.
        assert!(
            (0.5..0.7).contains(&(f64::from(found[index] as u32) / f64::from(visits))),
            "{found:?}"
        );
        assert!(false_alarms[index] * 100 <= 3 * visits as usize, "{false_alarms:?}");
    }
}

#[test]
fn blank_reveals_contaminated_instrument() {
    let mut contaminated_blanks = 0;
    for visit in plan(SEED, 400).visits() {
        let visit = with_threats(visit, &[]);
        let result = interpret(&visit);
        if result
            .findings
            .iter()
            .any(|finding| finding.code == FindingCode::BlankContaminated)
        {
            contaminated_blanks += 1;
            assert_eq!(result.ability, DetectionCapability::Degraded);
        }
    }
    assert!((4..25).contains(&contaminated_blanks), "{contaminated_blanks} of 400");
}

#[test]
fn swab_analysis_is_deterministic() {
    let plan = plan(SEED, 2);
    let sensors = Sensors::new(SEED);
    let [a, b] = plan.visits() else { panic!("two visits") };
    assert_eq!(sensors.trace(a, SampleNo(1)), sensors.trace(a, SampleNo(1)));
    assert_ne!(sensors.trace(a, SampleNo(1)), sensors.trace(b, SampleNo(1)));
    assert_ne!(sensors.trace(a, SampleNo(1)), sensors.trace_blank(a, SampleNo(1)));
    assert_eq!(sensors.trace(a, SampleNo(0)), None);
    assert_eq!(sensors.trace(a, SampleNo(3)), None);
}

#[test]
fn blanks_are_sent_before_the_pass_and_swabs_during_it() {
    let plan = plan(SEED, 1);
    let visit = &plan.visits()[0];
    let samples: Vec<_> = ReadingSource::new(SEED, SensorSet::Full)
        .readings(Modality::Trace, visit)
        .map(|(sample, content)| (sample.0, content.precedes_pass()))
        .collect();
    assert_eq!(samples, [(0, true), (0, true), (1, false), (2, false)]);
    let strips = ReadingSource::new(SEED, SensorSet::Full).readings(Modality::Radiography, visit);
    let samples: Vec<_> = strips.map(|(sample, _)| sample).collect();
    assert!(samples.len() > 3 && samples.is_sorted_by(|a, b| a < b), "{samples:?}");
    assert!(!SensorSet::Basic.modalities().contains(&Modality::Radiography));
}
