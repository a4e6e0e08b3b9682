//! Locates the refrigeration unit: machinery that fills one end of a container up to the roof, with a bulkhead behind
//! it.

use std::ops::Range;

use super::ends::{END_FRAME_MIN_MM, column_at_depth, headroom_mass};
use super::{Bulkhead, ContainerBody, Raster, Side, View, mm_to_cells, quantile};

/// The range of distances from the container's end that every unit fills with machinery.
const CORE_MM: (f64, f64) = (200.0, 400.0);
/// The range of distances from the end in which the bulkhead may lie.
const BULKHEAD_MM: (f64, f64) = (400.0, 850.0);
/// The range of distances from the end in which the cargo space is sampled.
const CARGO_MM: (f64, f64) = (900.0, 1_800.0);
/// The range of distances from the end in which a fan motor may lie.
const MOTOR_MM: (f64, f64) = (120.0, 450.0);
/// The minimum ratio of a fan motor's mass to that of its surroundings.
const MIN_MOTOR_RATIO: f32 = 1.25;
/// The assumed depth of a unit whose bulkhead is not visible.
const DEFAULT_DEPTH_MM: f64 = 560.0;
/// A bulkhead must exceed the mass of the cargo space by this much, in g/cm². Both are measured just below the roof.
const MIN_BULKHEAD_EXCESS: f32 = 2.5;
/// An excess of this much, in g/cm², cannot be just the gusset (corner plate) of an unrefrigerated container.
const EVIDENT_BULKHEAD_EXCESS: f32 = 5.0;
/// A bulkhead's minimum excess in a top view, where the beam traverses its full height, in g/cm².
const MIN_BULKHEAD_EXCESS_TOP_VIEW: f32 = 15.0;
const MAX_BULKHEAD_WIDTH_MM: f64 = 130.0;
/// The range of median areal mass for machinery, which is mostly air, in g/cm². Goods behind a false wall are heavier.
const MACHINERY_MASS: std::ops::RangeInclusive<f32> = 12.0..=60.0;
/// Machinery is vertically uneven: the mass ratio of its heavy rows to its light rows is at least this value.
const MIN_ROW_RATIO: f32 = 1.8;
/// The ratio of heavy to light rows that is needed to accept an undeclared unit in a top view, where a stack of mixed
/// goods looks similar.
const EVIDENT_ROW_RATIO: f32 = 3.5;
/// Score multiplier for an end with visible machinery. It is small because packets of contraband can hide the
/// machinery.
const MACHINERY_BONUS: f32 = 2.0;

/// A possible refrigeration unit.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct ReeferUnit {
    pub(in crate::radiography) side: Side,
    /// The columns from just past the corner post to just past the bulkhead.
    pub(in crate::radiography) columns: Range<usize>,
    /// Whether the evidence is strong enough to accept the unit even if no reefer is declared.
    pub(in crate::radiography) evident: bool,
    /// `None` if the bulkhead is not clear enough to search the air duct.
    pub(in crate::radiography) bulkhead: Option<Bulkhead>,
}

/// A candidate unit at one end of a container.
struct UnitCandidate {
    unit: ReeferUnit,
    /// The candidate's contrast, in g/cm².
    excess: f32,
}

impl ReeferUnit {
    /// Returns the most likely unit at the containers' outer ends.
    pub(super) fn find(
        raster: &Raster,
        [left, right]: [&ContainerBody; 2],
        cab: Option<Side>,
        view: View,
    ) -> Option<Self> {
        let coarse_unit = Self::find_coarse(raster, [left, right], cab, view);
        let ends = [(Side::Left, left), (Side::Right, right)].map(|(side, body)| ContainerEnd { raster, body, side });
        let bulkheads = ends.iter().filter(|end| {
            // `Bulkhead::find` is precise but slow, so only run it at plausible ends.
            view == View::Side
                && (coarse_unit.as_ref().is_some_and(|unit| unit.side == end.side) || end.may_have_fan_motor())
        });
        let bulkheads = bulkheads.filter_map(|end| {
            let bulkhead = Bulkhead::find(raster, end.body, end.side)?;
            let evident_at_other_end = coarse_unit
                .as_ref()
                .is_some_and(|unit| unit.evident && unit.side != end.side);
            (bulkhead.is_evident() || !evident_at_other_end).then_some((end, bulkhead))
        });
        let Some((end, bulkhead)) = bulkheads.max_by(|a, b| a.1.contrast().total_cmp(&b.1.contrast())) else {
            return coarse_unit;
        };
        let coarse_unit = coarse_unit.filter(|unit| unit.side == end.side && (unit.evident || !bulkhead.is_evident()));
        let depth = mm_to_cells(bulkhead.depth_mm(), raster.cell_mm().0);
        let unit = coarse_unit.unwrap_or_else(|| end.build_unit(Some(depth), bulkhead.is_evident()));
        Some(Self {
            bulkhead: Some(bulkhead),
            ..unit
        })
    }

