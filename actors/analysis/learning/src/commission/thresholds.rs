//! Tunes thresholds to a target hold rate, using the scores of compliant containers.
//!
//! The image model reports its score for any kind of hidden object as evidence of narcotics, so the narcotics threshold
//! controls the hold rate. The thresholds of other threat families are only ever raised, and the nuclear thresholds
//! never change.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::{FamilyRule, ODDS_LIMIT, Policy, Tier};

use super::scoring::Trial;

/// Threat families that appear as hidden objects in an image. Their thresholds are the "object thresholds". Narcotics
/// must come first, because the threshold of the first family is the one that controls the hold rate.
pub(super) const OBJECT_FAMILIES: [ThreatFamily; 4] = [
    ThreatFamily::Narcotics,
    ThreatFamily::Explosives,
    ThreatFamily::Weapons,
    ThreatFamily::People,
];
/// Sentinel score for a container that is held regardless of the object thresholds.
pub(super) const ALWAYS_HELD: i32 = i32::MAX;

/// The hold budget is the number of compliant containers that may be held. Holds for undeclared goods may use at most
/// this fraction of it. The same limit applies separately to holds that lead to an examination.
const SUB_BUDGET_SHARE: f64 = 0.2;
/// Minimum distance of a threshold above the prior, in milli-decibans. Prevents holding containers without evidence.
const THRESHOLD_ABOVE_PRIOR_MIN: i32 = 500;
/// Distance above the highest compliant score for a threshold that should hold nothing, in milli-decibans.
const THRESHOLD_MARGIN: i32 = 500;

/// Reduces a trial's evidence to a single "hold score", which can be compared with the object thresholds.
#[derive(Debug, Clone)]
pub(super) struct HoldScorer {
    /// The policy with its object thresholds set too high to trigger.
    policy_without_object_holds: Policy,
    /// The base policy's rules for [`OBJECT_FAMILIES`].
    object_rules: Vec<FamilyRule>,
    now: Timestamp,
}

impl HoldScorer {
    pub(super) fn new(policy: &Policy, now: Timestamp) -> Self {
        let mut policy_without_object_holds = policy.clone();
        let mut object_rules = Vec::new();
        for rule in policy_without_object_holds
            .families
            .iter_mut()
            .filter(|rule| OBJECT_FAMILIES.contains(&rule.family))
        {
            object_rules.push(*rule);
            (rule.review, rule.exam) = (ODDS_LIMIT.cast_signed(), ODDS_LIMIT.cast_signed());
        }
        Self {
            policy_without_object_holds,
            object_rules,
            now,
        }
    }

    /// Returns the highest threshold, relative to the prior, at which the container is held.
    pub(super) fn score(&self, trial: &Trial<'_>) -> i32 {
        let verdict = trial.verdict(&self.policy_without_object_holds, self.now);
        if verdict.tier != Tier::Release {
            return ALWAYS_HELD;
        }
        let can_trigger = |rule: &&FamilyRule| {
            rule.family == OBJECT_FAMILIES[0] || verdict.scores.for_family(rule.family) >= rule.review
        };
        let weights = self.object_rules.iter().filter(can_trigger);
        let weights = weights.map(|rule| verdict.scores.for_family(rule.family).saturating_sub(rule.prior));
        weights.max().unwrap_or(i32::MIN)
    }
}

