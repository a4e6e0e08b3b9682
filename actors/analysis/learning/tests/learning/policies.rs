//! Trains policies on the shipped scenarios and checks their error rates and drift detection.

use std::path::Path;
use std::sync::OnceLock;

use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::policy::{Policy, Share, Tier};
use portcullis_learning::evaluate::{FusionInput, FusionReport, fusion};
use portcullis_learning::policy::{LabelledSample, LearnError, LearnOptions, Learned, learn, learn_from_scenario};
use portcullis_learning::world::{StratifiedSample, World};

fn load_scenario(name: &str) -> World {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../cluster-config/worlds");
    World::load(&folder.join(format!("{name}.toml"))).unwrap()
}

fn no_progress(_: u64, _: u64) {}

fn evaluate_policy(world: &World, learned: &Learned, containers: u64) -> FusionReport {
    let input = FusionInput {
        claims: Some(&learned.claims),
        ..FusionInput::new(world, &learned.policy, containers, 2)
    };
    fusion(&input, &no_progress)
}

fn train_policy(world: &World, containers: u64) -> Learned {
    learn_from_scenario(world, containers, &LearnOptions::default(), &no_progress).unwrap()
}

/// Returns the policy and report for `calm`, the reference scenario, trained once and shared between tests.
fn calm_fixture() -> &'static (Learned, FusionReport) {
    static CALM: OnceLock<(Learned, FusionReport)> = OnceLock::new();
    CALM.get_or_init(|| {
        let learned = train_policy(&load_scenario("calm"), 100_000);
        let report = evaluate_policy(&load_scenario("calm"), &learned, 100_000);
        (learned, report)
    })
}

#[test]
fn calm_scenario_has_low_miss_rate_within_budgets() {
    let (learned, report) = calm_fixture();
    let metrics = &report.measure;
    assert!(metrics.missed.value <= 0.035, "{report:#?}");
    // The review budget is 10 % of compliant containers. Thresholds are fitted on a third of the samples, whose 16,000
    // compliant containers estimate that rate to within 0.25 percentage points.
    assert!(metrics.needless_review.value <= 0.105, "{report:#?}");
    assert!(metrics.needless_exam.value <= 0.023, "{report:#?}");
    assert!(metrics.missed.value >= report.bayes_limit_missed.low, "{report:#?}");
    assert!((0.025..0.033).contains(&report.bayes_limit_missed.value), "{report:#?}");
    assert!(
        metrics.lane_minutes.mean < 5.0 && metrics.stopped_early.value > 0.3,
        "{report:#?}"
    );
    assert!(metrics.ece < 0.01, "{report:#?}");
    // Every family has enough threats in the sample for a miss-rate guarantee.
    assert!(learned.report.families.values().all(|family| family.guarantee.enough));
}

#[test]
fn claimed_error_rates_match_measured_rates() {
    let (_, report) = calm_fixture();
    let metrics = &report.measure;
    let false_positive_rate = metrics.needless_review.value + metrics.needless_exam.value;
    assert!(
        (metrics.claimed_missed.value - metrics.missed.value).abs() <= 0.005,
        "{report:#?}"
    );
    assert!(
        (metrics.claimed_needless.value - false_positive_rate).abs() <= 0.005,
        "{report:#?}"
    );
}

#[test]
fn all_families_share_the_same_thresholds() {
    let (learned, _) = calm_fixture();
    let families = &learned.policy.families;
    let first = families[0];
    assert!(first.review < first.exam, "{first:?}");
    for rule in families {
        assert_eq!((rule.review, rule.exam), (first.review, first.exam), "{rule:?}");
    }
}

#[test]
#[ignore = "slow: statistics"]
fn inconclusive_scan_is_never_released() {
    let (learned, report) = calm_fixture();
    let required = &learned.policy.required;
    assert!(
        required
            .iter()
            .any(|requirement| requirement.modality == Modality::Radiography && requirement.otherwise > Tier::Release)
    );
    let inconclusive_rate = report.measure.unseen.value;
    assert!((0.007..0.013).contains(&inconclusive_rate), "{report:#?}");
    // The false positive review rate includes inconclusive scans.
    assert!(report.measure.needless_review.value > inconclusive_rate);
}

