//! Runs a demo: starts a local cluster, announces and scans containers, injects and heals faults, and prints a report.

use std::cell::RefCell;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, bail};
use futures::future::OptionFuture;
use portcullis_config::{PortClock, all_detectors_policy, selective_policy, shipped_models};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::version::Version;
use portcullis_local::cluster::{Cluster, ClusterSpec, default_dir};
use portcullis_proto::v1 as pb;
use portcullis_server::clock::{PortTime, unix_ms};
use portcullis_simulator::Assessment;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::event_tracker::EventTracker;
use super::fault::{InjectedFault, inject, kill_on_request};
use super::installed_lane::{self, InstalledLane};
use super::pace::choose_speed;
use super::progress::Progress;
use super::report::{ConfusionMatrix, ContainerCounts, Latency, Report, replica_state, summarize_decisions};
use super::scanner;
use super::selective::SelectionTracker;
use super::showcase::Showcase;
use super::vessels::with_vessel_call;
use super::{history, policy};
use crate::certificates::Certificates;
use crate::cli::{Cargo, DemoArgs, Format, Sensors};
use crate::simulated_port::{Nodes, SimulatedPort, announce_all, follow_log, start_devices};

const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the final report waits for recovered nodes to rejoin the cluster.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(15);
/// With `--until-done`, the demo fails if no container is decided for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Delay before restarting a node that the demo did not stop itself.
const RESTART_DELAY: Duration = Duration::from_secs(5);
/// Number of containers planned for a demo that runs until it is interrupted.
const OPEN_ENDED_CONTAINERS: u32 = 20_000;

/// Runs a demo. Returns exit code 12 if an invariant was violated.
///
/// # Errors
/// Fails if the demo cannot start or run to completion.
pub(crate) async fn run(args: DemoArgs, format: Format) -> anyhow::Result<ExitCode> {
    let started = Instant::now();
    Cargo::resolve(args.cargo, args.sensors).map_err(|error| anyhow::anyhow!("--cargo: {error}"))?;
    let speed = args.speed.unwrap_or_else(|| choose_speed(&args));
    let clock = PortClock {
        origin: Timestamp(MONDAY_MORNING_MS),
        epoch_ms: unix_ms(),
        speed,
    };
    let shutdown_signal = portcullis_client::signal::shutdown_signal();
    let dir: PathBuf = args.dir.clone().unwrap_or_else(default_dir);
    let mut cluster = Cluster::prepare(&ClusterSpec {
        dir,
        nodes: args.nodes,
        lanes: args.lanes,
        // The devices on each lane.
        outfit: args.sensors.sensor_set(),
        port: args.port,
        clock,
        // Declare failed nodes down sooner than in production.
        hasty: true,
        // No configuration overrides.
        set: Vec::new(),
        tls: args.tls,
    })?;
    let stop = CancellationToken::new();
    let outcome = {
        let mut demo = Demo::new(&args, &mut cluster, clock, stop.clone());
        tokio::select! {
            outcome = demo.run(started) => outcome,
            () = shutdown_signal => Ok(None),
        }
    };
    stop.cancel();
    cluster.stop_all().await;
    let Some(report) = outcome? else {
        return Ok(ExitCode::SUCCESS);
    };
    print(&report, format)?;
    Ok(if report.passed() {
        ExitCode::SUCCESS
    } else {
        ExitCode::from(12)
    })
}

/// 2026-01-05T06:00:00Z.
const MONDAY_MORNING_MS: u64 = 1_767_592_800_000;

#[expect(clippy::print_stdout, reason = "the report is this command's data")]
fn print(report: &Report, format: Format) -> anyhow::Result<()> {
    match format {
        Format::Json => println!("{}", serde_json::to_string_pretty(report)?),
        Format::Table | Format::Csv => print!("{}", report.render_text()),
    }
    Ok(())
}

