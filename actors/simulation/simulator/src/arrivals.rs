//! Generates truck arrival times.

use portcullis_domain::id::Timestamp;

use crate::noise::SeededRng;

const HOUR_MS: u64 = 3_600_000;
const HOURS_PER_WEEK: u64 = 168;
const WEEK_MS: u64 = HOURS_PER_WEEK * HOUR_MS;

/// The truck arrival process. All rates are in simulated port time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrivals {
    /// All trucks arrive at the start.
    AtOnce,
    /// Trucks arrive at a fixed interval.
    Constant {
        /// The interval between trucks, in milliseconds.
        every_ms: u64,
    },
    /// A Poisson process with a constant rate.
    Poisson {
        /// The mean number of trucks per hour. 0 is equivalent to [`Arrivals::AtOnce`].
        per_hour: u32,
    },
    /// A Poisson process whose hourly rate follows a real terminal's weekly profile. No trucks arrive on Sundays.
    Weekly {
        /// The mean number of trucks per week. 0 is equivalent to [`Arrivals::AtOnce`].
        per_week: u32,
        /// Whether the terminal uses slot booking, which flattens the peaks.
        slot_booking: bool,
    },
}

impl Default for Arrivals {
    /// 12,000 trucks per week, or about 233 in the peak hour, as at a large terminal.
    fn default() -> Self {
        Self::Weekly {
            per_week: 12_000,
            slot_booking: false,
        }
    }
}

type WeeklyProfile = [[u16; 24]; 6];

/// Hourly arrivals from Monday to Saturday, in units of 1e-5 of the weekly total. The data is from a real terminal,
/// slightly perturbed (conflowgen, MIT licence).
const PROFILE_WITHOUT_BOOKING: WeeklyProfile = [
    [
        0, 0, 0, 0, 0, 396, 828, 787, 905, 1065, 1275, 1664, 1403, 1480, 1497, 1114, 1389, 1082, 833, 699, 515, 300,
        226, 249,
    ],
    [
        190, 220, 170, 214, 242, 646, 930, 813, 935, 1134, 1370, 1297, 1533, 1419, 1488, 1219, 1211, 1092, 681, 580,
        529, 282, 194, 242,
    ],
    [
        163, 200, 145, 101, 222, 823, 917, 898, 1044, 1188, 1313, 1402, 1407, 1793, 1489, 1301, 1208, 1011, 894, 663,
        433, 431, 229, 247,
    ],
    [
        114, 125, 100, 94, 204, 518, 991, 1065, 1034, 1247, 1525, 1531, 1972, 1649, 1689, 1550, 1478, 1215, 814, 633,
        610, 471, 341, 171,
    ],
    [
        269, 216, 232, 160, 273, 655, 952, 1100, 1060, 1590, 1808, 1638, 1629, 1917, 1647, 1366, 1262, 969, 907, 442,
        427, 304, 169, 215,
    ],
    [
        281, 221, 202, 104, 95, 116, 142, 165, 154, 143, 72, 51, 46, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
    ],
];

const BOOKED_DAY: [u16; 24] = [
    118, 118, 157, 157, 157, 157, 941, 1176, 1333, 1412, 1451, 1490, 1451, 1412, 1490, 1569, 1569, 1176, 784, 549, 471,
    235, 196, 157,
];
const BOOKED_MONDAY: [u16; 24] = [
    0, 0, 0, 157, 157, 157, 941, 1176, 1333, 1412, 1451, 1490, 1451, 1412, 1490, 1569, 1569, 1176, 784, 549, 471, 235,
    196, 157,
];
const PROFILE_WITH_BOOKING: WeeklyProfile = [
    BOOKED_MONDAY,
    BOOKED_DAY,
    BOOKED_DAY,
    BOOKED_DAY,
    BOOKED_DAY,
    [
        118, 118, 157, 157, 157, 157, 157, 157, 157, 157, 157, 118, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
    ],
];

/// A generator of successive arrival times.
#[derive(Debug)]
pub(crate) struct ArrivalTimes {
    arrivals: Arrivals,
    seed: u64,
    /// The simulation's start time since the Unix epoch, modulo one week.
    phase_ms: u64,
    index: u64,
    /// The time of the previous arrival, relative to the start of the simulation.
    last_arrival_ms: f64,
}

impl ArrivalTimes {
    pub(crate) fn new(arrivals: Arrivals, seed: u64, start: Timestamp) -> Self {
        Self {
            arrivals,
            seed,
            phase_ms: start.0 % WEEK_MS,
            index: 0,
            last_arrival_ms: 0.0,
        }
    }

