//! Tests how plans and manifests are merged, replaced, cancelled and deduplicated.
//!
//! A plan is a vessel's stowage plan. A container's draw is the random value that decides whether it is sampled, and
//! its controls are the checks ordered for it, such as a scan or an examination.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{
    Command, CommandBody, DocumentCommand, ExternalBody, ExternalCommand, Revision, StoredDocument, TargetingCommand,
};
use portcullis_domain::document::MessageReference;
use portcullis_domain::event::Leaf;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::manifest::{Announcement, Document, GoodsItem, Manifest};
use portcullis_domain::outcome::{Answer, Outcome, RefusalReason};
use portcullis_domain::selection::{Channel, SelectionPolicy};
use portcullis_domain::targeting::{BinaryOp, Condition, Evaluation, Expr, Field, Quantifier, Unknown};
use portcullis_domain::version::Version;
use proptest::prelude::*;

use crate::golden::assert_strict_decoding;
use crate::selection::port::{CommandResult, Port, SCANNING_LANE, id};

const CONTAINER: &str = "MSKU1234565";

fn reference(number: &str) -> String {
    MessageReference::format(&[number], "LINE", Some("V1"))
}

fn with_document(format: &str, number: &str, manifest: Manifest) -> Manifest {
    let document = Document {
        digest: Digest::of(&[number.as_bytes(), &to_bytes(&manifest)].concat()),
        format: format.into(),
        reference: Some(reference(number).into()),
    };
    Manifest {
        document: Some(document),
        ..manifest
    }
}

pub(crate) fn stowage_plan(number: &str, tonnes: u64) -> Manifest {
    let manifest = Manifest {
        gross_mass_g: Some(tonnes * 1_000_000),
        size_type: "45G1".into(),
        ..Manifest::default()
    };
    with_document("edifact/baplie/d95b", number, manifest)
}

pub(crate) fn goods_document(format: &str, number: &str, code: &str, tonnes: u64, country: &str) -> Manifest {
    let item = GoodsItem {
        commodity_code: code.into(),
        gross_mass_g: Some(tonnes * 1_000_000),
        ..GoodsItem::default()
    };
    let manifest = Manifest {
        goods: vec![item],
        dispatch_country: country.into(),
        ..Manifest::default()
    };
    with_document(format, number, manifest)
}

/// Returns a cargo manifest in the EDIFACT CUSCAR format, with one goods item under the commodity code `code`.
pub(crate) fn cuscar(number: &str, code: &str, tonnes: u64) -> Manifest {
    goods_document("edifact/cuscar/d95b", number, code, tonnes, "BR")
}

pub(crate) fn announcement(manifest: Manifest) -> Announcement {
    Announcement {
        equipment: id(CONTAINER),
        terminal: "north".parse().unwrap(),
        ready_at: None,
        due_at: None,
        priority: 0,
        manifest: manifest.into(),
        findings: Vec::new(),
    }
}

fn send(port: &mut Port, command: DocumentCommand) -> CommandResult {
    port.external("tos", ExternalBody::Document(command))
}

pub(crate) fn declare(port: &mut Port, manifest: Manifest, revision: Revision) -> CommandResult {
    let announcement = announcement(manifest);
    send(port, DocumentCommand::Declare { announcement, revision })
}

pub(crate) fn cancel(port: &mut Port, number: &str) -> CommandResult {
    let (equipment, reference) = (id(CONTAINER), reference(number).into());
    send(port, DocumentCommand::Cancel { equipment, reference })
}

pub(crate) fn gate_out(port: &mut Port, empty: bool) -> CommandResult {
    let (equipment, gate) = (id(CONTAINER), "north".to_owned());
    send(
        port,
        DocumentCommand::Exit {
            equipment,
            gate,
            empty,
            // The latest time at which the container can have passed the gate.
            latest: Some(Timestamp(1)),
        },
    )
}

/// Releases a container announced by a plan. The release gate also requires a manifest.
fn release_planned(port: &mut Port) {
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Profiled);
    declare(port, cuscar("M1", "0901", 10), Revision::Original).unwrap();
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Released);
}

/// Returns the declared commodity codes and the total mass in tonnes.
fn declared_load(port: &Port) -> (Vec<String>, u64) {
    let manifest = port.case(CONTAINER).manifest.clone();
    let codes = manifest.goods.iter().map(|item| item.commodity_code.to_string());
    (codes.collect(), manifest.declared_mass_g().unwrap() / 1_000_000)
}

