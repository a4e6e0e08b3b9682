//! Decides when the policy requires a rescan ("second look"), and how long a container waits for it.

use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::rescan::{RescanPolicy, recommend_rescan};

use super::{Decision, Ledger};

impl Ledger {
    /// Returns the rescan that a container needs after its pass, before `verdict` can become its conclusion.
    ///
    /// Returns `None` if the container was already rescanned, the policy requires no rescan, or no open lane at its
    /// terminal has the required sensor.
    pub fn required_rescan(&self, case: &Inspection, policy: &Policy, verdict: &Verdict) -> Option<RescanPolicy> {
        // No rescan follows a canary assessment or an advisory result. A canary policy assesses a container only after
        // its final pass, and an observe-only lane cannot redirect containers.
        let is_final_pass = case.rollout.assessment.is_some() || self.is_conclusion_advisory(case);
        let was_scanned = || matches!(case.stage, Stage::InPass { .. }) || self.may_rescan_after_scans(case);
        if is_final_pass || case.second_look.is_some() || !was_scanned() {
            return None;
        }
        let evidence = case.evidence_at(&case.evidence_set());
        let drifting = self.drift_charts.drifting();
        // A pending image review must not suppress the rescan.
        let only_awaits_analyst = verdict.is_held_only_by_gate() && !case.needs_officer_ignoring_image_review();
        let evidence_verdict = only_awaits_analyst.then(|| verdict.without_outstanding_controls());
        let verdict = evidence_verdict.as_ref().unwrap_or(verdict);
        let rescan = recommend_rescan(policy, &case.as_fusion_case(&evidence, self.now, &drifting), verdict)?;
        let rescan_sensor = rescan.with;
        self.has_lane_for_rescan(case, rescan_sensor).then_some(rescan)
    }

    /// Whether a container is eligible for a rescan although it has made no pass through a lane, because recorded scans
    /// took the place of that pass. Suspicious scans are excluded: they need an officer whatever a rescan shows.
    pub(super) fn may_rescan_after_scans_ungated(&self, case: &Inspection) -> bool {
        case.suspicion() == Tier::Release
            && self.is_satisfied_by_scans(case)
            && case.passes.0 == 0
            && case
                .contributing_scans()
                .all(|attached| !attached.scan.is_legacy_scanner_record())
    }

    /// Whether a container's pending rescan should be abandoned, because it has timed out by `now` or no lane can
    /// perform it.
    pub fn should_abandon_rescan(&self, case: &Inspection, now: Timestamp) -> bool {
        let is_waiting = matches!(case.stage, Stage::Queued | Stage::Profiled);
        case.second_look
            .as_ref()
            .is_some_and(|rescan| is_waiting && (now >= rescan.ends || !self.has_lane_for_rescan(case, rescan.with)))
    }

    fn has_lane_for_rescan(&self, case: &Inspection, sensor: Modality) -> bool {
        self.lanes.values().any(|lane| {
            lane.open
                && !self.is_observe_only(lane.spec.id)
                && lane.spec.scheduled
                && lane.spec.terminal == case.terminal
                && self.lane_has_sensors(lane, &[sensor])
 // An exercise is simulated, so it has no truck that an installed scanner could measure.
 && (!case.is_exercise() || lane.spec.modalities().contains(&sensor))
        })
    }

    pub(super) fn grant_rescan(
        &self,
        case: &Inspection,
        policy: &Policy,
        verdict: Verdict,
    ) -> Result<Decision, Refusal> {
        let Some(rescan) = self.required_rescan(case, policy, &verdict) else {
            return Err(Refusal::typed(
                RefusalReason::StalePlan,
                "inspection",
                detail!("rescan-not-due", inspection = case.no),
            ));
        };
        Decision::event(Event::SecondLookGranted {
            inspection: case.no,
            equipment: case.equipment.clone(),
            with: rescan.with,
            verdict,
            ends: self.now.plus_millis(u64::from(rescan.wait_s) * 1_000),
        })
    }
}
