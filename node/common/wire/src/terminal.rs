//! The messages of `TerminalService`. Its writes are translated to those of the general services, so that both decode to
//! the same commands.

use portcullis_domain::command::ExternalCommand;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::instruction::{Instruction, WayOut};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::container_instruction::{self, Action};

use crate::invalid::InvalidField;

/// Returns whether a visit is that of a real, numbered container. An exercise must never open a gate for the container
/// whose number it uses.
pub fn concerns_terminals(case: &Inspection) -> bool {
    !case.is_exercise() && !case.equipment.is_placeholder()
}

/// Encodes the instruction of an open visit. Returns `None` if the visit does not concern terminals, or is known only
/// from a scan.
pub fn encode_container_instruction(
    ledger: &Ledger,
    case: &Inspection,
    now: Timestamp,
) -> Option<pb::ContainerInstruction> {
    let (action, lane) = match ledger.instruction(case, now) {
        _ if !concerns_terminals(case) => return None,
        Some(Instruction::GoToLane(lane)) => (Action::GoToLane, lane),
        Some(Instruction::Wait) => (Action::Wait, None),
        Some(Instruction::ScanAgain(lane)) => (Action::ScanAgain, lane),
        Some(Instruction::GoToExamination) => (Action::GoToExamination, None),
        Some(Instruction::Leave) => (Action::Leave, None),
        None if case.stage == Stage::Observed => (Action::OwnProcedure, None),
        None => return None,
    };
    let unused_permit = ledger
        .usable_permit(case, now)
        .filter(|permit| permit.left_at.is_none());
    let way_out = match (action == Action::Leave).then(|| ledger.way_out(case)) {
        None => container_instruction::WayOut::Unspecified,
        Some(WayOut::Any) => container_instruction::WayOut::Any,
        Some(WayOut::Sea) => container_instruction::WayOut::Sea,
    };
    let window = case.call_up_window().filter(|_| action == Action::Wait);
    Some(pb::ContainerInstruction {
        equipment_id: case.equipment.to_string(),
        action: action.into(),
        lane: lane.map(|lane| lane.0),
        terminal: case.terminal.to_string(),
        inspection: case.no.0,
        permitted_move_to: unused_permit.map_or_else(String::new, |permit| permit.destination.to_string()),
        way_out: way_out.into(),
        call_up_window: window.map(|window| container_instruction::CallUpWindow {
            from_ms: window.from.0,
            until_ms: window.until.0,
        }),
        missed_call_ups: pending_missed_call_ups(case),
    })
}

/// Returns the call-ups that a container has missed, or 0 once it no longer waits for its scan.
pub(crate) fn pending_missed_call_ups(case: &Inspection) -> u32 {
    match case.is_waiting() || matches!(case.stage, Stage::Assigned { .. }) {
        true => case.missed_call_ups(),
        false => 0,
    }
}

/// Encodes a container without an open visit at the caller's terminals. `ended` is its last visit there, if any.
pub fn encode_absent_container(equipment: &EquipmentId, ended: Option<InspectionNo>) -> pb::ContainerInstruction {
    pb::ContainerInstruction {
        equipment_id: equipment.to_string(),
        action: ended.map_or(Action::UnknownContainer, |_| Action::VisitEnded).into(),
        inspection: ended.map_or(0, |no| no.0),
        ..Default::default()
    }
}

fn general_context(context: pb::TerminalContext) -> pb::RequestContext {
    pb::RequestContext {
        principal: match context.principal.is_empty() {
            true => context.source.clone(),
            false => context.principal,
        },
        source: context.source,
        request_id: context.request_id,
    }
}

