//! `bench scan`: measures how fast the gateway takes in scans. It times how long a scanner's completed record file
//! takes to be recorded in a case, and how long a backlog of such files takes to clear.

mod archive;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use portcullis_command::client::Cluster as Client;
use portcullis_command::failure::{Exit, Failure};
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_command::time;
use portcullis_config::PortClock;
use portcullis_gateway::scanner::watch;
use portcullis_local::cluster::{Cluster, ClusterSpec};
use portcullis_local::simulated_port::{Nodes, TERMINAL, demo_context, demo_lanes};
use portcullis_proto::v1 as pb;
use portcullis_scans::scan_file::Scan;
use portcullis_simulator::SensorSet;
use serde::Serialize;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::disk::dir_size;
use super::document::activate_selective_policy;
use super::harness::Harness;
use super::images::list_images;
use super::inspect::wait_for_actor_placement;
use super::system::{System, SystemKind};
use crate::args::ScanBenchArgs;

const SCANNER: &str = "bench";
const OWNER_CODE: &str = "BNCU";
/// Number of records delivered one at a time, before the backlog.
const SINGLE_RECORDS: u32 = 5;
/// The default number of replicas of a raw reading.
const REPLICAS: u64 = 2;
/// Maximum wait for the next scan to be recorded.
const SCAN_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, Serialize)]
struct Measurement {
    /// Baseline: the time to decode one image in this process.
    decode_ms: f64,
    single_median_s: f64,
    single_max_s: f64,
    backlog_scans: u32,
    backlog_s: f64,
    /// The highest memory use of any node, during the first and second half of the backlog.
    node_memory_bytes: [u64; 2],
    /// Total CPU time of the nodes per backlog scan.
    node_cpu_ms: Option<f64>,
    /// Total size of the image files. A file that shows several containers is counted once for each of them.
    file_bytes: u64,
    /// Size of one replica of the stored raw readings.
    stored_bytes: u64,
}

fn to_anyhow(failure: Failure) -> anyhow::Error {
    anyhow!("{failure}")
}

pub(super) async fn run(global: &GlobalOptions, args: &ScanBenchArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench scan starts its own nodes: omit --endpoint"
    );
    let cluster_args = &args.bed;
    ensure!(!cluster_args.tls, "bench scan does not support --tls");
    let images = list_images(&args.images)?;
    if args.archive.is_some() {
        return Box::pin(archive::run(global, args, &images)).await;
    }
    let measured = Harness::run(cluster_args.dir.as_deref(), async |harness| {
        Ok((measure(harness, args, &images).await?, harness.machine.clone()))
    });
    let Some((measured, machine)) = measured.await? else {
        return Ok(Exit::Interrupted.into());
    };
    let per_scan_ms = measured.backlog_s * 1000.0 / f64::from(args.scans);
    let [first_half_mib, second_half_mib] = measured.node_memory_bytes.map(|bytes| bytes >> 20);
    let mut facts = vec![
        (
            "record to case",
            format!(
                "median {:.2} s, longest {:.2} s",
                measured.single_median_s, measured.single_max_s
            ),
        ),
        (
            "backlog",
            format!("{} scans in {:.1} s", args.scans, measured.backlog_s),
        ),
        (
            "each",
            format!(
                "{per_scan_ms:.0} ms, {:.1} times the decoding of its image",
                per_scan_ms / measured.decode_ms
            ),
        ),
        (
            "node memory",
            format!("{first_half_mib} MiB in the first half, {second_half_mib} MiB in the second"),
        ),
    ];
    facts.extend(
        measured
            .node_cpu_ms
            .map(|ms| ("node CPU", format!("{ms:.0} ms for each scan"))),
    );
    let ratio = measured.stored_bytes as f64 / measured.file_bytes as f64;
    facts.push((
        "stored",
        format!("{ratio:.2} times the image files, for each replica and container"),
    ));
    facts.extend(machine.summary_lines());
    print_document(
        global,
        || json!({ "results": [&measured], "machine": &machine }),
        |layout| layout.key_values(&facts),
    )?;
    Ok(Exit::Ok.into())
}

/// Writes the files of scan number `nth` as a scanner would: the image, then the XML record that describes it.
fn write_scan_files(folder: &Path, images: &[PathBuf], nth: u32) -> anyhow::Result<()> {
    let image = &images[nth as usize % images.len()];
    let name = format!(
        "{nth}-{}",
        image
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .replace(['&', '<'], "_")
    );
    std::fs::copy(image, folder.join(&name)).with_context(|| format!("copying {}", image.display()))?;
    let record = format!(
        "<manifest><accession>{nth}</accession><createdate>{}</createdate><attribute name='Container1'>{OWNER_CODE}{nth:07}</attribute>\
         <attribute name='ANPR'>HH {nth}</attribute><file type='XRAYJPEG'>{name}</file></manifest>",
        time::format_rfc3339(time::now())
    );
    std::fs::write(folder.join(format!("{nth}.xml")), record).context("writing a record")
}

