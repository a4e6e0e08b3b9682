use portcullis_domain::evidence::{DetectionCapability, ThreatFamily, Weights};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::reading::{
    AbilityAssessment, AlarmDecision, EnergyImage, FlatFieldCalibration, RowRange, TRANSMISSION_FULL, ThreatCategory,
    ThreatFlag, ThreatObject,
};
use proptest::prelude::*;

use super::*;
use crate::{Interpretation, WEIGHT_CAP};

mod marks;
mod site;
mod trained_model;

const PITCH_UM: u32 = 10_000;
const ROWS: u32 = 240;
const AIR_ROWS: u32 = 20;
/// Columns of a 20-foot container with 20 columns of air at each end.
const COLUMNS: u32 = 606 + 40;

/// Returns the pixel value for the combined transmission of the container walls and `goods`.
fn pixel(goods: &impl Fn(u32, u32) -> f64, column: u32, row: u32) -> u16 {
    let in_container = (20..COLUMNS - 20).contains(&column) && row >= AIR_ROWS;
    let transmission = if in_container { 0.87 * goods(column, row) } else { 1.0 };
    (transmission * f64::from(TRANSMISSION_FULL)).round() as u16
}

fn strip(first_column: u32, width: u32, goods: impl Fn(u32, u32) -> f64) -> ImageStrip {
    let pixels = (first_column..first_column + width)
        .flat_map(|column| (0..ROWS).map(move |row| (column, row)))
        .map(|(column, row)| pixel(&goods, column, row))
        .collect();
    ImageStrip {
        first_column,
        columns_planned: Some(COLUMNS),
        width,
        height: ROWS,
        column_um: PITCH_UM,
        row_um: PITCH_UM,
        container_rows: Some(RowRange {
            first: AIR_ROWS,
            end: ROWS,
        }),
        energies: vec![EnergyImage {
            endpoint_kev: 6_000,
            references: None,
            pixels,
        }],
    }
}

fn strips(goods: impl Fn(u32, u32) -> f64 + Copy) -> Vec<ImageStrip> {
    (0..COLUMNS)
        .step_by(100)
        .map(|first| strip(first, 100.min(COLUMNS - first), goods))
        .collect()
}

fn rice_manifest() -> Manifest {
    Manifest {
        goods: vec![GoodsItem {
            commodity_code: "100630".into(),
            gross_mass_g: Some(4_400_000),
            ..GoodsItem::default()
        }],
        size_type: "22G1".into(),
        ..Manifest::default()
    }
}

/// Transmission of uniform goods stacked to half the height.
fn half_full(_: u32, row: u32) -> f64 {
    if row > 130 { 0.05 } else { 1.0 }
}

/// `half_full` plus a dense block.
fn with_block(column: u32, row: u32) -> f64 {
    let block = (300..340).contains(&column) && (160..200).contains(&row);
    half_full(column, row) * if block { 0.8 } else { 1.0 }
}

fn interpreter_with(strips: &[ImageStrip]) -> RadiographyInterpreter {
    let mut interpreter = RadiographyInterpreter::new();
    for strip in strips {
        interpreter.push_strip(strip);
    }
    interpreter
}

fn interpret(strips: &[ImageStrip]) -> Interpretation {
    let mut interpreter = interpreter_with(strips);
    interpreter.finish();
    interpreter.interpret(&rice_manifest())
}

/// Returns the finding codes, except the routine `ContainerLocated`.
fn finding_codes(result: &Interpretation) -> Vec<FindingCode> {
    let codes = result.findings.iter().map(|finding| finding.code);
    codes.filter(|code| *code != FindingCode::ContainerLocated).collect()
}

/// Parses the distance from the front out of a finding's detail.
fn metres_from_front(detail: &str) -> f64 {
    let (_, place) = detail.split_once(" m at ").unwrap();
    place.split(' ').next().unwrap().parse().unwrap()
}

fn narcotics_weight(result: &Interpretation) -> i32 {
    result.weights.for_family(ThreatFamily::Narcotics)
}

