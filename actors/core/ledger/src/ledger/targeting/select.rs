//! Computes a container's selection: the controls that it needs (document check, scan or examination) and the grounds
//! (reasons) for them. Grounds and controls only accumulate, so no amendment or later policy can deselect a container
//! (invariant P15).
//!
//! The *draw* is a visit's verifiable random number, used for random sampling. A `Channel` is a level of control, from
//! release up to examination.

use std::sync::Arc;

use portcullis_domain::command::{ClusterCommand, Command, CommandBody};
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{Modality, Weights};
use portcullis_domain::fusion::{FusionRule, Reason, applicable_requirements};
use portcullis_domain::id::{CommandNo, Digest, InspectionNo};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::selection::draw::{UnverifiedDraw, VerifiedDraws};
use portcullis_domain::selection::{
    CERTAIN_PPM, Channel, Controls, Draw, Ground, HITS_MAX, Selection, SelectionInputs, SelectionPolicy, TraderHistory,
    draw, manifest_risk, risk_with_indicators,
};
use portcullis_domain::targeting::Evaluation;

use super::{CarriedSelection, refuse};
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

/// A selection under construction.
struct Draft {
    selection: Selection,
    /// The controls that this change newly requires.
    added: Controls,
}

impl Draft {
    /// Adds a ground with its controls. Ignores a ground that is already present, because its controls may have been
    /// completed or waived.
    fn add(&mut self, ground: Ground, controls: &Controls) {
        if self.selection.grounds.contains(&ground) {
            return;
        }
        if !matches!(
            ground,
            Ground::Random(_) | Ground::Budget | Ground::Tie | Ground::Carried(_) | Ground::CarriedSuspicion(_)
        ) {
            self.set_full_probability(controls);
        }
        self.selection.grounds.push(ground);
        self.require(controls);
    }

    fn require(&mut self, controls: &Controls) {
        self.selection.controls.add(controls);
        self.added.add(controls);
    }

    /// Records that the container was certain to get these controls, whatever the outcome of its draw.
    fn set_full_probability(&mut self, controls: &Controls) {
        if controls.scan {
            self.selection.scan_ppm = CERTAIN_PPM;
        }
        if controls.examine {
            self.selection.examine_ppm = CERTAIN_PPM;
        }
    }
}

impl Ledger {
    /// Implements [`Self::is_selective`].
    pub(in crate::ledger) fn is_selective_ungated(&self) -> bool {
        self.policy().is_some_and(|(_, policy)| policy.selection.is_some())
            || !self.targeting.watch_lists.is_empty()
            || self.has_partners()
            || self.selecting_rules().any(|(_, rule)| !rule.has_ended(self.now))
    }

    /// Whether a container gets a selection once its manifest has been scored.
    pub(in crate::ledger) fn is_subject_to_selection(&self, case: &Inspection) -> bool {
        // `mutant!(Name, bug, correct)` injects a deliberate bug for mutation tests. Production builds evaluate only
        // `correct`, or nothing if that argument is absent, as it is here.
        mutant!(GateOverlooksScreening, return false);
        let unattached_hold = || case.targeting.hold.is_none() && self.hold_on(&case.equipment).is_some();
        case.targeting.selection.is_some()
            || (case.passes.0 == 0
                && (self.is_selective() || unattached_hold() || self.carried_selection(case).is_some()))
            || case.is_unannounced()
            || (case.passes.0 == 0 && case.lacks_house_bills())
            || self.awaits_goods(case)
    }

    /// Whether a container must wait for its selection. Can be true even if [`Self::is_selective`] is false.
    pub fn awaits_selection(&self, case: &Inspection) -> bool {
        let is_up_to_date = case.targeting.selection.is_some() && !case.targeting.stale;
        case.stage == Stage::Profiled && !is_up_to_date && self.is_subject_to_selection(case)
    }

    /// Returns the input for the container's random draw, if a draw is due now.
    pub fn draw_input(&self, case: &Inspection) -> Option<Vec<u8>> {
        let selective = self.policy().is_some_and(|(_, policy)| policy.selection.is_some());
        let inherits_draw = self
            .carried_selection(case)
            .is_some_and(|carried| carried.selection.draw.is_some());
        let is_due = self.awaits_selection(case) && !self.defers_selection(case);
        (selective && !inherits_draw && case.targeting.selection.is_none() && is_due)
            .then(|| draw::input(&case.equipment, case.no))
    }

