//! A shipping line that announces containers in batches. A batch may contain duplicates and already announced
//! containers.

use std::sync::Arc;

use portcullis_domain::id::Timestamp;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::client::{Client, is_final_outcome};
use super::terminal::announce_request;
use crate::history::Request;

/// Maximum attempts to get a final outcome for every request in a batch.
const MAX_ATTEMPTS: u32 = 20;
/// The line's additional traffic, as a fraction of the terminals' announcement rate.
const TRAFFIC_SHARE: f64 = 0.15;
const MEAN_BATCH_SIZE: f64 = 4.0;

/// Sends batches until the workload winds down.
pub(super) async fn run(mut client: Client) {
    let shared = client.shared.clone();
    for batch in 0_u64.. {
        let interval_ms = MEAN_BATCH_SIZE / TRAFFIC_SHARE / shared.options.per_minute * 60_000.0;
        let wait = shared.port_clock().await.real_duration(interval_ms as u64);
        client.pause(wait).await;
        let _in_flight = shared.begin_announcement();
        if shared.is_winding_down() {
            return;
        }
        let now = shared.port_clock().await.now();
        let count = client.rng.random_range(2..7);
        let mut requests = Vec::new();
        for index in 0..count {
            let Some(visit) = shared.plan.visits().choose(&mut client.rng) else {
                return;
            };
            // Backdate the start so that the container is ready immediately.
            let plan_start = Timestamp(now.0.saturating_sub(visit.ready_after_ms));
            requests.push(Arc::new(announce_request(
                &shared,
                visit,
                plan_start,
                "line",
                &format!("{batch}.{index}"),
            )));
        }
        if client.misbehaves(|rates| rates.repeat) {
            requests.push(requests[0].clone());
        }
        submit_with_retries(&mut client, &requests).await;
    }
}

/// Resends the whole batch to random nodes until every outcome is final, up to `MAX_ATTEMPTS` times.
async fn submit_with_retries(client: &mut Client, requests: &[Arc<Request>]) {
    for _ in 0..MAX_ATTEMPTS {
        let mut responses = Vec::new();
        if let Some((node, _)) = client.shared.nodes.choose_random(&mut client.rng) {
            responses = client.shared.submit(&client.name, node, requests).await;
        }
        if !responses.is_empty() && responses.iter().all(is_final_outcome) {
            return;
        }
        client.pause(client.shared.options.pause).await;
    }
}
