//! Tests for container visits: visit boundaries, arrivals, permits, agency holds, bills of lading, collectors and
//! closures.
//!
//! A visit is one stay of a container at the port. A collector is a driver or haulier who picks the container up. A
//! stop is a hold that an agency places on a container or a bill, and a find is contraband discovered in an
//! examination.

mod awaited;
mod bills;
mod bulk_operations;
mod free_text;
mod growth;
mod house_bills;
mod late;
mod load_changes;
mod month;
mod recovery;
mod rejections;
mod releases;
mod reports;
mod retraction;
mod way_out;

use std::collections::BTreeSet;

use portcullis_domain::access::{Grant, Role};
use portcullis_domain::alarm::AlarmKey;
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
use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest, Party, PartyRole, Personal};
use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_domain::packed::PackedManifest;
use portcullis_domain::routing::{ArrivalMode, Bill, Direction, Routing, VesselCall};
use portcullis_domain::selection::{Channel, SelectionPolicy};
use portcullis_domain::targeting::{BinaryOp, Condition, Expr, Field, RuleSpec, UnaryOp};
use portcullis_domain::version::Version;
use portcullis_domain::visit::{Agency, Closure, Collector, IdentityCheck, NqrStatus, StopKey, StopTarget};
use portcullis_ledger::Scope;
use portcullis_ledger::calls::{ClearanceProgress, vessel_calls};
use portcullis_ledger::overdue::{Deadlines, alarm_changes};
use proptest::prelude::*;

use crate::documents::{announcement, cuscar, goods_document, stowage_plan};
use crate::golden::assert_strict_decoding;
use crate::selection::port::{CommandResult, NOTE, Port, SCANNING_LANE, id};
use crate::selection::watchlist_hit_inputs;

const CONTAINER: &str = "MSKU1234565";
const CONTAINER_2: &str = "TCLU7654320";
const CONTAINER_3: &str = "TEMU3412100";
const COFFEE: &str = "090111";
const HOUR_MS: u64 = 3600 * 1000;
const DAY_MS: u64 = 24 * HOUR_MS;

fn port_without_scan_budget(version: Version) -> Port {
    Port::at_version(version, Some(SelectionPolicy::with_budget(0)))
}

fn vessel_call(voyage: &str) -> Option<VesselCall> {
    Some(VesselCall {
        vessel_name: "Nordic Star".into(),
        voyage: voyage.into(),
        ..VesselCall::default()
    })
}

fn inbound(voyage: &str, manifest: Manifest) -> Manifest {
    let routing = Routing {
        direction: Some(Direction::Import),
        inbound: vessel_call(voyage),
        ..Routing::default()
    };
    Manifest { routing, ..manifest }
}

/// Returns the cargo manifest of a voyage. Its bill of lading is named after the voyage: `B-1` for voyage 1.
fn manifest(voyage: &str) -> Manifest {
    let mut manifest = inbound(voyage, cuscar("M", COFFEE, 12));
    let reference = MessageReference::format(&[&format!("M{voyage}")], "LINE", Some(voyage));
    manifest.document.as_mut().unwrap().reference = Some(reference.into());
    manifest.routing.bills = vec![Bill {
        number: format!("B-{voyage}").parse().unwrap(),
        house: false,
    }];
    manifest
}

fn report(format: &str, routing: Routing) -> Manifest {
    let mut document = stowage_plan("R", 0).document.unwrap();
    document.format = format.into();
    Manifest {
        document: Some(document),
        routing,
        ..Manifest::default()
    }
}

