//! The visit service: arrivals, permits to move, visit closure, vessel calls, bills of lading and status delivery
//! confirmations.

use portcullis_actors::block_in_place;
use portcullis_domain::calls::{Call, calls};
use portcullis_domain::command::{ExternalBody, ExternalCommand, VisitCommand};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::outcome::{Applied, RefusalReason};
use portcullis_domain::version::Rule;
use portcullis_domain::visit::StopTarget;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::visit_service_server::VisitService;
use portcullis_wire::calls::{CallFilter, decode_call_page, encode_row, encode_summary};
use portcullis_wire::inspection::InspectionView;
use portcullis_wire::reader::Reader;
use portcullis_wire::stop::decode_bill;
use portcullis_wire::token::encode_page_token;
use portcullis_wire::visit::{decode_cancel_permit, decode_close_visit, decode_permit_move, decode_record_arrival};
use portcullis_wire::write::{encode_applied, encode_warned};
use portcullis_wire::{InvalidField, reconciliation, status};
use tonic::{Request, Response, Status};

use super::inspections::fitting;
use super::targeting::invalid;
use super::{Asked, Core, Gateway, Viewed, absent};
use crate::access::methods::CUSTOMS;

/// Maximum number of vessel calls per response.
const CALLS_MAX: usize = 1000;
const NAMED_MAX: usize = 5;

#[tonic::async_trait]
impl VisitService for Gateway {
    async fn record_arrival(
        &self,
        request: Request<pb::RecordArrivalRequest>,
    ) -> Result<Response<pb::RecordArrivalResponse>, Status> {
        let applied = self.core.write_request(request, decode_record_arrival).await?;
        Ok(Response::new(pb::RecordArrivalResponse {
            applied: Some(encode_applied(&applied)),
            inspection: applied.answer.announced().map_or(0, |(no, _)| no.0),
        }))
    }

    async fn permit_move(
        &self,
        request: Request<pb::PermitMoveRequest>,
    ) -> Result<Response<pb::PermitMoveResponse>, Status> {
        let applied = self.core.write_request(request, decode_permit_move).await?;
        let applied = Some(encode_applied(&applied));
        Ok(Response::new(pb::PermitMoveResponse { applied }))
    }

