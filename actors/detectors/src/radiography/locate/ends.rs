//! The ends of a container: their lean, corner posts and doors, and the refrigeration unit.

use std::ops::Range;

use super::roof::{Roof, regression};
use super::{AIR_MAX, Body, Frame, Raster, Side, View, cells, quantile, sampled};

/// At each end, doors, front wall and corner posts stand in the way for at least this far, and at most that far, millimetres.
pub(in crate::radiography) const END_MM: f64 = 120.0;
const END_MAX_MM: f64 = 300.0;
/// A post is heavier than the walls by at least this much, g/cm².
const POST_MIN: f32 = 4.0;
/// Doors with their frame and bars are at least this many times as heavy as a front wall.
const DOOR_RATIO: f32 = 1.5;
/// A leaning end is followed this far to either side, millimetres.
const LEAN_REACH_MM: f64 = 300.0;
/// The headroom, which loads leave free, is this share of the height.
const HEADROOM_SHARE: f64 = 0.08;
/// The upper part of a refrigeration unit, with fans and evaporator, is this share of the height.
const EVAPORATOR_SHARE: f64 = 0.3;
/// A refrigeration unit surely fills these distances from the end, ends within these, and is compared with those, millimetres.
const UNIT_CORE_MM: (f64, f64) = (200.0, 420.0);
const UNIT_DEPTH_MM: (f64, f64) = (420.0, 900.0);
const BEHIND_UNIT_MM: (f64, f64) = (900.0, 1_400.0);
/// A unit is heavier than what is behind it by at least this much, g/cm². With the second it is no gusset of a dry box.
const UNIT_MIN: f32 = 2.5;
const UNIT_EVIDENT: f32 = 6.0;

/// Columns that the ends move to the right in each row; 0 unless the box is tilted and its ends agree.
pub(super) fn lean(raster: &Raster, frame: Frame, columns: &Range<usize>, rows: usize) -> f64 {
    if frame.is_level() {
        return 0.0;
    }
    let reach = cells(LEAN_REACH_MM, raster.cell_mm().0);
    let of_end = |outwards: Vec<usize>| {
        let edge = |row| {
            let is_air = |column: &&usize| frame.areal(raster, **column, row).is_some_and(|areal| areal < AIR_MAX);
            Some((row as f64, *outwards.iter().find(is_air)? as f64))
        };
        let points: Vec<_> = (0..rows * 3 / 4).filter_map(edge).collect();
        regression(&points)
            .filter(|_| points.len() * 2 > rows)
            .map(|(_, lean)| lean)
    };
    let left = of_end(
        (columns.start.saturating_sub(reach)..columns.start + reach)
            .rev()
            .collect(),
    );
    let right = of_end((columns.end - reach..columns.end + reach).collect());
    let lean = match (left, right) {
        (Some(left), Some(right)) => left.midpoint(right),
        (one, other) => one.or(other).unwrap_or(0.0),
    };
    // A box that is turned leans against the slope of its roof.
    if lean * frame.slope < 0.0 { lean } else { 0.0 }
}

/// The columns between the corner posts.
pub(super) fn interior(raster: &Raster, frame: Frame, roof: &Roof, rows: usize) -> Option<Range<usize>> {
    let (columns, cell_mm) = (&roof.columns, raster.cell_mm().0);
    // A post runs from roof to floor, which a load does not.
    let lightest = |column| {
        quantile(
            (0..rows).step_by(2).filter_map(|row| frame.areal(raster, column, row)),
            0.05,
        )
    };
    let walls = quantile(sampled(columns).step_by(4).filter_map(lightest), 0.5)?;
    let is_post = |column| lightest(column).is_some_and(|areal| areal > walls + POST_MIN);
    let (least, most) = ((END_MM / cell_mm).ceil() as usize, cells(END_MAX_MM, cell_mm));
    let depth = |side| {
        let posts = (least..most).take_while(|depth| is_post(inward(columns, side, *depth)));
        least + posts.count()
    };
    // The last column that has come is no end unless it shows one.
    let right = roof.ends_seen[1] || (0..least).any(|depth| is_post(inward(columns, Side::Right, depth)));
    Some(columns.start + depth(Side::Left)..columns.end - if right { depth(Side::Right) } else { 0 })
}

