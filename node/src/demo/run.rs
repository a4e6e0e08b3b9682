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
use portcullis_local::cluster::{Blueprint, Cluster, default_dir};
use portcullis_proto::v1 as pb;
use portcullis_server::clock::{PortTime, unix_ms};
use portcullis_simulator::Assessment;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::course::Course;
use super::fault::{Injected, inject};
use super::installed_lane::{self, InstalledLane};
use super::pace::choose_speed;
use super::progress::Progress;
use super::report::{Containers, Latency, Report, Truth, decisions, replica};
use super::scanner;
use super::selective::Selective;
use super::showcase::Showcase;
use super::vessels::on_vessel;
use super::{past, policy};
use crate::certificates::Certificates;
use crate::cli::{Cargo, DemoArgs, Format, Sensors};
use crate::simulated_port::{Nodes, Port, announce_all, follow, start_devices};

const READY_WITHIN: Duration = Duration::from_secs(30);
/// How long the final report waits for recovered nodes to rejoin the cluster.
const REJOIN_WITHIN: Duration = Duration::from_secs(15);
/// With `--until-done`, the demo fails if no container is decided for this long.
const STALLED_AFTER: Duration = Duration::from_secs(60);
/// Delay before restarting a node that the demo did not stop itself.
const RESTART_AFTER: Duration = Duration::from_secs(5);
/// Number of containers planned for a demo that runs until it is interrupted.
const ENDLESS: u32 = 20_000;

/// Runs a demo. Returns exit code 12 if an invariant was violated.
///
/// # Errors
/// Fails if the demo cannot start or run to completion.
pub async fn run(args: DemoArgs, format: Format) -> anyhow::Result<ExitCode> {
    let started = Instant::now();
    Cargo::chosen(args.cargo, args.sensors).map_err(|why| anyhow::anyhow!("--cargo: {why}"))?;
    let speed = args.speed.unwrap_or_else(|| choose_speed(&args));
    let clock = PortClock {
        origin: Timestamp(MONDAY_MORNING_MS),
        epoch_ms: unix_ms(),
        speed,
    };
    let asked_to_stop = portcullis_client::signal::asked_to_stop();
    let dir: PathBuf = args.dir.clone().unwrap_or_else(default_dir);
    let mut cluster = Cluster::lay_out(&Blueprint {
        dir,
        nodes: args.nodes,
        lanes: args.lanes,
        outfit: args.sensors.outfit(),
        port: args.port,
        clock,
        hasty: true,
        set: Vec::new(),
        tls: args.tls,
    })?;
    let stop = CancellationToken::new();
    let outcome = {
        let mut demo = Demo::new(&args, &mut cluster, clock, stop.clone());
        tokio::select! {
            outcome = demo.work(started) => outcome,
            () = asked_to_stop => Ok(None),
        }
    };
    stop.cancel();
    cluster.stop_all().await;
    let Some(report) = outcome? else {
        return Ok(ExitCode::SUCCESS);
    };
    print(&report, format)?;
    Ok(if report.is_good() {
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
        Format::Table | Format::Csv => print!("{}", report.text()),
    }
    Ok(())
}

struct Demo<'a> {
    args: &'a DemoArgs,
    cluster: &'a mut Cluster,
    port: Arc<Port>,
    nodes: Nodes,
    clock: PortTime,
    course: Course,
    selective: Option<Selective>,
    showcase: Option<Showcase>,
    faults: Vec<crate::cli::FaultSpec>,
    injected: Vec<Injected>,
    restarts: Vec<(u64, Instant)>,
    progress: Progress,
    /// The showcase's policy. Taken and replaced when a drill requires all sensors.
    visitors_policy: Option<Policy>,
    in_drill: bool,
}

impl<'a> Demo<'a> {
    fn new(args: &'a DemoArgs, cluster: &'a mut Cluster, clock: PortClock, stop: CancellationToken) -> Self {
        let nodes = Nodes::new(&cluster.addresses());
        // Visits that suit the showcase are rare, so it needs a large plan to choose from.
        let shows = Showcase::is_wanted(args);
        let count = args.containers.unwrap_or(ENDLESS).max(if shows { ENDLESS } else { 0 });
        let lanes = (args.lanes, args.sensors.outfit());
        let port = Port::new(args.seed, count, lanes, clock, nodes.clone(), stop);
        let port = Arc::new(port.with_cargo(args.cargo.unwrap_or_default().into()));
        let mut faults = args.faults.clone();
        faults.sort_by_key(|fault| std::cmp::Reverse(fault.at_percent));
        Self {
            args,
            cluster,
            showcase: shows.then(|| Showcase::choose(&port.plan)),
            port,
            nodes,
            clock: PortTime::new(clock),
            course: Course::default(),
            selective: args.scan_budget.map(Selective::new),
            faults,
            injected: Vec::new(),
            restarts: Vec::new(),
            progress: Progress::default(),
            visitors_policy: None,
            in_drill: false,
        }
    }

