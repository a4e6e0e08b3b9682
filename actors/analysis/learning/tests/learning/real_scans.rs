//! Tests the shipped policy on real compliant scans, with and without synthetic objects inserted ("projected") into
//! them. Tests report a skip if the scans are absent.
//!
//! The tests use every third shipment, which was held out from tuning. `--nocapture` prints the rates and curves.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use portcullis_detectors::Interpretation;
use portcullis_detectors::radiography::{ImageScoring, RadiographyInterpreter};
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, TRANSMISSION_FULL};
use portcullis_learning::Estimate;
use portcullis_learning::projection::{Shape, project};
use portcullis_learning::scan_file::{Geometry, Scan};
use portcullis_simulator::PixelBox;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

use crate::imaging::{has_finding, interpret, is_held, marked_regions, shipped_model};

/// File names end in a counter. A gap larger than this starts a new shipment.
const SHIPMENT_COUNTER_GAP: u32 = 16;
/// Mass attenuation coefficient at 6 MV, in cm²/g.
const ATTENUATION: f64 = 0.035;

pub(crate) struct RealScan {
    pub(crate) strips: Vec<ImageStrip>,
    pub(crate) manifest: Manifest,
}

/// Loads the held-out scans from the named sets.
fn load_held_out(sets: &[&str]) -> Option<Vec<RealScan>> {
    load_scans(sets, 3)
}

/// Loads the scans of every `shipment_step`th shipment from the named sets, sorted by file name.
pub(crate) fn load_scans(sets: &[&str], shipment_step: u32) -> Option<Vec<RealScan>> {
    let folder = std::env::var_os("PORTCULLIS_TEST_DATA").map(|root| PathBuf::from(root).join("scans"));
    let Some(folder) = folder.filter(|folder| folder.join("labels.csv").exists()) else {
        portcullis_test_support::Missing::OutsideData.skip("scans/labels.csv");
        return None;
    };
    let mut labels = csv::Reader::from_path(folder.join("labels.csv")).unwrap();
    let mut rows = Vec::from_iter(labels.deserialize::<BTreeMap<String, String>>().map(Result::unwrap));
    rows.sort_by(|a, b| a["file"].cmp(&b["file"]));
    let (mut shipment, mut previous_counter) = (0, 0);
    rows.retain(|row| {
        let name = row["file"].trim_end_matches(".jpg");
        let counter = u32::from_str_radix(&name[name.len() - 6..], 16).unwrap();
        shipment +=
            u32::from(std::mem::replace(&mut previous_counter, counter).abs_diff(counter) > SHIPMENT_COUNTER_GAP);
        shipment.is_multiple_of(shipment_step) && sets.contains(&row["set"].as_str())
    });
    let read = |row: &BTreeMap<String, String>| {
        let geometry = Geometry {
            size_type: Some(row["size_type"].clone()),
            ..Geometry::default()
        };
        let scan = Scan::read(&std::fs::read(folder.join(&row["file"])).unwrap()).unwrap();
        RealScan {
            strips: scan.strips(&geometry).unwrap(),
            manifest: Manifest {
                size_type: row["size_type"].as_str().into(),
                empty: row["empty"] == "1",
                ..Manifest::default()
            },
        }
    };
    Some(rows.iter().map(read).collect())
}

impl RealScan {
    fn run_interpreter(&self, model: &ImageScoring) -> RadiographyInterpreter {
        let mut interpreter = RadiographyInterpreter::new().with_scoring(model.clone());
        self.strips.iter().for_each(|strip| _ = interpreter.push_strip(strip));
        interpreter.finish();
        interpreter
    }
}

/// The result for a scan with a projected object.
struct Trial {
    result: Interpretation,
    /// Whether any region that the model marked overlaps the object.
    is_marked: bool,
}

impl Trial {
    fn new(result: Interpretation, object: &PixelBox) -> Self {
        let is_marked = marked_regions(&result).iter().any(|mark| mark.overlaps(object));
        Self { result, is_marked }
    }

