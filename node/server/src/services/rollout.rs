//! The rollout service: observe-only lanes, candidate policies and the requirements for activating them.

use portcullis_domain::command::{ExternalBody, RolloutCommand};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::rollout_service_server::RolloutService;
use portcullis_wire::rollout;
use tonic::{Request, Response, Status};

use super::{GrpcServices, LedgerRead, RpcContext};

#[portcullis_macros::grpc_service]
impl RolloutService for GrpcServices {
    writes! {
        ApprovePolicy: rollout::decode_approve_policy,
        StartRollout: rollout::decode_start_rollout,
        StopRollout: rollout::decode_stop_rollout,
        SetRolloutRequirements: rollout::decode_set_requirements,
        SetLaneMode: rollout::decode_set_lane_mode,
    }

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
        let (_, applied) = self.core.write_request(request, decode).await?;
        Ok(Response::new(pb::ProposePolicyResponse {
            applied: Some(applied),
            sha256: sha256.into(),
        }))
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
}
