//! Evaluates a site-trained image model on compliant scans from the simulated port, with four-fold cross-validation.
//! Detection is tested by inserting ("projecting") synthetic threats whose shapes were not used in training. The check
//! against the declared goods is tested by swapping the declared HS heading for a wrong one.
//!
//! `cargo run --release -p portcullis-learning --example site_images -- SCANS jpeg|raw [DIR]`
//!
//! `jpeg` first converts each scan to 8-bit JPEG. If `DIR` is given, the scans with and without projected threats are
//! written there as 16-bit PGM, with `labels.csv`, so that another detector can be evaluated on the same images and
//! folds.
#![allow(clippy::print_stdout, reason = "it prints its results")]

use std::error::Error;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use image::codecs::jpeg::JpegEncoder;
use image::{GrayImage, Luma};
use portcullis_detectors::Interpretation;
use portcullis_detectors::radiography::{Bounds, ImageScoring, RadiographyInterpreter, declared_heading};
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::explanation::ImageRegion;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, ReadingContent, TRANSMISSION_FULL};
use portcullis_learning::projection::{Shape, project};
use portcullis_learning::scan_file::{Geometry, Scan};
use portcullis_learning::site_images::{Examples, train};
use portcullis_simulator::{PortOptions, PortPlan, ReadingSource, ScanCondition, SensorSet, Visit};

type BoxError = Box<dyn Error>;

const SEED: u64 = 44;
const FOLDS: usize = 4;
const TOTAL_PROJECTIONS_TARGET: usize = 1_000;
const PROJECTIONS_PER_SCAN_MAX: usize = 8;
const JPEG_QUALITY: u8 = 75;

/// Out-of-fold results for all scans.
#[derive(Default)]
struct Results {
    compliant_weights: Vec<i32>,
    abstained: usize,
    /// For each projected object: its shape, the weight of evidence, and whether the first reported anomaly overlaps
    /// it.
    threats: Vec<(Shape, i32, bool)>,
    /// For each scan with an HS heading that the model knows, whether declaring that heading caused a goods mismatch.
    true_heading_mismatches: Vec<bool>,
    /// Like `true_heading_mismatches`, but with a wrong HS heading declared.
    swapped_heading_mismatches: Vec<bool>,
    labels_csv_rows: String,
}

fn main() -> Result<(), BoxError> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (count, use_jpeg, folder) = match arguments.as_slice() {
        [count, form, folder @ ..] if folder.len() < 2 && (form == "jpeg" || form == "raw") => {
            (count.parse()?, form == "jpeg", folder.first().map(Path::new))
        }
        _ => return Err("usage: site_images SCANS jpeg|raw [DIR]".into()),
    };
    let mut options = PortOptions::for_terminal("T1")?;
    (options.threat_permille, options.swapped_permille) = (Default::default(), 0);
    let plan = PortPlan::new(SEED, count, options);
    let visits: Vec<(usize, &Visit)> = plan.visits().iter().enumerate().collect();
    let mut examples = Vec::new();
    for (index, visit) in &visits {
        let (strips, training_size) = (simulate_scan(visit, use_jpeg)?, visits.len() * (FOLDS - 1) / FOLDS);
        examples.push(Examples::from_compliant_scan(
            &strips,
            &visit.announcement.manifest,
            *index as u64,
            training_size,
            *index as u64,
        )?);
    }
    let mut results = Results::default();
    for fold in 0..FOLDS {
        let training_examples = examples.iter().enumerate().filter(|(index, _)| index % FOLDS != fold);
        let model = train(
            &training_examples.map(|(_, example)| example).collect::<Vec<_>>(),
            "simulated",
            SEED,
            &|_, _| (),
        )?;
        let (headings, scorer) = (model.hs_headings(), ImageScoring::Learned(Arc::new(model)));
        for (index, visit) in visits.iter().filter(|(index, _)| index % FOLDS == fold) {
            let (strips, manifest) = (simulate_scan(visit, use_jpeg)?, &visit.announcement.manifest);
            results.add_compliant(&strips, manifest, &scorer, &headings, *index);
            results.export_scan(folder, &format!("{index}"), &strips, manifest, "none")?;
            let per_scan = (TOTAL_PROJECTIONS_TARGET / visits.len()).clamp(1, PROJECTIONS_PER_SCAN_MAX);
            for number in index * per_scan..(index + 1) * per_scan {
                let shape = Shape::TESTING[number % Shape::TESTING.len()];
                let projected = project(&strips, manifest, shape, number as u64).ok_or("no container")?;
                let result = interpret(&projected.strips, manifest, &scorer);
                let marked = first_anomaly_bounds(&result).is_some_and(|mark| overlap(mark, projected.bounds));
                results
                    .threats
                    .push((shape, result.weights.for_family(ThreatFamily::Narcotics), marked));
                results.export_scan(
                    folder,
                    &format!("{index}-{number}"),
                    &projected.strips,
                    manifest,
                    shape.name(),
                )?;
            }
        }
    }
    if let Some(folder) = folder {
        let header = "file,kind,class,size_type,column_um,row_um,row_first,row_end\n";
        std::fs::write(
            folder.join("labels.csv"),
            format!("{header}{}", results.labels_csv_rows),
        )?;
    }
    results.print();
    Ok(())
}

