use portcullis_domain::manifest::GoodsItem;
use proptest::prelude::*;

use super::*;

const SLOW_MM_S: u32 = 1_000;

fn manifest(declared_kg: Option<u64>) -> Manifest {
    let item = GoodsItem {
        gross_mass_g: declared_kg.map(|kg| kg * 1_000),
        ..GoodsItem::default()
    };
    Manifest {
        goods: vec![item],
        tare_mass_g: Some(3_900_000),
        size_type: "45G1".into(),
        ..Manifest::default()
    }
}

fn scale_reading(gross_mass_kg: i64) -> Weighing {
    Weighing {
        gross_mass_kg,
        vehicle_mass_kg: Some(14_100),
        sigma_kg: None,
        speed_mm_s: SLOW_MM_S,
        axles_kg: Vec::new(),
    }
}

fn weigh(goods_kg: i64, declared_kg: u64) -> Interpretation {
    interpret(&scale_reading(goods_kg + 18_000), &manifest(Some(declared_kg)))
}

/// Returns the weight of evidence for undeclared goods, in milli-decibans. This is a score and not a mass.
fn undeclared_weight(result: &Interpretation) -> i32 {
    result.weights.for_family(ThreatFamily::Undeclared)
}

#[test]
fn matching_mass_is_weak_negative_evidence() {
    let result = weigh(14_050, 14_000);
    assert!((-4_000..0).contains(&undeclared_weight(&result)), "{result:?}");
    assert_eq!((result.ability, result.findings.len()), (DetectionCapability::Clear, 0));
    for family in ThreatFamily::ALL {
        assert!(family == ThreatFamily::Undeclared || result.weights.for_family(family) == 0);
    }
}

#[test]
fn evidence_rises_with_surplus_mass_and_is_bounded() {
    let surplus = [0, 800, 1_200, 2_500, 5_000];
    let weights: Vec<i32> = surplus
        .iter()
        .map(|kg| undeclared_weight(&weigh(14_000 + kg, 14_000)))
        .collect();
    assert!(weights.is_sorted(), "{weights:?}");
    assert!(
        weights[0] < 0 && weights[3] > 3_000 && weights[4] > 5_000,
        "{weights:?}"
    );
    assert!(weights.iter().all(|weight| *weight < 25_000), "{weights:?}");
    assert_eq!(weigh(16_500, 14_000).findings[0].code, FindingCode::MassOverDeclared);
}

#[test]
fn detects_underweight_load() {
    let result = weigh(9_000, 14_000);
    assert!(undeclared_weight(&result) > 2_000, "{result:?}");
    assert_eq!(result.findings[0].code, FindingCode::MassUnderDeclared);
}

#[test]
fn small_surplus_barely_changes_the_score() {
    let exact = undeclared_weight(&weigh(14_000, 14_000));
    let plus_50_kg = undeclared_weight(&weigh(14_050, 14_000));
    assert!((exact - plus_50_kg).abs() < 500);
}

#[test]
fn high_speed_degrades_and_weakens_evidence() {
    let fast = Weighing {
        speed_mm_s: 17_000,
        ..scale_reading(35_000)
    };
    let fast = interpret(&fast, &manifest(Some(14_000)));
    assert_eq!(fast.ability, DetectionCapability::Degraded);
    assert_eq!(fast.findings[0].code, FindingCode::WeighingTooFast);
    assert!(undeclared_weight(&fast) < undeclared_weight(&weigh(17_000, 14_000)));
}

#[test]
fn unknown_vehicle_mass_weakens_evidence() {
    let unknown = Weighing {
        vehicle_mass_kg: None,
        ..scale_reading(35_000)
    };
    let unknown = interpret(&unknown, &manifest(Some(14_000)));
    assert_eq!(unknown.ability, DetectionCapability::Degraded);
    assert_eq!(unknown.findings[0].code, FindingCode::ElementMissing);
    assert!(undeclared_weight(&unknown) < undeclared_weight(&weigh(17_000, 14_000)));
}

