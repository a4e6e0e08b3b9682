//! Lays out block cargo in a container for the side and top views.
//!
//! The layout is generated from the declared goods and the ground truth. It uses a per-visit RNG stream, so every pass
//! of a container shows the same load. The variation in mass between packages is an assumption.

use portcullis_domain::evidence::ThreatFamily;

use crate::noise::SeededRng;
use crate::plan::Visit;
use crate::sensors::radiography::material::{CELLULOSE, Material};
use crate::sensors::radiography::packing::{Contraband, GoodsLot};

/// Inner width of a container, which is its depth along the side-view beam.
pub(super) const DEPTH_CM: f64 = 235.0;
/// Minimum distance between the load and the container's ends.
const CLEARANCE_MM: f64 = 120.0;
/// Period of the side walls' corrugation.
const CORRUGATION_PERIOD_MM: f64 = 278.0;
/// Relative extra thickness that a ray crosses on the slopes of the corrugation.
const CORRUGATION_AMPLITUDE: f64 = 0.10;
/// How much more a vertical ray crosses (roof and floor) than a horizontal ray (two side walls), as an areal density of
/// steel. The floor has 28 mm of plywood in place of one steel sheet.
const FLOOR_EXTRA_G_CM2: f64 = 0.7;
/// Spacing and width of the cross members under the floor.
const CROSS_MEMBER_MM: (f64, f64) = (305.0, 45.0);
/// Areal density of a cross member, averaged over its web and flanges.
const CROSS_MEMBER_G_CM2: f64 = 14.6;
/// Number of packages side by side across the container.
const PACKAGES_ACROSS: usize = 5;

/// A lengthwise section of the container that holds one kind of goods.
struct Segment {
    from_mm: f64,
    to_mm: f64,
    material: Material,
    pallets: bool,
    /// Areal density across the container's full width, in g/cm².
    areal_density: f64,
    /// Length and height of a unit, which is one layer of a stack.
    unit_mm: (f64, f64),
    units_per_stack: usize,
    /// Relative density of each unit, ordered by stack and then from the floor up.
    density_factors: Vec<f64>,
    /// Height of each stack.
    heights_mm: Vec<f64>,
    /// Package density relative to its stack, ordered by stack and then from left to right.
    lateral_factors: Vec<f64>,
}

/// The units stacked at one position along the container.
struct Stack<'a> {
    segment: &'a Segment,
    height_mm: f64,
    /// Relative density of each unit, from the floor up.
    density_factors: &'a [f64],
    /// Less than 1 in the gap between two pallets.
    fill_fraction: f64,
    /// Relative density of each package, from left to right.
    lateral_factors: &'a [f64],
}

impl Segment {
    fn stack(&self, x_mm: f64) -> Stack<'_> {
        let stack = ((x_mm - self.from_mm) / self.unit_mm.0) as usize;
        let gap = self.pallets && (x_mm - self.from_mm) % 1_200.0 < 40.0;
        Stack {
            segment: self,
            height_mm: self.heights_mm.get(stack).copied().unwrap_or(0.0),
            density_factors: self
                .density_factors
                .get(stack * self.units_per_stack..(stack + 1) * self.units_per_stack)
                .unwrap_or_default(),
            fill_fraction: if gap { 0.5 } else { 1.0 },
            lateral_factors: self
                .lateral_factors
                .get(stack * PACKAGES_ACROSS..(stack + 1) * PACKAGES_ACROSS)
                .unwrap_or_default(),
        }
    }
}

impl Stack<'_> {
    /// Returns the areal density along a horizontal ray at height `y_mm`, in g/cm².
    fn side_areal_density(&self, y_mm: f64) -> f64 {
        if y_mm >= self.height_mm {
            return 0.0;
        }
        let unit = (y_mm / self.segment.unit_mm.1) as usize;
        let factor = self
            .density_factors
            .get(unit)
            .or(self.density_factors.last())
            .copied()
            .unwrap_or(1.0);
        self.segment.areal_density * factor * self.fill_fraction
    }

    /// Returns the areal density along a vertical ray `z_mm` from the left wall, in g/cm².
    fn top_areal_density(&self, z_mm: f64) -> f64 {
        let unit_mm = self.segment.unit_mm.1;
        let levels = libm::ceil(self.height_mm / unit_mm) as usize;
        let filled_cm: f64 = (0..levels)
            .map(|level| {
                let factor = self
                    .density_factors
                    .get(level)
                    .or(self.density_factors.last())
                    .copied()
                    .unwrap_or(1.0);
                factor * (self.height_mm - level as f64 * unit_mm).min(unit_mm) / 10.0
            })
            .sum();
        let index = (z_mm / 10.0 / DEPTH_CM * PACKAGES_ACROSS as f64) as usize;
        self.segment.areal_density / DEPTH_CM
            * filled_cm
            * self.lateral_factors.get(index).copied().unwrap_or(1.0)
            * self.fill_fraction
    }
}

