//! Gas concentrations in a container's air, as an instrument reports them.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::InvalidId;
use crate::sensing::custom::{CUSTOM_NAME_MAX, CustomName, Score};

/// The maximum number of gases per measurement or policy.
pub const GASES_MAX: usize = 64;
/// The value of `Evidence::interpreter` for evidence that holds gas concentrations.
pub const GAS_INTERPRETER: &str = "gas-concentrations";
/// One ppm by volume as a raw [`Score`], which counts millionths. Concentrations are stored as scores in ppm, so
/// policies calibrate them like any other score.
pub(crate) const PPM: i64 = 1_000_000;
/// The concentration of a pure gas.
pub(crate) const PURE_GAS: Score = Score(1_000_000 * PPM);
/// Air with more than 23.5 % oxygen is a fire hazard (29 CFR 1910.146).
const OXYGEN_MAX: Score = Score(235_000 * PPM);
/// The name for all flammable gases together. Its readings and limit are in percent of the lower explosive limit (%LEL), not ppm.
pub const FLAMMABILITY: &str = "flammability";

/// Name, molar mass in hundredths of g/mol, and the formulas and other names that instruments use.
const KNOWN_GASES: [(&str, u32, &[&str]); 20] = [
    ("acetic_acid", 6005, &["ch3cooh"]),
    ("ammonia", 1703, &["nh3"]),
    ("benzene", 7811, &["c6h6"]),
    ("carbon_dioxide", 4401, &["co2"]),
    ("carbon_monoxide", 2801, &["co"]),
    ("chloropicrin", 16438, &["ccl3no2", "trichloronitromethane"]),
    (
        "dibromoethane",
        18786,
        &["1_2_dibromoethane", "edb", "ethylene_dibromide"],
    ),
    (
        "dichloroethane",
        9896,
        &["1_2_dichloroethane", "edc", "ethylene_dichloride"],
    ),
    ("ethylene_oxide", 4405, &["c2h4o", "eto", "oxirane"]),
    ("formaldehyde", 3003, &["ch2o", "hcho"]),
    ("hydrogen_cyanide", 2703, &["hcn", "hydrocyanic_acid", "prussic_acid"]),
    ("hydrogen_sulfide", 3408, &["h2s", "hydrogen_sulphide"]),
    ("limonene", 13624, &[]),
    ("methyl_benzoate", 13615, &[]),
    ("methyl_bromide", 9494, &["ch3br", "mebr", "bromomethane"]),
    ("oxygen", 3200, &["o2"]),
    ("phosphine", 3400, &["ph3", "hydrogen_phosphide", "phosphane"]),
    ("piperonal", 15013, &[]),
    (
        "sulfuryl_fluoride",
        10206,
        &["so2f2", "sulphuryl_fluoride", "profume", "vikane"],
    ),
    ("toluene", 9214, &["c7h8"]),
];

/// The formulas and other names of a known gas.
pub(crate) fn aliases(name: &str) -> &'static [&'static str] {
    KNOWN_GASES
        .iter()
        .find(|entry| entry.0 == name)
        .map_or(&[], |entry| entry.2)
}

/// A gas or vapour. Parsing ignores case and resolves common formulas, so `PH3` is `phosphine`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Gas(CustomName);

canonical!(newtype Gas);

/// An instrument's reading for one gas, in [its unit](Gas::unit).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GasReading {
    /// The gas.
    pub gas: Gas,
    /// None if the instrument reports only that it detected nothing.
    pub concentration: Option<Score>,
    /// The lowest concentration that the instrument detects.
    pub detection_limit: Score,
    /// The instrument was saturated, so the concentration is a lower bound.
    pub over_range: bool,
}

canonical!(struct GasReading { gas, concentration, detection_limit, over_range });