    /// Returns the proof that applying `command` to this state may have to verify.
    pub fn draw_to_verify(&self, command: &Command) -> Option<UnverifiedDraw> {
        let CommandBody::Cluster(ClusterCommand::Select { inspection, inputs, .. }) = &command.body else {
            return None;
        };
        self.unverified_draw(self.inspection(*inspection)?, inputs)
    }

    fn unverified_draw(&self, case: &Inspection, inputs: &SelectionInputs) -> Option<UnverifiedDraw> {
        Some(UnverifiedDraw {
            key: self.draw_key()?.public,
            equipment: case.equipment.clone(),
            visit: case.no,
            proof: inputs.proof?,
        })
    }

    /// Whether a `Select` command with these inputs would change anything.
    pub fn would_select(&self, case: &Inspection, inputs: &SelectionInputs) -> bool {
        (self.awaits_selection(case) && !self.defers_selection(case))
            || matches!(self.selection_for(case, inputs), Ok(Some(_)))
    }

    /// Returns the [`Event::Selected`] for these inputs, or `None` if they change nothing.
    ///
    /// # Errors
    /// Fails if the container needs a draw and the proof is missing or invalid.
    pub fn selection_for(&self, case: &Inspection, inputs: &SelectionInputs) -> Result<Option<Event>, Refusal> {
        self.selection_with_draw(case, inputs, None)
    }

    /// Like `selection_for`, but skips proof verification if `verified_draw` is given.
    pub(in crate::ledger) fn selection_with_draw(
        &self,
        case: &Inspection,
        inputs: &SelectionInputs,
        verified_draw: Option<&Draw>,
    ) -> Result<Option<Event>, Refusal> {
        if matches!(case.stage, Stage::Announced | Stage::Seized)
            || self.defers_selection(case)
            || self.awaits_announcement(case)
        {
            return Ok(None);
        }
        let (digest, policy) = self.require_policy()?;
        let awaits_selection = self.awaits_selection(case);
        let mut draft = self.start_draft(case, digest, policy);
        let previous_grounds = draft.selection.grounds.clone();
        let inherits_controls = draft.added != Controls::default();
        self.add_mandatory_grounds(&mut draft, case, policy, inputs);
        if let Some(entry) = self.due_order(case) {
            draft.add(Ground::Order(entry), &Controls::for_channel(Channel::Scan));
        }
        if let Some(selection_policy) = policy
            .selection
            .as_ref()
            .filter(|_| awaits_selection && !case.has_carried_checks())
        {
            self.add_risk_and_random_grounds(&mut draft, case, (policy, selection_policy), (inputs, verified_draw))?;
        }
        let changed = awaits_selection || inherits_controls || draft.selection.grounds != previous_grounds;
        Ok(changed.then(|| self.selected_event(case, policy, draft, String::new())))
    }