#[test]
fn manifest_takes_precedence_over_plans() {
    let mut port = Port::without_budget(Version::NEWEST);
    declare(&mut port, stowage_plan("P1", 20), Revision::Original).unwrap();
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Profiled);
    assert!(
        !port.case(CONTAINER).manifest.empty,
        "unknown goods are not an empty container"
    );

    let answer = declare(&mut port, cuscar("M1", "0901", 18), Revision::Original);
    assert!(
        matches!(
            answer,
            Ok(Answer::Amended {
                stage: Stage::Announced,
                ..
            })
        ),
        "{answer:?}"
    );
    port.profile_and_select(CONTAINER);
    assert_eq!(
        (declared_load(&port), port.case(CONTAINER).manifest.size_type.as_str()),
        ((vec!["0901".into()], 18), "45G1")
    );

    let log_size_before = port.leaves.len();
    declare(&mut port, stowage_plan("P1", 21), Revision::Replacement).unwrap();
    cancel(&mut port, "P1").unwrap();
    let logged = Vec::from_iter(port.leaves[log_size_before..].iter().map(|leaf| leaf.event.kind()));
    // The three events record the new mass, the plan (as a report) and its cancellation.
    assert_eq!(logged, ["announced_again", "reported", "announced_again"]);
    assert_eq!(
        (declared_load(&port).1, port.profile_and_select(CONTAINER)),
        (18, Stage::Released)
    );
    declare(&mut port, stowage_plan("P2", 30), Revision::Original).unwrap();
    assert!(
        port.case(CONTAINER)
            .findings
            .iter()
            .any(|finding| finding.code == FindingCode::PlanDiffers)
    );
    assert_eq!(
        (declared_load(&port).1, port.stage(CONTAINER)),
        (18, Stage::UnderReview)
    );
    port.assert_consistent();
}

#[test]
fn manual_announcement_completes_plan_idempotently() {
    let mut port = Port::without_budget(Version::NEWEST);
    declare(&mut port, stowage_plan("P1", 20), Revision::Original).unwrap();
    let manual = Manifest {
        document: None,
        ..cuscar("", "0901", 18)
    };
    for _ in 0..2 {
        port.external("tos", ExternalBody::Announce(announcement(manual.clone())))
            .unwrap();
    }
    assert_eq!(
        (declared_load(&port), port.case(CONTAINER).findings.len()),
        ((vec!["0901".into()], 18), 0)
    );
    port.amend(CONTAINER, "DE").unwrap();
    assert_eq!(port.case(CONTAINER).manifest.dispatch_country, "DE");
    port.assert_consistent();
}

#[test]
fn sums_consignment_masses_without_double_counting_declarations() {
    let mut port = Port::without_budget(Version::NEWEST);
    declare(&mut port, cuscar("M1", "0901", 10), Revision::Original).unwrap();
    declare(&mut port, cuscar("M2", "1806", 4), Revision::Original).unwrap();
    declare(&mut port, cuscar("M2", "0902", 1), Revision::Addition).unwrap();
    declare(&mut port, cuscar("M3", "0901", 10), Revision::Original).unwrap();
    assert_eq!(declared_load(&port).1, 15);
    declare(
        &mut port,
        goods_document("wco-dm/3.6", "D1", "090111", 10, "BR"),
        Revision::Original,
    )
    .unwrap();
    assert_eq!((declared_load(&port).0.len(), declared_load(&port).1), (4, 15));
    cancel(&mut port, "M2").unwrap();
    cancel(&mut port, "D1").unwrap();
    assert_eq!(declared_load(&port), (vec!["090111".into(), "0901".into()], 10));
    port.assert_consistent();
}

#[test]
fn only_replacements_change_goods_and_renumbering_preserves_release() {
    let mut port = Port::without_budget(Version::NEWEST);
    declare(&mut port, cuscar("M1", "0901", 10), Revision::Replacement).unwrap();
    port.profile_and_select(CONTAINER);
    let mut renumbered = cuscar("M1", "0901", 10);
    renumbered.document.as_mut().unwrap().reference =
        Some(MessageReference::format(&["M1", "M2"], "LINE", None).into());
    declare(&mut port, renumbered, Revision::Replacement).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Released);
    declare(&mut port, cuscar("M2", "1806", 12), Revision::Replacement).unwrap();
    assert_eq!(declared_load(&port), (vec!["1806".into()], 12));
    port.profile_and_select(CONTAINER);
    let blockers = port.ledger.release_blockers(&port.case(CONTAINER));
    assert_eq!(blockers, [Blocker::Contradiction, Blocker::Scan]);
    port.pass(CONTAINER, SCANNING_LANE).unwrap();
    port.adjudicate(CONTAINER, Ruling::Release).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Released);
    declare(&mut port, cuscar("M2", "9302", 12), Revision::Original).unwrap();
    assert_eq!(
        (declared_load(&port).0, port.stage(CONTAINER)),
        (vec!["1806".into()], Stage::UnderReview)
    );
    port.assert_consistent();
}

