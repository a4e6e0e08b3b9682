//! Simulates the radiation portal: four gamma and two neutron detectors. The gamma detectors report gross counts,
//! energy windows or spectra.

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{DetectorCounts, DetectorMaterial, EnergyWindow, RadiationKind, RadiationSample};

use super::scintillator::{Emitter, EnergyScale, SpectralShape, poisson_spectrum, sample_spectrum};
use crate::noise::SeededRng;
use crate::plan::Visit;
use crate::truck::Truck;
use crate::truth::{RadiationSource, Shielding, SourceGeometry, SourceKind};

/// The type of a portal's gamma detectors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PortalType {
    /// Gross counts only, as from plastic scintillators.
    #[default]
    Counting,
    /// Energy spectra, as from sodium iodide detectors.
    Spectroscopic,
    /// Large plastic (PVT) panels with four energy windows. A vehicle suppresses their background by 20 to 50 %.
    Plastic,
}

/// The energy windows of a plastic panel.
const WINDOWS_KEV: [(f64, f64); 4] = [(20.0, 180.0), (180.0, 560.0), (560.0, 1_120.0), (1_120.0, 3_000.0)];
/// Share of the background in each window. Plastic records Compton electrons, so most counts from any source have low
/// energy.
const BACKGROUND_WINDOW_SHARES: [f64; 4] = [0.55, 0.29, 0.12, 0.04];

/// Mean gamma rate of one detector in an empty portal, in counts per second.
pub const BACKGROUND_GAMMA_CPS: f64 = 430.0;
/// Mean neutron rate of one detector in an empty portal, in counts per second.
pub const BACKGROUND_NEUTRON_CPS: f64 = 2.0;

/// Names of the gamma detectors.
pub const GAMMA_DETECTORS: [&str; 4] = [
    "gamma-left-low",
    "gamma-left-high",
    "gamma-right-low",
    "gamma-right-high",
];
/// Names of the neutron detectors.
pub const NEUTRON_DETECTORS: [&str; 2] = ["neutron-left", "neutron-right"];

const BACKGROUND_DURATION_US: u64 = 300_000_000;
const SAMPLE_DURATION_US: u64 = 1_000_000;
/// Detector dead time after each count.
const GAMMA_DEAD_TIME_S: f64 = 4e-6;
const NEUTRON_DEAD_TIME_S: f64 = 20e-6;
/// Half the aperture, which is the length of lane from which a detector receives background radiation.
const HALF_APERTURE_MM: f64 = 2_000.0;
/// Distance from the detectors to the vehicle's centre line.
const STAND_OFF_MM: f64 = 2_400.0;
const CAB_LENGTH_MM: u32 = 3_200;
/// A vehicle's suppression of the neutron background, as a fraction of its suppression of the gamma background.
const NEUTRON_SUPPRESSION_RATIO: f64 = 0.5;
/// Share of passes with a portal fault.
const FAULT_PERMILLE: u32 = 10;

/// A detector and its position in the portal.
#[derive(Debug, Clone, Copy)]
struct Detector {
    name: &'static str,
    kind: RadiationKind,
    left: bool,
    /// Whether this is a lower detector. `None` for neutron detectors, which span the full height.
    low: Option<bool>,
}

const fn gamma(name: &'static str, left: bool, low: bool) -> Detector {
    Detector {
        name,
        kind: RadiationKind::Gamma,
        left,
        low: Some(low),
    }
}

const fn neutron(name: &'static str, left: bool) -> Detector {
    Detector {
        name,
        kind: RadiationKind::Neutron,
        left,
        low: None,
    }
}

const DETECTORS: [Detector; 6] = [
    gamma(GAMMA_DETECTORS[0], true, true),
    gamma(GAMMA_DETECTORS[1], true, false),
    gamma(GAMMA_DETECTORS[2], false, true),
    gamma(GAMMA_DETECTORS[3], false, false),
    neutron(NEUTRON_DETECTORS[0], true),
    neutron(NEUTRON_DETECTORS[1], false),
];

/// A portal fault during one pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PortalFault {
    /// One detector sends nothing.
    Silent(usize),
    /// The electronics report no live time.
    NoLiveTime,
    /// One detector counts 50 % too much in one sample, as after a spark or a bump. Holds the detector index and sample
    /// number.
    Burst(usize, u32),
}

