//! Tests every release path against an image that is unread, suspicious or unreadable.

use portcullis_domain::command::{RolloutCommand, TargetingCommand};
use portcullis_domain::id::ClusterId;
use portcullis_domain::retention::Fate;
use portcullis_domain::scan::{FileKind, Order, ScanFile};

use super::*;

#[apply(from_v5!)]
fn a_clear_verdict_releases_ordinary_cargo_from_a_scanner_and_from_a_lane(version: Version) {
    let mut from_lane = room(version, None);
    declare(&mut from_lane, BOX, "M");
    from_lane.settle(BOX);
    from_lane.pass(BOX, SCANNING).unwrap();
    for mut port in [waiting(version), from_lane] {
        let case = port.case(BOX);
        assert_eq!(gate(&port, BOX), [Blocker::ImageReview]);
        assert!(case.awaits_only_analyst() && case.decide_by().is_none());
        assert_eq!(case.review_evidence(&case.image_reviews[0]).len(), 1);
        assert_eq!(
            release_by(&mut port, "ana", BOX, false),
            Err(RefusalReason::ControlOutstanding)
        );
        assert_eq!(port.depart(BOX), Err(RefusalReason::NotReleased));
        port.check();
        read(&mut port, Clear);
        assert_eq!(
            port.leaves.iter().rev().find_map(|leaf| leaf.event.clearance()),
            Some(true)
        );
        assert_eq!(port.case(BOX).proposed_tier(), Some(Tier::Release));
        assert!(port.depart(BOX).is_ok() && alarms(&mut port).is_empty());
        port.check();
    }
}

#[apply(from_v5!)]
fn a_dry_run_compares_policies_although_the_image_waits_for_an_analyst(version: Version) {
    let port = waiting(version);
    let case = port.case(BOX);
    let conclusion = case.conclusion.as_deref().unwrap();
    let tier = |policy: &Policy| case.dry_run(port.ledger.fusion_rule(), policy, conclusion).tier;
    let mut policy = (**port.ledger.policy().unwrap().1).clone();
    assert_eq!((conclusion.verdict.tier, tier(&policy)), (Tier::Review, Tier::Release));
    for rule in &mut policy.families {
        rule.review = conclusion.verdict.scores.of(rule.family) - 1;
    }
    assert_eq!(tier(&policy), Tier::Review);
}

#[apply(from_v5!)]
fn an_officers_release_does_not_turn_the_wait_for_an_analyst_into_a_recommendation(version: Version) {
    let mut port = waiting(version);
    assert_eq!(port.case(BOX).proposed_tier(), Some(Tier::Release));
    release_by(&mut port, "ana", BOX, true).unwrap();
    assert_eq!(port.case(BOX).proposed_tier(), Some(Tier::Release));
}

#[apply(from_v5!)]
fn one_officer_overrules_an_analyst_only_after_an_examination(version: Version) {
    for (verdict, blocker) in [
        (Suspicious, Blocker::SuspiciousImage),
        (Unreadable, Blocker::UnreadableImage),
    ] {
        for examined in [false, true] {
            let mut port = waiting(version);
            read(&mut port, verdict);
            assert_eq!(gate(&port, BOX), [blocker]);
            if examined {
                port.refer(BOX, Channel::Examination).unwrap();
                port.examine(BOX, false).unwrap();
            } else {
                assert_eq!(release_by(&mut port, "ana", BOX, false), Ok(Answer::AwaitsOfficer));
            }
            assert!(!may_leave(&port, BOX));
            release_by(&mut port, "ben", BOX, false).unwrap();
            assert!(may_leave(&port, BOX));
            port.check();
        }
    }
}

#[apply(from_v5!)]
fn a_clear_rescan_releases_nothing_that_an_analyst_has_stopped(version: Version) {
    for (verdict, answer) in [(Suspicious, Answer::AwaitsOfficer), (Unreadable, Answer::Done)] {
        let mut port = waiting(version);
        read(&mut port, verdict);
        scan(&mut port, 2, BOX, CLEAN);
        read(&mut port, Clear);
        assert!(!may_leave(&port, BOX));
        assert_eq!(release_by(&mut port, "ana", BOX, false), Ok(answer));
        port.check();
    }
}

#[apply(from_v5!)]
fn a_clear_verdict_lifts_no_suspicion_of_the_machine(version: Version) {
    for (weight, stage) in [(CONTRABAND, Stage::Held), (UNSEEN, Stage::UnderReview)] {
        let mut port = room(version, None);
        arrive(&mut port, 1, BOX, weight);
        assert!(!port.case(BOX).awaits_only_analyst() && gate(&port, BOX).len() == 2);
        read(&mut port, Clear);
        assert_eq!(port.stage(BOX), stage);
        port.check();
    }
}