    fn is_detected(&self) -> bool {
        self.is_marked && is_held(&self.result)
    }
}

/// Prints the share of true outcomes with its confidence interval, and returns the share.
pub(crate) fn report_rate(name: &str, outcomes: impl Iterator<Item = bool>) -> f64 {
    let (count, total) = outcomes.fold((0, 0), |(count, total), hit| (count + u64::from(hit), total + 1));
    let Estimate { value, low, high } = Estimate::from_counts(count, total);
    eprintln!(
        "{name}: {count} of {total} ({:.0} to {:.0} %)",
        100.0 * low,
        100.0 * high
    );
    value
}

/// Prints the false positive and detection rates at several thresholds on the narcotics weight.
fn print_roc_curve(compliant: &[Interpretation], trials: &[Trial]) {
    for decibans in [1, 6, 12, 18] {
        let reaches_threshold =
            |result: &Interpretation| result.weights.for_family(ThreatFamily::Narcotics) >= 1_000 * decibans;
        report_rate(
            &format!("  from {decibans} dB, compliant"),
            compliant.iter().map(reaches_threshold),
        );
        report_rate(
            &format!("  from {decibans} dB, found"),
            trials
                .iter()
                .map(|trial| trial.is_marked && reaches_threshold(&trial.result)),
        );
    }
}

/// Adds a row-dependent areal mass, in g/cm², and requantises the pixels to 8 bits.
fn darken(strips: &mut [ImageStrip], region: &PixelBox, areal_mass: impl Fn(u32) -> f64) {
    let grey_step = f64::from(TRANSMISSION_FULL) / 255.0;
    let transmission = Vec::from_iter(region.rows.clone().map(|row| (-ATTENUATION * areal_mass(row)).exp()));
    for strip in strips {
        let columns = (strip.first_column..).zip(strip.energies[0].pixels.chunks_exact_mut(strip.height as usize));
        for (_, pixels) in columns.filter(|(column, _)| region.columns.contains(column)) {
            for (pixel, transmission) in pixels[region.rows.start as usize..].iter_mut().zip(&transmission) {
                *pixel = ((f64::from(*pixel) * transmission / grey_step).round() * grey_step) as u16;
            }
        }
    }
}

/// Returns whether the median pixel of a region is at most grey level 3 of 255. An 8-bit image shows little there.
fn is_black(strips: &[ImageStrip], region: &PixelBox) -> bool {
    let mut behind = Vec::<u16>::new();
    for strip in strips {
        let columns = (strip.first_column..).zip(strip.energies[0].pixels.chunks_exact(strip.height as usize));
        for (_, pixels) in columns.filter(|(column, _)| region.columns.contains(column)) {
            behind.extend(
                pixels
                    .iter()
                    .take(region.rows.end as usize)
                    .skip(region.rows.start as usize),
            );
        }
    }
    behind.sort_unstable();
    f64::from(behind[behind.len() / 2]) < 3.5 * f64::from(TRANSMISSION_FULL) / 255.0
}