fn random_fault(seed: u64, visit: &Visit) -> Option<PortalFault> {
    let mut rng = SeededRng::for_pass(seed, &visit.equipment, Modality::Radiation);
    rng.chance(FAULT_PERMILLE).then(|| match rng.below(4) {
        0 | 1 => PortalFault::Silent(rng.below(DETECTORS.len() as u64) as usize),
        2 => PortalFault::NoLiveTime,
        _ => PortalFault::Burst(
            rng.below(GAMMA_DETECTORS.len() as u64) as usize,
            rng.between(1, u64::from(visit.truck.pass_samples)) as u32,
        ),
    })
}

pub(super) fn background(seed: u64, portal: PortalType) -> RadiationSample {
    let mut rng = SeededRng::for_port(seed, "radiation background");
    let mut energy_rng = SeededRng::for_port(seed, "background spectra");
    let background_shape = SpectralShape::cached(Emitter::NaturalBackground, Shielding::None);
    let detectors = DETECTORS
        .iter()
        .zip(base_rates(seed))
        .zip(energy_scales(seed))
        .map(|((detector, rate), scale)| {
            let mut reading = simulate_counts(&mut rng, detector, rate, BACKGROUND_DURATION_US);
            if portal == PortalType::Spectroscopic && detector.kind == RadiationKind::Gamma {
                let spectrum = poisson_spectrum(&mut energy_rng, background_shape, reading.counts as f64, scale);
                reading.counts = spectrum.counts.iter().copied().map(u64::from).sum();
                reading.spectrum = Some(spectrum);
                reading.description.material = Some(DetectorMaterial::NaI);
            }
            if portal == PortalType::Plastic && detector.kind == RadiationKind::Gamma {
                count_in_windows(&mut energy_rng, &mut reading, &[(rate, BACKGROUND_WINDOW_SHARES)]);
            }
            reading
        })
        .collect();
    RadiationSample {
        real_time_us: BACKGROUND_DURATION_US,
        detectors,
    }
}

pub(super) fn sample(seed: u64, visit: &Visit, sample: SampleNo, portal: PortalType) -> RadiationSample {
    let mut rng = SeededRng::for_reading(seed, &visit.equipment, Modality::Radiation, sample);
    let mut energy_rng = SeededRng::for_spectra(seed, &visit.equipment, sample);
    let front_mm = visit.truck.bumper_position_mm(sample.0);
    let fault = random_fault(seed, visit);
    let shapes = match portal {
        PortalType::Counting | PortalType::Plastic => Vec::new(),
        PortalType::Spectroscopic => source_shapes(seed, visit),
    };
    let mut detectors = Vec::with_capacity(DETECTORS.len());
    let rates_and_scales = base_rates(seed).into_iter().zip(energy_scales(seed));
    for (index, (detector, (base, scale))) in DETECTORS.iter().zip(rates_and_scales).enumerate() {
        let background_rate = base * background_fraction(detector, visit, front_mm, portal);
        let rates: Vec<f64> = visit
            .truth
            .sources
            .iter()
            .map(|source| source_rate_cps(detector, source, &visit.truck, front_mm))
            .collect();
        let rate = background_rate + rates.iter().sum::<f64>();
        // Draw the counts even for a silent detector, so that a fault does not shift the random sequence.
        let mut reading = simulate_counts(&mut rng, detector, rate, SAMPLE_DURATION_US);
        if portal == PortalType::Plastic && detector.kind == RadiationKind::Gamma {
            let sources = rates.iter().zip(&visit.truth.sources);
            let mut mixture = vec![(background_rate, BACKGROUND_WINDOW_SHARES)];
            mixture.extend(sources.map(|(rate, source)| (*rate, window_shares(source.kind))));
            count_in_windows(&mut energy_rng, &mut reading, &mixture);
        }
        match fault {
            Some(PortalFault::Silent(silent)) if silent == index => continue,
            Some(PortalFault::NoLiveTime) => reading.live_time_us = 0,
            Some(PortalFault::Burst(faulty_detector, faulty_sample))
                if faulty_detector == index && faulty_sample == sample.0 =>
            {
                reading.counts += reading.counts / 2;
            }
            _ => {}
        }
        if portal == PortalType::Spectroscopic && detector.kind == RadiationKind::Gamma {
            let mut mixture = vec![(
                background_rate,
                SpectralShape::cached(Emitter::NaturalBackground, Shielding::None),
            )];
            for (rate, emitters) in rates.iter().zip(&shapes) {
                mixture.extend(emitters.iter().map(|(share, shape)| (rate * share, *shape)));
            }
            reading.spectrum = Some(sample_spectrum(&mut energy_rng, &mixture, reading.counts, scale));
            reading.description.material = Some(DetectorMaterial::NaI);
        }
        detectors.push(reading);
    }
    RadiationSample {
        real_time_us: SAMPLE_DURATION_US,
        detectors,
    }
}

