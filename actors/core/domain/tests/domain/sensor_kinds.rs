//! Tests for custom sensor kinds and threat families: calibration, fusion, failing closed, drift and encoding.

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::drift::{ChartKey, Charts, DriftObservation};
use portcullis_domain::evidence::{
    CustomName, DetectionCapability, Evidence, Modality, ReadingRange, Score, Step, ThreatFamily, WEIGHT_LIMIT, Weights,
};
use portcullis_domain::explanation::{adds_up, explain_verdict};
use portcullis_domain::fusion::{FusionCase, FusionRule, Reason, Verdict};
use portcullis_domain::id::{Digest, InspectionNo, SampleNo, Timestamp};
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{
    Algorithm, Coefficient, DriftBaseline, FamilyRule, MaximumAge, Policy, Requirement, Scope, ScorePoint, SensorKind,
    Tier, WeightBaseline,
};
use portcullis_domain::reading::SCORE_INTERPRETER;
use portcullis_domain::version::Version;
use proptest::prelude::*;

const NOW: Timestamp = Timestamp(1_767_225_600_000);

fn name(text: &str) -> CustomName {
    text.parse().unwrap()
}

fn bio_sensor() -> Modality {
    Modality::Custom(name("bio"))
}

fn biological_threat() -> ThreatFamily {
    ThreatFamily::Custom(name("biological"))
}

/// Returns a policy that requires one custom sensor kind. The sensor contributes to two threat families: narcotics, and
/// a custom family that copies the prior and thresholds of narcotics.
fn policy() -> Policy {
    let mut policy = Policy::initial();
    let point = |(score, weight)| ScorePoint {
        score: Score(score),
        weight,
    };
    policy.sensor_kinds = vec![SensorKind {
        name: name("bio"),
        algorithm: None,
        families: vec![ThreatFamily::Narcotics, biological_threat()],
        calibration: [(100, -5_000), (400, 5_000), (900, 40_000)].map(point).into(),
    }];
    policy.custom_families = vec![FamilyRule {
        family: biological_threat(),
        ..policy.families[0]
    }];
    policy.coefficients.push(Coefficient {
        modality: bio_sensor(),
        permille: 900,
    });
    policy.required = vec![Requirement {
        modality: bio_sensor(),
        scope: Scope::Every,
        degraded_is_enough: false,
        otherwise: Tier::Review,
    }];
    policy.maximum_ages.push(MaximumAge {
        modality: bio_sensor(),
        seconds: 60,
    });
    policy
}

fn with_algorithm(input: Modality) -> Policy {
    let mut policy = policy();
    policy.sensor_kinds[0].algorithm = Some(Algorithm {
        model: "net".to_owned(),
        version: "2".to_owned(),
        input,
    });
    policy
}

/// Returns evidence from the custom sensor. `ability` is how well the sensor could see the load, where `Shielded` means
/// that the result is inconclusive.
fn device_evidence(score: Option<i64>, ability: DetectionCapability) -> Evidence {
    Evidence {
        modality: bio_sensor(),
        readings: Some(ReadingRange {
            device: "bio-1".parse().unwrap(),
            boot: 1,
            first: 1,
            last: 1,
        }),
        digest: Digest([1; 32]),
        interpreter: SCORE_INTERPRETER.to_owned(),
        captured_at: NOW,
        findings: Vec::new(),
        steps: vec![Step {
            sample: SampleNo(1),
            ability,
            weights: Weights::ZERO,
        }],
        score: score.map(Score),
        gases: Vec::new(),
    }
}

fn model_evidence(interpreter: &str, score: i64) -> Evidence {
    Evidence {
        interpreter: interpreter.to_owned(),
        ..device_evidence(Some(score), DetectionCapability::Clear)
    }
}

fn judge(policy: &Policy, evidence: &[&Evidence], drifting: &[ChartKey]) -> Verdict {
    let case = FusionCase {
        manifest: &Manifest::default(),
        evidence,
        passes: 1,
        now: NOW,
        adrift: drifting,
        findings: &[],
    };
    FusionRule::AllEvidence.judge(policy, &case)
}

#[test]
fn calibration_is_linear_between_its_points_and_constant_beyond_them() {
    let kind = policy().sensor_kinds.remove(0);
    let weights = [i64::MIN, 100, 101, 250, 650, 900, i64::MAX].map(|score| kind.weight(Score(score)));
    assert_eq!(weights, [-5_000, -5_000, -4_967, 0, 22_500, 40_000, 40_000]);
}