struct Demo<'a> {
    args: &'a DemoArgs,
    cluster: &'a mut Cluster,
    port: Arc<SimulatedPort>,
    nodes: Nodes,
    clock: PortTime,
    tracker: EventTracker,
    selection_tracker: Option<SelectionTracker>,
    /// The example cases that an interactive demo prepares for the user.
    showcase: Option<Showcase>,
    pending_faults: Vec<crate::cli::FaultSpec>,
    injected_faults: Vec<InjectedFault>,
    pending_restarts: Vec<(u64, Instant)>,
    progress: Progress,
    /// The policy activated for the showcase. Becomes `None` when a drill needs a policy that requires all sensors.
    showcase_policy: Option<Policy>,
    in_drill: bool,
    /// Whether the running drill has yet to be checked for a visitor's request to kill a node.
    is_drill_unchecked: bool,
}

impl<'a> Demo<'a> {
    fn new(args: &'a DemoArgs, cluster: &'a mut Cluster, clock: PortClock, stop: CancellationToken) -> Self {
        let nodes = Nodes::new(&cluster.addresses());
        // Visits that suit the showcase are rare, so it needs a large plan to choose from.
        let has_showcase = Showcase::is_enabled(args);
        let count =
            args.containers
                .unwrap_or(OPEN_ENDED_CONTAINERS)
                .max(if has_showcase { OPEN_ENDED_CONTAINERS } else { 0 });
        let lanes = (args.lanes, args.sensors.sensor_set());
        let port = SimulatedPort::new(args.seed, count, lanes, clock, nodes.clone(), stop);
        let port = Arc::new(port.with_cargo(args.cargo.unwrap_or_default().into()));
        let mut pending_faults = args.faults.clone();
        pending_faults.sort_by_key(|fault| std::cmp::Reverse(fault.at_percent));
        Self {
            args,
            cluster,
            showcase: has_showcase.then(|| Showcase::choose(&port.plan)),
            port,
            nodes,
            clock: PortTime::new(clock),
            tracker: EventTracker::default(),
            selection_tracker: args.scan_budget.map(SelectionTracker::new),
            pending_faults,
            injected_faults: Vec::new(),
            pending_restarts: Vec::new(),
            progress: Progress::default(),
            showcase_policy: None,
            in_drill: false,
            is_drill_unchecked: false,
        }
    }

