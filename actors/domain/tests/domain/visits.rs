//! Tests for container visits: visit boundaries, arrivals, permits, agency holds, bills of lading, collectors and
//! closures.

mod house_bills;
mod late;
mod month;
mod ordinary_work;
mod recovery;
mod rejections;
mod releases;
mod reports;

use std::collections::BTreeSet;

use macro_rules_attribute::apply;
use portcullis_domain::access::{Grant, Role};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::calls::{Progress, calls};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{
    ClusterCommand, DocumentCommand, ExternalBody, Revision, TargetingCommand, VisitCommand,
};
use portcullis_domain::document::MessageReference;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::ledger::Scope;
use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest, Party, PartyRole, Personal};
use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_domain::overdue::{Deadlines, alarm_changes};
use portcullis_domain::packed::PackedManifest;
use portcullis_domain::routing::{ArrivalMode, Bill, Direction, Routing, VesselCall};
use portcullis_domain::selection::{Channel, SelectionPolicy};
use portcullis_domain::targeting::{BinaryOp, Condition, Expr, Field, RuleSpec, UnaryOp};
use portcullis_domain::version::{Rule, Version};
use portcullis_domain::visit::{Agency, Closure, Collector, IdentityCheck, NqrStatus, StopKey, StopTarget};
use portcullis_driver::from_v4;
use proptest::prelude::*;

use crate::documents::{announcement, cuscar, goods, plan};
use crate::golden::damage;
use crate::selection::hit;
use crate::selection::port::{Done, NOTE, Port, SCANNING, id};

const BOX: &str = "MSKU1234565";
const SECOND: &str = "TCLU7654320";
const THIRD: &str = "TEMU3412100";
const COFFEE: &str = "090111";
const HOUR_MS: u64 = 3600 * 1000;
const DAY_MS: u64 = 24 * HOUR_MS;

fn selective(version: Version) -> Port {
    Port::at(version, Some(SelectionPolicy::with_budget(0)))
}

fn call(voyage: &str) -> Option<VesselCall> {
    Some(VesselCall {
        vessel_name: "Nordic Star".into(),
        voyage: voyage.into(),
        ..VesselCall::default()
    })
}

fn inbound(voyage: &str, manifest: Manifest) -> Manifest {
    let routing = Routing {
        direction: Some(Direction::Import),
        inbound: call(voyage),
        ..Routing::default()
    };
    Manifest { routing, ..manifest }
}

/// The cargo manifest of a voyage, with the bill `B-VOYAGE`.
fn manifest(voyage: &str) -> Manifest {
    let mut manifest = inbound(voyage, cuscar("M", COFFEE, 12));
    let reference = MessageReference::write(&[&format!("M{voyage}")], "LINE", Some(voyage));
    manifest.document.as_mut().unwrap().reference = Some(reference.into());
    manifest.routing.bills = vec![Bill {
        number: format!("B-{voyage}").parse().unwrap(),
        house: false,
    }];
    manifest
}

fn report(format: &str, routing: Routing) -> Manifest {
    let mut document = plan("R", 0).document.unwrap();
    document.format = format.into();
    Manifest {
        document: Some(document),
        routing,
        ..Manifest::default()
    }
}

fn discharge(voyage: &str) -> Manifest {
    let routing = Routing {
        inbound: call(voyage),
        arrived: Some(ArrivalMode::Discharge),
        ..Routing::default()
    };
    report("edifact/coarri/d95b", routing)
}

fn gate_in() -> Manifest {
    let routing = Routing {
        direction: Some(Direction::Export),
        arrived: Some(ArrivalMode::GateIn),
        ..Routing::default()
    };
    report("edifact/codeco/d95b", routing)
}

fn declaration(container: &str, terminal: &str, manifest: Manifest) -> ExternalBody {
    ExternalBody::Document(DocumentCommand::Declare {
        announcement: Announcement {
            equipment: id(container),
            terminal: terminal.parse().unwrap(),
            ..announcement(manifest)
        },
        revision: Revision::Original,
    })
}

fn send_at(port: &mut Port, container: &str, terminal: &str, manifest: Manifest) -> Stage {
    port.external("tos", declaration(container, terminal, manifest))
        .unwrap();
    port.settle(container)
}

fn send(port: &mut Port, container: &str, manifest: Manifest) -> Stage {
    send_at(port, container, "north", manifest)
}

/// Sends a document after departure. Since version 5, a document about the ended visit opens no inspection, so
/// selection is skipped.
fn send_late(port: &mut Port, manifest: Manifest) {
    port.external("tos", declaration(BOX, "north", manifest)).unwrap();
    if port.ledger.open_inspection(&id(BOX)).is_some() {
        port.settle(BOX);
    }
}

fn visit(port: &mut Port, by: &str, command: VisitCommand) -> Done {
    port.external(by, ExternalBody::Visit(command))
}

fn gate(port: &Port, container: &str) -> Vec<Blocker> {
    port.ledger.release_gate(&port.case(container))
}

