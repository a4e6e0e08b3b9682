//! The containers that arrive in the scheduling simulation, generated or read from a table.

use portcullis_domain::evidence::Modality;
use thiserror::Error;

use portcullis_detectors::table::{CellLocation, Row, Table, TableError};
use portcullis_scans::noise::SeededRng;

const COLUMNS: [&str; 4] = ["ready_s", "due_s", "needs", "priority"];
const DAY_MS: f64 = 86_400_000.0;
/// The arrival rate in busy periods, as a multiple of the mean rate.
const BUSY_RATE_FACTOR: f64 = 1.6;
/// The arrival rate in quiet periods, as a multiple of the mean rate.
const QUIET_RATE_FACTOR: f64 = 0.4;
/// Mean length of a busy or quiet period.
const MEAN_PERIOD_MINUTES: f64 = 45.0;
/// Share of containers with a deadline.
const URGENT_SHARE: f64 = 0.25;
/// Shortest and longest time from arrival to deadline.
const DEADLINE_RANGE_MINUTES: (f64, f64) = (10.0, 30.0);
/// Standard deviation of the natural logarithm of pass duration.
const PASS_DURATION_SIGMA: f64 = 0.25;
/// Maximum number of arrivals per run: several years of traffic at a busy port.
const ARRIVALS_MAX: usize = 5_000_000;

/// A container arriving for a scan.
#[derive(Debug, Clone, PartialEq)]
pub struct Arrival {
    /// Earliest time at which the container can be called to a lane, in milliseconds.
    pub ready_ms: u64,
    /// Deadline for completing the scan, in milliseconds.
    pub due_ms: Option<u64>,
    /// Required modalities.
    pub needs: Vec<Modality>,
    /// Higher priorities are served first.
    pub priority: u8,
    /// Pass duration as a multiple of the lane's mean.
    pub effort: f64,
}

/// Generates bursty traffic in which 25 % of containers have a deadline and 30 % need more than an X-ray image.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Traffic {
    /// Mean arrival rate in containers per minute.
    pub per_minute: f64,
    /// Simulated duration in days.
    pub days: f64,
}

impl Traffic {
    /// Generates the arrivals for one run.
    pub fn arrivals(&self, seed: u64) -> Vec<Arrival> {
        let mut rng = SeededRng::new(seed, 1);
        let exponential = |rng: &mut SeededRng, mean: f64| -mean * libm::log(1.0 - rng.unit());
        let (mut now, mut busy, mut next_rate_change) = (0.0, true, 0.0);
        let mut arrivals = Vec::new();
        loop {
            let factor = if busy { BUSY_RATE_FACTOR } else { QUIET_RATE_FACTOR };
            let next = now + exponential(&mut rng, 60_000.0 / (self.per_minute * factor));
            if next > next_rate_change {
                // Exponential gaps are memoryless, so resample from the time of the rate change.
                now = next_rate_change;
                next_rate_change += exponential(&mut rng, MEAN_PERIOD_MINUTES * 60_000.0);
                busy = !busy;
                continue;
            }
            now = next;
            if now >= self.days * DAY_MS || arrivals.len() >= ARRIVALS_MAX {
                return arrivals;
            }
            let (from, to) = DEADLINE_RANGE_MINUTES;
            let due_in_minutes = rng.chance(URGENT_SHARE).then(|| from + (to - from) * rng.unit());
            let needs: &[Modality] = match rng.unit() {
                0.0..0.7 => &[Modality::Radiography],
                0.7..0.9 => &[Modality::Radiography, Modality::Radiation],
                _ => &[Modality::Radiography, Modality::Nqr],
            };
            arrivals.push(Arrival {
                ready_ms: now as u64,
                due_ms: due_in_minutes.map(|minutes| (now + minutes * 60_000.0) as u64),
                needs: needs.to_vec(),
                priority: 0,
                effort: sample_duration_factor(&mut rng),
            });
        }
    }
}

/// Samples a log-normal pass duration factor with mean 1.
pub(crate) fn sample_duration_factor(rng: &mut SeededRng) -> f64 {
    libm::exp(PASS_DURATION_SIGMA * rng.normal() - PASS_DURATION_SIGMA * PASS_DURATION_SIGMA / 2.0)
}

/// An error reading a table of arrivals or lanes.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InputError {
    /// The table is malformed or lacks a required column.
    #[error(transparent)]
    Table(#[from] TableError),
    /// The table is empty or has too many rows.
    #[error("there are {0}; 1 to {1} are needed")]
    Count(&'static str, usize),
    /// A cell has an invalid value.
    #[error("line {}, column {}: {:?} {why}", .place.line, .place.column, .place.value)]
    Cell {
        /// The cell's location and text.
        place: CellLocation,
        /// The reason the value is invalid.
        why: String,
    },
}

/// Reads recorded arrivals from a table with the columns `ready_s`, `due_s`, `needs` and `priority`. Times are in
/// seconds from any origin, and `due_s` may be empty. `needs` is a space-separated list of modalities.
///
/// # Errors
/// Fails if the table is malformed, empty or too large, or if a cell is invalid. Cell errors give the line and column.
pub fn read_arrivals(bytes: &[u8]) -> Result<Vec<Arrival>, InputError> {
    let mut table = Table::read(bytes, &COLUMNS)?;
    let column_indices = COLUMNS.map(|name| table.column(name).unwrap_or(0));
    let [ready, due, needs, priority] = column_indices;
    table.infer_decimal_mark([ready, due, priority].into_iter())?;
    let mut rng = SeededRng::new(0, 2);
    let mut arrivals = Vec::new();
    for row in table.rows() {
        if arrivals.len() >= ARRIVALS_MAX {
            return Err(InputError::Count("more arrivals", ARRIVALS_MAX));
        }
        let parsed_priority = match row.text(priority).trim() {
            "" => Some(0),
            text => text.parse().ok(),
        };
        arrivals.push(Arrival {
            ready_ms: read_seconds_as_ms(&row, ready)?.ok_or_else(|| invalid_cell(&row, ready, "is required"))?,
            due_ms: read_seconds_as_ms(&row, due)?,
            needs: read_modalities(&row, needs)?,
            priority: parsed_priority.ok_or_else(|| invalid_cell(&row, priority, "is not a priority from 0 to 255"))?,
            effort: sample_duration_factor(&mut rng),
        });
    }
    if arrivals.is_empty() {
        return Err(InputError::Count("no arrivals", ARRIVALS_MAX));
    }
    arrivals.sort_by_key(|arrival| arrival.ready_ms);
    Ok(arrivals)
}

pub(crate) fn invalid_cell(row: &Row<'_>, column: usize, reason: &str) -> InputError {
    InputError::Cell {
        place: row.cell_location(column),
        why: reason.to_owned(),
    }
}

/// Returns `None` for an empty cell.
pub(crate) fn read_seconds_as_ms(row: &Row<'_>, column: usize) -> Result<Option<u64>, InputError> {
    if row.text(column).trim().is_empty() {
        return Ok(None);
    }
    let value = row.number(column).ok().filter(|value| (0.0..1e12).contains(value));
    let value = value.ok_or_else(|| invalid_cell(row, column, "is not a valid number of seconds"))?;
    Ok(Some((value * 1_000.0).round() as u64))
}

pub(crate) fn read_modalities(row: &Row<'_>, column: usize) -> Result<Vec<Modality>, InputError> {
    let words = row.text(column).split_whitespace();
    let modalities = words.map(str::parse::<Modality>).collect::<Result<Vec<_>, _>>();
    modalities.map_err(|error| invalid_cell(row, column, &format!("is not a list of detectors: {}", error.why)))
}
