//! Applies targeting events to the ledger state.

use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{Digest, InspectionNo, ListName, RuleNo, Timestamp};
use portcullis_domain::image_review::ImageVerdict;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::{Controls, DailyCounts, Ground, Hold, Selection};
use portcullis_domain::targeting::{Action, ApprovalRequest, DrawKey, RuleRecord, WatchList};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::Cause;

use super::select::empty_selection;
use super::{CarriedSelection, SELECTION_CARRY_OVER_MS};
use crate::ledger::Ledger;

/// The maximum number of stored rules, including ended ones.
const STORED_RULES_MAX: usize = 1000;

impl Ledger {
    pub(in crate::ledger) fn evolve_targeting(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        let LogPosition { entry, at, .. } = position;
        let by = match actor {
            Actor::External { principal, .. } => Some(principal.clone()),
            Actor::Placed { .. } | Actor::Cluster => None,
        };
        let targeting = &mut self.targeting;
        match (&event, by) {
            (
                Event::Selected {
                    inspection,
                    equipment,
                    selection,
                    ..
                },
                _,
            ) => {
                self.count_selection(*inspection, selection, at);
                if selection.has_order() {
                    self.end_waiting_order(equipment);
                }
            }
            (Event::ScansOrdered { containers }, _) => self.store_orders(entry, containers),
            (Event::RuleAdded { rule, spec }, Some(by)) => {
                let ended = targeting
                    .rules
                    .iter()
                    .find(|(_, stored)| stored.has_ended(at))
                    .map(|(no, _)| *no);
                if let Some(oldest) = ended.filter(|_| targeting.rules.len() >= STORED_RULES_MAX) {
                    targeting.rules.remove(&oldest);
                }
                let record = RuleRecord {
                    spec: Arc::clone(spec),
                    by,
                    at,
                    retired: None,
                    hits: 0,
                    examined: 0,
                    finds: 0,
                };
                targeting.rules.insert(*rule, record);
            }
            (Event::RuleRetired { rule, .. }, _) => self.update_rule(*rule, |rule| rule.retired = Some(at)),
            (Event::ListImported { list }, Some(by)) => {
                let (name, list) = (list.name.clone(), list.clone());
                targeting.watch_lists.insert(name.clone(), WatchList { list, by, at });
                self.reinstate_cause(&Cause::List(name));
            }
            (Event::ListRemoved { name, .. }, _) => self.delete_watch_list(name),
            (Event::HoldPlaced { equipment, note, .. }, Some(by)) => {
                let note = *note;
                targeting
                    .holds
                    .insert(equipment.clone(), Arc::new(Hold { by, at, entry, note }));
            }
            (
                Event::ApprovalRequested {
                    equipment,
                    action,
                    reason,
                    ends,
                    ..
                },
                Some(by),
            ) => {
                let valid_requests = self.approval_requests();
                self.targeting.approval_requests = valid_requests
                    .map(|(action, stored)| (action.clone(), stored.clone()))
                    .collect();
                let request = ApprovalRequest {
                    equipment: equipment.clone(),
                    by,
                    reason: reason.clone(),
                    entry,
                    ends: *ends,
                };
                self.targeting.approval_requests.insert(action.clone(), request);
            }
            (Event::Approved { action, .. }, _) => {
                targeting.approval_requests.remove(action);
                match action {
                    Action::LiftHold { equipment } => self.end_hold(equipment),
                    Action::ReverseSeizure { inspection } => drop(self.authorized_removals.remove(inspection)),
                    Action::Waive { .. } | Action::DismissHit { .. } => {}
                }
            }
            (Event::ScanWaiverChanged { change, reason }, Some(by)) => {
                self.evolve_scan_waiver(entry, by, change, reason)
            }
            (Event::ScanWaived { .. } | Event::ScanWaiverRevoked { .. }, _) => {}
            (&Event::DrawKeySet { public, secret }, Some(by)) => {
                targeting.draw_key = Some(DrawKey { public, secret, entry });
                self.raise_or_renew_alarm(AlarmKey::Draw, entry, at, detail!("draw-key-ordered", entry));
                self.bar_from_acknowledging(AlarmKey::Draw, &[&by]);
            }
            (&Event::DrawKeySet { public, secret }, None) => {
                let replaced = targeting.draw_key.replace(DrawKey { public, secret, entry });
                if replaced.is_some() {
                    let detail = detail!("draw-key-replaced", entry);
                    self.raise_or_renew_alarm(AlarmKey::Draw, entry, at, detail);
                }
            }
            // These events come only from external commands, which always have a principal.
            (
                Event::RuleAdded { .. }
                | Event::ListImported { .. }
                | Event::HoldPlaced { .. }
                | Event::ScanWaiverChanged { .. }
                | Event::ApprovalRequested { .. },
                None,
            ) => {}
            (events_outside!(Targeting), _) => {}
        }
        if let Some(no) = event.subjects().inspections.first() {
            self.apply_to_inspection(position, *no, actor, event);
        }
    }

