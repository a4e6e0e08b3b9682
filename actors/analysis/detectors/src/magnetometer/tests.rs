use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::reading::MagneticSensor;
use proptest::prelude::*;

use super::*;
use crate::test_noise::TestRng;

const EARTH_FIELD_PT: [f64; 3] = [18e6, 2e6, -44e6];
const CONTAINER_LENGTH_M: f64 = 12.192;
const NOISE_PT: f64 = 200.0;

/// A dipole's position in the container, in metres, and its moment, in A m2.
type Source = ([f64; 3], [f64; 3]);

/// Returns the total field magnitude at a sensor. Adds the dipole fields to the Earth's field directly, without using
/// Anderson functions.
fn field(sensor: [f64; 3], front: f64, sources: &[Source]) -> f64 {
    let mut total = EARTH_FIELD_PT;
    for (position, moment) in sources {
        let r = [
            sensor[0] - (front - position[0]),
            sensor[1] - position[1],
            sensor[2] - position[2],
        ];
        let distance_squared: f64 = r.iter().map(|part| part * part).sum();
        let distance = distance_squared.sqrt();
        let r_dot_moment: f64 = r.iter().zip(moment).map(|(r, m)| r * m).sum();
        for axis in 0..3 {
            total[axis] +=
                1e5 * (3.0 * r[axis] * r_dot_moment / distance_squared - moment[axis]) / (distance_squared * distance);
        }
    }
    total.iter().map(|part| part * part).sum::<f64>().sqrt()
}

/// Generates the vehicle's dipoles with random moments.
fn vehicle(rng: &mut TestRng) -> Vec<Source> {
    let mut moment = |size: f64| {
        [
            size * (0.4 + 0.2 * rng.normal()),
            size * 0.1 * rng.normal(),
            size * (-0.9 + 0.2 * rng.normal()),
        ]
    };
    let mut sources = vec![
        ([-3.0, 0.0, 1.0], moment(300.0)),
        ([-1.5, 0.0, 1.0], moment(100.0)),
        ([0.0, 0.0, 2.5], moment(40.0)),
        ([CONTAINER_LENGTH_M, 0.0, 2.5], moment(40.0)),
    ];
    let floor = moment(150.0);
    sources.extend((0..48).map(|part| {
        let from_front = CONTAINER_LENGTH_M * (f64::from(part) + 0.5) / 48.0;
        ([from_front, 0.0, 1.0], floor.map(|part| part / 48.0))
    }));
    sources
}

/// Generates a 150-sample profile from eight sensors, four on each side of the lane.
fn profile(load: &[Source], seed: u64) -> MagneticProfile {
    let mut rng = TestRng(seed);
    let mut sources = vehicle(&mut rng);
    sources.extend_from_slice(load);
    let positions: Vec<f64> = (0..150).map(|number| -2.0 + 0.11 * f64::from(number)).collect();
    let drift: Vec<f64> = positions
        .iter()
        .map(|position| 3_000.0 * (0.7 * position).sin() + 20_000.0 * rng.normal())
        .collect();
    let mut sensors = Vec::new();
    for y in [-2.2, 2.2] {
        for z in [1.0, 2.0, 3.0, 4.0] {
            let offset = 50_000.0 * rng.normal();
            let field_pt = positions
                .iter()
                .zip(&drift)
                .map(|(front, drift)| {
                    (field([0.0, y, z], *front, &sources) + offset + drift + NOISE_PT * rng.normal()) as i64
                })
                .collect();
            sensors.push(MagneticSensor {
                x_mm: 0,
                y_mm: (y * 1_000.0) as i32,
                z_mm: (z * 1_000.0) as i32,
                noise_pt: NOISE_PT as u32,
                field_pt,
            });
        }
    }
    MagneticProfile {
        earth_pt: EARTH_FIELD_PT.map(|part| part as i32),
        box_length_mm: 12_192,
        positions_mm: positions.iter().map(|position| (position * 1_000.0) as i32).collect(),
        sensors,
    }
}

fn manifest_with_code(code: &str) -> Manifest {
    Manifest {
        goods: vec![GoodsItem {
            commodity_code: code.into(),
            ..GoodsItem::default()
        }],
        ..Manifest::default()
    }
}

fn weapons_weight(result: &Interpretation) -> i32 {
    result.weights.for_family(ThreatFamily::Weapons)
}

fn undeclared_weight(result: &Interpretation) -> i32 {
    result.weights.for_family(ThreatFamily::Undeclared)
}

fn count_findings(result: &Interpretation, code: FindingCode) -> usize {
    result.findings.iter().filter(|finding| finding.code == code).count()
}

/// A crate of arms: 30 A m2.
const ARMS_CRATE: Source = ([5.3, 0.4, 1.9], [10.0, 0.0, -28.3]);

