//! Stacks uniform units in rows across the container: cartons, pallets, big bags, sacks, bales and drums.

use std::collections::BTreeMap;
use std::f64::consts::TAU;
use std::ops::Range;

use super::loads::PlacedLot;
use super::solid::{Shape, Solid, Span};
use crate::noise::SeededRng;
use crate::sensors::radiography::material::CELLULOSE;

const PALLET_HEIGHT_MM: f64 = 140.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Carton,
    Pallet,
    BigBag,
    Sack,
    Bale,
    Drum,
}

/// Dimensions and stacking parameters of a unit type. Lengths are in millimetres, and each load draws one value from
/// each range.
struct Pattern {
    shape: Shape,
    length: Range<f64>,
    height: Range<f64>,
    /// Number of units side by side across the container.
    abreast: usize,
    /// Gap between adjacent rows.
    gap: Range<f64>,
    /// Stack height of a small load, unless it is spread over the floor.
    min_height: Range<f64>,
    /// Standard deviation of a row's lean, as a slope.
    lean: f64,
    /// Standard deviation of a unit's position in its row.
    jitter: f64,
    /// Ratio of unit height to layer height. Above 1 for soft units, which settle into each other.
    settling: f64,
    /// Share of loads that are on pallets.
    pallet_permille: u32,
}

impl Unit {
    #[rustfmt::skip]
    fn pattern(self) -> Pattern {
        let (shape, length, height, abreast, gap, min_height, lean, jitter, settling, pallet_permille) = match self {
            Self::Carton => (Shape::Cuboid, 320.0..720.0, 260.0..480.0, 4, 8.0..40.0, 1_200.0..2_500.0, 0.018, 7.0, 0.985, 0),
            Self::Pallet => (Shape::Cuboid, 1_000.0..1_250.0, 200.0..380.0, 2, 35.0..110.0, 700.0..1_900.0, 0.014, 7.0, 0.985, 1_000),
            Self::BigBag => (Shape::Dome, 950.0..1_200.0, 950.0..1_400.0, 2, 5.0..50.0, 800.0..1_200.0, 0.02, 25.0, 1.08, 500),
            Self::Sack => (Shape::Cushion, 600.0..950.0, 170.0..260.0, 4, 0.0..15.0, 600.0..1_600.0, 0.02, 35.0, 1.2, 0),
            Self::Bale => (Shape::Bale, 600.0..1_350.0, 500.0..800.0, 3, 15.0..60.0, 1_100.0..2_300.0, 0.012, 12.0, 1.0, 0),
            Self::Drum => (Shape::Drum, 590.0..610.0, 860.0..900.0, 4, 5.0..20.0, 860.0..900.0, 0.002, 5.0, 0.95, 400),
        };
        Pattern { shape, length, height, abreast, gap, min_height, lean, jitter, settling, pallet_permille }
    }
}

fn sample_range(rng: &mut SeededRng, range: &Range<f64>) -> f64 {
    rng.range(range.start, range.end)
}

/// Builds the solids of one stacked lot.
struct StackBuilder<'a> {
    lot: &'a PlacedLot<'a>,
    unit: Unit,
    pattern: Pattern,
    /// Height of the bottom of the lowest layer.
    base: f64,
    layer_height: f64,
    /// Phase of the wave in which soft layers sag.
    sag_phase: f64,
    /// The x coordinate of the previous unit's rear face, keyed by lateral slot and layer.
    rear_edges: BTreeMap<(usize, usize), f64>,
    solids: Vec<Solid>,
}

/// Returns the solids of `lot`, stacked as units of the given type.
pub(super) fn stack(rng: &mut SeededRng, lot: &PlacedLot<'_>, unit: Unit) -> Vec<Solid> {
    let pattern = unit.pattern();
    let base = if rng.chance(pattern.pallet_permille) {
        PALLET_HEIGHT_MM
    } else {
        0.0
    };
    // Most shippers spread a small load over the floor to balance the axle loads.
    let min_height = if rng.chance(600) {
        pattern.height.start.max(450.0)
    } else {
        sample_range(rng, &pattern.min_height)
    };
    let (x, height) = lot.pile_extent(min_height);
    let max_height = lot.ceiling - base;
    let layers = libm::round(height.min(max_height) / sample_range(rng, &pattern.height)).max(1.0);
    let layer_height = match unit {
        Unit::Drum => pattern.height.end.min(max_height / layers),
        _ => height.min(max_height) / layers,
    };
    let (gap, rows) = (
        sample_range(rng, &pattern.gap),
        x.split_every(sample_range(rng, &pattern.length)),
    );
    // Loose units step down towards the doors, so that they do not fall out.
    let taper_length = match unit {
        Unit::Carton | Unit::Sack => rng.range(0.0, 0.3) * x.length(),
        _ => 0.0,
    };
    let sag_phase = rng.range(0.0, TAU);
    let mut builder = StackBuilder {
        lot,
        unit,
        pattern,
        base,
        layer_height,
        sag_phase,
        rear_edges: BTreeMap::new(),
        solids: Vec::new(),
    };
    for row in rows {
        let taper = ((row.middle() - (x.to - taper_length)) / taper_length.max(1.0)).max(0.0);
        let layers = libm::round(layers * (1.0 - 0.7 * taper)).max(1.0) as usize;
        let gap = (gap * rng.range(0.3, 1.7)).min(0.2 * row.length());
        builder.add_row(rng, row.widened(-gap / 2.0), layers);
    }
    let mut solids = builder.solids;
    // A few packages may hold goods of a different density.
    if rng.chance((250.0 * lot.clutter) as u32) && matches!(unit, Unit::Carton | Unit::Pallet) {
        for _ in 0..rng.between(1, 3) {
            let outlier = rng.below(solids.len() as u64) as usize;
            solids[outlier].density *= rng.log_uniform(0.4, 2.2);
        }
    }
    solids
}

