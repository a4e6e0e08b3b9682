//! The check of one unloaded package: what was found in it, and how much of each other substance would have been.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::NqrWaveform;
use portcullis_domain::visit::NqrStatus;

use super::line_table::LineTable;
use super::search::{Searches, Seen};
use super::view::view;

/// A limit above this says nothing about a package, kilograms.
const LIMIT_MAX_KG: f64 = 100.0;

/// The result for one package. It says nothing about the rest of the load.
#[derive(Debug, Clone, PartialEq)]
pub struct Check {
    /// Every substance of the table, in its order.
    pub substances: Vec<SubstanceResult>,
    /// What limited the view, such as metal; each code once.
    pub findings: Vec<Finding>,
}

/// The result for one substance.
#[derive(Debug, Clone, PartialEq)]
pub struct SubstanceResult {
    /// Its name in the table.
    pub name: String,
    /// None for a benign substance.
    pub family: Option<ThreatFamily>,
    /// The declared goods contain it lawfully.
    pub declared: bool,
    /// The most telling result of its lines.
    pub detection: Detection,
}

/// What the readings say about a substance.
#[derive(Debug, Clone, PartialEq)]
pub enum Detection {
    /// One of its lines was found.
    Found {
        /// Where, hertz.
        hertz: f64,
        /// Exponential with mean 1 in noise alone.
        score: f64,
    },
    /// A line was searched in full, and is absent.
    NotFound {
        /// The mass that would have been found nine times in ten, by the coil's calibration; kilograms.
        limit_kg: f64,
    },
    /// The signal of another substance covers its line.
    Masked {
        /// That substance.
        by: String,
    },
    /// No usable reading covered a line of it.
    NotChecked,
}

impl Check {
    /// Searches the readings of one package, one for each carrier.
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

    /// What it comes to; never [`NqrStatus::Ordered`].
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

    /// The threats that were found and that the declared goods do not explain.
    pub fn alarms(&self) -> impl Iterator<Item = &SubstanceResult> {
        let found = |one: &&SubstanceResult| matches!(one.detection, Detection::Found { .. });
        let threats = self.substances.iter().filter(|one| one.family.is_some());
        threats.filter(found).filter(|one| !one.declared)
    }
}

impl Detection {
    /// Higher is more telling.
    fn rank(&self) -> (u8, f64) {
        match self {
            Self::Found { score, .. } => (3, *score),
            Self::NotFound { limit_kg } => (2, -limit_kg),
            Self::Masked { .. } => (1, 0.0),
            Self::NotChecked => (0, 0.0),
        }
    }
}
