//! How risky a declared goods item is, by a model learned from past outcomes, as an exact sum of integers.
//!
//! The model is a sum of decision trees over numbers that tables and logarithms give. Every node of a tree has a value in
//! milli-decibans; a step from a node to its child is worth the difference, and is put down to the feature that the node
//! asks about. The steps of one walk telescope, so the bias and one contribution for each feature add up to the score
//! without a remainder: what an officer reads is all that was decided on.
//!
//! A value that the model never saw takes the odds of all declarations, has no count, and sets the feature
//! "never seen". A missing [`Input`] is not a value: a model that records its [`TrainingData`] was trained with inputs left out
//! at random, and has branches for that; in any other, a split on what is missing is averaged over both ways. Either way, a feature
//! that is missing contributes nothing.
//!
//! Training is elsewhere; this module only scores.

mod bytes;
mod feature;
mod input;
mod item;
mod tables;
mod training_data;

#[cfg(test)]
mod tests;

use portcullis_domain::codec::to_bytes;
use portcullis_domain::id::Digest;
use portcullis_domain::model::is_simulated_name;
use thiserror::Error;

pub use crate::tree::{NODE_LIMIT, Node, Split, Tree};
pub use feature::{Feature, Known};
pub use input::{Input, Inputs};
pub use item::{DeclaredItem, Field};
pub use tables::{Category, CategoryTable, MISSING, PriceTable, UsualPrice, log_quantity, log_unit_price};
pub use training_data::{SIMULATED_CURRENCY, TrainingData};

use training_data::Coverage;

/// The latest version of the way of scoring; a model of a later one is refused. Models of version 1 record no [`TrainingData`].
pub const ALGORITHM: u16 = 2;

/// No walk through all trees may add up to more than this without signs, in milli-decibans. It keeps every sum far inside 32
/// bits, however the walk goes.
pub const SUM_LIMIT: i64 = 1_000_000_000;

/// Why parts do not make a model.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("not a risk model: {why}")]
pub struct InvalidModel {
    why: String,
}

/// What a model is made of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModelParts {
    /// For people: what it was learned from.
    pub name: String,
    /// What is known about values without order.
    pub categories: Vec<CategoryTable>,
    /// Usual prices.
    pub prices: Vec<PriceTable>,
    /// What the trees ask about.
    pub features: Vec<Feature>,
    /// Odds of fraud among everything that it was learned from, in milli-decibans: a score above it speaks for fraud.
    pub prior: i32,
    /// The score before any tree, in milli-decibans of odds.
    pub bias: i32,
    /// The trees.
    pub trees: Vec<Tree>,
}

/// A model that was checked. Immutable; known by the digest of its canonical bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RiskModel {
    parts: ModelParts,
    training_data: Option<TrainingData>,
    names: Vec<String>,
    coverage: Vec<Coverage>,
}

/// How risky an item is, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Score {
    /// Odds of fraud, in milli-decibans: the bias and all contributions.
    pub total: i32,
    /// What every item starts with.
    pub bias: i32,
    /// What each feature adds, in the order of [`RiskModel::feature_names`].
    pub contributions: Vec<i32>,
}

impl Score {
    /// Probability of fraud in millionths.
    pub fn probability_ppm(&self) -> u32 {
        probability_ppm(self.total)
    }
}

/// The probability in millionths that odds in milli-decibans stand for.
pub fn probability_ppm(odds: i32) -> u32 {
    let exponent = -f64::from(odds) / 10_000.0;
    libm::round(1_000_000.0 / (1.0 + libm::pow(10.0, exponent))) as u32
}

impl RiskModel {
    /// Checks the parts: sizes, sorted tables, features whose tables are there, and trees that are trees.
    pub fn new(parts: ModelParts) -> Result<Self, InvalidModel> {
        check(&parts).map_err(|why| InvalidModel { why })?;
        let names = parts
            .features
            .iter()
            .map(|feature| feature.words(&parts.categories, &parts.prices, is_simulated_name(&parts.name)))
            .collect();
        Ok(Self {
            coverage: Coverage::of_features(&parts),
            parts,
            training_data: None,
            names,
        })
    }

    /// Records the data that it was trained on, with inputs left out.
    pub fn trained_on(mut self, data: TrainingData) -> Result<Self, InvalidModel> {
        data.check(&self.parts)?;
        for (feature, range) in self.coverage.iter_mut().zip(&data.ranges) {
            feature.range = *range;
        }
        self.training_data = Some(data);
        Ok(self)
    }

    /// Records the currency of the prices that it was trained on, an ISO 4217 code.
    pub fn priced_in(mut self, currency: &str) -> Result<Self, InvalidModel> {
        let data = self.training_data.take().ok_or_else(|| InvalidModel {
            why: "a model of algorithm 1 cannot record a currency; retrain it".to_owned(),
        })?;
        self.trained_on(TrainingData {
            currency: Some(currency.to_owned()),
            ..data
        })
    }

