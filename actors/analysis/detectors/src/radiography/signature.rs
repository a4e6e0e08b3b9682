//! A compact descriptor of a load's appearance, used to check it against the declared goods and to find similar scans.

use std::fmt;

use portcullis_domain::appearance::{Appearance, COMPONENTS};
use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};

use super::anomaly::field::{Field, quantile};
use super::anomaly::scene::Scene;

/// Number of components in a signature.
pub const SIGNATURE_COMPONENTS: usize = COMPONENTS;

/// Typical spread of a component across all kinds of goods, in quantisation steps.
const QUANTIZED_SPREAD: f32 = 24.0;
/// Minimum areal mass of goods, in g/cm². The roof and floor, seen at an angle, stay below it.
const MIN_GOODS_MASS: f32 = 10.0;
/// Goods must fill this fraction of the side view to count as a load.
const MIN_LOAD_FILL: f32 = 0.02;
/// Goods must fill more than this fraction of a column for it to count as laden.
const MIN_COLUMN_FILL: f32 = 0.1;
/// Distances at which texture is measured.
const LAGS_MM: [f64; 3] = [40.0, 120.0, 480.0];
/// Shortest and longest repeat distance of packages along the container.
const PERIODS_MM: (f64, f64) = (240.0, 1_600.0);

/// Extent, thickness, texture and periodicity of a load, independent of the direction of travel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LoadSignature(pub [u8; SIGNATURE_COMPONENTS]);

impl LoadSignature {
    /// Returns `None` if the scene contains no load.
    pub(super) fn from_scene(scene: &Scene, residual: &Field) -> Option<Self> {
        let (gaps_filled, with_gaps) = (&scene.mass, &scene.mass_with_gaps);
        let is_goods = |&(column, row): &(usize, usize)| gaps_filled.at(column, row) > MIN_GOODS_MASS;
        let goods: Vec<(usize, usize)> = gaps_filled.bounds().cells().filter(is_goods).collect();
        let mut heights = vec![0.0; gaps_filled.columns];
        goods
            .iter()
            .for_each(|cell| heights[cell.0] += 1.0 / gaps_filled.rows as f32);
        let laden_columns: Vec<usize> = (0..gaps_filled.columns)
            .filter(|at| heights[*at] > MIN_COLUMN_FILL)
            .collect();
        let fill_fraction = goods.len() as f32 / gaps_filled.values.len() as f32;
        if fill_fraction < MIN_LOAD_FILL || laden_columns.is_empty() {
            return None;
        }
        let sample_goods = |value: &dyn Fn(usize, usize) -> Option<f32>| -> Vec<f32> {
            let cells = goods.iter().step_by(3);
            cells.filter_map(|&(column, row)| value(column, row)).collect()
        };
        // Measures the mass differences between cells at the given offset. Returns the logs of their 60th percentile
        // and of their mean.
        let texture = |horizontal: usize, vertical: usize| {
            let mut steps = sample_goods(&|column, row| {
                let other = (column + horizontal, row + vertical);
                let inside = other.0 < with_gaps.columns && other.1 < with_gaps.rows && is_goods(&other);
                inside.then(|| (with_gaps.at(column, row) - with_gaps.at(other.0, other.1)).abs())
            });
            (
                offset_log(quantile(&mut steps, 0.6), 0.3),
                offset_log(mean(&steps), 0.3),
            )
        };
        let lags = LAGS_MM.map(|mm| scene.mm_to_cells((mm, mm)));
        let (horizontal, vertical) = (lags.map(|lag| texture(lag.0, 0)), lags.map(|lag| texture(0, lag.1)));
        let height_roughness = |mm: f64| {
            let lag = scene.mm_to_cells((mm, 0.0)).0;
            let pairs = laden_columns
                .iter()
                .filter_map(|at| Some((heights[*at], *heights.get(at + lag)?)));
            let steps = pairs
                .filter(|pair| pair.1 > MIN_COLUMN_FILL)
                .map(|(a, b)| (a - b).abs());
            offset_log(mean(&steps.collect::<Vec<_>>()), 0.01)
        };
        let mut masses = sample_goods(&|column, row| Some(gaps_filled.at(column, row)));
        let [thin, typical, thick] = [0.2, 0.5, 0.9].map(|share| quantile(&mut masses, share));
        let gaps =
            sample_goods(&|column, row| Some((gaps_filled.at(column, row) - with_gaps.at(column, row)) / typical));
        let mut abs_residuals = sample_goods(&|column, row| Some(residual.at(column, row).abs()));
        let profile: Vec<f32> = (0..with_gaps.columns)
            .map(|column| mean(with_gaps.column(column)))
            .collect();
        let (period, periodicity) = period(
            scene,
            &profile[laden_columns[0]..=laden_columns[laden_columns.len() - 1]],
        );
        let cells_per_metre = scene.mm_to_cells((1_000.0, 0.0)).0 as f32;
        // A seam is a narrow vertical gap between packages.
        let is_seam = |at: &&usize| {
            let around = &profile[at.saturating_sub(3)..(**at + 4).min(profile.len())];
            around.iter().all(|other| *other >= profile[**at]) && profile[**at] < 0.92 * mean(gaps_filled.column(**at))
        };
        let seams_per_metre =
            laden_columns.iter().filter(is_seam).count() as f32 * cells_per_metre / laden_columns.len() as f32;
        // Each entry is (value, typical value, spread).
        let components: [(f32, f32, f32); SIGNATURE_COMPONENTS] = [
            (fill_fraction, 0.55, 0.25),
            (laden_columns.len() as f32 / gaps_filled.columns as f32, 0.8, 0.25),
            (
                fill_fraction * gaps_filled.columns as f32 / laden_columns.len() as f32,
                0.65,
                0.2,
            ),
            (offset_log(gaps_filled.columns as f32 / cells_per_metre, 0.0), 2.1, 0.6),
            (height_roughness(150.0), -3.5, 0.6),
            (height_roughness(900.0), -3.0, 0.7),
            (offset_log(typical, 0.0), 4.2, 0.45),
            (offset_log(thick, 0.0), 4.5, 0.45),
            (thin / thick, 0.55, 0.2),
            (typical / thick, 0.8, 0.15),
            (offset_log(mean(&gaps), 0.005), -3.2, 0.7),
            (offset_log(seams_per_metre, 0.2), 0.0, 0.6),
            (offset_log(quantile(&mut abs_residuals, 0.5), 0.3), 0.5, 0.6),
            (offset_log(period / cells_per_metre, 0.0), -0.3, 0.6),
            (periodicity, 0.4, 0.3),
            (horizontal[0].0, 0.5, 0.7),
            (horizontal[1].0, 1.3, 0.8),
            (horizontal[2].0, 1.8, 0.8),
            (horizontal[0].1 - horizontal[0].0, 0.7, 0.5),
            (vertical[0].0, 0.7, 0.6),
            (vertical[1].0, 1.6, 0.6),
            (vertical[2].0, 2.6, 0.7),
            (vertical[0].1 - vertical[0].0, 0.4, 0.35),
            (horizontal[1].1 - vertical[1].1, 0.0, 0.6),
        ];
        let quantize =
            |(value, typical, spread): (f32, f32, f32)| (128.5 + QUANTIZED_SPREAD * (value - typical) / spread) as u8;
        Some(Self(components.map(quantize)))
    }

