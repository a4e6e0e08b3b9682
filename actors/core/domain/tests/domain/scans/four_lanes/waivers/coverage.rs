//! A waiver covers only the X-ray and only containers that have arrived, and yields to orders and alarms.

use portcullis_domain::codec::from_bytes;
use portcullis_ledger::{Ledger, OrderEffect};

use super::*;

/// Lets the portal alarm while no device reads a number, and returns the number of the alarm's case.
fn alarm_without_owner(site: &mut Site) -> String {
    site.advance(30 * MINUTE_MS);
    let load = Load {
        has_radiation_source: true,
        ..Load::default()
    };
    let now = site.now;
    let record = site.write_record(Radiation, &[], now, load);
    placeholder_number(record.id, 0).to_string()
}

fn close_case(site: &mut Site, number: &str) {
    let (inspection, reason) = (site.case(number).no, "a technician's test source".to_owned());
    site.external("ana", ExternalBody::Visit(VisitCommand::Close { inspection, reason }))
        .unwrap();
}

#[test]
fn a_required_portal_must_still_measure_the_container() {
    for &transport in ALL_TRANSPORTS {
        let mut site = site_requiring_portal(transport, None);
        waive(&mut site, &[CONTAINER]);
        assert_eq!(release_blockers(&site, CONTAINER), [Blocker::Scan]);
        site.drive_with(&[CONTAINER], xray_down());
        site.advance(5 * MINUTE_MS);
        assert_eq!(
            sentence(&site, HeadlineAudience::Customs),
            "Released. Two officers waived its scan. Not checked: image.",
            "{transport:?}"
        );
        site.assert_consistent();
    }
}

#[test]
fn a_container_is_released_when_a_discharge_a_record_or_a_list_shows_its_arrival() {
    let arrivals: [fn(&mut Site); 3] = [
        |site| discharge(site, CONTAINER),
        |site| site.drive_with(&[CONTAINER], xray_down()),
        |site| {
            waive(site, &[CONTAINER]);
        },
    ];
    for arrive in arrivals {
        let mut site = site_before_discharge(Transport::Files, None);
        site.declare_default_cargo(OTHER_CONTAINER);
        waive(&mut site, &[]);
        assert!(!site.may_leave(CONTAINER));
        arrive(&mut site);
        assert!(site.may_leave(CONTAINER));
        site.wait(4 * HOUR_MS);
        discharge(&mut site, OTHER_CONTAINER);
        assert_eq!(release_blockers(&site, OTHER_CONTAINER), [Blocker::Scan]);
        site.assert_consistent();
    }
}

#[test]
fn an_order_during_or_after_the_waiver_ends_the_release() {
    let listed = Some(SelectionPolicy {
        random_examination_ppm: 0,
        ..SelectionPolicy::with_budget(0)
    });
    for (selection, was_ordered) in [(None, false), (Some(full_budget()), false), (listed, true)] {
        for waited_hours in [1, 5] {
            let mut site = Site::new(Transport::Files);
            site.change_policy(|policy| {
                policy.required.retain(|item| item.modality == Radiography);
                policy.selection.clone_from(&selection);
            });
            declare_and_discharge(&mut site, CONTAINER);
            if was_ordered {
                order_scan(&mut site, CONTAINER);
            }
            waive(&mut site, &[]);
            site.wait(waited_hours * HOUR_MS);
            assert!(site.case(CONTAINER).waived_scan().is_some());
            assert_eq!(site.ledger.order_effect(&id(CONTAINER)), OrderEffect::RevokesRelease);
            order_scan(&mut site, CONTAINER);
            assert_eq!(release_blockers(&site, CONTAINER), [Blocker::Scan]);
            assert_eq!(site.ledger.order_effect(&id(CONTAINER)), OrderEffect::Scan);
            waive(&mut site, &[]);
            assert!(site.may_leave(CONTAINER), "the officers now know of the order");
            site.assert_consistent();
        }
    }
}

