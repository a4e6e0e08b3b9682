//! The examination service: refers containers for checks, stores examination records and their photos, and reverses
//! seizures.

mod outcomes;
mod work_list;

use std::sync::Arc;

use portcullis_consensus::View;
use portcullis_domain::access::Role;
use portcullis_domain::command::{ExternalBody, InspectionSummary, TargetingCommand};
use portcullis_domain::detail;
use portcullis_domain::examination::Examination;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::outcome::{Answer, Applied, RefusalReason};
use portcullis_domain::targeting::Action;
use portcullis_ledger::Scope;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::examination_service_server::ExaminationService;
use portcullis_wire::air::decode_record_air;
use portcullis_wire::context::Context;
use portcullis_wire::examination::{decode_result, encode_record};
use portcullis_wire::photo::photo_format;
use portcullis_wire::search::encode_outcome;
use portcullis_wire::selection::decode_channel;
use portcullis_wire::visit::decode_report_nqr;
use portcullis_wire::write::{encode_applied, encode_applied_with_warning};
use portcullis_wire::{InvalidField, status};
use tonic::{Code, Request, Response, Status};

use super::inspections::unknown_inspection;
use super::{Core, GrpcServices, LedgerRead, READ_RETRY_DELAY, RpcContext, refusal_status};
use crate::access::missing_role_message;
use crate::personal::{Kind, Lookup};

const OFFICERS: &[Role] = &[Role::Officer, Role::SeniorOfficer];

#[portcullis_macros::grpc_service]
impl ExaminationService for GrpcServices {
    writes! {
        // Orders a nuclear quadrupole resonance (NQR) check of unloaded goods, or reports its result.
        ReportNqr: decode_report_nqr,
        // Records a measurement of the air inside a container.
        RecordAir: decode_record_air,
    }

