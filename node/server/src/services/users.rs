//! The service for local accounts. `docs/adr/local-accounts.md` explains the design.

mod authenticator;
mod credential;
mod password;
mod throttle;
mod totp;

use std::time::Duration;

use portcullis_domain::access::Role;
use portcullis_domain::command::ExternalCommand;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::user_service_server::UserService;
use portcullis_wire::status;
use portcullis_wire::user::{
    decode_confirm_user, decode_invite_user, decode_remove_user, decode_reset_user, encode_users, parse_user_name,
};
use portcullis_wire::write::encode_applied;
use tonic::{Code, Request, Response, Status};

pub(super) use self::authenticator::Authenticator;
use super::targeting::invalid;
use super::{GrpcServices, LedgerRead, RpcContext};
use crate::access::Peer;

/// The lifetime that NIST SP 800-63B, 4.2, allows for a recovery code sent by email.
const INVITATION_TTL: Duration = Duration::from_secs(24 * 3600);

#[portcullis_macros::grpc_service]
impl UserService for GrpcServices {
    async fn list_users(
        &self,
        request: Request<pb::ListUsersRequest>,
    ) -> Result<Response<pb::ListUsersResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, .. } = self.core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?;
        let users = encode_users(&view.ledger, rpc.caller.authenticated_name(), self.core.port_time.now());
        Ok(Response::new(pb::ListUsersResponse { users }))
    }

    async fn invite_user(
        &self,
        request: Request<pb::InviteUserRequest>,
    ) -> Result<Response<pb::InviteUserResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let ttl_ms = self.sessions.logins.to_port_time_ms(INVITATION_TTL);
        let command = decode_invite_user(request.into_inner(), ttl_ms).map_err(invalid)?;
        let applied = self.change_user(command, &rpc).await?;
        Ok(Response::new(pb::InviteUserResponse { applied }))
    }

    async fn reset_user(
        &self,
        request: Request<pb::ResetUserRequest>,
    ) -> Result<Response<pb::ResetUserResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let name = parse_user_name(&request.get_ref().name).ok();
        let ttl_ms = self.sessions.logins.to_port_time_ms(INVITATION_TTL);
        let mut command = decode_reset_user(request.into_inner(), ttl_ms).map_err(invalid)?;
        // Do not use the node's `root` principal here. Whoever resets an account is recorded as involved in it, and
        // cannot acknowledge alarms about it. `root` must stay able to acknowledge them.
        if let Some(node_principal) = rpc.caller.node_principal("access.administrator") {
            let is_administrator = name.is_some_and(|name| {
                self.core
                    .consensus
                    .with_ledger(|ledger| ledger.grant_for(&name, &[Role::Administrator], None).is_some())
            });
            if !is_administrator {
                let detail =
                    "a node certificate resets only administrators, who can then reset the others; see `user ls`";
                return Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", detail));
            }
            command.principal = node_principal;
        }
        let applied = self.change_user(command, &rpc).await?;
        Ok(Response::new(pb::ResetUserResponse { applied }))
    }

    async fn confirm_user(
        &self,
        request: Request<pb::ConfirmUserRequest>,
    ) -> Result<Response<pb::ConfirmUserResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let root = rpc.caller.node_principal("root");
        let mut command = decode_confirm_user(request.into_inner(), root.is_some()).map_err(invalid)?;
        if let Some(root) = root {
            command.principal = root;
        }
        let applied = self.change_user(command, &rpc).await?;
        Ok(Response::new(pb::ConfirmUserResponse { applied }))
    }

    async fn remove_user(
        &self,
        request: Request<pb::RemoveUserRequest>,
    ) -> Result<Response<pb::RemoveUserResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let command = decode_remove_user(request.into_inner()).map_err(invalid)?;
        let applied = self.change_user(command, &rpc).await?;
        Ok(Response::new(pb::RemoveUserResponse { applied }))
    }

    async fn get_invitation(
        &self,
        request: Request<pb::GetInvitationRequest>,
    ) -> Result<Response<pb::GetInvitationResponse>, Status> {
        let (rpc, peer) = (RpcContext::from_request(&self.core, &request), peer_of(&request));
        let secret = request.into_inner().invitation;
        let name = self.authenticator.invited_user(&secret, &peer, &rpc).await?.to_string();
        Ok(Response::new(pb::GetInvitationResponse { name }))
    }

    async fn enrol_user(
        &self,
        request: Request<pb::EnrolUserRequest>,
    ) -> Result<Response<pb::EnrolUserResponse>, Status> {
        let (rpc, peer) = (RpcContext::from_request(&self.core, &request), peer_of(&request));
        let name = self.authenticator.enrol(request.into_inner(), &peer, &rpc).await?;
        Ok(Response::new(pb::EnrolUserResponse { name: name.to_string() }))
    }

    async fn authenticate_user(
        &self,
        request: Request<pb::AuthenticateUserRequest>,
    ) -> Result<Response<pb::AuthenticateUserResponse>, Status> {
        let (rpc, peer) = (RpcContext::from_request(&self.core, &request), peer_of(&request));
        let name = self
            .authenticator
            .authenticate(request.into_inner(), &peer, &rpc)
            .await?;
        Ok(Response::new(pb::AuthenticateUserResponse { name: name.to_string() }))
    }
}

impl GrpcServices {
    async fn change_user(&self, command: ExternalCommand, rpc: &RpcContext) -> Result<Option<pb::Applied>, Status> {
        let applied = Box::pin(self.core.write(command, rpc)).await?;
        Ok(Some(encode_applied(&applied)))
    }
}

fn peer_of<T>(request: &Request<T>) -> Peer {
    request.extensions().get::<Peer>().cloned().unwrap_or_default()
}
