//! The tests that raise a gamma alarm. Any one is enough, and none can be set off by a shadow, which only takes counts away.

use std::ops::Range;

use super::baseline::Baseline;
use super::profile::{Profile, Share, Tally, Total};
use crate::radiation::background::SYSTEMATIC;

/// The customary threshold of portal monitors, standard deviations of the background.
const GROSS_SIGMAS: f64 = 5.0;
/// What must remain of it once a briefly measured background and the skew of few counts are allowed for.
const GROSS_SIGMAS_STRICT: f64 = 4.2;
/// The threshold for one panel, in each of two successive runs: one high sample in one panel is an electronic spike.
const PANEL_SIGMAS: f64 = 4.0;
/// One panel's background drifts more than that of the sum.
const PANEL_SYSTEMATIC: f64 = 0.03;
/// The threshold for a peak within the shadow.
const PEAK_SIGMAS: f64 = 4.5;
/// A gap in the vehicle, as behind the cab, gives back at most this share of the shadow beside it.
const GAP_RECOVERY: f64 = 0.7;
/// The threshold for a change of energy ratio against each flank.
pub(super) const RATIO_SIGMAS: f64 = 4.0;
/// Cargo changes the background's energy ratios by about this much.
const RATIO_SYSTEMATIC: f64 = 0.02;
/// How long a point source is in front of the panels at 3 to 15 km/h, seconds.
pub(super) const POINT_SECONDS: [f64; 2] = [1.0, 2.0];

/// Why the portal alarms, for an officer; none if it does not.
pub(super) fn find(profile: &Profile, baseline: &Baseline) -> Option<String> {
    gross(profile, baseline)
        .or_else(|| one_panel(profile, baseline))
        .or_else(|| peak_in_shadow(profile, baseline))
        .or_else(|| low_energy_excess(profile))
}

/// The alarm of the second that ends with the latest sample, while the vehicle passes.
pub(super) fn latest(total: &Total, baseline: &Baseline) -> Option<String> {
    let run = total.second_before(total.len());
    five_sigma(total, &run, baseline).then(|| gross_detail(total, &run))
}

/// The rule of portal monitors: the sum of all panels is five Poisson deviations above the background for a second. Longer runs
/// have to reach the same rate, so that they do not turn a drift into an alarm.
fn five_sigma(total: &Total, run: &Range<usize>, baseline: &Baseline) -> bool {
    let tally = total.series.over(run);
    let ceiling = baseline.ceiling * tally.expected;
    let threshold = GROSS_SIGMAS * (ceiling * total.seconds(run).max(1.0)).sqrt();
    let strict = sigmas_above(tally, baseline.ceiling, 1.0, baseline.variance);
    tally.counts - ceiling >= threshold && strict >= GROSS_SIGMAS_STRICT
}

/// Standard deviations by which counts exceed `ceiling` times the background, which has this relative variance.
fn sigmas_above(tally: Tally, ceiling: f64, dispersion: f64, variance: f64) -> f64 {
    let expected = ceiling * tally.expected;
    if expected <= 0.0 {
        return 0.0;
    }
    let excess = tally.counts - expected;
    // A third of the excess in the variance approximates the Poisson likelihood ratio.
    excess / (dispersion * (expected + excess / 3.0) + variance * expected.powi(2)).sqrt()
}

/// The sum of all panels: by the five-sigma rule, or over longer runs, which help small detectors.
fn gross(profile: &Profile, baseline: &Baseline) -> Option<String> {
    let total = &profile.total;
    let seconds = (1..=total.len()).map(|end| total.second_before(end));
    let longer = [2.0, 4.0, 8.0]
        .into_iter()
        .flat_map(|seconds| profile.runs(&profile.all(), seconds));
    let variance = baseline.variance + SYSTEMATIC.powi(2);
    let sigmas =
        |run: &Range<usize>| sigmas_above(total.series.over(run), baseline.ceiling, profile.dispersion, variance);
    let alarms = seconds
        .filter(|run| five_sigma(total, run, baseline))
        .chain(longer.filter(|run| sigmas(run) >= GROSS_SIGMAS));
    let level = |run: &Range<usize>| total.series.over(run).level().unwrap_or(0.0);
    let highest = alarms.max_by(|a, b| level(a).total_cmp(&level(b)))?;
    Some(gross_detail(total, &highest))
}

fn gross_detail(total: &Total, run: &Range<usize>) -> String {
    let level = total.series.over(run).level().unwrap_or(0.0);
    format!("{level:.2} times the background {}", when(total, run))
}