#[test]
fn an_order_sends_a_container_without_an_image_through_the_lane_again() {
    let mut site = site_requiring_portal(Transport::Files, None);
    site.drive_with(&[CONTAINER], xray_down());
    site.advance(5 * MINUTE_MS);
    waive(&mut site, &[]);
    site.wait(5 * HOUR_MS);
    order_scan(&mut site, CONTAINER);
    assert_eq!(site.instruction(CONTAINER), Some(Instruction::ScanAgain(None)));
    assert_eq!(site.ledger.order_effect(&id(CONTAINER)), OrderEffect::Scan);
    site.drive(CONTAINER);
    site.review_image(Clear);
    assert!(site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn an_order_during_the_waiver_counts_although_its_container_is_announced_later() {
    for selection in [None, Some(full_budget())] {
        let mut site = site_with(Transport::Files, selection);
        waive(&mut site, &[]);
        order_scan(&mut site, OTHER_CONTAINER);
        site.declare_default_cargo(OTHER_CONTAINER);
        site.withdraw(OTHER_CONTAINER).unwrap();
        declare_and_discharge(&mut site, OTHER_CONTAINER);
        assert_eq!(release_blockers(&site, OTHER_CONTAINER), [Blocker::Scan]);
        assert!(site.may_leave(CONTAINER));
        site.assert_consistent();
    }
}

#[test]
fn an_alarm_without_an_owner_suspends_the_releases_until_it_is_assigned() {
    let mut site = site();
    waive(&mut site, &[]);
    let alarm = alarm_without_owner(&mut site);
    declare_and_discharge(&mut site, OTHER_CONTAINER);
    site.advance(5 * MINUTE_MS);
    assert!(!site.may_leave(CONTAINER) && !site.may_leave(OTHER_CONTAINER));
    site.assert_consistent();
    site.reassign_first_scan(&alarm, OTHER_CONTAINER);
    assert_eq!(site.clearances(CONTAINER), [false, true, false, true]);
    assert!(site.may_leave(CONTAINER));
    assert!(release_blockers(&site, OTHER_CONTAINER).contains(&Blocker::Radiation));
    site.assert_consistent();
}

#[test]
fn suspended_releases_return_after_the_last_alarm_even_if_the_waiver_has_expired() {
    let mut site = site();
    declare_and_discharge(&mut site, OTHER_CONTAINER);
    waive(&mut site, &[]);
    let alarms = [alarm_without_owner(&mut site), alarm_without_owner(&mut site)];
    site.wait(4 * HOUR_MS);
    // A proposal prunes the ended waivers.
    propose(&mut site, &[]);
    order_scan(&mut site, OTHER_CONTAINER);
    close_case(&mut site, &alarms[0]);
    assert!(!site.may_leave(CONTAINER));
    close_case(&mut site, &alarms[1]);
    assert!(site.may_leave(CONTAINER) && !site.may_leave(OTHER_CONTAINER));
    site.assert_consistent();
}

#[test]
fn a_waiver_waits_for_an_earlier_alarm_and_a_revoked_one_does_not_return() {
    let mut site = site();
    let alarm = alarm_without_owner(&mut site);
    let waiver = waive(&mut site, &[]);
    assert!(!site.may_leave(CONTAINER));
    close_case(&mut site, &alarm);
    assert!(site.may_leave(CONTAINER));
    let alarm = alarm_without_owner(&mut site);
    sign(&mut site, "ana", Revoke(waiver)).unwrap();
    close_case(&mut site, &alarm);
    assert_eq!(release_blockers(&site, CONTAINER), [Blocker::Scan]);
    site.assert_consistent();
}

fn released_count(site: &Site) -> usize {
    let cases = site.open_cases().into_iter();
    cases.filter(|case| case.stage == Stage::Released).count()
}

#[test]
fn a_suspension_stops_all_containers_at_once_and_is_logged_in_batches() {
    let mut site = site();
    let numbers = Vec::from_iter((0..520).map(container));
    for number in &numbers {
        let announcement = build::announcement(id(number), TERMINAL, cuscar(number, "090111", 12));
        site.external("tos", ExternalBody::Announce(announcement)).unwrap();
    }
    site.run_actors();
    waive(&mut site, &Vec::from_iter(numbers.iter().map(String::as_str)));
    // The lane's next alignment would log the second batch.
    site.lanes_are_stalled = true;
    let alarm = alarm_without_owner(&mut site);
    let task = site.ledger.records_to_interpret(LANE).next().unwrap();
    site.interpret(LANE, task).unwrap();
    site.lanes_are_stalled = false;
    assert_eq!(released_count(&site), 20);
    assert!(numbers.iter().all(|number| !site.may_leave(number)));
    assert_eq!(from_bytes::<Ledger>(&to_bytes(&site.ledger)).as_ref(), Ok(&site.ledger));
    // The last container leaves before its revocation is logged.
    let (last, remaining) = numbers.split_last().unwrap();
    assert_eq!(site.case(last).stage, Stage::Released);
    let (equipment, gate) = (id(last), String::new());
    site.external("gate", ExternalBody::RecordExit { equipment, gate })
        .unwrap();
    assert!(release_blockers(&site, last).contains(&Blocker::UnreleasedExit));
    assert_eq!(released_count(&site), 0);
    close_case(&mut site, &alarm);
    assert_eq!(released_count(&site), 500);
    propose(&mut site, &[]);
    assert!(remaining.iter().all(|number| site.may_leave(number)) && !site.may_leave(last));
    assert_eq!(verify_by_replay(&site.leaves), Ok(()));
}

#[test]
fn the_upgrade_revokes_no_release_that_version_7_allowed() {
    let mut site = Site::at_version(Version::V7, Transport::Files);
    site.declare_default_cargo(CONTAINER);
    waive(&mut site, &[]);
    alarm_without_owner(&mut site);
    order_scan(&mut site, CONTAINER);
    assert_eq!(site.ledger.order_effect(&id(CONTAINER)), OrderEffect::Waived);
    assert!(site.may_leave(CONTAINER), "at sea, and without the required portal");
    let version = Version::NEWEST;
    site.external("admin", ExternalBody::FinishUpgrade { version }).unwrap();
    discharge(&mut site, CONTAINER);
    assert!(site.may_leave(CONTAINER));
    order_scan(&mut site, CONTAINER);
    assert_eq!(release_blockers(&site, CONTAINER), [Blocker::Scan]);
    site.assert_consistent();
}
