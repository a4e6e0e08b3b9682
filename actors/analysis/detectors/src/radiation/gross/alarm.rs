//! Gamma alarm criteria. Any one of them raises the alarm. A vehicle blocks part of the background, which is called its
//! shadow. The shadow only reduces counts, so it cannot trigger any criterion.
//!
//! A run is a range of consecutive samples. A level is a count rate as a multiple of the background.

use std::ops::Range;

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};

use super::baseline::Baseline;
use super::profile::{CountSubset, Profile, Tally, TotalSeries};
use crate::radiation::background::MEASURED_SYSTEMATIC_ERROR;

/// The conventional portal monitor threshold, in standard deviations of the background.
const GROSS_SIGMAS: f64 = 5.0;
/// A run that reaches `GROSS_SIGMAS` must also reach this significance after allowing for background uncertainty and
/// Poisson skew at low counts.
const GROSS_SIGMAS_STRICT: f64 = 4.2;
/// Single-panel threshold. It must be reached in two consecutive runs of samples, to reject electronic spikes.
const PANEL_SIGMAS: f64 = 4.0;
/// Relative systematic error of one panel's background, which drifts more than the total.
const PANEL_SYSTEMATIC_ERROR: f64 = 0.03;
/// The threshold for a peak within the shadow.
const PEAK_SIGMAS: f64 = 4.5;
/// A gap in the vehicle, such as behind the cab, restores at most this fraction of the suppressed background.
const GAP_RECOVERY: f64 = 0.7;
/// The threshold for a change in the ratio of low- to high-energy counts, relative to the samples before and after a
/// run (its flanks).
pub(super) const RATIO_SIGMAS: f64 = 4.0;
/// Typical relative change in the background's energy ratios caused by cargo.
const RATIO_SYSTEMATIC_ERROR: f64 = 0.02;
/// Time that a point source spends in front of the panels at 3 to 15 km/h.
pub(super) const POINT_SOURCE_SECONDS: [f64; 2] = [1.0, 2.0];

/// Returns an officer-facing description of the first criterion that triggers, if any.
pub(super) fn find(profile: &Profile, baseline: &Baseline) -> Option<Detail> {
    total_excess(profile, baseline)
        .or_else(|| single_panel_excess(profile, baseline))
        .or_else(|| peak_in_shadow(profile, baseline))
        .or_else(|| low_energy_excess(profile))
}

/// Applies the five-sigma rule to the most recent second. Used while the vehicle is still passing.
pub(super) fn check_last_second(total: &TotalSeries, baseline: &Baseline) -> Option<Detail> {
    let run = total.one_second_run_ending_at(total.len());
    exceeds_five_sigma(total, &run, baseline).then(|| gross_detail(total, &run))
}

/// The standard portal monitor rule: total counts over one second exceed the background by five Poisson standard
/// deviations. Longer runs must reach the same rate, so that drift does not accumulate into an alarm.
fn exceeds_five_sigma(total: &TotalSeries, run: &Range<usize>, baseline: &Baseline) -> bool {
    let tally = total.series.sum_over(run);
    let max_background_counts = baseline.ceiling * tally.expected;
    let threshold = GROSS_SIGMAS * (max_background_counts * total.duration_s(run).max(1.0)).sqrt();
    let strict_sigmas = sigmas_above(tally, baseline.ceiling, 1.0, baseline.variance);
    tally.counts - max_background_counts >= threshold && strict_sigmas >= GROSS_SIGMAS_STRICT
}

/// Returns the excess of the counts over `ceiling` times the background, in standard deviations. `variance` is the
/// background's relative variance.
fn sigmas_above(tally: Tally, ceiling: f64, dispersion: f64, variance: f64) -> f64 {
    let expected = ceiling * tally.expected;
    if expected <= 0.0 {
        return 0.0;
    }
    let excess = tally.counts - expected;
    // Adding a third of the excess to the variance approximates the Poisson likelihood ratio test.
    excess / (dispersion * (expected + excess / 3.0) + variance * expected.powi(2)).sqrt()
}

