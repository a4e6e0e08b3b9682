//! Generates training loads that are independent of any manifest and cover the variety of an export port's traffic.
//!
//! Adds logs, scrap, rolls, bottles, boards, hides, groupage (mixed consignments) and tanks to the stacks and heaps
//! that the `loads` module generates. Solids are generated with relative densities and then scaled, so that loads range
//! from nearly transparent to opaque.

use super::container::Container;
use super::loads;
use super::solid::{Shape, Solid, Span};
use crate::noise::SeededRng;
use crate::sensors::radiography::material::CELLULOSE;
use crate::sensors::radiography::packing::GoodsLot;

/// Headings of the Harmonised System that `loads` stows in different ways.
const HEADINGS: [u32; 14] = [
    202, 901, 1701, 2204, 2523, 2905, 3901, 4011, 4703, 4802, 6109, 7208, 8418, 8708,
];

type StowFn = fn(&mut SeededRng, &Bay) -> Vec<Solid>;

/// Load generators, each with its selection weight and the density range of its solids in g/cm³.
const STOWAGES: [(StowFn, u32, (f64, f64)); 8] = [
    (logs, 2, (0.4, 1.0)),
    (scrap, 2, (0.15, 1.1)),
    (rolls, 2, (0.1, 0.9)),
    (bottles, 4, (0.06, 1.0)),
    (boards, 2, (0.1, 0.9)),
    (animal_hides, 2, (0.2, 0.9)),
    (groupage, 2, (0.05, 0.4)),
    (tank, 1, (0.7, 1.1)),
];

/// The part of the cargo space that one kind of goods fills.
struct Bay {
    x: Span,
    z: Span,
    /// Height of the load, at most `ceiling`.
    height: f64,
    ceiling: f64,
}

/// Generates a random load without contraband.
pub(super) fn stow(rng: &mut SeededRng, container: &Container) -> Vec<Solid> {
    if rng.chance(420) {
        return stow_random_headings(rng, container);
    }
    let space = container.cargo_space();
    let length = space.x.length() * rng.range(0.75, 1.15).min(1.0);
    let (filled, ceiling) = (Span::starting_at(space.x.from, length), space.y.to - 60.0);
    let bay_boundary = if rng.chance(300) {
        filled.at(rng.range(0.3, 0.85))
    } else {
        filled.to
    };
    let mut solids = Vec::new();
    for x in [
        Span::from(filled.from..bay_boundary),
        Span::from(bay_boundary..filled.to),
    ] {
        let Some((stow, _, (min_density, max_density))) =
            rng.pick(&STOWAGES, |stowage| stowage.1).filter(|_| x.length() > 500.0)
        else {
            continue;
        };
        let bay = Bay {
            x,
            z: space.z,
            height: ceiling * rng.range(0.35, 1.15).min(1.0),
            ceiling,
        };
        let density = rng.log_uniform(*min_density, *max_density);
        solids.extend(stow(rng, &bay).into_iter().map(|mut solid| {
            solid.density *= density;
            solid
        }));
    }
    solids
}

/// Stows one to three kinds of standard goods, with a random total mass within a container's payload.
fn stow_random_headings(rng: &mut SeededRng, container: &Container) -> Vec<Solid> {
    let count = if rng.chance(750) { 1 } else { rng.between(2, 3) };
    let (kg, clutter) = (rng.range(3_000.0, 27_000.0), rng.range(0.5, 1.6));
    let lots: Vec<GoodsLot> = (0..count)
        .map(|_| {
            let heading = HEADINGS[rng.below(HEADINGS.len() as u64) as usize];
            GoodsLot::random(rng, heading, kg / count as f64, clutter)
        })
        .collect();
    loads::stow(rng, container, &lots, clutter)
}

fn piece(density: f64, x: Span, y: impl Into<Span>, z: Span) -> Solid {
    Solid::new(CELLULOSE, density, x, y, z)
}

/// Stows logs or pipes lengthwise, with uneven ends.
fn logs(rng: &mut SeededRng, bay: &Bay) -> Vec<Solid> {
    let (diameter, end_variation, slope_sd) = (
        rng.log_uniform(120.0, 480.0),
        rng.range(0.02, 0.3),
        rng.range(0.0, 0.02),
    );
    let mut solids = Vec::new();
    for log_span in bay.x.split_every(rng.log_uniform(2_500.0, 12_000.0)) {
        for layer in Span::from(0.0..bay.height).split_every(diameter) {
            for z in bay.z.split_every(diameter) {
                let x = Span::from(
                    log_span.at(end_variation * rng.unit())..log_span.at(1.0 - 0.3 * end_variation * rng.unit()),
                );
                let (size, slope) = (rng.range(0.7, 1.1), slope_sd * rng.normal());
                let y = layer.shifted(0.2 * diameter * rng.normal());
                // Approximate the round cross-section with three slabs.
                for (height_factor, width_factor) in [(1.0, 0.45), (0.8, 0.3), (0.45, 0.25)] {
                    let y = y.scaled(size * height_factor).moved_into((0.0..bay.ceiling).into());
                    solids.push(piece(1.0, x, y, z.scaled(size * width_factor)).sloped(slope, slope));
                }
            }
        }
    }
    solids
}

