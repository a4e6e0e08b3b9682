//! Assigns installed scanners to lanes. Applies from cluster version 6.
//!
//! A scanner's lane is stored in the scanner registry instead of in the [`LaneSpec`], because the encoding of
//! `LaneSpec` cannot change and requires a signing key for every device. Lanes are created and removed by ordinary lane
//! events, which the ledger appends after the entry that needs them. Activating version 6 gives the existing scanners
//! their lanes in the same way.

use std::sync::Arc;

use imbl::OrdMap;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::{Canonical, CodecError, Reader, put_tagged, take_tagged};
use portcullis_domain::command::ScanCommand;
use portcullis_domain::detail::Detail;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::Finding;
use portcullis_domain::id::{DeviceId, LaneId, Timestamp};
use portcullis_domain::lane::{DEVICES_MAX, Lane, LaneSpec};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::scan::{Origin, PassTiming, SCANNER_SENSORS, Scan, ScannerSpec, sensor_device};
use portcullis_domain::transitions::LogPosition;

use super::health::Heartbeat;
use super::{Registry, Scanner};
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

/// Scanners registered without a lane get automatic lanes from this number up, to avoid the numbers used in
/// configuration files.
const FIRST_AUTOMATIC_LANE: LaneId = LaneId(9001);
/// The initial `usual_pass_s` of a lane that is created for a scanner.
const DEFAULT_PASS_S: u32 = 60;

/// A scanner's membership of a lane.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Installation {
    lane: LaneId,
    /// In the order of [`SCANNER_SENSORS`]. If empty, the sensors are inferred from the scanner's scans.
    declared_sensors: Vec<Modality>,
    timing: PassTiming,
    /// When the lane was last reopened.
    pub(super) reopened_at: Option<Timestamp>,
    /// The fault or clock error in the latest record. `None` before cluster version 7.
    pub(super) fault: Option<Finding>,
    /// `None` until the gateway's first heartbeat.
    pub(super) heartbeat: Option<Heartbeat>,
}

const FAULT_TAG: u8 = 0x80;

impl Canonical for Installation {
    fn put(&self, out: &mut Vec<u8>) {
        self.lane.put(out);
        self.declared_sensors.put(out);
        self.timing.put(out);
        self.reopened_at.put(out);
        put_tagged(FAULT_TAG, &self.fault, out);
        self.heartbeat.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            lane: Canonical::take(from)?,
            declared_sensors: Canonical::take(from)?,
            timing: Canonical::take(from)?,
            reopened_at: Canonical::take(from)?,
            fault: take_tagged(FAULT_TAG, "scanner fault", from)?,
            heartbeat: Canonical::take(from)?,
        })
    }
}

/// Marks that scanners have changed during the current command, so that their lanes may have to be created, moved or
/// removed by follow-up log entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LaneCheck {
    /// The lane that a scanner has left.
    vacated: Option<LaneId>,
}

impl Scanner {
    /// Returns the scanner's lane, or `None` before cluster version 6.
    pub fn lane(&self) -> Option<LaneId> {
        self.installation.as_ref().map(|installation| installation.lane)
    }

    /// Returns the timing used to match this scanner's records with those of the lane's other devices.
    pub fn timing(&self) -> PassTiming {
        self.installation
            .as_ref()
            .map(|installation| installation.timing)
            .unwrap_or_default()
    }

    /// Returns the sensors declared at registration, which may be empty.
    pub fn declared_sensors(&self) -> &[Modality] {
        self.installation
            .as_ref()
            .map_or(&[], |installation| &installation.declared_sensors)
    }

    /// Returns the declared sensors or, if there are none, those seen in past scans.
    pub fn sensors(&self) -> Vec<Modality> {
        Vec::from_iter(SCANNER_SENSORS.into_iter().filter(|sensor| self.provides(sensor)))
    }

    /// Whether the scanner is expected to provide evidence of this modality.
    pub(in crate::ledger) fn provides(&self, modality: &Modality) -> bool {
        match self.declared_sensors() {
            [] => self.modalities.contains(modality),
            declared => declared.contains(modality),
        }
    }

