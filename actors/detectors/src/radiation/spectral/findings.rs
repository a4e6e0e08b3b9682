//! Builds the officer-facing findings of the spectral analysis. Nuclides and gamma alarms are reported only after the
//! pass ends, because a finding is not revised once reported.

use portcullis_domain::finding::{Finding, FindingCode};

use super::super::{Origin, neutrons_from_pass};
use super::SpectralInterpreter;
use super::explain::Explanation;
use super::gain::Tracked;
use super::nuclides::NuclideClass;
use super::slices::{Slice, SpectralBackground};
use super::spectrometer::Spectrometer;

/// Smaller relative gain shifts are not reported.
const GAIN_NOTED: f64 = 0.005;

impl SpectralInterpreter {
    /// Returns the alarms and data quality findings so far.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        let mut note = |code, field: &str, detail: String| findings.push(Finding::new(code, field, detail));
        // A background estimated from the pass is final only once the pass has ended.
        match self.background.as_ref().filter(|_| self.passed) {
            None if self.passed => note(
                FindingCode::BackgroundMissing,
                "background",
                "no background spectrum was measured, and none can be estimated from the pass".to_owned(),
            ),
            Some(background) if background.origin() == Origin::Pass => note(
                FindingCode::BackgroundFromPass,
                "background",
                format!(
                    "{:.0} counts/s per detector, estimated from the quieter end of the pass",
                    background.cps()
                ),
            ),
            _ => {}
        }
        if let Some(cps) = self.neutrons.neutrons_from_pass().filter(|_| self.passed) {
            note(FindingCode::BackgroundFromPass, "neutron", neutrons_from_pass(cps));
        }
        let neutrons = &self.neutrons.view;
        if !neutrons.neutron_seen {
            note(
                FindingCode::NeutronsAbsent,
                "neutron",
                "no neutron counts were received".to_owned(),
            );
        }
        if let Some(highest) = self.neutron_alarm() {
            note(FindingCode::NeutronAlarm, "neutron", highest);
        }
        if self.spectrometer.as_ref().is_none_or(|known| known.reader.used == 0) {
            note(
                FindingCode::SpectrumMissing,
                "spectrum",
                "no gamma spectrum could be used".to_owned(),
            );
        }
        if let Some(best) = self.best.as_ref().filter(|_| self.passed) {
            self.note_alarm(&best.explanation, &mut note);
            self.note_conditions(best, &mut note);
        }
        if let Some(Spectrometer {
            detector,
            declared,
            reader,
            ..
        }) = &self.spectrometer
        {
            if !declared {
                note(
                    FindingCode::DetectorAssumed,
                    "detector",
                    format!("assumed to be {}", detector.name),
                );
            }
            if let Some(why) = reader.blindness().filter(|_| self.passed) {
                note(FindingCode::DetectorSilent, "gamma", why);
            }
            if reader.live_share_min < 0.9 {
                let detail = format!("live time was {:.0} % of a sample", reader.live_share_min * 100.0);
                note(FindingCode::DeadTimeHigh, "live_time", detail);
            }
            findings.extend(reader.findings.iter().cloned());
        }
        findings
    }

    fn note_alarm(&self, best: &Explanation, note: &mut impl FnMut(FindingCode, &str, String)) {
        if !best.alarms() {
            return;
        }
        let detail = format!("natural log of the likelihood ratio {:.0}", best.evidence);
        note(FindingCode::GammaAlarm, "gamma", detail);
        if best.bare_continuum {
            // Listing the fitted nuclides would wrongly suggest to the officer that the source is harmless.
            let detail = "the lines of harmless nuclides are too weak for the excess: a beta emitter such as Sr-90, or a shielded source";
            note(FindingCode::SourceUnknown, "gamma", detail.to_owned());
            return note(
                FindingCode::GammaUnexplained,
                "gamma",
                "an unidentified source".to_owned(),
            );
        }
        note(FindingCode::NuclideFound, best.class.as_str(), best.summary());
        if best.class == NuclideClass::Unknown {
            let detail = "the identification is uncertain: another source may be present".to_owned();
            note(FindingCode::SourceUnknown, "gamma", detail);
        }
        if self.unexplained() {
            let why = match best.class {
                NuclideClass::SpecialNuclear => "special nuclear material",
                NuclideClass::Industrial => "an industrial source",
                NuclideClass::Unknown => "an unidentified source",
                _ => "a point source, not a distributed load",
            };
            note(FindingCode::GammaUnexplained, "gamma", why.to_owned());
        }
        let natural = best.nuclides.iter().find(|named| named.class == NuclideClass::Norm);
        match (natural.filter(|_| !self.point), self.goods) {
            (Some(natural), Some((heading, why))) => note(
                FindingCode::NaturalExplained,
                "commodity_code",
                format!("{}: heading {heading} is known for {why}", natural.nuclide),
            ),
            (Some(natural), None) => note(
                FindingCode::NaturalUnexplained,
                "commodity_code",
                format!("{}: none of the declared goods is known to contain it", natural.nuclide),
            ),
            (None, _) => {}
        }
    }

    /// Reports gain drift and background suppression.
    fn note_conditions(&self, best: &Tracked, note: &mut impl FnMut(FindingCode, &str, String)) {
        if (best.gain - 1.0).abs() > GAIN_NOTED {
            let detail = format!(
                "peaks are shifted by {:+.1} % from the stated calibration",
                (best.gain - 1.0) * 100.0
            );
            note(FindingCode::GainCorrected, "calibration", detail);
        }
        let of_background = self
            .background
            .as_ref()
            .map_or(0.0, SpectralBackground::relative_deviation);
        let of_pass = self.total.as_ref().map_or(0.0, Slice::relative_deviation);
        let chance = 3.0 * libm::hypot(of_background, of_pass);
        let left = best.explanation.background_scale;
        if left < 0.9 && left < 1.0 - chance {
            let detail = format!("counts fell to {:.0} % of the background", left * 100.0);
            note(FindingCode::BackgroundSuppressed, "gamma", detail);
        }
    }
}