#[test]
#[ignore = "slow: statistics"]
fn naive_sum_underestimates_false_positives_with_correlated_sensors() {
    let correlated = load_scenario("correlated");
    let options = LearnOptions {
        needless_review: 0.04,
        needless_exam: 0.01,
        ..LearnOptions::default()
    };
    let learned = learn_from_scenario(&correlated, 60_000, &options, &no_progress).unwrap();
    let input = FusionInput {
        claims: Some(&learned.claims),
        needless_review: 0.04,
        needless_exam: 0.01,
        ..FusionInput::new(&correlated, &learned.policy, 60_000, 2)
    };
    let report = fusion(&input, &no_progress);
    let naive = &report.naive;
    let false_positive_rate = naive.needless_review.value + naive.needless_exam.value;
    assert!((naive.claimed_needless.value - 0.05).abs() < 0.005, "{report:#?}");
    assert!((false_positive_rate - 0.099).abs() < 0.006, "{report:#?}");
    // The trained policy accounts for the correlation.
    let metrics = &report.measure;
    let false_positive_rate = metrics.needless_review.value + metrics.needless_exam.value;
    assert!(
        (metrics.claimed_needless.value - false_positive_rate).abs() <= 0.006,
        "{report:#?}"
    );
    assert!((false_positive_rate - 0.05).abs() < 0.006, "{report:#?}");
}

#[test]
fn policy_and_report_are_determined_by_seed() {
    let rush = load_scenario("rush");
    let (first, second) = (train_policy(&rush, 9_000), train_policy(&rush, 9_000));
    assert_eq!(first.policy, second.policy);
    assert_eq!(
        evaluate_policy(&rush, &first, 6_000),
        evaluate_policy(&rush, &second, 6_000)
    );
    let options = LearnOptions {
        seed: 5,
        ..LearnOptions::default()
    };
    let other = learn_from_scenario(&rush, 9_000, &options, &no_progress).unwrap();
    assert_ne!(first.policy.digest(), other.policy.digest());
}

#[test]
#[ignore = "slow: statistics"]
fn detects_drift_with_few_false_alarms() {
    let policy = &calm_fixture().0;
    let report = evaluate_policy(&load_scenario("drifting"), policy, 20_000);
    let containers_until_alarm = report.drift.alarm_after.unwrap();
    eprintln!("{:?}", report.drift);
    assert!((100..3_000).contains(&containers_until_alarm), "{:?}", report.drift);
    assert_eq!(report.drift.alarm_by.as_deref(), Some("radiography falls"));
    assert_eq!(report.drift.false_alarms, 0);
    // The policy claims at most one false alarm per 100,000 containers. At that rate, the chance of 5 or more in these
    // 100,000 is 1 in 270.
    let calm = load_scenario("calm");
    let counts = (0..5).map(|seed| {
        let drift = fusion(
            &FusionInput::new(&calm, &policy.policy, 20_000, 10 + seed),
            &no_progress,
        )
        .drift;
        assert_eq!((drift.watched, drift.false_alarm_every), (20_000, 100_000));
        drift.false_alarms
    });
    assert!(counts.sum::<u64>() < 5);
}

#[test]
fn drift_baselines_match_scenario_statistics() {
    let drift_baseline = calm_fixture().0.policy.watch.as_ref().unwrap();
    // Scores are normal and weights are linear in the score. Without a threat, the sum over six families therefore has
    // mean -6 d'^2 / 2 and standard deviation 6 d' nats, at 4,343 milli-decibans per nat. The 2.6 % of containers with
    // threats shift the mean and the deviation slightly.
    for (modality, d_prime) in [
        (Modality::Manifest, 1.1),
        (Modality::Radiography, 2.84),
        (Modality::Weighbridge, 1.0),
    ] {
        let baseline = drift_baseline.weight_baseline(modality).unwrap();
        let (mean, deviation) = (-13_029.0 * d_prime * d_prime, 26_058.0 * d_prime);
        assert!(
            (f64::from(baseline.mean) - mean).abs() < 0.1 * deviation,
            "{baseline:?}"
        );
        assert!(
            (f64::from(baseline.deviation) - deviation).abs() < 0.08 * deviation,
            "{baseline:?}"
        );
        // For a normal distribution, the CUSUM allowance would be 0.25^2 / 2 = 0.03125 nats.
        for allowance in [baseline.rise_toll, baseline.fall_toll] {
            assert!((31_250..42_000).contains(&allowance), "{baseline:?}");
        }
    }
    let inconclusive = drift_baseline
        .shares
        .iter()
        .find(|chart| chart.share == Share::Unseen)
        .unwrap();
    assert!((9_000..13_000).contains(&inconclusive.ppm), "{inconclusive:?}");
    // 1 % of scans are inconclusive. The other sensors have a joint d' of 1.75, so they indicate a threat in a fraction
    // Phi(-1.75 / 2) of those cases, which is about a fifth.
    let suspected_shielding = drift_baseline
        .shares
        .iter()
        .find(|chart| chart.share == Share::Hiding)
        .unwrap();
    assert!(
        (1_700..3_200).contains(&suspected_shielding.ppm),
        "{suspected_shielding:?}"
    );
    // There are 12 CUSUM charts: two for each of four sensors, and one for each of four monitored rates.
    assert_eq!(drift_baseline.limit, 13_997_833, "ln (12 x 100,000)");
    assert_eq!(
        (drift_baseline.device_tier, drift_baseline.port_tier),
        (Tier::Review, Tier::Review)
    );
}

