use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{ClusterId, CommandNo, EntryNo, InspectionNo, NodeId, Timestamp};
use portcullis_domain::policy::Policy;
use portcullis_domain::rollout::{Band, Evaluation, Side};

use super::*;
use crate::document::Cell;
use crate::facts::Facts;
use crate::period::DAY_MS;
use crate::source::MemorySource;

const NOT_RECORDED: &str = "not recorded";
const MODEL: Digest = Digest([0xab; 32]);

fn policy(name: &str) -> Arc<Policy> {
    Arc::new(Policy {
        name: name.to_owned(),
        image_model: (name == "second").then_some(MODEL),
        ..Policy::initial()
    })
}

fn disk_alarm() -> Event {
    Event::AlarmRaised {
        alarm: AlarmKey::Disk(NodeId(2)),
        detail: "nearly full".to_owned(),
        facts: None,
    }
}

/// Returns `(principal, event)` pairs, which are logged one per day from day 0.
fn sample_events() -> Vec<(&'static str, Event)> {
    let evaluation = Some(Evaluation {
        report: Digest([1; 32]),
        // The number of compliant containers in the evaluation.
        honest: 200,
        held: 9,
        interval: Band {
            low_ppm: 20_000,
            high_ppm: 84_000,
        },
        threats: 50,
        detected: 41,
    });
    let (second, reason) = (policy("second"), || "tested".to_owned());
    vec![
        (
            "ana",
            Event::Founded {
                cluster: ClusterId([7; 16]),
                policy: policy("first"),
            },
        ),
        ("ana", Event::ModelAdded { model: MODEL, size: 99 }),
        (
            "ana",
            Event::PolicyProposed {
                policy: second.clone(),
                evaluation,
            },
        ),
        (
            "ben",
            Event::PolicyApproved {
                policy: second.digest(),
                reason: reason(),
            },
        ),
        (
            "ana",
            Event::CanaryRolledBack {
                policy: second.digest(),
                side: Side::Above,
                held: 30,
                containers: 40,
            },
        ),
        (
            "ana",
            Event::PolicyAdopted {
                policy: second,
                reason: reason(),
            },
        ),
        ("ana", disk_alarm()),
        (
            "cy",
            Event::AlarmAcknowledged {
                alarm: AlarmKey::Disk(NodeId(2)),
                reason: "disk added".to_owned(),
            },
        ),
    ]
}

fn document(events: Vec<(&str, Event)>, days: std::ops::Range<u64>) -> Document {
    let (mut source, mut ledger) = (MemorySource::default(), Ledger::new());
    for (day, (principal, event)) in (0..).zip(events) {
        let actor = Actor::External {
            source: "cli".parse().unwrap(),
            request: "r".parse().unwrap(),
            principal: principal.parse().unwrap(),
        };
        let (number, at) = (CommandNo(day + 1), Timestamp(day * DAY_MS));
        let leaf = Leaf {
            number,
            at,
            actor,
            event,
            salt: None,
        };
        ledger.replay(leaf.clone());
        source.events.push((EntryNo(day), leaf));
        source.extend([Facts::new(
            InspectionNo(day),
            at,
            "T1".parse().unwrap(),
            "tos".parse().unwrap(),
        )]);
    }
    let card = ModelCard {
        training_data: "300 scans of lane 1".to_owned(),
        ..ModelCard::default()
    };
    let deployment = Deployment {
        models: [(MODEL, card)].into(),
        ..Deployment::default()
    };
    let (from, until) = (Timestamp(days.start * DAY_MS), Timestamp(days.end * DAY_MS));
    report(&source, Period { from, until }, &ledger, &deployment).unwrap()
}

fn section<'a>(document: &'a Document, id: &str) -> &'a crate::document::Section {
    document.sections.iter().find(|section| section.id == id).expect(id)
}

/// Returns the text of a row's last cell.
fn last_cell_text(document: &Document, id: &str, row: &str) -> String {
    let row = section(document, id)
        .rows
        .iter()
        .find(|candidate| candidate.id == row)
        .expect(row);
    match row.cells.last() {
        Some(Cell::Text(text)) => text.clone(),
        other => panic!("{other:?}"),
    }
}

fn policy_id(name: &str) -> String {
    format!("policy_{}", table::short_digest(&policy(name).digest()))
}

