//! A separate connection to each cluster member, so that a drill can address nodes individually.

use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, future::join_all};
use portcullis_client::nodes::{Nodes, write_again_after};
use portcullis_proto::{Call, v1};
use tonic::{Code, Status};

use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::personal_copies;

const ANSWERS_WITHIN: Duration = Duration::from_secs(2);

pub(crate) struct Member {
    pub(crate) id: u64,
    pub(crate) address: String,
    nodes: Nodes,
}

impl Member {
    pub(crate) async fn ask<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        self.nodes.ask(request).await.map_err(|unanswered| unanswered.status)
    }

    /// Returns this node's drill state, including its faults.
    pub(crate) async fn drill(&self) -> Result<v1::GetDrillResponse, Status> {
        self.ask(&v1::GetDrillRequest::default()).await
    }
}

pub(crate) struct Members(pub(crate) Vec<Member>);

impl Members {
    /// Connects to the current members at the addresses that the cluster reports. Excludes standbys and nodes that are
    /// leaving.
    pub(crate) async fn of(cluster: &Cluster) -> Result<(Self, v1::GetStatusResponse), Failure> {
        let status = without_standbys(cluster.status().await?);
        let staying = status.nodes.iter().filter(|node| !node.leaving);
        let member = |node: &v1::Node| {
            let address = match node.found_at.is_empty() {
                true => &node.address,
                false => &node.found_at,
            };
            let nodes = Nodes::new([address.as_str()], ANSWERS_WITHIN).map_err(|error| {
                Failure::new(Exit::Error, format!("cannot connect to node-{}: {error}", node.id)).field(address.clone())
            })?;
            Ok(Member {
                id: node.id,
                address: address.clone(),
                nodes,
            })
        };
        let members = staying.map(member).collect::<Result<_, Failure>>()?;
        Ok((Self(members), status))
    }

    /// Sends a write to each node in turn, until it succeeds or fails with a non-retryable error.
    pub(crate) async fn write<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        let mut last = Status::unavailable("the cluster has no nodes");
        for member in &self.0 {
            match member.ask(request).await {
                // The write may have been applied, but its request ID makes the retry idempotent.
                Err(status) if write_again_after(&status).is_some() => last = status,
                answer => return answer,
            }
        }
        Err(last)
    }

    /// Queries all nodes and returns the first status that reports a quorum and satisfies `predicate`.
    pub(crate) async fn status(&self, fits: impl Fn(&v1::GetStatusResponse) -> bool) -> Option<v1::GetStatusResponse> {
        self.status_without(None, fits).await
    }

    /// Like `status`, but skips the node `excluded`, which may be unresponsive or stale.
    pub(crate) async fn status_without(
        &self,
        one: Option<u64>,
        fits: impl Fn(&v1::GetStatusResponse) -> bool,
    ) -> Option<v1::GetStatusResponse> {
        let asked = self.0.iter().filter(|member| Some(member.id) != one);
        let mut answers: FuturesUnordered<_> = asked.map(|member| member.ask(&v1::GetStatusRequest {})).collect();
        while let Some(answer) = answers.next().await {
            if let Ok(status) = answer.map(without_standbys)
                && status.has_quorum
                && fits(&status)
            {
                return Some(status);
            }
        }
        None
    }

    /// Returns the replication status of personal data from the first node that responds, or `None` if the nodes are
    /// older than 0.4.0.
    pub(crate) async fn personal_copies(&self) -> Result<Option<v1::GetPersonalDataCopiesResponse>, Status> {
        let mut last = Status::unavailable("the cluster has no nodes");
        for member in &self.0 {
            match member.ask(&v1::GetPersonalDataCopiesRequest {}).await {
                Ok(copies) => return Ok(Some(copies)),
                Err(status) => last = status,
            }
        }
        if last.code() == Code::Unimplemented {
            Ok(None)
        } else {
            Err(last)
        }
    }

    /// Returns a message about the first member that is not known to have every personal record.
    pub(crate) async fn personal_gap(&self) -> Option<String> {
        match self.personal_copies().await {
            Ok(copies) => {
                let is_member = |(node, _): &(u64, String)| self.0.iter().any(|member| member.id == *node);
                personal_copies::gaps(&copies?).find(is_member).map(|(_, gap)| gap)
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
        let heads = join_all(self.0.iter().map(|member| member.ask(&request))).await;
        heads.iter().flatten().map(|head| head.size).max().unwrap_or(0)
    }

    /// Returns each node's drill state.
    pub(crate) async fn drills(&self, request: &v1::GetDrillRequest) -> Vec<Result<v1::GetDrillResponse, Status>> {
        join_all(self.0.iter().map(|member| member.ask(request))).await
    }

    /// Reverts the faults of one drill (or of all, if `None`) on every node. Returns the number of faults ended, and
    /// the nodes on which the request failed.
    pub(crate) async fn end_faults(&self, drill: Option<u64>) -> (u32, Vec<(u64, Status)>) {
        let request = v1::EndFaultsRequest { drill };
        let answers = join_all(self.0.iter().map(|member| member.ask(&request))).await;
        let mut ended = (0, Vec::new());
        for (member, answer) in self.0.iter().zip(answers) {
            match answer {
                Ok(answer) => ended.0 += answer.ended,
                Err(status) => ended.1.push((member.id, status)),
            }
        }
        ended
    }
}

fn without_standbys(mut status: v1::GetStatusResponse) -> v1::GetStatusResponse {
    status.nodes.retain(|node| node.standby.is_none());
    status
}
