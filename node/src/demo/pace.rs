//! Chooses the speed of the demo's port clock, limited by how fast this machine can generate and interpret readings.

use std::hint::black_box;
use std::thread::available_parallelism;
use std::time::Instant;

use portcullis_simulator::{PortOptions, PortPlan, ReadingSource};

use crate::cli::{DemoArgs, Sensors};
use crate::simulated_port::TERMINAL;

/// Target real-time duration of a fault-free `--until-done` demo when the speed is chosen automatically.
const TARGET_DURATION_S: f64 = 20.0;
/// Simulated time between two containers on a lane, most of which is truck travel time.
const LANE_CYCLE_S: f64 = 80.0;
/// Speed of a demo that runs until stopped. It gives the user ten minutes to decide a case.
const INTERACTIVE_SPEED: f64 = 6.0;
/// Number of containers whose readings are generated to benchmark this machine.
const BENCHMARK_CONTAINERS: u32 = 4;
/// Total time to process a container, as a multiple of the time to generate its readings. After being generated,
/// readings are signed, sent, interpreted and stored twice.
const TOTAL_COST_FACTOR: f64 = 5.0;

/// Returns the clock speed in port seconds per real second.
pub(super) fn choose_speed(args: &DemoArgs) -> f64 {
    let (true, Some(containers)) = (args.until_done, args.containers) else {
        return INTERACTIVE_SPEED;
    };
    let simulated_duration_s = f64::from(containers) * LANE_CYCLE_S / f64::from(args.lanes) + 2.0 * LANE_CYCLE_S;
    let processing_time_s = match args.sensors {
        Sensors::All => f64::from(containers) * seconds_per_container(args),
        Sensors::Basic => 0.0,
    };
    (simulated_duration_s / TARGET_DURATION_S.max(processing_time_s))
        .clamp(1.0, 600.0)
        .round()
}

/// Estimates the real time in seconds that this machine needs to process one container.
fn seconds_per_container(args: &DemoArgs) -> f64 {
    let (seed, sensor_set) = (args.seed, args.sensors.sensor_set());
    let options = PortOptions::for_terminal(TERMINAL).unwrap_or_else(|_| unreachable!("a valid label"));
    let plan = PortPlan::new(seed, BENCHMARK_CONTAINERS, options);
    let source = ReadingSource::new(seed, sensor_set).with_cargo(args.cargo.unwrap_or_default().into());
    let started = Instant::now();
    for visit in plan.visits() {
        for modality in sensor_set.modalities() {
            source.readings(*modality, visit).for_each(|reading| {
                black_box(reading);
            });
        }
    }
    let generation_s = started.elapsed().as_secs_f64() / f64::from(BENCHMARK_CONTAINERS);
    let cores = available_parallelism().map_or(1.0, |cores| cores.get() as f64);
    generation_s * TOTAL_COST_FACTOR / cores
}
