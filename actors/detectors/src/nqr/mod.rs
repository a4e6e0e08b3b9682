//! Converts nuclear quadrupole resonance (NQR) readings into weights of evidence for explosives and narcotics.
//!
//! [`NqrInterpreter`] scores the readings of a lane's coil, and [`Check`] reports on a package that was unloaded for an
//! examination. Both search for the resonance lines in a [`LineTable`].
//!
//! # Hypotheses
//! The likelihood ratio compares a threat of 0.5 to 8 kg within range of the coil against no threat. The reading gives
//! the first-echo amplitude per mole of nuclei. The table gives each substance's moles per kilogram, line frequencies
//! and echo decay. The model assumes that 30 % of hidden threats are undetectable: packed in metal, liquid, an unlisted
//! substance, or buried too deep.
//!
//! # Method
//! Each line is searched for across its temperature-dependent frequency window. The likelihood ratio is averaged over
//! the frequencies rather than maximised, so a wide search does not inflate the evidence. Frequencies with interference
//! get a neutral ratio of 1. So do substances with no line near the carrier, since one carrier covers only a few
//! substances. Evidence from several carriers in one pass is summed per substance.
//!
//! # Limitations
//! Metal blocks the signal, and is detected as a drop in the coil's quality factor. Below [`QUALITY_SHIELDED`] a
//! reading gives no evidence. A closed steel container is always shielded, so readings are only useful for open
//! containers and unloaded goods. Liquids have no lines.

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

/// The goods count as shielded if the quality factor is below this fraction of the empty coil's.
pub const QUALITY_SHIELDED: f64 = 0.4;
/// A reading counts as degraded if the quality factor is below this fraction of the empty coil's.
pub const QUALITY_DEGRADED: f64 = 0.8;
/// Maximum probability of detecting a line in a reading that contains none.
pub const FALSE_ALARM: f64 = 1e-3;

/// The mass that must be detectable for a reading to count as clear.
const VISIBLE_KG: f64 = 2.0;
/// Fraction of hidden threats that this sensor cannot detect.
const OUT_OF_REACH: f64 = 0.3;
/// Minimum expected score of the reference mass in a clear reading. Pure noise reaches it once in 3,000 trials.
const SCORE_CLEAR: f64 = 8.0;
/// If the reference mass has a lower expected score, the reading is too insensitive to use.
const SCORE_BLIND: f64 = 2.0;
/// Prior probability that a threat's mass fits a detected line when none of the candidate masses does.
const OTHER_MASS: f64 = 0.01;

/// Interprets the readings of one pass incrementally. The weights apply only to goods within range of the coil.
#[derive(Debug, Clone)]
pub struct NqrInterpreter {
    /// One entry per substance in the built-in table.
    support: Vec<Support>,
    best: Option<Ability>,
    worst: Ability,
}

/// Natural log-likelihood ratios for one substance.
#[derive(Debug, Clone, Copy, Default)]
struct Support {
    /// Summed over all readings, assuming the candidate masses.
    summed: f64,
    /// The ratio of the strongest detected line, assuming the best-fitting mass. Ensures that a detected line always
    /// counts as evidence for the substance.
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
    /// Creates an interpreter with no readings.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a reading. Returns the cumulative weights and the findings for this reading.
    pub fn push(&mut self, waveform: &NqrWaveform, manifest: &Manifest) -> Interpretation {
        let mut findings = Vec::new();
        let ability = self.take(waveform, manifest, &mut findings);
        self.best = Some(self.best.map_or(ability, |best| best.min(ability)));
        self.worst = self.worst.max(ability);
        Interpretation {
            weights: self.weights(),
            // Clear if all readings were clear, shielded if all were shielded, and otherwise degraded.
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
        // A large mass can produce a signal even if the reference mass would not.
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
