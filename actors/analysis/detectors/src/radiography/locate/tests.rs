//! Tests container location on synthetic parallel-beam images with 1 cm pixels, whose geometry is known exactly.

use std::ops::Range;

use portcullis_domain::evidence::DetectionCapability;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{EnergyImage, FlatFieldCalibration, ImageStrip, RowRange, TRANSMISSION_FULL};

use crate::radiography::goods::DeclaredGoods;
use crate::radiography::load::Load;
use crate::radiography::{Outline, RadiographyInterpreter, View};

mod duct;

const COLUMNS: u32 = 1_700;
const ROWS: u32 = 400;
/// The pixel column of the first 20-foot container's front.
const FRONT: u32 = 400;
/// The pixel column at which its doors end.
const DOORS: u32 = FRONT + 606;
/// The pixel row of its ceiling.
const CEILING: u32 = 60;
/// The pixel row of its floor.
const FLOOR: u32 = CEILING + 239;

/// A synthetic image made of rectangles, each with its own transmission.
#[derive(Clone)]
struct Drawing {
    parts: Vec<(Range<u32>, Range<u32>, f64)>,
    /// Downward slope in rows per column. The image is rotated about the first container's centre.
    tilt: f64,
    mirrored: bool,
}

impl Drawing {
    fn air() -> Self {
        Self {
            parts: Vec::new(),
            tilt: 0.0,
            mirrored: false,
        }
    }

    /// An empty container on a long chassis.
    fn truck() -> Self {
        let deck = FLOOR + 16;
        Self::air()
            .with_rect(100..1_650, deck..deck + 45, 0.6)
            .with_rect(100..1_650, deck..deck + 2, 0.05)
            .with_container(FRONT)
    }

    fn with_rect(mut self, columns: Range<u32>, rows: Range<u32>, transmission: f64) -> Self {
        self.parts.push((columns, rows, transmission));
        self
    }

    /// Adds a container: walls, an 8 cm roof, floor, front wall and doors.
    fn with_container(self, front: u32) -> Self {
        let (doors, rows) = (front + 606, CEILING - 8..FLOOR + 16);
        self.with_rect(front..doors, rows.clone(), 0.87)
            .with_rect(front..doors, rows.start..CEILING, 0.7)
            .with_rect(front..doors, FLOOR..rows.end, 0.3)
            .with_rect(front..front + 8, rows.clone(), 0.4)
            .with_rect(doors - 15..doors, rows, 0.15)
    }

    fn with_goods(self, transmission: f64) -> Self {
        self.with_rect(FRONT + 20..DOORS - 20, FLOOR - 120..FLOOR, transmission)
    }

    /// Adds a cab that is taller than the container.
    fn with_cab(self) -> Self {
        self.with_rect(110..350, 35..FLOOR + 60, 0.5)
    }

    /// Adds fans, a compressor and a bulkhead 56 cm behind the front.
    fn with_reefer_unit(self) -> Self {
        self.with_rect(FRONT + 10..FRONT + 50, CEILING..FLOOR, 0.55)
            .with_rect(FRONT + 12..FRONT + 45, FLOOR - 50..FLOOR - 5, 0.1)
            .with_rect(FRONT + 53..FRONT + 56, CEILING..FLOOR, 0.3)
    }