#[test]
#[ignore = "slow: statistics"]
fn slabs_in_the_air_ducts_of_real_reefers_are_found_with_and_without_a_load() {
    const AREAL_MASSES: [f64; 4] = [20.0, 30.0, 50.0, 90.0];
    let Some(reefers) = load_held_out(&["empty_reefer"]) else {
        return;
    };
    let (model, mut rng) = (shipped_model(), ChaCha8Rng::seed_from_u64(1));
    let mut random_between = |low: f64, high: f64| low + (high - low) * f64::from(rng.next_u32()) / f64::from(u32::MAX);
    let (mut compliant, mut trials) = (Vec::new(), Vec::new());
    for mut real in reefers {
        let outline = real.run_interpreter(&model).outline(&real.manifest).unwrap();
        // Corner 3 is the bottom left and corner 2 the bottom right, so `5 - corner` is the other bottom corner.
        let (corner, inwards) = if outline.front_at_left { (3, 1.0) } else { (2, -1.0) };
        let (front_column, floor) = outline.boxes[0][corner];
        let [column_mm, row_mm] = [real.strips[0].column_um, real.strips[0].row_um].map(|um| f64::from(um) / 1e3);
        // Converts millimetres from the front wall and above the floor to a pixel box.
        let region = |depths: Range<f64>, heights: Range<f64>| {
            let [a, b] =
                [depths.start, depths.end].map(|mm| (f64::from(front_column) + inwards * mm / column_mm) as u32);
            PixelBox {
                columns: a.min(b)..a.max(b),
                rows: floor - (heights.end / row_mm) as u32..floor - (heights.start / row_mm) as u32,
            }
        };
        let unit_depth_mm = f64::from(outline.reefer_unit.unwrap()[5 - corner].0.abs_diff(front_column)) * column_mm;
        for laden in [false, true] {
            if laden {
                let load = region(unit_depth_mm - 40.0..11_900.0, 0.0..random_between(1_400.0, 2_200.0));
                // A fan beam gives a load a soft upper edge.
                darken(&mut real.strips, &load, |row| {
                    (f64::from(row - load.rows.start) * row_mm / 6.0).min(100.0)
                });
                real.manifest.empty = false;
            }
            compliant.push(interpret(&real.strips, &real.manifest, &model));
            for areal_mass in AREAL_MASSES {
                // Place the slab at the reefer unit's nominal depth, or less if the truck's speed compressed the unit
                // in the image.
                let (back, bottom) = (
                    random_between(420.0, 460.0).min(unit_depth_mm - 60.0),
                    random_between(0.0, 150.0),
                );
                let slab = region(
                    back - random_between(50.0, 150.0)..back,
                    bottom..random_between(600.0, 1_200.0),
                );
                let bricks: [f64; 8] = std::array::from_fn(|_| areal_mass * random_between(0.7, 1.3));
                let mut strips = real.strips.clone();
                darken(&mut strips, &slab, |row| {
                    bricks[(f64::from(row) * row_mm / 150.0) as usize % bricks.len()]
                });
                trials.push(Trial::new(interpret(&strips, &real.manifest, &model), &slab));
            }
        }
    }
    for (laden, name) in ["empty", "with a projected load"].into_iter().enumerate() {
        let held = report_rate(
            &format!("compliant reefers held, {name}"),
            compliant.iter().skip(laden).step_by(2).map(is_held),
        );
        let subset = trials.chunks(AREAL_MASSES.len()).skip(laden).step_by(2).flatten();
        let found = report_rate(&format!("slabs found, {name}"), subset.map(Trial::is_detected));
        assert!(held <= 0.1 && found >= 0.8);
    }
    for (index, areal_mass) in AREAL_MASSES.into_iter().enumerate() {
        report_rate(
            &format!("  of {areal_mass} g/cm2"),
            trials
                .iter()
                .skip(index)
                .step_by(AREAL_MASSES.len())
                .map(Trial::is_detected),
        );
    }
    print_roc_curve(&compliant, &trials);
}

