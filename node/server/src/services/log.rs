//! The decision log for auditors: its head, and any entry of it.

use portcullis_domain::codec;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{Digest, EntryNo};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::log_service_server::LogService;
use portcullis_wire::audience::{Audience, Disclosure};
use portcullis_wire::event::{encode_entry, encode_event_for};
use tonic::{Code, Request, Response, Status};

use super::{Asked, Core, Gateway, Viewed};
use crate::access::{Caller, Proof};
use crate::closed::Course;

/// The most events that the timeline of one answer has.
const TIMELINE_MAX: usize = 500;

#[tonic::async_trait]
impl LogService for Gateway {
    async fn get_head(&self, request: Request<pb::GetHeadRequest>) -> Result<Response<pb::GetHeadResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let consistency = request.into_inner().consistency;
        let Viewed { view, read_point } = self.core.view(consistency, &asked).await?;
        Ok(Response::new(pb::GetHeadResponse {
            cluster_id: self.core.cluster.to_string(),
            size: view.log_size,
            root: view.root.0.to_vec().into(),
            read_point: Some(read_point),
        }))
    }

    async fn get_entry(&self, request: Request<pb::GetEntryRequest>) -> Result<Response<pb::GetEntryResponse>, Status> {
        let audience = self.core.audience(&Caller::of(&request));
        let entry = request.into_inner().entry;
        let size = self.core.consensus.view().log_size;
        if entry >= size {
            return Err(portcullis_wire::status::beyond_head(entry, size));
        }
        let leaves = self
            .core
            .consensus
            .entries(entry, 1)
            .await
            .map_err(|error| super::failed_read(&error))?;
        let Some((_, bytes)) = leaves.into_iter().find(|(found, _)| *found == entry) else {
            return Err(portcullis_wire::status::internal(&format!(
                "entry {entry} is not in the log that it belongs to"
            )));
        };
        let leaf = leaf_of(entry, &bytes)?;
        Ok(Response::new(encode_entry(audience, EntryNo(entry), &bytes, &leaf)))
    }

    async fn get_proof(&self, request: Request<pb::GetProofRequest>) -> Result<Response<pb::GetProofResponse>, Status> {
        let audience = self.core.audience(&Caller::of(&request));
        let entry = request.into_inner().entry;
        let proof = self.core.consensus.proof(entry).await;
        let proof = proof.map_err(|error| super::failed_read(&error))?;
        let Some(proof) = proof else {
            let size = self.core.consensus.view().log_size;
            return Err(portcullis_wire::status::beyond_head(entry, size));
        };
        if audience != Audience::Customs
            && audience.disclosure(&leaf_of(entry, &proof.leaf)?.event) != Disclosure::Whole
        {
            let why = format!(
                "entry {entry} is confidential, and its proof contains it; this needs a customs role, such as auditor"
            );
            return Err(portcullis_wire::status::denied(
                Code::PermissionDenied,
                "NOT_PERMITTED",
                &why,
            ));
        }
        let step = |(left, hash): (bool, Digest)| pb::ProofStep {
            left,
            hash: hash.0.to_vec().into(),
        };
        Ok(Response::new(pb::GetProofResponse {
            entry,
            leaf: proof.leaf,
            path: proof.path.into_iter().map(step).collect(),
            size: proof.size,
            root: proof.root.0.to_vec().into(),
        }))
    }
}

impl Core {
    /// How much of targeting a caller may know. Nodes read what auditors read, unless they pass on somebody's call.
    pub(super) fn audience(&self, caller: &Caller) -> Audience {
        let node = matches!(&caller.proof, Proof::Proved(name) if name.node().is_some()) && !caller.passed_on;
        match node || self.access.has_role(caller, Audience::CUSTOMS_ROLES) {
            true => Audience::Customs,
            false => Audience::Logistics,
        }
    }

    /// When an entry was written, on the port's clock.
    pub(super) async fn leaf(&self, entry: u64) -> Result<Option<Leaf>, Status> {
        let read = self.consensus.entries(entry, 1).await;
        let leaves = read.map_err(|error| super::failed_read(&error))?;
        let first = leaves.first().map(|(entry, bytes)| leaf_of(*entry, bytes));
        first.transpose()
    }
}

fn leaf_of(entry: u64, bytes: &[u8]) -> Result<Leaf, Status> {
    codec::from_bytes(bytes)
        .map_err(|error| portcullis_wire::status::internal(&format!("entry {entry} cannot be read: {error}")))
}

/// The events of an inspection that an audience may know of, and whether there are more than fit into a response.
pub(super) fn timeline(course: &Course, audience: Audience) -> Result<(Vec<pb::Event>, bool), Status> {
    let mut events = Vec::new();
    for (entry, bytes) in course {
        let leaf = leaf_of(*entry, bytes)?;
        if audience.disclosure(&leaf.event) == Disclosure::Withheld {
            continue;
        }
        if events.len() == TIMELINE_MAX {
            return Ok((events, true));
        }
        events.push(encode_event_for(audience, EntryNo(*entry), &leaf));
    }
    Ok((events, false))
}
