//! Membership reconciler: the leader changes the Raft membership to match the ledger's roster, one step at a time.
//!
//! The desired membership is ledger state, so no client has to wait for a change. A new leader resumes where the last one
//! stopped.
//!
//! A leaving node stays a member, and serves its raw readings and personal records, until the other nodes have copied the
//! replicas now assigned to them.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_consensus::{ChangeError, Consensus, Member, Members};
use portcullis_domain::id::NodeId;
use portcullis_domain::ledger::Ledger;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::heartbeat::Heartbeats;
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
    Promote(NodeId),
    /// Changes the member's address.
    Readdress(NodeId, String),
    Demote(NodeId),
    /// Removes a learner from the Raft group.
    Expel(NodeId),
    /// Transfers leadership away from this node.
    HandOver,
}

/// Reconciles the membership while this node leads, in a process without a personal data store.
pub async fn reconcile_membership(me: NodeId, consensus: Consensus, heartbeats: Heartbeats, stop: CancellationToken) {
    reconcile(me, consensus, heartbeats, None, stop).await;
}

/// Reconciles the membership while this node leads, until `stop` is cancelled.
pub(crate) async fn reconcile(
    me: NodeId,
    consensus: Consensus,
    heartbeats: Heartbeats,
    personal: Option<PersonalData>,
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
        departures.refresh(&consensus, &heartbeats, personal.as_ref()).await;
        let Some(step) = next_step(me, &consensus, &heartbeats, &departures) else {
            continue;
        };
        match execute(&step, &consensus, &heartbeats).await {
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
    async fn refresh(&mut self, consensus: &Consensus, heartbeats: &Heartbeats, personal: Option<&PersonalData>) {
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
            if let (Ok(()), Some(personal)) = (&replicated, personal) {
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

    fn is_blocked(&self, node: NodeId) -> bool {
        self.0
            .get(&node)
            .is_some_and(|departure| departure.blocked_by.is_some())
    }
}

fn next_step(me: NodeId, consensus: &Consensus, heartbeats: &Heartbeats, departures: &Departures) -> Option<Step> {
    let view = consensus.view();
    let members = consensus.membership().borrow().clone();
    let status = consensus.status();
    let caught_up = |node: NodeId| {
        let matched = status.matched.get(&node.0).copied().flatten();
        matched.is_some_and(|matched| matched + CAUGHT_UP_LAG_MAX >= status.last_index.unwrap_or(0))
    };
    let removal_blocked = |node: NodeId| departures.is_blocked(node);
    plan(
        me,
        &view.ledger,
        &members,
        |node| heartbeats.is_up(node),
        caught_up,
        removal_blocked,
    )
}

/// The next step, if there is one.
fn plan(
    me: NodeId,
    ledger: &Ledger,
    members: &Members,
    is_up: impl Fn(NodeId) -> bool,
    is_caught_up: impl Fn(NodeId) -> bool,
    removal_blocked: impl Fn(NodeId) -> bool,
) -> Option<Step> {
    for (node, enrolment) in ledger.roster() {
        let is_voter = members.voters.contains_key(&node.0);
        let raft_member = members.get(node.0);
        if enrolment.removed {
            match raft_member {
                Some(_) if is_voter && node == me => return Some(Step::HandOver),
                Some(_) if removal_blocked(node) => continue,
                Some(_) if is_voter => return Some(Step::Demote(node)),
                Some(_) => return Some(Step::Expel(node)),
                None => continue,
            }
        }
        // A node registers its `incarnation`, the ID of its data directory, when it first starts. A node without one is
        // an initial member that is still starting.
        if enrolment.incarnation.is_none() {
            continue;
        }
        let standby = ledger.is_standby(node);
        match raft_member {
            // Dialling a node that never started would be pointless.
            None if is_up(node) => return Some(Step::Learn(node, enrolment.address.clone())),
            Some(member) if member.address != enrolment.address => {
                return Some(Step::Readdress(node, enrolment.address.clone()));
            }
            Some(_) if standby && is_voter && node == me => return Some(Step::HandOver),
            Some(_) if standby && is_voter => return Some(Step::Demote(node)),
            Some(_) if standby => {}
            Some(_) if !is_voter && is_up(node) && is_caught_up(node) => return Some(Step::Promote(node)),
            _ => {}
        }
    }
    let others = members.voters.keys().copied().map(NodeId).filter(|node| *node != me);
    let has_successor = others
        .filter(|node| !ledger.is_excluded_from_placement(*node) && is_up(*node))
        .count()
        > 0;
    (ledger.is_excluded_from_placement(me) && has_successor).then_some(Step::HandOver)
}

async fn execute(step: &Step, consensus: &Consensus, heartbeats: &Heartbeats) -> Result<(), ChangeError> {
    match step {
        Step::Learn(node, address) => {
            let member = Member::new(address.clone());
            consensus.add_learner_no_wait(node.0, member, STEP_TIMEOUT).await
        }
        Step::Promote(node) => consensus.promote(node.0, STEP_TIMEOUT).await,
        Step::Readdress(node, address) => {
            consensus
                .set_member_address(node.0, Member::new(address.clone()), STEP_TIMEOUT)
                .await
        }
        Step::Demote(node) => consensus.demote(node.0, STEP_TIMEOUT).await,
        Step::Expel(node) => consensus.remove_learner(node.0, STEP_TIMEOUT).await,
        Step::HandOver => match heartbeats.best_successor() {
            Some(to) => consensus.transfer_leader(to.0, STEP_TIMEOUT).await.map(drop),
            None => Err(ChangeError::Refused("no other voter has responded recently".to_owned())),
        },
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::id::{ClusterId, Incarnation, Principal, RequestId, SourceId, Timestamp};
    use portcullis_domain::policy::Policy;

    use super::*;

    struct Fixture {
        ledger: Ledger,
        members: Members,
        requests: u64,
    }

    impl Fixture {
        /// Three initial members, enrolled.
        fn new() -> Self {
            let mut fixture = Self {
                ledger: Ledger::new(),
                members: Members::default(),
                requests: 0,
            };
            // `Found` creates (founds) the cluster.
            fixture.apply(CommandBody::Cluster(ClusterCommand::Found {
                cluster: ClusterId([1; 16]),
                policy: Policy::initial().into(),
            }));
            for node in 1..=3_u8 {
                let address = address(node.into());
                fixture.apply(CommandBody::Cluster(ClusterCommand::Enrol {
                    node: NodeId(node.into()),
                    incarnation: Incarnation([node; 16]),
                    address: address.clone(),
                }));
                fixture.members.voters.insert(node.into(), Member::new(address));
            }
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

        fn join(&mut self) {
            // No particular id is `wanted`, so the ledger allocates one greater than `above`.
            self.apply_external(ExternalBody::AddNode {
                wanted: None,
                above: NodeId(3),
                incarnation: Incarnation([4; 16]),
                address: address(4),
            });
        }

        fn next_step(&self) -> Option<Step> {
            plan(NodeId(1), &self.ledger, &self.members, |_| true, |_| true, |_| false)
        }
    }

    fn address(node: u64) -> String {
        format!("127.0.0.1:740{node}")
    }

    #[test]
    fn joining_node_is_a_learner_until_it_is_up_and_caught_up() {
        let mut fixture = Fixture::new();
        assert_eq!(fixture.next_step(), None);
        fixture.join();
        let planned = |fixture: &Fixture, up, caught_up| {
            plan(
                NodeId(1),
                &fixture.ledger,
                &fixture.members,
                |_| up,
                |_| caught_up,
                |_| false,
            )
        };
        assert_eq!(planned(&fixture, false, true), None);
        assert_eq!(planned(&fixture, true, false), Some(Step::Learn(NodeId(4), address(4))));
        fixture.members.learners.insert(4, Member::new(address(4)));
        assert_eq!(planned(&fixture, true, false), None);
        assert_eq!(planned(&fixture, false, true), None);
        assert_eq!(planned(&fixture, true, true), Some(Step::Promote(NodeId(4))));
        fixture.members.voters.append(&mut fixture.members.learners);
        assert_eq!(fixture.next_step(), None);
    }

    #[test]
    fn removal_demotes_then_expels_and_transfers_leadership_first() {
        let mut fixture = Fixture::new();
        fixture.apply_external(ExternalBody::RemoveNode { node: NodeId(3) });
        assert_eq!(fixture.next_step(), Some(Step::Demote(NodeId(3))));
        let member = fixture.members.voters.remove(&3).unwrap();
        fixture.members.learners.insert(3, member);
        assert_eq!(fixture.next_step(), Some(Step::Expel(NodeId(3))));
        fixture.members.learners.clear();
        assert_eq!(fixture.next_step(), None);
        fixture.apply_external(ExternalBody::RemoveNode { node: NodeId(1) });
        assert_eq!(fixture.next_step(), Some(Step::HandOver));
    }

    #[test]
    fn removal_waiting_for_replication_does_not_block_other_removals() {
        let mut fixture = Fixture::new();
        fixture.apply_external(ExternalBody::RemoveNode { node: NodeId(2) });
        let planned = |fixture: &Fixture| {
            let blocked = |node| node == NodeId(2);
            plan(
                NodeId(1),
                &fixture.ledger,
                &fixture.members,
                |_| true,
                |_| true,
                blocked,
            )
        };
        assert_eq!(planned(&fixture), None);
        fixture.apply_external(ExternalBody::RemoveNode { node: NodeId(3) });
        assert_eq!(planned(&fixture), Some(Step::Demote(NodeId(3))));
        assert_eq!(fixture.next_step(), Some(Step::Demote(NodeId(2))));
    }

    #[test]
    fn standbys_are_never_promoted_and_are_demoted_if_they_vote() {
        let mut fixture = Fixture::new();
        for version in 2..=5 {
            fixture.apply(CommandBody::Cluster(ClusterCommand::ActivateVersion { version }));
        }
        let standby = |node: u8| ExternalBody::AddStandby {
            wanted: None,
            above: NodeId(3),
            incarnation: Incarnation([node; 16]),
            address: address(node.into()),
        };
        fixture.apply_external(standby(4));
        assert_eq!(fixture.next_step(), Some(Step::Learn(NodeId(4), address(4))));
        fixture.members.learners.insert(4, Member::new(address(4)));
        assert_eq!(fixture.next_step(), None);
        fixture.apply_external(standby(3));
        assert_eq!(fixture.next_step(), Some(Step::Demote(NodeId(3))));
        fixture.apply_external(standby(1));
        assert_eq!(fixture.next_step(), Some(Step::HandOver));
    }

    #[test]
    fn drained_leader_steps_down_unless_all_nodes_are_drained() {
        let mut fixture = Fixture::new();
        fixture.apply_external(ExternalBody::DrainNode { node: NodeId(1) });
        assert_eq!(fixture.next_step(), Some(Step::HandOver));
        fixture.apply_external(ExternalBody::DrainNode { node: NodeId(2) });
        fixture.apply_external(ExternalBody::DrainNode { node: NodeId(3) });
        assert_eq!(fixture.next_step(), None);
    }

    #[test]
    fn a_member_that_moved_is_dialled_at_its_new_address() {
        let mut fixture = Fixture::new();
        fixture.members.voters.insert(2, Member::new("127.0.0.1:1"));
        assert_eq!(fixture.next_step(), Some(Step::Readdress(NodeId(2), address(2))));
    }
}
