//! Corrupts valid readings for fuzzing by setting one randomly chosen nested value to an extreme.

use portcullis_domain::reading::{
    AbilityAssessment, AlarmDecision, BoundingBox, Calibrant, CalibratedIon, DetectorCounts, DetectorMaterial,
    DriftSpectrum, EnergyImage, EnergyWindow, FlatFieldCalibration, ImageStrip, IonMobility, Iq, MagneticProfile,
    MagneticSensor, NqrWaveform, OcrCandidate, Polarity, RadiationKind, RadiationSample, Recognition, RowRange,
    SealReading, SealState, Spectrum, SwabPurpose, ThreatCategory, ThreatFlag, ThreatObject, ThreatReport, TraceAlarm,
    Weighing,
};

use super::noise::TestRng;

/// Limits the growth of a repeatedly doubled list.
const ELEMENTS_MAX: usize = 70_000;

/// A value that the fuzzer can corrupt.
pub trait Corrupt {
    /// Sets one part of the value to an extreme.
    fn corrupt(&mut self, rng: &mut TestRng);
}

macro_rules! impl_corrupt_for_integers {
    ($($type:ty),*) => {$(
        impl Corrupt for $type {
            fn corrupt(&mut self, rng: &mut TestRng) {
                *self = match rng.below(9) {
                    0 => 0,
                    1 => 1,
                    2 => <$type>::MAX,
                    3 => <$type>::MIN,
                    4 => self.wrapping_add(1),
                    5 => self.wrapping_sub(1),
                    6 => self.wrapping_mul(2),
                    7 => *self ^ (1 << rng.below(<$type>::BITS as usize)),
                    _ => rng.bits() as $type,
                };
            }
        }
    )*};
}

impl_corrupt_for_integers!(u16, u32, u64, i32, i64);

impl Corrupt for f64 {
    fn corrupt(&mut self, rng: &mut TestRng) {
        *self = match rng.below(12) {
            0 => f64::NAN,
            1 => f64::INFINITY,
            2 => f64::NEG_INFINITY,
            3 => 0.0,
            4 => -0.0,
            5 => f64::MIN_POSITIVE,
            6 => 1e308,
            7 => -1e308,
            8 => -*self,
            9 => *self * (1.0 + 1e-12),
            10 => *self * 1e3,
            _ => f64::from_bits(rng.bits()),
        };
    }
}

impl Corrupt for String {
    fn corrupt(&mut self, rng: &mut TestRng) {
        match rng.below(5) {
            0 => self.clear(),
            1 => *self = "\u{1f4a3}\u{0}\u{202e}".to_owned(),
            2 => *self = "ä".repeat(5_000),
            3 => *self = "????U??????".to_owned(),
            _ => self.push('\u{301}'),
        }
    }
}

impl<T: Corrupt> Corrupt for Option<T> {
    fn corrupt(&mut self, rng: &mut TestRng) {
        match self {
            Some(value) if rng.below(4) > 0 => value.corrupt(rng),
            _ => *self = None,
        }
    }
}

impl<T: Corrupt, const N: usize> Corrupt for [T; N] {
    fn corrupt(&mut self, rng: &mut TestRng) {
        let index = rng.below(N);
        self[index].corrupt(rng);
    }
}

impl<T: Corrupt + Clone> Corrupt for Vec<T> {
    fn corrupt(&mut self, rng: &mut TestRng) {
        let length = self.len();
        match rng.below(10) {
            _ if length == 0 => {}
            0 => self.clear(),
            1 => self.truncate(rng.below(length)),
            2 => _ = self.pop(),
            3 => {
                let element = self[rng.below(length)].clone();
                self.insert(rng.below(length), element);
            }
            4 if 2 * length <= ELEMENTS_MAX => self.extend_from_within(..),
            5 => self.reverse(),
            6 => {
                // Fill the tail with one corrupted value.
                let mut element = self[rng.below(length)].clone();
                element.corrupt(rng);
                let from = rng.below(length);
                self[from..].fill(element);
            }
            _ => self[rng.below(length)].corrupt(rng),
        }
    }
}

