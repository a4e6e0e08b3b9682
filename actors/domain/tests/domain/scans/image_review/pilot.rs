//! Tests for the pilot described in `docs/pilot.md`: one observe-only scanner, with every image reviewed by an analyst.

use portcullis_domain::command::RolloutCommand;
use portcullis_domain::id::LaneId;
use portcullis_domain::rollout::{ReferenceOutcome, ReferenceResult};
use portcullis_domain::ruling::TwoOfficers;
use portcullis_driver::from_v6;

use super::*;
use crate::scans::lanes::observe;

/// The lane of the scanner `north-1`.
const LANE: LaneId = LaneId(9001);

fn pilot(version: Version) -> Port {
    let mut port = room(version, None);
    observe(&mut port, LANE);
    port
}

fn gate_out(port: &mut Port, container: &str) {
    let (equipment, gate) = (id(container), String::new());
    port.external("gate", ExternalBody::RecordExit { equipment, gate })
        .unwrap();
}

fn enforce(port: &mut Port, lane: LaneId, reason: &str) -> Done {
    let command = RolloutCommand::SetLaneMode {
        lane,
        observe_only: false,
        reason: reason.to_owned(),
    };
    port.external("ana", ExternalBody::Rollout(command))
}

fn record_results(port: &mut Port, visits: &[(InspectionNo, &str)]) -> Done {
    let results = visits.iter().map(|(inspection, container)| ReferenceResult {
        inspection: *inspection,
        equipment: id(container),
        outcome: Some(ReferenceOutcome::Stopped),
    });
    port.external(
        "ana",
        ExternalBody::Rollout(RolloutCommand::RecordResults(results.collect())),
    )
}

#[apply(from_v6!)]
fn an_early_exit_needs_no_officer_after_clear_and_the_return_is_a_new_case(version: Version) {
    let mut port = pilot(version);
    assert_eq!(arrive(&mut port, 1, BOX, CLEAN), Stage::Observed);
    let first = port.case(BOX).no;
    gate_out(&mut port, BOX);
    read(&mut port, Clear);
    assert_eq!(alarms(&mut port), [""; 0]);

    // Training, shadow runs and reports need the conclusion and the verdict of the ended visit.
    let ended = port.rebuilt(first);
    assert_eq!(
        (ended.stage, ended.image_reviews[0].outcome),
        (Stage::Departed, Some(Clear))
    );
    assert_eq!(
        ended.conclusion.unwrap().verdict.without_outstanding().tier,
        Tier::Release
    );

    port.wait(72 * HOUR_MS);
    declare(&mut port, BOX, "N");
    assert_eq!(settle(&mut port, BOX), Stage::Queued);
    assert_ne!(port.case(BOX).no, first);
    port.check();
}

#[apply(from_v6!)]
fn a_suspicious_verdict_after_the_exit_raises_an_alarm(version: Version) {
    for weight in [CLEAN, CONTRABAND] {
        let mut port = pilot(version);
        arrive(&mut port, 1, BOX, weight);
        gate_out(&mut port, BOX);
        read(&mut port, Suspicious);
        assert_eq!(alarms(&mut port), [format!("late:{BOX}")]);
    }
}

#[apply(from_v6!)]
fn a_flagged_container_leaves_without_an_alarm_and_stays_in_the_queue(version: Version) {
    let mut port = pilot(version);
    assert_eq!(arrive(&mut port, 1, BOX, CONTRABAND), Stage::Held);
    gate_out(&mut port, BOX);
    let entries = port.leaves.len();
    gate_out(&mut port, BOX);
    assert_eq!((port.leaves.len(), port.stage(BOX)), (entries, Stage::Held));
    assert_eq!(alarms(&mut port), ["image-review:unstaffed"]);
    read(&mut port, Clear);
    release_by(&mut port, "ana", BOX, false).unwrap();
    assert!(port.ledger.open_inspection(&id(BOX)).is_none());
    port.check();
}

#[apply(from_v6!)]
fn a_hold_a_suspicious_verdict_or_enforcement_makes_that_exit_an_alarm(version: Version) {
    let causes: [fn(&mut Port); 3] = [
        |port| assert!(port.hold(BOX).is_ok()),
        |port| read(port, Suspicious),
        |port| assert!(enforce(port, LANE, "week 4").is_ok()),
    ];
    for cause in causes {
        let mut port = pilot(version);
        arrive(&mut port, 1, BOX, CONTRABAND);
        cause(&mut port);
        gate_out(&mut port, BOX);
        assert!(alarms(&mut port).contains(&format!("exit:{BOX}")));
    }
}

