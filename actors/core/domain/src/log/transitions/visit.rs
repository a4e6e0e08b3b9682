//! The effect of movements, agency holds (`Stop`) and the closing of a visit on an inspection.

use std::sync::Arc;

use super::LogPosition;
use crate::base::finding::{Finding, FindingCode};
use crate::freight::amendment::Amendment;
use crate::log::event::{Actor, Event};
use crate::screening::air::RecordedAirCheck;
use crate::screening::inspection::{Adjudication, Inspection, Ruling, Stage};
use crate::screening::visit::{Arrival, CARRIED_CHECKS_FIELD, NqrStatus, Permit, RelatedFind};

/// Returns whether `event` changes no fact that a ruling depends on, so that a pending ruling remains valid.
pub(super) fn preserves_pending_ruling(event: &Event) -> bool {
    match event {
        Event::Moved { routing, .. } => routing
            .as_ref()
            .is_none_or(|new| new.bills.is_empty() && new.direction.is_none()),
        Event::NqrReported { status, .. } => !status.stops_container(),
        Event::MovePermitted { .. }
        | Event::PermitCancelled { .. }
        | Event::MoveStarted { .. }
        | Event::ReleaseSuspended { .. }
        | Event::ReleaseResumed { .. }
        | Event::AirMeasured { .. }
        | Event::Collected { .. } => true,
        _ => false,
    }
}

impl Inspection {
    /// Applies a movement or agency hold event. Ignores other events.
    pub(super) fn apply_visit_event(&mut self, position: LogPosition, by: &Actor, event: Event) {
        let cleared = matches!(self.stage, Stage::Released | Stage::Observed);
        match (event, by) {
            (
                Event::Moved {
                    amendment,
                    routing,
                    arrived,
                    planned_mass_g,
                    ..
                },
                _,
            ) => {
                let mut stated_at = None;
                if let Some(routing) = routing {
                    let mut routing = Arc::unwrap_or_clone(routing);
                    stated_at = routing.details.moved_at.take();
                    self.visit.reported.iter().for_each(|older| routing.fill_gaps(older));
                    self.visit.reported = Some(Arc::new(routing));
                }
                self.visit.planned_mass_g = planned_mass_g.or(self.visit.planned_mass_g);
                if let Some(mode) = arrived {
                    self.visit.arrival = Some(Arrival { mode, at: position.at });
                    self.visit.lane_work.stated_arrival = None;
                    self.end_transit(position, amendment.terminal.is_some());
                }
                if let Some(at) = stated_at {
                    self.record_stated_arrival(at);
                }
                self.amend(position, amendment);
            }
            (
                Event::MovePermitted {
                    destination,
                    within_ms,
                    returns,
                    ..
                },
                Actor::External { principal, .. },
            ) => {
                self.visit.permit = Some(Arc::new(Permit {
                    destination,
                    within_ms,
                    returns,
                    by: principal.clone(),
                    at: position.at,
                    left_at: None,
                }));
            }
            (Event::PermitCancelled { .. }, _) => self.visit.permit = None,
            (Event::MoveStarted { .. }, _) => {
                let permit = self.visit.permit.as_mut().map(Arc::make_mut);
                // Postpone the ready time so that lanes at the origin terminal do not call the container up.
                let ready_at = permit.and_then(|permit| {
                    permit.left_at = Some(position.at);
                    permit.due_at()
                });
                let amendment = Amendment {
                    ready_at,
                    ..Amendment::default()
                };
                self.amend(position, amendment);
            }
            (Event::Collected { collector, .. }, _) => self.visit.collectors.push(collector),
            (Event::StopApplied { stop, .. }, _) => {
                self.visit.stops.push(stop);
                self.cancel_unused_permit();
                if cleared {
                    self.stage = Stage::UnderReview;
                }
            }
            (Event::StopRemoved { key, released, .. }, _) => {
                self.visit.stops.retain(|stop| stop.key != key);
                if released {
                    self.stage = Stage::Released;
                }
            }
            (Event::RelatedFindNoted { find, bill, .. }, _) => {
                self.visit.related_find = Some(Arc::new(RelatedFind {
                    inspection: find,
                    bill,
                    reviewed: None,
                }));
                self.cancel_unused_permit();
                if cleared {
                    self.stage = Stage::Held;
                }
            }
            (Event::NqrReported { status, .. }, _) => {
                self.visit.nqr = Some(self.visit.nqr.map_or(status, |before| before.followed_by(status)));
                if status == NqrStatus::Alarm {
                    self.cancel_unused_permit();
                }
                if cleared && status.stops_container() {
                    self.stage = Stage::Held;
                }
            }
            (Event::AirMeasured { check, .. }, Actor::External { principal, .. }) => {
                let (by, at) = (principal.clone(), position.at);
                self.visit.air.0.push(RecordedAirCheck { check, by, at });
            }
            (Event::ExitRetracted { .. }, _) => {
                let detail = detail!("exit-retracted", entry = position.entry);
                self.findings
                    .push(Finding::typed(FindingCode::ExitRetracted, "exit", detail));
            }
            (
                Event::SelectionCarriedOver {
                    earlier,
                    selection,
                    dismissed,
                    checked,
                    ..
                },
                Actor::External { principal, .. },
            ) => {
                (self.targeting.selection, self.targeting.dismissed) = (Some(selection), dismissed);
                if checked {
                    let detail = detail!("checks-carried-over", inspection = earlier);
                    self.findings
                        .push(Finding::typed(FindingCode::ExitRetracted, CARRIED_CHECKS_FIELD, detail));
                    // As after any officer's release, a later change of the documents needs an officer.
                    self.adjudications.push(Adjudication {
                        ruling: Ruling::Release,
                        by: principal.clone(),
                        reason: format!("exit of {earlier} retracted"),
                        at: position.at,
                    });
                }
            }
            (Event::VisitClosed { closure, cleared, .. }, _) => {
                self.visit.closure = Some(Arc::new(closure));
                self.stage = if cleared { Stage::Departed } else { Stage::Closed };
                self.departed_at = cleared.then_some(position.at);
            }
            _ => {}
        }
    }

    /// Cancels an unused permit to move, because it was issued before the new reason to hold the container was known.
    pub(super) fn cancel_unused_permit(&mut self) {
        self.visit.permit.take_if(|permit| permit.left_at.is_none());
    }

    /// Consumes the permit on arrival, or converts it into a permit for the return trip. An arrival before the move
    /// starts leaves the permit unchanged.
    fn end_transit(&mut self, position: LogPosition, at_destination: bool) {
        let used_permit = self
            .visit
            .permit
            .take_if(|current| at_destination || current.left_at.is_some());
        if used_permit.is_some() && at_destination {
            self.visit.transferred = Some((position.at, self.terminal.clone()));
        }
        if let Some(permit) = used_permit.filter(|current| current.returns && at_destination) {
            self.visit.permit = Some(Arc::new(Permit {
                destination: self.terminal.clone(),
                returns: false,
                at: position.at,
                left_at: None,
                ..Arc::unwrap_or_clone(permit)
            }));
        }
    }
}
