//! The nodes of a cluster, each asked by itself.

use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, future::join_all};
use portcullis_client::nodes::{Nodes, write_again_after};
use portcullis_proto::{Call, v1};
use tonic::{Code, Status};

use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::personal_copies;

/// How long one node has to answer.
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

    /// What it knows of drills, and its faults.
    pub(crate) async fn drill(&self) -> Result<v1::GetDrillResponse, Status> {
        self.ask(&v1::GetDrillRequest::default()).await
    }
}

pub(crate) struct Members(pub(crate) Vec<Member>);

impl Members {
    /// Those that the cluster has now, where it says that they are. Standbys take no part in drills.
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

    /// Has the first node that can take a write.
    pub(crate) async fn write<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        let mut last = Status::unavailable("the cluster has no nodes");
        for member in &self.0 {
            match member.ask(request).await {
                // It may have taken effect all the same; under its request id another node says so.
                Err(status) if write_again_after(&status).is_some() => last = status,
                answer => return answer,
            }
        }
        Err(last)
    }

    /// The cluster as the first node sees it that answers and fits.
    pub(crate) async fn status(&self, fits: impl Fn(&v1::GetStatusResponse) -> bool) -> Option<v1::GetStatusResponse> {
        self.status_without(None, fits).await
    }

    /// The same without asking one of them, who may not answer or not know better.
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

    /// The account of personal data from the first node that gives one; none if the nodes are older than 0.4.0.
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

    /// The first of these nodes that is not known to have every personal record, in words.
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

    /// How many entries the longest log has.
    pub(crate) async fn log_size(&self) -> u64 {
        let request = v1::GetHeadRequest {
            consistency: v1::Consistency::Local.into(),
        };
        let heads = join_all(self.0.iter().map(|member| member.ask(&request))).await;
        heads.iter().flatten().map(|head| head.size).max().unwrap_or(0)
    }

    /// What each knows of drills.
    pub(crate) async fn drills(&self, request: &v1::GetDrillRequest) -> Vec<Result<v1::GetDrillResponse, Status>> {
        join_all(self.0.iter().map(|member| member.ask(request))).await
    }

    /// Lets every node take back what it does to itself, for one drill or for any. Says how much there was, and who did not do it.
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