    /// Runs the demo and returns its report. Without `--until-done`, returns only on an error.
    async fn run(&mut self, started: Instant) -> anyhow::Result<Option<Report>> {
        if let days @ 1.. = history::days(self.args) {
            self.progress
                .print_startup_step(&format!("simulating {days} days of history"));
        }
        let first_entry = history::write(self.cluster, self.args, Timestamp(MONDAY_MORNING_MS))?;
        self.tracker = EventTracker::from_entry(first_entry);
        self.progress
            .print_startup_step("waiting for the cluster to elect a leader");
        self.cluster.start_all()?;
        if let Some(certificates) = &self.cluster.certificates {
            certificates.grant_roles(&self.cluster.addresses()).await?;
        }
        self.wait_until_ready(Instant::now()).await?;
        self.progress.print_startup_step("setting up the port");
        self.activate_policy().await?;
        let installed_lane = self.install_scanners().await?;
        let (addresses, scan_messages) = (self.cluster.addresses(), RefCell::default());
        let mut scanner_watcher = Box::pin(scanner::run(
            addresses.clone(),
            self.cluster.dir.clone(),
            &scan_messages,
        ));
        let (installed_events_tx, installed_events) = tokio::sync::mpsc::unbounded_channel();
        let installed_lane_task = installed_lane
            .as_ref()
            .map(|lane| lane.run(&addresses, installed_events));
        let mut installed_lane_task = Box::pin(OptionFuture::from(installed_lane_task));
        let ready_s = started.elapsed().as_secs_f64();
        self.print_banner(ready_s, installed_lane.as_ref()).await?;
        self.progress.start(self.args.containers);

        start_devices(&self.cluster.lanes, &self.cluster.keys, &self.port);
        let mut events = follow_log(self.nodes.clone(), first_entry, self.port.stop.clone());
        let terminal_task = self.start_terminal();
        let target_count = self.args.containers.map(|count| count as usize);
        let mut ticks = tokio::time::interval(Duration::from_millis(100));
        let mut last_progress = (0, Instant::now());
        loop {
            tokio::select! {
                event = events.recv() => {
                    let event = event.context("the event stream ended")?;
                    self.tracker.apply(&event).map_err(|gap| anyhow::anyhow!("{gap}"))?;
                    if installed_lane.as_ref().is_some_and(|lane| lane.visit(&event.equipment).is_some()) {
                        _ = installed_events_tx.send(event);
                        continue;
                    }
                    if let Some(showcase) = &self.showcase {
                        showcase.handle_event(&event, &self.port);
                    }
                    self.prepare_for_drill(&event.kind).await;
                    // The simulated officer leaves the showcase's cases for the user to decide.
                    let is_showcase_case = self.showcase.as_ref().is_some_and(|showcase| showcase.contains(&event.equipment));
                    if let Some(selection_tracker) = self.selection_tracker.as_mut().filter(|_| !is_showcase_case) {
                        selection_tracker.handle_event(&event, &self.port);
                    }
                    for injected in &mut self.injected_faults {
                        injected.observe(&event);
                    }
                }
                Err(failure) = &mut scanner_watcher, if !self.args.until_done => bail!("watching the scanner's folder: {}", failure.what),
                Some(Err(error)) = &mut installed_lane_task => return Err(error.context("running the lane of installed equipment")),
                _ = ticks.tick() => {
                    scan_messages.take().iter().for_each(|line| self.progress.println(line));
                    self.progress.update(&self.tracker, self.clock.rate.speed, started.elapsed());
                    self.restart_exited_nodes()?;
                    self.collect_examinations()?;
                    self.inject_and_heal_faults().await?;
                    Box::pin(self.kill_requested_node()).await?;
                    self.evaluate_drills(false).await;
                }
            }
            if self.tracker.decided_count() > last_progress.0 {
                last_progress = (self.tracker.decided_count(), Instant::now());
            }
            let done = target_count.is_some_and(|target_count| self.tracker.decided_count() >= target_count)
                && self.all_faults_healed();
            if done && self.args.until_done && self.selection_tracker.as_ref().is_none_or(SelectionTracker::is_idle) {
                break;
            }
            if self.args.until_done && last_progress.1.elapsed() > STALL_TIMEOUT {
                bail!(
                    "nothing was concluded for {} s with {} containers open; the nodes' logs are in {}",
                    STALL_TIMEOUT.as_secs(),
                    self.tracker.undecided_count(),
                    self.cluster.dir.display()
                );
            }
        }
        terminal_task.abort();
        self.wait_for_rejoin().await;
        self.evaluate_drills(true).await;
        self.progress.finish();
        self.report(started, ready_s).await.map(Some)
    }

    /// Sets up the scanner folder and the lane of installed scanners. Each adds containers that are not in the port's
    /// plan. With `--until-done`, neither is set up. With only `--containers`, the folder is set up but the lane is
    /// not.
    async fn install_scanners(&self) -> anyhow::Result<Option<InstalledLane>> {
        if !self.args.until_done {
            let registered = scanner::register(&self.cluster.addresses()).await;
            registered.map_err(|failure| anyhow::anyhow!("registering the scanner: {}", failure.what))?;
            std::fs::create_dir_all(scanner::folder(&self.cluster.dir)).context("creating the scanner's folder")?;
            let spare_portal = format!("lane-{}-radiation", self.cluster.spare_lane.0);
            for device in [scanner::NAME, &spare_portal] {
                policy::make_optional(&self.nodes, device).await?;
            }
        }
        if self.showcase.is_none() || self.args.containers.is_some() {
            return Ok(None);
        }
        let lane = InstalledLane::set_up(&self.cluster.dir, self.port.clone()).await;
        lane.map(Some).context("setting up the lane of installed equipment")
    }

