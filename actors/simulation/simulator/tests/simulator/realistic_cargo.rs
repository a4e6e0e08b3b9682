//! Checks X-ray images of realistic cargo against their ground truth, without using an interpreter.

use std::collections::BTreeSet;

use portcullis_detectors::fingerprint::{of_strips, sketch_of_strips};
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::id::Digest;
use portcullis_domain::reading::{ImageStrip, ReadingContent, TRANSMISSION_FULL};
use portcullis_domain::scan::is_same_image;
use portcullis_simulator::goods::CATALOGUE;
use portcullis_simulator::{CargoModel, ConcealedItem, PixelBox, ReadingSource, ScanCondition, SensorSet, Visit};

use crate::common::plan;

const SEED: u64 = 11;
const VIEWS: [Modality; 2] = [Modality::Radiography, Modality::RadiographyAbove];

fn source(condition: ScanCondition) -> ReadingSource {
    ReadingSource::new(SEED, SensorSet::Full).with_condition(condition)
}

fn strips(source: ReadingSource, view: Modality, visit: &Visit) -> Vec<ImageStrip> {
    let strip = |(_, content)| match content {
        ReadingContent::ImageStrip(strip) => strip,
        other => panic!("{other:?}"),
    };
    source.readings(view, visit).map(strip).collect()
}

/// Returns the image as transmissions, indexed by column and then row.
fn image(source: ReadingSource, view: Modality, visit: &Visit) -> Vec<Vec<f64>> {
    let mut columns = Vec::new();
    for strip in strips(source, view, visit) {
        let energy = &strip.energies[0];
        let transmission = |(row, pixel): (usize, &u16)| {
            let references = energy.references.as_ref();
            let (dark, air) = references.map_or((0, TRANSMISSION_FULL), |levels| (levels.dark[row], levels.air[row]));
            (f64::from(*pixel) - f64::from(dark)) / f64::from(air - dark)
        };
        let pixels = energy.pixels.chunks(strip.height as usize);
        columns.extend(pixels.map(|column| column.iter().enumerate().map(transmission).collect()));
    }
    columns
}

fn mean(image: &[Vec<f64>], area: &PixelBox) -> f64 {
    let columns = &image[area.columns.start as usize..area.columns.end as usize];
    let pixels = columns
        .iter()
        .flat_map(|column| &column[area.rows.start as usize..area.rows.end as usize]);
    pixels.sum::<f64>() / (area.columns.len() * area.rows.len()) as f64
}

/// Returns `count` visits of empty containers whose size and type code starts with `size_type`.
fn empty_visits(size_type: &str, count: usize) -> Vec<Visit> {
    let plan = plan(SEED, 600);
    let fits =
        |visit: &&Visit| visit.truth.true_mass_g == 0 && visit.announcement.manifest.size_type.starts_with(size_type);
    let visits: Vec<Visit> = plan.visits().iter().filter(fits).take(count).cloned().collect();
    assert_eq!(visits.len(), count);
    visits
}

fn with_concealed(visit: &Visit, family: ThreatFamily, kg: u64) -> Visit {
    let (mut visit, mass_g) = (visit.clone(), kg * 1_000);
    visit.truth.concealed.push(ConcealedItem { family, mass_g });
    visit.truth.true_mass_g += mass_g;
    visit
}

#[test]
fn block_cargo_images_are_unchanged_since_version_0_2() {
    let source = ReadingSource::new(SEED, SensorSet::Full).with_cargo(CargoModel::Blocks);
    let mut bytes = Vec::new();
    for (visit, family) in plan(SEED, 6).visits().iter().zip(ThreatFamily::ALL) {
        for strip in VIEWS
            .iter()
            .flat_map(|view| strips(source, *view, &with_concealed(visit, family, 300)))
        {
            bytes.extend(strip.energies[0].pixels.iter().flat_map(|pixel| pixel.to_be_bytes()));
        }
        assert_eq!(source.sensors().scan_truth(visit), None);
    }
    assert_eq!(
        Digest::of(&bytes).to_string(),
        "ef8425a00101301bc2a63b39d7fa34c1185bfb50431943b150e48257779a6ef8"
    );
}

#[test]
fn strips_are_contiguous_complete_and_deterministic() {
    for (visit, condition) in plan(SEED, 12)
        .visits()
        .iter()
        .zip(ScanCondition::ALL.into_iter().cycle())
    {
        for view in VIEWS {
            let rendered = strips(source(condition), view, visit);
            let mut next = 0;
            for strip in &rendered {
                assert_eq!((strip.first_column, strip.height), (next, rendered[0].height));
                assert_eq!(strip.energies[0].pixels.len() as u32, strip.width * strip.height);
                next += strip.width;
            }
            assert_eq!(Some(next), rendered[0].columns_planned);
            assert!(rendered == strips(source(condition), view, visit));
        }
    }
}

