//! Watches a lane whose device has failed, and checks where its work went, what was released and what the outlook said.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use portcullis_config::DrillInvariants;
use portcullis_proto::v1::{self, event::Details, get_inspection_request::Target};
use tokio::time::Instant;
use tonic::Status;

use super::lane_targets::{DeviceTarget, PortLanes, is_slow, sensor_name};
use super::members::Members;
use super::report::{Check, format_seconds};
use super::to_millis;

/// A call-up may already be on its way when the cluster notices the failure.
const SCHEDULER_GRACE: Duration = Duration::from_secs(2);
const PAGE_SIZE: u32 = 500;

/// The state of the failed lane's terminal at one moment.
#[derive(Debug, Clone, Default)]
struct Sample {
    /// The time since the fault was injected.
    after: Duration,
    log_size: u64,
    device_works: bool,
    /// The lane of each container that has one, by inspection number.
    lanes: BTreeMap<u64, u32>,
    /// The number of containers that have no lane yet, and need the device.
    waiting: usize,
}

/// The observations during one device's failure.
#[derive(Debug)]
pub(super) struct DeviceOutage {
    pub(super) target: DeviceTarget,
    lost_sensors: Vec<String>,
    /// The policy's rescan, which may make up for a sensor.
    rescan: Option<v1::PolicyLookAgain>,
    began: Instant,
    /// The lanes that the containers had before the fault, and in the latest sample.
    first_lanes: BTreeMap<u64, u32>,
    last: Sample,
    /// When the lane first reported that the device does not work.
    pub(super) noticed_after: Option<Duration>,
    /// The first log entry in which the scheduler must know of the failure.
    informed_from: Option<u64>,
    /// Whether the device worked again during the fault, as it does after a node has restarted.
    was_interrupted: bool,
    longest_queue: usize,
    /// The containers that other lanes got during the fault.
    taken_elsewhere: BTreeSet<u64>,
    /// Each container that the failed lane had, with its timeline. `None` until it has been looked up.
    cases: BTreeMap<u64, Option<v1::GetInspectionResponse>>,
    /// When the outlook first played without the lane, and its reason.
    outlook: Option<(Duration, String)>,
}

impl DeviceOutage {
    /// Records the state before the fault.
    pub(super) async fn prepare(members: &Members, target: DeviceTarget) -> Result<Self, Status> {
        let mut outage = Self::new(target);
        let policy = members.read_patiently(&v1::GetPolicyRequest::default()).await?.policy;
        outage.rescan = policy.and_then(|policy| policy.look_again);
        let sample = outage.take_sample(members).await?;
        outage.start(sample);
        Ok(outage)
    }

    fn new(target: DeviceTarget) -> Self {
        Self {
            lost_sensors: target.lost_sensors(),
            target,
            rescan: None,
            began: Instant::now(),
            first_lanes: BTreeMap::new(),
            last: Sample::default(),
            noticed_after: None,
            informed_from: None,
            was_interrupted: false,
            longest_queue: 0,
            taken_elsewhere: BTreeSet::new(),
            cases: BTreeMap::new(),
            outlook: None,
        }
    }

    fn start(&mut self, sample: Sample) {
        self.began = Instant::now();
        self.first_lanes = sample.lanes.clone();
        self.record(sample);
    }

    /// Looks at the terminal once.
    pub(super) async fn observe(&mut self, members: &Members) -> Result<(), Status> {
        let sample = self.take_sample(members).await?;
        self.record(sample);
        self.look_up_cases(members).await?;
        if self.outlook.is_none() && !self.last.device_works {
            let request = v1::GetOutlookRequest {
                terminal: self.target.lane.terminal.clone(),
                brief: true,
                ..v1::GetOutlookRequest::default()
            };
            self.record_outlook(&members.read_patiently(&request).await?);
        }
        Ok(())
    }

    /// Returns whether the lane reports that the device works, or `None` if that is unknown.
    pub(super) async fn device_works(&self, members: &Members) -> Option<bool> {
        let lanes = PortLanes::read(members).await.ok()?;
        let lane = lanes.numbered(self.target.lane.number).ok()?;
        Some(lane.device(&self.target.device.name).ok()?.works)
    }

