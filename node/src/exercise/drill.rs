//! Runs compliant simulated containers through the lanes during a drill, until each has a conclusion.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use portcullis_client::nodes::FailoverClient;
use portcullis_config::{FaultTrigger, SimulatedLanes};
use portcullis_proto::v1 as pb;
use portcullis_simulator::SensorSet;
use tokio_util::sync::CancellationToken;

use super::{Decider, Exercise, Options, Outcome, port_plan};
use crate::simulated_port::{self, DrillCoordinator, SimulatedPort};

/// Interval between containers, in port time.
const ARRIVAL_INTERVAL: Duration = Duration::from_secs(60);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The source system named in the announcements.
const SOURCE: &str = "drill";

/// Sends containers through simulated lanes until each has a conclusion or `stop` is cancelled, then cleans up.
///
/// # Errors
/// Fails if the simulation cannot start, or if a request or the cleanup fails.
pub(crate) async fn run_drill_containers(
    addresses: &[String],
    config: &SimulatedLanes,
    coordinator: Arc<DrillCoordinator>,
    stop: CancellationToken,
) -> anyhow::Result<Vec<Outcome>> {
    let nodes = FailoverClient::new(addresses.iter().map(String::as_str), REQUEST_TIMEOUT)?;
    let decider = match config.officer {
        true => Decider::SimulatedOfficer(Arc::clone(&coordinator)),
        false => Decider::Engine,
    };
    let (exercise, clock) = Exercise::begin(nodes, SOURCE.to_owned(), decider).await?;
    let options = Options {
        containers: config.containers,
        interval: ARRIVAL_INTERVAL,
        unmarked: false,
        source: SOURCE.to_owned(),
        threat_percent: 0,
        seed: rand::random(),
    };
    let stop_devices = CancellationToken::new();
    let _stop_guard = stop_devices.clone().drop_guard();
    let port = SimulatedPort::from_plan(
        port_plan(&options, clock.origin)?,
        SensorSet::Full,
        clock,
        simulated_port::Nodes::new(&exercise.nodes.addresses()),
        stop_devices,
    );
    let port = Arc::new(port.with_drill(coordinator));
    let mut outcomes: Vec<_> = port.plan.visits().iter().map(Outcome::for_visit).collect();
    let run_result = tokio::select! {
        result = exercise.execute(&port, &options, &mut outcomes) => result,
        () = stop.cancelled() => Ok(()),
    };
    let refresh_result = exercise.refresh_outcomes(&mut outcomes).await;
    let cleanup_result = exercise.clean_up().await.context("cleaning up");
    run_result.and(refresh_result).and(cleanup_result)?;
    Ok(outcomes)
}

impl Exercise {
    /// Submits a ruling twice, like a browser that retries after a lost response. Returns how many times the ruling was
    /// applied.
    pub(super) async fn adjudicate_twice(
        &self,
        case: u64,
        recommendation: pb::Tier,
        coordinator: &DrillCoordinator,
    ) -> anyhow::Result<usize> {
        let ruling = match recommendation {
            pb::Tier::Exam => pb::Ruling::Seize,
            _ => pb::Ruling::Hold,
        };
        let request = pb::AdjudicateRequest {
            context: self.context(&format!("rule-{case}")),
            inspection: case,
            ruling: ruling.into(),
            reason: "ruled by the simulated officer of a drill".to_owned(),
            ..pb::AdjudicateRequest::default()
        };
        coordinator.pause_if_requested(FaultTrigger::Ruling).await;
        self.call(&request).await.context("ruling")?;
        self.call(&request).await.context("sending a ruling again")?;
        let query = pb::GetInspectionRequest {
            target: Some(pb::get_inspection_request::Target::Inspection(case)),
            consistency: pb::Consistency::Quorum.into(),
            ..pb::GetInspectionRequest::default()
        };
        let inspection = self.call(&query).await?.inspection.unwrap_or_default();
        // If the policy requires a second officer, the ruling is not yet in `adjudications`. It stays hidden, and its
        // author is listed in the pending approval (`awaited.by`).
        Ok(inspection.adjudications.len() + inspection.awaited.map_or(0, |awaited| awaited.by.len()))
    }
}
