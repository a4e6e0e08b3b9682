//! Sends test writes (probes) to the decision log throughout a drill, and checks that reads see them. The probes
//! measure how long the cluster was unavailable, and record what the log must contain afterwards. Times are
//! milliseconds since the start of the drill.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_client::nodes::write_retry_delay;
use portcullis_client::{call, channel};
use portcullis_config::WriteLoad;
use portcullis_domain::id::RequestId;
use portcullis_proto::v1;
use portcullis_server::telemetry::calls;
use portcullis_wire::context::{Context, encode_context};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::members::Members;
use super::to_millis;

/// The initial timeout of a request to one node, before the next node is tried. The timeout grows by this amount after
/// each round through all nodes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout grows to at most this multiple of `REQUEST_TIMEOUT`.
const MAX_TIMEOUT_FACTOR: u32 = 5;
/// The delay between two attempts of one write.
const RETRY_DELAY: Duration = Duration::from_millis(25);
/// The interval between reads at one node.
const READ_INTERVAL: Duration = Duration::from_millis(250);
/// One in this many writes is resent after it succeeds, to simulate a client that missed the response.
const RESEND_EVERY: u64 = 4;
/// How long pending writes are retried after the drill.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// A write that was acknowledged.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct AcknowledgedWrite {
    /// The write's unique ID, which is stored in its log entry.
    pub(super) mark: u64,
    pub(super) entry: u64,
    pub(super) sent_at: u64,
    pub(super) acknowledged_at: u64,
}

/// The results of the probe writes and reads.
#[derive(Debug, Default)]
pub(super) struct ProbeResults {
    /// How many writes were sent.
    pub(super) sent: u64,
    /// In order of acknowledgement.
    pub(super) acknowledged: Vec<AcknowledgedWrite>,
    /// Writes that failed with a non-retryable error.
    pub(super) refused: u64,
    /// The reason for the last refusal.
    pub(super) last_refusal: Option<String>,
    /// Write attempts, counted by gRPC status code.
    pub(super) codes: BTreeMap<String, u64>,
    /// Linearizable reads that succeeded.
    pub(super) reads: u64,
    /// The first stale read: it missed a write that was acknowledged before it.
    pub(super) stale_read: Option<String>,
}

impl ProbeResults {
    /// Returns the duration and start time of the longest gap between acknowledgements, up to `end`.
    pub(super) fn longest_gap(&self, end: u64) -> (u64, u64) {
        let acks = || self.acknowledged.iter().map(|write| write.acknowledged_at);
        let gaps = [0].into_iter().chain(acks()).zip(acks().chain([end]));
        gaps.map(|(from, to)| (to.saturating_sub(from), from))
            .max()
            .unwrap_or_default()
    }

    /// The newest entry that was acknowledged; 0 before the first.
    pub(super) fn newest_entry(&self) -> u64 {
        self.acknowledged.iter().map(|write| write.entry).max().unwrap_or(0)
    }

    fn sent_since(&self, at: u64) -> impl Iterator<Item = &AcknowledgedWrite> {
        self.acknowledged.iter().filter(move |write| write.sent_at >= at)
    }

    /// The time from `at` to the first acknowledgement of a write sent since then.
    pub(super) fn time_to_first_ack(&self, at: u64) -> Option<u64> {
        self.sent_since(at).next().map(|write| write.acknowledged_at - at)
    }

    /// The median latency of the writes sent since `at`.
    pub(super) fn median_latency(&self, at: u64) -> Option<u64> {
        let mut latencies: Vec<u64> = self
            .sent_since(at)
            .map(|write| write.acknowledged_at - write.sent_at)
            .collect();
        latencies.sort_unstable();
        latencies.get(latencies.len() / 2).copied()
    }
}

/// A writer and a reader for each node.
pub(super) struct ProbeWriters {
    shared: Arc<Shared>,
    tasks: JoinSet<()>,
}

struct Shared {
    nodes: Vec<(u64, Channel)>,
    drill_entry: u64,
    context: Context,
    started_at: Instant,
    results: Mutex<ProbeResults>,
    stop: CancellationToken,
}

impl ProbeWriters {
    pub(super) fn start(
        members: &Members,
        load: &WriteLoad,
        drill_entry: u64,
        context: &Context,
        started_at: Instant,
    ) -> Self {
        let shared = Arc::new(Shared {
            nodes: members
                .0
                .iter()
                .map(|member| (member.id, channel(&member.address)))
                .collect(),
            drill_entry,
            context: context.clone(),
            started_at,
            results: Mutex::default(),
            stop: CancellationToken::new(),
        });
        let pause = Duration::from_secs(members.0.len() as u64) / load.writes_per_s;
        let mut tasks = JoinSet::new();
        for node_index in 0..members.0.len() {
            tasks.spawn(Arc::clone(&shared).write_loop(node_index, pause));
            tasks.spawn(Arc::clone(&shared).read_loop(node_index));
        }
        Self { shared, tasks }
    }