    async fn take_sample(&self, members: &Members) -> Result<Sample, Status> {
        let device_works = self.device_works(members).await;
        let mut sample = Sample {
            device_works: device_works.ok_or_else(|| Status::unavailable("the device is not listed"))?,
            after: self.began.elapsed(),
            ..Sample::default()
        };
        let stages = [v1::Stage::Queued, v1::Stage::Assigned, v1::Stage::InPass];
        let mut request = v1::ListInspectionsRequest {
            stages: stages.map(i32::from).into(),
            terminal: self.target.lane.terminal.clone(),
            page_size: PAGE_SIZE,
            consistency: v1::Consistency::Quorum.into(),
            ..v1::ListInspectionsRequest::default()
        };
        loop {
            let page = members.read_patiently(&request).await?;
            sample.log_size = page.read_point.map_or(0, |point| point.log_size);
            for case in &page.inspections {
                match case.lane.or(case.instruction.and_then(|instruction| instruction.lane)) {
                    Some(lane) => sample.lanes.extend([(case.number, lane)]),
                    None => sample.waiting += usize::from(self.needs_device(case)),
                }
            }
            if page.next_page_token.is_empty() {
                return Ok(sample);
            }
            request.page_token = page.next_page_token;
        }
    }

    fn record(&mut self, sample: Sample) {
        for (&number, &lane) in &sample.lanes {
            if lane == self.target.lane.number {
                self.cases.entry(number).or_default();
            } else if self.first_lanes.get(&number) != Some(&lane) {
                self.taken_elsewhere.insert(number);
            }
        }
        if !sample.device_works && sample.after >= *self.noticed_after.get_or_insert(sample.after) + SCHEDULER_GRACE {
            self.informed_from.get_or_insert(sample.log_size);
        }
        self.was_interrupted |= sample.device_works && self.noticed_after.is_some();
        self.longest_queue = self.longest_queue.max(sample.waiting);
        self.last = sample;
    }

    fn record_outlook(&mut self, outlook: &v1::GetOutlookResponse) {
        let mut lanes = outlook.terminals.iter().flat_map(|terminal| &terminal.lanes);
        let hindered = lanes.find(|lane| lane.lane == self.target.lane.number && !lane.obstacle.is_empty());
        self.outlook = hindered.map(|lane| (self.last.after, lane.obstacle.clone()));
    }

    /// Reads the failed lane's containers again, except those that are released or have left.
    pub(super) async fn look_up_cases(&mut self, members: &Members) -> Result<(), Status> {
        for (number, known) in &mut self.cases {
            if !known.iter().flat_map(|it| &it.inspection).any(is_released) {
                let request = v1::GetInspectionRequest {
                    target: Some(Target::Inspection(*number)),
                    view: v1::InspectionView::Full.into(),
                    ..v1::GetInspectionRequest::default()
                };
                *known = Some(members.read_patiently(&request).await?);
            }
        }
        Ok(())
    }

    /// Returns the failed lane's containers with their timelines.
    fn cases(&self) -> impl Iterator<Item = (&v1::Inspection, &[v1::Event])> {
        let known = self.cases.values().flatten();
        known.filter_map(|response| Some((response.inspection.as_ref()?, &response.timeline[..])))
    }

    fn needs_device(&self, case: &v1::Inspection) -> bool {
        self.target.is_controller() || self.lost_sensors.iter().any(|sensor| may_require(case, sensor))
    }

