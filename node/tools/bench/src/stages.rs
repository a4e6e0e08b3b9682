//! Breaks commit latency down by stage, using the leader's counters.

use anyhow::Context;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use serde::Serialize;

use super::grpc::connect;
use super::system::{System, SystemKind};

/// Mean duration of each commit stage on the leader, in microseconds.
#[derive(Debug, Clone, Serialize)]
pub(super) struct StageLatencies {
    /// The number of concurrent clients.
    pub(super) clients: u32,
    /// Commands in one entry of the Raft log, on average.
    pub(super) commands_per_entry: f64,
    /// Time that a command waits in the proposal queue, from the request handler until its batch is dequeued.
    pub(super) queue_us: f64,
    /// Time until a quorum has persisted the entry.
    pub(super) agree_us: f64,
    /// Time to apply the entry.
    pub(super) apply_us: f64,
    /// Time until the request handler is woken.
    pub(super) answer_us: f64,
}

/// Reads the leader's stage counters. Returns `None` if the system has none.
pub(super) async fn read_counters(system: &mut System) -> anyhow::Result<Option<pb::CommitStages>> {
    if system.kind == SystemKind::Etcd {
        return Ok(None);
    }
    let leader = system.wait_for_leader().await?;
    let address = system.addresses.get(&leader).context("the leader has no address")?;
    let mut client = ClusterServiceClient::new(connect(address)?);
    let status = client.get_node_status(pb::GetNodeStatusRequest {}).await?;
    Ok(status.into_inner().commit_stages)
}

/// Computes the means between two readings of the same leader's counters. Returns `None` if nothing was committed, or
/// if the counters decreased after a leader change.
pub(super) fn means_between(
    clients: u32,
    before: &pb::CommitStages,
    after: &pb::CommitStages,
) -> Option<StageLatencies> {
    let count_and_mean_us = |field: fn(&pb::CommitStages) -> Option<pb::StageTime>| {
        let (before, after) = (field(before).unwrap_or_default(), field(after).unwrap_or_default());
        let count = after.count.checked_sub(before.count).filter(|count| *count > 0)?;
        let micros = after.total_us.checked_sub(before.total_us)? as f64 / count as f64;
        Some((count as f64, (micros * 10.0).round() / 10.0))
    };
    let (commands, queue_us) = count_and_mean_us(|stages| stages.queue)?;
    let (entries, agree_us) = count_and_mean_us(|stages| stages.agree)?;
    Some(StageLatencies {
        clients,
        commands_per_entry: (commands / entries * 10.0).round() / 10.0,
        queue_us,
        agree_us,
        apply_us: count_and_mean_us(|stages| stages.apply)?.1,
        answer_us: count_and_mean_us(|stages| stages.answer)?.1,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counters(count: u64, total_us: u64) -> pb::CommitStages {
        let time = |count| Some(pb::StageTime { count, total_us });
        pb::CommitStages {
            queue: time(4 * count),
            agree: time(count),
            apply: time(count),
            answer: time(count),
        }
    }

    #[test]
    fn computes_means_from_counter_deltas() {
        let stages = means_between(1, &counters(10, 500), &counters(20, 1500)).unwrap();
        assert_eq!((stages.queue_us, stages.agree_us), (25.0, 100.0));
        assert_eq!(stages.commands_per_entry, 4.0);
    }

    #[test]
    fn returns_none_for_reset_or_unchanged_counters() {
        assert!(means_between(1, &counters(20, 1500), &counters(10, 500)).is_none());
        assert!(means_between(1, &counters(10, 500), &counters(10, 500)).is_none());
    }
}
