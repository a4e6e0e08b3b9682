//! Decides scan waivers, and releases the containers that they cover. Each release is a follow-up event of the command
//! that left the container waiting only for its scan.

mod interruptions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use portcullis_domain::checks::{Check, CheckKind, CheckState, Measurements, NotMadeReason};
use portcullis_domain::codec::canonical;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::evidence::Modality;
use portcullis_domain::fusion::FusionRule;
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{EntryNo, InspectionNo, Principal, TerminalId};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::ruling::PENDING_RULING_TTL_MS;
use portcullis_domain::scan_waiver::{CONTAINERS_MAX, HOURS_MAX, ScanWaiver, WaivedScan, WaiverChange, WaiverTerms};
use portcullis_domain::selection::{Ground, Selection};
use portcullis_domain::visit::Agency;

use self::interruptions::Interruptions;
use super::validation::{check_reason, refuse};
use super::{Decision, Ledger};

/// The maximum number of proposed and active waivers.
const WAIVERS_MAX: usize = 32;
const HOUR_MS: u64 = 3_600_000;

/// Empty before cluster version 7. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct ScanWaivers {
    by_id: OrdMap<EntryNo, Arc<ScanWaiver>>,
    /// The inspections that may need a follow-up event. Empty between commands.
    to_recheck: OrdSet<InspectionNo>,
    /// Has its own section in a snapshot.
    pub(super) interruptions: Interruptions,
}

canonical!(struct ScanWaivers { by_id } besides { to_recheck, interruptions });

impl ScanWaivers {
    fn update(&mut self, id: EntryNo, change: impl FnOnce(&mut ScanWaiver)) {
        if let Some(waiver) = self.by_id.get_mut(&id) {
            change(Arc::make_mut(waiver));
        }
    }

    fn update_all(&mut self, change: impl Fn(&mut ScanWaiver)) {
        for id in Vec::from_iter(self.by_id.keys().copied()) {
            self.update(id, &change);
        }
    }
}

impl Ledger {
    /// Returns the waivers, oldest first. An ended one is retained at least until its containers have left.
    pub fn scan_waivers(&self) -> impl Iterator<Item = (EntryNo, &ScanWaiver)> {
        self.scan_waivers.by_id.iter().map(|(id, waiver)| (*id, &**waiver))
    }

    /// Counts the open visits whose scan each waiver has replaced, including those whose release is suspended.
    pub fn waived_scan_counts(&self) -> BTreeMap<EntryNo, u32> {
        let mut counts = BTreeMap::new();
        for case in self.cases.iter_from(InspectionNo(0)) {
            let suspended = self.scan_waivers.interruptions.suspended_waiver(case.no);
            let suspended = suspended.filter(|id| case.stage != Stage::Released && !self.is_waiver_void(*id, case));
            if let Some(id) = case.waived_scan().map(|waived| waived.waiver).or(suspended) {
                *counts.entry(id).or_default() += 1;
            }
        }
        counts
    }

    /// Returns the terms of the waiver that `change` refers to, if it is known.
    pub fn waiver_terms<'a>(&'a self, change: &'a WaiverChange) -> Option<&'a WaiverTerms> {
        match change {
            WaiverChange::Propose(terms) => Some(terms),
            WaiverChange::Confirm(id) | WaiverChange::End(id) | WaiverChange::Revoke(id) => {
                Some(&self.scan_waivers.by_id.get(id)?.terms)
            }
        }
    }

    pub(super) fn change_scan_waiver(
        &self,
        by: &Principal,
        change: WaiverChange,
        reason: String,
    ) -> Result<Decision, Refusal> {
        self.check_agency(by, Agency::Customs)?;
        check_reason(&reason)?;
        let find = |id: &EntryNo| match self.scan_waivers.by_id.get(id) {
            Some(waiver) => Ok(waiver),
            None => refuse(
                RefusalReason::WrongStage,
                "waiver",
                detail!("scan-waiver-unknown", waiver = id.0),
            ),
        };
        match &change {
            WaiverChange::Propose(terms) => self.check_waiver_terms(terms)?,
            WaiverChange::Confirm(id) => {
                let waiver = find(id)?;
                if waiver.has_ended(self.now) {
                    return refuse(
                        RefusalReason::WrongStage,
                        "waiver",
                        detail!("scan-waiver-ended", waiver = id.0),
                    );
                } else if waiver.proposed_by == *by {
                    return refuse(
                        RefusalReason::OwnRuling,
                        "context.principal",
                        detail!("scan-waiver-own"),
                    );
                }
                self.check_two_people(&waiver.proposed_by, by)?;
                if waiver.confirmed_by.is_some() {
                    return Decision::no_change(Answer::Done);
                }
            }
            WaiverChange::End(id) if find(id)?.has_ended(self.now) => return Decision::no_change(Answer::Done),
            WaiverChange::Revoke(id) if find(id)?.revoked => return Decision::no_change(Answer::Done),
            WaiverChange::End(_) | WaiverChange::Revoke(_) => {}
        }
        Decision::event(Event::ScanWaiverChanged { change, reason })
    }

