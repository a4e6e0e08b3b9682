//! `bench failover`: repeatedly kills the leader under load, measures the time until the next acknowledged write, and
//! checks that no acknowledged write is lost.

use std::time::Duration;

use anyhow::Context;
use portcullis_command::global::GlobalOptions;
use portcullis_config::NodeConfig;
use tokio::time::{Instant, sleep};

use super::acknowledged_writes;
use super::disk::Watch;
use super::harness::Harness;
use super::report::{PauseResult, Report, Results};
use super::system::{Kind, System};
use super::writers::{Manner, Writers};
use crate::args::FailoverArgs;

/// Maximum wait for an acknowledged write after a kill.
const RECOVERS_WITHIN: Duration = Duration::from_secs(30);
/// Maximum wait for the writers to finish their in-flight requests.
const FINISH_WITHIN: Duration = Duration::from_secs(20);

/// Runs `bench failover`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &FailoverArgs) -> anyhow::Result<Report> {
    anyhow::ensure!(
        !global.endpoints_given,
        "bench failover only kills nodes that it started itself: omit --endpoint"
    );
    anyhow::ensure!(
        args.bed.nodes >= 3,
        "--nodes: 3 nodes or more are needed to keep a quorum after the leader is killed"
    );
    harness.start_progress(u64::from(args.kills) * args.other.systems());
    let flags = if args.same_timing {
        same_timing(args)?
    } else {
        Vec::new()
    };
    harness.start(global, &args.bed, &args.other, false, &flags).await?;
    let manner = Manner {
        writers: args.writers,
        pause: args.pause,
        try_within: args.try_within,
    };
    let mut report = Report::new(harness.machine.clone());
    let mut rows = Vec::new();
    for at in 0..harness.systems.len() {
        rows.push(one_system(harness, at, args, manner).await?);
    }
    // Only Portcullis can fail the run. Violations by the other system just appear in its row.
    for row in rows.iter().filter(|row| row.system == Kind::Portcullis.name()) {
        report.wrong.extend(row.wrong());
    }
    report.rows = Results::Pauses(rows);
    Ok(report)
}

/// Returns etcd flags that match the Portcullis Raft timing as closely as possible. etcd requires an election timeout
/// of at least five heartbeats.
fn same_timing(args: &FailoverArgs) -> anyhow::Result<Vec<String>> {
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

async fn one_system(
    harness: &mut Harness,
    at: usize,
    args: &FailoverArgs,
    manner: Manner,
) -> anyhow::Result<PauseResult> {
    harness.systems[at].ready().await?;
    let writers = Writers::start(&harness.systems[at], manner)?;
    let disk = Watch::start(harness.dir())?;
    let mut gaps = PauseResult::new(harness.systems[at].kind.name(), "failover");
    for kill in 1..=args.kills {
        harness.set_message(&format!("{}, kill {kill}", harness.systems[at].kind.name()));
        let system = &mut harness.systems[at];
        let took = one_kill(system, &writers)
            .await
            .with_context(|| format!("kill {kill}"))?;
        gaps.add(took);
        harness.step();
    }
    gaps.beside_disk(disk.longest()?);
    let system = &mut harness.systems[at];
    let (_, why) = writers.failed_tries();
    let written = writers.stop(FINISH_WITHIN).await;
    gaps.failed = written.given_up;
    // Failed attempts are expected after a kill, so report the error only if a request never succeeded.
    gaps.first_failure = why.filter(|_| gaps.failed > 0);
    acknowledged_writes::verify(system, &written, &mut gaps).await?;
    Ok(gaps)
}

/// Kills the leader and measures the time until an attempt started after the kill succeeds. Restarts the node and waits
/// for it to catch up before returning.
async fn one_kill(system: &mut System, writers: &Writers) -> anyhow::Result<Duration> {
    let leader = system.ready().await?;
    // Wait for writes to resume, then add jitter so that the kill is not in phase with the writers or the nodes'
    // timers.
    let calm = writers.count();
    writers
        .wait(calm, RECOVERS_WITHIN, |new| (new.len() >= 20).then_some(()))
        .await?;
    sleep(Duration::from_millis(rand::random_range(0..200))).await;

    let from = writers.count();
    let killed = Instant::now();
    system.server(leader)?.kill().await?;
    let took = writers
        .wait(from, RECOVERS_WITHIN, |new| {
            let after = new.iter().filter(|write| write.tried > killed);
            after.map(|write| write.at - killed).min()
        })
        .await?;
    system.server(leader)?.start()?;
    system.caught_up(Some(leader)).await?;
    Ok(took)
}