    /// Parses the signature recorded in a scan's findings, if any.
    pub fn from_findings<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> Option<Self> {
        Appearance::from_findings(findings).map(|appearance| Self(appearance.0))
    }

    /// Encodes the signature as a finding.
    pub fn finding(&self) -> Finding {
        Finding::typed(
            FindingCode::LoadSignature,
            "image",
            detail!("image-load-signature", signature = self),
        )
    }

    /// Returns the similarity of two loads: 1,000 for equal signatures, about 350 for unrelated goods.
    pub fn similarity_permille(&self, other: &Self) -> u32 {
        let distance = Appearance(self.0).distance(&Appearance(other.0)) as f32;
        (1_000.0 * libm::expf(-distance / (QUANTIZED_SPREAD * SIGNATURE_COMPONENTS as f32))).round() as u32
    }
}

impl fmt::Display for LoadSignature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

fn offset_log(value: f32, offset: f32) -> f32 {
    libm::logf(value + offset)
}

/// Returns 0 for an empty slice.
fn mean(values: &[f32]) -> f32 {
    values.iter().sum::<f32>() / values.len().max(1) as f32
}

/// Returns a profile's period in columns and the peak autocorrelation of its slope.
fn period(scene: &Scene, profile: &[f32]) -> (f32, f32) {
    let [shortest, longest] = [PERIODS_MM.0, PERIODS_MM.1].map(|mm| scene.mm_to_cells((mm, 0.0)).0);
    let slopes: Vec<f32> = profile
        .windows(5)
        .map(|window| window[4] + window[3] - window[1] - window[0])
        .collect();
    let autocovariance = |lag: usize| -> f32 { slopes.iter().zip(slopes.iter().skip(lag)).map(|(a, b)| a * b).sum() };
    let zero_lag = autocovariance(0).max(f32::MIN_POSITIVE);
    let correlations: Vec<(usize, f32)> = (shortest..=longest)
        .map(|lag| (lag, autocovariance(lag) / zero_lag))
        .collect();
    let best = correlations
        .iter()
        .map(|(_, correlation)| *correlation)
        .fold(0.0, f32::max);
    // Multiples of the period correlate almost equally well, so take the shortest strong lag.
    let first = correlations.iter().find(|(_, correlation)| *correlation >= 0.7 * best);
    (first.map_or(longest, |(lag, _)| *lag) as f32, best)
}
