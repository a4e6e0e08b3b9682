//! Tests every release path against an image that is unread, suspicious or unreadable. An image is unread until an
//! analyst has given a verdict on it.

use portcullis_domain::command::{RolloutCommand, TargetingCommand};
use portcullis_domain::id::ClusterId;
use portcullis_domain::retention::Fate;
use portcullis_domain::scan::{FileKind, Order, ScanFile};

use super::*;

#[test]
fn clear_verdict_releases_after_file_scan_or_live_pass() {
    let mut port_with_live_pass = port_with_image_review(Version::NEWEST, None);
    declare(&mut port_with_live_pass, CONTAINER, "M");
    port_with_live_pass.profile_and_select(CONTAINER);
    port_with_live_pass.pass(CONTAINER, SCANNING_LANE).unwrap();
    for mut port in [port_with_unread_image(Version::NEWEST), port_with_live_pass] {
        let case = port.case(CONTAINER);
        assert_eq!(release_blockers(&port, CONTAINER), [Blocker::ImageReview]);
        assert!(case.awaits_only_analyst() && case.ruling_deadline().is_none());
        assert_eq!(case.review_evidence(&case.image_reviews[0]).len(), 1);
        assert_eq!(
            release_by(&mut port, "ana", CONTAINER, false),
            Err(RefusalReason::ControlOutstanding)
        );
        assert_eq!(port.depart(CONTAINER), Err(RefusalReason::NotReleased));
        port.assert_consistent();
        read_image(&mut port, Clear);
        // `clearance_change` is `Some(true)` if the event lets the container leave, and `Some(false)` if it tells the
        // terminal that the container must stay.
        assert_eq!(
            port.leaves.iter().rev().find_map(|leaf| leaf.event.clearance_change()),
            Some(true)
        );
        assert_eq!(port.case(CONTAINER).proposed_tier(), Some(Tier::Release));
        assert!(port.depart(CONTAINER).is_ok() && alarms(&mut port).is_empty());
        port.assert_consistent();
    }
}

#[test]
fn policy_dry_run_ignores_pending_image_review() {
    let port = port_with_unread_image(Version::NEWEST);
    let case = port.case(CONTAINER);
    let conclusion = case.conclusion.as_deref().unwrap();
    let tier = |policy: &Policy| case.dry_run(port.ledger.fusion_rule(), policy, conclusion).tier;
    let mut policy = (**port.ledger.policy().unwrap().1).clone();
    assert_eq!((conclusion.verdict.tier, tier(&policy)), (Tier::Review, Tier::Release));
    for rule in &mut policy.families {
        rule.review = conclusion.verdict.scores.for_family(rule.family) - 1;
    }
    assert_eq!(tier(&policy), Tier::Review);
}

#[test]
fn release_during_image_review_does_not_change_recommendation() {
    let mut port = port_with_unread_image(Version::NEWEST);
    assert_eq!(port.case(CONTAINER).proposed_tier(), Some(Tier::Release));
    release_by(&mut port, "ana", CONTAINER, true).unwrap();
    assert_eq!(port.case(CONTAINER).proposed_tier(), Some(Tier::Release));
}

#[test]
fn one_officer_overrules_an_analyst_only_after_an_examination() {
    for (verdict, blocker) in [
        (Suspicious, Blocker::SuspiciousImage),
        (Unreadable, Blocker::UnreadableImage),
    ] {
        for examined in [false, true] {
            let mut port = port_with_unread_image(Version::NEWEST);
            read_image(&mut port, verdict);
            assert_eq!(release_blockers(&port, CONTAINER), [blocker]);
            if examined {
                port.refer(CONTAINER, Channel::Examination).unwrap();
                port.examine(CONTAINER, false).unwrap();
            } else {
                assert_eq!(
                    release_by(&mut port, "ana", CONTAINER, false),
                    Ok(Answer::AwaitsOfficer)
                );
            }
            assert!(!may_leave(&port, CONTAINER));
            release_by(&mut port, "ben", CONTAINER, false).unwrap();
            assert!(may_leave(&port, CONTAINER));
            port.assert_consistent();
        }
    }
}

