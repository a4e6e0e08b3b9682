//! The policy training pipeline.

use std::collections::BTreeSet;

use portcullis_domain::evidence::{DetectionCapability, Modality, ThreatFamily};
use portcullis_domain::policy::{FUSION_ALGORITHM_VERSION, FamilyRule, Policy, Requirement, Scope, Tier};

use super::guarantee::{Guarantee, MissCounts};
use super::report::LearnReport;
use super::scoring::{ScoredSample, final_verdict, no_early_stopping, score_samples};
use super::thresholds::{Thresholds, fit_to_budget};
use super::{
    ClaimedRates, LabelledSample, LearnError, LearnOptions, Learned, calibration, coefficients, drift_charts, rescans,
    stopping,
};
use crate::estimate::{ErrorRates, Proportion};
use crate::noise::SeededRng;

const PROGRESS_STEPS: u64 = 5;
/// Rounds of alternately tuning the thresholds and the rule for stopping a scan early. After two rounds, the unused
/// part of the false positive budget is below 0.1 % of containers.
const TUNING_ROUNDS: usize = 2;
/// Steps in the search for a review rate that meets the miss-rate guarantee. Precise to 0.1 % of containers.
const BISECTION_STEPS: u32 = 10;
/// Minimum number of compliant containers in each of the training, tuning and held-out sets. With fewer, the rates are
/// too noisy.
const COMPLIANT_MIN: usize = 100;
/// Minimum number of containers with a threat in each of the three sets.
const THREATS_MIN: usize = 10;
/// Prior odds of a family that does not occur in the samples, in milli-decibans: one in a million.
const UNSEEN_FAMILY_PRIOR: f64 = -60_000.0;

