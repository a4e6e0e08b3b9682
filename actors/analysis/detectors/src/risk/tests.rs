//! Tests risk model invariants on fixed and randomly generated models.

use std::collections::BTreeMap;

use portcullis_domain::codec::{CodecError, from_bytes, to_bytes};
use proptest::prelude::*;

use super::*;

fn category(key: &str, odds: i32, count: u32) -> Category {
    Category {
        key: key.to_owned(),
        odds,
        critical_odds: odds - 10_000,
        count,
    }
}

fn leaf(value: i32) -> Node {
    Node { value, split: None }
}

fn split(value: i32, feature: u16, threshold: i32, left: u16, right: u16) -> Node {
    Node {
        value,
        split: Some(Split {
            feature,
            threshold,
            left,
            right,
        }),
    }
}

/// Returns a model with an origin table, a price table, three features and one tree.
fn parts() -> ModelParts {
    ModelParts {
        name: "by hand".to_owned(),
        prior: -6_000,
        categories: vec![CategoryTable {
            fields: vec![Field::Origin],
            prior: -6_000,
            critical_prior: -20_000,
            categories: vec![category("BE", -9_000, 10), category("CN", 2_000, 90)],
        }],
        prices: vec![PriceTable {
            fields: vec![Field::Hs6, Field::Origin],
            // The median price for keys that are not in the table.
            otherwise: 500,
            prices: Vec::new(),
        }],
        features: vec![Feature::Odds(0), Feature::Unseen(0), Feature::Price],
        bias: -5_500,
        trees: vec![Tree {
            nodes: vec![
                split(0, 0, -1_000, 1, 2),
                split(-700, 1, 0, 3, 4),
                leaf(1_200),
                leaf(-900),
                split(400, 2, 30_000, 5, 6),
                leaf(100),
                leaf(650),
            ],
        }],
    }
}

fn item(origin: &str, price: u64) -> DeclaredItem {
    DeclaredItem {
        origin: origin.to_owned(),
        price,
        ..Default::default()
    }
}

fn validation_error(change: impl FnOnce(&mut ModelParts)) -> String {
    let mut changed = parts();
    change(&mut changed);
    RiskModel::new(changed).unwrap_err().to_string()
}

#[test]
fn each_step_is_attributed_to_its_split_feature() {
    let model = RiskModel::new(parts()).unwrap();
    let score = model.score(&item("XX", 2_000));
    assert_eq!(score.contributions, [-700, 1_100, 250]);
    assert_eq!(score.total, -5_500 + 650);
    assert_eq!(model.score(&item("CN", 0)).contributions, [1_200, 0, 0]);
}

#[test]
fn unseen_category_uses_prior_and_appears_in_explanation() {
    let model = RiskModel::new(parts()).unwrap();
    let score = model.score(&item("XX", 2_000));
    assert_eq!(
        model.explain(&score, 2),
        [("origin: never seen", 1_100), ("origin: past finds", -700)]
    );
    assert_eq!(model.score(&item("BE", 2_000)).contributions, [-700, -200, 0]);
}

#[test]
fn split_on_missing_input_averages_both_branches() {
    let model = RiskModel::new(parts()).unwrap();
    assert_eq!(model.score(&item("XX", 0)).contributions, [-700, 1_100, 0]);
    // The node values imply that 12/19 of the training rows went left at the root, and 2/13 of those reached the price
    // split.
    assert_eq!(model.score(&item("", 2_000)).contributions, [0, 0, 24]);
    assert_eq!(model.score(&item("", 0)).total, -5_500);
}

fn training_data() -> TrainingData {
    TrainingData {
        currency: None,
        ranges: vec![(-9_000, 2_000), (0, 1), (10_000, 50_000)],
    }
}

#[test]
fn model_trained_with_dropped_inputs_takes_missing_value_branch() {
    let model = RiskModel::new(parts())
        .unwrap()
        .with_training_data(training_data())
        .unwrap();
    assert_eq!(model.score(&item("XX", 0)).contributions, [-700, 1_100, 0]);
    assert_eq!(
        model.score(&item("", 2_000)).contributions,
        [0, 0, 0],
        "the missing-value branch bypasses the price split"
    );
}

#[test]
fn training_data_and_currency_round_trip_and_are_validated() {
    let v1_model = RiskModel::new(parts()).unwrap();
    assert_eq!(to_bytes(&v1_model)[..8], *b"PCRISK\0\x01");
    assert!(v1_model.clone().with_currency("KRW").is_err());
    let trained = v1_model.clone().with_training_data(training_data()).unwrap();
    assert!(trained.clone().with_currency("won").is_err());
    let model = trained.with_currency("KRW").unwrap();
    let decoded: RiskModel = from_bytes(&to_bytes(&model)).unwrap();
    assert_eq!((decoded.currency(), &decoded), (Some("KRW"), &model));
    let mut too_few_ranges = training_data();
    too_few_ranges.ranges.pop();
    let error = v1_model.with_training_data(too_few_ranges).unwrap_err();
    assert!(error.to_string().contains("2 ranges for 3 features"), "{error}");
}