/// Raises the thresholds for undeclared goods until they use at most `SUB_BUDGET_SHARE` of the hold budget.
pub(super) fn limit_undeclared(policy: &mut Policy, compliant: &[&Trial<'_>], rate: f64, now: Timestamp) {
    let family = ThreatFamily::Undeclared;
    let scores = compliant
        .iter()
        .map(|trial| trial.verdict(policy, now).scores.for_family(family));
    let minimum = threshold_for_count(
        &sorted_descending(scores.collect()),
        hold_budget(compliant.len(), rate * SUB_BUDGET_SHARE),
    );
    for rule in policy.families.iter_mut().filter(|rule| rule.family == family) {
        raise_thresholds_to(rule, minimum, minimum);
    }
}

/// Sets the object thresholds to hold as many containers as `rate` allows. `hold_scores` are the scores of the
/// compliant containers.
pub(super) fn set_object_thresholds(policy: &mut Policy, hold_scores: &[i32], rate: f64) {
    let hold_scores = sorted_descending(hold_scores.to_vec());
    let counts = [
        target_hold_count(&hold_scores, rate),
        hold_budget(hold_scores.len(), rate * SUB_BUDGET_SHARE),
    ];
    let [review, exam] = counts.map(|count| threshold_for_count(&hold_scores, count).max(THRESHOLD_ABOVE_PRIOR_MIN));
    for rule in policy
        .families
        .iter_mut()
        .filter(|rule| OBJECT_FAMILIES.contains(&rule.family))
    {
        if rule.family == OBJECT_FAMILIES[0] {
            rule.exam += rule.prior + review - rule.review;
            rule.review = rule.prior + review;
        }
        raise_thresholds_to(rule, rule.prior + review, rule.prior + exam);
    }
}

/// Returns how many containers to hold, given `hold_scores` in descending order.
///
/// Half of the budget is reserved for score-based holds, even if opaque loads and other unconditional holds exhaust it.
/// Otherwise the policy would detect almost nothing. The result can therefore be up to twice the budget.
fn target_hold_count(hold_scores: &[i32], rate: f64) -> usize {
    let (budget, always_held) = (
        hold_budget(hold_scores.len(), rate),
        hold_scores.partition_point(|hold_score| *hold_score == ALWAYS_HELD),
    );
    (always_held + budget / 2).clamp(budget, 2 * budget)
}

fn raise_thresholds_to(rule: &mut FamilyRule, review: i32, exam: i32) {
    let increase = review.saturating_sub(rule.review).max(0);
    rule.review += increase;
    rule.exam = (rule.exam + increase).max(exam);
}

/// Returns how many of `containers` may be held at `rate`.
pub(super) fn hold_budget(containers: usize, rate: f64) -> usize {
    (containers as f64 * rate + 1e-9) as usize
}

pub(super) fn sorted_descending(mut scores: Vec<i32>) -> Vec<i32> {
    scores.sort_unstable_by(|a, b| b.cmp(a));
    scores
}

/// Returns a threshold that holds at most `count` of the descending `scores`, or only the unconditional holds if they
/// exceed `count`. The threshold is midway between the lowest held score and the highest released score.
pub(super) fn threshold_for_count(scores: &[i32], count: usize) -> i32 {
    let always_held = scores.partition_point(|score| *score == ALWAYS_HELD);
    let Some(highest_released) = scores.get(count.max(always_held)) else {
        return THRESHOLD_ABOVE_PRIOR_MIN;
    };
    match scores[always_held..]
        .iter()
        .take_while(|score| *score > highest_released)
        .last()
    {
        Some(lowest_held) => highest_released.midpoint(*lowest_held).max(highest_released + 1),
        None => highest_released + THRESHOLD_MARGIN,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(scores: &[i32], count: usize) -> usize {
        let threshold = threshold_for_count(scores, count);
        scores.iter().filter(|score| **score >= threshold).count()
    }

    #[test]
    fn threshold_respects_budget_except_for_unconditional_holds() {
        assert_eq!(
            [0, 1, 2, 3, 4].map(|count| held(&[9, 7, 7, 6, -3], count)),
            [0, 1, 1, 3, 4]
        );
        let scores = [ALWAYS_HELD, ALWAYS_HELD, 900, 100];
        assert_eq!([0, 2, 3].map(|count| held(&scores, count)), [2, 2, 3]);
        assert_eq!(hold_budget(30, 0.1), 3);
    }

    #[test]
    fn half_the_budget_is_reserved_for_scores_until_the_total_doubles() {
        let held = |always_held: usize| {
            let hold_scores = sorted_descending(
                (0..100)
                    .map(|index| if index < always_held { ALWAYS_HELD } else { index as i32 })
                    .collect(),
            );
            held(&hold_scores, target_hold_count(&hold_scores, 0.1))
        };
        assert_eq!([0, 5, 9, 17, 25].map(held), [10, 10, 14, 20, 25]);
    }

    #[test]
    fn thresholds_stay_above_the_prior_and_nuclear_is_unchanged() {
        let base = Policy::initial();
        for hold_score in [-40_000, 0, 40_000, ALWAYS_HELD] {
            let mut policy = base.clone();
            set_object_thresholds(&mut policy, &[hold_score; 30], 0.1);
            policy.check().unwrap();
            for (new, old) in policy.families.iter().zip(&base.families) {
                assert!(new.review > new.prior, "{new:?}");
                assert!(new.family == OBJECT_FAMILIES[0] || new.review >= old.review, "{new:?}");
                assert!(new.family != ThreatFamily::Nuclear || new == old, "{new:?}");
            }
        }
    }
}
