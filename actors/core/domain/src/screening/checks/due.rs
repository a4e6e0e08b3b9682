//! What exists is due: a container that is seen on a lane stays until each of that lane's due devices has measured it.

use super::{DeclaredValue, Gap, Measurements};
use crate::base::id::Timestamp;
use crate::screening::gate::Blocker;
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::scans::{RecordedScan, ScanFlaw};
use crate::sensing::evidence::Modality;

/// Two records of one device that are further apart are of two passes.
const NEXT_PASS_MS: u64 = 90_000;

impl Inspection {
    /// Returns the scans that show the container on a lane during this visit.
    fn sightings(&self) -> impl Iterator<Item = &RecordedScan> {
        use ScanFlaw::{Detached, OtherTerminal, TooOld, Trial};
        let with_gaps = self.scans.iter().filter(|item| !item.verdict.gaps.is_empty());
        with_gaps.filter(|item| !matches!(self.flaw_of(item), Some(Detached | Trial | OtherTerminal | TooOld)))
    }

    /// Returns every logged gap with the time at which it was recorded.
    fn dated_gaps(&self) -> impl Iterator<Item = (Timestamp, &Gap)> {
        let scans = self.sightings().map(|item| (item.at, &item.verdict));
        let verdicts = scans.chain(self.conclusion.iter().map(|item| (item.at, &item.verdict)));
        verdicts.flat_map(|(at, verdict)| verdict.gaps.iter().map(move |gap| (at, gap)))
    }

    /// Returns the sensors that are due, whether or not they have measured the container. The latest pass decides, so a
    /// rescan profits from a device's waiver.
    pub(super) fn due_sensors(&self) -> Vec<Modality> {
        let scans = self.scans.iter().map(|item| &item.verdict);
        let mut verdicts = scans.chain(self.conclusion.iter().map(|item| &item.verdict));
        if !verdicts.any(|verdict| verdict.gaps.iter().any(|gap| gap.due)) || self.is_unannounced() {
            return Vec::new();
        }
        let mut gaps = Vec::from_iter(self.dated_gaps().filter(|(_, gap)| !gap.required));
        gaps.sort_by_key(|(at, gap)| (gap.modality, *at));
        let by_sensor = gaps.chunk_by(|one, other| one.1.modality == other.1.modality);
        let due = by_sensor.filter_map(|gaps| gaps.last().filter(|(_, gap)| gap.due));
        let sensors = due.map(|(_, gap)| gap.modality);
        sensors.filter(|sensor| self.needs_measurement(*sensor)).collect()
    }

    fn needs_measurement(&self, sensor: Modality) -> bool {
        let manifest = &self.manifest;
        let has_declared_mass = || {
            manifest.empty
                || manifest.declared_mass_g().or(manifest.mass_bound_g()).is_some()
                || self.undetermined_value(DeclaredValue::Mass).is_some()
        };
        let is_waived = (sensor == Modality::Radiography && self.waived_scan().is_some())
            || self.visit.lane_work.signed_off.contains(&sensor);
        (sensor != Modality::Weighbridge || has_declared_mass())
            && !is_waived
            && !self.is_replaced_by_examination(sensor)
    }

    /// Whether the container would have to wait for `sensor` if it were due.
    pub(super) fn is_unmeasured(&self, sensor: Modality) -> bool {
        self.needs_measurement(sensor) && !Measurements::of(self, None).has_measured(sensor)
    }

    /// Returns the due sensors that have delivered nothing usable in this visit.
    pub fn missing_due_sensors(&self) -> Vec<Modality> {
        mutant!(DeviceNotDue, return Vec::new());
        let mut sensors = self.due_sensors();
        if !sensors.is_empty() {
            let measurements = Measurements::of(self, None);
            sensors.retain(|sensor| !measurements.has_measured(*sensor));
        }
        sensors
    }

    /// Whether a due device has not measured the container.
    pub fn lacks_due_check(&self) -> bool {
        !self.missing_due_sensors().is_empty()
    }

    /// Whether the container lacks a due check, and has had only one pass to get it.
    pub(crate) fn needs_pass_for_due_check(&self) -> bool {
        let missing = self.missing_due_sensors();
        let lacks_check = |gaps: &[Gap]| gaps.iter().any(|gap| gap.due && missing.contains(&gap.modality));
        let failed = Vec::from_iter(self.sightings().filter(|item| lacks_check(&item.verdict.gaps)));
        let called_up = self.conclusion.iter().find(|item| lacks_check(&item.verdict.gaps));
        let follows_failure = |later: &&RecordedScan| {
            let is_earlier = |at: Timestamp| later.scan.captured_at.millis_since(at) > NEXT_PASS_MS;
            let mut same_device = failed.iter().filter(|item| item.scan.origin == later.scan.origin);
            same_device.any(|item| is_earlier(item.scan.captured_at))
                || called_up.is_some_and(|item| is_earlier(item.at))
        };
        !missing.is_empty() && !failed.iter().any(follows_failure)
    }

    /// Whether only due checks, and perhaps an analyst, keep the container from its release.
    pub fn awaits_only_due_checks(&self) -> bool {
        let is_routine = |blocker| matches!(blocker, Blocker::MissingEvidence | Blocker::ImageReview);
        self.stage == Stage::UnderReview && self.lacks_due_check() && self.is_releasable_but_for(is_routine)
    }

    /// Whether only input that is not overdue, or the rescan of a changed load, keeps the container from its release.
    /// An analyst or a due check may be outstanding too.
    pub fn awaits_only_input_or_rescan(&self) -> bool {
        let has_changed = self.has_rescan_order() && self.visit.lane_work.load_since.is_some();
        let is_routine = |blocker| match blocker {
            Blocker::AwaitedInput => self.open_waits().all(|wait| wait.since.is_some()),
            Blocker::MissingEvidence => self.needs_pass_for_due_check(),
            Blocker::Rescan | Blocker::ImageReview => true,
            _ => false,
        };
        self.stage == Stage::UnderReview
            && (has_changed || self.awaits_input())
            && self.is_releasable_but_for(is_routine)
    }

    fn is_releasable_but_for(&self, is_routine: impl Fn(Blocker) -> bool) -> bool {
        self.attention.awaited.is_none()
            && self.is_approved_for_release()
            && !self.has_adverse_conclusion_since_ruling()
            && self.blocker_counts().all(|(blocker, _)| is_routine(blocker))
    }

    /// Whether the container is under review only until an analyst, its lane or a sender has finished.
    pub fn awaits_routine_steps(&self) -> bool {
        self.awaits_only_analyst()
            || (self.awaits_only_due_checks() && self.needs_pass_for_due_check())
            || self.awaits_only_input_or_rescan()
    }
}
