//! Sends a batch of writes on a `Submit` stream and splits the response into one outcome per write.

use std::sync::Arc;
use std::time::Duration;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use prost::Message as _;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::request::{DEADLINE_GRACE, Request};
use crate::cluster::request_with_timeout;
use crate::write::CallOutcome;

/// Sends the writes as one batch and returns their outcomes in order. The outcomes are unknown if a request cannot be
/// batched or no response arrives in time.
pub async fn submit(channel: Channel, requests: &[Arc<Request>], timeout: Duration) -> Vec<CallOutcome> {
    let response = tokio::time::timeout(timeout + DEADLINE_GRACE, send_batch(channel, requests, timeout)).await;
    let mut results = response.ok().flatten().unwrap_or_default().into_iter();
    let next_outcome = |request: &Arc<Request>| match results.next() {
        Some(result) => outcome_of(request, result),
        None => CallOutcome::Unknown,
    };
    requests.iter().map(next_outcome).collect()
}

async fn send_batch(channel: Channel, requests: &[Arc<Request>], timeout: Duration) -> Option<Vec<pb::SubmitResult>> {
    use pb::submission::Command;
    let submissions: Option<Vec<pb::Submission>> = requests
        .iter()
        .map(|request| {
            let command = match &**request {
                Request::Announce(request) => Command::Announce(request.clone()),
                Request::Adjudicate(request) => Command::Adjudicate(request.clone()),
                Request::ReportDeparture(request) => Command::ReportDeparture(request.clone()),
                _ => return None,
            };
            Some(pb::Submission { command: Some(command) })
        })
        .collect();
    let batch = pb::SubmitRequest {
        batch: 1,
        submissions: submissions?,
    };
    let mut client = InspectionServiceClient::new(channel);
    let stream = client
        .submit(request_with_timeout(tokio_stream::once(batch), timeout))
        .await
        .ok()?;
    let response = stream.into_inner().message().await.ok()??;
    Some(response.results)
}

fn outcome_of(request: &Request, result: pb::SubmitResult) -> CallOutcome {
    use pb::submit_result::Result as Outcome;
    match result.result {
        Some(Outcome::Announced(response)) => CallOutcome::Applied(response.encode_to_vec()),
        Some(Outcome::Adjudicated(response)) => CallOutcome::Applied(response.encode_to_vec()),
        Some(Outcome::Departed(response)) => CallOutcome::Applied(response.encode_to_vec()),
        Some(Outcome::Amended(response)) => CallOutcome::Applied(response.encode_to_vec()),
        Some(Outcome::Withdrawn(response)) => CallOutcome::Applied(response.encode_to_vec()),
        Some(Outcome::Exit(response)) => CallOutcome::Applied(response.encode_to_vec()),
        Some(Outcome::Failure(failure)) => {
            let code = Code::from_i32(failure.code);
            request.outcome_of_error(&Status::with_details(code, failure.message, failure.details))
        }
        None => CallOutcome::Unknown,
    }
}
