//! `bench document`: measures the time from sending a vessel's stowage plan and manifest until its last container is
//! selected, and the effect on lane latency. A container counts as selected once the cluster has decided which controls
//! it needs, if any.
//!
//! Except for the RPC duration, times come from decision log timestamps, so a slow event stream does not affect them.

mod manifests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::ValueEnum as _;
use portcullis_client::{call, channel};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_config::{PortClock, selective_policy, shipped_models};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::SelectionPolicy;
use portcullis_edifact::{Action, ReadOptions};
use portcullis_local::cluster::{Cluster, ClusterSpec};
use portcullis_local::simulated_port::{
    CALL_TIMEOUT, Nodes, SimulatedPort, WatchedEvent, demo_context, demo_lanes, follow_log, start_devices,
};
use portcullis_proto::v1 as pb;
use portcullis_server::clock::unix_ms;
use portcullis_simulator::SensorSet;
use serde::Serialize;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

pub(super) use self::manifests::GOODS;
use self::manifests::traders;
use super::catch_up::cpu_time_when_caught_up;
use super::harness::Harness;
use super::inspect::{LANE_CYCLE_S, LANE_HEADROOM, announce_all, wait_for_actor_placement};
use super::system::{System, SystemKind};
use crate::args::{DocumentBenchArgs, DocumentFormat};

const LANES: u32 = 8;
/// Number of passes (scans of one container on a lane) measured before the document is sent.
const BASELINE_PASSES: usize = 12;
/// Timeout for each RPC and each wait for events.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
/// Duration of the background lane traffic, in seconds.
const TRAFFIC_S: f64 = 600.0;
/// Time until the vessel's containers arrive. It is so long that no lane starts to scan them during the benchmark.
const ARRIVAL_DELAY_MS: u64 = 365 * 24 * 3600 * 1000;
/// Generated documents are screened against a generated watch list: 50,000 entries for 10,000 containers.
const LIST_ENTRIES_PER_CONTAINER: u32 = 5;

#[derive(Debug, Serialize)]
struct Measurement {
    format: &'static str,
    bytes: usize,
    containers: usize,
    /// Entries of the watch list that every party is screened against.
    list_entries: u32,
    /// Time until the response to the last file.
    call_s: f64,
    /// Time until the last container is selected.
    selected_s: f64,
    selected_per_s: f64,
    /// CPU time of all nodes during `selected_s`, including lane work.
    server_cpu_s: Option<f64>,
    /// The same until every projection has caught up.
    caught_up_cpu_s: Option<f64>,
    /// Time to resend the same files.
    repeat_s: f64,
    lanes_before: PassLatency,
    lanes_during: PassLatency,
}

/// Latency from the start of a pass to its conclusion.
#[derive(Debug, Default, Serialize)]
struct PassLatency {
    count: usize,
    p50_ms: f64,
    max_ms: f64,
}

/// Log timestamps on the port's clock, in milliseconds. The maps are keyed by inspection number.
#[derive(Default)]
struct Timings {
    started: BTreeMap<u64, u64>,
    /// The end and the duration of each pass.
    passes: Vec<(u64, u64)>,
    selected: BTreeMap<u64, u64>,
}

impl Timings {
    async fn record_next_event(&mut self, events: &mut mpsc::Receiver<WatchedEvent>) -> anyhow::Result<()> {
        let event = timeout(STEP_TIMEOUT, events.recv())
            .await
            .ok()
            .flatten()
            .context("the event stream ended")?;
        let Some(inspection) = event.inspections.first().copied() else {
            return Ok(());
        };
        match event.kind.as_str() {
            "pass_started" => drop(self.started.entry(inspection).or_insert(event.at_ms)),
            "concluded" => self.passes.extend(
                self.started
                    .remove(&inspection)
                    .map(|at| (event.at_ms, event.at_ms.saturating_sub(at))),
            ),
            "selected" => drop(self.selected.entry(inspection).or_insert(event.at_ms)),
            _ => {}
        }
        Ok(())
    }

