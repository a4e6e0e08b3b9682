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
/// Stop waiting for a leaving node that has been unreachable this long. A restart takes less.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(5);
/// A learner that lags by at most this many Raft entries has caught up.
const CAUGHT_UP_LAG_MAX: u64 = 1_000;

/// One membership change.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Step {
    Learn(NodeId, String),
    Promote(NodeId),
    Readdress(NodeId, String),
    Demote(NodeId),
    Expel(NodeId),
    /// Transfers leadership away from this node.
    HandOver,
}

/// Reconciles the membership while this node leads, in a process without a personal data store.
pub async fn bring_in_line(me: NodeId, consensus: Consensus, heartbeats: Heartbeats, stop: CancellationToken) {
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
        if !consensus.leads() {
            continue;
        }
        departures.refresh(&consensus, &heartbeats, personal.as_ref()).await;
        let Some(step) = next(me, &consensus, &heartbeats, &departures) else {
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
    entries: u64,
    last_seen: Instant,
    /// The reason the node cannot be removed yet, or `None` once it can.
    waits_for: Option<String>,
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
                entries: view.log_size,
                last_seen: Instant::now(),
                waits_for: Some(String::new()),
            });
            let Some(logged) = &departure.waits_for else { continue };
            if heartbeats.is_up(node) {
                departure.last_seen = Instant::now();
            }
            let mut moved = consensus
                .readings_moved_from(node, departure.entries, REQUEST_TIMEOUT)
                .await;
            if let (Ok(()), Some(personal)) = (&moved, personal) {
                moved = personal.moved_from(node, departure.entries, REQUEST_TIMEOUT).await;
            }
            match moved {
                Ok(()) => departure.waits_for = None,
                Err(why) if departure.last_seen.elapsed() > UNREACHABLE_AFTER => {
                    tracing::warn!(%node, why, "removing an unresponsive node: readings and personal data stored only on it are lost");
                    departure.waits_for = None;
                }
                Err(why) if *logged != why => {
                    tracing::info!(%node, why, "a leaving node is waiting until its data is copied to other nodes");
                    departure.waits_for = Some(why);
                }
                Err(_) => {}
            }
        }
    }

    fn waits(&self, node: NodeId) -> bool {
        self.0.get(&node).is_some_and(|departure| departure.waits_for.is_some())
    }
}

fn next(me: NodeId, consensus: &Consensus, heartbeats: &Heartbeats, departures: &Departures) -> Option<Step> {
    let view = consensus.view();
    let members = consensus.membership().borrow().clone();
    let status = consensus.status();
    let caught_up = |node: NodeId| {
        let matched = status.matched.get(&node.0).copied().flatten();
        matched.is_some_and(|matched| matched + CAUGHT_UP_LAG_MAX >= status.last_index.unwrap_or(0))
    };
    let waits = |node: NodeId| departures.waits(node);
    plan(
        me,
        &view.ledger,
        &members,
        |node| heartbeats.is_up(node),
        caught_up,
        waits,
    )
}

/// The next step, if there is one.
fn plan(
    me: NodeId,
    ledger: &Ledger,
    members: &Members,
    is_up: impl Fn(NodeId) -> bool,
    is_caught_up: impl Fn(NodeId) -> bool,
    waits: impl Fn(NodeId) -> bool,
) -> Option<Step> {
    for (node, enrolment) in ledger.roster() {
        let votes = members.voters.contains_key(&node.0);
        let known = members.get(node.0);
        if enrolment.removed {
            match known {
                Some(_) if votes && node == me => return Some(Step::HandOver),
                Some(_) if waits(node) => continue,
                Some(_) if votes => return Some(Step::Demote(node)),
                Some(_) => return Some(Step::Expel(node)),
                None => continue,
            }
        }
        // A node whose data directory is not known yet is an initial member that is still starting.
        if enrolment.incarnation.is_none() {
            continue;
        }
        let standby = ledger.is_standby(node);
        match known {
            // Dialling a node that never started would be pointless.
            None if is_up(node) => return Some(Step::Learn(node, enrolment.address.clone())),
            Some(member) if member.address != enrolment.address => {
                return Some(Step::Readdress(node, enrolment.address.clone()));
            }
            Some(_) if standby && votes && node == me => return Some(Step::HandOver),
            Some(_) if standby && votes => return Some(Step::Demote(node)),
            Some(_) if standby => {}
            Some(_) if !votes && is_up(node) && is_caught_up(node) => return Some(Step::Promote(node)),
            _ => {}
        }
    }
    let others = members.voters.keys().copied().map(NodeId).filter(|node| *node != me);
    let better = others
        .filter(|node| !ledger.carries_nothing(*node) && is_up(*node))
        .count()
        > 0;
    (ledger.carries_nothing(me) && better).then_some(Step::HandOver)
}

