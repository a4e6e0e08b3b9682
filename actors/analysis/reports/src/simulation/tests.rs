use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use portcullis_domain::codec;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::{ClusterId, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::{CERTAIN_PPM, Channel};
use portcullis_ledger::audit::Audit;
use portcullis_test_support::Missing;

use super::*;
use crate::document::{Cell, Document, Measure};
use crate::facts::{Country, ExaminationSummary, Facts, SelectionSummary};
use crate::source::MemorySource;
use crate::stats::Rate;
use crate::{fairness, kpi};

#[track_caller]
fn measure(document: &Document, section: &str, row: &str, column: &str) -> Measure {
    match document.cell(section, row, column) {
        Some(Cell::Measure(measure)) => *measure,
        other => panic!("{section} {row} {column}: {other:?}"),
    }
}

fn kpis(source: &MemorySource, month: Scenario) -> Document {
    let request = kpi::Request {
        period: month.period,
        lanes: BTreeSet::new(),
        comparison: None,
    };
    kpi::report(source, &request, None, month.end()).unwrap()
}

#[test]
#[ignore = "slow: statistics"]
fn intervals_cover_true_values_and_only_biased_months_alarm() {
    let document = evaluation::evaluate_without_ledger(
        Settings {
            months: 20,
            containers: 30_000,
            seed: 1,
        },
        &|| {},
    )
    .unwrap()
    .0;
    for section in &document.sections[..2] {
        for row in section.rows.iter().filter(|row| row.cells[2] != Cell::Empty) {
            let covered = measure(&document, &section.id, &row.id, "covered");
            // A 95 % interval misses in five or more of 20 months with a probability of 0.3 %.
            assert!(covered.total.unwrap() - covered.events.unwrap() <= 4, "{row:?}");
        }
    }
    let share = |row, column| measure(&document, "biases", row, column).value;
    assert_eq!((share("none", "found"), share("none", "other")), (0.0, 0.0));
    assert!(
        ["selection", "false_holds", "delay", "score"]
            .iter()
            .all(|bias| share(bias, "found") >= 0.8),
        "{:?}",
        document.sections[2]
    );
}

#[test]
#[ignore = "slow: statistics"]
fn report_from_ledger_log_matches_ground_truth() {
    let month = Scenario {
        containers: 3000,
        bias: Some(Bias::Selection),
        ..Scenario::month(1)
    };
    let mut leaves: Vec<Leaf> = Vec::new();
    let truth = write_log(month, ClusterId([1; 16]), &mut |bytes| {
        leaves.push(codec::from_bytes(&bytes)?);
        Ok(())
    })
    .unwrap()
    .truth;
    let mut audit = Audit::default();
    (0..)
        .zip(&leaves)
        .for_each(|(entry, leaf)| audit.check_entry(entry, leaf));
    assert!(audit.violations().is_empty(), "{:?}", audit.violations());
    let document = kpis(&MemorySource::from_log(leaves), month);
    for (row, rate) in [
        ("scan_rate", truth.scanned),
        ("hit_rate", truth.hits),
        ("false_hold_rate", truth.false_holds),
    ] {
        let reported = measure(&document, "rates", row, "value");
        assert_eq!(
            (reported.events, reported.total),
            (Some(rate.events), Some(rate.total)),
            "{row}"
        );
    }
    let mean_hold_s = truth.holding.iter().map(|seconds| f64::from(*seconds)).sum::<f64>() / truth.holding.len() as f64;
    assert!((measure(&document, "times", "holding_mean", "value").value - mean_hold_s).abs() < 0.01);
    let (low, high) = measure(&document, "misses", "missed", "value").interval.unwrap();
    assert!((low..=high).contains(&(truth.missed.events as f64)));
    assert_eq!(measure(&document, "throughput", "availability", "value").value, 1.0);
    assert_eq!(measure(&document, "sources", "terminal", "any").events, Some(0));
}

/// Loads `(HS heading, origin, fraud label)` for each declaration in a file of the public data set.
fn declarations(name: &str) -> Option<Vec<(u16, Option<Country>, bool)>> {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA");
    let Some(text) = root.and_then(|root| std::fs::read_to_string(Path::new(&root).join("customs").join(name)).ok())
    else {
        Missing::OutsideData.skip(format_args!("customs/{name}"));
        return None;
    };
    let rows = text.lines().skip(1).map(|line| Vec::from_iter(line.split(',')));
    Some(
        rows.map(|row| (row[12][..4].parse().unwrap(), Country::new(row[14]), row[20] == "1"))
            .collect(),
    )
}

/// Simulates a quarter in which customs examines all declarations under headings with a high fraud rate in the previous
/// year, and one in fifty of the rest.
#[test]
fn estimates_on_public_data_match_fairlearn_and_cover_true_rate() {
    let (Some(year), Some(quarter)) = (
        declarations("df_syn_train_eng.csv"),
        declarations("df_syn_valid_eng.csv"),
    ) else {
        return;
    };
    let mut fraud_rate_by_heading = BTreeMap::<u16, Rate>::new();
    year.iter()
        .for_each(|(heading, _, fraud)| fraud_rate_by_heading.entry(*heading).or_default().add(*fraud));
    let month = Scenario::month(0);
    let build_source = |sample_offset: u64, also_targeted: &dyn Fn(u64, Option<Country>) -> bool| {
        let mut source = MemorySource::default();
        source.extend((0..).zip(&quarter).map(|(number, &(heading, origin, fraud))| {
            let Rate { events, total } = fraud_rate_by_heading.get(&heading).copied().unwrap_or_default();
            let risk = (10_000.0 * libm::log10(4.0 * (events + 1) as f64 / (total - events + 4) as f64)).round() as i32;
            let (targeted, drawn) = (
                risk >= 2400 || also_targeted(number, origin),
                number % 50 == sample_offset,
            );
            let at = month
                .period
                .from
                .plus_millis(month.period.millis() * number / quarter.len() as u64);
            let examine_ppm = if targeted { CERTAIN_PPM } else { 20_000 };
            let selection = SelectionSummary {
                channel: if targeted || drawn {
                    Channel::Examination
                } else {
                    Channel::Release
                },
                scan: false,
                drawn: drawn.then_some(Channel::Examination),
                targeted,
                stop_required: targeted,
                risk: Some(risk),
                visits: 0,
                scan_ppm: 0,
                examine_ppm,
                outcome_ppm: examine_ppm,
                policy: 0,
            };
            let examination = ExaminationSummary {
                at,
                minutes: None,
                families: Vec::from_iter(fraud.then_some(ThreatFamily::Undeclared)),
            };
            Facts {
                origin,
                heading: Some(heading),
                selection: Some(selection),
                selected_by_risk: risk >= 2400,
                examination: (targeted || drawn).then_some(examination),
                ..Facts::new(
                    InspectionNo(number),
                    at,
                    "T1".parse().unwrap(),
                    "customs".parse().unwrap(),
                )
            }
        }));
        source
    };
    let fair = build_source(0, &|_, _| false);
    let threats = measure(&kpis(&fair, month), "misses", "threat_rate", "value").value * quarter.len() as f64;
    assert_eq!(threats.round(), 1604.0, "the weighted sum");
    let request = fairness::Request {
        period: month.period,
        by_officer: false,
        candidates: Vec::new(),
    };
    let fairness_report = fairness::report(&fair, &request, month.end()).unwrap();
    for (origin, rate) in [
        ("CN", 0.180_092_479_9),
        ("JP", 0.131_168_831_2),
        ("US", 0.171_014_492_8),
    ] {
        assert!((measure(&fairness_report, "origin", origin, "selected").value - rate).abs() < 1e-9);
    }

    let interval_covers_truth = |sample_offset: &u64| {
        let (low, high) = measure(
            &kpis(&build_source(*sample_offset, &|_, _| false), month),
            "misses",
            "threat_rate",
            "value",
        )
        .interval
        .unwrap();
        (low..=high).contains(&(1704.0 / quarter.len() as f64))
    };
    assert!((0..50).filter(interval_covers_truth).count() >= 47);
    let lasting_disparity_labels = |source| {
        Vec::from_iter(
            fairness::lasting_disparities(source, month.period, month.end())
                .unwrap()
                .iter()
                .map(ToString::to_string),
        )
    };
    let biased = build_source(0, &|number, origin| origin == Country::new("JP") && number % 5 == 0);
    assert_eq!(lasting_disparity_labels(&fair), [""; 0]);
    // 44 % of the goods in HS chapter 33 come from JP, so the bias affects that chapter too.
    assert_eq!(
        lasting_disparity_labels(&biased),
        ["origin JP (selected)", "goods 33 (selected)"]
    );
}

#[test]
fn later_referral_does_not_make_earlier_release_an_override() {
    let month = Scenario {
        containers: 1000,
        ..Scenario::month(1)
    };
    let mut leaves: Vec<Leaf> = Vec::new();
    write_log(month, ClusterId([1; 16]), &mut |bytes| {
        leaves.push(codec::from_bytes(&bytes)?);
        Ok(())
    })
    .unwrap();
    let rows = MemorySource::from_log(leaves.clone()).rows;
    let reviewed = |row: &&Facts| matches!(&row.rulings[..], [ruling] if ruling.proposed == Some(Tier::Review));
    let row = rows
        .values()
        .filter(|row| row.examination.is_none())
        .find(reviewed)
        .unwrap();
    let is_about_row = |leaf: &Leaf| leaf.event.subjects().inspections == [row.no];
    leaves.retain(|leaf| is_about_row(leaf) && leaf.event.kind() != "departed");
    let mut referral = leaves
        .iter()
        .find(|leaf| leaf.event.kind() == "selected")
        .unwrap()
        .clone();
    if let Event::Selected { selection, stage, .. } = &mut referral.event {
        (Arc::make_mut(selection).controls.examine, *stage) = (true, Stage::Held);
    }
    leaves.push(referral);
    let referred = &MemorySource::from_log(leaves).rows[&row.no];
    assert_eq!((referred.stage, &referred.rulings), (Stage::Held, &row.rulings));
}
