//! Stows goods as solids. The Harmonised System (HS) heading determines the type of load, and the mass determines its
//! size.
//!
//! Solids are generated with nominal densities, which are then scaled to match the true mass.

use std::f64::consts::{FRAC_PI_4, TAU};

use super::container::{Container, STEEL_DENSITY};
use super::solid::{Shape, Solid, Span, set_mass};
use super::stacks::{self, Unit};
use crate::noise::SeededRng;
use crate::sensors::radiography::material::CELLULOSE;
use crate::sensors::radiography::packing::GoodsLot;

/// Minimum distance between the load and the ceiling.
const HEADROOM_MM: f64 = 90.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LoadType {
    Stacked(Unit),
    Heaps,
    Liner,
    Tyres,
    Coils,
    Crates,
}

/// Returns the load types used for an HS heading, with their selection weights.
fn load_types_for_heading(heading: u32) -> &'static [(LoadType, u32)] {
    use LoadType::{Coils, Crates, Heaps, Liner, Stacked, Tyres};
    use Unit::{Bale, BigBag, Carton, Drum, Pallet, Sack};
    match (heading / 100, heading % 100) {
        (9 | 10 | 17 | 18, _) => &[(Stacked(Sack), 5), (Stacked(BigBag), 3), (Liner, 2)],
        (25 | 26 | 31, _) => &[(Stacked(BigBag), 5), (Heaps, 3), (Stacked(Sack), 2)],
        (39, 1..=14) => &[(Stacked(Sack), 3), (Stacked(BigBag), 4), (Liner, 3)],
        (22, 7) | (28 | 29 | 32 | 38, _) => &[(Stacked(Drum), 7), (Stacked(Pallet), 3)],
        (24 | 44 | 47 | 52, _) => &[(Stacked(Bale), 1)],
        (48, _) => &[(Stacked(Pallet), 3), (Stacked(Bale), 2)],
        (61..=63, _) => &[(Stacked(Carton), 4), (Stacked(Bale), 1)],
        (40, 11 | 12) => &[(Tyres, 1)],
        (72, _) => &[(Coils, 4), (Crates, 1)],
        (76, _) => &[(Crates, 3), (Coils, 1)],
        (68 | 69 | 73, _) => &[(Crates, 1), (Stacked(Pallet), 1)],
        (84 | 87, _) => &[(Crates, 3), (Stacked(Pallet), 4), (Stacked(Carton), 3)],
        (1..=8 | 16 | 20 | 22, _) => &[(Stacked(Pallet), 3), (Stacked(Carton), 2)],
        _ => &[(Stacked(Carton), 4), (Stacked(Pallet), 1)],
    }
}

/// One kind of goods and the part of the container that it may fill.
pub(super) struct PlacedLot<'a> {
    pub(super) goods: &'a GoodsLot,
    pub(super) x: Span,
    pub(super) z: Span,
    pub(super) ceiling: f64,
    /// Unevenness of the goods; 1.0 is typical.
    pub(super) clutter: f64,
}

/// Builds the solids of a load. Lots are placed from front to rear, each with space proportional to its volume.
pub(super) fn stow(rng: &mut SeededRng, container: &Container, lots: &[GoodsLot], clutter: f64) -> Vec<Solid> {
    let space = container.cargo_space();
    // Add 3 m³ per lot, because even a small, dense lot needs floor space.
    let space_needed = |goods: &GoodsLot| volume(goods) + 3e9;
    let mut unplaced_volume: f64 = lots.iter().map(space_needed).sum();
    let mut from = space.x.from;
    let place = |goods| {
        let x = Span::starting_at(from, (space.x.to - from) * space_needed(goods) / unplaced_volume);
        let lot = PlacedLot {
            goods,
            x,
            z: space.z,
            ceiling: space.y.to - HEADROOM_MM,
            clutter,
        };
        let mut solids = lot.solids(rng);
        set_mass(&mut solids, &[], goods.kg);
        from = solids.iter().map(|solid| solid.x.to).fold(from, f64::max).min(x.to);
        unplaced_volume -= space_needed(goods);
        solids
    };
    lots.iter().flat_map(place).collect()
}

/// Returns the lot's volume including air gaps, in mm³.
fn volume(goods: &GoodsLot) -> f64 {
    /// Density of laced (interleaved) tyres relative to other rubber goods. Such loads are mostly air.
    const LACED_DENSITY_RATIO: f64 = 0.33;
    let laced = matches!(load_types_for_heading(goods.heading), [(LoadType::Tyres, _)]);
    goods.kg * 1e6 / (goods.packing.density * if laced { LACED_DENSITY_RATIO } else { 1.0 })
}

