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

use super::body::Series;
use super::closed::{Cargo, Past};
use super::grpc::connect;
use super::harness::{Harness, Interrupt};
use super::report::{Report, RestartResult, Results};
use super::system::{System, status_of};
use crate::args::RestartArgs;

/// Timeout for each RPC while the nodes start.
const CALL_WITHIN: Duration = Duration::from_millis(500);

/// Runs `bench restart`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &RestartArgs) -> anyhow::Result<Report> {
    anyhow::ensure!(
        !global.endpoints_given,
        "bench restart creates its own data directories and nodes: omit --endpoint"
    );
    anyhow::ensure!(
        args.bed.nodes >= 3,
        "--nodes: 3 nodes or more are needed, because all but one start with the history and must form a quorum"
    );
    harness.start_progress(5);
    harness.set_message(&format!("writing a history of {} closed inspections", args.closed));
    let cluster = ClusterId(rand::random());
    let mut system = System::portcullis_of(harness.dir(), &args.bed, false, cluster)?;
    let folders: Vec<_> = system
        .servers
        .keys()
        .map(|id| (*id, harness.dir().join(format!("node-{id}/data"))))
        .collect();
    let members: BTreeMap<u64, Member> = system
        .addresses
        .iter()
        .map(|(id, address)| (*id, Member::new(address.clone())))
        .collect();
    // The last node is left empty; it catches up over the network.
    let (empty, kept) = folders.split_last().context("the cluster has no nodes")?;
    let (closed, kept) = (args.closed, kept.to_vec());
    let written = harness.blocking(move |interrupt| write(cluster, &kept, &members, closed, |_| None, interrupt));
    let entries = written.await.context("writing the history")?;
    let history_bytes = size_of(&harness.dir().join("node-1/data"))?;
    harness.step();

    harness.set_message("starting the nodes");
    let mut result = RestartResult::new(args.closed, entries, history_bytes);
    let begin = Instant::now();
    let within = Duration::from_secs(args.within_s);
    for (id, server) in &mut system.servers {
        if *id != empty.0 {
            server.start()?;
        }
    }
    harness.systems.push(system);
    serves(&mut harness.systems[0], begin + within).await?;
    result.serve_s = begin.elapsed().as_secs_f64();
    harness.step();

    // Indexing is not timed, because a node that had really processed this history would already have its index.
    harness.set_message("indexing the history");
    let system = &mut harness.systems[0];
    let old: Vec<_> = system.addresses.iter().filter(|(id, _)| **id != empty.0).collect();
    let old: Vec<_> = old.into_iter().map(|(_, address)| address.clone()).collect();
    for address in old {
        until(system, &address, within, |status| status.indexed >= entries).await?;
    }
    harness.step();

    harness.set_message("a new node catches up");
    let begin = Instant::now();
    let system = &mut harness.systems[0];
    system.server(empty.0)?.start()?;
    let address = system.address(empty.0)?.to_owned();
    let whole = |status: &pb::GetNodeStatusResponse| {
        let reached = status.node.as_ref().map_or(0, |node| node.log_size);
        reached >= entries && status.missing_bundle.is_none()
    };
    until(system, &address, within, whole).await?;
    result.catch_up_s = begin.elapsed().as_secs_f64();
    result.catch_up_mb_per_s = history_bytes as f64 / 1e6 / result.catch_up_s;
    harness.step();

    let system = &mut harness.systems[0];
    until(system, &address, within, |status| status.indexed >= entries).await?;
    let resident = system
        .servers
        .values()
        .filter_map(|server| super::cpu::peak_resident_mb(server.pid()?));
    result.rss_mb = resident.fold(0.0, f64::max);
    let mut report = Report::new(harness.machine.clone());
    system.caught_up(None).await?;
    result.replicas_agree = system.replicas_agree().await?;
    if !result.replicas_agree {
        report.wrong.push("the replicas differ".to_owned());
    }
    report.rows = Results::Restarts(vec![result]);
    harness.step();
    Ok(report)
}

/// Writes the same history into every data directory, and returns the number of entries.
pub(super) fn write(
    cluster: ClusterId,
    folders: &[(u64, std::path::PathBuf)],
    members: &BTreeMap<u64, Member>,
    closed: u64,
    mut cargo: impl FnMut(u64) -> Option<Cargo>,
    interrupt: &Interrupt,
) -> anyhow::Result<u64> {
    let mut writers = Vec::new();
    for (node, folder) in folders {
        let settings = Settings::new(folder, cluster, *node, Arc::new(|| Some(Timestamp(unix_ms()))));
        writers.push(HistoryWriter::create(&settings)?);
    }
    let mut past = Past::found(cluster, Timestamp(unix_ms()), closed)?;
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
    push(past.leaves())?;
    for number in 0..closed {
        interrupt.check()?;
        push(past.inspection(number, cargo(number))?)?;
    }
    for writer in writers {
        writer.finish(past.ledger(), members.clone())?;
    }
    Ok(entries)
}

/// Waits until a linearizable read and a write both succeed.
async fn serves(system: &mut System, deadline: Instant) -> anyhow::Result<()> {
    let series = Series::random();
    let mut number = 0;
    loop {
        for address in system.addresses.values() {
            if Instant::now() > deadline {
                bail!("the nodes were not ready in time; their logs are next to their data, keep them with --dir");
            }
            if serves_at(address, series, number).await? {
                return Ok(());
            }
            number += 1;
        }
        system.look_after()?;
        sleep(Duration::from_millis(5)).await;
    }
}

async fn serves_at(address: &str, series: Series, number: u64) -> anyhow::Result<bool> {
    let channel = connect(address)?;
    let head = pb::GetHeadRequest {
        consistency: pb::Consistency::Quorum.into(),
    };
    let mut log = LogServiceClient::new(channel.clone());
    let read = timeout(CALL_WITHIN, log.get_head(head)).await;
    if !matches!(read, Ok(Ok(_))) {
        return Ok(false);
    }
    let body = super::body::Template::new(&series.announce(), series).body(number);
    let request = <pb::AnnounceRequest as prost::Message>::decode(body)?;
    let mut inspections = InspectionServiceClient::new(channel);
    let write = timeout(CALL_WITHIN, inspections.announce(request)).await;
    Ok(matches!(write, Ok(Ok(_))))
}

/// Polls a node until its status satisfies `condition`.
pub(super) async fn until(
    system: &mut System,
    address: &str,
    within: Duration,
    enough: impl Fn(&pb::GetNodeStatusResponse) -> bool,
) -> anyhow::Result<()> {
    let begin = Instant::now();
    loop {
        let status = status_of(address).await;
        if status.as_ref().is_some_and(&enough) {
            return Ok(());
        }
        if begin.elapsed() > within {
            bail!("after {} s the node at {address} reports: {status:?}", within.as_secs());
        }
        system.look_after()?;
        sleep(Duration::from_millis(10)).await;
    }
}

/// Returns the total size of all files under `dir`, in bytes.
pub(super) fn size_of(folder: &Path) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(folder).with_context(|| format!("reading {}", folder.display()))? {
        let entry = entry?;
        let meta = entry.metadata()?;
        bytes += if meta.is_dir() {
            size_of(&entry.path())?
        } else {
            meta.len()
        };
    }
    Ok(bytes)
}