impl StackBuilder<'_> {
    /// Adds one row from wall to wall. All its stacks share the same lean and layer offsets, which makes the gap to the
    /// next row crooked.
    fn add_row(&mut self, rng: &mut SeededRng, x: Span, layers: usize) {
        let Pattern {
            lean, jitter, abreast, ..
        } = self.pattern;
        let lean = lean * self.lot.clutter * rng.normal();
        let mut offset = 0.0;
        let offsets: Vec<f64> = (0..layers)
            .map(|layer| {
                offset += lean * self.layer_height + 0.4 * jitter * rng.normal();
                // Alternate layers of sacks are offset, like brickwork.
                let stagger = if self.unit == Unit::Sack && layer % 2 == 1 {
                    0.3 * x.length()
                } else {
                    0.0
                };
                offset + stagger
            })
            .collect();
        let height_factor = match self.unit {
            Unit::Drum => 1.0,
            Unit::BigBag => rng.range(0.88, 1.04),
            _ => rng.range(0.96, 1.01),
        };
        for (slot, z) in self.lot.z.split(abreast).enumerate() {
            let (x, z) = (
                x.shifted(1.3 * jitter * rng.normal()).moved_into(self.lot.x),
                z.scaled(0.985),
            );
            if self.base > 0.0 {
                self.add_pallet(x, z);
            }
            let lacks_top_layer = layers > 2 && rng.chance(170);
            let height = self.layer_height * height_factor * rng.range(0.985, 1.015);
            for (layer, offset) in offsets[..layers - usize::from(lacks_top_layer)].iter().enumerate() {
                let x = x.shifted(offset + jitter * rng.normal()).moved_into(self.lot.x);
                let x = self.fit_behind_previous(x, (slot, layer));
                let y = Span::starting_at(self.base + layer as f64 * height, height * self.pattern.settling);
                self.add_unit(rng, x, y, z);
            }
        }
    }

    /// Shortens a unit so that it does not overlap the unit in front, and records its rear edge. Only the rounded ends
    /// of sacks may overlap slightly.
    fn fit_behind_previous(&mut self, x: Span, slot: (usize, usize)) -> Span {
        let allowed_overlap = if self.unit == Unit::Sack {
            0.08 * x.length()
        } else {
            0.0
        };
        let previous_rear_edge = self.rear_edges.insert(slot, x.to).unwrap_or(x.from);
        ((previous_rear_edge - allowed_overlap).clamp(x.from, x.at(0.7))..x.to).into()
    }

    fn add_unit(&mut self, rng: &mut SeededRng, x: Span, y: Span, z: Span) {
        let y_limits = Span::from(0.0..self.lot.ceiling + 60.0);
        let (y, slope) = match self.unit {
            Unit::Sack => {
                let (angle, depth) = (self.sag_phase + x.middle() / 420.0, 0.035 * y.from);
                (
                    y.shifted(depth * libm::sin(angle)),
                    depth / 420.0 * libm::cos(angle) + 0.04 * rng.normal(),
                )
            }
            Unit::BigBag => (y, 0.06 * rng.normal()),
            Unit::Drum => (y, 0.0),
            _ => (y, 0.01 * rng.normal()),
        };
        let bottom_slope = if y.from > self.base + 50.0 { slope } else { 0.0 };
        let mut solid = self
            .lot
            .cuboid(x, y.intersection(y_limits), z)
            .shaped(self.pattern.shape)
            .sloped(bottom_slope, slope);
        solid.density *= (1.0 + 2.0 * self.lot.goods.packing.unevenness * rng.normal()).max(0.2);
        match self.unit {
            Unit::Carton | Unit::Pallet => self.lot.add_package(rng, solid, &mut self.solids),
            Unit::Drum => {
                // The shell extends above the liquid level.
                let mut shell = solid;
                shell.density = 0.9;
                solid.y.to = solid.y.at(rng.range(0.88, 0.93));
                self.solids.extend(shell.with_bore(0.96));
                self.solids.push(solid);
            }
            Unit::BigBag | Unit::Sack | Unit::Bale => self.solids.push(solid),
        }
    }

    /// Adds a pallet: a deck on three bearers.
    fn add_pallet(&mut self, x: Span, z: Span) {
        self.solids.push(Solid::new(
            CELLULOSE,
            0.35,
            x,
            PALLET_HEIGHT_MM - 35.0..PALLET_HEIGHT_MM,
            z,
        ));
        for share in [0.06, 0.5, 0.94] {
            let bearer = Span::around(x.at(share), 0.11 * x.length());
            self.solids
                .push(Solid::new(CELLULOSE, 0.25, bearer, 0.0..PALLET_HEIGHT_MM - 35.0, z));
        }
    }
}