#[apply(from_v5!)]
fn a_release_from_before_the_scan_does_not_cover_its_conclusion(version: Version) {
    for reads in [true, false] {
        let mut port = port(version, Some(SelectionPolicy::with_budget(0)));
        set_section(&mut port, reads.then(every_image)).unwrap();
        declare(&mut port, BOX, "M");
        settle(&mut port, BOX);
        port.rule(BOX, Ruling::Hold).unwrap();
        port.rule(BOX, Ruling::Release).unwrap();
        port.refer(BOX, Channel::Scan).unwrap();
        port.pass_with(BOX, SCANNING, |one| one.steps[0].ability = Ability::Shielded)
            .unwrap();
        police(&mut port, BOX, true).unwrap();
        police(&mut port, BOX, false).unwrap();
        if reads {
            read(&mut port, Clear);
        }
        assert_eq!(gate(&port, BOX), [Blocker::Decision]);
    }
}

#[apply(from_v5!)]
fn the_last_of_a_verdict_and_a_lifted_hold_releases(version: Version) {
    let steps: [fn(&mut Port); 2] = [
        |port| read(port, Clear),
        |port| assert!(police(port, BOX, false).is_ok()),
    ];
    for order in orders(2) {
        let mut port = waiting(version);
        police(&mut port, BOX, true).unwrap();
        for step in order {
            assert!(!may_leave(&port, BOX));
            steps[step](&mut port);
        }
        assert!(may_leave(&port, BOX));
        port.check();
    }
}

#[apply(from_v5!)]
fn another_image_suspends_a_release_and_a_rewritten_record_does_not(version: Version) {
    let mut port = room(version, Some(SelectionPolicy::with_budget(0)));
    assert_eq!(
        arrive(&mut port, 1, BOX, CLEAN),
        Stage::UnderReview,
        "the image must suspend the release on documents"
    );
    assert_eq!(port.leaves.last().unwrap().event.clearance(), Some(false));
    read(&mut port, Clear);
    let mut rewritten = Scan {
        revision: Digest([8; 32]),
        ..record(&port, 1, BOX)
    };
    submit(&mut port, &rewritten, CLEAN);
    assert!(may_leave(&port, BOX));
    (rewritten.revision, rewritten.fingerprint) = (Digest([9; 32]), record(&port, 2, BOX).fingerprint);
    submit(&mut port, &rewritten, CLEAN);
    scan(&mut port, 3, BOX, CLEAN);
    for _ in 0..2 {
        assert!(!may_leave(&port, BOX));
        read(&mut port, Clear);
    }
    assert!(may_leave(&port, BOX));
    port.check();
}

#[apply(from_v5!)]
fn an_emergency_release_raises_an_alarm_and_the_image_is_still_read(version: Version) {
    for has_left in [false, true] {
        let mut port = waiting(version);
        let no = port.case(BOX).no;
        release_by(&mut port, "ana", BOX, true).unwrap();
        assert!(may_leave(&port, BOX) && alarms(&mut port).contains(&format!("alone:{BOX}")));
        if has_left {
            port.depart(BOX).unwrap();
            port.check();
        }
        read(&mut port, Suspicious);
        assert_eq!(alarms(&mut port).contains(&format!("late:{BOX}")), has_left);
        assert!(has_left || !may_leave(&port, BOX));
        assert_eq!(port.rebuilt(no).image_reviews[0].readings[0].report.marks, [MARK]);
        assert_eq!(Fate::of(&port.rebuilt(no)), Fate::Held, "the image must be retained longer");
        port.check();
    }
}

#[apply(from_v5!)]
fn a_scan_that_comes_after_the_departure_is_read_once_or_expires_with_an_alarm(version: Version) {
    for (verdict, alarm) in [
        (Some(Clear), None),
        (Some(Suspicious), Some(format!("late:{BOX}"))),
        (None, Some("image-review:expired".to_owned())),
    ] {
        let mut port = waiting(version);
        read(&mut port, Clear);
        let mut late = record(&port, 2, BOX);
        port.depart(BOX).unwrap();
        submit(&mut port, &late, CLEAN);
        late.revision = Digest([9; 32]);
        submit(&mut port, &late, CLEAN);
        command(&mut port, ScanCommand::Remove("north-1".parse().unwrap()));
        match verdict {
            Some(verdict) => read(&mut port, verdict),
            None => port.wait(31 * 24 * HOUR_MS),
        }
        allocate(&mut port);
        assert_eq!(
            (alarms(&mut port), port.ledger.open_reviews().count()),
            (Vec::from_iter(alarm), 0)
        );
        port.check();
    }
}

