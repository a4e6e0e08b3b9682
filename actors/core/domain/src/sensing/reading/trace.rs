//! Trace detection: ion mobility spectra of a swab, and the alarms of the instrument.

/// The maximum number of points per spectrum.
pub const DRIFT_POINTS_MAX: usize = 16_384;
/// The maximum number of ions per calibration.
pub const CALIBRATED_IONS_MAX: usize = 64;
/// The maximum number of alarms per reading.
pub const TRACE_ALARMS_MAX: usize = 32;

/// One analysis of a swab.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IonMobility {
    /// Id of the swab.
    pub swab: String,
    /// Whether the swab is a sample or a blank.
    pub purpose: SwabPurpose,
    /// The polarity of the collected ions.
    pub polarity: Polarity,
    /// The spectrum, if the instrument provides it.
    pub spectrum: Option<DriftSpectrum>,
    /// The instrument's own alarms.
    pub alarms: Vec<TraceAlarm>,
}

/// The purpose of a swab.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SwabPurpose {
    /// A swab wiped over the container.
    Sample,
    /// A clean swab that checks the instrument for contamination.
    Blank,
}

/// Ion polarity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Polarity {
    /// Positive ions, typical of narcotics.
    Positive,
    /// Negative ions, typical of explosives.
    Negative,
}

/// Ion current over drift time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DriftSpectrum {
    /// Drift time of the first point, in nanoseconds.
    pub start_ns: u64,
    /// Interval between points, in nanoseconds.
    pub step_ns: u32,
    /// Ion current at each point, in instrument-specific units.
    pub intensities: Vec<u32>,
    /// The saturation level, if reported.
    pub full_scale: Option<u32>,
    /// The reference ion for drift times, if the instrument adds one.
    pub calibrant: Option<Calibrant>,
    /// The mobilities that this device measured for reference standards, in this polarity; empty if it is uncalibrated.
    pub calibration: Vec<CalibratedIon>,
}

/// A substance's ion, as one device measures it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CalibratedIon {
    /// The substance.
    pub substance: String,
    /// Reduced mobility on the calibrant's scale, in 10^-4 cm²/(V s).
    pub reduced_mobility: u32,
}

/// An ion of known mobility in the same spectrum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Calibrant {
    /// The calibrant's name.
    pub name: String,
    /// Reduced mobility, in 10^-4 cm²/(V s).
    pub reduced_mobility: u32,
    /// The expected drift time, in nanoseconds.
    pub expected_ns: u64,
}

/// An alarm of the instrument.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceAlarm {
    /// The vendor's name for the substance.
    pub substance: String,
    /// The vendor's channel that raised the alarm.
    pub channel: String,
    /// The true positive rate, in parts per million, if reported.
    pub true_alarm_ppm: Option<u32>,
    /// The false positive rate, in parts per million, if reported.
    pub false_alarm_ppm: Option<u32>,
}
