//! Prepares the cargo that names a bill instead of a container, and reports which containers it has reached.

use portcullis_domain::command::DocumentCommand;
use portcullis_domain::detail;
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::routing::BILL_WAIT_DAYS;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::ContainerOutcome::{Amended, Refused, Skipped, Unchanged};
use portcullis_wire::document::{CONTAINERS_MAX, add_findings, mark_declined_typed};
use portcullis_wire::vocabulary::encode_stage;

use super::read::{Item, Message};

/// Waiting bills are also listed among a message's findings, which reach the sender of a file, up to this many.
const MESSAGE_FINDINGS_MAX: usize = 50;

/// Discards an impossible mass, and labels or declines cargo without a container.
pub(super) fn prepare(item: &mut Item, is_exercise: bool) {
    let Some(DocumentCommand::Declare { announcement, .. }) = &mut item.command else {
        return;
    };
    let (manifest, result) = (&mut announcement.manifest, &mut item.result);
    if let Some(finding) = manifest.discard_impossible_mass() {
        add_findings(&mut result.findings, std::slice::from_ref(&finding));
        finding.add_to(&mut announcement.findings);
    }
    let Some(bill) = manifest.joined_bill() else { return };
    // With the colon, the label cannot be taken for a container number.
    result.equipment_id = format!("bill: {bill}");
    if !is_exercise {
        return;
    }
    let may_be_break_bulk = DocumentKind::of(manifest) != DocumentKind::Declaration
        && manifest.routing.bills.iter().all(|bill| !bill.house);
    mark_declined_typed(
        result,
        if may_be_break_bulk { Skipped } else { Refused },
        "INVALID_ARGUMENT",
        detail!("bill-cargo-in-exercise"),
    );
    item.command = None;
}

pub(super) fn is_applied_to_bill(item: &Item) -> bool {
    let is_for_bill = match &item.content {
        Some(manifest) => manifest.joined_bill().is_some(),
        None => EquipmentId::new(&item.result.equipment_id).is_ok_and(|id| id.is_for_bill()),
    };
    is_for_bill && item.proposed && item.result.outcome() != Refused
}

/// Replaces each bill's result with those of its containers, or says that the cargo waits for one.
pub(super) fn report_joins(messages: &mut [Message], ledger: &Ledger) {
    let mut room = CONTAINERS_MAX;
    for message in messages {
        for mut item in std::mem::take(&mut message.items) {
            if is_applied_to_bill(&item) {
                let mut containers = joined_containers(&item, ledger);
                containers.truncate(room.max(1));
                room = room.saturating_sub(containers.len());
                if !containers.is_empty() {
                    message.items.append(&mut containers);
                    continue;
                }
                report_without_container(&mut item, &mut message.header);
            }
            message.items.push(item);
        }
    }
}

fn joined_containers(item: &Item, ledger: &Ledger) -> Vec<Item> {
    let is_new = item.result.applied.is_some_and(|applied| applied.entry.is_some());
    let visits = item
        .content
        .iter()
        .flat_map(|manifest| ledger.visits_joined_by(manifest));
    Vec::from_iter(visits.map(|(no, equipment, stage)| Item {
        result: pb::ContainerResult {
            equipment_id: equipment.to_string(),
            inspection: Some(no.0),
            stage: encode_stage(stage).into(),
            outcome: if is_new { Amended } else { Unchanged }.into(),
            refusal: None,
            ..item.result.clone()
        },
        listed: false,
        ..Item::new(&equipment, 0, &[], None)
    }))
}

fn report_without_container(item: &mut Item, header: &mut pb::DocumentMessage) {
    let Some(bill) = item.content.as_ref().and_then(|manifest| manifest.joined_bill()) else {
        item.result.equipment_id.clear();
        return mark_declined_typed(
            &mut item.result,
            Skipped,
            "BILL_CANCELLED",
            detail!("bill-cargo-cancelled"),
        );
    };
    let detail = detail!("bill-awaited", bill, days = BILL_WAIT_DAYS);
    if header.findings.len() < MESSAGE_FINDINGS_MAX {
        add_findings(
            &mut header.findings,
            &[Finding::typed(FindingCode::EquipmentMissing, "bill", detail.clone())],
        );
    }
    mark_declined_typed(&mut item.result, Skipped, "AWAITS_BILL", detail);
}
