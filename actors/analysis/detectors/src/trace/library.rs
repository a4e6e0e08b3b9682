//! The library of target ions and their reduced mobilities (ion mobility normalised to standard temperature and
//! pressure).
//!
//! Explosives: R. G. Ewing, D. A. Atkinson, G. A. Eiceman, G. J. Ewing, A critical review of ion mobility spectrometry
//! for the detection of explosives, Talanta 54 (2001) 515. Narcotics: Z. Karpas, Forensic science applications of ion
//! mobility spectrometry, Forensic Sci. Rev. 1 (1989) 103. Published values vary by up to one percent with temperature,
//! drift gas and calibrant, so they are only a fallback for substances that a device has not calibrated.

use std::borrow::Cow;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::reading::{CalibratedIon, Polarity};

use super::spectrum::MOBILITIES;

/// A target ion.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Ion {
    pub(super) substance: Cow<'static, str>,
    pub(super) family: ThreatFamily,
    pub(super) polarity: Polarity,
    /// In cm²/(V s).
    pub(super) reduced_mobility: f64,
    /// Whether the mobility was measured on the device, as opposed to published.
    pub(super) calibrated: bool,
}

impl Ion {
    /// Converts an entry of a device's calibration. The error explains why the entry is unusable.
    pub(super) fn from_calibration(ion: &CalibratedIon, polarity: Polarity) -> Result<Self, Detail> {
        let mobility = Some(f64::from(ion.reduced_mobility) / 1e4).filter(|mobility| MOBILITIES.contains(mobility));
        Ok(Self {
            substance: ion.substance.clone().into(),
            family: family_of(&ion.substance).ok_or_else(|| detail!("trace-substance-unknown"))?,
            polarity,
            reduced_mobility: mobility.ok_or_else(|| detail!("trace-mobility-out-of-range"))?,
            calibrated: true,
        })
    }

    /// Returns whether `self` and `other` are the same ion, allowing a 3 % difference between calibrations.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.polarity == other.polarity
            && (self.matches_name(&other.substance) || other.matches_name(&self.substance))
            && (self.reduced_mobility / other.reduced_mobility - 1.0).abs() <= 0.03
    }

    /// Returns whether a vendor's name, such as `RDX-Cl`, refers to this ion's substance.
    pub(super) fn matches_name(&self, name: &str) -> bool {
        let is_abbreviated = self.substance == "nitroglycerin" && name.eq_ignore_ascii_case("ng");
        is_abbreviated || name.to_lowercase().contains(&self.substance.to_lowercase())
    }
}

const fn explosive(substance: &'static str, reduced_mobility: f64) -> Ion {
    Ion {
        substance: Cow::Borrowed(substance),
        calibrated: false,
        family: ThreatFamily::Explosives,
        polarity: Polarity::Negative,
        reduced_mobility,
    }
}

const fn narcotic(substance: &'static str, reduced_mobility: f64) -> Ion {
    Ion {
        substance: Cow::Borrowed(substance),
        calibrated: false,
        family: ThreatFamily::Narcotics,
        polarity: Polarity::Positive,
        reduced_mobility,
    }
}

/// The published mobilities. They are for the deprotonated molecule (M-H)- of TNT, the chloride adducts of the other
/// explosives, and the protonated molecules (M+H)+ of narcotics.
pub(super) const PUBLISHED_IONS: [Ion; 7] = [
    explosive("TNT", 1.451),
    explosive("RDX", 1.389),
    explosive("PETN", 1.15),
    explosive("nitroglycerin", 1.34),
    narcotic("cocaine", 1.161),
    narcotic("heroin", 1.042),
    narcotic("methamphetamine", 1.633),
];

/// Lower-case substrings that identify a vendor's alarm name as a narcotic.
const NARCOTICS: [&str; 15] = [
    "cocaine",
    "heroin",
    "amphetamine",
    "mdma",
    "fentanyl",
    "ketamine",
    "thc",
    "cannab",
    "marijuana",
    "opium",
    "morphine",
    "acetylmorphine",
    "methadone",
    "narcotic",
    "drug",
];
/// Lower-case substrings that identify a vendor's alarm name as an explosive.
const EXPLOSIVES: [&str; 16] = [
    "tnt",
    "rdx",
    "petn",
    "nitroglycer",
    "egdn",
    "hmx",
    "tetryl",
    "tatp",
    "hmtd",
    "ammonium nitrate",
    "urea nitrate",
    "black powder",
    "semtex",
    "nitrocellulose",
    "chlorate",
    "explosive",
];

/// Returns the threat family for a vendor's substance name, or `None` if the name is not recognised.
pub(super) fn family_of(substance: &str) -> Option<ThreatFamily> {
    let name = substance.to_lowercase();
    let matches_any = |names: &[&str]| names.iter().any(|known| name.contains(known));
    if matches_any(&EXPLOSIVES) || matches!(name.trim(), "ng" | "an" | "nc") {
        Some(ThreatFamily::Explosives)
    } else if matches_any(&NARCOTICS) {
        Some(ThreatFamily::Narcotics)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maps_vendor_names_to_threat_families() {
        for (name, family) in [
            ("Cocaine-1", Some(ThreatFamily::Narcotics)),
            ("METHAMPHETAMINE", Some(ThreatFamily::Narcotics)),
            ("NG", Some(ThreatFamily::Explosives)),
            ("RDX-Cl", Some(ThreatFamily::Explosives)),
            ("lactic acid", None),
            ("", None),
        ] {
            assert_eq!(family_of(name), family, "{name}");
        }
        for ion in PUBLISHED_IONS {
            assert_eq!(family_of(&ion.substance), Some(ion.family));
        }
    }
}