#[test]
fn detects_and_locates_block_in_uniform_goods() {
    // A result's `ability` is how well the load could be observed: `Clear`, `Degraded` or `Shielded` (inconclusive).
    let uniform = interpret(&strips(half_full));
    assert_eq!(
        (uniform.ability, finding_codes(&uniform)),
        (DetectionCapability::Clear, vec![]),
        "{uniform:?}"
    );
    assert!((-10_000..0).contains(&narcotics_weight(&uniform)), "{uniform:?}");
    let result = interpret(&strips(with_block));
    assert_eq!(finding_codes(&result), [FindingCode::DensityAnomaly]);
    // The block is 0.4 m square and begins 2.8 m behind the front wall; cells are 3 cm.
    let mark = &result.findings.last().unwrap().detail;
    assert!(
        mark.contains("0.39 x 0.39 m") && (metres_from_front(mark) - 2.8).abs() < 0.06,
        "{mark}"
    );
    assert!(narcotics_weight(&result) > 10_000, "{result:?}");
    assert_eq!(
        narcotics_weight(&result),
        result.weights.for_family(ThreatFamily::Explosives)
    );
}

#[test]
fn image_with_too_few_rows_for_its_container_is_inconclusive() {
    let is_cut_off = |view, size_type: &str, rows: u32| {
        let mut image = strip(0, COLUMNS, half_full);
        let columns = image.energies[0].pixels.chunks(ROWS as usize);
        image.energies[0].pixels = columns.flat_map(|column| &column[..rows as usize]).copied().collect();
        image.height = rows;
        image.container_rows = Some(RowRange {
            first: AIR_ROWS,
            end: rows,
        });
        let mut interpreter = RadiographyInterpreter::for_view(view);
        interpreter.push_strip(&image);
        interpreter.finish();
        let result = interpreter.interpret(&Manifest {
            size_type: size_type.into(),
            ..rice_manifest()
        });
        let is_reported = finding_codes(&result).contains(&FindingCode::ColumnsMissing);
        assert_eq!(
            result.ability == DetectionCapability::Shielded,
            is_reported,
            "{result:?}"
        );
        is_reported
    };
    for view in [View::Side, View::Above] {
        for size_type in ["22G1", ""] {
            let cut_off = [100, 155, 200, ROWS].map(|rows| is_cut_off(view, size_type, rows));
            assert_eq!(cut_off, [true, true, true, false], "{view:?} {size_type}");
        }
    }
    assert!(!is_cut_off(View::Side, "28U1", 155), "a half-height container fits");
}

/// Cartons of about 65 g/cm², stacked 1.7 m high.
fn cartons(_: u32, row: u32) -> f64 {
    if row > 70 { 0.07 } else { 1.0 }
}

/// `cartons` with a person (about 15 g/cm² of water) whose head rises above them.
fn with_person(column: u32, row: u32) -> f64 {
    let in_cavity = (300..345).contains(&column) && (40..150).contains(&row);
    if in_cavity { 0.58 } else { cartons(column, row) }
}

/// `cartons` with an empty cavity.
fn with_cavity(column: u32, row: u32) -> f64 {
    let in_cavity = (300..345).contains(&column) && (40..150).contains(&row);
    if in_cavity { 1.0 } else { cartons(column, row) }
}

/// `cartons` plus a crate of weapons, equivalent to 13 cm of steel.
fn with_weapons(column: u32, row: u32) -> f64 {
    let in_crate = (300..345).contains(&column) && (160..195).contains(&row);
    cartons(column, row) * if in_crate { 0.05 } else { 1.0 }
}

fn shoes_manifest() -> Manifest {
    let mut manifest = rice_manifest();
    manifest.goods[0].commodity_code = "640399".into();
    manifest
}

#[test]
fn distinguishes_person_from_goods_and_empty_cavity() {
    let assess_for_people = |goods: fn(u32, u32) -> f64| {
        let mut interpreter = interpreter_with(&strips(goods));
        interpreter.finish();
        let result = interpreter.interpret(&shoes_manifest());
        let person_reported = result
            .findings
            .iter()
            .any(|finding| finding.detail.contains("possible person"));
        (result.weights.for_family(ThreatFamily::People), person_reported)
    };
    let (weight, person_reported) = assess_for_people(with_person);
    assert!(weight > 10_000 && person_reported, "{weight}");
    for goods in [cartons, with_cavity, with_weapons] {
        let (weight, person_reported) = assess_for_people(goods);
        assert!(weight < 0 && !person_reported, "{weight}");
    }
}

