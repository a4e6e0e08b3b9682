//! `[shifts]`: the port's shifts and working times, for the forecast report.

use crate::macros::table;
use crate::validator::Validator;

const HOUR_MS: i64 = 3_600_000;

table! {
    pub(super) static SHIFTS = "[shifts]",
        "How `portcullis report forecast` plans lanes and officers. Set the same on every node.";

    /// Parameters for planning lane and officer capacity.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct ShiftsSection {
        /// The length of a shift. Must divide 24.
        pub hours: u32 {
            Integer(1, 24), Value("8"),
            "Length of a shift. It must divide 24.",
        }
        /// The local hour at which one of the shifts starts.
        pub start_hour: u32 {
            Integer(0, 23), Value("6"),
            "Hour at which one shift starts, in `clock.time_zone`.",
        }
        /// Officer time spent per container that is under review or held.
        pub review_minutes: u32 {
            Integer(0, 1440), Value("10"),
            "Officer time spent per container that is under review or held.",
        }
        /// Officer time assumed for an examination with no recorded duration.
        pub examination_minutes: u32 {
            Integer(0, 10_000), Value("120"),
            "Officer time assumed for an examination with no recorded duration.",
        }
        /// Target utilisation of a lane or an officer during a shift.
        pub utilisation_percent: u32 {
            Integer(1, 100), Value("80"),
            "Share of a shift that a lane or an officer is planned to be busy.",
        }
    }
}

impl Default for ShiftsSection {
    fn default() -> Self {
        SHIFTS.defaults()
    }
}

impl ShiftsSection {
    /// Returns `start_hour` in milliseconds after midnight UTC, using the IANA time zone's offset at `now_ms`.
    pub fn start_ms(&self, time_zone: &str, now_ms: u64) -> u64 {
        let now = i64::try_from(now_ms).ok();
        let now = now.and_then(|now| jiff::Timestamp::from_millisecond(now).ok());
        let zoned = jiff::tz::TimeZone::get(time_zone).ok().zip(now);
        let offset_ms = zoned.map_or(0, |(zone, now)| i64::from(zone.to_offset(now).seconds()) * 1000);
        (i64::from(self.start_hour) * HOUR_MS - offset_ms).rem_euclid(24 * HOUR_MS) as u64
    }

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

pub(crate) fn validate(validator: &mut Validator<'_>, shifts: &ShiftsSection) {
    if !24_u32.is_multiple_of(shifts.hours) {
        validator.reject("shifts.hours", "it must divide 24, such as 8 or 12");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shift_start_follows_the_time_zone() {
        let (january, july) = (1_767_225_600_000, 1_782_864_000_000);
        let hour = |zone, now| ShiftsSection::default().start_ms(zone, now) as f64 / HOUR_MS as f64;
        assert_eq!([january, july].map(|now| hour("Europe/Berlin", now)), [5.0, 4.0]);
        assert_eq!(
            ["Asia/Singapore", "Asia/Kolkata"].map(|zone| hour(zone, july)),
            [22.0, 0.5]
        );
    }

    #[test]
    fn defaults_match_schema_and_hours_must_divide_24() {
        let load = |extra_toml: &str| {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("node.toml");
            std::fs::write(&file, format!("[node]\nid = 1\ndata_dir = \"data\"\n{extra_toml}")).unwrap();
            crate::NodeConfig::load(Some(&file), std::iter::empty(), &[]).map_err(|error| error.to_string())
        };
        assert!(load("").unwrap().shifts.is_default());
        assert!(load("[shifts]\nhours = 7").unwrap_err().contains("must divide 24"));
    }
}
