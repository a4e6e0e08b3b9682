//! Modalities, the kinds of evidence source. One table defines their tags and names.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::InvalidId;
use crate::base::version::Version;
use crate::sensing::custom::CustomName;

macro_rules! modalities {
    ($($tag:literal $variant:ident $word:literal $instrument:literal $doc:literal),* $(,)?) => {
        /// A kind of evidence source: a sensor type or the manifest.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Modality {
            $(#[doc = $doc] $variant,)*
            /// A sensor kind that the port defines: see [`SensorKind`](crate::policy::SensorKind).
            Custom(CustomName),
        }

        canonical!(enum Modality { $($tag => $variant,)* 100 => Custom(name) });

        impl Modality {
            /// All built-in modalities.
            pub const ALL: [Self; [$($tag),*].len()] = [$(Self::$variant),*];

            /// Returns the tag byte of the stored encoding, which is also the enum value in the API.
            pub fn tag(self) -> u8 {
                match self { $(Self::$variant => $tag,)* Self::Custom(_) => 100 }
            }

            /// Returns the keyword of a built-in modality, or `custom`. Use [`Self::name`] to distinguish custom kinds.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $word,)* Self::Custom(_) => "custom" }
            }

            /// Returns the display name of a built-in instrument. [`Self::describe`] also handles custom kinds.
            pub fn instrument(self) -> &'static str {
                match self { $(Self::$variant => $instrument,)* Self::Custom(_) => "a custom sensor" }
            }
        }
    };
}

modalities! {
    1 Manifest "manifest" "the declaration" "The declaration itself.",
    2 Radiography "radiography" "the X-ray image" "X-ray image.",
    3 Radiation "radiation" "the radiation portal" "Gamma and neutron portal.",
    4 Magnetometer "magnetometer" "the magnetometers" "Quantum magnetometer.",
    5 Nqr "nqr" "the NQR coil" "Nuclear quadrupole resonance.",
    6 Trace "trace" "the trace detector" "Trace detection (ion mobility).",
    7 Weighbridge "weighbridge" "the weighbridge" "Weighbridge.",
    8 Ocr "ocr" "the container OCR" "Reading of container number and seal.",
    9 RadiographyAbove "radiography_above" "the top-view X-ray" "X-ray image from above.",
}

impl Modality {
    /// Returns the name used in policies, output and logs.
    pub fn name(&self) -> &str {
        match self {
            Self::Custom(name) => name.as_str(),
            built_in => built_in.as_str(),
        }
    }

    /// The name of a custom sensor kind.
    pub fn custom_name(self) -> Option<CustomName> {
        match self {
            Self::Custom(name) => Some(name),
            _ => None,
        }
    }

    /// Returns the instrument's name as a noun phrase, for use in sentences.
    pub fn describe(self) -> String {
        match self {
            Self::Custom(name) => format!("the {name} detector"),
            built_in => built_in.instrument().to_owned(),
        }
    }

    /// Returns whether this is a custom kind with a built-in or reserved name, which would be ambiguous in output.
    pub(crate) fn shadows_built_in(self) -> bool {
        let reserved = |name: &str| name.parse::<Self>().is_ok() || ["custom", "controller"].contains(&name);
        self.custom_name().is_some_and(|name| reserved(name.as_str()))
    }

    /// Returns whether a device measures this modality, which is true for all but the manifest.
    pub fn is_measured(self) -> bool {
        self != Self::Manifest
    }

    /// Returns whether each sample covers a different part of the container, so that stopping early would leave the
    /// rest unscanned. Always true for custom sensors, whose sampling is unknown.
    pub fn needs_full_pass(self) -> bool {
        matches!(
            self,
            Self::Radiation | Self::Radiography | Self::RadiographyAbove | Self::Magnetometer | Self::Custom(_)
        )
    }

    /// Returns the first cluster version that supports this modality.
    pub fn min_version(self) -> Version {
        match self {
            Self::RadiographyAbove => Version::V2,
            Self::Custom(_) => Version::V3,
            _ => Version::V1,
        }
    }
}

impl fmt::Display for Modality {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Parses a built-in modality. [`Policy::modality`](crate::policy::Policy::modality) also resolves custom kinds.
impl FromStr for Modality {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let found = Self::ALL.into_iter().find(|modality| modality.as_str() == text);
        found.ok_or_else(|| {
            let known = Self::ALL.map(Self::as_str).join(", ");
            InvalidId::new("modality", text, format!("known are {known}"))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codec::{from_bytes, to_bytes};

    #[test]
    fn keywords_and_tags_round_trip() {
        for modality in Modality::ALL {
            assert_eq!(modality.as_str().parse(), Ok(modality));
            assert_eq!(to_bytes(&modality), [modality.tag()]);
            assert_eq!(from_bytes(&[modality.tag()]), Ok(modality));
        }
        let unknown = "sonar".parse::<Modality>().unwrap_err();
        assert!(unknown.why.ends_with("ocr, radiography_above"), "{unknown}");
    }
}