    async fn cancel_permit(
        &self,
        request: Request<pb::CancelPermitRequest>,
    ) -> Result<Response<pb::CancelPermitResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command = decode_cancel_permit(request.into_inner()).map_err(invalid)?;
        let (applied, warning) = self.core.write_warned(command, &asked).await?;
        let applied = Some(encode_warned(&applied, warning));
        Ok(Response::new(pb::CancelPermitResponse { applied }))
    }

    async fn close_visit(
        &self,
        request: Request<pb::CloseVisitRequest>,
    ) -> Result<Response<pb::CloseVisitResponse>, Status> {
        let applied = self.core.write_request(request, decode_close_visit).await?;
        let applied = Some(encode_applied(&applied));
        Ok(Response::new(pb::CloseVisitResponse { applied }))
    }

    async fn move_vessel_call(
        &self,
        request: Request<pb::MoveVesselCallRequest>,
    ) -> Result<Response<pb::MoveVesselCallResponse>, Status> {
        let applied = self
            .core
            .write_request(request, reconciliation::decode_move_vessel_call)
            .await?;
        let [changed, unchanged] = reconciliation::encode_counts(&applied.answer);
        let applied = Some(encode_applied(&applied));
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
        let applied = self
            .core
            .write_request(request, reconciliation::decode_cancel_vessel_call)
            .await?;
        let [changed, unchanged] = reconciliation::encode_counts(&applied.answer);
        let applied = Some(encode_applied(&applied));
        Ok(Response::new(pb::CancelVesselCallResponse {
            applied,
            changed,
            unchanged,
        }))
    }

    async fn add_standing_permit(
        &self,
        request: Request<pb::AddStandingPermitRequest>,
    ) -> Result<Response<pb::AddStandingPermitResponse>, Status> {
        let applied = self
            .core
            .write_request(request, reconciliation::decode_add_standing_permit)
            .await?;
        let applied = Some(encode_applied(&applied));
        Ok(Response::new(pb::AddStandingPermitResponse { applied }))
    }

    async fn cancel_standing_permit(
        &self,
        request: Request<pb::CancelStandingPermitRequest>,
    ) -> Result<Response<pb::CancelStandingPermitResponse>, Status> {
        let applied = self
            .core
            .write_request(request, reconciliation::decode_cancel_standing_permit)
            .await?;
        let applied = Some(encode_applied(&applied));
        Ok(Response::new(pb::CancelStandingPermitResponse { applied }))
    }

    async fn list_standing_permits(
        &self,
        request: Request<pb::ListStandingPermitsRequest>,
    ) -> Result<Response<pb::ListStandingPermitsResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let Viewed { view, read_point } = self.core.view(request.get_ref().consistency, &asked).await?;
        Ok(Response::new(pb::ListStandingPermitsResponse {
            permits: reconciliation::encode_standing_permits(&view.ledger, &self.core.reader(&asked.caller)),
            read_point: Some(read_point),
        }))
    }

    async fn confirm_delivery(
        &self,
        request: Request<pb::ConfirmDeliveryRequest>,
    ) -> Result<Response<pb::ConfirmDeliveryResponse>, Status> {
        let (core, asked) = (&self.core, Asked::of(&self.core, &request));
        let log_size = request.get_ref().log_size;
        let command = reconciliation::decode_confirm_delivery(request.into_inner()).map_err(invalid)?;
        // Authorize first: only that terminal may learn that no delivery is pending.
        core.access.sign(&asked.caller, &mut command.clone())?;
        let Viewed { view, .. } = core.view(pb::Consistency::Lease.into(), &asked).await?;
        if !view.ledger.holds(Rule::ReportsAreReconciled) {
            let why = "deliveries are tracked from cluster version 5 on; finish the upgrade".to_owned();
            return Err(absent(RefusalReason::VersionNotActive, "", why));
        }
        if log_size > view.log_size {
            let why = format!("the log has only {} entries; use the size from GetHead", view.log_size);
            return Err(invalid(InvalidField::new("log_size", why)));
        }
        let applied = match &command.body {
            ExternalBody::Visit(VisitCommand::ConfirmDelivery { terminal, .. })
                if !view.ledger.awaits_delivery(terminal, log_size) =>
            {
                None
            }
            _ => Some(encode_applied(&core.write(command, &asked).await?)),
        };
        Ok(Response::new(pb::ConfirmDeliveryResponse { applied }))
    }

    async fn retire_gateway(
        &self,
        request: Request<pb::RetireGatewayRequest>,
    ) -> Result<Response<pb::RetireGatewayResponse>, Status> {
        let applied = self
            .core
            .write_request(request, reconciliation::decode_retire_gateway)
            .await?;
        let applied = Some(encode_applied(&applied));
        Ok(Response::new(pb::RetireGatewayResponse { applied }))
    }

    async fn list_vessel_calls(
        &self,
        request: Request<pb::ListVesselCallsRequest>,
    ) -> Result<Response<pb::ListVesselCallsResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let request = request.into_inner();
        let filter = CallFilter::decode(&request.vessel, &request.terminal).map_err(invalid)?;
        let Viewed { view, read_point } = self.core.view(request.consistency, &asked).await?;
        let found = visible_calls(&view.ledger, &self.core.reader(&asked.caller), &filter);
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
        let (core, asked) = (&self.core, Asked::of(&self.core, &request));
        let request = request.into_inner();
        let page = decode_call_page(&request, core.cluster).map_err(|why| status::unusable("page_token", &why))?;
        let Viewed { view, read_point } = core.view(request.consistency, &asked).await?;
        let (ledger, reader) = (&view.ledger, core.reader(&asked.caller));
        let found = visible_calls(ledger, &reader, &page.filter);
        let (call, now) = (only_call(&found, &request.vessel)?, core.now(ledger));
        let (all, start) = block_in_place(|| page.select(ledger, call));
        let rows = all[start..].iter().take(page.size);
        let mut containers = Vec::from_iter(rows.map(|(one, case)| encode_row(&reader, ledger, now, one, case)));
        containers.truncate(fitting(&containers));
        let end = start + containers.len();
        let next = page.next(&all[..end]).filter(|_| end < all.len());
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
        let (core, asked) = (&self.core, Asked::of(&self.core, &request));
        let request = request.into_inner();
        let bill = decode_bill(&request.bill).map_err(invalid)?;
        let search = pb::SearchInspectionsRequest {
            bill: request.bill,
            page_size: u32::MAX,
            page_token: request.page_token,
            consistency: request.consistency,
            ..Default::default()
        };
        let found = self.queries.search(&asked, search).await?;
        let (view, reader) = (core.consensus.view(), core.reader(&asked.caller));
        let ledger = &view.ledger;
        let mut response = pb::GetBillResponse {
            bill: bill.to_string(),
            next_page_token: found.next_page_token,
            read_point: found.read_point,
            ..Default::default()
        };
        for mut result in found.results {
            let no = InspectionNo(result.inspection.as_ref().map_or(0, |one| one.number));
            match ledger.inspection(no) {
                Some(case) if reader.covers(&case.terminal) => {
                    let shown = reader.encode_inspection(ledger, core.now(ledger), case, InspectionView::Basic);
                    result.inspection = Some(shown);
                    response.in_port.push(result);
                }
                // The container has just moved to another terminal.
                Some(_) => {}
                None => response.left.push(result),
            }
        }
        if core.access.has_role(&asked.caller, CUSTOMS) {
            let target = StopTarget::Bill(bill);
            for record in Vec::from_iter(ledger.stops().filter(|one| one.stop.key.target == target)) {
                response.holds.push(core.stop_with_note(ledger, record).await?);
            }
        }
        self.access_log
            .record_look(&asked.caller, "list", 0, format!("bill {}", response.bill))
            .await?;
        Ok(Response::new(response))
    }
}

