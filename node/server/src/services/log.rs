//! The decision log for auditors: its head, entries, proofs and checkpoints.

use portcullis_domain::codec;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{Digest, EntryNo, InspectionNo};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::log_service_server::LogService;
use portcullis_wire::audience::WITHHELD;
use portcullis_wire::event::encode_entry;
use portcullis_wire::log_key::decode_rotate_log_key;
use portcullis_wire::reader::{Custody, Reader};
use portcullis_wire::recovery::mask_frozen_clearance;
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tonic::{Code, Request, Response, Status};

use super::reading_room::permissions::HiddenAnalystVerdicts;
use super::{Core, GrpcServices, LedgerRead, RpcContext};
use crate::access::Caller;
use crate::closed::InspectionEvents;
use crate::custody::CustodyTracker;

/// Maximum number of timeline events per response.
const TIMELINE_MAX: usize = 500;
/// The maximum number of entries in a `GetEntries` response.
const ENTRIES_MAX: usize = 16_384;
/// The size limit of a `GetEntries` response. The entry that exceeds it is still included.
const MAX_RESPONSE_BYTES: usize = 2 << 20;

#[portcullis_macros::grpc_service]
impl LogService for GrpcServices {
    async fn get_head(&self, request: Request<pb::GetHeadRequest>) -> Result<Response<pb::GetHeadResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let consistency = request.into_inner().consistency;
        let LedgerRead { view, read_point } = self.core.read_ledger(consistency, &rpc).await?;
        Ok(Response::new(pb::GetHeadResponse {
            cluster_id: self.core.cluster.to_string(),
            size: view.log_size,
            root: view.root.0.to_vec().into(),
            read_point: Some(read_point),
        }))
    }

    async fn get_entry(&self, request: Request<pb::GetEntryRequest>) -> Result<Response<pb::GetEntryResponse>, Status> {
        let caller = Caller::from_request(&request);
        let reader = self.core.reader(&caller);
        let entry = request.into_inner().entry;
        let size = self.core.consensus.view().log_size;
        if entry >= size {
            return Err(status::beyond_head(entry, size));
        }
        let leaves = self
            .core
            .consensus
            .entries(entry, 1)
            .await
            .map_err(|error| super::read_error_status(&error))?;
        let Some((_, bytes)) = leaves.into_iter().find(|(found, _)| *found == entry) else {
            return Err(status::internal(&format!("entry {entry} is missing from the log")));
        };
        let leaf = decode_leaf(entry, &bytes)?;
        let mut event = self.core.encode_event_for(&reader, entry, &leaf).await?;
        if HiddenAnalystVerdicts::for_caller(&self.core, &caller)
            .check_entry(entry, &leaf.event)
            .is_err()
        {
            event.redacted = Some(true);
        }
        self.access_log.record_entry_read(&caller, &event).await?;
        let mut response = encode_entry(reader.audience(), EntryNo(entry), &bytes, &leaf);
        if event.redacted() {
            response.leaf.clear();
        }
        response.event = Some(event);
        Ok(Response::new(response))
    }

    async fn get_proof(&self, request: Request<pb::GetProofRequest>) -> Result<Response<pb::GetProofResponse>, Status> {
        let reader = self.core.reader(&Caller::from_request(&request));
        let rpc = RpcContext::from_request(&self.core, &request);
        let pb::GetProofRequest { entry, size } = request.into_inner();
        let proof = match size {
            Some(size) if entry >= size => {
                let detail = format!("entry {entry} came later: a log of {size} entries does not have it");
                return Err(status::invalid(&InvalidField::new("size", detail)));
            }
            Some(size) => {
                self.core.wait_for_log_size(size, &rpc).await?;
                self.core.consensus.proof_at(entry, size).await
            }
            None => self.core.consensus.proof(entry).await,
        };
        let proof = proof.map_err(|error| super::read_error_status(&error))?;
        let Some(proof) = proof else {
            let size = self.core.consensus.view().log_size;
            return Err(status::beyond_head(entry, size));
        };
        let leaf = decode_leaf(entry, &proof.leaf)?;
        let event = self.core.encode_event_for(&reader, entry, &leaf).await?;
        if event.redacted() {
            let detail = format!(
                "entry {entry} is confidential, and its proof contains it; this needs a customs role, such as auditor"
            );
            return Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", &detail));
        }
        HiddenAnalystVerdicts::for_caller(&self.core, &rpc.caller).check_entry(entry, &leaf.event)?;
        self.access_log.record_entry_read(&rpc.caller, &event).await?;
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

    async fn get_entries(
        &self,
        request: Request<pb::GetEntriesRequest>,
    ) -> Result<Response<pb::GetEntriesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let pb::GetEntriesRequest { from, max } = request.into_inner();
        let max = if max == 0 {
            ENTRIES_MAX
        } else {
            ENTRIES_MAX.min(max as usize)
        };
        if from >= self.core.consensus.view().log_size {
            // The caller may have obtained the log size from a node that is ahead of this one.
            self.core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?;
        }
        let size = self.core.consensus.view().log_size;
        let max = size.saturating_sub(from).min(max as u64) as usize;
        let (mut leaves, mut bytes) = (Vec::new(), 0);
        while leaves.len() < max && bytes < MAX_RESPONSE_BYTES {
            let read = self
                .core
                .consensus
                .entries(from + leaves.len() as u64, max - leaves.len());
            let read = read.await.map_err(|error| super::read_error_status(&error))?;
            if read.is_empty() {
                break;
            }
            for (_, leaf) in read {
                if bytes < MAX_RESPONSE_BYTES {
                    bytes += leaf.len();
                    leaves.push(leaf);
                }
            }
        }
        let hidden = HiddenAnalystVerdicts::for_caller(&self.core, &rpc.caller);
        if !hidden.is_empty() {
            for (leaf, entry) in leaves.iter().zip(from..) {
                hidden.check_entry(entry, &decode_leaf(entry, leaf)?.event)?;
            }
        }
        if !leaves.is_empty() {
            let detail = format!("{} entries from {from}", leaves.len());
            self.access_log.record_log_read(&rpc.caller, 0, detail).await?;
        }
        Ok(Response::new(pb::GetEntriesResponse { leaves, size }))
    }

    async fn get_checkpoint(
        &self,
        request: Request<pb::GetCheckpointRequest>,
    ) -> Result<Response<pb::GetCheckpointResponse>, Status> {
        let (signed, witness_errors) = match request.into_inner().cosigned {
            true => self.checkpoints.sign_with_witnesses().await?,
            false => (self.checkpoints.sign().await?, Vec::new()),
        };
        Ok(Response::new(pb::GetCheckpointResponse {
            checkpoint: signed.checkpoint.to_string(),
            key: signed.key.to_string(),
            key_chain: signed.chain.to_string(),
            witness_errors,
        }))
    }

    async fn get_consistency_proof(
        &self,
        request: Request<pb::GetConsistencyProofRequest>,
    ) -> Result<Response<pb::GetConsistencyProofResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let pb::GetConsistencyProofRequest { old_size, new_size } = request.into_inner();
        if old_size > new_size {
            return Err(status::invalid(&InvalidField::new(
                "old_size",
                "it is larger than new_size",
            )));
        }
        self.core.wait_for_log_size(new_size, &rpc).await?;
        let proof = self.core.consistency_proof(old_size, new_size).await?;
        let hashes = proof.iter().map(|hash| hash.0.to_vec().into()).collect();
        Ok(Response::new(pb::GetConsistencyProofResponse { hashes }))
    }

    async fn rotate_log_key(
        &self,
        request: Request<pb::RotateLogKeyRequest>,
    ) -> Result<Response<pb::RotateLogKeyResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let is_old_key_lost = request.lost;
        let command = decode_rotate_log_key(request).map_err(|invalid| status::invalid(&invalid))?;
        if !is_old_key_lost {
            // Fail before anything is logged if the old key cannot endorse its successor.
            self.checkpoints.sign().await?;
        }
        let applied = self.core.write(command, &rpc).await?;
        // The command only retires the old key. The next signing operation creates the successor.
        let signed = self.checkpoints.sign().await.map_err(|error| {
            let detail = error.message();
            status::outcome_unknown(&format!(
                "the old key is retired, but its successor is not confirmed: {detail}"
            ))
        })?;
        Ok(Response::new(pb::RotateLogKeyResponse {
            applied: Some(encode_applied(&applied)),
            endorsed: signed.chain.0.last().is_some_and(|last| last.new == signed.key),
            key: signed.key.to_string(),
        }))
    }
}

