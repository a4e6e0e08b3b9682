//! Encodes an inspection's scans and their verdicts.

use portcullis_domain::evidence::Modality;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{Digest, EntryNo, Timestamp};
use portcullis_domain::inspection::{Conclusion, Inspection};
use portcullis_domain::scans::ScanFlaw;
use portcullis_proto::v1 as pb;

use super::encode_conclusion;
use crate::scan::encode_scan;
use crate::vocabulary::encode_tier;

pub(crate) fn encode_verdict(
    verdict: &Verdict,
    policy: Digest,
    evidence: Vec<u32>,
    (entry, at): (EntryNo, Timestamp),
) -> pb::Conclusion {
    encode_conclusion(&Conclusion {
        verdict: verdict.clone(),
        policy,
        evidence,
        at,
        entry,
    })
}

pub(crate) fn encode_scans(case: &Inspection) -> Vec<pb::Scan> {
    // The scan that the case's headline and explanation describe, if any.
    let leading_pass = case.leading_scan().map(|scan| scan.pass);
    let scans = case.scans.iter().map(|recorded| pb::Scan {
        verdict: Some(encode_verdict(
            &recorded.verdict,
            recorded.policy,
            recorded.evidence.clone(),
            (recorded.entry, recorded.at),
        )),
        suspicion: encode_tier(recorded.suspicion).into(),
        copy_of: recorded.copy_of.map(|no| no.0),
        pass: recorded.pass.0,
        // Why this scan, or a part of it, does not count as a required scan, or empty if it counts.
        flaw: case
            .flaw_of(recorded)
            .or(recorded.copy_of.map(|_| ScanFlaw::Copy))
            .map_or("", |flaw| flaw.as_str())
            .to_owned(),
        leading: leading_pass == Some(recorded.pass),
        inconclusive: case.is_inconclusive(recorded),
        ..encode_scan(&recorded.scan)
    });
    scans.collect()
}

/// Returns the capture time of the latest X-ray image, ignoring those that may show another container.
pub(super) fn latest_image_time(case: &Inspection) -> Option<Timestamp> {
    let is_foreign = |pass| {
        let mut scans = case.scans.iter().filter(|recorded| recorded.pass == pass);
        scans.any(|recorded| recorded.detached || recorded.copy_of.is_some() || recorded.scan.is_notice())
    };
    let images = case.evidence.iter().filter(|item| {
        matches!(
            item.evidence.modality,
            Modality::Radiography | Modality::RadiographyAbove
        ) && !is_foreign(item.pass)
    });
    images.map(|item| item.evidence.captured_at).max()
}
