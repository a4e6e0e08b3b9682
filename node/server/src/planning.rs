//! Runs the plan for the lanes. Every node plays outlooks on request and samples the queues. The leader also makes
//! the lanes follow their calendars, raises the planning alarms and publishes call-up windows.

mod absent;
mod calendar;
mod outlooks;
mod review;

use jiff::tz::TimeZone;
use portcullis_consensus::Consensus;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use tokio_util::sync::CancellationToken;

pub(crate) use self::absent::AbsentDevices;
pub(crate) use self::outlooks::Outlooks;
use crate::actor_ports::command_without_timestamp;
use crate::clock::PortTime;
use crate::heartbeat::Heartbeats;
use crate::tasks::{supervise, while_leader};

/// Spawns the planning tasks.
pub(crate) fn start(
    consensus: &Consensus,
    heartbeats: &Heartbeats,
    port_time: &PortTime,
    time_zone: &str,
    stop: &CancellationToken,
) -> Outlooks {
    let (tasks, outlooks) = (heartbeats.tasks(), Outlooks::default());
    let (consensus, heartbeats, port_time) = (consensus.clone(), heartbeats.clone(), port_time.clone());
    let zone = TimeZone::get(time_zone).unwrap_or(TimeZone::UTC);
    supervise!(
        tasks,
        "lane-calendars",
        stop,
        [consensus, port_time, zone],
        async move {
            let work = |term_ended| calendar::follow(&consensus, &port_time, &zone, term_ended);
            while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
        }
    );
    supervise!(
        tasks,
        "outlook",
        stop,
        [outlooks, consensus, heartbeats, port_time],
        async move {
            let work = |term_ended| review::watch(&outlooks, &consensus, &heartbeats, &port_time, term_ended);
            while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
        }
    );
    supervise!(
        tasks,
        "queue-history",
        stop,
        [outlooks, consensus, heartbeats, port_time],
        async move {
            outlooks.sample(&consensus, &heartbeats, &port_time, &stop).await;
        }
    );
    outlooks
}

/// Proposes commands. The caller's next round repeats those that fail.
async fn propose(consensus: &Consensus, commands: Vec<ClusterCommand>, stop: &CancellationToken) {
    if commands.is_empty() {
        return;
    }
    let command = |body| command_without_timestamp(CommandBody::Cluster(body), String::new());
    let proposal = consensus.propose(commands.into_iter().map(command).collect());
    let results = stop.run_until_cancelled(proposal).await.unwrap_or_default();
    if let Some(error) = results.into_iter().find_map(Result::err) {
        tracing::debug!(%error, "retrying a step of the lanes' plan");
    }
}
