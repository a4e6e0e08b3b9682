//! The audit service: provides data for an audit export. The export gets the log, readings and models from other
//! services.

use std::collections::BTreeMap;

use bytes::Bytes;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_personal::{Record, SALT_BYTES};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::audit_service_server::AuditService;
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status};

use super::examinations::find_inspection;
use super::log::decode_leaf;
use super::{Core, GrpcServices, READ_RETRY_DELAY, RpcContext, read_error_status};
use crate::personal::{Kind, Lookup};

/// The maximum number of log entries that one call scans.
const MAX_SCANNED_ENTRIES: u64 = 65_536;
/// The approximate size limit of one response.
const MAX_RESPONSE_BYTES: usize = 2 << 20;
/// The maximum number of commitments in one request.
const MAX_COMMITMENTS: usize = 1024;
/// Requested entries within this distance are read from the log together.
const READ_AHEAD_ENTRIES: u64 = 256;

#[portcullis_macros::grpc_service]
impl AuditService for GrpcServices {
    async fn begin_audit_export(
        &self,
        request: Request<pb::BeginAuditExportRequest>,
    ) -> Result<Response<pb::BeginAuditExportResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let view = core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?.view;
        let (number, detail, history) = match request.into_inner().inspection {
            None => (0, "a period".to_owned(), Vec::new()),
            Some(number) => {
                let equipment = find_inspection(core, &view, number).await?.equipment.to_string();
                (number, equipment, core.inspection_events(InspectionNo(number)).await?)
            }
        };
        self.access_log
            .record_access(&rpc.caller, "audit-export", number, detail)
            .await?;
        let entries = history.into_iter().map(|(entry, _)| entry).collect();
        Ok(Response::new(pb::BeginAuditExportResponse { entries }))
    }

    async fn list_configuration_entries(
        &self,
        request: Request<pb::ListConfigurationEntriesRequest>,
    ) -> Result<Response<pb::ListConfigurationEntriesResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let pb::ListConfigurationEntriesRequest {
            from_entry,
            until_entry,
        } = request.into_inner();
        if from_entry > until_entry {
            return Err(status::invalid(&InvalidField::new(
                "from_entry",
                "it is after until_entry",
            )));
        }
        ensure_log_size(core, &rpc, until_entry).await?;
        let end = until_entry.min(from_entry.saturating_add(MAX_SCANNED_ENTRIES));
        let (mut entries, mut bytes, mut next_entry) = (Vec::new(), 0, from_entry);
        while next_entry < end && bytes < MAX_RESPONSE_BYTES {
            let remaining = usize::try_from(end - next_entry).unwrap_or(usize::MAX);
            for (entry, leaf) in read_entries(core, next_entry, remaining).await? {
                next_entry = entry + 1;
                let unreadable = |error| status::internal(&format!("entry {entry} cannot be read: {error}"));
                if Event::is_configuration(&leaf).map_err(unreadable)? {
                    bytes += leaf.len();
                    entries.push(pb::ConfigurationEntry { entry, leaf });
                }
            }
        }
        Ok(Response::new(pb::ListConfigurationEntriesResponse {
            entries,
            next_entry,
        }))
    }

    async fn open_commitment(
        &self,
        request: Request<pb::OpenCommitmentRequest>,
    ) -> Result<Response<pb::OpenCommitmentResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut records = self.disclose_records(&rpc, &[request.into_inner()]).await?;
        Ok(Response::new(records.pop().unwrap_or_default()))
    }

    async fn open_commitments(
        &self,
        request: Request<pb::OpenCommitmentsRequest>,
    ) -> Result<Response<pb::OpenCommitmentsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let records = self.disclose_records(&rpc, &request.into_inner().commitments).await?;
        Ok(Response::new(pb::OpenCommitmentsResponse { records }))
    }
}