    pub(in crate::ledger) fn delete_watch_list(&mut self, name: &ListName) {
        self.targeting.watch_lists.remove(name);
        self.alarms.remove(&AlarmKey::List(name.clone()));
    }

    pub(super) fn update_rule(&mut self, no: RuleNo, change: impl FnOnce(&mut RuleRecord)) {
        if let Some(rule) = self.targeting.rules.get_mut(&no) {
            change(rule);
        }
    }

    /// Updates rule statistics and the scan budget for a selection. Must be called before the selection is stored on
    /// the inspection.
    fn count_selection(&mut self, no: InspectionNo, selection: &Selection, at: Timestamp) {
        let Some(case) = self.cases.get(no).filter(|case| !case.is_exercise()).cloned() else {
            return;
        };
        let has_find = case.targeting.examination_has_finds();
        let earlier = case.targeting.selection.as_deref();
        for rule in selection
            .rules()
            .filter(|rule| earlier.is_none_or(|previous| previous.rules().all(|old| old != *rule)))
        {
            self.update_rule(rule, |rule| {
                rule.hits += 1;
                rule.examined += u64::from(has_find.is_some());
                rule.finds += u64::from(has_find == Some(true));
            });
        }
        let carried = self
            .carried_selection(&case)
            .map(|previous| Arc::clone(&previous.selection));
        let already_counted = earlier
            .or(carried.as_deref())
            .filter(|previous| previous.draw.is_some());
        self.targeting.carried_selections.remove(&case.equipment);
        let policy = self.policies.active().and_then(|digest| self.policies.get(&digest));
        let selection_policy = policy.and_then(|policy| policy.selection.as_ref());
        let Some(selection_policy) = selection_policy.filter(|_| selection.draw.is_some()) else {
            return;
        };
        let targeting = &mut self.targeting;
        if DailyCounts::for_day(at).start != targeting.today.start {
            targeting.earlier_day = std::mem::replace(&mut targeting.today, DailyCounts::for_day(at));
        }
        match already_counted.map(Selection::budget_category) {
            None => {
                targeting
                    .budget
                    .record_container(selection_policy, selection.risk, selection.budget_category());
                targeting.today.containers += 1;
                targeting.today.budget_ppm += u64::from(selection_policy.budget_ppm);
            }
            // The container was counted before, but had no scan or examination then.
            Some(None) => targeting.budget.spend(selection.budget_category()),
            // The container's scan or examination was already charged to the budget.
            Some(Some(_)) => return,
        }
        targeting.today.add(selection);
    }

    /// Saves the selection of an inspection that is being withdrawn, for the container's next announcement to inherit.
    /// Also prunes expired selections.
    pub(in crate::ledger) fn carry_over_selection(&mut self, no: InspectionNo, at: Timestamp) {
        // A deliberate bug for mutation tests. Production builds omit this statement.
        mutant!(DrawsAgain, return);
        let case = self.cases.get(no).filter(|case| !case.is_exercise());
        let Some(case) = case else { return };
        // A scan's suspicion is inherited even if the container was never selected.
        let suspected = case.suspicion() > Tier::Release && !case.is_unidentified();
        let fallback_selection =
            self.policies
                .active()
                .filter(|_| suspected)
                .map(|policy| match self.carried_selection(case) {
                    Some(earlier) => Arc::clone(&earlier.selection),
                    None => Arc::new(empty_selection(policy)),
                });
        let Some(mut selection) = case.targeting.selection.clone().or(fallback_selection) else {
            return;
        };
        // Withdrawal must not clear anything: waived controls (`suspended`) and open disputes carry over too.
        let controls = &mut Arc::make_mut(&mut selection).controls;
        controls.add(&case.targeting.suspended);
        controls.examine |= case.suspicion() == Tier::Exam && case.targeting.examination_has_finds().is_none();
        controls.examine |= case.needs_follow_up(ImageVerdict::Suspicious);
        controls.scan |= case.needs_follow_up(ImageVerdict::Unreadable);
        if self.legacy_carry_over(case, &mut selection).is_none() {
            // A missing manifest or house bill needs no review, because the next announcement requires a manifest
            // anyway.
            Arc::make_mut(&mut selection).controls.review |= case
                .persistent_blockers()
                .any(|item| !matches!(item, Blocker::Manifest | Blocker::HouseBills));
            drop_dismissed_hits(case, &mut selection);
        }
        self.store_carried_selection(case.equipment.clone(), no, selection, at);
    }

