//! Determines the part of an image that shows the load, and estimates the load's mass.
//!
//! The load region lies between the container's ends, roof and floor. In a side view, the only parts of the container
//! in that region are the two side walls. In a top view, they are the roof and floor. Their areal mass is subtracted in
//! each column. The declared tare is not used, because most of it (such as the ends and corner posts) lies outside the
//! region.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::manifest::Manifest;

use super::View;
use super::beam::Material;
use super::goods::DeclaredGoods;
use super::grid::Grid;
use super::locate::{ContainerBody, END_FRAME_MIN_MM, FloorSource, ReeferUnit, Side};
use super::outline::Outline;
use super::size_type::SizeType;

/// Areal mass of two 1.6 mm corrugated steel walls, in g/cm²: 2 x 0.16 cm x 7.86 g/cm³ x 1.2 for the corrugation.
pub(super) const WALLS_MASS: f64 = 3.0;
/// The standard deviation of `WALLS_MASS`. Covers sheets of 1.5 to 2 mm.
const WALLS_SIGMA: f64 = 0.3;
/// Areal mass of a reefer's two insulated walls, in g/cm²: thin steel or aluminium skins, foam and lining.
const INSULATED_WALLS_MASS: f64 = 4.5;
const INSULATED_SIGMA: f64 = 1.2;
/// Areal mass of the roof and floor, in g/cm²: one wall sheet, 28 mm of plywood and an average of 2.2 g/cm² for cross
/// members.
const ROOF_AND_FLOOR_MASS: f64 = 5.9;
/// The standard deviation of `ROOF_AND_FLOOR_MASS`. Covers variation in the sheet, and cross members of 3 to 4.5 mm.
const ROOF_AND_FLOOR_SIGMA: f64 = 0.8;
/// Like `ROOF_AND_FLOOR_MASS`, with insulation.
const INSULATED_ROOF_AND_FLOOR_MASS: f64 = 7.4;
/// The imaged and declared lengths may differ by this factor, because column spacing depends on vehicle speed.
const MAX_LENGTH_RATIO: f64 = 1.25;
/// If the imaged and declared lengths differ by a factor between this one and `MAX_LENGTH_RATIO`, measurements are
/// scaled to the declared length. Smaller differences come from the doors and from rounding to cells.
const LENGTH_TOLERANCE: f64 = 1.04;
/// The rows must span this fraction of the interior. It allows for a standard container that is declared as a high cube.
const MIN_SPANNED_FRACTION: f64 = 0.85;
/// The inner height of an 8-foot container, which is also about the inner width of a reefer.
const SMALLEST_INTERIOR_MM: f64 = 2_240.0;
/// The areal mass of a container filled with solid steel, in g/cm².
const MAX_AREAL_MASS: f64 = 235.0 * 7.86;
/// The minimum areal mass that counts as goods, in g/cm². Top views need a higher value, because floor cross members
/// are denser than light goods.
const GOODS_THRESHOLD: f64 = 5.0;
const GOODS_THRESHOLD_TOP_VIEW: f64 = 14.0;
/// The minimum areal mass for dual-energy material discrimination, in g/cm².
const MIN_DUAL_ENERGY_MASS: f64 = 20.0;

/// Measurements of the imaged part of the load.
#[derive(Debug, Clone)]
pub(super) struct Load {
    /// The half-open range of cell columns.
    pub(super) columns: (usize, usize),
    /// The columns of the reefer unit, which are not part of `columns`.
    pub(super) reefer_unit_columns: Option<(usize, usize)>,
    /// Whether the size and type code indicates a reefer.
    pub(super) reefer_declared: bool,
    /// Whether the mass can be compared with the manifest: the image shows one container, with no length mismatch.
    pub(super) mass_comparable: bool,
    /// The end of the image that the front of the container points to.
    pub(super) front: Side,
    /// The ratio of true lengths to lengths derived from the reported pixel size.
    length_scale: f64,
    /// The fraction of the load that was scanned, from 0 to 1.
    pub(super) coverage: f64,
    pub(super) length: LengthCheck,
    /// An end of a container is outside the image.
    pub(super) truncated: bool,
    /// The image ends above the container's floor or, in a top view, before its right wall.
    pub(super) lacks_rows: bool,
    /// The unpenetrated fraction of the imaged area. With two containers, the larger of their fractions.
    pub(super) dark_fraction: f64,
    /// The mass of the goods in the imaged columns.
    pub(super) goods_kg: f64,
    /// The standard deviation of `goods_kg`.
    pub(super) sigma_kg: f64,
    /// Upper bound on additional mass in the unpenetrated area.
    pub(super) hidden_kg_max: f64,
    /// Cellulose-equivalent areal mass of the walls, in g/cm².
    pub(super) wall_mass: f64,
    /// The minimum areal mass that counts as goods, in g/cm².
    pub(super) goods_threshold: f64,
    /// Median cellulose-equivalent areal mass of the cells with goods, excluding the walls, in g/cm².
    pub(super) median_areal_mass: f64,
}