#[apply(from_v6!)]
fn the_second_exit_of_a_flagged_container_raises_an_alarm(version: Version) {
    let mut port = pilot(version);
    arrive(&mut port, 1, BOX, CONTRABAND);
    gate_out(&mut port, BOX);
    port.wait(2 * HOUR_MS);
    gate_out(&mut port, BOX);
    assert!(alarms(&mut port).contains(&format!("exit:{BOX}")));
    port.check();
}

#[apply(from_v6!)]
fn returning_to_observation_does_not_excuse_the_exit_of_a_held_container(version: Version) {
    let mut port = room(version, None);
    assert_eq!(arrive(&mut port, 1, BOX, CONTRABAND), Stage::Held);
    observe(&mut port, LANE);
    gate_out(&mut port, BOX);
    assert!(alarms(&mut port).contains(&format!("exit:{BOX}")));
}

/// The container may have bypassed the scanner, and its case is not in any officer's queue.
#[apply(from_v6!)]
fn an_exit_before_the_scan_raises_an_alarm_even_if_all_lanes_observe(version: Version) {
    let mut port = pilot(version);
    let lanes = Vec::from_iter(port.ledger.lanes().map(|(lane, _)| lane));
    for lane in lanes {
        observe(&mut port, lane);
    }
    declare(&mut port, BOX, "M");
    port.settle(BOX);
    gate_out(&mut port, BOX);
    assert!(alarms(&mut port).contains(&format!("exit:{BOX}")));
}

#[apply(from_v6!)]
fn an_exit_raises_an_alarm_while_a_ruling_awaits_the_second_officer(version: Version) {
    let mut port = pilot(version);
    let mut strict = (**port.ledger.policy().unwrap().1).clone();
    strict.two_officers = vec![TwoOfficers {
        concluded: Tier::Exam,
        ruling: Ruling::Release,
    }];
    port.adopt(strict);
    arrive(&mut port, 1, BOX, CONTRABAND);
    read(&mut port, Clear);
    release_by(&mut port, "ana", BOX, false).unwrap();
    gate_out(&mut port, BOX);
    assert!(alarms(&mut port).contains(&format!("exit:{BOX}")));
}

#[apply(from_v6!)]
fn officers_examine_hold_and_seize_an_observed_container(version: Version) {
    let mut port = pilot(version);
    arrive(&mut port, 1, BOX, CLEAN);
    port.examine(BOX, true).unwrap();
    assert_eq!(port.depart(BOX), Err(RefusalReason::NotReleased));
    port.rule(BOX, Ruling::Hold).unwrap();
    port.rule(BOX, Ruling::Seize).unwrap();
    assert_eq!(port.stage(BOX), Stage::Seized);
    port.check();
}

#[apply(from_v6!)]
fn enforcement_puts_the_lanes_observed_containers_before_an_officer(version: Version) {
    let mut port = pilot(version);
    observe(&mut port, SCANNING);
    for (number, container) in [(1, BOX), (2, SECOND)] {
        arrive(&mut port, number, container, CLEAN);
        read(&mut port, Clear);
    }
    enforce(&mut port, SCANNING, "another lane").unwrap();
    assert_eq!(enforce(&mut port, LANE, ""), Err(RefusalReason::InvalidArgument));
    assert_eq!(port.ledger.reviewed_on_enforcement(LANE).len(), 2);

    enforce(&mut port, LANE, "week 4").unwrap();
    assert_eq!(gate(&port, BOX), [Blocker::Decision]);
    release_by(&mut port, "ana", BOX, false).unwrap();
    gate_out(&mut port, BOX);
    gate_out(&mut port, SECOND);
    assert_eq!(alarms(&mut port), [format!("exit:{SECOND}")]);
    port.check();
}

#[test]
fn version_5_keeps_observed_containers_and_takes_no_results() {
    let mut port = room(Version::V5, None);
    observe(&mut port, SCANNING);
    declare(&mut port, BOX, "M");
    port.settle(BOX);
    assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::Observed));
    enforce(&mut port, SCANNING, "week 4").unwrap();
    assert_eq!(port.stage(BOX), Stage::Observed);
    let no = port.case(BOX).no;
    assert!(record_results(&mut port, &[(no, BOX)]).is_err());
}

