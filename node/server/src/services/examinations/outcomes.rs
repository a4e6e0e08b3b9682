//! Examined inspections as training data, from the search index.

use std::collections::BTreeSet;

use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::selection::{CERTAIN_PPM, Channel};
use portcullis_proto::v1 as pb;
use portcullis_wire::audience::Audience;
use portcullis_wire::inspection::{InspectionView, encode_inspection_for};
use portcullis_wire::search::{decode_search, encode_outcome};
use portcullis_wire::status;
use portcullis_wire::token::encode_page_token;
use portcullis_wire::vocabulary::encode_family;
use prost::Message as _;
use tonic::Status;

use super::convert::{encode_method, examined_at};
use crate::services::search::{Queries, unanswered};
use crate::services::{Asked, Viewed};

/// A page ends with the outcome that takes it past so many bytes.
const PAGE_BYTES: usize = 1 << 20;

pub(super) async fn list(
    queries: &Queries,
    asked: &Asked,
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
    let search = decode_search(period, cluster).map_err(|unusable| status::unusable("page_token", &unusable))?;
    let Viewed { view, read_point } = queries.core.view(request.consistency, asked).await?;
    let now = queries.core.now(&view.ledger);
    let page = queries.index.read(view.log_size, move |reader| {
        let (mut outcomes, mut bytes) = (Vec::new(), 0);
        let last = reader.examined(&search.query, |case| {
            if let Some(outcome) = outcome(&case, now) {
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
    page.await.map_err(unanswered)
}

/// None for an exercise.
fn outcome(case: &Inspection, now: Timestamp) -> Option<pb::ExaminationOutcome> {
    let record = case.targeting.examinations.last().filter(|_| !case.is_simulated())?;
    let selection = case.targeting.selection.as_deref();
    let finds = record.examination.finds.iter();
    let custom_found: BTreeSet<_> = finds.clone().filter_map(|find| find.family.custom()).collect();
    let found: BTreeSet<i32> = finds.map(|find| encode_family(find.family).into()).collect();
    Some(pb::ExaminationOutcome {
        inspection: Some(encode_inspection_for(
            Audience::Customs,
            case,
            None,
            InspectionView::Full,
            now,
        )),
        outcome: encode_outcome(case).into(),
        method: encode_method(record.examination.method).into(),
        examined_at_ms: examined_at(record).0,
        found: found.into_iter().collect(),
        custom_found: custom_found.iter().map(ToString::to_string).collect(),
        scan_ppm: selection.map_or(CERTAIN_PPM, |selection| selection.scan_ppm),
        examination_ppm: case.examination_ppm(),
        random: selection.is_some_and(|selection| selection.drawn() == Some(Channel::Examination)),
        scanned: case.conclusion.is_some() && selection.is_none_or(|selection| selection.controls.scan),
    })
}