impl Core {
    pub(super) async fn write_request<T>(
        &self,
        request: Request<T>,
        decode: fn(T) -> Result<ExternalCommand, InvalidField>,
    ) -> Result<Applied, Status> {
        let asked = Asked::of(self, &request);
        self.write(decode(request.into_inner()).map_err(invalid)?, &asked).await
    }
}

/// Builds vessel calls from only the reader's own containers, so that counts and times reveal nothing about other
/// terminals.
fn visible_calls(ledger: &Ledger, reader: &Reader, filter: &CallFilter) -> Vec<Call> {
    let wanted = |case: &Inspection| filter.terminal.as_ref().is_none_or(|only| *only == case.terminal);
    block_in_place(|| filter.select(calls(ledger, |case| reader.covers(&case.terminal) && wanted(case))))
}

fn only_call<'a>(found: &'a [Call], text: &str) -> Result<&'a Call, Status> {
    match found {
        [call] => Ok(call),
        [] => {
            let why = format!("no open inspection is on a call of {text:?}; see `vessel ls`");
            Err(absent(RefusalReason::UnknownInspection, "vessel", why))
        }
        _ => {
            let name = |one: &Call| format!("{} at {} ({})", one.call, one.terminal, encode_summary(one).id);
            let names = Vec::from_iter(found.iter().take(NAMED_MAX).map(name)).join(", ");
            let why = format!(
                "{} calls match, such as {names}; add the voyage or the terminal, or give the id",
                found.len()
            );
            Err(invalid(InvalidField::new("vessel", why)))
        }
    }
}
