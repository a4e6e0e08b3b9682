//! Tests that each hidden object is marked once, and that compliant loads and empty containers are not marked.

use super::*;

fn interpret_load(goods: impl Fn(u32, u32) -> f64 + Copy, manifest: &Manifest) -> Interpretation {
    let mut interpreter = interpreter_with(&strips(goods));
    interpreter.finish();
    interpreter.interpret(manifest)
}

fn marks(result: &Interpretation) -> Vec<&str> {
    let marks = result
        .findings
        .iter()
        .filter(|finding| finding.code == FindingCode::DensityAnomaly);
    marks.map(|finding| finding.detail.as_str()).collect()
}

/// Stacks of unequal height with domed, soft tops, and leaning gaps between them.
fn stacks(column: u32, row: u32) -> f64 {
    let skewed_column = column - 20 + row / 40;
    if skewed_column % 100 < 6 {
        return 1.0;
    }
    let dome = (f64::from(skewed_column % 100) - 53.0).powi(2) / 200.0;
    let top = [70.0, 95.0, 60.0, 80.0, 110.0, 75.0, 90.0][skewed_column as usize / 100] + dome;
    0.06_f64.powf(((f64::from(row) - top) / 40.0).clamp(0.0, 1.0))
}

fn in_rect(columns: std::ops::Range<u32>, rows: std::ops::Range<u32>, column: u32, row: u32) -> bool {
    columns.contains(&column) && rows.contains(&row)
}

#[test]
fn gaps_domes_and_unequal_stacks_are_not_marked() {
    let result = interpret_load(stacks, &shoes_manifest());
    assert_eq!(marks(&result), [""; 0]);
    assert!(narcotics_weight(&result) < 0, "{result:?}");
}

#[test]
fn a_bag_across_a_gap_gets_one_mark() {
    let bag = |column, row| {
        if in_rect(290..350, 160..195, column, row) {
            0.45
        } else {
            1.0
        }
    };
    let result = interpret_load(|column, row| stacks(column, row) * bag(column, row), &shoes_manifest());
    let [mark] = marks(&result)[..] else {
        panic!("{result:?}")
    };
    assert!((2.6..2.8).contains(&metres_from_front(mark)), "{mark}");
    assert!(narcotics_weight(&result) > 10_000, "{result:?}");
}

#[test]
fn six_similar_objects_in_a_row_are_each_marked_and_raise_risk() {
    let bags = |column: u32, row| {
        if in_rect(50..85, 150..180, column % 95, row) {
            0.35
        } else {
            1.0
        }
    };
    let result = interpret_load(
        |column, row| cartons(column, row) * bags(column.min(570), row),
        &shoes_manifest(),
    );
    let mut positions = Vec::from_iter(
        marks(&result)
            .into_iter()
            .map(|mark| (metres_from_front(mark) / 0.95) as u32),
    );
    positions.sort_unstable();
    assert_eq!(positions, [0, 1, 2, 3, 4, 5], "{result:?}");
    assert!(narcotics_weight(&result) > 12_000, "{result:?}");
}

#[test]
fn dense_part_repeated_in_every_carton_is_not_marked() {
    let motors = |column: u32, row: u32| {
        if row > 80 && in_rect(15..30, 30..45, column % 60, row % 60) {
            0.4
        } else {
            1.0
        }
    };
    let result = interpret_load(
        |column, row| cartons(column, row) * motors(column, row),
        &shoes_manifest(),
    );
    assert!(marks(&result).is_empty() && narcotics_weight(&result) < 0, "{result:?}");
}

#[test]
fn small_opaque_object_is_marked_as_possible_nuclear_shield() {
    let shield = |column, row| {
        if in_rect(360..373, 190..200, column, row) {
            1e-6
        } else {
            1.0
        }
    };
    let result = interpret_load(
        |column, row| stacks(column, row) * shield(column, row),
        &shoes_manifest(),
    );
    let [mark] = marks(&result)[..] else {
        panic!("{result:?}")
    };
    assert!(
        mark.starts_with("not penetrated") && (3.3..3.5).contains(&metres_from_front(mark)),
        "{mark}"
    );
    assert!(result.weights.for_family(ThreatFamily::Nuclear) > 10_000, "{result:?}");
}