#[apply(from_v5!)]
fn an_image_that_was_cleared_before_its_documents_is_read_against_them(version: Version) {
    let mut port = room(version, None);
    scan(&mut port, 1, BOX, CLEAN);
    read(&mut port, Clear);
    declare(&mut port, BOX, "M");
    assert_eq!(settle(&mut port, BOX), Stage::UnderReview);
    read(&mut port, Clear);
    assert!(may_leave(&port, BOX));
    assert_eq!(grounds(&port, BOX), [ReviewGround::All, ReviewGround::Declared]);

    scan(&mut port, 2, SECOND, CLEAN);
    read(&mut port, Suspicious);
    assert_eq!(port.stage(SECOND), Stage::UnderReview);
    declare(&mut port, SECOND, "M");
    settle(&mut port, SECOND);
    assert_eq!(gate(&port, SECOND), [Blocker::SuspiciousImage]);
    port.check();
}

#[apply(from_v5!)]
fn a_reassigned_scan_takes_its_review_and_its_suspicion_along(version: Version) {
    for (verdict, blocker, open) in [
        (None, Blocker::ImageReview, 1),
        (Some(Suspicious), Blocker::SuspiciousImage, 0),
    ] {
        let mut port = room(version, None);
        declare(&mut port, BOX, "M");
        let mut misread = record(&port, 1, MISREAD);
        misread.files.push(ScanFile {
            kind: FileKind::Image,
            size: 9000,
            stored: Some(Digest([5; 32])),
        });
        submit(&mut port, &misread, CLEAN);
        if let Some(verdict) = verdict {
            read(&mut port, verdict);
        }
        reassign(&mut port, &misread, MISREAD, BOX);
        settle(&mut port, BOX);
        assert_eq!(
            (gate(&port, BOX), port.ledger.open_reviews().count()),
            (vec![blocker], open)
        );
        assert_eq!(port.ledger.open_inspection(&id(MISREAD)), None);
        port.check();
    }
}

#[apply(from_v5!)]
fn a_suspicion_stops_both_containers_of_a_trailer_unless_their_order_is_known(version: Version) {
    for (order, free) in [(Order::LeftToRight, 1), (Order::Unknown, 0)] {
        let mut port = room(version, None);
        for (position, container) in (0..).zip([BOX, SECOND]) {
            declare(&mut port, container, "M");
            let mut part = Scan {
                position,
                containers: 2,
                ..record(&port, 1, container)
            };
            part.setup.order = order;
            submit(&mut port, &part, CLEAN);
            settle(&mut port, container);
        }
        read(&mut port, Clear);
        read(&mut port, Suspicious);
        assert_eq!(
            [BOX, SECOND].into_iter().filter(|one| may_leave(&port, one)).count(),
            free
        );
        port.check();
    }
}

#[apply(from_v5!)]
fn a_late_suspicion_names_both_containers_of_a_trailer_that_has_left(version: Version) {
    let mut port = room(version, None);
    for (image, container) in [(1, BOX), (2, SECOND)] {
        declare(&mut port, container, "M");
        scan(&mut port, image, container, CLEAN);
        settle(&mut port, container);
        read(&mut port, Clear);
    }
    let parts = [(0, BOX), (1, SECOND)].map(|(position, container)| Scan {
        position,
        containers: 2,
        ..record(&port, 3, container)
    });
    for (container, mut part) in [BOX, SECOND].into_iter().zip(parts) {
        port.depart(container).unwrap();
        part.setup.order = Order::Unknown;
        submit(&mut port, &part, CLEAN);
    }
    read(&mut port, Suspicious);
    let raised = alarms(&mut port);
    for container in [BOX, SECOND] {
        assert!(raised.contains(&format!("late:{container}")), "{raised:?}");
    }
    port.check();
}

#[apply(from_v5!)]
fn an_analysts_suspicion_stops_a_similar_number_and_closing_its_case_frees_nothing(version: Version) {
    let mut port = waiting(version);
    read(&mut port, Clear);
    scan(&mut port, 2, MISREAD, CLEAN);
    assert!(may_leave(&port, BOX));
    read(&mut port, Suspicious);
    close(&mut port, MISREAD).unwrap();
    assert_eq!(may_leave(&port, BOX), version < Version::V6);
    port.check();
}

#[apply(from_v5!)]
fn a_scan_that_is_reassigned_from_an_ended_visit_is_read_again(version: Version) {
    let mut port = room(version, None);
    declare(&mut port, BOX, "M");
    let misread = record(&port, 1, MISREAD);
    submit(&mut port, &misread, CLEAN);
    read(&mut port, Suspicious);
    let (wrong, right) = (port.case(MISREAD).no, port.case(BOX).no);
    close(&mut port, MISREAD).unwrap();
    record_with(&mut port, right, BOX, &misread, CLEAN);
    settle(&mut port, BOX);
    assert_eq!(grounds(&port, BOX), [ReviewGround::Reassigned(wrong)]);
    assert!(!may_leave(&port, BOX));
    port.check();
}

