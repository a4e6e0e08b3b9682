//! A separate connection to each cluster member, so that a drill can address nodes individually.

use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, future::join_all};
use portcullis_client::nodes::{FailoverClient, write_retry_delay};
use portcullis_proto::{Call, v1};
use tonic::Status;

use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::personal_data_replication;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Member {
    pub(crate) id: u64,
    pub(crate) address: String,
    client: FailoverClient,
}

impl Member {
    pub(crate) async fn call<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        self.client.call(request).await.map_err(|error| error.status)
    }

    /// Returns this node's drill state, including its faults.
    pub(crate) async fn drill_state(&self) -> Result<v1::GetDrillResponse, Status> {
        self.call(&v1::GetDrillRequest::default()).await
    }
}

pub(crate) struct Members(pub(crate) Vec<Member>);

impl Members {
    /// Connects to the current members at the addresses that the cluster reports. Excludes standbys and nodes that are
    /// leaving.
    pub(crate) async fn discover(cluster: &Cluster) -> Result<(Self, v1::GetStatusResponse), Failure> {
        let status = without_standbys(cluster.status().await?);
        let staying = status.nodes.iter().filter(|node| !node.leaving);
        let member = |node: &v1::Node| {
            // `found_at` is set if the responding node reaches this node at an address other than `address`.
            let address = match node.found_at.is_empty() {
                true => &node.address,
                false => &node.found_at,
            };
            let client = FailoverClient::new([address.as_str()], REQUEST_TIMEOUT).map_err(|error| {
                Failure::new(Exit::Error, format!("cannot connect to node-{}: {error}", node.id))
                    .with_field(address.clone())
            })?;
            Ok(Member {
                id: node.id,
                address: address.clone(),
                client,
            })
        };
        let members = staying.map(member).collect::<Result<_, Failure>>()?;
        Ok((Self(members), status))
    }

    /// Sends a write to each node in turn, until it succeeds or fails with a non-retryable error.
    pub(crate) async fn write<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        let mut last_error = Status::unavailable("the cluster has no nodes");
        for member in &self.0 {
            match member.call(request).await {
                // The write may have been applied, but its request ID makes the retry idempotent.
                Err(status) if write_retry_delay(&status).is_some() => last_error = status,
                result => return result,
            }
        }
        Err(last_error)
    }

    /// Queries all nodes and returns the first status that reports a quorum and satisfies `predicate`.
    pub(crate) async fn find_status(
        &self,
        predicate: impl Fn(&v1::GetStatusResponse) -> bool,
    ) -> Option<v1::GetStatusResponse> {
        self.find_status_excluding(None, predicate).await
    }

    /// Like `find_status`, but skips the node `excluded`, which may be unresponsive or stale.
    pub(crate) async fn find_status_excluding(
        &self,
        excluded: Option<u64>,
        predicate: impl Fn(&v1::GetStatusResponse) -> bool,
    ) -> Option<v1::GetStatusResponse> {
        let queried = self.0.iter().filter(|member| Some(member.id) != excluded);
        let mut responses: FuturesUnordered<_> = queried.map(|member| member.call(&v1::GetStatusRequest {})).collect();
        while let Some(response) = responses.next().await {
            if let Ok(status) = response.map(without_standbys)
                && status.has_quorum
                && predicate(&status)
            {
                return Some(status);
            }
        }
        None
    }

    /// Returns the response of the first node that serves the request.
    pub(crate) async fn read<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        let mut last_error = Status::unavailable("the cluster has no nodes");
        for member in &self.0 {
            match member.call(request).await {
                Ok(response) => return Ok(response),
                Err(status) => last_error = status,
            }
        }
        Err(last_error)
    }

    /// Like [`Self::read`], but asks the nodes up to three times, because a port at its peak can be slow for a moment.
    pub(crate) async fn read_patiently<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        for _ in 0..2 {
            if let Ok(response) = self.read(request).await {
                return Ok(response);
            }
        }
        self.read(request).await
    }

    /// Returns the replication status of personal data.
    pub(crate) async fn personal_data_replication(&self) -> Result<v1::GetPersonalDataCopiesResponse, Status> {
        self.read(&v1::GetPersonalDataCopiesRequest {}).await
    }

    /// Returns a message about the first member that is not known to have every personal record.
    pub(crate) async fn personal_data_gap(&self) -> Option<String> {
        match self.personal_data_replication().await {
            Ok(copies) => {
                let is_member = |(node, _): &(u64, String)| self.0.iter().any(|member| member.id == *node);
                personal_data_replication::gaps(&copies)
                    .find(is_member)
                    .map(|(_, gap)| gap)
            }
            Err(status) => Some(format!(
                "no node has counted the personal records: {}",
                status.message()
            )),
        }
    }

    /// Returns the number of entries in the longest log of any node.
    pub(crate) async fn log_size(&self) -> u64 {
        let request = v1::GetHeadRequest {
            consistency: v1::Consistency::Local.into(),
        };
        let heads = join_all(self.0.iter().map(|member| member.call(&request))).await;
        heads.iter().flatten().map(|head| head.size).max().unwrap_or(0)
    }

    /// Returns each node's drill state.
    pub(crate) async fn drill_states(
        &self,
        request: &v1::GetDrillRequest,
    ) -> Vec<Result<v1::GetDrillResponse, Status>> {
        join_all(self.0.iter().map(|member| member.call(request))).await
    }

    /// Reverts the faults of one drill (or of all, if `None`) on every node. Returns the number of faults ended, and
    /// the nodes on which the request failed.
    pub(crate) async fn end_faults(&self, drill: Option<u64>) -> (u32, Vec<(u64, Status)>) {
        let request = v1::EndFaultsRequest { drill };
        let responses = join_all(self.0.iter().map(|member| member.call(&request))).await;
        let mut outcome = (0, Vec::new());
        for (member, response) in self.0.iter().zip(responses) {
            match response {
                Ok(response) => outcome.0 += response.ended,
                Err(status) => outcome.1.push((member.id, status)),
            }
        }
        outcome
    }
}

fn without_standbys(mut status: v1::GetStatusResponse) -> v1::GetStatusResponse {
    status.nodes.retain(|node| node.standby.is_none());
    status
}
