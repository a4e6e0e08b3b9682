//! Observed counts and expected background counts for any run (range of consecutive samples) of a vehicle's pass: in
//! total, per panel and per energy band.

use std::collections::BTreeMap;
use std::ops::Range;

use super::baseline::{Baseline, pass_ends};
use super::slice::{TimeSlice, add_bands};

/// Maximum number of panels with a series of their own, which bounds memory use. Further panels contribute only to the
/// total.
const PANELS_MAX: usize = 64;
/// A panel with zero counts is considered dead if at least this many were expected.
const DEAD_PANEL_EXPECTED_COUNTS: f64 = 30.0;

/// Observed counts, and the counts expected from an empty lane.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Tally {
    pub(super) counts: f64,
    pub(super) expected: f64,
}

impl Tally {
    /// Returns the count rate as a multiple of the background, or `None` if no panel was live.
    pub(super) fn level(self) -> Option<f64> {
        (self.expected > 0.0).then(|| self.counts / self.expected)
    }

    /// Poisson variance of the level.
    pub(super) fn variance(self) -> f64 {
        self.counts.max(1.0) / self.expected.powi(2)
    }

    fn plus(self, other: Self) -> Self {
        Self {
            counts: self.counts + other.counts,
            expected: self.expected + other.expected,
        }
    }

    fn minus(self, other: Self) -> Self {
        Self {
            counts: (self.counts - other.counts).max(0.0),
            expected: (self.expected - other.expected).max(0.0),
        }
    }
}

/// Prefix sums of the per-sample tallies.
#[derive(Debug, Clone, Default)]
pub(super) struct Series(Vec<Tally>);

impl Series {
    fn push(&mut self, tally: Tally) {
        self.0.push(self.sum_before(self.0.len()).plus(tally));
    }

    fn sum_before(&self, sample: usize) -> Tally {
        let last = sample.checked_sub(1).and_then(|last| self.0.get(last));
        last.copied().unwrap_or_default()
    }

    pub(super) fn sum_over(&self, samples: &Range<usize>) -> Tally {
        self.sum_before(samples.end).minus(self.sum_before(samples.start))
    }
}

/// A subset of the counts, such as one panel or the energies below a boundary, paired with the total.
#[derive(Debug, Clone, Copy)]
pub(super) struct CountSubset<'p> {
    part: &'p Series,
    whole: &'p Series,
}

impl CountSubset<'_> {
    /// Returns the log of the ratio between the subset's level and the level of all other counts, and the Poisson
    /// variance of that log. A vehicle that blocks the background lowers both levels equally, so it does not affect the
    /// ratio.
    pub(super) fn log_ratio(&self, samples: &Range<usize>) -> Option<(f64, f64)> {
        let part = self.part.sum_over(samples);
        let rest = self.whole.sum_over(samples).minus(part);
        let (counts, others) = (part.counts + 0.5, rest.counts + 0.5);
        let ratio = (counts / part.expected) / (others / rest.expected);
        (part.expected.min(rest.expected) >= 1.0).then(|| (libm::log(ratio), 1.0 / counts + 1.0 / others))
    }
}

/// The counts of a panel that has an individual baseline.
#[derive(Debug, Clone)]
pub(super) struct PanelSeries {
    pub(super) series: Series,
    /// Relative Poisson variance of the panel's background.
    pub(super) variance: f64,
}

/// The sum of all panels, sample by sample.
#[derive(Debug, Clone, Default)]
pub(super) struct TotalSeries {
    pub(super) series: Series,
    /// End time of each sample, in seconds since the start of the pass.
    ends_s: Vec<f64>,
}

impl TotalSeries {
    pub(super) fn push(&mut self, slice: &TimeSlice, baseline: &Baseline) {
        let tallies = slice.panels.iter().map(|panel| Tally {
            counts: panel.counts,
            expected: baseline.cps_of(&panel.name) * panel.live_s,
        });
        self.series.push(tallies.fold(Tally::default(), Tally::plus));
        self.ends_s.push(self.start_s(self.len()) + slice.real_s);
    }