impl Gas {
    /// Returns the name used in policies, output and logs.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Returns the molar mass in hundredths of g/mol, if known.
    pub fn molar_mass(self) -> Option<u32> {
        KNOWN_GASES
            .iter()
            .find(|entry| entry.0 == self.as_str())
            .map(|entry| entry.1)
    }

    /// Returns whether the gas's limit is a minimum, because a deficiency is hazardous.
    pub fn limit_is_minimum(self) -> bool {
        self.as_str() == "oxygen"
    }

    /// The highest safe concentration of a gas whose limit is a minimum.
    pub fn max_safe_concentration(self) -> Option<Score> {
        self.limit_is_minimum().then_some(OXYGEN_MAX)
    }

    /// Whether it is [`FLAMMABILITY`].
    pub fn is_flammability(self) -> bool {
        self.as_str() == FLAMMABILITY
    }

    /// The unit of its readings and its limit: `ppm` by volume, or `%LEL`.
    pub fn unit(self) -> &'static str {
        if self.is_flammability() { "%LEL" } else { "ppm" }
    }
}

impl FromStr for Gas {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let name = text.trim().to_ascii_lowercase().replace([' ', '-', ','], "_");
        let known = KNOWN_GASES.iter().find(|entry| entry.2.contains(&name.as_str()));
        known
            .map_or(name.as_str(), |entry| entry.0)
            .parse()
            .map(Self)
            .map_err(|_| {
                let reason =
                    format!("use up to {CUSTOM_NAME_MAX} letters and digits, starting with a letter, as in PH3");
                InvalidId::new("gas", text, reason)
            })
    }
}

impl fmt::Display for Gas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl GasReading {
    /// The concentration, if it reaches the detection limit.
    pub fn detected(&self) -> Option<Score> {
        self.concentration.filter(|value| *value >= self.detection_limit)
    }

    pub(crate) fn exceeds_maximum(&self) -> bool {
        let value_and_maximum = self.detected().zip(self.gas.max_safe_concentration());
        value_and_maximum.is_some_and(|(value, maximum)| value > maximum || (self.over_range && value == maximum))
    }

    /// Returns the more hazardous of two readings of the same gas, or the more sensitive if neither detected it.
    #[must_use]
    pub fn worse(self, other: Self) -> Self {
        let sign = if self.gas.limit_is_minimum() { -1 } else { 1 };
        let mut worse = std::cmp::max_by_key(self, other, |reading| {
            let value = reading.detected().map_or(0, |value| value.0);
            // Excess oxygen ranks highest, because it is the only hazard whose limit is fixed. Whether any other
            // reading is hazardous depends on the policy.
            (
                reading.exceeds_maximum().then_some(value),
                sign * value,
                -reading.detection_limit.0,
            )
        });
        worse.over_range |= worse.detected().is_some() && (self.over_range || other.over_range);
        worse
    }

    /// Validates the readings of one measurement.
    ///
    /// # Errors
    /// Fails if the number of readings is out of range or a reading is invalid. The message names the invalid gas.
    pub fn check_all(readings: &[Self]) -> Result<(), String> {
        if !(1..=GASES_MAX).contains(&readings.len()) {
            return Err(format!("give 1 to {GASES_MAX} gases"));
        }
        for (index, reading) in readings.iter().enumerate() {
            let reason = if readings[..index].iter().any(|other| other.gas == reading.gas) {
                "it is listed twice; give the worse reading"
            } else if !(Score(1)..=PURE_GAS).contains(&reading.detection_limit) {
                "give a detection limit from 0.001 ppb to 100 %"
            } else if reading
                .concentration
                .is_some_and(|value| !(Score(0)..=PURE_GAS).contains(&value))
            {
                "the concentration is not between 0 and 100 %; check the value and its unit"
            } else if reading.over_range && reading.detected().is_none() {
                "give the upper end of the range that was exceeded"
            } else {
                continue;
            };
            return Err(format!("{}: {reason}", reading.gas));
        }
        Ok(())
    }
}
