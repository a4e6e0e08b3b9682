//! Compares the headlines of simulated cases with the simulator's ground truth. Replays each case's events directly,
//! without a cluster.
#![expect(clippy::print_stdout, reason = "the long run prints its results")]

use portcullis_config::{all_detectors_policy, shipped_models};
use portcullis_console::ScreeningReport;
use portcullis_detectors::{LearnedModel, LearnedModels};
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{CommandNo, Digest, EntryNo, InspectionNo, PassNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::rebuilding::{apply_entry, open_inspection};
use portcullis_domain::rescan::recommend_rescan;
use portcullis_learning::screening::{Screening, ScreeningInput, screen};
use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortOptions, PortPlan, ReadingSource, SensorSet, Visit};
use portcullis_wire::audience::Audience;
use portcullis_wire::inspection::{InspectionView, encode_inspection_for};

const INSPECTION: InspectionNo = InspectionNo(1);

fn leaf(number: u64, event: Event) -> Leaf {
    Leaf {
        number: CommandNo(number),
        at: Timestamp::ZERO,
        actor: Actor::External {
            source: "tos".parse().unwrap(),
            request: "1".parse().unwrap(),
            principal: "ana".parse().unwrap(),
        },
        event,
        salt: None,
    }
}

fn with_event(case: &Inspection, event: Event) -> Inspection {
    let (mut case, number) = (case.clone(), case.version.0 + 1);
    apply_entry(&mut case, EntryNo(number), leaf(number, event));
    case
}

/// Screens a visit with every detector. If the policy orders a rescan, adds an X-ray image taken from above.
fn screen_visit(policy: &Policy, models: &LearnedModels, source: &ReadingSource, visit: &Visit) -> Inspection {
    let readings = |modality| {
        (
            modality,
            source.readings(modality, visit).map(|(_, content)| content).collect(),
        )
    };
    let mut input = ScreeningInput {
        equipment: Some(visit.equipment.clone()),
        manifest: Manifest::clone(&visit.announcement.manifest),
        declared: true,
        sensors: SensorSet::Full.modalities().iter().copied().map(readings).collect(),
    };
    let announced = Event::Announced {
        inspection: INSPECTION,
        announcement: visit.announcement.clone(),
        findings: Vec::new(),
    };
    let case = open_inspection(EntryNo(1), leaf(1, announced)).unwrap();
    let mut screened = screen(policy, models, &input, Timestamp::ZERO);
    let first_pass_evidence = Vec::from_iter(&screened.evidence);
    if recommend_rescan(
        policy,
        &case.as_fusion_case(&first_pass_evidence, Timestamp::ZERO, &[]),
        &screened.verdict,
    )
    .is_some()
    {
        input.sensors.push(readings(Modality::RadiographyAbove));
        screened = screen(policy, models, &input, Timestamp::ZERO);
    }
    let Screening { evidence, verdict, .. } = screened;
    let conclusion = Event::Concluded {
        inspection: INSPECTION,
        equipment: visit.equipment.clone(),
        policy: policy.digest(),
        evidence: (0..).take(evidence.len()).collect(),
        verdict,
    };
    let recorded = Event::EvidenceRecorded {
        inspection: INSPECTION,
        pass: PassNo(1),
        evidence,
        fingerprints: Default::default(),
        completes_pass: true,
    };
    with_event(&with_event(&case, recorded), conclusion)
}

/// Returns the case as concluded and after each possible officer action, paired with the expected status text.
fn later_states(case: &Inspection, tier: Tier) -> Vec<(Inspection, &'static str)> {
    let (inspection, equipment) = (INSPECTION, case.equipment.clone());
    let with_ruling = |case: &Inspection, ruling| {
        let (equipment, reason) = (equipment.clone(), "seen".to_owned());
        with_event(
            case,
            Event::Adjudicated {
                inspection,
                equipment,
                ruling,
                reason,
            },
        )
    };
    let hold = Event::HoldPlaced {
        inspection: Some(INSPECTION),
        equipment: equipment.clone(),
        note: Digest::of(b"tip-off"),
    };
    let held = with_ruling(case, Ruling::Hold);
    let released = with_ruling(&held, Ruling::Release);
    let status = match tier {
        Tier::Release => "Released.",
        Tier::Review => "Held for review.",
        Tier::Exam => "Held for examination.",
    };
    let seized = with_ruling(&held, Ruling::Seize);
    vec![
        (case.clone(), status),
        (with_event(case, hold), "On hold."),
        (
            with_event(
                &seized,
                Event::Departed {
                    inspection,
                    equipment: equipment.clone(),
                },
            ),
            "Seized and removed under customs control.",
        ),
        (seized, "Seized."),
        (held, "Held for examination."),
        (
            with_event(&released, Event::Departed { inspection, equipment }),
            "Departed.",
        ),
        (released, "Released by an officer."),
    ]
}

#[derive(Debug, Default)]
struct Tally {
    /// Containers that were screened.
    containers: u32,
    /// Screened containers that need an officer.
    cases: u32,
    /// Cases decided by a score threshold.
    decided_by_score: u32,
    /// Cases in `decided_by_score` where an image was decisive and contains a hidden object.
    decided_by_image: u32,
    /// Cases in `decided_by_image` where the first region marked on the image overlaps a hidden object.
    marks_on_object: u32,
}

/// Returns the HTML of the first mark's table row, or an empty string if there is none.
fn first_mark(page: &str) -> &str {
    let row = page
        .split_once("data-mark=\"1\"")
        .and_then(|(_, rest)| rest.split_once("</tr>"));
    row.map_or("", |(row, _)| row)
}

