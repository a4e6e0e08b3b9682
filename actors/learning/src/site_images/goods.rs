//! Trains the goods match, which compares a cargo image with reference scans of its declared HS heading. Fits the
//! distance metric, and calibrates by scoring scans under wrong headings.

use std::collections::BTreeMap;

use portcullis_detectors::radiography::{GoodsMatch, Line, REFERENCES_MAX, Signature};

use super::{Examples, likelihood_line};

const OF_HEADING_MAX: usize = 200;
/// The `(minimum, maximum)` number of calibration scans. Each is also scored under up to `SWAPS_PER_SCAN` wrong
/// headings.
const TRIALS: (usize, usize) = (8, 1_500);
const SWAPS: usize = 4;
/// Prior for a signature component's variation within a heading: `(standard deviation, weight in scans)`.
const PRIOR: (f64, f64) = (14.0, 10.0);
/// Typical natural-log likelihood ratio per unit of score.
const USUAL_SLOPE: f64 = 3.0;
/// Limits for reporting a mismatch: `(maximum false positive rate, minimum likelihood ratio)`.
const MISMATCH: (f64, f64) = (0.05, 2.0);

/// Returns `None` if too few scans belong to headings with enough shipments.
pub(super) fn train(examples: &[&Examples]) -> Option<GoodsMatch> {
    // Use one scan per shipment.
    let mut headings: BTreeMap<u16, BTreeMap<u64, Signature>> = BTreeMap::new();
    for (shipment, (heading, signature)) in examples.iter().filter_map(|one| Some((one.shipment, one.goods?))) {
        let known = headings.entry(heading).or_default();
        if known.len() < OF_HEADING_MAX {
            known.entry(shipment).or_insert(signature);
        }
    }
    let all = headings.iter().flat_map(|(heading, known)| {
        let each = known.iter();
        each.map(|(shipment, signature)| (*shipment, (*heading, *signature)))
    });
    let (shipments, references): (Vec<u64>, Vec<(u16, Signature)>) = all.take(REFERENCES_MAX).unzip();
    let unfitted = GoodsMatch {
        references,
        deviations: std::array::from_fn(|component| deviation(&headings, component)),
        calibration: Line::new(0.0, 0.0),
        mismatch: i32::MAX,
    };
    let judged = unfitted.headings();
    let (mut honest, mut swapped) = (Vec::new(), Vec::new());
    let tried = unfitted.references.iter().enumerate();
    for (at, (heading, signature)) in tried.step_by(shipments.len().div_ceil(TRIALS.1).max(1)) {
        let score = |declared: &u16| {
            Some(
                unfitted
                    .score(signature, *declared, &|other| shipments[other] != shipments[at])?
                    .0,
            )
        };
        honest.extend(judged.iter().filter(|known| *known == heading).filter_map(score));
        let in_turn = judged
            .iter()
            .cycle()
            .skip(at * SWAPS % judged.len().max(1))
            .take(judged.len());
        swapped.extend(in_turn.filter(|known| *known != heading).take(SWAPS).filter_map(score));
    }
    if honest.len().min(swapped.len()) < TRIALS.0 {
        return None;
    }
    let calibration = likelihood_line(&honest, &swapped, USUAL_SLOPE);
    honest.sort_unstable_by(f64::total_cmp);
    let rare = honest[(((1.0 - MISMATCH.0) * (honest.len() + 1) as f64).ceil() as usize).min(honest.len()) - 1];
    let telling = (1_000.0 * MISMATCH.1.ln() - f64::from(calibration.offset)) / f64::from(calibration.slope.max(1));
    Some(GoodsMatch {
        calibration,
        mismatch: (1_000.0 * rare.max(telling)).ceil() as i32,
        ..unfitted
    })
}

/// Returns a component's pooled within-heading standard deviation, in thousandths.
fn deviation(headings: &BTreeMap<u16, BTreeMap<u64, Signature>>, component: usize) -> i32 {
    let (mut squares, mut count) = (PRIOR.0 * PRIOR.0 * PRIOR.1, PRIOR.1);
    for known in headings.values() {
        let values = || known.values().map(|signature| f64::from(signature.0[component]));
        let mean = values().sum::<f64>() / known.len() as f64;
        squares += values().map(|value| (value - mean) * (value - mean)).sum::<f64>();
        count += known.len() as f64 - 1.0;
    }
    (1_000.0 * (squares / count).sqrt()) as i32
}