/// Trains a policy from labelled containers.
///
/// The returned error rates (the policy's "claims") are valid only for containers that are statistically exchangeable
/// with the samples. Threats may be oversampled if the sample weights correct for it.
pub fn learn(
    samples: &[LabelledSample],
    options: &LearnOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<Learned, LearnError> {
    check(samples, options)?;
    let [training, tuning, held_out] = split_samples(samples, options.seed)?;
    progress(0, PROGRESS_STEPS);
    // The samples have no evidence from custom sensor kinds. Remove those kinds during training and restore them
    // afterwards; the claimed rates do not cover them.
    let mut policy = options.base.clone().with_custom_settings_from(&Policy::initial());
    policy.name.clone_from(&options.name);
    policy.algorithm = FUSION_ALGORITHM_VERSION;
    policy.coefficients = coefficients::fit(&training);
    policy.families = priors(samples, options);
    policy.calibration = Vec::new();
    progress(1, PROGRESS_STEPS);
    let dropped_requirements = select_requirements(&mut policy, samples, &training, options);
    let dropped_rules = prune_finding_rules(&mut policy, &training, options);
    progress(2, PROGRESS_STEPS);
    let untuned_families = &options.kept;
    let scored = score_samples(&policy, tuning.iter().copied(), untuned_families);
    policy.calibration = calibration::table(&scored);
    progress(3, PROGRESS_STEPS);
    let review_budget = set_thresholds_and_stopping(&mut policy, &scored, &tuning, options);
    let has_rescan_evidence = tuning.iter().any(|sample| !sample.again.is_empty());
    if has_rescan_evidence {
        let max_rescan_rate = options.second_looks;
        let false_positive_budget = options.needless_review + options.needless_exam;
        rescans::configure(&mut policy, &tuning, max_rescan_rate, false_positive_budget);
        // Rescans change which passes can stop early, which in turn changes the remaining budget. Tune both again.
        set_stopping(&mut policy, &tuning, options);
        rescans::configure(&mut policy, &tuning, max_rescan_rate, false_positive_budget);
    }
    progress(4, PROGRESS_STEPS);
    let (guarantee_set, held_out) = if options.guarantee_first {
        // Samples used to choose thresholds cannot also be used to estimate the claimed rates.
        held_out.split_at(held_out.len() / 2)
    } else {
        (&held_out[..], &held_out[..])
    };
    let guarantees = establish_guarantees(&mut policy, &scored, guarantee_set, review_budget, options);
    let drift_baseline = drift_charts::fit(&policy, held_out, options);
    policy.watch = Some(drift_baseline);
    let (claims, _) = measure_claims(&policy, held_out, options.alpha);
    let policy = policy.with_custom_settings_from(&options.base);
    policy.check()?;
    let counts = [training.len(), tuning.len(), held_out.len()].map(|count| count as u64);
    progress(5, PROGRESS_STEPS);
    Ok(Learned {
        report: LearnReport::new(
            &policy,
            counts,
            [dropped_requirements, dropped_rules],
            claims,
            &guarantees,
        ),
        policy,
        claims,
    })
}

/// Tunes the thresholds to the budgets, then the stopping rule. Early stopping releases some compliant containers that
/// a full pass would hold, so a second round spends the freed budget. Returns the review budget used in the last round.
fn set_thresholds_and_stopping(
    policy: &mut Policy,
    scored: &[ScoredSample],
    tuning: &[&LabelledSample],
    options: &LearnOptions,
) -> f64 {
    let total_budget = options.needless_review + options.needless_exam;
    let exam = exam_budget(options);
    let mut review_budget = total_budget - exam;
    let miss_costs = &options.harm;
    for round in 0..TUNING_ROUNDS {
        apply_thresholds(
            policy,
            &options.kept,
            &fit_to_budget(scored, review_budget, exam, miss_costs, &options.kept),
        );
        set_stopping(policy, tuning, options);
        let (claims, _) = measure_claims(policy, tuning, options.alpha);
        let unused = total_budget - claims.needless_review.value - claims.needless_exam.value;
        if round + 1 < TUNING_ROUNDS {
            review_budget += unused.max(0.0);
        }
    }
    review_budget
}

fn set_stopping(policy: &mut Policy, tuning: &[&LabelledSample], options: &LearnOptions) {
    stopping::tune(policy, tuning, options.missed_by_stopping, options.examined_by_stopping);
}

/// Returns the weighted fraction of compliant containers that the policy holds.
pub(super) fn false_positive_rate(policy: &Policy, samples: &[&LabelledSample]) -> f64 {
    let mut held = Proportion::default();
    for sample in samples.iter().filter(|sample| sample.content.is_none()) {
        held.add(final_verdict(policy, sample).tier > Tier::Release, sample.weight);
    }
    held.value()
}

/// Returns the examination budget, minus the part reserved for the extra examinations that early stopping causes.
fn exam_budget(options: &LearnOptions) -> f64 {
    (options.needless_exam - options.examined_by_stopping).max(0.0)
}

/// Returns each family's miss-rate guarantee.
///
/// With `guarantee_first`, lowers the thresholds until the guarantee holds for every family with enough positives. This
/// is conformal risk control with the review rate as its only parameter. Stopping margins are relative to the
/// thresholds and stay fixed, so detection increases monotonically with the review rate.
fn establish_guarantees(
    policy: &mut Policy,
    scored: &[ScoredSample],
    samples: &[&LabelledSample],
    review_budget: f64,
    options: &LearnOptions,
) -> Vec<Guarantee> {
    let all_guarantees_met = |guarantees: &[Guarantee]| guarantees.iter().all(|family| family.holds || !family.enough);
    let (_, guarantees) = measure_claims(policy, samples, options.alpha);
    if !options.guarantee_first || all_guarantees_met(&guarantees) {
        return guarantees;
    }
    let exam = exam_budget(options);
    let mut try_review_rate = |review_budget: f64| {
        apply_thresholds(
            policy,
            &options.kept,
            &fit_to_budget(scored, review_budget, exam, &options.harm, &options.kept),
        );
        measure_claims(policy, samples, options.alpha).1
    };
    let (mut low, mut high) = (review_budget, 1.0 - exam);
    for _ in 0..BISECTION_STEPS {
        let middle = f64::midpoint(low, high);
        if all_guarantees_met(&try_review_rate(middle)) {
            high = middle;
        } else {
            low = middle;
        }
    }
    try_review_rate(high)
}

/// Sets the thresholds of every family that is not in `untuned_families`.
pub(super) fn apply_thresholds(
    policy: &mut Policy,
    untuned_families: &BTreeSet<ThreatFamily>,
    thresholds: &Thresholds,
) {
    for rule in policy
        .families
        .iter_mut()
        .filter(|rule| !untuned_families.contains(&rule.family))
    {
        let for_family = |values: &[i32; 6]| values.get(rule.family.index()).copied().unwrap_or(0);
        (rule.review, rule.exam) = (for_family(&thresholds.review), for_family(&thresholds.exam));
    }
}

/// Measures the policy's error rates and each family's guarantee on `samples`.
pub(super) fn measure_claims(
    policy: &Policy,
    samples: &[&LabelledSample],
    alpha: f64,
) -> (ClaimedRates, Vec<Guarantee>) {
    let mut tally = ErrorRates::default();
    let mut counts: [MissCounts; 6] = Default::default();
    for sample in samples {
        let tier = final_verdict(policy, sample).tier;
        tally.add(sample.content, sample.weight, tier);
        let slot = sample.content.and_then(|family| counts.get_mut(family.index()));
        if let Some(family_counts) = slot {
            family_counts.add(tier == Tier::Release, sample.weight);
        }
    }
    let claims = ClaimedRates {
        missed: tally.missed.estimate(),
        needless_review: tally.false_review.estimate(),
        needless_exam: tally.false_exam.estimate(),
    };
    let guarantees = counts.map(|family_counts| Guarantee::new(&family_counts, alpha));
    (claims, guarantees.to_vec())
}

fn check(samples: &[LabelledSample], options: &LearnOptions) -> Result<(), LearnError> {
    let invalid_option = |name, reason: &str| {
        Err(LearnError::Option {
            name,
            why: reason.to_owned(),
        })
    };
    let budgets = [options.needless_review, options.needless_exam];
    if !budgets.iter().all(|budget| (0.0..=1.0).contains(budget)) || budgets.iter().sum::<f64>() > 1.0 {
        return invalid_option(
            "needless",
            "each budget is a fraction of the compliant containers; it must be from 0 to 1, and their sum at most 1",
        );
    }
    if !(options.alpha > 0.0 && options.alpha < 1.0) {
        return invalid_option("alpha", "must be greater than 0 and less than 1");
    }
    for (name, share) in [
        ("missed_by_stopping", options.missed_by_stopping),
        ("examined_by_stopping", options.examined_by_stopping),
        ("second_looks", options.second_looks),
    ] {
        if !(0.0..=1.0).contains(&share) {
            return invalid_option(name, "must be from 0 to 1");
        }
    }
    if !(1_000.0..=1e12).contains(&options.false_alarm_every) {
        return invalid_option("false_alarm_every", "must be from 1,000 to 10^12 containers");
    }
    if !options
        .harm
        .iter()
        .all(|miss_cost| miss_cost.is_finite() && *miss_cost >= 0.0)
    {
        return invalid_option("harm", "every value must be at least 0");
    }
    for (index, sample) in samples.iter().enumerate() {
        let invalid_sample = |reason: String| LearnError::Sample { index, why: reason };
        if !(sample.weight > 0.0 && sample.weight.is_finite()) {
            return Err(invalid_sample("its weight must be greater than 0".to_owned()));
        }
        for evidence in &sample.evidence {
            evidence.check().map_err(|error| invalid_sample(error.to_string()))?;
        }
    }
    Ok(())
}

/// Randomly splits the samples into three parts.
fn split_samples(samples: &[LabelledSample], seed: u64) -> Result<[Vec<&LabelledSample>; 3], LearnError> {
    let mut parts: [Vec<&LabelledSample>; 3] = Default::default();
    let mut rng = SeededRng::new(seed, u64::MAX);
    for sample in samples {
        let part_index = (rng.unit() * 3.0) as usize;
        if let Some(part) = parts.get_mut(part_index) {
            part.push(sample);
        }
    }
    for (class, needed, threat) in [
        ("compliant containers", COMPLIANT_MIN, false),
        ("containers with threats", THREATS_MIN, true),
    ] {
        let count = |part: &Vec<&LabelledSample>| {
            part.iter()
                .filter(|labelled| labelled.content.is_some() == threat)
                .count()
        };
        let found = parts.iter().map(count).min().unwrap_or(0);
        if found < needed {
            return Err(LearnError::TooFew {
                what: class,
                found,
                needed,
            });
        }
    }
    Ok(parts)
}

/// Estimates each family's prior odds from the samples. Families in `options.kept` retain the base policy's whole rule.
fn priors(samples: &[LabelledSample], options: &LearnOptions) -> Vec<FamilyRule> {
    ThreatFamily::ALL
        .into_iter()
        .map(|family| {
            let base = || options.base.families.iter().find(|rule| rule.family == family);
            if let Some(rule) = options.kept.get(&family).and_then(|_| base()) {
                return *rule;
            }
            let mut share = Proportion::default();
            for sample in samples {
                share.add(sample.content == Some(family), sample.weight);
            }
            let p = share.value();
            let odds = if p > 0.0 {
                10_000.0 * libm::log10(p / (1.0 - p).max(1e-6))
            } else {
                UNSEEN_FAMILY_PRIOR
            };
            FamilyRule {
                family,
                prior: odds.max(UNSEEN_FAMILY_PRIOR).round() as i32,
                review: 0,
                exam: 0,
            }
        })
        .collect()
}

/// A sensor is not made required if the load is shielded from it in more than this fraction of containers, as steel
/// walls shield it from NQR. Requiring such a sensor would hold most containers needlessly, so the policy relies on the
/// other sensors instead.
const REQUIRED_SHIELDED_SHARE_MAX: f64 = 0.5;

/// A finding rule that holds less than this fraction of compliant containers is always kept.
const NEGLIGIBLE_HOLD_RATE: f64 = 0.005;

/// Selects the required sensors. Keeps the base policy's requirements for sensors that occur in the samples, then adds
/// sensors that are occasionally shielded and sensors needed for the target miss rate. Returns the base requirements
/// that were dropped.
fn select_requirements(
    policy: &mut Policy,
    samples: &[LabelledSample],
    training: &[&LabelledSample],
    options: &LearnOptions,
) -> Vec<&'static str> {
    let present: Vec<Modality> = policy.coefficients.iter().map(|entry| entry.modality).collect();
    let (kept, dropped): (Vec<_>, Vec<_>) = std::mem::take(&mut policy.required)
        .into_iter()
        .partition(|entry| present.contains(&entry.modality));
    policy.required = kept;
    for modality in &present {
        let inconclusive_rate = shielded_share(samples, *modality);
        if inconclusive_rate > 0.0 && inconclusive_rate <= REQUIRED_SHIELDED_SHARE_MAX {
            require_always(policy, *modality);
        }
    }
    // If the target miss rate is unreachable even with all sensors, more requirements would only add false positives.
    if miss_rate(policy.clone(), training, options) <= options.alpha {
        let missed_without = |modality: Modality| {
            let mut without_sensor = policy.clone();
            without_sensor.coefficients.retain(|entry| entry.modality != modality);
            miss_rate(without_sensor, training, options)
        };
        let needed: Vec<Modality> = present
            .into_iter()
            .filter(|modality| shielded_share(samples, *modality) <= REQUIRED_SHIELDED_SHARE_MAX)
            .filter(|modality| missed_without(*modality) > options.alpha)
            .collect();
        for modality in needed {
            require_always(policy, modality);
        }
    }
    dropped.iter().map(|entry| entry.modality.as_str()).collect()
}

