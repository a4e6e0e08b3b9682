//! The floor of a container: the last row that shows load and nothing of the floor's steel and timber.
//!
//! A fan beam spreads the floor into a band, from its far edge to its near one. The load ends at the upper edge of that band.

use std::ops::Range;

use super::roof::Skyline;
use super::{AIR_MAX, Frame, Raster, View, cells, quantile, sampled};

/// A container is at least this high inside, millimetres.
const HEIGHT_MIN_MM: f64 = 1_200.0;
/// The lightest columns are this share of them; where they are air, the vehicle has ended.
const LIGHTEST: f32 = 0.1;
/// The deck of a chassis lies at least this share of the way from the roof to the underside of the vehicle.
const DECK_SHARE_MIN: f64 = 0.7;
/// The deck is seen beside the box between these distances from its end, millimetres.
const BESIDE_MM: (f64, f64) = (150.0, 600.0);
/// A rail is heavier than the rows above and below it by this much, g/cm².
const RAIL_MIN: f32 = 2.0;
/// The floor lies at least this share of the way from the roof to the deck, and usually at the second: 0.92 by ISO 668 in a
/// parallel beam, and less in a fan beam.
const FLOOR_SHARE_MIN: f64 = 0.78;
const FLOOR_SHARE: f64 = 0.89;
/// From above, the far wall lies at least this share of the way across, and usually at the second.
const WALL_SHARE_MIN: f64 = 0.88;
const WALL_SHARE: f64 = 0.96;
/// The floor adds at least this much within two rows, g/cm², and this share of what lies above it.
const STEP_MIN: f32 = 4.0;
const STEP_SHARE: f32 = 0.1;
/// Behind more than this, g/cm², no step is trusted.
const VISIBLE_MAX: f32 = 110.0;
/// The stated rows may be this far off, millimetres.
const STATED_OFF_MM: f64 = 200.0;

/// How the floor is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::radiography) enum Floor {
    /// The scanner states it, and the image does not contradict that.
    Stated,
    /// Its edge is visible.
    Seen,
    /// The load hides it, and it is estimated from the chassis.
    Estimated,
}

/// The rows from the first of the frame to the floor; none if what is under the roof is too low for a container.
pub(super) fn find(
    raster: &Raster,
    skyline: &Skyline,
    frame: Frame,
    columns: &Range<usize>,
    view: View,
) -> Option<(usize, Floor)> {
    let profile = Profile::of(raster, frame, columns);
    let underside = profile.lightest.len();
    if underside < cells(HEIGHT_MIN_MM, raster.cell_mm().1) {
        return None;
    }
    let share = |share: f64, of: usize| (share * of as f64).round() as usize;
    let decks = share(DECK_SHARE_MIN, underside)..underside;
    let beside = decks_beside(raster, skyline, frame, columns, &decks);
    if let Some(stated) = stated_floor(raster, frame, columns) {
        let reach = cells(STATED_OFF_MM, raster.cell_mm().1);
        if (share(0.5, underside)..=underside + reach).contains(&stated) {
            let on_deck = view == View::Side && beside.iter().max().is_some_and(|deck| stated + 1 >= *deck);
            match profile.step_near(stated, reach) {
                Some(step) if step != stated => return Some((step, Floor::Seen)),
                None if on_deck => {}
                _ => return Some((stated.min(underside), Floor::Stated)),
            }
        }
    }
    let (lowest, least, usual) = match view {
        View::Above => (underside, WALL_SHARE_MIN, WALL_SHARE),
        View::Side => {
            // Each of these can mislead: a headboard, the frame of the tractor, a lower flange.
            let mut found = beside;
            found.extend(decks.clone().find(|row| profile.has_rail(*row)));
            found.sort_unstable();
            let middle = |found: &[usize]| Some(found.get(found.len() / 2)?.midpoint(found[(found.len() - 1) / 2]));
            (middle(&found).unwrap_or(underside), FLOOR_SHARE_MIN, FLOOR_SHARE)
        }
    };
    // Where a dense load thins out towards the near edge of the floor, the first step is already the deck.
    let plausible = |row: &usize| *row <= share(usual.midpoint(1.0), lowest) || profile.is_flat_above(*row);
    let step = (share(least, lowest)..=lowest)
        .filter(plausible)
        .find_map(|row| profile.step_at(row));
    Some(step.map_or((share(usual, lowest), Floor::Estimated), |row| (row, Floor::Seen)))
}

/// The last stated row in the frame, where the box is lowest.
fn stated_floor(raster: &Raster, frame: Frame, columns: &Range<usize>) -> Option<usize> {
    let top = |column: usize| frame.in_image(column as f64, 0.0).1;
    let rows = raster.stated_rows()?.end as f64 - top(columns.start).max(top(columns.end));
    Some(rows.round() as usize)
}

/// The rows of the frame at which the chassis begins beyond each end of the box, if they are among the plausible ones.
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

/// The rows of a box from the roof to the underside of the vehicle.
struct Profile<'a> {
    raster: &'a Raster,
    frame: Frame,
    columns: &'a Range<usize>,
    /// The areal mass of the lightest columns in each row, g/cm².
    lightest: Vec<f32>,
}

impl<'a> Profile<'a> {
    fn of(raster: &'a Raster, frame: Frame, columns: &'a Range<usize>) -> Self {
        let bottom = raster.rows() as f64 - frame.in_image(columns.start.midpoint(columns.end) as f64, 0.0).1;
        let mut lightest: Vec<f32> = Vec::new();
        for row in 0..bottom.round() as usize {
            let along = sampled(columns).filter_map(|column| frame.areal(raster, column, row));
            // Rows that were lost are like the last one before them.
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

    /// The change over the two rows up to this one, in units of the least step.
    fn rise(&self, row: usize) -> Option<f32> {
        let above = *self
            .lightest
            .get(row.checked_sub(2)?)
            .filter(|above| **above < VISIBLE_MAX)?;
        Some((self.lightest.get(row)? - above) / (STEP_MIN + STEP_SHARE * above))
    }

    /// The first row of a step that is complete at this one.
    fn step_at(&self, row: usize) -> Option<usize> {
        self.rise(row).filter(|rise| *rise >= 1.0)?;
        let begun = self.rise(row - 1).is_some_and(|rise| rise >= 0.25);
        Some(row - usize::from(begun) - usize::from(!self.frame.is_level()))
    }

    /// The first step within reach of a row. One further down counts only if nothing else changes on the way to it.
    fn step_near(&self, stated: usize, reach: usize) -> Option<usize> {
        let passable = |row: &usize| *row < stated || self.rise(*row).is_some_and(|rise| rise > -1.0);
        let rows = stated.saturating_sub(reach)..=stated + reach;
        rows.take_while(passable).find_map(|row| self.step_at(row))
    }

    fn is_flat_above(&self, row: usize) -> bool {
        (2..6).all(|up| self.rise(row.saturating_sub(up)).is_some_and(|rise| rise.abs() < 0.5))
    }

    /// Whether a thin, heavy line runs along most of the box in this row.
    fn has_rail(&self, row: usize) -> bool {
        let contrast = |column| {
            let at = |row| self.frame.areal(self.raster, column, row);
            let beside = at(row.checked_sub(2)?)?.max(at(row + 2)?);
            (beside < VISIBLE_MAX).then_some(at(row)? - beside).or(Some(0.0))
        };
        quantile(sampled(self.columns).filter_map(contrast), 0.5).is_some_and(|contrast| contrast >= RAIL_MIN)
    }
}