/// The result of comparing the container's imaged and expected lengths.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum LengthCheck {
    /// There is no way to verify that the whole container was imaged.
    Unknown,
    Consistent,
    /// Either this is not the declared container, or the reported pixel size is badly wrong.
    Mismatch {
        imaged_mm: f64,
        declared_mm: f64,
    },
}

/// The columns of the load, and how they compare with the declared container.
struct Extent {
    columns: (usize, usize),
    reefer_unit: Option<ReeferUnit>,
    /// The number of columns in the load, including any that were not received.
    expected_columns: f64,
    length: LengthCheck,
    length_scale: f64,
}

impl Extent {
    /// Returns `None` if no container has been found yet and more strips are expected.
    fn measure(grid: &Grid, size_type: SizeType) -> Option<Self> {
        let Some(vehicle) = grid.vehicle() else {
            let columns = grid.size().0;
            return grid.is_finished().then_some(Self {
                columns: (0, columns),
                reefer_unit: None,
                expected_columns: columns as f64,
                length: LengthCheck::Unknown,
                length_scale: 1.0,
            });
        };
        let (bodies, cell_mm) = (&vehicle.bodies, grid.cell_mm().0);
        let (first, last) = (bodies.first()?, bodies.last()?);
        let ends = (first.interior.start, last.interior.end);
        let reefer_unit = vehicle
            .reefer_unit
            .clone()
            .filter(|reefer_unit| reefer_unit.evident || size_type.is_reefer() == Some(true));
        let columns = match &reefer_unit {
            Some(reefer_unit) if reefer_unit.side == Side::Left => (reefer_unit.columns.end, ends.1),
            Some(reefer_unit) => (ends.0, reefer_unit.columns.start),
            None => ends,
        };
        let interiors: usize = bodies.iter().map(|body| body.interior.len()).sum();
        let load_columns = (interiors + columns.1 - columns.0).saturating_sub(ends.1 - ends.0) as f64;
        let imaged_mm =
            bodies.iter().map(|body| body.columns.len()).sum::<usize>() as f64 * cell_mm / bodies.len() as f64;
        let complete = bodies.iter().all(|body| body.complete);
        let mut extent = Self {
            columns,
            reefer_unit,
            expected_columns: load_columns,
            length: LengthCheck::Consistent,
            length_scale: 1.0,
        };
        let Some(declared_mm) = size_type.length_mm() else {
            if !complete && grid.raster().fraction_received().is_none() {
                extent.length = LengthCheck::Unknown;
            }
            return Some(extent);
        };
        let ratio = (imaged_mm / declared_mm).max(declared_mm / imaged_mm);
        // A short length is not a mismatch if an end is out of view.
        let length_is_conclusive = complete || imaged_mm > declared_mm;
        if length_is_conclusive && ratio <= MAX_LENGTH_RATIO {
            extent.length_scale = if ratio > LENGTH_TOLERANCE {
                declared_mm / imaged_mm
            } else {
                1.0
            };
        } else {
            extent.expected_columns +=
                (declared_mm - imaged_mm - END_FRAME_MIN_MM).max(0.0) / cell_mm * bodies.len() as f64;
            if length_is_conclusive {
                extent.length = LengthCheck::Mismatch { imaged_mm, declared_mm };
            }
        }
        Some(extent)
    }

