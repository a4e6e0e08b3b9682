//! Lists examination outcomes from the search index, for use as training data.

use portcullis_proto::v1 as pb;
use portcullis_wire::examination::encode_examination_outcome;
use portcullis_wire::search::decode_search;
use portcullis_wire::status;
use portcullis_wire::token::encode_page_token;
use prost::Message as _;
use tonic::Status;

use crate::services::search::{IndexQueries, query_error_status};
use crate::services::{LedgerRead, RpcContext};

/// Soft limit on the page size. The outcome that exceeds it is still included.
const PAGE_BYTES: usize = 1 << 20;

pub(super) async fn list(
    queries: &IndexQueries,
    rpc: &RpcContext,
    request: pb::ListOutcomesRequest,
) -> Result<pb::ListOutcomesResponse, Status> {
    let period = pb::SearchInspectionsRequest {
        since_ms: request.since_ms,
        until_ms: request.until_ms,
        page_size: request.page_size,
        page_token: request.page_token,
        ..Default::default()
    };
    let cluster = queries.core.cluster;
    let search = decode_search(period, cluster).map_err(|error| status::invalid_query("page_token", &error))?;
    let LedgerRead { view, read_point } = queries.core.read_ledger(request.consistency, rpc).await?;
    let now = queries.core.now(&view.ledger);
    let page = queries.index.read(view.log_size, move |reader| {
        let (mut outcomes, mut bytes) = (Vec::new(), 0);
        let last = reader.search_examined(&search.query, |case| {
            if let Some(outcome) = encode_examination_outcome(&case, now) {
                bytes += outcome.encoded_len();
                outcomes.push(outcome);
            }
            outcomes.len() < search.page_size && bytes < PAGE_BYTES
        })?;
        let token = |last| encode_page_token(cluster, last, search.conditions);
        Ok(pb::ListOutcomesResponse {
            outcomes,
            next_page_token: last.map(token).unwrap_or_default(),
            read_point: Some(read_point),
        })
    });
    page.await.map_err(query_error_status)
}
