//! Tests for the priority and deadline that rules give, and for the pause after a missed call-up.

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::{AbortCause, ActorBody, ExternalBody, TargetingCommand, VisitCommand};
use portcullis_domain::event::{Actor, Amendment, Event};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::routing::ArrivalMode;
use portcullis_domain::selection::Channel;
use portcullis_domain::targeting::{RuleSpec, Urgency};
use portcullis_domain::version::Version;
use portcullis_driver::build;

use super::port::{CommandResult, Port, SCANNING_LANE, id, rule_for};

const FRUIT: &str = "MSKU1234565";
const LATER_FRUIT: &str = "CSQU3054383";
const OTHER: &str = "CBHU6192031";
const HOUR_MS: u64 = 3_600_000;
const URGENT: Urgency = Urgency {
    priority: 5,
    due_within_ms: Some(3 * HOUR_MS),
};

fn fruit_rule(urgency: Urgency) -> RuleSpec {
    RuleSpec {
        urgency,
        ..rule_for("EC", Channel::Release)
    }
}

fn add(port: &mut Port, spec: RuleSpec) -> CommandResult {
    port.targeting("analyst", TargetingCommand::AddRule(spec.into()))
}

fn amend(port: &mut Port, container: &str, change: impl FnOnce(&mut Amendment)) {
    let mut amendment = Amendment::default();
    change(&mut amendment);
    let body = ExternalBody::Amend {
        equipment: id(container),
        amendment,
        declaration: None,
        replaces: None,
        findings: Vec::new(),
    };
    port.external("tos", body).unwrap();
}

/// Returns the priority, and the hours from being ready to the deadline.
fn urgency(port: &Port, container: &str) -> (u8, Option<u64>) {
    let case = port.case(container);
    (
        case.priority,
        case.due_at.map(|at| at.millis_since(case.ready_at) / HOUR_MS),
    )
}

fn hours_from_now(port: &Port, hours: u64) -> Option<Timestamp> {
    Some(port.now.plus_millis(hours * HOUR_MS))
}

/// Returns a port that scans everything.
fn busy_port() -> Port {
    Port::at_version(Version::NEWEST, None)
}

#[test]
fn a_rule_makes_waiting_and_later_containers_urgent() {
    let mut port = busy_port();
    for (container, country) in [(FRUIT, "EC"), (OTHER, "CN")] {
        port.announce_only(container, country);
        port.profile(container);
    }
    add(&mut port, fruit_rule(URGENT)).unwrap();
    port.announce_only(LATER_FRUIT, "EC");
    port.profile(LATER_FRUIT);
    let urgencies = [FRUIT, LATER_FRUIT, OTHER].map(|container| urgency(&port, container));
    assert_eq!(urgencies, [(5, Some(3)), (5, Some(3)), (0, None)]);
    assert_eq!(
        (port.stage(LATER_FRUIT), port.ledger.is_selective()),
        (Stage::Queued, false)
    );
    assert_eq!(port.ledger.rules().next().unwrap().1.hits, 2);
    port.assert_consistent();
}

#[test]
fn a_rule_without_a_control_selects_nothing_even_if_its_result_is_unknown() {
    let mut port = Port::without_budget(Version::NEWEST);
    add(&mut port, fruit_rule(URGENT)).unwrap();
    for (container, country) in [(FRUIT, "EC"), (OTHER, "")] {
        assert_eq!(port.announce(container, country), Stage::Released);
        assert_eq!(port.case(container).targeting.selection.as_ref().unwrap().grounds, []);
    }
    port.assert_consistent();
}

#[test]
fn a_rule_that_selects_cannot_set_an_urgency_that_would_reveal_it() {
    let mut port = busy_port();
    for (action, sensors) in [(Channel::Scan, vec![]), (Channel::Release, vec![Modality::Radiography])] {
        let spec = RuleSpec {
            action,
            sensors,
            ..fruit_rule(URGENT)
        };
        let body = ExternalBody::Targeting(TargetingCommand::AddRule(spec.into()));
        let refusal = port.send_external("analyst", body).unwrap_err();
        assert!(refusal.detail.contains("use two rules"), "{refusal:?}");
    }
}

#[test]
fn a_rule_lowers_nothing_and_a_later_amendment_is_final() {
    let mut port = busy_port();
    port.announce_only(FRUIT, "EC");
    let (early, late) = (hours_from_now(&port, 1), hours_from_now(&port, 9));
    amend(&mut port, FRUIT, |change| {
        (change.priority, change.due_at) = (Some(7), early)
    });
    add(&mut port, fruit_rule(URGENT)).unwrap();
    assert_eq!((port.case(FRUIT).priority, port.case(FRUIT).due_at), (7, early));

    amend(&mut port, FRUIT, |change| {
        (change.priority, change.due_at) = (Some(0), late)
    });
    let second_rule = RuleSpec {
        name: "again".parse().unwrap(),
        ..fruit_rule(URGENT)
    };
    add(&mut port, second_rule).unwrap();
    port.profile(FRUIT);
    assert_eq!((port.case(FRUIT).priority, port.case(FRUIT).due_at), (0, late));
    port.assert_consistent();
}