#[test]
fn clear_rescan_does_not_release_container_stopped_by_analyst() {
    for (verdict, expected) in [(Suspicious, Answer::AwaitsOfficer), (Unreadable, Answer::Done)] {
        let mut port = port_with_unread_image(Version::NEWEST);
        read_image(&mut port, verdict);
        scan(&mut port, 2, CONTAINER, CLEAN);
        read_image(&mut port, Clear);
        assert!(!may_leave(&port, CONTAINER));
        assert_eq!(release_by(&mut port, "ana", CONTAINER, false), Ok(expected));
        port.assert_consistent();
    }
}

#[test]
fn clear_verdict_does_not_override_automatic_suspicion() {
    for (weight, stage) in [(CONTRABAND, Stage::Held), (SHIELDED, Stage::UnderReview)] {
        let mut port = port_with_image_review(Version::NEWEST, None);
        declare_and_scan(&mut port, 1, CONTAINER, weight);
        assert!(!port.case(CONTAINER).awaits_only_analyst() && release_blockers(&port, CONTAINER).len() == 2);
        read_image(&mut port, Clear);
        assert_eq!(port.stage(CONTAINER), stage);
        port.assert_consistent();
    }
}

#[test]
fn release_before_scan_does_not_override_scan_conclusion() {
    for has_image_review in [true, false] {
        let mut port = port(Version::NEWEST, Some(SelectionPolicy::with_budget(0)));
        set_review_policy(&mut port, has_image_review.then(review_all_policy)).unwrap();
        declare(&mut port, CONTAINER, "M");
        run_pipeline(&mut port, CONTAINER);
        port.adjudicate(CONTAINER, Ruling::Hold).unwrap();
        port.adjudicate(CONTAINER, Ruling::Release).unwrap();
        port.refer(CONTAINER, Channel::Scan).unwrap();
        port.pass_with(CONTAINER, SCANNING_LANE, |evidence| {
            evidence.steps[0].ability = DetectionCapability::Shielded
        })
        .unwrap();
        set_police_hold(&mut port, CONTAINER, true).unwrap();
        set_police_hold(&mut port, CONTAINER, false).unwrap();
        if has_image_review {
            read_image(&mut port, Clear);
        }
        // The portal measured nothing either, so the analyst does not count as one of the two people.
        assert_eq!(
            release_blockers(&port, CONTAINER),
            [Blocker::MissingEvidence, Blocker::OpaqueLoad]
        );
    }
}

#[test]
fn release_needs_both_clear_verdict_and_lifted_hold_in_either_order() {
    let steps: [fn(&mut Port); 2] = [
        |port| read_image(port, Clear),
        |port| assert!(set_police_hold(port, CONTAINER, false).is_ok()),
    ];
    for order in permutations(2) {
        let mut port = port_with_unread_image(Version::NEWEST);
        set_police_hold(&mut port, CONTAINER, true).unwrap();
        for step in order {
            assert!(!may_leave(&port, CONTAINER));
            steps[step](&mut port);
        }
        assert!(may_leave(&port, CONTAINER));
        port.assert_consistent();
    }
}

#[test]
fn another_image_suspends_a_release_and_a_rewritten_record_does_not() {
    let mut port = port_with_image_review(Version::NEWEST, Some(SelectionPolicy::with_budget(0)));
    assert_eq!(
        declare_and_scan(&mut port, 1, CONTAINER, CLEAN),
        Stage::UnderReview,
        "the image must suspend the release on documents"
    );
    assert_eq!(port.leaves.last().unwrap().event.clearance_change(), Some(false));
    read_image(&mut port, Clear);
    let mut rewritten = Scan {
        revision: Digest([8; 32]),
        ..scan_record(&port, 1, CONTAINER)
    };
    submit(&mut port, &rewritten, CLEAN);
    assert!(may_leave(&port, CONTAINER));
    (rewritten.revision, rewritten.fingerprint) = (Digest([9; 32]), scan_record(&port, 2, CONTAINER).fingerprint);
    submit(&mut port, &rewritten, CLEAN);
    scan(&mut port, 3, CONTAINER, CLEAN);
    for _ in 0..2 {
        assert!(!may_leave(&port, CONTAINER));
        read_image(&mut port, Clear);
    }
    assert!(may_leave(&port, CONTAINER));
    port.assert_consistent();
}