    /// Summarizes the passes that ended in `period`.
    fn pass_latency(&self, period: std::ops::RangeInclusive<u64>, speed: f64) -> PassLatency {
        let in_period = self.passes.iter().filter(|(ended, _)| period.contains(ended));
        let mut durations_ms: Vec<f64> = in_period.map(|(_, ms)| (*ms as f64 / speed).round()).collect();
        durations_ms.sort_by(f64::total_cmp);
        durations_ms
            .last()
            .map_or_else(PassLatency::default, |longest| PassLatency {
                count: durations_ms.len(),
                p50_ms: durations_ms[durations_ms.len() / 2],
                max_ms: *longest,
            })
    }
}

pub(super) async fn run(global: &GlobalOptions, args: &DocumentBenchArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench document starts its own nodes, lanes and devices: omit --endpoint"
    );
    let cluster_args = &args.bed;
    ensure!(!cluster_args.tls, "bench document does not support --tls");
    ensure!(args.rate <= 100.0, "--rate: at most 100 containers per second");
    let runs = match &args.file {
        Some(file) => {
            let content = std::fs::read(file).with_context(|| format!("--file: reading {}", file.display()))?;
            vec![("file", with_manifest(content))]
        }
        None => {
            let formats = args
                .format
                .as_ref()
                .map_or(DocumentFormat::value_variants(), std::slice::from_ref);
            Vec::from_iter(formats.iter().map(|format| generated_files(*format, args.containers)))
        }
    };
    let (mut results, mut machine) = (Vec::new(), None);
    for (format, files) in runs {
        // Each run uses a new cluster. Later runs use subdirectories of the first run's directory.
        let dir = cluster_args.dir.as_ref().map(|dir| {
            if results.is_empty() {
                dir.clone()
            } else {
                dir.join(format)
            }
        });
        let measured = Harness::run(dir.as_deref(), async |harness| {
            Ok((measure(harness, args, format, &files).await?, harness.machine.clone()))
        });
        let Some((measured, measured_on)) = measured.await? else {
            return Ok(Exit::Interrupted.into());
        };
        results.push(measured);
        machine = Some(measured_on);
    }
    let machine = machine.context("nothing was measured")?;
    let mut summary = Vec::from_iter(results.iter().flat_map(summary_lines));
    if let [_, cuscar, asycuda] = results.as_slice() {
        summary.push((
            "ASYCUDA to CUSCAR",
            format!("{:.2} x the time", asycuda.selected_s / cuscar.selected_s),
        ));
    }
    summary.extend(machine.summary_lines());
    print_document(
        global,
        || json!({ "results": &results, "machine": &machine }),
        |layout| layout.key_values(&summary),
    )?;
    Ok(Exit::Ok.into())
}

/// Returns the name of a format, and the files of a generated vessel in it.
fn generated_files(format: DocumentFormat, containers: u32) -> (&'static str, Vec<Vec<u8>>) {
    match format {
        DocumentFormat::PlanAndList => ("plan-and-list", with_manifest(generated_plan(containers).into_bytes())),
        DocumentFormat::Cuscar => ("cuscar", vec![manifests::cuscar(containers as usize).into_bytes()]),
        DocumentFormat::Asycuda => ("asycuda", vec![manifests::asycuda(containers as usize).into_bytes()]),
    }
}

/// Returns a file, followed by a manifest if it needs one.
fn with_manifest(content: Vec<u8>) -> Vec<Vec<u8>> {
    let manifest = manifest_for(&content).map(String::into_bytes);
    Vec::from_iter([content].into_iter().chain(manifest))
}

