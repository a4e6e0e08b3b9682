use portcullis_domain::alarm::Alarm;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::id::EntryNo;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::policy::Tier;

use super::*;
use crate::facts::{Country, Facts};
use crate::simulation::{BIASED_ORIGIN, Bias, Scenario, simulate};
use crate::source::MemorySource;

fn simulate_month(bias: Option<Bias>) -> MemorySource {
    simulate(Scenario {
        bias,
        ..Scenario::month(3)
    })
    .0
}

fn document(source: &MemorySource, by_officer: bool) -> Document {
    let month = Scenario::month(3);
    report(
        source,
        &Request {
            period: month.period,
            by_officer,
            candidates: Vec::new(),
        },
        month.end(),
    )
    .unwrap()
}

fn find_lasting_disparities(source: &MemorySource) -> Vec<Disparity> {
    lasting_disparities(source, Scenario::month(3).period, Scenario::month(3).end()).unwrap()
}

fn has_biased_origin(facts: &Facts) -> bool {
    facts.origin == Country::new(BIASED_ORIGIN)
}

#[test]
fn a_risky_origin_is_selected_more_often_but_not_at_equal_risk() {
    let document = document(&simulate_month(None), false);
    let value = |section, row| match document.cell(section, row, "selected") {
        Some(Cell::Measure(measure)) => measure.value,
        other => panic!("{other:?}"),
    };
    assert!(value("origin", "XF") > 5.0 * value("origin", "XB"));
    assert!((value("origin_equal_risk", "XF") - 1.0).abs() < 0.05);
    assert!(document.sections[0].rows.is_empty());
}

#[test]
fn small_sample_is_reported_as_inconclusive() {
    let mut source = simulate_month(None);
    source.rows.retain(|no, _| no.0 < 15);
    assert!(document(&source, false).sections[0].notes[0].starts_with("There are too few"));
}

#[test]
fn detects_each_injected_bias_and_its_origin() {
    for (bias, name) in [
        (Bias::Selection, "origin XD (selected)"),
        (Bias::FalseHolds, "origin XD (false holds)"),
        (Bias::Delay, "origin XD (delayed)"),
        (Bias::Score, "origin XD (finds)"),
    ] {
        let found = Vec::from_iter(
            find_lasting_disparities(&simulate_month(Some(bias)))
                .iter()
                .map(ToString::to_string),
        );
        assert!(
            found.contains(&name.to_owned()) && found.iter().all(|label| label.starts_with("origin XD")),
            "{found:?}"
        );
    }
}

#[test]
fn finds_per_control_distinguishes_inflated_score_from_high_risk() {
    let interval = |source: &MemorySource, origin| match document(source, false).cell(
        "origin_equal_risk",
        origin,
        "finds_per_control",
    ) {
        Some(Cell::Measure(measure)) => measure.interval.unwrap(),
        other => panic!("{other:?}"),
    };
    // The odds are overstated by 8 dB, a factor of 6.3.
    let (low, high) = interval(&simulate_month(Some(Bias::Score)), BIASED_ORIGIN);
    assert!(low < 1.0 / 6.3 && high < 0.5, "{low} {high}");
    let (low, high) = interval(&simulate_month(None), "XF");
    assert!(low < 1.0 && high > 1.0, "{low} {high}");
}

#[test]
fn pending_controls_do_not_lower_find_rate() {
    let mut source = simulate_month(Some(Bias::Score));
    let is_pending = |facts: &&mut Facts| has_biased_origin(facts) && facts.had_threat().is_none();
    for facts in source.rows.values_mut().filter(is_pending) {
        facts.timeline.released_at = None;
    }
    assert!(
        find_lasting_disparities(&source)
            .iter()
            .all(|disparity| disparity.treatment != Treatment::Finds)
    );
}

