//! Enforces the release gate on rulings, handles emergency overrides, and raises alarms for information that arrives
//! after a container has left.
//!
//! The *release gate* is not a physical gate. It is the check that no *blocker*, such as a hold or an outstanding
//! examination, prevents a release. *Selection* decides which checks a container needs.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::gate::{Blocker, OnRelease, PendingSelection, is_contradiction};
use portcullis_domain::id::{CommandNo, InspectionNo, Principal};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::routing::Direction;
use portcullis_domain::ruling::Awaited;
use portcullis_domain::transitions::LogPosition;

use super::{Decision, Ledger};

impl Ledger {
    /// Returns the blockers that prevent a container from leaving, most important first. Before cluster version 4,
    /// returns only those that the active version enforces.
    pub fn release_blockers(&self, case: &Inspection) -> Vec<Blocker> {
        let mut blockers = self.case_blockers(case);
        blockers.extend(self.is_blocked_by_freeze(case.stage).then_some(Blocker::Frozen));
        blockers
    }

    /// Like `release_blockers`, but ignores the freeze on releases that follows a restore from backup.
    pub(super) fn case_blockers(&self, case: &Inspection) -> Vec<Blocker> {
        if let Some(blockers) = self.legacy_case_blockers(case) {
            return blockers;
        }
        if case.stage == Stage::Released && !case.is_exercise() {
            return self.blockers_since_release(case);
        }
        let mut blockers = case.blockers(self.pending_selection(case));
        if self.is_stopped_without_goods(case) && !blockers.contains(&Blocker::Manifest) {
            blockers.retain(|blocker| *blocker != Blocker::Decision);
            blockers.push(Blocker::Manifest);
            blockers.sort_unstable();
        }
        if self.lacks_required_check(case) && !blockers.contains(&Blocker::MissingEvidence) {
            blockers.retain(|blocker| *blocker != Blocker::Decision);
            blockers.push(Blocker::MissingEvidence);
        }
        if !blockers.contains(&Blocker::ImageReview)
            && self.is_opaque_load(case)
            && case.vouching_analysts().next().is_none()
        {
            blockers.retain(|blocker| *blocker != Blocker::Decision);
            blockers.push(Blocker::OpaqueLoad);
        }
        blockers
    }

    /// Returns whether `officer` would be the only person to have judged an opaque load.
    pub(super) fn is_alone_with_opaque_load(&self, officer: &Principal, case: &Inspection) -> bool {
        let is_officer = |analyst: &Principal| analyst == officer || self.shared_origin(analyst, officer).is_some();
        self.is_opaque_load(case) && case.vouching_analysts().all(is_officer)
    }

    pub(super) fn pending_selection(&self, case: &Inspection) -> PendingSelection {
        match self.awaits_selection(case) {
            _ if self.awaits_manifest(case) => PendingSelection::Manifest,
            true if self.awaits_arrival(case) => PendingSelection::Arrival,
            true => PendingSelection::Selection,
            false => PendingSelection::Nothing,
        }
    }

    /// Returns whether customs allows the container to leave. Used by barriers, webhooks, EDIFACT customs responses
    /// (CUSRES) and the departure check.
    pub fn may_leave(&self, case: &Inspection) -> bool {
        self.is_released(case) && !self.is_frozen() && !self.is_waived_release_suspended(case)
    }

    /// Returns whether the container has a valid release, ignoring the freeze.
    pub(super) fn is_released(&self, case: &Inspection) -> bool {
        case.stage == Stage::Released && self.case_blockers(case).is_empty()
    }

    /// Returns the blockers that the container's release did not resolve. A new blocker should revoke the release, so
    /// the result is empty unless the ledger failed to do that.
    pub(super) fn blockers_since_release(&self, case: &Inspection) -> Vec<Blocker> {
        let accepted = self
            .reconciliation
            .accepted_blockers
            .get(&case.no)
            .map_or(&[][..], Vec::as_slice);
        let is_new = |(blocker, count): &(Blocker, u64)| {
            !accepted
                .iter()
                .any(|(name, accepted_count)| name == blocker.as_str() && accepted_count >= count)
        };
        case.blocker_counts()
            .filter(is_new)
            .map(|(blocker, _)| blocker)
            .collect()
    }