#[test]
fn impossible_weighings_are_inconclusive() {
    for bad in [
        scale_reading(0),
        scale_reading(-5),
        scale_reading(80_001),
        Weighing {
            vehicle_mass_kg: Some(-1),
            ..scale_reading(30_000)
        },
        Weighing {
            vehicle_mass_kg: Some(30_001),
            ..scale_reading(30_000)
        },
    ] {
        let result = interpret(&bad, &manifest(Some(1)));
        assert_eq!(result.findings[0].code, FindingCode::WeighingImpossible, "{bad:?}");
        // `Shielded` means inconclusive.
        assert_eq!(result.ability, DetectionCapability::Shielded);
        assert_eq!(result.weights, Weights::ZERO);
    }
}

#[test]
fn missing_declared_mass_gives_no_evidence() {
    for declared in [None, Some(0)] {
        let result = interpret(&scale_reading(30_000), &manifest(declared));
        assert_eq!(result.findings[0].code, FindingCode::MassUnknown);
        assert_eq!(result.weights, Weights::ZERO);
    }
}

#[test]
fn detects_load_in_container_declared_empty() {
    let mut empty = Manifest {
        empty: true,
        gross_mass_g: Some(0),
        ..manifest(None)
    };
    empty.goods.clear();
    assert!(undeclared_weight(&interpret(&scale_reading(18_000), &empty)) < 0);
    assert!(undeclared_weight(&interpret(&scale_reading(22_000), &empty)) > 8_000);
}

#[test]
fn difference_beyond_model_range_never_lowers_risk() {
    // Tonnes declared as kilograms, and a load that is almost entirely missing.
    for (goods_kg, declared_kg) in [(20_000, 20), (100, 25_000)] {
        let result = weigh(goods_kg, declared_kg);
        assert!(undeclared_weight(&result) > 0, "{result:?}");
    }
}

#[test]
fn implausible_declared_mass_or_tare_is_ignored() {
    let grams_as_kilograms = weigh(14_000, 14_000_000);
    assert_eq!(
        (grams_as_kilograms.weights, grams_as_kilograms.ability),
        (Weights::ZERO, DetectionCapability::Degraded)
    );
    assert_eq!(grams_as_kilograms.findings[0].code, FindingCode::MassUnknown);
    let with_tare = |tare_mass_g| {
        let declared = Manifest {
            tare_mass_g,
            ..manifest(Some(14_000))
        };
        interpret(&scale_reading(32_000), &declared)
    };
    for grams in [0, 3_900, 3_900_000_000] {
        let result = with_tare(Some(grams));
        assert_eq!(result.weights, with_tare(None).weights);
        // "Not weighed" means that the declared tare was not used as evidence.
        assert_eq!(result.findings[0].code, FindingCode::InputNotWeighed);
    }
}

#[test]
fn an_empty_container_needs_no_declared_mass() {
    let empty = Manifest {
        empty: true,
        goods: Vec::new(),
        ..manifest(None)
    };
    assert!(undeclared_weight(&interpret(&scale_reading(22_000), &empty)) > 8_000);
}

/// Builds a five-axle weighing in which the trailer axles carry `share` of the goods.
fn five_axle_weighing(goods_kg: f64, share: f64) -> Weighing {
    let trailer_kg = 3_300.0 + 0.62 * 3_900.0 + share * goods_kg;
    let gross = 14_100.0 + 3_900.0 + goods_kg;
    let [steering, trailer_axle] = [0.38 * (gross - trailer_kg), trailer_kg / 3.0].map(|kg| kg as u32);
    let driven = gross as u32 - steering - 3 * trailer_axle;
    Weighing {
        axles_kg: vec![steering, driven, trailer_axle, trailer_axle, trailer_axle],
        ..scale_reading(gross as i64)
    }
}

#[test]
fn even_axle_loads_barely_change_the_score() {
    let with_axles = interpret(&five_axle_weighing(14_000.0, 0.62), &manifest(Some(14_000)));
    let without_axles = weigh(14_000, 14_000);
    assert_eq!(
        (with_axles.ability, with_axles.findings.len()),
        (DetectionCapability::Clear, 0),
        "{with_axles:?}"
    );
    assert!((-1_000..0).contains(&(undeclared_weight(&with_axles) - undeclared_weight(&without_axles))));
}

