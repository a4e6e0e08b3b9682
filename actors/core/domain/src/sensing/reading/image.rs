//! X-ray transmission image strips and vendors' automatic threat recognition reports.

/// The maximum number of samples (pixels times energies) per strip. At two bytes each, a strip fits the 1 MiB reading
/// limit. A whole pass is bounded by the per-sensor storage limit.
pub const STRIP_SAMPLES_MAX: usize = 500_000;
/// The maximum number of rows per strip.
pub const STRIP_ROWS_MAX: u32 = 4_096;
/// The maximum number of beam energies per strip.
pub const STRIP_ENERGIES_MAX: usize = 2;
/// The corrected pixel value of an unobstructed beam. Leaves headroom below `u16::MAX` so that noise is not clipped.
pub const TRANSMISSION_FULL: u16 = 60_000;
/// The maximum number of objects per threat report.
pub const THREAT_OBJECTS_MAX: usize = 64;

/// Consecutive columns of a transmission image.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ImageStrip {
    /// Zero-based index of the strip's first column in the whole image.
    pub first_column: u32,
    /// Width of the whole image, if known in advance. Otherwise the image ends with the pass.
    pub columns_planned: Option<u32>,
    /// Columns of this strip.
    pub width: u32,
    /// Rows, top first.
    pub height: u32,
    /// Column pitch at the object plane (the middle of the container), in micrometres.
    pub column_um: u32,
    /// Row pitch at the object plane, in micrometres.
    pub row_um: u32,
    /// The rows from the roof to the floor of the container, if known.
    pub container_rows: Option<RowRange>,
    /// One image per beam energy (1 or 2), lowest energy first.
    pub energies: Vec<EnergyImage>,
}

/// A half-open range of image rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowRange {
    /// The first row.
    pub first: u32,
    /// The exclusive end.
    pub end: u32,
}

/// A strip at one energy of the beam.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EnergyImage {
    /// The beam's endpoint energy, in keV: 6000 for a 6 MV beam.
    pub endpoint_kev: u32,
    /// Calibration data for converting raw pixels to transmission. `None` if the scanner has already corrected the
    /// pixels, so that 0 is dark and [`TRANSMISSION_FULL`] is open beam.
    pub references: Option<FlatFieldCalibration>,
    /// `width * height` pixels in column-major order, top to bottom.
    pub pixels: Vec<u16>,
}

/// Dark-field and flat-field calibration values for each detector row.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FlatFieldCalibration {
    /// The pixel value of each row with the beam off.
    pub dark: Vec<u16>,
    /// The pixel value of each row with an unobstructed beam.
    pub air: Vec<u16>,
}

/// A third-party algorithm's result for an image. Follows the semantics of a DICOS threat detection report (NEMA IIC 1)
/// whose report type is "Machine", meaning that an algorithm produced it rather than an operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ThreatReport {
    /// The algorithm's vendor.
    pub maker: String,
    /// The algorithm's name.
    pub algorithm: String,
    /// The algorithm's version.
    pub version: String,
    /// The decision for the whole image.
    pub decision: AlarmDecision,
    /// The reason the analysis was aborted, if any.
    pub abort: Option<String>,
    /// The threat prevalence among the images used to calibrate the probabilities, in parts per million, if reported.
    pub test_prevalence_ppm: Option<u32>,
    /// The detected objects.
    pub objects: Vec<ThreatObject>,
}

/// The decision about a whole image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlarmDecision {
    /// A threat was detected.
    Alarm,
    /// No threat was detected.
    Clear,
    /// The result is inconclusive.
    Unknown,
}

/// One object of a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ThreatObject {
    /// The threat classification.
    pub flag: ThreatFlag,
    /// The kind of threat.
    pub category: ThreatCategory,
    /// Whether the algorithm could assess the object.
    pub ability: AbilityAssessment,
    /// The threat probability, in parts per million, if reported.
    pub probability_ppm: Option<u32>,
    /// The location in the image, if reported.
    pub bounds: Option<BoundingBox>,
}

/// An object's threat classification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ThreatFlag {
    /// Certainly a threat.
    HighThreat,
    /// A threat.
    Threat,
    /// Not a threat.
    NoThreat,
    /// Not known.
    Unknown,
}

/// Kinds of threat in a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ThreatCategory {
    /// Explosives.
    Explosive,
    /// Weapons and other prohibited items.
    ProhibitedItem,
    /// Smuggled goods, mainly drugs.
    Contraband,
    /// Drugs as pharmaceutical goods.
    Pharmaceutical,
    /// People.
    Person,
    /// An object that differs from its surroundings.
    Anomaly,
    /// Other or unspecified.
    Other,
}

/// Whether the algorithm could assess an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AbilityAssessment {
    /// The view was unobstructed.
    NoInterference,
    /// The object is shielded.
    Shield,
    /// Not assessed.
    Unknown,
}

/// A rectangle in the image, in pixels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BoundingBox {
    /// The first column.
    pub column: u32,
    /// The first row.
    pub row: u32,
    /// The number of columns.
    pub width: u32,
    /// The number of rows.
    pub height: u32,
}
