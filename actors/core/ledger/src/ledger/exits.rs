//! Container exits: authorised departures, unreleased exits and duplicate reports.
//!
//! In an `Answer::Exit`, `free` means that the container was cleared to leave.

use std::sync::Arc;

use imbl::{OrdMap, Vector};
use portcullis_domain::access::{Name, Role};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::canonical;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{InspectionNo, Principal, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::visit::Agency;

use super::unreleased_exits::{at_gate, unreleased_exit};
use super::validation::check_reason;
use super::visits::RetractableExit;
use super::{Decision, Ledger, RESPONSE_RETENTION_MS, Scope};
use crate::ledger::alarms::alarm_raised;

/// Exit reports within this window, in milliseconds of log time, are duplicates from a gate's guards and cameras. A
/// later report means that the container has re-entered the port.
pub(super) const DUPLICATE_EXIT_WINDOW_MS: u64 = 3600 * 1000;

/// The departures within the last day of log time, used to detect duplicate reports.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Departures {
    by_equipment: OrdMap<EquipmentId, (InspectionNo, Timestamp)>,
    in_order: Vector<(Timestamp, EquipmentId)>,
    /// Included in snapshots from cluster version 8.
    pub(super) retractable: OrdMap<EquipmentId, Arc<RetractableExit>>,
}

canonical!(struct Departures { by_equipment, in_order } besides { retractable });

impl Departures {
    /// Records a departure and evicts those older than a day.
    pub(super) fn add(&mut self, equipment: EquipmentId, inspection: InspectionNo, at: Timestamp) {
        if self.in_order.back().is_some_and(|(last, _)| *last > at) {
            // Log time was corrected backwards. Clamp future timestamps, which would otherwise delay eviction.
            let entries = std::mem::take(&mut self.by_equipment).into_iter();
            self.by_equipment = entries
                .map(|(equipment, (no, left_at))| (equipment, (no, at.min(left_at))))
                .collect();
            self.in_order
                .iter_mut()
                .for_each(|(left_at, _)| *left_at = at.min(*left_at));
        }
        self.retractable.remove(&equipment);
        self.by_equipment.insert(equipment.clone(), (inspection, at));
        self.in_order.push_back((at, equipment));
        while let Some((left_at, equipment)) = self.in_order.front()
            && at.millis_since(*left_at) > RESPONSE_RETENTION_MS
        {
            // The container may have returned and left again since then.
            if self.by_equipment.get(equipment).is_none_or(|(_, last)| last == left_at) {
                self.by_equipment.remove(equipment);
                self.retractable.remove(equipment);
            }
            self.in_order.pop_front();
        }
    }

    /// Forgets a retracted departure, so that the container's real exit is no duplicate.
    pub(super) fn forget(&mut self, equipment: &EquipmentId) {
        self.by_equipment.remove(equipment);
    }

    /// Returns the inspection of a container that left within the last `window_ms`.
    pub(super) fn departed_within(
        &self,
        equipment: &EquipmentId,
        window_ms: u64,
        now: Timestamp,
    ) -> Option<InspectionNo> {
        let (inspection, at) = self.by_equipment.get(equipment)?;
        (now.millis_since(*at) <= window_ms).then_some(*inspection)
    }
}

/// Returns whether a container may leave. A seized container leaves with customs, which frees its number for another
/// visit. A finished exercise (a simulated inspection) may always end, because it has no physical container. A
/// container with an advisory result from an observe-only lane (`Observed`) is released by the port's existing process,
/// outside Portcullis.
pub(super) fn is_exit_allowed(ledger: &Ledger, case: &Inspection) -> bool {
    is_cleared(ledger, case) && (!ledger.is_frozen() || case.is_exercise() || ledger.left_before_restore(case))
}

/// Like `is_exit_allowed`, but ignores the freeze on releases that follows a restore from backup.
pub(super) fn is_cleared(ledger: &Ledger, case: &Inspection) -> bool {
    // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
    mutant!(
        LeavesUnreleased,
        true,
        match case.stage {
            Stage::Released => ledger.is_released(case),
            Stage::Observed => ledger.case_blockers(case).is_empty() || case.is_exercise(),
            Stage::Seized => other_agency_with_hold(case).is_none(),
            Stage::UnderReview | Stage::Held => mutant!(
                GateOverlooksDecision,
                matches!(ledger.release_blockers(case)[..], [only] if ["decision", "suspicious_scan"].contains(&only.as_str())),
                case.is_exercise()
            ),
            _ => false,
        }
    )
}

/// Returns an agency other than customs that has a hold on the container, if any.
fn other_agency_with_hold(case: &Inspection) -> Option<Agency> {
    let mut agencies = case.visit.stops.iter().map(|stop| stop.key.agency);
    agencies.find(|agency| *agency != Agency::Customs)
}

