//! Type, resolution and energy windows of a gamma detector.

/// The most detectors of one radiation sample.
pub const DETECTORS_MAX: usize = 64;
/// The most energy windows of one detector.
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

/// A detector as its device or file declares it.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct DetectorDescription {
    /// Its material, if declared.
    pub material: Option<DetectorMaterial>,
    /// Full width at half maximum of the 662 keV peak, keV, if declared.
    pub fwhm_662_kev: Option<f64>,
}

/// Counts in one range of energies.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct EnergyWindow {
    /// Lower and upper edge, keV, if declared.
    pub range_kev: Option<(f64, f64)>,
    /// Counts in the slice.
    pub counts: u64,
}
