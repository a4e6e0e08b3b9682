//! Tests scoring images with a trained model.

use portcullis_domain::codec::{from_bytes, to_bytes};

use super::*;
use crate::tree::{Node, Split, Tree};

/// Index of the feature for the contrast of the densest 240 mm window against the goods, in thousandths of a g/cm².
const DENSE_WINDOW_FEATURE: u16 = 7;

/// Builds a one-split classifier that indicates narcotics only if a small window is denser than the goods.
fn narcotics_classifier(name: &str) -> ConcealmentMethod {
    let leaf = |value| Node { value, split: None };
    let root = Node {
        value: 0,
        split: Some(Split {
            feature: DENSE_WINDOW_FEATURE,
            threshold: 3_000,
            left: 1,
            right: 2,
        }),
    };
    ConcealmentMethod {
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
        customary: GoodsBaseline {
            all: TraitStats {
                middle: [0; TRAITS],
                spread: [1_000; TRAITS],
                images: 20,
            },
            chapters: Vec::new(),
        },
        ways: vec![narcotics_classifier(name)],
    };
    ImageParts {
        name: "two views".to_owned(),
        side: view("from the side"),
        above: view("from above"),
    }
}

pub(super) fn interpret_with(goods: fn(u32, u32) -> f64, view: View, weighing: ImageWeighing) -> Interpretation {
    let mut interpreter = RadiographyInterpreter::seen_from(view).weighed_by(weighing);
    for strip in strips(goods) {
        interpreter.push_strip(&strip);
    }
    interpreter.finish();
    interpreter.interpret(&rice())
}

/// Builds a model whose training data covers uniform goods with and without a block.
pub(super) fn trained(parts: ImageParts) -> ImageModel {
    let examples = [half_full, with_block].map(|goods| {
        let mut interpreter = interpreter_with(&strips(goods));
        interpreter.finish();
        interpreter.features(&rice()).unwrap()
    });
    ImageModel::new(parts).unwrap().trained_on(&examples, &examples)
}

fn model_scoring() -> ImageWeighing {
    ImageWeighing::Learned(trained(parts()).into())
}

pub(super) fn details(result: &Interpretation, code: FindingCode) -> Vec<&str> {
    let found = result.findings.iter().filter(|finding| finding.code == code);
    found.map(|finding| finding.detail.as_str()).collect()
}

#[test]
fn model_score_is_explained_by_breakdown_and_one_mark() {
    let uniform = interpret_with(half_full, View::Side, model_scoring());
    assert_eq!(narcotics_weight(&uniform), 1_000 - 2_000);
    assert!(!codes(&uniform).contains(&FindingCode::ImageWeighed), "{uniform:?}");
    for (view, name) in [(View::Side, "from the side"), (View::Above, "from above")] {
        let result = interpret_with(with_block, view, model_scoring());
        assert_eq!(narcotics_weight(&result), 1_000 + 9_000);
        let sum = format!("{name}: +10.0 dB = dense anomaly +9.0, other factors +1.0");
        assert_eq!(details(&result, FindingCode::ImageWeighed), [sum]);
        let [mark] = details(&result, FindingCode::DensityAnomaly)[..] else {
            panic!("{result:?}");
        };
        assert!((2.7..2.9).contains(&metres_from_front(mark)), "{mark}");
        assert!(mark.contains(view.row_origin_label()), "{mark}");
    }
}

#[test]
fn likelihood_ratios_of_one_family_are_summed() {
    let mut two_classifiers = parts();
    two_classifiers.side.ways.push(narcotics_classifier("another way"));
    let result = interpret_with(
        with_block,
        View::Side,
        ImageWeighing::Learned(trained(two_classifiers).into()),
    );
    assert_eq!(narcotics_weight(&result), 10_000 + 3_010);
}

#[test]
fn model_abstains_with_reason_on_out_of_distribution_load() {
    let heavy: fn(u32, u32) -> f64 = |_, row| if row > 130 { 0.005 } else { 1.0 };
    let result = interpret_with(heavy, View::Side, model_scoring());
    let by_rules = interpret_with(heavy, View::Side, ImageWeighing::Rules);
    assert_eq!((result.weights, result.ability), (by_rules.weights, by_rules.ability));
    let [reason] = details(&result, FindingCode::ModelAbstained)[..] else {
        panic!("{result:?}");
    };
    assert!(
        reason.starts_with("load thickness") && reason.contains("trained on"),
        "{reason}"
    );
}

#[test]
fn version_1_model_round_trips_and_abstains() {
    let bytes = to_bytes(&ImageModel::new(parts()).unwrap());
    let mut v1_header = b"PCIMAG".to_vec();
    v1_header.extend(to_bytes(&1_u16));
    assert!(bytes.starts_with(&v1_header));
    let decoded: ImageModel = from_bytes(&bytes).unwrap();
    assert_eq!(to_bytes(&decoded), bytes);
    let result = interpret_with(with_block, View::Side, ImageWeighing::Learned(decoded.into()));
    let by_rules = interpret_with(with_block, View::Side, ImageWeighing::Rules);
    assert_eq!(result.weights, by_rules.weights);
    assert!(details(&result, FindingCode::ModelAbstained)[0].contains("retrain it"));
}

#[test]
fn untrained_view_falls_back_to_rules() {
    let mut side_only = parts();
    side_only.above.ways.clear();
    let model = ImageWeighing::Learned(trained(side_only).into());
    let by_rules = interpret_with(with_block, View::Above, ImageWeighing::Rules);
    assert_eq!(interpret_with(with_block, View::Above, model).weights, by_rules.weights);
}

#[test]
fn unreadable_model_is_reported_and_falls_back_to_rules() {
    let by_rules = interpret_with(with_block, View::Side, ImageWeighing::Rules);
    let result = interpret_with(with_block, View::Side, ImageWeighing::Unreadable);
    assert_eq!(result.weights, by_rules.weights);
    assert_eq!((by_rules.ability, result.ability), (Ability::Clear, Ability::Degraded));
    assert!(codes(&result).contains(&FindingCode::ModelUnreadable));
}

#[test]
fn model_round_trips_and_corrupt_bytes_never_decode_to_same_model() {
    let model = trained(parts());
    let bytes = to_bytes(&model);
    assert_eq!(from_bytes::<ImageModel>(&bytes), Ok(model.clone()));
    for length in 0..bytes.len() {
        assert!(from_bytes::<ImageModel>(&bytes[..length]).is_err(), "{length}");
    }
    for offset in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[offset] ^= 0x81;
        if let Ok(other) = from_bytes::<ImageModel>(&damaged) {
            assert_ne!(other, model, "byte {offset}");
            interpret_with(with_block, View::Side, ImageWeighing::Learned(other.into()));
        }
    }
}

#[test]
fn invalid_model_parts_are_rejected_with_reason() {
    type Corruption = fn(&mut ImageParts);
    let cases: [(Corruption, &str); 3] = [
        (|parts| parts.name = "n".repeat(201), "name"),
        (|parts| parts.side.ways[0].trees[0].nodes.clear(), "no nodes"),
        (
            |parts| {
                let profile = parts.above.customary.all;
                parts.above.customary.chapters = vec![(10, profile), (10, profile)];
            },
            "duplicated",
        ),
    ];
    for (corrupt, expected) in cases {
        let mut invalid = parts();
        corrupt(&mut invalid);
        let error = ImageModel::new(invalid).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
