//! Checks one package, unloaded from a container, by nuclear quadrupole resonance (NQR). Reports the substances found,
//! and detection limits for the others.

use portcullis_domain::detail;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::NqrWaveform;
use portcullis_domain::visit::NqrStatus;

use super::line_table::LineTable;
use super::quality::assess_reading;
use super::search::{SearchResults, Signal};
use crate::interpretation::leading_names;

/// A detection limit above this mass is meaningless for a package, so the substance is reported as not checked.
const LIMIT_MAX_KG: f64 = 100.0;

/// The result for one package. It does not apply to the rest of the load.
#[derive(Debug, Clone, PartialEq)]
pub struct PackageCheck {
    /// One result per substance, in line table order.
    pub substances: Vec<SubstanceResult>,
    /// Conditions that limited the measurement, such as metal. At most one finding per code.
    pub findings: Vec<Finding>,
}

/// The result for one substance.
#[derive(Debug, Clone, PartialEq)]
pub struct SubstanceResult {
    /// The substance's name in the line table.
    pub name: String,
    /// The threat family, or `None` for a benign substance.
    pub family: Option<ThreatFamily>,
    /// Whether the declared goods lawfully contain the substance.
    pub declared: bool,
    /// The most informative result among the substance's resonance lines.
    pub detection: Detection,
}

/// The outcome of searching the readings for a substance.
#[derive(Debug, Clone, PartialEq)]
pub enum Detection {
    /// A resonance line of the substance was detected.
    Found {
        /// The frequency of the line, in hertz.
        hertz: f64,
        /// The detection statistic. In pure noise it is exponentially distributed with mean 1.
        score: f64,
    },
    /// At least 90 % of a line's frequency window was searched, and it contained no signal.
    NotFound {
        /// The mass detectable with 90 % probability, in kilograms, based on the coil's calibration.
        limit_kg: f64,
    },
    /// Another substance's signal masks the line.
    Masked {
        /// The name of the masking substance.
        by: String,
    },
    /// No usable reading covered any of the substance's lines.
    NotChecked,
}

impl PackageCheck {
    /// Searches the readings of one package. There is one reading per carrier frequency.
    pub fn from_readings(readings: &[NqrWaveform], table: &LineTable, manifest: &Manifest) -> Self {
        let mut substances: Vec<SubstanceResult> = table
            .substances
            .iter()
            .map(|substance| SubstanceResult {
                name: substance.name.clone(),
                family: substance.family,
                declared: substance.is_declared(manifest),
                detection: Detection::NotChecked,
            })
            .collect();
        let (mut findings, mut jammed) = (Vec::new(), vec![false; substances.len()]);
        for reading in readings {
            let Some((train, _)) = assess_reading(reading, &mut findings) else {
                continue;
            };
            let searches = SearchResults::compute(&train, table);
            for search in &searches.lines {
                let detection = match search.signal {
                    Signal::Line(fit) => Detection::Found {
                        hertz: fit.hertz,
                        score: fit.score,
                    },
                    Signal::MaskedBy(other) => Detection::Masked {
                        by: table.substances[other].name.clone(),
                    },
                    Signal::Nothing => match searches.detection_limit_kg(search) {
                        Some(limit_kg) if limit_kg <= LIMIT_MAX_KG => Detection::NotFound { limit_kg },
                        _ => Detection::NotChecked,
                    },
                };
                jammed[search.substance] |= !search.excluded_hz.is_empty();
                let best = &mut substances[search.substance].detection;
                if detection.rank() > best.rank() {
                    *best = detection;
                }
            }
        }
        let is_unchecked_threat =
            |result: &SubstanceResult| result.family.is_some() && result.detection == Detection::NotChecked;
        let jammed_threats = substances
            .iter()
            .zip(jammed)
            .filter(|(result, jammed)| *jammed && is_unchecked_threat(result));
        let jammed_threats = Vec::from_iter(jammed_threats.map(|(result, _)| result.name.as_str()));
        if !jammed_threats.is_empty() {
            let detail = detail!("nqr-lines-jammed", substances = leading_names(jammed_threats));
            findings.push(Finding::typed(FindingCode::NqrInterference, "echo_train", detail));
        }
        findings.sort_by_key(|finding| finding.code);
        findings.dedup_by_key(|finding| finding.code);
        Self { substances, findings }
    }

    /// Returns the overall status. It is never [`NqrStatus::Ordered`], which means that a check was requested but has
    /// no result yet.
    pub fn verdict(&self) -> NqrStatus {
        let mut threats = self.substances.iter().filter(|result| result.family.is_some());
        if self.alarms().next().is_some() {
            NqrStatus::Alarm
        } else if threats.any(|result| matches!(result.detection, Detection::NotFound { .. })) {
            NqrStatus::NoAlarm
        } else {
            NqrStatus::Inconclusive
        }
    }

    /// Returns the detected threats that the declared goods do not explain.
    pub fn alarms(&self) -> impl Iterator<Item = &SubstanceResult> {
        let found = |result: &&SubstanceResult| matches!(result.detection, Detection::Found { .. });
        let threats = self.substances.iter().filter(|result| result.family.is_some());
        threats.filter(found).filter(|result| !result.declared)
    }
}

impl Detection {
    /// Returns a sort key. More informative results rank higher.
    fn rank(&self) -> (u8, f64) {
        match self {
            Self::Found { score, .. } => (3, *score),
            Self::NotFound { limit_kg } => (2, -limit_kg),
            Self::Masked { .. } => (1, 0.0),
            Self::NotChecked => (0, 0.0),
        }
    }
}