#[test]
fn rule_on_plan_goods_is_unknown_unless_it_matches() {
    let mut port = Port::without_budget(Version::NEWEST);
    declare(
        &mut port,
        goods_document("edifact/baplie/d95b", "P1", "3604", 10, ""),
        Revision::Original,
    )
    .unwrap();
    let evaluate_hs_code_rule = |code: &str| {
        let equal = Expr::Binary(
            BinaryOp::Equal,
            Expr::Field(Field::HsCode).into(),
            Expr::String(code.into()).into(),
        );
        Condition::new(Expr::Goods(Quantifier::Exists, equal.into()))
            .unwrap()
            .evaluate(&port.case(CONTAINER))
    };
    assert_eq!(
        [evaluate_hs_code_rule("3604"), evaluate_hs_code_rule("9302")],
        [Evaluation::Match, Evaluation::Unknown(Unknown::GoodsMissing)]
    );
}

#[test]
fn reannouncement_preserves_draw_controls_and_hold() {
    let mut port = Port::at_version(Version::NEWEST, Some(SelectionPolicy::with_budget(0)));
    port.add_rule("CO", Channel::Examination).unwrap();
    declare(
        &mut port,
        goods_document("edifact/cuscar/d95b", "M1", "0803", 10, "CO"),
        Revision::Original,
    )
    .unwrap();
    port.profile_and_select(CONTAINER);
    port.hold(CONTAINER).unwrap();
    let before = port.case(CONTAINER).targeting.selection.clone().unwrap();
    assert!(matches!(
        cancel(&mut port, "M1"),
        Ok(Answer::Announced {
            stage: Stage::Withdrawn,
            ..
        })
    ));
    assert!(matches!(
        gate_out(&mut port, true),
        // `free` is whether the container was cleared to leave.
        Ok(Answer::Exit { free: false, .. })
    ));

    declare(&mut port, stowage_plan("P1", 10), Revision::Original).unwrap();
    assert_ne!(port.profile_and_select(CONTAINER), Stage::Released);
    let after = port.case(CONTAINER).targeting.clone();
    assert!(after.hold.is_some() && after.examination_due);
    assert_eq!(after.selection.unwrap().draw, before.draw);
    port.assert_consistent();
}

#[test]
fn after_scan_cancellation_is_refused_and_late_goods_trigger_review() {
    let mut port = Port::at_version(Version::NEWEST, None);
    let no_manifests = TargetingCommand::SetManifests { received: false };
    port.targeting("ada", no_manifests).unwrap();
    declare(&mut port, stowage_plan("P1", 10), Revision::Original).unwrap();
    port.profile_and_select(CONTAINER);
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
    assert_eq!(cancel(&mut port, "P1"), Err(RefusalReason::WrongStage));
    port.assert_consistent();
    declare(&mut port, cuscar("M1", "9302", 10), Revision::Original).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::UnderReview);
    assert_eq!(crate::replay::verify_by_replay(&port.leaves), Ok(()));
}

#[test]
fn gate_report_is_idempotent_and_ignores_unannounced_empties() {
    let mut port = Port::without_budget(Version::NEWEST);
    assert_eq!(gate_out(&mut port, true), Ok(Answer::Done));
    declare(&mut port, stowage_plan("P1", 10), Revision::Original).unwrap();
    release_planned(&mut port);
    for _ in 0..2 {
        assert!(matches!(
            gate_out(&mut port, false),
            Ok(Answer::Exit { free: true, .. })
        ));
    }
    port.assert_consistent();
}

#[test]
fn a_late_gate_report_leaves_the_next_visit_open() {
    let mut port = Port::without_budget(Version::NEWEST);
    declare(&mut port, stowage_plan("P1", 10), Revision::Original).unwrap();
    release_planned(&mut port);
    port.depart(CONTAINER).unwrap();
    declare(&mut port, stowage_plan("P2", 10), Revision::Original).unwrap();
    assert!(matches!(
        gate_out(&mut port, false),
        Ok(Answer::Exit { free: true, .. })
    ));
    assert_eq!(port.stage(CONTAINER), Stage::Announced);
}

#[test]
fn a_second_sender_of_the_same_plan_is_recorded() {
    let mut port = Port::without_budget(Version::NEWEST);
    declare(&mut port, stowage_plan("P1", 10), Revision::Original).unwrap();
    let mut command = port.commands.last().unwrap().clone();
    if let CommandBody::External(external) = &mut command.body {
        (external.source, external.request) = ("another".parse().unwrap(), "its-own".parse().unwrap());
    }
    port.ledger.apply(command);
    assert_eq!(port.case(CONTAINER).other_sources.len(), 1);
}

