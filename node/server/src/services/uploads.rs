//! The upload service: manually uploaded documents, scans, scan orders and gate-out lists (lists of containers that
//! have left the terminal).

use futures::future::try_join_all;
use portcullis_actors::block_in_place;
use portcullis_documents::number_list::{self, Doubt, NumberRow};
use portcullis_documents::table::Locale;
use portcullis_domain::command::{ExternalBody, ExternalCommand, TargetingCommand};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_edifact::Format;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::upload_service_server::UploadService;
use portcullis_wire::upload::{decode_gate_out, encode_gate_out_result, encode_gate_out_row, encode_order_effect};
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status};

use super::targeting::invalid;
use super::{Core, GrpcServices, RpcContext};

const LIST_BYTES_MAX: usize = 2 << 20;
const LIST_ROWS_MAX: usize = 1000;
const CONCURRENT_WRITES: usize = 64;

#[portcullis_macros::grpc_service]
impl UploadService for GrpcServices {
    async fn remember_columns(
        &self,
        request: Request<pb::RememberColumnsRequest>,
    ) -> Result<Response<pb::RememberColumnsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        super::documents::remember_columns(&self.core, &rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn preview_document(
        &self,
        request: Request<pb::PreviewDocumentRequest>,
    ) -> Result<Response<pb::PreviewDocumentResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.documents
            .preview(&self.core, &rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn upload_scan(
        &self,
        request: Request<pb::UploadScanRequest>,
    ) -> Result<Response<pb::UploadScanResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        Box::pin(self.scans.upload(&rpc, request.into_inner()))
            .await
            .map(Response::new)
    }

    async fn order_scans(
        &self,
        request: Request<pb::OrderScansRequest>,
    ) -> Result<Response<pb::OrderScansResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        let listed = block_in_place(|| read_list(&request.content, self.core.list_locale()))?;
        let confirmed = request.include_doubtful;
        let is_included = |row: &NumberRow| confirmed || !matches!(row.doubt, Some(Doubt::Hidden | Doubt::OtherColumn));
        let included = listed.iter().filter(|row| is_included(row));
        let containers = included.filter_map(|row| row.number.clone()).collect();
        let mut command = context.command(ExternalBody::Targeting(TargetingCommand::OrderScans {
            containers,
            confirmed,
        }));
        // A dry run shows containers of every terminal, so it needs the same grant.
        self.core.access.authorize_command(&rpc.caller, &mut command)?;
        let applied = match request.dry_run {
            true => None,
            false => Some(encode_applied(&Box::pin(self.core.write(command, &rpc)).await?)),
        };
        let view = match self.core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await {
            Err(error) if applied.is_some() => return Err(status::outcome_unknown(error.message())),
            read => read?.view,
        };
        let rows = listed.into_iter().map(|row| pb::ScanOrderRow {
            effect: i32::from(match &row.number {
                Some(number) if is_included(&row) => encode_order_effect(view.ledger.order_effect(number), confirmed),
                Some(_) => pb::scan_order_row::Effect::Doubtful,
                None => pb::scan_order_row::Effect::Unspecified,
            }),
            equipment_id: row.number.as_ref().map(ToString::to_string).unwrap_or_default(),
            line: row.line,
            text: row.text,
        });
        Ok(Response::new(pb::OrderScansResponse {
            applied,
            rows: rows.collect(),
        }))
    }