#[test]
fn recovers_dipole_position_and_moment() {
    for (number, source) in [
        ARMS_CRATE,
        ([8.1, -0.7, 2.4], [-20.0, 20.0, 10.0]),
        ([3.2, 0.1, 3.2], [0.0, 100.0, 0.0]),
        ([9.0, -0.2, 1.6], [0.0, 0.0, -50.0]),
    ]
    .into_iter()
    .enumerate()
    {
        for seed in 0..3 {
            let gradient = Gradient::new(&profile(&[source], seed)).unwrap();
            let (found, _) = dipole::find_dipoles(&gradient, &dipole::candidates(&gradient));
            let first = found.first().expect("a dipole");
            let expected = source.1.iter().map(|part| part * part).sum::<f64>().sqrt();
            let squared_error: f64 = first.position.iter().zip(source.0).map(|(a, b)| (a - b).powi(2)).sum();
            assert!(
                (first.magnitude() / expected - 1.0).abs() < 0.2,
                "{number} {seed}: {found:?}"
            );
            assert!(squared_error.sqrt() < 0.3, "{number} {seed}: {found:?}");
        }
    }
}

#[test]
fn ordinary_container_has_no_dipole_and_slightly_negative_weights() {
    for seed in 0..10 {
        let result = interpret(&profile(&[], seed), &manifest_with_code("080390"));
        assert_eq!(
            count_findings(&result, FindingCode::MagneticDipole),
            0,
            "{seed}: {result:?}"
        );
        assert_eq!(result.ability, DetectionCapability::Clear, "{result:?}");
        assert!((-6_000..-1_000).contains(&weapons_weight(&result)), "{result:?}");
        assert!((-3_000..-300).contains(&undeclared_weight(&result)), "{result:?}");
    }
}

#[test]
fn dipole_is_suspicious_in_bananas_but_not_in_machinery() {
    let reading = profile(&[ARMS_CRATE], 1);
    let bananas = interpret(&reading, &manifest_with_code("080390"));
    assert!(
        weapons_weight(&bananas) > 5_000 && undeclared_weight(&bananas) > 2_000,
        "{bananas:?}"
    );
    assert!(
        count_findings(&bananas, FindingCode::MagneticDipole) >= 1,
        "{bananas:?}"
    );
    let furniture = interpret(&reading, &manifest_with_code("940360"));
    assert!(
        weapons_weight(&furniture) < weapons_weight(&bananas) - 3_000,
        "{furniture:?}"
    );
    let machines = interpret(&reading, &manifest_with_code("842951"));
    assert_eq!(machines.weights, Weights::ZERO);
    assert_eq!(count_findings(&machines, FindingCode::MagneticDipole), 0);
    assert!(count_findings(&machines, FindingCode::MagneticExplained) >= 1);
}

#[test]
fn iron_in_container_declared_empty_is_suspicious() {
    let empty = Manifest {
        empty: true,
        ..Manifest::default()
    };
    let load = [ARMS_CRATE, ([9.5, 0.0, 1.7], [30.0, 0.0, -80.0])];
    let result = interpret(&profile(&load, 4), &empty);
    assert!(undeclared_weight(&result) > 3_000, "{result:?}");
    assert_eq!(count_findings(&result, FindingCode::MagneticDipole), 2, "{result:?}");
    assert!(undeclared_weight(&interpret(&profile(&[], 4), &empty)) < 0);
}

#[test]
fn most_ferrous_item_determines_expected_iron() {
    let mixed = Manifest {
        goods: vec![
            manifest_with_code("080390").goods.remove(0),
            manifest_with_code("730890").goods.remove(0),
        ],
        ..Manifest::default()
    };
    assert_eq!(goods::expected_iron(&mixed), ExpectedIron::Unlimited);
    for (code, expected) in [
        ("080390", ExpectedIron::Negligible),
        ("440711", ExpectedIron::Negligible),
        ("610910", ExpectedIron::Negligible),
        ("950300", ExpectedIron::Moderate),
        ("", ExpectedIron::Moderate),
        ("9", ExpectedIron::Moderate),
        ("äö", ExpectedIron::Moderate),
        ("870323", ExpectedIron::Unlimited),
        ("930190", ExpectedIron::Unlimited),
    ] {
        assert_eq!(goods::expected_iron(&manifest_with_code(code)), expected, "{code}");
    }
    assert_eq!(goods::expected_iron(&Manifest::default()), ExpectedIron::Moderate);
}