#[test]
fn detects_weapons_denser_than_surrounding_goods() {
    let weapons_weight = |goods: fn(u32, u32) -> f64| {
        let mut interpreter = interpreter_with(&strips(goods));
        interpreter.finish();
        interpreter
            .interpret(&shoes_manifest())
            .weights
            .for_family(ThreatFamily::Weapons)
    };
    assert!(weapons_weight(with_weapons) > 6_000, "{}", weapons_weight(with_weapons));
    // Every third stack lacks its top carton. The top cartons of the other stacks then stand out against the gaps
    // beside them. They must not count as weapons, because they are no denser than the rest of the load.
    let uneven: fn(u32, u32) -> f64 = |column, row| {
        let carton_missing = (column / 45).is_multiple_of(3) && row < 100;
        if carton_missing { 1.0 } else { cartons(column, row) }
    };
    for goods in [cartons, with_cavity, uneven] {
        assert!(weapons_weight(goods) < 0, "{}", weapons_weight(goods));
    }
}

#[test]
fn raw_pixels_with_references_match_corrected_pixels() {
    let corrected = strips(with_block);
    let raw: Vec<ImageStrip> = corrected
        .iter()
        .map(|strip| {
            let mut strip = strip.clone();
            let references = FlatFieldCalibration {
                dark: (0..ROWS).map(|row| 500 + row as u16).collect(),
                air: (0..ROWS).map(|row| 60_500 + row as u16 % 9).collect(),
            };
            for (at, pixel) in strip.energies[0].pixels.iter_mut().enumerate() {
                let row = at % ROWS as usize;
                let (dark, air) = (f64::from(references.dark[row]), f64::from(references.air[row]));
                *pixel = (dark + f64::from(*pixel) / f64::from(TRANSMISSION_FULL) * (air - dark)).round() as u16;
            }
            strip.energies[0].references = Some(references);
            strip
        })
        .collect();
    let (a, b) = (interpret(&corrected), interpret(&raw));
    for (a, b) in a.weights.0.iter().zip(b.weights.0) {
        assert!((a - b).abs() < 100, "{a} {b}");
    }
    assert_eq!(finding_codes(&a), finding_codes(&b));
}

#[test]
fn beam_drift_is_corrected_and_beam_failure_is_reported() {
    let with_beam_intensity = |share: f64| {
        let mut strips = strips(with_block);
        for (number, strip) in strips.iter_mut().enumerate() {
            let share = if number % 2 == 0 { share } else { 1.0 };
            for pixel in &mut strip.energies[0].pixels {
                *pixel = (f64::from(*pixel) * share).round() as u16;
            }
        }
        interpret(&strips)
    };
    let (steady, drifting, failing) = (
        with_beam_intensity(1.0),
        with_beam_intensity(0.9),
        with_beam_intensity(0.6),
    );
    assert!(
        (narcotics_weight(&steady) - narcotics_weight(&drifting)).abs() < 300,
        "{steady:?} {drifting:?}"
    );
    assert_eq!(drifting.ability, DetectionCapability::Clear);
    assert!(finding_codes(&failing).contains(&FindingCode::BeamUnsteady));
    assert_eq!(failing.ability, DetectionCapability::Degraded);
}

#[test]
fn unfinished_pass_is_inconclusive() {
    // `Shielded` covers every inconclusive result, even where nothing blocks the beam.
    let interpreter = interpreter_with(&strips(half_full));
    assert_eq!(
        interpreter.interpret(&rice_manifest()).ability,
        DetectionCapability::Shielded
    );
    let no_strips = RadiographyInterpreter::new().interpret(&rice_manifest());
    assert_eq!(
        (no_strips.ability, no_strips.weights),
        (DetectionCapability::Shielded, Weights::ZERO)
    );
}

#[test]
fn reports_and_tolerates_missing_duplicate_and_reordered_columns() {
    let complete = strips(with_block);
    let mut with_gap = complete.clone();
    with_gap.remove(1);
    let result = interpret(&with_gap);
    assert_eq!(result.ability, DetectionCapability::Degraded);
    assert!(
        finding_codes(&result).contains(&FindingCode::ColumnsMissing),
        "{result:?}"
    );
    assert!(narcotics_weight(&result) > 10_000, "{result:?}");

    let mut swapped = complete.clone();
    swapped.swap(1, 2);
    let result = interpret(&swapped);
    assert!(finding_codes(&result).contains(&FindingCode::ColumnsDisordered));
    assert_eq!(result.ability, DetectionCapability::Degraded);
    assert_eq!(result.weights, interpret(&complete).weights);

    let mut repeated = complete.clone();
    repeated.insert(2, strip(100, 100, |_, _| 1e-5));
    let result = interpret(&repeated);
    assert!(finding_codes(&result).contains(&FindingCode::ColumnsDisordered));
    assert_eq!(result.weights, interpret(&complete).weights);

    let first_third = interpret(&complete[..2]);
    assert_eq!(first_third.ability, DetectionCapability::Shielded, "{first_third:?}");
}

