//! Standbys: members that receive all data, and never vote, run actors or count as a replica.

use portcullis_domain::event::Event;
use portcullis_domain::id::{Incarnation, NodeId};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::roster::Enrolment;

use super::{Decision, Ledger};

impl Ledger {
    /// Whether a node is a standby.
    pub fn is_standby(&self, node: NodeId) -> bool {
        self.membership.is_standby(node)
    }

    /// Returns the members that vote or will vote.
    pub(crate) fn voting_members(&self) -> impl Iterator<Item = (NodeId, &Enrolment)> {
        self.roster()
            .filter(|(node, enrolment)| !enrolment.removed && !self.is_standby(*node))
    }

    pub(super) fn enrol_standby(
        &self,
        node: NodeId,
        incarnation: Incarnation,
        address: String,
    ) -> Result<Decision, Refusal> {
        if self.is_standby(node) {
            return self.enrol(node, incarnation, &address);
        }
        if self.voting_members().map(|(member, _)| member).eq([node]) {
            let detail = detail!("standby-only-voter", node);
            return Err(Refusal::typed(RefusalReason::QuorumAtRisk, "node", detail));
        }
        Decision::with_response(
            Event::StandbyEnrolled {
                node,
                incarnation,
                address,
            },
            Answer::Node { node },
        )
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::codec::{from_bytes, to_bytes};
    use portcullis_domain::command::{CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::id::{Principal, RequestId, SourceId};

    use super::*;
    use crate::ledger::testing::{apply, bootstrapped_ledger};

    fn add_node(ledger: &mut Ledger, node: u8, standby: bool) -> Option<RefusalReason> {
        // `wanted` is the requested node id. `above`, the lower bound for an allocated id, is not needed.
        let (wanted, above, incarnation) = (Some(NodeId(node.into())), NodeId::NONE, Incarnation([node; 16]));
        let address = format!("127.0.0.{node}:{}", ledger.last_command_no().0);
        let command = ExternalCommand {
            source: SourceId::new("join").unwrap(),
            request: RequestId::new(ledger.last_command_no().0.to_string()).unwrap(),
            principal: Principal::new("ana").unwrap(),
            body: match standby {
                true => ExternalBody::AddStandby {
                    wanted,
                    above,
                    incarnation,
                    address,
                },
                false => ExternalBody::AddNode {
                    wanted,
                    above,
                    incarnation,
                    address,
                },
            },
        };
        apply(ledger, CommandBody::External(command))
            .refusal()
            .map(|refusal| refusal.reason)
    }

    #[test]
    fn standby_status_survives_address_change_and_snapshot_but_not_restore() {
        let mut ledger = bootstrapped_ledger();
        for (node, standby) in [(1, false), (2, true), (2, false)] {
            assert_eq!(add_node(&mut ledger, node, standby), None);
        }
        let decoded: Ledger = from_bytes(&to_bytes(&ledger)).unwrap();
        assert!(decoded.is_standby(NodeId(2)) && decoded.is_excluded_from_placement(NodeId(2)));
        assert!(!decoded.is_standby(NodeId(1)) && !decoded.clone_for_restore().is_standby(NodeId(2)));
    }

    #[test]
    fn the_last_voter_cannot_become_a_standby() {
        let mut ledger = bootstrapped_ledger();
        for (node, standby) in [(1, false), (2, false), (2, true)] {
            assert_eq!(add_node(&mut ledger, node, standby), None);
        }
        assert_eq!(add_node(&mut ledger, 1, true), Some(RefusalReason::QuorumAtRisk));
    }

    #[test]
    fn a_standby_needs_cluster_version_5() {
        let mut ledger = bootstrapped_ledger();
        ledger.version = 4;
        assert_eq!(add_node(&mut ledger, 2, true), Some(RefusalReason::VersionNotActive));
    }
}
