//! Renders realistic cargo: stowed loads in a container on a truck, with a fan beam and variation between scanners.
//!
//! A [`Scene`] is a list of solids. For each image column, the [`FanBeam`] projects the scene's cross-section onto the
//! detector rows, and the [`Detector`] converts the ray transmissions to pixels. Sizes and proportions are assumptions,
//! chosen to resemble published scans.
//!
//! The top view omits the chassis under the floor.

mod assorted;
mod attenuation;
mod conditions;
mod container;
mod detector;
mod export;
mod fan_beam;
mod loads;
mod scene;
mod solid;
mod stacks;
mod threats;
mod truth;
mod vehicle;

use std::f64::consts::TAU;
use std::ops::Range;

use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{EnergyImage, ImageStrip, RowRange};

use self::attenuation::Attenuation;
use self::conditions::Conditions;
pub use self::conditions::ScanCondition;
use self::detector::Detector;
pub use self::export::ExportedImage;
use self::fan_beam::FanBeam;
use self::scene::Scene;
use self::solid::{Solid, Span};
pub use self::truth::{HiddenObject, PixelBox, ScanTruth};
use super::View;
use crate::noise::SeededRng;
use crate::plan::Visit;

/// Renders one container's image. Holds the precomputed state that all strips share.
pub(crate) struct RealisticScan<'a> {
    seed: u64,
    visit: &'a Visit,
    view: View,
    conditions: Conditions,
    scene: Scene,
    beam: FanBeam,
    attenuation: Attenuation,
    detector: Detector,
    /// The nominal column pitch that the scanner reports.
    column_mm: f64,
    /// The actual extent of each column, in millimetres behind the container's front.
    columns: Vec<Span>,
    reports_container_rows: bool,
}

/// A solid prepared for projection.
struct Absorber<'a> {
    solid: &'a Solid,
    /// The density at which the scene's main material would absorb as much as this solid does, in g/cm³.
    density: f64,
    /// Whether the solid is part of the goods. If so, the space taken by hidden objects is cut out of it.
    is_goods: bool,
}

impl<'a> RealisticScan<'a> {
    pub(crate) fn new(seed: u64, visit: &'a Visit, view: View, forced_condition: Option<ScanCondition>) -> Self {
        let conditions = Conditions::random(seed, visit, view, forced_condition);
        let scene = Scene::new(seed, visit, view, conditions);
        let mut rng = SeededRng::for_visit(seed, view.reference_rng_label(), u64::from(visit.index));
        // Some scanners send their images scaled down.
        let (finest, coarsest) = if rng.chance(200) { (15.0, 25.0) } else { (8.0, 14.0) };
        let column_mm = libm::round(rng.range(finest, coarsest) * 10.0) / 10.0;
        let row_mm = libm::round(column_mm * rng.range(0.75, 1.15) * 10.0) / 10.0;
        let beam = FanBeam::random(&mut rng, view, &scene, row_mm);
        Self {
            seed,
            visit,
            view,
            conditions,
            reports_container_rows: rng.chance(500),
            columns: column_spans(&mut rng, scene.scanned_span, column_mm),
            column_mm,
            attenuation: Attenuation::new(view, scene.main_material, scene.solids().map(|solid| solid.material)),
            detector: Detector::random(seed, visit, view, beam.rows(), conditions),
            beam,
            scene,
        }
    }

    /// Returns the columns scanned during a one-second sample, or `None` if no part of the image is in the beam.
    pub(crate) fn strip(&self, sample: SampleNo) -> Option<ImageStrip> {
        let truck = &self.visit.truck;
        let middle_mm = truck.bumper_position_mm(sample.0) - f64::from(truck.box_from_mm);
        let scanned_span = Span::around(middle_mm, f64::from(truck.speed_mm_s));
        let columns_before = |x_mm: f64| self.columns.partition_point(|column| column.to <= x_mm);
        let columns = columns_before(scanned_span.from)..columns_before(scanned_span.to);
        (!columns.is_empty()).then(|| ImageStrip {
            first_column: columns.start as u32,
            columns_planned: Some(self.columns.len() as u32),
            width: columns.len() as u32,
            height: self.beam.rows() as u32,
            column_um: libm::round(self.column_mm * 1_000.0) as u32,
            row_um: libm::round(self.beam.row_mm() * 1_000.0) as u32,
            container_rows: self.reports_container_rows.then(|| self.container_rows()),
            energies: vec![EnergyImage {
                endpoint_kev: self.view.endpoint_kev(),
                pixels: self.pixels(sample, columns),
                references: self.detector.references(),
            }],
        })
    }

    /// Returns the image rows of the cargo space, measured halfway along the container.
    fn container_rows(&self) -> RowRange {
        let space = self.scene.container.cargo_space();
        let rows = self
            .beam
            .projected_rows(space.x.middle(), space.cross_section(space.x.middle()));
        RowRange {
            first: libm::ceil(rows.from) as u32,
            end: rows.to as u32,
        }
    }