#[test]
fn document_command_is_applied_once_regardless_of_sender_or_delay() {
    let mut port = Port::without_budget(Version::NEWEST);
    declare(&mut port, stowage_plan("P1", 10), Revision::Original).unwrap();
    let Command {
        at,
        body: CommandBody::External(first),
        ..
    } = port.commands.last().unwrap().clone()
    else {
        unreachable!()
    };
    let outcome = port.ledger.document_outcome(&first.request).unwrap();
    release_planned(&mut port);
    port.depart(CONTAINER).unwrap();
    let source = "another".parse().unwrap();
    let body = CommandBody::External(ExternalCommand { source, ..first });
    let mut resend_after = |days: u64| {
        let (at, traceparent, body) = (Timestamp(at.0 + days * 86_400_000), String::new(), body.clone());
        port.ledger.apply(Command { at, traceparent, body })
    };
    assert_eq!(resend_after(0).outcome, outcome);
    let late = resend_after(400);
    assert!(matches!(late.outcome, Outcome::Refused(refusal) if refusal.reason == RefusalReason::RequestExpired));
    assert!(late.entry.is_none() && port.ledger.open_inspection(&id(CONTAINER)).is_none());
}

#[test]
fn document_commands_and_events_need_v3_and_match_golden_files() {
    for version in [Version::V3, Version::NEWEST] {
        let mut port = Port::without_budget(version);
        let start = port.commands.len();
        let (terminal, digest) = ("north".parse().unwrap(), Digest([7; 32]));
        send(
            &mut port,
            DocumentCommand::Begin {
                terminal,
                request: digest,
            },
        )
        .unwrap();
        declare(&mut port, stowage_plan("P1", 10), Revision::Original).unwrap();
        let inspections = vec![(port.case(CONTAINER).no, id(CONTAINER))];
        cancel(&mut port, "P1").unwrap();
        gate_out(&mut port, true).unwrap();
        send(
            &mut port,
            DocumentCommand::Store(StoredDocument {
                digest,
                names: Some(Digest([8; 32])),
                inspections,
            }),
        )
        .unwrap();
        send(&mut port, DocumentCommand::End).unwrap();
        let named_commands = (1..).zip(&port.commands[start..]).map(|(tag, command): (u8, _)| {
            assert_eq!(command.body.required_version(), Version::V3);
            assert_strict_decoding::<Command>("document", &to_bytes(command));
            (format!("document-{tag}"), command.clone())
        });
        port.compare_golden(Version::V3, "document-commands.hex", &Vec::from_iter(named_commands));
        let leaf = port.leaves.last().unwrap();
        assert_strict_decoding::<Leaf>("document_stored", &leaf.bytes());
        port.compare_golden(
            Version::V3,
            "document-leaves.hex",
            &[(leaf.event.kind().to_owned(), leaf.clone())],
        );
    }
}

#[test]
fn no_sequence_of_documents_changes_the_draw_or_lifts_a_control() {
    proptest!(|(steps in prop::collection::vec((0..7_u8, 0..2_usize, 5..8_u64), 1..25))| {
        let mut port = Port::without_budget(Version::NEWEST);
        port.add_rule("CO", Channel::Examination).unwrap();
        declare(&mut port, goods_document("edifact/cuscar/d95b", "M0", "0803", 10, "CO"), Revision::Original).unwrap();
        port.profile_and_select(CONTAINER);
        let draw = port.case(CONTAINER).targeting.selection.clone().unwrap().draw.clone();
        for (step, document_index, tonnes) in steps {
            let (manifest, stowage) = (["M0", "M1"][document_index], ["P0", "P1"][document_index]);
            let _ = match step {
                0 => declare(&mut port, stowage_plan(stowage, tonnes), Revision::Replacement),
                1 => declare(&mut port, cuscar(manifest, "0901", tonnes), Revision::Original),
                2 => declare(&mut port, cuscar(manifest, "1806", tonnes), Revision::Replacement),
                3 => declare(&mut port, cuscar(manifest, "0902", tonnes), Revision::Addition),
                4 => cancel(&mut port, stowage),
                _ => cancel(&mut port, manifest),
            };
            if port.ledger.open_inspection(&id(CONTAINER)).is_some() && tonnes > 5 {
                prop_assert_ne!(port.profile_and_select(CONTAINER), Stage::Released);
                let case = port.case(CONTAINER);
                match &case.targeting.selection {
                    Some(selection) => prop_assert_eq!(&selection.draw, &draw),
                    None => prop_assert!(case.lacks_goods_declaration()),
                }
            }
        }
        // Selection may have been waiting for declared goods. When it runs, it must still keep the original draw and
        // the examination order.
        declare(&mut port, cuscar("M9", "0901", 5), Revision::Original).unwrap();
        port.profile_and_select(CONTAINER);
        let targeting = port.case(CONTAINER).targeting.clone();
        prop_assert!(targeting.examination_due);
        prop_assert_eq!(&targeting.selection.unwrap().draw, &draw);
        port.assert_consistent();
    });
}
