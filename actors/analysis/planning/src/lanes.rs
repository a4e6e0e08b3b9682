//! The simulated lanes, and the conditions under which they work.

use std::ops::Range;

use portcullis_detectors::table::Table;
use portcullis_domain::evidence::Modality;

use crate::arrivals::{Arrival, InputError, invalid_cell, read_modalities, read_seconds_as_ms};
use portcullis_scans::noise::SeededRng;

const COLUMNS: [&str; 3] = ["sensors", "cycle_s", "closed_s"];
const LANES_MAX: usize = 1_000;
const MEAN_TIME_TO_FAILURE_MS: f64 = 8.0 * 3_600_000.0;
const MEAN_TIME_TO_REPAIR_MS: f64 = 20.0 * 60_000.0;

/// A simulated lane.
#[derive(Debug, Clone, PartialEq)]
pub struct LaneModel {
    /// Supported modalities.
    pub can: Vec<Modality>,
    /// Mean pass duration in milliseconds.
    pub pass_ms: u64,
    /// The periods in which the lane starts no pass, ordered by their start. The planner knows them in advance.
    pub closures_ms: Vec<Range<u64>>,
}

/// The delays and mishaps of a run. The planner knows none of them in advance.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Conditions {
    /// Time from a call-up until the truck reaches the lane, in milliseconds.
    pub drive_ms: u64,
    /// Whether pass durations vary by [`Arrival::effort`].
    pub random_cycles: bool,
    /// The lanes' breakdowns.
    pub breakdowns: Breakdowns,
    /// The share of call-ups to which no truck comes, below 1.
    pub absent_share: f64,
}

/// When lanes break down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Breakdowns {
    /// No lane fails.
    Never,
    /// Each lane fails every 8 hours for 20 minutes, on average.
    Random,
    /// A random lane fails for this many milliseconds when a random container arrives, so most likely at the peak.
    Once(u64),
}

impl LaneModel {
    /// Creates `count` lanes: half with X-ray only, a quarter with X-ray and radiation, and a quarter with X-ray,
    /// radiation and NQR. Lanes with more modalities are slower.
    pub fn mixed_lanes(count: usize) -> Vec<Self> {
        const ALL: [Modality; 3] = [Modality::Radiography, Modality::Radiation, Modality::Nqr];
        (0..count)
            .map(|lane| {
                let modality_count = match 4 * lane / count.max(1) {
                    0 | 1 => 1,
                    2 => 2,
                    _ => 3,
                };
                Self {
                    can: ALL[..modality_count].to_vec(),
                    pass_ms: 150_000 + 30_000 * modality_count as u64,
                    closures_ms: Vec::new(),
                }
            })
            .collect()
    }

    pub(crate) fn can_scan(&self, arrival: &Arrival) -> bool {
        arrival.needs.iter().all(|need| self.can.contains(need))
    }

    /// Returns the first time from `at_ms` on that is in no closure.
    pub(crate) fn next_open_ms(&self, at_ms: u64) -> u64 {
        let after = |at_ms: u64, closure: &Range<u64>| if closure.contains(&at_ms) { closure.end } else { at_ms };
        self.closures_ms.iter().fold(at_ms, after)
    }
}

impl Conditions {
    /// Every pass takes its lane's mean time, no lane fails, and every truck comes.
    pub const STEADY: Self = Self {
        drive_ms: 30_000,
        random_cycles: false,
        breakdowns: Breakdowns::Never,
        absent_share: 0.0,
    };
}

impl Default for Conditions {
    fn default() -> Self {
        Self {
            random_cycles: true,
            breakdowns: Breakdowns::Random,
            ..Self::STEADY
        }
    }
}

impl Breakdowns {
    /// Returns the lane and the period of each breakdown before `end_ms`.
    pub(crate) fn draw(self, arrivals: &[Arrival], lanes: usize, end_ms: u64, seed: u64) -> Vec<(usize, Range<u64>)> {
        let mut breakdowns = Vec::new();
        match (self, arrivals.first()) {
            (Self::Never, _) | (_, None) => {}
            (Self::Once(duration_ms), _) => {
                let mut rng = SeededRng::new(seed, 99);
                let at = arrivals[(rng.unit() * arrivals.len() as f64) as usize].ready_ms;
                breakdowns.extend((lanes > 0).then(|| ((rng.unit() * lanes as f64) as usize, at..at + duration_ms)));
            }
            (Self::Random, Some(first)) => {
                for lane in 0..lanes {
                    let mut rng = SeededRng::new(seed, 100 + lane as u64);
                    let mut exponential = |mean: f64| (-mean * libm::log(1.0 - rng.unit())) as u64 + 1;
                    let mut at = first.ready_ms + exponential(MEAN_TIME_TO_FAILURE_MS);
                    while at < end_ms {
                        let repaired_at = at + exponential(MEAN_TIME_TO_REPAIR_MS);
                        breakdowns.push((lane, at..repaired_at));
                        at = repaired_at + exponential(MEAN_TIME_TO_FAILURE_MS);
                    }
                }
            }
        }
        breakdowns
    }
}

/// Reads lanes from a table with the columns `sensors`, `cycle_s` and `closed_s`. `sensors` is a space-separated list
/// of modalities, and `closed_s` one of periods such as `14400-21600`, in whole seconds on the arrivals' clock.
///
/// # Errors
/// Fails if the table is malformed, empty or too large, or if a cell is invalid. Cell errors give the line and column.
pub fn read_lanes(bytes: &[u8]) -> Result<Vec<LaneModel>, InputError> {
    let mut table = Table::read(bytes, &COLUMNS)?;
    let [sensors, cycle, closed] = COLUMNS.map(|name| table.column(name).unwrap_or(0));
    table.infer_decimal_mark([cycle].into_iter())?;
    let mut lanes = Vec::new();
    for row in table.rows() {
        if lanes.len() >= LANES_MAX {
            return Err(InputError::Count("more lanes", LANES_MAX));
        }
        let pass_ms = read_seconds_as_ms(&row, cycle)?.filter(|pass_ms| (1_000..=86_400_000).contains(pass_ms));
        let closures: Option<Vec<_>> = row.text(closed).split_whitespace().map(parse_period).collect();
        let mut closures_ms =
            closures.ok_or_else(|| invalid_cell(&row, closed, "is not a list of periods such as 14400-21600"))?;
        closures_ms.sort_by_key(|closure| closure.start);
        lanes.push(LaneModel {
            can: read_modalities(&row, sensors)?,
            pass_ms: pass_ms.ok_or_else(|| invalid_cell(&row, cycle, "is not from 1 to 86400 seconds"))?,
            closures_ms,
        });
    }
    match lanes.is_empty() {
        true => Err(InputError::Count("no lanes", LANES_MAX)),
        false => Ok(lanes),
    }
}

fn parse_period(text: &str) -> Option<Range<u64>> {
    let (start, end) = text.split_once('-')?;
    let [start_s, end_s] = [start.parse::<u32>().ok()?, end.parse().ok()?].map(u64::from);
    (start_s < end_s).then_some(start_s * 1_000..end_s * 1_000)
}
