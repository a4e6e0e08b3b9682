//! Handles missing inputs in training, so that the model falls back on the remaining inputs and does not treat absence
//! as a signal.

use std::collections::BTreeMap;

use portcullis_detectors::risk::{Input, Inputs, MISSING};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

use super::encode::Encoding;
use super::records::Record;
use crate::boosting::Matrix;

/// Percentage of training rows from which inputs are dropped at random, if the model uses only manifest fields.
/// Manifests are often incomplete.
const MANIFEST_DROPOUT_ROWS_PERCENT: u32 = 15;
/// Percentage of training rows from which inputs are dropped at random, if the model also uses fields that only customs
/// records have. Those records are nearly always complete.
const CUSTOMS_DROPOUT_ROWS_PERCENT: u32 = 5;
/// Keeps dropout independent of fold assignment, which uses the same seed.
const DROPOUT_RNG_STREAM: u64 = 1;

/// Returns the probability, in percent, that a row selected for dropout loses `input`.
fn dropout_percent(input: Input) -> u32 {
    match input {
        Input::Price => 80,
        Input::Mass => 50,
        Input::Code => 40,
        Input::Origin | Input::Departure => 35,
    }
}

/// Sets a feature to `MISSING` wherever one of its inputs is absent from the record or is dropped at random.
pub(super) fn mask_inputs(matrix: &mut Matrix, records: &[Record], encoding: &Encoding, seed: u64) {
    let mut fields = encoding.categories.iter().flat_map(|table| &table.fields);
    let rows_percent = match fields.all(|field| Input::for_field(*field).is_some()) {
        true => MANIFEST_DROPOUT_ROWS_PERCENT,
        false => CUSTOMS_DROPOUT_ROWS_PERCENT,
    };
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(DROPOUT_RNG_STREAM);
    let mut chance = |percent: u32| rng.next_u32() % 100 < percent;
    let missing_inputs = |record: &Record| {
        let apply_dropout = chance(rows_percent);
        let missing =
            |input: &Input| (apply_dropout && chance(dropout_percent(*input))) || input.is_missing(&record.item);
        Input::ALL.into_iter().filter(missing).collect()
    };
    let missing_by_row: Vec<Inputs> = records.iter().map(missing_inputs).collect();
    for (feature, column) in encoding.features.iter().zip(matrix) {
        let needed = feature.inputs(&encoding.categories, &encoding.prices);
        for (value, _) in column
            .iter_mut()
            .zip(&missing_by_row)
            .filter(|(_, missing)| missing.intersects(needed))
        {
            *value = MISSING;
        }
    }
}

/// Returns a weight of at most 1 per record, so that the absence of an input is no evidence for or against fraud.
/// Records that lack the same inputs form a group, and the weights make each group's fraud rate equal the overall rate.
/// Complete records get weight 1. Rates are computed with `sample_weights`.
pub(super) fn neutral_weights(records: &[Record], sample_weights: &[f64]) -> Vec<f64> {
    let mut total_by_outcome = [0.0_f64; 2];
    let mut groups: BTreeMap<Inputs, [f64; 2]> = BTreeMap::new();
    for (record, sample_weight) in records.iter().zip(sample_weights) {
        total_by_outcome[usize::from(record.fraud)] += sample_weight;
        groups.entry(Inputs::missing_from(&record.item)).or_default()[usize::from(record.fraud)] += sample_weight;
    }
    groups.remove(&Inputs::default());
    let weight = |record: &Record| {
        let (own_outcome, other_outcome) = (usize::from(record.fraud), usize::from(!record.fraud));
        let group = groups.get(&Inputs::missing_from(&record.item));
        group.map_or(1.0, |group| {
            (group[other_outcome] * total_by_outcome[own_outcome]
                / (group[own_outcome] * total_by_outcome[other_outcome]))
                .min(1.0)
        })
    };
    records.iter().map(weight).collect()
}

/// Returns each feature's minimum and maximum, or `(MISSING, MISSING)` if it is missing from every row.
pub(super) fn feature_ranges(matrix: &Matrix) -> Vec<(i32, i32)> {
    let range = |column: &Vec<i32>| {
        let present = || column.iter().copied().filter(|value| *value != MISSING);
        present().min().zip(present().max()).unwrap_or((MISSING, MISSING))
    };
    matrix.iter().map(range).collect()
}