#[test]
fn an_emergency_release_raises_an_alarm_and_the_image_is_still_read() {
    for has_left in [false, true] {
        let mut port = port_with_unread_image(Version::NEWEST);
        let no = port.case(CONTAINER).no;
        release_by(&mut port, "ana", CONTAINER, true).unwrap();
        // The `alone` alarm reports that a single person made a decision that needs two.
        assert!(may_leave(&port, CONTAINER) && alarms(&mut port).contains(&format!("alone:{CONTAINER}")));
        if has_left {
            port.depart(CONTAINER).unwrap();
            port.assert_consistent();
        }
        read_image(&mut port, Suspicious);
        assert_eq!(alarms(&mut port).contains(&format!("late:{CONTAINER}")), has_left);
        assert!(has_left || !may_leave(&port, CONTAINER));
        assert_eq!(
            port.rebuild_from_log(no).image_reviews[0].readings[0].report.marks,
            [MARK]
        );
        // A container's `Fate` is its final outcome, which selects how long its data is retained.
        assert_eq!(
            Fate::of(&port.rebuild_from_log(no)),
            Fate::Held,
            "the image must be retained longer"
        );
        port.assert_consistent();
    }
}

#[test]
fn a_scan_that_comes_after_the_departure_is_read_once_or_expires_with_an_alarm() {
    for (verdict, alarm) in [
        (Some(Clear), None),
        (Some(Suspicious), Some(format!("late:{CONTAINER}"))),
        (None, Some("image-review:expired".to_owned())),
    ] {
        let mut port = port_with_unread_image(Version::NEWEST);
        read_image(&mut port, Clear);
        let mut late = scan_record(&port, 2, CONTAINER);
        port.depart(CONTAINER).unwrap();
        submit(&mut port, &late, CLEAN);
        late.revision = Digest([9; 32]);
        submit(&mut port, &late, CLEAN);
        command(&mut port, ScanCommand::Remove("north-1".parse().unwrap()));
        match verdict {
            Some(verdict) => read_image(&mut port, verdict),
            None => port.wait(31 * 24 * HOUR_MS),
        }
        allocate(&mut port);
        assert_eq!(
            (alarms(&mut port), port.ledger.open_reviews().count()),
            (Vec::from_iter(alarm), 0)
        );
        port.assert_consistent();
    }
}

#[test]
fn cleared_image_is_reviewed_again_when_documents_arrive() {
    let mut port = port_with_image_review(Version::NEWEST, None);
    scan(&mut port, 1, CONTAINER, CLEAN);
    read_image(&mut port, Clear);
    declare(&mut port, CONTAINER, "M");
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::UnderReview);
    read_image(&mut port, Clear);
    assert!(may_leave(&port, CONTAINER));
    assert_eq!(
        review_grounds(&port, CONTAINER),
        [ReviewGround::All, ReviewGround::Declared]
    );

    scan(&mut port, 2, OTHER_CONTAINER, CLEAN);
    read_image(&mut port, Suspicious);
    assert_eq!(port.stage(OTHER_CONTAINER), Stage::UnderReview);
    declare(&mut port, OTHER_CONTAINER, "M");
    run_pipeline(&mut port, OTHER_CONTAINER);
    assert_eq!(release_blockers(&port, OTHER_CONTAINER), [Blocker::SuspiciousImage]);
    port.assert_consistent();
}

#[test]
fn review_and_suspicion_move_with_reassigned_scan() {
    for (verdict, blocker, open_review_count) in [
        (None, Blocker::ImageReview, 1),
        (Some(Suspicious), Blocker::SuspiciousImage, 0),
    ] {
        let mut port = port_with_image_review(Version::NEWEST, None);
        declare(&mut port, CONTAINER, "M");
        let mut misread = scan_record(&port, 1, MISREAD);
        misread.files.push(ScanFile {
            kind: FileKind::Image,
            size: 9000,
            stored: Some(Digest([5; 32])),
        });
        submit(&mut port, &misread, CLEAN);
        if let Some(verdict) = verdict {
            read_image(&mut port, verdict);
        }
        reassign(&mut port, &misread, MISREAD, CONTAINER);
        run_pipeline(&mut port, CONTAINER);
        assert_eq!(
            (release_blockers(&port, CONTAINER), port.ledger.open_reviews().count()),
            (vec![blocker], open_review_count)
        );
        assert_eq!(port.ledger.open_inspection(&id(MISREAD)), None);
        port.assert_consistent();
    }
}