#[test]
fn converts_odds_to_probability() {
    assert_eq!(probability_ppm(0), 500_000);
    assert_eq!(probability_ppm(10_000), 909_091);
    assert_eq!(probability_ppm(-10_000), 90_909);
    assert_eq!((probability_ppm(i32::MIN), probability_ppm(i32::MAX)), (0, 1_000_000));
}

#[test]
fn model_round_trips_with_same_digest() {
    let model = RiskModel::new(parts()).unwrap();
    let decoded: RiskModel = from_bytes(&to_bytes(&model)).unwrap();
    assert_eq!(decoded, model);
    assert_eq!(decoded.digest(), model.digest());
}

#[test]
fn rejects_truncated_trailing_and_unrelated_bytes() {
    let bytes = to_bytes(&RiskModel::new(parts()).unwrap());
    for length in 0..bytes.len() {
        assert!(from_bytes::<RiskModel>(&bytes[..length]).is_err(), "{length} bytes");
    }
    let longer = [bytes.as_slice(), &[0]].concat();
    assert_eq!(from_bytes::<RiskModel>(&longer), Err(CodecError::Trailing { count: 1 }));
    let error = from_bytes::<RiskModel>(b"not a model at all").unwrap_err();
    assert!(
        error.to_string().contains("does not start with a risk model header"),
        "{error}"
    );
}

#[test]
fn rejects_unknown_algorithm_version() {
    let mut bytes = to_bytes(&RiskModel::new(parts()).unwrap());
    bytes[7] = 3;
    let error = from_bytes::<RiskModel>(&bytes).unwrap_err();
    assert!(error.to_string().contains("algorithm 3 is unknown"), "{error}");
}

#[test]
fn rejects_oversized_list_before_reading_it() {
    let mut bytes = to_bytes(&RiskModel::new(parts()).unwrap());
    // The category table count follows the magic bytes, algorithm, name and prior.
    bytes[23..27].copy_from_slice(&u32::MAX.to_be_bytes());
    let error = from_bytes::<RiskModel>(&bytes).unwrap_err();
    assert!(error.to_string().contains("at most 256 are allowed"), "{error}");
}

#[test]
fn rejects_malformed_trees() {
    let error_with_node =
        |index: usize, new_node: Node| validation_error(|parts| parts.trees[0].nodes[index] = new_node);
    assert!(error_with_node(0, split(0, 0, 0, 0, 2)).contains("node 0 leads back to node 0"));
    assert!(error_with_node(4, split(400, 2, 0, 3, 6)).contains("node 4 leads back to node 3"));
    assert!(error_with_node(1, split(-700, 1, 0, 2, 4)).contains("node 1 leads back to node 2"));
    assert!(error_with_node(4, split(400, 2, 0, 5, 7)).contains("node 7, which does not exist"));
    assert!(error_with_node(4, leaf(400)).contains("no split leads to node 5"));
    assert!(error_with_node(4, split(400, 3, 0, 5, 6)).contains("feature 3, which does not exist"));
    assert!(error_with_node(0, split(1, 0, 0, 1, 2)).contains("root"));
    assert!(error_with_node(5, leaf(100_001)).contains("exceeds 100000"));
    assert!(validation_error(|parts| parts.trees[0].nodes.clear()).contains("no nodes"));
}

#[test]
fn rejects_unsorted_tables_and_invalid_table_indices() {
    assert!(validation_error(|parts| parts.categories[0].categories.reverse()).contains("unsorted"));
    let duplicate_key = |parts: &mut ModelParts| parts.categories[0].categories[1].key = "BE".to_owned();
    assert!(validation_error(duplicate_key).contains("has a duplicate value"));
    assert!(validation_error(|parts| parts.features[0] = Feature::Odds(1)).contains("feature 0 refers to a table"));
    assert!(
        validation_error(|parts| parts.features[2] = Feature::Overprice(1)).contains("feature 2 refers to a table")
    );
}

#[test]
fn rejects_model_whose_sums_could_overflow() {
    assert!(validation_error(|parts| parts.bias = i32::MIN).contains("at most 1000000000"));
    let many_trees = |parts: &mut ModelParts| {
        let tree = Tree {
            nodes: vec![split(0, 0, 0, 1, 2), leaf(100_000), leaf(-100_000)],
        };
        parts.trees = vec![tree; 10_001];
    };
    assert!(validation_error(many_trees).contains("can add up to"));
}

