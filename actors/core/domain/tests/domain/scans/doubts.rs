//! Reports and scans that cast doubt on a release, although they are no evidence of the open visit.

use portcullis_domain::access::{Grant, Role};
use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::image_review::{ImageReviewPolicy, ImageVerdict};
use portcullis_domain::policy::{CERTAIN_PPM, Policy};

use super::*;
use crate::documents::goods_document;

fn released_on_documents() -> Port {
    let mut port = port(Version::NEWEST, Some(SelectionPolicy::with_budget(0)));
    assert_eq!(port.announce(CONTAINER, "DE"), Stage::Released);
    port
}

fn acknowledge(port: &mut Port, alarm: &str) {
    let (alarm, reason) = (alarm.parse().unwrap(), "checked".to_owned());
    port.external("ana", ExternalBody::AcknowledgeAlarm { alarm, reason })
        .unwrap();
}

fn last_clearance(port: &Port) -> Option<bool> {
    port.leaves.iter().rev().find_map(|leaf| leaf.event.clearance_change())
}

#[test]
fn a_suspicious_scan_after_the_exit_goes_to_the_next_visit() {
    for weight in [CLEAN, CONTRABAND] {
        let mut port = released_on_documents();
        port.depart(CONTAINER).unwrap();
        scan(&mut port, 1, CONTAINER, weight);
        port.wait(40 * 24 * HOUR_MS);
        let is_stopped = port.announce(CONTAINER, "BR") != Stage::Released;
        let expected = weight == CONTRABAND;
        assert_eq!(
            (is_stopped, port.case(CONTAINER).targeting.examination_due),
            (expected, expected)
        );
        port.assert_consistent();
    }
}

#[test]
fn a_suspicious_verdict_after_the_exit_goes_to_the_next_visit() {
    let mut port = released_on_documents();
    let mut policy = Policy::clone(port.ledger.policy().unwrap().1);
    policy.image_review = Some(ImageReviewPolicy {
        share_ppm: CERTAIN_PPM,
        ..ImageReviewPolicy::default()
    });
    port.adopt(policy);
    port.depart(CONTAINER).unwrap();
    scan(&mut port, 1, CONTAINER, CLEAN);
    image_review::read_image(&mut port, ImageVerdict::Suspicious);
    port.wait(48 * HOUR_MS);
    port.announce(CONTAINER, "BR");
    assert!(release_blockers(&port, CONTAINER).contains(&Blocker::Examination));
    port.assert_consistent();
}

#[test]
fn a_late_suspicious_scan_revokes_the_next_release_until_an_officer_decides() {
    let mut port = released_on_documents();
    let late = scan_record(&port, 1, CONTAINER);
    port.depart(CONTAINER).unwrap();
    port.wait(48 * HOUR_MS);
    assert_eq!(port.announce(CONTAINER, "BR"), Stage::Released);
    submit(&mut port, &late, CONTRABAND);
    acknowledge(&mut port, &format!("late:{CONTAINER}"));
    assert_eq!(release_blockers(&port, CONTAINER), [Blocker::Doubt]);
    port.adjudicate(CONTAINER, Ruling::Release).unwrap();
    let revision = Digest([9; 32]);
    submit(&mut port, &Scan { revision, ..late }, CONTRABAND);
    port.depart(CONTAINER).unwrap();
    port.assert_consistent();
}

#[test]
fn another_terminals_exit_raises_an_alarm_and_suspends_the_release_only_before_version_8() {
    for version in [Version::V7, Version::NEWEST] {
        let mut port = port_with_released(version, CONTAINER);
        let grant = Grant {
            name: "system/south".parse().unwrap(),
            role: Role::System,
            terminal: "south".parse().ok(),
        };
        let reason = "its gate".to_owned();
        port.external("admin", ExternalBody::GrantRole { grant, reason })
            .unwrap();
        for _ in 0..2 {
            let (equipment, gate) = (id(CONTAINER), "road".to_owned());
            port.external("system/south", ExternalBody::RecordExit { equipment, gate })
                .unwrap();
            assert_eq!(last_clearance(&port), Some(version != Version::V7));
            acknowledge(&mut port, &format!("exit:{CONTAINER}"));
            assert_eq!(last_clearance(&port), Some(true));
        }
        port.assert_consistent();
        port.depart(CONTAINER).unwrap();
    }
}

#[test]
fn a_refused_message_suspends_releases_and_its_acknowledgement_lifts_nothing_else() {
    for (weight, stage) in [(CLEAN, Stage::Released), (CONTRABAND, Stage::Held)] {
        let mut port = port_with_released(Version::NEWEST, CONTAINER);
        declare(&mut port, OTHER_CONTAINER, "N");
        let both = [CONTAINER, OTHER_CONTAINER];
        let cause = detail!(
            "personal-store-refused-change",
            containers = Value::names(both),
            total = both.len(),
            inspection = InspectionNo(2)
        );
        port.cluster(ClusterCommand::raise_alarm("refused:north".parse().unwrap(), cause))
            .unwrap();
        for (seed, container) in (2..).zip(both) {
            scan(&mut port, seed, container, weight);
            run_pipeline(&mut port, container);
            assert!(release_blockers(&port, container).contains(&Blocker::Doubt));
        }
        acknowledge(&mut port, "refused:north");
        assert_eq!(both.map(|container| port.stage(container)), [stage; 2]);
        port.assert_consistent();
    }
}

#[test]
fn a_refused_message_suspends_a_next_visit_while_the_alarm_lists_the_previous_one() {
    let mut port = released_on_documents();
    let refuse = |port: &mut Port, inspection: InspectionNo| {
        let containers = Value::names([CONTAINER]);
        let cause = detail!("personal-store-refused-change", containers, total = 1_usize, inspection);
        port.cluster(ClusterCommand::raise_alarm("refused:north".parse().unwrap(), cause))
            .unwrap();
    };
    let previous = port.case(CONTAINER).no;
    port.depart(CONTAINER).unwrap();
    refuse(&mut port, previous);
    port.wait(40 * 24 * HOUR_MS);
    assert_eq!(port.announce(CONTAINER, "BR"), Stage::Released);
    let next = port.case(CONTAINER).no;
    refuse(&mut port, next);
    assert!(release_blockers(&port, CONTAINER).contains(&Blocker::Doubt));
    port.assert_consistent();
}

#[test]
fn an_unlinked_document_after_a_week_does_not_inherit_the_release() {
    let declaration = |reference| goods_document("wco-dm/3.6", reference, "090111", 12, "BR");
    for (first, days, is_next_load) in [
        (declaration("first"), 10, true),
        (declaration("first"), 5, false),
        (declaration("second"), 10, false),
        (cuscar("first", "090111", 12), 10, false),
    ] {
        let mut port = port(Version::NEWEST, None);
        let announce = |manifest| ExternalBody::Announce(build::announcement(id(CONTAINER), "north", manifest));
        port.external("tos", announce(first)).unwrap();
        scan(&mut port, 1, CONTAINER, CLEAN);
        assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Released);
        port.wait(days * 24 * HOUR_MS);
        port.external("tos", announce(declaration("second"))).unwrap();
        let expected = if is_next_load { Stage::Queued } else { Stage::Released };
        assert_eq!(run_pipeline(&mut port, CONTAINER), expected, "{days}");
        port.assert_consistent();
    }
}
