//! Models the container's structure: frame, panels, floor, doors and reefer unit. Outer dimensions follow ISO 668.
//!
//! Tubes, channels and machinery are approximated by solids of the same mean density.

use super::solid::{Shape, Solid, Span};
use crate::noise::SeededRng;
use crate::plan::Visit;
use crate::sensors::radiography::material::{ALUMINIUM, CELLULOSE, MACHINES, POLYMER, STEEL};

/// In g/cm³.
pub(super) const STEEL_DENSITY: f64 = 7.85;
const OUTER_HALF_WIDTH_MM: f64 = 1_219.0;
/// How far the corner castings extend below the floor and above the ceiling.
pub(super) const BELOW_FLOOR_MM: f64 = 170.0;
const ABOVE_CEILING_MM: f64 = 35.0;
/// Length of container that a reefer unit occupies.
const REEFER_UNIT_MM: f64 = 560.0;
/// Thickness of the reefer unit's bulkhead.
pub(super) const BULKHEAD_MM: f64 = 35.0;
const FULL_WIDTH: Span = Span {
    from: -OUTER_HALF_WIDTH_MM,
    to: OUTER_HALF_WIDTH_MM,
};

#[derive(Debug, Clone, Copy)]
pub(super) struct Container {
    /// Extent from the front wall to the doors.
    pub(super) x: Span,
    /// Inner height from floor to roof.
    height: f64,
    reefer: bool,
}

pub(super) fn steel(density: f64, x: impl Into<Span>, y: impl Into<Span>, z: impl Into<Span>) -> Solid {
    Solid::new(STEEL, density, x, y, z)
}

/// Returns the z extent of a structural member that is flush with the container's side.
fn flush_with_side(width: f64) -> Span {
    (OUTER_HALF_WIDTH_MM - width..OUTER_HALF_WIDTH_MM).into()
}

impl Container {
    pub(super) fn new(visit: &Visit, reefer: bool) -> Self {
        let mut size = visit.announcement.manifest.size_type.chars();
        let (length, height) = (size.next(), size.next());
        let high_cube = height == Some('5') || length == Some('L');
        Self {
            x: Span::starting_at(0.0, f64::from(visit.truck.box_to_mm - visit.truck.box_from_mm)),
            height: if high_cube { 2_690.0 } else { 2_390.0 },
            reefer,
        }
    }

    /// Returns a dry container of the same size, `gap` millimetres behind this container.
    pub(super) fn twin(self, gap: f64) -> Self {
        Self {
            x: self.x.shifted(self.x.length() + gap),
            reefer: false,
            ..self
        }
    }

    /// Returns the container's outer bounding box.
    pub(super) fn outline(&self) -> Solid {
        steel(0.0, self.x, -BELOW_FLOOR_MM..self.height + ABOVE_CEILING_MM, FULL_WIDTH)
    }

    /// Returns the space available for goods.
    pub(super) fn cargo_space(&self) -> Solid {
        let (front, lining) = if self.reefer {
            (REEFER_UNIT_MM + 20.0, 75.0)
        } else {
            (70.0, 44.0)
        };
        let ceiling = self.height - if self.reefer { 110.0 } else { 0.0 };
        steel(
            0.0,
            self.x.from + front..self.x.to - 110.0,
            0.0..ceiling,
            FULL_WIDTH.widened(-lining),
        )
    }

    /// Returns the space occupied by the reefer unit, if any.
    pub(super) fn reefer_unit(&self) -> Option<Solid> {
        self.reefer.then(|| {
            steel(
                0.0,
                Span::starting_at(self.x.from, REEFER_UNIT_MM),
                0.0..self.height,
                FULL_WIDTH.widened(-150.0),
            )
        })
    }

    pub(super) fn solids(&self, rng: &mut SeededRng) -> Vec<Solid> {
        let mut solids = Vec::new();
        self.add_frame(rng, &mut solids);
        self.add_doors(&mut solids);
        if self.reefer {
            self.add_insulated_panels(rng, &mut solids);
            self.add_reefer_machinery(rng, &mut solids);
        } else {
            self.add_corrugated_panels(rng, &mut solids);
        }
        solids
    }