#[test]
fn small_opaque_area_degrades_result_and_large_area_is_inconclusive() {
    let mut heavy = rice_manifest();
    heavy.goods[0].gross_mass_g = Some(25_000_000);
    let with_opaque_rows = |rows: u32| {
        let mut interpreter = interpreter_with(&strips(move |_, row| if row >= ROWS - rows { 1e-6 } else { 1.0 }));
        interpreter.finish();
        interpreter.interpret(&heavy)
    };
    let small_area = with_opaque_rows(30);
    assert_eq!(small_area.ability, DetectionCapability::Degraded);
    assert_eq!(
        finding_codes(&small_area),
        [FindingCode::NotPenetrated],
        "{small_area:?}"
    );
    // The opaque area may hide the missing mass, so the shortfall is not evidence.
    assert!(
        small_area.weights.for_family(ThreatFamily::Undeclared) < 0,
        "{small_area:?}"
    );
    let large_area = with_opaque_rows(100);
    assert_eq!(large_area.ability, DetectionCapability::Shielded);
    assert!(large_area.weights.0.iter().all(|weight| *weight == 0), "{large_area:?}");
}

#[test]
fn invalid_strips_are_skipped_and_reported() {
    let good = strips(half_full);
    let corruptions: [fn(&mut ImageStrip); 9] = [
        |strip| strip.column_um = 100,
        |strip| strip.row_um = 5_000_000,
        |strip| strip.width = 0,
        |strip| strip.height = 0,
        |strip| strip.energies[0].pixels.truncate(7),
        |strip| strip.energies[0].endpoint_kev = 160,
        |strip| strip.first_column = u32::MAX - 100,
        |strip| strip.energies[0].references = Some(FlatFieldCalibration::default()),
        |strip| strip.container_rows = Some(RowRange { first: 9, end: 9 }),
    ];
    for corrupt in corruptions {
        let mut bad = good[1].clone();
        corrupt(&mut bad);
        let alone = interpret(&[bad.clone()]);
        assert_eq!(
            (alone.ability, alone.weights),
            (DetectionCapability::Shielded, Weights::ZERO)
        );
        assert_eq!(finding_codes(&alone), [FindingCode::ImageUnusable]);
        let mut mixed = good.clone();
        mixed.insert(0, bad);
        let result = interpret(&mixed);
        assert_eq!(result.ability, DetectionCapability::Degraded);
        assert!(
            finding_codes(&result).contains(&FindingCode::ImageUnusable),
            "{result:?}"
        );
        assert_eq!(result.weights, interpret(&good).weights);
    }
}

#[test]
fn container_is_located_when_its_rows_are_not_given() {
    let mut strips_without_rows = strips(with_block);
    for strip in &mut strips_without_rows {
        strip.container_rows = None;
    }
    let (result, with_rows) = (interpret(&strips_without_rows), interpret(&strips(with_block)));
    assert_eq!(
        (result.ability, finding_codes(&result)),
        (with_rows.ability, finding_codes(&with_rows))
    );
    assert!(result.weights.for_family(ThreatFamily::Undeclared) < 0, "{result:?}");
    assert!(narcotics_weight(&result) > 10_000, "{result:?}");
}

#[test]
fn dual_energy_estimates_mass_without_commodity_code() {
    use beam::{Beam, Material};
    let (beam_6_mv, beam_9_mv) = (Beam::for_endpoint(6_000).unwrap(), Beam::for_endpoint(9_000).unwrap());
    let mut manifest = rice_manifest();
    manifest.goods[0].commodity_code = "".into();
    for (material, areal_mass) in [(Material::Iron, 90.0), (Material::Water, 60.0)] {
        let energies = [(6_000, &beam_6_mv), (9_000, &beam_9_mv)].map(|(endpoint_kev, beam)| {
            // Find the pixel value that corresponds to this areal mass of the material.
            let target = beam.material_to_cellulose(areal_mass, material);
            let full = f64::from(TRANSMISSION_FULL);
            let value = (1..60_000_u16)
                .find(|pixel| f64::from(beam.cellulose_mass(Beam::pixel_level(f64::from(*pixel) / full))) <= target);
            (endpoint_kev, f64::from(value.unwrap()) / full / 0.87)
        });
        let mut interpreter = RadiographyInterpreter::new();
        for first in (0..COLUMNS).step_by(100) {
            let width = 100.min(COLUMNS - first);
            let mut dual_energy_strip = strip(first, width, |_, _| energies[0].1);
            let mut high_energy_strip = strip(first, width, |_, _| energies[1].1);
            high_energy_strip.energies[0].endpoint_kev = energies[1].0;
            dual_energy_strip.energies.append(&mut high_energy_strip.energies);
            interpreter.push_strip(&dual_energy_strip);
        }
        let (kg, _) = interpreter.goods_kg(&manifest).unwrap();
        // The expected mass excludes the container's ends and walls.
        let expected = (areal_mass - load::WALLS_MASS) * (606.0 - 24.0) * 220.0 / 1_000.0;
        assert!((kg / expected - 1.0).abs() < 0.05, "{material:?}: {kg} {expected}");
    }
}

