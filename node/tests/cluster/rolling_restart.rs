//! Rolling restarts and leadership transfers under load must not fail any request. Uses real node processes and
//! ordinary gRPC clients.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_wire::status::WriteFailure;
use prost::Message as _;
use tokio::task::JoinHandle;
use tonic::transport::Channel;

use crate::support::{Cluster, announce_request, channel, deadline, eventually, request_context};

/// Upper bound for a request including its retries, even during a restart.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const CLIENTS: u64 = 4;

/// The encoded responses that clients received, by request ID, with latency and retry statistics.
#[derive(Default)]
pub(super) struct LoadResults {
    responses: BTreeMap<String, Vec<u8>>,
    slowest: Duration,
    /// Number of attempts that had to be retried on another node.
    retries: u64,
}

/// Clients that announce containers continuously, round-robin over all endpoints.
pub(super) struct LoadGenerator {
    stop: Arc<AtomicBool>,
    completed: Arc<AtomicU64>,
    clients: Vec<JoinHandle<LoadResults>>,
}

impl LoadGenerator {
    /// Starts the clients. A request is sent up to `max_attempts` times under the same ID, each time to the next node.
    fn start(cluster: &Cluster, max_attempts: usize) -> Self {
        Self::start_from(0, cluster, max_attempts)
    }

    /// Like `start`, but numbers requests from `first`. The number determines the request ID, so a reused number counts
    /// as a retry.
    pub(super) fn start_from(first: u64, cluster: &Cluster, max_attempts: usize) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let completed = Arc::new(AtomicU64::new(0));
        let addresses: Vec<_> = cluster.nodes.values().map(|node| node.address).collect();
        let clients = (0..CLIENTS).map(|client| {
            let (stop, completed) = (Arc::clone(&stop), Arc::clone(&completed));
            let channels: Vec<Channel> = addresses.iter().map(|address| channel(*address)).collect();
            tokio::spawn(async move {
                let mut results = LoadResults::default();
                for number in first.. {
                    if stop.load(Ordering::Relaxed) {
                        break;
                    }
                    let first_node = usize::try_from(client + number).unwrap();
                    let id = format!("c{client}-{number}");
                    let started = Instant::now();
                    let response = announce_with_retry(
                        &id,
                        &format!("C{client}N{number}"),
                        &channels,
                        first_node,
                        max_attempts,
                        &mut results,
                    )
                    .await;
                    results.slowest = results.slowest.max(started.elapsed());
                    results.responses.insert(id, response.encode_to_vec());
                    completed.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(Duration::from_millis(2)).await;
                }
                results
            })
        });
        Self {
            clients: clients.collect(),
            stop,
            completed,
        }
    }

    /// Waits until `count` more requests have completed.
    pub(super) async fn wait_for_responses(&self, count: u64) {
        let target = self.completed.load(Ordering::Relaxed) + count;
        eventually("requests complete", async || {
            match self.completed.load(Ordering::Relaxed) {
                completed if completed >= target => Ok(()),
                completed => Err(format!("{completed} of {target}")),
            }
        })
        .await;
    }

    pub(super) async fn finish(self) -> LoadResults {
        self.stop.store(true, Ordering::Relaxed);
        let mut all = LoadResults::default();
        for client in self.clients {
            let results = client.await.unwrap();
            all.responses.extend(results.responses);
            all.slowest = all.slowest.max(results.slowest);
            all.retries += results.retries;
        }
        all
    }
}

/// Sends an announcement, retrying until it succeeds. Panics on a refusal, a timeout, or after `max_attempts`.
async fn announce_with_retry(
    id: &str,
    container: &str,
    channels: &[Channel],
    first_node: usize,
    max_attempts: usize,
    results: &mut LoadResults,
) -> pb::AnnounceResponse {
    let give_up_at = Instant::now() + REQUEST_TIMEOUT;
    let mut errors = Vec::new();
    for attempt in 0..max_attempts {
        let remaining = give_up_at.saturating_duration_since(Instant::now());
        assert!(
            !remaining.is_zero(),
            "{id} got no response within {REQUEST_TIMEOUT:?}: {errors:?}"
        );
        let mut client = InspectionServiceClient::new(channels[(first_node + attempt) % channels.len()].clone());
        match client
            .announce(deadline(announce_request(id, container, "T9"), remaining))
            .await
        {
            Ok(response) => return response.into_inner(),
            Err(status) => {
                let pause = WriteFailure::from_status(&status).retry_delay();
                let pause = pause.unwrap_or_else(|| panic!("{id} is refused: {status}"));
                errors.push(status.message().to_owned());
                results.retries += 1;
                // Back off only after every node has been tried once.
                if attempt + 1 >= channels.len() {
                    tokio::time::sleep(pause.min(Duration::from_millis(50))).await;
                }
            }
        }
    }
    panic!("{id} got no response after {max_attempts} attempts: {errors:?}");
}

/// Asserts that no acknowledged write was lost: replaying each request returns its original response.
pub(super) async fn assert_no_lost_writes(cluster: &Cluster, results: &LoadResults) {
    for (number, (id, response)) in results.responses.iter().enumerate() {
        let (client, container) = id[1..].split_once('-').unwrap();
        let container = format!("C{client}N{container}");
        let node = cluster.ids()[number % cluster.ids().len()];
        let replayed = eventually("the replayed request succeeds", async || {
            let request = deadline(announce_request(id, &container, "T9"), REQUEST_TIMEOUT);
            let response = cluster.inspection_client(node).announce(request).await;
            response
                .map(tonic::Response::into_inner)
                .map_err(|status| status.to_string())
        })
        .await;
        assert_eq!(replayed.encode_to_vec(), *response, "{id}");
    }
    cluster.converged_log_head().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn every_node_is_restarted_under_load_and_no_request_fails() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let load = LoadGenerator::start(&cluster, usize::MAX);
    for id in cluster.ids() {
        cluster.node(id).stop().await;
        cluster.node(id).start();
        cluster.wait_until_ready().await;
        load.wait_for_responses(40).await;
    }
    let results = load.finish().await;
    eprintln!(
        "{} requests, slowest {:?}, {} retries",
        results.responses.len(),
        results.slowest,
        results.retries
    );
    assert!(
        results.responses.len() > 100,
        "too few requests: {}",
        results.responses.len()
    );
    assert_no_lost_writes(&cluster, &results).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn leadership_moves_under_load_and_no_request_has_to_be_sent_twice() {
    let cluster = Cluster::start(3, Vec::new()).await;
    let load = LoadGenerator::start(&cluster, 1);
    let mut pauses = Vec::new();
    for _ in 0..2 {
        for target in cluster.ids() {
            load.wait_for_responses(40).await;
            let request = pb::TransferLeaderRequest {
                context: request_context(&format!("move-{}", pauses.len())),
                node: Some(target),
            };
            let transfer = cluster
                .cluster_client(target)
                .transfer_leader(deadline(request, REQUEST_TIMEOUT))
                .await;
            let transfer = transfer.unwrap().into_inner();
            assert_eq!(transfer.leader, target);
            pauses.push(Duration::from_micros(transfer.held_us));
            assert_eq!(cluster.leader().await, target);
        }
    }
    load.wait_for_responses(40).await;
    let results = load.finish().await;
    eprintln!(
        "commands held for {pauses:?}; {} requests, slowest {:?}",
        results.responses.len(),
        results.slowest
    );
    assert_eq!(results.retries, 0);
    assert_no_lost_writes(&cluster, &results).await;
}