    /// Renders `columns` in column-major order, top row first.
    fn pixels(&self, sample: SampleNo, columns: Range<usize>) -> Vec<u16> {
        let columns = &self.columns[columns];
        let rng = SeededRng::for_reading(self.seed, &self.visit.equipment, self.view.modality(), sample);
        let mut exposure = self.detector.start_exposure(rng, columns.len());
        self.project(columns, |rays| {
            self.attenuation.convert_to_transmission(rays);
            exposure.read_column(rays);
        });
        exposure.into_pixels()
    }

    /// Calls `on_column` for each column in order, with the areal density along each ray in g/cm².
    fn project(&self, columns: &[Span], mut on_column: impl FnMut(&mut [f32])) {
        let mut projection = self.beam.projection();
        let mut areal_densities = vec![0.0; self.beam.rows()];
        let absorbers = self.absorbers(columns.iter().copied().fold(Span::EMPTY, Span::hull));
        let mut upcoming_absorbers = absorbers.iter().peekable();
        let (mut in_beam, mut cavities) = (Vec::new(), Vec::new());
        for column in columns {
            in_beam.extend(std::iter::from_fn(|| {
                upcoming_absorbers.next_if(|next| next.solid.x.from < column.to)
            }));
            in_beam.retain(|absorber| absorber.solid.x.to > column.from);
            self.scene.cavities_at(column.middle(), &mut cavities);
            projection.begin(column.middle());
            for absorber in &in_beam {
                let covered = absorber.solid.x.intersection(*column);
                let density = absorber.density * covered.length() / column.length();
                let cavities = if absorber.is_goods { &cavities[..] } else { &[] };
                let section = absorber.solid.cross_section(covered.middle());
                section.subtract(cavities, &mut |part| projection.add(part, density));
            }
            projection.finish(&mut areal_densities);
            on_column(&mut areal_densities);
        }
    }

    /// Returns the solids that overlap `x_range`, sorted from front to rear.
    fn absorbers(&self, x_range: Span) -> Vec<Absorber<'_>> {
        let goods = self.scene.goods.iter().map(|solid| (solid, true));
        let mut absorbers: Vec<_> = goods
            .chain(self.scene.rigid_solids().map(|solid| (solid, false)))
            .filter(|(solid, _)| solid.x.overlaps(x_range))
            .map(|(solid, is_goods)| Absorber {
                solid,
                density: solid.density * self.attenuation.equivalent_mass(solid.material),
                is_goods,
            })
            .collect();
        absorbers.sort_by(|a, b| a.solid.x.from.total_cmp(&b.solid.x.from));
        absorbers
    }
}

/// Returns the extent of each column. Widths vary because the pulse rate is constant but the truck's speed is not.
fn column_spans(rng: &mut SeededRng, scanned: Span, column_mm: f64) -> Vec<Span> {
    let mean_mm = column_mm * rng.range(0.985, 1.015);
    let variation = rng.log_uniform(0.005, 0.10);
    let (period_mm, phase) = (rng.range(3_000.0, 7_000.0), rng.range(0.0, TAU));
    let column =
        |from: f64| Span::from(from..from + mean_mm * (1.0 + variation * libm::sin(phase + TAU * from / period_mm)));
    std::iter::successors(Some(column(scanned.from)), |last| Some(column(last.to)))
        .take_while(|column| column.to <= scanned.to)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{PortOptions, PortPlan};

    /// Returns the total mass in the image, using the nominal pixel size.
    fn image_kg(scan: &RealisticScan<'_>) -> f64 {
        let mut total_areal_density = 0.0;
        scan.project(&scan.columns, |rays| {
            total_areal_density += f64::from(rays.iter().sum::<f32>())
        });
        total_areal_density * scan.column_mm * scan.beam.row_mm() / 1e5
    }

    #[test]
    fn the_load_adds_its_true_mass_to_the_image() {
        let plan = PortPlan::new(3, 60, PortOptions::for_terminal("T").unwrap());
        for view in [View::Side, View::Above] {
            let mut errors = Vec::new();
            for visit in plan.visits().iter().filter(|visit| visit.truth.true_mass_g > 2_000_000) {
                let mut scan = RealisticScan::new(3, visit, view, None);
                let laden_kg = image_kg(&scan);
                scan.scene.goods.clear();
                scan.scene.concealments.clear();
                errors.push((laden_kg - image_kg(&scan)) * 1e3 / visit.truth.true_mass_g as f64 - 1.0);
            }
            errors.sort_by(f64::total_cmp);
            let (min, median, max) = (errors[0], errors[errors.len() / 2], errors[errors.len() - 1]);
            eprintln!(
                "{view:?}, {} loads: {min:+.3} to {max:+.3}, median {median:+.3}",
                errors.len()
            );
            // A fan beam magnifies objects near its source, and in the top view a low load is far from the source.
            assert!(median.abs() < 0.1 && min > -0.2 && max < 0.2, "{view:?}: {errors:?}");
        }
    }
}
