//! Scans from a trial lane. They satisfy nothing, and bind only through radiation or a person's verdict.

use crate::base::finding::FindingCode;
use crate::screening::fusion::{Reason, Verdict};
use crate::screening::image_review::ImageSource;
use crate::screening::inspection::Inspection;
use crate::screening::live_pass::streamed_portal_alarm;
use crate::screening::radiation_alarm::portal_alarm;
use crate::screening::scans::RecordedScan;
use crate::sensing::evidence::{Evidence, ThreatFamily};
use crate::sensing::scan::Scan;

/// Returns whether a scan is a trial that reports neither a radiation alarm nor an analyst's suspicion.
pub fn is_advisory<'a>(scan: &'a Scan, evidence: impl IntoIterator<Item = &'a Evidence>, verdict: &Verdict) -> bool {
    use FindingCode::{AnalystSuspicion, GammaAlarm, GammaUnexplained, NeutronAlarm};
    if !scan.clues.trial {
        return false;
    }
    let evidence = Vec::from_iter(evidence);
    let is_nuclear =
        |reason: &Reason| matches!(reason, Reason::Score { family, .. } if *family == ThreatFamily::Nuclear);
    let measured = evidence
        .iter()
        .flat_map(|item| &item.findings)
        .map(|item| &item.finding);
    let binds = measured.chain(&scan.findings).any(|finding| match finding.code {
        NeutronAlarm | GammaUnexplained | AnalystSuspicion => true,
        GammaAlarm => verdict.reasons.iter().any(is_nuclear),
        _ => false,
    });
    !binds
        && evidence.iter().all(|item| streamed_portal_alarm(item).is_none())
        && portal_alarm(scan, || evidence).is_none()
}

impl Inspection {
    /// Returns whether a scan's verdict is only a recommendation; see [`is_advisory`].
    pub(crate) fn is_advisory_scan(&self, recorded: &RecordedScan) -> bool {
        recorded.scan.clues.trial && is_advisory(&recorded.scan, self.scan_evidence(recorded), &recorded.verdict)
    }

    /// Returns whether an image comes from a trial lane. Nothing waits for its review, and only the verdict
    /// "suspicious" stops the container.
    pub fn is_trial_image(&self, source: ImageSource) -> bool {
        matches!(source, ImageSource::Scan(id) if self.scan(id).is_some_and(|recorded| recorded.scan.clues.trial))
    }
}