    /// Returns the device ids that the scanner's readings and drift charts can use.
    pub fn devices(&self) -> [DeviceId; SCANNER_SENSORS.len()] {
        SCANNER_SENSORS.map(|sensor| sensor_device(&self.spec.id, sensor))
    }
}

impl Registry {
    /// Restarts the inactivity timers of a reopened lane's scanners, which had nothing to scan while it was closed.
    pub(in crate::ledger) fn restart_inactivity_timers(&mut self, lane: LaneId, at: Timestamp) {
        let on_lane = self.scanners.values().filter(|scanner| scanner.lane() == Some(lane));
        for id in Vec::from_iter(on_lane.map(|scanner| scanner.spec.id.clone())) {
            if let Some(installation) = self.installation_mut(&id) {
                installation.reopened_at = Some(at);
            }
        }
    }

    pub(super) fn installation_mut(&mut self, id: &DeviceId) -> Option<&mut Installation> {
        self.scanners.get_mut(id)?.installation.as_mut()
    }

    /// Writes the snapshot section of cluster version 6.
    pub(in crate::ledger) fn put_installations(&self, out: &mut Vec<u8>) {
        let scanners = self.scanners.iter();
        let installations = scanners.filter_map(|(id, scanner)| Some((id.clone(), scanner.installation.clone()?)));
        installations.collect::<OrdMap<DeviceId, Installation>>().put(out);
        self.traffic.put(out);
    }

    /// Reads the section written by [`Self::put_installations`].
    pub(in crate::ledger) fn take_installations(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        let installations: OrdMap<DeviceId, Installation> = Canonical::take(from)?;
        for (id, installation) in installations {
            let scanner = self.scanners.get_mut(&id).ok_or_else(|| CodecError::Invalid {
                what: "scanner installation",
                why: format!("{id} is not registered"),
            })?;
            scanner.installation = Some(installation);
        }
        self.traffic = Canonical::take(from)?;
        Ok(())
    }
}

impl Ledger {
    /// Returns a lane's installed scanners, sorted by name.
    pub fn scanners_of(&self, lane: LaneId) -> impl Iterator<Item = &Scanner> {
        self.scanners().filter(move |scanner| scanner.lane() == Some(lane))
    }

    /// Returns a lane's sensors, sorted and deduplicated. Covers both gRPC devices and scanners that deliver files.
    pub(in crate::ledger) fn sensors_of(&self, lane: &Lane) -> Vec<Modality> {
        let mut sensors = lane.spec.modalities();
        sensors.extend(self.scanners_of(lane.spec.id).flat_map(Scanner::sensors));
        sensors.sort_unstable();
        sensors.dedup();
        sensors
    }

    /// Whether a lane has all of these sensors.
    pub(in crate::ledger) fn lane_has_sensors(&self, lane: &Lane, wanted: &[Modality]) -> bool {
        let sensors = self.sensors_of(lane);
        wanted.iter().all(|sensor| sensors.contains(sensor))
    }

    /// Returns the lane on which a scan was made. For scans from before cluster version 6, returns the scanner's
    /// current lane.
    pub(in crate::ledger) fn lane_of_scan(&self, scan: &Scan) -> Option<LaneId> {
        let current = || self.scanner(scan.origin.scanner()?)?.lane();
        scan.origin.lane().or_else(current)
    }

    /// Sets the lane of a submitted scan. A revised or reassigned scan keeps its lane, even if its scanner has moved
    /// since.
    pub(super) fn with_lane(&self, mut scan: Arc<Scan>) -> Arc<Scan> {
        let Some(id) = scan.origin.scanner().cloned() else {
            return scan;
        };
        let original_lane = self
            .inspections_with_scan(scan.id)
            .find_map(|no| self.cases.get(no)?.scan(scan.id)?.scan.origin.lane());
        if let Some(lane) = original_lane.or_else(|| self.scanner(&id)?.lane()) {
            let signed = scan.origin.is_signed_by_gateway();
            Arc::make_mut(&mut scan).origin = Origin::LaneScanner { id, signed, lane };
        }
        scan
    }

