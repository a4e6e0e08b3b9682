//! Checks minimum accuracy for a risk model trained on one year of public declarations and evaluated on the next
//! quarter. Tests report a skip if the files are absent.

use std::path::PathBuf;

use portcullis_detectors::risk::DeclaredItem;
use portcullis_learning::risk::{Record, TrainOptions, evaluate_model, read_records, train};
use portcullis_learning::selection::{self, Pattern, Settings};

fn load(name: &str) -> Option<Vec<Record>> {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let path = root
        .map(|root| root.join("customs").join(name))
        .filter(|path| path.exists());
    let Some(path) = path else {
        portcullis_test_support::Missing::OutsideData.skip(format_args!("customs/{name}"));
        return None;
    };
    Some(read_records(&path).unwrap())
}

#[test]
#[ignore = "slow: statistics"]
fn model_ranks_well_and_is_calibrated_on_next_quarter() {
    let (Some(training_year), Some(test_quarter)) = (load("df_syn_train_eng.csv"), load("df_syn_valid_eng.csv")) else {
        return;
    };
    assert_eq!((training_year.len(), test_quarter.len()), (37_385, 8_134));
    // Use fewer trees and a higher learning rate, so that the test is fast enough without full compiler optimisation.
    let options = TrainOptions {
        trees: 120,
        learning_rate: 0.12,
        ..Default::default()
    };
    let model = train(&training_year, &options, &|_, _| {}).unwrap();
    let report = evaluate_model(&model, &test_quarter, 0.0, 1);
    assert!(report.auc >= 0.80, "{report:?}");
    assert!(report.precision_at["5"].value >= 0.75, "{report:?}");
    assert!(report.ece.value <= 0.03, "{report:?}");
    assert!(report.critical.recall_at["10"].value >= 0.20, "{report:?}");

    for record in training_year.iter().chain(&test_quarter) {
        let score = model.score(&record.item);
        let sum = score.bias + score.contributions.iter().sum::<i32>();
        assert_eq!(sum, score.total, "declaration {}", record.id);
    }

    // With unseen importers and goods, the remaining features still give a useful ranking.
    let make_unseen = |item: &DeclaredItem| DeclaredItem {
        importer: "never seen".to_owned(),
        hs6: format!("{}zz", item.hs6.get(..4).unwrap_or_default()),
        ..item.clone()
    };
    let unseen: Vec<Record> = test_quarter
        .iter()
        .map(|record| Record {
            item: make_unseen(&record.item),
            ..record.clone()
        })
        .collect();
    let report = evaluate_model(&model, &unseen, 0.0, 1);
    assert!(report.auc >= 0.65, "{report:?}");
}

#[test]
#[ignore = "slow: statistics"]
fn selection_meets_budget_beats_random_and_estimates_fraud_rate() {
    let Some(mut records) = load("df_syn_train_eng.csv") else {
        return;
    };
    records.retain(|record| record.date.as_str() < "2020-06");
    let settings = Settings {
        budgets_ppm: vec![100_000],
        initial_days: 31,
        retrain_days: 20,
        weighted: true,
        history_permille: 1000,
        pattern: Pattern::Ring,
        repeats: 4,
        seed: 7,
    };
    let report = selection::evaluate(&records, &settings, &|_, _| {}).unwrap();
    let budget = &report.budgets[0];
    let without_pattern = &budget.recorded;
    for run in [
        &without_pattern.random,
        &without_pattern.fixed,
        &without_pattern.adaptive,
    ] {
        assert!((0.09..=0.11).contains(&run.scanned_share), "{run:?}");
    }
    let by_day = budget.budget_use.days.iter().map(|day| day.scanned);
    assert_eq!(by_day.sum::<usize>(), without_pattern.adaptive.scanned);
    assert!(
        without_pattern.adaptive.hit_rate.low > without_pattern.random.hit_rate.high,
        "{without_pattern:?}"
    );
    assert!(
        without_pattern.adaptive.hit_rate.low > without_pattern.weighted_estimate.high,
        "{without_pattern:?}"
    );
    // Each of the two confidence intervals must contain the true fraud rate in at least three of the four repeats.
    let coverage = &budget.coverage;
    assert!(coverage.weighted >= 3 && coverage.sample >= 3, "{coverage:?}");

    let with_pattern = &budget.new_pattern;
    let [random, fixed, adaptive] =
        [&with_pattern.random, &with_pattern.fixed, &with_pattern.adaptive].map(|run| run.late_pattern_recall.unwrap());
    assert!(adaptive.low > random.high.max(fixed.high), "{with_pattern:?}");
}
