//! The assessment of a container's image, and the merging of two containers on one trailer.

use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::DetectionCapability;
use portcullis_domain::finding::{Finding, FindingCode};

use super::ImageWeights;

/// The evidence from an image, before vendor reports are merged in.
pub(super) struct ImageAssessment {
    pub(super) weights: ImageWeights,
    pub(super) ability: DetectionCapability,
    pub(super) findings: Vec<Finding>,
    /// The descriptions of the image regions that are highlighted for an officer, most important first.
    pub(super) marks: Vec<Detail>,
}

impl ImageAssessment {
    pub(super) const INCONCLUSIVE: Self = Self {
        weights: [None; 6],
        ability: DetectionCapability::Shielded,
        findings: Vec::new(),
        marks: Vec::new(),
    };

    /// Merges the assessments of two containers on one trailer, taking the higher weight for each threat family and the
    /// worse detection capability. The manifest could belong to either container, so a clean result for one must not
    /// offset a suspicious result for the other.
    pub(super) fn worse_of(mut twins: [Self; 2]) -> Self {
        let is_verified_empty = |finding: &Finding| finding.code == FindingCode::EmptyVerified;
        let both_verified_empty = twins.iter().all(|twin| twin.findings.iter().any(is_verified_empty));
        twins.sort_by_key(|twin| twin.weights.into_iter().max());
        let [mut other, mut worse] = twins;
        for (weight, other) in worse.weights.iter_mut().zip(other.weights) {
            *weight = weight.or(other).map(|_| weight.unwrap_or(0).max(other.unwrap_or(0)));
        }
        worse.ability = worse.ability.max(other.ability);
        other.findings.retain(|finding| {
            !worse
                .findings
                .iter()
                .any(|existing| (existing.code, &existing.field) == (finding.code, &finding.field))
        });
        worse.findings.append(&mut other.findings);
        worse
            .findings
            .retain(|finding| both_verified_empty || !is_verified_empty(finding));
        worse.marks.append(&mut other.marks);
        worse
    }

    pub(super) fn into_findings(self) -> impl Iterator<Item = Finding> {
        let mark = |(number, detail)| Finding::typed(FindingCode::DensityAnomaly, format!("image.{number}"), detail);
        self.findings.into_iter().chain((1..).zip(self.marks).map(mark))
    }
}
