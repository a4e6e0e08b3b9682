//! The installation service: stores what `portcullis setup` shares between machines, and passes on certificate requests.

use portcullis_domain::access::Name;
use portcullis_domain::command::{CommandBody, ExternalCommand};
use portcullis_domain::id::{NodeId, Principal};
use portcullis_domain::roster::{node_id_used_refusal, node_removed_refusal};
use portcullis_ledger::Ledger;
use portcullis_personal::Record;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::installation_service_server::InstallationService;
use portcullis_wire::write::encode_applied;
use portcullis_wire::{installation, status, webhook};
use tonic::{Request, Response, Status};

use super::{GrpcServices, READ_RETRY_DELAY, RpcContext};
use crate::access::methods::invited_node;
use crate::personal::Kind;

/// Refuses a removed node. Its timer may go on calling for ever, so this is no security event.
fn check_not_removed(ledger: &Ledger, node: Option<NodeId>) -> Result<(), Status> {
    match node.filter(|node| ledger.enrolment(*node).is_some_and(|enrolment| enrolment.removed)) {
        Some(node) => Err(status::refused(&node_removed_refusal(node))),
        None => Ok(()),
    }
}

/// Refuses a token whose node has joined.
fn check_unused(ledger: &Ledger, name: &Name) -> Result<(), Status> {
    let has_joined = |node: &NodeId| ledger.enrolment(*node).is_some() || ledger.nodes().any(|(used, _)| used == *node);
    match invited_node(&name.to_string()).filter(has_joined) {
        Some(node) => Err(status::refused(&node_id_used_refusal(node))),
        None => Ok(()),
    }
}

impl GrpcServices {
    /// Proposes a command under the name in the caller's certificate. `Core::write` would ask for a role.
    async fn write_as(
        &self,
        name: String,
        mut command: ExternalCommand,
        rpc: &RpcContext,
    ) -> Result<pb::Applied, Status> {
        command.principal = Principal::new(name).unwrap_or(command.principal);
        let applied = Box::pin(self.core.propose(CommandBody::External(command), rpc)).await?;
        Ok(encode_applied(&applied))
    }
}

#[portcullis_macros::grpc_service]
impl InstallationService for GrpcServices {
    async fn get_installation(
        &self,
        request: Request<pb::GetInstallationRequest>,
    ) -> Result<Response<pb::GetInstallationResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let name = rpc.caller.require_certificate("InstallationService/GetInstallation")?;
        let view = core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?.view;
        check_not_removed(&view.ledger, name.node())?;
        check_unused(&view.ledger, name)?;
        let record = view.ledger.installation_record();
        let content = match record {
            Some(id) => core.personal.get(id).await?.found(),
            None => None,
        };
        // With a retention period of 0 days, a record can be replaced and erased during this call.
        if content.is_none() && core.consensus.with_ledger(|ledger| ledger.installation_record()) != record {
            let message = "the installation was replaced while it was being read; retry";
            return Err(status::unavailable(
                "PERSONAL_DATA_UNAVAILABLE",
                message,
                READ_RETRY_DELAY,
            ));
        }
        Ok(Response::new(installation::encode_installation(&view.ledger, content)))
    }

    async fn put_installation(
        &self,
        request: Request<pb::PutInstallationRequest>,
    ) -> Result<Response<pb::PutInstallationResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let name = rpc.caller.require_certificate("InstallationService/PutInstallation")?;
        self.core.consensus.with_ledger(|ledger| check_unused(ledger, name))?;
        let version = request.expected_version.saturating_add(1);
        // Derive the salt from the request id, so that a retry produces the same command.
        let salt = webhook::derive_secret_salt(request.context.as_ref());
        // No other method discloses a record of this kind.
        let record = Record::new(Kind::Credential, salt, &request.content);
        let command = installation::decode_put(request, record.id()).map_err(|field| status::invalid(&field))?;
        Box::pin(self.core.personal.put_record(record)).await?;
        let applied = Some(self.write_as(name.to_string(), command, &rpc).await?);
        Ok(Response::new(pb::PutInstallationResponse { applied, version }))
    }

    async fn request_certificate(
        &self,
        request: Request<pb::RequestCertificateRequest>,
    ) -> Result<Response<pb::RequestCertificateResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let name = rpc
            .caller
            .require_certificate("InstallationService/RequestCertificate")?;
        let node = name.node();
        // The ledger would refuse it too, but remembers the id of every request.
        self.core
            .consensus
            .with_ledger(|ledger| check_not_removed(ledger, node))?;
        let command = installation::decode_request(request, node.unwrap_or(NodeId::NONE));
        let command = command.map_err(|field| status::invalid(&field))?;
        let applied = Some(self.write_as(name.to_string(), command, &rpc).await?);
        Ok(Response::new(pb::RequestCertificateResponse { applied }))
    }
}