    async fn preview_gate_outs(
        &self,
        request: Request<pb::PreviewGateOutsRequest>,
    ) -> Result<Response<pb::PreviewGateOutsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let listed = block_in_place(|| read_list(&request.get_ref().content, self.core.list_locale()))?;
        let view = self.core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?.view;
        let reader = self.core.reader(&rpc.caller);
        let preview = |number: EquipmentId| {
            encode_gate_out_row(
                &number,
                view.ledger
                    .preview_exit(&number, &|terminal| reader.covers_terminal(terminal)),
            )
        };
        let rows = listed.into_iter().map(|row| pb::GateOutRow {
            line: row.line,
            text: row.text,
            doubt: i32::from(match row.doubt {
                None => pb::gate_out_row::Doubt::Unspecified,
                Some(Doubt::Hidden) => pb::gate_out_row::Doubt::Hidden,
                Some(Doubt::NotAnExit) => pb::gate_out_row::Doubt::NotAnExit,
                Some(Doubt::OtherColumn) => pb::gate_out_row::Doubt::OtherColumn,
            }),
            ..row.number.map(preview).unwrap_or_default()
        });
        Ok(Response::new(pb::PreviewGateOutsResponse { rows: rows.collect() }))
    }

    async fn report_gate_outs(
        &self,
        request: Request<pb::ReportGateOutsRequest>,
    ) -> Result<Response<pb::ReportGateOutsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        if !(1..=LIST_ROWS_MAX).contains(&request.gate_outs.len()) {
            return Err(invalid(InvalidField::new(
                "gate_outs",
                format!("select 1 to {LIST_ROWS_MAX} containers"),
            )));
        }
        let view = self.core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?.view;
        let reader = self.core.reader(&rpc.caller);
        let mut writes = Vec::new();
        for gate_out in request.gate_outs {
            let command = decode_gate_out(&context, &gate_out, |number| {
                view.ledger
                    .preview_exit(number, &|terminal| reader.covers_terminal(terminal))
            });
            writes.push(record_gate_out(
                &self.core,
                &rpc,
                gate_out.equipment_id,
                command.map_err(invalid)?,
            ));
        }
        let mut results = Vec::new();
        while !writes.is_empty() {
            let rest = writes.split_off(writes.len().min(CONCURRENT_WRITES));
            results.extend(try_join_all(std::mem::replace(&mut writes, rest)).await?);
        }
        Ok(Response::new(pb::ReportGateOutsResponse { results }))
    }
}

/// Returns the status for a document or scan that cannot be read, with advice for the field at fault.
pub(super) fn unusable_upload(error: InvalidField) -> Status {
    let refusal = status::invalid(&error);
    match error.field.as_str() {
        "content" => status::with_summary(refusal, detail!("upload-document-unusable")),
        "column_mapping" => status::with_summary(refusal, detail!("upload-mapping-unusable")),
        "files" => status::with_summary(refusal, detail!("upload-scan-unusable")),
        "captured_at_ms" => status::with_facts(refusal, &detail!("upload-scan-time-missing")),
        _ => refusal,
    }
}

/// Like [`unusable_upload`], but sends the reader's own message for translation if it is typed and fits in a header.
pub(super) fn unusable_file(field: &str, detail: &Detail) -> Status {
    let refusal = unusable_upload(InvalidField::new(field, detail.to_string()));
    match detail.as_verbatim() {
        Some(_) => refusal,
        None => status::with_facts(refusal, detail),
    }
}

fn read_list(content: &[u8], locale: Locale) -> Result<Vec<NumberRow>, Status> {
    let refuse = |facts| Err(status::invalid_typed("content", &facts));
    if content.len() > LIST_BYTES_MAX {
        return refuse(detail!("upload-list-too-large", mib = LIST_BYTES_MAX >> 20));
    } else if Format::detect(content, &[]) == Format::Edifact {
        return refuse(detail!("upload-list-is-edifact"));
    }
    let rows = number_list::read_in(content, LIST_ROWS_MAX, locale)
        .map_err(|error| unusable_file("content", &error.detail()))?;
    if rows.len() > LIST_ROWS_MAX {
        refuse(detail!("upload-list-too-long", rows = LIST_ROWS_MAX))
    } else if rows.iter().all(|row| row.number.is_none()) {
        refuse(detail!("upload-list-without-numbers"))
    } else {
        Ok(rows)
    }
}

async fn record_gate_out(
    core: &Core,
    rpc: &RpcContext,
    equipment_id: String,
    command: Option<ExternalCommand>,
) -> Result<pb::ContainerResult, Status> {
    let Some(command) = command else {
        return Ok(encode_gate_out_result(equipment_id, None));
    };
    match Box::pin(core.write(command, rpc)).await {
        Ok(applied) => Ok(encode_gate_out_result(equipment_id, Some(&applied))),
        Err(error) => Err(status::outcome_unknown(&format!(
            "the list may be partly recorded ({})",
            error.message()
        ))),
    }
}