impl GrpcServices {
    /// Returns the content and salt behind as many of the first commitments as fit into a response. A commitment is
    /// the salted hash that the log stores in place of personal data.
    async fn disclose_records(
        &self,
        rpc: &RpcContext,
        requests: &[pb::OpenCommitmentRequest],
    ) -> Result<Vec<pb::OpenCommitmentResponse>, Status> {
        if requests.len() > MAX_COMMITMENTS {
            let detail = format!("at most {MAX_COMMITMENTS} are allowed");
            return Err(status::invalid(&InvalidField::new("commitments", detail)));
        }
        let commitments = (requests.iter())
            .map(|request| Some((request.entry, Digest(request.commitment[..].try_into().ok()?))))
            .collect::<Option<Vec<_>>>()
            .ok_or_else(|| invalid_commitment("expected 32 bytes"))?;
        let last_entry = requests.iter().map(|request| request.entry).max().unwrap_or(0);
        let size = ensure_log_size(&self.core, rpc, last_entry.saturating_add(1)).await?;
        let inspections = find_inspections(&self.core, &commitments).await?;
        self.core.personal.wait_caught_up(size).await?;
        let ids = commitments.into_iter().map(|(_, id)| id).collect();
        let page = Box::pin(self.core.personal.get_record_page(ids, MAX_RESPONSE_BYTES)).await?;
        let records = page.iter().map(encode_record).collect::<Result<Vec<_>, _>>()?;
        let disclosed = (page.iter().zip(inspections)).filter(|(record, _)| matches!(record, Lookup::Found(_)));
        let disclosed: Vec<u64> = disclosed.map(|(_, inspection)| inspection).collect();
        self.access_log
            .record_accesses(&rpc.caller, "audit-record", &disclosed, "")
            .await?;
        Ok(records)
    }
}

fn invalid_commitment(detail: &str) -> Status {
    status::invalid(&InvalidField::new("commitment", detail))
}

/// Returns the inspection number of each commitment, or 0 if it has none. Fails if an entry does not hold its
/// commitment.
async fn find_inspections(core: &Core, commitments: &[(u64, Digest)]) -> Result<Vec<u64>, Status> {
    let mut held: BTreeMap<u64, Vec<_>> = commitments.iter().map(|(entry, _)| (*entry, Vec::new())).collect();
    let mut next_entry = 0;
    while let Some((&from, _)) = held.range(next_entry..).next() {
        let nearby = held.range(from..from + READ_AHEAD_ENTRIES).next_back();
        let count = usize::try_from(nearby.map_or(0, |(last, _)| last - from) + 1).unwrap_or(1);
        for (entry, leaf) in read_entries(core, from, count).await? {
            next_entry = entry + 1;
            if let Some(records) = held.get_mut(&entry) {
                records.extend(records_of(&decode_leaf(entry, &leaf)?.event));
            }
        }
    }
    let inspections = commitments.iter().map(|(entry, id)| {
        let referenced = held[entry].iter().find(|(_, record)| record == id);
        let (inspection, _) = referenced.ok_or_else(|| invalid_commitment("the entry does not hold it"))?;
        Ok(inspection.map_or(0, |no| no.0))
    });
    inspections.collect()
}

fn encode_record(record: &Lookup<Record>) -> Result<pb::OpenCommitmentResponse, Status> {
    let mut response = pb::OpenCommitmentResponse::default();
    match record {
        // A caller can put any commitment into an announcement, so check the record's kind before disclosing it.
        Lookup::Found(record) if matches!(record.kind(), Kind::Party(_) | Kind::Note | Kind::Photo | Kind::Hit) => {
            let (salt, content) = record.bytes().split_at(SALT_BYTES);
            (response.salt, response.content) = (salt.to_vec().into(), content.to_vec().into());
            response.set_state(pb::PersonalDataState::Stored);
        }
        Lookup::Found(_) => return Err(invalid_commitment("it is not a name, note, photo or watch-list hit")),
        Lookup::Erased => response.set_state(pb::PersonalDataState::Erased),
        Lookup::Missing => response.set_state(pb::PersonalDataState::Unavailable),
    }
    Ok(response)
}

/// Reads at least one log entry, and at most `max`.
async fn read_entries(core: &Core, from: u64, max: usize) -> Result<Vec<(u64, Bytes)>, Status> {
    let read = core.consensus.entries(from, max).await;
    let read = read.map_err(|error| read_error_status(&error))?;
    if read.is_empty() {
        let detail = format!("entry {from} is not on this node yet");
        return Err(status::unavailable("ENTRY_NOT_HERE", &detail, READ_RETRY_DELAY));
    }
    Ok(read)
}

/// Returns the personal data records that an event refers to, including its reasons.
fn records_of(event: &Event) -> impl Iterator<Item = (Option<InspectionNo>, Digest)> {
    let inspection = event.subjects().inspections.first().copied();
    let reasons = event.reason_records().map(move |id| (inspection, id));
    event.personal_records().into_iter().chain(reasons)
}

/// Returns the local log size, first catching up if it is below `size`. After a failover, this node may be behind the
/// node that served the client's previous request.
async fn ensure_log_size(core: &Core, rpc: &RpcContext, size: u64) -> Result<u64, Status> {
    let mut local_size = core.consensus.view().log_size;
    if local_size < size {
        local_size = core
            .read_ledger(pb::Consistency::Quorum.into(), rpc)
            .await?
            .view
            .log_size;
    }
    match local_size < size {
        true => Err(status::beyond_head(size - 1, local_size)),
        false => Ok(local_size),
    }
}
