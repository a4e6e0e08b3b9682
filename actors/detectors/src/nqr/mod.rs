//! Nuclear quadrupole resonance to weights for explosives and narcotics.
//!
//! [`NqrInterpreter`] weighs the readings of a lane's coil, and [`Check`] reports on a package that was unloaded for an examination.
//! Both look for the lines of a [`LineTable`].
//!
//! # What is compared
//! A threat of a stated mass, within reach of the coil, against none. The reading says how large the first echo of a
//! mole of nuclei would be; the table says how many moles a kilogram has, where its lines are and how its echoes decay.
//! The mass is one of 0.5 to 8 kg. Three in ten hidden threats are taken as out of reach of this sensor: packed in
//! metal, liquid, of another kind, or behind too much of anything.
//!
//! # How
//! A line is looked for everywhere where its temperature may have put it. The likelihood ratio is averaged over the places
//! and not the largest taken: a wide search buys no evidence. Places where interference stands say nothing, and count as 1.
//! So does a substance of which no line is near the carrier: one carrier says little about all the others. The evidence of
//! several carriers in one pass adds up by substance.
//!
//! # What it cannot see
//! Metal screens everything; it shows as a loss of quality of the coil. Beyond [`QUALITY_SHIELDED`] nothing is
//! claimed at all: a shut steel container is always shielded, and readings make sense of opened ones and of goods taken out.
//! Liquids have no lines.

mod check;
mod complex;
mod interference;
mod line_table;
mod lines;
mod search;
mod statistic;
mod train;
mod view;

