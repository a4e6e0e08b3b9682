//! Tests that every report is stored with its visit and reconciled with the visit's earlier data (since cluster version
//! 5).

use portcullis_domain::command::ReportCommand;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::policy::{Difference, Policy, Response};
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::selection::Inputs;
use portcullis_domain::targeting::Quantifier;
use portcullis_driver::from_v5;

use super::*;
use crate::documents::declare;

pub(super) const RIFLES: &str = "930330";

pub(super) fn port(version: Version) -> Port {
    Port::at(version, Some(SelectionPolicy::with_budget(0)))
}

/// Creates a port with one released and discharged import.
pub(super) fn with_import(version: Version) -> Port {
    let mut port = port(version);
    send(&mut port, BOX, sealed("S1", manifest("1")));
    assert_eq!(send(&mut port, BOX, discharge("1")), Stage::Released);
    port
}

pub(super) fn sealed(seal: &str, manifest: Manifest) -> Manifest {
    Manifest {
        seals: vec![seal.into()],
        ..manifest
    }
}

/// Sets the gross mass. Zero tonnes marks the container as empty.
pub(super) fn weighed(tonnes: u64, mut manifest: Manifest) -> Manifest {
    (manifest.gross_mass_g, manifest.empty) = ((tonnes > 0).then_some(tonnes * 1_000_000), tonnes == 0);
    manifest.routing.full = tonnes > 0;
    manifest
}

pub(super) fn at(time: Timestamp, mut manifest: Manifest) -> Manifest {
    manifest.routing.details.moved_at = Some(time);
    manifest
}

pub(super) fn outbound(voyage: &str, mut manifest: Manifest) -> Manifest {
    (manifest.routing.inbound, manifest.routing.outbound) = (None, call(voyage));
    manifest.routing.direction = Some(Direction::Export);
    manifest
}

pub(super) fn with_goods(code: &str, tonnes: u64, manifest: Manifest) -> Manifest {
    Manifest {
        goods: cuscar("", code, tonnes).goods,
        ..manifest
    }
}

fn bill(number: &str, house: bool) -> Bill {
    Bill {
        number: number.parse().unwrap(),
        house,
    }
}

/// Returns a forwarder's manifest with a house bill under the voyage's master bill.
pub(super) fn house(voyage: &str, number: &str, code: &str, tonnes: u64) -> Manifest {
    let mut house = with_goods(code, tonnes, manifest(voyage));
    house.document.as_mut().unwrap().reference =
        Some(MessageReference::write(&[number], "FORWARDER", Some(voyage)).into());
    house.routing.bills.push(bill(number, true));
    house
}

pub(super) fn a_move() -> Manifest {
    report("edifact/codeco/d95b", Routing::default())
}

pub(super) fn reporting(container: &str, terminal: &str, kind: ReportKind, content: Manifest) -> ExternalBody {
    let report = Report {
        kind,
        terminal: terminal.parse().unwrap(),
        content: content.into(),
        remark: terminal.to_owned(),
    };
    let command = ReportCommand {
        equipment: id(container),
        report,
        collector: Collector::default(),
        findings: Vec::new(),
    };
    ExternalBody::Document(DocumentCommand::Report(command.into()))
}

/// Reports a move at the current time.
pub(super) fn moves(port: &mut Port, kind: ReportKind, content: Manifest) -> Answer {
    let content = at(port.ledger.now(), content);
    port.external("tos", reporting(BOX, "north", kind, content)).unwrap()
}

pub(super) fn revise(port: &mut Port, manifest: Manifest, revision: Revision) -> Stage {
    declare(port, manifest, revision).unwrap();
    port.settle(BOX)
}

pub(super) fn alarm_kinds(port: &Port) -> Vec<&'static str> {
    port.ledger.alarms().iter().map(|(key, _)| key.kind()).collect()
}

fn hold_bill(port: &mut Port, number: &str) {
    let key = StopKey {
        target: StopTarget::Bill(number.parse().unwrap()),
        agency: Agency::Police,
    };
    place(port, "eva", &key).unwrap();
}

pub(super) fn respond(port: &mut Port, difference: Difference, response: Response) {
    let policy = Policy::clone(port.ledger.policy().unwrap().1);
    port.adopt(Policy {
        differences: vec![(difference, response)],
        ..policy
    });
}

