//! Generates the shapes of contraband and places them in the container.

use portcullis_domain::evidence::ThreatFamily;

use super::container::{BULKHEAD_MM, Container};
use super::solid::{Shape, Solid, Span, bounds, mass_kg, set_mass};
use crate::noise::SeededRng;
use crate::sensors::radiography::packing::Contraband;
use crate::truck::Truck;
use crate::truth::{GroundTruth, SourceGeometry};

/// Probability that a reefer (refrigerated container) with narcotics has some of them in its cooling unit.
const IN_REEFER_UNIT_PERMILLE: u32 = 500;
const REEFER_UNIT_CAPACITY_KG: f64 = 70.0;
/// Share of reefer-unit concealments that use the air duct.
const IN_AIR_DUCT_PERMILLE: u32 = 600;

/// The contraband in one hiding place.
pub(super) struct Concealment {
    pub(super) family: ThreatFamily,
    pub(super) kg: f64,
    pub(super) in_reefer_unit: bool,
    pub(super) solids: Vec<Solid>,
    /// The space that stowaways clear around themselves.
    cleared_space: Option<Solid>,
}

impl Concealment {
    /// Returns the volumes from which goods are displaced.
    pub(super) fn cavities(&self) -> &[Solid] {
        self.cleared_space.as_ref().map_or(&self.solids, std::slice::from_ref)
    }
}

/// Places the concealed items of `truth` in a container loaded with `goods`.
pub(super) fn place_contraband(
    rng: &mut SeededRng,
    truth: &GroundTruth,
    truck: &Truck,
    container: &Container,
    goods: &[Solid],
) -> Vec<Concealment> {
    let space = container.cargo_space();
    let mut hidden = Vec::new();
    for concealed in &truth.concealed {
        let family = concealed.family;
        let Some(contraband) = Contraband::for_family(family) else {
            continue;
        };
        let mut remaining_kg = concealed.mass_g as f64 / 1e3;
        let prefers_reefer_unit = family == ThreatFamily::Narcotics && rng.chance(IN_REEFER_UNIT_PERMILLE);
        if let Some(unit) = container.reefer_unit().filter(|_| prefers_reefer_unit) {
            let kg = remaining_kg.min(REEFER_UNIT_CAPACITY_KG);
            remaining_kg -= kg;
            let stow = if rng.chance(IN_AIR_DUCT_PERMILLE) {
                hide_in_air_duct
            } else {
                hide_in_machinery
            };
            let solids = stow(rng, &contraband, kg, &unit);
            hidden.push(Concealment {
                family,
                kg,
                in_reefer_unit: true,
                solids,
                cleared_space: None,
            });
        }
        let hideout = (family == ThreatFamily::People)
            .then(|| stowaway_area(rng, remaining_kg / contraband.max_kg, &space, goods));
        while remaining_kg > 0.5 {
            // Some contraband is split over several hiding places.
            let divisible = !matches!(family, ThreatFamily::People | ThreatFamily::Nuclear);
            let share = if divisible && rng.chance(250) {
                rng.range(0.25, 0.6)
            } else {
                1.0
            };
            let kg = remaining_kg.min(contraband.max_kg * share);
            remaining_kg -= kg;
            let mut solids = build_object(rng, family, &contraband, kg);
            if let Some(hideout) = &hideout {
                let x = hideout.x.at(rng.unit());
                place_object(rng, &mut solids, x, hideout, &[]);
            } else {
                let source = source_position(truth, truck).filter(|_| family == ThreatFamily::Nuclear);
                let x = source.unwrap_or_else(|| random_x_in_goods(rng, goods, &space));
                place_object(rng, &mut solids, x, &space, goods);
            }
            let cleared_space = hideout.map(|_| {
                let [x, y, _] = bounds(&solids);
                Solid::new(contraband.material, 0.0, x.widened(40.0), y.widened(40.0), space.z)
            });
            hidden.push(Concealment {
                family,
                kg,
                in_reefer_unit: false,
                solids,
                cleared_space,
            });
        }
    }
    hidden
}

/// Returns the x position of the illicit source, consistent with the radiation model. That source is the last entry of
/// `truth.sources`.
fn source_position(truth: &GroundTruth, truck: &Truck) -> Option<f64> {
    match truth.sources.last()?.place {
        SourceGeometry::Point { behind_front_mm, .. } => behind_front_mm.checked_sub(truck.box_from_mm).map(f64::from),
        SourceGeometry::Volume => None,
    }
}

/// Picks the part of the cargo space that stowaways share: behind the goods if there is room, otherwise among them.
fn stowaway_area(rng: &mut SeededRng, people: f64, space: &Solid, goods: &[Solid]) -> Solid {
    let length = (1_900.0 + 250.0 * people).min(0.45 * space.x.length());
    let free = Span::from(goods.iter().map(|solid| solid.x.to).fold(space.x.from, f64::max)..space.x.to);
    let within = if free.length() > length { free } else { space.x };
    let mut area = *space;
    area.x = Span::around(within.at(rng.unit()), length).moved_into(within);
    area
}

