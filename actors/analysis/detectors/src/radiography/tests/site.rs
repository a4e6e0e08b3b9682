//! Tests scoring 8-bit scanner exports with a site model (a model trained on one site's own scans), alone or embedded
//! in a general image model.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::id::Digest;

use super::trained_model::{build_trained_model, finding_details, interpret_with, model_parts};
use super::*;
use crate::tree::{Node, Split, Tree};

/// Index of the feature for a window's contrast against its thicker neighbour.
const CONTRAST_FEATURE: u16 = 19;
/// The value of that feature at a contrast of 10 g/cm².
const CONTRAST_THRESHOLD: i32 = 12_280;

/// Goods with a block of about 30 g/cm² at 2.8 m from the front.
fn with_bag(column: u32, row: u32) -> f64 {
    let bag = (300..340).contains(&column) && (160..200).contains(&row);
    half_full(column, row) * if bag { 0.35 } else { 1.0 }
}

/// Builds a site model that scores high-contrast windows at about `decibans` and all others very low.
fn site_model(decibans: f64) -> ImageModel {
    let leaf = |value| Node { value, split: None };
    let root = Node {
        value: 0,
        split: Some(Split {
            feature: CONTRAST_FEATURE,
            threshold: CONTRAST_THRESHOLD,
            left: 1,
            right: 2,
        }),
    };
    let nodes = vec![root, leaf(-20_000), leaf((1_000.0 * decibans) as i32)];
    let site = SiteModelParts {
        classifier: Classifier {
            bias: 0,
            trees: vec![Tree { nodes }],
        },
        calibration: LinearMap::new(1.0, 0.0),
        ratio_max: 1_000_000,
        // The share of hidden objects that are visible in a scan, in thousandths.
        shown: 999,
        ranking: LinearMap::new(0.0, -1_000.0),
        goods: None,
    };
    let examples = [half_full, with_bag].map(|goods| {
        let mut interpreter = interpreter_with(&strips(goods));
        interpreter.finish();
        interpreter.site_features(&rice_manifest()).unwrap().0
    });
    ImageModel::new_site_model("site", site, &examples).unwrap()
}

fn interpret_with_model(model: ImageModel, goods: fn(u32, u32) -> f64) -> Interpretation {
    interpret_with(goods, View::Side, ImageScoring::Learned(model.into()))
}

fn model_with_embedded_site_model(decibans: f64) -> ImageModel {
    build_trained_model(model_parts())
        .with_export_model(&site_model(decibans))
        .unwrap()
}

#[test]
fn object_above_lowest_hold_threshold_is_marked() {
    let above_threshold = interpret_with_model(site_model(0.6), with_bag);
    assert!(
        (590..=610).contains(&narcotics_weight(&above_threshold)),
        "{above_threshold:?}"
    );
    let mark = finding_details(&above_threshold, FindingCode::DensityAnomaly)[0];
    assert!((2.7..3.1).contains(&metres_from_front(mark)), "{mark}");
    let below_threshold = interpret_with_model(site_model(0.4), with_bag);
    assert!(
        !finding_codes(&below_threshold).contains(&FindingCode::DensityAnomaly),
        "{below_threshold:?}"
    );
}

#[test]
fn rules_boost_exported_image_only_if_model_marks_the_object() {
    let corroborated = interpret_with_model(model_with_embedded_site_model(1.0), with_bag);
    assert!(narcotics_weight(&corroborated) > 10_000, "{corroborated:?}");
    let decibans = f64::from(narcotics_weight(&corroborated)) / 1_000.0;
    assert_eq!(
        finding_details(&corroborated, FindingCode::ImageWeighed),
        [format!(
            "an object that the model and the rules both find: {decibans:+.1} dB"
        )]
    );
    let unmarked = interpret_with_model(model_with_embedded_site_model(-3.0), with_bag);
    assert!(narcotics_weight(&unmarked) < 0, "{unmarked:?}");
    assert!(narcotics_weight(&interpret_with_model(model_with_embedded_site_model(1.0), half_full)) < 0);
}

#[test]
fn changing_a_model_invalidates_its_cached_digest() {
    type Change = fn(ImageModel) -> ImageModel;
    let changes: [Change; 3] = [
        |model| model.with_export_model(&site_model(1.0)).unwrap(),
        ImageModel::without_export_model,
        |model| model.with_training_ranges([], []),
    ];
    let mut model = build_trained_model(model_parts());
    for change in changes {
        let before = model.digest();
        model = change(model);
        assert_ne!(model.digest(), before);
        assert_eq!(model.digest(), Digest::of(&to_bytes(&model)));
    }
}