    /// Returns whether a container needed `sensor` for its release, and neither it nor a substitute has measured it.
    fn lacks_measurement(&self, case: &v1::Inspection, timeline: &[v1::Event], sensor: &String) -> bool {
        let lane = &self.target.lane;
        let passed_here = case.passes > 0 && timeline.iter().rev().find_map(sent_to) == Some(lane.number);
        let was_scanned_here = passed_here || case.scans.iter().any(|scan| scan.scanner_lane == Some(lane.number));
        let is_for_rescans = self
            .rescan
            .is_some_and(|rescan| sensor_name(rescan.with, "") == *sensor);
        let is_skipped = is_slow(sensor) && case.conclusion.as_ref().is_some_and(|it| it.stopped);
        // Without a declared mass, there is nothing to weigh against.
        let is_due = was_scanned_here && !is_skipped && !is_for_rescans && sensor != "weighbridge";
        let is_laden = case.manifest.as_ref().is_none_or(|manifest| !manifest.empty);
        let is_required = requires(case, sensor) || (may_require(case, sensor) && is_laden && lane.is_required(sensor));
        let substitute = self
            .rescan
            .filter(|rescan| sensor_name(rescan.makes_up_for, "") == *sensor);
        let counts = |item: &v1::Evidence| {
            sensor_name(item.modality, &item.sensor_kind) == *sensor
                || substitute.is_some_and(|rescan| rescan.with == item.modality)
        };
        (is_due || is_required) && !case.evidence.iter().any(counts)
    }

    /// Checks that none of the lane's containers was released without an endangered sensor, except by an officer.
    pub(super) fn check_releases(&self) -> Check {
        let mut released = self
            .cases()
            .filter(|(case, _)| is_released(case) && case.adjudications.is_empty());
        let violation = released.find_map(|(case, timeline)| {
            let mut sensors = self.target.endangered_sensors().into_iter();
            let sensor = sensors.find(|it| self.lacks_measurement(case, timeline, it))?;
            Some(format!("{} was released without {sensor}", case.equipment_id))
        });
        let coverage = format!("containers followed from {}: {}", self.lane(), self.cases().count());
        Check::from_violation("Nothing was wrongly released", violation, coverage)
    }

    /// Checks that the lane got no more work and kept none, and that other lanes took it. Fails with the reason if the
    /// outage cannot show that.
    fn check_work(&self) -> Result<Check, String> {
        let (number, lane) = (self.target.lane.number, self.lane());
        let informed_from = self.informed_from.ok_or("the fault was too short to follow the work")?;
        if self.was_interrupted {
            return Err(format!(
                "{} worked again before the fault was over",
                self.target.device.name
            ));
        }
        let is_late_call_up = |event: &v1::Event| {
            // A truck that comes uncalled is not the scheduler's doing.
            let is_claim = matches!(&event.details, Some(Details::Assigned(it)) if it.claimed);
            sent_to(event) == Some(number) && !is_claim && (informed_from..self.last.log_size).contains(&event.entry)
        };
        let (mut moved, mut violation) = (0, None);
        for (case, timeline) in self.cases().filter(|(case, _)| self.needs_device(case)) {
            let is_on_lane = |lanes: &BTreeMap<u64, u32>| lanes.get(&case.number) == Some(&number);
            if timeline.iter().any(is_late_call_up) {
                violation = Some(format!("{} was sent to {lane} after the failure", case.equipment_id));
            } else if is_on_lane(&self.first_lanes) && is_on_lane(&self.last.lanes) {
                violation = Some(format!("{} stayed at {lane} throughout", case.equipment_id));
            }
            moved += usize::from(timeline.iter().rev().find_map(sent_to).is_some_and(|it| it != number));
        }
        let (queue, taken) = (self.longest_queue, self.taken_elsewhere.len().max(moved));
        if violation.is_none() && moved == 0 && queue == 0 {
            return Err(format!("there was no work to move: no container waited for {lane}"));
        }
        let is_idle = (taken == 0).then(|| format!("no other lane took a container, although {queue} waited"));
        let coverage =
            format!("other lanes took {taken} containers, {moved} of them from {lane}; up to {queue} waited");
        let description = "The work moved to other lanes";
        Ok(Check::from_violation(description, violation.or(is_idle), coverage))
    }

    fn check_outlook(&self) -> Check {
        let found = match &self.outlook {
            Some((after, obstacle)) => format!("after {}: {obstacle}", format_seconds(to_millis(*after))),
            None => format!("it never said that {} cannot take work", self.lane()),
        };
        Check::new("The outlook noticed", self.outlook.is_some(), found)
    }