fn has_finding(port: &Port, code: FindingCode) -> bool {
    port.case(BOX).findings.iter().any(|one| one.code == code)
}

fn alarms(port: &Port) -> Vec<String> {
    port.ledger.alarms().iter().map(|(key, _)| key.to_string()).collect()
}

fn exit(port: &mut Port, collector: Collector) -> Done {
    let (equipment, gate) = (id(BOX), "road".to_owned());
    let exit = VisitCommand::RecordExit {
        equipment,
        gate,
        collector,
    };
    visit(port, "gate", exit)
}

fn party(role: PartyRole, name: &str) -> Party {
    let identity = Personal::Open {
        salt: [3; 16],
        value: name.to_owned(),
    };
    Party { role, identity }
}

fn stop(agency: Agency, target: &str) -> StopKey {
    let target = match target.starts_with("B-") {
        true => StopTarget::Bill(target.parse().unwrap()),
        false => StopTarget::Container(id(target)),
    };
    StopKey { target, agency }
}

fn place(port: &mut Port, by: &str, key: &StopKey) -> Done {
    let key = key.clone();
    visit(port, by, VisitCommand::PlaceStop { key, note: NOTE })
}

fn lift(port: &mut Port, by: &str, key: &StopKey) -> Done {
    let (key, reason) = (key.clone(), "checked".to_owned());
    visit(port, by, VisitCommand::LiftStop { key, reason })
}

fn lift_twice(port: &mut Port, key: &StopKey) {
    assert_eq!(lift(port, "eva", key), Ok(Answer::AwaitsOfficer));
    assert_eq!(lift(port, "eva", key), Err(RefusalReason::OwnRuling));
    lift(port, "finn", key).unwrap();
}

fn permit(port: &mut Port, returns: bool) -> Done {
    let permit = VisitCommand::PermitMove {
        inspection: port.case(BOX).no,
        destination: "scanner".parse().unwrap(),
        within_ms: HOUR_MS,
        returns,
        reason: "external scan".to_owned(),
    };
    visit(port, "ana", permit)
}

fn close(port: &mut Port) -> Done {
    let (inspection, reason) = (port.case(BOX).no, "never collected".to_owned());
    visit(port, "ana", VisitCommand::Close { inspection, reason })
}

fn add_rule(port: &mut Port, condition: Expr) -> Done {
    let spec = RuleSpec {
        name: "route".parse().unwrap(),
        source: String::new(),
        condition: Condition::new(condition).unwrap(),
        action: Channel::Scan,
        sensors: Vec::new(),
        review_unknown: false,
        owner: "analyst".parse().unwrap(),
        from: None,
        until: None,
        note: NOTE,
    };
    port.targeting("analyst", TargetingCommand::AddRule(spec.into()))
}

fn equals(field: Field, text: &str) -> Expr {
    let (field, text) = (Expr::Field(field), Expr::String(text.to_owned()));
    Expr::Binary(BinaryOp::Equal, field.into(), text.into())
}

#[apply(from_v4!)]
fn a_later_voyage_opens_a_new_visit_with_a_new_draw_if_the_departure_was_never_reported(version: Version) {
    let mut other_vessel = inbound("2", plan("P2", 12));
    other_vessel.routing.inbound.as_mut().unwrap().vessel_name = "Baltic Dawn".into();
    // The first visit was either discharged or merely overdue. The container returns with a manifest or a stowage plan,
    // at the same or another terminal.
    for (discharged, terminal, next) in [
        (true, "north", manifest("2")),
        (false, "south", manifest("2")),
        (true, "south", other_vessel),
        (true, "north", discharge("2")),
        (true, "north", gate_in()),
    ] {
        let mut port = selective(version);
        assert_eq!(send(&mut port, BOX, manifest("1")), Stage::Released);
        match discharged {
            true => assert_eq!(send(&mut port, BOX, discharge("1")), Stage::Released),
            false => port.wait(35 * DAY_MS),
        }
        let first = port.case(BOX);
        let body = declaration(BOX, terminal, next.clone());
        assert_eq!(
            port.ledger.scopes_of(&body),
            [Scope::Terminal(terminal.parse().unwrap())]
        );
        let stage = send_at(&mut port, BOX, terminal, next.clone());
        let second = port.case(BOX);
        assert!(second.no > first.no && has_finding(&port, FindingCode::DepartureUnreported));
        match next.goods.is_empty() {
            true => assert_eq!((stage, gate(&port, BOX)), (Stage::Profiled, vec![Blocker::Manifest])),
            false => assert_eq!(
                second
                    .targeting
                    .selection
                    .as_ref()
                    .unwrap()
                    .draw
                    .as_ref()
                    .unwrap()
                    .visit,
                second.no
            ),
        }
        assert_eq!(
            alarms(&port).len(),
            usize::from(terminal != "north"),
            "an alarm is raised only if another terminal ends the visit"
        );
        let closed = port.rebuilt(first.no);
        assert_eq!(
            (closed.stage, closed.visit.closure.as_deref()),
            (Stage::Departed, Some(&Closure::LaterVisit))
        );
        port.check();
    }
}

