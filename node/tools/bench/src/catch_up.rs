//! Waits until servers have done the work that they deferred under load, so that its CPU time can be counted.

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use portcullis_client::call;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::search_service_client::SearchServiceClient;
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::grpc::connect;
use super::metrics::Metrics;
use super::system::{System, SystemKind, wait_for_status};

const TIMEOUT: Duration = Duration::from_secs(600);
const SEARCH_RETRY_DELAY: Duration = Duration::from_millis(20);
/// Reading the metrics makes a node measure its ledger, so it is rarely repeated.
const METRICS_RETRY_DELAY: Duration = Duration::from_millis(250);

/// Waits until every server has applied the writes so far, and every index and projection of a node includes them.
/// Returns the servers' CPU time at that moment, or `None`, without waiting, if the benchmark did not start them.
pub(super) async fn cpu_time_when_caught_up(system: &mut System) -> anyhow::Result<Option<Duration>> {
    if system.servers.is_empty() {
        return Ok(None);
    }
    system.wait_for_catch_up(None).await?;
    if system.kind == SystemKind::Etcd {
        return Ok(system.cpu_time());
    }
    let addresses = Vec::from_iter(system.addresses.values().cloned());
    let entries = log_size(addresses.first().context("there are no nodes")?).await?;
    // A search ends the search index's pause.
    let any_case = pb::SearchInspectionsRequest {
        page_size: 1,
        consistency: pb::Consistency::Local.into(),
        ..Default::default()
    };
    futures::future::try_join_all(addresses.iter().map(|address| search(address, &any_case))).await?;
    for address in &addresses {
        wait_for_status(system, address, TIMEOUT, |status| status.indexed >= entries).await?;
    }
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let cpu_time = system.cpu_time();
        let Some(lagging) = lagging_projection(&addresses, entries).await? else {
            return Ok(cpu_time);
        };
        ensure!(
            Instant::now() < deadline,
            "{lagging} has not caught up after {} s",
            TIMEOUT.as_secs()
        );
        sleep(METRICS_RETRY_DELAY).await;
    }
}

/// Runs a search, and retries it while the node's search index is behind.
pub(super) async fn search(
    address: &str,
    request: &pb::SearchInspectionsRequest,
) -> anyhow::Result<Vec<pb::SearchResult>> {
    let (mut client, deadline) = (SearchServiceClient::new(connect(address)?), Instant::now() + TIMEOUT);
    loop {
        match client.search_inspections(request.clone()).await {
            Err(status) if status.code() == Code::Unavailable && Instant::now() < deadline => {
                sleep(SEARCH_RETRY_DELAY).await;
            }
            page => return Ok(page.context("a search failed")?.into_inner().results),
        }
    }
}

/// Names a projection that may lack some of the first `entries` log entries.
async fn lagging_projection(addresses: &[String], entries: u64) -> anyhow::Result<Option<String>> {
    for address in addresses {
        let later_entries = log_size(address).await?.saturating_sub(entries);
        let diagnostics = call(&connect(address)?, &pb::GetDiagnosticsRequest {}, TIMEOUT).await;
        let diagnostics = diagnostics.map_err(|status| anyhow!("reading the metrics of {address}: {status}"))?;
        let lags = Metrics(diagnostics.figures).by_label("portcullis_projection_lag_entries");
        ensure!(!lags.is_empty(), "the node at {address} reports no projections");
        if let Some((task, _)) = lags.iter().find(|(_, lag)| **lag > later_entries as f64) {
            return Ok(Some(format!("the task {task} of the node at {address}")));
        }
    }
    Ok(None)
}

async fn log_size(address: &str) -> anyhow::Result<u64> {
    let status = call(&connect(address)?, &pb::GetNodeStatusRequest {}, TIMEOUT).await;
    let status = status.map_err(|status| anyhow!("reading the status of {address}: {status}"))?;
    Ok(status.node.map_or(0, |node| node.log_size))
}
