//! Locates a container's floor: the last row that shows cargo without any of the floor's steel and timber.
//!
//! A fan beam projects the floor as a band between its far and near edges. The load region ends at the top of that
//! band.

use std::ops::{Range, RangeInclusive};

use super::roof::Skyline;
use super::{ContainerBody, Frame, MAX_AIR_MASS, Raster, View, mm_to_cells, quantile, sample_columns};

/// The minimum interior height of a container.
const HEIGHT_MIN_MM: f64 = 1_200.0;
/// Each row is summarised by this low quantile. The vehicle's underside is the first row where the quantile is air.
const PROFILE_QUANTILE: f32 = 0.1;
/// The deck of a chassis lies at least this share of the way from the roof to the underside of the vehicle.
const MIN_DECK_POSITION: f64 = 0.7;
/// The range of distances beyond a container's end in which the deck is measured.
const DECK_SEARCH_MM: (f64, f64) = (150.0, 600.0);
/// A rail's minimum areal mass in excess of the rows above and below, in g/cm².
const MIN_RAIL_CONTRAST: f32 = 2.0;
/// The expected floor position, as fractions of the distance from roof to deck. ISO 668 gives 0.92 in a parallel beam,
/// and a fan beam moves it towards the roof. An unobstructed edge is accepted from `MIN_VISIBLE_FLOOR_POSITION`.
const FLOOR_POSITION_RANGE: (f64, f64) = (0.85, 0.94);
const MIN_VISIBLE_FLOOR_POSITION: f64 = 0.78;
/// Like `FLOOR_POSITION_RANGE`, for the far wall in a top view.
const WALL_POSITION_RANGE: (f64, f64) = (0.88, 0.95);
/// A row counts as unobstructed below this areal mass, in g/cm².
const MAX_UNOBSTRUCTED_MASS: f32 = 12.0;
/// A load thins out towards the floor's near edge. It ends where its mass drops below this fraction.
const THINNING_RATIO: f32 = 0.8;
/// A floor edge rises within two rows by at least this mass in g/cm², plus `STEP_SHARE` times the mass above it.
const STEP_MIN: f32 = 4.0;
const STEP_SHARE: f32 = 0.1;
/// A light floor may spread the same rise over this height.
const RAMP_MM: f64 = 120.0;
/// Steps behind more than this mass in g/cm² are unreliable and ignored.
const MAX_RELIABLE_MASS: f32 = 110.0;
/// Tolerance for the rows reported by the scanner. They may also include up to `BAND_MM` of the floor band.
const REPORTED_TOLERANCE_MM: f64 = 90.0;
const BAND_MM: f64 = 330.0;
/// The maximum mass of the floor band, in g/cm². Anything heavier is a low load.
const MAX_FLOOR_BAND_MASS: f32 = 70.0;
/// How far a floor edge may end below the floor of the other container on the chassis.
const TWIN_TOLERANCE_MM: f64 = 90.0;