fn discharge(voyage: &str) -> Manifest {
    let routing = Routing {
        inbound: vessel_call(voyage),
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

fn send_at_terminal(port: &mut Port, container: &str, terminal: &str, manifest: Manifest) -> Stage {
    port.external("tos", declaration(container, terminal, manifest))
        .unwrap();
    port.profile_and_select(container)
}

/// Sends a document at the north terminal, runs selection, and returns the container's stage.
fn send(port: &mut Port, container: &str, manifest: Manifest) -> Stage {
    send_at_terminal(port, container, "north", manifest)
}

/// Sends a document after departure. A document about the ended visit opens no inspection, so
/// selection is skipped.
fn send_late(port: &mut Port, manifest: Manifest) {
    port.external("tos", declaration(CONTAINER, "north", manifest)).unwrap();
    if port.ledger.open_inspection(&id(CONTAINER)).is_some() {
        port.profile_and_select(CONTAINER);
    }
}

fn visit_command(port: &mut Port, principal: &str, command: VisitCommand) -> CommandResult {
    port.external(principal, ExternalBody::Visit(command))
}

fn blockers(port: &Port, container: &str) -> Vec<Blocker> {
    port.ledger.release_blockers(&port.case(container))
}

fn has_finding(port: &Port, code: FindingCode) -> bool {
    port.case(CONTAINER).findings.iter().any(|finding| finding.code == code)
}

fn alarms(port: &Port) -> Vec<String> {
    port.ledger.alarms().iter().map(|(key, _)| key.to_string()).collect()
}

fn record_exit(port: &mut Port, collector: Collector) -> CommandResult {
    let (equipment, gate) = (id(CONTAINER), "road".to_owned());
    let exit = VisitCommand::RecordExit {
        equipment,
        gate,
        collector,
    };
    visit_command(port, "gate", exit)
}

fn party(role: PartyRole, name: &str) -> Party {
    let identity = Personal::Open {
        salt: [3; 16],
        value: name.to_owned(),
    };
    Party { role, identity }
}

fn stop_key(agency: Agency, target: &str) -> StopKey {
    let target = match target.starts_with("B-") {
        true => StopTarget::Bill(target.parse().unwrap()),
        false => StopTarget::Container(id(target)),
    };
    StopKey { target, agency }
}

fn place_stop(port: &mut Port, officer: &str, key: &StopKey) -> CommandResult {
    let key = key.clone();
    visit_command(port, officer, VisitCommand::PlaceStop { key, note: NOTE })
}

fn lift_stop(port: &mut Port, officer: &str, key: &StopKey) -> CommandResult {
    let (key, reason) = (key.clone(), "checked".to_owned());
    visit_command(port, officer, VisitCommand::LiftStop { key, reason })
}

fn lift_with_two_officers(port: &mut Port, key: &StopKey) {
    assert_eq!(lift_stop(port, "eva", key), Ok(Answer::AwaitsOfficer));
    assert_eq!(lift_stop(port, "eva", key), Err(RefusalReason::OwnRuling));
    lift_stop(port, "finn", key).unwrap();
}

fn permit_move(port: &mut Port, round_trip: bool) -> CommandResult {
    let permit = VisitCommand::PermitMove {
        inspection: port.case(CONTAINER).no,
        destination: "scanner".parse().unwrap(),
        within_ms: HOUR_MS,
        returns: round_trip,
        reason: "external scan".to_owned(),
    };
    visit_command(port, "ana", permit)
}

fn close_visit(port: &mut Port) -> CommandResult {
    let (inspection, reason) = (port.case(CONTAINER).no, "never collected".to_owned());
    visit_command(port, "ana", VisitCommand::Close { inspection, reason })
}

fn add_rule(port: &mut Port, condition: Expr) -> CommandResult {
    let spec = RuleSpec {
        name: "route".parse().unwrap(),
        source: String::new(),
        condition: Condition::new(condition).unwrap(),
        action: Channel::Scan,
        sensors: Vec::new(),
        review_unknown: false,
        urgency: Default::default(),
        owner: "analyst".parse().unwrap(),
        from: None,
        until: None,
        note: NOTE,
    };
    port.targeting("analyst", TargetingCommand::AddRule(spec.into()))
}

fn field_equals(field: Field, text: &str) -> Expr {
    let (field, text) = (Expr::Field(field), Expr::String(text.to_owned()));
    Expr::Binary(BinaryOp::Equal, field.into(), text.into())
}

#[test]
fn a_later_voyage_opens_a_new_visit_with_a_new_draw_if_the_departure_was_never_reported() {
    let mut other_vessel = inbound("2", stowage_plan("P2", 12));
    other_vessel.routing.inbound.as_mut().unwrap().vessel_name = "Baltic Dawn".into();
    // In the first visit, the container is either reported as discharged, or nothing is reported for 35 days. A
    // document about its next visit then arrives, at the same or another terminal.
    for (discharged, terminal, next_document) in [
        (true, "north", manifest("2")),
        (false, "south", manifest("2")),
        (true, "south", other_vessel),
        (true, "north", discharge("2")),
        (true, "north", gate_in()),
    ] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        assert_eq!(send(&mut port, CONTAINER, manifest("1")), Stage::Released);
        match discharged {
            true => assert_eq!(send(&mut port, CONTAINER, discharge("1")), Stage::Released),
            false => port.wait(35 * DAY_MS),
        }
        let first = port.case(CONTAINER);
        let body = declaration(CONTAINER, terminal, next_document.clone());
        // The scopes are the terminals at which the sender of a request needs a role.
        assert_eq!(
            port.ledger.scopes_of(&body),
            [Scope::Terminal(terminal.parse().unwrap())]
        );
        let stage = send_at_terminal(&mut port, CONTAINER, terminal, next_document.clone());
        let second = port.case(CONTAINER);
        assert!(second.no > first.no && has_finding(&port, FindingCode::DepartureUnreported));
        match next_document.goods.is_empty() {
            true => assert_eq!(
                (stage, blockers(&port, CONTAINER)),
                (Stage::Profiled, vec![Blocker::Manifest])
            ),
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
        let closed = port.rebuild_from_log(first.no);
        assert_eq!(
            (closed.stage, closed.visit.closure.as_deref()),
            (Stage::Departed, Some(&Closure::LaterVisit))
        );
        port.assert_consistent();
    }
}

#[test]
fn manifest_for_another_voyage_does_not_clear_outstanding_controls() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    send(&mut port, CONTAINER, discharge("1"));
    port.refer(CONTAINER, Channel::Examination).unwrap();
    let held = port.case(CONTAINER).no;
    assert_eq!(
        port.ledger
            .scopes_of(&declaration(CONTAINER, "south", manifest("2")))
            .len(),
        2
    );
    assert_eq!(
        (send(&mut port, CONTAINER, manifest("2")), port.case(CONTAINER).no),
        (Stage::Queued, held)
    );
    assert_eq!(
        blockers(&port, CONTAINER),
        [Blocker::Contradiction, Blocker::Scan, Blocker::Examination]
    );
    // A gate-in proves that the container had left the terminal.
    send(&mut port, CONTAINER, gate_in());
    assert_eq!(
        (port.case(CONTAINER).no, alarms(&port)),
        (held, vec![format!("exit:{CONTAINER}")])
    );
    port.assert_consistent();
}

#[test]
fn neither_a_partners_manifest_nor_another_terminals_gate_ends_a_visit() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    send(&mut port, CONTAINER, discharge("1"));
    let no = port.case(CONTAINER).no;
    assert_eq!(
        port.ledger.scopes_of(&declaration(CONTAINER, "south", gate_in())).len(),
        2
    );
    let mut partner_manifest = manifest("X7");
    let reference = MessageReference::format(&["M"], "PARTNER", Some("X7"));
    partner_manifest.document.as_mut().unwrap().reference = Some(reference.into());
    send(&mut port, CONTAINER, partner_manifest);
    assert_eq!(port.case(CONTAINER).no, no);
    port.assert_consistent();
}