    /// Adds the rails, corner posts, corner castings and floor cross members.
    fn add_frame(&self, rng: &mut SeededRng, solids: &mut Vec<Solid>) {
        let Self { x, height, .. } = *self;
        let thickness_factor = rng.range(0.8, 1.25);
        let top_rail = Span::from(height - 45.0..height + 15.0);
        let mut one_side_parts = vec![
            steel(0.8 * thickness_factor, x, top_rail, flush_with_side(60.0)),
            steel(
                STEEL_DENSITY,
                x,
                Span::starting_at(top_rail.from, 3.0),
                flush_with_side(60.0),
            ),
            steel(
                STEEL_DENSITY,
                x,
                Span::starting_at(top_rail.to, 3.0),
                flush_with_side(60.0),
            ),
            steel(1.1 * thickness_factor, x, -160.0..0.0, flush_with_side(50.0)),
            steel(STEEL_DENSITY, x, -164.0..-158.0, flush_with_side(50.0)),
        ];
        let post_length = rng.range(130.0, 230.0);
        for (end, inwards) in [(x.from, 1.0), (x.to, -1.0)] {
            let span_from_end = |length: f64| Span::around(end + inwards * length / 2.0, length);
            one_side_parts.push(steel(
                0.55 * thickness_factor,
                span_from_end(post_length),
                0.0..height,
                flush_with_side(120.0),
            ));
            one_side_parts.push(steel(
                1.2 * thickness_factor,
                span_from_end(55.0),
                0.0..height,
                flush_with_side(120.0),
            ));
            for y in [-BELOW_FLOOR_MM, height + ABOVE_CEILING_MM - 118.0] {
                one_side_parts.extend(
                    steel(
                        3.2,
                        span_from_end(178.0),
                        Span::starting_at(y, 118.0),
                        flush_with_side(162.0),
                    )
                    .with_bore(0.35),
                );
            }
            // Header and sill.
            solids.push(steel(
                0.3,
                span_from_end(110.0),
                height - 100.0..height + 15.0,
                FULL_WIDTH,
            ));
            solids.push(steel(0.5, span_from_end(130.0), -160.0..0.0, FULL_WIDTH));
        }
        solids.extend(one_side_parts.into_iter().flat_map(Solid::on_both_sides));
        for bay in x.widened(-200.0).split_every(rng.range(280.0, 380.0)) {
            solids.push(steel(
                0.55 * thickness_factor,
                Span::around(bay.middle(), 24.0),
                -150.0..-28.0,
                FULL_WIDTH,
            ));
        }
    }

    /// Adds two hinged door leaves and four locking rods with cams and handles.
    fn add_doors(&self, solids: &mut Vec<Solid>) {
        let (end, leaf) = (self.x.to, Span::from(0.0..self.height - 100.0));
        solids.push(steel(0.36, end - 95.0..end - 50.0, leaf, FULL_WIDTH));
        let mut one_side_parts = Vec::new();
        for z in [260.0, 780.0] {
            one_side_parts.push(steel(
                3.0,
                end - 42.0..end - 10.0,
                leaf.widened(90.0),
                Span::around(z, 34.0),
            ));
            one_side_parts.push(steel(
                2.0,
                end - 45.0..end,
                Span::around(leaf.at(0.3) + z / 5.0, 50.0),
                z..z + 380.0,
            ));
            for height_fraction in [0.0, 0.12, 0.55, 0.88, 1.0] {
                one_side_parts.push(steel(
                    2.5,
                    end - 50.0..end,
                    Span::around(leaf.at(height_fraction), 80.0),
                    Span::around(z, 110.0),
                ));
            }
        }
        for hinge in leaf.split(4) {
            one_side_parts.push(steel(
                2.5,
                end - 60.0..end,
                Span::around(hinge.middle(), 90.0),
                flush_with_side(170.0),
            ));
        }
        solids.extend(one_side_parts.into_iter().flat_map(Solid::on_both_sides));
    }

    /// Adds the walls, roof, plywood floor and lashing rings of a dry container.
    fn add_corrugated_panels(&self, rng: &mut SeededRng, solids: &mut Vec<Solid>) {
        const CORRUGATION_MM: f64 = 278.0;
        let Self { x, height, .. } = *self;
        let sheet_thickness = rng.range(1.55, 2.0);
        let wall = |x: Span, thickness: f64| {
            steel(
                STEEL_DENSITY,
                x,
                0.0..height,
                Span::starting_at(OUTER_HALF_WIDTH_MM - 25.0, thickness),
            )
        };
        solids.extend(wall(x, sheet_thickness).on_both_sides());
        // The beam crosses the flanks of the corrugation at an angle.
        for flank in x.widened(-200.0).split_every(CORRUGATION_MM / 2.0) {
            solids.extend(wall(flank.scaled(0.45), 0.14 * sheet_thickness).on_both_sides());
        }
        for bay in x.split_every(rng.range(1_100.0, 1_500.0)) {
            let ring = steel(
                STEEL_DENSITY,
                Span::around(bay.middle(), 64.0),
                height - 115.0..height - 45.0,
                1_170.0..1_177.0,
            );
            solids.extend(
                ring.shaped(Shape::Wheel)
                    .with_bore(0.65)
                    .into_iter()
                    .flat_map(Solid::on_both_sides),
            );
        }
        solids.push(steel(
            STEEL_DENSITY,
            x,
            Span::starting_at(height, rng.range(1.6, 2.0)),
            FULL_WIDTH,
        ));
        solids.push(steel(0.36, x.from + 15.0..x.from + 60.0, 0.0..height, FULL_WIDTH));
        solids.push(Solid::new(CELLULOSE, 0.7, x, -28.0..0.0, FULL_WIDTH));
    }