/// Considers each of the base policy's finding rules that trigger a review, and drops the rule if the miss rate is
/// lower without it. Returns the finding codes of the dropped rules.
///
/// Finding rules hold containers regardless of score, so their false positives use up the budget. Without its rule, a
/// finding still counts through its weight of evidence. Rules that rarely trigger are kept, because there are too few
/// samples to evaluate them.
fn prune_finding_rules(policy: &mut Policy, training: &[&LabelledSample], options: &LearnOptions) -> Vec<&'static str> {
    let mut dropped = Vec::new();
    for rule in policy.findings.clone() {
        let mut hold_rate = Proportion::default();
        for sample in training.iter().filter(|sample| sample.content.is_none()) {
            let findings = sample.evidence.iter().flat_map(|entry| &entry.findings);
            hold_rate.add(
                findings.into_iter().any(|entry| entry.finding.code == rule.code),
                sample.weight,
            );
        }
        if rule.tier != Tier::Review || hold_rate.value() < NEGLIGIBLE_HOLD_RATE {
            continue;
        }
        let mut without_rule = policy.clone();
        without_rule.findings.retain(|other| *other != rule);
        if miss_rate(without_rule.clone(), training, options) < miss_rate(policy.clone(), training, options) {
            dropped.push(rule.code.as_str());
            *policy = without_rule;
        }
    }
    dropped
}

