//! The effect of an event on its container's clearance: the permission to leave the port.

use super::{Event, events_in};
use crate::base::finding::FindingCode;
use crate::screening::inspection::{Ruling, Stage};
use crate::screening::policy::Tier;
use crate::screening::visit::Closure;

impl Event {
    /// Returns whether the event gives a terminal any kind of permission to let a container through a gate.
    pub fn permits_exit(&self) -> bool {
        self.clearance_change() == Some(true)
            || matches!(
                self,
                Self::Observed { .. }
                    | Self::Selected {
                        stage: Stage::Observed,
                        ..
                    }
                    | Self::ReleaseResumed { .. }
                    | Self::MovePermitted { .. }
                    | Self::StandingPermitSet { within_ms: Some(_), .. }
                    | Self::RemovalAuthorized { .. }
            )
    }

    /// Returns whether the container may leave after this event, or `None` if its clearance is unchanged. A seized
    /// container is never cleared, and a clearance ends with the visit.
    pub fn clearance_change(&self) -> Option<bool> {
        match self {
            Self::Concluded { verdict, .. } => Some(verdict.tier == Tier::Release),
            Self::Adjudicated { ruling, .. } | Self::Ruled { ruling, .. } => Some(*ruling == Ruling::Release),
            Self::Selected {
                stage: Stage::Observed, ..
            } => None,
            Self::Selected { stage, .. } | Self::Approved { stage: Some(stage), .. } => Some(*stage == Stage::Released),
            // The previous examination record found nothing, but this record has a find.
            Self::ExaminationRecorded {
                examination,
                found_before: Some(false),
                ..
            } if !examination.finds.is_empty() => Some(false),
            // After a terminal change, repeat the clearance for the new terminal.
            Self::Moved {
                amendment, released, ..
            } => amendment.terminal.as_ref().map(|_| *released),
            Self::StopRemoved { released: true, .. } | Self::ScanWaived { .. } => Some(true),
            Self::NqrReported { status, .. } => status.stops_container().then_some(false),
            Self::ScanRecorded { result, .. } => result.revokes.then_some(false),
            Self::ScanDetached { revokes, .. } | Self::ImageReviewOpened { revokes, .. } => revokes.then_some(false),
            // A terminal must not block a container only because a scanner has seen it.
            Self::Announced { findings, .. }
                if findings.iter().any(|finding| finding.code == FindingCode::Unannounced) =>
            {
                None
            }
            Self::VisitClosed {
                closure: Closure::Unannounced | Closure::Identified,
                ..
            } => None,
            Self::StopApplied { .. }
            | Self::RelatedFindNoted { .. }
            | Self::VisitClosed { .. }
            | Self::HoldPlaced {
                inspection: Some(_), ..
            }
            | Self::EvidenceAfterConclusion { reopened: true, .. }
            | Self::Amended { reopened: true, .. }
            | Self::Disputed { .. }
            | Self::Announced { .. }
            | Self::Withdrawn { .. }
            | Self::Departed { .. } => Some(false),
            Self::Reported { selects_again, .. } => selects_again.then_some(false),
            Self::CauseRemoved { stage, .. } | Self::ImageReviewSettled { stage, .. } => {
                stage.map(|stage| stage == Stage::Released)
            }
            Self::RescanOrdered { .. } | Self::ObservationEnded { .. } => Some(false),
            Self::ChecksChanged { released, .. } => Some(*released),
            Self::EvidenceCompleted { released, .. } => released.then_some(true),
            Self::ReleaseSuspended { .. } | Self::ScanWaiverRevoked { .. } => Some(false),
            Self::ReleaseResumed { observed, .. } => (!observed).then_some(true),
            // No wildcard: a new event about containers does not compile until it is classified.
            Self::DocumentStored(_)
            | Self::BillCargoRecorded { .. }
            | Self::AnnouncedAgain { .. }
            | Self::Amended { .. }
            | Self::LeftUnreleased { .. }
            | Self::MovePermitted { .. }
            | Self::PermitCancelled { .. }
            | Self::MoveStarted { .. }
            | Self::ExitRetracted { .. }
            | Self::SelectionCarriedOver { .. }
            | Self::Collected { .. }
            | Self::StopPlaced { .. }
            | Self::StopLiftRequested { .. }
            | Self::StopLifted { .. }
            | Self::StopRemoved { .. }
            | Self::Profiled { .. }
            | Self::Enqueued { .. }
            | Self::Assigned { .. }
            | Self::LaneAdvised { .. }
            | Self::CallUpWindowSet { .. }
            | Self::PassStarted { .. }
            | Self::EvidenceRecorded { .. }
            | Self::Aborted { .. }
            | Self::SecondLookGranted { .. }
            | Self::Observed { .. }
            | Self::ReferenceResultRecorded { .. }
            | Self::EvidenceAfterConclusion { .. }
            | Self::ScannerDefined { .. }
            | Self::ScannerInstalled { .. }
            | Self::ScannerRemoved { .. }
            | Self::RecordReceived { .. }
            | Self::RecordsAligned { .. }
            | Self::Reserved { .. }
            | Self::RulingSealed { .. }
            | Self::RulingsDiffer { .. }
            | Self::RemovalAuthorized { .. }
            | Self::RuleAdded { .. }
            | Self::ScansOrdered { .. }
            | Self::RuleRetired { .. }
            | Self::ListImported { .. }
            | Self::ListRemoved { .. }
            | Self::HoldPlaced { .. }
            | Self::ApprovalRequested { .. }
            | Self::Approved { .. }
            | Self::DrawKeySet { .. }
            | Self::ScanWaiverChanged { .. }
            | Self::ExaminationRecorded { .. }
            | Self::AirMeasured { .. }
            | Self::PhotoAdded { .. }
            | Self::StandingPermitSet { .. }
            | Self::WithdrawalRequested { .. }
            | Self::CauseWithdrawn { .. }
            | Self::DeliveryConfirmed { .. }
            | Self::RecoveryStarted { .. }
            | Self::RecoveryReported { .. }
            | Self::ScannerCaughtUp { .. }
            | Self::RecoveryConfirmed { .. }
            | Self::DutyStarted { .. }
            | Self::DutyEnded { .. }
            | Self::ImageAllocated { .. }
            | Self::ImageRead { .. }
            | events_in!(Cluster)
            | events_in!(Lane)
            | events_in!(Policy)
            | events_in!(Alarm)
            | events_in!(Retention)
            | events_in!(Access)
            | events_in!(Job)
            | events_in!(Drill)
            | events_in!(LogKey)
            | events_in!(Casework)
            | events_in!(Privacy)
            | events_in!(Sharing)
            | events_in!(Rollout)
            | events_in!(Webhook) => None,
        }
    }
}