    /// Returns the next arrival time, in milliseconds after the start. The sequence is non-decreasing.
    pub(crate) fn next_ms(&mut self) -> u64 {
        let index = self.index;
        self.index += 1;
        let exponential_sample = || SeededRng::for_visit(self.seed, "arrival", index).exponential();
        match self.arrivals {
            Arrivals::AtOnce | Arrivals::Poisson { per_hour: 0 } | Arrivals::Weekly { per_week: 0, .. } => return 0,
            Arrivals::Constant { every_ms } => return index.saturating_mul(every_ms),
            Arrivals::Poisson { per_hour } => {
                self.last_arrival_ms += exponential_sample() * HOUR_MS as f64 / f64::from(per_hour);
            }
            Arrivals::Weekly { per_week, slot_booking } => {
                let week = if slot_booking {
                    &PROFILE_WITH_BOOKING
                } else {
                    &PROFILE_WITHOUT_BOOKING
                };
                let total: u32 = week.iter().flatten().map(|share| u32::from(*share)).sum();
                let mut remaining = exponential_sample();
                // The rate changes every hour, so integrate it hour by hour until it reaches the exponential sample.
                loop {
                    let now_ms = self.last_arrival_ms as u64;
                    let share = share_of_hour(week, self.phase_ms + now_ms);
                    let arrivals_per_ms = f64::from(per_week) * f64::from(share) / f64::from(total) / HOUR_MS as f64;
                    let into_hour = (self.phase_ms + now_ms) % HOUR_MS;
                    let hour_end = (now_ms + HOUR_MS - into_hour) as f64;
                    let expected_until_hour_end = (hour_end - self.last_arrival_ms) * arrivals_per_ms;
                    if remaining < expected_until_hour_end {
                        self.last_arrival_ms += remaining / arrivals_per_ms;
                        break;
                    }
                    remaining -= expected_until_hour_end;
                    self.last_arrival_ms = hour_end;
                }
            }
        }
        self.last_arrival_ms as u64
    }
}

/// Returns the profile's value at `epoch_ms`. The three-day offset is needed because the Unix epoch was a Thursday.
fn share_of_hour(week: &WeeklyProfile, epoch_ms: u64) -> u16 {
    let hour_of_week = (epoch_ms / HOUR_MS + 3 * 24) % HOURS_PER_WEEK;
    let (day, hour) = (hour_of_week / 24, hour_of_week % 24);
    week.get(day as usize).map_or(0, |hours| hours[hour as usize])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Thursday, 1 January 2026, 00:00 UTC.
    const THURSDAY: u64 = 1_767_225_600_000;

    fn times(arrivals: Arrivals, start: u64, n: usize) -> Vec<u64> {
        let mut times = ArrivalTimes::new(arrivals, 5, Timestamp(start));
        (0..n).map(|_| times.next_ms()).collect()
    }

    #[test]
    fn constant_arrivals_are_evenly_spaced_and_zero_rate_means_all_at_once() {
        assert_eq!(
            times(Arrivals::Constant { every_ms: 7_000_000 }, 0, 3),
            [0, 7_000_000, 14_000_000]
        );
        for arrivals in [
            Arrivals::AtOnce,
            Arrivals::Constant { every_ms: 0 },
            Arrivals::Poisson { per_hour: 0 },
            Arrivals::Weekly {
                per_week: 0,
                slot_booking: true,
            },
        ] {
            assert_eq!(times(arrivals, 0, 3), [0, 0, 0], "{arrivals:?}");
        }
    }

    #[test]
    fn poisson_arrivals_match_mean_rate() {
        let times = times(Arrivals::Poisson { per_hour: 200 }, 0, 10_000);
        assert!(times.is_sorted());
        let hours = *times.last().unwrap() as f64 / HOUR_MS as f64;
        assert!((48.0..52.0).contains(&hours), "{hours}");
    }

    #[test]
    fn weekly_arrivals_peak_on_thursday_noon_and_stop_on_sunday() {
        let weekly = Arrivals::default();
        // A week that starts on a Thursday at midnight.
        let times = times(weekly, THURSDAY, 12_000);
        assert!(times.is_sorted());
        let arrivals_in_hour = |day: u64, hour: u64| {
            let from = (day * 24 + hour) * HOUR_MS;
            times.iter().filter(|at| (from..from + HOUR_MS).contains(*at)).count()
        };
        assert!(
            (180..290).contains(&arrivals_in_hour(0, 12)),
            "{}",
            arrivals_in_hour(0, 12)
        );
        assert!(arrivals_in_hour(0, 3) < 30);
        assert_eq!((0..24).map(|hour| arrivals_in_hour(3, hour)).sum::<usize>(), 0);
    }

    #[test]
    fn weekly_profiles_are_normalised() {
        for week in [&PROFILE_WITHOUT_BOOKING, &PROFILE_WITH_BOOKING] {
            let total: u32 = week.iter().flatten().map(|share| u32::from(*share)).sum();
            assert!((99_000..101_000).contains(&total), "{total}");
        }
    }
}