    /// Returns the container's front: the end with the reefer unit, or else the front of the vehicle.
    fn front(&self, grid: &Grid) -> Side {
        let reefer_side = self.reefer_unit.as_ref().map(|unit| unit.side);
        reefer_side.or_else(|| grid.vehicle()?.front).unwrap_or(Side::Left)
    }
}

/// Returns whether a container end is outside the image. An image that is cropped exactly to the container shows no air
/// beyond the ends either. It does not count as truncated if it has the declared length and its ends look alike: both
/// show a corner post, or neither does.
fn is_truncated(grid: &Grid, size_type: SizeType) -> bool {
    match grid.vehicle().map_or(&[][..], |vehicle| &vehicle.bodies) {
        [body] if !body.complete => {
            let long_enough = match size_type.length_mm() {
                Some(declared_mm) => {
                    LENGTH_TOLERANCE * (body.columns.len() as f64 * grid.cell_mm().0 + 2.0 * END_FRAME_MIN_MM)
                        >= declared_mm
                }
                None => body.columns.len() + 2 >= grid.size().0,
            };
            body.posts[0] != body.posts[1] || !long_enough
        }
        bodies => bodies.iter().any(|body| !body.complete),
    }
}

/// Returns whether the rows from the container's top edge on are too few to hold it, at the stated row pitch.
fn lacks_rows(grid: &Grid, view: View, size_type: SizeType) -> bool {
    let interior_mm = match view {
        View::Side if size_type.may_be_low() => return false,
        View::Side => size_type.inner_height_mm().unwrap_or(SMALLEST_INTERIOR_MM),
        View::Above => SMALLEST_INTERIOR_MM,
    };
    let top_row = match grid.body_at(0.0) {
        Some(body) => {
            body.frame
                .image_position(body.columns.start.midpoint(body.columns.end) as f64, 0.0)
                .1
        }
        None => grid.raster().reported_rows().map_or(0.0, |rows| rows.start as f64),
    };
    (grid.raster().rows() as f64 - top_row) * grid.cell_mm().1 < MIN_SPANNED_FRACTION * interior_mm
}

/// Returns the larger unpenetrated fraction of two containers, so that a light container cannot offset a dark one.
/// Returns `None` unless there are two.
fn max_twin_dark_fraction(grid: &Grid, (from, to): (usize, usize)) -> Option<f64> {
    let dark_fraction = |body: &ContainerBody| {
        let columns = body.columns.start.max(from)..body.columns.end.min(to);
        let cells = columns.flat_map(|column| (0..body.rows).map(move |row| (column, row)));
        let (dark_area, area) = cells.fold((0.0, 0.0), |(dark_area, area), (column, row)| {
            let cell_area = grid.area_cm2(column, row);
            (
                dark_area + if grid.is_dark(column, row) { cell_area } else { 0.0 },
                area + cell_area,
            )
        });
        if area > 0.0 { dark_area / area } else { 1.0 }
    };
    let twins = grid.vehicle().filter(|vehicle| vehicle.bodies.len() > 1)?;
    twins.bodies.iter().map(dark_fraction).reduce(f64::max)
}

/// Returns the uncertainty of the floor's position, in rows.
fn floor_sigma_rows(body: &ContainerBody) -> f64 {
    match body.floor_source {
        FloorSource::Reported => 0.0,
        FloorSource::Detected if body.frame.is_level() => 1.0,
        FloorSource::Detected => 2.0,
        FloorSource::Estimated => 0.04 * body.rows as f64,
    }
}