fn require_always(policy: &mut Policy, modality: Modality) {
    let covered = policy
        .required
        .iter()
        .any(|requirement| requirement.modality == modality && requirement.scope == Scope::Every);
    if !covered {
        policy.required.push(Requirement {
            modality,
            scope: Scope::Every,
            degraded_is_enough: true,
            otherwise: Tier::Review,
        });
    }
}

/// Returns the weighted fraction of a sensor's measurements in which the load was shielded.
fn shielded_share(samples: &[LabelledSample], modality: Modality) -> f64 {
    let mut share = Proportion::default();
    for sample in samples {
        for evidence in sample.evidence.iter().filter(|evidence| evidence.modality == modality) {
            let shielded = evidence
                .final_step()
                .is_some_and(|step| step.ability == DetectionCapability::Shielded);
            share.add(shielded, sample.weight);
        }
    }
    share.value()
}

/// Returns the policy's miss rate without early stopping, after tuning its thresholds to the budgets.
fn miss_rate(mut policy: Policy, training: &[&LabelledSample], options: &LearnOptions) -> f64 {
    let scored = score_samples(&policy, training.iter().copied(), &options.kept);
    apply_thresholds(
        &mut policy,
        &options.kept,
        &fit_to_budget(
            &scored,
            options.needless_review,
            options.needless_exam,
            &options.harm,
            &options.kept,
        ),
    );
    policy.stopping = no_early_stopping();
    let (claims, _) = measure_claims(&policy, training, options.alpha);
    claims.missed.value
}
