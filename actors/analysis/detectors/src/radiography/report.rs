//! Converts a vendor's automatic threat recognition results (DICOS threat reports) into likelihood ratios.
//!
//! A reported probability is the posterior in the vendor's own test, so its odds divided by that test's prior odds give
//! a likelihood ratio. If the report does not state the share of threats in that test (the prevalence), it defaults to
//! one half, as in a balanced test. An alarm without a probability uses the published operating point of 90 % detection
//! at 6 % false alarms (arXiv 1609.02805).
//!
//! A missing assessment never counts as a negative result. Shielded objects give no evidence. Even if the vendor clears
//! the image, that is no evidence against a threat family for which it reports no object, because reports do not list
//! the threats that were searched for.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::reading::{
    AbilityAssessment, AlarmDecision, ThreatCategory, ThreatFlag, ThreatObject, ThreatReport,
};

/// Probabilities are clamped to this range.
const PROBABILITY_RANGE: std::ops::RangeInclusive<f64> = 0.005..=0.995;
/// Assumed share of threats in the vendor's test if the report omits it.
const DEFAULT_TEST_PREVALENCE: f64 = 0.5;
/// The assumed detection rate, used when no probability is reported.
const DEFAULT_DETECTION_RATE: f64 = 0.90;
/// The assumed false alarm rate, used when no probability is reported.
const DEFAULT_FALSE_ALARM_RATE: f64 = 0.06;
/// Cap on the natural-log likelihood ratio (a ratio of 200), so that a vendor's calibration alone cannot determine the
/// verdict.
const LOG_RATIO_MAX: f64 = 5.3;

/// The combined result of all threat reports of a pass.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct VendorAssessment {
    /// Natural-log likelihood ratios by family, or `None` for a family without a reported object.
    pub(super) log_ratios: [Option<f64>; 6],
    /// `Degraded` if the vendor's algorithm could not assess everything, otherwise `Clear`.
    pub(super) ability: DetectionCapability,
    pub(super) findings: Vec<Finding>,
}

impl VendorAssessment {
    /// Takes the highest ratio per family over all objects and reports, because they share one image and its errors.
    pub(super) fn from_reports(reports: &[ThreatReport]) -> Self {
        let mut assessment = Self {
            log_ratios: [None; 6],
            ability: DetectionCapability::Clear,
            findings: Vec::new(),
        };
        for report in reports {
            assessment.add(report);
        }
        assessment
    }

    fn add(&mut self, report: &ThreatReport) {
        let recognizer = format!("{} {} {}", report.maker, report.algorithm, report.version);
        let mut mark_incomplete = |reason: Detail| {
            self.ability = self.ability.max(DetectionCapability::Degraded);
            let finding = Finding::typed(FindingCode::RecognitionIncomplete, "threat_report", reason);
            self.findings.push(finding);
        };
        if let Some(abort) = &report.abort {
            mark_incomplete(detail!("recognition-aborted", recognizer, cause = abort));
        } else if report.decision == AlarmDecision::Unknown {
            mark_incomplete(detail!("recognition-undecided", recognizer));
        }
        let count = |visibility| {
            report
                .objects
                .iter()
                .filter(|object| object.ability == visibility)
                .count()
        };
        let (shielded, unknown) = (count(AbilityAssessment::Shield), count(AbilityAssessment::Unknown));
        if shielded + unknown > 0 {
            mark_incomplete(detail!(
                "recognition-objects-unassessed",
                recognizer,
                shielded,
                unassessed = unknown
            ));
        }
        if report.objects.is_empty() && report.decision == AlarmDecision::Alarm {
            self.record_max(ThreatFamily::Undeclared, alarm_log_ratio());
        }
        let prevalence = report
            .test_prevalence_ppm
            .map_or(DEFAULT_TEST_PREVALENCE, |ppm| f64::from(ppm) / 1e6);
        for object in &report.objects {
            if object.ability == AbilityAssessment::Shield {
                continue;
            }
            // An aborted report can give evidence for a threat, but not against one.
            let ratio = log_ratio(object, prevalence).filter(|ratio| *ratio > 0.0 || report.abort.is_none());
            if let Some(ratio) = ratio {
                self.record_max(family(object.category), ratio);
            }
        }
        if report.decision == AlarmDecision::Alarm {
            let detail = detail!("recognition-alarm", recognizer, objects = report.objects.len());
            let finding = Finding::typed(FindingCode::RecognitionAlarm, "threat_report", detail);
            self.findings.push(finding);
        }
    }

    fn record_max(&mut self, family: ThreatFamily, ratio: f64) {
        let slot = &mut self.log_ratios[family.index()];
        *slot = Some(slot.map_or(ratio, |current| current.max(ratio)));
    }
}

fn alarm_log_ratio() -> f64 {
    (DEFAULT_DETECTION_RATE / DEFAULT_FALSE_ALARM_RATE).ln()
}

fn no_alarm_log_ratio() -> f64 {
    ((1.0 - DEFAULT_DETECTION_RATE) / (1.0 - DEFAULT_FALSE_ALARM_RATE)).ln()
}

/// Returns an object's log-likelihood ratio, or `None` if it has no probability and its flag is unknown.
fn log_ratio(object: &ThreatObject, prevalence: f64) -> Option<f64> {
    let logit = |share: f64| {
        let share = share.clamp(*PROBABILITY_RANGE.start(), *PROBABILITY_RANGE.end());
        (share / (1.0 - share)).ln()
    };
    let ratio = match (object.probability_ppm, object.flag) {
        (Some(ppm), _) => logit(f64::from(ppm) / 1e6) - logit(prevalence),
        (None, ThreatFlag::HighThreat | ThreatFlag::Threat) => alarm_log_ratio(),
        (None, ThreatFlag::NoThreat) => no_alarm_log_ratio(),
        (None, ThreatFlag::Unknown) => return None,
    };
    Some(ratio.clamp(-LOG_RATIO_MAX, LOG_RATIO_MAX))
}

fn family(category: ThreatCategory) -> ThreatFamily {
    match category {
        ThreatCategory::Explosive => ThreatFamily::Explosives,
        ThreatCategory::ProhibitedItem => ThreatFamily::Weapons,
        ThreatCategory::Contraband | ThreatCategory::Pharmaceutical => ThreatFamily::Narcotics,
        ThreatCategory::Person => ThreatFamily::People,
        ThreatCategory::Anomaly | ThreatCategory::Other => ThreatFamily::Undeclared,
    }
}