impl Ledger {
    /// Implements [`Self::awaits_removal_order`].
    pub(super) fn awaits_removal_order_ungated(&self, case: &Inspection) -> bool {
        let seized = case.stage == Stage::Seized && !case.is_exercise();
        seized && !self.authorized_removals.contains_key(&case.no)
    }

    /// Returns the officer who seized the case, unless its removal has been authorized.
    pub(super) fn seizing_officer(&self, no: InspectionNo) -> Option<Principal> {
        let case = self.cases.get(no).filter(|case| self.awaits_removal_order(case))?;
        case.adjudications.last().map(|ruling| ruling.by.clone())
    }

    /// Authorizes the removal of a seized container. Requires a second officer, because otherwise one officer could
    /// seize any held container and then let it leave.
    pub(super) fn authorize_removal(
        &self,
        by: &Principal,
        no: InspectionNo,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.check_not_frozen()?;
        let case = self.require_inspection(no)?;
        if case.stage != Stage::Seized {
            let detail = detail!("removal-not-seized", inspection = no, stage = case.stage);
            return Err(Refusal::typed(RefusalReason::WrongStage, "inspection", detail));
        }
        if let Some(agency) = other_agency_with_hold(case) {
            let detail = detail!("removal-agency-hold", inspection = no, agency);
            return Err(Refusal::typed(RefusalReason::ControlOutstanding, "inspection", detail));
        }
        if self.authorized_removals.contains_key(&no) {
            return Decision::no_change(Answer::Done);
        }
        let seizing_officer = case.adjudications.last().map(|ruling| &ruling.by);
        if let Some(seizing_officer) = seizing_officer {
            self.check_two_people(seizing_officer, by)?;
        }
        // A shared origin is a person or account that could have logged in under both names.
        if let Some(origin) = seizing_officer.and_then(|seizing_officer| self.shared_origin(seizing_officer, by)) {
            let detail = detail!("removal-own-seizure", origin, inspection = no);
            return Err(Refusal::typed(RefusalReason::OwnRuling, "context.principal", detail));
        }
        Decision::event(Event::RemovalAuthorized {
            inspection: no,
            equipment: case.equipment.clone(),
            reason,
        })
    }

    /// Returns the inspection of a container that departed within the last day.
    pub(super) fn recent_departure(&self, equipment: &EquipmentId) -> Option<InspectionNo> {
        self.departures
            .departed_within(equipment, RESPONSE_RETENTION_MS, self.now)
    }

    pub(super) fn decide_departure(&self, equipment: EquipmentId) -> Result<Decision, Refusal> {
        let Some(case) = self.open_inspection(&equipment) else {
            return match self
                .departures
                .departed_within(&equipment, RESPONSE_RETENTION_MS, self.now)
            {
                Some(_) => Decision::no_change(Answer::Done),
                None => Err(Refusal::typed(
                    RefusalReason::UnknownContainer,
                    "equipment_id",
                    detail!("container-not-in-port", container = equipment),
                )),
            };
        };
        if !is_exit_allowed(self, case) || self.is_waived_release_suspended(case) {
            let advice = self
                .legacy_departure_advice()
                .unwrap_or(detail!("departure-record-exit"));
            return Err(Refusal::typed(
                RefusalReason::NotReleased,
                "equipment_id",
                detail!(
                    "departure-not-released",
                    container = equipment,
                    inspection = case.no,
                    stage = self.stage_text(case),
                    advice
                ),
            ));
        }
        Decision::event(Event::Departed {
            inspection: case.no,
            equipment,
        })
    }

    /// Returns whether the caller may report exits only at terminals other than this container's.
    pub(super) fn is_limited_to_other_terminals(&self, by: &Principal, case: &Inspection) -> bool {
        const EXIT_REPORTER_ROLES: &[Role] = &[Role::System, Role::Operator, Role::Clerk, Role::Guard];
        let case_scope = Scope::Terminal(case.terminal.clone());
        let is_limited = |name: Name| {
            self.grant_for(&name, EXIT_REPORTER_ROLES, None).is_some()
                && self.grant_for(&name, EXIT_REPORTER_ROLES, Some(&case_scope)).is_none()
        };
        by.as_str().parse().is_ok_and(is_limited)
    }

