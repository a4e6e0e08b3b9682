//! What a model knows about its training data, and whether an item is like them.

use super::input::{Input, Inputs};
use super::item::{DeclaredItem, Field};
use super::tables::{CategoryTable, MISSING};
use super::{Feature, InvalidModel, ModelParts, RiskModel, Score};

/// The currency of the simulator's prices.
pub const SIMULATED_CURRENCY: &str = "EUR";

/// A model of algorithm 1 records no ranges. Its training data are taken to reach this far beyond the outermost thresholds of its
/// trees, in milli-decibans: a factor of ten.
const BEYOND_THRESHOLDS: i32 = 10_000;
/// With so many values that were seen only once, training has met enough new values to know what they mean.
const SINGLETONS_LEAST: usize = 100;

/// What a model records about its training data. Such a model was trained with inputs left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrainingData {
    /// ISO 4217 code of the prices, if it is known.
    pub currency: Option<String>,
    /// The least and the greatest value of each feature.
    pub ranges: Vec<(i32, i32)>,
}

impl TrainingData {
    pub(super) fn check(&self, parts: &ModelParts) -> Result<(), InvalidModel> {
        let is_code = |code: &String| code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_uppercase());
        let why = if self.ranges.len() != parts.features.len() {
            format!("{} ranges for {} features", self.ranges.len(), parts.features.len())
        } else if !self.currency.iter().all(is_code) {
            "the currency is not an ISO 4217 code, such as EUR".to_owned()
        } else {
            return Ok(());
        };
        Err(InvalidModel { why })
    }
}

/// What is worked out once for each feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Coverage {
    /// The inputs that it is computed from.
    pub(super) inputs: Inputs,
    /// Whether it needs nothing else.
    in_manifest: bool,
    /// Whether new values of its category table were common in training.
    open: bool,
    /// Its least and greatest value in training.
    pub(super) range: (i32, i32),
}

impl Coverage {
    pub(super) fn of_features(parts: &ModelParts) -> Vec<Self> {
        let open: Vec<bool> = parts.categories.iter().map(is_open).collect();
        let mut thresholds: Vec<Option<(i32, i32)>> = vec![None; parts.features.len()];
        let splits = parts
            .trees
            .iter()
            .flat_map(|tree| &tree.nodes)
            .filter_map(|node| node.split);
        for split in splits.filter(|split| split.threshold != MISSING) {
            if let Some(range) = thresholds.get_mut(usize::from(split.feature)) {
                let (least, greatest) = range.unwrap_or((split.threshold, split.threshold));
                *range = Some((least.min(split.threshold), greatest.max(split.threshold)));
            }
        }
        let of_feature = |(feature, thresholds): (&Feature, Option<(i32, i32)>)| {
            let fields = feature.fields(&parts.categories, &parts.prices);
            let table = feature.category_table().map(usize::from);
            Self {
                inputs: feature.inputs(&parts.categories, &parts.prices),
                in_manifest: *feature != Feature::TaxRate && fields.iter().all(|field| Input::of(*field).is_some()),
                open: table.is_some_and(|table| open.get(table) == Some(&true)),
                range: thresholds.map_or((i32::MIN, i32::MAX), |(least, greatest)| {
                    (
                        least.saturating_sub(BEYOND_THRESHOLDS),
                        greatest.saturating_add(BEYOND_THRESHOLDS),
                    )
                }),
            }
        };
        parts.features.iter().zip(thresholds).map(of_feature).collect()
    }
}

fn is_open(table: &CategoryTable) -> bool {
    table.categories.iter().filter(|category| category.count == 1).count() >= SINGLETONS_LEAST
}

impl RiskModel {
    /// ISO 4217 code of the prices that it was trained on, if that is known.
    pub fn currency(&self) -> Option<&str> {
        match &self.training_data {
            Some(data) => data.currency.as_deref(),
            None => self.is_simulated().then_some(SIMULATED_CURRENCY),
        }
    }

    /// Whether any feature is computed from an input.
    pub(crate) fn reads(&self, input: Input) -> bool {
        self.coverage.iter().any(|feature| feature.inputs.contains(input))
    }

    /// Whether the value that an item states for an input lies within the training data.
    pub(crate) fn has_seen(&self, input: Input, item: &DeclaredItem) -> bool {
        let known = |field| self.table_of(field).is_none_or(|table| table.look_up(item).is_some());
        let in_range = |of_input: fn(&Feature) -> bool| {
            let features = self.parts.features.iter().zip(&self.coverage);
            features
                .filter(|(feature, _)| of_input(feature) && self.has_usual_price(**feature, item))
                .all(|(feature, Coverage { range, .. })| {
                    let value = feature.value(item, &[], &self.parts.prices);
                    value == MISSING || (range.0..=range.1).contains(&value)
                })
        };
        match input {
            Input::Code => known(Field::Hs6),
            Input::Origin => known(Field::Origin),
            Input::Departure => known(Field::Departure),
            Input::Mass => in_range(|feature| *feature == Feature::Mass),
            Input::Price => {
                in_range(|feature| matches!(feature, Feature::Price | Feature::UnitPrice | Feature::Overprice(_)))
            }
        }
    }

    /// Whether new commodity codes were common in training. If not, goods that the model has never seen come from another trade
    /// than the one that it knows.
    pub(crate) fn expects_new_goods(&self) -> bool {
        self.table_of(Field::Hs6).is_none_or(is_open)
    }

    /// Scores an item of a manifest. Unlike [`score`](Self::score), it averages over the features that a manifest cannot supply, and
    /// over those for which the tables have nothing to compare the item with.
    pub(crate) fn score_in_manifest(&self, item: &DeclaredItem) -> Score {
        self.score_with(item, |feature, coverage, known| {
            let table = feature.category_table().and_then(|at| known.get(usize::from(at)));
            let seen = coverage.open || table.is_none_or(|table| table.is_seen());
            coverage.in_manifest && seen && self.has_usual_price(feature, item)
        })
    }

    /// False for a feature that compares the price with a usual one which its table does not have.
    fn has_usual_price(&self, feature: Feature, item: &DeclaredItem) -> bool {
        let table = feature
            .price_table()
            .and_then(|at| self.parts.prices.get(usize::from(at)));
        table.is_none_or(|table| table.look_up(item).is_some())
    }

    fn table_of(&self, field: Field) -> Option<&CategoryTable> {
        self.parts.categories.iter().find(|table| table.fields == [field])
    }
}
