//! Determines which cases need a radiation response. A dense object on an X-ray image is not sufficient by itself.

use std::fmt;

use crate::base::detail::{Detail, Value};
use crate::base::finding::{Finding, FindingCode};
use crate::screening::fusion::Reason;
use crate::screening::inspection::Inspection;
use crate::sensing::evidence::{Modality, ThreatFamily};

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
    /// above its threshold.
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
                    .filter(|item| !item.detached)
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
        let is_nuclear = |reason: &Reason| {
            matches!(
                reason,
                Reason::Score {
                    family: ThreatFamily::Nuclear,
                    ..
                }
            )
        };
        let neutrons = has_finding(FindingCode::NeutronAlarm);
        let gamma = has_finding(FindingCode::GammaUnexplained)
            || has_finding(FindingCode::GammaAlarm) && reasons.any(is_nuclear);
        (neutrons || gamma).then(|| RadiationAlarm {
            nuclides: parse_nuclides(findings),
            neutrons,
        })
    }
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
    pub(crate) fn to_detail(&self) -> Detail {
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
