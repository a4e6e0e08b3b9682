//! `bench standby`: compares the bytes sent to a standby that catches up over a slow link with the bytes sent over an
//! unlimited link.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use portcullis_client::loopback::allocate_addresses;
use portcullis_command::client::Cluster as Client;
use portcullis_command::failure::{Exit, Failure};
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_command::time;
use portcullis_domain::id::ClusterId;
use portcullis_local::link::Link;
use portcullis_local::process::Server;
use portcullis_local::simulated_port::{TERMINAL, demo_context};
use portcullis_proto::v1 as pb;
use prost::Message as _;
use serde::Serialize;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::body::{IdNamespace, RequestTemplate};
use super::harness::Harness;
use super::other_release::find_program;
use super::system::{System, SystemKind, wait_for_status};
use crate::args::StandbyBenchArgs;

const VOTER: u64 = 1;
const STANDBY: u64 = 2;
const SCANNER: &str = "bench";
const ONE_WAY_DELAY: Duration = Duration::from_millis(20);
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const CONCURRENT_ANNOUNCEMENTS: usize = 32;
/// Size of each scan's raw vendor file.
const RAW_BYTES: usize = 1_000_000;

#[derive(Serialize)]
struct CatchUp {
    caught_up: bool,
    seconds: f64,
    bytes_sent: u64,
}

impl CatchUp {
    fn summary(&self) -> String {
        let outcome = if self.caught_up { "caught up" } else { "still behind" };
        let megabytes = self.bytes_sent as f64 / 1e6;
        format!("{outcome} after {:.1} s and {megabytes:.2} MB", self.seconds)
    }
}

fn to_anyhow(failure: Failure) -> anyhow::Error {
    anyhow!("{failure}")
}

pub(super) async fn run(global: &GlobalOptions, args: &StandbyBenchArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench standby starts its own nodes: omit --endpoint"
    );
    let program = match &args.program {
        Some(path) => find_program(path)?,
        None => std::env::current_exe().context("locating the portcullis binary")?,
    };
    let measured = Harness::run(args.dir.as_deref(), async |harness| {
        let unlimited = Box::pin(measure(harness, args, &program, None)).await?;
        ensure!(
            unlimited.caught_up,
            "the standby did not catch up on an unlimited link; raise --within"
        );
        let limited = Box::pin(measure(harness, args, &program, Some(args.bandwidth))).await?;
        Ok((unlimited, limited, harness.machine.clone()))
    });
    let Some((unlimited, limited, machine)) = measured.await? else {
        return Ok(Exit::Interrupted.into());
    };
    let ratio = limited
        .caught_up
        .then_some(limited.bytes_sent as f64 / unlimited.bytes_sent as f64);
    let mut facts = vec![
        ("unlimited link", unlimited.summary()),
        (
            "limited link",
            format!("{} at {} Mbit/s", limited.summary(), args.bandwidth),
        ),
    ];
    facts.extend(ratio.map(|ratio| ("sent", format!("{ratio:.2} times the bytes needed"))));
    facts.extend(machine.summary_lines());
    let result =
        json!({ "bandwidth_mbit": args.bandwidth, "unlimited": unlimited, "limited": limited, "ratio": ratio });
    print_document(
        global,
        || json!({ "results": [&result], "machine": &machine }),
        |layout| layout.key_values(&facts),
    )?;
    Ok(Exit::Ok.into())
}

/// Starts a new cluster, writes a backlog while the standby is down, then restarts the standby and measures its
/// catch-up.
async fn measure(
    harness: &mut Harness,
    args: &StandbyBenchArgs,
    program: &Path,
    bandwidth: Option<f64>,
) -> anyhow::Result<CatchUp> {
    let dir = harness.dir().join(bandwidth.map_or("unlimited", |_| "limited"));
    let (listen, cluster) = (allocate_addresses(2, 0)?, ClusterId(rand::random()));
    let mut link = Link::start(listen[&STANDBY], ONE_WAY_DELAY).await?;
    let voter_proxy = link.add_main_node(listen[&VOTER]).await?;
    let bootstrap = format!("id = '{cluster}'\nbootstrap = true");
    let join = format!("id = '{cluster}'\nstandby = true\njoin = ['{voter_proxy}']");
    let voter = configure(program, &dir, VOTER, listen[&VOTER], voter_proxy, &bootstrap)?;
    let standby = configure(program, &dir, STANDBY, listen[&STANDBY], link.address, &join)?;
    let address = voter.address.clone();
    harness.systems = vec![System::from_servers(
        SystemKind::Portcullis,
        [(VOTER, voter), (STANDBY, standby)].into(),
    )];
    let system = &mut harness.systems[0];
    system.server(VOTER)?.start()?;
    wait_for_status(system, &address, STEP_TIMEOUT, |status| {
        status.has_quorum && status.leader.is_some()
    })
    .await?;
    let client = Client::new(&[address], STEP_TIMEOUT).map_err(to_anyhow)?;
    let joined = catch_up(system, &client, &link, STEP_TIMEOUT).await?;
    ensure!(joined.caught_up, "the standby did not join; keep its log with --dir");
    system.server(STANDBY)?.kill().await?;
    announce(&client, args.containers).await.map_err(to_anyhow)?;
    submit_scans(&client, args.scans).await.map_err(to_anyhow)?;
    harness.wait_until_idle().await;

    link.set_bandwidth(bandwidth);
    let measured = catch_up(&mut harness.systems[0], &client, &link, args.within).await;
    harness.systems[0].stop().await;
    measured
}

