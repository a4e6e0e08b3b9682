//! Chooses the thresholds that maximise detection within a false positive budget.
//!
//! A score is the odds of a threat of one family, and a container is held if any family's score reaches its threshold.
//! By the Neyman-Pearson lemma, it is best to hold the containers with the highest odds first, regardless of family.
//! All families therefore share one threshold, which is lowered until the budget is spent.
//!
//! A family with costlier misses gets a proportionally lower threshold. The threshold is also lowered for a family that
//! would be missed more than half of the time, so that common threats do not crowd out rare ones.
//!
//! Independent per-family thresholds would overfit. With a few thousand containers and a few dozen threats per family,
//! their held-out miss rate is three percentage points higher.

use std::collections::BTreeSet;

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::policy::{ODDS_LIMIT, Tier};

use super::scoring::ScoredSample;

/// Maximum miss rate per family. A family's threshold is lowered to meet it, but only as long as that helps.
const FAMILY_MISS_RATE_MAX: f64 = 0.5;
/// `FAMILY_MISS_RATE_MAX` applies only to families with at least this many threats in the samples.
const THREATS_MIN: usize = 20;
/// The amount by which a family's threshold is lowered per iteration, in milli-decibans.
const ADJUSTMENT_STEP: i64 = 1_000;
const ADJUSTMENTS_MAX: usize = 60;

/// Per-family thresholds, in milli-decibans.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Thresholds {
    pub(super) review: [i32; 6],
    pub(super) exam: [i32; 6],
}

/// Returns thresholds that send a fraction `exam_budget` of compliant containers to examination, and a further fraction
/// `review_budget` to review. Holds caused by requirements and findings count against these budgets.
///
/// The holds of the families in `untuned_families` are already included in each sample's `min_tier`. Their entries in
/// the result must be ignored.
pub(super) fn fit_to_budget(
    scored: &[ScoredSample],
    review_budget: f64,
    exam_budget: f64,
    miss_costs: &[f64; 6],
    untuned_families: &BTreeSet<ThreatFamily>,
) -> Thresholds {
    // Each family's score offset, derived from its miss cost. `None` excludes the family from score-based holds.
    let mut offsets = ThreatFamily::ALL.map(|family| {
        let miss_cost = miss_costs.get(family.index()).copied().unwrap_or(1.0);
        let is_tuned = miss_cost > 0.0 && !untuned_families.contains(&family);
        is_tuned.then(|| (10_000.0 * libm::log10(miss_cost)).round() as i64)
    });
    let thresholds_for = |offsets: &[Option<i64>; 6], share, tier| {
        let shared = shared_threshold(scored, offsets, share, tier);
        let limit = i64::from(ODDS_LIMIT);
        offsets.map(|offset| {
            let threshold = offset.map_or(limit, |offset| shared - offset);
            i32::try_from(threshold.clamp(-limit, limit)).unwrap_or(i32::MAX)
        })
    };
    let total_budget = review_budget + exam_budget;
    let mut review = thresholds_for(&offsets, total_budget, Tier::Review);
    let mut worst = worst_family(scored, &review, &offsets);
    for _ in 0..ADJUSTMENTS_MAX {
        let Some((family, missed)) = worst.filter(|(_, missed)| *missed > FAMILY_MISS_RATE_MAX) else {
            break;
        };
        let mut candidate = offsets;
        if let Some(offset) = candidate.get_mut(family).and_then(Option::as_mut) {
            *offset += ADJUSTMENT_STEP;
        }
        let lowered = thresholds_for(&candidate, total_budget, Tier::Review);
        let new_worst = worst_family(scored, &lowered, &candidate);
        // Stop if the adjustment would give another family a higher miss rate than this family has now.
        if new_worst.is_some_and(|(other, other_missed)| other != family && other_missed > missed) {
            break;
        }
        (offsets, review, worst) = (candidate, lowered, new_worst);
    }
    // Reviews that do not depend on scores use up only the review budget, which can push the review threshold above the
    // examination threshold. In that case, raise the examination threshold to match.
    let exam = thresholds_for(&offsets, exam_budget, Tier::Exam);
    Thresholds {
        review,
        exam: std::array::from_fn(|family| exam[family].max(review[family])),
    }
}

/// Returns the index and miss rate of the family with the highest miss rate.
fn worst_family(scored: &[ScoredSample], review: &[i32; 6], offsets: &[Option<i64>; 6]) -> Option<(usize, f64)> {
    let miss_rate = |family: ThreatFamily| {
        let threats = || scored.iter().filter(|sample| sample.threat == Some(family));
        let is_eligible = offsets.get(family.index()).is_some_and(Option::is_some) && threats().count() >= THREATS_MIN;
        let missed = |sample: &&ScoredSample| {
            sample.min_tier == Tier::Release && sample.scores.0.iter().zip(review).all(|(score, review)| score < review)
        };
        let sum = |samples: &mut dyn Iterator<Item = &ScoredSample>| samples.map(|sample| sample.weight).sum::<f64>();
        is_eligible.then(|| (family.index(), sum(&mut threats().filter(missed)) / sum(&mut threats())))
    };
    let miss_rates = ThreatFamily::ALL.into_iter().filter_map(miss_rate);
    miss_rates.max_by(|a, b| a.1.total_cmp(&b.1))
}

