//! Classifies an NQR reading as clear, degraded or unusable.

use portcullis_domain::evidence::DetectionCapability;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::reading::NqrWaveform;

use super::train::EchoTrain;
use super::{QUALITY_DEGRADED, QUALITY_SHIELDED};

/// The coil keeps ringing after each pulse. A reading is degraded if the ringing covers more than this fraction of each
/// echo's acquisition window, and unusable above twice this fraction.
const RINGING_DEGRADED: f64 = 0.3;

/// Returns the reading's echo train and whether it is clear or degraded, or `None` if it is unusable. Appends the
/// reasons to `findings`.
pub(super) fn assess_reading(
    waveform: &NqrWaveform,
    findings: &mut Vec<Finding>,
) -> Option<(EchoTrain, DetectionCapability)> {
    let train = match EchoTrain::new(waveform) {
        Ok(train) => train,
        Err((field, reason)) => {
            findings.push(Finding::new(FindingCode::NqrUnusable, field, reason));
            return None;
        }
    };
    let mut ability = DetectionCapability::Clear;
    if train.relative_quality < QUALITY_DEGRADED {
        let detail = format!(
            "the Q factor is {:.0} % of that of the empty coil",
            100.0 * train.relative_quality
        );
        findings.push(Finding::new(FindingCode::NqrMetalLoad, "quality_factor", detail));
        if train.relative_quality < QUALITY_SHIELDED {
            return None;
        }
        ability = DetectionCapability::Degraded;
    }
    if train.ringing_fraction > RINGING_DEGRADED {
        let detail = format!("{:.0} % of each window", 100.0 * train.ringing_fraction);
        findings.push(Finding::new(FindingCode::NqrRinging, "echo_train", detail));
        if train.ringing_fraction > 2.0 * RINGING_DEGRADED {
            return None;
        }
        ability = DetectionCapability::Degraded;
    }
    if train.reference.is_empty() {
        let detail = "interference can be detected only in the echoes themselves";
        findings.push(Finding::new(FindingCode::NqrReferenceMissing, "reference", detail));
        ability = DetectionCapability::Degraded;
    }
    Some((train, ability))
}
