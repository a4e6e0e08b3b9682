//! Applies events to the state. This cannot fail: the event was validated when it was decided.
//!
//! Each area of the event table has its own function, in a submodule or next to the state that it changes. Those functions end their
//! match with `events_outside!` and never with a wildcard, so that an unhandled event is a compile error.

mod access;
mod alarm;
mod cluster;
mod drill;
mod lane;
mod policy;
mod retention;
mod ruling;
mod scan;
mod visit;

use super::Ledger;
use crate::base::id::{EntryNo, InspectionNo};
use crate::base::version::Rule;
use crate::log::event::{Actor, Event, Leaf, events_in};
use crate::log::transitions::Spot;
use crate::screening::drift::DriftAlarm;
use crate::screening::gate::Blocker;
use crate::screening::inspection::{Inspection, Stage};

impl Ledger {
    /// Applies an event, and returns the drift alarms that it raises. The caller logs each of those as an event of its own.
    pub(super) fn evolve(&mut self, entry: EntryNo, leaf: Leaf) -> Vec<DriftAlarm> {
        let Leaf {
            number,
            at,
            actor,
            event,
        } = leaf;
        let spot = Spot { entry, number, at };
        let candidate_check = super::scans::CandidateCheck::of(&event);
        let may_add_checks = matches!(
            event,
            Event::RecoveryStarted { .. }
                | Event::VersionActivated { .. }
                | Event::ScannerDefined { .. }
                | Event::ScannerInstalled { .. }
        );
        match event {
            events_in!(Cluster) => self.evolve_cluster(spot, actor, event),
            events_in!(Lane) => self.evolve_lane(spot, event),
            events_in!(Policy) => self.evolve_policy(spot, actor, event),
            events_in!(Visit) => self.evolve_visit(spot, actor, event),
            events_in!(Movement) => self.evolve_movement(spot, &actor, event),
            events_in!(Reconciliation) => self.evolve_reconciliation(spot, &actor, event),
            events_in!(Stop) => self.evolve_agency_hold(spot, &actor, event),
            events_in!(Scan) => return self.evolve_scan(spot, actor, event),
            events_in!(Scanner) => self.evolve_scanner(spot, &actor, event),
            Event::LaneAdvised { inspection, .. }
            | Event::ReferenceResultRecorded { inspection, .. }
            | Event::ObservationEnded { inspection, .. }
            | Event::RescanOrdered { inspection, .. }
            | Event::EvidenceCompleted { inspection, .. } => self.follow(spot, inspection, &actor, event),
            events_in!(ImageReview) => self.evolve_image_review(spot, &actor, event),
            events_in!(Recovery) => self.evolve_recovery(spot, &actor, event),
            events_in!(Ruling) => self.evolve_ruling(spot, actor, event),
            events_in!(Alarm) => self.evolve_alarm(spot, actor, event),
            events_in!(Retention) => self.evolve_retention(spot, actor, event),
            events_in!(Access) => self.evolve_access(spot, actor, event),
            events_in!(Drill) => self.evolve_drill(spot, actor, event),
            events_in!(LogKey) => self.evolve_log_keys(entry, &event),
            events_in!(Targeting) => self.evolve_targeting(spot, &actor, event),
            events_in!(Examination) => self.evolve_examination(spot, &actor, event),
            events_in!(Casework) => self.evolve_casework(spot, &actor, event),
            events_in!(Privacy) => self.evolve_privacy(entry, &event),
            events_in!(Rollout) => self.evolve_rollout(spot, actor, event),
            Event::SharingChanged { change } => self.evolve_sharing(change),
            Event::ShareQueried { share, identifiers, .. } => self.count_query(&share, identifiers, spot.at),
            Event::JobChanged { change } => self.evolve_job(spot, actor, change),
            Event::WebhookChanged { name, change } => self.evolve_webhook(spot, name, change),
            Event::WebhooksAdvanced { cursors } => self.evolve_webhook_cursors(cursors),
        }
        if may_add_checks {
            self.list_checks();
        }
        self.check_candidates(candidate_check);
        Vec::new()
    }

    /// Applies an event to an open inspection.
    pub(super) fn follow(&mut self, spot: Spot, no: InspectionNo, by: &Actor, event: Event) {
        let measured = matches!(
            event,
            Event::Concluded { .. } | Event::Observed { .. } | Event::EvidenceAfterConclusion { .. }
        );
        let ruled = matches!(event, Event::Adjudicated { .. } | Event::Ruled { .. });
        let emergency = matches!(event, Event::Ruled { first: None, .. }) && self.holds(Rule::ReleasesAreGated);
        self.note_clearance(spot, no, &event);
        self.note_late(spot, no, &event);
        self.recheck_reviews(no);
        self.track_load(no, &event);
        self.track_exit(no, &event);
        let may_void_permit = self.track_permit(no, &event);
        let may_add_bills = matches!(event, Event::Amended { .. } | Event::Moved { .. });
        let (mut find, mut revoked, mut overtaken, reconciles) = (None, None, false, self.reconciles());
        let is_hold = matches!(event, Event::HoldPlaced { .. } | Event::StopApplied { .. });
        self.cases.change(no, |case| {
            let is_cleared = |case: &Inspection| matches!(case.stage, Stage::Released | Stage::Observed);
            let (before, was_cleared) = (case.has_find(), is_cleared(case));
            let known = (reconciles && case.visit.permit.is_some()).then(|| Vec::from_iter(case.causes()));
            case.follow(spot, by, event);
            find = ((!before || may_add_bills) && case.has_find()).then(|| (case.clone(), !before));
            let is_routine =
                |blocker: Blocker| blocker.is_step() || matches!(blocker, Blocker::ImageReview | Blocker::Rescan);
            overtaken = known.is_some_and(|known| {
                case.causes()
                    .any(|cause| !is_routine(cause.0) && !known.contains(&cause))
            });
            if (was_cleared || is_hold) && !is_cleared(case) && !case.is_simulated() {
                revoked = Some((case.terminal.clone(), case.equipment.clone()));
            }
        });
        if let Some((terminal, equipment)) = revoked {
            self.expect_delivery(spot, &terminal, equipment);
        }
        if overtaken {
            self.overtake_permit(no);
        }
        if may_void_permit {
            self.note_voided_permit(no);
        }
        if ruled {
            self.accept_causes(no);
        }
        if let Some((case, is_new)) = find {
            self.note_find(spot, &case, is_new);
        }
        if measured {
            self.raise_radiation_alarm(spot, no);
        } else if emergency {
            self.keep_radiation_alarm(no, by);
        } else if ruled {
            self.settle_radiation_alarm(no);
        }
    }
}
