//! Records each read in the access log before data is returned, and lists the records of all nodes.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use portcullis_domain::access::{NameKind, Role};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::store_fault::{StoreCondition, StoreKind};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::access_service_client::AccessServiceClient;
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
        let Some(name) = caller.authenticated_name() else {
            return Ok(());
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
            self.core
                .access
                .monitor()
                .record_read(&name.to_string(), self.core.config.limits.bulk_reads);
        }
        self.record_routine_access(caller, resource, inspection, detail).await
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
        let Some(name) = caller.authenticated_name() else {
            return Ok(());
        };
        let access = AccessLogEntry {
            at_ms: self.core.port_time.unix_ms(),
            name: name.to_string(),
            what: resource.to_owned(),
            inspection,
            detail,
        };
        self.store.record(name, access).await.map_err(|why| {
            tracing::error!(why, "cannot write the access log, so the read is refused");
            self.core
                .heartbeats
                .store_health()
                .report(StoreKind::AccessLog, StoreCondition::Unwritable, &why);
            let why = "this node cannot write the access log, so it refuses the read; try another node";
            status::unavailable("LOOK_NOT_RECORDED", why, READ_RETRY_DELAY)
        })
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

    /// Lists the matching access log records, which the API calls looks, newest first. The response's `silent` field
    /// lists the nodes that did not respond.
    pub(super) async fn list(&self, request: pb::ListLooksRequest) -> Result<pb::ListLooksResponse, Status> {
        let local_node = self.core.config.node.id.0;
        let query = AccessLogFilter {
            name: request.name.clone(),
            inspection: request.inspection,
            since_ms: request.since_ms,
            until_ms: request.until_ms,
            digests: self.evidence_digests(InspectionNo(request.inspection)).await?,
        };
        let local_records = self.store.list(query).await.map_err(|error| status::internal(&error))?;
        let local_records = local_records.into_iter().map(|access| pb::Look {
            at_ms: access.at_ms,
            name: access.name,
            what: access.what,
            inspection: access.inspection,
            detail: access.detail,
            node: local_node,
        });
        let mut response = pb::ListLooksResponse {
            looks: local_records.collect(),
            silent: Vec::new(),
        };
        let is_local_only = request.here;
        if is_local_only {
            return Ok(response);
        }
        let others = self
            .core
            .consensus
            .members()
            .into_iter()
            .filter(|(node, _)| *node != local_node);
        let peer_requests = others.map(|(node, member)| {
            let channel = (self.core.connector)(&member.address, Some(node));
            let mut request = Request::new(pb::ListLooksRequest {
                here: true,
                ..request.clone()
            });
            request.set_timeout(PEER_TIMEOUT);
            async move {
                let mut client = AccessServiceClient::new(channel).max_decoding_message_size(MAX_RESPONSE_BYTES);
                let reply = tokio::time::timeout(PEER_TIMEOUT, client.list_looks(request)).await;
                (node, reply.ok().and_then(Result::ok))
            }
        });
        for (node, reply) in join_all(peer_requests).await {
            match reply {
                Some(reply) => response.looks.extend(reply.into_inner().looks),
                None => response.silent.push(node),
            }
        }
        response.looks.sort_by_key(|access| std::cmp::Reverse(access.at_ms));
        Ok(response)
    }
}