    pub(super) fn install_scanner(
        &self,
        spec: ScannerSpec,
        lane: Option<LaneId>,
        mut sensors: Vec<Modality>,
        timing: PassTiming,
    ) -> Result<Decision, Refusal> {
        if timing.offset_ms.unsigned_abs() > PassTiming::MAX_MS {
            let detail = detail!("scanner-offset-range");
            return refuse(RefusalReason::InvalidArgument, "definition.offset_ms", detail);
        }
        if !(1_000..=PassTiming::MAX_MS).contains(&timing.window_ms) {
            let detail = detail!("scanner-window-range");
            return refuse(RefusalReason::InvalidArgument, "definition.window_ms", detail);
        }
        if let Some(other) = sensors.iter().find(|item| !SCANNER_SENSORS.contains(item)) {
            let detail = detail!("scanner-kind-unsupported", kind = other);
            return refuse(RefusalReason::InvalidArgument, "definition.sensors", detail);
        }
        let existing = self.scanner(&spec.id);
        if sensors.is_empty() {
            sensors.extend(existing.map_or(&[][..], Scanner::declared_sensors));
        }
        let sensors = Vec::from_iter(SCANNER_SENSORS.into_iter().filter(|item| sensors.contains(item)));
        let current_lane = existing.and_then(Scanner::lane);
        let lane = lane.or(current_lane).unwrap_or_else(|| self.unused_lane());
        if current_lane == Some(lane)
            && existing
                .is_some_and(|item| item.spec == spec && item.declared_sensors() == sensors && item.timing() == timing)
        {
            return Decision::no_change(Answer::Done);
        }
        self.check_scanner(&spec, Some(lane))?;
        Decision::event(Event::ScannerInstalled {
            spec,
            lane,
            sensors,
            timing,
        })
    }

    /// Checks that a scanner may be on lane `id`. The terminals must match, unless the scanner is the idle lane's only
    /// device, in which case the lane moves with it.
    pub(super) fn check_lane_accepts_scanner(&self, id: LaneId, spec: &ScannerSpec) -> Result<(), Refusal> {
        let Some(lane) = self.lane(id) else { return Ok(()) };
        let is_member = self.scanner(&spec.id).is_some_and(|known| known.lane() == Some(id));
        let other_scanners = self.scanners_of(id).count() - usize::from(is_member);
        let is_only_device = is_member && other_scanners == 0 && self.has_only_scanners(lane) && !lane.is_busy();
        if lane.spec.terminal != spec.terminal && !is_only_device {
            let detail = detail!(
                "scanner-lane-other-terminal",
                lane = id,
                lane_terminal = lane.spec.terminal,
                terminal = spec.terminal
            );
            return refuse(RefusalReason::InvalidArgument, "definition.lane", detail);
        }
        if other_scanners >= DEVICES_MAX {
            let detail = detail!("scanner-lane-full", lane = id, max = DEVICES_MAX);
            return refuse(RefusalReason::TooMany, "definition.lane", detail);
        }
        Ok(())
    }

    /// Refuses a change of a lane that would strand its scanners. `action` completes the sentence "before you ...".
    pub(in crate::ledger) fn check_no_scanners(&self, lane: LaneId, action: Detail) -> Result<(), Refusal> {
        let Some(scanner) = self.scanners_of(lane).next() else {
            return Ok(());
        };
        let detail = detail!("lane-has-scanner", scanner = scanner.spec.id, lane, action);
        refuse(RefusalReason::InvalidArgument, "lane", detail)
    }

    /// Returns the first automatic lane id that is free: no lane uses it, and no actor placement of a removed lane
    /// still refers to it.
    fn unused_lane(&self) -> LaneId {
        let mut id = FIRST_AUTOMATIC_LANE;
        while self.lanes.contains(&id) || self.membership.placements().contains_key(&ActorKey::Lane(id)) {
            id.0 += 1;
        }
        id
    }

