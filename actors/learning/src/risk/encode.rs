//! Builds the risk model's features: out-of-fold target encoding of categorical fields, and median price tables.

use std::collections::BTreeMap;

use portcullis_detectors::risk::{
    Category, CategoryTable, Feature, Field, Known, MISSING, PriceTable, UsualPrice, log_quantity, log_unit_price,
};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

use super::records::Record;
use crate::boosting::Matrix;

/// Minimum number of declarations for a key to get its own median price.
const PRICES_LEAST: usize = 5;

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
    criticals: u32,
}

impl KeyCounts {
    fn add(&mut self, record: &Record) {
        self.rows += 1;
        self.frauds += u32::from(record.fraud);
        self.criticals += u32::from(record.critical);
    }

    fn without(self, other: Self) -> Self {
        Self {
            rows: self.rows - other.rows,
            frauds: self.frauds - other.frauds,
            criticals: self.criticals - other.criticals,
        }
    }

    /// Returns the log odds of fraud and of critical fraud, in milli-decibans. Both are smoothed towards the global
    /// `base_rates`, which count as `weight` extra rows.
    fn odds(self, shares: (f64, f64), weight: f64) -> (i32, i32) {
        let smooth = |count: u32, share: f64| {
            let share = (f64::from(count) + weight * share) / (f64::from(self.rows) + weight);
            log_odds(share)
        };
        (smooth(self.frauds, shares.0), smooth(self.criticals, shares.1))
    }

    /// Returns the fraud and critical fraud rates. Adds a pseudo-count of 0.5 per class so that no rate is 0 or 1.
    fn shares(self) -> (f64, f64) {
        let share = |count: u32| (f64::from(count) + 0.5) / (f64::from(self.rows) + 1.0);
        (share(self.frauds), share(self.criticals))
    }
}

/// Returns the log odds of fraud in the population that the records were sampled from, in milli-decibans, smoothed like
/// a category's odds.
pub(super) fn prior(records: &[Record], sampling: &[f64], smoothing: f64) -> i32 {
    let sampled = records.iter().zip(sampling);
    let frauds: f64 = sampled.filter(|(record, _)| record.fraud).map(|(_, times)| times).sum();
    let rows: f64 = sampling.iter().sum();
    let share = (frauds + 0.5) / (rows + 1.0);
    log_odds((frauds + smoothing * share) / (rows + smoothing))
}

fn log_odds(share: f64) -> i32 {
    libm::round(10_000.0 * libm::log10(share / (1.0 - share))) as i32
}

/// Returns the field sets to encode: every single field, plus pairs with informative interactions.
fn keys() -> Vec<Vec<Field>> {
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
    pub(super) fn learn(records: &[Record], folds: u32, weight: f64, seed: u64) -> (Self, Matrix) {
        let folds = folds.max(2);
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let fold_of: Vec<u32> = records.iter().map(|_| rng.next_u32() % folds).collect();
        let mut all = KeyCounts::default();
        records.iter().for_each(|record| all.add(record));
        let shares = all.shares();
        let (prior, critical_prior) = all.odds(shares, weight);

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
            let at = encoding.prices.len() as u16;
            encoding.prices.push(learn_prices(records, fields));
            let feature = Feature::Overprice(at);
            encoding.features.push(feature);
            let prices = &encoding.prices;
            matrix.push(
                records
                    .iter()
                    .map(|record| feature.value(&record.item, &[], prices))
                    .collect(),
            );
        }
        for fields in keys() {
            if !fields.iter().all(|field| varies(records, *field)) {
                // A constant field carries no information. Alone it would only encode the fold, and in a pair it would
                // duplicate the other field.
                continue;
            }
            let at = encoding.categories.len() as u16;
            let column = Column::new(records, &fields, &fold_of, folds);
            let table = CategoryTable {
                fields,
                prior,
                critical_prior,
                categories: column.categories(shares, weight),
            };
            let features = [
                Feature::Odds(at),
                Feature::CriticalOdds(at),
                Feature::Count(at),
                Feature::Unseen(at),
            ];
            for feature in features {
                encoding.features.push(feature);
                matrix.push(column.numbers(feature, &table, &fold_of, shares, weight));
            }
            encoding.categories.push(table);
        }
        (encoding, matrix)
    }

    /// Builds the feature matrix for records outside the training set.
    pub(super) fn numbers(&self, records: &[Record]) -> Matrix {
        let mut matrix: Matrix = vec![Vec::with_capacity(records.len()); self.features.len()];
        for record in records {
            let known: Vec<Known<'_>> = self
                .categories
                .iter()
                .map(|table| Known::new(table, &record.item))
                .collect();
            for (feature, column) in self.features.iter().zip(&mut matrix) {
                column.push(feature.value(&record.item, &known, &self.prices));
            }
        }
        matrix
    }
}

/// Returns whether `field` has more than one distinct value.
fn varies(records: &[Record], field: Field) -> bool {
    let mut values = records.iter().map(|record| record.item.text(field));
    let first = values.next();
    values.any(|value| Some(value) != first)
}

/// Per-key and per-fold counts for one category table.
struct Column {
    /// Maps each key to its index in sorted order and its counts over all rows.
    seen: BTreeMap<String, (usize, KeyCounts)>,
    /// Key index of each row.
    key_of: Vec<usize>,
    /// Counts per key and fold, indexed by `key * folds + fold`.
    by_fold: Vec<KeyCounts>,
    all: Vec<KeyCounts>,
    folds: u32,
}