#[test]
fn uneven_load_is_weak_evidence_of_undeclared_goods() {
    let even = interpret(&five_axle_weighing(14_000.0, 0.62), &manifest(Some(14_000)));
    let rear = interpret(&five_axle_weighing(14_000.0, 0.98), &manifest(Some(14_000)));
    assert!(
        (1_500..5_000).contains(&(undeclared_weight(&rear) - undeclared_weight(&even))),
        "{rear:?}"
    );
    assert!(
        rear.findings
            .iter()
            .any(|finding| finding.code == FindingCode::LoadUneven),
        "{rear:?}"
    );
}

#[test]
fn inconsistent_axle_loads_degrade_and_weaken_evidence() {
    let mut broken = five_axle_weighing(18_000.0, 0.62);
    broken.axles_kg[1] -= 4_000;
    let broken = interpret(&broken, &manifest(Some(14_000)));
    assert_eq!(broken.ability, DetectionCapability::Degraded);
    assert_eq!(broken.findings[0].code, FindingCode::AxlesDiffer);
    assert!(
        undeclared_weight(&broken) + 1_000 < undeclared_weight(&weigh(18_000, 14_000)),
        "{broken:?}"
    );
    let mut with_dead_sensor = five_axle_weighing(14_000.0, 0.62);
    with_dead_sensor.axles_kg[3] = 0;
    assert_eq!(
        interpret(&with_dead_sensor, &manifest(Some(14_000))).findings[0].code,
        FindingCode::AxleSilent
    );
}

#[test]
fn overloads_are_reported_without_raising_risk() {
    let heavy = weigh(33_000, 33_000);
    assert_eq!(heavy.findings[0].code, FindingCode::MassOverRating);
    assert!(undeclared_weight(&heavy) < 0);
    let heavy = interpret(&five_axle_weighing(27_000.0, 0.80), &manifest(Some(27_000)));
    assert!(
        heavy
            .findings
            .iter()
            .any(|finding| finding.code == FindingCode::AxleOverloaded),
        "{heavy:?}"
    );
}

#[test]
fn unknown_vehicle_mass_is_estimated_from_axle_count() {
    let evidence_for = |axles_kg: Vec<u32>| {
        let weighing = Weighing {
            vehicle_mass_kg: None,
            axles_kg,
            ..scale_reading(32_000)
        };
        undeclared_weight(&interpret(&weighing, &manifest(Some(14_000))))
    };
    // 32 t gross with 14 t declared is normal for five axles, but heavy for three.
    assert!(evidence_for(vec![10_000, 11_000, 11_000]) > evidence_for(vec![6_000, 9_000, 5_600, 5_700, 5_700]));
}

proptest! {
    #[test]
    fn arbitrary_weighings_never_panic_or_exceed_weight_cap(
        gross in any::<i64>(), vehicle in any::<Option<i64>>(), sigma in any::<Option<u32>>(), speed in any::<u32>(),
        axles in prop::collection::vec(any::<u32>(), 0..8), plausible_gross in 1_000..60_000_i64,
        size in "[24LM]?[05]?[GR]?", declared in 0..60_000_u64, empty in any::<bool>(),
    ) {
        for gross in [gross, plausible_gross] {
            let weighing = Weighing {
                gross_mass_kg: gross,
                vehicle_mass_kg: vehicle.map(|kg| kg % 20_000),
                sigma_kg: sigma,
                speed_mm_s: speed,
                axles_kg: axles.iter().map(|kg| kg % 20_000).collect(),
            };
            let manifest = Manifest {
                size_type: size.clone().into(),
                empty,
                ..manifest(Some(declared))
            };
            let result = interpret(&weighing, &manifest);
            prop_assert!(undeclared_weight(&result).abs() <= WEIGHT_CAP);
        }
    }
}

#[test]
fn a_bills_mass_is_only_an_upper_bound() {
    let mut shared = manifest(None);
    shared.share_mass(None, 8_000_000);
    for (goods_kg, code, id) in [
        (500, FindingCode::MassUnknown, "weighing-within-bill"),
        (8_200, FindingCode::MassUnknown, "weighing-within-bill"),
        (24_000, FindingCode::MassOverDeclared, "weighing-over-bill"),
    ] {
        let result = interpret(&scale_reading(goods_kg + 18_000), &shared);
        assert_eq!(
            (result.findings[0].code, result.findings[0].to_detail().id()),
            (code, id)
        );
        assert_eq!(undeclared_weight(&result).signum(), i32::from(goods_kg == 24_000));
    }
}
