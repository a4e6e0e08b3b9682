//! End-to-end tests of the risk model on synthetic declarations.

use std::cell::Cell;

use portcullis_detectors::risk::{DeclaredItem, RiskModel};
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_learning::risk::{Record, TrainError, TrainOptions, evaluate, train, train_with_validation};
use proptest::prelude::*;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng as _;

/// Generates declarations in which cheap goods of one HS chapter and origin are mostly fraudulent, and one declarant
/// accounts for all critical fraud.
fn synthetic_records(rows: usize, seed: u64) -> Vec<Record> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut random_below = |limit: u32| rng.next_u32() % limit;
    (0..rows)
        .map(|row| {
            let origin = ["CN", "US", "DE", "VN"][random_below(4) as usize];
            let hs6 = format!("{:02}0{:03}", 1 + random_below(6), random_below(40));
            let declarant = format!("D{}", random_below(30));
            let (price, net_mass_g) = (u64::from(1 + random_below(1_000_000)), u64::from(random_below(50_000)));
            let critical = declarant == "D7" && random_below(10) < 3;
            let chance = match (origin, hs6.starts_with("03"), price < 500_000) {
                ("CN", true, true) => 90,
                ("CN", true, false) => 40,
                _ => 8,
            };
            Record {
                id: row.to_string(),
                date: "2020-01-01".to_owned(),
                fraud: critical || random_below(100) < chance,
                critical,
                item: DeclaredItem {
                    origin: origin.to_owned(),
                    hs6,
                    declarant,
                    importer: format!("I{}", random_below(2_000)),
                    price,
                    net_mass_g,
                    ..Default::default()
                },
            }
        })
        .collect()
}

/// Returns options for a small model, which is sufficient for these data sets.
fn fast_options() -> TrainOptions {
    TrainOptions {
        trees: 80,
        learning_rate: 0.1,
        leaves: 15,
        ..Default::default()
    }
}

fn model() -> RiskModel {
    train(&synthetic_records(3_000, 1), &fast_options(), &|_, _| {}).unwrap()
}

#[test]
fn model_is_determined_by_seed() {
    let bytes = to_bytes(&model());
    assert!(bytes == to_bytes(&model()), "the same seed produced different models");
    let other = TrainOptions {
        seed: 2,
        ..fast_options()
    };
    assert!(bytes != to_bytes(&train(&synthetic_records(3_000, 1), &other, &|_, _| {}).unwrap()));
}

#[test]
fn serialization_round_trip_preserves_scores() {
    let model = model();
    let decoded: RiskModel = from_bytes(&to_bytes(&model)).unwrap();
    for record in synthetic_records(200, 9) {
        assert_eq!(decoded.score(&record.item), model.score(&record.item));
    }
}

#[test]
fn model_learns_and_explains_true_risk_factors() {
    let model = model();
    let mut item = synthetic_records(1, 9).remove(0).item;
    (item.origin, item.hs6, item.price) = ("CN".to_owned(), "030005".to_owned(), 100_000);
    let risky = model.score(&item);
    assert!(risky.probability_ppm() > 550_000, "{}", risky.probability_ppm());
    let terms = model.explain(&risky, 4);
    assert!(
        terms
            .iter()
            .any(|(name, weight)| (name.contains("HS") || name.contains("origin")) && *weight > 0),
        "{terms:?}"
    );
    item.origin = "DE".to_owned();
    assert!(model.score(&item).probability_ppm() < 250_000);
}

/// Returns the mean change in score when an item's price is removed, in milli-decibans.
fn shift_without_price(model: &RiskModel) -> i32 {
    let shift = |record: Record| {
        let without = DeclaredItem {
            price: 0,
            ..record.item.clone()
        };
        model.score(&without).total - model.score(&record.item).total
    };
    synthetic_records(500, 9).into_iter().map(shift).sum::<i32>() / 500
}

#[test]
fn missing_price_is_not_treated_as_low() {
    let mut records = synthetic_records(4_000, 1);
    for record in records.iter_mut().filter(|record| record.item.price < 80_000) {
        record.fraud = true;
    }
    // An unknown price might be low, which adds about 2.5 dB on average. A price that is known to be low adds over 15
    // dB.
    let shift = shift_without_price(&train(&records, &fast_options(), &|_, _| {}).unwrap());
    assert!((0..3_500).contains(&shift), "{shift}");
}

#[test]
fn missing_price_is_neutral_even_if_correlated_with_outcome() {
    for fraud in [true, false] {
        let mut records = synthetic_records(4_000, 1);
        for record in records.iter_mut().filter(|record| record.fraud == fraud).step_by(4) {
            record.item.price = 0;
        }
        let shift = shift_without_price(&train(&records, &fast_options(), &|_, _| {}).unwrap());
        assert!(shift.abs() < 1_000, "left out by fraud = {fraud}: {shift}");
    }
}

#[test]
fn model_ranks_well_and_is_calibrated_on_held_out_data() {
    let report = evaluate(
        &synthetic_records(6_000, 1),
        &synthetic_records(4_000, 2),
        None,
        &fast_options(),
        &|_, _| {},
    )
    .unwrap();
    // An oracle with the true generating probabilities achieves an AUC of .654.
    assert!(report.auc > 0.62, "{report:?}");
    assert!(report.auc_interval.low < report.auc && report.auc < report.auc_interval.high);
    assert!(report.precision_at["2"].value > 0.6, "{report:?}");
    assert!(report.ece.value < 0.03, "{report:?}");
    assert!(report.critical.recall_at["10"].value > 0.5, "{report:?}");
}

