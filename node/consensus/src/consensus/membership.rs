//! Who belongs to the Raft group: founding it, taking members in, letting them go, and handing leadership over.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, InitializeError, RaftError};
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use crate::consensus::Consensus;
use crate::errors::ChangeError;
use crate::network::leadership;
use crate::raft_log::types::{Member, TypeConfig};
use crate::state::members::Members;

/// How long a leader may take to bring the next one up to its last entry.
const LEVEL: Duration = Duration::from_millis(500);

impl Consensus {
    /// Founds the cluster with these members, this node among them. Does nothing on a node that has been part of a cluster.
    /// Several nodes may be told to, if they are told the same.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] when this node is not among the members.
    pub fn initialize(&self, members: BTreeMap<u64, Member>) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            let stopped = |fatal: &dyn fmt::Display| ChangeError::Stopped(fatal.to_string());
            if self.raft().is_initialized().await.map_err(|fatal| stopped(&fatal))? {
                return Ok(());
            }
            match self.raft().initialize(members).await {
                // Another node was faster: it told this one the same.
                Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
                Err(RaftError::APIError(error)) => Err(ChangeError::Refused(error.to_string())),
                Err(RaftError::Fatal(fatal)) => Err(stopped(&fatal)),
            }
        })
    }

    /// The known members and where they are now, learners included, also those whose admission is not decided yet.
    pub fn members(&self) -> BTreeMap<u64, Member> {
        let members = leadership::members(self.raft()).into_iter();
        let here = |(node, member): (u64, Member)| (node, Member::new(self.address_now(node, member.address)));
        members.map(here).collect()
    }

    /// Where a member is now that the cluster has at `address`.
    pub fn address_now(&self, node: u64, address: String) -> String {
        self.peers().current(node, address)
    }

    /// Says that a member was found at an address and not where the cluster has it. Holds until the cluster has it elsewhere.
    pub fn found_at(&self, node: u64, instead_of: String, address: String) {
        self.peers().found().send_modify(|found| {
            match instead_of == address {
                true => found.remove(&node),
                false => found.insert(node, (instead_of, address)),
            };
        });
    }

    /// Members that were found elsewhere than where the cluster has them, each time that changes: that address, and where they are.
    pub fn found(&self) -> watch::Receiver<BTreeMap<u64, (String, String)>> {
        self.peers().found().subscribe()
    }

    /// The members as this replica has applied them, each time they change. Empty before it was part of a cluster.
    pub fn membership(&self) -> watch::Receiver<Members> {
        self.replica().members.subscribe()
    }

    /// Adds a node that receives everything and does not vote, and waits until it is near: it may still lack four times as many
    /// Raft entries as `snapshot_every` and `keep_entries` are together. On the leader only.
    ///
    /// # Errors
    /// When this node does not lead or it does not happen in time.
    pub fn add_learner(&self, node: u64, member: Member, patience: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            let added = self.raft().add_learner(node, member, true);
            settled(timeout(patience, added).await, patience)
        })
    }

    /// Like [`Consensus::add_learner`], without waiting for the node to catch up.
    ///
    /// # Errors
    /// As there.
    pub fn introduce(&self, node: u64, member: Member, patience: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            let added = self.raft().add_learner(node, member, false);
            settled(timeout(patience, added).await, patience)
        })
    }

    /// Gives a learner a vote. On the leader only.
    ///
    /// # Errors
    /// When this node does not lead or it does not happen in time.
    pub fn promote(&self, node: u64, patience: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            self.change(ChangeMembers::AddVoterIds(BTreeSet::from([node])), true, patience)
                .await
        })
    }

    /// Takes a node's vote; it stays as a learner. On the leader only, and never the leader itself.
    ///
    /// # Errors
    /// When this node does not lead, the other voters do not hold the decision log, or it does not happen in time.
    pub fn demote(&self, node: u64, patience: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            if node == self.node() {
                return Err(ChangeError::Refused(
                    "the leader must transfer leadership before it stops being a voter".to_owned(),
                ));
            }
            let rest = self.members_that_vote().filter(|voter| *voter != node).collect();
            self.keep_the_log(&rest, patience).await?;
            self.change(ChangeMembers::RemoveVoters(BTreeSet::from([node])), true, patience)
                .await
        })
    }

    /// Lets a learner go. On the leader only.
    ///
    /// # Errors
    /// When this node does not lead or it does not happen in time.
    pub fn expel(&self, node: u64, patience: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            self.change(ChangeMembers::RemoveNodes(BTreeSet::from([node])), true, patience)
                .await
        })
    }

    /// Says that a member is reached elsewhere. The caller knows that it is the same node. On the leader only.
    ///
    /// # Errors
    /// When this node does not lead or it does not happen in time.
    pub fn readdress(&self, node: u64, member: Member, patience: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            self.change(
                ChangeMembers::SetNodes(BTreeMap::from([(node, member)])),
                true,
                patience,
            )
            .await
        })
    }

    /// Makes exactly these nodes the voters; all of them must be members already. Nodes that stop being voters leave. On the
    /// leader only.
    ///
    /// # Errors
    /// When this node does not lead, these voters do not hold the decision log, or it does not happen in time.
    pub fn set_voters(&self, voters: BTreeSet<u64>, patience: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            if !self.members_that_vote().all(|voter| voters.contains(&voter)) {
                self.keep_the_log(&voters, patience).await?;
            }
            self.change(ChangeMembers::ReplaceAllVoters(voters), false, patience)
                .await
        })
    }

    fn members_that_vote(&self) -> impl Iterator<Item = u64> {
        self.membership().borrow().voters.clone().into_keys()
    }

    /// Refuses to let voters go while those that stay could lose the decision log.
    async fn keep_the_log(&self, rest: &BTreeSet<u64>, patience: Duration) -> Result<(), ChangeError> {
        // The leader alone knows how long the log is.
        if !self.leads() {
            let leader = self.leadership().borrow().leader;
            return Err(ChangeError::NotLeader { leader });
        }
        self.log_survives_with(rest, patience)
            .await
            .map_err(ChangeError::Refused)
    }

    async fn change(
        &self,
        change: ChangeMembers<u64, Member>,
        retain: bool,
        patience: Duration,
    ) -> Result<(), ChangeError> {
        let changed = self.raft().change_membership(change, retain);
        settled(timeout(patience, changed).await, patience)
    }

    /// Hands leadership to another voter and waits until this node sees it lead. Commands that come meanwhile wait here and
    /// go on to the new leader. Returns how long they had to: the gap that callers notice.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] when the other node is no voter or too far behind; this node leads on. Once it has begun to hand
    /// over it takes neither reads nor writes for the rest of its term, and sends no heartbeats: if the other node does not take
    /// the lead, the voters elect somebody after their election timeout, whom [`ChangeError::NotLeader`] names, or
    /// [`ChangeError::NotTaken`] comes first. If they elect this node again, the error is [`ChangeError::Refused`].
    pub fn transfer_leader(&self, to: u64, patience: Duration) -> BoxFuture<'_, Result<Duration, ChangeError>> {
        Box::pin(async move {
            let deadline = Instant::now() + patience;
            // Raft takes no commands while it hands over, and the next leader refuses while it lacks the last one: so nothing
            // new is written until it has everything.
            let Ok(_held) = timeout_at(deadline, self.proposer().hold()).await else {
                return Err(ChangeError::Deadline { waited: patience });
            };
            let since = Instant::now();
            let mut leadership = self.leadership();
            let leadership::Leadership { leader, term } = *leadership.borrow();
            if leader == Some(to) {
                return Ok(Duration::ZERO);
            }
            if leader != Some(self.node()) {
                return Err(ChangeError::NotLeader { leader });
            }
            if !self.status().voters.contains_key(&to) {
                return Err(ChangeError::Refused(format!("node {to} is not a voter")));
            }
            self.level_with(to, deadline.min(since + LEVEL)).await?;
            self.raft()
                .trigger()
                .transfer_leader(to)
                .await
                .map_err(|fatal| ChangeError::Stopped(fatal.to_string()))?;
            let own = self.node();
            let elected = leadership.wait_for(|now| now.leader.is_some_and(|leader| leader != own || now.term > term));
            match timeout_at(deadline, elected).await {
                Ok(Ok(now)) if now.leader == Some(to) => Ok(since.elapsed()),
                Ok(Ok(now)) if now.leader == Some(own) => Err(ChangeError::Refused(format!(
                    "node {to} did not take over, and node {own} was elected again; check that node {to} is running"
                ))),
                Ok(Ok(now)) => Err(ChangeError::NotLeader { leader: now.leader }),
                Ok(Err(_)) => Err(ChangeError::Stopped("it was shut down".to_owned())),
                Err(_) => Err(ChangeError::NotTaken { to, waited: patience }),
            }
        })
    }

    /// Waits until everything that was written is applied here and on the follower's disk.
    async fn level_with(&self, to: u64, deadline: Instant) -> Result<(), ChangeError> {
        // Asked behind all that was written: what the metrics call the last entry may be one before.
        let last = self
            .raft()
            .with_raft_state(|state| state.log_ids.last().map(|id| id.index));
        let last = last.await.map_err(|fatal| ChangeError::Stopped(fatal.to_string()))?;
        let mut metrics = self.raft().metrics();
        loop {
            let (applied, matched) = {
                let metrics = metrics.borrow_watched();
                let replication = metrics.replication.as_ref();
                let matched = replication.and_then(|peers| peers.get(&to).copied().flatten());
                let applied = metrics.last_applied.map(|id| id.index);
                (applied, matched.map(|id| id.index))
            };
            if matched >= last && applied >= last {
                return Ok(());
            }
            match timeout_at(deadline, metrics.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) => return Err(ChangeError::Stopped("it was shut down".to_owned())),
                Err(_) => {
                    return Err(ChangeError::Refused(format!(
                        "node {to} is too far behind to lead: it has entry {}, the last is {}",
                        matched.unwrap_or(0),
                        last.unwrap_or(0)
                    )));
                }
            }
        }
    }
}

type Change<T> = Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

fn settled<T>(result: Result<Change<T>, tokio::time::error::Elapsed>, waited: Duration) -> Result<(), ChangeError> {
    match result {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward)))) => Err(ChangeError::NotLeader {
            leader: forward.leader_id,
        }),
        // It was in the log, and who leads now may have committed it all the same.
        Ok(Err(RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)))) => Err(ChangeError::Unknown),
        Ok(Err(RaftError::APIError(error))) => Err(ChangeError::Refused(error.to_string())),
        Ok(Err(RaftError::Fatal(fatal))) => Err(ChangeError::Stopped(fatal.to_string())),
        Err(_) => Err(ChangeError::Deadline { waited }),
    }
}