#[test]
fn a_suspicion_stops_both_containers_of_a_trailer_unless_their_order_is_known() {
    for (order, released_count) in [(Order::LeftToRight, 1), (Order::Unknown, 0)] {
        let mut port = port_with_image_review(Version::NEWEST, None);
        for (position, container) in (0..).zip([CONTAINER, OTHER_CONTAINER]) {
            declare(&mut port, container, "M");
            let mut part = Scan {
                position,
                containers: 2,
                ..scan_record(&port, 1, container)
            };
            part.setup.order = order;
            submit(&mut port, &part, CLEAN);
            run_pipeline(&mut port, container);
        }
        read_image(&mut port, Clear);
        read_image(&mut port, Suspicious);
        assert_eq!(
            [CONTAINER, OTHER_CONTAINER]
                .into_iter()
                .filter(|number| may_leave(&port, number))
                .count(),
            released_count
        );
        port.assert_consistent();
    }
}

#[test]
fn late_suspicion_raises_alarm_for_both_containers_of_departed_trailer() {
    let mut port = port_with_image_review(Version::NEWEST, None);
    for (image, container) in [(1, CONTAINER), (2, OTHER_CONTAINER)] {
        declare(&mut port, container, "M");
        scan(&mut port, image, container, CLEAN);
        run_pipeline(&mut port, container);
        read_image(&mut port, Clear);
    }
    let parts = [(0, CONTAINER), (1, OTHER_CONTAINER)].map(|(position, container)| Scan {
        position,
        containers: 2,
        ..scan_record(&port, 3, container)
    });
    for (container, mut part) in [CONTAINER, OTHER_CONTAINER].into_iter().zip(parts) {
        port.depart(container).unwrap();
        part.setup.order = Order::Unknown;
        submit(&mut port, &part, CLEAN);
    }
    read_image(&mut port, Suspicious);
    let raised = alarms(&mut port);
    for container in [CONTAINER, OTHER_CONTAINER] {
        assert!(raised.contains(&format!("late:{container}")), "{raised:?}");
    }
    port.assert_consistent();
}

#[test]
fn container_with_similar_number_stays_stopped_after_suspicious_case_is_closed() {
    let mut port = port_with_unread_image(Version::NEWEST);
    read_image(&mut port, Clear);
    scan(&mut port, 2, MISREAD, CLEAN);
    assert!(may_leave(&port, CONTAINER));
    read_image(&mut port, Suspicious);
    close(&mut port, MISREAD).unwrap();
    assert!(!may_leave(&port, CONTAINER));
    port.assert_consistent();
}

#[test]
fn a_scan_that_is_reassigned_from_an_ended_visit_is_read_again() {
    let mut port = port_with_image_review(Version::NEWEST, None);
    declare(&mut port, CONTAINER, "M");
    let misread = scan_record(&port, 1, MISREAD);
    submit(&mut port, &misread, CLEAN);
    read_image(&mut port, Suspicious);
    let (misread_inspection, correct_inspection) = (port.case(MISREAD).no, port.case(CONTAINER).no);
    close(&mut port, MISREAD).unwrap();
    record_scan_on(&mut port, correct_inspection, CONTAINER, &misread, CLEAN);
    run_pipeline(&mut port, CONTAINER);
    assert_eq!(
        review_grounds(&port, CONTAINER),
        [ReviewGround::Reassigned(misread_inspection)]
    );
    assert!(!may_leave(&port, CONTAINER));
    port.assert_consistent();
}

#[test]
fn closing_a_suspicious_visit_raises_an_alarm_and_the_next_one_is_examined() {
    let mut port = port_with_image_review(Version::NEWEST, None);
    scan(&mut port, 1, CONTAINER, CLEAN);
    read_image(&mut port, Suspicious);
    close(&mut port, CONTAINER).unwrap();
    assert_eq!(alarms(&mut port), [format!("alone:{CONTAINER}")]);
    declare_and_scan(&mut port, 2, CONTAINER, CLEAN);
    assert!(release_blockers(&port, CONTAINER).contains(&Blocker::Examination));
    port.assert_consistent();
}