    fn strips(&self, container_rows: Option<Range<u32>>) -> Vec<ImageStrip> {
        let pixel = |column: u32, row: u32| {
            let column = if self.mirrored { COLUMNS - 1 - column } else { column };
            let (x, y) = (f64::from(column) + 0.5, f64::from(row) + 0.5);
            let (x, y) = (
                (x + self.tilt * (y - f64::from(CEILING.midpoint(FLOOR)))) as u32,
                (y - self.tilt * (x - f64::from(FRONT.midpoint(DOORS)))) as u32,
            );
            let covering = self
                .parts
                .iter()
                .filter(|part| part.0.contains(&x) && part.1.contains(&y));
            (covering.map(|part| part.2).product::<f64>() * f64::from(TRANSMISSION_FULL)).round() as u16
        };
        let strip = |first_column: u32| ImageStrip {
            first_column,
            columns_planned: Some(COLUMNS),
            width: 100,
            height: ROWS,
            column_um: 10_000,
            row_um: 10_000,
            container_rows: container_rows.clone().map(|rows| RowRange {
                first: rows.start,
                end: rows.end,
            }),
            energies: vec![EnergyImage {
                endpoint_kev: 6_000,
                references: None,
                pixels: (0..100 * ROWS)
                    .map(|at| pixel(first_column + at / ROWS, at % ROWS))
                    .collect(),
            }],
        };
        (0..COLUMNS).step_by(100).map(strip).collect()
    }

    fn scan(&self) -> FinishedPass {
        FinishedPass::new(&self.strips(None), "22G1")
    }
}

/// An interpreter that has received a whole image, and the manifest to assess it against.
struct FinishedPass {
    interpreter: RadiographyInterpreter,
    manifest: Manifest,
}

impl FinishedPass {
    /// `size_type` is an ISO 6346 code: `22G1` is a plain 20-foot container, `22R1` a 20-foot reefer, and `42G1` a
    /// plain 40-foot container.
    fn new(strips: &[ImageStrip], size_type: &str) -> Self {
        let mut interpreter = RadiographyInterpreter::new();
        strips.iter().for_each(|strip| _ = interpreter.push_strip(strip));
        interpreter.finish();
        let manifest = Manifest {
            size_type: size_type.into(),
            ..Manifest::default()
        };
        Self { interpreter, manifest }
    }

    fn outline(&self) -> Outline {
        self.interpreter.outline(&self.manifest).unwrap()
    }

    fn load(&self) -> Load {
        let grid = self.interpreter.grid.as_ref().unwrap();
        Load::find(
            grid,
            View::Side,
            &self.manifest,
            &DeclaredGoods::from_manifest(&self.manifest),
        )
        .unwrap()
    }

    /// Returns how well the load could be observed. `Shielded` means that the image is inconclusive.
    fn ability(&self) -> DetectionCapability {
        self.interpreter.interpret(&self.manifest).ability
    }

    fn finding_detail(&self, code: FindingCode) -> Option<String> {
        let findings = self.interpreter.interpret(&self.manifest).findings;
        let found = findings.iter().find(|finding| finding.code == code);
        found.map(|finding| finding.detail.to_string())
    }

    /// Asserts that container `index` has the given ends, and that its top and bottom are at most `max_inset` pixels
    /// below the true ceiling and above the true floor, respectively.
    #[track_caller]
    fn assert_container(&self, index: usize, ends: Range<u32>, max_inset: u32) {
        let [(left, top), _, (right, bottom), _] = self.outline().boxes[index];
        let found = format!("{left},{top} to {right},{bottom}");
        assert!(
            left.abs_diff(ends.start) <= 3 && right.abs_diff(ends.end) <= 3,
            "{found}"
        );
        assert!((CEILING..=CEILING + max_inset).contains(&top), "{found}");
        assert!((FLOOR - max_inset..=FLOOR).contains(&bottom), "{found}");
    }
}

fn map_pixels(strips: &mut [ImageStrip], change: impl Fn(u32, u16) -> u16) {
    for strip in strips {
        for (at, pixel) in (0..).zip(&mut strip.energies[0].pixels) {
            *pixel = change(at % ROWS, *pixel);
        }
    }
}

#[test]
fn load_excludes_cab_chassis_roof_and_floor() {
    let pass = Drawing::truck().with_cab().scan();
    pass.assert_container(0, FRONT..DOORS, 3);
    assert_eq!(
        (pass.ability(), pass.outline().boxes.len()),
        (DetectionCapability::Clear, 1)
    );
    assert!(pass.load().goods_kg.abs() < 50.0, "{:?}", pass.load());
    let located = pass.finding_detail(FindingCode::ContainerLocated);
    assert_eq!(located.unwrap(), "6.1 m container (pixels 399,60 to 1008,297)");
}