#[test]
fn a_discharge_from_another_vessel_right_after_a_departure_opens_a_visit() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    port.depart(CONTAINER).unwrap();
    assert_eq!(
        send_at_terminal(&mut port, CONTAINER, "south", discharge("2")),
        Stage::Profiled
    );
}

#[test]
fn late_discharge_report_does_not_end_transit_and_closing_visit_raises_alarm() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    port.refer(CONTAINER, Channel::Scan).unwrap();
    permit_move(&mut port, false).unwrap();
    record_exit(&mut port, Collector::default()).unwrap();
    send(&mut port, CONTAINER, discharge("1"));
    assert!(port.case(CONTAINER).visit.is_in_transit());
    close_visit(&mut port).unwrap();
    // The `alone` alarm reports that a single person made a decision that needs two.
    assert_eq!(alarms(&port), [format!("alone:{CONTAINER}")]);
    port.assert_consistent();
}

#[test]
fn bill_linked_after_find_stops_its_containers_and_agency_hold_survives_seizure() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER_2, manifest("1"));
    send(&mut port, CONTAINER, cuscar("no bill", COFFEE, 12));
    port.refer(CONTAINER, Channel::Examination).unwrap();
    port.examine(CONTAINER, true).unwrap();
    port.adjudicate(CONTAINER, Ruling::Seize).unwrap();
    send(&mut port, CONTAINER, manifest("1"));
    assert_eq!(blockers(&port, CONTAINER_2), [Blocker::RelatedFind]);
    place_stop(&mut port, "eva", &stop_key(Agency::Police, CONTAINER)).unwrap();
    let (inspection, reason) = (port.case(CONTAINER).no, "to the depot".to_owned());
    let removal = port.external("ben", ExternalBody::AuthorizeRemoval { inspection, reason });
    assert_eq!(
        (removal, port.depart(CONTAINER)),
        (Err(RefusalReason::ControlOutstanding), Err(RefusalReason::NotReleased))
    );
    port.assert_consistent();
}

#[test]
fn unread_text_in_noop_amendment_blocks_release_and_pending_ruling_survives_discharge() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    let amend = ExternalBody::Amend {
        equipment: id(CONTAINER),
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
    assert_eq!(blockers(&port, CONTAINER), [Blocker::UnreadText]);
    port.refer(CONTAINER, Channel::Examination).unwrap();
    port.examine(CONTAINER, true).unwrap();
    let release = ExternalBody::Decide {
        inspection: port.case(CONTAINER).no,
        ruling: Ruling::Release,
        reason: "a permitted quantity".to_owned(),
        facts: port.case(CONTAINER).facts_version(),
        // This is not an emergency release by a single officer.
        alone: false,
        salt: [7; 16],
    };
    assert_eq!(port.external("ana", release.clone()), Ok(Answer::AwaitsOfficer));
    send(&mut port, CONTAINER, discharge("1"));
    port.external("ben", release).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Released);
    port.assert_consistent();
}