#[test]
#[ignore = "slow: statistics"]
fn detects_objects_in_penetrable_loads_with_few_false_positives() {
    let Some(loads) = load_held_out(&["laden"]) else { return };
    let model = shipped_model();
    let [mut penetrated, mut opaque] = [(); 2].map(|()| (Vec::new(), Vec::new()));
    let (mut on_black, mut elsewhere) = (Vec::new(), Vec::new());
    for (seed, real) in (0..).zip(&loads) {
        let result = interpret(&real.strips, &real.manifest, &model);
        let (compliant, trials) = if result.ability == DetectionCapability::Shielded {
            &mut opaque
        } else {
            &mut penetrated
        };
        compliant.push(result);
        for shape in Shape::TESTING {
            let projected = project(&real.strips, &real.manifest, shape, seed).unwrap();
            let [left, top, right, bottom] = projected.bounds;
            let object = PixelBox {
                columns: left..right,
                rows: top..bottom,
            };
            let trial = Trial::new(interpret(&projected.strips, &real.manifest, &model), &object);
            match is_black(&real.strips, &object) {
                true => on_black.push(trial.is_detected()),
                false => elsewhere.push(trial.is_detected()),
            }
            trials.push(trial);
        }
    }
    eprintln!("opaque loads, all held: {} of {}", opaque.0.len(), loads.len());
    report_rate(
        "objects marked in opaque loads",
        opaque.1.iter().map(Trial::is_detected),
    );
    let held = report_rate("compliant penetrated loads held", penetrated.0.iter().map(is_held));
    let found = report_rate(
        "objects found in penetrated loads",
        penetrated.1.iter().map(Trial::is_detected),
    );
    report_rate("objects found on black, in all loads", on_black.into_iter());
    report_rate("objects found elsewhere, in all loads", elsewhere.into_iter());
    print_roc_curve(&penetrated.0, &penetrated.1);
    assert!(held <= 0.1 && found >= 0.45);
}

/// Fills the bits below an 8-bit image's grey levels with noise, as a 16-bit export of the same scan has them.
fn deepened(strips: &[ImageStrip]) -> Vec<ImageStrip> {
    let (mut strips, mut rng) = (strips.to_vec(), ChaCha8Rng::seed_from_u64(2));
    let grey_step = u32::from(TRANSMISSION_FULL) / 255;
    for pixel in strips.iter_mut().flat_map(|strip| &mut strip.energies[0].pixels) {
        let noisy = (u32::from(*pixel) + rng.next_u32() % grey_step).saturating_sub(grey_step / 2);
        *pixel = noisy.min(TRANSMISSION_FULL.into()) as u16;
    }
    strips
}

#[test]
#[ignore = "slow: statistics"]
fn more_bits_cost_no_finds() {
    let Some(loads) = load_held_out(&["laden"]) else { return };
    let model = shipped_model();
    let [coarse, fine] = [(8, <[_]>::to_vec as fn(&_) -> _), (16, deepened)].map(|(bits, export)| {
        let interpret = |strips: &[ImageStrip], real: &RealScan| interpret(&export(strips), &real.manifest, &model);
        let held = loads.iter().map(|real| is_held(&interpret(&real.strips, real)));
        report_rate(&format!("{bits} bits, compliant loads held"), held);
        let trials = (0..).zip(&loads).flat_map(|(seed, real)| {
            Shape::TESTING.map(|shape| {
                let projected = project(&real.strips, &real.manifest, shape, seed).unwrap();
                let [left, top, right, bottom] = projected.bounds;
                let (columns, rows) = (left..right, top..bottom);
                Trial::new(interpret(&projected.strips, real), &PixelBox { columns, rows }).is_detected()
            })
        });
        report_rate(&format!("{bits} bits, objects found"), trials)
    });
    assert!(fine >= 0.95 * coarse);
}

#[test]
#[ignore = "slow: statistics"]
fn real_empty_containers_are_released_alone_and_in_pairs() {
    let (Some(singles), Some(pairs)) = (load_held_out(&["empty", "empty_reefer"]), load_held_out(&["two"])) else {
        return;
    };
    let model = shipped_model();
    let single_holds = singles
        .iter()
        .map(|real| is_held(&interpret(&real.strips, &real.manifest, &model)));
    let single_hold_rate = report_rate("compliant empty containers held", single_holds);
    let pair_results = Vec::from_iter(
        pairs
            .iter()
            .flat_map(|real| real.run_interpreter(&model).interpret_twins(&real.manifest).unwrap()),
    );
    report_rate("containers of pairs held", pair_results.iter().map(is_held));
    let is_whole = |result: &&Interpretation| !has_finding(result, FindingCode::ColumnsMissing);
    let paired_hold_rate = report_rate(
        "  of those with both ends in the image",
        pair_results.iter().filter(is_whole).map(is_held),
    );
    assert!(single_hold_rate <= 0.03 && paired_hold_rate <= 0.03);
}