#[test]
fn partial_image_of_cab_yields_no_evidence() {
    let mut interpreter = RadiographyInterpreter::new();
    let strips = Drawing::truck().with_cab().strips(None);
    strips[..4].iter().for_each(|strip| _ = interpreter.push_strip(strip));
    let result = interpreter.interpret(&Manifest::default());
    assert!(result.findings.is_empty() && result.weights.0 == [0; 6], "{result:?}");
}

#[test]
fn inaccurate_reported_rows_are_corrected() {
    for rows in [
        CEILING..FLOOR,
        CEILING - 8..FLOOR + 5,
        CEILING + 10..FLOOR - 10,
        CEILING - 8..FLOOR + 16,
        0..ROWS,
    ] {
        let pass = FinishedPass::new(&Drawing::truck().strips(Some(rows.clone())), "22G1");
        pass.assert_container(0, FRONT..DOORS, 3);
        assert_eq!(pass.ability(), DetectionCapability::Clear, "{rows:?}");
        assert!(pass.load().goods_kg.abs() < 50.0, "{rows:?}: {:?}", pass.load());
    }
}

#[test]
fn low_heavy_load_is_not_mistaken_for_floor() {
    let plates = Drawing::truck().with_rect(FRONT + 10..DOORS - 15, FLOOR - 18..FLOOR, 0.002);
    let pass = FinishedPass::new(&plates.strips(Some(CEILING..FLOOR)), "22G1");
    pass.assert_container(0, FRONT..DOORS, 0);
    assert!(pass.load().goods_kg > 1_500.0, "{:?}", pass.load());
}

#[test]
fn without_chassis_reported_floor_is_only_corrected_at_underside() {
    let floor = |drawing: Drawing, end: u32| {
        let pass = FinishedPass::new(&drawing.strips(Some(CEILING..end)), "22G1");
        pass.outline().boxes[0][2].1
    };
    let no_chassis = Drawing::air().with_rect(FRONT..DOORS, CEILING..FLOOR + 6, 0.87);
    let no_chassis = no_chassis.with_rect(FRONT..DOORS, FLOOR..FLOOR + 6, 0.001);
    assert_eq!(
        floor(
            no_chassis.clone().with_rect(FRONT..DOORS, FLOOR - 6..FLOOR, 0.001),
            FLOOR
        ),
        FLOOR
    );
    assert!((FLOOR - 3..=FLOOR).contains(&floor(no_chassis, FLOOR + 5)));
}

#[test]
fn hidden_floor_is_estimated_from_chassis() {
    let pass = Drawing::truck()
        .with_rect(FRONT..DOORS, FLOOR - 150..FLOOR, 0.002)
        .scan();
    pass.assert_container(0, FRONT..DOORS, 6);
}

#[test]
fn tilted_container_is_rectified_without_unsteady_beam_finding() {
    let level = Drawing::truck().with_goods(0.1);
    let level_kg = level.scan().load().goods_kg;
    for tilt in [-0.035, 0.012, 0.035] {
        for rows in [None, Some(CEILING..FLOOR)] {
            let pass = FinishedPass::new(&Drawing { tilt, ..level.clone() }.strips(rows), "22G1");
            assert_eq!(pass.ability(), DetectionCapability::Clear, "{tilt}");
            assert_eq!(pass.finding_detail(FindingCode::BeamUnsteady), None);
            let [left, right, _, below] = pass.outline().boxes[0].map(|(x, y)| (f64::from(x), f64::from(y)));
            assert!(
                (right.1 - left.1 - tilt * 606.0).abs() < 3.0,
                "{tilt}: {left:?} {right:?}"
            );
            assert!(
                (left.0 - below.0 - tilt * 239.0).abs() < 4.0,
                "{tilt}: {left:?} {below:?}"
            );
            let kg = pass.load().goods_kg;
            assert!(
                (kg / level_kg - 1.0).abs() < 0.08,
                "{tilt}: {kg} {level_kg} {:?}",
                pass.outline()
            );
        }
    }
}