#[apply(from_v4!)]
fn another_voyage_takes_no_container_out_of_its_controls(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    send(&mut port, BOX, discharge("1"));
    port.refer(BOX, Channel::Examination).unwrap();
    let held = port.case(BOX).no;
    assert_eq!(
        port.ledger.scopes_of(&declaration(BOX, "south", manifest("2"))).len(),
        2
    );
    assert_eq!(
        (send(&mut port, BOX, manifest("2")), port.case(BOX).no),
        (Stage::Queued, held)
    );
    assert_eq!(
        gate(&port, BOX),
        [Blocker::Contradiction, Blocker::Scan, Blocker::Examination]
    );
    // A gate-in proves that the container had left the terminal.
    send(&mut port, BOX, gate_in());
    assert_eq!((port.case(BOX).no, alarms(&port)), (held, vec![format!("exit:{BOX}")]));
    port.check();
}

#[apply(from_v4!)]
fn neither_a_partners_manifest_nor_another_terminals_gate_ends_a_visit(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    send(&mut port, BOX, discharge("1"));
    let no = port.case(BOX).no;
    assert_eq!(port.ledger.scopes_of(&declaration(BOX, "south", gate_in())).len(), 2);
    let mut partners = manifest("X7");
    let reference = MessageReference::write(&["M"], "PARTNER", Some("X7"));
    partners.document.as_mut().unwrap().reference = Some(reference.into());
    send(&mut port, BOX, partners);
    assert_eq!(port.case(BOX).no, no);
    port.check();
}

#[apply(from_v4!)]
fn a_discharge_from_another_vessel_right_after_a_departure_opens_a_visit(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    port.depart(BOX).unwrap();
    assert_eq!(send_at(&mut port, BOX, "south", discharge("2")), Stage::Profiled);
}

#[apply(from_v4!)]
fn a_move_is_watched_despite_a_late_discharge_report_and_closing_it_raises_an_alarm(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    port.refer(BOX, Channel::Scan).unwrap();
    permit(&mut port, false).unwrap();
    exit(&mut port, Collector::default()).unwrap();
    send(&mut port, BOX, discharge("1"));
    assert!(port.case(BOX).visit.is_in_transit());
    close(&mut port).unwrap();
    assert_eq!(alarms(&port), [format!("alone:{BOX}")]);
    port.check();
}

#[apply(from_v4!)]
fn a_bill_that_follows_a_find_stops_its_containers_and_a_seizure_ends_no_other_agencys_hold(version: Version) {
    let mut port = selective(version);
    send(&mut port, SECOND, manifest("1"));
    send(&mut port, BOX, cuscar("no bill", COFFEE, 12));
    port.refer(BOX, Channel::Examination).unwrap();
    port.examine(BOX, true).unwrap();
    port.rule(BOX, Ruling::Seize).unwrap();
    send(&mut port, BOX, manifest("1"));
    assert_eq!(gate(&port, SECOND), [Blocker::RelatedFind]);
    place(&mut port, "eva", &stop(Agency::Police, BOX)).unwrap();
    let (inspection, reason) = (port.case(BOX).no, "to the depot".to_owned());
    let removal = port.external("ben", ExternalBody::AuthorizeRemoval { inspection, reason });
    assert_eq!(
        (removal, port.depart(BOX)),
        (Err(RefusalReason::ControlOutstanding), Err(RefusalReason::NotReleased))
    );
    port.check();
}

#[apply(from_v4!)]
fn a_pending_ruling_outlasts_a_discharge_and_unread_text_in_an_unchanged_amendment_counts(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    let amend = ExternalBody::Amend {
        equipment: id(BOX),
        amendment: Default::default(),
        declaration: Some(manifest("1").into()),
        replaces: None,
        findings: vec![Finding::new(
            FindingCode::TextUnread,
            "FTX",
            "segment 7 was not screened",
        )],
    };
    port.external("tos", amend).unwrap();
    assert_eq!(gate(&port, BOX), [Blocker::UnreadText]);
    port.refer(BOX, Channel::Examination).unwrap();
    port.examine(BOX, true).unwrap();
    let release = ExternalBody::Decide {
        inspection: port.case(BOX).no,
        ruling: Ruling::Release,
        reason: "a permitted quantity".to_owned(),
        facts: port.case(BOX).facts(),
        alone: false,
        salt: [7; 16],
    };
    assert_eq!(port.external("ana", release.clone()), Ok(Answer::AwaitsOfficer));
    send(&mut port, BOX, discharge("1"));
    port.external("ben", release).unwrap();
    assert_eq!(port.stage(BOX), Stage::Released);
    port.check();
}

