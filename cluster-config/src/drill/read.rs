//! Parses and validates drill files.

use std::time::Duration;

use portcullis_domain::drill::{NAME_MAX, PLAN_MAX};
use portcullis_domain::evidence::Modality;
use portcullis_domain::text_file::{self, TextDecodeError};
use serde::Deserialize;

use super::{
    AbortConditions, DetectorFault, DrillFile, DrillInvariants, FAULT_ALARMS, FaultAction, FaultTarget, FaultTrigger,
    PlannedFault, SimulatedLanes, SteadyState, WriteLoad,
};

/// The maximum number of faults in a drill.
const FAULTS_MAX: usize = 20;
/// The maximum number of simulated containers.
const CONTAINERS_MAX: u32 = 100;
/// The upper bound on a drill's start delays and time limits, in seconds.
const SECONDS_MAX: u32 = 600;
/// The longest failure of a device, in seconds. Work moves only as fast as trucks do.
const DEVICE_FAULT_MAX_S: i64 = 1800;

/// A drill file as serde reads it, before validation.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Shape {
    name: String,
    about: String,
    #[serde(default)]
    faults: Vec<FaultShape>,
    lanes: Option<LanesShape>,
    #[serde(default)]
    gateway: bool,
    #[serde(default)]
    load: WriteLoad,
    #[serde(default)]
    steady: SteadyState,
    #[serde(default)]
    guards: AbortConditions,
    /// The invariants that must hold during the drill.
    holds: DrillInvariants,
}

/// The `[lanes]` table, before validation.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct LanesShape {
    containers: u32,
    detector: Option<String>,
    /// The fault to inject into `detector`.
    does: Option<DetectorFault>,
    #[serde(default)]
    officer: bool,
}

/// One `[[faults]]` table, before validation.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct FaultShape {
    /// The kind of fault to inject.
    does: FaultKeyword,
    on: FaultTarget,
    device: Option<String>,
    #[serde(default)]
    after_s: u32,
    during: Option<FaultTrigger>,
    lasts_s: Option<u32>,
    /// The delay of a slow link or disk, or the skew of a clock.
    by_ms: Option<i32>,
}

/// The name of a fault in the file. Each variant maps to the [`FaultAction`] of the same name, which describes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum FaultKeyword {
    End,
    Stop,
    FailingDisk,
    LoseStore,
    CertificateOver,
    Stall,
    CutOff,
    Mute,
    Deaf,
    SlowLink,
    SlowDisk,
    FullDisk,
    ClockOff,
    FailingDevice,
}

/// An error in a drill file.
#[derive(Debug, thiserror::Error)]
pub enum DrillFileError {
    /// The file cannot be decoded as text.
    #[error("{0}")]
    Text(TextDecodeError),
    /// The file is not valid TOML or does not have the expected structure.
    #[error("{0}")]
    Shape(String),
    /// A value is invalid.
    #[error("{key}: {why}")]
    Value {
        /// The key path of the value.
        key: String,
        /// A description of the problem and the expected value.
        why: String,
    },
}

/// Parses and validates a drill file.
///
/// # Errors
/// Fails if the file is invalid. The error identifies the line or key.
pub fn drill_from_toml(bytes: &(impl AsRef<[u8]> + ?Sized)) -> Result<DrillFile, DrillFileError> {
    let text = text_file::decode(bytes.as_ref()).map_err(DrillFileError::Text)?;
    let invalid = |key: &str, reason: String| DrillFileError::Value {
        key: key.to_owned(),
        why: reason,
    };
    if text.len() > PLAN_MAX {
        let reason = format!(
            "has {} bytes, but the decision log stores at most {PLAN_MAX}",
            text.len()
        );
        return Err(invalid("the file", reason));
    }
    let shape: Shape = toml::from_str(&text).map_err(|error| DrillFileError::Shape(error.to_string()))?;
    let is_name_byte = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if shape.name.is_empty() || shape.name.len() > NAME_MAX || !shape.name.bytes().all(is_name_byte) {
        let reason = format!("expected 1 to {NAME_MAX} lower-case letters, digits and hyphens");
        return Err(invalid("name", reason));
    }
    let is_empty = shape.faults.is_empty() && shape.lanes.is_none();
    if shape.gateway && !is_empty {
        return Err(invalid(
            "gateway",
            "not allowed with [[faults]] or [lanes]; use a separate drill".to_owned(),
        ));
    }
    if shape.faults.len() > FAULTS_MAX || (is_empty && !shape.gateway) {
        return Err(invalid(
            "faults",
            format!("expected 1 to {FAULTS_MAX} faults, or [lanes]"),
        ));
    }
    let lanes = shape
        .lanes
        .as_ref()
        .map(|lanes| parse_lanes(lanes).map_err(|(field, reason)| invalid(&format!("lanes.{field}"), reason)));
    let lanes = lanes.transpose()?;
    let faults = shape.faults.iter().enumerate().map(|(index, fault)| {
        let key = |field: &str| format!("faults[{index}].{field}");
        parse_fault(fault).map_err(|(field, reason)| invalid(&key(field), reason))
    });
    let mut faults: Vec<_> = faults.collect::<Result<_, _>>()?;
    faults.sort_by_key(|fault| fault.after);
    check(&shape).map_err(|(key, reason)| invalid(key, reason))?;
    Ok(DrillFile {
        name: shape.name,
        about: shape.about,
        faults,
        lanes,
        gateway: shape.gateway,
        load: shape.load,
        steady: shape.steady,
        guards: shape.guards,
        holds: shape.holds,
        text: text.into_owned(),
    })
}

