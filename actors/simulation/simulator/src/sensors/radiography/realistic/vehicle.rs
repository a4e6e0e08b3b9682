//! Models the truck: chassis, axles, tractor and cab. Hollow parts are approximated by solids of the same mean density.

use super::container::{BELOW_FLOOR_MM, STEEL_DENSITY, steel};
use super::solid::{Shape, Solid, Span};
use crate::noise::SeededRng;
use crate::sensors::radiography::material::{ALUMINIUM, MACHINES, POLYMER, SILICATE};
use crate::truck::Truck;

/// Height of the road, relative to the container's floor.
const ROAD_MM: f64 = -1_400.0;
/// Height of the tallest cab's roof, relative to the container's floor.
pub(super) const CAB_TOP_MM: f64 = 2_100.0;
const WHEEL_DIAMETER_MM: f64 = 1_040.0;
/// Distance between adjacent axles in a group.
const AXLE_PITCH_MM: f64 = 1_310.0;
const FULL_WIDTH: Span = Span {
    from: -1_200.0,
    to: 1_200.0,
};

/// Returns the x extent of the chassis. A short container gets either a short chassis or a long chassis with an empty
/// rear.
pub(super) fn chassis_extent(rng: &mut SeededRng, truck: &Truck, containers_span: Span) -> Span {
    let longest = f64::from(truck.length_mm - truck.box_from_mm);
    let end = if rng.chance(400) {
        longest
    } else {
        containers_span.to + 150.0
    };
    (containers_span.from - rng.range(50.0, 500.0)..end).into()
}

/// Builds all vehicle parts below the container's floor.
pub(super) fn running_gear(rng: &mut SeededRng, truck: &Truck, chassis: Span) -> Vec<Solid> {
    let mut solids = Vec::new();
    let bottom = add_chassis_frame(rng, chassis, &mut solids);
    let last_axle = chassis.to - rng.range(0.09, 0.17) * chassis.length();
    let axles = if chassis.length() > 8_000.0 {
        rng.between(2, 3)
    } else {
        2
    };
    for number in 0..axles {
        add_axle(last_axle - number as f64 * AXLE_PITCH_MM, &mut solids);
    }
    // Landing gear, air tank, and a tool box or side guard.
    let legs = Span::around(chassis.from + rng.range(2_500.0, 3_000.0), 120.0);
    solids.extend(steel(1.6, legs, ROAD_MM + 280.0..-BELOW_FLOOR_MM, 560.0..680.0).on_both_sides());
    let tank = Span::around(chassis.at(rng.range(0.5, 0.95)), 290.0);
    let tank = steel(0.5, tank, Span::around(bottom + 60.0, 290.0), -350.0..350.0);
    solids.extend(tank.shaped(Shape::Wheel).with_bore(0.88));
    let guard = Span::starting_at(legs.to + 300.0, chassis.length() * rng.range(0.05, 0.25));
    for y in [-750.0, -950.0] {
        solids.extend(steel(1.5, guard, Span::around(y, 45.0), 1_160.0..1_190.0).on_both_sides());
    }
    for x in [guard.from, guard.to] {
        solids.extend(steel(2.0, Span::around(x, 40.0), -980.0..-BELOW_FLOOR_MM, 1_120.0..1_160.0).on_both_sides());
    }
    add_tractor_frame(rng, truck, &mut solids);
    solids
}

