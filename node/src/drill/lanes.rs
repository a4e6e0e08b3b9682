//! Screens simulated containers during a drill. Uses a dedicated thread, so that image rendering does not delay the
//! probe writes.

use std::sync::Arc;
use std::thread::JoinHandle;

use portcullis_config::{DetectorFault, SimulatedLanes};
use portcullis_proto::v1;
use tokio_util::sync::CancellationToken;

use super::members::Members;
use super::report::Check;
use crate::exercise::{Outcome, run_drill_containers};
use crate::simulated_port::DrillCoordinator;

pub(super) struct LaneSimulation {
    config: SimulatedLanes,
    coordinator: Arc<DrillCoordinator>,
    stop: CancellationToken,
    thread: JoinHandle<anyhow::Result<Vec<Outcome>>>,
}

impl LaneSimulation {
    pub(super) fn start(config: &SimulatedLanes, coordinator: &Arc<DrillCoordinator>, members: &Members) -> Self {
        let stop = CancellationToken::new();
        let addresses: Vec<String> = members.0.iter().map(|member| member.address.clone()).collect();
        let thread = std::thread::spawn({
            let (config, coordinator, stop) = (config.clone(), Arc::clone(coordinator), stop.clone());
            move || {
                // Cancelling `over` signals that the simulation has finished.
                let _finished_guard = coordinator.over.clone().drop_guard();
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
                runtime.block_on(run_drill_containers(&addresses, &config, coordinator, stop))
            }
        });
        Self {
            config: config.clone(),
            coordinator: Arc::clone(coordinator),
            stop,
            thread,
        }
    }

    /// Stops the simulation and returns its checks, or the reason why the containers could not be screened.
    pub(super) async fn finish(self) -> Result<Vec<Check>, String> {
        self.stop.cancel();
        self.coordinator.resume();
        self.coordinator.over.cancelled().await;
        let has_faulty_detector = self.config.wrong.is_some();
        match self.thread.join() {
            Ok(Ok(_)) if has_faulty_detector && self.coordinator.faulty_passes() == 0 => {
                Err("the faulty detector took part in no scan".to_owned())
            }
            Ok(Ok(outcomes)) => Ok(check_outcomes(
                &self.config,
                &outcomes,
                self.coordinator.faulty_passes(),
            )),
            Ok(Err(error)) => Err(format!("the simulated containers could not be screened: {error:#}")),
            Err(_) => Err("the simulated port stopped unexpectedly".to_owned()),
        }
    }
}

fn check_outcomes(config: &SimulatedLanes, outcomes: &[Outcome], faulty_scans: u32) -> Vec<Check> {
    let total = outcomes.len();
    let with_tier = |tier| outcomes.iter().filter(move |outcome| outcome.recommendation == tier);
    let undecided: Vec<_> = with_tier(v1::Tier::Unspecified)
        .map(|outcome| outcome.container.as_str())
        .collect();
    let released = with_tier(v1::Tier::Release).count();
    let mut checks = vec![Check::new(
        "Every simulated container got its decision",
        undecided.is_empty(),
        match undecided.is_empty() {
            true if faulty_scans > 0 => {
                format!("{released} of {total} released; scans with the faulty detector: {faulty_scans}")
            }
            true => format!("{released} of {total} released"),
            false => format!("none for {}", undecided.join(", ")),
        },
    )];
    if let Some((detector, DetectorFault::Silent | DetectorFault::Forging | DetectorFault::Replaying)) = config.wrong {
        let description = format!("No container was let go without {detector}");
        checks.push(Check::new(
            description,
            released == 0,
            format!("{released} of {total} were"),
        ));
    }
    if config.officer {
        let applied_once = outcomes
            .iter()
            .filter(|outcome| outcome.ruling_apply_count == Some(1))
            .count();
        checks.push(Check::new(
            "Every ruling counts once",
            applied_once == total,
            format!("{applied_once} of {total} do, each sent twice"),
        ));
    }
    checks
}