/// Returns a random x position within the goods, or within the cargo space if it is empty.
fn random_x_in_goods(rng: &mut SeededRng, goods: &[Solid], space: &Solid) -> f64 {
    let package = goods.get(rng.below(goods.len() as u64) as usize);
    package.unwrap_or(space).x.at(rng.unit())
}

/// Moves an object into the goods near `x`, or onto the floor if there are no goods at that position.
fn place_object(rng: &mut SeededRng, solids: &mut [Solid], x: f64, space: &Solid, goods: &[Solid]) {
    let [x_bounds, y_bounds, z_bounds] = bounds(solids);
    let x = Span::around(x, x_bounds.length()).moved_into(space.x.widened(-100.0));
    let goods_at_x = goods.iter().filter(|solid| solid.x.contains(x.middle()));
    let top = goods_at_x.map(|solid| solid.y.to).fold(0.0, f64::max);
    let y = rng.range(0.0, (top - y_bounds.length()).max(0.0));
    let z = Span::around(space.z.at(rng.unit()), z_bounds.length()).moved_into(space.z);
    for solid in solids {
        solid.x = solid.x.shifted(x.from - x_bounds.from);
        solid.y = solid.y.shifted(y - y_bounds.from);
        solid.z = solid.z.shifted(z.from - z_bounds.from);
    }
}

/// Builds an unplaced object with mass `kg` and the contraband's density.
fn build_object(rng: &mut SeededRng, family: ThreatFamily, contraband: &Contraband, kg: f64) -> Vec<Solid> {
    let make_part = |[x, y, z]: [f64; 3], [length, height, width]: [f64; 3]| {
        let (x, y, z) = (Span::around(x, length), Span::around(y, height), Span::around(z, width));
        Solid::new(contraband.material, contraband.density, x, y, z)
    };
    let mut solids = match family {
        ThreatFamily::People => person(rng, make_part),
        ThreatFamily::Nuclear => cask(rng, make_part),
        ThreatFamily::Weapons if rng.chance(500) => rifles(rng, make_part),
        _ if rng.chance(400) => bricks(rng, make_part),
        _ => holdalls(rng, kg, make_part),
    };
    let scale = libm::cbrt(kg / mass_kg(&solids, &[]));
    for solid in &mut solids {
        for span in [&mut solid.x, &mut solid.y, &mut solid.z] {
            *span = (span.from * scale..span.to * scale).into();
        }
    }
    solids
}

/// Creates a cuboid of contraband from its centre and size.
trait MakePart: Fn([f64; 3], [f64; 3]) -> Solid {}
impl<F: Fn([f64; 3], [f64; 3]) -> Solid> MakePart for F {}

/// Builds a loose pile of soft bags of about 30 kg each.
fn holdalls(rng: &mut SeededRng, kg: f64, make_part: impl MakePart) -> Vec<Solid> {
    let bags = libm::ceil(kg / rng.range(22.0, 45.0)) as usize;
    let layers = rng.between(1, 2) as usize;
    let bag = |number: usize| {
        let middle = [
            rng.range(-170.0, 170.0),
            (number % layers) as f64 * 230.0 + rng.range(-40.0, 40.0),
            (number / layers) as f64 * 300.0,
        ];
        let size = [rng.range(420.0, 680.0), rng.range(240.0, 340.0), 320.0];
        let slope = 0.2 * rng.normal().clamp(-2.0, 2.0);
        make_part(middle, size)
            .shaped(Shape::Cushion)
            .sloped(slope, slope)
            .rounded()
    };
    (0..bags).flat_map(bag).collect()
}

/// Builds layers of bricks or boxes with unequal lengths.
fn bricks(rng: &mut SeededRng, make_part: impl MakePart) -> Vec<Solid> {
    let (length, width, slope) = (rng.range(350.0, 800.0), rng.range(300.0, 550.0), 0.05 * rng.normal());
    let layers = rng.between(3, 6);
    let layer = |number: u64| {
        let middle = [rng.range(-50.0, 50.0), number as f64 * 95.0, rng.range(-30.0, 30.0)];
        let size = [length * rng.range(0.65, 1.0), 95.0, width * rng.range(0.8, 1.0)];
        make_part(middle, size).shaped(Shape::Bale).sloped(slope, slope)
    };
    (0..layers).map(layer).collect()
}

/// Builds bundles of rifles facing in alternate directions, with barrels, receivers and magazines.
fn rifles(rng: &mut SeededRng, make_part: impl MakePart) -> Vec<Solid> {
    let (mut solids, lean) = (Vec::new(), 0.1 * rng.normal());
    for number in 0..rng.between(3, 5) {
        let (x, y) = (rng.range(-70.0, 70.0), number as f64 * 95.0);
        let (facing, slope) = (if number % 2 == 0 { 1.0 } else { -1.0 }, lean + 0.04 * rng.normal());
        for (along, below, length, height) in [
            (270.0, 0.0, 460.0, 32.0),
            (-120.0, 12.0, 320.0, 75.0),
            (-380.0, 25.0, 200.0, 55.0),
            (-20.0, 85.0, 60.0, 80.0),
        ] {
            let middle = [x + facing * along, y - below + slope * facing * along, 0.0];
            solids.push(make_part(middle, [length, height, 380.0]).sloped(slope, slope));
        }
    }
    solids
}