    fn start_terminal(&mut self) -> JoinHandle<()> {
        let (port, count) = (self.port.clone(), self.args.containers.unwrap_or(OPEN_ENDED_CONTAINERS));
        let start = port.plan.options().starts_at;
        let add_vessel = move |visit| with_vessel_call(visit, start);
        match &mut self.showcase {
            Some(showcase) => {
                if self.args.containers.is_none() {
                    showcase.start_vessels(&port);
                }
                tokio::spawn(announce_all(
                    port.clone(),
                    showcase.arrivals(port, count).map(add_vessel),
                ))
            }
            None => {
                let visits = port.plan.visits().to_vec();
                tokio::spawn(announce_all(port, visits.into_iter().map(add_vessel)))
            }
        }
    }

    /// Waits until there is a leader, all nodes are up, all actors are placed and the newest cluster version is active.
    async fn wait_until_ready(&mut self, started: Instant) -> anyhow::Result<()> {
        let lanes = self.cluster.lanes.len();
        let mut last_status = "no node responds".to_owned();
        while started.elapsed() < READY_TIMEOUT {
            if let Some(node) = self.cluster.reap_exited()?.first() {
                bail!("node {node} exited before the cluster was ready");
            }
            match self.nodes.status().await {
                Ok(status) => {
                    let up = status.nodes.iter().filter(|node| node.up).count();
                    let placed = status.placements.iter().filter(|placed| placed.live).count();
                    // Every lane, every fusion shard, and the scheduler of the one terminal.
                    let expected_actors = lanes + usize::from(portcullis_domain::placement::FUSION_SHARDS) + 1;
                    let (version, has_leader) = (status.cluster_version, status.leader.is_some());
                    if up == self.cluster.nodes.len()
                        && placed == expected_actors
                        && has_leader
                        && version == Version::NEWEST.number()
                    {
                        return Ok(());
                    }
                    last_status = format!(
                        "{up} nodes are up, {placed} of {expected_actors} actors are placed, cluster version {version}"
                    );
                }
                Err(status) => last_status = format!("no node responds: {}", status.message()),
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        bail!(
            "the cluster was not ready after {} s: {last_status}; the nodes' logs are in {}",
            READY_TIMEOUT.as_secs(),
            self.cluster.dir.display()
        )
    }

    /// Activates the demo's policy before the first container arrives, then prepares the showcase.
    ///
    /// The initial policy covers only the basic detectors, so fully equipped lanes get a policy trained for all
    /// detectors. A scan budget adds a selection section to either policy. The demo simulates no analysts, so only the
    /// showcase has images read.
    async fn activate_policy(&mut self) -> anyhow::Result<()> {
        let selection = self.selection_tracker.as_ref().map(|tracker| tracker.policy.clone());
        let (policy, reason) = match (self.args.sensors, &selection) {
            (Sensors::Basic, None) => (Policy::initial(), "the demo has no analysts"),
            (Sensors::Basic, Some(_)) => (Policy::initial(), "the demo has a scan budget"),
            (Sensors::All, None) => (all_detectors_policy()?, "the lanes have every detector"),
            (Sensors::All, Some(_)) => (selective_policy()?, "the demo has a scan budget"),
        };
        if self.args.sensors == Sensors::All {
            for model in shipped_models() {
                let result = self.nodes.add_model(model).await;
                result.context("adding the manifest model")?;
            }
        }
        let mut policy = Policy {
            selection,
            image_review: None,
            ..policy
        };
        if let Some(showcase) = &self.showcase {
            policy = policy::for_interactive_demo(policy, self.args.containers.is_none())?;
            showcase.add_rules(&self.nodes, &policy).await?;
            self.showcase_policy = Some(policy.clone());
        }
        let result = self.nodes.activate(&policy, reason).await;
        result.context("activating the demo's policy")?;
        match &self.showcase {
            Some(showcase) => Box::pin(showcase.prepare(&self.nodes, &policy)).await,
            None => Ok(()),
        }
    }

    /// Makes all sensors required when a drill defines its own lanes, because such a drill tests their detectors.
    async fn prepare_for_drill(&mut self, event: &str) {
        self.in_drill = event == "drill_began" || (self.in_drill && event != "drill_ended");
        self.is_drill_unchecked = event == "drill_began" || (self.is_drill_unchecked && self.in_drill);
        let Some(showcase_policy) = self
            .showcase_policy
            .take_if(|_| self.in_drill && event == "lane_defined")
        else {
            return;
        };
        match Box::pin(policy::require_all_sensors(&self.nodes, showcase_policy)).await {
            Ok(true) => self
                .progress
                .println("policy     a drill tests the lanes, so all their sensors are required from now on"),
            Ok(false) => {}
            Err(error) => self
                .progress
                .println(&format!("requiring all sensors for the drill: {error:#}")),
        }
    }

    /// Collects finished examinations. If the cluster refused to record an examination, that is fatal only with
    /// `--until-done`: in an open-ended demo, the user may have decided the case first.
    fn collect_examinations(&mut self) -> anyhow::Result<()> {
        match self
            .selection_tracker
            .as_mut()
            .map_or(Ok(()), SelectionTracker::join_finished)
        {
            Err(error) if !self.args.until_done => self.progress.println(&format!("{error:#}")),
            other => other?,
        }
        Ok(())
    }

    /// Waits until all nodes have rejoined. A resumed node sends commands until it discovers that it was declared down.
    /// The cluster rejects (fences) those commands, and the report must count them.
    async fn wait_for_rejoin(&self) {
        let deadline = Instant::now() + REJOIN_TIMEOUT;
        while Instant::now() < deadline {
            if let Ok(status) = self.nodes.status().await
                && status.nodes.iter().all(|node| node.up)
            {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    async fn print_banner(&self, ready_s: f64, installed: Option<&InstalledLane>) -> anyhow::Result<()> {
        let spare = self.cluster.spare_lane;
        let endpoints: Vec<String> = self
            .cluster
            .nodes
            .values()
            .map(|node| format!("node {} http://{}", node.id, node.address))
            .collect();
        self.progress.println(&format!(
            "SIMULATED DATA. Ready after {ready_s:.1} s; {} port seconds per real second; listening on loopback only, {}.",
            self.clock.rate.speed,
            match self.cluster.certificates {
                Some(_) => "encrypted with mTLS",
                None => "without TLS",
            }
        ));
        self.progress.println(&format!("nodes      {}", endpoints.join(", ")));
        self.progress.println(&format!(
            "files      {} (logs in node-*/log.txt, device keys in keys/); removed by the next demo",
            self.cluster.dir.display()
        ));
        self.progress.println(&format!(
            "open lane  {spare} has no device: `portcullis lane replay --lane {}` connects one",
            spare.0
        ));
        if !self.args.until_done {
            let folder = scanner::folder(&self.cluster.dir);
            self.progress.println(&format!(
                "scanner    copy an X-ray image or a scanner's record into {}",
                folder.display()
            ));
        }
        if let Some(lane) = installed {
            self.progress.println(&format!(
                "installed  lane {} has an X-ray, a portal and a weighbridge that write files into {}",
                installed_lane::LANE,
                lane.folder.display()
            ));
        }
        if self.showcase.is_some() {
            self.progress
                .println("reading    scans wait for your verdict in the console's reading room");
        }
        if let days @ 1.. = history::days(self.args) {
            self.progress.println(&format!(
                "history    {days} simulated days, with container numbers from SIMU and lanes from 901"
            ));
        }
        let first_address = self
            .cluster
            .nodes
            .values()
            .next()
            .map(|node| node.address.clone())
            .unwrap_or_default();
        match &self.cluster.certificates {
            None => self
                .progress
                .println(&format!("look       open http://{first_address} in a browser")),
            Some(certificates) => {
                self.progress.println(
                    "who        each with a link for a browser on this machine, and a certificate for commands",
                );
                for person in certificates.login_instructions(&first_address).await? {
                    self.progress.println(&format!("who        {person}"));
                }
            }
        }
        if let Some(container) = self.showcase.as_ref().and_then(Showcase::tip_off_container) {
            self.progress.println(&format!(
                "tip-off    {container} hides narcotics; put it on hold under Targeting, and it arrives"
            ));
        }
        let identity = self
            .cluster
            .certificates
            .as_ref()
            .map(Certificates::operator_certificate);
        let identity = identity.map_or_else(String::new, |file| format!(" --identity {}", file.display()));
        self.progress.println(&format!(
            "try        portcullis cluster status --endpoint http://{first_address}{identity}, inspection ls, events tail, log head"
        ));
        Ok(())
    }

    fn all_faults_healed(&self) -> bool {
        self.pending_faults.is_empty() && self.injected_faults.iter().all(InjectedFault::is_healed)
    }

    /// Restarts nodes that exited unexpectedly after a delay, as a process supervisor would.
    fn restart_exited_nodes(&mut self) -> anyhow::Result<()> {
        for node in self.cluster.reap_exited()? {
            self.progress.println(&format!(
                "node {node} has exited; restarting it in {} s",
                RESTART_DELAY.as_secs()
            ));
            self.pending_restarts.push((node, Instant::now() + RESTART_DELAY));
        }
        let due: Vec<u64> = self
            .pending_restarts
            .extract_if(.., |(_, at)| *at <= Instant::now())
            .map(|(node, _)| node)
            .collect();
        for node in due {
            if let Some(process) = self.cluster.nodes.get_mut(&node) {
                process.start()?;
                self.progress.println(&format!("node {node} was restarted"));
            }
        }
        Ok(())
    }

    async fn evaluate_drills(&mut self, is_final: bool) {
        for injected in &mut self.injected_faults {
            if let Some(verdict) = injected.try_end_drill(&self.nodes, &self.tracker, is_final).await {
                self.progress.println(&verdict);
            }
        }
    }

    /// Kills the node that a visitor chose on the lane board, if any.
    async fn kill_requested_node(&mut self) -> anyhow::Result<()> {
        if !self.is_drill_unchecked {
            return Ok(());
        }
        // The responding node may not have applied the start of the drill yet. The next tick then tries again.
        let Some(status) = self.nodes.status().await.ok().filter(|status| status.drill.is_some()) else {
            return Ok(());
        };
        self.is_drill_unchecked = false;
        if let Some(injected) = kill_on_request(self.cluster, &self.nodes, &status, &self.tracker).await? {
            self.progress
                .println(&format!("fault from the console: node {} was killed", injected.node));
            self.injected_faults.push(injected);
        }
        Ok(())
    }

    async fn inject_and_heal_faults(&mut self) -> anyhow::Result<()> {
        for injected in &mut self.injected_faults {
            let was_healed = injected.is_healed();
            injected.heal_when_due(self.cluster)?;
            if !was_healed && injected.is_healed() {
                self.progress
                    .println(&format!("fault over: node {} is back", injected.node));
            }
        }
        let total = self.args.containers.unwrap_or(u32::MAX) as usize;
        let Some(due) = self.pending_faults.last().copied() else {
            return Ok(());
        };
        if self.tracker.decided_count() * 100 < total * usize::from(due.at_percent) {
            return Ok(());
        }
        let Ok(status) = self.nodes.status().await else {
            return Ok(());
        };
        if let Some(injected) = inject(due, self.cluster, &self.nodes, &status, &self.tracker).await? {
            self.progress.println(&format!("fault {due}: node {}", injected.node));
            if let Some(reason) = &injected.drill_error {
                self.progress.println(&format!(
                    "injecting it with a signal, because no drill can start: {reason}"
                ));
            }
            self.injected_faults.push(injected);
            self.pending_faults.pop();
        }
        Ok(())
    }

    async fn report(&mut self, started: Instant, ready_s: f64) -> anyhow::Result<Report> {
        let inspections = self.nodes.inspections().await.context("listing the inspections")?;
        let (by_tier, digest) = summarize_decisions(&inspections);
        let (replicas, replicas_agree) = self.wait_for_replicas().await;
        let status = self.nodes.status().await.context("reading the status")?;
        let assessment = Assessment::from_decisions(&self.port.plan, |equipment| tier_of(&inspections, equipment));
        let planned = self.port.plan.visits().len();
        let mut faults = self.args.faults.iter().map(ToString::to_string).collect::<Vec<_>>();
        faults.sort();
        Ok(Report {
            seed: self.args.seed,
            speed: self.clock.rate.speed,
            lanes: self.args.lanes,
            faults,
            containers: ContainerCounts {
                announced: self.tracker.announced_count(),
                concluded: self.tracker.concluded_count(),
                on_documents: (self.selection_tracker.as_ref())
                    .map(|_| self.tracker.decided_count() - self.tracker.concluded_count()),
                lost: planned - self.tracker.decided_count().min(planned),
                double_concluded: self.tracker.double_concluded(),
                double_assigned: self.tracker.double_assigned(),
                second_looks: self.tracker.rescans(),
            },
            decisions: by_tier,
            decisions_sha256: digest,
            truth: ConfusionMatrix {
                honest: assessment.honest,
                threats: assessment.threats,
                order: ["release", "review", "exam"],
            },
            selection: (self.selection_tracker.as_ref()).map(|tracker| tracker.report(&inspections, &self.port)),
            replicas,
            replicas_agree,
            fenced_commands: status.fenced_commands,
            stale_barrier_orders: self.port.stale_orders.load(Ordering::Relaxed),
            conclusion_latency_ms: Latency::in_real_time(&self.tracker, self.clock.rate.speed),
            recovery_ms: self
                .injected_faults
                .first()
                .and_then(|injected| injected.recovery_time)
                .map(|recovery| u64::try_from(recovery.as_millis()).unwrap_or(u64::MAX)),
            ready_s: (ready_s * 100.0).round() / 100.0,
            elapsed_s: (started.elapsed().as_secs_f64() * 100.0).round() / 100.0,
        })
    }

    /// Waits up to 15 s for the replicas to converge. Returns their states and whether they agree.
    async fn wait_for_replicas(&self) -> (Vec<super::report::ReplicaState>, bool) {
        let deadline = Instant::now() + Duration::from_secs(15);
        loop {
            let states: Vec<_> = self
                .nodes
                .node_statuses()
                .await
                .iter()
                .filter_map(|response| replica_state(response.as_ref().ok()?))
                .collect();
            let all_responded = states.len() == self.cluster.nodes.len();
            let equal = states.windows(2).all(|pair| {
                pair[0].applied == pair[1].applied
                    && pair[0].log_size == pair[1].log_size
                    && pair[0].root == pair[1].root
            });
            if (all_responded && equal) || Instant::now() > deadline {
                return (states, all_responded && equal);
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

fn tier_of(inspections: &[pb::Inspection], equipment: &EquipmentId) -> Option<Tier> {
    let inspection = inspections
        .iter()
        .find(|inspection| inspection.equipment_id == equipment.as_str())?;
    let Some(conclusion) = &inspection.conclusion else {
        return match inspection.stage() {
            pb::Stage::Released => Some(Tier::Release),
            pb::Stage::UnderReview => Some(Tier::Review),
            pb::Stage::Held => Some(Tier::Exam),
            _ => None,
        };
    };
    match conclusion.tier() {
        pb::Tier::Release => Some(Tier::Release),
        pb::Tier::Review => Some(Tier::Review),
        pb::Tier::Exam => Some(Tier::Exam),
        pb::Tier::Unspecified => None,
    }
}