#[test]
fn report_is_deterministic_except_for_timings() {
    let report = |validation: Option<&[Record]>| {
        let mut report = evaluate(
            &synthetic_records(2_000, 1),
            &synthetic_records(500, 2),
            validation,
            &fast_options(),
            &|_, _| {},
        )
        .unwrap();
        (report.fit_s, report.score_us_per_row) = (0.0, 0.0);
        report
    };
    assert_eq!(report(None), report(None));
    assert_ne!(
        report(None),
        report(Some(&synthetic_records(500, 3))),
        "the validation set must be used"
    );
}

#[test]
fn report_json_has_expected_keys() {
    let report = evaluate(
        &synthetic_records(2_000, 1),
        &synthetic_records(500, 2),
        None,
        &fast_options(),
        &|_, _| {},
    )
    .unwrap();
    let json = serde_json::to_value(&report).unwrap();
    let mut keys: Vec<&str> = json.as_object().unwrap().keys().map(String::as_str).collect();
    keys.sort_unstable();
    assert_eq!(
        keys,
        [
            "auc",
            "auc_interval",
            "brier",
            "critical",
            "ece",
            "fit_s",
            "precision_at",
            "recall_at",
            "score_us_per_row"
        ]
    );
    for metrics in [
        &json["precision_at"],
        &json["recall_at"],
        &json["critical"]["recall_at"],
    ] {
        for share in ["1", "2", "5", "10"] {
            let metric = &metrics[share];
            let (value, low, high) = (
                metric["value"].as_f64().unwrap(),
                metric["low"].as_f64().unwrap(),
                metric["high"].as_f64().unwrap(),
            );
            assert!(low <= value && value <= high, "{share}: {metric}");
        }
    }
}

#[test]
fn progress_increases_to_total() {
    let last = Cell::new((0, 1));
    train(&synthetic_records(1_000, 1), &fast_options(), &|done, total| {
        assert!(
            done > last.get().0 && done <= total,
            "{done} of {total} after {:?}",
            last.get()
        );
        last.set((done, total));
    })
    .unwrap();
    assert_eq!(last.get().0, last.get().1);
}

#[test]
fn rejects_small_or_single_class_data() {
    let error_for = |records: &[Record]| train(records, &fast_options(), &|_, _| {}).unwrap_err();
    assert!(matches!(error_for(&[]), TrainError::TooFew { rows: 0, .. }));
    assert!(matches!(
        error_for(&synthetic_records(120, 1)),
        TrainError::TooFew { rows: 90, .. }
    ));
    let mut compliant = synthetic_records(2_000, 1);
    compliant.iter_mut().for_each(|record| record.fraud = false);
    let error = error_for(&compliant);
    assert!(error.to_string().contains("0 of them fraud"), "{error}");
    let validation_error = train_with_validation(
        &synthetic_records(2_000, 1),
        &synthetic_records(50, 2),
        &fast_options(),
        &|_, _| {},
    )
    .unwrap_err();
    assert!(
        validation_error.to_string().starts_with("the later part has 50"),
        "{validation_error}"
    );
}

#[test]
fn error_names_out_of_range_option() {
    for (options, name) in [
        (
            TrainOptions {
                trees: 0,
                ..fast_options()
            },
            "trees",
        ),
        (
            TrainOptions {
                leaves: 1,
                ..fast_options()
            },
            "leaves",
        ),
        (
            TrainOptions {
                learning_rate: f64::NAN,
                ..fast_options()
            },
            "learning_rate",
        ),
        (
            TrainOptions {
                folds: 1,
                ..fast_options()
            },
            "folds",
        ),
        (
            TrainOptions {
                patience: 0,
                ..fast_options()
            },
            "patience",
        ),
    ] {
        let error = train(&synthetic_records(1_000, 1), &options, &|_, _| {}).unwrap_err();
        assert!(
            matches!(error, TrainError::Option { option, .. } if option == name),
            "{error}"
        );
    }
}

#[test]
fn contributions_sum_to_score_for_any_item() {
    let model = model();
    let text = || {
        prop_oneof![
            Just(String::new()),
            "D[0-9]{1,2}",
            "0[1-6]0[0-9]{3}",
            "[A-Z]{2}",
            any::<String>()
        ]
    };
    let items = (
        (text(), text(), text(), text(), text()),
        any::<u32>(),
        prop_oneof![Just(0), any::<u64>()],
        prop_oneof![Just(0), any::<u64>()],
    );
    proptest!(|(((origin, hs6, declarant, importer, seller), tax_rate, net_mass_g, price) in items)| {
        let item = DeclaredItem {
            origin, hs6, declarant, importer, seller, tax_rate, net_mass_g, price,
            ..Default::default()
        };
        let score = model.score(&item);
        prop_assert_eq!(score.bias + score.contributions.iter().sum::<i32>(), score.total);
        prop_assert!(score.probability_ppm() <= 1_000_000);
    });
}
