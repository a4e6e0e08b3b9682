//! Searches for multiple similar objects and for slabs in a reefer's air duct. No model is trained to find either kind
//! of object, so these searches run whether the image is scored by rules or by a model.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};

use super::analysis::ImageAnalysis;
use super::duct::Slab;
use super::marks::{MARKS_MAX, Marks};
use super::{ImageWeights, log_ratio_to_weight};
use crate::radiography::anomaly::blobs;
use crate::radiography::anomaly::greys::GreyDepth;
use crate::radiography::goods::Packing;
use crate::radiography::{MAX_USABLE_DARK_FRACTION, SizeType, View};

/// A load is suspicious if it has at least this many prominent blobs (compact objects denser than the goods).
const MIN_SUSPICIOUS_BLOBS: usize = 3;
/// The likelihood ratio of a load with suspiciously many blobs. Chosen so that the shipped policy holds the container
/// for inspection.
const MULTIPLE_BLOBS_RATIO: f64 = 20.0;
/// The minimum score of a prominent blob in a raw image.
const MIN_PROMINENT_SCORE_RAW: f32 = 3.0;
/// The minimum score of a prominent blob in an 8-bit image, where scores are lower.
const MIN_PROMINENT_SCORE_8_BIT: f32 = 1.8;

/// Marks further objects in an already marked load, and raises the narcotics weight for objects that masked each other
/// in the main search.
pub(super) fn search_blobs(
    analysis: &ImageAnalysis<'_>,
    weights: &mut ImageWeights,
    marks: &mut Marks<'_>,
    findings: &mut Vec<Finding>,
) {
    // Blobs are normal in mixed goods and tanks. They are also caused by the floor in a top view, and by the trailer's
    // side guides, which show through an empty container.
    let affects_weight = analysis.scene.view == View::Side
        && !matches!(analysis.packing, Packing::Empty | Packing::Mixed)
        && !SizeType(&analysis.manifest.size_type).is_tank();
    if analysis.load.dark_fraction > MAX_USABLE_DARK_FRACTION || (!affects_weight && marks.is_empty()) {
        return;
    }
    let blobs = blobs::find(&analysis.scene, analysis.manifest.empty);
    let min_score = match analysis.scene.grey_depth {
        GreyDepth::Fine => MIN_PROMINENT_SCORE_RAW,
        GreyDepth::Coarse => MIN_PROMINENT_SCORE_8_BIT,
    };
    let prominent_count = blobs.iter().filter(|blob| blob.score >= min_score).count();
    // More than `MARKS_MAX` blobs are assumed to be part of the goods, such as the motors of appliances.
    let suspicious = affects_weight && prominent_count >= MIN_SUSPICIOUS_BLOBS && blobs.len() <= MARKS_MAX;
    // If any threat family already has at least the weight that the blobs would give, trust the existing
    // classification.
    if suspicious
        && weights
            .iter()
            .all(|existing| *existing < Some(log_ratio_to_weight(MULTIPLE_BLOBS_RATIO.ln())))
    {
        let reason = detail!("image-several-objects", count = prominent_count);
        raise_narcotics(MULTIPLE_BLOBS_RATIO.ln(), &reason, weights, findings);
    }
    if suspicious || !marks.is_empty() {
        let count_to_mark = if blobs.len() <= MARKS_MAX {
            blobs.len()
        } else {
            prominent_count
        };
        blobs[..count_to_mark].iter().for_each(|blob| marks.add_blob(blob));
    }
}

/// Raises the narcotics weight to `log_ratio` if that is higher. Replaces earlier narcotics findings, because a case
/// stores only one reason.
fn raise_narcotics(log_ratio: f64, reason: &Detail, weights: &mut ImageWeights, findings: &mut Vec<Finding>) {
    let (family, new_weight) = (ThreatFamily::Narcotics, log_ratio_to_weight(log_ratio));
    if Some(new_weight) > weights[family.index()] {
        weights[family.index()] = Some(new_weight);
        findings.retain(|finding| finding.code != FindingCode::ImageWeighed || finding.field != family.as_str());
        let detail = detail!(
            "image-rule-score",
            reason,
            weight_db = Value::signed(f64::from(new_weight) / 1_000.0, 1)
        );
        findings.push(Finding::typed(FindingCode::ImageWeighed, family.as_str(), detail));
    }
}

/// Scores and marks a slab in the air duct, or reports that the duct could not be searched.
pub(super) fn search_duct(
    analysis: &ImageAnalysis<'_>,
    weights: &mut ImageWeights,
    marks: &mut Marks<'_>,
    findings: &mut Vec<Finding>,
) {
    let ImageAnalysis { grid, load, .. } = analysis;
    if analysis.scene.view == View::Above || (load.reefer_unit_columns.is_none() && !load.reefer_declared) {
        return;
    }
    match grid
        .vehicle()
        .and_then(|vehicle| vehicle.reefer_unit.as_ref()?.bulkhead.as_ref())
    {
        Some(bulkhead) => {
            if let Some(slab) = Slab::find(bulkhead, grid.cell_mm().1) {
                raise_narcotics(slab.log_ratio, &detail!("image-slab-in-air-duct"), weights, findings);
                marks.add_in_duct(&slab.block);
            }
        }
        None if load.reefer_declared => {
            let detail = detail!("image-air-duct-not-located");
            findings.push(Finding::typed(FindingCode::InputNotWeighed, "air_duct", detail));
        }
        None => {}
    }
}
