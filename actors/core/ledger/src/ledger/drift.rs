//! Updates and resets the cluster's drift charts.
//!
//! A drift chart is a statistical control chart. It raises an alarm when a device or the traffic deviates from the
//! baseline in the active policy.

use std::collections::BTreeSet;

use portcullis_domain::drift::{ChartKey, DriftAlarm, DriftObservation};
use portcullis_domain::event::Event;
use portcullis_domain::fusion::{Reason, Verdict};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::transitions::LogPosition;

use super::{Decision, Ledger, Scanner};

impl Ledger {
    /// Adds a conclusion to the drift charts, before it is applied to the inspection. Returns the alarms raised.
    pub(super) fn update_drift_charts(
        &mut self,
        position: LogPosition,
        no: InspectionNo,
        evidence: &[u32],
        verdict: &Verdict,
    ) -> Vec<DriftAlarm> {
        // Skip exercises, which involve no real devices or containers. Also skip containers selected by risk, because
        // the charts' baselines describe all traffic.
        let is_selected_by_risk = |case: &Inspection| {
            let selection = case.targeting.selection.as_ref();
            selection.is_some_and(|record| record.draw.is_some() && record.drawn_channel().is_none())
        };
        if self
            .cases
            .get(no)
            .is_some_and(|case| case.is_exercise() || is_selected_by_risk(case))
        {
            return Vec::new();
        }
        let policy = self.policies.active().and_then(|digest| self.policies.get(&digest));
        let baseline = policy.and_then(|policy| policy.watch.as_ref());
        let (Some(policy), Some(baseline), Some(case)) = (policy, baseline, self.cases.get(no)) else {
            return Vec::new();
        };
        // The baselines describe the active policy, so use its verdict even if a canary policy decided the case.
        let was_assessed_by_canary = case.rollout.assessment.is_some();
        let active_result = was_assessed_by_canary.then(|| (case.evidence_set(), self.compute_verdict(case, policy)));
        let (evidence, verdict) = active_result.as_ref().map_or((evidence, verdict), |active_result| {
            (&active_result.0[..], &active_result.1)
        });
        // The charted hold rate counts only the containers that were held because of evidence. Remove other reasons
        // from the verdict, such as a check that is due to random sampling.
        let may_have_controls =
            case.targeting.selection.is_some() || case.targeting.hold.is_some() || !case.image_reviews.is_empty();
        let evidence_verdict = may_have_controls.then(|| verdict.without_outstanding_controls());
        let verdict = evidence_verdict.as_ref().unwrap_or(verdict);
        let scan_lane = case
            .contributing_scans()
            .last()
            .and_then(|record| self.lane_of_scan(&record.scan));
        let observed = DriftObservation {
            inspection: no,
            lane: scan_lane.or(case.stage.lane()),
            at: position.at,
            evidence: &case.evidence_at(evidence),
            verdict,
        };
        self.drift_charts
            .observe_with_sensor_kinds(baseline, &policy.sensor_kinds, &observed)
    }

    /// Removes the charts of devices that no lane or scanner has any more, which bounds the number of charts.
    pub(super) fn prune_charts(&mut self) {
        let lanes = &self.lanes;
        let scanner_devices = BTreeSet::from_iter(self.scanners_with_charts().flat_map(Scanner::devices));
        self.drift_charts.retain_devices(|device| {
            scanner_devices.contains(device) || lanes.values().any(|lane| lane.spec.device(device).is_some())
        });
        self.prune_drift_alarms();
    }

    /// Removes the drift alarms of charts that were restarted.
    pub(super) fn prune_drift_alarms(&mut self) {
        let charts = &self.drift_charts;
        self.alarms
            .retain_drift_alarms(|chart| charts.active_alarm(chart).is_some());
    }

    pub(super) fn reset_chart(&self, chart: ChartKey, reason: String) -> Result<Decision, Refusal> {
        if reason.trim().is_empty() || reason.len() > TEXT_MAX {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "reason",
                detail!("chart-reset-reason", max_bytes = TEXT_MAX),
            ));
        }
        let Some(state) = self.drift_charts.get(&chart) else {
            return Err(Refusal::typed(
                RefusalReason::UnknownChart,
                "chart",
                detail!("chart-unknown", chart),
            ));
        };
        // Resetting a chart that is not in alarm would only discard the deviation accumulated so far.
        if self.drift_charts.active_alarm(&chart).is_none() {
            return Decision::no_change(Answer::Done);
        }
        let lane = state.lane;
        Decision::event(Event::ChartReset { chart, lane, reason })
    }
}

/// Returns whether both verdicts list the same drifting charts.
pub(super) fn same_drift(a: &Verdict, b: &Verdict) -> bool {
    let drifting = |reason: &&Reason| matches!(reason, Reason::Drifting { .. });
    a.reasons.iter().filter(drifting).eq(b.reasons.iter().filter(drifting))
}
