//! Converts scores to per-family probabilities. These are for display only and affect no decision.
//!
//! Each threat family, such as weapons, has a score. The calibration table maps the highest score to the probability
//! that the container holds any threat at all, because the individual families are too rare to calibrate. Scores are
//! log-odds, so that probability is then split among the families in proportion to their odds.

use crate::evidence::{ThreatFamily, Weights};
use crate::policy::Policy;

/// 10^(-n / 10) in parts per million, for n from 0 to 10 decibels.
const DECIBEL_RATIOS_PPM: [u64; 11] = [
    1_000_000, 794_328, 630_957, 501_187, 398_107, 316_228, 251_189, 199_526, 158_489, 125_893, 100_000,
];

/// Returns the probability of `family`, in parts per million, if its score were `score`. The calibration table covers
/// only built-in families, so a custom family's score is converted directly from log-odds.
pub(super) fn probability_at_score(policy: &Policy, scores: &Weights, family: ThreatFamily, score: i32) -> u32 {
    if family.custom_name().is_none() {
        return family_probability(policy, &scores.with_weight(family, score), family);
    }
    // Of the two outcomes, threat and no threat, give the likelier a weight of one million. With a negative score, the
    // threat is the rarer outcome.
    let (one_million, rarer_weight) = (DECIBEL_RATIOS_PPM[0], attenuation_ppm(i64::from(score)));
    let threat_weight = if score < 0 { rarer_weight } else { one_million };
    u32::try_from(one_million * threat_weight / (one_million + rarer_weight)).unwrap_or(0)
}

/// Returns the probability of `family` in parts per million, given all scores in milli-decibans.
fn family_probability(policy: &Policy, scores: &Weights, family: ThreatFamily) -> u32 {
    let highest = scores.0.into_iter().max().unwrap_or(0);
    let relative_odds = scores
        .0
        .map(|score| attenuation_ppm(i64::from(highest) - i64::from(score)));
    let total_odds: u64 = relative_odds.iter().sum();
    let family_odds = attenuation_ppm(i64::from(highest) - i64::from(scores.for_family(family)));
    let any_threat_ppm = u64::from(policy.probability_ppm(highest));
    // The total includes the highest score's odds, so it is never 0.
    u32::try_from(any_threat_ppm * family_odds / total_odds.max(1)).unwrap_or(0)
}

/// Returns 10^(-|millidecibels| / 10,000) in parts per million. Interpolates linearly between whole decibels, with an
/// error below 1 %.
fn attenuation_ppm(millidecibels: i64) -> u64 {
    let millidecibels = millidecibels.unsigned_abs();
    let powers_of_ten = u32::try_from(millidecibels / 10_000).unwrap_or(u32::MAX);
    let rest = millidecibels % 10_000;
    let (index, fraction) = ((rest / 1_000) as usize, rest % 1_000);
    let (upper, lower) = (DECIBEL_RATIOS_PPM[index], DECIBEL_RATIOS_PPM[index + 1]);
    let ratio = upper - (upper - lower) * fraction / 1_000;
    ratio
        .checked_div(10_u64.checked_pow(powers_of_ten).unwrap_or(u64::MAX))
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::CalibrationPoint;

    fn policy() -> Policy {
        let point = |score, ppm| CalibrationPoint { score, ppm };
        Policy {
            calibration: vec![point(-40_000, 100), point(-10_000, 200_000), point(10_000, 900_000)],
            ..Policy::initial()
        }
    }

    #[test]
    fn probability_is_split_in_proportion_to_odds() {
        let mut scores = Weights([-30_000; 6]).with_weight(ThreatFamily::People, -10_000);
        let probabilities =
            |scores: &Weights| ThreatFamily::ALL.map(|family| family_probability(&policy(), scores, family));
        // The other five families each have a hundredth of the odds, so the total probability of 0.2 splits into 0.2 /
        // 1.05 for people and 0.002 / 1.05 for each other family.
        let actual = probabilities(&scores);
        assert_eq!(actual[ThreatFamily::People.index()], 190_476);
        assert_eq!(actual[ThreatFamily::Nuclear.index()], 1_904);
        let sum: u32 = actual.iter().sum();
        assert!((199_990..=200_000).contains(&sum), "{sum}");
        // Two families with the same top score get about half each.
        scores = scores.with_weight(ThreatFamily::Weapons, -10_000);
        let actual = probabilities(&scores);
        assert_eq!(
            actual[ThreatFamily::People.index()],
            actual[ThreatFamily::Weapons.index()]
        );
        assert!(
            (97_000..98_100).contains(&actual[ThreatFamily::People.index()]),
            "{actual:?}"
        );
    }

    #[test]
    fn attenuation_is_accurate_to_one_percent() {
        for (millidecibels, expected) in [
            (0_i64, 1_000_000_u64),
            (3_010, 500_000),
            (10_000, 100_000),
            (25_500, 2_818),
            (60_000, 1),
        ] {
            let actual = attenuation_ppm(millidecibels);
            assert!(actual.abs_diff(expected) <= expected / 100, "{millidecibels}: {actual}");
        }
        assert_eq!((attenuation_ppm(70_000), attenuation_ppm(i64::MAX)), (0, 0));
    }

    #[test]
    fn handles_missing_calibration_and_extreme_scores() {
        let uncalibrated = Policy {
            calibration: Vec::new(),
            ..Policy::initial()
        };
        let one_to_ten = Weights([-90_000; 6]).with_weight(ThreatFamily::People, -10_000);
        assert_eq!(
            family_probability(&uncalibrated, &one_to_ten, ThreatFamily::People),
            90_909
        );
        let extreme = Weights([i32::MIN, i32::MAX, 0, 0, 0, 0]);
        assert_eq!(family_probability(&policy(), &extreme, ThreatFamily::ALL[0]), 0);
        assert_eq!(family_probability(&policy(), &extreme, ThreatFamily::ALL[1]), 900_000);
    }
}
