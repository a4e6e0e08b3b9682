//! Checks that no page, annotation or vehicle pass in a recorded file is silently ignored.

use std::io::Cursor;
use std::path::Path;

use image::{DynamicImage, GrayImage, ImageFormat, Luma, Rgb, RgbImage};
use portcullis_detectors::LearnedModels;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::reading::ReadingContent;
use portcullis_learning::recording::{Recording, RecordingError};
use portcullis_learning::scan_file::{Geometry, Scan, ScanError};
use portcullis_learning::screening::{ScreeningInput, screen};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const COMPLIANT_SCAN: &[u8] = include_bytes!("../../../../../docs/samples/honest.png");
const THREAT_SCAN: &[u8] = include_bytes!("../../../../../docs/samples/hidden.png");

fn load_fault_fixture(name: &str) -> Option<Vec<u8>> {
    let folder = std::env::var_os("PORTCULLIS_TEST_DATA");
    let found = folder.and_then(|folder| std::fs::read(Path::new(&folder).join("faults-0.3").join(name)).ok());
    if found.is_none() {
        portcullis_test_support::Missing::OutsideData.skip(format_args!("faults-0.3/{name}"));
    }
    found
}

fn encoded(image: impl Into<DynamicImage>, format: ImageFormat) -> Vec<u8> {
    let mut bytes = Cursor::new(Vec::new());
    image.into().write_to(&mut bytes, format).unwrap();
    bytes.into_inner()
}

fn decoded(bytes: &[u8]) -> DynamicImage {
    image::load_from_memory(bytes).unwrap()
}

/// Screens an image. Returns the tier and the debug output of its findings.
fn screen_image(bytes: &[u8]) -> (Tier, String) {
    let scan = Scan::read(bytes).unwrap();
    let geometry = Geometry {
        size_type: Some("45G1".to_owned()),
        ..Geometry::default()
    };
    // The prelude reports any parts of the file that were cropped, interpolated or ignored.
    let mut readings = scan.prelude();
    readings.extend(
        scan.strips(&geometry)
            .unwrap()
            .into_iter()
            .map(ReadingContent::ImageStrip),
    );
    let mut input = ScreeningInput {
        sensors: vec![(Modality::Radiography, readings)],
        ..ScreeningInput::default()
    };
    input.manifest.size_type = "45G1".into();
    let result = screen(&Policy::initial(), &LearnedModels::none(), &input, Timestamp(1));
    (result.verdict.tier, format!("{:?}", result.evidence[0].findings))
}

#[test]
fn rejects_multiple_pages_or_vehicles() {
    if let Some(bytes) = load_fault_fixture("41-two-pages.tif") {
        assert_eq!(Scan::read(&bytes), Err(ScanError::SeveralImages));
    }
    if let Some(bytes) = load_fault_fixture("50-two-vehicles.n42") {
        assert!(matches!(Recording::read(&bytes), Err(RecordingError::SeveralPasses(2))));
    }
}

#[test]
fn reads_zero_padded_record() {
    let record = include_bytes!("../../../../../docs/samples/caesium.n42").as_slice();
    let padded = Recording::read(&[record, &[0; 100]].concat()).unwrap();
    assert_eq!(padded.samples, Recording::read(record).unwrap().samples);
}

#[test]
fn coloured_frame_is_reported_without_affecting_alarm() {
    for (sample, expect_hold) in [(COMPLIANT_SCAN, false), (THREAT_SCAN, true)] {
        let mut image = decoded(sample).into_rgb8();
        for (x, y, pixel) in image.enumerate_pixels_mut() {
            let within =
                |margin: u32| (700 + margin..=790 - margin).contains(&x) && (100 + margin..=170 - margin).contains(&y);
            if within(0) && !within(2) {
                *pixel = Rgb([255, 0, 0]);
            }
        }
        let (tier, findings) = screen_image(&encoded(image, ImageFormat::Png));
        assert_eq!(tier != Tier::Release, expect_hold, "{findings}");
        assert!(findings.contains("columns 700 to 790, rows 100 to 170"), "{findings}");
    }
}

#[test]
fn a_coloured_area_cannot_cover_a_threat() {
    let plain = decoded(THREAT_SCAN).into_rgb8();
    let covered = RgbImage::from_fn(plain.width(), plain.height(), |x, y| {
        match (730..770).contains(&x) && (108..156).contains(&y) {
            true => Rgb([255, 255, 0]),
            false => plain[(x, y)],
        }
    });
    let (tier, findings) = screen_image(&encoded(covered, ImageFormat::Png));
    assert!(
        tier != Tier::Release && findings.contains("count as dense"),
        "{findings}"
    );
}