impl Results {
    fn add_compliant(
        &mut self,
        strips: &[ImageStrip],
        manifest: &Manifest,
        scorer: &ImageScoring,
        headings: &[u16],
        index: usize,
    ) {
        let has_finding = |result: &Interpretation, code| result.findings.iter().any(|finding| finding.code == code);
        let result = interpret(strips, manifest, scorer);
        self.compliant_weights
            .push(result.weights.for_family(ThreatFamily::Narcotics));
        self.abstained += usize::from(has_finding(&result, FindingCode::ModelAbstained));
        let Some(declared) = declared_heading(manifest).filter(|declared| headings.contains(declared)) else {
            return;
        };
        self.true_heading_mismatches
            .push(has_finding(&result, FindingCode::GoodsMismatch));
        let wrong_headings: Vec<&u16> = headings.iter().filter(|other| **other != declared).collect();
        if let Some(other) = wrong_headings.get(index / FOLDS % wrong_headings.len().max(1)) {
            let mut swapped = manifest.clone();
            swapped
                .goods
                .iter_mut()
                .for_each(|item| item.commodity_code = format!("{other:04}00").as_str().into());
            self.swapped_heading_mismatches.push(has_finding(
                &interpret(strips, &swapped, scorer),
                FindingCode::GoodsMismatch,
            ));
        }
    }

    fn export_scan(
        &mut self,
        folder: Option<&Path>,
        name: &str,
        strips: &[ImageStrip],
        manifest: &Manifest,
        class: &str,
    ) -> Result<(), BoxError> {
        let Some(folder) = folder else { return Ok(()) };
        let outline = load_interpreter(strips, &ImageScoring::Rules)
            .outline(manifest)
            .ok_or("no container")?;
        let ([top_left, top_right, bottom_right, bottom_left], first) = (outline.boxes[0], &strips[0]);
        let (rows, pixels_by_column) = (first.height as usize, transmissions(strips));
        let mut bytes = format!("P5 {} {rows} 65535\n", pixels_by_column.len() / rows).into_bytes();
        for transmission in (0..rows).flat_map(|row| pixels_by_column.iter().skip(row).step_by(rows)) {
            bytes.extend(((transmission * f64::from(TRANSMISSION_FULL)).round() as u16).to_be_bytes());
        }
        std::fs::create_dir_all(folder)?;
        std::fs::write(folder.join(format!("{name}.pgm")), bytes)?;
        let (size, top, bottom) = (
            &manifest.size_type,
            top_left.1.min(top_right.1),
            bottom_right.1.max(bottom_left.1),
        );
        let (column_um, row_um) = (first.column_um, first.row_um);
        Ok(writeln!(
            self.labels_csv_rows,
            "{name}.pgm,image,{class},{size},{column_um},{row_um},{top},{bottom}"
        )?)
    }