#[test]
fn a_refused_announcement_leaves_the_earlier_visit_open() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    send(&mut port, CONTAINER, discharge("1"));
    let (before, log_size_before) = (port.case(CONTAINER), port.leaves.len());
    let too_large = Manifest {
        goods: vec![GoodsItem::default(); 1000],
        ..manifest("2")
    };
    let refused = port.external("tos", declaration(CONTAINER, "north", too_large));
    assert_eq!(refused, Err(RefusalReason::InvalidArgument));
    assert_eq!((port.case(CONTAINER), port.leaves.len()), (before, log_size_before));
    port.assert_consistent();
}

/// A rollover rebooks a container onto another voyage.
#[test]
fn rollover_to_another_terminal_keeps_inspection_and_reevaluates_rules() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    add_rule(&mut port, field_equals(Field::Voyage, "2")).unwrap();
    assert_eq!(send(&mut port, CONTAINER, manifest("1")), Stage::Released);
    let no = port.case(CONTAINER).no;
    assert_eq!(
        send_at_terminal(&mut port, CONTAINER, "south", manifest("2")),
        Stage::Queued
    );
    let case = port.case(CONTAINER);
    assert_eq!(
        (case.no, case.terminal.as_str(), case.routing().inbound),
        (no, "south", vessel_call("2"))
    );
    port.assert_consistent();
}

#[test]
fn a_partners_voyage_number_and_a_loading_order_belong_to_the_same_visit() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    add_rule(&mut port, field_equals(Field::Direction, "transhipment")).unwrap();
    send(&mut port, CONTAINER, manifest("1"));
    let no = port.case(CONTAINER).no;
    port.wait(20 * DAY_MS);
    assert_eq!(
        send(&mut port, CONTAINER, inbound("X7", stowage_plan("P", 12))),
        Stage::Released
    );
    assert_eq!(send(&mut port, CONTAINER, discharge("X7")), Stage::Released);
    let loading = Routing {
        direction: Some(Direction::Export),
        outbound: vessel_call("9"),
        ..Routing::default()
    };
    assert_eq!(
        send(&mut port, CONTAINER, report("edifact/coprar/d95b", loading)),
        Stage::Queued
    );
    assert_eq!(port.case(CONTAINER).no, no);
    let calls = vessel_calls(&port.ledger, |_| true);
    let summaries = calls.iter().map(|vessel| {
        (
            vessel.call.voyage.as_str(),
            vessel.containers[0].outbound,
            vessel.containers[0].progress,
        )
    });
    assert_eq!(
        Vec::from_iter(summaries),
        [
            ("9", true, ClearanceProgress::Selected),
            ("X7", false, ClearanceProgress::Selected)
        ]
    );
    port.assert_consistent();
}

#[test]
fn arrival_makes_container_ready_and_empty_return_or_late_report_opens_no_visit() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    let at_sea = Announcement {
        ready_at: Some(port.ledger.now().plus_millis(5 * DAY_MS)),
        ..announcement(manifest("1"))
    };
    port.external("tos", ExternalBody::Announce(at_sea)).unwrap();
    send(&mut port, CONTAINER, discharge("1"));
    assert!(port.case(CONTAINER).ready_at <= port.ledger.now());
    assert_eq!(port.withdraw(CONTAINER), Err(RefusalReason::WrongStage));
    port.depart(CONTAINER).unwrap();
    for report in [
        discharge("1"),
        Manifest {
            empty: true,
            ..gate_in()
        },
    ] {
        let joins_ended_visit = !report.empty;
        match port.external("tos", declaration(CONTAINER, "north", report)).unwrap() {
            Answer::Announced { stage, .. } if joins_ended_visit => assert_eq!(stage, Stage::Departed),
            answer => assert_eq!((answer, joins_ended_visit), (Answer::Done, false)),
        }
        assert_eq!(port.ledger.open_inspection(&id(CONTAINER)), None);
    }
    assert_eq!(
        (send(&mut port, CONTAINER, gate_in()), blockers(&port, CONTAINER)),
        (Stage::Profiled, vec![Blocker::Manifest])
    );
    assert_eq!(port.case(CONTAINER).routing().direction, Some(Direction::Export));
    port.assert_consistent();
}

#[test]
fn container_planned_empty_but_reported_full_needs_manifest_and_review() {
    for mass in [None, Some(12_000_000)] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        let empty = Manifest {
            empty: true,
            ..inbound("1", stowage_plan("P", 0))
        };
        assert_eq!(send(&mut port, CONTAINER, empty), Stage::Released);
        let mut full = discharge("1");
        (full.routing.full, full.gross_mass_g) = (true, mass);
        send(&mut port, CONTAINER, full);
        assert_eq!(blockers(&port, CONTAINER), [Blocker::Contradiction, Blocker::Manifest]);
        assert!(port.adjudicate(CONTAINER, Ruling::Release).is_err());
        assert_eq!(send(&mut port, CONTAINER, manifest("1")), Stage::UnderReview);
        port.assert_consistent();
    }
}

