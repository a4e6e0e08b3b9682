//! The access service: grants, revokes and lists roles, and explains authorization decisions.

use portcullis_domain::access::{Name, NameKind, Role};
use portcullis_domain::command::ExternalBody;
use portcullis_ledger::{Ledger, Scope};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::access_service_server::AccessService;
use portcullis_wire::access::{decode_grant_role, decode_name, decode_revoke_role, encode_grant_record, encode_role};
use portcullis_wire::context::decode_context;
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status};

use super::webhooks::no_quorum;
use super::{GrpcServices, RpcContext};
use crate::access::methods::{self, Callers};
use crate::access::{Authentication, Caller, missing_role_message};
use crate::login::Provider;
use crate::selector::prepare_draw_key_replacement;

#[portcullis_macros::grpc_service]
impl AccessService for GrpcServices {
    writes! {
        GrantRole: decode_grant_role,
        RevokeRole: decode_revoke_role,
    }

    async fn bind_account(
        &self,
        request: Request<pb::BindAccountRequest>,
    ) -> Result<Response<pb::BindAccountResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let command = portcullis_wire::access::decode_bind_account(
            request.into_inner(),
            self.sessions.logins.provider().map(Provider::issuer),
        )
        .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(pb::BindAccountResponse {
            applied: Some(portcullis_wire::write::encode_applied(&applied)),
        }))
    }

    async fn replace_draw_key(
        &self,
        request: Request<pb::ReplaceDrawKeyRequest>,
    ) -> Result<Response<pb::ReplaceDrawKeyResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let context = decode_context(request.into_inner().context).map_err(|invalid| status::invalid(&invalid))?;
        let read = self.core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await;
        let view = read.map_err(no_quorum)?.view;
        let command = Box::pin(prepare_draw_key_replacement(
            &self.core.personal,
            view.ledger.draw_key(),
        ))
        .await?;
        let command = context.command(ExternalBody::Targeting(command));
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(pb::ReplaceDrawKeyResponse {
            applied: Some(encode_applied(&applied)),
            shares: view.ledger.shares().count() as u32,
        }))
    }

    async fn list_grants(
        &self,
        request: Request<pb::ListGrantsRequest>,
    ) -> Result<Response<pb::ListGrantsResponse>, Status> {
        let name_filter = request.into_inner().name;
        let grants = self.core.consensus.with_ledger(|ledger| {
            let grants = ledger.grants();
            let matching = grants.filter(|(grant, _)| name_filter.is_empty() || grant.name.to_string() == name_filter);
            matching
                .map(|(grant, since)| encode_grant_record(grant, since))
                .collect()
        });
        let accounts = self.core.consensus.with_ledger(|ledger| {
            let all = ledger.accounts().map(|(name, account)| pb::BoundAccount {
                name: name.to_string(),
                account: account.0.to_vec().into(),
            });
            all.filter(|bound| name_filter.is_empty() || bound.name == name_filter)
                .collect()
        });
        Ok(Response::new(pb::ListGrantsResponse { grants, accounts }))
    }

    /// Lists the access log, which records who has read which data.
    async fn list_looks(
        &self,
        request: Request<pb::ListLooksRequest>,
    ) -> Result<Response<pb::ListLooksResponse>, Status> {
        self.access_log.list(request.into_inner()).await.map(Response::new)
    }

    async fn explain_access(
        &self,
        request: Request<pb::ExplainAccessRequest>,
    ) -> Result<Response<pb::ExplainAccessResponse>, Status> {
        let caller = Caller::from_request(&request);
        let query = request.into_inner();
        let invalid = |invalid: InvalidField| status::invalid(&invalid);
        let name = match (query.name.is_empty(), &caller.proof) {
            (false, _) => Some(decode_name("name", &query.name).map_err(invalid)?),
            (true, Authentication::Proved(name)) => Some(name.clone()),
            (true, _) => None,
        };
        let scope = match query.terminal.is_empty() {
            true => None,
            false => {
                let terminal = query.terminal.parse();
                let terminal = terminal.map_err(|_| invalid(InvalidField::new("terminal", "expected a terminal")))?;
                Some(Scope::Terminal(terminal))
            }
        };
        let allowed_callers = match query.method.is_empty() {
            // `Everybody` is any authenticated caller, whereas `Anybody` also includes unauthenticated callers.
            true => Callers::Everybody,
            false => methods::allowed_callers(&format!("/portcullis.v1.{}", query.method)).ok_or_else(|| {
                let detail = "there is no such method; write it as InspectionService/Announce";
                invalid(InvalidField::new("method", detail))
            })?,
        };
        if let Some(checked) = methods::check_certificate_name(&query.method, name.as_ref()) {
            return Ok(Response::new(pb::ExplainAccessResponse {
                name: name.as_ref().map(ToString::to_string).unwrap_or_default(),
                allowed: checked.is_ok(),
                reason: checked
                    .err()
                    .unwrap_or_else(|| "allowed by the name in the certificate".to_owned()),
                roles: Vec::new(),
            }));
        }
        let is_allowed_for_nodes = methods::is_allowed_for_nodes(&format!("/portcullis.v1.{}", query.method));
        let response = self.core.consensus.with_ledger(|ledger| {
            explain(
                ledger,
                name.as_ref(),
                allowed_callers,
                is_allowed_for_nodes,
                scope.as_ref(),
            )
        });
        Ok(Response::new(response))
    }
}

fn explain(
    ledger: &Ledger,
    name: Option<&Name>,
    allowed_callers: Callers,
    is_allowed_for_nodes: bool,
    scope: Option<&Scope>,
) -> pb::ExplainAccessResponse {
    let roles: &[Role] = match allowed_callers {
        Callers::Anybody | Callers::Everybody => &[],
        Callers::Devices => &[Role::Device],
        Callers::Roles(roles) => roles,
    };
    let (allowed, reason) = match name {
        None => (
            true,
            "this node does not authenticate callers; every call is allowed".to_owned(),
        ),
        Some(name) if name.kind == NameKind::Node => (
            is_allowed_for_nodes,
            format!("{name} is a node: it may read, and forward cluster operations"),
        ),
        Some(name) if allowed_callers == Callers::Devices && name.kind == NameKind::Device => {
            (true, format!("{name} is a device, and attaches as itself"))
        }
        Some(name) => match (allowed_callers, ledger.grant_for(name, roles, scope)) {
            (Callers::Anybody | Callers::Everybody, _) => {
                let roles = ledger.grants().filter(|(grant, _)| grant.name == *name);
                let roles: Vec<_> = roles.map(|(grant, _)| grant.to_string()).collect();
                let roles = if roles.is_empty() {
                    format!("{name} has no role")
                } else {
                    roles.join(", ")
                };
                (true, format!("allowed for any authenticated caller: {roles}"))
            }
            (_, Some(grant)) => (true, format!("{grant}")),
            (_, None) => (false, missing_role_message(ledger, name, roles)),
        },
    };
    pb::ExplainAccessResponse {
        name: name.map(ToString::to_string).unwrap_or_default(),
        allowed,
        reason,
        roles: roles.iter().map(|role| encode_role(*role).into()).collect(),
    }
}