    fn print(&mut self) {
        let format_rate = |outcomes: &mut dyn Iterator<Item = bool>| {
            let (hits, total) = outcomes.fold((0, 0), |(hits, total), is_hit| (hits + u32::from(is_hit), total + 1));
            format!(
                "{hits}/{total} = {:.0} %",
                100.0 * f64::from(hits) / f64::from(total.max(1))
            )
        };
        self.compliant_weights.sort_unstable();
        println!(
            "{} compliant scans; the model abstained on {}",
            self.compliant_weights.len(),
            self.abstained
        );
        for percent in [10, 6] {
            let threshold =
                self.compliant_weights[self.compliant_weights.len() - 1 - self.compliant_weights.len() * percent / 100];
            let detected = || self.threats.iter().filter(|(_, weight, _)| *weight > threshold);
            println!("at {percent} % held (above {:+.1} dB):", f64::from(threshold) / 1_000.0);
            for shape in Shape::TESTING {
                let matching = self.threats.iter().filter(|threat| threat.0 == shape);
                println!(
                    "  {}: {}",
                    shape.name(),
                    format_rate(&mut matching.map(|threat| threat.1 > threshold))
                );
            }
            println!(
                "  all: {}",
                format_rate(&mut self.threats.iter().map(|threat| threat.1 > threshold))
            );
            println!(
                "  first mark on the object: {}",
                format_rate(&mut detected().map(|threat| threat.2))
            );
        }
        println!(
            "mismatch, true heading: {}",
            format_rate(&mut self.true_heading_mismatches.iter().copied())
        );
        println!(
            "mismatch, swapped heading: {}",
            format_rate(&mut self.swapped_heading_mismatches.iter().copied())
        );
    }
}

fn simulate_scan(visit: &Visit, use_jpeg: bool) -> Result<Vec<ImageStrip>, BoxError> {
    let source = ReadingSource::new(SEED, SensorSet::Full).with_condition(ScanCondition::Plain);
    let strips = source
        .readings(Modality::Radiography, visit)
        .filter_map(|(_, content)| match content {
            ReadingContent::ImageStrip(strip) => Some(strip),
            _ => None,
        });
    let strips: Vec<ImageStrip> = strips.collect();
    let Some(first) = strips.first().filter(|_| use_jpeg) else {
        return Ok(strips);
    };
    let (rows, pixels_by_column) = (first.height, transmissions(&strips));
    let grey = |column: u32, row: u32| Luma([(255.0 * pixels_by_column[(column * rows + row) as usize]).round() as u8]);
    let mut bytes = Vec::new();
    let picture = GrayImage::from_fn(pixels_by_column.len() as u32 / rows, rows, grey);
    JpegEncoder::new_with_quality(&mut bytes, JPEG_QUALITY).encode_image(&picture)?;
    Ok(Scan::read(&bytes)?.strips(&Geometry {
        column_um: Some(first.column_um),
        row_um: Some(first.row_um),
        container_rows: first.container_rows,
        ..Geometry::default()
    })?)
}

/// Returns the normalised transmission of each pixel, in column-major order.
fn transmissions(strips: &[ImageStrip]) -> Vec<f64> {
    let mut values = Vec::new();
    for strip in strips {
        let energy = &strip.energies[0];
        for (pixel, row) in energy.pixels.iter().zip((0..strip.height as usize).cycle()) {
            let calibration = energy
                .references
                .as_ref()
                .map(|references| (references.dark[row], references.air[row]));
            let (dark, air) = calibration.unwrap_or((0, TRANSMISSION_FULL));
            values.push(f64::from(pixel.saturating_sub(dark)) / f64::from(air.saturating_sub(dark).max(1)));
        }
    }
    values
}

fn load_interpreter(strips: &[ImageStrip], scorer: &ImageScoring) -> RadiographyInterpreter {
    let mut interpreter = RadiographyInterpreter::new().with_scoring(scorer.clone());
    for strip in strips {
        interpreter.push_strip(strip);
    }
    interpreter.finish();
    interpreter
}

fn interpret(strips: &[ImageStrip], manifest: &Manifest, scorer: &ImageScoring) -> Interpretation {
    load_interpreter(strips, scorer).interpret(manifest)
}

fn first_anomaly_bounds(result: &Interpretation) -> Option<Bounds> {
    let mark = result
        .findings
        .iter()
        .find(|finding| finding.code == FindingCode::DensityAnomaly)?;
    let [left, top, width, height] = ImageRegion::from_finding(mark)?.pixels?;
    Some([left, top, left + width, top + height])
}

fn overlap(a: Bounds, b: Bounds) -> bool {
    (0..2).all(|axis| a[axis] < b[axis + 2] && b[axis] < a[axis + 2])
}