/// Tests the total of all panels with the five-sigma rule. Also tests runs of several seconds, because small detectors
/// collect few counts in one second.
fn total_excess(profile: &Profile, baseline: &Baseline) -> Option<Detail> {
    let total = &profile.total;
    let one_second_runs = (1..=total.len()).map(|end| total.one_second_run_ending_at(end));
    let longer_runs = [2.0, 4.0, 8.0]
        .into_iter()
        .flat_map(|seconds| profile.sliding_runs(&profile.all_samples(), seconds));
    let variance = baseline.variance + MEASURED_SYSTEMATIC_ERROR.powi(2);
    let sigmas = |run: &Range<usize>| {
        sigmas_above(
            total.series.sum_over(run),
            baseline.ceiling,
            profile.dispersion,
            variance,
        )
    };
    let alarms = one_second_runs
        .filter(|run| exceeds_five_sigma(total, run, baseline))
        .chain(longer_runs.filter(|run| sigmas(run) >= GROSS_SIGMAS));
    let level = |run: &Range<usize>| total.series.sum_over(run).level().unwrap_or(0.0);
    let highest = alarms.max_by(|a, b| level(a).total_cmp(&level(b)))?;
    Some(gross_detail(total, &highest))
}

fn gross_detail(total: &TotalSeries, run: &Range<usize>) -> Detail {
    let level = total.series.sum_over(run).level().unwrap_or(0.0);
    detail!(
        "gamma-excess",
        ratio = Value::fixed(level, 2),
        time_s = midpoint_s(total, run)
    )
}

/// Detects a source near one panel that is hidden in the total by the shadow on the other panels.
fn single_panel_excess(profile: &Profile, baseline: &Baseline) -> Option<Detail> {
    let all = profile.all_samples();
    profile.panels.iter().find_map(|(name, panel)| {
        let variance = panel.variance + PANEL_SYSTEMATIC_ERROR.powi(2);
        let sigmas = |run: &Range<usize>| {
            sigmas_above(
                panel.series.sum_over(run),
                baseline.ceiling,
                profile.dispersion,
                variance,
            )
        };
        let is_sustained = |run: &Range<usize>| match all.len() {
            1 => sigmas(run) >= PANEL_SIGMAS * std::f64::consts::SQRT_2,
            _ => {
                run.end + run.len() <= all.end
                    && sigmas(run).min(sigmas(&(run.end..run.end + run.len()))) >= PANEL_SIGMAS
            }
        };
        let run = [0.5, 1.0, 2.0]
            .into_iter()
            .flat_map(|seconds| profile.sliding_runs(&all, seconds))
            .find(is_sustained)?;
        let level = panel.series.sum_over(&run).level()?;
        let name: String = name.chars().take(40).collect();
        Some(detail!(
            "gamma-excess-in-panel",
            ratio = Value::fixed(level, 2),
            panel = name,
            time_s = midpoint_s(&profile.total, &run)
        ))
    })
}

/// Detects a peak that stays near or below the empty-lane background, but rises above the shadow on both sides by more
/// than a gap in the vehicle can explain.
fn peak_in_shadow(profile: &Profile, baseline: &Baseline) -> Option<Detail> {
    let (all, series) = (profile.all_samples(), &profile.total.series);
    let rise = |run: &Range<usize>| {
        let peak = series.sum_over(run);
        let rise_above_flank = |flank: Range<usize>| {
            let flank = series.sum_over(&flank);
            let rise = peak.level()? - flank.level()?;
            let gap_rise = GAP_RECOVERY * (baseline.ceiling - flank.level()?).max(0.0);
            let flank_variance = (1.0 - GAP_RECOVERY).powi(2) * flank.variance() + baseline.variance;
            let variance =
                profile.dispersion * (peak.variance() + flank_variance) + (MEASURED_SYSTEMATIC_ERROR / 2.0).powi(2);
            let significant = rise >= PEAK_SIGMAS * (profile.dispersion * (peak.variance() + flank.variance())).sqrt();
            (significant && rise - gap_rise >= PEAK_SIGMAS * variance.sqrt()).then_some(rise)
        };
        let [before, after] = flanks(run, run.len(), &all)?;
        Some(rise_above_flank(before)?.min(rise_above_flank(after)?))
    };
    let mut runs = POINT_SOURCE_SECONDS
        .into_iter()
        .flat_map(|seconds| profile.sliding_runs(&all, seconds));
    runs.find_map(|run| {
        let percent = 100.0 * rise(&run)?;
        Some(detail!(
            "gamma-peak-in-shadow",
            percent = Value::fixed(percent, 0),
            time_s = midpoint_s(&profile.total, &run)
        ))
    })
}