#[apply(from_v4!)]
fn a_refused_announcement_leaves_the_earlier_visit_open(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    send(&mut port, BOX, discharge("1"));
    let (before, entries) = (port.case(BOX), port.leaves.len());
    let too_large = Manifest {
        goods: vec![GoodsItem::default(); 1000],
        ..manifest("2")
    };
    let refused = port.external("tos", declaration(BOX, "north", too_large));
    assert_eq!(refused, Err(RefusalReason::InvalidArgument));
    assert_eq!((port.case(BOX), port.leaves.len()), (before, entries));
    port.check();
}

#[apply(from_v4!)]
fn a_container_rolled_to_another_terminal_keeps_its_inspection_and_meets_the_rules_again(version: Version) {
    let mut port = selective(version);
    add_rule(&mut port, equals(Field::Voyage, "2")).unwrap();
    assert_eq!(send(&mut port, BOX, manifest("1")), Stage::Released);
    let no = port.case(BOX).no;
    assert_eq!(send_at(&mut port, BOX, "south", manifest("2")), Stage::Queued);
    let case = port.case(BOX);
    assert_eq!(
        (case.no, case.terminal.as_str(), case.routing().inbound),
        (no, "south", call("2"))
    );
    port.check();
}

#[apply(from_v4!)]
fn a_partners_voyage_number_and_a_loading_order_belong_to_the_same_visit(version: Version) {
    let mut port = selective(version);
    add_rule(&mut port, equals(Field::Direction, "transhipment")).unwrap();
    send(&mut port, BOX, manifest("1"));
    let no = port.case(BOX).no;
    port.wait(20 * DAY_MS);
    assert_eq!(send(&mut port, BOX, inbound("X7", plan("P", 12))), Stage::Released);
    assert_eq!(send(&mut port, BOX, discharge("X7")), Stage::Released);
    let loading = Routing {
        direction: Some(Direction::Export),
        outbound: call("9"),
        ..Routing::default()
    };
    assert_eq!(
        send(&mut port, BOX, report("edifact/coprar/d95b", loading)),
        Stage::Queued
    );
    assert_eq!(port.case(BOX).no, no);
    let calls = calls(&port.ledger, |_| true);
    let each = calls.iter().map(|one| {
        (
            one.call.voyage.as_str(),
            one.containers[0].outbound,
            one.containers[0].progress,
        )
    });
    assert_eq!(
        Vec::from_iter(each),
        [("9", true, Progress::Selected), ("X7", false, Progress::Selected)]
    );
    port.check();
}

#[apply(from_v4!)]
fn an_arrival_makes_a_container_available_and_a_returning_empty_or_a_late_report_opens_no_visit(version: Version) {
    let mut port = selective(version);
    let at_sea = Announcement {
        ready_at: Some(port.ledger.now().plus_millis(5 * DAY_MS)),
        ..announcement(manifest("1"))
    };
    port.external("tos", ExternalBody::Announce(at_sea)).unwrap();
    send(&mut port, BOX, discharge("1"));
    assert!(port.case(BOX).ready_at <= port.ledger.now());
    assert_eq!(port.withdraw(BOX), Err(RefusalReason::WrongStage));
    port.depart(BOX).unwrap();
    for report in [
        discharge("1"),
        Manifest {
            empty: true,
            ..gate_in()
        },
    ] {
        let is_filed = !report.empty && port.ledger.holds(Rule::ReportsAreReconciled);
        match port.external("tos", declaration(BOX, "north", report)).unwrap() {
            Answer::Announced { stage, .. } if is_filed => assert_eq!(stage, Stage::Departed),
            answer => assert_eq!((answer, is_filed), (Answer::Done, false)),
        }
        assert_eq!(port.ledger.open_inspection(&id(BOX)), None);
    }
    assert_eq!(
        (send(&mut port, BOX, gate_in()), gate(&port, BOX)),
        (Stage::Profiled, vec![Blocker::Manifest])
    );
    assert_eq!(port.case(BOX).routing().direction, Some(Direction::Export));
    port.check();
}

#[apply(from_v4!)]
fn a_planned_empty_that_is_reported_full_needs_a_manifest_and_a_review(version: Version) {
    for mass in [None, Some(12_000_000)] {
        let mut port = selective(version);
        let empty = Manifest {
            empty: true,
            ..inbound("1", plan("P", 0))
        };
        assert_eq!(send(&mut port, BOX, empty), Stage::Released);
        let mut full = discharge("1");
        (full.routing.full, full.gross_mass_g) = (true, mass);
        send(&mut port, BOX, full);
        assert_eq!(gate(&port, BOX), [Blocker::Contradiction, Blocker::Manifest]);
        assert!(port.rule(BOX, Ruling::Release).is_err());
        assert_eq!(send(&mut port, BOX, manifest("1")), Stage::UnderReview);
        port.check();
    }
}

