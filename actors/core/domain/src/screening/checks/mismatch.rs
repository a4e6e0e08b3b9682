//! Measurements that contradict the documents. They fail their check and, from cluster version 8, need an officer
//! under every policy. Both consequences use [`mismatches`], so a container cannot leave beside a failed check.

use crate::base::finding::{Finding, FindingCode};
use crate::screening::fusion::{Reason, Verdict};
use crate::screening::inspection::{Inspection, Ruling};
use crate::screening::other_number::shows_other_container;
use crate::screening::policy::Tier;
use crate::screening::scans::{RecordedScan, rank_reasons};
use crate::sensing::evidence::Evidence;

/// Two measurements of one load differ by at most this many standard deviations.
const SAME_LOAD_SIGMAS: u32 = 3;

/// Returns the findings of `evidence` that fail a check. `containers` is the number of containers that it covers.
pub(super) fn mismatches(evidence: &Evidence, containers: u8) -> impl Iterator<Item = &Finding> {
    findings_of(evidence).filter(move |finding| match finding.code {
        FindingCode::MassOverDeclared | FindingCode::MassUnderDeclared | FindingCode::LoadInEmpty => true,
        // On a trailer, the other number may be that of the second container.
        FindingCode::OcrMismatch => containers == 1 && shows_other_container(evidence, finding),
        FindingCode::OutlineUnknown => shows_other_length(finding),
        _ => false,
    })
}

/// Returns whether an image shows a container of another standard length than the declared one.
pub(super) fn shows_other_length(finding: &Finding) -> bool {
    finding.states("image-other-length") == Some(true)
}

/// Returns whether an image shows a load in a container that is declared empty, or none in a full one.
pub(super) fn contradicts_status(finding: &Finding) -> bool {
    finding.code == FindingCode::LoadInEmpty || finding.states("image-empty-but-declared-full") == Some(true)
}

/// Raises `verdict` to a review for each mismatch in `evidence` that the policy does not already stop. `containers` is
/// the number of containers that the evidence covers.
pub fn require_review_of_mismatches(verdict: &mut Verdict, evidence: &Evidence, containers: u8) {
    for code in mismatches(evidence, containers).map(|finding| finding.code) {
        let is_stopped = |reason: &Reason| finding_code(reason) == Some(code) && reason.tier() > Tier::Release;
        if !verdict.reasons.iter().any(is_stopped) {
            let tier = Tier::Review;
            verdict.reasons.push(Reason::Found { code, tier });
            rank_reasons(verdict);
        }
    }
}

impl Inspection {
    /// Calls [`require_review_of_mismatches`] for the evidence at `positions`.
    pub(crate) fn require_review_of_mismatches(&self, verdict: &mut Verdict, positions: &[u32]) {
        for recorded in positions.iter().filter_map(|index| self.evidence.get(*index as usize)) {
            let scan = self.scans.iter().find(|scan| scan.pass == recorded.pass);
            let containers = scan.map_or(1, |item| item.scan.containers);
            require_review_of_mismatches(verdict, &recorded.evidence, containers);
        }
    }

    /// Returns whether the last release by officers covers the mass mismatches in `evidence`, or `None` if there is no
    /// such release or mismatch. It covers only the amount that was measured before it, most precisely.
    pub fn is_mass_signed_off(&self, evidence: &[Evidence]) -> Option<bool> {
        let release = self
            .adjudications
            .last()
            .filter(|last| last.ruling == Ruling::Release)?;
        let is_own = |scan: &RecordedScan| !scan.detached && !scan.scan.clues.trial;
        let seen = self.evidence.iter().filter(|item| {
            item.at <= release.at && self.scans.iter().all(|scan| scan.pass != item.pass || is_own(scan))
        });
        // Among equally precise measurements, the latest counts.
        let seen = seen.rev().flat_map(|item| mass_mismatches(&item.evidence));
        let signed = seen.min_by_key(|finding| finding.mass_sigma_kg().unwrap_or(u32::MAX));
        let mut measured = evidence.iter().flat_map(mass_mismatches).peekable();
        measured.peek()?;
        Some(measured.all(|finding| signed.and_then(|signed| is_same_mass(signed, finding)) == Some(true)))
    }
}

impl Reason {
    /// Returns whether the reason is a mass that differs from the declared one.
    pub fn is_mass_mismatch(&self) -> bool {
        finding_code(self).is_some_and(is_mass_code)
    }
}

fn finding_code(reason: &Reason) -> Option<FindingCode> {
    match reason {
        Reason::Found { code, .. } => Some(*code),
        _ => None,
    }
}

fn findings_of(evidence: &Evidence) -> impl Iterator<Item = &Finding> {
    evidence.findings.iter().map(|item| &item.finding)
}

fn is_mass_code(code: FindingCode) -> bool {
    matches!(code, FindingCode::MassOverDeclared | FindingCode::MassUnderDeclared)
}

fn mass_mismatches(evidence: &Evidence) -> impl Iterator<Item = &Finding> {
    findings_of(evidence).filter(|finding| is_mass_code(finding.code))
}

/// Returns `None` if a finding does not state its amount.
fn is_same_mass(first: &Finding, second: &Finding) -> Option<bool> {
    let sigma_kg = first.mass_sigma_kg().max(second.mass_sigma_kg())?;
    Some(first.excess_kg()?.abs_diff(second.excess_kg()?) <= sigma_kg.saturating_mul(SAME_LOAD_SIGMAS))
}