    fn find_coarse(raster: &Raster, [left, right]: [&ContainerBody; 2], cab: Option<Side>, view: View) -> Option<Self> {
        let ends = [(Side::Left, left), (Side::Right, right)].into_iter();
        let candidates = ends.filter_map(|(side, body)| {
            let end = ContainerEnd { raster, body, side };
            let candidate = match view {
                View::Side => end
                    .detect_in_side_view()
                    .filter(|found| found.unit.evident || cab.is_none_or(|cab| cab == side)),
                // Only check the front. If no cab is visible, that is the left end, because the front passes the beam
                // first.
                View::Above => (side == cab.unwrap_or(Side::Left)).then(|| end.detect_in_top_view())?,
            }?;
            // The gusset behind the doors has as much contrast as a bulkhead, but no machinery next to it.
            let weight = if end.shows_machinery() { MACHINERY_BONUS } else { 1.0 };
            Some((
                (candidate.unit.evident, !end.is_too_light()),
                weight * candidate.excess,
                candidate.unit,
            ))
        });
        let best = candidates.max_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
        best.map(|(_, _, unit)| unit)
    }

    /// Returns the assumed position of an undetected unit. This is the front, unless the front is too light to contain
    /// machinery and the rear is not.
    pub(super) fn at_default_position(raster: &Raster, [left, right]: [&ContainerBody; 2], front: Side) -> Self {
        let mut ends =
            [(Side::Left, left), (Side::Right, right)].map(|(side, body)| ContainerEnd { raster, body, side });
        if front == Side::Right {
            ends.reverse();
        }
        ends[usize::from(ends[0].is_too_light() && !ends[1].is_too_light())].build_unit(None, false)
    }
}

/// One end of a container. Depths are measured inwards from it, in columns.
struct ContainerEnd<'a> {
    raster: &'a Raster,
    body: &'a ContainerBody,
    side: Side,
}

