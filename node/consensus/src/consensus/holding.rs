//! Reports how much of the decision log this node or a peer has on disk.
//!
//! A node that caught up from a snapshot votes and serves requests before it has fetched all bundles. Membership
//! changes must check for this, because a bundle is lost when the last node that stores it leaves.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::future::join_all;
use portcullis_proto::internal::v1 as pb;
use tokio::time::timeout;

use crate::consensus::Consensus;
use crate::network::peers::TrafficClass;

/// A node that does not respond within this time is treated as having no bundles.
const ANSWER: Duration = Duration::from_secs(1);

/// How much of the decision log a node has on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Holding {
    /// Number of full bundles that the node knows to exist.
    pub bundles: u64,
    /// Number of those bundles that are not on its disk.
    pub missing: u64,
}

impl Holding {
    /// Returns whether the node has every bundle.
    pub fn is_whole(&self) -> bool {
        self.missing == 0
    }
}

impl Consensus {
    /// Returns how much of the decision log this node has on disk.
    pub fn holding(&self) -> Holding {
        let bundles = &self.replica().decision_log.bundles;
        Holding {
            bundles: bundles.count(),
            missing: bundles.missing_count(),
        }
    }

    /// Checks that the decision log would be safe with only these voters. A majority of them must have every bundle
    /// known to this node, so that the log survives the same failures as committed Raft entries.
    ///
    /// # Errors
    /// Fails with a message that lists the incomplete or unreachable nodes and the remedy.
    pub async fn log_survives_with(&self, voters: &BTreeSet<u64>, patience: Duration) -> Result<(), String> {
        let bundles = self.holding().bundles;
        let asked = voters.iter().map(|voter| async {
            let node = *voter;
            match self.holding_of(node, patience.min(ANSWER)).await {
                // A lagging node also lacks the bundles that it does not know about yet.
                Ok(holding) => match holding.missing + bundles.saturating_sub(holding.bundles) {
                    0 => None,
                    lacks => Some(format!("node {node} lacks {lacks} of {bundles} bundles")),
                },
                Err(why) => Some(why),
            }
        });
        let lacking: Vec<String> = join_all(asked).await.into_iter().flatten().collect();
        let whole = voters.len() - lacking.len();
        if 2 * whole > voters.len() {
            return Ok(());
        }
        Err(format!(
            "only {whole} of the {} remaining voters hold the whole decision log, and more than half must: {}; nodes \
             fetch missing bundles automatically, so wait and retry; a bundle that no node holds must be restored \
             from a backup",
            voters.len(),
            lacking.join("; ")
        ))
    }

    /// Queries how much of the decision log a member has on disk.
    ///
    /// # Errors
    /// Fails if `node` is not a member or does not respond.
    pub fn holding_of(&self, node: u64, patience: Duration) -> BoxFuture<'_, Result<Holding, String>> {
        Box::pin(async move {
            if node == self.node() {
                return Ok(self.holding());
            }
            let members = self.members();
            let member = members
                .get(&node)
                .ok_or_else(|| format!("node {node} is not a member of the cluster"))?;
            let mut client = self.peers().client(node, &member.address, TrafficClass::Control);
            let request = self.peers().request(node, pb::GetHoldingRequest {});
            match timeout(patience, client.get_holding(request)).await {
                Ok(Ok(response)) => {
                    let pb::GetHoldingResponse { bundles, missing } = response.into_inner();
                    Ok(Holding { bundles, missing })
                }
                Ok(Err(status)) => Err(format!("node {node}: {}", status.message())),
                Err(_) => Err(format!("node {node}: no response within {} ms", patience.as_millis())),
            }
        })
    }
}
