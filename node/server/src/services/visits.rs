//! The visit service. A visit is one stay of a container in the port. Covers arrivals, permits to move, closing a
//! visit, vessel calls, bills of lading, and confirmations that status messages were sent to a terminal.

use portcullis_actors::block_in_place;
use portcullis_domain::command::{ExternalBody, VisitCommand};
use portcullis_domain::detail;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::visit::StopTarget;
use portcullis_ledger::Ledger;
use portcullis_ledger::calls::{Call, vessel_calls};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::visit_service_server::VisitService;
use portcullis_wire::calls::{CallFilter, decode_call_page, encode_row, encode_summary};
use portcullis_wire::inspection::InspectionView;
use portcullis_wire::reader::Reader;
use portcullis_wire::stop::decode_bill;
use portcullis_wire::token::encode_page_token;
use portcullis_wire::visit::{
    decode_cancel_permit, decode_close_visit, decode_permit_move, decode_record_arrival, decode_retract_exit,
};
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, reconciliation, status};
use tonic::{Request, Response, Status};

use super::inspections::count_within_response_limit;
use super::targeting::invalid;
use super::{GrpcServices, LedgerRead, RpcContext, refusal_status};
use crate::access::methods::CUSTOMS_ROLES;

/// Maximum number of vessel calls per response.
const CALLS_MAX: usize = 1000;
const MAX_CALLS_IN_ERROR: usize = 5;

#[portcullis_macros::grpc_service]
impl VisitService for GrpcServices {
    writes! {
        PermitMove: decode_permit_move,
        CancelPermit: decode_cancel_permit,
        CloseVisit: decode_close_visit,
        AddStandingPermit: reconciliation::decode_add_standing_permit,
        CancelStandingPermit: reconciliation::decode_cancel_standing_permit,
        RetireGateway: reconciliation::decode_retire_gateway,
    }

    async fn record_arrival(
        &self,
        request: Request<pb::RecordArrivalRequest>,
    ) -> Result<Response<pb::RecordArrivalResponse>, Status> {
        let (applied, encoded) = self.core.write_request(request, decode_record_arrival).await?;
        Ok(Response::new(pb::RecordArrivalResponse {
            applied: Some(encoded),
            inspection: applied.answer.announced().map_or(0, |(no, _)| no.0),
        }))
    }

    async fn retract_exit(
        &self,
        request: Request<pb::RetractExitRequest>,
    ) -> Result<Response<pb::RetractExitResponse>, Status> {
        let (applied, encoded) = self.core.write_request(request, decode_retract_exit).await?;
        let inspection = applied.answer.announced().map_or(0, |(no, _)| no.0);
        let applied = Some(encoded);
        Ok(Response::new(pb::RetractExitResponse { applied, inspection }))
    }

    async fn move_vessel_call(
        &self,
        request: Request<pb::MoveVesselCallRequest>,
    ) -> Result<Response<pb::MoveVesselCallResponse>, Status> {
        let (applied, encoded) = self
            .core
            .write_request(request, reconciliation::decode_move_vessel_call)
            .await?;
        let [changed, unchanged] = reconciliation::encode_counts(&applied.answer);
        let applied = Some(encoded);
        Ok(Response::new(pb::MoveVesselCallResponse {
            applied,
            changed,
            unchanged,
        }))
    }

    async fn cancel_vessel_call(
        &self,
        request: Request<pb::CancelVesselCallRequest>,
    ) -> Result<Response<pb::CancelVesselCallResponse>, Status> {
        let (applied, encoded) = self
            .core
            .write_request(request, reconciliation::decode_cancel_vessel_call)
            .await?;
        let [changed, unchanged] = reconciliation::encode_counts(&applied.answer);
        let applied = Some(encoded);
        Ok(Response::new(pb::CancelVesselCallResponse {
            applied,
            changed,
            unchanged,
        }))
    }

