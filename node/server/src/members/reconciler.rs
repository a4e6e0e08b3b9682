//! Membership reconciler: the leader changes the Raft membership to match the ledger's roster, one step at a time.
//!
//! The desired membership is ledger state, so no client has to wait for a change. A new leader resumes where the last one
//! stopped.
//!
//! A leaving node stays a member, and serves its raw readings and personal records, until the other nodes have copied the
//! replicas now assigned to them.
//!
//! The cluster never rests at two voters: the leader then votes alone, and the other member is a learner.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use portcullis_consensus::{ChangeError, Consensus, Member, Members};
use portcullis_domain::id::NodeId;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::heartbeat::Heartbeats;
use crate::heartbeat::rules::avoids_two_voters;
use crate::heartbeat::transfer_leadership;
use crate::personal::PersonalData;

/// How often the leader reconciles.
const RECONCILE_INTERVAL: Duration = Duration::from_millis(200);
/// The timeout of one step.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay after a failed step.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The timeout for another node to report its replication progress.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// Stop waiting for a leaving node that has been unreachable this long. A node that is only restarting is back sooner.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(5);
/// A learner that lags by at most this many Raft entries has caught up.
const CAUGHT_UP_LAG_MAX: u64 = 1_000;

/// One membership change.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Step {
    /// Adds the node as a Raft learner at this address.
    Learn(NodeId, String),
    /// Changes the member's address.
    Readdress(NodeId, String),
    /// Promotes and demotes members, so that exactly these vote.
    SetVoters(BTreeSet<u64>),
    /// Removes a learner from the Raft group.
    Expel(NodeId),
    /// Transfers leadership to this node.
    HandOver(NodeId),
}

/// The leader's observations, from which it plans a step.
#[derive(Debug, Default)]
struct Observed {
    members: Members,
    is_changing_voters: bool,
    up: BTreeSet<NodeId>,
    caught_up: BTreeSet<NodeId>,
    /// Leaving nodes whose data is still being copied.
    removal_blocked: BTreeSet<NodeId>,
    /// The best member to transfer leadership to.
    successor: Option<NodeId>,
}

/// Reconciles the membership while this node leads, until `stop` is cancelled.
pub(crate) async fn reconcile(
    me: NodeId,
    consensus: Consensus,
    heartbeats: Heartbeats,
    personal: PersonalData,
    stop: CancellationToken,
) {
    let mut ticker = tokio::time::interval(RECONCILE_INTERVAL);
    ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut departures = Departures::default();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = ticker.tick() => {}
        }
        if !consensus.is_leader() {
            continue;
        }
        departures.refresh(&consensus, &heartbeats, &personal).await;
        let observed = observe(&consensus, &heartbeats, &departures);
        let Some(step) = plan(me, &consensus.view().ledger, &observed) else {
            continue;
        };
        match execute(&step, &consensus).await {
            Ok(()) => tracing::info!(?step, "the members of the cluster were changed"),
            Err(error) => {
                tracing::warn!(?step, %error, "the members of the cluster could not be changed yet");
                let _ = tokio::time::timeout(RETRY_DELAY, stop.cancelled()).await;
            }
        }
    }
}

/// Leaving nodes, and whether the data that only they held has been replicated.
#[derive(Debug, Default)]
struct Departures(BTreeMap<NodeId, Departure>);

#[derive(Debug)]
struct Departure {
    /// The log size when the departure began. Other nodes must copy the readings and personal records up to this point.
    log_size: u64,
    last_seen: Instant,
    /// The reason the node cannot be removed yet, or `None` once it can.
    blocked_by: Option<String>,
}

impl Departures {
    async fn refresh(&mut self, consensus: &Consensus, heartbeats: &Heartbeats, personal: &PersonalData) {
        let view = consensus.view();
        let members = consensus.membership().borrow().clone();
        let removed = view.ledger.roster().filter(|(_, enrolment)| enrolment.removed);
        let leaving: Vec<NodeId> = removed
            .map(|(node, _)| node)
            .filter(|node| members.get(node.0).is_some())
            .collect();
        self.0.retain(|node, _| leaving.contains(node));
        for node in leaving {
            let departure = self.0.entry(node).or_insert_with(|| Departure {
                log_size: view.log_size,
                last_seen: Instant::now(),
                blocked_by: Some(String::new()),
            });
            let Some(logged_reason) = &departure.blocked_by else {
                continue;
            };
            if heartbeats.is_up(node) {
                departure.last_seen = Instant::now();
            }
            let mut replicated = consensus
                .check_readings_moved_from(node, departure.log_size, REQUEST_TIMEOUT)
                .await;
            if replicated.is_ok() {
                replicated = personal
                    .check_replicated_without(node, departure.log_size, REQUEST_TIMEOUT)
                    .await;
            }
            match replicated {
                Ok(()) => departure.blocked_by = None,
                Err(reason) if departure.last_seen.elapsed() > UNREACHABLE_AFTER => {
                    tracing::warn!(%node, why = reason, "removing an unresponsive node: readings and personal data stored only on it are lost");
                    departure.blocked_by = None;
                }
                Err(reason) if *logged_reason != reason => {
                    tracing::info!(%node, why = reason, "a leaving node is waiting until its data is copied to other nodes");
                    departure.blocked_by = Some(reason);
                }
                Err(_) => {}
            }
        }
    }