    /// Whether it records what it was trained on, which models of 0.2.0 do not.
    pub(crate) fn records_training(&self) -> bool {
        self.training_data.is_some()
    }

    pub(crate) fn is_simulated(&self) -> bool {
        is_simulated_name(&self.parts.name)
    }

    /// What it is made of.
    pub fn parts(&self) -> &ModelParts {
        &self.parts
    }

    /// What decisions name it by.
    pub fn digest(&self) -> Digest {
        Digest::of(&to_bytes(self))
    }

    /// The features in words, in the order of a score's contributions.
    pub fn feature_names(&self) -> &[String] {
        &self.names
    }

    /// Scores one item.
    pub fn score(&self, item: &DeclaredItem) -> Score {
        self.score_with(item, |_, _, _| true)
    }

    /// Scores an item by the features that are `usable`, averaging over the others.
    fn score_with(&self, item: &DeclaredItem, usable: impl Fn(Feature, &Coverage, &[Known<'_>]) -> bool) -> Score {
        let ModelParts {
            categories,
            prices,
            features,
            bias,
            trees,
            ..
        } = &self.parts;
        let known: Vec<Known<'_>> = categories.iter().map(|table| Known::new(table, item)).collect();
        let missing = Inputs::missing_from(item);
        let value = |(feature, coverage): (&Feature, &Coverage)| match coverage.inputs.intersects(missing) {
            true => self.training_data.is_some().then_some(MISSING),
            false => usable(*feature, coverage, &known).then(|| feature.value(item, &known, prices)),
        };
        let values: Vec<Option<i32>> = features.iter().zip(&self.coverage).map(value).collect();
        let mut contributions = contributions(trees, &values);
        // Inputs were left out at random, so what the step into their branch is worth is noise.
        for (contribution, coverage) in contributions.iter_mut().zip(&self.coverage) {
            if coverage.inputs.intersects(missing) {
                *contribution = 0;
            }
        }
        Score {
            total: bias + contributions.iter().sum::<i32>(),
            bias: *bias,
            contributions,
        }
    }

    /// What moved a score, in words: the `most` largest contributions of either sign, the largest first.
    pub fn explain(&self, score: &Score, most: usize) -> Vec<(&str, i32)> {
        let mut terms: Vec<(&str, i32)> = self
            .names
            .iter()
            .map(String::as_str)
            .zip(score.contributions.iter().copied())
            .filter(|(_, weight)| *weight != 0)
            .collect();
        terms.sort_by_key(|(_, weight)| std::cmp::Reverse(weight.unsigned_abs()));
        terms.truncate(most);
        terms
    }
}

/// What each feature adds in all trees. Averages need only the four basic operations, which round alike on every platform.
fn contributions(trees: &[Tree], values: &[Option<i32>]) -> Vec<i32> {
    if let Some(values) = values.iter().copied().collect::<Option<Vec<i32>>>() {
        let mut shares = vec![0; values.len()];
        for tree in trees {
            tree.walk(&values, &mut shares);
        }
        return shares;
    }
    let mut shares = vec![0.0; values.len()];
    for tree in trees {
        tree.walk_averaging(values, &mut shares);
    }
    shares.into_iter().map(|share| libm::round(share) as i32).collect()
}

fn check(parts: &ModelParts) -> Result<(), String> {
    bytes::check_sizes(parts)?;
    for (at, table) in parts.categories.iter().enumerate() {
        if !table.categories.is_sorted_by(|a, b| a.key < b.key) {
            return Err(format!("category table {at} is unsorted or has a duplicate value"));
        }
    }
    for (at, table) in parts.prices.iter().enumerate() {
        if !table.prices.is_sorted_by(|a, b| a.key < b.key) {
            return Err(format!("price table {at} is unsorted or has a duplicate value"));
        }
    }
    for (at, feature) in parts.features.iter().enumerate() {
        let category = feature
            .category_table()
            .is_some_and(|table| usize::from(table) >= parts.categories.len());
        let price = feature
            .price_table()
            .is_some_and(|table| usize::from(table) >= parts.prices.len());
        if category || price {
            return Err(format!("feature {at} refers to a table that does not exist"));
        }
    }
    let mut sum = i64::from(parts.bias).abs() + i64::from(parts.prior).abs();
    for (at, tree) in parts.trees.iter().enumerate() {
        sum += tree
            .check(parts.features.len())
            .map_err(|why| format!("tree {at}: {why}"))?;
    }
    if sum > SUM_LIMIT {
        return Err(format!(
            "the trees can add up to {sum} milli-decibans; at most {SUM_LIMIT} are allowed"
        ));
    }
    Ok(())
}
