//! Tests that each hidden object is marked once, and that compliant loads and empty containers are not marked.

use super::*;

fn seen(goods: impl Fn(u32, u32) -> f64 + Copy, manifest: &Manifest) -> Interpretation {
    let mut interpreter = look(&strips(goods));
    interpreter.finish();
    interpreter.interpret(manifest)
}

fn marks(result: &Interpretation) -> Vec<&str> {
    let marks = result
        .findings
        .iter()
        .filter(|one| one.code == FindingCode::DensityAnomaly);
    marks.map(|one| one.detail.as_str()).collect()
}

/// Stacks of unequal height with domed, soft tops, and leaning gaps between them.
fn stacks(column: u32, row: u32) -> f64 {
    let along = column - 20 + row / 40;
    if along % 100 < 6 {
        return 1.0;
    }
    let dome = (f64::from(along % 100) - 53.0).powi(2) / 200.0;
    let top = [70.0, 95.0, 60.0, 80.0, 110.0, 75.0, 90.0][along as usize / 100] + dome;
    0.06_f64.powf(((f64::from(row) - top) / 40.0).clamp(0.0, 1.0))
}

fn within(columns: std::ops::Range<u32>, rows: std::ops::Range<u32>, column: u32, row: u32) -> bool {
    columns.contains(&column) && rows.contains(&row)
}

#[test]
fn gaps_domes_and_unequal_stacks_get_no_mark() {
    let result = seen(stacks, &shoes());
    assert_eq!(marks(&result), [""; 0]);
    assert!(narcotics(&result) < 0, "{result:?}");
}

#[test]
fn a_bag_across_a_gap_gets_one_mark() {
    let bag = |column, row| {
        if within(290..350, 160..195, column, row) {
            0.45
        } else {
            1.0
        }
    };
    let result = seen(|column, row| stacks(column, row) * bag(column, row), &shoes());
    let [mark] = marks(&result)[..] else {
        panic!("{result:?}")
    };
    assert!((2.6..2.8).contains(&from_front(mark)), "{mark}");
    assert!(narcotics(&result) > 10_000, "{result:?}");
}

#[test]
fn six_alike_objects_at_one_height_get_a_mark_each_and_weigh() {
    let bags = |column: u32, row| {
        if within(50..85, 150..180, column % 95, row) {
            0.35
        } else {
            1.0
        }
    };
    let result = seen(
        |column, row| cartons(column, row) * bags(column.min(570), row),
        &shoes(),
    );
    let mut places = Vec::from_iter(marks(&result).into_iter().map(|mark| (from_front(mark) / 0.95) as u32));
    places.sort_unstable();
    assert_eq!(places, [0, 1, 2, 3, 4, 5], "{result:?}");
    assert!(narcotics(&result) > 12_000, "{result:?}");
}

#[test]
fn a_dense_part_in_every_carton_is_goods() {
    let motors = |column: u32, row: u32| {
        if row > 80 && within(15..30, 30..45, column % 60, row % 60) {
            0.4
        } else {
            1.0
        }
    };
    let result = seen(|column, row| cartons(column, row) * motors(column, row), &shoes());
    assert!(marks(&result).is_empty() && narcotics(&result) < 0, "{result:?}");
}

#[test]
fn a_small_black_object_is_marked_and_weighs_for_a_shield() {
    let pot = |column, row| {
        if within(360..373, 190..200, column, row) {
            1e-6
        } else {
            1.0
        }
    };
    let result = seen(|column, row| stacks(column, row) * pot(column, row), &shoes());
    let [mark] = marks(&result)[..] else {
        panic!("{result:?}")
    };
    assert!(
        mark.starts_with("not penetrated") && (3.3..3.5).contains(&from_front(mark)),
        "{mark}"
    );
    assert!(result.weights.of(ThreatFamily::Nuclear) > 10_000, "{result:?}");
}

/// An empty container in a fan beam: the roof as a band, its far rail as a line, the floor as a thick band, gussets at the ends.
fn bare(column: u32, row: u32) -> f64 {
    let gusset = if within(40..COLUMNS - 40, 0..ROWS, column, row) {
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

fn empty() -> Manifest {
    Manifest {
        empty: true,
        size_type: "22G1".into(),
        ..Manifest::default()
    }
}

#[test]
fn an_empty_container_is_verified_whatever_the_grey_scale() {
    for gamma in [0.6, 1.0, 1.8] {
        let result = seen(|column, row| (0.87 * bare(column, row)).powf(gamma) / 0.87, &empty());
        assert!(
            codes(&result).contains(&FindingCode::EmptyVerified),
            "{gamma}: {result:?}"
        );
        assert!(result.weights.0.iter().all(|weight| *weight < 0), "{gamma}: {result:?}");
    }
}

#[test]
fn a_crate_a_layer_and_a_full_load_in_an_empty_container_are_a_load() {
    for (columns, rows, transmission) in [
        (200..320, 140..ROWS, 0.3),
        (0..COLUMNS, 150..ROWS, 0.4),
        (0..COLUMNS, 0..ROWS, 0.3),
    ] {
        let goods = |column, row| {
            if within(columns.clone(), rows.clone(), column, row) {
                transmission
            } else {
                1.0
            }
        };
        let result = seen(|column, row| bare(column, row) * goods(column, row), &empty());
        let found = codes(&result);
        assert!(
            found.contains(&FindingCode::LoadInEmpty) && !found.contains(&FindingCode::EmptyVerified),
            "{result:?}"
        );
        assert!(result.weights.of(ThreatFamily::Undeclared) > 10_000, "{result:?}");
    }
}

#[test]
fn a_missing_mass_weighs_nothing() {
    for grams in [None, Some(0)] {
        let mut manifest = rice();
        manifest.goods[0].gross_mass_g = grams;
        let result = seen(half_full, &manifest);
        assert!(codes(&result).contains(&FindingCode::MassUnknown), "{result:?}");
        assert_eq!(result.weights.of(ThreatFamily::Undeclared), 0);
    }
}

#[test]
fn the_mass_in_an_image_of_eight_bits_has_a_wide_error() {
    let noisy = |column: u32, row: u32| {
        let noise = f64::from((column * 7_919 + row * row * 1_047 + column * row * 31) % 1_009) / 1_009.0 - 0.5;
        half_full(column, row) + 0.004 * noise
    };
    let rounded = |column, row| (noisy(column, row) * 0.87 * 255.0).round() / 255.0 / 0.87;
    let mut light = rice();
    light.goods[0].gross_mass_g = Some(3_000_000);
    assert!(codes(&seen(noisy, &light)).contains(&FindingCode::MassOverDeclared));
    let result = seen(rounded, &light);
    assert!(!codes(&result).contains(&FindingCode::MassOverDeclared), "{result:?}");
    assert!(result.weights.of(ThreatFamily::Undeclared) < 1_000, "{result:?}");
}
