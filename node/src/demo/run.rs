//! Runs a demo: starts a local cluster, announces and scans containers, injects and heals faults, and prints a report.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, bail};
use futures::future::OptionFuture;
use portcullis_config::{PortClock, all_detectors_policy, selective_policy, shipped_models};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::LaneId;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::version::Version;
use portcullis_ledger::OUTLOOK_MS;
use portcullis_local::cluster::{Cluster, ClusterSpec, default_dir};
use portcullis_proto::v1 as pb;
use portcullis_server::clock::{PortTime, unix_ms};
use portcullis_simulator::Assessment;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::banner::Banner;
use super::event_tracker::EventTracker;
use super::fault::{InjectedFault, inject, kill_on_request};
use super::installed_lane::InstalledLane;
use super::pace::choose_speed;
use super::peak::PeakWatch;
use super::port::DemoPort;
use super::progress::Progress;
use super::report::{ConfusionMatrix, ContainerCounts, Latency, Report, replica_state, summarize_decisions};
use super::scanner;
use super::selective::SelectionTracker;
use super::showcase::Showcase;
use super::timetable::PortTimetable;
use super::vessels::with_vessel_call;
use super::{history, policy};
use crate::cli::{Cargo, DemoArgs, Format, Sensors};
use crate::simulated_port::{
    Nodes, SimulatedPort, Trucks, announce_all, follow_log, serve_test_numbers, start_devices, with_party_names,
};

/// The nodes first index the history, which takes long on a busy machine.
const READY_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the final report waits for recovered nodes to rejoin the cluster.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(15);
/// With `--until-done`, the demo fails if no container is decided for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Delay before restarting a node that the demo did not stop itself.
const RESTART_DELAY: Duration = Duration::from_secs(5);
/// Number of containers planned for a demo that runs until it is interrupted.
const OPEN_ENDED_CONTAINERS: u32 = 20_000;
/// With a port file and `--until-done`, the clock starts this much early, so that the outlook precedes the traffic.
const PREDICTION_LEAD: Duration = Duration::from_secs(15);

