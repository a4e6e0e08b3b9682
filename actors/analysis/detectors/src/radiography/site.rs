//! A model trained on one site's own scans. Detects added objects and compares the load with the declared goods.
//!
//! The pipeline proposes salient windows (`proposals`), extracts their features (`candidates`, `matching`) and scores
//! them with boosted trees. An image's score is its highest window score. A linear calibration, fitted on held-out
//! scans, converts the score to a likelihood ratio.

pub(super) mod candidates;
pub(super) mod goods_match;
mod matching;
mod planes;
mod proposals;
pub(super) mod structure;
pub(super) mod structure_match;

use portcullis_domain::codec::{Canonical, CodecError, Reader};

use self::candidates::{CANDIDATE_FEATURE_COUNT, Candidate};
use self::goods_match::{GoodsMatcher, MAX_REFERENCE_SCANS};
use crate::tree::{self, Tree, check_count, put_trees, take_trees};

/// Natural-log odds of one milli-deciban.
const MILLI_DECIBAN: f64 = std::f64::consts::LN_10 / 10_000.0;
/// Bound on the result of `SiteModelParts::rank_weight`, as a natural log (6 dB).
const MAX_RANK_WEIGHT: f64 = 1.38;
/// Maximum number of trees used to shortlist candidates.
const MAX_SHORTLIST_TREES: usize = 200;
/// Number of candidates on the shortlist, unless the caller asks for more.
const SHORTLIST_LEN: usize = 48;

/// A linear map from a score to a natural-log likelihood ratio.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinearMap {
    /// Slope, in thousandths.
    pub slope: i32,
    /// Intercept, in thousandths.
    pub offset: i32,
}

impl LinearMap {
    /// Creates a linear map from its slope and offset.
    pub fn new(slope: f64, offset: f64) -> Self {
        let [slope, offset] = [slope, offset].map(super::features::to_thousandths);
        Self { slope, offset }
    }

    fn evaluate(self, score: f64) -> f64 {
        (f64::from(self.offset) + f64::from(self.slope) * score) / 1_000.0
    }

    /// Returns the likelihood ratio. It approaches `cap` asymptotically instead of being clamped, so a higher score
    /// still gives a higher ratio.
    fn likelihood_ratio(self, score: f64, cap: f64) -> f64 {
        1.0 / (libm::exp(-self.evaluate(score)) + 1.0 / cap)
    }
}

impl Canonical for LinearMap {
    fn put(&self, out: &mut Vec<u8>) {
        [self.slope, self.offset].put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let [slope, offset] = <[i32; 2]>::take(from)?;
        Ok(Self { slope, offset })
    }
}

/// Boosted trees over the features of a candidate.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Classifier {
    /// Base score, in milli-decibans.
    pub bias: i32,
    /// Trees whose leaf values are added to the bias.
    pub trees: Vec<Tree>,
}

impl Classifier {
    /// Returns the natural-log odds that a candidate shows an object, assuming that objects are as common as in the
    /// training set.
    pub fn score(&self, candidate: &Candidate) -> f64 {
        self.log_odds(self.trees.iter().filter_map(|tree| leaf_value(tree, candidate)).sum())
    }

    /// Returns the top `count` candidates with their scores, highest first. Shortlisting with a subset of the trees
    /// saves most of the run time.
    pub(super) fn top_candidates<T>(&self, candidates: Vec<(Candidate, T)>, count: usize) -> Vec<(f64, T)> {
        let step = self.trees.len().div_ceil(MAX_SHORTLIST_TREES).max(1);
        let shortlist = self.ranked(candidates, step).take(SHORTLIST_LEN.max(count));
        let best = self.ranked(shortlist.map(|(_, entry)| entry).collect(), 1).take(count);
        best.map(|(sum, (_, payload))| (self.log_odds(sum), payload)).collect()
    }

