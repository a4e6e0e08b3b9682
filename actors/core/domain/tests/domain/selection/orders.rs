//! Tests scan orders, and the exits of an office that only observes.

use portcullis_ledger::OrderEffect;

use super::port::CommandResult;
use super::*;

const DAY_MS: u64 = 24 * 3600 * 1000;

fn order(port: &mut Port, container: &str, confirmed: bool) -> CommandResult {
    let containers = vec![id(container)];
    port.targeting("kim", TargetingCommand::OrderScans { containers, confirmed })
}

fn office_with_order() -> Port {
    let mut port = Port::without_budget(Version::NEWEST);
    order(&mut port, CONTAINER, false).unwrap();
    port
}

fn assert_order_is_ignored(port: &mut Port, container: &str, effect: OrderEffect) {
    let entries = port.leaves.len();
    order(port, container, false).unwrap();
    assert_eq!(
        (port.leaves.len(), port.ledger.order_effect(&id(container))),
        (entries, effect)
    );
}

fn observing_office() -> Port {
    let mut port = office_with_order();
    for lane in [SCANNING_LANE, PASSIVE_LANE] {
        set_mode(&mut port, lane, true);
    }
    port
}

fn set_mode(port: &mut Port, lane: portcullis_domain::id::LaneId, observe_only: bool) {
    let command = RolloutCommand::SetLaneMode {
        lane,
        observe_only,
        reason: "pilot".to_owned(),
    };
    port.external("ana", ExternalBody::Rollout(command)).unwrap();
}

/// Reports the exit. Returns whether it has an alarm, and whether its case is open.
fn gate_out(port: &mut Port) -> (bool, bool) {
    let (equipment, gate) = (id(CONTAINER), String::new());
    port.external("gate", ExternalBody::RecordExit { equipment, gate })
        .unwrap();
    port.assert_consistent();
    (
        port.ledger.alarms().get(&AlarmKey::Exit(id(CONTAINER))).is_some(),
        port.ledger.open_inspection(&id(CONTAINER)).is_some(),
    )
}

#[test]
fn an_order_survives_the_manifest_an_amendment_and_a_withdrawal() {
    let mut port = office_with_order();
    port.assert_consistent();
    assert_eq!(port.announce(CONTAINER, "DE"), Stage::Queued);
    port.amend(CONTAINER, "FR").unwrap();
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Queued);
    port.withdraw(CONTAINER).unwrap();
    assert_eq!(port.announce(CONTAINER, "FR"), Stage::Queued);
    port.assert_consistent();
}

#[test]
fn an_order_revokes_a_release_at_once_and_counts_for_one_visit() {
    let mut port = Port::without_budget(Version::NEWEST);
    assert_eq!(port.announce(CONTAINER, "DE"), Stage::Released);
    assert_eq!(port.ledger.order_effect(&id(CONTAINER)), OrderEffect::RevokesRelease);
    order(&mut port, CONTAINER, false).unwrap();
    assert_eq!(port.depart(CONTAINER), Err(RefusalReason::NotReleased));
    assert_order_is_ignored(&mut port, CONTAINER, OrderEffect::Scan);
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
    assert_order_is_ignored(&mut port, CONTAINER, OrderEffect::Settled);
    port.depart(CONTAINER).unwrap();
    assert_order_is_ignored(&mut port, CONTAINER, OrderEffect::Left);
    port.wait(40 * DAY_MS);
    assert_eq!(port.announce(CONTAINER, "DE"), Stage::Released);
    port.assert_consistent();
}

#[test]
fn repeating_a_list_does_not_undo_a_waiver() {
    let mut port = office_with_order();
    port.announce(CONTAINER, "DE");
    port.approve_by_two_officers(&waiver(&port)).unwrap();
    assert_order_is_ignored(&mut port, CONTAINER, OrderEffect::Settled);
    assert_eq!(port.stage(CONTAINER), Stage::Released);
}

#[test]
fn an_invalid_number_needs_confirmation_and_a_waiting_order_expires() {
    let (mut port, mistyped) = (office_with_order(), "MSKU1234560");
    assert_order_is_ignored(&mut port, mistyped, OrderEffect::Mistyped);
    order(&mut port, mistyped, true).unwrap();
    assert_eq!(port.announce(mistyped, "DE"), Stage::Queued);
    port.wait(91 * DAY_MS);
    assert_eq!(port.announce(CONTAINER, "DE"), Stage::Released);
    port.assert_consistent();
}

#[test]
fn an_ordered_scan_lifts_no_hit() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce(CONTAINER, "DE");
    port.select(CONTAINER, watchlist_hit_inputs());
    order(&mut port, CONTAINER, false).unwrap();
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::UnderReview));
    port.assert_consistent();
}