#[test]
fn twin_containers_are_split_and_skip_mass_comparison() {
    for gap in [0, 8, 30] {
        let second = DOORS + gap;
        let pass = Drawing::truck().with_cab().with_container(second).scan();
        let boxes = pass.outline().boxes;
        assert_eq!(boxes.len(), 2, "{gap}");
        assert!(
            boxes[0][1].0.abs_diff(DOORS) <= 6 && boxes[1][0].0.abs_diff(second) <= 6,
            "{boxes:?}"
        );
        let load = pass.load();
        assert!(!load.mass_comparable && load.goods_kg.abs() < 100.0, "{gap}: {load:?}");
        assert_eq!(pass.ability(), DetectionCapability::Clear, "{gap}");
    }
}

#[test]
fn reefer_unit_is_located_at_either_end_even_if_undeclared() {
    for (size_type, mirrored) in [("22R1", false), ("22R1", true), ("22G1", false), ("", true)] {
        let reefer = Drawing {
            mirrored,
            ..Drawing::truck().with_reefer_unit()
        };
        let pass = FinishedPass::new(&reefer.strips(None), size_type);
        let [(left, _), (right, _), ..] = pass.outline().reefer_unit.unwrap();
        let bulkhead = if mirrored { COLUMNS - left } else { right };
        assert!((FRONT + 56..FRONT + 64).contains(&bulkhead), "{size_type}: {bulkhead}");
        let load = pass.load();
        let (from, to) = load.reefer_unit_columns.unwrap();
        assert!(to == load.columns.0 || from == load.columns.1, "{load:?}");
        assert!(load.goods_kg < 50.0, "{load:?}");
        let located = pass.finding_detail(FindingCode::ContainerLocated).unwrap();
        assert_eq!(located.contains("undeclared"), size_type != "22R1", "{located}");
    }
}

#[test]
fn door_gusset_is_not_mistaken_for_reefer_unit() {
    let reefer = Drawing::truck()
        .with_rect(FRONT + 10..FRONT + 37, CEILING..FLOOR, 0.5)
        .with_rect(FRONT + 12..FRONT + 37, FLOOR - 50..FLOOR - 5, 0.1)
        // A light bulkhead, and a heavier gusset.
        .with_rect(FRONT + 53..FRONT + 56, CEILING..FLOOR, 0.86)
        .with_rect(DOORS - 48..DOORS - 15, CEILING..CEILING + 80, 0.75);
    let with_cartons = reefer
        .clone()
        .with_rect(DOORS - 45..DOORS - 15, CEILING + 30..FLOOR, 0.4);
    let stuffed = with_cartons
        .clone()
        .with_rect(FRONT + 10..FRONT + 48, CEILING..FLOOR - 50, 0.1);
    for (name, drawing) in [
        ("empty", reefer),
        ("cartons at the doors", with_cartons),
        ("stuffed", stuffed),
    ] {
        for mirrored in [false, true] {
            let drawing = Drawing {
                mirrored,
                ..drawing.clone()
            };
            let [(left, _), (right, _), ..] = FinishedPass::new(&drawing.strips(None), "22R1")
                .outline()
                .reefer_unit
                .unwrap();
            let bulkhead = if mirrored { COLUMNS - left } else { right };
            assert!(
                (FRONT + 48..FRONT + 64).contains(&bulkhead),
                "{name}, mirrored {mirrored}: {bulkhead}"
            );
        }
    }
}