/// Returns each detector's count rate in the empty portal. Efficiencies vary slightly.
fn base_rates(seed: u64) -> [f64; 6] {
    let mut rng = SeededRng::for_port(seed, "detector efficiencies");
    DETECTORS.map(|detector| {
        let rate = match detector.kind {
            RadiationKind::Gamma => BACKGROUND_GAMMA_CPS,
            RadiationKind::Neutron => BACKGROUND_NEUTRON_CPS,
        };
        rate * rng.range(0.95, 1.05)
    })
}

/// Returns each detector's energy calibration. Calibrations vary slightly.
fn energy_scales(seed: u64) -> [EnergyScale; 6] {
    let mut rng = SeededRng::for_port(seed, "energy scales");
    DETECTORS.map(|_| EnergyScale {
        offset_kev: rng.range(-3.0, 3.0),
        gain_kev: 6.0 * rng.range(0.985, 1.015),
    })
}

/// Returns, for each source in the container, the share and spectral shape of each of its emitters.
fn source_shapes(seed: u64, visit: &Visit) -> Vec<Vec<(f64, &'static SpectralShape)>> {
    let mut rng = SeededRng::for_spectra(seed, &visit.equipment, SampleNo(0));
    let manifest = &visit.announcement.manifest;
    let shape = |(emitter, share): (Emitter, f64), source: &RadiationSource| {
        (share, SpectralShape::cached(emitter, source.shielding))
    };
    let sources = visit.truth.sources.iter();
    sources
        .map(|source| {
            let emitters = Emitter::mixture_for_source(source, manifest, &mut rng);
            emitters.into_iter().map(|component| shape(component, source)).collect()
        })
        .collect()
}

/// Returns the fraction of the background that remains with the vehicle in the portal. The container suppresses more
/// than the rest of the vehicle.
fn background_fraction(detector: &Detector, visit: &Visit, front_mm: f64, portal: PortalType) -> f64 {
    let truck = &visit.truck;
    let vehicle_coverage = aperture_coverage(front_mm, 0, truck.length_mm);
    let container_coverage = aperture_coverage(front_mm, truck.box_from_mm, truck.box_to_mm);
    let suppression = f64::from(visit.truth.shadow_permille) / 1_000.0;
    if portal == PortalType::Plastic && detector.kind == RadiationKind::Gamma {
        // Model the cab, the gap behind it, the chassis and the container. The wheels also shadow the lower panels.
        let cab_coverage = aperture_coverage(front_mm, 0, CAB_LENGTH_MM);
        let height_factor = if detector.low == Some(true) { 1.05 } else { 0.95 };
        return 1.0
            - (0.125 + 1.5 * suppression)
                * height_factor
                * (0.25 * vehicle_coverage + 0.55 * cab_coverage + 0.75 * container_coverage);
    }
    let suppression = match detector.kind {
        RadiationKind::Gamma => suppression,
        RadiationKind::Neutron => suppression * NEUTRON_SUPPRESSION_RATIO,
    };
    1.0 - suppression * (0.3 * vehicle_coverage + 0.7 * container_coverage)
}

/// Returns the share of a source's counts in each window of a plastic panel.
fn window_shares(kind: SourceKind) -> [f64; 4] {
    match kind {
        SourceKind::NaturalGoods => [0.50, 0.28, 0.16, 0.06],
        SourceKind::Medical => [0.97, 0.03, 0.0, 0.0],
        SourceKind::Industrial => [0.52, 0.40, 0.075, 0.005],
        SourceKind::SpecialNuclear => [0.88, 0.11, 0.008, 0.002],
    }
}

/// Redraws a plastic panel's counts per energy window over its live time. `mixture` holds each component's rate and
/// window shares.
fn count_in_windows(rng: &mut SeededRng, panel: &mut DetectorCounts, mixture: &[(f64, [f64; 4])]) {
    let live_s = panel.live_time_us as f64 / 1e6;
    let window = |(index, range_kev): (usize, (f64, f64))| EnergyWindow {
        range_kev: Some(range_kev),
        counts: rng.poisson(mixture.iter().map(|(rate, shares)| rate * shares[index] * live_s).sum()),
    };
    panel.windows = WINDOWS_KEV.into_iter().enumerate().map(window).collect();
    panel.counts = panel.windows.iter().map(|window| window.counts).sum();
    panel.description.material = Some(DetectorMaterial::Pvt);
}

