//! `bench handover`: repeatedly transfers leadership under load, measures the longest gap between acknowledged writes
//! around each transfer, and checks that no request fails.

use std::time::Duration;

use anyhow::Context;
use portcullis_command::global::GlobalOptions;
use portcullis_proto::v1 as pb;
use tokio::time::{Instant, sleep, timeout};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;

use super::acknowledged_writes;
use super::disk::DiskProbe;
use super::etcd;
use super::grpc::{connect, unary};
use super::harness::Harness;
use super::report::{PauseResult, Report, Results};
use super::system::{System, SystemKind};
use super::writers::{WriterConfig, Writers};
use crate::args::HandoverArgs;

/// How long writes are observed before and after each transfer.
const OBSERVATION_MARGIN: Duration = Duration::from_millis(300);
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs `bench handover`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &HandoverArgs) -> anyhow::Result<Report> {
    let (cluster_args, comparison) = (&args.bed, &args.other);
    anyhow::ensure!(
        !global.endpoints_given,
        "bench handover only transfers leadership between nodes that it started itself: omit --endpoint"
    );
    anyhow::ensure!(
        cluster_args.nodes >= 2,
        "--nodes: at least 2 nodes are needed to transfer leadership"
    );
    harness.start_progress(u64::from(args.rounds) * comparison.system_count());
    harness
        .start_systems(global, cluster_args, comparison, false, &[])
        .await?;
    let config = WriterConfig {
        writers: args.writers,
        pause: Duration::ZERO,
        // No node fails in a planned transfer, so clients do not need a short timeout.
        attempt_timeout: TRANSFER_TIMEOUT,
    };
    let mut rows = Vec::new();
    for index in 0..harness.systems.len() {
        harness.systems[index].wait_for_leader().await?;
        let kind = harness.systems[index].kind;
        let writers = Writers::start(&harness.systems[index], config)?;
        let disk_probe = DiskProbe::start(harness.dir())?;
        let mut result = PauseResult::new(kind.name(), "handover");
        for round in 1..=args.rounds {
            harness.set_message(&format!("{}, round {round}", kind.name()));
            let gap = measure_transfer(&mut harness.systems[index], &writers).await;
            result.record(gap.with_context(|| format!("hand-over {round}"))?);
            harness.advance_progress();
        }
        result.set_max_disk_latency(disk_probe.finish()?);
        let (failed, first_error) = writers.failed_attempts();
        result.failed = failed;
        result.first_failure = first_error;
        let written = writers.stop(TRANSFER_TIMEOUT).await;
        acknowledged_writes::verify(&mut harness.systems[index], &written, &mut result).await?;
        rows.push(result);
    }
    let mut report = Report::new(harness.machine.clone());
    // Only Portcullis can fail the run. Violations by the other system just appear in its row.
    for row in rows.iter().filter(|row| row.system == SystemKind::Portcullis.name()) {
        report.violations.extend(row.violations());
    }
    report.rows = Results::Pauses(rows);
    Ok(report)
}

async fn measure_transfer(system: &mut System, writers: &Writers) -> anyhow::Result<Duration> {
    let leader = system.wait_for_leader().await?;
    let initial_count = writers.acked_count();
    sleep(OBSERVATION_MARGIN).await;
    let target = system.follower(leader)?;
    let started = Instant::now();
    timeout(TRANSFER_TIMEOUT, transfer_leadership(system, leader, target))
        .await
        .with_context(|| format!("no response within {} s", TRANSFER_TIMEOUT.as_secs()))??;
    // Wait until a write attempted after the transfer is acknowledged.
    let transferred_at = Instant::now();
    writers
        .wait_for(initial_count, TRANSFER_TIMEOUT, |new_writes| {
            new_writes
                .last()
                .filter(|write| write.attempted_at > transferred_at)
                .map(drop)
        })
        .await?;
    sleep(OBSERVATION_MARGIN).await;
    let now = Instant::now();
    writers
        .wait_for(initial_count, TRANSFER_TIMEOUT, |new_writes| {
            let mut previous_ack_at = started - OBSERVATION_MARGIN;
            let mut longest_gap = Duration::ZERO;
            for write in new_writes
                .iter()
                .filter(|write| write.acked_at > started - OBSERVATION_MARGIN)
            {
                longest_gap = longest_gap.max(write.acked_at.saturating_duration_since(previous_ack_at));
                previous_ack_at = write.acked_at;
            }
            Some(longest_gap.max(now.saturating_duration_since(previous_ack_at)))
        })
        .await
}

async fn transfer_leadership(system: &System, leader: u64, to: u64) -> anyhow::Result<()> {
    let address = system.address(leader)?;
    let result = match system.kind {
        SystemKind::Portcullis => {
            let context = pb::RequestContext {
                source: "bench".to_owned(),
                request_id: format!("{:016x}", rand::random::<u64>()),
                principal: "bench".to_owned(),
            };
            // Encode a `TransferLeaderRequest`: the request context and the target node.
            let mut body = Vec::new();
            prost::encoding::message::encode(1, &context, &mut body);
            prost::encoding::uint64::encode(2, &to, &mut body);
            let path = PathAndQuery::from_static("/portcullis.v1.ClusterService/TransferLeader");
            unary(&mut Grpc::new(connect(address)?), path, body.into())
                .await
                .map(drop)
        }
        SystemKind::Etcd => {
            let target = etcd::status(system.address(to)?).await.and_then(|status| status.header);
            let request = etcd::pb::MoveLeaderRequest {
                target_id: target.context("the follower does not respond")?.member_id,
            };
            let mut client = etcd::pb::maintenance_client::MaintenanceClient::new(connect(address)?);
            client.move_leader(request).await.map(drop)
        }
    };
    result.map_err(|status| anyhow::anyhow!("handing over from node {leader} to {to}: {status}"))
}