    /// Returns the checks that the drill asks for, or for each the reason why it is inconclusive.
    pub(super) fn expectations(&self, wanted: &DrillInvariants) -> impl Iterator<Item = Result<Check, String>> {
        let work = wanted.work_moves.then(|| self.check_work());
        work.into_iter()
            .chain(wanted.outlook_notices.then(|| Ok(self.check_outlook())))
    }

    fn lane(&self) -> String {
        format!("lane-{}", self.target.lane.number)
    }
}

fn is_released(case: &v1::Inspection) -> bool {
    case.may_leave == Some(true) || case.stage() == v1::Stage::Departed
}

fn requires(case: &v1::Inspection, sensor: &String) -> bool {
    let mut built_in = case.required_sensors.iter();
    built_in.any(|required| sensor_name(*required, "") == *sensor) || case.required_sensor_kinds.contains(sensor)
}

/// A container lists no required sensors under a policy that scans everything.
fn may_require(case: &v1::Inspection, sensor: &String) -> bool {
    requires(case, sensor) || (case.required_sensors.is_empty() && case.required_sensor_kinds.is_empty())
}

/// Returns the lane that an event calls or advises a container to.
fn sent_to(event: &v1::Event) -> Option<u32> {
    match event.details.as_ref()? {
        Details::Assigned(assigned) => Some(assigned.lane),
        Details::LaneAdvised(advised) => advised.lane,
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use v1::Modality::{Radiation, Radiography, RadiographyAbove};

    use super::super::lane_targets::tests::{fault, lane};
    use super::*;

    /// The container that lane 1 has when its X-ray fails.
    const CASE: u64 = 50;

    /// Plays an outage in which `waiting` containers queue, and which ends with the containers on `last_lanes`. The
    /// scheduler knows of it from log entry 20.
    fn outage(waiting: usize, last_lanes: &[(u64, u32)]) -> DeviceOutage {
        let port = PortLanes::new(vec![lane(1, &[Radiography, Radiation])]);
        let mut outage = DeviceOutage::new(port.device(&fault("lane-1", "radiography")).unwrap());
        let sample = |seconds, lanes: &[(u64, u32)]| Sample {
            after: Duration::from_secs(seconds),
            log_size: 10 + seconds,
            device_works: seconds == 0,
            lanes: lanes.iter().copied().collect(),
            waiting,
        };
        outage.start(sample(0, &[(CASE, 1), (51, 2)]));
        for seconds in [1, 10, 60] {
            outage.record(sample(seconds, last_lanes));
        }
        outage
    }

    /// Sets the lane's container. Each call-up is a log entry and a lane.
    fn with_case(mut outage: DeviceOutage, case: v1::Inspection, call_ups: &[(u64, u32)]) -> DeviceOutage {
        let timeline = call_ups.iter().map(|&(entry, lane)| v1::Event {
            entry,
            details: Some(Details::Assigned(v1::event::Assigned {
                lane,
                ..Default::default()
            })),
            ..v1::Event::default()
        });
        let response = v1::GetInspectionResponse {
            inspection: Some(v1::Inspection {
                number: CASE,
                equipment_id: "MSKU1234565".to_owned(),
                ..case
            }),
            timeline: timeline.collect(),
            ..Default::default()
        };
        outage.cases.insert(CASE, Some(response));
        outage
    }

    fn work(waiting: usize, last_lanes: &[(u64, u32)], call_ups: &[(u64, u32)]) -> Result<(bool, String), String> {
        let check = with_case(outage(waiting, last_lanes), v1::Inspection::default(), call_ups).check_work()?;
        Ok((check.passed, check.found))
    }

    #[test]
    fn work_has_moved_only_if_other_lanes_took_it_and_the_failed_lane_got_and_kept_none() {
        let moved = "other lanes took 2 containers, 1 of them from lane-1; up to 4 waited";
        let result = work(4, &[(CASE, 2), (52, 2)], &[(5, 1), (30, 2)]);
        assert_eq!(result, Ok((true, moved.to_owned())));
        for (result, expected) in [
            (work(4, &[(52, 2)], &[(5, 1), (30, 1)]), "was sent to lane-1 after"),
            (work(4, &[(CASE, 1), (52, 2)], &[(5, 1)]), "stayed at lane-1"),
            (work(4, &[(51, 2)], &[(5, 1)]), "no other lane took a container"),
        ] {
            let (passed, found) = result.unwrap();
            assert!(!passed && found.contains(expected), "{found}");
        }
    }

    #[test]
    fn without_work_to_move_the_check_is_inconclusive_although_other_lanes_scan() {
        let reason = work(0, &[(52, 2)], &[(5, 1)]).unwrap_err();
        assert!(reason.starts_with("there was no work to move"), "{reason}");
    }

    #[test]
    fn a_release_without_the_failed_sensor_is_wrong_unless_an_officer_decided_it() {
        let released_with = |sensors: &[v1::Modality]| v1::Inspection {
            may_leave: Some(true),
            passes: 1,
            evidence: Vec::from_iter(sensors.iter().map(|sensor| v1::Evidence {
                modality: (*sensor).into(),
                ..v1::Evidence::default()
            })),
            ..v1::Inspection::default()
        };
        let check = |case| with_case(outage(1, &[]), case, &[(5, 1)]).check_releases();
        let unmeasured = released_with(&[Radiation]);
        let failed = check(unmeasured.clone());
        assert!(!failed.passed);
        assert_eq!(failed.found, "MSKU1234565 was released without radiography");
        let (mut stopped, mut decided) = (unmeasured.clone(), unmeasured);
        stopped.may_leave = Some(false);
        decided.adjudications.push(v1::Adjudication::default());
        for case in [stopped, decided, released_with(&[Radiation, Radiography])] {
            assert!(check(case).passed);
        }

        let mut rescanned = with_case(outage(1, &[]), released_with(&[RadiographyAbove]), &[(5, 1)]);
        assert!(!rescanned.check_releases().passed);
        rescanned.rescan = Some(v1::PolicyLookAgain {
            with: RadiographyAbove.into(),
            makes_up_for: Radiography.into(),
            ..Default::default()
        });
        assert!(rescanned.check_releases().passed, "the policy accepts the top view");
    }

    #[test]
    fn a_failed_scanner_or_controller_must_not_cause_a_release_without_a_required_scan() {
        let mut installed = lane(1, &[]);
        installed.scanners.push(v1::LaneScanner {
            name: "north".to_owned(),
            sensors: vec![Radiography.into()],
            ..v1::LaneScanner::default()
        });
        installed.duties.push(v1::DeviceDuty {
            device: "north".to_owned(),
            required_by_policy: true,
            ..v1::DeviceDuty::default()
        });
        let port = PortLanes::new(vec![installed]);
        for device in ["north", "controller"] {
            let outage = DeviceOutage::new(port.device(&fault("lane-1", device)).unwrap());
            let unscanned = v1::Inspection {
                may_leave: Some(true),
                ..v1::Inspection::default()
            };
            assert!(!with_case(outage, unscanned, &[]).check_releases().passed, "{device}");
        }
    }

    #[test]
    fn the_outlook_has_noticed_only_if_it_names_the_failed_lane() {
        for (hindered_lane, expected) in [(1, true), (2, false)] {
            let lanes = [1, 2].map(|lane| v1::OutlookLane {
                lane,
                obstacle: if lane == hindered_lane { "no X-ray" } else { "" }.to_owned(),
                ..v1::OutlookLane::default()
            });
            let mut outage = outage(1, &[]);
            outage.record_outlook(&v1::GetOutlookResponse {
                terminals: vec![v1::TerminalOutlook {
                    lanes: lanes.into(),
                    ..v1::TerminalOutlook::default()
                }],
                ..v1::GetOutlookResponse::default()
            });
            assert_eq!(outage.check_outlook().passed, expected);
        }
    }
}
