//! Verifies a single case by replaying its entries and the relevant configuration entries. Together, these entries are
//! called an *excerpt* of the log.
//!
//! The scan budget, the drift alarms and the choice of containers for a canary policy depend on other containers, so
//! their logged values are trusted.

use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::Weights;
use portcullis_domain::fusion::{Reason, Verdict};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::{Channel, Ground, Selection, manifest_risk, risk_with_indicators};
use portcullis_domain::targeting::Evaluation;

use super::{DrawVerifiedLeaf, compare_with_logged, describe_refusal};
use crate::ledger::{Decision, Ledger};

/// Replays the entries of one case and its configuration, in log order.
#[derive(Debug, Clone, Default)]
pub struct CaseReplay {
    ledger: Ledger,
}

impl CaseReplay {
    /// Returns the state after the entries replayed so far.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// Checks the next entry and applies it.
    ///
    /// # Errors
    /// Fails if the entry does not follow from the preceding entries.
    pub fn verify_and_apply(&mut self, entry: EntryNo, DrawVerifiedLeaf(leaf): DrawVerifiedLeaf) -> Result<(), String> {
        let ledger = &mut self.ledger;
        if leaf.number <= ledger.command_no {
            return Err("it is out of order".to_owned());
        }
        (ledger.command_no, ledger.now) = (leaf.number, leaf.at);
        ledger.check_in_excerpt(&leaf)?;
        // The excerpt includes scanner definitions only because they contain the keys of the scanners' gateways. Do not
        // apply them: that would define a lane without its other scanners.
        if !matches!(
            leaf.event,
            Event::ScannerDefined { .. } | Event::ScannerInstalled { .. }
        ) {
            ledger.evolve(entry, leaf);
        }
        Ok(())
    }
}