#[apply(from_v5!)]
fn a_late_manifest_releases_no_later_load(version: Version) {
    let mut port = with_import(version);
    let first = port.case(BOX).no;
    moves(&mut port, ReportKind::GateOut, a_move());
    port.wait(2 * DAY_MS);
    declare(
        &mut port,
        with_goods("090112", 13, manifest("1")),
        Revision::Replacement,
    )
    .unwrap();
    assert!(port.ledger.open_inspection(&id(BOX)).is_none() && alarms(&port).is_empty());
    assert_eq!(port.rebuilt(first).reports.len(), 3);

    send(&mut port, BOX, weighed(14, outbound("2", gate_in())));
    declare(&mut port, manifest("1"), Revision::Replacement).unwrap();
    assert_eq!(gate(&port, BOX), [Blocker::Manifest]);
    declare(&mut port, with_goods(RIFLES, 12, manifest("1")), Revision::Replacement).unwrap();
    assert_eq!(alarm_kinds(&port), ["late"]);
    port.check();
}

#[apply(from_v5!)]
fn a_manifest_that_is_too_late_to_find_its_visit_releases_no_export(version: Version) {
    let mut port = with_import(version);
    moves(&mut port, ReportKind::GateOut, a_move());
    port.wait(40 * DAY_MS);
    send(&mut port, BOX, manifest("1"));
    assert_eq!(send(&mut port, BOX, weighed(12, gate_in())), Stage::UnderReview);
}

#[apply(from_v5!)]
fn a_late_document_with_a_held_bill_or_for_a_rule_raises_an_alarm(version: Version) {
    for held in [true, false] {
        let mut port = with_import(version);
        moves(&mut port, ReportKind::GateOut, a_move());
        match held {
            true => hold_bill(&mut port, "H1"),
            false => drop(add_rule(&mut port, equals(Field::LoadingPort, "ECGYE")).unwrap()),
        }
        let mut late = house("1", "H1", COFFEE, 3);
        late.routing.loading_port = "ECGYE".into();
        declare(&mut port, late, Revision::Original).unwrap();
        assert_eq!(alarm_kinds(&port), ["late"]);
    }
}

#[apply(from_v5!)]
fn only_the_same_move_is_a_repetition(version: Version) {
    for (hours, seal, expected) in [(0, "S1", &[][..]), (0, "S2", &["exit"]), (10, "S1", &["exit"])] {
        let mut port = with_import(version);
        let left_at = port.ledger.now();
        moves(&mut port, ReportKind::GateOut, sealed("S1", a_move()));
        port.wait(3 * DAY_MS);
        let again = at(left_at.plus_millis(hours * HOUR_MS), sealed(seal, a_move()));
        port.external("tos", reporting(BOX, "north", ReportKind::GateOut, again))
            .unwrap();
        assert_eq!(alarm_kinds(&port), expected, "{hours} {seal}");
        port.check();
    }
}

#[apply(from_v5!)]
fn a_hold_after_a_mistaken_gate_out_reaches_the_terminal(version: Version) {
    let mut port = with_import(version);
    moves(&mut port, ReportKind::GateOut, a_move());
    assert!(matches!(port.hold(BOX), Ok(Answer::OnHold { .. })));
    assert_eq!(port.leaves.last().unwrap().event.clearance(), Some(false));
    port.wait(10 * HOUR_MS);
    moves(&mut port, ReportKind::GateOut, a_move());
    assert_eq!(alarm_kinds(&port), ["exit"]);
    port.check();
}

#[apply(from_v5!)]
fn an_exit_is_compared_with_what_was_released(version: Version) {
    let mut transhipment = manifest("1");
    transhipment.routing.direction = Some(Direction::Transhipment);
    for (released, leaves_with, alarmed) in [
        (manifest("1"), 13, false),
        (manifest("1"), 20, true),
        (manifest("1"), 0, true),
        (weighed(0, discharge("1")), 0, false),
        (weighed(0, discharge("1")), 2, true),
        (transhipment, 12, true),
    ] {
        let mut port = port(version);
        assert_eq!(send(&mut port, BOX, released), Stage::Released);
        let answer = moves(&mut port, ReportKind::GateOut, weighed(leaves_with, a_move()));
        assert!(
            matches!(answer, Answer::Exit { free, .. } if free != alarmed),
            "{leaves_with}"
        );
        assert_eq!(alarms(&port).len(), usize::from(alarmed));
        port.check();
    }
}

