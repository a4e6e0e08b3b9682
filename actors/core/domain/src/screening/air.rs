//! Assesses a container's air for toxic gases before officers open the doors.

mod cargo;
mod declared;

use std::sync::Arc;

use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::id::{Principal, Timestamp};
use crate::screening::inspection::Inspection;
use crate::screening::policy::Policy;
use crate::sensing::evidence::{DetectionCapability, Score, ThreatFamily};
use crate::sensing::gas::{Gas, GasReading};

pub use cargo::NamedSources;
pub use cargo::{CarbonDioxideResult, words_explaining_carbon_dioxide};
pub use declared::{add_gas_hazard_references, gas_hazards_in};

/// The maximum number of measurements that officers can record per inspection.
pub const AIR_CHECKS_MAX: usize = 64;
/// How long a safe reading remains valid, given that cargo keeps emitting gas.
const READING_TTL_MS: u64 = 24 * 3600 * 1000;
/// How long a safe reading remains valid once the container has been vented. It is shorter, because the gas builds up
/// again.
const READING_TTL_AFTER_VENTING_MS: u64 = 2 * 3600 * 1000;

/// A measurement with an officer's meter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AirCheck {
    /// The readings.
    pub gases: Vec<GasReading>,
    /// Whether the container was vented before the measurement.
    pub vented: bool,
    /// The time of measurement. Defaults to the time of recording.
    pub measured_at: Option<Timestamp>,
}

canonical!(struct AirCheck { gases, vented, measured_at });

/// A measurement of a container's air, with who recorded it and when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedAirCheck {
    pub(crate) check: Arc<AirCheck>,
    pub(crate) by: Principal,
    pub(crate) at: Timestamp,
}

canonical!(struct RecordedAirCheck { check, by, at });

/// A visit's air checks. An empty list encodes to zero bytes, for compatibility with existing snapshots.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AirChecks(pub Vec<RecordedAirCheck>);

/// The byte that precedes a non-empty list of air checks. It cannot be mistaken for the start of the visit's next
/// field, which is an `Option` and so starts with 0 or 1.
const AIR_CHECKS_TAG: u8 = 2;

impl Canonical for AirChecks {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(AIR_CHECKS_TAG, &self.0, out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        take_tagged(AIR_CHECKS_TAG, "air checks", from).map(Self)
    }
}

/// A measurement by a lane's device or by an officer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Measurement<'a> {
    /// The readings.
    pub gases: &'a [GasReading],
    /// The device or the officer.
    pub by: &'a str,
    /// When it was taken.
    pub at: Timestamp,
    /// When it was recorded.
    pub recorded_at: Timestamp,
    /// Whether the container was vented before the measurement.
    pub vented: bool,
    /// Whether the device reported a fault or readings were lost. An unreliable measurement can show a hazard but
    /// cannot rule it out.
    pub unreliable: bool,
}

/// How a gas compares with its exposure limit, ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exposure {
    /// Within the limit.
    WithinLimit,
    /// Measured but not assessed, because the policy sets no limit.
    NoLimit,
    /// Required but not measured.
    NotMeasured,
    /// Within the limit, but the reading has expired.
    Expired,
    /// The measurement is inconclusive.
    NotRuledOut,
    /// Above the limit or, for oxygen, outside the safe range.
    Hazardous,
}

/// The assessment of one gas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GasResult<'a> {
    /// The gas.
    pub gas: Gas,
    /// Its exposure limit in [its unit](Gas::unit).
    pub limit: Option<Score>,
    /// The result of comparing the reading with the limit.
    pub exposure: Exposure,
    /// The reading that determines `exposure`, and the measurement that it came from.
    pub reading: Option<(GasReading, Measurement<'a>)>,
    /// The threat family that this gas indicates, if any.
    pub marker_of: Option<ThreatFamily>,
    /// How strongly the highest reading indicates the `marker_of` threat, as a calibrated log-likelihood ratio in
    /// milli-decibans.
    pub weight: Option<i32>,
}

/// An assessment of a container's air against a policy's limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AirAssessment<'a> {
    /// The worst result of any gas.
    pub exposure: Exposure,
    /// The required and the measured gases, worst first.
    pub gases: Vec<GasResult<'a>>,
    /// All measurements, oldest first.
    pub measurements: Vec<Measurement<'a>>,
    /// Whether a document lists UN 3359 (fumigated unit), or a goods description or remark mentions fumigation.
    pub fumigation_declared: bool,
    /// The most significant carbon dioxide result. Unaffected by later venting.
    pub carbon_dioxide: CarbonDioxideResult,
}

impl Exposure {
    fn classify(reading: &GasReading, limit: Option<Score>, unreliable: bool) -> Self {
        let Some(limit) = limit else { return Self::NoLimit };
        let (hazardous, inconclusive) = match reading.gas.limit_is_minimum() {
            true => (
                reading.detected() < Some(limit) || reading.exceeds_maximum(),
                reading.over_range,
            ),
            false => (
                reading.detected() > Some(limit),
                reading.over_range || reading.detection_limit > limit,
            ),
        };
        match (hazardous, inconclusive || unreliable) {
            (true, _) => Self::Hazardous,
            (false, true) => Self::NotRuledOut,
            (false, false) => Self::WithinLimit,
        }
    }
}

