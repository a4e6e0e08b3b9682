//! Locates a container's floor: the last row that shows cargo without any of the floor's steel and timber.
//!
//! A fan beam projects the floor as a band between its far and near edges. The load region ends at the top of that
//! band.

use std::ops::{Range, RangeInclusive};

use super::roof::Skyline;
use super::{AIR_MAX, Body, Frame, Raster, View, cells, quantile, sampled};

/// The minimum interior height of a container.
const HEIGHT_MIN_MM: f64 = 1_200.0;
/// Each row is summarised by this low quantile. The vehicle's underside is the first row where the quantile is air.
const LIGHTEST: f32 = 0.1;
/// The deck of a chassis lies at least this share of the way from the roof to the underside of the vehicle.
const DECK_SHARE_MIN: f64 = 0.7;
/// The range of distances beyond a container's end in which the deck is measured.
const BESIDE_MM: (f64, f64) = (150.0, 600.0);
/// A rail's minimum areal mass in excess of the rows above and below, in g/cm².
const RAIL_MIN: f32 = 2.0;
/// The expected floor position, as fractions of the distance from roof to deck. ISO 668 gives 0.92 in a parallel beam,
/// and a fan beam moves it towards the roof. An unobstructed edge is accepted from `VISIBLE_FLOOR_SHARE_MIN`.
const FLOOR_SHARES: (f64, f64) = (0.85, 0.94);
const FREE_FLOOR_SHARE_MIN: f64 = 0.78;
/// Like `FLOOR_SHARES`, for the far wall in a top view.
const WALL_SHARES: (f64, f64) = (0.88, 0.95);
/// A row counts as unobstructed below this areal mass, in g/cm².
const FREE_MAX: f32 = 12.0;
/// A load thins out towards the floor's near edge. It ends where its mass drops below this fraction.
const THINNED: f32 = 0.8;
/// A floor edge rises within two rows by at least this mass in g/cm², plus `STEP_SHARE` times the mass above it.
const STEP_MIN: f32 = 4.0;
const STEP_SHARE: f32 = 0.1;
/// A light floor may spread the same rise over this height.
const RAMP_MM: f64 = 120.0;
/// Steps behind more than this mass in g/cm² are unreliable and ignored.
const VISIBLE_MAX: f32 = 110.0;
/// Tolerance for the rows reported by the scanner. They may also include up to `BAND_MM` of the floor band.
const STATED_OFF_MM: f64 = 90.0;
const BAND_MM: f64 = 330.0;
/// The maximum mass of the floor band, in g/cm². Anything heavier is a low load.
const BAND_MAX: f32 = 70.0;
/// How far a floor edge may end below the floor of the other container on the chassis.
const TWIN_OFF_MM: f64 = 90.0;

/// How the floor's position was determined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::radiography) enum Floor {
    /// Reported by the scanner, and consistent with the image.
    Stated,
    /// Detected from the floor's edge in the image.
    Seen,
    /// Estimated from the chassis, because the load hides the floor.
    Estimated,
}

/// Returns the number of rows from the top of `frame` to the floor, or `None` if the space is too low for a container.
/// `combined_columns` spans all containers on the chassis.
pub(super) fn find(
    raster: &Raster,
    skyline: &Skyline,
    frame: Frame,
    columns: &Range<usize>,
    carried: &Range<usize>,
    view: View,
) -> Option<(usize, Floor)> {
    let profile = Profile::of(raster, frame, columns);
    let underside = profile.lightest.len();
    if underside < cells(HEIGHT_MIN_MM, raster.cell_mm().1) {
        return None;
    }
    let share = |share: f64, of: usize| (share * of as f64).round() as usize;
    let decks = share(DECK_SHARE_MIN, underside)..underside;
    let beside = decks_beside(raster, skyline, frame, carried, &decks);
    let stated = stated_floor(raster, frame, columns).filter(|stated| (underside / 2..=underside + 3).contains(stated));
    if let Some(stated) = stated {
        let on_deck = view == View::Side && beside.iter().max().is_some_and(|deck| stated + 1 >= *deck);
        match profile.step_near(stated) {
            Some(step) if step != stated => return Some((step, Floor::Seen)),
            None if on_deck => {}
            _ => return Some((stated.min(underside), Floor::Stated)),
        }
    }
    let (lowest, shares) = match view {
        View::Above => (underside, WALL_SHARES),
        View::Side => {
            // Take the median, since any one estimate may be a headboard, the tractor's frame or a layer of pallets.
            let mut found = beside;
            found.extend(decks.clone().find(|row| profile.has_rail(*row)));
            found.sort_unstable();
            (found.get(found.len() / 2).copied().unwrap_or(underside), FLOOR_SHARES)
        }
    };
    let usual = share(shares.0, lowest)..=share(shares.1, lowest);
    let first = match view {
        View::Side => share(FREE_FLOOR_SHARE_MIN, lowest),
        View::Above => *usual.start(),
    };
    // Only search unobstructed rows. Behind goods, a step may be another tier, a layer of pallets or the deck.
    let mut free = (first..=lowest).take_while(|row| profile.is_free_above(*row));
    let edge = |row| {
        profile
            .step_at(row)
            .or_else(|| profile.ramp_at(row).filter(|_| view == View::Side))
    };
    Some(match free.find_map(edge) {
        Some(row) => (row, Floor::Seen),
        None if view == View::Above => (*usual.end(), Floor::Estimated),
        None => (profile.end_of_load(usual), Floor::Estimated),
    })
}