/// How the floor's position was determined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::radiography) enum FloorSource {
    /// Reported by the scanner, and consistent with the image.
    Reported,
    /// Detected from the floor's edge in the image.
    Detected,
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
    combined_columns: &Range<usize>,
    view: View,
) -> Option<(usize, FloorSource)> {
    let profile = Profile::new(raster, frame, columns);
    let underside = profile.lightest.len();
    if underside < mm_to_cells(HEIGHT_MIN_MM, raster.cell_mm().1) {
        return None;
    }
    let share = |share: f64, total: usize| (share * total as f64).round() as usize;
    let plausible_decks = share(MIN_DECK_POSITION, underside)..underside;
    let deck_rows = find_deck_rows(raster, skyline, frame, combined_columns, &plausible_decks);
    let reported =
        reported_floor(raster, frame, columns).filter(|reported| (underside / 2..=underside + 3).contains(reported));
    if let Some(reported) = reported {
        let on_deck = view == View::Side && deck_rows.iter().max().is_some_and(|deck| reported + 1 >= *deck);
        match profile.step_near(reported) {
            Some(step) if step != reported => return Some((step, FloorSource::Detected)),
            None if on_deck => {}
            _ => return Some((reported.min(underside), FloorSource::Reported)),
        }
    }
    let (lowest, position_range) = match view {
        View::Above => (underside, WALL_POSITION_RANGE),
        View::Side => {
            // Take the median, since any one estimate may be a headboard, the tractor's frame or a layer of pallets.
            let mut estimates = deck_rows;
            estimates.extend(plausible_decks.clone().find(|row| profile.has_rail(*row)));
            estimates.sort_unstable();
            (
                estimates.get(estimates.len() / 2).copied().unwrap_or(underside),
                FLOOR_POSITION_RANGE,
            )
        }
    };
    let expected = share(position_range.0, lowest)..=share(position_range.1, lowest);
    let first = match view {
        View::Side => share(MIN_VISIBLE_FLOOR_POSITION, lowest),
        View::Above => *expected.start(),
    };
    // Only search unobstructed rows. Behind goods, a step may be another tier, a layer of pallets or the deck.
    let mut unobstructed = (first..=lowest).take_while(|row| profile.is_clear_above(*row));
    let edge = |row| {
        profile
            .step_at(row)
            .or_else(|| profile.ramp_at(row).filter(|_| view == View::Side))
    };
    Some(match unobstructed.find_map(edge) {
        Some(row) => (row, FloorSource::Detected),
        None if view == View::Above => (*expected.end(), FloorSource::Estimated),
        None => (profile.end_of_load(expected), FloorSource::Estimated),
    })
}

/// Refines an estimated floor using the detected floor of `twin`, which shares the deck. Accepts an unobstructed edge
/// at the same level.
pub(super) fn align_with_twin(raster: &Raster, body: &mut ContainerBody, twin: &ContainerBody) {
    if (body.floor_source, twin.floor_source) != (FloorSource::Estimated, FloorSource::Detected) {
        return;
    }
    let joint = body.columns.start.max(twin.columns.start) as f64;
    let level = (twin.frame.image_position(joint, twin.rows as f64).1 - body.frame.image_position(joint, 0.0).1).round()
        as usize;
    let (profile, tolerance) = (
        Profile::new(raster, body.frame, &body.columns),
        mm_to_cells(TWIN_TOLERANCE_MM, raster.cell_mm().1),
    );
    // An edge above that level may be the top of a thin load.
    let mut unobstructed = (level..=level + tolerance).take_while(|row| profile.is_clear_above(*row));
    if let Some(row) = unobstructed.find_map(|row| profile.step_at(row)) {
        (body.rows, body.floor_source) = (row.max(level), FloorSource::Detected);
    }
}

/// Converts the scanner's reported floor row to frame coordinates at the container's midpoint.
fn reported_floor(raster: &Raster, frame: Frame, columns: &Range<usize>) -> Option<usize> {
    let top = frame.image_position(columns.start.midpoint(columns.end) as f64, 0.0).1;
    Some((raster.reported_rows()?.end as f64 - top).round() as usize)
}

