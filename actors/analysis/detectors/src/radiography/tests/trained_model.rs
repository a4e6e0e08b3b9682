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

pub(super) fn model_parts() -> ImageModelParts {
    let view = |name| ViewParameters {
        // The typical appearance of goods.
        customary: GoodsBaseline {
            all: TraitStats {
                middle: [0; LOAD_TRAIT_COUNT],
                spread: [1_000; LOAD_TRAIT_COUNT],
                images: 20,
            },
            chapters: Vec::new(),
        },
        // The concealment methods that the model detects.
        ways: vec![narcotics_classifier(name)],
    };
    ImageModelParts {
        name: "two views".to_owned(),
        side: view("from the side"),
        above: view("from above"),
    }
}

pub(super) fn interpret_with(goods: fn(u32, u32) -> f64, view: View, scoring: ImageScoring) -> Interpretation {
    let mut interpreter = RadiographyInterpreter::for_view(view).with_scoring(scoring);
    for strip in strips(goods) {
        interpreter.push_strip(&strip);
    }
    interpreter.finish();
    interpreter.interpret(&rice_manifest())
}

/// Builds a model whose training data covers uniform goods with and without a block.
pub(super) fn build_trained_model(parts: ImageModelParts) -> ImageModel {
    let examples = [half_full, with_block].map(|goods| {
        let mut interpreter = interpreter_with(&strips(goods));
        interpreter.finish();
        interpreter.features(&rice_manifest()).unwrap()
    });
    ImageModel::new(parts)
        .unwrap()
        .with_training_ranges(&examples, &examples)
}

fn model_scoring() -> ImageScoring {
    ImageScoring::Learned(build_trained_model(model_parts()).into())
}

pub(super) fn finding_details(result: &Interpretation, code: FindingCode) -> Vec<&str> {
    let found = result.findings.iter().filter(|finding| finding.code == code);
    found.map(|finding| finding.detail.as_str()).collect()
}

#[test]
fn model_score_is_explained_by_breakdown_and_one_mark() {
    let uniform = interpret_with(half_full, View::Side, model_scoring());
    assert_eq!(narcotics_weight(&uniform), 1_000 - 2_000);
    assert!(
        !finding_codes(&uniform).contains(&FindingCode::ImageWeighed),
        "{uniform:?}"
    );
    for (view, name) in [(View::Side, "from the side"), (View::Above, "from above")] {
        let result = interpret_with(with_block, view, model_scoring());
        assert_eq!(narcotics_weight(&result), 1_000 + 9_000);
        let breakdown = format!("{name}: +10.0 dB = dense anomaly +9.0, other factors +1.0");
        assert_eq!(finding_details(&result, FindingCode::ImageWeighed), [breakdown]);
        let [mark] = finding_details(&result, FindingCode::DensityAnomaly)[..] else {
            panic!("{result:?}");
        };
        assert!((2.7..2.9).contains(&metres_from_front(mark)), "{mark}");
        assert!(mark.contains(&view.row_origin().to_string()), "{mark}");
    }
}

#[test]
fn likelihood_ratios_of_one_family_are_summed() {
    let mut two_classifiers = model_parts();
    two_classifiers.side.ways.push(narcotics_classifier("another way"));
    let result = interpret_with(
        with_block,
        View::Side,
        ImageScoring::Learned(build_trained_model(two_classifiers).into()),
    );
    assert_eq!(narcotics_weight(&result), 10_000 + 3_010);
}

#[test]
fn model_abstains_with_reason_on_out_of_distribution_load() {
    let heavy: fn(u32, u32) -> f64 = |_, row| if row > 130 { 0.005 } else { 1.0 };
    let result = interpret_with(heavy, View::Side, model_scoring());
    let by_rules = interpret_with(heavy, View::Side, ImageScoring::Rules);
    assert_eq!((result.weights, result.ability), (by_rules.weights, by_rules.ability));
    let [reason] = finding_details(&result, FindingCode::ModelAbstained)[..] else {
        panic!("{result:?}");
    };
    assert!(
        reason.starts_with("load thickness") && reason.contains("trained on"),
        "{reason}"
    );
}

#[test]
fn version_1_model_round_trips_and_abstains() {
    let bytes = to_bytes(&ImageModel::new(model_parts()).unwrap());
    let mut v1_header = b"PCIMAG".to_vec();
    v1_header.extend(to_bytes(&1_u16));
    assert!(bytes.starts_with(&v1_header));
    let decoded: ImageModel = from_bytes(&bytes).unwrap();
    assert_eq!(to_bytes(&decoded), bytes);
    let result = interpret_with(with_block, View::Side, ImageScoring::Learned(decoded.into()));
    let by_rules = interpret_with(with_block, View::Side, ImageScoring::Rules);
    assert_eq!(result.weights, by_rules.weights);
    assert!(finding_details(&result, FindingCode::ModelAbstained)[0].contains("retrain it"));
}

#[test]
fn untrained_view_falls_back_to_rules() {
    let mut side_only = model_parts();
    side_only.above.ways.clear();
    let model = ImageScoring::Learned(build_trained_model(side_only).into());
    let by_rules = interpret_with(with_block, View::Above, ImageScoring::Rules);
    assert_eq!(interpret_with(with_block, View::Above, model).weights, by_rules.weights);
}

#[test]
fn unreadable_model_is_reported_and_falls_back_to_rules() {
    let by_rules = interpret_with(with_block, View::Side, ImageScoring::Rules);
    let result = interpret_with(with_block, View::Side, ImageScoring::Unreadable);
    assert_eq!(result.weights, by_rules.weights);
    assert_eq!(
        (by_rules.ability, result.ability),
        (DetectionCapability::Clear, DetectionCapability::Degraded)
    );
    assert!(finding_codes(&result).contains(&FindingCode::ModelUnreadable));
}

#[test]
fn model_round_trips_and_corrupt_bytes_never_decode_to_same_model() {
    let model = build_trained_model(model_parts());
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
            interpret_with(with_block, View::Side, ImageScoring::Learned(other.into()));
        }
    }
}

#[test]
fn invalid_model_parts_are_rejected_with_reason() {
    type Corruption = fn(&mut ImageModelParts);
    let cases: [(Corruption, &str); 3] = [
        (|parts| parts.name = "n".repeat(201), "name"),
        (|parts| parts.side.ways[0].trees[0].nodes.clear(), "no nodes"),
        (
            |parts| {
                let stats = parts.above.customary.all;
                parts.above.customary.chapters = vec![(10, stats), (10, stats)];
            },
            "duplicated",
        ),
    ];
    for (corrupt, expected) in cases {
        let mut invalid = model_parts();
        corrupt(&mut invalid);
        let error = ImageModel::new(invalid).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
