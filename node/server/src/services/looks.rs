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

use super::{AGAIN_AFTER, Core};
use crate::access::Caller;
use crate::access_log::Looks;
use crate::access_log::{Look, Wanted};

/// Timeout for fetching another node's access log records.
const ANSWER: Duration = Duration::from_secs(3);
/// Maximum size of another node's response.
const MESSAGE_BYTES: usize = 64 << 20;

/// The `detail` value recorded for a read of the pending approvals.
pub(super) const APPROVALS: &str = "approvals";

/// Records and lists data accesses.
pub(super) struct AccessLog {
    pub(super) core: Arc<Core>,
    pub(super) looks: Looks,
}

impl AccessLog {
    /// Records a read if the caller is authenticated.
    ///
    /// # Errors
    /// Fails if the record cannot be written, in which case the data must not be returned.
    pub(super) async fn record_look(
        &self,
        caller: &Caller,
        what: &str,
        inspection: u64,
        detail: String,
    ) -> Result<(), Status> {
        let Some(name) = caller.proved() else { return Ok(()) };
        // Expected reads do not count towards the bulk-read alarm: terminal systems read every case, and an open queue
        // page polls the approvals.
        let is_polled = what == "list" && detail == APPROVALS;
        // Jobs read in bulk by design and are recorded in the decision log.
        let is_job = || {
            self.core.access.has_role(caller, &[Role::Worker])
                && self
                    .core
                    .consensus
                    .peek(|ledger| ledger.jobs().any_running(self.core.now(ledger)))
        };
        if (name.kind == NameKind::Person && !is_polled) || (what == "readings" && !is_job()) {
            self.core
                .access
                .monitor()
                .read(&name.to_string(), self.core.config.limits.bulk_reads);
        }
        self.record_routine_look(caller, what, inspection, detail).await
    }

    /// Records a read without counting it towards the bulk-read alarm. Used for work that the cluster assigns and data
    /// that a page polls.
    pub(super) async fn record_routine_look(
        &self,
        caller: &Caller,
        what: &str,
        inspection: u64,
        detail: String,
    ) -> Result<(), Status> {
        let Some(name) = caller.proved() else { return Ok(()) };
        let look = Look {
            at_ms: self.core.port_time.unix_ms(),
            name: name.to_string(),
            what: what.to_owned(),
            inspection,
            detail,
        };
        self.looks.record(name, look).await.map_err(|why| {
            tracing::error!(why, "cannot write the access log, so the read is refused");
            self.core
                .heartbeats
                .stores()
                .report(StoreKind::AccessLog, StoreCondition::Unwritable, &why);
            let why = "this node cannot write the access log, so it refuses the read; try another node";
            status::unavailable("LOOK_NOT_RECORDED", why, AGAIN_AFTER)
        })
    }

    async fn digests_of(&self, no: InspectionNo) -> Result<Vec<String>, Status> {
        let digests = |case: &Inspection| {
            case.evidence
                .iter()
                .map(|one| one.evidence.digest.to_string())
                .collect()
        };
        let view = self.core.consensus.view();
        Ok(match view.ledger.inspection(no) {
            Some(open) => digests(open),
            None if no.0 == 0 => Vec::new(),
            None => self
                .core
                .closed(&view, no)
                .await?
                .map(|(closed, _)| digests(&closed))
                .unwrap_or_default(),
        })
    }

    pub(super) async fn looks(&self, request: pb::ListLooksRequest) -> Result<pb::ListLooksResponse, Status> {
        let own = self.core.config.node.id.0;
        let wanted = Wanted {
            name: request.name.clone(),
            inspection: request.inspection,
            since_ms: request.since_ms,
            until_ms: request.until_ms,
            digests: self.digests_of(InspectionNo(request.inspection)).await?,
        };
        let here = self.looks.list(wanted).await.map_err(|why| status::internal(&why))?;
        let here = here.into_iter().map(|look| pb::Look {
            at_ms: look.at_ms,
            name: look.name,
            what: look.what,
            inspection: look.inspection,
            detail: look.detail,
            node: own,
        });
        let mut response = pb::ListLooksResponse {
            looks: here.collect(),
            silent: Vec::new(),
        };
        if request.here {
            return Ok(response);
        }
        let others = self
            .core
            .consensus
            .members()
            .into_iter()
            .filter(|(node, _)| *node != own);
        let asked = others.map(|(node, member)| {
            let channel = (self.core.connector)(&member.address, Some(node));
            let mut request = Request::new(pb::ListLooksRequest {
                here: true,
                ..request.clone()
            });
            request.set_timeout(ANSWER);
            async move {
                let mut client = AccessServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES);
                let answer = tokio::time::timeout(ANSWER, client.list_looks(request)).await;
                (node, answer.ok().and_then(Result::ok))
            }
        });
        for (node, answer) in join_all(asked).await {
            match answer {
                Some(answer) => response.looks.extend(answer.into_inner().looks),
                None => response.silent.push(node),
            }
        }
        response.looks.sort_by_key(|look| std::cmp::Reverse(look.at_ms));
        Ok(response)
    }
}