/// Returns the lowest threshold at which at most `share` of compliant containers reach `tier`. The threshold applies to
/// each family's score plus that family's offset.
fn shared_threshold(scored: &[ScoredSample], offsets: &[Option<i64>; 6], share: f64, tier: Tier) -> i64 {
    let highest = |sample: &ScoredSample| {
        let scores = sample.scores.0.iter().zip(offsets);
        scores
            .filter_map(|(score, offset)| Some(i64::from(*score) + (*offset)?))
            .max()
    };
    let compliant = || scored.iter().filter(|sample| sample.threat.is_none());
    let mut remaining_budget = share * compliant().map(|sample| sample.weight).sum::<f64>();
    let mut candidates: Vec<(i64, f64)> = Vec::new();
    for sample in compliant() {
        match highest(sample) {
            _ if sample.min_tier >= tier => remaining_budget -= sample.weight,
            Some(score) => candidates.push((score, sample.weight)),
            None => {}
        }
    }
    candidates.sort_by_key(|(score, _)| std::cmp::Reverse(*score));
    let mut lowest_held = None;
    // Containers with the same score can only be held together.
    for tied in candidates.chunk_by(|a, b| a.0 == b.0) {
        let score = tied.first().map_or(0, |(score, _)| *score);
        remaining_budget -= tied.iter().map(|(_, weight)| weight).sum::<f64>();
        if remaining_budget < 0.0 {
            // Use the midpoint between this score and the lowest held score.
            return lowest_held.map_or(score + 1, |lowest_held| score + (lowest_held - score + 1) / 2);
        }
        lowest_held = Some(score);
    }
    lowest_held.unwrap_or(i64::from(ODDS_LIMIT))
}

#[cfg(test)]
mod tests {
    use super::*;
    use portcullis_domain::evidence::Weights;

    fn scored_sample(threat: Option<ThreatFamily>, narcotics: i32, nuclear: i32) -> ScoredSample {
        let scores = Weights([-900_000; 6])
            .with_weight(ThreatFamily::Narcotics, narcotics)
            .with_weight(ThreatFamily::Nuclear, nuclear);
        ScoredSample {
            threat,
            weight: 1.0,
            scores,
            min_tier: Tier::Release,
        }
    }

    fn held(scored: &[ScoredSample], threshold: [i32; 6]) -> usize {
        let compliant = scored.iter().filter(|sample| sample.threat.is_none());
        let held = compliant.filter(|sample| sample.scores.0.iter().zip(threshold).any(|(score, t)| *score >= t));
        held.count()
    }

    #[test]
    fn families_share_one_threshold_that_uses_the_whole_budget() {
        let scored: Vec<ScoredSample> = (0..1000).map(|i| scored_sample(None, i, i - 500)).collect();
        let thresholds = fit_to_budget(&scored, 0.08, 0.02, &[1.0; 6], &BTreeSet::new());
        assert_eq!(held(&scored, thresholds.review), 100);
        assert_eq!(held(&scored, thresholds.exam), 20);
        assert_eq!(thresholds.review, [900; 6]);
        assert_eq!(thresholds.exam, [980; 6]);
    }

    #[test]
    fn tenfold_miss_cost_lowers_the_threshold_by_ten_decibans() {
        let scored: Vec<ScoredSample> = (0..1000).map(|i| scored_sample(None, 20 * i, 20 * i - 9_000)).collect();
        let mut miss_costs = [1.0; 6];
        miss_costs[ThreatFamily::Nuclear.index()] = 10.0;
        let thresholds = fit_to_budget(&scored, 0.10, 0.0, &miss_costs, &BTreeSet::new());
        assert_eq!(thresholds.review[0], thresholds.review[2] + 10_000);
        assert_eq!(held(&scored, thresholds.review), 100);
        miss_costs[ThreatFamily::Narcotics.index()] = 0.0;
        let without = fit_to_budget(&scored, 0.10, 0.0, &miss_costs, &BTreeSet::new());
        assert_eq!(
            without.review[0], ODDS_LIMIT as i32,
            "a zero miss cost disables the threshold"
        );
    }

    #[test]
    fn common_family_does_not_crowd_out_a_rare_one() {
        // Both families separate well from compliant containers, but nuclear scores are 30 dB lower because the threat
        // is rare.
        let mut scored: Vec<ScoredSample> = (0..2000)
            .map(|i| scored_sample(None, 10 * i, 10 * (i * 7 % 2000) - 30_000))
            .collect();
        scored.extend((0..100).map(|i| scored_sample(Some(ThreatFamily::Narcotics), 19_000 + 10 * i, -30_000)));
        scored.extend((0..30).map(|i| scored_sample(Some(ThreatFamily::Nuclear), 0, -11_200 + 40 * i)));
        let thresholds = fit_to_budget(&scored, 0.10, 0.0, &[1.0; 6], &BTreeSet::new());
        let missed = |family: ThreatFamily| {
            let threats = || scored.iter().filter(|sample| sample.threat == Some(family));
            let held = |sample: &&ScoredSample| {
                sample
                    .scores
                    .0
                    .iter()
                    .zip(thresholds.review)
                    .any(|(score, t)| *score >= t)
            };
            1.0 - threats().filter(held).count() as f64 / threats().count() as f64
        };
        assert!(missed(ThreatFamily::Nuclear) <= FAMILY_MISS_RATE_MAX, "{thresholds:?}");
        assert!(
            missed(ThreatFamily::Narcotics) <= FAMILY_MISS_RATE_MAX,
            "{thresholds:?}"
        );
        assert!(held(&scored, thresholds.review) <= 200);
    }

    #[test]
    fn unconditional_holds_count_against_the_budget() {
        let mut scored: Vec<ScoredSample> = (0..1000).map(|i| scored_sample(None, i, 0)).collect();
        let baseline = fit_to_budget(&scored, 0.10, 0.0, &[1.0; 6], &BTreeSet::new());
        for held in scored.iter_mut().take(60) {
            held.min_tier = Tier::Review;
        }
        let with_holds = fit_to_budget(&scored, 0.10, 0.0, &[1.0; 6], &BTreeSet::new());
        assert_eq!(with_holds.review[0] - baseline.review[0], 60);
    }
}
