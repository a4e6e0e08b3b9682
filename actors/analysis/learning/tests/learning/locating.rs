//! Tests container localisation on simulated scans with known ground truth, on image files and on real scans.

use std::io::{Cursor, Write};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use flate2::Compression;
use flate2::write::GzEncoder;
use image::imageops::{self, FilterType};
use image::{DynamicImage, GrayImage, ImageBuffer, ImageFormat, Luma, Rgb, RgbImage};
use portcullis_detectors::radiography::{Corners, Outline, RadiographyInterpreter, View};
use portcullis_domain::evidence::{DetectionCapability, Modality};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{
    ImageStrip, ReadingContent, RowRange, STRIP_ROWS_MAX, STRIP_SAMPLES_MAX, TRANSMISSION_FULL,
};
use portcullis_learning::scan_file::{Geometry, Scan, ScanError};
use portcullis_simulator::{PortOptions, PortPlan, ReadingSource, ScanCondition, ScanTruth, SensorSet, Visit};

const SEED: u64 = 31;

fn run_interpreter(view: View, strips: &[ImageStrip]) -> RadiographyInterpreter {
    let mut interpreter = RadiographyInterpreter::for_view(view);
    strips.iter().for_each(|strip| _ = interpreter.push_strip(strip));
    interpreter.finish();
    interpreter
}

/// Returns the bounding box as left, top, right and bottom.
fn bounds([top_left, top_right, bottom_right, bottom_left]: Corners) -> [u32; 4] {
    [
        top_left.0.min(bottom_left.0),
        top_left.1.min(top_right.1),
        top_right.0.max(bottom_right.0),
        bottom_right.1.max(bottom_left.1),
    ]
}

/// Describes each way in which the regions located in a simulated scan differ from the ground truth.
fn localisation_errors(source: ReadingSource, view: View, visit: &Visit) -> Vec<String> {
    let (modality, truth): (_, Option<ScanTruth>) = match view {
        View::Side => (Modality::Radiography, source.sensors().scan_truth(visit)),
        View::Above => (Modality::RadiographyAbove, source.sensors().scan_truth_above(visit)),
    };
    let strips = source
        .readings(modality, visit)
        .filter_map(|(_, content)| match content {
            ReadingContent::ImageStrip(strip) => Some(strip),
            _ => None,
        });
    let (strips, truth): (Vec<_>, _) = (strips.collect(), truth.expect("realistic cargo"));
    let (interpreter, manifest) = (run_interpreter(view, &strips), &visit.announcement.manifest);
    let Some(outline) = interpreter.outline(manifest) else {
        return vec!["no container".to_owned()];
    };
    let mut errors = Vec::new();
    let mut check = |label: &str, found: u32, expected: u32, pixel_um: u32, allowed_mm: RangeInclusive<i64>| {
        let off_mm = (i64::from(found) - i64::from(expected)) * i64::from(pixel_um) / 1_000;
        errors.extend((!allowed_mm.contains(&off_mm)).then(|| format!("{label} off by {off_mm} mm")));
    };
    let (column_um, row_um) = (strips[0].column_um, strips[0].row_um);
    let [left, top, right, bottom] = bounds(outline.boxes[0]);
    check("front", left, truth.outline.columns.start, column_um, -60..=60);
    check("doors", right, truth.outline.columns.end, column_um, -60..=60);
    // The ground-truth cargo space includes the roof rails and the band onto which the fan beam projects the floor.
    check("roof", top, truth.cargo_space.rows.start, row_um, -100..=180);
    check("floor", bottom, truth.cargo_space.rows.end, row_um, -400..=40);
    if let Some((found, unit)) = outline.reefer_unit.zip(truth.reefer_unit.as_ref()) {
        check("bulkhead", bounds(found)[2], unit.columns.end, column_um, -60..=150);
    }
    if let Some((found, second)) = outline.boxes.get(1).zip(truth.second_container.as_ref()) {
        check(
            "second front",
            bounds(*found)[0],
            second.columns.start,
            column_um,
            -90..=90,
        );
        check(
            "second doors",
            bounds(*found)[2],
            second.columns.end,
            column_um,
            -60..=60,
        );
    }
    let findings = interpreter.interpret(manifest).findings;
    let has_finding = |code| findings.iter().any(|finding| finding.code == code);
    let dead_rows = truth.dead_rows.iter().any(|row| (top..bottom).contains(row));
    for (label, found, expected) in [
        (
            "reefer unit",
            outline.reefer_unit.is_some(),
            truth.reefer_unit.is_some(),
        ),
        ("second box", outline.boxes.len() == 2, truth.second_container.is_some()),
        ("dead rows", has_finding(FindingCode::RowsDead), dead_rows),
        ("located", has_finding(FindingCode::ContainerLocated), true),
        ("unsteady beam", has_finding(FindingCode::BeamUnsteady), false),
        ("unknown outline", has_finding(FindingCode::OutlineUnknown), false),
    ] {
        errors.extend((found != expected).then(|| format!("{label}: {found}")));
    }
    errors
}