    async fn list_standing_permits(
        &self,
        request: Request<pb::ListStandingPermitsRequest>,
    ) -> Result<Response<pb::ListStandingPermitsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.get_ref().consistency, &rpc).await?;
        Ok(Response::new(pb::ListStandingPermitsResponse {
            permits: reconciliation::encode_standing_permits(&view.ledger, &self.core.reader(&rpc.caller)),
            read_point: Some(read_point),
        }))
    }

    async fn confirm_delivery(
        &self,
        request: Request<pb::ConfirmDeliveryRequest>,
    ) -> Result<Response<pb::ConfirmDeliveryResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let log_size = request.get_ref().log_size;
        let command = reconciliation::decode_confirm_delivery(request.into_inner()).map_err(invalid)?;
        // Authorize first: only the terminal named in the command may learn that no status message is waiting for
        // delivery to it.
        core.access.authorize_command(&rpc.caller, &mut command.clone())?;
        let LedgerRead { view, .. } = core.read_ledger(pb::Consistency::Lease.into(), &rpc).await?;
        if log_size > view.log_size {
            let detail = format!("the log has only {} entries; use the size from GetHead", view.log_size);
            return Err(invalid(InvalidField::new("log_size", detail)));
        }
        let applied = match &command.body {
            ExternalBody::Visit(VisitCommand::ConfirmDelivery { terminal, .. })
                if !view.ledger.awaits_delivery(terminal, log_size) =>
            {
                None
            }
            _ => Some(encode_applied(&core.write(command, &rpc).await?)),
        };
        Ok(Response::new(pb::ConfirmDeliveryResponse { applied }))
    }

    async fn list_vessel_calls(
        &self,
        request: Request<pb::ListVesselCallsRequest>,
    ) -> Result<Response<pb::ListVesselCallsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let filter = CallFilter::decode(&request.vessel, &request.terminal).map_err(invalid)?;
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let found = visible_calls(&view.ledger, &self.core.reader(&rpc.caller), &filter);
        Ok(Response::new(pb::ListVesselCallsResponse {
            calls: found.iter().take(CALLS_MAX).map(encode_summary).collect(),
            truncated: found.len() > CALLS_MAX,
            read_point: Some(read_point),
        }))
    }

    async fn get_vessel_call(
        &self,
        request: Request<pb::GetVesselCallRequest>,
    ) -> Result<Response<pb::GetVesselCallResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let request = request.into_inner();
        let page =
            decode_call_page(&request, core.cluster).map_err(|error| status::invalid_query("page_token", &error))?;
        let LedgerRead { view, read_point } = core.read_ledger(request.consistency, &rpc).await?;
        let (ledger, reader) = (&view.ledger, core.reader(&rpc.caller));
        let found = visible_calls(ledger, &reader, &page.filter);
        let (call, now) = (single_call(&found, &request.vessel)?, core.now(ledger));
        let (all, start) = block_in_place(|| page.select(ledger, call));
        let rows = all[start..].iter().take(page.size);
        let mut containers = Vec::from_iter(rows.map(|(entry, case)| encode_row(&reader, ledger, now, entry, case)));
        containers.truncate(count_within_response_limit(&containers));
        let end = start + containers.len();
        let next = page.next_cursor(&all[..end]).filter(|_| end < all.len());
        let next = next.map(|after| encode_page_token(core.cluster, after, page.conditions));
        Ok(Response::new(pb::GetVesselCallResponse {
            matching: u32::try_from(all.len()).unwrap_or(u32::MAX),
            call: Some(encode_summary(call)),
            containers,
            next_page_token: next.unwrap_or_default(),
            read_point: Some(read_point),
        }))
    }

    async fn get_bill(&self, request: Request<pb::GetBillRequest>) -> Result<Response<pb::GetBillResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let request = request.into_inner();
        let bill = decode_bill(&request.bill).map_err(invalid)?;
        let search = pb::SearchInspectionsRequest {
            bill: request.bill,
            page_size: u32::MAX,
            page_token: request.page_token,
            consistency: request.consistency,
            ..Default::default()
        };
        let found = self.queries.search(&rpc, search).await?;
        let (view, reader) = (core.consensus.view(), core.reader(&rpc.caller));
        let ledger = &view.ledger;
        let mut response = pb::GetBillResponse {
            bill: bill.to_string(),
            next_page_token: found.next_page_token,
            read_point: found.read_point,
            ..Default::default()
        };
        for mut result in found.results {
            let no = InspectionNo(result.inspection.as_ref().map_or(0, |item| item.number));
            match ledger.inspection(no) {
                Some(case) if reader.covers_terminal(&case.terminal) => {
                    let encoded = reader.encode_inspection(ledger, core.now(ledger), case, InspectionView::Basic);
                    result.inspection = Some(encoded);
                    response.in_port.push(result);
                }
                // The container has just moved to another terminal.
                Some(_) => {}
                // The visit has ended: the container has departed, or the visit was closed or withdrawn.
                None => response.left.push(result),
            }
        }
        if core.access.has_role(&rpc.caller, CUSTOMS_ROLES) {
            let target = StopTarget::Bill(bill);
            for record in Vec::from_iter(ledger.agency_holds().filter(|item| item.stop.key.target == target)) {
                response.holds.push(core.stop_with_note(ledger, record).await?);
            }
        }
        self.access_log
            .record_access(&rpc.caller, "list", 0, format!("bill {}", response.bill))
            .await?;
        Ok(Response::new(response))
    }
}

/// Builds vessel calls from only the containers that the caller (`reader`) may see, so that counts and times reveal
/// nothing about other terminals.
fn visible_calls(ledger: &Ledger, reader: &Reader, filter: &CallFilter) -> Vec<Call> {
    let matches_terminal = |case: &Inspection| {
        filter
            .terminal
            .as_ref()
            .is_none_or(|terminal| *terminal == case.terminal)
    };
    block_in_place(|| {
        filter.select(vessel_calls(ledger, |case| {
            reader.covers_terminal(&case.terminal) && matches_terminal(case)
        }))
    })
}

fn single_call<'a>(found: &'a [Call], text: &str) -> Result<&'a Call, Status> {
    match found {
        [call] => Ok(call),
        [] => {
            let detail = detail!("vessel-call-not-found", query = format!("{text:?}"));
            Err(refusal_status(RefusalReason::UnknownInspection, "vessel", detail))
        }
        _ => {
            let name = |candidate: &Call| {
                format!(
                    "{} at {} ({})",
                    candidate.call,
                    candidate.terminal,
                    encode_summary(candidate).id
                )
            };
            let names = Vec::from_iter(found.iter().take(MAX_CALLS_IN_ERROR).map(name)).join(", ");
            let detail = format!(
                "{} calls match, such as {names}; add the voyage or the terminal, or give the id",
                found.len()
            );
            Err(invalid(InvalidField::new("vessel", detail)))
        }
    }
}
