//! Classifies an NQR reading as clear, degraded or unusable.

use portcullis_domain::detail;
use portcullis_domain::detail::Value;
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
            findings.push(Finding::typed(FindingCode::NqrUnusable, field, reason));
            return None;
        }
    };
    let mut ability = DetectionCapability::Clear;
    if train.relative_quality < QUALITY_DEGRADED {
        let detail = detail!(
            "nqr-quality-factor-low",
            percent = Value::fixed(100.0 * train.relative_quality, 0)
        );
        findings.push(Finding::typed(FindingCode::NqrMetalLoad, "quality_factor", detail));
        if train.relative_quality < QUALITY_SHIELDED {
            return None;
        }
        ability = DetectionCapability::Degraded;
    }
    if train.ringing_fraction > RINGING_DEGRADED {
        let detail = detail!("nqr-ringing", percent = Value::fixed(100.0 * train.ringing_fraction, 0));
        findings.push(Finding::typed(FindingCode::NqrRinging, "echo_train", detail));
        if train.ringing_fraction > 2.0 * RINGING_DEGRADED {
            return None;
        }
        ability = DetectionCapability::Degraded;
    }
    if train.reference.is_empty() {
        let detail = detail!("nqr-reference-missing");
        findings.push(Finding::typed(FindingCode::NqrReferenceMissing, "reference", detail));
        ability = DetectionCapability::Degraded;
    }
    Some((train, ability))
}
