//! Trains the `GoodsMatcher`, which compares a cargo image with reference scans of its declared HS heading. Images are
//! compared by their signatures, which summarise the appearance of the load. Training fits the distance metric, and
//! calibrates it by also scoring scans as if a wrong heading had been declared.

use std::collections::BTreeMap;

use portcullis_detectors::radiography::{GoodsMatcher, LinearMap, LoadSignature, MAX_REFERENCE_SCANS};

use super::{Examples, fit_likelihood_ratio};

const REFERENCES_PER_HEADING_MAX: usize = 200;
const CALIBRATION_SCANS_MIN: usize = 8;
const CALIBRATION_SCANS_MAX: usize = 1_500;
/// Each calibration scan is scored under its own heading and under up to this many wrong headings.
const WRONG_HEADINGS_PER_SCAN: usize = 4;
/// Prior for the standard deviation of a signature component among the scans of one heading.
const PRIOR_DEVIATION: f64 = 14.0;
/// `PRIOR_DEVIATION` counts as much as this many scans.
const PRIOR_WEIGHT_IN_SCANS: f64 = 10.0;
/// Typical natural-log likelihood ratio per unit of score.
const PRIOR_SLOPE: f64 = 3.0;
/// At most this fraction of the correctly declared calibration scans may be reported as a mismatch.
const MISMATCH_FALSE_POSITIVE_RATE_MAX: f64 = 0.05;
/// A mismatch is reported only if its likelihood ratio is at least this high.
const MISMATCH_LIKELIHOOD_RATIO_MIN: f64 = 2.0;

/// Returns `None` if too few scans belong to headings with enough shipments.
pub(super) fn train(examples: &[&Examples]) -> Option<GoodsMatcher> {
    // Use one scan per shipment.
    let mut headings: BTreeMap<u16, BTreeMap<u64, LoadSignature>> = BTreeMap::new();
    for (shipment, (heading, signature)) in examples.iter().filter_map(|scan| Some((scan.shipment, scan.goods?))) {
        let entry = headings.entry(heading).or_default();
        if entry.len() < REFERENCES_PER_HEADING_MAX {
            entry.entry(shipment).or_insert(signature);
        }
    }
    let all = headings.iter().flat_map(|(heading, entry)| {
        let signatures = entry.iter();
        signatures.map(|(shipment, signature)| (*shipment, (*heading, *signature)))
    });
    let (shipments, references): (Vec<u64>, Vec<(u16, LoadSignature)>) = all.take(MAX_REFERENCE_SCANS).unzip();
    let uncalibrated = GoodsMatcher {
        references,
        deviations: std::array::from_fn(|component| pooled_deviation(&headings, component)),
        calibration: LinearMap::new(0.0, 0.0),
        mismatch: i32::MAX,
    };
    let supported_headings = uncalibrated.headings();
    let (mut true_heading_scores, mut wrong_heading_scores) = (Vec::new(), Vec::new());
    let trials = uncalibrated.references.iter().enumerate();
    for (index, (heading, signature)) in trials.step_by(shipments.len().div_ceil(CALIBRATION_SCANS_MAX).max(1)) {
        let score = |declared: &u16| {
            Some(
                uncalibrated
                    .score(signature, *declared, &|other| shipments[other] != shipments[index])?
                    .0,
            )
        };
        true_heading_scores.extend(
            supported_headings
                .iter()
                .filter(|entry| *entry == heading)
                .filter_map(score),
        );
        let rotated = supported_headings
            .iter()
            .cycle()
            .skip(index * WRONG_HEADINGS_PER_SCAN % supported_headings.len().max(1))
            .take(supported_headings.len());
        wrong_heading_scores.extend(
            rotated
                .filter(|entry| *entry != heading)
                .take(WRONG_HEADINGS_PER_SCAN)
                .filter_map(score),
        );
    }
    if true_heading_scores.len().min(wrong_heading_scores.len()) < CALIBRATION_SCANS_MIN {
        return None;
    }
    let calibration = fit_likelihood_ratio(&true_heading_scores, &wrong_heading_scores, PRIOR_SLOPE);
    true_heading_scores.sort_unstable_by(f64::total_cmp);
    let rank = ((1.0 - MISMATCH_FALSE_POSITIVE_RATE_MAX) * (true_heading_scores.len() + 1) as f64).ceil() as usize;
    let quantile_threshold = true_heading_scores[rank.min(true_heading_scores.len()) - 1];
    let ratio_threshold = (1_000.0 * MISMATCH_LIKELIHOOD_RATIO_MIN.ln() - f64::from(calibration.offset))
        / f64::from(calibration.slope.max(1));
    Some(GoodsMatcher {
        calibration,
        mismatch: (1_000.0 * quantile_threshold.max(ratio_threshold)).ceil() as i32,
        ..uncalibrated
    })
}

/// Returns a component's pooled within-heading standard deviation, in thousandths.
fn pooled_deviation(headings: &BTreeMap<u16, BTreeMap<u64, LoadSignature>>, component: usize) -> i32 {
    let (mut squares, mut count) = (
        PRIOR_DEVIATION * PRIOR_DEVIATION * PRIOR_WEIGHT_IN_SCANS,
        PRIOR_WEIGHT_IN_SCANS,
    );
    for signatures in headings.values() {
        let values = || signatures.values().map(|signature| f64::from(signature.0[component]));
        let mean = values().sum::<f64>() / signatures.len() as f64;
        squares += values().map(|value| (value - mean) * (value - mean)).sum::<f64>();
        count += signatures.len() as f64 - 1.0;
    }
    (1_000.0 * (squares / count).sqrt()) as i32
}