    fn check_waiver_terms(&self, terms: &WaiverTerms) -> Result<(), Refusal> {
        let invalid = |field, detail| refuse(RefusalReason::InvalidArgument, field, detail);
        let terminal = &terms.terminal;
        if !(1..=HOURS_MAX).contains(&terms.hours) {
            return invalid("hours", detail!("scan-waiver-hours", max = HOURS_MAX));
        } else if terms
            .containers
            .as_ref()
            .is_some_and(|list| !(1..=CONTAINERS_MAX).contains(&list.len()))
        {
            return invalid(
                "equipment_ids",
                detail!("scan-waiver-list-length", max = CONTAINERS_MAX),
            );
        } else if self.lanes.values().all(|lane| lane.spec.terminal != *terminal)
            && self.cases_at(terminal).next().is_none()
        {
            return invalid("terminal", detail!("scan-waiver-terminal-unknown", terminal));
        } else if self
            .scan_waivers()
            .filter(|(_, waiver)| !waiver.has_ended(self.now))
            .count()
            >= WAIVERS_MAX
        {
            return refuse(
                RefusalReason::TooMany,
                "",
                detail!("scan-waivers-limit", max = WAIVERS_MAX),
            );
        }
        for container in terms.containers.iter().flatten() {
            if self
                .open_inspection(container)
                .is_none_or(|case| case.terminal != *terminal)
            {
                let detail = detail!("scan-waiver-container-unknown", container, terminal);
                return refuse(RefusalReason::UnknownContainer, "equipment_ids", detail);
            }
        }
        Ok(())
    }

    /// Whether an existing list, or a waiver for the whole terminal, could replace the container's outstanding scan. A
    /// referral prevents that, so it is recorded although the scan is already required.
    pub(super) fn is_scan_waivable_ungated(&self, case: &Inspection) -> bool {
        let is_listed = self.scan_waivers().any(|(_, waiver)| waiver.visits.contains(&case.no));
        // A referral would void an image that has already arrived, and no waiver replaces that one.
        (case.is_before_pass() || case.stage.lane().is_some())
            && !has_usable_image(case)
            && (is_listed || case.targeting.selection.as_deref().is_none_or(Selection::is_routine))
    }

    fn cases_at(&self, terminal: &TerminalId) -> impl Iterator<Item = &Arc<Inspection>> {
        self.cases
            .iter_from(InspectionNo(0))
            .filter(move |case| case.terminal == *terminal)
    }