#[test]
#[ignore = "slow: models"]
fn simulated_containers_are_located_under_every_condition_and_in_both_views() {
    const VISITS_PER_CONDITION: usize = 8;
    let plan = PortPlan::new(
        SEED,
        6 * VISITS_PER_CONDITION as u32,
        PortOptions::for_terminal("T1").unwrap(),
    );
    for view in [View::Side, View::Above] {
        let mut failures = Vec::new();
        for (visits, condition) in plan.visits().chunks(VISITS_PER_CONDITION).zip(ScanCondition::ALL) {
            let source = ReadingSource::new(SEED, SensorSet::Full).with_condition(condition);
            let all = visits
                .iter()
                .map(|visit| (condition, visit.index, localisation_errors(source, view, visit)));
            failures.extend(all.filter(|(_, _, errors)| !errors.is_empty()));
        }
        eprintln!("{view:?}: {failures:?}");
        assert!(failures.len() <= 2, "{view:?}: {failures:?}");
    }
}

fn encoded(image: impl Into<DynamicImage>, format: ImageFormat) -> Vec<u8> {
    let mut bytes = Cursor::new(Vec::new());
    image.into().write_to(&mut bytes, format).expect("an image in memory");
    bytes.into_inner()
}

fn gzipped(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder
        .write_all(bytes)
        .and_then(|()| encoder.finish())
        .expect("gzip in memory")
}

/// Draws a half-full container with a 300 x 150 pixel interior on a chassis. Air has the grey value `air_level`.
fn synthetic_scan(air_level: u16) -> ImageBuffer<Luma<u16>, Vec<u16>> {
    ImageBuffer::from_fn(500, 260, |x, y| {
        let transmission = match (x, y) {
            (100..104 | 392..400, 25..190) => 0.2,
            (100..400, 25..30) => 0.6,
            (120..300, 100..180) => 0.1,
            (100..400, 30..180) => 0.87,
            (100..400, 180..190) | (20..480, 190..215) => 0.3,
            _ => 1.0,
        };
        Luma([(transmission * f64::from(air_level)).round() as u16])
    })
}

fn synthetic_8_bit_scan() -> GrayImage {
    DynamicImage::from(synthetic_scan(u16::MAX)).into_luma8()
}

fn geometry_for(size_type: &str) -> Geometry {
    Geometry {
        size_type: Some(size_type.to_owned()),
        ..Geometry::default()
    }
}

