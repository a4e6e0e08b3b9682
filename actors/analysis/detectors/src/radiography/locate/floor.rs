//! Locates a container's floor: the last row that shows cargo without any of the floor's steel and timber.
//!
//! A fan beam projects the floor as a band between its far and near edges. The load region ends at the top of that
//! band.

use std::ops::{Range, RangeInclusive};

use super::roof::Skyline;
use super::{ContainerBody, Frame, MAX_AIR_MASS, Raster, View, mm_to_cells, quantile, sample_columns};

/// The minimum interior height of a container.
const HEIGHT_MIN_MM: f64 = 1_200.0;
/// Each row is summarised by this low quantile of its masses. The vehicle's underside is the first row where that value
/// is as light as air.
const PROFILE_QUANTILE: f32 = 0.1;
/// The deck (the top of the chassis, on which the container rests) lies at least this share of the way from the roof to
/// the underside of the vehicle.
const MIN_DECK_POSITION: f64 = 0.7;
/// The range of distances beyond a container's end in which the deck is measured.
const DECK_SEARCH_MM: (f64, f64) = (150.0, 600.0);
/// A rail's minimum areal mass in excess of the rows above and below, in g/cm².
const MIN_RAIL_CONTRAST: f32 = 2.0;
/// The expected floor position, as fractions of the distance from roof to deck. ISO 668 gives 0.92 in a parallel beam,
/// and a fan beam moves it towards the roof.
const FLOOR_POSITION_RANGE: (f64, f64) = (0.85, 0.94);
/// A floor edge that no goods obstruct may lie higher than expected: from this fraction of the distance from roof to
/// deck.
const MIN_VISIBLE_FLOOR_POSITION: f64 = 0.78;
/// Like `FLOOR_POSITION_RANGE`, for the far wall in a top view.
const WALL_POSITION_RANGE: (f64, f64) = (0.88, 0.95);
/// A row counts as unobstructed below this areal mass, in g/cm².
const MAX_UNOBSTRUCTED_MASS: f32 = 12.0;
/// A load thins out towards the floor's near edge. It ends where its mass drops below this fraction of the mass higher
/// up.
const THINNING_RATIO: f32 = 0.8;
/// The floor's edge appears as a step: an increase in mass within two rows. This is the fixed part of the required
/// increase, in g/cm².
const STEP_MIN: f32 = 4.0;
/// The required increase also includes this fraction of the mass above the step.
const STEP_SHARE: f32 = 0.1;
/// A light floor may spread the same rise over this height.
const RAMP_MM: f64 = 120.0;
/// Steps behind more than this mass in g/cm² are unreliable and ignored.
const MAX_RELIABLE_MASS: f32 = 110.0;
/// The tolerance for the floor position that the scanner reports.
const REPORTED_TOLERANCE_MM: f64 = 90.0;
/// The container rows that the scanner reports may include up to this much of the floor band.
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
    let underside = profile.low_quantiles.len();
    if underside < mm_to_cells(HEIGHT_MIN_MM, raster.cell_mm().1) {
        return None;
    }
    let row_at_fraction = |fraction: f64, total: usize| (fraction * total as f64).round() as usize;
    let plausible_decks = row_at_fraction(MIN_DECK_POSITION, underside)..underside;
    let deck_rows = find_deck_rows(raster, skyline, frame, combined_columns, &plausible_decks);
    let reported_row = reported_floor(raster, frame, columns)
        .filter(|reported_row| (underside / 2..=underside + 3).contains(reported_row));
    if let Some(reported_row) = reported_row {
        let reported_reaches_deck =
            view == View::Side && deck_rows.iter().max().is_some_and(|deck| reported_row + 1 >= *deck);
        match profile.step_near(reported_row) {
            Some(step) if step != reported_row => return Some((step, FloorSource::Detected)),
            None if reported_reaches_deck => {}
            _ => return Some((reported_row.min(underside), FloorSource::Reported)),
        }
    }
    let (base_row, position_range) = match view {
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
    let expected = row_at_fraction(position_range.0, base_row)..=row_at_fraction(position_range.1, base_row);
    let first = match view {
        View::Side => row_at_fraction(MIN_VISIBLE_FLOOR_POSITION, base_row),
        View::Above => *expected.start(),
    };
    // Only search unobstructed rows. Behind goods, a step may be another tier, a layer of pallets or the deck.
    let mut unobstructed = (first..=base_row).take_while(|row| profile.is_clear_above(*row));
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

/// Refines an estimated floor using the detected floor of `twin`, the other container on the same deck. If `body` has
/// an unobstructed edge at the level of the twin's floor, that edge becomes its floor.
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
    low_quantiles: Vec<f32>,
}

