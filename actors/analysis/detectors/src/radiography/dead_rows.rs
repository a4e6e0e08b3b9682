//! Detects and interpolates dead detector rows, including those that look healthy in the scanner's calibration
//! readings.
//!
//! A working row eventually reads open beam (full brightness, with nothing in the way), and its value changes as the
//! vehicle passes. A row is dead if it stays dark or constant while the rows on both sides do not. A steel edge can be
//! equally thin and dark, but its row reads open beam before the vehicle arrives.

use std::ops::Range;

use multiversion::multiversion;
use portcullis_domain::reading::TRANSMISSION_FULL;

/// Detects dark rows by comparing each row's brightest pixel with its neighbours'.
const DARK_ROW_DETECTOR: DipDetector = DipDetector {
    ratio: 0.6,
    neighbour_min: 0.3,
};
/// Detects stuck rows by comparing each row's range of values with its neighbours'.
const STUCK_ROW_DETECTOR: DipDetector = DipDetector {
    ratio: 0.1,
    neighbour_min: 0.2,
};

/// Finds a dip: a run of consecutive rows whose values are below `ratio` times those of the adjacent rows.
struct DipDetector {
    ratio: f32,
    /// The minimum value of the adjacent rows, as a fraction of open beam.
    neighbour_min: f32,
}

impl DipDetector {
    /// Flags matching runs of up to `max_run` rows in `dead`. `value_above_image` is the value assumed above the first
    /// row.
    fn mark(&self, values: &[u16], value_above_image: u16, max_run: usize, dead: &mut [bool]) {
        let neighbour_min = self.neighbour_min * f32::from(TRANSMISSION_FULL);
        let mut first = 0;
        while first < values.len() {
            let previous_value = f32::from(first.checked_sub(1).map_or(value_above_image, |row| values[row]));
            let is_low = |value: &&u16| f32::from(**value) < self.ratio * previous_value;
            let run = &values[first..][..values[first..].iter().take(max_run + 1).take_while(is_low).count()];
            let end = first + run.len();
            let neighbour = values
                .get(end)
                .map_or(previous_value, |after| previous_value.min(f32::from(*after)));
            let is_dip = run.iter().all(|value| f32::from(*value) < self.ratio * neighbour);
            if (1..=max_run).contains(&run.len()) && neighbour >= neighbour_min && is_dip {
                dead[first..end].fill(true);
                first = end;
            }
            first += 1;
        }
    }
}

/// The darkest and the brightest level that each row has read so far.
#[derive(Debug, Clone)]
pub(super) struct RowExtremes {
    darkest: Vec<u16>,
    brightest: Vec<u16>,
}

impl RowExtremes {
    pub(super) fn new(rows: usize) -> Self {
        Self {
            darkest: vec![u16::MAX; rows],
            brightest: vec![0; rows],
        }
    }

    /// Updates the extremes from one or more complete columns.
    pub(super) fn observe(&mut self, levels: &[u16]) {
        widen_extremes(&mut self.darkest, &mut self.brightest, levels);
    }

    /// Flags runs of up to `max_run` dark or stuck rows in `dead`.
    pub(super) fn mark_dead(&self, max_run: usize, dead: &mut [bool]) {
        let range = |(brightest, darkest): (&u16, &u16)| brightest.saturating_sub(*darkest);
        let ranges: Vec<u16> = self.brightest.iter().zip(&self.darkest).map(range).collect();
        DARK_ROW_DETECTOR.mark(&self.brightest, TRANSMISSION_FULL, max_run, dead);
        STUCK_ROW_DETECTOR.mark(&ranges, 0, max_run, dead);
    }
}

#[multiversion(targets("x86_64+avx2"))]
fn widen_extremes(darkest: &mut [u16], brightest: &mut [u16], levels: &[u16]) {
    for column in levels.chunks_exact(darkest.len()) {
        for ((darkest, brightest), level) in darkest.iter_mut().zip(&mut *brightest).zip(column) {
            *darkest = (*darkest).min(*level);
            *brightest = (*brightest).max(*level);
        }
    }
}

/// The dead rows of an image.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct DeadRows {
    /// Runs that are short enough to be interpolated.
    pub(super) interpolated: Vec<Range<usize>>,
    /// Runs that are too long to interpolate.
    pub(super) lost: Vec<Range<usize>>,
}

impl DeadRows {
    pub(super) fn from_flags(dead: &[bool], max_run: usize) -> Self {
        let mut rows = Self::default();
        let mut first = 0;
        for run in dead.chunk_by(|a, b| a == b) {
            let range = first..first + run.len();
            first = range.end;
            match run[0] {
                true if run.len() <= max_run && run.len() < dead.len() => rows.interpolated.push(range),
                true => rows.lost.push(range),
                false => {}
            }
        }
        rows
    }

    /// Fills a column's short dead runs by interpolating the attenuation of the adjacent rows linearly.
    pub(super) fn interpolate(&self, levels: &mut [u16]) {
        for run in &self.interpolated {
            let above = levels[run.start.checked_sub(1).unwrap_or(run.end)];
            let below = levels.get(run.end).copied().unwrap_or(above);
            let (above, below) = (f64::from(above.max(1)), f64::from(below.max(1)));
            let factor = libm::pow(below / above, 1.0 / (run.len() + 1) as f64);
            let mut level = above;
            for dead in &mut levels[run.clone()] {
                level *= factor;
                *dead = (level + 0.5) as u16;
            }
        }
    }
}

/// Counts the rows of `runs` that lie within `rows`.
pub(super) fn count_within(runs: &[Range<usize>], rows: &Range<usize>) -> usize {
    let overlap = |run: &Range<usize>| run.end.min(rows.end).saturating_sub(run.start.max(rows.start));
    runs.iter().map(overlap).sum()
}