#[test]
#[ignore = "slow: statistics"]
fn adversarial_shielding_raises_alarm_without_increasing_misses() {
    let (learned, calm) = calm_fixture();
    let adversary = load_scenario("adversary");
    // Threats are in 2.6 % of containers, and a fifth of them are shielded.
    for seed in 0..6 {
        let input = FusionInput::new(&adversary, &learned.policy, 20_000, 20 + seed);
        let report = fusion(&input, &no_progress);
        eprintln!("{:?}", report.drift);
        assert!(report.drift.alarm_after.is_some(), "{:?}", report.drift);
        assert!(report.measure.missed.value <= calm.measure.missed.high, "{report:#?}");
    }
}

#[test]
#[ignore = "slow: models"]
fn drift_alarm_identifies_shift_from_training_scenario() {
    let (learned, _) = calm_fixture();
    let training_scenario = load_scenario("calm");
    let detect_drift = |world: &World| {
        let input = FusionInput {
            calibrated_in: Some(&training_scenario),
            ..FusionInput::new(world, &learned.policy, 10_000, 2)
        };
        fusion(&input, &no_progress).drift
    };
    // Compared with the training scenario, `hidden` has ten times as many inconclusive scans.
    let inconclusive_rate_drift = detect_drift(&load_scenario("hidden"));
    assert_eq!(inconclusive_rate_drift.alarm_by.as_deref(), Some("unseen rises"));
    let mut with_doubled_threats = load_scenario("calm");
    for share in &mut with_doubled_threats.threat_share {
        *share *= 2.0;
    }
    let threat_rate_drift = detect_drift(&with_doubled_threats);
    assert_eq!(threat_rate_drift.alarm_by.as_deref(), Some("examined rises"));
    for drift in [inconclusive_rate_drift, threat_rate_drift] {
        assert!(
            drift.alarm_after.unwrap() < 6_000 && drift.false_alarms == 0,
            "{drift:?}"
        );
    }
}

#[test]
#[ignore = "slow: models"]
fn report_json_has_expected_keys() {
    let json = serde_json::to_value(&calm_fixture().1).unwrap();
    for key in [
        "missed",
        "needless_review",
        "needless_exam",
        "claimed_missed",
        "claimed_needless",
        "bayes_limit_missed",
        "stopped_early",
        "ppv",
        "unseen",
        "auc",
    ] {
        for part in ["value", "low", "high"] {
            assert!(json[key][part].is_number(), "{key}.{part}");
        }
    }
    assert!(json["ece"].is_number());
    assert!(json["lane_minutes"]["mean"].is_number() && json["lane_minutes"]["p95"].is_number());
    assert!(json["naive"]["claimed_missed"]["value"].is_number());
    assert!(json["by_family"]["narcotics"]["missed"]["value"].is_number());
    // `founding` holds the comparison with published customs detection rates.
    assert!(json["founding"].is_array() && json["drift"]["false_alarm_every"].is_number());
}

#[test]
#[ignore = "slow: statistics"]
fn missing_claims_are_derived_from_calibration_table() {
    let (learned, _) = calm_fixture();
    let calm = load_scenario("calm");
    let metrics = fusion(&FusionInput::new(&calm, &learned.policy, 30_000, 3), &no_progress).measure;
    assert!(
        (metrics.claimed_missed.value - metrics.missed.value).abs() < 0.01,
        "{metrics:#?}"
    );
}