/// Writes a node's configuration with only the non-default keys, because an older binary rejects newer keys.
fn configure(
    program: &Path,
    dir: &Path,
    id: u64,
    listen: SocketAddr,
    advertise: SocketAddr,
    cluster_toml: &str,
) -> anyhow::Result<Server> {
    let dir = dir.join(format!("node-{id}"));
    let (config, log) = (dir.join("node.toml"), dir.join("log.txt"));
    let data = serde_json::to_string(&dir.join("data")).context("--dir: expected a UTF-8 path")?;
    let node_toml =
        format!("id = {id}\nzone = 'site-{id}'\ndata_dir = {data}\nlisten = '{listen}'\nadvertise = '{advertise}'");
    std::fs::create_dir_all(&dir)
        .and_then(|()| std::fs::write(&config, format!("[cluster]\n{cluster_toml}\n[node]\n{node_toml}\n")))
        .with_context(|| format!("writing {}", config.display()))?;
    let mut arguments = Vec::from(["node", "run", "--stop-with-stdin", "--config"].map(OsString::from));
    arguments.push(config.into());
    Ok(Server::new(id, listen.to_string(), log, program.to_owned(), arguments))
}

/// Starts the standby, and waits until it has replicated all log entries, personal records and readings written before
/// it started.
async fn catch_up(system: &mut System, client: &Client, link: &Link, max_wait: Duration) -> anyhow::Result<CatchUp> {
    let (start, bytes_before) = (Instant::now(), link.bytes_to_standby());
    let standby = system.server(STANDBY)?;
    standby.start()?;
    link.set_standby_pid(standby.pid());
    let mut caught_up = false;
    while !caught_up && start.elapsed() < max_wait {
        sleep(POLL_INTERVAL).await;
        system.check_processes()?;
        let elapsed = start.elapsed();
        let status = client.status().await.map_err(to_anyhow)?;
        let is_replicated_past_start = |lag: Option<u64>| lag.is_some_and(|ms| Duration::from_millis(ms) < elapsed);
        let lag = status.nodes.iter().find_map(|node| node.standby);
        caught_up = lag.is_some_and(|lag| {
            [lag.log_ms, lag.personal_ms, lag.readings_ms]
                .into_iter()
                .all(is_replicated_past_start)
        });
    }
    Ok(CatchUp {
        caught_up,
        seconds: start.elapsed().as_secs_f64(),
        bytes_sent: link.bytes_to_standby() - bytes_before,
    })
}

async fn announce(client: &Client, containers: u64) -> Result<(), Failure> {
    let namespace = IdNamespace::random();
    let template = RequestTemplate::new(&namespace.announce_request(true), namespace);
    let calls = stream::iter(0..containers).map(|number| {
        let request = pb::AnnounceRequest::decode(template.body(number..number + 1));
        async move {
            client
                .call(&request.expect("the template is a request"))
                .await
                .map(drop)
        }
    });
    calls.buffer_unordered(CONCURRENT_ANNOUNCEMENTS).try_collect().await
}

fn container(namespace: IdNamespace, number: u64) -> String {
    String::from_utf8_lossy(&namespace.container(number)).into_owned()
}

/// Submits scans with random contents, which cannot be compressed or deduplicated.
async fn submit_scans(client: &Client, scans: u64) -> Result<(), Failure> {
    let define = pb::DefineScannerRequest {
        context: Some(demo_context("scanner")),
        definition: Some(pb::ScannerDefinition {
            name: SCANNER.to_owned(),
            terminal: TERMINAL.to_owned(),
            ..Default::default()
        }),
    };
    client.call(&define).await?;
    let file = |name: &str, kind: pb::scan_file::Kind, header: &str, bytes: usize| {
        let mut noise = vec![0_u8; bytes];
        rand::fill(&mut noise[..]);
        pb::ScanFile {
            name: name.to_owned(),
            kind: kind.into(),
            content: [header.as_bytes(), &noise[..]].concat().into(),
            ..Default::default()
        }
    };
    let namespace = IdNamespace::random();
    for number in 0..scans {
        let request = pb::SubmitScanRequest {
            context: Some(demo_context(&format!("scan-{number}"))),
            record: Some(pb::ScanRecord {
                scanner: SCANNER.to_owned(),
                record_id: number.to_string(),
                captured_at_ms: time::now(),
                containers: vec![container(namespace, number)],
                files: vec![
                    file("side.pgm", pb::scan_file::Kind::Image, "P5 400 200 255\n", 400 * 200),
                    file("side.raw", pb::scan_file::Kind::Raw, "", RAW_BYTES),
                ],
                ..Default::default()
            }),
            ..Default::default()
        };
        client.call(&request).await?;
    }
    Ok(())
}
