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

use super::scoring::Scored;

/// Maximum miss rate per family. Enforced only while lowering the threshold helps, and for families with at least
/// `THREATS_MIN` samples.
const MISSED_MAX: f64 = 0.5;
const THREATS_MIN: usize = 20;
/// The amount by which a family's threshold is lowered per iteration, in milli-decibans.
const STEP: i64 = 1_000;
const STEPS: usize = 60;

/// Per-family thresholds, in milli-decibans.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Thresholds {
    pub(super) review: [i32; 6],
    pub(super) exam: [i32; 6],
}

/// Returns thresholds that send a fraction `exam` of compliant containers to examination, and a further fraction
/// `review` to review. Holds caused by requirements and findings count against these budgets.
///
/// Families in `kept` are not tuned. Their holds are already included in each sample's `min_tier`, and their entries in
/// the result must be ignored.
pub(super) fn spend(
    scored: &[Scored],
    review: f64,
    exam: f64,
    harm: &[f64; 6],
    kept: &BTreeSet<ThreatFamily>,
) -> Thresholds {
    // Each family's score offset, derived from its miss cost. `None` excludes the family from score-based holds.
    let mut raised = ThreatFamily::ALL.map(|family| {
        let harm = harm.get(family.index()).copied().unwrap_or(1.0);
        let counts = harm > 0.0 && !kept.contains(&family);
        counts.then(|| (10_000.0 * libm::log10(harm)).round() as i64)
    });
    let at = |raised: &[Option<i64>; 6], share, tier| {
        let level = level(scored, raised, share, tier);
        let limit = i64::from(ODDS_LIMIT);
        raised.map(|raised| {
            let threshold = raised.map_or(limit, |raised| level - raised);
            i32::try_from(threshold.clamp(-limit, limit)).unwrap_or(i32::MAX)
        })
    };
    let all = review + exam;
    let mut review = at(&raised, all, Tier::Review);
    let mut best = missed_most(scored, &review, &raised);
    for _ in 0..STEPS {
        let Some((family, missed)) = best.filter(|(_, missed)| *missed > MISSED_MAX) else {
            break;
        };
        let mut tried = raised;
        if let Some(raised) = tried.get_mut(family).and_then(Option::as_mut) {
            *raised += STEP;
        }
        let lowered = at(&tried, all, Tier::Review);
        let now = missed_most(scored, &lowered, &tried);
        // Stop once the adjustment makes another family's miss rate even worse.
        if now.is_some_and(|(other, now)| other != family && now > missed) {
            break;
        }
        (raised, review, best) = (tried, lowered, now);
    }
    // Unconditional reviews count only against the review budget, so the review threshold may exceed the examination
    // threshold. Clamp the latter.
    let exam = at(&raised, exam, Tier::Exam);
    Thresholds {
        review,
        exam: std::array::from_fn(|family| exam[family].max(review[family])),
    }
}

/// Returns the index and miss rate of the family with the highest miss rate.
fn missed_most(scored: &[Scored], review: &[i32; 6], raised: &[Option<i64>; 6]) -> Option<(usize, f64)> {
    let of_family = |family: ThreatFamily| {
        let threats = || scored.iter().filter(|one| one.content == Some(family));
        let counts = raised.get(family.index()).is_some_and(Option::is_some) && threats().count() >= THREATS_MIN;
        let missed = |one: &&Scored| {
            one.least == Tier::Release && one.scores.0.iter().zip(review).all(|(score, review)| score < review)
        };
        let sum = |weights: &mut dyn Iterator<Item = &Scored>| weights.map(|one| one.weight).sum::<f64>();
        counts.then(|| (family.index(), sum(&mut threats().filter(missed)) / sum(&mut threats())))
    };
    let shares = ThreatFamily::ALL.into_iter().filter_map(of_family);
    shares.max_by(|a, b| a.1.total_cmp(&b.1))
}

/// Returns the lowest threshold on offset scores at which at most `share` of compliant containers reach `tier`.
fn level(scored: &[Scored], raised: &[Option<i64>; 6], share: f64, tier: Tier) -> i64 {
    let highest = |one: &Scored| {
        let scores = one.scores.0.iter().zip(raised);
        scores
            .filter_map(|(score, raised)| Some(i64::from(*score) + (*raised)?))
            .max()
    };
    let innocent = || scored.iter().filter(|one| one.content.is_none());
    let mut left = share * innocent().map(|one| one.weight).sum::<f64>();
    let mut open: Vec<(i64, f64)> = Vec::new();
    for one in innocent() {
        match highest(one) {
            _ if one.least >= tier => left -= one.weight,
            Some(score) => open.push((score, one.weight)),
            None => {}
        }
    }
    open.sort_by_key(|(score, _)| std::cmp::Reverse(*score));
    let mut above = None;
    // Containers with the same score can only be held together.
    for tied in open.chunk_by(|a, b| a.0 == b.0) {
        let score = tied.first().map_or(0, |(score, _)| *score);
        left -= tied.iter().map(|(_, weight)| weight).sum::<f64>();
        if left < 0.0 {
            // Use the midpoint between this score and the lowest held score.
            return above.map_or(score + 1, |above| score + (above - score + 1) / 2);
        }
        above = Some(score);
    }
    above.unwrap_or(i64::from(ODDS_LIMIT))
}