proptest! {
    #[test]
    fn a_custom_family_fuses_like_a_built_in_one_and_its_sum_adds_up(
        scores in prop::collection::vec(0_i64..1000, 1..4),
    ) {
        let policy = policy();
        let evidence: Vec<Evidence> = scores.iter().map(|value| device_evidence(Some(*value), DetectionCapability::Clear)).collect();
        let evidence: Vec<&Evidence> = evidence.iter().collect();
        let verdict = judge(&policy, &evidence, &[]);
        let score_reason = |wanted| verdict.reasons.iter().find_map(|reason| match reason {
            Reason::Score { family, score, threshold, tier } if *family == wanted => Some((score, threshold, tier)),
            _ => None,
        });
        prop_assert_eq!(score_reason(biological_threat()), score_reason(ThreatFamily::Narcotics));
        let explanation = explain_verdict(&policy, &Manifest::default(), &evidence, &verdict);
        prop_assert!(explanation.sums.iter().all(adds_up));
        let sum = explanation.sums.iter().find(|sum| sum.family == biological_threat()).unwrap();
        prop_assert_eq!(sum.score, verdict.scores.for_family(ThreatFamily::Narcotics));
        prop_assert_eq!(verdict.tier > Tier::Release, sum.score >= sum.review);
        prop_assert_eq!(from_bytes(&to_bytes(&verdict)), Ok(verdict));
    }
}

#[test]
fn only_a_fresh_clear_score_from_the_calibrated_source_releases() {
    let reasons = |policy: &Policy, evidence: &[&Evidence]| judge(policy, evidence, &[]).reasons;
    let (modality, tier) = (bio_sensor(), Tier::Review);
    let (device_policy, model_policy) = (policy(), with_algorithm(Modality::Radiography));
    let low_score = device_evidence(Some(0), DetectionCapability::Clear);
    assert_eq!(reasons(&device_policy, &[&low_score]), [Reason::NothingAgainst]);
    assert_eq!(
        reasons(&model_policy, &[&model_evidence("net/2", 0)]),
        [Reason::NothingAgainst]
    );

    let missing = [Reason::Missing { modality, tier }];
    assert_eq!(reasons(&device_policy, &[]), missing);
    assert_eq!(
        reasons(&device_policy, &[&device_evidence(None, DetectionCapability::Clear)]),
        missing
    );
    assert_eq!(
        reasons(&model_policy, &[&low_score]),
        missing,
        "a model's score is required"
    );
    assert_eq!(reasons(&model_policy, &[&model_evidence("net/1", 0)]), missing);
    for (score, ability) in [
        (Some(0), DetectionCapability::Degraded),
        (None, DetectionCapability::Shielded),
    ] {
        let expected = Reason::NotSeen {
            modality,
            ability,
            tier,
        };
        assert_eq!(reasons(&device_policy, &[&device_evidence(score, ability)]), [expected]);
    }
    let stale = Evidence {
        captured_at: Timestamp(NOW.0 - 61_000),
        ..low_score
    };
    assert!(matches!(reasons(&device_policy, &[&stale])[..], [Reason::Stale { .. }]));
}

#[test]
fn a_faulty_sensor_never_lowers_a_score_and_an_undefined_source_changes_none() {
    let narcotics_score =
        |policy: &Policy, all: &[&Evidence]| judge(policy, all, &[]).scores.for_family(ThreatFamily::Narcotics);
    assert_eq!(
        narcotics_score(&policy(), &[&device_evidence(Some(0), DetectionCapability::Shielded)]),
        -24_000
    );
    assert_eq!(
        narcotics_score(&policy(), &[&device_evidence(Some(900), DetectionCapability::Shielded)]),
        12_000
    );
    assert_eq!(
        narcotics_score(
            &Policy::initial(),
            &[&device_evidence(Some(900), DetectionCapability::Clear)]
        ),
        -24_000
    );
    let versions = [&model_evidence("net/1", 0), &model_evidence("net/2", 900)];
    assert_eq!(narcotics_score(&with_algorithm(bio_sensor()), &versions), 12_000);
}

#[test]
fn device_and_image_algorithm_have_separate_drift_charts() {
    let drift_baseline = DriftBaseline {
        shift_permille: 250,
        limit: 14_000_000,
        weights: vec![WeightBaseline {
            modality: bio_sensor(),
            low: -5_000,
            high: 3_000,
            mean: -2_000,
            deviation: 1_000,
            // The tolls are CUSUM allowances: amounts that a drift chart subtracts for each container.
            rise_toll: 31_250,
            fall_toll: 31_250,
        }],
        // No outcome rates are monitored.
        shares: Vec::new(),
        device_tier: Tier::Review,
        port_tier: Tier::Release,
    };
    for (mut policy, interpreter, chart) in [
        (policy(), SCORE_INTERPRETER, "device:bio-1"),
        (with_algorithm(Modality::Radiography), "net/2", "algorithm:bio"),
    ] {
        policy.watch = Some(drift_baseline.clone());
        policy.check().unwrap();
        let alarm_for_constant_score = |score| {
            let (mut charts, evidence) = (Charts::default(), model_evidence(interpreter, score));
            let observed = DriftObservation {
                inspection: InspectionNo(1),
                lane: None,
                at: NOW,
                evidence: &[&evidence],
                verdict: &judge(&policy, &[&evidence], &[]),
            };
            (0..200).find_map(|_| {
                charts
                    .observe_with_sensor_kinds(&drift_baseline, &policy.sensor_kinds, &observed)
                    .pop()
            })
        };
        assert_eq!(alarm_for_constant_score(190), None, "the usual score");
        let stuck_at_zero = alarm_for_constant_score(0).unwrap().chart;
        assert_eq!(chart.parse(), Ok(stuck_at_zero.clone()));
        let verdict = judge(&policy, &[&model_evidence(interpreter, 0)], &[stuck_at_zero]);
        assert_eq!(verdict.tier, Tier::Review);
    }
}