#[apply(from_v4!)]
fn a_contradiction_after_a_normal_departure_raises_an_alarm_and_the_next_voyage_does_not(version: Version) {
    for (voyage, expected) in [("1", vec![format!("late:{BOX}")]), ("2", vec![])] {
        let mut port = selective(version);
        send(&mut port, BOX, manifest("1"));
        port.depart(BOX).unwrap();
        let mut rifles = manifest(voyage);
        rifles.goods[0].commodity_code = "930330".into();
        send_late(&mut port, rifles);
        let is_filed = voyage == "1" && port.ledger.holds(Rule::ReportsAreReconciled);
        assert_eq!(port.ledger.open_inspection(&id(BOX)).is_none(), is_filed);
        assert_eq!(alarms(&port), expected);
        port.check();
    }
}

#[apply(from_v4!)]
fn cargo_for_another_port_and_unread_text_are_not_released(version: Version) {
    let mut port = selective(version);
    let mut on_board = manifest("1");
    on_board.routing.direction = Some(Direction::RemainingOnBoard);
    assert_eq!(send(&mut port, SECOND, on_board), Stage::UnderReview);
    assert_eq!(gate(&port, SECOND), [Blocker::OtherPort]);

    let unread = |manifest| Announcement {
        findings: vec![Finding::new(
            FindingCode::TextUnread,
            "FTX",
            "segment 7 was not screened",
        )],
        ..announcement(manifest)
    };
    let other_party = Manifest {
        parties: vec![party(PartyRole::Notify, "Zarvenko Shipping")],
        ..manifest("1")
    };
    // None of these documents becomes a declaration, but the ledger must still account for their content.
    for later in [unread(manifest("1")), unread(plan("P", 12)), announcement(other_party)] {
        let mut port = selective(version);
        assert_eq!(send(&mut port, BOX, manifest("1")), Stage::Released);
        let is_screened = later.findings.is_empty() && port.ledger.holds(Rule::ReportsAreReconciled);
        port.external("tos", ExternalBody::Announce(later)).unwrap();
        if is_screened {
            // The additional party is stored in a report. As with a watch list imported later, the release remains
            // valid until the selector finds a hit.
            assert!(port.case(BOX).documents().any(|one| !one.parties.is_empty()));
            assert_eq!((port.settle(BOX), gate(&port, BOX)), (Stage::Released, vec![]));
            assert_eq!(port.select(BOX, hit()), Stage::UnderReview);
            port.check();
            continue;
        }
        assert_eq!(
            (port.settle(BOX), gate(&port, BOX)),
            (Stage::UnderReview, vec![Blocker::UnreadText])
        );
        port.rule(BOX, Ruling::Release).unwrap();
        port.check();
    }
}

#[apply(from_v4!)]
fn a_plans_description_that_the_manifest_replaces_is_reported_in_either_order(version: Version) {
    let mut cars = plan("P", 12);
    cars.goods = vec![GoodsItem {
        description: "USED CARS".into(),
        ..GoodsItem::default()
    }];
    for documents in [[cars.clone(), manifest("1")], [manifest("1"), cars]] {
        let mut port = selective(version);
        for document in documents {
            send(&mut port, BOX, document);
        }
        // Since version 5 the stowage plan is stored and screened, so no element is unused.
        let kept = port.ledger.holds(Rule::ReportsAreReconciled);
        let names_cars = |one: &PackedManifest| one.goods.iter().any(|item| item.description == "USED CARS");
        assert!(!kept || port.case(BOX).documents().any(names_cars));
        assert_eq!(has_finding(&port, FindingCode::ElementUnused), !kept);
    }
}

#[apply(from_v4!)]
fn equal_lots_of_two_declarants_or_on_two_bills_add_up(version: Version) {
    let lot = |number: &str, declarant: &str| Manifest {
        parties: vec![party(PartyRole::Declarant, declarant)],
        ..goods("wco-dm/3.6", number, COFFEE, 9, "BR")
    };
    let mut other_bill = inbound("1", cuscar("M2", COFFEE, 12));
    other_bill.document.as_mut().unwrap().reference = Some(MessageReference::write(&["M2"], "LINE", Some("1")).into());
    other_bill.routing.bills = manifest("7").routing.bills;
    for (documents, tonnes) in [
        (vec![lot("K-3", "A"), lot("R-88", "B"), lot("R-88", "B")], 18),
        (vec![lot("K-3", "A"), lot("MRN-1", "A")], 9),
        (vec![plan("P", 14), lot("K-3", "A"), lot("R-88", "B")], 18),
        (vec![manifest("1"), other_bill], 24),
    ] {
        let mut port = selective(version);
        for document in documents {
            send(&mut port, BOX, document);
        }
        assert_eq!(port.case(BOX).manifest.declared_mass_g(), Some(tonnes * 1_000_000));
        assert_eq!(port.stage(BOX), Stage::Released);
    }
}