#[test]
fn floor_is_aligned_with_twin_when_chassis_is_misleading() {
    // Without a deck, the height is estimated from the underside, which is misleadingly low under the second container.
    let twins = Drawing::air()
        .with_container(FRONT)
        .with_container(DOORS + 8)
        .with_rect(FRONT..DOORS + 614, FLOOR + 16..FLOOR + 30, 0.3)
        .with_rect(DOORS + 8..DOORS + 614, FLOOR + 30..ROWS - 2, 0.3);
    let bottoms = |drawing: &Drawing| Vec::from_iter(drawing.scan().outline().boxes.iter().map(|corners| corners[2].1));
    let found = bottoms(&twins);
    assert!(
        found.len() == 2 && found.iter().all(|row| row.abs_diff(FLOOR) <= 3),
        "{found:?}"
    );
    // The top of a low load must not be mistaken for the floor.
    for (height, transmission) in [(6, 0.3), (6, 0.7), (30, 0.3)] {
        let found = bottoms(
            &twins
                .clone()
                .with_rect(DOORS + 8..DOORS + 614, FLOOR - height..FLOOR, transmission),
        );
        assert!(found[1] >= FLOOR - 3, "{height} cm: {found:?}");
    }
}

#[test]
fn candidates_skip_twin_joint_but_cover_adjacent_objects() {
    let (joint, rows) = (DOORS + 4, 180..200);
    let twins = Drawing::truck()
        .with_container(DOORS + 8)
        .with_rect(DOORS - 45..DOORS - 15, rows.clone(), 0.5)
        .with_rect(DOORS + 16..DOORS + 46, rows.clone(), 0.5)
        .scan();
    let candidates = twins.interpreter.candidates(&twins.manifest, &|_| true).unwrap();
    let windows = candidates.iter().map(|candidate| candidate.bounds);
    let spans_joint = |[left, _, right, _]: &[u32; 4]| left.midpoint(*right).abs_diff(joint) + 6 < (right - left) / 4;
    assert_eq!(windows.clone().find(spans_joint), None);
    for object in [DOORS - 45..DOORS - 15, DOORS + 16..DOORS + 46] {
        let covers_object = |[left, top, right, bottom]: [u32; 4]| {
            object.contains(&left.midpoint(right)) && rows.contains(&top.midpoint(bottom))
        };
        assert!(windows.clone().any(covers_object), "{object:?}");
    }
}

#[test]
fn goods_behind_false_wall_count_as_load() {
    let wall = Drawing::truck().with_rect(FRONT + 53..FRONT + 56, CEILING..FLOOR, 0.3);
    let pass = wall.with_rect(FRONT + 10..FRONT + 53, CEILING + 70..FLOOR, 0.03).scan();
    assert_eq!(pass.outline().reefer_unit, None);
    assert!(pass.load().goods_kg > 500.0, "{:?}", pass.load());
}

#[test]
fn positions_are_measured_from_front_in_either_direction() {
    // Each case describes the same region: 0.3 m long, starting 1.5 m behind the container's front.
    for (cab, mirrored, first_pixel) in [(true, false, 549), (true, true, 1_122), (false, true, 1_122)] {
        let truck = if cab {
            Drawing::truck().with_cab()
        } else {
            Drawing::truck()
        };
        let pass = Drawing { mirrored, ..truck }.scan();
        let bounds_mm = [f64::from(first_pixel) * 10.0, 600.0, 300.0, 240.0];
        let description = pass
            .load()
            .describe_region(pass.interpreter.grid.as_ref().unwrap(), View::Side, bounds_mm);
        let pixels = format!("pixels {first_pixel},120 to {},144", first_pixel + 30);
        assert_eq!(
            description.to_string(),
            format!("0.30 x 0.24 m at 1.50 m from the front, 0.60 m below the roof ({pixels})")
        );
    }
}