#[test]
fn every_format_and_depth_gives_the_same_transmission_and_pixel_size() {
    let twelve_bits = synthetic_scan(4_095)
        .iter()
        .flat_map(|pixel| pixel.to_be_bytes())
        .collect::<Vec<u8>>();
    let pgm = [b"P5 500 260 4095\n".as_slice(), &twelve_bits].concat();
    let files = [
        encoded(synthetic_scan(60_000), ImageFormat::Tiff),
        encoded(synthetic_scan(4_095), ImageFormat::Png),
        encoded(synthetic_8_bit_scan(), ImageFormat::Tiff),
        encoded(
            DynamicImage::from(synthetic_8_bit_scan()).into_rgb8(),
            ImageFormat::Jpeg,
        ),
        gzipped(&pgm),
        pgm,
    ];
    for (number, file) in files.iter().enumerate() {
        let scan = Scan::read(file).unwrap();
        assert_eq!((scan.width, scan.height), (500, 260));
        for (x, y, transmission) in [(50, 50, 1.0), (350, 60, 0.87), (200, 140, 0.1)] {
            let read = f64::from(scan.pixels[y * 500 + x]) / f64::from(TRANSMISSION_FULL);
            assert!((read - transmission).abs() < 0.01, "{number}: {read}");
        }
        let strip = &scan.strips(&geometry_for("22G1")).unwrap()[0];
        assert!(
            strip.column_um.abs_diff(6_058_000 / 300) < 400,
            "{number}: {}",
            strip.column_um
        );
        assert!(
            strip.row_um.abs_diff(2_391_000 / 150) < 500,
            "{number}: {}",
            strip.row_um
        );
        assert_eq!(scan.size_type_assumed(&geometry_for("22G1")), None);
        assert_eq!(scan.size_type_assumed(&Geometry::default()), Some("22G1"));
    }
}

#[test]
fn tall_image_is_binned_and_split_into_bounded_strips() {
    let tall = imageops::resize(&synthetic_8_bit_scan(), 500, 5_200, FilterType::Nearest);
    let geometry = Geometry {
        column_um: Some(20_000),
        row_um: Some(800),
        container_rows: Some(RowRange { first: 600, end: 3_600 }),
        ..Geometry::default()
    };
    let scan = Scan::read(&encoded(tall, ImageFormat::Tiff)).unwrap();
    let strips = scan.strips(&geometry).unwrap();
    assert_eq!((scan.width, scan.height), (250, 2_600));
    assert!(strips.len() <= 30);
    let mut next_column = 0;
    for strip in &strips {
        assert_eq!(
            (strip.first_column, strip.column_um, strip.row_um),
            (next_column, 40_000, 1_600)
        );
        assert_eq!(strip.container_rows, Some(RowRange { first: 300, end: 1_800 }));
        let pixels = &strip.energies[0].pixels;
        assert!(strip.height <= STRIP_ROWS_MAX && pixels.len() <= STRIP_SAMPLES_MAX);
        let scan_pixel =
            |index: u32| scan.pixels[(index % scan.height * scan.width + next_column + index / scan.height) as usize];
        assert!((0..).zip(pixels).all(|(index, pixel)| *pixel == scan_pixel(index)));
        next_column += strip.width;
    }
    assert_eq!(next_column, scan.width);
}

#[test]
fn rejects_unusable_image_files_with_specific_errors() {
    let read_error = |bytes: &[u8]| Scan::read(bytes).unwrap_err();
    let grey = synthetic_8_bit_scan();
    let mut inverted = grey.clone();
    imageops::invert(&mut inverted);
    assert_eq!(read_error(&encoded(inverted, ImageFormat::Png)), ScanError::Inverted);
    let orange = RgbImage::from_fn(500, 260, |x, y| Rgb([255, grey[(x, y)][0], grey[(x, y)][0] / 2]));
    assert_eq!(read_error(&encoded(orange, ImageFormat::Png)), ScanError::FalseColour);
    assert!(read_error(b"%PDF-1.7\n").to_string().contains("a PDF document"));
    assert_eq!(read_error(b""), ScanError::OtherType(None));
    assert_eq!(read_error(b"P5 60000 60000 255\n"), ScanError::TooLarge);
    assert_eq!(read_error(b"P5 2 2 255\nabcd"), ScanError::Size(2, 2));
    let png = encoded(grey, ImageFormat::Png);
    for truncated in [&png[..png.len() / 2], &gzipped(&png)[..40]] {
        assert!(matches!(read_error(truncated), ScanError::Damaged(_)));
    }
    assert_eq!(read_error(&gzipped(&[0; 1 << 20]).repeat(257)), ScanError::TooLarge);
}

