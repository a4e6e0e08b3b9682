//! The freeze on releases after a restore from backup. Holds placed after the backup may be lost, so no container may
//! leave until two officers confirm the recovery. A former cluster that still runs lacks its successor's holds, so it
//! freezes too once they meet.
//!
//! Decisions continue during the freeze, so no decision has to be repeated afterwards. The freeze is just one more
//! condition that blocks a release. Clients see a cleared container as under review, because clients of version 0.4.0
//! would let it leave on the basis of its stage alone.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::Vector;
use portcullis_domain::alarm::{AlarmKey, RecoveryAlarm};
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{ClusterId, EntryNo, Epoch, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::recovery::{EPOCHS_PER_GENERATION, Entry, Lost, Recovery};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;
use portcullis_domain::visit::StopTarget;
use portcullis_domain::webhook::{Restore, Suspension, WebhookChange};

use super::validation::refuse;
use super::{Decision, Leaves, Ledger};

const SUCCESSOR_ENTRY: &str =
    "a restored cluster has replaced this one; stop one of the two, and to keep this one, place the other's holds here";

/// The parts of a freeze that depend on its cause.
struct FreezeStart {
    since: EntryNo,
    complete_until: Timestamp,
    generation: u64,
    /// Changes that the officers have to repeat.
    changes: Vec<Lost>,
    alarm: Detail,
}

impl Ledger {
    /// Returns whether releases are frozen. The freeze lasts from loading a restored state until two officers confirm
    /// the recovery.
    pub fn is_frozen(&self) -> bool {
        self.former_cluster.is_some() || self.recovery().is_some_and(|recovery| recovery.ended.is_none())
    }

    /// Returns whether clients must ignore a release in log entry `entry`, because releases are frozen now or the entry
    /// was written during the last freeze.
    pub fn is_frozen_at(&self, entry: EntryNo) -> bool {
        self.is_frozen()
            || self
                .recovery()
                .is_some_and(|recovery| recovery.since <= entry && Some(entry) < recovery.ended)
    }

    /// Returns whether only the freeze prevents a container at this stage from leaving.
    pub fn is_blocked_by_freeze(&self, stage: Stage) -> bool {
        matches!(stage, Stage::Released | Stage::Observed) && self.is_frozen()
    }

    /// Returns the stage reported to clients.
    pub fn stage_for_clients(&self, stage: Stage) -> Stage {
        if self.is_blocked_by_freeze(stage) {
            Stage::UnderReview
        } else {
            stage
        }
    }

    /// Returns the inspection as reported to clients. A freeze hides its clearance and any unused permit.
    pub fn inspection_for_clients<'a>(&self, case: &'a Inspection) -> Cow<'a, Inspection> {
        let mut shown = Cow::Borrowed(case);
        if self.is_blocked_by_freeze(case.stage) {
            shown.to_mut().stage = self.stage_for_clients(case.stage);
        }
        if self.is_frozen() && has_unused_permit(case) {
            shown.to_mut().visit.permit = None;
        }
        shown
    }

    /// Applies `stage_for_clients` to a response, which may have been cached by the former cluster.
    pub(super) fn outcome_for_clients(&self, mut outcome: Outcome) -> Outcome {
        if let Outcome::Applied(applied) = &mut outcome
            && let Answer::Announced { stage, .. } | Answer::Amended { stage, .. } = &mut applied.answer
        {
            *stage = self.stage_for_clients(*stage);
        }
        outcome
    }

    /// Formats a container's stage for refusals and alarms.
    pub(super) fn stage_text(&self, case: &Inspection) -> Detail {
        match self.is_blocked_by_freeze(case.stage) {
            true => detail!("stage-frozen"),
            false => case.stage.detail(),
        }
    }

    pub(super) fn check_not_frozen(&self) -> Result<(), Refusal> {
        if !self.is_frozen() {
            return Ok(());
        }
        let detail = Blocker::Frozen.detail();
        refuse(RefusalReason::ControlOutstanding, "", detail)
    }

    /// Returns whether the container's last report is a resent exit from before the restore, and no recovery entry
    /// lists the container as stopped.
    pub(super) fn left_before_restore(&self, case: &Inspection) -> bool {
        let bills = case.possible_bills();
        let targets_case = |entry: &Entry| match entry.lost.target() {
            Some(StopTarget::Container(equipment)) => equipment == case.equipment,
            Some(StopTarget::Bill(number)) => bills.iter().any(|bill| bill.is_compatible_with(&number)),
            None => false,
        };
        self.recovery()
            .zip(case.reports.last())
            .is_some_and(|(recovery, last)| {
                last.report.kind.is_exit()
                    && last.at == self.now
                    && last.report.moved_at().is_some_and(|at| at < recovery.at)
                    && !recovery.entries.iter().any(targets_case)
            })
    }

    /// Raises a single shared alarm for exits from before the restore, because there may be a day's worth of them.
    pub(super) fn raise_frozen_exit_alarm(&mut self, position: LogPosition, equipment: &EquipmentId) {
        if self.is_frozen() {
            let detail = detail!("exit-before-restore", container = equipment);
            self.raise_or_renew_alarm(
                AlarmKey::Recovery(RecoveryAlarm::Exits),
                position.entry,
                position.at,
                detail,
            );
        }
    }

    /// Returns the epoch for a new placement. It exceeds all epochs of former clusters, even though their command
    /// numbers were higher, so that barriers accept orders only from this cluster.
    pub(super) fn next_epoch(&self) -> Epoch {
        Epoch(
            self.generation()
                .saturating_mul(EPOCHS_PER_GENERATION)
                .saturating_add(self.command_no.0),
        )
    }

    fn generation(&self) -> u64 {
        self.recovery().map_or(0, |recovery| recovery.generation)
    }

    /// Returns the clusters that this cluster was restored from, oldest first, each with its number of retained entries
    /// and the time of the restore.
    pub fn former_clusters(&self) -> impl Iterator<Item = (ClusterId, u64, Timestamp)> {
        self.webhooks
            .restores
            .iter()
            .map(|restore| (restore.former, restore.entry.0, restore.at))
    }

    /// Restores and freezes in a single command, so that no reader observes the new cluster unfrozen.
    pub(super) fn restore_frozen(
        &mut self,
        cluster: ClusterId,
        former: ClusterId,
        restored_until: Timestamp,
        leaves: &mut Leaves,
    ) -> Outcome {
        let (size, root) = (self.log.size(), self.log.root());
        let restored = self.decide_cluster(&ClusterCommand::Restore {
            cluster,
            former,
            size,
            root,
        });
        let outcome = self.apply_decision(Actor::Cluster, restored, leaves);
        if outcome.refusal().is_none() {
            let upgrade = self.finish_upgrade(Rule::RestoresFreeze.since());
            for decision in [
                upgrade,
                Decision::event(Event::RecoveryStarted {
                    former,
                    size,
                    until: restored_until,
                }),
            ] {
                self.advance_command_number();
                self.apply_decision(Actor::Cluster, decision, leaves);
            }
        }
        outcome
    }

    /// Returns whether releases are frozen because this cluster has met its successor.
    pub fn is_frozen_for_successor(&self) -> bool {
        let restored_at_entry = self.webhooks.restores.back().map(|restore| restore.entry);
        self.recovery()
            .is_some_and(|recovery| recovery.ended.is_none() && Some(recovery.since) != restored_at_entry)
    }

    pub(super) fn decide_freeze_for_successor(&self, replaced_at: Timestamp) -> Result<Decision, Refusal> {
        match self.cluster.filter(|_| !self.is_frozen_for_successor()) {
            Some(former) => Decision::event(Event::RecoveryStarted {
                former,
                size: 0,
                until: replaced_at.min(self.now),
            }),
            None => Decision::no_change(Answer::Done),
        }
    }

    /// Refuses to end the freeze while a running node still meets the other cluster.
    pub(super) fn check_successor_stopped(&self) -> Result<(), Refusal> {
        let mut nodes = self.nodes().filter(|_| self.is_frozen_for_successor());
        match nodes.find(|(node, record)| record.up && self.alarms.is_raised(&AlarmKey::Split(*node))) {
            Some((node, _)) => refuse(RefusalReason::WrongStage, "", detail!("recovery-successor-runs", node)),
            None => Ok(()),
        }
    }

    pub(super) fn freeze_for_successor(&mut self, position: LogPosition, replaced_at: Timestamp) {
        let start = FreezeStart {
            since: position.entry,
            complete_until: replaced_at,
            // Barriers must go on preferring the successor's orders.
            generation: self.generation(),
            changes: vec![Lost::Change(SUCCESSOR_ENTRY.to_owned())],
            alarm: detail!("recovery-replaced"),
        };
        self.freeze(position, start);
    }

    /// `since` is the first log entry after the backup, and `restored_until` is the time of the backup's last entry.
    pub(super) fn freeze_after_restore(
        &mut self,
        position: LogPosition,
        former: ClusterId,
        since: EntryNo,
        restored_until: Timestamp,
    ) {
        // Before cluster version 3, applying the restore event does not record the restore.
        if self.webhooks.restores.back().is_none_or(|last| last.entry != since) {
            self.webhooks.restores.push_back(Restore {
                entry: since,
                at: position.at,
                former,
            });
        }
        let start = FreezeStart {
            since,
            complete_until: restored_until,
            // The minute of the restore, which forms the leading digits of this cluster's epochs.
            generation: (position.at.0 / 60_000).max(self.generation() + 1),
            changes: self.users_to_review(),
            alarm: detail!("recovery-frozen"),
        };
        self.freeze(position, start);
    }

    /// Starts the freeze and lists what may have been lost.
    fn freeze(&mut self, position: LogPosition, start: FreezeStart) {
        let real_cases = self.cases.iter_from(InspectionNo(0)).filter(|case| !case.is_exercise());
        let terminals = BTreeSet::from_iter(
            real_cases
                .map(|case| &case.terminal)
                .chain(self.terminals_with_gateway()),
        );
        let mut detected_losses = Vec::from_iter(terminals.into_iter().cloned().map(Lost::Gateway));
        detected_losses.extend(self.webhooks.by_name.keys().cloned().map(Lost::Webhook));
        detected_losses.extend(start.changes);
        let cases_with_permit = self
            .cases
            .iter_from(InspectionNo(0))
            .filter(|case| has_unused_permit(case));
        for case in Vec::from_iter(cases_with_permit.cloned()) {
            self.queue_permit_cancellation(case.no);
            let description = format!(
                "the permit to move {} is cancelled; issue it again after the confirmation",
                case.equipment
            );
            detected_losses.push(Lost::Change(description));
        }
        let previous_recovery = self.recovery.take();
        let unconfirmed = previous_recovery.as_ref().filter(|recovery| recovery.ended.is_none());
        let mut entries = unconfirmed.map(|recovery| recovery.entries.clone()).unwrap_or_default();
        let mut checks = unconfirmed.and_then(|recovery| recovery.checks.clone());
        if let Some(checks) = &mut checks {
            checks.caught_up.clear();
        }
        detected_losses.retain(|lost| entries.iter().all(|entry| entry.lost != *lost));
        entries.extend(detected_losses.into_iter().map(|lost| Entry { lost, by: None }));
        self.recovery = Some(Arc::new(Recovery {
            since: start.since,
            at: position.at,
            restored_until: start.complete_until,
            ended: None,
            reporters: Vector::new(),
            entries,
            checks,
            reported: Vector::new(),
            confirmations: Vector::new(),
            generation: start.generation,
        }));
        let alarm = AlarmKey::Recovery(RecoveryAlarm::Frozen);
        self.alarms.remove(&alarm);
        self.raise_or_renew_alarm(alarm, position.entry, position.at, start.alarm);
        self.queue_freeze_events();
    }

    pub(super) fn unfreeze(&mut self, position: LogPosition) {
        self.resume_mail();
        self.alarms.remove(&AlarmKey::Recovery(RecoveryAlarm::Frozen));
        for (name, webhook) in self.webhooks.by_name.clone() {
            if webhook.suspended == Some(Suspension::Restored) {
                self.evolve_webhook(position, name, WebhookChange::Replayed { from: webhook.cursor });
            }
        }
        self.queue_freeze_events();
    }

    /// Queues a suspension or resumption event for each cleared container, so that clients which follow events need no
    /// special handling of the freeze.
    fn queue_freeze_events(&mut self) {
        let all = self.cases.iter_from(InspectionNo(0));
        let cleared = all.filter(|case| case.stage == Stage::Observed || self.is_released(case));
        self.unlogged_release_changes = cleared.map(|case| case.no).collect();
    }

    pub(super) fn next_freeze_event(&self) -> Option<Event> {
        let case = self.cases.get(*self.unlogged_release_changes.get_min()?)?;
        let (inspection, equipment, observed) = (case.no, case.equipment.clone(), case.stage == Stage::Observed);
        Some(match self.is_frozen() {
            true => Event::ReleaseSuspended { inspection, equipment },
            false => Event::ReleaseResumed {
                inspection,
                equipment,
                observed,
            },
        })
    }
}

fn has_unused_permit(case: &Inspection) -> bool {
    case.visit.permit.is_some() && !case.visit.is_in_transit()
}