    async fn refer_inspection(
        &self,
        request: Request<pb::ReferInspectionRequest>,
    ) -> Result<Response<pb::ReferInspectionResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let channel = decode_channel("channel", request.channel).map_err(|invalid| status::invalid(&invalid))?;
        let change = CaseUpdate::begin(&self.core, rpc, &mut request.context, request.inspection).await?;
        check_reason("reason", &request.reason)?;
        let warning = change.redact_or_withhold(vec![&mut request.reason]).await;
        let command = TargetingCommand::Refer {
            inspection: change.case.no,
            channel,
            reason: request.reason,
        };
        let applied = Some(change.commit_with_warning(command, warning).await?);
        Ok(Response::new(pb::ReferInspectionResponse { applied }))
    }

    async fn record_examination(
        &self,
        request: Request<pb::RecordExaminationRequest>,
    ) -> Result<Response<pb::RecordExaminationResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let change = CaseUpdate::begin(&self.core, rpc, &mut request.context, request.inspection).await?;
        let mut correction = request.correction;
        if let Some(reason) = &correction {
            check_reason("correction", reason)?;
        }
        let record_to_correct = change
            .case
            .targeting
            .examinations
            .last()
            .filter(|_| correction.is_some());
        let (mut examination, notes) = decode_result(request.result, record_to_correct.map(AsRef::as_ref))
            .map_err(|invalid| status::invalid(&invalid))?;
        examination.check().map_err(|refusal| status::refused(&refusal))?;
        let warning = change
            .redact_and_store_notes(&mut examination, correction.as_mut(), notes)
            .await?;
        let command = TargetingCommand::RecordExamination {
            inspection: change.case.no,
            examination,
            correction,
            closed: change.closed_summary(),
        };
        let applied = Some(change.commit_with_warning(command, warning).await?);
        Ok(Response::new(pb::RecordExaminationResponse { applied }))
    }

    async fn add_photo(&self, request: Request<pb::AddPhotoRequest>) -> Result<Response<pb::AddPhotoResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        photo_format(&request.photo).map_err(|invalid| status::invalid(&invalid))?;
        self.core.heartbeats.disk_space().check_upload("DISK_FULL")?;
        let change = CaseUpdate::begin(&self.core, rpc, &mut request.context, request.inspection).await?;
        let command = TargetingCommand::AddPhoto {
            inspection: change.case.no,
            photo: self.core.personal.put(Kind::Photo, request.photo.into()).await?,
            closed: change.closed_summary(),
        };
        let applied = Some(encode_applied(&change.commit(command).await?));
        Ok(Response::new(pb::AddPhotoResponse { applied }))
    }

    async fn get_examination(
        &self,
        request: Request<pb::GetExaminationRequest>,
    ) -> Result<Response<pb::GetExaminationResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let case = find_inspection(&self.core, &view, request.inspection).await?;
        self.access_log
            .record_access(&rpc.caller, "examination", case.no.0, case.equipment.to_string())
            .await?;
        let mut records = Vec::new();
        for record in &case.targeting.examinations {
            let notes = self.core.personal.note_text(record.examination.notes).await?;
            records.push(encode_record(record, notes));
        }
        let photos = case.targeting.photos.iter();
        Ok(Response::new(pb::GetExaminationResponse {
            inspection: case.no.0,
            equipment_id: case.equipment.to_string(),
            outcome: encode_outcome(&view.ledger.inspection_for_clients(&case)).into(),
            examination_due: case.targeting.examination_due,
            records,
            photos: photos.map(|photo| photo.0.to_vec().into()).collect(),
            read_point: Some(read_point),
        }))
    }

    async fn get_photo(&self, request: Request<pb::GetPhotoRequest>) -> Result<Response<pb::GetPhotoResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let view = self.core.read_ledger(request.consistency, &rpc).await?.view;
        let case = find_inspection(&self.core, &view, request.inspection).await?;
        // Accept only this case's photos, so that the method cannot be used to read other records from the store.
        let mut photos = case.targeting.photos.iter().zip(1_u32..);
        let Some((photo, number)) = photos.find(|(photo, _)| photo.0 == *request.photo) else {
            let detail = detail!("photo-not-found", inspection = case.no);
            return Err(refusal_status(RefusalReason::InvalidArgument, "photo", detail));
        };
        self.access_log
            .record_access(
                &rpc.caller,
                "photo",
                case.no.0,
                format!("{} photo {number}", case.equipment),
            )
            .await?;
        Ok(Response::new(match self.core.personal.get(*photo).await? {
            Lookup::Found(content) => pb::GetPhotoResponse {
                media_type: photo_format(&content).map_or("", |format| format.media_type).to_owned(),
                content: content.into(),
                erased: false,
            },
            Lookup::Erased => pb::GetPhotoResponse {
                erased: true,
                ..Default::default()
            },
            Lookup::Missing => {
                let detail = format!(
                    "no reachable node has photo {number} of {}; retry when all nodes are up",
                    case.no
                );
                return Err(status::unavailable(
                    "PERSONAL_DATA_UNAVAILABLE",
                    &detail,
                    READ_RETRY_DELAY,
                ));
            }
        }))
    }

    async fn reverse_seizure(
        &self,
        request: Request<pb::ReverseSeizureRequest>,
    ) -> Result<Response<pb::ReverseSeizureResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let change = CaseUpdate::begin(&self.core, rpc, &mut request.context, request.inspection).await?;
        let command = TargetingCommand::Approve {
            action: Action::ReverseSeizure {
                inspection: change.case.no,
            },
            reason: change.redacted_reason("reason", &request.reason).await?,
            closed: change.closed_summary(),
        };
        let applied = change.commit(command).await?;
        Ok(Response::new(pb::ReverseSeizureResponse {
            applied: Some(encode_applied(&applied)),
            awaits_officer: applied.answer == Answer::AwaitsOfficer,
        }))
    }

    async fn list_due_examinations(
        &self,
        request: Request<pb::ListDueExaminationsRequest>,
    ) -> Result<Response<pb::ListDueExaminationsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = work_list::list(&self.core, &rpc, request.into_inner()).await?;
        self.access_log
            .record_access(&rpc.caller, "list", 0, "due examinations".to_owned())
            .await?;
        Ok(Response::new(response))
    }

    async fn list_outcomes(
        &self,
        request: Request<pb::ListOutcomesRequest>,
    ) -> Result<Response<pb::ListOutcomesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = outcomes::list(&self.queries, &rpc, request.into_inner()).await?;
        self.access_log
            .record_access(&rpc.caller, "list", 0, "outcomes".to_owned())
            .await?;
        Ok(Response::new(response))
    }
}

/// Looks up an open or closed inspection.
pub(super) async fn find_inspection(core: &Core, view: &View, number: u64) -> Result<Arc<Inspection>, Status> {
    let no = InspectionNo(number);
    match view.ledger.inspection(no) {
        Some(open) => Ok(Arc::clone(open)),
        None => Ok(Arc::new(
            core.closed_inspection(view, no)
                .await?
                .ok_or_else(|| unknown_inspection(no))?
                .0,
        )),
    }
}