    pub(super) fn evolve_scan_waiver(&mut self, entry: EntryNo, by: Principal, change: &WaiverChange, reason: &str) {
        let now = self.now;
        match change {
            WaiverChange::Propose(terms) => {
                let listed = terms.containers.iter().flatten();
                let waiver = ScanWaiver {
                    terms: terms.clone(),
                    proposed_by: by,
                    reason: reason.to_owned(),
                    confirmed_by: None,
                    ends: now.plus_millis(PENDING_RULING_TTL_MS),
                    ended: false,
                    revoked: false,
                    visits: listed
                        .filter_map(|container| Some(self.open_inspection(container)?.no))
                        .collect(),
                };
                let in_use = self.waived_scan_counts();
                let earlier = std::mem::take(&mut self.scan_waivers.by_id).into_iter();
                let retained = earlier.filter(|(id, waiver)| !waiver.has_ended(now) || in_use.contains_key(id));
                self.scan_waivers.by_id = retained.chain([(entry, Arc::new(waiver))]).collect();
                let oldest = self.scan_waivers.by_id.get_min().map_or(entry, |(id, _)| *id);
                self.scan_waivers.interruptions.forget_orders_before(oldest);
            }
            WaiverChange::Confirm(id) => self.scan_waivers.update(*id, |waiver| {
                waiver.confirmed_by = Some(by);
                waiver.ends = now.plus_millis(u64::from(waiver.terms.hours) * HOUR_MS);
            }),
            WaiverChange::End(id) | WaiverChange::Revoke(id) => self.scan_waivers.update(*id, |waiver| {
                waiver.end(now);
                waiver.revoked |= matches!(change, WaiverChange::Revoke(_));
            }),
        }
        if let (WaiverChange::Confirm(_) | WaiverChange::Revoke(_), Some(terms)) = (change, self.waiver_terms(change)) {
            let affected = Vec::from_iter(self.cases_at(&terms.terminal).map(|case| case.no));
            self.scan_waivers.to_recheck.extend(affected);
        }
    }

    /// Queues the inspections of `event` for [`Self::next_waiver_event`], and applies its effect on the waivers.
    pub(super) fn track_scan_waivers(&mut self, actor: &Actor, event: &Event) {
        let (waivers, now) = (&mut self.scan_waivers, self.now);
        if waivers.by_id.is_empty() {
            return;
        }
        waivers.to_recheck.extend(event.subjects().inspections);
        match event {
            // The end of a waiver may be among the entries that the restore has lost.
            Event::Restored { .. } => waivers.update_all(|waiver| waiver.end(now)),
            Event::Selected {
                inspection, selection, ..
            } => {
                let case = self.cases.get(*inspection);
                let earlier = case.and_then(|case| case.targeting.selection.as_deref());
                let is_new_suspicion = |ground: &Ground| {
                    !ground.is_routine() && earlier.is_none_or(|earlier| !earlier.grounds.contains(ground))
                };
                // The officers who signed a list did not know of this referral or suspicion.
                if matches!(actor, Actor::External { .. }) || selection.grounds.iter().any(is_new_suspicion) {
                    waivers.update_all(|waiver| waiver.visits.retain(|no| no != inspection));
                }
            }
            _ => {}
        }
    }

    /// Returns the next release or revocation. It is logged after all events that could block the container.
    pub(super) fn next_waiver_event(&mut self) -> Option<Event> {
        self.update_unowned_alarms();
        while let Some(&no) = self.scan_waivers.to_recheck.get_min() {
            let event = self.cases.get(no).and_then(|case| self.waiver_event(case));
            if event.is_some() {
                return event;
            }
            self.scan_waivers.to_recheck.remove(&no);
        }
        self.next_sweep_event()
    }

    fn waiver_event(&self, case: &Inspection) -> Option<Event> {
        match case.waived_scan() {
            Some(waived) => self.waiver_revocation(case, waived.waiver),
            None if matches!(case.stage, Stage::Queued | Stage::UnderReview) => self.waiver_release(case),
            None => None,
        }
    }

    /// Whether a waiver applies to the container now. A suspended release returns even if its waiver has since ended.
    fn is_covered_by_waiver(&self, id: EntryNo, waiver: &ScanWaiver, case: &Inspection) -> bool {
        let is_suspended = self.scan_waivers.interruptions.suspended_waiver(case.no) == Some(id);
        let is_in_force = is_suspended || (waiver.confirmed_by.is_some() && !waiver.has_ended(self.now));
        if !is_in_force || self.is_waiver_void(id, case) {
            return false;
        }
        match waiver.terms.containers {
            // The officers who sign a list vouch for the arrival, which some terminals never report.
            Some(_) => waiver.visits.contains(&case.no),
            None => {
                case.targeting.selection.as_deref().is_none_or(Selection::is_routine)
                    && (is_suspended
                        || self
                            .legacy_counts_as_arrived()
                            .unwrap_or_else(|| case.was_physically_present()))
            }
        }
    }

