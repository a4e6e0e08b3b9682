//! Selects the containers that a canary policy decides, and determines when to roll the canary back.
//!
//! Lanes always measure a container and interpret its readings under the active policy. A container selected for the
//! canary is then *assessed*: its readings are reinterpreted with the candidate's models, which gives the ledger a
//! verdict from each policy. The active policy still decides if it holds the container as a nuclear threat or finds
//! evidence missing, so that the system fails closed. It also decides if the container was not assessed.

use portcullis_domain::event::Event;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, LaneId, PassNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::policy::Policy;
use portcullis_domain::rollout::Comparison;

use crate::ledger::validation::invalid_field;
use crate::ledger::{Decision, Ledger};

/// A canary is stopped after this many consecutive unassessed containers, because each blocks its lane until the
/// timeout.
const MAX_CONSECUTIVE_UNASSESSED: u32 = 5;

impl Ledger {
    /// Whether a container belongs to the canary, is ready for its conclusion, and is not assessed yet.
    pub fn awaits_canary_assessment(&self, case: &Inspection) -> bool {
        let (Some(run), Some((_, active))) = (self.rollout.running(), self.policy()) else {
            return false;
        };
        let assessment = case.rollout.assessment.as_ref();
        run.canary.as_ref().is_some_and(|canary| {
            canary.selects_on_lanes(run.started.entry, case, &self.measuring_lanes_if_ready(case))
        }) && assessment.is_none_or(|assessed| assessed.run != run.started.entry)
            && self
                .required_rescan(case, active, &self.compute_verdict(case, active))
                .is_none()
    }

    /// Returns the lanes that measured a container. Empty if the container is not ready for its conclusion or cannot be
    /// assessed.
    fn measuring_lanes_if_ready(&self, case: &Inspection) -> Vec<LaneId> {
        if let Some(lanes) = self.legacy_measuring_lanes_if_ready(case) {
            return lanes;
        }
        if case.pass_complete && !self.is_satisfied_by_scans(case) {
            Vec::from_iter(case.stage.lane())
        } else if self.is_satisfied_by_scans(case) {
            // Skip a scan of several containers. Its stored readings can show the whole trailer, and reinterpreting
            // them would compare that whole load with one container's manifest.
            if case.contributing_scans().any(|attached| attached.scan.containers > 1) {
                return Vec::new();
            }
            Vec::from_iter(
                case.contributing_scans()
                    .filter_map(|attached| self.lane_of_scan(&attached.scan)),
            )
        } else {
            Vec::new()
        }
    }

    /// Returns the policy that would decide `case` now, with its digest. Pass the digest to
    /// [`Inspection::with_evidence_for_policy`] to get the view of the case that this policy evaluates.
    pub fn deciding_policy(&self, case: &Inspection) -> Option<(Digest, &Policy)> {
        let (digest, active) = self.policy()?;
        let assessment = case.rollout.assessment.as_ref();
        let Some(run) = assessment.and_then(|assessed| self.active_run(assessed.run).ok()) else {
            return Some((digest, active));
        };
        let candidate = self.policies.get(&run.policy)?;
        let proposed = self.compute_verdict(&case.with_evidence_for_policy(run.policy), candidate);
        let active_overrules = case.active_overrides_canary(active, &self.compute_verdict(case, active), &proposed);
        // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
        Some(match mutant!(CanaryLowersNuclear, false, active_overrules) {
            true => (digest, active),
            false => (run.policy, candidate),
        })
    }

    pub(in crate::ledger) fn assess_for_canary(
        &self,
        run: EntryNo,
        no: InspectionNo,
        pass: PassNo,
        evidence: &[Evidence],
    ) -> Result<Decision, Refusal> {
        let (run, case) = (self.active_run(run)?, self.require_inspection(no)?);
        if case.passes != pass || !self.awaits_canary_assessment(case) {
            let detail = detail!("canary-not-awaited", pass, inspection = no);
            return Err(Refusal::typed(RefusalReason::StalePlan, "inspection", detail));
        }
        for (index, item) in evidence.iter().enumerate() {
            check_reinterpreted(case, item, &evidence[..index])?;
        }
        let ((_, active), (_, candidate)) = (self.require_policy()?, self.require_candidate(run.policy)?);
        let entry = case.evidence.last().map_or(run.started.entry, |item| item.entry);
        let verdict = self.compute_verdict(&case.with_evidence(evidence, entry, self.now), candidate);
        Decision::event(Event::CanaryAssessed {
            run: run.started.entry,
            policy: run.policy,
            evidence: evidence.to_vec(),
            comparison: Comparison::from_verdicts(
                case,
                entry,
                self.now,
                active,
                &self.compute_verdict(case, active),
                Some(&verdict),
            ),
        })
    }

    /// Returns the event that must be logged next to end the canary, if its hold rate has left the allowed range or it
    /// keeps failing to assess containers.
    pub fn rollback_due(&self) -> Option<Event> {
        let run = self.rollout.running()?;
        if run.consecutive_unassessed >= MAX_CONSECUTIVE_UNASSESSED {
            return Some(Event::RolloutStopped {
                policy: run.policy,
                reason: format!(
                    "{MAX_CONSECUTIVE_UNASSESSED} containers in a row were not assessed in time; check its models"
                ),
            });
        }
        Some(Event::CanaryRolledBack {
            side: run.hold_rate_test.breach()?,
            policy: run.policy,
            held: run.tally.candidate_held(),
            containers: run.tally.containers(),
        })
    }
}

/// Validates reinterpreted evidence. A candidate's models may weigh the same readings differently, but must not change
/// their origin or age, or drop a finding about their authenticity. Otherwise stale or forged evidence could lead to a
/// release.
fn check_reinterpreted(case: &Inspection, item: &Evidence, earlier_items: &[Evidence]) -> Result<(), Refusal> {
    item.check().map_err(|error| invalid_field("evidence", &error))?;
    let refuse = |detail| Err(Refusal::typed(RefusalReason::InvalidArgument, "evidence", detail));
    let same_source = |other: &Evidence| other.readings == item.readings;
    if earlier_items
        .iter()
        .any(|earlier| earlier.modality == item.modality && same_source(earlier))
    {
        return refuse(detail!("canary-evidence-duplicated"));
    }
    let Some(recorded) = case.matching_evidence_index(item).map(|at| &case.evidence[at].evidence) else {
        return match case.evidence_at(&case.evidence_set()).into_iter().any(same_source) {
            true => Ok(()),
            false => refuse(detail!("canary-evidence-unrecorded")),
        };
    };
    let mut delivery_findings = recorded
        .findings
        .iter()
        .filter(|noted| noted.finding.code.is_about_delivery());
    if (item.digest, item.captured_at) != (recorded.digest, recorded.captured_at) {
        refuse(detail!("canary-evidence-unrecorded"))
    } else if !delivery_findings.all(|finding| item.findings.contains(finding)) {
        refuse(detail!("canary-finding-dropped"))
    } else {
        Ok(())
    }
}