#[apply(from_v5!)]
fn a_heavy_empty_is_stopped_and_a_light_one_is_only_recorded(version: Version) {
    let mut port = port(version);
    port.external("tos", declaration(BOX, "north", weighed(0, gate_in())))
        .unwrap();
    assert_eq!(
        moves(&mut port, ReportKind::GateOut, weighed(0, a_move())),
        Answer::Done
    );
    let about_it = port
        .leaves
        .iter()
        .filter(|leaf| leaf.event.subjects().equipment == Some(id(BOX)));
    assert_eq!((about_it.count(), port.ledger.inspection_count()), (2, 0));
    assert_eq!(
        send(
            &mut port,
            BOX,
            Manifest {
                empty: true,
                ..plan("P", 20)
            }
        ),
        Stage::UnderReview
    );
}

#[apply(from_v5!)]
fn what_an_officer_has_accepted_stops_nothing_again(version: Version) {
    for (leaves_with, alarmed) in [(21, 0), (27, 1)] {
        let mut port = with_import(version);
        assert_eq!(send(&mut port, BOX, plan("P", 20)), Stage::UnderReview);
        port.rule(BOX, Ruling::Release).unwrap();
        assert!(port.ledger.may_leave(&port.case(BOX)));
        moves(&mut port, ReportKind::GateOut, weighed(leaves_with, a_move()));
        assert_eq!(alarms(&port).len(), alarmed);
        port.check();
    }
}

#[apply(from_v5!)]
fn the_policy_says_what_follows_from_another_seal(version: Version) {
    for (response, at_once, settled) in [
        (Response::Note, Stage::Released, Stage::Released),
        (Response::SelectAgain, Stage::Announced, Stage::Released),
        (Response::Stop, Stage::UnderReview, Stage::UnderReview),
    ] {
        let mut port = with_import(version);
        respond(&mut port, Difference::Seal, response);
        assert_eq!(send(&mut port, BOX, sealed("s-1", plan("P", 12))), Stage::Released);
        declare(&mut port, sealed("S2", discharge("1")), Revision::Original).unwrap();
        assert_eq!((port.stage(BOX), port.settle(BOX)), (at_once, settled));
        add_rule(&mut port, Expr::Finding(FindingCode::SealChanged)).unwrap();
        assert_eq!(port.settle(BOX), Stage::Queued);
        port.check();
    }
}

#[apply(from_v5!)]
fn corrections_are_noted_and_other_goods_are_stopped(version: Version) {
    let described = |text: &str| {
        let mut manifest = with_goods("", 12, manifest("1"));
        manifest.goods[0].description = text.into();
        manifest
    };
    for (first, second, expected) in [
        (manifest("1"), with_goods("090112", 14, manifest("1")), Stage::Released),
        (manifest("1"), with_goods("090210", 12, manifest("1")), Stage::Queued),
        (manifest("1"), with_goods(COFFEE, 20, manifest("1")), Stage::Queued),
        (
            described("ceramik tiles, glazed"),
            described("20 CERAMIC TILES GLA"),
            Stage::Released,
        ),
        (described("ceramic tiles"), described("ceramic rifles"), Stage::Queued),
    ] {
        let mut port = port(version);
        send(&mut port, BOX, first);
        assert_eq!(revise(&mut port, second, Revision::Replacement), expected);
        assert_eq!(
            gate(&port, BOX).contains(&Blocker::Contradiction),
            expected == Stage::Queued
        );
        assert_eq!(
            has_finding(&port, FindingCode::GoodsCorrected),
            expected == Stage::Released
        );
    }
}

#[apply(from_v5!)]
fn other_goods_before_a_cancellation_or_in_a_sensitive_chapter_are_stopped(version: Version) {
    let mut port = port(version);
    send(&mut port, BOX, cuscar("M1", COFFEE, 12));
    send(&mut port, BOX, cuscar("M2", RIFLES, 12));
    crate::documents::cancel(&mut port, "M1").unwrap();
    assert_eq!(port.settle(BOX), Stage::Queued);
    for (container, carried, declared, expected) in [
        (SECOND, "9307", RIFLES, Stage::Queued),
        (THIRD, "0902", COFFEE, Stage::Released),
    ] {
        send(&mut port, container, cuscar("M", carried, 12));
        assert_eq!(
            send(&mut port, container, goods("wco-dm/3.6", "D", declared, 12, "BR")),
            expected
        );
    }
}