/// Refines an estimated floor using the detected floor of `twin`, which shares the deck. Accepts an unobstructed edge
/// at the same level.
pub(super) fn level_with_twin(raster: &Raster, body: &mut Body, twin: &Body) {
    if (body.floor, twin.floor) != (Floor::Estimated, Floor::Seen) {
        return;
    }
    let joint = body.columns.start.max(twin.columns.start) as f64;
    let level = (twin.frame.in_image(joint, twin.rows as f64).1 - body.frame.in_image(joint, 0.0).1).round() as usize;
    let (profile, off) = (
        Profile::of(raster, body.frame, &body.columns),
        cells(TWIN_OFF_MM, raster.cell_mm().1),
    );
    // An edge above that level may be the top of a thin load.
    let mut free = (level..=level + off).take_while(|row| profile.is_free_above(*row));
    if let Some(row) = free.find_map(|row| profile.step_at(row)) {
        (body.rows, body.floor) = (row.max(level), Floor::Seen);
    }
}

/// Converts the scanner's reported floor row to frame coordinates at the container's midpoint.
fn stated_floor(raster: &Raster, frame: Frame, columns: &Range<usize>) -> Option<usize> {
    let top = frame.in_image(columns.start.midpoint(columns.end) as f64, 0.0).1;
    Some((raster.stated_rows()?.end as f64 - top).round() as usize)
}

/// Returns the frame row of the chassis deck beyond each end, omitting rows outside `plausible`.
fn decks_beside(
    raster: &Raster,
    skyline: &Skyline,
    frame: Frame,
    columns: &Range<usize>,
    plausible: &Range<usize>,
) -> Vec<usize> {
    let (near, far) = (
        cells(BESIDE_MM.0, raster.cell_mm().0),
        cells(BESIDE_MM.1, raster.cell_mm().0),
    );
    let left = columns.start.saturating_sub(far)..columns.start.saturating_sub(near);
    let deck = |beside: Range<usize>| {
        let depth = |column| Some((skyline.row(column)? as f64 - frame.in_image(column as f64, 0.0).1) as f32);
        let row = quantile(beside.filter_map(depth), 0.5)?.round() as usize;
        plausible.contains(&row).then_some(row)
    };
    [left, columns.end + near..columns.end + far]
        .into_iter()
        .filter_map(deck)
        .collect()
}

/// A container's vertical mass profile, from the roof to the vehicle's underside.
struct Profile<'a> {
    raster: &'a Raster,
    frame: Frame,
    columns: &'a Range<usize>,
    /// The `PROFILE_QUANTILE` of each row's areal mass, in g/cm².
    lightest: Vec<f32>,
}

impl<'a> Profile<'a> {
    fn of(raster: &'a Raster, frame: Frame, columns: &'a Range<usize>) -> Self {
        let bottom = raster.rows() as f64 - frame.in_image(columns.start.midpoint(columns.end) as f64, 0.0).1;
        let mut lightest: Vec<f32> = Vec::new();
        for row in 0..bottom.round() as usize {
            let along = sampled(columns).filter_map(|column| frame.areal(raster, column, row));
            // Lost rows repeat the previous value.
            let light = quantile(along, LIGHTEST)
                .or(lightest.last().copied())
                .unwrap_or(AIR_MAX);
            if light < AIR_MAX / 2.0 && row >= cells(HEIGHT_MIN_MM / 2.0, raster.cell_mm().1) {
                break;
            }
            lightest.push(light);
        }
        Self {
            raster,
            frame,
            columns,
            lightest,
        }
    }

