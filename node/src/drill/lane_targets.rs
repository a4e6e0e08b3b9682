//! Finds the lane and the device that a fault names, and decides whether the port can do without that device.

use std::collections::BTreeSet;

use portcullis_config::{FaultTarget, PlannedFault};
use portcullis_domain::evidence::Modality;
use portcullis_proto::v1::{self, ScannerState, device::Kind};

use super::members::Members;
use crate::exercise::TERMINAL;

const CONTROLLER: &str = "controller";

/// A controller, a sensor or an installed scanner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LaneDevice {
    pub(super) name: String,
    /// The names of its sensors, or [`CONTROLLER`].
    kinds: BTreeSet<String>,
    pub(super) works: bool,
}

/// A lane of the port.
#[derive(Debug, Clone)]
pub(super) struct PortLane {
    pub(super) number: u32,
    pub(super) terminal: String,
    is_scheduled: bool,
    devices: Vec<LaneDevice>,
    pub(super) state: v1::Lane,
}

/// A device that a fault will fail.
#[derive(Debug, Clone)]
pub(super) struct DeviceTarget {
    pub(super) lane: PortLane,
    pub(super) device: LaneDevice,
}

/// The port's lanes at one moment, without simulated ones.
#[derive(Debug, Default)]
pub(super) struct PortLanes(Vec<PortLane>);

/// Returns the name of a sensor's kind, as in a lane's definition. `custom` is empty for a built-in kind.
pub(super) fn sensor_name(modality: i32, custom: &str) -> String {
    let built_in = Modality::ALL.into_iter().find(|it| i32::from(it.tag()) == modality);
    built_in.map_or(custom, |modality| modality.as_str()).to_owned()
}

/// Returns whether a pass that has sufficient evidence may end before this sensor has measured.
pub(super) fn is_slow(sensor: &str) -> bool {
    matches!(sensor.parse(), Ok(Modality::Nqr | Modality::Trace))
}

impl PortLane {
    fn new(state: v1::Lane) -> Option<Self> {
        let definition = state.definition.as_ref().filter(|it| it.terminal != TERMINAL)?;
        let attached = definition.devices.iter().map(|device| LaneDevice {
            name: device.id.clone(),
            kinds: BTreeSet::from([match &device.kind {
                Some(Kind::Sensor(modality)) => sensor_name(*modality, ""),
                Some(Kind::SensorKind(custom)) => custom.clone(),
                Some(Kind::Controller(_)) | None => CONTROLLER.to_owned(),
            }]),
            works: state.node.is_some() && !state.absent.contains(&device.id),
        });
        let installed = state.scanners.iter().map(|scanner| LaneDevice {
            name: scanner.name.clone(),
            kinds: scanner.sensors.iter().map(|sensor| sensor_name(*sensor, "")).collect(),
            works: !matches!(
                scanner.state(),
                ScannerState::GatewaySilent | ScannerState::FolderUnreadable
            ),
        });
        Some(Self {
            number: definition.lane,
            terminal: definition.terminal.clone(),
            is_scheduled: definition.scheduled,
            devices: attached.chain(installed).collect(),
            state,
        })
    }

    /// Returns the device with this name, or else the only one of this kind.
    pub(super) fn device(&self, wanted: &str) -> Result<&LaneDevice, String> {
        let named = self.devices.iter().find(|device| device.name == wanted);
        let of_kind = Vec::from_iter(self.devices.iter().filter(|device| device.kinds.contains(wanted)));
        let problem = match (named, &of_kind[..]) {
            (Some(device), _) | (None, &[device]) => return Ok(device),
            (None, []) => "no device",
            (None, _) => "several devices of the kind",
        };
        let devices = self.devices.iter().map(|device| {
            let kinds = Vec::from_iter(device.kinds.iter().map(String::as_str));
            format!("{} ({})", device.name, kinds.join(", "))
        });
        let (lane, devices) = (self.number, list_or_none(devices));
        Err(format!("lane-{lane} has {problem} {wanted:?} (its devices: {devices})"))
    }

    fn duty(&self, device: &LaneDevice) -> Option<&v1::DeviceDuty> {
        self.state.duties.iter().find(|duty| duty.device == device.name)
    }

