//! Screens simulated containers during a drill. Uses a dedicated thread, so that image rendering does not delay the
//! probe writes.

use std::sync::Arc;
use std::thread::JoinHandle;

use portcullis_config::{SimulatedLanes, Wrong};
use portcullis_proto::v1;
use tokio_util::sync::CancellationToken;

use super::members::Members;
use super::report::Check;
use crate::exercise::{Outcome, containers_for_drill};
use crate::simulated_port::Scene;

pub(super) struct Lanes {
    wanted: SimulatedLanes,
    scene: Arc<Scene>,
    stop: CancellationToken,
    thread: JoinHandle<anyhow::Result<Vec<Outcome>>>,
}

impl Lanes {
    pub(super) fn start(wanted: &SimulatedLanes, scene: &Arc<Scene>, members: &Members) -> Self {
        let stop = CancellationToken::new();
        let addresses: Vec<String> = members.0.iter().map(|member| member.address.clone()).collect();
        let thread = std::thread::spawn({
            let (wanted, scene, stop) = (wanted.clone(), Arc::clone(scene), stop.clone());
            move || {
                let _over = scene.over.clone().drop_guard();
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
                runtime.block_on(containers_for_drill(&addresses, &wanted, scene, stop))
            }
        });
        Self {
            wanted: wanted.clone(),
            scene: Arc::clone(scene),
            stop,
            thread,
        }
    }

    /// Stops the simulation and returns its checks, or the reason why the containers could not be screened.
    pub(super) async fn end(self) -> Result<Vec<Check>, String> {
        self.stop.cancel();
        self.scene.go_on();
        self.scene.over.cancelled().await;
        match self.thread.join() {
            Ok(Ok(_)) if self.wanted.wrong.is_some() && self.scene.spoiled() == 0 => {
                Err("the faulty detector took part in no scan".to_owned())
            }
            Ok(Ok(outcomes)) => Ok(checks(&self.wanted, &outcomes, self.scene.spoiled())),
            Ok(Err(error)) => Err(format!("the simulated containers could not be screened: {error:#}")),
            Err(_) => Err("the simulated port stopped unexpectedly".to_owned()),
        }
    }
}

fn checks(wanted: &SimulatedLanes, outcomes: &[Outcome], spoiled: u32) -> Vec<Check> {
    let all = outcomes.len();
    let at = |tier| outcomes.iter().filter(move |one| one.proposed == tier);
    let waiting: Vec<_> = at(v1::Tier::Unspecified).map(|one| one.container.as_str()).collect();
    let let_go = at(v1::Tier::Release).count();
    let mut checks = vec![Check::new(
        "Every simulated container got its decision",
        waiting.is_empty(),
        match waiting.is_empty() {
            true if spoiled > 0 => format!("{let_go} of {all} released; scans with the faulty detector: {spoiled}"),
            true => format!("{let_go} of {all} released"),
            false => format!("none for {}", waiting.join(", ")),
        },
    )];
    if let Some((detector, Wrong::Silent | Wrong::Forging | Wrong::Replaying)) = wanted.wrong {
        let what = format!("No container was let go without {detector}");
        checks.push(Check::new(what, let_go == 0, format!("{let_go} of {all} were")));
    }
    if wanted.officer {
        let once = outcomes.iter().filter(|one| one.ruling_counted == Some(1)).count();
        checks.push(Check::new(
            "Every ruling counts once",
            once == all,
            format!("{once} of {all} do, each sent twice"),
        ));
    }
    checks
}
