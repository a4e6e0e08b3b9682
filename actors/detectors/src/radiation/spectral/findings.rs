//! Builds the officer-facing findings of the spectral analysis. Nuclides and gamma alarms are reported only after the
//! pass ends, because a finding is not revised once reported.

use portcullis_domain::finding::{Finding, FindingCode};

use super::super::{BackgroundOrigin, estimated_neutron_detail};
use super::SpectralInterpreter;
use super::explain::Explanation;
use super::gain::GainCorrectedExplanation;
use super::nuclides::NuclideClass;
use super::slices::{Slice, SpectralBackground};
use super::spectrometer::Spectrometer;

/// Smaller relative gain shifts are not reported.
const REPORTED_GAIN_SHIFT_MIN: f64 = 0.005;

impl SpectralInterpreter {
    /// Returns the alarms and data quality findings so far.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        let mut report = |code, field: &str, detail: String| findings.push(Finding::new(code, field, detail));
        // A background estimated from the pass is final only once the pass has ended.
        match self.background.as_ref().filter(|_| self.finished) {
            None if self.finished => report(
                FindingCode::BackgroundMissing,
                "background",
                "no background spectrum was measured, and none can be estimated from the pass".to_owned(),
            ),
            Some(background) if background.origin() == BackgroundOrigin::Pass => report(
                FindingCode::BackgroundFromPass,
                "background",
                format!(
                    "{:.0} counts/s per detector, estimated from the quieter end of the pass",
                    background.cps()
                ),
            ),
            _ => {}
        }
        if let Some(cps) = self.neutrons.estimated_neutron_cps().filter(|_| self.finished) {
            report(
                FindingCode::BackgroundFromPass,
                "neutron",
                estimated_neutron_detail(cps),
            );
        }
        let neutrons = &self.neutrons.stats;
        if !neutrons.neutron_seen {
            report(
                FindingCode::NeutronsAbsent,
                "neutron",
                "no neutron counts were received".to_owned(),
            );
        }
        if let Some(peak_detail) = self.neutron_alarm() {
            report(FindingCode::NeutronAlarm, "neutron", peak_detail);
        }
        if self
            .spectrometer
            .as_ref()
            .is_none_or(|spectrometer| spectrometer.reader.accepted == 0)
        {
            report(
                FindingCode::SpectrumMissing,
                "spectrum",
                "no gamma spectrum could be used".to_owned(),
            );
        }
        if let Some(best) = self.best_explanation.as_ref().filter(|_| self.finished) {
            self.report_alarm(&best.explanation, &mut report);
            self.report_conditions(best, &mut report);
        }
        if let Some(Spectrometer {
            detector,
            declared: is_type_declared,
            reader,
            ..
        }) = &self.spectrometer
        {
            if !is_type_declared {
                report(
                    FindingCode::DetectorAssumed,
                    "detector",
                    format!("assumed to be {}", detector.name),
                );
            }
            if let Some(reason) = reader.blind_reason().filter(|_| self.finished) {
                report(FindingCode::DetectorSilent, "gamma", reason);
            }
            if reader.min_live_time_fraction < 0.9 {
                let detail = format!(
                    "live time was {:.0} % of a sample",
                    reader.min_live_time_fraction * 100.0
                );
                report(FindingCode::DeadTimeHigh, "live_time", detail);
            }
            findings.extend(reader.findings.iter().cloned());
        }
        findings
    }

    fn report_alarm(&self, best: &Explanation, report: &mut impl FnMut(FindingCode, &str, String)) {
        if !best.raises_alarm() {
            return;
        }
        let detail = format!("natural log of the likelihood ratio {:.0}", best.evidence);
        report(FindingCode::GammaAlarm, "gamma", detail);
        if best.bare_continuum {
            // The excess counts are largely a continuum, without the gamma lines of the fitted nuclides. Listing those
            // nuclides would wrongly suggest to the officer that the source is harmless.
            let detail = "the lines of harmless nuclides are too weak for the excess: a beta emitter such as Sr-90, or a shielded source";
            report(FindingCode::SourceUnknown, "gamma", detail.to_owned());
            return report(
                FindingCode::GammaUnexplained,
                "gamma",
                "an unidentified source".to_owned(),
            );
        }
        report(FindingCode::NuclideFound, best.class.as_str(), best.summary());
        if best.class == NuclideClass::Unknown {
            let detail = "the identification is uncertain: another source may be present".to_owned();
            report(FindingCode::SourceUnknown, "gamma", detail);
        }
        if self.has_unexplained_alarm() {
            let reason = match best.class {
                NuclideClass::SpecialNuclear => "special nuclear material",
                NuclideClass::Industrial => "an industrial source",
                NuclideClass::Unknown => "an unidentified source",
                _ => "a point source, not a distributed load",
            };
            report(FindingCode::GammaUnexplained, "gamma", reason.to_owned());
        }
        let natural = best
            .nuclides
            .iter()
            .find(|identified| identified.class == NuclideClass::Norm);
        match (natural.filter(|_| !self.is_point_source), self.radioactive_goods) {
            (Some(natural), Some((heading, reason))) => report(
                FindingCode::NaturalExplained,
                "commodity_code",
                format!("{}: heading {heading} is known for {reason}", natural.nuclide),
            ),
            (Some(natural), None) => report(
                FindingCode::NaturalUnexplained,
                "commodity_code",
                format!("{}: none of the declared goods is known to contain it", natural.nuclide),
            ),
            (None, _) => {}
        }
    }

    /// Reports a shift of the energy scale (gain drift), and a drop in the background caused by the vehicle.
    fn report_conditions(&self, best: &GainCorrectedExplanation, report: &mut impl FnMut(FindingCode, &str, String)) {
        if (best.gain - 1.0).abs() > REPORTED_GAIN_SHIFT_MIN {
            let detail = format!(
                "peaks are shifted by {:+.1} % from the stated calibration",
                (best.gain - 1.0) * 100.0
            );
            report(FindingCode::GainCorrected, "calibration", detail);
        }
        let background_sigma = self
            .background
            .as_ref()
            .map_or(0.0, SpectralBackground::relative_deviation);
        let pass_sigma = self.total.as_ref().map_or(0.0, Slice::relative_deviation);
        let noise_margin = 3.0 * libm::hypot(background_sigma, pass_sigma);
        let scale = best.explanation.background_scale;
        if scale < 0.9 && scale < 1.0 - noise_margin {
            let detail = format!("counts fell to {:.0} % of the background", scale * 100.0);
            report(FindingCode::BackgroundSuppressed, "gamma", detail);
        }
    }
}