impl PlacedLot<'_> {
    fn solids(&self, rng: &mut SeededRng) -> Vec<Solid> {
        let load = rng.pick(load_types_for_heading(self.goods.heading), |load| load.1);
        match load.map_or(LoadType::Crates, |load| load.0) {
            LoadType::Stacked(unit) => stacks::stack(rng, self, unit),
            LoadType::Heaps => self.heaps(rng),
            LoadType::Liner => self.liner(rng),
            LoadType::Tyres => self.tyres(rng),
            LoadType::Coils => self.coils(rng),
            LoadType::Crates => self.crates(rng),
        }
    }

    /// Returns a cuboid with the lot's material and density.
    pub(super) fn cuboid(&self, x: Span, y: impl Into<Span>, z: Span) -> Solid {
        Solid::new(self.goods.packing.material, self.goods.packing.density, x, y, z)
    }

    /// Returns the x extent and height of the goods when piled from wall to wall, aiming for at least `min_height`.
    pub(super) fn pile_extent(&self, min_height: f64) -> (Span, f64) {
        let side_area = volume(self.goods) / self.z.length();
        let height = (side_area / self.x.length()).max(min_height).min(self.ceiling);
        let length = (side_area / height).max(500.0).min(self.x.length());
        (
            Span::starting_at(self.x.from, length),
            (side_area / length).clamp(60.0, self.ceiling),
        )
    }

    /// Stows bulk goods in one or more heaps.
    fn heaps(&self, rng: &mut SeededRng) -> Vec<Solid> {
        let (x, height) = self.pile_extent(350.0);
        let heaps: Vec<[f64; 3]> = x
            .split_every(rng.range(2_200.0, 7_000.0))
            .map(|part| {
                [
                    part.at(rng.range(0.35, 0.65)),
                    part.length() * rng.range(0.28, 0.42),
                    rng.range(0.8, 1.2),
                ]
            })
            .collect();
        let surface = |position: f64| {
            let heap =
                |[middle, width, size]: &[f64; 3]| size * libm::exp(-libm::pow((position - middle) / width, 2.0));
            let end_taper = ((x.to - position) / 900.0).clamp(0.0, 1.0);
            1.7 * height * end_taper * heaps.iter().map(heap).sum::<f64>()
        };
        self.bulk(x, rng.range(0.2, 0.45), surface)
    }

    /// Stows bulk goods in a liner bag: nearly level, then sloping down to a bulkhead at the doors.
    fn liner(&self, rng: &mut SeededRng) -> Vec<Solid> {
        let (x, height) = self.pile_extent(700.0);
        let (slope, bulkhead) = (rng.range(0.4, 0.7), rng.range(0.3, 0.7) * height);
        let (wave, period, phase) = (rng.range(0.01, 0.06), rng.range(2_500.0, 6_000.0), rng.range(0.0, TAU));
        let surface = |position: f64| {
            let level = 1.08 * height * (1.0 + wave * libm::sin(phase + TAU * position / period));
            level.min(bulkhead + slope * (x.to - position))
        };
        self.bulk(x, rng.range(0.03, 0.15), surface)
    }

    /// Fills `x` with bulk goods. `surface` gives the height on the centre line; at the walls, the height is lower by
    /// the fraction `camber`.
    fn bulk(&self, x: Span, camber: f64, surface: impl Fn(f64) -> f64) -> Vec<Solid> {
        let mut solids = Vec::new();
        for slice in x.split_every(160.0) {
            let ends = [slice.from, slice.to].map(|at| surface(at).min(self.ceiling));
            for z in self.z.split(7) {
                let off_centre = 2.0 * z.middle() / self.z.length();
                let [front, back] = ends.map(|top| top * (1.0 - camber * off_centre * off_centre));
                let solid = self.cuboid(slice, 0.0..f64::midpoint(front, back), z);
                solids.push(solid.sloped(0.0, (back - front) / slice.length()));
            }
        }
        solids
    }

    /// Stows tyres laced in layers that lean in alternating directions.
    fn tyres(&self, rng: &mut SeededRng) -> Vec<Solid> {
        let (x, height) = self.pile_extent(self.ceiling * rng.range(0.6, 1.0));
        let diameter = rng.range(580.0, 760.0);
        let (lean, y_limits) = (rng.range(0.3, 0.6), Span::from(0.0..self.ceiling));
        let mut solids = Vec::new();
        for (level, layer) in Span::from(0.0..height).split_every(0.42 * diameter).enumerate() {
            let lean = if level % 2 == 0 { lean } else { -lean };
            for slot in x.split_every(0.8 * diameter) {
                for z in self.z.split(3) {
                    let along = Span::around(slot.middle() + 45.0 * rng.normal(), diameter).moved_into(self.x);
                    let y = Span::around(layer.middle() + 20.0 * rng.normal(), diameter * rng.range(0.5, 0.7));
                    let slope = lean + 0.08 * rng.normal();
                    let tyre = self
                        .cuboid(along, y.moved_into(y_limits.widened(-40.0)), z)
                        .shaped(Shape::Wheel);
                    solids.extend(tyre.sloped(slope, slope).with_bore(0.64));
                }
            }
        }
        solids
    }

    /// Stows a few coils on timber, with their axes vertical or across the container.
    fn coils(&self, rng: &mut SeededRng) -> Vec<Solid> {
        const BORE_RATIO: f64 = 0.42;
        let density = if self.goods.heading / 100 == 76 {
            2.6
        } else {
            0.95 * STEEL_DENSITY
        };
        let count = libm::ceil(self.goods.kg / (density * rng.range(600.0, 1_100.0))).min(self.x.length() / 1_300.0);
        let count = (count as usize).max(1);
        let upright = rng.chance(500);
        let mut solids = Vec::new();
        for slot in self.x.split(count) {
            let width = rng.range(900.0, 1_300.0);
            let face_area = self.goods.kg * 1e6 / density / count as f64 / width;
            let diameter = (face_area / (FRAC_PI_4 * (1.0 - BORE_RATIO * BORE_RATIO)))
                .sqrt()
                .min(0.95 * slot.length())
                .min(2_000.0);
            let x = Span::around(slot.at(rng.range(0.42, 0.58)), diameter).moved_into(slot);
            let (shape, y_size, z_size) = if upright {
                (Shape::Drum, width, diameter)
            } else {
                (Shape::Wheel, diameter, width)
            };
            let z = Span::around(rng.range(-80.0, 80.0), z_size);
            let coil = Solid::new(
                self.goods.packing.material,
                density,
                x,
                Span::starting_at(120.0, y_size),
                z,
            );
            solids.extend(coil.shaped(shape).with_bore(BORE_RATIO));
            solids.push(Solid::new(
                CELLULOSE,
                0.25,
                x.widened(90.0).intersection(slot),
                0.0..120.0,
                z.widened(150.0),
            ));
        }
        solids
    }

    /// Stows wooden crates of varying size with gaps between them. Goods of uneven density, such as machinery, are
    /// modelled as separate pieces inside the crates.
    fn crates(&self, rng: &mut SeededRng) -> Vec<Solid> {
        let (x, height) = self.pile_extent(rng.range(450.0, 900.0));
        let crates_span = Span::around(self.x.middle(), (x.length() * rng.range(1.2, 1.8)).min(self.x.length()));
        let abreast = rng.between(1, 2) as usize;
        let mut solids = Vec::new();
        for slot in crates_span.split_every(rng.range(1_100.0, 2_300.0)) {
            let along = slot.scaled(rng.range(0.78, 0.96));
            for z in self.z.split(abreast) {
                let (x, z) = (along.shifted(rng.range(-20.0, 20.0)), z.scaled(rng.range(0.75, 0.95)));
                let top = (160.0 + height * rng.range(0.9, 1.35)).min(self.ceiling);
                let wood = |density, x: Span, y: Span| Solid::new(CELLULOSE, density, x, y, z);
                solids.push(wood(0.2, x, (0.0..110.0).into()));
                solids.push(wood(0.02, x, (110.0..top).into()));
                solids.push(wood(0.2, x, (top - 30.0..top).into()));
                solids.extend(
                    [x.from, x.to - 25.0].map(|end| wood(0.2, Span::starting_at(end, 25.0), (110.0..top).into())),
                );
                let inside = Span::from(110.0..110.0 + (top - 140.0) * rng.range(0.8, 1.0));
                self.add_package(rng, self.cuboid(x.scaled(0.92), inside, z), &mut solids);
            }
        }
        solids
    }

    /// Adds a package. For uneven goods, much of the mass is concentrated in a few randomly shaped pieces.
    pub(super) fn add_package(&self, rng: &mut SeededRng, mut package: Solid, solids: &mut Vec<Solid>) {
        let piece_mass_fraction = (2.2 * self.goods.packing.unevenness).min(0.6);
        if piece_mass_fraction > 0.06 {
            let pieces = (package.x.length() / 350.0).clamp(1.0, 5.0) as usize;
            for _ in 0..pieces {
                let mut random_span_within = |span: Span| {
                    Span::around(span.at(rng.unit()), span.length() * rng.range(0.3, 0.8)).moved_into(span)
                };
                let (x, y) = (random_span_within(package.x), random_span_within(package.y));
                let shapes = [Shape::Cuboid, Shape::Wheel, Shape::Cushion, Shape::Dome];
                let density = 3.5 * piece_mass_fraction * package.density / pieces as f64;
                let piece = Solid::new(package.material, density, x, y, package.z);
                solids.push(piece.shaped(shapes[rng.below(4) as usize]));
            }
            package.density *= 1.0 - piece_mass_fraction;
        }
        solids.push(package);
    }
}