/// Builds a shielding cask with its lid, or a shielded box.
fn cask(rng: &mut SeededRng, make_part: impl MakePart) -> Vec<Solid> {
    let shape = [Shape::Drum, Shape::Wheel, Shape::Bale][rng.below(3) as usize];
    let height = if shape == Shape::Wheel {
        400.0
    } else {
        rng.range(320.0, 600.0)
    };
    let lid = make_part([0.0, height / 2.0 + 20.0, 0.0], [220.0, 50.0, 220.0]).shaped(Shape::Drum);
    vec![make_part([0.0; 3], [400.0, height, 400.0]).shaped(shape), lid]
}

/// Builds a person who is standing, sitting with knees drawn up, or lying down.
fn person(rng: &mut SeededRng, make_part: impl MakePart) -> Vec<Solid> {
    // Rows: head, trunk, hips, thighs, shins. Columns: x, y, length, height, width, slope.
    const POSTURES: [[[f64; 6]; 5]; 3] = [
        [
            [20.0, 1_600.0, 195.0, 235.0, 160.0, 0.0],
            [0.0, 1_220.0, 260.0, 620.0, 440.0, 0.0],
            [-10.0, 900.0, 250.0, 280.0, 340.0, 0.0],
            [10.0, 640.0, 170.0, 520.0, 300.0, 0.0],
            [-10.0, 230.0, 120.0, 480.0, 210.0, 0.0],
        ],
        [
            [70.0, 820.0, 195.0, 235.0, 160.0, 0.0],
            [0.0, 440.0, 270.0, 620.0, 440.0, 0.3],
            [30.0, 120.0, 310.0, 240.0, 340.0, 0.0],
            [300.0, 290.0, 420.0, 210.0, 300.0, 0.8],
            [590.0, 240.0, 300.0, 200.0, 210.0, -1.3],
        ],
        [
            [0.0, 130.0, 235.0, 195.0, 160.0, 0.0],
            [400.0, 130.0, 620.0, 260.0, 440.0, 0.0],
            [720.0, 125.0, 280.0, 250.0, 340.0, 0.0],
            [990.0, 170.0, 500.0, 175.0, 300.0, 0.3],
            [1_400.0, 150.0, 470.0, 125.0, 210.0, -0.35],
        ],
    ];
    let posture = POSTURES[[0, 1, 1, 2][rng.below(4) as usize]];
    let facing = if rng.chance(500) { 1.0 } else { -1.0 };
    let limb = |[along, up, length, height, width, slope]: [f64; 6]| {
        let slope = facing * slope + 0.08 * rng.normal();
        let middle = [facing * along + rng.range(-15.0, 15.0), up, 0.0];
        make_part(middle, [length, height, width])
            .shaped(Shape::Wheel)
            .sloped(slope, slope)
            .rounded()
    };
    posture.into_iter().flat_map(limb).collect()
}

/// Places a tall, thin stack of bricks between the machinery and the bulkhead, in the lower half of the reefer unit.
fn hide_in_air_duct(rng: &mut SeededRng, contraband: &Contraband, kg: f64, unit: &Solid) -> Vec<Solid> {
    let (length, volume) = (rng.range(50.0, 150.0), kg * 1e6 / contraband.density);
    let height = (volume / length / rng.range(300.0, 900.0)).clamp(300.0, 1_200.0);
    let (width, middle) = (volume / (length * height), unit.z.at(rng.unit()));
    let stack = Span::starting_at(rng.range(0.0, 100.0), height);
    let layer = |y| {
        let back = unit.x.to - BULKHEAD_MM - rng.range(0.0, 10.0);
        let z = Span::around(middle, (width * rng.range(0.8, 1.2)).min(unit.z.length())).moved_into(unit.z);
        Solid::new(contraband.material, contraband.density, back - length..back, y, z)
    };
    let mut solids: Vec<Solid> = stack.split(6).map(layer).collect();
    set_mass(&mut solids, &[], kg);
    solids
}

/// Places bricks behind the evaporator's access panels or beside the compressor.
fn hide_in_machinery(rng: &mut SeededRng, contraband: &Contraband, kg: f64, unit: &Solid) -> Vec<Solid> {
    let bottom = unit.y.at(if rng.chance(700) {
        rng.range(0.69, 0.76)
    } else {
        rng.range(0.1, 0.2)
    });
    let (length, height) = (rng.range(220.0, 340.0), rng.range(160.0, 300.0));
    let width = (kg * 1e6 / contraband.density / (length * height)).min(unit.z.length());
    let z = Span::around(unit.z.at(rng.unit()), width).moved_into(unit.z);
    let layer = |y| {
        let x = Span::around(unit.x.at(rng.range(0.42, 0.55)), length * rng.range(0.85, 1.15));
        Solid::new(contraband.material, contraband.density, x, y, z).shaped(Shape::Bale)
    };
    let mut solids: Vec<Solid> = Span::starting_at(bottom, height).split(3).map(layer).collect();
    set_mass(&mut solids, &[], kg);
    solids
}
