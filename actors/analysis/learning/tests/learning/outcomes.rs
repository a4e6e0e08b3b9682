//! Tests training policies on files of examination outcomes: the policies must be accurate, and unsuitable files must
//! be rejected.

use std::fmt::Write as _;
use std::path::Path;

use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::policy::Policy;
use portcullis_learning::evaluate::{FusionInput, FusionReport, fusion};
use portcullis_learning::policy::outcomes::{LearnedFromOutcomes, Outcomes, OutcomesError};
use portcullis_learning::policy::{LearnOptions, Learned, learn_from_scenario};
use portcullis_learning::world::{StratifiedSample, WeightedContainer, World};
use serde_json::{Value, json};

const CONTAINERS: u64 = 45_000;

/// Loads the reference scenario.
fn calm_scenario() -> World {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../cluster-config/worlds/calm.toml");
    World::load(&path).unwrap()
}

fn no_progress(_: u64, _: u64) {}

/// Builds the JSON outcome record of a sampled container.
fn outcome_record(world: &World, index: u64, sampled: &WeightedContainer, selection: &str, probability: f64) -> Value {
    let evidence: Vec<Value> = sampled
        .container
        .evidence(world)
        .iter()
        .map(|source| {
            let step = source.final_step().unwrap();
            let weights: Value = ThreatFamily::ALL
                .into_iter()
                .map(|family| (family.as_str().to_owned(), json!(step.weights.for_family(family))))
                .collect::<serde_json::Map<_, _>>()
                .into();
            json!({
                "modality": source.modality.as_str(), "ability": step.ability.as_str(), "sample": step.sample.0,
                "weights": weights,
            })
        })
        .collect();
    let content: Vec<&str> = sampled.container.content.iter().map(|family| family.as_str()).collect();
    json!({
        "container": format!("QPTU{index:07}"), "selection": selection, "sampling_probability": probability,
        "content": content, "evidence": evidence,
    })
}