#[apply(from_v4!)]
fn each_agency_lifts_its_own_hold_and_the_last_one_restores_the_release(version: Version) {
    let mut port = selective(version);
    for (name, role) in [("person/cop", Role::Police), ("person/officer", Role::Officer)] {
        let grant = Grant {
            name: name.parse().unwrap(),
            role,
            terminal: None,
        };
        let reason = "works here".to_owned();
        port.external("admin", ExternalBody::GrantRole { grant, reason })
            .unwrap();
    }
    let (food, police) = (stop(Agency::FoodSafety, BOX), stop(Agency::Police, BOX));
    place(&mut port, "eva", &food).unwrap();
    assert_eq!(
        (send(&mut port, BOX, manifest("1")), gate(&port, BOX)),
        (Stage::UnderReview, vec![Blocker::Stop])
    );
    place(&mut port, "person/cop", &police).unwrap();
    assert_eq!(port.rule(BOX, Ruling::Release), Err(RefusalReason::ControlOutstanding));
    for other in ["person/cop", "person/officer"] {
        assert_eq!(lift(&mut port, other, &food), Err(RefusalReason::OtherAgency));
    }
    let customs = stop(Agency::Customs, BOX);
    assert_eq!(
        place(&mut port, "person/cop", &customs),
        Err(RefusalReason::OtherAgency)
    );
    lift_twice(&mut port, &food);
    assert_eq!(port.depart(BOX), Err(RefusalReason::NotReleased));
    lift_twice(&mut port, &police);
    assert_eq!(port.stage(BOX), Stage::Released);
    assert_eq!(port.leaves.last().unwrap().event.clearance(), Some(true));
    // A customs watch-list hit still blocks release after the other agency lifts its hold.
    place(&mut port, "eva", &food).unwrap();
    port.select(BOX, hit());
    lift_twice(&mut port, &food);
    assert_eq!(port.stage(BOX), Stage::UnderReview);
    port.check();
}

#[apply(from_v4!)]
fn a_hold_on_a_bill_stops_its_containers_whenever_and_however_they_are_announced(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    send(&mut port, THIRD, manifest("2"));
    let key = stop(Agency::Customs, "B-1");
    place(&mut port, "ana", &key).unwrap();
    send(&mut port, SECOND, manifest("1"));
    port.withdraw(BOX).unwrap();
    send(&mut port, BOX, cuscar("without its bill", COFFEE, 12));
    let gates = |port: &Port| [BOX, SECOND, THIRD].map(|one| gate(port, one).contains(&Blocker::Stop));
    assert_eq!(gates(&port), [true, true, false]);
    port.check();
    lift_twice(&mut port, &key);
    assert_eq!((gates(&port), port.stage(SECOND)), ([false; 3], Stage::Released));
    port.check();
    // Re-derivation fails if the log omits the hold on one of the containers.
    let mut forged = port.leaves.clone();
    let applied = forged
        .iter()
        .position(|leaf| matches!(leaf.event, Event::StopApplied { .. }));
    forged.remove(applied.unwrap());
    assert!(
        crate::replay::rederive(&forged)
            .unwrap_err()
            .contains("requires the entry agency_hold_applied")
    );
}

#[apply(from_v4!)]
fn a_find_stops_the_other_containers_of_its_bill_until_an_officer_has_seen_to_each(version: Version) {
    let mut port = selective(version);
    for container in [BOX, SECOND] {
        send(&mut port, container, manifest("1"));
    }
    port.refer(BOX, Channel::Examination).unwrap();
    port.examine(BOX, true).unwrap();
    assert_eq!(
        (port.stage(SECOND), gate(&port, SECOND)),
        (Stage::Held, vec![Blocker::RelatedFind])
    );
    port.rule(SECOND, Ruling::Release).unwrap();
    port.rule(BOX, Ruling::Seize).unwrap();
    assert_eq!(
        send(&mut port, SECOND, discharge("1")),
        Stage::Released,
        "a seizure must not count as a new find"
    );
    assert_eq!(send(&mut port, THIRD, manifest("1")), Stage::UnderReview);
    port.rule(THIRD, Ruling::Hold).unwrap();
    port.examine(THIRD, true).unwrap();
    assert_eq!(port.stage(SECOND), Stage::Held, "a second find stops it again");
    port.check();
}