/// Checks constraints between sections, and numeric ranges. Errors are `(key, reason)`.
fn check(shape: &Shape) -> Result<(), (&'static str, String)> {
    let triggers: Vec<_> = shape.faults.iter().filter_map(|fault| fault.during).collect();
    let waits_for_simulation = triggers.iter().any(|trigger| *trigger != FaultTrigger::Peak);
    let needs_lanes = waits_for_simulation || shape.faults.iter().any(|fault| fault.on == FaultTarget::LaneHost);
    if needs_lanes && shape.lanes.is_none() {
        return Err((
            "lanes",
            "required, because `lane-host` and `during` need simulated lanes".to_owned(),
        ));
    }
    let watches_device = shape.holds.work_moves || shape.holds.outlook_notices;
    if watches_device && shape.faults.iter().all(|fault| fault.device.is_none()) {
        let reason = "`work_moves` and `outlook_notices` need a fault that does failing-device";
        return Err(("holds", reason.to_owned()));
    }
    if triggers.len() > 1 {
        return Err(("faults", "only one fault may have `during`".to_owned()));
    }
    if triggers == [FaultTrigger::Ruling] && shape.lanes.as_ref().is_some_and(|lanes| !lanes.officer) {
        return Err((
            "lanes.officer",
            "must be true, because a fault waits for a ruling".to_owned(),
        ));
    }
    if shape
        .faults
        .iter()
        .filter(|fault| fault.does == FaultKeyword::ClockOff)
        .count()
        > 1
    {
        let reason = "only one fault may be clock-off: equally skewed clocks would give the log wrong timestamps";
        return Err(("faults", reason.to_owned()));
    }
    if let Some(kind) = shape
        .holds
        .alarms
        .iter()
        .find(|kind| !FAULT_ALARMS.contains(&kind.as_str()))
    {
        return Err((
            "holds.alarms",
            format!("{kind:?} is not one of {}", FAULT_ALARMS.join(", ")),
        ));
    }
    let ranges = [
        ("load.writes_per_s", shape.load.writes_per_s, 5, 100),
        ("steady.answers_within_ms", shape.steady.answers_within_ms, 1, 10_000),
        ("guards.patience_s", shape.guards.patience_s, 0, SECONDS_MAX),
        (
            "holds.silent_at_most_ms",
            shape.holds.silent_at_most_ms,
            1,
            SECONDS_MAX * 1000,
        ),
        (
            "holds.lane_stands_at_most_s",
            shape.holds.lane_stands_at_most_s,
            1,
            SECONDS_MAX,
        ),
        ("holds.back_within_s", shape.holds.back_within_s, 1, SECONDS_MAX),
    ];
    match ranges
        .into_iter()
        .find(|(_, value, min, max)| value < min || value > max)
    {
        Some((key, value, min, max)) => Err((key, format!("{value} is not in the range {min} to {max}"))),
        None => Ok(()),
    }
}

fn parse_lanes(lanes: &LanesShape) -> Result<SimulatedLanes, (&'static str, String)> {
    if !(1..=CONTAINERS_MAX).contains(&lanes.containers) {
        let reason = format!("{} is not in the range 1 to {CONTAINERS_MAX}", lanes.containers);
        return Err(("containers", reason));
    }
    let detector_fault = match (&lanes.detector, lanes.does) {
        (None, None) => None,
        (None, Some(_)) => return Err(("detector", "required with `does`: name the faulty detector".to_owned())),
        (Some(_), None) => return Err(("does", "required with `detector`: name the detector's fault".to_owned())),
        (Some(detector), Some(fault)) => {
            let modality = Modality::ALL
                .into_iter()
                .find(|candidate| candidate.as_str() == detector && candidate.is_measured());
            let modality = modality.ok_or_else(|| {
                (
                    "detector",
                    format!("{detector:?} is not a detector; expected a modality such as radiation"),
                )
            })?;
            Some((modality, fault))
        }
    };
    Ok(SimulatedLanes {
        containers: lanes.containers,
        wrong: detector_fault,
        officer: lanes.officer,
    })
}