/// The end that is clearly the lighter one in the headroom.
pub(super) fn away_from_doors(raster: &Raster, body: &Body) -> Option<Side> {
    let mass = |side| -> f32 {
        let columns = (0..cells(END_MAX_MM, raster.cell_mm().0)).map(|depth| inward(&body.columns, side, depth));
        let rows = 0..(HEADROOM_SHARE * body.rows as f64) as usize;
        let down = |column| {
            rows.clone()
                .filter_map(move |row| body.frame.areal(raster, column, row))
        };
        columns.flat_map(down).sum()
    };
    let (left, right) = (mass(Side::Left), mass(Side::Right));
    let clear = body.whole && left.max(right) > DOOR_RATIO * left.min(right);
    clear.then_some(if left < right { Side::Left } else { Side::Right })
}

/// The column that is so many in from an end.
fn inward(columns: &Range<usize>, side: Side, depth: usize) -> usize {
    match side {
        Side::Left => columns.start + depth,
        Side::Right => columns.end - 1 - depth,
    }
}

/// Machinery that fills an end of a box up to its roof.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Unit {
    pub(in crate::radiography) side: Side,
    /// From behind the corner post to the bulkhead.
    pub(in crate::radiography) columns: Range<usize>,
    /// It is taken for a refrigeration unit even if the type of the container is not known.
    pub(in crate::radiography) evident: bool,
    /// How much heavier it is than what is behind it, g/cm².
    excess: f32,
}

impl Unit {
    pub(super) fn at(side: Side, body: &Body, raster: &Raster, view: View) -> Option<Self> {
        let cell_mm = raster.cell_mm().0;
        let depths = |(from, to): (f64, f64)| cells(from, cell_mm)..cells(to, cell_mm);
        // The excess of the top rows near the end, and the depth at which it ends.
        let measure = |share: f64| {
            let rows = 0..((share * body.rows as f64) as usize).max(2);
            let mass = |depth| {
                let column = inward(&body.columns, side, depth);
                let down = rows.clone().map(|row| body.frame.areal(raster, column, row));
                Some(down.sum::<Option<f32>>()? / rows.len() as f32)
            };
            let behind = quantile(depths(BEHIND_UNIT_MM).filter_map(mass), 0.5)?;
            let excess = quantile(depths(UNIT_CORE_MM).filter_map(mass), 0.5)? - behind;
            let heavy = |depth: &usize| mass(*depth).is_some_and(|mass| mass - behind > excess / 4.0);
            let range = depths(UNIT_DEPTH_MM);
            let depth = range.start + range.clone().take_while(heavy).count();
            // What goes on beyond the deepest unit is load.
            (excess >= UNIT_MIN && depth < range.end).then_some((excess, depth))
        };
        let (headroom, upper) = match view {
            View::Side => (measure(HEADROOM_SHARE), measure(EVAPORATOR_SHARE)),
            // From above, a stack of goods looks the same.
            View::Above => return None,
        };
        let (excess, depth) = headroom?;
        // One more for the bulkhead.
        let depth = depth + 1;
        let post = (END_MM / cell_mm).ceil() as usize;
        Some(Self {
            side,
            columns: match side {
                Side::Left => body.columns.start + post..body.columns.start + depth,
                Side::Right => body.columns.end - depth..body.columns.end - post,
            },
            evident: excess >= UNIT_EVIDENT && upper.is_none_or(|(excess, _)| excess >= UNIT_EVIDENT),
            excess: excess + upper.map_or(0.0, |(excess, _)| excess.min(UNIT_EVIDENT)),
        })
    }

    /// The heavier of what was found at both ends. It is evident only if the other end is far lighter.
    pub(super) fn likelier(units: [Option<Self>; 2]) -> Option<Self> {
        match units {
            [Some(a), Some(b)] => {
                let (heavier, lighter) = if a.excess >= b.excess { (a, b) } else { (b, a) };
                Some(Self {
                    evident: heavier.evident && heavier.excess > 2.0 * lighter.excess,
                    ..heavier
                })
            }
            [a, b] => a.or(b),
        }
    }
}