/// Screens containers and checks their headlines, until `cases` of them need an officer.
fn check_headlines(seed: u64, cases: u32) -> Tally {
    let policy = all_detectors_policy().unwrap();
    let models = LearnedModels::for_policy(&policy, |digest| {
        let mut shipped = shipped_models()
            .into_iter()
            .map(|bytes| LearnedModel::read(bytes).unwrap());
        shipped.find(|model| model.digest() == *digest)
    });
    let options = PortOptions {
        threat_permille: [120, 80, 80, 100, 80, 80],
        ..PortOptions::for_terminal("T1").unwrap()
    };
    let source = ReadingSource::new(seed, SensorSet::Full);
    let render = |case: &Inspection| {
        let encoded_case = encode_inspection_for(
            Audience::Customs,
            case,
            Some(&policy),
            InspectionView::Full,
            Timestamp::ZERO,
        );
        let report = ScreeningReport {
            case: &encoded_case,
            readings: &[],
            not_checked: &[],
            inputs: &[],
        };
        (report.html(), encoded_case)
    };
    let mut tally = Tally::default();
    for visit in PortPlan::new(seed, 5 * cases, options).visits() {
        if tally.cases == cases {
            break;
        }
        tally.containers += 1;
        let case = screen_visit(&policy, &models, &source, visit);
        let tier = case.conclusion.as_ref().unwrap().verdict.tier;
        for (case, status) in later_states(&case, tier) {
            let (page, encoded_case) = render(&case);
            let headline = encoded_case.headline.unwrap();
            assert_eq!(headline.sentence, format!("{status} {}", headline.reason));
            let in_console = format!("{status}</b> {}</p>", headline.reason);
            assert!(
                page.contains(&in_console),
                "the console words this differently: {in_console}"
            );
        }
        tally.cases += u32::from(tier != Tier::Release);

        let (page, encoded_case) = render(&case);
        let headline = encoded_case.headline.unwrap();
        let Some(pb::reason::Reason::ScoreReached(score)) = headline.cause.unwrap().reason else {
            continue;
        };
        let family_scores = encoded_case.explanation.unwrap().families;
        let family_score = family_scores
            .iter()
            .find(|family_score| family_score.family == score.family)
            .unwrap();
        let largest = family_score
            .contributions
            .iter()
            .max_by_key(|item| item.adds_milli_decibans)
            .unwrap();
        // There may be no positive contribution: if a rescan has lowered the threshold, the prior alone can exceed it.
        let strongest_modality = Some(largest.modality).filter(|_| largest.adds_milli_decibans > 0);
        // The headline normally cites the largest contribution. If that contribution has no finding, the headline may
        // instead cite a finding that adds at least 3 decibans.
        let cites_finding = headline.decisive.as_ref().is_some_and(|cited| {
            let mut matching = family_score
                .contributions
                .iter()
                .filter(|item| item.modality == cited.modality);
            cited.finding.is_some() && matching.any(|item| item.adds_milli_decibans >= 3_000)
        });
        let cited = headline.decisive.as_ref().map(|item| item.modality);
        assert!(cited == strongest_modality || cites_finding, "{}", headline.sentence);
        tally.decided_by_score += 1;

        let Some(decisive) = headline.decisive else { continue };
        let truth = match decisive.modality() {
            pb::Modality::Radiography => source.sensors().scan_truth(visit),
            pb::Modality::RadiographyAbove => source.sensors().scan_truth_above(visit),
            _ => None,
        };
        let Some(hidden) = truth.map(|truth| truth.hidden).filter(|hidden| !hidden.is_empty()) else {
            continue;
        };
        // A headline about the whole load has no position. In that case, expect the decisive image's first mark.
        let image = encoded_case
            .evidence
            .iter()
            .find(|item| item.modality == decisive.modality)
            .unwrap();
        let mut marks = image.findings.iter().filter_map(|item| item.finding.as_ref()?.place);
        let place = decisive
            .finding
            .and_then(|finding| finding.place)
            .or_else(|| marks.next());
        if let Some(place) = place {
            let decimetres = (place.from_front_mm + 50) / 100;
            let position = format!(">{}.{} m from the front", decimetres / 10, decimetres % 10);
            assert!(
                first_mark(&page).contains(&position),
                "{position}: {}",
                first_mark(&page)
            );
        }
        let mark_is_on_object = place.and_then(|place| place.pixels).is_some_and(|mark| {
            let mark = portcullis_simulator::PixelBox {
                columns: mark.column..mark.column + mark.width,
                rows: mark.row..mark.row + mark.height,
            };
            hidden.iter().any(|object| object.bounds.overlaps(&mark))
        });
        tally.decided_by_image += 1;
        tally.marks_on_object += u32::from(mark_is_on_object);
        if !mark_is_on_object {
            println!("{}, {}: {}", visit.equipment, visit.truth.summary(), headline.sentence);
        }
    }
    println!("{tally:?}");
    tally
}

#[test]
#[ignore = "slow: screening"]
fn a_headline_gives_the_current_status_a_decisive_source_and_the_hidden_object() {
    let tally = check_headlines(3, 12);
    assert!(
        tally.decided_by_image >= 2 && 2 * tally.marks_on_object >= tally.decided_by_image,
        "{tally:?}"
    );
}

#[test]
#[ignore = "manual: takes two minutes"]
fn in_two_hundred_cases_nine_of_ten_first_marks_are_on_the_hidden_object() {
    let tally = check_headlines(45, 200);
    assert!(
        tally.cases == 200 && 10 * tally.marks_on_object >= 9 * tally.decided_by_image,
        "{tally:?}"
    );
}