#[apply(from_v5!)]
fn a_change_or_deletion_touches_only_the_bills_that_it_names(version: Version) {
    let lots = |lots: &[(&str, &str, u64)]| {
        let mut manifest = manifest("1");
        manifest.goods = lots
            .iter()
            .flat_map(|(_, code, tonnes)| cuscar("", code, *tonnes).goods)
            .collect();
        manifest.routing.bills = lots.iter().map(|(number, ..)| bill(number, false)).collect();
        manifest.routing.details.goods_bills = lots.iter().map(|(number, ..)| number.parse().ok()).collect();
        manifest.parties = lots
            .iter()
            .map(|(number, ..)| party(PartyRole::Consignee, number))
            .collect();
        manifest
    };
    let load = |port: &Port| {
        let all = port.case(BOX).manifest.clone();
        (
            all.goods.len(),
            all.declared_mass_g().unwrap() / 1_000_000,
            all.parties.len(),
        )
    };
    let mut port = port(version);
    send(&mut port, BOX, lots(&[("B1", COFFEE, 4), ("B2", "1806", 8)]));
    assert_eq!(
        revise(&mut port, lots(&[("B1", COFFEE, 5)]), Revision::Change),
        Stage::Released
    );
    assert_eq!(load(&port), (2, 13, 2));
    let reference = manifest("1").document.unwrap().reference.unwrap();
    let delete = DocumentCommand::CancelBills {
        equipment: id(BOX),
        reference,
        bills: vec!["B1".parse().unwrap()],
    };
    port.external("tos", ExternalBody::Document(delete)).unwrap();
    assert_eq!((load(&port), port.settle(BOX)), ((1, 8, 2), Stage::Released));
    hold_bill(&mut port, "B2");
    assert_eq!(gate(&port, BOX), [Blocker::Stop]);
    port.check();
}

#[apply(from_v5!)]
fn house_bills_and_the_second_leg_are_not_added_to_the_load(version: Version) {
    let mut port = with_import(version);
    send(&mut port, BOX, plan("P", 12));
    for further in [
        house("1", "H1", COFFEE, 7),
        house("1", "H2", "1806", 5),
        outbound("2", manifest("2")),
    ] {
        assert_eq!(send(&mut port, BOX, further), Stage::Released);
        assert_eq!(port.case(BOX).manifest.declared_mass_g(), Some(12_000_000));
    }
    assert_eq!(send(&mut port, BOX, house("1", "H3", "1806", 10)), Stage::UnderReview);
    port.check();
}

#[apply(from_v5!)]
fn a_held_bill_stops_its_container_in_any_field_spelling_and_order(version: Version) {
    let places: [fn(&mut Manifest, &str); 4] = [
        |one, number| one.routing.bills.push(bill(number, true)),
        |one, number| one.routing.details.references.push(number.into()),
        |one, number| one.routing.details.vessels.push(number.into()),
        |one, number| one.seals.push(number.into()),
    ];
    for (held, written, stops) in [
        ("EXLU6265500", "6265500", true),
        ("6265500", "EXLU6265500", true),
        ("EXLU6265500", "MAEU6265500", false),
    ] {
        for (plant, held_first) in places.into_iter().flat_map(|one| [(one, true), (one, false)]) {
            let (mut port, mut order) = (with_import(version), plan("P", 12));
            plant(&mut order, written);
            for holds in [held_first, !held_first] {
                match holds {
                    true => hold_bill(&mut port, held),
                    false => drop(send(&mut port, BOX, order.clone())),
                }
            }
            assert_eq!(gate(&port, BOX) == [Blocker::Stop], stops, "{held} {order:?}");
            port.check();
        }
    }
}

#[apply(from_v5!)]
fn the_parties_of_every_order_are_kept_and_unread_text_stops_each_time(version: Version) {
    let mut port = with_import(version);
    for (number, name) in ["Example Tiles", "Zarvenko"].into_iter().enumerate() {
        let order = Manifest {
            parties: vec![party(PartyRole::Consignee, name)],
            ..plan("O", 12)
        };
        assert_eq!(send(&mut port, BOX, order), Stage::Released);
        assert_eq!(
            port.case(BOX).documents().flat_map(|one| &one.parties).count(),
            number + 1
        );
        let findings = vec![Finding::new(FindingCode::TextUnread, "FTX", "not read")];
        let unread = Announcement {
            findings,
            ..announcement(plan(&number.to_string(), 12))
        };
        port.external("tos", ExternalBody::Announce(unread)).unwrap();
        assert_eq!(gate(&port, BOX), [Blocker::UnreadText]);
        port.rule(BOX, Ruling::Release).unwrap();
    }
    assert!(!format!("{:?}", port.leaves).contains("Zarvenko"));
}

