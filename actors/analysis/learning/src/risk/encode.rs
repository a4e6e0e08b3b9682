//! Builds the risk model's features: out-of-fold target encoding of categorical fields, and median price tables.

use std::collections::BTreeMap;

use portcullis_detectors::risk::{
    Category, CategoryLookup, CategoryTable, Feature, Field, MISSING, MedianPrice, PriceTable, log_quantity,
    log_unit_price,
};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

use super::records::Record;
use crate::boosting::Matrix;

/// Minimum number of declarations for a key to get its own median price.
const PRICE_SAMPLES_MIN: usize = 5;

/// Lookup tables and feature definitions that map a declared item to a feature vector.
#[derive(Debug, Clone)]
pub(super) struct Encoding {
    pub(super) categories: Vec<CategoryTable>,
    pub(super) prices: Vec<PriceTable>,
    pub(super) features: Vec<Feature>,
}

/// Row and outcome counts for one category key.
#[derive(Debug, Clone, Copy, Default)]
struct KeyCounts {
    rows: u32,
    frauds: u32,
    /// Frauds that involve drugs, weapons, counterfeit goods or a false origin.
    critical_frauds: u32,
}

impl KeyCounts {
    fn add(&mut self, record: &Record) {
        self.rows += 1;
        self.frauds += u32::from(record.fraud);
        self.critical_frauds += u32::from(record.critical);
    }

    fn without(self, other: Self) -> Self {
        Self {
            rows: self.rows - other.rows,
            frauds: self.frauds - other.frauds,
            critical_frauds: self.critical_frauds - other.critical_frauds,
        }
    }

    /// Returns the log odds of fraud and of critical fraud, in milli-decibans. Both are smoothed towards the global
    /// `base_rates`, which count as `smoothing` extra rows.
    fn odds(self, base_rates: (f64, f64), smoothing: f64) -> (i32, i32) {
        let smooth = |count: u32, share: f64| {
            let share = (f64::from(count) + smoothing * share) / (f64::from(self.rows) + smoothing);
            log_odds(share)
        };
        (
            smooth(self.frauds, base_rates.0),
            smooth(self.critical_frauds, base_rates.1),
        )
    }

    /// Returns the fraud and critical fraud rates. Adds a pseudo-count of 0.5 per class so that no rate is 0 or 1.
    fn rates(self) -> (f64, f64) {
        let share = |count: u32| (f64::from(count) + 0.5) / (f64::from(self.rows) + 1.0);
        (share(self.frauds), share(self.critical_frauds))
    }
}

/// Returns the log odds of fraud in the population that the records were sampled from, in milli-decibans, smoothed like
/// a category's odds.
pub(super) fn prior(records: &[Record], sample_weights: &[f64], smoothing: f64) -> i32 {
    let sampled = records.iter().zip(sample_weights);
    let frauds: f64 = sampled
        .filter(|(record, _)| record.fraud)
        .map(|(_, weight)| weight)
        .sum();
    let rows: f64 = sample_weights.iter().sum();
    let share = (frauds + 0.5) / (rows + 1.0);
    log_odds((frauds + smoothing * share) / (rows + smoothing))
}

fn log_odds(share: f64) -> i32 {
    libm::round(10_000.0 * libm::log10(share / (1.0 - share))) as i32
}

/// Returns the sets of fields whose values form category keys: every single field, plus pairs of fields that say more
/// together than separately.
fn key_fields() -> Vec<Vec<Field>> {
    let mut keys: Vec<Vec<Field>> = Field::ALL.iter().map(|field| vec![*field]).collect();
    keys.extend([
        vec![Field::Hs6, Field::Origin],
        vec![Field::Heading, Field::Departure],
        vec![Field::Importer, Field::Office],
        vec![Field::Importer, Field::Hs6],
        vec![Field::Declarant, Field::Heading],
        vec![Field::Declarant, Field::Office],
        vec![Field::Departure, Field::Origin],
        vec![Field::Seller, Field::Heading],
        vec![Field::Office, Field::Chapter],
    ]);
    keys
}

