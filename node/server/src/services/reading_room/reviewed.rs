//! Lists reviewed inspections from the search index, for use as training data.

use portcullis_consensus::View;
use portcullis_proto::v1 as pb;
use portcullis_wire::audience::Audience;
use portcullis_wire::inspection::{InspectionView, encode_inspection_for};
use portcullis_wire::search::decode_search;
use portcullis_wire::status;
use portcullis_wire::token::encode_page_token;
use prost::Message as _;
use tonic::Status;

use crate::services::search::{IndexQueries, query_error_status};

/// Soft limit on the page size. The inspection that exceeds it is still included.
const PAGE_BYTES: usize = 1 << 20;

pub(super) async fn list(
    queries: &IndexQueries,
    view: &View,
    request: pb::ListImageReviewsRequest,
) -> Result<pb::ListImageReviewsResponse, Status> {
    let period = pb::SearchInspectionsRequest {
        since_ms: request.since_ms,
        until_ms: request.until_ms,
        page_size: request.page_size,
        page_token: request.page_token,
        ..Default::default()
    };
    let (cluster, now) = (queries.core.cluster, queries.core.now(&view.ledger));
    let search = decode_search(period, cluster).map_err(|error| status::invalid_query("page_token", &error))?;
    let page = queries.index.read(view.log_size, move |reader| {
        let (mut inspections, mut bytes) = (Vec::new(), 0);
        let last = reader.search_reviewed(&search.query, |case| {
            if !case.is_exercise() {
                let encoded = encode_inspection_for(Audience::Customs, &case, None, InspectionView::Full, now);
                bytes += encoded.encoded_len();
                inspections.push(encoded);
            }
            inspections.len() < search.page_size && bytes < PAGE_BYTES
        })?;
        let token = |last| encode_page_token(cluster, last, search.conditions);
        Ok(pb::ListImageReviewsResponse {
            inspections,
            next_page_token: last.map(token).unwrap_or_default(),
            read_point: None,
        })
    });
    page.await.map_err(query_error_status)
}