impl Load {
    /// Measures the load. Returns `None` if no container has been found yet and more strips are expected.
    pub(super) fn find(grid: &Grid, view: View, manifest: &Manifest, declared: &DeclaredGoods) -> Option<Self> {
        let beam = grid.beam(0)?;
        let size_type = SizeType(&manifest.size_type);
        let extent = Extent::measure(grid, size_type)?;
        let ((from, to), rows) = (extent.columns, grid.size().1);
        let (wall_mass, walls_sigma) = match (view, size_type.is_insulated()) {
            (View::Side, false) => (WALLS_MASS, WALLS_SIGMA),
            (View::Side, true) => (INSULATED_WALLS_MASS, INSULATED_SIGMA),
            (View::Above, false) => (ROOF_AND_FLOOR_MASS, ROOF_AND_FLOOR_SIGMA),
            (View::Above, true) => (INSULATED_ROOF_AND_FLOOR_MASS, INSULATED_SIGMA),
        };
        let goods_threshold = match view {
            View::Side => GOODS_THRESHOLD,
            View::Above => GOODS_THRESHOLD_TOP_VIEW,
        };
        let wall_mass = beam.material_to_cellulose(wall_mass, Material::Iron);
        let materials = materials(grid, (from, to), declared, wall_mass);
        let to_goods_mass = |cellulose: f64| -> f64 {
            materials
                .iter()
                .map(|(material, share)| share * beam.cellulose_to_material(cellulose, *material))
                .sum()
        };
        let walls_as_goods = to_goods_mass(wall_mass);
        let (mut goods_g, mut area, mut dark_area, mut seen_columns) = (0.0, 0.0, 0.0, 0_usize);
        let mut goods_masses = Vec::new();
        let mut floor_sigma_g = 0.0;
        for column in from..to {
            let mut bottom_cell_g = None;
            for row in 0..rows {
                let Some(areal_mass) = grid.areal_mass(column, row, 0) else {
                    continue;
                };
                let cell_area = grid.area_cm2(column, row) * extent.length_scale;
                goods_masses.extend(Some(areal_mass - wall_mass).filter(|goods| *goods > goods_threshold));
                goods_g += *bottom_cell_g.insert((to_goods_mass(areal_mass) - walls_as_goods) * cell_area);
                area += cell_area;
                dark_area += if grid.is_dark(column, row) { cell_area } else { 0.0 };
            }
            seen_columns += usize::from(bottom_cell_g.is_some());
            floor_sigma_g += bottom_cell_g.unwrap_or(0.0) * grid.body_at(column as f64).map_or(0.0, floor_sigma_rows);
        }
        // Either the scanner's planned length or the declared length may be wrong, so use the lower coverage.
        let fraction_received = grid.raster().fraction_received().unwrap_or(1.0);
        let coverage = (seen_columns as f64 / extent.expected_columns.max(1.0))
            .min(fraction_received)
            .min(1.0);
        let vehicle = grid.vehicle();
        let single_container = vehicle.is_some_and(|vehicle| vehicle.bodies.len() == 1);
        let goods_kg = goods_g / 1_000.0;
        Some(Self {
            columns: (from, to),
            reefer_unit_columns: extent
                .reefer_unit
                .as_ref()
                .map(|unit| (unit.columns.start, unit.columns.end)),
            reefer_declared: size_type.is_reefer() == Some(true),
            mass_comparable: single_container && !matches!(extent.length, LengthCheck::Mismatch { .. }),
            front: extent.front(grid),
            length_scale: extent.length_scale,
            coverage,
            length: extent.length,
            truncated: is_truncated(grid, size_type),
            lacks_rows: lacks_rows(grid, view, size_type),
            dark_fraction: max_twin_dark_fraction(grid, (from, to)).unwrap_or(if area > 0.0 {
                dark_area / area
            } else {
                1.0
            }),
            goods_kg,
            sigma_kg: (declared.relative_sigma() * goods_kg).hypot((walls_sigma * area).hypot(floor_sigma_g) / 1_000.0),
            hidden_kg_max: dark_area * MAX_AREAL_MASS / 1_000.0,
            wall_mass,
            goods_threshold,
            median_areal_mass: median(&mut goods_masses),
        })
    }

    /// Returns the grid and load of each container, from left to right, if there are exactly two. Mass and length are
    /// not checked per container: the manifest could belong to either container, and the truck's speed may have changed
    /// between them.
    pub(super) fn split_twins(&self, grid: &Grid, view: View, manifest: &Manifest) -> Option<[(Grid, Self); 2]> {
        let [left, right] = grid.split_twins()?.map(|grid| {
            let load = Self {
                mass_comparable: false,
                coverage: self.coverage,
                length: self.length,
                truncated: grid.body_at(0.0).is_some_and(|body| !body.complete),
                ..Self::find(&grid, view, manifest, &DeclaredGoods::from_manifest(manifest))?
            };
            Some((grid, load))
        });
        Some([left?, right?])
    }