#[apply(from_v5!)]
fn rules_see_the_destination_of_an_order_and_of_a_loading(version: Version) {
    for is_loaded in [false, true] {
        let mut port = port(version);
        add_rule(&mut port, equals(Field::DischargePort, "KPNAM")).unwrap();
        let (mut export, mut order) = (outbound("2", manifest("2")), outbound("2", a_move()));
        (export.routing.discharge_port, order.routing.discharge_port) = ("AEJEA".into(), "KPNAM".into());
        send(&mut port, BOX, export);
        assert_eq!(gate(&port, BOX), [Blocker::Arrival]);
        assert_eq!(send(&mut port, BOX, gate_in()), Stage::Released);
        if is_loaded {
            moves(&mut port, ReportKind::Loading, order);
            assert_eq!(alarm_kinds(&port), ["late"]);
        } else {
            assert_eq!(send(&mut port, BOX, order), Stage::Queued);
        }
        port.check();
    }
}

#[apply(from_v5!)]
fn a_port_without_gate_reports_can_select_its_exports(version: Version) {
    let mut port = port(version);
    respond(&mut port, Difference::MissingGateIn, Response::Note);
    assert_eq!(send(&mut port, BOX, outbound("2", manifest("2"))), Stage::Released);
}

#[apply(from_v5!)]
fn no_container_of_a_refused_document_leaves_unnoticed(version: Version) {
    for (content, resent, expected) in [
        (house("1", "H1", RIFLES, 12), false, &["exit", "refused"][..]),
        (Manifest::default(), false, &["late", "refused"]),
        (Manifest::default(), true, &["refused"]),
    ] {
        let mut port = with_import(version);
        let refuse = DocumentCommand::Refuse {
            terminal: "south".parse().unwrap(),
            document: Digest([5; 32]),
            what: "TOO_MANY".to_owned(),
        };
        port.external("tos", ExternalBody::Document(refuse)).unwrap();
        port.external("tos", reporting(BOX, "south", ReportKind::Refused, content))
            .unwrap();
        assert!(has_finding(&port, FindingCode::DocumentRefused));
        if resent {
            send(&mut port, BOX, manifest("1"));
        }
        moves(&mut port, ReportKind::GateOut, a_move());
        assert_eq!(alarm_kinds(&port), expected);
        port.check();
    }
}

#[apply(from_v5!)]
fn a_permit_covers_no_loading_and_ends_with_a_hit(version: Version) {
    for kind in [ReportKind::Loading, ReportKind::GateOut] {
        let mut port = with_import(version);
        port.hold(BOX).unwrap();
        permit(&mut port, false).unwrap();
        if kind == ReportKind::GateOut {
            port.select(BOX, hit());
        }
        moves(&mut port, kind, a_move());
        assert_eq!(alarm_kinds(&port), ["exit"]);
        port.check();
    }
}

#[apply(from_v5!)]
fn unscreened_names_take_two_officers(version: Version) {
    let mut port = with_import(version);
    port.select(
        BOX,
        Inputs {
            unscreened: true,
            ..Inputs::default()
        },
    );
    assert_eq!(gate(&port, BOX), [Blocker::Unscreened, Blocker::DocumentCheck]);
    assert_ne!(port.rule(BOX, Ruling::Release), Ok(Answer::Done));
    assert_eq!(port.stage(BOX), Stage::UnderReview);
}

#[apply(from_v5!)]
fn the_gate_catches_a_missed_revocation(version: Version) {
    let mut port = with_import(version);
    send(&mut port, BOX, plan("P", 20));
    port.rule(BOX, Ruling::Release).unwrap();
    // Replay a new contradiction without the stage change that the ledger would always write with it.
    let findings = vec![Finding::new(FindingCode::GoodsDiffer, "manifest", "rifles")];
    let event = Event::AnnouncedAgain {
        inspection: port.case(BOX).no,
        equipment: id(BOX),
        findings,
    };
    let last = port.leaves.last().unwrap().clone();
    port.ledger.replay(Leaf { event, ..last });
    assert_eq!(
        (port.stage(BOX), gate(&port, BOX)),
        (Stage::Released, vec![Blocker::Contradiction])
    );
    assert_eq!(port.depart(BOX), Err(RefusalReason::NotReleased));
}