/// Also inserts energy windows and a description, since a valid reading may lack them.
impl Corrupt for DetectorCounts {
    fn corrupt(&mut self, rng: &mut TestRng) {
        use DetectorMaterial::{CsI, Czt, HpGe, LaBr3, NaI, Pvt};
        match rng.below(8) {
            0 => self.name.corrupt(rng),
            1 => self.kind.corrupt(rng),
            2 => self.live_time_us.corrupt(rng),
            3 => self.counts.corrupt(rng),
            4 => self.spectrum.corrupt(rng),
            5 => self.description.material = Some([Pvt, NaI, CsI, LaBr3, Czt, HpGe][rng.below(6)]),
            6 => self.description.fwhm_662_kev.get_or_insert(45.0).corrupt(rng),
            _ => {
                let mut edges = [40.0, 300.0];
                edges.corrupt(rng);
                let mut counts = self.counts / 2;
                counts.corrupt(rng);
                let range_kev = (rng.below(4) > 0).then_some(edges.into());
                self.windows.push(EnergyWindow { range_kev, counts });
            }
        }
    }
}

macro_rules! impl_corrupt_for_structs {
    ($($type:ty { $($field:ident),* })*) => {$(
        impl Corrupt for $type {
            fn corrupt(&mut self, rng: &mut TestRng) {
                let mut fields: Vec<&mut dyn Corrupt> = vec![$(&mut self.$field),*];
                let at = rng.below(fields.len());
                fields[at].corrupt(rng);
            }
        }
    )*};
}

impl_corrupt_for_structs! {
    RadiationSample { real_time_us, detectors }
    Spectrum { calibration_kev, counts }
    Weighing { gross_mass_kg, vehicle_mass_kg, sigma_kg, speed_mm_s, axles_kg }
    Recognition { candidates, seal }
    SealReading { state, candidates }
    OcrCandidate { text, confidence_permille }
    NqrWaveform {
        carrier_hz, sample_rate_hz, femtovolts_per_count, echoes, echo_spacing_us, window_start_us, goods_temperature_mk,
        quality_factor, quality_factor_empty, picovolts_per_mole, echo_train, reference
    }
    Iq { i, q }
    MagneticProfile { earth_pt, box_length_mm, positions_mm, sensors }
    MagneticSensor { x_mm, y_mm, z_mm, noise_pt, field_pt }
    ImageStrip { first_column, columns_planned, width, height, column_um, row_um, container_rows, energies }
    RowRange { first, end }
    EnergyImage { endpoint_kev, references, pixels }
    FlatFieldCalibration { dark, air }
    ThreatReport { maker, algorithm, version, decision, abort, test_prevalence_ppm, objects }
    ThreatObject { flag, category, ability, probability_ppm, bounds }
    BoundingBox { column, row, width, height }
    IonMobility { swab, purpose, polarity, spectrum, alarms }
    DriftSpectrum { start_ns, step_ns, intensities, full_scale, calibrant, calibration }
    CalibratedIon { substance, reduced_mobility }
    Calibrant { name, reduced_mobility, expected_ns }
    TraceAlarm { substance, channel, true_alarm_ppm, false_alarm_ppm }
}

macro_rules! impl_corrupt_for_enums {
    ($($type:ident { $($choice:ident),* })*) => {$(
        impl Corrupt for $type {
            fn corrupt(&mut self, rng: &mut TestRng) {
                let choices = [$($type::$choice),*];
                *self = choices[rng.below(choices.len())];
            }
        }
    )*};
}

impl_corrupt_for_enums! {
    RadiationKind { Gamma, Neutron }
    Polarity { Positive, Negative }
    SealState { Intact, Broken, Absent }
    SwabPurpose { Sample, Blank }
    AlarmDecision { Alarm, Clear, Unknown }
    ThreatFlag { HighThreat, Threat, NoThreat, Unknown }
    ThreatCategory { Explosive, ProhibitedItem, Contraband, Pharmaceutical, Person, Anomaly, Other }
    AbilityAssessment { NoInterference, Shield, Unknown }
}