#[test]
fn algorithm_requires_its_input_sensor_on_the_lane() {
    assert_eq!(policy().sensor_for(bio_sensor()), bio_sensor());
    for input in [Modality::Radiography, bio_sensor()] {
        assert_eq!(with_algorithm(input).sensor_for(bio_sensor()), input);
    }
    assert_eq!("custom:bio".parse(), Ok(DeviceKind::Sensor(bio_sensor())));
    assert_eq!(DeviceKind::Sensor(bio_sensor()).to_string(), "custom:bio");
    for text in ["bio", "radiaton", "custom:", "custom:Bio", "manifest"] {
        assert!(text.parse::<DeviceKind>().is_err(), "{text}");
    }
}

#[test]
fn custom_kinds_can_be_stripped_and_restored_for_training() {
    let plain = policy().with_custom_settings_from(&Policy::initial());
    assert_eq!((plain.check(), plain.min_version()), (Ok(()), Version::V1));
    assert_eq!(plain.with_custom_settings_from(&policy()), policy());
}

#[test]
fn custom_policies_and_evidence_have_pinned_bytes_and_need_version_3() {
    assert_eq!(to_bytes(&bio_sensor()), b"\x64\0\0\0\x03bio");
    assert_eq!(to_bytes(&biological_threat()), b"\x64\0\0\0\x0abiological");
    let evidence = device_evidence(Some(258), DetectionCapability::Clear);
    assert!(to_bytes(&evidence).ends_with(b"\x01\0\0\0\0\0\0\x01\x02"));
    assert_eq!(from_bytes(&to_bytes(&evidence)), Ok(evidence));
    let mut policy = with_algorithm(Modality::Radiography);
    assert_eq!(policy.min_version(), Version::V3);
    assert_eq!(from_bytes(&to_bytes(&policy)), Ok(policy.clone()));
    let mut kind = policy.sensor_kinds.remove(0);
    kind.families.truncate(1);
    kind.calibration.truncate(1);
    let expected = [
        b"\0\0\0\x03bio".as_slice(),
        b"\x01\0\0\0\x03net\0\0\0\x012\x02",
        b"\0\0\0\x01\0",
        b"\0\0\0\x01\0\0\0\0\0\0\0\x64\xff\xff\xec\x78",
    ];
    assert_eq!(to_bytes(&kind), expected.concat());
}

#[test]
fn validation_error_names_the_inconsistent_field() {
    type Mutation = fn(&mut Policy);
    let cases: [(Mutation, &str); 12] = [
        (|p| p.sensor_kinds[0].name = name("nqr"), "sensor_kinds.nqr"),
        (|p| p.sensor_kinds.extend_from_within(..), "sensor_kinds.bio"),
        (|p| p.sensor_kinds[0].families.truncate(1), "families.biological"),
        (|p| p.custom_families.clear(), "sensor_kinds.bio.families"),
        (|p| p.custom_families[0].review = 6_000, "families.biological.review"),
        (|p| p.coefficients.truncate(8), "coefficients.bio"),
        (|p| p.coefficients[8].permille = 2_001, "coefficients.bio"),
        (|p| p.required[0].modality = Modality::Custom(name("other")), "required"),
        (
            |p| p.sensor_kinds[0].calibration.truncate(1),
            "sensor_kinds.bio.calibration",
        ),
        (
            |p| p.sensor_kinds[0].calibration.reverse(),
            "sensor_kinds.bio.calibration[1]",
        ),
        (
            |p| p.sensor_kinds[0].calibration[2].weight = WEIGHT_LIMIT + 1,
            "sensor_kinds.bio.calibration[2]",
        ),
        (
            |p| *p = with_algorithm(Modality::Nqr),
            "sensor_kinds.bio.algorithm.input",
        ),
    ];
    assert_eq!(policy().check(), Ok(()));
    for (mutate, field) in cases {
        let mut policy = policy();
        mutate(&mut policy);
        assert_eq!(policy.check().map_err(|invalid| invalid.field), Err(field.to_owned()));
    }
}