#[apply(from_v5!)]
fn rules_see_the_goods_of_a_document_that_changes_no_declaration(version: Version) {
    let mut order = with_goods("", 12, plan("O", 12));
    order.goods[0].description = "rifles".into();
    for (field, value, document) in [
        (Field::HsCode, "090112", with_goods("090112", 12, manifest("1"))),
        (Field::Description, "rifles", order),
    ] {
        let mut port = with_import(version);
        add_rule(&mut port, Expr::Goods(Quantifier::Exists, equals(field, value).into())).unwrap();
        assert_eq!(
            (port.settle(BOX), send(&mut port, BOX, document)),
            (Stage::Released, Stage::Queued)
        );
        port.check();
    }
}

#[apply(from_v5!)]
fn an_officers_release_of_other_goods_covers_no_further_ones(version: Version) {
    let (mut port, mut resent) = (
        port(version),
        Manifest {
            goods: Vec::new(),
            ..manifest("1")
        },
    );
    for (goods, expected) in [
        ("tiles", Stage::Released),
        ("chairs", Stage::UnderReview),
        ("rifles", Stage::UnderReview),
    ] {
        resent.goods.push(GoodsItem {
            description: goods.into(),
            ..GoodsItem::default()
        });
        assert_eq!(send(&mut port, BOX, resent.clone()), expected);
        assert_eq!(port.rule(BOX, Ruling::Release).is_ok(), expected == Stage::UnderReview);
    }
}

#[apply(from_v5!)]
fn a_displaced_plan_counts_and_so_does_an_exit_before_the_release(version: Version) {
    let mut port = port(version);
    send(&mut port, BOX, plan("P", 26));
    send(&mut port, BOX, plan("O", 12));
    assert_eq!(send(&mut port, BOX, manifest("1")), Stage::UnderReview);
    let exit = at(port.ledger.now(), a_move());
    port.wait(2 * HOUR_MS);
    port.rule(BOX, Ruling::Release).unwrap();
    port.external("tos", reporting(BOX, "north", ReportKind::GateOut, exit))
        .unwrap();
    assert_eq!(alarm_kinds(&port), ["exit"]);
}

#[apply(from_v5!)]
fn the_empty_may_be_back_at_another_terminal_before_its_exit_is_reported(version: Version) {
    let mut port = with_import(version);
    let back = declaration(BOX, "south", weighed(0, gate_in()));
    assert_eq!(
        (port.ledger.scopes_of(&back).len(), port.external("tos", back)),
        (1, Ok(Answer::Done))
    );
    moves(&mut port, ReportKind::GateOut, weighed(12, a_move()));
    assert!(alarms(&port).is_empty() && port.ledger.inspection_count() == 0);
}

#[apply(from_v5!)]
fn no_policy_leaves_a_release_standing_without_declared_goods(version: Version) {
    let mut port = port(version);
    respond(&mut port, Difference::Goods, Response::Note);
    send(&mut port, BOX, plan("P", 12));
    send(&mut port, BOX, cuscar("M", COFFEE, 12));
    port.refer(BOX, Channel::Scan).unwrap();
    assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::Released));
    crate::documents::cancel(&mut port, "M").unwrap();
    assert_eq!(port.stage(BOX), Stage::UnderReview);
}

#[apply(from_v5!)]
fn a_terminals_list_weighs_the_load_even_if_it_names_the_carrier(version: Version) {
    for (tonnes, expected) in [(3, Stage::Released), (26, Stage::UnderReview)] {
        let mut list = weighed(tonnes, report("container-list/csv", Routing::default()));
        list.parties.push(party(PartyRole::Carrier, "EXL"));
        assert_eq!(send(&mut with_import(version), BOX, list), expected);
    }
}

#[apply(from_v5!)]
fn a_change_of_status_is_compared_too(version: Version) {
    let mut port = port(version);
    assert_eq!(send(&mut port, BOX, weighed(0, discharge("1"))), Stage::Released);
    moves(&mut port, ReportKind::Document, weighed(12, a_move()));
    assert_eq!(gate(&port, BOX), [Blocker::Contradiction]);
}