#[test]
fn invalid_geometry_error_names_field() {
    let scan = Scan::read(&encoded(synthetic_scan(60_000), ImageFormat::Png)).unwrap();
    type Mutation = fn(&mut Geometry);
    let mutations: [(&str, Mutation); 5] = [
        ("size_type", |geometry| geometry.size_type = Some("big".to_owned())),
        ("column_um", |geometry| geometry.column_um = Some(u32::MAX)),
        ("row_um", |geometry| geometry.row_um = Some(0)),
        ("endpoint_kev", |geometry| geometry.endpoint_kev = Some(6)),
        ("container_rows", |geometry| {
            geometry.container_rows = Some(RowRange { first: 9, end: 900 })
        }),
    ];
    for (field, mutation) in mutations {
        let mut geometry = Geometry::default();
        mutation(&mut geometry);
        let error = scan.strips(&geometry).unwrap_err().to_string();
        assert!(error.starts_with(field), "{error}");
    }
    let air = Scan::read(&encoded(GrayImage::from_pixel(300, 200, Luma([250])), ImageFormat::Png)).unwrap();
    assert_eq!(air.strips(&Geometry::default()), Err(ScanError::NoContainer));
}

/// Visually estimated container bounds in a real scan.
struct ExpectedBounds {
    size_type: &'static str,
    /// Columns of the container's ends in the uncropped image.
    ends: (u32, u32),
    /// The row just below the roof rail, halfway along the container.
    roof: u32,
    /// Acceptable rows for the bottom of the cargo: the far edge of the floor, or lower if the cargo hides that edge.
    floor: RangeInclusive<u32>,
    /// `ends` and `floor` in the cropped image.
    cropped: ((u32, u32), RangeInclusive<u32>),
}

const REAL_SCAN_BOUNDS: [ExpectedBounds; 4] = [
    ExpectedBounds {
        size_type: "22G1",
        ends: (8, 348),
        roof: 18,
        floor: 232..=272,
        cropped: ((16, 358), 245..=278),
    },
    ExpectedBounds {
        size_type: "22G1",
        ends: (227, 473),
        roof: 32,
        floor: 165..=174,
        cropped: ((24, 516), 162..=170),
    },
    ExpectedBounds {
        size_type: "45G1",
        ends: (9, 440),
        roof: 41,
        floor: 212..=235,
        cropped: ((22, 884), 203..=226),
    },
    ExpectedBounds {
        size_type: "22G1",
        ends: (119, 326),
        roof: 32,
        floor: 160..=169,
        cropped: ((20, 432), 157..=165),
    },
];

/// Reads each real scan from `name`, with `#` replaced by its index. Returns an empty list if the external test data is
/// absent.
fn real_files(name: &str) -> Vec<(&'static ExpectedBounds, Vec<u8>)> {
    let data = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let Some(data) = data.filter(|data| data.join("recorded").is_dir()) else {
        portcullis_test_support::Missing::OutsideData.skip("recorded");
        return Vec::new();
    };
    let read = |number: usize| std::fs::read(data.join("recorded").join(name.replace('#', &number.to_string())));
    let files = (0..REAL_SCAN_BOUNDS.len()).map(|number| read(number).expect("a real scan"));
    REAL_SCAN_BOUNDS.iter().zip(files).collect()
}

fn real_images() -> Vec<(&'static ExpectedBounds, GrayImage)> {
    let decode =
        |(expected, file): (_, Vec<u8>)| (expected, image::load_from_memory(&file).expect("a JPEG").into_luma8());
    real_files("xray-original/0#.jpg").into_iter().map(decode).collect()
}