#[test]
fn small_length_error_is_corrected_and_large_error_is_reported() {
    let strips = Drawing::truck().with_goods(0.1).strips(None);
    let expected_kg = FinishedPass::new(&strips, "22G1").load().goods_kg;
    let with_column_width = |column_um| {
        let strips = strips.iter().cloned().map(|strip| ImageStrip { column_um, ..strip });
        FinishedPass::new(&strips.collect::<Vec<_>>(), "22G1")
    };
    for pass in [8_500, 11_500].map(with_column_width) {
        assert_eq!(pass.ability(), DetectionCapability::Clear);
        assert!(
            (pass.load().goods_kg / expected_kg - 1.0).abs() < 0.02,
            "{:?}",
            pass.load()
        );
    }
    for (pass, expected) in [
        (with_column_width(7_000), "according to its size code"),
        (with_column_width(14_000), "according to its size code"),
        (
            FinishedPass::new(&strips, "42G1"),
            "a 20-foot container, but a 40-foot one is declared",
        ),
    ] {
        assert_ne!(pass.ability(), DetectionCapability::Clear);
        assert!(!pass.load().mass_comparable);
        assert!(
            pass.finding_detail(FindingCode::OutlineUnknown)
                .unwrap()
                .contains(expected)
        );
    }
}

#[test]
fn image_without_container_is_inconclusive_with_finding() {
    let chassis = Drawing::air().with_rect(100..1_650, FLOOR..FLOOR + 60, 0.4);
    let grey = Drawing::air().with_rect(0..COLUMNS, 0..ROWS, 0.5);
    for drawing in [Drawing::air(), chassis.clone(), chassis.with_cab(), grey] {
        let pass = drawing.scan();
        assert_eq!(pass.ability(), DetectionCapability::Shielded);
        assert_eq!(pass.interpreter.outline(&pass.manifest), None);
        assert!(pass.finding_detail(FindingCode::OutlineUnknown).is_some());
        assert_eq!(pass.finding_detail(FindingCode::ContainerLocated), None);
    }
}

#[test]
fn dead_rows_are_interpolated_whether_dark_stuck_or_reported() {
    const DEAD: [u32; 5] = [1, 100, 101, 200, 250];
    let healthy = Drawing::truck().with_goods(0.1).strips(None);
    let healthy_kg = FinishedPass::new(&healthy, "22G1").load().goods_kg;
    assert_eq!(
        FinishedPass::new(&healthy, "22G1").finding_detail(FindingCode::RowsDead),
        None
    );
    let stuck_at = |level: u16| {
        let mut strips = healthy.clone();
        map_pixels(
            &mut strips,
            |row, pixel| if DEAD.contains(&row) { level } else { pixel },
        );
        strips
    };
    let mut dead_in_calibration = stuck_at(7);
    for strip in &mut dead_in_calibration {
        let air = (0..ROWS).map(|row| if DEAD.contains(&row) { 0 } else { TRANSMISSION_FULL });
        strip.energies[0].references = Some(FlatFieldCalibration {
            dark: vec![0; ROWS as usize],
            air: air.collect(),
        });
    }
    for strips in [
        stuck_at(0),
        stuck_at(20_000),
        stuck_at(TRANSMISSION_FULL),
        dead_in_calibration,
    ] {
        let pass = FinishedPass::new(&strips, "22G1");
        assert!(pass.finding_detail(FindingCode::RowsDead).unwrap().starts_with("4 of "));
        assert_eq!(pass.ability(), DetectionCapability::Clear);
        assert!(
            (pass.load().goods_kg / healthy_kg - 1.0).abs() < 0.005,
            "{:?}",
            pass.load()
        );
    }
}

#[test]
fn steel_shelf_is_not_a_dead_row_but_dead_module_degrades_image() {
    let shelf = Drawing::truck().with_rect(FRONT..DOORS, 200..202, 0.0).scan();
    assert_eq!(shelf.finding_detail(FindingCode::RowsDead), None);
    let mut strips = Drawing::truck().strips(None);
    map_pixels(
        &mut strips,
        |row, pixel| if (200..216).contains(&row) { 0 } else { pixel },
    );
    assert_ne!(FinishedPass::new(&strips, "22G1").ability(), DetectionCapability::Clear);
}