/// Detects a raised ratio of low- to high-energy counts (energy windowing). Shadowing and natural radioactivity leave
/// the ratio unchanged or lower it, while most man-made sources raise it (Ely et al., Nucl. Instrum. Methods A 560
/// (2006) 373). The ratio must also exceed that of both flanks, so that gain drift since the background measurement
/// does not alarm.
fn low_energy_excess(profile: &Profile) -> Option<Detail> {
    let all = profile.all_samples();
    let significant_ratio = |subset: CountSubset<'_>, run: &Range<usize>| {
        let (ratio, variance) = subset.log_ratio(run)?;
        let against_background = ratio / (profile.dispersion * variance + RATIO_SYSTEMATIC_ERROR.powi(2)).sqrt();
        let [before, after] = sigmas_above_flanks(profile, subset, run, &all, RATIO_SYSTEMATIC_ERROR)?;
        (against_background.min(before).min(after) >= RATIO_SIGMAS).then_some(ratio)
    };
    let mut runs = POINT_SOURCE_SECONDS
        .into_iter()
        .chain([4.0])
        .flat_map(|seconds| profile.sliding_runs(&all, seconds));
    runs.find_map(|run| {
        let factor = libm::exp(
            profile
                .low_energy_subsets()
                .find_map(|subset| significant_ratio(subset, &run))?,
        );
        Some(detail!(
            "gamma-low-energy-excess",
            ratio = Value::fixed(factor, 2),
            time_s = midpoint_s(&profile.total, &run)
        ))
    })
}

/// Returns how far the log ratio of `subset` in `run` exceeds that in each flank within `span`, in standard deviations.
pub(super) fn sigmas_above_flanks(
    profile: &Profile,
    subset: CountSubset<'_>,
    run: &Range<usize>,
    span: &Range<usize>,
    systematic_error: f64,
) -> Option<[f64; 2]> {
    let (ratio, variance) = subset.log_ratio(run)?;
    let [before, after] = flanks(run, 3 * run.len(), span)?.map(|flank| {
        let (flank_ratio, flank_variance) = subset.log_ratio(&flank)?;
        Some(
            (ratio - flank_ratio)
                / (profile.dispersion * (variance + flank_variance) + systematic_error.powi(2)).sqrt(),
        )
    });
    Some([before?, after?])
}

/// Returns up to `length` samples on each side of `run`, clipped to `span` and separated from `run` by half its length.
/// Returns `None` if either side is empty.
fn flanks(run: &Range<usize>, length: usize, span: &Range<usize>) -> Option<[Range<usize>; 2]> {
    let gap = run.len().div_ceil(2);
    let (end, start) = (run.start.checked_sub(gap)?, run.end + gap);
    let flanks = [
        end.saturating_sub(length).max(span.start)..end,
        start..(start + length).min(span.end),
    ];
    flanks.iter().all(|flank| !flank.is_empty()).then_some(flanks)
}

fn midpoint_s(total: &TotalSeries, run: &Range<usize>) -> Value {
    Value::fixed(total.start_s(run.start).midpoint(total.start_s(run.end)), 1)
}