#[test]
fn caption_bar_at_any_edge_is_cropped_and_reported() {
    let (plain, original) = (decoded(THREAT_SCAN).into_luma8(), Scan::read(THREAT_SCAN).unwrap());
    assert_eq!(original.prelude(), []);
    for (left, top, extra_width, extra_height, bar_grey, edge) in [
        (0, 30, 0, 30, 0, "top"),
        (0, 0, 0, 24, 90, "bottom"),
        (50, 0, 50, 0, 0, "left"),
        (0, 0, 50, 0, 128, "right"),
    ] {
        let is_text = |x: u32, y: u32| (8..16).contains(&(x % 50)) && (8..16).contains(&(y % 28));
        let mut image = GrayImage::from_fn(plain.width() + extra_width, plain.height() + extra_height, |x, y| {
            Luma([if is_text(x, y) { 255 } else { bar_grey }])
        });
        image::imageops::replace(&mut image, &plain, left, top);
        let scan = Scan::read(&encoded(image, ImageFormat::Png)).unwrap();
        assert!(scan.pixels == original.pixels, "{edge}");
        assert!(format!("{:?}", scan.prelude()).contains(&format!("at the {edge} was cut off")));
    }
    if let Some(bytes) = load_fault_fixture("43-caption-bar.png") {
        let (tier, findings) = screen_image(&bytes);
        assert!(tier != Tier::Release && findings.contains("caption bar"), "{findings}");
    }
}

/// Appends a copy of the first TIFF image directory as a second page with the given subfile type.
fn with_second_page(tiff: &[u8], subfile_type: u8) -> Vec<u8> {
    let directory_offset = u32::from_le_bytes(tiff[4..8].try_into().unwrap()) as usize;
    let next_pointer_offset = directory_offset + 2 + 12 * usize::from(tiff[directory_offset]);
    let mut bytes = tiff.to_vec();
    bytes[next_pointer_offset..next_pointer_offset + 4].copy_from_slice(&(tiff.len() as u32).to_le_bytes());
    bytes.extend([
        tiff[directory_offset] + 1,
        0,
        254,
        0,
        4,
        0,
        1,
        0,
        0,
        0,
        subfile_type,
        0,
        0,
        0,
    ]);
    bytes.extend(&tiff[directory_offset + 2..next_pointer_offset + 4]);
    bytes
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(57), ..ProptestConfig::default() })]

    #[test]
    fn embedded_second_image_is_rejected_or_reported(
        (width, height) in (32..70_u32, 32..70_u32),
        format in prop::sample::select(vec![ImageFormat::Tiff, ImageFormat::Png, ImageFormat::Jpeg, ImageFormat::Pnm]),
        padding in 0..3_usize,
    ) {
        let image = GrayImage::from_fn(width, height, |x, y| Luma([255 - ((x * 7 + y * 13) % 8) as u8]));
        let file = encoded(image, format);
        prop_assert_eq!(Scan::read(&file).unwrap().prelude(), []);
        let is_rejected = |bytes: &[u8]| Scan::read(bytes) == Err(ScanError::SeveralImages);
        let is_reported = |bytes: &[u8]| Scan::read(bytes).is_ok_and(|scan| !scan.prelude().is_empty());
        let appended = [&file[..], &vec![0; padding], &file].concat();
        prop_assert!(is_rejected(&appended) || (padding > 0 && is_reported(&appended)));
        if format == ImageFormat::Tiff {
            // Subfile type 0 is a full image, 1 a reduced-resolution preview, and 2 a page of a multi-page file.
            prop_assert!(is_rejected(&with_second_page(&file, 0)) && is_rejected(&with_second_page(&file, 2)));
            prop_assert!(is_reported(&with_second_page(&file, 1)));
        } else {
            prop_assert!(is_reported(&[&file[..], b"vendor data"].concat()));
        }
        if format == ImageFormat::Png {
            let (body, end) = file.split_at(file.len() - 12);
            let animation_frame = b"\0\0\0\x04fdAT\0\0\0\x01\0\0\0\0";
            prop_assert!(Scan::read(&[body, animation_frame, end].concat()).is_err());
        }
    }
}