/// Stows loose pieces of random size and orientation in a heap that slopes down to the doors.
fn scrap(rng: &mut SeededRng, bay: &Bay) -> Vec<Solid> {
    const PIECES_PER_M2: f64 = 220.0;
    let (size, slope_length, phase) = (
        rng.log_uniform(40.0, 160.0),
        rng.range(300.0, 3_000.0),
        rng.range(0.0, 6.0),
    );
    let top = |x: f64| {
        let door_taper = ((bay.x.to - x) / slope_length + 0.15).min(1.0).sqrt();
        bay.height * door_taper * (0.93 + 0.07 * libm::sin(phase + x / 500.0))
    };
    // Scale the density so that the pieces together absorb like a solid load across the container's width.
    let density = 1e6 / (PIECES_PER_M2 * size * size) * bay.z.length() / 100.0;
    let count = (PIECES_PER_M2 * bay.x.length() * bay.height / 1e6) as usize;
    let mut solids = Vec::new();
    for _ in 0..count {
        let (x, y) = (bay.x.at(rng.unit()), bay.height * rng.unit());
        let (scale, aspect) = (size * libm::exp(0.4 * rng.normal()), rng.log_uniform(0.4, 2.5));
        let (slope, z) = (0.8 * rng.normal(), bay.z.scaled(0.95).at(rng.unit()));
        let shape = if rng.chance(500) { Shape::Cuboid } else { Shape::Wheel };
        if y < top(x) {
            let (x, y) = (Span::around(x, scale * aspect), Span::around(y, scale / aspect));
            let solid = piece(density, x.moved_into(bay.x), y, Span::around(z, 100.0));
            solids.push(solid.shaped(shape).sloped(slope, slope));
        }
    }
    solids
}

/// Stows upright rolls of paper, film or cloth on hollow cores, in one or two tiers.
fn rolls(rng: &mut SeededRng, bay: &Bay) -> Vec<Solid> {
    let (diameter, tiers) = (rng.log_uniform(400.0, 1_300.0), rng.between(1, 2) as usize);
    let (staggered, mut height) = (rng.chance(400), bay.height);
    let mut solids = Vec::new();
    for row in bay.x.split_every(diameter) {
        if rng.chance(150) {
            height = bay.height * rng.range(0.45, 1.0);
        }
        for (slot, z) in bay.z.split_every(diameter).enumerate() {
            let offset = if staggered && slot % 2 == 1 { 0.5 } else { 0.0 };
            let x = row.shifted(offset * row.length() + 10.0 * rng.normal()).scaled(0.97);
            for y in Span::from(0.0..height).split(tiers) {
                let roll = piece(1.0, x.moved_into(bay.x), y.scaled(0.99), z).shaped(Shape::Drum);
                solids.extend(roll.with_bore(0.1));
            }
        }
    }
    solids
}

/// Stows pallets of bottles, cans or parts in a fine grid that shifts between pallets.
fn bottles(rng: &mut SeededRng, bay: &Bay) -> Vec<Solid> {
    let (width, tier) = (rng.log_uniform(60.0, 220.0), rng.log_uniform(110.0, 380.0));
    let (fill, variation) = (rng.range(0.55, 0.95), rng.range(0.0, 0.25));
    let shape = [Shape::Drum, Shape::Drum, Shape::Wheel, Shape::Cuboid][rng.below(4) as usize];
    pallets(rng, bay, &mut |rng, x, y, z, solids| {
        let (width, density) = (
            width * libm::exp(variation * rng.normal()),
            libm::exp(variation * rng.normal()),
        );
        for layer in Span::from(y.from..y.to).split_every(tier) {
            let x = x.shifted(6.0 * rng.normal());
            solids.push(piece(0.6, x, Span::starting_at(layer.from, 12.0), z));
            for slot in x.split_every(width) {
                let body = Span::starting_at(layer.from, fill * layer.length());
                solids.push(piece(density, slot.scaled(0.9), body, z).shaped(shape));
                solids.push(piece(0.3 * density, slot.scaled(0.35), body.to..layer.to, z));
            }
        }
    })
}

/// Stows packs of boards or sheets as horizontal layers of varying density and length.
fn boards(rng: &mut SeededRng, bay: &Bay) -> Vec<Solid> {
    let (layer_mm, unevenness, sag) = (
        rng.log_uniform(25.0, 160.0),
        rng.range(0.02, 0.3),
        rng.log_uniform(0.002, 0.12),
    );
    pallets(rng, bay, &mut |rng, x, y, z, solids| {
        let (density, slope) = (libm::exp(0.5 * unevenness * rng.normal()), sag * rng.normal());
        for layer in y.split_every(layer_mm) {
            let slope = slope * layer.from / y.to + 0.2 * sag * rng.normal();
            let x = x.shifted(8.0 * rng.normal());
            let density = density * libm::exp(unevenness * rng.normal());
            solids.push(piece(density, x, layer, z).sloped(slope, slope));
        }
    })
}

