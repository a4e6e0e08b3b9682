//! Watch-list sharing between agencies: manages shares and partners, and serves the two RPCs that a partner calls on
//! the list owner. A *share* allows one partner to query one list. An *edition* is one version of that list, published
//! in a form that does not reveal its entries.

mod editions;

use portcullis_actors::block_in_place;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::detail;
use portcullis_domain::id::ListName;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::sharing::{ChangeKind, ShareTerms, SharedList};
use portcullis_domain::targeting::ListVersion;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::sharing_service_server::SharingService;
use portcullis_sharing::{EditionKey, Secret};
use portcullis_wire::sharing::{
    decode_add_partner, decode_change, decode_grantee, decode_name, encode_partners, encode_share,
};
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tonic::{Code, Request, Response, Status};

pub(super) use self::editions::EditionCache;
use super::targeting::invalid;
use super::{GrpcServices, LedgerRead, RpcContext, refusal_status};
use crate::access::Authentication;
use crate::personal::{Kind, Lookup};

const QUORUM: i32 = pb::Consistency::Quorum as i32;

/// A share that the caller may query.
struct AuthorizedShare {
    name: ListName,
    share: SharedList,
    list: ListVersion,
    key: EditionKey,
}

#[portcullis_macros::grpc_service]
impl SharingService for GrpcServices {
    async fn grant_share(
        &self,
        request: Request<pb::GrantShareRequest>,
    ) -> Result<Response<pb::GrantShareResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let name = decode_name("name", &request.name).map_err(invalid)?;
        let list = decode_name("list", &request.list).map_err(invalid)?;
        let grantee = decode_grantee(&request.grantee).map_err(invalid)?;
        let ledger = &self.core.read_ledger(QUORUM, &rpc).await?.view.ledger;
        if let Some(current) = ledger.watch_lists().find(|entry| entry.list.name == list) {
            editions::shareable_identifiers(&self.watch_lists, &current.list, rpc.timeout / 3).await?;
        }
        let (key, secret) = match ledger.share(&name) {
            Some(share) => (share.terms.key, share.terms.secret),
            None => {
                let secret = Secret(rand::random());
                let record = self.core.personal.put(Kind::ShareKey, secret.0.to_vec()).await?;
                (secret.public_key(), record)
            }
        };
        let kind = ChangeKind::Grant(ShareTerms {
            list,
            grantee,
            quota: request.quota,
            key,
            secret,
        });
        let applied = self
            .change_sharing(&rpc, request.context, &request.name, kind, request.reason)
            .await?;
        // Read the key back from the ledger, because on a retry the first attempt's key applies.
        let view = self.core.read_ledger(QUORUM, &rpc).await;
        let view = view.map_err(|_| status::outcome_unknown("the share is granted, but its key could not be read"))?;
        let key = view.view.ledger.share(&name).map(|share| share.terms.key.to_vec());
        Ok(Response::new(pb::GrantShareResponse {
            applied,
            key: key.unwrap_or_default().into(),
        }))
    }

    async fn rotate_share(
        &self,
        request: Request<pb::RotateShareRequest>,
    ) -> Result<Response<pb::RotateShareResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let kind = ChangeKind::Rotate;
        let applied = self
            .change_sharing(&rpc, request.context, &request.name, kind, request.reason)
            .await?;
        Ok(Response::new(pb::RotateShareResponse { applied }))
    }

    async fn revoke_share(
        &self,
        request: Request<pb::RevokeShareRequest>,
    ) -> Result<Response<pb::RevokeShareResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let kind = ChangeKind::Revoke;
        let applied = self
            .change_sharing(&rpc, request.context, &request.name, kind, request.reason)
            .await?;
        Ok(Response::new(pb::RevokeShareResponse { applied }))
    }

    async fn add_partner(
        &self,
        request: Request<pb::AddPartnerRequest>,
    ) -> Result<Response<pb::AddPartnerResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        if !self
            .core
            .config
            .partners
            .iter()
            .any(|partner| partner.name == request.name)
        {
            let detail =
                "no entry of [[partners]] in this node's configuration has this name; add one on every node first";
            return Err(invalid(InvalidField::new("name", detail)));
        }
        let command = decode_add_partner(request).map_err(invalid)?;
        let applied = Some(encode_applied(&self.core.write(command, &rpc).await?));
        Ok(Response::new(pb::AddPartnerResponse { applied }))
    }

    async fn remove_partner(
        &self,
        request: Request<pb::RemovePartnerRequest>,
    ) -> Result<Response<pb::RemovePartnerResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let kind = ChangeKind::RemovePartner;
        let applied = self
            .change_sharing(&rpc, request.context, &request.name, kind, request.reason)
            .await?;
        Ok(Response::new(pb::RemovePartnerResponse { applied }))
    }

    async fn list_sharing(
        &self,
        request: Request<pb::ListSharingRequest>,
    ) -> Result<Response<pb::ListSharingResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.into_inner().consistency, &rpc).await?;
        let (ledger, now) = (&view.ledger, self.core.now(&view.ledger));
        let shares = ledger.shares().map(|(name, share)| encode_share(name, share, now));
        Ok(Response::new(pb::ListSharingResponse {
            shares: shares.collect(),
            partners: block_in_place(|| encode_partners(ledger)),
            read_point: Some(read_point),
        }))
    }

    async fn get_edition(
        &self,
        request: Request<pb::GetEditionRequest>,
    ) -> Result<Response<pb::GetEditionResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let ledger = &self.core.read_ledger(QUORUM, &rpc).await?.view.ledger;
        let AuthorizedShare { name, share, list, key } = self.authorize_partner(ledger, &rpc, &request.share).await?;
        let mut response = pb::GetEditionResponse {
            edition: key.public_key().to_vec().into(),
            remaining: share.remaining_quota(self.core.now(ledger)),
            ..pb::GetEditionResponse::default()
        };
        if request.known_edition != response.edition {
            self.editions.retain(|name| ledger.share(name).is_some());
            let edition = self
                .editions
                .get_or_compute(&self.watch_lists, name, list, key, rpc.timeout / 2);
            (response.tags, response.signature) = edition.await?;
        }
        Ok(Response::new(response))
    }

    /// Answers a partner's query. The identifiers in it are blinded, so this node does not learn them.
    async fn evaluate_blinded(
        &self,
        request: Request<pb::EvaluateBlindedRequest>,
    ) -> Result<Response<pb::EvaluateBlindedResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let malformed = |error: portcullis_sharing::Error| invalid(InvalidField::new("blinded", error.to_string()));
        let view = self.core.read_ledger(QUORUM, &rpc).await?.view;
        let AuthorizedShare { name, share, key, .. } =
            self.authorize_partner(&view.ledger, &rpc, &request.share).await?;
        if request.edition[..] != key.public_key() {
            let detail = detail!("share-edition-outdated");
            return Err(refusal_status(RefusalReason::StalePlan, "edition", detail));
        }
        let charge = ClusterCommand::ChargeShare {
            share: name,
            secret: share.terms.secret,
            rotations: share.rotations,
            identifiers: block_in_place(|| EditionKey::count_identifiers(&request.blinded)).map_err(malformed)?,
        };
        // Commit the quota charge before evaluating, so that a crash or timeout cannot yield a free query.
        self.core.propose(CommandBody::Cluster(charge), &rpc).await?;
        let evaluation = block_in_place(|| key.evaluate(&request.blinded)).map_err(malformed)?;
        Ok(Response::new(pb::EvaluateBlindedResponse {
            evaluated: evaluation.elements.into(),
            proof: evaluation.proof.into(),
        }))
    }
}