    /// Scores candidates with every `step`th tree, in milli-decibans, and returns them highest first.
    fn ranked<T>(&self, candidates: Vec<(Candidate, T)>, step: usize) -> impl Iterator<Item = (f64, (Candidate, T))> {
        let mut ranked = Vec::from_iter(candidates.into_iter().map(|entry| (0.0_f64, entry)));
        // Trees are the outer loop because the whole ensemble does not fit in the CPU cache.
        for tree in self.trees.iter().step_by(step) {
            for (sum, (candidate, _)) in &mut ranked {
                *sum += leaf_value(tree, candidate).unwrap_or(0.0);
            }
        }
        ranked.sort_by(|a, b| b.0.total_cmp(&a.0));
        ranked.into_iter()
    }

    fn log_odds(&self, sum: f64) -> f64 {
        (f64::from(self.bias) + sum) * MILLI_DECIBAN
    }
}

/// Returns the value of the leaf that a candidate reaches, in milli-decibans.
fn leaf_value(tree: &Tree, candidate: &Candidate) -> Option<f64> {
    let mut node = tree.nodes.first()?;
    while let Some(split) = node.split {
        let goes_left = i32::from(*candidate.features.get(usize::from(split.feature))?) <= split.threshold;
        node = tree
            .nodes
            .get(usize::from(if goes_left { split.left } else { split.right }))?;
    }
    Some(f64::from(node.value))
}

/// The trained parameters of a site model.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SiteModelParts {
    /// Scores candidates.
    pub classifier: Classifier,
    /// Maps an image score to the likelihood ratio of a visible object.
    pub calibration: LinearMap,
    /// Cap on the likelihood ratio, based on the number of compliant scans.
    pub ratio_max: u32,
    /// Share of hidden objects that are visible in a scan, in thousandths.
    pub shown: u16,
    /// Maps an image score to its rank among compliant scans: 0 near their median, 1 at their 90th percentile.
    pub ranking: LinearMap,
    /// Reference data for goods matching, or `None` if too few scans had a Harmonised System heading (the first four
    /// digits of a commodity code).
    pub goods: Option<GoodsMatcher>,
}

impl SiteModelParts {
    pub(super) fn check(&self) -> Result<(), String> {
        tree::check_sizes(&self.classifier.trees)?;
        for (index, tree) in self.classifier.trees.iter().enumerate() {
            tree.check(CANDIDATE_FEATURE_COUNT)
                .map_err(|reason| format!("tree {index}: {reason}"))?;
        }
        let visible_permille = self.shown;
        if self.ratio_max == 0 || visible_permille >= 1_000 {
            return Err("the calibration is out of range".to_owned());
        }
        let references = self.goods.as_ref().map_or(0, |goods| goods.references.len());
        check_count("reference scans", references, MAX_REFERENCE_SCANS)
    }

    /// Returns the natural-log likelihood ratio of a hidden object. `plausibility` is the fraction of such objects that
    /// would resemble the scored object.
    pub(super) fn log_ratio(&self, score: f64, plausibility: f64) -> f64 {
        let visible_share = f64::from(self.shown) / 1_000.0;
        libm::log(
            1.0 - visible_share
                + visible_share * plausibility * self.calibration.likelihood_ratio(score, f64::from(self.ratio_max)),
        )
    }

    /// Returns a weight based only on rank: 0 for the median compliant scan, 3 dB at the 90th percentile, at most 6 dB.
    ///
    /// A policy can only hold a container for inspection if its evidence has positive weight. A site may want to hold
    /// the most suspicious 10 % of containers, but the likelihood ratio at that percentile is often below 1, which is a
    /// negative weight. Without the rank weight, no threshold could hold that many.
    pub(super) fn rank_weight(&self, score: f64) -> f64 {
        let rank = self.ranking.evaluate(score);
        MAX_RANK_WEIGHT * rank / (1.0 + rank.abs())
    }
}

impl Canonical for SiteModelParts {
    fn put(&self, out: &mut Vec<u8>) {
        self.classifier.bias.put(out);
        put_trees(&self.classifier.trees, out);
        self.calibration.put(out);
        self.ratio_max.put(out);
        self.shown.put(out);
        self.ranking.put(out);
        self.goods.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            classifier: Classifier {
                bias: i32::take(from)?,
                trees: take_trees(from)?,
            },
            calibration: LinearMap::take(from)?,
            ratio_max: u32::take(from)?,
            shown: u16::take(from)?,
            ranking: LinearMap::take(from)?,
            goods: Canonical::take(from)?,
        })
    }
}