/// An empty container as a diverging (fan) beam shows it. The roof appears as a band, the far roof rail as a line, and
/// the floor as a thick band. There are gussets (corner plates) at the ends.
fn empty_container(column: u32, row: u32) -> f64 {
    let gusset = if in_rect(40..COLUMNS - 40, 0..ROWS, column, row) {
        1.0
    } else {
        0.8
    };
    gusset
        * match row {
            ..100 => 0.95,
            100..104 => 0.7,
            210.. => 0.55,
            _ => 1.0,
        }
}

fn empty_manifest() -> Manifest {
    Manifest {
        empty: true,
        size_type: "22G1".into(),
        ..Manifest::default()
    }
}

#[test]
fn empty_container_is_verified_under_any_gamma_correction() {
    for gamma in [0.6, 1.0, 1.8] {
        let result = interpret_load(
            |column, row| (0.87 * empty_container(column, row)).powf(gamma) / 0.87,
            &empty_manifest(),
        );
        assert!(
            finding_codes(&result).contains(&FindingCode::EmptyVerified),
            "{gamma}: {result:?}"
        );
        assert!(result.weights.0.iter().all(|weight| *weight < 0), "{gamma}: {result:?}");
    }
}

#[test]
fn detects_any_load_in_container_declared_empty() {
    for (columns, rows, transmission) in [
        (200..320, 140..ROWS, 0.3),
        (0..COLUMNS, 150..ROWS, 0.4),
        (0..COLUMNS, 0..ROWS, 0.3),
    ] {
        let goods = |column, row| {
            if in_rect(columns.clone(), rows.clone(), column, row) {
                transmission
            } else {
                1.0
            }
        };
        let result = interpret_load(
            |column, row| empty_container(column, row) * goods(column, row),
            &empty_manifest(),
        );
        let found = finding_codes(&result);
        assert!(
            found.contains(&FindingCode::LoadInEmpty) && !found.contains(&FindingCode::EmptyVerified),
            "{result:?}"
        );
        assert!(
            result.weights.for_family(ThreatFamily::Undeclared) > 10_000,
            "{result:?}"
        );
    }
}

#[test]
fn missing_declared_mass_is_not_evidence() {
    for grams in [None, Some(0)] {
        let mut manifest = rice_manifest();
        manifest.goods[0].gross_mass_g = grams;
        let result = interpret_load(half_full, &manifest);
        assert!(finding_codes(&result).contains(&FindingCode::MassUnknown), "{result:?}");
        assert_eq!(result.weights.for_family(ThreatFamily::Undeclared), 0);
    }
}

#[test]
fn mass_estimate_from_8_bit_image_has_wide_tolerance() {
    let noisy = |column: u32, row: u32| {
        let noise = f64::from((column * 7_919 + row * row * 1_047 + column * row * 31) % 1_009) / 1_009.0 - 0.5;
        half_full(column, row) + 0.004 * noise
    };
    let rounded_to_8_bits = |column, row| (noisy(column, row) * 0.87 * 255.0).round() / 255.0 / 0.87;
    let mut underdeclared = rice_manifest();
    underdeclared.goods[0].gross_mass_g = Some(3_000_000);
    assert!(finding_codes(&interpret_load(noisy, &underdeclared)).contains(&FindingCode::MassOverDeclared));
    let result = interpret_load(rounded_to_8_bits, &underdeclared);
    assert!(
        !finding_codes(&result).contains(&FindingCode::MassOverDeclared),
        "{result:?}"
    );
    assert!(
        result.weights.for_family(ThreatFamily::Undeclared) < 1_000,
        "{result:?}"
    );
}

#[test]
fn a_bills_mass_is_only_an_upper_limit() {
    let noisy = |column: u32, row: u32| {
        half_full(column, row)
            + 0.004 * (f64::from((column * 7_919 + row * row * 1_047 + column * row * 31) % 1_009) / 1_009.0 - 0.5)
    };
    for (bill_g, code) in [
        (3_000_000, FindingCode::MassOverDeclared),
        (90_000_000, FindingCode::MassUnknown),
    ] {
        let mut manifest = rice_manifest();
        manifest.goods[0].gross_mass_g = None;
        manifest.share_mass(None, bill_g);
        let result = interpret_load(noisy, &manifest);
        assert!(finding_codes(&result).contains(&code), "{result:?}");
        assert_eq!(
            result.weights.for_family(ThreatFamily::Undeclared) > 0,
            code == FindingCode::MassOverDeclared
        );
    }
}