fn parse_fault(fault: &FaultShape) -> Result<PlannedFault, (&'static str, String)> {
    let check_range = |field, value: i64, max: i64| match (1..=max).contains(&value) {
        true => Ok(()),
        false => Err((field, format!("{value} is not in the range 1 to {max}"))),
    };
    let delay_ms = |max: i32| {
        let delay_ms = fault
            .by_ms
            .ok_or(("by_ms", "required: set the delay in milliseconds".to_owned()))?;
        check_range("by_ms", i64::from(delay_ms), i64::from(max)).map(|()| delay_ms.unsigned_abs())
    };
    let max_duration_s = match fault.does {
        FaultKeyword::End | FaultKeyword::Stop | FaultKeyword::FailingDisk | FaultKeyword::LoseStore => 0,
        FaultKeyword::Stall => 20,
        FaultKeyword::FailingDevice => DEVICE_FAULT_MAX_S,
        _ => 120,
    };
    let duration_s = match (fault.lasts_s, max_duration_s) {
        (None, 0) => 0,
        (Some(_), 0) => {
            return Err((
                "lasts_s",
                "not allowed for this fault: the node is down until its supervisor restarts it".to_owned(),
            ));
        }
        (None, _) => return Err(("lasts_s", "required: set the duration in seconds".to_owned())),
        (Some(duration_s), max) => check_range("lasts_s", i64::from(duration_s), max).map(|()| duration_s)?,
    };
    if fault.after_s > SECONDS_MAX {
        return Err(("after_s", format!("at most {SECONDS_MAX} is allowed")));
    }
    if fault.does == FaultKeyword::ClockOff && matches!(fault.on, FaultTarget::EveryNode | FaultTarget::EachNode) {
        let reason = "equally skewed clocks would give the log wrong timestamps; choose one node";
        return Err(("on", reason.to_owned()));
    }
    if fault.on == FaultTarget::GatewayHost && fault.does != FaultKeyword::CutOff {
        return Err(("does", "must be cut-off, because the target is gateway-host".to_owned()));
    }
    if fault.does == FaultKeyword::LoseStore && fault.on == FaultTarget::EveryNode {
        let reason = "deleting all stores at once would lose the personal data; choose each-node or one node";
        return Err(("on", reason.to_owned()));
    }
    check_lane_keys(fault).map_err(|(field, reason)| (field, reason.to_owned()))?;
    let action = match fault.does {
        FaultKeyword::SlowLink => FaultAction::SlowLink(delay_ms(10_000)?),
        FaultKeyword::SlowDisk => FaultAction::SlowDisk(delay_ms(10_000)?),
        FaultKeyword::ClockOff => match fault.by_ms {
            Some(skew_ms) if skew_ms != 0 && skew_ms.unsigned_abs() <= 3_600_000 => FaultAction::ClockOff(skew_ms),
            _ => {
                return Err((
                    "by_ms",
                    "expected up to 3600000, negative if the clock is behind".to_owned(),
                ));
            }
        },
        _ if fault.by_ms.is_some() => return Err(("by_ms", "not allowed for this fault".to_owned())),
        FaultKeyword::End => FaultAction::End,
        FaultKeyword::Stop => FaultAction::Stop,
        FaultKeyword::FailingDisk => FaultAction::FailingDisk,
        FaultKeyword::LoseStore => FaultAction::LoseStore,
        FaultKeyword::CertificateOver => FaultAction::CertificateOver,
        FaultKeyword::Stall => FaultAction::Stall,
        FaultKeyword::CutOff => FaultAction::CutOff,
        FaultKeyword::Mute => FaultAction::Mute,
        FaultKeyword::Deaf => FaultAction::Deaf,
        FaultKeyword::FullDisk => FaultAction::FullDisk,
        FaultKeyword::FailingDevice => FaultAction::FailingDevice,
    };
    Ok(PlannedFault {
        does: action,
        on: fault.on,
        device: fault.device.clone(),
        during: fault.during,
        after: Duration::from_secs(fault.after_s.into()),
        lasts: Duration::from_secs(duration_s.into()),
    })
}

