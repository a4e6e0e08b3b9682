//! Applies rollout events to the ledger state.

use std::sync::Arc;

use portcullis_domain::alarm::{AlarmKey, RolloutAlarm};
use portcullis_domain::detail::Detail;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::rollout::{Comparison, Evaluation, Side};
use portcullis_domain::transitions::LogPosition;

use super::{Candidate, Ending, Run};
use crate::ledger::{Activation, Ledger};

/// At this limit, a new proposal evicts the oldest candidate that is not running.
const CANDIDATES_MAX: usize = 64;

impl Ledger {
    pub(in crate::ledger) fn evolve_rollout(&mut self, position: LogPosition, actor: Actor, event: Event) {
        match event {
            Event::LaneModeSet {
                lane,
                observe_only: true,
                reason,
            } => {
                self.rollout.observing.insert(lane, position.entry);
                if self.closed_count > 0 || self.cases.len() > 0 {
                    let action = detail!("rollout-lane-observing", lane, reason);
                    self.raise_alarm_for_action(AlarmKey::Observing(lane), position, &actor, &action);
                }
            }
            Event::LaneModeSet { lane, .. } => drop(self.rollout.observing.remove(&lane)),
            Event::PolicyProposed { policy, evaluation } => self.store_candidate(position, policy, evaluation),
            Event::PolicyApproved { policy, reason } => {
                let Actor::External { principal, .. } = &actor else {
                    return;
                };
                // The origins are all identities that could have acted under the approver's name.
                let origins = self.origins_of(principal);
                if let Some(candidate) = self.rollout.candidates.get_mut(&policy) {
                    candidate
                        .approvals
                        .push((Activation::at(position, actor, reason), origins));
                }
            }
            Event::FairnessChecked { policy, check } => {
                if let Some(candidate) = self.rollout.candidates.get_mut(&policy) {
                    candidate.fairness = Some(check);
                }
            }
            Event::RolloutRequirementsSet { requirements, reason } => {
                let old_requirements = std::mem::replace(&mut self.rollout.requirements, requirements);
                // Messages and alarms call the requirements for activating a policy "checkpoints".
                if requirements.is_weaker_than(&old_requirements) {
                    let action = detail!("rollout-checkpoints-lowered", reason);
                    self.raise_alarm_for_action(
                        AlarmKey::Rollout(RolloutAlarm::Checkpoints),
                        position,
                        &actor,
                        &action,
                    );
                }
            }
            Event::RolloutStarted { policy, canary, reason } => {
                let started = Activation::at(position, actor, reason);
                self.end_run(Ending::Stopped, &started);
                self.rollout.run = Some(Run {
                    policy,
                    canary,
                    started,
                    ended: None,
                    cursor: position.entry,
                    tally: Default::default(),
                    hold_rate_test: Default::default(),
                    consecutive_unassessed: 0,
                });
            }
            Event::RolloutStopped { policy, reason } if actor == Actor::Cluster => {
                self.end_canary(position, policy, Ending::Stopped, reason);
            }
            Event::RolloutStopped { reason, .. } => {
                self.end_run(Ending::Stopped, &Activation::at(position, actor, reason))
            }
            Event::ShadowCompared { comparisons, .. } => {
                comparisons.iter().for_each(|item| self.tally_comparison(item))
            }
            Event::CanaryAssessed { ref comparison, .. } => {
                self.tally_comparison(comparison);
                self.apply_to_inspection(position, comparison.inspection, &actor, event);
            }
            Event::CanaryRolledBack {
                policy,
                side,
                held,
                containers,
            } => self.roll_back(position, policy, side, (held, containers)),
            events_outside!(Rollout) => {}
        }
    }

    /// Raises an alarm that the person who caused it cannot close.
    pub(in crate::ledger) fn raise_alarm_for_action(
        &mut self,
        key: AlarmKey,
        position: LogPosition,
        actor: &Actor,
        action: &Detail,
    ) {
        if let Actor::External { principal, .. } = actor {
            self.remove_alarm_before_v4(&key);
            self.raise_or_renew_alarm(
                key.clone(),
                position.entry,
                position.at,
                detail!("rollout-safeguard-lowered", principal, action),
            );
            self.bar_from_acknowledging(key, &[principal]);
        }
    }