    pub(super) fn len(&self) -> usize {
        self.ends_s.len()
    }

    /// Returns the start time of `sample` in seconds. An index of `len()` gives the end of the pass.
    pub(super) fn start_s(&self, sample: usize) -> f64 {
        let before = sample.checked_sub(1).and_then(|before| self.ends_s.get(before));
        before.copied().unwrap_or(0.0)
    }

    pub(super) fn duration_s(&self, samples: &Range<usize>) -> f64 {
        self.start_s(samples.end) - self.start_s(samples.start)
    }

    /// Returns the shortest run that ends at `end` and lasts one second, or `0..end` if that is shorter.
    pub(super) fn one_second_run_ending_at(&self, end: usize) -> Range<usize> {
        /// Slightly under one second, to allow for device clock jitter.
        const SECOND: f64 = 0.95;
        let latest = self.start_s(end) - SECOND;
        self.ends_s.partition_point(|end_s| *end_s <= latest)..end
    }
}

/// The count series of a complete pass.
#[derive(Debug, Clone)]
pub(super) struct Profile {
    pub(super) total: TotalSeries,
    pub(super) panels: BTreeMap<String, PanelSeries>,
    /// For each energy band, the counts in that band and all lower ones.
    cumulative_bands: Vec<Series>,
    /// Ratio of the observed variance to the Poisson variance. At least 1.
    pub(super) dispersion: f64,
    /// Panels that reported zero counts. They are excluded from the series.
    pub(super) dead_panels: Vec<String>,
}

impl Profile {
    pub(super) fn new(mut slices: Vec<TimeSlice>, baseline: &Baseline) -> Self {
        let dead_panels = dead_panels(&slices, baseline);
        let mut total = TotalSeries::default();
        for slice in &mut slices {
            slice
                .panels
                .retain(|panel| dead_panels.binary_search(&panel.name).is_err());
            total.push(slice, baseline);
        }
        let panels = series_by_panel(&slices, baseline);
        let panel_series = panels.values().map(|panel| &panel.series);
        let dispersion = match panels.is_empty() {
            true => estimate_dispersion([&total.series].into_iter()),
            false => estimate_dispersion(panel_series),
        };
        Self {
            cumulative_bands: series_by_energy(&slices, &total, baseline),
            total,
            panels,
            dispersion,
            dead_panels,
        }
    }

    /// Returns the range of all sample indices.
    pub(super) fn all_samples(&self) -> Range<usize> {
        0..self.total.len()
    }

    /// Returns every sliding window within `span` that lasts about `seconds`. A window has at least one sample.
    pub(super) fn sliding_runs(&self, span: &Range<usize>, seconds: f64) -> impl Iterator<Item = Range<usize>> + use<> {
        let sample_s = self.total.duration_s(&self.all_samples()) / self.total.len() as f64;
        let length = ((seconds / sample_s).round() as usize).clamp(1, self.total.len().max(1));
        (span.start + length..=span.end).map(move |end| end - length..end)
    }

    /// Returns the counts below each boundary between energy bands.
    pub(super) fn low_energy_subsets(&self) -> impl Iterator<Item = CountSubset<'_>> {
        let split = self.cumulative_bands.split_last().into_iter();
        split.flat_map(|(whole, parts)| parts.iter().map(move |part| CountSubset { part, whole }))
    }

    /// Returns each panel's counts as a subset of the total.
    pub(super) fn panel_subsets(&self) -> impl Iterator<Item = CountSubset<'_>> {
        self.panels.values().map(|panel| CountSubset {
            part: &panel.series,
            whole: &self.total.series,
        })
    }
}

/// Returns the names of the dead panels, sorted.
fn dead_panels(slices: &[TimeSlice], baseline: &Baseline) -> Vec<String> {
    let mut sums: BTreeMap<&str, Tally> = BTreeMap::new();
    for panel in slices.iter().flat_map(|slice| &slice.panels) {
        let sum = sums.entry(&panel.name).or_default();
        sum.counts += panel.counts;
        sum.expected += baseline.cps_of(&panel.name) * panel.live_s;
    }
    sums.retain(|_, sum| sum.counts == 0.0 && sum.expected >= DEAD_PANEL_EXPECTED_COUNTS);
    sums.into_keys().map(str::to_owned).collect()
}