impl Column {
    fn new(records: &[Record], fields: &[Field], fold_of: &[u32], folds: u32) -> Self {
        let mut seen: BTreeMap<String, (usize, KeyCounts)> = BTreeMap::new();
        for record in records {
            seen.entry(record.item.key(fields).into_owned())
                .or_default()
                .1
                .add(record);
        }
        for (at, (place, _)) in seen.values_mut().enumerate() {
            *place = at;
        }
        let all: Vec<KeyCounts> = seen.values().map(|(_, seen)| *seen).collect();
        let mut by_fold = vec![KeyCounts::default(); all.len() * folds as usize];
        let mut key_of = Vec::with_capacity(records.len());
        for (record, fold) in records.iter().zip(fold_of) {
            let key = seen.get(record.item.key(fields).as_ref()).map_or(0, |(at, _)| *at);
            key_of.push(key);
            by_fold[key * folds as usize + *fold as usize].add(record);
        }
        Self {
            seen,
            key_of,
            by_fold,
            all,
            folds,
        }
    }

    fn categories(&self, shares: (f64, f64), weight: f64) -> Vec<Category> {
        self.seen
            .iter()
            .map(|(key, (_, seen))| {
                let (odds, critical_odds) = seen.odds(shares, weight);
                Category {
                    key: key.clone(),
                    odds,
                    critical_odds,
                    count: seen.rows,
                }
            })
            .collect()
    }

    /// Computes `feature` for each row, excluding the row's own fold.
    fn numbers(
        &self,
        feature: Feature,
        table: &CategoryTable,
        fold_of: &[u32],
        shares: (f64, f64),
        weight: f64,
    ) -> Vec<i32> {
        self.key_of
            .iter()
            .zip(fold_of)
            .map(|(key, fold)| {
                let inside = self.by_fold[*key * self.folds as usize + *fold as usize];
                let outside = self.all[*key].without(inside);
                if outside.rows == 0 {
                    return match feature {
                        Feature::Odds(_) => table.prior,
                        Feature::CriticalOdds(_) => table.critical_prior,
                        Feature::Unseen(_) => 1,
                        _ => MISSING,
                    };
                }
                match feature {
                    Feature::Odds(_) => outside.odds(shares, weight).0,
                    Feature::CriticalOdds(_) => outside.odds(shares, weight).1,
                    // Scale up to match the counts in a table built from all folds.
                    Feature::Count(_) => {
                        log_quantity(u64::from(outside.rows) * u64::from(self.folds) / u64::from(self.folds - 1))
                    }
                    _ => 0,
                }
            })
            .collect()
    }
}

fn learn_prices(records: &[Record], fields: Vec<Field>) -> PriceTable {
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
        .filter(|(_, prices)| prices.len() >= PRICES_LEAST)
        .map(|(key, mut prices)| UsualPrice {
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
    fn by_chance(rows: usize) -> Vec<Record> {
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

    fn place(encoding: &Encoding, wanted: impl Fn(&Feature) -> bool) -> usize {
        encoding.features.iter().position(wanted).unwrap()
    }

    fn table_of(encoding: &Encoding, field: Field) -> u16 {
        let at = encoding.categories.iter().position(|table| table.fields == [field]);
        at.unwrap() as u16
    }

    #[test]
    fn the_numbers_of_a_training_row_do_not_know_its_outcome() {
        let records = by_chance(4_000);
        let (encoding, matrix) = Encoding::learn(&records, 10, 20.0, 1);
        let table = table_of(&encoding, Field::Seller);
        let odds = place(&encoding, |feature| *feature == Feature::Odds(table));
        let mean = |matrix: &Matrix, fraud: bool| {
            let picked: Vec<f64> = records
                .iter()
                .zip(&matrix[odds])
                .filter(|(record, _)| record.fraud == fraud)
                .map(|(_, odds)| f64::from(*odds))
                .collect();
            picked.iter().sum::<f64>() / picked.len() as f64
        };
        let gap = mean(&matrix, true) - mean(&matrix, false);
        assert!(gap.abs() < 30.0, "target leakage: {gap}");
        let looked_up = encoding.numbers(&records);
        let naive = mean(&looked_up, true) - mean(&looked_up, false);
        assert!(
            naive > 150.0,
            "in-sample encoding must leak, or this test is vacuous: {naive}"
        );
    }

    #[test]
    fn a_key_seen_in_one_fold_only_counts_there_as_never_seen() {
        let mut records = by_chance(400);
        records[0].item.seller = "only once".to_owned();
        let (encoding, matrix) = Encoding::learn(&records, 10, 20.0, 1);
        let table = table_of(&encoding, Field::Seller);
        let unseen = place(&encoding, |feature| *feature == Feature::Unseen(table));
        assert_eq!(matrix[unseen][0], 1);
        assert_eq!(encoding.numbers(&records)[unseen][0], 0);
        assert_eq!(matrix.len(), encoding.features.len());
    }

    #[test]
    fn odds_are_drawn_to_those_of_all_rows() {
        let seen = KeyCounts {
            rows: 20,
            frauds: 20,
            criticals: 0,
        };
        // (20 + 20 x 0.2) / 40 = 0.6, odds of 1.5.
        assert_eq!(seen.odds((0.2, 0.01), 20.0).0, 1_761);
        assert_eq!(KeyCounts::default().odds((0.2, 0.01), 20.0).0, -6_021);
    }
}
