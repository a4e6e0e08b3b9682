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
use super::disk::Watch;
use super::etcd;
use super::grpc::{connect, unary};
use super::harness::Harness;
use super::report::{PauseResult, Report, Results};
use super::system::{Kind, System};
use super::writers::{Manner, Writers};
use crate::args::HandoverArgs;

/// How long writes are observed before and after each transfer.
const AROUND: Duration = Duration::from_millis(300);
const WITHIN: Duration = Duration::from_secs(10);

/// Runs `bench handover`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &HandoverArgs) -> anyhow::Result<Report> {
    anyhow::ensure!(
        !global.endpoints_given,
        "bench handover only transfers leadership between nodes that it started itself: omit --endpoint"
    );
    anyhow::ensure!(
        args.bed.nodes >= 2,
        "--nodes: at least 2 nodes are needed to transfer leadership"
    );
    harness.start_progress(u64::from(args.rounds) * args.other.systems());
    harness.start(global, &args.bed, &args.other, false, &[]).await?;
    let manner = Manner {
        writers: args.writers,
        pause: Duration::ZERO,
        // No node fails in a planned transfer, so clients do not need a short timeout.
        try_within: WITHIN,
    };
    let mut rows = Vec::new();
    for at in 0..harness.systems.len() {
        harness.systems[at].ready().await?;
        let kind = harness.systems[at].kind;
        let writers = Writers::start(&harness.systems[at], manner)?;
        let disk = Watch::start(harness.dir())?;
        let mut gaps = PauseResult::new(kind.name(), "handover");
        for round in 1..=args.rounds {
            harness.set_message(&format!("{}, round {round}", kind.name()));
            let gap = one_round(&mut harness.systems[at], &writers).await;
            gaps.add(gap.with_context(|| format!("hand-over {round}"))?);
            harness.step();
        }
        gaps.beside_disk(disk.longest()?);
        let (failed, why) = writers.failed_tries();
        gaps.failed = failed;
        gaps.first_failure = why;
        let written = writers.stop(WITHIN).await;
        acknowledged_writes::verify(&mut harness.systems[at], &written, &mut gaps).await?;
        rows.push(gaps);
    }
    let mut report = Report::new(harness.machine.clone());
    // Only Portcullis can fail the run. Violations by the other system just appear in its row.
    for row in rows.iter().filter(|row| row.system == Kind::Portcullis.name()) {
        report.wrong.extend(row.wrong());
    }
    report.rows = Results::Pauses(rows);
    Ok(report)
}

async fn one_round(system: &mut System, writers: &Writers) -> anyhow::Result<Duration> {
    let leader = system.ready().await?;
    let from = writers.count();
    sleep(AROUND).await;
    let to = system.follower(leader)?;
    let begin = Instant::now();
    timeout(WITHIN, hand_over(system, leader, to))
        .await
        .with_context(|| format!("no response within {} s", WITHIN.as_secs()))??;
    // Wait until a write attempted after the transfer is acknowledged.
    let done = Instant::now();
    writers
        .wait(from, WITHIN, |new| {
            new.last().filter(|write| write.tried > done).map(drop)
        })
        .await?;
    sleep(AROUND).await;
    let now = Instant::now();
    writers
        .wait(from, WITHIN, |new| {
            let mut before = begin - AROUND;
            let mut longest = Duration::ZERO;
            for write in new.iter().filter(|write| write.at > begin - AROUND) {
                longest = longest.max(write.at.saturating_duration_since(before));
                before = write.at;
            }
            Some(longest.max(now.saturating_duration_since(before)))
        })
        .await
}

async fn hand_over(system: &System, leader: u64, to: u64) -> anyhow::Result<()> {
    let address = system.address(leader)?;
    let done = match system.kind {
        Kind::Portcullis => {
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
        Kind::Etcd => {
            let target = etcd::status(system.address(to)?).await.and_then(|status| status.header);
            let request = etcd::pb::MoveLeaderRequest {
                target_id: target.context("the follower does not respond")?.member_id,
            };
            let mut client = etcd::pb::maintenance_client::MaintenanceClient::new(connect(address)?);
            client.move_leader(request).await.map(drop)
        }
    };
    done.map_err(|status| anyhow::anyhow!("handing over from node {leader} to {to}: {status}"))
}
