//! Local and linearizable reads of the ledger.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::ReadPolicy;
use openraft::raft::linearizable_read::LinearizerOption;
use portcullis_proto::internal::v1 as pb;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::consensus::Consensus;
use crate::errors::ReadError;
use crate::network::leadership::{Leadership, address_of};
use crate::network::peers::TrafficClass;
use crate::state::current_ledger::View;

/// Prevents a single attempt on a partitioned leader from using up the whole timeout.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(800);
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// The consistency level of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Consistency {
    /// The state applied by this replica, which may be stale.
    Local,
    /// Linearizable, based on the leader's lease. Assumes that the nodes' monotonic clock rates differ by at most 10%:
    /// the lease lasts for 90% of the time during which a quorum will not elect another leader.
    Lease,
    /// Linearizable, based on a quorum confirming the leader. Makes no clock assumptions.
    Quorum,
}

impl Consensus {
    /// Returns the ledger as applied by this replica. Cheap, but possibly stale.
    pub fn view(&self) -> Arc<View> {
        self.replica().ledger.view()
    }

    /// Returns the ledger at the given consistency level. A linearizable read gets the read index from the leader and
    /// waits until this replica has applied it.
    ///
    /// # Errors
    /// Fails with [`ReadError::NoQuorum`] after the default timeout, or immediately if this node is a leader
    /// partitioned from the quorum. Fails with [`ReadError::Stopped`] if the node has stopped.
    pub fn read(&self, consistency: Consistency) -> BoxFuture<'_, Result<Arc<View>, ReadError>> {
        Box::pin(async move { self.read_within(consistency, self.default_timeout()).await })
    }

    /// Like [`Consensus::read`], with an explicit timeout.
    ///
    /// # Errors
    /// Same as `read`.
    pub fn read_within(
        &self,
        consistency: Consistency,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Arc<View>, ReadError>> {
        Box::pin(async move {
            // `mutant!` injects a deliberate bug for mutation testing. Production evaluates only the last argument.
            if portcullis_domain::mutant!(LinearizableReadsLocal, true, consistency == Consistency::Local) {
                return Ok(self.view());
            }
            let start = Instant::now();
            let deadline = start + timeout;
            let no_quorum = || ReadError::NoQuorum {
                waited: start.elapsed(),
            };
            let mut leadership = self.leadership();
            while Instant::now() < deadline {
                let until = deadline.min(Instant::now() + ATTEMPT_TIMEOUT);
                let leader = leadership.borrow_and_update().leader;
                let index = match leader {
                    Some(leader) if leader == self.node() => self.read_index(consistency, until).await,
                    Some(leader) => self.request_read_index(leader, consistency, until).await,
                    None => None,
                };
                if let Some(index) = index {
                    let mut applied = self.replica().applied.subscribe();
                    return match timeout_at(deadline, applied.wait_for(|applied| *applied > index)).await {
                        Ok(Ok(_)) => Ok(self.view()),
                        Ok(Err(_)) => Err(ReadError::Stopped),
                        Err(_) => Err(no_quorum()),
                    };
                }
                if self.stop_token().is_cancelled() || self.replica().fatal.borrow().is_some() {
                    return Err(ReadError::Stopped);
                }
                // Fail fast, so that the client tries the other nodes, which may have a new leader.
                if self.proposer().appender.has_lost_quorum() {
                    return Err(no_quorum());
                }
                wait_before_retry(&mut leadership, deadline).await;
            }
            Err(no_quorum())
        })
    }

    /// Returns the index that a linearizable read must wait for, or `None` if this node cannot confirm that it is the
    /// leader.
    pub(crate) async fn read_index(&self, consistency: Consistency, until: Instant) -> Option<u64> {
        // This deliberate bug for mutation testing is compiled out in production.
        portcullis_domain::mutant!(
            LeaseTooLong,
            if consistency == Consistency::Lease {
                return self.replica().applied.borrow().checked_sub(1);
            }
        );
        let option = match consistency {
            // An expired lease triggers an immediate heartbeat, so the read waits for one round trip instead of
            // failing.
            Consistency::Lease => LinearizerOption::new(Some(self.lease()), true),
            Consistency::Local | Consistency::Quorum => LinearizerOption::from(ReadPolicy::ReadIndex),
        };
        let linearizer = timeout_at(until, self.raft().get_read_linearizer(option)).await;
        linearizer.ok()?.ok().map(|linearizer| linearizer.read_log_id().index())
    }

    async fn request_read_index(&self, leader: u64, consistency: Consistency, until: Instant) -> Option<u64> {
        let address = self.peers().resolve_address(leader, address_of(self.raft(), leader)?);
        let mut client = self.peers().client(leader, &address, TrafficClass::Control);
        let request = self.peers().request(
            leader,
            pb::ReadIndexRequest {
                lease: consistency == Consistency::Lease,
            },
        );
        let response = timeout_at(until, client.read_index(request)).await;
        response.ok()?.ok().map(|response| response.into_inner().index)
    }
}

async fn wait_before_retry(leadership: &mut watch::Receiver<Leadership>, deadline: Instant) {
    let until = deadline.min(Instant::now() + RETRY_DELAY);
    tokio::select! {
        () = sleep_until(until) => {}
        changed = leadership.changed() => if changed.is_err() {
            sleep_until(until).await;
        },
    }
}