    /// Returns whether a container on this lane stays until the device has measured it.
    fn is_due(&self, device: &LaneDevice) -> bool {
        self.duty(device).is_some_and(|duty| {
            let may_be_skipped = !duty.required_by_policy && device.kinds.iter().any(|kind| is_slow(kind));
            !duty.optional && duty.waived_until_ms.is_none() && !may_be_skipped
        })
    }

    /// Returns whether the policy requires this sensor of the lane for all laden cargo that is scanned.
    pub(super) fn is_required(&self, sensor: &String) -> bool {
        // A duty does not say which of a scanner's several sensors is the required one.
        let mut devices = self
            .devices
            .iter()
            .filter(|it| it.kinds.len() == 1 && it.kinds.contains(sensor));
        devices.any(|device| self.duty(device).is_some_and(|duty| duty.required_by_policy))
    }

    fn takes_work(&self) -> bool {
        self.state.open && self.is_scheduled && self.state.obstacle.is_empty()
    }

    /// Returns the kinds of the sensors that work, without those of the device `except`.
    fn working_sensors(&self, except: Option<&LaneDevice>) -> BTreeSet<&String> {
        let working = self.devices.iter().filter(|it| it.works && Some(*it) != except);
        let kinds = working.flat_map(|device| &device.kinds);
        kinds.filter(|kind| *kind != CONTROLLER).collect()
    }

    fn can_replace(&self, other: &Self) -> bool {
        self.number != other.number
            && self.terminal == other.terminal
            && self.takes_work()
            && other.is_scheduled
            && (other.state.observe_only || !self.state.observe_only)
            && self.working_sensors(None).is_superset(&other.working_sensors(None))
    }

    /// Orders lanes by their terminal's queue, then by the containers that they have now and have had.
    fn busyness(&self) -> (u32, bool, bool, u32) {
        let state = &self.state;
        let (is_scanning, has_called) = (state.current_inspection.is_some(), state.next_inspection.is_some());
        (state.queued, is_scanning, has_called, state.scanned)
    }
}

impl DeviceTarget {
    /// Fails if the device cannot be failed now, or if containers would be released without it.
    fn new(lane: &PortLane, wanted: &str) -> Result<Self, String> {
        let (lane, device) = (lane.clone(), lane.device(wanted)?.clone());
        let is_safe = lane.is_due(&device) || device.kinds.contains(CONTROLLER);
        let (number, name) = (lane.number, &device.name);
        if !lane.state.open {
            Err(format!("lane-{number} is closed"))
        } else if !device.works {
            Err(format!("{name} of lane-{number} does not work now"))
        } else if !is_safe {
            Err(format!(
                "containers can be released without {name}, so its failure could let a threat through (choose a device that is due)"
            ))
        } else {
            Ok(Self { lane, device })
        }
    }

    /// Returns the kinds of sensors that the lane lacks without the device.
    pub(super) fn lost_sensors(&self) -> Vec<String> {
        let remaining = self.lane.working_sensors(Some(&self.device));
        let all = self.lane.working_sensors(None);
        all.difference(&remaining).map(|kind| (*kind).clone()).collect()
    }

    /// Returns the sensors whose measurements the failure endangers. Without its controller, a lane may miss any.
    pub(super) fn endangered_sensors(&self) -> Vec<String> {
        if !self.is_controller() {
            return self.lost_sensors();
        }
        let due = self.lane.devices.iter().filter(|device| self.lane.is_due(device));
        due.flat_map(|device| device.kinds.clone()).collect()
    }

    pub(super) fn is_controller(&self) -> bool {
        self.device.kinds.contains(CONTROLLER)
    }
}

impl PortLanes {
    pub(super) async fn read(members: &Members) -> Result<Self, String> {
        let request = v1::ListLanesRequest {
            consistency: v1::Consistency::Quorum.into(),
            ..v1::ListLanesRequest::default()
        };
        let listed = members.read(&request).await;
        let listed = listed.map_err(|status| format!("the lanes cannot be listed: {}", status.message()))?;
        Ok(Self::new(listed.lanes))
    }

    pub(super) fn new(lanes: Vec<v1::Lane>) -> Self {
        Self(lanes.into_iter().filter_map(PortLane::new).collect())
    }