/// Checks the keys that need a lane of the port. Errors are `(field, reason)`.
fn check_lane_keys(fault: &FaultShape) -> Result<(), (&'static str, &'static str)> {
    let fails_device = fault.does == FaultKeyword::FailingDevice;
    match (fails_device, &fault.device) {
        (true, None) => Err(("device", "required: give its name, or its kind such as radiography")),
        (false, Some(_)) => Err(("device", "allowed only if the fault does failing-device")),
        _ if !fault.on.is_lane() && (fails_device || fault.during == Some(FaultTrigger::Peak)) => Err((
            "on",
            "failing-device and peak need a lane such as lane-3, or busiest-lane",
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SHIPPED_DRILLS;

    #[test]
    fn shipped_drills_parse_and_match_their_file_names() {
        let dir = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("drills");
        for text in SHIPPED_DRILLS {
            let drill = drill_from_toml(text).unwrap();
            let file = std::fs::read_to_string(dir.join(format!("{}.toml", drill.name))).unwrap();
            assert_eq!(&file, text);
        }
        assert_eq!(std::fs::read_dir(dir).unwrap().count(), SHIPPED_DRILLS.len());
    }

    #[test]
    fn errors_report_the_invalid_key() {
        let drill = |fault: &str| {
            format!(
                "name = \"mine\"\nabout = \"\"\n[[faults]]\n{fault}\n[holds]\nsilent_at_most_ms = 1\nback_within_s = 1\n"
            )
        };
        for (fault, expected) in [
            (
                "does = \"end\"\non = \"leader\"\nafter_s = 1\nlasts_s = 3",
                "faults[0].lasts_s",
            ),
            (
                "does = \"stall\"\non = \"leader\"\nafter_s = 1\nlasts_s = 300",
                "faults[0].lasts_s: 300 is not in the range 1 to 20",
            ),
            (
                "does = \"slow-disk\"\non = \"leader\"\nafter_s = 1\nlasts_s = 3",
                "faults[0].by_ms: required",
            ),
            (
                "does = \"mute\"\non = \"leader\"\nafter_s = 1\nlasts_s = 3\nby_ms = 3",
                "faults[0].by_ms",
            ),
            (
                "does = \"clock-off\"\non = \"node-2\"\nlasts_s = 1\nby_ms = -2147483648",
                "faults[0].by_ms",
            ),
            (
                "does = \"end\"\non = \"gateway-host\"",
                "faults[0].does: must be cut-off",
            ),
            ("does = \"end\"\non = \"leader\"\nduring = \"scan\"", "lanes: "),
            (
                "does = \"end\"\non = \"leader\"\nduring = \"ruling\"\n[lanes]\ncontainers = 1",
                "lanes.officer",
            ),
            (
                "does = \"end\"\non = \"leader\"\n[load]\nwrites_per_s = 0",
                "load.writes_per_s",
            ),
            (
                "does = \"clock-off\"\non = \"each-node\"\nlasts_s = 1\nby_ms = 5000",
                "faults[0].on",
            ),
            (
                "does = 'failing-device'\non = 'lane-3'\nlasts_s = 9",
                "device: required",
            ),
            ("does = 'end'\non = 'lane-3'\ndevice = 'ocr'", "device: allowed only"),
            ("does = 'end'\non = 'leader'\nduring = 'peak'", "faults[0].on"),
            (
                "does = 'failing-device'\non = 'leader'\ndevice = 'ocr'\nlasts_s = 9",
                "faults[0].on",
            ),
            (
                "does = 'failing-device'\non = 'lane-3'\ndevice = 'ocr'\nlasts_s = 1801",
                "1801 is not in the range 1 to 1800",
            ),
            ("does = 'end'\non = 'lane-three'", "a lane such as lane-3"),
            ("does = \"explode\"\non = \"leader\"\nafter_s = 1", "explode"),
            ("does = \"end\"\non = \"nobody\"\nafter_s = 1", "nobody"),
        ] {
            let error = drill_from_toml(&drill(fault)).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        let valid = drill("does = \"end\"\non = \"leader\"\nafter_s = 1");
        assert!(drill_from_toml(&valid).is_ok());
        let on_lane = drill_from_toml(&drill("does = 'end'\non = 'lane-3'\nduring = 'peak'")).unwrap();
        assert_eq!(on_lane.faults[0].on, FaultTarget::Lane(3));
        let without_device = drill_from_toml(&format!("{valid}work_moves = true")).unwrap_err();
        assert!(without_device.to_string().starts_with("holds: "), "{without_device}");
        let combined = drill_from_toml(&format!("gateway = true\n{valid}")).unwrap_err();
        assert!(combined.to_string().starts_with("gateway: "), "{combined}");
        assert!(
            drill_from_toml(&valid.replace("mine", "My drill"))
                .unwrap_err()
                .to_string()
                .starts_with("name")
        );
    }
}
