//! The port that a demo runs: the user's port file, the shipped one, or identical lanes under a steady load.

use anyhow::{Context, ensure};
use portcullis_config::{PortFile, PortLane};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_local::simulated_port::{SimulatedLanes, demo_lanes};

use super::timetable::PortTimetable;
use crate::cli::DemoArgs;

/// The start of a port without a file: 2026-01-05T06:00:00Z.
const MONDAY_MORNING: Timestamp = Timestamp(1_767_592_800_000);

pub(super) struct DemoPort {
    pub(super) lanes: SimulatedLanes,
    /// The lane for `lane replay`. A user's port has only the lanes of its file.
    pub(super) spare_lane: Option<LaneId>,
    /// `None` for identical lanes.
    pub(super) timetable: Option<PortTimetable>,
}

impl DemoPort {
    pub(super) fn choose(args: &DemoArgs) -> anyhow::Result<Self> {
        if let Some(count) = args.identical_lanes() {
            return Ok(Self {
                lanes: demo_lanes(count, args.sensors.sensor_set())?,
                spare_lane: Some(LaneId(count + 1)),
                timetable: None,
            });
        }
        let mut file = args.file.as_deref().map_or_else(PortFile::demo, PortFile::load)?;
        file.first_day = (args.first_day).map_or(file.first_day, |day| day.day_from(file.first_day));
        file.lanes.iter().try_for_each(check_sensors)?;
        let timetable = PortTimetable::draw(file, args.seed).context("laying out the port's week")?;
        let mut lanes = SimulatedLanes::default();
        for lane in timetable.equipped_lanes() {
            lanes.add(lane.terminal.as_str(), lane.id, &lane.sensors, lane.usual_pass_s)?;
        }
        let spare_lane = args.file.is_none().then(|| lanes.add_spare()).transpose()?;
        Ok(Self {
            lanes,
            spare_lane,
            timetable: Some(timetable),
        })
    }

    /// Returns when the traffic starts.
    pub(super) fn starts_at(&self) -> Timestamp {
        self.timetable
            .as_ref()
            .map_or(MONDAY_MORNING, |timetable| timetable.starts_at)
    }
}

fn check_sensors(lane: &PortLane) -> anyhow::Result<()> {
    for sensor in &lane.sensors {
        ensure!(
            !matches!(sensor, Modality::Custom(_)),
            "the demo cannot simulate the sensor {sensor} of {}; remove it from the file, or use `lane outlook FILE`",
            lane.id
        );
    }
    Ok(())
}