/// Locates the container in a file without metadata. Asserts that the inferred size type is correct and the image is
/// usable.
#[track_caller]
fn outline_of(file: &[u8], size_type: &str) -> Outline {
    let scan = Scan::read(file).expect("a readable scan");
    assert_eq!(scan.size_type_assumed(&Geometry::default()), Some(size_type));
    let interpreter = run_interpreter(View::Side, &scan.strips(&Geometry::default()).expect("strips"));
    let manifest = Manifest {
        size_type: size_type.into(),
        ..Manifest::default()
    };
    let result = interpreter.interpret(&manifest);
    let unexpected = [
        FindingCode::BeamUnsteady,
        FindingCode::OutlineUnknown,
        FindingCode::RowsDead,
    ];
    assert!(
        result
            .findings
            .iter()
            .all(|finding| !unexpected.contains(&finding.code)),
        "{result:?}"
    );
    // `Shielded` would mean that the image is inconclusive.
    assert_ne!(result.ability, DetectionCapability::Shielded, "{result:?}");
    let outline = interpreter.outline(&manifest).expect("a container");
    assert_eq!(outline.reefer_unit, None);
    outline
}

impl ExpectedBounds {
    /// `to_original` maps coordinates in the transformed image back to the uncropped original.
    #[track_caller]
    fn assert_box(&self, corners: Corners, to_original: impl Fn(f64, f64) -> (f64, f64)) {
        let [top_left, top_right, bottom_right, bottom_left] =
            corners.map(|(x, y)| to_original(f64::from(x), f64::from(y)));
        let (first_end, second_end) = (top_left.0.midpoint(bottom_left.0), top_right.0.midpoint(bottom_right.0));
        let near = |found: f64, expected: u32| (found - f64::from(expected)).abs() <= 5.0;
        let ends_match = near(first_end.min(second_end), self.ends.0) && near(first_end.max(second_end), self.ends.1);
        let floor_matches = self
            .floor
            .contains(&(bottom_right.1.midpoint(bottom_left.1).round() as u32));
        let roof_matches = near(top_left.1.midpoint(top_right.1), self.roof);
        assert!(
            ends_match && roof_matches && floor_matches,
            "{:?}: {:.0?}",
            self.ends,
            [top_left, top_right, bottom_right, bottom_left]
        );
    }
}

#[test]
fn locates_container_in_original_and_cropped_real_scans() {
    for (expected, file) in real_files("xray-original/0#.jpg") {
        let outline = outline_of(&file, expected.size_type);
        assert_eq!(outline.boxes.len(), 1);
        expected.assert_box(outline.boxes[0], |x, y| (x, y));
    }
    for (expected, file) in real_files("xray/0#.pgm.gz") {
        let [left, _, right, bottom] = bounds(outline_of(&file, expected.size_type).boxes[0]);
        let ((front, doors), floor) = &expected.cropped;
        let ends_match = left.abs_diff(*front) <= 5 && right.abs_diff(*doors) <= 5;
        assert!(ends_match && floor.contains(&bottom), "{left} {right} {bottom}");
    }
}

#[test]
fn locates_container_in_mirrored_rescaled_and_rotated_real_scans() {
    for (expected, image) in real_images() {
        let (width, height) = (f64::from(image.width()), f64::from(image.height()));
        let locate = |image: GrayImage| outline_of(&encoded(image, ImageFormat::Tiff), expected.size_type).boxes[0];
        expected.assert_box(locate(imageops::flip_horizontal(&image)), |x, y| (width - x, y));
        for (x_scale, y_scale) in [(2.3, 1.6), (0.85, 1.0)] {
            let scaled = imageops::resize(
                &image,
                (width * x_scale) as u32,
                (height * y_scale) as u32,
                FilterType::Triangle,
            );
            expected.assert_box(locate(scaled), |x, y| (x / x_scale, y / y_scale));
        }
        for degrees in [-2.0_f64, 2.0] {
            const MARGIN: u32 = 15;
            let (sin, cos) = degrees.to_radians().sin_cos();
            let to_original = |x: f64, y: f64| {
                let (x, y) = (
                    x - f64::from(MARGIN) - width / 2.0,
                    y - f64::from(MARGIN) - height / 2.0,
                );
                (cos * x + sin * y + width / 2.0, cos * y - sin * x + height / 2.0)
            };
            let rotated = GrayImage::from_fn(image.width() + 2 * MARGIN, image.height() + MARGIN, |x, y| {
                let (x, y) = to_original(f64::from(x), f64::from(y));
                imageops::interpolate_bilinear(&image, x as f32, y as f32).unwrap_or(Luma([254]))
            });
            expected.assert_box(locate(rotated), to_original);
        }
    }
}