/// A cuboid of contraband.
struct Block {
    x_mm: (f64, f64),
    y_mm: (f64, f64),
    material: Material,
    side_areal_density: f64,
    /// Fraction of the goods that remains along a horizontal ray through the block.
    side_goods_fraction: f64,
    /// Measured from the left wall.
    z_mm: (f64, f64),
    /// Areal density along a vertical ray, in g/cm².
    top_areal_density: f64,
    /// Fraction of the goods that remains above and below the block.
    top_goods_fraction: f64,
    /// Whether goods are removed across the container's full width, not just where the block is.
    clears_full_width: bool,
}

/// The materials along one ray and their areal densities, in g/cm².
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Ray {
    pub(super) goods: (Material, f64),
    pub(super) contraband: (Material, f64),
    pub(super) steel: f64,
}

impl Ray {
    pub(super) const EMPTY: Self = Self {
        goods: (CELLULOSE, 0.0),
        contraband: (CELLULOSE, 0.0),
        steel: 0.0,
    };
}

/// A cross-section of the container, `x_mm` from its front.
pub(super) struct Section<'a> {
    stowage: &'a Stowage,
    x_mm: f64,
    /// Areal density of both steel walls, in g/cm². `None` outside the container.
    walls: Option<f64>,
    stack: Option<Stack<'a>>,
}

/// The layout of goods and contraband in one container.
pub(super) struct Stowage {
    /// Length of the container.
    pub(super) length_mm: f64,
    /// Inner height from floor to roof.
    pub(super) height_mm: f64,
    wall_areal_density: f64,
    /// Unevenness of the goods; 1.0 is typical.
    clutter: f64,
    segments: Vec<Segment>,
    blocks: Vec<Block>,
}

impl Stowage {
    pub(super) fn new(seed: u64, visit: &Visit) -> Self {
        let mut rng = SeededRng::for_visit(seed, "stowage", u64::from(visit.index));
        // A separate RNG stream for details that only the top view shows.
        let mut lateral_rng = SeededRng::for_visit(seed, "stowage across", u64::from(visit.index));
        let manifest = &visit.announcement.manifest;
        let mut size = manifest.size_type.chars();
        let (length, height, kind) = (size.next(), size.next(), size.next());
        let high_cube = height == Some('5') || length == Some('L');
        let length_mm = f64::from(visit.truck.box_to_mm - visit.truck.box_from_mm);
        let sheet_cm = rng.range(0.155, 0.170);
        let wall_areal_density = if kind == Some('R') {
            rng.range(4.0, 5.2)
        } else {
            2.0 * sheet_cm * 7.86 * 1.18
        };
        let mut stowage = Self {
            length_mm,
            height_mm: if high_cube { 2_690.0 } else { 2_390.0 },
            wall_areal_density,
            clutter: f64::from(visit.truth.clutter_percent) / 100.0,
            segments: Vec::new(),
            blocks: Vec::new(),
        };
        let lots = GoodsLot::all_for_visit(&mut rng, visit);
        stowage.place_goods(&mut rng, &mut lateral_rng, &lots);
        for concealed in &visit.truth.concealed {
            stowage.place_contraband(
                &mut rng,
                &mut lateral_rng,
                concealed.family,
                concealed.mass_g as f64 / 1e3,
            );
        }
        stowage
    }

