//! The checks of a visit that were not made, as reports and metrics count them.

use portcullis_domain::checks::{CheckKind, CheckState, NotMadeReason};
use portcullis_domain::id::{DeviceId, LaneId};
use portcullis_domain::inspection::Inspection;

/// A check that was not made.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MissedCheck {
    /// The lane that should have supplied the evidence.
    pub lane: Option<LaneId>,
    /// The device that should have supplied the evidence.
    pub source: Option<DeviceId>,
    /// The name of the check, such as `mass`. An image under a scan waiver counts separately, as `image_waived`.
    pub name: String,
}

impl MissedCheck {
    /// Returns the checks of `case` that were not made.
    ///
    /// An inspection does not record the lane of a live pass, so the caller supplies it as `pass_lane`.
    pub fn all_of(case: &Inspection, pass_lane: Option<LaneId>) -> Vec<Self> {
        let checks = case.checks_under(None);
        let missed = checks
            .into_iter()
            .filter(|check| matches!(check.state, CheckState::NotMade(_)));
        Vec::from_iter(missed.map(|check| Self {
            lane: check.lane.or(pass_lane.filter(|_| check.source.is_some())),
            source: check.source,
            name: match (check.kind, check.state) {
                (CheckKind::Image, CheckState::NotMade(NotMadeReason::Waived)) => "image_waived".to_owned(),
                (kind, _) => kind.name().to_owned(),
            },
        }))
    }
}