impl Core {
    /// Waits until the local log has `size` entries. Fails if the cluster's log is shorter.
    async fn wait_for_log_size(&self, size: u64, rpc: &RpcContext) -> Result<(), Status> {
        if self.consensus.view().log_size >= size {
            return Ok(());
        }
        let LedgerRead { view, .. } = self.read_ledger(pb::Consistency::Quorum.into(), rpc).await?;
        match view.log_size >= size {
            true => Ok(()),
            false => {
                let detail = format!("the log has only {} entries, not {size}", view.log_size);
                Err(status::denied(Code::OutOfRange, "ENTRY_BEYOND_HEAD", &detail))
            }
        }
    }

    /// Returns the caller's read permissions.
    pub(super) fn reader(&self, caller: &Caller) -> Reader {
        self.access.read_permissions(caller)
    }

    /// Encodes a log entry, redacted for `reader`.
    pub(super) async fn encode_event_for(&self, reader: &Reader, entry: u64, leaf: &Leaf) -> Result<pb::Event, Status> {
        let mut tracker = CustodyTracker::new(&self.consensus);
        let event = tracker.encode(reader, EntryNo(entry), leaf).await;
        let mut event = event.map_err(|error| super::closed::history_error_status(&error))?;
        self.consensus
            .with_ledger(|ledger| mask_frozen_clearance(ledger, &mut event));
        Ok(event)
    }

    /// Reads and decodes one log entry.
    pub(super) async fn read_leaf(&self, entry: u64) -> Result<Option<Leaf>, Status> {
        let read = self.consensus.entries(entry, 1).await;
        let leaves = read.map_err(|error| super::read_error_status(&error))?;
        let first = leaves.first().map(|(entry, bytes)| decode_leaf(*entry, bytes));
        first.transpose()
    }
}

pub(super) fn decode_leaf(entry: u64, bytes: &[u8]) -> Result<Leaf, Status> {
    codec::from_bytes(bytes).map_err(|error| status::internal(&format!("entry {entry} cannot be read: {error}")))
}

/// Returns the events of an inspection that `permissions` allow the caller to see, and whether the list was truncated.
/// The inspection must be at one of the caller's terminals.
pub(super) fn timeline(
    history: &InspectionEvents,
    no: InspectionNo,
    permissions: &Reader,
) -> Result<(Vec<pb::Event>, bool), Status> {
    let mut events = Vec::new();
    for (entry, bytes) in history {
        let leaf = decode_leaf(*entry, bytes)?;
        let event = permissions.encode_event(EntryNo(*entry), &leaf, &[(no, Custody::Own)]);
        if event.kind == WITHHELD {
            continue;
        }
        if events.len() == TIMELINE_MAX {
            return Ok((events, true));
        }
        events.push(event);
    }
    Ok((events, false))
}
