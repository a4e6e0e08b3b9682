//! The policy section that selects X-ray images for review by an analyst.

use super::check::{CheckResult, invalid_field};
use super::{CERTAIN_PPM, ODDS_LIMIT, RULES_MAX};
use crate::base::codec::canonical;
use crate::base::id::RuleName;

/// The longest timeout, in seconds: a week.
const TIME_MAX_S: u32 = 7 * 24 * 3600;

/// Selects the images that need an analyst's verdict before a release. An image is selected if any criterion matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageReviewPolicy {
    /// The share of all images that is selected at random, in millionths. 1,000,000 selects every image.
    pub share_ppm: u32,
    /// Selects an image if the fused score of any built-in family reaches this threshold, in milli-decibans.
    pub score_from: Option<i32>,
    /// Selects the images of containers matched by these targeting rules. Sorted and unique.
    pub rules: Vec<RuleName>,
    /// The share of verdicts that get a blind second reading, in millionths.
    pub second_read_ppm: u32,
    /// The time allowed for a verdict, in seconds. On timeout, the image is unassigned and the analyst goes off duty.
    pub timeout_s: u32,
    /// How long an image may wait before an alarm is raised, in seconds.
    pub overdue_s: u32,
    /// Whether a released container stays released while a new image of it is reviewed. Needs cluster version 6.
    pub drive_on: bool,
}

canonical!(struct ImageReviewPolicy { share_ppm, score_from, rules, second_read_ppm, timeout_s, overdue_s } besides { drive_on });

/// Selects no images. These defaults also apply to reviews that are still open when a policy drops the section.
impl Default for ImageReviewPolicy {
    fn default() -> Self {
        Self {
            share_ppm: 0,
            score_from: None,
            rules: Vec::new(),
            second_read_ppm: 0,
            timeout_s: 600,
            overdue_s: 3600,
            drive_on: false,
        }
    }
}

impl ImageReviewPolicy {
    pub(super) fn check(&self) -> CheckResult {
        for (name, ppm) in [("share", self.share_ppm), ("second_read", self.second_read_ppm)] {
            if ppm > CERTAIN_PPM {
                return invalid_field(format!("image_review.{name}"), detail!("value-above-100-percent"));
            }
        }
        for (name, seconds) in [("timeout_s", self.timeout_s), ("overdue_s", self.overdue_s)] {
            if !(1..=TIME_MAX_S).contains(&seconds) {
                return invalid_field(
                    format!("image_review.{name}"),
                    detail!("policy-review-time-range", max_s = TIME_MAX_S),
                );
            }
        }
        if self.score_from.is_some_and(|score| score.unsigned_abs() > ODDS_LIMIT) {
            return invalid_field(
                "image_review.score_from",
                detail!("policy-threshold-range", max = ODDS_LIMIT),
            );
        }
        if self.rules.len() > RULES_MAX || !self.rules.is_sorted_by(|a, b| a < b) {
            return invalid_field(
                "image_review.rules",
                detail!("policy-review-rules-invalid", max = RULES_MAX),
            );
        }
        if self.share_ppm == 0 && self.score_from.is_none() && self.rules.is_empty() {
            return invalid_field("image_review", detail!("policy-review-empty"));
        }
        Ok(())
    }

    /// Returns whether this policy could skip a first or second reading that `old` requires.
    pub fn is_weaker_than(&self, old: &Self) -> bool {
        let relaxes_score_threshold = old
            .score_from
            .is_some_and(|old| self.score_from.is_none_or(|new| new > old));
        let drops_rule = old.rules.iter().any(|rule| !self.rules.contains(rule));
        self.share_ppm < old.share_ppm
            || (self.drive_on && !old.drive_on && *old != Self::default())
            || self.second_read_ppm < old.second_read_ppm
            || (self.share_ppm < CERTAIN_PPM && (relaxes_score_threshold || drops_rule))
    }
}