#[test]
fn a_burst_is_reported_and_is_not_lasting() {
    let mut source = simulate_month(None);
    for facts in source
        .rows
        .values_mut()
        .take(7000)
        .filter(|facts| has_biased_origin(facts))
    {
        facts.selection.as_mut().unwrap().targeted = true;
    }
    assert_eq!(
        document(&source, false).cell("disparities", "origin:XD:selected", "lasting"),
        Some(&Cell::Text("no".to_owned()))
    );
    assert_eq!(find_lasting_disparities(&source), []);
}

#[test]
fn officer_names_require_permission() {
    let source = simulate_month(None);
    let (named, anonymous) = (document(&source, true), document(&source, false));
    assert!(matches!(
        named.cell("officers", "officer-2", "overrides"),
        Some(Cell::Measure(_))
    ));
    assert!(!format!("{anonymous:?}").contains("officer-2"));
    let overridden = source
        .rows
        .values()
        .filter(|facts| facts.tier == Some(Tier::Exam) && facts.examination.is_none());
    assert_eq!(
        anonymous.cell("officers", "all officers", "holds_released"),
        Some(&Cell::Count(overridden.count() as u64))
    );
}

#[test]
fn candidate_is_flagged_only_for_new_disparities() {
    let policy = Digest([1; 32]);
    let flagged_groups = |mut source: MemorySource, holds_biased_origin: bool| {
        let tier = |facts: &Facts| {
            facts.tier.map(|tier| {
                if holds_biased_origin && has_biased_origin(facts) {
                    Tier::Review
                } else {
                    tier
                }
            })
        };
        source.shadow = source
            .rows
            .values()
            .filter_map(|facts| Some(((policy, facts.no), tier(facts)?)))
            .collect();
        Vec::from_iter(
            shadow_disparities(&source, policy)
                .unwrap()
                .iter()
                .map(|disparity| disparity.group.to_string()),
        )
    };
    assert_eq!(flagged_groups(simulate_month(None), true), ["origin XD"]);
    assert!(flagged_groups(simulate_month(None), false).is_empty());
    assert!(flagged_groups(simulate_month(Some(Bias::FalseHolds)), false).is_empty());
}

#[test]
fn alarm_is_raised_for_new_disparities_and_cleared_when_none_remain() {
    let disparities = |chapters: u16| {
        let per_chapter = (0..chapters).map(|chapter| Disparity {
            group: Group::Goods(Some(chapter)),
            treatment: Treatment::Delayed,
            ratio: PooledRatio::default(),
            // The number of subperiods that show the disparity.
            parts: 4,
        });
        Vec::from_iter(per_chapter)
    };
    let raised_alarm = |chapters| match alarm_commands(None, &disparities(chapters)).as_slice() {
        [ClusterCommand::RaiseAlarm { detail, facts, .. }] if detail.len() <= TEXT_MAX => Alarm {
            entry: EntryNo(1),
            raised_at: Timestamp(1),
            detail: detail.clone(),
            facts: facts.clone(),
            times: 1,
            returned_at: None,
            acknowledged: None,
            shelved: None,
        },
        other => panic!("{other:?}"),
    };
    assert_eq!(alarm_commands(None, &[]), []);
    for (before, now) in [(2, 2), (2, 1), (99, 99)] {
        assert_eq!(alarm_commands(Some(&raised_alarm(before)), &disparities(now)), []);
        let untyped = portcullis_domain::detail::legacy::downgraded(&raised_alarm(before));
        assert_eq!(alarm_commands(Some(&untyped), &disparities(now)), []);
    }
    let commands = alarm_commands(Some(&raised_alarm(2)), &disparities(3));
    assert!(matches!(
        commands[..],
        [ClusterCommand::ClearAlarm { .. }, ClusterCommand::RaiseAlarm { .. }]
    ));
    assert!(matches!(
        alarm_commands(Some(&raised_alarm(2)), &[])[..],
        [ClusterCommand::ClearAlarm { .. }]
    ));
}
