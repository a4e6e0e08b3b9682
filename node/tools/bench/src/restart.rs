//! `bench restart`: starts nodes with a long history and measures the time until they serve requests, the catch-up
//! speed of a new node, and memory use.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use portcullis_command::global::GlobalOptions;
use portcullis_consensus::{HistoryWriter, Member, Settings};
use portcullis_domain::id::{ClusterId, Timestamp};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use portcullis_server::clock::unix_ms;
use tokio::time::{Instant, sleep, timeout};

use super::body::IdNamespace;
use super::grpc::connect;
use super::harness::{Harness, Interrupt};
use super::history::{Cargo, HistoryGenerator};
use super::report::{Report, RestartResult, Results};
use super::system::{System, node_status};
use crate::args::RestartArgs;

/// Timeout for each RPC while the nodes start.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// Runs `bench restart`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &RestartArgs) -> anyhow::Result<Report> {
    anyhow::ensure!(
        !global.endpoints_given,
        "bench restart creates its own data directories and nodes: omit --endpoint"
    );
    let cluster_args = &args.bed;
    anyhow::ensure!(
        cluster_args.nodes >= 3,
        "--nodes: 3 nodes or more are needed, because all but one start with the history and must form a quorum"
    );
    harness.start_progress(5);
    harness.set_message(&format!("writing a history of {} closed inspections", args.closed));
    let cluster = ClusterId(rand::random());
    let mut system = System::portcullis_with_id(harness.dir(), cluster_args, false, cluster)?;
    let data_dirs: Vec<_> = system
        .servers
        .keys()
        .map(|id| (*id, harness.dir().join(format!("node-{id}/data"))))
        .collect();
    let members: BTreeMap<u64, Member> = system
        .addresses
        .iter()
        .map(|(id, address)| (*id, Member::new(address.clone())))
        .collect();
    // Every node except the last is seeded with the history. The last node starts empty and catches up over the
    // network.
    let (empty_node, seeded_nodes) = data_dirs.split_last().context("the cluster has no nodes")?;
    let (closed_inspections, seeded_nodes) = (args.closed, seeded_nodes.to_vec());
    let written = harness.run_blocking(move |interrupt| {
        write_history(
            cluster,
            &seeded_nodes,
            &members,
            closed_inspections,
            |_| None,
            interrupt,
        )
    });
    let entries = written.await.context("writing the history")?;
    let history_bytes = dir_size(&harness.dir().join("node-1/data"))?;
    harness.advance_progress();

    harness.set_message("starting the nodes");
    let mut result = RestartResult::new(args.closed, entries, history_bytes);
    let started = Instant::now();
    let max_wait = Duration::from_secs(args.within_s);
    for (id, server) in &mut system.servers {
        if *id != empty_node.0 {
            server.start()?;
        }
    }
    harness.systems.push(system);
    wait_until_serving(&mut harness.systems[0], started + max_wait).await?;
    result.serve_s = started.elapsed().as_secs_f64();
    harness.advance_progress();

    // Indexing is not timed, because a node that had really processed this history would already have its index.
    harness.set_message("indexing the history");
    let system = &mut harness.systems[0];
    let seeded_addresses: Vec<_> = system.addresses.iter().filter(|(id, _)| **id != empty_node.0).collect();
    let seeded_addresses: Vec<_> = seeded_addresses
        .into_iter()
        .map(|(_, address)| address.clone())
        .collect();
    for address in seeded_addresses {
        wait_for_status(system, &address, max_wait, |status| status.indexed >= entries).await?;
    }
    harness.advance_progress();

    harness.set_message("a new node catches up");
    let started = Instant::now();
    let system = &mut harness.systems[0];
    system.server(empty_node.0)?.start()?;
    let address = system.address(empty_node.0)?.to_owned();
    let has_full_log = |status: &pb::GetNodeStatusResponse| {
        let log_size = status.node.as_ref().map_or(0, |node| node.log_size);
        log_size >= entries && status.missing_bundle.is_none()
    };
    wait_for_status(system, &address, max_wait, has_full_log).await?;
    result.catch_up_s = started.elapsed().as_secs_f64();
    result.catch_up_mb_per_s = history_bytes as f64 / 1e6 / result.catch_up_s;
    harness.advance_progress();

    let system = &mut harness.systems[0];
    wait_for_status(system, &address, max_wait, |status| status.indexed >= entries).await?;
    let peak_memory_mb = system
        .servers
        .values()
        .filter_map(|server| super::cpu::peak_resident_mb(server.pid()?));
    result.rss_mb = peak_memory_mb.fold(0.0, f64::max);
    let mut report = Report::new(harness.machine.clone());
    system.wait_for_catch_up(None).await?;
    result.replicas_agree = system.replicas_agree().await?;
    if !result.replicas_agree {
        report.violations.push("the replicas differ".to_owned());
    }
    report.rows = Results::Restarts(vec![result]);
    harness.advance_progress();
    Ok(report)
}

