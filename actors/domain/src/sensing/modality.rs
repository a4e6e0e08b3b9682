//! Modalities: how something is seen. What is merely a fact about one stands here, in one table.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::InvalidId;
use crate::base::version::Version;
use crate::sensing::custom::CustomName;

macro_rules! modalities {
    ($($tag:literal $variant:ident $word:literal $instrument:literal $doc:literal),* $(,)?) => {
        /// How something is seen.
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

            /// The byte in what is stored, which is also the number in the contract.
            pub fn tag(self) -> u8 {
                match self { $(Self::$variant => $tag,)* Self::Custom(_) => 100 }
            }

            /// The keyword of a built-in modality, and `custom` for any other. [`Self::name`] tells those apart.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $word,)* Self::Custom(_) => "custom" }
            }

            /// What people call a built-in instrument. [`Self::describe`] also names a custom one.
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
    /// Its name in policies, output and logs.
    pub fn name(&self) -> &str {
        match self {
            Self::Custom(name) => name.as_str(),
            built_in => built_in.as_str(),
        }
    }

    /// The name of a custom sensor kind.
    pub fn custom(self) -> Option<CustomName> {
        match self {
            Self::Custom(name) => Some(name),
            _ => None,
        }
    }

    /// The instrument as the subject of a sentence.
    pub fn describe(self) -> String {
        match self {
            Self::Custom(name) => format!("the {name} detector"),
            built_in => built_in.instrument().to_owned(),
        }
    }

    /// Whether it is a custom kind named like a built-in modality, which output could not tell apart.
    pub(crate) fn shadows_built_in(self) -> bool {
        let reserved = |name: &str| name.parse::<Self>().is_ok() || ["custom", "controller"].contains(&name);
        self.custom().is_some_and(|name| reserved(name.as_str()))
    }

    /// Devices measure it. The declaration is the one thing that is known without a device.
    pub fn is_measured(self) -> bool {
        self != Self::Manifest
    }

    /// Each sample shows another part of the container, so an early stop would leave the rest unseen. Nothing is known
    /// about how a custom sensor samples, so it always runs to its end.
    pub fn scans_the_length(self) -> bool {
        matches!(
            self,
            Self::Radiation | Self::Radiography | Self::RadiographyAbove | Self::Magnetometer | Self::Custom(_)
        )
    }

    /// The first cluster version whose programs know it.
    pub fn since(self) -> Version {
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

/// Reads a built-in modality. [`Policy::modality`](crate::policy::Policy::modality) also knows the custom ones.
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
    fn each_modality_reads_back_from_its_word_and_its_byte() {
        for modality in Modality::ALL {
            assert_eq!(modality.as_str().parse(), Ok(modality));
            assert_eq!(to_bytes(&modality), [modality.tag()]);
            assert_eq!(from_bytes(&[modality.tag()]), Ok(modality));
        }
        let unknown = "sonar".parse::<Modality>().unwrap_err();
        assert!(unknown.why.ends_with("ocr, radiography_above"), "{unknown}");
    }
}
