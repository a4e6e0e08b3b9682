//! Evaluates a site-trained image model on compliant scans from the simulated port. Uses four-fold cross-validation,
//! threat shapes held out from training, and swapped HS headings.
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
use portcullis_detectors::radiography::{Bounds, ImageWeighing, RadiographyInterpreter, declared_heading};
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, ReadingContent, TRANSMISSION_FULL};
use portcullis_learning::projection::{Shape, project};
use portcullis_learning::scan_file::{Geometry, Scan};
use portcullis_learning::site_images::{Examples, train};
use portcullis_simulator::{Condition, Outfit, PortOptions, PortPlan, ReadingSource, Visit};

type Failure = Box<dyn Error>;

const SEED: u64 = 44;
const FOLDS: usize = 4;
/// Target total number of projected objects, and the maximum per scan.
const PROJECTED: (usize, usize) = (1_000, 8);
const JPEG_QUALITY: u8 = 75;

/// Out-of-fold results for all scans.
#[derive(Default)]
struct Results {
    honest: Vec<i32>,
    abstained: usize,
    /// For each projected object: its shape, the weight of evidence, and whether the first reported anomaly overlaps
    /// it.
    threats: Vec<(Shape, i32, bool)>,
    /// Whether each scan produced a goods mismatch with its true heading; `swapped_heading` is the same for a wrong
    /// heading.
    true_heading: Vec<bool>,
    swapped_heading: Vec<bool>,
    labels: String,
}

fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (count, jpeg, folder) = match arguments.as_slice() {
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
    for (at, visit) in &visits {
        let (strips, trained_on) = (scanned(visit, jpeg)?, visits.len() * (FOLDS - 1) / FOLDS);
        examples.push(Examples::of(
            &strips,
            &visit.announcement.manifest,
            *at as u64,
            trained_on,
            *at as u64,
        )?);
    }
    let mut results = Results::default();
    for fold in 0..FOLDS {
        let others = examples.iter().enumerate().filter(|(at, _)| at % FOLDS != fold);
        let model = train(
            &others.map(|(_, one)| one).collect::<Vec<_>>(),
            "simulated",
            SEED,
            &|_, _| (),
        )?;
        let (headings, weighing) = (model.headings(), ImageWeighing::Learned(Arc::new(model)));
        for (at, visit) in visits.iter().filter(|(at, _)| at % FOLDS == fold) {
            let (strips, manifest) = (scanned(visit, jpeg)?, &visit.announcement.manifest);
            results.add_honest(&strips, manifest, &weighing, &headings, *at);
            results.write(folder, &format!("{at}"), &strips, manifest, "none")?;
            let each = (PROJECTED.0 / visits.len()).clamp(1, PROJECTED.1);
            for number in at * each..(at + 1) * each {
                let shape = Shape::TESTING[number % Shape::TESTING.len()];
                let projected = project(&strips, manifest, shape, number as u64).ok_or("no container")?;
                let result = interpret(&projected.strips, manifest, &weighing);
                let marked = first_mark(&result).is_some_and(|mark| overlap(mark, projected.bounds));
                results
                    .threats
                    .push((shape, result.weights.of(ThreatFamily::Narcotics), marked));
                results.write(
                    folder,
                    &format!("{at}-{number}"),
                    &projected.strips,
                    manifest,
                    shape.name(),
                )?;
            }
        }
    }
    if let Some(folder) = folder {
        let header = "file,kind,class,size_type,column_um,row_um,row_first,row_end\n";
        std::fs::write(folder.join("labels.csv"), format!("{header}{}", results.labels))?;
    }
    results.print();
    Ok(())
}

impl Results {
    fn add_honest(
        &mut self,
        strips: &[ImageStrip],
        manifest: &Manifest,
        weighing: &ImageWeighing,
        headings: &[u16],
        at: usize,
    ) {
        let has = |result: &Interpretation, code| result.findings.iter().any(|finding| finding.code == code);
        let result = interpret(strips, manifest, weighing);
        self.honest.push(result.weights.of(ThreatFamily::Narcotics));
        self.abstained += usize::from(has(&result, FindingCode::ModelAbstained));
        let Some(own) = declared_heading(manifest).filter(|own| headings.contains(own)) else {
            return;
        };
        self.true_heading.push(has(&result, FindingCode::GoodsMismatch));
        let others: Vec<&u16> = headings.iter().filter(|other| **other != own).collect();
        if let Some(other) = others.get(at / FOLDS % others.len().max(1)) {
            let mut swapped = manifest.clone();
            swapped
                .goods
                .iter_mut()
                .for_each(|item| item.commodity_code = format!("{other:04}00").as_str().into());
            self.swapped_heading
                .push(has(&interpret(strips, &swapped, weighing), FindingCode::GoodsMismatch));
        }
    }