    /// Runs the demo and returns its report. Without `--until-done`, returns only on an error.
    async fn work(&mut self, started: Instant) -> anyhow::Result<Option<Report>> {
        if let days @ 1.. = past::days(self.args) {
            self.progress.starting(&format!("simulating {days} days of history"));
        }
        let first_entry = past::write(self.cluster, self.args, Timestamp(MONDAY_MORNING_MS))?;
        self.course = Course::from_entry(first_entry);
        self.progress.starting("waiting for the cluster to elect a leader");
        self.cluster.start_all()?;
        if let Some(certificates) = &self.cluster.certificates {
            certificates.grant(&self.cluster.addresses()).await?;
        }
        self.ready(Instant::now()).await?;
        self.progress.starting("setting up the port");
        self.choose_policy().await?;
        let installed = self.install_scanners().await?;
        let (addresses, scanned) = (self.cluster.addresses(), RefCell::default());
        let mut watching = Box::pin(scanner::run(addresses.clone(), self.cluster.dir.clone(), &scanned));
        let (to_installed, installed_events) = tokio::sync::mpsc::unbounded_channel();
        let running = installed.as_ref().map(|lane| lane.run(&addresses, installed_events));
        let mut running = Box::pin(OptionFuture::from(running));
        let ready_s = started.elapsed().as_secs_f64();
        self.introduce(ready_s, installed.as_ref()).await?;
        self.progress.count(self.args.containers);

        start_devices(&self.cluster.lanes, &self.cluster.keys, &self.port);
        let mut events = follow(self.nodes.clone(), first_entry, self.port.stop.clone());
        let announcing = self.start_terminal();
        let wanted = self.args.containers.map(|count| count as usize);
        let mut ticks = tokio::time::interval(Duration::from_millis(100));
        let mut advanced = (0, Instant::now());
        loop {
            tokio::select! {
                event = events.recv() => {
                    let event = event.context("the event stream ended")?;
                    self.course.take_in(&event).map_err(|gap| anyhow::anyhow!("{gap}"))?;
                    if installed.as_ref().is_some_and(|lane| lane.visit(&event.equipment).is_some()) {
                        _ = to_installed.send(event);
                        continue;
                    }
                    if let Some(showcase) = &self.showcase {
                        showcase.take_in(&event, &self.port);
                    }
                    self.prepare_for_drill(&event.kind).await;
                    // The simulated officer leaves the showcase's cases for the user to decide.
                    let prepared = self.showcase.as_ref().is_some_and(|showcase| showcase.has(&event.equipment));
                    if let Some(selective) = self.selective.as_mut().filter(|_| !prepared) {
                        selective.take_in(&event, &self.port);
                    }
                    for injected in &mut self.injected {
                        injected.notice(&event);
                    }
                }
                Err(failure) = &mut watching, if !self.args.until_done => bail!("watching the scanner's folder: {}", failure.what),
                Some(Err(error)) = &mut running => return Err(error.context("running the lane of installed equipment")),
                _ = ticks.tick() => {
                    scanned.take().iter().for_each(|line| self.progress.say(line));
                    self.progress.show(&self.course, self.clock.rate.speed, started.elapsed());
                    self.restart_ended()?;
                    self.collect_examinations()?;
                    self.break_and_heal().await?;
                    self.judge_drills(false).await;
                }
            }
            if self.course.decided() > advanced.0 {
                advanced = (self.course.decided(), Instant::now());
            }
            let done = wanted.is_some_and(|wanted| self.course.decided() >= wanted) && self.healed();
            if done && self.args.until_done && self.selective.as_ref().is_none_or(Selective::is_idle) {
                break;
            }
            if self.args.until_done && advanced.1.elapsed() > STALLED_AFTER {
                bail!(
                    "nothing was concluded for {} s with {} containers open; the nodes' logs are in {}",
                    STALLED_AFTER.as_secs(),
                    self.course.open(),
                    self.cluster.dir.display()
                );
            }
        }
        announcing.abort();
        self.rejoined().await;
        self.judge_drills(true).await;
        self.progress.finish();
        self.report(started, ready_s).await.map(Some)
    }