/// Decodes an announcement. `salt` seals the parties' names.
///
/// # Errors
/// Names the first invalid field of `request`.
pub fn decode_announce_container(
    request: pb::AnnounceContainerRequest,
    salt: &[u8; 16],
) -> Result<ExternalCommand, InvalidField> {
    let mut parties = vec![
        ("consignor", pb::PartyRole::Consignor, request.consignor),
        ("consignee", pb::PartyRole::Consignee, request.consignee),
    ];
    parties.retain(|(_, _, name)| !name.is_empty());
    let call = pb::VesselCall {
        vessel_id: request.vessel_id,
        vessel_name: request.vessel_name,
        voyage: request.voyage,
        ..Default::default()
    };
    let call = (call != pb::VesselCall::default()).then_some(call);
    let (direction, inbound, outbound) = match request.is_export {
        true => (pb::Direction::Export, None, call),
        false => (pb::Direction::Unspecified, call, None),
    };
    let manifest = pb::Manifest {
        goods: Vec::from_iter(
            request
                .goods
                .into_iter()
                .zip(1..)
                .map(|(goods, sequence)| pb::GoodsItem {
                    sequence,
                    commodity_code: goods.commodity_code,
                    description: goods.description,
                    origin: goods.origin,
                    ..Default::default()
                }),
        ),
        gross_mass_g: request.gross_mass_g,
        tare_mass_g: request.tare_mass_g,
        size_type: request.size_type,
        empty: request.empty,
        seals: request.seals,
        parties: Vec::from_iter(parties.iter().map(|(_, role, name)| pb::Party {
            role: (*role).into(),
            identity: Some(pb::party::Identity::Value(name.clone())),
            ..Default::default()
        })),
        routing: Some(pb::Routing {
            direction: direction.into(),
            inbound,
            outbound,
            bills: Vec::from_iter(
                request
                    .bills
                    .into_iter()
                    .map(|number| pb::Bill { number, house: false }),
            ),
            ..Default::default()
        }),
        ..Default::default()
    };
    let general = pb::AnnounceRequest {
        context: request.context.map(general_context),
        announcement: Some(pb::Announcement {
            equipment_id: request.equipment_id,
            terminal: request.terminal,
            ready_at_ms: request.ready_at_ms,
            due_at_ms: request.due_at_ms,
            priority: request.priority,
            manifest: Some(manifest),
            ..Default::default()
        }),
    };
    crate::write::decode_announce(general, salt).map_err(|mut invalid| {
        for nesting in [
            "announcement.",
            "manifest.",
            "routing.",
            "inbound.",
            "outbound.",
            ".number",
        ] {
            invalid.field = invalid.field.replace(nesting, "");
        }
        for (index, (field, ..)) in parties.iter().enumerate() {
            invalid.field = invalid.field.replace(&format!("parties[{index}].value"), field);
        }
        invalid
    })
}

/// Translates an amendment to a request of `InspectionService`.
pub fn general_amendment(request: pb::AmendContainerRequest) -> pb::AmendAnnouncementRequest {
    pb::AmendAnnouncementRequest {
        context: request.context.map(general_context),
        equipment_id: request.equipment_id,
        terminal: request.terminal,
        ready_at_ms: request.ready_at_ms,
        due_at_ms: request.due_at_ms,
        priority: request.priority,
        ..Default::default()
    }
}

/// Translates a withdrawal to a request of `InspectionService`.
pub fn general_withdrawal(request: pb::WithdrawContainerRequest) -> pb::WithdrawAnnouncementRequest {
    pb::WithdrawAnnouncementRequest {
        context: request.context.map(general_context),
        equipment_id: request.equipment_id,
        reason: request.reason,
    }
}

/// Translates a document to a request of `DocumentService`.
pub fn general_document(request: pb::SendDocumentRequest) -> pb::SubmitDocumentRequest {
    pb::SubmitDocumentRequest {
        context: request.context.map(general_context),
        content: request.content,
        terminal: request.terminal,
        ..Default::default()
    }
}

/// Translates an arrival to a request of `VisitService`.
pub fn general_arrival(request: pb::ReportArrivalRequest) -> pb::RecordArrivalRequest {
    pb::RecordArrivalRequest {
        context: request.context.map(general_context),
        equipment_id: request.equipment_id,
        terminal: request.terminal,
        // Both enums have the same numbers.
        mode: request.mode,
    }
}

/// Translates an exit to a request of `InspectionService`.
pub fn general_exit(request: pb::ReportExitRequest) -> pb::RecordExitRequest {
    pb::RecordExitRequest {
        context: request.context.map(general_context),
        equipment_id: request.equipment_id,
        gate: request.gate,
        haulier: request.haulier,
        plate: request.plate,
        driver: request.driver,
        ..Default::default()
    }
}

/// Flattens the result of a document to one list.
pub fn summarize_document(response: pb::SubmitDocumentResponse) -> pb::SendDocumentResponse {
    let mut summary = pb::SendDocumentResponse::default();
    let mut findings = response.findings;
    for message in response.messages {
        findings.extend(message.findings);
        let refused_message = message.refusal.map(|refusal| pb::ContainerResult {
            outcome: pb::ContainerOutcome::Refused.into(),
            refusal: Some(refusal),
            ..Default::default()
        });
        for result in message.containers.into_iter().chain(refused_message) {
            summary.refused += u32::from(result.outcome() == pb::ContainerOutcome::Refused);
            let outcome = result.outcome().as_str_name().trim_start_matches("CONTAINER_OUTCOME_");
            let refusal = result.refusal.unwrap_or_default();
            summary.results.push(pb::send_document_response::Item {
                equipment_id: result.equipment_id,
                outcome: outcome.to_ascii_lowercase(),
                duplicate: result.duplicate,
                code: refusal.reason,
                detail: refusal.detail,
            });
        }
    }
    let describe = |finding: &pb::Finding| format!("{} {}: {}", finding.code, finding.field, finding.detail);
    summary.warnings = findings.iter().map(describe).collect();
    summary
}