fn report(objects: Vec<ThreatObject>) -> ThreatReport {
    ThreatReport {
        maker: "Acme".to_owned(),
        algorithm: "find".to_owned(),
        version: "1".to_owned(),
        decision: AlarmDecision::Alarm,
        abort: None,
        test_prevalence_ppm: None,
        objects,
    }
}

fn object(category: ThreatCategory, probability_ppm: Option<u32>) -> ThreatObject {
    ThreatObject {
        flag: ThreatFlag::Threat,
        category,
        ability: AbilityAssessment::NoInterference,
        probability_ppm,
        bounds: None,
    }
}

fn interpret_with_report(report: &ThreatReport) -> Interpretation {
    let mut interpreter = interpreter_with(&strips(half_full));
    interpreter.push_report(report);
    interpreter.finish();
    interpreter.interpret(&rice_manifest())
}

#[test]
fn vendor_probability_is_adjusted_for_test_prevalence() {
    let weapons_weight =
        |report: &ThreatReport| interpret_with_report(report).weights.for_family(ThreatFamily::Weapons);
    let weight_for = |probability, prevalence| {
        let mut report = report(vec![object(ThreatCategory::ProhibitedItem, probability)]);
        report.test_prevalence_ppm = prevalence;
        weapons_weight(&report)
    };
    // 9 to 1 in a balanced test: 9.5 decibans.
    assert_eq!(weight_for(Some(900_000), None), 9_542);
    // At 90 % prevalence, the same probability is no evidence.
    assert_eq!(weight_for(Some(900_000), Some(900_000)), 0);
    // A probability of 100 % is clamped to give a finite weight. A missing probability uses the operating point of 90 %
    // detection at 6 % false alarms: 11.8 decibans.
    assert!((20_000..WEIGHT_CAP).contains(&weight_for(Some(1_000_000), None)));
    assert!((weight_for(None, None) - 11_761).abs() < 2);
}

#[test]
fn incomplete_recognition_degrades_the_result() {
    let mut shielded = object(ThreatCategory::Explosive, Some(0));
    shielded.ability = AbilityAssessment::Shield;
    let result = interpret_with_report(&report(vec![shielded]));
    assert_eq!(result.ability, DetectionCapability::Degraded);
    assert!(
        finding_codes(&result).contains(&FindingCode::RecognitionIncomplete),
        "{result:?}"
    );
    // The evidence from the image itself is unchanged.
    let image_weights = interpret(&strips(half_full)).weights;
    assert_eq!(result.weights, image_weights);

    let mut aborted = report(vec![object(ThreatCategory::ProhibitedItem, Some(1_000))]);
    aborted.abort = Some("TIME_OUT".to_owned());
    aborted.decision = AlarmDecision::Clear;
    let result = interpret_with_report(&aborted);
    assert_eq!(
        (result.ability, result.weights),
        (DetectionCapability::Degraded, image_weights)
    );

    let mut clear = report(Vec::new());
    clear.decision = AlarmDecision::Clear;
    assert_eq!(interpret_with_report(&clear).weights, image_weights);
}

#[test]
fn report_without_image_adds_evidence_but_is_inconclusive() {
    let mut interpreter = RadiographyInterpreter::new();
    interpreter.push_report(&report(vec![object(ThreatCategory::Contraband, None)]));
    interpreter.finish();
    let result = interpreter.interpret(&rice_manifest());
    assert_eq!(result.ability, DetectionCapability::Shielded);
    assert!(narcotics_weight(&result) > 0);
    assert!(finding_codes(&result).contains(&FindingCode::ImageUnusable));
}