fn labelled_samples(world: &World, containers: u64) -> Vec<LabelledSample> {
    StratifiedSample::new(world, containers, 24.0, 1)
        .iter()
        .map(|sampled| LabelledSample {
            manifest: portcullis_domain::manifest::Manifest::default(),
            evidence: sampled.container.evidence(world),
            content: sampled.container.content,
            // Scenarios have no rescan evidence (`again`) and no concealment method (`hiding`).
            again: Vec::new(),
            hiding: None,
            weight: sampled.weight,
            at: sampled.container.at(),
        })
        .collect()
}

#[test]
fn rejects_small_sample_and_gives_no_guarantee_without_positives() {
    let calm = load_scenario("calm");
    let options = LearnOptions::default();
    let error = learn(&labelled_samples(&calm, 200), &options, &no_progress).unwrap_err();
    assert!(matches!(error, LearnError::TooFew { .. }), "{error}");
    // Keep only narcotics, so the other families have no positives.
    let mut samples = labelled_samples(&calm, 6_000);
    samples.retain(|sample| sample.content.is_none_or(|family| family == ThreatFamily::Narcotics));
    let learned = learn(&samples, &options, &no_progress).unwrap();
    let nuclear = &learned.report.families["nuclear"].guarantee;
    assert!(!nuclear.enough && !nuclear.holds && nuclear.positives == 0);
    assert_eq!(learned.policy.check(), Ok(()));
}

#[test]
fn prioritised_guarantee_holds_at_cost_of_more_reviews() {
    let dense_loads = load_scenario("hidden");
    let budget_first = train_policy(&dense_loads, 30_000);
    assert!(
        budget_first
            .report
            .families
            .values()
            .all(|family| !family.guarantee.holds)
    );
    let options = LearnOptions {
        guarantee_first: true,
        ..LearnOptions::default()
    };
    let learned = learn_from_scenario(&dense_loads, 30_000, &options, &no_progress).unwrap();
    assert!(learned.report.families.values().all(|family| family.guarantee.holds));
    let metrics = evaluate_policy(&dense_loads, &learned, 20_000).measure;
    assert!(metrics.missed.low <= 0.05, "{metrics:#?}");
    assert!((0.12..0.30).contains(&metrics.needless_review.value), "{metrics:#?}");
    assert!(metrics.claimed_missed.agrees_with(&metrics.missed), "{metrics:#?}");
}

#[test]
fn error_names_invalid_option_or_sample() {
    let samples = labelled_samples(&load_scenario("calm"), 3_000);
    let error_for = |options: &LearnOptions, samples: &[LabelledSample]| {
        learn(samples, options, &no_progress).unwrap_err().to_string()
    };
    let default = LearnOptions::default;
    assert!(
        error_for(
            &LearnOptions {
                alpha: 0.0,
                ..default()
            },
            &samples
        )
        .contains("alpha")
    );
    assert!(
        error_for(
            &LearnOptions {
                needless_exam: 1.2,
                ..default()
            },
            &samples
        )
        .contains("needless")
    );
    let infinite_interval = LearnOptions {
        false_alarm_every: f64::INFINITY,
        ..default()
    };
    assert!(error_for(&infinite_interval, &samples).contains("false_alarm_every"));
    let mut invalid = samples.clone();
    invalid[7].weight = f64::NAN;
    assert!(error_for(&default(), &invalid).contains("sample 7"));
    invalid.clone_from(&samples);
    invalid[9].evidence[0].steps.clear();
    assert!(error_for(&default(), &invalid).contains("sample 9"));
    let mut base = Policy::initial();
    base.passes_max = 0;
    assert!(error_for(&LearnOptions { base, ..default() }, &samples).contains("passes_max"));
}

/// `cargo test -p portcullis-learning policies -- --ignored --nocapture`
#[test]
#[ignore = "manual: takes a minute; counts false alarms in a million containers without drift"]
fn false_alarm_rate_holds_over_a_million_containers() {
    let (learned, _) = calm_fixture();
    let world = load_scenario("calm");
    eprintln!("{:#?}", learned.policy.watch);
    let mut count = 0;
    for seed in 0..50 {
        let drift = fusion(
            &FusionInput::new(&world, &learned.policy, 20_000, 100 + seed),
            &no_progress,
        )
        .drift;
        if drift.alarm_after.is_some() {
            eprintln!("seed {seed}: {drift:?}");
        }
        count += drift.false_alarms;
    }
    eprintln!("{count} false alarms in 1,000,000 containers");
    // The claimed rate is at most 1 in 100,000, so the mean is at most 10. A Poisson count with mean 10 exceeds 20 once
    // in 600 runs.
    assert!(count <= 20, "{count}");
}