    /// Adds `controls` to those that the container's next visit inherits.
    pub(in crate::ledger) fn carry_over_controls(
        &mut self,
        from: InspectionNo,
        equipment: &EquipmentId,
        controls: &Controls,
    ) {
        let (now, earlier) = (self.now, self.targeting.carried_selections.get_mut(equipment));
        if let Some(earlier) = earlier.filter(|earlier| now.millis_since(earlier.at) <= SELECTION_CARRY_OVER_MS) {
            Arc::make_mut(&mut earlier.selection).controls.add(controls);
        } else if let Some(mut selection) = self.policies.active().map(empty_selection) {
            selection.controls.add(controls);
            self.store_carried_selection(equipment.clone(), from, Arc::new(selection), now);
        }
    }

    fn store_carried_selection(
        &mut self,
        equipment: EquipmentId,
        inspection: InspectionNo,
        selection: Arc<Selection>,
        at: Timestamp,
    ) {
        let targeting = &mut self.targeting;
        let carried = CarriedSelection {
            inspection,
            selection,
            at,
        };
        targeting.carried_selections.insert(equipment.clone(), carried);
        targeting.withdrawals.push_back((at, equipment));
        while let Some((withdrawn_at, equipment)) = targeting.withdrawals.front()
            && at.millis_since(*withdrawn_at) > SELECTION_CARRY_OVER_MS
        {
            if targeting
                .carried_selections
                .get(equipment)
                .is_some_and(|item| item.at == *withdrawn_at)
            {
                targeting.carried_selections.remove(equipment);
            }
            targeting.withdrawals.pop_front();
        }
    }

    pub(in crate::ledger) fn end_hold(&mut self, equipment: &EquipmentId) {
        self.targeting.holds.remove(equipment);
    }

    /// Raises an alarm if the policy being activated selects fewer containers than before, so that one person cannot
    /// reduce controls unnoticed (invariant P15).
    pub(in crate::ledger) fn alert_if_coverage_drops(&mut self, position: LogPosition, policy: Digest, by: &Actor) {
        let Some(new) = self.policies.get(&policy).and_then(|policy| policy.selection.clone()) else {
            return;
        };
        let in_service = self.closed_count > 0 || self.cases.len() > 0;
        let scanned_all = in_service && self.policy().is_some_and(|(_, policy)| policy.selection.is_none());
        let lowers_coverage = self.targeting.last_selection_policy.as_ref().is_some_and(|old| {
            new.budget_ppm < old.budget_ppm
                || new.random_ppm() < old.random_ppm()
                || new.random_examination_ppm < old.random_examination_ppm
                || old.passive.iter().any(|sensor| !new.passive.contains(sensor))
        });
        self.targeting.last_selection_policy = Some(new);
        if scanned_all || lowers_coverage {
            let detail = detail!("draw-lowered", entry = position.entry);
            self.raise_or_renew_alarm(AlarmKey::Draw, position.entry, position.at, detail);
            if let Actor::External { principal, .. } = by {
                self.bar_from_acknowledging(AlarmKey::Draw, &[principal]);
            }
        }
    }
}

pub(in crate::ledger) fn drop_dismissed_hits(case: &Inspection, selection: &mut Arc<Selection>) {
    let is_dismissed =
        |ground: &Ground| matches!(ground, Ground::List(hit) if case.targeting.dismissed.contains(&hit.record));
    Arc::make_mut(selection).grounds.retain(|ground| !is_dismissed(ground));
}