    /// Sets up the scanner folder and the lane of installed scanners. Both add unplanned containers, so `--until-done`
    /// disables both and `--containers` disables the lane.
    async fn install_scanners(&self) -> anyhow::Result<Option<InstalledLane>> {
        if !self.args.until_done {
            let registered = scanner::register(&self.cluster.addresses()).await;
            registered.map_err(|failure| anyhow::anyhow!("registering the scanner: {}", failure.what))?;
            std::fs::create_dir_all(scanner::folder(&self.cluster.dir)).context("creating the scanner's folder")?;
        }
        if self.showcase.is_none() || self.args.containers.is_some() {
            return Ok(None);
        }
        let lane = InstalledLane::set_up(&self.cluster.dir, self.port.clone()).await;
        lane.map(Some).context("setting up the lane of installed equipment")
    }

    fn start_terminal(&mut self) -> JoinHandle<()> {
        let (port, count) = (self.port.clone(), self.args.containers.unwrap_or(ENDLESS));
        let start = port.plan.options().starts_at;
        let shipped = move |visit| on_vessel(visit, start);
        match &mut self.showcase {
            Some(showcase) => {
                if self.args.containers.is_none() {
                    showcase.start_vessels(&port);
                }
                tokio::spawn(announce_all(port.clone(), showcase.arrivals(port, count).map(shipped)))
            }
            None => {
                let visits = port.plan.visits().to_vec();
                tokio::spawn(announce_all(port, visits.into_iter().map(shipped)))
            }
        }
    }