impl<'a> GasResult<'a> {
    /// Assesses one gas. The latest reading wins, with three exceptions:
    ///
    /// - A hazard persists until a reading after venting is within the limit.
    /// - If an instrument is too insensitive to detect the gas at its limit, finding nothing does not override a more
    ///   sensitive reading.
    /// - A detected gas without a limit persists like a hazard, until it is no longer detected after venting.
    fn assess(gas: Gas, measurements: &[Measurement<'a>], policy: &Policy, now: Timestamp) -> Self {
        let (limit, marker_of) = (policy.exposure_limit(gas), policy.family_indicated_by(gas));
        let (mut exposure, mut effective) = (Exposure::NotMeasured, None::<(GasReading, Measurement<'a>)>);
        let (mut ever_vented, mut vented_since_reading, mut expires_at) = (false, false, now);
        for measurement in measurements {
            ever_vented |= measurement.vented;
            vented_since_reading |= measurement.vented;
            let Some(reading) = measurement.gases.iter().find(|reading| reading.gas == gas) else {
                continue;
            };
            let new_exposure = Exposure::classify(reading, limit, measurement.unreliable);
            // Compare recording times, so that a mistyped measurement time cannot let an earlier clean reading clear a
            // hazard.
            let may_clear = vented_since_reading
                && effective.is_some_and(|(_, hazard)| hazard.recorded_at <= measurement.recorded_at);
            let previous = effective.and_then(|(previous, _)| previous.detected());
            let replaces = match (exposure, new_exposure) {
                (Exposure::Hazardous, Exposure::WithinLimit) => may_clear,
                (Exposure::Hazardous, Exposure::NotRuledOut) => false,
                (Exposure::WithinLimit, Exposure::NotRuledOut) => reading.over_range || reading.concentration > limit,
                (Exposure::NoLimit, _) if reading.detected() < previous => {
                    may_clear && !measurement.unreliable && Some(reading.detection_limit) <= previous
                }
                _ => true,
            };
            if replaces {
                (exposure, effective, vented_since_reading) = (new_exposure, Some((*reading, *measurement)), false);
                expires_at = measurement.at.plus_millis(if ever_vented {
                    READING_TTL_AFTER_VENTING_MS
                } else {
                    READING_TTL_MS
                });
            }
        }
        if exposure == Exposure::WithinLimit && now > expires_at {
            exposure = Exposure::Expired;
        }
        // Use the highest reading: a marker gas is evidence about the load even after it has been vented.
        let readings = measurements
            .iter()
            .flat_map(|measurement| measurement.gases)
            .filter(|reading| reading.gas == gas);
        let weight = readings
            .max_by_key(|reading| reading.detected())
            .and_then(|reading| policy.marker_weight(reading));
        Self {
            gas,
            limit,
            exposure,
            reading: effective,
            marker_of,
            weight,
        }
    }

    /// A detected gas is relevant even without a limit, because it is not known to be harmless.
    fn is_safety_relevant(&self) -> bool {
        let present = self.reading.is_some_and(|(reading, _)| reading.detected().is_some());
        self.limit.is_some() || present
    }
}

impl Inspection {
    /// Returns all air measurements, oldest first.
    pub fn air_measurements(&self) -> Vec<Measurement<'_>> {
        let at_lanes = self
            .evidence
            .iter()
            .filter(|recorded| !recorded.evidence.gases.is_empty());
        let at_lanes = at_lanes.map(|recorded| Measurement {
            gases: &recorded.evidence.gases,
            by: recorded
                .evidence
                .readings
                .as_ref()
                .map_or("", |range| range.device.as_str()),
            at: recorded.evidence.captured_at.min(recorded.at),
            recorded_at: recorded.at,
            vented: false,
            unreliable: recorded
                .evidence
                .final_step()
                .is_none_or(|step| step.ability != DetectionCapability::Clear),
        });
        let by_officers = self.visit.air.0.iter().map(|recorded| Measurement {
            gases: &recorded.check.gases,
            by: recorded.by.as_str(),
            at: recorded.check.measured_at.map_or(recorded.at, |at| at.min(recorded.at)),
            recorded_at: recorded.at,
            vented: recorded.check.vented,
            unreliable: false,
        });
        let mut all = Vec::from_iter(at_lanes.chain(by_officers));
        all.sort_by_key(|recorded| recorded.at);
        all
    }

    /// Assesses the container's air at `now` against the active policy's limits.
    pub fn assess_air(&self, policy: &Policy, now: Timestamp) -> AirAssessment<'_> {
        let measurements = self.air_measurements();
        let measured = measurements
            .iter()
            .flat_map(|measurement| measurement.gases)
            .map(|reading| reading.gas);
        let mut seen = std::collections::BTreeSet::new();
        let gases = policy.required_gases().chain(measured).filter(|gas| seen.insert(*gas));
        let mut gases = Vec::from_iter(gases.map(|gas| GasResult::assess(gas, &measurements, policy, now)));
        gases.sort_by_key(|result| std::cmp::Reverse((result.is_safety_relevant(), result.exposure)));
        let worst = gases.first().filter(|result| result.is_safety_relevant());
        let carbon_dioxide = measurements
            .iter()
            .map(|measurement| CarbonDioxideResult::assess(measurement.gases, &self.manifest));
        let carbon_dioxide =
            carbon_dioxide.max_by_key(|result| (*result == CarbonDioxideResult::Explained, result.excess()));
        AirAssessment {
            exposure: worst.map_or(Exposure::NotMeasured, |result| result.exposure),
            fumigation_declared: self.declares_fumigation(),
            carbon_dioxide: carbon_dioxide.unwrap_or(CarbonDioxideResult::Unknown),
            gases,
            measurements,
        }
    }
}