    /// Formats a region's size and position for a finding. `bounds_mm` is left, top, width and height, relative to the
    /// grid's origin.
    pub(super) fn describe_region(&self, grid: &Grid, view: View, bounds_mm: [f64; 4]) -> Detail {
        let (cell_width, cell_height) = grid.cell_mm();
        let [left, top, width, height] = bounds_mm;
        let (from, to) = (left / cell_width, (left + width) / cell_width);
        let [top_left, top_right, bottom_right, bottom_left] =
            grid.pixel_corners([from, top / cell_height, to, (top + height) / cell_height]);
        let body = grid.body_at(from.midpoint(to));
        let columns = body.map_or(0..grid.size().0, |body| body.columns.clone());
        let from_front = match self.front {
            Side::Left => from - columns.start as f64,
            Side::Right => columns.end as f64 - to,
        };
        let [from_front, width] = [from_front.max(0.0) * cell_width, width].map(|mm| mm * self.length_scale / 1_000.0);
        detail!(
            "image-region",
            width_m = Value::fixed(width, 2),
            height_m = Value::fixed(height / 1_000.0, 2),
            from_front_m = Value::fixed(from_front, 2),
            offset_m = Value::fixed(top / 1_000.0, 2),
            origin = view.row_origin(),
            left_px = top_left.0.min(bottom_left.0),
            top_px = top_left.1.min(top_right.1),
            right_px = top_right.0.max(bottom_right.0),
            bottom_px = bottom_right.1.max(bottom_left.1)
        )
    }
}

/// Returns the pixel outlines of the containers and the reefer unit, or `None` if no container was located.
pub(super) fn outline(grid: &Grid, manifest: &Manifest) -> Option<Outline> {
    let vehicle = grid.vehicle()?;
    let extent = Extent::measure(grid, SizeType(&manifest.size_type))?;
    Some(Outline {
        boxes: vehicle
            .bodies
            .iter()
            .map(|body| grid.span_corners(&body.columns))
            .collect(),
        whole: vehicle.bodies.iter().all(|body| body.complete),
        front_at_left: extent.front(grid) == Side::Left,
        reefer_unit: extent.reefer_unit.map(|unit| grid.span_corners(&unit.columns)),
    })
}

/// Returns the median, or 0 if `values` is empty.
fn median(values: &mut [f64]) -> f64 {
    let middle = values.len() / 2;
    if values.is_empty() {
        return 0.0;
    }
    *values.select_nth_unstable_by(middle, f64::total_cmp).1
}

/// Returns the declared materials, falling back to a dual-energy estimate and then to cellulose.
fn materials(grid: &Grid, columns: (usize, usize), declared: &DeclaredGoods, wall_mass: f64) -> Vec<(Material, f64)> {
    if !declared.materials.is_empty() {
        return declared.materials.clone();
    }
    vec![(
        dual_energy_material(grid, columns, wall_mass).unwrap_or(Material::Cellulose),
        1.0,
    )]
}

/// Returns the material for which the two energies agree best on the mass. Returns `None` with a single energy or too
/// little mass.
fn dual_energy_material(grid: &Grid, columns: (usize, usize), wall_mass: f64) -> Option<Material> {
    let (low_energy_beam, high_energy_beam) = (grid.beam(0)?, grid.beam(1)?);
    let (_, rows) = grid.size();
    let cells: Vec<(f64, f64)> = (columns.0..columns.1)
        .flat_map(|column| (0..rows).map(move |row| (column, row)))
        .filter(|(column, row)| !grid.is_dark(*column, *row))
        .filter_map(|(column, row)| Some((grid.areal_mass(column, row, 0)?, grid.areal_mass(column, row, 1)?)))
        .filter(|(areal_mass, _)| *areal_mass > wall_mass + MIN_DUAL_ENERGY_MASS)
        .collect();
    if cells.is_empty() {
        return None;
    }
    let disagreement = |material: Material| {
        let (a, b) = cells.iter().fold((0.0, 0.0), |(a, b), (at_low, at_high)| {
            (
                a + low_energy_beam.cellulose_to_material(*at_low, material),
                b + high_energy_beam.cellulose_to_material(*at_high, material),
            )
        });
        ((a - b) / (a + b)).abs()
    };
    Material::ALL
        .into_iter()
        .min_by(|a, b| disagreement(*a).total_cmp(&disagreement(*b)))
}
