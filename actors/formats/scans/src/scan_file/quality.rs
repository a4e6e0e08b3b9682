//! Defines the defects that prevent an image from counting as clean, and checks an image's grey range.
//!
//! Grey levels are given as fractions of the level of air (the open beam). The limits have a safety factor of about two
//! over the 169 real scans in `docs/measurements.md`.

use std::ops::Range;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use super::gaps::{covered_share, is_air};
use super::{Scan, ScanError};

/// Upper limit for the darkest 0.5 % of the pixels. In real scans they are below 0.06, because axles and corner posts
/// stop the beam.
const DARK_MAX: f64 = 0.12;
/// Upper limit for the black level, which is the level of the darkest 0.05 % of the pixels. In real scans it is below
/// 0.012. A higher black level hides objects in dense cargo.
const BLACK_MAX: f64 = 0.025;
/// A black level above `BLACK_MAX` is harmless if 98 % of the pixels are at least this many times as bright as it.
const CONTRAST_MIN: f64 = 1.8;
/// The minimum number of distinct grey levels. Real scans use all 256. With only 16, the analysis misses a block of
/// lead.
const LEVELS_MIN: usize = 48;
/// The largest allowed step between consecutive grey levels of an image, within the darker half of the range.
const GREY_STEP_MAX: f64 = 0.12;
/// The largest allowed share of pure white pixels under the roof. Container walls absorb a tenth of the beam, so most
/// of those pixels should be darker.
const SATURATED_SHARE_MAX: f64 = 0.75;
/// The grey range is estimated from at least this many pixels.
const SAMPLES_MIN: usize = 100_000;

/// A defect that could hide a threat. Positions are in file coordinates.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.to_detail())]
pub(crate) enum Defect {
    Damaged(ScanError),
    MissingRows(Range<usize>),
    MissingColumns(Range<usize>),
    MissingTile(usize, usize),
    Pale { black: u16, percent: u32 },
    Coarse,
    Overexposed,
    MissingFloor,
}

impl Defect {
    pub(crate) fn to_detail(&self) -> Detail {
        match self {
            Self::Damaged(error) => error.to_detail(),
            Self::MissingRows(rows) => detail!("image-rows-missing", first = rows.start, last = rows.end - 1),
            Self::MissingColumns(gap) => detail!("image-columns-missing", first = gap.start, last = gap.end - 1),
            Self::MissingTile(column, row) => detail!("image-tile-missing", column, row),
            Self::Pale { percent, .. } => detail!("image-pale", percent),
            Self::Coarse => detail!("image-coarse"),
            Self::Overexposed => detail!("image-overexposed"),
            Self::MissingFloor => detail!("image-floor-missing"),
        }
    }
}

impl Scan {
    /// Checks the black level, the number of grey levels and the white level.
    pub(super) fn grey_defect(&self, air_level: u16) -> Option<Defect> {
        let (width, height) = (self.width as usize, self.height as usize);
        // Exclude dead rows, borders and beam-off columns, which are black even in a washed-out image.
        let is_lit = |pixel: &u16| *pixel > air_level / 4;
        let step = (self.pixels.len() / SAMPLES_MIN).isqrt().max(1);
        let rows = (0..height).step_by(step).map(|index| self.row(index));
        let rows = Vec::from_iter(rows.filter(|row| row.iter().any(is_lit)));
        let columns = Vec::from_iter(
            (0..width)
                .step_by(step)
                .filter(|column| rows.iter().any(|row| is_lit(&row[*column]))),
        );
        let mut counts = vec![0_u32; 1 << 16];
        for row in &rows {
            columns.iter().for_each(|column| counts[usize::from(row[*column])] += 1);
        }
        let levels = Vec::from_iter((0..=u16::MAX).filter(|level| counts[usize::from(*level)] > 0));
        let quantile = |share: f64| {
            let mut seen = 0;
            levels.iter().copied().find(|level| {
                seen += counts[usize::from(*level)];
                f64::from(seen) > share * (rows.len() * columns.len()) as f64
            })
        };
        let relative = |level: u16| f64::from(level) / f64::from(air_level);
        let (black, dark, dense) = (quantile(0.0005)?, quantile(0.005)?, quantile(0.02)?);
        // An image of only air is not defective. The interpreter reports the missing container.
        if relative(black) > 0.96 {
            return None;
        }
        if relative(dark) > DARK_MAX
            || (relative(black) > BLACK_MAX && relative(dense) < CONTRAST_MIN * relative(black))
        {
            let percent = (100.0 * relative(dark)).round() as u32;
            return Some(Defect::Pale { black, percent });
        }
        let is_jump = |pair: &[u16]| pair[0] < air_level / 2 && relative(pair[1] - pair[0]) > GREY_STEP_MAX;
        if levels.len() < LEVELS_MIN || levels.windows(2).any(is_jump) {
            return Some(Defect::Coarse);
        }
        is_overexposed(&rows[..rows.len() * 2 / 5], &columns, air_level, *levels.last()?).then_some(Defect::Overexposed)
    }
}

/// Returns whether the upper rows of an image show a roof with mostly saturated pixels below it.
fn is_overexposed(rows: &[&[u16]], columns: &[usize], air_level: u16, white: u16) -> bool {
    let mut has_roof = vec![false; columns.len()];
    let (mut pixels_under_roof, mut saturated) = (0, 0);
    // Skip rows that are dark across the whole width of the image, since they cannot be a roof.
    for row in rows
        .iter()
        .filter(|row| covered_share(columns.iter().map(|column| &row[*column]), air_level) < 0.98)
    {
        for (column, has_roof) in columns.iter().zip(&mut has_roof) {
            *has_roof |= !is_air(row[*column], air_level);
            pixels_under_roof += usize::from(*has_roof);
            saturated += usize::from(*has_roof && row[*column] == white);
        }
    }
    pixels_under_roof * 5 > rows.len() * columns.len()
        && saturated as f64 > SATURATED_SHARE_MAX * pixels_under_roof as f64
}