fn series_by_panel(slices: &[TimeSlice], baseline: &Baseline) -> BTreeMap<String, PanelSeries> {
    let mut panels = BTreeMap::new();
    for panel in slices.iter().flat_map(|slice| &slice.panels) {
        if panels.len() < PANELS_MAX
            && !panels.contains_key(&panel.name)
            && let Some(counts) = baseline.counts_of(&panel.name)
        {
            let (series, variance) = (Series::default(), 1.0 / counts);
            panels.insert(panel.name.clone(), PanelSeries { series, variance });
        }
    }
    for (name, PanelSeries { series, .. }) in &mut panels {
        let cps = baseline.cps_of(name);
        for slice in slices {
            let matching = slice.panels.iter().find(|panel| panel.name == *name);
            series.push(matching.map_or_else(Tally::default, |panel| Tally {
                counts: panel.counts,
                expected: cps * panel.live_s,
            }));
        }
    }
    panels
}

/// Builds the cumulative series for each energy band. If the baseline's bands are missing or have a different layout,
/// the background spectrum is estimated from the ends of the pass.
fn series_by_energy(slices: &[TimeSlice], total: &TotalSeries, baseline: &Baseline) -> Vec<Series> {
    let band_count = slices.iter().map(|slice| slice.bands.len()).find(|bands| *bands > 0);
    let mut background_bands = baseline.bands.clone();
    if band_count != Some(background_bands.len()) {
        background_bands = vec![0.0; band_count.unwrap_or(0)];
        for slice in pass_ends(slices).into_iter().flatten().flatten() {
            add_bands(&mut background_bands, &slice.bands);
        }
    }
    let background_total: f64 = background_bands.iter().sum();
    let mut cumulative_bands = vec![
        Series::default();
        if background_total > 0.0 {
            background_bands.len()
        } else {
            0
        }
    ];
    for (index, slice) in slices.iter().enumerate() {
        let expected = total.series.sum_over(&(index..index + 1)).expected;
        let mut cumulative = Tally::default();
        for (band, (series, background_counts)) in cumulative_bands.iter_mut().zip(&background_bands).enumerate() {
            if let Some(counts) = slice
                .bands
                .get(band)
                .filter(|_| slice.bands.len() == background_bands.len())
            {
                cumulative.counts += counts;
                cumulative.expected += expected * background_counts / background_total;
            }
            series.push(cumulative);
        }
    }
    cumulative_bands
}

/// Estimates overdispersion from the median squared second difference between samples, which is insensitive to the
/// gradual changes that a vehicle or a source causes.
fn estimate_dispersion<'s>(series: impl Iterator<Item = &'s Series>) -> f64 {
    /// The median of a squared standard normal variable.
    const MEDIAN: f64 = 0.455;
    const VALUES_MIN: usize = 24;
    /// Variation beyond this is attributed to the vehicle's structure rather than noise.
    const DISPERSION_MAX: f64 = 4.0;
    let squared_second_difference = |series: &Series, index: usize| {
        let [before, middle, after] = [index - 2, index - 1, index].map(|index| series.sum_over(&(index..index + 1)));
        let difference = before.level()? - 2.0 * middle.level()? + after.level()?;
        Some(difference.powi(2) / (before.variance() + 4.0 * middle.variance() + after.variance()))
    };
    let mut values: Vec<f64> = series
        .flat_map(|series| (2..series.0.len()).filter_map(move |index| squared_second_difference(series, index)))
        .collect();
    if values.len() < VALUES_MIN {
        return 1.0;
    }
    let middle = values.len() / 2;
    let (_, median, _) = values.select_nth_unstable_by(middle, f64::total_cmp);
    (*median / MEDIAN).clamp(1.0, DISPERSION_MAX)
}
