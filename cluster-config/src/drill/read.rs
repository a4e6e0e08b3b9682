//! Parses and validates drill files.

use std::time::Duration;

use portcullis_domain::drill::{NAME_MAX, PLAN_MAX};
use portcullis_domain::evidence::Modality;
use portcullis_domain::text_file::{self, NotText};
use serde::Deserialize;

use super::{
    Does, DrillFile, FAULT_ALARMS, Guards, Holds, Load, Moment, On, PlannedFault, SimulatedLanes, Steady, Wrong,
};

/// The maximum number of faults in a drill.
const FAULTS_MAX: usize = 20;
/// The maximum number of simulated containers.
const CONTAINERS_MAX: u32 = 100;
/// The upper bound on a drill's start delays and time limits, in seconds.
const SECONDS_MAX: u32 = 600;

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
    load: Load,
    #[serde(default)]
    steady: Steady,
    #[serde(default)]
    guards: Guards,
    holds: Holds,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct LanesShape {
    containers: u32,
    detector: Option<String>,
    does: Option<Wrong>,
    #[serde(default)]
    officer: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct FaultShape {
    does: Word,
    on: On,
    #[serde(default)]
    after_s: u32,
    during: Option<Moment>,
    lasts_s: Option<u32>,
    by_ms: Option<i32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Word {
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
}

/// An error in a drill file.
#[derive(Debug, thiserror::Error)]
pub enum DrillFileError {
    /// The file cannot be decoded as text.
    #[error("{0}")]
    Text(NotText),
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
    let bad = |key: &str, why: String| DrillFileError::Value {
        key: key.to_owned(),
        why,
    };
    if text.len() > PLAN_MAX {
        let why = format!(
            "has {} bytes, but the decision log stores at most {PLAN_MAX}",
            text.len()
        );
        return Err(bad("the file", why));
    }
    let shape: Shape = toml::from_str(&text).map_err(|error| DrillFileError::Shape(error.to_string()))?;
    let is_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if shape.name.is_empty() || shape.name.len() > NAME_MAX || !shape.name.bytes().all(is_name) {
        let why = format!("expected 1 to {NAME_MAX} lower-case letters, digits and hyphens");
        return Err(bad("name", why));
    }
    let is_empty = shape.faults.is_empty() && shape.lanes.is_none();
    if shape.gateway && !is_empty {
        return Err(bad(
            "gateway",
            "not allowed with [[faults]] or [lanes]; use a separate drill".to_owned(),
        ));
    }
    if shape.faults.len() > FAULTS_MAX || (is_empty && !shape.gateway) {
        return Err(bad("faults", format!("expected 1 to {FAULTS_MAX} faults, or [lanes]")));
    }
    let lanes = shape
        .lanes
        .as_ref()
        .map(|lanes| simulated(lanes).map_err(|(field, why)| bad(&format!("lanes.{field}"), why)));
    let lanes = lanes.transpose()?;
    let faults = shape.faults.iter().enumerate().map(|(at, fault)| {
        let key = |field: &str| format!("faults[{at}].{field}");
        planned(fault).map_err(|(field, why)| bad(&key(field), why))
    });
    let mut faults: Vec<_> = faults.collect::<Result<_, _>>()?;
    faults.sort_by_key(|fault| fault.after);
    check(&shape).map_err(|(key, why)| bad(key, why))?;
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
    let moments: Vec<_> = shape.faults.iter().filter_map(|fault| fault.during).collect();
    let on_lanes = !moments.is_empty() || shape.faults.iter().any(|fault| fault.on == On::LaneHost);
    if on_lanes && shape.lanes.is_none() {
        return Err((
            "lanes",
            "required, because `lane-host` and `during` need simulated lanes".to_owned(),
        ));
    }
    if moments.len() > 1 {
        return Err(("faults", "only one fault may have `during`".to_owned()));
    }
    if moments == [Moment::Ruling] && shape.lanes.as_ref().is_some_and(|lanes| !lanes.officer) {
        return Err((
            "lanes.officer",
            "must be true, because a fault waits for a ruling".to_owned(),
        ));
    }
    if shape.faults.iter().filter(|fault| fault.does == Word::ClockOff).count() > 1 {
        let why = "only one fault may be clock-off: equally skewed clocks would give the log wrong timestamps";
        return Err(("faults", why.to_owned()));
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
        .find(|(_, value, least, most)| value < least || value > most)
    {
        Some((key, value, least, most)) => Err((key, format!("{value} is not in the range {least} to {most}"))),
        None => Ok(()),
    }
}

fn simulated(lanes: &LanesShape) -> Result<SimulatedLanes, (&'static str, String)> {
    if !(1..=CONTAINERS_MAX).contains(&lanes.containers) {
        let why = format!("{} is not in the range 1 to {CONTAINERS_MAX}", lanes.containers);
        return Err(("containers", why));
    }
    let wrong = match (&lanes.detector, lanes.does) {
        (None, None) => None,
        (None, Some(_)) => return Err(("detector", "required with `does`: name the faulty detector".to_owned())),
        (Some(_), None) => return Err(("does", "required with `detector`: name the detector's fault".to_owned())),
        (Some(detector), Some(does)) => {
            let known = Modality::ALL
                .into_iter()
                .find(|one| one.as_str() == detector && one.is_measured());
            let known = known.ok_or_else(|| {
                (
                    "detector",
                    format!("{detector:?} is not a detector; expected a modality such as radiation"),
                )
            })?;
            Some((known, does))
        }
    };
    Ok(SimulatedLanes {
        containers: lanes.containers,
        wrong,
        officer: lanes.officer,
    })
}

fn planned(fault: &FaultShape) -> Result<PlannedFault, (&'static str, String)> {
    let within = |field, value: i64, longest: i64| match (1..=longest).contains(&value) {
        true => Ok(()),
        false => Err((field, format!("{value} is not in the range 1 to {longest}"))),
    };
    let by = |longest: i32| {
        let by = fault
            .by_ms
            .ok_or(("by_ms", "required: set the delay in milliseconds".to_owned()))?;
        within("by_ms", i64::from(by), i64::from(longest)).map(|()| by.unsigned_abs())
    };
    let lasts_max = match fault.does {
        Word::End | Word::Stop | Word::FailingDisk | Word::LoseStore => 0,
        Word::Stall => 20,
        _ => 120,
    };
    let lasts = match (fault.lasts_s, lasts_max) {
        (None, 0) => 0,
        (Some(_), 0) => {
            return Err((
                "lasts_s",
                "not allowed for this fault: the node is down until its supervisor restarts it".to_owned(),
            ));
        }
        (None, _) => return Err(("lasts_s", "required: set the duration in seconds".to_owned())),
        (Some(lasts), longest) => within("lasts_s", i64::from(lasts), longest).map(|()| lasts)?,
    };
    if fault.after_s > SECONDS_MAX {
        return Err(("after_s", format!("at most {SECONDS_MAX} is allowed")));
    }
    if fault.does == Word::ClockOff && matches!(fault.on, On::EveryNode | On::EachNode) {
        let why = "equally skewed clocks would give the log wrong timestamps; choose one node";
        return Err(("on", why.to_owned()));
    }
    if fault.does == Word::LoseStore && fault.on == On::EveryNode {
        let why = "deleting all stores at once would lose the personal data; choose each-node or one node";
        return Err(("on", why.to_owned()));
    }
    let does = match fault.does {
        Word::SlowLink => Does::SlowLink(by(10_000)?),
        Word::SlowDisk => Does::SlowDisk(by(10_000)?),
        Word::ClockOff => match fault.by_ms {
            Some(off) if off != 0 && off.unsigned_abs() <= 3_600_000 => Does::ClockOff(off),
            _ => {
                return Err((
                    "by_ms",
                    "expected up to 3600000, negative if the clock is behind".to_owned(),
                ));
            }
        },
        _ if fault.by_ms.is_some() => return Err(("by_ms", "not allowed for this fault".to_owned())),
        Word::End => Does::End,
        Word::Stop => Does::Stop,
        Word::FailingDisk => Does::FailingDisk,
        Word::LoseStore => Does::LoseStore,
        Word::CertificateOver => Does::CertificateOver,
        Word::Stall => Does::Stall,
        Word::CutOff => Does::CutOff,
        Word::Mute => Does::Mute,
        Word::Deaf => Does::Deaf,
        Word::FullDisk => Does::FullDisk,
    };
    Ok(PlannedFault {
        does,
        on: fault.on,
        during: fault.during,
        after: Duration::from_secs(fault.after_s.into()),
        lasts: Duration::from_secs(lasts.into()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SHIPPED_DRILLS;

    #[test]
    fn every_shipped_drill_reads_and_has_the_name_of_its_file() {
        let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("drills");
        for text in SHIPPED_DRILLS {
            let drill = drill_from_toml(text).unwrap();
            let file = std::fs::read_to_string(folder.join(format!("{}.toml", drill.name))).unwrap();
            assert_eq!(&file, text);
        }
        assert_eq!(std::fs::read_dir(folder).unwrap().count(), SHIPPED_DRILLS.len());
    }

    #[test]
    fn what_cannot_be_is_refused_with_its_place() {
        let drill = |fault: &str| {
            format!(
                "name = \"mine\"\nabout = \"\"\n[[faults]]\n{fault}\n[holds]\nsilent_at_most_ms = 1\nback_within_s = 1\n"
            )
        };
        for (fault, wanted) in [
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
            ("does = \"explode\"\non = \"leader\"\nafter_s = 1", "explode"),
            ("does = \"end\"\non = \"nobody\"\nafter_s = 1", "nobody"),
        ] {
            let error = drill_from_toml(&drill(fault)).unwrap_err().to_string();
            assert!(error.contains(wanted), "{error}");
        }
        let fine = drill("does = \"end\"\non = \"leader\"\nafter_s = 1");
        assert!(drill_from_toml(&fine).is_ok());
        let combined = drill_from_toml(&format!("gateway = true\n{fine}")).unwrap_err();
        assert!(combined.to_string().starts_with("gateway: "), "{combined}");
        assert!(
            drill_from_toml(&fine.replace("mine", "My drill"))
                .unwrap_err()
                .to_string()
                .starts_with("name")
        );
    }
}