#[test]
fn eight_bit_load_counts_as_penetrated_unless_fully_black() {
    let with_grey = |grey: fn(u32) -> u16| {
        let mut strips = Drawing::truck().with_goods(0.0).strips(Some(CEILING..FLOOR));
        map_pixels(&mut strips, |row, pixel| {
            if pixel == 0 { grey(row) * 235 } else { pixel / 235 * 235 }
        });
        FinishedPass::new(&strips, "22G1")
    };
    let (faint, steady) = (with_grey(|row| u16::from(row % 3 == 0)), with_grey(|_| 1));
    assert_eq!(
        (faint.ability(), faint.load().dark_fraction),
        (DetectionCapability::Clear, 0.0)
    );
    // A zero pixel represents half a grey level, rather than the 16-bit penetration limit.
    let ratio = faint.load().goods_kg / steady.load().goods_kg;
    assert!((1.05..1.15).contains(&ratio), "{ratio}");
    assert_eq!(with_grey(|_| 0).ability(), DetectionCapability::Shielded);
}

impl FinishedPass {
    fn declared_empty(mut self) -> Self {
        self.manifest.empty = true;
        self
    }
}

/// Sets every pixel in `columns` to `level`.
fn fill_columns(mut strips: Vec<ImageStrip>, columns: Range<u32>, level: u16) -> Vec<ImageStrip> {
    for strip in &mut strips {
        let strip_columns = (strip.first_column..).zip(strip.energies[0].pixels.chunks_mut(ROWS as usize));
        strip_columns
            .filter(|(column, _)| columns.contains(column))
            .for_each(|(_, pixels)| pixels.fill(level));
    }
    strips
}

#[test]
fn black_bands_around_vehicle_are_ignored() {
    for lead_in in [350, FRONT] {
        let strips = fill_columns(
            fill_columns(Drawing::truck().strips(None), 0..lead_in, 0),
            1_100..COLUMNS,
            0,
        );
        let pass = FinishedPass::new(&strips, "22G1").declared_empty();
        pass.assert_container(0, FRONT..DOORS, 3);
        assert_eq!(
            (pass.ability(), pass.outline().boxes.len()),
            (DetectionCapability::Clear, 1),
            "{lead_in}"
        );
        assert!(pass.finding_detail(FindingCode::EmptyVerified).is_some(), "{lead_in}");
    }
}

#[test]
fn truncated_container_is_inconclusive_and_not_verified_empty() {
    for level in [0, TRANSMISSION_FULL] {
        for columns in [0..FRONT + 30, DOORS - 30..COLUMNS] {
            let strips = fill_columns(Drawing::truck().strips(None), columns.clone(), level);
            let pass = FinishedPass::new(&strips, "22G1").declared_empty();
            assert_eq!(pass.ability(), DetectionCapability::Shielded, "{level} {columns:?}");
            assert_eq!(pass.finding_detail(FindingCode::EmptyVerified), None);
            assert!(
                pass.finding_detail(FindingCode::ColumnsMissing)
                    .unwrap()
                    .contains("outside the image")
            );
        }
    }
}

#[test]
fn truncated_scan_without_planned_length_is_inconclusive() {
    let mut strips = Drawing::truck().strips(None);
    strips.iter_mut().for_each(|strip| strip.columns_planned = None);
    let ability = |strips: &[ImageStrip]| FinishedPass::new(strips, "22G1").declared_empty().ability();
    assert_eq!(ability(&strips), DetectionCapability::Clear);
    // The cut is in the cargo space, in front of the doors.
    strips.retain(|strip| strip.first_column + strip.width < DOORS - 30);
    assert_eq!(ability(&strips), DetectionCapability::Shielded);
}