    /// Waits until there is a leader, all nodes are up, all actors are placed and the newest cluster version is active.
    async fn ready(&mut self, started: Instant) -> anyhow::Result<()> {
        let lanes = self.cluster.lanes.len();
        let mut last = "no node responds".to_owned();
        while started.elapsed() < READY_WITHIN {
            if let Some(node) = self.cluster.ended()?.first() {
                bail!("node {node} exited before the cluster was ready");
            }
            match self.nodes.status().await {
                Ok(status) => {
                    let up = status.nodes.iter().filter(|node| node.up).count();
                    let placed = status.placements.iter().filter(|placed| placed.live).count();
                    // Every lane, every fusion shard, and the scheduler of the one terminal.
                    let wanted = lanes + usize::from(portcullis_domain::placement::FUSION_SHARDS) + 1;
                    let (version, led) = (status.cluster_version, status.leader.is_some());
                    if up == self.cluster.nodes.len() && placed == wanted && led && version == Version::NEWEST.number()
                    {
                        return Ok(());
                    }
                    last =
                        format!("{up} nodes are up, {placed} of {wanted} actors are placed, cluster version {version}");
                }
                Err(status) => last = format!("no node responds: {}", status.message()),
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        bail!(
            "the cluster was not ready after {} s: {last}; the nodes' logs are in {}",
            READY_WITHIN.as_secs(),
            self.cluster.dir.display()
        )
    }

    /// Activates the demo's policy before the first container arrives, then prepares the showcase.
    ///
    /// The initial policy covers only the basic detectors, so fully equipped lanes get a policy trained for all
    /// detectors. A scan budget adds a selection section to either policy.
    async fn choose_policy(&mut self) -> anyhow::Result<()> {
        let selection = self.selective.as_ref().map(|selective| selective.section.clone());
        let (policy, reason) = match (self.args.sensors, &selection) {
            (Sensors::Basic, None) => return Ok(()),
            (Sensors::Basic, Some(_)) => (Policy::first(), "the demo has a scan budget"),
            (Sensors::All, None) => (all_detectors_policy()?, "the lanes have every detector"),
            (Sensors::All, Some(_)) => (selective_policy()?, "the demo has a scan budget"),
        };
        if self.args.sensors == Sensors::All {
            for model in shipped_models() {
                let refused = self.nodes.add_model(model).await;
                refused.context("adding the manifest model")?;
            }
        }
        let mut policy = Policy { selection, ..policy };
        if let Some(showcase) = &self.showcase {
            policy = policy::for_visitor(policy, self.args.containers.is_none())?;
            showcase.add_rules(&self.nodes, &policy).await?;
            self.visitors_policy = Some(policy.clone());
        }
        let refused = self.nodes.activate(&policy, reason).await;
        refused.context("activating the demo's policy")?;
        match &self.showcase {
            Some(showcase) => Box::pin(showcase.prepare(&self.nodes, &policy)).await,
            None => Ok(()),
        }
    }

    /// Makes all sensors required when a drill defines its own lanes, because such a drill tests their detectors.
    async fn prepare_for_drill(&mut self, event: &str) {
        self.in_drill = event == "drill_began" || (self.in_drill && event != "drill_ended");
        let Some(own) = self
            .visitors_policy
            .take_if(|_| self.in_drill && event == "lane_defined")
        else {
            return;
        };
        match Box::pin(policy::require_all_sensors(&self.nodes, own)).await {
            Ok(true) => self
                .progress
                .say("policy     a drill tests the lanes, so all their sensors are required from now on"),
            Ok(false) => {}
            Err(error) => self
                .progress
                .say(&format!("requiring all sensors for the drill: {error:#}")),
        }
    }

    /// Collects finished examinations. A refusal is fatal only with `--until-done`: in an open-ended demo, the user may
    /// have decided the case first.
    fn collect_examinations(&mut self) -> anyhow::Result<()> {
        match self.selective.as_mut().map_or(Ok(()), Selective::collect) {
            Err(error) if !self.args.until_done => self.progress.say(&format!("{error:#}")),
            other => other?,
        }
        Ok(())
    }

    /// Waits until all nodes have rejoined. A resumed node sends commands until it discovers that it was declared down.
    /// Those commands are fenced, and the report must count them.
    async fn rejoined(&self) {
        let deadline = Instant::now() + REJOIN_WITHIN;
        while Instant::now() < deadline {
            if let Ok(status) = self.nodes.status().await
                && status.nodes.iter().all(|node| node.up)
            {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    async fn introduce(&self, ready_s: f64, installed: Option<&InstalledLane>) -> anyhow::Result<()> {
        let spare = self.cluster.spare_lane;
        let endpoints: Vec<String> = self
            .cluster
            .nodes
            .values()
            .map(|node| format!("node {} http://{}", node.id, node.address))
            .collect();
        self.progress.say(&format!(
            "SIMULATED DATA. Ready after {ready_s:.1} s; {} port seconds per real second; listening on loopback only, {}.",
            self.clock.rate.speed,
            match self.cluster.certificates {
                Some(_) => "encrypted with mTLS",
                None => "without TLS",
            }
        ));
        self.progress.say(&format!("nodes      {}", endpoints.join(", ")));
        self.progress.say(&format!(
            "files      {} (logs in node-*/log.txt, device keys in keys/); removed by the next demo",
            self.cluster.dir.display()
        ));
        self.progress.say(&format!(
            "open lane  {spare} has no device: `portcullis lane replay --lane {}` connects one",
            spare.0
        ));
        if !self.args.until_done {
            let folder = scanner::folder(&self.cluster.dir);
            self.progress.say(&format!(
                "scanner    copy an X-ray image or a scanner's record into {}",
                folder.display()
            ));
        }
        if let Some(lane) = installed {
            self.progress.say(&format!(
                "installed  lane {} has an X-ray, a portal and a weighbridge that write files into {}",
                installed_lane::LANE,
                lane.folder.display()
            ));
        }
        if self.showcase.is_some() {
            self.progress
                .say("reading    scans wait for your verdict in the console's reading room");
        }
        if let days @ 1.. = past::days(self.args) {
            self.progress.say(&format!(
                "history    {days} simulated days, with container numbers from SIMU and lanes from 901"
            ));
        }
        let first = self
            .cluster
            .nodes
            .values()
            .next()
            .map(|node| node.address.clone())
            .unwrap_or_default();
        match &self.cluster.certificates {
            None => self
                .progress
                .say(&format!("look       open http://{first} in a browser")),
            Some(certificates) => {
                self.progress
                    .say("who        each with a link for a browser on this machine, and a certificate for commands");
                for person in certificates.people(&first).await? {
                    self.progress.say(&format!("who        {person}"));
                }
            }
        }
        if let Some(container) = self.showcase.as_ref().and_then(Showcase::tip_off) {
            self.progress.say(&format!(
                "tip-off    {container} hides narcotics; put it on hold under Targeting, and it arrives"
            ));
        }
        let identity = self.cluster.certificates.as_ref().map(Certificates::operator);
        let identity = identity.map_or_else(String::new, |file| format!(" --identity {}", file.display()));
        self.progress.say(&format!(
            "try        portcullis cluster status --endpoint http://{first}{identity}, inspection ls, events tail, log head"
        ));
        Ok(())
    }

    fn healed(&self) -> bool {
        self.faults.is_empty() && self.injected.iter().all(Injected::is_over)
    }

    /// Restarts nodes that exited unexpectedly after a delay, as a process supervisor would.
    fn restart_ended(&mut self) -> anyhow::Result<()> {
        for node in self.cluster.ended()? {
            self.progress.say(&format!(
                "node {node} has exited; restarting it in {} s",
                RESTART_AFTER.as_secs()
            ));
            self.restarts.push((node, Instant::now() + RESTART_AFTER));
        }
        let due: Vec<u64> = self
            .restarts
            .extract_if(.., |(_, at)| *at <= Instant::now())
            .map(|(node, _)| node)
            .collect();
        for node in due {
            if let Some(process) = self.cluster.nodes.get_mut(&node) {
                process.start()?;
                self.progress.say(&format!("node {node} was restarted"));
            }
        }
        Ok(())
    }

    async fn judge_drills(&mut self, last: bool) {
        for injected in &mut self.injected {
            if let Some(verdict) = injected.judge(&self.nodes, &self.course, last).await {
                self.progress.say(&verdict);
            }
        }
    }

    async fn break_and_heal(&mut self) -> anyhow::Result<()> {
        for injected in &mut self.injected {
            let before = injected.is_over();
            injected.heal_when_due(self.cluster)?;
            if !before && injected.is_over() {
                self.progress
                    .say(&format!("fault over: node {} is back", injected.node));
            }
        }
        let total = self.args.containers.unwrap_or(u32::MAX) as usize;
        let Some(due) = self.faults.last().copied() else {
            return Ok(());
        };
        if self.course.decided() * 100 < total * usize::from(due.at_percent) {
            return Ok(());
        }
        let Ok(status) = self.nodes.status().await else {
            return Ok(());
        };
        if let Some(injected) = inject(due, self.cluster, &self.nodes, &status, &self.course).await? {
            self.progress.say(&format!("fault {due}: node {}", injected.node));
            if let Some(why) = &injected.no_drill {
                self.progress.say(&format!(
                    "injecting it with a signal, because no drill can start: {why}"
                ));
            }
            self.injected.push(injected);
            self.faults.pop();
        }
        Ok(())
    }

    async fn report(&mut self, started: Instant, ready_s: f64) -> anyhow::Result<Report> {
        let inspections = self.nodes.inspections().await.context("listing the inspections")?;
        let (by_tier, digest) = decisions(&inspections);
        let (replicas, replicas_agree) = self.replicas().await;
        let status = self.nodes.status().await.context("reading the status")?;
        let assessment = Assessment::of(&self.port.plan, |equipment| tier_of(&inspections, equipment));
        let planned = self.port.plan.visits().len();
        let mut faults = self.args.faults.iter().map(ToString::to_string).collect::<Vec<_>>();
        faults.sort();
        Ok(Report {
            seed: self.args.seed,
            speed: self.clock.rate.speed,
            lanes: self.args.lanes,
            faults,
            containers: Containers {
                announced: self.course.announced(),
                concluded: self.course.concluded(),
                on_documents: (self.selective.as_ref()).map(|_| self.course.decided() - self.course.concluded()),
                lost: planned - self.course.decided().min(planned),
                double_concluded: self.course.double_concluded(),
                double_assigned: self.course.double_assigned(),
                second_looks: self.course.second_looks(),
            },
            decisions: by_tier,
            decisions_sha256: digest,
            truth: Truth {
                honest: assessment.honest,
                threats: assessment.threats,
                order: ["release", "review", "exam"],
            },
            selection: (self.selective.as_ref()).map(|selective| selective.report(&inspections, &self.port)),
            replicas,
            replicas_agree,
            fenced_commands: status.fenced_commands,
            stale_barrier_orders: self.port.stale_orders.load(Ordering::Relaxed),
            conclusion_latency_ms: Latency::of(&self.course, self.clock.rate.speed),
            recovery_ms: self
                .injected
                .first()
                .and_then(|injected| injected.recovery)
                .map(|recovery| u64::try_from(recovery.as_millis()).unwrap_or(u64::MAX)),
            ready_s: (ready_s * 100.0).round() / 100.0,
            elapsed_s: (started.elapsed().as_secs_f64() * 100.0).round() / 100.0,
        })
    }

    /// Waits up to 15 s for the replicas to converge. Returns their states and whether they agree.
    async fn replicas(&self) -> (Vec<super::report::ReplicaState>, bool) {
        let deadline = Instant::now() + Duration::from_secs(15);
        loop {
            let states: Vec<_> = self
                .nodes
                .each()
                .await
                .iter()
                .filter_map(|answer| replica(answer.as_ref().ok()?))
                .collect();
            let all = states.len() == self.cluster.nodes.len();
            let equal = states.windows(2).all(|pair| {
                pair[0].applied == pair[1].applied
                    && pair[0].log_size == pair[1].log_size
                    && pair[0].root == pair[1].root
            });
            if (all && equal) || Instant::now() > deadline {
                return (states, all && equal);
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
