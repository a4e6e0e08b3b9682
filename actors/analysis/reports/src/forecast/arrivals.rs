//! Forecasts arrivals per shift as the containers already announced plus a prediction of later announcements.

use portcullis_domain::id::Timestamp;

use super::smoothing::{Prediction, error_scale, rolling_forecasts, with_conformal_interval};
use crate::facts::Facts;
use crate::period::{DAY_MS, Period};

/// Maps timestamps to consecutively numbered work shifts of equal length.
#[derive(Debug, Clone, Copy)]
pub(super) struct ShiftSchedule {
    /// Must divide a day evenly.
    length_ms: u64,
    /// Shift 0 starts this long before the Unix epoch (1970).
    offset_ms: u64,
}

/// When a container was announced, and when it is ready for screening, which counts as its arrival.
#[derive(Debug, Clone, Copy)]
pub(super) struct Arrival {
    pub(super) announced_at: Timestamp,
    pub(super) ready_at: Timestamp,
    /// The ready time as first announced, and when it was last amended.
    pub(super) rescheduled: Option<(Timestamp, Timestamp)>,
}

/// Arrival counts per shift, from the first complete shift of the history to the last shift to forecast.
pub(super) struct ArrivalCounts {
    shifts: ShiftSchedule,
    now: Timestamp,
    first_shift: u64,
    /// The index of the shift in progress.
    current: usize,
    actual: Vec<f64>,
    /// Counts per forecast lead time. Entry `n` holds what was known about each shift `n` shifts before it.
    by_lead_time: Vec<LeadTimeCounts>,
    first_announced_at: Timestamp,
}

#[derive(Clone)]
struct LeadTimeCounts {
    already_announced: Vec<f64>,
    announced_later: Vec<f64>,
    /// Number of `already_announced` containers that were later rescheduled to another shift.
    rescheduled_away: Vec<f64>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct ShiftForecast {
    pub(super) start: Timestamp,
    pub(super) length_ms: u64,
    pub(super) announced: u64,
    /// The predicted arrivals. If the history is too short for a prediction interval, `Err` holds the number of past
    /// shifts on which the forecast error could be measured.
    pub(super) arrivals: Result<Prediction, usize>,
}

impl ShiftSchedule {
    pub(super) fn new(length_ms: u64, any_shift_start_ms: u64) -> Self {
        Self {
            length_ms,
            offset_ms: length_ms - any_shift_start_ms % length_ms,
        }
    }

    pub(super) fn number_at(self, at: Timestamp) -> u64 {
        at.0.saturating_add(self.offset_ms) / self.length_ms
    }

    pub(super) fn start(self, shift: u64) -> Timestamp {
        Timestamp((shift * self.length_ms).saturating_sub(self.offset_ms))
    }

    pub(super) fn per_week(self) -> usize {
        (7 * DAY_MS / self.length_ms) as usize
    }
}

impl Arrival {
    pub(super) fn from_facts(row: &Facts) -> Self {
        Self {
            announced_at: row.announced_at,
            ready_at: row.timeline.ready_at,
            rescheduled: row.timeline.rescheduled,
        }
    }
}

impl ArrivalCounts {
    /// Creates empty counts for forecasting the current shift and the next `ahead` shifts, as of the end of `history`.
    pub(super) fn new(shifts: ShiftSchedule, history: Period, ahead: usize) -> Self {
        let first_shift = shifts.number_at(history.until).min(shifts.number_at(history.from) + 1);
        let current = (shifts.number_at(history.until) - first_shift) as usize;
        let zeros = vec![0.0; current + ahead + 1];
        let lead = LeadTimeCounts {
            already_announced: zeros.clone(),
            announced_later: zeros.clone(),
            rescheduled_away: zeros.clone(),
        };
        Self {
            shifts,
            now: history.until,
            first_shift,
            current,
            actual: zeros,
            by_lead_time: vec![lead; ahead + 1],
            first_announced_at: history.until,
        }
    }

    fn index(&self, at: Timestamp) -> Option<usize> {
        let index = usize::try_from(self.shifts.number_at(at).checked_sub(self.first_shift)?).ok()?;
        (index < self.actual.len()).then_some(index)
    }