#[test]
fn single_sensor_spike_is_not_reported_as_dipole() {
    let mut reading = profile(&[], 2);
    for (number, value) in reading.sensors[3].field_pt.iter_mut().enumerate() {
        if (70..74).contains(&number) {
            *value += 40_000;
        }
    }
    let result = interpret(&reading, &manifest_with_code("080390"));
    assert_eq!(count_findings(&result, FindingCode::MagneticDipole), 0, "{result:?}");
    assert!(weapons_weight(&result) < 5_000, "{result:?}");
}

#[test]
fn noisy_or_partial_pass_is_degraded_or_inconclusive() {
    let mut noisy = profile(&[], 1);
    let mut rng = TestRng(9);
    for sensor in &mut noisy.sensors {
        sensor.noise_pt = 3_000_000;
        for value in &mut sensor.field_pt {
            *value += (3e6 * rng.normal()) as i64;
        }
    }
    let noisy_result = interpret(&noisy, &manifest_with_code("080390"));
    assert_eq!(
        (noisy_result.ability, noisy_result.weights),
        (DetectionCapability::Shielded, Weights::ZERO),
        "{noisy_result:?}"
    );
    assert_eq!(count_findings(&noisy_result, FindingCode::MagneticBlind), 1);

    let truncated = |samples: usize| {
        let mut reading = profile(&[], 1);
        reading.positions_mm.truncate(samples);
        for sensor in &mut reading.sensors {
            sensor.field_pt.truncate(samples);
        }
        interpret(&reading, &manifest_with_code("080390"))
    };
    assert_eq!(truncated(60).ability, DetectionCapability::Shielded);
    assert_eq!(truncated(60).weights, Weights::ZERO);
    assert_eq!(truncated(110).ability, DetectionCapability::Degraded);
    assert_eq!(count_findings(&truncated(110), FindingCode::MagneticIncomplete), 1);
}

#[test]
fn invalid_profile_is_rejected_with_field_name() {
    type Corruption = fn(&mut MagneticProfile);
    let cases: [(&str, Corruption); 8] = [
        ("box_length_mm", |profile| profile.box_length_mm = 0),
        ("box_length_mm", |profile| profile.box_length_mm = u32::MAX),
        ("earth_pt", |profile| profile.earth_pt = [0; 3]),
        ("sensors", |profile| profile.sensors.clear()),
        ("sensors", |profile| profile.sensors[2].field_pt.truncate(5)),
        ("positions_mm", |profile| profile.positions_mm[4] = i32::MAX),
        ("positions_mm", |profile| profile.positions_mm.fill(i32::MIN)),
        ("field_pt", |profile| profile.sensors[1].field_pt[60] = i64::MIN),
    ];
    for (field, corrupt) in cases {
        let mut reading = profile(&[], 1);
        corrupt(&mut reading);
        let result = interpret(&reading, &manifest_with_code("080390"));
        assert_eq!(result.findings[0].code, FindingCode::MagneticUnusable, "{field}");
        assert_eq!(result.findings[0].field, field);
        assert_eq!(
            (result.ability, result.weights),
            (DetectionCapability::Shielded, Weights::ZERO)
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn never_panics_and_gives_unusable_profiles_zero_weight(
        earth_pt in prop_oneof![any::<[i32; 3]>(), Just([18_000_000, 0, -44_000_000])],
        box_length_mm in prop_oneof![any::<u32>(), 1_000_u32..20_000],
        mut positions_mm in prop::collection::vec(prop_oneof![any::<i32>(), -2_000_i32..16_000], 0..60),
        sorted in any::<bool>(),
        sensors in prop::collection::vec(
            (prop::array::uniform3(prop_oneof![any::<i32>(), -3_000_i32..5_000]), any::<u32>(),
             prop::collection::vec(prop_oneof![any::<i64>(), 47_000_000_i64..48_000_000], 60..61), any::<bool>()),
            0..6,
        ),
    ) {
        if sorted {
            positions_mm.sort_unstable();
        }
        let samples = positions_mm.len();
        let sensors = sensors.into_iter().map(|(position_mm, noise_pt, mut field_pt, is_plausible)| {
            if is_plausible {
                field_pt.iter_mut().for_each(|value| *value = value.rem_euclid(100_000_000));
            }
            field_pt.truncate(samples);
            MagneticSensor { x_mm: position_mm[0], y_mm: position_mm[1], z_mm: position_mm[2], noise_pt, field_pt }
        }).collect();
        let reading = MagneticProfile { earth_pt, box_length_mm, positions_mm, sensors };
        let result = interpret(&reading, &manifest_with_code("080390"));
        for family in ThreatFamily::ALL {
            prop_assert!(result.weights.for_family(family).abs() <= WEIGHT_CAP);
        }
        if result.ability == DetectionCapability::Shielded {
            prop_assert_eq!(result.weights, Weights::ZERO);
        }
    }
}
