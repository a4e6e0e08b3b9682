//! A model that was trained on one site's own scans: it finds added objects, and compares the load with the declared goods.
//!
//! Windows that stand out are proposed (`proposals`), described (`candidates`, `matching`) and scored by boosted trees. The score of
//! an image is that of its best window. It becomes a likelihood ratio by a line that was fitted on scans that the trees had not seen.

pub(super) mod candidates;
pub(super) mod goods_match;
mod matching;
mod planes;
mod proposals;
pub(super) mod structure;
pub(super) mod structure_match;

use portcullis_domain::codec::{Canonical, CodecError, Reader};

use self::candidates::{Candidate, FEATURES};
use self::goods_match::{GoodsMatch, REFERENCES_MAX};
use crate::tree::{self, Tree, put_trees, take_trees, within};

/// Natural-log odds of one milli-deciban.
const MILLI_DECIBAN: f64 = std::f64::consts::LN_10 / 10_000.0;
/// The ranking weight stays within this, natural log: 6 dB.
const RANKING_MAX: f64 = 1.38;
/// The most trees that shortlist candidates, and the length of the list.
const SHORTLIST: (usize, usize) = (200, 48);

/// A straight line from a score to a natural-log likelihood ratio.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Line {
    /// Thousandths.
    pub slope: i32,
    /// Thousandths.
    pub offset: i32,
}

impl Line {
    /// The line with this slope and offset.
    pub fn new(slope: f64, offset: f64) -> Self {
        let [slope, offset] = [slope, offset].map(super::features::thousandths);
        Self { slope, offset }
    }

    fn at(self, score: f64) -> f64 {
        (f64::from(self.offset) + f64::from(self.slope) * score) / 1_000.0
    }

    /// The likelihood ratio. It approaches `most` without reaching it, so that scores keep their order.
    fn ratio(self, score: f64, most: f64) -> f64 {
        1.0 / (libm::exp(-self.at(score)) + 1.0 / most)
    }
}

impl Canonical for Line {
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
    /// The score before any tree, milli-decibans.
    pub bias: i32,
    /// The trees.
    pub trees: Vec<Tree>,
}

impl Classifier {
    /// Natural-log odds, among the training examples, that a candidate shows an object.
    pub fn score(&self, candidate: &Candidate) -> f64 {
        self.log_odds(self.trees.iter().filter_map(|tree| leaf(tree, candidate)).sum())
    }

    /// The best candidates with their scores, the highest first. A sample of the trees shortlists them, which saves most of the time.
    pub(super) fn best<T>(&self, found: Vec<(Candidate, T)>, count: usize) -> Vec<(f64, T)> {
        let step = self.trees.len().div_ceil(SHORTLIST.0).max(1);
        let shortlist = self.ranked(found, step).take(SHORTLIST.1.max(count));
        let best = self.ranked(shortlist.map(|(_, one)| one).collect(), 1).take(count);
        best.map(|(sum, (_, with))| (self.log_odds(sum), with)).collect()
    }

    /// With the sum of every `step`th tree in milli-decibans, the highest first.
    fn ranked<T>(&self, found: Vec<(Candidate, T)>, step: usize) -> impl Iterator<Item = (f64, (Candidate, T))> {
        let mut ranked = Vec::from_iter(found.into_iter().map(|one| (0.0_f64, one)));
        // Tree by tree, because all of them do not fit into the cache.
        for tree in self.trees.iter().step_by(step) {
            for (sum, (candidate, _)) in &mut ranked {
                *sum += leaf(tree, candidate).unwrap_or(0.0);
            }
        }
        ranked.sort_by(|a, b| b.0.total_cmp(&a.0));
        ranked.into_iter()
    }

    fn log_odds(&self, sum: f64) -> f64 {
        (f64::from(self.bias) + sum) * MILLI_DECIBAN
    }
}

/// The value of the leaf that a candidate reaches, milli-decibans.
fn leaf(tree: &Tree, candidate: &Candidate) -> Option<f64> {
    let mut node = tree.nodes.first()?;
    while let Some(split) = node.split {
        let left = i32::from(*candidate.features.get(usize::from(split.feature))?) <= split.threshold;
        node = tree
            .nodes
            .get(usize::from(if left { split.left } else { split.right }))?;
    }
    Some(f64::from(node.value))
}

/// What a site model is made of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SiteParts {
    /// Scores candidates.
    pub classifier: Classifier,
    /// From the score of an image to the likelihood ratio of an object that shows.
    pub calibration: Line,
    /// No likelihood ratio is trusted beyond this, given the number of honest scans.
    pub ratio_max: u32,
    /// Share of the objects that show at all, thousandths.
    pub shown: u16,
    /// From the score of an image to its rank among honest ones: 0 at about their median, 1 where a tenth score higher.
    pub ranking: Line,
    /// What the site's goods look like; none if too few scans had a heading.
    pub goods: Option<GoodsMatch>,
}

impl SiteParts {
    pub(super) fn check(&self) -> Result<(), String> {
        tree::check_sizes(&self.classifier.trees)?;
        for (at, tree) in self.classifier.trees.iter().enumerate() {
            tree.check(FEATURES).map_err(|why| format!("tree {at}: {why}"))?;
        }
        if self.ratio_max == 0 || self.shown >= 1_000 {
            return Err("the calibration is out of range".to_owned());
        }
        let references = self.goods.as_ref().map_or(0, |goods| goods.references.len());
        within("reference scans", references, REFERENCES_MAX)
    }

    /// Natural-log likelihood ratio of a hidden object, if a share of such objects would look like the one with this score.
    pub(super) fn log_ratio(&self, score: f64, fit: f64) -> f64 {
        let shown = f64::from(self.shown) / 1_000.0;
        libm::log(1.0 - shown + shown * fit * self.calibration.ratio(score, f64::from(self.ratio_max)))
    }

    /// A weight by rank alone: 0 for the median honest scan, 3 dB where a tenth score higher, never more than 6 dB.
    ///
    /// A policy holds only above the weight of no evidence, and the likelihood ratio at a hold rate of 10 % is often below 1.
    /// Without this, no threshold could reach that rate.
    pub(super) fn by_rank(&self, score: f64) -> f64 {
        let rank = self.ranking.at(score);
        RANKING_MAX * rank / (1.0 + rank.abs())
    }
}

impl Canonical for SiteParts {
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
            calibration: Line::take(from)?,
            ratio_max: u32::take(from)?,
            shown: u16::take(from)?,
            ranking: Line::take(from)?,
            goods: Canonical::take(from)?,
        })
    }
}