async fn measure(harness: &mut Harness, args: &ScanBenchArgs, images: &[PathBuf]) -> anyhow::Result<Measurement> {
    let (started, sample) = (Instant::now(), &images[..images.len().min(20)]);
    for image in sample {
        std::hint::black_box(Scan::read(&std::fs::read(image)?).ok());
    }
    let decode_ms = started.elapsed().as_secs_f64() * 1000.0 / sample.len() as f64;

    let (folder, gateway_state_dir) = (harness.dir().join("scanner"), harness.dir().join("gateway"));
    let Cluster { nodes, lanes, .. } = Cluster::prepare(&ClusterSpec {
        tls: false,
        dir: harness.dir().to_owned(),
        nodes: args.bed.nodes,
        lanes: demo_lanes(1, SensorSet::Basic)?,
        port: 0,
        clock: PortClock::REAL,
        // Keep the production timeout for declaring a node down.
        hasty: false,
        set: args.bed.set.clone(),
    })?;
    harness.add_system(System::from_servers(SystemKind::Portcullis, nodes), &args.bed)?;
    harness.systems[0].start().await?;
    let addresses = Vec::from_iter(harness.systems[0].addresses.values().cloned());
    let nodes = Nodes::new(&addresses);
    wait_for_actor_placement(&nodes, lanes.len()).await?;
    activate_selective_policy(&nodes).await?;
    let client = Client::new(&addresses, SCAN_TIMEOUT).map_err(to_anyhow)?;
    let define = pb::DefineScannerRequest {
        context: Some(demo_context("scanner")),
        definition: Some(pb::ScannerDefinition {
            name: SCANNER.to_owned(),
            terminal: TERMINAL.to_owned(),
            ..Default::default()
        }),
    };
    client.call(&define).await.map_err(to_anyhow)?;
    std::fs::create_dir_all(&folder)?;

    let recorded = Cell::new(0);
    let container_counts_by_scan = RefCell::new(BTreeMap::new());
    let on_submitted = |_: &str, response: &pb::SubmitScanResponse| {
        recorded.update(|count| count + 1);
        let number = response
            .parts
            .first()
            .and_then(|part| part.equipment_id.strip_prefix(OWNER_CODE));
        if let Some(scan_index) = number.and_then(|digits| digits.parse::<usize>().ok()) {
            container_counts_by_scan
                .borrow_mut()
                .insert(scan_index, response.parts.len() as u64);
        }
    };
    // Waits for `count` recorded scans, and returns the highest node memory use seen while waiting.
    let wait_for_scans = async |count: u32| {
        let (mut memory, mut last_progress) = (0, (recorded.get(), Instant::now()));
        while recorded.get() < count {
            sleep(Duration::from_millis(20)).await;
            if recorded.get() > last_progress.0 {
                last_progress = (recorded.get(), Instant::now());
                let loads = nodes.status().await?.nodes.into_iter().filter_map(|node| node.load);
                memory = loads.map(|load| load.memory_bytes).fold(memory, u64::max);
            }
            ensure!(
                last_progress.1.elapsed() < SCAN_TIMEOUT,
                "no scan was recorded for {} s",
                SCAN_TIMEOUT.as_secs()
            );
        }
        anyhow::Ok(memory)
    };
    let work = async {
        let mut single_latencies_s = Vec::new();
        for scan_index in 0..SINGLE_RECORDS {
            write_scan_files(&folder, images, scan_index)?;
            let started = Instant::now();
            wait_for_scans(scan_index + 1).await?;
            single_latencies_s.push(started.elapsed().as_secs_f64());
        }
        single_latencies_s.sort_by(f64::total_cmp);
        (SINGLE_RECORDS..SINGLE_RECORDS + args.scans)
            .try_for_each(|scan_index| write_scan_files(&folder, images, scan_index))?;
        let system = &harness.systems[0];
        let (started, cpu_before) = (Instant::now(), system.cpu_time());
        let node_memory_bytes = [
            wait_for_scans(SINGLE_RECORDS + args.scans / 2).await?,
            wait_for_scans(SINGLE_RECORDS + args.scans).await?,
        ];
        let backlog_s = started.elapsed().as_secs_f64();
        let cpu = system
            .cpu_time()
            .zip(cpu_before)
            .map(|(after, before)| after.saturating_sub(before));
        let (mut file_bytes, mut stored_bytes) = (0, 0);
        for (scan_index, count) in container_counts_by_scan.take() {
            file_bytes += count * std::fs::metadata(&images[scan_index % images.len()])?.len();
        }
        for node in system.addresses.keys() {
            stored_bytes += dir_size(&harness.dir().join(format!("node-{node}/data/blobs")))?;
        }
        Ok(Measurement {
            decode_ms,
            single_median_s: single_latencies_s[single_latencies_s.len() / 2],
            single_max_s: single_latencies_s[single_latencies_s.len() - 1],
            backlog_scans: args.scans,
            backlog_s,
            node_memory_bytes,
            node_cpu_ms: cpu.map(|cpu| cpu.as_secs_f64() * 1000.0 / f64::from(args.scans)),
            file_bytes,
            stored_bytes: stored_bytes / REPLICAS.min(addresses.len() as u64),
        })
    };
    tokio::select! {
        measured = work => measured,
        Err(failure) = watch(client, (SCANNER, &folder), &gateway_state_dir, &on_submitted) => Err(to_anyhow(failure)),
    }
}