    /// Places the lots from front to rear, each with a length proportional to its volume.
    fn place_goods(&mut self, rng: &mut SeededRng, lateral_rng: &mut SeededRng, lots: &[GoodsLot]) {
        let volume = |lot: &GoodsLot| lot.kg * 1e3 / lot.packing.density;
        let total_volume: f64 = lots.iter().map(volume).sum();
        let inside_mm = self.length_mm - 2.0 * CLEARANCE_MM;
        let mixed_load_unevenness = if lots.len() > 1 { 0.08 } else { 0.0 };
        let mut from_mm = CLEARANCE_MM;
        for lot in lots {
            let packing = &lot.packing;
            let length = inside_mm * volume(lot) / total_volume;
            let to_mm = from_mm + length;
            let max_height_mm = self.height_mm - 80.0;
            let height = (volume(lot) / (length / 10.0 * DEPTH_CM) * 10.0).clamp(60.0, max_height_mm);
            let unit_mm = (rng.range(350.0, 600.0), rng.range(150.0, 350.0).min(height));
            let stacks = (libm::ceil(length / unit_mm.0) as usize).max(1);
            let units_per_stack = (libm::ceil(max_height_mm / unit_mm.1) as usize).max(1);
            let unevenness = libm::hypot(packing.unevenness, mixed_load_unevenness);
            let mut density_factors: Vec<f64> = (0..stacks * units_per_stack)
                .map(|_| (1.0 + unevenness * rng.normal()).max(0.2))
                .collect();
            if packing.pallets && rng.chance((250.0 * self.clutter) as u32) {
                for _ in 0..rng.between(1, 3) {
                    let outlier = rng.below(density_factors.len() as u64) as usize;
                    density_factors[outlier] *= if rng.chance(600) {
                        rng.range(1.1, 1.5)
                    } else {
                        rng.range(0.6, 0.9)
                    };
                }
            }
            let heights_mm = (0..stacks)
                .map(|_| {
                    // A palletised stack may lack a layer; bulk goods only have a slightly wavy surface.
                    let lacks_layer = packing.pallets && rng.chance(150) && height > 2.0 * unit_mm.1;
                    height
                        - if lacks_layer {
                            unit_mm.1
                        } else {
                            rng.range(0.0, 25.0).min(height / 4.0)
                        }
                })
                .collect();
            let mut segment = Segment {
                from_mm,
                to_mm,
                material: packing.material,
                pallets: packing.pallets,
                areal_density: 1.0,
                unit_mm,
                units_per_stack,
                density_factors,
                heights_mm,
                lateral_factors: (0..stacks * PACKAGES_ACROSS)
                    .map(|_| (1.0 + unevenness * lateral_rng.normal()).max(0.2))
                    .collect(),
            };
            segment.areal_density = lot.kg * 1e3 / integrate_mass_g(&segment, max_height_mm);
            self.segments.push(segment);
            from_mm = to_mm;
        }
    }

    fn place_contraband(&mut self, rng: &mut SeededRng, lateral_rng: &mut SeededRng, family: ThreatFamily, kg: f64) {
        let Some(Contraband {
            material,
            density,
            max_kg,
        }) = Contraband::for_family(family)
        else {
            return;
        };
        let mut remaining_kg = kg;
        while remaining_kg > 0.5 {
            // Some contraband is split over several hiding places.
            let portion = if rng.chance(250) { rng.range(0.25, 0.6) } else { 1.0 };
            let block_kg = match family {
                ThreatFamily::People | ThreatFamily::Nuclear => remaining_kg.min(max_kg),
                _ => remaining_kg.min(max_kg * portion),
            };
            remaining_kg -= block_kg;
            let volume = block_kg * 1e3 / density;
            let side = libm::cbrt(volume);
            let (length_factor, height_factor) = match family {
                // Some items are long, or lie flat on the floor or behind a wall.
                ThreatFamily::Weapons if rng.chance(500) => (rng.range(1.5, 2.5), rng.range(0.4, 0.8)),
                ThreatFamily::Narcotics | ThreatFamily::Explosives if rng.chance(250) => {
                    (rng.range(1.3, 2.0), rng.range(0.9, 1.3))
                }
                _ => (rng.range(0.95, 1.25), rng.range(0.8, 1.05)),
            };
            let (width, height) = match family {
                ThreatFamily::People => (45.0, 110.0),
                _ => (side * length_factor, side * height_factor),
            };
            let depth = volume / (width * height);
            let x = rng.range(300.0, (self.length_mm - 300.0 - width * 10.0).max(301.0));
            let top = self
                .segments
                .iter()
                .filter(|segment| (segment.from_mm..segment.to_mm).contains(&x))
                .flat_map(|segment| segment.heights_mm.iter().copied())
                .fold(0.0, f64::max);
            let y = rng.range(0.0, (top - height * 10.0).max(1.0));
            let depth = depth.min(DEPTH_CM);
            let z = lateral_rng.range(0.0, (DEPTH_CM - depth) * 10.0 + 0.1);
            self.blocks.push(Block {
                z_mm: (z, z + depth * 10.0),
                top_areal_density: block_kg * 1e3 / (width * depth),
                top_goods_fraction: (1.0 - height * 10.0 / top.max(height * 10.0)).max(0.0),
                clears_full_width: family == ThreatFamily::People,
                x_mm: (x, x + width * 10.0),
                y_mm: (y, y + height * 10.0),
                material,
                side_areal_density: block_kg * 1e3 / (width * height),
                // Stowaways clear the goods from around themselves.
                side_goods_fraction: if family == ThreatFamily::People {
                    0.0
                } else {
                    (1.0 - depth / DEPTH_CM).max(0.0)
                },
            });
        }
    }

