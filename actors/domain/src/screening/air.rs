//! Container air: what is known about toxic gases before officers open the doors.

mod cargo;
mod declared;

use std::sync::Arc;

use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::id::{Principal, Timestamp};
use crate::screening::inspection::Inspection;
use crate::screening::policy::Policy;
use crate::sensing::evidence::{Ability, Score, ThreatFamily};
use crate::sensing::gas::{Gas, GasReading};

pub use cargo::CarbonDioxide;
pub use declared::{gas_hazards_in, keep_gas_remarks};

/// The most measurements that officers can record for one inspection.
pub const AIR_CHECKS_MAX: usize = 64;
/// Cargo keeps emitting, so a reading within its limit expires. It does so sooner after venting, as the gas builds up again.
const VALID_MS: u64 = 24 * 3600 * 1000;
const VALID_AFTER_VENTING_MS: u64 = 2 * 3600 * 1000;

/// A measurement with an officer's meter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AirCheck {
    /// The readings.
    pub gases: Vec<GasReading>,
    /// The container was vented before it.
    pub vented: bool,
    /// When it was taken; without it, when it was recorded.
    pub measured_at: Option<Timestamp>,
}

canonical!(struct AirCheck { gases, vented, measured_at });

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecordedCheck {
    pub(crate) check: Arc<AirCheck>,
    pub(crate) by: Principal,
    pub(crate) at: Timestamp,
}

canonical!(struct RecordedCheck { check, by, at });

/// The checks of a visit. Without any it has no bytes, so that released snapshots keep their encoding.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct AirChecks(pub(crate) Vec<RecordedCheck>);

/// The field that follows in a visit is an option, and begins with 0 or 1.
const CHECKED: u8 = 2;

impl Canonical for AirChecks {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(CHECKED, &self.0, out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        take_tagged(CHECKED, "air checks", from).map(Self)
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
    /// The container was vented before it.
    pub vented: bool,
    /// The device reported a fault, or readings were lost. It can show a hazard, but rules none out.
    pub unreliable: bool,
}

/// How a gas compares with its exposure limit. Worse is greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exposure {
    /// It is within the limit.
    WithinLimit,
    /// It was measured, but not assessed, because the policy has no limit for it.
    NoLimit,
    /// It is required, and has no reading.
    NotMeasured,
    /// It was within the limit, too long ago.
    Expired,
    /// The instrument cannot tell.
    NotRuledOut,
    /// It is above the limit, or oxygen is outside its range.
    Hazardous,
}

/// What is known about one gas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GasResult<'a> {
    /// The gas.
    pub gas: Gas,
    /// Its exposure limit in [its unit](Gas::unit).
    pub limit: Option<Score>,
    /// How it compares.
    pub exposure: Exposure,
    /// The reading that counts, with its measurement.
    pub reading: Option<(GasReading, Measurement<'a>)>,
    /// The family that it is a marker of.
    pub marker_of: Option<ThreatFamily>,
    /// The calibrated weight of that marker's highest reading in milli-decibans.
    pub weight: Option<i32>,
}

/// The air of a container, against a policy's limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AirAssessment<'a> {
    /// The worst result of any gas.
    pub exposure: Exposure,
    /// The required and the measured gases, worst first.
    pub gases: Vec<GasResult<'a>>,
    /// All measurements, oldest first.
    pub measurements: Vec<Measurement<'a>>,
    /// A document has UN 3359, or a goods description or remark mentions fumigation.
    pub fumigation_declared: bool,
    /// The most telling measurement of carbon dioxide. Venting does not undo it.
    pub carbon_dioxide: CarbonDioxide,
}

impl Exposure {
    fn of(reading: &GasReading, limit: Option<Score>, unreliable: bool) -> Self {
        let Some(limit) = limit else { return Self::NoLimit };
        let (hazardous, undecided) = match reading.gas.has_minimum() {
            true => (
                reading.detected() < Some(limit) || reading.exceeds_maximum(),
                reading.over_range,
            ),
            false => (
                reading.detected() > Some(limit),
                reading.over_range || reading.detection_limit > limit,
            ),
        };
        match (hazardous, undecided || unreliable) {
            (true, _) => Self::Hazardous,
            (false, true) => Self::NotRuledOut,
            (false, false) => Self::WithinLimit,
        }
    }
}

