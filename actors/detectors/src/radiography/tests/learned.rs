//! Tests scoring images with a trained model.

use portcullis_domain::codec::{from_bytes, to_bytes};

use super::*;
use crate::tree::{Node, Split, Tree};

/// Index of the feature for the contrast of the densest 240 mm window against the goods, in thousandths of a g/cm².
const THICKER: u16 = 7;

/// Builds a one-split classifier that indicates narcotics only if a small window is denser than the goods.
fn way(name: &str) -> Way {
    let leaf = |value| Node { value, split: None };
    let root = Node {
        value: 0,
        split: Some(Split {
            feature: THICKER,
            threshold: 3_000,
            left: 1,
            right: 2,
        }),
    };
    Way {
        family: ThreatFamily::Narcotics,
        name: name.to_owned(),
        bias: 1_000,
        trees: vec![Tree {
            nodes: vec![root, leaf(-2_000), leaf(9_000)],
        }],
    }
}

pub(super) fn parts() -> ImageParts {
    let view = |name| ViewParts {
        customary: Customary {
            all: Looks {
                middle: [0; TRAITS],
                spread: [1_000; TRAITS],
                images: 20,
            },
            chapters: Vec::new(),
        },
        ways: vec![way(name)],
    };
    ImageParts {
        name: "two views".to_owned(),
        side: view("from the side"),
        above: view("from above"),
    }
}

pub(super) fn weighed(goods: fn(u32, u32) -> f64, view: View, weighing: ImageWeighing) -> Interpretation {
    let mut interpreter = RadiographyInterpreter::seen_from(view).weighed_by(weighing);
    for strip in strips(goods) {
        interpreter.push_strip(&strip);
    }
    interpreter.finish();
    interpreter.interpret(&rice())
}

/// Builds a model whose training data covers uniform goods with and without a block.
pub(super) fn trained(parts: ImageParts) -> ImageModel {
    let looks = [half_full, with_block].map(|goods| {
        let mut interpreter = look(&strips(goods));
        interpreter.finish();
        interpreter.look(&rice()).unwrap()
    });
    ImageModel::new(parts).unwrap().trained_on(&looks, &looks)
}

fn learned() -> ImageWeighing {
    ImageWeighing::Learned(trained(parts()).into())
}

pub(super) fn details(result: &Interpretation, code: FindingCode) -> Vec<&str> {
    let found = result.findings.iter().filter(|one| one.code == code);
    found.map(|one| one.detail.as_str()).collect()
}

#[test]
fn what_a_model_weighs_is_explained_by_a_sum_that_adds_up_and_one_mark() {
    let even = weighed(half_full, View::Side, learned());
    assert_eq!(narcotics(&even), 1_000 - 2_000);
    assert!(!codes(&even).contains(&FindingCode::ImageWeighed), "{even:?}");
    for (view, name) in [(View::Side, "from the side"), (View::Above, "from above")] {
        let result = weighed(with_block, view, learned());
        assert_eq!(narcotics(&result), 1_000 + 9_000);
        let sum = format!("{name}: +10.0 dB = dense anomaly +9.0, other factors +1.0");
        assert_eq!(details(&result, FindingCode::ImageWeighed), [sum]);
        let [mark] = details(&result, FindingCode::DensityAnomaly)[..] else {
            panic!("{result:?}");
        };
        assert!((2.7..2.9).contains(&from_front(mark)), "{mark}");
        assert!(mark.contains(view.rows_from()), "{mark}");
    }
}

#[test]
fn the_ways_of_one_family_add_up() {
    let mut two = parts();
    two.side.ways.push(way("another way"));
    let result = weighed(with_block, View::Side, ImageWeighing::Learned(trained(two).into()));
    assert_eq!(narcotics(&result), 10_000 + 3_010);
}

#[test]
fn a_model_abstains_on_a_load_unlike_its_training_data_and_says_why() {
    let heavy: fn(u32, u32) -> f64 = |_, row| if row > 130 { 0.005 } else { 1.0 };
    let result = weighed(heavy, View::Side, learned());
    let by_rules = weighed(heavy, View::Side, ImageWeighing::Rules);
    assert_eq!((result.weights, result.ability), (by_rules.weights, by_rules.ability));
    let [why] = details(&result, FindingCode::ModelAbstained)[..] else {
        panic!("{result:?}");
    };
    assert!(why.starts_with("load thickness") && why.contains("trained on"), "{why}");
}

#[test]
fn a_model_of_the_first_algorithm_keeps_its_bytes_and_abstains() {
    let bytes = to_bytes(&ImageModel::new(parts()).unwrap());
    let mut first = b"PCIMAG".to_vec();
    first.extend(to_bytes(&1_u16));
    assert!(bytes.starts_with(&first));
    let read: ImageModel = from_bytes(&bytes).unwrap();
    assert_eq!(to_bytes(&read), bytes);
    let result = weighed(with_block, View::Side, ImageWeighing::Learned(read.into()));
    let by_rules = weighed(with_block, View::Side, ImageWeighing::Rules);
    assert_eq!(result.weights, by_rules.weights);
    assert!(details(&result, FindingCode::ModelAbstained)[0].contains("retrain it"));
}

#[test]
fn a_view_that_a_model_does_not_know_is_weighed_by_rules() {
    let mut side_only = parts();
    side_only.above.ways.clear();
    let model = ImageWeighing::Learned(trained(side_only).into());
    let by_rules = weighed(with_block, View::Above, ImageWeighing::Rules);
    assert_eq!(weighed(with_block, View::Above, model).weights, by_rules.weights);
}

#[test]
fn without_a_model_that_can_be_read_rules_weigh_and_say_so() {
    let by_rules = weighed(with_block, View::Side, ImageWeighing::Rules);
    let result = weighed(with_block, View::Side, ImageWeighing::Unreadable);
    assert_eq!(result.weights, by_rules.weights);
    assert_eq!((by_rules.ability, result.ability), (Ability::Clear, Ability::Degraded));
    assert!(codes(&result).contains(&FindingCode::ModelUnreadable));
}

#[test]
fn the_bytes_of_a_model_read_back_and_damaged_ones_are_refused_or_another_model() {
    let model = trained(parts());
    let bytes = to_bytes(&model);
    assert_eq!(from_bytes::<ImageModel>(&bytes), Ok(model.clone()));
    for length in 0..bytes.len() {
        assert!(from_bytes::<ImageModel>(&bytes[..length]).is_err(), "{length}");
    }
    for at in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[at] ^= 0x81;
        if let Ok(other) = from_bytes::<ImageModel>(&damaged) {
            assert_ne!(other, model, "byte {at}");
            weighed(with_block, View::Side, ImageWeighing::Learned(other.into()));
        }
    }
}

#[test]
fn parts_that_make_no_model_are_refused_with_the_reason() {
    type Spoil = fn(&mut ImageParts);
    let cases: [(Spoil, &str); 3] = [
        (|parts| parts.name = "n".repeat(201), "name"),
        (|parts| parts.side.ways[0].trees[0].nodes.clear(), "no nodes"),
        (
            |parts| {
                let looks = parts.above.customary.all;
                parts.above.customary.chapters = vec![(10, looks), (10, looks)];
            },
            "duplicated",
        ),
    ];
    for (spoil, wanted) in cases {
        let mut spoiled = parts();
        spoil(&mut spoiled);
        let why = ImageModel::new(spoiled).unwrap_err();
        assert!(why.contains(wanted), "{why}");
    }
}
