//! `bench failover`: the leader is killed under load, again and again. How long until a write is acknowledged, and was any
//! acknowledged write lost.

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

/// A cluster that acknowledges nothing for so long after a kill has failed.
const RECOVERS_WITHIN: Duration = Duration::from_secs(30);
/// How long writers may take to finish what they have in hand.
const FINISH_WITHIN: Duration = Duration::from_secs(20);

/// Measures.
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
    // What the system beside ours loses is its own affair; it is in its row.
    for row in rows.iter().filter(|row| row.system == Kind::Portcullis.name()) {
        report.wrong.extend(row.wrong());
    }
    report.rows = Results::Pauses(rows);
    Ok(report)
}

/// etcd's flags for our timing, as near as its rule lets: an election takes at least five heartbeats.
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
    // Tries fail whenever a leader is killed; that is worth a word only if a request never succeeded.
    gaps.first_failure = why.filter(|_| gaps.failed > 0);
    acknowledged_writes::verify(system, &written, &mut gaps).await?;
    Ok(gaps)
}

/// Kills the leader and returns the time from the kill to the first answer to a try that began after it; then brings the node
/// back and waits until it has caught up.
async fn one_kill(system: &mut System, writers: &Writers) -> anyhow::Result<Duration> {
    let leader = system.ready().await?;
    // Everyone writes again, and the kill meets the writers and the timers of the nodes at any moment.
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