#[apply(from_v4!)]
fn a_permit_moves_a_held_container_there_and_back_and_only_a_missing_arrival_raises_an_alarm(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    send(&mut port, BOX, discharge("1"));
    port.refer(BOX, Channel::Scan).unwrap();
    let inspection = port.case(BOX).no;
    permit(&mut port, true).unwrap();
    for destination in ["scanner", "north"] {
        for _ in 0..2 {
            assert_eq!(exit(&mut port, Collector::default()), Ok(Answer::Moving { inspection }));
        }
        let deadlines = Deadlines {
            manifest_ms: DAY_MS,
            storage_ms: DAY_MS,
        };
        let due = |port: &Port, ms| alarm_changes(&port.ledger, deadlines, port.ledger.now().plus_millis(ms));
        assert_eq!(due(&port, HOUR_MS - 1000), []);
        let late = due(&port, 2 * HOUR_MS);
        assert!(matches!(
            &late[..],
            [ClusterCommand::RaiseAlarm {
                alarm: AlarmKey::Transit(_),
                ..
            }]
        ));
        assert_eq!(
            port.ledger.scopes_of(&declaration(BOX, destination, gate_in())).len(),
            1
        );
        send_at(&mut port, BOX, destination, gate_in());
        let case = port.case(BOX);
        assert_eq!((case.no, case.terminal.as_str()), (inspection, destination));
        assert_eq!(
            (gate(&port, BOX), due(&port, 2 * HOUR_MS)),
            (vec![Blocker::Scan], vec![])
        );
    }
    assert_eq!(
        (alarms(&port), port.case(BOX).routing().direction),
        (vec![], Some(Direction::Import))
    );
    // The permit has been consumed. A new permit is cancelled by a hold.
    assert_eq!(port.case(BOX).visit.permit, None);
    permit(&mut port, false).unwrap();
    port.hold(BOX).unwrap();
    assert!(matches!(
        exit(&mut port, Collector::default()),
        Ok(Answer::Exit { free: false, .. })
    ));
    port.check();
}

#[apply(from_v4!)]
fn a_collector_is_logged_sealed_and_a_failed_check_or_a_hit_raises_an_alarm_even_after_the_exit(version: Version) {
    let driver = Collector {
        parties: vec![party(PartyRole::Driver, "Jonna Brellik")],
        identity_check: IdentityCheck::Passed,
        ..Collector::default()
    };
    let suspects = [
        Collector {
            identity_check: IdentityCheck::Failed,
            ..driver.clone()
        },
        Collector {
            listed_on: vec!["un".parse().unwrap()],
            ..driver.clone()
        },
        Collector {
            unscreened: true,
            ..driver.clone()
        },
    ];
    for suspect in suspects {
        let mut port = selective(version);
        send(&mut port, BOX, manifest("1"));
        let no = port.case(BOX).no;
        assert!(matches!(
            exit(&mut port, driver.clone()),
            Ok(Answer::Exit { free: true, .. })
        ));
        assert_eq!(alarms(&port), [""; 0]);
        exit(&mut port, suspect).unwrap();
        assert_eq!(alarms(&port), [format!("collector:{BOX}")]);
        assert_eq!(port.rebuilt(no).visit.collectors.len(), 2);
        let names = |leaf: &Leaf| leaf.bytes().windows(7).any(|part| part == b"Brellik");
        assert!(!port.leaves.iter().any(names));
        port.check();
    }
}

#[apply(from_v4!)]
fn closing_a_visit_releases_nothing_and_the_next_one_inherits_its_controls(version: Version) {
    let mut port = selective(version);
    send(&mut port, BOX, manifest("1"));
    send(&mut port, BOX, discharge("1"));
    port.select(BOX, hit());
    let no = port.case(BOX).no;
    close(&mut port).unwrap();
    assert_eq!(
        (port.rebuilt(no).stage, alarms(&port)),
        (Stage::Closed, vec![format!("alone:{BOX}")])
    );
    send(&mut port, BOX, manifest("2"));
    assert!(gate(&port, BOX).contains(&Blocker::WatchlistHit));
    port.refer(BOX, Channel::Examination).unwrap();
    port.examine(BOX, true).unwrap();
    assert_eq!(close(&mut port), Err(RefusalReason::WrongStage));
    port.check();
}

#[apply(from_v4!)]
fn a_cluster_of_version_3_takes_a_manifest_without_its_routing_and_no_rule_about_it(version: Version) {
    let mut port = Port::without_budget(Version::V3);
    let in_bills = Expr::Unary(UnaryOp::InBills, Expr::String("b-1".to_owned()).into());
    assert_eq!(
        add_rule(&mut port, in_bills.clone()),
        Err(RefusalReason::VersionNotActive)
    );
    let routed = Manifest {
        parties: vec![party(PartyRole::Consignee, "Nordlicht")],
        ..manifest("1")
    };
    let refused = port.external("tos", declaration(BOX, "north", routed.clone()));
    assert_eq!(refused, Err(RefusalReason::VersionNotActive));
    let mut body = port.commands.last().unwrap().body.clone();
    body.word_findings_for(Version::V3);
    assert_eq!(body.needs(), Version::V3);

    let mut port = selective(version);
    add_rule(&mut port, in_bills).unwrap();
    assert_eq!(send(&mut port, BOX, routed), Stage::Queued);
    assert_eq!(send(&mut port, SECOND, manifest("2")), Stage::Released);
}

