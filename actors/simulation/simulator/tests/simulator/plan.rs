//! Tests the container traffic that `PortPlan` generates.

use std::collections::BTreeSet;

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::Tier;
use portcullis_simulator::{Arrivals, Assessment, PortOptions, PortPlan, SourceKind, Visit};

use crate::common::plan;

fn share(plan: &PortPlan, predicate: impl Fn(&Visit) -> bool) -> f64 {
    plan.visits().iter().filter(|visit| predicate(visit)).count() as f64 / plan.visits().len() as f64
}

#[track_caller]
fn assert_within(label: &str, value: f64, low: f64, high: f64) {
    assert!(
        (low..=high).contains(&value),
        "{label} is {value}, expected {low} to {high}"
    );
}

#[test]
fn plan_is_deterministic_and_depends_on_seed() {
    assert_eq!(plan(1, 200), plan(1, 200));
    assert_ne!(plan(1, 200).visits(), plan(2, 200).visits());
}

#[test]
fn shorter_plan_is_prefix_of_longer_plan() {
    assert_eq!(plan(1, 300).visits()[..100], *plan(1, 100).visits());
}

#[test]
fn container_numbers_are_unique_and_can_be_looked_up() {
    let plan = plan(11, 20_000);
    let mut seen = BTreeSet::new();
    for visit in plan.visits() {
        assert!(seen.insert(&visit.equipment), "{} twice", visit.equipment);
        assert_eq!(plan.visit(&visit.equipment), Some(visit));
        if visit.truth.painted != visit.equipment {
            assert!(seen.insert(&visit.truth.painted));
        }
    }
    assert_eq!(plan.visit(&"NOSUCH1".parse().unwrap()), None);
}

#[test]
fn plan_can_be_empty() {
    assert!(plan(1, 0).visits().is_empty());
}

#[test]
fn cargo_mix_matches_a_real_port() {
    let plan = plan(3, 10_000);
    let goods = |visit: &Visit| visit.announcement.manifest.goods.clone();
    assert_within("empty", share(&plan, |v| v.announcement.manifest.empty), 0.11, 0.13);
    assert_within(
        "dangerous",
        share(&plan, |v| goods(v).iter().any(|g| g.dangerous_goods.is_some())),
        0.07,
        0.092,
    );
    assert_within(
        "reefer",
        share(&plan, |v| v.announcement.manifest.size_type.ends_with("R1")),
        0.06,
        0.08,
    );
    assert_within(
        "20 feet",
        share(&plan, |v| v.announcement.manifest.size_type.starts_with('2')),
        0.38,
        0.42,
    );
    assert_within(
        "irregular container number",
        share(&plan, |v| !v.equipment.findings().is_empty()),
        0.01,
        0.022,
    );
    assert_within("no threat", share(&plan, |v| v.truth.is_compliant()), 0.92, 0.95);
    let has_natural_radioactivity = |v: &Visit| {
        v.truth
            .sources
            .iter()
            .any(|s| s.kind == SourceKind::NaturalGoods && s.gamma_cps > 100)
    };
    assert_within(
        "noticeable natural radioactivity",
        share(&plan, has_natural_radioactivity),
        0.02,
        0.08,
    );
    for family in ThreatFamily::ALL {
        let actual = share(&plan, |v| v.truth.families.contains(&family));
        let expected = f64::from(plan.options().threat_permille[family.index()]) / 1_000.0;
        assert_within(family.as_str(), actual, expected * 0.6, expected * 1.5 + 0.002);
    }
}

#[test]
fn masses_are_consistent() {
    let plan = plan(5, 5_000);
    let mut tonnes_and_count_by_size = [(0.0, 0.0); 2];
    for visit in plan.visits() {
        let manifest = &visit.announcement.manifest;
        assert_eq!(manifest.check(), Ok(()));
        let declared = manifest.declared_mass_g().unwrap();
        let items_mass_g: u64 = manifest.goods.iter().map(|item| item.gross_mass_g.unwrap()).sum();
        assert_eq!(declared, items_mass_g);
        assert_eq!(manifest.empty, manifest.goods.is_empty());
        for item in &manifest.goods {
            assert!(item.net_mass_g < item.gross_mass_g && item.net_mass_g > Some(0));
        }
        let truth = &visit.truth;
        assert!(truth.true_mass_g < 45_000_000, "{truth:?}");
        if truth.is_compliant() && !truth.careless_mass {
            assert!(truth.true_mass_g.abs_diff(declared) <= declared / 20, "{visit:?}");
        }
        assert!((50..=250).contains(&truth.shadow_permille));
        if !manifest.empty {
            let size = usize::from(!manifest.size_type.starts_with('2'));
            tonnes_and_count_by_size[size].0 += (declared + manifest.tare_mass_g.unwrap()) as f64 / 1e6;
            tonnes_and_count_by_size[size].1 += 1.0;
        }
    }
    assert_within(
        "mean of 20 feet, t",
        tonnes_and_count_by_size[0].0 / tonnes_and_count_by_size[0].1,
        15.0,
        16.5,
    );
    assert_within(
        "mean of 40 feet, t",
        tonnes_and_count_by_size[1].0 / tonnes_and_count_by_size[1].1,
        13.2,
        14.8,
    );
}

#[test]
fn visits_are_sorted_and_announcements_shift_with_start_time() {
    let plan = plan(5, 500);
    assert!(plan.visits().is_sorted_by_key(|visit| visit.ready_after_ms));
    let hours = plan.visits()[499].ready_after_ms as f64 / 3.6e6;
    assert_within("hours until the last of 500", hours, 2.0, 4.5);
    for visit in plan.visits() {
        let start = plan.options().starts_at;
        assert_eq!(visit.announcement_for_start(start), visit.announcement);
        let moved = visit.announcement_for_start(Timestamp(1_000));
        assert_eq!(moved.ready_at, Some(Timestamp(1_000 + visit.ready_after_ms)));
        assert!(
            moved
                .due_at
                .is_none_or(|due| due > Timestamp(1_000 + visit.ready_after_ms))
        );
        assert_eq!(moved.due_at.is_some(), visit.announcement.due_at.is_some());
    }
}

#[test]
fn zero_threat_rates_yield_only_compliant_containers() {
    let mut options = PortOptions::for_terminal("T1").unwrap();
    options.threat_permille = [0; 6];
    options.swapped_permille = 0;
    options.arrivals = Arrivals::AtOnce;
    let plan = PortPlan::new(9, 2_000, options);
    assert!(
        plan.visits()
            .iter()
            .all(|visit| visit.truth.is_compliant() && visit.ready_after_ms == 0)
    );
}

#[test]
fn assessment_counts_outcomes_against_ground_truth() {
    let plan = plan(7, 1_000);
    let threats = plan.visits().iter().filter(|visit| !visit.truth.is_compliant()).count() as u32;
    let all_released = Assessment::from_decisions(&plan, |_| Some(Tier::Release));
    // Counts are `[released, reviewed, examined]`. `honest` counts the containers without threats.
    assert_eq!(all_released.threats, [threats, 0, 0]);
    assert_eq!(all_released.honest, [1_000 - threats, 0, 0]);
    assert_eq!(all_released.missed.len() as u32, threats);
    assert!(
        all_released
            .families
            .values()
            .all(|count| count.missed == count.present)
    );
    let all_examined = Assessment::from_decisions(&plan, |_| Some(Tier::Exam));
    assert_eq!(all_examined.threats, [0, 0, threats]);
    assert!(all_examined.missed.is_empty());
    assert_eq!(Assessment::from_decisions(&plan, |_| None).undecided, 1_000);
}