#[apply(from_v6!)]
fn results_are_recorded_atomically_for_open_and_ended_visits_and_decide_nothing(version: Version) {
    let mut port = pilot(version);
    arrive(&mut port, 1, BOX, CLEAN);
    arrive(&mut port, 2, SECOND, CLEAN);
    let (ended, open) = (port.case(BOX).no, port.case(SECOND));
    gate_out(&mut port, BOX);
    let start = port.leaves.len();
    for wrong in [
        &[][..],
        &[(ended, BOX), (open.no, BOX)],
        &[(InspectionNo(u64::MAX), BOX)],
    ] {
        assert_eq!(record_results(&mut port, wrong), Err(RefusalReason::InvalidArgument));
    }
    record_results(&mut port, &[(ended, BOX), (open.no, SECOND)]).unwrap();
    assert_eq!(port.leaves.len(), start + 2);
    assert_eq!(
        (port.stage(SECOND), port.case(SECOND).facts()),
        (Stage::Observed, open.facts())
    );
    assert_eq!(port.rebuilt(ended).stage, Stage::Departed);
    port.check();

    let command = ("record_results".to_owned(), port.commands.last().unwrap().clone());
    port.compare_golden(Version::V6, "pilot-commands.hex", &[command]);
    enforce(&mut port, LANE, "week 4").unwrap();
    let leaves = ["reference_result_recorded", "observation_ended"].map(|kind| {
        let leaf = port.leaves.iter().find(|leaf| leaf.event.kind() == kind).unwrap();
        (kind.to_owned(), leaf.clone())
    });
    port.compare_golden(Version::V6, "pilot-leaves.hex", &leaves);
}

#[apply(from_v6!)]
fn removing_a_lane_puts_its_observed_containers_under_review_unless_it_is_refused(version: Version) {
    let (mut port, lane) = (room(version, None), SCANNING);
    observe(&mut port, lane);
    declare(&mut port, BOX, "M");
    port.settle(BOX);
    assert_eq!(port.pass(BOX, lane), Ok(Stage::Observed));
    assert_eq!(
        port.external("ana", ExternalBody::RemoveLane { lane }),
        Err(RefusalReason::LaneBusy)
    );
    assert_eq!(port.stage(BOX), Stage::Observed);
    let (open, reason) = (false, "dismantled".to_owned());
    port.external("ana", ExternalBody::SwitchLane { lane, open, reason })
        .unwrap();
    port.external("ana", ExternalBody::RemoveLane { lane }).unwrap();
    assert_eq!(port.stage(BOX), Stage::UnderReview);
    port.check();
}

#[apply(from_v6!)]
fn a_lane_that_ends_with_its_last_scanner_puts_its_observed_containers_under_review(version: Version) {
    for (lane, stage) in [
        (None, Stage::UnderReview),
        (Some(SCANNING), Stage::UnderReview),
        (Some(LANE), Stage::Observed),
    ] {
        let mut port = pilot(version);
        arrive(&mut port, 1, BOX, CLEAN);
        let spec = port.ledger.scanners_of(LANE).next().unwrap().spec.clone();
        let body = match lane {
            None => ScanCommand::Remove(spec.id),
            Some(_) => ScanCommand::Install {
                spec,
                lane,
                sensors: vec![Modality::Radiography],
                offset_ms: None,
                window_ms: None,
            },
        };
        command(&mut port, body);
        assert_eq!(port.stage(BOX), stage);
        port.check();
    }
}

#[apply(from_v6!)]
fn closing_a_case_after_a_quiet_exit_raises_an_alarm_only_if_it_needs_two_officers(version: Version) {
    for (has_rule, is_on_hold, verdict) in [
        (false, false, Clear),
        (true, false, Clear),
        (false, true, Clear),
        (false, false, Suspicious),
    ] {
        let mut port = pilot(version);
        if has_rule {
            let mut strict = (**port.ledger.policy().unwrap().1).clone();
            strict.two_officers = vec![TwoOfficers {
                concluded: Tier::Exam,
                ruling: Ruling::Release,
            }];
            port.adopt(strict);
        }
        arrive(&mut port, 1, BOX, CONTRABAND);
        gate_out(&mut port, BOX);
        assert!(!alarms(&mut port).contains(&format!("exit:{BOX}")));
        read(&mut port, verdict);
        if is_on_hold {
            port.hold(BOX).unwrap();
        }
        let (inspection, reason) = (port.case(BOX).no, "it has left".to_owned());
        port.external("ana", ExternalBody::Visit(VisitCommand::Close { inspection, reason }))
            .unwrap();
        assert_eq!(
            alarms(&mut port).contains(&format!("alone:{BOX}")),
            has_rule || is_on_hold || verdict == Suspicious
        );
        port.check();
    }
}
