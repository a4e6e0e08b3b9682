//! Checks whether naturally radioactive declared goods explain the intensity, extent and energy distribution of a gamma
//! alarm.

use std::ops::Range;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::manifest::{GoodsItem, Manifest};

use super::alarm::{POINT_SOURCE_SECONDS, RATIO_SIGMAS, sigmas_above_flanks};
use super::baseline::SHADOW_MAX;
use super::profile::{CountSubset, Profile};
use super::shape::{self, Shape};
use crate::radiation::spectral::goods::{describe_radioactivity, explaining_goods, find_radioactive_goods};

/// Above this mass in grams, self-absorption means that more cargo adds little radiation.
const THICK_LOAD_G: f64 = 10e6;
/// Minimum fraction of a pass that a load spans by default: the length of a 20-foot container.
const PASS_FRACTION_20_FOOT: f64 = 0.24;
/// Minimum fraction of a pass for a load that fills a 40-foot container: two thirds of that container's length.
const PASS_FRACTION_40_FOOT: f64 = 0.36;
/// Maximum ratio between two panels' counts from a load on the container floor.
const PANEL_RATIO_MAX: f64 = 2.5;
/// Maximum increase in the natural log of the low-to-high energy ratio caused by scattering in the load.
const SCATTER_LOG_RATIO_MAX: f64 = 0.1;
/// Typical relative variation of the low-to-high energy ratio along a uniform load.
const ENERGY_SYSTEMATIC_ERROR: f64 = 0.025;
/// Typical relative variation, along a uniform load, of the ratio between one panel's counts and the other panels'.
const PANEL_SYSTEMATIC_ERROR: f64 = 0.05;

/// Declared goods that are known for natural radioactivity.
#[derive(Debug, Clone, Copy)]
pub(super) struct NaturallyRadioactiveGoods {
    /// Harmonised System heading (four-digit commodity code) of the item with the highest expected emission.
    heading: &'static str,
    /// Maximum count rate that the goods add, as a multiple of the empty-lane background.
    excess_max: f64,
    /// Minimum fraction of the pass that the goods span.
    pass_fraction_min: f64,
}

impl NaturallyRadioactiveGoods {
    /// Returns `None` if the manifest declares no naturally radioactive goods.
    pub(super) fn from_manifest(manifest: &Manifest) -> Option<Self> {
        let classify_item = |item: &GoodsItem| {
            let single_item = Manifest {
                goods: vec![item.clone()],
                ..Manifest::default()
            };
            let (heading, _) = find_radioactive_goods(&single_item)?;
            let mass_g = item.net_mass_g.or(item.gross_mass_g).or(manifest.gross_mass_g);
            // If no mass is declared, assume a full load.
            let load_fraction = mass_g.map_or(1.0, |mass_g| mass_g as f64 / THICK_LOAD_G);
            Some((heading, load_fraction))
        };
        let items: Vec<_> = explaining_goods(manifest)
            .filter(|_| !manifest.empty)
            .filter_map(classify_item)
            .collect();
        let excess = |(heading, load_fraction): &(&str, f64)| full_load_excess(heading) * load_fraction;
        let (heading, _) = *items.iter().max_by(|a, b| excess(a).total_cmp(&excess(b)))?;
        let load_fraction: f64 = items.iter().map(|(_, load_fraction)| load_fraction).sum();
        let fills_40_feet =
            manifest.size_type.starts_with(['4', 'L']) && items.len() == manifest.certain_goods().count();
        Some(Self {
            heading,
            excess_max: items.iter().map(excess).sum::<f64>() / load_fraction.max(1.0),
            pass_fraction_min: if fills_40_feet {
                PASS_FRACTION_40_FOOT
            } else {
                PASS_FRACTION_20_FOOT
            },
        })
    }