/// Returns the fraction of the aperture covered by the vehicle section from `from_mm` to `to_mm` behind its front.
fn aperture_coverage(front_mm: f64, from_mm: u32, to_mm: u32) -> f64 {
    let front_edge = (front_mm - f64::from(from_mm)).min(HALF_APERTURE_MM);
    let rear_edge = (front_mm - f64::from(to_mm)).max(-HALF_APERTURE_MM);
    ((front_edge - rear_edge) / (2.0 * HALF_APERTURE_MM)).max(0.0)
}

/// Returns the count rate that a source adds to a detector. A point source follows the inverse-square law; a volume
/// source scales with aperture coverage.
fn source_rate_cps(detector: &Detector, source: &RadiationSource, truck: &Truck, front_mm: f64) -> f64 {
    let emitted = match detector.kind {
        RadiationKind::Gamma => f64::from(source.gamma_cps) * f64::from(source.shielding.gamma_permille()) / 1_000.0,
        RadiationKind::Neutron => {
            f64::from(source.neutron_milli_cps) / 1_000.0 * f64::from(source.shielding.neutron_permille()) / 1_000.0
        }
    };
    let side_share = |permille: u32, is_left_or_low: bool| {
        let share = f64::from(permille) / 1_000.0;
        if is_left_or_low { share } else { 1.0 - share }
    };
    match source.place {
        SourceGeometry::Volume => {
            let share = if detector.low.is_some() { 0.25 } else { 0.5 };
            emitted * share * aperture_coverage(front_mm, truck.box_from_mm, truck.box_to_mm)
        }
        SourceGeometry::Point {
            behind_front_mm,
            left_permille,
            low_permille,
        } => {
            let offset = (front_mm - f64::from(behind_front_mm)) / STAND_OFF_MM;
            let share = side_share(left_permille, detector.left)
                * detector.low.map_or(1.0, |low| side_share(low_permille, low));
            emitted * share / (1.0 + offset * offset)
        }
    }
}

/// Draws counts with dead time: at rate n, the live fraction is 1 / (1 + n × dead time).
fn simulate_counts(rng: &mut SeededRng, detector: &Detector, rate_cps: f64, real_time_us: u64) -> DetectorCounts {
    let dead_s = match detector.kind {
        RadiationKind::Gamma => GAMMA_DEAD_TIME_S,
        RadiationKind::Neutron => NEUTRON_DEAD_TIME_S,
    };
    let live_us = real_time_us as f64 / (1.0 + rate_cps * dead_s);
    DetectorCounts {
        name: detector.name.to_owned(),
        kind: detector.kind,
        live_time_us: libm::round(live_us) as u64,
        counts: rng.poisson(rate_cps * live_us / 1e6),
        spectrum: None,
        windows: Vec::new(),
        description: Default::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aperture_coverage_follows_vehicle_position() {
        assert_eq!(aperture_coverage(-2_000.0, 0, 17_000), 0.0);
        assert_eq!(aperture_coverage(0.0, 0, 17_000), 0.5);
        assert_eq!(aperture_coverage(9_000.0, 0, 17_000), 1.0);
        assert_eq!(aperture_coverage(17_000.0, 0, 17_000), 0.5);
        assert_eq!(aperture_coverage(19_000.0, 0, 17_000), 0.0);
        assert_eq!(aperture_coverage(40_000.0, 0, 17_000), 0.0);
    }

    #[test]
    fn strong_source_reduces_live_time() {
        let mut rng = SeededRng::for_port(1, "test");
        let quiet = simulate_counts(&mut rng, &DETECTORS[0], BACKGROUND_GAMMA_CPS, SAMPLE_DURATION_US);
        assert!(quiet.live_time_us > 998_000 && quiet.live_time_us < SAMPLE_DURATION_US);
        let strong = simulate_counts(&mut rng, &DETECTORS[0], 50_000.0, SAMPLE_DURATION_US);
        assert_eq!(strong.live_time_us, 833_333);
        let rate = strong.counts as f64 / strong.live_time_us as f64 * 1e6;
        assert!((rate - 50_000.0).abs() < 1_500.0, "{rate}");
    }
}