/// A source close to one panel, which the shadow on the others hides in the sum.
fn one_panel(profile: &Profile, baseline: &Baseline) -> Option<String> {
    let all = profile.all();
    profile.panels.iter().find_map(|(name, panel)| {
        let variance = panel.variance + PANEL_SYSTEMATIC.powi(2);
        let sigmas =
            |run: &Range<usize>| sigmas_above(panel.series.over(run), baseline.ceiling, profile.dispersion, variance);
        let lasts = |run: &Range<usize>| match all.len() {
            1 => sigmas(run) >= PANEL_SIGMAS * std::f64::consts::SQRT_2,
            _ => {
                run.end + run.len() <= all.end
                    && sigmas(run).min(sigmas(&(run.end..run.end + run.len()))) >= PANEL_SIGMAS
            }
        };
        let run = [0.5, 1.0, 2.0]
            .into_iter()
            .flat_map(|seconds| profile.runs(&all, seconds))
            .find(lasts)?;
        let level = panel.series.over(&run).level()?;
        let name: String = name.chars().take(40).collect();
        Some(format!(
            "{level:.2} times the background in panel {name} {}",
            when(&profile.total, &run)
        ))
    })
}

/// A peak that stays near or below the open background, but rises from the shadow on both sides by more than a gap would.
fn peak_in_shadow(profile: &Profile, baseline: &Baseline) -> Option<String> {
    let (all, series) = (profile.all(), &profile.total.series);
    let rise = |run: &Range<usize>| {
        let peak = series.over(run);
        let above = |flank: Range<usize>| {
            let flank = series.over(&flank);
            let rise = peak.level()? - flank.level()?;
            let of_gap = GAP_RECOVERY * (baseline.ceiling - flank.level()?).max(0.0);
            let of_flank = (1.0 - GAP_RECOVERY).powi(2) * flank.variance() + baseline.variance;
            let variance = profile.dispersion * (peak.variance() + of_flank) + (SYSTEMATIC / 2.0).powi(2);
            let significant = rise >= PEAK_SIGMAS * (profile.dispersion * (peak.variance() + flank.variance())).sqrt();
            (significant && rise - of_gap >= PEAK_SIGMAS * variance.sqrt()).then_some(rise)
        };
        let [before, after] = flanks(run, run.len(), &all)?;
        Some(above(before)?.min(above(after)?))
    };
    let mut runs = POINT_SECONDS
        .into_iter()
        .flat_map(|seconds| profile.runs(&all, seconds));
    runs.find_map(|run| {
        let percent = 100.0 * rise(&run)?;
        Some(format!(
            "a peak of {percent:.0} % of the background within the vehicle's shadow {}",
            when(&profile.total, &run)
        ))
    })
}

/// Energy windowing: shadows and natural radioactivity keep the background's ratio of low to high energies or lower it, most
/// man-made sources raise it (Ely et al., Nucl. Instrum. Methods A 560 (2006) 373). The ratio must also rise above that of both
/// flanks, so that a gain drift since the background was measured raises no alarm.
fn low_energy_excess(profile: &Profile) -> Option<String> {
    let all = profile.all();
    let softer = |share: Share<'_>, run: &Range<usize>| {
        let (ratio, variance) = share.log_ratio(run)?;
        let against_background = ratio / (profile.dispersion * variance + RATIO_SYSTEMATIC.powi(2)).sqrt();
        let [before, after] = against_flanks(profile, share, run, &all, RATIO_SYSTEMATIC)?;
        (against_background.min(before).min(after) >= RATIO_SIGMAS).then_some(ratio)
    };
    let mut runs = POINT_SECONDS
        .into_iter()
        .chain([4.0])
        .flat_map(|seconds| profile.runs(&all, seconds));
    runs.find_map(|run| {
        let times = libm::exp(profile.low_energies().find_map(|share| softer(share, &run))?);
        Some(format!(
            "{times:.2} times the background's ratio of low to high energies {}",
            when(&profile.total, &run)
        ))
    })
}

/// Standard deviations by which a share is higher in a run than in each of its flanks within `span`.
pub(super) fn against_flanks(
    profile: &Profile,
    share: Share<'_>,
    run: &Range<usize>,
    span: &Range<usize>,
    systematic: f64,
) -> Option<[f64; 2]> {
    let (ratio, variance) = share.log_ratio(run)?;
    let [before, after] = flanks(run, 3 * run.len(), span)?.map(|flank| {
        let (beside, its_variance) = share.log_ratio(&flank)?;
        Some((ratio - beside) / (profile.dispersion * (variance + its_variance) + systematic.powi(2)).sqrt())
    });
    Some([before?, after?])
}

/// Up to `length` samples on either side of a run, half its length away, within `span`; none if one side has no sample.
fn flanks(run: &Range<usize>, length: usize, span: &Range<usize>) -> Option<[Range<usize>; 2]> {
    let guard = run.len().div_ceil(2);
    let (end, start) = (run.start.checked_sub(guard)?, run.end + guard);
    let flanks = [
        end.saturating_sub(length).max(span.start)..end,
        start..(start + length).min(span.end),
    ];
    flanks.iter().all(|flank| !flank.is_empty()).then_some(flanks)
}

fn when(total: &Total, run: &Range<usize>) -> String {
    format!("at {:.1} s", total.start_s(run.start).midpoint(total.start_s(run.end)))
}