/// Generates a JSON Lines outcome file from a scenario. `select` returns each container's selection method (random or
/// targeted) and the probability of including it.
fn outcome_file(world: &World, seed: u64, select: impl Fn(&WeightedContainer) -> (&'static str, f64)) -> String {
    let sample = StratifiedSample::new(world, CONTAINERS, 24.0, seed);
    // The stratified sample oversamples threats. Model that as a higher examination probability.
    let min_weight = sample
        .iter()
        .map(|sampled| sampled.weight)
        .fold(f64::INFINITY, f64::min);
    let mut text = String::new();
    for (index, sampled) in (0..).zip(sample.iter()) {
        let (selection, inclusion_probability) = select(&sampled);
        // A deterministic substitute for a random draw: multiples of the golden ratio fill the unit interval evenly.
        let draw = (index as f64 * 0.618_033_988_749_894_9).fract();
        if draw < inclusion_probability {
            let probability = inclusion_probability * min_weight / sampled.weight;
            writeln!(
                text,
                "{}",
                outcome_record(world, index, &sampled, selection, probability)
            )
            .unwrap();
        }
    }
    text
}

fn parse_outcomes(text: &str) -> Result<Outcomes, OutcomesError> {
    Outcomes::read(text.as_bytes(), "outcomes.jsonl")
}

fn train_policy(text: &str) -> LearnedFromOutcomes {
    parse_outcomes(text)
        .unwrap()
        .learn(None, &LearnOptions::default(), &no_progress)
        .unwrap()
}

fn evaluate_policy(world: &World, learned: &Learned) -> FusionReport {
    let input = FusionInput {
        claims: Some(&learned.claims),
        ..FusionInput::new(world, &learned.policy, 60_000, 9)
    };
    fusion(&input, &no_progress)
}

/// Returns the X-ray evidence weight for undeclared goods, which these tests use to target examinations.
fn targeting_score(world: &World, sampled: &WeightedContainer) -> i32 {
    sampled
        .container
        .evidence(world)
        .iter()
        .filter(|evidence| evidence.modality == Modality::Radiography)
        .map(|evidence| {
            evidence
                .final_step()
                .unwrap()
                .weights
                .for_family(ThreatFamily::Undeclared)
        })
        .sum()
}

#[test]
#[ignore = "slow: statistics"]
fn training_on_sampled_file_matches_training_on_scenario() {
    let world = calm_scenario();
    let from_file = train_policy(&outcome_file(&world, 21, |_| ("random", 1.0)));
    let from_world = learn_from_scenario(&world, CONTAINERS, &LearnOptions::default(), &no_progress).unwrap();
    let families_with_base_rules = &from_file.kept;
    assert!(families_with_base_rules.is_empty());
    let (file_rates, world_rates) = (from_file.learned.claims, from_world.claims);
    for (a, b) in [
        (file_rates.missed, world_rates.missed),
        (file_rates.needless_review, world_rates.needless_review),
        (file_rates.needless_exam, world_rates.needless_exam),
    ] {
        assert!(a.agrees_with(&b), "{a:?} {b:?}");
    }
    let (file_metrics, world_metrics) = (
        evaluate_policy(&world, &from_file.learned).measure,
        evaluate_policy(&world, &from_world).measure,
    );
    assert!(
        file_metrics.missed.agrees_with(&world_metrics.missed),
        "{:?} {:?}",
        file_metrics.missed,
        world_metrics.missed
    );
    assert!((file_metrics.needless_review.value - world_metrics.needless_review.value).abs() < 0.01);
}

#[test]
#[ignore = "slow: statistics"]
fn selection_probabilities_correct_targeting_bias() {
    let world = calm_scenario();
    // Examine every suspicious container and a random 25 % of the rest.
    let text = outcome_file(&world, 22, |sampled| {
        if targeting_score(&world, sampled) > 0 {
            ("targeted", 1.0)
        } else {
            ("random", 0.25)
        }
    });
    let weighted = train_policy(&text);
    let report = evaluate_policy(&world, &weighted.learned);
    let claims = weighted.learned.claims;
    assert!(
        report.measure.missed.agrees_with(&claims.missed),
        "{:?} {claims:?}",
        report.measure.missed
    );
    let false_positives = report.measure.needless_review;
    assert!(
        (false_positives.value - claims.needless_review.value).abs() < 0.015,
        "{false_positives:?} {claims:?}"
    );
    // Undeclared goods are in 2 % of the containers: odds of -16.9 decibans.
    let prior = |learned: &LearnedFromOutcomes| {
        let rules = &learned.learned.policy.families;
        rules
            .iter()
            .find(|rule| rule.family == ThreatFamily::Undeclared)
            .unwrap()
            .prior
    };
    assert!((prior(&weighted) + 16_900).abs() < 600, "{}", prior(&weighted));
    // The same file with every sampling probability set to 1.
    let unweighted: String = text
        .lines()
        .map(|line| {
            let mut line: Value = serde_json::from_str(line).unwrap();
            line["sampling_probability"] = json!(1.0);
            format!("{line}\n")
        })
        .collect();
    assert!(prior(&train_policy(&unweighted)) > -10_000);
}

#[test]
fn rejects_outcomes_without_random_sample() {
    let world = calm_scenario();
    let text = outcome_file(&world, 23, |sampled| {
        let suspect = targeting_score(&world, sampled) > 0;
        ("targeted", if suspect { 1.0 } else { 0.0 })
    });
    let error = parse_outcomes(&text).unwrap_err().to_string();
    assert!(
        error.contains("random sample") && error.contains("at least 300"),
        "{error}"
    );
}

#[test]
#[ignore = "slow: statistics"]
fn families_without_examples_inherit_base_policy_rules() {
    let world = calm_scenario();
    let text: String = outcome_file(&world, 24, |_| ("random", 1.0))
        .lines()
        .filter(|line| !line.contains("\"people\"]") && !line.contains("\"nuclear\"]"))
        .map(|line| format!("{line}\n"))
        .collect();
    let outcomes = parse_outcomes(&text).unwrap();
    let error = outcomes
        .learn(None, &LearnOptions::default(), &no_progress)
        .unwrap_err()
        .to_string();
    for word in ["nuclear (0)", "people (0)", "needs 30", "a guarantee 57", "--base"] {
        assert!(error.contains(word), "{error}");
    }
    let mut base = Policy::initial();
    base.name = "base".to_owned();
    let learned = outcomes
        .learn(Some(base.clone()), &LearnOptions::default(), &no_progress)
        .unwrap();
    assert_eq!(learned.kept, ["nuclear", "people"]);
    for rule in &learned.learned.policy.families {
        let before = base
            .families
            .iter()
            .find(|base_rule| base_rule.family == rule.family)
            .unwrap();
        let is_inherited = learned.kept.contains(&rule.family.as_str());
        assert_eq!(rule == before, is_inherited, "{rule:?}");
    }
    let claims = learned.learned.claims;
    assert!(
        claims.needless_review.value + claims.needless_exam.value < 0.14,
        "{claims:?}"
    );
}

#[test]
fn malformed_file_error_reports_line_and_field() {
    let valid_line = r#"{"container":"A1","selection":"random","sampling_probability":1,"content":[],"evidence":[]}"#;
    for (text, line, field) in [
        (format!("{valid_line}\n{{\"container\":3}}"), 2, ""),
        (format!("\n{valid_line}\n\n{valid_line}"), 4, "container"),
        (valid_line.replace(":1,", ":1e-9,"), 1, "sampling_probability"),
        (format!("{}{valid_line}", "[".repeat(100_000)), 1, ""),
        (format!("{{\"container\":\"{}", "A".repeat(2 << 20)), 1, ""),
        ("\u{0}\u{1}".to_owned(), 1, ""),
    ] {
        match parse_outcomes(&text).unwrap_err() {
            OutcomesError::Line {
                line: actual_line,
                field: actual_field,
                why,
                ..
            } => {
                assert_eq!((actual_line, actual_field.as_str()), (line, field), "{why}");
            }
            other => panic!("{other}"),
        }
    }
    assert!(matches!(
        parse_outcomes("").unwrap_err(),
        OutcomesError::NotRandom { found: 0, .. }
    ));
}

#[test]
fn rejects_small_effective_sample_size() {
    let mut text = String::new();
    for index in 0..1_000 {
        let probability = if index < 5 { 1e-4 } else { 1.0 };
        writeln!(
            text,
            r#"{{"container":"A{index}","selection":"random","sampling_probability":{probability},"content":[],"evidence":[]}}"#
        )
        .unwrap();
    }
    assert!(matches!(
        parse_outcomes(&text).unwrap_err(),
        OutcomesError::Uneven { effective: 5, .. }
    ));
}