impl<'a> GasResult<'a> {
    /// The latest reading counts, except that a hazard stands until a reading after venting is within the limit, and that an
    /// instrument that sees nothing for lack of sensitivity does not overrule a better one. A detected gas without a limit
    /// stands like a hazard, until it is no longer detected after venting.
    fn of(gas: Gas, measurements: &[Measurement<'a>], policy: &Policy, now: Timestamp) -> Self {
        let (limit, marker_of) = (policy.exposure_limit(gas), policy.marker_of(gas));
        let (mut exposure, mut counts) = (Exposure::NotMeasured, None::<(GasReading, Measurement<'a>)>);
        let (mut ever_vented, mut vented_since, mut expires) = (false, false, now);
        for measurement in measurements {
            ever_vented |= measurement.vented;
            vented_since |= measurement.vented;
            let Some(reading) = measurement.gases.iter().find(|one| one.gas == gas) else {
                continue;
            };
            let next = Exposure::of(reading, limit, measurement.unreliable);
            // A mistyped time must not put a hazard behind a clean reading that was already known.
            let may_clear =
                vented_since && counts.is_some_and(|(_, hazard)| hazard.recorded_at <= measurement.recorded_at);
            let known = counts.and_then(|(known, _)| known.detected());
            let replaces = match (exposure, next) {
                (Exposure::Hazardous, Exposure::WithinLimit) => may_clear,
                (Exposure::Hazardous, Exposure::NotRuledOut) => false,
                (Exposure::WithinLimit, Exposure::NotRuledOut) => reading.over_range || reading.concentration > limit,
                (Exposure::NoLimit, _) if reading.detected() < known => {
                    may_clear && !measurement.unreliable && Some(reading.detection_limit) <= known
                }
                _ => true,
            };
            if replaces {
                (exposure, counts, vented_since) = (next, Some((*reading, *measurement)), false);
                expires = measurement
                    .at
                    .plus_millis(if ever_vented { VALID_AFTER_VENTING_MS } else { VALID_MS });
            }
        }
        if exposure == Exposure::WithinLimit && now > expires {
            exposure = Exposure::Expired;
        }
        // Venting removes a marker, but not what it says about the load.
        let readings = measurements
            .iter()
            .flat_map(|one| one.gases)
            .filter(|one| one.gas == gas);
        let weight = readings
            .max_by_key(|one| one.detected())
            .and_then(|one| policy.marker_weight(one));
        Self {
            gas,
            limit,
            exposure,
            reading: counts,
            marker_of,
            weight,
        }
    }

    /// A gas without a limit matters if it is present: nothing shows that it is harmless.
    fn bears_on_safety(&self) -> bool {
        let present = self.reading.is_some_and(|(reading, _)| reading.detected().is_some());
        self.limit.is_some() || present
    }
}

impl Inspection {
    /// All measurements of its air, oldest first.
    pub fn air_measurements(&self) -> Vec<Measurement<'_>> {
        let at_lanes = self.evidence.iter().filter(|one| !one.evidence.gases.is_empty());
        let at_lanes = at_lanes.map(|one| Measurement {
            gases: &one.evidence.gases,
            by: one.evidence.readings.as_ref().map_or("", |range| range.device.as_str()),
            at: one.evidence.captured_at.min(one.at),
            recorded_at: one.at,
            vented: false,
            unreliable: one.evidence.total().is_none_or(|step| step.ability != Ability::Clear),
        });
        let by_officers = self.visit.air.0.iter().map(|one| Measurement {
            gases: &one.check.gases,
            by: one.by.as_str(),
            at: one.check.measured_at.map_or(one.at, |at| at.min(one.at)),
            recorded_at: one.at,
            vented: one.check.vented,
            unreliable: false,
        });
        let mut all = Vec::from_iter(at_lanes.chain(by_officers));
        all.sort_by_key(|one| one.at);
        all
    }

    /// Its air at this time, against the limits of the active policy.
    pub fn air(&self, policy: &Policy, now: Timestamp) -> AirAssessment<'_> {
        let measurements = self.air_measurements();
        let measured = measurements.iter().flat_map(|one| one.gases).map(|one| one.gas);
        let mut seen = std::collections::BTreeSet::new();
        let gases = policy.required_gases().chain(measured).filter(|gas| seen.insert(*gas));
        let mut gases = Vec::from_iter(gases.map(|gas| GasResult::of(gas, &measurements, policy, now)));
        gases.sort_by_key(|one| std::cmp::Reverse((one.bears_on_safety(), one.exposure)));
        let worst = gases.first().filter(|one| one.bears_on_safety());
        let carbon_dioxide = measurements
            .iter()
            .map(|one| CarbonDioxide::of(one.gases, &self.manifest));
        let carbon_dioxide = carbon_dioxide.max_by_key(|one| (*one == CarbonDioxide::Explained, one.excess()));
        AirAssessment {
            exposure: worst.map_or(Exposure::NotMeasured, |one| one.exposure),
            fumigation_declared: self.declares_fumigation(),
            carbon_dioxide: carbon_dioxide.unwrap_or(CarbonDioxide::Unknown),
            gases,
            measurements,
        }
    }
}