#[cfg(test)]
mod tests {
    use super::*;
    use portcullis_domain::evidence::Weights;

    fn one(content: Option<ThreatFamily>, narcotics: i32, nuclear: i32) -> Scored {
        let scores = Weights([-900_000; 6])
            .with(ThreatFamily::Narcotics, narcotics)
            .with(ThreatFamily::Nuclear, nuclear);
        Scored {
            content,
            weight: 1.0,
            scores,
            least: Tier::Release,
        }
    }

    fn held(scored: &[Scored], threshold: [i32; 6]) -> usize {
        let innocent = scored.iter().filter(|one| one.content.is_none());
        let held = innocent.filter(|one| one.scores.0.iter().zip(threshold).any(|(score, t)| *score >= t));
        held.count()
    }

    #[test]
    fn all_families_are_held_from_the_same_odds_on_and_the_budget_is_spent() {
        let scored: Vec<Scored> = (0..1000).map(|i| one(None, i, i - 500)).collect();
        let thresholds = spend(&scored, 0.08, 0.02, &[1.0; 6], &BTreeSet::new());
        assert_eq!(held(&scored, thresholds.review), 100);
        assert_eq!(held(&scored, thresholds.exam), 20);
        assert_eq!(thresholds.review, [900; 6]);
        assert_eq!(thresholds.exam, [980; 6]);
    }

    #[test]
    fn a_family_whose_misses_cost_ten_times_as_much_is_held_at_a_tenth_of_the_odds() {
        let scored: Vec<Scored> = (0..1000).map(|i| one(None, 20 * i, 20 * i - 9_000)).collect();
        let mut harm = [1.0; 6];
        harm[ThreatFamily::Nuclear.index()] = 10.0;
        let thresholds = spend(&scored, 0.10, 0.0, &harm, &BTreeSet::new());
        assert_eq!(thresholds.review[0], thresholds.review[2] + 10_000);
        assert_eq!(held(&scored, thresholds.review), 100);
        harm[ThreatFamily::Narcotics.index()] = 0.0;
        let without = spend(&scored, 0.10, 0.0, &harm, &BTreeSet::new());
        assert_eq!(without.review[0], ODDS_LIMIT as i32, "a zero miss cost disables the threshold");
    }

    #[test]
    fn a_rare_family_does_not_pay_for_a_common_one() {
        // Both families separate well from compliant containers, but nuclear scores are 30 dB lower because the threat
        // is rare.
        let mut scored: Vec<Scored> = (0..2000)
            .map(|i| one(None, 10 * i, 10 * (i * 7 % 2000) - 30_000))
            .collect();
        scored.extend((0..100).map(|i| one(Some(ThreatFamily::Narcotics), 19_000 + 10 * i, -30_000)));
        scored.extend((0..30).map(|i| one(Some(ThreatFamily::Nuclear), 0, -11_200 + 40 * i)));
        let thresholds = spend(&scored, 0.10, 0.0, &[1.0; 6], &BTreeSet::new());
        let missed = |family: ThreatFamily| {
            let of_it = || scored.iter().filter(|one| one.content == Some(family));
            let held = |one: &&Scored| one.scores.0.iter().zip(thresholds.review).any(|(score, t)| *score >= t);
            1.0 - of_it().filter(held).count() as f64 / of_it().count() as f64
        };
        assert!(missed(ThreatFamily::Nuclear) <= MISSED_MAX, "{thresholds:?}");
        assert!(missed(ThreatFamily::Narcotics) <= MISSED_MAX, "{thresholds:?}");
        assert!(held(&scored, thresholds.review) <= 200);
    }

    #[test]
    fn what_must_be_held_anyway_is_paid_from_the_budget() {
        let mut scored: Vec<Scored> = (0..1000).map(|i| one(None, i, 0)).collect();
        let free = spend(&scored, 0.10, 0.0, &[1.0; 6], &BTreeSet::new());
        for held in scored.iter_mut().take(60) {
            held.least = Tier::Review;
        }
        let paid = spend(&scored, 0.10, 0.0, &[1.0; 6], &BTreeSet::new());
        assert_eq!(paid.review[0] - free.review[0], 60);
    }
}