/// Runs a demo. Returns exit code 12 if an invariant was violated.
///
/// # Errors
/// Fails if the demo cannot start or run to completion.
pub(crate) async fn run(args: DemoArgs, format: Format) -> anyhow::Result<ExitCode> {
    let started = Instant::now();
    Cargo::resolve(args.cargo, args.sensors).map_err(|error| anyhow::anyhow!("--cargo: {error}"))?;
    let mut port = DemoPort::choose(&args)?;
    let speed = args.speed.unwrap_or_else(|| choose_speed(&args, &port.lanes.specs));
    let mut clock = PortClock {
        origin: port.starts_at(),
        epoch_ms: unix_ms(),
        speed,
    };
    if let Some(timetable) = port.timetable.as_mut().filter(|_| args.until_done) {
        clock.origin.0 = clock.origin.0.saturating_sub(clock.port_ms(PREDICTION_LEAD));
        timetable.keep_first_day(clock.origin);
    }
    let time_zone = port
        .timetable
        .as_ref()
        .and_then(|timetable| timetable.file.time_zone.iana_name());
    let shutdown_signal = portcullis_client::signal::shutdown_signal();
    let dir: PathBuf = args.dir.clone().unwrap_or_else(default_dir);
    let mut cluster = Cluster::prepare(&ClusterSpec {
        dir,
        nodes: args.nodes,
        lanes: std::mem::take(&mut port.lanes),
        port: args.port,
        clock,
        // Declare failed nodes down sooner than in production.
        hasty: true,
        set: Vec::from_iter(time_zone.map(|zone| format!("clock.time_zone={zone}"))),
        tls: args.tls,
    })?;
    let stop = CancellationToken::new();
    let outcome = {
        let mut demo = Demo::new(&args, &mut cluster, port, clock, stop.clone());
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
    /// `None` for identical lanes under a steady load.
    timetable: Option<Arc<PortTimetable>>,
    spare_lane: Option<LaneId>,
    /// Set for a port file with `--until-done`.
    peak_watch: Option<PeakWatch>,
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
    fn new(
        args: &'a DemoArgs,
        cluster: &'a mut Cluster,
        chosen: DemoPort,
        clock: PortClock,
        stop: CancellationToken,
    ) -> Self {
        let nodes = Nodes::new(&cluster.addresses());
        // Visits that suit the showcase are rare, so it needs a large plan to choose from.
        let has_showcase = Showcase::is_enabled(args);
        let count = match &chosen.timetable {
            Some(timetable) => timetable.arrivals.len() as u32,
            None => args.containers.unwrap_or(OPEN_ENDED_CONTAINERS),
        };
        let count = count.max(if has_showcase { OPEN_ENDED_CONTAINERS } else { 0 });
        // A timetable replaces the plan's own times, which depend on the number of lanes.
        let lanes = (args.identical_lanes().unwrap_or(1), args.sensors.sensor_set());
        let port = SimulatedPort::new(args.seed, count, lanes, clock, nodes.clone(), stop);
        let absent_share = chosen.timetable.iter().flat_map(PortTimetable::absent_shares).collect();
        let port = port.with_cargo(args.cargo.unwrap_or_default().into());
        let port = Arc::new(port.with_terminal_trucks(Trucks { absent_share }));
        let mut pending_faults = args.faults.clone();
        pending_faults.sort_by_key(|fault| std::cmp::Reverse(fault.at_percent));
        Self {
            args,
            cluster,
            showcase: has_showcase.then(|| Showcase::choose(&port.plan)),
            port,
            timetable: chosen.timetable.map(Arc::new),
            spare_lane: chosen.spare_lane,
            peak_watch: None,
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
        let first_entry = history::write(self.cluster, self.args, self.clock.rate.origin)?;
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
        if let Some(timetable) = &self.timetable {
            timetable.set_calendars(&self.nodes).await?;
        }
        if !self.args.until_done {
            serve_test_numbers(self.port.clone(), first_entry).await?;
        }
        let folder_lane = self.install_scanner_folder().await?;
        let installed_lane = self.install_lane(folder_lane).await?;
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
        let banner = Banner {
            args: self.args,
            cluster: self.cluster,
            ready_s,
            speed: self.clock.rate.speed,
            timetable: self.timetable.as_deref(),
            spare_lane: self.spare_lane,
            folder_lane,
            installed_lane: installed_lane.as_ref(),
            showcase: self.showcase.as_ref(),
        };
        banner
            .lines()
            .await?
            .iter()
            .for_each(|line| self.progress.println(line));
        self.progress.start(self.args.containers);

        start_devices(&self.cluster.lanes, &self.cluster.keys, &self.port);
        let mut events = follow_log(self.nodes.clone(), first_entry, self.port.stop.clone());
        let mut terminal_task = self.start_terminal();
        let mut stall_timeout = STALL_TIMEOUT;
        if let Some(timetable) = self.timetable.clone().filter(|_| self.args.until_done) {
            (&mut terminal_task).await?;
            self.peak_watch = Some(PeakWatch::predict(&self.nodes, timetable, &self.port.plan).await?);
            // The lanes may be closed for the night.
            stall_timeout += self.clock.rate.real_duration(OUTLOOK_MS);
        }
        let mut ticks = tokio::time::interval(Duration::from_millis(100));
        let mut last_progress = (0, Instant::now());
        loop {
            tokio::select! {
                event = events.recv() => {
                    let event = event.context("the event stream ended")?;
                    self.tracker.apply(&event).map_err(|gap| anyhow::anyhow!("{gap}"))?;
                    if let Some(peak_watch) = &mut self.peak_watch {
                        peak_watch.handle_event(&event, &self.tracker);
                    }
                    if installed_lane.as_ref().is_some_and(|lane| lane.is_concerned(&event)) {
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
                Err(failure) = &mut scanner_watcher, if folder_lane.is_some() => bail!("watching the scanner's folder: {}", failure.what),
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
            if self.args.until_done && self.is_done() {
                break;
            }
            if self.args.until_done && last_progress.1.elapsed() > stall_timeout {
                bail!(
                    "nothing was concluded for {} s with {} containers open; the nodes' logs are in {}",
                    stall_timeout.as_secs(),
                    self.tracker.undecided_count(),
                    self.cluster.dir.display()
                );
            }
        }
        terminal_task.abort();
        if self.peak_watch.is_some() {
            // The traffic would go on, and the replicas can only be compared at rest.
            self.port.stop.cancel();
        }
        self.wait_for_rejoin().await;
        self.evaluate_drills(true).await;
        self.progress.finish();
        self.report(started, ready_s).await.map(Some)
    }

    fn is_done(&self) -> bool {
        let is_decided = match &self.peak_watch {
            Some(peak_watch) => peak_watch.is_over(&self.tracker),
            None => (self.args.containers).is_some_and(|count| self.tracker.decided_count() >= count as usize),
        };
        is_decided && self.all_faults_healed() && self.selection_tracker.as_ref().is_none_or(SelectionTracker::is_idle)
    }

    /// Sets up the scanner's folder, and returns its lane. It adds containers that are not in the port's plan, so a
    /// user's port and an `--until-done` demo have none.
    async fn install_scanner_folder(&self) -> anyhow::Result<Option<LaneId>> {
        let Some(spare) = self.spare_lane.filter(|_| !self.args.until_done) else {
            return Ok(None);
        };
        let lane = LaneId(self.cluster.lanes.len() as u32 + 1);
        let registered = scanner::register(&self.nodes, lane).await;
        registered.context("registering the scanner")?;
        std::fs::create_dir_all(scanner::folder(&self.cluster.dir)).context("creating the scanner's folder")?;
        for device in [
            scanner::NAME,
            &format!("{spare}-radiation"),
            &format!("{spare}-radiography"),
        ] {
            policy::make_optional(&self.nodes, device).await?;
        }
        Ok(Some(lane))
    }

    /// Sets up the lane of installed scanners after the folder's, in an endless demo with prepared cases.
    async fn install_lane(&self, folder_lane: Option<LaneId>) -> anyhow::Result<Option<InstalledLane>> {
        let Some(previous) = folder_lane.filter(|_| self.showcase.is_some() && self.args.containers.is_none()) else {
            return Ok(None);
        };
        let lane = InstalledLane::set_up(&self.cluster.dir, LaneId(previous.0 + 1), self.port.clone()).await;
        lane.map(Some).context("setting up the lane of installed equipment")
    }

    /// Announces the prepared cases, and then the rest of the plan.
    fn start_terminal(&mut self) -> JoinHandle<()> {
        let (port, start) = (self.port.clone(), self.port.plan.options().starts_at);
        if let Some(showcase) = self.showcase.as_mut().filter(|_| self.args.containers.is_none()) {
            showcase.start_vessels(&port, self.timetable.is_none());
        }
        let first = self.showcase.iter().flat_map(Showcase::first_arrivals);
        let first = Vec::from_iter(first.map(|visit| with_vessel_call(visit, start)));
        let taken = Vec::from_iter(self.showcase.iter().flat_map(Showcase::taken));
        let has_names = self.showcase.is_some() || self.timetable.is_some();
        let others = (0..port.plan.visits().len()).filter(move |index| !taken.contains(&(*index as u32)));
        let others = others.map(move |index| match has_names {
            true => with_party_names(&port.plan.visits()[index], None),
            false => port.plan.visits()[index].clone(),
        });
        if let Some(timetable) = self.timetable.clone() {
            return tokio::spawn(timetable.announce(self.port.clone(), first, others));
        }
        let visits = first
            .into_iter()
            .chain(others.map(move |visit| with_vessel_call(visit, start)));
        let count = self.args.containers.unwrap_or(OPEN_ENDED_CONTAINERS);
        tokio::spawn(announce_all(self.port.clone(), visits.take(count as usize)))
    }

    /// Waits until there is a leader, all nodes are up, all actors are placed and the newest cluster version is active.
    async fn wait_until_ready(&mut self, started: Instant) -> anyhow::Result<()> {
        let lanes = self.cluster.lanes.len();
        let terminals = BTreeSet::from_iter(self.cluster.lanes.iter().map(|lane| &lane.terminal)).len();
        let mut last_status = "no node responds".to_owned();
        while started.elapsed() < READY_TIMEOUT {
            if let Some(node) = self.cluster.reap_exited()?.first() {
                bail!("node {node} exited before the cluster was ready");
            }
            match self.nodes.status().await {
                Ok(status) => {
                    let up = status.nodes.iter().filter(|node| node.up).count();
                    let placed = status.placements.iter().filter(|placed| placed.live).count();
                    // Every lane, every fusion shard, and each terminal's scheduler.
                    let expected_actors = lanes + usize::from(portcullis_domain::placement::FUSION_SHARDS) + terminals;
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
            _ if self.args.file.is_some() => (all_detectors_policy()?, "the demo runs a port file"),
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
        if let Some(timetable) = self.timetable.as_ref().filter(|_| self.args.file.is_some()) {
            policy = policy::for_port_file(policy, timetable);
        }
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
        let accounted_for = match self.peak_watch {
            Some(_) => self.tracker.announced_count(),
            None => self.tracker.decided_count(),
        };
        let mut faults = self.args.faults.iter().map(ToString::to_string).collect::<Vec<_>>();
        faults.sort();
        Ok(Report {
            seed: self.args.seed,
            speed: self.clock.rate.speed,
            lanes: (self.args.identical_lanes()).unwrap_or(self.cluster.lanes.len() as u32),
            faults,
            containers: ContainerCounts {
                announced: self.tracker.announced_count(),
                concluded: self.tracker.concluded_count(),
                on_documents: (self.selection_tracker.as_ref())
                    .map(|_| self.tracker.decided_count() - self.tracker.concluded_count()),
                lost: self.port.plan.visits().len().saturating_sub(accounted_for),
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
            peaks: self.peak_watch.as_ref().map(PeakWatch::report),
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