#[test]
fn a_policy_and_its_model_show_their_evaluation_approvals_and_incidents() {
    let document = document(sample_events(), 0..10);
    for id in [&*policy_id("second"), "model_abababababab"] {
        let cell = |row| last_cell_text(&document, id, row);
        assert!(cell("evaluation").contains("held 9 of 200 compliant containers and 41 of 50 threats"));
        assert!(cell("approvals").ends_with("ben on 1970-01-04 00:00 (entry 3): tested"));
        assert!(cell("incidents_while_in_use").ends_with("disk: 1; rollout: 1"));
    }
    assert_eq!(
        last_cell_text(&document, "model_abababababab", "training_data"),
        "300 scans of lane 1"
    );
    assert!(last_cell_text(&document, "incidents", "6").ends_with("(entry 7): disk added"));
    let announced = section(&document, "use").rows.iter().map(|row| row.cells[0].clone());
    assert_eq!(Vec::from_iter(announced), [Cell::Count(5), Cell::Count(3)]);
}

#[test]
fn built_in_texts_are_typed_and_user_input_is_not() {
    let document = document(sample_events(), 0..10);
    for section in &document.sections {
        assert!(section.title_facts.is_some() && section.note_facts.len() == section.notes.len());
        for row in &section.rows {
            assert!(!format!("{} {:?}", row.title, row.cells).contains("report-"), "{row:?}");
        }
    }
    let adopted = section(&document, "changes").rows.last().unwrap();
    let ids = Vec::from_iter(adopted.cell_facts.iter().flatten().map(Detail::id));
    assert_eq!(ids, ["report-keyword-policy-adopted"]);
}

#[test]
fn reworded_titles_keep_their_released_ids() {
    let document = document(sample_events(), 0..10);
    let column = &section(&document, "use").columns[0];
    assert_eq!((column.id.as_str(), column.title.as_str()), ("announced", "Notified"));
    let rows = &section(&document, "oversight").rows;
    for id in ["rulings_by_officers_in_the_period", "rulings_that_need_two_officers"] {
        assert!(rows.iter().any(|row| row.id == id), "{id}");
    }
}

#[test]
fn missing_values_show_as_not_recorded() {
    let (document, first) = (document(sample_events(), 0..10), policy_id("first"));
    for (id, row) in [
        (&*first, "training_data"),
        (&first, "evaluation"),
        (&first, "approvals"),
        ("incidents", "4"),
        ("declaration", "eu_declaration_of_conformity"),
    ] {
        assert_eq!(last_cell_text(&document, id, row), NOT_RECORDED, "{id} {row}");
    }
    assert_eq!(last_cell_text(&document, &first, "incidents_while_in_use"), "none");
    assert!(document.notes[0].contains("not a declaration of conformity"));
}

#[test]
fn excludes_events_after_period() {
    let document = document(sample_events(), 1..3);
    assert!(last_cell_text(&document, &policy_id("first"), "status").starts_with("active"));
    assert_eq!(
        last_cell_text(&document, &policy_id("second"), "status"),
        "never active"
    );
    assert_eq!(
        last_cell_text(&document, &policy_id("second"), "approvals"),
        NOT_RECORDED
    );
    assert_eq!(section(&document, "changes").rows.len(), 1);
    assert!(section(&document, "incidents").rows.is_empty());
}

#[test]
fn long_incident_list_is_truncated_but_fully_counted() {
    let mut events = sample_events();
    events.extend(std::iter::repeat_n(("ana", disk_alarm()), 600));
    let document = document(events, 0..1000);
    assert_eq!(
        last_cell_text(&document, "monitoring", "incidents_in_the_period"),
        "disk: 601; rollout: 1"
    );
    let listed = section(&document, "incidents");
    assert!(listed.rows.len() == 500 && listed.notes[1].contains("500 of 602"));
}

#[test]
fn all_annex_sections_are_present_and_well_formed() {
    for document in [document(Vec::new(), 0..1), document(sample_events(), 0..10)] {
        let (sections, mut ids) = (&document.sections, BTreeSet::new());
        for point in 1..=9 {
            assert!(
                sections
                    .iter()
                    .any(|candidate| candidate.title.starts_with(&format!("Annex IV {point}:")))
            );
        }
        for section in sections {
            assert!(ids.insert((&section.id, None)));
            for row in &section.rows {
                assert!(ids.insert((&section.id, Some(&row.id))) && row.cells.len() == section.columns.len());
            }
        }
    }
}
