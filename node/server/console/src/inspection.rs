//! Loads the inspection that an officer reads or decides on.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_inspection_request::Target;
use tonic::{Code, Status};

use crate::api_client::ApiClient;

pub(crate) async fn load(
    api: &ApiClient,
    inspection: u64,
    view: pb::InspectionView,
) -> Result<pb::GetInspectionResponse, Status> {
    let request = |consistency: pb::Consistency| pb::GetInspectionRequest {
        target: Some(Target::Inspection(inspection)),
        consistency: consistency.into(),
        view: view.into(),
    };
    // A read under the Raft leader's lease is up to date, so officers see their own ruling on any node. Without a
    // leader, fall back to this node's local state.
    let response = match api.inspections().get_inspection(request(pb::Consistency::Lease)).await {
        Err(status) if status.code() == Code::Unavailable => {
            api.inspections().get_inspection(request(pb::Consistency::Local)).await
        }
        response => response,
    };
    response.map(tonic::Response::into_inner)
}

/// Returns whether the case was released, and appears as under review only because releases are frozen.
pub(crate) fn is_blocked_only_by_freeze(case: &pb::Inspection) -> bool {
    matches!(&case.release_gate[..], [entry] if entry.kind == "frozen")
}

/// Whether an officer has to decide the case.
pub(crate) fn awaits_ruling(case: &pb::Inspection) -> bool {
    matches!(case.stage(), pb::Stage::UnderReview | pb::Stage::Held) && !is_blocked_only_by_freeze(case)
}
