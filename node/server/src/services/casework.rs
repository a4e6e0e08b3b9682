//! The casework service: case notes, reassignment and the radiation safety instruction.

use std::collections::BTreeSet;

use portcullis_domain::access::Role;
use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::casework_service_server::CaseworkService;
use portcullis_wire::casework::{
    decode_note, decode_office_name, decode_reassign, decode_retract_note, decode_safety_instruction, encode_note,
    encode_radiation_alarm,
};
use portcullis_wire::status;
use portcullis_wire::write::encode_applied;
use tonic::{Request, Response, Status};

use super::examinations::find_inspection;
use super::{GrpcServices, LedgerRead, RpcContext};
use crate::personal::Kind;

#[portcullis_macros::grpc_service]
impl CaseworkService for GrpcServices {
    writes! {
        RetractNote: decode_retract_note,
        ReassignInspection: decode_reassign,
        SetSafetyInstruction: decode_safety_instruction,
        SetOfficeName: decode_office_name,
    }

    async fn add_note(&self, request: Request<pb::AddNoteRequest>) -> Result<Response<pb::AddNoteResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        let (text, mark) = decode_note(&request).map_err(|invalid| status::invalid(&invalid))?;
        let text = match text {
            Some(text) => Some(self.core.personal.put(Kind::Note, text.into()).await?),
            None => None,
        };
        let inspection = InspectionNo(request.inspection);
        let command = context.command(ExternalBody::Targeting(TargetingCommand::AddNote {
            inspection,
            text,
            mark,
        }));
        let applied = Some(encode_applied(&self.core.write(command, &rpc).await?));
        Ok(Response::new(pb::AddNoteResponse { applied }))
    }

    async fn get_casework(
        &self,
        request: Request<pb::GetCaseworkRequest>,
    ) -> Result<Response<pb::GetCaseworkResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let case = find_inspection(&self.core, &view, request.inspection).await?;
        if !case.targeting.notes.is_empty() {
            self.access_log
                .record_access(&rpc.caller, "notes", case.no.0, case.equipment.to_string())
                .await?;
        }
        let mut notes = Vec::new();
        for note in &case.targeting.notes {
            notes.push(encode_note(note, self.core.personal.note_text(note.text).await?));
        }
        let radiation = case.radiation_alarm().map(encode_radiation_alarm);
        let instruction = radiation.as_ref().map(|_| view.ledger.safety_instruction().to_owned());
        Ok(Response::new(pb::GetCaseworkResponse {
            notes,
            radiation,
            safety_instruction: instruction.unwrap_or_default(),
            read_point: Some(read_point),
        }))
    }

    async fn list_officers(
        &self,
        request: Request<pb::ListOfficersRequest>,
    ) -> Result<Response<pb::ListOfficersResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, .. } = self.core.read_ledger(pb::Consistency::Local.into(), &rpc).await?;
        let (ledger, terminal) = (&view.ledger, &request.get_ref().terminal);
        let officers = ledger.grants().map(|(grant, _)| grant).filter(|grant| {
            matches!(grant.role, Role::Officer | Role::SeniorOfficer)
                && grant
                    .terminal
                    .as_ref()
                    .is_none_or(|granted_terminal| granted_terminal.as_str() == terminal)
        });
        let mut names = BTreeSet::from_iter(officers.map(|grant| grant.name.to_string()));
        // Without TLS, officers need no role, so also list everyone who has worked on an open case.
        if self.core.config.tls.is_none() {
            for case in ledger.inspections_from(InspectionNo(0)) {
                let adjudicators = case.adjudications.iter().map(|record| &record.by);
                let note_authors = case.targeting.notes.iter().map(|record| &record.by);
                let reserved_by = case.attention.reservation.iter().map(|record| &record.by);
                names.extend(
                    adjudicators
                        .chain(note_authors)
                        .chain(reserved_by)
                        .map(ToString::to_string),
                );
            }
        }
        let names = names.into_iter().collect();
        Ok(Response::new(pb::ListOfficersResponse { names }))
    }

    async fn get_safety_instruction(
        &self,
        request: Request<pb::GetSafetyInstructionRequest>,
    ) -> Result<Response<pb::GetSafetyInstructionResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.get_ref().consistency, &rpc).await?;
        Ok(Response::new(pb::GetSafetyInstructionResponse {
            text: view.ledger.safety_instruction().to_owned(),
            read_point: Some(read_point),
        }))
    }
}