    pub(super) fn numbered(&self, number: u32) -> Result<&PortLane, String> {
        self.0.iter().find(|lane| lane.number == number).ok_or_else(|| {
            let lanes = list_or_none(self.0.iter().map(|lane| format!("lane-{}", lane.number)));
            format!("the port has no lane-{number} (its lanes: {lanes})")
        })
    }

    /// Returns the lane that a fault is aimed at. For a device's fault, the busiest lane is chosen among those that can
    /// do without the device.
    pub(super) fn lane(&self, fault: &PlannedFault) -> Result<&PortLane, String> {
        if let FaultTarget::Lane(number) = fault.on {
            return self.numbered(number);
        }
        let mut working = Vec::from_iter(self.0.iter().filter(|lane| lane.takes_work()));
        working.sort_by_key(|lane| std::cmp::Reverse(lane.busyness()));
        let busiest = *working.first().ok_or("no scheduled lane is open and able to work")?;
        let Some(wanted) = &fault.device else {
            return Ok(busiest);
        };
        working.retain(|lane| lane.device(wanted).is_ok());
        let is_suitable = |lane: &&PortLane| DeviceTarget::new(lane, wanted).is_ok() && self.has_replacement(lane, &[]);
        if let Some(lane) = working.iter().copied().find(is_suitable) {
            return Ok(lane);
        }
        let lane = working.first().copied().unwrap_or(busiest);
        DeviceTarget::new(lane, wanted)?;
        Err(no_replacement(lane.number))
    }

    /// Returns the device that a `failing-device` fault is aimed at.
    pub(super) fn device(&self, fault: &PlannedFault) -> Result<DeviceTarget, String> {
        DeviceTarget::new(self.lane(fault)?, fault.device.as_deref().unwrap_or_default())
    }

    /// Returns whether a lane other than those in `excluded` could take all of the work of `lane`.
    pub(super) fn has_replacement(&self, lane: &PortLane, excluded: &[u32]) -> bool {
        let mut others = self.0.iter().filter(|other| !excluded.contains(&other.number));
        others.any(|other| other.can_replace(lane))
    }

    /// Returns the queue at which a lane is at a peak: one more container for it, and for each lane like it.
    pub(super) fn peak_queue(&self, lane: &PortLane) -> u32 {
        1 + self.0.iter().filter(|other| other.can_replace(lane)).count() as u32
    }
}

pub(super) fn no_replacement(lane: u32) -> String {
    format!("no other lane could take the work of lane-{lane}")
}

fn list_or_none(items: impl Iterator<Item = String>) -> String {
    let list = Vec::from_iter(items).join(", ");
    if list.is_empty() { "none".to_owned() } else { list }
}

#[cfg(test)]
pub(super) mod tests {
    use portcullis_config::drill_from_toml;

    use super::*;

    /// Returns an open, scheduled lane of T1 with a controller and these due sensors.
    pub(in crate::drill) fn lane(number: u32, sensors: &[v1::Modality]) -> v1::Lane {
        let device = |name: &str, kind| v1::Device {
            id: format!("lane-{number}-{name}"),
            kind: Some(kind),
            ..v1::Device::default()
        };
        let sensors = sensors.iter().map(|sensor| i32::from(*sensor));
        let mut devices = Vec::from_iter(sensors.map(|sensor| device(&sensor_name(sensor, ""), Kind::Sensor(sensor))));
        let duties = Vec::from_iter(devices.iter().map(|device| v1::DeviceDuty {
            device: device.id.clone(),
            ..v1::DeviceDuty::default()
        }));
        devices.push(device(CONTROLLER, Kind::Controller(true)));
        v1::Lane {
            definition: Some(v1::LaneDefinition {
                lane: number,
                terminal: "T1".to_owned(),
                scheduled: true,
                devices,
                ..v1::LaneDefinition::default()
            }),
            open: true,
            node: Some(1),
            duties,
            ..v1::Lane::default()
        }
    }

    pub(in crate::drill) fn fault(on: &str, device: &str) -> PlannedFault {
        let fault = format!("{{ does = 'failing-device', on = '{on}', device = '{device}', lasts_s = 60 }}");
        let holds = "{ silent_at_most_ms = 1, back_within_s = 1 }";
        let drill = drill_from_toml(&format!(
            "name = 'mine'\nabout = ''\nfaults = [{fault}]\nholds = {holds}"
        ));
        drill.unwrap().faults.remove(0)
    }

