//! Determines which cases need a radiation response. A dense object on an X-ray image is not sufficient by itself.

use std::fmt;

use crate::base::detail::{Detail, Value};
use crate::base::finding::{Finding, FindingCode};
use crate::screening::fusion::Reason;
use crate::screening::inspection::Inspection;
use crate::screening::scans::RecordedScan;
use crate::sensing::evidence::{Evidence, Modality, ThreatFamily};
use crate::sensing::scan::Scan;

/// A detection by the radiation portal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RadiationAlarm {
    /// The identified nuclides, such as `Cs-137`.
    pub nuclides: Vec<String>,
    /// Neutrons were detected.
    pub neutrons: bool,
}

impl Inspection {
    /// Returns an alarm if the portal detected neutrons, unexplained gamma rays, or gamma rays with a nuclear score
    /// above its threshold, or if it raised its own alarm and the declared goods do not explain that.
    pub fn radiation_alarm(&self) -> Option<RadiationAlarm> {
        if self.conclusion.is_none() && self.scans.is_empty() {
            return None;
        }
        // Detached scans turned out to show another container, so they are ignored.
        let verdicts = self.conclusion.iter().map(|item| &item.verdict);
        let mut reasons = verdicts
            .chain(
                self.scans
                    .iter()
                    .filter(|item| !item.detached && !self.is_advisory_scan(item))
                    .map(|item| &item.verdict),
            )
            .flat_map(|item| &item.reasons);
        let is_detached = |pass| self.scans.iter().any(|item| item.detached && item.pass == pass);
        let evidence = self
            .evidence
            .iter()
            .filter(|item| !is_detached(item.pass))
            .map(|recorded| &recorded.evidence);
        let portal_evidence = evidence.filter(|item| item.modality == Modality::Radiation);
        let findings = portal_evidence
            .flat_map(|item| &item.findings)
            .map(|entry| &entry.finding);
        // A notice refers to an unidentified alarm or scan that may belong to this container.
        let notices = self.scans.iter().filter(|item| item.scan.is_notice());
        let findings = findings.chain(notices.flat_map(|item| &item.scan.findings));
        let has_finding = |code| findings.clone().any(|finding| finding.code == code);
        let is_burst = |item: &RecordedScan| !item.detached && item.scan.has_finding(FindingCode::NeutronAlarm);
        let neutrons = has_finding(FindingCode::NeutronAlarm) || self.scans.iter().any(is_burst);
        let gamma = has_finding(FindingCode::GammaUnexplained)
            || has_finding(FindingCode::GammaAlarm) && reasons.any(is_nuclear);
        let mut attached = self.scans.iter().filter(|item| !item.detached);
        let is_portal_alarm = attached.any(|item| portal_alarm(&item.scan, || self.scan_evidence(item)).is_some())
            || self.evidence.iter().any(|item| {
                super::live_pass::streamed_portal_alarm(&item.evidence).is_some() && !is_detached(item.pass)
            });
        (neutrons || gamma || is_portal_alarm).then(|| RadiationAlarm {
            nuclides: parse_nuclides(findings),
            neutrons,
        })
    }

    /// Returns the findings that give a notice of this scan the same radiation alarm, or none if it has no alarm.
    pub fn radiation_findings(&self, recorded: &RecordedScan) -> Vec<Finding> {
        let evidence = self.scan_evidence(recorded);
        let findings = portal_findings(&evidence).chain(&recorded.scan.findings);
        let first = |code| findings.clone().find(|finding| finding.code == code).cloned();
        let scored = first(FindingCode::GammaAlarm).filter(|_| recorded.verdict.reasons.iter().any(is_nuclear));
        let scored = scored.map(|finding| Finding {
            code: FindingCode::GammaUnexplained,
            ..finding
        });
        let mut alarms = Vec::from_iter(first(FindingCode::NeutronAlarm));
        alarms.extend(first(FindingCode::GammaUnexplained).or(scored));
        alarms.extend(portal_alarm(&recorded.scan, || evidence.clone()).cloned());
        if !alarms.is_empty() {
            alarms.extend(first(FindingCode::NuclideFound));
        }
        alarms
    }
}

fn is_nuclear(reason: &Reason) -> bool {
    matches!(
        reason,
        Reason::Score {
            family: ThreatFamily::Nuclear,
            ..
        }
    )
}

fn portal_findings<'a>(evidence: &'a [&'a Evidence]) -> impl Iterator<Item = &'a Finding> + Clone {
    let portals = evidence.iter().filter(|item| item.modality == Modality::Radiation);
    portals.flat_map(|item| &item.findings).map(|entry| &entry.finding)
}

/// Returns the portal's own alarm, unless it is for gamma rays that the declared goods explain.
pub(super) fn portal_alarm<'a>(scan: &Scan, evidence: impl FnOnce() -> Vec<&'a Evidence>) -> Option<&Finding> {
    let own = |code| scan.findings.iter().find(|finding| finding.code == code);
    let is_explained = || {
        let evidence = evidence();
        let has_finding = |code| portal_findings(&evidence).any(|finding| finding.code == code);
        has_finding(FindingCode::NaturalExplained)
            && !has_finding(FindingCode::GammaUnexplained)
            && !scan.has_finding(FindingCode::DeviceFault)
            && !scan.is_damaged()
    };
    own(FindingCode::PortalAlarm).or_else(|| own(FindingCode::PortalGammaAlarm).filter(|_| !is_explained()))
}

/// Returns the nuclides that the findings identify, deduplicated and hyphenated.
pub(crate) fn parse_nuclides<'a>(findings: impl Iterator<Item = &'a Finding>) -> Vec<String> {
    let mut names = Vec::new();
    for name in findings.flat_map(Finding::nuclides) {
        let name = match name.find(|c: char| c.is_ascii_digit()) {
            Some(at @ 1..=2) if !name.contains('-') => format!("{}-{}", &name[..at], &name[at..]),
            _ => name.to_owned(),
        };
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

impl RadiationAlarm {
    /// Returns what was detected, as a phrase.
    pub fn to_detail(&self) -> Detail {
        let nuclides = Value::names(&self.nuclides);
        match (self.nuclides.is_empty(), self.neutrons) {
            (true, true) => detail!("radiation-source-neutrons"),
            (true, false) => detail!("radiation-source-unidentified"),
            (false, true) => detail!("radiation-source-nuclides-and-neutrons", nuclides),
            (false, false) => detail!("radiation-source-nuclides", nuclides),
        }
    }
}

impl fmt::Display for RadiationAlarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_detail().fmt(f)
    }
}