fn summary_lines(measured: &Measurement) -> Vec<(&'static str, String)> {
    let format_cpu = |cpu: Option<f64>| cpu.map(|cpu| format!("{cpu:.1} s")).unwrap_or_default();
    let format_latency = |latency: &PassLatency| {
        format!(
            "{} passes, median {} ms, longest {} ms",
            latency.count, latency.p50_ms, latency.max_ms
        )
    };
    vec![
        (
            "document",
            format!(
                "{}, {} containers, {} bytes",
                measured.format, measured.containers, measured.bytes
            ),
        ),
        ("watch list", format!("{} entries", measured.list_entries)),
        ("response after", format!("{:.2} s", measured.call_s)),
        ("all selected after", format!("{:.2} s", measured.selected_s)),
        ("selected per second", format!("{:.0}", measured.selected_per_s)),
        ("nodes' CPU time", format_cpu(measured.server_cpu_s)),
        ("until caught up", format_cpu(measured.caught_up_cpu_s)),
        ("sent again", format!("{:.2} s", measured.repeat_s)),
        ("lanes before", format_latency(&measured.lanes_before)),
        ("lanes meanwhile", format_latency(&measured.lanes_during)),
    ]
}

async fn measure(
    harness: &mut Harness,
    args: &DocumentBenchArgs,
    format: &'static str,
    files: &[Vec<u8>],
) -> anyhow::Result<Measurement> {
    let speed = args.rate * LANE_CYCLE_S * LANE_HEADROOM / f64::from(LANES);
    let clock = PortClock {
        origin: Timestamp(unix_ms()),
        epoch_ms: unix_ms(),
        speed,
    };
    let Cluster { nodes, lanes, keys, .. } = Cluster::prepare(&ClusterSpec {
        tls: false,
        dir: harness.dir().to_owned(),
        nodes: args.bed.nodes,
        lanes: demo_lanes(LANES, SensorSet::Basic)?,
        port: 0,
        clock,
        // Keep the production timeouts for failure detection.
        hasty: false,
        set: args.bed.set.clone(),
    })?;
    harness.add_system(System::from_servers(SystemKind::Portcullis, nodes), &args.bed)?;
    let system = &mut harness.systems[0];
    system.start().await?;
    let addresses: Vec<String> = system.addresses.values().cloned().collect();
    let nodes = Nodes::new(&addresses);
    wait_for_actor_placement(&nodes, lanes.len()).await?;
    activate_selective_policy(&nodes).await?;

    let client = portcullis_command::client::Cluster::new(&addresses, STEP_TIMEOUT)
        .map_err(|failure| anyhow::anyhow!("{failure}"))?;
    let list_entries = match args.file {
        Some(_) => 0,
        None => LIST_ENTRIES_PER_CONTAINER * args.containers,
    };
    if list_entries > 0 {
        import_watchlist(&client, &addresses, list_entries).await?;
    }

    let stop = CancellationToken::new();
    let _stop_guard = stop.clone().drop_guard();
    let count = (args.rate * TRAFFIC_S).ceil() as u32;
    let port = Arc::new(SimulatedPort::new(
        7,
        count,
        (LANES, SensorSet::Basic),
        clock,
        nodes.clone(),
        stop.clone(),
    ));
    start_devices(&lanes, &keys, &port);
    let mut events = follow_log(nodes, 0, stop);
    let traffic = tokio::task::spawn_local(announce_all(Arc::clone(&port), Instant::now(), args.rate));
    let (mut timings, deadline) = (Timings::default(), Instant::now() + STEP_TIMEOUT);
    while timings.passes.len() < BASELINE_PASSES {
        ensure!(Instant::now() < deadline, "timed out waiting for the baseline passes");
        timings.record_next_event(&mut events).await?;
    }

    let bytes = files.iter().map(Vec::len).sum();
    let request = pb::SubmitDocumentRequest {
        terminal: lanes.first().context("there is no lane")?.terminal.to_string(),
        ready_at_ms: Some(port.clock.now().0 + ARRIVAL_DELAY_MS),
        ..pb::SubmitDocumentRequest::default()
    };
    let send = async |round: &str| {
        let (started, mut responses) = (Instant::now(), Vec::new());
        for (number, file) in files.iter().enumerate() {
            let request = pb::SubmitDocumentRequest {
                context: Some(demo_context(&format!("{round}-{number}"))),
                content: file.clone().into(),
                ..request.clone()
            };
            let response = client.call(&request).await;
            responses.push(response.map_err(|failure| anyhow::anyhow!("{}", failure.what))?);
        }
        anyhow::Ok((responses, started.elapsed().as_secs_f64()))
    };
    let (cpu_before, sent_at) = (system.cpu_time(), port.clock.now().0);
    let (responses, call_s) = send("document").await?;
    let messages = responses.iter().flat_map(|response| &response.messages);
    let results = messages.flat_map(|message| &message.containers);
    let announced = results.filter(|result| result.outcome() == pb::ContainerOutcome::Announced);
    let mut waiting: BTreeSet<u64> = announced.filter_map(|result| result.inspection).collect();
    let (containers, mut last_selected_at, deadline) = (waiting.len(), sent_at, Instant::now() + STEP_TIMEOUT);
    ensure!(containers > 0, "the document announces no container");
    while let Some(inspection) = waiting.first() {
        if let Some(at) = timings.selected.get(inspection) {
            last_selected_at = last_selected_at.max(*at);
            waiting.pop_first();
        } else if Instant::now() > deadline {
            bail!(
                "up to {} of {containers} containers are not selected after {} s; a laden container needs declared goods",
                waiting.len(),
                STEP_TIMEOUT.as_secs()
            );
        } else {
            timings.record_next_event(&mut events).await?;
        }
    }
    traffic.abort();
    let [server_cpu_s, caught_up_cpu_s] = [system.cpu_time(), cpu_time_when_caught_up(system).await?]
        .map(|cpu_after| Some(cpu_after?.saturating_sub(cpu_before?).as_secs_f64()));
    let selected_s = (last_selected_at - sent_at) as f64 / speed / 1000.0;
    let (repeated, repeat_s) = send("document-again").await?;
    let mut repeated = repeated.iter().filter_map(|response| response.counts);
    ensure!(
        repeated.all(|counts| counts.announced + counts.amended + counts.withdrawn == 0),
        "resending the document was not idempotent"
    );
    Ok(Measurement {
        format,
        bytes,
        containers,
        list_entries,
        call_s,
        selected_s,
        selected_per_s: containers as f64 / selected_s,
        server_cpu_s,
        caught_up_cpu_s,
        repeat_s,
        lanes_before: timings.pass_latency(0..=sent_at, speed),
        lanes_during: timings.pass_latency(sent_at + 1..=last_selected_at, speed),
    })
}