    fn write(
        &mut self,
        folder: Option<&Path>,
        name: &str,
        strips: &[ImageStrip],
        manifest: &Manifest,
        class: &str,
    ) -> Result<(), Failure> {
        let Some(folder) = folder else { return Ok(()) };
        let outline = read(strips, &ImageWeighing::Rules)
            .outline(manifest)
            .ok_or("no container")?;
        let ([a, b, c, d], first) = (outline.boxes[0], &strips[0]);
        let (rows, columns) = (first.height as usize, transmissions(strips));
        let mut bytes = format!("P5 {} {rows} 65535\n", columns.len() / rows).into_bytes();
        for transmission in (0..rows).flat_map(|row| columns.iter().skip(row).step_by(rows)) {
            bytes.extend(((transmission * f64::from(TRANSMISSION_FULL)).round() as u16).to_be_bytes());
        }
        std::fs::create_dir_all(folder)?;
        std::fs::write(folder.join(format!("{name}.pgm")), bytes)?;
        let (size, top, bottom) = (&manifest.size_type, a.1.min(b.1), c.1.max(d.1));
        let (column_um, row_um) = (first.column_um, first.row_um);
        Ok(writeln!(
            self.labels,
            "{name}.pgm,image,{class},{size},{column_um},{row_um},{top},{bottom}"
        )?)
    }

    fn print(&mut self) {
        let count = |all: &mut dyn Iterator<Item = bool>| {
            let (yes, of) = all.fold((0, 0), |(yes, of), one| (yes + u32::from(one), of + 1));
            format!("{yes}/{of} = {:.0} %", 100.0 * f64::from(yes) / f64::from(of.max(1)))
        };
        self.honest.sort_unstable();
        println!(
            "{} compliant scans; the model abstained on {}",
            self.honest.len(),
            self.abstained
        );
        for percent in [10, 6] {
            let threshold = self.honest[self.honest.len() - 1 - self.honest.len() * percent / 100];
            let found = || self.threats.iter().filter(|(_, weight, _)| *weight > threshold);
            println!("at {percent} % held (above {:+.1} dB):", f64::from(threshold) / 1_000.0);
            for shape in Shape::TESTING {
                let of_shape = self.threats.iter().filter(|threat| threat.0 == shape);
                println!(
                    "  {}: {}",
                    shape.name(),
                    count(&mut of_shape.map(|threat| threat.1 > threshold))
                );
            }
            println!(
                "  all: {}",
                count(&mut self.threats.iter().map(|threat| threat.1 > threshold))
            );
            println!(
                "  first mark on the object: {}",
                count(&mut found().map(|threat| threat.2))
            );
        }
        println!(
            "mismatch, true heading: {}",
            count(&mut self.true_heading.iter().copied())
        );
        println!(
            "mismatch, swapped heading: {}",
            count(&mut self.swapped_heading.iter().copied())
        );
    }
}

fn scanned(visit: &Visit, jpeg: bool) -> Result<Vec<ImageStrip>, Failure> {
    let source = ReadingSource::new(SEED, Outfit::Full).with_condition(Condition::Plain);
    let strips = source
        .readings(Modality::Radiography, visit)
        .filter_map(|(_, content)| match content {
            ReadingContent::ImageStrip(strip) => Some(strip),
            _ => None,
        });
    let strips: Vec<ImageStrip> = strips.collect();
    let Some(first) = strips.first().filter(|_| jpeg) else {
        return Ok(strips);
    };
    let (rows, columns) = (first.height, transmissions(&strips));
    let grey = |column: u32, row: u32| Luma([(255.0 * columns[(column * rows + row) as usize]).round() as u8]);
    let mut bytes = Vec::new();
    let picture = GrayImage::from_fn(columns.len() as u32 / rows, rows, grey);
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
    let mut all = Vec::new();
    for strip in strips {
        let energy = &strip.energies[0];
        for (pixel, row) in energy.pixels.iter().zip((0..strip.height as usize).cycle()) {
            let stated = energy
                .references
                .as_ref()
                .map(|references| (references.dark[row], references.air[row]));
            let (dark, air) = stated.unwrap_or((0, TRANSMISSION_FULL));
            all.push(f64::from(pixel.saturating_sub(dark)) / f64::from(air.saturating_sub(dark).max(1)));
        }
    }
    all
}

fn read(strips: &[ImageStrip], weighing: &ImageWeighing) -> RadiographyInterpreter {
    let mut interpreter = RadiographyInterpreter::new().weighed_by(weighing.clone());
    for strip in strips {
        interpreter.push_strip(strip);
    }
    interpreter.finish();
    interpreter
}

fn interpret(strips: &[ImageStrip], manifest: &Manifest, weighing: &ImageWeighing) -> Interpretation {
    read(strips, weighing).interpret(manifest)
}

fn first_mark(result: &Interpretation) -> Option<Bounds> {
    let mark = result
        .findings
        .iter()
        .find(|one| one.code == FindingCode::DensityAnomaly)?;
    let numbers = mark
        .detail
        .split_once("(pixels ")?
        .1
        .split(|sign: char| !sign.is_ascii_digit());
    let numbers: Vec<u32> = numbers.filter_map(|number| number.parse().ok()).collect();
    numbers.try_into().ok()
}

fn overlap(a: Bounds, b: Bounds) -> bool {
    (0..2).all(|axis| a[axis] < b[axis + 2] && b[axis] < a[axis + 2])
}