#[test]
fn new_policy_opens_reviews_for_unreleased_containers_and_reverting_keeps_them() {
    let mut port = port_with_released(Version::NEWEST, OTHER_CONTAINER);
    declare(&mut port, CONTAINER, "M");
    port.profile_and_select(CONTAINER);
    scan(&mut port, 2, CONTAINER, CLEAN);
    set_review_policy(&mut port, Some(review_all_policy())).unwrap();
    set_review_policy(&mut port, None).unwrap();
    assert!(run_pipeline(&mut port, CONTAINER) == Stage::UnderReview && may_leave(&port, OTHER_CONTAINER));
    read_image(&mut port, Clear);
    assert!(may_leave(&port, CONTAINER));
    assert_eq!(alarms(&mut port), ["image-review:lowered"]);
    port.assert_consistent();
}

#[test]
fn observe_only_lane_does_not_wait_but_suspicious_verdict_stops_container() {
    for (verdict, stage) in [(Clear, Stage::Observed), (Suspicious, Stage::UnderReview)] {
        let mut port = port_with_image_review(Version::NEWEST, None);
        let observe = RolloutCommand::SetLaneMode {
            lane: SCANNING_LANE,
            observe_only: true,
            reason: "pilot".to_owned(),
        };
        port.external("admin", ExternalBody::Rollout(observe)).unwrap();
        declare(&mut port, CONTAINER, "M");
        port.profile_and_select(CONTAINER);
        assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Observed));
        read_image(&mut port, verdict);
        assert_eq!(port.stage(CONTAINER), stage);
        port.assert_consistent();
    }
}

#[test]
fn clear_verdict_does_not_release_during_freeze() {
    let mut port = port_with_unread_image(Version::NEWEST);
    port.ledger = port.ledger.clone_for_restore();
    let (cluster, until) = (ClusterId([2; 16]), port.ledger.now());
    port.cluster(ClusterCommand::RestoreFrozen { cluster, until }).unwrap();
    read_image(&mut port, Clear);
    read_image_as(&mut port, "jan", Clear, READ_ONCE);
    assert_eq!(
        (release_blockers(&port, CONTAINER), may_leave(&port, CONTAINER)),
        (vec![Blocker::Frozen], false)
    );
    port.assert_consistent();
}

#[test]
fn examination_before_scan_does_not_resolve_suspicious_verdict() {
    let mut port = port_with_image_review(Version::NEWEST, None);
    declare(&mut port, CONTAINER, "M");
    let mut examination = crate::selection::port::examination(false);
    examination.examined_at = Some(port.ledger.now());
    port.wait(HOUR_MS);
    declare_and_scan(&mut port, 1, CONTAINER, CLEAN);
    read_image(&mut port, Suspicious);
    let record = TargetingCommand::RecordExamination {
        inspection: port.case(CONTAINER).no,
        examination,
        correction: None,
        closed: None,
    };
    port.refer(CONTAINER, Channel::Examination).unwrap();
    port.targeting("ana", record).unwrap();
    assert_eq!(release_blockers(&port, CONTAINER), [Blocker::SuspiciousImage]);
}

#[test]
fn a_suspicion_that_never_gets_its_second_reading_raises_an_alarm() {
    let mut port = port_with_unread_image(Version::NEWEST);
    read_image_as(&mut port, "ida", Suspicious, READ_TWICE);
    release_by(&mut port, "ana", CONTAINER, true).unwrap();
    port.depart(CONTAINER).unwrap();
    port.wait(31 * 24 * HOUR_MS);
    allocate(&mut port);
    assert!(alarms(&mut port).contains(&format!("late:{CONTAINER}")));
}

#[test]
fn container_stopped_before_selection_inherits_examination_order_and_passes_audit() {
    let mut port = port_with_image_review(Version::NEWEST, Some(SelectionPolicy::with_budget(0)));
    declare_and_scan(&mut port, 1, CONTAINER, CLEAN);
    read_image(&mut port, Suspicious);
    close(&mut port, CONTAINER).unwrap();
    port.wait(2 * HOUR_MS);
    scan(&mut port, 2, CONTAINER, CLEAN);
    run_pipeline(&mut port, CONTAINER);
    read_image(&mut port, Unreadable);
    port.adjudicate(CONTAINER, Ruling::Hold).unwrap();
    declare(&mut port, CONTAINER, "M");
    run_pipeline(&mut port, CONTAINER);
    assert!(release_blockers(&port, CONTAINER).contains(&Blocker::Examination));
    port.examine(CONTAINER, false).unwrap();
    release_by(&mut port, "ana", CONTAINER, false).unwrap();
    port.depart(CONTAINER).unwrap();
    port.assert_consistent();
}
