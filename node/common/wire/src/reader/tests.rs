use portcullis_domain::event::{Actor, Amendment, Event, Leaf};
use portcullis_domain::id::{CommandNo, EntryNo, InspectionNo, Timestamp};
use portcullis_domain::inspection::Ruling;
use portcullis_domain::policy::Policy;

use super::*;
use crate::audience::WITHHELD;
use crate::inspection::{InspectionView, encode_inspection};
use crate::samples::{self, SECRET};

const INSPECTION: InspectionNo = InspectionNo(9);
const OFFICER: &str = "person/ben";

fn reader(grants: &[(Role, Option<&str>)]) -> Reader {
    let grants = Vec::from_iter(grants.iter().map(|(role, terminal)| Grant {
        name: "system/tos".parse().unwrap(),
        role: *role,
        terminal: terminal.map(|terminal| terminal.parse().unwrap()),
    }));
    Reader::with_grants(&grants)
}

fn terminal_reader(name: &str) -> Reader {
    reader(&[(Role::System, Some(name))])
}

fn leaf(event: Event) -> Leaf {
    Leaf {
        number: CommandNo(9),
        at: Timestamp(1_000),
        actor: Actor::External {
            source: "console".parse().unwrap(),
            request: "r-1".parse().unwrap(),
            principal: OFFICER.parse().unwrap(),
        },
        event,
        salt: None,
    }
}

fn encode_for(reader: &Reader, event: &Event, custody: Custody) -> pb::Event {
    let custody = Vec::from_iter(event.subjects().inspections.into_iter().map(|no| (no, custody)));
    reader.encode_event(EntryNo(3), &leaf(event.clone()), &custody)
}

fn ruling(ruling: Ruling) -> Event {
    Event::Adjudicated {
        inspection: INSPECTION,
        equipment: samples::equipment(),
        ruling,
        reason: SECRET.to_owned(),
    }
}

#[test]
fn only_read_roles_widen_access() {
    let covered = |reader: Reader| ["T1", "T2"].map(|name| reader.covers_terminal(&name.parse().unwrap()));
    let at_t1 = (Role::System, Some("T1"));
    assert_eq!(covered(reader(&[])), [false, false]);
    assert_eq!(covered(reader(&[at_t1, (Role::Monitor, None)])), [true, false]);
    assert_eq!(covered(reader(&[at_t1, (Role::System, Some("T2"))])), [true, true]);
    assert_eq!(reader(&[at_t1, (Role::Operator, None)]), Audience::Logistics.into());
    assert_eq!(reader(&[at_t1, (Role::Officer, Some("T1"))]), Audience::Customs.into());
    assert!(reader(&[(Role::System, None), (Role::Device, None)]).is_restricted());
}

#[test]
fn terminal_sees_clearances_of_its_containers_and_nothing_of_others() {
    for reader in [terminal_reader("T1"), reader(&[(Role::Operator, Some("T1"))])] {
        let alarms = [
            "exit",
            "alone",
            "radiation",
            "late",
            "manifest",
            "storage",
            "transit",
            "collector",
        ]
        .map(|kind| Event::AlarmCleared {
            alarm: format!("{kind}:{}", samples::equipment()).parse().unwrap(),
        });
        for event in samples::events().into_iter().chain(alarms) {
            let foreign = encode_for(&reader, &event, Custody::Foreign);
            let text = format!("{foreign:?}");
            assert!(!text.contains(samples::equipment().as_str()), "{text}");
            assert!(foreign.inspections.is_empty() && foreign.may_leave.is_none(), "{text}");
            assert_eq!(foreign.entry, 3);
            let own = encode_for(&reader, &event, Custody::Own);
            assert_eq!(own.may_leave, event.clearance_change(), "{}", event.kind());
        }
    }
}