#[test]
fn empty_container_does_not_offset_unpenetrated_twin() {
    let twins = Drawing::truck().with_container(DOORS + 30);
    let pass = twins.with_rect(FRONT + 20..DOORS - 20, FLOOR - 100..FLOOR, 0.0).scan();
    assert_eq!(
        (pass.ability(), pass.outline().boxes.len()),
        (DetectionCapability::Shielded, 2)
    );
}

#[test]
fn twins_are_assessed_separately_and_worse_result_wins() {
    let twins = Drawing::truck().with_container(DOORS + 30);
    let pass = twins
        .with_rect(FRONT + 20..DOORS - 20, FLOOR - 100..FLOOR, 0.0)
        .scan()
        .declared_empty();
    let results = pass.interpreter.interpret_twins(&pass.manifest).unwrap();
    let results = results.map(|result| {
        (
            result.ability,
            result
                .findings
                .iter()
                .any(|finding| finding.code == FindingCode::EmptyVerified),
        )
    });
    assert_eq!(
        results,
        [
            (DetectionCapability::Shielded, false),
            (DetectionCapability::Clear, true)
        ]
    );
    assert!(
        pass.finding_detail(FindingCode::EmptyVerified).is_none()
            && pass.finding_detail(FindingCode::LoadInEmpty).is_some()
    );
    assert_eq!(
        Drawing::truck().scan().interpreter.interpret_twins(&pass.manifest),
        None
    );
}

#[test]
fn mark_identifies_its_container() {
    let twins = Drawing::truck().with_container(DOORS + 30);
    let pass = twins
        .with_rect(DOORS + 230..DOORS + 260, 200..230, 0.3)
        .scan()
        .declared_empty();
    let mark = pass.finding_detail(FindingCode::DensityAnomaly).unwrap();
    assert!(mark.contains("in the right container"), "{mark}");
}

#[test]
fn side_guides_over_soft_floor_edge_do_not_count_as_load() {
    let add_floor_band =
        |drawing: Drawing, step: u32| drawing.with_rect(FRONT..DOORS, FLOOR - 33 + 3 * step..FLOOR, 0.92);
    let add_side_guide =
        |drawing: Drawing, at: u32| drawing.with_rect(FRONT + at..FRONT + at + 90, FLOOR - 50..FLOOR + 40, 0.4);
    let trailer = [60, 260, 450]
        .into_iter()
        .fold((0..4).fold(Drawing::truck(), add_floor_band), add_side_guide);
    assert_eq!(
        trailer.scan().declared_empty().finding_detail(FindingCode::LoadInEmpty),
        None
    );
    let laden = trailer.with_rect(FRONT + 160..FRONT + 250, FLOOR - 100..FLOOR, 0.2);
    assert!(
        laden
            .scan()
            .declared_empty()
            .finding_detail(FindingCode::LoadInEmpty)
            .is_some()
    );
}

#[test]
fn locates_half_length_second_container() {
    let (front, doors, rows) = (DOORS + 30, DOORS + 330, CEILING - 8..FLOOR + 16);
    let short = Drawing::truck()
        .with_rect(front..doors, rows.clone(), 0.87)
        .with_rect(front..doors, FLOOR..rows.end, 0.3)
        .with_rect(front..front + 8, rows.clone(), 0.4)
        .with_rect(doors - 15..doors, rows, 0.15);
    assert_eq!(short.scan().outline().boxes.len(), 2);
}

#[test]
fn mark_mentions_reefer_unit_only_if_size_type_allows_one() {
    let block = Drawing::truck()
        .with_reefer_unit()
        .with_rect(FRONT + 18..FRONT + 46, CEILING + 60..CEILING + 85, 0.03);
    for (size_type, start) in [("22R1", "in the reefer unit:"), ("22G1", "denser:")] {
        let mark = FinishedPass::new(&block.strips(None), size_type).finding_detail(FindingCode::DensityAnomaly);
        assert!(mark.as_ref().is_some_and(|mark| mark.starts_with(start)), "{mark:?}");
    }
}
