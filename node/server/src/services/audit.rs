//! The audit service: provides data for an audit export. The export gets the log, readings and models from other
//! services.

use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_personal::SALT_BYTES;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::audit_service_server::AuditService;
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status};

use super::examinations::find_inspection;
use super::{Core, GrpcServices, READ_RETRY_DELAY, RpcContext, read_error_status};
use crate::personal::{Kind, Lookup};

/// The maximum number of log entries that one call scans.
const MAX_SCANNED_ENTRIES: u64 = 65_536;
/// The approximate size limit of one response.
const MAX_RESPONSE_BYTES: usize = 2 << 20;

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
            let read = core.consensus.entries(next_entry, remaining).await;
            let read = read.map_err(|error| read_error_status(&error))?;
            if read.is_empty() {
                let detail = format!("entry {next_entry} is not on this node yet");
                return Err(status::unavailable("ENTRY_NOT_HERE", &detail, READ_RETRY_DELAY));
            }
            for (entry, leaf) in read {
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

    /// Returns the content and salt behind a commitment, the salted hash that the log stores in place of personal data.
    async fn open_commitment(
        &self,
        request: Request<pb::OpenCommitmentRequest>,
    ) -> Result<Response<pb::OpenCommitmentResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let pb::OpenCommitmentRequest { entry, commitment } = request.into_inner();
        let invalid = |detail: &str| status::invalid(&InvalidField::new("commitment", detail));
        let id = <[u8; 32]>::try_from(&commitment[..]).map_err(|_| invalid("expected 32 bytes"))?;
        let id = Digest(id);
        let size = ensure_log_size(core, &rpc, entry.saturating_add(1)).await?;
        let leaf = core.read_leaf(entry).await?;
        let mut records = leaf.iter().flat_map(|leaf| records_of(&leaf.event));
        let referenced = records.find(|(_, record)| *record == id);
        let (inspection, _) = referenced.ok_or_else(|| invalid("the entry does not hold it"))?;
        let mut response = pb::OpenCommitmentResponse::default();
        response.set_state(pb::PersonalDataState::Unavailable);
        core.personal.wait_caught_up(size).await?;
        match core.personal.get_record(id).await? {
            // A caller can put any commitment into an announcement, so check the record's kind before disclosing it.
            Lookup::Found(record) if matches!(record.kind(), Kind::Party(_) | Kind::Note | Kind::Photo | Kind::Hit) => {
                let number = inspection.map_or(0, |no| no.0);
                self.access_log
                    .record_access(&rpc.caller, "audit-record", number, String::new())
                    .await?;
                let (salt, content) = record.bytes().split_at(SALT_BYTES);
                (response.salt, response.content) = (salt.to_vec().into(), content.to_vec().into());
                response.set_state(pb::PersonalDataState::Stored);
            }
            Lookup::Found(_) => return Err(invalid("it is not a name, note, photo or watch-list hit")),
            Lookup::Erased => response.set_state(pb::PersonalDataState::Erased),
            Lookup::Missing => {}
        }
        Ok(Response::new(response))
    }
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