    /// The results so far.
    pub(super) fn results(&self) -> MutexGuard<'_, ProbeResults> {
        self.shared.results()
    }

    pub(super) fn time_since_last_ack(&self) -> Duration {
        let last = self
            .results()
            .acknowledged
            .last()
            .map_or(0, |write| write.acknowledged_at);
        self.shared
            .started_at
            .elapsed()
            .saturating_sub(Duration::from_millis(last))
    }

    pub(super) async fn stop(mut self) -> ProbeResults {
        self.shared.stop.cancel();
        let _ = timeout(DRAIN_TIMEOUT, async { while self.tasks.join_next().await.is_some() {} }).await;
        std::mem::take(&mut self.results())
    }
}

impl Shared {
    fn results(&self) -> MutexGuard<'_, ProbeResults> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn write_loop(self: Arc<Self>, node_index: usize, pause: Duration) {
        while !self.stop.is_cancelled() {
            let mark = {
                let mut probes = self.results();
                probes.sent += 1;
                probes.sent
            };
            let Ok(request) = RequestId::new(format!("drill-{}-{mark}", self.drill_entry)) else {
                return;
            };
            let context = Some(encode_context(&Context {
                request,
                ..self.context.clone()
            }));
            let request = v1::MarkDrillRequest { context, mark };
            let sent_at = to_millis(self.started_at.elapsed());
            match self.send_with_retries(node_index, &request).await {
                Ok(entry) => {
                    let mut probes = self.results();
                    let acknowledged_at = to_millis(self.started_at.elapsed());
                    probes.acknowledged.push(AcknowledgedWrite {
                        mark,
                        entry,
                        sent_at,
                        acknowledged_at,
                    });
                }
                Err(status) => {
                    let mut probes = self.results();
                    probes.refused += 1;
                    probes.last_refusal = Some(status.message().to_owned());
                    return;
                }
            }
            if mark.is_multiple_of(RESEND_EVERY) {
                // The log shows whether the duplicate took effect.
                let _ = self.send_with_retries(node_index, &request).await;
            }
            // Cancellation cuts the pause short.
            let _ = timeout(pause, self.stop.cancelled()).await;
        }
    }

    /// Tries the writer's own node and then the others, until the write succeeds or fails with a non-retryable error.
    async fn send_with_retries(&self, node_index: usize, request: &v1::MarkDrillRequest) -> Result<u64, Status> {
        let mut round = 1;
        loop {
            for (_, node) in self.nodes.iter().cycle().skip(node_index).take(self.nodes.len()) {
                let response = call(node, request, REQUEST_TIMEOUT * round).await;
                let code = response.as_ref().map_or_else(Status::code, |_| Code::Ok);
                *self
                    .results()
                    .codes
                    .entry(calls::status_code_name(code).to_owned())
                    .or_default() += 1;
                match response {
                    Ok(response) => return Ok(response.applied.and_then(|applied| applied.entry).unwrap_or_default()),
                    Err(status) if write_retry_delay(&status).is_none() => return Err(status),
                    Err(_) => sleep(RETRY_DELAY).await,
                }
            }
            round = MAX_TIMEOUT_FACTOR.min(round + 1);
        }
    }

    /// A node may refuse a linearizable read, but a successful response must include every acknowledged write.
    async fn read_loop(self: Arc<Self>, node_index: usize) {
        let (id, node) = &self.nodes[node_index];
        for consistency in [v1::Consistency::Quorum, v1::Consistency::Lease].into_iter().cycle() {
            if timeout(READ_INTERVAL, self.stop.cancelled()).await.is_ok() {
                return;
            }
            let last_acknowledged = self
                .results()
                .acknowledged
                .last()
                .map_or(self.drill_entry, |write| write.entry);
            let request = v1::GetHeadRequest {
                consistency: consistency.into(),
            };
            if let Ok(head) = call(node, &request, REQUEST_TIMEOUT).await {
                let mut probes = self.results();
                probes.reads += 1;
                if head.size <= last_acknowledged {
                    probes
                        .stale_read
                        .get_or_insert(format!("node-{id} responded without entry {last_acknowledged}"));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn probes(times: &[(u64, u64)]) -> ProbeResults {
        let write = |&(sent_at, acknowledged_at)| AcknowledgedWrite {
            sent_at,
            acknowledged_at,
            ..AcknowledgedWrite::default()
        };
        ProbeResults {
            acknowledged: times.iter().map(write).collect(),
            ..ProbeResults::default()
        }
    }

    #[test]
    fn longest_gap_includes_leading_and_trailing_gaps() {
        assert_eq!(probes(&[(0, 100), (0, 300), (0, 900)]).longest_gap(1_000), (600, 300));
        assert_eq!(probes(&[(0, 100)]).longest_gap(1_000), (900, 100));
        assert_eq!(probes(&[]).longest_gap(1_000), (1_000, 0));
    }

    #[test]
    fn write_sent_before_the_fault_does_not_count_as_recovery() {
        let probes = probes(&[(490, 510), (520, 1_400), (1_500, 1_510), (1_600, 1_620)]);
        assert_eq!(
            (probes.time_to_first_ack(500), probes.median_latency(500)),
            (Some(900), Some(20))
        );
        assert_eq!(
            (probes.time_to_first_ack(2_000), probes.median_latency(2_000)),
            (None, None)
        );
    }
}
