//! Applies events to the state. This cannot fail: the event was validated when it was decided.
//!
//! Events are grouped into areas, such as `Lane` or `Policy`. The pattern `events_in!` matches an area's events, and
//! `events_outside!` matches all others. Each area has its own function, in a submodule or next to the state that it
//! changes. Those functions end their match with `events_outside!` and never with a wildcard, so that an unhandled
//! event is a compile error.

mod access;
mod alarm;
mod cluster;
mod drill;
mod lane;
mod policy;
mod ruling;
mod scan;
mod visit;

use portcullis_domain::drift::DriftAlarm;
use portcullis_domain::event::{Actor, Event, Leaf, events_in};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use super::Ledger;

impl Ledger {
    /// Applies an event, and returns the drift alarms that it raises. The caller logs each of those as an event of its
    /// own.
    pub(super) fn evolve(&mut self, entry: EntryNo, leaf: Leaf) -> Vec<DriftAlarm> {
        let Leaf {
            number,
            at,
            actor,
            event,
            ..
        } = leaf;
        let position = LogPosition { entry, number, at };
        // Candidates are the containers that a scan without a valid container number may show.
        let candidate_check = super::scans::CandidateCheck::for_event(&event);
        let traffic_change = super::scans::TrafficChange::for_event(self, &event)
            .filter(|_| self.is_rule_active(Rule::PassesFollowVehicles));
        if self.is_rule_active(Rule::DoubtsSuspendReleases) {
            self.track_doubts(&event);
        }
        if self.awaits_missing_input() {
            self.track_waits(&event);
        }
        self.track_scan_waivers(&actor, &event);
        self.track_urgency(&actor, &event);
        if self.is_rule_active(Rule::WaiversCoverOneDevice) {
            self.track_waiver_interruptions(&event);
        }
        if self.is_rule_active(Rule::RevocationsAreBackedUp) {
            self.back_up_revocation(position, &actor, &event);
        }
        if self.is_rule_active(Rule::LanesArePlanned) {
            self.track_planning(&actor, &event);
        }
        let may_add_recovery_checks = matches!(
            event,
            Event::RecoveryStarted { .. }
                | Event::VersionActivated { .. }
                | Event::ScannerDefined { .. }
                | Event::ScannerInstalled { .. }
        );
        match event {
            events_in!(Cluster) => self.evolve_cluster(position, actor, event),
            events_in!(Lane) => self.evolve_lane(position, &actor, event),
            events_in!(Policy) => self.evolve_policy(position, actor, event),
            events_in!(Visit) => self.evolve_visit(position, actor, event),
            events_in!(Movement) => self.evolve_movement(position, &actor, event),
            events_in!(Reconciliation) => self.evolve_reconciliation(position, &actor, event),
            events_in!(Stop) => self.evolve_agency_hold(position, &actor, event),
            events_in!(Scan) => {
                let drift_alarms = self.evolve_scan(position, actor, event);
                self.update_concerns(position, traffic_change);
                return drift_alarms;
            }
            events_in!(Scanner) => self.evolve_scanner(position, &actor, event),
            Event::LaneAdvised { inspection, .. }
            | Event::CallUpWindowSet { inspection, .. }
            | Event::ReferenceResultRecorded { inspection, .. }
            | Event::ObservationEnded { inspection, .. }
            | Event::ChecksChanged { inspection, .. }
            | Event::RescanOrdered { inspection, .. }
            | Event::EvidenceCompleted { inspection, .. } => {
                self.apply_to_inspection(position, inspection, &actor, event)
            }
            events_in!(ImageReview) => self.evolve_image_review(position, &actor, event),
            events_in!(Recovery) => self.evolve_recovery(position, &actor, event),
            events_in!(Ruling) => self.evolve_ruling(position, actor, event),
            events_in!(Alarm) => self.evolve_alarm(position, actor, event),
            events_in!(Retention) => self.reading_storage.evolve(position, actor, event),
            events_in!(Access) => self.evolve_access(position, actor, event),
            events_in!(Drill) => drill::evolve(&mut self.drills, position, actor, event),
            events_in!(LogKey) => self.evolve_log_keys(entry, &event),
            events_in!(Targeting) => self.evolve_targeting(position, &actor, event),
            events_in!(Examination) => self.evolve_examination(position, &actor, event),
            events_in!(Casework) => self.evolve_casework(position, &actor, event),
            events_in!(Privacy) => self.evolve_privacy(entry, &event),
            events_in!(Rollout) => self.evolve_rollout(position, actor, event),
            Event::SharingChanged { change } => self.evolve_sharing(change),
            Event::ShareQueried { share, identifiers, .. } => self.record_share_query(&share, identifiers, position.at),
            Event::JobChanged { change } => self.evolve_job(position, actor, change),
            Event::WebhookChanged { name, change } => self.evolve_webhook(position, name, change),
            Event::WebhooksAdvanced { cursors } => self.evolve_webhook_cursors(cursors),
        }
        if may_add_recovery_checks && self.is_rule_active(Rule::RecoveryCoversScans) {
            self.add_missing_recovery_checks();
        }
        self.update_concerns(position, traffic_change);
        if self.is_rule_active(Rule::CandidatesAreStopped) {
            self.check_candidates(candidate_check);
        }
        Vec::new()
    }