fn check_reason(field: &str, text: &str) -> Result<(), Status> {
    if text.trim().is_empty() || text.len() > TEXT_MAX {
        let detail = format!("give a reason of 1 to {TEXT_MAX} bytes");
        return Err(status::invalid(&InvalidField::new(field, detail)));
    }
    Ok(())
}

/// Refuses an officer whose role does not cover the case's terminal.
pub(super) fn check_officer_terminal(view: &View, rpc: &RpcContext, case: &Inspection) -> Result<(), Status> {
    let (ledger, terminal) = (&view.ledger, Scope::Terminal(case.terminal.clone()));
    if let Some(name) = rpc.caller.authenticated_name()
        && ledger.grant_for(name, OFFICERS, None).is_some()
        && ledger.grant_for(name, OFFICERS, Some(&terminal)).is_none()
    {
        let detail = missing_role_message(ledger, name, OFFICERS);
        return Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", &detail));
    }
    Ok(())
}

/// An officer's write to one inspection, open or closed.
struct CaseUpdate<'a> {
    core: &'a Core,
    rpc: RpcContext,
    context: Context,
    case: Arc<Inspection>,
    is_open: bool,
}

impl<'a> CaseUpdate<'a> {
    /// Reads the latest state of the inspection and checks that the caller is an officer at its terminal. The ledger
    /// cannot check this for a closed inspection, which it no longer holds.
    async fn begin(
        core: &'a Core,
        rpc: RpcContext,
        context: &mut Option<pb::RequestContext>,
        number: u64,
    ) -> Result<Self, Status> {
        let context = rpc.resolve_context(context)?;
        let view = core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?.view;
        let case = find_inspection(core, &view, number).await?;
        check_officer_terminal(&view, &rpc, &case)?;
        Ok(Self {
            core,
            rpc,
            context,
            is_open: view.ledger.inspection(case.no).is_some(),
            case,
        })
    }

    /// Returns the summary that the ledger needs if the inspection is closed.
    fn closed_summary(&self) -> Option<InspectionSummary> {
        (!self.is_open).then(|| InspectionSummary::of(&self.case))
    }

    /// Validates a required reason and redacts party names from it.
    async fn redacted_reason(&self, field: &str, text: &str) -> Result<String, Status> {
        check_reason(field, text)?;
        self.core.personal.redact(&self.case, text).await
    }

    /// Redacts party names from `texts`. If the names cannot be read, withholds the texts and returns a warning.
    async fn redact_or_withhold(&self, texts: Vec<&mut String>) -> Option<pb::WriteWarning> {
        self.core
            .personal
            .redact_or_withhold(&self.case, texts, self.rpc.timeout)
            .await
    }

    /// Redacts party names from all text that enters the log, and stores the notes. An examination that found something
    /// is recorded even if the personal data store is unavailable.
    async fn redact_and_store_notes(
        &self,
        examination: &mut Examination,
        correction: Option<&mut String>,
        notes: String,
    ) -> Result<Option<pb::WriteWarning>, Status> {
        let (personal, has_finds) = (&self.core.personal, !examination.finds.is_empty());
        let notes = (!notes.trim().is_empty()).then(|| notes.into_bytes());
        let texts = crate::personal::examination_texts(examination, correction);
        if has_finds {
            let withheld_warning = self.redact_or_withhold(texts).await;
            let Some(notes) = notes else {
                return Ok(withheld_warning);
            };
            let (id, deferred_warning) = personal.put_or_defer(notes, self.rpc.timeout).await?;
            examination.notes = Some(id);
            return Ok(withheld_warning.or(deferred_warning));
        }
        for text in texts {
            if !text.is_empty() {
                *text = personal.redact(&self.case, text).await?;
            }
        }
        if let Some(notes) = notes {
            examination.notes = Some(personal.put(Kind::Note, notes).await?);
        }
        Ok(None)
    }

    async fn commit(self, command: TargetingCommand) -> Result<Applied, Status> {
        let command = self.context.command(ExternalBody::Targeting(command));
        self.core.write(command, &self.rpc).await
    }

    /// Commits a command with a reason. A `warning` about its text comes before one that the text is not stored yet.
    async fn commit_with_warning(
        self,
        command: TargetingCommand,
        warning: Option<pb::WriteWarning>,
    ) -> Result<pb::Applied, Status> {
        let command = self.context.command(ExternalBody::Targeting(command));
        let (applied, not_stored) = self.core.write_with_warning(command, &self.rpc).await?;
        Ok(encode_applied_with_warning(&applied, warning.or(not_stored)))
    }
}
