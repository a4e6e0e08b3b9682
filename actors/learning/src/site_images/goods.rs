//! Trains the goods match, which compares a cargo image with reference scans of its declared HS heading. Fits the
//! distance metric, and calibrates by scoring scans under wrong headings.

use std::collections::BTreeMap;

use portcullis_detectors::radiography::{GoodsMatcher, LinearMap, LoadSignature, MAX_REFERENCE_SCANS};

use super::{Examples, fit_likelihood_ratio};

const REFERENCES_PER_HEADING_MAX: usize = 200;
/// The `(minimum, maximum)` number of calibration scans. Each is also scored under up to `SWAPS_PER_SCAN` wrong
/// headings.
const CALIBRATION_SCANS: (usize, usize) = (8, 1_500);
const SWAPS_PER_SCAN: usize = 4;
/// Prior for a signature component's variation within a heading: `(standard deviation, weight in scans)`.
const DEVIATION_PRIOR: (f64, f64) = (14.0, 10.0);
/// Typical natural-log likelihood ratio per unit of score.
const PRIOR_SLOPE: f64 = 3.0;
/// Limits for reporting a mismatch: `(maximum false positive rate, minimum likelihood ratio)`.
const MISMATCH_LIMITS: (f64, f64) = (0.05, 2.0);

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
    let unfitted = GoodsMatcher {
        references,
        deviations: std::array::from_fn(|component| pooled_deviation(&headings, component)),
        calibration: LinearMap::new(0.0, 0.0),
        mismatch: i32::MAX,
    };
    let supported = unfitted.headings();
    let (mut compliant, mut swapped) = (Vec::new(), Vec::new());
    let trials = unfitted.references.iter().enumerate();
    for (index, (heading, signature)) in trials.step_by(shipments.len().div_ceil(CALIBRATION_SCANS.1).max(1)) {
        let score = |declared: &u16| {
            Some(
                unfitted
                    .score(signature, *declared, &|other| shipments[other] != shipments[index])?
                    .0,
            )
        };
        compliant.extend(supported.iter().filter(|entry| *entry == heading).filter_map(score));
        let rotated = supported
            .iter()
            .cycle()
            .skip(index * SWAPS_PER_SCAN % supported.len().max(1))
            .take(supported.len());
        swapped.extend(
            rotated
                .filter(|entry| *entry != heading)
                .take(SWAPS_PER_SCAN)
                .filter_map(score),
        );
    }
    if compliant.len().min(swapped.len()) < CALIBRATION_SCANS.0 {
        return None;
    }
    let calibration = fit_likelihood_ratio(&compliant, &swapped, PRIOR_SLOPE);
    compliant.sort_unstable_by(f64::total_cmp);
    let quantile_threshold = compliant
        [(((1.0 - MISMATCH_LIMITS.0) * (compliant.len() + 1) as f64).ceil() as usize).min(compliant.len()) - 1];
    let ratio_threshold =
        (1_000.0 * MISMATCH_LIMITS.1.ln() - f64::from(calibration.offset)) / f64::from(calibration.slope.max(1));
    Some(GoodsMatcher {
        calibration,
        mismatch: (1_000.0 * quantile_threshold.max(ratio_threshold)).ceil() as i32,
        ..unfitted
    })
}

/// Returns a component's pooled within-heading standard deviation, in thousandths.
fn pooled_deviation(headings: &BTreeMap<u16, BTreeMap<u64, LoadSignature>>, component: usize) -> i32 {
    let (mut squares, mut count) = (
        DEVIATION_PRIOR.0 * DEVIATION_PRIOR.0 * DEVIATION_PRIOR.1,
        DEVIATION_PRIOR.1,
    );
    for signatures in headings.values() {
        let values = || signatures.values().map(|signature| f64::from(signature.0[component]));
        let mean = values().sum::<f64>() / signatures.len() as f64;
        squares += values().map(|value| (value - mean) * (value - mean)).sum::<f64>();
        count += signatures.len() as f64 - 1.0;
    }
    (1_000.0 * (squares / count).sqrt()) as i32
}