#[apply(from_v5!)]
fn closing_a_suspicious_visit_raises_an_alarm_and_the_next_one_is_examined(version: Version) {
    let mut port = room(version, None);
    scan(&mut port, 1, BOX, CLEAN);
    read(&mut port, Suspicious);
    close(&mut port, BOX).unwrap();
    assert_eq!(alarms(&mut port), [format!("alone:{BOX}")]);
    arrive(&mut port, 2, BOX, CLEAN);
    assert!(gate(&port, BOX).contains(&Blocker::Examination));
    port.check();
}

#[apply(from_v5!)]
fn a_new_policy_reaches_unreleased_images_and_dropping_it_frees_none(version: Version) {
    let mut port = released(version, SECOND);
    declare(&mut port, BOX, "M");
    port.settle(BOX);
    scan(&mut port, 2, BOX, CLEAN);
    set_section(&mut port, Some(every_image())).unwrap();
    set_section(&mut port, None).unwrap();
    assert!(settle(&mut port, BOX) == Stage::UnderReview && may_leave(&port, SECOND));
    read(&mut port, Clear);
    assert!(may_leave(&port, BOX));
    assert_eq!(alarms(&mut port), ["image-review:lowered"]);
    port.check();
}

#[apply(from_v5!)]
fn an_observe_only_lane_does_not_wait_but_a_suspicious_verdict_stops(version: Version) {
    for (verdict, stage) in [(Clear, Stage::Observed), (Suspicious, Stage::UnderReview)] {
        let mut port = room(version, None);
        let observe = RolloutCommand::SetLaneMode {
            lane: SCANNING,
            observe_only: true,
            reason: "pilot".to_owned(),
        };
        port.external("admin", ExternalBody::Rollout(observe)).unwrap();
        declare(&mut port, BOX, "M");
        port.settle(BOX);
        assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::Observed));
        read(&mut port, verdict);
        assert_eq!(port.stage(BOX), stage);
        port.check();
    }
}

#[apply(from_v5!)]
fn a_clear_verdict_does_not_pass_a_freeze(version: Version) {
    let mut port = waiting(version);
    port.ledger = port.ledger.detached();
    let (cluster, until) = (ClusterId([2; 16]), port.ledger.now());
    port.cluster(ClusterCommand::RestoreFrozen { cluster, until }).unwrap();
    read(&mut port, Clear);
    if version >= Version::V6 {
        read_as(&mut port, "jan", Clear, ONCE);
    }
    assert_eq!(
        (gate(&port, BOX), may_leave(&port, BOX)),
        (vec![Blocker::Frozen], false)
    );
    port.check();
}

#[apply(from_v5!)]
fn an_examination_from_before_the_scan_answers_no_verdict(version: Version) {
    let mut port = room(version, None);
    declare(&mut port, BOX, "M");
    let mut examination = crate::selection::port::examination(false);
    examination.examined_at = Some(port.ledger.now());
    port.wait(HOUR_MS);
    arrive(&mut port, 1, BOX, CLEAN);
    read(&mut port, Suspicious);
    let record = TargetingCommand::RecordExamination {
        inspection: port.case(BOX).no,
        examination,
        correction: None,
        closed: None,
    };
    port.refer(BOX, Channel::Examination).unwrap();
    port.targeting("ana", record).unwrap();
    assert_eq!(gate(&port, BOX), [Blocker::SuspiciousImage]);
}

#[apply(from_v5!)]
fn a_suspicion_that_never_gets_its_second_reading_raises_an_alarm(version: Version) {
    let mut port = waiting(version);
    read_as(&mut port, "ida", Suspicious, TWICE);
    release_by(&mut port, "ana", BOX, true).unwrap();
    port.depart(BOX).unwrap();
    port.wait(31 * 24 * HOUR_MS);
    allocate(&mut port);
    assert!(alarms(&mut port).contains(&format!("late:{BOX}")));
}

#[apply(from_v5!)]
fn a_container_that_its_scan_stops_before_its_selection_inherits_its_examination_and_passes_the_audit(
    version: Version,
) {
    let mut port = room(version, Some(SelectionPolicy::with_budget(0)));
    arrive(&mut port, 1, BOX, CLEAN);
    read(&mut port, Suspicious);
    close(&mut port, BOX).unwrap();
    port.wait(2 * HOUR_MS);
    scan(&mut port, 2, BOX, CLEAN);
    settle(&mut port, BOX);
    read(&mut port, Unreadable);
    port.rule(BOX, Ruling::Hold).unwrap();
    declare(&mut port, BOX, "M");
    settle(&mut port, BOX);
    assert!(gate(&port, BOX).contains(&Blocker::Examination));
    port.examine(BOX, false).unwrap();
    release_by(&mut port, "ana", BOX, false).unwrap();
    port.depart(BOX).unwrap();
    port.check();
}
