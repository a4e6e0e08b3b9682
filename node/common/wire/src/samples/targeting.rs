//! Samples of selections, holds and examinations.

use std::sync::Arc;

use portcullis_domain::casework::ImageMark;
use portcullis_domain::event::{Event, events_in};
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::examination::{Examination, ExaminationRecord, Find, Method, Quantity};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, RuleNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::policy::Policy;
use portcullis_domain::scan_waiver::{WaivedScan, WaiverChange, WaiverTerms};
use portcullis_domain::selection::{
    Channel, Controls, Ground, Hold, ListHit, Selection, SelectionPolicy, TraderHistory,
};
use portcullis_domain::targeting::{Action, Condition, Expr, RuleSpec};

use super::{concluded_inspection, equipment, with_golden_events};

/// A marker included in every confidential text, so that tests can detect leaks.
pub(crate) const SECRET: &str = "tip-off";
/// Stands in for the hash that the log records in place of a note, photo or other personal data.
const COMMITMENT: Digest = Digest([0xc0; 32]);

pub(crate) fn selective_policy() -> Policy {
    Policy {
        selection: Some(SelectionPolicy {
            passive: vec![Modality::Radiation],
            check_from: Some(3_000),
            scan_from: Some(6_000),
            examine_from: Some(12_000),
            ..SelectionPolicy::with_budget(54_321)
        }),
        ..Policy::initial()
    }
}

fn selection() -> Arc<Selection> {
    let hit = ListHit {
        list: "ofac".parse().unwrap(),
        version: Digest([0x11; 32]),
        record: COMMITMENT,
        score: 930,
        matcher: 1,
        exact: false,
    };
    Arc::new(Selection {
        controls: Controls {
            review: true,
            scan: true,
            examine: true,
            sensors: vec![Modality::Nqr],
        },
        passive: vec![Modality::Radiation],
        indicators: Vec::new(),
        grounds: vec![
            Ground::Rule(RuleNo(4)),
            Ground::List(hit),
            Ground::Referral(Channel::Examination),
        ],
        risk: 7_000,
        history: TraderHistory::default(),
        draw: None,
        scan_ppm: 1_000_000,
        examine_ppm: 5_000,
        policy: selective_policy().digest(),
    })
}

fn hold() -> Arc<Hold> {
    Arc::new(Hold {
        by: "person/ana".parse().unwrap(),
        at: Timestamp(500),
        entry: EntryNo(2),
        note: COMMITMENT,
    })
}

fn examination() -> Examination {
    Examination {
        method: Method::Full,
        examined_at: Some(Timestamp(8_000)),
        minutes: Some(90),
        finds: vec![Find {
            family: ThreatFamily::Narcotics,
            goods: "cocaine".to_owned(),
            quantity: Some(Quantity {
                thousandths: 12_500,
                unit: "kg".to_owned(),
            }),
            value: None,
            hiding_place: "floor".to_owned(),
            subcategory: None,
        }],
        new_seal: "C-17".to_owned(),
        notes: Some(COMMITMENT),
        charges: None,
    }
}

/// Returns an examined inspection that is on hold, has a reversed seizure and has no conclusion.
pub(crate) fn examined_inspection() -> Inspection {
    let mut case = concluded_inspection(&selective_policy());
    (case.conclusion, case.stage) = (None, Stage::Held);
    let (mut seizure, mut reversal) = (case.adjudications[0].clone(), case.adjudications[0].clone());
    (seizure.ruling, seizure.reason) = (Ruling::Seize, "seizure reversed: an officer's own words".to_owned());
    (reversal.ruling, reversal.reason) = (Ruling::Hold, format!("seizure reversed: {SECRET}"));
    case.adjudications = vec![seizure, reversal.clone(), reversal];
    case.targeting.selection = Some(selection());
    case.targeting.hold = Some(hold());
    case.targeting.examinations.push(Arc::new(ExaminationRecord {
        examination: examination(),
        correction: None,
        by: "person/ben".parse().unwrap(),
        at: Timestamp(9_000),
        entry: EntryNo(40),
    }));
    case
}