impl ContainerEnd<'_> {
    fn detect_in_side_view(&self) -> Option<UnitCandidate> {
        let mass_below_roof = |depth| headroom_mass(self.raster, self.body, self.side, depth);
        let cargo_quantile = |share| quantile(self.depths(CARGO_MM).filter_map(mass_below_roof), share);
        let has_machinery = self.shows_machinery();
        let cargo_mass = cargo_quantile(0.75)?;
        let profile: Vec<f32> = self
            .depths(BULKHEAD_MM)
            .map_while(|depth| Some(mass_below_roof(depth)? - cargo_mass))
            .collect();
        let excess = profile.iter().copied().reduce(f32::max)?;
        // Mass that extends past the maximum unit depth is cargo.
        let last_heavy_index = profile
            .iter()
            .rposition(|value| *value > excess / 3.0)
            .filter(|last_heavy_index| last_heavy_index + 1 < profile.len());
        let Some(last_heavy_index) = last_heavy_index.filter(|_| excess >= MIN_BULKHEAD_EXCESS) else {
            // A load that reaches the roof hides the bulkhead, and is heavier than the unit.
            let excess =
                (quantile(self.depths(CORE_MM).filter_map(mass_below_roof), 0.5)? - cargo_quantile(0.25)?).abs();
            return (has_machinery && excess >= MIN_BULKHEAD_EXCESS).then(|| UnitCandidate {
                unit: self.build_unit(None, false),
                excess,
            });
        };
        // A real bulkhead is thin, whereas cargo that resembles one is as thick as a carton.
        let width = profile.iter().filter(|value| **value > excess / 2.0).count();
        let thin = width <= mm_to_cells(MAX_BULKHEAD_WIDTH_MM, self.raster.cell_mm().0);
        let bulkhead_depth = self.depths(BULKHEAD_MM).start + last_heavy_index;
        (thin || has_machinery).then(|| UnitCandidate {
            unit: self.build_unit(Some(bulkhead_depth), excess >= EVIDENT_BULKHEAD_EXCESS && has_machinery),
            excess,
        })
    }

    /// A top view does not show the free space below the roof, so the bulkhead is detected as the first wall-to-wall
    /// structure behind the machinery.
    fn detect_in_top_view(&self) -> Option<UnitCandidate> {
        let rows = self.body.rows;
        let wall_to_wall_mass = |depth| {
            quantile(
                (rows / 10..rows - rows / 10).filter_map(|row| self.areal_mass(depth, row)),
                0.1,
            )
        };
        let core = quantile(self.depths(CORE_MM).filter_map(wall_to_wall_mass), 0.5)?;
        let mut excesses = self
            .depths(BULKHEAD_MM)
            .filter_map(|depth| Some((depth, wall_to_wall_mass(depth)? - core)));
        let (bulkhead, excess) = excesses.find(|(_, excess)| *excess >= MIN_BULKHEAD_EXCESS_TOP_VIEW)?;
        self.resembles_machinery(0..rows, MIN_ROW_RATIO).then(|| UnitCandidate {
            unit: self.build_unit(Some(bulkhead), self.resembles_machinery(0..rows, EVIDENT_ROW_RATIO)),
            excess,
        })
    }

    /// Returns whether the upper half has a dense spot that could be a fan motor.
    fn may_have_fan_motor(&self) -> bool {
        let (column_offset, row_offset) = (
            mm_to_cells(90.0, self.raster.cell_mm().0),
            mm_to_cells(150.0, self.raster.cell_mm().1),
        );
        let is_spot = |depth: usize, row: usize| {
            let neighbour_limit = self
                .areal_mass(depth, row)
                .map(|mass| (mass - MIN_BULKHEAD_EXCESS) / MIN_MOTOR_RATIO);
            let around = [
                (depth, row + row_offset),
                (depth - column_offset, row),
                (depth + column_offset, row),
                (depth, row - row_offset),
            ];
            around
                .iter()
                .all(|&(depth, row)| self.areal_mass(depth, row) < neighbour_limit)
        };
        self.depths(MOTOR_MM)
            .any(|depth| (row_offset..self.body.rows / 2).any(|row| is_spot(depth, row)))
    }

    /// Returns whether this end is too light to contain machinery.
    fn is_too_light(&self) -> bool {
        let cells = self
            .depths(CORE_MM)
            .flat_map(|depth| (0..self.body.rows).map(move |row| (depth, row)));
        quantile(cells.filter_map(|(depth, row)| self.areal_mass(depth, row)), 0.5)
            .is_some_and(|median| median < *MACHINERY_MASS.start())
    }

    /// Checks for machinery in a side view. Skips the top rows, where a fan beam only crosses a corner of the
    /// container.
    fn shows_machinery(&self) -> bool {
        self.resembles_machinery(self.body.rows / 4..self.body.rows, MIN_ROW_RATIO)
    }

    fn resembles_machinery(&self, rows: Range<usize>, min_ratio: f32) -> bool {
        let depths = self.depths(CORE_MM);
        let row_mean = |row| {
            Some(
                depths
                    .clone()
                    .map(|depth| self.areal_mass(depth, row))
                    .sum::<Option<f32>>()?
                    / depths.len() as f32,
            )
        };
        let core: Vec<f32> = rows.filter_map(row_mean).collect();
        match [0.1, 0.5, 0.9].map(|share| quantile(core.iter().copied(), share)) {
            [Some(light), Some(median), Some(heavy)] => MACHINERY_MASS.contains(&median) && heavy >= min_ratio * light,
            _ => false,
        }
    }

    /// Builds a unit with its bulkhead at the given depth, or at the default depth.
    fn build_unit(&self, bulkhead: Option<usize>, evident: bool) -> ReeferUnit {
        let cell_mm = self.raster.cell_mm().0;
        // Include one extra column, since the bulkhead may straddle two.
        let depth = bulkhead.unwrap_or(mm_to_cells(DEFAULT_DEPTH_MM, cell_mm)) + 2;
        let (post_columns, Range { start, end }) =
            ((END_FRAME_MIN_MM / cell_mm).ceil() as usize, self.body.columns.clone());
        ReeferUnit {
            side: self.side,
            columns: match self.side {
                Side::Left => start + post_columns..start + depth,
                Side::Right => end - depth..end - post_columns,
            },
            evident,
            bulkhead: None,
        }
    }

    fn depths(&self, (from_mm, to_mm): (f64, f64)) -> Range<usize> {
        let cell_mm = self.raster.cell_mm().0;
        mm_to_cells(from_mm, cell_mm)..mm_to_cells(to_mm, cell_mm)
    }

    fn areal_mass(&self, depth: usize, row: usize) -> Option<f32> {
        self.body
            .frame
            .areal_mass(self.raster, column_at_depth(&self.body.columns, self.side, depth), row)
    }
}