    fn blocked(&self) -> BTreeSet<NodeId> {
        let blocked = self.0.iter().filter(|(_, departure)| departure.blocked_by.is_some());
        blocked.map(|(node, _)| *node).collect()
    }
}

fn observe(consensus: &Consensus, heartbeats: &Heartbeats, departures: &Departures) -> Observed {
    // The status has the newest membership, which a new leader may not have applied yet.
    let status = consensus.status();
    let roster = consensus.with_ledger(|ledger| Vec::from_iter(ledger.roster().map(|(node, _)| node)));
    let up = BTreeSet::from_iter(roster.into_iter().filter(|node| heartbeats.is_up(*node)));
    let is_caught_up = |node: &NodeId| {
        let matched = status.matched.get(&node.0).copied().flatten();
        matched.is_some_and(|matched| matched + CAUGHT_UP_LAG_MAX >= status.last_index.unwrap_or(0))
            && !heartbeats.is_send_only(*node)
    };
    Observed {
        caught_up: up.iter().copied().filter(is_caught_up).collect(),
        up,
        members: Members {
            voters: status.voters,
            learners: status.learners,
        },
        is_changing_voters: consensus.is_changing_voters(),
        removal_blocked: departures.blocked(),
        successor: heartbeats.best_successor().or_else(|| heartbeats.learner_successor()),
    }
}

/// The next step, if there is one.
fn plan(me: NodeId, ledger: &Ledger, observed: &Observed) -> Option<Step> {
    let members = &observed.members;
    for (node, enrolment) in ledger.roster() {
        if enrolment.removed {
            if members.learners.contains_key(&node.0) && !observed.removal_blocked.contains(&node) {
                return Some(Step::Expel(node));
            }
            continue;
        }
        // A node registers its `incarnation`, the ID of its data directory, when it first starts. A node without one is
        // an initial member that is still starting.
        if enrolment.incarnation.is_none() {
            continue;
        }
        match members.get(node.0) {
            // Dialling a node that never started would be pointless.
            None if observed.up.contains(&node) => return Some(Step::Learn(node, enrolment.address.clone())),
            Some(member) if member.address != enrolment.address => {
                return Some(Step::Readdress(node, enrolment.address.clone()));
            }
            _ => {}
        }
    }
    if let Some(successor) = observed.successor.filter(|_| !may_vote(ledger, me)) {
        return Some(Step::HandOver(successor));
    }
    let voters = desired_voters(me, ledger, observed);
    if observed.is_changing_voters || !voters.iter().eq(members.voters.keys()) {
        return Some(Step::SetVoters(voters));
    }
    let is_drained = |node: NodeId| ledger.is_excluded_from_placement(node);
    let successor = observed.successor.filter(|node| is_drained(me) && !is_drained(*node));
    successor.map(Step::HandOver)
}

fn may_vote(ledger: &Ledger, node: NodeId) -> bool {
    !ledger.is_standby(node) && !ledger.enrolment(node).is_some_and(|enrolment| enrolment.removed)
}

/// Returns the members that should vote. A voter that is down keeps its vote, but a learner must have caught up.
fn desired_voters(me: NodeId, ledger: &Ledger, observed: &Observed) -> BTreeSet<u64> {
    let Members { voters, learners } = &observed.members;
    let keeps_vote = |node: &NodeId| *node == me || may_vote(ledger, *node) || observed.removal_blocked.contains(node);
    let gets_vote = |node: &NodeId| may_vote(ledger, *node) && observed.caught_up.contains(node);
    let kept = voters.keys().copied().map(NodeId).filter(keeps_vote);
    let promoted = learners.keys().copied().map(NodeId).filter(gets_vote);
    let desired = BTreeSet::from_iter(kept.chain(promoted).map(|node| node.0));
    match desired.len() == 2 && avoids_two_voters(ledger) {
        true => BTreeSet::from([me.0]),
        false => desired,
    }
}