impl Encoding {
    /// Fits the tables to `records` and returns them with the training feature matrix. Each row's odds and counts come
    /// from the other folds, to prevent target leakage.
    pub(super) fn fit(records: &[Record], folds: u32, smoothing: f64, seed: u64) -> (Self, Matrix) {
        let folds = folds.max(2);
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let fold_by_row: Vec<u32> = records.iter().map(|_| rng.next_u32() % folds).collect();
        let mut totals = KeyCounts::default();
        records.iter().for_each(|record| totals.add(record));
        let base_rates = totals.rates();
        let (prior, critical_prior) = totals.odds(base_rates, smoothing);

        let mut encoding = Self {
            categories: Vec::new(),
            prices: Vec::new(),
            features: vec![Feature::TaxRate, Feature::Price, Feature::Mass, Feature::UnitPrice],
        };
        let mut matrix: Matrix = encoding
            .features
            .iter()
            .map(|feature| {
                records
                    .iter()
                    .map(|record| feature.value(&record.item, &[], &[]))
                    .collect()
            })
            .collect();
        for fields in [vec![Field::Hs6], vec![Field::Hs6, Field::Origin]] {
            let table_index = encoding.prices.len() as u16;
            encoding.prices.push(fit_prices(records, fields));
            let feature = Feature::Overprice(table_index);
            encoding.features.push(feature);
            let prices = &encoding.prices;
            matrix.push(
                records
                    .iter()
                    .map(|record| feature.value(&record.item, &[], prices))
                    .collect(),
            );
        }
        for fields in key_fields() {
            if !fields.iter().all(|field| varies(records, *field)) {
                // A constant field carries no information. Its out-of-fold odds would only reveal which fold a row is
                // in, and a pair that includes it would duplicate the other field.
                continue;
            }
            let table_index = encoding.categories.len() as u16;
            let counts = CategoryCounts::new(records, &fields, &fold_by_row, folds);
            let table = CategoryTable {
                fields,
                prior,
                critical_prior,
                categories: counts.categories(base_rates, smoothing),
            };
            let features = [
                Feature::Odds(table_index),
                Feature::CriticalOdds(table_index),
                Feature::Count(table_index),
                Feature::Unseen(table_index),
            ];
            for feature in features {
                encoding.features.push(feature);
                matrix.push(counts.out_of_fold_values(feature, &table, &fold_by_row, base_rates, smoothing));
            }
            encoding.categories.push(table);
        }
        (encoding, matrix)
    }

    /// Builds the feature matrix for records outside the training set.
    pub(super) fn transform(&self, records: &[Record]) -> Matrix {
        let mut matrix: Matrix = vec![Vec::with_capacity(records.len()); self.features.len()];
        for record in records {
            let lookups: Vec<CategoryLookup<'_>> = self
                .categories
                .iter()
                .map(|table| CategoryLookup::new(table, &record.item))
                .collect();
            for (feature, column) in self.features.iter().zip(&mut matrix) {
                column.push(feature.value(&record.item, &lookups, &self.prices));
            }
        }
        matrix
    }
}

/// Returns whether `field` has more than one distinct value.
fn varies(records: &[Record], field: Field) -> bool {
    let mut values = records.iter().map(|record| record.item.field_value(field));
    let first = values.next();
    values.any(|value| Some(value) != first)
}

/// Per-key and per-fold counts for one category table.
struct CategoryCounts {
    /// Maps each key to its index in sorted order and its counts over all rows.
    by_key: BTreeMap<String, (usize, KeyCounts)>,
    /// Key index of each row.
    key_by_row: Vec<usize>,
    /// Counts per key and fold, indexed by `key * folds + fold`.
    by_fold: Vec<KeyCounts>,
    totals: Vec<KeyCounts>,
    folds: u32,
}

impl CategoryCounts {
    fn new(records: &[Record], fields: &[Field], fold_by_row: &[u32], folds: u32) -> Self {
        let mut counts: BTreeMap<String, (usize, KeyCounts)> = BTreeMap::new();
        for record in records {
            counts
                .entry(record.item.key(fields).into_owned())
                .or_default()
                .1
                .add(record);
        }
        for (index, (slot, _)) in counts.values_mut().enumerate() {
            *slot = index;
        }
        let totals: Vec<KeyCounts> = counts.values().map(|(_, counts)| *counts).collect();
        let mut by_fold = vec![KeyCounts::default(); totals.len() * folds as usize];
        let mut key_by_row = Vec::with_capacity(records.len());
        for (record, fold) in records.iter().zip(fold_by_row) {
            let key = counts
                .get(record.item.key(fields).as_ref())
                .map_or(0, |(index, _)| *index);
            key_by_row.push(key);
            by_fold[key * folds as usize + *fold as usize].add(record);
        }
        Self {
            by_key: counts,
            key_by_row,
            by_fold,
            totals,
            folds,
        }
    }

    fn categories(&self, base_rates: (f64, f64), smoothing: f64) -> Vec<Category> {
        self.by_key
            .iter()
            .map(|(key, (_, counts))| {
                let (odds, critical_odds) = counts.odds(base_rates, smoothing);
                Category {
                    key: key.clone(),
                    odds,
                    critical_odds,
                    count: counts.rows,
                }
            })
            .collect()
    }