    const X_RAY: &[v1::Modality] = &[v1::Modality::Radiography];

    fn find(lanes: &[v1::Lane], on: &str, device: &str) -> Result<String, String> {
        let target = PortLanes::new(lanes.to_vec()).device(&fault(on, device))?;
        Ok(target.device.name)
    }

    #[test]
    fn a_device_is_found_by_name_or_kind_and_a_mistake_lists_the_choices() {
        let mut lanes = [lane(1, X_RAY), lane(3, X_RAY)];
        for device in ["radiography", "lane-3-radiography"] {
            assert_eq!(find(&lanes, "lane-3", device).unwrap(), "lane-3-radiography");
        }
        assert_eq!(
            find(&lanes, "lane-2", "radiography").unwrap_err(),
            "the port has no lane-2 (its lanes: lane-1, lane-3)"
        );
        let devices = "(its devices: lane-1-radiography (radiography), lane-1-controller (controller))";
        for on in ["lane-1", "busiest-lane"] {
            let error = find(&lanes, on, "x-ray").unwrap_err();
            assert_eq!(error, format!("lane-1 has no device \"x-ray\" {devices}"));
        }
        lanes[0].scanners.push(v1::LaneScanner {
            name: "north".to_owned(),
            sensors: vec![v1::Modality::Radiography.into()],
            ..v1::LaneScanner::default()
        });
        assert!(find(&lanes, "lane-1", "radiography").unwrap_err().contains("several"));
        lanes[0].duties.push(v1::DeviceDuty {
            device: "north".to_owned(),
            optional: true,
            ..v1::DeviceDuty::default()
        });
        assert!(
            find(&lanes, "lane-1", "north")
                .unwrap_err()
                .contains("released without")
        );
        lanes[0].duties[1].optional = false;
        let north = PortLanes::new(lanes.to_vec()).device(&fault("lane-1", "north"));
        assert_eq!(north.unwrap().lost_sensors(), [""; 0], "the lane has another X-ray");
    }

    #[test]
    fn a_sensor_without_which_containers_are_released_is_refused() {
        let due = lane(1, &[v1::Modality::Radiography, v1::Modality::Trace]);
        let (mut optional, mut waived, mut required) = (due.clone(), due.clone(), due.clone());
        optional.duties[0].optional = true;
        waived.duties[0].waived_until_ms = Some(1);
        for (lane, device) in [(optional, "radiography"), (waived, "radiography"), (due, "trace")] {
            let error = find(&[lane], "lane-1", device).unwrap_err();
            assert!(error.starts_with("containers can be released without"), "{error}");
        }
        required.duties[1].required_by_policy = true;
        assert!(find(&[required], "lane-1", "trace").is_ok());
    }

    #[test]
    fn the_busiest_lane_is_one_whose_work_another_lane_can_take() {
        let mut lanes = [
            lane(1, X_RAY),
            lane(2, X_RAY),
            lane(3, &[v1::Modality::Radiography, v1::Modality::Nqr]),
        ];
        (lanes[1].scanned, lanes[2].scanned) = (5, 9);
        let chosen = find(&lanes, "busiest-lane", "radiography");
        assert_eq!(chosen.unwrap(), "lane-2-radiography", "only lane 3 has an NQR coil");

        let hindrances: [fn(&mut v1::Lane); 5] = [
            |lane| lane.open = false,
            |lane| lane.observe_only = true,
            |lane| lane.absent.push("lane-2-radiography".to_owned()),
            |lane| lane.obstacle = "its controller is not connected".to_owned(),
            |lane| lane.definition.as_mut().unwrap().terminal = "T2".to_owned(),
        ];
        for (index, hinder) in hindrances.into_iter().enumerate() {
            let mut other = lane(2, X_RAY);
            hinder(&mut other);
            let port = PortLanes::new(vec![lane(1, X_RAY), other]);
            assert!(!port.has_replacement(port.numbered(1).unwrap(), &[]), "{index}");
        }
        let alone = find(&lanes[..1], "busiest-lane", "radiography");
        assert_eq!(alone.unwrap_err(), no_replacement(1));
    }
}
