//! Records which sensors were due for a verdict, and watches each device's share of checks that were not made.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::checks::{Check, CheckState, Gap, Measurements};
use portcullis_domain::codec::canonical;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{InspectionNo, LaneId};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::scan::Scan;
use portcullis_domain::transitions::LogPosition;

use super::Ledger;

/// A device gets an alarm when it has missed this many of its last 32 checks.
const MISSED_CHECKS_ALARM: u32 = 8;
/// It can get another one after the count has fallen to this.
const MISSED_CHECKS_RECOVERED: u32 = 2;
/// A pass's records have normally been delivered and joined after this time.
const USUAL_DELIVERY_MS: u64 = 2 * 60 * 1000;

/// The results of a device's last 32 checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct MissedChecks {
    /// One bit for each check, set if it was not made. The lowest is the latest.
    recent: u32,
    reported: bool,
}

canonical!(struct MissedChecks { recent, reported });

impl Ledger {
    /// Returns the checks of an open or closed visit, under the policy that decided it, or else the active one.
    pub fn checks(&self, case: &Inspection) -> Vec<Check> {
        self.policy_for_checks(case)
            .map_or_else(Vec::new, |policy| case.checks(policy))
    }

    /// Returns the checks that failed or were not made, if the container is released and still in the port.
    pub fn unpassed_checks_of_release(&self, case: &Inspection) -> Vec<Check> {
        if case.stage != Stage::Released || case.is_exercise() || self.is_outside_port(case.no) {
            return Vec::new();
        }
        let mut checks = self.checks(case);
        checks.retain(|check| matches!(check.state, CheckState::Failed | CheckState::NotMade(_)));
        checks
    }

    fn policy_for_checks(&self, case: &Inspection) -> Option<&Policy> {
        let concluded = case
            .conclusion
            .as_ref()
            .and_then(|item| self.policies.get(&item.policy));
        concluded.or_else(|| Some(self.policy()?.1)).map(AsRef::as_ref)
    }

    pub(super) fn lacks_required_check(&self, case: &Inspection) -> bool {
        self.legacy_lacks_required_check(case).unwrap_or_else(|| {
            self.policy_for_checks(case)
                .is_some_and(|policy| case.lacks_required_check(policy))
                || (self.stops_failed_checks() && case.is_suspicious_without_image())
        })
    }

    /// Returns the sensors that measure every truck on a lane, as gaps.
    pub(super) fn due_sensors(&self, lane: LaneId) -> Vec<Gap> {
        let devices = self.lane(lane).into_iter().flat_map(|lane| &lane.spec.devices);
        let live = devices.filter_map(|device| match device.kind {
            DeviceKind::Sensor(modality) => Some((modality, &device.id)),
            DeviceKind::Controller => None,
        });
        let installed = self
            .scanners_of(lane)
            .flat_map(|scanner| scanner.sensors().into_iter().map(|sensor| (sensor, &scanner.spec.id)));
        let rescan_sensor = self.policy().and_then(|(_, policy)| Some(policy.look_again?.with));
        let due = live
            .chain(installed)
            .filter(|(modality, _)| Some(*modality) != rescan_sensor);
        let is_enforcing = !self.is_observe_only(lane);
        due.map(|(modality, device)| Gap {
            modality,
            required: false,
            due: is_enforcing && self.is_device_due(device),
            source: Some((lane, device.clone())),
        })
        .collect()
    }

    /// Adds to the verdict of visit `no`'s scan the lane's sensors that the scan does not cover.
    pub(super) fn with_scan_gaps(
        &self,
        mut verdict: Verdict,
        no: InspectionNo,
        scan: &Scan,
        evidence: &[Evidence],
        is_copy: bool,
    ) -> Verdict {
        let shows_pass = !scan.is_notice() && !scan.is_joined() && scan.uploader().is_none();
        let Some(lane) = scan.origin.lane().filter(|_| shows_pass) else {
            return verdict;
        };
        let case = self.cases.get(no);
        // A revision or a reanalysis shows no further pass, so nothing becomes due that was not.
        let earlier = case
            .and_then(|case| case.scan(scan.id))
            .map(|recorded| &recorded.verdict.gaps);
        let drives_on = case.is_some_and(|case| case.stage == Stage::Released && self.lets_drive_on(case));
        let skips_x_ray = case.is_some_and(|case| self.is_x_ray_waived_for(case));
        verdict.gaps = self.legacy_gaps().unwrap_or_else(|| self.due_sensors(lane));
        verdict.gaps.retain_mut(|gap| {
            let is_slow = scan.origin.scanner().is_none() && matches!(gap.modality, Modality::Nqr | Modality::Trace);
            let was_due = |gaps: &Vec<Gap>| gaps.iter().any(|old| old.due && old.modality == gap.modality);
            // A live pass may skip its slow sensors.
            gap.due &= !is_slow && earlier.map_or(!drives_on, was_due);
            gap.due &= !(skips_x_ray && gap.modality == Modality::Radiography);
            let mut own = evidence.iter().filter(|item| item.modality == gap.modality);
            match gap.due {
                true => own.all(is_inconclusive) || scan.is_damaged() || is_copy,
                false => own.next().is_none(),
            }
        });
        verdict
    }

