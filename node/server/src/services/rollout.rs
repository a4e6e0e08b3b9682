//! The rollout service: observe-only lanes, candidate policies and the requirements for activating them.

use portcullis_domain::command::{ExternalBody, ExternalCommand, RolloutCommand};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::rollout_service_server::RolloutService;
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, rollout, status};
use tonic::{Request, Response, Status};

use super::{GrpcServices, LedgerRead, RpcContext};

impl GrpcServices {
    async fn write_rollout<R>(
        &self,
        request: Request<R>,
        decode: impl FnOnce(R) -> Result<ExternalCommand, InvalidField>,
    ) -> Result<Option<pb::Applied>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let command = decode(request.into_inner()).map_err(|invalid| status::invalid(&invalid))?;
        Ok(Some(encode_applied(&self.core.write(command, &rpc).await?)))
    }
}

#[portcullis_macros::grpc_service]
impl RolloutService for GrpcServices {
    async fn propose_policy(
        &self,
        request: Request<pb::ProposePolicyRequest>,
    ) -> Result<Response<pb::ProposePolicyResponse>, Status> {
        let mut sha256 = Vec::new();
        let decode = |request| {
            rollout::decode_propose_policy(request).inspect(|command| {
                if let ExternalBody::Rollout(RolloutCommand::Propose { policy, .. }) = &command.body {
                    sha256 = policy.digest().0.to_vec();
                }
            })
        };
        let applied = self.write_rollout(request, decode).await?;
        let sha256 = sha256.into();
        Ok(Response::new(pb::ProposePolicyResponse { applied, sha256 }))
    }

    async fn approve_policy(
        &self,
        request: Request<pb::ApprovePolicyRequest>,
    ) -> Result<Response<pb::ApprovePolicyResponse>, Status> {
        let applied = self.write_rollout(request, rollout::decode_approve_policy).await?;
        Ok(Response::new(pb::ApprovePolicyResponse { applied }))
    }

    async fn start_rollout(
        &self,
        request: Request<pb::StartRolloutRequest>,
    ) -> Result<Response<pb::StartRolloutResponse>, Status> {
        let applied = self.write_rollout(request, rollout::decode_start_rollout).await?;
        Ok(Response::new(pb::StartRolloutResponse { applied }))
    }

    async fn stop_rollout(
        &self,
        request: Request<pb::StopRolloutRequest>,
    ) -> Result<Response<pb::StopRolloutResponse>, Status> {
        let applied = self.write_rollout(request, rollout::decode_stop_rollout).await?;
        Ok(Response::new(pb::StopRolloutResponse { applied }))
    }

    async fn get_rollout(
        &self,
        request: Request<pb::GetRolloutRequest>,
    ) -> Result<Response<pb::GetRolloutResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.into_inner().consistency, &rpc).await?;
        Ok(Response::new(pb::GetRolloutResponse {
            read_point: Some(read_point),
            ..rollout::encode_rollout(&view.ledger, self.core.now(&view.ledger))
        }))
    }

    async fn set_rollout_requirements(
        &self,
        request: Request<pb::SetRolloutRequirementsRequest>,
    ) -> Result<Response<pb::SetRolloutRequirementsResponse>, Status> {
        let applied = self.write_rollout(request, rollout::decode_set_requirements).await?;
        Ok(Response::new(pb::SetRolloutRequirementsResponse { applied }))
    }

    async fn set_lane_mode(
        &self,
        request: Request<pb::SetLaneModeRequest>,
    ) -> Result<Response<pb::SetLaneModeResponse>, Status> {
        let applied = self.write_rollout(request, rollout::decode_set_lane_mode).await?;
        Ok(Response::new(pb::SetLaneModeResponse { applied }))
    }
}