impl Ledger {
    fn check_in_excerpt(&mut self, leaf: &Leaf) -> Result<(), String> {
        if let Some(policy) = leaf.event.policy() {
            return policy.check().map_err(|error| error.to_string());
        }
        for evidence in leaf.event.evidence() {
            evidence.check().map_err(|error| error.to_string())?;
        }
        match &leaf.event {
            Event::Announced { .. }
            | Event::RulingSealed { .. }
            | Event::RulingsDiffer { .. }
            | Event::Ruled { .. }
            | Event::Adjudicated { .. }
            | Event::Disputed { .. }
            | Event::ObservationEnded { .. }
            | Event::Amended { .. }
            | Event::Moved { .. }
            | Event::Reported { .. }
            | Event::StopRemoved { .. }
            | Event::VisitClosed { .. }
            | Event::ExitRetracted { .. }
            | Event::Departed { .. } => self.rederive_case_event(leaf),
            Event::EvidenceAfterConclusion {
                inspection,
                reopened: true,
                ..
            } => self.check_reopened(*inspection),
            Event::Concluded {
                inspection,
                policy,
                evidence,
                verdict,
                ..
            }
            | Event::Observed {
                inspection,
                policy,
                evidence,
                verdict,
                ..
            } => self.check_verdict(*inspection, Some((*policy, evidence)), verdict),
            // Duplicate image detection depends on other containers, so trust the logged `copy_of`.
            Event::ScanRecorded {
                inspection,
                equipment,
                scan,
                analysis,
                result,
            } => {
                let (no, copy_of) = (*inspection, result.copy_of);
                let mut derived =
                    self.marked_scan_event(no, equipment.clone(), scan.clone(), analysis.clone(), copy_of);
                // The excerpt does not show which devices the lane had.
                if let Ok(Decision {
                    event: Some(Event::ScanRecorded { result: expected, .. }),
                    ..
                }) = &mut derived
                {
                    expected.verdict.gaps.clone_from(&result.verdict.gaps);
                }
                // Trust the logged stage of an unsuspicious record without a container number. Whether it needs an
                // officer depends on the lane's other scanners.
                if let Ok(Decision {
                    event: Some(Event::ScanRecorded { result: expected, .. }),
                    ..
                }) = &mut derived
                    && let Some(case) = self.cases.get(no).filter(|case| case.is_unidentified())
                    && expected.suspicion == Tier::Release
                    && result.stage == Some(case.stage)
                    && self.is_unremarkable(scan, analysis)
                {
                    expected.stage = result.stage;
                }
                compare_with_logged(derived, &leaf.event)
            }
            Event::EvidenceCompleted {
                inspection,
                verdict,
                evidence,
                ..
            } => self.check_completion(*inspection, (verdict, evidence), &leaf.event),
            Event::ChecksChanged { inspection, .. } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                match self.due_check_event(case).as_ref() == Some(&leaf.event) {
                    true => Ok(()),
                    false => Err("it does not follow from the container's checks".to_owned()),
                }
            }
            // The waiver itself is not in the excerpt, because it names other containers.
            Event::ScanWaived { inspection, waived, .. } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                match self.is_valid_waived_scan(case, waived) {
                    true => Ok(()),
                    false => Err("it waives more than the container's scan".to_owned()),
                }
            }
            Event::ScanWaiverRevoked { stage, .. }
                if !matches!(stage, Stage::Profiled | Stage::Queued | Stage::UnderReview) =>
            {
                Err(format!("a revoked waiver cannot leave a container {stage}"))
            }
            // Cancellations are not verified, because they depend on other containers.
            Event::ImageReviewSettled { review, .. } => {
                let derived = self
                    .open_review(*review)
                    .map(|open| self.settlement_event(open, open.review.combined_verdict().ok()));
                match derived.as_ref() == Some(&leaf.event) {
                    true => Ok(()),
                    false => Err("its verdict or stage does not follow from the image readings".to_owned()),
                }
            }
            // A rescan was granted on the basis of this verdict.
            Event::SecondLookGranted {
                inspection, verdict, ..
            } => self.check_verdict(*inspection, None, verdict),
            Event::Selected {
                inspection,
                selection,
                stage,
                ..
            } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                match leaf.actor {
                    Actor::Cluster => self.check_selection(case, selection),
                    _ => self.check_referral(case, selection, *stage),
                }
            }
            _ => Ok(()),
        }
    }

    fn check_verdict(
        &self,
        no: InspectionNo,
        logged_inputs: Option<(Digest, &[u32])>,
        verdict: &Verdict,
    ) -> Result<(), String> {
        let case = self.require_inspection(no).map_err(describe_refusal)?;
        let canary = case.rollout.assessment.as_ref().map(|assessment| assessment.policy);
        let digest = logged_inputs.map(|(digest, _)| digest).or(self.policies.active());
        let digest = digest.filter(|digest| [self.policies.active(), canary].contains(&Some(*digest)));
        let Some((digest, policy)) = digest.and_then(|digest| Some((digest, self.policies.get(&digest)?))) else {
            return Err("no entry before it puts its policy into effect".to_owned());
        };
        let case = case.with_evidence_for_policy(digest);
        let recorded = case.evidence_set();
        if logged_inputs.is_some_and(|(_, evidence)| evidence != recorded) {
            return Err("it weighs other evidence than the entries before it record".to_owned());
        }
        let mut derived = self.verdict_with_drift(&case, policy, &drifting_charts(verdict));
        if logged_inputs.is_some() {
            // Only the lane's devices are taken from the log.
            derived.set_conclusion_gaps(self.find_gaps(&case, &derived, &recorded, verdict.gaps.clone()));
        }
        match derived == *verdict {
            true => Ok(()),
            false => Err(format!(
                "its recommendation, scores or reasons do not follow from the evidence: the evidence gives {}, the log has {}",
                derived.tier, verdict.tier
            )),
        }
    }

    /// Checks an officer's referral, which may only add a scan or an examination to the checks that the cluster
    /// selected.
    fn check_referral(&self, case: &Inspection, selection: &Selection, stage: Stage) -> Result<(), String> {
        let referred = selection
            .grounds
            .iter()
            .any(|ground| matches!(ground, Ground::Referral(_)));
        let keeps_earlier = match &case.targeting.selection {
            Some(earlier) => earlier.draw == selection.draw && selection.grounds.starts_with(&earlier.grounds),
            None => selection.draw.is_none(),
        };
        let selected = case.stage != Stage::Announced && !self.awaits_selection(case);
        match referred && keeps_earlier && selected && stage != Stage::Released {
            true => Ok(()),
            false => Err("only the cluster selects containers, and this is no officer's referral".to_owned()),
        }
    }

    /// Checks a selection by the cluster. Random sampling rates are verified separately, by the invariant checks in
    /// [`crate::audit`].
    fn check_selection(&self, case: &Inspection, selection: &Selection) -> Result<(), String> {
        let Some((_, policy)) = self.policy().filter(|(digest, _)| *digest == selection.policy) else {
            return Err("no entry before it puts its policy into effect".to_owned());
        };
        let earlier_selection = case.targeting.selection.as_ref();
        let new_draw = selection
            .draw
            .as_ref()
            .filter(|draw| earlier_selection.is_none() && draw.visit >= case.no);
        if new_draw
            .is_some_and(|draw| draw.visit != case.no || self.draw_key().is_none_or(|key| key.public != draw.key))
        {
            return Err("its random draw is not this visit's draw under the logged key".to_owned());
        }
        let has_ground = |ground: &Ground| selection.grounds.contains(ground);
        for (no, rule) in self.selecting_rules() {
            let ground = Ground::Rule(no);
            let matches = rule.is_active(self.now)
                && matches!(self.evaluate_condition(&rule.spec.condition, case), Evaluation::Match);
            if has_ground(&ground) != matches
                && earlier_selection.is_none_or(|previous| !previous.grounds.contains(&ground))
            {
                return Err(format!("{no} gives another result for this manifest than the log has"));
            }
        }
        let Some(selection_policy) = policy
            .selection
            .as_ref()
            .filter(|_| earlier_selection.is_none() && selection.draw.is_some())
        else {
            return Ok(());
        };
        let step = case.manifest_evidence().and_then(|evidence| evidence.final_step());
        let risk = manifest_risk(policy, step.map_or(Weights::ZERO, |step| step.weights))
            .saturating_add(selection_policy.history_weight(selection.history));
        let thresholds = [
            (Channel::DocumentCheck, selection_policy.check_from),
            (Channel::Scan, selection_policy.scan_from),
            (Channel::Examination, selection_policy.examine_from),
        ];
        let follows_thresholds = thresholds.into_iter().all(|(channel, threshold)| {
            let reached = threshold.is_some_and(|threshold| risk >= threshold);
            has_ground(&Ground::Risk(channel)) == reached && (!reached || selection.channel() >= channel)
        });
        let risk = risk_with_indicators(risk, &selection.indicators);
        match risk == selection.risk && follows_thresholds {
            true => Ok(()),
            false => Err(format!(
                "it does not follow from the policy's thresholds and a risk of {risk}"
            )),
        }
    }

    /// Checks an `EvidenceCompleted` event. An excerpt does not show which lanes were observe-only, so the scans that
    /// the event used are assumed to be eligible.
    fn check_completion(
        &self,
        no: InspectionNo,
        (verdict, evidence_indices): (&Verdict, &[u32]),
        event: &Event,
    ) -> Result<(), String> {
        let pass_of = |index: &u32| Some(self.cases.get(no)?.evidence.get(*index as usize)?.pass);
        let derived = self.completion_event(no, &drifting_charts(verdict), |scan| {
            evidence_indices.iter().any(|index| pass_of(index) == Some(scan.pass))
        });
        match derived.as_ref() == Some(event) {
            true => Ok(()),
            false => Err("its recommendation or release does not follow from the evidence".to_owned()),
        }
    }
}

fn drifting_charts(verdict: &Verdict) -> Vec<ChartKey> {
    let mut charts = Vec::from_iter(verdict.reasons.iter().filter_map(|reason| match reason {
        Reason::Drifting { chart, .. } => Some(chart.clone()),
        _ => None,
    }));
    charts.sort_unstable();
    charts
}
