//! A streaming load generator. It keeps a fixed number of requests in flight, sending a new request for each response.

use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};
use tokio_stream::wrappers::ReceiverStream;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;

use super::grpc::stream;
use super::tally::Tally;

/// Maximum wait for outstanding responses after the run ends.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(15);

/// Generates requests and checks responses for a streaming RPC.
pub(super) trait StreamWorkload {
    /// Returns the gRPC method path.
    fn path(&self) -> PathAndQuery;
    /// Returns a new, unique request with [`Self::batch_size`] commands. The response must echo `number`.
    fn request(&self, number: u64) -> Bytes;
    /// Returns the number of commands per request.
    fn batch_size(&self) -> u64;
    /// Returns the request number that `response` echoes. If any commands failed, also returns how many, with an error
    /// message.
    ///
    /// # Errors
    /// Fails if the response is malformed.
    fn parse_response(&self, response: Bytes) -> Result<(u64, Option<(u64, String)>), String>;
}

/// The parameters of a streaming load.
pub(super) struct StreamLoad<'a> {
    /// Each connection carries one stream.
    pub(super) connections: &'a [Channel],
    /// Total number of requests in flight across all streams.
    pub(super) window: u32,
    pub(super) warm_up: Duration,
    pub(super) duration: Duration,
}

impl StreamLoad<'_> {
    /// Runs the warm-up and the measurement.
    ///
    /// # Errors
    /// Fails if a stream breaks or no request succeeds.
    pub(super) async fn run(&self, workload: Rc<dyn StreamWorkload>) -> anyhow::Result<Tally> {
        let from = Instant::now() + self.warm_up;
        let until = from + self.duration;
        let mut tally = Tally::new(from, until);
        let streams = u32::try_from(self.connections.len())?;
        let stream_window = |index: u32| (self.window + index) / streams;
        let runs = (0..streams).zip(self.connections).map(|(index, channel)| {
            let stream_tally = Tally::new(from, until);
            run_stream(
                channel.clone(),
                workload.clone(),
                stream_window(index).max(1),
                stream_tally,
            )
        });
        for stream_tally in futures::future::try_join_all(runs).await? {
            tally.merge(stream_tally);
        }
        if tally.successes() == 0 {
            bail!("no request succeeded: {}", tally.first_failure());
        }
        Ok(tally)
    }
}

async fn run_stream(
    channel: Channel,
    workload: Rc<dyn StreamWorkload>,
    window: u32,
    mut tally: Tally,
) -> anyhow::Result<Tally> {
    let until = tally.until;
    let (requests, receiver) = mpsc::channel(window as usize);
    // Send times, indexed by request number.
    let mut send_times = Vec::new();
    for number in 0..u64::from(window) {
        send_times.push(Instant::now());
        requests
            .try_send(workload.request(number))
            .context("filling the request window")?;
    }
    let mut grpc = Grpc::new(channel);
    let opened = timeout_at(
        until + DRAIN_TIMEOUT,
        stream(&mut grpc, workload.path(), ReceiverStream::new(receiver)),
    );
    let mut responses = opened
        .await
        .context("the stream was not opened in time")?
        .map_err(|status| anyhow::anyhow!("the stream was refused: {status}"))?;
    let mut in_flight = u64::from(window);
    let batch_size = workload.batch_size();
    while in_flight > 0 {
        let Ok(response) = timeout_at(until + DRAIN_TIMEOUT, responses.message()).await else {
            let error = format!("no response within {} s after the run ended", DRAIN_TIMEOUT.as_secs());
            tally.record_failure(in_flight * batch_size, error);
            break;
        };
        let response = response
            .map_err(|status| anyhow::anyhow!("the stream broke: {status}"))?
            .context("the server ended the stream")?;
        let received_at = Instant::now();
        let (number, failures) = workload
            .parse_response(response)
            .map_err(|error| anyhow::anyhow!(error))?;
        let sent_at = send_times
            .get_mut(usize::try_from(number)?)
            .with_context(|| format!("received a response to request {number}, which was not sent"))?;
        let failed = failures.as_ref().map_or(0, |(count, _)| *count);
        tally.record_success(*sent_at, received_at, batch_size - failed.min(batch_size));
        if let Some((count, error)) = failures {
            tally.record_failure(count, error);
        }
        if received_at < until {
            *sent_at = received_at;
            requests
                .send(workload.request(number))
                .await
                .context("the stream ended")?;
        } else {
            in_flight -= 1;
        }
    }
    Ok(tally)
}
