//! A port's gas settings: exposure limits, and the calibration of marker vapours (gases that indicate a threat).

use super::Policy;
use super::check::{CheckResult, invalid_field};
use super::sensor_kind::{ScorePoint, check_calibration, interpolate};
use crate::base::codec::canonical;
use crate::sensing::evidence::{Score, ThreatFamily};
use crate::sensing::gas::{FLAMMABILITY, GASES_MAX, Gas, GasReading, PPM, PURE_GAS};

/// Each row has a gas, its exposure limit in thousandths of the gas's unit, and whether the gas must be measured before
/// an examination. `docs/container-air.md` has the sources.
const DEFAULT_LIMITS: [(&str, i64, bool); 18] = [
    ("phosphine", 50, true),
    ("methyl_bromide", 1_000, true),
    ("sulfuryl_fluoride", 1_000, true),
    ("chloropicrin", 100, true),
    ("ethylene_oxide", 1_000, true),
    ("hydrogen_cyanide", 4_700, true),
    ("formaldehyde", 100, true),
    ("benzene", 200, true),
    ("carbon_monoxide", 20_000, true),
    ("carbon_dioxide", 5_000_000, true),
    ("oxygen", 195_000_000, true),
    (FLAMMABILITY, 10_000, true),
    ("toluene", 20_000, false),
    ("ammonia", 25_000, false),
    ("hydrogen_sulfide", 1_000, false),
    ("dichloroethane", 1_000, false),
    ("dibromoethane", 45, false),
    ("acetic_acid", 10_000, false),
];
/// Before cluster version 6 these gases had no default limit, so older nodes reject a rule that relies on it.
const DEFAULTS_SINCE_V6: [&str; 3] = [FLAMMABILITY, "dibromoethane", "acetic_acid"];

/// Vapours of cocaine, heroin, MDMA and cannabis. Ordinary goods emit them too.
const NARCOTICS_MARKERS: [&str; 4] = ["methyl_benzoate", "acetic_acid", "piperonal", "limonene"];

/// A policy's settings for one gas. Unset fields use the defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GasRule {
    /// The gas.
    pub gas: Gas,
    /// The exposure limit in [the unit of the gas](Gas::unit); for oxygen, the minimum.
    pub limit: Option<Score>,
    /// Whether it must be measured before an examination.
    pub required: Option<bool>,
    /// The built-in threat family that this gas indicates.
    pub marker_of: Option<ThreatFamily>,
    /// Maps a marker's concentration in ppm to its weight. If empty, the marker has no weight.
    pub calibration: Vec<ScorePoint>,
}

canonical!(struct GasRule { gas, limit, required, marker_of, calibration });

impl GasRule {
    pub(super) fn needs_version_6(&self) -> bool {
        self.required.is_some() && self.limit.is_none() && DEFAULTS_SINCE_V6.contains(&self.gas.as_str())
    }
}

/// Returns the gas's default exposure limit, and whether the gas must be measured by default.
fn default_limit(gas: Gas) -> Option<(Score, bool)> {
    let row = DEFAULT_LIMITS.iter().find(|row| row.0 == gas.as_str())?;
    Some((Score(row.1 * (PPM / 1000)), row.2))
}

impl Policy {
    fn gas_rule(&self, gas: Gas) -> Option<&GasRule> {
        self.gases.iter().find(|rule| rule.gas == gas)
    }

    /// The exposure limit of a gas in [its unit](Gas::unit).
    pub fn exposure_limit(&self, gas: Gas) -> Option<Score> {
        let configured = self.gas_rule(gas).and_then(|rule| rule.limit);
        configured.or_else(|| Some(default_limit(gas)?.0))
    }

    /// The gases that must be measured before an examination.
    pub fn required_gases(&self) -> impl Iterator<Item = Gas> {
        let defaults = DEFAULT_LIMITS.iter().filter_map(|row| row.0.parse().ok());
        let added = self
            .gases
            .iter()
            .map(|rule| rule.gas)
            .filter(|gas| default_limit(*gas).is_none());
        defaults.chain(added).filter(|gas| {
            let configured = self.gas_rule(*gas).and_then(|rule| rule.required);
            configured.unwrap_or_else(|| default_limit(*gas).is_some_and(|(_, required)| required))
        })
    }

    pub(crate) fn family_indicated_by(&self, gas: Gas) -> Option<ThreatFamily> {
        let configured = self.gas_rule(gas).and_then(|rule| rule.marker_of);
        configured.or(NARCOTICS_MARKERS
            .contains(&gas.as_str())
            .then_some(ThreatFamily::Narcotics))
    }

    /// The weight of a marker; none if it is not calibrated, or was not detected.
    pub(crate) fn marker_weight(&self, reading: &GasReading) -> Option<i32> {
        let rule = self.gas_rule(reading.gas).filter(|rule| !rule.calibration.is_empty())?;
        Some(interpolate(&rule.calibration, reading.detected()?))
    }

    pub(super) fn check_gases(&self) -> CheckResult {
        if self.gases.len() > GASES_MAX {
            return invalid_field("gases", detail!("items-limit", max = GASES_MAX));
        }
        for (index, rule) in self.gases.iter().enumerate() {
            let field = |key: &str| format!("gases.{}{key}", rule.gas);
            if self.gases[..index].iter().any(|other| other.gas == rule.gas) {
                return invalid_field(field(""), detail!("value-repeated"));
            } else if rule.limit.is_some_and(|limit| !(Score(1)..=PURE_GAS).contains(&limit)) {
                return invalid_field(field(".limit_ppm"), detail!("gas-limit-range"));
            } else if rule.gas.limit_is_minimum() && rule.limit.is_some_and(|limit| limit.0 < PURE_GAS.0 / 10) {
                return invalid_field(field(".limit_ppm"), detail!("gas-minimum-unit"));
            } else if rule.required.is_some() && self.exposure_limit(rule.gas).is_none() {
                return invalid_field(field(".required"), detail!("gas-without-limit"));
            } else if rule.marker_of.is_some_and(|family| family.custom_name().is_some()) {
                return invalid_field(field(".marker_of"), detail!("gas-marker-family-custom"));
            } else if rule.calibration.is_empty() {
                continue;
            } else if self.family_indicated_by(rule.gas).is_none() {
                return invalid_field(field(".marker_of"), detail!("gas-marker-family-missing"));
            } else if self.sensor_kinds.iter().all(|kind| kind.algorithm.is_some()) {
                return invalid_field(field(".calibration"), detail!("gas-analyser-undefined"));
            }
            check_calibration(&field(".calibration"), &rule.calibration)?;
        }
        Ok(())
    }
}
