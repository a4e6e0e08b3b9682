//! Declared values that a check compares with, and that a document's reader could not read.

use super::Measurements;
use crate::base::detail::{Detail, Value};
use crate::base::finding::{Finding, FindingCode};
use crate::freight::manifest::packed::PackedManifest;
use crate::screening::images::is_defective;
use crate::screening::inspection::{Inspection, Ruling, Stage};
use crate::sensing::evidence::{DetectionCapability, Evidence, Modality};
use crate::sensing::scan::Scan;

const QUOTE_MAX_CHARS: usize = 24;
/// Documents often state the tare as the mass of an empty container. Even a reefer or flat rack weighs less than this.
const EMPTY_MASS_MAX_G: u64 = 7_000_000;
/// The Harmonised System heading of containers themselves.
const CONTAINER_HEADING: &str = "8609";

/// A declared value that a check compares with a measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeclaredValue {
    /// Whether the container is full or empty.
    Status,
    /// A mass.
    Mass,
}

impl DeclaredValue {
    const ALL: [Self; 2] = [Self::Status, Self::Mass];

    /// Returns the detail of a `CHECK_VALUE_UNREADABLE` finding, which quotes `original`. The log cannot be erased, so
    /// several words, which may be a name, are cut to their initials.
    pub fn unreadable(self, original: &str, problem: Detail) -> Detail {
        let words = || {
            original
                .split(|c: char| !c.is_alphabetic())
                .filter(|word| word.chars().nth(1).is_some())
        };
        let input: String = match words().nth(1) {
            Some(_) => words()
                .flat_map(|word| word.chars().take(1).chain(['…']))
                .take(QUOTE_MAX_CHARS)
                .collect(),
            None => original
                .trim()
                .chars()
                .filter(|c| !c.is_control())
                .take(QUOTE_MAX_CHARS)
                .collect(),
        };
        match self {
            Self::Status => detail!("declared-status-unreadable", input, problem),
            Self::Mass => detail!("declared-mass-unreadable", input, problem),
        }
    }

    fn quote_in(self, finding: &Finding) -> Option<&Detail> {
        let facts = finding
            .facts
            .as_ref()
            .filter(|_| finding.code == FindingCode::CheckValueUnreadable)?;
        facts.find(match self {
            Self::Status => "declared-status-unreadable",
            Self::Mass => "declared-mass-unreadable",
        })
    }

    /// Returns whether a finding reports this value as unreadable. One that is stored as text may mean any value.
    fn is_reported_by(self, finding: &Finding) -> bool {
        if finding.code == FindingCode::MassImpossible {
            return self == Self::Mass;
        }
        finding.code == FindingCode::CheckValueUnreadable
            && Self::ALL
                .into_iter()
                .all(|value| value == self || value.quote_in(finding).is_none())
    }

    pub(super) fn is_compared_with(self, evidence: &Evidence) -> bool {
        match (self, evidence.modality) {
            (_, Modality::Weighbridge) | (Self::Status, Modality::Radiography | Modality::RadiographyAbove) => true,
            // Only some images can be weighed.
            _ => evidence
                .findings
                .iter()
                .any(|item| item.finding.code == FindingCode::MassUnknown),
        }
    }
}

impl Finding {
    /// Turns `CHECK_VALUE_UNREADABLE` into the finding that readers reported before cluster version 7. Request ids
    /// that are derived from a document hash this form.
    pub fn downgrade_unreadable_value(&mut self) {
        if self.code == FindingCode::CheckValueUnreadable {
            let quote = DeclaredValue::ALL.into_iter().find_map(|value| value.quote_in(self));
            let problem = quote.and_then(|quote| quote.get("problem")).and_then(Value::as_detail);
            let detail = problem.cloned().unwrap_or_else(|| self.to_detail());
            *self = Self::typed(FindingCode::ValueUnreadable, self.field.clone(), detail);
        }
    }
}