    /// Raises an alarm for an exit reported by another terminal. The inspection is unchanged, and the response is the
    /// same as for an unannounced container.
    pub(super) fn record_exit_from_other_terminal(
        &self,
        by: &Principal,
        case: &Inspection,
        gate: &str,
    ) -> Result<Decision, Refusal> {
        let (equipment, no, terminal) = (&case.equipment, case.no, &case.terminal);
        let alarm = AlarmKey::Exit(equipment.clone());
        let response = Answer::Exit {
            inspection: None,
            free: false,
        };
        let exit = detail!(
            "exit-from-other-terminal",
            principal = by,
            container = equipment,
            inspection = no,
            terminal
        );
        let detail = at_gate(exit, gate, None);
        let event = self.exit_alarm_event(alarm, &detail);
        Ok(Decision { event, response })
    }

    /// Handles a report that a container was restowed (put back on board its vessel) or remains on board. A restow does
    /// not end the visit, but the container will sail, so this raises an alarm if it must not leave. The response does
    /// not reveal the alarm.
    pub(super) fn record_restow(&self, by: &Principal, equipment: EquipmentId) -> Result<Decision, Refusal> {
        let blocked_reason = match self.open_inspection(&equipment).filter(|case| !case.is_exercise()) {
            Some(case) if self.may_depart(case) => None,
            Some(case) if case.stage == Stage::UnderReview && self.release_blockers(case) == [Blocker::OtherPort] => {
                None
            }
            Some(case) => Some(detail!(
                "restow-stage",
                inspection = case.no,
                stage = self.stage_text(case)
            )),
            None => (self.hold_on(&equipment).is_some() || self.is_under_agency_hold(&equipment))
                .then(|| detail!("restow-on-hold")),
        };
        let detail =
            blocked_reason.map(|reason| detail!("restow-not-released", principal = by, container = equipment, reason));
        let alarm = AlarmKey::Exit(equipment);
        match detail.filter(|detail| self.lacks_cause(&alarm, detail)) {
            Some(detail) => Decision::event(alarm_raised(alarm, detail)),
            None => Decision::no_change(Answer::Done),
        }
    }

    /// Records an exit through a gate, whether or not the container was allowed to leave.
    pub(super) fn record_exit(
        &self,
        by: &Principal,
        equipment: EquipmentId,
        gate: String,
    ) -> Result<Decision, Refusal> {
        self.decide_exit(by, equipment, gate, true)
    }

    /// Decides an exit report. A permit to move applies only if `by_land` is set.
    pub(super) fn decide_exit(
        &self,
        by: &Principal,
        equipment: EquipmentId,
        gate: String,
        by_land: bool,
    ) -> Result<Decision, Refusal> {
        if gate.len() > TEXT_MAX {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "gate",
                detail!("text-too-long", max_bytes = TEXT_MAX),
            ));
        }
        // A container seen at a gate is real, so ignore any exercise with the same number.
        let case = self
            .open_inspection(&equipment)
            .map(|case| &**case)
            .filter(|case| !case.is_exercise());
        if let Some(decision) = self.legacy_exit(by, case, &equipment, &gate, by_land) {
            return decision;
        }
        if let Some(case) = case.filter(|case| self.is_limited_to_other_terminals(by, case)) {
            return self.record_exit_from_other_terminal(by, case, &gate);
        }
        let allowed = match case {
            Some(case) => self.allowed_exit(case, &gate, by_land),
            None if self.has_pending_controls(&equipment) => None,
            None => self.repeated_departure(&equipment),
        };
        if let Some(decision) = allowed {
            return Ok(decision);
        }
        let is_duplicate = self.is_repeated_exit(case, &equipment, &gate);
        Ok(unreleased_exit(case, equipment, gate, is_duplicate))
    }

    /// Whether an exit would end the visit without an alarm. A suspension counts before its revocation is logged.
    pub(super) fn may_depart(&self, case: &Inspection) -> bool {
        is_exit_allowed(self, case) && !self.awaits_removal_order(case) && !self.is_waived_release_suspended(case)
    }

    /// Returns the permitted move or the departure of a container that may pass the gate.
    pub(super) fn allowed_exit(&self, case: &Inspection, gate: &str, by_land: bool) -> Option<Decision> {
        if by_land && let permitted_move @ Some(_) = self.start_move(case, gate) {
            return permitted_move;
        }
        self.may_depart(case).then(|| Decision {
            event: Some(Event::Departed {
                inspection: case.no,
                equipment: case.equipment.clone(),
            }),
            response: Answer::Exit {
                inspection: Some(case.no),
                free: true,
            },
        })
    }

    /// Answers a further report of a departure that has just been recorded.
    pub(super) fn repeated_departure(&self, equipment: &EquipmentId) -> Option<Decision> {
        let inspection = self
            .departures
            .departed_within(equipment, DUPLICATE_EXIT_WINDOW_MS, self.now);
        inspection.is_some().then_some(Decision {
            event: None,
            response: Answer::Exit { inspection, free: true },
        })
    }
}