#[test]
fn system_role_sees_no_officers_reasons_weights_or_policies() {
    let system = reader(&[(Role::System, None)]);
    let alarm = |alarm| Event::AlarmRaised {
        alarm,
        detail: SECRET.to_owned(),
        facts: Some(samples::secret_facts()),
    };
    for event in [ruling(Ruling::Seize), alarm(AlarmKey::Alone(samples::equipment()))] {
        let visible = encode_for(&system, &event, Custody::Own);
        let text = format!("{visible:?}");
        assert!(!text.contains(SECRET) && !text.contains(OFFICER), "{text}");
        assert!(visible.kind == event.kind() && visible.details.is_some() && visible.redacted());
    }
    let refused = encode_for(
        &terminal_reader("T1"),
        &alarm("refused:T1".parse().unwrap()),
        Custody::Own,
    );
    assert!(!format!("{refused:?}").contains(SECRET), "{refused:?}");
    for event in samples::events() {
        let text = format!("{:?}", encode_for(&system, &event, Custody::Own));
        for part in ["MilliDecibans", "decibans\\\"", "coefficients", "Reason {"] {
            assert!(!text.contains(part), "{text}");
        }
    }

    let policy = Policy::initial();
    let case = samples::concluded_inspection(&policy);
    let full = encode_inspection(&case, Some(&policy), InspectionView::Full, Timestamp(0));
    let visible = system.redact_inspection(&case, full.clone());
    let text = format!("{visible:?}");
    assert!(
        !text.to_lowercase().contains("decibans") && !text.contains("Reason {"),
        "{text}"
    );
    assert_eq!((visible.stage, &visible.manifest), (full.stage, &full.manifest));
    assert_eq!(visible.conclusion.unwrap().tier, full.conclusion.unwrap().tier);
}

#[test]
fn move_transfers_the_release_to_the_new_terminal() {
    let mut announcement = samples::announcement();
    announcement.terminal = "T1".parse().unwrap();
    let announced = Event::Announced {
        inspection: INSPECTION,
        announcement,
        findings: Vec::new(),
    };
    let moved = Event::Amended {
        inspection: INSPECTION,
        equipment: samples::equipment(),
        amendment: Amendment {
            terminal: Some("T2".parse().unwrap()),
            ..Amendment::default()
        },
        declaration: None,
        replaces: None,
        findings: Vec::new(),
        reopened: false,
    };
    let mut tracker = Whereabouts::from_announcement(&announced).unwrap();
    let mut clearances = |entry, event: &Event| {
        tracker.apply(EntryNo(entry), event);
        ["T1", "T2", "T3"].map(terminal_reader).map(|reader| {
            let visible = encode_for(&reader, event, tracker.custody(&reader, EntryNo(entry)));
            assert_eq!(visible.kind == WITHHELD, visible.may_leave.is_none());
            visible.may_leave
        })
    };
    assert_eq!(clearances(1, &ruling(Ruling::Release)), [Some(true), None, None]);
    assert_eq!(clearances(2, &moved), [Some(false), Some(true), None]);
    assert_eq!(clearances(2, &moved), [Some(false), Some(true), None], "a retry");
    assert_eq!(clearances(3, &ruling(Ruling::Hold)), [None, Some(false), None]);
}

#[test]
fn destination_receives_permit_events_and_clearance_on_arrival() {
    let mut announcement = samples::announcement();
    announcement.terminal = "T1".parse().unwrap();
    let announced = Event::Announced {
        inspection: INSPECTION,
        announcement,
        findings: Vec::new(),
    };
    let sample = |kind: &str| {
        samples::visit_events()
            .into_iter()
            .find(|candidate| candidate.kind() == kind)
            .unwrap()
    };
    let mut arrived = sample("arrived");
    if let Event::Moved { amendment, .. } = &mut arrived {
        amendment.terminal = Some("T2".parse().unwrap());
    }
    let mut tracker = Whereabouts::from_announcement(&announced).unwrap();
    let steps = [
        (sample("move_permitted"), ["move_permitted", "move_permitted"]),
        (sample("permit_cancelled"), ["permit_cancelled", "permit_cancelled"]),
        (sample("move_permitted"), ["move_permitted", "move_permitted"]),
        (
            sample("agency_hold_applied"),
            ["clearance_changed false", "permit_cancelled"],
        ),
        (sample("routing_changed"), ["routing_changed", ""]),
        (sample("move_permitted"), ["move_permitted", "move_permitted"]),
        (sample("collected"), ["collected", ""]),
        (sample("move_started"), ["move_started", "move_started"]),
        (sample("agency_hold_applied"), ["clearance_changed false", ""]),
        (arrived, ["arrived false", "arrived false"]),
        (ruling(Ruling::Release), ["", "adjudicated true"]),
        (sample("move_started"), ["move_started", "move_started"]),
        (sample("visit_closed"), ["permit_cancelled", "visit_closed false"]),
    ];
    for (entry, (event, [expected_t1, expected_t2])) in (1..).map(EntryNo).zip(steps) {
        // A retry applies an event twice.
        for _ in 0..2 {
            tracker.apply(entry, &event);
            let received = ["T1", "T2", "T3"].map(terminal_reader).map(|reader| {
                let visible = encode_for(&reader, &event, tracker.custody(&reader, entry));
                assert!(!format!("{visible:?}").contains(SECRET));
                match visible.may_leave {
                    Some(may_leave) => format!("{} {may_leave}", visible.kind),
                    None => visible.kind.replace(WITHHELD, ""),
                }
            });
            assert_eq!(received, [expected_t1, expected_t2, ""], "{entry}");
        }
    }
    assert!(tracker.is_closed());
}

