//! NQR check of one unloaded package. Reports the substances found, and detection limits for the others.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::NqrWaveform;
use portcullis_domain::visit::NqrStatus;

use super::line_table::LineTable;
use super::search::{Searches, Seen};
use super::view::view;

/// A higher detection limit is meaningless for a package, so the substance is reported as not checked.
const LIMIT_MAX_KG: f64 = 100.0;

/// The result for one package. It does not apply to the rest of the load.
#[derive(Debug, Clone, PartialEq)]
pub struct Check {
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
    /// A line's frequency window was searched and contained no signal.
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

impl Check {
    /// Searches the readings of one package. There is one reading per carrier frequency.
    pub fn of(readings: &[NqrWaveform], table: &LineTable, manifest: &Manifest) -> Self {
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
            let Some((train, _)) = view(reading, &mut findings) else {
                continue;
            };
            let searches = Searches::of(&train, table);
            for search in &searches.lines {
                let detection = match search.seen {
                    Seen::Line(fit) => Detection::Found {
                        hertz: fit.hertz,
                        score: fit.score,
                    },
                    Seen::MaskedBy(other) => Detection::Masked {
                        by: table.substances[other].name.clone(),
                    },
                    Seen::Nothing => match searches.limit_kg(search) {
                        Some(limit_kg) if limit_kg <= LIMIT_MAX_KG => Detection::NotFound { limit_kg },
                        _ => Detection::NotChecked,
                    },
                };
                jammed[search.substance] |= !search.left_out.is_empty();
                let known = &mut substances[search.substance].detection;
                if detection.rank() > known.rank() {
                    *known = detection;
                }
            }
        }
        let is_lost = |one: &SubstanceResult| one.family.is_some() && one.detection == Detection::NotChecked;
        let lost = substances
            .iter()
            .zip(jammed)
            .filter(|(one, jammed)| *jammed && is_lost(one));
        let lost = Vec::from_iter(lost.map(|(one, _)| one.name.as_str()));
        if !lost.is_empty() {
            let detail = format!("interference covers the lines of {}; repeat the check", lost.join(", "));
            findings.push(Finding::new(FindingCode::NqrInterference, "echo_train", detail));
        }
        findings.sort_by_key(|finding| finding.code);
        findings.dedup_by_key(|finding| finding.code);
        Self { substances, findings }
    }

    /// Returns the overall status, which is never [`NqrStatus::Ordered`].
    pub fn verdict(&self) -> NqrStatus {
        let mut threats = self.substances.iter().filter(|one| one.family.is_some());
        if self.alarms().next().is_some() {
            NqrStatus::Alarm
        } else if threats.any(|one| matches!(one.detection, Detection::NotFound { .. })) {
            NqrStatus::NoAlarm
        } else {
            NqrStatus::Inconclusive
        }
    }

    /// Returns the detected threats that the declared goods do not explain.
    pub fn alarms(&self) -> impl Iterator<Item = &SubstanceResult> {
        let found = |one: &&SubstanceResult| matches!(one.detection, Detection::Found { .. });
        let threats = self.substances.iter().filter(|one| one.family.is_some());
        threats.filter(found).filter(|one| !one.declared)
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
