//! Decodes references to requests that await four-eyes approval.

use portcullis_domain::approval::RequestKey;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::{Agency, StopKey, StopTarget};
use portcullis_proto::v1::reject_approval_request::Request;

use crate::invalid::{self, InvalidField};
use crate::reconciliation::decode_cause;
use crate::stop::decode_stop_key;

/// Decodes the key of the pending request to reject.
///
/// # Errors
/// Fails if a field is missing or invalid.
pub fn decode_request_key(request: Option<Request>) -> Result<RequestKey, InvalidField> {
    let approval = match request {
        Some(Request::Approval(approval)) => approval,
        Some(Request::Withdrawal(cause)) => return decode_cause(Some(cause)).map(RequestKey::Withdrawal),
        Some(Request::Recovery(true)) => return Ok(RequestKey::Recovery),
        Some(Request::Recovery(false)) | None => return Err(InvalidField::missing("approval")),
    };
    let inspection = invalid::required("approval.inspection", approval.inspection).map(InspectionNo);
    Ok(RequestKey::Action(match approval.action.as_str() {
        "waive" => Action::Waive {
            inspection: inspection?,
        },
        "reverse_seizure" => Action::ReverseSeizure {
            inspection: inspection?,
        },
        "dismiss_hit" => Action::DismissHit {
            inspection: inspection?,
            hit: invalid::digest("approval.hit", &approval.hit)?,
        },
        "lift_hold" => match decode_stop_key(&approval.equipment_id, &approval.bill, approval.agency)? {
            StopKey {
                target: StopTarget::Container(equipment),
                agency: Agency::Customs,
            } => Action::LiftHold { equipment },
            key => return Ok(RequestKey::LiftStop(key)),
        },
        _ => {
            return Err(InvalidField::new(
                "approval.action",
                "expected waive, lift_hold, reverse_seizure or dismiss_hit",
            ));
        }
    }))
}
