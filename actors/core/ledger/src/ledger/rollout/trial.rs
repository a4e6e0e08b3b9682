//! Trial lanes: observe-only lanes at a terminal whose enforcing lanes can do their work.

use std::sync::Arc;

use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{InspectionNo, LaneId, TerminalId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::Lane;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_domain::trial::is_advisory;

use crate::ledger::Ledger;
use crate::ledger::validation::refuse;

impl Ledger {
    /// Whether a lane only observes beside an enforcing one, so that its passes satisfy nothing.
    pub fn is_trial_lane(&self, lane: LaneId) -> bool {
        self.lane(lane)
            .is_some_and(|lane| self.is_trial_at(lane, &lane.spec.terminal))
    }

    /// Whether `lane` is a trial lane for the containers of `terminal`.
    ///
    /// It is not if no enforcing lane has one of its required sensors, because no container could then be scanned.
    /// Closed lanes count as enforcing, so that closing them cannot lift a control.
    fn is_trial_at(&self, lane: &Lane, terminal: &TerminalId) -> bool {
        mutant!(TrialLaneSatisfies, return false);
        if !self.is_observe_only(lane.spec.id) || !self.has_trial_lanes() {
            return false;
        }
        let enforcing = self
            .lanes
            .values()
            .filter(|other| other.spec.terminal == *terminal && !self.is_observe_only(other.spec.id));
        let enforced = Vec::from_iter(enforcing.flat_map(|other| self.sensors_of(other)));
        let own = self.sensors_of(lane);
        let mut required = self.policy().into_iter().flat_map(|(_, policy)| {
            let passive = policy.selection.iter().flat_map(|section| &section.passive);
            let modalities = policy.required.iter().map(|item| &item.modality).chain(passive);
            modalities.map(|modality| policy.sensor_for(*modality))
        });
        // A scanner without declared sensors may have any of them until it has delivered.
        !enforced.is_empty()
            && required.all(|sensor| {
                !sensor.is_measured() || enforced.contains(&sensor) || !(own.is_empty() || own.contains(&sensor))
            })
    }

    /// Refuses to send a container to a trial lane.
    pub(in crate::ledger) fn check_not_trial(&self, lane: LaneId, inspection: InspectionNo) -> Result<(), Refusal> {
        match self.is_trial_lane(lane) {
            true => refuse(
                RefusalReason::LaneUnable,
                "lane",
                detail!("lane-on-trial", lane, inspection),
            ),
            false => Ok(()),
        }
    }

    /// Sets whether a scan for inspection `no` is a trial. A revised, joined or reassigned record keeps its first
    /// mark, so that a change of the lane's mode has no effect on earlier passes.
    pub(in crate::ledger) fn with_trial_mark(&self, no: InspectionNo, mut scan: Arc<Scan>) -> Arc<Scan> {
        // A notice or an uncertain weighing has its record's id as its revision.
        let first_mark = [scan.id, scan.revision].into_iter().find_map(|id| {
            let mut holders = std::iter::once(no).chain(self.inspections_with_scan(id));
            holders.find_map(|holder| Some(self.cases.get(holder)?.scan(id)?.scan.clues.trial))
        });
        let trial = first_mark.unwrap_or_else(|| {
            // An installed scanner also serves the containers of other terminals.
            scan.origin.lane().and_then(|id| self.lane(id)).is_some_and(|lane| {
                self.is_trial_lane(lane.spec.id)
                    || self
                        .cases
                        .get(no)
                        .is_some_and(|case| self.is_trial_at(lane, &case.terminal))
            })
        });
        if scan.clues.trial != trial {
            Arc::make_mut(&mut scan).clues.trial = trial;
        }
        scan
    }

    /// Returns the highest suspicion that a scan may leave. An advisory scan adds none, and lifts none that an earlier
    /// revision has left.
    pub(in crate::ledger) fn suspicion_limit(
        case: Option<&Inspection>,
        scan: &Scan,
        analysis: &Analysis,
        verdict: &Verdict,
    ) -> Tier {
        match is_advisory(scan, &analysis.evidence, verdict) {
            true => case
                .and_then(|case| case.scan(scan.id))
                .map_or(Tier::Release, |earlier| earlier.suspicion),
            false => Tier::Exam,
        }
    }
}
