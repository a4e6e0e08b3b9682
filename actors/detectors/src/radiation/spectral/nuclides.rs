//! Nuclides and their classes.

pub use super::library::LIBRARY;

/// What a nuclide usually is in cargo (the categories of ANSI N42.34 and IEC 62327, with the background added).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NuclideClass {
    /// Nothing but the surroundings.
    Background,
    /// Naturally occurring: potassium, uranium and thorium series in goods.
    Norm,
    /// Given to patients.
    Medical,
    /// Gauges, radiography, calibration.
    Industrial,
    /// Uranium, plutonium, neptunium.
    SpecialNuclear,
    /// Something that no template explains.
    Unknown,
}

impl NuclideClass {
    /// The word in reports and findings.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Background => "background",
            Self::Norm => "norm",
            Self::Medical => "medical",
            Self::Industrial => "industrial",
            Self::SpecialNuclear => "special_nuclear",
            Self::Unknown => "unknown",
        }
    }

    /// Whether it explains a gamma alarm: natural and medical nuclides do.
    pub fn is_harmless(self) -> bool {
        matches!(self, Self::Background | Self::Norm | Self::Medical)
    }
}

/// A nuclide, or a chain named by its head, with its photons.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Nuclide {
    /// Element and mass number, such as `Cs137`.
    pub name: &'static str,
    /// What it usually is.
    pub class: NuclideClass,
    /// Energy in keV and photons per 100 decays.
    pub lines: &'static [(f64, f64)],
    /// A beta emitter strong enough that its bremsstrahlung shows.
    pub beta: Option<Beta>,
}

/// Electrons that are stopped near the nuclide and radiate.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Beta {
    /// Endpoint of the spectrum, keV.
    pub endpoint_kev: f64,
    /// Atomic number of what stops them.
    pub stopper: f64,
}

impl Nuclide {
    /// The highest energy that it emits, keV.
    pub fn highest_kev(&self) -> f64 {
        let line = self.lines.iter().map(|(kev, _)| *kev).fold(0.0, f64::max);
        line.max(self.beta.map_or(0.0, |beta| beta.endpoint_kev))
    }
}

/// The entry of the library that a name starts with: `Tl201wTl202` is `Tl201`, but `Lu177m` is another nuclide than
/// `Lu177`.
pub fn named(name: &str) -> Option<&'static Nuclide> {
    LIBRARY.iter().find(|nuclide| {
        name.strip_prefix(nuclide.name)
            .is_some_and(|rest| !rest.starts_with(|next: char| next.is_ascii_digit() || next == 'm'))
    })
}