#[test]
fn collector_alarms_are_hidden_from_terminals() {
    let key = AlarmKey::Collector(samples::equipment());
    assert_eq!(terminal_reader("T1").redact_alarm(&key, pb::Alarm::default()), None);
    let cleared = Event::AlarmCleared { alarm: key };
    let visible = terminal_reader("T1").encode_event(EntryNo(3), &leaf(cleared), &[(INSPECTION, Custody::Own)]);
    assert_eq!(visible.kind, WITHHELD);
}

#[test]
fn terminal_sees_only_its_own_delivery_alarms_without_text() {
    let typed = pb::Alarm {
        facts: Some(pb::Detail::default()),
        latest_cause: Some(SECRET.to_owned()),
        ..Default::default()
    };
    for name in ["refused:T1", "undelivered:T1"] {
        let detail = |terminal_name| {
            terminal_reader(terminal_name)
                .redact_alarm(&name.parse().unwrap(), typed.clone())
                .map(|alarm| (alarm.detail, alarm.facts, alarm.latest_cause))
        };
        assert_eq!(
            ["T1", "T2"].map(detail),
            [Some((WITHHELD_TEXT.to_owned(), None, None)), None]
        );
    }
}

#[test]
fn only_customs_sees_the_visit_of_a_record_without_a_number() {
    let number = portcullis_domain::scan::placeholder_number(portcullis_domain::id::Digest::of(b"record"), 0);
    let mut case = samples::concluded_inspection(&Policy::initial());
    case.equipment = number.clone();
    let departed = Event::Departed {
        inspection: INSPECTION,
        equipment: number.clone(),
    };
    let alarm = Event::AlarmCleared {
        alarm: AlarmKey::Radiation(number),
    };
    for (role, expected) in [
        (Role::System, [false, false, false]),
        (Role::Operator, [false, false, true]),
        (Role::Officer, [true, true, true]),
    ] {
        let reader = reader(&[(role, None)]);
        let sees = |event: &Event| encode_for(&reader, event, Custody::Own).kind != WITHHELD;
        assert_eq!(
            [reader.lists(&case), sees(&departed), sees(&alarm)],
            expected,
            "{role:?}"
        );
    }
    case.equipment = "NOID1234565".parse().unwrap();
    assert!(reader(&[(Role::System, None)]).lists(&case));
}

#[test]
fn a_gate_can_tell_an_observed_container_from_a_released_one_and_sees_no_placeholder() {
    use pb::container_instruction::Action;
    use portcullis_domain::inspection::Stage;
    use portcullis_driver::{LedgerDriver, build};

    for (number, stage, expected) in [
        ("MSKU1234565", Stage::Observed, Some(Action::OwnProcedure)),
        ("MSKU1234565", Stage::Released, Some(Action::Leave)),
        ("NOID0123456789ABC", Stage::Released, None),
    ] {
        let mut port = LedgerDriver::at_version(portcullis_domain::version::Version::NEWEST);
        let announcement = build::announcement("MSKU1234565".parse().unwrap(), "T1", Default::default());
        let no = port.announce(announcement).unwrap();
        let mut case = Inspection::clone(&port.inspection(no));
        (case.equipment, case.stage) = (number.parse().unwrap(), stage);
        let action = |ledger: &Ledger| {
            crate::terminal::encode_container_instruction(ledger, &case, ledger.now()).map(|shown| shown.action())
        };
        assert_eq!(action(&port.ledger), expected);
        let frozen = port.ledger.clone_for_restore();
        assert_eq!(action(&frozen), expected.map(|_| Action::Wait));
    }
}

#[test]
fn a_guards_terminals_do_not_widen_a_role_that_reads_findings() {
    let observer = (Role::Observer, Some("T1"));
    assert_eq!(reader(&[observer, (Role::Guard, None)]), reader(&[observer]));
    assert_eq!(
        reader(&[(Role::Clerk, Some("T1")), (Role::Guard, None)]).terminals(),
        None
    );
}