/// Returns the frame row of the chassis deck beyond each end, omitting rows outside `plausible`.
fn find_deck_rows(
    raster: &Raster,
    skyline: &Skyline,
    frame: Frame,
    columns: &Range<usize>,
    plausible: &Range<usize>,
) -> Vec<usize> {
    let (near, far) = (
        mm_to_cells(DECK_SEARCH_MM.0, raster.cell_mm().0),
        mm_to_cells(DECK_SEARCH_MM.1, raster.cell_mm().0),
    );
    let left = columns.start.saturating_sub(far)..columns.start.saturating_sub(near);
    let deck = |beside: Range<usize>| {
        let depth =
            |column| Some((skyline.top_row(column)? as f64 - frame.image_position(column as f64, 0.0).1) as f32);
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
    fn new(raster: &'a Raster, frame: Frame, columns: &'a Range<usize>) -> Self {
        let bottom = raster.rows() as f64 - frame.image_position(columns.start.midpoint(columns.end) as f64, 0.0).1;
        let mut lightest: Vec<f32> = Vec::new();
        for row in 0..bottom.round() as usize {
            let row_masses = sample_columns(columns).filter_map(|column| frame.areal_mass(raster, column, row));
            // Lost rows repeat the previous value.
            let light = quantile(row_masses, PROFILE_QUANTILE)
                .or(lightest.last().copied())
                .unwrap_or(MAX_AIR_MASS);
            if light < MAX_AIR_MASS / 2.0 && row >= mm_to_cells(HEIGHT_MIN_MM / 2.0, raster.cell_mm().1) {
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
            .filter(|above| **above < MAX_RELIABLE_MASS)?;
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
        let rows = mm_to_cells(RAMP_MM, self.raster.cell_mm().1);
        let (above, band) = (
            self.lightest.get(row.checked_sub(rows)?)?,
            self.lightest.get(row..row + rows)?,
        );
        let light = above + STEP_MIN..MAX_UNOBSTRUCTED_MASS;
        band.iter().all(|areal| light.contains(areal)).then_some(row - rows / 2)
    }

    /// Returns the floor's edge if it is visible near the reported row.
    ///
    /// A low, flat load produces the same step as a floor. A large correction is therefore only made if the band is
    /// light enough to be a floor and has a chassis below it.
    fn step_near(&self, reported: usize) -> Option<usize> {
        let [tolerance, band] = [REPORTED_TOLERANCE_MM, BAND_MM].map(|mm| mm_to_cells(mm, self.raster.cell_mm().1));
        let first = if self.lightest.len() > reported + 2 * tolerance {
            let light = (1..=band).take_while(|up| self.lightest[reported.saturating_sub(*up)] < MAX_FLOOR_BAND_MASS);
            reported.saturating_sub(light.count().max(tolerance))
        } else if self.lightest.len() > reported + 1 {
            // Without a chassis, the rows below the reported row are the floor itself.
            return None;
        } else {
            reported.saturating_sub(tolerance)
        };
        // Below the reported row, stop searching at the first significant drop or unreadable row.
        let passable = |row: &usize| *row < reported || self.rise(*row).is_some_and(|rise| rise > -1.0);
        let rows = (first..=reported + 2 * tolerance).take_while(passable);
        rows.filter(|row| row + tolerance >= reported || self.is_clear_above(*row))
            .find_map(|row| self.step_at(row))
    }

    fn is_clear_above(&self, row: usize) -> bool {
        self.lightest
            .get(row.saturating_sub(2))
            .is_some_and(|above| *above < MAX_UNOBSTRUCTED_MASS)
    }

    /// Returns the first row where the load thins out or the floor adds mass, defaulting to the last of `rows`.
    fn end_of_load(&self, rows: RangeInclusive<usize>) -> usize {
        let load = |row| {
            quantile(
                sample_columns(self.columns).filter_map(|column| self.frame.areal_mass(self.raster, column, row)),
                0.6,
            )
        };
        let (first, last) = rows.into_inner();
        let Some(above) = load(first - 1) else { return first };
        let unchanged = THINNING_RATIO * above..above + STEP_MIN + STEP_SHARE * above;
        (first..last)
            .find(|row| load(*row).is_none_or(|mass| !unchanged.contains(&mass)))
            .unwrap_or(last)
    }

    /// Returns whether `row` has a thin, dense line along most of the container.
    fn has_rail(&self, row: usize) -> bool {
        let contrast = |column| {
            let at = |row| self.frame.areal_mass(self.raster, column, row);
            let beside = at(row.checked_sub(2)?)?.max(at(row + 2)?);
            (beside < MAX_RELIABLE_MASS).then_some(at(row)? - beside).or(Some(0.0))
        };
        quantile(sample_columns(self.columns).filter_map(contrast), 0.5)
            .is_some_and(|contrast| contrast >= MIN_RAIL_CONTRAST)
    }
}
