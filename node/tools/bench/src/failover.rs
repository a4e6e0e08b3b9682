//! `bench failover`: repeatedly kills the leader under load, measures the time until the next acknowledged write, and
//! checks that no acknowledged write is lost.

use std::time::Duration;

use anyhow::Context;
use portcullis_command::global::GlobalOptions;
use portcullis_config::NodeConfig;
use tokio::time::{Instant, sleep};

use super::acknowledged_writes;
use super::disk::DiskProbe;
use super::harness::Harness;
use super::report::{PauseResult, Report, Results};
use super::system::{System, SystemKind};
use super::writers::{WriterConfig, Writers};
use crate::args::FailoverArgs;

/// Maximum wait for an acknowledged write after a kill.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum wait for the writers to finish their in-flight requests.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs `bench failover`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &FailoverArgs) -> anyhow::Result<Report> {
    let (cluster_args, comparison) = (&args.bed, &args.other);
    anyhow::ensure!(
        !global.endpoints_given,
        "bench failover only kills nodes that it started itself: omit --endpoint"
    );
    anyhow::ensure!(
        cluster_args.nodes >= 3,
        "--nodes: 3 nodes or more are needed to keep a quorum after the leader is killed"
    );
    harness.start_progress(u64::from(args.kills) * comparison.system_count());
    let flags = if args.same_timing {
        etcd_timing_flags(args)?
    } else {
        Vec::new()
    };
    harness
        .start_systems(global, cluster_args, comparison, false, &flags)
        .await?;
    let config = WriterConfig {
        writers: args.writers,
        pause: args.pause,
        attempt_timeout: args.try_within,
    };
    let mut report = Report::new(harness.machine.clone());
    let mut rows = Vec::new();
    for index in 0..harness.systems.len() {
        rows.push(measure_system(harness, index, args, config).await?);
    }
    // Only Portcullis can fail the run. Violations by the other system just appear in its row.
    for row in rows.iter().filter(|row| row.system == SystemKind::Portcullis.name()) {
        report.violations.extend(row.violations());
    }
    report.rows = Results::Pauses(rows);
    Ok(report)
}

/// Returns etcd flags that match the Portcullis Raft timing as closely as possible. etcd requires an election timeout
/// of at least five heartbeats.
fn etcd_timing_flags(args: &FailoverArgs) -> anyhow::Result<Vec<String>> {
    let address = std::net::SocketAddr::from((std::net::Ipv4Addr::LOCALHOST, 1));
    let defaults = NodeConfig::with_defaults(portcullis_domain::id::NodeId(1), std::path::Path::new("data"), address)?;
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(file.path(), portcullis_config::to_toml(&defaults))?;
    let raft = NodeConfig::load(Some(file.path()), std::iter::empty(), &args.bed.set)?.raft;
    let election = raft.election_min.max(raft.heartbeat * 5);
    Ok(vec![
        format!("--heartbeat-interval={}", raft.heartbeat.as_millis()),
        format!("--election-timeout={}", election.as_millis()),
    ])
}

async fn measure_system(
    harness: &mut Harness,
    index: usize,
    args: &FailoverArgs,
    config: WriterConfig,
) -> anyhow::Result<PauseResult> {
    harness.systems[index].wait_for_leader().await?;
    let writers = Writers::start(&harness.systems[index], config)?;
    let disk_probe = DiskProbe::start(harness.dir())?;
    let mut result = PauseResult::new(harness.systems[index].kind.name(), "failover");
    for kill in 1..=args.kills {
        harness.set_message(&format!("{}, kill {kill}", harness.systems[index].kind.name()));
        let system = &mut harness.systems[index];
        let downtime = measure_failover(system, &writers)
            .await
            .with_context(|| format!("kill {kill}"))?;
        result.record(downtime);
        harness.advance_progress();
    }
    result.set_max_disk_latency(disk_probe.finish()?);
    let system = &mut harness.systems[index];
    let first_error = writers.first_failure();
    let written = writers.stop(DRAIN_TIMEOUT).await;
    result.failed = written.abandoned;
    // Failed attempts are expected after a kill, so report the error only if a request never succeeded.
    result.first_failure = first_error.filter(|_| result.failed > 0);
    acknowledged_writes::verify(system, &written, &mut result).await?;
    Ok(result)
}

/// Kills the leader and measures the time until an attempt started after the kill succeeds. Restarts the node and waits
/// for it to catch up before returning.
async fn measure_failover(system: &mut System, writers: &Writers) -> anyhow::Result<Duration> {
    let leader = system.wait_for_leader().await?;
    // Wait for writes to resume, then add jitter so that the kill is not in phase with the writers or the nodes'
    // timers.
    let initial_count = writers.acked_count();
    writers
        .wait_for(initial_count, RECOVERY_TIMEOUT, |new_writes| {
            (new_writes.len() >= 20).then_some(())
        })
        .await?;
    sleep(Duration::from_millis(rand::random_range(0..200))).await;

    let count_before_kill = writers.acked_count();
    let killed_at = Instant::now();
    system.server(leader)?.kill().await?;
    let downtime = writers
        .wait_for(count_before_kill, RECOVERY_TIMEOUT, |new_writes| {
            let attempted_after_kill = new_writes.iter().filter(|write| write.attempted_at > killed_at);
            attempted_after_kill.map(|write| write.acked_at - killed_at).min()
        })
        .await?;
    system.server(leader)?.start()?;
    system.wait_for_catch_up(Some(leader)).await?;
    Ok(downtime)
}
