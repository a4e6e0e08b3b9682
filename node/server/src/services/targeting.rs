//! The targeting service: rules, holds and approvals that determine which containers are checked. Reads that expose
//! notes or the reasons for a selection are recorded in the access log before the response is sent.

use portcullis_domain::id::EntryNo;
use portcullis_domain::scan_waiver::WaiverChange;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::targeting_service_server::TargetingService;
use portcullis_wire::scan_waiver::{decode_terms, encode_waivers};
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status};

use super::{GrpcServices, RpcContext};

/// Maximum number of rules or holds per response.
pub(super) const PAGE_SIZE: usize = 100;

#[portcullis_macros::grpc_service]
impl TargetingService for GrpcServices {
    async fn test_rule(&self, request: Request<pb::TestRuleRequest>) -> Result<Response<pb::TestRuleResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = self.queries.back_test(&rpc, request.into_inner()).await?;
        self.access_log
            .record_access(&rpc.caller, "list", 0, "rule test".to_owned())
            .await?;
        Ok(Response::new(response))
    }

    async fn add_rule(&self, request: Request<pb::AddRuleRequest>) -> Result<Response<pb::AddRuleResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core.add_rule(&rpc, request.into_inner()).await.map(Response::new)
    }

    async fn list_rules(
        &self,
        request: Request<pb::ListRulesRequest>,
    ) -> Result<Response<pb::ListRulesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = self.core.list_rules(&rpc, request.into_inner()).await?;
        self.access_log
            .record_access(&rpc.caller, "list", 0, "rules".to_owned())
            .await?;
        Ok(Response::new(response))
    }

    async fn retire_rule(
        &self,
        request: Request<pb::RetireRuleRequest>,
    ) -> Result<Response<pb::RetireRuleResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core
            .retire_rule(&rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn place_hold(
        &self,
        request: Request<pb::PlaceHoldRequest>,
    ) -> Result<Response<pb::PlaceHoldResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core
            .place_hold(&rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn list_holds(
        &self,
        request: Request<pb::ListHoldsRequest>,
    ) -> Result<Response<pb::ListHoldsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = self.core.list_holds(&rpc, request.into_inner()).await?;
        self.access_log
            .record_access(&rpc.caller, "list", 0, "holds".to_owned())
            .await?;
        Ok(Response::new(response))
    }

    async fn lift_hold(&self, request: Request<pb::LiftHoldRequest>) -> Result<Response<pb::LiftHoldResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core.lift_hold(&rpc, request.into_inner()).await.map(Response::new)
    }

    async fn get_selection(
        &self,
        request: Request<pb::GetSelectionRequest>,
    ) -> Result<Response<pb::GetSelectionResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = self.core.get_selection(&rpc, request.into_inner()).await?;
        self.access_log
            .record_access(
                &rpc.caller,
                "selection",
                response.inspection,
                response.equipment_id.clone(),
            )
            .await?;
        Ok(Response::new(response))
    }

    async fn propose_scan_waiver(
        &self,
        request: Request<pb::ProposeScanWaiverRequest>,
    ) -> Result<Response<pb::ProposeScanWaiverResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let change = WaiverChange::Propose(decode_terms(request.terms).map_err(invalid)?);
        let applied = self
            .core
            .change_scan_waiver(&rpc, request.context, change, request.reason)
            .await?;
        Ok(Response::new(pb::ProposeScanWaiverResponse { applied: Some(applied) }))
    }

    async fn confirm_scan_waiver(
        &self,
        request: Request<pb::ConfirmScanWaiverRequest>,
    ) -> Result<Response<pb::ConfirmScanWaiverResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let change = WaiverChange::Confirm(EntryNo(request.waiver));
        let applied = self
            .core
            .change_scan_waiver(&rpc, request.context, change, request.reason)
            .await?;
        Ok(Response::new(pb::ConfirmScanWaiverResponse { applied: Some(applied) }))
    }

    async fn end_scan_waiver(
        &self,
        request: Request<pb::EndScanWaiverRequest>,
    ) -> Result<Response<pb::EndScanWaiverResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let change = match request.revoke_releases {
            true => WaiverChange::Revoke(EntryNo(request.waiver)),
            false => WaiverChange::End(EntryNo(request.waiver)),
        };
        let applied = self
            .core
            .change_scan_waiver(&rpc, request.context, change, request.reason)
            .await?;
        Ok(Response::new(pb::EndScanWaiverResponse { applied: Some(applied) }))
    }

    async fn list_scan_waivers(
        &self,
        request: Request<pb::ListScanWaiversRequest>,
    ) -> Result<Response<pb::ListScanWaiversResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let read = self.core.read_ledger(request.get_ref().consistency, &rpc).await?;
        Ok(Response::new(pb::ListScanWaiversResponse {
            waivers: encode_waivers(&read.view.ledger, self.core.now(&read.view.ledger)),
            read_point: Some(read.read_point),
        }))
    }

    async fn waive_selection(
        &self,
        request: Request<pb::WaiveSelectionRequest>,
    ) -> Result<Response<pb::WaiveSelectionResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core
            .waive_selection(&rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn reject_approval(
        &self,
        request: Request<pb::RejectApprovalRequest>,
    ) -> Result<Response<pb::RejectApprovalResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core
            .reject_approval(&rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    /// Withdraws a mistaken cause that has stopped many containers at once, such as a watch list.
    async fn withdraw_cause(
        &self,
        request: Request<pb::WithdrawCauseRequest>,
    ) -> Result<Response<pb::WithdrawCauseResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core
            .withdraw_cause(&rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn get_selection_status(
        &self,
        request: Request<pb::GetSelectionStatusRequest>,
    ) -> Result<Response<pb::GetSelectionStatusResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core
            .selection_status(&rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn list_approvals(
        &self,
        request: Request<pb::ListApprovalsRequest>,
    ) -> Result<Response<pb::ListApprovalsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = self.core.list_approvals(&rpc, request.into_inner()).await?;
        self.access_log
            .record_access(&rpc.caller, "list", 0, super::access_log::APPROVALS.to_owned())
            .await?;
        Ok(Response::new(response))
    }
}

/// Converts an invalid field to a gRPC status. Takes it by value for use with `map_err`.
pub(super) fn invalid(field: InvalidField) -> Status {
    status::invalid(&field)
}
