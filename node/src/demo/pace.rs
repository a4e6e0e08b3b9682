//! Chooses the speed of the demo's port clock, limited by how fast this machine can generate and interpret readings.

use std::collections::BTreeMap;
use std::hint::black_box;
use std::thread::available_parallelism;
use std::time::Instant;

use portcullis_domain::evidence::Modality;
use portcullis_domain::lane::LaneSpec;
use portcullis_simulator::{PortOptions, PortPlan, ReadingSource};

use crate::cli::{DemoArgs, Sensors};
use crate::simulated_port::TERMINAL;

/// Target real-time duration of a fault-free `--until-done` demo when the speed is chosen automatically.
const TARGET_DURATION_S: f64 = 20.0;
/// Speed of a demo that runs until stopped. It gives the user ten minutes to decide a case.
const INTERACTIVE_SPEED: f64 = 6.0;
/// The highest speed for a port file: an hour takes a minute.
const PORT_FILE_SPEED_MAX: f64 = 60.0;
/// Number of containers whose readings are generated to benchmark this machine.
const BENCHMARK_CONTAINERS: u32 = 4;
/// Total time to process a container, as a multiple of the time to generate its readings. After being generated,
/// readings are signed, sent, interpreted and stored twice.
const TOTAL_COST_FACTOR: f64 = 5.0;
/// The real time for a container's commands, however small its readings are.
const CONTAINER_COST_MIN_S: f64 = 0.02;

/// Returns the clock speed in port seconds per real second.
pub(super) fn choose_speed(args: &DemoArgs, lanes: &[LaneSpec]) -> f64 {
    if args.file.is_some() {
        return speed_with_all_lanes_busy(args, lanes)
            .clamp(1.0, PORT_FILE_SPEED_MAX)
            .round();
    }
    let (true, Some(containers), Some(lane_count)) = (args.until_done, args.containers, args.identical_lanes()) else {
        return INTERACTIVE_SPEED;
    };
    let cycle_s = f64::from(lanes[0].usual_pass_s);
    let simulated_duration_s = f64::from(containers) * cycle_s / f64::from(lane_count) + 2.0 * cycle_s;
    let processing_time_s = match args.sensors {
        Sensors::All => f64::from(containers) * seconds_per_container(args, &lanes[0].modalities()),
        Sensors::Basic => 0.0,
    };
    (simulated_duration_s / TARGET_DURATION_S.max(processing_time_s))
        .clamp(1.0, 600.0)
        .round()
}

/// Returns the speed at which this machine just keeps up.
fn speed_with_all_lanes_busy(args: &DemoArgs, lanes: &[LaneSpec]) -> f64 {
    let (mut costs_s, mut load) = (BTreeMap::new(), 0.0);
    for lane in lanes {
        let cost_s = costs_s
            .entry(lane.modalities())
            .or_insert_with_key(|sensors| seconds_per_container(args, sensors).max(CONTAINER_COST_MIN_S));
        load += *cost_s / f64::from(lane.usual_pass_s);
    }
    1.0 / load
}

/// Estimates the real time in seconds that this machine needs to process one container.
fn seconds_per_container(args: &DemoArgs, sensors: &[Modality]) -> f64 {
    let (seed, sensor_set) = (args.seed, args.sensors.sensor_set());
    let options = PortOptions::for_terminal(TERMINAL).unwrap_or_else(|_| unreachable!("a valid label"));
    let plan = PortPlan::new(seed, BENCHMARK_CONTAINERS, options);
    let source = ReadingSource::new(seed, sensor_set).with_cargo(args.cargo.unwrap_or_default().into());
    let started = Instant::now();
    for visit in plan.visits() {
        for modality in sensors {
            source.readings(*modality, visit).for_each(|reading| {
                black_box(reading);
            });
        }
    }
    let generation_s = started.elapsed().as_secs_f64() / f64::from(BENCHMARK_CONTAINERS);
    let cores = available_parallelism().map_or(1.0, |cores| cores.get() as f64);
    generation_s * TOTAL_COST_FACTOR / cores
}