/// Stows hides or cloth folded onto pallets. Layer thickness varies, so each pile has a wavy top.
fn animal_hides(rng: &mut SeededRng, bay: &Bay) -> Vec<Solid> {
    let (wave_amplitude, unevenness) = (rng.range(0.1, 0.5), rng.range(0.1, 0.4));
    pallets(rng, bay, &mut |rng, x, y, z, solids| {
        for z in z.split(2) {
            let slices: Vec<Span> = x.split_every(140.0).collect();
            let mut tops = vec![y.from; slices.len() + 1];
            let tilt = rng.range(-0.25, 0.25);
            for layer in y.scaled(0.9).split_every(150.0) {
                let (period, phase) = (rng.range(120.0, 450.0), rng.range(0.0, 6.3));
                let (density, bottoms) = (libm::exp(unevenness * rng.normal()), tops.clone());
                for (index, top) in tops.iter_mut().enumerate() {
                    let along = index as f64 / slices.len() as f64;
                    let wave =
                        wave_amplitude * libm::sin(phase + along * x.length() / period) + tilt * (2.0 * along - 1.0);
                    *top = (*top + layer.length() * (1.0 + wave)).min(bay.ceiling);
                }
                for (slice, (low, high)) in slices.iter().zip(bottoms.windows(2).zip(tops.windows(2))) {
                    let y = low[0].midpoint(low[1])..high[0].midpoint(high[1]);
                    let [bottom, top] = [low, high].map(|ends| (ends[1] - ends[0]) / slice.length());
                    solids.push(piece(density, *slice, y, z).sloped(bottom, top));
                }
            }
        }
    })
}

/// Stows pallets from many shippers, each with its own carton size, height and density.
fn groupage(rng: &mut SeededRng, bay: &Bay) -> Vec<Solid> {
    let variation = rng.range(0.2, 0.6);
    pallets(rng, bay, &mut |rng, x, y, z, solids| {
        let stack = Span::starting_at(y.from, y.length() * rng.range(0.5, 1.0));
        for tier in stack.split(rng.between(1, 2) as usize) {
            let (x, density) = (x.scaled(rng.range(0.8, 1.0)), libm::exp(variation * rng.normal()));
            let (width, fill) = (rng.log_uniform(90.0, 600.0), rng.range(0.6, 0.98));
            for layer in tier.split_every(rng.log_uniform(100.0, 450.0)) {
                let cartons = x.shifted(15.0 * rng.normal()).split_every(width);
                solids.extend(cartons.map(|x| piece(density, x.scaled(fill), layer.scaled(fill), z)));
            }
        }
    })
}

/// Builds a lengthwise tank with dished ends, and valves and a manhole on top.
fn tank(rng: &mut SeededRng, bay: &Bay) -> Vec<Solid> {
    let diameter = bay.ceiling.min(bay.z.length());
    let level = diameter * rng.range(0.8, 1.0);
    let mut solids = Vec::new();
    for z in Span::around(0.0, diameter).split(24) {
        let chord = (1.0 - (2.0 * z.middle() / diameter).powi(2)).sqrt();
        let (x, y) = (
            bay.x.widened(-300.0 * (1.0 - chord)),
            Span::around(diameter / 2.0, diameter * chord),
        );
        solids.push(piece(0.04, x, y, z));
        solids.push(piece(1.0, x, y.from..y.to.min(level), z));
    }
    for _ in 0..rng.between(2, 5) {
        let (size, x) = (rng.log_uniform(70.0, 450.0), bay.x.at(rng.range(0.1, 0.9)));
        let y = Span::starting_at(diameter - rng.range(0.0, 250.0), size.min(rng.range(80.0, 250.0)));
        let fitting = piece(rng.range(1.0, 4.0), Span::around(x, size), y, Span::around(0.0, size));
        solids.extend(fitting.shaped(Shape::Drum).with_bore(1.0 - 50.0 / size));
    }
    solids
}

/// Appends the goods of one pallet, given their x, y and z extents.
type PackFn<'a> = dyn FnMut(&mut SeededRng, Span, Span, Span, &mut Vec<Solid>) + 'a;

/// Stows pallets two abreast and fills each with `pack`. Some are packed lower than the rest.
fn pallets(rng: &mut SeededRng, bay: &Bay, pack: &mut PackFn<'_>) -> Vec<Solid> {
    const DECK_MM: f64 = 140.0;
    let (gap, low_pallet_permille) = (rng.range(10.0, 70.0), rng.between(0, 500) as u32);
    let mut solids = Vec::new();
    for row in bay.x.split_every(rng.log_uniform(800.0, 2_500.0)) {
        for z in bay.z.split(2) {
            let x = row.widened(-gap).shifted(15.0 * rng.normal());
            let height_fraction = if rng.chance(low_pallet_permille) {
                rng.range(0.5, 1.0)
            } else {
                rng.range(0.97, 1.0)
            };
            solids.push(piece(0.4, x, DECK_MM - 35.0..DECK_MM, z));
            pack(rng, x, (DECK_MM..bay.height * height_fraction).into(), z, &mut solids);
        }
    }
    solids
}
