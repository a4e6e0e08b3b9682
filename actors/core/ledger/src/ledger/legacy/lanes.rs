//! Lane definitions, and the commands of lanes and fusion shards, up to cluster version 7.

use portcullis_domain::command::AbortCause;
use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::Lane;
use portcullis_domain::outcome::Refusal;
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::external::lane_busy_refusal;

impl Ledger {
    /// Version 1 refused every change to a busy lane.
    pub(in crate::ledger) fn legacy_lane_change_refusal(&self, lane: &Lane) -> Option<Refusal> {
        self.before(Rule::LanesChange)?;
        lane.is_busy().then(|| lane_busy_refusal(lane.spec.id, "define"))
    }

    /// Version 1 had no amendments, so it accepted an assessment without checking the manifest's digest.
    pub(in crate::ledger) fn legacy_profile(&self, case: &Inspection, evidence: &Evidence) -> Option<Event> {
        self.before(Rule::DeclarationsAreJudged)?;
        Some(self.profiled_event(case, evidence))
    }

    /// Up to version 5, only a selection with a draw or with named sensors restricted the choice of lane.
    pub(in crate::ledger) fn legacy_claim_needs_sensors(&self, case: &Inspection) -> Option<bool> {
        self.before(Rule::AllPassesCount)?;
        let selection = case.targeting.selection.as_ref();
        Some(selection.is_some_and(|selection| selection.draw.is_some() || !selection.controls.sensors.is_empty()))
    }

    /// Up to version 7, a container that missed its call-up lost its waiting time, and always paused for 15 minutes.
    pub(in crate::ledger) fn legacy_absence_cause(&self) -> Option<AbortCause> {
        self.before(Rule::AbsentTrucksKeepTheirTurn)?;
        Some(AbortCause::TimedOut)
    }

    /// Up to version 5, a container could be released despite a mandatory finding.
    pub(in crate::ledger) fn legacy_verdict_with_drift(
        &self,
        case: &Inspection,
        policy: &Policy,
        drifting: &[ChartKey],
    ) -> Option<Verdict> {
        self.before(Rule::AllPassesCount)?;
        Some(case.compute_verdict(self.fusion_rule(), policy, &case.evidence_set(), self.now, drifting))
    }
}
