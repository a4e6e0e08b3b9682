//! Standing permits between two terminals, and the automatic cancellation of permits when a new reason to stop the
//! container arises.
//!
//! A permit lets one container move to another terminal or a scanner site without a release. A standing permit issues
//! such permits automatically.

use imbl::{OrdMap, OrdSet};
use portcullis_domain::codec::canonical;
use portcullis_domain::command::{DocumentCommand, ExternalBody, VisitCommand};
use portcullis_domain::detail::Detail;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{InspectionNo, Principal, TerminalId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::routing::{ArrivalMode, Direction};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::TRANSIT_MAX_MS;

use super::declarations::is_stale_arrival;
use crate::ledger::validation::{check_reason, refuse};
use crate::ledger::{Decision, Ledger};

/// Maximum number of standing permits.
const PERMITS_MAX: usize = 1000;

/// Allows transhipments and exports that need no officer's review to move from one terminal to another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StandingPermit {
    /// The allowed transit time, in milliseconds.
    pub within_ms: u64,
    /// The issuing officer.
    pub by: Principal,
    /// The time of issue.
    pub at: Timestamp,
    /// The officer's reason.
    pub reason: String,
}

canonical!(struct StandingPermit { within_ms, by, at, reason });

#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Permits {
    standing: OrdMap<(TerminalId, TerminalId), StandingPermit>,
    /// The inspections whose unused permit has to be cancelled. Empty between commands.
    to_cancel: OrdSet<InspectionNo>,
    /// The inspections whose permit was voided by a scan, until the cancellation is logged. Empty between commands.
    voided: OrdSet<InspectionNo>,
}

canonical!(struct Permits { standing } besides { to_cancel, voided });

impl Ledger {
    /// Returns the standing permits, keyed by origin and destination.
    pub fn standing_permits(&self) -> impl Iterator<Item = (&(TerminalId, TerminalId), &StandingPermit)> {
        self.reconciliation.permits.standing.iter()
    }

    pub(in crate::ledger) fn set_standing_permit(
        &self,
        from: TerminalId,
        to: TerminalId,
        within_ms: Option<u64>,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        if within_ms.is_some() {
            self.check_not_frozen()?;
        }
        let standing = &self.reconciliation.permits.standing;
        let invalid = |field, detail: Detail| refuse(RefusalReason::InvalidArgument, field, detail);
        match (within_ms, standing.contains_key(&(from.clone(), to.clone()))) {
            _ if from == to => invalid("to", detail!("permit-same-terminal")),
            (None, false) => invalid("to", detail!("permit-unknown", from, to)),
            (Some(ms), _) if !(1..=TRANSIT_MAX_MS).contains(&ms) => {
                invalid("within_ms", detail!("permit-transit-range"))
            }
            (Some(_), false) if standing.len() >= PERMITS_MAX => {
                refuse(RefusalReason::TooMany, "", detail!("permits-limit", max = PERMITS_MAX))
            }
            _ => Decision::event(Event::StandingPermitSet {
                from,
                to,
                within_ms,
                reason,
            }),
        }
    }

    pub(super) fn evolve_standing_permit(
        &mut self,
        position: LogPosition,
        actor: &Actor,
        route: (TerminalId, TerminalId),
        within_ms: Option<u64>,
        reason: String,
    ) {
        if self.has_ways_out() {
            self.reconciliation.last_standing_permit_change = Some(position.entry);
        }
        let standing = &mut self.reconciliation.permits.standing;
        match (within_ms, actor) {
            (Some(within_ms), Actor::External { principal, .. }) => standing.insert(
                route,
                StandingPermit {
                    within_ms,
                    by: principal.clone(),
                    at: position.at,
                    reason,
                },
            ),
            _ => standing.remove(&route),
        };
    }

    /// Returns the standing permit that covers a move to `to`, or to any terminal if `None`. Imports are never covered,
    /// because their gate-out is a departure.
    pub(in crate::ledger) fn standing_permit_for(
        &self,
        case: &Inspection,
        to: Option<&TerminalId>,
    ) -> Option<(&TerminalId, &StandingPermit)> {
        let mut permits = self.standing_permits();
        let ((_, to), permit) =
            permits.find(|((from, destination), _)| *from == case.terminal && to.is_none_or(|to| to == destination))?;
        let leaves_by_sea = matches!(
            case.routing().direction,
            Some(Direction::Transhipment | Direction::Export)
        );
        let is_routine = self
            .release_blockers(case)
            .iter()
            .all(|blocker| matches!(blocker, Blocker::Screening | Blocker::Scan | Blocker::ImageReview));
        (leaves_by_sea
            && case.was_physically_present()
            && is_routine
            && !self.is_frozen()
            && !case.manifest.empty
            && case.stage.lane().is_none()
            && !case.is_exercise())
        .then_some((to, permit))
    }