fn any_item() -> impl Strategy<Value = DeclaredItem> {
    let text = || {
        prop_oneof![
            Just(String::new()),
            Just("CN".to_owned()),
            "[0-9A-Zé]{0,8}",
            any::<String>()
        ]
    };
    (
        (text(), text(), text(), text()),
        any::<u32>(),
        prop_oneof![Just(0), any::<u64>()],
        prop_oneof![Just(0), any::<u64>()],
    )
        .prop_map(
            |((origin, hs6, importer, office), tax_rate, net_mass_g, price)| DeclaredItem {
                origin,
                hs6,
                importer,
                office,
                tax_rate,
                net_mass_g,
                price,
                ..Default::default()
            },
        )
}

/// A tree of random shape and values on the features of [`any_model`].
fn any_tree() -> impl Strategy<Value = Tree> {
    let step = (
        any::<prop::sample::Index>(),
        0..9_u16,
        any::<i32>(),
        -50_000..50_000,
        -50_000..50_000,
    );
    prop::collection::vec(step, 0..12).prop_map(|steps| {
        let mut nodes = vec![leaf(0)];
        for (at, feature, threshold, left, right) in steps {
            let leaves: Vec<usize> = (0..nodes.len()).filter(|at| nodes[*at].split.is_none()).collect();
            let at = leaves[at.index(leaves.len())];
            let next = nodes.len() as u16;
            nodes[at] = split(nodes[at].value, feature, threshold, next, next + 1);
            nodes.extend([leaf(left), leaf(right)]);
        }
        Tree { nodes }
    })
}

fn any_model() -> impl Strategy<Value = RiskModel> {
    let rows = prop::collection::btree_map("[A-Z]{0,2}", (any::<i32>(), any::<i32>(), any::<u32>()), 0..6);
    let table = |rows: BTreeMap<String, (i32, i32, u32)>| CategoryTable {
        fields: vec![Field::Origin],
        prior: -6_000,
        critical_prior: -20_000,
        categories: rows
            .into_iter()
            .map(|(key, (odds, critical_odds, count))| Category {
                key,
                odds,
                critical_odds,
                count,
            })
            .collect(),
    };
    let prices = prop::collection::btree_map("[A-Z]{0,2}", any::<i32>(), 0..4);
    (rows, prices, any::<i32>(), prop::collection::vec(any_tree(), 0..8)).prop_map(
        move |(rows, prices, fallback_median, trees)| {
            RiskModel::new(ModelParts {
                name: String::new(),
                prior: -6_000,
                categories: vec![table(rows)],
                prices: vec![PriceTable {
                    fields: vec![Field::Chapter],
                    otherwise: fallback_median,
                    prices: prices
                        .into_iter()
                        .map(|(key, median)| MedianPrice { key, median })
                        .collect(),
                }],
                features: vec![
                    Feature::Odds(0),
                    Feature::CriticalOdds(0),
                    Feature::Count(0),
                    Feature::Unseen(0),
                    Feature::TaxRate,
                    Feature::Price,
                    Feature::Mass,
                    Feature::UnitPrice,
                    Feature::Overprice(0),
                ],
                bias: -5_500,
                trees,
            })
            .unwrap()
        },
    )
}

proptest! {
    #[test]
    fn bias_and_contributions_add_up_to_the_score_for_any_model_and_item(model in any_model(), item in any_item()) {
        let score = model.score(&item);
        prop_assert_eq!(score.contributions.len(), model.feature_names().len());
        prop_assert_eq!(score.bias + score.contributions.iter().sum::<i32>(), score.total);
    }

    #[test]
    fn any_model_round_trips(model in any_model()) {
        prop_assert_eq!(from_bytes::<RiskModel>(&to_bytes(&model)).unwrap(), model);
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        prop_assert!(from_bytes::<RiskModel>(&bytes).is_err());
        let _ = from_bytes::<RiskModel>(&[b"PCRISK\0\x01\0\0\0\0".as_slice(), &bytes].concat());
    }

    #[test]
    fn corrupted_model_is_rejected_or_scores_consistently(
        model in any_model(), at in any::<prop::sample::Index>(), byte in any::<u8>(), item in any_item(),
    ) {
        let mut bytes = to_bytes(&model);
        let at = at.index(bytes.len());
        bytes[at] = byte;
        if let Ok(model) = from_bytes::<RiskModel>(&bytes) {
            let score = model.score(&item);
            prop_assert_eq!(score.bias + score.contributions.iter().sum::<i32>(), score.total);
        }
    }
}