    /// Records the blockers resolved by an officer's release, or by a release under an earlier cluster version.
    pub(super) fn record_accepted_blockers(&mut self, no: InspectionNo) {
        let released = self.cases.get(no).filter(|case| case.stage == Stage::Released);
        let counts = released.into_iter().flat_map(|case| case.blocker_counts());
        let counts = Vec::from_iter(counts.map(|(blocker, count)| (blocker.as_str().to_owned(), count)));
        match counts.is_empty() {
            true => self.reconciliation.accepted_blockers.remove(&no),
            false => self.reconciliation.accepted_blockers.insert(no, counts),
        };
    }

    /// Finds an inspection changed after command `since` that is released despite a blocker.
    pub(super) fn missed_revocation(&self, since: CommandNo) -> Option<(InspectionNo, Vec<Blocker>)> {
        let mut released = self.changed_since(since).filter(|case| case.stage == Stage::Released);
        let case = released.find(|case| !self.is_released(case))?;
        Some((case.no, self.release_blockers(case)))
    }

    /// Returns whether selection and conclusion are deferred until the container's goods are declared. A hold ends the
    /// wait.
    pub fn awaits_manifest(&self, case: &Inspection) -> bool {
        (self.may_defer_selection(case) && case.lacks_due_goods())
            || (case.stage != Stage::Announced && self.awaits_goods(case))
            || (self.awaits_selection(case) && self.awaits_announcement(case))
            || self.is_undeclared_export(case)
            || self.awaits_house_bills(case)
    }

    /// Returns whether a scanned export is waiting for its declaration. Concluding earlier would make the declaration
    /// count as a late change of goods.
    pub(super) fn is_undeclared_export_ungated(&self, case: &Inspection) -> bool {
        matches!(case.stage, Stage::Profiled | Stage::Queued)
            && case.passes.0 == 0
            && case.usable_scans().next().is_some()
            && case.lacks_due_goods()
            && case.routing().direction == Some(Direction::Export)
            && case.suspicion() < Tier::Exam
            && self.hold_on(&case.equipment).is_none()
    }

    /// Returns whether the visit is known only from a scan, and no hold forces a selection without documents.
    pub(super) fn awaits_announcement(&self, case: &Inspection) -> bool {
        case.is_unannounced() && case.targeting.selection.is_none() && self.hold_on(&case.equipment).is_none()
    }

    /// Returns whether an export's selection is deferred until gate-in, so that the exporter does not learn of a
    /// planned check while the load can still be changed.
    pub fn awaits_arrival(&self, case: &Inspection) -> bool {
        // `mutant!` marks a deliberate bug that runs only in mutation tests.
        mutant!(GateOverlooksArrival, return false);
        case.targeting.selection.is_none()
            && self.may_defer_selection(case)
            && self.expects_gate_in(case)
            && !case.manifest.empty
    }

    /// Returns whether selection is waiting for the container's manifest, its arrival, or the comparison of a scan with
    /// its documents.
    pub fn defers_selection(&self, case: &Inspection) -> bool {
        self.awaits_manifest(case)
            || self.awaits_arrival(case)
            || case.scan_to_reanalyse().is_some()
            || (self.has_record_in_inbox(case.no) && self.awaits_selection(case))
    }

    pub(super) fn may_defer_selection_ungated(&self, case: &Inspection) -> bool {
        self.awaits_selection(case)
            && self.policy().is_some_and(|(_, policy)| policy.selection.is_some())
            && self.hold_on(&case.equipment).is_none()
    }

    /// Refuses an officer's release if a blocker must be resolved first.
    pub(super) fn check_release(&self, case: &Inspection, emergency: bool) -> Result<(), Refusal> {
        let blockers = self
            .release_blockers(case)
            .into_iter()
            .filter(|blocker| match blocker.on_release() {
                // The release itself resolves these blockers, although `TakesTwo` needs a second officer, except in an
                // emergency.
                OnRelease::Closes | OnRelease::TakesTwo => false,
                OnRelease::EmergencyOnly => !emergency,
                OnRelease::Refused => true,
            });
        let blockers: Vec<Blocker> = blockers.collect();
        let detail = match blockers.first() {
            None if self.awaits_lane_actor(case.no) && !emergency => {
                detail!("release-record-pending")
            }
            None => return Ok(()),
            Some(first) => self.legacy_release_refusal(*first).unwrap_or_else(|| {
                detail!(
                    "release-blocked",
                    conditions = Value::list(" ", blockers.iter().map(|blocker| blocker.detail()))
                )
            }),
        };
        let detail = detail!(
            "release-refused",
            container = case.equipment,
            inspection = case.no,
            problem = detail
        );
        Err(Refusal::typed(RefusalReason::ControlOutstanding, "ruling", detail))
    }

