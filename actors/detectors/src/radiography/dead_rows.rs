//! Dead detector rows, whether the references report them or not, and their interpolation.
//!
//! A working row reads open beam sooner or later, and its reading changes as the vehicle passes. A row is dead if it has
//! stayed dark, or stuck at one value, while the rows on both sides have not. A steel edge of the vehicle is as thin and as
//! dark, but has air in front of it.

use std::ops::Range;

use multiversion::multiversion;
use portcullis_domain::reading::TRANSMISSION_FULL;

/// A row is dark if its brightest pixel is below this share of those of its neighbours, which let at least so much through.
const DARK: Dip = Dip {
    ratio: 0.6,
    beside_min: 0.3,
};
/// A row is stuck if the range of its values is below this share of those of its neighbours, which is at least so wide.
const STUCK: Dip = Dip {
    ratio: 0.1,
    beside_min: 0.2,
};

/// A run of rows with far less of something than the rows beside it.
struct Dip {
    ratio: f32,
    /// As a share of open beam.
    beside_min: f32,
}

impl Dip {
    /// Marks the runs of at most `longest` rows. `above` stands for what is above the first row.
    fn mark(&self, values: &[u16], above: u16, longest: usize, dead: &mut [bool]) {
        let beside_min = self.beside_min * f32::from(TRANSMISSION_FULL);
        let mut first = 0;
        while first < values.len() {
            let before = f32::from(first.checked_sub(1).map_or(above, |row| values[row]));
            let low = |value: &&u16| f32::from(**value) < self.ratio * before;
            let run = &values[first..][..values[first..].iter().take(longest + 1).take_while(low).count()];
            let end = first + run.len();
            let beside = values.get(end).map_or(before, |after| before.min(f32::from(*after)));
            let deep = run.iter().all(|value| f32::from(*value) < self.ratio * beside);
            if (1..=longest).contains(&run.len()) && beside >= beside_min && deep {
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

    /// Takes in the levels of whole columns.
    pub(super) fn observe(&mut self, levels: &[u16]) {
        widen_extremes(&mut self.darkest, &mut self.brightest, levels);
    }

    /// Marks the rows that are dark or stuck, in runs of at most `longest`.
    pub(super) fn mark_dead(&self, longest: usize, dead: &mut [bool]) {
        let range = |(brightest, darkest): (&u16, &u16)| brightest.saturating_sub(*darkest);
        let ranges: Vec<u16> = self.brightest.iter().zip(&self.darkest).map(range).collect();
        DARK.mark(&self.brightest, TRANSMISSION_FULL, longest, dead);
        STUCK.mark(&ranges, 0, longest, dead);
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
    /// Longer runs, in which nothing is seen.
    pub(super) lost: Vec<Range<usize>>,
}

impl DeadRows {
    pub(super) fn of(dead: &[bool], longest: usize) -> Self {
        let mut rows = Self::default();
        let mut first = 0;
        for run in dead.chunk_by(|a, b| a == b) {
            let range = first..first + run.len();
            first = range.end;
            match run[0] {
                true if run.len() <= longest && run.len() < dead.len() => rows.interpolated.push(range),
                true => rows.lost.push(range),
                false => {}
            }
        }
        rows
    }

    /// Fills the short runs of a column in from the rows beside them, linearly in attenuation.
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

/// How many rows of these runs lie within those.
pub(super) fn count_within(runs: &[Range<usize>], rows: &Range<usize>) -> usize {
    let shared = |run: &Range<usize>| run.end.min(rows.end).saturating_sub(run.start.max(rows.start));
    runs.iter().map(shared).sum()
}