#[test]
fn different_goods_after_departure_raise_alarm_only_for_same_voyage() {
    for (voyage, expected) in [("1", vec![format!("late:{CONTAINER}")]), ("2", vec![])] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        send(&mut port, CONTAINER, manifest("1"));
        port.depart(CONTAINER).unwrap();
        let mut rifles = manifest(voyage);
        rifles.goods[0].commodity_code = "930330".into();
        send_late(&mut port, rifles);
        let joins_ended_visit = voyage == "1";
        assert_eq!(port.ledger.open_inspection(&id(CONTAINER)).is_none(), joins_ended_visit);
        assert_eq!(alarms(&port), expected);
        port.assert_consistent();
    }
}

#[test]
fn release_is_blocked_by_other_destination_port_or_unread_text() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    let mut on_board = manifest("1");
    on_board.routing.direction = Some(Direction::RemainingOnBoard);
    assert_eq!(send(&mut port, CONTAINER_2, on_board), Stage::UnderReview);
    assert_eq!(blockers(&port, CONTAINER_2), [Blocker::OtherPort]);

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
    // None of these documents changes the declared goods. The ledger must still act on the unscreened text or the
    // additional party that they contain.
    for later in [
        unread(manifest("1")),
        unread(stowage_plan("P", 12)),
        announcement(other_party),
    ] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        assert_eq!(send(&mut port, CONTAINER, manifest("1")), Stage::Released);
        let is_screened = later.findings.is_empty();
        port.external("tos", ExternalBody::Announce(later)).unwrap();
        if is_screened {
            // The additional party is stored in a report. The release stays valid until the selector finds that party
            // on a watch list, just as it does when a watch list is imported after a release.
            assert!(
                port.case(CONTAINER)
                    .documents()
                    .any(|document| !document.parties.is_empty())
            );
            assert_eq!(
                (port.profile_and_select(CONTAINER), blockers(&port, CONTAINER)),
                (Stage::Released, vec![])
            );
            assert_eq!(port.select(CONTAINER, watchlist_hit_inputs()), Stage::UnderReview);
            port.assert_consistent();
            continue;
        }
        assert_eq!(
            (port.profile_and_select(CONTAINER), blockers(&port, CONTAINER)),
            (Stage::UnderReview, vec![Blocker::UnreadText])
        );
        port.adjudicate(CONTAINER, Ruling::Release).unwrap();
        port.assert_consistent();
    }
}

#[test]
fn plan_description_superseded_by_manifest_is_not_silently_dropped() {
    let mut cars = stowage_plan("P", 12);
    cars.goods = vec![GoodsItem {
        description: "USED CARS".into(),
        ..GoodsItem::default()
    }];
    for documents in [[cars.clone(), manifest("1")], [manifest("1"), cars]] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        for document in documents {
            send(&mut port, CONTAINER, document);
        }
        // The stowage plan is stored and screened, so no element is unused.
        let mentions_cars = |packed: &PackedManifest| packed.goods.iter().any(|item| item.description == "USED CARS");
        assert!(port.case(CONTAINER).documents().any(mentions_cars));
        assert!(!has_finding(&port, FindingCode::ElementUnused));
    }
}

#[test]
fn identical_consignments_are_summed_if_declarant_or_bill_differs() {
    let consignment = |number: &str, declarant: &str| Manifest {
        parties: vec![party(PartyRole::Declarant, declarant)],
        ..goods_document("wco-dm/3.6", number, COFFEE, 9, "BR")
    };
    let mut other_bill = inbound("1", cuscar("M2", COFFEE, 12));
    other_bill.document.as_mut().unwrap().reference = Some(MessageReference::format(&["M2"], "LINE", Some("1")).into());
    other_bill.routing.bills = manifest("7").routing.bills;
    for (documents, tonnes) in [
        (
            vec![
                consignment("K-3", "A"),
                consignment("R-88", "B"),
                consignment("R-88", "B"),
            ],
            18,
        ),
        (vec![consignment("K-3", "A"), consignment("MRN-1", "A")], 9),
        (
            vec![stowage_plan("P", 14), consignment("K-3", "A"), consignment("R-88", "B")],
            18,
        ),
        (vec![manifest("1"), other_bill], 24),
    ] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        for document in documents {
            send(&mut port, CONTAINER, document);
        }
        assert_eq!(
            port.case(CONTAINER).manifest.declared_mass_g(),
            Some(tonnes * 1_000_000)
        );
        assert_eq!(port.stage(CONTAINER), Stage::Released);
    }
}

