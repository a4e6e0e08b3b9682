//! Encodes the details of events about the announcement and departure of containers.

use portcullis_domain::event::Event;
use portcullis_domain::finding::Finding;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::{encode_digest, encode_manifest, encode_sealed_announcement};
use crate::vocabulary::encode_finding;

/// Encodes an event of the `Visit` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    let encode_findings = |findings: &[Finding]| findings.iter().map(encode_finding).collect();
    Some(match event {
        Event::Announced {
            inspection,
            announcement,
            findings: event_findings,
        } => Details::Announced(pb_event::Announced {
            inspection: inspection.0,
            announcement: Some(encode_sealed_announcement(announcement)),
            findings: encode_findings(event_findings),
        }),
        Event::AnnouncedAgain {
            inspection,
            equipment,
            findings: event_findings,
        } => Details::AnnouncedAgain(pb_event::AnnouncedAgain {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            findings: encode_findings(event_findings),
        }),
        Event::Amended {
            inspection,
            equipment,
            amendment,
            declaration,
            replaces: replaced_declaration_index,
            findings: event_findings,
            reopened,
        } => Details::Amended(pb_event::Amended {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            terminal: amendment.terminal.as_ref().map(ToString::to_string),
            ready_at_ms: amendment.ready_at.map(|at| at.0),
            due_at_ms: amendment.due_at.map(|at| at.0),
            priority: amendment.priority.map(u32::from),
            declaration: declaration.as_ref().map(|manifest| encode_manifest(manifest, false)),
            replaces: *replaced_declaration_index,
            findings: encode_findings(event_findings),
            reopened: *reopened,
        }),
        // A later announcement or document needs an officer's review, so the container's release is revoked.
        Event::Disputed {
            inspection,
            equipment,
            findings: dispute_findings,
        } => Details::Disputed(pb_event::Disputed {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            findings: encode_findings(dispute_findings),
        }),
        Event::LeftUnreleased {
            inspection,
            equipment,
            gate,
            ..
        } => Details::LeftUnreleased(pb_event::LeftUnreleased {
            inspection: inspection.map(|inspection| inspection.0),
            equipment_id: equipment.to_string(),
            gate: gate.clone(),
        }),
        Event::DocumentStored(document) => Details::DocumentStored(pb_event::DocumentStored {
            sha256: encode_digest(&document.digest),
            inspections: document.inspections.iter().map(|(no, _)| no.0).collect(),
        }),
        Event::BillCargoRecorded { bill, cargo, replaces } => Details::BillCargoRecorded(pb_event::BillCargoRecorded {
            bill: bill.to_string(),
            cargo: cargo.as_ref().map(encode_sealed_announcement),
            replaces: replaces.map(|entry| entry.0),
        }),
        _ => return None,
    })
}