use portcullis_domain::evidence::{Ability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::NqrWaveform;

use crate::interpretation::{Interpretation, WEIGHT_CAP, log_sum, milli_decibans};
use search::{Search, Searches, Seen};

pub use check::{Check, Detection, SubstanceResult};
pub use line_table::{LineTable, LineTableError};

/// Name and version of this interpreter.
pub const VERSION: &str = "nqr-echo-train/2";

/// With less than this share of the quality of the empty coil, the goods are screened.
pub const QUALITY_SHIELDED: f64 = 0.4;
/// With less than this share, the view is degraded.
pub const QUALITY_DEGRADED: f64 = 0.8;
/// How often a line is named in a reading that holds none, at most.
pub const FALSE_ALARM: f64 = 1e-3;

/// The mass that a clear view should show, kilograms.
const VISIBLE_KG: f64 = 2.0;
/// Share of hidden threats that this sensor cannot reach.
const OUT_OF_REACH: f64 = 0.3;
/// The score that the visible mass should have on average: as rare in noise alone as one in 3,000.
const SCORE_CLEAR: f64 = 8.0;
/// With less, nothing could be seen.
const SCORE_BLIND: f64 = 2.0;
/// The share of threats whose mass fits a named line, when the masses that are looked for do not.
const OTHER_MASS: f64 = 0.01;

/// Interprets the readings of one pass, one after the other. Its weights are about the goods within reach of the coil.
#[derive(Debug, Clone)]
pub struct NqrInterpreter {
    /// For each substance of the built-in table.
    support: Vec<Support>,
    best: Option<Ability>,
    worst: Ability,
}

/// Natural logs of the likelihood ratio of one substance.
#[derive(Debug, Clone, Copy, Default)]
struct Support {
    /// Over all readings, for the masses that are looked for.
    summed: f64,
    /// Of its best named line, for the mass that fits. A named line therefore always counts for the substance.
    named: Option<f64>,
}

impl Default for NqrInterpreter {
    fn default() -> Self {
        Self {
            support: vec![Support::default(); LineTable::built_in().substances.len()],
            best: None,
            worst: Ability::Clear,
        }
    }
}

impl NqrInterpreter {
    /// Nothing known yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes a reading in: what all readings so far weigh, and what is to be said about this one.
    pub fn push(&mut self, waveform: &NqrWaveform, manifest: &Manifest) -> Interpretation {
        let mut findings = Vec::new();
        let ability = self.take(waveform, manifest, &mut findings);
        self.best = Some(self.best.map_or(ability, |best| best.min(ability)));
        self.worst = self.worst.max(ability);
        Interpretation {
            weights: self.weights(),
            // Clear if every reading was; shielded if none saw anything.
            ability: match self.best {
                Some(Ability::Shielded) => Ability::Shielded,
                _ => self.worst.min(Ability::Degraded),
            },
            findings,
        }
    }

    fn weights(&self) -> Weights {
        let weight = |family: ThreatFamily| {
            let substances = LineTable::built_in().substances.iter().zip(&self.support);
            let seen: Vec<f64> = substances
                .filter(|(substance, _)| substance.family == Some(family))
                .map(|(substance, one)| substance.share.ln() + one.named.map_or(one.summed, |n| n.max(one.summed)))
                .collect();
            let ratio = log_sum(&[OUT_OF_REACH.ln(), (1.0 - OUT_OF_REACH).ln() + log_sum(&seen)]);
            milli_decibans(ratio, -WEIGHT_CAP, WEIGHT_CAP)
        };
        [ThreatFamily::Explosives, ThreatFamily::Narcotics]
            .into_iter()
            .fold(Weights::ZERO, |weights, family| weights.with(family, weight(family)))
    }

    fn take(&mut self, waveform: &NqrWaveform, manifest: &Manifest, findings: &mut Vec<Finding>) -> Ability {
        let Some((train, ability)) = view::view(waveform, findings) else {
            return Ability::Shielded;
        };
        let searches = Searches::of(&train, LineTable::built_in());
        self.weigh(&searches, manifest, findings).max(ability)
    }

    fn weigh(&mut self, searches: &Searches, manifest: &Manifest, findings: &mut Vec<Finding>) -> Ability {
        let substances = &LineTable::built_in().substances;
        let of_threats = |search: &&Search| substances[search.substance].family.is_some();
        let threats: Vec<&Search> = searches.lines.iter().filter(of_threats).collect();
        let left_out: Vec<f64> = threats.iter().flat_map(|search| &search.left_out).copied().collect();
        if let Some(first) = left_out.first() {
            let detail = format!(
                "{} frequencies, the first at {:.2} kHz",
                left_out.len(),
                first / 1_000.0
            );
            findings.push(Finding::new(FindingCode::NqrInterference, "echo_train", detail));
        }
        let per_kg2 = threats.iter().map(|search| search.score_per_kg2).fold(0.0, f64::max);
        let visible = per_kg2 * VISIBLE_KG * VISIBLE_KG;
        // A large mass shows even where the visible mass would not.
        if visible < SCORE_BLIND && threats.iter().all(|search| matches!(search.seen, Seen::Nothing)) {
            let detail = if threats.is_empty() {
                "no target line can be near this carrier frequency".to_owned()
            } else {
                format!("{VISIBLE_KG:.0} kg would have a score of {visible:.1}")
            };
            findings.push(Finding::new(FindingCode::NqrBlind, "carrier_hz", detail));
            return Ability::Shielded;
        }
        let mut masked = false;
        for search in threats {
            let (substance, support) = (&substances[search.substance], &mut self.support[search.substance]);
            let declared = substance.is_declared(manifest);
            match search.seen {
                Seen::Nothing if declared => {}
                Seen::Nothing => support.summed += search.log_ratio,
                Seen::MaskedBy(other) => {
                    masked = true;
                    let detail = format!("{} is masked by {}", substance.name, substances[other].name);
                    findings.push(Finding::new(FindingCode::NqrInterference, "echo_train", detail));
                }
                Seen::Line(fit) => {
                    let code = if declared {
                        FindingCode::NqrLineExplained
                    } else {
                        let named = fit.score + (OTHER_MASS / searches.places as f64).ln();
                        support.summed += search.log_ratio;
                        support.named = Some(support.named.map_or(named, |before| before.max(named)));
                        FindingCode::NqrLineFound
                    };
                    let detail = format!(
                        "at {:.2} kHz, score {:.1}, threshold {:.1}",
                        fit.hertz / 1_000.0,
                        fit.score,
                        searches.threshold
                    );
                    findings.push(Finding::new(code, substance.name.as_str(), detail));
                }
            }
        }
        if masked || visible < SCORE_CLEAR || left_out.len() * 2 > searches.places {
            Ability::Degraded
        } else {
            Ability::Clear
        }
    }
}

#[cfg(test)]
mod tests;