#[test]
fn each_agency_lifts_its_own_hold_and_the_last_one_restores_the_release() {
    let mut port = port_without_scan_budget(Version::NEWEST);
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
    let (food, police) = (
        stop_key(Agency::FoodSafety, CONTAINER),
        stop_key(Agency::Police, CONTAINER),
    );
    place_stop(&mut port, "eva", &food).unwrap();
    assert_eq!(
        (send(&mut port, CONTAINER, manifest("1")), blockers(&port, CONTAINER)),
        (Stage::UnderReview, vec![Blocker::Stop])
    );
    place_stop(&mut port, "person/cop", &police).unwrap();
    assert_eq!(
        port.adjudicate(CONTAINER, Ruling::Release),
        Err(RefusalReason::ControlOutstanding)
    );
    for other in ["person/cop", "person/officer"] {
        assert_eq!(lift_stop(&mut port, other, &food), Err(RefusalReason::OtherAgency));
    }
    let customs = stop_key(Agency::Customs, CONTAINER);
    assert_eq!(
        place_stop(&mut port, "person/cop", &customs),
        Err(RefusalReason::OtherAgency)
    );
    lift_with_two_officers(&mut port, &food);
    assert_eq!(port.depart(CONTAINER), Err(RefusalReason::NotReleased));
    lift_with_two_officers(&mut port, &police);
    assert_eq!(port.stage(CONTAINER), Stage::Released);
    assert_eq!(port.leaves.last().unwrap().event.clearance_change(), Some(true));
    // A customs watch-list hit still blocks release after the other agency lifts its hold.
    place_stop(&mut port, "eva", &food).unwrap();
    port.select(CONTAINER, watchlist_hit_inputs());
    lift_with_two_officers(&mut port, &food);
    assert_eq!(port.stage(CONTAINER), Stage::UnderReview);
    port.assert_consistent();
}

#[test]
fn a_hold_on_a_bill_stops_its_containers_whenever_and_however_they_are_announced() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    send(&mut port, CONTAINER_3, manifest("2"));
    let key = stop_key(Agency::Customs, "B-1");
    place_stop(&mut port, "ana", &key).unwrap();
    send(&mut port, CONTAINER_2, manifest("1"));
    port.withdraw(CONTAINER).unwrap();
    send(&mut port, CONTAINER, cuscar("without its bill", COFFEE, 12));
    let stopped = |port: &Port| {
        [CONTAINER, CONTAINER_2, CONTAINER_3].map(|container| blockers(port, container).contains(&Blocker::Stop))
    };
    assert_eq!(stopped(&port), [true, true, false]);
    port.assert_consistent();
    lift_with_two_officers(&mut port, &key);
    assert_eq!((stopped(&port), port.stage(CONTAINER_2)), ([false; 3], Stage::Released));
    port.assert_consistent();
    // Re-derivation fails if the log omits the hold on one of the containers.
    let mut forged = port.leaves.clone();
    let applied = forged
        .iter()
        .position(|leaf| matches!(leaf.event, Event::StopApplied { .. }));
    forged.remove(applied.unwrap());
    assert!(
        crate::replay::verify_by_replay(&forged)
            .unwrap_err()
            .contains("requires the entry agency_hold_applied")
    );
}

#[test]
fn find_stops_other_containers_on_bill_until_officer_rules_on_each() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    for container in [CONTAINER, CONTAINER_2] {
        send(&mut port, container, manifest("1"));
    }
    port.refer(CONTAINER, Channel::Examination).unwrap();
    port.examine(CONTAINER, true).unwrap();
    assert_eq!(
        (port.stage(CONTAINER_2), blockers(&port, CONTAINER_2)),
        (Stage::Held, vec![Blocker::RelatedFind])
    );
    port.adjudicate(CONTAINER_2, Ruling::Release).unwrap();
    port.adjudicate(CONTAINER, Ruling::Seize).unwrap();
    assert_eq!(
        send(&mut port, CONTAINER_2, discharge("1")),
        Stage::Released,
        "a seizure must not count as a new find"
    );
    assert_eq!(send(&mut port, CONTAINER_3, manifest("1")), Stage::UnderReview);
    port.adjudicate(CONTAINER_3, Ruling::Hold).unwrap();
    port.examine(CONTAINER_3, true).unwrap();
    assert_eq!(port.stage(CONTAINER_2), Stage::Held, "a second find stops it again");
    port.assert_consistent();
}

