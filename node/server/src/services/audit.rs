//! The audit service: provides the data for an audit export other than the log, readings and models.

use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_personal::SALT_BYTES;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::audit_service_server::AuditService;
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status};

use super::examinations::find;
use super::{AGAIN_AFTER, Asked, Core, Gateway, failed_read};
use crate::personal::{Kind, Lookup};

/// Limits per call. The response size limit is approximate.
const SCANNED_MAX: u64 = 65_536;
const RESPONSE_BYTES: usize = 2 << 20;

#[tonic::async_trait]
impl AuditService for Gateway {
    async fn begin_audit_export(
        &self,
        request: Request<pb::BeginAuditExportRequest>,
    ) -> Result<Response<pb::BeginAuditExportResponse>, Status> {
        let (core, asked) = (&self.core, Asked::of(&self.core, &request));
        let view = core.view(pb::Consistency::Quorum.into(), &asked).await?.view;
        let (number, detail, course) = match request.into_inner().inspection {
            None => (0, "a period".to_owned(), Vec::new()),
            Some(number) => {
                let equipment = find(core, &view, number).await?.equipment.to_string();
                (number, equipment, core.course(InspectionNo(number)).await?)
            }
        };
        self.access_log
            .record_look(&asked.caller, "audit-export", number, detail)
            .await?;
        let entries = course.into_iter().map(|(entry, _)| entry).collect();
        Ok(Response::new(pb::BeginAuditExportResponse { entries }))
    }

    async fn list_configuration_entries(
        &self,
        request: Request<pb::ListConfigurationEntriesRequest>,
    ) -> Result<Response<pb::ListConfigurationEntriesResponse>, Status> {
        let (core, asked) = (&self.core, Asked::of(&self.core, &request));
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
        reach(core, &asked, until_entry).await?;
        let end = until_entry.min(from_entry.saturating_add(SCANNED_MAX));
        let (mut entries, mut bytes, mut next_entry) = (Vec::new(), 0, from_entry);
        while next_entry < end && bytes < RESPONSE_BYTES {
            let left = usize::try_from(end - next_entry).unwrap_or(usize::MAX);
            let read = core.consensus.entries(next_entry, left).await;
            let read = read.map_err(|error| failed_read(&error))?;
            if read.is_empty() {
                let why = format!("entry {next_entry} is not on this node yet");
                return Err(status::unavailable("ENTRY_NOT_HERE", &why, AGAIN_AFTER));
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

    async fn open_commitment(
        &self,
        request: Request<pb::OpenCommitmentRequest>,
    ) -> Result<Response<pb::OpenCommitmentResponse>, Status> {
        let (core, asked) = (&self.core, Asked::of(&self.core, &request));
        let pb::OpenCommitmentRequest { entry, commitment } = request.into_inner();
        let invalid = |why: &str| status::invalid(&InvalidField::new("commitment", why));
        let id = <[u8; 32]>::try_from(&commitment[..]).map_err(|_| invalid("expected 32 bytes"))?;
        let id = Digest(id);
        let size = reach(core, &asked, entry.saturating_add(1)).await?;
        let leaf = core.leaf(entry).await?;
        let mut records = leaf.iter().flat_map(|leaf| leaf.event.personal_records());
        let named = records.find(|(_, record)| *record == id);
        let (inspection, _) = named.ok_or_else(|| invalid("the entry does not hold it"))?;
        let mut response = pb::OpenCommitmentResponse::default();
        response.set_state(pb::PersonalDataState::Unavailable);
        if core.consensus.peek(crate::personal::check_enabled).is_err() {
            return Ok(Response::new(response));
        }
        core.personal.caught_up(size).await?;
        match core.personal.record(id).await? {
            // A caller can put any commitment into an announcement, so check the record's kind before disclosing it.
            Lookup::Found(record) if matches!(record.kind(), Kind::Party(_) | Kind::Note | Kind::Photo | Kind::Hit) => {
                let number = inspection.map_or(0, |no| no.0);
                self.access_log
                    .record_look(&asked.caller, "audit-record", number, String::new())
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

/// Returns the local log size, first catching up if it is below `size`. After a failover, this node may be behind the
/// node that served the client's previous request.
async fn reach(core: &Core, asked: &Asked, size: u64) -> Result<u64, Status> {
    let mut here = core.consensus.view().log_size;
    if here < size {
        here = core.view(pb::Consistency::Quorum.into(), asked).await?.view.log_size;
    }
    match here < size {
        true => Err(status::beyond_head(size - 1, here)),
        false => Ok(here),
    }
}