    /// Whether the X-ray is not due for a container on a lane. Cargo that needs no scan profits from any waiver.
    pub(super) fn is_x_ray_waived_for(&self, case: &Inspection) -> bool {
        let selection = case.targeting.selection.as_deref();
        self.scan_waivers().any(|(id, waiver)| {
            let covers = match waiver.terms.containers {
                Some(_) => waiver.visits.contains(&case.no),
                None => selection.is_none_or(Selection::is_routine),
            };
            let is_in_force = waiver.confirmed_by.is_some() && !waiver.has_ended(self.now);
            is_in_force
                && !self.is_waiver_void(id, case)
                && (covers || selection.is_some_and(|item| !item.controls.scan))
        })
    }

    /// Whether the waiver is revoked, is for another terminal, or precedes an order for the container's scan.
    fn is_waiver_void(&self, id: EntryNo, case: &Inspection) -> bool {
        self.scan_waivers.by_id.get(&id).is_some_and(|waiver| {
            waiver.revoked
                || waiver.terms.terminal != case.terminal
                || self.scan_waivers.interruptions.is_ordered_since(id, case)
        })
    }

    /// Queues a visit whose release under a waiver may have been put off.
    pub(super) fn recheck_waivers(&mut self, no: InspectionNo) {
        if !self.scan_waivers.by_id.is_empty() {
            self.scan_waivers.to_recheck.insert(no);
        }
    }

    fn waiver_release(&self, case: &Inspection) -> Option<Event> {
        let (id, waiver) = self
            .scan_waivers()
            .find(|(id, waiver)| self.is_covered_by_waiver(*id, waiver, case))?;
        if self.scan_waivers.interruptions.has_unowned_alarm(&case.terminal)
            || self.awaits_lane_actor(case.no)
            || self.is_satisfied_by_scans(case)
        {
            return None;
        }
        let mut sensors = self.waivable_sensors(case)?;
        sensors.extend(
            self.legacy_bypassed_sensors()
                .unwrap_or_else(|| self.bypassed_sensors(case)),
        );
        Some(Event::ScanWaived {
            inspection: case.no,
            equipment: case.equipment.clone(),
            waived: Arc::new(WaivedScan {
                sensors,
                waiver: id,
                proposed_by: waiver.proposed_by.clone(),
                confirmed_by: waiver.confirmed_by.clone()?,
                reason: waiver.reason.clone(),
            }),
        })
    }

    /// Returns the optional sensors of the terminal's lanes that nothing else lists as missing for this container.
    fn bypassed_sensors(&self, case: &Inspection) -> Vec<Modality> {
        let lanes = self.lanes.values().filter(|lane| lane.spec.terminal == case.terminal);
        let enforcing = lanes.map(|lane| lane.spec.id).filter(|id| !self.is_trial_lane(*id));
        let installed = BTreeSet::from_iter(enforcing.flat_map(|id| self.due_sensors(id)).map(|gap| gap.modality));
        let measurements = Measurements::of(case, None);
        installed
            .into_iter()
            .filter(|sensor| *sensor != Modality::Radiography)
            .filter(|sensor| measurements.coverage(*sensor).state == CheckState::NotApplicable)
            .collect()
    }

    /// Whether a logged release names the sensors that it must. An excerpt lacks the lanes, so it trusts the optional
    /// sensors that follow them.
    pub(super) fn is_valid_waived_scan(&self, case: &Inspection, waived: &WaivedScan) -> bool {
        let optional = self.legacy_bypassed_sensors();
        self.waivable_sensors(case)
            .and_then(|due| waived.sensors.strip_prefix(&due[..]))
            .is_some_and(|rest| optional.is_none_or(|optional| optional == rest))
    }

    /// Revokes a release that still rests on its waiver, if that is void for the container or suspended.
    fn waiver_revocation(&self, case: &Inspection, id: EntryNo) -> Option<Event> {
        let is_ended = self.is_waiver_void(id, case) || self.is_waived_release_suspended(case);
        if !is_ended || case.stage != Stage::Released || !rests_on_waiver(case) {
            return None;
        }
        let stage = match case.conclusion {
            None => self.stage_for_controls(case, true, false, false),
            Some(_) => Stage::UnderReview,
        };
        Some(Event::ScanWaiverRevoked {
            inspection: case.no,
            equipment: case.equipment.clone(),
            waiver: id,
            stage,
        })
    }

