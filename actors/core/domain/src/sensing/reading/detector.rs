//! Type, resolution and energy windows of a gamma detector.

/// The maximum number of detectors per radiation sample.
pub const DETECTORS_MAX: usize = 64;
/// The maximum number of energy windows per detector.
pub const WINDOWS_MAX: usize = 32;

/// The sensitive material of a gamma detector.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DetectorMaterial {
    /// Plastic scintillator (polyvinyl toluene): no photopeaks.
    Pvt,
    /// Sodium iodide.
    NaI,
    /// Caesium iodide.
    CsI,
    /// Lanthanum bromide, and scintillators of similar resolution.
    LaBr3,
    /// Cadmium zinc telluride.
    Czt,
    /// High-purity germanium.
    HpGe,
}

/// Detector properties declared by the device or file.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct DetectorDescription {
    /// Its material, if declared.
    pub material: Option<DetectorMaterial>,
    /// Full width at half maximum of the 662 keV peak, in keV, if declared.
    pub fwhm_662_kev: Option<f64>,
}

/// Counts in one range of energies.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct EnergyWindow {
    /// Lower and upper edge, in keV, if declared.
    pub range_kev: Option<(f64, f64)>,
    /// Counts during the sample's time slice.
    pub counts: u64,
}
