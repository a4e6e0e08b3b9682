//! Summarises a model's training data and detects items that fall outside it.

use super::input::{Input, Inputs};
use super::item::{DeclaredItem, Field};
use super::tables::{CategoryTable, MISSING};
use super::{Feature, InvalidModel, ModelParts, RiskModel, Score};

/// The currency of the simulator's prices.
pub const SIMULATED_CURRENCY: &str = "EUR";

/// Models in the oldest format (algorithm version 1) record no feature ranges, so ranges are estimated as the outermost
/// split thresholds plus this margin, in milli-decibans (a factor of ten).
const THRESHOLD_MARGIN: i32 = 10_000;
/// If a table has at least this many categories that occurred exactly once, new categories were common in training. The
/// model has then learned how to score a category that it has never seen.
const MIN_SINGLETONS: usize = 100;

/// A summary of a model's training data. Models that have one were trained with randomly dropped inputs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrainingData {
    /// ISO 4217 currency of the prices, if known.
    pub currency: Option<String>,
    /// Minimum and maximum value of each feature.
    pub ranges: Vec<(i32, i32)>,
}

impl TrainingData {
    pub(super) fn check(&self, parts: &ModelParts) -> Result<(), InvalidModel> {
        let is_currency_code = |code: &String| code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_uppercase());
        let reason = if self.ranges.len() != parts.features.len() {
            format!("{} ranges for {} features", self.ranges.len(), parts.features.len())
        } else if !self.currency.iter().all(is_currency_code) {
            "the currency is not an ISO 4217 code, such as EUR".to_owned()
        } else {
            return Ok(());
        };
        Err(InvalidModel { why: reason })
    }
}

/// Precomputed dependencies and training coverage of one feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FeatureCoverage {
    /// The inputs that the feature depends on.
    pub(super) inputs: Inputs,
    /// Whether a manifest alone is enough to compute the feature.
    in_manifest: bool,
    /// Whether unseen categories were common for the feature's table in training.
    handles_unseen: bool,
    /// Minimum and maximum value in training.
    pub(super) range: (i32, i32),
}

impl FeatureCoverage {
    pub(super) fn for_features(parts: &ModelParts) -> Vec<Self> {
        let handles_unseen: Vec<bool> = parts.categories.iter().map(has_many_singletons).collect();
        let mut thresholds: Vec<Option<(i32, i32)>> = vec![None; parts.features.len()];
        let splits = parts
            .trees
            .iter()
            .flat_map(|tree| &tree.nodes)
            .filter_map(|node| node.split);
        for split in splits.filter(|split| split.threshold != MISSING) {
            if let Some(range) = thresholds.get_mut(usize::from(split.feature)) {
                let (low, high) = range.unwrap_or((split.threshold, split.threshold));
                *range = Some((low.min(split.threshold), high.max(split.threshold)));
            }
        }
        let feature_coverage = |(feature, thresholds): (&Feature, Option<(i32, i32)>)| {
            let fields = feature.fields(&parts.categories, &parts.prices);
            let table = feature.category_table().map(usize::from);
            Self {
                inputs: feature.inputs(&parts.categories, &parts.prices),
                in_manifest: *feature != Feature::TaxRate
                    && fields.iter().all(|field| Input::for_field(*field).is_some()),
                handles_unseen: table.is_some_and(|table| handles_unseen.get(table) == Some(&true)),
                range: thresholds.map_or((i32::MIN, i32::MAX), |(low, high)| {
                    (
                        low.saturating_sub(THRESHOLD_MARGIN),
                        high.saturating_add(THRESHOLD_MARGIN),
                    )
                }),
            }
        };
        parts.features.iter().zip(thresholds).map(feature_coverage).collect()
    }
}

fn has_many_singletons(table: &CategoryTable) -> bool {
    table.categories.iter().filter(|category| category.count == 1).count() >= MIN_SINGLETONS
}

impl RiskModel {
    /// Returns the ISO 4217 currency of the training prices, if known.
    pub fn currency(&self) -> Option<&str> {
        match &self.training_data {
            Some(data) => data.currency.as_deref(),
            None => self.is_simulated().then_some(SIMULATED_CURRENCY),
        }
    }

    /// Returns whether any feature depends on `input`.
    pub(crate) fn uses_input(&self, input: Input) -> bool {
        self.coverage.iter().any(|feature| feature.inputs.contains(input))
    }

    /// Returns whether the training data covers the item's value for `input`.
    pub(crate) fn training_data_covers(&self, input: Input, item: &DeclaredItem) -> bool {
        let was_seen_in_training = |field| {
            self.table_for_field(field)
                .is_none_or(|table| table.look_up(item).is_some())
        };
        let in_range = |is_relevant: fn(&Feature) -> bool| {
            let features = self.parts.features.iter().zip(&self.coverage);
            features
                .filter(|(feature, _)| is_relevant(feature) && self.has_reference_price(**feature, item))
                .all(|(feature, FeatureCoverage { range, .. })| {
                    let value = feature.value(item, &[], &self.parts.prices);
                    value == MISSING || (range.0..=range.1).contains(&value)
                })
        };
        match input {
            Input::Code => was_seen_in_training(Field::Hs6),
            Input::Origin => was_seen_in_training(Field::Origin),
            Input::Departure => was_seen_in_training(Field::Departure),
            Input::Mass => in_range(|feature| *feature == Feature::Mass),
            Input::Price => {
                in_range(|feature| matches!(feature, Feature::Price | Feature::UnitPrice | Feature::Overprice(_)))
            }
        }
    }

    /// Returns whether new commodity codes were common in training. If not, an unseen code means that the goods are of
    /// a kind that the training data does not cover.
    pub(crate) fn handles_unseen_commodity_codes(&self) -> bool {
        self.table_for_field(Field::Hs6).is_none_or(has_many_singletons)
    }

    /// Scores a manifest item. Unlike [`score`](Self::score), averages over features that a manifest cannot supply or
    /// that have no matching table entry.
    pub(crate) fn score_manifest_item(&self, item: &DeclaredItem) -> Score {
        self.score_usable_features(item, |feature, coverage, lookups| {
            let lookup = feature
                .category_table()
                .and_then(|index| lookups.get(usize::from(index)));
            let category_is_usable = coverage.handles_unseen || lookup.is_none_or(|lookup| lookup.is_seen());
            coverage.in_manifest && category_is_usable && self.has_reference_price(feature, item)
        })
    }

    /// Returns false only if the feature needs a median price and its table has none for the item.
    fn has_reference_price(&self, feature: Feature, item: &DeclaredItem) -> bool {
        let table = feature
            .price_table()
            .and_then(|index| self.parts.prices.get(usize::from(index)));
        table.is_none_or(|table| table.look_up(item).is_some())
    }

    fn table_for_field(&self, field: Field) -> Option<&CategoryTable> {
        self.parts.categories.iter().find(|table| table.fields == [field])
    }
}