impl<'a> Profile<'a> {
    fn new(raster: &'a Raster, frame: Frame, columns: &'a Range<usize>) -> Self {
        let bottom = raster.rows() as f64 - frame.image_position(columns.start.midpoint(columns.end) as f64, 0.0).1;
        let mut low_quantiles: Vec<f32> = Vec::new();
        for row in 0..bottom.round() as usize {
            let row_masses = sample_columns(columns).filter_map(|column| frame.areal_mass(raster, column, row));
            // Rows without data repeat the previous value.
            let row_mass = quantile(row_masses, PROFILE_QUANTILE)
                .or(low_quantiles.last().copied())
                .unwrap_or(MAX_AIR_MASS);
            if row_mass < MAX_AIR_MASS / 2.0 && row >= mm_to_cells(HEIGHT_MIN_MM / 2.0, raster.cell_mm().1) {
                break;
            }
            low_quantiles.push(row_mass);
        }
        Self {
            raster,
            frame,
            columns,
            low_quantiles,
        }
    }

    /// Returns the increase from `row - 2` to `row`, relative to the minimum floor step.
    fn rise(&self, row: usize) -> Option<f32> {
        let above = *self
            .low_quantiles
            .get(row.checked_sub(2)?)
            .filter(|above| **above < MAX_RELIABLE_MASS)?;
        Some((self.low_quantiles.get(row)? - above) / (STEP_MIN + STEP_SHARE * above))
    }

    /// If a step ends at `row`, returns its first row.
    fn step_at(&self, row: usize) -> Option<usize> {
        self.rise(row).filter(|rise| *rise >= 1.0)?;
        let began_in_previous_row = self.rise(row - 1).is_some_and(|rise| rise >= 0.25);
        Some(row - usize::from(began_in_previous_row) - usize::from(!self.frame.is_level()))
    }

    /// If a gradual rise ends at `row`, returns its middle row. The band below must be too light to be a load on a
    /// floor.
    fn ramp_at(&self, row: usize) -> Option<usize> {
        let rows = mm_to_cells(RAMP_MM, self.raster.cell_mm().1);
        let (above, band) = (
            self.low_quantiles.get(row.checked_sub(rows)?)?,
            self.low_quantiles.get(row..row + rows)?,
        );
        let floor_mass_range = above + STEP_MIN..MAX_UNOBSTRUCTED_MASS;
        band.iter()
            .all(|areal_mass| floor_mass_range.contains(areal_mass))
            .then_some(row - rows / 2)
    }

    /// Returns the floor's edge if it is visible near the reported row.
    ///
    /// A low, flat load produces the same step as a floor. A large correction is therefore only made if the band is
    /// light enough to be a floor and has a chassis below it.
    fn step_near(&self, reported: usize) -> Option<usize> {
        let [tolerance, band] = [REPORTED_TOLERANCE_MM, BAND_MM].map(|mm| mm_to_cells(mm, self.raster.cell_mm().1));
        let first = if self.low_quantiles.len() > reported + 2 * tolerance {
            let light_rows = (1..=band).take_while(|rows_above| {
                self.low_quantiles[reported.saturating_sub(*rows_above)] < MAX_FLOOR_BAND_MASS
            });
            reported.saturating_sub(light_rows.count().max(tolerance))
        } else if self.low_quantiles.len() > reported + 1 {
            // Without a chassis, the rows below the reported row are the floor itself.
            return None;
        } else {
            reported.saturating_sub(tolerance)
        };
        // Below the reported row, stop searching at the first significant drop or unreadable row.
        let can_continue = |row: &usize| *row < reported || self.rise(*row).is_some_and(|rise| rise > -1.0);
        let rows = (first..=reported + 2 * tolerance).take_while(can_continue);
        rows.filter(|row| row + tolerance >= reported || self.is_clear_above(*row))
            .find_map(|row| self.step_at(row))
    }

    fn is_clear_above(&self, row: usize) -> bool {
        self.low_quantiles
            .get(row.saturating_sub(2))
            .is_some_and(|above| *above < MAX_UNOBSTRUCTED_MASS)
    }

    /// Returns the first row where the load thins out or the floor adds mass, defaulting to the last of `rows`.
    fn end_of_load(&self, rows: RangeInclusive<usize>) -> usize {
        let load_mass = |row| {
            quantile(
                sample_columns(self.columns).filter_map(|column| self.frame.areal_mass(self.raster, column, row)),
                0.6,
            )
        };
        let (first, last) = rows.into_inner();
        let Some(mass_above) = load_mass(first - 1) else {
            return first;
        };
        let steady_mass_range = THINNING_RATIO * mass_above..mass_above + STEP_MIN + STEP_SHARE * mass_above;
        (first..last)
            .find(|row| load_mass(*row).is_none_or(|mass| !steady_mass_range.contains(&mass)))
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