    /// Returns the required sensors that a container would go without, or `None` if it waits for anything but its image.
    fn waivable_sensors(&self, case: &Inspection) -> Option<Vec<Modality>> {
        let (_, policy) = self.policy()?;
        let is_untouched = case.adjudications.is_empty()
            && case.targeting.examinations.is_empty()
            && case.second_look.is_none()
            && self.hold_on(&case.equipment).is_none();
        // The unreadable part of a damaged record may have contained an alarm.
        let has_unread_record =
            case.scan_to_reanalyse().is_some() || case.scans.iter().any(|item| item.scan.is_damaged());
        if !is_untouched || has_unread_record || case.is_exercise() || case.is_unannounced() {
            return None;
        }
        let lacks_only_scan = match (case.stage, &self.case_blockers(case)[..]) {
            // No verdict has weighed the evidence of an aborted pass.
            // The checks below show whether more than the image is missing.
            (Stage::Queued, [Blocker::Scan] | [Blocker::Scan, Blocker::MissingEvidence]) => {
                case.passes.0 == 0 && self.is_clean_so_far(case, policy)
            }
            (Stage::UnderReview, [Blocker::MissingEvidence]) => self.lacks_only_image(case),
            _ => false,
        };
        let lacks_other_check = || {
            case.missing_due_sensors()
                .iter()
                .any(|sensor| *sensor != Modality::Radiography)
        };
        if !lacks_only_scan || lacks_other_check() || self.checks(case).iter().any(prevents_waiver) {
            return None;
        }
        let measurements = Measurements::of(case, Some(policy));
        if measurements.has_differing_number() {
            return None;
        }
        let is_missing = |sensor: &Modality| measurements.coverage(*sensor).state != CheckState::Passed;
        let is_waivable = case.targeting.selection.as_ref().is_none_or(|selection| {
            let ordered = selection
                .controls
                .sensors
                .iter()
                .filter(|sensor| **sensor != Modality::Radiography);
            selection.controls.scan && !ordered.chain(&selection.passive).any(is_missing)
        });
        let is_due = |sensor: &Modality| *sensor == Modality::Radiography || measurements.coverage(*sensor).required;
        if !is_waivable || !is_missing(&Modality::Radiography) {
            return None;
        }
        let missing = Vec::from_iter(measurements.sensors().filter(is_due).filter(is_missing));
        self.legacy_waivable_sensors(&missing)
            .or_else(|| (missing == [Modality::Radiography]).then_some(missing))
    }

    /// Whether neither the documents nor the measurements so far speak against a container without a conclusion.
    fn is_clean_so_far(&self, case: &Inspection, policy: &Policy) -> bool {
        let tier_so_far = || {
            let policy = Policy {
                required: Vec::new(),
                ..policy.clone()
            };
            let (evidence, drifting) = (case.evidence_at(&case.evidence_set()), self.drift_charts.drifting());
            FusionRule::AllEvidence
                .judge(&policy, &case.as_fusion_case(&evidence, self.now, &drifting))
                .tier
        };
        !self.is_held_by_documents(case, policy)
            && (case.usable_scans().next().is_none() || tier_so_far() == Tier::Release)
    }

    /// Whether a clean image would release a concluded container.
    fn lacks_only_image(&self, case: &Inspection) -> bool {
        let mut completed = case.clone();
        completed.complete_evidence(Vec::new(), Tier::Release);
        case.has_open_gaps()
            && case.required_gaps().all(|sensor| sensor == Modality::Radiography)
            && self.has_valid_release_approval(&completed)
    }
}

/// Whether a waiver has replaced the container's scan, and neither an officer nor a late image has replaced the waiver.
fn rests_on_waiver(case: &Inspection) -> bool {
    case.waived_scan().is_some()
        && case.adjudications.is_empty()
        && (case.conclusion.is_none() || !has_usable_image(case))
}

fn has_usable_image(case: &Inspection) -> bool {
    Measurements::of(case, None).coverage(Modality::Radiography).state == CheckState::Passed
}

fn prevents_waiver(check: &Check) -> bool {
    use NotMadeReason::{DeviceFault, NoRecord, Outdated};
    match (check.kind, check.state) {
        (CheckKind::Image, CheckState::NotMade(reason)) => !matches!(reason, NoRecord | DeviceFault | Outdated),
        (_, CheckState::NotMade(_)) => check.required,
        (_, state) => state == CheckState::Failed,
    }
}
