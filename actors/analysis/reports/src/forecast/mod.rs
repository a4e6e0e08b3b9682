//! The forecast report. Predicts arrivals and the lanes and officers needed for upcoming shifts, and detects goods and
//! routes with a rising find rate.

mod arrivals;
pub mod evaluation;
mod lanes;
mod sections;
mod simulation;
mod smoothing;
#[cfg(test)]
mod tests;
mod trends;

use portcullis_domain::detail;
use portcullis_domain::id::Timestamp;

use self::arrivals::{Arrival, ArrivalCounts, ShiftSchedule};
pub use self::lanes::LaneCycle;
use self::lanes::LaneDemand;
pub use self::smoothing::{Prediction, forecast_next};
use self::trends::{Rise, Trends};
use crate::document::Document;
use crate::facts::Facts;
use crate::period::{DAY_MS, HOUR_MS, Period};
use crate::source::{Error, Source};

/// The default length of the history, in days.
pub const HISTORY_DAYS: u64 = 56;
/// The maximum length of the history, in days.
pub(crate) const HISTORY_DAYS_MAX: u64 = 731;
/// Maximum number of shifts to forecast after the current one.
pub(crate) const SHIFTS_MAX: u32 = 21;
const SHIFTS_DEFAULT: u32 = 6;
/// How far before the start of the history to read announcements. A container announced before the history may still
/// arrive within it.
const ANNOUNCEMENT_LOOKBACK_MS: u64 = 14 * DAY_MS;

/// The forecast horizon, and the port's shift schedule and staffing assumptions.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Settings {
    /// Number of shifts to forecast after the current one, or 0 for the default.
    pub shifts: u32,
    /// Shift length in hours. Must divide 24.
    pub shift_hours: u32,
    /// Start time of any one shift, in milliseconds after midnight UTC.
    pub first_shift_ms: u64,
    /// Officer time per reviewed or held container.
    pub review_minutes: f64,
    /// Officer time assumed for an examination with no recorded duration.
    pub examination_minutes: f64,
    /// Target utilisation of lanes and officers during a shift, in (0, 1].
    pub utilisation: f64,
}

/// Total officer time spent on past arrivals.
#[derive(Debug, Default)]
struct Workload {
    containers: u64,
    officer_minutes: f64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            shifts: 0,
            shift_hours: 8,
            first_shift_ms: 6 * HOUR_MS,
            review_minutes: 10.0,
            examination_minutes: 120.0,
            utilisation: 0.8,
        }
    }
}

impl Settings {
    fn check(&self, history: Period) -> Result<(), Error> {
        if self.shifts > SHIFTS_MAX {
            Err(Error::invalid_request(
                "shifts",
                format!("give at most {SHIFTS_MAX} shifts"),
            ))
        } else if !24_u32.is_multiple_of(self.shift_hours) {
            Err(Error::invalid_request("shift_hours", "it must divide 24"))
        } else if !(1..=HISTORY_DAYS_MAX * DAY_MS).contains(&history.millis()) {
            let message = format!("the history must be non-empty and at most {HISTORY_DAYS_MAX} days");
            Err(Error::invalid_request("since_ms", message))
        } else {
            Ok(())
        }
    }

    fn shift_schedule(&self) -> ShiftSchedule {
        ShiftSchedule::new(u64::from(self.shift_hours) * HOUR_MS, self.first_shift_ms)
    }
}

impl Workload {
    /// Adds a container's workload, which is known only once it has been decided or examined.
    fn add(&mut self, row: &Facts, settings: &Settings) {
        if !row.is_decided() && row.examination.is_none() {
            return;
        }
        self.containers += 1;
        if row.timeline.stopped_at.is_some() {
            self.officer_minutes += settings.review_minutes;
        }
        if let Some(examined) = &row.examination {
            self.officer_minutes += examined.minutes.map_or(settings.examination_minutes, f64::from);
        }
    }
}

/// Builds the forecast as of the end of `history`, which must not be in the future. `lanes` gives the rate at which
/// an additional lane of each terminal would work.
///
/// # Errors
/// Fails with [`Error::Request`] if the shift count, shift length or history length is invalid. Also fails if `source`
/// cannot be read.
pub fn report(
    source: &dyn Source,
    history: Period,
    settings: &Settings,
    lanes: &[LaneCycle],
) -> Result<Document, Error> {
    settings.check(history)?;
    let ahead = match settings.shifts {
        0 => SHIFTS_DEFAULT,
        shifts => shifts,
    } as usize;
    let mut arrival_counts = ArrivalCounts::new(settings.shift_schedule(), history, ahead);
    let (mut workload, mut trends) = (Workload::default(), Trends::new(history.until));
    let mut demand = LaneDemand::default();
    let query_period = Period {
        from: Timestamp(history.from.0.saturating_sub(ANNOUNCEMENT_LOOKBACK_MS)),
        until: history.until,
    };
    source.inspections(query_period, &mut |row| {
        if !row.is_container() {
            return;
        }
        arrival_counts.add(Arrival::from_facts(row));
        demand.add(row, history);
        if history.contains(row.timeline.ready_at) {
            workload.add(row, settings);
        }
        if history.contains(row.announced_at) {
            trends.add(row);
        }
    })?;
    let forecasts: Vec<_> = (0..=ahead).map(|ahead| arrival_counts.forecast(ahead)).collect();
    let needs =
        Vec::from_iter((forecasts.iter()).map(|shift| demand.needs(shift, history.until, lanes, settings.utilisation)));
    let overall_find_rate = trends.overall;
    let (rises, test_count) = trends.significant_rises();
    let rises = with_match_counts(source, history.until, rises)?;
    Ok(Document::typed(
        detail!("report-forecast"),
        history,
        [detail!("report-forecast-scope-note")],
        vec![
            sections::arrivals(&forecasts),
            sections::resources(&forecasts, &needs, &workload, demand.passes_per_arrival(), settings),
            sections::rising_find_rates(&rises, overall_find_rate, test_count),
            sections::proposed_rules(&rises),
            sections::past_arrivals(arrival_counts.recent_shifts(settings.shift_schedule().per_week())),
        ],
    ))
}

/// Pairs each rise with the number of containers that matched its pattern in the last seven days.
fn with_match_counts(source: &dyn Source, now: Timestamp, rises: Vec<Rise>) -> Result<Vec<(Rise, u64)>, Error> {
    let mut counted: Vec<_> = rises.into_iter().map(|rise| (rise, 0)).collect();
    if !counted.is_empty() {
        source.inspections(Period::last_days(7, now), &mut |row| {
            for (rise, count) in &mut counted {
                *count += u64::from(row.is_container() && rise.pattern.matches(row));
            }
        })?;
    }
    Ok(counted)
}