    /// Returns `Ok` if the goods explain the alarm and `Err` otherwise, each with a message for the officer.
    pub(super) fn explain_alarm(&self, profile: &Profile) -> Result<Detail, Detail> {
        let heading = self.heading;
        let reject = |reason: Detail| Err(detail!("gamma-unlike-goods", reason, heading));
        let levels = profile
            .sliding_runs(&profile.all_samples(), 1.0)
            .filter_map(|run| profile.total.series.sum_over(&run).level());
        if levels.fold(0.0, f64::max) > 1.0 + self.excess_max {
            return reject(detail!("gamma-too-intense"));
        }
        let load = match shape::classify(profile, self.pass_fraction_min) {
            Shape::Load(samples) => samples,
            Shape::Point => return reject(detail!("gamma-too-localised")),
            Shape::PeakOnLoad => return reject(detail!("gamma-peak-in-load")),
            Shape::Irregular => return reject(detail!("gamma-uneven-along-vehicle")),
        };
        let has_panel_anomaly = |subset| has_local_anomaly(profile, subset, &load, PANEL_SYSTEMATIC_ERROR);
        if !even_across_panels(profile, &load) || profile.panel_subsets().any(has_panel_anomaly) {
            return reject(detail!("gamma-uneven-across-panels"));
        }
        let has_energy_anomaly = |subset| {
            softer_than_natural(profile, subset, &load)
                || has_local_anomaly(profile, subset, &load, ENERGY_SYSTEMATIC_ERROR)
        };
        if profile.low_energy_subsets().any(has_energy_anomaly) {
            return reject(detail!("gamma-energy-wrong"));
        }
        let summary = match profile
            .low_energy_subsets()
            .any(|subset| subset.log_ratio(&load).is_some())
        {
            true => detail!("gamma-consistent"),
            false => detail!("gamma-consistent-without-energy"),
        };
        Ok(detail!(
            "gamma-explained-by-goods",
            heading,
            radioactivity = describe_radioactivity(heading),
            consistency = summary
        ))
    }
}

/// Returns the maximum count rate that a full load of `heading` adds, as a multiple of the background. These are
/// engineering estimates from the activity concentrations in IAEA-TECDOC-1312: food has up to a few hundred Bq/kg,
/// stone and ceramics a few thousand, potash 16,000, and mineral sands more.
fn full_load_excess(heading: &str) -> f64 {
    match heading.get(..2) {
        Some("26") => 5.0,
        Some("28" | "31") => 3.0,
        Some("25" | "68" | "69" | "83") => 1.5,
        _ => 0.3,
    }
}

/// Returns whether the panels' excess counts can be within `PANEL_RATIO_MAX` of each other, allowing for shadowing.
fn even_across_panels(profile: &Profile, load: &Range<usize>) -> bool {
    let levels = || {
        profile
            .panels
            .values()
            .filter_map(|panel| panel.series.sum_over(load).level())
    };
    let highest = levels().fold(0.0, f64::max);
    levels().all(|level| highest - 1.0 <= PANEL_RATIO_MAX * (level - (1.0 - SHADOW_MAX)).max(0.0))
}

/// Returns whether there are too many low-energy counts for natural radioactivity. The background also comes from
/// potassium, radium and thorium, so such goods cannot have a softer (lower-energy) spectrum than the background.
fn softer_than_natural(profile: &Profile, low_energy: CountSubset<'_>, load: &Range<usize>) -> bool {
    let runs = POINT_SOURCE_SECONDS
        .into_iter()
        .flat_map(|seconds| profile.sliding_runs(&profile.all_samples(), seconds));
    let mut ratios = runs.chain([load.clone()]).filter_map(|run| low_energy.log_ratio(&run));
    ratios
        .any(|(ratio, variance)| ratio - SCATTER_LOG_RATIO_MAX > RATIO_SIGMAS * (profile.dispersion * variance).sqrt())
}

/// Returns whether the log ratio of `subset` has a significant local peak or dip within the load.
fn has_local_anomaly(profile: &Profile, subset: CountSubset<'_>, load: &Range<usize>, systematic: f64) -> bool {
    let runs = POINT_SOURCE_SECONDS
        .into_iter()
        .flat_map(|seconds| profile.sliding_runs(load, seconds));
    runs.filter_map(|run| sigmas_above_flanks(profile, subset, &run, load, systematic))
        .any(|[before, after]| before.min(after) >= RATIO_SIGMAS || before.max(after) <= -RATIO_SIGMAS)
}
