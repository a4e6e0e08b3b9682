//! Converts ion mobility spectra of swabs into weights of evidence for explosives and narcotics.
//!
//! # Hypotheses
//! Packing explosives or narcotics may leave traces on the outside of a container. Compliant containers also pick up
//! traces from hands, pallets and neighbouring cargo, and other substances have ions of nearly the same mobility. A
//! peak therefore has three possible explanations: the substance with a threat, the substance without one, or an
//! interferent of similar mobility. The weight depends on how closely the mobility matches. Once a peak is significant,
//! its height adds nothing.
//!
//! The probabilities in `weigh` are assumptions: we know of no published measurements for container swabs.
//!
//! # Data quality
//! A spectrum without a calibrant is unusable, because its drift times cannot be scaled. A peak is discounted if the
//! preceding blank shows the same substance. The result is degraded if the instrument sends only alarms, for any
//! substance, or analyses only one ion polarity.
//!
//! Mobilities come from the device's own calibration, with published values as a fallback. A peak near a published
//! value has little weight and does not raise `SUBSTANCE_FOUND`.

mod library;
mod spectrum;
mod weigh;

use portcullis_domain::evidence::{Ability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::reading::{CALIBRATED_IONS_MAX, DriftSpectrum, IonMobility, Polarity, SwabPurpose, TraceAlarm};

use crate::interpretation::{Interpretation, WEIGHT_CAP, milli_decibans};
use library::{IONS, Ion};
use spectrum::{Peak, Scaled, Unusable};

/// Name and version of this interpreter.
pub const VERSION: &str = "trace-ims/2";

/// Maximum number of analyses per pass. Later ones are ignored.
pub const ANALYSES_MAX: usize = 64;

/// Minimum signal-to-noise ratio of a peak.
const SIGNIFICANCE: f64 = 5.0;
/// A sample peak up to this multiple of the blank's peak is attributed to carry-over.
const BLANK_EXPLAINS: f64 = 3.0;

/// Instrument contamination detected on a blank.
#[derive(Debug, Clone, PartialEq)]
struct Carried {
    ion: Ion,
    height: f64,
}

/// Incrementally interprets the swab analyses of one container.
#[derive(Debug, Clone, Default)]
pub struct TraceInterpreter {
    analyses: usize,
    /// Polarities with a usable blank.
    blanks: Vec<Polarity>,
    carried: Vec<Carried>,
    /// Polarities with a sample spectrum, usable or not.
    analysed: Vec<Polarity>,
    /// Polarities with a usable sample spectrum.
    seen: Vec<Polarity>,
    alarms: bool,
    log_ratios: [Option<f64>; 6],
    degraded: bool,
    findings: Vec<Finding>,
    /// Set by `finish`.
    ended: bool,
}

impl TraceInterpreter {
    /// Creates an interpreter with no analyses.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds an analysis. A blank applies to the swabs that follow it.
    pub fn push(&mut self, analysis: &IonMobility) {
        if self.analyses >= ANALYSES_MAX {
            return;
        }
        self.analyses += 1;
        if let Some(spectrum) = &analysis.spectrum {
            if analysis.purpose == SwabPurpose::Sample && !self.analysed.contains(&analysis.polarity) {
                self.analysed.push(analysis.polarity);
            }
            let ions = self.ions(spectrum, analysis.polarity);
            match (Scaled::of(spectrum), analysis.purpose) {
                (Ok(scaled), SwabPurpose::Blank) => self.take_blank(&scaled, &ions, analysis.polarity),
                (Ok(scaled), SwabPurpose::Sample) => self.take_sample(&scaled, &ions, analysis),
                (Err(unusable), _) => {
                    self.degraded = true;
                    let (code, why) = match unusable {
                        Unusable::Spectrum(why) => (FindingCode::TraceUnusable, why),
                        Unusable::Calibrant(why) => (FindingCode::CalibrantMissing, why),
                    };
                    self.note(code, &analysis.swab, why);
                }
            }
        }
        match analysis.purpose {
            SwabPurpose::Sample => analysis.alarms.iter().for_each(|alarm| self.take_alarm(alarm)),
            SwabPurpose::Blank => {
                for alarm in &analysis.alarms {
                    self.degraded = true;
                    let detail = format!("the instrument reports an alarm for {} on a blank", alarm.substance);
                    self.note(FindingCode::BlankContaminated, &alarm.substance, detail);
                }
            }
        }
    }

    /// Returns the device's calibrated ions, plus library ions for any uncalibrated substances.
    fn ions(&mut self, spectrum: &DriftSpectrum, polarity: Polarity) -> Vec<Ion> {
        let mut ions = Vec::new();
        for stated in spectrum.calibration.iter().take(CALIBRATED_IONS_MAX) {
            match Ion::calibrated(stated, polarity) {
                Ok(ion) => ions.push(ion),
                Err(why) => {
                    let detail = format!("the calibration of {} was not used: {why}", stated.substance);
                    self.note(FindingCode::ElementUnused, &stated.substance, detail);
                }
            }
        }
        if ions.is_empty() {
            self.degraded = true;
            let detail = "the spectrum has no calibration; send the mobilities that this device measures for reference standards";
            self.note(FindingCode::TraceUncalibrated, "calibration", detail.to_owned());
        }
        for published in IONS {
            if published.polarity == polarity && !ions.iter().any(|own| published.is_named_by(&own.substance)) {
                ions.push(published);
            }
        }
        ions
    }

    fn take_blank(&mut self, scaled: &Scaled<'_>, ions: &[Ion], polarity: Polarity) {
        self.blanks.push(polarity);
        // Only the latest blank reflects the instrument's current state.
        self.carried.retain(|carried| carried.ion.polarity != polarity);
        for ion in ions {
            let peaks = scaled.peaks(ion.reduced_mobility, SIGNIFICANCE).unwrap_or_default();
            if let Some(peak) = peaks.iter().find(|peak| weigh::fits(ion, peak)) {
                self.carried.push(Carried {
                    ion: ion.clone(),
                    height: peak.height,
                });
            }
        }
    }

    fn take_sample(&mut self, scaled: &Scaled<'_>, ions: &[Ion], analysis: &IonMobility) {
        let clean = self.blanks.contains(&analysis.polarity);
        if !clean {
            self.degraded = true;
            self.note(
                FindingCode::BlankMissing,
                &analysis.swab,
                "no blank confirms that the instrument was clean".to_owned(),
            );
        }
        for ion in ions {
            let Some(peaks) = scaled.peaks(ion.reduced_mobility, SIGNIFICANCE) else {
                self.degraded = true;
                let detail = format!("the drift time of {} is outside the spectrum", ion.substance);
                self.note(FindingCode::TraceUnusable, &ion.substance, detail);
                continue;
            };
            if !self.seen.contains(&ion.polarity) {
                self.seen.push(ion.polarity);
            }
            let nearest = peaks.iter().min_by(|a, b| a.off.abs().total_cmp(&b.off.abs()));
            match nearest {
                Some(peak) => self.take_peak(ion, peak, clean),
                None => self.take_ratio(ion.family, weigh::nothing_found(ion)),
            }
        }
    }

    fn take_peak(&mut self, ion: &Ion, peak: &Peak, clean: bool) {
        let ratio = weigh::peak_found(ion, peak, clean);
        let fits = weigh::fits(ion, peak);
        if peak.saturated && fits {
            self.degraded = true;
            let detail = format!("at the peak of {}", ion.substance);
            self.note(FindingCode::SpectrumSaturated, &ion.substance, detail);
        }
        let carried = self.carried.iter().find(|carried| carried.ion.is_same(ion));
        if let Some(carried) = carried.filter(|carried| fits && peak.height <= BLANK_EXPLAINS * carried.height) {
            self.degraded = true;
            let detail = format!(
                "{}: {:.0} on the swab, {:.0} on the blank before it",
                ion.substance, peak.height, carried.height
            );
            self.note(FindingCode::BlankContaminated, &ion.substance, detail);
            // The substance may still be present, so the absence of the family's other ions must not yield a negative
            // weight.
            self.take_ratio(ion.family, 0.0);
            return;
        }
        if fits {
            let detail = format!(
                "{}: reduced mobility {:.3} cm2/(V s), {:+.2} % from {}, {:.0} times the noise",
                ion.substance,
                ion.reduced_mobility * (1.0 + peak.off),
                peak.off * 100.0,
                if ion.calibrated { "calibrated" } else { "published" },
                peak.significance
            );
            let code = if ion.calibrated {
                FindingCode::SubstanceFound
            } else {
                FindingCode::TraceUncalibrated
            };
            self.note(code, &ion.substance, detail);
        }
        self.take_ratio(ion.family, ratio);
    }

    fn take_alarm(&mut self, alarm: &TraceAlarm) {
        self.alarms = true;
        let family = library::family_of(&alarm.substance);
        let known = family.map_or("not a known threat", ThreatFamily::as_str);
        let detail = format!("{} ({known}), channel {}", alarm.substance, alarm.channel);
        self.note(FindingCode::TraceAlarm, &alarm.substance, detail);
        if let Some(family) = family {
            self.take_ratio(family, weigh::alarm_raised(family, alarm));
        }
    }

    /// Keeps the highest ratio per family instead of the sum, because substances and swabs share contamination sources
    /// and one instrument.
    fn take_ratio(&mut self, family: ThreatFamily, ratio: f64) {
        let slot = &mut self.log_ratios[family.index()];
        *slot = Some(slot.map_or(ratio, |known| known.max(ratio)));
    }

    fn note(&mut self, code: FindingCode, field: &str, detail: String) {
        let finding = Finding::new(code, field, detail);
        let known = |noted: &Finding| noted.code == finding.code && noted.field == finding.field;
        if !self.findings.iter().any(known) {
            self.findings.push(finding);
        }
    }

    /// Marks the end of input. A polarity not analysed by now is reported as missing.
    pub fn finish(&mut self) {
        self.ended = true;
    }

    /// Returns the interpretation of all analyses so far.
    pub fn interpret(&self) -> Interpretation {
        let mut findings = self.findings.clone();
        let one_sign = self.seen.len() == 1;
        if let ([only], true) = (self.analysed.as_slice(), self.ended) {
            let (sign, missed) = match only {
                Polarity::Positive => ("positive", ThreatFamily::Explosives),
                Polarity::Negative => ("negative", ThreatFamily::Narcotics),
            };
            let detail = format!("{sign} ions only: {} were not tested for", missed.as_str());
            findings.push(Finding::new(FindingCode::ElementMissing, "polarity", detail));
        }
        let ability = match (self.seen.is_empty(), self.alarms) {
            (true, false) => Ability::Shielded,
            (true, true) => Ability::Degraded,
            (false, _) if self.degraded || one_sign => Ability::Degraded,
            (false, _) => Ability::Clear,
        };
        let mut weights = Weights::ZERO;
        for family in ThreatFamily::ALL {
            if let Some(ratio) = self.log_ratios[family.index()] {
                weights = weights.with(family, milli_decibans(ratio, -WEIGHT_CAP, WEIGHT_CAP));
            }
        }
        Interpretation {
            weights,
            ability,
            findings,
        }
    }
}

#[cfg(test)]
mod tests;
