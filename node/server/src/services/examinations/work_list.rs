//! The examiners' work list.

use portcullis_actors::block_in_place;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_proto::v1 as pb;
use portcullis_wire::audience::Audience;
use portcullis_wire::inspection::{InspectionView, encode_with_policy};
use prost::Message as _;
use tonic::Status;

use crate::services::{Core, LedgerRead, RpcContext};

const PAGE_SIZE: usize = 50;
/// Soft limit on the page size. The inspection that exceeds it is still included.
const PAGE_BYTES: usize = 1 << 20;

pub(super) async fn list(
    core: &Core,
    rpc: &RpcContext,
    request: pb::ListDueExaminationsRequest,
) -> Result<pb::ListDueExaminationsResponse, Status> {
    let LedgerRead { view, read_point } = core.read_ledger(request.consistency, rpc).await?;
    let (ledger, now) = (&view.ledger, core.now(&view.ledger));
    Ok(block_in_place(|| {
        let mut waiting: Vec<_> = ledger
            .inspections_from(InspectionNo(0))
            .filter(|case| case.stage == Stage::Held)
            .filter(|case| case.targeting.examination_due || case.targeting.examination_has_finds().is_none())
            .filter(|case| request.terminal.is_empty() || case.terminal.as_str() == request.terminal)
            .map(|case| (case.radiation_alarm().is_some(), held_since(case), case))
            .collect();
        waiting.sort_by_key(|(radiation, since, case)| (!radiation, *since, case.no));
        let (mut due, mut bytes) = (Vec::new(), 0);
        for (radiation, since, case) in waiting.iter().skip(request.offset as usize).take(PAGE_SIZE) {
            let inspection = encode_with_policy(ledger, now, case, InspectionView::Full, Audience::Customs);
            bytes += inspection.encoded_len();
            due.push(pb::DueExamination {
                inspection: Some(inspection),
                since_ms: since.0,
                required: case.targeting.examination_due,
                radiation: *radiation,
            });
            if bytes > PAGE_BYTES {
                break;
            }
        }
        pb::ListDueExaminationsResponse {
            due,
            total: u32::try_from(waiting.len()).unwrap_or(u32::MAX),
            read_point: Some(read_point),
        }
    }))
}

/// Returns the time of the latest conclusion, suspicious scan, selection, hold or ruling.
fn held_since(case: &Inspection) -> Timestamp {
    let concluded_at = case.conclusion.as_ref().map(|conclusion| conclusion.at);
    let selected_at = case.targeting.selected.map(|(_, at)| at);
    let ruled_at = case.adjudications.last().map(|ruling| ruling.at);
    let suspicious_scan_at = case
        .leading_scan()
        .filter(|scan| scan.suspicion == Tier::Exam)
        .map(|scan| scan.at);
    concluded_at
        .max(suspicious_scan_at)
        .max(selected_at)
        .max(ruled_at)
        .unwrap_or(case.announced_at)
}
