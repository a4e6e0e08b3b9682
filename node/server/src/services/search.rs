//! The search service and other queries on the search index.

mod incomplete;

use std::sync::Arc;

use portcullis_consensus::View;
use portcullis_domain::inspection::{Conclusion, Inspection};
use portcullis_domain::search::Disposition;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::search_service_server::SearchService;
use portcullis_wire::audience::Audience;
use portcullis_wire::reader::Reader;
use portcullis_wire::search::{decode_search, encode_search_result};
use portcullis_wire::status;
use portcullis_wire::token::encode_page_token;
use tonic::{Code, Request, Response, Status};

use super::inspections::count_within_response_limit;
use super::{Core, GrpcServices, LedgerRead, READ_RETRY_DELAY, RpcContext};
use crate::search::{QueryError, SearchIndex};

#[portcullis_macros::grpc_service]
impl SearchService for GrpcServices {
    async fn search_inspections(
        &self,
        request: Request<pb::SearchInspectionsRequest>,
    ) -> Result<Response<pb::SearchInspectionsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = self.queries.search(&rpc, request.into_inner()).await?;
        // Omit the search terms from the access log, because they may name a person.
        self.access_log
            .record_access(&rpc.caller, "list", 0, "search".to_owned())
            .await?;
        Ok(Response::new(response))
    }
}

/// Queries over many inspections, open and closed.
pub(super) struct IndexQueries {
    pub(super) core: Arc<Core>,
    pub(super) index: SearchIndex,
}

impl IndexQueries {
    pub(super) async fn search(
        &self,
        rpc: &RpcContext,
        request: pb::SearchInspectionsRequest,
    ) -> Result<pb::SearchInspectionsResponse, Status> {
        let (cluster, consistency, allow_incomplete) =
            (self.core.cluster, request.consistency, request.allow_incomplete);
        let mut search =
            decode_search(request, cluster).map_err(|error| status::invalid_query("page_token", &error))?;
        let LedgerRead { view, read_point } = self.core.read_ledger(consistency, rpc).await?;
        let now = self.core.now(&view.ledger);
        let caller = self.core.reader(&rpc.caller);
        // Only customs can search for the seals that examiners have applied.
        search.query.examiners_seals = caller.audience() == Audience::Customs;
        // Both filters match on what an examination has found.
        if search.query.found || !search.query.find.is_empty() {
            require_customs(&caller, "a search for finds")?;
        }
        if !search.query.threat.is_empty() || !search.query.officer.is_empty() {
            require_customs(&caller, "a search for a threat or an officer")?;
        }
        let log_size = view.log_size;
        let indexed = if allow_incomplete {
            self.index.wait_for(log_size).await.min(log_size)
        } else {
            log_size
        };
        let incomplete = (indexed < log_size).then(|| pb::IndexProgress {
            index: "search".to_owned(),
            indexed,
            log_size,
        });
        let read_page = move |reader: Option<&portcullis_search::Reader<'_>>| {
            let (mut results, mut numbers) = (Vec::new(), Vec::new());
            let mut collect_result = |case: Inspection| {
                // While releases are frozen after a restore, the index still lists containers as released. So filter
                // again on the disposition that clients see.
                let (case, wanted) = (view.ledger.inspection_for_clients(&case), &search.query.dispositions);
                if !wanted.is_empty() && !wanted.contains(&Disposition::of(&case)) {
                    return true;
                }
                if !caller.lists(&case)
                    || (!search.query.tiers.is_empty() && caller.audience().could_infer_verdict(&case))
                {
                    return true;
                }
                let mut result = encode_search_result(&case, &search.query, now);
                result.inspection = result
                    .inspection
                    .map(|unredacted| caller.redact_inspection(&case, unredacted));
                results.push(result);
                numbers.push(case.no);
                results.len() < search.page_size
            };
            let search_index = |visit: &mut dyn FnMut(Inspection) -> bool| match (reader, caller.terminals()) {
                (Some(reader), Some(terminals)) => reader.search_at_terminals(terminals, &search.query, visit),
                (Some(reader), None) => reader.search(&search.query, visit),
                (None, _) => Ok(None),
            };
            let mut last = match incomplete {
                Some(_) => incomplete::search(&view.ledger, &search.query, search_index, collect_result)?,
                None => search_index(&mut collect_result)?,
            };
            let keep_count = count_within_response_limit(&results);
            if keep_count < results.len() {
                results.truncate(keep_count);
                last = Some(numbers[keep_count - 1]);
            }
            Ok(pb::SearchInspectionsResponse {
                results,
                next_page_token: last
                    .map_or_else(String::new, |last| encode_page_token(cluster, last, search.conditions)),
                read_point: Some(read_point),
                incomplete,
            })
        };
        let page = match indexed {
            // The index is not open yet.
            0 if allow_incomplete => read_page(None).map_err(QueryError::Index),
            _ => self.index.read(indexed, move |reader| read_page(Some(reader))).await,
        };
        page.map_err(query_error_status)
    }

    /// Folds the last `limit` concluded inspections into `state`, newest first. Exercises are included but do not count
    /// towards the limit.
    pub(super) async fn fold_concluded<S: Send + 'static>(
        &self,
        view: &View,
        limit: usize,
        mut state: S,
        mut fold: impl FnMut(&mut S, &Inspection, &Conclusion) + Send + 'static,
    ) -> Result<S, Status> {
        let folded = self.index.read(view.log_size, move |reader| {
            reader.last_concluded(limit, |case| {
                if let Some(conclusion) = &case.conclusion {
                    fold(&mut state, &case, conclusion);
                }
            })?;
            Ok(state)
        });
        folded.await.map_err(query_error_status)
    }
}

/// Restricts a filter to customs, because its matches would reveal fields that are redacted for other callers.
pub(super) fn require_customs(reader: &Reader, filter_name: &str) -> Result<(), Status> {
    if reader.audience() == Audience::Customs {
        return Ok(());
    }
    let detail = format!("{filter_name} needs the role officer, senior-officer, analyst or auditor; leave it out");
    Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", &detail))
}

pub(super) fn query_error_status(error: QueryError) -> Status {
    let reason = match error {
        QueryError::Busy => "TOO_MANY_READERS",
        QueryError::Behind { .. } | QueryError::Index(_) => "INDEX_NOT_READY",
    };
    status::unavailable(reason, &error.to_string(), READ_RETRY_DELAY)
}