    fn store_candidate(&mut self, position: LogPosition, policy: Arc<Policy>, evaluation: Option<Evaluation>) {
        let digest = self.policies.add(policy);
        let running = self.rollout.running().map(|run| run.policy);
        let candidates = &mut self.rollout.candidates;
        let previous = candidates.remove(&digest);
        let idle = candidates.iter().filter(|(digest, _)| Some(**digest) != running);
        let oldest = idle.min_by_key(|(_, stored)| stored.entry).map(|(digest, _)| *digest);
        if let Some(oldest) = oldest.filter(|_| candidates.len() >= CANDIDATES_MAX) {
            candidates.remove(&oldest);
        }
        let candidate = Candidate {
            entry: position.entry,
            evaluation,
            shadow_ms: previous.as_ref().map_or(0, |stored| stored.shadow_ms),
            shadow_containers: previous.as_ref().map_or(0, |stored| stored.shadow_containers),
            fairness: previous.and_then(|stored| stored.fairness),
            // Earlier approvals applied to a different evaluation.
            approvals: Vec::new(),
        };
        candidates.insert(digest, candidate);
    }

    fn tally_comparison(&mut self, comparison: &Comparison) {
        let Some(run) = &mut self.rollout.run else { return };
        run.tally.add(comparison);
        run.consecutive_unassessed = 0;
        match (&run.canary, comparison.candidate) {
            (Some(canary), Some(tier)) => run.hold_rate_test.observe(canary.band, tier > Tier::Release),
            (Some(_), None) => {}
            (None, tier) => {
                run.cursor.0 = comparison.entry.0 + 1;
                if let Some(candidate) = self.rollout.candidates.get_mut(&run.policy) {
                    candidate.shadow_containers += u64::from(tier.is_some());
                }
            }
        }
    }

    /// Updates the run's counters if a canary container is being concluded without an assessment.
    pub(in crate::ledger) fn count_if_unassessed(&mut self, no: InspectionNo) {
        if self.rollout.running().is_some()
            && self
                .cases
                .get(no)
                .is_some_and(|case| self.awaits_canary_assessment(case))
            && let Some(run) = &mut self.rollout.run
        {
            run.tally.skipped += 1;
            run.consecutive_unassessed += 1;
        }
    }

    /// Ends a canary whose hold rate has left the allowed band. `side` says whether the rate is above or below the
    /// band.
    fn roll_back(&mut self, position: LogPosition, policy: Digest, side: Side, (held, containers): (u64, u64)) {
        let Some(canary) = self.rollout.running().and_then(|run| run.canary.as_ref()) else {
            return;
        };
        let reason = format!(
            "it held {held} of {containers} containers, and its hold rate is {} the band of {}",
            side.as_str(),
            canary.band
        );
        self.end_canary(position, policy, Ending::RolledBack(side), reason);
    }

    fn end_canary(&mut self, position: LogPosition, policy: Digest, end_reason: Ending, reason: String) {
        let name = self.policies.get(&policy).map_or("", |policy| &policy.name);
        let detail = detail!("canary-rolled-back", name, reason);
        let key = AlarmKey::Rollout(RolloutAlarm::Canary);
        self.remove_alarm_before_v4(&key);
        self.raise_or_renew_alarm(key, position.entry, position.at, detail);
        self.end_run(end_reason, &Activation::at(position, Actor::Cluster, reason));
        if let Some(candidate) = self.rollout.candidates.get_mut(&policy) {
            candidate.approvals.clear();
        }
    }

    /// Ends the active run when a policy is activated, and discards that policy's progress as a candidate.
    pub(in crate::ledger) fn end_rollout(&mut self, activated: Digest, activation: &Activation) {
        let end_reason = match self.rollout.running() {
            Some(run) if run.policy == activated => Ending::Activated,
            _ => Ending::Superseded,
        };
        self.end_run(end_reason, activation);
        self.rollout.candidates.remove(&activated);
    }

    fn end_run(&mut self, end_reason: Ending, ended_by: &Activation) {
        let Some(policy) = self.rollout.running().map(|run| run.policy) else {
            return;
        };
        let shadow_ms = self.rollout.shadow_ms(&policy, ended_by.at);
        if let Some(candidate) = self.rollout.candidates.get_mut(&policy) {
            candidate.shadow_ms = shadow_ms;
        }
        if let Some(run) = &mut self.rollout.run {
            run.ended = Some((end_reason, ended_by.clone()));
        }
    }
}