#[test]
fn reports_beyond_the_limit_are_ignored() {
    let mut interpreter = interpreter_with(&strips(half_full));
    let mut unknown = report(Vec::new());
    unknown.decision = AlarmDecision::Unknown;
    (0..REPORTS_MAX).for_each(|_| interpreter.push_report(&unknown));
    interpreter.push_report(&report(vec![object(ThreatCategory::Contraband, None)]));
    interpreter.finish();
    assert!(narcotics_weight(&interpreter.interpret(&rice_manifest())) < 0);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn arbitrary_strips_never_panic_and_unusable_images_never_lower_risk(
        shapes in prop::collection::vec(
            (
                prop_oneof![0_u32..300, any::<u32>()],
                prop_oneof![0_u32..40, any::<u32>()],
                prop_oneof![0_u32..60, any::<u32>()],
                prop_oneof![1_000_u32..20_001, any::<u32>()],
                prop_oneof![Just(6_000_u32), Just(9_000), any::<u32>()],
                any::<Option<u32>>(),
                0_usize..3,
                prop::option::of((0_u32..60, 0_u32..60)),
                prop_oneof![Just(0_usize), Just(60), 0_usize..70],
                any::<u64>(),
            ),
            1..4,
        ),
        empty in any::<bool>(),
    ) {
        let mut interpreter = RadiographyInterpreter::new();
        for (first_column, width, height, pitch, endpoint_kev, columns_planned, energies, rows, references, seed) in shapes {
            let count = (u64::from(width) * u64::from(height)).min(5_000) as usize;
            let mut state = seed | 1;
            let mut random_pixel = || {
                state ^= state << 13;
                state ^= state >> 7;
                state ^= state << 17;
                (state >> 40) as u16
            };
            let mut random_pixels = |count: usize| (0..count).map(|_| random_pixel()).collect::<Vec<u16>>();
            let energy = EnergyImage {
                endpoint_kev,
                references: (references > 0).then(|| FlatFieldCalibration {
                    dark: random_pixels(references),
                    air: random_pixels(references),
                }),
                pixels: random_pixels(count),
            };
            interpreter.push_strip(&ImageStrip {
                first_column,
                columns_planned,
                width,
                height,
                column_um: pitch,
                row_um: pitch,
                container_rows: rows.map(|(first, end)| RowRange { first, end }),
                energies: vec![energy; energies],
            });
        }
        interpreter.finish();
        let manifest = Manifest { empty, ..rice_manifest() };
        let result = interpreter.interpret(&manifest);
        prop_assert!(result.weights.0.iter().all(|weight| weight.abs() <= WEIGHT_CAP));
        if result.ability == DetectionCapability::Shielded {
            prop_assert!(result.weights.0.iter().all(|weight| *weight >= 0));
        }
        interpreter.goods_kg(&manifest);
    }

    #[test]
    fn arbitrary_reports_never_panic_and_stay_within_the_cap(
        objects in prop::collection::vec((0_usize..7, 0_usize..4, 0_usize..3, any::<Option<u32>>()), 0..8),
        test_prevalence_ppm in any::<Option<u32>>(),
        decision in 0_usize..3,
        abort in any::<bool>(),
    ) {
        use AbilityAssessment::{NoInterference, Shield, Unknown};
        let categories = [
            ThreatCategory::Explosive, ThreatCategory::ProhibitedItem, ThreatCategory::Contraband,
            ThreatCategory::Pharmaceutical, ThreatCategory::Person, ThreatCategory::Anomaly, ThreatCategory::Other,
        ];
        let flags = [ThreatFlag::HighThreat, ThreatFlag::Threat, ThreatFlag::NoThreat, ThreatFlag::Unknown];
        let objects = objects
            .into_iter()
            .map(|(category, flag, ability, probability_ppm)| ThreatObject {
                flag: flags[flag],
                category: categories[category],
                ability: [NoInterference, Shield, Unknown][ability],
                probability_ppm,
                bounds: None,
            })
            .collect();
        let report = ThreatReport {
            decision: [AlarmDecision::Alarm, AlarmDecision::Clear, AlarmDecision::Unknown][decision],
            abort: abort.then(String::new),
            test_prevalence_ppm,
            ..report(objects)
        };
        let mut interpreter = RadiographyInterpreter::new();
        interpreter.push_report(&report);
        interpreter.finish();
        let result = interpreter.interpret(&rice_manifest());
        prop_assert!(result.weights.0.iter().all(|weight| (0..=WEIGHT_CAP).contains(weight)));
    }
}