/// Writes the same history into every data directory, and returns the number of entries.
pub(super) fn write_history(
    cluster: ClusterId,
    data_dirs: &[(u64, std::path::PathBuf)],
    members: &BTreeMap<u64, Member>,
    closed_inspections: u64,
    mut cargo_for_inspection: impl FnMut(u64) -> Option<Cargo>,
    interrupt: &Interrupt,
) -> anyhow::Result<u64> {
    let mut writers = Vec::new();
    for (node, data_dir) in data_dirs {
        let settings = Settings::new(data_dir, cluster, *node, Arc::new(|| Some(Timestamp(unix_ms()))));
        writers.push(HistoryWriter::create(&settings)?);
    }
    let mut history = HistoryGenerator::bootstrap(cluster, Timestamp(unix_ms()), closed_inspections)?;
    let mut entries = 0;
    let mut push = |leaves: Vec<Vec<u8>>| -> anyhow::Result<()> {
        for leaf in leaves {
            let leaf = Bytes::from(leaf);
            entries += 1;
            for writer in &mut writers {
                writer.push(leaf.clone())?;
            }
        }
        Ok(())
    };
    push(history.take_leaves())?;
    for number in 0..closed_inspections {
        interrupt.check()?;
        push(history.add_inspection(number, cargo_for_inspection(number))?)?;
    }
    for writer in writers {
        writer.finish(history.ledger(), members.clone())?;
    }
    Ok(entries)
}

/// Waits until a linearizable read and a write both succeed.
async fn wait_until_serving(system: &mut System, deadline: Instant) -> anyhow::Result<()> {
    let namespace = IdNamespace::random();
    let mut number = 0;
    loop {
        for address in system.addresses.values() {
            if Instant::now() > deadline {
                bail!("the nodes were not ready in time; their logs are next to their data, keep them with --dir");
            }
            if is_serving(address, namespace, number).await? {
                return Ok(());
            }
            number += 1;
        }
        system.check_processes()?;
        sleep(Duration::from_millis(5)).await;
    }
}

async fn is_serving(address: &str, namespace: IdNamespace, number: u64) -> anyhow::Result<bool> {
    let channel = connect(address)?;
    let head = pb::GetHeadRequest {
        consistency: pb::Consistency::Quorum.into(),
    };
    let mut log = LogServiceClient::new(channel.clone());
    let read = timeout(PROBE_TIMEOUT, log.get_head(head)).await;
    if !matches!(read, Ok(Ok(_))) {
        return Ok(false);
    }
    let body = super::body::RequestTemplate::new(&namespace.announce_request(), namespace).body(number);
    let request = <pb::AnnounceRequest as prost::Message>::decode(body)?;
    let mut inspections = InspectionServiceClient::new(channel);
    let write = timeout(PROBE_TIMEOUT, inspections.announce(request)).await;
    Ok(matches!(write, Ok(Ok(_))))
}

/// Polls a node until its status satisfies `condition`.
pub(super) async fn wait_for_status(
    system: &mut System,
    address: &str,
    max_wait: Duration,
    condition: impl Fn(&pb::GetNodeStatusResponse) -> bool,
) -> anyhow::Result<()> {
    let started = Instant::now();
    loop {
        let status = node_status(address).await;
        if status.as_ref().is_some_and(&condition) {
            return Ok(());
        }
        if started.elapsed() > max_wait {
            bail!(
                "after {} s the node at {address} reports: {status:?}",
                max_wait.as_secs()
            );
        }
        system.check_processes()?;
        sleep(Duration::from_millis(10)).await;
    }
}

/// Returns the total size of all files under `dir`, in bytes.
pub(super) fn dir_size(dir: &Path) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(dir).with_context(|| format!("reading {}", dir.display()))? {
        let entry = entry?;
        let meta = entry.metadata()?;
        bytes += if meta.is_dir() {
            dir_size(&entry.path())?
        } else {
            meta.len()
        };
    }
    Ok(bytes)
}