/// Adds two I-beams that deepen behind the gooseneck (the shallow front section), with stiffeners and bolsters (cross
/// beams). Returns the y coordinate of the beams' lower edge.
fn add_chassis_frame(rng: &mut SeededRng, chassis: Span, solids: &mut Vec<Solid>) -> f64 {
    let (top, web_thickness) = (-BELOW_FLOOR_MM, rng.range(6.0, 10.0));
    let (shallow, deep) = (top - rng.range(130.0, 200.0), top - rng.range(380.0, 520.0));
    let neck = Span::starting_at(chassis.from + rng.range(1_500.0, 2_000.0), 800.0);
    let (front, rear) = (Span::from(chassis.from..neck.from), Span::from(neck.to..chassis.to));
    let flange = Span::around(480.0, 140.0);
    let mut one_side_parts = vec![steel(STEEL_DENSITY, chassis, top - 14.0..top, flange)];
    for (x, from, to) in [(front, shallow, shallow), (neck, shallow, deep), (rear, deep, deep)] {
        let (bottom, slope) = (f64::midpoint(from, to), (to - from) / x.length());
        one_side_parts
            .push(steel(STEEL_DENSITY, x, bottom..top, Span::around(480.0, web_thickness)).sloped(slope, 0.0));
        one_side_parts.push(steel(STEEL_DENSITY, x, Span::starting_at(bottom, 16.0), flange).sloped(slope, slope));
    }
    for bay in rear.split_every(rng.range(700.0, 1_100.0)) {
        solids.push(steel(
            0.7,
            Span::around(bay.from, 30.0),
            deep + 80.0..top,
            -480.0..480.0,
        ));
        if rng.chance(400) {
            one_side_parts.push(steel(
                STEEL_DENSITY,
                bay.scaled(rng.range(0.3, 0.8)),
                deep..top,
                Span::around(495.0, 6.0),
            ));
        }
    }
    solids.extend(one_side_parts.into_iter().flat_map(Solid::on_both_sides));
    let bolsters = chassis
        .split_every(3_000.0)
        .map(|bay| bay.to - 90.0)
        .chain([chassis.from + 90.0]);
    solids.extend(bolsters.map(|x| steel(0.55, Span::around(x, 130.0), top - 210.0..top, FULL_WIDTH)));
    deep
}

/// Adds an axle with twin tyres, rims, brake drums and leaf springs.
fn add_axle(x: f64, solids: &mut Vec<Solid>) {
    let hub = ROAD_MM + WHEEL_DIAMETER_MM / 2.0;
    let disc = |material, density, diameter, z: Span| {
        Solid::new(
            material,
            density,
            Span::around(x, diameter),
            Span::around(hub, diameter),
            z,
        )
        .shaped(Shape::Wheel)
    };
    let tyres = Span::from(680.0..1_220.0);
    let rings = [
        disc(POLYMER, 0.22, WHEEL_DIAMETER_MM, tyres).with_bore(0.55),
        disc(POLYMER, 0.75, WHEEL_DIAMETER_MM, tyres).with_bore(0.92),
        disc(MACHINES, 1.3, 590.0, tyres).with_bore(0.92),
        disc(MACHINES, 1.6, 430.0, (640.0..880.0).into()).with_bore(0.3),
    ];
    solids.extend(rings.into_iter().flatten().flat_map(Solid::on_both_sides));
    solids.push(disc(MACHINES, 2.0, 140.0, FULL_WIDTH));
    let spring = steel(
        5.0,
        Span::around(x, 1_150.0),
        Span::around(hub + 130.0, 70.0),
        440.0..520.0,
    );
    solids.extend(spring.shaped(Shape::Wheel).on_both_sides());
    solids.extend(
        steel(
            2.0,
            Span::around(x - 600.0, 110.0),
            hub + 80.0..hub + 400.0,
            420.0..540.0,
        )
        .on_both_sides(),
    );
}

/// Adds the tractor without its cab: rails, axles, fifth wheel and fuel tank.
fn add_tractor_frame(rng: &mut SeededRng, truck: &Truck, solids: &mut Vec<Solid>) {
    let bumper = -f64::from(truck.box_from_mm);
    let drive_axle_x = rng.range(450.0, 900.0);
    let rails = Span::from(bumper + 200.0..drive_axle_x + 800.0);
    solids.extend(steel(1.3, rails, -740.0..-480.0, 360.0..440.0).on_both_sides());
    add_axle(bumper + 1_350.0, solids);
    add_axle(drive_axle_x, solids);
    if rng.chance(400) {
        add_axle(drive_axle_x - AXLE_PITCH_MM, solids);
    }
    solids.push(
        steel(
            1.5,
            Span::around(drive_axle_x - 200.0, 850.0),
            -480.0..-370.0,
            -450.0..450.0,
        )
        .shaped(Shape::Cushion),
    );
    let tank = Span::starting_at(bumper + 2_300.0, rng.range(900.0, 1_200.0));
    solids.push(Solid::new(ALUMINIUM, 0.08, tank, -1_080.0..-460.0, 550.0..1_200.0).shaped(Shape::Bale));
    solids
        .push(Solid::new(POLYMER, 0.8, tank, -1_060.0..rng.range(-950.0, -550.0), 560.0..1_190.0).shaped(Shape::Bale));
}