    /// Counts a container that was announced before the end of the history.
    pub(super) fn add(&mut self, arrival: Arrival) {
        self.first_announced_at = self.first_announced_at.min(arrival.announced_at);
        let (planned, amended_at) = arrival.rescheduled.unwrap_or((arrival.ready_at, arrival.announced_at));
        let (final_shift, planned) = (self.index(arrival.ready_at), self.index(planned));
        if let Some(index) = final_shift {
            self.actual[index] += 1.0;
        }
        let (now, current, length) = (self.now.0, self.current, self.shifts.length_ms);
        for (ahead, lead) in self.by_lead_time.iter_mut().enumerate() {
            // The time at which a forecast made `ahead` shifts in advance would have been made for shift `index`.
            let forecast_time = |index: usize| {
                let shifts_back = (current + ahead).saturating_sub(index) as u64;
                Timestamp(now.saturating_sub(shifts_back * length))
            };
            match final_shift {
                Some(index) if arrival.announced_at >= forecast_time(index) => lead.announced_later[index] += 1.0,
                Some(index) if amended_at < forecast_time(index) => lead.already_announced[index] += 1.0,
                _ => {}
            }
            let is_announced_but_not_yet_amended =
                |index: &usize| arrival.announced_at < forecast_time(*index) && amended_at >= forecast_time(*index);
            if let Some(index) = planned.filter(is_announced_but_not_yet_amended) {
                lead.already_announced[index] += 1.0;
                lead.rescheduled_away[index] += f64::from(u8::from(final_shift != Some(index)));
            }
        }
    }

    /// Returns the start time and arrival count of the last `count` complete shifts, oldest first.
    pub(super) fn recent_shifts(&self, count: usize) -> impl Iterator<Item = (Timestamp, u64)> {
        let indices = self.first_observed_shift().max(self.current.saturating_sub(count))..self.current;
        indices.map(|index| {
            (
                self.shifts.start(self.first_shift + index as u64),
                self.actual[index] as u64,
            )
        })
    }

    /// Returns the index of the first complete shift after the first announcement. Earlier shifts have no data, as
    /// opposed to zero arrivals.
    fn first_observed_shift(&self) -> usize {
        self.index(self.first_announced_at)
            .map_or(0, |index| index + 1)
            .min(self.current)
    }

    /// Forecasts the shift that is `ahead` shifts after the current one.
    pub(super) fn forecast(&self, ahead: usize) -> ShiftForecast {
        let (start, target) = (self.first_observed_shift(), self.current + ahead);
        let LeadTimeCounts {
            already_announced,
            announced_later,
            rescheduled_away,
        } = &self.by_lead_time[ahead];
        let past = start..self.current;
        let unannounced = rolling_forecasts(&announced_later[past.clone()], self.shifts.per_week(), ahead + 1);
        let sum = |counts: &[f64]| counts[past.clone()].iter().sum::<f64>();
        let reschedule_rate = sum(rescheduled_away) / sum(already_announced).max(1.0);
        let forecast = |index: usize| {
            let unannounced = unannounced[index - start]?;
            // A delayed vessel moves containers from one shift to the next. The expected error therefore grows with the
            // containers announced for this shift and for the previous one.
            let movable =
                already_announced[index] + index.checked_sub(1).map_or(0.0, |before| already_announced[before]);
            Some((
                already_announced[index] + unannounced,
                error_scale(unannounced) + reschedule_rate * movable,
            ))
        };
        let errors = past.clone().filter_map(|index| {
            let (value, scale) = forecast(index)?;
            Some((value - self.actual[index]).abs() / scale)
        });
        let errors: Vec<f64> = errors.collect();
        let prediction = forecast(target).and_then(|(value, scale)| with_conformal_interval(value, scale, &errors));
        ShiftForecast {
            start: self.shifts.start(self.first_shift + target as u64),
            length_ms: self.shifts.length_ms,
            announced: already_announced[target] as u64,
            arrivals: prediction.ok_or(errors.len()),
        }
    }
}
