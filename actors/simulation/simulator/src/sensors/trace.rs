//! Simulates the trace detector: an ion mobility spectrometer that analyses a container swab once per ion polarity.
//!
//! Drift times follow from the tube's field, length, temperature and pressure. Peak widths follow from the gate time
//! and diffusion (H. E. Revercomb and E. A. Mason, Anal. Chem. 47 (1975) 970), and peaks have a tail.

use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{Calibrant, CalibratedIon, DriftSpectrum, IonMobility, Polarity, SwabPurpose};

use crate::noise::SeededRng;
use crate::plan::Visit;

const DRIFT_LENGTH_CM: f64 = 7.0;
const DRIFT_VOLTS: f64 = 2_000.0;
/// Temperature and pressure that the instrument assumes when it reports the calibrant's expected drift time.
const NOMINAL_KELVIN: f64 = 373.0;
const NOMINAL_MBAR: f64 = 1_013.0;
/// Time for which the ion gate is open.
const GATE_NS: f64 = 180_000.0;
/// Time constant of a peak's tail, relative to its drift time.
const TAIL_RATIO: f64 = 0.003;
const STEP_NS: u32 = 20_000;
const SPECTRUM_POINTS: u32 = 1_400;
const FULL_SCALE: u32 = 65_535;
/// Share of containers with a threat that have a detectable trace on the outside.
const DETECTABLE_TRACE_PERMILLE: u32 = 600;
/// Share of compliant containers that are nevertheless contaminated with a target substance.
const CONTAMINATED_PER_10_000: u64 = 60;
/// Share of swabs with a harmless substance that produces a peak.
const HARMLESS_PERMILLE: u32 = 150;
/// Share of blanks (clean control swabs) that show residue left in the instrument.
const CARRY_OVER_PERMILLE: u32 = 15;

/// Each entry holds a substance's reduced mobility (its ion mobility at standard temperature and pressure) on this
/// instrument in cm²/(V s), its weight in the random choice of a substance, and its name.
const NARCOTICS: [(f64, u32, &str); 3] = [
    (1.160, 14, "cocaine"),
    (1.041, 3, "heroin"),
    (1.635, 3, "methamphetamine"),
];
const EXPLOSIVES: [(f64, u32, &str); 4] = [
    (1.450, 8, "TNT"),
    (1.390, 6, "RDX"),
    (1.151, 4, "PETN"),
    (1.339, 2, "nitroglycerin"),
];

/// The target substances and reference ions for one polarity.
struct Mode {
    family: ThreatFamily,
    substances: &'static [(f64, u32, &'static str)],
    calibrant: (&'static str, f64),
    /// Reduced mobility of the reactant ions, which are always present.
    reactant: f64,
}

fn mode(polarity: Polarity) -> Mode {
    match polarity {
        Polarity::Positive => Mode {
            family: ThreatFamily::Narcotics,
            substances: &NARCOTICS,
            calibrant: ("nicotinamide", 1.860),
            reactant: 2.20,
        },
        Polarity::Negative => Mode {
            family: ThreatFamily::Explosives,
            substances: &EXPLOSIVES,
            calibrant: ("4-nitrobenzonitrile", 1.652),
            reactant: 2.70,
        },
    }
}

/// Returns the ion polarity of a sample: positive for sample 1, negative for sample 2.
fn polarity(sample: SampleNo) -> Option<Polarity> {
    match sample.0 {
        1 => Some(Polarity::Positive),
        2 => Some(Polarity::Negative),
        _ => None,
    }
}

pub(super) fn analyse(seed: u64, visit: &Visit, sample: SampleNo, purpose: SwabPurpose) -> Option<IonMobility> {
    let polarity = polarity(sample)?;
    let mode = mode(polarity);
    // Swab contents and instrument residue are drawn per pass, so that the blank and the swab show the same residue.
    let mut pass_rng = SeededRng::for_pass(seed, &visit.equipment, Modality::Trace);
    let (pressure_factor, temperature_factor) = (pass_rng.range(0.97, 1.03), pass_rng.range(0.995, 1.005));
    let mut peaks = Vec::new();
    for drawn_polarity in [Polarity::Positive, Polarity::Negative] {
        let carry_over = pass_rng
            .chance(CARRY_OVER_PERMILLE)
            .then(|| random_target_peak(&mut pass_rng, &self::mode(drawn_polarity)));
        let on_swab = swab_peaks(&mut pass_rng, visit, &self::mode(drawn_polarity));
        if drawn_polarity == polarity {
            peaks.extend(carry_over);
            peaks.extend(on_swab.into_iter().filter(|_| purpose == SwabPurpose::Sample));
        }
    }
    // Each analysis in a pass gets a unique number.
    let number = SampleNo(sample.0 * 2 + u32::from(purpose == SwabPurpose::Blank));
    let mut rng = SeededRng::for_reading(seed, &visit.equipment, Modality::Trace, number);
    let total_height: f64 = peaks.iter().map(|(_, height)| height).sum();
    // Substances take their charge from the reactant ions, which lowers the reactant peak.
    peaks.push((mode.reactant, 9_000.0 / (1.0 + total_height / 9_000.0)));
    peaks.push((mode.calibrant.1, rng.range(1_500.0, 3_000.0)));
    let tube = DriftTube {
        kelvins: NOMINAL_KELVIN * temperature_factor,
        millibars: NOMINAL_MBAR * pressure_factor,
    };
    let nominal = DriftTube {
        kelvins: NOMINAL_KELVIN,
        millibars: NOMINAL_MBAR,
    };
    Some(IonMobility {
        swab: format!("swab-{}-{}", visit.index, number.0),
        purpose,
        polarity,
        spectrum: Some(DriftSpectrum {
            start_ns: 0,
            step_ns: STEP_NS,
            intensities: tube.spectrum(&mut rng, &peaks),
            full_scale: Some(FULL_SCALE),
            calibration: Vec::from_iter(mode.substances.iter().map(|(mobility, _, name)| CalibratedIon {
                substance: (*name).to_owned(),
                reduced_mobility: libm::round(mobility * 1e4) as u32,
            })),
            calibrant: Some(Calibrant {
                name: mode.calibrant.0.to_owned(),
                reduced_mobility: libm::round(mode.calibrant.1 * 1e4) as u32,
                expected_ns: libm::round(nominal.drift_ns(mode.calibrant.1)) as u64,
            }),
        }),
        alarms: Vec::new(),
    })
}

