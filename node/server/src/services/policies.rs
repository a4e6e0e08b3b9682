//! The policy service: manages policies, the trained models that they reference, and the active policy's drift charts,
//! which detect when results move away from their baseline.

use std::cmp::Reverse;

use portcullis_actors::block_in_place;
use portcullis_detectors::LearnedModel;
use portcullis_domain::command::ExternalBody;
use portcullis_domain::detail;
use portcullis_domain::model::Model;
use portcullis_domain::outcome::RefusalReason;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::policy_service_server::PolicyService;
use portcullis_wire::drift::{decode_reset_chart, encode_charts};
use portcullis_wire::invalid::InvalidField;
use portcullis_wire::model::{decode_add_model, decode_model_digest, encode_model_record};
use portcullis_wire::policy::{
    decode_activate_policy, decode_candidate_policy, decode_policy_digest, encode_policy_for, encode_policy_record,
};
use portcullis_wire::write::encode_applied;
use tonic::{Request, Response, Status};

use super::{GrpcServices, LedgerRead, RpcContext};

/// Returns the model's name, which describes its training data. Empty if this binary cannot parse the model.
fn model_name(model: &Model) -> String {
    LearnedModel::read(model.bytes()).map_or_else(|_| String::new(), |parsed| parsed.name().to_owned())
}

#[portcullis_macros::grpc_service]
impl PolicyService for GrpcServices {
    writes! {
        ResetChart: decode_reset_chart,
    }

    async fn activate_policy(
        &self,
        request: Request<pb::ActivatePolicyRequest>,
    ) -> Result<Response<pb::ActivatePolicyResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let command = decode_activate_policy(request.into_inner())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let sha256 = match &command.body {
            ExternalBody::AdoptPolicy { policy, .. } => policy.digest().0.to_vec(),
            _ => Vec::new(),
        };
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(pb::ActivatePolicyResponse {
            applied: Some(encode_applied(&applied)),
            sha256: sha256.into(),
        }))
    }

    async fn get_policy(
        &self,
        request: Request<pb::GetPolicyRequest>,
    ) -> Result<Response<pb::GetPolicyResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let requested =
            decode_policy_digest(&request.sha256).map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let ledger = &view.ledger;
        let found = match requested {
            Some(digest) => ledger.policy_by_digest(&digest).map(|policy| (digest, policy)),
            None => ledger.policy(),
        };
        let (digest, policy) = found.ok_or_else(|| {
            let detail = match requested {
                Some(digest) => detail!("policy-not-found", digest),
                None => detail!("policy-not-yet-active"),
            };
            super::refusal_status(RefusalReason::UnknownPolicy, "sha256", detail)
        })?;
        Ok(Response::new(pb::GetPolicyResponse {
            policy: Some(encode_policy_for(self.core.reader(&rpc.caller).audience(), policy)),
            record: Some(encode_policy_record(ledger, &digest, policy)),
            read_point: Some(read_point),
        }))
    }

    async fn try_policy(
        &self,
        request: Request<pb::TryPolicyRequest>,
    ) -> Result<Response<pb::TryPolicyResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let policy =
            decode_candidate_policy(request.policy).map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let mut response = self.queries.dry_run_policy(&view, policy, request.containers).await?;
        response.read_point = Some(read_point);
        Ok(Response::new(response))
    }

    async fn list_policies(
        &self,
        request: Request<pb::ListPoliciesRequest>,
    ) -> Result<Response<pb::ListPoliciesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.into_inner().consistency, &rpc).await?;
        let ledger = &view.ledger;
        let mut policies: Vec<_> = ledger
            .policies()
            .map(|(digest, policy)| encode_policy_record(ledger, digest, policy))
            .collect();
        // Most recently activated first, which puts the active policy at the top.
        policies.sort_by_key(|record| Reverse(record.activation.as_ref().map(|activation| activation.entry)));
        Ok(Response::new(pb::ListPoliciesResponse {
            policies,
            read_point: Some(read_point),
        }))
    }

    async fn add_model(&self, request: Request<pb::AddModelRequest>) -> Result<Response<pb::AddModelResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let command =
            decode_add_model(request.into_inner()).map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let sha256 = match &command.body {
            // Parse the model now, so that no policy can reference a file that the fusion engine cannot load.
            ExternalBody::AddModel(model) => match block_in_place(|| LearnedModel::read(model.bytes())) {
                Ok(_) => model.digest().0.to_vec(),
                Err(error) => {
                    let invalid = InvalidField::new("model", error.to_string());
                    return Err(portcullis_wire::status::invalid(&invalid));
                }
            },
            _ => Vec::new(),
        };
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(pb::AddModelResponse {
            applied: Some(encode_applied(&applied)),
            sha256: sha256.into(),
        }))
    }

    async fn get_model(&self, request: Request<pb::GetModelRequest>) -> Result<Response<pb::GetModelResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let digest =
            decode_model_digest(&request.sha256).map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let model = view.ledger.model(&digest).ok_or_else(|| {
            let detail = detail!("model-not-found", digest);
            super::refusal_status(RefusalReason::UnknownModel, "sha256", detail)
        })?;
        Ok(Response::new(pb::GetModelResponse {
            model: model.bytes().to_vec().into(),
            read_point: Some(read_point),
        }))
    }

    async fn list_models(
        &self,
        request: Request<pb::ListModelsRequest>,
    ) -> Result<Response<pb::ListModelsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.into_inner().consistency, &rpc).await?;
        let ledger = &view.ledger;
        let record = |(digest, model)| encode_model_record(ledger, digest, model, model_name(model));
        Ok(Response::new(pb::ListModelsResponse {
            models: block_in_place(|| ledger.models().map(record).collect()),
            read_point: Some(read_point),
        }))
    }

    async fn list_charts(
        &self,
        request: Request<pb::ListChartsRequest>,
    ) -> Result<Response<pb::ListChartsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.into_inner().consistency, &rpc).await?;
        let ledger = &view.ledger;
        let drift_baseline = ledger.policy().and_then(|(_, policy)| policy.watch.as_ref());
        Ok(Response::new(pb::ListChartsResponse {
            charts: encode_charts(ledger),
            limit_micro_nats: drift_baseline.map_or(0, |drift_baseline| drift_baseline.limit),
            read_point: Some(read_point),
        }))
    }
}