#[test]
fn scanner_parameters_vary_between_visits() {
    let source = ReadingSource::new(SEED, SensorSet::Full);
    let first_strip = |visit| strips(source, Modality::Radiography, visit).swap_remove(0);
    let plan = plan(SEED, 12);
    let first_strips: Vec<ImageStrip> = plan.visits().iter().map(first_strip).collect();
    let count_distinct =
        |property: fn(&ImageStrip) -> u32| first_strips.iter().map(property).collect::<BTreeSet<_>>().len();
    assert!(count_distinct(|strip| strip.column_um) > 8);
    assert_eq!(count_distinct(|strip| strip.container_rows.is_some().into()), 2);
    assert_eq!(count_distinct(|strip| strip.energies[0].references.is_some().into()), 2);
}

#[test]
fn image_attenuation_matches_goods_mass() {
    /// Mass attenuation of cellulose for each view, in cm²/g. Only an average, because the beam hardens in thicker
    /// loads.
    const ATTENUATION: [f64; 2] = [0.049, 0.040];
    let laden = plan(SEED, 20)
        .visits()
        .iter()
        .find(|visit| !visit.announcement.manifest.goods.is_empty())
        .cloned();
    let item = laden.unwrap().announcement.manifest.goods[0].clone();
    let light_goods = CATALOGUE
        .iter()
        .filter(|goods| ["09", "24", "40", "61", "94"].contains(&&goods.code[..2]));
    for (goods, empty) in light_goods.zip(empty_visits("4", 6)) {
        let mut visit = empty.clone();
        visit.truth.true_mass_g = 2_000_000;
        visit.announcement.manifest.goods.push(item.clone());
        visit.announcement.manifest.goods[0].commodity_code = goods.code.into();
        for (view, attenuation) in VIEWS.into_iter().zip(ATTENUATION) {
            let source = source(ScanCondition::Plain);
            let (with_goods, without_goods) = (image(source, view, &visit), image(source, view, &empty));
            let pairs = with_goods.iter().flatten().zip(without_goods.iter().flatten());
            let absorbed: f64 = pairs
                .map(|(with_goods, without_goods)| (without_goods.max(1e-3) / with_goods.max(1e-3)).ln())
                .sum();
            let strip = &strips(source, view, &visit)[0];
            let kg = absorbed / attenuation * f64::from(strip.column_um) * f64::from(strip.row_um) / 1e11;
            eprintln!("{} {view} {kg:.0}", goods.code);
            assert!(
                (kg / 2_000.0 - 1.0).abs() < 0.25,
                "{}, {view}: {kg:.0} kg",
                goods.description
            );
        }
    }
}

#[test]
fn hidden_objects_darken_only_their_bounding_boxes() {
    let families = ThreatFamily::ALL
        .into_iter()
        .filter(|family| *family != ThreatFamily::Undeclared);
    let source = source(ScanCondition::Plain);
    for (empty, family) in empty_visits("2", 5).iter().zip(families) {
        let visit = with_concealed(empty, family, 150);
        let truths = [
            source.sensors().scan_truth(&visit),
            source.sensors().scan_truth_above(&visit),
        ];
        for (view, truth) in VIEWS.into_iter().zip(truths.map(Option::unwrap)) {
            let (with_threat, without_threat) = (image(source, view, &visit), image(source, view, empty));
            assert!(
                truth
                    .hidden
                    .iter()
                    .map(|object| object.mass_g)
                    .sum::<u64>()
                    .abs_diff(150_000)
                    <= 500
            );
            for object in &truth.hidden {
                assert_eq!(object.family, family);
                assert!(
                    mean(&with_threat, &object.bounds) < 0.9 * mean(&without_threat, &object.bounds),
                    "{view}: {object:?}"
                );
            }
            for (column, (with_threat, without_threat)) in (0..).zip(with_threat.iter().zip(&without_threat)) {
                for row in (0..with_threat.len() as u32)
                    .filter(|row| without_threat[*row as usize] - with_threat[*row as usize] > 0.2)
                {
                    let neighbourhood = PixelBox {
                        columns: column - 1..column + 2,
                        rows: row - 2..row + 3,
                    };
                    assert!(
                        truth.hidden.iter().any(|object| object.bounds.overlaps(&neighbourhood)),
                        "{family}: {neighbourhood:?}"
                    );
                }
            }
        }
    }
}