#[test]
fn orders_keep_their_bytes() {
    let mut port = Port::without_budget(Version::V7);
    order(&mut port, CONTAINER, false).unwrap();
    let (command, leaf) = (
        port.commands.last().unwrap().clone(),
        port.leaves.last().unwrap().clone(),
    );
    port.compare_golden(
        Version::V7,
        "order-commands.hex",
        &[("order_scans".to_owned(), command)],
    );
    port.compare_golden(Version::V7, "order-leaves.hex", &[("scans_ordered".to_owned(), leaf)]);
}

#[test]
fn an_unscanned_or_unknown_container_leaves_quietly_and_its_order_ends() {
    for is_announced in [false, true] {
        let mut port = observing_office();
        if is_announced {
            assert_eq!(port.announce(CONTAINER, "DE"), Stage::Queued);
        }
        assert_eq!([gate_out(&mut port), gate_out(&mut port)], [(false, false); 2]);
        port.wait(40 * DAY_MS);
        assert_eq!(port.announce(CONTAINER, "DE"), Stage::Released);
        port.assert_consistent();
    }
}

#[test]
fn a_hold_hit_rule_referral_or_enforcing_lane_keeps_the_exit_alarm() {
    let causes: [fn(&mut Port); 5] = [
        |port| assert!(port.hold(CONTAINER).is_ok()),
        |port| assert_eq!(port.select(CONTAINER, watchlist_hit_inputs()), Stage::Queued),
        |port| assert!(port.add_rule("DE", Channel::Scan).is_ok()),
        |port| assert!(port.refer(CONTAINER, Channel::Examination).is_ok()),
        |port| set_mode(port, PASSIVE_LANE, false),
    ];
    for cause in causes {
        let mut port = observing_office();
        port.announce(CONTAINER, "DE");
        cause(&mut port);
        assert_eq!(gate_out(&mut port), (true, true));
    }
}

#[test]
fn a_hold_or_a_withdrawn_hit_alarms_without_a_visit() {
    let mut port = observing_office();
    port.hold(CONTAINER).unwrap();
    assert_eq!(gate_out(&mut port), (true, false));

    let mut port = observing_office();
    port.announce(CONTAINER, "DE");
    port.select(CONTAINER, watchlist_hit_inputs());
    port.withdraw(CONTAINER).unwrap();
    assert_eq!(gate_out(&mut port), (true, false));
}

#[test]
fn an_exit_before_screening_keeps_the_case_for_a_late_hit() {
    let mut port = observing_office();
    port.announce_only(CONTAINER, "DE");
    assert_eq!(gate_out(&mut port), (false, true));
    port.profile(CONTAINER);
    assert_eq!(port.select(CONTAINER, watchlist_hit_inputs()), Stage::UnderReview);
    assert!(port.ledger.alarms().get(&AlarmKey::Late(id(CONTAINER))).is_some());
}

#[test]
fn a_manifest_after_the_exit_leaves_no_release_behind() {
    let mut port = observing_office();
    assert_eq!(gate_out(&mut port), (false, false));
    port.wait(2 * DAY_MS);
    port.announce_only(CONTAINER, "DE");
    port.profile(CONTAINER);
    port.run_selection(CONTAINER, SelectionInputs::default());
    assert!(port.ledger.open_inspection(&id(CONTAINER)).is_none());
    assert!(port.ledger.alarms().get(&AlarmKey::Exit(id(CONTAINER))).is_none());
    port.assert_consistent();
}

#[test]
fn a_hit_or_rule_in_a_manifest_after_the_exit_raises_an_alarm() {
    let mut port = observing_office();
    gate_out(&mut port);
    port.announce_only(CONTAINER, "DE");
    port.profile(CONTAINER);
    port.select(CONTAINER, watchlist_hit_inputs());
    assert!(port.ledger.alarms().get(&AlarmKey::Late(id(CONTAINER))).is_some());
    port.assert_consistent();

    let mut port = observing_office();
    port.add_rule("DE", Channel::Examination).unwrap();
    gate_out(&mut port);
    port.announce(CONTAINER, "DE");
    assert!(port.ledger.alarms().get(&AlarmKey::Exit(id(CONTAINER))).is_some());
    port.assert_consistent();
}

#[test]
fn the_exit_of_a_mistyped_number_raises_an_alarm() {
    let mut port = observing_office();
    let (equipment, gate) = (id("MSKU1234560"), String::new());
    let alarm = AlarmKey::Exit(equipment.clone());
    port.external("gate", ExternalBody::RecordExit { equipment, gate })
        .unwrap();
    assert!(port.ledger.alarms().get(&alarm).is_some());
}

#[test]
fn a_container_that_left_last_week_can_be_ordered_before_its_manifest() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce(CONTAINER, "DE");
    port.depart(CONTAINER).unwrap();
    port.wait(7 * DAY_MS);
    order(&mut port, CONTAINER, false).unwrap();
    assert_eq!(port.announce(CONTAINER, "FR"), Stage::Queued);
}