impl Inspection {
    /// Returns the finding that the containers of a bill together exceed its mass.
    pub fn bill_overload(&self) -> Option<&Finding> {
        let is_overload = |facts: &Detail| facts.find("bill-mass-exceeded").is_some();
        self.findings
            .iter()
            .find(|finding| finding.facts.as_ref().is_some_and(is_overload))
    }

    /// Returns the finding that quotes an unreadable `value`, unless the rest of the documents leaves only one reading.
    pub(super) fn undetermined_value(&self, value: DeclaredValue) -> Option<&Finding> {
        let finding = self.findings.iter().rfind(|finding| value.is_reported_by(finding))?;
        let (manifest, mass_g) = (&*self.manifest, self.manifest.declared_mass_g());
        let mut codes = manifest.goods.iter().map(|item| item.commodity_code.as_str());
        let is_determined = manifest.empty
            || match value {
                DeclaredValue::Mass => {
                    mass_g > Some(0)
                        || (finding.code == FindingCode::MassImpossible && manifest.mass_bound_g().is_some())
                }
                DeclaredValue::Status => {
                    self.individual_declarations().iter().any(|item| item.routing.full)
                        || mass_g > Some(EMPTY_MASS_MAX_G)
                        || codes.any(|code| !code.is_empty() && !code.starts_with(CONTAINER_HEADING))
                }
            };
        (!is_determined).then_some(finding)
    }

    /// Returns the one of an amendment's `findings` that makes the mass impossible, or a measured value unreadable.
    pub fn value_lost_by<'a>(&self, merged: &PackedManifest, findings: &'a [Finding]) -> Option<&'a Finding> {
        DeclaredValue::ALL.into_iter().find_map(|value| {
            let finding = findings.iter().find(|finding| value.is_reported_by(finding))?;
            let mut amended = self.clone();
            (amended.manifest, amended.findings) = (merged.clone(), vec![finding.clone()]);
            let is_lost = self.undetermined_value(value).is_none() && amended.undetermined_value(value).is_some();
            let is_measured = || Measurements::of(self, None).first_compared_with(value).is_some();
            (is_lost && (finding.code == FindingCode::MassImpossible || is_measured())).then_some(finding)
        })
    }

    fn undetermined_values(&self) -> impl Iterator<Item = DeclaredValue> {
        DeclaredValue::ALL
            .into_iter()
            .filter(|value| self.undetermined_value(*value).is_some())
    }

    /// Returns whether a check depends only on an unreadable declared value, and no officer has released the container
    /// since it was measured.
    pub(crate) fn awaits_reading_of_value(&self) -> bool {
        let release = self.adjudications.last().filter(|last| last.ruling == Ruling::Release);
        let mut compared = self
            .undetermined_values()
            .filter_map(|value| Measurements::of(self, None).first_compared_with(value));
        self.stage != Stage::Released
            && compared.any(|position| release.is_none_or(|release| release.at < self.evidence[position as usize].at))
    }

    /// Returns whether the documents need an officer, or needed one: they contradict each other, name another port, or
    /// have unread text or an unreadable value that a check depends on.
    pub fn is_flagged_by_documents(&self) -> bool {
        self.findings.iter().any(crate::screening::gate::needs_review)
            || self.routing().direction == Some(crate::freight::routing::Direction::RemainingOnBoard)
            || self
                .undetermined_values()
                .any(|value| Measurements::of(self, None).first_compared_with(value).is_some())
    }

    /// Returns whether a scan is the first measurement to be compared with an unreadable declared value.
    pub fn meets_unread_value(&self, scan: &Scan, evidence: &[Evidence]) -> bool {
        let is_sound = |item: &Evidence| match item.modality {
            Modality::Weighbridge => item
                .final_step()
                .is_some_and(|step| step.ability != DetectionCapability::Shielded),
            _ => !is_defective(item),
        };
        !scan.clues.trial
            && !scan.is_damaged()
            && !scan.has_finding(FindingCode::JoinUncertain)
            && self.undetermined_values().any(|value| {
                evidence
                    .iter()
                    .any(|item| value.is_compared_with(item) && is_sound(item))
                    && Measurements::of(self, None).first_compared_with(value).is_none()
            })
    }
}