#[test]
fn the_deadline_moves_with_a_late_vessel_but_never_past_the_stated_one() {
    let mut port = busy_port();
    port.announce_only(FRUIT, "EC");
    let stated = hours_from_now(&port, 24);
    amend(&mut port, FRUIT, |change| change.due_at = stated);
    add(&mut port, fruit_rule(URGENT)).unwrap();
    let (rule, reason) = (port.ledger.rules().next().unwrap().0, "season over".to_owned());
    port.targeting("analyst", TargetingCommand::RetireRule { rule, reason })
        .unwrap();

    let (late, very_late) = (hours_from_now(&port, 10), hours_from_now(&port, 23));
    amend(&mut port, FRUIT, |change| change.ready_at = late);
    assert_eq!(urgency(&port, FRUIT), (5, Some(3)));
    amend(&mut port, FRUIT, |change| change.ready_at = very_late);
    assert_eq!(port.case(FRUIT).due_at, stated);
    port.assert_consistent();
}

#[test]
fn the_audit_rejects_a_priority_that_no_rule_gives() {
    let mut port = busy_port();
    add(&mut port, fruit_rule(URGENT)).unwrap();
    port.announce_only(FRUIT, "EC");
    let mut altered = port.leaves.clone();
    let Event::Amended { amendment, .. } = &mut altered.last_mut().unwrap().event else {
        panic!("the rule did not amend the container");
    };
    amendment.priority = Some(9);
    assert!(crate::replay::verify_by_replay(&altered).is_err());

    amend(&mut port, FRUIT, |change| change.priority = Some(9));
    let mut disguised = port.leaves.clone();
    assert_eq!(crate::replay::verify_by_replay(&disguised), Ok(()));
    disguised.last_mut().unwrap().actor = Actor::Cluster;
    assert!(crate::replay::verify_by_replay(&disguised).is_err());
}

#[test]
fn an_urgency_must_be_in_range_and_needs_the_newest_version() {
    let mut port = busy_port();
    for due_within_ms in [None, Some(0), Some(u64::MAX)] {
        let urgency = Urgency {
            priority: 0,
            due_within_ms,
        };
        assert_eq!(add(&mut port, fruit_rule(urgency)), Err(RefusalReason::InvalidArgument));
    }
    let mut old_port = Port::at_version(Version::V7, None);
    let by_rule = ExternalBody::Targeting(TargetingCommand::AddRule(fruit_rule(URGENT).into()));
    assert!(old_port.external("analyst", by_rule).is_err());

    let [plain, urgent] = [Urgency::default(), URGENT].map(|urgency| to_bytes(&fruit_rule(urgency)));
    assert!(plain.starts_with(&to_bytes(&"from-EC".to_owned())) && urgent.ends_with(&plain));
    assert_eq!(from_bytes(&urgent), Ok(fruit_rule(URGENT)));
}

#[test]
fn a_repeated_arrival_report_ends_the_pause_after_a_missed_call_up() {
    let mut port = busy_port();
    port.announce_only(FRUIT, "EC");
    port.profile(FRUIT);
    let arrival = ExternalBody::Visit(VisitCommand::RecordArrival {
        equipment: id(FRUIT),
        terminal: "north".parse().unwrap(),
        mode: ArrivalMode::Discharge,
    });
    port.external("tos", arrival.clone()).unwrap();
    let (inspection, since) = (port.case(FRUIT).no, port.case(FRUIT).waiting_since());
    let (lane, cause) = (ActorKey::Lane(SCANNING_LANE), AbortCause::TimedOut);
    port.actor(lane.clone(), ActorBody::Claim { inspection }).unwrap();
    port.actor(lane, ActorBody::Abort { inspection, cause }).unwrap();
    assert!(port.case(FRUIT).ready_at > port.ledger.now());

    port.external("tos", arrival).unwrap();
    let case = port.case(FRUIT);
    assert_eq!(
        (case.ready_at, case.waiting_since(), case.missed_call_ups()),
        (port.ledger.now(), since, 1)
    );
    let scheduler = ActorKey::Scheduler(case.terminal.clone());
    let placement = build::placements([scheduler.clone()]).last().unwrap();
    port.cluster(placement).unwrap();
    port.actor(scheduler, ActorBody::Enqueue { inspection }).unwrap();
    assert_eq!(port.stage(FRUIT), Stage::Queued);
    port.assert_consistent();
}

#[test]
fn missed_call_ups_never_postpone_the_deadline_of_a_rule() {
    let mut port = busy_port();
    add(&mut port, fruit_rule(URGENT)).unwrap();
    port.announce_only(FRUIT, "EC");
    port.profile(FRUIT);
    let first = port.case(FRUIT);
    let (inspection, cause) = (first.no, AbortCause::TimedOut);
    let (lane, scheduler) = (
        ActorKey::Lane(SCANNING_LANE),
        ActorKey::Scheduler(first.terminal.clone()),
    );
    port.cluster(build::placements([scheduler.clone()]).last().unwrap())
        .unwrap();
    for _ in 0..6 {
        port.actor(lane.clone(), ActorBody::Claim { inspection }).unwrap();
        port.actor(lane.clone(), ActorBody::Abort { inspection, cause })
            .unwrap();
        let pause_ms = port.case(FRUIT).ready_at.millis_since(port.now);
        port.wait(pause_ms);
        port.actor(scheduler.clone(), ActorBody::Enqueue { inspection })
            .unwrap();
        assert_eq!(port.case(FRUIT).due_at, first.due_at);
    }
    assert!(port.case(FRUIT).waiting_since() > first.waiting_since());
    port.assert_consistent();
}