#[test]
fn permit_allows_round_trip_and_raises_alarm_only_if_arrival_is_overdue() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    send(&mut port, CONTAINER, discharge("1"));
    port.refer(CONTAINER, Channel::Scan).unwrap();
    let inspection = port.case(CONTAINER).no;
    permit_move(&mut port, true).unwrap();
    for destination in ["scanner", "north"] {
        for _ in 0..2 {
            assert_eq!(
                record_exit(&mut port, Collector::default()),
                Ok(Answer::Moving { inspection })
            );
        }
        let deadlines = Deadlines {
            manifest_ms: DAY_MS,
            storage_ms: DAY_MS,
        };
        let alarms_after = |port: &Port, ms| alarm_changes(&port.ledger, deadlines, port.ledger.now().plus_millis(ms));
        assert_eq!(alarms_after(&port, HOUR_MS - 1000), []);
        let late = alarms_after(&port, 2 * HOUR_MS);
        assert!(matches!(
            &late[..],
            [ClusterCommand::RaiseAlarm {
                alarm: AlarmKey::Transit(_),
                ..
            }]
        ));
        assert_eq!(
            port.ledger
                .scopes_of(&declaration(CONTAINER, destination, gate_in()))
                .len(),
            1
        );
        send_at_terminal(&mut port, CONTAINER, destination, gate_in());
        let case = port.case(CONTAINER);
        assert_eq!((case.no, case.terminal.as_str()), (inspection, destination));
        assert_eq!(
            (blockers(&port, CONTAINER), alarms_after(&port, 2 * HOUR_MS)),
            (vec![Blocker::Scan], vec![])
        );
    }
    assert_eq!(
        (alarms(&port), port.case(CONTAINER).routing().direction),
        (vec![], Some(Direction::Import))
    );
    // The permit has been consumed. A new permit is cancelled by a hold.
    assert_eq!(port.case(CONTAINER).visit.permit, None);
    permit_move(&mut port, false).unwrap();
    port.hold(CONTAINER).unwrap();
    assert!(matches!(
        record_exit(&mut port, Collector::default()),
        // `free` is whether the container was cleared to leave.
        Ok(Answer::Exit { free: false, .. })
    ));
    port.assert_consistent();
}

#[test]
fn suspect_collector_raises_alarm_after_exit_and_name_is_not_logged_in_plaintext() {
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
        let mut port = port_without_scan_budget(Version::NEWEST);
        send(&mut port, CONTAINER, manifest("1"));
        let no = port.case(CONTAINER).no;
        assert!(matches!(
            record_exit(&mut port, driver.clone()),
            Ok(Answer::Exit { free: true, .. })
        ));
        assert_eq!(alarms(&port), [""; 0]);
        record_exit(&mut port, suspect).unwrap();
        assert_eq!(alarms(&port), [format!("collector:{CONTAINER}")]);
        assert_eq!(port.rebuild_from_log(no).visit.collectors.len(), 2);
        let contains_name = |leaf: &Leaf| leaf.bytes().windows(7).any(|part| part == b"Brellik");
        assert!(!port.leaves.iter().any(contains_name));
        port.assert_consistent();
    }
}

#[test]
fn closing_a_visit_releases_nothing_and_the_next_one_inherits_its_controls() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    send(&mut port, CONTAINER, discharge("1"));
    port.select(CONTAINER, watchlist_hit_inputs());
    let no = port.case(CONTAINER).no;
    close_visit(&mut port).unwrap();
    assert_eq!(
        (port.rebuild_from_log(no).stage, alarms(&port)),
        (Stage::Closed, vec![format!("alone:{CONTAINER}")])
    );
    send(&mut port, CONTAINER, manifest("2"));
    assert!(blockers(&port, CONTAINER).contains(&Blocker::WatchlistHit));
    port.refer(CONTAINER, Channel::Examination).unwrap();
    port.examine(CONTAINER, true).unwrap();
    assert_eq!(close_visit(&mut port), Err(RefusalReason::WrongStage));
    port.assert_consistent();
}

#[test]
fn a_rule_selects_by_bill_number() {
    let in_bills = Expr::Unary(UnaryOp::InBills, Expr::String("b-1".to_owned()).into());
    let routed = Manifest {
        parties: vec![party(PartyRole::Consignee, "Nordlicht")],
        ..manifest("1")
    };
    let mut port = port_without_scan_budget(Version::NEWEST);
    add_rule(&mut port, in_bills).unwrap();
    assert_eq!(send(&mut port, CONTAINER, routed), Stage::Queued);
    assert_eq!(send(&mut port, CONTAINER_2, manifest("2")), Stage::Released);
}