/// Builds a cab-over-engine cab without a driver.
pub(super) fn cab(rng: &mut SeededRng, truck: &Truck) -> Vec<Solid> {
    let bumper = -f64::from(truck.box_from_mm);
    let (length, roof) = (rng.range(2_100.0, 3_100.0), CAB_TOP_MM - rng.range(100.0, 550.0));
    let (floor, sill) = (-50.0, 700.0);
    let (shell, window) = (Span::from(80.0..length), Span::from(sill..roof - 220.0));
    let (skin, pillar) = (Span::from(1_150.0..1_153.0), Span::from(1_080.0..1_160.0));
    let one_side_parts = [
        steel(STEEL_DENSITY, shell, -350.0..sill, skin),
        steel(STEEL_DENSITY, 1_250.0..length, window, skin),
        steel(STEEL_DENSITY, 230.0..length, window.to..roof, skin),
        Solid::new(SILICATE, 2.5, 250.0..1_250.0, window, 1_150.0..1_154.0),
        steel(1.0, 1_220.0..1_310.0, floor..roof, pillar),
        steel(1.0, shell, Span::around(sill, 60.0), pillar),
        steel(1.0, 230.0..length, roof - 60.0..roof, pillar),
        // The windscreen's pillar leans back.
        steel(1.2, 80.0..270.0, Span::around(f64::midpoint(sill, roof), 260.0), pillar)
            .sloped((roof - sill - 260.0) / 190.0, (roof - sill - 260.0) / 190.0),
        // Seat and backrest.
        Solid::new(MACHINES, 0.25, 720.0..1_260.0, 130.0..420.0, 400.0..920.0).shaped(Shape::Cushion),
        Solid::new(MACHINES, 0.15, 1_150.0..1_340.0, 380.0..1_180.0, 400.0..920.0).shaped(Shape::Dome),
    ];
    let middle = [
        steel(0.25, 60.0..120.0, -700.0..sill, FULL_WIDTH),
        steel(0.2, length - 50.0..length, -250.0..roof, FULL_WIDTH),
        steel(0.2, shell, floor - 60.0..floor, FULL_WIDTH),
        steel(STEEL_DENSITY, 230.0..length, Span::starting_at(roof, 1.5), FULL_WIDTH),
        // Bumper, dashboard, bunk, radiator, engine and gearbox.
        steel(0.15, 0.0..260.0, -1_050.0..-680.0, FULL_WIDTH).shaped(Shape::Bale),
        Solid::new(POLYMER, 0.12, 120.0..560.0, 300.0..sill + 60.0, FULL_WIDTH).shaped(Shape::Dome),
        Solid::new(POLYMER, 0.08, 1_400.0..length - 60.0, 330.0..480.0, FULL_WIDTH).shaped(Shape::Bale),
        Solid::new(ALUMINIUM, 0.7, 220.0..370.0, -850.0..-80.0, -450.0..450.0),
        Solid::new(MACHINES, 1.5, 480.0..1_800.0, -980.0..-60.0, -350.0..350.0).shaped(Shape::Bale),
        Solid::new(MACHINES, 1.6, 1_750.0..2_650.0, -930.0..-450.0, -250.0..250.0).shaped(Shape::Cushion),
        // The exhaust stack.
        steel(0.6, length + 90.0..length + 260.0, -450.0..roof - 200.0, 800.0..970.0).shaped(Shape::Drum),
    ];
    let mut solids: Vec<Solid> = one_side_parts
        .into_iter()
        .flat_map(Solid::on_both_sides)
        .chain(middle)
        .collect();
    solids.iter_mut().for_each(|solid| solid.x = solid.x.shifted(bumper));
    solids
}