async fn execute(step: &Step, consensus: &Consensus) -> Result<(), ChangeError> {
    match step {
        Step::Learn(node, address) => {
            let member = Member::new(address.clone());
            consensus.add_learner_no_wait(node.0, member, STEP_TIMEOUT).await
        }
        Step::Readdress(node, address) => {
            consensus
                .set_member_address(node.0, Member::new(address.clone()), STEP_TIMEOUT)
                .await
        }
        Step::SetVoters(voters) => consensus.set_voters(voters.clone(), STEP_TIMEOUT).await,
        Step::Expel(node) => consensus.remove_learner(node.0, STEP_TIMEOUT).await,
        Step::HandOver(to) => transfer_leadership(consensus, *to, STEP_TIMEOUT).await.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::id::{ClusterId, Incarnation, Principal, RequestId, SourceId, Timestamp};
    use portcullis_domain::policy::Policy;
    use portcullis_domain::version::Version;

    use super::*;

    /// A cluster that node 1 leads.
    struct Fixture {
        ledger: Ledger,
        observed: Observed,
        requests: u64,
    }

    impl Fixture {
        fn new(voters: u8) -> Self {
            Self::with_version(voters, Version::NEWEST)
        }

        /// Enrols the initial members, which are all up.
        fn with_version(voters: u8, version: Version) -> Self {
            let mut fixture = Self {
                ledger: Ledger::new(),
                observed: Observed::default(),
                requests: 0,
            };
            // `Found` creates (founds) the cluster.
            fixture.apply(CommandBody::Cluster(ClusterCommand::Found {
                cluster: ClusterId([1; 16]),
                policy: Policy::initial().into(),
            }));
            for version in 2..=version.number() {
                fixture.apply(CommandBody::Cluster(ClusterCommand::ActivateVersion { version }));
            }
            for node in 1..=voters {
                let address = address(node.into());
                fixture.apply(CommandBody::Cluster(ClusterCommand::Enrol {
                    node: NodeId(node.into()),
                    incarnation: Incarnation([node; 16]),
                    address: address.clone(),
                }));
                fixture
                    .observed
                    .members
                    .voters
                    .insert(node.into(), Member::new(address));
                fixture.catch_up(node.into());
            }
            fixture.observed.successor = (voters > 1).then_some(NodeId(2));
            fixture
        }

        fn apply(&mut self, body: CommandBody) {
            let command = Command {
                at: Timestamp(1),
                traceparent: String::new(),
                body,
            };
            let application = self.ledger.apply(command);
            assert_eq!(application.outcome.refusal(), None);
        }

        fn apply_external(&mut self, body: ExternalBody) {
            self.requests += 1;
            self.apply(CommandBody::External(ExternalCommand {
                source: SourceId::new("ops").unwrap(),
                request: RequestId::new(self.requests.to_string()).unwrap(),
                principal: Principal::new("ana").unwrap(),
                body,
            }));
        }

        fn join(&mut self, node: u8) {
            // No particular id is `wanted`, so the ledger allocates one greater than `above`.
            self.apply_external(ExternalBody::AddNode {
                wanted: None,
                above: NodeId(u64::from(node) - 1),
                incarnation: Incarnation([node; 16]),
                address: address(node.into()),
            });
        }

        fn add_learner(&mut self, node: u8) {
            self.join(node);
            let member = Member::new(address(node.into()));
            self.observed.members.learners.insert(node.into(), member);
        }

        fn catch_up(&mut self, node: u64) {
            self.observed.up.insert(NodeId(node));
            self.observed.caught_up.insert(NodeId(node));
        }

        fn remove(&mut self, node: u64) {
            self.apply_external(ExternalBody::RemoveNode { node: NodeId(node) });
        }

        fn next_step(&self) -> Option<Step> {
            plan(NodeId(1), &self.ledger, &self.observed)
        }

        /// Asserts that the next step makes `expected` the voters, and takes that step.
        #[track_caller]
        fn set_voters(&mut self, expected: &[u64]) {
            assert_eq!(
                self.next_step(),
                Some(Step::SetVoters(expected.iter().copied().collect()))
            );
            let members = &mut self.observed.members;
            let all = Vec::from_iter(members.all().map(|(node, member)| (node, member.clone())));
            (members.voters, members.learners) = all.into_iter().partition(|(node, _)| expected.contains(node));
        }
    }

    fn address(node: u64) -> String {
        format!("127.0.0.1:740{node}")
    }

    #[test]
    fn joining_node_is_a_learner_until_it_is_up_and_caught_up() {
        let mut fixture = Fixture::new(3);
        assert_eq!(fixture.next_step(), None);
        fixture.join(4);
        assert_eq!(fixture.next_step(), None);
        fixture.observed.up.insert(NodeId(4));
        assert_eq!(fixture.next_step(), Some(Step::Learn(NodeId(4), address(4))));
        fixture.observed.members.learners.insert(4, Member::new(address(4)));
        assert_eq!(fixture.next_step(), None);
        fixture.catch_up(4);
        fixture.set_voters(&[1, 2, 3, 4]);
        assert_eq!(fixture.next_step(), None);
    }

    #[test]
    fn a_second_member_gets_its_vote_together_with_a_third() {
        let mut fixture = Fixture::new(1);
        fixture.add_learner(2);
        fixture.catch_up(2);
        assert_eq!(fixture.next_step(), None);
        fixture.add_learner(3);
        assert_eq!(fixture.next_step(), None, "the third has not caught up");
        fixture.catch_up(3);
        fixture.set_voters(&[1, 2, 3]);
        assert_eq!(fixture.next_step(), None);
    }

    #[test]
    fn an_abandoned_member_does_not_count_as_the_second_or_third() {
        let mut fixture = Fixture::new(1);
        fixture.add_learner(2);
        fixture.add_learner(3);
        fixture.catch_up(3);
        assert_eq!(fixture.next_step(), None);
        fixture.add_learner(4);
        fixture.catch_up(4);
        fixture.set_voters(&[1, 3, 4]);
    }

    #[test]
    fn two_voters_are_kept_until_no_older_binary_can_lead() {
        let mut fixture = Fixture::with_version(1, Version::V7);
        fixture.add_learner(2);
        fixture.catch_up(2);
        fixture.set_voters(&[1, 2]);
        assert_eq!(fixture.next_step(), None);
        fixture.apply(CommandBody::Cluster(ClusterCommand::ActivateVersion { version: 8 }));
        fixture.set_voters(&[1]);
        assert_eq!(fixture.next_step(), None);
    }

    #[test]
    fn an_interrupted_change_of_voters_is_completed() {
        let mut fixture = Fixture::new(3);
        fixture.observed.is_changing_voters = true;
        fixture.set_voters(&[1, 2, 3]);
    }

    #[test]
    fn removal_demotes_then_expels_and_transfers_leadership_first() {
        let mut fixture = Fixture::new(4);
        for (node, remaining) in [(4, &[1, 2, 3][..]), (3, &[1])] {
            fixture.remove(node);
            fixture.set_voters(remaining);
            assert_eq!(fixture.next_step(), Some(Step::Expel(NodeId(node))));
            fixture.observed.members.learners.remove(&node);
            assert_eq!(fixture.next_step(), None);
        }
        fixture.remove(1);
        assert_eq!(fixture.next_step(), Some(Step::HandOver(NodeId(2))));
    }

    #[test]
    fn removal_waiting_for_replication_does_not_block_other_removals() {
        let mut fixture = Fixture::new(5);
        fixture.remove(2);
        fixture.observed.removal_blocked.insert(NodeId(2));
        assert_eq!(fixture.next_step(), None);
        fixture.remove(3);
        fixture.set_voters(&[1, 2, 4, 5]);
        fixture.observed.members.learners.clear();
        fixture.observed.removal_blocked.clear();
        fixture.set_voters(&[1, 4, 5]);
    }

    #[test]
    fn standbys_are_never_promoted_and_are_demoted_if_they_vote() {
        let mut fixture = Fixture::new(3);
        let standby = |node: u8| ExternalBody::AddStandby {
            wanted: None,
            above: NodeId(3),
            incarnation: Incarnation([node; 16]),
            address: address(node.into()),
        };
        fixture.apply_external(standby(4));
        fixture.catch_up(4);
        assert_eq!(fixture.next_step(), Some(Step::Learn(NodeId(4), address(4))));
        fixture.observed.members.learners.insert(4, Member::new(address(4)));
        assert_eq!(fixture.next_step(), None);
        fixture.apply_external(standby(3));
        fixture.set_voters(&[1]);
        assert_eq!(fixture.next_step(), None);
        fixture.apply_external(standby(1));
        assert_eq!(fixture.next_step(), Some(Step::HandOver(NodeId(2))));
    }

    #[test]
    fn drained_leader_steps_down_unless_all_nodes_are_drained() {
        let mut fixture = Fixture::new(3);
        fixture.apply_external(ExternalBody::DrainNode { node: NodeId(1) });
        assert_eq!(fixture.next_step(), Some(Step::HandOver(NodeId(2))));
        fixture.apply_external(ExternalBody::DrainNode { node: NodeId(2) });
        fixture.apply_external(ExternalBody::DrainNode { node: NodeId(3) });
        assert_eq!(fixture.next_step(), None);
    }

    #[test]
    fn a_member_that_moved_is_dialled_at_its_new_address() {
        let mut fixture = Fixture::new(3);
        fixture.observed.members.voters.insert(2, Member::new("127.0.0.1:1"));
        assert_eq!(fixture.next_step(), Some(Step::Readdress(NodeId(2), address(2))));
    }
}