    /// Applies an event to an open inspection.
    pub(super) fn apply_to_inspection(&mut self, position: LogPosition, no: InspectionNo, by: &Actor, event: Event) {
        let is_sensor_result = matches!(
            event,
            Event::Concluded { .. } | Event::Observed { .. } | Event::EvidenceAfterConclusion { .. }
        );
        let is_ruling = matches!(event, Event::Adjudicated { .. } | Event::Ruled { .. });
        let is_emergency_ruling =
            matches!(event, Event::Ruled { first: None, .. }) && self.is_rule_active(Rule::ReleasesAreGated);
        self.record_clearance_change(position, no, &event);
        if self.is_rule_active(Rule::ReleasesAreGated) {
            self.raise_if_late(position, no, &event);
        }
        self.recheck_reviews(no);
        if self.is_rule_active(Rule::ReleasesCoverOneLoad) {
            self.track_load(no, &event);
        }
        if self.is_rule_active(Rule::ExitsSpendReleases) {
            self.track_exit(no, &event);
        }
        let may_void_permit = self.track_permit(no, &event) && self.is_rule_active(Rule::ScansCancelPermits);
        let may_add_bills = matches!(event, Event::Amended { .. } | Event::Moved { .. });
        let adds_document = matches!(event, Event::Amended { .. } | Event::Reported { .. });
        let (mut case_with_find, mut hold_to_deliver, mut permit_superseded) = (None, None, false);
        let blockers_cancel_permits = self.is_rule_active(Rule::ReportsAreReconciled);
        let is_hold = matches!(event, Event::HoldPlaced { .. } | Event::StopApplied { .. });
        let removes_cause = matches!(event, Event::StopRemoved { .. } | Event::CauseRemoved { .. });
        let is_suspended = |case: &Inspection| case.lacks_due_check() || case.awaits_input();
        let was_suspended =
            (removes_cause && self.defers_release(no)) || self.cases.get(no).is_some_and(|case| is_suspended(case));
        let mut may_be_outdated = matches!(event, Event::Concluded { .. });
        let is_arrival = matches!(event, Event::Moved { .. });
        self.cases.update(no, |case| {
            let is_cleared = |case: &Inspection| matches!(case.stage, Stage::Released | Stage::Observed);
            let (had_find, was_cleared) = (case.has_find(), is_cleared(case));
            let previous_blockers =
                (blockers_cancel_permits && case.visit.permit.is_some()).then(|| Vec::from_iter(case.blocker_counts()));
            let load_since = case.visit.lane_work.load_since;
            case.apply_event_at(position, by, event);
            may_be_outdated |= case.visit.lane_work.load_since != load_since;
            case_with_find = ((!had_find || may_add_bills) && case.has_find()).then(|| (case.clone(), !had_find));
            let is_routine = |blocker: Blocker| {
                blocker.is_workflow_step()
                    || matches!(blocker, Blocker::ImageReview | Blocker::Rescan | Blocker::AwaitedInput)
            };
            // A new blocker cancels the container's permit to move, unless the blocker is routine.
            permit_superseded = previous_blockers.is_some_and(|previous_blockers| {
                case.blocker_counts()
                    .any(|blocker_count| !is_routine(blocker_count.0) && !previous_blockers.contains(&blocker_count))
            });
            if (was_cleared || is_hold) && !is_cleared(case) && !case.is_exercise() {
                hold_to_deliver = Some((case.terminal.clone(), case.equipment.clone()));
            }
        });
        if adds_document {
            self.register_bills(no);
        }
        if may_be_outdated {
            self.track_load_change(no, is_arrival);
        }
        self.track_due_checks(no, was_suspended);
        self.add_up_bill_masses(no);
        self.track_appearance(position, no);
        self.recheck_misread_passes(no);
        if let Some((terminal, equipment)) = hold_to_deliver {
            self.expect_delivery(position, &terminal, equipment);
        }
        if permit_superseded {
            self.queue_permit_cancellation(no);
        }
        if may_void_permit {
            self.cancel_permit_if_voided(no);
        }
        if is_ruling && self.is_rule_active(Rule::ReportsAreReconciled) {
            self.record_accepted_blockers(no);
        }
        if let Some((case, is_new)) = case_with_find.filter(|_| self.is_rule_active(Rule::VisitsAreTracked)) {
            self.register_find(position, &case, is_new);
        }
        if is_sensor_result && self.is_rule_active(Rule::RadiationRaisesAlarm) {
            self.raise_radiation_alarm(position, no);
        } else if is_emergency_ruling {
            self.require_radiation_alarm_acknowledgement(no, by);
        } else if is_ruling {
            self.resolve_radiation_alarm(no);
        }
    }
}
