//! Records each read in the access log before data is returned, and lists the records of all nodes.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use portcullis_domain::access::{NameKind, Role};
use portcullis_domain::id::{InspectionNo, NodeId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::store_fault::{StoreCondition, StoreKind};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::access_service_client::AccessServiceClient;
use portcullis_wire::audience::Audience;
use portcullis_wire::status;
use tonic::{Request, Status};

use super::{Core, READ_RETRY_DELAY};
use crate::access::Caller;
use crate::access_log::AccessLogStore;
use crate::access_log::{AccessLogEntry, AccessLogFilter};

/// Timeout for fetching another node's access log records.
const PEER_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum size of another node's response.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

/// The `detail` value recorded for a read of the pending approvals.
pub(super) const APPROVALS: &str = "approvals";

/// Records and lists data accesses.
pub(super) struct AccessRecorder {
    pub(super) core: Arc<Core>,
    pub(super) store: AccessLogStore,
}

impl AccessRecorder {
    /// Records a read if the caller is authenticated.
    ///
    /// # Errors
    /// Fails if the record cannot be written, in which case the data must not be returned.
    pub(super) async fn record_access(
        &self,
        caller: &Caller,
        resource: &str,
        inspection: u64,
        detail: String,
    ) -> Result<(), Status> {
        self.record_accesses(caller, resource, &[inspection], &detail).await
    }

    /// Like [`Self::record_access`], for one read of each of `inspections`.
    pub(super) async fn record_accesses(
        &self,
        caller: &Caller,
        resource: &str,
        inspections: &[u64],
        detail: &str,
    ) -> Result<(), Status> {
        let Some(name) = caller.authenticated_name() else {
            // A backup reads in bulk with its node's certificate.
            return self.write(caller, resource, inspections, detail).await;
        };
        // Expected reads do not count towards the bulk-read alarm: a terminal's software reads every case, and the
        // console's queue page polls the pending approvals while it is open.
        let is_polled = resource == "list" && detail == APPROVALS;
        // Jobs read in bulk by design and are recorded in the decision log.
        let is_job = || {
            self.core.access.has_role(caller, &[Role::Worker])
                && self
                    .core
                    .consensus
                    .with_ledger(|ledger| ledger.jobs().any_running(self.core.now(ledger)))
        };
        if (name.kind == NameKind::Person && !is_polled) || (resource == "readings" && !is_job()) {
            let (name, limit) = (name.to_string(), self.core.config.limits.bulk_reads);
            for _ in inspections {
                self.core.access.monitor().record_read(&name, limit);
            }
        }
        self.write(caller, resource, inspections, detail).await
    }

    /// Records a read without counting it towards the bulk-read alarm. Used for work that the cluster assigns and data
    /// that a page polls.
    pub(super) async fn record_routine_access(
        &self,
        caller: &Caller,
        resource: &str,
        inspection: u64,
        detail: String,
    ) -> Result<(), Status> {
        self.write(caller, resource, &[inspection], &detail).await
    }

    async fn write(&self, caller: &Caller, resource: &str, inspections: &[u64], detail: &str) -> Result<(), Status> {
        let Some(name) = caller.proved_name() else {
            return Ok(());
        };
        let at_ms = self.core.port_time.unix_ms();
        let accesses = Vec::from_iter(inspections.iter().map(|&inspection| AccessLogEntry {
            at_ms,
            name: name.to_string(),
            what: resource.to_owned(),
            inspection,
            detail: detail.to_owned(),
        }));
        self.store.record(accesses).await.map_err(|why| {
            tracing::error!(why, "cannot write the access log, so the read is refused");
            self.core
                .heartbeats
                .store_health()
                .report(StoreKind::AccessLog, StoreCondition::Unwritable, &why);
            let why = "this node cannot write the access log, so it refuses the read; try another node";
            status::unavailable("LOOK_NOT_RECORDED", why, READ_RETRY_DELAY)
        })
    }

    /// Records a read of the decision log by a caller who may see selections. Verifying the log takes many reads, so
    /// they do not count towards the bulk-read alarm.
    pub(super) async fn record_log_read(&self, caller: &Caller, inspection: u64, detail: String) -> Result<(), Status> {
        match self.core.reader(caller).audience() == Audience::Customs {
            true => self.record_routine_access(caller, "log", inspection, detail).await,
            false => Ok(()),
        }
    }

    /// Like [`Self::record_log_read`] for one entry, under its inspection if it concerns exactly one.
    pub(super) async fn record_entry_read(&self, caller: &Caller, event: &pb::Event) -> Result<(), Status> {
        let inspection = if let [only] = event.inspections[..] { only } else { 0 };
        self.record_log_read(caller, inspection, "entries".to_owned()).await
    }

    async fn evidence_digests(&self, no: InspectionNo) -> Result<Vec<String>, Status> {
        let digests = |case: &Inspection| {
            case.evidence
                .iter()
                .map(|record| record.evidence.digest.to_string())
                .collect()
        };
        let view = self.core.consensus.view();
        Ok(match view.ledger.inspection(no) {
            Some(open) => digests(open),
            None if no.0 == 0 => Vec::new(),
            None => self
                .core
                .closed_inspection(&view, no)
                .await?
                .map(|(closed, _)| digests(&closed))
                .unwrap_or_default(),
        })
    }

    /// Lists the matching access log records, which the API calls looks, newest first. Those of former members, and of
    /// members that do not respond, come from this node's copies.
    pub(super) async fn list(&self, request: pb::ListLooksRequest) -> Result<pb::ListLooksResponse, Status> {
        let filter = AccessLogFilter {
            name: request.name.clone(),
            inspection: request.inspection,
            since_ms: request.since_ms,
            until_ms: request.until_ms,
            digests: self.evidence_digests(InspectionNo(request.inspection)).await?,
        };
        let mut response = pb::ListLooksResponse::default();
        if request.here && request.copy_of != 0 {
            self.add_copy(NodeId(request.copy_of), &filter, &mut response).await?;
            return Ok(response);
        }
        let own = self.store.list(filter.clone()).await;
        response.looks = to_looks(own, self.core.config.node.id)?;
        if request.here {
            return Ok(response);
        }
        let own_entries = pb::ListLooksRequest {
            here: true,
            copy_of: 0,
            ..request
        };
        let members = self.other_members();
        let replies = members
            .iter()
            .map(|(node, address)| self.ask(*node, address, own_entries.clone()));
        for ((node, _), reply) in members.iter().zip(join_all(replies).await) {
            match reply {
                Some(reply) => response.looks.extend(reply.looks),
                None => response.silent.push(node.0),
            }
        }
        let silent = Vec::from_iter(response.silent.iter().copied().map(NodeId));
        for node in silent.into_iter().chain(self.former_members()) {
            self.add_copy(node, &filter, &mut response).await?;
        }
        response.looks.sort_by_key(|access| std::cmp::Reverse(access.at_ms));
        Ok(response)
    }

    async fn add_copy(
        &self,
        node: NodeId,
        filter: &AccessLogFilter,
        response: &mut pb::ListLooksResponse,
    ) -> Result<(), Status> {
        let until_ms = self.store.copy_progress(node).await.until_ms;
        response.copies.push(pb::LookCopy { node: node.0, until_ms });
        let entries = self.store.list_copy(node, filter.clone()).await;
        response.looks.extend(to_looks(entries, node)?);
        Ok(())
    }

    /// Returns each other member with its address.
    pub(super) fn other_members(&self) -> Vec<(NodeId, String)> {
        let members = self.core.consensus.members().into_iter();
        let members = members.map(|(node, member)| (NodeId(node), member.address));
        members.filter(|(node, _)| *node != self.core.config.node.id).collect()
    }

    pub(super) fn former_members(&self) -> Vec<NodeId> {
        let members = self.core.consensus.members();
        self.core.consensus.with_ledger(|ledger| {
            let removed = ledger
                .roster()
                .filter(|(_, enrolment)| enrolment.removed)
                .map(|(node, _)| node);
            removed
                .filter(|node| !members.contains_key(&node.0) && *node != self.core.config.node.id)
                .collect()
        })
    }

    /// Returns another node's response, or `None` if it gives none in time.
    pub(super) async fn ask(
        &self,
        node: NodeId,
        address: &str,
        request: pb::ListLooksRequest,
    ) -> Option<pb::ListLooksResponse> {
        let channel = (self.core.connector)(address, Some(node.0));
        let mut client = AccessServiceClient::new(channel).max_decoding_message_size(MAX_RESPONSE_BYTES);
        let mut request = Request::new(request);
        request.set_timeout(PEER_TIMEOUT);
        let reply = tokio::time::timeout(PEER_TIMEOUT, client.list_looks(request)).await;
        Some(reply.ok()?.ok()?.into_inner())
    }
}

fn to_looks(entries: Result<Vec<AccessLogEntry>, String>, node: NodeId) -> Result<Vec<pb::Look>, Status> {
    let entries = entries.map_err(|error| status::internal(&error))?.into_iter();
    Ok(Vec::from_iter(entries.map(|entry| pb::Look {
        at_ms: entry.at_ms,
        name: entry.name,
        what: entry.what,
        inspection: entry.inspection,
        detail: entry.detail,
        node: node.0,
    })))
}