impl GrpcServices {
    async fn change_sharing(
        &self,
        rpc: &RpcContext,
        context: Option<pb::RequestContext>,
        name: &str,
        kind: ChangeKind,
        reason: String,
    ) -> Result<Option<pb::Applied>, Status> {
        let command = decode_change(context, name, kind, reason).map_err(invalid)?;
        Ok(Some(encode_applied(&self.core.write(command, rpc).await?)))
    }

    /// Checks that the share is granted to the caller and loads its key. Another partner's share returns the same error
    /// as an unknown share.
    async fn authorize_partner(
        &self,
        ledger: &Ledger,
        rpc: &RpcContext,
        name: &str,
    ) -> Result<AuthorizedShare, Status> {
        let name = decode_name("share", name).map_err(invalid)?;
        let is_grantee = |share: &&SharedList| match rpc.caller.authenticated_name() {
            Some(caller) => caller.to_string() == share.terms.grantee.as_str(),
            None => rpc.caller.proof == Authentication::Claimed,
        };
        let found = ledger.share(&name).filter(is_grantee).and_then(|share| {
            let list = ledger.watch_lists().find(|entry| entry.list.name == share.terms.list)?;
            Some((share.clone(), list.list.clone()))
        });
        let Some((share, list)) = found else {
            let detail = format!("no share {name} is granted to this caller; ask the agency that owns the list");
            return Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", &detail));
        };
        let secret = match self.core.personal.get(share.terms.secret).await? {
            Lookup::Found(bytes) => bytes.try_into().ok().map(Secret),
            Lookup::Erased | Lookup::Missing => None,
        };
        let lost = || status::internal("the secret of this share is lost; its owner has to revoke and grant it again");
        let key = secret.ok_or_else(lost)?.edition_key(list.version, share.rotations);
        Ok(AuthorizedShare { name, share, list, key })
    }
}
