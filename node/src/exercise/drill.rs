//! Runs compliant simulated containers through the lanes during a drill, until each has a conclusion.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use portcullis_client::nodes::Nodes;
use portcullis_config::{Moment, SimulatedLanes};
use portcullis_proto::v1 as pb;
use portcullis_simulator::Outfit;
use tokio_util::sync::CancellationToken;

use super::{Exercise, Judges, Options, Outcome, plan};
use crate::simulated_port::{self, Port, Scene};

/// Interval between containers, in port time.
const EVERY: Duration = Duration::from_secs(60);
const ANSWERS_WITHIN: Duration = Duration::from_secs(10);
/// The source system named in the announcements.
const SOURCE: &str = "drill";

/// Sends containers through simulated lanes until each has a conclusion or `stop` is cancelled, then cleans up.
///
/// # Errors
/// Fails if the simulation cannot start, or if a request or the cleanup fails.
pub(crate) async fn containers_for_drill(
    addresses: &[String],
    wanted: &SimulatedLanes,
    scene: Arc<Scene>,
    stop: CancellationToken,
) -> anyhow::Result<Vec<Outcome>> {
    let nodes = Nodes::new(addresses.iter().map(String::as_str), ANSWERS_WITHIN)?;
    let judges = match wanted.officer {
        true => Judges::Simulated(Arc::clone(&scene)),
        false => Judges::Engine,
    };
    let (exercise, clock) = Exercise::begin(nodes, SOURCE.to_owned(), judges).await?;
    let options = Options {
        containers: wanted.containers,
        every: EVERY,
        unmarked: false,
        source: SOURCE.to_owned(),
        threats: 0,
        seed: rand::random(),
    };
    let devices = CancellationToken::new();
    let _ended = devices.clone().drop_guard();
    let port = Port::playing(
        plan(&options, clock.origin)?,
        Outfit::Full,
        clock,
        simulated_port::Nodes::new(&exercise.nodes.addresses()),
        devices,
    );
    let port = Arc::new(port.in_scene(scene));
    let mut outcomes: Vec<_> = port.plan.visits().iter().map(Outcome::of).collect();
    let ended = tokio::select! {
        done = exercise.hold(&port, &options, &mut outcomes) => done,
        () = stop.cancelled() => Ok(()),
    };
    let told = exercise.look_at_all(&mut outcomes).await;
    let tidied = exercise.tidy().await.context("cleaning up");
    ended.and(told).and(tidied)?;
    Ok(outcomes)
}

impl Exercise {
    /// Submits a ruling twice, like a browser that retries after a lost response. Returns how many times the ruling was
    /// applied.
    pub(super) async fn rule(&self, case: u64, proposed: pb::Tier, scene: &Scene) -> anyhow::Result<usize> {
        let ruling = match proposed {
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
        scene.reach(Moment::Ruling).await;
        self.ask(&request).await.context("ruling")?;
        self.ask(&request).await.context("sending a ruling again")?;
        let look = pb::GetInspectionRequest {
            target: Some(pb::get_inspection_request::Target::Inspection(case)),
            consistency: pb::Consistency::Quorum.into(),
            ..pb::GetInspectionRequest::default()
        };
        let found = self.ask(&look).await?.inspection.unwrap_or_default();
        // If the policy requires four-eyes approval, the ruling stays sealed in `awaited`.
        Ok(found.adjudications.len() + found.awaited.map_or(0, |awaited| awaited.by.len()))
    }
}