    /// Returns the increase from `row - 2` to `row`, relative to the minimum floor step.
    fn rise(&self, row: usize) -> Option<f32> {
        let above = *self
            .lightest
            .get(row.checked_sub(2)?)
            .filter(|above| **above < VISIBLE_MAX)?;
        Some((self.lightest.get(row)? - above) / (STEP_MIN + STEP_SHARE * above))
    }

    /// If a step ends at `row`, returns its first row.
    fn step_at(&self, row: usize) -> Option<usize> {
        self.rise(row).filter(|rise| *rise >= 1.0)?;
        let begun = self.rise(row - 1).is_some_and(|rise| rise >= 0.25);
        Some(row - usize::from(begun) - usize::from(!self.frame.is_level()))
    }

    /// If a gradual rise ends at `row`, returns its middle row. The band below must be too light to be a load on a
    /// floor.
    fn ramp_at(&self, row: usize) -> Option<usize> {
        let rows = cells(RAMP_MM, self.raster.cell_mm().1);
        let (above, band) = (
            self.lightest.get(row.checked_sub(rows)?)?,
            self.lightest.get(row..row + rows)?,
        );
        let light = above + STEP_MIN..FREE_MAX;
        band.iter().all(|areal| light.contains(areal)).then_some(row - rows / 2)
    }

    /// Returns the floor's edge if it is visible near the reported row.
    ///
    /// A low, flat load produces the same step as a floor. A large correction is therefore only made if the band is
    /// light enough to be a floor and has a chassis below it.
    fn step_near(&self, stated: usize) -> Option<usize> {
        let [off, band] = [STATED_OFF_MM, BAND_MM].map(|mm| cells(mm, self.raster.cell_mm().1));
        let first = if self.lightest.len() > stated + 2 * off {
            let light = (1..=band).take_while(|up| self.lightest[stated.saturating_sub(*up)] < BAND_MAX);
            stated.saturating_sub(light.count().max(off))
        } else if self.lightest.len() > stated + 1 {
            // Without a chassis, the rows below the reported row are the floor itself.
            return None;
        } else {
            stated.saturating_sub(off)
        };
        // Below the reported row, stop searching at the first significant drop or unreadable row.
        let passable = |row: &usize| *row < stated || self.rise(*row).is_some_and(|rise| rise > -1.0);
        let rows = (first..=stated + 2 * off).take_while(passable);
        rows.filter(|row| row + off >= stated || self.is_free_above(*row))
            .find_map(|row| self.step_at(row))
    }

    fn is_free_above(&self, row: usize) -> bool {
        self.lightest
            .get(row.saturating_sub(2))
            .is_some_and(|above| *above < FREE_MAX)
    }

    /// Returns the first row where the load thins out or the floor adds mass, defaulting to the last of `rows`.
    fn end_of_load(&self, rows: RangeInclusive<usize>) -> usize {
        let load = |row| {
            quantile(
                sampled(self.columns).filter_map(|column| self.frame.areal(self.raster, column, row)),
                0.6,
            )
        };
        let (first, last) = rows.into_inner();
        let Some(above) = load(first - 1) else { return first };
        let unchanged = THINNED * above..above + STEP_MIN + STEP_SHARE * above;
        (first..last)
            .find(|row| load(*row).is_none_or(|here| !unchanged.contains(&here)))
            .unwrap_or(last)
    }

    /// Returns whether `row` has a thin, dense line along most of the container.
    fn has_rail(&self, row: usize) -> bool {
        let contrast = |column| {
            let at = |row| self.frame.areal(self.raster, column, row);
            let beside = at(row.checked_sub(2)?)?.max(at(row + 2)?);
            (beside < VISIBLE_MAX).then_some(at(row)? - beside).or(Some(0.0))
        };
        quantile(sampled(self.columns).filter_map(contrast), 0.5).is_some_and(|contrast| contrast >= RAIL_MIN)
    }
}