/// Returns the mobility and peak height of a random target substance.
fn random_target_peak(rng: &mut SeededRng, mode: &Mode) -> (f64, f64) {
    let chosen = rng.pick(mode.substances, |substance| substance.1);
    (
        chosen.map_or(1.2, |substance| substance.0),
        rng.log_uniform(80.0, 3_000.0),
    )
}

/// Returns the peaks of the substances that a swab collects from the container's exterior. Always consumes the same
/// number of random values.
fn swab_peaks(rng: &mut SeededRng, visit: &Visit, mode: &Mode) -> Vec<(f64, f64)> {
    let threat = visit.truth.families.contains(&mode.family);
    let has_trace = rng.chance(DETECTABLE_TRACE_PERMILLE);
    let contaminated = rng.below(10_000) < CONTAMINATED_PER_10_000;
    let target_peak = random_target_peak(rng, mode);
    let harmless = rng.chance(HARMLESS_PERMILLE);
    let harmless_peak = (rng.range(1.0, 1.55), rng.log_uniform(80.0, 3_000.0));
    let mut peaks = Vec::new();
    if (threat && has_trace) || contaminated {
        peaks.push(target_peak);
    }
    if harmless {
        peaks.push(harmless_peak);
    }
    peaks
}

/// A drift tube at a given temperature and pressure.
struct DriftTube {
    kelvins: f64,
    millibars: f64,
}

impl DriftTube {
    /// Returns the drift time of an ion with the given reduced mobility.
    fn drift_ns(&self, reduced_mobility: f64) -> f64 {
        let mobility = reduced_mobility * (1_013.25 / self.millibars) * (self.kelvins / 273.15);
        DRIFT_LENGTH_CM * DRIFT_LENGTH_CM / (mobility * DRIFT_VOLTS) * 1e9
    }

    fn spectrum(&self, rng: &mut SeededRng, peaks: &[(f64, f64)]) -> Vec<u32> {
        /// Full width at half maximum of a Gaussian, in standard deviations.
        const FWHM: f64 = 2.354_82;
        /// Boltzmann's constant divided by the elementary charge.
        const VOLTS_PER_KELVIN: f64 = 8.617e-5;
        let diffusion_factor = 16.0 * VOLTS_PER_KELVIN * self.kelvins * std::f64::consts::LN_2 / DRIFT_VOLTS;
        let peak_shapes: Vec<[f64; 4]> = peaks
            .iter()
            .map(|(mobility, height)| {
                let drift = self.drift_ns(*mobility) * (1.0 + 3e-4 * rng.normal());
                let sigma = libm::sqrt(GATE_NS * GATE_NS + diffusion_factor * drift * drift) / FWHM;
                [drift, sigma, TAIL_RATIO * drift, *height]
            })
            .collect();
        let baseline = rng.range(60.0, 200.0);
        (0..SPECTRUM_POINTS)
            .map(|point| {
                let time = f64::from(point) * f64::from(STEP_NS);
                let ions: f64 = peak_shapes
                    .iter()
                    .map(|[drift, sigma, tail, height]| height * tailed_peak(time - drift, *sigma, *tail))
                    .sum();
                let current = baseline + 400.0 * libm::exp(-time / 3e6) + ions;
                u32::try_from(rng.poisson(current))
                    .unwrap_or(FULL_SCALE)
                    .min(FULL_SCALE)
            })
            .collect()
    }
}

/// Evaluates a Gaussian peak with an exponential tail. The height is about 1.
fn tailed_peak(offset: f64, sigma: f64, tail: f64) -> f64 {
    if offset < -8.0 * sigma || offset > 8.0 * sigma + 30.0 * tail {
        return 0.0;
    }
    let ratio = sigma / tail;
    sigma / tail
        * libm::sqrt(std::f64::consts::FRAC_PI_2)
        * libm::exp(0.5 * ratio * ratio - offset / tail)
        * libm::erfc((ratio - offset / sigma) / std::f64::consts::SQRT_2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tailed_peak_has_about_unit_height_and_is_right_skewed() {
        let (sigma, tail) = (100.0, 40.0);
        let values: Vec<f64> = (-600..900)
            .map(|offset| tailed_peak(f64::from(offset), sigma, tail))
            .collect();
        let top = values.iter().copied().fold(0.0, f64::max);
        assert!((0.85..1.05).contains(&top), "{top}");
        let sum: f64 = values.iter().sum();
        let mean = values
            .iter()
            .zip(-600..900)
            .map(|(value, offset)| value * f64::from(offset))
            .sum::<f64>()
            / sum;
        assert!((mean - tail).abs() < 1.0, "{mean}");
    }
}