/// Activates a policy with a 5 % scan budget and the shipped manifest models. Every container passes a radiation
/// portal, which keeps the lanes busy.
pub(super) async fn activate_selective_policy(nodes: &Nodes) -> anyhow::Result<()> {
    for model in shipped_models() {
        nodes.add_model(model).await.context("adding a model")?;
    }
    let policy = Policy {
        manifest_models: selective_policy()?.manifest_models,
        selection: Some(SelectionPolicy {
            passive: vec![Modality::Radiation],
            ..SelectionPolicy::with_budget(50_000)
        }),
        ..Policy::initial()
    };
    nodes
        .activate(&policy, "benchmark")
        .await
        .context("activating the selective policy")
}

/// Imports a list of invented companies, and waits until every node has indexed it.
pub(super) async fn import_watchlist(
    client: &portcullis_command::client::Cluster,
    addresses: &[String],
    entries: u32,
) -> anyhow::Result<()> {
    let rows = (0..entries).map(|number| format!("{},company\n", company_name(number)));
    let request = pb::ImportWatchlistRequest {
        context: Some(demo_context("watch-list")),
        name: "generated".to_owned(),
        files: vec![pb::WatchlistFile {
            name: "generated.csv".to_owned(),
            content: format!("Name,Type\n{}", String::from_iter(rows)).into(),
        }],
        ..pb::ImportWatchlistRequest::default()
    };
    let imported = client.call(&request).await;
    imported.map_err(|failure| anyhow::anyhow!("importing the watch list: {}", failure.what))?;
    let (deadline, request) = (Instant::now() + STEP_TIMEOUT, pb::ListWatchlistsRequest::default());
    let is_ready = |list: &pb::Watchlist| list.state() == pb::WatchlistState::Ready;
    for channel in addresses.iter().map(channel) {
        while !(call(&channel, &request, CALL_TIMEOUT).await).is_ok_and(|listed| listed.lists.iter().any(is_ready)) {
            ensure!(Instant::now() < deadline, "a node did not load the watch list in time");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
    Ok(())
}

/// Generates a fictitious company name. Names share syllables and suffixes, so that screening has candidates to
/// compare.
pub(super) fn company_name(number: u32) -> String {
    const SYLLABLES: [&str; 32] = [
        "al", "bren", "cor", "dun", "el", "fen", "gra", "hal", "is", "jor", "kes", "lo", "mar", "nor", "os", "pel",
        "quen", "rau", "sta", "tol", "ul", "varn", "wex", "yar", "zan", "vik", "holm", "dri", "mek", "sun", "tash",
        "bo",
    ];
    const TRADES: [&str; 4] = ["Trading Ltd", "Shipping LLC", "Industries SA", "Logistics GmbH"];
    // Multiplying by an odd constant is a permutation, and gives consecutive numbers different syllables.
    let bits = number.wrapping_mul(0x9E37_79B1);
    let [a, b, c, d, e, f] = [0, 5, 10, 15, 20, 25].map(|shift| SYLLABLES[(bits >> shift) as usize % SYLLABLES.len()]);
    format!("{a}{b}{c} {d}{e}{f} {}", TRADES[(bits >> 30) as usize])
}

/// Generates a stowage plan of laden containers.
fn generated_plan(containers: u32) -> String {
    let mut plan = "UNB+UNOA:2+BENCH+PORT+260301:1200+1'UNH+1+BAPLIE:D:95B:UN:SMDG22'BGM++PLAN+9'".to_owned();
    for number in 0..containers {
        let mass = 12_000 + number % 14_000;
        // Omit the check digit, so that these numbers cannot collide with the simulated traffic.
        let _ = write!(
            plan,
            "LOC+147+{number:07}'MEA+WT++KGM:{mass}'EQD+CN+BNCU{number:06}+45G1+++5'"
        );
    }
    let _ = write!(plan, "UNT+{}+1'UNZ+1+1'", 3 * containers + 3);
    plan
}

/// Generates a manifest for the laden containers that the file lists without declaring their goods. Without declared
/// goods, these containers would never be selected. Each container gets goods and two parties, and every fourth has the
/// same importer. Returns `None` if there are no such containers.
fn manifest_for(content: &[u8]) -> Option<String> {
    let parsed = portcullis_edifact::read(content, &ReadOptions::default(), rand::random).ok()?;
    let (mut planned, mut declared) = (BTreeMap::new(), BTreeSet::new());
    for item in parsed.messages.into_iter().flat_map(|message| message.items) {
        match item.action {
            Action::Plan(plan) | Action::Discharged(plan) if !plan.empty => drop(planned.insert(item.equipment, plan)),
            Action::Declare(_) => drop(declared.insert(item.equipment)),
            _ => {}
        }
    }
    planned.retain(|container, _| !declared.contains(container));
    let mut list = "Container,Goods,HS code,Gross mass (kg),UN number,Origin,Importer,Exporter\n".to_owned();
    for (number, (container, plan)) in planned.iter().enumerate() {
        let (goods, code) = GOODS[number % GOODS.len()];
        let [importer, exporter] = traders(number);
        // Copy the plan's mass and dangerous goods, because a mismatch triggers a review.
        let mut dangerous: Vec<String> = plan
            .goods
            .iter()
            .filter_map(|item| Some(format!("{:04}", item.dangerous_goods?)))
            .collect();
        dangerous.resize(dangerous.len().max(1), String::new());
        let kg_per_item = plan
            .declared_mass_g()
            .map(|grams| grams / 1_000 / dangerous.len() as u64);
        let mass = kg_per_item.map(|kg| kg.to_string()).unwrap_or_default();
        for un_number in dangerous {
            let _ = writeln!(
                list,
                "{container},{goods},{code},{mass},{un_number},BR,{importer},{exporter}"
            );
        }
    }
    (!planned.is_empty()).then_some(list)
}
