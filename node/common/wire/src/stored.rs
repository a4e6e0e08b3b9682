//! Decodes inspection data from API responses, for clients that re-evaluate stored cases.

use portcullis_domain::evidence::{Evidence, ReadingRange, SampleFinding, Score, Step};
use portcullis_domain::id::{SampleNo, Timestamp};
use portcullis_domain::manifest::Manifest;
use portcullis_proto::v1 as pb;

use crate::announcement::decode_manifest;
use crate::invalid::{self, InvalidField};
use crate::routing::decode_arrival;
use crate::vocabulary::{decode_ability, decode_any_modality, decode_finding, decode_weights};

/// Decodes a manifest without its parties, because responses contain only hashes of their names.
///
/// # Errors
/// Fails if a field is invalid.
pub fn decode_stored_manifest(mut manifest: pb::Manifest) -> Result<Manifest, InvalidField> {
    manifest.parties.clear();
    // `decode_manifest` is meant for requests, and rejects this output-only field.
    let arrived = manifest
        .routing
        .as_mut()
        .map(|routing| std::mem::take(&mut routing.arrived));
    let mut decoded = decode_manifest(manifest, &[0; 16])?;
    decoded.routing.arrived = arrived
        .filter(|mode| *mode != 0)
        .map(|mode| decode_arrival("routing.arrived", mode))
        .transpose()?;
    Ok(decoded)
}

/// Decodes evidence. Responses contain only the final total, not the running total after each sample, so the result has
/// a single step. Skips findings with codes from a newer version.
///
/// # Errors
/// Fails if a field is invalid or has an unknown value.
pub fn decode_stored_evidence(evidence: pb::Evidence) -> Result<Evidence, InvalidField> {
    let total = evidence.total.unwrap_or_default();
    let readings = evidence.readings.map(|range| {
        invalid::parse("readings.device", &range.device).map(|device| ReadingRange {
            device,
            boot: range.boot,
            first: range.first,
            last: range.last,
        })
    });
    let decode_sample_finding = |noted: pb::NotedFinding| {
        Some(SampleFinding {
            sample: SampleNo(noted.sample),
            finding: decode_finding(noted.finding?).ok()?,
        })
    };
    Ok(Evidence {
        modality: decode_any_modality(evidence.modality, &evidence.sensor_kind)?,
        readings: readings.transpose()?,
        digest: invalid::digest("digest", &evidence.digest)?,
        interpreter: evidence.interpreter,
        score: evidence.score_millionths.map(Score),
        gases: if evidence.gases.is_empty() {
            Vec::new()
        } else {
            crate::air::decode_gases(evidence.gases.clone())?
        },
        captured_at: Timestamp(evidence.captured_at_ms),
        findings: evidence
            .findings
            .into_iter()
            .filter_map(decode_sample_finding)
            .collect(),
        steps: vec![Step {
            sample: SampleNo(total.sample),
            // How well the sensor could inspect the container.
            ability: decode_ability("total.ability", total.ability)?,
            weights: decode_weights(total.weights.unwrap_or_default()),
        }],
    })
}

#[cfg(test)]
mod tests {
    use portcullis_domain::routing::ArrivalMode;

    use super::*;
    use crate::announcement::encode_manifest;

    #[test]
    fn manifest_with_an_arrival_round_trips() {
        for arrived in [None, Some(ArrivalMode::Discharge), Some(ArrivalMode::GateIn)] {
            let mut manifest = Manifest::default();
            manifest.routing.arrived = arrived;
            assert_eq!(
                decode_stored_manifest(encode_manifest(&manifest, false)).unwrap(),
                manifest
            );
        }
    }

    #[test]
    fn unknown_arrival_mode_is_rejected() {
        let mut manifest = encode_manifest(&Manifest::default(), false);
        manifest.routing.get_or_insert_default().arrived = 99;
        let error = decode_stored_manifest(manifest).unwrap_err().to_string();
        assert!(error.contains("routing.arrived") && error.contains("99"), "{error}");
    }
}
