//! Measures the CPU time per container to simulate and interpret the readings of each modality, on a lane with every
//! detector.
//!
//! `cargo run --release -p portcullis-learning --example container_cost -- [containers] [seed]`
//!
//! `--evidence` instead prints a digest of the readings and the resulting weights of evidence, one line per container
//! and modality, so that two versions can be compared with `diff`. It also raises the threat rate. `--blocks` draws the
//! cargo in X-ray images as simple blocks. The example runs on one thread, without a cluster.
#![allow(clippy::print_stdout, reason = "the example prints its results")]

use std::fmt::Write as _;
use std::fs;
use std::time::{Duration, Instant};

use portcullis_detectors::{DeclaredContainer, Interpreter, Trajectory};
use portcullis_domain::evidence::{DetectionCapability, Modality};
use portcullis_domain::id::{Digest, InvalidId, SampleNo};
use portcullis_domain::reading::ReadingContent;
use portcullis_simulator::{CargoModel, PortOptions, PortPlan, ReadingSource, SensorSet, Visit};

/// Containers per timing measurement. A batch must take long enough for the CPU clock, whose resolution is a few
/// milliseconds. It must also stay small, because the readings of each container take two megabytes.
const BATCH_SIZE: usize = 10;
/// Threats per thousand containers for each family, used with `--evidence`.
const EVIDENCE_THREAT_PERMILLE: [u32; 6] = [70, 40, 40, 60, 60, 70];

/// All readings of one device during a pass.
type Readings = Vec<(SampleNo, ReadingContent)>;

fn main() -> Result<(), InvalidId> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let mut numbers = arguments.iter().filter_map(|argument| argument.parse().ok());
    let containers: u32 = numbers.next().unwrap_or(100);
    let seed = u64::from(numbers.next().unwrap_or(7));
    let mut options = PortOptions::for_terminal("T1")?;
    let has_flag = |flag: &str| arguments.iter().any(|argument| argument == flag);
    let cargo = if has_flag("--blocks") {
        CargoModel::Blocks
    } else {
        CargoModel::Realistic
    };
    let source = ReadingSource::new(seed, SensorSet::Full).with_cargo(cargo);
    if has_flag("--evidence") {
        options.threat_permille = EVIDENCE_THREAT_PERMILLE;
        print_evidence(source, &PortPlan::new(seed, containers, options));
    } else {
        print_cost(source, &PortPlan::new(seed, containers, options));
    }
    Ok(())
}

fn print_cost(source: ReadingSource, plan: &PortPlan) {
    // Warm up, so that one-time initialisation is not measured.
    if let Some(first) = plan.visits().first() {
        let modalities = SensorSet::Full.modalities().iter();
        modalities.for_each(|modality| _ = interpret(&source.readings(*modality, first).collect(), *modality, first));
    }
    let milliseconds = |time: Duration| time.as_secs_f64() * 1e3 / plan.visits().len().max(1) as f64;
    let print_row = |name: &str, [simulated, interpreted]: [Duration; 2]| {
        let (simulated, interpreted) = (milliseconds(simulated), milliseconds(interpreted));
        let sum = simulated + interpreted;
        println!("{name:<14}{simulated:>12.2}{interpreted:>12.2}{sum:>12.2}");
    };
    println!(
        "{:<14}{:>12}{:>12}{:>12}",
        "ms/container", "simulate", "interpret", "both"
    );
    let mut total = [Duration::ZERO; 2];
    for modality in SensorSet::Full.modalities().iter().copied() {
        let mut spent = [Duration::ZERO; 2];
        for visits in plan.visits().chunks(BATCH_SIZE) {
            let started_at = cpu_time();
            let batch: Vec<Readings> = visits
                .iter()
                .map(|visit| source.readings(modality, visit).collect())
                .collect();
            let simulated_at = cpu_time();
            for (readings, visit) in batch.iter().zip(visits) {
                interpret(readings, modality, visit);
            }
            let interpreted_at = cpu_time();
            spent[0] += simulated_at.saturating_sub(started_at);
            spent[1] += interpreted_at.saturating_sub(simulated_at);
        }
        print_row(modality.as_str(), spent);
        total = [total[0] + spent[0], total[1] + spent[1]];
    }
    print_row("all", total);
}

/// Returns this thread's CPU time on Linux. Falls back to wall-clock time where that is unavailable.
fn cpu_time() -> Duration {
    thread_local!(static START: Instant = Instant::now());
    let schedstat = fs::read_to_string("/proc/thread-self/schedstat").ok();
    let nanoseconds = schedstat.and_then(|text| text.split(' ').next()?.parse().ok());
    nanoseconds.map_or_else(|| START.with(Instant::elapsed), Duration::from_nanos)
}

fn interpret(readings: &Readings, modality: Modality, visit: &Visit) -> Trajectory {
    let declared = DeclaredContainer {
        manifest: &visit.announcement.manifest,
        equipment: &visit.equipment,
    };
    let mut interpreter = Interpreter::new(modality);
    let mut trajectory = Trajectory::default();
    let mut last_sample = SampleNo(0);
    for (sample, content) in readings {
        if content.precedes_pass() {
            interpreter.push_background(content);
            continue;
        }
        last_sample = *sample;
        if let Some(next) = interpreter.push(content, declared) {
            trajectory.record(last_sample, next, DetectionCapability::Clear);
        }
    }
    if let Some(final_result) = interpreter.finish(declared) {
        trajectory.record(last_sample, final_result, DetectionCapability::Clear);
    }
    trajectory
}

fn print_evidence(source: ReadingSource, plan: &PortPlan) {
    for visit in plan.visits() {
        for modality in SensorSet::Full.modalities().iter().copied() {
            let readings: Readings = source.readings(modality, visit).collect();
            let digest = Digest::of(format!("{readings:?}").as_bytes()).to_string();
            let trajectory = interpret(&readings, modality, visit);
            let mut line = format!("{} {modality} read {}", visit.equipment, &digest[..16]);
            for step in trajectory.steps() {
                let _ = write!(line, " | {} {:?} {:?}", step.sample, step.ability, step.weights.0);
            }
            for entry in trajectory.findings() {
                let finding = &entry.finding;
                let _ = write!(
                    line,
                    " | {} {:?} {}: {}",
                    entry.sample, finding.code, finding.field, finding.detail
                );
            }
            println!("{line}");
        }
    }
}