    /// Returns the event that issues an individual permit under a standing permit, unless the container already has a
    /// valid permit.
    pub(super) fn standing_permit_event(&self, case: &Inspection, to: Option<&TerminalId>) -> Option<Event> {
        let (to, permit) = self.standing_permit_for(case, to)?;
        case.visit
            .valid_permit(self.now)
            .is_none()
            .then(|| Event::MovePermitted {
                inspection: case.no,
                equipment: case.equipment.clone(),
                destination: to.clone(),
                within_ms: permit.within_ms,
                returns: false,
                reason: "standing permit".to_owned(),
            })
    }

    /// Applies `standing_permit_event` to a gate report. Also handles gate-ins, which may be reported before the
    /// matching gate-out.
    pub(super) fn standing_permit_event_for_request(&self, by: &Principal, body: &ExternalBody) -> Option<Event> {
        // Return early if there are no standing permits.
        self.standing_permits().next()?;
        let (equipment, to) = match body {
            ExternalBody::RecordExit { equipment, .. }
            | ExternalBody::Visit(VisitCommand::RecordExit { equipment, .. }) => (equipment, None),
            ExternalBody::Visit(VisitCommand::RecordArrival {
                equipment,
                terminal,
                mode: ArrivalMode::GateIn,
            }) => (equipment, Some(terminal)),
            ExternalBody::Announce(announcement)
            | ExternalBody::Document(DocumentCommand::Declare { announcement, .. })
                if announcement.manifest.routing().arrived == Some(ArrivalMode::GateIn)
                    && !is_stale_arrival(self.open_inspection(&announcement.equipment)?, announcement) =>
            {
                (&announcement.equipment, Some(&announcement.terminal))
            }
            _ => return None,
        };
        let case = self.open_inspection(equipment)?;
        self.standing_permit_event(case, to)
            .filter(|_| to.is_some() || !self.is_limited_to_other_terminals(by, case))
    }

    /// Marks an unused permit for cancellation, because a new reason to stop the container arose after it was issued.
    pub(in crate::ledger) fn queue_permit_cancellation(&mut self, no: InspectionNo) {
        self.reconciliation.permits.to_cancel.insert(no);
    }

    /// Returns whether `event` may void a permit without the terminals being notified. Also removes the inspection from
    /// `voided` once its cancellation is logged. Must be called before the event is applied.
    pub(in crate::ledger) fn track_permit(&mut self, no: InspectionNo, event: &Event) -> bool {
        if let Event::PermitCancelled { .. } = event {
            self.reconciliation.permits.voided.remove(&no);
        }
        matches!(event, Event::ScanRecorded { .. } | Event::ImageReviewSettled { .. })
            && self.cases.get(no).is_some_and(|case| case.visit.permit.is_some())
    }

    /// Queues a cancellation to notify both terminals, if the event flagged by `track_permit` did void the permit.
    pub(in crate::ledger) fn cancel_permit_if_voided(&mut self, no: InspectionNo) {
        if self.cases.get(no).is_some_and(|case| case.visit.permit.is_none()) {
            self.reconciliation.permits.voided.insert(no);
            self.queue_permit_cancellation(no);
        }
    }

    pub(in crate::ledger) fn next_permit_cancellation(&mut self) -> Option<Event> {
        while let Some(no) = self.reconciliation.permits.to_cancel.get_min().copied() {
            let is_voided = self.reconciliation.permits.voided.contains(&no);
            if let Some(case) = self
                .cases
                .get(no)
                .filter(|case| is_voided || (case.visit.permit.is_some() && !case.visit.is_in_transit()))
            {
                let reason = "there is a new reason to stop the container".to_owned();
                return Some(Event::PermitCancelled {
                    inspection: no,
                    equipment: case.equipment.clone(),
                    reason,
                });
            }
            self.reconciliation.permits.to_cancel.remove(&no);
        }
        None
    }
}
