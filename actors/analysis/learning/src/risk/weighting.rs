//! Decides whether to train with inverse-probability weights, using importance-weighted validation (Sugiyama, Krauledat
//! and Müller, JMLR 8 (2007) 985).
//!
//! If the choice of what to examine depends only on the model's features, weighting removes no bias, and it lets a few
//! randomly sampled rows with large weights dominate. If the choice also depends on other information, such as a scan
//! or a tip-off, an unweighted model learns the selection bias. A weighted and an unweighted model are therefore both
//! trained, then compared on a validation set that is weighted to represent all traffic.

/// The weighted model must lower the loss by more than this many standard errors. In a close call the unweighted model
/// is preferred, because it has lower variance.
const MARGIN_STANDARD_ERRORS: f64 = 1.0;

/// Returns whether the `weighted` model has a significantly lower log loss than the `unweighted` model. Both slices
/// hold natural-log odds per row.
pub(super) fn is_weighted_model_better(
    weighted: &[f64],
    unweighted: &[f64],
    outcomes: &[bool],
    sample_weights: &[f64],
) -> bool {
    let loss = |odds: f64, fraud: bool| libm::log1p(libm::exp(if fraud { -odds } else { odds }));
    let rows = weighted.iter().zip(unweighted).zip(outcomes).zip(sample_weights);
    let gains = rows.map(|(((weighted, unweighted), fraud), weight)| {
        weight * (loss(*unweighted, *fraud) - loss(*weighted, *fraud))
    });
    let (sum, squares) = gains.fold((0.0, 0.0), |(sum, squares), gain| (sum + gain, squares + gain * gain));
    sum > MARGIN_STANDARD_ERRORS * libm::sqrt(squares)
}

#[cfg(test)]
mod tests {
    use portcullis_detectors::risk::DeclaredItem;

    use super::*;
    use crate::noise::SeededRng;
    use crate::risk::{Record, TrainOptions, train_weighted};

    #[test]
    fn gain_from_single_heavy_row_is_not_significant() {
        let helps = |sample_weights: &[f64]| {
            let outcomes = [true, true, true, true, true, true, true, false];
            is_weighted_model_better(&[1.0; 8], &[0.0; 8], &outcomes, sample_weights)
        };
        assert!(helps(&[1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 0.1]));
        assert!(!helps(&[100.0, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1, 1.0]));
    }

    #[test]
    fn weighted_training_corrects_selection_bias() {
        // All goods from Ecuador (EC) are scanned, so all their fraud is found. Of the other goods, 5 % are examined.
        // Goods from Germany (DE) have twice the fraud rate.
        let mut rng = SeededRng::new(1, 0);
        let (mut records, mut probabilities) = (Vec::new(), Vec::new());
        for row in 0..40_000 {
            let (origin, rate) = if row % 2 == 0 { ("EC", 0.05) } else { ("DE", 0.1) };
            let fraud = rng.chance(rate);
            let probability = if fraud && origin == "EC" { 1.0 } else { 0.05 };
            if rng.chance(probability) {
                probabilities.push(probability);
                records.push(Record {
                    id: row.to_string(),
                    date: "2020-01-01".to_owned(),
                    item: DeclaredItem {
                        origin: origin.to_owned(),
                        ..DeclaredItem::default()
                    },
                    fraud,
                    critical: false,
                });
            }
        }
        let model = train_weighted(&records, &probabilities, &TrainOptions::default(), &|_, _| {}).unwrap();
        let score = |origin: &str| {
            let record = records.iter().find(|record| record.item.origin == origin);
            model.score(&record.unwrap().item).total
        };
        assert!(score("DE") > score("EC"), "{} {}", score("DE"), score("EC"));
    }
}