#[test]
fn real_scans_are_located_with_a_cab_or_a_second_box_pasted_in() {
    for (expected, image) in real_images() {
        const CAB_COLUMNS: u32 = 90;
        let (front, doors) = expected.ends;
        let crop_start = front - 3;
        let with_cab = GrayImage::from_fn(
            image.width() - crop_start + CAB_COLUMNS,
            image.height(),
            |x, y| match (x, y) {
                (CAB_COLUMNS.., _) => image[(x - CAB_COLUMNS + crop_start, y)],
                (5..30, 60..) | (30..84, 20..) => Luma([90]),
                _ => Luma([254]),
            },
        );
        let boxes = outline_of(&encoded(with_cab, ImageFormat::Tiff), expected.size_type).boxes;
        assert_eq!(boxes.len(), 1);
        expected.assert_box(boxes[0], |x, y| (x + f64::from(crop_start) - f64::from(CAB_COLUMNS), y));

        let shift = doors - front + 1;
        let source = |x: u32| if x <= doors { x } else { x - shift };
        let two_containers = GrayImage::from_fn(image.width() + shift, image.height(), |x, y| image[(source(x), y)]);
        let boxes = outline_of(&encoded(two_containers, ImageFormat::Tiff), "22G1").boxes;
        assert_eq!(boxes.len(), 2);
        expected.assert_box(boxes[0], |x, y| (x, y));
        expected.assert_box(boxes[1], |x, y| (x - f64::from(shift), y));
    }
}

#[test]
fn partial_container_is_not_stretched_to_full_length() {
    let whole = image::load_from_memory(include_bytes!("../../../../../docs/samples/hidden.png")).unwrap();
    let cropped = Scan::read(&encoded(whole.crop_imm(0, 0, 690, whole.height()), ImageFormat::Png)).unwrap();
    let manifest = Manifest {
        size_type: "45G1".into(),
        ..Manifest::default()
    };
    let result = run_interpreter(View::Side, &cropped.strips(&geometry_for("45G1")).unwrap()).interpret(&manifest);
    let has_missing_columns = result
        .findings
        .iter()
        .any(|finding| finding.code == FindingCode::ColumnsMissing);
    assert!(
        result.ability == DetectionCapability::Shielded && has_missing_columns,
        "{result:?}"
    );

    let middle = Scan::read(&encoded(whole.crop_imm(300, 0, 390, whole.height()), ImageFormat::Png)).unwrap();
    let error = middle.strips(&geometry_for("45G1")).unwrap_err().to_string();
    assert!(
        error.contains("an end of the container is outside the image"),
        "{error}"
    );
}

#[test]
fn skips_blank_columns_in_overlong_image() {
    let vehicle = synthetic_8_bit_scan();
    let long = GrayImage::from_fn(1_700, 260, |x, y| match x {
        600..1_100 => vehicle[(x - 600, y)],
        _ => Luma([0]),
    });
    let strips = Scan::read(&encoded(long, ImageFormat::Png))
        .unwrap()
        .strips(&geometry_for("22G1"))
        .unwrap();
    let outline = run_interpreter(View::Side, &strips)
        .outline(&Manifest::default())
        .unwrap();
    let [left, _, right, _] = bounds(outline.boxes[0]);
    assert!(
        outline.whole && left.abs_diff(700) <= 3 && right.abs_diff(1_000) <= 3,
        "{outline:?}"
    );
}