    pub(super) fn evolve_scanner_installed(
        &mut self,
        position: LogPosition,
        by: &Actor,
        spec: &ScannerSpec,
        lane: LaneId,
        sensors: &[Modality],
        timing: PassTiming,
    ) {
        self.scans.upsert_scanner(spec.clone(), position.at);
        let Some(scanner) = self.scans.scanners.get_mut(&spec.id) else {
            return;
        };
        let previous = scanner.installation.take();
        let previous_lane = previous.as_ref().map(|installation| installation.lane);
        scanner.installation = Some(Installation {
            lane,
            declared_sensors: sensors.to_vec(),
            timing,
            reopened_at: previous.as_ref().and_then(|installation| installation.reopened_at),
            fault: previous.as_ref().and_then(|installation| installation.fault.clone()),
            heartbeat: previous.and_then(|installation| installation.heartbeat),
        });
        self.schedule_lane_check(previous_lane);
        // Operators may not switch a lane between enforcing and observe-only mode. Moving a scanner to an observe-only
        // lane stops its scans from being enforced, just as a mode change would, so it raises an alarm.
        let is_in_service = self.closed_count > 0 || self.cases.len() > 0;
        if previous_lane != Some(lane) && self.is_observe_only(lane) && is_in_service {
            let action = detail!("rollout-scanner-observing", scanner = spec.id, lane);
            self.raise_alarm_for_action(AlarmKey::Observing(lane), position, by, &action);
        }
    }

    /// Schedules [`Self::next_lane_event`]. `vacated` is the lane that a scanner may have left.
    pub(in crate::ledger) fn schedule_lane_check(&mut self, vacated: Option<LaneId>) {
        self.scans.lane_check = Some(LaneCheck { vacated });
    }

    /// Returns the next event needed to give every scanner a lane at its terminal and to remove automatic lanes without
    /// devices.
    pub(in crate::ledger) fn next_lane_event(&mut self) -> Option<Event> {
        let LaneCheck { vacated } = self.scans.lane_check?;
        let event = self
            .scanners()
            .find_map(|scanner| self.lane_definition_for(scanner))
            .or_else(|| self.lane_removal_for(vacated?))
            .or_else(|| self.next_automatic_installation());
        if event.is_none() {
            self.scans.lane_check = None;
        }
        event
    }

    fn lane_definition_for(&self, scanner: &Scanner) -> Option<Event> {
        let (id, terminal) = (scanner.lane()?, scanner.spec.terminal.clone());
        let spec = match self.lane(id) {
            Some(lane) if lane.spec.terminal == terminal => return None,
            Some(lane) => LaneSpec {
                terminal,
                ..lane.spec.clone()
            },
            None => LaneSpec {
                id,
                terminal,
                devices: Vec::new(),
                nodes: Vec::new(),
                usual_pass_s: DEFAULT_PASS_S,
                scheduled: id < FIRST_AUTOMATIC_LANE,
            },
        };
        Some(Event::LaneDefined { spec })
    }

    /// Returns the event that removes an empty automatic lane. Lanes numbered by an operator are retained, so that a
    /// replacement scanner inherits the lane's mode.
    fn lane_removal_for(&self, id: LaneId) -> Option<Event> {
        let is_empty = self.is_removed_with_last_scanner(id) && self.scanners_of(id).next().is_none();
        is_empty.then_some(Event::LaneRemoved { lane: id })
    }

    fn is_removed_with_last_scanner(&self, id: LaneId) -> bool {
        id >= FIRST_AUTOMATIC_LANE
            && self
                .lane(id)
                .is_some_and(|lane| self.has_only_scanners(lane) && !lane.is_busy())
    }

    /// Returns the lane that `command` would remove by moving or removing its last scanner.
    pub(in crate::ledger) fn lane_removed_by(&self, command: &ScanCommand) -> Option<LaneId> {
        let (scanner, target) = match command {
            ScanCommand::Remove(scanner) => (scanner, None),
            ScanCommand::Install {
                spec, lane: Some(lane), ..
            } => (&spec.id, Some(*lane)),
            _ => return None,
        };
        let id = self.scanner(scanner)?.lane()?;
        (target != Some(id) && self.is_removed_with_last_scanner(id) && self.scanners_of(id).count() == 1).then_some(id)
    }

    /// Finds the first scanner without a lane, and returns the event that installs it on a new automatic lane. The
    /// event declares the sensors seen in the scanner's past scans.
    fn next_automatic_installation(&self) -> Option<Event> {
        let scanner = self.scanners().find(|scanner| scanner.lane().is_none())?;
        Some(Event::ScannerInstalled {
            spec: scanner.spec.clone(),
            lane: self.unused_lane(),
            sensors: scanner.sensors(),
            timing: PassTiming::default(),
        })
    }
}
