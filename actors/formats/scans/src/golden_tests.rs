//! Golden tests that stop an optimisation from silently changing the X-ray interpreter's output. The digests were
//! recorded with 0.5.0. Update them only together with the interpreter's version or the shipped image model.

use std::path::{Path, PathBuf};

use portcullis_detectors::radiography::{ImageModel, ImageScoring, RadiographyInterpreter};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::detail::legacy;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{EnergyImage, ImageStrip, TRANSMISSION_FULL};
use portcullis_test_support::Missing;

const STRIP_COLUMNS: u32 = 75;

/// Feeds an image to a new interpreter, assuming that it shows a vehicle of 17 by 4.4 m. Bypasses `scan_file`, which
/// has its own golden tests.
fn interpret_file(file: &Path) -> RadiographyInterpreter {
    let image = &image::open(file).unwrap().into_luma8();
    let (length, height) = image.dimensions();
    let mut interpreter = RadiographyInterpreter::new();
    for first_column in (0..length).step_by(STRIP_COLUMNS as usize) {
        let width = STRIP_COLUMNS.min(length - first_column);
        let greys = (first_column..first_column + width).flat_map(|x| (0..height).map(move |y| image[(x, y)][0]));
        let pixels = greys.map(|grey| u16::from(grey) * (TRANSMISSION_FULL / 255)).collect();
        interpreter.push_strip(&ImageStrip {
            first_column,
            columns_planned: Some(length),
            width,
            height,
            column_um: 17_000_000 / length,
            row_um: 4_400_000 / height,
            container_rows: None,
            energies: vec![EnergyImage {
                endpoint_kev: 6_000,
                references: None,
                pixels,
            }],
        });
    }
    interpreter.finish();
    interpreter
}

/// Hashes, for each image, the container's outline, the mass of the goods, the features of candidate objects, and the
/// results of scoring by rules and by the shipped model.
fn digest_of_results(files: impl IntoIterator<Item = PathBuf>) -> String {
    let model: ImageModel = from_bytes(include_bytes!("../../../../cluster-config/models/images.model")).unwrap();
    let (learned, manifest) = (ImageScoring::Learned(model.into()), &Manifest::default());
    let results = files.into_iter().map(|file| {
        let interpreter = interpret_file(&file);
        let (outline, mass) = (interpreter.outline(manifest).unwrap(), interpreter.goods_kg(manifest));
        let (candidates, by_rules) = (
            interpreter.candidates(manifest, &|_| true),
            interpreter.interpret(manifest),
        );
        let by_model = interpreter.with_scoring(learned.clone()).interpret(manifest);
        // The digests cover the findings in the form that 0.5.0 had.
        let [by_rules, by_model] = [by_rules, by_model].map(|mut result| {
            legacy::downgrade(&mut result.findings);
            format!("{result:?}").replace(", facts: None", "")
        });
        format!("{outline:?} {mass:.6?} {candidates:?} {by_rules} {by_model}")
    });
    Digest::of(String::from_iter(results).as_bytes()).to_string()
}

#[test]
fn the_results_for_the_sample_image_are_unchanged() {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/samples/honest.png");
    assert_eq!(
        digest_of_results([sample]),
        "f421e414d64e349fb99fe00aa703532b7cb2892ec0586c7d85f27b6711531e2f"
    );
}

#[test]
fn the_results_for_real_scans_are_unchanged() {
    let dir = PathBuf::from(std::env::var_os("PORTCULLIS_TEST_DATA").unwrap_or_default()).join("scans");
    let Ok(labels) = std::fs::read_to_string(dir.join("labels.csv")) else {
        Missing::OutsideData.skip("scans/labels.csv");
        return;
    };
    let names = labels
        .lines()
        .skip(1)
        .step_by(40)
        .filter_map(|row| row.split(',').next());
    assert_eq!(
        digest_of_results(names.map(|name| dir.join(name))),
        "a1b5db04297891049602238a674fdb766ce45578551d4b0a25947015395b9265"
    );
}