    /// Adds a reefer's foam sandwich panels, stiffeners and floor of aluminium T-sections.
    fn add_insulated_panels(&self, rng: &mut SeededRng, solids: &mut Vec<Solid>) {
        let Self { x, height, .. } = *self;
        let density = rng.range(0.27, 0.35);
        solids.extend(steel(density, x, 0.0..height, flush_with_side(70.0)).on_both_sides());
        for bay in x.split_every(rng.range(550.0, 1_150.0)) {
            solids.extend(
                steel(
                    0.08,
                    Span::around(bay.to, 45.0).moved_into(x),
                    0.0..height,
                    flush_with_side(70.0),
                )
                .on_both_sides(),
            );
        }
        for skin in [height - 90.0, height] {
            solids.push(steel(STEEL_DENSITY, x, Span::starting_at(skin, 1.0), FULL_WIDTH));
        }
        solids.push(Solid::new(ALUMINIUM, 0.5, x, -60.0..0.0, FULL_WIDTH));
    }

    /// Adds the reefer unit: evaporator and fans at the top; condenser, compressor and controls at the bottom; and a
    /// bulkhead behind them.
    fn add_reefer_machinery(&self, rng: &mut SeededRng, solids: &mut Vec<Solid>) {
        let (front, top) = (self.x.from, self.height);
        let wide = Span::around(0.0, 1_750.0);
        let parts = [
            (POLYMER, 0.03, 20.0..500.0, 0.0..top, wide, Shape::Cuboid),
            (ALUMINIUM, 0.25, 20.0..45.0, 0.5 * top..top, wide, Shape::Cuboid),
            (ALUMINIUM, 0.2, 60.0..460.0, 0.60 * top..0.69 * top, wide, Shape::Cuboid),
            (ALUMINIUM, 0.1, 50.0..480.0, 0.80 * top..0.84 * top, wide, Shape::Cuboid),
            (
                MACHINES,
                2.2,
                190.0..350.0,
                0.82 * top..0.91 * top,
                Span::around(-450.0, 160.0),
                Shape::Drum,
            ),
            (
                MACHINES,
                2.2,
                190.0..350.0,
                0.82 * top..0.91 * top,
                Span::around(450.0, 160.0),
                Shape::Drum,
            ),
            (
                ALUMINIUM,
                0.35,
                60.0..380.0,
                0.30 * top..0.46 * top,
                Span::around(0.0, 900.0),
                Shape::Bale,
            ),
            (
                MACHINES,
                2.0,
                110.0..300.0,
                0.35 * top..0.42 * top,
                Span::around(0.0, 170.0),
                Shape::Cushion,
            ),
            (
                MACHINES,
                0.5,
                30.0..260.0,
                0.24 * top..0.48 * top,
                Span::around(720.0, 400.0),
                Shape::Cuboid,
            ),
            (
                STEEL,
                2.4,
                70.0..370.0,
                70.0..440.0,
                Span::around(-250.0, 420.0),
                Shape::Dome,
            ),
            (
                STEEL,
                1.5,
                240.0..370.0,
                250.0..720.0,
                Span::around(350.0, 130.0),
                Shape::Drum,
            ),
        ];
        for (material, density, x, y, z, shape) in parts {
            let x = Span::from(x).shifted(front + rng.range(-15.0, 15.0));
            let y = Span::from(y)
                .shifted(rng.range(-40.0, 40.0))
                .moved_into((0.0..top).into());
            solids.push(Solid::new(material, density * rng.range(0.75, 1.3), x, y, z).shaped(shape));
        }
        for _ in 0..6 {
            let (x, y) = (front + rng.range(60.0, 440.0), rng.range(200.0, 0.4 * top));
            let pipe_z = Span::around(rng.range(-700.0, 700.0), 22.0);
            solids.push(steel(
                4.0,
                Span::around(x, 22.0),
                Span::starting_at(y, rng.range(300.0, 800.0)),
                pipe_z,
            ));
        }
        solids.push(Solid::new(
            ALUMINIUM,
            0.22,
            front + REEFER_UNIT_MM - BULKHEAD_MM..front + REEFER_UNIT_MM,
            0.0..top,
            FULL_WIDTH,
        ));
    }
}