    /// Returns the blockers that can be overridden only by two officers, or by one in an emergency.
    pub(super) fn overridable_blockers(&self, case: &Inspection) -> Vec<Blocker> {
        let mut blockers = self.release_blockers(case);
        blockers.retain(|blocker| {
            self.legacy_is_overridable(*blocker)
                .unwrap_or_else(|| blocker.is_overridable_in_emergency())
        });
        mutant!(
            OneOfficerWaivesCheck,
            blockers.retain(|blocker| *blocker != Blocker::MissingEvidence)
        );
        blockers
    }

    /// Decides an emergency release that overrides blockers. Fails if it would discard another officer's pending
    /// ruling.
    pub(super) fn override_gate(&self, by: &Principal, case: &Inspection, reason: String) -> Result<Decision, Refusal> {
        let is_own_ruling = |pending: &Awaited| matches!(pending, Awaited::Second { by: first, .. } if first == by);
        if case
            .pending_ruling(self.now)
            .is_some_and(|pending| !is_own_ruling(pending))
        {
            let detail = detail!("emergency-ruling-pending", inspection = case.no);
            return Err(Refusal::typed(RefusalReason::ControlOutstanding, "alone", detail));
        }
        Decision::event(Event::Ruled {
            inspection: case.no,
            equipment: case.equipment.clone(),
            ruling: Ruling::Release,
            reason,
            first: None,
        })
    }

    /// Returns whether a new contradiction would revoke the container's clearance, including a clearance that only
    /// awaits an image analyst's verdict, a due check, missing input or a changed load's scan.
    pub(super) fn is_revocable(&self, case: &Inspection) -> bool {
        if let Some(is_revocable) = self.legacy_is_revocable(case) {
            return is_revocable;
        }
        case.stage == Stage::Released
            || case.awaits_only_analyst()
            || case.awaits_only_due_checks()
            || case.awaits_only_input_or_rescan()
            || case.stage == Stage::Observed
    }

    /// Raises an alarm if `event` adds a watch-list hit or a contradiction for a container that has left. Must be
    /// called before the event is applied. A document that arrives after a departure opens a new inspection, unless it
    /// is filed with the ended visit.
    pub(super) fn raise_if_late(&mut self, position: LogPosition, no: InspectionNo, event: &Event) {
        let Some(case) = self.cases.get(no) else {
            return;
        };
        let cause = match event {
            Event::Selected { selection, .. } => {
                let previous_hits = case
                    .targeting
                    .selection
                    .as_ref()
                    .map_or(0, |previous| previous.hits().count());
                (selection.hits().count() > previous_hits).then_some(detail!("late-watch-list-hit"))
            }
            Event::AnnouncedAgain { findings, .. }
            | Event::Disputed { findings, .. }
            | Event::Amended { findings, .. } => findings
                .iter()
                .any(is_contradiction)
                .then_some(detail!("late-contradicting-document")),
            _ => None,
        };
        let added_declarations = match event {
            Event::Amended { declaration, .. } => declaration.as_slice(),
            _ => &[],
        };
        let has_left = || {
            case.left_unreleased()
                || (case.passes.0 == 0 && self.recent_departure_routing(&case.equipment).is_some())
                || self.refers_to_ended_visit(&case.equipment, case.individual_declarations())
                || self.refers_to_ended_visit(&case.equipment, added_declarations)
        };
        if let Some(cause) = cause.filter(|_| !case.is_exercise() && has_left()) {
            self.raise_late_alarm(position, no, &case.equipment.clone(), cause);
        }
    }

    pub(super) fn raise_late_alarm(
        &mut self,
        position: LogPosition,
        no: InspectionNo,
        equipment: &EquipmentId,
        cause: Detail,
    ) {
        let detail = detail!("late-after-exit", cause, container = equipment, inspection = no);
        let key = AlarmKey::Late(equipment.clone());
        self.raise_or_renew_alarm(key, position.entry, position.at, detail);
    }
}