    /// Adds the gaps to the verdict of a conclusion.
    pub(super) fn with_conclusion_gaps(&self, case: &Inspection, mut verdict: Verdict) -> Verdict {
        // Only its devices identify the lane of the pass before a rescan.
        let earlier_lane = case.second_look.as_ref().and_then(|rescan| {
            let mut evidence = case.evidence.iter().filter(|item| item.pass == rescan.after);
            let device = &evidence.find_map(|item| item.evidence.readings.as_ref())?.device;
            Some(self.lanes().find(|(_, lane)| lane.spec.device(device).is_some())?.0)
        });
        let last_lane = case
            .stage
            .lane()
            .filter(|lane| !case.is_before_pass() && Some(*lane) != earlier_lane);
        let lanes = earlier_lane.into_iter().chain(last_lane);
        let mut due = Vec::from_iter(lanes.flat_map(|lane| self.due_sensors(lane)));
        let rescan = case.second_look.as_ref().and(self.policy());
        let replaced = rescan.and_then(|(_, policy)| Some(policy.look_again?.makes_up_for));
        due.iter_mut().for_each(|gap| gap.due &= Some(gap.modality) != replaced);
        verdict.set_conclusion_gaps(self.find_gaps(case, &verdict, &case.evidence_set(), due));
        verdict
    }

    /// Calls [`Inspection::find_gaps`]. An exercise has no gaps, because it has no truck to scan again.
    pub(super) fn find_gaps(&self, case: &Inspection, verdict: &Verdict, evidence: &[u32], due: Vec<Gap>) -> Vec<Gap> {
        self.legacy_gaps().unwrap_or_else(|| match case.is_exercise() {
            true => Vec::new(),
            false => case.find_gaps(verdict, evidence, due),
        })
    }

    /// Counts a visit's checks for their devices. Called once: after its conclusion or, without one, at its departure.
    pub(super) fn count_missed_checks(&mut self, position: LogPosition, no: InspectionNo) {
        // The conclusion of a suspicious container does not wait for every device, and nor does a truck that drives on.
        let counts = |case: &Inspection| {
            let has_waited = case.conclusion.is_some()
                || case
                    .scans
                    .first()
                    .is_some_and(|scan| position.at.millis_since(scan.at) >= USUAL_DELIVERY_MS);
            has_waited && !case.is_exercise() && case.suspicion() == Tier::Release
        };
        let Some(case) = self.cases.get(no).filter(|case| counts(case)).cloned() else {
            return;
        };
        let has_gaps = case.conclusion.iter().any(|item| !item.verdict.gaps.is_empty());
        if !has_gaps && case.scans.is_empty() && self.missed_checks.is_empty() {
            return;
        }
        let measurements = Measurements::of(&case, None);
        for check in measurements.sensors().map(|sensor| measurements.coverage(sensor)) {
            let Some(device) = &check.source else { continue };
            let mut history = self.missed_checks.remove(device).unwrap_or_default();
            history.recent = (history.recent << 1) | u32::from(check.is_missed_by_lane());
            let count = history.recent.count_ones();
            let is_known = history.reported || self.alarms.is_raised(&AlarmKey::Scanner(device.clone()));
            if count >= MISSED_CHECKS_ALARM && !is_known {
                let detail = detail!("checks-missed", device, count, window = u32::BITS);
                self.raise_or_renew_alarm(AlarmKey::Record(device.clone()), position.entry, position.at, detail);
            }
            history.reported = count >= MISSED_CHECKS_ALARM || (history.reported && count > MISSED_CHECKS_RECOVERED);
            if count > 0 {
                self.missed_checks.insert(device.clone(), history);
            }
        }
    }
}

fn is_inconclusive(evidence: &Evidence) -> bool {
    evidence
        .final_step()
        .is_none_or(|step| step.ability == DetectionCapability::Shielded)
}