/// Returns an event of every confidential kind, except for rollouts and webhooks. A kind appears twice if one of its
/// fields affects how much is disclosed.
pub(crate) fn targeting_events() -> Vec<Event> {
    let (inspection, rule) = (InspectionNo(9), RuleNo(4));
    let reason = || SECRET.to_owned();
    let hold_placed = |inspection| Event::HoldPlaced {
        inspection,
        equipment: equipment(),
        note: COMMITMENT,
    };
    let approved = |action, stage| Event::Approved {
        inspection: Some(inspection),
        equipment: equipment(),
        action,
        first: "person/ana".parse().unwrap(),
        reason: reason(),
        stage,
    };
    let spec = RuleSpec {
        name: "cocoa".parse().unwrap(),
        source: "true".to_owned(),
        condition: Condition::new(Expr::Bool(true)).unwrap(),
        action: Channel::Scan,
        sensors: vec![Modality::Nqr],
        review_unknown: true,
        urgency: Default::default(),
        owner: "person/ana".parse().unwrap(),
        from: None,
        until: Some(Timestamp(90_000)),
        note: COMMITMENT,
    };
    let events = vec![
        Event::Selected {
            inspection,
            equipment: equipment(),
            selection: selection(),
            added: Controls::for_channel(Channel::Examination),
            stage: Stage::Queued,
            hold: Some(hold()),
            reason: reason(),
        },
        Event::RuleAdded {
            rule,
            spec: spec.into(),
        },
        hold_placed(Some(inspection)),
        hold_placed(None),
        Event::ScanWaiverChanged {
            change: WaiverChange::Propose(WaiverTerms {
                terminal: "T1".parse().unwrap(),
                containers: Some(vec![equipment()]),
                hours: 8,
            }),
            reason: reason(),
        },
        Event::ScanWaiverChanged {
            change: WaiverChange::Confirm(EntryNo(7)),
            reason: reason(),
        },
        Event::ScanWaived {
            inspection,
            equipment: equipment(),
            waived: WaivedScan {
                waiver: EntryNo(7),
                proposed_by: "person/ana".parse().unwrap(),
                confirmed_by: "person/ben".parse().unwrap(),
                reason: reason(),
                sensors: vec![Modality::Radiography],
            }
            .into(),
        },
        Event::ScanWaiverRevoked {
            inspection,
            equipment: equipment(),
            waiver: EntryNo(7),
            stage: Stage::Queued,
        },
        Event::ScansOrdered {
            containers: vec![equipment()],
        },
        Event::ApprovalRequested {
            inspection: Some(inspection),
            equipment: equipment(),
            action: Action::Waive { inspection },
            reason: reason(),
            ends: Timestamp(90_000),
        },
        approved(Action::Waive { inspection }, Some(Stage::Released)),
        approved(
            Action::DismissHit {
                inspection,
                hit: COMMITMENT,
            },
            None,
        ),
        Event::ExaminationRecorded {
            inspection,
            equipment: equipment(),
            examination: examination(),
            correction: None,
            found_before: None,
            rules: vec![rule],
        },
        Event::ExaminationRecorded {
            inspection,
            equipment: equipment(),
            examination: examination(),
            correction: Some(reason()),
            found_before: Some(false),
            rules: vec![rule],
        },
        Event::PhotoAdded {
            inspection,
            equipment: equipment(),
            photo: COMMITMENT,
        },
        Event::NoteAdded {
            inspection,
            equipment: equipment(),
            text: Some(COMMITMENT),
            mark: Some(ImageMark {
                view: Modality::Radiography,
                left: 1,
                top: 2,
                right: 3,
                bottom: 4,
            }),
        },
        Event::NoteRetracted {
            inspection,
            equipment: equipment(),
            note: EntryNo(7),
        },
        Event::Reassigned {
            inspection,
            equipment: equipment(),
            to: Some("person/ana".parse().unwrap()),
            ends: Timestamp(9),
        },
        Event::PersonalDataErased {
            records: vec![(Some(inspection), COMMITMENT)],
            reason: reason(),
        },
        Event::LegalHoldSet {
            inspection,
            held: true,
            reason: reason(),
        },
    ];
    with_golden_events(events, |event| {
        matches!(
            event,
            events_in!(Targeting)
                | events_in!(Examination)
                | events_in!(Casework)
                | events_in!(Privacy)
                | events_in!(Sharing)
        )
    })
}
