//! Modalities: how something is seen. What is merely a fact about one stands here, in one table.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::InvalidId;
use crate::base::version::Version;

macro_rules! modalities {
    ($($tag:literal $variant:ident $word:literal $instrument:literal $doc:literal),* $(,)?) => {
        /// How something is seen.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Modality {
            $(#[doc = $doc] $variant,)*
        }

        canonical!(enum Modality { $($tag => $variant),* });

        impl Modality {
            /// All modalities.
            pub const ALL: [Self; [$($tag),*].len()] = [$(Self::$variant),*];

            /// The byte in what is stored, which is also the number in the contract.
            pub fn tag(self) -> u8 {
                match self { $(Self::$variant => $tag,)* }
            }

            /// The word in configuration, API and logs.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $word,)* }
            }

            /// What people call the instrument.
            pub fn instrument(self) -> &'static str {
                match self { $(Self::$variant => $instrument,)* }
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
    8 Ocr "ocr" "the number camera" "Reading of container number and seal.",
    9 RadiographyAbove "radiography_above" "the X-ray image from above" "X-ray image from above.",
}

impl Modality {
    /// Devices measure it. The declaration is the one thing that is known without a device.
    pub fn is_measured(self) -> bool {
        self != Self::Manifest
    }

    /// Each sample shows another part of the container, so an early stop would leave the rest unseen.
    pub fn scans_the_length(self) -> bool {
        matches!(
            self,
            Self::Radiation | Self::Radiography | Self::RadiographyAbove | Self::Magnetometer
        )
    }

    /// The first cluster version whose programs know it.
    pub fn since(self) -> Version {
        match self {
            Self::RadiographyAbove => Version::V2,
            _ => Version::V1,
        }
    }
}

impl fmt::Display for Modality {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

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