#[test]
fn narcotics_are_sometimes_in_the_reefer_unit() {
    let sensors = source(ScanCondition::Reefer).sensors();
    let mut in_unit = 0;
    for visit in empty_visits("", 20) {
        let truth = sensors
            .scan_truth(&with_concealed(&visit, ThreatFamily::Narcotics, 50))
            .unwrap();
        for object in &truth.hidden {
            assert_eq!(
                object.bounds.overlaps(truth.reefer_unit.as_ref().unwrap()),
                object.in_reefer_unit
            );
            in_unit += u32::from(object.in_reefer_unit);
        }
    }
    assert!((4..=16).contains(&in_unit), "{in_unit}");
}

#[test]
fn outline_has_air_above_and_far_roof_rail_at_expected_height() {
    let source = source(ScanCondition::Plain);
    for visit in empty_visits("22G", 6) {
        let (image, outline) = (
            image(source, VIEWS[0], &visit),
            source.sensors().scan_truth(&visit).unwrap().outline,
        );
        assert!(
            mean(
                &image,
                &PixelBox {
                    rows: 0..outline.rows.start,
                    ..outline.clone()
                }
            ) > 0.98
        );
        let column = &image[outline.columns.start.midpoint(outline.columns.end) as usize];
        let row_at = |share: f64| outline.rows.start as usize + (share * outline.rows.len() as f64) as usize;
        let rail = (row_at(0.12)..row_at(0.8))
            .min_by(|a, b| column[*a].total_cmp(&column[*b]))
            .unwrap();
        assert!((row_at(0.2)..row_at(0.5)).contains(&rail), "row {rail} of {outline:?}");
        // The roof projects between the near and far rails. It is lighter than a rail but darker than the walls below.
        assert!(column[rail] < column[row_at(0.15)] && column[row_at(0.15)] < column[row_at(0.65)]);
    }
}

#[test]
fn only_the_forced_condition_appears_in_the_image() {
    let visit = &empty_visits("22G", 1)[0];
    for condition in ScanCondition::ALL {
        let truth = source(condition).sensors().scan_truth(visit).unwrap();
        let image = image(source(condition), VIEWS[0], visit);
        let PixelBox { columns, rows } = truth.outline.clone();
        let (end, middle_row) = (image.len() as u32, rows.start + rows.len() as u32 / 2);
        let is_shaded = |columns| {
            mean(
                &image,
                &PixelBox {
                    columns,
                    rows: middle_row..middle_row + 20,
                },
            ) < 0.95
        };
        let dead: Vec<u32> = (0..image[0].len() as u32)
            .filter(|row| image.iter().all(|column| column[*row as usize] == 0.0))
            .collect();
        let levels: BTreeSet<u64> = image
            .iter()
            .step_by(20)
            .flatten()
            .map(|transmission| transmission.to_bits())
            .collect();
        let front = PixelBox {
            columns: columns.start + 20..columns.start + 30,
            rows: middle_row..rows.end - 50,
        };
        for (checked, in_truth, in_image) in [
            (ScanCondition::Cab, truth.cab_in_view, is_shaded(0..columns.start - 1)),
            (
                ScanCondition::Reefer,
                truth.reefer_unit.is_some(),
                mean(&image, &front) < 0.5,
            ),
            (
                ScanCondition::TwoBoxes,
                truth.second_container.is_some(),
                is_shaded(columns.end + 1..end),
            ),
            (ScanCondition::DeadRows, !truth.dead_rows.is_empty(), !dead.is_empty()),
            (ScanCondition::EightBit, truth.eight_bit, levels.len() <= 256),
        ] {
            assert_eq!(
                [in_truth, in_image],
                [checked == condition; 2],
                "{checked:?} under {condition:?}"
            );
        }
        assert_eq!(dead, truth.dead_rows);
    }
}

#[test]
fn images_of_different_visits_are_not_taken_for_copies() {
    let plan = plan(SEED, 8);
    for (cargo, view) in [CargoModel::Realistic, CargoModel::Blocks]
        .into_iter()
        .flat_map(|cargo| VIEWS.map(|view| (cargo, view)))
    {
        let source = ReadingSource::new(SEED, SensorSet::Full).with_cargo(cargo);
        let images = plan.visits().iter().map(|visit| strips(source, view, visit));
        let identities = Vec::from_iter(images.map(|image| (of_strips(&image).unwrap(), sketch_of_strips(&image))));
        for (index, (fingerprint, sketch)) in identities.iter().enumerate() {
            for (earlier, earlier_sketch) in &identities[..index] {
                let is_copy = is_same_image((earlier, earlier_sketch.as_ref()), (fingerprint, sketch.as_ref()));
                assert!(!is_copy && !earlier.matches(fingerprint), "{cargo:?} {view} {index}");
            }
        }
    }
}
