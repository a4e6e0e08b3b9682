//! Redacts document results so that one terminal cannot learn about another terminal's inspections.
//!
//! Commands about another terminal's container are denied, but results could still leak in three ways: a duplicate
//! document returns the first sender's results, a late gate-out matches a visit that ended at another terminal, and a
//! replacement matches an earlier message's containers at any terminal.

use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1 as pb;
use portcullis_wire::document::encode_document_refusal;
use portcullis_wire::status;
use tonic::Status;

use super::read::Message;
use crate::services::{Core, RpcContext};

/// Removes the results that the caller may not read. The document has already been applied, so errors are reported as
/// an unknown outcome.
pub(super) async fn redact_results(core: &Core, rpc: &RpcContext, messages: &mut [Message]) -> Result<(), Status> {
    let permissions = core.access.read_permissions(&rpc.caller);
    if permissions.terminals().is_none() {
        return Ok(());
    }
    let to_unknown_outcome = |error: Status| {
        status::outcome_unknown(&format!("the document's results cannot be read ({})", error.message()))
    };
    let view = core
        .read_ledger(pb::Consistency::Lease.into(), rpc)
        .await
        .map_err(to_unknown_outcome)?
        .view;
    for message in messages {
        for mut item in std::mem::take(&mut message.items) {
            let result = &mut item.result;
            let is_visible = match result.inspection.map(InspectionNo) {
                Some(no) => match view.ledger.inspection(no) {
                    Some(case) => permissions.covers_terminal(&case.terminal),
                    None => {
                        let closed = core.closed_inspection(&view, no).await.map_err(to_unknown_outcome)?;
                        closed.is_some_and(|(case, _)| permissions.covers_terminal(&case.terminal))
                    }
                },
                None if result.outcome() == pb::ContainerOutcome::Refused && item.proposed => {
                    let equipment = EquipmentId::new(&result.equipment_id).ok();
                    let open = equipment.and_then(|id| view.ledger.open_inspection(&id));
                    open.is_none_or(|case| permissions.covers_terminal(&case.terminal))
                }
                None => true,
            };
            if !is_visible {
                redact_result(result);
            }
            if is_visible || item.listed {
                message.items.push(item);
            }
        }
    }
    Ok(())
}

fn redact_result(result: &mut pb::ContainerResult) {
    (result.inspection, result.stage) = (None, pb::Stage::Unspecified.into());
    result.findings.clear();
    result.unchanged_fields.clear();
    if let Some(applied) = &mut result.applied {
        // The command number would reveal the inspection number, because an inspection takes the number of the command
        // that opened it.
        *applied = pb::Applied::default();
    }
    match &mut result.refusal {
        Some(refusal) => *refusal = encode_document_refusal("PERMISSION_DENIED", detail!("document-container-denied")),
        None => result.set_outcome(pb::ContainerOutcome::Unchanged),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacted_result_has_no_number_stage_or_findings() {
        let mut result = pb::ContainerResult {
            outcome: pb::ContainerOutcome::Departed.into(),
            inspection: Some(7),
            stage: pb::Stage::Departed.into(),
            applied: Some(pb::Applied {
                command_number: 7,
                entry: Some(3),
                warning: None,
            }),
            findings: vec![pb::Finding::default()],
            unchanged_fields: vec!["terminal".to_owned()],
            ..Default::default()
        };
        redact_result(&mut result);
        let expected = pb::ContainerResult {
            outcome: pb::ContainerOutcome::Unchanged.into(),
            applied: Some(pb::Applied::default()),
            ..Default::default()
        };
        assert_eq!(result, expected);
    }

    #[test]
    fn redacted_refusal_loses_its_own_facts() {
        let mut result = pb::ContainerResult::default();
        result.refusal.get_or_insert_default().facts = Some(pb::Detail::default());
        redact_result(&mut result);
        let facts = result.refusal.unwrap().facts.unwrap();
        assert_eq!(
            (facts.id.as_str(), facts.arguments.len()),
            ("document-container-denied", 0)
        );
    }
}