#[test]
fn visit_command_leaf_and_state_encodings_are_stable() {
    for version in [Version::V4, Version::NEWEST] {
        let mut port = port_without_scan_budget(version);
        let (first_command, first_leaf) = (port.commands.len(), port.leaves.len());
        for container in [CONTAINER, CONTAINER_2] {
            send(&mut port, container, manifest("1"));
        }
        let arrival = VisitCommand::RecordArrival {
            equipment: id(CONTAINER),
            terminal: "north".parse().unwrap(),
            mode: ArrivalMode::Discharge,
        };
        visit_command(&mut port, "tos", arrival).unwrap();
        let key = stop_key(Agency::Police, "B-1");
        place_stop(&mut port, "eva", &key).unwrap();
        lift_with_two_officers(&mut port, &key);
        port.refer(CONTAINER_2, Channel::Examination).unwrap();
        port.examine(CONTAINER_2, true).unwrap();
        permit_move(&mut port, true).unwrap();
        let (inspection, reason) = (port.case(CONTAINER).no, "no truck".to_owned());
        visit_command(&mut port, "ana", VisitCommand::CancelPermit { inspection, reason }).unwrap();
        permit_move(&mut port, false).unwrap();
        let collector = Collector {
            parties: vec![party(PartyRole::Haulier, "Vantrel Transport")],
            identity_check: IdentityCheck::Passed,
            ..Collector::default()
        };
        record_exit(&mut port, collector).unwrap();
        close_visit(&mut port).unwrap();
        place_stop(&mut port, "eva", &stop_key(Agency::FoodSafety, CONTAINER_2)).unwrap();
        let (inspection, status) = (port.case(CONTAINER_2).no, NqrStatus::Alarm);
        visit_command(&mut port, "ana", VisitCommand::ReportNqr { inspection, status }).unwrap();
        port.assert_consistent();

        let mut tags = BTreeSet::new();
        let is_first_of_kind = |leaf: &&Leaf| to_bytes(&leaf.event)[0] >= 140 && tags.insert(to_bytes(&leaf.event)[0]);
        let leaves = port.leaves[first_leaf..].iter().filter(is_first_of_kind);
        let leaves = Vec::from_iter(leaves.map(|leaf| (leaf.event.kind().to_owned(), leaf.clone())));
        port.compare_golden(Version::V4, "visit-leaves.hex", &leaves);
        for (name, leaf) in &leaves {
            assert_strict_decoding::<Leaf>(name, &leaf.bytes());
        }
        let commands = port.commands[first_command..]
            .iter()
            .filter(|command| command.body.required_version() == Version::V4);
        let commands = Vec::from_iter(
            (0..)
                .zip(commands)
                .map(|(index, command)| (format!("command-{index}"), command.clone())),
        );
        port.compare_golden(Version::V4, "visit-commands.hex", &commands);
        port.compare_golden(
            Version::V4,
            "visit.hex",
            &[("visit".to_owned(), port.case(CONTAINER_2).visit.clone())],
        );
    }
}

/// Each step waits a few hours, then sends one of a vessel call's documents for a subset of its containers. Selection
/// may or may not run before the next step.
#[test]
fn controls_do_not_depend_on_order_of_vessel_call_documents() {
    let config = ProptestConfig::with_cases(48);
    proptest!(config, |(
        steps in prop::collection::vec((0..4_usize, 1..8_usize, 0..12_u64, any::<bool>()), 0..6)
            .prop_map(|repeats| [Vec::from_iter((0..4).map(|item| (item, 7, 1, item % 2 == 0))), repeats].concat())
            .prop_shuffle()
    )| {
        let containers = [CONTAINER, CONTAINER_2, CONTAINER_3];
        let mut port = port_without_scan_budget(Version::NEWEST);
        // Only the plan names the port of loading. The second container's plan contradicts its manifest.
        add_rule(&mut port, field_equals(Field::LoadingPort, "ECGYE")).unwrap();
        let planned = |container| {
            let mut plan = inbound("1", stowage_plan("P", if container == CONTAINER_2 { 30 } else { 12 }));
            plan.routing.loading_port = if container == CONTAINER_3 { "ECGYE" } else { "BRSSZ" }.into();
            plan
        };
        let (mut declared, mut opened) = ([false; 3], BTreeSet::<InspectionNo>::new());
        for (document, container_mask, hours, runs_selection) in steps {
            port.wait(hours * HOUR_MS);
            for (index, container) in containers.into_iter().enumerate().filter(|(index, _)| container_mask >> index & 1 == 1) {
                let body = match document {
                    0 => declaration(container, "north", planned(container)),
                    1 => declaration(container, "north", manifest("1")),
                    2 => declaration(container, "north", discharge("1")),
                    _ => declaration(container, "north", report("edifact/coprar/d95b", inbound("1", Manifest::default()).routing)),
                };
                port.external("tos", body).unwrap();
                declared[index] |= document == 1;
                if runs_selection {
                    port.profile_and_select(container);
                }
                opened.insert(port.case(container).no);
                prop_assert!(declared[index] || !blockers(&port, container).is_empty());
            }
        }
        let stages = containers.map(|container| port.profile_and_select(container));
        prop_assert_eq!((stages, opened.len()), ([Stage::Released, Stage::UnderReview, Stage::Queued], 3));
        prop_assert_eq!(port.pass(CONTAINER_3, SCANNING_LANE), Ok(Stage::Released));
        let calls = vessel_calls(&port.ledger, |_| true);
        prop_assert!(calls.len() == 1 && calls[0].containers.iter().all(|item| !item.expected));
        port.assert_consistent();
    });
}