#[apply(from_v4!)]
fn commands_leaves_and_state_of_visits_have_the_bytes_they_always_had(version: Version) {
    let mut port = selective(version);
    let (first_command, first_leaf) = (port.commands.len(), port.leaves.len());
    for container in [BOX, SECOND] {
        send(&mut port, container, manifest("1"));
    }
    let arrival = VisitCommand::RecordArrival {
        equipment: id(BOX),
        terminal: "north".parse().unwrap(),
        mode: ArrivalMode::Discharge,
    };
    visit(&mut port, "tos", arrival).unwrap();
    let key = stop(Agency::Police, "B-1");
    place(&mut port, "eva", &key).unwrap();
    lift_twice(&mut port, &key);
    port.refer(SECOND, Channel::Examination).unwrap();
    port.examine(SECOND, true).unwrap();
    permit(&mut port, true).unwrap();
    let (inspection, reason) = (port.case(BOX).no, "no truck".to_owned());
    visit(&mut port, "ana", VisitCommand::CancelPermit { inspection, reason }).unwrap();
    permit(&mut port, false).unwrap();
    let collector = Collector {
        parties: vec![party(PartyRole::Haulier, "Vantrel Transport")],
        identity_check: IdentityCheck::Passed,
        ..Collector::default()
    };
    exit(&mut port, collector).unwrap();
    close(&mut port).unwrap();
    place(&mut port, "eva", &stop(Agency::FoodSafety, SECOND)).unwrap();
    let (inspection, status) = (port.case(SECOND).no, NqrStatus::Alarm);
    visit(&mut port, "ana", VisitCommand::ReportNqr { inspection, status }).unwrap();
    port.check();

    let mut tags = BTreeSet::new();
    let is_new = |leaf: &&Leaf| to_bytes(&leaf.event)[0] >= 140 && tags.insert(to_bytes(&leaf.event)[0]);
    let leaves = port.leaves[first_leaf..].iter().filter(is_new);
    let leaves = Vec::from_iter(leaves.map(|leaf| (leaf.event.kind().to_owned(), leaf.clone())));
    port.compare_golden(Version::V4, "visit-leaves.hex", &leaves);
    for (name, leaf) in &leaves {
        damage::<Leaf>(name, &leaf.bytes());
    }
    let commands = port.commands[first_command..]
        .iter()
        .filter(|one| one.body.needs() == Version::V4);
    let commands = Vec::from_iter(
        (0..)
            .zip(commands)
            .map(|(at, one)| (format!("command-{at}"), one.clone())),
    );
    port.compare_golden(Version::V4, "visit-commands.hex", &commands);
    port.compare_golden(
        Version::V4,
        "visit.hex",
        &[("visit".to_owned(), port.case(SECOND).visit.clone())],
    );
}

/// Each step waits a few hours, then sends one of a vessel call's documents for a subset of its containers. Selection
/// may or may not run before the next step.
#[apply(from_v4!)]
fn the_documents_of_a_call_give_the_same_controls_in_any_order(version: Version) {
    let config = ProptestConfig::with_cases(48);
    proptest!(config, |(
        steps in prop::collection::vec((0..4_usize, 1..8_usize, 0..12_u64, any::<bool>()), 0..6)
            .prop_map(|repeats| [Vec::from_iter((0..4).map(|one| (one, 7, 1, one % 2 == 0))), repeats].concat())
            .prop_shuffle()
    )| {
        let containers = [BOX, SECOND, THIRD];
        let mut port = selective(version);
        // Only the plan names the port of loading. The second container's plan contradicts its manifest.
        add_rule(&mut port, equals(Field::LoadingPort, "ECGYE")).unwrap();
        let planned = |container| {
            let mut plan = inbound("1", plan("P", if container == SECOND { 30 } else { 12 }));
            plan.routing.loading_port = if container == THIRD { "ECGYE" } else { "BRSSZ" }.into();
            plan
        };
        let (mut declared, mut opened) = ([false; 3], BTreeSet::<InspectionNo>::new());
        for (document, which, hours, acts) in steps {
            port.wait(hours * HOUR_MS);
            for (at, container) in containers.into_iter().enumerate().filter(|(at, _)| which >> at & 1 == 1) {
                let body = match document {
                    0 => declaration(container, "north", planned(container)),
                    1 => declaration(container, "north", manifest("1")),
                    2 => declaration(container, "north", discharge("1")),
                    _ => declaration(container, "north", report("edifact/coprar/d95b", inbound("1", Manifest::default()).routing)),
                };
                port.external("tos", body).unwrap();
                declared[at] |= document == 1;
                if acts {
                    port.settle(container);
                }
                opened.insert(port.case(container).no);
                prop_assert!(declared[at] || !gate(&port, container).is_empty());
            }
        }
        let stages = containers.map(|container| port.settle(container));
        prop_assert_eq!((stages, opened.len()), ([Stage::Released, Stage::UnderReview, Stage::Queued], 3));
        prop_assert_eq!(port.pass(THIRD, SCANNING), Ok(Stage::Released));
        let calls = calls(&port.ledger, |_| true);
        prop_assert!(calls.len() == 1 && calls[0].containers.iter().all(|one| !one.expected));
        port.check();
    });
}
