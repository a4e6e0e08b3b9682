//! Builds the officer-facing findings of the spectral analysis. Nuclides and gamma alarms are reported only after the
//! pass ends, because a finding is not revised once reported.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::finding::{Finding, FindingCode};

use super::super::{BackgroundOrigin, estimated_neutron_detail};
use super::SpectralInterpreter;
use super::explain::Explanation;
use super::gain::GainCorrectedExplanation;
use super::goods::describe_radioactivity;
use super::nuclides::NuclideClass;
use super::slices::{Slice, SpectralBackground};
use super::spectrometer::Spectrometer;

/// Smaller relative gain shifts are not reported.
const REPORTED_GAIN_SHIFT_MIN: f64 = 0.005;

impl SpectralInterpreter {
    /// Returns the alarms and data quality findings so far.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        let mut report = |code, field: &str, detail: Detail| findings.push(Finding::typed(code, field, detail));
        // A background estimated from the pass is final only once the pass has ended.
        match self.background.as_ref().filter(|_| self.finished) {
            None if self.finished => report(
                FindingCode::BackgroundMissing,
                "background",
                detail!("spectrum-background-missing"),
            ),
            Some(background) if background.origin() == BackgroundOrigin::Pass => report(
                FindingCode::BackgroundFromPass,
                "background",
                detail!(
                    "spectrum-background-estimated",
                    counts_per_s = Value::fixed(background.cps(), 0)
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
                detail!("neutron-counts-missing"),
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
            report(FindingCode::SpectrumMissing, "spectrum", detail!("spectrum-missing"));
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
                    detail!("spectrum-detector-assumed", detector = detector.name),
                );
            }
            if let Some(reason) = reader.blind_reason().filter(|_| self.finished) {
                report(FindingCode::DetectorSilent, "gamma", reason);
            }
            if reader.min_live_time_fraction < 0.9 {
                let detail = detail!(
                    "radiation-live-time-low",
                    percent = Value::fixed(reader.min_live_time_fraction * 100.0, 0)
                );
                report(FindingCode::DeadTimeHigh, "live_time", detail);
            }
            findings.extend(reader.findings.iter().cloned());
        }
        findings
    }

    fn report_alarm(&self, best: &Explanation, report: &mut impl FnMut(FindingCode, &str, Detail)) {
        if !best.raises_alarm() {
            return;
        }
        let detail = detail!("spectrum-alarm", log_ratio = Value::fixed(best.evidence, 0));
        report(FindingCode::GammaAlarm, "gamma", detail);
        if best.bare_continuum {
            // The excess counts are largely a continuum, without the gamma lines of the fitted nuclides. Listing those
            // nuclides would wrongly suggest to the officer that the source is harmless.
            let detail = detail!("spectrum-bare-continuum");
            report(FindingCode::SourceUnknown, "gamma", detail);
            return report(
                FindingCode::GammaUnexplained,
                "gamma",
                detail!("gamma-source-unidentified"),
            );
        }
        report(FindingCode::NuclideFound, best.class.as_str(), best.to_detail());
        if best.class == NuclideClass::Unknown {
            let detail = detail!("spectrum-identification-uncertain");
            report(FindingCode::SourceUnknown, "gamma", detail);
        }
        if self.has_unexplained_alarm() {
            let reason = match best.class {
                NuclideClass::SpecialNuclear => detail!("gamma-source-special-nuclear"),
                NuclideClass::Industrial => detail!("gamma-source-industrial"),
                NuclideClass::Unknown => detail!("gamma-source-unidentified"),
                _ => detail!("gamma-source-point"),
            };
            report(FindingCode::GammaUnexplained, "gamma", reason);
        }
        let natural = best
            .nuclides
            .iter()
            .find(|identified| identified.class == NuclideClass::Norm);
        match (natural.filter(|_| !self.is_point_source), self.radioactive_goods) {
            (Some(natural), Some((heading, _))) => report(
                FindingCode::NaturalExplained,
                "commodity_code",
                detail!(
                    "nuclide-explained-by-goods",
                    nuclide = natural.nuclide,
                    heading,
                    radioactivity = describe_radioactivity(heading)
                ),
            ),
            (Some(natural), None) => report(
                FindingCode::NaturalUnexplained,
                "commodity_code",
                detail!("nuclide-not-in-goods", nuclide = natural.nuclide),
            ),
            (None, _) => {}
        }
    }

    /// Reports a shift of the energy scale (gain drift), and a drop in the background caused by the vehicle.
    fn report_conditions(&self, best: &GainCorrectedExplanation, report: &mut impl FnMut(FindingCode, &str, Detail)) {
        if (best.gain - 1.0).abs() > REPORTED_GAIN_SHIFT_MIN {
            let detail = detail!(
                "spectrum-gain-shifted",
                percent = Value::signed((best.gain - 1.0) * 100.0, 1)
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
            let detail = detail!("gamma-background-suppressed", percent = Value::fixed(scale * 100.0, 0));
            report(FindingCode::BackgroundSuppressed, "gamma", detail);
        }
    }
}