    pub(in crate::ledger) fn decide_selection(
        &self,
        no: InspectionNo,
        expected_version: CommandNo,
        inputs: &SelectionInputs,
        draws: &VerifiedDraws,
    ) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        if case.version != expected_version {
            let detail = detail!(
                "selection-outdated",
                inspection = no,
                version = case.version,
                expected_version
            );
            return refuse(RefusalReason::StalePlan, "expect", detail);
        }
        let verified_draw = self.unverified_draw(case, inputs).and_then(|draw| draws.get(&draw));
        match self.selection_with_draw(case, inputs, verified_draw)? {
            Some(event) => Decision::event(event),
            None => Decision::no_change(Answer::Done),
        }
    }

    pub(in crate::ledger) fn decide_referral(
        &self,
        no: InspectionNo,
        channel: Channel,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let case = self.require_inspection(no)?;
        let wrong_stage = |detail: Detail| {
            refuse(
                RefusalReason::WrongStage,
                "inspection",
                detail!("inspection-problem", inspection = no, problem = detail),
            )
        };
        if channel < Channel::Scan {
            return refuse(RefusalReason::InvalidArgument, "channel", detail!("referral-empty"));
        } else if self.awaits_manifest(case) {
            return wrong_stage(detail!("referral-manifest-pending"));
        } else if self.awaits_arrival(case) {
            return wrong_stage(detail!("referral-before-gate-in"));
        } else if case.stage == Stage::Announced || self.awaits_selection(case) {
            return wrong_stage(detail!("referral-not-selected"));
        } else if case.stage == Stage::Seized {
            return wrong_stage(detail!("referral-seized"));
        } else if channel == Channel::Scan && case.conclusion.is_some() {
            return self
                .legacy_rescan_order(no)
                .unwrap_or_else(|| self.order_rescan(case, reason));
        }
        let (digest, policy) = self.require_policy()?;
        let mut draft = self.start_draft(case, digest, policy);
        let is_scan_due = draft.selection.controls.scan && case.waived_scan().is_none();
        let already_required = match channel {
            Channel::Scan => is_scan_due && !self.is_scan_waivable(case),
            _ => case.targeting.examination_due,
        };
        if already_required {
            return Decision::no_change(Answer::Done);
        }
        // Bypass `Draft::add`, which would record the control as certain. The recorded probabilities describe the
        // container's chances before the draw, and a referral happens after the draw and the scan.
        if !draft.selection.grounds.contains(&Ground::Referral(channel)) {
            draft.selection.grounds.push(Ground::Referral(channel));
        }
        draft.require(&Controls::for_channel(channel));
        if channel == Channel::Scan && !is_scan_due {
            draft.selection.scan_ppm = CERTAIN_PPM;
        }
        Decision::event(self.selected_event(case, policy, draft, reason))
    }

    /// Returns the selection that a container inherits from a withdrawn announcement. An exercise with the same number
    /// inherits nothing.
    pub(super) fn carried_selection(&self, case: &Inspection) -> Option<&CarriedSelection> {
        let carried = self.targeting.carried_selections.get(&case.equipment)?;
        let is_unexpired = self.now.millis_since(carried.at) <= super::SELECTION_CARRY_OVER_MS;
        (is_unexpired && case.targeting.selection.is_none() && !case.is_exercise()).then_some(carried)
    }

    /// Starts a draft from the container's existing or inherited selection.
    fn start_draft(&self, case: &Inspection, digest: Digest, policy: &Policy) -> Draft {
        let awaits_selection = self.awaits_selection(case);
        let mut draft = Draft {
            selection: case
                .targeting
                .selection
                .as_deref()
                .cloned()
                .unwrap_or_else(|| empty_selection(digest)),
            added: Controls::default(),
        };
        draft.selection.policy = digest;
        mutant!(SelectionLowered, {
            if awaits_selection {
                draft.selection.controls = Controls::default();
            }
        });
        if let Some(CarriedSelection {
            inspection, selection, ..
        }) = self.carried_selection(case).filter(|_| awaits_selection)
        {
            draft.selection.draw.clone_from(&selection.draw);
            draft.selection.risk = selection.risk;
            (draft.selection.scan_ppm, draft.selection.examine_ppm) = (selection.scan_ppm, selection.examine_ppm);
            self.inherit_selection(&mut draft, *inspection, selection);
        }
        if awaits_selection {
            // Waived controls (`suspended`) apply again when the container is selected anew.
            draft.require(&case.targeting.suspended);
        }
        match &policy.selection {
            _ if case.has_carried_checks() => {}
            Some(section) if awaits_selection => draft.selection.passive.clone_from(&section.passive),
            _ if awaits_selection => draft.add(Ground::Everything, &Controls::for_channel(Channel::Scan)),
            // The container was queued under a policy that scanned every container, so its scan is not a new control.
            _ if case.targeting.selection.is_none() => {
                draft.add(Ground::Everything, &Controls::for_channel(Channel::Scan));
                draft.added = Controls::default();
                // Inherit here too. Otherwise a scan that blocks the container before its selection would drop the
                // previous visit's outstanding controls.
                if let Some(carried) = self.carried_selection(case).filter(|_| !case.scans.is_empty()) {
                    self.inherit_selection(&mut draft, carried.inspection, &carried.selection);
                    draft.added.scan = false;
                }
            }
            _ => {}
        }
        draft
    }

    fn inherit_selection(&self, draft: &mut Draft, from: InspectionNo, selection: &Selection) {
        if selection.channel() > Channel::Release {
            draft.add(self.carried_ground(from, selection), &selection.controls);
        }
        // Inherit watch list hits. Otherwise re-announcing under another name would reduce a hit to a check that one
        // officer can close.
        for hit in self.inherited_hits(selection) {
            draft.add(
                Ground::List(hit.clone()),
                &Controls::for_channel(Channel::DocumentCheck),
            );
        }
    }

    /// Adds the grounds that depend on neither risk nor the draw. They apply to every container that has not left.
    fn add_mandatory_grounds(&self, draft: &mut Draft, case: &Inspection, policy: &Policy, inputs: &SelectionInputs) {
        let (review, scan) = (
            Controls::for_channel(Channel::DocumentCheck),
            Controls::for_channel(Channel::Scan),
        );
        for (no, rule) in self.selecting_rules().filter(|(_, rule)| rule.is_active(self.now)) {
            match self.evaluate_condition(&rule.spec.condition, case) {
                Evaluation::Match => {
                    // Fall back to an examination if the combined sensors of all rules are unavailable, so that the
                    // container does not wait forever.
                    let controls = match self.can_scan(case, policy, &draft.selection, &rule.spec.sensors) {
                        true => rule.spec.controls(),
                        false => Controls::for_channel(Channel::Examination),
                    };
                    draft.add(Ground::Rule(no), &controls);
                }
                // Prevents evading the rule by omitting a field.
                Evaluation::Unknown(_) if rule.spec.review_unknown => draft.add(Ground::RuleUnknown(no), &review),
                Evaluation::Unknown(_) | Evaluation::NoMatch => {}
            }
        }
        for hit in &inputs.hits {
            if draft.selection.hits().count() < HITS_MAX {
                let controls = Controls {
                    scan: hit.exact,
                    ..review.clone()
                };
                draft.add(Ground::List(hit.clone()), &controls);
            }
        }
        self.update_unchecked_grounds(&mut draft.selection.grounds, &inputs.unchecked);
        if inputs.unscreened {
            draft.add(Ground::Unscreened, &review);
        }
        if case.conclusion.is_some() || (draft.selection.controls.scan && draft.selection.scan_ppm == CERTAIN_PPM) {
            return;
        }
        if self.hold_on(&case.equipment).is_some() {
            draft.add(Ground::Hold, &scan);
        } else if self.awaits_selection(case) && !case.has_carried_checks() && self.is_held_by_documents(case, policy) {
            draft.add(Ground::Manifest, &scan);
        }
    }

    /// Whether a lane or the scanners at the container's terminal provide `extra_sensors` as well as all sensors
    /// already required.
    fn can_scan(&self, case: &Inspection, policy: &Policy, selection: &Selection, extra_sensors: &[Modality]) -> bool {
        let required = applicable_requirements(policy, &case.manifest).map(|item| &item.modality);
        let all_sensors: Vec<_> = required
            .chain(&selection.passive)
            .chain(&selection.controls.sensors)
            .chain(extra_sensors)
            .map(|modality| policy.sensor_for(*modality))
            .collect();
        let mut lanes = self.lanes.values().filter(|lane| lane.spec.terminal == case.terminal);
        let scanners = || {
            self.scanners().filter(|item| {
                item.spec.terminal == case.terminal && item.lane().is_none_or(|lane| !self.is_trial_lane(lane))
            })
        };
        extra_sensors.is_empty()
            || lanes.any(|lane| self.can_satisfy(lane, &all_sensors))
            || all_sensors
                .iter()
                .all(|sensor| scanners().any(|item| item.provides(sensor)) || self.can_add_pass_with(case, *sensor))
    }

    /// Whether a document finding forbids a release, or the manifest alone reaches an examination threshold.
    pub(in crate::ledger) fn is_held_by_documents(&self, case: &Inspection, policy: &Policy) -> bool {
        let documents_only_policy = Policy {
            required: Vec::new(),
            ..policy.clone()
        };
        let evidence = Vec::from_iter(case.manifest_evidence());
        let verdict =
            FusionRule::AllEvidence.judge(&documents_only_policy, &case.as_fusion_case(&evidence, self.now, &[]));
        // A score below the examination threshold does not hold the container, because the review thresholds are
        // calibrated for evidence that includes a scan. Such a score only ranks the container for the scan budget.
        let has_blocking_finding = verdict
            .reasons
            .iter()
            .any(|reason| matches!(reason, Reason::Found { .. }));
        has_blocking_finding || verdict.tier == Tier::Exam
    }

    /// Whether the documents or the budget require a scan. Recomputed here, because neither is recorded as a ground if
    /// another ground already requires a scan.
    pub(in crate::ledger) fn documents_or_budget_require_scan(&self, case: &Inspection, selection: &Selection) -> bool {
        self.policy().is_none_or(|(_, policy)| {
            let policy_and_draw = policy.selection.as_ref().zip(selection.draw.as_ref());
            self.is_held_by_documents(case, policy)
                || policy_and_draw.is_none_or(|(selection_policy, draw)| {
                    // `tie` is a random number below one million that breaks ties between containers of equal risk.
                    draw.tie < self.targeting.budget.probability_for_ppm(selection_policy, selection)
                })
        })
    }

    /// Adds the grounds from risk thresholds, the random draw and the scan budget.
    fn add_risk_and_random_grounds(
        &self,
        draft: &mut Draft,
        case: &Inspection,
        (policy, selection_policy): (&Policy, &SelectionPolicy),
        (inputs, verified_draw): (&SelectionInputs, Option<&Draw>),
    ) -> Result<(), Refusal> {
        let needs_draw = self.draw_input(case).is_some();
        if needs_draw {
            draft.selection.draw = self
                .draw_key()
                .zip(inputs.proof)
                .and_then(|(key, proof)| match verified_draw {
                    Some(draw) => ((draw.key, draw.visit) == (key.public, case.no)).then(|| draw.clone()),
                    None => Draw::from_proof(key.public, &case.equipment, case.no, proof),
                });
            if draft.selection.draw.is_none() {
                return refuse(RefusalReason::StalePlan, "inputs.proof", detail!("draw-proof-invalid"));
            }
        }
        let step = case.manifest_evidence().and_then(|evidence| evidence.final_step());
        let risk = manifest_risk(policy, step.map_or(Weights::ZERO, |step| step.weights))
            .saturating_add(selection_policy.history_weight(inputs.history));
        let ranked_risk = risk_with_indicators(risk, &inputs.indicators);
        let risk_increased = needs_draw || ranked_risk > draft.selection.risk;
        (draft.selection.risk, draft.selection.history) = (ranked_risk, inputs.history);
        draft.selection.indicators.clone_from(&inputs.indicators);
        for (channel, threshold) in [
            (Channel::DocumentCheck, selection_policy.check_from),
            (Channel::Scan, selection_policy.scan_from),
            (Channel::Examination, selection_policy.examine_from),
        ] {
            if threshold.is_some_and(|threshold| risk >= threshold) {
                draft.add(Ground::Risk(channel), &Controls::for_channel(channel));
            }
        }
        let Some(Draw {
            lot: sampling_number,
            tie: tie_breaker,
            ..
        }) = draft.selection.draw
        else {
            return Ok(());
        };
        let scan = Controls::for_channel(Channel::Scan);
        let competes_for_budget = risk_increased && !draft.selection.controls.examine;
        let ranked_ppm = self
            .targeting
            .budget
            .probability_for_ppm(selection_policy, &draft.selection);
        let budget_ppm = match competes_for_budget {
            // Exercises (simulated containers) must always be scanned. Giving the budget as the ground makes an
            // exercise that is not marked as such look like any other container.
            _ if case.is_exercise() => CERTAIN_PPM,
            true => ranked_ppm,
            false => 0,
        };
        if let Some(channel) = draw::sampled_channel(selection_policy, sampling_number) {
            let controls = Controls {
                scan: true,
                ..Controls::for_channel(channel)
            };
            draft.add(Ground::Random(channel), &controls);
        }
        if !draft.selection.controls.scan && tie_breaker < budget_ppm {
            draft.add(self.budget_ground(ranked_ppm), &scan);
        }
        let not_sampled_ppm = u64::from(CERTAIN_PPM - selection_policy.random_ppm());
        let budget_ppm = u32::try_from(not_sampled_ppm * u64::from(budget_ppm) / u64::from(CERTAIN_PPM)).unwrap_or(0);
        let selection = &mut draft.selection;
        selection.scan_ppm = selection.scan_ppm.max(selection_policy.random_ppm() + budget_ppm);
        selection.examine_ppm = selection.examine_ppm.max(selection_policy.random_examination_ppm);
        Ok(())
    }

    /// Builds the `Selected` event for a draft, including the resulting stage.
    fn selected_event(&self, case: &Inspection, policy: &Policy, mut draft: Draft, reason: String) -> Event {
        let hold = self.hold_on(&case.equipment).filter(|_| case.targeting.hold.is_none());
        let on_hold = mutant!(HoldOverlooked, false, hold.is_some() || case.targeting.is_on_hold());
        let stage = match case.stage {
            _ if self.awaits_selection(case) => {
                let needs_lane = mutant!(GateOverlooksScan, false, draft.selection.needs_lane());
                let review = mutant!(
                    GateOverlooksDocumentCheck,
                    false,
                    draft.added.review || case.targeting.review_due
                );
                let review = review || (!case.is_exercise() && self.lacks_partner_answer(&draft.selection));
                let examine = draft.added.examine || mutant!(SelectionLowered, false, case.targeting.examination_due);
                self.stage_for_controls(case, needs_lane, review, examine || on_hold)
            }
            // Queuing for a scan must not cancel a pending review or examination.
            Stage::Released | Stage::UnderReview | Stage::Held if draft.added.scan && case.conclusion.is_none() => {
                let held_by_ruling = case
                    .adjudications
                    .last()
                    .is_some_and(|last| last.ruling == Ruling::Hold);
                let examined = !case.targeting.examinations.is_empty();
                draft.require(&Controls {
                    review: (case.stage == Stage::UnderReview && !case.awaits_routine_steps())
                        || (case.stage == Stage::Held && examined),
                    examine: case.stage == Stage::Held && held_by_ruling && !examined,
                    ..Controls::default()
                });
                self.stage_for_controls(case, true, false, false)
            }
            Stage::Released | Stage::Observed | Stage::UnderReview | Stage::Held => {
                // An inspection is concluded only once. If a new scan becomes necessary after the conclusion, the
                // container is examined instead.
                if draft.added.scan && !was_scanned(case, policy, &draft.added) {
                    draft.require(&Controls::for_channel(Channel::Examination));
                }
                match (case.stage, &draft.added) {
                    (_, Controls { examine: true, .. }) => Stage::Held,
                    (Stage::Released | Stage::Observed, Controls { review: true, .. }) => Stage::UnderReview,
                    (stage, _) => stage,
                }
            }
            stage => stage,
        };
        Event::Selected {
            inspection: case.no,
            equipment: case.equipment.clone(),
            selection: Arc::new(draft.selection),
            added: draft.added,
            stage,
            hold: hold.cloned(),
            reason,
        }
    }

    /// Returns the stage of a container that has no conclusion yet and needs the given controls.
    pub(in crate::ledger) fn stage_for_controls(
        &self,
        case: &Inspection,
        needs_lane: bool,
        review: bool,
        held: bool,
    ) -> Stage {
        // `second_look` is a rescan that the policy granted before the conclusion.
        if needs_lane || case.second_look.is_some() {
            match case.ready_at <= self.now {
                true => Stage::Queued,
                false => Stage::Profiled,
            }
        } else if held || case.suspicion() == Tier::Exam {
            Stage::Held
        } else if review || self.needs_review(case) {
            Stage::UnderReview
        } else {
            Stage::Released
        }
    }

    /// Whether the release gate prevents a release on documents.
    pub(in crate::ledger) fn needs_review(&self, case: &Inspection) -> bool {
        self.legacy_needs_review(case).unwrap_or_else(|| case.needs_officer())
    }
}

/// Returns a selection without grounds or controls.
pub(in crate::ledger) fn empty_selection(policy: Digest) -> Selection {
    Selection {
        controls: Controls::default(),
        passive: Vec::new(),
        grounds: Vec::new(),
        risk: 0,
        indicators: Vec::new(),
        history: TraderHistory::default(),
        draw: None,
        scan_ppm: 0,
        examine_ppm: 0,
        policy,
    }
}

/// Whether a container's conclusion includes evidence from every sensor that a scan with these controls needs.
fn was_scanned(case: &Inspection, policy: &Policy, controls: &Controls) -> bool {
    let Some(conclusion) = &case.conclusion else {
        return false;
    };
    let evidence = case.evidence_at(&conclusion.evidence);
    let required = applicable_requirements(policy, &case.manifest).map(|item| item.modality);
    let mut needed = required.chain(controls.sensors.iter().copied());
    needed.all(|modality| evidence.iter().any(|item| item.modality == modality))
}