    /// Computes `feature` for each row, excluding the row's own fold.
    fn out_of_fold_values(
        &self,
        feature: Feature,
        table: &CategoryTable,
        fold_by_row: &[u32],
        base_rates: (f64, f64),
        smoothing: f64,
    ) -> Vec<i32> {
        self.key_by_row
            .iter()
            .zip(fold_by_row)
            .map(|(key, fold)| {
                let in_fold = self.by_fold[*key * self.folds as usize + *fold as usize];
                let out_of_fold = self.totals[*key].without(in_fold);
                if out_of_fold.rows == 0 {
                    return match feature {
                        Feature::Odds(_) => table.prior,
                        Feature::CriticalOdds(_) => table.critical_prior,
                        Feature::Unseen(_) => 1,
                        _ => MISSING,
                    };
                }
                match feature {
                    Feature::Odds(_) => out_of_fold.odds(base_rates, smoothing).0,
                    Feature::CriticalOdds(_) => out_of_fold.odds(base_rates, smoothing).1,
                    // Scale up to match the counts in a table built from all folds.
                    Feature::Count(_) => {
                        log_quantity(u64::from(out_of_fold.rows) * u64::from(self.folds) / u64::from(self.folds - 1))
                    }
                    _ => 0,
                }
            })
            .collect()
    }
}

fn fit_prices(records: &[Record], fields: Vec<Field>) -> PriceTable {
    let mut by_key: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    let mut all = Vec::new();
    for record in records {
        let price = log_unit_price(&record.item);
        if price != MISSING {
            by_key
                .entry(record.item.key(&fields).into_owned())
                .or_default()
                .push(price);
            all.push(price);
        }
    }
    let prices = by_key
        .into_iter()
        .filter(|(_, prices)| prices.len() >= PRICE_SAMPLES_MIN)
        .map(|(key, mut prices)| MedianPrice {
            key,
            median: median(&mut prices),
        })
        .collect();
    PriceTable {
        fields,
        otherwise: median(&mut all),
        prices,
    }
}

/// Returns the lower median, or 0 if `values` is empty.
fn median(values: &mut [i32]) -> i32 {
    values.sort_unstable();
    values.get(values.len().saturating_sub(1) / 2).copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use portcullis_detectors::risk::DeclaredItem;

    /// Generates records with random outcomes, two per seller.
    fn random_records(rows: usize) -> Vec<Record> {
        let mut rng = ChaCha8Rng::seed_from_u64(5);
        (0..rows)
            .map(|row| Record {
                id: row.to_string(),
                date: "2020-01-01".to_owned(),
                item: DeclaredItem {
                    seller: format!("S{}", row / 2),
                    ..Default::default()
                },
                fraud: rng.next_u32() % 2 == 0,
                critical: false,
            })
            .collect()
    }

    fn feature_index(encoding: &Encoding, predicate: impl Fn(&Feature) -> bool) -> usize {
        encoding.features.iter().position(predicate).unwrap()
    }

    fn table_index(encoding: &Encoding, field: Field) -> u16 {
        let index = encoding.categories.iter().position(|table| table.fields == [field]);
        index.unwrap() as u16
    }

    #[test]
    fn training_features_do_not_leak_target() {
        let records = random_records(4_000);
        let (encoding, matrix) = Encoding::fit(&records, 10, 20.0, 1);
        let table = table_index(&encoding, Field::Seller);
        let odds = feature_index(&encoding, |feature| *feature == Feature::Odds(table));
        let mean = |matrix: &Matrix, fraud: bool| {
            let picked: Vec<f64> = records
                .iter()
                .zip(&matrix[odds])
                .filter(|(record, _)| record.fraud == fraud)
                .map(|(_, odds)| f64::from(*odds))
                .collect();
            picked.iter().sum::<f64>() / picked.len() as f64
        };
        let fraud_odds_gap = mean(&matrix, true) - mean(&matrix, false);
        assert!(fraud_odds_gap.abs() < 30.0, "target leakage: {fraud_odds_gap}");
        let in_sample = encoding.transform(&records);
        let in_sample_gap = mean(&in_sample, true) - mean(&in_sample, false);
        assert!(
            in_sample_gap > 150.0,
            "in-sample encoding must leak, or this test is vacuous: {in_sample_gap}"
        );
    }

    #[test]
    fn key_in_single_fold_is_unseen_during_training() {
        let mut records = random_records(400);
        records[0].item.seller = "only once".to_owned();
        let (encoding, matrix) = Encoding::fit(&records, 10, 20.0, 1);
        let table = table_index(&encoding, Field::Seller);
        let unseen = feature_index(&encoding, |feature| *feature == Feature::Unseen(table));
        assert_eq!(matrix[unseen][0], 1);
        assert_eq!(encoding.transform(&records)[unseen][0], 0);
        assert_eq!(matrix.len(), encoding.features.len());
    }

    #[test]
    fn odds_are_smoothed_towards_base_rate() {
        let counts = KeyCounts {
            rows: 20,
            frauds: 20,
            critical_frauds: 0,
        };
        // (20 + 20 x 0.2) / 40 = 0.6, odds of 1.5.
        assert_eq!(counts.odds((0.2, 0.01), 20.0).0, 1_761);
        assert_eq!(KeyCounts::default().odds((0.2, 0.01), 20.0).0, -6_021);
    }
}