    /// Returns the cross-section `x_mm` from the container's front.
    pub(super) fn section(&self, x_mm: f64) -> Section<'_> {
        let slope = libm::fabs(x_mm % CORRUGATION_PERIOD_MM / CORRUGATION_PERIOD_MM - 0.5) * 4.0 - 1.0;
        let mut walls = self.wall_areal_density * (1.0 + CORRUGATION_AMPLITUDE * slope);
        if x_mm < 60.0 || x_mm > self.length_mm - 60.0 {
            walls += 80.0;
        }
        let mut segments = self.segments.iter();
        Section {
            stowage: self,
            x_mm,
            walls: (0.0..self.length_mm).contains(&x_mm).then_some(walls),
            stack: segments
                .find(|segment| (segment.from_mm..segment.to_mm).contains(&x_mm))
                .map(|segment| segment.stack(x_mm)),
        }
    }
}

impl Section<'_> {
    /// Traces a horizontal ray `y_mm` above the floor.
    pub(super) fn horizontal_ray(&self, y_mm: f64) -> Ray {
        let mut ray = Ray::EMPTY;
        let Some(walls) = self.walls else { return ray };
        ray.steel = walls;
        // The ray crosses the roof or floor edge-on.
        if y_mm < 0.0 || y_mm >= self.stowage.height_mm {
            ray.steel += 250.0;
            return ray;
        }
        if let Some(stack) = &self.stack {
            ray.goods = (stack.segment.material, stack.side_areal_density(y_mm));
        }
        for block in &self.stowage.blocks {
            if (block.x_mm.0..block.x_mm.1).contains(&self.x_mm) && (block.y_mm.0..block.y_mm.1).contains(&y_mm) {
                ray.goods.1 *= block.side_goods_fraction;
                ray.contraband = (block.material, ray.contraband.1 + block.side_areal_density);
            }
        }
        ray
    }

    /// Traces a vertical ray `z_mm` from the left wall.
    pub(super) fn vertical_ray(&self, z_mm: f64) -> Ray {
        let mut ray = Ray::EMPTY;
        let Some(roof) = self.walls else { return ray };
        ray.steel = roof + FLOOR_EXTRA_G_CM2;
        if self.x_mm % CROSS_MEMBER_MM.0 < CROSS_MEMBER_MM.1 {
            ray.steel += CROSS_MEMBER_G_CM2;
        }
        // The ray crosses a side wall edge-on.
        if !(0.0..DEPTH_CM * 10.0).contains(&z_mm) {
            ray.steel += 250.0;
            return ray;
        }
        if let Some(stack) = &self.stack {
            ray.goods = (stack.segment.material, stack.top_areal_density(z_mm));
        }
        for block in &self.stowage.blocks {
            if !(block.x_mm.0..block.x_mm.1).contains(&self.x_mm) {
                continue;
            }
            let hits_block = (block.z_mm.0..block.z_mm.1).contains(&z_mm);
            if hits_block || block.clears_full_width {
                ray.goods.1 *= block.top_goods_fraction;
            }
            if hits_block {
                ray.contraband = (block.material, ray.contraband.1 + block.top_areal_density);
            }
        }
        ray
    }
}

/// Returns the mass in grams of a segment whose areal density is set to 1 g/cm², integrated over 2 cm cells.
fn integrate_mass_g(segment: &Segment, max_height_mm: f64) -> f64 {
    const STEP_MM: f64 = 20.0;
    let steps = |length: f64| (libm::ceil(length / STEP_MM) as usize).max(1);
    let (columns, rows) = (steps(segment.to_mm - segment.from_mm), steps(max_height_mm));
    let cell_area_cm2 =
        (segment.to_mm - segment.from_mm) / columns as f64 / 10.0 * (max_height_mm / rows as f64 / 10.0);
    let mut sum = 0.0;
    for column in 0..columns {
        let x = segment.from_mm + (column as f64 + 0.5) / columns as f64 * (segment.to_mm - segment.from_mm);
        let stack = segment.stack(x);
        for row in 0..rows {
            sum += stack.side_areal_density((row as f64 + 0.5) / rows as f64 * max_height_mm);
        }
    }
    (sum * cell_area_cm2).max(1e-6)
}