async fn execute(step: &Step, consensus: &Consensus, heartbeats: &Heartbeats) -> Result<(), ChangeError> {
    match step {
        Step::Learn(node, address) => {
            let member = Member::new(address.clone());
            consensus.introduce(node.0, member, STEP_TIMEOUT).await
        }
        Step::Promote(node) => consensus.promote(node.0, STEP_TIMEOUT).await,
        Step::Readdress(node, address) => {
            consensus
                .readdress(node.0, Member::new(address.clone()), STEP_TIMEOUT)
                .await
        }
        Step::Demote(node) => consensus.demote(node.0, STEP_TIMEOUT).await,
        Step::Expel(node) => consensus.expel(node.0, STEP_TIMEOUT).await,
        Step::HandOver => match heartbeats.freshest() {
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

    struct Case {
        ledger: Ledger,
        members: Members,
        requests: u64,
    }

    impl Case {
        /// Three initial members, enrolled.
        fn new() -> Self {
            let mut case = Self {
                ledger: Ledger::new(),
                members: Members::default(),
                requests: 0,
            };
            case.apply(CommandBody::Cluster(ClusterCommand::Found {
                cluster: ClusterId([1; 16]),
                policy: Policy::first().into(),
            }));
            for node in 1..=3_u8 {
                let address = address(node.into());
                case.apply(CommandBody::Cluster(ClusterCommand::Enrol {
                    node: NodeId(node.into()),
                    incarnation: Incarnation([node; 16]),
                    address: address.clone(),
                }));
                case.members.voters.insert(node.into(), Member::new(address));
            }
            case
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

        fn ask(&mut self, body: ExternalBody) {
            self.requests += 1;
            self.apply(CommandBody::External(ExternalCommand {
                source: SourceId::new("ops").unwrap(),
                request: RequestId::new(self.requests.to_string()).unwrap(),
                principal: Principal::new("ana").unwrap(),
                body,
            }));
        }

        fn join(&mut self) {
            self.ask(ExternalBody::AddNode {
                wanted: None,
                above: NodeId(3),
                incarnation: Incarnation([4; 16]),
                address: address(4),
            });
        }

        fn next(&self) -> Option<Step> {
            plan(NodeId(1), &self.ledger, &self.members, |_| true, |_| true, |_| false)
        }
    }

    fn address(node: u64) -> String {
        format!("127.0.0.1:740{node}")
    }

    #[test]
    fn a_node_that_joins_learns_before_it_votes_and_only_if_it_is_up_and_level() {
        let mut case = Case::new();
        assert_eq!(case.next(), None);
        case.join();
        let planned =
            |case: &Case, up, caught_up| plan(NodeId(1), &case.ledger, &case.members, |_| up, |_| caught_up, |_| false);
        assert_eq!(planned(&case, false, true), None);
        assert_eq!(planned(&case, true, false), Some(Step::Learn(NodeId(4), address(4))));
        case.members.learners.insert(4, Member::new(address(4)));
        assert_eq!(planned(&case, true, false), None);
        assert_eq!(planned(&case, false, true), None);
        assert_eq!(planned(&case, true, true), Some(Step::Promote(NodeId(4))));
        case.members.voters.append(&mut case.members.learners);
        assert_eq!(case.next(), None);
    }

    #[test]
    fn a_removed_node_loses_its_vote_then_its_membership_and_a_leader_hands_over_first() {
        let mut case = Case::new();
        case.ask(ExternalBody::RemoveNode { node: NodeId(3) });
        assert_eq!(case.next(), Some(Step::Demote(NodeId(3))));
        let member = case.members.voters.remove(&3).unwrap();
        case.members.learners.insert(3, member);
        assert_eq!(case.next(), Some(Step::Expel(NodeId(3))));
        case.members.learners.clear();
        assert_eq!(case.next(), None);
        case.ask(ExternalBody::RemoveNode { node: NodeId(1) });
        assert_eq!(case.next(), Some(Step::HandOver));
    }

    #[test]
    fn a_node_that_still_gives_readings_stays_a_member_and_holds_nobody_else_up() {
        let mut case = Case::new();
        case.ask(ExternalBody::RemoveNode { node: NodeId(2) });
        let planned = |case: &Case| {
            let gives = |node| node == NodeId(2);
            plan(NodeId(1), &case.ledger, &case.members, |_| true, |_| true, gives)
        };
        assert_eq!(planned(&case), None);
        case.ask(ExternalBody::RemoveNode { node: NodeId(3) });
        assert_eq!(planned(&case), Some(Step::Demote(NodeId(3))));
        assert_eq!(case.next(), Some(Step::Demote(NodeId(2))));
    }

    #[test]
    fn a_standby_never_gets_a_vote_and_a_demoted_voter_loses_its_own() {
        let mut case = Case::new();
        for version in 2..=5 {
            case.apply(CommandBody::Cluster(ClusterCommand::ActivateVersion { version }));
        }
        let standby = |node: u8| ExternalBody::AddStandby {
            wanted: None,
            above: NodeId(3),
            incarnation: Incarnation([node; 16]),
            address: address(node.into()),
        };
        case.ask(standby(4));
        assert_eq!(case.next(), Some(Step::Learn(NodeId(4), address(4))));
        case.members.learners.insert(4, Member::new(address(4)));
        assert_eq!(case.next(), None);
        case.ask(standby(3));
        assert_eq!(case.next(), Some(Step::Demote(NodeId(3))));
        case.ask(standby(1));
        assert_eq!(case.next(), Some(Step::HandOver));
    }

    #[test]
    fn a_drained_leader_hands_over_unless_everybody_is_drained() {
        let mut case = Case::new();
        case.ask(ExternalBody::DrainNode { node: NodeId(1) });
        assert_eq!(case.next(), Some(Step::HandOver));
        case.ask(ExternalBody::DrainNode { node: NodeId(2) });
        case.ask(ExternalBody::DrainNode { node: NodeId(3) });
        assert_eq!(case.next(), None);
    }

    #[test]
    fn a_member_that_moved_is_dialled_at_its_new_address() {
        let mut case = Case::new();
        case.members.voters.insert(2, Member::new("127.0.0.1:1"));
        assert_eq!(case.next(), Some(Step::Readdress(NodeId(2), address(2))));
    }
}
