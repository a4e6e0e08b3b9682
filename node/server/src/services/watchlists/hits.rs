//! Lists the watch-list hits of inspections and dismisses false positives.

use std::sync::Arc;

use portcullis_actors::block_in_place;
use portcullis_consensus::View;
use portcullis_domain::command::{ExternalBody, InspectionSummary, TargetingCommand};
use portcullis_domain::detail;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_domain::selection::{Ground, ListHit};
use portcullis_domain::targeting::Action;
use portcullis_proto::v1 as pb;
use portcullis_wire::context::decode_context;
use portcullis_wire::status;
use portcullis_wire::write::encode_applied_with_warning;
use tonic::Status;

use super::{invalid, saturating_u32};
use crate::personal::{Lookup, WITHHELD_PLACEHOLDER, read_error_to_write_error};
use crate::selector::{HitRecord, MatchedEntry};
use crate::services::{Core, LedgerRead, RpcContext, refusal_status};

/// Number of inspections per page of open hits.
const PAGE_SIZE: usize = 20;

pub(super) async fn list(
    core: &Core,
    rpc: &RpcContext,
    request: pb::ListHitsRequest,
) -> Result<pb::ListHitsResponse, Status> {
    let LedgerRead { view, read_point } = core.read_ledger(request.consistency, rpc).await?;
    let case = find_case(core, &view, InspectionNo(request.inspection)).await?;
    Ok(encode_hits(core, &view, &case, read_point).await)
}

pub(super) async fn list_open(
    core: &Core,
    rpc: &RpcContext,
    request: pb::ListOpenHitsRequest,
) -> Result<pb::ListOpenHitsResponse, Status> {
    let LedgerRead { view, read_point } = core.read_ledger(request.consistency, rpc).await?;
    let has_open_hit = |case: &Inspection| {
        let mut hits = case.targeting.selection.iter().flat_map(|selection| selection.hits());
        hits.any(|hit| !case.targeting.dismissed.contains(&hit.record))
    };
    let cases: Vec<_> = block_in_place(|| {
        let cases = view
            .ledger
            .inspections_from(InspectionNo(request.after.saturating_add(1)));
        cases.filter(|case| has_open_hit(case)).take(PAGE_SIZE + 1).collect()
    });
    let mut inspections = Vec::new();
    for case in cases.iter().take(PAGE_SIZE) {
        inspections.push(encode_hits(core, &view, case, read_point).await);
    }
    Ok(pb::ListOpenHitsResponse {
        inspections,
        more: cases.len() > PAGE_SIZE,
    })
}

async fn encode_hits(core: &Core, view: &View, case: &Inspection, read_point: pb::ReadPoint) -> pb::ListHitsResponse {
    let mut hits = Vec::new();
    for hit in logged_hits(case) {
        let record = load_hit_record(core, &hit).await;
        let action = Action::DismissHit {
            inspection: case.no,
            hit: hit.record,
        };
        let request = view.ledger.approval_requests().find(|(pending, _)| **pending == action);
        hits.push(pb::WatchlistHit {
            number: saturating_u32(hits.len() + 1),
            record: hit.record.0.to_vec().into(),
            field: record.field,
            declared: record.declared,
            declared_address: record.address,
            declared_country: record.country,
            declared_identifiers: record.identifiers,
            listed: Some(record.listed.encode(&hit.list, hit.version)),
            dismissed: case.targeting.dismissed.contains(&hit.record),
            dismissal_requested_by: request.map(|(_, request)| request.by.to_string()).unwrap_or_default(),
        });
    }
    let selection = case.targeting.selection.as_ref();
    pb::ListHitsResponse {
        inspection: case.no.0,
        equipment_id: case.equipment.to_string(),
        hits,
        // Whether a name or a watch list could not be read.
        unscreened: selection.is_some_and(|selection| selection.grounds.contains(&Ground::Unscreened)),
        not_checked: selection.map_or_else(Vec::new, |selection| {
            selection.unchecked_partners().map(ToString::to_string).collect()
        }),
        pending: case.stage == Stage::Announced || view.ledger.awaits_selection(case),
        read_point: Some(read_point),
    }
}

pub(super) async fn dismiss(
    core: &Core,
    rpc: &RpcContext,
    request: pb::DismissHitRequest,
) -> Result<pb::DismissHitResponse, Status> {
    let context = decode_context(request.context).map_err(|field| status::invalid(&field))?;
    let view = core.read_ledger(pb::Consistency::Quorum.into(), rpc).await?.view;
    let case = find_case(core, &view, InspectionNo(request.inspection)).await?;
    let hits = logged_hits(&case);
    let Some(hit) = (request.hit as usize).checked_sub(1).and_then(|index| hits.get(index)) else {
        let detail = format!("{} has no hit {}; see `watchlist hits`", case.no, request.hit);
        return Err(invalid("hit", detail));
    };
    // The watch-list entry's name resembles the party's name, so it must be redacted from the log too.
    let is_record_missing = core.personal.get(hit.record).await.map_err(read_error_to_write_error)? == Lookup::Missing;
    let listed = load_hit_record(core, hit).await.listed;
    let names = [
        (listed.entry_name.as_str(), "[listed entry]"),
        (listed.matched.as_str(), "[listed entry]"),
    ];
    let reason = match is_record_missing && !request.reason.trim().is_empty() {
        true => WITHHELD_PLACEHOLDER.to_owned(),
        false => core.personal.redact(&case, &request.reason).await?,
    };
    let body = ExternalBody::Targeting(TargetingCommand::Approve {
        action: Action::DismissHit {
            inspection: case.no,
            hit: hit.record,
        },
        reason: portcullis_personal::redact(&reason, &names),
        closed: Some(InspectionSummary::of(&case)),
    });
    let applied = core.write(context.command(body), rpc).await?;
    Ok(pb::DismissHitResponse {
        awaits_officer: applied.answer == Answer::AwaitsOfficer,
        applied: Some(encode_applied_with_warning(
            &applied,
            is_record_missing.then_some(pb::WriteWarning::TextWithheld),
        )),
    })
}

async fn find_case(core: &Core, view: &View, no: InspectionNo) -> Result<Arc<Inspection>, Status> {
    if let Some(open) = view.ledger.inspection(no) {
        return Ok(Arc::clone(open));
    }
    let closed = core
        .closed_inspection(view, no)
        .await?
        .map(|(closed, _)| Arc::new(closed));
    closed.ok_or_else(|| {
        refusal_status(
            RefusalReason::UnknownInspection,
            "inspection",
            detail!("inspection-not-found", inspection = no),
        )
    })
}

/// Returns the hits in the case's selection. The selection only ever appends hits, so positions in this list are
/// stable.
fn logged_hits(case: &Inspection) -> Vec<ListHit> {
    let selection = case.targeting.selection.iter();
    selection.flat_map(|selection| selection.hits()).cloned().collect()
}

/// Loads a hit's record from the personal data store, falling back to the data in the log.
async fn load_hit_record(core: &Core, hit: &ListHit) -> HitRecord {
    let without_names = |placeholder: &str| HitRecord {
        declared: placeholder.to_owned(),
        listed: MatchedEntry::from_logged(hit),
        ..HitRecord::default()
    };
    match core.personal.get(hit.record).await {
        Ok(Lookup::Found(content)) => {
            serde_json::from_slice(&content).unwrap_or_else(|_| without_names("(unavailable)"))
        }
        Ok(Lookup::Erased) => without_names("(erased)"),
        Ok(Lookup::Missing) | Err(_) => without_names("(unavailable)"),
    }
}
